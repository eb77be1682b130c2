//! Scans of whole tables that keep columns.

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

/// An index is left for columns if it finds more than one row of so many. Columns would be faster with fewer, too, but may
/// have to be made first.
const ROWS_PER_FOUND: u64 = 100;

/// All of a relation.
#[derive(Debug)]
pub(super) struct Whole {
    relation: Arc<dyn Relation>,
    columns: Vec<usize>,
    /// The index by which the rows are found, unless they are many.
    index: Option<scan::Source>,
}

/// A scan of a whole relation that keeps its columns.
pub(super) struct Scanned<'p> {
    pub(super) relation: &'p Arc<dyn Relation>,
    /// The columns that are read.
    pub(super) of: &'p [usize],
    access: &'p ScanAccess,
    pub(super) filter: Option<&'p Expr>,
    pub(super) columns: Vec<FlowColumn>,
}

impl<'p> Scanned<'p> {
    /// The scan that a plan is, if it is one.
    pub(super) fn of(plan: &'p Plan) -> Option<Self> {
        let PlanNode::Scan { relation, columns, access, filter, .. } = &plan.node else {
            return None;
        };
        if !access.may_be_whole() {
            return None;
        }
        Whole::of(relation, columns)?;
        let schema = relation.schema();
        let column = |column: &usize| {
            let column = schema.columns.get(*column)?;
            Some(FlowColumn { kind: kind(column.ty)?, nullable: !column.not_null })
        };
        let kept = columns.iter().map(column).collect::<Option<Vec<_>>>()?;
        Some(Self { relation, of: columns, access, filter: filter.as_ref(), columns: kept })
    }

    /// That as a flow; none if the filter needs more than the row.
    pub(super) fn flow(self, builder: &mut Builder<'_>) -> Result<Option<Flow>> {
        let Some(mut whole) = Whole::of(self.relation, self.of) else { return Ok(None) };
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

/// What the values of a type are where they are kept as a column.
fn kind(ty: PgType) -> Option<ColumnKind> {
    if ty == PgType::Text { Some(ColumnKind::Code) } else { fixed(ty) }
}

/// What all values of a type are, if they are of fixed width.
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

impl Whole {
    /// These columns of it, if they are kept; if none is wanted, one of them tells how many rows there are.
    pub(super) fn of(relation: &Arc<dyn Relation>, columns: &[usize]) -> Option<Self> {
        let columns = if columns.is_empty() { vec![0] } else { columns.to_vec() };
        let kept = relation.keeps_columns(&columns);
        kept.then(|| Self { relation: Arc::clone(relation), columns, index: None })
    }

    /// Its columns; none if they are not kept, or if the transaction notes which rows it reads.
    pub(super) fn open(&self, env: &Env<'_>) -> Result<Option<Arc<dyn ColumnSource>>> {
        let context = &env.statement.context;
        if context.reads.is_some() {
            return Ok(None);
        }
        if let Some(index) = &self.index
            && !index.finds_more(self.relation.estimate() / ROWS_PER_FOUND, env)?
        {
            return Ok(None);
        }
        self.relation.columns(context, &self.columns)
    }
}

/// The flow of a scan.
pub(super) fn stage(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Flow>> {
    match Scanned::of(plan) {
        Some(scan) => scan.flow(builder),
        None => Ok(None),
    }
}

struct Scan {
    whole: Whole,
    filter: Arc<Filter>,
}

/// What a filter keeps of a table.
pub(super) struct ScanSource {
    table: Arc<dyn ColumnSource>,
    filter: Arc<Filter>,
}

impl ScanSource {
    /// What `filter` keeps.
    pub(super) fn new(table: Arc<dyn ColumnSource>, filter: &Arc<Filter>) -> Self {
        Self { table, filter: Arc::clone(filter) }
    }
}

impl Stage for Scan {
    /// Plans read no more columns than are needed.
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
