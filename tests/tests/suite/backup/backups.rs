//! Backups, point-in-time restores, and recovery from a surviving node.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::{back_up, restore, rotabase};
use rotabase_tests::load::WriteLog;
use rotabase_tests::server::{DEADLINE, Server, binary, make_sharded};
use rotabase_tests::tool;
use tempfile::TempDir;

/// Queries that dump the whole schedule, including its events.
const EVERYTHING: &str = "SELECT * FROM airports ORDER BY code; SELECT * FROM airplanes ORDER BY registration; \
    SELECT * FROM rotations ORDER BY id; SELECT * FROM legs ORDER BY id; \
    SELECT * FROM schedule_violations ORDER BY kind, leg_id, other_leg_id; \
    SELECT * FROM events ORDER BY shard, position;";

struct World(TempDir);

impl World {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Starts a server with several shards and some cross-shard transactions.
    fn server(&self) -> Server {
        let data = self.path("plan");
        make_sharded(&data);
        let server = Server::start_on(&data, &[]);
        server.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC'), ('HAM');");
        change(&server, "first");
        server
    }
}

/// Inserts rotations with legs in one cross-shard transaction, then renames them.
fn change(server: &Server, name: &str) {
    let script = format!(
        "BEGIN;
         INSERT INTO rotations (name) SELECT '{name} ' || n FROM generate_series(1, 8) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT id, 'XX', row_number() OVER (ORDER BY id), '2027-03-01', 'FRA', 'MUC', '2027-03-01 06:00Z', '2027-03-01 07:00Z'
         FROM rotations WHERE name LIKE '{name} %';
         COMMIT;
         UPDATE rotations SET name = name || ' changed' WHERE name LIKE '{name} %';"
    );
    server.run(&script);
}

/// Every relation matches its state at the target time, and events keep their positions and versions.
#[test]
fn point_in_time_restore_reproduces_past_state() {
    let world = World::new();
    let server = world.server();
    let backup = world.path("backup");
    back_up(&server, &backup).expect_success();
    let mut instants = Vec::new();
    for name in ["second", "third"] {
        change(&server, name);
        let instant = server.run("SELECT clock_timestamp();").trim().to_owned();
        instants.push((instant, server.run(EVERYTHING)));
        std::thread::sleep(Duration::from_millis(5));
        server.run("DELETE FROM rotations WHERE name LIKE 'first%';");
    }
    back_up(&server, &backup).expect_success();
    for (number, (instant, then)) in instants.iter().enumerate() {
        let data = world.path(&format!("restored{number}"));
        let printed = restore(&backup, &data, &["--until", instant]).expect_success();
        assert!(printed.contains("aggregate versions verified"), "{printed}");
        let restored = Server::start_on(&data, &[]);
        assert!(restored.run(EVERYTHING) == *then, "not as it was at {instant}");
        if number + 1 == instants.len() {
            // The restored database accepts writes, and can share a backup location with its origin.
            change(&restored, "after");
            let shared = world.path("shared");
            back_up(&server, &shared).expect_success();
            back_up(&restored, &shared).expect_success();
        }
    }
    let refused = restore(&backup, &world.path("restored0"), &[]);
    assert!(!refused.success && refused.err.contains("is not empty"), "{}", refused.err);
    let nowhere = world.path("nowhere");
    assert!(
        restore(&nowhere, &world.path("x"), &[]).err.contains("no backup") && !nowhere.exists()
    );
    let refused = restore(&backup, &world.path("x"), &["--until", "2100-01-01 00:00Z"]);
    assert!(!refused.success && refused.err.contains("ends before"), "{}", refused.err);
    for option in ["--until", "--latest-time"] {
        let error = restore(&backup, &world.path("x"), &[option, "2026-12-20 14:00:00.5"]).err;
        let has_remedy = error.contains("write '2026-12-20 14:00:00.5Z'");
        assert!(error.contains("has no time zone") && has_remedy, "{error}");
    }
}

/// Both verification and restore fail on a modified, truncated or missing file.
#[test]
fn missing_corrupt_or_foreign_backup_files_are_detected() {
    let world = World::new();
    let server = world.server();
    let backup = world.path("backup");
    back_up(&server, &backup).expect_success();
    let verify = || rotabase(&["backup", "--verify", "--to", backup.to_str().unwrap()]);
    verify().expect_success();
    let folder = std::fs::read_dir(&backup).unwrap().flatten().map(|entry| entry.path());
    let folder = folder.into_iter().find(|path| path.is_dir()).expect("that of the database");
    let files = std::fs::read_dir(folder).unwrap().flatten().map(|entry| entry.path());
    let file =
        files.into_iter().find(|path| path.extension().is_some_and(|it| it == "rows")).unwrap();
    let bytes = std::fs::read(&file).unwrap();
    let mut changed = bytes.clone();
    changed[bytes.len() / 2] ^= 1;
    for (what, wrong) in
        [("changed", Some(changed)), ("shortened", Some(bytes[1..].to_vec())), ("gone", None)]
    {
        match wrong {
            Some(wrong) => std::fs::write(&file, wrong).unwrap(),
            None => std::fs::remove_file(&file).unwrap(),
        }
        assert!(!verify().success, "{what}");
        assert!(!restore(&backup, &world.path("x"), &[]).success, "{what}");
        std::fs::write(&file, &bytes).unwrap();
    }
    verify().expect_success();
    let other = Server::start();
    let refused = back_up(&other, &backup);
    assert!(refused.err.contains("another database"), "{}", refused.err);
}

/// A continuous backup is killed repeatedly, and a node once. The final backup has every acknowledged write.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn continuous_backup_survives_being_killed_and_node_kills() {
    let world = World::new();
    let mut cluster = Cluster::start(3);
    let backup = world.path("backup");
    let told = Arc::new(WriteLog::default());
    let clients = vec![told.client(cluster.node(2)), told.client(cluster.node(3))];
    let ports = [1, 2, 3].map(|node| cluster.node(node).port.to_string()).join(",");
    let from = format!("host=127.0.0.1,127.0.0.1,127.0.0.1 port={ports} user=rotabase");
    let follow = || {
        let mut program = Command::new(binary());
        program.args(["backup", "--follow", "--from", &from, "--to"]).arg(&backup);
        program.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    };
    for round in 0..3 {
        let mut following = follow();
        tokio::time::sleep(Duration::from_millis(1500)).await;
        if round == 1 {
            cluster.kill(1);
            tokio::time::sleep(Duration::from_secs(2)).await;
            cluster.restart(1);
        }
        following.kill().unwrap();
        following.wait().unwrap();
    }
    told.stop(clients).await;
    let until = Instant::now() + DEADLINE;
    while !back_up(cluster.node(2), &backup).success {
        assert!(Instant::now() < until, "no backup");
    }
    restore(&backup, &world.path("restored"), &[]).expect_success();
    let restored = Server::start_on(&world.path("restored"), &[]);
    told.check(&restored);
}

/// A recovered database rejects members and replicas with the old cluster ID, and keeps serving.
#[test]
#[ignore = "slow"]
fn recovered_database_rejects_old_members_and_replicas() {
    let world = World::new();
    let mut cluster = Cluster::start(3);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA');");
    let replica = world.path("replica");
    drop(Server::start_on(&replica, &["--replica-of", &cluster.node(3).address()]));
    for node in 1..=3 {
        cluster.kill(node);
    }
    let survivor = cluster.data(3);
    let data = survivor.to_str().unwrap();
    assert!(!rotabase(&["recover", "--data", data]).success, "not without --yes");
    assert!(rotabase(&["promote", "--data", data, "--yes"]).err.contains("rotabase recover"));
    let report = rotabase(&["recover", "--data", data, "--yes"]).expect_success();
    assert!(report.contains(&format!("rotabase start --data {data} --peer ")), "{report}");
    assert!(!rotabase(&["recover", "--data", data, "--yes"]).success, "it is a database now");
    let peer = cluster.peer(3).to_owned();
    let mut recovered = Server::start_on(&survivor, &["--peer", &peer]);
    recovered.run("INSERT INTO airports (code) VALUES ('MUC');");
    cluster.restart(1);
    std::thread::sleep(Duration::from_secs(3));
    let codes = recovered.run("SELECT code FROM airports ORDER BY code;");
    assert_eq!(codes.split_whitespace().collect::<Vec<_>>(), ["FRA", "MUC"]);
    recovered.run("INSERT INTO airports (code) VALUES ('HAM');");
    // The old replica does not follow the recovered database, because the cluster ID differs.
    let mut old = Command::new(binary());
    old.args(["start", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--data"]).arg(&replica);
    old.args(["--replica-of", &recovered.address()]);
    let mut old = old.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let log = BufReader::new(old.stderr.take().unwrap());
    let refused =
        log.lines().map_while(Result::ok).find(|line| line.contains("could not replicate"));
    old.kill().unwrap();
    old.wait().unwrap();
    let refused = refused.expect("the replica logs the refusal");
    assert!(refused.contains("another cluster"), "{refused}");
    assert!(recovered.terminate().success());
}

/// Archived log entries are read transparently.
#[test]
#[ignore = "slow"]
fn archived_log_entries_remain_readable() {
    let world = World::new();
    let server = world.server();
    change(&server, "second");
    let everything = server.run(EVERYTHING);
    let data = server.data().to_owned();
    drop(server);
    let place = format!("log_archive={}", world.path("archive").display());
    let archiving = ["--set", &place, "--set", "log_keep=0 days"];
    let server = Server::start_on(&data, &archiving);
    eventually("something is archived", || {
        let bytes = server.run("SELECT bytes FROM rotabase.storage WHERE part = 'archive';");
        let bytes = bytes.trim().parse::<u64>().map_err(|_| bytes)?;
        if bytes > 0 { Ok(()) } else { Err("nothing yet".to_owned()) }
    });
    std::thread::sleep(Duration::from_secs(1));
    assert!(server.run(EVERYTHING) == everything);
    change(&server, "third");
    let everything = server.run(EVERYTHING);
    drop(server);
    let refused = Server::try_start_on(&data, &[]).expect_err("its rows are elsewhere");
    assert!(refused.contains("log_archive"), "{refused}");
    tool::run(
        Command::new(binary())
            .arg("verify")
            .arg("--data")
            .arg(&data)
            .env("ROTABASE_LOG_ARCHIVE", world.path("archive")),
        "",
    )
    .expect_success();
    let server = Server::start_on(&data, &archiving);
    assert!(server.run(EVERYTHING) == everything);
    let backup = world.path("backup");
    back_up(&server, &backup).expect_success();
    restore(&backup, &world.path("restored"), &[]).expect_success();
    assert!(Server::start_on(&world.path("restored"), &[]).run(EVERYTHING) == everything);
}

#[test]
fn promote_claims_no_completeness_for_a_replica_under_repair() {
    let (upstream, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let data = directory.path().join("replica");
    let replica = Server::start_on(&data, &["--replica-of", &upstream.address()]);
    eventually("the replica has caught up", || {
        let is_complete = data.join("complete.json").exists() && !data.join("SEEDING").exists();
        is_complete.then_some(()).ok_or_else(|| replica.log())
    });
    drop(replica);
    let report = || rotabase(&["promote", "--data", data.to_str().unwrap()]).out;
    assert!(report().contains("is complete"));
    std::fs::write(data.join("SEEDING"), "").unwrap();
    let report = report();
    assert!(report.contains("writes of any age") && !report.contains("is complete"), "{report}");
}
