//! The named portals of a session: SQL's DECLARE and the protocol's Bind make them under one set of names, as in
//! PostgreSQL.
//!
//! What Bind has made, the protocol runs by itself, and gives the rows as fast as the client takes them. Once SQL fetches
//! from it, it is a [`Cursor`] like those of DECLARE, from which the protocol has the session fetch.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Batch;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::Datum;

use super::api::{Prepared, Rows, RowsTag};
use super::cursor::Cursor;

/// The named portals that one session may hold.
pub const PORTALS_MAX: usize = 10_000;

/// The cursors of SQL that it may have among them.
const CURSORS_MAX: usize = 100;

/// Which values a client takes in their binary form; the others are text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Formats {
    /// None.
    #[default]
    Text,
    /// All.
    Binary,
    /// Each as it says.
    Mixed(Box<[bool]>),
}

impl Formats {
    /// Whether the value at `index` is binary.
    pub fn is_binary(&self, index: usize) -> bool {
        match self {
            Self::Text => false,
            Self::Binary => true,
            Self::Mixed(each) => each.get(index).copied().unwrap_or(false),
        }
    }

    /// The code of the value at `index`.
    pub fn code(&self, index: usize) -> i16 {
        i16::from(self.is_binary(index))
    }
}

/// A statement that has been bound to values.
#[derive(Debug)]
pub struct Portal<S> {
    /// The statement.
    pub prepared: Arc<Prepared<S>>,
    /// Taken when it is executed.
    pub parameters: Vec<Datum>,
    /// How its client takes the rows.
    pub formats: Formats,
    /// How far it has come.
    pub state: PortalState,
}

/// How far a portal has come.
#[derive(Debug)]
pub enum PortalState {
    /// Not executed yet.
    Ready,
    /// It gives rows, and has more or may have.
    Rows(RowCursor),
    /// All its rows have been given; executing it again gives none.
    Exhausted(RowsTag),
    /// It has been executed and cannot be again.
    Spent,
}

/// Rows of a result, and how many of them have been given.
pub struct RowCursor {
    /// The rows behind the batch.
    pub rows: Rows,
    /// The batch being given, and the next row of it.
    pub batch: Batch,
    /// Its place in the batch.
    pub next: usize,
    /// The result has no further batch.
    pub ended: bool,
    /// How many rows were given before.
    pub given: u64,
}

impl RowCursor {
    /// Starts at the first row.
    pub fn new(rows: Rows) -> Self {
        Self { rows, batch: Batch::default(), next: 0, ended: false, given: 0 }
    }
}

impl fmt::Debug for RowCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RowCursor").field("given", &self.given).finish_non_exhaustive()
    }
}

/// What a name stands for.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "portals are many, and cursors few")]
enum Held<S> {
    Portal(Portal<S>),
    Cursor(Box<Cursor>),
}

#[derive(Debug)]
struct Named<S> {
    held: Held<S>,
    /// How many were made before it.
    number: u64,
}

/// The named portals of a session.
#[derive(Debug)]
pub struct Portals<S> {
    by_name: BTreeMap<String, Named<S>>,
    /// How many were ever made.
    opened: u64,
    /// How many of them when the transaction began.
    before_block: u64,
}

impl<S> Default for Portals<S> {
    fn default() -> Self {
        Self { by_name: BTreeMap::new(), opened: 0, before_block: 0 }
    }
}

/// What Execute finds under a name.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is taken apart at once")]
pub enum Taken<S> {
    /// A portal, which is [`PortalState::Spent`] until it is returned.
    Portal(Portal<S>),
    /// A cursor, whose rows the session fetches: how the client takes them, and the command tag without their number.
    Cursor(Formats, &'static str),
}

impl<S> Portals<S> {
    /// Fails with 42P03 if the name is taken, and with 53400 if there are too many.
    fn check_free(&self, name: &str) -> Result<()> {
        if self.by_name.contains_key(name) {
            let message = format!("cursor \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DUPLICATE_CURSOR, message));
        }
        if self.by_name.len() >= PORTALS_MAX {
            let message = format!("too many portals: a session holds at most {PORTALS_MAX}");
            return Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    fn add(&mut self, name: &str, held: Held<S>) {
        self.by_name.insert(name.to_owned(), Named { held, number: self.opened });
        self.opened += 1;
    }

    /// Keeps what Bind has made, if its name is free.
    pub fn bind(&mut self, name: &str, portal: Portal<S>) -> Result<()> {
        self.check_free(name)?;
        self.add(name, Held::Portal(portal));
        Ok(())
    }

    /// The columns of a portal's rows, if it gives rows, and how its client takes them.
    pub fn shape(&self, name: &str) -> Result<(Option<Arc<[OutputColumn]>>, &Formats)> {
        match &self.by_name.get(name).ok_or_else(|| no_portal(name))?.held {
            Held::Portal(portal) => Ok((portal.prepared.columns.clone(), &portal.formats)),
            Held::Cursor(cursor) => Ok((Some(Arc::clone(cursor.columns())), cursor.formats())),
        }
    }

    /// Takes a portal to run it; [`Portals::put_back`] returns it.
    pub fn take(&mut self, name: &str) -> Result<Taken<S>> {
        match &mut self.by_name.get_mut(name).ok_or_else(|| no_portal(name))?.held {
            Held::Portal(portal) => Ok(Taken::Portal(Portal {
                prepared: Arc::clone(&portal.prepared),
                parameters: std::mem::take(&mut portal.parameters),
                formats: std::mem::take(&mut portal.formats),
                state: std::mem::replace(&mut portal.state, PortalState::Spent),
            })),
            Held::Cursor(cursor) => Ok(Taken::Cursor(cursor.formats().clone(), cursor.tag())),
        }
    }

    /// Returns a portal that was taken, unless it has ended by what it did.
    pub fn put_back(&mut self, name: &str, portal: Portal<S>) {
        if let Some(Named { held, .. }) = self.by_name.get_mut(name) {
            *held = Held::Portal(portal);
        }
    }

    /// Closes a portal; whether it was there.
    pub fn close(&mut self, name: &str) -> bool {
        self.by_name.remove(name).is_some()
    }

    /// Closes all.
    pub fn clear(&mut self) {
        self.by_name.clear();
    }

    /// Fails unless a cursor may be declared under a name.
    pub(crate) fn check_declared(&self, name: &str) -> Result<()> {
        self.check_free(name)?;
        let cursors = self.by_name.values().filter(|it| matches!(it.held, Held::Cursor(_)));
        if cursors.count() >= CURSORS_MAX {
            let message = format!("a session has at most {CURSORS_MAX} cursors");
            return Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    /// Keeps a cursor under a name that is free.
    pub(crate) fn declare(&mut self, name: &str, cursor: Cursor) {
        self.add(name, Held::Cursor(Box::new(cursor)));
    }

    /// Takes what Bind has made to make a cursor of it; none if it is one.
    pub(crate) fn take_bound(&mut self, name: &str) -> Result<Option<Portal<S>>> {
        match self.by_name.get(name).map(|it| &it.held) {
            None => Err(no_cursor(name)),
            Some(Held::Cursor(_)) => Ok(None),
            Some(Held::Portal(_)) => match self.take(name)? {
                Taken::Portal(portal) => Ok(Some(portal)),
                Taken::Cursor(..) => Ok(None),
            },
        }
    }

    /// Has a name stand for a cursor that was made of its portal.
    pub(crate) fn replace(&mut self, name: &str, cursor: Cursor) {
        if let Some(Named { held, .. }) = self.by_name.get_mut(name) {
            *held = Held::Cursor(Box::new(cursor));
        }
    }

    /// A cursor.
    pub(crate) fn cursor_mut(&mut self, name: &str) -> Result<&mut Cursor> {
        match self.by_name.get_mut(name).map(|it| &mut it.held) {
            Some(Held::Cursor(cursor)) => Ok(cursor),
            _ => Err(no_cursor(name)),
        }
    }

    /// How many were ever made: a mark for [`Portals::close_since`].
    pub(crate) fn opened(&self) -> u64 {
        self.opened
    }

    /// Closes those that were made after a mark.
    pub(crate) fn close_since(&mut self, opened: u64) {
        self.by_name.retain(|_, it| it.number < opened);
    }

    /// A block begins.
    pub(crate) fn begin_block(&mut self) {
        self.before_block = self.opened;
    }

    /// At the end of a block: those that are not held go, and if it has not committed, all that it has made.
    pub(crate) fn end_block(&mut self, committed: bool) {
        let before_block = if committed { u64::MAX } else { self.before_block };
        self.by_name.retain(|_, it| it.is_held() && it.number < before_block);
    }

    /// At the end of a transaction that had no block.
    pub(crate) fn end_statement(&mut self) {
        if !self.by_name.is_empty() {
            self.end_block(true);
        }
    }
}

impl<S> Named<S> {
    /// Whether it outlives its transaction.
    fn is_held(&self) -> bool {
        matches!(&self.held, Held::Cursor(cursor) if cursor.is_held())
    }
}

/// What the protocol is told of a portal that is not there.
pub fn no_portal(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_CURSOR, format!("portal \"{name}\" does not exist"))
}

/// What SQL is told of it.
pub(crate) fn no_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_CURSOR, format!("cursor \"{name}\" does not exist"))
}

/// 55000 for what has failed, or has been run and gives no rows.
pub fn cannot_run(name: &str) -> SqlError {
    let message = format!("portal \"{name}\" cannot be run");
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}
