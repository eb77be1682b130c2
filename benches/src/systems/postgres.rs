//! Starts the tuned PostgreSQL that all parts share, and creates the schema in `benches/postgres/`.

use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::eventually;
use rotabase_tests::postgres::Postgres;

use super::delays;
use crate::connection::Connection;
use crate::options::Options;
use crate::process::read_own_file;

/// The first version with `uuidv7()` and skip scans.
const VERSION_MIN: u32 = 18;

/// Returns the name and version of the PostgreSQL in a directory, unless it is missing or too old.
pub(crate) fn version(programs: &Path) -> Result<String, String> {
    let output = Command::new(programs.join("postgres")).arg("--version").output();
    let output = output.map_or_default(|it| it.stdout);
    let output = String::from_utf8_lossy(&output);

    let number = output.split_whitespace().nth(2).unwrap_or_default();
    let major = number.split(|it: char| !it.is_ascii_digit()).next().and_then(|it| it.parse().ok());
    if major < Some(VERSION_MIN) {
        let programs = programs.display();
        return Err(format!("{programs} has no PostgreSQL {VERSION_MIN} or later; set --postgres"));
    }
    Ok(format!("PostgreSQL {number}"))
}

/// Starts a server that will have no standbys, and so need not log bulk loads. It preloads the `library` of [`delays`].
pub(crate) fn start_single(options: &Options, library: Option<&Path>) -> Postgres {
    start(options, &["wal_level=minimal", "max_wal_senders=0"], library)
}

/// Starts a server for [`start_standbys`].
pub(crate) fn start_primary(options: &Options, library: Option<&Path>) -> Postgres {
    let server = start(options, &[], library);
    if library.is_some() {
        delays::start_relay(server.port);
    }
    server
}

fn start(options: &Options, settings: &[&str], library: Option<&Path>) -> Postgres {
    version(&options.postgres).unwrap_or_else(|error| panic!("{error}"));
    let programs = options.postgres.canonicalize().expect("the directory exists");

    // initdb writes these settings to the data directory, from which the standbys copy them.
    let file = read_own_file("postgres/settings.conf");
    let lines = file.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let shared: Vec<_> = lines.map(|line| format!("--set={}", line.replace(" = ", "="))).collect();

    let mut initdb = vec!["--no-sync", "--no-data-checksums"];
    initdb.extend(shared.iter().map(String::as_str));
    Postgres::start_in(&programs, &initdb, settings, library)
}

/// Starts two standbys. A commit then waits until one of them has synced it.
pub(crate) fn start_standbys(primary: &Postgres) -> [Postgres; 2] {
    let standbys = [(); 2].map(|()| primary.start_standby());
    primary
        .run("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'; SELECT pg_reload_conf()");

    eventually("both standbys count for the quorum", || {
        let states = primary.run("SELECT state, sync_state FROM pg_stat_replication");
        if states == "streaming|quorum\n".repeat(2) { Ok(()) } else { Err(states) }
    });
    standbys
}

/// Creates the schema in one transaction. `load` fills the tables before `legs` gets its indexes and triggers.
pub(crate) fn create_schema<T>(session: &Connection, load: impl FnOnce() -> T) -> T {
    session.query("BEGIN");
    run_script(session, "tables");
    let result = load();

    for script in ["after_load", "checks", "writes"] {
        run_script(session, script);
    }
    session.query("COMMIT");
    result
}

/// Fills a table that the open transaction has created with the rows of Rotabase's table of the same name. `clauses`
/// follow the query's FROM.
pub(crate) fn copy_from_rotabase(
    rotabase: &Connection,
    session: &Connection,
    table: &str,
    clauses: &str,
) {
    let columns = session.query(&format!("TABLE {table}")).columns.join(", ");
    let query = format!("SELECT {columns} FROM {table} {clauses}");
    let rows = rotabase.copy_out(&format!("COPY ({query}) TO STDOUT"));
    session.copy_in(&format!("COPY {table} FROM STDIN (FREEZE)"), &rows);
}

/// Computes the violations, and makes the triggers maintain them.
pub(crate) fn maintain_violations(session: &Connection) {
    run_script(session, "violations");
    session.query("ANALYZE broken_turns, shared_designators");
}

/// Copies the database of the server's only session, and returns a connection string for the copy, in which triggers
/// maintain the violations.
pub(crate) fn copy_with_violations(server: &Postgres, session: &Connection) -> String {
    session.query("CREATE DATABASE violations TEMPLATE rotabase STRATEGY file_copy");

    let conninfo = format!("{} dbname=violations", server.conninfo());
    maintain_violations(&Connection::open(&conninfo));
    conninfo
}

/// Reads all tables and indexes into the shared buffers.
pub(crate) fn prewarm(session: &Connection) {
    session.query(
        "CREATE EXTENSION IF NOT EXISTS pg_prewarm SCHEMA public;
         SELECT pg_prewarm(oid) FROM pg_class
         WHERE relnamespace::regnamespace::name = ANY (current_schemas(false)) AND relkind IN ('r', 'i')",
    );
}

pub(crate) fn run_script(session: &Connection, name: &str) {
    session.query(&read_own_file(&format!("postgres/{name}.sql")));
}
