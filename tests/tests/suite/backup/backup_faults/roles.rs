//! The roles and views in a backup.

use rotabase_tests::command::{back_up, restore};
use rotabase_tests::faulty_s3::LOCATION;

use super::{Site, assert_fails, data_files, insert, stop};

#[test]
fn a_barrier_token_selects_the_roles_of_its_time() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let token_after = |script| {
        server.run(script);
        server.run("SHOW rotabase.barrier;").trim().to_owned()
    };
    let restore =
        |token, data| site.run(&["restore", "--from", LOCATION, "--until", token, "--data", data]);

    let first = token_after("CREATE ROLE anna LOGIN;");
    site.back_up(&server);
    let between_runs = token_after("DROP ROLE anna;");
    let second = token_after("CREATE ROLE ben;");
    site.back_up(&server);
    server.run("DROP ROLE ben; DELETE FROM rotations;");
    site.back_up(&server);
    let too_late = token_after("CREATE ROLE carl;");

    for (token, data, role, is_exact) in [
        (&second, "a", "ben\n", true),
        (&first, "b", "anna\n", true),
        (&between_runs, "c", "", false),
    ] {
        let printed = restore(token, data);
        assert!(printed.success && printed.err.contains("check them") != is_exact, "{printed:?}");
        let roles = "SELECT rolname FROM pg_roles WHERE rolname IN ('anna', 'ben');";
        assert_eq!(site.start(data, &[]).run(roles), role);
    }
    assert_fails(&restore(&too_late, "d"), "ends before");
}

#[test]
fn a_restore_between_two_runs_has_the_earlier_views_and_only_the_access_of_both() {
    let site = Site::new();
    let (server, backup) = (site.create("plan", &[]), site.path("backup"));
    server.run(
        "CREATE ROLE anna; CREATE ROLE ben LOGIN; GRANT SELECT, INSERT ON airports TO anna;
         CREATE VIEW one AS SELECT 1;",
    );
    back_up(&server, &backup).expect_success();
    server.run("REVOKE INSERT ON airports FROM anna; DROP ROLE ben;");
    let time = server.run("SELECT now();");
    server.run("DROP VIEW one; GRANT DELETE ON airports TO anna;");
    back_up(&server, &backup).expect_success();

    let printed = restore(&backup, &site.path("new"), &["--until", time.trim()]);
    assert!(printed.success && printed.err.contains("role \"anna\""), "{printed:?}");
    let shown = site.start("new", &[]).run(
        "TABLE one; SELECT rolname FROM pg_roles WHERE rolname IN ('anna', 'ben');
         SELECT privilege_type FROM information_schema.table_privileges WHERE grantee = 'anna';",
    );
    assert_eq!(shown, "1\nanna\nSELECT\n");
}

#[test]
fn a_restore_between_two_runs_undoes_a_dropped_view_a_renamed_role_and_a_dropped_owner() {
    let site = Site::new();
    let (server, backup) = (site.create("plan", &[]), site.path("backup"));
    server.run(
        "CREATE ROLE planners; CREATE ROLE anna IN ROLE planners; CREATE ROLE own LOGIN;
         CREATE VIEW v AS SELECT 1; CREATE VIEW w AS SELECT count(*) FROM airports;
         GRANT SELECT ON v, w TO planners; GRANT SELECT, INSERT ON airports TO own;
         GRANT CREATE ON SCHEMA public TO own; ALTER VIEW w OWNER TO own;
         CREATE ROLE ben IN ROLE own;",
    );
    back_up(&server, &backup).expect_success();
    let time = server.run("SELECT now();");
    server.run(
        "DROP VIEW v; ALTER ROLE planners RENAME TO schedulers; CREATE ROLE planners;
         ALTER VIEW w OWNER TO rotabase; REVOKE ALL ON airports FROM own;
         REVOKE CREATE ON SCHEMA public FROM own; DROP ROLE own;",
    );
    back_up(&server, &backup).expect_success();

    restore(&backup, &site.path("new"), &["--until", time.trim()]).expect_success();
    let shown = site.start("new", &[]).run(
        "SELECT rolname FROM pg_roles WHERE rolname IN ('planners', 'schedulers')
             OR rolname = 'own' AND (rolcanlogin OR pg_has_role('ben', 'own', 'MEMBER'));
         SELECT privilege_type FROM information_schema.table_privileges
             WHERE grantee = 'own' AND table_name = 'airports';
         TABLE v; SELECT has_table_privilege('anna', it, 'SELECT') FROM unnest(ARRAY['v', 'w']) it;
         GRANT SELECT ON w TO planners; SET ROLE anna; TABLE w;",
    );
    assert_eq!(shown, "planners\nSELECT\n1\nf\nf\nGRANT\nSET\n0\n");
}

#[test]
fn a_restore_between_two_runs_has_only_the_grants_that_both_have_on_the_same_view() {
    let site = Site::new();
    let (server, backup) = (site.create("plan", &[]), site.path("backup"));
    for view in ["dropped", "recreated", "renamed", "revoked"] {
        server.run(&format!("CREATE VIEW {view} AS SELECT 1;"));
    }
    server.run("CREATE ROLE anna; GRANT SELECT ON dropped, recreated, renamed, revoked TO anna;");
    back_up(&server, &backup).expect_success();
    server.run("REVOKE SELECT ON dropped, recreated, revoked FROM anna;");
    let time = server.run("SELECT now();");
    server.run(
        "DROP VIEW dropped, recreated; CREATE VIEW recreated AS SELECT 2;
         GRANT SELECT ON recreated TO anna;
         ALTER VIEW revoked RENAME TO other; ALTER VIEW renamed RENAME TO revoked;",
    );
    back_up(&server, &backup).expect_success();

    let printed = restore(&backup, &site.path("new"), &["--until", time.trim()]);
    assert!(printed.success && printed.err.contains("view \"dropped\""), "{printed:?}");
    let shown = site
        .start("new", &[])
        .run("SELECT table_name FROM information_schema.table_privileges WHERE grantee = 'anna';");
    assert_eq!(shown, "renamed\n");
}

#[test]
fn a_restore_between_two_runs_withholds_changed_views_and_swapped_logins() {
    let site = Site::new();
    let (server, backup) = (site.create("plan", &[]), site.path("backup"));
    server.run(
        "CREATE ROLE anna; CREATE ROLE x LOGIN; CREATE ROLE y LOGIN; CREATE ROLE own SUPERUSER;
         CREATE VIEW narrowed AS SELECT code FROM airports; CREATE VIEW kept AS SELECT 1;
         CREATE VIEW nested AS SELECT code FROM narrowed; CREATE VIEW reassigned AS SELECT 1;
         GRANT SELECT ON narrowed, kept, nested, reassigned TO anna;",
    );
    back_up(&server, &backup).expect_success();
    server.run(
        "CREATE OR REPLACE VIEW narrowed AS SELECT code FROM airports WHERE code = 'FRA';
         ALTER VIEW reassigned OWNER TO own;
         ALTER ROLE x RENAME TO z; ALTER ROLE y RENAME TO x; ALTER ROLE z RENAME TO y;",
    );
    let time = server.run("SELECT now();");
    server.run("CREATE ROLE ben;");
    back_up(&server, &backup).expect_success();

    let printed = restore(&backup, &site.path("new"), &["--until", time.trim()]);
    assert!(printed.success && printed.err.contains("view \"narrowed\""), "{printed:?}");
    let shown = site.start("new", &[]).run(
        "SELECT table_name FROM information_schema.table_privileges WHERE grantee = 'anna';
         SELECT rolcanlogin FROM pg_roles WHERE rolname IN ('x', 'y');",
    );
    assert_eq!(shown, "kept\nf\nf\n");
}

#[test]
fn an_older_catalog_that_the_operator_installs_gets_a_new_revision() {
    let site = Site::new();
    let (server, file) = (site.create("plan", &[]), site.path("plan/catalog.json"));
    let revision = |shown: String| shown.trim().parse::<u64>().unwrap();
    server.run("CREATE ROLE anna;");
    let older = std::fs::read_to_string(&file).unwrap();
    server.run("CREATE ROLE ben;");
    let replaced = revision(server.run("SHOW rotabase.catalog_barrier;"));
    stop(server);

    let edited: String = older.lines().filter(|line| !line.contains("checksum")).collect();
    std::fs::write(&file, edited).unwrap();
    assert!(revision(site.start("plan", &[]).run("SHOW rotabase.catalog_barrier;")) > replaced);
}

#[test]
fn a_follower_stores_only_the_changes_of_a_large_catalog() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    server.run(&format!("CREATE VIEW long AS SELECT '{}' AS text;", "x".repeat(50_000)));
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("the first event is saved", |_| site.saved_events() == 1);

    for total in 2..=4 {
        for number in 0..5 {
            server.run(&format!("COMMENT ON VIEW long IS '{total}.{number}';"));
        }
        insert(&server, total);
        follower.wait_until("the event is saved", |_| site.saved_events() == total);
    }
    drop(follower);

    site.keep(&[]).expect_success();
    let bytes: usize = site.s3.objects().values().map(Vec::len).sum();
    assert!(bytes < 150_000, "{bytes}");
}

#[test]
fn a_restore_warns_if_a_lost_file_may_have_held_the_roles_of_its_time() {
    let site = Site::new();
    let (server, backup) = (site.create("plan", &[]), site.path("backup"));

    // Each file is too small to be merged with its predecessor.
    let runs =
        [("CREATE ROLE anna SUPERUSER", 1500), ("DROP ROLE anna", 300), ("CREATE ROLE ben", 1)];
    let times = runs.map(|(change, rotations)| {
        server.run(&format!(
            "{change}; INSERT INTO rotations (name)
             SELECT md5(random()::text) FROM generate_series(1, {rotations});"
        ));
        let time = server.run("SELECT now();");
        let printed = back_up(&server, &backup);
        assert!(printed.success, "{printed:?}");
        assert_eq!(printed.err.contains("starting a new backup"), change == runs[0].0);
        time
    });

    let files = data_files(&backup);
    assert_eq!(files.len(), 3);
    std::fs::remove_file(&files[1]).unwrap();
    back_up(&server, &backup).expect_success();

    let printed = restore(&backup, &site.path("gap"), &["--until", times[1].trim()]);
    assert!(printed.success && printed.err.contains("check them"), "{printed:?}");
    let printed = restore(&backup, &site.path("end"), &[]);
    assert!(printed.success && !printed.err.contains("check them"), "{printed:?}");
}

#[test]
fn a_catalog_of_a_later_format_is_refused_and_kept() {
    let site = Site::new();
    stop(site.create("plan", &[]));
    let (file, later) =
        (site.path("plan/catalog.json"), r#"{"version": 4, "roles": {}, "new": 1}"#);
    std::fs::write(&file, later).unwrap();

    let error = site.try_start("plan", &[]).unwrap_err();
    assert!(error.contains("catalog.json") && error.contains("later version"), "{error}");
    assert_fails(&site.run(&["backup", "--data", "plan", "--to", "backup"]), "later version");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), later);
}
