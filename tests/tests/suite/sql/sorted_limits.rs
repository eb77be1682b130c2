//! Tests of `ORDER BY .. LIMIT` where a scan of `legs` supplies the order only in part or through a join.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// 6,000 legs, of which two share each departure time and 100 each day of origin. A fifth has no rotation.
const FILL: &str = "
    INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 79) AS n;
    INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time)
    SELECT md5('leg' || n)::uuid, CASE WHEN n % 100 < 80 THEN md5((n % 100)::text)::uuid END,
        (ARRAY['LH', 'A3'])[n % 2 + 1], n % 100 + 1, date '2026-01-01' + n / 100,
        (ARRAY['FRA', 'MUC'])[n / 100 % 2 + 1], (ARRAY['MUC', 'FRA'])[n / 100 % 2 + 1],
        off, off + interval '1 hour' * (n % 7 + 1)
    FROM (SELECT n, timestamptz '2026-01-01 00:00Z' + interval '1 day' * (n / 100) + interval '10 minutes' * (n % 50) AS off
          FROM generate_series(0, 5999) AS n) AS flown";

/// A replacement for `legs` that keeps sorts out of the scan.
const UNORDERED_LEGS: &str = "(SELECT * FROM legs OFFSET 0)";

/// Queries that need few legs. `$` is replaced by the legs.
const QUERIES: [&str; 11] = [
    "SELECT 'x' k, id FROM $ l ORDER BY k, 1 + 1, departure_time, id LIMIT 9",
    "SELECT id FROM $ l ORDER BY CASE WHEN 'a' = 'b' THEN id END, CASE WHEN 'a' = 'a' \
     THEN arrival_time END, id LIMIT 9",
    "SELECT u.* FROM (SELECT 1 k, id, rotation_id, departure_time t FROM $ l UNION ALL
     SELECT 2, id, rotation_id, arrival_time FROM $ l) u JOIN rotations r ON r.id = rotation_id \
     ORDER BY t, k, u.id LIMIT 9",
    "SELECT id FROM $ l ORDER BY departure_time, carrier || flight_number, id LIMIT 21",
    "SELECT id FROM $ l ORDER BY day_of_origin DESC, arrival_time - departure_time, \
     id LIMIT 5 OFFSET 7",
    "SELECT id, (SELECT name FROM rotations WHERE id = l.rotation_id) n FROM $ l \
     ORDER BY departure_time, n, id LIMIT 9",
    "SELECT id, version FROM $ l ORDER BY departure_time, version, id LIMIT 9",
    "SELECT l.id FROM $ l JOIN rotations r ON r.id = l.rotation_id ORDER BY r.id, \
     departure_time LIMIT 9",
    "SELECT l.id FROM $ l JOIN rotations r ON r.id = l.rotation_id ORDER BY r.id DESC, \
     departure_time LIMIT 9",
    "SELECT l.id FROM rotations r JOIN $ l ON r.id = l.rotation_id ORDER BY r.name, \
     departure_time LIMIT 9",
    "SELECT day_of_origin FROM $ l ORDER BY day_of_origin FETCH FIRST 3 ROWS WITH TIES",
];

async fn filled() -> (Server, TestClient) {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(FILL).await;
    client.run("SELECT count(aircraft_type) FROM legs").await;
    (server, client)
}

/// Returns the number of rows that the scan of `legs` returns in all its loops.
fn legs_read(plan: &[String]) -> Option<usize> {
    let scan = plan.iter().find(|line| line.contains(" on legs"))?;
    let (rows, loops) = scan.rsplit_once(" rows=")?.1.strip_suffix(')')?.split_once(" loops=")?;
    Some(rows.parse::<usize>().ok()? * loops.parse::<usize>().ok()?)
}

#[tokio::test]
async fn a_limited_sort_reads_only_the_first_legs() {
    let (_server, client) = filled().await;
    for query in QUERIES {
        let expected = client.rows(&query.replace('$', UNORDERED_LEGS)).await;
        let query = query.replace('$', "legs");
        assert_eq!(client.rows(&query).await, expected, "{query}");
        let plan = client.rows(&format!("EXPLAIN ANALYZE {query}")).await;
        assert!(legs_read(&plan).is_some_and(|rows| rows <= 600), "{query}: {plan:#?}");
    }
    // The condition of an outer join does not make its two columns equal.
    let outer = "SELECT l.id FROM $ l LEFT JOIN rotations r ON r.id = l.rotation_id AND r.name > 'R5' \
                 ORDER BY r.id, departure_time LIMIT 200";
    let expected = client.rows(&outer.replace('$', UNORDERED_LEGS)).await;
    assert_eq!(client.rows(&outer.replace('$', "legs")).await, expected);
}

#[tokio::test]
async fn a_selective_subquery_is_not_tested_for_every_leg_in_order() {
    let (_server, client) = filled().await;
    let airplanes = "INSERT INTO airplanes (registration, rotation_id) \
                     SELECT 'DAB' || n, md5(n::text)::uuid FROM generate_series(0, 79) AS n";
    client.run(airplanes).await;
    let query = "SELECT id FROM $ l \
                 WHERE rotation_id IN (SELECT rotation_id FROM airplanes WHERE registration = 'DAB79') \
                 ORDER BY flight_number, id LIMIT 3";
    let expected = client.rows(&query.replace('$', UNORDERED_LEGS)).await;
    let query = query.replace('$', "legs");
    assert_eq!(client.rows(&query).await, expected);
    let plan = client.rows(&format!("EXPLAIN ANALYZE {query}")).await;
    assert!(legs_read(&plan).is_some_and(|rows| rows <= 600), "{plan:#?}");
}

#[tokio::test]
async fn a_bounded_sort_keeps_all_ties_of_the_last_row() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    for (key, offset, count) in
        [("n % 3", 0, "3000"), ("n % 900", 9, "11"), ("nullif(n % 2, 1) DESC", 4, "4496")]
    {
        let query = format!(
            "SELECT count(*) FROM (SELECT n FROM generate_series(1, 9000) AS n ORDER BY {key} \
             OFFSET {offset} FETCH FIRST 3 ROWS WITH TIES) AS tied"
        );
        assert_eq!(client.one(&query).await, count, "{query}");
    }
}
