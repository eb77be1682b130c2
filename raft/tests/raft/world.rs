//! A deterministic test environment, and helpers to open nodes and execute statements.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::env::{Clock, Random};
use rotabase_raft::DirectoryStore;
use rotabase_raft::router::Router;
use rotabase_raft::type_config::{NodeAddress, NodeId};
use rotabase_raft::{Environment, Node, NodeConfig, Outcome, Request, WriteError};

use crate::accounts::{Accounts, Command};

pub(crate) const DEADLINE: Duration = Duration::from_secs(20);

/// A clock that advances by a microsecond on every read.
#[derive(Debug, Default)]
pub(crate) struct Counting(AtomicI64);

impl Clock for Counting {
    fn now_microseconds(&self) -> i64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// A deterministic pseudorandom number generator.
#[derive(Debug)]
pub(crate) struct Seeded(AtomicU64);

impl Seeded {
    pub(crate) fn new(seed: u64) -> Self {
        Self(AtomicU64::new(seed))
    }

    pub(crate) fn below(&self, bound: u64) -> u64 {
        self.next_u64() % bound
    }
}

impl Random for Seeded {
    fn next_u64(&self) -> u64 {
        let mut mixed = self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

pub(crate) fn node_address(id: u32) -> NodeAddress {
    NodeAddress { id: NodeId(id), address: format!("machine{id}") }
}

pub(crate) async fn open_single_node(store: Arc<DirectoryStore>) -> Node<Accounts> {
    open(1, 1, store, &Router::new()).await
}

pub(crate) async fn open(
    id: u32,
    node_count: u32,
    store: Arc<DirectoryStore>,
    router: &Arc<Router>,
) -> Node<Accounts> {
    open_as(id, node_count, false, store, router).await
}

/// Opens a node. `networked` makes it use openraft even without peers.
pub(crate) async fn open_as(
    id: u32,
    node_count: u32,
    networked: bool,
    store: Arc<DirectoryStore>,
    router: &Arc<Router>,
) -> Node<Accounts> {
    let config = NodeConfig {
        node_address: node_address(id),
        voters: (1..=node_count).map(node_address).collect(),
        networked,
        ..NodeConfig::default()
    };
    let transport = router.attach(NodeId(id));
    let random = Arc::new(Seeded::new(u64::from(id)));
    Node::open(
        config,
        Environment { store, transport, clock: Arc::new(Counting::default()), random },
    )
    .await
    .unwrap()
}

pub(crate) fn deposit(id: u32, amount: i64, tag: u64) -> Request<Accounts> {
    Request::new(id, Command::Move { amount, tag })
}

pub(crate) type Answer = Result<Outcome, WriteError<Accounts>>;

pub(crate) async fn execute(node: &Node<Accounts>, requests: Vec<Request<Accounts>>) -> Answer {
    node.execute(requests, Metadata::default(), DEADLINE).await
}

/// Returns one account in each of the first `count` shards, in shard order.
pub(crate) fn one_in_each_shard(node: &Node<Accounts>, count: u16) -> Vec<u32> {
    (0..count)
        .map(|shard| {
            (0..10_000).find(|id| node.shard_of(id).0 == shard).expect("each shard gets some")
        })
        .collect()
}
