//! Replicates roles, grants and views. They are part of the cluster state, and each node keeps a copy in its catalog
//! file.

use std::time::Duration;

use bytes::Bytes;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::cluster::Cluster;
use rotabase_raft::cluster::control::{Control, Refusal};
use rotabase_raft::{WriteError, offload};
use tokio::sync::watch;

use crate::state::node::{Database, schedule_resolve_pending};
use crate::state::roles;
use crate::state::roles::{ObjectStore, Objects};

/// The delay before the publication of the origins is retried.
const ORIGINS_RETRY: Duration = Duration::from_secs(1);

/// Applies `change` to the cluster's catalog, waits for a quorum, and installs the result in `store`.
pub(crate) async fn replicate_change<T>(
    cluster: &Cluster,
    store: &ObjectStore,
    change: impl FnOnce(&mut Objects) -> Result<T>,
) -> Result<T> {
    let state = cluster.state();
    let (value, catalog) = offload::run(|| {
        let mut objects = match &state.catalog {
            Some(catalog) => roles::parse(catalog)?,
            None => Objects::clone(&store.current()),
        };
        let value = change(&mut objects)?;
        objects.check_count()?;
        serialize(&objects).map(|catalog| (value, catalog))
    })?;
    let replaced = cluster.replace_catalog(state.catalog_revision, catalog.clone()).await;
    replaced.map_err(replication_error)?;
    store.install(state.catalog_revision + 1, &catalog)?;
    Ok(value)
}

fn replication_error(error: WriteError<Control>) -> SqlError {
    match error {
        WriteError::Refused { refusal: Refusal::CatalogChanged, .. } => {
            crate::state::sqlstate::conflict()
        }
        WriteError::OutcomeUnknown => SqlError::new(
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
            "the outcome of the statement is unknown: leadership was lost before it was confirmed",
        ),
        error => SqlError::new(SqlState::CANNOT_CONNECT_NOW, error.to_string())
            .with_detail("Nothing was stored."),
    }
}

/// Returns whether this node knows the database's former cluster IDs. A node that has just joined may not.
pub(crate) fn knows_origins(database: &Database) -> Result<bool> {
    let Some(cluster) = database.shared().membership() else { return Ok(true) };
    let state = cluster.state();
    let catalog = offload::run(|| state.catalog.as_deref().map(roles::parse)).transpose()?;
    let (published, known) = (catalog.map(|it| it.origins).unwrap_or_default(), database.origins());
    Ok(state.last >= cluster.node_address().id && published.iter().all(|it| known.contains(it)))
}

/// Installs each new revision of the cluster's catalog on this node, until `stop` is signalled.
pub(crate) async fn follow(database: Database, cluster: Cluster, mut stop: watch::Receiver<bool>) {
    let mut changes = cluster.changes();
    let mut seen = 0;
    loop {
        let state = cluster.state();
        if let Some(catalog) = &state.catalog
            && state.catalog_revision != seen
        {
            seen = state.catalog_revision;
            match database.shared().objects.install(seen, catalog) {
                Ok(true) => {
                    database.refresh_catalog();
                    if !database.shared().objects.current().pending.is_empty() {
                        schedule_resolve_pending(&database);
                    }
                }
                Ok(false) => {}
                Err(error) => tracing::error!(%error, "could not apply replicated roles and views"),
            }
        }
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            _ = stop.wait_for(|stop| *stop) => return,
        }
    }
}

/// Publishes the founder's roles and views as the cluster's initial catalog, unless the cluster already has one.
pub(crate) async fn publish_initial_catalog(database: &Database, cluster: &Cluster) -> Result<()> {
    let founder = cluster.node_address().id == rotabase_raft::cluster::BOOTSTRAP_NODE;
    let state = cluster.state();
    if !founder || state.catalog.is_some() || state.members.len() != 1 {
        return Ok(());
    }
    publish(cluster, 0, &database.shared().objects.current()).await
}

/// Adds this node's origins to the cluster's catalog, which lacks them if an earlier release wrote it.
pub(crate) async fn publish_origins(database: Database, mut stop: watch::Receiver<bool>) {
    let origins = database.origins();
    let Some(cluster) = database.shared().membership().filter(|_| !origins.is_empty()) else {
        return;
    };
    let publishing = async {
        while let Err(error) = add_origins(cluster, &origins).await {
            tracing::debug!(%error, "could not publish the database's former cluster IDs");
            tokio::time::sleep(ORIGINS_RETRY).await;
        }
    };
    tokio::select! {
        () = publishing => {}
        _ = stop.wait_for(|stop| *stop) => {}
    }
}

async fn add_origins(cluster: &Cluster, origins: &[String]) -> Result<()> {
    let state = cluster.state();
    let Some(catalog) = &state.catalog else { return Ok(()) };
    let mut objects = roles::parse(catalog)?;
    if !objects.add_origins(origins) {
        return Ok(());
    }
    publish(cluster, state.catalog_revision, &objects).await
}

/// Replaces the cluster's catalog if it is still at `revision`.
async fn publish(cluster: &Cluster, revision: u64, objects: &Objects) -> Result<()> {
    let replaced = cluster.replace_catalog(revision, serialize(objects)?).await;
    replaced.map_err(|error| SqlError::new(SqlState::IO_ERROR, error.to_string()))
}

fn serialize(objects: &Objects) -> Result<Bytes> {
    let catalog = serde_json::to_vec(objects);
    catalog.map(Bytes::from).map_err(|error| SqlError::internal(error.to_string()))
}
