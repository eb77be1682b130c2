//! Environment variables that are not UTF-8: those of other programs are ignored, and Rotabase's own are errors.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

/// Returns the server's command with variables that have a Latin-1 value, and one that has a Latin-1 name.
fn rotabase_with(variables: &[&str]) -> Command {
    let latin1 = OsStr::from_bytes(b"gr\xf6\xdfer");
    let mut program = Command::new(binary());
    program.env(latin1, "1").envs(variables.iter().map(|name| (name, latin1)));
    program
}

#[test]
fn unused_variables_may_contain_any_bytes() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let rotabase = || rotabase_with(&["GREETING", "HOME", "PGUSER", "AWS_REGION"]);
    let archive = ["--set", "log_archive=archive"];
    let server = Server::try_launch(rotabase(), "127.0.0.1", 0, &path("data"), &archive).unwrap();
    assert_eq!(server.run("SELECT pg_reload_conf();"), "t\n");
    let mut backup = rotabase();
    backup.args(["backup", "--from", &server.conninfo(), "--to"]).arg(path("backup"));
    tool::run(&mut backup, "").expect_success();
    let mut restore = rotabase();
    restore.args(["restore", "--from"]).arg(path("backup")).arg("--data").arg(path("restored"));
    tool::run(&mut restore, "").expect_success();
}

#[test]
fn used_variables_must_be_utf8() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start();
    let (conninfo, endpoint) = (server.conninfo(), format!("http://127.0.0.1:{}", server.http));
    let start = ["start", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"];
    let cases: [(&str, &[&str]); 4] = [
        ("ROTABASE_LOG_LEVEL", &start),
        ("PGSSLMODE", &["backup", "--from", &conninfo, "--to", "backup"]),
        ("PGSSLMODE", &["workload", "init", &conninfo]),
        ("AWS_REGION", &["backup", "--verify", "--to", "s3://bucket/folder"]),
    ];
    for (variable, arguments) in cases {
        let mut program = rotabase_with(&[variable]);
        program.env("AWS_ENDPOINT_URL", &endpoint).env("AWS_SKIP_SIGNATURE", "true");
        let printed = tool::run(program.args(arguments).current_dir(directory.path()), "");
        let expected = format!("environment variable {variable}: value is not valid UTF-8");
        assert!(!printed.success && printed.err.contains(&expected), "{arguments:?}: {printed:?}");
    }
}

#[test]
fn invalid_number_of_workers_is_ignored_with_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    for value in [&b"0"[..], b"1025", b"\xf6"] {
        let mut program = Command::new(binary());
        program.env("TOKIO_WORKER_THREADS", OsStr::from_bytes(value));
        let server = Server::try_launch(program, "127.0.0.1", 0, &data, &[]).unwrap();
        server.wait_for_log("ignoring TOKIO_WORKER_THREADS");
    }
}
