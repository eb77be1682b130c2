//! Parses a transcript into cases, with its includes and loops resolved. Panics on a malformed line.

use std::path::Path;

use crate::files::read;

/// Introduces an expectation, after a statement or on a line of its own.
const ARROW: &str = "--> ";

#[derive(Clone)]
pub(super) enum Step {
    /// Gives the case's server four shards.
    Sharded,
    Define(String, String),
    Run(Statement),
}

#[derive(Clone)]
pub(super) struct Statement {
    /// The file and the line.
    pub(super) location: String,
    pub(super) session: String,
    pub(super) sql: String,
    /// The data lines of `COPY … FROM STDIN`, with their prefixes.
    pub(super) input: Vec<String>,
    pub(super) expected: Vec<String>,
}

/// An unindented line with its continuation lines, input and expectations.
struct Entry {
    location: String,
    text: String,
    input: Vec<String>,
    expected: Vec<String>,
}

pub(super) struct Transcript {
    /// The steps before the first case.
    pub(super) setup: Vec<Step>,
    /// The name and the steps of each case.
    pub(super) cases: Vec<(String, Vec<Step>)>,
}

pub(super) fn transcript(file: &Path) -> Transcript {
    let entries = entries(file);
    let name = |entry: &Entry| entry.text.strip_prefix("== ").map(str::to_owned);
    let mut bodies = entries.split(|entry| name(entry).is_some());
    let setup = bodies.next().map_or_default(steps);

    let mut cases = Vec::new();
    for (name, body) in entries.iter().filter_map(name).zip(bodies) {
        let Some(table) = body.first().and_then(|it| it.text.strip_prefix("\\each ")) else {
            cases.push((name, steps(body)));
            continue;
        };
        for (line, row) in table.lines().skip(1).zip(definitions(table, &body[0].location)) {
            cases.push((format!("{name}: {line}"), [row, steps(&body[1..])].concat()));
        }
    }
    assert!(!cases.is_empty(), "{} has no case", file.display());
    Transcript { setup, cases }
}

/// Returns the variables that each row of a table defines. Its first line has their names.
fn definitions(table: &str, location: &str) -> Vec<Vec<Step>> {
    let mut rows = table.lines().map(|row| row.split(" | ").map(str::trim).collect::<Vec<_>>());
    let names = rows.next().unwrap_or_default();
    let define = |values: Vec<&str>| {
        assert_eq!(values.len(), names.len(), "{location}: {values:?}");
        let pairs = names.iter().zip(values);
        pairs.map(|(name, value)| Step::Define((*name).into(), value.into())).collect()
    };

    let definitions: Vec<_> = rows.map(define).collect();
    assert!(!definitions.is_empty(), "{location}: the table has no values");
    definitions
}

fn entries(file: &Path) -> Vec<Entry> {
    let mut found: Vec<Entry> = Vec::new();
    for (index, line) in read(file).lines().enumerate() {
        let location = format!("{}:{}", file.display(), index + 1);
        let (text, expected) = line.split_once(ARROW).map_or((line, None), |it| (it.0, Some(it.1)));
        if line.is_empty() || line.starts_with("-- ") {
            continue;
        }
        if let Some(included) = line.strip_prefix("\\include ") {
            found.extend(entries(&file.with_file_name(included)));
            continue;
        }
        if !text.is_empty() && !text.starts_with([' ', '<']) {
            found.push(Entry {
                location,
                text: String::new(),
                input: Vec::new(),
                expected: Vec::new(),
            });
        }
        let entry = found.last_mut().expect("a transcript begins with an unindented line");
        if text.starts_with('<') {
            entry.input.push(text.to_owned());
        } else if !text.trim().is_empty() {
            let separator = if entry.text.is_empty() { "" } else { "\n" };
            entry.text.extend([separator, text.trim()]);
        }
        entry.expected.extend(expected.map(str::to_owned));
    }
    found
}

fn steps(entries: &[Entry]) -> Vec<Step> {
    let Some((entry, mut rest)) = entries.split_first() else { return Vec::new() };
    let mut found = Vec::new();
    if let Some(table) = entry.text.strip_prefix("\\for ") {
        let end = rest.iter().position(|it| it.text == "\\end").expect("\\for has an \\end");
        for row in definitions(table, &entry.location) {
            found.extend(row);
            found.extend(steps(&rest[..end]));
        }
        rest = &rest[end + 1..];
    } else {
        found.push(step(entry));
    }
    found.extend(steps(rest));
    found
}

fn step(Entry { location, text, input, expected }: &Entry) -> Step {
    let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    let Some(directive) = first.strip_prefix('\\') else {
        let (session, sql) =
            first.strip_prefix('@').map_or(("", text.as_str()), |name| (name, rest));
        return Step::Run(Statement {
            location: location.clone(),
            session: session.to_owned(),
            sql: sql.to_owned(),
            input: input.clone(),
            expected: expected.clone(),
        });
    };
    assert!(expected.is_empty(), "{location}: only a statement has a result");
    match (directive, rest.split_once(char::is_whitespace)) {
        ("sharded", None) => Step::Sharded,
        ("define", Some((name, text))) => Step::Define(name.to_owned(), text.to_owned()),
        _ => panic!("{location}: invalid directive {text}"),
    }
}
