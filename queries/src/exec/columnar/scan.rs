//! The columnar scan stage, which reads a whole table from its cached columns.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::column::{ColumnKind, ColumnSource, Piece};
use crate::error::Result;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::operators::scan;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess};
use crate::relation::Relation;
use crate::types::PgType;

use super::filter::Filter;
use super::flow::{Chunk, Flow, FlowColumn, Source, Stage};

/// A columnar scan replaces a broad index scan if one of the index ranges has more entries than the table's estimated
/// row count divided by this number. A columnar scan would also be faster for fewer matches, but the column cache may
/// have to be built first.
const INDEX_SELECTIVITY_DIVISOR: u64 = 100;

/// A selection of a relation's cached columns, to be read for all rows.
#[derive(Debug)]
pub(super) struct CachedColumns {
    relation: Arc<dyn Relation>,
    columns: Vec<usize>,
    /// The index access that the optimiser chose, if any. Unless it matches many rows (see
    /// [`INDEX_SELECTIVITY_DIVISOR`]), the cached columns are not opened and the row-based scan uses the index.
    index: Option<scan::Source>,
}

/// A scan node that can be executed on its relation's cached columns.
pub(super) struct ColumnarScan<'p> {
    pub(super) relation: &'p Arc<dyn Relation>,
    /// The numbers of the relation's columns to read.
    pub(super) of: &'p [usize],
    access: &'p ScanAccess,
    pub(super) filter: Option<&'p Expr>,
    pub(super) columns: Vec<FlowColumn>,
}

impl<'p> ColumnarScan<'p> {
    /// Returns `None` unless `plan` is a scan that can use cached columns.
    pub(super) fn of(plan: &'p Plan) -> Option<Self> {
        let PlanNode::Scan { relation, columns, access, filter, .. } = &plan.node else {
            return None;
        };
        if !access.may_be_whole() {
            return None;
        }
        CachedColumns::of(relation, columns)?;
        let schema = relation.schema();
        let column = |column: &usize| {
            let column = schema.columns.get(*column)?;
            Some(FlowColumn { kind: kind(column.ty)?, nullable: !column.not_null })
        };
        let kept = columns.iter().map(column).collect::<Option<Vec<_>>>()?;
        Some(Self { relation, of: columns, access, filter: filter.as_ref(), columns: kept })
    }

    /// Compiles the scan into a flow. Returns `None` if its filter depends on more than the current row.
    pub(super) fn flow(self, builder: &mut Builder<'_>) -> Result<Option<Flow>> {
        let Some(mut whole) = CachedColumns::of(self.relation, self.of) else { return Ok(None) };
        if !matches!(self.access, ScanAccess::Full) {
            let compile = &mut |expr: &Expr| builder.expression(expr);
            whole.index =
                Some(scan::Source::compile(self.relation, self.of, self.access, compile)?);
        }
        let Some(filter) = Filter::compile(builder, self.filter, self.columns.len())? else {
            return Ok(None);
        };
        let stage = Box::new(Scan { whole, filter: Arc::new(filter) });
        Ok(Some(Flow { columns: self.columns, stage }))
    }
}

/// Returns the representation of a type in the column cache.
fn kind(ty: PgType) -> Option<ColumnKind> {
    if ty == PgType::Text { Some(ColumnKind::Code) } else { fixed(ty) }
}

/// Returns the column kind for a fixed-width type, or `None` for other types.
pub(super) fn fixed(ty: PgType) -> Option<ColumnKind> {
    Some(match ty {
        PgType::Int4 => ColumnKind::Int4,
        PgType::Int8 => ColumnKind::Int8,
        PgType::Date => ColumnKind::Date,
        PgType::TimestampTz => ColumnKind::TimestampTz,
        PgType::Uuid => ColumnKind::Uuid,
        _ => return None,
    })
}

impl CachedColumns {
    /// Returns `None` unless the relation caches all of `columns`. If `columns` is empty, column 0 is read to count the
    /// rows.
    pub(super) fn of(relation: &Arc<dyn Relation>, columns: &[usize]) -> Option<Self> {
        let columns = if columns.is_empty() { vec![0] } else { columns.to_vec() };
        let kept = relation.keeps_columns(&columns);
        kept.then(|| Self { relation: Arc::clone(relation), columns, index: None })
    }

    /// Opens the cached columns. Returns `None` if they are unavailable, the transaction tracks its reads, or the index
    /// is selective enough to use instead.
    pub(super) fn open(&self, env: &Env<'_>) -> Result<Option<Arc<dyn ColumnSource>>> {
        let context = &env.statement.context;
        if context.reads.is_some() {
            return Ok(None);
        }
        if let Some(index) = &self.index
            && !index.finds_more(self.relation.estimate() / INDEX_SELECTIVITY_DIVISOR, env)?
        {
            return Ok(None);
        }
        self.relation.columns(context, &self.columns)
    }
}

/// Compiles a scan node into a flow, if it can use cached columns.
pub(super) fn stage(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Flow>> {
    match ColumnarScan::of(plan) {
        Some(scan) => scan.flow(builder),
        None => Ok(None),
    }
}

struct Scan {
    whole: CachedColumns,
    filter: Arc<Filter>,
}

/// A source that reads a table's columns and applies a filter.
pub(super) struct ScanSource {
    table: Arc<dyn ColumnSource>,
    filter: Arc<Filter>,
}

impl ScanSource {
    /// Creates a source for the rows of `table` that pass `filter`.
    pub(super) fn new(table: Arc<dyn ColumnSource>, filter: &Arc<Filter>) -> Self {
        Self { table, filter: Arc::clone(filter) }
    }
}

impl Stage for Scan {
    /// Does nothing, because the optimiser has already pruned the scan's columns.
    fn narrow(&mut self, _: &[bool]) {}

    fn open(&mut self, _: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(table) = self.whole.open(env)? else { return Ok(None) };
        Ok(Some(Arc::new(ScanSource::new(table, &self.filter))))
    }
}

impl Source for ScanSource {
    fn pieces(&self) -> VecDeque<Piece> {
        if self.filter.keeps_nothing() { VecDeque::new() } else { self.table.pieces() }
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let (batch, left) = self.table.read(piece)?;
        let rows = self.filter.rows(&batch.columns, batch.rows, env)?;
        Ok((Chunk { place: 0, keys: Some(batch.keys), columns: batch.columns, rows }, left))
    }

    fn rows(&self) -> u64 {
        self.table.rows()
    }
}
