//! Divides the rows of a chunk into classes for which an expression has the same result.
//!
//! A determinant is a cheap function from a row to an integer. An expression's determinants together determine its
//! result. The referenced columns always qualify, but coarser determinants give fewer classes: `departure_time::date`
//! depends only on the local day, and `arrival_time - departure_time > '1 hour'` only on the difference.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rotabase_projection::column::{Column, Values, index};
use rotabase_values::error::Result;
use rotabase_values::functions::TimeBuckets;
use rotabase_values::{Datum, PgType};
use rustc_hash::FxBuildHasher;

use crate::exec::builder::Builder;
use crate::exec::expression::comparison::comparison;
use crate::plan::{Call, Expr, references, walk};

/// The maximum number of determinants of one expression. With more, the referenced columns are used instead.
const DETERMINANTS_MAX: usize = 8;

/// The number of rows after which classification stops if more than nine in ten of them had a class of their own.
const TRIAL_ROWS: usize = 2048;

/// The determinants of an expression.
#[derive(Debug, Default)]
pub(crate) struct Determinants(Vec<Determinant>);

#[derive(Debug, PartialEq, Eq)]
enum Determinant {
    /// The value of a column, or the low half of a `uuid`.
    Value(usize),
    /// The high half of a `uuid` column.
    HighHalf(usize),
    /// Whether a column is null.
    IsNull(usize),
    /// Whether a column is less than, equal to or greater than a constant.
    Order(usize, i64),
    /// The difference between two `timestamptz` columns.
    Difference(usize, usize),
    /// The bucket of a `timestamptz` column.
    Bucket(usize, TimeBuckets),
}

/// The classes of the selected rows of a chunk.
#[derive(Debug)]
pub(super) struct Classes {
    /// The class of each selected row. Classes are numbered in order of first appearance.
    pub(super) numbers: Vec<u32>,
    /// The first row of each class.
    pub(super) first_rows: Vec<u32>,
}

/// The values of a determinant for the selected rows. The value of a null is arbitrary.
struct Keys {
    values: Vec<i64>,
    nulls: Option<Vec<bool>>,
}

impl Determinants {
    /// Finds the determinants of an expression that depends only on the current row.
    pub(crate) fn of(builder: &mut Builder<'_>, expression: &Expr) -> Result<Self> {
        let mut determinants = Self::default();
        determinants.collect(builder, expression)?;
        if determinants.0.len() > DETERMINANTS_MAX {
            determinants.0.clear();
            determinants.add_columns(expression);
        }
        Ok(determinants)
    }

    fn collect(&mut self, builder: &mut Builder<'_>, expression: &Expr) -> Result<()> {
        if self.0.len() > DETERMINANTS_MAX {
            return Ok(());
        }
        let coarse = match expression {
            Expr::Call(call) => of_call(builder, call)?,
            // `IS NULL` on a record also examines its fields.
            Expr::IsNull(input) | Expr::IsNotNull(input) => match **input {
                Expr::Column(column, ty) if ty != PgType::Record => {
                    Some(Determinant::IsNull(column))
                }
                _ => None,
            },
            _ => None,
        };
        if let Some(determinant) = coarse {
            self.add(determinant);
            return Ok(());
        }
        if matches!(expression, Expr::Column(..) | Expr::Subquery(_)) {
            self.add_columns(expression);
            return Ok(());
        }
        let mut parts = Vec::new();
        walk::parts(expression, &mut |part| parts.push(part));
        parts.into_iter().try_for_each(|part| self.collect(builder, part))
    }

    /// Adds the values of all columns that `expression` references.
    fn add_columns(&mut self, expression: &Expr) {
        walk::visit(expression, 0, &mut |part, level| {
            let Some((column, ty)) = references::column_at(part, level) else { return };
            self.add(Determinant::Value(column));
            if ty == PgType::Uuid {
                self.add(Determinant::HighHalf(column));
            }
        });
    }

    fn add(&mut self, determinant: Determinant) {
        if self.0.len() <= DETERMINANTS_MAX && !self.0.contains(&determinant) {
            self.0.push(determinant);
        }
    }

    /// Removes the rows that fail a predicate with these determinants. `retain` evaluates the predicate: it receives
    /// some of the rows, and removes those that fail.
    pub(crate) fn retain(
        &self,
        columns: &[Arc<Column>],
        rows: &mut Vec<u32>,
        retain: impl FnOnce(&mut Vec<u32>) -> Result<()>,
    ) -> Result<()> {
        let Some(classes) = self.classify(columns, rows) else { return retain(rows) };
        let mut passed = classes.first_rows.clone();
        retain(&mut passed)?;
        let mut passed = passed.into_iter().peekable();
        let first_rows = classes.first_rows.iter();
        let passes: Vec<bool> = first_rows.map(|row| passed.next_if_eq(row).is_some()).collect();
        let mut numbers = classes.numbers.iter();
        rows.retain(|_| numbers.next().is_some_and(|class| passes[index(*class)]));
        Ok(())
    }

    /// Computes the results for `rows` directly. The expression must be one call with a column as its argument. Returns
    /// `None` unless the call truncates a timestamp to a fixed length, which gives too many classes.
    pub(super) fn truncated(&self, columns: &[Arc<Column>], rows: &[u32]) -> Option<Column> {
        let [Determinant::Bucket(column, buckets)] = &*self.0 else { return None };
        let column = &columns[*column];
        let Values::Int8(values) = &column.values else { return None };
        let mut values = gather(values, rows, |it| it);
        buckets.truncate(&mut values).then(|| Column {
            kind: column.kind,
            values: Values::Int8(values),
            nulls: nulls(column, rows),
        })
    }

    /// Classifies `rows`. Returns `None` if each row must be evaluated, or if that is about as cheap.
    pub(super) fn classify(&self, columns: &[Arc<Column>], rows: &[u32]) -> Option<Classes> {
        if self.0.len() > DETERMINANTS_MAX {
            return None;
        }
        let mut classes =
            Classes { numbers: vec![0; rows.len()], first_rows: vec![*rows.first()?] };
        for determinant in &self.0 {
            classes.refine(&determinant.keys(columns, rows)?, rows)?;
        }
        Some(classes)
    }
}

/// Returns a determinant for a call that is coarser than its arguments, if one is known.
fn of_call(builder: &mut Builder<'_>, call: &Call) -> Result<Option<Determinant>> {
    match &*call.arguments {
        [Expr::Column(left, _), Expr::Column(right, _)] => {
            let is_timestamp = call.function.arguments == [PgType::TimestampTz; 2];
            let is_difference = call.function.name == "timestamptz_mi"
                || is_timestamp && comparison(call.function).is_some();
            return Ok(is_difference.then_some(Determinant::Difference(*left, *right)));
        }
        [Expr::Column(column, _), other] | [other, Expr::Column(column, _)]
            if comparison(call.function).is_some() =>
        {
            return Ok(match constant(builder, other)? {
                Some(Datum::Int4(it) | Datum::Date(it)) => Some(i64::from(it)),
                Some(Datum::Int8(it) | Datum::TimestampTz(it)) => Some(it),
                _ => None,
            }
            .map(|value| Determinant::Order(*column, value)));
        }
        _ => {}
    }
    // The functions that have buckets take their timestamp as the first or second argument.
    let mut arguments = call.arguments.iter().take(2).enumerate();
    let found = arguments.find_map(|(at, argument)| Some((at, timestamp_column(argument)?)));
    let Some((at, (column, zone))) = found else { return Ok(None) };
    let mut constants = Vec::new();
    for argument in call.arguments[..at].iter().chain(&call.arguments[at + 1..]).chain(zone) {
        let Some(value) = constant(builder, argument)? else { return Ok(None) };
        constants.push(value);
    }
    let zone = match zone.and_then(|_| constants.pop()) {
        None => None,
        Some(Datum::Text(name)) => Some(name),
        Some(_) => return Ok(None),
    };
    let settings = &builder.statement().context.eval.settings;
    let buckets = TimeBuckets::of_call(call.function, &constants, zone.as_deref(), settings);
    Ok(buckets.map(|buckets| Determinant::Bucket(column, buckets)))
}

/// Recognises a `timestamptz` column, its cast to `timestamp`, and its conversion with `AT TIME ZONE`. Returns the
/// column and, in the last case, the zone.
fn timestamp_column(expression: &Expr) -> Option<(usize, Option<&Expr>)> {
    match expression {
        Expr::Column(column, PgType::TimestampTz) => Some((*column, None)),
        Expr::Call(call) => match (call.function.name, &*call.arguments) {
            ("timestamp", [Expr::Column(column, PgType::TimestampTz)]) => Some((*column, None)),
            ("timezone", [zone, Expr::Column(column, PgType::TimestampTz)]) => {
                Some((*column, Some(zone)))
            }
            _ => None,
        },
        _ => None,
    }
}

/// Returns the value of an expression that is constant for the statement.
fn constant(builder: &mut Builder<'_>, expression: &Expr) -> Result<Option<Datum>> {
    if references::uses_row(expression) {
        return Ok(None);
    }
    Ok(builder.expression(expression)?.constant().cloned())
}

impl Determinant {
    /// Computes the determinant for `rows`. Returns `None` if it does not apply to their values.
    fn keys(&self, columns: &[Arc<Column>], rows: &[u32]) -> Option<Keys> {
        let numbers = |column: usize| {
            let is_number = matches!(columns[column].values, Values::Int4(_) | Values::Int8(_));
            is_number.then(|| Keys::of(&columns[column], rows))
        };
        Some(match self {
            Self::Value(column) => Keys::of(&columns[*column], rows),
            Self::HighHalf(column) => {
                let Values::Uuid(values) = &columns[*column].values else { return None };
                let values = gather(values, rows, |it| low_half(it >> 64));
                Keys { values, nulls: nulls(&columns[*column], rows) }
            }
            Self::IsNull(column) => {
                Keys { values: vec![0; rows.len()], nulls: nulls(&columns[*column], rows) }
            }
            Self::Order(column, constant) => {
                let mut keys = numbers(*column)?;
                for value in &mut keys.values {
                    *value = i64::from(*value > *constant) - i64::from(*value < *constant);
                }
                keys
            }
            Self::Difference(left, right) => numbers(*left)?.minus(numbers(*right)?)?,
            Self::Bucket(column, buckets) => {
                let mut keys = numbers(*column)?;
                buckets.assign(&mut keys.values).then_some(keys)?
            }
        })
    }
}

fn gather<T: Copy, U>(values: &[T], rows: &[u32], convert: impl Fn(T) -> U) -> Vec<U> {
    rows.iter().map(|row| convert(values[index(*row)])).collect()
}

fn nulls(column: &Column, rows: &[u32]) -> Option<Vec<bool>> {
    column.nulls.as_ref().map(|nulls| gather(nulls, rows, |it| it))
}

fn low_half(value: u128) -> i64 {
    u64::try_from(value & u128::from(u64::MAX)).unwrap_or_default().cast_signed()
}

impl Keys {
    fn of(column: &Column, rows: &[u32]) -> Self {
        let values = match &column.values {
            Values::Int4(values) => gather(values, rows, i64::from),
            Values::Int8(values) => gather(values, rows, |it| it),
            Values::Uuid(values) => gather(values, rows, low_half),
            Values::Code(values) | Values::Placed(values, _) => gather(values, rows, i64::from),
        };
        Self { values, nulls: nulls(column, rows) }
    }

    /// Subtracts timestamps. Returns `None` if one is infinite or so large that a difference could overflow.
    fn minus(mut self, other: Self) -> Option<Self> {
        let mut magnitudes = 0;
        for (left, right) in self.values.iter_mut().zip(&other.values) {
            magnitudes |= left.unsigned_abs() | right.unsigned_abs();
            *left = left.wrapping_sub(*right);
        }
        let nulls = match (self.nulls, other.nulls) {
            (Some(left), Some(right)) => {
                Some(left.iter().zip(right).map(|(l, r)| *l || r).collect())
            }
            (left, right) => left.or(right),
        };
        (magnitudes < 1 << 62).then_some(Self { values: self.values, nulls })
    }
}

impl Classes {
    /// Splits each class by the values of `keys`. Returns `None` if nearly every row gets a class of its own.
    fn refine(&mut self, keys: &Keys, rows: &[u32]) -> Option<()> {
        /// A key, the row's previous class, and whether the key is null.
        type Signature = (i64, u32, bool);
        let hash = |signature: &Signature| FxBuildHasher.hash_one(signature);
        let mut table: HashTable<(Signature, u32)> = HashTable::with_capacity(rows.len().min(256));
        let (mut last, mut count) = (None, 0);
        self.first_rows.clear();
        for (at, (number, key)) in self.numbers.iter_mut().zip(&keys.values).enumerate() {
            if at == TRIAL_ROWS && self.first_rows.len() > TRIAL_ROWS / 10 * 9 {
                return None;
            }
            let is_null = keys.nulls.as_ref().is_some_and(|nulls| nulls[at]);
            let signature = (if is_null { 0 } else { *key }, *number, is_null);
            *number = match last {
                // Adjacent rows often belong to the same class.
                Some((known, class)) if known == signature => class,
                _ => {
                    match table.entry(hash(&signature), |it| it.0 == signature, |it| hash(&it.0)) {
                        Entry::Occupied(entry) => entry.get().1,
                        Entry::Vacant(entry) => {
                            entry.insert((signature, count));
                            self.first_rows.push(rows[at]);
                            count += 1;
                            count - 1
                        }
                    }
                }
            };
            last = Some((signature, *number));
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use rotabase_projection::column::ColumnKind;

    use super::*;

    fn timestamps(values: impl IntoIterator<Item = Option<i64>>) -> Arc<Column> {
        let mut column = Column::with_capacity(ColumnKind::TimestampTz, 0);
        for value in values {
            assert!(column.push(&value.map_or(Datum::Null, Datum::TimestampTz)));
        }
        Arc::new(column)
    }

    #[test]
    fn rows_with_equal_determinants_are_evaluated_once() {
        let columns = [
            timestamps([Some(0), Some(10), Some(20), Some(30), None, Some(50), Some(60)]),
            timestamps([Some(0), Some(15), Some(25), Some(30), Some(0), None, Some(65)]),
        ];
        let classify = |determinants: Vec<Determinant>| {
            let classes =
                Determinants(determinants).classify(&columns, &[1, 2, 3, 4, 5, 6]).unwrap();
            (classes.numbers, classes.first_rows)
        };
        assert_eq!(classify(vec![]), (vec![0; 6], vec![1]));
        let by_difference = classify(vec![Determinant::Difference(1, 0)]);
        assert_eq!(by_difference, (vec![0, 0, 1, 2, 2, 0], vec![1, 3, 4]));
        let by_both = classify(vec![Determinant::Difference(1, 0), Determinant::Order(0, 30)]);
        assert_eq!(by_both, (vec![0, 0, 1, 2, 3, 4], vec![1, 3, 4, 5, 6]));
    }

    #[test]
    fn infinite_and_unique_values_are_not_classified() {
        let infinite = [timestamps([Some(i64::MAX)]), timestamps([Some(1)])];
        assert!(
            Determinants(vec![Determinant::Difference(0, 1)]).classify(&infinite, &[0]).is_none()
        );
        let (unique, rows): (_, Vec<u32>) =
            ([timestamps((0..4096).map(Some))], (0..4096).collect());
        assert!(Determinants(vec![Determinant::Value(0)]).classify(&unique, &rows).is_none());
    }
}
