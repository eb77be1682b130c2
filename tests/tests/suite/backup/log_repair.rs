//! Which members a log repair waits for and copies from, and where it writes its copy.

use std::net::TcpStream;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::{command, tool};

use super::repairs::{LOADED, corrupt_at, insert, offline, retry};

const ROWS: &str = "2400\n";
const REPAIRING: &str = "repairing it from other nodes";
const REPAIRED: &str = "log repaired";
const WAITING: &str = "waiting for log entries";

/// Fills several blocks of the log with rotations, and waits until the `others` have them too.
fn load(cluster: &Cluster, prefix: &str, others: &[usize]) {
    retry(cluster.node(1), "SELECT count(*) FROM rotations;");
    cluster.node(1).run(&insert(prefix, 150).repeat(16));
    for other in others {
        retry(cluster.node(*other), LOADED);
    }
}

/// Returns three loaded nodes that are stopped.
fn stopped_cluster() -> Cluster {
    let mut cluster = Cluster::start_with_shards(3, 1);
    load(&cluster, "loaded", &[2, 3]);
    (1..=3).for_each(|node| cluster.stop(node));
    cluster
}

/// Corrupts a block in the middle of a stopped node's log, and returns its file.
fn corrupt(cluster: &Cluster, node: usize) -> PathBuf {
    corrupt_at(&cluster.data(node).join("log"), "log", 3)
}

/// Makes a node read its whole log, and waits until it has closed for the repair.
fn find_corruption(server: &Server) {
    server.psql("SET rotabase.consistency = eventual; SELECT sum(position) FROM events;");
    server.wait_for_log(REPAIRING);
}

/// Waits until a node has asked the stopped node `absent` twice, and so has heard all the others in between.
fn wait_for_a_round(cluster: &Cluster, node: usize, absent: usize) {
    let attempts = || {
        let log = cluster.node(node).log();
        log.lines().filter(|it| it.contains(WAITING) && it.contains(cluster.peer(absent))).count()
    };
    let before = attempts();
    eventually("the repair asks again", || {
        (attempts() >= before + 2).then_some(()).ok_or_else(|| cluster.node(node).log())
    });
}

/// Checks that the repaired log has exactly the loaded rotations.
fn assert_repaired(cluster: &mut Cluster, node: usize) {
    cluster.node(node).wait_for_log(REPAIRED);
    let logged =
        "SELECT count(*), count(*) FILTER (WHERE payload::text LIKE '%loaded%') FROM events;";
    assert_eq!(retry(cluster.node(node), logged), "2400|2400\n");

    cluster.stop(node);
    offline("verify", &cluster.data(node)).expect_success();
}

/// Repeats `rotabase cluster …` until it succeeds.
fn administer(cluster: &Cluster, node: usize, arguments: &[&str]) {
    eventually("the command succeeds", || {
        let printed = cluster.command(node, arguments);
        printed.success.then_some(()).ok_or(printed.err)
    });
}

fn copy_directory(from: &Path, to: &Path) {
    tool::run(Command::new("cp").arg("-a").arg(from).arg(to), "").expect_success();
}

#[test]
#[ignore = "slow"]
fn a_leader_repairs_its_log_while_a_lost_node_is_replaced() {
    let mut cluster = stopped_cluster();
    corrupt(&cluster, 1);
    cluster.restart(1);
    cluster.restart(2);
    administer(&cluster, 1, &["transfer-leader", "0", "1"]);

    // The catch-up of the new node finds the corruption.
    let new = cluster.add();
    cluster.node(1).wait_for_log(REPAIRED);
    assert_eq!(retry(cluster.node(new), LOADED), ROWS);
    assert_repaired(&mut cluster, 1);
}

#[test]
#[ignore = "slow"]
fn two_members_repair_their_logs_from_the_third() {
    let mut cluster = stopped_cluster();
    for node in [1, 2] {
        corrupt(&cluster, node);
        cluster.restart(node);
        find_corruption(cluster.node(node));
    }

    cluster.restart(3);
    assert_repaired(&mut cluster, 1);
    assert_repaired(&mut cluster, 2);
}

#[test]
#[ignore = "slow"]
fn a_lagging_member_does_not_end_a_repair() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.stop(2);
    load(&cluster, "loaded", &[3]);
    cluster.stop(3);
    cluster.stop(1);
    corrupt(&cluster, 1);
    cluster.restart(1);
    find_corruption(cluster.node(1));

    cluster.restart(2);
    wait_for_a_round(&cluster, 1, 3);

    cluster.restart(3);
    assert_repaired(&mut cluster, 1);
}

#[test]
#[ignore = "slow"]
fn a_repair_that_a_start_begins_answers_probes_and_stops_cleanly() {
    let cluster = stopped_cluster();
    let (data, http) = (cluster.data(1), format!("127.0.0.1:{}", free_port()));
    corrupt(&cluster, 1);
    // The start has to read the whole log, and so finds the corruption itself.
    assert!(!offline("rebuild", &data).success);
    std::fs::write(data.join("log/CORRUPT"), "").unwrap();

    let log = cluster.directory().join("server.log");
    let mut program = Command::new(binary());
    program.args(["start", "--listen", "127.0.0.1:0", "--http", &http, "--peer", cluster.peer(1)]);
    program.arg("--data").arg(&data).stderr(std::fs::File::create(&log).unwrap());
    let mut server = program.spawn().unwrap();
    let logged = || std::fs::read_to_string(&log).unwrap();

    let is_live = std::panic::catch_unwind(|| {
        eventually("the waiting repair accepts probes", || {
            let is_live = logged().contains(WAITING) && TcpStream::connect(&http).is_ok();
            is_live.then_some(()).ok_or_else(logged)
        });
    });
    tool::run(Command::new("kill").arg(server.id().to_string()), "").expect_success();
    assert!(server.wait().unwrap().success() && is_live.is_ok());
    assert!(!logged().contains("panic"), "{}", logged());
}

#[test]
fn a_sole_voter_keeps_the_entries_that_its_learner_lacks() {
    let mut cluster = Cluster::start_with_shards(1, 1);
    load(&cluster, "loaded", &[]);
    cluster.stop(1);
    let file = corrupt(&cluster, 1);
    cluster.restart(1);

    cluster.add();
    cluster.node(1).wait_for_log("which may be committed");
    assert!(file.exists());
}

#[test]
#[ignore = "slow"]
fn a_repair_copies_nothing_from_another_history() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    (1..=3).for_each(|node| cluster.stop(node));
    let snapshot = |cluster: &Cluster, node| cluster.data(node).with_extension("snapshot");
    (1..=2).for_each(|node| copy_directory(&cluster.data(node), &snapshot(&cluster, node)));

    // Node 2 keeps a history that the others do not have.
    (1..=2).for_each(|node| cluster.restart(node));
    load(&cluster, "other", &[2]);
    (1..=2).for_each(|node| cluster.stop(node));
    std::fs::remove_dir_all(cluster.data(1)).unwrap();
    std::fs::rename(snapshot(&cluster, 1), cluster.data(1)).unwrap();
    for node in [1, 3] {
        cluster.restart(node);
    }
    load(&cluster, "loaded", &[3]);
    for node in [1, 3] {
        cluster.stop(node);
    }

    corrupt(&cluster, 1);
    cluster.restart(1);
    find_corruption(cluster.node(1));
    cluster.restart(2);
    wait_for_a_round(&cluster, 1, 3);

    cluster.stop(2);
    cluster.restart(3);
    assert_repaired(&mut cluster, 1);
}

#[test]
#[ignore = "slow"]
fn a_repair_copies_nothing_from_another_cluster() {
    let mut cluster = stopped_cluster();
    corrupt(&cluster, 1);
    cluster.restart(1);
    find_corruption(cluster.node(1));

    let data = cluster.directory().join("foreign");
    command::init(&data, 1);
    let foreign = Server::start_on(&data, &["--peer", cluster.peer(2)]);
    retry(&foreign, &insert("foreign", 10).repeat(40));
    cluster.node(1).wait_for_log("belongs to another cluster");

    cluster.restart(3);
    assert_repaired(&mut cluster, 1);
}

#[test]
#[ignore = "slow"]
fn a_repair_of_the_end_waits_for_no_removed_member() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.add();
    administer(&cluster, 2, &["drain", "1"]);
    cluster.wait_for_voters(&[2, 3, 4]);
    cluster.add();
    retry(cluster.node(5), LOADED);

    // One entry fills the end of the log. A drained node adds none as it stops.
    retry(cluster.node(1), &(insert("loaded", 2400) + LOADED));
    cluster.stop(1);
    administer(&cluster, 2, &["remove", "5"]);
    cluster.kill(5);

    corrupt(&cluster, 1);
    std::fs::write(cluster.data(1).join("DAMAGED"), "").unwrap();
    cluster.restart(1);
    assert_repaired(&mut cluster, 1);
}

/// Moves the log of a stopped node out of its data directory, and returns the new path.
fn move_log(cluster: &Cluster, node: usize) -> PathBuf {
    let target = cluster.directory().join("disk/events.1");
    std::fs::create_dir(cluster.directory().join("disk")).unwrap();
    std::fs::rename(cluster.data(node).join("log"), &target).unwrap();
    target
}

#[test]
#[ignore = "slow"]
fn a_linked_log_stays_on_its_disk() {
    let mut cluster = stopped_cluster();
    corrupt(&cluster, 1);
    let (link, target) = (cluster.data(1).join("log"), move_log(&cluster, 1));
    symlink("../disk/events.1/", &link).unwrap();
    std::fs::set_permissions(&target, std::fs::Permissions::from_mode(0o700)).unwrap();
    std::fs::write(target.join("server.log"), "").unwrap();

    (1..=3).for_each(|node| cluster.restart(node));
    find_corruption(cluster.node(1));
    assert_repaired(&mut cluster, 1);
    assert_eq!(link.canonicalize().unwrap(), target.canonicalize().unwrap());
    assert_eq!(target.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert!(target.join("server.log").exists());

    // A crash between the two renames leaves the link without its target.
    std::fs::write(cluster.data(1).join("DAMAGED"), "").unwrap();
    std::fs::rename(&target, target.with_added_extension("rotabase-mended")).unwrap();
    std::fs::create_dir(target.with_added_extension("rotabase-damaged")).unwrap();
    std::fs::write(target.with_added_extension("rotabase-damaged").join("notes"), "").unwrap();
    cluster.restart(1);
    assert_repaired(&mut cluster, 1);
    assert!(link.is_symlink() && target.join("notes").exists());
    assert_eq!(std::fs::read_dir(cluster.directory().join("disk")).unwrap().count(), 1);

    std::fs::write(cluster.data(1).join("DAMAGED"), "").unwrap();
    std::fs::create_dir(target.join("archive")).unwrap();
    let Err(printed) = Server::try_start_on(&cluster.data(1), &["--peer", cluster.peer(1)]) else {
        panic!("the node has started");
    };
    assert!(printed.contains("contains") && target.join("archive").exists(), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn a_mounted_log_is_left_unchanged() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.stop(1);
    let (data, disk) = (cluster.data(1), move_log(&cluster, 1));
    std::fs::create_dir(data.join("log")).unwrap();
    std::fs::write(data.join("DAMAGED"), "").unwrap();

    let mut program = Command::new("unshare");
    program.args(["--mount", "sh", "-ec", r#"mount --bind "$0" "$1"; shift; exec "$@""#]);
    program.arg(&disk).arg(data.join("log")).arg(binary());
    let started = Server::try_launch(program, "127.0.0.1", 0, &data, &["--peer", cluster.peer(1)]);

    let Err(printed) = started else { panic!("the node has started") };
    assert!(
        printed.contains("is a mount point") && printed.contains("Replace the node"),
        "{printed}"
    );
    assert!(disk.join("CURRENT").exists() && !data.join("log.mended").exists());
}
