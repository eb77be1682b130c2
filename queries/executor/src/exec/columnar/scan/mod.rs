//! The columnar scan stage, which searches the packed table.

mod deferred_filter;
mod packed;

use rotabase_projection::column::ColumnKind;
use rotabase_values::PgType;
use rotabase_values::error::Result;

use self::packed::PackedScan;
use super::flow::{Flow, FlowColumn};
use crate::exec::builder::Builder;
use crate::plan::references::is_row_local;
use crate::plan::{Plan, PlanNode, ScanAccess};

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

/// Compiles a scan whose parent reads rows. Its flow only adds parallelism, so only full scans get one.
pub(super) fn root(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Flow>> {
    let is_whole = matches!(&plan.node, PlanNode::Scan { access, filter, .. }
        if access.may_be_whole() && filter.as_ref().is_none_or(is_row_local));
    if is_whole && builder.allows_columnar(plan) { stage(builder, plan, true) } else { Ok(None) }
}

/// Compiles a scan node into a flow, if its table is packed. `is_root` is true if the parent reads rows.
pub(super) fn stage(builder: &mut Builder<'_>, plan: &Plan, is_root: bool) -> Result<Option<Flow>> {
    let Some(columns) = flow_columns(plan) else { return Ok(None) };
    let scan = PackedScan::compile(builder, plan, &columns, is_root)?;
    Ok(scan.map(|scan| Flow { columns, stage: Box::new(scan) }))
}

/// Returns the output columns if `plan` scans a packed table.
fn flow_columns(plan: &Plan) -> Option<Vec<FlowColumn>> {
    let PlanNode::Scan { relation, columns, access, .. } = &plan.node else { return None };
    if matches!(access, ScanAccess::Count) || !relation.keeps_columns(columns) {
        return None;
    }
    let column = |column: &usize| {
        let column = relation.schema().columns.get(*column)?;
        let kind = match column.ty {
            PgType::Text => ColumnKind::Code,
            PgType::Bool => ColumnKind::Bool,
            ty => fixed(ty)?,
        };
        Some(FlowColumn { kind, nullable: !column.not_null })
    };
    columns.iter().map(column).collect()
}
