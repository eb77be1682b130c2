//! Checks which cases of a transcript share a server.

use rotabase_tests::transcript;

const SETUP: &str = "
INSERT INTO airports (code) VALUES ('FRA')
SET application_name = 'setup'
@other SET lock_timeout = '5s'
";

/// A case that sees only the effects of the setup.
const PROBE: &str = "
== The probe
SELECT code FROM airports  --> FRA
SELECT count(*) FROM events  --> 1
SELECT count(*) FROM pg_roles WHERE rolname = 'clerk'  --> 0
SELECT to_regclass('own'), pg_try_advisory_lock(7)  --> NULL|t
SELECT current_setting('application_name'), current_setting('my.name', true)  --> setup|NULL
@other SHOW lock_timeout  --> 5s
";

/// Runs the probe after a case, and returns the number of servers.
async fn servers(case: &str, probe: &str) -> usize {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{SETUP}== The case\n{case}{probe}")).unwrap();
    transcript::run(file.path()).await
}

#[tokio::test]
async fn a_case_that_changes_only_its_sessions_passes_its_server_on() {
    let case = "SET application_name = 'case'; SET my.name = 'anna'; CREATE TEMP TABLE own (a int)
@other SELECT pg_advisory_lock(7)
INSERT INTO airports (code) VALUES ('FRA')  --> ERROR 23505
BEGIN; INSERT INTO airports (code) VALUES ('MUC'); CREATE ROLE clerk";
    assert_eq!(servers(case, PROBE).await, 1);
}

#[tokio::test]
async fn a_stored_change_ends_the_server() {
    for case in [
        "INSERT INTO airports (code) VALUES ('MUC')\nDELETE FROM airports WHERE code = 'MUC'",
        "CREATE ROLE clerk",
        "CREATE VIEW own AS SELECT 1",
    ] {
        assert_eq!(servers(case, PROBE).await, 2, "{case}");
    }
}

#[tokio::test]
async fn a_case_that_reads_statistics_or_needs_shards_gets_a_new_server() {
    for probe in [
        "SELECT count(*) FROM pg_stat_statements WHERE query ~ 'FROM rotation[s]'  --> 0",
        "\\sharded\nSELECT count(*) FROM rotabase.shards  --> 4",
    ] {
        let probe = format!("\n== The probe\n{probe}");
        assert_eq!(servers("SELECT * FROM rotations", &probe).await, 2, "{probe}");
    }
}
