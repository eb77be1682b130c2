//! Greedy ordering of inner joins. It starts with the smallest input, and avoids cross products wherever a predicate
//! connects two inputs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::budget::PlanningBudget;
use crate::optimize::copying::may_copy;
use crate::optimize::{estimate, pushdown};
use crate::plan::{Call, Expr, JoinKind, OutputColumn, Plan, PlanNode, references, walk};

/// The cost of one index lookup, in sequentially scanned rows.
pub(super) const LOOKUP_ROWS: f64 = 8.0;

/// A flattened tree of inner joins: its inputs and all predicates over them. Columns are numbered consecutively across
/// the inputs.
#[derive(Default)]
struct Graph {
    inputs: Vec<Plan>,
    /// The first column of each input.
    starts: Vec<usize>,
    width: usize,
    conditions: Vec<Expr>,
}

/// One input or a join of several, with the graph column behind each of its output columns.
struct Joined {
    plan: Plan,
    /// The number of the graph input that this plan started from, before other inputs were joined to it. It is only
    /// read while the plan is still that single input.
    input: usize,
    columns: Vec<usize>,
    rows: f64,
}

/// The predicates that reference several inputs. Each becomes ready once all but one of its inputs are joined.
struct SharedConditions {
    /// Each condition with the inputs that it needs and that are not joined yet. `None` once a join has taken the
    /// condition.
    conditions: Vec<Option<(BTreeSet<usize>, Expr)>>,
    /// For each input, the numbers of the conditions that need it.
    needing: Vec<Vec<usize>>,
    /// For each input, the numbers of the conditions that lack only this input.
    ready: Vec<BTreeSet<usize>>,
}

impl SharedConditions {
    fn new(inputs: usize) -> Self {
        let (needing, ready) = (vec![Vec::new(); inputs], vec![BTreeSet::new(); inputs]);
        Self { conditions: Vec::new(), needing, ready }
    }

    fn add(&mut self, needs: BTreeSet<usize>, condition: Expr) {
        for input in &needs {
            self.needing[*input].push(self.conditions.len());
        }
        self.conditions.push(Some((needs, condition)));
    }

    /// Returns the predicates that lack only `input`, and so can be evaluated once it is joined.
    fn connecting(&self, input: usize) -> Vec<&Expr> {
        let ready = self.ready[input].iter().filter_map(|number| self.conditions[*number].as_ref());
        ready.map(|(_, condition)| condition).collect()
    }

    /// Marks an input as joined and returns the predicates that this join must evaluate.
    fn join(&mut self, input: usize) -> Vec<Expr> {
        let mut decided = Vec::new();
        for number in std::mem::take(&mut self.needing[input]) {
            let Some((missing, _)) = &mut self.conditions[number] else { continue };
            missing.remove(&input);
            match (missing.first(), missing.len()) {
                (None, _) => decided.extend(self.conditions[number].take().map(|(_, it)| it)),
                (Some(last), 1) => _ = self.ready[*last].insert(number),
                _ => {}
            }
        }
        decided
    }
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
    let outputs = graph.flatten(plan);
    for mut condition in conditions {
        references::substitute(&mut condition, &outputs);
        graph.conditions.push(condition);
    }
    graph.spread_constants(budget);
    let (joined, rest) = graph.join(budget);
    let places = positions(&joined.columns);
    let place = |column: usize| places[column];
    let renumbered = |mut expr: Expr| {
        references::renumber(&mut expr, &place);
        expr
    };
    let rest = walk::conjunction(rest.into_iter().map(renumbered).collect());
    let outputs: Vec<Expr> = outputs.into_iter().map(renumbered).collect();
    let mut plan = joined.plan;
    if let Some(predicate) = rest {
        let columns = Arc::clone(&plan.columns);
        plan = Plan { node: PlanNode::Filter { input: Box::new(plan), predicate }, columns };
    }
    let in_place = |(place, output): (usize, &Expr)| matches!(output, Expr::Column(column, _) if *column == place);
    if outputs.len() == plan.columns.len() && outputs.iter().enumerate().all(in_place) {
        return Plan { node: plan.node, columns };
    }
    Plan { node: PlanNode::Project { input: Box::new(plan), expressions: outputs }, columns }
}

impl Graph {
    /// Adds the inputs and predicates of a join tree to the graph. Returns its output columns as expressions over the
    /// graph's columns.
    fn flatten(&mut self, plan: Plan) -> Vec<Expr> {
        match plan.node {
            PlanNode::Join { left, right, kind: JoinKind::Inner, on, lateral: false } => {
                let mut outputs = self.flatten(*left);
                outputs.extend(self.flatten(*right));
                for mut condition in on.map(walk::conjuncts).unwrap_or_default() {
                    references::substitute(&mut condition, &outputs);
                    self.conditions.push(condition);
                }
                outputs
            }
            PlanNode::Filter { input, predicate } if references::is_repeatable(&predicate) => {
                let outputs = self.flatten(*input);
                for mut condition in walk::conjuncts(predicate) {
                    references::substitute(&mut condition, &outputs);
                    self.conditions.push(condition);
                }
                outputs
            }
            PlanNode::Project { input, expressions } if only_picks(&expressions) => {
                let outputs = self.flatten(*input);
                let picked = expressions.into_iter().map(|mut expression| {
                    references::substitute(&mut expression, &outputs);
                    expression
                });
                picked.collect()
            }
            node => self.add(Plan { node, columns: plan.columns }),
        }
    }

    fn add(&mut self, plan: Plan) -> Vec<Expr> {
        let start = self.width;
        self.width += plan.columns.len();
        let outputs = plan
            .columns
            .iter()
            .enumerate()
            .map(|(place, column)| Expr::Column(start + place, column.ty))
            .collect();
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

    /// Propagates constants through equalities: `a = b AND a = 1` implies `b = 1`.
    fn spread_constants(&mut self, budget: &PlanningBudget) {
        let mut equalities: BTreeMap<usize, Vec<(&Call, usize)>> = BTreeMap::new();
        let mut constants: Vec<(usize, &Expr)> = Vec::new();
        for condition in &self.conditions {
            let Expr::Call(call) = condition else { continue };
            if !estimate::is_equality(condition) {
                continue;
            }
            match &*call.arguments {
                [Expr::Column(left, left_type), Expr::Column(right, right_type)]
                    if left_type == right_type =>
                {
                    equalities.entry(*left).or_default().push((call, *right));
                    equalities.entry(*right).or_default().push((call, *left));
                }
                [Expr::Column(column, ty), other] | [other, Expr::Column(column, ty)]
                    if other.ty() == *ty && references::is_row_independent(other) =>
                {
                    constants.push((*column, other));
                }
                _ => {}
            }
        }
        let mut known: BTreeSet<usize> = constants.iter().map(|(column, _)| *column).collect();
        let (mut next, mut implied) = (0, Vec::new());
        while let Some((column, constant)) = constants.get(next).copied() {
            next += 1;
            for (call, other) in equalities.remove(&column).unwrap_or_default() {
                if known.insert(other) && may_copy(constant, budget) {
                    let arguments = vec![Expr::Column(other, constant.ty()), constant.clone()];
                    implied.push(Expr::Call(Call { arguments, ..*call }));
                    constants.push((other, constant));
                }
            }
        }
        self.conditions.append(&mut implied);
    }

    /// Joins all inputs greedily. Also returns the volatile predicates, which must stay above the joins.
    fn join(mut self, budget: &PlanningBudget) -> (Joined, Vec<Expr>) {
        let (movable, rest): (Vec<Expr>, Vec<Expr>) =
            std::mem::take(&mut self.conditions).into_iter().partition(references::is_repeatable);
        let mut own: Vec<Vec<Expr>> = vec![Vec::new(); self.inputs.len()];
        let mut shared = SharedConditions::new(self.inputs.len());
        for condition in movable {
            let needs = self.needs(&condition);
            if needs.len() > 1 {
                shared.add(needs, condition);
            } else {
                own[needs.first().copied().unwrap_or(0)].push(condition);
            }
        }
        let inputs = std::mem::take(&mut self.inputs);
        let mut waiting: Vec<Joined> = Vec::with_capacity(inputs.len());
        for (number, (input, mut conditions)) in inputs.into_iter().zip(own).enumerate() {
            let start = self.starts[number];
            for condition in &mut conditions {
                references::renumber(condition, &|column| column - start);
            }
            let plan = pushdown::push(input, conditions, budget);
            let columns = (start..start + plan.columns.len()).collect();
            let rows = estimate::rows(&plan);
            waiting.push(Joined { plan, input: number, columns, rows });
        }
        let mut joined = waiting.remove(smallest(&waiting));
        shared.join(joined.input);
        while !waiting.is_empty() {
            let next =
                if budget.is_interrupted() { 0 } else { best_next(&joined, &waiting, &shared) };
            let next = waiting.remove(next);
            let conditions = shared.join(next.input);
            joined = joined.with(next, conditions);
        }
        (joined, rest)
    }
}

/// Returns whether a projection only selects columns, so that it can be flattened.
fn only_picks(expressions: &[Expr]) -> bool {
    expressions.iter().all(|expr| matches!(expr, Expr::Column(..)))
}

fn smallest(waiting: &[Joined]) -> usize {
    let best =
        waiting.iter().enumerate().min_by(|(_, left), (_, right)| left.rows.total_cmp(&right.rows));
    best.map_or(0, |(place, _)| place)
}

/// Picks the next input to join. It prefers inputs that a predicate connects, and among those the smallest estimated
/// result.
fn best_next(joined: &Joined, waiting: &[Joined], shared: &SharedConditions) -> usize {
    let cost = |candidate: &Joined| {
        let conditions = shared.connecting(candidate.input);
        let connected = !conditions.is_empty();
        (!connected, joined_rows(joined, candidate, &conditions))
    };
    let costs: Vec<(bool, f64)> = waiting.iter().map(cost).collect();
    let best = costs
        .iter()
        .enumerate()
        .min_by(|(_, left), (_, right)| left.0.cmp(&right.0).then(left.1.total_cmp(&right.1)));
    best.map_or(0, |(place, _)| place)
}

/// Returns the positions in `input`'s output of the columns that appear in equality predicates.
fn keys_of(input: &Joined, conditions: &[&Expr]) -> Vec<usize> {
    let mut keys = Vec::new();
    for condition in conditions {
        let Expr::Call(call) = condition else { continue };
        if !estimate::is_equality(condition) {
            continue;
        }
        for argument in &call.arguments {
            if let Expr::Column(column, _) = argument
                && let Some(place) = input.columns.iter().position(|it| it == column)
            {
                keys.push(place);
            }
        }
    }
    keys
}

/// Estimates the rows per index lookup into `input`. Returns `None` if no index matches the join keys.
fn lookup_rows(input: &Joined, conditions: &[&Expr]) -> Option<f64> {
    let PlanNode::Scan { relation, columns, .. } = &input.plan.node else { return None };
    let keys = keys_of(input, conditions).into_iter().filter_map(|key| columns.get(key).copied());
    let (index, prefix) = estimate::best_index(relation.schema(), &keys.collect::<Vec<_>>())?;
    Some(estimate::keyed(&**relation, index, prefix))
}

fn joined_rows(left: &Joined, right: &Joined, conditions: &[&Expr]) -> f64 {
    if let Some(found) = lookup_rows(right, conditions) {
        let PlanNode::Scan { relation, .. } = &right.plan.node else { return left.rows };
        // Scale the matches by the selectivity of the input's own filter.
        return (left.rows * found * right.rows / estimate::total(&**relation)).max(1.0);
    }
    let on = conditions.first().copied();
    let on = conditions.iter().copied().find(|condition| estimate::is_equality(condition)).or(on);
    estimate::join(left.rows, right.rows, JoinKind::Inner, on, false)
}

impl Joined {
    /// Joins `next` to this plan, placing the side to look up or hash on the right.
    fn with(self, next: Self, mut on: Vec<Expr>) -> Self {
        let conditions: Vec<&Expr> = on.iter().collect();
        let rows = joined_rows(&self, &next, &conditions);
        let cheap_lookup = |left: &Self, right: &Self| {
            let table = match &right.plan.node {
                PlanNode::Scan { relation, .. } => estimate::total(&**relation),
                _ => return false,
            };
            lookup_rows(right, &conditions)
                .is_some_and(|found| left.rows * LOOKUP_ROWS * found.max(1.0) < table)
        };
        let next_goes_left =
            !cheap_lookup(&self, &next) && (cheap_lookup(&next, &self) || next.rows > self.rows);
        let input = self.input;
        let (left, right) = if next_goes_left { (next, self) } else { (self, next) };
        let mut columns = left.columns;
        columns.extend(right.columns);
        let places = positions(&columns);
        for condition in &mut on {
            references::renumber(condition, &|column| places[column]);
        }
        let outputs: Vec<OutputColumn> =
            left.plan.columns.iter().chain(right.plan.columns.iter()).cloned().collect();
        let node = PlanNode::Join {
            left: Box::new(left.plan),
            right: Box::new(right.plan),
            kind: JoinKind::Inner,
            on: walk::conjunction(on),
            lateral: false,
        };
        Self { plan: Plan::new(node, outputs), input, columns, rows }
    }
}
