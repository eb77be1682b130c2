//! One database with its clients, whose connections stay open across all rounds.

use std::time::{Duration, Instant};

use futures::future::try_join_all;
use rotabase_tests::cluster::poll;
use rotabase_tests::server::DEADLINE;
use tokio::runtime::Runtime;

use super::client::{Client, Request};
use super::shuttles::{self, Shuttle};
use crate::connection::Connection;
use crate::statistics::number;
use crate::systems::rules::{POSTGRES_VIOLATIONS, ROTABASE_VIOLATIONS};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum System {
    Rotabase,
    Postgres,
}

pub(super) struct Contestant {
    system: System,
    /// One session per server. The first server accepts writes.
    observers: Vec<Connection>,
    /// The connection strings that the clients use in turn.
    entry_points: Vec<String>,
    clients: Vec<Client>,
    /// The rotations of the clients that have not connected yet.
    unclaimed: std::vec::IntoIter<Vec<Shuttle>>,
    runtime: Runtime,
    request: Request,
    active_clients: usize,
    /// The number of changes of legs that the database must have stored.
    changes: u64,
    /// The shortest time of any request.
    pub(super) fastest: Duration,
    pub(super) last_run: Instant,
}

impl Contestant {
    /// Connects to loaded servers.
    pub(super) fn new(system: System, conninfos: &[String], entry_points: Vec<String>) -> Self {
        let observers: Vec<_> = conninfos.iter().map(|it| Connection::open(it)).collect();

        Self {
            system,
            entry_points,
            clients: Vec::new(),
            unclaimed: shuttles::by_client(&observers[0]).into_iter(),
            runtime: Runtime::new().expect("a runtime"),
            request: Request::Lookup,
            active_clients: 0,
            changes: observers[0].count("legs"),
            fastest: Duration::MAX,
            last_run: Instant::now(),
            observers,
        }
    }

    /// Selects the workload of the following runs.
    pub(super) fn select(&mut self, request: Request, clients: usize) {
        for number in self.clients.len()..clients {
            let conninfo = &self.entry_points[number % self.entry_points.len()];
            let shuttles =
                self.unclaimed.next().expect("the schedule has rotations for the client");
            let client = self.runtime.block_on(Client::connect(self.system, conninfo, shuttles));
            self.clients.push(client.expect("the statements are valid"));
        }

        self.request = request;
        self.active_clients = clients;
        if self.system == System::Postgres {
            self.observers[0].query("VACUUM legs, rotations");
        }
    }

    /// Changes a setting in the sessions of all clients.
    pub(super) fn set(&self, assignment: &str) {
        let sql = format!("SET {assignment}");
        let all = try_join_all(self.clients.iter().map(|it| it.session.batch_execute(&sql)));
        self.runtime.block_on(all).expect("the setting is valid");
    }

    /// Runs the workload, and returns its requests per second. The time ends when every server can read the writes.
    pub(super) fn run(&mut self, duration: Duration) -> f64 {
        let request = self.request;
        let start = Instant::now();
        let tasks = self.clients.drain(..self.active_clients).map(|mut client| {
            self.runtime.spawn(async move {
                let completed = client.run(request, start + duration).await;
                (client, completed.expect("every request succeeds"))
            })
        });
        let all = async { tokio::time::timeout(duration + DEADLINE, try_join_all(tasks)).await };
        let results =
            self.runtime.block_on(all).expect("no request hangs").expect("no client fails");
        self.wait_until_readable();
        let seconds = start.elapsed().as_secs_f64();

        let mut requests = 0;
        for (number, (client, completed)) in results.into_iter().enumerate() {
            self.clients.insert(number, client);
            self.fastest = self.fastest.min(completed.fastest);
            requests += completed.requests;
        }
        self.changes += requests * request.changed_legs();
        self.last_run = Instant::now();
        number(requests) / seconds
    }

    fn wait_until_readable(&self) {
        if self.system == System::Rotabase {
            for node in &self.observers {
                node.query(ROTABASE_VIOLATIONS);
            }
            return;
        }

        let position = self.observers[0].value("SELECT pg_current_wal_flush_lsn()");
        let query = format!("SELECT pg_last_wal_replay_lsn() >= '{position}'");
        for standby in &self.observers[1..] {
            poll(
                "the standby has replayed the writes",
                (Duration::from_millis(1), DEADLINE),
                || {
                    if standby.value(&query) == "t" { Ok(()) } else { Err(position.clone()) }
                },
            );
        }
    }

    /// Asserts that idempotency keys take effect, that each committed change is stored once, and that the schedule is
    /// still valid.
    pub(super) fn verify(&self) {
        for client in &self.clients {
            self.runtime.block_on(client.verify_last_key());
        }

        let (changes, violations) = match self.system {
            System::Rotabase => ("SELECT sum(revision) FROM legs", ROTABASE_VIOLATIONS),
            System::Postgres => ("SELECT count(*) FROM events", POSTGRES_VIOLATIONS),
        };

        let session = &self.observers[0];
        assert_eq!(
            session.value(changes),
            self.changes.to_string(),
            "changes in {:?}",
            self.system
        );
        for count in session.query(violations).rows.concat() {
            assert_eq!(count.as_deref(), Some("0"), "violations in {:?}", self.system);
        }
    }
}
