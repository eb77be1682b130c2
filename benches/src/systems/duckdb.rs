//! Runs DuckDB in a Python process, through `benches/duckdb/scans.py`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::connection::Connection;
use crate::process::own_file;

/// The tables and columns that the script expects.
const TABLES: [(&str, &str); 3] = [
    (
        "legs",
        "rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time",
    ),
    ("airports", "code, minimum_ground_time"),
    ("airplanes", "rotation_id, minimum_ground_time"),
];

/// The effort that goes into a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tuning {
    /// The first form of the query, on one checkpointed table.
    Plain,
    /// The fastest form, on the fastest copy of the data.
    Best,
}

/// A DuckDB process with a schedule.
pub(crate) struct DuckDb {
    process: Child,
    queries: ChildStdin,
    responses: BufReader<ChildStdout>,
    _directory: TempDir,
}

/// Returns the name and version of the DuckDB that a Python interpreter imports.
pub(crate) fn version(python: &Path) -> Result<String, String> {
    match Command::new(python).args(["-c", "import duckdb; print(duckdb.__version__)"]).output() {
        Ok(output) if output.status.success() => {
            Ok(format!("DuckDB {}", String::from_utf8_lossy(&output.stdout).trim()))
        }
        _ => Err(format!("{} cannot import duckdb; set --duckdb", python.display())),
    }
}

impl DuckDb {
    /// Starts DuckDB with a copy of Rotabase's schedule.
    pub(crate) fn start(python: &Path, rotabase: &Connection) -> Self {
        version(python).unwrap_or_else(|error| panic!("{error}"));

        let directory = tempfile::tempdir().expect("a temporary directory");
        for (table, columns) in TABLES {
            let copy = format!("COPY (SELECT {columns} FROM {table}) TO STDOUT (FORMAT csv)");
            let file = directory.path().join(table).with_extension("csv");
            std::fs::write(file, rotabase.copy_out(&copy)).expect("a writable directory");
        }

        let mut process = Command::new(python)
            .arg(own_file("duckdb/scans.py"))
            .arg(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("Python starts");
        let queries = process.stdin.take().expect("piped");
        let responses = BufReader::new(process.stdout.take().expect("piped"));
        Self { process, queries, responses, _directory: directory }
    }

    /// Runs one of several equivalent queries, and returns its rows as text and its milliseconds.
    pub(crate) fn timed(
        &mut self,
        forms: &[&String],
        tuning: Tuning,
    ) -> (Vec<Vec<Option<String>>>, f64) {
        let request = json!({ "queries": forms, "tuned": tuning == Tuning::Best });
        writeln!(self.queries, "{request}").expect("Python runs");

        let mut line = String::new();
        self.responses.read_line(&mut line).expect("Python runs");
        let mut response: Value =
            serde_json::from_str(&line).expect("DuckDB succeeds; see its standard error output");

        let rows = serde_json::from_value(response["rows"].take()).expect("rows");
        (rows, response["milliseconds"].as_f64().expect("a time"))
    }
}

impl Drop for DuckDb {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
