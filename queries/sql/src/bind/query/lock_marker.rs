//! Locking queries inside a statement: in a subquery, a view, a `WITH` query, a cursor or `COPY … TO`.
//!
//! The executor cannot wait for locks. The binder therefore marks each locking query with a filter that calls
//! [`LOCK_ROWS`]. Before the statement runs, the session takes each marked query in turn
//! ([`Bound::next_locking_query`]), locks its rows, and replaces the query with those rows
//! ([`Bound::resolve_locking_query`]). A marker that remains at execution fails with SQLSTATE 0A000, so no locking
//! clause is ignored.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_executor::plan::references::{ctes_read, outer_references};
use rotabase_executor::plan::{Expr, JoinKind, Plan, PlanNode, lineage, walk};
use rotabase_executor::tables::Target;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::ScalarFunction;
use rotabase_values::functions::define::f;
use rotabase_values::{Datum, PgType};

use super::row_locking::{LockWait, LockedTable, RowLocking, select_columns};
use super::select::filtered;
use crate::bound::{Bound, BoundQuery, CopySource};

/// The function of a marker. It is not in the catalog. Its arguments are constants: the marker's number, and for each
/// table its [`Target`], whether the lock is shared, its [`LockWait`], and the position of its key.
static LOCK_ROWS: ScalarFunction = f(0, "lock_rows", &[], PgType::Bool, |_, _| {
    Err(SqlError::unsupported("FOR UPDATE and FOR SHARE are not supported in this clause")
        .with_hint("Lock the rows in a separate statement."))
})
.volatile();

const WAITS: [LockWait; 3] = [LockWait::Wait, LockWait::Fail, LockWait::Skip];

/// The `WITH` queries that are in scope, in the order of their definitions.
type Ctes = Vec<(usize, Arc<Plan>)>;

/// Identifies a locking query in its statement. A `WITH` query may appear in several plans under one id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockingQueryId(usize);

/// Wraps a locking query's plan in marker `number`. The resulting plan returns only the visible columns, without the
/// appended keys.
pub(super) fn mark(locking: RowLocking, number: usize) -> Plan {
    let RowLocking { plan, visible, tables } = locking;
    select_columns(filtered(plan, marker_call(number, tables)), 0..visible)
}

/// Applies the `NOWAIT` or `SKIP LOCKED` of an enclosing query to `plan`, if it is a marker. The marked query runs first,
/// and would otherwise wait.
pub(super) fn restrict_waits(plan: &mut Plan, wait: LockWait) {
    let Some(Marker { id, mut tables, .. }) = Marker::of(plan) else { return };
    for table in &mut tables {
        table.wait = table.wait.max(wait);
    }
    if let PlanNode::Filter { predicate, .. } = &mut plan.node {
        *predicate = marker_call(id.0, tables);
    }
}

fn marker_call(number: usize, tables: Vec<LockedTable>) -> Expr {
    let mut numbers = vec![number];
    for LockedTable { target, shared, wait, first } in tables {
        let target = Target::ALL.iter().position(|it| *it == target).unwrap_or_default();
        let wait = WAITS.iter().position(|it| *it == wait).unwrap_or_default();
        numbers.extend([target, usize::from(shared), wait, first]);
    }
    let constant = |number: usize| {
        Expr::Literal(Datum::Int8(i64::try_from(number).unwrap_or(i64::MAX)), PgType::Int8)
    };
    Expr::call(&LOCK_ROWS, numbers.into_iter().map(constant).collect(), PgType::Bool)
}

/// A marker, decoded.
struct Marker<'p> {
    id: LockingQueryId,
    tables: Vec<LockedTable>,
    input: &'p Plan,
}

impl<'p> Marker<'p> {
    fn of(plan: &'p Plan) -> Option<Self> {
        let PlanNode::Filter { input, predicate: Expr::Call(call) } = &plan.node else {
            return None;
        };
        if !std::ptr::eq(call.function, &raw const LOCK_ROWS) {
            return None;
        }
        let number = |argument: &Expr| match argument {
            Expr::Literal(Datum::Int8(number), _) => usize::try_from(*number).ok(),
            _ => None,
        };
        let numbers: Vec<usize> = call.arguments.iter().map(number).collect::<Option<_>>()?;
        let [id, tables @ ..] = numbers.as_slice() else { return None };
        let table = |[target, shared, wait, first]: &[usize; 4]| LockedTable {
            target: Target::ALL[*target],
            shared: *shared == 1,
            wait: WAITS[*wait],
            first: *first,
        };
        let tables = tables.as_chunks().0.iter().map(table).collect();
        Some(Self { id: LockingQueryId(*id), tables, input })
    }

    /// Returns the marked query together with the CTEs that it reads, so that it can run on its own.
    fn standalone(self, in_scope: &Ctes) -> Result<(LockingQueryId, RowLocking)> {
        let (mut read, mut ctes) = (ctes_read(self.input), Ctes::new());
        for (number, cte) in in_scope.iter().rev() {
            if read.contains(number) {
                read.extend(ctes_read(cte));
                ctes.push((*number, Arc::clone(cte)));
            }
        }
        ctes.reverse();
        let mut plan = self.input.clone();
        if !ctes.is_empty() {
            plan = plan.wrap(|body| PlanNode::With { ctes, body });
        }
        if !read.is_subset(&ctes_defined(&plan)) || !outer_references(&plan).is_empty() {
            return Err(dependent_query());
        }
        let visible = plan.columns.len();
        Ok((self.id, RowLocking { plan, visible, tables: self.tables }))
    }
}

/// Returns the error (SQLSTATE 0A000) for a locking query that cannot run before the rest of its statement.
pub(super) fn dependent_query() -> SqlError {
    SqlError::unsupported("FOR UPDATE and FOR SHARE are not supported in a dependent subquery")
        .with_detail(
            "The subquery refers to an outer query, to a recursive query, \
             or to a data-modifying WITH query.",
        )
        .with_hint(
            "Join the tables in one query with a locking clause, \
             or lock the rows in a separate statement.",
        )
}

fn ctes_defined(plan: &Plan) -> BTreeSet<usize> {
    let mut defined = BTreeSet::new();
    walk::each_plan(plan, &mut |plan| match &plan.node {
        PlanNode::With { ctes, .. } => defined.extend(ctes.iter().map(|(number, _)| *number)),
        PlanNode::RecursiveUnion { cte, .. } => defined.extend([*cte]),
        _ => {}
    });
    defined
}

pub(crate) fn count_markers(plan: &Plan) -> usize {
    let mut count = 0;
    walk::each_plan(plan, &mut |plan| count += usize::from(Marker::of(plan).is_some()));
    count
}

/// Finds the first marked locking query that depends on no other marked query. Inputs, subqueries and CTEs are searched
/// before the plan that uses them.
fn find(plan: &Plan, in_scope: &mut Ctes) -> Result<Option<(LockingQueryId, RowLocking)>> {
    if let PlanNode::With { ctes, body } = &plan.node {
        let outer = in_scope.len();
        for (number, cte) in ctes {
            if let found @ Some(_) = find(cte, in_scope)? {
                return Ok(found);
            }
            in_scope.push((*number, Arc::clone(cte)));
        }
        let found = find(body, in_scope);
        in_scope.truncate(outer);
        return found;
    }
    let mut children = Vec::new();
    walk::inputs(&plan.node, &mut |input, _| children.push(input));
    walk::expressions(&plan.node, &mut |expr| {
        walk::visit_subqueries(expr, &mut |subquery| children.push(&subquery.plan));
    });
    for child in children {
        if let found @ Some(_) = find(child, in_scope)? {
            return Ok(found);
        }
    }
    Marker::of(plan).map(|marker| marker.standalone(in_scope)).transpose()
}

/// Calls `edit` for a plan, its inputs and its subqueries, innermost first.
fn edit_plans(plan: &mut Plan, edit: &mut dyn FnMut(&mut Plan)) {
    walk::inputs_mut(&mut plan.node, &mut |input, _| edit_plans(input, edit));
    walk::expressions_mut(&mut plan.node, &mut |expr| edit_subqueries(expr, edit));
    edit(plan);
}

fn edit_subqueries(expr: &mut Expr, edit: &mut dyn FnMut(&mut Plan)) {
    walk::parts_mut(expr, &mut |part| edit_subqueries(part, edit));
    if let Expr::Subquery(subquery) = expr {
        edit_plans(&mut subquery.plan, edit);
    }
}

fn remove_markers(plan: &mut Plan) {
    edit_plans(plan, &mut |plan| {
        if Marker::of(plan).is_some()
            && let PlanNode::Filter { input, .. } = &mut plan.node
        {
            *plan = input.take();
        }
    });
}

/// Fills [`BoundQuery::locking`] if the whole statement is one locking query. The locked rows are then its result.
pub(crate) fn with_locking(mut bound: Bound) -> Result<Bound> {
    let Bound::Query(BoundQuery { plan, locking, locks: Some(_), .. }) = &mut bound else {
        return Ok(bound);
    };
    let body = if let PlanNode::With { body, .. } = &plan.node { &**body } else { &*plan };
    let is_marked =
        matches!(&body.node, PlanNode::Project { input, .. } if Marker::of(input).is_some());
    if is_marked
        && count_markers(plan) == 1
        && let Some((_, found)) = find(plan, &mut Ctes::new())?
    {
        *locking = Some(Arc::new(RowLocking { visible: plan.columns.len(), ..found }));
        remove_markers(plan);
    }
    Ok(bound)
}

impl Bound {
    /// Whether the statement contains locking queries that have to be resolved before it runs.
    pub fn has_locking_queries(&self) -> bool {
        let mut found = false;
        self.each_source(&mut |plan| found |= count_markers(plan) > 0);
        found
    }

    /// Returns the statement with its lock markers removed, for `EXPLAIN`.
    #[must_use]
    pub fn without_locking(mut self) -> Self {
        self.each_plan_mut(&mut remove_markers);
        self
    }

    /// Returns the next locking query to run. Pass its rows to [`Bound::resolve_locking_query`].
    pub fn next_locking_query(&self) -> Result<Option<(LockingQueryId, RowLocking)>> {
        let mut found = Ok(None);
        self.each_source(&mut |plan| {
            if matches!(found, Ok(None)) {
                found = find(plan, &mut Ctes::new());
            }
        });
        found
    }

    /// Returns the output columns of a locking query that reach the statement's result. It returns none if the statement
    /// may omit some of the query's rows.
    pub fn shown_columns(&self, id: LockingQueryId) -> BTreeSet<usize> {
        use PlanNode::{CteScan, Project, Sort, With};

        let mut shown = BTreeSet::new();
        self.each_source(&mut |source| {
            lineage::trace(source, &(0..source.columns.len()).collect(), &mut |plan, columns| {
                if Marker::of(plan).is_some_and(|marker| marker.id == id) {
                    shown.extend(columns);
                }
                match &plan.node {
                    Project { .. } | Sort { .. } | With { .. } | CteScan { .. } => true,
                    // An ORM joins related tables to a locking query that has a LIMIT.
                    PlanNode::Join { kind: JoinKind::Left, right, .. } => {
                        count_markers(right) == 0 && ctes_read(right).is_empty()
                    }
                    _ => Marker::of(plan).is_some(),
                }
            });
        });
        shown
    }

    /// Replaces a locking query with the rows that it has locked.
    pub fn resolve_locking_query(&mut self, id: LockingQueryId, rows: &[Vec<Datum>]) {
        self.each_plan_mut(&mut |plan| {
            edit_plans(plan, &mut |plan| {
                if Marker::of(plan).is_some_and(|marker| marker.id == id) {
                    let literals = |row: &Vec<Datum>| {
                        let typed = row.iter().zip(plan.columns.iter());
                        typed.map(|(it, column)| Expr::Literal(it.clone(), column.ty)).collect()
                    };
                    plan.node = PlanNode::Values(rows.iter().map(literals).collect());
                }
            });
        });
    }

    /// Calls `visit` for the source plan of the statement and of each of its data-modifying CTEs.
    fn each_source(&self, visit: &mut dyn FnMut(&Plan)) {
        match self {
            Self::Query(query) => visit(&query.plan),
            Self::DeclareCursor(declare) => visit(&declare.query.plan),
            Self::Insert(insert) => visit(&insert.source),
            Self::Update(update) => visit(&update.source),
            Self::Delete(delete) => visit(&delete.source),
            Self::Temporary(statement) => statement.source().into_iter().for_each(visit),
            Self::CopyTo(copy) => {
                if let CopySource::Plan(plan) = &copy.source {
                    visit(plan);
                }
            }
            Self::With(with) => {
                with.writes.iter().for_each(|write| write.statement.each_source(visit));
                with.body.each_source(visit);
            }
            _ => {}
        }
    }

    /// Calls `edit` for each plan that [`Self::each_source`] visits, and for the CTEs that `RETURNING` can read.
    fn each_plan_mut(&mut self, edit: &mut dyn FnMut(&mut Plan)) {
        let (plan, returning) = match self {
            Self::Query(query) => (&mut query.plan, None),
            Self::DeclareCursor(declare) => (&mut declare.query.plan, None),
            Self::Insert(insert) => (&mut insert.source, insert.returning.as_mut()),
            Self::Update(update) => (&mut update.source, update.returning.as_mut()),
            Self::Delete(delete) => (&mut delete.source, delete.returning.as_mut()),
            Self::Temporary(statement) => return statement.source_mut().into_iter().for_each(edit),
            Self::CopyTo(copy) => match &mut copy.source {
                CopySource::Plan(plan) => (plan, None),
                _ => return,
            },
            Self::With(with) => {
                with.writes.iter_mut().for_each(|write| write.statement.each_plan_mut(edit));
                return with.body.each_plan_mut(edit);
            }
            _ => return,
        };
        edit(plan);
        for (_, cte) in returning.into_iter().flat_map(|returning| &mut returning.ctes) {
            edit(Arc::make_mut(cte));
        }
    }
}
