//! Binds the locking clauses `FOR UPDATE`, `FOR SHARE` and their weaker forms.
//!
//! This module checks PostgreSQL's restrictions on them. [`super::row_locking`] determines which rows they lock.

use rotabase_executor::plan::references::outer_references;
use rotabase_executor::plan::{Plan, PlanNode};
use rotabase_values::error::{Result, SqlError, SqlState};
use sqlparser::ast::{self, LockClause, LockType, SetExpr, TableFactor, TableWithJoins};

use super::lock_marker::{dependent_query, mark};
use super::row_locking::{LockedItems, RowLocking, append_keys};
use crate::bind::binder::Binder;

impl Binder<'_> {
    /// Checks the locking clauses of a query that is bound to `plan`, and marks the plan if it locks rows.
    pub(crate) fn bind_locks(&mut self, query: &ast::Query, mut plan: Plan) -> Result<Plan> {
        let Some(first) = query.locks.first() else { return Ok(plan) };
        self.refuse_in_rule("a locking clause")?;
        self.check_locks(query, &plan)?;
        let visible = plan.columns.len();
        let items = LockedItems::of(&query.body, &query.locks);
        if self.has_futile_clause(query, &plan)? {
            // The session fails a marker without tables, so that a stored view with such a clause still loads.
            let locking = RowLocking { plan, visible, tables: Vec::new() };
            return Ok(mark(locking, self.with.take_number()));
        }

        let tables = append_keys(&mut plan, &items, name(first))?;
        if tables.is_empty() {
            return Ok(plan);
        }
        if !outer_references(&plan).is_empty() {
            return Err(dependent_query());
        }
        for table in &tables {
            self.view.privileges.lock(&self.table(table.target)?);
        }
        Ok(mark(RowLocking { plan, visible, tables }, self.with.take_number()))
    }

    /// Returns whether a clause applies only to relations without lockable rows. No other session can change a temporary
    /// table, so it counts as locked.
    fn has_futile_clause(&self, query: &ast::Query, plan: &Plan) -> Result<bool> {
        if !has_from(&query.body) {
            return Ok(false);
        }
        for lock in &query.locks {
            self.budget.check_interrupt()?;
            let items = LockedItems::of(&query.body, std::slice::from_ref(lock));
            if append_keys(&mut plan.clone(), &items, name(lock))?.is_empty()
                && !items.include_temporary_table(plan)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn check_locks(&mut self, query: &ast::Query, plan: &Plan) -> Result<()> {
        for lock in &query.locks {
            let name = name(lock);
            self.locks = Some(name);
            let SetExpr::Select(select) = &*query.body else {
                return Err(match &*query.body {
                    SetExpr::Values(_) => {
                        SqlError::unsupported(format!("{name} cannot be applied to VALUES"))
                    }
                    SetExpr::Query(_) => continue,
                    _ => not_allowed(name, "UNION/INTERSECT/EXCEPT"),
                });
            };
            if select.distinct.is_some() {
                return Err(not_allowed(name, "DISTINCT clause"));
            }
            if select.having.is_some() {
                return Err(not_allowed(name, "HAVING clause"));
            }
            if let Some(what) = combined(plan) {
                return Err(not_allowed(name, what));
            }
            if let Some(of) = &lock.of {
                let wanted = of.0.last().and_then(|part| part.as_ident());
                let wanted = wanted.map_or_default(|ident| ident.value.as_str());
                if !select.from.iter().any(|table| names(table, wanted)) {
                    let message =
                        format!("relation \"{wanted}\" in {name} clause not found in FROM clause");
                    return Err(SqlError::new(SqlState::UNDEFINED_TABLE, message));
                }
            }
        }
        Ok(())
    }
}

fn has_from(body: &SetExpr) -> bool {
    match body {
        SetExpr::Select(select) => !select.from.is_empty(),
        SetExpr::Query(inner) => has_from(&inner.body),
        _ => false,
    }
}

fn name(lock: &LockClause) -> &'static str {
    match lock.lock_type {
        LockType::Update => "FOR UPDATE",
        LockType::Share => "FOR SHARE",
    }
}

fn not_allowed(name: &str, what: &str) -> SqlError {
    SqlError::unsupported(format!("{name} is not allowed with {what}"))
}

/// Returns the name of the construct, such as grouping, that prevents a query's rows from mapping to table rows, if
/// there is one.
fn combined(plan: &Plan) -> Option<&'static str> {
    match &plan.node {
        PlanNode::Aggregate { group, .. } if !group.is_empty() => Some("GROUP BY clause"),
        PlanNode::Aggregate { .. } => Some("aggregate functions"),
        PlanNode::Window { .. } => Some("window functions"),
        PlanNode::ProjectSet { .. } => Some("set-returning functions in the target list"),
        PlanNode::Project { input, .. }
        | PlanNode::Filter { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. } => combined(input),
        PlanNode::With { body, .. } => combined(body),
        _ => None,
    }
}

/// Whether a `FROM` item contains a relation whose alias or name is `wanted`.
fn names(table: &TableWithJoins, wanted: &str) -> bool {
    let joined = table.joins.iter().map(|join| &join.relation);
    std::iter::once(&table.relation).chain(joined).any(|factor| is_called(factor, wanted))
}

fn is_called(factor: &TableFactor, wanted: &str) -> bool {
    match factor {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. }
        | TableFactor::Function { alias: Some(alias), .. } => alias.name.value == wanted,
        TableFactor::Table { name, alias: None, .. } => {
            name.0.last().and_then(|part| part.as_ident()).is_some_and(|it| it.value == wanted)
        }
        TableFactor::NestedJoin { table_with_joins, .. } => names(table_with_joins, wanted),
        _ => false,
    }
}
