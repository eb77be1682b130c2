//! Tests that `jsonb` stays exact without the optional features of `serde_json`.

use rotabase_tests::server::Server;

/// The sort holds about 20 MB of values, with a budget of 1 MB. Each is nested deeper than `serde_json` can parse.
#[test]
#[ignore = "slow"]
fn spilled_jsonb_keeps_its_digits_key_order_and_depth() {
    let server = Server::start_with(&["--set", "work_bytes=1048576"]);
    let text = r#"'{"b": ' || n || '.123456789012345678901234567890, "aa": '
        || repeat('[', 200) || '"' || repeat('x', 8000) || '"' || repeat(']', 200) || '}'"#;
    let sql = format!(
        "SELECT count(*) FILTER (WHERE value::text = {text}) FROM (
            SELECT n, ({text})::jsonb AS value FROM generate_series(1, 1000) n ORDER BY 2 DESC OFFSET 0
        ) sorted"
    );
    let output = server.psql_with(&["-At"], &sql).expect_success();
    assert_eq!(output.trim(), "1000");
}

/// The sort holds about 20 MB of values, with a budget of 4 MB.
#[test]
#[ignore = "slow"]
fn jsonb_of_the_maximum_depth_is_stored_spilled_and_sent() {
    let server = Server::start_with(&["--set", "work_bytes=4194304"]);
    let nested = |value| format!("{}{value}{}", "[".repeat(10_000), "]".repeat(10_000));

    let value =
        format!("jsonb_set('{}', array_fill('0'::text, '{{10000}}'), to_jsonb(n))", nested(0));
    let spilled = format!(
        "CREATE TEMP TABLE deep AS SELECT {value} AS value FROM generate_series(1, 30) n;
        SELECT value FROM deep ORDER BY value DESC OFFSET 29;"
    );
    assert_eq!(server.rows(&spilled).trim(), nested(1));
}

/// Cargo unifies features, so this crate sees those that any crate of the workspace inherits.
#[test]
fn serde_json_has_no_feature_that_changes_embedding_programs() {
    let value: serde_json::Value = r#"{"b": 1.10, "a": 2}"#.parse().unwrap();
    assert_eq!(value.to_string(), r#"{"a":2,"b":1.1}"#);
}
