//! Injects network, disk, clock and membership faults while clients run.
//!
//! At most one node has flipped bits or a lost disk, and only while every shard has three voters. Otherwise, the checks
//! could not distinguish a bug from unavoidable loss.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::DiskFaults;
use rotabase_engine::position::ShardId;
use rotabase_raft::type_config::NodeId;

use crate::clients::World;
use crate::host::{Host, Process, Role};
use crate::network_conditions::Conditions;
use crate::operator::{AdminOperation, Operator};
use crate::random::SeededRandom;
use crate::{deposed_leader, late_requests};

/// The number of fault kinds per seed. It is small so that faults do not mask each other.
const KINDS: usize = 6;

/// The maximum time that a crash is delayed to hit a vulnerable moment.
const AMBUSH_MILLISECONDS: u32 = 300;

/// The maximum time that a crash waits for a write node to open or close a replica.
const MOVE_AMBUSH_MILLISECONDS: u32 = 2000;

/// The delay before a host whose process failed is restarted.
const RESTART: Duration = Duration::from_millis(300);

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Messages are lost.
    Loss,
    /// Messages arrive twice.
    Duplication,
    /// Messages are delayed and reordered.
    Delay,
    /// Messages from one host to another are dropped.
    OneWayPartition,
    /// A host is cut off from all others.
    Partition,
    /// A process is suspended and later resumed.
    Pause,
    /// A clock jumps by up to an hour.
    ClockJump,
    /// A clock is temporarily off by years.
    ClockYears,
    /// A host loses power, and with it some or all unsynced writes.
    Crash,
    /// A host loses power, and the write in flight is partly stored.
    TornWrite,
    /// All hosts lose power.
    PowerCut,
    /// Syncs are slow.
    SlowDisk,
    /// A sync fails.
    SyncError,
    /// A write fails.
    WriteError,
    /// A read fails.
    ReadError,
    /// A bit flips in a stored log entry.
    BitFlip,
    /// The storage engine flushes its memtables at random times.
    Flush,
    /// A shard's leadership is transferred.
    Transfer,
    /// A new host joins the cluster.
    Join,
    /// A member is drained of its votes, or a drained member is restored.
    Drain,
    /// A shard's vote moves from one member to another.
    MoveShard,
    /// A member is removed.
    Remove,
    /// A host's disk is lost, and a new host replaces it.
    DiskLoss,
    /// A new host joins while a member is down.
    JoinWhileDown,
    /// A clock is temporarily off by years while another host is down.
    ClockWhileDown,
    /// A leader with a slow disk loses entries that its followers have, and restarts at once.
    LeaderCrash,
    /// Requests reach a leader after its re-election, and their responses are lost.
    LateRequests,
    /// A vote moves, and a write node loses power just as it opens or deletes a replica.
    CrashDuringMove,
    /// All full nodes are lost for good, and a new one is rebuilt from the write nodes.
    FullNodeLoss,
    /// A partitioned leader gets statements after its successor has changed their data. Every cluster has this kind.
    /// In the SQL mode, it is cut off for one round, and then gets the sessions of the next.
    DeposedLeader,
    /// A shard changes its leader while a session's COMMIT is stalled. Only the SQL mode has this kind.
    TransferAtCommit,
    /// The same between the prepares and the decision. The other sessions start only then.
    TransferBeforeDecision,
    /// A COMMIT is stalled between its decision and its outcomes. The other sessions start only then.
    StallAfterDecision,
    /// A node's projections stand still until the sessions of the next round have started.
    LaggingProjections,
    /// A node is cut off until the sessions of the next round have started.
    LaggingLog,
}

impl Fault {
    /// The kinds that only a cluster with write nodes has, in addition to [`Fault::ALL`].
    pub const OF_WRITE_NODES: [Self; 2] = [Self::CrashDuringMove, Self::FullNodeLoss];

    /// The kinds from which each cluster draws.
    pub const ALL: [Self; 27] = [
        Self::Loss,
        Self::Duplication,
        Self::Delay,
        Self::OneWayPartition,
        Self::Partition,
        Self::Pause,
        Self::ClockJump,
        Self::ClockYears,
        Self::Crash,
        Self::TornWrite,
        Self::PowerCut,
        Self::SlowDisk,
        Self::SyncError,
        Self::WriteError,
        Self::ReadError,
        Self::BitFlip,
        Self::Flush,
        Self::Transfer,
        Self::Join,
        Self::Drain,
        Self::MoveShard,
        Self::Remove,
        Self::DiskLoss,
        Self::JoinWhileDown,
        Self::ClockWhileDown,
        Self::LeaderCrash,
        Self::LateRequests,
    ];

    /// Whether the fault applies to a single-node database, which has no peers and cannot repair its log.
    pub(crate) fn spares_lone_nodes(self) -> bool {
        matches!(
            self,
            Self::Pause
                | Self::ClockJump
                | Self::ClockYears
                | Self::Crash
                | Self::TornWrite
                | Self::PowerCut
                | Self::SlowDisk
                | Self::SyncError
                | Self::WriteError
                | Self::ReadError
                | Self::Flush
        )
    }
}

/// Chooses and injects the faults of one run.
#[derive(Debug)]
pub(crate) struct FaultInjector {
    world: Arc<World>,
    conditions: Arc<Conditions>,
    operator: Arc<Operator>,
    random: SeededRandom,
    /// The number of injected faults of each kind.
    counts: BTreeMap<Fault, u32>,
    /// The host with a flipped bit. There is at most one, so that a quorum stays intact.
    corrupt: Option<NodeId>,
    /// The host whose clock is off by years. There is at most one, so that the majority has the right time.
    out_of_time: Option<Arc<Host>>,
}

impl FaultInjector {
    pub(crate) fn new(
        world: Arc<World>,
        conditions: Arc<Conditions>,
        operator: Arc<Operator>,
        random: SeededRandom,
    ) -> Self {
        let (counts, corrupt, out_of_time) = (BTreeMap::new(), None, None);
        Self { world, conditions, operator, random, counts, corrupt, out_of_time }
    }

    pub(crate) fn counts(&self) -> &BTreeMap<Fault, u32> {
        &self.counts
    }

    pub(crate) fn corrupt(&self) -> Option<NodeId> {
        self.corrupt
    }

    /// Runs `steps` bursts of requests, each followed by a fault if the seed has any.
    pub(crate) async fn make(&mut self, steps: u32) {
        let mut kinds = Fault::ALL.to_vec();
        if self.world.is_single_node {
            kinds.retain(|fault| fault.spares_lone_nodes());
        }
        while kinds.len() > KINDS {
            kinds.remove(self.random.index(kinds.len()));
        }
        if !self.world.is_single_node {
            kinds.push(Fault::DeposedLeader);
        }
        if self.world.has_write_nodes {
            kinds.extend(Fault::OF_WRITE_NODES.into_iter().chain([Fault::MoveShard]));
        }
        for _ in 0..steps {
            self.world.pace.start_burst();
            tokio::time::sleep(self.random.milliseconds(20, 500)).await;
            restart_failed(&self.world);
            if !self.world.shape.has_faults {
                continue;
            }

            self.inject(*self.random.pick(&kinds)).await;
            if self.world.history.has_wrong() {
                return;
            }
        }
        self.set_clock_right();
    }

    /// Injects one fault, if the current state allows it.
    pub(crate) async fn inject(&mut self, fault: Fault) {
        let is_injected = self.bring(fault).await;
        self.record(fault, is_injected);
    }

    /// Adds a fault to the timeline, and to the counts if it was injected.
    pub(crate) fn record(&mut self, fault: Fault, is_injected: bool) {
        self.world.tasks.note(format!("{fault:?}: {is_injected}"));
        if is_injected {
            *self.counts.entry(fault).or_default() += 1;
        }
    }

    fn set_clock_right(&mut self) {
        if let Some(host) = self.out_of_time.take() {
            host.clock.jump(0);
        }
    }

    fn host(&self) -> Arc<Host> {
        let hosts = self.world.hosts();
        // Prefer the single node over its read replicas, which have fewer failure modes.
        if self.world.is_single_node && self.random.chance(600) {
            return Arc::clone(&hosts[0]);
        }
        Arc::clone(self.random.pick(&hosts))
    }

    /// Injects a fault. Returns false if the current state does not allow it.
    async fn bring(&mut self, fault: Fault) -> bool {
        let random = &self.random;
        let host = self.host();
        match fault {
            Fault::Loss => self.conditions.lose(*random.pick(&[0, 20, 150])),
            Fault::Duplication => self.conditions.double(*random.pick(&[0, 100, 400])),
            Fault::Delay => self.conditions.delay(*random.pick(&[0, 50, 300])),
            Fault::OneWayPartition => {
                let other = self.host();
                self.conditions.cut(host.id, other.id);
                self.heal_later().await;
            }
            Fault::Partition => {
                self.conditions.isolate(host.id, &self.world);
                self.heal_later().await;
            }
            Fault::Pause => {
                self.world.tasks.pause(host.id);
                tokio::time::sleep(random.milliseconds(50, 1500)).await;
                self.world.tasks.resume(host.id);
            }
            Fault::ClockJump => {
                let seconds = i64::try_from(random.below(7200)).expect("small") - 3600;
                host.clock.jump(seconds * 1_000_000);
            }
            Fault::ClockYears => self.shift_by_years(host).await,
            Fault::JoinWhileDown | Fault::ClockWhileDown => {
                return self.while_down(&host, fault).await;
            }
            Fault::LeaderCrash => self.crash_leader(&host).await,
            Fault::Crash => self.crash(&host, false).await,
            Fault::TornWrite => self.crash(&host, true).await,
            Fault::PowerCut => self.cut_power().await,
            Fault::SlowDisk => host.slow_down(*random.pick(&[0, 30, 400])),
            Fault::SyncError => host.disk.fail(DiskFaults { syncs: 1, ..DiskFaults::default() }),
            Fault::WriteError => {
                host.disk.fail(DiskFaults { writes: 1, ..DiskFaults::default() });
            }
            Fault::ReadError => host.disk.fail(DiskFaults { reads: 1, ..DiskFaults::default() }),
            Fault::BitFlip => return self.flip_bit(&host),
            Fault::Flush => host.flush_often(*random.pick(&[0, 100, 500])),
            Fault::Transfer => self.transfer(&host).await,
            // These kinds need the rounds of the SQL mode.
            Fault::TransferAtCommit
            | Fault::TransferBeforeDecision
            | Fault::StallAfterDecision
            | Fault::LaggingProjections
            | Fault::LaggingLog => return false,
            Fault::Join => return self.operator.begin(AdminOperation::Join),
            Fault::Drain => return self.operator.begin(AdminOperation::Drain),
            Fault::MoveShard => return self.operator.begin(AdminOperation::Move),
            // Removing a member is safe only while no other member is corrupt.
            Fault::Remove => {
                return self.corrupt.is_none() && self.operator.begin(AdminOperation::Remove);
            }
            Fault::DeposedLeader => {
                return Box::pin(deposed_leader::inject(&self.world, &self.conditions, random))
                    .await;
            }
            Fault::LateRequests => {
                return Box::pin(late_requests::inject(&self.world, &self.conditions, random))
                    .await;
            }
            Fault::DiskLoss => return self.lose_disk(host),
            Fault::CrashDuringMove => return self.crash_during_move().await,
            Fault::FullNodeLoss => {
                return self.corrupt.is_none()
                    && self.operator.is_settled()
                    && self.operator.lose_full_nodes();
            }
        }
        true
    }

    /// Sets a clock off by years for a random time, and then usually corrects it.
    async fn shift_by_years(&mut self, host: Arc<Host>) {
        self.set_clock_right();
        host.clock.jump(*self.random.pick(&[-3, -1, 2, 20]) * 365 * 86_400_000_000);
        self.out_of_time = Some(host);
        tokio::time::sleep(self.random.milliseconds(20, 3000)).await;
        if self.random.chance(700) {
            self.set_clock_right();
        }
    }

    /// Starts a join or shifts a clock while `down` is stopped. Returns false if no join can start.
    async fn while_down(&mut self, down: &Arc<Host>, fault: Fault) -> bool {
        down.kill(false, |unsynced| self.random.index(unsynced + 1));
        let is_injected =
            fault == Fault::ClockWhileDown || self.operator.begin(AdminOperation::Join);
        match fault {
            Fault::ClockWhileDown => self.shift_by_years(self.host()).await,
            _ => tokio::time::sleep(self.random.milliseconds(20, 2000)).await,
        }
        down.boot();
        is_injected
    }

    /// Slows a host's disk until it has applied entries that it has not synced, and then restarts it without them.
    async fn crash_leader(&self, host: &Arc<Host>) {
        let has_unsynced_commits = |process: Process| {
            let synced = |shard| process.store.log_store().marks(shard).durable;
            let mut led = process.node.status().into_iter().filter(|status| status.leading);
            led.any(|status| Some(status.applied) > synced(status.shard))
        };
        host.slow_down(400);
        for _ in 0..AMBUSH_MILLISECONDS {
            if host.process().is_some_and(has_unsynced_commits) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        host.kill(false, |_| 0);
        host.slow_down(0);
        host.boot();
    }

    /// Waits for a random time, then usually heals all partitions.
    async fn heal_later(&self) {
        tokio::time::sleep(self.random.milliseconds(50, 1800)).await;
        if self.random.chance(800) {
            self.conditions.heal();
        }
    }

    async fn crash(&self, host: &Arc<Host>, torn: bool) {
        self.wait_until_vulnerable(host).await;
        let all = self.random.chance(300);
        host.kill(torn, |unsynced| if all { unsynced } else { self.random.index(unsynced + 1) });
        // Sometimes restart before the other nodes notice the crash.
        let away = if self.random.chance(500) { 20 } else { 1500 };
        tokio::time::sleep(self.random.milliseconds(1, away)).await;
        host.boot();
    }

    /// Starts a move, and crashes the first write node whose shards change. Returns false if none changes in time.
    async fn crash_during_move(&self) -> bool {
        let stored = |host: &Host| host.process().map(|process| process.node.stored_shards());
        let hosts = self.world.hosts().into_iter().filter(|it| it.role == Role::WriteNode);
        let before: Vec<_> = hosts.map(|host| (stored(&host), host)).collect();
        self.operator.begin(AdminOperation::Move);
        // A move first opens a replica and later deletes another. Wait for one of the two.
        let waits_for_deletion = self.random.chance(500);
        let has_changed = |(before, host): &&(Option<Vec<ShardId>>, Arc<Host>)| {
            let counts =
                before.as_ref().zip(stored(host)).map(|(before, now)| (before.len(), now.len()));
            counts.is_some_and(
                |(before, now)| if waits_for_deletion { now < before } else { now > before },
            )
        };
        for _ in 0..MOVE_AMBUSH_MILLISECONDS {
            if let Some((_, host)) = before.iter().find(has_changed) {
                tokio::time::sleep(self.random.milliseconds(0, 6)).await;
                host.kill(self.random.chance(300), |unsynced| self.random.index(unsynced + 1));
                tokio::time::sleep(self.random.milliseconds(1, 1000)).await;
                host.boot();
                return true;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        false
    }

    async fn cut_power(&self) {
        self.wait_until_vulnerable(&self.host()).await;
        for host in &self.world.hosts() {
            host.kill(false, |unsynced| self.random.index(unsynced + 1));
        }
        tokio::time::sleep(self.random.milliseconds(10, 300)).await;
        for host in &self.world.hosts() {
            host.boot();
        }
    }

    /// Usually waits until the host has unsynced writes or an open prepare.
    async fn wait_until_vulnerable(&self, host: &Arc<Host>) {
        if self.random.chance(400) {
            return;
        }
        let within_transaction = self.random.chance(600);
        for _ in 0..AMBUSH_MILLISECONDS {
            if host.is_vulnerable(within_transaction) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn flip_bit(&mut self, host: &Arc<Host>) -> bool {
        let may = match self.corrupt {
            Some(corrupt) => corrupt == host.id,
            None => self.operator.is_settled(),
        };
        // A corrupt full node may be the only source of the read replicas and the oracles.
        let is_spared = self.world.has_write_nodes && host.role == Role::Member;
        let flipped = may && !is_spared && host.flip_bit(self.random.index(usize::MAX >> 1));
        if flipped {
            self.corrupt = Some(host.id);
        }
        flipped
    }

    fn lose_disk(&mut self, host: Arc<Host>) -> bool {
        // Lose the corrupt disk if there is one, because two bad disks would destroy the quorum.
        let corrupt = self.world.hosts().into_iter().find(|it| self.corrupt == Some(it.id));
        let host = corrupt.unwrap_or(host);
        let lost = self.operator.is_settled() && self.operator.lose(&host);
        if lost && self.corrupt == Some(host.id) {
            self.corrupt = None;
        }
        lost
    }

    async fn transfer(&self, host: &Arc<Host>) {
        let Some(process) = host.process().filter(|_| host.role.is_member()) else {
            return;
        };
        let shard = ShardId(
            u16::try_from(self.random.below(u64::from(self.world.shape.shards))).expect("small"),
        );
        let to = self.host().id;
        let node = process.node.clone();
        let transfer = async move { node.transfer_leader(shard, to).await.is_ok() };
        self.world.ask(&process, transfer).await;
    }
}

/// Restarts hosts whose process has failed or reports a shard error.
pub(crate) fn restart_failed(world: &Arc<World>) {
    for host in &world.hosts() {
        host.take_wrong().into_iter().for_each(|wrong| world.history.wrong(wrong));
        let broken = host.take_failure();
        if let Some(why) = broken {
            world.tasks.note(why.clone());
            host.note_failure(why);
            // Keep unsynced writes, because only the process ended, not the host.
            host.kill(false, |unsynced| unsynced);
            let (host, world) = (Arc::clone(host), Arc::clone(world));
            let tasks = Arc::clone(&world.tasks);
            let restart = async move {
                tokio::time::sleep(RESTART).await;
                if !host.is_up() {
                    host.boot();
                }
            };
            tasks.start(None, Box::pin(restart));
        }
    }
}
