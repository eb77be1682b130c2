//! The [`Binder`], which holds the inputs and the accumulated state for binding one statement.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::instant::Instant;
use rotabase_executor::plan::{Plan, size};
use rotabase_values::error::{Result, SqlError, syntax};
use rotabase_values::functions::row_fields::RowFields;

use super::parameters::Parameters;
use super::privileges::PrivilegeRecorder;
use super::query::with_queries::WithQueries;
use super::remarks::RemarkRecorder;
use super::scope::{Clause, Level, Namespace, Scopes};
use super::slots::Slots;
use super::text::StatementText;
use super::view_literals::ViewLiterals;
use crate::catalog::{Catalog, PlanningView, View};
use crate::dump;
use crate::parse::limits::{DEPTH_MAX, too_complex};

/// The maximum nesting depth of views.
pub(crate) const VIEW_DEPTH_MAX: usize = 32;

/// The state for binding one statement. The methods that bind expressions, queries and writes are in the corresponding
/// submodules.
pub(crate) struct Binder<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) settings: &'a Settings,
    /// The budget of the whole statement, which the binders of its views share.
    pub(crate) budget: &'a PlanningBudget,
    /// The number of queries that enclose the one being bound.
    pub(crate) enclosing_queries: usize,
    /// Records the clauses that have no effect.
    pub(crate) remarks: RemarkRecorder,
    /// Whether each duration needs a unit, because the statement can store it.
    pub(crate) requires_units: bool,
    /// The statement text, for error positions.
    pub(crate) text: StatementText,
    pub(crate) parameters: Parameters,
    /// The slots that replace literals, if a template is being bound. The statement then has no other parameters.
    pub(crate) slots: Option<&'a mut Slots>,
    /// The literals to rewrite, if the query of a new view is being resolved.
    pub(crate) view_literals: Option<&'a mut ViewLiterals>,
    /// The stack of name scopes, with the aggregates and window calls collected in each.
    pub(crate) scopes: Scopes,
    /// The CTEs in scope, and the data-modifying statements of the `WITH` clause.
    pub(crate) with: WithQueries,
    /// The view being expanded, if any.
    pub(crate) view: ViewContext,
    /// The keywords of the most recently bound locking clause: `FOR UPDATE` or `FOR SHARE`.
    pub(crate) locks: Option<&'static str>,
    /// Details about the output columns of the most recently bound query.
    pub(crate) last_columns: QueryColumns,
}

/// The context in which a view's definition is bound.
#[derive(Clone, Debug, Default)]
pub(crate) struct ViewContext {
    /// The number of enclosing views. 0 outside any view.
    pub(crate) depth: usize,
    /// The `FOR SYSTEM_TIME AS OF` clause that applies to the view.
    pub(crate) instant: Option<Arc<Instant>>,
    /// The view's definition, if it is a built-in view.
    pub(crate) built_in: Option<&'static PlanningView>,
    /// Records the relations that the view, or the statement outside any view, reads.
    pub(crate) privileges: PrivilegeRecorder,
    /// The house rules that are being expanded, outermost first.
    pub(crate) rules: Vec<Arc<View>>,
    /// Whether only the columns are needed. House rules are then not expanded, so that the definition of a view does
    /// not depend on which rules exist or work.
    pub(crate) only_describes: bool,
}

/// Details about a query's output columns that its plan does not record.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryColumns {
    /// The field names and types of each column that is a record.
    pub(crate) fields: Vec<RowFields>,
    /// The position of each column in the statement text.
    pub(crate) positions: Vec<Option<usize>>,
}

impl QueryColumns {
    /// Returns the position of a column in the statement text.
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
            remarks: RemarkRecorder::default(),
            requires_units: false,
            text,
            parameters: Parameters::default(),
            slots: None,
            view_literals: None,
            scopes: Scopes::default(),
            with: WithQueries::default(),
            view: ViewContext::default(),
            locks: None,
            last_columns: QueryColumns::default(),
        }
    }

    /// Fails with 42601 for syntax of another SQL dialect that the parser accepts. Stored views can contain it, and
    /// ignore it. So can the views of a dump.
    pub(crate) fn reject_foreign_syntax(&self, clause: &str) -> Result<()> {
        if self.view.depth > 0 || (self.view.only_describes && dump::is_restoring(self.settings)) {
            return Ok(());
        }
        Err(syntax(format!("{clause} is not allowed")))
    }

    /// Creates a binder for a query that the client did not send, so that errors have no positions.
    pub(crate) fn without_text(
        catalog: &'a Catalog,
        settings: &'a Settings,
        budget: &'a PlanningBudget,
    ) -> Self {
        Self::new(catalog, settings, budget, StatementText::default())
    }

    /// Rejects a plan that is too deep for the optimiser and the executor, which recurse over it. The parser limits the
    /// depth of each SQL text, but the depths of views, `WITH` queries and `FROM` lists add up in the plan.
    pub(crate) fn check_depth(&self, plan: &Plan) -> Result<()> {
        if self.budget.nodes() > DEPTH_MAX / 2 && size::is_deeper_than(plan, DEPTH_MAX) {
            return Err(too_complex(format!(
                "A plan may nest {DEPTH_MAX} levels deep, including its views and WITH queries."
            )));
        }
        Ok(())
    }

    /// Runs `bind` with the current clause of the innermost level set to `clause`.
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

    /// Runs `bind` with `level` pushed as the innermost scope. Returns the result and the popped level.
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

    /// Runs `bind` in a new innermost scope that has no columns.
    pub(crate) fn without_columns<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        Ok(self.with_level(Level::new(Namespace::default(), clause), bind)?.0)
    }

    /// Runs `bind` and also returns whether it referred to a level that existed before the call, that is, whether it is
    /// correlated.
    pub(crate) fn track_correlation<T>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, bool)> {
        let watch = self.scopes.watch();
        let bound = bind(self);
        let is_correlated = self.scopes.end_watch(watch);
        Ok((bound?, is_correlated))
    }
}

/// Returns a "… is not supported" error (SQLSTATE 0A000).
pub(crate) fn unsupported(what: impl AsRef<str>) -> SqlError {
    SqlError::unsupported(format!("{} is not supported", what.as_ref()))
}
