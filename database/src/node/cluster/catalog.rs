//! Replicates roles, grants and views through the system shard.
//!
//! A change reserves the catalog at the shard's leader, is computed from the latest state, and logs the changed objects.
//! Every member [applies the records](super::catalog_log) in order. Its catalog file is only a copy of the result.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_raft::cluster::control::{Control, Refusal};
use rotabase_raft::cluster::{BOOTSTRAP_NODE, Cluster};
use rotabase_raft::remote::LEADER_WAIT_TIMEOUT;
use rotabase_raft::{WriteError, offload};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::catalog_log::{CatalogLog, LoggedCatalog};
use crate::node::roles::{Amendment, CATALOG_FILE, Objects};
use crate::node::{Database, schedule_resolve_pending, sqlstate};

/// The delay before failed background work is retried.
const BACKGROUND_RETRY: Duration = Duration::from_millis(500);

/// The delay before a change is retried with another leader, and between the checks of a starting node.
const PAUSE: Duration = Duration::from_millis(20);

/// How long a restarted node waits for connections to a quorum before it admits logins with its stored roles.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// A member's state of the catalog's replication.
#[derive(Debug, Default)]
pub(crate) struct MemberCatalog {
    /// Created on first use. Its lock also orders the installations.
    log: Mutex<Option<CatalogLog>>,
    /// Whether the node has had the current catalog at some time since its start.
    has_caught_up: AtomicBool,
}

impl MemberCatalog {
    pub(crate) fn has_caught_up(&self) -> bool {
        self.has_caught_up.load(Ordering::Acquire)
    }
}

/// Puts the records that this node has received into effect. `is_current` specifies that the leader has just confirmed
/// them to be complete.
async fn install(
    database: &Database,
    cluster: &Cluster,
    is_current: bool,
) -> Result<LoggedCatalog> {
    let shared = database.shared();
    let mut log = shared.member_catalog.log.lock().await;
    let has_admission = cluster.state().last >= cluster.node_address().id;
    let latest = log.get_or_insert_with(|| CatalogLog::new(cluster)).latest(cluster).await?;
    // A joining node passes through old catalogs. After a crash, the file can be ahead of the entries that the node knows
    // to be committed.
    let is_outdated = !is_current
        && (!has_admission || latest.objects.revision < shared.objects.current().revision);
    if latest.records > 0 && !is_outdated && shared.objects.install(Arc::clone(&latest.objects)) {
        database.refresh_catalog();
        if !latest.objects.pending.is_empty() {
            schedule_resolve_pending(database);
        }
    }
    Ok(latest)
}

/// Installs the catalog of the node's own log, without contacting other nodes.
async fn install_received(database: &Database, cluster: &Cluster) -> Result<()> {
    install(database, cluster, false).await.map(drop)
}

/// Installs every change that any node acknowledged before the call.
pub(crate) async fn catch_up(database: &Database, cluster: &Cluster) -> Result<()> {
    cluster.catch_up().await.map_err(|error| sqlstate::unconfirmed_catalog(reason(&error)))?;
    install_current(database, cluster).await.map(drop)
}

async fn install_current(database: &Database, cluster: &Cluster) -> Result<LoggedCatalog> {
    let latest = install(database, cluster, true).await?;
    database.shared().member_catalog.has_caught_up.store(true, Ordering::Release);
    Ok(latest)
}

/// Applies `change` to the cluster's current catalog, waits for a quorum, and installs the result on this node.
pub(crate) async fn replicate_change<T>(
    database: &Database,
    cluster: &Cluster,
    change: impl Fn(&mut Objects) -> Result<T>,
) -> Result<T> {
    let until = Instant::now() + LEADER_WAIT_TIMEOUT;
    let (value, positions) = loop {
        let error = match cluster.reserve_catalog().await {
            Ok(reservation) => {
                let before = install_current(database, cluster).await?;
                check_may_amend(cluster, &before)?;
                let (value, amendment) = offload::run(|| compute(database, &before, &change))?;
                let Some(amendment) = amendment else { return Ok(value) };

                match reservation.store(before.records, amendment).await {
                    Ok(positions) => break (value, positions),
                    Err(error) => error,
                }
            }
            Err(error) => error,
        };

        let is_reservation_lost = error.is_retryable(true)
            || matches!(error, WriteError::Refused { refusal: Refusal::CatalogChanged, .. });
        if !is_reservation_lost || Instant::now() >= until {
            return Err(replication_error(&error));
        }
        sleep(PAUSE).await;
    };

    if cluster.wait_for(&positions).await.is_err()
        || install_received(database, cluster).await.is_err()
    {
        // An acknowledgement would promise that this node's sessions see the change.
        return Err(replication_error(&WriteError::OutcomeUnknown));
    }

    // A restarted node starts from the file. After a failure, a background task logs the error and retries.
    let _ = database.shared().objects.save();
    Ok(value)
}

/// Fails if only the founder may log the first record. A founder of 0.1 admitted nodes before it logged its catalog, so
/// its file can be the only copy, which another member's first record would replace.
fn check_may_amend(cluster: &Cluster, logged: &LoggedCatalog) -> Result<()> {
    let is_founder = cluster.node_address().id == BOOTSTRAP_NODE;
    if logged.records > 0 || is_founder || !cluster.state().members.contains_key(&BOOTSTRAP_NODE) {
        return Ok(());
    }
    Err(error!(CANNOT_CONNECT_NOW, "could not store the change of roles and views")
        .with_detail("Nothing was stored. Node 1 has not published its roles and views yet.")
        .with_hint(
            "Start node 1. If it is lost, and the other nodes have a quorum without it, run \
             `rotabase cluster remove 1`.",
        ))
}

/// Returns the result of `change`, and the amendment to log unless it changes nothing.
fn compute<T>(
    database: &Database,
    before: &LoggedCatalog,
    change: impl Fn(&mut Objects) -> Result<T>,
) -> Result<(T, Option<Bytes>)> {
    let mut objects = match before.records {
        0 => Objects::clone(&database.shared().objects.current()),
        _ => Objects::clone(&before.objects),
    };
    let value = change(&mut objects)?;
    if objects == *before.objects {
        return Ok((value, None));
    }
    objects.check_count()?;
    objects.revision += 1;

    let amendment = serde_json::to_vec(&Amendment::between(&before.objects, &objects));
    let amendment = amendment.map_err(|error| SqlError::internal(error.to_string()))?;
    Ok((value, Some(amendment.into())))
}

fn replication_error(error: &WriteError<Control>) -> SqlError {
    match error {
        WriteError::OutcomeUnknown => error!(
            TRANSACTION_RESOLUTION_UNKNOWN,
            "the outcome of the statement is unknown: leadership was lost before it was confirmed"
        )
        .with_hint("Check whether the change was stored before you retry."),
        WriteError::TooLarge => {
            error!(PROGRAM_LIMIT_EXCEEDED, "the change of roles and views is too large")
        }
        error => error!(CANNOT_CONNECT_NOW, "could not store the change of roles and views")
            .with_detail(format!("Nothing was stored. {}", reason(error)))
            .with_hint("Check that a majority of the cluster's voters is reachable, and retry."),
    }
}

/// Describes a failure of the system shard, whose number means nothing to a client.
fn reason(error: &WriteError<Control>) -> String {
    match error {
        WriteError::NotLeader { .. } | WriteError::Unavailable { .. } => {
            "The system shard has no reachable leader.".to_owned()
        }
        WriteError::Deadline => "The node timed out waiting for the system shard.".to_owned(),
        error => format!("The system shard reported: {error}."),
    }
}

/// Installs each change of the cluster's catalog on this node.
pub(crate) async fn follow(database: Database, cluster: Cluster) {
    let mut changes = cluster.changes();
    loop {
        if let Err(error) = install_received(&database, &cluster).await {
            tracing::error!(%error, "could not apply replicated roles and views; retrying");
            sleep(BACKGROUND_RETRY).await;
        } else if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Installs the catalog of a starting node's log. A founder first publishes its own, and must admit no node before that.
/// A member that finds no catalog in a current log can therefore use the default one, as clusters of 0.1.1 did.
pub(crate) async fn open_catalog(database: &Database, cluster: &Cluster) -> Result<()> {
    if cluster.state().members.len() == 1 {
        publish_initial_catalog(database, cluster).await?;
    }
    install_received(database, cluster).await
}

async fn publish_initial_catalog(database: &Database, cluster: &Cluster) -> Result<()> {
    if cluster.node_address().id == BOOTSTRAP_NODE && cluster.state().catalog_revision == 0 {
        // The first change also logs the catalog that the founder had as a single node.
        replicate_change(database, cluster, |_| Ok(())).await?;
    }
    Ok(())
}

/// Retries until the starting node has the cluster's catalog, and the cluster has the parts that only this node knows.
pub(crate) async fn exchange_catalog(database: Database) {
    let Some(cluster) = database.shared().membership() else { return };
    while let Err(error) = exchange_once(&database, cluster).await {
        tracing::debug!(%error, "could not exchange roles and views with the cluster");
        sleep(BACKGROUND_RETRY).await;
    }
}

async fn exchange_once(database: &Database, cluster: &Cluster) -> Result<()> {
    publish_initial_catalog(database, cluster).await?;
    catch_up(database, cluster).await?;
    // A catalog that an earlier release wrote lacks the former cluster IDs.
    let (origins, published) = (database.origins(), database.shared().objects.current());
    if origins.iter().any(|it| !published.origins.contains(it)) {
        replicate_change(database, cluster, |objects| Ok(objects.add_origins(&origins))).await?;
    }
    Ok(())
}

/// Waits until a starting member may admit logins. A node that is joining needs the current roles. A restarted node
/// falls back on its stored ones, so that an operator can reach it without a quorum.
pub(crate) async fn wait_for_roles(database: &Database, cluster: &Cluster) {
    let (state, this_node) = (cluster.state(), cluster.node_address().id);
    let has_stored_roles = this_node == BOOTSTRAP_NODE
        || (state.last >= this_node && state.catalog_revision > 0)
        || database.path().join(CATALOG_FILE).exists();
    let is_joining = !has_stored_roles || install_received(database, cluster).await.is_err();
    if is_joining {
        tracing::info!("waiting for the cluster's roles before accepting connections");
    }
    let started = Instant::now();
    while database.awaits_catalog() && !database.is_closed() {
        let timeout = if cluster.reaches_quorum() { LEADER_WAIT_TIMEOUT } else { CONNECT_TIMEOUT };
        // A node with the wrong data directory rejects every statement, and reports the reason to its clients.
        if (!is_joining && started.elapsed() >= timeout) || database.check_data_directory().is_err()
        {
            return;
        }
        sleep(PAUSE).await;
    }
}
