//! Batches the commands of a COPY into chunks, and collects its errors and notices.
//!
//! Reading continues after a bad record, and the error lists the first [`BAD_RECORDS_SHOWN`], so that a file can be
//! fixed in one pass. No commands are sent after the first bad record, unless `ON_ERROR ignore` skips it.

use rotabase_engine::schedule::{AggregateId, Command, LegId, Schedule};
use rotabase_merge::{ConflictKind, Conflicts};
use rotabase_planning::check::ImportTrace;
use rotabase_planning::needs_airplane;
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState, error};
use rotabase_queries::exec::Part;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::CopyOptions;
use rotabase_queries::tables::Target;
use rotabase_queries::types::wording::{counted_plain, first_lines};
use rotabase_raft::{Request, WriteError};
use rotabase_ssim::Reasons;
use tokio::sync::mpsc;

use super::chunk::{CHUNK_COMMANDS, CarrierPeriod, Chunk, with_line};
use super::refusals::RefusalFinder;
use super::unregistered_airports::Airports;
use crate::context::api::{Notice, Severity};
use crate::context::cause::{Cause, LastCause};
use crate::context::notice_cause::NoticeCause;
use crate::context::notices::TypedNotice;
use crate::context::outcome::Outcome;
use crate::node::leg_ids::LegIdSource;
use crate::node::roles::Effects;
use crate::transaction::{StatementContext, WriteMode};

/// The maximum number of bad records listed in an error.
const BAD_RECORDS_SHOWN: usize = 20;

/// The maximum number of skipped records listed in a warning.
const SKIPPED_SHOWN: usize = 50;

const FINDINGS_HINT: &str = "To check the legs without a rotation, query schedule_findings. To give them airplanes, call plan_season().";

/// The sink for commands, which batches them into chunks and collects errors and notices.
pub(crate) struct CommandSink {
    chunks: mpsc::Sender<Chunk>,
    chunk: Chunk,
    faults: Vec<SqlError>,
    /// The number of bad records beyond those in `faults`.
    more_faults: usize,
    /// The check for records that the aggregates would refuse, if it is enabled, and the table that its errors name.
    refusals: Option<(RefusalFinder, &'static str)>,
    /// The bad records that `ON_ERROR ignore` has skipped, if the statement has it.
    pub(crate) skipped: Option<Skipped>,
    /// The word for a line of a sheet in an error's context. Other input has PostgreSQL's form of the context.
    pub(crate) line_noun: Option<&'static str>,
    /// The number of refusals at the start of `faults`.
    leading_refusals: usize,
    /// The notices to send to the client.
    notices: Vec<TypedNotice>,
    /// The notices that reveal no stored row.
    pub(crate) input_notices: Vec<TypedNotice>,
    /// The airports that the input's legs use.
    airports: Airports,
    /// Whether the input writes a leg that needs an airplane and has no rotation. A check needs no hint, and leaves it unset.
    has_open_legs: bool,
    /// The current source of leg ids, which is copied into each chunk when the chunk is sent.
    pub(crate) leg_ids: LegIdSource,
    /// The effects of the commands, whose privileges are checked at the end.
    pub(crate) effects: Effects,
    pub(crate) cause: LastCause,
    /// The answers of `ACCEPT` and `KEEP`, and the conflicts so far.
    pub(crate) conflicts: Conflicts,
    /// Whether the client has set `rotabase.note`.
    pub(crate) has_note: bool,
    /// The trace of this input, if the session keeps traces.
    pub(crate) trace: Option<ImportTrace>,
    /// The rows of [`Self::keep`], or `None` outside a transaction. The limits on the size of an input bound them.
    pub(crate) kept: Option<Vec<(AggregateId, Part)>>,
}

/// The records that were skipped because of errors.
#[derive(Default)]
pub(crate) struct Skipped {
    pub(crate) count: u64,
    /// The number of those that were skipped only when their commands were sent.
    pub(crate) refused: u64,
    lines: Vec<String>,
}

impl CommandSink {
    pub(crate) fn new(
        chunks: mpsc::Sender<Chunk>,
        options: &CopyOptions,
        context: &StatementContext,
        mode: WriteMode,
    ) -> Result<Self> {
        let (accept, keep) = (options.answers.accept.as_deref(), options.answers.keep.as_deref());
        let conflicts = match context.import_traces {
            Some(_) => Conflicts::ignored(),
            None => Conflicts::new(accept, keep, options.ssim.overwrite)?,
        };
        Ok(Self {
            conflicts,
            chunks,
            chunk: Chunk::default(),
            faults: Vec::new(),
            more_faults: 0,
            refusals: None,
            kept: mode.has_transaction().then(Vec::new),
            skipped: None,
            line_noun: None,
            leading_refusals: 0,
            notices: Vec::new(),
            input_notices: Vec::new(),
            airports: Airports::default(),
            has_open_legs: false,
            leg_ids: LegIdSource::Generated,
            effects: context.names.effects(),
            cause: context.cause.clone(),
            has_note: context.note().is_some(),
            trace: context.import_traces.is_some().then(ImportTrace::default),
        })
    }

    /// Sets the reasons that become the default note. A write cannot change its note after its first command.
    pub(crate) fn set_reasons(&mut self, reasons: Reasons) {
        self.chunk.reasons = reasons;
    }

    /// Excludes other imports of the same carriers and periods. It must precede the first command.
    pub(crate) fn claim(&mut self, periods: Vec<CarrierPeriod>) -> Result<()> {
        if periods.is_empty() {
            return Ok(());
        }
        self.chunk.claimed = periods;
        self.flush()
    }

    /// Records a leg or an assignment that needs no command, because it is already as the input asks. COMMIT validates it.
    pub(crate) fn keep(&mut self, id: AggregateId, row: LegId) {
        if let Some(kept) = &mut self.kept {
            kept.push((id, Part::Leg(row)));
        }
    }

    /// Returns whether a leg that would overlap another one stays open, instead of failing the statement.
    pub(crate) fn opens_overlaps(&self) -> bool {
        self.skipped.is_some() || self.trace.is_some()
    }

    /// Queues the commands of the record on `line`. They are dropped if an earlier record was bad.
    pub(crate) fn send(
        &mut self,
        line: u64,
        requests: impl IntoIterator<Item = Request<Schedule>>,
    ) -> Result<()> {
        let (queued, mut is_refused) = (self.chunk.requests.len(), false);
        for request in requests {
            if let Some(command) = &request.command {
                self.effects.note(request.id, command);
                self.airports.of_periods.note(command);
                if let Some(trace) = &mut self.trace {
                    trace.note(line, command);
                }
            }
            is_refused |= self.check_refusal(line, &request)?;
            if !self.faults.is_empty() {
                continue;
            }
            if let Some(Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg)) = &request.command {
                self.airports.note(leg);
            }
            if let Some(Command::ScheduleOpenLeg(leg) | Command::RescheduleOpenLeg { leg, .. }) =
                &request.command
            {
                self.has_open_legs |= !is_refused && self.trace.is_none() && needs_airplane(leg);
            }
            self.chunk.requests.push(request);
            self.chunk.lines.push(line);
        }
        if let Some(skipped) = self.skipped.as_mut().filter(|_| is_refused) {
            skipped.refused += 1;
            self.chunk.requests.truncate(queued);
            self.chunk.lines.truncate(queued);
        }
        if self.chunk.requests.len() >= CHUNK_COMMANDS { self.flush() } else { Ok(()) }
    }

    /// Makes each command that an aggregate in `snapshot` would refuse count as a bad record of `table`.
    pub(crate) fn find_refusals(&mut self, snapshot: Snapshot, table: &'static str) {
        self.refusals = Some((RefusalFinder::new(snapshot), table));
    }

    /// Returns whether an aggregate would refuse a command, and records that as a bad record.
    fn check_refusal(&mut self, line: u64, request: &Request<Schedule>) -> Result<bool> {
        let Some((finder, table)) = &mut self.refusals else { return Ok(false) };
        let Some(refusal) = finder.decide(line, request)? else { return Ok(false) };

        // Only the first bad record can become the error of the statement.
        let cause = if self.faults.is_empty() { &self.cause } else { &LastCause::default() };
        let error = with_line(
            WriteError::Refused { request: 0, refusal },
            table,
            self.line_noun,
            &[line],
            cause,
        );
        self.leading_refusals += usize::from(self.leading_refusals == self.faults.len());
        self.fault(error, line);
        Ok(true)
    }

    /// Queues a notice, if there is one. The client gets it if the statement succeeds.
    pub(crate) fn notice(&mut self, severity: Severity, error: impl Into<Option<SqlError>>) {
        let notice = error.into().map(|error| Notice { severity, error });
        self.notices.extend(notice.map(TypedNotice::from));
    }

    /// Queues a notice or a warning, depending on its SQLSTATE, with the values that it names.
    pub(crate) fn notice_with_cause(&mut self, error: SqlError, cause: NoticeCause) {
        self.notices.push(TypedNotice::new(error, Some(cause)));
    }

    /// Queues a notice that describes only the input, so that a role without the SELECT privilege gets it too.
    pub(crate) fn input_notice(&mut self, error: impl Into<Option<SqlError>>) {
        if let Some(error) = error.into() {
            self.input_notice_with_cause(error, None);
        }
    }

    /// Like [`Self::input_notice`], with the values that the notice names.
    pub(crate) fn input_notice_with_cause(&mut self, error: SqlError, cause: Option<NoticeCause>) {
        let notice = SqlError { state: SqlState::SUCCESSFUL_COMPLETION, ..error };
        self.input_notices.push(TypedNotice::new(notice, cause));
    }

    /// Queues the notice that reports an outcome.
    pub(crate) fn outcome(&mut self, outcome: Outcome) {
        self.notices.push(outcome.into());
    }

    /// Records the error of a bad record and drops the queued commands.
    pub(crate) fn fault(&mut self, error: SqlError, line: u64) {
        if let Some(skipped) =
            self.skipped.as_mut().filter(|_| rotabase_sheets::is_about_row(&error))
        {
            skipped.count += 1;
            if let Some(trace) = &mut self.trace {
                trace.note_fault(line, error.message.clone());
            }
            if skipped.lines.len() < SKIPPED_SHOWN {
                let detail = error.detail.as_ref().map_or_default(|it| format!(". {it}"));
                skipped.lines.push(one_line(&error) + &detail);
            }
            return;
        }
        self.chunk = Chunk::default();
        if self.faults.len() < BAD_RECORDS_SHOWN {
            self.faults.push(error);
        } else {
            self.more_faults += 1;
        }
    }

    fn flush(&mut self) -> Result<()> {
        let chunk = Chunk { leg_ids: self.leg_ids, ..std::mem::take(&mut self.chunk) };
        // The receiver is gone because the session has ended the statement, so this error is never reported.
        self.chunks
            .blocking_send(chunk)
            .map_err(|_| error!(QUERY_CANCELED, "canceling statement due to user request"))
    }

    /// Names `schedule_findings` in the hint of the import's summary, or else in a notice of its own.
    fn hint_at_findings(&mut self) {
        if let Some(summary) = self.notices.iter_mut().find(|it| it.outcome.is_some()) {
            let hint = &mut summary.notice.error.hint;
            *hint = Some(hint.take().map_or_default(|it| it + " ") + FINDINGS_HINT);
            return;
        }

        let mut notice = error!(SUCCESSFUL_COMPLETION, "the input has legs without a rotation");
        notice.table = Some("schedule_findings".into());
        self.notice(Severity::Notice, notice.with_hint(FINDINGS_HINT));
    }

    /// Fails if a conflict has no answer. Otherwise queues the notice that lists the decisions.
    fn check_conflicts(&mut self) -> Result<()> {
        let mut conflicts = self.conflicts.list();
        let may_read = conflicts.iter().all(|it| {
            let is_period = it.kind == ConflictKind::Maintenance;
            self.effects.may_read(if is_period { Target::MaintenancePeriods } else { Target::Legs })
        });

        if let Some(error) = self.conflicts.refusal(may_read) {
            conflicts.retain(|_| may_read);
            return Err(self.cause.record(error, Cause::FileConflicts { conflicts }));
        }
        if let Some(notice) = self.conflicts.notice().filter(|_| may_read) {
            self.notice_with_cause(notice, NoticeCause::Decisions(conflicts));
        }
        Ok(())
    }

    /// Flushes the commands and returns the notices. If there were bad records, returns the first error, with all
    /// recorded ones in its detail.
    pub(crate) fn finish(mut self, snapshot: &Snapshot) -> Result<Vec<TypedNotice>> {
        if self.faults.is_empty() {
            self.check_conflicts()?;
        }
        std::mem::take(&mut self.effects).check()?;
        if self.faults.is_empty() {
            self.flush()?;
            if let Some(Skipped { count, lines, .. }) =
                self.skipped.take().filter(|it| it.count > 0)
            {
                let rows = counted_plain(count, "row was", "rows were");
                let warning =
                    error!(WARNING, "{rows} skipped due to errors").with_remedy(Remedy::SkipErrors);
                self.notice(Severity::Warning, warning.with_detail(first_lines(lines, count)));
            }
            self.notices.extend(self.airports.notice(snapshot)?);
            if self.has_open_legs {
                self.hint_at_findings();
            }
            return Ok(self.notices);
        }
        let all: Vec<String> = self.faults.iter().map(one_line).collect();
        let count = all.len();
        // An invalid record takes precedence over a refused one.
        let invalid = Some(self.leading_refusals).filter(|index| *index < count);
        let mut first = self.faults.swap_remove(invalid.unwrap_or(0));
        if count > 1 {
            let all = first_lines(all, count + self.more_faults);
            let own = first.detail.take().map_or_default(|detail| format!("{detail}\n"));
            first.detail = Some(format!("{own}Bad records:\n{all}"));
        }
        Err(first)
    }
}

fn one_line(fault: &SqlError) -> String {
    match &fault.context {
        Some(context) => format!("{context}: {}", fault.message),
        None => fault.message.clone(),
    }
}
