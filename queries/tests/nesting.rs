//! Deeply nested values and JSON paths either work or fail at a documented limit, and parsing them is accounted for.

use std::sync::Arc;

use rotabase_queries::exec::{EXEC_STACK_BYTES, ExecContext};
use rotabase_queries::memory_pool::MemoryPool;
use rotabase_queries::optimize::optimize;
use rotabase_queries::types::context::{Meter, ReadContext};
use rotabase_queries::types::{PgType, binary, text};

use crate::common;

/// Defines arrays `a` and objects `o` of the maximum depth, their texts, and the path to the innermost value of either.
const DEEPEST: &str = r#"WITH texts AS MATERIALIZED (
        SELECT repeat('[', 10000) || 1 || repeat(']', 10000) AS arrays,
            repeat('{"0": ', 10000) || 1 || repeat('}', 10000) AS objects
    ), deepest AS MATERIALIZED (
        SELECT *, arrays::jsonb AS a, objects::jsonb AS o, array_fill('0'::text, '{10000}') AS path FROM texts
    )"#;

/// Compares the result of each query, or its SQLSTATE. Half of the stack stays free for nested expressions and plans.
fn expect(context: &ExecContext, cases: &[(String, &str)]) {
    let run = || {
        let catalog = common::catalog();
        for (query, expected) in cases {
            let plan = common::plan(&catalog, query).map(optimize);
            let rows = plan.and_then(|plan| common::run(&Arc::new(plan), context));
            let found = rows.map_or_else(|error| error.state.0.to_string(), |rows| rows.join(" "));
            assert_eq!(found, *expected, "{query:.600}");
        }
    };

    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(EXEC_STACK_BYTES / 2);
        thread.spawn_scoped(scope, run).unwrap();
    });
}

fn of_deepest<'a>((expression, expected): (&str, &'a str)) -> (String, &'a str) {
    (format!("{DEEPEST} SELECT {expression} FROM deepest"), expected)
}

fn selected<'a>((expression, expected): (&str, &'a str)) -> (String, &'a str) {
    (format!("SELECT {expression}"), expected)
}

#[test]
fn functions_accept_json_of_the_maximum_depth() {
    let cases = [
        ("a::text = arrays AND o::text = objects AND to_jsonb(objects::json) = o", "t"),
        ("a = a AND o <= o AND a @> a AND o @> o", "t"),
        ("(SELECT count(*) FROM (SELECT a UNION SELECT a UNION SELECT o) t)", "2"),
        ("jsonb_strip_nulls(o) = o AND jsonb_strip_nulls(a) = a", "t"),
        ("json_strip_nulls(objects::json)::text = replace(objects, ' ', '')", "t"),
        ("jsonb_set(a, path, '2') #> path, jsonb_set(o, path, '3') #> path", "2\t3"),
        ("(o #- path) #> path[2:], jsonb_insert(a, path, '2') #> path[2:]", "{}\t[2, 1]"),
        ("jsonb_path_query_array(o, '$.keyvalue().**{10000}')", "[1]"),
        ("jsonb_path_query_first(o, 'strict $.**{9999}.keyvalue().id')", "9999"),
        ("json_array_length(arrays::json), (ROW(ARRAY[a])::text LIKE '%1%')", "1\tt"),
        ("(SELECT jsonb_agg(x) FROM (SELECT a -> 0) t(x)) = a", "t"),
    ];
    expect(&common::context(), &cases.map(of_deepest));
}

#[test]
fn deeper_json_is_rejected_wherever_it_is_built() {
    let cases = [
        "('[' || arrays || ']')::jsonb",
        "('[' || arrays || ']')::json",
        "json_build_array(a) -> 0",
        "jsonb_build_array(a)",
        "jsonb_build_object('k', o)",
        "to_jsonb(ROW(a))",
        "to_jsonb(ARRAY[o])",
        "o || '[]'",
        "jsonb_set(a, path, a)",
        "jsonb_set(o, path, o)",
        "jsonb_path_query_array(a, '$')",
        "jsonb_agg(a)",
        "jsonb_agg(a ORDER BY arrays)",
        "jsonb_agg(a) OVER ()",
        "jsonb_object_agg('k', o)",
    ];
    expect(&common::context(), &cases.map(|it| of_deepest((it, "54001"))));
}

#[test]
fn nesting_of_records_and_arrays_is_limited() {
    let nest = |step: &str| {
        format!(
            "WITH RECURSIVE r(n, x) AS (SELECT 1, ROW(1) UNION ALL SELECT n + 1, {step} FROM r WHERE n < 100)
            SELECT count(*) FROM r WHERE x IS NOT NULL"
        )
    };
    let dimensions = r#"SELECT * FROM jsonb_to_record('{"a": [[[[[[[1]]]]]]]}') AS t(a int[])"#;
    let queries = [nest("ROW(x)"), nest("ROW(ARRAY[x])"), dimensions.to_owned()];
    expect(&common::context(), &queries.map(|query| (query, "54000")));
}

#[test]
fn long_and_deep_paths_run_up_to_their_limits() {
    // Each shape is a prefix and a suffix that are repeated around a core.
    let shapes = [
        ("", "$ == 0", " || $ == 1", 4999, "[true]"),
        ("", "$ starts with \"a\"", " && $ < $", 4999, "[false]"),
        ("", "$", " + 1", 5000, "[5001]"),
        ("", "$.**", "[0]", 4999, "[1]"),
        ("", "$.**", " ? (@ > 0)", 4999, "[1]"),
        ("(", "$", " + 1).abs()", 2500, "[2501]"),
        ("(", "$", " == 1).size()", 2500, "[1]"),
        ("(", "$ == 1", ") is unknown", 4999, "[false]"),
        ("-", "$", "", 999, "[-1]"),
        ("$ == 0 || (", "$ == 1", ")", 998, "[true]"),
        ("!exists(", "$", ")", 499, "[false]"),
        ("$ ? (", "$", " > 0)", 998, "[1]"),
        ("$[", "$", " - 1]", 998, "[1]"),
    ];

    let mut cases = Vec::new();
    for (prefix, core, suffix, count_max, result) in shapes {
        for (count, expected) in [(count_max, result), (count_max + 1, "54001")] {
            let path =
                format!("repeat('{prefix}', {count}) || '{core}' || repeat('{suffix}', {count})");
            cases.push((
                format!("SELECT jsonb_path_query_array('1', ({path})::jsonpath)"),
                expected,
            ));
        }
    }
    expect(&common::context(), &cases);
}

#[test]
fn parsed_json_and_paths_draw_on_the_memory_of_the_node() {
    let pool = MemoryPool::new(2 << 20);
    let mut context = common::context();
    Arc::make_mut(&mut context.resources).memory_pool = Arc::clone(&pool);
    context.eval.sources = context.resources.clone();

    // The invalid ends show that the parsers stop before they reach them.
    let cases = [
        ("('[' || repeat('1,', 1000) || '!')::jsonb", "22P02"),
        ("('[' || repeat('1,', 50000) || '!')::jsonb", "53200"),
        ("('[' || repeat('1e131071,', 100) || '!')::jsonb", "53200"),
        ("('{' || repeat('1e131071,', 100) || '!}')::jsonb[]", "53200"),
        ("json_array_length(('[' || repeat('1,', 50000) || '1]')::json)", "53200"),
        ("json_array_length(('[[' || repeat('1,', 50000) || '1]]')::json)", "1"),
        ("('$[' || repeat('1,', 50000) || '!')::jsonpath", "53200"),
        ("('$[' || repeat('1e131071,', 100) || '!')::jsonpath", "53200"),
        ("'1' @@ ('$' || repeat('[0,0]', 20) || ' == 2')::jsonpath", "53200"),
        ("jsonb_path_query_array('1', ('$' || repeat('[0,0]', 20))::jsonpath)", "53200"),
    ];
    expect(&context, &cases.map(selected));
    assert_eq!(pool.used_bytes(), 0);
}

#[test]
fn parsers_of_json_and_paths_can_be_cancelled() {
    let context = common::context().eval;
    context.cancel.cancel();

    let (list, read_context) = ("1,".repeat(10_000), ReadContext::of(&context));
    for (ty, start) in [(PgType::Json, "["), (PgType::Jsonb, "["), (PgType::Jsonpath, "$[")] {
        let written = format!("{start}{list}1]");
        let result = text::read_metered(ty, &written, &read_context, &mut Meter::new(&context));
        assert_eq!(result.unwrap_err().state.0, "57014", "{ty}");
    }
}

#[test]
fn growth_of_a_parameter_is_limited() {
    let context = common::context().eval;
    let read = |count| {
        let written = format!("[{}1]", "1e131071,".repeat(count));
        text::read(PgType::Jsonb, &written, &ReadContext::of(&context))
    };
    assert!(read(10).is_ok());
    assert_eq!(read(1000).unwrap_err().state.0, "54000");

    // The elements of a binary array share the limit. Each has a length, a version and its text.
    let read = |count: u16| {
        let header = [1, 0, PgType::Jsonb.oid(), count.into(), 1].map(u32::to_be_bytes).concat();
        let elements = b"\0\0\0\x09\x011e131071".repeat(count.into());
        binary::read(PgType::JsonbArray, &[header, elements].concat())
    };
    assert!(read(10).is_ok());
    assert_eq!(read(1000).unwrap_err().state.0, "54000");
}
