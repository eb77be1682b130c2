//! The columnar scan stage, which searches the packed table, or else reads the whole table from cached chunks.

mod deferred_filter;
mod packed;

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

use self::packed::{Opened, PackedScan};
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
        if matches!(access, ScanAccess::Count) {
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

    /// Returns whether the scan may read the whole table from cached chunks.
    pub(super) fn may_be_whole(&self) -> bool {
        self.access.may_be_whole()
    }

    /// Compiles the scan for cached chunks. Returns `None` if it has a selective index, or if its filter depends on
    /// more than the current row.
    fn chunks(&self, builder: &mut Builder<'_>) -> Result<Option<(CachedColumns, Arc<Filter>)>> {
        let whole = CachedColumns::of(self.relation, self.of).filter(|_| self.may_be_whole());
        let Some(mut whole) = whole else { return Ok(None) };
        if !matches!(self.access, ScanAccess::Full) {
            let compile = &mut |expr: &Expr| builder.expression(expr);
            whole.index =
                Some(scan::Source::compile(self.relation, self.of, self.access, compile)?);
        }
        let filter = Filter::compile(builder, self.filter, self.columns.len())?;
        Ok(filter.map(|filter| (whole, Arc::new(filter))))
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

    /// Opens the cached chunks. Returns `None` if they are unavailable, the transaction tracks its reads, or the index
    /// or the packed table is to be used instead.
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
        // No chunks are cached beside the packed table, which the row-based scan can search.
        if self.relation.packed(context, usize::MAX)?.is_some() {
            return Ok(None);
        }
        self.relation.columns(context, &self.columns)
    }
}

/// Compiles a scan node into a flow for another stage, if it can use cached columns.
pub(super) fn stage(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Flow>> {
    flow(builder, plan, false)
}

/// Like [`stage`], for a scan whose parent reads rows. Its flow only adds parallelism, so only full scans get one.
pub(super) fn root(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Flow>> {
    let is_whole = matches!(&plan.node, PlanNode::Scan { access, .. } if access.may_be_whole());
    if is_whole && builder.allows_columnar(plan) { flow(builder, plan, true) } else { Ok(None) }
}

fn flow(builder: &mut Builder<'_>, plan: &Plan, is_root: bool) -> Result<Option<Flow>> {
    let Some(scan) = ColumnarScan::of(plan) else { return Ok(None) };
    let chunks = scan.chunks(builder)?;
    let packed = PackedScan::compile(builder, plan, &scan.columns, is_root)?;
    if chunks.is_none() && (is_root || packed.is_none()) {
        return Ok(None);
    }
    Ok(Some(Flow { columns: scan.columns, stage: Box::new(Scan { packed, chunks }) }))
}

struct Scan {
    packed: Option<PackedScan>,
    /// The fallback if the packed table is unavailable.
    chunks: Option<(CachedColumns, Arc<Filter>)>,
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
    fn narrow(&mut self, wanted: &[bool]) {
        if let Some(packed) = &mut self.packed {
            packed.narrow(wanted);
        }
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        match self.packed.as_mut().map(|packed| packed.open(ordered, env)).transpose()? {
            Some(Opened::Source(source)) => return Ok(Some(source)),
            Some(Opened::FewRows) => return Ok(None),
            Some(Opened::Unavailable) | None => {}
        }
        let Some((whole, filter)) = &self.chunks else { return Ok(None) };
        let Some(table) = whole.open(env)? else { return Ok(None) };
        Ok(Some(Arc::new(ScanSource::new(table, filter))))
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
