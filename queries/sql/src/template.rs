//! Templates: statements that are bound once for all texts of one [`Shape`].
//!
//! Drivers such as psycopg2 write their arguments into the statement text. A template replaces these literals with
//! parameters, called slots, so that a text with other literals needs neither parsing nor binding. The binder chooses
//! the slots ([`super::bind::slots`]). Every other literal is fixed: the template fits only texts that repeat it.
//!
//! An invalid literal takes the usual path, so errors keep their positions. Caching syntax trees would save only the
//! cheapest step. Only the binder can replace literals, because one may be a column number or a type modifier. Texts
//! with several statements, a locking clause or changing literals in the select list have no usable template.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::plan::{Expr, Plan, PlanNode, ScanAccess, references, size, walk};
use rotabase_values::Datum;

use super::bind::bind_with_slots;
use super::bind::privileges::RequiredPrivileges;
use super::bind::slots::Slot;
use super::bound::{Bound, Delete, Insert, Update};
use super::parse::position::Positions;
use super::shape::{Shape, between_comments};
use super::statement::{Node, ParsedStatement, Source};
use super::utility::Utility;
use crate::catalog::Catalog;

/// The maximum size of a template's statement, in the weighted nodes of [`size`].
const TEMPLATE_NODES_MAX: usize = 4096;

/// The estimated memory of one node in the bound, optimised and compiled forms of a template, in bytes.
const NODE_BYTES: usize = 256;

/// The mapping from the literals of a text to the parameters of a bound statement.
#[derive(Debug)]
pub struct Template {
    slots: Vec<Slot>,
    /// The number and the spelling of each fixed literal.
    fixed: Vec<(usize, Box<str>)>,
    tag: &'static str,
    /// The statement, if it begins or ends a transaction. The session must recognise those before it binds them.
    control: Option<Utility>,
    query_id: i64,
    /// The bytes of the text before and after the statement, such as a semicolon. `None` if they vary, because the shape
    /// omits comments.
    margins: Option<(usize, usize)>,
    bytes: usize,
}

impl Template {
    /// Binds `statement`, the only statement of a text with this shape, with slots for its literals. Returns `None` if
    /// it cannot be bound that way, or has no [verbatim](Self::verbatim) template.
    pub fn bind(
        catalog: &Catalog,
        settings: &Settings,
        (statement, shape): (&ParsedStatement, &Shape),
        budget: &PlanningBudget,
    ) -> Option<(Self, (Bound, RequiredPrivileges))> {
        if shape.between_comments.as_ref().is_some_and(|it| *it != statement.source.range) {
            return None;
        }
        let (bound, slots) = bind_with_slots(catalog, settings, statement, shape, budget)?;
        let (slots, fixed) = slots.finish()?;
        let verbatim = Self::verbatim(statement, &bound.0)?;
        let margins = verbatim.margins.filter(|_| shape.between_comments.is_none());
        Some((Self { slots, fixed, margins, ..verbatim }, bound))
    }

    /// Returns a template without slots, for the [verbatim](Shape::verbatim) shape of a text whose only statement is
    /// already bound. Only small and plain queries and writes have one, and the statements that begin or end a transaction.
    pub fn verbatim(statement: &ParsedStatement, bound: &Bound) -> Option<Self> {
        let nodes = match bound {
            Bound::Query(query) if query.locks.is_none() => size::of_plan(&query.plan),
            Bound::Insert(Insert { source, returning, .. })
            | Bound::Update(Update { source, returning, .. })
            | Bound::Delete(Delete { source, returning, .. }) => {
                let returned = returning.iter().flat_map(|it| &it.expressions);
                size::of_plan(source) + returned.map(size::of_expression).sum::<usize>()
            }
            Bound::Utility(
                Utility::Begin(..) | Utility::Commit { .. } | Utility::Rollback { .. },
            ) => 1,
            _ => return None,
        };
        let Source { text, range, .. } = &statement.source;
        (nodes <= TEMPLATE_NODES_MAX && !bound.has_locking_queries()).then(|| Self {
            slots: Vec::new(),
            fixed: Vec::new(),
            tag: statement.tag(),
            control: statement.utility().cloned(),
            query_id: statement.query_id,
            margins: Some((range.start, text.len() - range.end)),
            bytes: nodes * NODE_BYTES + text.len(),
        })
    }

    /// Returns whether a text of the template's shape has the same fixed literals.
    pub fn fits(&self, text: &str, shape: &Shape) -> bool {
        self.fixed
            .iter()
            .all(|(literal, written)| text[shape.literals[*literal].clone()] == **written)
    }

    /// Returns the statement of a text that [fits](Self::fits), without parsing it. Binding the statement parses it.
    pub fn statement(&self, text: &str) -> ParsedStatement {
        let text: Arc<str> = Arc::from(text);
        let range = match self.margins {
            Some((before, after)) => before..text.len() - after,
            None => between_comments(&text).unwrap_or(0..text.len()),
        };
        let source =
            Source { positions: Arc::new(Positions::new(&text)), text, range, memory: None };
        let node = self.control.clone().map_or(Node::Unparsed(self.tag), Node::Utility);
        ParsedStatement::new(node, source, self.query_id)
    }

    /// Returns the parameter values for a result of [`Self::statement`]. Returns `None` if a literal is invalid or would
    /// be bound differently, like an integer that needs a wider type. The caller must then bind the statement.
    pub fn values(
        &self,
        (statement, shape): (&ParsedStatement, &Shape),
        settings: &Settings,
    ) -> Option<Vec<Datum>> {
        let text = &statement.source.text;
        let mut values = Vec::with_capacity(self.slots.len());
        for slot in &self.slots {
            values.push(slot.read(&text[shape.literals[slot.literal].clone()], settings)?);
        }
        Some(values)
    }

    /// Returns the estimated memory of the template with its plans, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Replaces the parameters in the plan of a query or a plain write with their values, so that the optimiser sees them
/// as literals. Parameters without a value remain.
pub fn fill_slots(bound: &mut Bound, values: &[Datum]) {
    let plan = match bound {
        Bound::Query(query) => &mut query.plan,
        Bound::Insert(Insert { source, .. })
        | Bound::Update(Update { source, .. })
        | Bound::Delete(Delete { source, .. }) => source,
        _ => return,
    };
    walk::transform_plan(plan, 0, &mut |expr, _| {
        if let Expr::Parameter(slot, ty) = expr
            && let Some(value) = values.get(*slot)
        {
            *expr = Expr::Literal(value.clone(), *ty);
        }
    });
}

/// Returns whether an optimised plan is the best one for all parameter values: each of its scans looks up unique keys,
/// it is one index range that satisfies all conditions and the sort order, or it is one scan that no index can serve.
pub fn suits_all_values(plan: &Plan) -> bool {
    let mut only_keys = true;
    walk::each_plan(plan, &mut |plan| match &plan.node {
        PlanNode::Scan { relation, access, .. } => {
            only_keys &= match access {
                ScanAccess::Index { index, prefix, .. } => relation.is_key(*index, prefix.len()),
                ScanAccess::IndexAny { index, .. } => relation.is_key(*index, 1),
                _ => matches!(access, ScanAccess::Count),
            };
        }
        // The number of their rows can depend on the values, and with it the best way to join them.
        PlanNode::FunctionScan { .. } | PlanNode::ProjectSet { .. } => only_keys = false,
        PlanNode::RecursiveUnion { .. } => only_keys = false,
        _ => {}
    });
    only_keys || is_exact_range(plan) || is_unindexed_scan(plan)
}

/// Returns whether the values of the parameters can allow a much better plan than `optimised`, the one for unknown
/// values.
pub fn depends_on_values(bound: &Plan, optimised: &Plan) -> bool {
    order_depends_on_values(bound, optimised)
        || (has_optional_filter(optimised) && !suits_all_values(optimised))
}

/// Returns whether a join tests an `OR` with a parameter. A null removes a branch, and the rest may restrict one table.
fn has_optional_filter(plan: &Plan) -> bool {
    let mut found = false;
    walk::each_plan(plan, &mut |plan| {
        if let PlanNode::Join { on: Some(condition), .. }
        | PlanNode::Filter { predicate: condition, .. } = &plan.node
            && walk::any_node(plan, |it| matches!(it, PlanNode::Join { .. }))
        {
            found |= walk::conjuncts_of(condition)
                .into_iter()
                .any(|it| matches!(it, Expr::Or(_)) && has_parameter(it));
        }
    });
    found
}

fn has_parameter(expr: &Expr) -> bool {
    walk::any_expression(expr, |it| matches!(it, Expr::Parameter(..)))
}

/// Returns whether parameters decide if reading rows in order pays off: they set the limit of a join, grouping or window,
/// or select a `CASE` branch under a limit.
fn order_depends_on_values(bound: &Plan, optimised: &Plan) -> bool {
    let is_switch = |it: &(Expr, Expr)| has_parameter(&it.0) && !references::uses_row(&it.0);
    let (mut has_limit, mut has_count, mut has_choice, mut has_switch) =
        (false, false, false, false);
    walk::each_plan(bound, &mut |plan| match &plan.node {
        PlanNode::Limit { limit: Some(limit), offset, .. } => {
            has_limit = true;
            has_count |= has_parameter(limit) || offset.iter().any(has_parameter);
        }
        PlanNode::Project { expressions, .. } => {
            let switches = |it: &Expr| matches!(it, Expr::Case { branches, .. } if branches.iter().any(is_switch));
            has_switch |= expressions.iter().any(switches);
        }
        PlanNode::Join { .. } | PlanNode::Window { .. } | PlanNode::Distinct { .. } => {
            has_choice = true;
        }
        PlanNode::Aggregate { group, .. } => has_choice |= !group.is_empty(),
        node => has_choice |= has_subquery(node),
    });
    has_limit
        && ((has_switch && walk::any_node(optimised, |it| matches!(it, PlanNode::Sort { .. })))
            || (has_count && has_choice && !suits_all_values(optimised)))
}

fn has_subquery(node: &PlanNode) -> bool {
    let mut found = false;
    walk::expressions(node, &mut |expr| found |= references::has_subquery(expr));
    found
}

fn has_grouping(plan: &Plan) -> bool {
    walk::any_node(plan, |it| matches!(it, PlanNode::Aggregate { group, .. } if !group.is_empty()))
}

/// Returns whether a plan reads one table, and only compares values with columns that start no index. The optimiser
/// then has no choice to make. A search of the packed table makes its own for each execution.
fn is_unindexed_scan(plan: &Plan) -> bool {
    match &plan.node {
        node if has_subquery(node) => false,
        // For these, the size of the limit decides whether reading in order pays off.
        PlanNode::Limit { input, ties, .. } if ties.is_some() || has_grouping(input) => false,
        PlanNode::Limit { input, .. }
        | PlanNode::Project { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Aggregate { input, .. } => is_unindexed_scan(input),
        PlanNode::Scan { relation, columns, access: ScanAccess::Full, filter, .. } => {
            let indexes = &relation.schema().indexes;
            let is_unindexed = |condition: &Expr| {
                compared_column(condition).is_some_and(|position| {
                    indexes.iter().all(|index| index.columns.first() != columns.get(position))
                })
            };
            filter.iter().flat_map(walk::conjuncts_of).all(is_unindexed)
        }
        _ => false,
    }
}

/// Returns the column that a condition compares with a value of the same type. The optimiser derives ranges from a
/// constant `LIKE` pattern, so that is no such comparison.
fn compared_column(condition: &Expr) -> Option<usize> {
    let Expr::Call(call) = condition else { return None };
    match &*call.arguments {
        [Expr::Column(column, left), Expr::Literal(_, right) | Expr::Parameter(_, right)]
            if left == right && call.function.name != "textlike" =>
        {
            Some(*column)
        }
        _ => None,
    }
}

fn is_exact_range(plan: &Plan) -> bool {
    !has_subquery(&plan.node)
        && match &plan.node {
            PlanNode::Limit { input, .. } | PlanNode::Project { input, .. } => {
                is_exact_range(input)
            }
            PlanNode::Scan { access: ScanAccess::Index { .. }, filter: None, .. } => true,
            _ => false,
        }
}
