//! The binder's state for `WITH`: which common table expressions are visible, and where the next clause appears.

use std::sync::Arc;

use rotabase_executor::plan::{Inlining, OutputColumn};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::row_fields::RowFields;

use crate::bound::WritingCte;

/// The binder's state for the `WITH` clauses of a statement.
#[derive(Debug, Default)]
pub(crate) struct WithQueries {
    /// The CTEs in scope, innermost last.
    pub(super) in_scope: Vec<CteEntry>,
    /// The number to assign to the next CTE or lock marker.
    next_number: usize,
    /// The context of the next `WITH` clause, which determines whether it may modify data.
    place: WithContext,
    /// The data-modifying statements of the top-level `WITH` clause.
    pub(crate) writes: Vec<WritingCte>,
}

impl WithQueries {
    /// Sets the context of the next `WITH` clause.
    pub(crate) fn expect(&mut self, place: WithContext) {
        self.place = place;
    }

    /// Returns the context of the current clause, and resets it to `Nested` for the clauses inside it.
    pub(super) fn take_context(&mut self) -> WithContext {
        std::mem::take(&mut self.place)
    }

    /// Returns the state for a view's query, which sees none of these CTEs but continues their numbering.
    pub(super) fn nested_for_view(&self) -> Self {
        Self { next_number: self.next_number, ..Self::default() }
    }

    /// Continues the CTE numbering from `other`, the state that [`Self::nested_for_view`] created for a view's query.
    pub(super) fn resume_numbering(&mut self, other: &Self) {
        self.next_number = other.next_number;
    }

    pub(super) fn take_number(&mut self) -> usize {
        self.next_number += 1;
        self.next_number - 1
    }

    pub(super) fn show(&mut self, name: String, state: CteState) {
        self.in_scope.push(CteEntry { name, state, reads: 0 });
    }
}

/// The context of a `WITH` clause. Only a top-level clause may contain data-modifying statements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum WithContext {
    /// At the top level of a query, INSERT, UPDATE or DELETE.
    Top,
    /// Inside another query.
    #[default]
    Nested,
    /// In the query of `DECLARE CURSOR`.
    Cursor,
    /// In the query of `CREATE VIEW`.
    View,
    /// In the query of `COPY .. TO`.
    Copy,
}

impl WithContext {
    /// Fails unless this context allows data-modifying statements.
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

/// A CTE in scope.
#[derive(Debug)]
pub(crate) struct CteEntry {
    pub(super) name: String,
    pub(super) state: CteState,
    /// The number of references to the CTE so far.
    pub(super) reads: usize,
}

#[derive(Debug)]
pub(super) enum CteState {
    /// The CTE is bound and can be scanned under `number`.
    Ready {
        number: usize,
        columns: Arc<[OutputColumn]>,
        fields: Vec<RowFields>,
        /// The number of trailing columns that `*` omits.
        unexpanded: usize,
        inlining: Inlining,
    },
    /// The CTE is defined later in the same `WITH RECURSIVE`. It cannot be read yet, but it hides tables of the same
    /// name.
    Later,
    /// The CTE is a data-modifying statement without `RETURNING`.
    WithoutReturning,
    /// The CTE is being bound, and cannot refer to itself because it is not a `UNION`. `position` is that of its name.
    NotAUnion { position: Option<usize> },
    /// The first operand of the CTE's `UNION` is being bound, which must not refer to the CTE.
    InNonRecursiveTerm,
}
