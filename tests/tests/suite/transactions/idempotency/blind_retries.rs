//! Clients retry every failure on another node while nodes are killed and partitioned. Each change must apply exactly once.
//! Network namespaces need root, so the test is skipped without it.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rotabase_test_size::sized;
use rotabase_tests::cluster::eventually;
use rotabase_tests::load::connect;
use rotabase_tests::net::{Net, psql_on_host};
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use tempfile::TempDir;
use tokio_postgres::Client;

use super::{is_duplicate, set_key};

const CLIENTS: usize = 32;
const SHARDS: usize = 4;
const NODES: [u8; 3] = [1, 2, 3];
const PORT: u16 = 7432;
const PASSWORD: &str = "namespaces";

/// Returns the number of changes. A tenth of them completes during each fault, and between two faults.
fn changes() -> usize {
    sized(2000, 10_000)
}

/// Three nodes, each in its own network namespace.
struct Nodes {
    // The processes must be dropped before their namespaces.
    servers: BTreeMap<u8, Server>,
    net: Net,
    directory: TempDir,
}

impl Nodes {
    fn start(net: Net) -> Self {
        let mut nodes =
            Self { servers: BTreeMap::new(), net, directory: tempfile::tempdir().unwrap() };
        let mut init = Command::new(binary());
        init.args(["init", "--shards", &SHARDS.to_string(), "--data"]);
        tool::run(init.arg(nodes.directory.path().join("1")), "").expect_success();
        for node in NODES {
            nodes.net.add(node);
            nodes.launch(node);
            if node == 1 {
                psql_on_host(
                    &nodes.net,
                    1,
                    PORT,
                    &format!("ALTER ROLE rotabase PASSWORD '{PASSWORD}';"),
                );
            }
        }
        let voters = "SELECT count(*) FROM rotabase.replicas WHERE role <> 'learner'";
        nodes.wait_for_rows(voters, &(3 * SHARDS).to_string());
        nodes
    }

    fn launch(&mut self, node: u8) {
        let [own, seed] = [node, 1].map(|host| format!("{}:7433", self.net.peer_address(host)));
        // Long timeouts keep the nodes on a busy host from holding elections.
        let arguments = ["--set", "peer_round_trip_ms=100", "--peer", &own, "--join", &seed];
        let arguments = &arguments[..if node == 1 { 4 } else { 6 }];
        let (mut program, data) =
            (self.net.program(node, &binary()), self.directory.path().join(node.to_string()));
        program.env(
            rotabase_tests::cluster::KEY_VARIABLE,
            self.directory.path().join("1/cluster.key"),
        );
        let server = Server::try_launch(program, "0.0.0.0", PORT, &data, arguments);
        let server = server.unwrap_or_else(|printed| panic!("node {node}: {printed}"));
        let options = format!(" password={PASSWORD} connect_timeout=5");
        self.servers.insert(node, server.reached_at(&self.net.client_address(node), &options));
    }

    fn query(&self, sql: &str) -> String {
        eventually(sql, || {
            let script = format!("SET rotabase.consistency = strong; {sql};");
            let printed = self.servers[&1].psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], &script);
            if printed.success { Ok(printed.out.trim().to_owned()) } else { Err(printed.err) }
        })
    }

    fn wait_for_rows(&self, sql: &str, expected: &str) {
        eventually(sql, || {
            let rows = self.query(sql);
            if rows == expected { Ok(()) } else { Err(rows) }
        });
    }

    /// Returns a node that leads a shard. Different turns select different shards.
    fn leader(&self, turn: usize) -> u8 {
        let sql = format!("SELECT leader FROM rotabase.shards WHERE shard = {}", turn % SHARDS);
        eventually("the shard has a leader", || {
            self.query(&sql).parse().map_err(|_| "no leader".to_owned())
        })
    }
}

#[derive(Default)]
struct Progress {
    started: AtomicUsize,
    finished: AtomicUsize,
    duplicates: AtomicUsize,
}

impl Progress {
    /// Waits until `count` changes have finished. Only a complete standstill exceeds the deadline.
    fn wait_for(&self, count: usize) {
        let mut finished = 0;
        while finished < count.min(changes()) {
            finished = eventually("another change finishes", || {
                let now = self.finished.load(Ordering::Relaxed);
                if now > finished { Ok(now) } else { Err(format!("{now} have finished")) }
            });
        }
    }

    fn wait_for_phase(&self) {
        self.wait_for(self.finished.load(Ordering::Relaxed) + changes() / 10);
    }
}

/// Returns the statements of a change. Each would succeed again without its key.
fn change(number: usize, client: usize) -> String {
    let insert = |part: &str| format!("INSERT INTO rotations (name) VALUES ('{part}-{number}')");
    let statements = match number % 4 {
        0 => format!("CALL delay_leg('{}', '1 minute')", uuid(client)),
        1 => format!("{}; {}", insert("first"), insert("second")),
        _ => insert("single"),
    };
    format!("{}; {statements}", set_key(&format!("change-{number}")))
}

/// Submits changes until all have started. Retries each on the next node until it succeeds or is a duplicate.
async fn run_client(client: usize, conninfos: [String; 3], progress: Arc<Progress>) {
    let mut connections: [Option<Client>; 3] = [None, None, None];
    let mut node = client % 3;
    loop {
        let number = progress.started.fetch_add(1, Ordering::Relaxed);
        if number >= changes() {
            return;
        }
        let sql = change(number, client);
        for attempt in 0_u64.. {
            // Some first attempts are abandoned at once, so that the retry races with them.
            let abandons = attempt == 0 && number.is_multiple_of(37);
            let timeout = Duration::from_millis(if abandons { 1 } else { 3000 * (attempt + 1) });
            if let Some(connection) = connect(&mut connections[node], &conninfos[node]).await {
                match tokio::time::timeout(timeout, connection.batch_execute(&sql)).await {
                    Ok(Ok(())) => break,
                    Ok(Err(error)) if is_duplicate(&error) => {
                        progress.duplicates.fetch_add(1, Ordering::Relaxed);
                        break;
                    }
                    Ok(Err(_)) | Err(_) => connections[node] = None,
                }
            }
            node = (node + 1) % 3;
        }
        progress.finished.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
#[ignore = "slow, needs root"]
fn each_change_applies_once_under_leader_kills_and_partitions() {
    let mut nodes = Nodes::start(Net::new().expect("root can create network namespaces"));
    nodes.query(&format!(
        "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) SELECT ('00000000-0000-4000-8000-' || lpad(n::text, 12, '0'))::uuid, 'XX', n + 1, \
         '2027-01-01', 'FRA', 'MUC', '2027-01-01 00:00Z', '2027-01-01 01:00Z' FROM generate_series(0, {CLIENTS} - 1) n \
         ON CONFLICT DO NOTHING"
    ));
    let (runtime, progress) = (tokio::runtime::Runtime::new().unwrap(), Arc::<Progress>::default());
    for client in 0..CLIENTS {
        let conninfos = NODES.map(|node| nodes.servers[&node].conninfo());
        runtime.spawn(run_client(client, conninfos, Arc::clone(&progress)));
    }
    for turn in 0..4 {
        progress.wait_for_phase();
        let leader = nodes.leader(turn);
        if turn % 2 == 0 {
            nodes.servers.remove(&leader).unwrap().kill();
            progress.wait_for_phase();
            nodes.launch(leader);
        } else {
            let others: Vec<u8> = NODES.into_iter().filter(|node| *node != leader).collect();
            nodes.net.partition(&[&[leader], &others]);
            progress.wait_for_phase();
            nodes.net.heal();
        }
    }
    progress.wait_for(changes());
    let keys = "SELECT count(idempotency_key), count(DISTINCT idempotency_key) FROM changes";
    assert_eq!(nodes.query(keys), format!("{0}|{0}", changes()));
    let rotations = "SELECT count(*), count(DISTINCT name) FROM rotations";
    assert_eq!(nodes.query(rotations), format!("{0}|{0}", changes()));
    let delay =
        "SELECT (sum(extract(epoch FROM departure_time - '2027-01-01Z')) / 60)::int FROM legs";
    assert_eq!(nodes.query(delay), (changes() / 4).to_string());
    let duplicates = progress.duplicates.load(Ordering::Relaxed);
    println!("{duplicates} retries found their change already stored");
    assert!(duplicates > 0, "no retry met a stored change");
}
