//! Turns a stopped node's log into that of a single-node database with whole transactions only. Restore, promotion and
//! recovery share these steps.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::env::Clock;
use rotabase_engine::log::LogStore;
use rotabase_queries::error::Result;
use rotabase_queries::projection::delete_projections;
use rotabase_raft::DirectoryStore;
use rotabase_raft::torn::{AffectedTransaction, RepairEffect, TornRepair};
use uuid::Uuid;

use super::log_check::LogState;
use crate::node::PROJECTIONS_DIRECTORY;
use crate::node::sqlstate::{node_error, utc};

/// Plans the repair of a log's torn transactions.
pub(super) fn plan_repair(log: &LogStore, state: LogState) -> Result<TornRepair> {
    match TornRepair::plan(log) {
        Err(StoreError::Corrupted(_)) if state == LogState::Salvaged => Ok(TornRepair::default()),
        repair => Ok(repair?),
    }
}

/// Closes the log `store` of the directory `data`, and drops its torn transactions. Returns the transactions that were
/// dropped or kept in part. `cluster` is the database's new cluster ID.
pub(super) fn drop_torn(
    data: &Path,
    store: Arc<DirectoryStore>,
    state: LogState,
    cluster: Uuid,
) -> Result<Vec<AffectedTransaction>> {
    store.close();
    let repair = plan_repair(store.log_store(), state)?;
    if !repair.transactions().is_empty() {
        delete_projections(&data.join(PROJECTIONS_DIRECTORY))?;
        repair.apply(store.log_store(), cluster.as_u64_pair().1)?;
    }
    Ok(repair.transactions().to_vec())
}

/// Makes a log without torn transactions that of a single-node database, and closes it.
pub(super) async fn take_over(
    store: Arc<DirectoryStore>,
    cluster: Uuid,
    clock: Arc<dyn Clock>,
) -> Result<()> {
    let converted = rotabase_raft::rebootstrap(&store, cluster, clock).await;
    store.close();
    converted.map_err(node_error)
}

/// Returns the torn transactions of a full node's log whose missing entries exist on no node. With `is_single_node`, no other
/// node has the log, so these are all torn ones.
pub fn torn_for_good(log: &LogStore, is_single_node: bool) -> Result<Vec<AffectedTransaction>> {
    let mut torn = TornRepair::plan(log)?.transactions().to_vec();
    torn.retain(|it| it.effect != RepairEffect::DroppedAsDependent);
    torn.retain(|it| is_single_node || it.precedes_conversion);
    Ok(torn)
}

/// Names a transaction for an operator.
pub fn name_transaction(transaction: &AffectedTransaction) -> String {
    let AffectedTransaction { user, events, .. } = transaction;
    let at = utc(transaction.timestamp.microseconds());
    match transaction.id {
        Some(id) => {
            format!("transaction {id} of {at} (role \"{user}\", {events} surviving events)")
        }
        None => format!("a transaction of {at} ({events} surviving events)"),
    }
}

/// Describes the effect of a conversion on a transaction, in one line.
pub fn describe_effect(transaction: &AffectedTransaction) -> String {
    let name = name_transaction(transaction);
    match transaction.effect {
        RepairEffect::DroppedAsTorn => {
            format!("dropped {name}: some of its log entries are missing")
        }
        RepairEffect::DroppedAsDependent => {
            format!("dropped {name}: it builds on a dropped transaction")
        }
        RepairEffect::KeptInPart => format!(
            "kept part of {name}: some of its log entries are missing, but later writes build on it"
        ),
    }
}
