//! Opens a node: creates or recovers each shard's replica, starts it and spawns its leader task.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use futures::future::try_join_all;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::base::BoxFuture;
use openraft::errors::{InitializeError, RaftError};
use openraft::{Config, ConfigError};
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::Random;
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::Supervisor;
use tokio::sync::Notify;

use crate::announcements::Announcements;
use crate::announcements::sender::announce;
use crate::clock_gap::distrust_beyond_gap;
use crate::cluster::leader_affinity::LeaderAffinity;
use crate::cluster::transfer_backoff::TransferBackoff;
use crate::error::NodeError;
use crate::feed::NodeFeed;
use crate::hybrid_clock::HybridClock;
use crate::leader::LeaderTask;
use crate::leader::batching::Batching;
use crate::leader::reply::JobQueue;
use crate::leader::speculation::Speculation;
use crate::leader::votes::VoteRequests;
use crate::metrics::NodeMetrics;
use crate::node::local_shards::LocalShards;
use crate::node::read_replica::refuse_follower;
use crate::node::shard_moves::follow_memberships;
use crate::node::{Environment, Node, NodeConfig, NodeInner};
use crate::node_type::NodeType;
use crate::pacing::Pacing;
use crate::pacing::demand::manage_leases;
use crate::pacing::stream::ReplicaPacing;
use crate::placement::first_replica_id;
use crate::remote::peer::PeerHandlerSlot;
use crate::remote::service::NodeService;
use crate::replica::config::{leader_lease, raft_config};
use crate::replica::election_rounds::ElectionRounds;
use crate::replica::identity;
use crate::replica::log::ReplicaLog;
use crate::replica::placed::PlacedRecords;
use crate::replica::slow_syncs::SlowSyncs;
use crate::replica::sole_voter::{Opened, SoleVoter, SoleVoterSetup};
use crate::replica::state_machine::StateMachine;
use crate::replica::type_config::{NodeAddress, ReplicaId, TypeConfig};
use crate::row_locks::RowLocks;
use crate::row_locks::deadlocks::DeadlockDetector;
use crate::runtime::with_seed;
use crate::shard::{Group, Shard, StallWatch};
use crate::storage::directory::DirectoryStore;
use crate::storage::shard_log::ShardLog;
use crate::transactions::orders::PartOrders;
use crate::transactions::resolve::resolve_orphans;
use crate::transport::{Replica, ReplicaNetwork, Transport};

/// How long a single node may take to become the leader of all its shards.
const LEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// An open shard and its leader task, which is not running yet.
type OpenShard<D> = (Arc<Shard<D>>, LeaderTask<D>);

/// The resources that a node's shards share.
pub(super) struct Common<D: Domain> {
    node_type: NodeType,
    config: NodeConfig,
    raft_config: Arc<Config>,
    store: Arc<DirectoryStore>,
    log: Arc<ShardLog>,
    transport: Arc<dyn Transport>,
    feed: Arc<NodeFeed>,
    clock: Arc<HybridClock>,
    random: Arc<dyn Random>,
    metrics: Arc<NodeMetrics>,
    pacing: Arc<Pacing>,
    orphaned: Arc<Notify>,
    batching: Arc<Batching>,
    vote_requests: Arc<VoteRequests>,
    slow_syncs: Arc<SlowSyncs>,
    elections: Arc<ElectionRounds>,
    domain: PhantomData<D>,
}

impl<D: Domain> Node<D> {
    /// Opens a node, creating its replicas on the first start and recovering them otherwise. A node that is the only
    /// voter accepts commands when this returns.
    pub async fn open(config: NodeConfig, environment: Environment) -> Result<Self, NodeError> {
        let common = Common::new(config, environment)?;
        let shards = (0..common.log.shards()).map(|shard| common.open_shard(ShardId(shard)));
        let shards = try_join_all(shards).await?;
        let node = common.assemble(shards.into_iter().flatten());

        if node.inner.config.networked {
            let service = NodeService { node: Arc::downgrade(&node.inner) };
            node.inner.transport.serve(Arc::new(service));

            let demand = Arc::clone(node.inner.feed.demand());
            let leasing = manage_leases(Arc::downgrade(&node.inner), demand);
            node.inner.tasks.lock().push(crate::runtime::spawn(leasing));

            let watching = Arc::clone(&node.inner.leader_watch).run(Arc::downgrade(&node.inner));
            node.inner.tasks.lock().push(crate::runtime::spawn(watching));
        }

        let orphaned = Arc::clone(&node.inner.orphaned);
        let resolving = resolve_orphans(Arc::downgrade(&node.inner), orphaned);
        node.inner.tasks.lock().push(crate::runtime::spawn(resolving));

        if node.inner.config.networked {
            let announcing = announce(Arc::downgrade(&node.inner));
            node.inner.tasks.lock().push(crate::runtime::spawn(announcing));
        }
        if node.inner.node_type == NodeType::Write {
            let following = follow_memberships(Arc::downgrade(&node.inner), common);
            node.inner.tasks.lock().push(crate::runtime::spawn(following));
        }

        if let Err(error) = wait_until_leading(&node).await {
            node.shutdown().await;
            return Err(error);
        }
        Ok(node)
    }
}

impl<D: Domain> Common<D> {
    fn new(mut config: NodeConfig, environment: Environment) -> Result<Self, NodeError> {
        if config.voters.is_empty() {
            config.voters = vec![config.node_address.clone()];
        }
        config.voters.sort();
        config.networked |= config.voters.len() > 1 || config.joins;
        if !config.voters.contains(&config.node_address) {
            let node_address = &config.node_address;
            return Err(NodeError::Config(format!("node {node_address} is not a voter")));
        }

        let Environment { store, transport, clock, random } = environment;
        let log = store.shard_log();
        refuse_follower(&log)?;
        let node_type = NodeType::of(&log)?;
        if node_type == NodeType::Write && !config.joins {
            return Err(NodeError::Config(
                "the data directory belongs to a write node, \
                 which can only run as a cluster member"
                    .to_owned(),
            ));
        }

        let clock = Arc::new(HybridClock::of(&config, clock));
        if config.fitness.is_none() {
            distrust_beyond_gap(&log, clock.steady());
        }

        let metrics = Arc::<NodeMetrics>::default();
        Ok(Self {
            node_type,
            raft_config: raft_config(config.timing),
            feed: NodeFeed::open(Arc::clone(&log), config.feed_bytes)?,
            clock,
            random,
            pacing: Arc::new(Pacing::new(Arc::clone(&metrics))),
            metrics,
            orphaned: Arc::default(),
            slow_syncs: Arc::default(),
            elections: Arc::default(),
            batching: Arc::new(Batching::with_waves(log.shards(), config.pacing.wave_statements)),
            vote_requests: VoteRequests::new(Arc::clone(&transport)),
            config,
            store,
            log,
            transport,
            domain: PhantomData,
        })
    }

    /// Spawns the shards' leader tasks and assembles the node.
    fn assemble(&self, opened: impl Iterator<Item = OpenShard<D>>) -> Node<D> {
        let shards = LocalShards::new(self.log.shards());
        opened.for_each(|(shard, task)| shards.insert(shard, task));

        let run = self.random.next_u64();
        Node {
            inner: Arc::new(NodeInner {
                supervisor: Supervisor::current(),
                config: self.config.clone(),
                node_type: self.node_type,
                shards,
                announcements: Announcements::new(self.log.shards()),
                peer_handler: PeerHandlerSlot::default(),
                deadlocks: DeadlockDetector::default(),
                follower: None,
                feed: Arc::clone(&self.feed),
                log: Arc::clone(&self.log),
                clock: Arc::clone(&self.clock),
                random: Arc::clone(&self.random),
                metrics: Arc::clone(&self.metrics),
                pacing: Arc::clone(&self.pacing),
                orphaned: Arc::clone(&self.orphaned),
                transport: Arc::clone(&self.transport),
                tasks: Mutex::default(),
                open_writes: AtomicUsize::new(0),
                elections: Arc::clone(&self.elections),
                affinity: LeaderAffinity::default(),
                leader_watch: Arc::default(),
                transfers: TransferBackoff::default(),
                acknowledged: (0..self.log.shards()).map(|_| AtomicU64::new(0)).collect(),
                has_settled: AtomicBool::new(false),
                run,
                next_write: AtomicU64::new(1),
                closed: AtomicBool::new(false),
                removed: AtomicBool::new(false),
            }),
        }
    }

    /// Opens a shard when the node starts. Returns `None` if this is a write node that does not store it.
    async fn open_shard(&self, shard: ShardId) -> Result<Option<OpenShard<D>>, NodeError> {
        let replica = match self.node_type {
            NodeType::Full => Some(self.identify(shard).await?),
            NodeType::Write => {
                // The first shard's record names the node that owns the directory.
                if shard == ShardId(0) {
                    self.identify(shard).await?;
                }
                PlacedRecords::read(&self.log, shard)?.stored.map(|replica| replica.id)
            }
        };
        let Some(replica) = replica else { return Ok(None) };
        self.open_replica(shard, replica).await.map(Some)
    }

    /// Opens the replica with the given id on a shard's log.
    pub(super) async fn open_replica(
        &self,
        shard: ShardId,
        replica_id: ReplicaId,
    ) -> Result<OpenShard<D>, NodeError> {
        let replica_log = ReplicaLog::open(shard, Arc::clone(&self.log))?
            .reporting_to(Arc::clone(&self.slow_syncs));
        let state_machine = StateMachine::open(
            shard,
            Arc::clone(&self.log),
            Arc::clone(&self.feed),
            Arc::clone(&self.clock),
        )?;
        let applied = state_machine.state();
        let apply_gate = state_machine.gate();

        let opened = self.open_single_node(shard, replica_id, &replica_log, state_machine).await?;
        let (group, sole) = match opened {
            Opened::SoleVoter(sole) => (Group::SoleVoter(Arc::clone(sole.status())), Some(sole)),
            Opened::WithPeers(state_machine) => {
                let replica =
                    self.open_raft(shard, replica_id, &replica_log, state_machine).await?;
                (Group::Raft(replica), None)
            }
        };

        let (queue, jobs) = JobQueue::new();
        let shard = Arc::new(Shard {
            pending_reads: self.transport.pending_reads(),
            vote_requests: Arc::clone(&self.vote_requests),
            id: shard,
            replica_id,
            group,
            replica_log,
            log: Arc::clone(&self.log),
            applied,
            apply_gate,
            clock: Arc::clone(&self.clock),
            fitness: self.config.fitness.clone(),
            metrics: Arc::clone(&self.metrics),
            reservations: Arc::default(),
            row_locks: RowLocks::default(),
            part_orders: Mutex::new(PartOrders::default()),
            wake: Arc::clone(self.batching.wake(shard)),
            batching: Arc::clone(&self.batching),
            queue,
            parts: AtomicUsize::new(0),
            orphans: Mutex::default(),
            orphaned: Arc::clone(&self.orphaned),
            leading: AtomicBool::new(false),
            leadership: AtomicU64::new(0),
            stall: StallWatch::default(),
            stopping: AtomicBool::new(false),
        });

        let speculation = Speculation::new(self.store.aggregates(shard.id));
        let task = LeaderTask::new(Arc::clone(&shard), jobs, speculation, sole);
        Ok((shard, task))
    }

    /// Opens the replica as a sole voter, unless it has or may get peers.
    async fn open_single_node(
        &self,
        shard: ShardId,
        replica: ReplicaId,
        replica_log: &ReplicaLog,
        state_machine: StateMachine,
    ) -> Result<Opened<D>, NodeError> {
        if self.config.networked {
            return Ok(Opened::WithPeers(state_machine));
        }
        let setup = SoleVoterSetup {
            shard,
            replica,
            node_address: self.config.node_address.clone(),
            log: Arc::clone(&self.log),
            replica_log: replica_log.clone(),
            wake: Arc::clone(self.batching.wake(shard)),
        };
        // A task per shard lets crash recovery replay the shards in parallel.
        let opened = crate::runtime::spawn(SoleVoter::open(setup, state_machine)).await;
        Ok(opened.map_err(|error| self.not_started(shard, &error))??)
    }

    async fn open_raft(
        &self,
        shard: ShardId,
        replica: ReplicaId,
        replica_log: &ReplicaLog,
        state_machine: StateMachine,
    ) -> Result<Replica, NodeError> {
        let pacing = ReplicaPacing::new(Arc::clone(&self.pacing), Arc::clone(&self.log));
        let transport = Arc::clone(&self.transport);
        let network = ReplicaNetwork {
            shard,
            from: replica,
            transport,
            pacing: pacing.clone(),
            log: replica_log.clone(),
            lease: leader_lease(&self.raft_config),
            elections: Arc::clone(&self.elections),
        };

        let opened = start_raft(
            replica,
            Arc::clone(&self.raft_config),
            network,
            replica_log.clone(),
            state_machine,
        );
        let raft = with_seed(self.random.next_u64(), opened).await;
        let raft = raft.map_err(|error| self.not_started(shard, &error))?;

        pacing.watch(&raft);
        self.transport.guard(shard, replica, replica_log.clone());
        self.transport.host(shard, replica, raft.clone());
        self.start(shard, &raft).await?;
        Ok(raft)
    }

    /// Returns the id of this node's replica of a shard. A new id is persisted before its first use.
    async fn identify(&self, shard: ShardId) -> Result<ReplicaId, NodeError> {
        let here = self.config.node_address.id;
        match identity::recorded(&self.log, shard)? {
            Some((replica, node_id)) if node_id == here => Ok(replica),
            Some((_, node_id)) => Err(NodeError::Config(format!(
                "the data directory belongs to node {node_id}, but this is node {here}"
            ))),
            None => Ok(identity::claim(&self.log, shard, here).await?),
        }
    }

    /// Starts an immediate election if the replica is the only voter of an existing Raft group. A new group is
    /// bootstrapped by one of the initial voters. The other voters, and joining nodes, do nothing here.
    async fn start(&self, shard: ShardId, replica: &Replica) -> Result<(), NodeError> {
        let initialized =
            replica.is_initialized().await.map_err(|error| self.not_started(shard, &error))?;
        if initialized {
            if is_single_node(replica) {
                // Leadership is not restored after a restart, and a single voter need not wait for the election
                // timeout.
                replica
                    .trigger()
                    .elect(false)
                    .await
                    .map_err(|error| self.not_started(shard, &error))?;
            }
            return Ok(());
        }

        if self.config.joins {
            return Ok(());
        }
        // The voters take turns bootstrapping the groups, which spreads the first leaders.
        let founder = &self.config.voters[usize::from(shard.0) % self.config.voters.len()];
        if *founder != self.config.node_address {
            return Ok(());
        }

        let members: BTreeMap<ReplicaId, NodeAddress> = self
            .config
            .voters
            .iter()
            .map(|node_address| (first_replica_id(node_address.id, shard), node_address.clone()))
            .collect();
        match replica.initialize(members).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(self.not_started(shard, &error)),
        }
    }

    /// Returns the error for a replica that failed to start, preferring a storage failure as the cause.
    fn not_started(&self, shard: ShardId, error: &dyn std::error::Error) -> NodeError {
        match self.log.failure() {
            Some(failure) => NodeError::Store(failure),
            None => NodeError::Start { shard, reason: error.to_string() },
        }
    }
}

/// Whether a replica is the only voter of its shard.
fn is_single_node(replica: &Replica) -> bool {
    let metrics = replica.server_metrics();
    let metrics = metrics.borrow_watched();
    metrics.membership_config.membership().voter_ids().eq([metrics.id])
}

/// Waits up to [`LEAD_TIMEOUT`] until this node leads all its shards. Returns at once if it has peers or joins a
/// cluster.
async fn wait_until_leading<D: Domain>(node: &Node<D>) -> Result<(), NodeError> {
    let config = &node.inner.config;
    let founded_by_others = config.joins || config.voters.len() > 1;
    if founded_by_others || node.inner.shards.iter().any(|shard| shard.has_others()) {
        return Ok(());
    }
    let until = tokio::time::Instant::now() + LEAD_TIMEOUT;
    loop {
        let status = node.status();
        if status.iter().all(|status| status.leading) {
            return Ok(());
        }
        if let Some(failure) = node.inner.log.failure() {
            return Err(NodeError::Store(failure));
        }
        if tokio::time::Instant::now() >= until {
            let late = status
                .into_iter()
                .find(|status| !status.leading)
                .expect("at least one shard has no leader");
            let reason = late.error.unwrap_or_else(|| "leader election timed out".to_owned());
            return Err(NodeError::Start { shard: late.shard, reason });
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Starts an openraft replica. This function is not generic and boxes its future, so that openraft's core is compiled
/// in this crate, and not again in every crate that opens a node.
fn start_raft(
    id: ReplicaId,
    config: Arc<Config>,
    network: ReplicaNetwork,
    log: ReplicaLog,
    state_machine: StateMachine,
) -> BoxFuture<'static, Result<Replica, RaftError<TypeConfig, ConfigError>>> {
    Box::pin(Replica::new(id, config, network, log, state_machine))
}
