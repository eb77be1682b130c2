//! Simulates continuous backup under faults, followed by restore and disaster recovery.
//!
//! The backup task is killed at random times and resumes from a random node. At the end, one database is restored from
//! the backup, to a point in time or to its end. Another is recovered from one host's final disk, and a third from an
//! earlier one ([`crate::survivor`]). Each must serve and contain the expected events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use object_store::memory::InMemory;
use rotabase_backup::{Backup, BackupError, BackupWriter, Location, RecoveryTarget, RestoreTarget};
use rotabase_engine::env::{Clock as _, Timestamp};
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_engine::writer::WriteTask;
use uuid::Uuid;

use crate::clients::World;
use crate::following::{Message, follow, next};
use crate::history::{CommittedEvent, happened};
use crate::host::{CLUSTER, Host, Process, Role, Site};
use crate::network_conditions::Conditions;
use crate::oracles::entries;
use crate::random::SeededRandom;
use crate::survivor::Survivor;
use rotabase_raft::placement::first_replica_id;
use rotabase_raft::type_config::{NodeId, ReplicaId};

/// The time limit for a restored or recovered database to start serving.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout of a barrier request.
const BARRIER: Duration = Duration::from_secs(1);

/// The backup location of a simulation.
#[derive(Debug)]
pub(crate) struct Backups {
    place: Location,
    /// Whether the backup's end time came from a clock that was ahead. Later events may then have earlier timestamps.
    is_early: AtomicBool,
    /// The positions that the barrier for that time returned, or that a member had already applied.
    barrier: Mutex<Positions>,
}

impl Backups {
    pub(crate) fn new() -> Arc<Self> {
        let place = Location::new("simulated", Arc::new(InMemory::new()));
        Arc::new(Self { place, is_early: AtomicBool::new(false), barrier: Mutex::default() })
    }

    /// Returns the events that the backup must have if their timestamps precede its end time.
    ///
    /// A barrier advances only the clocks of the current leaders. A later leader whose clock is behind can give a later
    /// write an earlier timestamp, which is the exception to invariant 9. The events of such a leader therefore do not
    /// count.
    fn due(&self, all: &[CommittedEvent], world: &World, process: &Process) -> BTreeSet<Event> {
        let barrier = self.barrier.lock().expect("nothing panics while it holds the positions");
        let leader = |shard, at: Position| process.store.log_store().leader_at(shard, at.index());
        let hosts = world.all_hosts();
        let was_behind = |shard, replica| {
            match hosts.iter().find(|it| first_replica_id(it.id, shard) == replica) {
                Some(host) => host.clock.was_behind(),
                // A write node's replica gets a new id with each move, so any write node may have hosted it.
                None => hosts.iter().any(|it| it.role == Role::WriteNode && it.clock.was_behind()),
            }
        };

        let mut due = all.to_vec();
        due.retain(|it| {
            let leaders =
                leader(it.shard, it.position).zip(leader(it.shard, barrier.get(it.shard)));
            leaders.is_none_or(|(of_event, of_barrier)| {
                of_event.term <= of_barrier.term || !was_behind(it.shard, ReplicaId(of_event.node))
            })
        });
        same(&due)
    }
}

/// Runs backups until the simulation stops.
pub(crate) async fn run_backups(
    world: Arc<World>,
    conditions: Arc<Conditions>,
    copies: Arc<Backups>,
    random: SeededRandom,
) {
    while !world.stop.load(Ordering::Relaxed) {
        tokio::time::sleep(random.milliseconds(5, 300)).await;
        let sources = world.processes(Role::Member);
        if sources.is_empty() {
            continue;
        }
        let source = random.pick(&sources).clone();
        let taken = take(&world, &conditions, &copies, &source);
        // The timeout simulates killing the backup at an arbitrary point.
        let ended = tokio::time::timeout(random.milliseconds(50, 3000), taken).await;
        if let Ok(Err(error)) = ended {
            world.history.wrong(format!("a copy cannot be taken: {error}"));
        }
    }
}

async fn take(
    world: &World,
    conditions: &Arc<Conditions>,
    copies: &Backups,
    source: &Process,
) -> Result<(), BackupError> {
    let mut writer =
        BackupWriter::open(copies.place.clone(), &CLUSTER.to_string(), world.shape.shards, &[])
            .await?;
    let client = NodeId(u32::MAX);
    let mut arriving = follow(world, conditions, source, client, &writer.resume(), true);
    let clock = world.clock_of(source.life.node_id);
    let mut wanted: Option<(i64, bool, Positions)> = None;
    let mut applied = Positions::default();
    while let Some(message) = next(&mut arriving).await {
        if let Message::Rows(shard, rows) = message {
            writer.push(shard, &rows).await?;
        }
        if let Some((at, is_early, positions)) = &wanted
            && writer.positions().covers(positions)
        {
            writer.save(*at).await?;
            copies.is_early.store(*is_early, Ordering::Relaxed);
            applied.merge(positions);
            *copies.barrier.lock().expect("nothing panics while it holds them") = applied.clone();
            wanted = None;
        }
        if wanted.is_none() {
            for member in world.processes(Role::Member) {
                applied.merge(&member.node.applied());
            }
            let (now, is_early) = (clock.now_microseconds(), clock.is_ahead());
            let barrier = source.node.timestamp_barrier(Timestamp::from_microseconds(now), BARRIER);
            // More events can follow in the current microsecond. A real backup takes its time from an earlier heartbeat.
            wanted = barrier.await.ok().map(|positions| (now - 1, is_early, positions));
        }
    }
    Ok(())
}

/// Restores the backup and recovers two disks, then compares each with the committed events. Returns the number of
/// transactions that the survivor's recovery dropped.
pub(crate) async fn check(
    world: &World,
    (copies, survivor): (&Backups, &Survivor),
    site: &Site,
    random: &SeededRandom,
) -> usize {
    let hosts = world.hosts();
    let complete: Vec<_> = hosts.iter().filter(|host| host.role != Role::WriteNode).collect();
    let sound = complete.iter().find_map(|host| {
        let process = host.process()?;
        let all = happened(&entries(&*process.node.feed()).ok()?);
        Some((copies.due(&all, world, &process), all))
    });
    let Some((due, all)) = sound else { return 0 };
    for host in &hosts {
        host.kill(false, |unsynced| unsynced);
    }
    let left = *random.pick(&complete);
    match of_disk(left, site, random).await {
        Ok(events) if same(&events) == same(&all) => {}
        Ok(events) => {
            let (has, happened) = (events.len(), all.len());
            let wrong = format!("a database of host {} has {has} of {happened} events", left.id);
            world.history.wrong(wrong);
        }
        Err(error) => world.history.wrong(format!("no database of host {}: {error}", left.id)),
    }
    if let Err(error) = check_copy(&all, &due, copies, site, random).await {
        world.history.wrong(format!("a database of a copy: {error}"));
    }
    survivor.check(&all, site, random).await.unwrap_or_else(|error| {
        world.history.wrong(format!("a database of a lagging node: {error}"));
        0
    })
}

/// An event without its log position, which changes if recovery resolves its transaction later.
pub(crate) type Event = (ShardId, Vec<u8>, u64, Timestamp, Option<Uuid>);

pub(crate) fn same(events: &[CommittedEvent]) -> BTreeSet<Event> {
    let event = |it: &CommittedEvent| {
        (it.shard, it.aggregate.clone(), it.version.0, it.timestamp, it.transaction)
    };
    events.iter().map(event).collect()
}

async fn of_disk(
    left: &Arc<Host>,
    site: &Site,
    random: &SeededRandom,
) -> Result<Vec<CommittedEvent>, String> {
    let host = Host::alone(Some(left), site, random.split());
    host.convert_to_single_node(|_| Box::pin(async { Ok(()) })).await?;
    serve(&host).await
}

async fn check_copy(
    all: &[CommittedEvent],
    due: &BTreeSet<Event>,
    copies: &Backups,
    site: &Site,
    random: &SeededRandom,
) -> Result<(), String> {
    let copy = match Backup::open(copies.place.clone(), None).await {
        Err(BackupError::Empty(_)) => return Ok(()),
        copy => copy.map_err(|error| error.to_string())?,
    };
    copy.verify().await.map_err(|error| error.to_string())?;
    let Some(at) = copy.at().filter(|_| !copies.is_early.load(Ordering::Relaxed)) else {
        return Ok(());
    };
    let times = all.iter().map(|event| event.timestamp.microseconds()).filter(|time| *time <= at);
    let times: Vec<i64> = times.collect();
    let instant = times.get(random.index(times.len().max(1))).copied();
    let until =
        instant.filter(|_| random.chance(500)).map_or(RecoveryTarget::End, RecoveryTarget::Instant);
    let events = restore(copy, until.clone(), site, random).await?;
    compare(all, due, &events, &until, at)
}

/// Restores a backup on a new host, and returns its events.
pub(crate) async fn restore(
    copy: Backup,
    until: RecoveryTarget,
    site: &Site,
    random: &SeededRandom,
) -> Result<Vec<CommittedEvent>, String> {
    let host = Host::alone(None, site, random.split());
    let wanted = RestoreTarget { until, ..RestoreTarget::default() };
    let restored = host.convert_to_single_node(|store| {
        Box::pin(async move {
            let restored = copy.restore(&wanted, |shard, rows| {
                let append = || WriteTask::Append { shard, rows, done: Box::new(|_| ()) };
                store.writer().submit(append())
            });
            restored.await.map(drop).map_err(|error| error.to_string())
        })
    });
    restored.await?;
    serve(&host).await
}

fn compare(
    all: &[CommittedEvent],
    due: &BTreeSet<Event>,
    events: &[CommittedEvent],
    until: &RecoveryTarget,
    at: i64,
) -> Result<(), String> {
    let (has, happened) = (same(events), same(all));
    if let Some(foreign) = has.difference(&happened).next() {
        return Err(format!("{until:?}: it has {foreign:?}, which did not happen"));
    }
    let wanted = |time: Timestamp, instant: i64| time.microseconds() <= instant;
    let (complete, exact) = match until {
        RecoveryTarget::Instant(instant) => (*instant, true),
        _ => (at, false),
    };
    if let Some(missing) = due.iter().find(|it| wanted(it.3, complete) && !has.contains(*it)) {
        return Err(format!("{until:?}, complete up to {at}: it lacks {missing:?}"));
    }
    if exact && let Some(later) = has.iter().find(|it| !wanted(it.3, complete)) {
        return Err(format!("{until:?}: it has {later:?}"));
    }
    let count = |events: &BTreeSet<Event>| {
        let mut counts: BTreeMap<Uuid, usize> = BTreeMap::new();
        for transaction in events.iter().filter_map(|event| event.4) {
            *counts.entry(transaction).or_default() += 1;
        }
        counts
    };
    let whole = count(&happened);
    match count(&has).into_iter().find(|(transaction, count)| whole.get(transaction) != Some(count))
    {
        Some((transaction, count)) => {
            Err(format!("{until:?}: it has {count} events of transaction {transaction}"))
        }
        None => Ok(()),
    }
}

/// Boots a single node, and returns its events.
async fn serve(host: &Arc<Host>) -> Result<Vec<CommittedEvent>, String> {
    let events = entries(&*serving(host).await?.node.feed()).map(|entries| happened(&entries));
    host.kill(false, |unsynced| unsynced);
    events
}

/// Boots a single node, and waits until it has resolved all in-doubt transactions and answers reads.
pub(crate) async fn serving(host: &Arc<Host>) -> Result<Process, String> {
    host.boot();
    let until = tokio::time::Instant::now() + TIMEOUT;
    loop {
        if let Some(process) = host.process()
            && process.node.status().iter().all(|shard| shard.leading)
            && process.node.open_prepares() == 0
            && process.projections().reached(&process.node.applied())
        {
            return Ok(process);
        }
        if let Some(failure) = host.take_failure() {
            return Err(failure);
        }
        if tokio::time::Instant::now() > until {
            return Err("it does not serve".to_owned());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
