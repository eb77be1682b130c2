//! Runs the manual's SQL examples exactly as printed. Each page gets one psql session on an empty database.
//!
//! A statement after the psql prompt must print the lines below it, where `…` matches any text within a line.
//! A `sql` code block must run without an error.

use std::ops::Range;
use std::process::Command;

use rotabase_tests::server::Server;
use rotabase_tests::{tool, walk};

use super::page::Page;

const PROMPT: &str = "rotabase=# ";

/// Separates the output of consecutive examples.
const SEPARATOR: &str = "@@example@@";

/// This page's `sql` blocks are for PostgreSQL. `foreign_tables.rs` runs them.
const POSTGRESQL_PAGE: &str = "docs/guide/integration.md";

#[derive(Debug)]
struct Example {
    input: String,
    /// The lines of the page that show the output; none for a `sql` block.
    output: Option<Range<usize>>,
}

fn ends_statement(line: &str) -> bool {
    line.ends_with(';') || line.contains('\\')
}

/// Splits a psql transcript into statements and their output.
fn transcript(page: &Page, block: Range<usize>) -> Vec<Example> {
    let mut starts: Vec<usize> =
        block.clone().filter(|&index| page.lines[index].starts_with(PROMPT)).collect();
    starts.push(block.end);
    let example = |bounds: &[usize]| {
        let (start, next) = (bounds[0], bounds[1]);
        let last = (start..next).find(|&index| ends_statement(&page.lines[index]));
        let last = last.unwrap_or_else(|| panic!("{}:{}: no semicolon", page.name, start + 1));
        let end = (last..next).rfind(|&index| !page.lines[index].is_empty()).unwrap_or(last) + 1;
        let input = page.lines[start..=last].join("\n").replacen(PROMPT, "", 1);
        Example { input, output: Some(last + 1..end) }
    };
    starts.windows(2).map(example).collect()
}

fn examples(page: &Page) -> Vec<Example> {
    let mut examples = Vec::new();
    for block in page.code_blocks() {
        if block.language == "sql" && page.name != POSTGRESQL_PAGE {
            examples.push(Example { input: page.lines[block.lines].join("\n"), output: None });
        } else {
            examples.extend(transcript(page, block.lines));
        }
    }
    examples
}

/// Compares a line with a pattern in which `…` matches any text.
pub(super) fn line_matches(pattern: &str, line: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(prefix) else { return false };
    (0..=rest.len()).filter_map(|at| rest.get(at..)).any(|tail| line_matches(pattern, tail))
}

/// Runs the examples in one session and returns the lines that each one printed.
fn run(examples: &[Example]) -> Vec<Vec<String>> {
    let mut script = String::new();
    for example in examples {
        script.extend(["\\echo ", SEPARATOR, "\n", &example.input, "\n"]);
    }
    let (server, directory) = (Server::start(), walk::working_directory());
    // Line buffering interleaves notices with results, as a terminal does.
    let psql = format!("timeout 120 stdbuf -oL psql -X \"{}\" 2>&1", server.conninfo());
    let mut shell = Command::new("sh");
    shell.args(["-c", &psql]).current_dir(directory.path());
    let printed = tool::run(&mut shell, &script).expect_success();
    let lines = |output: &str| -> Vec<String> {
        output.trim_end().lines().skip(1).map(|line| line.trim_end().to_owned()).collect()
    };
    let outputs: Vec<_> = printed.split(SEPARATOR).skip(1).map(lines).collect();
    assert_eq!(outputs.len(), examples.len(), "{printed}");
    outputs
}

/// Returns the problems with a page's examples.
fn check(page: &Page, examples: &[Example]) -> Vec<String> {
    let (mut problems, mut current) = (Vec::new(), page.lines.clone());
    // Works backwards, so that a replacement does not shift the lines of the remaining examples.
    for (example, printed) in examples.iter().zip(run(examples)).rev() {
        if let Some(range) = example.output.clone() {
            let shown = &page.lines[range.clone()];
            let is_current = shown.len() == printed.len()
                && shown.iter().zip(&printed).all(|(pattern, line)| line_matches(pattern, line));
            if !is_current {
                current.splice(range, printed);
            }
        } else if let Some(error) = printed.iter().find(|line| line.contains("ERROR:")) {
            problems.push(format!("{}: {error}\n{}", page.name, example.input));
        }
    }
    problems.extend(page.check_or_update(&current));
    problems
}

#[test]
fn sql_examples_print_the_output_shown() {
    let (mut problems, mut count) = (Vec::new(), 0);
    for page in &Page::all() {
        let examples = examples(page);
        count += examples.len();
        if !examples.is_empty() {
            problems.extend(check(page, &examples));
        }
    }
    assert!(count > 80, "found only {count} examples");
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}
