//! Tests with a full disk: writes are rejected, reads continue, and writes resume once space is freed.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_test_size::sized;
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::{self, Server};
use rotabase_tests::small_disk::SmallDisk;
use rotabase_tests::tool;

/// The disk size, of which a twentieth is the reserve. `LEFT` is the free space at the start, and `LEFT_FULL` the free
/// space of a full disk.
const MEGABYTES: u32 = 300;
const LEFT: usize = 35;
const LEFT_FULL: usize = 8;
/// The number of rotations per COPY.
const ROWS: usize = 5000;

fn launch(disk: &SmallDisk) -> Server {
    let program = disk.program(&server::binary());
    Server::try_launch(program, "127.0.0.1", 0, &disk.path().join("data"), &[]).unwrap()
}

/// Returns the `number`th batch of new rotations as CSV.
fn rotations(number: usize) -> String {
    let mut rows = String::new();
    for row in 0..ROWS {
        let name = format!("{number}-{row}-").repeat(8);
        writeln!(rows, "00000000-0000-4000-8000-{:012},{name}", number * ROWS + row).unwrap();
    }
    rows
}

fn count(server: &Server) -> usize {
    server.run("SELECT count(*) FROM rotations;").trim().parse().unwrap()
}

/// Inserts one rotation, or returns the error output.
fn write(server: &Server) -> Result<(), String> {
    let arguments = ["-v", "VERBOSITY=verbose", "-v", "ON_ERROR_STOP=1"];
    let printed = server.psql_with(&arguments, "INSERT INTO rotations (name) VALUES ('one more');");
    if printed.success { Ok(()) } else { Err(printed.err) }
}

/// Fills the disk until writes are rejected consistently, and returns the number that succeeded. It refills repeatedly,
/// because the server frees write-ahead logs after flushes.
fn fill_up(disk: &SmallDisk, server: &Server) -> usize {
    let (mut stored, mut refused) = (0, 0);
    while refused < 4 {
        assert!(stored < 60, "the disk is not full");
        disk.leave(LEFT_FULL);
        std::thread::sleep(Duration::from_millis(700));
        match write(server) {
            Ok(()) => (stored, refused) = (stored + 1, 0),
            Err(error) => {
                assert!(error.contains("53100"), "{error}");
                refused += 1;
            }
        }
    }
    stored
}

#[test]
#[ignore = "slow, needs root"]
fn writes_stop_before_the_disk_is_full_and_resume_with_space() {
    let disk = SmallDisk::new(MEGABYTES).unwrap();
    let mut server = launch(&disk);
    disk.leave(sized(22, LEFT));
    let mut stored = 0;
    let begun = Instant::now();
    let refused = loop {
        assert!(
            begun.elapsed() < Duration::from_secs(240),
            "{stored} rows, and the disk is not full"
        );
        let copy = format!(
            "COPY rotations (id, name) FROM STDIN WITH (FORMAT csv);\n{}\\.\n",
            rotations(stored / ROWS)
        );
        let printed =
            server.psql_with(&["-v", "VERBOSITY=verbose", "-v", "ON_ERROR_STOP=1"], &copy);
        if !printed.success {
            break printed.err;
        }
        stored += ROWS;
    };
    assert!(stored > 0 && refused.contains("53100"), "{stored} rows, then {refused}");
    assert!(refused.contains("HINT:"), "{refused}");
    stored += fill_up(&disk, &server);
    assert_eq!(count(&server), stored, "reads continue");
    let events = server.run("SELECT count(*) FROM events;");
    assert_eq!(events.trim(), stored.to_string());
    // The remaining space suffices for a restart.
    server.kill();
    server = launch(&disk);
    assert_eq!(count(&server), stored);
    stored += fill_up(&disk, &server);
    disk.make_room();
    eventually("writes are taken again", || write(&server));
    stored += 1;
    assert_eq!(count(&server), stored);
    assert!(server.terminate().success());
    let mut verify = disk.program(&server::binary());
    let verified = tool::run(verify.arg("verify").arg("--data").arg(disk.path().join("data")), "");
    let verified = verified.expect_success();
    assert!(verified.contains(&format!(" {stored} events")), "{verified}");
}

#[test]
#[ignore = "slow"]
fn spooling_to_a_full_disk_fails_only_the_statement() {
    // The reserve exceeds any disk, so the disk counts as full from the start.
    let server = Server::start_with(&["--set", "disk_reserve=4611686018427387904"]);
    let mut copy = "COPY rotations (id, name) FROM STDIN WITH (FORMAT csv);\n".to_owned();
    (0..40).for_each(|number| copy += &rotations(number));
    let printed = server.psql_with(&["-v", "VERBOSITY=verbose"], &(copy + "\\.\n"));
    assert!(printed.err.contains("53100") && printed.err.contains("spool"), "{printed:?}");
    let sort = "SET work_mem = '64kB'; SELECT count(*) FROM (SELECT n FROM generate_series(1, 3000000) n ORDER BY md5(n::text)) s;";
    let printed = server.psql_with(&["-v", "VERBOSITY=verbose"], sort);
    assert!(printed.success || printed.err.contains("53100"), "{printed:?}");
    assert_eq!(count(&server), 0);
}

/// Starts a cluster node. A `reserve` above the free space makes its disk count as full.
fn launch_node(
    directory: &Path,
    peers: &[String],
    number: usize,
    reserve: Option<usize>,
) -> Server {
    let mut arguments = vec!["--peer", &peers[number]];
    if number > 0 {
        arguments.extend(["--join", &peers[0]]);
    }
    let reserve = reserve.map(|bytes| format!("disk_reserve={bytes}"));
    arguments.extend(reserve.iter().flat_map(|reserve| ["--set", reserve]));
    Server::start_on(&directory.join(format!("node{number}")), &arguments)
}

#[test]
#[ignore = "slow"]
fn node_with_full_disk_gives_up_leadership() {
    let directory = tempfile::tempdir().unwrap();
    let mut df = Command::new("df");
    df.args(["--output=avail", "--block-size=1"]).arg(directory.path());
    let free = tool::run(&mut df, "").expect_success();
    let free: usize = free.split_whitespace().last().unwrap().parse().unwrap();
    // Less than half of the reserve is used, so the node still replicates.
    let full = Some(free / 2 * 3);
    let peers: Vec<String> = (0..3).map(|_| format!("127.0.0.1:{}", free_port())).collect();
    rotabase_tests::command::init(&directory.path().join("node0"), 16);
    let launch = |number, reserve| launch_node(directory.path(), &peers, number, reserve);
    let mut nodes: Vec<Server> = (0..3).map(|number| launch(number, None)).collect();
    let leaders =
        "SELECT string_agg(DISTINCT leader::text, ',' ORDER BY leader::text) FROM rotabase.shards;";
    let expect = |server: &Server, expected: &str| {
        server.wait_for_output(leaders, expected);
    };
    let insert = |server: &Server, code: &str| {
        let sql = format!("INSERT INTO airports (code) VALUES ('{code}');");
        server.psql_with(&["-v", "VERBOSITY=verbose", "-v", "ON_ERROR_STOP=1"], &sql)
    };
    expect(&nodes[0], "1,2,3");
    assert!(nodes[1].terminate().success());
    nodes[1] = launch(1, full);
    expect(&nodes[0], "1,3");
    insert(&nodes[1], "FRA").expect_success();
    for number in [0, 2] {
        assert!(nodes[number].terminate().success());
        nodes[number] = launch(number, full);
    }
    eventually("writes are refused when every disk is full", || {
        let printed = insert(&nodes[1], "MUC");
        if printed.err.contains("53100") { Ok(()) } else { Err(format!("{printed:?}")) }
    });
    eventually("every node has the stored data", || {
        let all = nodes.iter().all(|node| node.psql("TABLE airports;").out.contains("FRA"));
        if all { Ok(()) } else { Err("not yet".to_owned()) }
    });
}
