//! Merges an SSIM file, several flights at a time.

use std::num::NonZeroUsize;

use rotabase_engine::schedule::FlightId;
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_ssim::{CarrierBlock, SsimRecord};
use rotabase_values::error::{Result, SqlError};

use super::commands::{ImportState, MergeSink};
use super::counts::filed_edits_warning;
use super::import::{Import, MergedFlight};
use super::omissions::Omissions;
use super::options::FileOptions;
use super::report::MergeReport;
use super::warnings::Input;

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
    let SsimFile { blocks, mut records, legs } = file;
    records.sort_by_key(|record| (record.template().designator.flight, record.number));
    let import = Import::new(snapshot, cancel, options, &blocks, &records)?;
    merge_flights(&import, legs, threads, output, &mut |_, _| Ok(()))
}

/// Merges all flights of an import with `legs` dated legs. `inspect` gets each flight, unless the database is empty.
pub(super) fn merge_flights(
    import: &Import<'_>,
    legs: u64,
    threads: NonZeroUsize,
    output: &mut dyn MergeSink,
    inspect: &mut dyn FnMut(FlightId, &MergedFlight) -> Result<()>,
) -> Result<MergeReport> {
    let (snapshot, cancel) = (import.snapshot, import.cancel);
    let mut state = ImportState::default();
    let mut omissions = Omissions::default();
    for flights in import.flights()?.chunks(FLIGHTS_TOGETHER * threads.get().min(THREADS_MAX)) {
        cancel.check()?;
        for (flight, merged) in flights.iter().zip(merge_in_parallel(import, flights)?) {
            if !import.is_empty {
                inspect(*flight, &merged)?;
            }
            if import.replaces(*flight) {
                merged.cancelled().for_each(|leg| omissions.cancelled.add(leg));
                for leg in import.unfiled_legs(*flight, &merged)? {
                    omissions.unfiled.add(&leg);
                }
            }
            state.take(*flight, merged, output)?;
        }
    }
    state.finish(snapshot, cancel, output)?;

    let about_file =
        [state.tally.deleted_warning(legs), state.tally.files_edits.then(filed_edits_warning)];
    let mut report = state.tally.into_report(Input::File);
    report.warnings.splice(0..0, about_file.into_iter().flatten());
    Ok(MergeReport { omissions, ..report })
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
