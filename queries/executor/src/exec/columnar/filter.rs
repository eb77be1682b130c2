//! The columnar filter stage, which removes rows from a chunk's selection vector.

use std::cmp::Ordering;
use std::sync::Arc;

use rotabase_projection::column::{Column, Values, code, index};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::computed::Determinants;
use super::flow::{self, Source, Stage, wrap_source};
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::expression::comparison::Comparison;
use crate::plan::{Expr, references, walk};

/// A conjunction of predicates, in evaluation order.
#[derive(Debug)]
pub(crate) struct Filter {
    conditions: Vec<Condition>,
    /// For each condition that is evaluated row by row, its determinants.
    determinants: Vec<Option<Determinants>>,
    width: usize,
}

#[derive(Debug)]
enum Condition {
    /// Compares a column with a non-null constant.
    Value { column: usize, comparison: Comparison, value: Datum },
    /// Compares two columns.
    Columns { left: usize, right: usize, comparison: Comparison },
    /// `IS NULL` or `IS NOT NULL` on a column.
    Null { column: usize, negated: bool },
    /// Any other predicate, evaluated row by row over the columns that it references.
    Rows { predicate: Compiled, columns: Vec<usize> },
}

impl Filter {
    /// Compiles a predicate over rows of `width` columns. Returns `None` if it is volatile or contains outer references
    /// or subqueries.
    pub(crate) fn compile(
        builder: &mut Builder<'_>,
        condition: Option<&Expr>,
        width: usize,
    ) -> Result<Option<Self>> {
        let mut filter = Self { conditions: Vec::new(), determinants: Vec::new(), width };
        let Some(condition) = condition else { return Ok(Some(filter)) };
        if !references::is_row_local(condition) {
            return Ok(None);
        }
        for condition in walk::conjuncts(condition.clone()) {
            let columns = references::columns(&condition).into_iter().collect();
            let compiled = Condition::new(builder.expression(&condition)?, columns);
            filter.determinants.push(match compiled {
                Condition::Rows { .. } => Some(Determinants::of(builder, &condition)?),
                _ => None,
            });
            filter.conditions.push(compiled);
        }
        Ok(Some(filter))
    }

    /// Returns the numbers of the rows in `0..count` that pass the filter, in ascending order.
    pub(super) fn rows(
        &self,
        columns: &[Arc<Column>],
        count: usize,
        env: &Env<'_>,
    ) -> Result<Vec<u32>> {
        let count = u32::try_from(count).expect("a chunk has fewer than 2^32 rows");
        let mut rows = (0..count).collect();
        self.retain(columns, &mut rows, env)?;
        Ok(rows)
    }

    /// Keeps the rows for which all conditions hold.
    pub(super) fn retain(
        &self,
        columns: &[Arc<Column>],
        rows: &mut Vec<u32>,
        env: &Env<'_>,
    ) -> Result<()> {
        for (condition, determinants) in self.conditions.iter().zip(&self.determinants) {
            if rows.is_empty() {
                break;
            }
            let retain = |rows: &mut Vec<u32>| condition.retain(columns, self.width, rows, env);
            match determinants {
                Some(determinants) => determinants.retain(columns, rows, retain)?,
                None => retain(rows)?,
            }
        }
        Ok(())
    }

    /// Returns whether there is no predicate.
    pub(super) fn is_empty(&self) -> bool {
        self.conditions.is_empty()
    }

    /// Returns whether a constant predicate rejects every row.
    pub(super) fn keeps_nothing(&self) -> bool {
        self.conditions.iter().any(|condition| match condition {
            Condition::Rows { predicate, .. } => predicate.is_never_true(),
            _ => false,
        })
    }

    /// Returns the columns that the predicates reference.
    pub(super) fn columns(&self) -> Vec<usize> {
        let of = |condition: &Condition| match condition {
            Condition::Value { column, .. } | Condition::Null { column, .. } => vec![*column],
            Condition::Columns { left, right, .. } => vec![*left, *right],
            Condition::Rows { columns, .. } => columns.clone(),
        };
        self.conditions.iter().flat_map(of).collect()
    }
}

/// A stage that applies a [`Filter`] to its input.
pub(super) struct Filtered {
    pub(super) input: Box<dyn Stage>,
    pub(super) filter: Arc<Filter>,
}

impl Stage for Filtered {
    fn narrow(&mut self, wanted: &[bool]) {
        let output = (0..wanted.len()).filter(|column| wanted[*column]);
        self.input.narrow(&flow::wanted(output.chain(self.filter.columns()), self.filter.width));
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(input) = self.input.open(ordered, env)? else { return Ok(None) };
        let filter = Arc::clone(&self.filter);
        Ok(Some(wrap_source(input, move |input, piece, env| {
            let (mut chunk, left) = input.read(piece, env)?;
            filter.retain(&chunk.columns, &mut chunk.rows, env)?;
            Ok((chunk, left))
        })))
    }
}

impl Condition {
    fn new(predicate: Compiled, columns: Vec<usize>) -> Self {
        if let Compiled::IsNull { ref input, negated } = predicate
            && let Some(column) = input.column()
        {
            return Self::Null { column, negated };
        }
        let Compiled::Compare(it) = &predicate else { return Self::Rows { predicate, columns } };
        let comparison = it.comparison;
        match (&it.left, &it.right) {
            (&Compiled::Column(left), &Compiled::Column(right)) => {
                Self::Columns { left, right, comparison }
            }
            (&Compiled::Column(column), Compiled::Constant(value)) if !value.is_null() => {
                Self::Value { column, comparison, value: value.clone() }
            }
            (Compiled::Constant(value), &Compiled::Column(column)) if !value.is_null() => {
                Self::Value { column, comparison: comparison.commuted(), value: value.clone() }
            }
            _ => Self::Rows { predicate, columns },
        }
    }

    fn retain(
        &self,
        of: &[Arc<Column>],
        width: usize,
        rows: &mut Vec<u32>,
        env: &Env<'_>,
    ) -> Result<()> {
        match self {
            Self::Null { column, negated } => {
                let column = &of[*column];
                match &column.nulls {
                    None if *negated => {}
                    None => rows.clear(),
                    Some(nulls) => rows.retain(|row| nulls[index(*row)] != *negated),
                }
            }
            Self::Columns { left, right, comparison } => {
                let (left, right) = (&of[*left], &of[*right]);
                if !compare_columns(left, right, *comparison, rows) {
                    rows.retain(|row| {
                        let row = index(*row);
                        let (left, right) = (left.datum(row), right.datum(row));
                        let order = crate::exec::key::compare(&left, &right);
                        !left.is_null() && !right.is_null() && comparison.holds(order)
                    });
                }
            }
            Self::Value { column, comparison, value } => {
                let column = &of[*column];
                if !compare_value(column, value, *comparison, rows) {
                    rows.retain(|row| {
                        let left = column.datum(index(*row));
                        !left.is_null() && comparison.holds(crate::exec::key::compare(&left, value))
                    });
                }
            }
            Self::Rows { predicate, columns } => {
                let mut values = vec![Datum::Null; width];
                let mut kept = 0;
                for at in 0..rows.len() {
                    let row = rows[at];
                    for column in columns {
                        values[*column] = of[*column].datum(index(row));
                    }
                    if predicate.test(&values, env)? == Some(true) {
                        rows[kept] = row;
                        kept += 1;
                    }
                }
                rows.truncate(kept);
            }
        }
        Ok(())
    }
}

/// Keeps the rows whose values in the two columns satisfy `comparison`. Returns `false`, leaving `rows` unchanged, if
/// there is no fast path for these column kinds.
fn compare_columns(
    left: &Column,
    right: &Column,
    comparison: Comparison,
    rows: &mut Vec<u32>,
) -> bool {
    match (&left.values, &right.values) {
        (Values::Int4(l), Values::Int4(r)) if left.kind == right.kind => {
            retain(rows, comparison, |row| l[row].cmp(&r[row]));
        }
        (Values::Int8(l), Values::Int8(r)) => retain(rows, comparison, |row| l[row].cmp(&r[row])),
        (Values::Uuid(l), Values::Uuid(r)) => retain(rows, comparison, |row| l[row].cmp(&r[row])),
        (Values::Code(l), Values::Code(r)) => retain(rows, comparison, |row| l[row].cmp(&r[row])),
        _ => return false,
    }
    drop_nulls(left, rows);
    drop_nulls(right, rows);
    true
}

/// Keeps the rows that satisfy `comparison` against `value`. Returns `false`, leaving `rows` unchanged, if there is no
/// fast path for these types.
fn compare_value(
    column: &Column,
    value: &Datum,
    comparison: Comparison,
    rows: &mut Vec<u32>,
) -> bool {
    match (&column.values, value) {
        (Values::Int4(values), Datum::Int4(value) | Datum::Date(value)) => {
            retain(rows, comparison, |row| values[row].cmp(value));
        }
        (Values::Int8(values), Datum::Int8(value) | Datum::TimestampTz(value)) => {
            retain(rows, comparison, |row| values[row].cmp(value));
        }
        (Values::Uuid(values), Datum::Uuid(value)) => {
            let value = value.as_u128();
            retain(rows, comparison, |row| values[row].cmp(&value));
        }
        (Values::Code(values), Datum::Text(text)) => {
            let (start, longer) = code_of(text);
            let tie = if longer { Ordering::Less } else { Ordering::Equal };
            retain(rows, comparison, |row| values[row].cmp(&start).then(tie));
        }
        _ => return false,
    }
    drop_nulls(column, rows);
    true
}

/// Packs the leading bytes of a string into a code. Also returns `true` if the code does not represent the whole
/// string, for example because the string is too long.
fn code_of(text: &str) -> (u32, bool) {
    if let Some(code) = code(text) {
        return (code, false);
    }
    let mut bytes = [0; rotabase_projection::column::CODE_BYTES_MAX];
    for (place, byte) in bytes.iter_mut().zip(text.bytes()) {
        *place = byte;
    }
    (u32::from_be_bytes(bytes), true)
}

#[inline]
fn retain(rows: &mut Vec<u32>, comparison: Comparison, order: impl Fn(usize) -> Ordering) {
    // A separate loop per operator keeps this match out of the inner loop.
    match comparison {
        Comparison::Equal => rows.retain(|row| order(index(*row)).is_eq()),
        Comparison::NotEqual => rows.retain(|row| order(index(*row)).is_ne()),
        Comparison::Less => rows.retain(|row| order(index(*row)).is_lt()),
        Comparison::LessOrEqual => rows.retain(|row| order(index(*row)).is_le()),
        Comparison::Greater => rows.retain(|row| order(index(*row)).is_gt()),
        Comparison::GreaterOrEqual => rows.retain(|row| order(index(*row)).is_ge()),
    }
}

fn drop_nulls(column: &Column, rows: &mut Vec<u32>) {
    if let Some(nulls) = &column.nulls {
        rows.retain(|row| !nulls[index(*row)]);
    }
}
