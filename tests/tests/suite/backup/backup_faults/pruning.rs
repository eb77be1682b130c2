//! `backup --keep` beside writers and other databases.

use std::sync::{Mutex, mpsc};

use rotabase_tests::faulty_s3::{LOCATION, Treatment};
use rotabase_tests::server::DEADLINE;

use super::{Site, WITH_ARCHIVE, assert_fails, insert, rotations};

#[test]
fn pruning_spares_a_file_whose_manifest_is_in_flight() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    site.back_up(&server);
    insert(&server, 2);
    let orphan = format!("backups/{}/0000000001-0000000000000000.rows", site.only_database());
    site.s3.put(&orphan, b"left by a killed writer");
    let ((arrive, arrived), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let released = Mutex::new(released);
    site.s3.set_hook(move |request| {
        if request.writes_manifest() {
            let _ = arrive.send(());
            let _ = released.lock().unwrap().recv();
        }
        Treatment::Serve
    });
    let mut follower = site.follow(&server.conninfo());
    arrived.recv_timeout(DEADLINE).unwrap();
    site.keep(&[]).expect_success();
    drop(release);
    follower.wait_until("the new event is saved", |_| site.saved_events() == 2);
    assert!(!site.s3.objects().contains_key(&orphan));
    assert_eq!(site.restored_rotations(&[]), 2);
}

#[test]
#[ignore = "slow"]
fn pruning_spares_the_archive_of_another_database() {
    let site = Site::new();
    insert(&site.create("plan", &[]), 4);
    drop(site.archive("plan", &WITH_ARCHIVE));
    let original = site.only_database();
    site.run(&["restore", "--from", LOCATION, "--data", "restored"]).expect_success();
    site.back_up(&site.start("restored", &[]));
    site.keep(&[]).expect_success();
    assert_fails(&site.keep(&["--retire", &original]), "it is a log archive");
    assert_eq!(rotations(&site.start("plan", &WITH_ARCHIVE)), 4);

    let ambiguous = site.run(&["restore", "--from", LOCATION, "--data", "other"]);
    assert_fails(&ambiguous, "--database");
    assert!(site.s3.manifests().keys().all(|database| ambiguous.err.contains(database)));
    assert_eq!(site.restored_rotations(&["--database", &original]), 4);
    let verified = site.run(&["backup", "--verify", "--to", LOCATION]).expect_success();
    assert_eq!(verified.matches("all intact").count(), 2, "{verified}");
}

#[test]
fn a_backup_is_deleted_only_when_its_database_is_retired() {
    let site = Site::new();
    site.back_up(&site.create("plan", &[]));
    let original = site.only_database();
    assert_fails(&site.keep(&["--retire", &original]), "most recent backup");
    site.run(&["restore", "--from", LOCATION, "--data", "restored"]).expect_success();
    let restored = site.start("restored", &[]);
    insert(&restored, 2);
    site.back_up(&restored);
    assert!(site.keep(&[]).expect_success().contains(&original));
    let within = ["backup", "--to", LOCATION, "--keep", "1 day", "--retire", &original];
    assert_fails(&site.run(&within), "retention period");
    assert_eq!(site.restored_rotations(&["--database", &original]), 1);

    site.keep(&["--retire", &original]).expect_success();
    let remaining = site.s3.objects().into_keys().filter(|key| key.contains(&original));
    assert_eq!(remaining.collect::<Vec<_>>(), [format!("backups/{original}/newest.json")]);
    assert_eq!(site.restored_rotations(&[]), 2);
}
