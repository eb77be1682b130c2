//! Estimates scans and compares their access paths.

use std::sync::Arc;

use super::columns::{ColumnEstimate, total};
use super::cost;
use super::selectivity::{OuterRows, restrict};
use super::values::array_length;
use crate::exec::expression::comparison::Comparison;
use crate::optimize::index_choice::{self, Choice};
use crate::optimize::predicate::{compare, operator, truth};
use crate::plan::{Expr, ScanAccess, references};
use crate::relation::Relation;

/// The estimated output of a plan, and the cost of producing it.
#[derive(Clone)]
pub(in crate::optimize) struct Estimate {
    /// The number of rows. It is below 1 if the plan often returns nothing.
    pub(in crate::optimize) rows: f64,
    /// The cost before the first row.
    pub(in crate::optimize) startup: f64,
    /// The cost of all rows, in the unit of [`cost`].
    pub(in crate::optimize) cost: f64,
    pub(in crate::optimize) columns: Vec<ColumnEstimate>,
}

impl Estimate {
    /// Returns these rows as the enclosing rows of another plan.
    pub(in crate::optimize) fn as_outer(&self) -> OuterRows<'_> {
        OuterRows { rows: self.rows.max(1.0), columns: &self.columns }
    }

    /// Returns the cost of the first `rows` rows.
    pub(in crate::optimize) fn cost_of(&self, rows: f64) -> f64 {
        self.startup + (self.cost - self.startup) * (rows / self.rows.max(1.0)).min(1.0)
    }
}

/// A scan of some columns of a relation.
#[derive(Clone, Copy)]
pub(in crate::optimize) struct Scan<'p> {
    pub(in crate::optimize) relation: &'p Arc<dyn Relation>,
    pub(in crate::optimize) columns: &'p [usize],
}

impl Scan<'_> {
    /// Estimates the scan with a filter, assuming the cheapest access path.
    pub(super) fn estimate(self, conditions: &[Expr], outer: OuterRows<'_>) -> Estimate {
        let all = total(&**self.relation);
        let mut columns = ColumnEstimate::of_table(self.relation, self.columns);
        let choices = index_choice::candidates(&**self.relation, self.columns, conditions);
        if let Some(key) = choices.iter().find(|choice| choice.is_key) {
            // The other conditions need no statistics, because they apply to one row.
            restrict(&mut columns, all, key.conditions(conditions), outer);
            let rows = if key.used.len() == conditions.len() { 1.0 } else { 0.5 };
            return Estimate { rows, startup: cost::KEY_LOOKUP, cost: cost::KEY_LOOKUP, columns };
        }
        let selectivity = restrict(&mut columns, all, conditions, outer);
        let rows = all * selectivity.all;
        if self.replays_objects() {
            let cost = self.replay_cost(&choices, conditions, outer);
            return Estimate { rows, startup: cost::INDEX_SEEK, cost, columns };
        }

        let (mut startup, mut cost) = (cost::INDEX_SEEK, cost::INDEX_SEEK + all * cost::TABLE_ROW);
        if self.relation.keeps_columns(self.columns) {
            let search =
                (selectivity.best_columns * cost::COLUMNS_CANDIDATE).min(cost::COLUMNS_ROW);
            startup = cost::COLUMNS_START;
            cost = startup + all * search + rows * cost::COLUMNS_OUTPUT;
            cost += all * selectivity.computed * (cost::COLUMNS_OUTPUT + cost::EVALUATION);
        }
        for choice in &choices {
            startup = startup.min(cost::INDEX_SEEK);
            cost = cost.min(self.index_cost(choice, conditions, outer));
        }
        Estimate { rows, startup, cost, columns }
    }

    /// Whether the relation is the history of legs, rotations, airplanes or airports.
    pub(in crate::optimize) fn replays_objects(self) -> bool {
        self.relation.is_history() && !self.relation.schema().indexes.iter().any(|it| it.primary)
    }

    /// Whether an access looks up values of the relation's first column, which in a history names the object.
    pub(in crate::optimize) fn finds_objects(self, access: &ScanAccess) -> bool {
        let (ScanAccess::Index { index, .. } | ScanAccess::IndexAny { index, .. }) = access else {
            return false;
        };
        !index_choice::is_range(access) && self.relation.schema().indexes[*index].columns[0] == 0
    }

    /// Returns the cost of the cheapest access to the history of objects.
    ///
    /// A fixed time range or transaction can contain an import, so it costs as much as the whole history. A join that
    /// looks up objects without such a condition then also does so with it. If the condition selects few events, those
    /// lookups stay cheap, because they skip the objects without such an event.
    fn replay_cost(self, choices: &[Choice], conditions: &[Expr], outer: OuterRows<'_>) -> f64 {
        let is_narrow = |choice: &&Choice| {
            self.finds_objects(&choice.access)
                || matches!(choice.access, ScanAccess::IndexAny { .. })
                || choice.conditions(conditions).any(references::uses_enclosing_row)
        };
        let costs =
            choices.iter().filter(is_narrow).map(|it| self.index_cost(it, conditions, outer));
        costs.fold(cost::INDEX_SEEK + total(&**self.relation) * cost::HISTORY_ROW, f64::min)
    }

    /// Returns the cheapest index access for a filter, if any index applies.
    pub(in crate::optimize) fn best_index(self, conditions: &[Expr]) -> Option<Choice> {
        let choice = self.cheapest_index(conditions)?;
        if !self.replays_objects() || index_choice::is_range(&choice.access) {
            return Some(choice);
        }

        // Only the first key may come from the enclosing row, so that all rows with that key share one cached replay.
        let mut usable = conditions.to_vec();
        for (position, condition) in usable.iter_mut().enumerate() {
            if position != choice.used[0] && references::uses_enclosing_row(condition) {
                *condition = truth(true);
            }
        }
        self.cheapest_index(&usable)
    }

    fn cheapest_index(self, conditions: &[Expr]) -> Option<Choice> {
        let mut choices = index_choice::candidates(&**self.relation, self.columns, conditions);
        // The best match comes first. It wins ties, and a complete key needs no comparison.
        if choices.len() < 2 || choices[0].is_key {
            choices.truncate(1);
            return choices.pop();
        }
        // An aggregate has few events, whereas a shard or a time range can have any number.
        let is_stream = |choice: &Choice| index_choice::is_stream(&**self.relation, &choice.access);
        if let Some(position) = choices.iter().position(is_stream) {
            return Some(choices.swap_remove(position));
        }
        // A transaction records the keys that it looks up, including missing ones. Which transactions conflict must
        // not depend on statistics.
        if let Some(position) = self.tracked_lookup(&choices) {
            return Some(choices.swap_remove(position));
        }
        // A history has no statistics. The rows of an object are few, whereas a change or a time range can have any size.
        if self.relation.is_history()
            && let Some(position) = choices.iter().position(|it| self.finds_objects(&it.access))
        {
            return Some(choices.swap_remove(position));
        }

        let costs =
            choices.into_iter().map(|it| (self.index_cost(&it, conditions, OuterRows::NONE), it));
        // A worse match must be clearly cheaper, because the estimates are rough.
        let best = costs.reduce(|best, next| if next.0 * 2.0 < best.0 { next } else { best });
        best.map(|(_, choice)| choice)
    }

    /// Returns the position of the best match if it looks up primary keys, and otherwise that of the choice that looks
    /// up values of the relation's only foreign key.
    fn tracked_lookup(self, choices: &[Choice]) -> Option<usize> {
        let schema = self.relation.schema();
        let looked_up = |choice: &Choice| match &choice.access {
            ScanAccess::Index { index, prefix, .. } if !prefix.is_empty() => {
                schema.indexes.get(*index)
            }
            ScanAccess::IndexAny { index, .. } => schema.indexes.get(*index),
            _ => None,
        };
        if looked_up(choices.first()?).is_some_and(|index| index.primary) {
            return Some(0);
        }
        let [key] = &*schema.foreign_keys else { return None };
        choices.iter().position(|choice| {
            looked_up(choice).is_some_and(|index| index.columns.starts_with(&key.columns))
        })
    }

    fn index_cost(self, choice: &Choice, conditions: &[Expr], outer: OuterRows<'_>) -> f64 {
        let all = total(&**self.relation);
        let mut columns = ColumnEstimate::of_table(self.relation, self.columns);

        // An object is replayed from its first event, despite any conditions on later index columns.
        let is_replayed = self.replays_objects() && !index_choice::is_range(&choice.access);
        let narrowing =
            choice.conditions(conditions).take(if is_replayed { 1 } else { usize::MAX });
        let rows = all * restrict(&mut columns, all, narrowing, outer).all;

        let (index, ranges) = match &choice.access {
            ScanAccess::Index { index, .. } => (*index, 1.0),
            ScanAccess::IndexAny { index, keys, .. } => {
                (*index, array_length(keys).unwrap_or(rows.min(10.0)))
            }
            ScanAccess::Full | ScanAccess::Count => (0, 1.0),
        };
        let is_primary = self.relation.schema().indexes.get(index).is_some_and(|it| it.primary);
        let is_stream = self.relation.stream_index() == Some(index);
        ranges * if is_stream { cost::STREAM_SEEK } else { cost::INDEX_SEEK }
            + rows * if is_primary { cost::TABLE_ROW } else { cost::INDEX_ROW }
    }

    /// Returns the conditions that an access path enforces.
    pub(in crate::optimize) fn conditions_of(self, access: &ScanAccess) -> Vec<Expr> {
        let (index, prefix, keys, lower, upper) = match access {
            ScanAccess::Full | ScanAccess::Count => return Vec::new(),
            ScanAccess::Index { index, prefix, lower, upper, .. } => {
                (index, &**prefix, None, lower, upper)
            }
            ScanAccess::IndexAny { index, keys, lower, upper, .. } => {
                (index, &[][..], Some(keys), lower, upper)
            }
        };
        let schema = self.relation.schema();
        let column = |position: usize| {
            let column = *schema.indexes.get(*index)?.columns.get(position)?;
            Some(Expr::Column(
                self.columns.iter().position(|it| *it == column)?,
                schema.columns[column].ty,
            ))
        };
        let equalities = prefix.iter().enumerate();
        let equalities =
            equalities.map(|(at, value)| compare(column(at)?, Comparison::Equal, value.clone()));
        let list = keys.and_then(|keys| {
            let left = Box::new(column(0)?);
            let operator = operator(left.ty(), Comparison::Equal, left.ty())?;
            Some(Expr::Quantified { left, operator, array: keys.clone(), all: false })
        });
        let bounded = prefix.len() + usize::from(keys.is_some());
        let bounds = [
            (lower, [Comparison::Greater, Comparison::GreaterOrEqual]),
            (upper, [Comparison::Less, Comparison::LessOrEqual]),
        ];
        let bounds = bounds.map(|(bound, comparisons)| {
            let (value, included) = bound.as_ref()?;
            compare(column(bounded)?, comparisons[usize::from(*included)], value.clone())
        });
        equalities.chain([list]).chain(bounds).flatten().collect()
    }
}
