//! Tests of the view `flight_series`.

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

const KEY: &str = "carrier, flight_number, suffix, series_number";

/// Returns SQL that inserts a flight from FRA over DEL to BKK on the days that match `condition`, over ten weeks from
/// Monday 2026-11-02.
fn flight(carrier: &str, number: u64, condition: &str) -> String {
    format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, leg_sequence, departure_airport, arrival_airport,
                           departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, aircraft_type)
         SELECT '{carrier}', {number}, date '2026-11-02' + n, sequence, origin, destination,
                timestamptz '2026-11-02Z' + n * interval '24 hours' + departs,
                timestamptz '2026-11-02Z' + n * interval '24 hours' + arrives, departure_offset, arrival_offset, '359'
         FROM generate_series(0, 69) n,
              (VALUES (1, 'FRA', 'DEL', interval '12:00', interval '19:30', 60, 330),
                      (2, 'DEL', 'BKK', '21:00', '25:10', 330, 420))
                  AS leg (sequence, origin, destination, departs, arrives, departure_offset, arrival_offset)
         WHERE {condition}"
    )
}

#[tokio::test]
async fn series_show_periods_days_and_local_times() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&flight("RB", 144, "n % 7 IN (0, 2, 4)")).await;
    client.run(&flight("RB", 146, "n % 14 = 6 AND sequence = 1")).await;
    let series = "SELECT flight_number, series_number, leg_sequence, period_from, period_to, days_of_operation,
        frequency_rate, departure_airport, std, departure_day_offset, sta, arrival_day_offset, block_time, legs, open_legs
        FROM flight_series ORDER BY 1, 2";
    let expected = [
        "144|1|1|2026-11-02|2027-01-08|1.3.5..|1|FRA|13:00:00|0|01:00:00|1|07:30:00|30|30",
        "144|2|2|2026-11-02|2027-01-08|1.3.5..|1|DEL|02:30:00|1|08:10:00|1|04:10:00|30|30",
        "146|1|1|2026-11-08|2027-01-03|......7|2|FRA|13:00:00|0|01:00:00|1|07:30:00|5|5",
    ];
    assert_eq!(client.rows(series).await, expected);
    let then = client.one("SELECT clock_timestamp()").await;
    client.run("BEGIN").await;
    client
        .run(
            "UPDATE legs SET service_type = 'U' WHERE day_of_origin > '2026-12-01'
             AND id IN (SELECT unnest(leg_ids) FROM flight_series WHERE flight_number = 146)",
        )
        .await;
    let split = "SELECT period_to, service_type, legs, open_legs FROM flight_series WHERE flight_number = 146";
    assert_eq!(client.rows(split).await, ["2026-11-22|J|2|2", "2027-01-03|U|3|0"]);
    client.run("COMMIT").await;
    let past = format!("SELECT count(*) FROM flight_series FOR SYSTEM_TIME AS OF '{then}'");
    assert_eq!(client.one(&past).await, "3");
    client.run("CREATE ROLE planner; CREATE ROLE guest; GRANT SELECT ON legs TO planner").await;
    client.run("SET ROLE planner").await;
    assert_eq!(client.one("SELECT count(*) FROM flight_series").await, "4");
    client.run("RESET ROLE; SET ROLE guest").await;
    client.refused("SELECT * FROM flight_series", "42501").await;
}

/// Inserts flights with random days, and edits some legs. With `exportable`, SSIM can represent every leg.
async fn insert_random_schedule(client: &TestClient, seed: u64, exportable: bool) {
    let random = SplitMix::new(seed);
    client.run("DELETE FROM legs").await;
    for _ in 0..8 {
        let (cycle, days) = (random.pick(&[7, 7, 14, 5]), random.below(127) + 1);
        let condition = format!("({days} >> (n % {cycle})) & 1 = 1 AND n < {}", random.below(70));
        let carrier = random.pick(&["RB", "X1", "RBA"]);
        client.run(&flight(carrier, random.below(4) + 1, &condition)).await;
    }
    let mut edits = vec![
        "aircraft_type = NULL",
        "suffix = 'Z'",
        "leg_sequence = 7",
        "arrival_airport = 'BOM'",
        "departure_time = departure_time - interval '14 hours'",
    ];
    if !exportable {
        edits.push("departure_time = departure_time + interval '1 second'");
        edits.push("arrival_time = arrival_time + interval '2 days'");
        edits.push("aircraft_type = 'A359'");
    }
    for edit in edits {
        let (first, days, number) = (random.below(40), random.below(30), random.below(4) + 1);
        let days = format!("day_of_origin - date '2026-11-02' - {first} BETWEEN 0 AND {days}");
        let legs = format!("flight_number = {number} AND departure_airport = 'FRA' AND {days}");
        client.run(&format!("UPDATE legs SET {edit} WHERE {legs}")).await;
    }
}

#[tokio::test]
async fn expanding_the_series_gives_exactly_the_legs() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let shared = "carrier, flight_number, suffix, departure_airport, arrival_airport, aircraft_type, service_type";
    let legs = format!(
        "SELECT id, day_of_origin, departure_time AT TIME ZONE 'UTC', arrival_time AT TIME ZONE 'UTC',
                arrival_time - departure_time, {shared} FROM legs ORDER BY 1"
    );
    let expanded = format!(
        "SELECT leg_ids[row_number() OVER (PARTITION BY {KEY} ORDER BY day)], day,
                day + departure_day_offset + std - departure_utc_offset * interval '1 minute',
                day + arrival_day_offset + sta - arrival_utc_offset * interval '1 minute', block_time, {shared}
         FROM flight_series, generate_series(0, 70) n, LATERAL (SELECT period_from + n AS day) dated
         WHERE day <= period_to AND n / 7 % frequency_rate = 0
           AND strpos(days_of_operation, extract(isodow FROM day)::text) > 0 ORDER BY 1"
    );
    for seed in 0..6 {
        let exportable = seed % 2 == 0;
        insert_random_schedule(&client, seed, exportable).await;
        assert_eq!(client.rows(&expanded).await, client.rows(&legs).await, "seed {seed}");
        if exportable {
            let file = server.run("COPY ssim TO STDOUT");
            let records = file.lines().filter(|line| line.starts_with('3'));
            let records: Vec<String> =
                records.map(|it| format!("{}{}", &it[1..13], &it[14..21])).collect();
            let series = "SELECT rpad(suffix, 1) || rpad(carrier, 3) || lpad(flight_number::text, 4)
                    || lpad((itinerary_variation % 100 * 100 + leg_sequence)::text, 4, '0')
                    || to_char(period_from + departure_day_offset, 'DDMONYY')
                FROM flight_series ORDER BY carrier, flight_number, suffix, itinerary_variation, leg_sequence";
            assert_eq!(client.rows(series).await, records, "seed {seed}");
        }
    }
}

#[tokio::test]
async fn filters_and_paging_read_only_the_selected_flights() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    insert_random_schedule(&client, 1, false).await;
    client.run(&flight("RB", 2, "n % 3 = 0")).await;
    let all = "WITH everything AS MATERIALIZED (SELECT * FROM flight_series)";
    for condition in [
        "carrier = 'RB'",
        "carrier = 'RB' AND flight_number = 2",
        "carrier = 'RB' AND flight_number > 1 AND flight_number <= 3",
        "flight_number = 2",
        "carrier = 'RB' AND flight_number = 2 AND suffix = '' AND series_number = 2",
        "carrier = 'RB' AND flight_number = 2 AND suffix = '' AND series_number > 1 AND series_number < 4",
    ] {
        for order in [KEY.to_owned(), KEY.replace(',', " DESC,") + " DESC"] {
            let rest = format!("WHERE {condition} ORDER BY {order} LIMIT 40");
            let query = format!("SELECT * FROM flight_series {rest}");
            let expected = client.rows(&format!("{all} SELECT * FROM everything {rest}")).await;
            assert!(!expected.is_empty(), "{query}");
            assert_eq!(client.rows(&query).await, expected, "{query}");
            let plan = client.one(&format!("EXPLAIN (COSTS off) {query}")).await;
            assert!(plan.contains("Index Cond"), "{query}\n{plan}");
        }
    }
    let page = format!("ORDER BY {KEY} LIMIT 5 OFFSET 7");
    let expected = client.rows(&format!("{all} SELECT * FROM everything {page}")).await;
    assert_eq!(client.rows(&format!("SELECT * FROM flight_series {page}")).await, expected);
    let plan = client.one(&format!("EXPLAIN SELECT * FROM flight_series {page}")).await;
    assert!(!plan.contains("Sort"), "{plan}");
}
