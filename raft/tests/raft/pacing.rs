//! Tests of replication's timing: proposal waves, held commits, the rounds of learners, and late or lost heartbeats.
//!
//! They run on a simulated network with a virtual clock, so their time limits do not depend on the host's speed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::position::{Positions, ShardId};
use rotabase_raft::cluster::control::Command;
use rotabase_raft::cluster::{AdminRequest, AdminResponse, Cluster, ClusterOptions};
use rotabase_raft::config::Timing;
use rotabase_raft::net::Members;
use rotabase_raft::node::CLOCK_OFFSET_DEFAULT;
use rotabase_raft::simulated::{NetworkConditions, SimulatedNetwork};
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Environment, Node, NodeMetrics};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::accounts::Accounts;
use crate::history::{check, entries};
use crate::world::{Counting, Seeded, deposit, execute, node_address, one_in_each_shard};

const SHARDS: u16 = 6;

/// The longest one-way delay of a message, in milliseconds.
const DELAY_MAX: u64 = 3;

/// The time after which a node under load has granted its leases.
const WARM_UP: Duration = Duration::from_millis(700);

/// A network with random delays, on which one node can be silenced without its peers noticing a closed connection.
#[derive(Debug)]
struct Links {
    random: Seeded,
    silenced: Mutex<Option<NodeId>>,
    fixed_delay: Mutex<Option<Duration>>,
    /// A node that still sends messages, but receives none.
    deaf: Mutex<Option<NodeId>>,
    extra_delay: Mutex<Duration>,
}

impl NetworkConditions for Links {
    fn fate(&self, from: NodeId, to: NodeId) -> Vec<Duration> {
        let delay = Duration::from_millis(1 + self.random.below(DELAY_MAX));
        let delay = self.fixed_delay.lock().unwrap_or(delay);
        let arrives = self.is_open(from, to) && *self.deaf.lock() != Some(to);
        if arrives { vec![delay + *self.extra_delay.lock()] } else { Vec::new() }
    }

    fn is_open(&self, from: NodeId, to: NodeId) -> bool {
        self.silenced.lock().is_none_or(|node| node != from && node != to)
    }

    fn start(&self, _: NodeId, task: BoxFuture<'static, ()>) {
        tokio::spawn(task);
    }

    fn promised(&self, _: rotabase_raft::type_config::ReplicaId, _: (u8, ShardId), _: u64) {}
}

/// Three voters and, if requested, a fourth node that is a learner of every shard.
pub(crate) struct TestCluster {
    links: Arc<Links>,
    clusters: Vec<Cluster>,
    pub(crate) nodes: Vec<Node<Accounts>>,
}

const LEARNER: NodeId = NodeId(4);

impl TestCluster {
    pub(crate) async fn start(has_learner: bool) -> Self {
        let links = Arc::new(Links {
            random: Seeded::new(1),
            silenced: Mutex::default(),
            fixed_delay: Mutex::default(),
            deaf: Mutex::default(),
            extra_delay: Mutex::default(),
        });
        let network = SimulatedNetwork::new(Arc::<Links>::clone(&links));
        let mut all = Self { links, clusters: Vec::new(), nodes: Vec::new() };
        all.open(&network, 1, Members::new()).await;
        for id in 2..=3 + u32::from(has_learner) {
            let join = AdminRequest::Join {
                address: node_address(id).address,
                token: u64::from(id),
                node_type: rotabase_raft::NodeType::Full,
            };
            let admission = loop {
                match network.ask_as_guest(NodeId(1), &join).await {
                    Ok(AdminResponse::Admitted(admission)) => break admission,
                    _ => sleep(Duration::from_millis(100)).await,
                }
            };
            all.open(&network, id, admission.members.into_iter().collect()).await;
        }
        if has_learner {
            all.clusters[0].execute(Command::Drain(LEARNER)).await.unwrap();
        }
        wait_until("the first three nodes vote and lead evenly", || {
            all.led() == [2, 2, 2] && all.has_voters([1, 2, 3])
        })
        .await;
        all
    }

    async fn open(&mut self, network: &Arc<SimulatedNetwork>, id: u32, members: Members) {
        let options = ClusterOptions {
            node_address: node_address(id),
            members,
            timing: Timing::Fast,
            clock_offset_max: CLOCK_OFFSET_DEFAULT,
        };
        let clock: Arc<dyn Clock> = Arc::new(Counting::default());
        let random: Arc<dyn Random> = Arc::new(Seeded::new(u64::from(id)));
        let network = network.attach(NodeId(id), (Uuid::from_u128(7), SHARDS));
        let control = MemoryLog::new(1).store();
        let cluster =
            Cluster::open(options, network, control, Arc::clone(&clock), Arc::clone(&random));
        let cluster = cluster.await.unwrap();
        let (store, transport) = (MemoryLog::new(SHARDS).store(), cluster.transport());
        let node =
            Node::open(cluster.node_config(), Environment { store, transport, clock, random });
        let node = node.await.unwrap();
        cluster.reconcile(&node);
        self.clusters.push(cluster);
        self.nodes.push(node);
    }

    /// Gives all later messages the same one-way delay.
    pub(crate) fn fix_delay(&self, delay: Duration) {
        *self.links.fixed_delay.lock() = Some(delay);
    }

    /// Returns whether every node knows exactly these voters in every shard.
    fn has_voters(&self, voters: [u32; 3]) -> bool {
        self.nodes.iter().flat_map(Node::status).all(|mut shard| {
            shard.voters.sort();
            shard.voters == voters.map(NodeId)
        })
    }

    /// Returns the number of shards that each of the first three nodes leads.
    fn led(&self) -> [usize; 3] {
        [0, 1, 2].map(|node| self.nodes[node].status().iter().filter(|it| it.leading).count())
    }

    fn election_rounds(&self) -> u64 {
        self.nodes.iter().map(Node::election_rounds).sum()
    }

    /// Starts clients on the first three nodes.
    fn load(&self, clients: usize) -> JoinSet<()> {
        Self::load_on(&self.nodes[..3], clients)
    }

    /// Starts clients that each write to random shards and wait for every response.
    fn load_on(nodes: &[Node<Accounts>], clients: usize) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        for (seed, node) in (0..).zip(nodes.iter().cycle().take(clients).cloned()) {
            tasks.spawn(async move {
                let random = Seeded::new(seed << 32);
                for tag in seed << 32..u64::MAX {
                    let account = u32::try_from(random.below(1000)).unwrap();
                    if execute(&node, vec![deposit(account, 1, tag)]).await.is_err() {
                        sleep(Duration::from_millis(10)).await;
                    }
                }
            });
        }
        tasks
    }

    /// Returns a counter's sum over all nodes.
    fn total(&self, counter: fn(&NodeMetrics) -> &AtomicU64) -> u64 {
        self.nodes.iter().map(|node| counter(node.metrics()).load(Ordering::Relaxed)).sum()
    }

    /// Returns the longest time that one of eight writes through node 1 needs to reach `reader` after its response.
    /// `on_response` runs after each response.
    async fn staleness(&self, reader: usize, pause: Duration, on_response: impl Fn()) -> Duration {
        let mut longest = Duration::ZERO;
        for account in 2000..2008 {
            let outcome = execute(&self.nodes[0], vec![deposit(account, 1, 0)]).await.unwrap();
            on_response();
            longest = longest.max(self.time_to_reach(reader, &outcome.positions).await);
            sleep(pause).await;
        }
        longest
    }

    async fn time_to_reach(&self, reader: usize, positions: &Positions) -> Duration {
        wait_until("the write arrives", || self.nodes[reader].applied().covers(positions)).await
    }
}

/// Waits for a condition, and returns the time that this took.
async fn wait_until(what: &str, condition: impl Fn() -> bool) -> Duration {
    let since = Instant::now();
    while !condition() {
        assert!(since.elapsed() < Duration::from_secs(30), "timed out: {what}");
        sleep(Duration::from_millis(1)).await;
    }
    since.elapsed()
}

/// Returns the longest time of this many one-way trips, each with a millisecond for the timers' resolution.
fn trips(count: u64) -> Duration {
    Duration::from_millis(count * (DELAY_MAX + 1))
}

/// Returns the number of times per shard that a node applies entries within a second.
async fn batches_per_second(node: &Node<Accounts>) -> u64 {
    let before = node.feed().generation();
    sleep(Duration::from_secs(1)).await;
    (node.feed().generation() - before) / u64::from(SHARDS)
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn learner_receives_rounds_only_while_it_has_no_subscriber() {
    let all = TestCluster::start(true).await;
    let (learner, load) = (&all.nodes[3], all.load(3));
    let passive = learner.subscribe(&learner.applied()).passive();
    sleep(WARM_UP).await;
    let paced = batches_per_second(learner).await;
    assert!((5..=11).contains(&paced), "{paced} batches per second");
    let staleness = all.staleness(3, Duration::ZERO, || ()).await;
    assert!(staleness <= Duration::from_millis(100) + trips(2), "{staleness:?}");

    let subscription = learner.subscribe_rows(&learner.applied());
    sleep(WARM_UP).await;
    let staleness = all.staleness(3, Duration::ZERO, || ()).await;
    assert!(staleness <= trips(4), "{staleness:?} with a subscriber");
    drop(subscription);
    sleep(WARM_UP).await;
    assert!(batches_per_second(learner).await <= 11, "rounds resume");

    drop((load, passive));
    sleep(Duration::from_millis(300)).await;
    check(&entries(learner));
    assert_eq!(entries(learner), entries(&all.nodes[0]));
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn reader_gets_the_held_entries_in_one_round_trip() {
    let all = TestCluster::start(true).await;
    let _load = all.load(2);
    sleep(WARM_UP).await;
    // The pause lets the learner grant new leases before each read.
    let (feed, pause) = (all.nodes[3].feed(), Duration::from_millis(630));
    let staleness = all.staleness(3, pause, || feed.note_reader()).await;
    assert!(staleness <= trips(4), "{staleness:?}");
    assert!(batches_per_second(&all.nodes[3]).await <= 11, "the learner was paced between reads");
}

#[tokio::test(start_paused = true)]
async fn follower_without_readers_learns_of_commits_with_the_next_entry() {
    let all = TestCluster::start(false).await;
    let held = || all.total(|metrics| &metrics.appends_held);
    let before = held();
    let staleness = all.staleness(2, Duration::from_millis(300), || ()).await;
    assert!(staleness <= trips(1) && held() == before, "occasional writes are not batched");

    let load = all.load(1);
    sleep(WARM_UP).await;
    assert!(held() > before);
    drop(load);
    // No entry follows this one.
    let account = (0..1000)
        .find(|id| all.nodes[0].status()[usize::from(all.nodes[0].shard_of(id).0)].leading);
    let outcome = execute(&all.nodes[0], vec![deposit(account.unwrap(), 1, 0)]).await.unwrap();
    let last = all.time_to_reach(2, &outcome.positions).await;
    assert!(last > trips(4) && last <= Duration::from_millis(50) + trips(1), "{last:?}");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn paced_learner_is_promoted_under_load_and_starts_elections() {
    let all = TestCluster::start(true).await;
    let load = all.load(6);
    sleep(WARM_UP).await;
    all.clusters[0].execute(Command::Restore(LEARNER)).await.unwrap();
    all.clusters[0].execute(Command::Drain(NodeId(3))).await.unwrap();
    wait_until("node 4 replaces node 3", || all.has_voters([1, 2, 4])).await;
    drop(load);
    sleep(Duration::from_secs(3)).await;

    // Node 2 misses an entry of a shard that node 1 leads, so only node 4 can succeed node 1.
    let shard = all.nodes[0].status().into_iter().find(|shard| shard.leading).unwrap().shard;
    let account = one_in_each_shard(&all.nodes[0], SHARDS)[usize::from(shard.0)];
    *all.links.silenced.lock() = Some(NodeId(2));
    execute(&all.nodes[0], vec![deposit(account, 1, 0)]).await.unwrap();
    *all.links.silenced.lock() = Some(NodeId(1));
    wait_until("node 4 leads", || all.nodes[3].status()[usize::from(shard.0)].leading).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn entry_carries_half_of_a_shards_clients() {
    const CLIENTS: u16 = 96;
    let all = TestCluster::start(false).await;
    let _load = all.load(usize::from(CLIENTS));
    sleep(Duration::from_millis(200)).await;
    let counts = || (all.total(|metrics| &metrics.commands), all.total(|metrics| &metrics.entries));
    let before = counts();
    sleep(Duration::from_secs(1)).await;
    let (commands, entries) = (counts().0 - before.0, counts().1 - before.1);
    assert!(
        commands >= entries * u64::from(CLIENTS / SHARDS / 2),
        "{commands} in {entries} entries"
    );
    // A statement needs up to four trips. Waiting for waves must not double that.
    let each = Duration::from_secs(u64::from(CLIENTS)) / u32::try_from(commands).unwrap();
    assert!(each <= trips(4), "{each:?} per statement");
}

#[tokio::test(start_paused = true)]
async fn single_client_never_waits_for_a_wave() {
    let all = TestCluster::start(false).await;
    let load = all.load(48);
    sleep(Duration::from_millis(300)).await;
    drop(load);
    sleep(Duration::from_millis(200)).await;
    let before = all.total(|metrics| &metrics.wave_waits);
    assert!(before > 0);
    for account in 0..100 {
        let since = Instant::now();
        execute(&all.nodes[0], vec![deposit(account, 1, 0)]).await.unwrap();
        assert!(since.elapsed() <= Duration::from_millis(4 * DELAY_MAX), "{:?}", since.elapsed());
    }
    assert_eq!(all.total(|metrics| &metrics.wave_waits), before);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn leaders_follow_the_writes_of_one_node_until_an_operator_moves_one() {
    let all = TestCluster::start(false).await;
    let load = TestCluster::load_on(&all.nodes[1..2], 5);
    let waited = wait_until("node 2 leads all shards", || all.led() == [0, 6, 0]).await;
    assert!(waited < Duration::from_secs(2), "{waited:?}");
    all.nodes[0].transfer_leader(ShardId(0), NodeId(3)).await.unwrap();
    wait_until("an operator's transfer spreads the leaders", || all.led() == [2, 2, 2]).await;
    assert!(all.nodes[2].status()[0].leading);

    drop(load);
    sleep(Duration::from_millis(300)).await;
    check(&entries(&all.nodes[1]));
    assert_eq!(entries(&all.nodes[1]), entries(&all.nodes[0]));
}

#[tokio::test(start_paused = true)]
async fn late_heartbeat_responses_cause_no_election() {
    let all = TestCluster::start(false).await;
    assert_eq!(all.election_rounds(), 0, "leadership transfers do not count");

    *all.links.extra_delay.lock() = Duration::from_millis(80);
    sleep(Duration::from_secs(5)).await;
    assert_eq!((all.election_rounds(), all.led()), (0, [2, 2, 2]));
}

#[tokio::test(start_paused = true)]
async fn lost_heartbeats_and_responses_cause_an_election_only_if_the_loss_lasts() {
    let all = TestCluster::start(false).await;

    // Each gap has another offset from the heartbeats.
    for lossy in [&all.links.deaf, &all.links.silenced].repeat(8) {
        *lossy.lock() = Some(NodeId(1));
        sleep(Duration::from_millis(150)).await;
        *lossy.lock() = None;
        sleep(Duration::from_millis(865)).await;
    }
    assert_eq!((all.election_rounds(), all.led()), (0, [2, 2, 2]));

    *all.links.deaf.lock() = Some(NodeId(1));
    let is_replaced = || all.led()[1..].iter().sum::<usize>() == usize::from(SHARDS);
    let waited = wait_until("the other nodes lead all shards", is_replaced).await;
    assert!(waited < Duration::from_millis(1500), "{waited:?}");
    assert!((1..=2).contains(&all.election_rounds()));
}

#[tokio::test(start_paused = true)]
async fn a_write_succeeds_although_a_lost_response_has_let_the_lease_lapse() {
    let all = TestCluster::start(false).await;
    for pause in (0..400).step_by(25) {
        sleep(Duration::from_millis(600 + pause)).await;
        *all.links.deaf.lock() = Some(NodeId(1));
        sleep(Duration::from_millis(200)).await;
        *all.links.deaf.lock() = None;

        sleep(Duration::from_millis(pause)).await;
        let writes = (0..24).map(|account| execute(&all.nodes[0], vec![deposit(account, 1, 0)]));
        futures::future::try_join_all(writes).await.unwrap();
    }
}
