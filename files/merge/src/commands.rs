//! Converts the changes of merged flights into commands.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AggregateId, Command, FlightId, Leg, LegId, RotationId};
use rotabase_executor::exec::Cancel;
use rotabase_executor::tables::command::{CommandRequest, request};
use rotabase_projection::Snapshot;
use rotabase_ssim::Reasons;
use rotabase_values::error::Result;

use crate::conflicts::Conflicts;
use crate::counts::ImportCounts;
use crate::edits::Writes;
use crate::flight::LegChange;
use crate::import::MergedFlight;
use crate::rotation::{RotationLegChange, replan};
use crate::violations::ViolationCounter;

/// Receives the commands of a merge as they are computed, so that the merge does not hold those of a whole file.
pub trait MergeSink {
    /// Takes the next command. `record` is the number of the file's record that causes it, or else 0.
    fn send(&mut self, record: u64, request: CommandRequest) -> Result<()>;

    /// Returns the statement's answers to conflicts, and the conflicts so far.
    fn conflicts(&mut self) -> &mut Conflicts;

    /// Returns whether a leg stays open if it overlaps another one in the rotation that its row names. Otherwise that
    /// rotation refuses it.
    fn opens_overlaps(&self) -> bool;

    /// Records a leg that needs no command, because it already has the merged values.
    fn keep(&mut self, owner: AggregateId, leg: LegId);

    /// Records a leg that is new or retimed.
    fn note_new_times(&mut self, leg: &Leg);

    /// Records a leg that leaves its rotation because of an overlap.
    fn note_displaced(&mut self, leg: LegId, rotation: RotationId);

    /// Records the reasons of the messages that are applied. It precedes their first command.
    fn note_reasons(&mut self, reasons: Reasons);
}

/// The accumulated results of the flights merged so far.
#[derive(Default)]
pub(crate) struct ImportState {
    pub(crate) tally: ImportCounts,
    /// The changes to legs in rotations, which are applied after all flights are merged.
    in_rotations: BTreeMap<RotationId, Vec<RotationLegChange>>,
    /// The legs that join each rotation after those changes, each with the number of its record.
    arrivals: BTreeMap<RotationId, Vec<(u64, Leg)>>,
    writes: Writes,
}

impl ImportState {
    /// Completes the steps that need the changes of all flights: applies those to legs in rotations, counts their effect
    /// on violations, and finds the affected edits.
    pub(crate) fn finish(
        &mut self,
        snapshot: &Snapshot,
        cancel: &Cancel,
        output: &mut dyn MergeSink,
    ) -> Result<()> {
        let mut violations = ViolationCounter::new(snapshot);
        let mut additions = Vec::new();
        for (rotation, changes) in std::mem::take(&mut self.in_rotations) {
            cancel.check()?;
            let legs = snapshot.legs_of_rotation(rotation)?;
            let legs: Vec<Leg> = legs.iter().map(|row| row.leg).collect();
            let mut replanned = replan(rotation, &legs, changes);
            let arrivals = self.arrivals.remove(&rotation).unwrap_or_default();
            additions.extend(replanned.add(rotation, arrivals, output.opens_overlaps()));
            violations.replanned(rotation, [&legs, &replanned.legs], &mut self.tally)?;
            for (record, request) in replanned.requests {
                output.send(record, request)?;
            }
            for leg in replanned.released {
                output.note_displaced(leg.id, rotation);
                self.tally.released(leg);
            }
        }
        // A leg must leave its former rotation first.
        for (record, request) in additions {
            output.send(record, request)?;
        }
        violations.finish(&mut self.tally)?;

        std::mem::take(&mut self.writes).report(snapshot, cancel, &mut self.tally)
    }

    /// Sends the commands for a flight's open legs and its filing, and defers the changes to legs in rotations.
    pub(crate) fn take(
        &mut self,
        flight: FlightId,
        of: MergedFlight,
        output: &mut dyn MergeSink,
    ) -> Result<()> {
        self.writes.add(flight, &of)?;

        let MergedFlight { compared, before, filing, .. } = of;
        let id = AggregateId::Flight(flight);
        for row in compared.confirmed {
            output.keep(row.owner.aggregate(), row.leg.id);
        }

        for (record, change) in compared.changes {
            if let Some(leg) = with_new_times(&change) {
                output.note_new_times(leg);
            }
            let target = compared.assigned.get(&change.leg().id).copied();
            let (row, after) = match change {
                LegChange::Scheduled(leg) if let Some(rotation) = target => {
                    self.add_arrival(rotation, record, leg);
                    continue;
                }
                LegChange::Rescheduled(row, leg) if let Some(rotation) = target => {
                    let leg = Leg { revision: row.leg.next_revision(), ..leg };
                    self.add_arrival(rotation, record, leg);
                    (row, None)
                }
                LegChange::Scheduled(leg) => {
                    let command = Command::ScheduleOpenLeg(Box::new(leg));
                    output.send(record, request(id, command))?;
                    continue;
                }
                LegChange::Rescheduled(row, leg) => (row, Some(leg)),
                LegChange::Cancelled(row) => (row, None),
            };
            if let Some(rotation) = row.owner.rotation() {
                let changed = RotationLegChange { record, before: row.leg, after };
                self.in_rotations.entry(rotation).or_default().push(changed);
                continue;
            }
            let renumbered = after.filter(|leg| leg.flight() != row.leg.flight());
            let command = open_leg(row.leg, after.filter(|_| renumbered.is_none()));
            output.send(record, request(row.leg.flight(), command))?;
            if let Some(leg) = renumbered {
                let leg = Box::new(Leg { revision: row.leg.next_revision(), ..leg });
                output.send(record, request(leg.flight(), Command::ScheduleOpenLeg(leg)))?;
            }
        }
        if let Some(filing) = filing {
            let command = Command::FileFlight { filing, replaced: Some(before.checksum()) };
            output.send(0, request(id, command))?;
        }
        self.tally.add(compared.tally);
        Ok(())
    }

    fn add_arrival(&mut self, rotation: RotationId, record: u64, leg: Leg) {
        self.in_rotations.entry(rotation).or_default();
        self.arrivals.entry(rotation).or_default().push((record, leg));
    }
}

/// Returns the command that reschedules an open leg, or cancels it if `after` is `None`.
fn open_leg(before: Leg, after: Option<Leg>) -> Command {
    let expected = Some(Box::new(before));
    match after {
        Some(leg) => Command::RescheduleOpenLeg { leg: Box::new(leg), expected },
        None => Command::RemoveOpenLeg { id: before.id, expected },
    }
}

/// Returns the resulting leg, if a change adds or retimes it.
fn with_new_times(change: &LegChange) -> Option<&Leg> {
    match change {
        LegChange::Scheduled(leg) => Some(leg),
        LegChange::Rescheduled(row, leg) if row.leg.block != leg.block => Some(leg),
        LegChange::Rescheduled(..) | LegChange::Cancelled(_) => None,
    }
}
