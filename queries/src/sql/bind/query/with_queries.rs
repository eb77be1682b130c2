//! The binder's state for `WITH`: which common table expressions are visible, and where the next clause appears.

use std::sync::Arc;

use crate::error::{Result, SqlError};
use crate::plan::OutputColumn;
use crate::sql::bound::WritingCte;
use crate::types::functions::row_fields::RowFields;

/// The `WITH` clauses of a statement.
#[derive(Debug, Default)]
pub(crate) struct WithQueries {
    /// The common table expressions in sight, innermost last.
    pub(super) in_sight: Vec<CteEntry>,
    /// The next number of a common table expression.
    next_number: usize,
    /// The position of the next clause, which determines whether it can change data.
    place: WithPlace,
    /// The statements that change data of the outermost clause.
    pub(super) writes: Vec<WritingCte>,
}

impl WithQueries {
    /// Sets the position of the next clause.
    pub(crate) fn expect(&mut self, place: WithPlace) {
        self.place = place;
    }

    /// Where it stands; all within it is nested.
    pub(super) fn take_place(&mut self) -> WithPlace {
        std::mem::take(&mut self.place)
    }

    /// How many expressions are in sight.
    pub(super) fn height(&self) -> usize {
        self.in_sight.len()
    }

    /// Hides all expressions after the first `height`.
    pub(super) fn hide_beyond(&mut self, height: usize) {
        self.in_sight.truncate(height);
    }

    /// Returns the state for a query that sees none of these expressions but continues their numbering.
    pub(super) fn apart(&self) -> Self {
        Self { next_number: self.next_number, ..Self::default() }
    }

    /// Continues the numbering after a query that was bound with `apart`.
    pub(super) fn go_on_after(&mut self, other: &Self) {
        self.next_number = other.next_number;
    }

    /// The statements that change data.
    pub(crate) fn into_writes(self) -> Vec<WritingCte> {
        self.writes
    }

    pub(super) fn take_number(&mut self) -> usize {
        self.next_number += 1;
        self.next_number - 1
    }

    pub(super) fn show(&mut self, name: String, state: CteState) {
        self.in_sight.push(CteEntry { name, state, reads: 0 });
    }
}

/// Where a WITH stands: only the outermost one may change data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum WithPlace {
    /// The outermost one of a query or of a statement that changes data.
    Top,
    /// One within something else.
    #[default]
    Nested,
    /// That of a cursor's query.
    Cursor,
    /// That of a view's query.
    View,
    /// That of a query that is copied.
    Copy,
}

impl WithPlace {
    /// Fails where no data may be changed.
    pub(super) fn check(self, at: Option<usize>) -> Result<()> {
        let message = match self {
            Self::Top => return Ok(()),
            Self::Nested => {
                "WITH clause containing a data-modifying statement must be at the top level"
            }
            Self::Cursor => "DECLARE CURSOR must not contain data-modifying statements in WITH",
            Self::View => "views must not contain data-modifying statements in WITH",
            Self::Copy => "a data-modifying statement in WITH is not supported in COPY",
        };
        let at = at.filter(|_| self == Self::Nested);
        Err(SqlError::unsupported(message).at(at))
    }
}

/// A common table expression in sight.
#[derive(Debug)]
pub(crate) struct CteEntry {
    pub(super) name: String,
    pub(super) state: CteState,
    /// How often it is read.
    pub(super) reads: usize,
}

#[derive(Debug)]
pub(super) enum CteState {
    /// Its rows can be read as those of a number.
    Ready {
        number: usize,
        columns: Arc<[OutputColumn]>,
        fields: Vec<RowFields>,
        /// How many of the last columns `*` leaves out.
        unexpanded: usize,
    },
    /// It follows the query that is being bound in a `WITH RECURSIVE`, and hides tables of its name.
    Later,
    /// It changes data and returns nothing.
    Silent,
    /// It is being bound, at a place where it must not refer to itself.
    Forbidden { why: &'static str, position: Option<usize> },
}
