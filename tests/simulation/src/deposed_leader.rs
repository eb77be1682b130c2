//! A fault that sends statements to a leader after the majority has replaced it and changed their data.
//!
//! Random partitions rarely produce this sequence.

use std::time::Duration;

use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::Command;
use tokio::time::sleep;

use crate::clients::{World, read_strongly};
use crate::host::Process;
use crate::network_conditions::Conditions;
use crate::random::SeededRandom;
use crate::workload::repeated_value;

/// A pause that covers the delivery of a message on a healthy network.
const PAUSE: Duration = Duration::from_millis(10);

/// The number of pauses for which the fault waits for a new leader.
const ELECTION_PAUSES: usize = 200;

/// Injects the fault into a random shard. Returns false if that shard has no leader.
pub(crate) async fn inject(world: &World, conditions: &Conditions, random: &SeededRandom) -> bool {
    let shard = ShardId(u16::try_from(random.below(u64::from(world.shape.shards))).expect("small"));
    let leaders = || {
        let leads = |it: &Process| it.node.status()[usize::from(shard.0)].leading;
        world.member_processes().into_iter().filter(leads)
    };
    let Some(old) = leaders().next() else { return false };
    let (id, airport) = (old.life.node_id, world.workload.repeated_airport(shard));
    let execute = |process: &Process, command| {
        let process = process.clone();
        async move { world.execute(random, &process, vec![(airport, command)]).await }
    };
    let change = |value| Command::ChangeAirportMinimumGroundTime(repeated_value(value));
    let register = || Command::RegisterAirport(repeated_value(false));
    execute(&old, register()).await;
    execute(&old, change(false)).await;
    // If the next command changes the value, its entry reaches the followers, but stays in flight on the leader.
    world.hosts().iter().for_each(|other| conditions.cut(other.id, id));
    let value = random.chance(600);
    let in_flight = execute(&old, change(value));
    let depose = async {
        sleep(PAUSE).await;
        world.hosts().iter().for_each(|other| conditions.cut(id, other.id));
        for _ in 0..ELECTION_PAUSES {
            if let Some(new) = leaders().find(|it| it.life.node_id != id) {
                execute(&new, Command::RemoveAirport).await;
                break;
            }
            sleep(PAUSE).await;
        }
        sleep(PAUSE).await;
        let heal = async {
            sleep(PAUSE).await;
            conditions.heal();
            futures::join!(execute(&old, change(value)), read_strongly(world, &old));
        };
        futures::join!(execute(&old, change(value)), execute(&old, register()), heal);
    };
    futures::join!(in_flight, depose);
    true
}
