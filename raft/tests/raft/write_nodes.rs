//! Tests of clusters with write nodes, over TCP and on disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{self, LogOptions};
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_engine::repair::EntrySource as _;
use rotabase_engine::verify::verify;
use rotabase_raft::cluster::control::{self, ClusterId, ClusterState, Command, Control, Refusal};
use rotabase_raft::cluster::{
    AdminRequest, AdminResponse, Admission, Cluster, ClusterOptions, RepairSource, ask, join,
};
use rotabase_raft::config::Timing;
use rotabase_raft::net::handshake::{PROTOCOL_VERSION, Versions};
use rotabase_raft::net::{Identity, Network, Plain};
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::transport::CallFailure;
use rotabase_raft::type_config::{NodeAddress, NodeId};
use rotabase_raft::{DirectoryStore, Environment, Node, NodeType, stores_shard};
use tempfile::TempDir;
use tokio::net::TcpListener;
use uuid::Uuid;

use crate::accounts::Accounts;
use crate::history::entries;
use crate::membership::ClientLog;
use crate::world::{Counting, Seeded, deposit, execute, one_in_each_shard};

const SHARDS: u16 = 4;
const CLUSTER: Uuid = Uuid::from_u128(78);
const TIMEOUT: Duration = Duration::from_secs(90);

struct Member {
    cluster: Cluster,
    node: Node<Accounts>,
    store: Arc<DirectoryStore>,
    directory: TempDir,
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

async fn eventually(what: &str, condition: impl Fn() -> bool) {
    let until = tokio::time::Instant::now() + TIMEOUT;
    while !condition() {
        assert!(tokio::time::Instant::now() < until, "timed out waiting until {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

impl Member {
    async fn bootstrap(versions: Versions) -> Self {
        let node_id = NodeId(1);
        let admission =
            Admission { cluster: CLUSTER, shards: SHARDS, node_id, members: Vec::new(), level: 0 };
        Self::open(listen().await.0, admission, NodeType::Full, versions).await
    }

    async fn join(seed: &Self, node_type: NodeType) -> Self {
        let (listener, address) = listen().await;
        let token = 100 + u64::from(seed.cluster.state().last.0);
        let admission = join(seed.address(), &Plain, address, token, node_type).await.unwrap();
        Self::open(listener, admission, node_type, Versions::SUPPORTED).await
    }

    async fn open(
        listener: TcpListener,
        admission: Admission,
        node_type: NodeType,
        versions: Versions,
    ) -> Self {
        let id = admission.node_id;
        let directory = tempfile::tempdir().unwrap();
        let create = Some(log::Identity { cluster: CLUSTER, shards: SHARDS });
        let options = LogOptions { create, ..LogOptions::default() };
        let store = DirectoryStore::open(directory.path(), &options, Box::new(|_| ())).unwrap();
        store.claim_as(id, node_type).await.unwrap();
        let node_address = NodeAddress { id, address: listener.local_addr().unwrap().to_string() };
        let identity = Identity { cluster: CLUSTER, shards: SHARDS, node_id: id };
        let network = Network::start_with_versions(versions, &identity, listener, Arc::new(Plain));
        let options = ClusterOptions {
            clock_offset_max: rotabase_raft::node::CLOCK_OFFSET_DEFAULT,
            node_address,
            members: admission.members.into_iter().collect(),
            timing: Timing::Fast,
        };
        let clock: Arc<dyn Clock> = Arc::new(Counting::default());
        let random: Arc<dyn Random> = Arc::new(Seeded::new(u64::from(id.0)));
        let control = MemoryLog::new(1).store();
        let opened = Cluster::open(
            options,
            Arc::new(network),
            control,
            Arc::clone(&clock),
            Arc::clone(&random),
        );
        let cluster = opened.await.unwrap();
        let data = Arc::clone(&store);
        let environment =
            Environment { store: data, transport: cluster.transport(), clock, random };
        let node = Node::open(cluster.node_config(), environment).await.unwrap();
        cluster.reconcile(&node);
        Self { cluster, node, store, directory }
    }

    fn id(&self) -> NodeId {
        self.cluster.node_address().id
    }

    fn address(&self) -> &str {
        &self.cluster.node_address().address
    }

    /// Sends an admin request until it is not rejected for a missing leader or a concurrent change.
    async fn administer(&self, request: AdminRequest, is_done: impl Fn(&ClusterState) -> bool) {
        let until = tokio::time::Instant::now() + TIMEOUT;
        while !is_done(&self.cluster.state()) {
            let response = ask(self.address(), &Plain, &request).await;
            assert!(tokio::time::Instant::now() < until, "{request:?}: {response:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Returns whether the votes have settled, and the node stores exactly the shards that its type requires.
    fn is_settled(&self) -> bool {
        let status = self.cluster.status();
        let is_full = self.node.node_type() == NodeType::Full;
        status.is_settled()
            && status.shards.iter().all(|shard| {
                let has_rows = self.store.log_store().last(shard.shard).is_some();
                let is_needed = is_full || shard.voters.contains(&self.id());
                shard.stored == is_needed && has_rows == is_needed
            })
    }

    async fn close(self) -> (Arc<DirectoryStore>, TempDir) {
        self.node.shutdown().await;
        self.cluster.close().await;
        (self.store, self.directory)
    }
}

async fn settle(members: &[Member]) {
    let agrees = |member: &Member| member.cluster.state() == members[0].cluster.state();
    eventually("the shards have moved", || members.iter().all(|it| agrees(it) && it.is_settled()))
        .await;
}

/// Starts a query node and four write nodes. Returns the query node first.
async fn start_cluster() -> Vec<Member> {
    let mut members = vec![Member::bootstrap(Versions::SUPPORTED).await];
    for _ in 0..4 {
        members.push(Member::join(&members[0], NodeType::Write).await);
    }
    let first = members[0].id();
    members[0]
        .administer(AdminRequest::Drain(first), |state| state.draining.contains(&first))
        .await;
    settle(&members).await;
    members
}

/// Returns a shard's first voter, and the write node that does not store the shard.
fn voter_and_outsider(members: &[Member], shard: ShardId) -> (&Member, &Member) {
    let find = |stores| members[1..].iter().find(|it| it.node.stores(shard) == stores).unwrap();
    (find(true), find(false))
}

async fn close_all(members: Vec<Member>) {
    futures::future::join_all(members.into_iter().map(Member::close)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn shard_leaves_a_write_node_and_returns_while_clients_write() {
    let members = start_cluster().await;
    assert!(members[1..].iter().all(|member| member.node.stored_shards().len() == 3));
    let clients = Arc::new(ClientLog::default());
    let write = |account: u32| {
        let through = &members[1 + usize::try_from(account / 2 % 4).unwrap()];
        tokio::spawn(Arc::clone(&clients).write(through.node.clone(), account))
    };
    let tasks: Vec<_> = (0..8).map(write).collect();
    let shard = members[0].node.shard_of(&0);
    let (voter, outsider) = voter_and_outsider(&members, shard);
    let replica = || voter.store.log_store().meta(shard, "placed_replica").unwrap();
    let first_replica = replica();
    for (from, to) in [(voter, outsider), (outsider, voter)] {
        let request = AdminRequest::Move { shard, from: from.id(), to: to.id() };
        let is_placed =
            |state: &ClusterState| state.placement.of(shard).unwrap().contains(&to.id());
        to.administer(request, is_placed).await;
        settle(&members).await;
        let log = from.store.log_store();
        eventually("the vote is deleted", || log.meta(shard, "vote").unwrap().is_none()).await;
        assert!(!stores_shard(log, shard).unwrap() && log.index().applied(shard).is_none());
    }
    assert_ne!(replica(), first_replica, "a returning replica gets a new id");
    clients.stop(tasks).await;
    let barrier = outsider.node.read_barrier(TIMEOUT).await.unwrap();
    clients.check(&members[0].node, &barrier).await;
    assert!(outsider.node.feed().read(shard, LogIndex(0), &mut Vec::new()).is_err());
    for member in members {
        let stored = member.node.stored_shards();
        let (store, _directory) = member.close().await;
        let report = verify::<Accounts>(store.log_store(), 5).unwrap();
        assert!(report.is_sound(), "{stored:?}: {:?}", report.first_problems);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn new_full_node_rebuilds_from_write_nodes_after_the_last_one_is_lost() {
    let mut members = start_cluster().await;
    let lost = members[0].id();
    let refused = ask(members[1].address(), &Plain, &AdminRequest::Remove(lost)).await.unwrap();
    assert!(refused.unwrap_err().contains("last full node"));
    let clients = Arc::new(ClientLog::default());
    let write =
        |account| tokio::spawn(Arc::clone(&clients).write(members[1].node.clone(), account));
    let tasks: Vec<_> = (0..6).map(write).collect();
    eventually("some writes are acknowledged", || clients.acknowledged() >= 50).await;
    drop(members.remove(0).close().await);
    let before = clients.acknowledged();
    eventually("writes continue", || clients.acknowledged() >= before + 50).await;
    clients.stop(tasks).await;
    let replacement = Member::join(&members[0], NodeType::Full).await;
    let barrier = members[0].node.read_barrier(TIMEOUT).await.unwrap();
    clients.check(&replacement.node, &barrier).await;
    let is_removed = |state: &ClusterState| !state.members.contains_key(&lost);
    members[0].administer(AdminRequest::Remove(lost), is_removed).await;
    members.push(replacement);
    close_all(members).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn write_node_coordinates_and_repairs_without_the_shards_that_it_lacks() {
    let mut members = start_cluster().await;
    let shard = ShardId(1);
    let (voter, outsider) = voter_and_outsider(&members, shard);
    let accounts = one_in_each_shard(&outsider.node, SHARDS);
    let requests = || accounts.iter().map(|account| deposit(*account, 1, 7)).collect();
    let until = tokio::time::Instant::now() + TIMEOUT;
    let positions = loop {
        match execute(&outsider.node, requests()).await {
            Ok(outcome) => break outcome.positions,
            Err(error) => assert!(tokio::time::Instant::now() < until, "{error}"),
        }
    };
    eventually("the query node has the write", || members[0].node.applied().covers(&positions))
        .await;
    let shards: BTreeSet<ShardId> = entries(&members[0].node).iter().map(|it| it.shard).collect();
    assert_eq!(shards.len(), usize::from(SHARDS));
    eventually("the commits are announced", || {
        let mut commits = outsider.node.applied();
        for status in outsider.node.status() {
            commits.advance(status.shard, Position::end_of(status.applied));
        }
        commits.covers(&positions)
    })
    .await;

    let Ok(AdminResponse::Status(status)) =
        ask(outsider.address(), &Plain, &AdminRequest::Status).await.unwrap()
    else {
        panic!("a member reports its status");
    };
    let write_nodes = status.members.iter().filter(|it| it.node_type == NodeType::Write);
    assert_eq!((write_nodes.count(), status.shards[1].stored), (4, false));

    // A repair of the voter's log must not wait for the stopped node, which does not store the shard.
    let (here, stopped, store) = (voter.id(), outsider.id(), Arc::clone(&voter.store));
    let absent = (0..SHARDS).map(ShardId).find(|it| !voter.node.stores(*it)).unwrap();
    let addresses = members.iter().map(|it| (it.id(), it.address().to_owned())).collect();
    drop(members.remove(members.iter().position(|it| it.id() == stopped).unwrap()).close().await);
    let wanted = Arc::new(());
    let mut source = RepairSource::new(
        addresses,
        status.cluster,
        here,
        Arc::new(Plain),
        Arc::downgrade(&wanted),
    );
    let repair = tokio::task::spawn_blocking(move || {
        for shard in (0..SHARDS).map(ShardId) {
            source.begin(shard, &|name| store.log_store().meta(shard, name)).unwrap();
        }
        [shard, absent].map(|shard| source.rows(shard, LogIndex(0)).unwrap().len())
    });
    let [fetched, of_absent] = tokio::time::timeout(TIMEOUT, repair).await.unwrap().unwrap();
    assert!(fetched > 0 && of_absent == 0, "{fetched} and {of_absent} entries");
    close_all(members).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_exchange_messages() {
    let full = Member::bootstrap(Versions::SUPPORTED).await;
    let write = Member::join(&full, NodeType::Write).await;
    eventually("the write node knows all leaders", || write.node.reaches_leaders()).await;
    assert_eq!(write.node.stored_shards(), [], "one of two nodes votes");
    let call = || write.node.call_peer(full.id(), Bytes::from_static(b"zones"));
    assert_eq!(call().await, Err(CallFailure::Unsent));
    full.node
        .set_peer_handler(Arc::new(|message: Bytes| async move { message.slice(1..) }.boxed()));
    let until = tokio::time::Instant::now() + TIMEOUT;
    while call().await != Ok(Bytes::from_static(b"ones")) {
        assert!(tokio::time::Instant::now() < until, "the handler does not respond");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    close_all(vec![write, full]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_below_the_stored_level_cannot_join() {
    let next = PROTOCOL_VERSION + 1;
    let member = Member::bootstrap(Versions { newest: next, ..Versions::SUPPORTED }).await;
    eventually("the level is stored", || member.cluster.state().level == next).await;

    let refused = join(member.address(), &Plain, listen().await.1, 9, NodeType::Full).await;
    assert!(refused.unwrap_err().to_string().contains("upgrade it first"));

    // An admitted node that never connects does not lower the level.
    let absent = control::Member { address: listen().await.1, token: 9 };
    member.cluster.execute(Command::Admit(absent)).await.unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(member.node.protocol_level(), next);
    close_all(vec![member]).await;
}

#[test]
fn cluster_state_admits_24_nodes_and_keeps_their_types() {
    let mut state = ClusterState::default();
    let mut run = |command| {
        for event in Control::decide(&ClusterId, &state, &command)? {
            let mut payload = Vec::new();
            let kind = Control::encode_event(&event, &mut payload);
            Control::evolve(&mut state, &Control::decode_event(kind, &payload).unwrap());
        }
        Ok::<_, Refusal>(())
    };
    let member = |token| control::Member { address: format!("node{token}"), token };
    run(Command::Admit(member(1))).unwrap();
    (2..=24).try_for_each(|token| run(Command::AdmitWriteNode(member(token)))).unwrap();
    assert_eq!(run(Command::Admit(member(25))), Err(Refusal::Full));
    assert_eq!(run(Command::Remove(NodeId(1))), Err(Refusal::LastFullNode(NodeId(1))));
    run(Command::Remove(NodeId(24))).unwrap();
    run(Command::Admit(member(25))).unwrap();
    run(Command::Remove(NodeId(1))).unwrap();
    assert_eq!(state.full_nodes().map(|(id, _)| id).collect::<Vec<_>>(), [NodeId(25)]);
    let mut encoded = Vec::new();
    Control::encode_state(&state, &mut encoded);
    assert_eq!(Control::decode_state(&ClusterId, &encoded).unwrap(), state);
}
