//! Backups while the storage or the node is unavailable.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::faulty_s3::{LOCATION, Treatment};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::{Site, WITH_ARCHIVE, insert};

#[test]
fn a_follower_outlasts_outages_of_the_node_and_the_storage() {
    let site = Site::new();
    drop(site.create("plan", &[]));
    let port = free_port();
    let mut follower = site.follow(&format!("host=127.0.0.1 port={port}"));
    follower.wait_until("it retries the node", |it| it.log().contains("retrying"));
    let server = Server::try_start_at(port, &site.path("plan"), &[]).unwrap();
    follower.wait_until("the first event is saved", |_| site.saved_events() == 1);

    // The storage client gives up after eleven attempts.
    let requests = AtomicUsize::new(0);
    site.s3.set_hook(move |_| match requests.fetch_add(1, Ordering::SeqCst) {
        ..11 => Treatment::Reject,
        _ => Treatment::Serve,
    });
    insert(&server, 2);
    follower.wait_until("the second event is saved", |_| site.saved_events() == 2);
    assert_eq!(site.restored_rotations(&[]), 2);
}

#[test]
fn a_retried_manifest_write_is_no_conflict() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let writes = AtomicUsize::new(0);
    site.s3.set_hook(move |request| {
        let is_first =
            request.writes_manifest() && writes.fetch_add(1, Ordering::SeqCst).is_multiple_of(2);
        if is_first { Treatment::LoseResponse } else { Treatment::Serve }
    });
    for total in [1, 2] {
        insert(&server, total);
        site.back_up(&server);
    }
    assert_eq!(site.restored_rotations(&[]), 2);
}

#[test]
fn a_follower_resumes_after_another_writer() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("the first event is saved", |_| site.saved_events() == 1);
    site.back_up(&server);
    insert(&server, 2);
    follower.wait_until("the second event is saved", |_| site.saved_events() == 2);
    assert_eq!(site.restored_rotations(&[]), 2);
}

#[test]
fn archiving_never_moves_the_end_of_a_backup_backwards() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    insert(&server, 4);
    // At the first archiving, five seconds after the restart, these entries are older than `log_keep`. The backup is not.
    std::thread::sleep(std::time::Duration::from_secs(6));
    site.back_up(&server);
    let end = || site.s3.manifests()[&site.only_database()]["at"].as_i64().unwrap();
    let before = end();
    drop(server);
    let server =
        site.start("plan", &[&WITH_ARCHIVE[..], &["--set", "log_keep=10 seconds"]].concat());
    server.wait_for_log("moved log entries to the archive");
    assert!(end() >= before);
}

#[test]
fn a_follower_rejects_another_database_at_the_same_address() {
    let site = Site::new();
    drop(site.create("plan", &[]));
    let port = free_port();
    let server = Server::try_start_at(port, &site.path("plan"), &[]).unwrap();
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("the first event is saved", |_| site.saved_events() == 1);
    drop(server);
    site.run(&["restore", "--from", LOCATION, "--data", "restored"]).expect_success();
    insert(&Server::try_start_at(port, &site.path("restored"), &[]).unwrap(), 2);
    let _restored = Server::try_start_at(port, &site.path("restored"), &[]).unwrap();
    eventually("the follower exits", || follower.child.try_wait().unwrap().ok_or(follower.log()));
    assert!(follower.log().contains("another database"), "{}", follower.log());
    assert_eq!(site.saved_events(), 1);
}

#[test]
#[ignore = "slow"]
fn large_files_are_transferred_in_parts_with_checksums() {
    const PART_BYTES: usize = 5 << 20;
    let site = Site::new();
    let server = site.create("plan", &[]);
    // Views are the cheapest way to put incompressible bytes into a backup.
    let random = SplitMix::new(1);
    for view in 0..12 {
        let mut literal = String::new();
        while literal.len() < 500_000 {
            write!(literal, "{:x}", random.roll()).unwrap();
        }
        server.run(&format!("CREATE VIEW v{view} AS SELECT '{literal}' AS a;"));
    }
    let largest = Arc::new(AtomicUsize::new(0));
    let seen = Arc::clone(&largest);
    site.s3.set_hook(move |request| {
        seen.fetch_max(request.body.len(), Ordering::SeqCst);
        let is_whole_file = request.key.contains(".rows") && !request.headers.contains_key("range");
        let has_checksum = request.headers.contains_key("x-amz-checksum-sha256");
        match request.method.as_str() {
            "GET" if is_whole_file => Treatment::Reject,
            "PUT" if !has_checksum => Treatment::Fail(400, "InvalidRequest"),
            _ => Treatment::Serve,
        }
    });
    site.back_up(&server);
    assert_eq!(largest.load(Ordering::SeqCst), PART_BYTES);
    site.run(&["backup", "--verify", "--to", LOCATION]).expect_success();
}

#[test]
fn unprefixed_variables_do_not_configure_the_storage() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let other = Site::new();
    let program = other.s3.rotabase();
    let (_, endpoint) = program.get_envs().find(|(name, _)| *name == "AWS_ENDPOINT_URL").unwrap();
    let tokens = Arc::new(AtomicUsize::new(0));
    let seen = Arc::clone(&tokens);
    site.s3.set_hook(move |request| {
        let has_token = request.headers.contains_key("x-amz-security-token");
        seen.fetch_add(usize::from(has_token), Ordering::SeqCst);
        Treatment::Serve
    });
    let environment = [("TOKEN", "dummy"), ("ENDPOINT", endpoint.unwrap().to_str().unwrap())];
    let backup = ["backup", "--from", &server.conninfo(), "--to", LOCATION];
    site.run_with(&backup, &environment).expect_success();
    assert_eq!((site.saved_events(), tokens.load(Ordering::SeqCst)), (1, 0));
}
