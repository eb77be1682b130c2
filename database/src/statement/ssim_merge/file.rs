//! `COPY ssim FROM STDIN`: reads and checks a whole SSIM file, and passes it to the merge.

use std::io::Read;
use std::num::NonZeroUsize;

use rotabase_merge::{BadRows, FileOptions, FlightList, SsimFile, merge_file, with_offsets};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::Snapshot;
use rotabase_ssim::{CarrierBlock, ExportScope, SsimOptions, SsimReader};

use super::file_input::{ParsedFile, read};
use super::offsets::offset_notice;
use super::output::{MergeOutput, outcome, warn};
use super::question::ask;
use crate::context::api::Severity;
use crate::context::outcome::Outcome;
use crate::node::copy_progress::Entry;
use crate::statement::copy::CommandSink;

/// The options of an SSIM import.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the statement")]
pub(crate) struct LoadOptions {
    pub(crate) ssim: SsimOptions,
    pub(crate) overwrite: bool,
    pub(crate) replace: bool,
    pub(crate) partial: bool,
    pub(crate) skips_errors: bool,
}

/// Reads an SSIM file and sends the commands that merge it into the schedule. Returns the number of dated legs in the
/// file.
pub(crate) fn load(
    reader: Box<dyn Read + Send>,
    options: &LoadOptions,
    snapshot: &Snapshot,
    output: &mut CommandSink,
    entry: &Entry,
    cancel: &Cancel,
) -> Result<u64> {
    let parsed = parse(reader, options, output, entry, cancel)?;
    let deviations = parsed.deviations_notice();
    // A check reports the offsets as findings.
    let offsets = match output.trace {
        Some(_) => None,
        None => with_offsets(snapshot, |zones| Ok(offset_notice(&parsed.records, zones)))?,
    };

    let ParsedFile { records, summary, blocks, skipped } = parsed;
    let period = |it: &CarrierBlock| {
        it.record.period.map(|(first, last)| (it.record.carrier, first.0, last.0))
    };
    output.claim(blocks.iter().filter_map(period).collect())?;

    let has_unreadable_flight = skipped.unattributed.is_some();
    let bad_rows = BadRows { flights: skipped.flights, has_unreadable_flight };
    let file = SsimFile { blocks, records, legs: summary.legs, bad_rows };
    let may_ask = !options.replace && !options.partial && output.trace.is_none();
    let options = FileOptions { overwrite: options.overwrite, replace: options.replace };
    let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let mut sink = MergeOutput::new(output);
    let report = merge_file(file, options, threads, snapshot, &mut sink, cancel)?;
    sink.finish(&report);
    if may_ask && report.has_filed_flight {
        ask(&FlightList::default(), &report.omissions.omitted, None, output)?;
    }

    let legs = summary.legs - report.skipped_legs;
    output.outcome(Outcome::Import(outcome(&report, legs, output)));
    warn(report, output);
    output.input_notice(deviations);
    output.input_notice(offsets);
    Ok(legs)
}

/// Parses a file, and checks that it is whole enough for `options`.
fn parse(
    reader: Box<dyn Read + Send>,
    options: &LoadOptions,
    output: &mut CommandSink,
    entry: &Entry,
    cancel: &Cancel,
) -> Result<ParsedFile> {
    let mut ssim = SsimReader::new(options.ssim);
    // A check reports impossible through stops as findings.
    if output.trace.is_some() {
        ssim.allow_early_departures();
    }
    if options.skips_errors {
        ssim.skip_bad_records();
    }
    let parsed = read(reader, ssim, entry, cancel)?;

    match &mut output.trace {
        Some(trace) => parsed.trace(trace),
        None if options.partial => {}
        None => parsed.check_trailers()?,
    }
    if options.replace {
        parsed.check_whole()?;
        let exports = parsed.blocks.iter().filter_map(|it| it.export);
        let partial = exports.filter(|it| it.complete_days.is_none());
        let partial = partial.min_by_key(|it| it.flight_days.is_some());
        if let Some(scope) = partial.filter(|_| parsed.summary.legs > 0) {
            output.notice(Severity::Notice, incomplete_days(scope));
        }
    }
    output.notice(Severity::Warning, parsed.skipped_warning());
    Ok(parsed)
}

/// Returns the notice for an export that cannot replace all of its days.
fn incomplete_days(scope: ExportScope) -> SqlError {
    let (message, detail) = if scope.flight_days.is_some() {
        (
            "REPLACE keeps the flights that the file omits",
            "The file is an export of selected flights. It cancels only legs and days of the flights that it has.",
        )
    } else if scope.selects_flights {
        (
            "REPLACE keeps the flights and days that the file omits",
            "The file is an export of selected flights. It cancels only legs of the flights and days that it has.",
        )
    } else {
        (
            "REPLACE cancels no legs on the days that the file has only in part",
            "The file is an export whose condition omits some legs of these days.",
        )
    };
    SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)
        .with_detail(detail)
        .with_hint("Select the exported legs by day_of_origin.")
}
