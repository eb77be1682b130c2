//! Tests a rolling upgrade from the last release while clients write: `upgrade [--released PROGRAM]`.
//!
//! Each node in turn is restarted with the workspace's binary, so the cluster runs mixed versions for a while. The
//! released binary is built once from its commit, which takes as long as building the current one.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::load::WriteLog;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

/// The commit of the last release.
const RELEASED: &str = "25ba2c2";

/// The extra time that a client may wait for an acknowledgement while a node is replaced. It covers reconnecting and
/// electing new leaders for the node's shards.
const GAP_MAX: Duration = Duration::from_secs(5);

/// The time between two upgrade steps. At least `STATEMENTS` statements must be acknowledged afterwards.
const TOGETHER: Duration = Duration::from_secs(2);
const STATEMENTS: usize = 50;

const CLIENTS: usize = 4;

struct Node {
    data: PathBuf,
    peer: String,
    port: u16,
    server: Option<Server>,
}

impl Node {
    /// Starts the node with the given binary. A new node joins the cluster through `seed`.
    fn start(&mut self, program: &Path, seed: Option<&str>) {
        let mut arguments = vec!["--peer", &self.peer];
        arguments.extend(seed.iter().flat_map(|seed| ["--join", seed]));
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

/// Returns the root directory of the workspace.
fn workspace() -> PathBuf {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    Path::new(&tests).parent().expect("a crate of the workspace").to_owned()
}

fn must(command: &mut Command) {
    let status = command.status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?}: {status}");
}

/// Returns the released binary, building it first if needed. The build reuses the workspace's compiled dependencies.
fn released() -> PathBuf {
    let current = binary();
    let built = current.parent().and_then(Path::parent).expect("a directory of a profile");
    let program = built.join(format!("rotabase-{RELEASED}"));
    if program.is_file() {
        return program;
    }
    let git = || {
        let mut git = Command::new("git");
        git.arg("-C").arg(workspace()).arg("worktree");
        git
    };
    // Inside this workspace, its Cargo configuration would apply too and force a rebuild of all dependencies.
    let directory = tempfile::tempdir().expect("a temporary directory");
    let sources = directory.path().join("released");
    must(git().args(["add", "--detach"]).arg(&sources).arg(RELEASED));
    let build = |directory: &Path| {
        let mut cargo = Command::new("cargo");
        cargo.args(["build", "--bin", "rotabase", "--target-dir"]).arg(built);
        must(cargo.current_dir(directory));
    };
    build(&sources);
    std::fs::copy(&current, &program).expect("it was built");
    must(git().args(["remove", "--force"]).arg(&sources));
    // The build overwrote the workspace's binary, so rebuild it.
    build(&workspace());
    program
}

/// Waits until `asked` reports that all three nodes vote in every shard and each leads at least one.
fn settle(program: &Path, asked: &Node) {
    eventually("all three nodes vote and lead", || {
        let mut status = Command::new(program);
        let printed = tool::run(status.args(["cluster", "status", "--peer", &asked.peer]), "").out;
        let shards = printed.lines().skip_while(|line| !line.starts_with("shard")).skip(1);
        let words: Vec<Vec<&str>> = shards.map(|line| line.split_whitespace().collect()).collect();
        let vote = words.iter().all(|shard| shard.get(4) == Some(&"1,2,3"));
        let lead = ["1", "2", "3"].iter().all(|it| words.iter().any(|shard| shard[1] == *it));
        if vote && lead { Ok(()) } else { Err(printed) }
    });
}

/// Returns a connection string that lists all nodes, starting with `first`.
fn any_of(nodes: &[Node], first: usize) -> String {
    let ports = (0..nodes.len()).map(|it| nodes[(first + it) % nodes.len()].port.to_string());
    let (hosts, ports) = (vec!["127.0.0.1"; nodes.len()].join(","), ports.collect::<Vec<_>>());
    format!("host={hosts} port={} user=rotabase dbname=rotabase", ports.join(","))
}

#[expect(clippy::print_stdout, reason = "it is a program")]
async fn upgrade(from: &Path, to: &Path) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut nodes: Vec<Node> = Vec::new();
    for number in 1..=3 {
        let data = directory.path().join(format!("node{number}"));
        let (peer, port) = (format!("127.0.0.1:{}", free_port()), free_port());
        let mut node = Node { data, peer, port, server: None };
        node.start(from, nodes.first().map(|first| first.peer.as_str()));
        nodes.push(node);
    }
    settle(from, &nodes[0]);
    let told = Arc::new(WriteLog::default());
    let clients = (0..CLIENTS).map(|client| told.client_of(any_of(&nodes, client)));
    let clients: Vec<_> = clients.collect();
    told.wait_for_more(STATEMENTS).await;
    // Discard the first measurement, which includes the cluster's warm-up.
    told.longest_gap();
    tokio::time::sleep(TOGETHER).await;
    told.wait_for_more(STATEMENTS).await;
    let (usual, mut longest) = (told.longest_gap(), Duration::ZERO);
    println!("clients write, and wait {usual:.1?} at most");
    for at in 0..nodes.len() {
        let began = Instant::now();
        nodes[at].stop();
        nodes[at].start(to, None);
        settle(if at % 2 == 0 { to } else { from }, &nodes[(at + 1) % nodes.len()]);
        let took = began.elapsed();
        tokio::time::sleep(TOGETHER).await;
        told.wait_for_more(STATEMENTS).await;
        let gap = told.longest_gap();
        println!("node {} upgraded in {took:.1?}; no client waited longer than {gap:.1?}", at + 1);
        longest = longest.max(gap);
    }
    told.stop(clients).await;
    for node in &nodes {
        told.check(node.server());
    }
    let (stored, unknown, refused) =
        (told.acknowledged.len(), told.unknown.len(), told.refused.len());
    println!(
        "{stored} statements stored, {unknown} without an answer, {refused} refused: {:?}",
        told.reasons()
    );
    assert!(longest < GAP_MAX + 2 * usual, "a client waited for {longest:?}");
}

#[expect(clippy::print_stderr, reason = "it is a program")]
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let from = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => released(),
        ["--released", program] => PathBuf::from(program),
        _ => {
            eprintln!("usage: upgrade [--released PROGRAM]");
            return ExitCode::from(2);
        }
    };
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    runtime.block_on(upgrade(&from, &binary()));
    ExitCode::SUCCESS
}
