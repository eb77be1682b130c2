//! A write to the log that the operating system rejects.
//!
//! A file size limit causes the failure. It applies to a whole process, so each test runs itself in a child process.

use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Output};

use rotabase_database::{Connection, Database, DatabaseConfig, Error, SqlState};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};

use crate::{ADD_AIRPORT, DEADLINE, airports};

/// The variable that passes the data directory to the child.
const DIRECTORY: &str = "ROTABASE_TEST_DIRECTORY";

/// Runs a test in a child that ignores `SIGXFSZ`, so that a write beyond the limit returns an error.
fn run_in_child(test: &str) -> Output {
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", "trap '' XFSZ; ulimit -c 0; exec \"$0\" \"$@\""]);
    shell.arg(std::env::current_exe().unwrap());
    shell.args(["--exact", &format!("storage_failure::{test}")]);
    shell.env(DIRECTORY, directory.path()).output().unwrap()
}

/// Stores the airport FRA, and returns the error of a second write during which no file can grow.
async fn fail_a_write(conn: &Connection) -> Error {
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let limit = getrlimit(Resource::Fsize);
    setrlimit(Resource::Fsize, Rlimit { current: Some(1), ..limit }).unwrap();
    let result = conn.execute(ADD_AIRPORT, &[&"MUC"]).await;
    setrlimit(Resource::Fsize, limit).unwrap();
    result.unwrap_err()
}

#[tokio::test]
async fn embedded_database_is_poisoned() {
    let Some(directory) = std::env::var_os(DIRECTORY) else {
        let output = run_in_child("embedded_database_is_poisoned");
        let has_run = String::from_utf8_lossy(&output.stdout).contains("1 passed");
        return assert!(output.status.success() && has_run, "{output:?}");
    };
    let db = Database::open(&directory).await.unwrap();
    let (conn, mut session) = (db.connect().unwrap(), db.session("rotabase").unwrap());
    let mut events = db.events(None).await.unwrap();
    assert!(!db.is_poisoned());
    let first = fail_a_write(&conn).await;
    assert!(["58030", "08007"].contains(&first.state.0), "{first:?}");
    assert!(db.is_poisoned());
    let ended = async {
        loop {
            match events.next().await.unwrap() {
                Ok(event) => assert_eq!(event.aggregate_id, "FRA"),
                Err(error) => return error,
            }
        }
    };
    for error in [
        tokio::time::timeout(DEADLINE, ended).await.unwrap(),
        conn.execute(ADD_AIRPORT, &[&"HAM"]).await.unwrap_err(),
        conn.query("SELECT * FROM airports", &[]).await.unwrap_err(),
        session.run_text("SELECT 1", &[], usize::MAX).await.unwrap_err(),
        db.connect().unwrap_err(),
    ] {
        assert_eq!(error.state, SqlState::IO_ERROR);
        assert!(error.message.contains("poisoned") && error.hint.is_some(), "{error:?}");
    }
    drop((db, conn, session, events));

    let conn = Database::open(&directory).await.unwrap().connect().unwrap();
    conn.execute(ADD_AIRPORT, &[&"HAM"]).await.unwrap();
    assert_eq!(airports(&conn).await, ["FRA", "HAM"]);
}

#[test]
fn server_process_aborts() {
    let Some(directory) = std::env::var_os(DIRECTORY) else {
        let output = run_in_child("server_process_aborts");
        return assert_eq!(output.status.signal(), Some(Signal::ABORT.as_raw()), "{output:?}");
    };
    rotabase_database::internal::database::new_runtime().unwrap().block_on(async {
        let db = Database::open_for_server(DatabaseConfig::new(directory)).await.unwrap();
        fail_a_write(&db.connect().unwrap()).await;
        // Another thread may still be about to abort.
        tokio::time::sleep(DEADLINE).await;
    });
}
