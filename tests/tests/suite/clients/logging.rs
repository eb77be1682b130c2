//! Tests the logging of connections, statements and role changes.

use std::collections::BTreeSet;
use std::process::Command;

use rotabase_tests::server::{Server, make_sharded};
use rotabase_tests::tool::{self, ProgramOutput};

fn as_user(server: &Server, user: &str, more: &str, script: &str) -> ProgramOutput {
    let conninfo = server.conninfo().replace("user=rotabase", &format!("user={user}"));
    let mut psql = Command::new("psql");
    psql.args(["-XAt", "-v", "ON_ERROR_STOP=1"]).arg(format!("{conninfo} {more}"));
    tool::run(psql.env("PGPASSWORD", "secret"), script)
}

/// Returns the log lines that contain `text`.
fn lines(log: &str, text: &str) -> Vec<String> {
    log.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_for_the_output_ends_neither_a_server_nor_a_backup() {
    let redirected = |redirection: &str| {
        let mut shell = Command::new("sh");
        shell
            .arg("-c")
            .arg(format!("exec \"$0\" \"$@\" {redirection}"))
            .arg(rotabase_tests::server::binary());
        shell
    };
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");

    let server = Server::try_launch(redirected("2>/dev/full"), "127.0.0.1", 0, &data, &[]).unwrap();
    assert!(server.psql("SELECT 1 / 0;").err.contains("division by zero"));
    server.run("INSERT INTO airports (code) VALUES ('FRA');");

    let mut backup = redirected(">/dev/full 2>&1");
    backup.args(["backup", "--verify", "--keep", "1 day", "--from", &server.conninfo(), "--to"]);
    tool::run(backup.arg(directory.path().join("backup")), "").expect_success();
}

#[test]
fn a_refused_user_name_is_logged_without_control_characters() {
    let server = Server::start();
    assert!(!as_user(&server, "'a\u{1b}[2J\nb'", "", "SELECT 1").success);

    let log = server.wait_for_log("connection refused");
    assert!(log.contains("a\\u{1b}[2J") && !log.contains(['\u{1b}', '\t']), "{log:?}");
}

#[test]
fn log_statement_selects_the_logged_statements() {
    let server = Server::start();
    for (level, expected) in [("none", 0), ("ddl", 1), ("mod", 3), ("all", 4)] {
        let script = format!(
            "SET application_name = 'of {level}';
             SET log_statement = '{level}';
             SELECT '{level} query';
             INSERT INTO airports (code) VALUES ('AAA') /* {level} */;
             DELETE FROM airports /* {level} */;
             CREATE OR REPLACE VIEW logged AS SELECT '{level}' AS level;
             SET log_statement = 'none';"
        );
        as_user(&server, "rotabase", "", &script).expect_success();
        as_user(&server, "rotabase", "", &format!("CREATE ROLE end_of_{level}")).expect_success();
        let log = server.wait_for_log(&format!("end_of_{level}"));
        let found = lines(&log, &format!("application=\"of {level}\""));
        // A change of views is logged at every level.
        let is_selected =
            |line: &&String| !line.contains("SET log_") && !line.contains("changes views");
        let found: Vec<_> = found.iter().filter(is_selected).collect();
        assert_eq!(found.len(), expected, "{level}: {found:#?}");
        assert!(
            found.iter().all(|it| it.contains("statement: ") && it.contains("user=\"rotabase\""))
        );
        assert!(found.iter().all(|it| it.contains("client=\"127.0.0.1:")), "{found:#?}");
    }
}

#[tokio::test]
async fn prepared_statements_are_logged_with_their_parameters_and_durations() {
    let server = Server::start_with(&[
        "--set",
        "session_defaults={ log_statement = \"mod\", log_min_duration_statement = 0 }",
        "--log-level",
        "error",
    ]);
    let client = server.connect().await;
    client.execute("INSERT INTO airports (code) VALUES ($1)", &[&"FRA"]).await.expect("stored");
    client.query("SELECT revision FROM airports WHERE code = $1", &[&"O'R"]).await.expect("rows");
    client.batch_execute("SELECT pg_sleep(0.02)").await.expect("it sleeps");
    let log = server.wait_for_log("pg_sleep");
    let inserted = lines(&log, "INSERT INTO airports");
    assert!(inserted[0].contains("execute ") && inserted[0].contains("$1 = 'FRA'"), "{log}");
    assert_eq!(inserted.len(), 1, "it is shown once, and then only timed: {log}");
    let read = lines(&log, "SELECT revision FROM airports");
    assert!(read[0].contains("duration: ") && read[0].contains("$1 = 'O''R'"), "{log}");
    let slept = lines(&log, "pg_sleep").remove(0);
    let duration = slept.split("duration: ").nth(1).and_then(|it| it.split(' ').next());
    let duration: f64 = duration.expect("a duration").parse().expect("a number");
    assert!(duration >= 20.0, "{slept}");
}

#[test]
fn only_slow_statements_are_logged() {
    let server = Server::start();
    let script = "SET log_min_duration_statement = '50ms';
        SELECT 'quick one'; SELECT 'slow one', pg_sleep(0.06);
        SET log_min_duration_statement = -1; SET log_duration = on; SELECT 'timed one';";
    as_user(&server, "rotabase", "", script).expect_success();
    as_user(&server, "rotabase", "", "CREATE ROLE the_end").expect_success();
    let log = server.wait_for_log("the_end");
    assert!(log.contains("slow one") && !log.contains("quick one"), "{log}");
    assert!(!log.contains("timed one") && lines(&log, "duration: ").len() >= 2, "{log}");
}

#[test]
fn connections_and_disconnections_are_logged() {
    let server = Server::start();
    server.run(
        "ALTER DATABASE rotabase SET log_connections = on;
        ALTER DATABASE rotabase SET log_disconnections = on;",
    );
    as_user(&server, "rotabase", "application_name=visitor", "SELECT 1").expect_success();
    let log = server.wait_for_log("disconnection: session time: 0:00:0");
    let came = "connection authorized: user=rotabase database=rotabase application_name=visitor";
    assert!(log.contains(came), "{log}");
    assert!(log.contains("user=rotabase database=rotabase host=127.0.0.1 port="), "{log}");
}

#[test]
fn changes_of_roles_are_always_logged_and_no_password_is() {
    let server = Server::start_with(&["--log-level", "error"]);
    let script = "SET log_statement = 'all'; SET log_min_duration_statement = 0;
        CREATE ROLE anna LOGIN CREATEROLE PASSWORD 'secret';
        ALTER ROLE anna PASSWORD $tag$secret$tag$;
        GRANT SELECT ON legs TO anna;";
    as_user(&server, "rotabase", "", script).expect_success();
    as_user(&server, "anna", "", "CREATE ROLE ben; GRANT ben TO anna; DROP ROLE ben;")
        .expect_success();
    let log = server.wait_for_log("DROP ROLE ben");
    for (user, change) in [
        ("rotabase", "CREATE ROLE anna LOGIN CREATEROLE PASSWORD ***"),
        ("rotabase", "ALTER ROLE anna PASSWORD ***"),
        ("rotabase", "GRANT SELECT ON legs TO anna"),
        ("anna", "CREATE ROLE ben"),
        ("anna", "GRANT ben TO anna"),
    ] {
        let by = format!("role \"{user}\" changes roles: {change}");
        assert!(log.contains(&by), "no {by:?} in\n{log}");
    }
    assert!(!log.contains("secret"), "{log}");
}

#[test]
fn only_administrators_change_logging_settings() {
    let server = Server::start();
    server.run("CREATE ROLE anna LOGIN PASSWORD 'secret';");
    let denied = "permission denied to set parameter \"log_statement\"";
    for script in [
        "SET log_statement = 'none'",
        "SELECT set_config('log_statement', 'none', false)",
        "ALTER ROLE anna SET log_statement = 'none'",
        "ALTER ROLE anna RESET log_statement",
    ] {
        let refused = as_user(&server, "anna", "", script);
        assert!(refused.err.contains(denied), "{script}: {refused:?}");
    }
    let refused = as_user(&server, "anna", "options='-c log_statement=none'", "SELECT 1");
    assert!(refused.err.contains(denied), "{refused:?}");
    // A logging default set by an administrator applies, and survives the role's RESET ALL.
    server.run("ALTER ROLE anna SET log_statement = 'all'; ALTER ROLE anna SET work_mem = '1MB'");
    as_user(&server, "anna", "", "ALTER ROLE anna RESET ALL").expect_success();
    assert_eq!(
        as_user(&server, "anna", "", "SHOW log_statement; SHOW work_mem").out,
        "all\n64MB\n"
    );
    server.wait_for_log("statement: SHOW log_statement");
}

/// Returns the value of a field in a log line.
fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("{name}=")).unwrap_or_else(|| panic!("{line}"));
    rest.split(' ').next().unwrap()
}

#[test]
fn change_id_leads_from_a_statement_to_its_entries_and_their_projection() {
    let data = tempfile::tempdir().unwrap();
    make_sharded(data.path());
    let server = Server::start_on(data.path(), &["--log-level", "debug"]);
    for (note, statement) in [
        ("single", "INSERT INTO airports (code) VALUES ('FRA');"),
        ("shards", "INSERT INTO rotations (name) SELECT 'R' || generate_series(1, 20);"),
        ("transaction", "BEGIN; UPDATE rotations SET name = name || 'x'; COMMIT;"),
        ("copy", "COPY airports (code) FROM STDIN;\nMUC\n\\."),
    ] {
        let found = server.rows(&format!(
            "SET rotabase.note = '{note}'; SET log_statement = 'all'; {statement}
             SELECT id, pg_backend_pid() FROM changes WHERE note = '{note}';
             SELECT 'end of {note}' FROM airports LIMIT 0;"
        ));
        let (change, session) = found.trim().split_once('|').unwrap();
        let log = lines(&server.wait_for_log(&format!("end of {note}")), change).join("\n");
        assert_eq!(field(&lines(&log, "submitting a change")[0], "session"), session, "{log}");
        let entries = |message: &str| -> BTreeSet<String> {
            let effective = lines(&log, message).into_iter().filter(|it| !it.contains("prepare"));
            effective.map(|it| format!("{}/{}", field(&it, "shard"), field(&it, "entry"))).collect()
        };
        let committed = entries("committed a log entry");
        assert!(!committed.is_empty(), "{log}");
        assert_eq!(committed, entries("projecting a log entry"), "{log}");
    }
}

#[test]
fn sql_parser_logs_only_if_the_filter_names_it() {
    for (level, is_logged) in [("debug", false), ("info,sqlparser=debug", true)] {
        let server = Server::start_with(&["--log-level", level]);
        server.rows("SELECT 1 + 1; SET log_statement = 'all'; SELECT 'last statement';");

        let log = server.wait_for_log("last statement");
        assert_eq!(log.contains("sqlparser::"), is_logged, "{level}: {log}");
    }
}

#[test]
fn changes_of_stored_views_are_always_logged() {
    let server = Server::start_with(&["--log-level", "error"]);
    let changes = [
        "CREATE VIEW v AS SELECT 1",
        "COMMENT ON VIEW v IS 'one'",
        "ALTER VIEW v RENAME TO w",
        "DROP VIEW IF EXISTS missing, w",
    ];
    server.run(&changes.join(";\n"));

    let log = server.wait_for_log("DROP VIEW");
    for change in changes {
        assert!(log.contains(&format!("role \"rotabase\" changes views: {change}")), "{log}");
    }
}
