//! Damaged backups and archives in combination with other writers and other histories.

use std::fs;
use std::sync::{Arc, Barrier, Mutex};

use rotabase_tests::command::{back_up, restore};
use rotabase_tests::faulty_s3::{LOCATION, Treatment};
use rotabase_tests::files::{contents, copy_directory};
use rotabase_tests::random::SplitMix;

use super::{INSERT_MANY, Site, assert_fails, data_files, insert, rotations, stop};

const SHARED: [&str; 2] = ["--set", "log_archive=../backup"];

#[test]
fn the_archiver_repairs_a_shared_backup_before_it_deletes_entries() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    for script in [INSERT_MANY, &"INSERT INTO rotations (name) VALUES ('later');".repeat(30)] {
        server.run(script);
        back_up(&server, &site.path("backup")).expect_success();
    }
    stop(server);

    let oldest = &data_files(&site.path("backup"))[0];
    let mut bytes = fs::read(oldest).unwrap();
    bytes[100] ^= 1;
    fs::write(oldest, bytes).unwrap();
    stop(site.archive("plan", &SHARED));
    site.run(&["backup", "--verify", "--to", "backup"]).expect_success();

    // Without the file, a rebuild cannot finish, and no consistency level may return a part of the rows.
    let oldest = &data_files(&site.path("backup"))[0];
    fs::rename(oldest, site.path("hidden")).unwrap();
    fs::remove_dir_all(site.path("plan/projections")).unwrap();
    let server = site.start("plan", &SHARED);
    let count =
        |level| format!("SET rotabase.consistency = {level}; SELECT count(*) FROM rotations;");
    for level in ["eventual", "session"] {
        assert_fails(&server.psql(&count(level)), oldest.file_name().unwrap().to_str().unwrap());
    }
    server.run("SET rotabase.consistency = eventual; TABLE rotabase.storage;");
    assert_fails(&back_up(&server, &site.path("other")), "put the file back");

    fs::rename(site.path("hidden"), oldest).unwrap();
    assert!(server.retry(&count("eventual")).ends_with("531\n"));
}

#[test]
fn a_restored_database_never_reads_the_abandoned_history() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let before = server.run("SELECT clock_timestamp();");
    server.run(&"INSERT INTO rotations (name) VALUES ('abandoned');".repeat(8));
    back_up(&server, &site.path("backup")).expect_success();
    restore(&site.path("backup"), &site.path("fork"), &["--until", before.trim()]).expect_success();
    server.run(&"INSERT INTO rotations (name) VALUES ('abandoned');".repeat(40));
    back_up(&server, &site.path("backup")).expect_success();

    copy_directory(&site.path("backup"), &site.path("original"));
    insert(&site.start("fork", &[]), 4);
    stop(site.archive("fork", &SHARED));
    copy_directory(&site.path("original"), &site.path("backup"));
    assert_fails(&site.start("fork", &SHARED).psql("TABLE events;"), "with the folder");

    // A query that waits for a rebuild gets the same error.
    fs::remove_dir_all(site.path("fork/projections")).unwrap();
    let query = "SET statement_timeout = '30s'; TABLE rotations;";
    assert_fails(&site.start("fork", &SHARED).psql(query), "with the folder");
}

#[test]
fn a_repair_rejects_another_history_and_keeps_the_files() {
    let site = Site::new();
    site.run(&["init", "--data", "plan", "--shards", "1"]).expect_success();
    copy_directory(&site.path("plan"), &site.path("snapshot"));
    let server = site.start("plan", &[]);
    for script in [INSERT_MANY, "INSERT INTO airports (code) VALUES ('FRA');"] {
        server.run(script);
        back_up(&server, &site.path("backup")).expect_success();
    }
    fs::remove_file(&data_files(&site.path("backup"))[0]).unwrap();
    let before = contents(&site.path("backup"));

    let rolled_back = site.start("snapshot", &[]);
    insert(&rolled_back, 5);
    let refused = back_up(&rolled_back, &site.path("backup"));
    assert_fails(&refused, "0000000001-");
    assert_fails(&refused, "differs between");
    assert!(contents(&site.path("backup")) == before);

    // Without the manifest, the surviving entries identify the history.
    fs::remove_file(data_files(&site.path("backup"))[0].with_file_name("newest.json")).unwrap();
    let before = contents(&site.path("backup"));
    assert_fails(&back_up(&rolled_back, &site.path("backup")), "differs between");
    assert!(contents(&site.path("backup")) == before);
}

#[test]
fn a_damaged_predecessor_does_not_block_the_backup_of_its_successor() {
    let site = Site::new();
    back_up(&site.create("plan", &[]), &site.path("backup")).expect_success();
    restore(&site.path("backup"), &site.path("successor"), &[]).expect_success();
    fs::remove_file(&data_files(&site.path("backup"))[0]).unwrap();
    back_up(&site.start("successor", &[]), &site.path("backup")).expect_success();

    let pruned = site.run(&["backup", "--to", "backup", "--keep", "0"]);
    assert!(pruned.success && pruned.err.contains("0000000001-"), "{pruned:?}");
    let verified = site.run(&["backup", "--to", "backup", "--verify"]);
    assert_fails(&verified, "0000000001-");
    assert!(verified.out.contains("all intact"), "{verified:?}");
}

#[test]
#[ignore = "slow"]
fn overlapping_runs_without_conditional_writes_delete_nothing() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    site.back_up(&server);
    let before = site.s3.objects();

    // The manifest of the earlier run arrives after two later runs have finished.
    let turn = Arc::new(Barrier::new(2));
    let delayed = Mutex::new(Some(Arc::clone(&turn)));
    site.s3.set_hook(move |request| {
        let turn = delayed.lock().unwrap().take_if(|_| request.writes_manifest());
        if let Some(turn) = turn {
            turn.wait();
            turn.wait();
        }
        Treatment::IgnoreConditions
    });
    let backup = ["backup", "--from", &server.conninfo(), "--to", LOCATION, "--keep", "0"];
    let runs = std::thread::scope(|scope| {
        let earlier = scope.spawn(|| site.run(&backup));
        turn.wait();
        let [second, third] = [30, 31].map(|total| {
            insert(&server, total);
            site.run(&backup)
        });
        turn.wait();
        [earlier.join().unwrap(), second, third]
    });

    assert_eq!(site.restored_rotations(&[]), rotations(&server));
    assert!(
        runs.iter().all(|it| it.success && it.err.contains("lacks conditional writes")),
        "{runs:?}"
    );
    assert!(before.keys().all(|key| site.s3.objects().contains_key(key)));
    assert_fails(&site.run(&[&backup[..], &["--follow"]].concat()), "Schedule single runs");
}

#[test]
#[ignore = "slow"]
fn an_unfinished_first_run_restores_only_on_request_and_resumes() {
    const ROTATIONS: u64 = 1500;
    let (site, random) = (Site::new(), SplitMix::new(1));
    let server = site.start("plan", &[]);
    server.run("CREATE VIEW total AS SELECT count(*) FROM rotations;");

    // Each frame is compressed by itself, so a repeated megabyte of random names fills more than one file.
    let letter = |_| char::from(b'(' + u8::try_from(random.below(87)).unwrap());
    let name = |_| format!("('{}')", (0..60_000).map(letter).collect::<String>());
    let names: Vec<_> = (0..20).map(name).collect();
    server.run(&format!("INSERT INTO rotations (name) VALUES {};", names.join(",")));
    let repeat = "INSERT INTO rotations (name) TABLE names;".repeat(74);
    server.run(&format!("CREATE TEMP TABLE names AS SELECT name FROM rotations; {repeat}"));

    site.s3.set_hook(|request| {
        if request.key.contains("0000000002-") { Treatment::Reject } else { Treatment::Serve }
    });
    assert!(!site.run(&["backup", "--from", &server.conninfo(), "--to", LOCATION]).success);
    site.s3.set_hook(|_| Treatment::Serve);

    let restore = ["restore", "--from", LOCATION, "--data", "restored", "--salvage"];
    assert_fails(&site.run(&restore[..5]), "is unfinished");
    site.run(&restore).expect_success();
    let total: u64 = site.start("restored", &[]).run("TABLE total;").trim().parse().unwrap();
    assert!((1000..ROTATIONS).contains(&total) && total.is_multiple_of(20), "{total}");

    site.back_up(&server);
    assert_eq!(site.saved_events(), ROTATIONS);
}
