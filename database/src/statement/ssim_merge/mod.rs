//! `COPY ssim FROM STDIN`: a three-way merge of an SSIM file into a schedule that planners may have edited.
//!
//! ```text
//! records ──by flight──▶ legs ──flight──▶ changes to open legs ──▶ commands
//!                         ▲            ├▶ changes in rotations ──rotation──▶ commands
//!        last filing and stored legs   └▶ the new filing ──filing──▶ commands
//! ```
//!
//! Each flight stores the values from the last file (its filing). They are the merge base, which distinguishes the
//! new file's changes from the planners' edits. The whole file is read first, because a flight's legs can appear
//! anywhere in it. [`mod@flight`] then merges each flight, and [`mod@rotation`] applies the changes to legs in
//! rotations.
//!
//! [`mod@messages`] merges SSM and ASM messages by the same rules.
//!
//! The crate `rotabase_ssim` parses the file, and [`crate::statement::copy`] stores the commands.

mod ad_hoc;
mod attributes;
mod boundary;
mod counts;
mod coverage;
pub(crate) mod filing;
mod flight;
mod import;
mod known;
mod matching;
mod message_input;
mod message_notices;
mod messages;
mod moves;
mod options;
mod retiming;
mod rotation;
#[cfg(test)]
mod tests;
mod violations;
mod warnings;

use std::collections::BTreeMap;
use std::io::Read;

pub(crate) use attributes::{FiledAttributes, FiledRun};
use counts::ImportCounts;
use flight::LegChange;
use import::{Import, MergedFlight};
pub(crate) use message_input::{missing_zones, read_messages};
pub(crate) use messages::{apply_messages, with_offsets};
use rotabase_engine::schedule::{AggregateId, Command, FlightId, Leg, RotationId};
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::planning::check::{block_time_text, is_implausibly_long};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::Target;
use rotabase_queries::types::wording::{counted, first_lines};
use rotabase_raft::Request;
use rotabase_ssim::{
    CarrierBlock, ExportScope, SsimOptions, SsimReader, SsimRecord, SsimRefused, SsimSummary,
    is_schedule_message,
};
use rotation::{RotationLegChange, replan};
use violations::ViolationCounter;
use warnings::Input;

use crate::state::node::copy_progress::Entry;
use crate::state::node::leg_ids::LegIdSource;
use crate::state::session::api::Severity;
use crate::state::session::outcome::Outcome;
use crate::statement::copy::CommandSink;
use crate::statement::copy::formats::spool::disk_error;
use crate::statement::copy::{LegList, offset_warning};

const READ_BYTES: usize = 256 << 10;

/// The number of leading bytes in which a schedule message is recognised.
const HEAD_BYTES: usize = 16 << 10;

/// The number of flights that a thread compares before their commands are sent.
const FLIGHTS_TOGETHER: usize = if cfg!(test) { 3 } else { 64 };

/// The maximum number of threads that compare flights.
const THREADS_MAX: usize = 4;

/// The options of an SSIM import.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LoadOptions {
    pub(crate) ssim: SsimOptions,
    pub(crate) overwrite: bool,
    pub(crate) replace: bool,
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
    let ParsedFile { mut records, summary, blocks, skipped } =
        read(reader, options, entry, cancel)?;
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
        trace.note_stated_offsets();
        trace.skipped_records = skipped.map_or(0, |it| it.count);
        trace.note_time_modes(blocks.iter().map(|it| it.record.utc));
    } else if let Some(warning) = offset_warning(&records, &snapshot.time_zones()?)? {
        output.notice(Severity::Warning, warning);
    }
    output.leg_ids = LegIdSource::FoundFree;
    records.sort_by_key(|record| (record.template().designator.flight, record.number));

    let import = Import::new(snapshot, cancel, options, &blocks, &records)?;
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
    let mut loaded = ImportState::default();
    for flights in import.flights()?.chunks(FLIGHTS_TOGETHER * threads) {
        cancel.check()?;
        for (flight, merged) in flights.iter().zip(merge_in_parallel(&import, flights)?) {
            loaded.take(*flight, merged, output)?;
        }
    }
    loaded.rotations(snapshot, cancel, output)?;
    loaded.warn_about_long_legs(output);

    loaded.tally.note_effects(&mut output.effects);
    output.outcome(Outcome::Import(loaded.tally.outcome(summary.legs)));
    if output.effects.may_read(Target::Legs) {
        let warnings =
            [loaded.tally.deleted_warning(summary.legs), loaded.tally.filed_edits_warning()];
        for warning in
            warnings.into_iter().flatten().chain(loaded.tally.warnings.into_errors(Input::File))
        {
            output.notice(Severity::Warning, warning);
        }
    }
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
        ssim.finish_with_skipped(&mut sink).map_err(|refused| refusal(&refused, &head))?;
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
             FROM STDIN WITH (HORIZON '2027-03-27').",
        );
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

/// The accumulated results of the flights merged so far.
#[derive(Default)]
struct ImportState {
    tally: ImportCounts,
    /// The changes to legs in rotations, which are applied after all flights are merged.
    in_rotations: BTreeMap<RotationId, Vec<RotationLegChange>>,
    /// The legs that have got an implausible block time.
    long_legs: LegList,
}

impl ImportState {
    /// Applies the changes to legs in rotations and counts their effect on violations. This needs the changes of all
    /// flights.
    fn rotations(
        &mut self,
        snapshot: &Snapshot,
        cancel: &Cancel,
        output: &mut CommandSink,
    ) -> Result<()> {
        let mut violations = ViolationCounter::new(snapshot);
        for (rotation, changes) in std::mem::take(&mut self.in_rotations) {
            cancel.check()?;
            let legs = snapshot.legs_of_rotation(rotation)?;
            let legs: Vec<Leg> = legs.iter().map(|row| row.leg).collect();
            let replanned = replan(rotation, &legs, changes);
            violations.replanned(rotation, [&legs, &replanned.legs], &mut self.tally)?;
            for (record, request) in replanned.requests {
                output.send(record, [request])?;
            }
            if let Some(trace) = &mut output.trace {
                trace.displaced.extend(replanned.released.iter().map(|leg| (leg.id, rotation)));
            }
            replanned.released.into_iter().for_each(|leg| self.tally.released(leg));
        }
        violations.finish(&mut self.tally)
    }

    fn note_block_time(&mut self, change: &LegChange) {
        let leg = match change {
            LegChange::Scheduled(leg) => leg,
            LegChange::Rescheduled(row, leg) if row.leg.block != leg.block => leg,
            LegChange::Rescheduled(..) | LegChange::Cancelled(_) => return,
        };
        if is_implausibly_long(leg) {
            self.long_legs.add(|| format!("Leg {} takes {}.", leg.label(), block_time_text(leg)));
        }
    }

    /// Warns about the long legs, unless a check reports them as findings.
    fn warn_about_long_legs(&mut self, output: &mut CommandSink) {
        let warning = std::mem::take(&mut self.long_legs).warning(
            "an arrival more than 18 hours after the departure",
            "Check the times. An arrival that precedes its departure \
             is read as one on the next day.",
        );
        if let Some(warning) = warning.filter(|_| output.trace.is_none()) {
            output.notice(Severity::Warning, warning);
        }
    }

    /// Sends the commands for a flight's open legs and its filing, and defers the changes to legs in rotations.
    fn take(&mut self, flight: FlightId, of: MergedFlight, output: &mut CommandSink) -> Result<()> {
        let MergedFlight { compared, before, filing } = of;
        let id = AggregateId::Flight(flight);
        for row in compared.confirmed {
            output.keep(row.owner.aggregate(), row.leg.id);
        }

        for (record, change) in compared.changes {
            self.note_block_time(&change);
            let (row, after) = match change {
                LegChange::Scheduled(leg) => {
                    let command = Command::ScheduleOpenLeg(Box::new(leg));
                    output.send(record, [Request::new(id, command)])?;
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
            output.send(record, [Request::new(row.leg.flight(), command)])?;
            if let Some(leg) = renumbered {
                let leg = Box::new(Leg { revision: row.leg.next_revision(), ..leg });
                output.send(record, [Request::new(leg.flight(), Command::ScheduleOpenLeg(leg))])?;
            }
        }
        if let Some(filing) = filing {
            let command = Command::FileFlight { filing, replaced: Some(before.checksum()) };
            output.send(0, [Request::new(id, command)])?;
        }
        self.tally.add(compared.tally);
        Ok(())
    }
}

/// Returns the command that reschedules an open leg, or cancels it if `after` is `None`.
fn open_leg(before: Leg, after: Option<Leg>) -> Command {
    let expected = Some(Box::new(before));
    match after {
        Some(leg) => Command::RescheduleOpenLeg { leg: Box::new(leg), expected },
        None => Command::CancelOpenLeg { id: before.id, expected },
    }
}
