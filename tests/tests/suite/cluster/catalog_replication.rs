//! Tests that roles and views follow the consistency rules of rows, on cluster members and read replicas.

use std::fs;
use std::path::Path;

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::{init, rotabase, verify};
use rotabase_tests::server::Server;

/// Starts a cluster of one shard, without waiting for its voters to be placed.
fn members(count: usize) -> Cluster {
    let mut cluster = Cluster::start_with(0, &[]);
    init(&cluster.data(1), 1);
    for _ in 0..count {
        cluster.add();
    }
    cluster
}

fn replica_of(cluster: &Cluster, upstream: usize) -> Server {
    let arguments = ["--replica-of", &cluster.node(upstream).address()];
    Server::start_on(&cluster.directory().join("replica"), &arguments)
}

async fn can_log_in(server: &Server, role: &str) -> bool {
    let conninfo = format!("{} user={role}", server.conninfo());
    tokio_postgres::connect(&conninfo, tokio_postgres::NoTls).await.is_ok()
}

/// Returns a statement that creates a view whose definition has about `bytes` bytes.
fn long_view(name: &str, bytes: usize) -> String {
    format!("CREATE VIEW {name} AS SELECT '{}' AS text", "x".repeat(bytes))
}

fn directory_bytes(path: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(it) if it.is_dir() => directory_bytes(&entry.path()),
        found => found.map_or(0, |it| it.len()),
    };
    fs::read_dir(path).unwrap().flatten().map(size).sum()
}

#[tokio::test]
async fn strong_reads_and_tokens_see_the_latest_view() {
    let cluster = members(2);
    let replica = replica_of(&cluster, 2);
    let writer = TestClient::to(cluster.node(1)).await;
    let mut versions = 0..;
    for server in [cluster.node(2), &replica] {
        let (strong, by_token) = (TestClient::strong(server).await, TestClient::to(server).await);
        for version in versions.by_ref().take(8) {
            writer.run(&format!("CREATE OR REPLACE VIEW latest AS SELECT {version} AS n")).await;
            let token = writer.one("SHOW rotabase.position").await;
            by_token.run("SET rotabase.consistency = session").await;
            by_token.run(&format!("SET rotabase.read_after = '{token}'")).await;
            let reader = if version % 2 == 0 { &strong } else { &by_token };
            assert_eq!(reader.one("SELECT n FROM latest").await, version.to_string());
            assert_eq!(by_token.one("SHOW rotabase.position").await, token);
        }
    }
}

#[tokio::test]
async fn logins_and_privileges_follow_changes_on_another_node() {
    let cluster = members(1);
    let replica = replica_of(&cluster, 1);
    let writer = TestClient::to(cluster.node(1)).await;
    for _ in 0..3 {
        writer.run("CREATE ROLE clerk LOGIN").await;
        let clerk = TestClient::open(&format!("{} user=clerk", replica.conninfo())).await;
        clerk.run("SET rotabase.consistency = strong").await;
        writer.run("GRANT SELECT ON legs TO clerk").await;
        clerk.run("SELECT * FROM legs").await;
        writer.run("REVOKE SELECT ON legs FROM clerk").await;
        clerk.refused("SELECT * FROM legs", "42501").await;
        writer.run("DROP ROLE clerk").await;
        assert!(!can_log_in(&replica, "clerk").await);
    }
}

#[tokio::test]
async fn an_acknowledged_grant_or_revoke_applies_on_another_member_at_every_level() {
    let cluster = members(2);
    let writer = TestClient::to(cluster.node(1)).await;
    writer.run("CREATE ROLE clerk LOGIN").await;
    let clerk = TestClient::open(&format!("{} user=clerk", cluster.node(2).conninfo())).await;

    for level in ["strong", "session", "eventual"] {
        clerk.run(&format!("SET rotabase.consistency = {level}")).await;
        for statement in ["TABLE rotations", "INSERT INTO rotations DEFAULT VALUES"] {
            writer.run("GRANT SELECT, INSERT ON rotations TO clerk").await;
            clerk.run(statement).await;
            writer.run("REVOKE ALL ON rotations FROM clerk").await;
            clerk.refused(statement, "42501").await;
        }
    }
}

#[tokio::test]
async fn definitions_through_different_nodes_do_not_conflict() {
    let cluster = members(2);
    let clients = join_all([1, 2].map(|node| TestClient::strong(cluster.node(node)))).await;
    join_all(clients.iter().enumerate().map(|(node, client)| async move {
        for number in 0..10 {
            client.run(&format!("CREATE VIEW own_{node}_{number} AS SELECT 1 AS one")).await;
        }
    }))
    .await;
    for client in &clients {
        let count = "SELECT count(DISTINCT oid) FROM pg_class WHERE relname LIKE 'own%'";
        assert_eq!(client.one(count).await, "20");
    }
}

#[tokio::test]
async fn a_node_without_a_quorum_judges_no_definition_and_stays_reachable() {
    let mut cluster = members(2);
    cluster.node(2).run("CREATE ROLE clerk LOGIN");
    cluster.kill(1);
    cluster.kill(2);
    cluster.restart(2);
    let node = cluster.node(2);
    assert!(can_log_in(node, "clerk").await);
    let statements = ["CREATE ROLE clerk", "DROP VIEW IF EXISTS absent", "DROP VIEW absent"];
    join_all(statements.map(|sql| async move {
        let client = TestClient::to(node).await;
        client.run("SET rotabase.consistency = eventual").await;
        client.refused(sql, "57P03").await;
        assert_eq!(client.one("SELECT count(*) FROM legs").await, "0");
    }))
    .await;
}

#[tokio::test]
async fn a_failed_write_of_the_file_keeps_no_old_role_and_is_retried() {
    let mut cluster = members(1);
    cluster.node(1).run("CREATE ROLE leaver LOGIN");
    cluster.add();
    let replica = replica_of(&cluster, 1);
    let wait_for_file = |server: &Server, has_role: bool| {
        eventually("the file is current", || {
            let text = fs::read_to_string(server.data().join("catalog.json")).unwrap_or_default();
            if text.contains("leaver") == has_role { Ok(()) } else { Err(text) }
        });
    };
    let servers = [cluster.node(2), &replica];
    for server in servers {
        wait_for_file(server, true);
        fs::create_dir(server.data().join("catalog.new")).unwrap();
    }
    cluster.node(1).run("DROP ROLE leaver");
    for server in servers {
        assert_eq!(server.rows("SELECT count(*) FROM pg_roles WHERE rolname = 'leaver'"), "0");
        assert!(!can_log_in(server, "leaver").await);
        server.wait_for_log("could not save roles and views");
        fs::remove_dir(server.data().join("catalog.new")).unwrap();
        wait_for_file(server, false);
    }
}

#[tokio::test]
async fn recovery_keeps_the_changes_that_the_file_lacks() {
    let mut cluster = members(1);
    let data = cluster.data(1);
    cluster.node(1).run("CREATE ROLE leaver LOGIN; CREATE ROLE clerk LOGIN");
    let outdated = fs::read(data.join("catalog.json")).unwrap();
    cluster.node(1).run("DROP ROLE leaver");
    cluster.kill(1);
    fs::write(data.join("catalog.json"), outdated).unwrap();
    rotabase(&["recover", "--data", data.to_str().unwrap(), "--yes"]).expect_success();
    let recovered = Server::start_on(&data, &[]);
    assert!(can_log_in(&recovered, "clerk").await);
    assert!(!can_log_in(&recovered, "leaver").await);
}

#[test]
fn a_member_without_its_system_shard_starts_only_after_recovery() {
    let mut cluster = members(2);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA')");
    cluster.node(2).wait_for_output("SELECT code FROM airports", "FRA");
    for node in [2, 1] {
        cluster.kill(node);
        fs::remove_dir_all(cluster.data(node).join("cluster")).unwrap();
    }
    for node in [1, 2] {
        let started = Server::try_start_on(&cluster.data(node), &["--peer", cluster.peer(node)]);
        let refusal = started.unwrap_err();
        assert!(refusal.contains("cluster\" is missing"), "{refusal}");
    }
    let data = cluster.data(1);
    rotabase(&["recover", "--data", data.to_str().unwrap(), "--yes"]).expect_success();
    let recovered = Server::start_on(&data, &["--peer", cluster.peer(1)]);
    assert_eq!(recovered.rows("SELECT code FROM airports"), "FRA");
}

#[tokio::test]
async fn a_joined_or_restarted_node_admits_only_the_current_roles() {
    let mut cluster = members(1);
    cluster.node(1).run("CREATE ROLE chief LOGIN SUPERUSER; ALTER ROLE rotabase NOLOGIN");
    cluster.add();
    assert!(!can_log_in(cluster.node(2), "rotabase").await);
    let chief = TestClient::open(&format!("{} user=chief", cluster.node(2).conninfo())).await;
    chief.run("CREATE ROLE leaver LOGIN").await;
    cluster.kill(2);
    let chief = TestClient::open(&format!("{} user=chief", cluster.node(1).conninfo())).await;
    chief.run("DROP ROLE leaver").await;
    cluster.restart(2);
    assert!(!can_log_in(cluster.node(2), "leaver").await);
}

#[tokio::test]
async fn a_change_logs_only_its_own_objects() {
    const VIEW_BYTES: u16 = 60_000;
    let cluster = members(1);
    let client = TestClient::to(cluster.node(1)).await;
    client.run(&long_view("long", VIEW_BYTES.into())).await;
    let logged = || directory_bytes(&cluster.data(1).join("cluster"));
    let before = logged();
    for number in 0..20 {
        client.run(&format!("CREATE ROLE r{number}")).await;
    }
    let added = logged().saturating_sub(before);
    assert!(added < VIEW_BYTES.into(), "{added} bytes");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_catalog_beyond_the_size_of_an_event_becomes_a_cluster_and_grows() {
    let mut cluster = Cluster::alone();
    TestClient::to(cluster.node(1)).await.run(&long_view("first", 1_100_000)).await;
    cluster.stop(1);
    cluster.restart(1);
    cluster.add();
    TestClient::to(cluster.node(2)).await.run(&long_view("second", 1_100_000)).await;
    cluster.stop(1);
    verify(&cluster.data(1));
    fs::remove_file(cluster.data(1).join("catalog.json")).unwrap();
    cluster.restart(1);
    for node in [1, 2] {
        let lengths = "SELECT length(first.text), length(second.text) FROM first, second";
        cluster.node(node).wait_for_output(lengths, "1100000|1100000");
    }
}

#[tokio::test]
async fn an_ordinary_role_can_store_only_short_texts() {
    let server = Server::start();
    server.run("CREATE ROLE clerk LOGIN");
    let clerk = TestClient::open(&format!("{} user=clerk", server.conninfo())).await;
    let set = |name, bytes| format!("ALTER ROLE clerk SET my.{name} = '{}'", "x".repeat(bytes));
    clerk.run(&set("first", 5000)).await;
    clerk.refused(&set("second", 5000), "54000").await;
    server.run(&set("second", 9000));
    clerk.run(&set("first", 4000)).await;
    let (salt, key) = ("A".repeat(1000), "A".repeat(43));
    let password = format!("ALTER ROLE clerk PASSWORD 'SCRAM-SHA-256$4096:{salt}${key}=:{key}='");
    clerk.refused(&password, "54000").await;
}
