//! Runs random concurrent transactions and checks their histories for isolation anomalies.
//!
//! A list is the name of a rotation, which updates append to. A set is a group of legs with the same carrier, airport,
//! day and rotation, so that it can be read through any of these predicates.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rotabase_test_size::sized;
use rotabase_tests::client::{TestClient, cells};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::isolation::{End, ForbiddenCycles, History, Operation, Transaction, Value};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

const LISTS: usize = 4;
const SETS: usize = 4;
const SESSIONS: usize = 6;
/// The maximum number of transactions. `LASTS_MAX` may end the run earlier.
const TRANSACTIONS_MAX: usize = 300;
const LASTS_MAX: Duration = Duration::from_secs(40);
/// The minimum number of commits for the check to be meaningful.
const COMMITTED_MIN: usize = 30;

fn list_id(list: usize) -> String {
    format!("00000000-0000-4000-8000-0000000001{list:02}")
}

fn set_id(set: usize) -> String {
    format!("00000000-0000-4000-8000-0000000002{set:02}")
}

fn append(list: usize, value: Value) -> String {
    format!("UPDATE rotations SET name = name || '{value},' WHERE id = '{}'", list_id(list))
}

/// Returns SQL that adds a leg to a set. Legs depart two minutes apart, so they never overlap.
fn add(set: usize, value: Value) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) VALUES ('{}', 'S{set}', {value}, date '2027-01-01' + {set}, 'SA{}', 'FRA', \
         timestamptz '2027-01-01Z' + {value} * interval '2 minutes', \
         timestamptz '2027-01-01 00:01Z' + {value} * interval '2 minutes')",
        set_id(set),
        letter(set)
    )
}

fn letter(set: usize) -> char {
    char::from(b'A' + u8::try_from(set).unwrap())
}

/// Returns one of several equivalent queries for a set.
fn read_set(set: usize, way: usize) -> String {
    let condition = match way {
        0 => format!("carrier = 'S{set}'"),
        1 => format!("departure_airport = 'SA{}'", letter(set)),
        2 => format!("day_of_origin = date '2027-01-01' + {set}"),
        3 => format!("rotation_id = '{}'", set_id(set)),
        4 => format!("rotation_id = '{}' OR rotation_id = '{}'", set_id(set), set_id(99)),
        _ => format!("rotation_id IN (SELECT id FROM rotations WHERE name = 'set {set}')"),
    };
    format!("SELECT flight_number FROM legs WHERE {condition}")
}

fn values(rows: &[String]) -> Vec<Value> {
    let parts = rows.iter().flat_map(|row| row.split(','));
    parts.filter(|part| !part.is_empty()).map(|part| part.parse().unwrap()).collect()
}

/// Runs a query and parses the values in its result.
async fn read(talk: &TestClient, sql: &str) -> Result<Vec<Value>, tokio_postgres::Error> {
    Ok(values(&cells(&talk.0, sql, "").await?.concat()))
}

/// Classifies a transaction's error as a definite rejection or an unknown outcome.
fn end_of(error: &tokio_postgres::Error) -> End {
    match error.code().map_or("", |code| code.code()) {
        // A conflict or a leader change, so nothing was stored.
        "40001" | "40P01" | "57P03" => End::Refused,
        "08007" => End::Unknown,
        _ => panic!("{error:?}"),
    }
}

/// Runs a random transaction. The operations before a failure are recorded too.
async fn transact(
    talk: &TestClient,
    begin: &str,
    dice: &SplitMix,
    next: &AtomicU32,
) -> Transaction {
    // READ COMMITTED protects a row that it only reads if the query locks it.
    let lock = if begin == "BEGIN" { "FOR SHARE" } else { "" };
    let mut operations = Vec::new();
    let ended = async {
        talk.0.batch_execute(begin).await?;
        for _ in 0..2 + dice.index(3) {
            let (list, set) = (dice.index(LISTS), dice.index(SETS));
            match dice.index(4) {
                0 => {
                    let value = next.fetch_add(1, Ordering::Relaxed);
                    operations.push(Operation::Append(list, value));
                    talk.0.batch_execute(&append(list, value)).await?;
                }
                1 => {
                    let value = next.fetch_add(1, Ordering::Relaxed);
                    operations.push(Operation::Add(set, value));
                    talk.0.batch_execute(&add(set, value)).await?;
                }
                2 => {
                    let id = list_id(list);
                    let name = format!("SELECT name FROM rotations WHERE id = '{id}' {lock}");
                    operations.push(Operation::List(list, read(talk, &name).await?));
                }
                _ => {
                    let seen = read(talk, &read_set(set, dice.index(6))).await?;
                    operations.push(Operation::Set(set, seen.into_iter().collect()));
                }
            }
        }
        talk.0.batch_execute("COMMIT").await
    };
    let end = match ended.await {
        Ok(()) => End::Committed,
        Err(error) => {
            // End the failed transaction. After a failed COMMIT this does nothing.
            talk.run("ROLLBACK").await;
            end_of(&error)
        }
    };
    Transaction { operations, end }
}

async fn history_of(servers: &[&Server], begin: &'static str) -> History {
    let main = TestClient::to(servers[0]).await;
    let lists = (0..LISTS).map(|list| format!("('{}', '')", list_id(list)));
    let sets = (0..SETS).map(|set| format!("('{}', 'set {set}')", set_id(set)));
    let rows = lists.chain(sets).collect::<Vec<_>>().join(", ");
    main.run(&format!("INSERT INTO rotations (id, name) VALUES {rows}")).await;
    let (next, until) = (Arc::new(AtomicU32::new(1)), Instant::now() + LASTS_MAX);
    let mut sessions = Vec::new();
    for session in 0..SESSIONS {
        let talk = TestClient::to(servers[session % servers.len()]).await;
        talk.run("SET rotabase.consistency = 'strong'").await;
        let next = Arc::clone(&next);
        sessions.push(tokio::spawn(async move {
            let dice = SplitMix::new(u64::try_from(session).unwrap());
            let mut transactions = Vec::new();
            while Instant::now() < until
                && transactions.len() < sized(150, TRANSACTIONS_MAX) / SESSIONS
            {
                transactions.push(transact(&talk, begin, &dice, &next).await);
            }
            transactions
        }));
    }
    let mut history = History::default();
    for session in sessions {
        history.transactions.extend(session.await.expect("the session does not panic"));
    }
    main.run("SET rotabase.consistency = 'strong'").await;
    for list in 0..LISTS {
        let name = format!("SELECT name FROM rotations WHERE id = '{}'", list_id(list));
        history.lists.push(values(&main.rows(&name).await));
    }
    for set in 0..SETS {
        let seen: BTreeSet<Value> =
            values(&main.rows(&read_set(set, 0)).await).into_iter().collect();
        history.sets.push(seen);
    }
    let committed = history.transactions.iter().filter(|it| it.end == End::Committed).count();
    let all = history.transactions.len();
    assert!(committed >= sized(15, COMMITTED_MIN), "{begin}: {committed} of {all} have committed");
    history
}

const LEVELS: [(&str, ForbiddenCycles); 3] = [
    ("BEGIN", ForbiddenCycles::Rows),
    ("BEGIN ISOLATION LEVEL REPEATABLE READ", ForbiddenCycles::OneAntiDependency),
    ("BEGIN ISOLATION LEVEL SERIALIZABLE", ForbiddenCycles::All),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn single_node_histories_satisfy_their_isolation_level() {
    for (begin, forbids) in LEVELS {
        let server = Server::start_sharded();
        let history = history_of(&[&server], begin).await;
        if let Err(why) = history.check(forbids) {
            panic!("{begin}: {why}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn cluster_histories_satisfy_their_isolation_level() {
    for (begin, forbids) in LEVELS {
        let cluster = Cluster::start_with_shards(3, 4);
        let servers = [cluster.node(1), cluster.node(2), cluster.node(3)];
        let history = history_of(&servers, begin).await;
        if let Err(why) = history.check(forbids) {
            panic!("{begin}: {why}");
        }
    }
}
