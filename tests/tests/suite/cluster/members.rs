//! Tests of multi-process clusters: statements on any node, kills under load, and membership changes.

use std::sync::Arc;
use std::time::Duration;

use rotabase_test_size::sized;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::verify;
use rotabase_tests::load::WriteLog;
use rotabase_tests::schedule::CONTENTS;
use rotabase_tests::server::DEADLINE;
use rotabase_tests::walk::{WalkthroughOutput, walk};
use rotabase_tests::{certificates, schedule};

#[test]
#[ignore = "slow"]
fn every_node_accepts_writes_and_returns_the_same_data() {
    let mut cluster = Cluster::start_with_shards(3, sized(4, 16));
    cluster.node(2).run(&schedule::insert_script(6, 6, 2));
    for node in 1..=3 {
        let name = format!("through {node}");
        let block = format!(
            "BEGIN; UPDATE rotations SET name = '{name}' WHERE name = 'R{node}'; \
             DELETE FROM legs WHERE rotation_id = (SELECT id FROM rotations WHERE name = '{name}'); COMMIT;"
        );
        cluster.node(node).run(&block);
    }
    let copied = "COPY airports (code) FROM STDIN;\nAAA\nBBB\n\\.\n";
    cluster.node(3).run(copied);
    let first = cluster.node(1).run(CONTENTS);
    assert!(first.contains("through 3") && first.contains("AAA"), "{first}");
    for node in 2..=3 {
        assert_eq!(cluster.node(node).run(CONTENTS), first);
    }
    let refused = cluster.node(2).psql("INSERT INTO airports (code) VALUES ('AAA');");
    assert!(refused.err.contains("already exists"), "{refused:?}");
    let nodes = "SELECT node, role, connected, this_node FROM rotabase.nodes ORDER BY node;";
    assert_eq!(cluster.node(2).run(nodes), "1|voter|t|f\n2|voter|t|t\n3|voter|t|f\n");
    for node in 1..=3 {
        cluster.stop(node);
        verify(&cluster.data(node));
    }
}

#[test]
fn roles_and_views_are_the_same_on_all_nodes() {
    let cluster = Cluster::start_with_shards(3, 3);
    cluster.node(2).run("CREATE ROLE planner LOGIN; GRANT SELECT ON legs TO planner;");
    cluster.node(3).run("CREATE VIEW names AS SELECT name FROM rotations;");
    for node in 1..=3 {
        eventually("the view and the role are there", || {
            let looked = cluster.node(node).psql(
                "SELECT has_table_privilege('planner', 'legs', 'SELECT'); SELECT count(*) \
                 FROM names;",
            );
            if looked.out == "t\n0\n" { Ok(()) } else { Err(format!("{looked:?}")) }
        });
    }
}

/// The time that a node waits for a new leader before it rejects a statement.
const TIMEOUT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn nodes_are_killed_under_load_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::start(3);
    let told = Arc::new(WriteLog::default());
    for victim in 1..=3 {
        let survivors: Vec<usize> = (1..=3).filter(|node| *node != victim).collect();
        let clients: Vec<_> =
            (0..6).map(|client: usize| told.client(cluster.node(survivors[client % 2]))).collect();
        told.wait_for_more(100).await;
        let _ = told.longest_gap();
        cluster.kill(victim);
        told.wait_for_more(300).await;
        let gap = told.longest_gap();
        cluster.restart(victim);
        told.wait_for_more(100).await;
        told.stop(clients).await;
        let (unknown, refused) = (told.unknown.len(), told.refused.len());
        println!("node {victim} killed: {gap:?} at most, {unknown} unknown, {refused} refused");
        // Failover takes about a second on an idle host. No write may be rejected before the timeout.
        let waited = gap >= TIMEOUT;
        assert!(refused == 0 || waited, "refused after {gap:?}: {:?}", told.reasons());
        assert!(gap < DEADLINE / 2, "writes stood still for {gap:?}");
    }
    cluster.wait_for_voters(&[1, 2, 3]);
    for node in 1..=3 {
        told.check(cluster.node(node));
    }
    assert_eq!(cluster.node(2).run(CONTENTS), cluster.node(1).run(CONTENTS));
    for node in 1..=3 {
        cluster.stop(node);
        verify(&cluster.data(node));
    }
}

#[test]
#[ignore = "slow"]
fn node_without_quorum_rejects_writes_and_serves_eventual_reads() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    cluster.node(3).run("INSERT INTO airports (code) VALUES ('FRA');");
    let eventual = ["-At", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];
    let count = "SET rotabase.consistency = eventual; SELECT count(*) FROM airports;";
    eventually("the row is there", || {
        let looked = cluster.node(3).psql_with(&eventual, count);
        if looked.out == "SET\n1\n" { Ok(()) } else { Err(format!("{looked:?}")) }
    });
    // The first session-consistent read after a start must contact the leaders, so run it while there is a quorum.
    let default = "SET rotabase.consistency = session; SELECT count(*) FROM airports;";
    assert_eq!(cluster.node(3).psql_with(&eventual, default).expect_success(), "SET\n1\n");
    cluster.kill(1);
    cluster.kill(2);
    assert_eq!(cluster.node(3).psql_with(&eventual, count).expect_success(), "SET\n1\n");
    let ahead = "SET rotabase.consistency = session; SET rotabase.read_after = '0:9000000000000000'; \
        SELECT count(*) FROM airports;";
    // Each read waits for a timeout, so they run at the same time.
    let survivor = cluster.node(3);
    let statements = ["SELECT count(*) FROM airports;", ahead];
    let errors = std::thread::scope(|scope| {
        statements
            .map(|sql| scope.spawn(move || survivor.psql_with(&eventual, sql).err))
            .map(|thread| thread.join().unwrap())
    });
    assert!(errors.iter().all(|error| error.contains("57P03")), "{errors:?}");
    assert!(errors[1].contains("cannot reach the data"), "{errors:?}");
    // By now the survivor has noticed the loss. An earlier write could enter its log, with an unknown outcome.
    let error = survivor.psql_with(&eventual, "INSERT INTO airports (code) VALUES ('MUC');").err;
    assert!(error.contains("57P03"), "{error}");
    cluster.restart(1);
    // On a busy host, the election may outlast a statement's timeout.
    cluster.node(3).retry("INSERT INTO airports (code) VALUES ('HAM');");
    let all = "SELECT code FROM airports ORDER BY code;";
    assert_eq!(cluster.node(1).run(all), "FRA\nHAM\n");
}

#[test]
#[ignore = "slow"]
fn single_node_grows_into_a_cluster_and_lost_node_is_replaced() {
    let mut alone = Cluster::alone();
    alone.node(1).run(&schedule::insert_script(4, 5, 1));
    alone.node(1).run("CREATE ROLE planner;");
    alone.stop(1);
    let mut cluster = alone;
    cluster.restart(1);
    cluster.add();
    cluster.add();
    cluster.wait_for_voters(&[1, 2, 3]);
    let roles = "SELECT count(*) FROM pg_roles WHERE rolname = 'planner';";
    assert_eq!(cluster.node(3).run(roles), "1\n");
    assert_eq!(cluster.node(3).run(CONTENTS), cluster.node(1).run(CONTENTS));
    // Node 2 loses its disk and is replaced by a new node.
    cluster.kill(2);
    cluster.node(3).run("INSERT INTO airports (code) VALUES ('ZZZ');");
    eventually("node 3 has lost node 2", || {
        let status = cluster.command(3, &["status"]).out;
        if status.matches(" connected ").count() == 2 { Ok(()) } else { Err(status) }
    });
    let mistaken = cluster.command(3, &["remove", "1"]);
    assert!(mistaken.err.contains("did you mean the unreachable node 2?"), "{mistaken:?}");
    let removed = cluster.command(3, &["remove", "2"]);
    assert!(removed.err.contains("too few for 3 voters per shard"), "{removed:?}");
    assert_eq!(removed.expect_success(), "done\n");
    cluster.add();
    cluster.node(4).wait_for_log("joined cluster");
    cluster.wait_for_voters(&[1, 3, 4]);
    assert_eq!(cluster.node(4).run(CONTENTS), cluster.node(1).run(CONTENTS));
    let moved = cluster.command(4, &["transfer-leader", "0", "4"]);
    moved.expect_success();
    eventually("node 4 leads shard 0", || {
        let shards = cluster.shards(1);
        if shards[0].0 == "4" { Ok(()) } else { Err(format!("{shards:?}")) }
    });
    cluster.command(1, &["voters", "1"]).expect_success();
    eventually("one votes", || {
        let shards = cluster.shards(3);
        let one = shards.iter().all(|(_, voters, _)| !voters.contains(','));
        if one { Ok(()) } else { Err(format!("{shards:?}")) }
    });
    let error = cluster.command(1, &["voters", "2"]);
    assert!(!error.success && error.err.contains("1, 3 or 5"), "{error:?}");
    cluster.node(4).run("INSERT INTO airports (code) VALUES ('YYY');");
    assert_eq!(cluster.node(3).run(CONTENTS), cluster.node(1).run(CONTENTS));
}

/// Runs the walkthrough in `docs/operations/clusters.md`.
#[test]
#[ignore = "slow"]
fn the_walk_through_works() {
    let WalkthroughOutput { printed, logs } =
        walk("docs/operations/clusters.md", "Run three nodes");
    assert!(printed.success, "{printed:?}\n{logs}");
    assert!(printed.out.contains("connected") && printed.out.contains("FRA"), "{printed:?}");
}

#[test]
#[ignore = "slow"]
fn peers_without_a_valid_certificate_are_rejected() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    certificates::make(directory.path(), "ours", "node");
    certificates::make(directory.path(), "others", "stranger");
    let file = |name: &str| directory.path().join(name).display().to_string();
    let settings = [
        format!("peer_certificate={}", file("node.crt")),
        format!("peer_key={}", file("node.key")),
        format!("peer_ca={}", file("ours.crt")),
    ];
    let arguments: Vec<&str> = settings.iter().flat_map(|it| ["--set", it]).collect();
    let shown_by = |cluster: &Cluster, names: [&str; 3]| {
        let toml = format!(
            "peer_certificate = \"{}\"\npeer_key = \"{}\"\npeer_ca = \"{}\"\n",
            file(names[0]),
            file(names[1]),
            file(names[2])
        );
        std::fs::create_dir_all(cluster.data(1)).expect("a directory");
        std::fs::write(cluster.data(1).join("rotabase.toml"), toml).expect("written");
    };
    let mut cluster = Cluster::start_with(0, &arguments);
    cluster.add();
    shown_by(&cluster, ["node.crt", "node.key", "ours.crt"]);
    cluster.add();
    cluster.add();
    cluster.wait_for_voters(&[1, 2, 3]);
    cluster.node(2).run("INSERT INTO airports (code) VALUES ('FRA');");
    assert_eq!(cluster.node(3).run("SELECT code FROM airports;"), "FRA\n");
    shown_by(&cluster, ["stranger.crt", "stranger.key", "ours.crt"]);
    let refused = cluster.command(1, &["status"]);
    assert!(!refused.success, "a certificate of another authority: {refused:?}");
    std::fs::write(cluster.data(1).join("rotabase.toml"), "").expect("written");
    let refused = cluster.command(1, &["status"]);
    assert!(!refused.success, "no certificate: {refused:?}");
}

/// A rolling upgrade waits for the restarted node's leaders, while its clients move to another node.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn restarted_node_keeps_leading_when_a_peer_becomes_busy() {
    let mut cluster = Cluster::start(3);
    cluster.stop(3);
    cluster.restart(3);
    cluster.wait_for_voters(&[1, 2, 3]);
    let log = Arc::new(WriteLog::default());
    let clients = (0..12).map(|_| log.client(cluster.node(1))).collect();
    log.wait_for_more(100).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let shards = cluster.shards(1);
    log.stop(clients).await;
    assert!(shards.iter().any(|(leader, ..)| leader == "3"), "{shards:?}");
}
