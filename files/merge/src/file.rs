//! Merges an SSIM file, several flights at a time.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use rotabase_engine::schedule::{FlightId, Leg};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_ssim::{CarrierBlock, SsimRecord};
use rotabase_values::error::{Result, SqlError};
use rustc_hash::FxHashSet;

use crate::commands::{ImportState, MergeSink};
use crate::counts::{differs, filed_edits_warning};
use crate::doubts::Arbiter;
use crate::flight::{Doubt, LegChange};
use crate::import::{Import, MergedFlight};
use crate::known::{Slot, slot};
use crate::omissions::{FlightList, Omissions};
use crate::options::FileOptions;
use crate::report::MergeReport;
use crate::warnings::Input;

/// The number of flights that a thread compares before their commands are sent.
const FLIGHTS_TOGETHER: usize = 64;

/// The maximum number of threads that compare flights.
const THREADS_MAX: usize = 4;

/// A whole parsed file. A flight's legs can appear anywhere in it.
pub struct SsimFile {
    /// The carrier records, which specify the covered dates.
    pub blocks: Vec<CarrierBlock>,
    /// The leg records, in any order.
    pub records: Vec<SsimRecord>,
    /// The number of dated legs in `records`.
    pub legs: u64,
    /// The records that were skipped.
    pub bad_rows: BadRows,
}

/// The rows or records of a file that `ON_ERROR ignore` has skipped. None of them may cancel a leg.
#[derive(Clone, Debug, Default)]
pub struct BadRows {
    /// Their flights, as far as these are readable.
    pub flights: BTreeSet<FlightId>,
    /// Whether one of them may be a leg of any flight. The file must then not replace the schedule.
    pub has_unreadable_flight: bool,
}

/// Sends the commands that merge a file into the schedule. The result does not depend on the number of `threads`.
pub fn merge_file(
    file: SsimFile,
    options: FileOptions,
    threads: NonZeroUsize,
    snapshot: &Snapshot,
    output: &mut dyn MergeSink,
    cancel: &Cancel,
) -> Result<MergeReport> {
    let SsimFile { blocks, mut records, legs, bad_rows } = file;
    records.sort_by_key(|record| (record.template().designator.flight, record.number));
    let mut import = Import::new(snapshot, cancel, options, &blocks, &records)?;
    import.skip(&bad_rows)?;
    let is_skipped = |it: &&SsimRecord| import.skipped.contains(&it.template().designator.flight);
    let skipped_legs =
        records.iter().filter(is_skipped).flat_map(SsimRecord::legs).map(|_| 1).sum();

    let report = merge_flights(&import, legs - skipped_legs, threads, output, &mut |_, _| Ok(()))?;
    Ok(MergeReport { skipped_legs, ..report })
}

/// Gets the final merge of a flight, and can refuse it.
type Inspect<'i> = &'i mut dyn FnMut(FlightId, &MergedFlight) -> Result<()>;

/// Merges all flights of an import with `legs` dated legs. `inspect` gets each flight, unless the database is empty.
pub(crate) fn merge_flights<'a>(
    import: &'a Import<'a>,
    legs: u64,
    threads: NonZeroUsize,
    output: &'a mut dyn MergeSink,
    inspect: Inspect<'a>,
) -> Result<MergeReport> {
    let mut file = FileMerge {
        import,
        output,
        inspect,
        arbiter: Arbiter::new(import),
        state: ImportState::default(),
        held: BTreeMap::new(),
        slots: OnceCell::new(),
        omissions: Omissions::default(),
        unfiled: Vec::new(),
        changed: FlightList::default(),
    };

    // An export is filed only if it changes a leg, so its flights wait for the first change.
    let (mut repeated, mut changes_legs, mut has_filed_flight) = (Vec::new(), false, false);
    for flights in import.flights()?.chunks(FLIGHTS_TOGETHER * threads.get().min(THREADS_MAX)) {
        import.cancel.check()?;
        for (&flight, merged) in flights.iter().zip(merge_in_parallel(import, flights)?) {
            // An export of some days can omit the flight that a leg has left, but it never changes that flight.
            let may_change = |it: &Doubt| !matches!(it, Doubt::Moved { new: None, .. });
            changes_legs |= !merged.compared.changes.is_empty()
                || merged.compared.doubts.iter().any(may_change);
            has_filed_flight |= import.has_rows_of(flight) && !merged.before.is_empty();
            // The legs of a dump were filed in the database that it comes from.
            has_filed_flight |= merged.compared.matches_legacy_leg;
            file.compare(flight, &merged);
            if !changes_legs && merged.filing.is_some() && import.is_export(flight) {
                repeated.push((flight, merged));
            } else {
                file.decide(flight, merged)?;
            }
        }
    }
    for (flight, merged) in repeated {
        if changes_legs { file.decide(flight, merged) } else { file.repeat(flight, merged) }?;
    }

    has_filed_flight |= !import.skipped.is_empty();
    let skipped_flights = import.skipped.clone();
    Ok(MergeReport { has_filed_flight, skipped_flights, ..file.finish(legs)? })
}

/// The merge of a file in progress.
struct FileMerge<'a> {
    import: &'a Import<'a>,
    output: &'a mut dyn MergeSink,
    inspect: Inspect<'a>,
    arbiter: Arbiter<'a>,
    state: ImportState,
    /// The flights that may conflict with another one. They have at most the legs of the file and of their filings.
    held: BTreeMap<FlightId, MergedFlight>,
    /// The slots of the file's legs, once a flight omits a leg.
    slots: OnceCell<FxHashSet<Slot>>,
    omissions: Omissions,
    /// The legs without a filing that a replacing file omits.
    unfiled: Vec<Leg>,
    changed: FlightList,
}

impl FileMerge<'_> {
    /// Records the legs that a part changes or omits, regardless of the answers to its conflicts.
    fn compare(&mut self, flight: FlightId, merged: &MergedFlight) {
        if self.import.replaces(flight) {
            return;
        }
        for leg in merged.cancelled().chain(&merged.compared.omitted) {
            self.omissions.omitted.add(leg);
        }
        for (_, change) in &merged.compared.changes {
            if let LegChange::Rescheduled(row, leg) = change
                && differs(&row.leg, leg)
            {
                self.changed.add(&row.leg);
            }
        }
    }

    /// Decides the conflicts of a flight, and sends its commands unless it may conflict with another flight.
    fn decide(&mut self, flight: FlightId, mut merged: MergedFlight) -> Result<()> {
        if self.import.is_empty || self.output.conflicts().are_ignored() {
            return self.send(flight, merged);
        }
        self.arbiter.decide_flight(flight, &mut merged, self.output.conflicts())?;

        let is_in_slot =
            |leg: &Leg| self.slots.get_or_init(|| self.import.slots()).contains(&slot(leg));
        let may_conflict = merged.scheduled().chain(merged.rerouted()).next().is_some()
            || merged.compared.omitted.iter().any(|leg| {
                is_in_slot(leg)
                    || merged.compared.omitted_as_filed.get(&leg.id).is_some_and(is_in_slot)
            });
        if may_conflict && !self.import.is_wiped(flight) {
            self.held.insert(flight, merged);
            return Ok(());
        }
        self.send(flight, merged)
    }

    /// Completes a flight of an export that changes no leg. Its filing stays, so that its edits remain protected. A
    /// partner must still receive the new seats or terminals of a flight without edits.
    fn repeat(&mut self, flight: FlightId, mut merged: MergedFlight) -> Result<()> {
        let (tally, has_doubts) = (&mut merged.compared.tally, !merged.compared.doubts.is_empty());
        if tally.files_edits || tally.counts.changed == 0 || has_doubts {
            tally.counts.same += std::mem::take(&mut tally.counts.changed);
            (tally.files_edits, tally.warnings) = Default::default();
            merged.filing = None;
        }
        self.send(flight, merged)
    }

    fn send(&mut self, flight: FlightId, mut merged: MergedFlight) -> Result<()> {
        merged.settle(flight, self.import.snapshot)?;
        if !self.import.is_empty {
            (self.inspect)(flight, &merged)?;
        }
        if self.import.replaces(flight) {
            for leg in merged.cancelled().filter(|it| !self.arbiter.concerns(it)) {
                self.omissions.cancelled.add(leg);
            }
            self.unfiled.extend(self.import.unfiled_legs(flight, &merged)?);
        }
        if !self.import.rotations.is_empty() || !self.import.pins.is_empty() {
            merged.assign(self.import)?;
        }
        self.state.take(flight, merged, self.output)
    }

    fn finish(mut self, legs: u64) -> Result<MergeReport> {
        let mut held = std::mem::take(&mut self.held);
        self.arbiter.decide_across(&mut held, self.output.conflicts())?;
        for (flight, merged) in held {
            self.import.cancel.check()?;
            self.send(flight, merged)?;
        }

        let Self { import, output, arbiter, mut state, mut omissions, unfiled, changed, .. } = self;
        state.finish(import.snapshot, import.cancel, output)?;
        for leg in unfiled.iter().filter(|it| !arbiter.concerns(it)) {
            omissions.unfiled.add(leg);
        }

        let about_file =
            [state.tally.deleted_warning(legs), state.tally.files_edits.then(filed_edits_warning)];
        let mut report = state.tally.into_report(Input::File);
        report.warnings.splice(0..0, about_file.into_iter().flatten());
        Ok(MergeReport { omissions, changed, ..report })
    }
}

/// Merges `flights` and returns the results in the same order.
fn merge_in_parallel(import: &Import<'_>, flights: &[FlightId]) -> Result<Vec<MergedFlight>> {
    let merge = |flights: &[FlightId]| -> Result<Vec<MergedFlight>> {
        flights.iter().map(|flight| import.flight(*flight)).collect()
    };
    let mut pieces = flights.chunks(FLIGHTS_TOGETHER);
    let Some(first) = pieces.next() else { return Ok(Vec::new()) };

    std::thread::scope(|scope| {
        let others: Vec<_> = pieces.map(|piece| scope.spawn(|| merge(piece))).collect();
        let mut merged = merge(first)?;
        for other in others {
            let ended = |_| SqlError::internal("a COPY worker thread exited unexpectedly");
            merged.append(&mut other.join().map_err(ended)??);
        }
        Ok(merged)
    })
}
