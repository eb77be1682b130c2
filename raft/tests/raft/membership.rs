//! Tests of adding and removing cluster members while clients write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::position::Positions;
use rotabase_raft::cluster::control::Command;
use rotabase_raft::cluster::{
    Admission, Cluster, ClusterNetwork as _, ClusterOptions, ClusterStatus, join,
};
use rotabase_raft::config::Timing;
use rotabase_raft::net::{Identity, Members, Network, Plain};
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::type_config::{NodeAddress, NodeId};
use rotabase_raft::{Environment, Node, Outcome, Request, WriteError};
use tokio::net::TcpListener;
use uuid::Uuid;

use crate::accounts::Accounts;
use crate::history::{check, check_answers, entries};
use crate::world::{Counting, Seeded, deposit};

const SHARDS: u16 = 6;
const TIMEOUT: Duration = Duration::from_secs(40);

/// One member of a test cluster.
struct Member {
    network: Network,
    cluster: Cluster,
    node: Node<Accounts>,
}

impl Member {
    async fn found() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let cluster = Uuid::from_u128(77);
        let node_id = NodeId(1);
        let admission =
            Admission { cluster, shards: SHARDS, node_id, members: Vec::new(), level: 0 };
        Self::open(listener, admission).await
    }

    async fn join(seed: &str) -> Self {
        let (listener, admission) = Self::ask_to_join(seed).await;
        Self::open(listener, admission).await
    }

    async fn ask_to_join(seed: &str) -> (TcpListener, Admission) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let token = u64::from(listener.local_addr().unwrap().port());
        let admission =
            join(seed, &Plain, address, token, rotabase_raft::NodeType::Full).await.unwrap();
        (listener, admission)
    }

    async fn open(listener: TcpListener, admission: Admission) -> Self {
        let Admission { cluster, shards, node_id: id, members, .. } = admission;
        let node_address = NodeAddress { id, address: listener.local_addr().unwrap().to_string() };
        let identity = Identity { cluster, shards, node_id: id };
        let network = Network::start(&identity, listener, Arc::new(Plain));
        let options = ClusterOptions {
            clock_offset_max: rotabase_raft::node::CLOCK_OFFSET_DEFAULT,
            node_address,
            members: members.into_iter().collect::<Members>(),
            timing: Timing::Fast,
        };
        let clock: Arc<dyn Clock> = Arc::new(Counting::default());
        let random: Arc<dyn Random> = Arc::new(Seeded::new(u64::from(id.0)));
        let control = MemoryLog::new(1).store();
        let cluster = Cluster::open(
            options,
            Arc::new(network.clone()),
            control,
            Arc::clone(&clock),
            Arc::clone(&random),
        )
        .await
        .unwrap();
        let environment = Environment {
            store: MemoryLog::new(shards).store(),
            transport: cluster.transport(),
            clock,
            random,
        };
        let node = Node::open(cluster.node_config(), environment).await.unwrap();
        cluster.reconcile(&node);
        Self { network, cluster, node }
    }

    fn id(&self) -> NodeId {
        self.cluster.node_address().id
    }

    /// Waits until every shard has `voters` voters and `members` replicas, and the leaders are balanced.
    async fn wait_for(&self, voters: usize, members: usize) {
        let until = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let status = self.node.status();
            let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
            for leader in status.iter().filter_map(|it| it.leader.as_ref()) {
                *led.entry(leader.id).or_default() += 1;
            }
            let leaders = if voters == 1 { 1 } else { members };
            let even = led.len() == leaders
                && led.values().max().zip(led.values().min()).is_some_and(|(a, b)| a - b <= 1);
            let complete = status.iter().all(|it| {
                it.voters.len() == voters && it.voters.len() + it.learners.len() == members
            });
            if even && complete {
                return;
            }
            assert!(tokio::time::Instant::now() < until, "{led:?} {status:#?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until all shards, including the system shard, have their target voters.
    async fn wait_until_settled(&self) -> ClusterStatus {
        let until = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let status = self.cluster.status();
            if status.is_settled() {
                return status;
            }
            assert!(tokio::time::Instant::now() < until, "{status:#?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn close(self) {
        self.node.shutdown().await;
        self.cluster.close().await;
    }
}

/// The responses that clients received.
#[derive(Default)]
pub(crate) struct ClientLog {
    acknowledged: Mutex<Vec<(u32, u64, Outcome)>>,
    refused: Mutex<std::collections::BTreeSet<u64>>,
    unknown: AtomicU64,
    next_tag: AtomicU64,
    stop: AtomicBool,
}

const DEADLINE: Duration = Duration::from_secs(5);

async fn in_pieces(
    node: &Node<Accounts>,
    requests: Vec<Request<Accounts>>,
) -> Result<Outcome, WriteError<Accounts>> {
    let mut write = node.begin(Metadata::default());
    let decided = write.decide(requests, DEADLINE).await?;
    let outcome = write.commit(DEADLINE).await?;
    Ok(Outcome { versions: decided.versions, emitted: decided.emitted, ..outcome })
}

impl ClientLog {
    /// Asserts that every member has all acknowledged writes and no rejected ones.
    async fn check_on(&self, members: &[&Member], barrier: &Positions) {
        for member in members {
            self.check(&member.node, barrier).await;
        }
    }

    /// Waits until a node has applied `barrier`, and asserts that it has all acknowledged writes and no rejected ones.
    pub(crate) async fn check(&self, node: &Node<Accounts>, barrier: &Positions) {
        let until = tokio::time::Instant::now() + TIMEOUT;
        while !node.applied().covers(barrier) {
            assert!(tokio::time::Instant::now() < until, "a node is behind: {:?}", node.status());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let entries = entries(node);
        check(&entries);
        check_answers(&entries, &self.acknowledged.lock(), &self.refused.lock());
    }

    /// Returns the number of acknowledged writes.
    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged.lock().len()
    }

    /// Stops the clients and waits for their tasks.
    pub(crate) async fn stop(&self, tasks: Vec<tokio::task::JoinHandle<()>>) {
        self.stop.store(true, Ordering::Relaxed);
        futures::future::try_join_all(tasks).await.unwrap();
    }

    pub(crate) async fn write(self: Arc<Self>, node: Node<Accounts>, account: u32) {
        while !self.stop.load(Ordering::Relaxed) {
            let tag = self.next_tag.fetch_add(1, Ordering::Relaxed);
            let requests = vec![deposit(account, 1, tag)];
            let outcome = if account.is_multiple_of(2) {
                node.execute(requests, Metadata::default(), DEADLINE).await
            } else {
                in_pieces(&node, requests).await
            };
            match outcome {
                Ok(outcome) => self.acknowledged.lock().push((account, tag, outcome)),
                Err(WriteError::OutcomeUnknown) => {
                    self.unknown.fetch_add(1, Ordering::Relaxed);
                }
                Err(_) => {
                    self.refused.lock().insert(tag);
                }
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_cluster_grows_from_one_and_shrinks_while_clients_write() {
    let first = Member::found().await;
    let seed = first.cluster.node_address().address.clone();
    let told = Arc::new(ClientLog::default());
    // With more clients, the only node with writes would keep all leaderships.
    let mut clients: Vec<_> = (0..3)
        .map(|account| tokio::spawn(Arc::clone(&told).write(first.node.clone(), account)))
        .collect();
    let second = Member::join(&seed).await;
    first.wait_for(1, 2).await;
    let third = Member::join(&second.cluster.node_address().address.clone()).await;
    first.wait_for(3, 3).await;
    assert_eq!([first.id(), second.id(), third.id()], [1, 2, 3].map(NodeId));
    clients.extend((3..16).map(|account| {
        let through = if account < 8 { &first } else { &third };
        tokio::spawn(Arc::clone(&told).write(through.node.clone(), account))
    }));
    let fourth = Member::join(&seed).await;
    first.wait_for(3, 4).await;
    // Remove a voter under load. The learner replaces it.
    first.cluster.execute(Command::Remove(second.id())).await.unwrap();
    first.wait_for(3, 3).await;
    second.close().await;
    let (unknown, refused) = (told.unknown.load(Ordering::Relaxed), told.refused.lock().len());
    told.stop.store(true, Ordering::Relaxed);
    futures::future::join_all(clients).await;
    println!("unknown {unknown}, refused {refused}, {}", told.acknowledged.lock().len());
    let barrier = fourth.node.read_barrier(TIMEOUT).await.unwrap();
    told.check_on(&[&first, &third, &fourth], &barrier).await;
    assert!(!first.network.reaches(NodeId(2)), "who was removed is not talked to");
    for member in [fourth, third, first] {
        member.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_restarts_before_applying_its_admission_still_joins() {
    let first = Member::found().await;
    let seed = first.cluster.node_address().address.clone();
    let (listener, admission) = Member::ask_to_join(&seed).await;
    // The node has lost the member list from its admission, and has not yet received the system shard.
    let second = Member::open(listener, Admission { members: Vec::new(), ..admission }).await;
    first.wait_for(1, 2).await;
    let mut changes = second.cluster.changes();
    while second.cluster.state().members.len() < 2 {
        tokio::time::timeout(TIMEOUT, changes.changed()).await.unwrap().unwrap();
    }
    second.close().await;
    first.close().await;
}

/// Returns the number of data shards in which a node votes.
fn votes_of(status: &ClusterStatus, node_id: NodeId) -> usize {
    status.shards.iter().filter(|shard| shard.voters.contains(&node_id)).count()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn votes_move_to_new_nodes_and_off_drained_nodes_under_load() {
    let first = Member::found().await;
    let seed = first.cluster.node_address().address.clone();
    let second = Member::join(&seed).await;
    let third = Member::join(&seed).await;
    first.wait_for(3, 3).await;
    let told = Arc::new(ClientLog::default());
    let clients: Vec<_> = (0..9)
        .map(|account| {
            let through = [&first, &second, &third][usize::try_from(account % 3).unwrap()];
            tokio::spawn(Arc::clone(&told).write(through.node.clone(), account))
        })
        .collect();
    let refused = first.cluster.execute(Command::Drain(first.id())).await.unwrap_err();
    assert!(refused.to_string().contains("too few"), "{refused}");
    let fourth = Member::join(&seed).await;
    first.wait_for(3, 4).await;
    let spread = first.wait_until_settled().await;
    assert!((4..=5).contains(&votes_of(&spread, fourth.id())), "{:#?}", spread.placement);
    // Drain the first node, which initially led every shard.
    third.cluster.execute(Command::Drain(first.id())).await.unwrap();
    let drained = third.wait_until_settled().await;
    assert_eq!(votes_of(&drained, first.id()), 0);
    assert!(drained.system.iter().all(|shard| !shard.voters.contains(&first.id())));
    assert_eq!(votes_of(&drained, fourth.id()), usize::from(SHARDS));
    // Restore it, and move one more vote to it explicitly.
    fourth.cluster.execute(Command::Restore(first.id())).await.unwrap();
    let restored = fourth.wait_until_settled().await;
    let shard = restored.shards.iter().find(|shard| !shard.voters.contains(&first.id())).unwrap();
    let (shard, from) = (shard.shard, shard.voters[0]);
    fourth.cluster.execute(Command::MoveShard { shard, from, to: first.id() }).await.unwrap();
    let moved = fourth.wait_until_settled().await;
    assert!(moved.shards[usize::from(shard.0)].voters.contains(&first.id()));
    assert!(!moved.shards[usize::from(shard.0)].voters.contains(&from));
    told.stop.store(true, Ordering::Relaxed);
    futures::future::join_all(clients).await;
    let unknown = told.unknown.load(Ordering::Relaxed);
    let (refused, acknowledged) = (told.refused.lock().len(), told.acknowledged.lock().len());
    println!("unknown {unknown}, refused {refused}, {acknowledged}");
    let barrier = second.node.read_barrier(TIMEOUT).await.unwrap();
    told.check_on(&[&first, &second, &third, &fourth], &barrier).await;
    for member in [fourth, third, second, first] {
        member.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_node_is_notified_and_rejects_statements() {
    let first = Member::found().await;
    let second = Member::join(&first.cluster.node_address().address.clone()).await;
    first.wait_for(1, 2).await;
    let told = second.node.execute(vec![deposit(1, 1, 1)], Metadata::default(), DEADLINE).await;
    told.unwrap();
    first.cluster.execute(Command::Remove(second.id())).await.unwrap();
    let until = tokio::time::Instant::now() + TIMEOUT;
    loop {
        let refused =
            second.node.execute(vec![deposit(1, 1, 2)], Metadata::default(), DEADLINE).await;
        if matches!(refused, Err(WriteError::Removed)) {
            break;
        }
        assert!(tokio::time::Instant::now() < until, "{refused:?}");
    }
    assert!(second.cluster.is_removed() && !first.cluster.is_removed());
    let read = second.node.read_barrier(DEADLINE).await;
    assert!(matches!(read, Err(WriteError::Removed)), "{read:?}");
    let written = in_pieces(&second.node, vec![deposit(1, 1, 3)]).await;
    assert!(matches!(written, Err(WriteError::Removed)), "{written:?}");
    second.close().await;
    first.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn node_with_all_writes_shares_its_leaderships_with_a_new_peer() {
    let first = Member::found().await;
    let seed = first.cluster.node_address().address.clone();
    let (second, third) = (Member::join(&seed).await, Member::join(&seed).await);
    first.wait_for(3, 3).await;
    let log = Arc::new(ClientLog::default());
    let write = |account| tokio::spawn(Arc::clone(&log).write(second.node.clone(), account));
    let clients = (0..12).map(write).collect();
    let until = tokio::time::Instant::now() + TIMEOUT;
    while !second.node.status().iter().all(|shard| shard.leading) {
        assert!(tokio::time::Instant::now() < until, "{:#?}", second.node.status());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let fourth = Member::join(&seed).await;
    first.wait_for(3, 4).await;
    log.stop(clients).await;
    let barrier = fourth.node.read_barrier(TIMEOUT).await.unwrap();
    log.check_on(&[&first, &second, &third, &fourth], &barrier).await;
    for member in [fourth, third, second, first] {
        member.close().await;
    }
}
