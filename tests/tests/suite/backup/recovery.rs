//! `recover`, `restore` and `verify` on logs that hold only part of a transaction.

use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::command::{offline, rotabase};
use rotabase_tests::files::unpack;
use rotabase_tests::server::{Server, make_sharded};
use rotabase_tests::tool;

fn back_up(server: &Server, to: &str) {
    rotabase(&["backup", "--from", &server.conninfo(), "--to", to]).expect_success();
}

fn insert(name: &str) -> String {
    format!("INSERT INTO rotations (name) SELECT '{name}' FROM generate_series(1, 60);")
}

fn query(server: &Server, sql: &str) -> String {
    let script = format!("SET statement_timeout = '60s'; {sql}");
    server.psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], &script).expect_success()
}

const NAMES: &str = "SELECT name, count(*) FROM rotations GROUP BY 1 ORDER BY 1;";

/// Runs the script `before`, and returns a stopped cluster whose node 3 has only part of a later transaction.
pub(super) fn cluster_with_torn_member(before: &str) -> Cluster {
    // Nodes 1 and 2 each lead two shards as their only voter, and node 3 only copies them.
    let mut cluster = Cluster::start_with_shards(1, 4);
    cluster.command(1, &["voters", "1"]).expect_success();
    cluster.add();
    cluster.add();
    cluster.command(1, &["drain", "3"]).expect_success();
    eventually("nodes 1 and 2 share the shards", || {
        let shards = cluster.shards(1);
        let led = |node| {
            shards.iter().filter(|it| it.0 == node && it.1 == node && it.2.contains('3')).count()
        };
        (led("1") == 2 && led("2") == 2).then_some(()).ok_or(format!("{shards:?}"))
    });
    query(cluster.node(3), &format!("{before} {NAMES}"));
    cluster.stop(3);
    query(cluster.node(1), &insert("torn"));
    let independent = "INSERT INTO rotations (name) VALUES ('independent');";
    query(cluster.node(1), &independent.repeat(24));
    let ends = "SELECT last_index FROM rotabase.shards WHERE shard IN (@) ORDER BY shard;";
    let led = query(
        cluster.node(1),
        "SELECT string_agg(shard::text, ',') FROM rotabase.shards WHERE leader = 1;",
    );
    let ends = format!("SET rotabase.consistency = eventual; {}", ends.replace('@', &led));
    cluster.kill(2);
    cluster.restart(3);
    eventually("node 3 has the shards of node 1", || {
        let (has, wants) = (query(cluster.node(3), &ends), query(cluster.node(1), &ends));
        (has == wants).then_some(()).ok_or(has)
    });
    cluster.stop(3);
    cluster.kill(1);
    cluster
}

#[test]
#[ignore = "slow"]
fn recover_drops_and_reports_a_transaction_that_reached_only_some_shards() {
    let cluster = cluster_with_torn_member(&insert("before"));
    let data = cluster.data(3);
    offline(&["verify"], &data).expect_success();
    assert!(offline(&["recover"], &data).out.contains("with --yes: dropped transaction"));
    let report = offline(&["recover", "--yes"], &data).expect_success();
    assert_eq!(report.matches("dropped transaction").count(), 1, "{report}");
    offline(&["verify"], &data).expect_success();
    let usual = ["--peer", cluster.peer(3), "--join", cluster.peer(1)];
    let refused = Server::try_start_on(&data, &usual).expect_err("the node is no member");
    assert!(refused.contains("without --join") && refused.contains("only copy"), "{refused}");
    let recovered = Server::start_on(&data, &[]);
    let names = query(&recovered, &format!("{} {NAMES}", insert("later")));
    let lines: Vec<&str> = names.lines().collect();
    assert!(
        matches!(lines[..], ["before|60", kept, "later|60"] if kept.starts_with("independent|")),
        "{names}"
    );

    let (backup, restored) = (data.with_extension("backup"), data.with_extension("restored"));
    back_up(&recovered, backup.to_str().unwrap());
    offline(&["restore", "--from", backup.to_str().unwrap()], &restored).expect_success();
    assert_eq!(query(&Server::start_on(&restored, &[]), NAMES), names);
}

#[test]
fn torn_directory_and_backup_of_91ed30c_keep_all_later_writes() {
    let directory = tempfile::tempdir().unwrap();
    unpack("91ed30c/torn.tar.gz", directory.path());
    let path = |name: &str| directory.path().join(name);
    let verified = offline(&["verify"], &path("data"));
    assert!(!verified.success && verified.out.matches("is torn").count() == 2, "{verified:?}");
    let restored =
        offline(&["restore", "--from", path("backup").to_str().unwrap()], &path("restored"));
    assert!(!restored.success && restored.err.contains("not restored whole"), "{restored:?}");

    tool::run(Command::new("cp").arg("-a").arg(path("data")).arg(path("member")), "")
        .expect_success();
    let peer = format!("127.0.0.1:{}", free_port());
    for (name, arguments) in [("data", &[][..]), ("member", &["--peer", &peer]), ("restored", &[])]
    {
        let mut server = Server::start_on(&path(name), arguments);
        let report = if name == "restored" {
            restored.out.clone()
        } else {
            server.wait_for_log("kept part")
        };
        for effect in ["dropped transaction", "builds on a dropped", "kept part of transaction"] {
            assert!(report.contains(effect), "{effect} in {report}");
        }
        let rows = query(
            &server,
            "SELECT name, count(*), sum(legs) FROM rotations GROUP BY 1 ORDER BY 1;",
        );
        assert_eq!(rows, "before|60|0\nbuilt upon|24|1\nindependent|3|0\nlater|60|0\n");
        assert!(server.terminate().success());
        offline(&["verify"], &path(name)).expect_success();
    }
}

#[tokio::test]
async fn a_session_token_restores_the_earlier_writes_of_other_sessions() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let location = path("backup").to_str().unwrap().to_owned();
    make_sharded(&path("original"));
    let server = Server::start_on(&path("original"), &[]);

    let session = server.connect().await;
    session.batch_execute(&format!("CREATE ROLE anna; {}", insert("early"))).await.unwrap();
    query(&server, &"INSERT INTO rotations (name) VALUES ('other');".repeat(20));
    session.batch_execute("INSERT INTO rotations (name) VALUES ('last')").await.unwrap();
    let token: String = session.query_one("SHOW rotabase.position", &[]).await.unwrap().get(0);
    query(&server, &insert("later"));

    back_up(&server, &location);
    offline(&["restore", "--from", &location, "--until", &token], &path("new")).expect_success();
    assert_eq!(query(&Server::start_on(&path("new"), &[]), NAMES), "early|60\nlast|1\nother|20\n");
}

#[test]
fn restore_refuses_a_target_outside_the_backup() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let location = path("backup").to_str().unwrap().to_owned();
    let restore = |until: &str, name| {
        offline(&["restore", "--from", &location, "--until", until], &path(name))
    };
    let write = |server: &Server| {
        query(server, &format!("{} SHOW rotabase.position;", insert("r"))).trim().to_owned()
    };
    make_sharded(&path("original"));
    let original = Server::start_on(&path("original"), &[]);
    let first = write(&original);
    back_up(&original, &location);
    restore(&first, "fork").expect_success();
    let foreign = write(&Server::start_on(&path("fork"), &[]));
    for _ in 0..8 {
        write(&original);
    }
    back_up(&original, &location);
    for (until, cause) in [
        (&*foreign, "does not belong to the history"),
        ("0:1048575,99:5", "names shard 99"),
        ("2999-01-01 00:00Z", "ends before the requested time, at 20"),
    ] {
        let refused = restore(until, "refused");
        assert!(!refused.success && refused.err.contains(cause), "{until}: {refused:?}");
    }
}
