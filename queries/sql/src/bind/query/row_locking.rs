//! Determines which rows a query with `FOR UPDATE` or a weaker locking clause locks.
//!
//! The keys of the locked tables are appended to the query's output rows, and passed up through its joins, views and
//! subqueries in `FROM`. Read-only relations, CTEs and past snapshots have no rows to lock.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AggregateId, FlightId, FlightNumber, RotationId};
use rotabase_executor::plan::references::renumber;
use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode, lineage, walk};
use rotabase_executor::tables::Target;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, error};
use sqlparser::ast::{
    self, Ident, LockClause, LockType, NonBlock, SetExpr, TableFactor, TableWithJoins,
};

use super::lock_marker::restrict_waits;
use super::select::filtered;

/// The action for a row that another transaction has locked. If several clauses apply to a table, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockWait {
    /// Waits for the lock.
    Wait,
    /// Skips the row (`SKIP LOCKED`).
    Skip,
    /// Fails the statement (`NOWAIT`).
    Fail,
}

/// A locking query, extended to return the keys of the rows that it must lock.
#[derive(Clone, Debug)]
pub struct RowLocking {
    /// The query's plan, with the keys of the locked rows appended to its columns.
    pub plan: Plan,
    /// The number of output columns without the keys.
    pub visible: usize,
    /// The tables whose rows are locked. It is empty if a clause can lock nothing.
    pub tables: Vec<LockedTable>,
}

/// A table whose rows a query locks.
#[derive(Clone, Copy, Debug)]
pub struct LockedTable {
    /// The table.
    pub target: Target,
    /// Whether the lock is shared (`FOR SHARE`) instead of exclusive.
    pub shared: bool,
    /// The action for rows that another transaction has locked.
    pub wait: LockWait,
    /// The position of the table's first key column in the plan's rows.
    pub(super) first: usize,
}

impl LockedTable {
    /// Returns this table's first key column in a result row, such as a leg's id. It is null in a null-extended row of
    /// an outer join.
    pub fn key<'r>(&self, row: &'r [Datum]) -> &'r Datum {
        &row[self.first]
    }

    /// Returns the values of a result row from this table's key columns onward.
    pub fn keys<'r>(&self, row: &'r [Datum]) -> &'r [Datum] {
        &row[self.first..]
    }

    /// Returns the lock target in a result row: the aggregate, and the leg id or 0 for tables other than `legs`.
    /// Returns `None` for a null-extended row.
    pub fn row(&self, row: &[Datum]) -> Result<Option<(AggregateId, u128)>> {
        let values = &row[self.first..];
        let strange = || error!(INTERNAL_ERROR, "a key of {}: {values:?}", self.target.table());
        let text = |at: usize| match &values[at] {
            Datum::Text(text) => Ok(text.trim_end()),
            _ => Err(strange()),
        };
        if matches!(values[0], Datum::Null) {
            return Ok(None);
        }
        Ok(Some(match (self.target, &values[0]) {
            (Target::Rotations, Datum::Uuid(id)) => (AggregateId::Rotation(RotationId(*id)), 0),
            (Target::Legs, Datum::Uuid(leg)) => {
                let owner = match (&values[1], &values[3]) {
                    (Datum::Uuid(rotation), _) => AggregateId::Rotation(RotationId(*rotation)),
                    (_, Datum::Int4(number)) => AggregateId::Flight(FlightId {
                        carrier: text(2)?.parse().map_err(|_| strange())?,
                        number: FlightNumber::new(i64::from(*number)).ok_or_else(strange)?,
                        suffix: text(4)?.parse().map_err(|_| strange())?,
                    }),
                    _ => return Err(strange()),
                };
                (owner, leg.as_u128())
            }
            _ => (self.target.owner(values).ok_or_else(strange)?, 0),
        }))
    }
}

impl RowLocking {
    /// Fails with 0A000 if a clause of the query can lock nothing.
    pub fn check_lockable(&self) -> Result<()> {
        if !self.tables.is_empty() {
            return Ok(());
        }
        Err(SqlError::unsupported("FOR UPDATE and FOR SHARE cannot lock the rows of this query")
            .with_detail(
                "Derived relations, functions, catalogs, past states and WITH queries have no rows \
                 to lock.",
            )
            .with_hint(format!(
                "Lock the rows of the underlying table, in a WITH query itself if it reads one. \
                 The tables are {}.",
                Target::list(Target::ALL)
            )))
    }

    /// Returns the table columns of `table` from which the output columns `shown` are computed.
    pub fn returned_columns(
        &self,
        table: &LockedTable,
        shown: &BTreeSet<usize>,
    ) -> BTreeSet<usize> {
        let scans = self.scans_behind(shown).into_iter();
        scans.filter(|(scan, _)| self.is_scan_of(table, scan)).flat_map(|(_, it)| it).collect()
    }

    /// Returns the tables of which the query returns only locked rows. A self-join can also return others.
    pub fn fully_locked_tables(&self) -> Vec<Target> {
        let mut tables: Vec<_> = self.tables.iter().map(|table| table.target).collect();
        for (scan, _) in self.scans_behind(&(0..self.visible).collect()) {
            if !self.tables.iter().any(|table| self.is_scan_of(table, scan)) {
                tables.retain(|table| scanned_table(scan) != Some(*table));
            }
        }
        tables
    }

    fn is_scan_of(&self, table: &LockedTable, scan: &Plan) -> bool {
        let of_key = self.scans_behind(&BTreeSet::from([table.first]));
        of_key.into_iter().any(|(found, _)| std::ptr::eq(found, scan))
    }

    /// Returns the scans that contribute to some output columns, each with its contributing table columns.
    fn scans_behind(&self, outputs: &BTreeSet<usize>) -> Vec<(&Plan, Vec<usize>)> {
        let mut scans = Vec::new();
        lineage::trace(&self.plan, outputs, &mut |plan, used| {
            if let PlanNode::Scan { columns, .. } = &plan.node {
                scans.push((plan, used.iter().map(|position| columns[*position]).collect()));
            }
            true
        });
        scans
    }

    /// Returns the plan with some rows filtered out. `others` holds the keys to exclude, as one list per locked table.
    pub fn plan_without(&self, others: &[Vec<Datum>]) -> Plan {
        let mut plan = self.plan.clone();
        for (table, keys) in self.tables.iter().zip(others) {
            if !keys.is_empty() {
                exclude_keys(&mut plan, table.first, keys);
            }
        }
        plan
    }
}

/// Filters out the rows whose `column` is in `keys`, below any `LIMIT` so that they do not count towards it.
fn exclude_keys(plan: &mut Plan, column: usize, keys: &[Datum]) {
    match &mut plan.node {
        PlanNode::Project { input, expressions } => {
            if let Expr::Column(below, _) = expressions[column] {
                return exclude_keys(input, below, keys);
            }
        }
        PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::With { body: input, .. } => return exclude_keys(input, column, keys),
        _ => {}
    }
    let ty = plan.columns[column].ty;
    let key = || Box::new(Expr::Column(column, ty));
    let items = keys.iter().map(|key| Expr::Literal(key.clone(), ty)).collect();
    let is_free = Expr::InList { input: key(), items, negated: true };
    // Keep the null-extended rows of an outer join.
    let predicate = Expr::Or(vec![Expr::IsNull(key()), is_free]);
    *plan = filtered(plan.take(), predicate);
}

/// Returns a projection of `input` onto the columns at `positions`.
pub(crate) fn select_columns(input: Plan, positions: impl Iterator<Item = usize>) -> Plan {
    let column = |at: usize| (Expr::Column(at, input.columns[at].ty), input.columns[at].clone());
    let (expressions, columns): (Vec<Expr>, Vec<OutputColumn>) = positions.map(column).unzip();
    input.project(expressions, columns)
}

/// The `FROM` items that the locking clauses apply to, as a tree with the same shape as the plan's joins.
#[derive(Debug)]
pub(super) enum LockedItems {
    /// No clause applies to this item.
    None,
    /// All tables in this item are locked, in shared mode or exclusively.
    All {
        shared: bool,
        wait: LockWait,
    },
    Join(Box<Self>, Box<Self>),
}

impl LockedItems {
    /// Builds the tree for a query's body.
    pub(super) fn of(body: &SetExpr, locks: &[LockClause]) -> Self {
        match body {
            SetExpr::Select(select) => {
                let items = select.from.iter().map(|item| Self::of_joins(item, locks));
                items.reduce(Self::join).unwrap_or(Self::None)
            }
            SetExpr::Query(inner) => Self::of(&inner.body, locks),
            _ => Self::of_name(None, locks),
        }
    }

    /// Returns whether the clauses apply to a temporary table in `plan`.
    pub(super) fn include_temporary_table(&self, plan: &Plan) -> bool {
        match (self, &plan.node) {
            (Self::None, _) => false,
            (Self::Join(first, second), PlanNode::Join { left, right, .. }) => {
                first.include_temporary_table(left) || second.include_temporary_table(right)
            }
            (_, PlanNode::Scan { relation, .. }) => relation.schema().is_temporary(),
            (_, PlanNode::With { body, .. }) => self.include_temporary_table(body),
            (_, node) => {
                let mut is_found = false;
                walk::inputs(node, &mut |input, _| is_found |= self.include_temporary_table(input));
                is_found
            }
        }
    }

    fn join(self, right: Self) -> Self {
        Self::Join(Box::new(self), Box::new(right))
    }

    fn of_joins(item: &TableWithJoins, locks: &[LockClause]) -> Self {
        let joined = item.joins.iter().map(|join| Self::of_factor(&join.relation, locks));
        joined.fold(Self::of_factor(&item.relation, locks), Self::join)
    }

    fn of_factor(factor: &TableFactor, locks: &[LockClause]) -> Self {
        match factor {
            TableFactor::Table { name, alias: None, args: None, .. } => {
                Self::of_name(name.0.last().and_then(ast::ObjectNamePart::as_ident), locks)
            }
            TableFactor::Table { alias, args: None, .. } | TableFactor::Derived { alias, .. } => {
                Self::of_name(alias.as_ref().map(|alias| &alias.name), locks)
            }
            TableFactor::NestedJoin { table_with_joins, .. } => {
                Self::of_joins(table_with_joins, locks)
            }
            _ => Self::None,
        }
    }

    fn of_name(name: Option<&Ident>, locks: &[LockClause]) -> Self {
        let mut meant = locks.iter().filter(|lock| {
            let of = lock.of.as_ref().and_then(|of| of.0.last()).and_then(|part| part.as_ident());
            of.is_none_or(|of| name.is_some_and(|name| of.value == name.value))
        });
        let waits = meant.clone().map(|lock| match lock.nonblock {
            None => LockWait::Wait,
            Some(NonBlock::SkipLocked) => LockWait::Skip,
            Some(NonBlock::Nowait) => LockWait::Fail,
        });
        let Some(wait) = waits.max() else { return Self::None };
        Self::All { shared: meant.all(|lock| lock.lock_type == LockType::Share), wait }
    }
}

/// Returns the table if `plan` scans its current rows, as opposed to a past snapshot.
fn scanned_table(plan: &Plan) -> Option<Target> {
    let PlanNode::Scan { relation, .. } = &plan.node else { return None };
    Target::of_relation(relation.schema()).filter(|_| relation.instant().is_none())
}

/// Appends the keys of the locked tables to the rows of a plan. The existing columns keep their positions. `clause` names
/// the locking clause in errors.
pub(super) fn append_keys(
    plan: &mut Plan,
    items: &LockedItems,
    clause: &str,
) -> Result<Vec<LockedTable>> {
    if matches!(items, LockedItems::None) {
        return Ok(Vec::new());
    }
    if let LockedItems::All { wait, .. } = items {
        restrict_waits(plan, *wait);
    }
    let width = plan.columns.len();
    if let (Some(target), LockedItems::All { shared, wait }) = (scanned_table(plan), items) {
        let position = |key: &&str| target.columns().iter().position(|column| column == key);
        let positions =
            (0..width).chain(target.definition().lock_columns.iter().filter_map(position));
        *plan = select_columns(plan.take(), positions);
        return Ok(vec![LockedTable { target, shared: *shared, wait: *wait, first: width }]);
    }
    match &mut plan.node {
        PlanNode::Project { input, expressions } => {
            let input_width = input.columns.len();
            let mut tables = append_keys(input, items, clause)?;
            let appended = input.columns.iter().enumerate().skip(input_width);
            expressions.extend(appended.map(|(at, column)| Expr::Column(at, column.ty)));
            plan.columns =
                plan.columns.iter().chain(&input.columns[input_width..]).cloned().collect();
            for table in &mut tables {
                table.first = table.first - input_width + width;
            }
            Ok(tables)
        }
        PlanNode::Filter { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::With { body: input, .. } => {
            let tables = append_keys(input, items, clause)?;
            plan.columns = plan.columns.iter().chain(&input.columns[width..]).cloned().collect();
            Ok(tables)
        }
        PlanNode::Join { .. } => append_join_keys(plan, items, clause),
        _ => reject_combined(plan, clause).map(|()| Vec::new()),
    }
}

/// Implements [`append_keys`] for a join. The keys of the left side move after the columns of the right side.
fn append_join_keys(
    plan: &mut Plan,
    items: &LockedItems,
    clause: &str,
) -> Result<Vec<LockedTable>> {
    let PlanNode::Join { left, right, on, .. } = &mut plan.node else { return Ok(Vec::new()) };
    let (left_items, right_items) = match items {
        LockedItems::Join(left, right) => (&**left, &**right),
        both => (both, both),
    };
    let (left_width, right_width) = (left.columns.len(), right.columns.len());
    let mut tables = append_keys(left, left_items, clause)?;
    let right_tables = append_keys(right, right_items, clause)?;
    let right_start = left.columns.len();
    if let Some(on) = on {
        renumber(on, &|at| if at < left_width { at } else { at - left_width + right_start });
    }
    for table in &mut tables {
        table.first += right_width;
    }
    tables
        .extend(right_tables.iter().map(|it| LockedTable { first: it.first + right_start, ..*it }));
    plan.columns = left.columns.iter().chain(right.columns.iter()).cloned().collect();
    let right_end = right_start + right_width;
    let original = (0..left_width).chain(right_start..right_end);
    let appended = (left_width..right_start).chain(right_end..plan.columns.len());
    *plan = select_columns(plan.take(), original.chain(appended));
    Ok(tables)
}

/// Rejects a view or subquery whose rows combine rows of a lockable table and so cannot be traced back to them
/// (SQLSTATE 0A000). One that reads no such table is accepted.
fn reject_combined(plan: &Plan, clause: &str) -> Result<()> {
    let construct = match &plan.node {
        PlanNode::Aggregate { group, .. } if !group.is_empty() => "GROUP BY clause",
        PlanNode::Aggregate { .. } => "aggregate functions",
        PlanNode::Window { .. } => "window functions",
        PlanNode::ProjectSet { .. } => "set-returning functions in the target list",
        PlanNode::Distinct { .. } => "DISTINCT clause",
        PlanNode::SetOperation { .. } => "UNION/INTERSECT/EXCEPT",
        _ => return Ok(()),
    };
    let mut reads_table = false;
    walk::each_plan(plan, &mut |plan| reads_table |= scanned_table(plan).is_some());
    if !reads_table {
        return Ok(());
    }
    Err(SqlError::unsupported(format!("{clause} is not allowed with {construct}"))
        .with_detail("A view or subquery in FROM combines rows of a table.")
        .with_hint(format!("Name the tables to lock with {clause} OF.")))
}
