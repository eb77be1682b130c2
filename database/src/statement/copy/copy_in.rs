//! Runs COPY FROM STDIN: checks privileges, spools the input, and starts the thread that converts it into commands.

use std::sync::Arc;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::AggregateKind;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyConflict, CopyFormat, CopyFrom, CopyTarget};
use rotabase_queries::tables::Target;
use rotabase_raft::{PIECE_REQUESTS_MAX, Request, WriteError};
use rotabase_sheets::in_sheet;
use tokio::sync::mpsc;

use super::identity::CONFLICT_HINT;
use super::input::{CopyConverter, ReadRows};
use super::schedule::{self, SheetInput};
use super::spool::{Spool, Spooled};
use super::store::store;
use crate::state::blocking::blocking;
use crate::state::node::copy_progress::Entry;
use crate::state::node::leg_ids::LegIdSource;
use crate::state::roles::Privilege;
use crate::state::session::api::{CopyInFormat, Notice, Severity};
use crate::state::session::cause::LastCause;
use crate::state::session::notices::TypedNotice;
use crate::state::session::running;
use crate::state::sqlstate;
use crate::statement::read::wait_until_latest;
use crate::statement::write::target_of;
use crate::transaction::Access;
use crate::transaction::newest_snapshot;

/// The number of commands per chunk. It is large so that the shards get similar shares, although the records of one
/// aggregate are usually adjacent.
pub(super) const CHUNK_COMMANDS: usize = PIECE_REQUESTS_MAX.full();

/// The maximum number of chunks queued between the reading thread and the session.
const CHUNKS_WAITING_MAX: usize = 2;

/// The maximum number of bad records listed in an error.
pub(crate) const BAD_RECORDS_SHOWN: usize = 20;

/// A COPY FROM STDIN that is receiving input.
#[derive(Debug)]
pub(crate) struct CopyIn {
    copy: CopyFrom,
    spool: Spool,
    entry: Arc<Entry>,
}

/// A batch of commands that the reading thread passes to the session.
#[derive(Debug, Default)]
pub(crate) struct Chunk {
    pub(crate) requests: Vec<Request<Schedule>>,
    /// The input line of each request.
    pub(crate) lines: Vec<u64>,
    /// Where the ids of the legs that the requests insert come from.
    pub(crate) leg_ids: LegIdSource,
}

impl CopyIn {
    /// Appends a chunk of input to the spool.
    pub(crate) fn spool(&mut self, data: &[u8]) -> Result<()> {
        self.spool.write(data)?;
        self.entry.bytes(self.spool.bytes());
        Ok(())
    }
}

/// Starts a COPY FROM STDIN, after checking the privileges that any input needs. [`super::CommandSink`] checks the others.
pub(crate) fn copy_from(access: &mut Access, copy: &CopyFrom) -> Result<(CopyIn, CopyInFormat)> {
    access.import_report = None;
    check_privileges(access, copy)?;
    let (name, columns) = match &copy.target {
        CopyTarget::Table { table, columns } => (table.schema().name, columns.len()),
        CopyTarget::Schedule(_) => ("schedule", 1),
        CopyTarget::Ssim => ("ssim", 1),
        CopyTarget::Messages => ("schedule_messages", 1),
        CopyTarget::LegRotations(columns) => ("leg_rotations", columns.len()),
    };
    let binary = match &copy.target {
        CopyTarget::Schedule(load) => schedule::is_binary(load),
        _ => copy.options.format == CopyFormat::Binary,
    };
    let pid = access.settings.shared().backend_pid;
    let shared = access.database.shared();
    let entry = shared.copies.begin(pid, name, "COPY FROM");
    let spool = Spool::sparing(shared.spill_reserve.clone());
    Ok((CopyIn { copy: copy.clone(), spool, entry }, CopyInFormat { binary, columns }))
}

pub(super) fn check_privileges(access: &Access, copy: &CopyFrom) -> Result<()> {
    let names = &access.names;
    match &copy.target {
        CopyTarget::Table { table, .. } => {
            names.check_write(Privilege::Insert, target_of(table)?)?;
            if copy.options.on_conflict == CopyConflict::Update {
                names.check_privilege(
                    Privilege::Update,
                    table.schema().schema,
                    table.schema().name,
                )?;
            }
            Ok(())
        }
        CopyTarget::Schedule(_) => {
            let may_write = |table: &Target| {
                [Privilege::Insert, Privilege::Update]
                    .into_iter()
                    .any(|it| names.check_write(it, *table).is_ok())
            };
            if Target::ALL.iter().any(may_write) {
                Ok(())
            } else {
                names.check_write(Privilege::Insert, Target::Legs)
            }
        }
        CopyTarget::Ssim | CopyTarget::Messages => {
            names.check_privilege(Privilege::Insert, PUBLIC, "legs")
        }
        CopyTarget::LegRotations(_) => names.check_privilege(Privilege::Update, PUBLIC, "legs"),
    }
}

/// A COPY whose input has arrived. It can be stored more than once.
pub(crate) struct CompleteCopy {
    pub(super) parts: Vec<CopyPart>,
    /// The notices that state how the file was read.
    pub(super) notices: Vec<SqlError>,
    pub(super) entry: Arc<Entry>,
}

/// The input for one target. A workbook has several.
pub(super) struct CopyPart {
    pub(super) copy: CopyFrom,
    pub(super) input: PartInput,
}

pub(super) enum PartInput {
    Spooled(Spooled),
    Sheet(Arc<SheetInput>),
}

impl CompleteCopy {
    /// Returns whether later parts must see the earlier ones, which takes a transaction.
    pub(crate) fn has_several_parts(&self) -> bool {
        self.parts.len() > 1
    }
}

/// Ends the input of a COPY. `COPY schedule` also reads its sheets.
pub(crate) async fn complete_copy(
    access: &mut Access,
    CopyIn { copy, spool, entry }: CopyIn,
    statement: &running::Statement,
) -> Result<CompleteCopy> {
    let spooled = spool.complete()?;
    if let CopyTarget::Schedule(load) = &copy.target {
        return Box::pin(schedule::read(access, (&copy, load), spooled, entry, statement)).await;
    }
    Ok(CompleteCopy {
        parts: vec![CopyPart { copy, input: PartInput::Spooled(spooled) }],
        notices: Vec::new(),
        entry,
    })
}

/// Stores the input of a COPY, and returns the command tag.
pub(crate) async fn finish_copy(
    access: &mut Access,
    copy: &CompleteCopy,
    statement: &running::Statement,
) -> Result<String> {
    let (mut rows, mut stored_notices) = (0, Vec::new());
    for part in &copy.parts {
        let sheet = if let PartInput::Sheet(sheet) = &part.input { Some(sheet) } else { None };
        let located = |error| in_sheet(sheet.and_then(|it| it.name.as_deref()), error);
        let stored = store(access, &CommandSource { part, entry: &copy.entry }, statement).await;
        let ReadRows { counts, notices } =
            stored.map_err(|error| match part.copy.options.on_conflict {
                CopyConflict::Refuse => located(error),
                CopyConflict::Update | CopyConflict::Ignore => located(raced(error)),
            })?;
        rows += counts.rows;
        if let Some((sheet, report)) = sheet.zip(access.import_report.as_mut()) {
            sheet.note_counts(counts, report);
        }
        // Warnings describe the input. Notices compare it with stored rows, so they require the SELECT privilege.
        let may_read = access
            .names
            .check_privilege(Privilege::Select, PUBLIC, table_of(&part.copy.target))
            .is_ok();
        let shown =
            notices.into_iter().filter(|it| may_read || it.notice.severity == Severity::Warning);
        stored_notices.extend(shown.map(|mut it| {
            it.notice.error = located(it.notice.error);
            it
        }));
    }
    let severity = |error: &SqlError| {
        if error.state == SqlState::WARNING { Severity::Warning } else { Severity::Notice }
    };
    let mut notices: Vec<TypedNotice> = copy
        .notices
        .iter()
        .map(|it| Notice { severity: severity(it), error: it.clone() }.into())
        .collect();
    // The summary of an SSIM file or of messages stays the first notice, as in their own statements.
    let is_spooled = copy.parts.iter().any(|it| matches!(it.input, PartInput::Spooled(_)));
    let at = if is_spooled { 0 } else { notices.len() };
    notices.splice(at..at, stored_notices);
    access.notices.add_warnings_first(notices);
    Ok(format!("COPY {rows}"))
}

/// The input of a COPY for one target. It can be read several times.
pub(super) struct CommandSource<'s> {
    part: &'s CopyPart,
    entry: &'s Arc<Entry>,
}

impl CommandSource<'_> {
    /// Returns whether an error may list all records that the aggregates refuse. The list names stored rows, so it requires
    /// the SELECT privilege. An SSIM import resolves overlaps itself.
    pub(super) fn lists_refusals(&self, access: &Access) -> bool {
        let copy = &self.part.copy;
        matches!(copy.target, CopyTarget::Table { .. } | CopyTarget::LegRotations(_))
            && access
                .names
                .check_privilege(Privilege::Select, PUBLIC, table_of(&copy.target))
                .is_ok()
    }
}

/// One pass over a [`CommandSource`], which produces commands on a background thread.
pub(super) struct CommandStream {
    /// The target table.
    pub(super) table: &'static str,
    /// The word for a line, if the input is a sheet.
    pub(super) line_noun: Option<&'static str>,
    /// A snapshot that is no newer than the one from which the commands are computed.
    pub(super) basis: Snapshot,
    pub(super) waiting: mpsc::Receiver<Chunk>,
    reading: tokio::task::JoinHandle<Result<ReadRows>>,
}

impl CommandStream {
    /// Starts converting `source` into commands against the current snapshot. With `finds_refusals`, a record that an
    /// aggregate would refuse is a bad record.
    pub(super) async fn read(
        access: &mut Access,
        source: &CommandSource<'_>,
        finds_refusals: bool,
        statement: &running::Statement,
    ) -> Result<Self> {
        wait_until_latest(access, statement).await?;
        let basis = newest_snapshot(access)?;
        let (chunks, waiting) = mpsc::channel(CHUNKS_WAITING_MAX);
        let CommandSource { part: CopyPart { copy, input }, entry } = source;
        let table = table_of(&copy.target);
        access.transaction.note_unconditional_reads(kinds_read(copy));
        let mut converter = CopyConverter::new(access, copy, chunks, statement)?;
        // With `ON_ERROR ignore`, a refused row is skipped, but a refused leg stays open instead.
        let skips = copy.options.messages.skips_errors == Some(true)
            && matches!(input, PartInput::Sheet(_));
        converter.output.skipped = skips.then(Default::default);
        let line_noun = match input {
            PartInput::Sheet(sheet) => Some(if sheet.name.is_some() { "row" } else { "line" }),
            PartInput::Spooled(_) => None,
        };
        converter.output.line_noun = line_noun;
        let finds_refusals = if skips { table != "legs" } else { finds_refusals };
        if finds_refusals {
            converter.output.find_refusals(converter.snapshot.clone(), table);
        }
        let entry = Arc::clone(entry);
        let run: Box<dyn FnOnce() -> Result<ReadRows> + Send> = match input {
            PartInput::Spooled(spooled) => {
                let reader = spooled.reader()?;
                Box::new(move || converter.run(Box::new(reader), &entry))
            }
            PartInput::Sheet(sheet) => {
                let sheet = Arc::clone(sheet);
                Box::new(move || sheet.convert(converter, &entry))
            }
        };
        let reading = tokio::spawn(blocking(statement.watched(run)));
        Ok(Self { table, line_noun, basis, waiting, reading })
    }

    /// Waits for the background thread and returns its row count and notices.
    pub(super) async fn ended(self) -> Result<ReadRows> {
        drop(self.waiting);
        let ended = self.reading.await;
        ended.map_err(|error| SqlError::internal(format!("COPY worker thread failed: {error}")))?
    }
}

/// Returns the table that a COPY writes to.
fn table_of(target: &CopyTarget) -> &'static str {
    match target {
        CopyTarget::Table { table, .. } => table.schema().name,
        CopyTarget::Schedule(_)
        | CopyTarget::Ssim
        | CopyTarget::Messages
        | CopyTarget::LegRotations(_) => "legs",
    }
}

/// Returns the kinds of aggregates that a COPY compares its input with, even if it then changes nothing.
fn kinds_read(copy: &CopyFrom) -> &'static [AggregateKind] {
    use AggregateKind::{Airport, Flight, Rotation};
    match (&copy.target, Target::of_table(table_of(&copy.target)).unwrap_or(Target::Legs)) {
        (CopyTarget::Messages | CopyTarget::Schedule(_), _) => &[Airport, Rotation, Flight],
        (CopyTarget::Table { .. }, table)
            if copy.options.on_conflict == CopyConflict::Refuse
                && table != Target::AirplaneRotations =>
        {
            &[]
        }
        (_, table) => table.definition().aggregates,
    }
}

/// Converts a unique violation into a serialization failure. With `ON_CONFLICT`, a duplicate key can only come from a
/// concurrent insert.
fn raced(error: SqlError) -> SqlError {
    if error.state != SqlState::UNIQUE_VIOLATION || sqlstate::is_used_key(&error) {
        return error;
    }
    error!(SERIALIZATION_FAILURE, "could not serialize access due to concurrent update")
        .with_detail(error.message)
}

/// Converts a write error into a SQL error, and adds the input line of a refused command.
pub(super) fn with_line(
    error: WriteError<Schedule>,
    table: &str,
    noun: Option<&str>,
    lines: &[u64],
    cause: &LastCause,
) -> SqlError {
    let WriteError::Refused { request, refusal } = &error else {
        return sqlstate::write_error(error);
    };
    let line = lines.get(*request).copied().filter(|line| *line > 0);
    let mut error = cause.refused_row(refusal, table);
    error.context = line.map(|line| format!("{} {line}", noun.unwrap_or("COPY, line")));
    let has_owner = |it: Target| {
        matches!(it.definition().aggregates, [AggregateKind::Airport | AggregateKind::Airplane])
    };
    if error.state == SqlState::UNIQUE_VIOLATION && Target::of_table(table).is_some_and(has_owner) {
        return error.with_hint(CONFLICT_HINT);
    }
    error
}
