//! Converts a plan into the tree of nodes that `EXPLAIN` shows.
//!
//! PostgreSQL has no separate nodes for filters and projections. Each is therefore merged into the node that produces
//! its input. That node then shows the row count after the last merged filter or projection.

use rotabase_values::datetime::TIMESTAMP_INFINITY;
use rotabase_values::{Datum, PgType, text};

use super::ExplainOptions;
use super::analysis::{Analysis, milliseconds};
use super::cost::Estimate;
use super::expression::expression;
use super::names::{Aliases, NameContext, Names};
use super::node::{NodeDescription, Property, PropertyValue, node};
use crate::exec::ExecContext;
use crate::plan::{Plan, PlanNode, Subquery, SubqueryKind, references, walk};
use crate::relation::Relation;

/// A node of the `EXPLAIN` output, with its children.
#[derive(Debug, Default)]
pub(super) struct ExplainNode {
    pub(super) shape: NodeDescription,
    /// The heading of a child that is not a regular input, such as `SubPlan 1` or `CTE x`.
    pub(super) label: Option<String>,
    /// The output expressions, with `VERBOSE`.
    output: Option<Vec<String>>,
    /// The estimated cost and size.
    pub(super) estimate: Estimate,
    /// The runtime statistics, with `ANALYZE`.
    pub(super) actual: Option<Actual>,
    /// The rows per loop that a merged filter removed.
    removed: Option<u64>,
    pub(super) children: Vec<ExplainNode>,
}

/// The runtime statistics of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Actual {
    pub(super) loops: u64,
    pub(super) rows: u64,
    /// The average startup time and total time per loop, or `None` if `TIMING` is off or the node was not instrumented.
    pub(super) milliseconds: Option<(f64, f64)>,
}

struct Describer<'a> {
    aliases: &'a Aliases,
    /// The execution context, if available. It resolves the timestamps of time-travel reads.
    context: Option<&'a ExecContext>,
    analysis: Option<&'a Analysis>,
    options: &'a ExplainOptions,
    /// The number of subplans labelled so far.
    subplans: usize,
    /// The column names of the outer rows, outermost first.
    outer: Vec<Vec<String>>,
}

impl ExplainNode {
    /// Describes a plan. For `EXPLAIN ANALYZE`, `run` holds the operators' statistics and the execution time in
    /// microseconds.
    pub(super) fn new(
        plan: &Plan,
        context: Option<&ExecContext>,
        run: Option<(&Analysis, i64)>,
        options: &ExplainOptions,
    ) -> Self {
        let analysis = run.map(|run| run.0);
        let aliases = &Aliases::of(plan, options.verbose);
        let mut describer =
            Describer { aliases, context, analysis, options, subplans: 0, outer: Vec::new() };
        let mut rows = describer.describe(plan);
        if let Some(read @ 1..) = analysis.filter(|_| options.verbose).map(Analysis::rows_read) {
            let read = PropertyValue::Text(read.to_string());
            rows.shape.properties.push(("Uncached Rows Read", read));
        }

        let Some((command, table)) = &options.command else { return rows };
        Self {
            shape: NodeDescription::command(command, table, options.verbose),
            estimate: Estimate { rows: 0.0, width: 0, ..rows.estimate },
            actual: run.map(|(_, microseconds)| {
                let all = milliseconds(microseconds);
                Actual { loops: 1, rows: 0, milliseconds: options.timing.then_some((all, all)) }
            }),
            children: vec![rows],
            ..Self::default()
        }
    }

    /// Returns the node's properties in display order.
    pub(super) fn properties(&self) -> impl Iterator<Item = Property> {
        let output = self.output.iter().filter(|output| !output.is_empty());
        let output = output.map(|output| ("Output", PropertyValue::List(output.clone())));
        let removed = self.removed.iter();
        let removed =
            removed.map(|rows| ("Rows Removed by Filter", PropertyValue::Text(rows.to_string())));
        output.chain(self.shape.properties.iter().cloned()).chain(removed)
    }
}

impl Describer<'_> {
    fn describe(&mut self, plan: &Plan) -> ExplainNode {
        if self.is_cancelled() {
            return ExplainNode {
                shape: NodeDescription::plain("Cancelled"),
                ..ExplainNode::default()
            };
        }
        let mut described = match &plan.node {
            PlanNode::With { ctes, body } => self.with(plan, ctes, body),
            PlanNode::Project { input, .. } => self.over(plan, input),
            PlanNode::Filter { input, predicate } => {
                let mut described = self.over(plan, input);
                // A node's own filter shows its computed columns without parentheses.
                let names = Names::computed(input, self.around());
                let filter = PropertyValue::Text(expression(predicate, &names));
                described.shape.properties.push(("Filter", filter));
                described
            }
            _ => self.own(plan),
        };
        if self.is_cancelled() {
            return described;
        }
        if self.options.verbose {
            described.output = Some(Names::computed(plan, self.around()).columns);
        }
        let row = Names::input_of(plan, self.around()).columns;
        walk::expressions(&plan.node, &mut |expr| {
            walk::visit_subqueries(expr, &mut |subquery| {
                let child = self.subquery(subquery, &row);
                let first =
                    |it: &ExplainNode| it.label.as_ref().is_none_or(|it| it.starts_with('S'));
                let place = match &child.label {
                    // An `InitPlan` runs once and is listed before the inputs.
                    Some(label) if label.starts_with("InitPlan") => {
                        described.children.iter().position(first)
                    }
                    _ => None,
                };
                let place = place.unwrap_or(described.children.len());
                described.children.insert(place, child);
            });
        });
        described
    }

    /// Describes a plan node that appears as a separate node in the output.
    fn own(&mut self, plan: &Plan) -> ExplainNode {
        let mut children = Vec::new();
        let lateral_row = match &plan.node {
            PlanNode::Join { left, lateral: true, .. } => Names::of(left, self.around()).columns,
            _ => Vec::new(),
        };
        walk::inputs(&plan.node, &mut |input, depth| {
            if depth > 0 {
                self.outer.push(lateral_row.clone());
            }
            children.push(self.describe(input));
            self.outer.truncate(self.outer.len() - depth);
        });
        let estimates: Vec<Estimate> = children.iter().map(|child| child.estimate).collect();
        let mut shape = node(plan, self.around());
        if let PlanNode::Scan { relation, .. } = &plan.node
            && let Some(instant) = self.as_of(&**relation)
        {
            shape.properties.insert(0, ("As Of", PropertyValue::Text(instant)));
        }
        shape.properties.extend(self.search(plan));
        if shape.node_type == "Hash Join"
            && let Some(hashed) = children.pop()
        {
            children.push(hash(hashed));
        }
        let (estimate, actual) = (Estimate::of(plan, &estimates), self.actual(plan));
        ExplainNode { shape, estimate, actual, children, ..ExplainNode::default() }
    }

    /// Describes the filter or projection `plan` by merging it into the node of its `input`. That node gets the
    /// estimate and statistics of `plan`.
    fn over(&mut self, plan: &Plan, input: &Plan) -> ExplainNode {
        let mut described = self.describe(input);
        described.estimate = Estimate::of(plan, &[described.estimate]);
        if let Some(actual) = self.actual(plan) {
            let before = described.actual.map_or(0, |below| below.rows);
            if matches!(plan.node, PlanNode::Filter { .. }) && actual.loops > 0 {
                described.removed = Some(before.saturating_sub(actual.rows));
            }
            described.actual = Some(actual);
        }
        described
    }

    /// Describes the body of a `WITH`, listing the CTEs before its inputs.
    fn with(
        &mut self,
        plan: &Plan,
        ctes: &[(usize, std::sync::Arc<Plan>)],
        body: &Plan,
    ) -> ExplainNode {
        let mut children: Vec<ExplainNode> = Vec::new();
        for (number, cte) in ctes {
            let mut child = self.describe(cte);
            let name = references::cte_name(plan, *number).unwrap_or_default();
            child.label = Some(format!("CTE {name}"));
            children.push(child);
        }
        let mut described = self.describe(body);
        let mut estimates: Vec<Estimate> = children.iter().map(|child| child.estimate).collect();
        estimates.push(described.estimate);
        described.estimate = Estimate::of(plan, &estimates);
        children.append(&mut described.children);
        described.children = children;
        described
    }

    fn subquery(&mut self, subquery: &Subquery, row: &[String]) -> ExplainNode {
        self.subplans += 1;
        let number = self.subplans;
        let correlated = !references::outer_references(&subquery.plan).is_empty();
        let label = if correlated || matches!(subquery.kind, SubqueryKind::Quantified { .. }) {
            format!("SubPlan {number}")
        } else {
            format!("InitPlan {number} (returns ${})", number - 1)
        };
        self.outer.push(row.to_vec());
        let mut child = self.describe(&subquery.plan);
        self.outer.pop();
        child.label = Some(label);
        child
    }

    fn is_cancelled(&self) -> bool {
        self.context.is_some_and(|context| context.eval.cancel.check().is_err())
    }

    fn around(&self) -> NameContext<'_> {
        let parameters = self.context.map_or(&[][..], |context| &context.parameters);
        NameContext { aliases: self.aliases, outer: &self.outer, parameters }
    }

    fn actual(&self, plan: &Plan) -> Option<Actual> {
        Some(self.analysis?.find(plan).map_or_default(|counters| Actual {
            loops: counters.loops(),
            rows: counters.rows_per_loop(),
            milliseconds: self.options.timing.then(|| counters.milliseconds_per_loop()),
        }))
    }

    /// Describes how an executed scan has searched the packed copy of its table, if it has.
    fn search(&self, plan: &Plan) -> Vec<Property> {
        let counters = self.analysis.and_then(|analysis| analysis.find(plan));
        let Some((counters, search)) = counters.and_then(|it| Some((it, it.search()?))) else {
            return Vec::new();
        };
        let mut indexes: Vec<String> =
            search.indexes.iter().map(|columns| format!("({})", columns.join(", "))).collect();
        if indexes.is_empty() {
            indexes.push("none".to_owned());
        }
        let examined = search.examined.div_ceil(counters.loops().max(1));
        vec![
            ("Cache Index", PropertyValue::List(indexes)),
            ("Cached Rows Examined", PropertyValue::Text(examined.to_string())),
        ]
    }

    /// Returns the formatted point in time of a time-travel scan, or `None` if the scan reads the current state.
    fn as_of(&self, relation: &dyn Relation) -> Option<String> {
        let instant = relation.instant();
        let timestamp = match (self.context, instant) {
            (Some(context), Some(instant)) => instant.timestamp(context).ok(),
            (Some(context), None) if relation.has_past() => context.snapshot.travel_time(),
            _ => None,
        };
        match (timestamp, self.context) {
            (Some(timestamp), Some(context)) => {
                let value = Datum::TimestampTz(match timestamp.0 {
                    u64::MAX => TIMESTAMP_INFINITY,
                    _ => timestamp.microseconds(),
                });
                Some(text::to_string(&value, PgType::TimestampTz, &context.eval.settings))
            }
            _ => {
                instant.map(|instant| expression(&instant.expression, &Names::none(self.around())))
            }
        }
    }
}

/// Wraps the right input of a hash join in a `Hash` node.
fn hash(input: ExplainNode) -> ExplainNode {
    ExplainNode {
        shape: NodeDescription::plain("Hash"),
        output: input.output.clone(),
        estimate: Estimate { startup: input.estimate.total, ..input.estimate },
        actual: input.actual.map(|actual| Actual {
            milliseconds: actual.milliseconds.map(|(_, all)| (all, all)),
            ..actual
        }),
        children: vec![input],
        ..ExplainNode::default()
    }
}
