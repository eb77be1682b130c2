//! Parses the scripts in `tests/soak/`.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use rotabase_tests::files::{in_repository, read, with_extension};

use super::state::{FOUNDERS, JOINED, REPLICA};

#[derive(Debug, Default)]
pub(super) struct Script {
    pub(super) name: String,
    /// For each client of the script, the numbers of the servers that it uses in turn.
    pub(super) clients: Vec<RangeInclusive<usize>>,
    /// Whether any number of clients can run the script. The workload then chooses them.
    pub(super) is_for_crowd: bool,
    /// The time between two rounds.
    pub(super) pause: Duration,
    /// The SQLSTATEs that end a round without failing the test.
    pub(super) tolerated: Vec<String>,
    pub(super) statements: Vec<Statement>,
}

#[derive(Debug, Default)]
pub(super) struct Statement {
    pub(super) line: usize,
    pub(super) sql: String,
    /// The data of a `COPY … FROM STDIN`.
    pub(super) input: String,
    /// The variants of the product's enums that the statement exercises.
    pub(super) covers: Vec<String>,
    /// The SQLSTATE with which the statement must fail.
    pub(super) fails: Option<String>,
    /// Whether the client sends cancel requests until the statement ends.
    pub(super) is_cancelled: bool,
    /// Whether the statement must return or change a row.
    pub(super) needs_rows: bool,
    /// Whether the columns of the first row become variables.
    pub(super) sets_variables: bool,
}

/// The first words of the statements that report a number of rows.
const WITH_ROW_COUNT: [&str; 11] = [
    "SELECT", "VALUES", "TABLE", "WITH", "INSERT", "UPDATE", "DELETE", "COPY", "FETCH", "MOVE",
    "EXECUTE",
];

impl Script {
    pub(super) fn of_clients() -> Vec<Self> {
        let paths = with_extension(&in_repository("tests/soak/clients"), "sql");
        paths.iter().map(|path| Self::parse(path)).collect()
    }

    pub(super) fn named(name: &str) -> Self {
        Self::parse(&in_repository(&format!("tests/soak/{name}.sql")))
    }

    fn parse(path: &Path) -> Self {
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let mut script = Self { name, pause: Duration::from_secs(1), ..Self::default() };
        let empty = || Statement { needs_rows: true, ..Statement::default() };
        let (text, mut next) = (read(path), empty());
        let mut lines = text.lines().zip(1..);
        while let Some((line, number)) = lines.next() {
            if let Some(directive) = line.strip_prefix("--: ") {
                script.apply(directive, &mut next);
                continue;
            }
            if line.is_empty() || line.starts_with("--") {
                continue;
            }
            if next.sql.is_empty() {
                next.line = number;
            }
            next.sets_variables = line.ends_with("\\gset");
            next.sql.extend([line.trim_end_matches("\\gset"), "\n"]);
            if next.sets_variables || line.ends_with(';') {
                next.needs_rows &= WITH_ROW_COUNT.iter().any(|word| next.sql.starts_with(word));
                if next.sql.contains("FROM STDIN") {
                    let data = lines.by_ref().take_while(|(line, _)| *line != "\\.");
                    next.input = data.flat_map(|(line, _)| [line, "\n"]).collect();
                }
                script.statements.push(std::mem::replace(&mut next, empty()));
            }
        }
        assert!(next.sql.is_empty(), "{}: the last statement has no end", path.display());
        script
    }

    fn apply(&mut self, directive: &str, next: &mut Statement) {
        let (name, value) = directive.split_once(' ').unwrap_or((directive, ""));
        let words = value.split(' ');
        match name {
            "clients" => self.clients = words.map(servers).collect(),
            "crowd" => self.is_for_crowd = true,
            "pause" => self.pause = Duration::from_millis(value.parse().expect("milliseconds")),
            "tolerates" => self.tolerated = words.map(str::to_owned).collect(),
            "covers" => next.covers = words.map(str::to_owned).collect(),
            "fails" => next.fails = Some(value.to_owned()),
            "cancel" => (next.is_cancelled, next.fails) = (true, Some("57014".to_owned())),
            "maybe-empty" => next.needs_rows = false,
            _ => panic!("{}: unknown directive {directive:?}", self.name),
        }
    }
}

pub(super) fn servers(word: &str) -> RangeInclusive<usize> {
    match word {
        "nodes" => FOUNDERS[0]..=JOINED,
        "joined" => JOINED..=JOINED,
        "replica" => REPLICA..=REPLICA,
        _ => panic!("unknown kind of client {word:?}"),
    }
}
