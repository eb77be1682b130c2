//! Tests of the texts for types, signatures and sizes.

use rotabase_queries::types::PgType;

use super::database::Database;

#[test]
fn types_are_named_with_their_modifiers() {
    let database = Database::new();
    for (ty, modifier, name) in [
        (PgType::Varchar, "7", "character varying(3)"),
        (PgType::Numeric, "(10 << 16) + 2 + 4", "numeric(10,2)"),
        (PgType::TimestampTz, "3", "timestamp(3) with time zone"),
        (PgType::Int4, "-1", "integer"),
        (PgType::Bpchar, "-1", "bpchar"),
        (PgType::Bpchar, "NULL", "character"),
    ] {
        assert_eq!(database.rows(&format!("SELECT format_type({}, {modifier})", ty.oid())), [name]);
    }
}

#[test]
fn parses_sql_type_names() {
    let database = Database::new();
    let query = |text: &str| format!("SELECT '{text}'::regtype::oid");
    for (text, ty) in [
        ("int4", PgType::Int4),
        ("integer[]", PgType::Int4Array),
        ("int8[]", PgType::Int8Array),
        ("float4[3][]", PgType::Float4Array),
        ("numeric(10,2)", PgType::Numeric),
        ("timestamp(3) with time zone", PgType::TimestampTz),
        ("pg_catalog.\"char\"", PgType::Char),
        ("\"char\"[]", PgType::CharArray),
        ("char", PgType::Bpchar),
    ] {
        assert_eq!(database.rows(&query(text)), [ty.oid().to_string()], "{text}");
    }
    for text in ["nothing", "a)b("] {
        assert_eq!(database.query(&query(text)).unwrap_err().state.0, "42704", "{text}");
    }
}

#[test]
fn parses_function_and_operator_signatures() {
    let database = Database::new();
    let function = "SELECT proname FROM pg_proc WHERE oid = 'pg_get_viewdef(oid)'::regprocedure";
    assert_eq!(database.rows(function), ["pg_get_viewdef"]);
    assert_eq!(database.rows("SELECT '=(integer,int4)'::regoperator::oid"), ["96"]);

    let error = database.query("SELECT 'pg_get_viewdef'::regprocedure").unwrap_err();
    assert_eq!(error.state.0, "22P02");
}

#[test]
fn size_formatting_matches_postgresql() {
    let database = Database::new();
    for (bytes, text) in [
        (0, "0 bytes"),
        (10239, "10239 bytes"),
        (10240, "10 kB"),
        (10_485_247, "10239 kB"),
        (10_485_248, "10 MB"),
        (-20_000_000, "-19 MB"),
        (i64::MAX, "8192 PB"),
    ] {
        assert_eq!(database.rows(&format!("SELECT pg_size_pretty('{bytes}'::int8)")), [text]);
    }
}

#[test]
fn sizes_accept_the_unit_b_of_postgresql_18() {
    assert_eq!(Database::new().rows("SELECT pg_size_bytes('640 B')"), ["640"]);
}
