//! Tests of server startup and reconfiguration: data directories, addresses, and reloading settings and certificates.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use rotabase_tests::certificates;
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::{SOCKET_IN_DATA, Server};
use rotabase_tests::tool::{self, ProgramOutput};
use rotabase_tests::walk::{WalkthroughOutput, walk};

fn psql(conninfo: &str, script: &str) -> ProgramOutput {
    tool::run(Command::new("psql").args(["-XAt", conninfo]), script)
}

#[test]
fn settings_change_while_the_server_runs() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let server = Server::start_on(&data, &["--set", "keepalive_seconds=50"]);
    let before = server.connect_again("SHOW max_connections; SHOW work_mem;");
    assert_eq!(before, "200\n64MB\n");
    let file = data.join("rotabase.toml");
    fs::write(
        &file,
        "connections_max = 77\npast_bytes_max = 1\nkeepalive_seconds = 40\nlog_level = \"warn\"\n\
         session_defaults = { work_mem = \"8MB\" }\nconsistency = \"strong\"\n",
    )
    .expect("written");
    server.signal("-HUP");
    // The server reports the changed parameters last, in alphabetical order.
    let log = server.wait_for_log("parameter \"session_defaults\" changed to");
    assert!(log.contains("\"past_bytes_max\" cannot be changed without restarting"), "{log}");
    assert!(log.contains("parameter \"connections_max\" changed to \"77\""), "{log}");
    assert!(
        !log.contains("parameter \"keepalive_seconds\""),
        "command-line flags take precedence: {log}"
    );
    eventually("new sessions have it", || {
        let shown =
            server.connect_again("SHOW max_connections; SHOW work_mem; SHOW rotabase.consistency;");
        if shown == "77\n8MB\nstrong\n" { Ok(()) } else { Err(shown) }
    });
    // A file with an error changes no setting.
    fs::write(&file, "connections_max = 66\nlog_level = \"inof\"\n").expect("written");
    assert_eq!(server.connect_again("SELECT pg_reload_conf();"), "f\n");
    let log = server.wait_for_log("no changes were applied");
    assert!(log.contains("inof"), "{log}");
    assert_eq!(server.connect_again("SHOW max_connections;"), "77\n");
    fs::write(&file, "connections_max = 55\n").expect("written");
    assert_eq!(server.connect_again("SELECT pg_reload_conf();"), "t\n");
    assert_eq!(server.connect_again("SHOW max_connections; SHOW work_mem;"), "55\n64MB\n");
    let refused = server.psql("CREATE ROLE anna LOGIN; SET ROLE anna; SELECT pg_reload_conf();");
    assert!(refused.err.contains("permission denied for function pg_reload_conf"), "{refused:?}");
}

trait ConnectAgain {
    /// Runs a script in a new session and returns its output.
    fn connect_again(&self, script: &str) -> String;
}

impl ConnectAgain for Server {
    fn connect_again(&self, script: &str) -> String {
        psql(&self.conninfo(), script).expect_success()
    }
}

#[test]
fn certificates_change_while_the_server_runs() {
    let directory = tempfile::tempdir().expect("a directory");
    for authority in ["old", "new"] {
        certificates::make(directory.path(), authority, &format!("{authority}-server"));
    }
    let data = directory.path().join("data");
    fs::create_dir(&data).expect("a directory");
    let install = |name: &str| {
        for kind in ["crt", "key"] {
            let from = directory.path().join(format!("{name}-server.{kind}"));
            fs::copy(from, data.join(format!("server.{kind}"))).expect("copied");
        }
    };
    install("old");
    let tls = "tls_certificate = \"server.crt\"\ntls_key = \"server.key\"\n";
    fs::write(data.join("rotabase.toml"), tls).expect("written");
    let server = Server::start_on(&data, &SOCKET_IN_DATA);
    let verifies = |authority: &str| {
        let root = directory.path().join(format!("{authority}.crt"));
        let more =
            format!("{} sslmode=verify-full sslrootcert={}", server.conninfo(), root.display());
        psql(&more, "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
    };
    assert_eq!(verifies("old").expect_success(), "t\n");
    install("new");
    assert_eq!(server.connect_again("SELECT pg_reload_conf()"), "t\n");
    assert_eq!(verifies("new").expect_success(), "t\n");
    assert!(!verifies("old").success);
    // A mismatched key fails the reload and keeps the previous certificate.
    fs::copy(directory.path().join("old-server.key"), data.join("server.key")).expect("copied");
    assert_eq!(server.connect_again("SELECT pg_reload_conf()"), "f\n");
    assert_eq!(verifies("new").expect_success(), "t\n");

    install("new");
    fs::write(data.join("rotabase.toml"), format!("{tls}tls_required = true\n")).expect("written");
    assert_eq!(server.connect_again("SELECT pg_reload_conf()"), "t\n");
    let plain = psql(&format!("{} sslmode=disable", server.conninfo()), "SELECT 1");
    assert!(plain.err.contains("only encrypted connections"), "{plain:?}");
    assert_eq!(verifies("new").expect_success(), "t\n");
    assert_eq!(psql(&server.local_conninfo(), "SELECT 1").expect_success(), "1\n");
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("it is there").permissions().mode() & 0o777
}

#[test]
fn startup_logs_the_state_of_the_data_directory() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.wait_for_log("created a new database in");
    assert_eq!(mode(&data), 0o700);
    server.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC');");
    server.terminate();
    fs::set_permissions(&data, fs::Permissions::from_mode(0o755)).expect("ours");
    let server = Server::start_on(&data, &[]);
    let log = server.wait_for_log("opened the database in");
    assert!(log.contains("2 events, 0 legs, since 20") && log.contains("cluster "), "{log}");
    assert!(log.contains("to its owner (its mode was"), "{log}");
    assert_eq!(mode(&data), 0o700);
}

#[test]
fn crashed_member_logs_its_counts_as_provisional() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let peer = format!("127.0.0.1:{}", free_port());
    rotabase_tests::command::init(&data, 1);
    let mut server = Server::start_on(&data, &["--peer", &peer]);
    server.run("INSERT INTO airports (code) VALUES ('FRA');");
    server.kill();

    let log = Server::start_on(&data, &["--peer", &peer]).wait_for_log("opened the database in");
    assert!(log.contains("legs before catching up") || log.contains("rows not counted"), "{log}");
}

#[test]
fn directory_with_unrelated_files_is_rejected() {
    let documents = tempfile::tempdir().expect("a directory");
    fs::write(documents.path().join("letter.txt"), "Dear").expect("written");
    let refused = Server::try_start_on(documents.path(), &[])
        .expect_err("the directory contains unrelated files");
    assert!(refused.contains("not empty") && refused.contains("letter.txt"), "{refused}");
    let mut init = Command::new(rotabase_tests::server::binary());
    let refused = tool::run(init.args(["init", "--data"]).arg(documents.path()), "");
    assert!(!refused.success && refused.err.contains("not empty"), "{refused:?}");
    assert_eq!(fs::read_dir(documents.path()).expect("readable").count(), 1);
}

#[test]
fn short_addresses_work_and_invalid_ones_are_rejected() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let start = |arguments: &[&str]| {
        let mut program = Command::new(rotabase_tests::server::binary());
        program.args(["start", "--data"]).arg(&data).args(arguments);
        tool::run(&mut program, "")
    };
    for (arguments, said) in [
        (["--listen", "localhost:seven"], "\"seven\" is not a valid port"),
        (["--listen", "plan db"], "is not an address of this host"),
        (["--http", ":7480"], "has no host"),
        (["--peer", "http://plan-db:1"], "is not a valid address"),
        (["--log-level", "inof"], "\"inof\" is not a log level"),
    ] {
        let refused = start(&arguments);
        assert!(!refused.success && refused.err.contains(said), "{arguments:?}: {refused:?}");
    }
    assert!(!data.exists(), "nothing was made");
    let port = rotabase_tests::cluster::free_port();
    let http = rotabase_tests::cluster::free_port();
    fs::create_dir(&data).expect("a directory");
    fs::write(
        data.join("rotabase.toml"),
        format!("listen = {port}\nhttp = \"localhost:{http}\"\n"),
    )
    .expect("written");
    let mut child = Command::new(rotabase_tests::server::binary())
        .args(["start", "--data"])
        .arg(&data)
        .stdout(std::process::Stdio::null())
        .stderr(std::process::Stdio::null())
        .spawn()
        .expect("the program starts");
    eventually("it listens there", || {
        let conninfo = format!("host=127.0.0.1 port={port} user=rotabase dbname=rotabase");
        let printed = psql(&conninfo, "SELECT 1");
        if printed.success { Ok(()) } else { Err(format!("{printed:?}")) }
    });
    child.kill().expect("the program is running");
    child.wait().expect("it was started");
}

/// Reloaded defaults must reach open sessions, because pooled connections live for days.
#[tokio::test]
async fn reloaded_defaults_apply_to_open_sessions() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let server = Server::start_on(&data, &[]);
    let [follows, has_own] = [server.connect().await, server.connect().await];
    has_own.batch_execute("SET log_min_duration_statement = '1h'").await.expect("set");
    let change = |defaults: &str| {
        fs::write(data.join("rotabase.toml"), format!("session_defaults = {defaults}\n"))
            .expect("written");
        assert_eq!(server.connect_again("SELECT pg_reload_conf()"), "t\n");
    };
    let shown = async |client: &tokio_postgres::Client| {
        let row = client.query_one("SELECT current_setting('log_min_duration_statement')", &[]);
        row.await.expect("a row").get::<_, String>(0)
    };
    change("{ log_min_duration_statement = 0 }");
    assert_eq!([shown(&follows).await, shown(&has_own).await], ["0", "1h"]);
    server.wait_for_log("duration: ");
    has_own.batch_execute("RESET log_min_duration_statement").await.expect("reset");
    assert_eq!(shown(&has_own).await, "0");
    change("{}");
    assert_eq!([shown(&follows).await, shown(&has_own).await], ["-1", "-1"]);
}

/// Runs the walkthrough in `docs/operations/security.md`.
#[test]
fn security_walkthrough_works() {
    let WalkthroughOutput { printed, logs } =
        walk("docs/operations/security.md", "Secure a server");
    assert!(printed.success, "{printed:?}\n{logs}");
    let looked = printed.out.trim_end().ends_with("count \n-------\n     0\n(1 row)");
    assert!(looked && logs.contains("opened the database"), "{printed:?}\n{logs}");
}
