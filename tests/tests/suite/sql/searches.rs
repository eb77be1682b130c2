//! Tests of scans that search the packed copy of `legs`: their results, the rows that they examine, and the reads that
//! they record.

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::two_clients;
use rotabase_tests::server::Server;

const FILL: &str = "
    INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 79) AS n;
    INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, aircraft_type, is_pinned)
    SELECT md5('leg' || n)::uuid, CASE WHEN n % 100 < 80 THEN md5((n % 100)::text)::uuid END,
        (ARRAY['LH', 'A3'])[n % 2 + 1], n % 100 + 1, date '2026-01-01' + n / 100,
        (ARRAY['FRA', 'HAM', 'CPH'])[n % 3 + 1], (ARRAY['MUC', 'ZRH', 'VIE', 'OSL', 'LHR'])[n / 3 % 5 + 1],
        off, off + interval '1 hour' * (n % 5 + 1), (ARRAY[NULL, '320', '32N'])[n / 7 % 3 + 1], n % 11 = 0
    FROM (SELECT n, timestamptz '2026-01-01 00:00Z' + interval '1 day' * (n / 100) + interval '10 minutes' * (n % 50) AS off
          FROM generate_series(0, 5999) AS n) AS flown";

const CONDITIONS: [&str; 18] = [
    "true",
    "is_pinned AND day_of_origin < '2026-01-20'",
    "(NOT is_pinned AND flight_number = 3) OR is_pinned > false",
    "departure_time >= '2026-01-20 03:00Z' AND departure_time < '2026-01-22'",
    "arrival_airport = 'ZRH' AND arrival_time BETWEEN '2026-01-05' AND '2026-01-09'",
    "departure_airport = 'FRA' AND departure_time > '2026-02-20'",
    "day_of_origin = '2026-01-07'",
    "flight_number IN (3, 77, NULL, 12345678901)",
    "carrier = 'LH' AND flight_number = 7 AND day_of_origin <> '2026-01-02'",
    "rotation_id IS NULL AND aircraft_type IS NOT NULL",
    "rotation_id = ANY (ARRAY[md5('3')::uuid, md5('4')::uuid]) AND departure_time < '2026-01-09'",
    "(departure_airport = 'HAM' OR arrival_airport = 'OSL') AND day_of_origin < '2026-01-03'",
    "(flight_number, day_of_origin) IN ((1, date '2026-01-02'), (9, '2026-01-30'))",
    "(departure_time, id) > ('2026-02-11 00:30Z', '80000000-0000-0000-0000-000000000000')",
    "(aircraft_type, flight_number) <= ('320', 4)",
    "arrival_airport > 'MUCH' AND arrival_airport < 'OSLO' AND arrival_time < 'infinity' AND flight_number % 9 = 0",
    "flight_number = NULL OR id < '08000000-0000-0000-0000-000000000000'",
    "flight_number < 0 AND flight_number = 1 / (random() * 0)::int",
];

/// Queries in which `$` is replaced by the selected legs.
const QUERIES: [&str; 9] = [
    "SELECT id FROM $ ORDER BY is_pinned DESC, id LIMIT 30",
    "SELECT is_pinned, count(DISTINCT is_pinned), bool_or(is_pinned) FROM $ GROUP BY 1 ORDER BY 1",
    "SELECT * FROM $ ORDER BY id LIMIT 300",
    "SELECT id, departure_time FROM $ ORDER BY departure_time, id LIMIT 25 OFFSET 10",
    "SELECT id, version FROM $ ORDER BY arrival_time DESC, id DESC LIMIT 7",
    "SELECT id FROM $ ORDER BY aircraft_type NULLS FIRST, rotation_id DESC NULLS LAST, id LIMIT 400",
    "SELECT min(departure_time), max(day_of_origin), max(aircraft_type), min(flight_number) FROM $",
    "SELECT arrival_airport, count(*), max(version) FROM $ GROUP BY 1 ORDER BY 1",
    "SELECT n, (SELECT id FROM $ WHERE flight_number = n ORDER BY arrival_time DESC, id LIMIT 1) \
     FROM generate_series(5, 8) AS n",
];

const CHANGES: [&str; 4] = [
    "UPDATE legs SET arrival_airport = 'ZRH', aircraft_type = NULL WHERE flight_number = 7 \
     AND day_of_origin < '2026-01-09'",
    "DELETE FROM legs WHERE day_of_origin = '2026-01-21' OR flight_number = 3",
    "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time)
     SELECT 'XY', n, '2026-01-07', 'FRA', 'JFK', '2026-01-21 10:00Z', '2026-04-01 20:00Z' \
     FROM generate_series(1, 200) AS n",
    "UPDATE legs SET departure_time = departure_time - interval '5 minutes' \
     WHERE flight_number BETWEEN 70 AND 90",
];

async fn filled() -> (Server, TestClient) {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(FILL).await;
    client.run("SET timezone = 'UTC'; SELECT count(aircraft_type) FROM legs").await;
    (server, client)
}

/// Returns the results of all queries. If `by_rows` is set, `OFFSET` keeps conditions and sorts out of the scan.
async fn results(client: &TestClient, by_rows: bool) -> Vec<(String, Vec<String>)> {
    let legs = if by_rows { "(SELECT * FROM legs OFFSET 0) AS legs" } else { "legs" };
    let mut results = Vec::new();
    for condition in CONDITIONS {
        for query in QUERIES {
            let selected = format!("(SELECT * FROM {legs} WHERE {condition}) AS selected");
            let rows = client.rows(&query.replace('$', &selected)).await;
            results.push((format!("{query} with {condition}"), rows));
        }
    }
    results
}

async fn assert_results(client: &TestClient, expected: &[(String, Vec<String>)]) {
    for (found, expected) in results(client, false).await.iter().zip(expected) {
        assert_eq!(found, expected);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn searches_match_row_execution_in_every_snapshot() {
    let (server, client) = filled().await;
    let old = TestClient::to(&server).await;
    old.run("SET timezone = 'UTC'").await;
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ").await;
    let first = results(&old, true).await;
    assert_results(&client, &first).await;
    for change in CHANGES {
        client.run_all(&["BEGIN", change]).await;
        let changed = results(&client, true).await;
        assert_results(&client, &changed).await;
        client.run("COMMIT").await;
        assert_results(&client, &changed).await;
    }
    assert_results(&old, &first).await;
    // A lookup by id reads the stored row.
    for row in client.rows("SELECT * FROM legs WHERE flight_number IN (7, 75, 85)").await {
        let id = row.split('|').next().expect("an id");
        assert_eq!(client.one(&format!("SELECT * FROM legs WHERE id = '{id}'")).await, row);
    }
}

/// Runs a query until its index is built, and returns the number of rows that its scan examines per loop.
async fn examined(client: &TestClient, query: &str) -> usize {
    let mut plan = Vec::new();
    for _ in 0..8 {
        plan = client.rows(&format!("EXPLAIN ANALYZE {query}")).await;
    }
    let count = plan.iter().find_map(|line| line.trim().strip_prefix("Cached Rows Examined: "));
    count.and_then(|count| count.parse().ok()).unwrap_or_else(|| panic!("{plan:#?}"))
}

#[tokio::test]
#[ignore = "slow"]
async fn searches_examine_few_rows_at_every_isolation_level() {
    let (_server, client) = filled().await;
    let queries = [
        ("SELECT * FROM legs WHERE day_of_origin = '2026-01-07'", 100),
        ("SELECT count(*) FROM legs WHERE departure_time < '2026-01-01 02:00Z'", 24),
        ("SELECT id FROM legs WHERE flight_number IN (3, 1000)", 60),
        (
            "SELECT id FROM legs WHERE departure_time > '2026-02-01' ORDER BY departure_time LIMIT 20",
            22,
        ),
        ("SELECT id FROM legs ORDER BY id DESC LIMIT 20", 20),
        ("SELECT min(arrival_time), max(arrival_time) FROM legs", 4),
        (
            "SELECT (SELECT id FROM legs WHERE flight_number = n ORDER BY arrival_time DESC LIMIT 1) \
          FROM generate_series(1, 100) AS n",
            60,
        ),
    ];
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        client.run(&format!("BEGIN ISOLATION LEVEL {level}")).await;
        for (query, most) in queries {
            let rows = examined(&client, query).await;
            assert!((1..=most).contains(&rows), "{query} examined {rows} rows in {level}");
        }
        client.run("COMMIT").await;
    }
}

#[tokio::test]
async fn searches_conflict_only_with_changes_to_their_rows() {
    let (server, reader) = filled().await;
    let writer = TestClient::to(&server).await;
    reader.run("INSERT INTO airports (code) VALUES ('FRA')").await;
    let reads = [
        "SELECT leg_sequence FROM legs WHERE day_of_origin = '2026-01-07'",
        "SELECT sum(leg_sequence) FROM legs WHERE day_of_origin BETWEEN '2026-01-01' AND '2026-01-07'",
        "SELECT leg_sequence FROM legs WHERE day_of_origin = '2026-01-07' ORDER BY arrival_time LIMIT 100",
        "SELECT leg_sequence FROM legs WHERE carrier = 'LH' AND flight_number = 5 AND day_of_origin < '2026-01-08'",
    ];
    for level in ["REPEATABLE READ", "SERIALIZABLE"] {
        for (read, day) in reads.iter().flat_map(|read| [(read, 7), (read, 8)]) {
            reader.run_all(&[&format!("BEGIN ISOLATION LEVEL {level}"), read]).await;
            let leg = format!("flight_number = 5 AND day_of_origin = '2026-01-0{day}'");
            writer
                .run(&format!("UPDATE legs SET leg_sequence = leg_sequence + 1 WHERE {leg}"))
                .await;
            reader
                .run("UPDATE airports SET minimum_ground_time = minimum_ground_time + '1 minute'")
                .await;
            if day == 7 {
                reader.refused("COMMIT", "40001").await;
            } else {
                reader.run("COMMIT").await;
            }
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_scan_beyond_the_row_limit_conflicts_with_changes_to_its_aggregates() {
    let server = Server::start();
    let (reader, writer) = (TestClient::to(&server).await, TestClient::to(&server).await);
    reader
        .run(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
                 arrival_airport, departure_time, arrival_time)
             SELECT 'LH', n % 600 + 1, date '2026-01-01' + n / 600, 'FRA', 'MUC', \
                 '2026-01-01 10:00Z', '2026-01-01 11:00Z'
             FROM generate_series(0, 59999) AS n",
        )
        .await;
    for (flight, airport) in [(1, "AAA"), (599, "BBB"), (600, "CCC")] {
        reader
            .run_all(&[
                "BEGIN ISOLATION LEVEL REPEATABLE READ",
                "SELECT sum(leg_sequence) FROM legs WHERE flight_number < 600",
            ])
            .await;
        writer
            .run(&format!(
                "DELETE FROM legs WHERE flight_number = {flight} AND day_of_origin = '2026-01-02'"
            ))
            .await;
        reader.run(&format!("INSERT INTO airports (code) VALUES ('{airport}')")).await;
        if flight < 600 {
            reader.refused("COMMIT", "40001").await;
        } else {
            reader.run("COMMIT").await;
        }
    }
}

#[tokio::test]
async fn repeated_scans_of_a_small_table_show_each_change() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let fill = "INSERT INTO airplanes (registration) SELECT 'D' || n FROM generate_series(1000, 1399) AS n";
    let change = "UPDATE airplanes SET aircraft_type = '320' WHERE registration = 'D1399'";
    let steps = [
        (fill, "D1399||1"),
        ("BEGIN", "D1399||1"),
        (change, "D1399|320|2"),
        ("ROLLBACK", "D1399||1"),
        (change, "D1399|320|2"),
    ];
    for (statement, last) in steps {
        client.run(statement).await;
        let query = "SELECT registration, aircraft_type, revision FROM airplanes ORDER BY 1";
        let first = client.rows(query).await;
        assert_eq!((first.len(), first[399].as_str()), (400, last));
        // Later scans read the table's copy, and then its decoded columns.
        for _ in 0..3 {
            assert_eq!(client.rows(query).await, first);
        }
    }
}

#[tokio::test]
async fn a_join_on_a_computed_key_scans_the_legs_once() {
    let (_server, client) = filled().await;
    let query = "SELECT count(*) FROM (VALUES ('LH1'), ('LH3'), ('A32')) AS wanted (flight) \
                 JOIN legs ON carrier || flight_number = flight";
    assert_eq!(client.one(query).await, "180");
    let plan = client.rows(&format!("EXPLAIN {query}")).await.join("\n");
    assert!(plan.contains("Hash Join"), "{plan}");
}

#[tokio::test]
async fn subqueries_in_the_filter_of_an_aggregated_scan_match_row_execution() {
    let (_server, client) = filled().await;
    let count = |legs: &str, condition: &str| {
        format!("SELECT carrier, count(*) FROM {legs} WHERE {condition} GROUP BY 1 ORDER BY 1")
    };
    for condition in [
        "arrival_time - departure_time > (SELECT avg(arrival_time - departure_time) FROM legs)",
        "flight_number % 10 > (SELECT 2) AND carrier = 'LH' AND flight_number % 10 < (SELECT 7)",
        "flight_number % 10 = (SELECT 1 WHERE false) OR (EXISTS (SELECT FROM rotations) AND flight_number < 9)",
        "flight_number + 1 > 0 OR flight_number + 1 = (SELECT flight_number FROM legs)",
        "flight_number % 10 = (SELECT length(name) FROM rotations WHERE id = rotation_id)",
    ] {
        let expected =
            client.rows(&count("(SELECT * FROM legs OFFSET 0) AS legs", condition)).await;
        assert!(!expected.is_empty(), "{condition}");
        assert_eq!(client.rows(&count("legs", condition)).await, expected, "{condition}");
    }
    let failing = "flight_number + 1 = (SELECT flight_number FROM legs)";
    client.refused(&count("legs", failing), "21000").await;
}

#[tokio::test]
async fn cast_to_character_ignores_trailing_spaces_on_every_access_path() {
    let (_server, client, _) = two_clients().await;
    client.run("INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT 'XX', g, '2027-01-01', CASE WHEN g < 3 THEN 'HAM' ELSE 'CGN' END, 'JFK', '2027-01-01 10:00Z', '2027-01-01 11:00Z'
        FROM generate_series(1, 3000) g").await;
    for _ in 0..3 {
        let legs = "SELECT count(*) FROM legs WHERE departure_airport::bpchar IN ('HAM ', 'LAX  ')";
        assert_eq!(client.one(legs).await, "2");
        let airports = "SELECT count(*) FROM airports WHERE code::bpchar IN ('FRA ', 'MUC  ')";
        assert_eq!(client.one(airports).await, "2");
    }
}
