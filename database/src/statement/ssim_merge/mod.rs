//! `COPY ssim FROM STDIN`: a three-way merge of an SSIM file into a schedule that planners may have edited.
//!
//! ```text
//! records ──by flight──▶ legs ──flight──▶ changes to open legs ──▶ commands
//!                         ▲            ├▶ changes in rotations ──rotation──▶ commands
//!        last filing and stored legs   └▶ the new filing ──filing──▶ commands
//! ```
//!
//! Each flight stores the values from the last file (its [`Filing`]). They are the merge base, which distinguishes the
//! new file's changes from the planners' edits. The whole file is read first, because a flight's legs can appear
//! anywhere in it. [`mod@flight`] then merges each flight, and [`mod@rotation`] applies the changes to legs in
//! rotations.
//!
//! [`mod@messages`] merges SSM and ASM messages by the same rules.
//!
//! The crate `rotabase_ssim` parses the file, and [`crate::statement::copy`] stores the commands.

mod ad_hoc;
mod attributes;
mod counts;
pub(crate) mod filing;
mod flight;
mod message_input;
mod message_notices;
mod messages;
mod rotation;
#[cfg(test)]
mod tests;
mod violations;

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use ad_hoc::AdHocDays;
pub(crate) use attributes::{FiledAttributes, FiledRun};
use counts::ImportCounts;
use flight::{FileLeg, FlightMerge, LegChange, MergeOptions, Period, compare};
pub(crate) use message_input::{missing_zones, read_messages};
pub(crate) use messages::{apply_messages, with_offsets};
use rotabase_engine::schedule::{
    AggregateId, Carrier, Command, DayOfOrigin, Filing, FlightId, Leg, LegId, RotationId,
};
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::{Count, Snapshot};
use rotabase_queries::tables::Target;
use rotabase_queries::types::wording::first_lines;
use rotabase_raft::Request;
use rotabase_ssim::{
    SsimCarrier, SsimOptions, SsimReader, SsimRecord, SsimRefused, SsimSummary,
    is_schedule_message, leg_id_bounds,
};
use rotation::{RotationLegChange, replan};
use violations::ViolationCounter;

use crate::state::node::copy_progress::Entry;
use crate::state::node::leg_ids::LegIdSource;
use crate::state::session::api::Severity;
use crate::state::session::outcome::Outcome;
use crate::statement::copy::CommandSink;
use crate::statement::copy::formats::spool::disk_error;
use crate::statement::copy::offset_warning;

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
    /// Whether `rotabase check` loads the file, and will report its impossible through stops.
    pub(crate) is_check: bool,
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
    let (mut records, summary) = read(reader, options, entry, cancel)?;
    if options.replace {
        check_whole(&summary)?;
    }
    for warning in &summary.warnings {
        let warning = SqlError::new(SqlState::WARNING, warning.to_string());
        output.notice(Severity::Warning, warning);
    }
    if let Some(trace) = &mut output.trace {
        trace.states_offsets = true;
    } else if let Some(warning) = offset_warning(&records, &snapshot.time_zones()?)? {
        output.notice(Severity::Warning, warning);
    }
    output.leg_ids = LegIdSource::FoundFree;
    records.sort_by_key(|record| (record.template().designator.flight, record.number));
    let is_empty = snapshot.count(Count::Legs)? == 0 && !snapshot.has_filings()?;
    let may_be_named = snapshot.count(Count::NamedLegs)? > 0;
    let load = Import { options, snapshot, is_empty, may_be_named, cancel };
    let mut loaded = ImportState::default();
    let mut records = records.as_slice();
    let mut carriers = periods(&summary.carriers);
    for record in records {
        carriers.entry(record.template().carrier()).or_insert(None);
    }
    for (carrier, period) in carriers {
        let of_carrier;
        let end = records.partition_point(|record| record.template().carrier() <= carrier);
        (of_carrier, records) = records.split_at(end);
        load.carrier(carrier, period, of_carrier, &mut loaded, output)?;
    }
    load.rotations(&mut loaded, output)?;
    loaded.tally.note_effects(&mut output.effects);
    output.outcome(Outcome::Import(loaded.tally.outcome(summary.legs)));
    if let Some(warning) = loaded.tally.deleted_warning(summary.legs)
        && output.effects.may_read(Target::Legs)
    {
        output.notice(Severity::Warning, warning);
    }
    Ok(summary.legs)
}

/// Parses all records of a file.
fn read(
    mut reader: Box<dyn Read + Send>,
    options: &LoadOptions,
    entry: &Entry,
    cancel: &Cancel,
) -> Result<(Vec<SsimRecord>, SsimSummary)> {
    let mut ssim = SsimReader::new(options.ssim);
    if options.is_check {
        ssim.allow_early_departures();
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
    let summary = ssim.finish_records(&mut sink).map_err(|refused| refusal(&refused, &head))?;
    Ok((records, summary))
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

/// Returns the period for which the file is each carrier's complete schedule, or `None` if it does not specify one.
fn periods(carriers: &[SsimCarrier]) -> BTreeMap<Carrier, Option<Period>> {
    let mut periods = BTreeMap::new();
    for &SsimCarrier { carrier, period, utc } in carriers {
        let period = period.map(|(DayOfOrigin(from), DayOfOrigin(to))| Period { from, to, utc });
        let of_carrier = periods.entry(carrier).or_insert(period);
        // Several sections for one carrier form one schedule.
        *of_carrier = of_carrier.zip(period).map(|(one, other)| Period {
            from: one.from.min(other.from),
            to: one.to.max(other.to),
            utc: one.utc || other.utc,
        });
    }
    periods
}

/// The accumulated results of the flights merged so far.
#[derive(Default)]
struct ImportState {
    tally: ImportCounts,
    /// The changes to legs in rotations, which are applied after all flights are merged.
    in_rotations: BTreeMap<RotationId, Vec<RotationLegChange>>,
}

/// The inputs of one import.
struct Import<'a> {
    options: &'a LoadOptions,
    snapshot: &'a Snapshot,
    /// Whether the database has no legs and no filings, so that all lookups can be skipped.
    is_empty: bool,
    /// Whether some legs may have name-based ids from an earlier release, which lie outside their flight's id range.
    may_be_named: bool,
    cancel: &'a Cancel,
}

/// The result of merging one flight, with its old and new filing.
struct MergedFlight {
    compared: FlightMerge,
    before: Filing,
    /// The new filing, if it differs from `before`.
    filing: Option<Filing>,
}

/// Expands a flight's records into dated legs, ordered by day.
fn legs_of(records: &[SsimRecord]) -> Vec<FileLeg> {
    let mut legs = Vec::new();
    for record in records {
        let attributes: Arc<[u8]> = record.attributes.stored().into();
        legs.extend(record.legs().map(|leg| FileLeg {
            leg,
            attributes: Arc::clone(&attributes),
            record: record.number,
        }));
    }
    // The sort is stable, so the legs of one day keep their record order.
    legs.sort_by_key(FileLeg::day);
    legs
}

impl Import<'_> {
    /// Merges all flights of a carrier, including stored flights that `records` do not mention.
    fn carrier(
        &self,
        carrier: Carrier,
        period: Option<Period>,
        records: &[SsimRecord],
        loaded: &mut ImportState,
        output: &mut CommandSink,
    ) -> Result<()> {
        let LoadOptions { overwrite, replace, .. } = *self.options;
        let terms = MergeOptions { overwrite, replace, period, in_full: false };
        let flight = |record: &SsimRecord| record.template().designator.flight;
        let mut by_flight: BTreeMap<FlightId, &[SsimRecord]> = records
            .chunk_by(|one, next| flight(one) == flight(next))
            .map(|records| (flight(&records[0]), records))
            .collect();
        let mut in_full = true;
        if !self.is_empty {
            let (from, to) = period.map_or((i32::MIN, i32::MAX), |it| (it.from, it.to));
            in_full = !self.snapshot.has_legs_between(carrier, from, to)?;
            for flight in self.snapshot.flights_of_carrier(carrier)? {
                by_flight.entry(flight).or_default();
            }
        }
        let flights: Vec<(FlightId, &[SsimRecord])> = by_flight.into_iter().collect();
        let terms = MergeOptions { in_full, ..terms };
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        for together in flights.chunks(FLIGHTS_TOGETHER * threads.min(THREADS_MAX)) {
            self.cancel.check()?;
            for (flight, compared) in self.together(&terms, together)? {
                loaded.take(flight, compared, output)?;
            }
        }
        Ok(())
    }

    /// Merges `flights` in parallel and returns the results in the same order.
    fn together(
        &self,
        terms: &MergeOptions,
        flights: &[(FlightId, &[SsimRecord])],
    ) -> Result<Vec<(FlightId, MergedFlight)>> {
        let some =
            |flights: &[(FlightId, &[SsimRecord])]| -> Result<Vec<(FlightId, MergedFlight)>> {
                let of_flight = |(flight, records): &(FlightId, &[SsimRecord])| {
                    Ok((*flight, self.flight(terms, *flight, records)?))
                };
                flights.iter().map(of_flight).collect()
            };
        let mut pieces = flights.chunks(FLIGHTS_TOGETHER);
        let Some(first) = pieces.next() else { return Ok(Vec::new()) };
        std::thread::scope(|scope| {
            let others: Vec<_> = pieces.map(|piece| scope.spawn(|| some(piece))).collect();
            let mut compared = some(first)?;
            for other in others {
                let other = other.join();
                let ended = |_| SqlError::internal("a COPY worker thread exited unexpectedly");
                compared.append(&mut other.map_err(ended)??);
            }
            Ok(compared)
        })
    }

    /// Merges a flight's records with its last filing and its stored legs.
    fn flight(
        &self,
        terms: &MergeOptions,
        flight: FlightId,
        records: &[SsimRecord],
    ) -> Result<MergedFlight> {
        if self.is_empty {
            let compared = compare(terms, legs_of(records), &[], &[], &[]);
            let filing = Some(filing::of(&compared.filed));
            return Ok(MergedFlight { compared, before: Filing::default(), filing });
        }
        let before = self.snapshot.filing(flight)?;
        let mut filed = filing::dated(&before)?;
        if terms.in_full {
            // The carrier has no stored leg in the period, so its schedule was wiped. Drop the filed legs of that
            // period instead of treating each as cancelled by a planner.
            let is_covered = |leg: &FileLeg| {
                terms.period.is_none_or(|period| period.covers(leg.day(), &leg.leg))
            };
            filed.retain(|leg| !is_covered(leg));
        }
        let file = legs_of(records);
        let (ad_hoc, file) = AdHocDays::set_apart(terms, &mut filed, file);
        // First compare only the stored legs in the flight's id range, which came from files. If designators change,
        // compare again with all legs of the flight, because legs outside the range may have the same designators.
        let (first, last) = leg_id_bounds(&flight);
        let mut stored = self.snapshot.legs_between(first, last)?;
        let renumbered = stored.extract_if(.., |row| row.leg.designator.flight != flight);
        let mut taken: Vec<LegId> = renumbered.map(|row| row.leg.id).collect();
        ad_hoc.reserve_ids(&mut taken);
        ad_hoc.exclude(&mut stored);
        let mut compared = compare(terms, file.clone(), &filed, &stored, &taken);
        let is_elsewhere = |filed: &FileLeg| !(first..=last).contains(&filed.leg.id);
        if self.may_be_named || compared.changes_designators() || filed.iter().any(is_elsewhere) {
            let mut stored = self.snapshot.legs_of_flight(flight)?;
            ad_hoc.exclude(&mut stored);
            compared = compare(terms, file, &filed, &stored, &taken);
        }
        let has_ad_hoc_days = ad_hoc.restore(&mut compared);
        let same = |(one, other): (&FileLeg, &FileLeg)| {
            one.leg == other.leg && one.attributes == other.attributes
        };
        let is_same = filed.len() == compared.filed.len()
            && compared.filed.iter().zip(&filed).all(same)
            && !terms.in_full
            && !has_ad_hoc_days;
        let filing = (!is_same).then(|| filing::of(&compared.filed));
        Ok(MergedFlight { compared, filing: filing.filter(|it| *it != before), before })
    }

    /// Applies the changes to legs in rotations and counts their effect on violations. This needs the changes of all
    /// flights.
    fn rotations(&self, loaded: &mut ImportState, output: &mut CommandSink) -> Result<()> {
        let mut violations = ViolationCounter::new(self.snapshot);
        for (rotation, changes) in std::mem::take(&mut loaded.in_rotations) {
            self.cancel.check()?;
            let legs = self.snapshot.legs_of_rotation(rotation)?;
            let legs: Vec<Leg> = legs.iter().map(|row| row.leg).collect();
            let replanned = replan(rotation, &legs, changes);
            violations.replanned(rotation, [&legs, &replanned.legs], &mut loaded.tally)?;
            for (record, request) in replanned.requests {
                output.send(record, [request])?;
            }
            if let Some(trace) = &mut output.trace {
                trace.displaced.extend(replanned.released.iter().map(|leg| (leg.id, rotation)));
            }
            replanned.released.into_iter().for_each(|leg| loaded.tally.released(leg));
        }
        violations.finish(&mut loaded.tally)
    }
}

impl ImportState {
    /// Sends the commands for a flight's open legs and its filing, and defers the changes to legs in rotations.
    fn take(&mut self, flight: FlightId, of: MergedFlight, output: &mut CommandSink) -> Result<()> {
        let MergedFlight { compared, before, filing } = of;
        let id = AggregateId::Flight(flight);
        for (record, change) in compared.changes {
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
