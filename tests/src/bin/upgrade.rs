//! Tests the upgrade of a cluster from the last release, while clients write:
//! `upgrade [--released PROGRAM] [--cluster DIRECTORY PEER,PEER,…]`.
//!
//! One run kills all nodes amid two-phase commits, and starts the workspace's binary. Another replaces one node at a time
//! by mistake, although the releases cannot connect. Then write nodes join, and the full nodes are drained. No
//! acknowledged write may be lost, and the released binary must refuse the upgraded data without changing it. That binary
//! is built once from its commit, as a development build, which takes a fraction of the time and keeps its assertions.
//! `--released` names one that is already built.
//!
//! By default the released binary creates a cluster of three nodes, once with 16 shards and once with one, which checks
//! keys in another way. `--cluster` instead starts a copy of a stopped cluster, whose data directories are
//! `DIRECTORY/node1` and so on, at the given peer addresses.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::files::{contents, in_repository};
use rotabase_tests::key_retries::KeyRetries;
use rotabase_tests::load::WriteLog;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use tokio::task::JoinHandle;

/// The commit of the last release.
const RELEASED: &str = "d60a5314";

/// The extra time that a client may wait for an acknowledgement while a node joins or is drained.
const GAP_MAX: Duration = Duration::from_secs(5);

/// The time between two upgrade steps. At least `STATEMENTS` statements must be acknowledged afterwards.
const TOGETHER: Duration = Duration::from_secs(2);
const STATEMENTS: usize = 50;

const CLIENTS: usize = 8;

/// The start of the remedy that a node names when it meets one of the last release.
const REMEDY: &str = "runs an older release";

/// Summarises the legs, which the clients do not change.
const LEGS: &str =
    "SELECT count(*), md5(string_agg(id || ' ' || departure_time, ',' ORDER BY id)) FROM legs;";

struct Node {
    data: PathBuf,
    peer: String,
    port: u16,
    server: Option<Server>,
}

impl Node {
    fn new(directory: &Path, number: usize) -> Self {
        let data = directory.join(format!("node{number}"));
        Self { data, peer: format!("127.0.0.1:{}", free_port()), port: free_port(), server: None }
    }

    /// Starts the node with the given binary and extra arguments.
    fn start(&mut self, program: &Path, extra: &[&str]) {
        let arguments = [&["--peer", self.peer.as_str()], extra].concat();
        let program = Command::new(program);
        let started = Server::try_launch(program, "127.0.0.1", self.port, &self.data, &arguments);
        self.server = Some(started.unwrap_or_else(|error| panic!("it did not start: {error}")));
    }

    fn server(&self) -> &Server {
        self.server.as_ref().expect("it was started")
    }

    fn stop(&mut self) {
        let status = self.server.take().expect("the node is running").terminate();
        assert!(status.success(), "a node stopped with {status}");
    }
}

fn must(command: &mut Command) {
    let status = command.status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?}: {status}");
}

/// Returns the released binary, building it first if needed.
fn released() -> PathBuf {
    let mut script = Command::new(in_repository("scripts/server_of.sh"));
    let output = script.args([RELEASED, "dev"]).stderr(Stdio::inherit()).output();
    let output = output.expect("the script runs");
    assert!(output.status.success(), "could not build the release {RELEASED}");
    String::from_utf8_lossy(&output.stdout).trim_end().into()
}

/// Returns the words of each node's line and of each shard's line in the output of `rotabase cluster status`.
fn status(program: &Path, asked: &Node) -> (Vec<Vec<String>>, Vec<Vec<String>>) {
    let mut status = Command::new(program);
    let printed = tool::run(status.args(["cluster", "status", "--peer", &asked.peer]), "").out;
    let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let mut lines = printed.lines().skip(2);
    let nodes = lines.by_ref().take_while(|line| !line.starts_with("shard")).map(words).collect();
    (nodes, lines.map(words).collect())
}

/// Waits until `asked` reports `count` connected nodes, that each voter leads a shard if there are enough, and that no vote is moving.
fn settle(program: &Path, asked: &Node, count: usize) {
    eventually("all nodes are connected, and the voters lead", || {
        let (nodes, shards) = status(program, asked);
        let is_settled = |node: &Vec<String>| match node[2].as_str() {
            "connected" => node[3] != "0" || shards.len() < count,
            state => state == "draining" && node[4] == "0",
        };
        let is_placed =
            |shard: &Vec<String>| shard[1] != "-" && !shard.iter().any(|it| it.starts_with('('));
        let has_settled =
            nodes.len() == count && nodes.iter().all(is_settled) && shards.iter().all(is_placed);
        has_settled.then_some(()).ok_or(format!("{nodes:?} {shards:?}"))
    });
}

/// Returns a connection string that lists all nodes, starting with `first`.
fn any_of(nodes: &[Node], first: usize) -> String {
    let ports = (0..nodes.len()).map(|it| nodes[(first + it) % nodes.len()].port.to_string());
    let (hosts, ports) = (vec!["127.0.0.1"; nodes.len()].join(","), ports.collect::<Vec<_>>());
    format!("host={hosts} port={} user=rotabase dbname=rotabase", ports.join(","))
}

/// The cluster that is upgraded.
#[derive(Clone, Copy, Debug)]
enum Origin<'a> {
    /// A new cluster with this number of shards.
    New(&'a str),
    /// A copy of the stopped cluster in a directory, with its peer addresses.
    Stopped(&'a str, &'a str),
}

/// Starts the released binary on a new cluster, or on a copy of a stopped one.
fn start_released(from: &Path, directory: &Path, origin: Origin<'_>) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    if let Origin::Stopped(source, peers) = origin {
        for (at, peer) in peers.split(',').enumerate() {
            let mut node = Node { peer: peer.to_owned(), ..Node::new(directory, at + 1) };
            let source = Path::new(source).join(format!("node{}", at + 1));
            must(Command::new("cp").arg("-r").arg(source).arg(&node.data));
            node.start(from, &[]);
            nodes.push(node);
        }
    } else {
        for number in 1..=3 {
            let mut node = Node::new(directory, number);
            if let (1, Origin::New(shards)) = (number, origin) {
                must(
                    Command::new(from).args(["init", "--shards", shards, "--data"]).arg(&node.data),
                );
            }
            let join = nodes.first().map(|first| vec!["--join", first.peer.as_str()]);
            node.start(from, &join.unwrap_or_default());
            nodes.push(node);
        }
    }
    settle(from, &nodes[0], nodes.len());
    nodes
}

/// Lets the clients write after a step, and prints and returns their longest wait since the previous step.
async fn finish_step(log: &WriteLog, step: &str, began: Instant) -> Duration {
    let took = began.elapsed();
    tokio::time::sleep(TOGETHER).await;
    log.wait_for_more(STATEMENTS).await;
    let gap = log.longest_gap();
    println!("{step} in {took:.1?}; no client waited longer than {gap:.1?}");
    gap
}

/// Asserts that a new node cannot join through `seed`, which runs the released binary.
fn assert_join_is_refused(to: &Path, directory: &Path, seed: &Node) {
    let node = Node::new(directory, 0);
    let arguments = ["--peer", &node.peer, "--join", &seed.peer];
    let started = Server::try_launch(Command::new(to), "127.0.0.1", 0, &node.data, &arguments);
    let error = started.expect_err("a new node joined a released one");
    assert!(error.contains(REMEDY), "{error}");
}

/// Asserts that a copy of `original`, which runs the released binary, cannot start at another address.
fn assert_clone_is_refused(to: &Path, directory: &Path, original: &Node) {
    let clone = Node::new(directory, 99);
    original.server().hold(true);
    must(Command::new("cp").arg("-r").arg(&original.data).arg(&clone.data));
    original.server().hold(false);

    let arguments = ["--peer", &clone.peer];
    let started = Server::try_launch(Command::new(to), "127.0.0.1", 0, &clone.data, &arguments);
    let error = started.expect_err("the clone of a released node started");
    assert!(error.contains("is a clone of node"), "{error}");
}

/// Asserts that an upgraded node names the remedy for the member `older` in its log, `/readyz` and `cluster status`.
fn assert_remedy_is_named(to: &Path, node: &Node, older: usize) {
    let remedy = format!("node {older} {REMEDY}");
    node.server().wait_for_log(&remedy);
    eventually("/readyz and the status name the remedy", || {
        let mut status = Command::new(to);
        let warnings = tool::run(status.args(["cluster", "status", "--peer", &node.peer]), "").err;
        let (_, readiness) = node.server().http("/readyz");
        let is_named = readiness.contains(&remedy) && warnings.contains(&remedy);
        (is_named && !warnings.contains("recover")).then_some(()).ok_or(readiness + &warnings)
    });
}

/// Asserts that the released binary neither opens nor changes the directory of an upgraded, stopped node, or its backup.
fn assert_data_is_refused(from: &Path, to: &Path, node: &Node) {
    let [backup, restored] = ["backup", "restored"].map(|name| node.data.with_file_name(name));
    must(Command::new(to).args(["backup", "--data"]).arg(&node.data).arg("--to").arg(&backup));
    let before = [contents(&node.data), contents(&backup)];

    let arguments = ["--peer", &node.peer];
    let started = Server::try_launch(Command::new(from), "127.0.0.1", 0, &node.data, &arguments);
    let error = started.expect_err("the released binary opened an upgraded directory");
    assert!(error.contains("format"), "{error}");

    let mut restore = Command::new(from);
    restore.args(["restore", "--from"]).arg(&backup).arg("--data").arg(restored);
    let printed = tool::run(&mut restore, "");
    assert!(!printed.success && printed.err.contains("later version"), "{printed:?}");
    assert!([contents(&node.data), contents(&backup)] == before, "a refusal has changed a file");
}

/// Kills all nodes at once, and upgrades them. The first one stays down until the others have served.
async fn kill_and_upgrade(to: &Path, nodes: &mut [Node], log: &WriteLog) {
    let began = Instant::now();
    let ids = nodes.iter().map(|node| node.server().pid().to_string());
    must(Command::new("kill").arg("-KILL").args(ids));
    for node in &mut *nodes {
        node.server.take().expect("the node was running").kill();
    }

    for node in &mut nodes[1..] {
        node.start(to, &[]);
    }
    finish_step(log, "all nodes killed, and all but the first upgraded", began).await;
    nodes[0].start(to, &[]);
}

/// Upgrades one node at a time. The side with the quorum must serve.
async fn roll_by_mistake(to: &Path, nodes: &mut [Node], log: &WriteLog) {
    for at in 0..nodes.len() {
        let began = Instant::now();
        nodes[at].stop();
        nodes[at].start(to, &[]);
        if at + 1 < nodes.len() {
            assert_remedy_is_named(to, &nodes[at], nodes.len());
        }
        finish_step(log, &format!("node {} upgraded", at + 1), began).await;
    }
}

/// The way in which the nodes get the new binary.
#[derive(Clone, Copy, Debug)]
enum Procedure {
    Kill,
    Roll,
}

/// Adds one write node more than a shard has voters, each with a client, and drains the full nodes. Returns the write
/// nodes and the longest wait of a client.
async fn convert(
    to: &Path,
    directory: &Path,
    full_nodes: &[Node],
    (log, clients): (&Arc<WriteLog>, &mut Vec<JoinHandle<()>>),
) -> (Vec<Node>, Duration) {
    let (seed, began) = (&full_nodes[0], Instant::now());
    let (members, shards) = status(to, seed);
    let mut write_nodes = Vec::new();
    for at in 1..=shards[0][4].split(',').count() + 1 {
        let mut node = Node::new(directory, full_nodes.len() + at);
        node.start(to, &["--join", &seed.peer, "--node-type", "write"]);
        clients.push(log.client(node.server()));
        write_nodes.push(node);
    }
    let step = format!("{} write nodes joined", write_nodes.len());
    let mut longest = finish_step(log, &step, began).await;
    for member in members {
        let began = Instant::now();
        must(Command::new(to).args(["cluster", "drain", &member[0], "--peer", &seed.peer]));
        longest =
            longest.max(finish_step(log, &format!("node {} drained", member[0]), began).await);
    }
    settle(to, &write_nodes[0], full_nodes.len() + write_nodes.len());
    (write_nodes, longest)
}

async fn upgrade(from: &Path, to: &Path, origin: Origin<'_>, procedure: Procedure) {
    println!("{origin:?}, {procedure:?}");
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut nodes = start_released(from, directory.path(), origin);
    let legs = nodes[0].server().psql(LEGS).expect_success();
    let log = Arc::new(WriteLog::default());
    let clients = (0..CLIENTS).map(|client| log.client_of(any_of(&nodes, client)));
    let mut clients: Vec<_> = clients.collect();
    log.wait_for_more(STATEMENTS).await;
    // Discard the first measurement, which includes the cluster's warm-up.
    log.longest_gap();
    let usual = finish_step(&log, "clients started", Instant::now()).await;
    let mut retries = KeyRetries::default();
    retries.run_round(nodes.iter().map(Node::server)).await;

    assert_join_is_refused(to, directory.path(), &nodes[0]);
    assert_clone_is_refused(to, directory.path(), &nodes[1]);
    match procedure {
        Procedure::Kill => kill_and_upgrade(to, &mut nodes, &log).await,
        Procedure::Roll => roll_by_mistake(to, &mut nodes, &log).await,
    }
    settle(to, &nodes[0], nodes.len());
    finish_step(&log, "cluster settled", Instant::now()).await;
    retries.run_round(nodes.iter().map(Node::server)).await;
    // The clients may wait during the upgrade, but not during the conversion.
    log.longest_gap();

    let (write_nodes, longest) = convert(to, directory.path(), &nodes, (&log, &mut clients)).await;
    retries.run_round(nodes.iter().chain(&write_nodes).map(Node::server)).await;
    retries.check_and_remove(nodes[0].server()).await;
    log.stop(clients).await;
    for node in &nodes {
        log.check(node.server());
        assert_eq!(node.server().psql(LEGS).expect_success(), legs);
    }
    let (stored, unknown, refused) = (log.acknowledged.len(), log.unknown.len(), log.refused.len());
    println!(
        "{stored} statements stored, {unknown} with an unknown outcome, {refused} rejected: {:?}",
        log.reasons()
    );
    assert!(longest < GAP_MAX + 2 * usual, "a client waited for {longest:?}");

    for node in &mut nodes {
        node.stop();
    }
    for node in &nodes {
        tool::run(Command::new(to).arg("verify").arg("--data").arg(&node.data), "")
            .expect_success();
    }
    assert_data_is_refused(from, to, &nodes[0]);
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (program, rest) = match &arguments[..] {
        ["--released", program, rest @ ..] => (Some(PathBuf::from(program)), rest),
        rest => (None, rest),
    };
    let origins = match *rest {
        [] => vec![Origin::New("16"), Origin::New("1")],
        ["--cluster", directory, peers] => vec![Origin::Stopped(directory, peers)],
        _ => {
            eprintln!("usage: upgrade [--released PROGRAM] [--cluster DIRECTORY PEER,PEER,…]");
            return ExitCode::from(2);
        }
    };
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let from = program.unwrap_or_else(released);
    for origin in origins {
        for procedure in [Procedure::Kill, Procedure::Roll] {
            runtime.block_on(upgrade(&from, &binary(), origin, procedure));
        }
    }
    ExitCode::SUCCESS
}
