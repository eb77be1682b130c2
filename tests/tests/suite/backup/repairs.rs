//! Corruption that a compaction finds, the signals that supervisors get during a repair, and the offline commands after a
//! crash.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::{Server, binary, make_sharded};
use rotabase_tests::tool::{self, ProgramOutput};

/// Each restart flushes one file per column family. The projections are compacted at 16 files, the others at 4.
const RESTARTS_MAX: usize = 60;

pub(super) const LOADED: &str = "SELECT count(*) FROM rotations WHERE name LIKE 'loaded%';";

pub(super) fn insert(prefix: &str, rows: usize) -> String {
    format!(
        "INSERT INTO rotations (id, name) SELECT gen_random_uuid(), '{prefix} ' || gen_random_uuid() \
         FROM generate_series(1, {rows});"
    )
}

/// Retries a script across a repair, and returns its output.
pub(super) fn retry(server: &Server, script: &str) -> String {
    eventually("the statement succeeds", || {
        let printed = server.psql(script);
        if printed.success { Ok(printed.out) } else { Err(printed.err + &server.log()) }
    })
}

pub(super) fn offline(command: &str, data: &Path) -> ProgramOutput {
    tool::run(Command::new(binary()).args([command, "--data"]).arg(data), "")
}

/// Flips a bit in the largest table file of a column family, an eighth into the file. A start does not read that block.
pub(crate) fn corrupt(directory: &Path, family: &str) -> PathBuf {
    corrupt_at(directory, family, 1)
}

/// Like [`corrupt`], but the offset is given in eighths of the file.
pub(super) fn corrupt_at(directory: &Path, family: &str, eighths: usize) -> PathBuf {
    let property = format!("name{family}");
    let files = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let (path, mut bytes) = files
        .filter(|path| path.extension().is_some_and(|it| it == "sst"))
        .map(|path| (path.clone(), std::fs::read(path).unwrap()))
        .filter(|(_, bytes)| bytes.windows(property.len()).any(|it| it == property.as_bytes()))
        .max_by_key(|(_, bytes)| bytes.len())
        .expect("the family has a table file");
    let offset = bytes.len() * eighths / 8;
    bytes[offset] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    path
}

/// Creates a stopped single-node database with 8,000 rotations. With several shards, its table files overlap.
fn load(data: &Path) {
    make_sharded(data);
    let mut server = Server::start_on(data, &[]);
    server.psql(&insert("loaded", 500).repeat(16)).expect_success();
    assert_eq!(server.psql(LOADED).expect_success(), "8000\n");
    assert!(server.terminate().success());
}

/// Restarts a server and writes to it until it logs `message`. Returns that server.
fn write_until_logged(data: &Path, message: &str) -> Server {
    for _ in 0..RESTARTS_MAX {
        let mut server = Server::start_on(data, &[]);
        retry(&server, &insert("later", 20).repeat(3));
        if server.log().contains(message) {
            return server;
        }
        server.terminate();
    }
    panic!("the server never logged {message:?}");
}

/// Requests a path, and returns the whole response. The port is closed for a moment when a repair begins.
fn probe(server: &Server, path: &str) -> Result<String, String> {
    let request = || -> std::io::Result<String> {
        let mut socket = std::net::TcpStream::connect(("127.0.0.1", server.http))?;
        write!(socket, "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")?;
        let mut response = String::new();
        socket.read_to_string(&mut response).map(|_| response)
    };
    request().map_err(|error| error.to_string())
}

fn wait_for_response(server: &Server, path: &str, text: &str) {
    eventually(&format!("{path} returns {text:?}"), || {
        probe(server, path).and_then(|it| if it.contains(text) { Ok(()) } else { Err(it) })
    });
}

fn assert_repaired(mut server: Server, file: &Path) {
    eventually("the corrupt file is gone", || (!file.exists()).then_some(()).ok_or(server.log()));
    assert_eq!(retry(&server, LOADED), "8000\n");
    wait_for_response(&server, "/readyz", "200 OK");
    assert!(server.terminate().success());
    offline("verify", server.data()).expect_success();
}

#[test]
#[ignore = "slow"]
fn a_corrupt_index_is_rebuilt() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    load(&data);
    let file = corrupt(&data.join("log"), "index");
    assert_repaired(write_until_logged(&data, "index is corrupt; rebuilding"), &file);
}

#[test]
#[ignore = "slow"]
fn corrupt_projections_are_rebuilt_under_writes() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    load(&data);
    let stores = std::fs::read_dir(data.join("projections")).unwrap().map(|it| it.unwrap().path());
    let store = stores.filter(|it| it.join("CURRENT").exists()).max().unwrap();
    let file = corrupt(&store, "");
    assert_repaired(write_until_logged(&data, "projections are corrupt; rebuilding"), &file);
}

#[test]
fn the_rebuild_command_replaces_a_corrupt_index() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    load(&data);
    let file = corrupt(&data.join("log"), "index");
    offline("rebuild", &data).expect_success();
    assert!(!file.exists());
    assert_repaired(Server::start_on(&data, &[]), &file);
}

#[test]
fn a_single_node_keeps_writing_after_a_compaction_finds_its_log_corrupt() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    load(&data);
    let file = corrupt(&data.join("log"), "log");
    let mut server = write_until_logged(&data, "serving the readable data");
    for _ in 0..2 {
        retry(&server, &insert("after", 20));
        assert_eq!(retry(&server, LOADED), "8000\n");
        wait_for_response(&server, "/healthz", file.file_name().unwrap().to_str().unwrap());
        assert!(server.terminate().success());
        server = Server::start_on(&data, &[]);
    }
}

#[test]
#[ignore = "slow"]
fn a_single_node_starts_if_a_compaction_finds_its_log_corrupt_during_the_start() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    load(&data);
    corrupt(&data.join("log"), "log");
    write_until_logged(&data, "serving the readable data").terminate();
    for _ in 0..8 {
        // Without the record, RocksDB repeats the compaction at once. It usually fails before the shards have started.
        std::fs::write(data.join("log/CORRUPT"), "").unwrap();
        let server = Server::start_on(&data, &[]);
        retry(&server, &insert("after", 20));
        assert_eq!(retry(&server, LOADED), "8000\n");
    }
}

#[test]
#[ignore = "slow"]
fn a_member_repairs_its_log_after_a_compaction_finds_it_corrupt() {
    let mut cluster = Cluster::start_with_shards(3, 4);
    retry(cluster.node(1), &insert("loaded", 500).repeat(16));
    retry(cluster.node(3), LOADED);
    cluster.stop(3);
    corrupt(&cluster.data(3).join("log"), "log");
    let is_repaired = (0..RESTARTS_MAX).any(|_| {
        cluster.restart(3);
        retry(cluster.node(3), &(insert("later", 20).repeat(3) + LOADED));
        let is_repaired = cluster.node(3).log().contains("repairing it from other nodes");
        if !is_repaired {
            cluster.kill(3);
        }
        is_repaired
    });
    assert!(is_repaired);
    let events = "SELECT count(*) FROM events;";
    eventually("the members have the same events", || {
        let [first, third] = [1, 3].map(|node| retry(cluster.node(node), events));
        (first == third).then_some(()).ok_or(third)
    });
}

#[test]
#[ignore = "slow"]
fn a_member_repairs_its_log_if_one_shard_finds_it_corrupt_during_the_start() {
    let mut cluster = Cluster::start_with_shards(3, 4);
    retry(cluster.node(1), &insert("loaded", 500).repeat(16));
    retry(cluster.node(3), LOADED);
    cluster.stop(3);
    let log = cluster.data(3).join("log");
    corrupt_at(&log, "log", 7);
    // The rebuild fails in the last shard. That shard then reads its log at the start, while the others already run.
    assert!(!offline("rebuild", &cluster.data(3)).success);
    std::fs::write(log.join("CORRUPT"), "").unwrap();
    cluster.restart(3);
    cluster.node(3).wait_for_log("log repaired");
    assert_eq!(retry(cluster.node(3), LOADED), "8000\n");
}

#[test]
#[ignore = "slow"]
fn a_member_stays_live_for_its_supervisor_during_a_repair() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    retry(cluster.node(1), &insert("loaded", 1000).repeat(16));
    retry(cluster.node(3), LOADED);
    let data = cluster.data(3);
    cluster.stop(3);
    corrupt(&data.join("log"), "log");
    let path = data.with_file_name("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    let mut program = Command::new(binary());
    program.env("NOTIFY_SOCKET", &path);
    let member =
        Server::try_launch(program, "127.0.0.1", 0, &data, &["--peer", cluster.peer(3)]).unwrap();
    // The repair cannot finish while the other members are suspended.
    let hold = |held| [1, 2].map(|node| cluster.node(node).hold(held));
    hold(true);
    member.psql("SET rotabase.consistency = eventual; SELECT count(*), sum(position) FROM events;");
    member.wait_for_log("repairing it from other nodes");
    wait_for_response(&member, "/readyz", "repairing its data");
    assert!(probe(&member, "/healthz").unwrap().contains("200 OK"));
    hold(false);
    wait_for_response(&member, "/readyz", "200 OK");
    manager.set_read_timeout(Some(rotabase_tests::server::DEADLINE)).unwrap();
    let mut states = String::new();
    while states.matches("READY=1").count() < 2 {
        let mut datagram = [0; 256];
        let length = manager.recv(&mut datagram).unwrap();
        states += &String::from_utf8_lossy(&datagram[..length]);
    }
    assert!(!states.contains("STOPPING"), "{states}");
}

#[test]
#[ignore = "slow"]
fn a_member_whose_log_cannot_catch_up_is_not_ready() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.stop(3);
    retry(cluster.node(1), &insert("missed", 10));
    let arguments = ["--peer", cluster.peer(3), "--set", "disk_reserve=4611686018427387904"];
    let member = Server::start_on(&cluster.data(3), &arguments);
    wait_for_response(&member, "/readyz", "statements would wait for shard 0");
}

#[test]
fn verify_accepts_a_member_whose_projections_are_ahead_of_its_log() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let (log, earlier) = (cluster.data(3).join("log"), cluster.data(3).with_file_name("earlier"));
    cluster.stop(3);
    tool::run(Command::new("cp").arg("-r").arg(&log).arg(&earlier), "").expect_success();
    cluster.restart(3);
    retry(cluster.node(3), &(insert("loaded", 10) + LOADED));
    cluster.stop(3);
    assert!(!offline("verify", &cluster.data(3)).expect_success().contains("not checked"));
    // The log now lacks the newest projected entries, so the member's next start would rebuild its projections.
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(&earlier, &log).unwrap();
    let report = offline("verify", &cluster.data(3));
    assert!(report.success && report.err.contains("an entry that the log lacks"), "{report:?}");
}

#[test]
#[ignore = "slow"]
fn recover_reports_the_newest_event_after_a_crash() {
    let mut cluster = Cluster::start(3);
    retry(cluster.node(3), &insert("loaded", 10));
    let time = "SELECT to_char(max(recorded_at) AT TIME ZONE 'UTC', 'HH24:MI:SS') FROM events;";
    let newest = retry(cluster.node(3), time);
    cluster.kill(3);
    let report = offline("recover", &cluster.data(3)).out;
    let (_, reported) = report.split_once("newest event").expect(&report);
    assert!(reported.lines().next().unwrap().contains(newest.trim()), "{newest} in {report}");
}
