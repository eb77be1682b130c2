//! Orders inner joins by cost.
//!
//! The search is greedy: it repeatedly adds the input that is cheapest to join, and avoids cross products wherever a
//! predicate connects two inputs. For a few inputs, it tries each of them as the first.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::estimate::{
    self, ColumnEstimate, Estimate, JoinEstimate, OuterRows, cost, lateral_conditions,
    lookups_cost, scan_lookup,
};
use super::lateral::Side;
use super::{histories, pushdown, sargable, shape, simplify, transitive};
use crate::budget::PlanningBudget;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references, walk};

/// The most inputs for which each is tried as the first. With more, the smallest one is first.
const ALL_STARTS_INPUTS_MAX: usize = 6;

/// The most inputs whose costs are compared at each step. They are the smallest connected ones.
const CANDIDATES_MAX: usize = 4;

/// The most inputs for which one `OR` yields conditions.
const OR_INPUTS_MAX: usize = 16;

/// The work of estimating one step, in the nodes that a brief [`PlanningBudget`] counts.
const STEP_WORK: usize = 32;

/// A later order replaces an earlier one only if it costs less than this share, so that ties keep the smallest input
/// first.
const IMPROVEMENT: f64 = 0.95;

/// A flattened tree of inner joins: its inputs and all predicates over them. Columns are numbered consecutively across
/// the inputs.
#[derive(Default)]
struct Graph {
    inputs: Vec<Plan>,
    /// The first column of each input.
    starts: Vec<usize>,
    width: usize,
    conditions: Vec<Expr>,
    has_join: bool,
}

/// An input of the graph, with its own predicates pushed into it.
struct Input {
    plan: Plan,
    estimate: Estimate,
    /// The graph's number for its first column.
    start: usize,
    /// The positions of the shared predicates that refer to it.
    conditions: Vec<usize>,
}

/// The inputs and the predicates that refer to several of them.
struct Search {
    inputs: Vec<Input>,
    /// Each shared predicate with the inputs that it refers to.
    conditions: Vec<(Expr, BTreeSet<usize>)>,
    /// The estimates for all columns of the graph.
    columns: Vec<ColumnEstimate>,
}

/// The addition of one input to those that are already joined.
struct Step {
    input: usize,
    /// The positions of the shared predicates that this join evaluates.
    conditions: Vec<usize>,
    /// Whether the input becomes the left side, so that the joined inputs are hashed.
    goes_left: bool,
    rows: f64,
    cost: f64,
}

/// A join of inputs, with the graph column behind each of its output columns.
struct Joined {
    plan: Plan,
    columns: Vec<usize>,
}

/// For each column of the graph, its position among `columns`. The entries of columns that are not listed are
/// meaningless.
fn positions(columns: &[usize]) -> Vec<usize> {
    let mut positions = vec![0; columns.iter().max().map_or(0, |last| last + 1)];
    for (position, column) in columns.iter().enumerate() {
        positions[*column] = position;
    }
    positions
}

/// Reorders an inner join and the inner joins directly below it. `conditions` are additional predicates over its
/// output.
pub(super) fn order(plan: Plan, conditions: Vec<Expr>, budget: &PlanningBudget) -> Plan {
    let columns = Arc::clone(&plan.columns);
    let mut graph = Graph::default();
    let outputs = graph.flatten(plan, budget);
    graph.conditions.extend(substituted(conditions, &outputs));
    simplify::sort(&mut graph.conditions);
    graph.derive_conditions(budget);
    let (joined, rest) = graph.join(budget);
    let places = positions(&joined.columns);
    let place = |column: usize| places[column];
    let renumbered = |mut expr: Expr| {
        references::renumber(&mut expr, &place);
        expr
    };
    let outputs: Vec<Expr> = outputs.into_iter().map(renumbered).collect();
    let plan = shape::filter(joined.plan, rest.into_iter().map(renumbered).collect());
    if shape::is_identity(&outputs, &plan) {
        return Plan { node: plan.node, columns };
    }
    plan.project(outputs, columns)
}

impl Graph {
    /// Adds the inputs and predicates of a join tree to the graph. Returns its output columns as expressions over the
    /// graph's columns.
    fn flatten(&mut self, plan: Plan, budget: &PlanningBudget) -> Vec<Expr> {
        match plan.node {
            PlanNode::Join { left, right, kind: JoinKind::Inner, on, lateral: false }
                if self.admits_join(plan.columns.len(), budget) =>
            {
                let mut outputs = self.flatten(*left, budget);
                outputs.extend(self.flatten(*right, budget));
                self.conditions.extend(substituted(on.map_or_default(walk::conjuncts), &outputs));
                outputs
            }
            PlanNode::Filter { input, predicate } if references::is_repeatable(&predicate) => {
                let outputs = self.flatten(*input, budget);
                self.conditions.extend(substituted(walk::conjuncts(predicate), &outputs));
                outputs
            }
            PlanNode::Project { input, expressions } if only_picks(&expressions) => {
                substituted(expressions, &self.flatten(*input, budget))
            }
            node => self.add(Plan { node, columns: plan.columns }),
        }
    }

    /// Returns whether another join with `width` columns may be reordered with those of the graph. Each reordered join
    /// lists the columns of all earlier inputs, so their memory grows quadratically. Joins beyond the budget are ordered
    /// among themselves.
    fn admits_join(&mut self, width: usize, budget: &PlanningBudget) -> bool {
        !std::mem::replace(&mut self.has_join, true) || budget.allows_copy(self.width.max(width))
    }

    fn add(&mut self, plan: Plan) -> Vec<Expr> {
        let start = self.width;
        self.width += plan.columns.len();
        let outputs =
            (start..).zip(&*plan.columns).map(|(at, it)| Expr::Column(at, it.ty)).collect();
        self.starts.push(start);
        self.inputs.push(plan);
        outputs
    }

    /// Returns the inputs that a predicate references.
    fn needs(&self, condition: &Expr) -> BTreeSet<usize> {
        references::columns(condition).into_iter().map(|column| self.input_of(column)).collect()
    }

    fn input_of(&self, column: usize) -> usize {
        // Inputs without columns share their start with the next one.
        self.starts.partition_point(|start| *start <= column) - 1
    }

    /// Adds the restrictions that follow from the predicates and from those within the inputs.
    fn derive_conditions(&mut self, budget: &PlanningBudget) {
        let mut of_inputs = Vec::new();
        for condition in self.conditions.iter().filter(|it| matches!(it, Expr::Or(_))) {
            for input in self.needs(condition).into_iter().take(OR_INPUTS_MAX) {
                let is_own = |column: usize| self.input_of(column) == input;
                of_inputs.extend(sargable::of_join_input(condition, &is_own, budget));
            }
        }
        self.conditions.append(&mut of_inputs);
        let known = || {
            let inputs = self.inputs.iter().zip(&self.starts);
            inputs.flat_map(|(input, start)| transitive::restrictions_of(input, *start)).collect()
        };
        let mut derived = transitive::derive(&self.conditions, known, budget);
        self.conditions.append(&mut derived);
    }

    /// Joins all inputs. Also returns the volatile and the false predicates, which must stay above the joins.
    fn join(mut self, budget: &PlanningBudget) -> (Joined, Vec<Expr>) {
        let (movable, rest): (Vec<Expr>, Vec<Expr>) = std::mem::take(&mut self.conditions)
            .into_iter()
            .partition(|it| references::is_repeatable(it) && !it.is_never_true());
        let mut own: Vec<(Vec<Expr>, Vec<usize>)> = vec![Default::default(); self.inputs.len()];
        let mut search = Search { inputs: Vec::new(), conditions: Vec::new(), columns: Vec::new() };
        for condition in movable {
            let needs = self.needs(&condition);
            if needs.len() > 1 {
                for input in &needs {
                    own[*input].1.push(search.conditions.len());
                }
                search.conditions.push((condition, needs));
            } else {
                own[needs.first().copied().unwrap_or(0)].0.push(condition);
            }
        }
        for ((input, start), (mut conditions, shared)) in
            self.inputs.into_iter().zip(self.starts).zip(own)
        {
            for condition in &mut conditions {
                references::renumber(condition, &|column| column - start);
            }
            let plan = pushdown::push(input, conditions, budget);
            let estimate = estimate::of(&plan, OuterRows::NONE);
            search.columns.extend_from_slice(&estimate.columns);
            search.inputs.push(Input { plan, estimate, start, conditions: shared });
        }
        let steps = search.cheapest_order(budget);
        (search.build(steps), rest)
    }
}

/// Replaces the column references of `expressions` with `columns`.
fn substituted(mut expressions: Vec<Expr>, columns: &[Expr]) -> Vec<Expr> {
    for expression in &mut expressions {
        references::substitute(expression, columns);
    }
    expressions
}

/// Returns whether a projection only selects columns, so that it can be flattened.
fn only_picks(expressions: &[Expr]) -> bool {
    expressions.iter().all(|expr| matches!(expr, Expr::Column(..)))
}

impl Search {
    fn cheapest_order(&self, budget: &PlanningBudget) -> Vec<Step> {
        let mut by_size: Vec<usize> = (0..self.inputs.len()).collect();
        let rows = |input: &usize| self.inputs[*input].estimate.rows.max(1.0);
        by_size.sort_by(|left, right| rows(left).total_cmp(&rows(right)));
        let starts = if by_size.len() <= ALL_STARTS_INPUTS_MAX { by_size.len() } else { 1 };
        budget.note_work(starts * by_size.len() * CANDIDATES_MAX * STEP_WORK);
        let cost = |steps: &[Step]| steps.iter().map(|step| step.cost).sum::<f64>();
        let orders = (0..starts).map(|first| self.order_from(first, by_size.clone(), budget));

        // The cautious cost of a history would hide the difference between two orders that both scan it.
        let histories = self.inputs.iter().filter(|it| histories::replays_objects(&it.plan));
        let replays: f64 = histories.map(|it| it.estimate.cost).sum();
        let best = orders.reduce(|best, next| {
            let shared = replays.min(cost(&next));
            if cost(&next) - shared < (cost(&best) - shared) * IMPROVEMENT { next } else { best }
        });
        best.unwrap_or_default()
    }

    /// Orders the `waiting` inputs, which are sorted by size, starting with the one at position `first`.
    fn order_from(
        &self,
        first: usize,
        mut waiting: Vec<usize>,
        budget: &PlanningBudget,
    ) -> Vec<Step> {
        let input = waiting.remove(first);
        let Estimate { rows, cost, .. } = self.inputs[input].estimate;
        let mut steps = vec![Step { input, conditions: Vec::new(), goes_left: false, rows, cost }];
        let mut is_joined = vec![false; self.inputs.len()];
        while let Some(smallest) = waiting.first().copied() {
            let Step { input: last, rows, .. } = steps[steps.len() - 1];
            is_joined[last] = true;
            let connecting = |input: usize| -> Vec<usize> {
                let is_ready = |it: &usize| {
                    self.conditions[*it].1.iter().all(|it| *it == input || is_joined[*it])
                };
                self.inputs[input].conditions.iter().copied().filter(is_ready).collect()
            };
            let candidates = waiting.iter().map(|input| (*input, connecting(*input)));
            let candidates = candidates.filter(|(_, conditions)| !conditions.is_empty());
            let candidates =
                candidates.take(if budget.is_interrupted() { 1 } else { CANDIDATES_MAX });
            // Later joins must process the rows of this one, so each of them counts like a lookup.
            let weight = |step: &Step| step.cost + step.rows * cost::KEY_LOOKUP;
            let step = candidates
                .map(|(input, conditions)| self.step(rows, input, conditions))
                .min_by(|left, right| weight(left).total_cmp(&weight(right)))
                .unwrap_or_else(|| self.step(rows, smallest, Vec::new()));
            waiting.retain(|input| *input != step.input);
            steps.push(step);
        }
        steps
    }

    /// Estimates the cheapest way to join an input to `rows` rows.
    fn step(&self, rows: f64, input: usize, conditions: Vec<usize>) -> Step {
        let Input { plan, estimate, start, .. } = &self.inputs[input];
        let own = *start..start + plan.columns.len();
        let side =
            |it: usize| if own.contains(&it) { Side::Inner(it - start) } else { Side::Outer(it) };
        let lateral =
            lateral_conditions(conditions.iter().map(|it| &self.conditions[*it].0), &side);
        let outer = OuterRows { rows: rows.max(1.0), columns: &self.columns };
        let join = JoinEstimate::new(outer, estimate, &lateral);
        let is_larger = estimate.rows.max(1.0) > outer.rows;
        // Hashing the smaller side saves the difference in insertions.
        let hash = join.hash_cost(rows)
            - (estimate.rows - rows).max(0.0) * (cost::HASH_INSERT - cost::HASH_PROBE);
        let lookup =
            scan_lookup(outer, plan, &lateral).map(|it| lookups_cost(JoinKind::Inner, rows, &it));
        let lookup = lookup.filter(|cost| *cost < hash);
        let (goes_left, cost) = lookup.map_or((is_larger, hash), |cost| (false, cost));
        Step {
            input,
            conditions,
            goes_left,
            rows: (rows * join.matches).min(estimate::ESTIMATE_MAX),
            cost,
        }
    }

    fn build(mut self, steps: Vec<Step>) -> Joined {
        let mut joined: Option<Joined> = None;
        for Step { input, conditions, goes_left, .. } in steps {
            let Input { plan, start, .. } = &mut self.inputs[input];
            let next = Joined {
                columns: (*start..*start + plan.columns.len()).collect(),
                plan: plan.take(),
            };
            let take =
                |it: usize| std::mem::replace(&mut self.conditions[it].0, Expr::And(Vec::new()));
            let on = conditions.into_iter().map(take).collect();
            joined = Some(match joined {
                None => next,
                Some(joined) if goes_left => next.with(joined, on),
                Some(joined) => joined.with(next, on),
            });
        }
        joined.expect("a join has inputs")
    }
}

impl Joined {
    fn with(self, right: Self, mut on: Vec<Expr>) -> Self {
        let mut columns = self.columns;
        columns.extend(right.columns);
        let places = positions(&columns);
        for condition in &mut on {
            references::renumber(condition, &|column| places[column]);
        }
        let plan =
            shape::join(self.plan, right.plan, JoinKind::Inner, walk::conjunction(on), false);
        Self { plan, columns }
    }
}
