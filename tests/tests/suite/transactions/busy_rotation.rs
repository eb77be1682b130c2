//! Writes that meet a reserved rotation, in a database with one shard. They share log entries, with or without keys.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;
use tokio::task::JoinHandle;

use super::reservation::{Reservation, SLEEP};

const WRITERS: usize = 12;

const SUCCESS: &str = "00000";

/// The leg that the holder of the reservation changes.
const HELD_LEG: usize = 99;

/// Inserts a leg into rotation 0, at an hour that follows from `slot`.
fn insert(id: usize, slot: usize) -> String {
    let (id, rotation) = (uuid(1000 + id), uuid(0));
    let departure = format!("timestamptz '2026-11-02Z' + {slot} * interval '2 hours'");
    format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                           arrival_airport, departure_time, arrival_time)
         VALUES ('{id}', '{rotation}', 'RB', 1, '2026-11-02', 'FRA', 'MUC', {departure}, {departure} + '1 hour')"
    )
}

fn update(id: usize) -> String {
    format!("UPDATE legs SET flight_number = flight_number + 1 WHERE id = '{}'", uuid(1000 + id))
}

fn set_key(key: &str) -> String {
    format!("SET rotabase.idempotency_key = '{key}'")
}

/// The statement that has reserved the rotation.
enum Holder {
    /// On a single node, it waits for the observer's advisory lock, and then commits.
    Waiting(JoinHandle<()>),
    /// In a cluster, it sleeps, and is then cancelled.
    Sleeping(Box<Reservation>),
}

/// A rotation with a leg for each writer, and the nodes that the writers use in turn.
struct Rotation<'s> {
    nodes: Vec<&'s Server>,
    observer: TestClient,
    /// The statement that reserves the rotation.
    holder: String,
}

impl<'s> Rotation<'s> {
    async fn create(nodes: Vec<&'s Server>) -> Self {
        let observer = TestClient::strong(nodes[0]).await;
        observer.run(&format!("INSERT INTO rotations (id) VALUES ('{}')", uuid(0))).await;
        for leg in (0..WRITERS).chain([HELD_LEG]) {
            observer.run(&insert(leg, leg)).await;
        }
        Self { nodes, observer, holder: update(HELD_LEG) }
    }

    /// Reserves the rotation until [`Self::release`]. A statement computes `RETURNING` after its commands are decided, and
    /// before they are stored.
    async fn reserve(&self) -> Holder {
        if self.nodes.len() > 1 {
            let write = format!("{} RETURNING {SLEEP}", self.holder);
            let reservation = Reservation::take(self.nodes[0], write, &uuid(0)).await;
            return Holder::Sleeping(Box::new(reservation));
        }

        self.observer.run("SELECT pg_advisory_lock(1)").await;
        let holder = TestClient::strong(self.nodes[0]).await;
        let write = format!("{} RETURNING pg_advisory_xact_lock(1)", self.holder);
        let holding = tokio::spawn(async move { holder.run(&write).await });

        let blocked = "SELECT count(*) FROM pg_stat_activity WHERE pg_blocking_pids(pid) <> '{}';";
        self.nodes[0].wait_for_output(blocked, "1\n");
        Holder::Waiting(holding)
    }

    /// Ends the reservation. Returns the number of log entries that its holder has stored.
    async fn release(&self, holder: Holder) -> f64 {
        match holder {
            Holder::Waiting(holding) => {
                self.observer.run("SELECT pg_advisory_unlock(1)").await;
                holding.await.unwrap();
                1.0
            }
            Holder::Sleeping(reservation) => {
                reservation.cancel().await;
                0.0
            }
        }
    }

    /// Sends the last statement of each script while the rotation is reserved. Returns the results of those statements,
    /// and the number of log entries that they have needed.
    async fn run_blocked(&self, scripts: Vec<Vec<String>>) -> (Vec<String>, f64) {
        let mut writers = Vec::new();
        for (mut script, node) in scripts.into_iter().zip(self.nodes.iter().cycle()) {
            let (writer, last) = (TestClient::to(node).await, script.pop().unwrap());
            writer.run("SET rotabase.consistency = strong; SET application_name = writer").await;
            writer.run("SELECT count(*) FROM legs").await;
            writer.run_all(&script.iter().map(String::as_str).collect::<Vec<_>>()).await;
            writers.push((writer, last));
        }

        let (holding, entries) = (self.reserve().await, self.entries());
        let send = |(writer, last): (TestClient, String)| {
            tokio::spawn(async move { writer.attempt(&last).await })
        };
        let writes: Vec<_> = writers.into_iter().map(send).collect();
        self.wait_for_writers(writes.len());
        let of_holder = self.release(holding).await;

        let results = join_all(writes).await.into_iter().map(Result::unwrap).collect();
        (results, self.entries() - entries - of_holder)
    }

    fn wait_for_writers(&self, count: usize) {
        let query = "SELECT count(*) FROM pg_stat_activity
                     WHERE state = 'active' AND application_name = 'writer'";
        eventually("all writers have started", || {
            let active = self.nodes.iter().map(|it| it.rows(query).parse::<usize>().unwrap());
            let active: usize = active.sum();
            (active == count).then_some(()).ok_or(active.to_string())
        });
    }

    fn entries(&self) -> f64 {
        self.nodes.iter().map(|it| it.metric("rotabase_log_entries_total")).sum()
    }

    /// Asserts that the writers' statements succeed in few entries. `script` gets a writer and a unique number.
    async fn assert_shared(&self, script: impl Fn(usize, usize) -> Vec<String>) {
        // A busy host can delay a writer until the rotation is free, so one good attempt suffices.
        let mut counts = Vec::new();
        for attempt in 1..=3 {
            let scripts = (0..WRITERS).map(|it| script(it, 100 * attempt + it));
            let (results, entries) = self.run_blocked(scripts.collect()).await;
            assert_eq!(results, [SUCCESS; WRITERS], "{:?}", script(0, 0));
            if entries < 4.5 {
                return;
            }
            counts.push(entries);
        }
        panic!("{counts:?} entries for {:?}", script(0, 0));
    }

    async fn check_shared_entries(&self) {
        self.assert_shared(|leg, _| vec![update(leg)]).await;
        self.assert_shared(|leg, number| vec![set_key(&format!("u{number}")), update(leg)]).await;
        self.assert_shared(|_, number| vec![insert(number, number)]).await;
        self.assert_shared(|leg, number| {
            let key = set_key(&format!("t{number}"));
            vec!["BEGIN".to_owned(), key, update(leg), "COMMIT".to_owned()]
        })
        .await;

        // Each UPDATE has raised the flight number once.
        let repeated = "SELECT count(*) FROM legs WHERE flight_number <> revision";
        assert_eq!(self.observer.one(repeated).await, "0");
    }

    /// The leader decides the rivals together, so only the entry under construction has the first one's key.
    async fn check_rivals(&self) {
        let same_key = (0..3).map(|leg| vec![set_key("rivals"), update(leg)]);
        let (mut results, _) = self.run_blocked(same_key.collect()).await;
        results.sort_by_key(|it| it != SUCCESS);
        assert_eq!(results, [SUCCESS, "23505", "23505"]);

        let changes = "SELECT count(*) FROM changes WHERE idempotency_key = 'rivals'";
        assert_eq!(self.observer.one(changes).await, "1");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_share_entries_and_store_each_key_once_on_a_single_node() {
    let server = Server::start();
    let rotation = Rotation::create(vec![&server]).await;
    rotation.check_shared_entries().await;
    rotation.check_rivals().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn writes_share_entries_and_store_each_key_once_in_a_cluster() {
    let cluster = Cluster::start_with_shards(3, 1);
    let rotation = Rotation::create((1..=3).map(|it| cluster.node(it)).collect()).await;
    rotation.check_shared_entries().await;
    rotation.check_rivals().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_update_of_a_changed_or_locked_leg_is_recomputed() {
    let server = Server::start();
    let rotation = Rotation::create(vec![&server]).await;

    let scripts = [HELD_LEG, 0, 0].map(|leg| vec![update(leg)]);
    assert_eq!(rotation.run_blocked(scripts.to_vec()).await.0, [SUCCESS; 3]);
    let changed = "SELECT flight_number FROM legs WHERE revision > 1";
    assert_eq!(rotation.observer.rows(changed).await, ["3", "3"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_update_does_not_overlap_the_former_times_of_its_own_leg() {
    let shift = |by: &str, legs: &[usize]| {
        let ids: Vec<_> = legs.iter().map(|it| format!("'{}'", uuid(1000 + it))).collect();
        format!(
            "UPDATE legs SET departure_time = departure_time + '{by}', arrival_time = arrival_time + '{by}'
             WHERE id IN ({})",
            ids.join(", ")
        )
    };
    let server = Server::start();
    let mut rotation = Rotation::create(vec![&server]).await;

    // The holder moves the last leg to half an hour after its predecessor, whose shift then needs that time.
    let gap = format!("{} minutes", 90 - 120 * (HELD_LEG - (WRITERS - 1)).cast_signed());
    rotation.holder = shift(&gap, &[HELD_LEG]);
    let both = shift("1 hour", &[WRITERS - 1, HELD_LEG]);
    assert_eq!(rotation.run_blocked(vec![vec![both]]).await.0, [SUCCESS]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timeouts_end_the_wait_and_release_the_leg() {
    let server = Server::start();
    let rotation = Rotation::create(vec![&server]).await;
    let holding = rotation.reserve().await;

    let writer = TestClient::to(&server).await;
    for (setting, state) in [("lock_timeout", "55P03"), ("statement_timeout", "57014")] {
        writer.run(&format!("SET {setting} = 200")).await;
        writer.refused(&update(0), state).await;
        writer.run(&format!("RESET {setting}")).await;
    }
    rotation.release(holding).await;

    let leg = format!("SELECT revision FROM legs WHERE id = '{}' FOR UPDATE NOWAIT", uuid(1000));
    assert_eq!(rotation.observer.one(&leg).await, "1");
}
