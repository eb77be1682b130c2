//! A write workload for fault-injection tests, which records the outcome of every write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::task::JoinHandle;
use tokio_postgres::error::SqlState;

use crate::server::{DEADLINE, Server};

/// The number of rotations that a multi-statement transaction inserts.
const BLOCK: u64 = 3;

/// The distance between the ids of one transaction's rotations.
const ID_STRIDE: u64 = 100_000_000_000;

/// The maximum number of error messages to keep.
const REASONS_MAX: usize = 20;

/// A set of write numbers that tasks share.
#[derive(Debug, Default)]
pub struct Numbers(Mutex<BTreeSet<u64>>);

impl Numbers {
    fn insert(&self, number: u64) {
        self.0.lock().expect("nobody panics").insert(number);
    }

    /// Returns the size of the set.
    pub fn len(&self) -> usize {
        self.0.lock().expect("nobody panics").len()
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a copy of the set.
    pub fn all(&self) -> BTreeSet<u64> {
        self.0.lock().expect("nobody panics").clone()
    }
}

/// The outcomes that clients received for their inserts.
#[derive(Debug, Default)]
pub struct WriteLog {
    /// The writes that were acknowledged.
    pub acknowledged: Numbers,
    /// The writes whose outcome is unknown.
    pub unknown: Numbers,
    /// The writes that were definitely rejected.
    pub refused: Numbers,
    reasons: Mutex<Vec<String>>,
    longest_gap: AtomicU64,
    next_client: AtomicU64,
    stop: AtomicBool,
}

impl WriteLog {
    /// Spawns a client that inserts rotations on a node until it is stopped. It mixes single inserts with cross-shard
    /// transactions.
    pub fn client(self: &Arc<Self>, server: &Server) -> JoinHandle<()> {
        self.client_of(server.conninfo())
    }

    /// Like [`Self::client`], but connects with a connection string.
    pub fn client_of(self: &Arc<Self>, conninfo: String) -> JoinHandle<()> {
        let client = self.next_client.fetch_add(1, Ordering::Relaxed);
        tokio::spawn(Arc::clone(self).insert(conninfo, client))
    }

    async fn insert(self: Arc<Self>, conninfo: String, client: u64) {
        let mut connection = None;
        let mut last = Instant::now();
        for number in 0.. {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            let number = client * 1_000_000 + number;
            let Some(open) = connect(&mut connection, &conninfo).await else { continue };
            let insert = |id: u64| {
                format!(
                    "INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-{id:012}', '{number}')"
                )
            };
            // Every third write is a cross-shard transaction, which must be atomic.
            let sql = if number.is_multiple_of(3) {
                let all: Vec<String> =
                    (0..BLOCK).map(|it| insert(number + it * ID_STRIDE)).collect();
                format!("BEGIN; {}; COMMIT", all.join("; "))
            } else {
                insert(number)
            };
            match open.batch_execute(&sql).await {
                Ok(()) => {
                    self.acknowledged.insert(number);
                    let gap = u64::try_from(last.elapsed().as_millis()).unwrap_or(u64::MAX);
                    self.longest_gap.fetch_max(gap, Ordering::Relaxed);
                    last = Instant::now();
                }
                Err(error) => match error.code() {
                    Some(code) if *code == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => {
                        self.unknown.insert(number);
                    }
                    Some(code) => {
                        self.note(format!("{number}: {}: {error:?}", code.code()));
                        // End the failed transaction, if one is open.
                        let _ = open.batch_execute("ROLLBACK").await;
                        self.refused.insert(number);
                    }
                    None => {
                        self.unknown.insert(number);
                        connection = None;
                    }
                },
            }
        }
    }

    fn note(&self, reason: String) {
        let mut reasons = self.reasons.lock().expect("nobody panics");
        if reasons.len() < REASONS_MAX {
            reasons.push(reason);
        }
    }

    /// Returns the first errors that clients received.
    pub fn reasons(&self) -> Vec<String> {
        self.reasons.lock().expect("nobody panics").clone()
    }

    /// Waits until `more` additional writes are acknowledged.
    pub async fn wait_for_more(&self, more: usize) {
        let (until, so_far) = (Instant::now() + DEADLINE, self.acknowledged.len());
        while self.acknowledged.len() < so_far + more {
            assert!(Instant::now() < until, "no progress: {so_far} {}", self.acknowledged.len());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Stops the clients and waits for them to finish.
    pub async fn stop(&self, clients: Vec<JoinHandle<()>>) {
        self.stop.store(true, Ordering::Relaxed);
        for client in clients {
            client.await.expect("clients do not panic");
        }
        self.stop.store(false, Ordering::Relaxed);
    }

    /// Returns and resets the longest time between two acknowledgements of any one client.
    pub fn longest_gap(&self) -> Duration {
        Duration::from_millis(self.longest_gap.swap(0, Ordering::Relaxed))
    }

    /// Asserts that acknowledged writes are stored, rejected writes are not, and no transaction is partial.
    pub fn check(&self, server: &Server) {
        let mut counts: BTreeMap<u64, u64> = BTreeMap::new();
        for line in server
            .psql("SELECT name FROM rotations WHERE name ~ '^[0-9]+$';")
            .expect_success()
            .lines()
        {
            *counts.entry(line.parse().expect("a number")).or_default() += 1;
        }
        let whole = |number: u64| if number.is_multiple_of(3) { BLOCK } else { 1 };
        let torn: Vec<_> = counts.iter().filter(|(number, it)| **it != whole(**number)).collect();
        assert!(torn.is_empty(), "a part of a block is there: {torn:?}");
        let there: BTreeSet<u64> = counts.into_keys().collect();
        let lost: Vec<_> = self.acknowledged.all().difference(&there).copied().collect();
        assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
        let traces: Vec<_> = self.refused.all().intersection(&there).copied().collect();
        assert!(traces.is_empty(), "refused and there: {traces:?}");
    }
}

/// Returns the existing connection or opens a new one. Returns `None`, after a short pause, if connecting fails.
pub async fn connect<'c>(
    connection: &'c mut Option<tokio_postgres::Client>,
    conninfo: &str,
) -> Option<&'c tokio_postgres::Client> {
    if connection.is_none() {
        match tokio_postgres::connect(conninfo, tokio_postgres::NoTls).await {
            Ok((client, driver)) => {
                tokio::spawn(driver);
                *connection = Some(client);
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    connection.as_ref()
}
