//! Tests that concurrent writes get distinct versions, and that a log in which they did not can be repaired.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::join_all;
use rotabase_test_size::sized;
use rotabase_tests::client::{TestClient, sqlstate};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::command::{self, text};
use rotabase_tests::files::{read, unpack};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::released::{lock_peer_ports, start_member, wait_until_ready};
use crate::suite::sql::event_streams::assert_streams_equal_scan;

const COLUMNS: &str = "rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
    arrival_airport, departure_time, arrival_time";

const REPEATED: &str =
    "SELECT DISTINCT aggregate_id FROM events GROUP BY aggregate_id, version HAVING count(*) > 1";

const OVERLAPPING: &str = "SELECT id FROM (SELECT id, departure_time, lag(arrival_time) OVER \
    (PARTITION BY rotation_id ORDER BY departure_time) FROM legs WHERE rotation_id IS NOT NULL) l \
    WHERE departure_time < lag";

/// The events without their versions and positions, and without those of a repair.
const HISTORY: &str = "SELECT aggregate_id, event_type, payload, recorded_at, metadata \
    FROM events WHERE metadata::text NOT LIKE '%Repair of%' ORDER BY position";

/// Returns the values of [`COLUMNS`] for a leg of 90 minutes.
fn leg(rotation: &str, hour: u64) -> String {
    let departure = format!("timestamptz '2040-01-01Z' + interval '{hour} hours'");
    let day = format!("date '2040-01-01' + {}", hour / 24);
    let flight = 1 + hour % 24;
    format!("'{rotation}', 'RB', {flight}, {day}, 'FRA', 'FRA', {departure}, {departure} + '1:30'")
}

/// Inserts legs until `end`: single ones, or two with their ids. Returns the numbers of acknowledged and uncertain legs.
async fn insert_until(
    client: TestClient,
    number: u64,
    rotations: &[String],
    end: Instant,
) -> [u64; 2] {
    let random = SplitMix::new(number);
    let any_leg = || leg(random.pick(rotations).as_str(), random.below(20_000));
    let keyed_leg = || format!("('{}', {})", random.uuid(), any_leg());

    let [mut acknowledged, mut uncertain] = [0; 2];
    while Instant::now() < end {
        let (legs, insert) = if number < 6 {
            (2, format!("INSERT INTO legs (id, {COLUMNS}) VALUES {}, {}", keyed_leg(), keyed_leg()))
        } else {
            (1, format!("INSERT INTO legs ({COLUMNS}) VALUES ({})", any_leg()))
        };
        match client.0.batch_execute(&insert).await {
            Ok(()) => acknowledged += legs,
            Err(error) if sqlstate(&error) == "08007" => uncertain += legs,
            Err(error) => assert!(matches!(sqlstate(&error), "23P01" | "57P03"), "{error:?}"),
        }
    }
    [acknowledged, uncertain]
}

/// Lets 36 clients insert into 30 rotations through three nodes. `INSERT_SECONDS` sets the duration.
async fn insert_concurrently(shards: u16) {
    let seconds = std::env::var("INSERT_SECONDS").map_or(sized(10, 25), |it| it.parse().unwrap());
    let mut cluster = Cluster::start_with_shards(3, shards);
    let observer = TestClient::strong(cluster.node(1)).await;
    let create = "INSERT INTO rotations (name) SELECT 'R' || generate_series(1, 30) RETURNING id";
    let rotations = observer.rows(create).await;

    let end = Instant::now() + Duration::from_secs(seconds);
    let clients = join_all((0..36).map(|at| TestClient::to(cluster.node(1 + at % 3)))).await;
    let inserting = (0..).zip(clients).map(|(at, it)| insert_until(it, at, &rotations, end));
    let counts = join_all(inserting).await;
    let [acknowledged, uncertain] = [0, 1].map(|at| counts.iter().map(|it| it[at]).sum::<u64>());
    println!("{acknowledged} legs were acknowledged, and {uncertain} had an unknown outcome");

    assert_eq!(observer.rows(REPEATED).await, [""; 0]);
    assert_eq!(observer.rows(OVERLAPPING).await, [""; 0]);
    let stored: u64 = observer.one("SELECT count(*) FROM legs").await.parse().unwrap();
    assert!(acknowledged > 100 && (acknowledged..=acknowledged + uncertain).contains(&stored));
    for number in 1..=3 {
        assert!(!cluster.node(number).log().contains("beside an undecided one"));
    }

    let backup = cluster.directory().join("backup");
    command::back_up(cluster.node(1), &backup).expect_success();
    command::restore(&backup, &cluster.directory().join("restored"), &[]).expect_success();
    cluster.stop(3);
    command::verify(&cluster.data(3));
}

#[tokio::test]
#[ignore = "slow"]
async fn concurrent_inserts_get_distinct_versions_in_one_shard() {
    insert_concurrently(1).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn concurrent_inserts_get_distinct_versions_in_sixteen_shards() {
    insert_concurrently(16).await;
}

/// Restores a backup of the damaged cluster in `doubled`, and checks its legs. Returns its [`HISTORY`].
async fn restore_and_check(doubled: &Path, backup: &str) -> Vec<String> {
    let data = doubled.join("repaired");
    let printed = command::restore(&doubled.join(backup), &data, &[]).expect_success();
    command::verify(&data);

    let server = Server::start_on(&data, &[]);
    let client = TestClient::to(&server).await;
    assert_eq!(client.rows(REPEATED).await, [""; 0]);
    assert_eq!(client.rows(OVERLAPPING).await, [""; 0]);
    let history = client.rows(HISTORY).await;

    let open = client.rows("SELECT id FROM legs WHERE rotation_id IS NULL").await;
    assert_eq!(open.len(), 2);
    for id in &open {
        assert!(printed.lines().any(|it| it.contains(id) && it.contains("now open")), "{printed}");
    }

    let before = read(&doubled.join("legs.csv"));
    let stays = |line: &&str| open.iter().all(|id| !line.starts_with(id));
    let expected: BTreeSet<_> = before.lines().skip(1).filter(stays).map(str::to_owned).collect();
    let placed = "SELECT id || ',' || rotation_id FROM legs WHERE rotation_id IS NOT NULL";
    assert_eq!(expected.len(), 1374);
    assert_eq!(BTreeSet::from_iter(client.rows(placed).await), expected);

    client.run("UPDATE rotations SET name = 'writable'").await;
    history
}

#[tokio::test]
async fn restore_repairs_a_backup_with_repeated_versions() {
    let directory = tempfile::tempdir().unwrap();
    unpack("e659bd12/doubled.tar.gz", directory.path());

    let history = restore_and_check(&directory.path().join("doubled"), "backup").await;
    assert_eq!(history.iter().filter(|event| event.contains("LegAdded")).count(), 1376);
}

#[test]
fn every_command_reports_repeated_versions() {
    let directory = tempfile::tempdir().unwrap();
    unpack("e659bd12/doubled.tar.gz", directory.path());
    let path = |name| directory.path().join("doubled").join(name);

    let verified = command::rotabase(&["backup", "--verify", "--to", text(&path("backup"))]);
    assert!(verified.expect_success().contains("restorable with repairs"));
    let recovered = command::offline(&["recover", "--yes"], &path("node1")).expect_success();
    assert!(recovered.contains("repeated or skipped versions"), "{recovered}");
    let saved = command::back_up(&Server::start_on(&path("node1"), &[]), &path("rescue"));
    assert!(saved.success && saved.err.contains("repeated or skipped versions"), "{saved:?}");

    // A target before the repair needs the same corrections again.
    command::restore(&path("rescue"), &path("repaired"), &[]).expect_success();
    let server = Server::start_on(&path("repaired"), &[]);
    let before = server.run(
        "SELECT min(changed_at) - interval '1 microsecond' FROM changes WHERE note LIKE 'Repair%'",
    );
    command::back_up(&server, &path("second")).expect_success();
    let printed = command::restore(&path("second"), &path("earlier"), &["--until", before.trim()]);
    assert_eq!(printed.expect_success().matches("now open").count(), 2);
    assert_eq!(Server::start_on(&path("earlier"), &[]).run(OVERLAPPING), "");
}

#[tokio::test]
#[ignore = "slow"]
async fn damaged_cluster_serves_its_other_aggregates_and_can_be_repaired() {
    let directory = tempfile::tempdir().unwrap();
    unpack("e659bd12/doubled.tar.gz", directory.path());
    let doubled = directory.path().join("doubled");

    let verified = command::offline(&["verify"], &doubled.join("node1"));
    assert!(!verified.success && verified.out.contains("rotabase restore"), "{}", verified.out);
    let rescue = doubled.join("rescue");
    command::offline(&["backup", "--to", text(&rescue)], &doubled.join("node1")).expect_success();
    let repaired_history = restore_and_check(&doubled, "rescue").await;

    // This node finds the damage while it indexes, and the third one in an index of the earlier release.
    command::rebuild(&doubled.join("node2"));
    let _lock = lock_peer_ports();
    let servers = [1, 2, 3].map(|number| start_member(&doubled, number));
    servers.iter().for_each(wait_until_ready);
    servers[0].wait_for_log("the log has damaged aggregates");
    servers[2].wait_for_log("the log repeats or skips a version");

    let observer = TestClient::strong(&servers[0]).await;
    assert_eq!(observer.rows(HISTORY).await, repaired_history);
    let damaged = observer.rows(REPEATED).await;
    assert!(damaged.len() >= 2);
    for server in &servers {
        let client = TestClient::strong(server).await;
        assert_streams_equal_scan(&client, "events", &damaged, &SplitMix::new(0)).await;
    }

    for (hour, server) in (0..).step_by(2).zip(&servers) {
        assert_eq!(
            server.metric("rotabase_damaged_aggregates").to_string(),
            damaged.len().to_string()
        );
        let client = TestClient::to(server).await;
        for rotation in observer.rows("SELECT id FROM rotations").await {
            let values = leg(&rotation, hour);
            let insert = format!("INSERT INTO legs ({COLUMNS}) VALUES ({values})");
            if !damaged.contains(&rotation) {
                client.run(&insert).await;
                continue;
            }

            let keyed = format!("INSERT INTO legs (id, {COLUMNS}) VALUES ('{rotation}', {values})");
            for write in [format!("BEGIN; {insert}; COMMIT"), insert, keyed] {
                let error = client.refused(&write, "XX001").await;
                assert!(error.hint().unwrap().contains("rotabase restore"), "{error}");
            }
        }
    }
}
