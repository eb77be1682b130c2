//! Estimates the fraction of rows that satisfy a conjunction.
//!
//! A join condition is estimated in the same way, as a condition on the right input in which the left row is the
//! enclosing row.

use std::collections::BTreeMap;

use rotabase_projection::statistics::{ColumnStatistics, float};
use rotabase_values::Datum;
use rotabase_values::functions::bounds::End;

use super::columns::{ColumnEstimate, UNKNOWN_DISTINCT};
use super::values::{array_length, assuming, constant};
use crate::exec::expression::comparison::Comparison;
use crate::optimize::predicate::{
    Compared, Restriction, Test, ends, is_constant_per_execution, is_strict,
};
use crate::optimize::sargable;
use crate::plan::{Expr, references, walk};

/// The selectivity of a condition about which nothing is known, and of a range with one unknown bound.
const DEFAULT: f64 = 0.33;

/// The selectivity of a range with two unknown bounds.
const CLOSED_RANGE: f64 = 0.01;

/// The same within a range that is already narrow.
const NESTED_RANGE: f64 = 0.1;

/// The selectivity of `<>`, `NOT IN` and `IS NOT NULL` without statistics.
const EXCLUSION: f64 = 0.9;

/// The least fraction of a table that a range selects. The statistics may predate the rows in the range.
const RANGE_WIDTH_MIN: f64 = 0.0001;

/// The least fraction of a table in which the ranges of two different date or time columns overlap.
const OVERLAP_MIN: f64 = 0.002;

/// The assumed length of an array parameter.
const ARRAY_LENGTH: f64 = 10.0;

/// The most conjuncts, `OR` branches or list items that are examined.
const EXAMINED_MAX: usize = 64;

/// The rows that outer references of depth 1 refer to.
#[derive(Clone, Copy)]
pub(in crate::optimize) struct OuterRows<'a> {
    pub(in crate::optimize) rows: f64,
    pub(in crate::optimize) columns: &'a [ColumnEstimate],
}

impl<'a> OuterRows<'a> {
    /// No enclosing rows, or unknown ones.
    pub(in crate::optimize) const NONE: Self = Self { rows: 1.0, columns: &[] };

    /// Returns the first outer column that an expression refers to.
    fn column_in(&self, expr: &Expr) -> Option<&'a ColumnEstimate> {
        let mut found = None;
        walk::visit(expr, 0, &mut |expr, level| {
            if let Expr::Outer { depth: 1, column, .. } = expr
                && level == 0
            {
                found = found.or(self.columns.get(*column));
            }
        });
        found
    }
}

/// The fractions of rows that the parts of a conjunction select.
#[derive(Clone, Copy)]
pub(super) struct Selectivity {
    /// The fraction that satisfies all conjuncts.
    pub(super) all: f64,
    /// The fraction that satisfies the conjuncts which a hash table or a sorted search can decide.
    pub(super) searched: f64,
    /// The fraction that satisfies the restrictions of the two most selective columns.
    pub(super) best_columns: f64,
    /// The fraction for which a scan must compute a join key in order to compare it with the outer row.
    pub(super) computed: f64,
}

/// Estimates a conjunction over `rows` rows, and narrows `columns` to the values that remain.
pub(super) fn restrict<'e>(
    columns: &mut [ColumnEstimate],
    rows: f64,
    conditions: impl IntoIterator<Item = &'e Expr>,
    outer: OuterRows<'_>,
) -> Selectivity {
    let input = Input { rows, outer };
    let (mut sargable, mut implied) = (Vec::new(), Vec::new());
    let (mut searched, mut residual, mut keys) = (1.0, 1.0, 1.0_f64);
    let mut computed_keys = None;
    for condition in conditions.into_iter().take(EXAMINED_MAX) {
        if let Some(restriction) = Restriction::of(condition) {
            sargable.push(restriction);
            continue;
        }
        // Such a condition keeps all rows or none, and the plan matters only in the first case.
        if is_constant_per_execution(condition) && !condition.is_never_true() {
            continue;
        }
        let before = implied.len();
        implied.extend(sargable::implied(condition));
        if implied.len() == before {
            let selectivity = input.other(columns, condition);
            match Compared::of(condition).map(|it| it.comparison) {
                Some(Comparison::Equal) if is_computed_key(condition) => {
                    *computed_keys.get_or_insert(1.0) *= selectivity;
                }
                Some(Comparison::Equal) if references::uses_enclosing_row(condition) => {
                    keys *= selectivity;
                }
                None | Some(Comparison::NotEqual) => residual *= selectivity,
                Some(_) => searched *= selectivity,
            }
        }
    }
    let mut tests: BTreeMap<usize, Vec<Test<'_>>> = BTreeMap::new();
    for it in sargable.into_iter().chain(implied.iter().filter_map(Restriction::of)) {
        tests.entry(it.column).or_default().push(it.test);
    }
    let (mut best, mut times) = ([1.0_f64; 2], Vec::new());
    for (number, tests) in tests {
        let Some(column) = columns.get_mut(number) else { continue };
        let own = input.of_tests(column, &tests);
        let key = input.of_outer_keys(column, &tests);
        best = [best[0].min(own * key), best[1].min(best[0].max(own * key))];
        keys *= key;
        match column.timeline() {
            Some(_) if column.ranks.is_some() => times.push((number, own)),
            _ if tests.iter().all(excludes_outer_value) => residual *= own,
            _ => searched *= own,
        }
    }
    // The columns of a composite join key are seldom independent, but there are no more keys than rows.
    let (times, keys_min) = (of_times(columns, times), 1.0 / rows.max(outer.rows));
    let computed =
        if computed_keys.is_some() { searched * times * keys.max(keys_min) } else { 0.0 };
    searched *= times * (keys * computed_keys.unwrap_or(1.0)).max(keys_min);
    Selectivity {
        all: searched * residual,
        searched,
        best_columns: (best[0] * best[1]).max(searched),
        computed,
    }
}

/// Whether a test is `<>` with the outer row. A join evaluates it for every pair, however few of them pass.
fn excludes_outer_value(test: &Test<'_>) -> bool {
    matches!(test, Test::Compared(Comparison::NotEqual, it) if references::uses_enclosing_row(it))
}

/// Whether an equality compares an expression over the row, other than a plain column, with the outer row.
fn is_computed_key(condition: &Expr) -> bool {
    let is_computed = |it: &Expr| !matches!(it, Expr::Column(..));
    references::uses_enclosing_row(condition)
        && references::uses_row(condition)
        && Compared::of(condition).is_some_and(|it| is_computed(it.left) && is_computed(it.right))
}

/// Combines the selectivities of date and time columns. Those of one table are assumed to rise together, as a leg's
/// day, departure and arrival do. A range on one of them therefore narrows all of them.
fn of_times(columns: &mut [ColumnEstimate], mut times: Vec<(usize, f64)>) -> f64 {
    let mut product = 1.0;
    while let Some((first, _)) = times.first() {
        let table = columns[*first].timeline();
        let (mut selectivity, mut overlap, mut narrowest) =
            (1.0_f64, (0.0_f64, 1.0_f64), (0.0, 1.0));
        for (column, own) in
            times.extract_if(.., |(column, _)| columns[*column].timeline() == table)
        {
            let ranks = columns[column].ranks.unwrap_or((0.0, 1.0));
            selectivity = selectivity.min(own);
            overlap = (overlap.0.max(ranks.0), overlap.1.min(ranks.1));
            if width(ranks) < width(narrowest) {
                narrowest = ranks;
            }
        }
        product *= selectivity * (width(overlap).max(OVERLAP_MIN) / width(narrowest)).min(1.0);
        for column in columns.iter_mut() {
            if column.timeline() == table && column.width() > width(narrowest) {
                column.ranks = Some(narrowest);
            }
        }
    }
    product
}

fn width((lower, upper): (f64, f64)) -> f64 {
    upper - lower
}

/// The rows that a conjunction is applied to.
#[derive(Clone, Copy)]
struct Input<'a> {
    rows: f64,
    outer: OuterRows<'a>,
}

impl Input<'_> {
    /// Estimates the tests of one column, other than its equalities with the outer row, and narrows the column.
    fn of_tests(self, column: &mut ColumnEstimate, tests: &[Test<'_>]) -> f64 {
        let (mut of_list, mut excluded, mut bounds) = (None::<(f64, f64)>, 1.0, Vec::new());
        for test in tests {
            let list = match *test {
                Test::Compared(Comparison::Equal, value)
                    if self.outer.column_in(value).is_some() =>
                {
                    continue;
                }
                Test::Compared(Comparison::Equal, value) => {
                    if column.timeline().is_some() {
                        bounds.push((Comparison::Equal, value));
                    }
                    (self.frequency(column, constant(value)), 1.0)
                }
                Test::Compared(Comparison::NotEqual, value) => {
                    excluded *= (1.0 - self.frequency(column, constant(value))).max(CLOSED_RANGE);
                    continue;
                }
                Test::Compared(comparison, value) => {
                    bounds.push((comparison, value));
                    continue;
                }
                Test::OneOf(values) => self.of_list(column, values.iter().map(constant)),
                Test::AnyOf(Expr::Literal(Datum::Array(array), _)) => {
                    let values =
                        array.elements.iter().map(|it| (!it.is_null()).then(|| it.clone()));
                    self.of_list(column, values)
                }
                Test::AnyOf(Expr::Array { elements, .. }) => {
                    self.of_list(column, elements.iter().map(constant))
                }
                Test::AnyOf(array) => {
                    let length = array_length(array).unwrap_or(ARRAY_LENGTH);
                    (length * self.frequency(column, None), length)
                }
            };
            of_list = Some(of_list.filter(|best| best.0 <= list.0).unwrap_or(list));
        }
        let present = 1.0 - column.null_fraction().unwrap_or(0.0).min(1.0 - RANGE_WIDTH_MIN);
        let of_range = self.of_range(column, &bounds);
        if let Some((_, values)) = of_list {
            column.values = Some(column.values.map_or(values, |before| before.min(values)));
        }
        present * excluded * of_list.map_or(of_range, |(selectivity, _)| selectivity.min(1.0))
    }

    /// Returns the selectivity of a list of values, some of which may be unknown, and its length.
    fn of_list(
        self,
        column: &ColumnEstimate,
        values: impl ExactSizeIterator<Item = Option<Datum>>,
    ) -> (f64, f64) {
        let length = values.len().max(1);
        let sum: f64 = values.take(EXAMINED_MAX).map(|value| self.frequency(column, value)).sum();
        (sum * float(length) / float(length.min(EXAMINED_MAX)), float(length))
    }

    /// Estimates the fraction of a column that equals one value.
    fn frequency(self, column: &ColumnEstimate, value: Option<Datum>) -> f64 {
        if let Some(value) = value.filter(|_| column.values.is_none() && !column.is_key())
            && let Some(statistics) = column.statistics()
        {
            return (statistics.frequency(&value) / column.width()).min(1.0);
        }
        let values = column.spread(self.rows);
        1.0 / if column.is_known() { values } else { values.min(UNKNOWN_DISTINCT) }
    }

    /// Estimates the equalities of one column with the outer row.
    fn of_outer_keys(self, column: &mut ColumnEstimate, tests: &[Test<'_>]) -> f64 {
        let outer = tests.iter().find_map(|test| match test {
            Test::Compared(Comparison::Equal, value) => self.outer.column_in(value),
            _ => None,
        });
        let Some(outer) = outer else { return 1.0 };
        1.0 / column.spread(self.rows).max(outer.spread(self.outer.rows))
    }

    /// Estimates the bounds of one column, and narrows its ranks.
    fn of_range(self, column: &mut ColumnEstimate, bounds: &[(Comparison, &Expr)]) -> f64 {
        if bounds.is_empty() {
            return 1.0;
        }
        let (before, statistics) = (column.ranks.unwrap_or((0.0, 1.0)), column.statistics());
        let (mut ranks, mut unknown, mut of_outer) = (before, Vec::new(), Vec::new());
        for (comparison, value) in bounds.iter().copied() {
            match statistics.as_ref().and_then(|it| Some((it, constant(value)?))) {
                Some((statistics, value)) => narrow(&mut ranks, statistics, comparison, &value),
                None if references::uses_enclosing_row(value) => of_outer.push((comparison, value)),
                None => unknown.push((comparison, value)),
            }
        }
        ranks.1 = ranks.1.max(ranks.0 + RANGE_WIDTH_MIN.min(width(before)));
        ranks = guess_range(ranks, statistics.as_deref(), &unknown);
        column.ranks = Some(ranks);
        // Only the outer rows that lie within this column's range find anything.
        let outer = of_outer.iter().find_map(|(_, value)| self.outer.column_in(value));
        let outer_width =
            outer.filter(|it| it.timeline().is_some()).map_or(0.0, ColumnEstimate::width);
        let overlap = width(ranks) / outer_width.max(width(ranks));
        overlap * width(guess_range(ranks, statistics.as_deref(), &of_outer)) / width(before)
    }

    /// Estimates a condition that neither is sargable nor implies a sargable one.
    fn other(self, columns: &[ColumnEstimate], condition: &Expr) -> f64 {
        let nested = |condition: &Expr| {
            restrict(&mut columns.to_vec(), self.rows, walk::conjuncts_of(condition), self.outer)
                .all
        };
        let nulls = |input: &Expr| {
            let (column, _) = references::column_at(input, 0)?;
            Some(
                columns.get(column)?.null_fraction()?.clamp(RANGE_WIDTH_MIN, 1.0 - RANGE_WIDTH_MIN),
            )
        };
        match condition {
            Expr::Literal(value, _) => f64::from(matches!(value, Datum::Bool(true))),
            Expr::IsNull(input) => nulls(input).unwrap_or(DEFAULT),
            Expr::IsNotNull(input) => nulls(input).map_or(EXCLUSION, |nulls| 1.0 - nulls),
            Expr::Not(input) => (1.0 - nested(input)).max(CLOSED_RANGE),
            Expr::Or(branches) if branches.len() <= EXAMINED_MAX => {
                1.0 - branches.iter().map(|branch| 1.0 - nested(branch)).product::<f64>()
            }
            Expr::InList { negated: true, .. } => EXCLUSION,
            _ => match Compared::of(condition).map(|it| it.comparison) {
                Some(Comparison::Equal) => {
                    let outer =
                        self.outer.column_in(condition).map(|it| it.spread(self.outer.rows));
                    1.0 / self.rows.min(UNKNOWN_DISTINCT).max(outer.unwrap_or(1.0))
                }
                Some(Comparison::NotEqual) => EXCLUSION,
                _ => DEFAULT,
            },
        }
    }
}

fn narrow(
    ranks: &mut (f64, f64),
    statistics: &ColumnStatistics,
    comparison: Comparison,
    value: &Datum,
) {
    for end in ends(comparison) {
        match end {
            End::Lower => ranks.0 = ranks.0.max(statistics.rank(value, is_strict(comparison))),
            End::Upper => ranks.1 = ranks.1.min(statistics.rank(value, !is_strict(comparison))),
        }
    }
}

/// Narrows `ranks` by bounds whose values are unknown at planning time. The result is never empty.
fn guess_range(
    ranks: (f64, f64),
    statistics: Option<&ColumnStatistics>,
    bounds: &[(Comparison, &Expr)],
) -> (f64, f64) {
    if bounds.is_empty() {
        return ranks;
    }
    let middle = f64::midpoint(ranks.0, ranks.1);
    let guessed = statistics.and_then(|statistics| {
        let (guess, mut guessed) = (statistics.quantile(middle)?, ranks);
        for (comparison, value) in bounds {
            narrow(&mut guessed, statistics, *comparison, &assuming(value, &guess)?);
        }
        (width(guessed) > width(ranks) * f64::from(f32::EPSILON)).then_some(guessed)
    });
    guessed.unwrap_or_else(|| {
        let has = |end| bounds.iter().any(|(comparison, _)| ends(*comparison).contains(&end));
        let part = match has(End::Lower) && has(End::Upper) {
            true if width(ranks) < NESTED_RANGE => NESTED_RANGE,
            true => CLOSED_RANGE,
            false => DEFAULT,
        };
        (middle - width(ranks) * part / 2.0, middle + width(ranks) * part / 2.0)
    })
}

#[cfg(test)]
mod tests {
    use rotabase_values::PgType::Text;

    use super::*;
    use crate::optimize::predicate::compare;

    #[test]
    fn a_join_on_different_values_tests_every_pair() {
        let outer = Expr::Outer { depth: 1, column: 0, ty: Text };
        let differs = compare(Expr::Column(0, Text), Comparison::NotEqual, outer).unwrap();
        let mut single_value = [ColumnEstimate::default()];
        single_value[0].values = Some(1.0);

        let selectivity = restrict(&mut single_value, 1000.0, [&differs], OuterRows::NONE);
        assert!(selectivity.all < 0.1 && selectivity.searched > 0.99);
    }
}
