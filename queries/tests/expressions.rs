//! Checks that expression results match PostgreSQL 15 byte for byte.
//!
//! Each line of `tests/expressions/*.txt` has an expression, a tab, and either PostgreSQL 15's output or `ERROR` with
//! the SQLSTATE and message. `tests/expressions/record.py` regenerates the results from a running PostgreSQL.

use std::fmt::Write as _;
use std::fs;

use crate::common;

/// Evaluates each line of a file and returns a report of the mismatches.
fn failures(file: &str) -> String {
    let catalog = common::catalog();
    let mut failures = String::new();
    for line in file.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
        let (expression, expected) = line.split_once('\t').unwrap_or((line, ""));
        let found = match common::query(&catalog, &format!("SELECT {expression}")) {
            Ok(rows) => rows.join("\n"),
            Err(error) => format!("ERROR {} {}", error.state.0, error.message),
        };
        let found = found.replace('\n', "\\n");
        if found != expected {
            writeln!(failures, "{expression}\n  expected: {expected}\n  found:    {found}")
                .unwrap();
        }
    }
    failures
}

#[test]
fn expression_results_match_postgresql() {
    let mut files: Vec<_> = fs::read_dir(common::directory("expressions"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "txt"));
    files.sort();
    let mut failed = String::new();
    for path in files {
        let found = failures(&fs::read_to_string(&path).unwrap());
        if !found.is_empty() {
            writeln!(failed, "{}:\n{found}", path.display()).unwrap();
        }
    }
    assert!(failed.is_empty(), "{failed}");
}

/// A regular expression must not overflow the stack, exhaust memory or run forever.
#[test]
fn pathological_regexes_terminate() {
    let catalog = common::catalog();
    let too_complex = "invalid regular expression: regular expression is too complex";
    for (expression, expected) in [
        ("regexp_match('a', repeat('(', 100000) || 'a' || repeat(')', 100000))", too_complex),
        ("regexp_match('a', '((((a{255}){255}){255}){255})')", too_complex),
        ("regexp_match('a', repeat('a|', 200000))", too_complex),
        ("'x' ~ '(((((a{1,255}){1,255}){1,255})))\\1'", too_complex),
    ] {
        let error = common::query(&catalog, &format!("SELECT {expression}")).unwrap_err();
        assert_eq!(error.message, expected, "{expression}");
    }
    for (expression, expected) in [
        ("repeat('a', 5000) ~ '^(a|a)*b$'", "f"),
        ("'' ~ '(?:(?:(?:(?:(?:){255}){255}){255}){255}){255}'", "t"),
        ("'a' ~ repeat('(a)', 10000)", "f"),
        ("'abc' ~ '^\\w{1,255}$'", "t"),
        ("length(substring(repeat('ab', 2000) from '(?:(a|b|ab)*)*'))", "2"),
        ("repeat('a', 3000) ~ '(?<=b+)a'", "f"),
        ("length(regexp_replace(repeat('a', 3000), '(a)', '\\1\\1', 'g'))", "6000"),
    ] {
        let rows = common::query(&catalog, &format!("SELECT {expression}")).unwrap();
        assert_eq!(rows, [expected], "{expression}");
    }
}

#[test]
fn only_a_time_without_a_numeric_offset_needs_the_clock() {
    // The plan keeps the text of a literal that is parsed at execution.
    let needs_clock = |literal: &str| {
        let plan = common::plan(&common::catalog(), &format!("SELECT '{literal}'::timetz"));
        format!("{:?}", plan.unwrap()).contains(&format!("{literal:?}"))
    };
    for literal in ["10:00+02", "10:00:00.5 -03:30"] {
        assert!(!needs_clock(literal), "{literal}");
    }
    for literal in ["10:00", "10:00 MSK", "10:00 Etc/GMT-3", "now"] {
        assert!(needs_clock(literal), "{literal}");
    }
}
