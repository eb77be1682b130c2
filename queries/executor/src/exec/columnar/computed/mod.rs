//! Evaluates expressions over the columns of a chunk.
//!
//! A schedule repeats its values: a chunk of 8,192 legs has a few hundred airports, days and block times. The rows are
//! therefore divided into classes that must have the same result ([`determinants`]), and the row-based evaluator runs
//! on the first row of each class. Results and errors are those of evaluating every row.

mod determinants;

use std::sync::Arc;

pub(super) use determinants::Determinants;
use rotabase_projection::column::{Column, ColumnKind, Values, index};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::size::heap_bytes;
use rotabase_values::{Datum, PgType};

use super::flow::FlowColumn;
use super::scan;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::plan::references::is_row_local;
use crate::plan::{Expr, references};

/// The maximum total size in bytes of the values that one expression computes for one chunk.
const COMPUTED_BYTES_MAX: usize = 8 << 20;

/// An expression that is compiled for evaluation over chunks.
#[derive(Debug)]
pub(super) struct ColumnExpression {
    expression: Compiled,
    /// The input columns that the expression references, in ascending order.
    inputs: Vec<usize>,
    determinants: Determinants,
    /// Whether the expression is a call that takes a column as its second argument and returns a `timestamptz`.
    may_truncate: bool,
    result: FlowColumn,
}

impl ColumnExpression {
    /// Compiles an expression over `columns`. Returns `None` if it depends on more than the current row.
    pub(super) fn compile(
        builder: &mut Builder<'_>,
        expression: &Expr,
        columns: &[FlowColumn],
    ) -> Result<Option<Self>> {
        if !is_row_local(expression) {
            return Ok(None);
        }
        let compiled = builder.expression(expression)?;
        let result = match compiled.column() {
            Some(column) => columns[column],
            None => FlowColumn {
                kind: scan::fixed(expression.ty()).unwrap_or(ColumnKind::Any),
                nullable: true,
            },
        };
        let inputs: Vec<usize> = references::columns(expression).into_iter().collect();
        let determinants = Determinants::of(builder, expression)?;
        let may_truncate = matches!(expression, Expr::Call(call)
            if call.ty == PgType::TimestampTz
                && matches!(call.arguments.get(1), Some(Expr::Column(..))));
        Ok(Some(Self { expression: compiled, inputs, determinants, may_truncate, result }))
    }

    /// Returns the type of the result.
    pub(super) fn result(&self) -> FlowColumn {
        self.result
    }

    /// Returns the input columns that the expression references.
    pub(super) fn inputs(&self) -> impl Iterator<Item = usize> + '_ {
        self.inputs.iter().copied()
    }

    /// Returns a column with one value for each of `rows`, or `None` if the values exceed [`COMPUTED_BYTES_MAX`].
    pub(super) fn evaluate(
        &self,
        columns: &[Arc<Column>],
        rows: &[u32],
        env: &Env<'_>,
    ) -> Result<Option<Arc<Column>>> {
        if let Some(column) = self.expression.column() {
            let column = &columns[column];
            let is_whole = rows.len() == column.len() && rows.is_sorted();
            return Ok(Some(if is_whole {
                Arc::clone(column)
            } else {
                column.select(rows).into()
            }));
        }
        if self.may_truncate
            && let Some(column) = self.determinants.truncated(columns, rows)
        {
            return Ok(Some(Arc::new(column)));
        }
        let column = match self.determinants.classify(columns, rows) {
            None => self.evaluate_each(columns, rows, env)?,
            Some(classes) => self
                .evaluate_each(columns, &classes.first_rows, env)?
                .map(|results| results.select(&classes.numbers)),
        };
        Ok(column.map(Arc::new))
    }

    fn evaluate_each(
        &self,
        columns: &[Arc<Column>],
        rows: &[u32],
        env: &Env<'_>,
    ) -> Result<Option<Column>> {
        let mut row = vec![Datum::Null; self.inputs.last().map_or(0, |last| last + 1)];
        let (mut results, mut bytes) = (Vec::with_capacity(rows.len()), 0);
        for number in rows {
            for input in &self.inputs {
                row[*input] = columns[*input].datum(index(*number));
            }
            let result = self.expression.eval(&row, env)?.into_owned();
            bytes += heap_bytes(&result);
            if bytes > COMPUTED_BYTES_MAX {
                return Ok(None);
            }
            results.push(result);
        }
        column_of(self.result.kind, results).map(Some)
    }
}

/// Builds a column from its values.
pub(super) fn column_of(kind: ColumnKind, values: Vec<Datum>) -> Result<Column> {
    if kind == ColumnKind::Any {
        let nulls = values.iter().any(Datum::is_null);
        let nulls = nulls.then(|| values.iter().map(Datum::is_null).collect());
        let places = (0..).take(values.len()).collect();
        return Ok(Column { kind, values: Values::Placed(places, Arc::new(values)), nulls });
    }
    let mut column = Column::with_capacity(kind, values.len());
    if values.iter().all(|value| column.push(value)) {
        Ok(column)
    } else {
        Err(SqlError::internal("a value does not fit its column"))
    }
}
