//! Checks the catalog data that psql shows when it describes a table or view.

use super::database::Database;

#[test]
fn relkind_distinguishes_tables_from_views() {
    let database = Database::new();
    let of_kind = |kind: char| {
        database.rows(&format!(
            "SELECT relname FROM pg_class WHERE relkind = '{kind}' AND relnamespace = 'public'::regnamespace ORDER BY 1"
        ))
    };
    assert_eq!(
        of_kind('r'),
        [
            "airplane_rotations",
            "airplanes",
            "airports",
            "changes",
            "events",
            "ground_time_rules",
            "legs",
            "maintenance_periods",
            "rotations"
        ]
    );
    assert_eq!(
        of_kind('v'),
        [
            "airplane_history",
            "airplane_legs",
            "airport_history",
            "block_hours",
            "continuity_violations",
            "designator_violations",
            "filed_legs",
            "ground_time_violations",
            "ground_times",
            "leg_history",
            "maintenance_violations",
            "open_legs",
            "planned",
            "rotation_history",
            "scenarios",
            "schedule_violations",
            "type_mismatches",
            "unregistered_airports"
        ]
    );
}

#[test]
fn columns_have_their_types_and_defaults() {
    let rows = Database::new().rows(
        "SELECT attname, format_type(atttypid, atttypmod), attnotnull,
                CASE WHEN atthasdef THEN pg_get_expr(adbin, attrelid, true) END
         FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
         WHERE attrelid = 'legs'::regclass AND attnum BETWEEN 1 AND 5 ORDER BY attnum",
    );
    let expected = [
        "id|uuid|t|gen_random_uuid()",
        "rotation_id|uuid|f|",
        "carrier|text|t|",
        "flight_number|integer|t|",
        "suffix|text|t|''::text",
    ];
    assert_eq!(rows, expected);
}

#[test]
fn index_and_constraint_definitions_are_generated() {
    let database = Database::new();
    let indexes = database.rows(
        "SELECT pg_get_indexdef(indexrelid, 0, true) FROM pg_index \
         WHERE indrelid = 'legs'::regclass ORDER BY indexrelid LIMIT 2",
    );
    let expected = [
        "CREATE UNIQUE INDEX legs_pkey ON public.legs USING btree (id)",
        "CREATE INDEX legs_rotation_id_departure_time_idx ON public.legs USING btree (rotation_id, departure_time)",
    ];
    assert_eq!(indexes, expected);
    let constraints = database.rows(
        "SELECT conname, pg_get_constraintdef(oid, true), confrelid::regclass FROM pg_constraint
         WHERE conrelid = 'legs'::regclass ORDER BY contype DESC",
    );
    let expected = [
        "legs_pkey|PRIMARY KEY (id)|-",
        "legs_rotation_id_fkey|FOREIGN KEY (rotation_id) REFERENCES rotations(id) ON DELETE SET NULL|rotations",
    ];
    assert_eq!(constraints, expected);
}

#[test]
fn a_view_has_columns_and_a_query() {
    let database = Database::new();
    let columns = database.rows(
        "SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 'planned'::regclass \
         ORDER BY attnum",
    );
    assert_eq!(columns, ["id|uuid", "carrier|text"]);
    let query = database.rows("SELECT pg_get_viewdef('planned'::regclass, true)");
    assert_eq!(query, [" SELECT id, carrier FROM legs;"]);
}

#[test]
fn relacl_lists_grants() {
    let acl = Database::new()
        .rows("SELECT array_to_string(relacl, E'\\n') FROM pg_class WHERE relname = 'legs'");
    assert_eq!(acl, ["rotabase=arwdDxt/rotabase\nplanner=rw/rotabase"]);
}
