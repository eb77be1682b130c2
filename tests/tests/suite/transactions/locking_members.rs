//! `rotabase.concurrency = locking` in a cluster, and the warnings about features that are local to a member.

use rotabase_tests::client::TestClient;

use crate::suite::cluster::freshness::{fill_learners_disk, leader_and_learner};

/// The member receives no entries, so a statement that waits for the missed write times out.
#[tokio::test]
async fn queries_of_the_schedule_wait_for_the_writes_of_other_members() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(1).retry("CALL create_scenario('draft')");
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT FROM airports");
    fill_learners_disk(&mut cluster);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('HAM')");
    let connect = async || {
        let session = TestClient::to(cluster.node(2)).await;
        session.run("SET rotabase.concurrency = locking").await;
        session
    };

    for sql in [
        "SELECT FROM airports WHERE code = 'HAM'",
        "BEGIN; SELECT FROM schedule_violations",
        "BEGIN READ ONLY; DECLARE c CURSOR FOR SELECT FROM airports",
        "CREATE TEMP TABLE codes AS SELECT code FROM airports",
        "COPY ssim TO STDOUT",
        "SET rotabase.scenario = draft; SELECT FROM airports",
        "BEGIN; INSERT INTO airports (code) VALUES ('HAM')",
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
        "RESET rotabase.concurrency; SELECT FROM airports",
    ] {
        connect().await.run(sql).await;
    }
}

#[tokio::test]
async fn advisory_locks_and_notifications_warn_once_per_session() {
    let cluster = leader_and_learner(&[]);
    let session = TestClient::to(cluster.node(1)).await;
    session.run("LISTEN schedule_violations").await;
    assert_eq!(session.notices(), []);

    for (sql, remedy) in
        [("SELECT pg_advisory_xact_lock(1)", "FOR UPDATE"), ("LISTEN crew", "SUBSCRIBE")]
    {
        session.run(sql).await;
        let [warning] = &session.notices()[..] else { panic!("{sql} must warn once") };
        assert_eq!(warning.code().code(), "01000");
        assert!(warning.hint().unwrap().contains(remedy), "{warning}");

        session.run(sql).await;
        assert_eq!(session.notices(), []);
    }
}
