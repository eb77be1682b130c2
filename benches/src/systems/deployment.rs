//! Starts the servers of one topology on the loopback interface, and waits until their shards have stopped moving.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_tests::binary::{binary, is_development_build};
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::Server;
use rotabase_tests::tool;
use tempfile::TempDir;

use super::delays;
use crate::process;

/// The number of shards of a cluster, unless its topology specifies another.
const SHARDS: u16 = 12;

/// The default replication factor.
const VOTERS: u32 = 3;

/// The time without a leader change after which uneven leaderships count as final.
const LEADERS_STABLE: Duration = Duration::from_secs(5);

/// Lengthens Raft's timeouts for development builds, which would otherwise lose their leaders in a smoke test.
const SLOW_TIMING: [&str; 2] = ["--set", "peer_round_trip_ms=200"];

/// The number and the types of a deployment's servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topology {
    /// One node without `--peer`.
    Single,
    /// A cluster of full nodes.
    Full { nodes: u32, shards: u16 },
    /// A cluster of write nodes and one query node.
    Write { nodes: u32 },
}

impl Topology {
    pub(crate) const fn full(nodes: u32) -> Self {
        Self::Full { nodes, shards: SHARDS }
    }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Single => write!(f, "single node"),
            Self::Full { nodes, .. } => write!(f, "{nodes} full nodes"),
            Self::Write { nodes } => write!(f, "{nodes} write nodes, 1 query node"),
        }
    }
}

/// The running servers of a topology. The first one has the whole schedule and accepts every statement.
pub(crate) struct Deployment {
    pub(crate) topology: Topology,
    // Field order matters: processes must be dropped before their directories.
    pub(crate) servers: Vec<Server>,
    directory: TempDir,
    /// The peer address of the first node.
    seed: String,
    delay_library: Option<PathBuf>,
}

fn peer_address(has_delays: bool) -> String {
    let port = free_port();
    if has_delays {
        delays::start_relay(port);
    }
    format!("127.0.0.1:{port}")
}

impl Deployment {
    pub(crate) fn start(topology: Topology) -> Self {
        Self::start_with_delays(topology, None)
    }

    /// Like [`Self::start`], but the nodes preload the `library` of [`delays`].
    pub(crate) fn start_with_delays(topology: Topology, library: Option<&Path>) -> Self {
        let mut deployment = Self {
            topology,
            servers: Vec::new(),
            directory: tempfile::tempdir().expect("a temporary directory"),

            seed: peer_address(library.is_some()),
            delay_library: library.map(Path::to_owned),
        };
        match topology {
            Topology::Single => deployment.launch(&[]),
            Topology::Full { nodes, shards } => {
                deployment.bootstrap(shards);
                (1..nodes).for_each(|_| deployment.join(&[]));
                deployment.settle(nodes, shards);
            }
            Topology::Write { nodes } => {
                deployment.bootstrap(SHARDS);
                (0..nodes).for_each(|_| deployment.join(&["--node-type", "write"]));
                let mut drain = Command::new(binary());
                drain.args(["cluster", "drain", "1", "--peer", &deployment.seed, "--data"]);
                tool::run(drain.arg(deployment.first().data()), "").expect_success();
                deployment.settle(nodes, SHARDS);
            }
        }
        deployment.servers.iter().for_each(wait_until_ready);
        deployment
    }

    pub(crate) fn first(&self) -> &Server {
        &self.servers[0]
    }

    /// Returns the servers that the workload's clients connect to.
    pub(crate) fn serving(&self) -> &[Server] {
        match self.topology {
            Topology::Single | Topology::Full { .. } => &self.servers,
            Topology::Write { .. } => &self.servers[1..],
        }
    }

    /// Returns the servers that have projections.
    pub(crate) fn readable(&self) -> &[Server] {
        match self.topology {
            Topology::Write { .. } => &self.servers[..1],
            _ => &self.servers,
        }
    }

    /// Waits until no server has background work.
    pub(crate) fn wait_until_idle(&self) {
        std::thread::scope(|scope| {
            for pid in self.servers.iter().map(Server::pid) {
                scope.spawn(move || process::settle(pid));
            }
        });
    }

    /// Adds a node to the cluster.
    fn join(&mut self, arguments: &[&str]) {
        let (peer, seed) = (peer_address(self.delay_library.is_some()), self.seed.clone());
        self.launch(&[&["--peer", &peer, "--join", &seed], arguments].concat());
    }

    fn next_data(&self) -> PathBuf {
        self.directory.path().join(format!("node{}", self.servers.len() + 1))
    }

    fn bootstrap(&mut self, shards: u16) {
        let mut init = Command::new(binary());
        init.args(["init", "--shards", &shards.to_string(), "--data"]).arg(self.next_data());
        tool::run(&mut init, "").expect_success();
        let seed = self.seed.clone();
        self.launch(&["--peer", &seed]);
    }

    fn launch(&mut self, arguments: &[&str]) {
        let mut arguments = arguments.to_vec();
        if is_development_build() {
            arguments.extend(SLOW_TIMING);
        }
        let mut program = Command::new(binary());
        program.envs(self.delay_library.iter().map(|path| ("LD_PRELOAD", path)));
        let started = Server::try_launch(program, "127.0.0.1", 0, &self.next_data(), &arguments);
        self.servers.push(started.unwrap_or_else(|log| panic!("a server did not start: {log}")));
    }

    /// Waits until every shard has its voters on the `nodes` voting nodes, and leaderships are even or stable.
    fn settle(&self, nodes: u32, shards: u16) {
        let query = "SELECT count(*) FILTER (WHERE (role = 'learner') = placed), \
                     count(*) FILTER (WHERE placed), count(DISTINCT node) FILTER (WHERE placed) \
                     FROM rotabase.replicas";
        let placed = format!("0|{}|{nodes}", u32::from(shards) * VOTERS.min(nodes));
        eventually("every voter is in place", || {
            let found = self.query(query)?;
            if found == placed { Ok(()) } else { Err(found) }
        });
        let even = usize::try_from(u32::from(shards).div_ceil(nodes)).expect("a few shards");
        let (mut before, mut since) = (String::new(), Instant::now());
        eventually("leaderships are balanced", || {
            let found = self.query("SELECT coalesce(leader, 0) FROM rotabase.shards")?;
            if found != before {
                (before, since) = (found.clone(), Instant::now());
            }
            let led = |node| found.lines().filter(|leader| *leader == node).count();
            let is_even = found.lines().all(|leader| led(leader) <= even);
            let is_final = is_even || since.elapsed() >= LEADERS_STABLE;
            if is_final && led("0") == 0 { Ok(()) } else { Err(found.clone()) }
        });
    }

    fn query(&self, query: &str) -> Result<String, String> {
        let printed = self.first().psql(query);
        if printed.success { Ok(printed.out.trim().to_owned()) } else { Err(printed.err) }
    }
}

fn wait_until_ready(server: &Server) {
    eventually("the server is ready", || {
        let (status, body) = server.http("/readyz");
        if status.contains("200") { Ok(()) } else { Err(body) }
    });
}
