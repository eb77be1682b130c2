//! Tests of three nodes that communicate over loopback TCP.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::future::join_all;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{Positions, ShardId};
use rotabase_raft::cluster::ClusterNetwork as _;
use rotabase_raft::net::{AdminHandler, Identity, Members, Network, Plain, ask_as_guest};
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::transport::CallFailure;
use rotabase_raft::transport::{Service, Session};
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Environment, KeyLocks, Node, NodeConfig, WriteError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::accounts::Accounts;
use crate::history::{check, entries, happened};
use crate::world::{Counting, DEADLINE, Seeded, deposit, execute, node_address, one_in_each_shard};

const SHARDS: u16 = 3;
const TIMEOUT: Duration = Duration::from_secs(20);

struct Cluster {
    networks: Vec<Network>,
    nodes: Vec<Node<Accounts>>,
    addresses: Members,
}

fn identity(cluster: u128, id: u32) -> Identity {
    Identity { cluster: Uuid::from_u128(cluster), shards: SHARDS, node_id: NodeId(id) }
}

impl Cluster {
    async fn start() -> Self {
        let mut listeners = Vec::new();
        let mut addresses = BTreeMap::new();
        for id in 1..=3 {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(NodeId(id), listener.local_addr().unwrap().to_string());
            listeners.push(listener);
        }
        let (mut networks, mut nodes) = (Vec::new(), Vec::new());
        for (id, listener) in (1..).zip(listeners) {
            let network = Network::start(&identity(1, id), listener, Arc::new(Plain));
            network.set_members(addresses.clone());
            network.admitted_up_to(NodeId(3));
            let config = NodeConfig {
                node_address: node_address(id),
                voters: (1..=3).map(node_address).collect(),
                ..NodeConfig::default()
            };
            let environment = Environment {
                store: MemoryLog::new(SHARDS).store(),
                transport: network.space(0),
                clock: Arc::new(Counting::default()),
                random: Arc::new(Seeded::new(u64::from(id))),
            };
            nodes.push(Node::open(config, environment).await.unwrap());
            networks.push(network);
        }
        Self { networks, nodes, addresses }
    }

    async fn settle(&self) {
        let until = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let applied: Vec<_> = self.nodes.iter().map(Node::applied).collect();
            let last: Vec<_> = self.nodes.iter().map(Node::newest).collect();
            if applied.iter().chain(&last).all(|it| *it == applied[0]) {
                return;
            }
            assert!(tokio::time::Instant::now() < until, "{applied:?} of {last:?}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn stop(self) {
        join_all(self.nodes.iter().map(Node::shutdown)).await;
        join_all(self.networks.iter().map(Network::stop)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_replicate_over_tcp_and_tolerate_one_failure() {
    let cluster = Cluster::start().await;
    let accounts = one_in_each_shard(&cluster.nodes[0], SHARDS);
    let mut tag = 0;
    for _ in 0..20 {
        for node in &cluster.nodes {
            tag += 1;
            let all = accounts.iter().map(|account| deposit(*account, 1, tag)).collect();
            execute(node, all).await.unwrap();
        }
    }
    cluster.settle().await;
    let all = entries(&cluster.nodes[0]);
    check(&all);
    assert_eq!(happened(&all).len(), 180);
    for node in &cluster.nodes {
        assert_eq!(entries(node), all);
    }
    cluster.networks[0].stop().await;
    for node in &cluster.nodes[1..] {
        for account in &accounts {
            tag += 1;
            // A statement forwarded to the stopped node has an unknown outcome.
            let unknown = |answer| matches!(answer, Err(WriteError::<Accounts>::OutcomeUnknown));
            while unknown(execute(node, vec![deposit(*account, 1, tag)]).await) {}
        }
        node.read_barrier(DEADLINE).await.unwrap();
    }
    let refused = cluster.nodes[0].read_barrier(Duration::from_secs(1)).await;
    assert!(refused.is_err(), "an isolated node must not serve reads: {refused:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn open_stream_ends_when_its_replica_leaves_the_network() {
    let cluster = Cluster::start().await;
    let account = one_in_each_shard(&cluster.nodes[0], SHARDS)[0];
    let writer = &cluster.nodes[0];
    execute(writer, vec![deposit(account, 1, 1)]).await.unwrap();
    cluster.settle().await;
    let left = (1..3).find(|at| !cluster.nodes[*at].status()[0].leading).unwrap();
    let replica = cluster.nodes[left].replica_id(ShardId(0)).unwrap();
    cluster.networks[left].space(0).leave(ShardId(0), replica);
    let stored = || cluster.nodes[left].status()[0].last_index;
    let before = stored();
    for tag in 2..50 {
        execute(writer, vec![deposit(account, 1, tag)]).await.unwrap();
    }
    assert_eq!(stored(), before);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_request_closes_its_connection() {
    let cluster = Cluster::start().await;
    let account = one_in_each_shard(&cluster.nodes[0], 1)[0];
    execute(&cluster.nodes[0], vec![deposit(account, 1, 1)]).await.unwrap();

    let transport = cluster.networks[0].space(0);
    let mut response = Err(CallFailure::Unsent);
    while response == Err(CallFailure::Unsent) {
        tokio::time::sleep(Duration::from_millis(10)).await;
        response = transport.call(NodeId(2), Bytes::from_static(b"\xff\xff\x03")).await;
    }
    assert_eq!(response, Err(CallFailure::Lost));

    execute(&cluster.nodes[0], vec![deposit(account, 1, 2)]).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_barrier_needs_one_request_per_peer() {
    // Each of the three barriers has two requests and two responses. The key queue can add as many.
    let messages = messages_of_barriers().await;
    assert!(messages <= 16, "{messages} messages");
}

/// Returns the median number of messages for a read barrier, a settled barrier and a key probe together.
///
/// The clock is paused during the reads, so they would never end if a heartbeat or its response waited for a timer.
async fn messages_of_barriers() -> u64 {
    let cluster = Cluster::start().await;
    let mut written = Positions::default();
    for (tag, account) in (1..).zip(one_in_each_shard(&cluster.nodes[0], SHARDS)) {
        let outcome = execute(&cluster.nodes[0], vec![deposit(account, 1, tag)]).await.unwrap();
        written.merge(&outcome.positions);
    }
    let sent = || -> u64 {
        cluster.networks.iter().map(|it| it.traffic().messages.load(Ordering::Relaxed)).sum()
    };
    let mut messages = Vec::new();
    cluster.settle().await;
    // tokio advances a paused clock when the runtime is idle, unless a blocking task is running.
    let (done, is_done) = std::sync::mpsc::channel::<()>();
    let blocking = tokio::task::spawn_blocking(move || is_done.recv_timeout(TIMEOUT));
    tokio::time::pause();
    // On a busy host, an election or a reconnection may still need its timers.
    for _ in 0..200 {
        tokio::time::advance(Duration::from_millis(10)).await;
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
    }
    for round in 0..30 {
        // The step makes periodic heartbeats due, so some reads find one queued before their own.
        tokio::time::advance(Duration::from_millis(10)).await;
        let began = tokio::time::Instant::now();
        let node = &cluster.nodes[round % 3];
        let (before, keys) = (sent(), KeyLocks::new([7], |lock| 20_000 + lock));
        assert!(node.begin(Metadata::default()).lock_keys(keys).await.unwrap().covers(&written));
        assert!(node.read_barrier(DEADLINE).await.unwrap().covers(&written));
        assert!(node.settled_barrier(DEADLINE).await.unwrap().covers(&written));
        messages.push(sent() - before);
        assert_eq!(began.elapsed(), Duration::ZERO, "round {round} waited for a timer");
    }
    tokio::time::resume();
    drop(done);
    blocking.await.unwrap().unwrap_err();
    cluster.stop().await;
    messages.sort_unstable();
    messages[messages.len() / 2]
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_follower_that_is_far_behind_catches_up() {
    let cluster = Cluster::start().await;
    let account = one_in_each_shard(&cluster.nodes[0], 1)[0];
    let leads = |node: &Node<Accounts>| node.status()[0].leading;
    execute(&cluster.nodes[0], vec![deposit(account, 1, 1)]).await.unwrap();
    let leader = cluster.nodes.iter().position(leads).unwrap();
    let behind = (leader + 1) % 3;
    let mut members = cluster.addresses.clone();
    members.remove(&NodeId(u32::try_from(behind).unwrap() + 1));
    cluster.networks[leader].set_members(members);
    for tag in 2..500 {
        let note = crate::accounts::Command::Note { bytes: 50_000, tag };
        let request = rotabase_raft::Request::new(account, note);
        execute(&cluster.nodes[leader], vec![request]).await.unwrap();
    }
    cluster.networks[leader].set_members(cluster.addresses.clone());
    cluster.settle().await;
    assert_eq!(entries(&cluster.nodes[behind]), entries(&cluster.nodes[leader]));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_input_closes_only_its_connection() {
    let cluster = Cluster::start().await;
    let random = Seeded::new(7);
    let address = cluster.addresses[&NodeId(1)].clone();
    for round in 0..200_u64 {
        let mut socket = TcpStream::connect(&address).await.unwrap();
        let mut bytes = Vec::new();
        if round % 2 == 0 {
            bytes.extend_from_slice(b"rotabase\0\x01");
        }
        for _ in 0..random.below(64) {
            bytes.extend_from_slice(&random.below(u64::MAX).to_be_bytes());
        }
        socket.write_all(&bytes).await.unwrap();
        socket.shutdown().await.unwrap();
        let mut answer = Vec::new();
        // The server may reset the connection first.
        let _ = socket.read_to_end(&mut answer).await;
    }
    let account = one_in_each_shard(&cluster.nodes[0], 1)[0];
    for node in &cluster.nodes {
        execute(node, vec![deposit(account, 1, 1)]).await.unwrap();
    }
    cluster.stop().await;
}

#[derive(Debug)]
struct Echo;

impl AdminHandler for Echo {
    fn respond(&self, request: Bytes, _: u16) -> futures::future::BoxFuture<'static, Bytes> {
        Box::pin(async move { request })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn non_members_are_rejected_but_guest_requests_are_served() {
    let cluster = Cluster::start().await;
    let id = NodeId(1);
    for stranger in [identity(2, 2), identity(1, 9)] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let network = Network::start(&stranger, listener, Arc::new(Plain));
        network.set_members(cluster.addresses.clone());
        tokio::time::sleep(Duration::from_millis(300)).await;
        assert!(!network.reaches(id), "{stranger:?} is of another cluster, or no member");
        network.stop().await;
    }
    cluster.networks[0].set_admin_handler(Arc::new(Echo));
    let answer = ask_as_guest(&cluster.addresses[&id], &Plain, b"hello", TIMEOUT).await.unwrap();
    assert_eq!(answer, Bytes::from_static(b"hello"));
    cluster.stop().await;
}

/// A notification about a peer's connection.
#[derive(Debug, PartialEq, Eq)]
enum PeerEvent {
    Lost(NodeId),
    Found(NodeId),
}

/// A service that only reports when peers exit and connect.
#[derive(Debug)]
struct Listening(mpsc::UnboundedSender<PeerEvent>);

impl Service for Listening {
    fn open(&self) -> Box<dyn Session> {
        Box::new(Silent)
    }

    fn lost(&self, node_id: NodeId) {
        self.0.send(PeerEvent::Lost(node_id)).unwrap();
    }

    fn found(&self, node_id: NodeId) {
        self.0.send(PeerEvent::Found(node_id)).unwrap();
    }

    fn is_led_by(&self, _: NodeId) -> bool {
        false
    }
}

struct Silent;

impl Session for Silent {
    fn call(&self, _: Bytes) -> Result<BoxFuture<'static, Bytes>, DecodeError> {
        Ok(Box::pin(std::future::ready(Bytes::new())))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_are_notified_when_a_node_stops_and_returns() {
    let mut cluster = Cluster::start().await;
    for (tag, account) in (0..).zip(one_in_each_shard(&cluster.nodes[0], SHARDS)) {
        execute(&cluster.nodes[0], vec![deposit(account, 1, tag)]).await.unwrap();
    }
    let id = NodeId(1);
    let mut heard = Vec::new();
    for network in &cluster.networks[1..] {
        let (told, hears) = mpsc::unbounded_channel();
        network.space(9).serve(Arc::new(Listening(told)));
        heard.push(hears);
    }
    cluster.networks[0].stop().await;
    for hears in &mut heard {
        let lost = tokio::time::timeout(TIMEOUT, hears.recv()).await.unwrap();
        assert_eq!(lost, Some(PeerEvent::Lost(id)));
    }
    let listener = TcpListener::bind(&cluster.addresses[&id]).await.unwrap();
    cluster.networks[0] = Network::start(&identity(1, 1), listener, Arc::new(Plain));
    cluster.networks[0].set_members(cluster.addresses.clone());
    for hears in &mut heard {
        let found = tokio::time::timeout(TIMEOUT, hears.recv()).await.unwrap();
        assert_eq!(found, Some(PeerEvent::Found(id)));
    }
    cluster.stop().await;
}

/// A service whose responses pass through up to two other tasks.
#[derive(Debug)]
struct Staggered;

impl Service for Staggered {
    fn open(&self) -> Box<dyn Session> {
        Box::new(Self)
    }

    fn lost(&self, _: NodeId) {}

    fn found(&self, _: NodeId) {}

    fn is_led_by(&self, _: NodeId) -> bool {
        true
    }
}

impl Session for Staggered {
    fn call(&self, request: Bytes) -> Result<BoxFuture<'static, Bytes>, DecodeError> {
        Ok(Box::pin(async move {
            for _ in 0..request[0] % 3 {
                tokio::spawn(std::future::ready(())).await.unwrap();
            }
            request
        }))
    }
}

#[tokio::test]
async fn responses_of_runnable_tasks_share_a_frame() {
    let (mut networks, mut members) = (Vec::new(), Members::new());
    for id in 1..=2 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        members.insert(NodeId(id), listener.local_addr().unwrap().to_string());
        networks.push(Network::start(&identity(1, id), listener, Arc::new(Plain)));
    }
    networks[1].space(9).serve(Arc::new(Staggered));
    networks[0].set_members(members);
    let (client, traffic) = (networks[0].space(9), networks[1].traffic());
    let frames = || traffic.frames.load(std::sync::atomic::Ordering::Relaxed);
    let until = tokio::time::Instant::now() + TIMEOUT;
    // An attempt fails if the connection is not up yet, or if a keepalive adds a frame.
    loop {
        let before = frames();
        let calls = (0..30).map(|number| client.call(NodeId(2), vec![number].into()));
        if join_all(calls).await.iter().all(Result::is_ok) && frames() - before == 1 {
            break;
        }
        assert!(tokio::time::Instant::now() < until, "{} frames", frames() - before);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    join_all(networks.iter().map(Network::stop)).await;
}
