//! Runs the sqllogictest files in `tests/slt/postgres/` on Rotabase and on PostgreSQL 15.
//!
//! An error is written as `SQLSTATE message`, then `DETAIL …` and `HINT …`. [`type_letter`] defines the
//! column types.

use std::fmt;
use std::path::Path;

use rotabase_tests::client::type_letter;
use rotabase_tests::files::{in_repository, with_extension};
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use sqllogictest::{ColumnType, DBOutput, QueryExpect, Record, Runner, StatementExpect};
use tokio::runtime::Handle;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

/// A column type letter in a `query` record.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Letter(char);

impl ColumnType for Letter {
    fn from_char(value: char) -> Option<Self> {
        "IRBDT".contains(value).then_some(Self(value))
    }

    fn to_char(&self) -> char {
        self.0
    }
}

/// An error message prefixed with its SQLSTATE.
#[derive(Debug)]
struct Failure(String);

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Failure {}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(db) = error.as_db_error() else { return Self(format!("{error:?}")) };
        let mut text = format!("{} {}", db.code().code(), db.message());
        for (label, part) in [("DETAIL", db.detail()), ("HINT", db.hint())] {
            if let Some(part) = part {
                text = format!("{text} {label} {part}");
            }
        }
        Self(text)
    }
}

struct Connection {
    client: Client,
}

impl Connection {
    async fn open(conninfo: &str) -> Result<Self, Failure> {
        let (client, connection) = tokio_postgres::connect(conninfo, NoTls).await?;
        tokio::spawn(connection);
        client.batch_execute("SET timezone = 'UTC'").await?;
        Ok(Self { client })
    }

    /// Returns the names and types of the result columns. Empty if the statement cannot be prepared or returns no rows.
    async fn types(&self, sql: &str) -> Vec<(String, Type)> {
        let Ok(statement) = self.client.prepare(sql).await else { return Vec::new() };
        statement.columns().iter().map(|it| (it.name().to_owned(), it.type_().clone())).collect()
    }
}

fn shown(value: Option<&str>) -> String {
    match value {
        None => "NULL".to_owned(),
        Some("") => "(empty)".to_owned(),
        Some(text) => text.to_owned(),
    }
}

impl sqllogictest::DB for Connection {
    type Error = Failure;
    type ColumnType = Letter;

    fn run(&mut self, sql: &str) -> Result<DBOutput<Letter>, Failure> {
        tokio::task::block_in_place(|| Handle::current().block_on(self.run_script(sql)))
    }
}

impl Connection {
    async fn run_script(&self, sql: &str) -> Result<DBOutput<Letter>, Failure> {
        let messages = self.client.simple_query(sql).await?;
        let (mut columns, mut rows, mut count) = (None, Vec::new(), 0);
        for message in messages {
            match message {
                SimpleQueryMessage::RowDescription(description) => {
                    columns = Some(description.len());
                }
                SimpleQueryMessage::Row(row) => {
                    rows.push((0..row.len()).map(|at| shown(row.get(at))).collect());
                }
                SimpleQueryMessage::CommandComplete(n) => count = n,
                _ => {}
            }
        }
        let Some(columns) = columns else { return Ok(DBOutput::StatementComplete(count)) };
        let mut types: Vec<Letter> =
            self.types(sql).await.iter().map(|(_, ty)| Letter(type_letter(ty))).collect();
        // Columns of statements that cannot be prepared (SHOW in a failed transaction, EXECUTE) count as text.
        types.resize(columns, Letter('T'));
        Ok(DBOutput::Rows { types, rows })
    }
}

async fn run(conninfo: &str, label: &str, file: &Path) -> Option<String> {
    let mut runner = Runner::new(|| Connection::open(conninfo));
    runner.add_label(label);
    runner.with_column_validator(sqllogictest::strict_column_validator);
    let outcome = runner.run_file_async(file).await;
    outcome.err().map(|error| format!("{label}: {error}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shared_slt_files_pass_on_both_servers() {
    let postgres = Postgres::start();
    let schema = in_repository("tests/slt/postgres/schema.sql");
    let schema = std::fs::read_to_string(schema).unwrap();
    let mut failures = Vec::new();
    let files = with_extension(&in_repository("tests/slt/postgres"), "slt");
    assert!(!files.is_empty());
    let ignored = with_extension(&in_repository("tests/slt"), "slt");
    assert!(
        ignored.is_empty(),
        "scripts for Rotabase alone belong in tests/transcripts/: {ignored:?}"
    );
    for file in files {
        let server = Server::start();
        postgres.run(&schema);
        failures.extend(run(&postgres.conninfo(), "postgres", &file).await);
        failures.extend(run(&server.conninfo(), "rotabase", &file).await);
        failures.extend(differences(&server, &postgres, &file).await);
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Returns the statements of a file whose column names or types differ between the servers. The runner compares the
/// rows.
async fn differences(server: &Server, postgres: &Postgres, file: &Path) -> Vec<String> {
    let ours = Connection::open(&server.conninfo()).await.unwrap();
    let theirs = Connection::open(&postgres.conninfo()).await.unwrap();
    let mut differences = Vec::new();
    for record in sqllogictest::parse_file::<Letter>(file).unwrap() {
        let sql = match record {
            Record::Query { sql, expected: QueryExpect::Results { .. }, .. } => sql,
            Record::Statement { sql, expected: StatementExpect::Ok, .. }
                if sql.starts_with("INSERT") =>
            {
                sql
            }
            _ => continue,
        };
        let (found, expected) = (ours.types(&sql).await, theirs.types(&sql).await);
        if found != expected {
            differences.push(format!("{sql}\n  found {found:?}\n  expected {expected:?}"));
        }
    }
    differences
}
