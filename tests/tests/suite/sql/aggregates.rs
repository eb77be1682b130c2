//! Compares aggregates over the cached columns of `legs` with PostgreSQL 15.

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

/// Selects enough legs for parallel execution. They depart every 7 minutes for a year, and so around all clock changes.
/// The year is in the past, because the two systems may have different forecasts in their time zone databases.
const LEGS: &str = "SELECT md5(n::text)::uuid AS id, (ARRAY['LH', 'A3', 'BA'])[n % 3 + 1] AS carrier,
    n % 211 + 1 AS flight_number, (departs AT TIME ZONE 'UTC')::date AS day_of_origin,
    (ARRAY['FRA', 'HAM'])[n % 2 + 1] AS departure_airport, (ARRAY['MUC', 'JFK', 'ZRH'])[n / 2 % 3 + 1] AS arrival_airport,
    departs AS departure_time, departs + interval '35 minutes' * (n % 47 + 1) AS arrival_time,
    CASE n % 4 WHEN 0 THEN NULL WHEN 1 THEN '320' ELSE '32N' END AS aircraft_type
    FROM (SELECT n, timestamptz '2023-01-01 00:00Z' + interval '7 minutes' * n AS departs
          FROM generate_series(0, 69999) AS n) AS numbered";

/// Group keys that depend on the session's time zone or on a named one.
const TIME_KEYS: [&str; 17] = [
    "departure_time::date",
    "departure_time::time",
    "date_trunc('hour', departure_time)",
    "date_trunc('hour', departure_time, 'Asia/Kathmandu')",
    "date_trunc('WEEK', departure_time)",
    "date_trunc('day', departure_time, 'America/Havana')",
    "extract(hour FROM departure_time)",
    "date_part('minute', departure_time::timestamp)",
    "extract(timezone FROM departure_time)",
    "extract(isodow FROM departure_time AT TIME ZONE 'America/St_Johns')",
    "(departure_time AT TIME ZONE 'MSK')::date",
    "to_char(departure_time, 'Dy HH24 OF')",
    "to_char(departure_time, 'HH12:MI TZ')",
    "date_bin('5 hours', departure_time, '2023-02-01 00:10Z')",
    "date_bin('1 day', '2024-01-01 00:00Z', departure_time)",
    "arrival_time::date - departure_time::date",
    "nullif(departure_time, '2023-01-01 00:07Z')::date",
];

/// Queries in which `$` is replaced by the block time.
const QUERIES: [&str; 21] = [
    "SELECT aircraft_type, sum($), avg($), min($), max($), count($) FROM legs GROUP BY 1",
    "SELECT carrier, sum(extract(epoch FROM $)), avg(extract(epoch FROM $) / 7), \
     stddev(extract(epoch FROM $)) FROM legs GROUP BY 1",
    "SELECT variance(flight_number), sum(flight_number::int8), bit_or(flight_number), \
     sum(date_part('epoch', $)) FROM legs",
    "SELECT CASE WHEN $ < '2 hours' THEN 'short' WHEN flight_number > 100 THEN aircraft_type END, \
     count(*) FROM legs GROUP BY 1",
    "SELECT $, departure_time < '2023-03-01 00:00Z', departure_time >= arrival_time, count(*) \
     FROM legs GROUP BY 1, 2, 3",
    "SELECT flight_number, bool_or(aircraft_type = '320'), bool_and(aircraft_type IS NULL), \
     max(carrier || aircraft_type) FROM legs GROUP BY 1",
    "SELECT carrier, sum(1000 / (flight_number - 3)) FILTER (WHERE flight_number <> 3), \
     avg($) FILTER (WHERE $ > '1 day') FROM legs GROUP BY 1",
    "SELECT sum(CASE WHEN flight_number <> 3 THEN 1000 / (flight_number - 3) END), \
     min($) FILTER (WHERE false) FROM legs",
    "SELECT carrier, count(DISTINCT $), count(DISTINCT aircraft_type || '-'), count(DISTINCT id), \
     sum(DISTINCT flight_number) FROM legs GROUP BY 1",
    "SELECT carrier, string_agg(DISTINCT aircraft_type, ',' ORDER BY aircraft_type DESC), \
     array_agg(DISTINCT $) FROM legs GROUP BY 1",
    "SELECT flight_number, md5(array_agg(id ORDER BY aircraft_type NULLS FIRST, departure_time \
     DESC)::text) FROM legs GROUP BY 1",
    "SELECT carrier, md5(array_agg(flight_number ORDER BY nullif(departure_time, \
     '2023-01-01 00:07Z') DESC)::text) FROM legs GROUP BY 1",
    "SELECT carrier, md5(json_agg(json_build_object('t', departure_time, 'a', aircraft_type) ORDER \
     BY id)::text) FROM legs GROUP BY 1",
    "SELECT carrier, percentile_cont(ARRAY[0.1, 0.5]) WITHIN GROUP (ORDER BY $), mode() WITHIN \
         GROUP (ORDER BY aircraft_type),
         percentile_disc(0.3) WITHIN GROUP (ORDER BY (flight_number - 50) / 7.0 DESC), \
         rank(9) WITHIN GROUP (ORDER BY flight_number) FROM legs GROUP BY 1",
    "SELECT aircraft_type, lower(carrier), grouping(aircraft_type, lower(carrier)), count(*), \
         sum($), count(DISTINCT flight_number),
         percentile_disc(0.5) WITHIN GROUP (ORDER BY departure_time) FROM legs \
         GROUP BY CUBE (1, 2)",
    "SELECT carrier, count(*), sum($), array_agg(id) FROM legs WHERE flight_number < 0 \
     GROUP BY ROLLUP (1)",
    "SELECT count(*), sum(n) FROM (SELECT count(*) AS n FROM legs GROUP BY ROLLUP (carrier, \
     id::text)) AS groups",
    "SELECT DISTINCT departure_airport || '-' || arrival_airport, \
     extract(month FROM day_of_origin), ARRAY[carrier, aircraft_type] FROM legs",
    "SELECT hours, count(*), max(block) FROM (SELECT $ AS block, extract(hour FROM $) AS hours \
     FROM legs) AS timed GROUP BY 1",
    // The key 1 has a different scale for each carrier.
    "SELECT carrier, round(1.0, ascii(carrier) % 5), count(*) FROM legs GROUP BY 1, 2",
    "SELECT count(*) FROM (SELECT repeat(id::text, 40) FROM legs GROUP BY 1) AS long_keys",
];

/// Returns the lines of a query's output, sorted.
fn sorted(output: String) -> Vec<String> {
    let mut lines: Vec<String> = output.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[test]
#[ignore = "slow"]
fn columnar_aggregates_match_postgresql() {
    let (server, postgres) = (Server::start(), Postgres::start());
    let columns = "id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                   departure_time, arrival_time, aircraft_type";
    server.run(&format!("INSERT INTO legs ({columns}) {LEGS}"));
    postgres.run(&format!("CREATE TABLE legs AS {LEGS}"));
    let compare = |zone: &str, query: &str| {
        let script = format!("SET timezone = '{zone}';\n{query}");
        let expected = sorted(postgres.run(&script));
        assert!(sorted(server.run(&script)) == expected, "{script}");
    };
    for query in QUERIES {
        compare("Europe/Berlin", &query.replace('$', "(arrival_time - departure_time)"));
    }
    // Lord Howe Island changes its clocks by half an hour.
    for zone in ["Europe/Berlin", "Australia/Lord_Howe"] {
        for key in TIME_KEYS {
            compare(zone, &format!("SELECT {key}, count(*) FROM legs GROUP BY 1"));
        }
    }
    let failed = server.psql("SELECT sum(1000 / (flight_number - 3)) FROM legs");
    assert!(failed.err.contains("division by zero"), "{}", failed.err);
    // Without ORDER BY, an aggregate receives the rows in the order of the scan.
    let digest = |condition: &str| {
        let query =
            "SELECT carrier, md5(string_agg(id::text, '')), sum(sqrt(flight_number)) FROM legs";
        server.run(&format!("{query} WHERE {condition} GROUP BY 1 ORDER BY 1"))
    };
    assert_eq!(digest("true"), digest("random() >= 0"));
}
