//! The state needed while an operator tree is built: the statement, the CTEs in scope and the shared operators.
//! Operators build their inputs and expressions through [`Builder`], so they need not depend on each other.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_values::error::{Result, SqlError};

use crate::exec::environment::ExecState;
use crate::exec::explain::{Analysis, Counters};
use crate::exec::expression::{
    Compiled, Host, NESTING_MAX, SubqueryValue, comparable, compile, subquery, too_complex,
};
use crate::exec::key::Direction;
use crate::exec::operators::{BoxOperator, SharedOperator, cte, measure};
use crate::plan::{Expr, Plan, SortKey, Subquery, SubqueryKind, references, size, walk};

/// The maximum total size of the plan nodes that one statement compiles for columnar execution. Each node counts with
/// its weighted size ([`size::of_node`]) plus its number of output columns. Each operator that supports columnar
/// execution compiles its inputs again, so the work is quadratic in a long chain of joins.
const COLUMNAR_NODES_MAX: usize = 2_000_000;

/// A function that builds the operator for any kind of plan node.
pub(crate) type Build = for<'b> fn(&mut Builder<'b>, &Plan) -> Result<BoxOperator>;

/// Builds operators and expressions for one statement.
pub(crate) struct Builder<'b> {
    statement: Arc<ExecState>,
    build: Build,
    analysis: Option<&'b mut Analysis>,
    ctes: Vec<VisibleCte>,
    /// Operators that both a row-based and a columnar parent read, keyed by the plan node's address, which is stable
    /// during the build.
    shared: BTreeMap<usize, SharedOperator>,
    /// The plans that were derived during the build. Keeping them prevents the reuse of their addresses.
    derived: Vec<Arc<Plan>>,
    /// The number of outer rows in scope for the plan being built.
    level: usize,
    /// Whether the plan being built can run many times.
    is_rescanned: bool,
    depth: usize,
    columnar_nodes: usize,
}

/// Creates builders while the statement runs, for plans that refer to no CTE and no outer row.
pub(crate) struct DeferredBuilder {
    statement: Arc<ExecState>,
    build: Build,
}

impl DeferredBuilder {
    /// Returns a new builder for the statement.
    pub(crate) fn builder(&self) -> Builder<'static> {
        Builder::new(&self.statement, self.build, None)
    }
}

/// A common table expression that scans may refer to.
struct VisibleCte {
    number: usize,
    level: usize,
    source: cte::CteSource,
}

impl<'b> Builder<'b> {
    /// Creates a builder for the outermost query.
    pub(crate) fn new(
        statement: &Arc<ExecState>,
        build: Build,
        analysis: Option<&'b mut Analysis>,
    ) -> Self {
        let (ctes, shared) = (Vec::new(), BTreeMap::new());
        Self {
            statement: Arc::clone(statement),
            build,
            analysis,
            ctes,
            shared,
            derived: Vec::new(),
            level: 0,
            is_rescanned: false,
            depth: 0,
            columnar_nodes: 0,
        }
    }

    pub(crate) fn statement(&self) -> &Arc<ExecState> {
        &self.statement
    }

    /// Returns whether joins may record the rows of their scans. That needs copies of their plans, for which
    /// `EXPLAIN ANALYZE` has no counters.
    pub(crate) fn may_defer_reads(&self) -> bool {
        self.statement.tracks_rows() && self.analysis.is_none()
    }

    /// Keeps a plan at its address until the build ends.
    pub(crate) fn keep(&mut self, plan: Plan) -> Arc<Plan> {
        let plan = Arc::new(plan);
        self.derived.push(Arc::clone(&plan));
        plan
    }

    /// Returns a handle that builds operators after this builder has finished.
    pub(crate) fn deferred(&self) -> DeferredBuilder {
        DeferredBuilder { statement: Arc::clone(&self.statement), build: self.build }
    }

    /// Whether the plan being built can run many times, as part of a correlated subquery, a lateral join input or a
    /// recursive term.
    pub(crate) fn is_rescanned(&self) -> bool {
        self.is_rescanned
    }

    /// Calls `build` with the given value of [`Builder::is_rescanned`].
    pub(crate) fn with_rescans<T>(
        &mut self,
        is_rescanned: bool,
        build: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let before = std::mem::replace(&mut self.is_rescanned, is_rescanned);
        let built = build(self);
        self.is_rescanned = before;
        built
    }

    /// Whether a plan returns the same rows in each run.
    pub(crate) fn is_invariant(&self, plan: &Plan) -> bool {
        !self.has_changing_inputs(plan) && references::is_repeatable_plan(plan)
    }

    /// Whether a plan depends on outer rows or on a CTE that changes during the statement.
    pub(crate) fn has_changing_inputs(&self, plan: &Plan) -> bool {
        !references::outer_references(plan).is_empty() || self.reads_working_table(plan)
    }

    /// Builds the operator of a plan.
    pub(crate) fn operator(&mut self, plan: &Plan) -> Result<BoxOperator> {
        self.statement.context.eval.cancel.check()?;
        self.depth += 1;
        if self.depth > NESTING_MAX {
            return Err(too_complex());
        }
        let operator = (self.build)(self, plan)?;
        self.depth -= 1;
        Ok(match &mut self.analysis {
            Some(analysis) => Box::new(measure::Measure::new(operator, analysis.counters(plan))),
            None => operator,
        })
    }

    /// Adds the size of `plan`'s root node to the statement's total, and returns whether the total is still within
    /// [`COLUMNAR_NODES_MAX`]. If it is not, the node must not be compiled for columnar execution.
    pub(crate) fn allows_columnar(&mut self, plan: &Plan) -> bool {
        if self.columnar_nodes <= COLUMNAR_NODES_MAX {
            self.columnar_nodes += size::of_node(&plan.node) + plan.columns.len();
        }
        self.columnar_nodes <= COLUMNAR_NODES_MAX
    }

    /// Returns the `EXPLAIN ANALYZE` counters for a plan node that is executed as part of another operator, or `None`
    /// if the statement is not being analysed.
    pub(crate) fn counters(&mut self, plan: &Plan) -> Option<Arc<Counters>> {
        self.analysis.as_mut().map(|analysis| analysis.counters(plan))
    }

    /// Builds a plan's operator and registers it, so that the row-based and the columnar version of its parent can
    /// share it.
    pub(crate) fn share(&mut self, plan: &Plan) -> Result<BoxOperator> {
        let operator = SharedOperator::new(self.operator(plan)?);
        self.shared.insert(std::ptr::from_ref(plan).addr(), operator.clone());
        Ok(Box::new(operator))
    }

    /// Ensures that no operator is registered for `plan`. A temporary plan may have had the same address.
    pub(crate) fn unshare(&mut self, plan: &Plan) {
        self.shared.remove(&std::ptr::from_ref(plan).addr());
    }

    /// Returns the operator that [`Builder::share`] registered for `plan`, if any.
    pub(crate) fn shared(&self, plan: &Plan) -> Option<SharedOperator> {
        self.shared.get(&std::ptr::from_ref(plan).addr()).cloned()
    }

    /// Builds the operator of a plan that has one more outer row in scope: a subquery, or the right side of a lateral
    /// join.
    pub(crate) fn correlated_operator(&mut self, plan: &Plan) -> Result<BoxOperator> {
        self.level += 1;
        let is_rescanned = self.has_changing_inputs(plan);
        let operator = self.with_rescans(is_rescanned, |builder| builder.operator(plan));
        self.level -= 1;
        operator
    }

    /// Compiles an expression.
    pub(crate) fn expression(&mut self, expr: &Expr) -> Result<Compiled> {
        let depth = self.depth;
        compile(expr, self, depth)
    }

    /// Compiles expressions.
    pub(crate) fn expressions(&mut self, expressions: &[Expr]) -> Result<Vec<Compiled>> {
        expressions.iter().map(|expr| self.expression(expr)).collect()
    }

    /// Compiles an expression that may be absent.
    pub(crate) fn optional(&mut self, expr: Option<&Expr>) -> Result<Option<Compiled>> {
        expr.map(|expr| self.expression(expr)).transpose()
    }

    /// Compiles expressions whose values are only compared.
    pub(crate) fn keys<'e>(
        &mut self,
        keys: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<Compiled>> {
        keys.into_iter().map(|key| self.expression(&comparable(key))).collect()
    }

    /// Compiles sort keys.
    pub(crate) fn sort_keys(
        &mut self,
        keys: &[SortKey],
    ) -> Result<(Vec<Compiled>, Vec<Direction>)> {
        let expressions = self.keys(keys.iter().map(|key| &key.expression))?;
        Ok((expressions, keys.iter().map(Direction::of).collect()))
    }

    /// Makes a common table expression visible until [`Builder::pop_cte`].
    pub(crate) fn push_cte(&mut self, number: usize, source: cte::CteSource) {
        self.ctes.push(VisibleCte { number, level: self.level, source });
    }

    /// Removes the most recently added CTE from scope.
    pub(crate) fn pop_cte(&mut self) {
        self.ctes.pop();
    }

    /// Returns a CTE in scope, and how many query levels out it was defined.
    pub(crate) fn cte(&self, number: usize) -> Result<(cte::CteSource, usize)> {
        let found = self.ctes.iter().rev().find(|cte| cte.number == number);
        let found = found.ok_or_else(|| {
            SqlError::internal(format!("common table expression {number} is not in scope"))
        })?;
        Ok((found.source.clone(), self.level - found.level))
    }

    /// Returns whether `plan` reads a CTE whose rows can change during the statement: the working table of an enclosing
    /// recursive CTE, or a CTE that depends on such a table or on outer rows.
    pub(crate) fn reads_working_table(&self, plan: &Plan) -> bool {
        if !self.ctes.iter().any(|cte| cte.source.changes()) {
            return false;
        }
        let read = references::ctes_read(plan);
        self.ctes.iter().any(|cte| cte.source.changes() && read.contains(&cte.number))
    }

    /// Like [`Builder::reads_working_table`], for the subqueries of an expression.
    pub(crate) fn expression_reads_working_table(&self, expr: &Expr) -> bool {
        let mut reads = false;
        walk::visit_subqueries(expr, &mut |it| reads |= self.reads_working_table(&it.plan));
        reads
    }
}

impl Host for Builder<'_> {
    fn statement(&self) -> Option<&ExecState> {
        Some(&self.statement)
    }

    fn subquery(&mut self, it: &Subquery, depth: usize) -> Result<SubqueryValue> {
        let before = std::mem::replace(&mut self.depth, depth);
        let mut operator = self.correlated_operator(&it.plan)?;
        if !matches!(it.kind, SubqueryKind::Array) {
            operator.ignore_order();
        }
        let kind = match &it.kind {
            SubqueryKind::Scalar => subquery::Kind::Scalar,
            SubqueryKind::Exists => subquery::Kind::Exists,
            SubqueryKind::Array => subquery::Kind::Array(it.ty),
            SubqueryKind::Quantified { left, operators, all } => {
                let left =
                    left.iter().map(|left| compile(left, self, depth)).collect::<Result<_>>()?;
                subquery::Kind::Quantified(subquery::QuantifiedRows::new(left, operators, *all))
            }
        };
        self.depth = before;
        let recursive = self.reads_working_table(&it.plan);
        Ok(SubqueryValue::new(kind, operator, &it.plan, recursive, &self.statement))
    }
}
