//! Tests of nodes with different protocol versions, as during a rolling upgrade.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use rotabase_engine::record::seal;
use rotabase_raft::cluster::ClusterNetwork as _;
use rotabase_raft::net::handshake::{PROTOCOL_VERSION, Versions};
use rotabase_raft::net::{AdminHandler, Identity, Members, Network, Plain, ask_as_guest};
use rotabase_raft::type_config::NodeId;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use uuid::Uuid;

const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns a range of supported protocol versions.
const fn supports(oldest: u16, newest: u16) -> Versions {
    Versions { oldest, newest }
}

async fn eventually(what: &str, holds: impl Fn() -> bool) {
    let until = tokio::time::Instant::now() + TIMEOUT;
    while !holds() {
        assert!(tokio::time::Instant::now() < until, "not: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// A set of nodes with configurable protocol versions, numbered from 1.
struct Nodes {
    addresses: Members,
    networks: Vec<Network>,
}

impl Nodes {
    async fn start(programs: &[Versions]) -> Self {
        let mut listeners = Vec::new();
        let mut addresses = Members::new();
        for (id, _) in (1..).zip(programs) {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(NodeId(id), listener.local_addr().unwrap().to_string());
            listeners.push(listener);
        }
        let mut nodes = Self { addresses, networks: Vec::new() };
        for ((id, listener), program) in (1..).zip(listeners).zip(programs) {
            nodes.networks.push(nodes.open(*program, id, listener));
        }
        nodes
    }

    fn open(&self, program: Versions, id: u32, listener: TcpListener) -> Network {
        let cluster = Uuid::from_u128(1);
        let identity = Identity { cluster, shards: 1, node_id: NodeId(id) };
        let network = Network::start_with_versions(program, &identity, listener, Arc::new(Plain));
        network.set_members(self.addresses.clone());
        network
    }

    /// Restarts a node with a different range of protocol versions.
    async fn upgrade(&mut self, id: u32, program: Versions) {
        let at = usize::try_from(id).unwrap() - 1;
        self.networks[at].stop().await;
        let listener = TcpListener::bind(&self.addresses[&NodeId(id)]).await.unwrap();
        self.networks[at] = self.open(program, id, listener);
    }

    /// Waits until all nodes are connected to each other.
    async fn meet(&self) {
        let others = |id: u32| self.addresses.keys().filter(move |it| **it != NodeId(id));
        let reaches = |(id, network): (u32, &Network)| others(id).all(|it| network.reaches(*it));
        eventually("all are connected", || (1..).zip(&self.networks).all(reaches)).await;
    }

    /// Waits until each of these nodes reports `level` as the common protocol version.
    async fn agree(networks: &[Network], level: u16) {
        let agree = || networks.iter().all(|network| network.level() == level);
        eventually(&format!("all speak version {level}"), agree).await;
    }

    async fn stop(self) {
        for network in self.networks {
            network.stop().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn protocol_level_rises_once_all_nodes_are_upgraded() {
    let (released, next) = (supports(4, 4), supports(4, 5));
    let mut nodes = Nodes::start(&[released; 3]).await;
    for id in 1..=3 {
        nodes.upgrade(id, next).await;
        nodes.meet().await;
        Nodes::agree(&nodes.networks, if id == 3 { 5 } else { 4 }).await;
    }
    // A node that is down counts with its last version.
    for (next_program, level) in [(released, 5), (next, 4)] {
        nodes.networks[2].stop().await;
        eventually("it is missed", || nodes.networks[..2].iter().all(|it| !it.reaches(NodeId(3))))
            .await;
        assert_eq!(nodes.networks[0].level(), level);
        nodes.upgrade(3, next_program).await;
        nodes.meet().await;
    }
    nodes.upgrade(3, supports(5, 6)).await;
    Nodes::agree(&nodes.networks, 5).await;
    nodes.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_a_common_version_name_the_remedy_until_they_connect() {
    let mut nodes = Nodes::start(&[supports(4, 5), supports(6, 7)]).await;
    let conflict = |network: &Network| network.version_conflicts().pop().map(|it| it.to_string());
    eventually("both notice", || nodes.networks.iter().all(|it| conflict(it).is_some())).await;

    let [of_older, of_newer] = [0, 1].map(|at| conflict(&nodes.networks[at]).unwrap());
    assert!(
        of_older.starts_with("node 2 runs a newer release, whose peer protocol 6 "),
        "{of_older}"
    );
    assert!(
        of_newer.starts_with("node 1 runs an older release, whose peer protocol 5 "),
        "{of_newer}"
    );
    assert!(!nodes.networks[0].reaches(NodeId(2)) && !nodes.networks[1].reaches(NodeId(1)));

    nodes.upgrade(1, supports(6, 7)).await;
    nodes.meet().await;
    assert!(nodes.networks.iter().all(|it| conflict(it).is_none()));
    nodes.stop().await;
}

#[derive(Debug)]
struct Echo;

impl AdminHandler for Echo {
    fn respond(&self, request: Bytes, _: u16) -> BoxFuture<'static, Bytes> {
        Box::pin(async move { request })
    }
}

#[tokio::test]
async fn guest_request_works_across_protocol_versions() {
    let nodes = Nodes::start(&[supports(PROTOCOL_VERSION - 1, PROTOCOL_VERSION + 1)]).await;
    nodes.networks[0].set_admin_handler(Arc::new(Echo));
    let address = &nodes.addresses[&NodeId(1)];
    let answer = ask_as_guest(address, &Plain, b"hello", TIMEOUT).await.unwrap();
    assert_eq!(answer, Bytes::from_static(b"hello"));
    nodes.stop().await;
}

/// Later releases parse the first release's version rejection, so its bytes must not change.
#[tokio::test]
async fn version_rejection_matches_the_first_release() {
    let nodes = Nodes::start(&[supports(4, 4)]).await;
    let mut socket = TcpStream::connect(&nodes.addresses[&NodeId(1)]).await.unwrap();
    let mut greeting = b"whatever a later version says".to_vec();
    seal(&[], &mut greeting);
    socket.write_all(b"rotabase\x00\x05").await.unwrap();
    socket.write_u32(u32::try_from(greeting.len()).unwrap()).await.unwrap();
    socket.write_all(&greeting).await.unwrap();
    let mut refusal = b"\x01\x00\x31this node speaks version 4 of the protocol, not 5".to_vec();
    seal(&[], &mut refusal);
    let mut heard = Vec::new();
    // The server disconnects after the rejection.
    socket.read_to_end(&mut heard).await.unwrap();
    assert_eq!(heard[4..], refusal, "{}", String::from_utf8_lossy(&heard));
    nodes.stop().await;
}
