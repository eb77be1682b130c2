//! Tests the admissions of a cluster's first node while it starts.

use std::io::ErrorKind;
use std::sync::Arc;

use bytes::Bytes;
use rotabase_raft::NodeType;
use rotabase_raft::cluster::{BOOTSTRAP_NODE, Cluster, ClusterOptions, join};
use rotabase_raft::config::Timing;
use rotabase_raft::net::{Identity, Members, Network, Plain};
use rotabase_raft::node::CLOCK_OFFSET_DEFAULT;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::type_config::NodeAddress;
use tokio::net::TcpListener;
use uuid::Uuid;

use crate::world::{Counting, Seeded};

/// If the founder died in between, the new node would take the default roles for those of the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn founder_admits_no_node_before_it_has_logged_its_catalog() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let identity = Identity { cluster: Uuid::from_u128(1), shards: 1, node_id: BOOTSTRAP_NODE };
    let network = Arc::new(Network::start(&identity, listener, Arc::new(Plain)));
    let options = ClusterOptions {
        node_address: NodeAddress { id: BOOTSTRAP_NODE, address: address.clone() },
        members: Members::new(),
        timing: Timing::Fast,
        clock_offset_max: CLOCK_OFFSET_DEFAULT,
    };
    let store = MemoryLog::new(1).store();
    let (clock, random) = (Arc::new(Counting::default()), Arc::new(Seeded::new(1)));
    let founder = Cluster::open(options, network, store, clock, random).await.unwrap();
    let ask = || join(&address, &Plain, "127.0.0.1:0".to_owned(), 7, NodeType::Full);

    assert_eq!(ask().await.unwrap_err().kind(), ErrorKind::ResourceBusy);
    assert_eq!(founder.state().members.len(), 1);

    let reservation = founder.reserve_catalog().await.unwrap();
    let stored = reservation.store(0, Bytes::from_static(b"roles")).await.unwrap();
    founder.wait_for(&stored).await.unwrap();
    assert_eq!(ask().await.unwrap().members.len(), 2);
    founder.close().await;
}
