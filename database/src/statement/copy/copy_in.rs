//! Runs COPY FROM STDIN: checks privileges, spools the input, and starts the thread that converts it into commands.

use std::sync::Arc;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::AggregateKind;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyConflict, CopyFormat, CopyFrom, CopyTarget};
use rotabase_raft::{PIECE_REQUESTS_MAX, Request, WriteError};
use tokio::sync::mpsc;

use super::input::{CommandSink, CopyConverter, ReadRows};
use super::spool::{Spool, Spooled};
use super::store::store;
use crate::state::blocking::blocking;
use crate::state::node::copy_progress::Entry;
use crate::state::node::leg_ids::LegIdSource;
use crate::state::roles::Privilege;
use crate::state::session::access::Access;
use crate::state::session::api::{CopyInFormat, Notice, Severity};
use crate::state::session::running;
use crate::state::sqlstate;
use crate::statement::read::{newest_snapshot, wait_until_latest};
use crate::statement::write::target_of;

/// The number of commands per chunk. It is large so that the shards get similar shares, although the records of one
/// aggregate are usually adjacent.
pub(super) const CHUNK_COMMANDS: usize = PIECE_REQUESTS_MAX;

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

/// Starts a COPY FROM STDIN, after checking the privileges that any input needs. [`CommandSink`] checks the others.
pub(crate) fn copy_from(access: &Access, copy: &CopyFrom) -> Result<(CopyIn, CopyInFormat)> {
    let (name, columns) = match &copy.target {
        CopyTarget::Table { table, columns } => {
            let schema = table.schema();
            access.names.check_write(Privilege::Insert, target_of(table)?)?;
            if copy.options.on_conflict == CopyConflict::Update {
                access.names.check_privilege(Privilege::Update, schema.schema, schema.name)?;
            }
            (schema.name, columns.len())
        }
        CopyTarget::Ssim => {
            access.names.check_privilege(Privilege::Insert, PUBLIC, "legs")?;
            ("ssim", 1)
        }
        CopyTarget::Messages => {
            access.names.check_privilege(Privilege::Insert, PUBLIC, "legs")?;
            ("schedule_messages", 1)
        }
        CopyTarget::LegRotations(columns) => {
            access.names.check_privilege(Privilege::Update, PUBLIC, "legs")?;
            ("leg_rotations", columns.len())
        }
    };
    let pid = access.settings.shared().backend_pid;
    let shared = access.database.shared();
    let entry = shared.copies.begin(pid, name, "COPY FROM");
    let spool = Spool::sparing(shared.spill_reserve.clone());
    let format = CopyInFormat { binary: copy.options.format == CopyFormat::Binary, columns };
    Ok((CopyIn { copy: copy.clone(), spool, entry }, format))
}

/// Executes a COPY whose input is complete, and returns the command tag.
pub(crate) async fn finish_copy(
    access: &mut Access,
    CopyIn { copy, spool, entry }: CopyIn,
    statement: &running::Statement,
) -> Result<String> {
    let spooled = spool.complete()?;
    let source = CommandSource::File { copy: &copy, spooled: &spooled, entry: &entry };
    let stored = store(access, &source, statement).await;
    let ReadRows { rows, notices } = stored.map_err(|error| match copy.options.on_conflict {
        CopyConflict::Refuse => error,
        CopyConflict::Update | CopyConflict::Ignore => raced(error),
    })?;
    // Warnings describe the input. Notices compare it with stored rows, so they require the SELECT privilege.
    let may_read = access.names.check_privilege(Privilege::Select, PUBLIC, table_of(&copy.target));
    for Notice { severity, error } in notices {
        if may_read.is_ok() || severity == Severity::Warning {
            access.notices.add(severity, error);
        }
    }
    Ok(format!("COPY {rows}"))
}

/// A function that computes commands and notices from a snapshot.
pub(crate) type Planning = dyn Fn(&Snapshot, &mut CommandSink) -> Result<()> + Send + Sync;

/// Stores the commands of `plan` through the bulk path of COPY, which allows very large statements. `table` is the
/// table that errors name. The plan runs again if a concurrent write invalidates its reads.
pub(crate) async fn store_planned(
    access: &mut Access,
    table: &'static str,
    plan: Arc<Planning>,
    statement: &running::Statement,
) -> Result<()> {
    let ReadRows { notices, .. } =
        store(access, &CommandSource::Plan { table, plan }, statement).await?;
    for Notice { severity, error } in notices {
        access.notices.add(severity, error);
    }
    Ok(())
}

/// The origin of the commands of a COPY or a procedure. It can be read several times.
pub(super) enum CommandSource<'s> {
    File { copy: &'s CopyFrom, spooled: &'s Spooled, entry: &'s Arc<Entry> },
    Plan { table: &'static str, plan: Arc<Planning> },
}

impl CommandSource<'_> {
    /// Returns whether an error may list all records that the aggregates refuse. The list names stored rows, so it requires
    /// the SELECT privilege. An SSIM import resolves overlaps itself.
    pub(super) fn lists_refusals(&self, access: &Access) -> bool {
        let Self::File { copy, .. } = self else { return false };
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
        let (table, reading) = match source {
            CommandSource::File { copy, spooled, entry } => {
                access.transaction.note_unconditional_reads(kinds_read(copy));
                let mut converter = CopyConverter::new(access, copy, chunks, statement)?;
                if finds_refusals {
                    converter
                        .output
                        .find_refusals(converter.snapshot.clone(), table_of(&copy.target));
                }
                let (reader, entry) = (spooled.reader()?, Arc::clone(entry));
                let reading = blocking(statement.watched(move || converter.run(reader, &entry)));
                (table_of(&copy.target), tokio::spawn(reading))
            }
            CommandSource::Plan { table, plan } => {
                let (snapshot, plan) = (basis.clone(), Arc::clone(plan));
                let sink = CommandSink::new(chunks, access.names.effects());
                let planning = blocking(statement.watched(move || sink.planned(&snapshot, &*plan)));
                (*table, tokio::spawn(planning))
            }
        };
        Ok(Self { table, basis, waiting, reading })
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
        CopyTarget::Ssim | CopyTarget::Messages | CopyTarget::LegRotations(_) => "legs",
    }
}

/// Returns the kinds of aggregates that a COPY compares its input with, even if it then changes nothing.
fn kinds_read(copy: &CopyFrom) -> &'static [AggregateKind] {
    use AggregateKind::{Airplane, Airport, Flight, Rotation};
    match (&copy.target, table_of(&copy.target)) {
        (_, "airplane_rotations") => &[Airplane, Rotation],
        (CopyTarget::Table { .. }, _) if copy.options.on_conflict == CopyConflict::Refuse => &[],
        (CopyTarget::Messages, _) => &[Airport, Rotation, Flight],
        (_, "airports" | "ground_time_rules") => &[Airport],
        (_, "airplanes" | "maintenance_periods") => &[Airplane],
        (_, "rotations") => &[Rotation],
        _ => &[Rotation, Flight],
    }
}

/// Converts a unique violation into a serialization failure. With `ON_CONFLICT`, a duplicate key can only come from a
/// concurrent insert.
fn raced(error: SqlError) -> SqlError {
    if error.state != SqlState::UNIQUE_VIOLATION || sqlstate::is_used_key(&error) {
        return error;
    }
    let message = "could not serialize access due to concurrent update";
    SqlError::new(SqlState::SERIALIZATION_FAILURE, message).with_detail(error.message)
}

/// Converts a write error into a SQL error, and adds the input line of a refused command.
pub(super) fn with_line(error: WriteError<Schedule>, table: &str, lines: &[u64]) -> SqlError {
    let WriteError::Refused { request, refusal } = &error else {
        return sqlstate::write_error(error);
    };
    let line = lines.get(*request).copied().filter(|line| *line > 0);
    let mut error = sqlstate::refused_row(refusal, table);
    error.context = line.map(|line| format!("COPY, line {line}"));
    if error.state == SqlState::UNIQUE_VIOLATION
        && matches!(table, "airports" | "airplanes" | "maintenance_periods" | "ground_time_rules")
    {
        return error.with_hint(
            "Add WITH (ON_CONFLICT update) to update existing rows, or ON_CONFLICT ignore to skip them.",
        );
    }
    error
}
