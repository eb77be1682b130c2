//! Gives a new id to each leg that is hidden by another leg with the same id.
//!
//! Older releases stored such legs. Every full node repairs them when it starts, and whenever its projections show one.
//! The repair is an ordinary change, so replicas and backups receive it.

use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{Leg, LegId, Schedule};
use rotabase_queries::projection::HiddenLeg;
use rotabase_queries::tables::legs::{add_leg, change_leg, remove_leg};
use rotabase_raft::{Request, WriteError};
use tokio::sync::oneshot;

use crate::node::blocking::blocking;
use crate::node::leg_ids::{LegIdSource, Result, wait_for_projections};
use crate::node::{COMMAND_DEADLINE, Database};
use crate::transaction::unique_keys;

/// The number of legs that one change repairs.
const BATCH_LEGS_MAX: usize = 4096;

/// The pause after a failed attempt, for example while a cluster has no quorum.
const RETRY: Duration = Duration::from_secs(1);

/// The interval at which a running node looks for hidden legs.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// How long the repair may delay the start of a single node. It takes longer only while large projections are rebuilt.
const START_DELAY_MAX: Duration = Duration::from_secs(2);

/// The role and application that the history records for a repair.
const AUTHOR: &str = "rotabase";
const APPLICATION: &str = "duplicate leg id repair";

/// Whether a change is a repair of duplicate leg ids.
pub(crate) fn is_repair(metadata: &Metadata) -> bool {
    metadata.user == AUTHOR && metadata.application == APPLICATION
}

/// Starts the repair in the background. A single node waits for it briefly, so that its first clients see the result. A cluster
/// member does not, because the repair needs a quorum.
pub(crate) fn start(database: &Database) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        if database.replica().is_some() || database.is_write_node() {
            return;
        }
        let (running, ended) = oneshot::channel::<()>();
        database.spawn_until_closed(|database| keep_repairing(database, running));
        if database.shared().is_single_node() {
            let _ = tokio::time::timeout(START_DELAY_MAX, ended).await;
        }
    })
}

/// Repairs hidden legs forever. Drops `first_run` once those of the existing log are repaired.
async fn keep_repairing(database: Database, first_run: oneshot::Sender<()>) {
    retry_until_repaired(&database).await;
    drop(first_run);

    loop {
        wait_for_hidden_leg(&database).await;
        retry_until_repaired(&database).await;
    }
}

/// Waits until the projections have a hidden leg. This sends no message, and does not count as a reader.
async fn wait_for_hidden_leg(database: &Database) {
    let mut searched = Positions::default();
    loop {
        tokio::time::sleep(WATCH_INTERVAL).await;
        let snapshot = database.projections().snapshot();
        if searched.covers(snapshot.positions()) {
            continue;
        }

        searched.merge(snapshot.positions());
        let hidden = blocking(move || Ok(snapshot.hidden_legs(1)?)).await;
        if !hidden.is_ok_and(|legs| legs.is_empty()) {
            return;
        }
    }
}

async fn retry_until_repaired(database: &Database) {
    while let Err(error) = repair_all(database).await {
        tracing::debug!(%error, "could not check for duplicate leg ids; retrying");
        tokio::time::sleep(RETRY).await;
    }
}

/// Waits for the projections to catch up, and repairs every hidden leg: one that queries cannot see because a newer leg
/// has the same id.
async fn repair_all(database: &Database) -> Result<()> {
    let node = database.node();
    let projections = database.projections();
    loop {
        let positions = node.read_barrier(COMMAND_DEADLINE).await?;
        wait_for_projections(database.shared(), &positions).await?;
        let legs = projections.snapshot().hidden_legs(BATCH_LEGS_MAX).map_err(WriteError::Store)?;
        if legs.is_empty() {
            return Ok(());
        }
        repair(database, &legs).await?;
    }
}

async fn repair(database: &Database, legs: &[HiddenLeg]) -> Result<()> {
    let shared = database.shared();
    let new_id = || LegId(shared.config.random.uuid_v7(shared.config.clock.now_microseconds()));
    let new_ids: Vec<LegId> = legs.iter().map(|_| new_id()).collect();
    let requests = legs.iter().zip(&new_ids).flat_map(|(leg, id)| requests(leg, *id)).collect();
    let metadata = Metadata {
        user: AUTHOR.to_owned(),
        application: APPLICATION.to_owned(),
        ..Metadata::default()
    };
    let outcome =
        unique_keys::execute_for_node(database, (requests, LegIdSource::Generated), metadata)
            .await?;
    for (HiddenLeg { hidden, .. }, new_id) in legs.iter().zip(new_ids) {
        tracing::warn!(
            leg = %hidden.leg.designator,
            day_of_origin = %hidden.leg.designator.day_of_origin,
            old_id = %hidden.leg.id,
            %new_id,
            change = %outcome.transaction,
            "a leg was hidden by another leg with the same id; it is now visible under a new id"
        );
    }
    Ok(())
}

/// Returns the commands that replace a hidden leg's id.
///
/// The commands are refused unless both legs still exist unchanged. A concurrent repair on another node, or a snapshot that
/// has an insert but lacks the earlier delete from another shard, therefore changes nothing.
fn requests(
    HiddenLeg { hidden, visible }: &HiddenLeg,
    id: LegId,
) -> impl Iterator<Item = Request<Schedule>> + use<> {
    let unchanged = change_leg(&visible.leg, visible.rotation(), &visible.leg, visible.rotation());
    let replaced = [
        remove_leg(&hidden.leg, hidden.rotation()),
        add_leg(&Leg { id, ..hidden.leg }, hidden.rotation()),
    ];
    unchanged.into_iter().chain(replaced).map(|it| Request::new(it.id, it.command))
}
