//! Read replicas whose upstream is slow, silent, full or rolled back.

use std::collections::BTreeSet;

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::server::{DEADLINE, Server};
use rotabase_tests::{command, files};

const COUNT: &str = "SELECT count(*) FROM airports";
const INSERT: &str = "INSERT INTO airports (code) VALUES ('FRA')";

fn replica_of(upstream: &Server) -> Server {
    Server::start_with(&["--replica-of", &upstream.address()])
}

async fn wait_until(client: &TestClient, query: &str) {
    let waiting = async { while client.one(query).await != "t" {} };
    tokio::time::timeout(DEADLINE, waiting).await.expect(query);
}

/// Waits until a replica has an upstream, and returns its port.
fn upstream_port(replica: &Server) -> u16 {
    eventually("the replica has an upstream", || {
        let port = replica.rows(
            "SET rotabase.consistency = eventual;\nSELECT sender_port FROM pg_stat_wal_receiver",
        );
        port.parse().map_err(|_| port)
    })
}

#[tokio::test]
async fn waiting_reads_share_a_barrier_and_cancelled_ones_keep_its_connection() {
    const CLIENTS: usize = 16;
    let primary = Server::start_with(&["--set", "session_defaults={ log_statement = \"all\" }"]);
    primary.run(&format!("CREATE ROLE anna; {INSERT}"));
    let replica = replica_of(&primary);
    let readers = join_all((0..CLIENTS).map(|_| TestClient::strong(&replica))).await;
    let (observer, impatient) =
        (TestClient::to(&replica).await, TestClient::strong(&replica).await);
    impatient.run_all(&[COUNT, "SET statement_timeout = 50"]).await;

    let logged = |mark: &str| {
        primary.run(&format!("SELECT '{mark}'"));
        let log = primary.wait_for_log(mark);
        ["SHOW rotabase.catalog_barrier", "SUBSCRIBE"].map(|it| log.matches(it).count())
    };
    let [barriers_before, streams_before] = logged("first mark");

    primary.hold(true);
    impatient.refused(COUNT, "57014").await;
    let resuming = async {
        let all_wait =
            format!("SELECT count(*) > {CLIENTS} FROM pg_stat_activity WHERE state = 'active'");
        wait_until(&observer, &all_wait).await;
        primary.hold(false);
    };
    let (counts, ()) = tokio::join!(join_all(readers.iter().map(|it| it.one(COUNT))), resuming);
    assert_eq!(counts, ["1"; CLIENTS]);

    let [barriers, streams] = logged("second mark");
    assert!(
        (1..CLIENTS / 2).contains(&(barriers - barriers_before)),
        "{barriers_before} to {barriers}"
    );
    assert_eq!(streams, streams_before, "a new connection would have checked the cluster ID");
}

#[test]
fn a_strong_query_requests_both_barriers_before_it_is_bound() {
    let primary = Server::start_with(&["--set", "session_defaults={ log_statement = \"all\" }"]);
    primary.run("CREATE ROLE anna");
    let replica = replica_of(&primary);

    assert!(replica.psql("SELECT * FROM missing").err.contains("does not exist"));
    assert_eq!(replica.run(COUNT), "0\n");

    primary.run("SELECT 'end mark'");
    let log = primary.wait_for_log("end mark");
    assert_eq!(log.matches("SHOW rotabase.barrier").count(), 2, "one for each query: {log}");
}

#[tokio::test]
async fn concurrent_strong_reads_see_the_writes_before_them() {
    let primary = Server::start_sharded();
    let replica = replica_of(&primary);

    let write_and_read = async |client: u32| {
        let (writer, reader) = (TestClient::to(&primary).await, TestClient::strong(&replica).await);
        for round in 0..15 {
            let name = format!("'{client}.{round}'");
            writer.run(&format!("INSERT INTO rotations (name) VALUES ({name})")).await;
            assert_eq!(
                reader.one(&format!("SELECT count(*) FROM rotations WHERE name = {name}")).await,
                "1"
            );
        }
    };
    join_all((0..6).map(|client| write_and_read(client + 1))).await;
}

#[tokio::test]
async fn only_strong_reports_wait_for_a_silent_upstream() {
    let primary = Server::start_sharded();
    primary.run(INSERT);
    let replica = replica_of(&primary);
    let (session, strong) = (TestClient::to(&replica).await, TestClient::strong(&replica).await);

    primary.hold(true);
    replica.wait_for_log("lost the connection to the upstream");
    for client in [&session, &strong] {
        // An attempt to connect takes longer.
        client
            .run_all(&["SET statement_timeout = '4s'", "BEGIN ISOLATION LEVEL REPEATABLE READ"])
            .await;
    }

    assert_eq!(session.one(COUNT).await, "1");
    let state = strong.attempt(COUNT).await;
    assert!(["57014", "57P03"].contains(&state.as_str()), "{state}");
}

#[tokio::test]
#[ignore = "slow"]
async fn replayed_writes_are_readable() {
    for primary in [Server::start(), Server::start_sharded()] {
        // A smaller UPDATE is applied before the next query arrives.
        primary.run(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
             arrival_airport, departure_time, arrival_time) SELECT 'LH', g, '2026-01-01', 'FRA', \
             'MUC', '2026-01-01 08:00Z', '2026-01-01 09:00Z' FROM generate_series(1, 5000) g",
        );
        let replica = replica_of(&primary);
        let (writer, reader) = (TestClient::to(&primary).await, TestClient::to(&replica).await);

        for revision in 2..4 {
            writer.run("UPDATE legs SET arrival_time = arrival_time - interval '1 minute'").await;
            let written = writer.one("SELECT pg_current_wal_lsn()").await;
            wait_until(&reader, &format!("SELECT pg_last_wal_replay_lsn() >= '{written}'")).await;
            assert_eq!(reader.one("SELECT min(revision) FROM legs").await, revision.to_string());
        }
    }
}

#[test]
fn a_disk_snapshot_with_equally_many_entries_is_another_history() {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let path = |name: &str| directory.path().join(name);
    let start = |name: &str| Server::try_start_at(port, &path(name), &[]).unwrap();
    assert!(start("primary").terminate().success());
    files::copy_directory(&path("primary"), &path("snapshot"));

    // Both logs end with the same entry, which the next start appends.
    for (name, code) in [("primary", "FRA"), ("snapshot", "MUC")] {
        let mut server = start(name);
        server.run(&INSERT.replace("FRA", code));
        assert!(server.terminate().success());
    }
    let mut primary = start("primary");
    let replica = replica_of(&primary);
    assert_eq!(replica.run("SELECT code FROM airports"), "FRA\n");

    primary.kill();
    let _snapshot = start("snapshot");
    let read = replica.psql("SELECT code FROM airports");
    assert!(read.err.contains("cannot determine the latest position"), "{read:?}");
    replica.wait_for_log("differs between the upstream and this replica");
}

#[test]
fn a_silent_upstream_is_left_if_another_responds() {
    let primary = Server::start();
    let relay = replica_of(&primary);
    let replica =
        Server::start_with(&["--replica-of", &[&relay, &primary].map(Server::address).join(",")]);
    assert_eq!(upstream_port(&replica), relay.port, "only members are shuffled");

    relay.hold(true);
    primary.run(INSERT);
    assert_eq!(replica.run(COUNT), "1\n");
    replica.wait_for_log("has sent nothing for 3 seconds");
}

#[test]
fn a_restarted_replica_tries_a_silent_upstream_last() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let start = |upstreams: &str| Server::start_on(directory.path(), &["--replica-of", upstreams]);
    assert!(start(&primary.address()).terminate().success());

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let replica = start(&format!("{},{}", silent.local_addr().unwrap(), primary.address()));
    let log = replica.wait_for_log("replicating from the upstream");
    assert!(!log.contains("could not replicate"), "{log}");
}

#[test]
#[ignore = "slow"]
fn replicas_spread_over_the_members() {
    let cluster = Cluster::start_with_shards(3, 2);
    cluster.node(1).retry(&format!("{INSERT}, ('MUC'), ('HAM') ON CONFLICT DO NOTHING"));
    let written = cluster.node(1).rows("SELECT pg_current_wal_lsn()");
    let members = [1, 2, 3].map(|number| cluster.node(number).address()).join(",");

    let mut chosen = BTreeSet::new();
    let has_spread = (0..20).any(|_| {
        let replica = Server::start_with(&["--replica-of", &members]);
        replica.wait_for_output(&format!("SELECT pg_last_wal_replay_lsn() >= '{written}'"), "t\n");
        chosen.insert(upstream_port(&replica));
        chosen.len() > 1
    });
    assert!(has_spread);
}

#[tokio::test]
async fn limits_for_applications_do_not_affect_replicas_and_backups() {
    let primary = Server::start_with(&[
        "--set=connections_max=1",
        "--set=connections_reserved=0",
        "--set=session_defaults={ statement_timeout = 1, idle_session_timeout = 1 }",
    ]);
    let options = "options='-c statement_timeout=0 -c idle_session_timeout=0'";
    let pool = TestClient::open(&format!("{} {options}", primary.conninfo())).await;
    pool.run_all(&["CREATE ROLE anna LOGIN PASSWORD 'secret'", INSERT]).await;

    let (replica, directory) = (replica_of(&primary), tempfile::tempdir().unwrap());
    command::back_up(&primary, &directory.path().join("backup")).expect_success();
    assert_eq!(replica.run(COUNT), "1\n");
    assert!(!replica.log().contains("lost the connection"), "{}", replica.log());

    let named = format!(
        "{} user=anna password=secret application_name='rotabase replica'",
        primary.conninfo()
    );
    let error = tokio_postgres::connect(&named, tokio_postgres::NoTls).await.err().unwrap();
    assert_eq!(error.code().unwrap().code(), "53300", "the role lacks REPLICATION");
}

#[test]
fn a_starting_replica_logs_its_progress_or_a_wrong_password() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    primary.run(&format!("CREATE ROLE copier LOGIN REPLICATION PASSWORD 'right'; {INSERT}"));
    let start = |password: &str| {
        let arguments = [
            "--replica-of",
            &primary.address(),
            "--replica-user=copier",
            "--replica-password",
            password,
        ];
        Server::start_on(directory.path(), &arguments)
    };

    let mut replica = start("right");
    let log = replica.wait_for_log("replica has caught up");
    assert!(log.contains("replica is catching up") && log.contains("upstream_entries"), "{log}");
    assert!(replica.terminate().success());

    let replica = start("wrong");
    let log = replica.wait_for_log("ROTABASE_REPLICA_PASSWORD");
    assert!(log.lines().any(|it| it.contains("ERROR") && it.contains("28P01")), "{log}");
    assert_eq!(replica.rows(&format!("SET rotabase.consistency = session;\n{COUNT}")), "1");
}

#[test]
fn replicas_that_list_each_other_form_no_ring() {
    let (directory, ports) = (tempfile::tempdir().unwrap(), [(); 3].map(|()| free_port()));
    let start = |number: usize, arguments: &[&str]| {
        Server::try_start_at(ports[number], &directory.path().join(number.to_string()), arguments)
            .unwrap()
    };
    let mut primary = start(0, &[]);
    let replicas = [(1, 2), (2, 1)].map(|(own, other)| {
        start(own, &["--replica-of", &format!("{},127.0.0.1:{}", primary.address(), ports[other])])
    });

    primary.kill();
    eventually("a replica refuses the other", || {
        let logs = replicas.each_ref().map(Server::log).concat();
        logs.contains("receives its log from this replica").then_some(()).ok_or(logs)
    });

    let primary = start(0, &[]);
    primary.run(INSERT);
    for replica in &replicas {
        replica.wait_for_output(COUNT, "1\n");
    }
}
