//! Chooses the names of relations and columns in `EXPLAIN` output.
//!
//! Column names are qualified if the plan has several relations or `VERBOSE` is set. A column that a lower node
//! computes is shown as its expression in parentheses.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_values::Datum;

use super::expression::{aggregate_call, expression, set_call, window_call};
use crate::names::quote;
use crate::plan::{Expr, Plan, PlanNode, ProjectSetItem, ScanAccess, references, walk};

/// The longest expression, in bytes, that is shown in place of the column that it computes. A longer one is shown as
/// `column1` and so on; otherwise the text would double with each subquery that uses a column twice.
const INLINED_BYTES_MAX: usize = 512;

/// The unique alias of each relation in a plan, keyed by the node's address. The plan does not move while it is
/// explained.
#[derive(Debug, Default)]
pub(super) struct Aliases {
    names: BTreeMap<usize, String>,
    qualified: bool,
    /// Whether `VERBOSE` is set.
    pub(super) verbose: bool,
}

impl Aliases {
    /// Assigns aliases to all relations of a plan. Repeated names get a numeric suffix.
    pub(super) fn of(plan: &Plan, verbose: bool) -> Self {
        let mut aliases = Self { qualified: verbose, verbose, ..Self::default() };
        let mut taken = BTreeSet::new();
        let mut last_numbers: BTreeMap<String, usize> = BTreeMap::new();
        walk::each_plan(plan, &mut |plan| {
            let Some(name) = own_name(plan) else { return };
            let (mut free, number) = (name.clone(), last_numbers.entry(name.clone()).or_default());
            while !taken.insert(free.clone()) {
                *number += 1;
                free = format!("{name}_{number}");
            }
            aliases.names.insert(std::ptr::from_ref(plan).addr(), free);
        });
        aliases.qualified |= aliases.names.len() > 1;
        aliases
    }

    /// Returns the alias of a relation node, or an empty string for any other node.
    pub(super) fn get(&self, plan: &Plan) -> &str {
        self.names.get(&std::ptr::from_ref(plan).addr()).map_or("", String::as_str)
    }

    /// Returns the quoted name of a relation's column, qualified if necessary.
    pub(super) fn column(&self, plan: &Plan, column: &str) -> String {
        match self.get(plan) {
            relation if self.qualified && !relation.is_empty() => {
                format!("{}.{}", quote(relation), quote(column))
            }
            _ => quote(column),
        }
    }
}

/// Returns the name that the statement uses for a relation node, or `None` for other nodes.
fn own_name(plan: &Plan) -> Option<String> {
    match &plan.node {
        PlanNode::Scan { relation, alias, .. } => {
            Some(alias.as_deref().unwrap_or(&relation.schema().name).to_owned())
        }
        PlanNode::CteScan { name, .. } => Some(name.to_string()),
        PlanNode::FunctionScan { calls, .. } => calls.first().map(|it| it.function.name.to_owned()),
        PlanNode::Values(rows) if rows.len() > 1 => Some("*VALUES*".to_owned()),
        _ => None,
    }
}

/// The context for naming a node's columns: relation aliases, outer columns and parameter values.
#[derive(Clone, Copy, Debug)]
pub(super) struct NameContext<'a> {
    pub(super) aliases: &'a Aliases,
    /// The column names of the outer rows, outermost first.
    pub(super) outer: &'a [Vec<String>],
    /// The parameter values, if they are known.
    pub(super) parameters: &'a [Datum],
}

/// The display names of a row's columns, together with those of its outer rows.
#[derive(Debug)]
pub(super) struct Names<'a> {
    pub(super) columns: Vec<String>,
    around: NameContext<'a>,
}

impl<'a> Names<'a> {
    /// Returns the names for expressions that have no input row.
    pub(super) fn none(around: NameContext<'a>) -> Self {
        Self { columns: Vec::new(), around }
    }

    /// Returns the names of a node's output columns as its parent shows them, with computed columns in parentheses.
    pub(super) fn of(plan: &Plan, around: NameContext<'a>) -> Self {
        if let PlanNode::Filter { input, .. } = &plan.node {
            return Self::of(input, around);
        }
        let mut names = Self::computed(plan, around);
        for (column, name) in names.columns.iter_mut().enumerate() {
            if !is_plain(plan, column) {
                *name = format!("({name})");
            }
        }
        names
    }

    /// Returns the names of a node's output columns as the node itself shows them.
    pub(super) fn computed(plan: &Plan, around: NameContext<'a>) -> Self {
        let all = |items: &[Expr], names: &Names<'_>| -> Vec<String> {
            items.iter().map(|item| expression(item, names)).collect()
        };
        let columns = match &plan.node {
            PlanNode::Scan { access: ScanAccess::Count, .. } => vec!["count(*)".to_owned()],
            PlanNode::Scan { .. } => return Self::read(plan, around),
            PlanNode::Project { input, expressions } => {
                all(expressions, &Self::beneath(input, around))
            }
            PlanNode::Filter { input, .. } => return Self::computed(input, around),
            PlanNode::Sort { input, .. }
            | PlanNode::Limit { input, .. }
            | PlanNode::Distinct { input, .. }
            | PlanNode::With { body: input, .. }
            | PlanNode::SetOperation { left: input, .. }
            | PlanNode::RecursiveUnion { start: input, .. } => return Self::of(input, around),
            PlanNode::Join { left, right, .. } => {
                let mut names = Self::of(left, around).and(Self::of(right, around));
                names.columns.truncate(plan.columns.len());
                return names;
            }
            PlanNode::Aggregate { input, group, aggregates, .. } => {
                let names = Self::of(input, around);
                let calls = aggregates.iter().map(|call| aggregate_call(call, &names));
                all(group, &names).into_iter().chain(calls).collect()
            }
            PlanNode::Window { input, calls, .. } => {
                let mut names = Self::of(input, around);
                let calls: Vec<String> = calls.iter().map(|it| window_call(it, &names)).collect();
                names.columns.extend(calls);
                return names;
            }
            PlanNode::ProjectSet { input, items } => {
                let names = Self::of(input, around);
                let item = |item: &ProjectSetItem| match item {
                    ProjectSetItem::Expr(expr) => expression(expr, &names),
                    ProjectSetItem::Set(call) => set_call(call, &names),
                };
                items.iter().map(item).collect()
            }
            PlanNode::Values(rows) if rows.len() == 1 => {
                all(rows.first().map_or(&[], Vec::as_slice), &Self::none(around))
            }
            PlanNode::Values(_) | PlanNode::CteScan { .. } | PlanNode::FunctionScan { .. } => {
                let name =
                    |column: &crate::plan::OutputColumn| around.aliases.column(plan, &column.name);
                plan.columns.iter().map(name).collect()
            }
        };
        Self { columns, around }
    }

    /// Returns the names for the input of a projection. PostgreSQL merges a projection into an aggregate or window
    /// node, so their columns get no parentheses.
    fn beneath(plan: &Plan, around: NameContext<'a>) -> Self {
        if absorbs_projection(plan) { Self::computed(plan, around) } else { Self::of(plan, around) }
    }

    /// Returns the names of the columns that a scan reads, which its filter refers to.
    pub(super) fn read(plan: &Plan, around: NameContext<'a>) -> Self {
        let PlanNode::Scan { relation, columns, .. } = &plan.node else {
            return Self::none(around);
        };
        let schema = relation.schema();
        let name = |place: &usize| schema.columns.get(*place).map_or("?", |it| &*it.name);
        let columns = columns.iter().map(|place| around.aliases.column(plan, name(place)));
        Self { columns: columns.collect(), around }
    }

    /// Returns the names of the input row that a node's own expressions refer to.
    pub(super) fn input_of(plan: &Plan, around: NameContext<'a>) -> Self {
        let mut names = Self::read(plan, around);
        if !matches!(plan.node, PlanNode::With { .. }) {
            walk::inputs(&plan.node, &mut |input, _| {
                names.columns.append(&mut Self::of(input, around).columns);
            });
        }
        names
    }

    /// Appends the columns of `others`.
    pub(super) fn and(mut self, mut others: Self) -> Self {
        self.columns.append(&mut others.columns);
        self
    }

    /// Returns the display name of a column.
    pub(super) fn get(&self, column: usize) -> String {
        let name = self.columns.get(column).filter(|name| name.len() <= INLINED_BYTES_MAX);
        name.cloned().unwrap_or_else(|| format!("column{}", column + 1))
    }

    /// Returns the value of a parameter, if it is known.
    pub(super) fn parameter(&self, number: usize) -> Option<&'a Datum> {
        self.around.parameters.get(number)
    }

    /// Returns the display name of a column of the outer row at `depth`.
    pub(super) fn outer(&self, depth: usize, column: usize) -> String {
        let outer = self.around.outer;
        let row = outer.len().checked_sub(depth).and_then(|place| outer.get(place));
        let name =
            row.and_then(|row| row.get(column)).filter(|it| it.len() <= INLINED_BYTES_MAX).cloned();
        name.unwrap_or_else(|| format!("outer{depth}.{column}"))
    }
}

/// Returns whether `plan` computes columns and PostgreSQL would merge a projection above it into the same node.
fn absorbs_projection(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Filter { input, .. } => absorbs_projection(input),
        node => matches!(node, PlanNode::Aggregate { .. } | PlanNode::Window { .. }),
    }
}

/// Returns whether an output column is a plain column reference or a constant, which needs no parentheses.
fn is_plain(plan: &Plan, column: usize) -> bool {
    let plain = |expr: Option<&Expr>| expr.is_some_and(references::is_leaf);
    match &plan.node {
        PlanNode::Filter { input, .. } => is_plain(input, column),
        PlanNode::Project { input, expressions } => match expressions.get(column) {
            Some(Expr::Column(below, _)) if absorbs_projection(input) => is_plain(input, *below),
            expr => plain(expr),
        },
        PlanNode::Aggregate { group, .. } => plain(group.get(column)),
        PlanNode::Window { input, .. } => column < input.columns.len(),
        PlanNode::ProjectSet { items, .. } => match items.get(column) {
            Some(ProjectSetItem::Expr(expr)) => plain(Some(expr)),
            _ => false,
        },
        _ => true,
    }
}
