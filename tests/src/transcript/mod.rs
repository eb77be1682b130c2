//! Runs transcripts: SQL statements with their expected results. `tests/transcripts/README.md` describes the format.

mod expectation;
pub mod interleaving;
mod parse;
mod prepared_server;

use std::collections::BTreeMap;
use std::path::Path;

use futures::TryStreamExt as _;
use tokio_postgres::SimpleQueryMessage;

use self::expectation::{Outcome, fields};
use self::parse::{Statement, Transcript};
use self::prepared_server::{PreparedServer, ShardedTemplate};
use crate::client::{TestClient, type_letter};

/// Runs the cases of a transcript, and returns the number of servers that they needed. Panics with the first mismatch of
/// every case that fails.
pub async fn run(file: &Path) -> usize {
    let Transcript { setup, cases } = parse::transcript(file);
    let template = ShardedTemplate::default();
    let mut unchanged: Option<PreparedServer> = None;
    let (mut servers, mut failures) = (0, Vec::new());

    for (name, steps) in cases {
        let result = async {
            let server = match unchanged.take().filter(|server| server.suits(&setup, &steps)) {
                Some(server) => server,
                None => {
                    servers += 1;
                    PreparedServer::start(&setup, &steps, &template).await?
                }
            };
            server.run(&steps).await?;
            unchanged = server.is_unchanged().await.then_some(server);
            Ok::<_, String>(())
        };
        if let Err(failure) = result.await {
            failures.push(format!("== {name}\n{failure}"));
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
    servers
}

async fn run_statement(
    session: &TestClient,
    statement: &Statement,
    variables: &mut Variables,
) -> Result<(), String> {
    let sql = variables.expand(&statement.sql)?;
    let mut outcome = outcome_of(session, &sql, &input_of(statement, variables)?).await;
    if statement.expected.iter().any(|line| line.starts_with("types ")) {
        let prepared =
            session.0.prepare(&sql).await.map_err(|error| format!("{sql}: {error:?}"))?;
        let letters: String = prepared.columns().iter().map(|it| type_letter(it.type_())).collect();
        outcome.summary.push(format!("types {letters}"));
    }
    check(&sql, &outcome, statement, variables)
}

/// Returns the data of `COPY … FROM STDIN`.
fn input_of(statement: &Statement, variables: &Variables) -> Result<String, String> {
    let mut input = String::new();
    for line in &statement.input {
        match variables.expand(line)?.split_once(' ') {
            Some(("<", data)) => input.push_str(data),
            Some(("<|", data)) => input.push_str(&data.replace('|', "\n")),
            _ => return Err(format!("invalid input {line}")),
        }
        input.push('\n');
    }
    Ok(input)
}

/// Fails if an import of a file in `sql` has warned. Only the rows that `ON_ERROR ignore` skips may cause a warning.
#[track_caller]
pub fn assert_no_import_warning(sql: &str, diagnostics: &str) {
    let words = sql.to_lowercase();
    let imports = |it| words.contains(&format!("copy {it} from"));
    let is_import = ["schedule", "ssim", "schedule_messages"].into_iter().any(imports);
    let warns =
        diagnostics.lines().any(|it| it.starts_with("WARNING") || it.contains(": WARNING:"));
    assert!(
        !(is_import && warns) || words.contains("on_error ignore"),
        "{sql}\nwarns:\n{diagnostics}"
    );
}

/// Runs a statement, and returns its rows, notices and error.
async fn outcome_of(session: &TestClient, sql: &str, input: &str) -> Outcome {
    let mut outcome = execute(session, sql, input).await.unwrap_or_else(|error| {
        let lines = error.as_db_error().map_or_else(|| vec![format!("ERROR {error:?}")], fields);
        Outcome { diagnostics: lines, ..Outcome::default() }
    });
    outcome.diagnostics.splice(..0, session.notices().iter().flat_map(fields));
    assert_no_import_warning(sql, &outcome.diagnostics.join("\n"));
    outcome
}

/// Compares the outcome of `sql` with a statement's expectations, and saves its rows if they ask for that.
fn check(
    sql: &str,
    outcome: &Outcome,
    statement: &Statement,
    variables: &mut Variables,
) -> Result<(), String> {
    let mut expected = Vec::new();
    for line in &statement.expected {
        match line.strip_prefix("save ") {
            Some(name) => variables.set(name, &outcome.rows.join("\n")),
            None => expected.extend(variables.expand(line)?.split('\n').map(str::to_owned)),
        }
    }
    if outcome.meets(&expected) {
        return Ok(());
    }
    Err(format!(
        "{sql}\nexpected:\n  {}\nfound:\n  {}",
        expected.join("\n  "),
        outcome.lines().join("\n  ")
    ))
}

/// Runs a statement. The rows of `COPY … TO` are its lines, and `COPY … FROM` has its command tag as a row.
async fn execute(
    session: &TestClient,
    sql: &str,
    input: &str,
) -> Result<Outcome, tokio_postgres::Error> {
    let mut outcome = Outcome::default();
    if sql.contains("FROM STDIN") {
        outcome.rows.push(format!("COPY {}", session.copy(sql, input).await?));
    } else if sql.contains("TO STDOUT") {
        let chunks: Vec<_> = session.0.copy_out(sql).await?.try_collect().await?;
        outcome.rows.extend(String::from_utf8_lossy(&chunks.concat()).lines().map(str::to_owned));
    } else {
        for message in session.0.simple_query(sql).await? {
            if let SimpleQueryMessage::Row(row) = message {
                let values: Vec<&str> =
                    (0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect();
                let text = if values == [""] { "(empty)".to_owned() } else { values.join("|") };
                outcome.rows.extend(text.split('\n').map(str::to_owned));
            } else if let SimpleQueryMessage::CommandComplete(count) = message {
                outcome.summary = vec![format!("count {count}")];
            }
        }
    }
    Ok(outcome)
}

/// The texts that `\define`, `\for` and `save` have named.
#[derive(Clone, Default)]
struct Variables(BTreeMap<String, String>);

impl Variables {
    fn set(&mut self, name: &str, text: &str) {
        self.0.insert(name.to_owned(), text.to_owned());
    }

    /// Replaces each `$name` and `$name(arguments)`. Works from the end, so that arguments are expanded first.
    fn expand(&self, text: &str) -> Result<String, String> {
        let is_variable = |at: &usize| text[at + 1..].starts_with(char::is_alphabetic);
        let Some(start) = text.rmatch_indices('$').map(|(at, _)| at).find(is_variable) else {
            return Ok(text.to_owned());
        };
        let mut rest =
            text[start + 1..].trim_start_matches(|it: char| it.is_alphanumeric() || it == '_');
        let name = &text[start + 1..text.len() - rest.len()];
        let mut value = self.0.get(name).ok_or_else(|| format!("${name} is not defined"))?.clone();
        if let Some((arguments, after)) = rest.strip_prefix('(').and_then(|it| it.split_once(')')) {
            for (index, argument) in arguments.split(", ").enumerate() {
                value = value.replace(&format!("%{}", index + 1), argument);
            }
            rest = after;
        }
        self.expand(&format!("{}{value}{rest}", &text[..start]))
    }
}
