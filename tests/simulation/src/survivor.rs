//! Simulates `recover` and `promote` on a node whose shards lag behind each other.
//!
//! During the faults, the disk of a full node or a read replica is copied, preferably while a transaction has arrived in
//! only some of its shards. At the end, that copy is converted. The result must answer reads, contain whole transactions
//! only, lack no others than the reported ones, and survive a backup and a restore with all later writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use object_store::memory::InMemory;
use rotabase_backup::{Backup, BackupWriter, Location, RecoveryTarget};
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::schedule::{AggregateId, Command, RotationId, Schedule};
use rotabase_engine::verify::verify;
use rotabase_raft::Request;
use uuid::Uuid;

use crate::clients::{DEADLINE, World};
use crate::copies::{restore, same, serving};
use crate::history::{CommittedEvent, happened};
use crate::host::{CLUSTER, Host, Process, Role, Site};
use crate::oracles::entries;
use crate::random::SeededRandom;

/// The number of rotations that one statement creates after the conversion. They reach all shards.
const LATER_ROTATIONS: u128 = 24;

/// A copy of one node's log.
#[derive(Debug)]
struct LogCopy {
    host: Arc<Host>,
    /// The positions that were both committed and written.
    committed: Positions,
    is_torn: bool,
}

/// The node that survives in the end.
#[derive(Debug, Default)]
pub(crate) struct Survivor(Mutex<Option<LogCopy>>);

impl Survivor {
    /// Copies the logs of random nodes until the simulation stops.
    pub(crate) async fn watch(
        self: Arc<Self>,
        world: Arc<World>,
        site: Site,
        random: SeededRandom,
    ) {
        while !world.stop.load(Ordering::Relaxed) {
            tokio::time::sleep(random.milliseconds(5, 60)).await;
            let host = Arc::clone(random.pick(&world.hosts()));
            let Some(process) = host.process().filter(|_| host.role != Role::WriteNode) else {
                continue;
            };
            let is_torn = process.projections().status().open_transactions > 0;
            let mut copy = self.0.lock().expect("nothing panics while it holds the copy");
            let replaces = |old: &LogCopy| is_torn && (!old.is_torn || random.chance(100));
            if copy.as_ref().is_none_or(replaces) && !host.is_corrupt() {
                let host = Host::alone(Some(&host), &site, random.split());
                *copy = Some(LogCopy { host, committed: committed(&process), is_torn });
            }
        }
    }

    /// Converts the copy and checks the result against `all` committed events. Returns the number of dropped transactions.
    pub(crate) async fn check(
        &self,
        all: &[CommittedEvent],
        site: &Site,
        random: &SeededRandom,
    ) -> Result<usize, String> {
        let copy = self.0.lock().expect("nothing panics while it holds the copy").take();
        let Some(LogCopy { host, committed, .. }) = copy else { return Ok(0) };
        let dropped = host.convert_to_single_node(|_| Box::pin(async { Ok(()) })).await?;
        let process = serving(&host).await?;
        write_later(&process).await?;
        let events = whole_events(&process)?;
        let reported: BTreeSet<Option<Uuid>> = dropped.iter().map(|it| it.id).collect();
        let is_expected = |it: &&CommittedEvent| {
            it.position <= committed.get(it.shard) && !reported.contains(&it.transaction)
        };
        let expected: Vec<CommittedEvent> = all.iter().filter(is_expected).cloned().collect();
        if let Some(missing) = same(&expected).difference(&same(&events)).next() {
            return Err(format!("it lacks {missing:?}, which is not reported"));
        }
        let backup = back_up(&process).await?;
        process.store.writer().shutdown();
        let report =
            verify::<Schedule>(process.store.log_store(), 5).map_err(|it| it.to_string())?;
        host.kill(false, |unsynced| unsynced);
        if !report.is_sound() {
            return Err(format!("its log: {:?}", report.first_problems));
        }
        if same(&restore(backup, RecoveryTarget::End, site, random).await?) != same(&events) {
            return Err("its backup restores other events".to_owned());
        }
        Ok(dropped.len())
    }
}

fn committed(process: &Process) -> Positions {
    let mut committed = Positions::default();
    for (shard, applied) in process.node.applied().iter() {
        let written = process.store.log_store().marks(shard).written.unwrap_or_default();
        committed.advance(shard, Position::end_of(applied.index().min(written)));
    }
    committed
}

async fn write_later(process: &Process) -> Result<(), String> {
    let create = |number| {
        let id = AggregateId::Rotation(RotationId(Uuid::from_u128(u128::MAX - number)));
        Request::new(id, Command::CreateRotation(None))
    };
    let requests = (0..LATER_ROTATIONS).map(create).collect();
    let stored = process.node.execute(requests, Metadata::default(), DEADLINE).await;
    let positions = stored.map_err(|error| format!("it rejects a write: {error}"))?.positions;
    let is_read = crate::host::wait_for(process, &positions, DEADLINE).await;
    is_read.then_some(()).ok_or_else(|| "a read does not see a later write".to_owned())
}

/// Returns a node's events. Fails if a transaction lacks an entry.
fn whole_events(process: &Process) -> Result<Vec<CommittedEvent>, String> {
    let entries = entries(&*process.node.feed())?;
    let mut missing = BTreeMap::new();
    for (attempt, parts) in entries.iter().filter_map(|it| it.entry.step.committed()) {
        *missing.entry(attempt).or_insert(parts.entries()) -= 1;
    }
    match missing.iter().find(|(_, missing)| **missing > 0) {
        Some((attempt, missing)) => Err(format!("transaction {attempt} lacks {missing} entries")),
        None => Ok(happened(&entries)),
    }
}

async fn back_up(process: &Process) -> Result<Backup, String> {
    let place = Location::new("survivor", Arc::new(InMemory::new()));
    let taken = async {
        let mut writer =
            BackupWriter::open(place.clone(), &CLUSTER.to_string(), process.node.shards(), &[])
                .await?;
        for shard in (0..process.node.shards()).map(ShardId) {
            let all = LogIndex(0)..LogIndex(u64::MAX);
            writer.push(shard, &process.store.log_store().read(shard, all, usize::MAX)?).await?;
        }
        writer.save(process.node.now_microseconds()).await?;
        Backup::open(place, None).await
    };
    taken.await.map_err(|error| error.to_string())
}
