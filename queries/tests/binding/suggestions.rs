//! Tests of the hints for misspelled columns.

use rotabase_queries::catalog::Catalog;
use rotabase_queries::exec::Settings;
use rotabase_queries::sql::{bind, parse};

/// Returns the hint of a statement's error, if it suggests a column.
fn suggestion(catalog: &Catalog, sql: &str) -> Option<String> {
    let error = bind(catalog, &Settings::default(), &parse(sql).unwrap()[0], &[]).unwrap_err();
    assert_eq!(error.state.0, "42703", "{sql}: {error:?}");
    error.hint.filter(|hint| hint.starts_with("Perhaps you meant"))
}

/// Returns the suggestion for `t.gate` among columns with qualified names.
fn suggest(columns: &[&str]) -> Option<String> {
    let relations = ["t", "t12", "t123", "t1234"].map(|relation| {
        let own = columns.iter().filter_map(|column| column.strip_prefix(&format!("{relation}.")));
        let list: Vec<_> = own.chain(["unrelated"]).map(|name| format!("1 AS {name}")).collect();
        format!("(SELECT {}) {relation}", list.join(", "))
    });
    suggestion(&Catalog::new(Vec::new()), &format!("SELECT t.gate FROM {}", relations.join(", ")))
}

fn hint_for(column: &str) -> Option<String> {
    Some(format!("Perhaps you meant to reference the column \"{column}\"."))
}

#[test]
fn two_equally_close_columns_are_suggested_in_order() {
    assert_eq!(
        suggest(&["t.late", "t.gap", "t.date"]).unwrap(),
        r#"Perhaps you meant to reference the column "t.late" or the column "t.date"."#
    );

    let catalog = Catalog::new(vec![super::table("t", &[], "late int4,gap int4,date int4")]);
    assert_eq!(
        suggestion(&catalog, "INSERT INTO t (gate) VALUES (1)").unwrap(),
        r#"Perhaps you meant the column "late" or the column "date"."#
    );
}

#[test]
fn more_than_two_ties_hide_all_but_closer_columns() {
    let ties = ["t.gap", "t.gas", "t.data", "t.lane"];
    assert_eq!(suggest(&ties[..3]), None);
    assert_eq!(suggest(&ties), None);

    let with_farther = [&ties[..], &["t12.date"]].concat();
    assert_eq!(suggest(&with_farther), None);

    let with_closer = [&ties[..], &["t.date"]].concat();
    assert_eq!(suggest(&with_closer), hint_for("t.date"));
}

#[test]
fn qualifier_counts_towards_the_distance() {
    assert_eq!(suggest(&["t12.gate", "t.date"]), hint_for("t.date"));
    assert_eq!(suggest(&["t123.gate"]), hint_for("t123.gate"));
    assert_eq!(suggest(&["t123.date", "t1234.gate"]), None);
}

#[test]
fn at_most_half_of_the_name_may_differ() {
    assert_eq!(suggest(&["t.gap"]), hint_for("t.gap"));
    assert_eq!(suggest(&["t.map"]), None);
}
