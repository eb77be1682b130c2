//! Tests that the series behind `numeric` functions stop when their statement is cancelled.

use std::sync::Arc;

use rotabase_values::context::{Cancel, EvalContext, Settings, Sources};
use rotabase_values::functions::registry::TABLES;
use rotabase_values::{Datum, PgType, numeric};

#[derive(Debug)]
struct NoSources;

impl Sources for NoSources {
    fn now_microseconds(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }
}

/// Calls a function, and cancels it at its poll number `polls`. Fails unless it stops there with 57014.
fn assert_stops(name: &str, types: &[PgType], arguments: &[Datum], polls: usize) {
    let mut functions = TABLES.iter().flat_map(|table| table.scalars);
    let function = functions.find(|it| it.name == name && it.arguments == types).unwrap();
    let context = EvalContext {
        settings: Arc::new(Settings::default()),
        transaction_time: 0,
        statement_time: 0,
        sources: Arc::new(NoSources),
        cancel: Cancel::default(),
    };

    let mut count = 0;
    let is_exceeded = move || {
        count += 1;
        count >= polls
    };
    let mut state = None;
    context.cancel.within(is_exceeded, || {
        state = (function.call)(&context, arguments).err().map(|error| error.state.0);
    });
    assert_eq!(state, Some("57014"), "{name} at poll {polls}");
}

/// A poll outside the loops would not do: each call must poll as often as its series has terms.
#[test]
fn numeric_series_poll_for_cancellation() {
    let near_one = format!("1.{}1", "0".repeat(15_999));
    let long = format!("3.{}", "7".repeat(900));
    let (near_one, long) = (near_one.as_str(), long.as_str());
    let cases: [(&[&str], &[&str], usize); 6] = [
        (&["exp", "numeric_exp"], &[long], 900),
        (&["ln", "numeric_ln"], &[long], 150),
        (&["log", "log10"], &[long], 150),
        (&["log", "numeric_log"], &["7", long], 300),
        (&["power", "pow", "numeric_power"], &["2e9", near_one], 1000),
        (&["power"], &["1.0000001", "2000000000"], 30),
    ];
    for (names, texts, polls) in cases {
        let types = vec![PgType::Numeric; texts.len()];
        let arguments: Vec<_> =
            texts.iter().map(|text| Datum::from(numeric::read(text).unwrap())).collect();
        for name in names {
            assert_stops(name, &types, &arguments, polls);
        }
    }
    assert_stops("factorial", &[PgType::Int8], &[Datum::Int8(30_000)], 1000);
}
