//! The default settings of a cluster member: it reads current rows, or fails, and refuses features that are local to it.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};

use crate::suite::cluster::freshness::{fill_learners_disk, leader_and_learner};

/// The member receives no entries, so a statement that waits for the missed write times out.
#[tokio::test]
async fn queries_of_the_schedule_wait_for_the_writes_of_other_members() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(1).retry("CALL create_scenario('draft')");
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT FROM airports");
    fill_learners_disk(&mut cluster);
    cluster.node(2).retry("SET rotabase.consistency = session; SELECT FROM airports");
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('HAM')");
    let connect = async || TestClient::to(cluster.node(2)).await;

    for sql in [
        "SELECT FROM airports WHERE code = 'HAM'",
        "BEGIN; SELECT FROM schedule_violations",
        "BEGIN READ ONLY; DECLARE c CURSOR FOR SELECT FROM airports",
        "CREATE TEMP TABLE codes AS SELECT code FROM airports",
        "COPY ssim TO STDOUT",
        "SET rotabase.scenario = draft; SELECT FROM airports",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM airports",
    ] {
        let session = connect().await;
        session.run("SET statement_timeout = '200ms'").await;
        let state = session.attempt(sql).await;
        assert!(["57014", "57P03"].contains(&state.as_str()), "{sql} returned {state}");
    }

    for sql in [
        "SELECT 1",
        "SELECT FROM rotabase.nodes, pg_stat_activity, pg_class",
        "SET rotabase.consistency = eventual; SELECT FROM airports",
        "SET rotabase.consistency = session; SELECT FROM airports",
    ] {
        connect().await.run(sql).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn one_client_that_rotates_over_the_members_loses_no_increment() {
    let cluster = Cluster::start_with_shards(3, 1);
    let pool = join_all([1, 2, 3].map(|node| TestClient::to(cluster.node(node)))).await;
    pool[0].run("INSERT INTO rotations (name) VALUES ('0')").await;

    let mut pool = pool.iter().cycle();
    for count in 0..60 {
        assert_eq!(pool.next().unwrap().one("SELECT name FROM rotations").await, count.to_string());
        pool.next().unwrap().run(&format!("UPDATE rotations SET name = '{}'", count + 1)).await;
    }
}

#[tokio::test]
async fn member_without_a_quorum_serves_only_statements_that_need_no_current_rows() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(2).retry("INSERT INTO airports (code) VALUES ('FRA'); TABLE airports");
    // This error reveals another write, whose position the node learns from the query's barrier.
    let early = TestClient::to(cluster.node(2)).await;
    early.refused("INSERT INTO airports (code) VALUES ('FRA')", "23505").await;
    early.run("TABLE airports").await;
    cluster.kill(1);
    let member = cluster.node(2);

    // The first INSERTs may still use the lease, and send no message.
    eventually("the lease has ended", || {
        let printed = member.psql("BEGIN; INSERT INTO rotations DEFAULT VALUES;");
        if printed.success { Err(printed.out) } else { Ok(()) }
    });

    let refusals = [
        "SELECT FROM airports",
        "BEGIN READ ONLY; SELECT FROM airports",
        "COPY airports TO STDOUT",
        "INSERT INTO airports (code) VALUES ('HAM')",
        "SET rotabase.consistency = session; SELECT FROM airports FOR UPDATE",
        "SET rotabase.consistency = session; DELETE FROM airports WHERE code = 'HAM'",
        "CREATE ROLE late",
    ];
    join_all(refusals.map(async |sql| TestClient::to(member).await.refused(sql, "57P03").await))
        .await;

    let session = TestClient::to(member).await;
    assert_eq!(session.one("BEGIN; SELECT 1; COMMIT").await, "1");
    assert_eq!(session.one("SELECT count(*) FROM rotabase.nodes").await, "2");
    for level in ["session", "eventual"] {
        session.run(&format!("SET rotabase.consistency = {level}")).await;
        assert_eq!(session.one("SELECT code FROM airports").await, "FRA");
    }
}

#[tokio::test]
async fn advisory_locks_and_notifications_are_refused() {
    let cluster = Cluster::start_with_shards(1, 1);
    let session = TestClient::to(cluster.node(1)).await;

    for (sql, remedy) in [
        ("SELECT pg_advisory_xact_lock(1)", "FOR UPDATE"),
        ("SELECT pg_try_advisory_lock(1)", "FOR UPDATE"),
        ("LISTEN crew", "SUBSCRIBE"),
        ("NOTIFY crew", "SUBSCRIBE"),
        ("SELECT pg_notify('crew', '')", "SUBSCRIBE"),
    ] {
        let error = session.refused(sql, "0A000").await;
        assert!(error.hint().unwrap().contains(remedy), "{error:?}");
    }

    let of_pools = ["UNLISTEN *", "SELECT pg_advisory_unlock_all()", "DISCARD ALL"];
    session.run("LISTEN schedule_violations").await;
    session.run_all(&of_pools).await;
}
