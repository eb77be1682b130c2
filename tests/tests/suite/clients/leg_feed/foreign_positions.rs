//! After a restore, promotion or recovery, positions from before the fork stay valid and later ones fail with 55000.
//! The check of a token also detects other databases, and directories that were put back.

use std::path::Path;
use std::process::Command;

use futures::TryStreamExt as _;
use rotabase_tests::client::sqlstate;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::command::{back_up, offline, rebuild};
use rotabase_tests::server::Server;
use rotabase_tests::tool;
use tokio_postgres::Error;

use super::consumer::{Feed, Mirror};
use super::{insert_legs, start_with_16_shards};

/// The positions of all kinds that clients hold after some writes.
struct Checkpoint {
    mirror: Mirror,
    tokens: Vec<String>,
}

/// Inserts legs in separate transactions, and collects the resulting positions.
async fn write(server: &Server, first: u64, count: u64) -> Checkpoint {
    let inserts: String =
        (first..first + count).map(|number| insert_legs(number, number)).collect();
    let from_events = "SELECT string_agg(shard || ':' || newest, ',') \
        FROM (SELECT shard, max(position) AS newest FROM events GROUP BY shard) shards;";
    let script = format!("{inserts} SHOW rotabase.position; SHOW rotabase.barrier; {from_events}");
    let output = server.run(&script);
    let mut tokens: Vec<String> = output.lines().rev().take(3).map(Into::into).collect();
    let mut mirror = Mirror::default();
    mirror.catch_up(server, "", "true").await;
    // Both subscriptions accept the leg feed's token without its check.
    tokens.push(mirror.position.as_ref().unwrap().split(';').next().unwrap().to_owned());
    tokens.push(events_after(server, "0").await.unwrap().1);
    Checkpoint { mirror, tokens }
}

/// Returns the number of events after a token, and the token of the following heartbeat.
async fn events_after(server: &Server, token: &str) -> Result<(usize, String), Error> {
    let client = server.connect().await;
    let sql = format!("COPY (SUBSCRIBE TO events AFTER '{token}') TO STDOUT");
    let mut rows = Box::pin(client.copy_out(&sql).await?);
    let mut count = 0;
    loop {
        let row = String::from_utf8(rows.try_next().await?.unwrap().to_vec()).unwrap();
        if row.contains("\theartbeat\t") {
            return Ok((count, row.split('"').nth(3).unwrap().to_owned()));
        }
        count += usize::from(!row.starts_with("-1"));
    }
}

/// Uses a token of `events`, or a bare one, in all ways that accept it.
async fn use_token(server: &Server, token: &str) -> [Result<(), Error>; 4] {
    let bare = token.split(';').next().unwrap();
    let read = format!("SET rotabase.read_after = '{token}'; SELECT count(*) FROM legs");
    let legs = format!("COPY (SUBSCRIBE TO leg_changes AFTER '{bare}') TO STDOUT");
    [
        server.connect().await.batch_execute(&read).await,
        server.connect().await.copy_out(&legs).await.map(drop),
        events_after(server, token).await.map(drop),
        server.connect().await.batch_execute(&format!("SELECT feed_lag('{token}')")).await,
    ]
}

async fn assert_foreign(server: &Server, checkpoint: &Checkpoint) {
    for token in &checkpoint.tokens {
        for result in use_token(server, token).await {
            let error = result.expect_err(token);
            let error = error.as_db_error().unwrap();
            assert_eq!(error.code().code(), "55000", "{token}: {error:?}");
            assert!(error.hint().unwrap().contains("start from a snapshot"));
        }
    }
}

/// Asserts that a checkpoint's tokens are valid, and that its consumers receive exactly the `later` legs.
async fn assert_valid(server: &Server, checkpoint: &Checkpoint, later: usize) {
    for token in &checkpoint.tokens {
        use_token(server, token).await.into_iter().for_each(|result| result.expect(token));
    }
    // The third token is that of the writing session, which omits the shards that the session did not write to.
    for (_, token) in checkpoint.tokens.iter().enumerate().filter(|(at, _)| *at != 2) {
        assert_eq!(events_after(server, token).await.unwrap().0, later, "{token}");
    }
    let mut mirror = checkpoint.mirror.clone();
    mirror.catch_up(server, "", "true").await;
    mirror.assert_equals_legs(server, "true");
}

/// Checks a fork while its log is shorter than the lost one, and after it has grown longer.
async fn check_fork(fork: &Server, kept: &Checkpoint, lost: &Checkpoint) -> Checkpoint {
    assert_foreign(fork, lost).await;
    assert_valid(fork, kept, 0).await;
    let own = write(fork, 100, 15).await;
    assert_foreign(fork, lost).await;
    assert_valid(fork, kept, 15).await;
    write(fork, 200, 2).await;
    assert_valid(fork, &own, 2).await;
    own
}

fn restore(backup: &Path, until: &[&str], data: &Path) -> Server {
    offline(&[&["restore", "--from", backup.to_str().unwrap()][..], until].concat(), data)
        .expect_success();
    Server::start_on(data, &[])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn restored_database_and_its_replica_reject_later_positions() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let original = Server::start_on(&path("original"), &[]);
    let kept = write(&original, 0, 3).await;
    back_up(&original, &path("backup")).expect_success();
    let lost = write(&original, 3, 8).await;

    let restored = restore(&path("backup"), &[], &path("restored"));
    let own = check_fork(&restored, &kept, &lost).await;
    let replica = Server::start_on(&path("replica"), &["--replica-of", &restored.address()]);
    assert_foreign(&replica, &lost).await;
    assert_valid(&replica, &own, 2).await;
    let newest = "SELECT count(*) FROM events WHERE shard = 0 AND position = (SELECT max(position) FROM events);";
    assert_eq!(restored.run(newest), "1\n");

    // Neither the original nor a second restore accepts the positions of the first restore.
    let sibling = restore(&path("backup"), &[], &path("sibling"));
    for other in [&original, &sibling] {
        write(other, 300, 20).await;
        assert_foreign(other, &own).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn restore_to_a_position_forks_at_the_first_omitted_event() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let original = start_with_16_shards(&path("original"));
    let kept = write(&original, 0, 3).await;
    let lost = write(&original, 3, 8).await;
    back_up(&original, &path("backup")).expect_success();
    let restored = restore(&path("backup"), &["--until", &kept.tokens[1]], &path("restored"));
    let own = check_fork(&restored, &kept, &lost).await;

    // A fork of a fork keeps the positions of both ancestors.
    let later = write(&restored, 400, 3).await;
    back_up(&restored, &path("second backup")).expect_success();
    let again = restore(&path("second backup"), &["--until", &own.tokens[2]], &path("again"));
    assert_valid(&again, &kept, 15).await;
    assert_valid(&again, &own, 0).await;
    assert_foreign(&again, &later).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn promoted_replica_rejects_positions_that_it_never_received() {
    let directory = tempfile::tempdir().unwrap();
    let (primary, data) = (Server::start_sharded(), directory.path().join("replica"));
    let kept = write(&primary, 0, 3).await;
    let mut replica = Server::start_on(&data, &["--replica-of", &primary.address()]);
    assert_valid(&replica, &kept, 0).await;
    assert!(replica.terminate().success());
    let lost = write(&primary, 3, 8).await;
    offline(&["promote", "--yes"], &data).expect_success();
    check_fork(&Server::start_on(&data, &[]), &kept, &lost).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn recovered_member_rejects_positions_that_it_never_received() {
    let directory = tempfile::tempdir().unwrap();
    let survivor = directory.path().join("survivor");
    let mut cluster = Cluster::start_with_shards(1, 2);
    let kept = write(cluster.node(1), 0, 3).await;
    cluster.stop(1);
    tool::run(Command::new("cp").arg("-a").arg(cluster.data(1)).arg(&survivor), "")
        .expect_success();
    cluster.restart(1);
    let lost = write(cluster.node(1), 3, 8).await;
    offline(&["recover", "--yes"], &survivor).expect_success();
    check_fork(&Server::start_on(&survivor, &[]), &kept, &lost).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_database_and_older_copy_of_the_directory_reject_a_token() {
    let directory = tempfile::tempdir().unwrap();
    let [data, copy] = ["data", "copy"].map(|name| directory.path().join(name));
    let mut server = Server::start_on(&data, &[]);
    let kept = write(&server, 0, 3).await;
    assert!(server.terminate().success());
    tool::run(Command::new("cp").arg("-a").arg(&data).arg(&copy), "").expect_success();
    let lost = write(&Server::start_on(&data, &[]), 3, 3).await;

    rebuild(&copy);
    let put_back = Server::start_on(&copy, &[]);
    assert_valid(&put_back, &kept, 0).await;

    // Each log grows beyond the tokens.
    for other in [put_back, Server::start(), Server::start_with_shards(2)] {
        write(&other, 100, 30).await;
        let clause = lost.mirror.resume_clause("");
        let of_legs = Feed::try_open(other.connect().await, &format!("{clause} WHERE true")).await;
        let of_events = events_after(&other, &lost.tokens[4]).await;
        for error in [of_legs.err().unwrap(), of_events.unwrap_err()] {
            assert_eq!(sqlstate(&error), "55000");
            assert!(format!("{error:?}").contains("another database or history"), "{error:?}");
        }
    }
}
