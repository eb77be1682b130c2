//! Runs a cluster of Rotabase processes on the loopback interface, or on a virtual network.

use std::collections::BTreeMap;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::binary::{binary, is_development_build};
use crate::command;
use crate::net::Net;
use crate::server::{DEADLINE, Server};
use crate::tool::{self, ProgramOutput};

/// A test cluster. Each node keeps its data directory and peer address across restarts.
#[derive(Debug)]
pub struct Cluster {
    directory: TempDir,
    peers: Vec<String>,
    nodes: BTreeMap<usize, Server>,
    more: Vec<String>,
    environment: BTreeMap<String, String>,
    /// The virtual network, in which each node has the host of its number. It is dropped after the nodes.
    net: Option<Net>,
}

/// The ports of every server on a virtual network.
const HOST_SQL_PORT: u16 = 7432;
const HOST_PEER_PORT: u16 = 7433;

/// The shard count of a cluster whose test does not create the database. Most transactions then need two-phase commit.
const SHARDS: u16 = 16;

/// The variable that names the cluster key.
pub const KEY_VARIABLE: &str = "ROTABASE_CLUSTER_KEY";

/// Returns the host of a server on a virtual network.
pub fn host(number: usize) -> u8 {
    u8::try_from(number).expect("a virtual network has at most 253 hosts")
}

/// Doubles Raft's heartbeat interval and election timeouts. With the defaults, unoptimised nodes that share two cores
/// with other tests lose their leaders.
const SLOW_TIMING: [&str; 2] = ["--set", "peer_round_trip_ms=60"];

/// The first test port and the number of ports. The range lies below the ephemeral ports (from 32,768 on Linux, from
/// 49,152 elsewhere). Otherwise another test's connection could take a node's port before it starts or while it
/// restarts. It also excludes the fixed peer ports of the clusters in `tests/data/released/`, from 25,813.
const PORTS: (u16, u16) = (12_000, 13_000);

/// Returns an unused TCP port, and reserves it until this process exits. The reservation is a UDP socket on the same
/// port, so test processes that run at the same time never get the same one.
pub fn free_port() -> u16 {
    static RESERVED: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());
    let mut reserved = RESERVED.lock().expect("no thread panics with the lock");
    let (first, count) = PORTS;
    // Each process starts at a different offset, so that a port is rarely reused soon.
    let start =
        usize::try_from(std::process::id()).expect("a process id") * 97 % usize::from(count);
    for port in (first..first + count).cycle().skip(start + reserved.len()).take(count.into()) {
        if let Ok(socket) = UdpSocket::bind(("127.0.0.1", port))
            && TcpListener::bind(("127.0.0.1", port)).is_ok()
        {
            reserved.push(socket);
            return port;
        }
    }
    panic!("no port is free");
}

impl Cluster {
    /// Starts a cluster of 16 shards, in each of which every node votes.
    pub fn start(nodes: usize) -> Self {
        Self::start_with(nodes, &[])
    }

    /// Like [`Self::start`], but passes extra arguments to each node.
    pub fn start_with(nodes: usize, more: &[&str]) -> Self {
        let mut cluster = Self {
            directory: tempfile::tempdir().expect("a temporary directory"),
            peers: Vec::new(),
            nodes: BTreeMap::new(),
            more: more.iter().map(|it| (*it).to_owned()).collect(),
            environment: BTreeMap::new(),
            net: None,
        };
        for _ in 0..nodes {
            cluster.add();
        }
        let all: Vec<usize> = (1..=nodes).collect();
        if nodes > 0 {
            cluster.wait_for_voters(&all);
        }
        cluster
    }

    /// Starts a cluster with the given number of shards.
    pub fn start_with_shards(nodes: usize, shards: u16) -> Self {
        let mut cluster = Self::start_with(0, &[]);
        command::init(&cluster.data(1), shards);
        let all: Vec<usize> = (1..=nodes).map(|_| cluster.add()).collect();
        cluster.wait_for_voters(&all);
        cluster
    }

    /// Creates a cluster without nodes on a virtual network. Its servers require no passwords, and its nodes share a key.
    pub fn on_network(net: Net, more: &[&str]) -> Self {
        let mut cluster = Self { net: Some(net), ..Self::start_with(0, more) };
        cluster.set_variable("ROTABASE_AUTH_REMOTE", "trust");
        let shared = cluster.directory().join("cluster.key");
        cluster.set_variable(KEY_VARIABLE, command::text(&shared));
        std::fs::write(shared, "the key of a cluster on a virtual network")
            .expect("a writable directory");
        cluster
    }

    /// Returns the network of [`Self::on_network`].
    pub fn net(&self) -> &Net {
        self.net.as_ref().expect("the cluster is on a virtual network")
    }

    /// Starts or restarts a read replica of `upstreams` on the virtual network's existing host `number`.
    pub fn start_replica(&mut self, number: usize, upstreams: &[usize], extra: &[&str]) {
        let address =
            |it: &usize| format!("{}:{HOST_SQL_PORT}", self.net().peer_address(host(*it)));
        let upstreams = upstreams.iter().map(address).collect::<Vec<_>>().join(",");
        let server = self.launch_as(number, &[&["--replica-of", &upstreams], extra].concat());
        self.nodes.insert(number, server);
    }

    /// Starts a single-node database. Restarting it makes it the first member of a cluster.
    pub fn alone() -> Self {
        let mut cluster = Self::start_with(0, &[]);
        cluster.peers.push(format!("127.0.0.1:{}", free_port()));
        let server = Server::start_on(&cluster.data(1), &[]);
        cluster.nodes.insert(1, server);
        cluster
    }

    /// Starts a new node that joins the cluster, and returns its number.
    pub fn add(&mut self) -> usize {
        self.add_with(&[])
    }

    /// Like [`Self::add`], but passes extra arguments to this start of the node.
    pub fn add_with(&mut self, extra: &[&str]) -> usize {
        let number = self.peers.len() + 1;
        self.peers.push(match &mut self.net {
            Some(net) => {
                net.add(host(number));
                format!("{}:{HOST_PEER_PORT}", net.peer_address(host(number)))
            }
            None => format!("127.0.0.1:{}", free_port()),
        });
        if number == 1 && !self.data(1).join("log").exists() {
            command::init(&self.data(1), SHARDS);
        }

        self.restart_with(number, extra);
        number
    }

    /// Starts or restarts a node. Nodes are numbered from 1 in the order in which they join.
    pub fn restart(&mut self, number: usize) {
        self.restart_with(number, &[]);
    }

    /// Like [`Self::restart`], but passes extra arguments to this start of the node.
    pub fn restart_with(&mut self, number: usize, extra: &[&str]) {
        let peer = self.peers[number - 1].clone();
        let mut arguments = vec!["--peer", &peer];
        if number > 1 {
            let seed = self.nodes.keys().next().map_or(0, |node| node - 1);
            arguments.extend(["--join", &self.peers[seed]]);
        }
        if is_development_build() {
            arguments.extend(SLOW_TIMING);
        }
        arguments.extend(self.more.iter().map(String::as_str));
        arguments.extend(extra);
        let server = self.launch_as(number, &arguments);
        self.nodes.insert(number, server);
    }

    /// Starts a server with the data directory and on the host of `number`.
    fn launch_as(&self, number: usize, arguments: &[&str]) -> Server {
        let data = self.data(number);
        let Some(net) = &self.net else { return self.launch(&data, arguments) };
        let mut program = net.program(host(number), &binary());
        program.envs(&self.environment);
        Server::try_launch(program, "0.0.0.0", HOST_SQL_PORT, &data, arguments)
            .unwrap_or_else(|printed| panic!("server {number} did not start: {printed}"))
            .reached_at(&net.client_address(host(number)), "")
    }

    /// Sets an environment variable for the servers that start later.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.environment.insert(name.to_owned(), value.to_owned());
    }

    /// Starts a server with the cluster's environment variables, without registering it as a node.
    pub fn launch(&self, data: &Path, arguments: &[&str]) -> Server {
        let mut program = Command::new(binary());
        program.envs(&self.environment);
        Server::try_launch(program, "127.0.0.1", 0, data, arguments)
            .unwrap_or_else(|printed| panic!("the server did not start: {printed}"))
    }

    /// Returns the temporary directory that contains the data directories.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Prevents the deletion of [`Self::directory`].
    pub fn keep_directory(&mut self) {
        self.directory.disable_cleanup(true);
    }

    /// Returns a running node for exclusive use.
    pub fn node_mut(&mut self, number: usize) -> &mut Server {
        self.nodes.get_mut(&number).expect("the node is running")
    }

    /// Returns a node's data directory.
    pub fn data(&self, number: usize) -> PathBuf {
        self.directory.path().join(format!("node{number}"))
    }

    /// Returns a node's peer address, even if the node is stopped.
    pub fn peer(&self, number: usize) -> &str {
        &self.peers[number - 1]
    }

    /// Gives a stopped node another peer address on loopback.
    pub fn change_peer_address(&mut self, number: usize) {
        self.peers[number - 1] = format!("127.0.0.1:{}", free_port());
    }

    /// Registers a server that the caller started as node `number`.
    pub fn adopt(&mut self, number: usize, server: Server) {
        self.nodes.insert(number, server);
    }

    /// Returns a running node.
    pub fn node(&self, number: usize) -> &Server {
        &self.nodes[&number]
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, number: usize) {
        self.nodes.remove(&number).expect("the node is running").kill();
    }

    /// Stops a node gracefully and waits for it to exit.
    pub fn stop(&mut self, number: usize) {
        let status = self.nodes.remove(&number).expect("the node is running").terminate();
        assert!(status.success(), "node {number} stopped with {status}");
    }

    /// Runs `rotabase cluster …` against a node.
    pub fn command(&self, number: usize, arguments: &[&str]) -> ProgramOutput {
        let peer = ["--peer", &self.peers[number - 1]];
        let mut program = match &self.net {
            Some(net) => net.program(host(number), &binary()),
            None => Command::new(binary()),
        };
        program.arg("cluster").args(arguments).args(peer);
        program.envs(self.environment.get_key_value(KEY_VARIABLE));
        // The data directory provides the node's certificates, if any.
        tool::run(program.arg("--data").arg(self.data(number)), "")
    }

    /// Waits until `rotabase cluster status` on a node warns with `expected`, and returns all of its warnings.
    pub fn wait_for_warning(&self, number: usize, expected: &str) -> String {
        eventually(&format!("the status of node {number} warns: {expected}"), || {
            let status = self.command(number, &["status"]);
            assert!(status.success && !status.out.contains("WARNING"), "{status:?}");
            if status.err.contains(expected) { Ok(status.err) } else { Err(status.err) }
        })
    }

    /// Returns the leader, voters and learners of each shard, as `rotabase cluster status` prints them.
    pub fn shards(&self, number: usize) -> Vec<(String, String, String)> {
        let printed = self.command(number, &["status"]).expect_success();
        let lines = printed.lines().skip_while(|line| !line.starts_with("shard")).skip(1);
        lines
            .map(|line| {
                let words: Vec<&str> = line.split_whitespace().collect();
                let word = |at: usize| (*words.get(at).unwrap_or(&"")).to_owned();
                (word(1), word(4), word(5))
            })
            .collect()
    }

    /// Waits until exactly these nodes vote in every shard and leadership is balanced among them.
    pub fn wait_for_voters(&self, numbers: &[usize]) {
        let wanted = numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let asked = *self.nodes.keys().next().expect("one runs");
        eventually(&format!("{wanted} vote everywhere and lead evenly"), || {
            let shards = self.shards(asked);
            let mut led: BTreeMap<&str, usize> = BTreeMap::new();
            for (leader, _, _) in &shards {
                *led.entry(leader).or_default() += 1;
            }
            let even = led.values().max().zip(led.values().min()).is_some_and(|(a, b)| a - b <= 1);
            let all = shards.iter().all(|(_, voters, _)| *voters == wanted);
            let nobody = led.contains_key("-");
            (all && even && led.len() == numbers.len().min(shards.len()) && !nobody)
                .then_some(())
                .ok_or_else(|| format!("{shards:?}"))
        });
    }
}

/// The longest pause that a slow attempt causes in [`poll`].
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// Polls `look` until it succeeds. Panics with its last error after the deadline.
pub fn eventually<T>(what: &str, look: impl FnMut() -> Result<T, String>) -> T {
    poll(what, (Duration::from_millis(50), DEADLINE), look)
}

/// Like [`eventually`], with the caller's minimum pause between attempts and timeout.
pub fn poll<T>(
    what: &str,
    (pause, timeout): (Duration, Duration),
    mut look: impl FnMut() -> Result<T, String>,
) -> T {
    let until = Instant::now() + timeout;
    loop {
        let began = Instant::now();
        match look() {
            Ok(found) => return found,
            Err(seen) => assert!(Instant::now() < until, "not: {what}; {seen}"),
        }
        // An attempt often starts a process. Pausing in proportion leaves the CPU to the servers that it waits for.
        std::thread::sleep((2 * began.elapsed()).min(BACKOFF_MAX).max(pause));
    }
}
