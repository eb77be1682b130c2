//! Propagates restrictions through the comparisons between columns.
//!
//! `a = b AND a IN (1, 2)` implies `b IN (1, 2)`, and `b >= a + '1 hour' AND a >= x` implies a lower bound on `b`. Such
//! conditions let each input of a join discard rows before the join compares them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rotabase_values::functions::bounds::End;

use super::copying::may_copy;
use super::monotone::{Link, inclusive};
use super::predicate::{Compared, Restriction, Test, compare, ends};
use super::sargable;
use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::Comparison;
use crate::plan::equality::same;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references, walk};

/// The most restrictions that one join propagates.
const ORIGINS_MAX: usize = 64;

/// The most restrictions that one join gains.
const DERIVED_MAX: usize = 1024;

/// How many plan levels below a join are searched for restrictions.
const SEARCH_DEPTH_MAX: usize = 24;

/// Returns the new restrictions that follow from `conditions` and from the restrictions that `known` returns. All are
/// over the same row. `known` is called only if the conditions link any columns.
pub(super) fn derive(
    conditions: &[Expr],
    known: impl FnOnce() -> Vec<Expr>,
    budget: &PlanningBudget,
) -> Vec<Expr> {
    let mut links: BTreeMap<usize, Vec<Link<'_>>> = BTreeMap::new();
    for link in conditions.iter().filter_map(Compared::of).flat_map(Link::all) {
        if let Some(source) = link.source.column() {
            links.entry(source).or_default().push(link);
        }
    }
    if links.is_empty() {
        return Vec::new();
    }
    let mut origins = known();
    add_restrictions(conditions, &mut origins);
    origins.retain(|it| Restriction::of(it).is_some_and(|it| links.contains_key(&it.column)));
    origins.truncate(ORIGINS_MAX);
    let mut derived: Vec<Expr> = Vec::new();
    for origin in &origins {
        for found in spread(origin, &links, budget) {
            if derived.len() < DERIVED_MAX
                && !origins.iter().chain(&derived).any(|it| same(it, &found))
            {
                derived.push(found);
            }
        }
    }
    derived
}

/// Follows the links from one restriction. Each column gets at most one restriction at each end, which ends cycles.
fn spread(
    origin: &Expr,
    links: &BTreeMap<usize, Vec<Link<'_>>>,
    budget: &PlanningBudget,
) -> Vec<Expr> {
    let Some(start) = Restriction::of(origin) else { return Vec::new() };
    let mut reached = BTreeSet::from([(start.column, End::Lower), (start.column, End::Upper)]);
    let (mut pending, mut found) = (VecDeque::from([origin.clone()]), Vec::new());
    while let Some(condition) = pending.pop_front() {
        let Some(restriction) = Restriction::of(&condition) else { continue };
        for link in links.get(&restriction.column).into_iter().flatten() {
            for implied in through(link, &condition, restriction) {
                let Some(it) = Restriction::of(&implied) else { continue };
                let ends = match it.test {
                    Test::Compared(comparison, _) => ends(comparison),
                    Test::OneOf(_) | Test::AnyOf(_) => ends(Comparison::Equal),
                };
                let before = reached.len();
                reached.extend(ends.iter().map(|end| (it.column, *end)));
                if reached.len() > before && may_copy(&implied, budget) {
                    pending.push_back(implied.clone());
                    found.push(implied);
                }
            }
        }
    }
    found
}

/// Returns the conditions on a link's target that follow from a restriction of its source.
fn through(link: &Link<'_>, condition: &Expr, restriction: Restriction<'_>) -> Vec<Expr> {
    let Some(target) = link.target.column() else { return Vec::new() };
    if link.source.base.ty() != restriction.ty {
        return Vec::new();
    }
    if link.comparison == Comparison::Equal && link.is_direct() {
        let mut copy = condition.clone();
        references::renumber(&mut copy, &|_| target);
        return Vec::from_iter((link.target.base.ty() == restriction.ty).then_some(copy));
    }
    match restriction.test {
        Test::Compared(Comparison::Equal, value) => link.given_value(value),
        Test::Compared(comparison, value) => ends(comparison)
            .iter()
            .filter_map(|end| link.given_bound(*end, inclusive(comparison, *end, value.clone())))
            .collect(),
        Test::OneOf(_) | Test::AnyOf(_) => Vec::new(),
    }
}

/// Adds the restrictions among and implied by `conditions` to `out`, except those with a subquery.
fn add_restrictions<'e>(conditions: impl IntoIterator<Item = &'e Expr>, out: &mut Vec<Expr>) {
    let examined = conditions.into_iter().take(DERIVED_MAX);
    out.extend(sargable::restrictions(examined.filter(|it| !references::has_subquery(it))));
}

/// Returns restrictions that hold for all rows of a plan, with its columns numbered from `start`.
pub(super) fn restrictions_of(plan: &Plan, start: usize) -> Vec<Expr> {
    numbered_from(start, search(plan, SEARCH_DEPTH_MAX))
}

fn numbered_from(start: usize, mut conditions: Vec<Expr>) -> Vec<Expr> {
    for condition in &mut conditions {
        references::renumber(condition, &|column| column + start);
    }
    conditions
}

fn search(plan: &Plan, depth: usize) -> Vec<Expr> {
    let Some(depth) = depth.checked_sub(1) else { return Vec::new() };
    let mut found = Vec::new();
    match &plan.node {
        PlanNode::Scan { filter: Some(filter), .. } => {
            add_restrictions(walk::conjuncts_of(filter), &mut found);
        }
        PlanNode::Filter { input, predicate } => {
            found = search(input, depth);
            add_restrictions(walk::conjuncts_of(predicate), &mut found);
        }
        PlanNode::Project { input, expressions } => {
            found = computed(search(input, depth), expressions);
        }
        PlanNode::Aggregate { input, group, grouping_sets, .. } if grouping_sets.len() == 1 => {
            found = computed(search(input, depth), group);
        }
        PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::Distinct { input, .. }
        | PlanNode::Window { input, .. }
        | PlanNode::With { body: input, .. } => found = search(input, depth),
        PlanNode::Join { left, right, kind, lateral, .. } => {
            if !matches!(kind, JoinKind::Right | JoinKind::Full) {
                found = search(left, depth);
            }
            if *kind == JoinKind::Inner && !lateral {
                found.extend(numbered_from(left.columns.len(), search(right, depth)));
            }
        }
        _ => {}
    }
    found.truncate(ORIGINS_MAX);
    found
}

/// Returns the restrictions of computed columns: the input's for a column that is passed through, and an equality for
/// one that does not depend on the row.
fn computed(of_input: Vec<Expr>, expressions: &[Expr]) -> Vec<Expr> {
    let mut found = Vec::new();
    for mut condition in of_input {
        let Some(Restriction { column, ty, .. }) = Restriction::of(&condition) else { continue };
        let is_copy = |it: &Expr| references::column_at(it, 0) == Some((column, ty));
        if let Some(position) = expressions.iter().position(is_copy) {
            references::renumber(&mut condition, &|_| position);
            found.push(condition);
        }
    }
    // Only leaves are copied. Any other expression could raise an error that the plan would never reach.
    for (position, value) in expressions.iter().enumerate().take(ORIGINS_MAX) {
        if matches!(value, Expr::Literal(..) | Expr::Parameter(..)) {
            found.extend(compare(
                Expr::Column(position, value.ty()),
                Comparison::Equal,
                value.clone(),
            ));
        }
    }
    found
}
