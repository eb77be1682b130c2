//! COPY FROM STDIN, from its first byte to its last command.

use std::sync::Arc;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::{LegIdChanges, Snapshot};
use rotabase_queries::relation::RelationSchema;
use rotabase_queries::sql::{CopyConflict, CopyFormat, CopyFrom, CopyTarget};
use rotabase_raft::remote::Moves;
use rotabase_raft::{PIECE_REQUESTS_MAX, Request, WriteError};
use tokio::sync::mpsc;

use super::input::{Converter, Output, ReadRows};
use super::progress::Entry;
use super::spool::{Spool, Spooled};
use crate::leg_ids::{self, LegIdSource};
use crate::roles::Privilege;
use crate::session::access::Access;
use crate::session::api::{CopyInFormat, Notice, Severity};
use crate::session::read::{blocking, newest_snapshot, wait_until_current};
use crate::session::running;
use crate::session::undecided::Undecided;
use crate::session::write::send;
use crate::sqlstate;

/// The commands that are decided at once: so many that each shard has about as many of them. Records of one aggregate
/// mostly stand together.
pub(super) const CHUNK_COMMANDS: usize = PIECE_REQUESTS_MAX;

/// The chunks that may wait to be decided.
const CHUNKS_WAITING_MAX: usize = 2;

/// The bad records that an error names.
pub(crate) const BAD_RECORDS_SHOWN: usize = 20;

/// The longest that deciding one chunk may wait for other statements.
const CHUNK_DEADLINE: std::time::Duration = std::time::Duration::from_secs(60);

/// How often a plan is made again because others were faster.
const ATTEMPTS_MAX: u32 = 5;

/// The longest that storing a COPY may take.
const COMMIT_DEADLINE: std::time::Duration = std::time::Duration::from_secs(3600);

/// A COPY FROM STDIN under way.
#[derive(Debug)]
pub(crate) struct CopyIn {
    copy: CopyFrom,
    spool: Spool,
    entry: Arc<Entry>,
}

/// Commands on their way from the reading thread to the session.
#[derive(Debug, Default)]
pub(crate) struct Chunk {
    pub(crate) requests: Vec<Request<Schedule>>,
    /// For each request the line that it came from.
    pub(crate) lines: Vec<u64>,
    /// Where the ids of the legs that the requests insert come from.
    pub(crate) leg_ids: LegIdSource,
}

impl CopyIn {
    /// Takes a piece of the input.
    pub(crate) fn spool(&mut self, data: &[u8]) -> Result<()> {
        self.spool.write(data)?;
        self.entry.bytes(self.spool.bytes());
        Ok(())
    }
}

/// Fails unless the session may copy into a table. Who may change airplanes may say what they fly, as before there was a table
/// for it.
fn check_insert(access: &Access, schema: &RelationSchema) -> Result<()> {
    let may = access.names.check_privilege(Privilege::Insert, schema.schema, schema.name);
    if may.is_err() && schema.name == "airplane_rotations" {
        let changes = access.names.check_privilege(Privilege::Update, PUBLIC, "airplanes");
        return changes.or(may);
    }
    may
}

/// Begins COPY FROM STDIN.
pub(crate) fn copy_from(access: &Access, copy: &CopyFrom) -> Result<(CopyIn, CopyInFormat)> {
    let (name, columns) = match &copy.target {
        CopyTarget::Table { table, columns } => {
            let schema = table.schema();
            check_insert(access, schema)?;
            if copy.options.on_conflict == CopyConflict::Update {
                access.names.check_privilege(Privilege::Update, schema.schema, schema.name)?;
            }
            (schema.name, columns.len())
        }
        CopyTarget::Ssim => {
            access.names.check_privilege(Privilege::Insert, PUBLIC, "legs")?;
            ("ssim", 1)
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

/// Why a COPY was not stored.
enum Unstored {
    /// A leadership has moved: nothing was stored, and whoever leads next may do it.
    Moved(SqlError),
    /// Another write has taken a leg id that the COPY found free. Reading the input again finds that leg.
    Raced(SqlError),
    Failed(SqlError),
}

impl From<SqlError> for Unstored {
    fn from(error: SqlError) -> Self {
        Self::Failed(error)
    }
}

/// Carries out the COPY whose input is complete; the command tag.
pub(crate) async fn finish_copy(
    access: &mut Access,
    CopyIn { copy, spool, entry }: CopyIn,
    statement: &running::Statement,
) -> Result<String> {
    let spooled = spool.complete()?;
    let (mut moves, mut attempts) = (Moves::default(), 0);
    let ReadRows { rows, notices } = loop {
        let input = Input::read(access, &copy, (&spooled, &entry), statement).await?;
        let stored = match access.transaction.block() {
            Some(_) => decide_in_block(access, input, statement).await.map_err(Unstored::Failed),
            None => decide_and_store(access, input, &mut moves, statement).await,
        };
        match stored {
            Ok(rows) => break rows,
            // All of it begins anew: the schedule may have changed since.
            Err(Unstored::Moved(_))
                if statement.wait(moves.wait(access.database.node())).await? => {}
            Err(Unstored::Raced(_)) if attempts < ATTEMPTS_MAX => attempts += 1,
            Err(Unstored::Moved(error) | Unstored::Raced(error) | Unstored::Failed(error)) => {
                let error = match copy.options.on_conflict {
                    CopyConflict::Refuse => error,
                    CopyConflict::Update | CopyConflict::Ignore => raced(error),
                };
                return Err(statement.explain(error));
            }
        }
    };
    // Warnings describe the input. Notices compare it with stored rows, so they require the SELECT privilege.
    let may_read = access.names.check_privilege(Privilege::Select, PUBLIC, table_of(&copy.target));
    for Notice { severity, error } in notices {
        if may_read.is_ok() || severity == Severity::Warning {
            access.notices.add(severity, error);
        }
    }
    Ok(format!("COPY {rows}"))
}

/// Makes commands of one state of the schedule, and says what they do.
pub(crate) type Planning = dyn Fn(&Snapshot, &mut Output) -> Result<()> + Send + Sync;

/// Stores what a plan makes of the schedule in the way of a COPY: it may be as much. Rows of `table` are what it changes.
/// Where others have changed meanwhile what it rests on, it is made again.
pub(crate) async fn store_planned(
    access: &mut Access,
    table: &'static str,
    plan: Arc<Planning>,
    statement: &running::Statement,
) -> Result<()> {
    let (mut moves, mut attempts) = (Moves::default(), 0);
    let notices = loop {
        wait_until_current(access, statement).await?;
        let (chunks, waiting) = mpsc::channel(CHUNKS_WAITING_MAX);
        let (snapshot, plan) = (newest_snapshot(access)?, Arc::clone(&plan));
        let planning = blocking(move || Output::new(chunks).planned(&snapshot, &*plan));
        let input = Input { table, waiting, reading: tokio::spawn(planning) };
        if access.transaction.block().is_some() {
            break decide_in_block(access, input, statement).await?.notices;
        }
        match decide_and_store(access, input, &mut moves, statement).await {
            Ok(rows) => break rows.notices,
            Err(Unstored::Moved(_))
                if statement.wait(moves.wait(access.database.node())).await? => {}
            Err(Unstored::Failed(error))
                if error.state == SqlState::SERIALIZATION_FAILURE && attempts < ATTEMPTS_MAX =>
            {
                attempts += 1;
                access.visibility.note_heard_of_others();
            }
            Err(Unstored::Moved(error) | Unstored::Raced(error) | Unstored::Failed(error)) => {
                return Err(statement.explain(error));
            }
        }
    };
    for Notice { severity, error } in notices {
        access.notices.add(severity, error);
    }
    Ok(())
}

/// Decides the chunks as they come and stores them once the input has ended well.
async fn decide_and_store(
    access: &mut Access,
    mut input: Input,
    moves: &mut Moves,
    statement: &running::Statement,
) -> Result<ReadRows, Unstored> {
    let mut write = access.database.node().begin(access.metadata());
    let mut refused = None;
    let mut stored_something = false;
    let (mut ids, mut id_source) = (LegIdChanges::default(), LegIdSource::Generated);
    while let Some(chunk) = statement.wait(input.waiting.recv()).await? {
        if refused.is_some() || chunk.requests.is_empty() {
            // The rest is read for its own errors only.
            continue;
        }
        stored_something = true;
        if let Err(error) = access.look_for_time_zones(&chunk.requests) {
            refused = Some(error);
            continue;
        }
        if chunk.leg_ids.needs_check() {
            id_source = chunk.leg_ids;
            leg_ids::note_requests(&mut ids, &chunk.requests);
        }
        match write.decide(chunk.requests, CHUNK_DEADLINE).await {
            Ok(_) => moves.get_on(),
            Err(error) if moves.explain(&error) => {
                // It is read again, if at all, once nobody reads it any more.
                let _ = input.ended().await;
                return Err(Unstored::Moved(sqlstate::write_error(error)));
            }
            Err(error) => refused = Some(with_line(error, input.table, &chunk.lines)),
        }
    }
    let loaded = input.ended().await?;
    if let Some(error) = refused {
        return Err(error.into());
    }
    if stored_something {
        let checked = leg_ids::check(&mut write, access.database.projections(), ids);
        let stored = match statement.wait(checked).await? {
            Ok(()) => write.commit(COMMIT_DEADLINE).await,
            Err(error) if leg_ids::is_taken(&error) && id_source == LegIdSource::FoundFree => {
                return Err(Unstored::Raced(raced(sqlstate::write_error(error))));
            }
            Err(error) => Err(error),
        };
        let outcome = stored.map_err(|error| {
            let is_moved = moves.explain(&error);
            let error = sqlstate::write_error(error);
            if is_moved { Unstored::Moved(error) } else { Unstored::Failed(error) }
        })?;
        access.note_stored(&outcome);
    }
    Ok(loaded)
}

/// In a block the commands are kept for its end, like those of any statement.
async fn decide_in_block(
    access: &mut Access,
    mut input: Input,
    statement: &running::Statement,
) -> Result<ReadRows> {
    let mut refused = None;
    while let Some(chunk) = statement.wait(input.waiting.recv()).await? {
        if refused.is_some() || chunk.requests.is_empty() {
            continue;
        }
        let sent = send(access, chunk.requests, statement.timeout(), false, chunk.leg_ids);
        refused = match sent.await {
            Ok(_) => None,
            Err(Undecided::Write(error)) => Some(with_line(error, input.table, &chunk.lines)),
            Err(error @ Undecided::Block(_)) => Some(error.into_sql_error(statement)),
        };
    }
    let loaded = input.ended().await?;
    refused.map_or(Ok(loaded), Err)
}

/// The input of a COPY as it is read.
struct Input {
    /// The table that its rows are of.
    table: &'static str,
    waiting: mpsc::Receiver<Chunk>,
    reading: tokio::task::JoinHandle<Result<ReadRows>>,
}

impl Input {
    /// Begins to read it, and to compare it with what there is now.
    async fn read(
        access: &mut Access,
        copy: &CopyFrom,
        (spooled, entry): (&Spooled, &Arc<Entry>),
        statement: &running::Statement,
    ) -> Result<Self> {
        wait_until_current(access, statement).await?;
        let (chunks, waiting) = mpsc::channel(CHUNKS_WAITING_MAX);
        let converter = Converter::new(access, copy, chunks, statement)?;
        let (reader, entry) = (spooled.reader()?, Arc::clone(entry));
        let reading = tokio::spawn(blocking(move || converter.run(reader, &entry)));
        Ok(Self { table: table_of(&copy.target), waiting, reading })
    }

    /// What it was, once it has been read.
    async fn ended(self) -> Result<ReadRows> {
        drop(self.waiting);
        let ended = self.reading.await;
        ended.map_err(|error| SqlError::internal(format!("COPY's thread ended: {error}")))?
    }
}

/// The table that a COPY writes to.
fn table_of(target: &CopyTarget) -> &'static str {
    match target {
        CopyTarget::Table { table, .. } => table.schema().name,
        CopyTarget::Ssim | CopyTarget::LegRotations(_) => "legs",
    }
}

/// A row that was not there when it was looked for, and is there now, was inserted by others meanwhile.
fn raced(error: SqlError) -> SqlError {
    if error.state != SqlState::UNIQUE_VIOLATION {
        return error;
    }
    let message = "could not serialize access due to concurrent update";
    SqlError::new(SqlState::SERIALIZATION_FAILURE, message).with_detail(error.message)
}

/// A refusal with the line that it is about.
fn with_line(error: WriteError<Schedule>, table: &str, lines: &[u64]) -> SqlError {
    let WriteError::Refused { request, refusal } = &error else {
        return sqlstate::write_error(error);
    };
    let line = lines.get(*request).copied().filter(|line| *line > 0);
    let mut error = sqlstate::refused_row(refusal, table);
    error.context = line.map(|line| format!("COPY, line {line}"));
    if error.state == SqlState::UNIQUE_VIOLATION && matches!(table, "airports" | "airplanes") {
        return error.with_hint(
            "Add WITH (ON_CONFLICT update) to change what is there already, or ON_CONFLICT ignore to leave it.",
        );
    }
    error
}
