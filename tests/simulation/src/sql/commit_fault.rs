//! Faults that stall a COMMIT, usually while a shard changes its leader.
//!
//! The commit thereby loses its reservations and locks in that shard, and other transactions can overtake it.

use std::time::Duration;

use rotabase_engine::position::ShardId;
use rotabase_raft::type_config::NodeId;
use tokio::time::{Instant, timeout};

use crate::clients::World;
use crate::network_conditions::{Conditions, DecisionMessage};
use crate::random::SeededRandom;

/// The time within which an undisturbed COMMIT reaches its last step.
const COMMIT_TIME: Duration = Duration::from_millis(100);

/// Stalls one link of the coordinator at once, whichever step its commit has reached, and transfers a random shard.
pub(super) async fn transfer_at_any_step(
    world: &World,
    conditions: &Conditions,
    coordinator: NodeId,
    random: &SeededRandom,
) -> bool {
    let stalled = random.pick(&world.member_processes()).life.node_id;
    conditions.hold(coordinator, stalled, Instant::now() + random.milliseconds(20, 150));
    transfer(world, random.index(world.shape.shards.into()), random).await
}

/// Stalls the coordinator's order to commit, and transfers another shard. Returns false if it sends no such order.
pub(super) async fn transfer_before_decision(
    world: &World,
    conditions: &Conditions,
    coordinator: NodeId,
    random: &SeededRandom,
) -> bool {
    let stalled = conditions.hold_decision(
        coordinator,
        DecisionMessage::Order,
        random.milliseconds(100, 300),
    );
    let Ok(Ok(ShardId(deciding))) = timeout(COMMIT_TIME, stalled).await else { return false };

    let shards = usize::from(world.shape.shards);
    transfer(world, (usize::from(deciding) + 1 + random.index(shards - 1)) % shards, random).await
}

/// Stalls the response to the coordinator's order to commit. Returns false if it sends no such order.
pub(super) async fn stall_after_decision(
    conditions: &Conditions,
    coordinator: NodeId,
    random: &SeededRandom,
) -> bool {
    let delay = random.milliseconds(50, 150);
    let stalled = conditions.hold_decision(coordinator, DecisionMessage::Response, delay);
    matches!(timeout(COMMIT_TIME, stalled).await, Ok(Ok(_)))
}

/// Returns whether the shard's leader started a transfer to another voter.
async fn transfer(world: &World, shard: usize, random: &SeededRandom) -> bool {
    let processes = world.member_processes();
    let mut statuses = processes.iter().map(|it| (it, it.node.status().swap_remove(shard)));
    let Some((leader, mut status)) = statuses.find(|it| it.1.leading) else { return false };
    status.voters.retain(|voter| *voter != leader.life.node_id);
    let Some(&successor) = status.voters.get(random.index(status.voters.len())) else {
        return false;
    };

    let node = leader.node.clone();
    let transfer = async move { node.transfer_leader(status.shard, successor).await.is_ok() };
    world.ask(leader, transfer).await == Some(true)
}
