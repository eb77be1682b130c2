//! Compiles aggregate calls for columnar execution, and evaluates their arguments over chunks.

use std::sync::Arc;

use rotabase_projection::column::{Column, ColumnKind};
use rotabase_values::PgType;
use rotabase_values::error::Result;

use super::super::computed::ColumnExpression;
use super::super::filter::Filter;
use super::super::flow::{Chunk, FlowColumn};
use super::super::scan;
use super::dictionary::Dictionary;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::operators::aggregate::CompiledAggregate;
use crate::plan::AggregateCall;

/// An aggregate call that is compiled for columnar execution.
#[derive(Debug)]
pub(super) struct ColumnarAggregate {
    pub(super) method: Method,
    /// The `ORDER BY` keys, followed by the arguments.
    inputs: Vec<ColumnExpression>,
    filter: Filter,
    pub(super) result: FlowColumn,
}

/// The way in which an aggregate is computed.
#[derive(Clone, Debug)]
pub(super) enum Method {
    /// In one or two integers per group.
    Integer(IntegerOp),
    /// `count(DISTINCT ..)`, in a hash set.
    CountDistinct,
    /// In one accumulator per group and thread. The accumulators are merged at the end.
    Merged(Arc<CompiledAggregate>),
    /// By collecting the arguments, and then accumulating each group's rows in order.
    Collected(Arc<CompiledAggregate>),
}

/// An aggregate whose state is a count and at most one other integer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IntegerOp {
    Count,
    Min(ColumnKind),
    Max(ColumnKind),
    Sum,
    Average,
}

/// The input of an aggregate call from one chunk.
pub(super) struct CallInput {
    /// The chunk's position in its source.
    pub(super) place: u64,
    /// The number of rows.
    pub(super) rows: usize,
    /// For a call with `FILTER`, the position of each row among the chunk's selected rows.
    pub(super) positions: Option<Vec<usize>>,
    /// The `ORDER BY` keys and the arguments, with one value per row.
    pub(super) columns: Vec<Arc<Column>>,
}

impl ColumnarAggregate {
    /// Compiles a call over `columns`. Returns `None` if it depends on more than the rows of its group.
    pub(super) fn compile(
        builder: &mut Builder<'_>,
        call: &AggregateCall,
        columns: &[FlowColumn],
    ) -> Result<Option<Self>> {
        let inputs = call.order.iter().map(|key| &key.expression).chain(&call.arguments);
        let inputs = inputs.map(|input| ColumnExpression::compile(builder, input, columns));
        let Some(inputs) = inputs.collect::<Result<Option<Vec<_>>>>()? else { return Ok(None) };
        let filter = Filter::compile(builder, call.filter.as_ref(), columns.len())?;
        let Some(filter) = filter else { return Ok(None) };
        let method = Method::of(builder, call, inputs.first().map(|it| it.result().kind))?;
        let kind = match method {
            Method::Integer(IntegerOp::Min(kind) | IntegerOp::Max(kind)) => kind,
            _ => scan::fixed(call.ty).unwrap_or(ColumnKind::Any),
        };
        let result = FlowColumn { kind, nullable: call.function.name != "count" };
        Ok(Some(Self { method, inputs, filter, result }))
    }

    /// Returns the columns that the call references.
    pub(super) fn columns(&self) -> impl Iterator<Item = usize> + '_ {
        self.inputs.iter().flat_map(ColumnExpression::inputs).chain(self.filter.columns())
    }

    /// Returns whether the argument must be dictionary-encoded.
    pub(super) fn needs_dictionary(&self) -> bool {
        matches!(self.method, Method::CountDistinct)
            && self.inputs.iter().any(|input| input.result().kind == ColumnKind::Any)
    }

    /// Evaluates the call's inputs for the rows of a chunk that pass its `FILTER`. Returns `None` if the values do not
    /// fit in memory.
    pub(super) fn input(
        &self,
        chunk: &Chunk,
        dictionary: Option<&Dictionary>,
        env: &Env<'_>,
    ) -> Result<Option<CallInput>> {
        let (mut kept, mut positions) = (Vec::new(), None);
        if !self.filter.is_empty() {
            kept.clone_from(&chunk.rows);
            self.filter.retain(&chunk.columns, &mut kept, env)?;
            let mut left = kept.iter().peekable();
            let rows = chunk.rows.iter().enumerate();
            let passed = rows.filter(|(_, row)| left.next_if_eq(row).is_some());
            positions = Some(passed.map(|(at, _)| at).collect());
        }
        let rows = if positions.is_some() { &kept } else { &chunk.rows };
        let mut columns = Vec::with_capacity(self.inputs.len());
        for input in &self.inputs {
            let Some(column) = encoded(input, dictionary, &chunk.columns, rows, env)? else {
                return Ok(None);
            };
            columns.push(column);
        }
        Ok(Some(CallInput { place: chunk.place, rows: rows.len(), positions, columns }))
    }
}

/// Evaluates an expression for `rows`, and encodes the values if there is a dictionary. Returns `None` if either step
/// requires row-based execution.
pub(super) fn encoded(
    expression: &ColumnExpression,
    dictionary: Option<&Dictionary>,
    columns: &[Arc<Column>],
    rows: &[u32],
    env: &Env<'_>,
) -> Result<Option<Arc<Column>>> {
    match (expression.evaluate(columns, rows, env)?, dictionary) {
        (Some(column), Some(dictionary)) => Ok(dictionary.encode(&column)?.map(Arc::new)),
        (column, _) => Ok(column),
    }
}

impl Method {
    /// Chooses the method for a call whose first input has the kind `input`.
    fn of(
        builder: &mut Builder<'_>,
        call: &AggregateCall,
        input: Option<ColumnKind>,
    ) -> Result<Self> {
        let name = call.function.name;
        // DISTINCT does not affect `min` and `max`.
        let is_plain = call.order.is_empty() && (!call.distinct || matches!(name, "min" | "max"));
        if is_plain && let Some(op) = IntegerOp::of(call, input) {
            return Ok(Self::Integer(op));
        }
        if name == "count" && call.order.is_empty() {
            return Ok(Self::CountDistinct);
        }
        let compiled = Arc::new(CompiledAggregate::new(builder, call)?);
        let is_merged = is_plain
            && call.function.strict
            && call.arguments.len() == 1
            && compiled.accumulator().can_merge();
        Ok(if is_merged { Self::Merged(compiled) } else { Self::Collected(compiled) })
    }
}

impl IntegerOp {
    fn of(call: &AggregateCall, input: Option<ColumnKind>) -> Option<Self> {
        use ColumnKind::{Code, Date, Int4, Int8, TimestampTz};
        let is_ordered = matches!(input, Some(Int4 | Int8 | Date | TimestampTz | Code));
        match (call.function.name, input) {
            ("count", _) => Some(Self::Count),
            ("min", Some(kind)) if is_ordered => Some(Self::Min(kind)),
            ("max", Some(kind)) if is_ordered => Some(Self::Max(kind)),
            ("sum", Some(Int4)) if call.ty == PgType::Int8 => Some(Self::Sum),
            ("avg", Some(Int4)) if call.ty == PgType::Numeric => Some(Self::Average),
            _ => None,
        }
    }
}
