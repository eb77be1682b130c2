//! Parses the files in `benches/statements/` and `benches/jobs/`.
//!
//! A file is SQL with directives in comments. Each SQL statement ends with a semicolon at the end of a line. `{name}`
//! is a placeholder, such as a column of `statements/parameters.sql`.
//!
//! | Directive | Meaning |
//! | --- | --- |
//! | `-- @statement NAME` | Starts an entry. The SQL statements that follow are timed together. |
//! | `-- @prepare` | The following statements run before the timed ones, which then start at `-- @measure`. |
//! | `-- @restore` | The following statements undo the changes of the timed ones. |
//! | `-- @for-each` | The next query is not timed. The statements from there to `-- @end` are sent once for each of its rows, with its columns as further placeholders. |
//!
//! The part `statements` also has these:
//!
//! | Directive | Meaning |
//! | --- | --- |
//! | `-- @reinsert CONDITION` | Saves the matching legs before each round, and inserts them again after it. |
//! | `-- @alternatives` | The following queries are equivalent to the timed one. Each system runs its fastest form. Those in `scans.sql` are only for DuckDB. |
//! | `-- @bulk` | The timed writes change many legs each, so PostgreSQL uses statement triggers instead of row triggers. |
//! | `-- @compare COLUMN` | Only this column must be equal on both systems, because the order has ties. The columns `changed_at`, `recorded_at` and `transaction_id` are never compared. |
//!
//! `docs/reference/benchmarks.md` describes `@fixed` and `@database`, which belong to the part `jobs`.

use crate::process::read_own_file;

/// A named sequence of SQL statements that is timed as a whole.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) prepare: Vec<Step>,
    pub(crate) measure: Vec<Step>,
    pub(crate) restore: Vec<Step>,
    pub(crate) alternatives: Vec<String>,
    pub(crate) is_bulk: bool,
    /// The condition for the legs that are inserted again after each round.
    pub(crate) reinsert: Option<String>,
    /// The only column that is compared, if the other columns depend on the order of ties.
    pub(crate) compared_column: Option<String>,
    /// Whether the job needs equally many rows in a schedule of any size.
    pub(crate) has_fixed_rows: bool,
    pub(crate) database: Database,
}

/// The database on which a job runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Database {
    /// The running server with the season.
    #[default]
    Shared,
    /// A new server for each round, with the season as it was loaded.
    Loaded,
    /// A new server for each round, without data.
    Empty,
}

/// One statement, or a group of statements that is repeated.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Once(String),
    ForEach { query: String, body: Vec<String> },
}

impl Entry {
    pub(crate) fn timed_statements(&self) -> impl Iterator<Item = &String> {
        self.measure.iter().flat_map(|step| match step {
            Step::Once(statement) => std::slice::from_ref(statement),
            Step::ForEach { body, .. } => body.as_slice(),
        })
    }
}

/// Parses a file of this crate. Panics if it is malformed.
pub(crate) fn read(name: &str) -> Vec<Entry> {
    parse(&read_own_file(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the entries whose names contain one of `patterns`, or all if there is no pattern.
pub(crate) fn select(entries: Vec<Entry>, patterns: &[String]) -> Result<Vec<Entry>, String> {
    select_by(entries, patterns, |entry| &entry.name)
}

/// Like [`select`], for any entries that have names.
pub(crate) fn select_by<T>(
    mut entries: Vec<T>,
    patterns: &[String],
    name: fn(&T) -> &str,
) -> Result<Vec<T>, String> {
    let matches = |entry: &T, pattern: &String| name(entry).contains(pattern.as_str());
    if let Some(unused) = patterns.iter().find(|it| !entries.iter().any(|entry| matches(entry, it)))
    {
        return Err(format!("no statement has a name that contains \"{unused}\""));
    }

    entries.retain(|entry| patterns.is_empty() || patterns.iter().any(|it| matches(entry, it)));
    Ok(entries)
}

/// Parses the text of a file.
pub(crate) fn parse(text: &str) -> Result<Vec<Entry>, String> {
    let mut parser = Parser::default();
    for (number, line) in (1..).zip(text.lines()) {
        parser.line(line.trim()).map_err(|error| format!("line {number}: {error}"))?;
    }
    parser.expect_boundary().map_err(|error| format!("end of file: {error}"))?;
    if let Some(entry) = parser.entries.iter().find(|entry| entry.measure.is_empty()) {
        return Err(format!("\"{}\" has no statement to measure", entry.name));
    }
    Ok(parser.entries)
}

#[derive(Clone, Copy, Default)]
enum Section {
    Prepare,
    #[default]
    Measure,
    Restore,
    Alternatives,
}

#[derive(Default)]
struct Parser {
    entries: Vec<Entry>,
    section: Section,
    /// The lines of the statement whose semicolon has not been read yet.
    lines: Vec<String>,
    /// The statements since `@for-each`, if its `@end` has not been read yet.
    group: Option<Vec<String>>,
}

impl Parser {
    fn line(&mut self, line: &str) -> Result<(), String> {
        if let Some(directive) = line.strip_prefix("-- @") {
            let (name, argument) = directive.split_once(' ').unwrap_or((directive, ""));
            return self.directive(name, argument.trim());
        }
        if line.is_empty() || line.starts_with("--") {
            return Ok(());
        }
        let last_line = line.strip_suffix(';');
        self.lines.push(last_line.unwrap_or(line).to_owned());
        if last_line.is_none() {
            return Ok(());
        }
        let statement = std::mem::take(&mut self.lines).join(" ");
        match &mut self.group {
            Some(group) => group.push(statement),
            None => self.push(Step::Once(statement))?,
        }
        Ok(())
    }

    fn directive(&mut self, name: &str, argument: &str) -> Result<(), String> {
        let group = if name == "end" { self.group.take() } else { None };
        self.expect_boundary()?;
        match (name, argument.is_empty()) {
            ("statement", false) => {
                self.entries.push(Entry { name: argument.to_owned(), ..Entry::default() });
                self.section = Section::Measure;
            }
            ("prepare", true) => self.section = Section::Prepare,
            ("measure", true) => self.section = Section::Measure,
            ("restore", true) => self.section = Section::Restore,
            ("alternatives", true) => self.section = Section::Alternatives,
            ("reinsert", false) => self.entry()?.reinsert = Some(argument.to_owned()),
            ("compare", false) => self.entry()?.compared_column = Some(argument.to_owned()),
            ("bulk", true) => self.entry()?.is_bulk = true,
            ("fixed", true) => self.entry()?.has_fixed_rows = true,
            ("database", _) if argument == "loaded" => self.entry()?.database = Database::Loaded,
            ("database", _) if argument == "empty" => self.entry()?.database = Database::Empty,
            ("for-each", true) => self.group = Some(Vec::new()),
            ("end", true) => {
                let body = group.filter(|group| group.len() > 1);
                let mut body = body.ok_or("@end must follow @for-each, a query and a statement")?;
                self.push(Step::ForEach { query: body.remove(0), body })?;
            }
            _ => return Err(format!("unknown directive or wrong argument: @{name}")),
        }
        Ok(())
    }

    fn expect_boundary(&self) -> Result<(), &'static str> {
        if !self.lines.is_empty() {
            return Err("the preceding statement has no semicolon");
        }
        if self.group.is_some() {
            return Err("@for-each has no @end");
        }
        Ok(())
    }

    fn entry(&mut self) -> Result<&mut Entry, &'static str> {
        self.entries.last_mut().ok_or("the file must start with @statement")
    }

    fn push(&mut self, step: Step) -> Result<(), &'static str> {
        let (section, entry) = (self.section, self.entry()?);
        match section {
            Section::Prepare => entry.prepare.push(step),
            Section::Measure => entry.measure.push(step),
            Section::Restore => entry.restore.push(step),
            Section::Alternatives => match (step, &entry.measure[..]) {
                (Step::Once(query), [Step::Once(_)]) => entry.alternatives.push(query),
                _ => return Err("an alternative must replace one query with another"),
            },
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn once(statement: &str) -> Step {
        Step::Once(statement.to_owned())
    }

    #[test]
    fn directives_assign_statements_to_sections() {
        let text = "-- A comment.\n-- @statement a write\n-- @reinsert id = '{leg}'\n-- @prepare\nSELECT 1;\n\
            -- @measure\n-- @for-each\nSELECT id\n  FROM legs;\nDELETE {id};\n-- @end\nSELECT ';' AS a;\n\
            -- @restore\nSELECT 2;\n\n-- @statement a read\n-- @compare a\nSELECT 3;\n-- @alternatives\nSELECT 4;";
        let group = Step::ForEach {
            query: "SELECT id FROM legs".to_owned(),
            body: vec!["DELETE {id}".to_owned()],
        };
        let write = Entry {
            name: "a write".to_owned(),
            prepare: vec![once("SELECT 1")],
            measure: vec![group, once("SELECT ';' AS a")],
            restore: vec![once("SELECT 2")],
            reinsert: Some("id = '{leg}'".to_owned()),
            ..Entry::default()
        };
        let read = Entry {
            name: "a read".to_owned(),
            measure: vec![once("SELECT 3")],
            alternatives: vec!["SELECT 4".to_owned()],
            compared_column: Some("a".to_owned()),
            ..Entry::default()
        };
        assert_eq!(parse(text).unwrap(), [write, read]);
    }

    #[test]
    fn patterns_select_by_a_part_of_the_name() {
        let names = |patterns: &[&str]| {
            let text = "-- @statement one leg\nSELECT 1;\n-- @statement all legs\nSELECT 2;";
            let patterns: Vec<_> = patterns.iter().map(ToString::to_string).collect();
            let selected = select(parse(text)?, &patterns)?;
            Ok::<Vec<_>, String>(selected.into_iter().map(|entry| entry.name).collect())
        };
        assert_eq!(names(&[]).unwrap(), ["one leg", "all legs"]);
        assert_eq!(names(&["all", "legs"]).unwrap(), ["all legs"]);
        assert!(names(&["all", "no such name"]).is_err());
    }

    #[test]
    fn malformed_files_are_rejected() {
        for (text, expected) in [
            ("SELECT 1;", "line 1: the file must start with @statement"),
            ("-- @statement", "line 1: unknown directive or wrong argument: @statement"),
            ("-- @statement a\n-- @restor", "line 2: unknown directive"),
            ("-- @statement a\nSELECT 1\n-- @restore", "line 3: the preceding statement has no"),
            ("-- @statement a\nSELECT 1", "end of file: the preceding statement has no"),
            ("-- @statement a\n-- @for-each\nSELECT 1;", "end of file: @for-each has no @end"),
            ("-- @statement a\n-- @for-each\nSELECT 1;\n-- @end", "line 4: @end must follow"),
            ("-- @statement a", "\"a\" has no statement to measure"),
            ("-- @statement a\n-- @database full", "line 2: unknown directive or wrong argument"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.starts_with(expected), "{text}: {error}");
        }
    }
}
