//! What binding one statement goes by, and what it finds out.

use std::sync::Arc;

use super::parameters::Parameters;
use super::privileges::PrivilegeRecorder;
use super::query::with_queries::WithQueries;
use super::scope::{Clause, Level, Scopes};
use super::text::StatementText;
use crate::budget::PlanningBudget;
use crate::catalog::{Catalog, PlanningView};
use crate::error::{Result, SqlError, SqlState};
use crate::exec::Settings;
use crate::instant::Instant;
use crate::plan::{Plan, size};
use crate::sql::parse::limits::{DEPTH_MAX, too_complex};
use crate::types::functions::row_fields::RowFields;

/// How deep views may use views.
pub(crate) const VIEW_DEPTH_MAX: usize = 32;

/// Binds one statement. Expressions, queries and changes are bound by methods in the files of their kind; what these
/// find out and have in common has an owner each.
pub(crate) struct Binder<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) settings: &'a Settings,
    /// The budget of the whole statement, which the binders of its views share.
    pub(crate) budget: &'a PlanningBudget,
    /// The number of queries that enclose the one being bound.
    pub(crate) enclosing_queries: usize,
    /// Where things stand, for errors.
    pub(crate) text: StatementText,
    pub(crate) parameters: Parameters,
    /// The rows in sight, and what is gathered over them.
    pub(crate) scopes: Scopes,
    /// The queries and changes of `WITH`.
    pub(crate) with: WithQueries,
    /// The view that this is in.
    pub(crate) view: ViewContext,
    /// The locking clause that was bound last.
    pub(crate) locks: Option<&'static str>,
    /// What is known of the columns of the query bound last.
    pub(crate) last_columns: QueryColumns,
}

/// What binding a view depends on beside its text.
#[derive(Clone, Debug, Default)]
pub(crate) struct ViewContext {
    /// How many views this is in.
    pub(crate) depth: usize,
    /// The instant that the view is read as of.
    pub(crate) instant: Option<Arc<Instant>>,
    /// The view, if every database has it.
    pub(crate) built_in: Option<&'static PlanningView>,
    /// Records the relations that the view, or the statement outside any view, reads.
    pub(crate) privileges: PrivilegeRecorder,
}

/// What a plan does not say of a query's columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryColumns {
    /// The fields of those that are records.
    pub(crate) fields: Vec<RowFields>,
    /// Where they stand.
    pub(crate) positions: Vec<Option<usize>>,
}

impl QueryColumns {
    /// Where a column stands.
    pub(crate) fn position(&self, column: usize) -> Option<usize> {
        self.positions.get(column).copied().flatten()
    }
}

impl<'a> Binder<'a> {
    pub(crate) fn new(
        catalog: &'a Catalog,
        settings: &'a Settings,
        budget: &'a PlanningBudget,
        text: StatementText,
    ) -> Self {
        Self {
            catalog,
            settings,
            budget,
            enclosing_queries: 0,
            text,
            parameters: Parameters::default(),
            scopes: Scopes::default(),
            with: WithQueries::default(),
            view: ViewContext::default(),
            locks: None,
            last_columns: QueryColumns::default(),
        }
    }

    /// Rejects a plan that is too deep for the optimiser and the executor, which recurse over it. Each text is within the
    /// limit, but views, `WITH` queries and `FROM` lists add up.
    pub(crate) fn check_depth(&self, plan: &Plan) -> Result<()> {
        if self.budget.nodes() > DEPTH_MAX / 2 && size::is_deeper_than(plan, DEPTH_MAX) {
            return Err(too_complex(format!(
                "A plan may nest {DEPTH_MAX} levels deep, including its views and WITH queries."
            )));
        }
        Ok(())
    }

    /// Binds something in a clause of the present level.
    pub(crate) fn in_clause<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let before = std::mem::replace(&mut self.scopes.level().clause, clause);
        let bound = bind(self);
        self.scopes.level().clause = before;
        bound
    }

    /// Binds something over a row of its own, and gives the level back.
    pub(crate) fn with_level<T>(
        &mut self,
        level: Level,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Level)> {
        self.scopes.push(level);
        let bound = bind(self);
        let level = self.scopes.pop();
        Ok((bound?, level))
    }

    /// Binds something, and tells whether it refers to a row outside of the levels that it pushes itself.
    pub(crate) fn watching_outer<T>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, bool)> {
        let watch = self.scopes.watch();
        let bound = bind(self)?;
        Ok((bound, self.scopes.went_below(watch)))
    }
}

/// A feature that is not offered.
pub(crate) fn unsupported(what: impl AsRef<str>) -> SqlError {
    SqlError::unsupported(format!("{} is not supported", what.as_ref()))
}

/// A syntax error that only binding finds.
pub(crate) fn syntax(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, message)
}
