//! TRUNCATE, which runs as one DELETE per table. With several tables, the session has opened a transaction to make it
//! atomic.

use std::sync::Arc;

use rotabase_queries::error::Result;
use rotabase_queries::sql::{Bound, Truncate};

use super::recompute::{in_one_write, recompute_if_stale};
use super::update_delete::update_or_delete;
use super::with::needs_open_write;
use crate::state::session::api::Execution;
use crate::state::session::bound::BoundStatement;
use crate::state::session::running;
use crate::statement::bind::plan_part;
use crate::transaction::Access;

/// Executes a TRUNCATE.
pub(crate) async fn truncate(
    access: &mut Access,
    truncate: &Truncate,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
) -> Result<Execution> {
    access.notices.add_all(&truncate.notices);
    for delete in &truncate.deletes {
        let table = plan_part(access, bound, statement, Bound::Delete(delete.clone())).await?;
        if needs_open_write(&table.bound) && access.transaction.open().is_none() {
            in_one_write(access, &table, Vec::new(), statement).await?;
            continue;
        }
        let deleted = update_or_delete(access, &table, statement, Vec::new()).await;
        recompute_if_stale(access, &table, statement, deleted).await?;
    }
    Ok(Execution::Done("TRUNCATE TABLE".to_owned()))
}
