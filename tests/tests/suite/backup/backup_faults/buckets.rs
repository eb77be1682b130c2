//! Backups to buckets with Object Lock or versioning, and the errors of Amazon's S3 reference.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_tests::faulty_s3::{LOCATION, Request, Treatment};
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, ProgramOutput};

use super::{Follower, Site, assert_fails, insert};

const TIMEOUT: Treatment = Treatment::Fail(400, "RequestTimeout");
const REJECTIONS: [Treatment; 2] =
    [Treatment::Fail(501, "NotImplemented"), Treatment::Fail(400, "InvalidArgument")];
const LACKS: &str = "lacks conditional writes";

fn back_up(site: &Site, server: &Server, environment: &[(&str, &str)]) -> ProgramOutput {
    site.run_with(&["backup", "--from", &server.conninfo(), "--to", LOCATION], environment)
}

fn has_header(request: &Request, prefix: &str) -> bool {
    request.headers.keys().any(|name| name.starts_with(prefix))
}

fn is_conditional(request: &Request) -> bool {
    has_header(request, "if-")
}

/// Applies `fault` to the first `limit` selected requests. Returns the number of selected requests so far.
fn inject(
    site: &Site,
    fault: Treatment,
    limit: usize,
    selects: impl Fn(&Request) -> bool + Send + Sync + 'static,
) -> impl Fn() -> usize {
    let count = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&count);
    site.s3.set_hook(move |request| {
        let fails = selects(request) && counted.fetch_add(1, Ordering::SeqCst) < limit;
        if fails { fault } else { Treatment::Serve }
    });
    move || count.load(Ordering::SeqCst)
}

#[test]
fn uploads_have_the_checksums_that_object_lock_requires() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let require = |header: &'static str| {
        let lacks = move |it: &Request| it.method == "PUT" && !has_header(it, header);
        let _ = inject(&site, Treatment::Fail(400, "InvalidRequest"), usize::MAX, lacks);
    };

    require("x-amz-checksum-sha256");
    back_up(&site, &server, &[]).expect_success();
    assert_fails(&back_up(&site, &server, &[("AWS_CHECKSUM_ALGORITHM", "")]), "InvalidRequest");

    require("x-amz-checksum-crc64nvme");
    insert(&server, 2);
    back_up(&site, &server, &[("AWS_CHECKSUM_ALGORITHM", "CRC64NVME")]).expect_success();
    assert_eq!(site.saved_events(), 2);
}

#[test]
fn an_empty_algorithm_suits_a_store_that_rejects_checksums() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    for rejection in REJECTIONS {
        let _ = inject(&site, rejection, usize::MAX, |it| has_header(it, "x-amz-checksum-"));

        let refused = back_up(&site, &server, &[]);
        assert_fails(&refused, "set AWS_CHECKSUM_ALGORITHM to an empty value");
        let printed = back_up(&site, &server, &[("AWS_CHECKSUM_ALGORITHM", "")]);
        assert!(printed.success && !(refused.err + &printed.err).contains(LACKS), "{printed:?}");
    }
}

#[test]
fn transient_errors_prove_nothing_about_conditional_writes() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    for fault in [TIMEOUT, Treatment::Reset, Treatment::ResetAfterExecuting] {
        for condition in ["if-none-match", "if-match"] {
            let _ = inject(&site, fault, 2, move |it| has_header(it, condition));
            let printed = back_up(&site, &server, &[]);
            assert!(printed.success && !printed.err.contains(LACKS), "{fault:?}: {printed:?}");
        }
    }

    let _ = inject(&site, Treatment::Fail(403, "AccessDenied"), usize::MAX, is_conditional);
    assert_fails(&back_up(&site, &server, &[]), "AccessDenied");

    // These outlast the retries of the write test, so the follower starts again.
    let _ = inject(&site, TIMEOUT, 6, is_conditional);
    insert(&server, 2);
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("the second event is saved", |_| site.saved_events() == 2);
    assert!(follower.log().contains("RequestTimeout"), "{}", follower.log());
}

#[test]
fn a_store_that_rejects_conditions_lacks_conditional_writes() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    for rejection in REJECTIONS {
        let _ = inject(&site, rejection, usize::MAX, is_conditional);
        let printed = back_up(&site, &server, &[]);
        assert!(printed.success && printed.err.contains(LACKS), "{printed:?}");
    }
}

#[test]
fn a_single_run_repeats_only_the_writes_that_have_failed() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let faults = [(TIMEOUT, 3), (Treatment::Reset, 3), (Treatment::ResetAfterExecuting, 1)];
    for (total, (fault, expected)) in (1..).zip(faults) {
        insert(&server, total);
        let writes = inject(&site, fault, 2, Request::writes_manifest);
        site.back_up(&server);
        assert_eq!((site.saved_events(), writes()), (total, expected), "{fault:?}");
    }

    insert(&server, 4);
    let _ = inject(&site, TIMEOUT, 2, |it| it.method == "PUT" && it.key.contains(".rows"));
    site.back_up(&server);
    assert_eq!(site.restored_rotations(&[]), 4);

    let _ = inject(&site, TIMEOUT, usize::MAX, Request::writes_manifest);
    assert_fails(&back_up(&site, &server, &[]), "RequestTimeout");
}

/// Waits until a follower has notified the node of a state after the present one, and returns the present time.
fn wait_for_notifications(follower: &mut Follower, server: &Server) -> String {
    let (now, start) = (server.rows("SELECT now();"), std::time::Instant::now());

    // The notification that is in flight can still be of an earlier state.
    follower.wait_until("it notifies the node", |_| {
        start.elapsed().as_secs_f64() - server.metric("rotabase_backup_age_seconds") > 2.5
    });
    now
}

#[test]
fn an_idle_follower_notifies_the_node_and_saves_only_when_it_ends() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    site.back_up(&server);
    let writes = inject(&site, Treatment::Serve, 0, Request::writes_manifest);
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("it has started", |_| writes() == 1);

    server.run("CREATE ROLE anna;");
    follower.wait_until("the role is saved", |_| writes() == 2);
    let idle = wait_for_notifications(&mut follower, &server);
    assert_eq!(writes(), 2);

    tool::run(Command::new("kill").arg(follower.child.id().to_string()), "").expect_success();
    assert!(follower.child.wait().unwrap().success(), "{}", follower.log());
    assert_eq!((writes(), site.restored_rotations(&["--until", &idle])), (3, 1));
}

#[test]
fn an_idle_follower_saves_its_end_when_the_node_fails() {
    let site = Site::new();
    let mut server = site.create("plan", &[]);
    site.back_up(&server);
    let mut follower = site.follow(&server.conninfo());
    wait_for_notifications(&mut follower, &server);
    let idle = wait_for_notifications(&mut follower, &server);

    server.kill();
    follower.wait_until("it retries the node", |it| it.log().contains("retrying"));
    assert_eq!(site.restored_rotations(&["--until", &idle]), 1);
}

#[test]
#[ignore = "slow"]
fn an_idle_follower_saves_once_a_minute() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let writes = inject(&site, Treatment::Serve, 0, Request::writes_manifest);
    let mut follower = site.follow(&server.conninfo());
    follower.wait_until("it has started", |_| writes() == 1);

    std::thread::sleep(std::time::Duration::from_secs(50));
    assert_eq!(writes(), 1);
    follower.wait_until("it saves again", |_| writes() == 2);
}
