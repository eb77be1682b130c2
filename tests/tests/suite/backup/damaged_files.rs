//! Tests the detection and repair of corrupt log and projection files.

use std::path::{Path, PathBuf};

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::verify;
use rotabase_tests::schedule;
use rotabase_tests::server::Server;

/// Returns the SST files in a directory, largest first.
fn tables(directory: &Path) -> Vec<PathBuf> {
    let files = std::fs::read_dir(directory).expect("it is there").map(|it| it.expect("a file"));
    let mut tables: Vec<PathBuf> = files
        .map(|file| file.path())
        .filter(|it| it.extension().is_some_and(|it| it == "sst"))
        .collect();
    tables.sort_by_key(|path| std::cmp::Reverse(path.metadata().expect("a file").len()));
    tables
}

/// Corrupts one byte per kilobyte in the first half of a file, which holds data blocks.
fn corruption(path: &Path) {
    let mut bytes = std::fs::read(path).expect("a file");
    let half = bytes.len() / 2;
    bytes[..half].iter_mut().step_by(1024).for_each(|byte| *byte ^= 0x20);
    std::fs::write(path, bytes).expect("a file");
}

/// Corrupts one byte in the middle of a file. Startup reads only both ends, so it does not notice.
fn damage_middle(path: &Path) {
    let mut bytes = std::fs::read(path).expect("a file");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x20;
    std::fs::write(path, bytes).expect("a file");
}

/// A statement whose log entry fills a whole SST block.
const INSERT_MUCH: &str = "INSERT INTO rotations (id, name) \
    SELECT gen_random_uuid(), 'R' || n FROM generate_series(1, 1000) AS n;";

const EVENTS: &str = "SELECT count(*), sum(position) FROM events;";

fn is_healthy(server: &Server) -> Result<(), String> {
    let (status, body) = server.http("/healthz");
    if status.contains("200") { Ok(()) } else { Err(body) }
}

#[test]
#[ignore = "slow"]
fn corrupt_log_is_repaired_from_other_members() {
    let mut cluster = Cluster::start(3);
    cluster.node(1).run(&schedule::insert_script(20, 20, 4));
    let events = cluster.node(1).run(EVENTS);
    for _ in 0..2 {
        cluster.stop(3);
        corruption(&tables(&cluster.data(3).join("log"))[0]);
        cluster.restart(3);
        eventually("the node returns the same data as the others", || {
            let told = cluster.node(3).psql(EVENTS);
            assert!(!told.success || told.out == events, "served damaged: {told:?}");
            if told.success { Ok(()) } else { Err(told.err) }
        });
        eventually("it is healthy", || is_healthy(cluster.node(3)));
    }
    cluster.node(3).run("INSERT INTO airports (code) VALUES ('ZZZ');");
    cluster.wait_for_voters(&[1, 2, 3]);
    cluster.stop(3);
    verify(&cluster.data(3));
}

#[test]
#[ignore = "slow"]
fn corruption_found_while_serving_is_repaired() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.node(1).run(&INSERT_MUCH.repeat(8));
    let events = cluster.node(1).run(EVENTS);
    cluster.stop(3);
    damage_middle(&tables(&cluster.data(3).join("log"))[0]);
    cluster.restart(3);
    let (port, pid) = (cluster.node(3).port, cluster.node(3).pid());
    eventually("the node returns the same data as the others", || {
        let told = cluster.node(3).psql(EVENTS);
        assert!(!told.success || told.out == events, "served damaged: {told:?}");
        if told.success { Ok(()) } else { Err(told.err) }
    });
    eventually("it is healthy", || is_healthy(cluster.node(3)));
    assert_eq!((cluster.node(3).port, cluster.node(3).pid()), (port, pid));
}

#[test]
fn corrupt_projections_are_rebuilt() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.run(&schedule::insert_script(20, 20, 4));
    let legs = "SELECT count(*), max(departure_time) FROM legs;";
    let before = server.run(legs);
    assert!(server.terminate().success());
    let generations = std::fs::read_dir(data.join("projections")).expect("it is there");
    let directories = generations.map(|it| it.expect("an entry").path()).filter(|it| it.is_dir());
    let corrupt: Vec<PathBuf> =
        directories.filter_map(|it| tables(&it).into_iter().next()).collect();
    assert!(!corrupt.is_empty());
    for path in &corrupt {
        corruption(path);
    }
    let server = Server::start_on(&data, &[]);
    eventually("the rows are there again", || {
        let told = server.psql(legs);
        assert!(!told.success || told.out == before, "served damaged: {told:?}");
        if told.success { Ok(()) } else { Err(told.err) }
    });
    eventually("it is healthy", || is_healthy(&server));
}

#[test]
fn single_node_reports_log_corruption_and_serves_projections() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.run(&INSERT_MUCH.repeat(8));
    assert!(server.terminate().success());
    // The entries are flushed first. Whether their file is also the largest depends on the RocksDB version.
    damage_middle(tables(&data.join("log")).iter().min().expect("a file"));
    let server = Server::start_on(&data, &[]);
    let told = server.psql(EVENTS);
    assert!(!told.success && told.err.contains("corrupted"), "{told:?}");
    eventually("it is not healthy", || is_healthy(&server).map_or(Ok(()), |()| Err(String::new())));
    assert_eq!(server.run("SELECT count(*) FROM rotations;"), "8000\n");
}
