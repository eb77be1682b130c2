//! Reads of `events` by `aggregate_id` return the rows of a filtered scan, and read no others.

use std::cell::Cell;

use futures::future::{join, join_all};
use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::command;
use rotabase_tests::model::for_each_seed;
use rotabase_tests::random::SplitMix;
use rotabase_tests::random_edit::random_edit;
use rotabase_tests::server::Server;

use super::narrow_questions::rows_read;

const INDEX: &str = "events_aggregate_id_version_idx";

/// Stores events of all six types. `FRA` is an airport and an airplane, whose versions are not in log order. `LH41` is an
/// airplane and two flights.
const ALL_TYPES: [&str; 11] = [
    "INSERT INTO airports (code) VALUES ('FRA')",
    "UPDATE airports SET minimum_ground_time = '1 min'",
    "UPDATE airports SET minimum_ground_time = '2 min'",
    "INSERT INTO airplanes (registration) VALUES ('FRA'), ('LH41')",
    "UPDATE airplanes SET aircraft_type = '320'",
    "INSERT INTO legs (carrier, flight_number, suffix, day_of_origin, departure_airport,
        arrival_airport, departure_time, arrival_time)
     SELECT *, '2026-01-01', 'FRA', 'MUC', '2026-01-01 08:00Z', '2026-01-01 09:00Z'
     FROM (VALUES ('LH', 41, ''), ('LH', 400, ''), ('LH', 400, 'D')) flights",
    "INSERT INTO rotations (id, name)
     SELECT md5(n::text)::uuid, 'C' || n FROM generate_series(0, 79) n",
    "CALL create_scenario('draft')",
    "SET rotabase.idempotency_key = 'nothing'",
    "DELETE FROM airports WHERE code = 'ZZZ'",
    "RESET rotabase.idempotency_key",
];

/// The number of legs in a COPY that fills several log entries of one shard.
const COPIED_LEGS: usize = 6000;

/// Copies legs into the rotations in turn, so that each stream has events in many entries. `year` must be unused.
async fn copy_legs(client: &TestClient, year: u64, legs: usize) {
    let rotations = client.rows("SELECT id FROM rotations WHERE name LIKE 'C%'").await;
    let line = |(at, rotation): (usize, &String)| {
        let turn = at / rotations.len();
        let day = format!("{year}-{:02}-{:02}", 1 + turn / 28, 1 + turn % 28);
        let flight = 1 + at % rotations.len();
        format!("{rotation},RB,{flight},{day},FRA,FRA,{day} 08:00Z,{day} 09:00Z\n")
    };
    let lines: String = rotations.iter().cycle().take(legs).enumerate().map(line).collect();

    let copy = "COPY legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
        arrival_airport, departure_time, arrival_time) FROM STDIN (FORMAT csv)";
    client.copy(copy, &lines).await.unwrap();
}

async fn edit(server: &Server, random: SplitMix, statements: usize) {
    let client = TestClient::to(server).await;
    for _ in 0..statements {
        client.attempt(&format!("{}; {}", random_edit(&random), random_edit(&random))).await;
    }
}

async fn with_all_types(server: &Server) -> TestClient {
    let client = TestClient::to(server).await;
    client.run_all(&ALL_TYPES).await;
    assert_eq!(client.one("SELECT count(DISTINCT aggregate_type) FROM events").await, "6");
    client
}

/// Returns the ids that several types share, some texts that are no id, an id of each type, and one with many events.
async fn sample_ids(client: &TestClient, random: &SplitMix) -> Vec<String> {
    let sample = format!(
        "SELECT (array_agg(aggregate_id ORDER BY md5(aggregate_id || '{}')))[1] FROM events
         WHERE version IN (1, 50) GROUP BY aggregate_type, version",
        random.roll()
    );
    let mut ids = client.rows(&sample).await;
    let uuid = ids.iter().find(|id| id.len() == 36).unwrap().clone();

    ids.extend([uuid.to_uppercase(), uuid.replace('-', "")]);
    ids.extend(["FRA", "LH41", "LH400D", "fra", "LH0400", "LH+400", "", "Lü1"].map(String::from));
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// A row of `events`: its id, its version and all its columns.
type Row = (String, i64, String);

async fn read(client: &TestClient, from: &str) -> Vec<Row> {
    let rows = client.rows(&format!("SELECT aggregate_id, version, e::text FROM {from}")).await;
    let parse = |row: &String| {
        let [id, version, all] = row.splitn(3, '|').collect::<Vec<_>>()[..] else { panic!() };
        (id.to_owned(), version.parse().unwrap(), all.to_owned())
    };
    rows.iter().map(parse).collect()
}

fn sorted(mut rows: Vec<Row>) -> Vec<Row> {
    rows.sort_unstable();
    rows
}

/// Compares reads by key with a scan of `events`, which can have an AS OF clause. Returns the number of scanned rows.
pub(crate) async fn assert_streams_equal_scan(
    client: &TestClient,
    events: &str,
    ids: &[String],
    random: &SplitMix,
) -> usize {
    let list = format!("'{}'", ids.join("', '"));
    client.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await;
    let scanned = read(client, &format!("{events} e WHERE aggregate_id || '' IN ({list})")).await;
    let scanned = sorted(scanned);

    for id in ids {
        let stream: Vec<&Row> = scanned.iter().filter(|row| row.0 == *id).collect();
        let version = || i64::try_from(random.index(stream.len() + 3)).unwrap() - 1;
        let (low, high) = (version(), version());
        let bounds = [
            (format!("version > {low}"), low + 1..=i64::MAX),
            (format!("version < {high}"), 0..=high - 1),
            (format!("version = {low}"), low..=low),
            (format!("version BETWEEN {low} AND {high}"), low..=high),
        ];

        let is_backward = random.chance(500);
        let whole = ("true".to_owned(), 0..=i64::MAX);
        for ((bound, versions), is_backward) in
            [(&whole, is_backward), (random.pick(&bounds), !is_backward)]
        {
            let order = if is_backward { "DESC" } else { "ASC" };
            let from = format!(
                "{events} e WHERE aggregate_id = '{id}' AND {bound} ORDER BY version {order}"
            );
            let mut found = read(client, &from).await;
            if is_backward {
                found.reverse();
            }

            assert!(found.is_sorted_by_key(|row| row.1), "{from}");
            let expected = stream.iter().filter(|row| versions.contains(&row.1));
            assert_eq!(sorted(found), expected.copied().cloned().collect::<Vec<_>>(), "{from}");
        }
    }

    let listed = format!("{events} e WHERE aggregate_id IN ({list}, NULL) AND version > 1");
    let later: Vec<Row> = scanned.iter().filter(|row| row.1 > 1).cloned().collect();
    assert_eq!(sorted(read(client, &listed).await), later, "{listed}");
    let joined = format!("unnest(ARRAY[{list}]) id JOIN {events} e ON aggregate_id = id");
    assert_eq!(sorted(read(client, &joined).await), scanned, "{joined}");

    client.run("COMMIT").await;
    scanned.len()
}

async fn check_present(server: &Server, random: &SplitMix) {
    let client = TestClient::strong(server).await;
    let ids = sample_ids(&client, random).await;
    assert!(assert_streams_equal_scan(&client, "events", &ids, random).await > 50);
}

/// Reads as of the first COPY, and as of a time between its prepares and its outcomes.
async fn check_past(server: &Server, random: &SplitMix) {
    let client = TestClient::strong(server).await;
    let ids = sample_ids(&client, random).await;
    let copied = client.one("SELECT min(changed_at) FROM changes WHERE legs > 1000").await;

    let before = format!("events FOR SYSTEM_TIME AS OF (timestamptz '{copied}' - interval '1 us')");
    let without_copy = assert_streams_equal_scan(&client, &before, &ids, random).await;
    client.run(&format!("SET rotabase.as_of = '{copied}'")).await;
    assert!(assert_streams_equal_scan(&client, "events", &ids, random).await > without_copy + 50);
}

/// Stores all types, and a large COPY among other clients' transactions. Reads streams meanwhile.
async fn start_with_history(shards: u16, random: &SplitMix) -> Server {
    let server = Server::start_with_shards(shards);
    let (client, reader) = (with_all_types(&server).await, TestClient::to(&server).await);
    let is_writing = Cell::new(true);

    let seeds = [random.roll(), random.roll(), random.roll()];
    let write = async {
        let edits = seeds.map(|seed| edit(&server, SplitMix::new(seed), sized(15, 60)));
        join(join_all(edits), copy_legs(&client, 2030, COPIED_LEGS)).await;
        is_writing.set(false);
    };
    let read = async {
        let random = SplitMix::new(seeds[0] + 1);
        while is_writing.get() {
            let ids = sample_ids(&reader, &random).await;
            assert_streams_equal_scan(&reader, "events", &ids, &random).await;
        }
    };
    join(write, read).await;

    let entries = "SELECT count(DISTINCT (shard, position >> 20)) > 1 FROM events
        WHERE recorded_at = (SELECT changed_at FROM changes WHERE legs > 1000)";
    assert_eq!(client.one(entries).await, "t", "the COPY takes a two-phase commit");
    client.run("UPDATE rotations SET name = name || '.' WHERE name LIKE 'C%'").await;

    // This stream has a run for each event, and more than one read of the index returns.
    let update = "UPDATE airplanes SET minimum_ground_time = minimum_ground_time + '1 min'
        WHERE registration = 'LH41'";
    client.run_all(&[update; 35]).await;
    server
}

/// Restarts a server, so that no entry is in memory, and moves its log to an archive.
fn archive(mut server: Server, to: &std::path::Path) -> Server {
    let setting = format!("log_archive={}", to.display());
    let settings = ["--set", &setting, "--set", "log_keep=0 days"];
    let restart = |server: &mut Server| {
        assert!(server.terminate().success());
        let mut restarted = Server::start_on(server.data(), &settings);
        restarted.take_over(server);
        restarted
    };

    server = restart(&mut server);
    server.wait_for_output("SELECT bytes > 0 FROM rotabase.storage WHERE part = 'archive';", "t\n");
    // A clean stop waits until the archiver has removed the local entries.
    restart(&mut server)
}

#[tokio::test]
#[ignore = "slow"]
async fn streams_equal_scans_under_writes_in_the_archive_and_in_the_past() {
    let (random, directory) = (SplitMix::new(1), tempfile::tempdir().unwrap());
    let server = start_with_history(1, &random).await;
    check_present(&server, &random).await;

    let server = archive(server, directory.path());
    check_past(&server, &random).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn streams_equal_scans_in_1_and_16_shards_on_replicas_and_after_resharding() {
    let test = async |seed: u64| {
        let (random, directory) = (SplitMix::new(seed), tempfile::tempdir().unwrap());
        let path = |name| directory.path().join(name);
        let [shards, resharded] = if seed.is_multiple_of(2) { [16, 1] } else { [1, 16] };
        let check = async |server: &Server| {
            check_present(server, &random).await;
            check_past(server, &random).await;
        };

        let server = start_with_history(shards, &random).await;
        let replica = Server::start_with(&["--replica-of", &server.address()]);
        copy_legs(&TestClient::to(&server).await, 2031, sized(500, 4 * COPIED_LEGS)).await;
        check(&server).await;
        check(&replica).await;
        drop(replica);

        command::back_up(&server, &path("backup")).expect_success();
        let options = ["--shards", &resharded.to_string()];
        command::restore(&path("backup"), &path("data"), &options).expect_success();
        check(&Server::start_on(&path("data"), &[])).await;
        check(&archive(server, &path("archive"))).await;
        Ok(())
    };
    for_each_seed(0..sized(2, 6), test).await;
}

#[tokio::test]
async fn a_read_by_key_reads_only_its_rows() {
    let server = Server::start_sharded();
    let client = with_all_types(&server).await;
    copy_legs(&client, 2030, 800).await;
    let id = client.one("SELECT id FROM rotations WHERE name = 'C7'").await;
    let shard =
        client.one(&format!("SELECT max(shard) FROM events WHERE aggregate_id = '{id}'")).await;

    let stream = format!("FROM events WHERE aggregate_id = '{id}'");
    let joined = "FROM rotations r JOIN events ON aggregate_id = r.id::text";
    for (query, events) in [
        (format!("SELECT * {stream} ORDER BY version"), 11),
        (format!("SELECT * {stream} AND version > 8"), 3),
        (format!("SELECT * {stream} AND version = 8"), 1),
        (format!("SELECT * {stream} ORDER BY version DESC LIMIT 1"), 1),
        (format!("SELECT max(version) {stream}"), 1),
        (format!("SELECT * {stream} AND shard = {shard} AND recorded_at <= now()"), 11),
        (format!("SELECT * FROM events WHERE aggregate_id IN ('{id}', 'FRA') AND version < 3"), 6),
        (format!("SELECT events.* {joined} WHERE r.id = '{id}'"), 12),
    ] {
        let (read, plan) = rows_read(&client, &query).await;
        assert!(plan.contains(INDEX) && !plan.contains("Sort"), "{plan}");
        assert_eq!(read, events, "{plan}");
    }

    for rest in ["WHERE aggregate_id > 'L'", "WHERE aggregate_id LIKE 'LH%'", "ORDER BY 1 LIMIT 1"]
    {
        let plan = client.one(&format!("EXPLAIN SELECT aggregate_id FROM events {rest}")).await;
        assert!(!plan.contains(INDEX), "{plan}");
    }
}

#[tokio::test]
async fn repeated_lookups_keep_their_order_when_they_switch_to_a_scan() {
    let server = Server::start();
    let client = with_all_types(&server).await;
    let events: usize = client.one("SELECT count(*) FROM events").await.parse().unwrap();

    for order in ["ASC", "DESC"] {
        let query = format!(
            "SELECT DISTINCT ARRAY(SELECT version FROM events WHERE aggregate_id = id AND version < n
                ORDER BY version {order})
             FROM (VALUES ('FRA'), ('FRA')) ids (id), generate_series(10, 500) n"
        );
        let expected = if order == "ASC" { "{1,1,2,2,3}" } else { "{3,2,2,1,1}" };
        assert_eq!(client.one(&query).await, expected);

        let (read, plan) = rows_read(&client, &query).await;
        assert!(read < 1000 + 4 * events, "{plan}");
    }
}

#[tokio::test]
async fn a_filter_of_events_keeps_all_columns_and_runs_once_per_row() {
    let server = Server::start();
    let client = with_all_types(&server).await;

    for condition in [
        "event_type = 'RotationCreated'",
        "payload ->> 'name' = 'C7'",
        "metadata ? 'idempotency_key' OR version = 3",
        "e::text LIKE '%LH41%'",
        "EXISTS (SELECT FROM rotations WHERE name = e.payload ->> 'name' OFFSET 0) OR version = 3",
    ] {
        let query = format!("SELECT e::text FROM events e WHERE {condition}");
        let unfiltered = format!("WITH events AS MATERIALIZED (TABLE public.events) {query}");
        let rows = client.rows(&query).await;
        assert!(!rows.is_empty(), "{query}");
        assert_eq!(rows, client.rows(&unfiltered).await, "{query}");
    }

    // A second evaluation would keep a quarter of the rows instead of half.
    let share = "SELECT count(payload) / (40.0 * (SELECT count(*) FROM events)) BETWEEN 0.4 AND 0.6
        FROM generate_series(1, 40) n,
            LATERAL (SELECT payload FROM events WHERE random() < 0.5 AND version + n > 0 OFFSET 0) e";
    assert_eq!(client.one(share).await, "t");
}
