//! The defaults of members and replicas, and the features that only a single node supports.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

use super::freshness::leader_and_learner;

/// The statements whose effect would stay on one node, each with the alternative that its hint names.
const LOCAL_STATEMENTS: [(&str, &str); 9] = [
    ("SELECT pg_advisory_lock(1)", "FOR UPDATE"),
    ("SELECT pg_advisory_lock_shared(1, 2)", "idempotency"),
    ("SELECT pg_try_advisory_lock(1)", "FOR UPDATE"),
    ("SELECT pg_advisory_xact_lock(1)", "FOR UPDATE"),
    ("SELECT pg_try_advisory_xact_lock_shared(1)", "FOR UPDATE"),
    ("SELECT pg_advisory_lock(n) FROM generate_series(1, 2) n", "FOR UPDATE"),
    ("LISTEN crew", "SUBSCRIBE"),
    ("NOTIFY crew", "SUBSCRIBE"),
    ("SELECT pg_notify('crew', 'late')", "SUBSCRIBE"),
];

/// Connection pools send most of these when they reset a session.
const ACCEPTED_STATEMENTS: [&str; 7] = [
    "LISTEN schedule_violations",
    "UNLISTEN crew",
    "UNLISTEN *",
    "SELECT pg_advisory_unlock(1)",
    "SELECT pg_advisory_unlock_shared(1)",
    "SELECT pg_advisory_unlock_all()",
    "DISCARD ALL",
];

#[tokio::test]
async fn members_and_replicas_reject_advisory_locks_and_channels() {
    let cluster = leader_and_learner(&[]);
    let replica = Server::start_with(&["--replica-of", &cluster.node(1).address()]);

    for (server, consistency) in
        [(cluster.node(1), "strong"), (cluster.node(2), "strong"), (&replica, "session")]
    {
        let client = TestClient::to(server).await;
        for (sql, alternative) in LOCAL_STATEMENTS {
            let error = client.refused(sql, "0A000").await;
            assert!(error.hint().is_some_and(|it| it.contains(alternative)), "{sql}: {error:?}");
        }
        client.run_all(&ACCEPTED_STATEMENTS).await;
        assert_eq!(client.one("SHOW rotabase.consistency").await, consistency);
    }
}

#[tokio::test]
async fn a_member_without_a_quorum_serves_only_the_statements_that_need_no_current_rows() {
    let mut cluster = leader_and_learner(&[]);
    let client = TestClient::to(cluster.node(2)).await;
    client.run_all(&["INSERT INTO airports (code) VALUES ('FRA')", "TABLE airports"]).await;
    cluster.kill(1);

    let learner = cluster.node(2);
    let queries = [
        "TABLE airports",
        "BEGIN READ ONLY; TABLE airports",
        "BEGIN; DECLARE c CURSOR FOR TABLE airports; FETCH c",
        "COPY airports TO STDOUT",
    ];
    futures::future::join_all(queries.map(|sql| async move {
        TestClient::to(learner).await.refused(sql, "57P03").await;
    }))
    .await;

    client.run_all(&["SELECT 1", "TABLE rotabase.nodes", "TABLE pg_roles"]).await;
    for level in ["session", "eventual"] {
        client.run(&format!("SET rotabase.consistency = {level}")).await;
        assert_eq!(client.one("SELECT code FROM airports").await, "FRA");
    }
}
