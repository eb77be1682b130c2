//! After one node has acknowledged a change of a time zone, no node derives a UTC offset from the former zone.

use futures::future::join_all;
use rotabase_tests::client::{TestClient, state};
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::{DEADLINE, Server};
use tokio::time::timeout;

use crate::suite::cluster::freshness::{fill_learners_disk, leader_and_learner};

const COLUMNS: &str = "carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time";

/// The id of the leg of flight 1.
const ID: &str = "00000000-0000-4000-8000-000000000001";

const ZONES: [(&str, &str); 2] = [("Asia/Tokyo", "540"), ("Europe/Berlin", "60")];

fn values(flight: u32) -> String {
    format!("'XX', {flight}, '2027-01-15', 'TZA', 'ZZZ', '2027-01-15 08:00Z', '2027-01-15 10:00Z'")
}

fn insert(flight: u32) -> String {
    format!("INSERT INTO legs ({COLUMNS}) VALUES ({})", values(flight))
}

fn set_zone(zone: &str) -> String {
    format!("UPDATE airports SET time_zone = '{zone}' WHERE code = 'TZA'")
}

fn start(learner_arguments: &[&str]) -> Cluster {
    let cluster = leader_and_learner(learner_arguments);
    cluster.node(1).run(&format!(
        "INSERT INTO airports (code, time_zone) VALUES ('TZA', 'UTC');
         INSERT INTO legs (id, {COLUMNS}) VALUES ('{ID}', {});",
        values(1)
    ));
    cluster
}

/// Returns each kind of statement that derives an offset, with the flight that it writes.
fn writes() -> Vec<(u32, String)> {
    let later = "departure_time = legs.departure_time + '1 minute'";
    let upsert = format!(
        "INSERT INTO legs (id, departure_utc_offset, arrival_utc_offset, {COLUMNS}) VALUES ('{ID}', 0, 0, {}) \
         ON CONFLICT (id) DO UPDATE SET {later}",
        values(1)
    );
    vec![
        (2, insert(2)),
        (3, format!("BEGIN; SELECT count(*) FROM legs; {}; COMMIT", insert(3))),
        (4, format!("WITH added AS ({} RETURNING id) SELECT * FROM added", insert(4))),
        (5, format!("COPY legs ({COLUMNS}) FROM STDIN (FORMAT csv)")),
        (1, format!("UPDATE legs SET {later} WHERE id = '{ID}'")),
        (1, upsert),
        (1, format!("CALL delay_leg('{ID}', '1 minute')")),
    ]
}

/// Opens a session that waits for no other data than the time zones.
async fn eventual_client(server: &Server) -> TestClient {
    let client = TestClient::to(server).await;
    client.run("SET rotabase.consistency = eventual").await;
    client
}

/// Runs one of [`writes`], and returns its SQLSTATE.
async fn attempt(client: &TestClient, flight: u32, sql: &str) -> String {
    if sql.starts_with("COPY") {
        return state(client.copy(sql, &values(flight).replace('\'', "").replace(", ", ",")).await);
    }
    client.attempt(sql).await
}

#[tokio::test]
async fn every_write_uses_the_zone_that_another_node_has_just_set() {
    let cluster = start(&[]);
    let (changer, writer) =
        (TestClient::strong(cluster.node(1)).await, eventual_client(cluster.node(2)).await);
    let inserts = (10..20).map(|flight| (flight, insert(flight)));
    for ((flight, sql), (zone, offset)) in inserts.chain(writes()).zip(ZONES.iter().cycle()) {
        changer.run(&set_zone(zone)).await;
        assert_eq!(attempt(&writer, flight, &sql).await, "00000", "{sql}");
        let stored =
            format!("SELECT departure_utc_offset FROM legs WHERE flight_number = {flight}");
        assert_eq!(changer.one(&stored).await, *offset, "{sql}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn node_that_cannot_receive_a_change_derives_no_offset() {
    let mut cluster = start(&[]);
    fill_learners_disk(&mut cluster);
    let writes = writes();
    let clients = join_all(writes.iter().map(|_| eventual_client(cluster.node(2)))).await;
    // Other missing writes do not matter.
    clients[0].run_all(&[&insert(10), &insert(11)]).await;
    cluster.node(1).run(&set_zone("Asia/Tokyo"));
    // A statement that repeated its wait of five seconds would be cancelled.
    join_all(clients.iter().map(|client| client.run("SET statement_timeout = '25s'"))).await;
    let attempts =
        clients.iter().zip(&writes).map(|(client, (flight, sql))| attempt(client, *flight, sql));
    let states = timeout(DEADLINE, join_all(attempts)).await.expect("no write waits indefinitely");
    assert_eq!(states, vec!["57P03"; writes.len()]);
    let with_offsets = format!(
        "INSERT INTO legs (departure_utc_offset, arrival_utc_offset, {COLUMNS}) VALUES (540, 0, {})",
        values(12)
    );
    clients[0].run(&with_offsets).await;
}

/// The node that stored the zone may have failed before it announced the change.
#[tokio::test]
async fn setting_the_same_zone_is_announced_unless_rolled_back() {
    let mut cluster = start(&[]);
    fill_learners_disk(&mut cluster);
    let (changer, writer) =
        (TestClient::to(cluster.node(1)).await, eventual_client(cluster.node(2)).await);
    changer.run_all(&["BEGIN", &set_zone("Asia/Tokyo"), "ROLLBACK", &insert(2)]).await;
    writer.run(&insert(3)).await;
    changer.run_all(&["BEGIN", &set_zone("UTC"), "COMMIT"]).await;
    writer.refused(&insert(4), "57P03").await;
}

#[tokio::test]
async fn skipping_an_airport_with_a_zone_is_announced() {
    let mut cluster = start(&[]);
    fill_learners_disk(&mut cluster);
    let writer = eventual_client(cluster.node(2)).await;
    cluster.node(1).run(&insert(2));

    // This is the retry of an INSERT that has committed, but failed with 08007.
    cluster.node(1).run(
        "INSERT INTO airports (code, time_zone) VALUES ('TZA', 'UTC') ON CONFLICT DO NOTHING;",
    );
    writer.refused(&insert(3), "57P03").await;
}

/// Changes the zone while node 2 is paused, and while it is stopped.
async fn assert_missed_changes_apply(mut cluster: Cluster) {
    let returning = |flight| format!("{} RETURNING departure_utc_offset", insert(flight));
    assert_eq!(cluster.node(2).retry(&returning(2)), "0\nINSERT 0 1\n");
    let writer = TestClient::to(cluster.node(2)).await;
    cluster.node(2).hold(true);
    // Without its connection, the node receives no notice when it resumes.
    cluster.stop(1);
    cluster.restart(1);
    cluster.node(1).retry(&set_zone("Asia/Tokyo"));
    let resume = async {
        // The INSERT is already waiting when the node resumes.
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        cluster.node(2).hold(false);
    };
    // In a transaction, the offset is derived without any request that the lost connection could fail.
    let sql = format!("BEGIN; {}; ROLLBACK", returning(3));
    let (offset, ()) = tokio::join!(writer.one(&sql), resume);
    assert_eq!(offset, "540");

    cluster.kill(2);
    cluster.node(1).run(&set_zone("Europe/Berlin"));
    cluster.restart(2);
    assert_eq!(cluster.node(2).retry(&returning(4)), "60\nINSERT 0 1\n");
}

#[tokio::test]
async fn full_node_uses_a_change_that_it_missed() {
    assert_missed_changes_apply(start(&[])).await;
}

#[tokio::test]
async fn write_node_uses_a_change_that_it_missed() {
    assert_missed_changes_apply(start(&["--node-type", "write"])).await;
}

#[tokio::test]
async fn restarted_node_derives_offsets_while_a_data_shard_has_no_leader() {
    let mut cluster = start(&[]);
    cluster.command(1, &["voters", "1"]).expect_success();
    eventually("node 2 is the only voter of a shard", || {
        let shards = cluster.shards(1);
        let has_moved = shards.iter().any(|(leader, voters, _)| leader == "2" && voters == "2");
        has_moved.then_some(()).ok_or_else(|| format!("{shards:?}"))
    });
    cluster.kill(2);
    cluster.stop(1);
    cluster.restart(1);
    let writer = eventual_client(cluster.node(1)).await;
    let sql = format!("BEGIN; {} RETURNING departure_utc_offset; ROLLBACK", insert(2));
    assert_eq!(writer.one(&sql).await, "0");
}
