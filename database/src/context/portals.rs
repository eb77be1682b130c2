//! The named portals of a session. As in PostgreSQL, SQL's DECLARE and the protocol's Bind share one namespace.
//!
//! The protocol layer runs a portal created by Bind itself, and streams its rows as fast as the client reads them. Once
//! SQL fetches from such a portal, it becomes a `Cursor` like a declared one, and the protocol layer fetches from it
//! through the session.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::exec::Batch;
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::Datum;
use rotabase_queries::types::size::heap_bytes;

use super::api::{Prepared, ResultRows, RowsTag};
use super::cursor::Cursor;

/// The maximum number of named portals per session.
pub const PORTALS_MAX: usize = 10_000;

/// The maximum number of SQL cursors among a session's portals.
const CURSORS_MAX: usize = 100;

/// The size of the parameters that a portal may have without the node's pool, so that small statements still run when
/// it is exhausted.
const UNPOOLED_PARAMETER_BYTES: usize = 512;

/// The wire format, text or binary, of each value in a row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Formats {
    /// All values are text.
    #[default]
    Text,
    /// All values are binary.
    Binary,
    /// One flag per value, `true` for binary.
    Mixed(Box<[bool]>),
}

impl Formats {
    /// Returns whether the value at `index` is binary.
    pub fn is_binary(&self, index: usize) -> bool {
        match self {
            Self::Text => false,
            Self::Binary => true,
            Self::Mixed(each) => each.get(index).copied().unwrap_or(false),
        }
    }

    /// Returns the protocol's format code for the value at `index`: 0 for text, 1 for binary.
    pub fn code(&self, index: usize) -> i16 {
        i16::from(self.is_binary(index))
    }
}

/// A prepared statement with bound parameter values.
#[derive(Debug)]
pub struct Portal<S> {
    /// The prepared statement.
    pub prepared: Arc<Prepared<S>>,
    /// The parameter values, which are moved out on execution.
    pub parameters: Vec<Datum>,
    /// The result formats that the client requested.
    pub formats: Formats,
    /// The execution state.
    pub state: PortalState,
    /// The built-in tables that temporary relations hid at Bind.
    pub hidden_tables: Vec<String>,
}

impl<S> Portal<S> {
    /// Fails with 55000 unless the same tables are hidden as at Bind. Execution resolves names again, so a statement
    /// for a temporary table would otherwise change the schedule, or the reverse.
    pub fn check_hidden_tables(&self, hidden_now: &[String]) -> Result<()> {
        let at_bind = &self.hidden_tables;
        let has_changed = |table: &&String| at_bind.contains(table) != hidden_now.contains(table);
        let Some(table) = at_bind.iter().chain(hidden_now).find(has_changed) else {
            return Ok(());
        };
        Err(error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "\"{table}\" refers to another relation than when the portal was bound"
        )
        .with_detail("A temporary relation was created or dropped, or search_path has changed.")
        .with_hint("Bind the statement again."))
    }
}

/// The execution state of a portal.
#[derive(Debug)]
pub enum PortalState {
    /// Not executed yet.
    Ready,
    /// Suspended, and may have more rows.
    Rows(RowCursor),
    /// All rows have been returned. Executing it again returns none.
    Exhausted(RowsTag),
    /// Completed, and cannot be executed again.
    Spent,
}

/// A result together with the current read position in it.
pub struct RowCursor {
    /// The rows that follow the current batch.
    pub rows: ResultRows,
    /// The current batch.
    pub batch: Batch,
    /// The index of the next row in `batch`.
    pub next: usize,
    /// Whether the result has no further batch.
    pub ended: bool,
    /// The number of rows returned so far.
    pub given: u64,
}

impl RowCursor {
    /// Creates a cursor at the first row.
    pub fn new(rows: ResultRows) -> Self {
        Self { rows, batch: Batch::default(), next: 0, ended: false, given: 0 }
    }
}

impl fmt::Debug for RowCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RowCursor").field("given", &self.given).finish_non_exhaustive()
    }
}

/// The object stored under a portal name.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "most values are portals, so boxing would not save memory"
)]
enum PortalOrCursor<S> {
    Portal(Portal<S>),
    Cursor(Box<Cursor>),
}

#[derive(Debug)]
struct NamedPortal<S> {
    held: PortalOrCursor<S>,
    /// The creation order: the number of portals that the session created earlier.
    number: u64,
    /// The node's memory for the parameters of a portal.
    _memory: PoolShare,
}

/// The named portals of a session.
#[derive(Debug)]
pub struct Portals<S> {
    by_name: BTreeMap<String, NamedPortal<S>>,
    /// The number of portals ever created.
    opened: u64,
    /// The value of `opened` when the transaction began.
    before_transaction: u64,
    pool: Arc<MemoryPool>,
}

impl<S> Default for Portals<S> {
    fn default() -> Self {
        Self::new(MemoryPool::unlimited())
    }
}

/// The object that an Execute message finds under a portal name.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "the value is destructured immediately")]
pub enum Taken<S> {
    /// A portal. Its slot is [`PortalState::Spent`] until [`Portals::put_back`] returns it.
    Portal(Portal<S>),
    /// A cursor, whose rows must be fetched through the session. Holds the result formats and the command tag without
    /// the row count.
    Cursor(Formats, &'static str),
}

impl<S> Portals<S> {
    /// Creates an empty set whose parameters draw on `pool`.
    pub(crate) fn new(pool: Arc<MemoryPool>) -> Self {
        Self { by_name: BTreeMap::new(), opened: 0, before_transaction: 0, pool }
    }

    /// Fails with 42P03 if the name is taken, and with 53400 if there are too many.
    fn check_free(&self, name: &str) -> Result<()> {
        if self.by_name.contains_key(name) {
            bail!(DUPLICATE_CURSOR, "cursor \"{name}\" already exists");
        }
        if self.by_name.len() >= PORTALS_MAX {
            let message = format!("too many portals: a session can have at most {PORTALS_MAX}");
            return Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    fn add(&mut self, name: &str, held: PortalOrCursor<S>, memory: PoolShare) {
        let portal = NamedPortal { held, number: self.opened, _memory: memory };
        self.by_name.insert(name.to_owned(), portal);
        self.opened += 1;
    }

    /// Stores a portal created by Bind. Fails if the name is taken, or if the node has no memory for the parameters.
    pub fn bind(&mut self, name: &str, portal: Portal<S>) -> Result<()> {
        self.check_free(name)?;
        let mut memory = PoolShare::new(&self.pool);
        let bytes = portal.parameters.iter().map(|it| size_of::<Datum>() + heap_bytes(it));
        memory.grow(bytes.sum::<usize>().saturating_sub(UNPOOLED_PARAMETER_BYTES))?;
        self.add(name, PortalOrCursor::Portal(portal), memory);
        Ok(())
    }

    /// Returns a portal's result columns, if it returns rows, and its result formats.
    pub fn shape(&self, name: &str) -> Result<(Option<Arc<[OutputColumn]>>, &Formats)> {
        match &self.by_name.get(name).ok_or_else(|| no_portal(name))?.held {
            PortalOrCursor::Portal(portal) => {
                Ok((portal.prepared.columns.clone(), &portal.formats))
            }
            PortalOrCursor::Cursor(cursor) => {
                Ok((Some(Arc::clone(&cursor.columns)), &cursor.kind.formats))
            }
        }
    }

    /// Takes a portal out for execution. [`Portals::put_back`] returns it.
    pub fn take(&mut self, name: &str) -> Result<Taken<S>> {
        match &mut self.by_name.get_mut(name).ok_or_else(|| no_portal(name))?.held {
            PortalOrCursor::Portal(portal) => Ok(Taken::Portal(Portal {
                prepared: Arc::clone(&portal.prepared),
                parameters: std::mem::take(&mut portal.parameters),
                formats: std::mem::take(&mut portal.formats),
                state: std::mem::replace(&mut portal.state, PortalState::Spent),
                hidden_tables: std::mem::take(&mut portal.hidden_tables),
            })),
            PortalOrCursor::Cursor(cursor) => {
                Ok(Taken::Cursor(cursor.kind.formats.clone(), cursor.kind.tag))
            }
        }
    }

    /// Puts a taken portal back, unless its own execution closed it.
    pub fn put_back(&mut self, name: &str, portal: Portal<S>) {
        if let Some(NamedPortal { held, .. }) = self.by_name.get_mut(name) {
            *held = PortalOrCursor::Portal(portal);
        }
    }

    /// Closes a portal and returns whether it existed.
    pub fn close(&mut self, name: &str) -> bool {
        self.by_name.remove(name).is_some()
    }

    /// Closes all portals.
    pub fn clear(&mut self) {
        self.by_name.clear();
    }

    /// Fails if the name is taken or the session has too many cursors.
    pub(crate) fn check_declared(&self, name: &str) -> Result<()> {
        self.check_free(name)?;
        let cursors =
            self.by_name.values().filter(|it| matches!(it.held, PortalOrCursor::Cursor(_)));
        if cursors.count() >= CURSORS_MAX {
            bail!(CONFIGURATION_LIMIT_EXCEEDED, "a session can have at most {CURSORS_MAX} cursors");
        }
        Ok(())
    }

    /// Stores a cursor. The caller must have checked that the name is free.
    pub(crate) fn declare(&mut self, name: &str, cursor: Cursor) {
        let held = PortalOrCursor::Cursor(Box::new(cursor));
        self.add(name, held, PoolShare::new(&self.pool));
    }

    /// Takes a portal created by Bind in order to convert it into a cursor. Returns `None` if it is already a cursor.
    pub(crate) fn take_bound(&mut self, name: &str) -> Result<Option<Portal<S>>> {
        match self.take(name).map_err(|_| no_cursor(name))? {
            Taken::Portal(portal) => Ok(Some(portal)),
            Taken::Cursor(..) => Ok(None),
        }
    }

    /// Replaces the portal `name` with the cursor that it was converted into.
    pub(crate) fn replace(&mut self, name: &str, cursor: Cursor) {
        if let Some(NamedPortal { held, .. }) = self.by_name.get_mut(name) {
            *held = PortalOrCursor::Cursor(Box::new(cursor));
        }
    }

    /// Returns the cursor called `name`.
    pub(crate) fn cursor_mut(&mut self, name: &str) -> Result<&mut Cursor> {
        match self.by_name.get_mut(name).map(|it| &mut it.held) {
            Some(PortalOrCursor::Cursor(cursor)) => Ok(cursor),
            _ => Err(no_cursor(name)),
        }
    }

    /// Returns the number of portals ever created, for use with [`Portals::close_since`].
    pub(crate) fn opened(&self) -> u64 {
        self.opened
    }

    /// Closes the portals created since [`Portals::opened`] returned `opened`.
    pub(crate) fn close_since(&mut self, opened: u64) {
        self.by_name.retain(|_, it| it.number < opened);
    }

    /// Records the start of an explicit transaction.
    pub(crate) fn begin_transaction(&mut self) {
        self.before_transaction = self.opened;
    }

    /// Closes all portals but held cursors at the end of a transaction. A rollback also closes the held cursors that
    /// the transaction declared.
    pub(crate) fn end_transaction(&mut self, committed: bool) {
        let before_transaction = if committed { u64::MAX } else { self.before_transaction };
        self.by_name.retain(|_, it| it.is_held() && it.number < before_transaction);
        // An implicit transaction that reads no data starts without `begin_transaction`.
        self.before_transaction = self.opened;
    }

    /// Closes all portals but held cursors at the end of an implicit transaction.
    pub(crate) fn end_statement(&mut self) {
        if !self.by_name.is_empty() {
            self.end_transaction(true);
        }
    }
}

impl<S> NamedPortal<S> {
    /// Returns whether this is a cursor declared WITH HOLD.
    fn is_held(&self) -> bool {
        matches!(&self.held, PortalOrCursor::Cursor(cursor) if cursor.kind.hold)
    }
}

/// Returns the error for a protocol message that names an unknown portal.
pub fn no_portal(name: &str) -> SqlError {
    error!(UNDEFINED_CURSOR, "portal \"{name}\" does not exist")
}

/// Returns the error for a SQL statement that names an unknown cursor.
pub(crate) fn no_cursor(name: &str) -> SqlError {
    error!(UNDEFINED_CURSOR, "cursor \"{name}\" does not exist")
}

/// Returns error 55000 for a portal that has failed, or that has already run and returns no rows.
pub fn cannot_run(name: &str) -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "portal \"{name}\" cannot be run")
}
