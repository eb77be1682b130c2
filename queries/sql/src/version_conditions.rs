//! Finds the tables whose `version` a statement tests. Its commit requires the versions that it has matched.
//!
//! A column counts as tested if its value reaches a condition: `WHERE`, `HAVING`, a join, a `CASE` or the right side of
//! `IN`. It can pass through any expression, view, subquery or `WITH` query on the way.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rotabase_executor::exec::Versioned;
use rotabase_executor::plan::references::uses_row;
use rotabase_executor::plan::{
    AggregateCall, Expr, JoinKind, Plan, PlanNode, SetOperationKind, SubqueryKind, walk,
};
use rotabase_executor::tables::Target;
use rotabase_values::error::{Result, SqlError};

use crate::bind::write::conditions::equality;
use crate::bound::{Bound, BoundQuery, ConflictAction, CopySource};

/// The columns that identify the state of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Version,
    Revision,
    /// A column that identifies a rotation. In `legs`, it names the stream of the leg's version.
    Stream,
}

/// The columns from which a value is computed, each with the number of its scan.
type Origins = BTreeSet<(usize, Role)>;

/// The origins of each column of a row.
type Row = Vec<Origins>;

#[derive(Default)]
struct Analysis {
    /// The table of each scan.
    scans: Vec<Versioned>,
    ctes: BTreeMap<usize, Row>,
    /// The rows of the enclosing queries, innermost last.
    outer: Vec<Row>,
    tested: Origins,
    /// The scans with a [`Role::Stream`] column that a condition equates with a value of the client.
    named: BTreeSet<usize>,
    /// The scans whose [`Role::Stream`] columns each condition equates with each other. That alone matches any rotation.
    joined: Vec<BTreeSet<usize>>,
    /// The scans that were reached, in order. Each reference to a CTE repeats its scans.
    reached: Vec<usize>,
    scans_of_ctes: BTreeMap<usize, BTreeSet<usize>>,
    /// The number of `NOT` operators above the current expression.
    negations: usize,
    /// The scans in which a condition searches for rows beyond an expected version, as `version > n` does.
    superseded: BTreeSet<usize>,
    /// Whether the statement tests the version of rows that it needs to be absent.
    tests_absent_rows: bool,
    /// The scans of target tables whose commands carry the expected version themselves.
    expected: BTreeSet<usize>,
}

impl Bound {
    /// Returns the tables in which a write or a locking query must collect the streams that it matches. Fails with 0A000
    /// for a condition on `legs.version` that names no stream, and for one that no matching row can bind.
    pub fn tested_versions(&self) -> Result<Vec<Versioned>> {
        let locks = matches!(self, Self::Query(BoundQuery { locking: Some(_), .. }));
        if !(self.writes() || locks || self.has_locking_queries()) {
            return Ok(Vec::new());
        }
        let mut analysis = Analysis::default();
        analysis.statement(self);
        analysis.name_joined_streams();
        if analysis.tests_absent_rows {
            return Err(negated_version());
        }

        let mut tables = Vec::new();
        for (scan, &table) in analysis.scans.iter().enumerate() {
            let is_expected = analysis.expected.contains(&scan);
            if !is_expected && !analysis.tested.contains(&(scan, Role::Version)) {
                continue;
            }
            if table == Versioned::Table(Target::Legs)
                && !analysis.tested.contains(&(scan, Role::Revision))
                && !analysis.named.contains(&scan)
            {
                return Err(version_without_stream());
            }
            if !is_expected && !tables.contains(&table) {
                tables.push(table);
            }
        }
        Ok(tables)
    }
}

fn version_without_stream() -> SqlError {
    SqlError::unsupported("a condition on legs.version must also test revision or rotation_id")
        .with_detail(
            "The version counts the events of the leg's rotation or flight. A leg that has moved \
             can have the same number again.",
        )
        .with_hint(
            "To detect a change of the leg, use \"AND revision = n\". To detect any change of its \
             rotation, use \"AND rotation_id = … AND version = n\".",
        )
}

fn negated_version() -> SqlError {
    SqlError::unsupported("a condition on version is not supported for rows that may be absent")
        .with_detail("Only the version of a row that matches can be required until COMMIT.")
        .with_hint(
            "Use EXISTS or an inner join with the opposite condition, such as \"version = n\". In \
             events, compare max(version).",
        )
}

impl Analysis {
    fn statement(&mut self, bound: &Bound) {
        match bound {
            Bound::Query(query) => drop(self.plan(&query.plan)),
            Bound::DeclareCursor(declare) => drop(self.plan(&declare.query.plan)),
            Bound::CopyTo(copy) => {
                if let CopySource::Plan(plan) = &copy.source {
                    self.plan(plan);
                }
            }
            Bound::Temporary(statement) => drop(statement.source().map(|it| self.plan(it))),
            Bound::Update(update) => self.change(&update.source, update.expected_version.is_some()),
            Bound::Delete(delete) => self.change(&delete.source, delete.expected_version.is_some()),
            Bound::Insert(insert) => {
                self.plan(&insert.source);
                let table = Target::of_relation(insert.table.schema());
                if let (Some(table), Some(conflict)) = (table, &insert.on_conflict) {
                    self.conflict_action(table, &conflict.action);
                }
            }
            Bound::With(with) => {
                with.writes.iter().for_each(|write| self.statement(&write.statement));
                self.statement(&with.body);
            }
            _ => {}
        }
    }

    /// Analyses the source of an UPDATE or a DELETE, whose first scan after its CTEs reads the target.
    fn change(&mut self, mut source: &Plan, expects_version: bool) {
        while let PlanNode::With { ctes, body } = &source.node {
            for (number, cte) in ctes {
                self.cte(*number, cte);
            }
            source = body;
        }
        if expects_version {
            self.expected.insert(self.scans.len());
        }
        self.plan(source);
    }

    fn conflict_action(&mut self, table: Target, action: &ConflictAction) {
        let ConflictAction::Update { assignments, condition, .. } = action else { return };
        let scan = self.scans.len();
        let existing = self.scan(Versioned::Table(table), table.columns().iter().copied());
        for (_, value) in assignments {
            self.value(value, &existing);
        }
        if let Some(condition) = condition {
            self.condition(condition, &existing);
        }
        // The commands of an upsert expect the version of each row that its condition has accepted.
        if self.tested.contains(&(scan, Role::Version)) {
            self.expected.insert(scan);
        }
    }

    fn scan<'n>(&mut self, table: Versioned, columns: impl Iterator<Item = &'n str>) -> Row {
        let scan = self.scans.len();
        self.scans.push(table);
        self.reached.push(scan);
        let role = |column| match (table, column) {
            (_, "version") => Some(Role::Version),
            (Versioned::Table(Target::Legs), "revision") => Some(Role::Revision),
            (Versioned::Table(Target::Legs), "rotation_id")
            | (Versioned::Table(Target::Rotations), "id" | "name") => Some(Role::Stream),
            _ => None,
        };
        columns.map(|column| role(column).map(|it| (scan, it)).into_iter().collect()).collect()
    }

    fn cte(&mut self, number: usize, plan: &Plan) {
        let first = self.reached.len();
        let row = self.plan(plan);
        self.ctes.insert(number, row);

        let scans: BTreeSet<usize> = self.reached[first..].iter().copied().collect();
        self.scans_of_ctes.insert(number, scans);
    }

    /// Records the conditions of a plan, and returns the origins of its output. Missing columns have none.
    fn plan(&mut self, plan: &Plan) -> Row {
        let first = self.reached.len();
        let mut row = match &plan.node {
            PlanNode::Scan { relation, columns, .. } => {
                let schema = relation.schema();
                let current = Versioned::of(schema).filter(|_| relation.instant().is_none());
                let names = columns.iter().map(|it| &*schema.columns[*it].name);
                current.map_or_default(|it| self.scan(it, names))
            }
            PlanNode::Project { input, expressions } => {
                let input = self.plan(input);
                expressions.iter().map(|it| self.value(it, &input)).collect()
            }
            PlanNode::Filter { input, predicate } => {
                let input = self.plan(input);
                self.condition(predicate, &input);
                input
            }
            PlanNode::Join { left, right, kind, on, lateral } => {
                self.join([left, right], *kind, on.as_ref(), *lateral)
            }
            PlanNode::Aggregate { input, group, aggregates, .. } => {
                let input = self.plan(input);
                let mut row: Row = group.iter().map(|it| self.value(it, &input)).collect();
                row.extend(aggregates.iter().map(|call| self.aggregate(call, &input)));
                if group.is_empty() {
                    self.tolerate_absence(first..self.reached.len());
                }
                row
            }
            PlanNode::SetOperation { kind, left, right, .. } => {
                let left = self.plan(left);
                let middle = self.reached.len();
                let right = self.plan(right);
                if *kind == SetOperationKind::Except {
                    self.tolerate_absence(middle..self.reached.len());
                }
                merged(left, right)
            }
            PlanNode::RecursiveUnion { cte, start, step, .. } => {
                self.cte(*cte, start);
                let step = self.plan(step);
                merged(self.ctes[cte].clone(), step)
            }
            PlanNode::With { ctes, body } => {
                for (number, cte) in ctes {
                    self.cte(*number, cte);
                }
                self.plan(body)
            }
            PlanNode::CteScan { cte, .. } => {
                self.reached.extend(self.scans_of_ctes.get(cte).into_iter().flatten());
                self.ctes.get(cte).cloned().unwrap_or_default()
            }
            PlanNode::Sort { input, .. }
            | PlanNode::Limit { input, .. }
            | PlanNode::Distinct { input, .. } => self.computed(plan, Some(input)).0,
            PlanNode::Window { input, .. } => {
                let (mut row, origins) = self.computed(plan, Some(input));
                row.resize(plan.columns.len(), origins);
                row
            }
            PlanNode::ProjectSet { input, .. } => {
                vec![self.computed(plan, Some(input)).1; plan.columns.len()]
            }
            PlanNode::Values(_) | PlanNode::FunctionScan { .. } => {
                vec![self.computed(plan, None).1; plan.columns.len()]
            }
        };
        row.resize_with(plan.columns.len(), Origins::new);
        row
    }

    fn join(&mut self, sides: [&Plan; 2], kind: JoinKind, on: Option<&Expr>, lateral: bool) -> Row {
        let [left, right] = sides;
        let first = self.reached.len();
        let mut row = self.plan(left);
        let (width, middle) = (row.len(), self.reached.len());
        let right = if lateral { self.nested(right, &row) } else { self.plan(right) };
        row.extend(right);
        let end = self.reached.len();

        if let Some(on) = on {
            self.condition(on, &row);
        }
        match kind {
            JoinKind::Inner | JoinKind::Semi => {}
            JoinKind::Left | JoinKind::Anti => self.tolerate_absence(middle..end),
            JoinKind::Right => self.tolerate_absence(first..middle),
            JoinKind::Full => self.tolerate_absence(first..end),
        }

        if matches!(kind, JoinKind::Semi | JoinKind::Anti) {
            row.truncate(width);
        }
        row
    }

    /// Records that the statement gets a row even if some of the `reached` scans find none. A search for a later version
    /// then succeeds by finding nothing, as in `count(*) = 0`, and leaves no stream to bind.
    fn tolerate_absence(&mut self, scans: Range<usize>) {
        self.tests_absent_rows |= self.reached[scans].iter().any(|it| self.superseded.contains(it));
    }

    fn aggregate(&mut self, call: &AggregateCall, input: &Row) -> Origins {
        let mut origins = Origins::new();
        walk::aggregate_expressions(call, &mut |it| origins.extend(self.value(it, input)));
        origins
    }

    /// Returns the row of a node's input, and the origins of all the node's expressions together.
    fn computed(&mut self, plan: &Plan, input: Option<&Plan>) -> (Row, Origins) {
        let row = input.map_or_default(|it| self.plan(it));
        let mut origins = Origins::new();
        walk::expressions(&plan.node, &mut |it| origins.extend(self.value(it, &row)));
        (row, origins)
    }

    /// Like [`Self::plan`], for a plan that can refer to the `enclosing` row.
    fn nested(&mut self, plan: &Plan, enclosing: &Row) -> Row {
        self.outer.push(enclosing.clone());
        let row = self.plan(plan);
        self.outer.pop();
        row
    }

    fn condition(&mut self, condition: &Expr, row: &Row) {
        for conjunct in walk::conjuncts_of(condition) {
            let sides = match conjunct {
                Expr::IsDistinct { left, right, negated: true, .. } => Some([&**left, &**right]),
                _ => equality(conjunct),
            };
            let Some(sides) = sides else {
                let origins = self.value(conjunct, row);
                if is_beyond_constant(conjunct) {
                    let versions = origins.iter().filter(|(_, role)| *role == Role::Version);
                    self.superseded.extend(versions.map(|(scan, _)| *scan));
                }
                self.tested.extend(origins);
                continue;
            };

            let sides = sides.map(|side| self.value(side, row));
            let [left, right] = sides.each_ref().map(streams);
            if left.is_empty() || right.is_empty() {
                self.named.extend(&left | &right);
            } else {
                self.joined.push(&left | &right);
            }
            self.tested.extend(sides.into_iter().flatten());
        }
    }

    /// Adds the scans that are joined to a named rotation, directly or through other scans.
    fn name_joined_streams(&mut self) {
        while let Some(at) = self.joined.iter().position(|it| !it.is_disjoint(&self.named)) {
            self.named.extend(self.joined.swap_remove(at));
        }
    }

    fn value(&mut self, expr: &Expr, row: &Row) -> Origins {
        let mut origins = Origins::new();
        match expr {
            Expr::Column(column, _) => origins.extend(row.get(*column).into_iter().flatten()),
            Expr::Outer { depth, column, .. } => {
                let enclosing =
                    self.outer.len().checked_sub(*depth).and_then(|it| self.outer.get(it));
                origins.extend(enclosing.and_then(|it| it.get(*column)).into_iter().flatten());
            }
            Expr::Case { branches, otherwise, .. } => {
                for (condition, result) in branches {
                    self.condition(condition, row);
                    origins.extend(self.value(result, row));
                }
                origins.extend(self.value(otherwise, row));
                return origins;
            }
            Expr::Not(operand) => {
                self.negations += 1;
                origins = self.value(operand, row);
                self.negations -= 1;
                return origins;
            }
            Expr::Subquery(subquery) => {
                let first = self.reached.len();
                let output = self.nested(&subquery.plan, row);
                let needs_absence = match subquery.kind {
                    SubqueryKind::Quantified { all: true, .. } => true,
                    SubqueryKind::Quantified { .. } | SubqueryKind::Exists => self.negations > 0,
                    _ => false,
                };
                let is_tested = |scan: &usize| self.tested.contains(&(*scan, Role::Version));
                self.tests_absent_rows |=
                    needs_absence && self.reached[first..].iter().any(is_tested);

                if !matches!(subquery.kind, SubqueryKind::Exists) {
                    origins.extend(output.into_iter().flatten());
                }
            }
            _ => {}
        }
        walk::parts(expr, &mut |part| origins.extend(self.value(part, row)));
        origins
    }
}

/// Returns whether a condition holds once a growing column has passed a value, as `c <> x`, `c > x` and `x < c` do.
fn is_beyond_constant(condition: &Expr) -> bool {
    let Expr::Call(call) = condition else {
        return matches!(condition, Expr::IsDistinct { negated: false, .. });
    };
    let [left, right] = call.arguments.as_slice() else { return false };
    let is_named = |ends: &[&str]| ends.iter().any(|end| call.function.name.ends_with(end));
    is_named(&["ne"])
        || (is_named(&["gt", "ge"]) && uses_row(left))
        || (is_named(&["lt", "le"]) && uses_row(right))
}

/// Returns the scans whose rotation a value identifies.
fn streams(origins: &Origins) -> BTreeSet<usize> {
    origins.iter().filter(|(_, role)| *role == Role::Stream).map(|(scan, _)| *scan).collect()
}

fn merged(mut row: Row, other: Row) -> Row {
    for (origins, others) in row.iter_mut().zip(other) {
        origins.extend(others);
    }
    row
}
