//! Checks that PostgreSQL 15 and Rotabase can restore the output of `pg_dump` on Rotabase.

use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::schedule;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{ProgramOutput, postgres_program, run};

const VIEWS: &str = "CREATE VIEW unassigned AS SELECT id, carrier FROM legs WHERE rotation_id IS NULL;
    CREATE VIEW a_count (airline, legs) AS SELECT carrier, count(*) FROM unassigned GROUP BY carrier;
    CREATE VIEW berlin AS SELECT * FROM known_airports WHERE code = 'BER';
    CREATE VIEW audit AS SELECT count(*) FROM events, leg_history;";

const SHOWN: &str = "SET TimeZone = 'UTC'; TABLE airports ORDER BY 1; TABLE airplanes ORDER BY 1;
    TABLE rotations ORDER BY 1; TABLE legs ORDER BY 1; TABLE a_count ORDER BY 1; TABLE berlin;";

/// Rows in every table, with an airplane that has several rotations, and with versions and revisions above 1.
const PLAN: &str = r"
    INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('MUC', NULL);
    INSERT INTO ground_time_rules VALUES ('FRA', '320', '50 minutes');
    INSERT INTO rotations (name) VALUES (E' a\tb'), ('twin'), ('twin'), (''), (NULL), (md5('like an id'));
    INSERT INTO airplanes (registration) VALUES ('D-AIZA'), ('D-AIZB');
    INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-AIZA', id FROM rotations;
    INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('D-AIZB', '2027-03-01Z', 'infinity');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, departure_utc_offset)
      SELECT id, 'RB', 1, '2027-03-01', 'FRA', 'CGN', '2027-03-01 08:00Z', '2027-03-01 09:00Z', 0
      FROM (SELECT id FROM rotations WHERE name = 'twin' UNION ALL SELECT NULL) r;
    UPDATE legs SET operating_carrier = 'XY', is_pinned = true WHERE rotation_id IS NULL;
    UPDATE airports SET minimum_ground_time = '30 minutes';";

/// Runs `pg_dump` or `pg_restore`.
fn client(program: &str, server: &Server, arguments: &[&str]) -> ProgramOutput {
    let mut command = Command::new(postgres_program(program));
    run(command.args(["--dbname", &server.conninfo()]).args(arguments), "")
}

/// Returns all rows without `version`, which counts a database's own events.
fn contents(server: &Server) -> String {
    let relations = "airports airplanes rotations airplane_rotations legs maintenance_periods \
        ground_time_rules schedule_violations";
    let query = |name| format!("SELECT (to_jsonb(t) - 'version')::text FROM {name} t ORDER BY 1;");
    server.run(&relations.split(' ').map(query).collect::<String>())
}

/// Copies the data of `source` to a new server with psql, and returns the loaded script and its warnings.
fn reload(source: &Server, options: &[&str], load_options: &[&str]) -> (String, String) {
    let dumped = client("pg_dump", source, &[&["-a"], options].concat());
    assert_eq!(dumped.err, "");
    let target = Server::start();
    let loaded =
        target.psql_with(&[&["-vON_ERROR_STOP=1", "-f-"], load_options].concat(), &dumped.out);
    assert!(loaded.success, "{}", loaded.err);
    assert_eq!(contents(&target), contents(source));
    (dumped.out, loaded.err)
}

#[test]
#[ignore = "slow"]
fn a_data_dump_loads_into_an_empty_database() {
    let source = Server::start();
    source.run(PLAN);
    let (script, warnings) = reload(&source, &[], &[]);
    for name in ["schedule_violations", "filed_legs", "scenarios", "changes", "flight_series"] {
        assert!(script.contains(&format!("\nCOPY public.{name} ")), "{name}");
    }
    assert!(
        script.contains("\nCOPY public.known_airports ") && !script.contains("public.leg_details")
    );
    assert!(!script.contains("schedule_findings") && !script.contains("fleet_requirements"));
    assert_eq!(
        warnings.matches("WARNING").count(),
        warnings.matches("skipping the dumped rows").count()
    );
    reload(&source, &["--inserts", "-Tknown_airports"], &[]);
}

#[test]
#[ignore = "slow"]
fn a_dump_loads_under_any_application_name_and_with_the_settings_of_postgresql_18() {
    let (source, target) = (Server::start(), Server::start());
    source.run(PLAN);
    let mut command = Command::new(postgres_program("pg_dump"));
    command.args(["-a", "--dbname", &source.conninfo()]).env("PGAPPNAME", "nightly");

    let script = run(&mut command, "").expect_success();
    assert!(script.contains("\nCOPY public.schedule_violations "));
    target.run(&format!("SET transaction_timeout = 0;\n{script}"));
    assert_eq!(contents(&target), contents(&source));
}

#[test]
#[ignore = "slow"]
fn a_load_skips_the_read_only_relations() {
    let source = Server::start();
    source.run(PLAN);
    for options in [&[][..], &["--column-inserts", "--rows-per-insert=9", "-Tknown_airports"]] {
        let (_, warnings) = reload(&source, options, &["--single-transaction"]);
        let expected = "WARNING:  skipping the dumped rows of \"unregistered_airports\"";
        assert!(warnings.contains(expected), "{warnings}");
    }
}

#[test]
#[ignore = "slow"]
fn pg_restore_loads_an_archive_whose_omissions_pg_dump_reported() {
    let (source, target) = (Server::start(), Server::start());
    source.run(PLAN);
    let file = in_repository("tests/data/ssim/example_utc.ssim");
    source.run(&format!("CALL create_scenario('idea');\n\\copy ssim from '{}'", file.display()));
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("dump").display().to_string();
    let warnings = client("pg_dump", &source, &["-a", "-Fc", "-f", &archive]).err;
    assert!(warnings.contains("SSIM filings") && warnings.contains("scenarios"), "{warnings}");
    client("pg_restore", &target, &[&archive]).expect_success();
    assert_eq!(contents(&target), contents(&source));
}

#[test]
#[ignore = "slow"]
fn postgresql_restores_a_dump() {
    let (server, postgres) = (Server::start(), Postgres::start());
    server.run(&schedule::insert_script(3, 4, 1));
    server.run(VIEWS);
    postgres.run(&client("pg_dump", &server, &["--no-owner"]).expect_success());
    let restored = postgres.run(SHOWN);
    assert_eq!(restored, server.run(SHOWN));
    let names = "SELECT airline, legs FROM a_count ORDER BY 1";
    assert_eq!(postgres.run(names), server.run(names));
    let keys = "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint
        WHERE conrelid = 'public.legs'::regclass ORDER BY 1";
    assert_eq!(postgres.run(keys), server.run(keys));
}

/// Returns the sorted names of the relations whose rows a dump has.
fn dumped_relations(server: &Server, options: &[&str]) -> Vec<String> {
    let script = client("pg_dump", server, options).expect_success();
    let names = script.lines().filter_map(|it| it.strip_prefix("COPY public.")?.split(' ').next());
    let mut names: Vec<String> = names.map(str::to_owned).collect();
    names.sort();
    names
}

#[test]
#[ignore = "slow"]
fn a_pattern_selects_any_relation() {
    let options = ["-tevents", "-tpublic.known_airports", "-tleg*", "-tschedule_violations"];
    let expected = ["events", "known_airports", "leg_details", "legs", "schedule_violations"];
    assert_eq!(dumped_relations(&Server::start(), &options), expected);
}

#[test]
#[ignore = "slow"]
fn a_view_on_events_does_not_add_the_log() {
    let server = Server::start();
    server.run(
        "CREATE ROLE dumper; GRANT SELECT ON ALL TABLES IN SCHEMA public TO dumper;
        REVOKE SELECT ON events FROM dumper; CREATE VIEW audit AS SELECT count(*) FROM events",
    );
    let names = dumped_relations(&server, &["--role=dumper"]);
    assert!(
        names.contains(&"legs".to_owned()) && !names.contains(&"events".to_owned()),
        "{names:?}"
    );
}

#[test]
fn a_dump_of_a_scenario_names_it() {
    let server = Server::start();
    server.run("CALL create_scenario('idea'); ALTER ROLE rotabase SET rotabase.scenario = 'idea'");
    let dumped = client("pg_dump", &server, &["-a"]);
    assert!(dumped.success && dumped.err.contains("hold scenario \"idea\""), "{}", dumped.err);
}
