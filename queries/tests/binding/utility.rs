//! Tests of parsing and binding utility statements and Rotabase's extensions to SQL.

use std::sync::Arc;

use rotabase_queries::catalog::{View, ViewComments};
use rotabase_queries::plan::Expr;
use rotabase_queries::sql::{
    BeginWord, Bound, CopyFormat, CopyHeader, CopyTarget, Discard, Fetch, FetchDirection,
    Isolation, RoleName, Set, TransactionModes, Utility, bind, parse, view_columns,
};

use rotabase_queries::types::PgType;

use super::{answer, catalog, settings};

fn bound(sql: &str) -> Bound {
    let catalog = catalog();
    let settings = settings(&catalog);
    bind(&catalog, &settings, &parse(sql).unwrap()[0], &[])
        .unwrap_or_else(|error| panic!("{sql}: {error}"))
}

fn utility(sql: &str) -> Utility {
    match bound(sql) {
        Bound::Utility(utility) => utility,
        other => panic!("{sql}: {other:?}"),
    }
}

fn refused(sql: &str) -> String {
    let catalog = catalog();
    answer(&catalog, &settings(&catalog), sql)
}

fn set(name: &str, values: Option<&[&str]>, local: bool) -> Utility {
    let values = values.map(|values| values.iter().map(|value| (*value).to_owned()).collect());
    Utility::Set(Set { name: name.to_owned(), values, local })
}

#[test]
fn transaction_statements_parse_with_all_modes() {
    let plain = TransactionModes::default();
    assert_eq!(utility("BEGIN"), Utility::Begin(plain, BeginWord::Begin));
    let modes = TransactionModes {
        isolation: Some(Isolation::Serializable),
        read_only: Some(true),
        deferrable: Some(true),
    };
    let sql = "START TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE";
    assert_eq!(utility(sql), Utility::Begin(modes, BeginWord::StartTransaction));
    let sql = "BEGIN WORK ISOLATION LEVEL SERIALIZABLE READ ONLY DEFERRABLE";
    assert_eq!(utility(sql), Utility::Begin(modes, BeginWord::Begin));
    assert_eq!(
        utility(
            "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY DEFERRABLE ,ISOLATION LEVEL SERIALIZABLE"
        ),
        Utility::SetSessionCharacteristics(modes)
    );
    assert_eq!(utility("COMMIT AND CHAIN"), Utility::Commit { chain: true });
    assert_eq!(utility("END"), Utility::Commit { chain: false });
    assert_eq!(utility("ABORT"), Utility::Rollback { chain: false });
    assert_eq!(utility("ROLLBACK WORK AND NO CHAIN"), Utility::Rollback { chain: false });
    assert_eq!(utility("ROLLBACK TO SAVEPOINT a"), Utility::RollbackTo("a".to_owned()));
    assert_eq!(utility("RELEASE a"), Utility::Release("a".to_owned()));
    assert_eq!(utility("SAVEPOINT \"A b\""), Utility::Savepoint("A b".to_owned()));
    assert_eq!(
        refused("PREPARE TRANSACTION 'x'"),
        "error 0A000 9 PREPARE TRANSACTION is not supported\n"
    );
    assert_eq!(refused("BEGIN ISOLATION"), "error 42601 7 syntax error at or near \"ISOLATION\"\n");
}

#[test]
fn set_reset_and_show_parse_in_every_form() {
    assert_eq!(utility("SET TimeZone = 'UTC'"), set("timezone", Some(&["UTC"]), false));
    assert_eq!(utility("SET LOCAL a.b TO 1.5"), set("a.b", Some(&["1.5"]), true));
    assert_eq!(
        utility("SET SESSION search_path TO a, \"B\", 'c'"),
        set("search_path", Some(&["a", "B", "c"]), false)
    );
    assert_eq!(
        utility("SET extra_float_digits = -3"),
        set("extra_float_digits", Some(&["-3"]), false)
    );
    assert_eq!(utility("SET x TO DEFAULT"), set("x", None, false));
    assert_eq!(
        utility("SET TIME ZONE 'Europe/Berlin'"),
        set("timezone", Some(&["Europe/Berlin"]), false)
    );
    assert_eq!(utility("SET TIME ZONE LOCAL"), set("timezone", None, false));
    assert_eq!(
        utility("SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE"),
        set("timezone", Some(&["INTERVAL '120 minutes'"]), false)
    );
    assert_eq!(utility("SET NAMES 'UTF8'"), set("client_encoding", Some(&["UTF8"]), false));
    assert_eq!(
        utility("SET SESSION AUTHORIZATION DEFAULT"),
        set("session_authorization", None, false)
    );
    assert_eq!(utility("SET ROLE none"), set("role", Some(&["none"]), false));
    assert_eq!(
        utility("SET application_name TO on"),
        set("application_name", Some(&["on"]), false)
    );
    assert_eq!(utility("RESET ALL"), Utility::ResetAll);
    assert_eq!(utility("RESET TIME ZONE"), Utility::Reset("timezone".to_owned()));
    assert_eq!(
        utility("SHOW TRANSACTION ISOLATION LEVEL"),
        Utility::Show("transaction_isolation".to_owned())
    );
    assert_eq!(utility("SHOW rotabase.position"), Utility::Show("rotabase.position".to_owned()));
    assert_eq!(utility("DISCARD ALL"), Utility::Discard(Discard::All));
    assert_eq!(refused("SET x"), "error 42601 6 syntax error at end of input\n");
    let bare = refused("SHOW");
    assert!(
        bare.starts_with("error 42601 5 syntax error at end of input\nhint SHOW ALL"),
        "{bare}"
    );
}

#[test]
fn cursor_statements_parse_with_every_direction() {
    let fetch = |direction| Utility::Fetch(Fetch { cursor: "c".to_owned(), direction });
    assert_eq!(utility("FETCH c"), fetch(FetchDirection::Forward(1)));
    assert_eq!(utility("FETCH ALL c"), fetch(FetchDirection::Forward(i64::MAX)));
    assert_eq!(utility("FETCH NEXT c"), fetch(FetchDirection::Forward(1)));
    assert_eq!(utility("FETCH 5 FROM c"), fetch(FetchDirection::Forward(5)));
    assert_eq!(utility("FETCH -1 IN c"), fetch(FetchDirection::Forward(-1)));
    assert_eq!(utility("FETCH FORWARD 5 c"), fetch(FetchDirection::Forward(5)));
    assert_eq!(utility("FETCH BACKWARD ALL FROM c"), fetch(FetchDirection::Backward(i64::MAX)));
    assert_eq!(utility("FETCH LAST c"), fetch(FetchDirection::Absolute(-1)));
    assert_eq!(utility("FETCH ABSOLUTE 3 FROM c"), fetch(FetchDirection::Absolute(3)));
    assert_eq!(utility("FETCH RELATIVE -2 c"), fetch(FetchDirection::Relative(-2)));
    let moved = Fetch { cursor: "c".to_owned(), direction: FetchDirection::Forward(10) };
    assert_eq!(utility("MOVE 10 c"), Utility::Move(moved));
    assert_eq!(utility("CLOSE ALL"), Utility::Close(None));
    match bound("DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT id FROM k") {
        Bound::DeclareCursor(declare) => {
            assert_eq!(
                (declare.name.as_str(), declare.scroll, declare.hold),
                ("c", Some(false), true)
            );
            assert_eq!(declare.query.plan.columns[0].name, "id");
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn role_and_privilege_statements_parse() {
    match utility("CREATE USER x WITH PASSWORD 'p' CREATEDB VALID UNTIL '2030-01-01' IN ROLE a, b")
    {
        Utility::CreateRole(role) => {
            assert_eq!(role.name, "x");
            assert_eq!(role.options.login, Some(true));
            assert_eq!(role.options.createdb, Some(true));
            assert_eq!(role.options.password, Some(Some("p".to_owned())));
            assert_eq!(role.options.in_roles.len(), 2);
        }
        other => panic!("{other:?}"),
    }
    match utility("GRANT SELECT, INSERT ON legs, public.rotations TO x, PUBLIC WITH GRANT OPTION") {
        Utility::Grant(grant) => {
            assert_eq!(grant.privileges.map(|all| all.len()), Some(2));
            assert_eq!(grant.roles, [RoleName::Name("x".to_owned()), RoleName::Public]);
            assert!(grant.grant && grant.grant_option);
        }
        other => panic!("{other:?}"),
    }
    assert!(
        matches!(utility("REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA public FROM x"), Utility::Grant(grant) if !grant.grant)
    );
    assert!(matches!(utility("GRANT a TO b"), Utility::GrantRole(grant) if grant.granted == ["a"]));
    assert!(matches!(utility("ALTER ROLE x NOLOGIN PASSWORD NULL"), Utility::AlterRole { .. }));
    assert!(matches!(
        utility("DROP ROLE IF EXISTS a, b"),
        Utility::DropRole { if_exists: true, .. }
    ));
}

#[test]
fn copy_accepts_current_and_legacy_option_syntax() {
    for sql in [
        "COPY k (v, id) FROM STDIN (FORMAT csv, HEADER, DELIMITER ';', FORCE_NULL (id))",
        "COPY k (v, id) FROM STDIN WITH CSV HEADER DELIMITER ';' FORCE NULL id",
    ] {
        match bound(sql) {
            Bound::CopyFrom(copy) => {
                assert_eq!(
                    (copy.options.format, copy.options.header),
                    (CopyFormat::Csv, CopyHeader::Present)
                );
                assert_eq!(copy.options.delimiter, b';');
                assert!(
                    matches!(copy.target, CopyTarget::Table { columns, .. } if columns == [1, 0])
                );
            }
            other => panic!("{other:?}"),
        }
    }
    assert!(
        matches!(bound("COPY ssim FROM STDIN"), Bound::CopyFrom(copy) if matches!(copy.target, CopyTarget::Ssim))
    );
    assert!(matches!(
        bound("COPY leg_rotations FROM STDIN (FORMAT csv, HEADER MATCH)"),
        Bound::CopyFrom(_)
    ));
    assert!(matches!(bound("COPY (SELECT 1) TO STDOUT WITH (FORMAT binary)"), Bound::CopyTo(_)));
    assert!(matches!(bound("COPY legs TO STDOUT"), Bound::CopyTo(_)));
    assert!(
        matches!(bound("COPY BINARY k TO STDOUT"), Bound::CopyTo(copy) if copy.options.format == CopyFormat::Binary)
    );
    assert!(matches!(
        bound("COPY (SUBSCRIBE TO events AFTER '0:1' WHERE shard = 1) TO STDOUT"),
        Bound::CopyTo(_)
    ));
    // Computed columns are not part of the input.
    assert!(
        matches!(bound("COPY airports FROM STDIN"), Bound::CopyFrom(copy) if matches!(&copy.target, CopyTarget::Table { columns, .. } if *columns == [0, 1]))
    );
}

#[test]
fn version_predicate_becomes_the_expected_version() {
    match bound(
        "UPDATE airplanes SET aircraft_type = '320' WHERE registration = $1 AND version = $2",
    ) {
        Bound::Update(update) => {
            assert!(update.expected_version.is_some());
            let shown = format!("{:?}", update.source);
            assert!(
                !shown.contains("Parameter(1"),
                "the projection is not asked for the version: {shown}"
            );
        }
        other => panic!("{other:?}"),
    }
    match bound("DELETE FROM legs WHERE rotation_id = $1 AND 3 = version") {
        Bound::Delete(delete) => assert!(delete.expected_version.is_some()),
        other => panic!("{other:?}"),
    }
    match bound("DELETE FROM legs WHERE version = 3 OR version = 4") {
        Bound::Delete(delete) => assert!(delete.expected_version.is_none()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn multiple_statements_keep_their_text_and_error_positions() {
    let statements = parse(" SELECT 1 ; ; -- nothing\n SELECT 'a;b' ;").unwrap();
    let texts: Vec<&str> =
        statements.iter().map(rotabase_queries::sql::ParsedStatement::text).collect();
    assert_eq!(texts, ["SELECT 1", "SELECT 'a;b'"]);
    assert!(parse(" -- nothing\n").unwrap()[0].is_empty());
    let error = parse("SELECT 1; SELECT * FORM k").unwrap_err();
    assert_eq!(error.position, Some(20));
}

fn called(sql: &str) -> (&'static str, Vec<String>) {
    let Bound::Call(call) = bound(sql) else { panic!("{sql} is not a CALL") };
    let shown = |value: &Expr| match value {
        Expr::Literal(value, ty) => format!("{value:?} {ty}"),
        Expr::Array { elements, ty } => format!("{} {ty}", elements.len()),
        other => format!("{other:?}"),
    };
    (call.procedure.signature.name, call.arguments.iter().map(shown).collect())
}

#[test]
fn procedures_accept_positional_and_named_arguments() {
    let id = "'00000000-0000-4000-8000-000000000001'";
    assert_eq!(called(&format!("CALL undo({id}, {id})")), ("undo", vec!["2 uuid[]".to_owned()]));
    assert_eq!(
        called("CALL public.chain_open_legs(to_day => NULL, carrier => 'LH')").1,
        called("CALL chain_open_legs('LH')").1
    );
    let by_name = called(&format!("CALL delay_leg({id}, by => interval '10 minutes')"));
    assert_eq!(by_name, called(&format!("CALL delay_leg(by => '00:10', leg_id => {id})")));
    let Bound::Call(call) = bound("CALL delay_leg($1, by => $2)") else { panic!("no CALL") };
    assert_eq!(call.parameters, [PgType::Uuid, PgType::Interval]);
}

#[test]
fn invalid_and_unsupported_statements_fail_with_specific_errors() {
    let lines = include_str!("rejected.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (sql, expected) = line.split_once("  --> ").unwrap();
        assert_eq!(refused(sql).lines().next(), Some(expected), "{sql}");
    }
}

#[test]
fn only_a_stored_view_can_have_the_syntax_of_other_dialects() {
    let query = "WITH a (x text) AS (SELECT 'a'::varchar(2 octets))
        SELECT count(DISTINCT *) FROM a WHERE x LIKE ANY (ARRAY['a']) ESCAPE '#'";
    let catalog = catalog();
    let settings = settings(&catalog);
    assert!(answer(&catalog, &settings, query).starts_with("error 42601"));

    let view = Arc::new(View {
        oid: 100_000,
        schema: "public".to_owned(),
        name: "stored".to_owned(),
        columns: Vec::new(),
        query: query.to_owned(),
        owner: "rotabase".to_owned(),
        built_in: None,
        comments: ViewComments::default(),
    });
    assert_eq!(view_columns(&catalog, &settings, &view).unwrap()[0].ty, PgType::Int8);
}
