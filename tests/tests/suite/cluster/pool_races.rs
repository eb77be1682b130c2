//! Tests that every connection of a pool sees the writes acknowledged on any other.
//!
//! Each race runs on a single node, on one node of three at `session` consistency, across three nodes as behind a load
//! balancer, and through PgBouncer in transaction mode. Statements use the simple query protocol, which such a pooler
//! supports.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use rotabase_test_size::sized;
use rotabase_tests::client;
use rotabase_tests::client::cells;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::pooler::Pooler;
use rotabase_tests::server::Server;
use tokio_postgres::{Client, Error, SimpleQueryMessage};

/// The number of reading connections.
const READERS: usize = 4;

/// The number of rounds on a single node, and on a cluster, where each takes longer.
const ROUNDS: (usize, usize) = (60, 8);

/// A deployment under test. Connections use its connection strings round-robin.
struct Place {
    name: &'static str,
    conninfos: Vec<String>,
    rounds: usize,
    next: AtomicU32,
}

impl Place {
    fn new(name: &'static str, conninfos: Vec<String>, rounds: usize) -> Self {
        Self { name, conninfos, rounds, next: AtomicU32::new(0) }
    }

    async fn connect(&self) -> Client {
        let number = usize::try_from(self.next.fetch_add(1, Ordering::Relaxed)).unwrap();
        let conninfo = &self.conninfos[number % self.conninfos.len()];
        client::connect(conninfo).await
    }

    async fn pool(&self, connections: usize) -> Vec<Client> {
        let mut pool = Vec::new();
        for _ in 0..connections {
            pool.push(self.connect().await);
        }
        pool
    }

    /// Runs all races.
    async fn run(&self) {
        self.what_was_stored_is_found().await;
        self.the_same_while_others_write().await;
        self.what_is_said_to_be_there_is_found().await;
        self.who_was_too_late_sees_who_was_faster().await;
    }

    /// Checks that each kind of write is visible on another connection right after its acknowledgement.
    async fn what_was_stored_is_found(&self) {
        let (writer, readers) = (self.connect().await, self.pool(READERS).await);
        let mut missed = Vec::new();
        for round in 0..self.rounds {
            let reader = &readers[round % READERS];
            let name = format!("{}-{round}", self.name);
            let insert = format!("INSERT INTO rotations (name) VALUES ('{name}') RETURNING id");
            let id = value(&writer, &insert).await.unwrap();
            let look = format!("SELECT name FROM rotations WHERE id = '{id}'");
            let mut expect = async |what: &'static str, expected: Option<&str>| {
                let found = value(reader, &look).await;
                if found.as_deref() != expected {
                    missed.push((round, what, found));
                }
            };
            expect("INSERT", Some(&name)).await;
            let rename =
                |name: &str| format!("UPDATE rotations SET name = '{name}' WHERE id = '{id}'");
            writer.batch_execute(&rename("second")).await.unwrap();
            expect("UPDATE", Some("second")).await;
            writer.batch_execute(&format!("BEGIN; {}; COMMIT", rename("third"))).await.unwrap();
            expect("a block", Some("third")).await;
            let together = format!("{}; {}", rename("between"), rename("fourth"));
            writer.batch_execute(&together).await.unwrap();
            expect("a text of several statements", Some("fourth")).await;
            writer
                .batch_execute(&format!("DELETE FROM rotations WHERE id = '{id}'"))
                .await
                .unwrap();
            expect("DELETE", None).await;
        }
        assert!(missed.is_empty(), "{}: {} not found: {missed:?}", self.name, missed.len());
    }

    /// Checks that inserts are visible while three other clients write at full speed.
    async fn the_same_while_others_write(&self) {
        let (writer, reader) = (self.connect().await, self.connect().await);
        let (noise, stop) = (self.pool(3).await, AtomicBool::new(false));
        let noise = async {
            let write = async |client: &Client| {
                while !stop.load(Ordering::Relaxed) {
                    client
                        .batch_execute("INSERT INTO rotations (name) VALUES ('noise')")
                        .await
                        .unwrap();
                }
            };
            tokio::join!(write(&noise[0]), write(&noise[1]), write(&noise[2]));
        };
        let race = async {
            let mut missed = 0;
            for _ in 0..self.rounds * 4 {
                let insert = "INSERT INTO rotations (name) VALUES ('seen') RETURNING id";
                let id = value(&writer, insert).await.unwrap();
                let look = format!("SELECT 1 FROM rotations WHERE id = '{id}'");
                missed += u32::from(value(&reader, &look).await.is_none());
            }
            stop.store(true, Ordering::Relaxed);
            missed
        };
        let (missed, ()) = tokio::join!(race, noise);
        assert_eq!(missed, 0, "{}: not found while others write", self.name);
    }

    /// Checks that after concurrent inserts of one key, every client sees the row, including those that got a conflict.
    async fn what_is_said_to_be_there_is_found(&self) {
        let (inserting, reader) = (self.pool(READERS).await, self.connect().await);
        for round in 0..self.rounds {
            let key = format!("{}{round:04}", self.name[..1].to_uppercase());
            let insert = format!("INSERT INTO airplanes (registration) VALUES ('{key}')");
            let skipping = format!("{insert} ON CONFLICT DO NOTHING");
            let look = format!("SELECT 1 FROM airplanes WHERE registration = '{key}'");
            let race = async |client: &Client, sql: &str| {
                let state = client.simple_query(sql).await.err().map(|error| state(&error));
                assert!(state.as_deref().is_none_or(|it| it == "23505"), "{state:?}");
                value(client, &look).await.is_some()
            };
            let found = tokio::join!(
                race(&inserting[0], &insert),
                race(&inserting[1], &insert),
                race(&inserting[2], &skipping),
                race(&inserting[3], &skipping)
            );
            assert_eq!(
                found,
                (true, true, true, true),
                "{} {round}: acknowledged writes are missing",
                self.name
            );
            assert!(value(&reader, &look).await.is_some(), "{} {round}: nor for others", self.name);
        }
    }

    /// Checks that a client whose version condition failed then reads a newer version.
    async fn who_was_too_late_sees_who_was_faster(&self) {
        let pool = self.pool(READERS).await;
        let insert = "INSERT INTO rotations (name) VALUES ('0') RETURNING id";
        let id = value(&pool[0], insert).await.unwrap();
        let look = format!("SELECT version FROM rotations WHERE id = '{id}'");
        let change = async |client: &Client| {
            let (mut won, mut seen) = (0_u32, 0);
            for _ in 0..self.rounds / 2 {
                let version: u64 = value(client, &look).await.unwrap().parse().unwrap();
                let sql = format!(
                    "UPDATE rotations SET name = name || '+' WHERE id = '{id}' AND version = {version}"
                );
                let answer = client.simple_query(&sql).await.unwrap();
                let changed = matches!(answer.last(), Some(SimpleQueryMessage::CommandComplete(1)));
                won += u32::from(changed);
                let now: u64 = value(client, &look).await.unwrap().parse().unwrap();
                seen += u32::from(now <= version);
            }
            (won, seen)
        };
        let results =
            tokio::join!(change(&pool[0]), change(&pool[1]), change(&pool[2]), change(&pool[3]));
        let results = [results.0, results.1, results.2, results.3];
        assert!(results.iter().all(|(_, stale)| *stale == 0), "{}: {results:?}", self.name);
        let name = value(&pool[1], &format!("SELECT name FROM rotations WHERE id = '{id}'")).await;
        let won: u32 = results.iter().map(|(won, _)| won).sum();
        assert_eq!(name.unwrap().len(), 1 + usize::try_from(won).unwrap(), "{}", self.name);
    }
}

fn state(error: &Error) -> String {
    error.code().map_or_else(|| error.to_string(), |code| code.code().to_owned())
}

/// Returns the first value of the first row, if any.
async fn value(client: &Client, sql: &str) -> Option<String> {
    cells(client, sql, "NULL").await.unwrap().concat().into_iter().next()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pool_sees_acknowledged_writes_on_a_single_node() {
    let server = Server::start();
    Place::new("one", vec![server.conninfo()], sized(12, ROUNDS.0)).run().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn pool_sees_acknowledged_writes_in_a_cluster() {
    let cluster = Cluster::start(3);
    let session =
        format!("{} options='-c rotabase.consistency=session'", cluster.node(2).conninfo());
    Place::new("of three", vec![session], ROUNDS.1).run().await;
    let members = (1..=3).map(|node| cluster.node(node).conninfo());
    Place::new("balanced", members.collect(), ROUNDS.1).run().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn pool_sees_acknowledged_writes_through_pgbouncer() {
    let server = Server::start();
    let pooler = Pooler::start(&server, 4);
    Place::new("pooled", vec![pooler.conninfo()], ROUNDS.0).run().await;
}
