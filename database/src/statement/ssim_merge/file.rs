//! `COPY ssim FROM STDIN`: reads and checks a whole SSIM file, and passes it to the merge.

use std::io::Read;
use std::num::NonZeroUsize;

use rotabase_queries::error::{Remedy, Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::planning::merge::{FileOptions, FlightList, SsimFile, merge_file};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::wording::{counted, first_lines};
use rotabase_ssim::{
    CarrierBlock, ExportScope, SsimOptions, SsimReader, SsimRecord, SsimRefused, SsimSummary,
    is_schedule_message,
};

use super::output::{MergeOutput, outcome, warn};
use super::question::ask;
use crate::state::node::copy_progress::Entry;
use crate::state::session::api::Severity;
use crate::state::session::outcome::Outcome;
use crate::statement::copy::formats::spool::disk_error;
use crate::statement::copy::{CommandSink, offset_warning};

const READ_BYTES: usize = 256 << 10;

/// The number of leading bytes in which a schedule message is recognised.
const HEAD_BYTES: usize = 16 << 10;

/// The hint for records without a carrier record.
const MINIMAL_FILE_HINT: &str = "\
    Flights need a carrier record with the time mode (L or U), the carrier and the period. \
    Fields have fixed columns, as in this minimal file:\n\
    1AIRLINE STANDARD SCHEDULE DATA SET\n\
    2LRB          02NOV2608NOV26\n\
    3 RB  1000101J02NOV2608NOV261234567 FRA08000800+0100  MUC09000900+0100  320Y\n\
    5 RB";

/// The options of an SSIM import.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LoadOptions {
    pub(crate) ssim: SsimOptions,
    pub(crate) overwrite: bool,
    pub(crate) replace: bool,
    pub(crate) partial: bool,
    /// Present if `rotabase check` loads the file, and will report its impossible through stops.
    pub(crate) check: Option<BadRecords>,
}

/// The effect of a bad record on a check. Other imports never skip one, because a merge cancels the legs that a file lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BadRecords {
    Refuse,
    Skip,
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
    let ParsedFile { records, summary, blocks, skipped } = read(reader, options, entry, cancel)?;
    if options.replace {
        check_whole(&summary)?;
        let partial =
            blocks.iter().filter_map(|it| it.export).filter(|it| it.complete_days.is_none());
        let partial = partial.min_by_key(|it| it.flight_days.is_some());
        if let Some(scope) = partial.filter(|_| summary.legs > 0) {
            output.notice(Severity::Notice, incomplete_days(scope));
        }
    }
    for warning in &summary.warnings {
        let warning = SqlError::new(SqlState::WARNING, warning.to_string());
        output.notice(Severity::Warning, warning);
    }
    if let Some(skipped) = &skipped {
        output.notice(Severity::Warning, skipped_warning(skipped));
    }
    if let Some(trace) = &mut output.trace {
        trace.skipped_records = skipped.map_or(0, |it| it.count);
        trace.note_time_modes(blocks.iter().map(|it| it.record.utc));
    } else if let Some(warning) = offset_warning(&records, &snapshot.time_zones()?)? {
        output.notice(Severity::Warning, warning);
    }

    let period = |it: &CarrierBlock| {
        it.record.period.map(|(first, last)| (it.record.carrier, first.0, last.0))
    };
    output.claim(blocks.iter().filter_map(period).collect())?;
    let file = SsimFile { blocks, records, legs: summary.legs };
    let may_ask = !options.replace && !options.partial && options.check.is_none();
    let options = FileOptions { overwrite: options.overwrite, replace: options.replace };
    let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let mut sink = MergeOutput::new(output);
    let report = merge_file(file, options, threads, snapshot, &mut sink, cancel)?;
    sink.finish(&report);
    if may_ask && report.has_filed_flight {
        ask(&FlightList::default(), &report.omissions.omitted, None, output)?;
    }

    output.outcome(Outcome::Import(outcome(&report, summary.legs, output)));
    warn(report, output);
    Ok(summary.legs)
}

struct ParsedFile {
    records: Vec<SsimRecord>,
    summary: SsimSummary,
    blocks: Vec<CarrierBlock>,
    skipped: Option<SsimRefused>,
}

fn skipped_warning(skipped: &SsimRefused) -> SqlError {
    let records = counted(skipped.count, "bad record was", "bad records were");
    let lines = skipped.errors.iter().map(ToString::to_string).collect();
    SqlError::new(SqlState::WARNING, format!("{records} skipped"))
        .with_detail(first_lines(lines, skipped.count))
}

/// Parses all records of a file.
fn read(
    mut reader: Box<dyn Read + Send>,
    options: &LoadOptions,
    entry: &Entry,
    cancel: &Cancel,
) -> Result<ParsedFile> {
    let mut ssim = SsimReader::new(options.ssim);
    if options.check.is_some() {
        ssim.allow_early_departures();
    }
    if options.check == Some(BadRecords::Skip) {
        ssim.skip_bad_records();
    }

    let mut records = Vec::new();
    let mut sink = |record| records.push(record);
    let mut buffer = vec![0; READ_BYTES];
    let mut head = Vec::new();
    loop {
        cancel.check()?;
        let read = reader.read(&mut buffer).map_err(|error| disk_error(&error))?;
        if read == 0 {
            break;
        }
        head.extend(buffer[..read].iter().take(HEAD_BYTES - head.len()));
        ssim.feed_records(&buffer[..read], &mut sink);
        entry.rows(ssim.legs());
    }
    let (summary, blocks, skipped) =
        ssim.finish_blocks(&mut sink).map_err(|refused| refusal(&refused, &head))?;
    Ok(ParsedFile { records, summary, blocks, skipped })
}

/// Converts parse errors into one SQL error, with the first bad record in the message and a list in the detail.
/// `head` is the beginning of the input.
fn refusal(refused: &SsimRefused, head: &[u8]) -> SqlError {
    if is_schedule_message(head) {
        let message = "the input is an SSM or ASM message, not an SSIM file";
        return SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
            .with_hint("Use COPY schedule_messages FROM STDIN.")
            .with_remedy(Remedy::ReadAsMessages);
    }
    let mut error = SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, refused.to_string());
    if refused.errors.iter().any(|error| error.code == "E326") {
        error = error.with_remedy(Remedy::SetHorizon).with_hint(
            "Specify the last day of operation, as in COPY ssim \
             FROM STDIN WITH (HORIZON 'YYYY-MM-DD').",
        );
    } else if head.starts_with(b"3 ") && refused.errors.iter().any(|error| error.code == "E004") {
        error = error.with_hint(MINIMAL_FILE_HINT);
    }
    if refused.errors.len() < 2 {
        return error;
    }
    let lines: Vec<String> = refused.errors.iter().map(ToString::to_string).collect();
    error.with_detail(format!("Bad records:\n{}", first_lines(lines, refused.count)))
}

/// For REPLACE, rejects a file that may not be the complete schedule of its carriers.
fn check_whole(summary: &SsimSummary) -> Result<()> {
    let refuse = |message: &str| {
        let hint = "Omit REPLACE to import the file and keep the legs that it does not contain.";
        Err(SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message).with_hint(hint))
    };
    if !summary.complete {
        return refuse("cannot replace the schedule: the file has no trailer and may be truncated");
    }
    if summary.carriers.iter().any(|carrier| carrier.period.is_none()) {
        return refuse("cannot replace the schedule: a carrier record has no period of validity");
    }
    Ok(())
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
