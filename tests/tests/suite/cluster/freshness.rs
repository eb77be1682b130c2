//! A node that cannot prove that it is current reports this in every place that depends on it.

use std::process::Command;
use std::time::Duration;

use futures::TryStreamExt as _;
use rotabase_tests::client::{TestClient, sqlstate};
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::schedule::{leg, uuid};
use rotabase_tests::server::{DEADLINE, Server};
use rotabase_tests::{command, tool};
use tokio::time::timeout;

const LAG: &str = "rotabase_projection_lag_seconds";

/// Starts two nodes. Node 1 is the only voter, so a fault of node 2 causes no election.
pub(crate) fn leader_and_learner(learner_arguments: &[&str]) -> Cluster {
    let mut cluster = Cluster::start_with(0, &[]);
    command::init(&cluster.data(1), 2);
    cluster.add();
    cluster.add_with(learner_arguments);
    wait_for_status(cluster.node(2), "/readyz", "200");
    cluster
}

/// Restarts the learner with a full disk. It is current until the next write.
pub(crate) fn fill_learners_disk(cluster: &mut Cluster) {
    cluster.node(2).retry("SELECT count(*) FROM airports");
    cluster.stop(2);
    cluster.restart_with(2, &["--set", "disk_reserve=4611686018427387904"]);
    cluster.node(2).retry("SELECT count(*) FROM airports");
    wait_for_status(cluster.node(2), "/readyz?max_lag=2", "200");
}

fn wait_for_status(server: &Server, path: &str, wanted: &str) -> String {
    eventually(&format!("{path} returns {wanted}"), || {
        std::thread::sleep(Duration::from_millis(100));
        let (status, body) = server.http(path);
        if status.contains(wanted) { Ok(body) } else { Err(body) }
    })
}

/// Asserts that a subscription fails with 57P03 without any heartbeat.
async fn assert_gets_no_heartbeat(server: &Server, relation: &str) {
    let client = server.connect().await;
    let reading = async {
        let sql = format!("COPY (SUBSCRIBE TO {relation}) TO STDOUT");
        let mut rows = Box::pin(client.copy_out(&sql).await?);
        while let Some(row) = rows.try_next().await? {
            assert!(!String::from_utf8_lossy(&row).contains("heartbeat"), "{relation}: {row:?}");
        }
        Ok(())
    };
    assert_eq!(sqlstate(&reading.await.unwrap_err()), "57P03");
}

#[tokio::test]
#[ignore = "slow"]
async fn member_with_a_full_disk_reports_that_it_is_behind() {
    let mut cluster = leader_and_learner(&[]);
    fill_learners_disk(&mut cluster);
    let (leader, full) = (cluster.node(1), cluster.node(2));
    leader.run("INSERT INTO airports (code) VALUES ('FRA')");

    wait_for_status(full, "/readyz?max_lag=2", "503");
    assert!(full.metric(LAG) > 2.0 && full.metric("rotabase_projection_lag_entries") >= 1.0);
    let (session, strong) = (TestClient::to(full).await, TestClient::strong(full).await);
    session.run("SET rotabase.consistency = session").await;
    let lag = "SELECT max(lag) > '2 seconds', max(lag_events) FROM rotabase.projections";
    assert_eq!(session.one(lag).await, "t|1");
    let failures = async {
        tokio::join!(
            assert_gets_no_heartbeat(full, "events"),
            assert_gets_no_heartbeat(full, "leg_changes"),
            session.refused("SELECT * FROM airports FOR SYSTEM_TIME AS OF now()", "57P03"),
            strong.refused("SELECT * FROM airports", "57P03"),
        )
    };
    timeout(DEADLINE, failures).await.expect("no statement waits indefinitely");
    assert!(wait_for_status(full, "/readyz", "503").contains("its log receives no entries"));
    wait_for_status(leader, "/readyz?max_lag=2", "200");

    cluster.stop(2);
    cluster.restart(2);
    wait_for_status(cluster.node(2), "/readyz?max_lag=2", "200");
}

#[test]
fn clients_skip_a_member_with_a_full_disk_but_none_without_leaders() {
    let selected = |servers: &[&Server]| {
        let hosts = servers.iter().map(|it| it.address()).collect::<Vec<_>>().join(",");
        let url = format!("postgresql://rotabase@{hosts}/rotabase?target_session_attrs=read-write");
        let port = tool::run(Command::new("psql").args(["-XAt", &url]), "\\echo :PORT");
        port.expect_success().trim().parse::<u16>().unwrap()
    };

    let mut cluster = leader_and_learner(&[]);
    fill_learners_disk(&mut cluster);
    cluster.node(2).wait_for_output("SHOW transaction_read_only;", "on\n");
    assert_eq!(selected(&[cluster.node(2), cluster.node(1)]), cluster.node(1).port);

    cluster.kill(1);
    cluster.node(2).wait_for_output("SHOW transaction_read_only;", "off\n");
    wait_for_status(cluster.node(2), "/readyz", "503");
    assert_eq!(selected(&[cluster.node(2)]), cluster.node(2).port);
}

#[tokio::test]
async fn member_that_is_behind_rejects_no_insert_because_of_its_old_rows() {
    let mut cluster = leader_and_learner(&[]);
    let (id, airport) = (uuid(1), "INSERT INTO airports (code) VALUES ('FRA')");
    let in_rotation = leg(Some(&id), 1, 8, "FRA", "MUC");
    let with_id = in_rotation.replace("rotation_id", "id");
    cluster.node(1).run(&format!("{airport}; {with_id}"));
    fill_learners_disk(&mut cluster);
    let session = TestClient::to(cluster.node(2)).await;
    session.refused(&with_id, "23505").await;
    // After a refusal, the node's next read contacts the leaders. That would hide the old rows from the inserts below.
    session.run("SELECT * FROM legs").await;

    // The deletion of an airport makes later inserts of legs wait, so it comes last.
    for (change, insert) in [
        (format!("INSERT INTO rotations (id) VALUES ('{id}')"), format!("BEGIN; {in_rotation}")),
        ("DELETE FROM legs".to_owned(), with_id),
        ("DELETE FROM airports".to_owned(), format!("BEGIN; {airport}")),
    ] {
        cluster.node(1).run(&change);
        let session = TestClient::to(cluster.node(2)).await;
        session.run("SET statement_timeout = '500ms'").await;
        let state = session.attempt(&insert).await;
        assert!(["57014", "57P03"].contains(&state.as_str()), "{insert} returned {state}");
    }
}

#[test]
#[ignore = "slow"]
fn replicas_leave_or_report_an_upstream_that_is_behind() {
    let mut cluster = leader_and_learner(&[]);
    fill_learners_disk(&mut cluster);
    let (leader, full) = (cluster.node(1), cluster.node(2));
    let stranded = Server::start_with(&["--replica-of", &full.address()]);
    let upstreams = [&stranded, full, leader].map(Server::address).join(",");
    let chained = Server::start_with(&["--replica-of", &upstreams]);
    leader.run("INSERT INTO airports (code) VALUES ('FRA')");

    wait_for_status(&stranded, "/readyz?max_lag=2", "503");
    wait_for_status(&chained, "/readyz?max_lag=2", "503");
    wait_for_status(&chained, "/readyz?max_lag=2", "200");
    assert_eq!(
        chained.rows("SET rotabase.consistency = eventual;\nSELECT code FROM airports"),
        "FRA"
    );
    assert!(stranded.metric(LAG) > 5.0);
}

#[test]
fn lag_grows_without_a_leader_although_nothing_is_written() {
    let mut cluster = leader_and_learner(&[]);
    cluster.kill(1);
    std::thread::sleep(Duration::from_secs(1));
    assert!(cluster.node(2).metric(LAG) >= 1.0);
}

#[tokio::test]
#[ignore = "slow"]
async fn strong_reads_of_a_replica_leave_a_paused_upstream() {
    let cluster = leader_and_learner(&[]);
    let upstreams = format!("{},{}", cluster.node(2).address(), cluster.node(1).address());
    let data = cluster.directory().join("replica");
    let replica = Server::start_on(&data, &["--replica-of", &upstreams]);
    let (reader, count) = (TestClient::strong(&replica).await, "SELECT count(*) FROM airports");
    assert_eq!(reader.one(count).await, "0");
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA')");
    cluster.node(2).signal("-STOP");
    assert_eq!(reader.one(count).await, "1");
    cluster.node(2).signal("-CONT");
}

#[tokio::test]
async fn subscriptions_accept_a_token_that_covers_a_view() {
    let cluster = Cluster::start_with(0, &[]);
    let server = Server::start_on(&cluster.data(1), &[]);
    let writer = TestClient::to(&server).await;
    for (change, next) in
        [("CREATE VIEW one AS SELECT 1", "FRA"), ("CREATE VIEW two AS SELECT 2", "MUC")]
    {
        writer.run(change).await;
        let token = writer.one("SHOW rotabase.position").await;
        assert!(token.contains("65535:"), "{token}");
        writer.run(&format!("INSERT INTO airports (code) VALUES ('{next}')")).await;
        let client = server.connect().await;
        let sql = format!("COPY (SUBSCRIBE TO events AFTER '{token}') TO STDOUT");
        let mut rows = Box::pin(client.copy_out(&sql).await.unwrap());
        let row = rows.try_next().await.unwrap().unwrap();
        assert!(String::from_utf8_lossy(&row).contains(next), "{row:?}");
    }
}

#[tokio::test]
async fn upsert_and_row_lock_report_no_error_from_a_replaced_row() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(1).run("INSERT INTO airports (code, revision) VALUES ('AAA', 0)");
    TestClient::strong(cluster.node(2)).await.run("SELECT * FROM airports").await;
    fill_learners_disk(&mut cluster);
    let (writer, locker) =
        (TestClient::to(cluster.node(2)).await, TestClient::to(cluster.node(2)).await);
    cluster.node(1).run("UPDATE airports SET revision = 1");
    let upsert = "INSERT INTO airports (code) VALUES ('AAA') \
                  ON CONFLICT (code) DO UPDATE SET revision = 2 / airports.revision";
    let lock = "BEGIN; SELECT 2 / revision FROM airports WHERE code = 'AAA' FOR UPDATE";
    let (upserted, selected) = tokio::join!(writer.attempt(upsert), locker.attempt(lock));
    assert_eq!([upserted, selected], ["57P03"; 2]);
}
