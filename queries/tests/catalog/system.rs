//! Tests of the `reg*` types, privilege functions, settings and runtime views.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_queries::catalog::{Entry, RoleRow, SystemState, with_system_relations};
use rotabase_queries::error::SqlState;
use rotabase_queries::exec::RequestedSetting;

use super::database::Database;

#[test]
fn reg_types_convert_between_names_and_oids() {
    let database = Database::new();
    let rows = database.rows(
        "SELECT 'legs'::regclass::oid, 16410::regclass, 'pg_catalog.pg_class'::regclass, \
                'rotabase.shards'::regclass,
                'legs_pkey'::regclass::oid, 'public'::regnamespace::oid, to_regclass('nothing'), \
                'rotabase'::regrole::oid, 10::regrole",
    );
    assert_eq!(rows, ["16410|legs|pg_class|rotabase.shards|16411|2200||10|rotabase"]);
    let error = database.query("SELECT 'nothing'::regclass").unwrap_err();
    assert_eq!(error.state, SqlState::UNDEFINED_TABLE);
    assert_eq!(error.message, "relation \"nothing\" does not exist");
}

#[test]
fn privilege_functions_reflect_grants() {
    let query = "SELECT has_table_privilege('legs', 'select'), has_table_privilege('legs', 'DELETE, UPDATE'),
                        has_table_privilege('legs', 'delete'), has_table_privilege('rotations', 'select'),
                        has_table_privilege('pg_class', 'select'), has_schema_privilege('public', 'create')";
    let database = Database::new();
    assert_eq!(database.rows(query), ["t|t|t|t|t|t"]);
    assert_eq!(database.of("planner").rows(query), ["t|t|f|f|t|f"]);
    // SELECT on `legs` also covers the related planning relations.
    let tables = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public' AND table_type = 'BASE TABLE' ORDER BY 1";
    assert_eq!(database.of("planner").rows(tables), ["airplane_rotations", "changes", "legs"]);
    let readable = "SELECT has_table_privilege('open_legs', 'SELECT'), has_table_privilege('airplane_rotations', 'INSERT')";
    assert_eq!(database.of("planner").rows(readable), ["t|f"]);
    let error = database.query("SELECT has_table_privilege('legs', 'fly')").unwrap_err();
    assert_eq!(error.state, SqlState::INVALID_PARAMETER_VALUE);
}

#[test]
fn set_config_queues_its_change_for_the_session() {
    let database = Database::new();
    assert_eq!(database.rows("SELECT set_config('application_name', 'tour', true)"), ["tour"]);
    assert_eq!(database.rows("SELECT current_setting('application_name')"), ["tour"]);
    let requested = database.settings().requested.take();
    let expected = RequestedSetting {
        name: "application_name".to_owned(),
        value: Some("tour".to_owned()),
        local: true,
    };
    assert_eq!(requested, [expected]);
    let error = database.query("SELECT current_setting('nothing')").unwrap_err();
    assert_eq!(error.state, SqlState::UNDEFINED_OBJECT);
    assert_eq!(database.rows("SELECT current_setting('nothing', true) IS NULL"), ["t"]);
}

/// The role `planner` is a member of the group `crew`, with the admin option.
#[derive(Debug)]
struct Membership;

impl SystemState for Membership {
    fn roles(&self) -> Vec<RoleRow> {
        let role = |name: &str| RoleRow { name: name.to_owned(), ..RoleRow::default() };
        let member_of = vec![("crew".to_owned(), true)];
        vec![role("crew"), RoleRow { login: true, member_of, ..role("planner") }]
    }
}

#[test]
fn role_views_show_groups_and_memberships() {
    let database = Database::new().with_state(Arc::new(Membership)).of("planner");
    assert_eq!(database.rows("SELECT groname, cardinality(grolist) FROM pg_group"), ["crew|1"]);
    for view in ["applicable_roles", "administrable_role_authorizations"] {
        let query =
            format!("SELECT grantee, role_name, is_grantable FROM information_schema.{view}");
        assert_eq!(database.rows(&query), ["planner|crew|YES"], "{view}");
    }
}

#[test]
fn runtime_views_show_shards_sessions_roles_and_settings() {
    let database = Database::new();
    assert_eq!(database.rows("SELECT shard, leading, last_index FROM rotabase.shards"), ["0|t|9"]);
    assert_eq!(database.rows("SELECT pid, state FROM pg_stat_activity"), ["7|active"]);
    assert_eq!(
        database.rows("SELECT rolname, rolsuper FROM pg_roles ORDER BY 1"),
        ["planner|f", "rotabase|t"]
    );
    assert_eq!(database.rows("SELECT setting FROM rotabase.settings WHERE name = 'jit'"), ["off"]);
}

#[test]
fn every_virtual_relation_can_be_read_in_full() {
    let database = Database::new();
    let names = database.rows(
        "SELECT oid::regclass FROM pg_class WHERE relkind IN ('r', 'v') AND oid < 16384 \
         ORDER BY oid",
    );
    assert!(names.len() > 200);
    for name in names {
        let answer = database.query(&format!("SELECT * FROM {name}"));
        assert!(answer.is_ok(), "{name}: {answer:?}");
    }
}

#[test]
fn type_and_operator_references_resolve() {
    let database = Database::new();
    let dangling = database.rows(
        "SELECT t.typname FROM pg_type t LEFT JOIN pg_proc p ON p.oid = t.typreceive
         WHERE t.typreceive <> 0 AND p.oid IS NULL",
    );
    assert_eq!(dangling, Vec::<String>::new());
    let arrays = database.rows(
        "SELECT a.typname FROM pg_type a JOIN pg_type e ON e.oid = a.typelem
         WHERE a.typname LIKE '\\_%' AND e.typarray <> a.oid",
    );
    assert_eq!(arrays, Vec::<String>::new());
    let operators = database.rows(
        "SELECT o.oprname FROM pg_operator o LEFT JOIN pg_proc p ON p.oid = o.oprcode \
         WHERE p.oid IS NULL",
    );
    assert_eq!(operators, Vec::<String>::new());
}

#[test]
fn every_table_has_system_columns_and_a_row_type() {
    let database = Database::new();
    let tables = database.rows("SELECT oid::regclass FROM pg_class WHERE relkind = 'r'");
    assert!(tables.len() > 60);
    for table in tables {
        let query = format!(
            "SELECT tableoid = '{table}'::regclass AND ctid > '(0,0)' AND xmin <> 0 AND cmin = '0' FROM {table} LIMIT 1",
        );
        let found = database.query(&query).map(|_| database.rows(&query));
        assert!(found.as_ref().is_ok_and(|rows| rows.iter().all(|row| row == "t")), "{found:?}");
    }
    let strange = database.rows(
        "SELECT c.relname FROM pg_class c LEFT JOIN pg_type t ON t.oid = c.reltype \
             AND t.typrelid = c.oid
         LEFT JOIN pg_type a ON a.oid = t.typarray AND a.typelem = t.oid
         WHERE c.relkind IN ('r', 'v') \
             AND (a.oid IS NULL OR c.oid::regclass::text::regtype <> t.oid)",
    );
    assert_eq!(strange, Vec::<String>::new());
}

#[test]
fn every_catalog_object_round_trips_through_its_name() {
    let database = Database::new();
    for (table, ty) in [
        ("pg_proc", "regprocedure"),
        ("pg_operator", "regoperator"),
        ("pg_type", "regtype"),
        ("pg_class", "regclass"),
        ("pg_namespace", "regnamespace"),
        ("pg_collation", "regcollation"),
        ("pg_authid", "regrole"),
    ] {
        let lost =
            format!("SELECT oid::{ty} FROM {table} WHERE oid::{ty}::text::{ty} <> oid ORDER BY 1");
        assert_eq!(database.rows(&lost), Vec::<String>::new(), "{table}");
    }
}

#[test]
fn pg_dump_sees_a_restorable_catalog() {
    let database = Database::new();
    let generated = "SELECT count(*) FROM pg_attribute WHERE attgenerated = 's'";
    assert_ne!(database.rows(generated), ["0"]);
    let dump = database.as_application("pg_dump");
    assert_eq!(dump.rows(generated), ["0"]);
    let views = "SELECT relname FROM pg_class WHERE relkind = 'v' AND relnamespace = 'public'::regnamespace";
    let built_in = ["airplane_legs", "open_legs", "block_hours", "ground_times", "type_mismatches"];
    assert_eq!(dump.rows(views), [&built_in[..], &["planned"]].concat());
    let needed = "SELECT refobjid::regclass FROM pg_depend WHERE deptype = 'n' AND objid = 'planned'::regclass";
    assert_eq!(dump.rows(needed), ["legs"]);
}

#[test]
fn relation_and_index_oids_are_unique() {
    let (catalog, mut oids) = (with_system_relations(Vec::new()), BTreeSet::new());
    for entry in catalog.schemas().flat_map(|schema| catalog.entries(schema)) {
        assert!(oids.insert(entry.oid()), "{}", entry.name());
        let Entry::Relation(relation) = entry else { continue };

        assert!(!relation.schema().columns.is_empty());
        for (position, index) in relation.schema().indexes.iter().enumerate() {
            assert!(oids.insert(index.oid), "{}", index.name);
            assert!(position == 0 || !index.primary, "the primary key is the first index");
        }
    }
    assert!(oids.len() > 200, "only {} OIDs were compared", oids.len());
}
