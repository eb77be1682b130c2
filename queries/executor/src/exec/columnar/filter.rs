//! The columnar filter stage, which removes rows from a chunk's selection vector.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_projection::column::{Column, Piece, Values, code, index};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::computed::Determinants;
use super::flow::{Chunk, Source, Stage};
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::comparison::Comparison;
use crate::exec::expression::{Compiled, CompiledComparison};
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
            Condition::Rows { predicate: Compiled::Constant(constant), .. } => {
                !matches!(constant, Datum::Bool(true))
            }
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
    input: Box<dyn Stage>,
    filter: Arc<Filter>,
    /// For each column, whether the filter references it.
    looked_at: Vec<bool>,
}

struct FilteredSource {
    input: Arc<dyn Source>,
    filter: Arc<Filter>,
}

impl Filtered {
    /// Creates a stage that filters an input of `width` columns.
    pub(super) fn new(input: Box<dyn Stage>, filter: Filter, width: usize) -> Self {
        let looked_at = super::flow::wanted(filter.columns(), width);
        Self { input, filter: Arc::new(filter), looked_at }
    }
}

impl Stage for Filtered {
    fn narrow(&mut self, wanted: &[bool]) {
        let both = wanted.iter().zip(&self.looked_at).map(|(left, right)| *left || *right);
        self.input.narrow(&both.collect::<Vec<_>>());
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(input) = self.input.open(ordered, env)? else { return Ok(None) };
        Ok(Some(Arc::new(FilteredSource { input, filter: Arc::clone(&self.filter) })))
    }
}

impl Source for FilteredSource {
    fn pieces(&self) -> VecDeque<Piece> {
        self.input.pieces()
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let (mut chunk, left) = self.input.read(piece, env)?;
        self.filter.retain(&chunk.columns, &mut chunk.rows, env)?;
        Ok((chunk, left))
    }

    fn rows(&self) -> u64 {
        self.input.rows()
    }
}

impl Condition {
    fn new(predicate: Compiled, columns: Vec<usize>) -> Self {
        match predicate {
            Compiled::IsNull { input, negated } if let Some(column) = input.column() => {
                Self::Null { column, negated }
            }
            Compiled::Compare(it) => Self::comparison(*it, columns),
            predicate => Self::Rows { predicate, columns },
        }
    }

    fn comparison(it: CompiledComparison, columns: Vec<usize>) -> Self {
        let (comparison, left, right) = it.into_parts();
        match (left, right) {
            (Compiled::Column(left), Compiled::Column(right)) => {
                Self::Columns { left, right, comparison }
            }
            (Compiled::Column(column), Compiled::Constant(value)) if !value.is_null() => {
                Self::Value { column, comparison, value }
            }
            (Compiled::Constant(value), Compiled::Column(column)) if !value.is_null() => {
                Self::Value { column, comparison: comparison.commuted(), value }
            }
            (left, right) => {
                let predicate =
                    Compiled::Compare(Box::new(CompiledComparison::new(comparison, left, right)));
                Self::Rows { predicate, columns }
            }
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
                Ok(())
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
                Ok(())
            }
            Self::Value { column, comparison, value } => {
                let column = &of[*column];
                if !compare_value(column, value, *comparison, rows) {
                    rows.retain(|row| {
                        let left = column.datum(index(*row));
                        !left.is_null() && comparison.holds(crate::exec::key::compare(&left, value))
                    });
                }
                Ok(())
            }
            Self::Rows { predicate, columns } => {
                let mut values = vec![Datum::Null; width];
                let mut failed = Ok(());
                rows.retain(|row| {
                    if failed.is_err() {
                        return false;
                    }
                    for column in columns {
                        values[*column] = of[*column].datum(index(*row));
                    }
                    predicate.test(&values, env).map_or_else(
                        |error| {
                            failed = Err(error);
                            false
                        },
                        |holds| holds == Some(true),
                    )
                });
                failed
            }
        }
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
        (Values::Int4(values), Datum::Date(value)) => {
            retain(rows, comparison, |row| values[row].cmp(value));
        }
        (Values::Int4(values), Datum::Int4(value)) => {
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
