//! Long, deep and large values of each type, as expressions that build them at run time.

/// Texts, in which `#` is a length in bytes. Each one is costly to parse, match, quote or split in some way.
const TEXTS: &[&str] = &[
    "repeat('a', #)",
    "repeat('a', 4 * #)",
    "repeat('😀', # / 4)",
    "repeat(chr(1), #)",
    "repeat('\"\\''', # / 3)",
    "repeat('a,b.', # / 4)",
    "repeat('9', #)",
    "repeat('(', #)",
    "repeat('(a)', 10000)",
    "repeat('(?:', 5) || repeat('){255}', 5)",
    "'%' || repeat('a_', # / 100) || 'b'",
    "repeat('\\&', 100000)",
    "repeat('%1$s', 100000)",
    "repeat('%1000000000s', 1)",
    "repeat('Month', 200000)",
    "repeat('1 day ', # / 6)",
    "'{' || repeat('1,', # / 2) || '1}'",
    "'{' || repeat('1e131071,', # / 100) || '1}'",
    "repeat('a', 1)",
    "repeat('g', 1)",
    "repeat('a', 0)",
];

/// The texts of JSON documents.
const DOCUMENTS: &[&str] = &[
    "'[' || repeat('1,', # / 20) || '1]'",
    "'[' || repeat('{\"a\":[1]},', # / 100) || '{}]'",
    "'[' || repeat('1e131071,', # / 1000) || '1]'",
    "'{\"a\":\"' || repeat('\\u0001', # / 6) || '\"}'",
    "repeat('[', 990) || repeat('1,', # / 100) || '1' || repeat(']', 990)",
    "repeat('{\"a\":', 990) || '\"' || repeat('a', #) || '\"' || repeat('}', 990)",
];

const PATHS: &[&str] = &[
    "'$' || repeat('.**', 20)",
    "'$' || repeat('[*]', # / 100)",
    "'$[' || repeat('0 to last,', 10000) || '0]'",
    "repeat('(', # / 100) || '$' || repeat(')', # / 100)",
    "'$ starts with \"a\"' || repeat('||$<$', # / 5)",
    "'$.** ? (@ like_regex \"' || repeat('(a)', 10000) || '\")'",
];

const NUMBERS: &[&str] = &[
    "repeat('9', 131000)::numeric",
    "('7' || repeat('0123456789', 13000))::numeric",
    "repeat('1e-16000', 1)::numeric",
    "(1 + repeat('1e-16000', 1)::numeric)",
    "repeat('2e9', 1)::numeric",
    "repeat('5999', 1)::numeric",
];

/// The types that replace a pseudo-type of single values.
const ELEMENT_TYPES: &[&str] = &["text", "numeric", "jsonb", "json", "bytea", "record"];

/// The types that replace a pseudo-type of arrays.
const ARRAY_TYPES: &[&str] = &["text[]", "numeric[]", "integer[]", "jsonb[]"];

/// Returns the texts that are cast to every type.
pub(super) fn texts() -> Vec<String> {
    let all = TEXTS.iter().chain(DOCUMENTS).chain(PATHS);
    all.map(|it| format!("({it})")).collect()
}

/// Returns the values of a type, by the name that `format_type` gives it. A type that is not listed gets casts of texts.
pub(super) fn values(ty: &str) -> Vec<String> {
    let cast = |all: &[&str]| all.iter().map(|it| format!("({it})::{ty}")).collect::<Vec<_>>();
    let of_types = |types: &[&str]| types.iter().flat_map(|it| values(it)).collect::<Vec<_>>();

    match ty {
        "boolean" => cast(&["true", "false"]),
        "smallint" => cast(&["-32768", "1", "32767"]),
        "integer" => cast(&["-2147483648", "-131072", "0", "1", "1", "200000000", "2147483647"]),
        "bigint" => cast(&["-9223372036854775808", "1", "32177", "9223372036854775807"]),
        "real" | "double precision" => cast(&["'-Infinity'", "'NaN'", "1e-37", "0.5", "1e38"]),
        "oid" | "regclass" => cast(&["1043", "1700", "'legs'::regclass", "4294967295"]),
        "date" => cast(&["'4713-01-01 BC'", "'5874897-12-31'", "'infinity'"]),
        "interval" => cast(&["'1 microsecond'", "'178000000 years'", "'-2147483648 days'"]),
        "numeric" => cast(NUMBERS),
        "bytea" => TEXTS.iter().map(|it| format!("convert_to({it}, 'UTF8')")).collect(),
        "json" => cast(DOCUMENTS),
        "jsonb" => [cast(DOCUMENTS), vec![nested_jsonb(9), nested_jsonb(40)]].concat(),
        "jsonpath" => cast(PATHS),
        "record" => vec![nested_record(24), "ROW(repeat('\"', #), ROW(repeat('\"', #)))".into()],
        "\"any\"" | "anyelement" => [of_types(ELEMENT_TYPES), of_types(ARRAY_TYPES)].concat(),
        "anynonarray" => of_types(ELEMENT_TYPES),
        "anyarray" => of_types(ARRAY_TYPES),
        // Arguments of these types must agree with each other.
        "anycompatible" => values("text"),
        "anycompatiblearray" => values("text[]"),
        _ if ty.starts_with("timestamp") => cast(&["'4713-01-01 BC'", "'294276-12-30'"]),
        _ if ty.starts_with("time ") => cast(&["'00:00'", "'24:00'"]),
        _ => ty.strip_suffix("[]").map_or_else(|| cast(TEXTS), arrays),
    }
}

fn arrays(element: &str) -> Vec<String> {
    let (short, long) = match element {
        "text" => ("'0'::text".to_owned(), "repeat('\"', # / 40)".to_owned()),
        "numeric" => ("1e-16000".to_owned(), "1e131071".to_owned()),
        "integer" => ("1".to_owned(), "2000".to_owned()),
        _ => (format!("NULL::{element}"), values(element).swap_remove(0)),
    };
    vec![
        format!("array_fill({short}, ARRAY[# / 20])"),
        format!("array_fill({short}, ARRAY[900])"),
        format!("array_fill({short}, ARRAY[4, 4, 4, 4, 4, 4])"),
        format!("array_fill({long}, ARRAY[2])"),
        format!("array_fill({long}, ARRAY[100])"),
    ]
}

/// Returns a document of `count` times 900 levels, which is deeper than any text may be.
fn nested_jsonb(count: usize) -> String {
    let part = "(repeat('[', 900) || '1' || repeat(']', 900))::jsonb";
    let wrap = |inner, _| format!("jsonb_set({part}, array_fill('0'::text, ARRAY[900]), {inner})");
    (1..count).fold(part.to_owned(), wrap)
}

/// Returns a record whose text doubles with each level.
fn nested_record(depth: usize) -> String {
    format!("{}repeat('\"', 10){}", "ROW(".repeat(depth), ")".repeat(depth))
}
