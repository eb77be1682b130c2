//! Tests of groupings and window functions of which only the first rows of an order are returned.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

use super::narrow_questions::rows_read;

/// 4,000 legs. Each departure time has four legs, and a fifth of the legs have no rotation.
const FILL: &str = "
    INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 79) AS n;
    INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time)
    SELECT md5('leg' || n)::uuid, CASE WHEN n % 100 < 80 THEN md5((n % 100)::text)::uuid END, 'LH', n % 100 + 1,
        date '2026-01-01' + n / 100, 'FRA', 'MUC', off, off + interval '1 hour'
    FROM (SELECT n, timestamptz '2026-01-01 00:00Z' + interval '1 day' * (n / 100) + interval '10 minutes' * (n % 25) AS off
          FROM generate_series(0, 3999) AS n) AS flown";

/// Queries that need few legs. `@` is replaced by the table.
const REDUCED: [&str; 18] = [
    "SELECT id, count(*) OVER (ORDER BY departure_time RANGE BETWEEN CURRENT ROW AND '1 hour' \
         FOLLOWING) FROM @ l
     ORDER BY departure_time, id LIMIT 6",
    "SELECT count(*) OVER (w RANGE BETWEEN '10 min' FOLLOWING AND '1 day' FOLLOWING),
        count(*) OVER (w RANGE BETWEEN CURRENT ROW AND '20 min' FOLLOWING)
     FROM @ l WINDOW w AS (ORDER BY departure_time DESC) LIMIT 6",
    "SELECT id, count(*) OVER (ORDER BY departure_time GROUPS BETWEEN 1 PRECEDING AND 2 \
         FOLLOWING) FROM @ l
     ORDER BY departure_time, id LIMIT 5",
    "SELECT id, lead(id) OVER (ORDER BY departure_time, id), \
         rank() OVER (ORDER BY departure_time) FROM @ l
     ORDER BY departure_time, id LIMIT 4",
    "SELECT rank() OVER (ORDER BY departure_time, id DESC), \
         row_number() OVER (ORDER BY departure_time, id) n FROM @ l
     ORDER BY n LIMIT 6",
    "SELECT count(*) FROM @ a JOIN @ b USING (rotation_id)
     WHERE (a.id = md5('leg1')::uuid AND b.id = (SELECT md5('leg101')::uuid))
        OR (b.id = md5('leg2')::uuid AND a.id = (SELECT md5('leg102')::uuid))",
    "SELECT id, row_number() OVER (ORDER BY departure_time, id) n FROM @ l \
     ORDER BY n LIMIT 5 OFFSET 2",
    "SELECT id, sum(flight_number) OVER (ORDER BY departure_time) FROM @ l \
     ORDER BY departure_time, id DESC LIMIT 6",
    "SELECT lead(id, 2) OVER w, count(*) OVER (w ROWS 3 PRECEDING) \
     FROM @ l WINDOW w AS (ORDER BY id) LIMIT 5",
    "SELECT row_number() OVER () FROM @ l LIMIT 5",
    "SELECT DISTINCT rotation_id FROM @ l ORDER BY 1 LIMIT 2",
    "SELECT count(*) FROM (SELECT DISTINCT flight_number FROM @ l LIMIT 5) x",
    "SELECT l.id, count(r.name) FROM @ l LEFT JOIN rotations r ON r.id = l.rotation_id
     GROUP BY l.id ORDER BY l.id LIMIT 5 OFFSET 2",
    "SELECT carrier, flight_number, suffix, departure_airport, day_of_origin, count(*) FROM @ l
     GROUP BY 1, 2, 3, 4, 5 ORDER BY 1, 2, 3, 4, 5 LIMIT 5",
    "SELECT DISTINCT departure_time FROM @ l ORDER BY 1 DESC LIMIT 2",
    "SELECT * FROM (SELECT departure_time, row_number() OVER (ORDER BY departure_time) n FROM @ l) \
     x WHERE n <= 10",
    "SELECT * FROM (SELECT id, rank() OVER w n, count(*) OVER w FROM @ l WINDOW w AS \
         (ORDER BY departure_time DESC)) x
     WHERE 6 > n ORDER BY id",
    "SELECT rotation_id, departure_time, lead(departure_time) OVER w, \
         count(*) OVER (PARTITION BY rotation_id)
     FROM @ l WINDOW w AS (PARTITION BY rotation_id ORDER BY departure_time) ORDER BY 1, \
         2 LIMIT 10 OFFSET 35",
];

/// Queries whose results a careless reduction would change.
const OTHERS: [&str; 23] = [
    "SELECT count(*) OVER (ORDER BY day_of_origin RANGE BETWEEN CURRENT ROW AND '36 hours' \
     FOLLOWING) FROM @ l LIMIT 2",
    "SELECT count(*) OVER (ORDER BY rotation_id DESC GROUPS BETWEEN CURRENT ROW AND 1 FOLLOWING) \
     FROM @ l LIMIT 2",
    "SELECT lead(departure_time, 30) OVER w, count(*) OVER (w RANGE BETWEEN CURRENT ROW AND \
         '10 min' FOLLOWING) FROM @ l
     WINDOW w AS (ORDER BY departure_time) LIMIT 2",
    "SELECT rank() OVER (ORDER BY departure_time), rank() OVER (ORDER BY id) n FROM @ l \
     ORDER BY n LIMIT 2",
    "SELECT count(*) OVER (), ntile(9) OVER () FROM @ l LIMIT 2",
    "SELECT lead(departure_time, 4) OVER (ORDER BY departure_time) FROM @ l \
     ORDER BY departure_time, id LIMIT 3",
    "SELECT row_number() OVER (ORDER BY id) n FROM @ l ORDER BY n DESC LIMIT 2",
    "SELECT departure_time, count(*) FROM @ l WHERE departure_time > '2026-01-03' GROUP BY 1 \
     ORDER BY 1 LIMIT 3",
    "SELECT departure_time, flight_number, count(*) FROM @ l GROUP BY 1, 2 ORDER BY 1, 3, \
     2 DESC LIMIT 6",
    "SELECT departure_time, count(*) FROM @ l GROUP BY 1 HAVING min(flight_number) > 20 \
     ORDER BY 1 LIMIT 2",
    "SELECT departure_time, count(*) FROM @ l GROUP BY ROLLUP (1) ORDER BY 1 DESC LIMIT 2",
    "SELECT id, count(*) FROM @ l GROUP BY id ORDER BY id LIMIT 0",
    "SELECT departure_time, count(*) FROM @ l GROUP BY 1 ORDER BY 1 LIMIT NULL",
    "SELECT departure_time, id FROM @ l GROUP BY 1, 2 ORDER BY 1, 2 FETCH FIRST 3 ROWS WITH TIES",
    "SELECT rotation_id, day_of_origin, count(*) FROM @ l GROUP BY 1, 2 \
     ORDER BY 1 DESC, 2 LIMIT 3",
    "SELECT l.id, count(*) FROM @ l JOIN rotations r ON r.id = l.rotation_id WHERE r.name < 'R5'
     GROUP BY l.id ORDER BY l.id DESC LIMIT 4",
    "SELECT l.id, count(*) FROM rotations r LEFT JOIN @ l ON r.id = l.rotation_id \
         AND flight_number > 9
     GROUP BY l.id ORDER BY l.id DESC LIMIT 3",
    "SELECT n, ARRAY(SELECT departure_time FROM @ l WHERE flight_number > n GROUP BY 1 ORDER \
         BY 1 LIMIT 2)
     FROM generate_series(75, 77) n",
    "SELECT * FROM (SELECT row_number() OVER (ORDER BY id) n, count(*) OVER () FROM @ l) x \
     WHERE n <= 3",
    "SELECT * FROM (SELECT row_number() OVER w n, lead(id) OVER w, lag(id, -1) OVER w FROM @ l
     WINDOW w AS (ORDER BY id)) x WHERE n <= 3",
    "SELECT count(*) FROM (SELECT dense_rank() OVER (ORDER BY departure_time) n FROM @ l) x \
     WHERE n <= 3",
    "SELECT * FROM (SELECT row_number() OVER (ORDER BY id) n FROM @ l) x WHERE n <= -1",
    "SELECT rotation_id, count(*) OVER (PARTITION BY rotation_id) FROM @ l \
     ORDER BY 1 DESC LIMIT 2",
];

/// Compares each query with a version in which `OFFSET` hides the scan from the optimiser.
async fn assert_results(client: &TestClient) {
    for query in REDUCED.iter().chain(&OTHERS) {
        let expected = client.rows(&query.replace('@', "(SELECT * FROM legs OFFSET 0)")).await;
        assert_eq!(client.rows(&query.replace('@', "legs")).await, expected, "{query}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn first_groups_and_partitions_are_complete_and_read_few_rows() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(FILL).await;
    client.run("SET timezone = 'UTC'; SELECT count(aircraft_type) FROM legs").await;
    assert_results(&client).await;
    client.run("PREPARE page AS SELECT arrival_time, count(*) FROM legs GROUP BY 1 ORDER BY 1 LIMIT $1").await;
    client.run("PREPARE pair AS SELECT count(*) FROM legs a JOIN legs b USING (rotation_id) WHERE a.id = $1 OR b.id = $2").await;
    let pair = "EXECUTE pair(md5('leg1')::uuid, NULL)";
    assert_eq!(client.rows(pair).await, ["40"]);
    for query in REDUCED.iter().chain(&["EXECUTE page(2)", pair]) {
        let plan = client.rows(&format!("EXPLAIN ANALYZE {}", query.replace('@', "legs"))).await;
        let rows = plan.iter().filter_map(|line| {
            let (_, actual) = line.split_once("(actual")?.1.split_once("rows=")?;
            actual.split(' ').next()?.parse::<usize>().ok()
        });
        assert!(rows.max().is_some_and(|most| most < 200), "{plan:#?}");
    }
    let change =
        "DELETE FROM legs WHERE flight_number = 1 OR id < '01000000-0000-0000-0000-000000000000'";
    client.run_all(&["BEGIN", change]).await;
    assert_results(&client).await;
}

/// Pages that lie within few groups, each with the most rows that it may read. A rotation has 200 legs.
const PAGES: [(&str, usize); 6] = [
    (
        "SELECT l.id FROM @ l JOIN airplane_rotations a USING (rotation_id) ORDER BY
         a.registration, l.departure_time, l.id LIMIT 5",
        100,
    ),
    (
        "SELECT departure_time, lead(departure_time) OVER (PARTITION BY rotation_id ORDER
         BY departure_time) FROM @ l ORDER BY rotation_id, departure_time LIMIT 5 OFFSET
         1",
        100,
    ),
    (
        "SELECT lag(id, -9) OVER w, count(*) OVER (w ROWS BETWEEN 1 PRECEDING AND 12
         FOLLOWING) FROM @ l WINDOW w AS (PARTITION BY rotation_id ORDER BY
         departure_time) ORDER BY rotation_id, departure_time LIMIT 20 OFFSET 185",
        700,
    ),
    (
        "SELECT r.id, r.name, count(l.id) FROM rotations r LEFT JOIN @ l ON l.rotation_id
         = r.id GROUP BY r.id, r.name ORDER BY r.name LIMIT 1 OFFSET 1",
        600,
    ),
    (
        "SELECT l.id, count(a.registration) FROM @ l LEFT JOIN airplane_rotations a USING
         (rotation_id) GROUP BY l.id ORDER BY l.id LIMIT 20 OFFSET 2",
        50,
    ),
    (
        "SELECT l.id, max(a.registration) FROM @ l LEFT JOIN airplane_rotations a USING
         (rotation_id) GROUP BY l.id, l.departure_time ORDER BY l.departure_time, 2 DESC
         LIMIT 3",
        200,
    ),
];

#[tokio::test]
async fn pages_do_not_read_whole_groups() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let long_rotations = "
        INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 19) n;
        INSERT INTO airplanes (registration, rotation_id) SELECT 'D-' || name, id FROM rotations;
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time)
        SELECT md5((n % 20)::text)::uuid, 'LH', n % 20 + 1, date '2026-01-01' + n / 20, 'FRA', 'MUC', off, off + '1 hour'
        FROM generate_series(0, 3999) n, LATERAL (SELECT timestamptz '2026-01-01 08:00Z' + n / 20 * interval '1 day') t (off)";
    for statement in long_rotations.split(';') {
        client.run(statement).await;
    }
    client.run("SELECT count(aircraft_type) FROM legs").await;

    for (page, rows_max) in PAGES {
        let expected = client.rows(&page.replace('@', "(SELECT * FROM legs OFFSET 0)")).await;
        let page = page.replace('@', "legs");
        assert_eq!(client.rows(&page).await, expected, "{page}");

        let (read, plan) = rows_read(&client, &page).await;
        assert!(read <= rows_max, "{read} rows\n{plan}");
    }

    for direction in ["ASC", "DESC"] {
        let month = format!(
            "SELECT l.id FROM airplanes p JOIN @ l USING (rotation_id) WHERE registration = 'D-R1'
             AND departure_time BETWEEN '2026-02-02' AND '2026-03-02' ORDER BY departure_time {direction}"
        );
        let expected = client.rows(&month.replace('@', "(SELECT * FROM legs OFFSET 0)")).await;
        assert_eq!(client.rows(&month.replace('@', "legs")).await, expected);

        let (read, plan) = rows_read(&client, &month.replace('@', "legs")).await;
        assert!(read <= 2 * expected.len() && !plan.contains("Sort"), "{plan}");
    }
}
