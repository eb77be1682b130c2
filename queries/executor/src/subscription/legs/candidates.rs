//! Searches for the legs that a subscription's snapshot can contain, so that a narrow condition does not cost a scan.

use std::sync::Arc;

use rotabase_engine::schedule::LegId;
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};

use crate::exec::{Cursor, ExecContext};
use crate::optimize::{optimize, shape};
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, references, walk};
use crate::relation::Relation;
use crate::tables::legs::ID;

/// The number of candidates from which the snapshot is read in chunks of the whole table instead.
const CANDIDATES_MAX: u16 = 1 << 13;

/// Returns the ascending ids of the legs that satisfy the conjuncts of `condition` on the columns of `legs`. Returns
/// `None` if there is no such conjunct, or too many legs.
pub(super) fn candidates(
    legs: Arc<dyn Relation>,
    condition: &Expr,
    context: ExecContext,
) -> Result<Option<Vec<LegId>>> {
    let columns = shape::unnamed(legs.schema().columns.iter().map(|it| it.ty));
    let mut conjuncts = walk::conjuncts(condition.clone());
    conjuncts.retain(|it| references::columns(it).iter().all(|column| *column < columns.len()));
    let filter @ Some(_) = walk::conjunction(conjuncts) else { return Ok(None) };

    let node = PlanNode::Scan {
        relation: legs,
        columns: (0..columns.len()).collect(),
        access: ScanAccess::Full,
        filter,
        alias: None,
        defers_reads: false,
    };
    let id = vec![Expr::Column(ID, PgType::Uuid)];
    let plan = Plan { node, columns }.project(id, shape::unnamed([PgType::Uuid]));
    let plan = optimize(shape::limit(plan, shape::bigint(CANDIDATES_MAX.into())));

    let (mut cursor, mut ids) = (Cursor::open(Arc::new(plan), context)?, Vec::new());
    while let Some(batch) = cursor.next()? {
        let id = |value| if let Datum::Uuid(id) = value { Some(LegId(id)) } else { None };
        ids.extend(batch.values.into_iter().filter_map(id));
    }
    ids.sort_unstable();
    Ok((ids.len() < CANDIDATES_MAX.into()).then_some(ids))
}
