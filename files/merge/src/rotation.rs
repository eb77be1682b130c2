//! Applies an import's changes to the legs of one rotation. Computes the final set of legs, and orders the commands so
//! that no two legs overlap at any intermediate step.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use rotabase_engine::schedule::{AggregateId, BlockTime, Command, Leg, LegId, RotationId, UtcTime};
use rotabase_executor::tables::command::{CommandRequest, request};
use rotabase_executor::tables::legs::add_leg;

/// An import's change to one leg of a rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RotationLegChange {
    /// The number of the record that causes the change.
    pub record: u64,
    /// The stored values.
    pub before: Leg,
    /// The new values, or `None` if the leg is cancelled.
    pub after: Option<Leg>,
}

/// The result of applying changes to a rotation.
#[derive(Debug, Default)]
pub struct Replanned {
    /// The commands, each with the number of the record that caused it.
    pub requests: Vec<(u64, CommandRequest)>,
    /// The rotation's final legs.
    pub legs: Vec<Leg>,
    /// The legs that became open because they would overlap others.
    pub released: Vec<Leg>,
}

/// A set of non-overlapping block times, keyed by departure.
#[derive(Debug, Default)]
struct OccupiedTimes(BTreeMap<UtcTime, (BlockTime, LegId)>);

impl OccupiedTimes {
    /// Returns whether `leg` overlaps no other leg in the set.
    fn is_free_for(&self, leg: &Leg) -> bool {
        let departure = leg.block.departure();
        let is_free = |(_, (block, _)): (_, &(BlockTime, LegId))| !block.overlaps(leg.block);
        let is_own = |it: &(&UtcTime, &(BlockTime, LegId))| it.1.1 == leg.id;
        let mut before = self.0.range(..=departure).rev().filter(|it| !is_own(it));
        let mut after = self.0.range((Excluded(departure), Unbounded)).filter(|it| !is_own(it));
        before.next().is_none_or(is_free) && after.next().is_none_or(is_free)
    }

    fn insert(&mut self, leg: &Leg) {
        self.0.insert(leg.block.departure(), (leg.block, leg.id));
    }

    fn remove(&mut self, leg: &Leg) {
        self.0.remove(&leg.block.departure());
    }
}

/// Applies `changes` to a rotation that has `legs`. If two legs would overlap, the re-timed one becomes open, or the
/// later one if both were re-timed. It loses its pin.
pub fn replan(
    rotation: RotationId,
    legs: &[Leg],
    mut changes: Vec<RotationLegChange>,
) -> Replanned {
    let id = AggregateId::Rotation(rotation);
    let mut replanned = Replanned::default();
    let changed: BTreeSet<LegId> = changes.iter().map(|changed| changed.before.id).collect();
    let mut times = OccupiedTimes::default();
    for leg in legs {
        times.insert(leg);
    }
    let mut settled = OccupiedTimes::default();
    for leg in legs.iter().filter(|leg| !changed.contains(&leg.id)) {
        settled.insert(leg);
        replanned.legs.push(*leg);
    }
    // Place the legs whose times are unchanged first, because they cannot overlap each other.
    changes.sort_by_key(|it| {
        it.after.map(|leg| (leg.block != it.before.block, leg.block.departure(), leg.id))
    });
    let mut moves = Vec::with_capacity(changes.len());
    for RotationLegChange { record, before, after } in changes {
        let stays = after.filter(|leg| settled.is_free_for(leg));
        if let Some(leg) = stays {
            settled.insert(&leg);
            replanned.legs.push(leg);
            moves.push((record, before, leg));
            continue;
        }
        times.remove(&before);
        replanned.requests.push((record, request(id, remove(&before))));
        if let Some(leg) = after {
            let leg = Leg { revision: before.next_revision(), is_pinned: false, ..leg };
            let open = Command::ScheduleOpenLeg(Box::new(leg));
            replanned.requests.push((record, request(leg.flight(), open)));
            replanned.released.push(leg);
        }
    }
    replanned.legs.sort_by_key(|leg| leg.block.departure());
    replanned.apply(id, moves, times);
    replanned
}

impl Replanned {
    /// Adds legs to the rotation, and returns their commands. With `opens_overlaps`, a leg without a free slot stays open.
    pub(crate) fn add(
        &mut self,
        rotation: RotationId,
        mut legs: Vec<(u64, Leg)>,
        opens_overlaps: bool,
    ) -> Vec<(u64, CommandRequest)> {
        let mut times = OccupiedTimes::default();
        self.legs.iter().filter(|_| opens_overlaps).for_each(|leg| times.insert(leg));
        legs.sort_by_key(|(_, leg)| leg.block.departure());

        let add = |(record, leg): (u64, Leg)| {
            if opens_overlaps && !times.is_free_for(&leg) {
                let leg = Leg { is_pinned: false, ..leg };
                self.released.push(leg);
                return (record, add_leg(&leg, None));
            }
            if opens_overlaps {
                times.insert(&leg);
            }
            self.legs.push(leg);
            (record, add_leg(&leg, Some(rotation)))
        };
        legs.into_iter().map(add).collect()
    }

    /// Emits the commands for `moves`. One backward and one forward pass re-time each leg whose new slot is free. The
    /// remaining legs are all removed and then added at their new times.
    fn apply(
        &mut self,
        id: AggregateId,
        mut moves: Vec<(u64, Leg, Leg)>,
        mut times: OccupiedTimes,
    ) {
        for _ in 0..2 {
            moves.reverse();
            moves.retain(|(record, before, after)| {
                let moves = times.is_free_for(after);
                if moves {
                    times.remove(before);
                    times.insert(after);
                    let (leg, expected) = (Box::new(*after), Some(Box::new(*before)));
                    let command = Command::RescheduleLeg { leg, expected };
                    self.requests.push((*record, request(id, command)));
                }
                !moves
            });
        }
        for (record, before, _) in &moves {
            self.requests.push((*record, request(id, remove(before))));
        }
        for (record, before, after) in moves {
            let after = Leg { revision: before.next_revision(), ..after };
            let command = Command::AddLeg(Box::new(after));
            self.requests.push((record, request(id, command)));
        }
    }
}

fn remove(leg: &Leg) -> Command {
    Command::RemoveLeg { id: leg.id, expected: Some(Box::new(*leg)) }
}
