//! Checks that randomly generated SELECTs return the same rows as in PostgreSQL 15.
//!
//! For each seed, `tests/data/random_select.tsv` holds PostgreSQL's row count and a hash of the rows, or the SQLSTATE.
//! `ROTABASE_RECORD` regenerates the file, as for `tests/select`. Adding `ROTABASE_SEEDS=1000..2000` instead compares
//! those seeds directly with that PostgreSQL server.

#[path = "../../tests/src/random_select/mod.rs"]
#[allow(
    dead_code,
    unused_imports,
    unreachable_pub,
    reason = "it belongs to the black-box tests, which publish it"
)]
mod generator;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::sync::Arc;

use generator::random_select;
use rotabase_queries::optimize::optimize;
use rotabase_test_size::sized;

use crate::common;

const SEEDS: std::ops::Range<u64> = 0..600;

/// Summarises a result as its row count and FNV-1a hash. An error is returned unchanged.
fn summary(rows: &[String]) -> String {
    if let [error] = rows
        && error.starts_with("ERROR")
    {
        return error.clone();
    }
    let mut hash: u64 = 0xCBF2_9CE4_8422_2325;
    for byte in rows.iter().flat_map(|row| row.bytes().chain(*b"\n")) {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3);
    }
    format!("{} {hash:016x}", rows.len())
}

fn rows_of_postgresql(conninfo: &str, query: &str) -> Vec<String> {
    common::comparable(query, common::record(conninfo, query).lines().map(str::to_owned).collect())
}

fn rows_of_ours(catalog: &rotabase_queries::catalog::Catalog, query: &str) -> Vec<String> {
    match common::query(catalog, query) {
        Ok(rows) => common::comparable(query, rows),
        Err(error) => vec![format!("ERROR {}", error.state.0)],
    }
}

#[test]
fn random_query_results_match_postgresql() {
    let catalog = common::catalog();
    let path = common::directory("data").join("random_select.tsv");
    let conninfo = std::env::var("ROTABASE_RECORD").ok();
    let mut failures = String::new();
    if let Some(conninfo) = &conninfo
        && let Ok(seeds) = std::env::var("ROTABASE_SEEDS")
    {
        let (first, last) = seeds.split_once("..").expect("ROTABASE_SEEDS=first..last");
        for seed in first.parse::<u64>().unwrap()..last.parse().unwrap() {
            let query = random_select(seed);
            let (expected, found) =
                (rows_of_postgresql(conninfo, &query), rows_of_ours(&catalog, &query));
            if expected != found {
                let error = common::query(&catalog, &query).err();
                let (expected, found) = (expected.join("\n"), found.join("\n"));
                writeln!(
                    failures,
                    "{seed}: {query}\nexpected:\n{expected}\nfound:\n{found}\n{error:?}\n"
                )
                .unwrap();
            }
        }
    } else if let Some(conninfo) = &conninfo {
        let lines = SEEDS.map(|seed| {
            format!("{seed}\t{}\n", summary(&rows_of_postgresql(conninfo, &random_select(seed))))
        });
        fs::write(&path, lines.collect::<String>()).unwrap();
    } else {
        let file = fs::read_to_string(&path).unwrap();
        let recorded: BTreeMap<u64, &str> = file
            .lines()
            .filter_map(|line| line.split_once('\t'))
            .map(|(seed, summary)| (seed.parse().unwrap(), summary))
            .collect();
        assert!(recorded.len() >= 500);
        for (seed, expected) in recorded.into_iter().step_by(sized(4, 1)) {
            let query = random_select(seed);
            let found = summary(&rows_of_ours(&catalog, &query));
            if found != expected {
                writeln!(failures, "{seed}: {query}\nexpected {expected}, found {found}\n")
                    .unwrap();
            }
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn optimising_random_queries_does_not_change_their_rows() {
    let catalog = common::catalog();
    let mut compared = 0;
    for seed in SEEDS {
        let query = random_select(seed);
        // An unoptimised join is a cross product, which is fast enough only for a few tables.
        if query.matches(" FROM ").count() + query.matches(" JOIN ").count() > 3 {
            continue;
        }
        compared += 1;
        let Ok(plan) = common::plan(&catalog, &query) else { continue };
        let as_bound = common::run(&Arc::new(plan.clone()), &common::context());
        let optimised = common::run(&Arc::new(optimize(plan)), &common::context());
        if let (Ok(as_bound), Ok(optimised)) = (as_bound, optimised) {
            assert_eq!(
                common::comparable(&query, as_bound),
                common::comparable(&query, optimised),
                "{seed}: {query}"
            );
        }
    }
    assert!(compared > 100, "{compared} queries are of few tables");
}

#[test]
#[ignore = "slow"]
fn tiny_and_varying_memory_budgets_do_not_change_the_rows_of_random_queries() {
    let (catalog, directory) = (common::catalog(), tempfile::tempdir().unwrap());
    let mut compared = 0;
    for seed in SEEDS.step_by(sized(4, 1)) {
        let query = random_select(seed);
        let Ok(plan) = common::plan(&catalog, &query) else { continue };
        let plan = Arc::new(optimize(plan));
        let Ok(expected) = common::run(&plan, &common::context()) else { continue };
        let expected = common::comparable(&query, expected);
        let context = |bytes| crate::spilling::context(directory.path(), bytes);
        let tiny = common::run(&plan, &context(2000));
        for found in [tiny, common::run_with_varying_budget(&plan, &context(6000), 7)] {
            if found.as_ref().is_err_and(|error| error.state.0 == "53200") {
                continue;
            }
            assert_eq!(common::comparable(&query, found.unwrap()), expected, "{seed}: {query}");
            compared += 1;
        }
    }
    assert!(compared > sized(140, 600), "{compared} runs fitted their budget");
}
