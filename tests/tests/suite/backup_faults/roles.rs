//! The roles and views in a backup.

use rotabase_tests::faulty_s3::LOCATION;

use super::{Site, assert_fails, insert, stop};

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
        (&between_runs, "c", "ben\n", false),
    ] {
        let printed = restore(token, data);
        assert!(printed.success && printed.err.contains("check them") != is_exact, "{printed:?}");
        let roles = "SELECT rolname FROM pg_roles WHERE rolname IN ('anna', 'ben');";
        assert_eq!(site.start(data, &[]).run(roles), role);
    }
    assert_fails(&restore(&too_late, "d"), "ends before");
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
