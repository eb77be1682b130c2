//! Calls functions with boundary and invalid values to check that none panics or exhausts memory.
//!
//! Any result or error is acceptable here. Other tests compare the results with PostgreSQL's.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rotabase_queries::catalog::all_functions;
use rotabase_queries::error::SqlState;
use rotabase_queries::types::PgType;
use rotabase_queries::types::functions::Callee;
use rotabase_test_size::sized;

use crate::common;

/// Returns boundary values of a type as literal text, or none if the type is not covered.
fn edges(ty: PgType) -> &'static [&'static str] {
    match ty {
        PgType::Bool => &["true", "false"],
        PgType::Int2 => &["0", "1", "-32768", "32767"],
        PgType::Int4 => &["0", "1", "-1", "7", "2147483647", "-2147483648"],
        PgType::Int8 => &["0", "3", "-1", "9223372036854775807", "-9223372036854775808"],
        PgType::Numeric => &["0", "-1.5", "1e200", "1e-200", "NaN", "Infinity", "-Infinity"],
        PgType::Float4 => &["0", "-1.5", "3.4e38", "1e-40", "NaN", "Infinity", "-Infinity"],
        PgType::Float8 => &["0", "90", "-1.5", "1e300", "5e-324", "NaN", "Infinity", "-Infinity"],
        PgType::Date => &["2026-03-29", "4713-01-01 BC", "5874897-12-31", "infinity", "-infinity"],
        PgType::Time => &["00:00", "24:00", "12:34:56.789"],
        PgType::TimeTz => &["00:00+15:59", "24:00-15:59", "12:34:56.789+00"],
        PgType::Timestamp | PgType::TimestampTz => {
            &["2026-03-29 02:30", "4713-01-01 BC", "294276-12-31", "infinity", "-infinity"]
        }
        PgType::Interval => &[
            "0",
            "1 mon -1 day 00:00:01",
            "2147483647 months",
            "-2147483648 days",
            "2562047788:00:54.775807",
        ],
        PgType::Uuid => &["00000000-0000-0000-0000-000000000000"],
        PgType::Bytea => &["", "\\x00ff", "abc"],
        PgType::Char => &["", "a", "\\377"],
        PgType::Json | PgType::Jsonb => {
            &["{}", "[]", "null", "\"x\"", "1e1000", "{\"a\": [1, {\"b\": null}]}", "[[[\"a\"]]]"]
        }
        PgType::Jsonpath => &["$", "strict $.a[*] ? (@ > 1)", "$.**{2 to last}", "$[last]"],
        PgType::Text | PgType::Varchar | PgType::Bpchar | PgType::Name | PgType::Unknown => &[
            "",
            " ",
            "a",
            "äöü€",
            "-1",
            "(a)*\\1",
            "%5$s%-7s",
            "{1,NULL}",
            "FMHH24:MI:SS.US TH",
            "EEEE999D9PR",
            "infinity",
            "\\",
        ],
        PgType::Int4Array => &[
            "{}",
            "{NULL}",
            "{1,2}",
            "{2147483647}",
            "{{1,2},{3,4}}",
            "[-2147483648:-2147483647]={1,2}",
        ],
        PgType::TextArray => {
            &["{}", "{NULL}", "{a,b}", "{{a,b},{c,d}}", "[2147483646:2147483647]={a,b}"]
        }
        _ => &[],
    }
}

/// A deterministic pseudo-random number generator.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }
}

/// Returns a SQL literal for a random boundary value or null, or `None` if the type is not covered.
fn argument(ty: PgType, numbers: &mut Numbers) -> Option<String> {
    let ty = match ty {
        PgType::Any | PgType::AnyElement | PgType::AnyNonArray | PgType::AnyCompatible => {
            PgType::Text
        }
        PgType::AnyArray | PgType::AnyCompatibleArray => PgType::TextArray,
        other => other,
    };
    let edges = edges(ty);
    let name = ty.name();
    match numbers.below(16) {
        _ if edges.is_empty() => None,
        0 => Some(format!("NULL::{name}")),
        _ => Some(format!("'{}'::{name}", edges[numbers.below(edges.len())])),
    }
}

#[test]
fn function_signatures_are_unique() {
    let mut seen = BTreeSet::new();
    for it in all_functions().all() {
        let arguments: Vec<u32> = it.callee.arguments().iter().map(|ty| ty.oid()).collect();
        assert!(seen.insert((it.schema, it.callee.name(), arguments)), "{it:?}");
    }
}

#[test]
fn rotabase_function_oids_are_unique() {
    /// The first OID outside PostgreSQL's reserved range.
    const OURS: u32 = 16384;
    let mut seen = BTreeSet::new();
    for it in all_functions().all().iter().filter(|it| it.callee.oid() >= OURS) {
        assert!(seen.insert(it.callee.oid()), "{it:?}");
    }
}

#[test]
#[ignore = "slow"]
fn functions_do_not_panic_on_boundary_values() {
    /// The number of calls per function.
    const CALLS: usize = 40;
    let catalog = common::catalog();
    let mut numbers = Numbers(1);
    let (mut answers, mut panicked) = (0, Vec::new());
    for registered in all_functions().all().iter().filter(|it| it.schema != "information_schema") {
        let name = registered.callee.name();
        // These functions can block or need a running server.
        if name.starts_with("pg_") {
            continue;
        }
        let types = match &registered.callee {
            Callee::Scalar(function) => function.arguments,
            Callee::Aggregate(function) => function.arguments,
            Callee::Set(function) => function.arguments,
            Callee::Window(_) | Callee::Cast(_) | Callee::Procedure(_) => continue,
        };
        for _ in 0..sized(CALLS / 8, CALLS) {
            let arguments: Option<Vec<String>> =
                types.iter().map(|ty| argument(*ty, &mut numbers)).collect();
            let Some(arguments) = arguments else { break };
            let call = format!("pg_catalog.\"{name}\"({})", arguments.join(", "));
            let query = match &registered.callee {
                Callee::Set(_) => format!("SELECT * FROM {call} LIMIT 3"),
                _ => format!("SELECT {call}"),
            };
            match catch_unwind(AssertUnwindSafe(|| common::query(&catalog, &query).is_ok())) {
                Ok(answered) => answers += usize::from(answered),
                Err(_) => panicked.push(query),
            }
        }
    }
    assert!(panicked.is_empty(), "{}", panicked.join("\n"));
    assert!(answers > sized(2000, 20_000), "only {answers} calls returned a result");
}

/// Resolving such a call must not recurse without end, which would abort the process.
#[test]
fn polymorphic_functions_accept_or_reject_arguments_of_polymorphic_types() {
    let catalog = common::catalog();
    let mut calls = BTreeSet::new();
    for callee in all_functions().all().iter().map(|it| &it.callee) {
        if callee.arguments().iter().any(|ty| ty.is_polymorphic()) {
            calls.insert((callee.name(), callee.arguments().len()));
        }
    }
    assert!(calls.contains(&("array_append", 2)));

    for (name, count) in calls {
        for ty in ["anyelement", "anyarray", "anycompatible", "anycompatiblenonarray"] {
            let arguments = format!("{}NULL::{ty}", "NULL, ".repeat(count - 1));
            let query = format!("SELECT \"{name}\"({arguments})");
            let state = common::query(&catalog, &query).err().map(|error| error.state);
            assert_ne!(state, Some(SqlState::INTERNAL_ERROR), "{query}");
        }
    }
}

/// A small argument that would produce a huge value is rejected before the value is allocated.
#[test]
#[ignore = "slow"]
fn oversized_values_are_rejected() {
    let catalog = common::catalog();
    for expression in [
        "array_fill(repeat('a', 1000000), array[1000000])",
        "array_fill(1, array[100000000])",
        "pg_catalog.bpchar('a'::bpchar, 2147483647, true)",
        "to_char(now(), repeat('J', 2000000))",
        "to_char(1, repeat('9', 2000000))",
        "('[' || repeat('1,', 20000000) || '1]')::jsonb",
        "json_array_length(('[' || repeat('1,', 20000000) || '1]')::json)",
        "string_to_array(repeat(',', 50000000), ',')",
        "string_to_array(repeat(',', 50000000), null)",
    ] {
        let error = common::query(&catalog, &format!("SELECT {expression}")).unwrap_err();
        assert_eq!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED, "{expression}: {error:?}");
    }
}
