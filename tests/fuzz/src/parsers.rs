//! The parsers of patterns, JSON, JSON paths, templates and dates, as SQL functions reach them. No call panics or fails
//! with XX000, and each accepted JSON value or path survives a round trip.

use std::sync::{Arc, LazyLock};

use rotabase_queries::error::{Result, SqlState};
use rotabase_queries::types::PgType::{
    Date, Float8, Int8, Interval, Json, Jsonb, Jsonpath, Numeric, Text, Time, TimeTz, Timestamp,
    TimestampTz,
};
use rotabase_queries::types::context::{Cancel, EvalContext, Meter, ReadContext, Sources};
use rotabase_queries::types::functions::registry::TABLES;
use rotabase_queries::types::functions::{Callee, Functions, ScalarFunction};
use rotabase_queries::types::{Datum, PgType, text};

use crate::inputs::{SEPARATOR, choose, parts, with_options};

/// The number of polls after which a call is cancelled. Only a call that does not poll can then exceed the timeout.
const POLLS_MAX: usize = 10_000;

/// A function's name, and the type and a sample of each argument. Without a name, the arguments are only parsed.
type Call = (Option<&'static str>, &'static [(PgType, &'static str)]);

const DOCUMENT: &str =
    r#"{"legs": [{"pax": 1.5e2, "via": "Z\u00fcrich"}, [null, true]], "gate": null}"#;

#[rustfmt::skip]
const CALLS: &[Call] = &[
    (Some("textregexeq"), &[(Text, "LH400"), (Text, r"^[[:upper:]]{2}\d{1,4}(?!x)$")]),
    (Some("regexp_match"), &[(Text, "FRA-FRA ü"), (Text, r"(\w+?)-\1 (?<=\s)([^a-z]|é)*"), (Text, "ix")]),
    (Some("regexp_replace"), &[(Text, "a1 b22"), (Text, r"(?n)\m(.)(\d+)\M"), (Text, r"\2\&"), (Text, "g")]),
    (Some("regexp_split_to_array"), &[(Text, "FRA, MUC"), (Text, r"***:(?:,|\x3b)\s*")]),
    (Some("substring"), &[(Text, "LH400"), (Text, r#"%#"[0-9]{2,}#"(a|_)?"#), (Text, "#")]),
    (Some("texticlike"), &[(Text, "50% Zürich"), (Text, r"_0\%%Ü%")]),
    (None, &[(Jsonb, DOCUMENT), (Json, r#"["\ud83d\udeeb", -0.0]"#)]),
    (Some("json_strip_nulls"), &[(Json, DOCUMENT)]),
    (Some("json_object_field_text"), &[(Json, DOCUMENT), (Text, "legs")]),
    (Some("jsonb_path_query_array"), &[
        (Jsonb, DOCUMENT),
        (Jsonpath, r#"lax $.legs[0 to last, 1] ? (@.pax * -2 < $max && !(@.via starts with "F")).keyvalue()"#),
        (Jsonb, r#"{"max": 3}"#),
    ]),
    (Some("jsonb_path_match"), &[
        (Jsonb, DOCUMENT),
        (Jsonpath, r#"strict (exists($.**{1 to 3}."v\u{69}a")) is unknown || $.*.type() like_regex "^a" flag "i""#),
    ]),
    (Some("to_char"), &[(TimestampTz, "2026-11-02 08:05Z"), (Text, r#"FMDay DDth Mon IYYY "at" HH12:MI:SS.US am TZH"#)]),
    (Some("to_char"), &[(Interval, "1 year 3 days 04:05"), (Text, "Y,YYY RM DDD HH24 SSSS")]),
    (Some("to_char"), &[(Numeric, "-1234.567"), (Text, "FML9G990D99PR")]),
    (Some("to_char"), &[(Float8, "1.5e30"), (Text, "9.99EEEE")]),
    (Some("to_char"), &[(Int8, "1492"), (Text, "S999V9th")]),
    (Some("to_number"), &[(Text, "<1,234.50>"), (Text, "9G999D99PR")]),
    (Some("to_date"), &[(Text, "2026-45-1 AD"), (Text, "IYYY-IW-ID BC")]),
    (Some("to_timestamp"), &[(Text, "02 Nov 26 8:05.5 pm +01"), (Text, "DD Mon YY HH:MI.MS am TZH")]),
    (None, &[(Date, "Monday, November 2, 2026 AD"), (Time, "T080500.25"), (TimeTz, "8:05 pm CET DST")]),
    (None, &[(Timestamp, "J2461347.5"), (TimestampTz, "tomorrow 02:30 America/St_Johns")]),
    (None, &[(Interval, "@ 1-2 3.5 weeks -04:05:06 ago"), (Interval, "P0001-02-03T04:05:06")]),
];

#[derive(Debug)]
struct FixedSources;

impl Sources for FixedSources {
    fn now_microseconds(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }
}

static CONTEXT: LazyLock<EvalContext> = LazyLock::new(|| EvalContext {
    settings: Arc::default(),
    transaction_time: 0,
    statement_time: 0,
    sources: Arc::new(FixedSources),
    cancel: Cancel::default(),
});

static FUNCTIONS: LazyLock<Functions> = LazyLock::new(|| Functions::of(TABLES.iter().copied()));

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let seed = |(number, call): (u8, &Call)| {
        let samples: Vec<&[u8]> = call.1.iter().map(|(_, sample)| sample.as_bytes()).collect();
        run(*call, &samples).expect("each sample is valid");
        with_options(&[number], &samples.join(SEPARATOR))
    };
    (0..).zip(CALLS).map(seed).collect()
}

pub(crate) fn check(input: &[u8]) {
    let [number, arguments @ ..] = input else { return };

    let mut polls = 0;
    let is_late = move || {
        polls += 1;
        polls > POLLS_MAX
    };
    let result = CONTEXT.cancel.within(is_late, || run(choose(CALLS, *number), &parts(arguments)));

    if let Some(Err(error)) = result {
        assert_ne!(error.state, SqlState::INTERNAL_ERROR, "{error:?}");
    }
}

/// Parses the arguments and calls the function. A sample replaces each missing argument.
fn run((name, samples): Call, written: &[&[u8]]) -> Result<()> {
    let mut arguments = Vec::new();
    for (place, (ty, sample)) in samples.iter().enumerate() {
        let written = written.get(place).map_or((*sample).into(), |it| String::from_utf8_lossy(it));
        let value = read(*ty, &written)?;
        check_output(&value, *ty);
        arguments.push(value);
    }

    let Some(name) = name else { return Ok(()) };
    let function = overload(name, samples);
    let result = (function.call)(&CONTEXT, &arguments)?;
    check_output(&result, function.result);
    Ok(())
}

fn read(ty: PgType, written: &str) -> Result<Datum> {
    text::read_metered(ty, written, &ReadContext::of(&CONTEXT), &mut Meter::new(&*CONTEXT))
}

/// Writes a value, and checks that the text of JSON or of a path is accepted again.
fn check_output(value: &Datum, ty: PgType) {
    let written = text::to_string(value, ty, &CONTEXT.settings);
    if value.is_null() || !matches!(ty, Json | Jsonb | Jsonpath) {
        return;
    }

    match read(ty, &written) {
        Ok(again) => assert_eq!(text::to_string(&again, ty, &CONTEXT.settings), written),
        Err(error) => assert_eq!(error.state, SqlState::QUERY_CANCELED, "{written}: {error:?}"),
    }
}

fn overload(name: &str, arguments: &[(PgType, &str)]) -> &'static ScalarFunction {
    let types = || arguments.iter().map(|(ty, _)| ty);
    let found = FUNCTIONS.named(name).iter().find_map(|registered| match registered.callee {
        Callee::Scalar(function) if function.arguments.iter().eq(types()) => Some(function),
        _ => None,
    });
    found.unwrap_or_else(|| panic!("{name} has no overload for {arguments:?}"))
}
