//! Tests changes of roles, grants and views from more sessions than a node has runtime workers.

use std::process::Command;

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::{DEADLINE, Server};
use tokio::time::timeout;

/// Opens `more` sessions than the server has workers.
async fn sessions(server: &Server, more: usize) -> Vec<TestClient> {
    let workers = std::thread::available_parallelism().unwrap().get().clamp(2, 64);
    join_all((0..workers + more).map(|_| TestClient::to(server))).await
}

/// Creates one role in each session at the same time, and returns the SQLSTATEs.
async fn create_roles(clients: &[TestClient]) -> Vec<String> {
    let attempts = clients.iter().enumerate().map(|(number, client)| async move {
        client.attempt(&format!("CREATE ROLE r{number}")).await
    });
    timeout(DEADLINE, join_all(attempts)).await.expect("every statement ends")
}

/// Creates a role and a view for it: in single statements, in a transaction, and in a transaction with a row.
async fn define(client: &TestClient, session: usize) {
    let with_row = "BEGIN; INSERT INTO rotations DEFAULT VALUES";
    for (kind, (begin, end)) in
        [("", ""), ("BEGIN", "COMMIT"), (with_row, "COMMIT")].into_iter().enumerate()
    {
        let name = format!("own_{session}_{kind}");
        let role = format!("CREATE ROLE {name}");
        let view = format!("CREATE VIEW {name} AS SELECT 1 AS one");
        let grant = format!("GRANT SELECT ON {name} TO {name}");
        client.run_all(&[begin, &role, &view, &grant, end]).await;
        assert_eq!(client.one(&format!("SELECT one FROM {name}")).await, "1");
    }
}

/// Runs [`define`] in many sessions of `server`, and checks the result on `observer`.
async fn define_concurrently(server: &Server, observer: &Server) {
    let clients = sessions(server, 4).await;
    let all = join_all(clients.iter().enumerate().map(|(number, it)| define(it, number)));
    timeout(DEADLINE, all).await.expect("the node does not freeze");
    let granted = "SELECT count(DISTINCT oid) FROM pg_class
        WHERE CASE WHEN relname LIKE 'own%' THEN has_table_privilege(relname, relname::text, 'SELECT') END";
    observer.wait_for_output(granted, &(3 * clients.len()).to_string());
}

#[tokio::test]
async fn concurrent_definitions_succeed_on_a_single_node() {
    let server = Server::start();
    define_concurrently(&server, &server).await;
}

#[tokio::test]
async fn concurrent_definitions_succeed_on_a_cluster_node() {
    // A cluster of one node replicates its catalog too, and cannot lose its leader on a loaded host.
    let mut cluster = Cluster::start_with_shards(1, 2);
    define_concurrently(cluster.node(1), cluster.node(1)).await;
    cluster.stop(1);
}

#[tokio::test]
#[ignore = "slow"]
async fn definitions_replicate_and_fail_in_time_without_a_quorum() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    define_concurrently(cluster.node(2), cluster.node(3)).await;
    // One timeout after the other would exceed the test's deadline.
    let clients = sessions(cluster.node(2), 20).await;
    cluster.kill(1);
    cluster.kill(3);
    for state in create_roles(&clients).await {
        assert!(["57P03", "08007"].contains(&state.as_str()), "{state}");
    }
    for _ in 0..clients.len() {
        let client = cluster.node(2).connect().await;
        tokio::spawn(async move { client.batch_execute("CREATE ROLE late").await });
    }
    wait_for_active(&clients[0], 3).await;
    cluster.stop(2);
}

async fn wait_for_active(client: &TestClient, count: usize) {
    let active = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query ~ '^(CREATE ROLE|GRANT|REVOKE)'";
    let waiting = async { while client.one(active).await.parse::<usize>().unwrap() < count {} };
    timeout(DEADLINE, waiting).await.expect("the node responds while definitions wait");
}

/// Blocks the next write of the catalog. Opening a named pipe waits for a reader, like a disk that does not respond.
fn stall_catalog(server: &Server) {
    let pipe = server.data().join("catalog.new");
    assert!(Command::new("mkfifo").arg(pipe).status().unwrap().success());
}

/// Ends [`stall_catalog`], and returns the pipe's reader. The blocked write fails.
fn resume_catalog(server: &Server) -> std::fs::File {
    let aside = server.data().join("pipe");
    std::fs::rename(server.data().join("catalog.new"), &aside).unwrap();
    std::fs::File::options().read(true).write(true).open(aside).unwrap()
}

#[tokio::test]
async fn a_stalled_write_of_the_catalog_delays_only_definitions() {
    let server = Server::start();
    let (clients, other) = (sessions(&server, 2).await, TestClient::to(&server).await);
    stall_catalog(&server);
    let meanwhile = async {
        wait_for_active(&other, clients.len()).await;
        other.run("INSERT INTO rotations DEFAULT VALUES").await;
        other.run("SET statement_timeout = 50").await;
        other.refused("CREATE ROLE impatient", "57014").await;
        resume_catalog(&server)
    };
    let (states, _reader) = tokio::join!(create_roles(&clients), meanwhile);
    // Only the write to the pipe fails.
    assert!(states.iter().filter(|state| *state != "00000").count() <= 1, "{states:?}");
}

#[tokio::test]
async fn statements_with_several_memberships_are_serial() {
    let server = Server::start();
    let clients = join_all((0..4).map(|_| TestClient::to(&server))).await;
    let observer = &clients[3];
    observer.run("CREATE ROLE a; CREATE ROLE b; CREATE ROLE planner; GRANT a TO planner").await;

    // Both statements see the same catalog, because they queue behind a stalled one.
    stall_catalog(&server);
    let (_, (revoked, granted, _reader)) =
        tokio::join!(clients[0].attempt("CREATE ROLE c"), async {
            wait_for_active(observer, 1).await;
            tokio::join!(
                clients[1].attempt("REVOKE a, b FROM planner"),
                clients[2].attempt("GRANT a, b TO planner"),
                async {
                    wait_for_active(observer, 3).await;
                    resume_catalog(&server)
                }
            )
        });

    assert!(revoked == "00000" || granted == "00000", "{revoked}, {granted}");
    let both_or_neither =
        "SELECT pg_has_role('planner', 'a', 'MEMBER') = pg_has_role('planner', 'b', 'MEMBER')";
    assert_eq!(observer.one(both_or_neither).await, "t");
}
