//! The location of the log archive, and recovery of a node that has archived entries.

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::faulty_s3::{LOCATION, Treatment};

use super::{Site, WITH_ARCHIVE, assert_fails, insert, rotations, stop};

#[test]
fn recover_reads_a_relative_archive_in_the_data_directory() {
    let site = Site::new();
    let peer = format!("127.0.0.1:{}", free_port());
    insert(&site.create("plan", &["--peer", &peer]), 4);
    std::fs::write(site.path("plan/rotabase.toml"), "log_archive = \"old\"\n").unwrap();
    drop(site.archive("plan", &["--peer", &peer]));
    assert!(site.path("plan/old").is_dir() && !site.path("old").exists());
    let recover = ["recover", "--data", "plan", "--yes"];
    let wrong = site.run_with(&recover, &[("ROTABASE_LOG_ARCHIVE", "empty")]);
    assert_fails(&wrong, "not in the archive");
    site.run(&recover).expect_success();
    assert_eq!(rotations(&site.start("plan", &[])), 4);

    std::fs::rename(site.path("plan/old"), site.path("old")).unwrap();
    assert_fails(&site.run(&["verify", "--data", "plan"]), "only in the working directory");
}

#[test]
fn promote_reads_archived_entries_from_a_backup() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    insert(&server, 4);
    site.back_up(&server);
    let upstream = server.address();
    drop(site.archive("replica", &[&WITH_ARCHIVE[..], &["--replica-of", &upstream]].concat()));
    let promote = ["promote", "--data", "replica", "--yes"];
    assert_fails(&site.run(&promote), "log_archive");
    site.run(&[&promote[..], &["--backup", LOCATION]].concat()).expect_success();
    let promoted = site.start("replica", &WITH_ARCHIVE);
    assert_eq!(rotations(&promoted), 4);
    insert(&promoted, 5);
}

#[test]
fn the_archive_gets_a_last_write_that_follows_an_election() {
    // On a slow host, the archiver's first run can precede the write.
    eventually("the archive has both rotations", || {
        let site = Site::new();
        stop(site.create("plan", &[]));
        let server = site.start("plan", &[WITH_ARCHIVE, ["--set", "log_keep=0 days"]].concat());
        insert(&server, 2);
        server.wait_for_log("moved log entries to the archive");
        stop(server);

        let restored = site.restored_rotations(&[]);
        (restored == 2).then_some(()).ok_or_else(|| format!("it has {restored}"))
    });
}

#[test]
fn an_archive_must_be_durable() {
    let site = Site::new();
    for (name, message) in [
        ("memory:///", "neither a directory nor"),
        (".", "own data"),
        ("projections/archive", "own data"),
    ] {
        let setting = format!("log_archive={name}");
        let error = site.try_start("plan", &["--set", &setting]).expect_err(name);
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_failing_archive_appears_in_the_metrics() {
    let site = Site::new();
    site.back_up(&site.create("other", &[]));
    insert(&site.create("plan", &[]), 4);

    let server = site.start("plan", &[WITH_ARCHIVE, ["--set", "log_keep=0 days"]].concat());
    server.wait_for_log("could not archive the log");
    assert!(server.metric("rotabase_archive_consecutive_failures") >= 1.0);
}

#[test]
fn an_unreachable_archive_is_reported_before_the_first_upload() {
    let site = Site::new();
    site.s3.set_hook(|_| Treatment::Reject);

    // Permissions do not restrict root, but a directory in the place of the test file does.
    std::fs::create_dir_all(site.path("unwritable/write-test")).unwrap();
    let directory = format!("log_archive={}", site.path("unwritable").display());

    for server in
        [site.create("cloud", &WITH_ARCHIVE), site.create("local", &["--set", &directory])]
    {
        server.wait_for_log("could not archive the log");
        assert!(server.metric("rotabase_archive_consecutive_failures") >= 1.0);
    }
}
