//! Checks that queries over the sample schedule tables return the same rows as in PostgreSQL 15.
//!
//! `tests/select/*.txt` hold queries, each followed by `----` and PostgreSQL's output. To regenerate the results, set
//! `ROTABASE_RECORD="host=.. port=.. dbname=.."` to a PostgreSQL server that has loaded `tests/data/schema.sql`.

use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::sync::Arc;

use rotabase_queries::optimize::optimize;

use crate::common;

/// A query and its recorded result.
struct Case {
    query: String,
    expected: Vec<String>,
}

fn cases(file: &str) -> Vec<Case> {
    let blocks = file.split("\n\n").filter(|block| !block.trim().is_empty());
    blocks
        .map(|block| {
            let (query, expected) = block.split_once("\n----").unwrap_or((block, ""));
            let expected = expected.trim_start_matches('\n').lines().map(str::to_owned).collect();
            Case { query: query.trim().to_owned(), expected }
        })
        .collect()
}

/// Runs the cases of a file and returns a report of the mismatches.
fn failures(file: &str) -> String {
    let catalog = common::catalog();
    let mut failures = String::new();
    for case in cases(file) {
        let found = match common::query(&catalog, &case.query) {
            Ok(rows) => common::comparable(&case.query, rows),
            Err(error) => vec![format!("ERROR {}", error.state.0)],
        };
        let expected = common::comparable(&case.query, case.expected);
        if found != expected {
            let detail = common::query(&catalog, &case.query)
                .err()
                .map_or_default(|error| format!("{error:?}"));
            writeln!(
                failures,
                "{}\nexpected:\n{}\nfound:\n{}\n{detail}\n",
                case.query,
                expected.join("\n"),
                found.join("\n")
            )
            .unwrap();
        }
    }
    failures
}

#[test]
fn query_results_match_postgresql() {
    let mut files: Vec<_> = fs::read_dir(common::directory("select"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    let mut failed = String::new();
    for path in files {
        let file = fs::read_to_string(&path).unwrap();
        if let Ok(conninfo) = std::env::var("ROTABASE_RECORD") {
            let mut recorded = fs::File::create(&path).unwrap();
            for case in cases(&file) {
                let rows = common::record(&conninfo, &case.query);
                let rows =
                    common::comparable(&case.query, rows.lines().map(str::to_owned).collect());
                let rows = rows.iter().fold(String::new(), |rows, row| rows + row + "\n");
                write!(recorded, "{}\n----\n{rows}\n", case.query).unwrap();
            }
        } else {
            failed.push_str(&failures(&file));
        }
    }
    assert!(failed.is_empty(), "{failed}");
}

/// Spilling to disk does not change a result. It may change an unspecified row order, and with it the results of
/// floating-point sums and order-sensitive aggregates.
#[test]
#[ignore = "slow"]
fn low_memory_limit_does_not_change_results() {
    let catalog = common::catalog();
    let directory = tempfile::tempdir().unwrap();
    let mut context = common::context();
    Arc::make_mut(&mut context.resources).spill_directory = Some(Arc::from(directory.path()));
    let mut spilled = 0;
    for entry in fs::read_dir(common::directory("select")).unwrap() {
        let file = fs::read_to_string(entry.unwrap().path()).unwrap();
        for case in cases(&file) {
            let Ok(plan) = common::plan(&catalog, &case.query) else { continue };
            let plan = Arc::new(optimize(plan));
            for memory in [2_000, 20_000] {
                Arc::make_mut(&mut context.resources).memory_bytes_max = memory;
                let Ok(rows) = common::run(&plan, &context) else { continue };
                let found = common::comparable(&case.query, rows);
                spilled += 1;
                let expected = common::comparable(&case.query, case.expected.clone());
                assert_eq!(found, expected, "{} with {memory} bytes", case.query);
            }
        }
    }
    assert!(spilled > 300, "{spilled} queries ran");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0, "temporary files are gone");
}

/// A plan returns the same rows before and after optimisation.
#[test]
#[ignore = "slow"]
fn optimising_does_not_change_the_rows() {
    let catalog = common::catalog();
    for entry in fs::read_dir(common::directory("select")).unwrap() {
        let file = fs::read_to_string(entry.unwrap().path()).unwrap();
        for case in cases(&file) {
            let Ok(plan) = common::plan(&catalog, &case.query) else { continue };
            if case.query.to_uppercase().contains("GROUPING") {
                continue;
            }
            let as_bound = common::run(&Arc::new(plan.clone()), &common::context());
            let optimised = common::run(&Arc::new(optimize(plan)), &common::context());
            if let (Ok(as_bound), Ok(optimised)) = (as_bound, optimised) {
                assert_eq!(
                    common::comparable(&case.query, as_bound),
                    common::comparable(&case.query, optimised),
                    "{}",
                    case.query
                );
            }
        }
    }
}
