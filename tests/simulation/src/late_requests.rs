//! A fault that delivers a node's requests to a later leadership of the same leader, and then loses the responses.
//!
//! Random delays are too short for the two elections in between.

use std::time::Duration;

use rotabase_engine::position::ShardId;
use tokio::time::{sleep, sleep_until};

use crate::clients::World;
use crate::host::Process;
use crate::network_conditions::Conditions;
use crate::random::SeededRandom;

/// The time that a leadership transfer takes on a healthy network.
const TRANSFER: Duration = Duration::from_millis(120);

/// Injects the fault into a random shard. Returns false if that shard lacks a leader or a second voter.
pub(crate) async fn inject(world: &World, conditions: &Conditions, random: &SeededRandom) -> bool {
    let number = random.index(world.shape.shards.into());
    let shard = ShardId(u16::try_from(number).expect("the shard count fits 16 bits"));
    let mut others = world.member_processes();
    let Some(leader) = others.extract_if(.., |it| it.node.status()[number].leading).next() else {
        return false;
    };
    let voters = leader.node.status().swap_remove(number).voters;
    let voter = others.extract_if(.., |it| voters.contains(&it.life.node_id)).next();
    let (Some(voter), Some(sender)) = (voter, others.pop()) else { return false };

    let arrival = tokio::time::Instant::now() + 4 * TRANSFER;
    conditions.hold(sender.life.node_id, leader.life.node_id, arrival);
    world.pace.start_burst();

    let transfer = |from: &Process, to: &Process| {
        let node = from.node.clone();
        let to = to.life.node_id;
        async move { node.transfer_leader(shard, to).await.is_ok() }
    };
    let reelect = async {
        for (from, to) in [(&leader, &voter), (&voter, &leader)] {
            sleep(TRANSFER).await;
            world.ask(from, transfer(from, to)).await;
        }
        sleep_until(arrival).await;
        conditions.cut(leader.life.node_id, sender.life.node_id);
        sleep(TRANSFER).await;
        conditions.heal();
    };
    futures::join!(world.execute(random, &sender, world.workload.probe(number)), reelect);
    true
}
