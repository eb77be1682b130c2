//! Runs the statements of `docs/guide/integration.md`, which expose the schedule as foreign tables in PostgreSQL 15.

use rotabase_tests::files::{in_repository, read};
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

const SCHEDULE: &str = "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '45 minutes'), ('JFK', '1 hour');
    INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
    SELECT 'LH', 399 + n, '2026-03-29', 'FRA', 'JFK', timestamptz '2026-03-29 08:00Z' + n * interval '1 minute', '2026-03-29 17:05Z'
    FROM generate_series(1, 300) n;";

/// Returns the SQL code blocks of the page, in order.
fn blocks(server: &Server) -> Vec<String> {
    let page = read(&in_repository("docs/guide/integration.md"));
    let port = format!("port '{}'", server.port);
    let blocks = page.split("```sql\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    blocks.map(|block| block.replace("port '7432'", &port)).collect()
}

#[test]
fn postgresql_reads_and_writes_the_schedule() {
    let (server, postgres) = (Server::start(), Postgres::start());
    server.run(SCHEDULE);
    let run = |sql: &str| postgres.run(&format!("SET timezone = 'UTC';\n{sql}"));
    let blocks = blocks(&server);
    let [import, join, update, insert] = blocks.as_slice() else { panic!("the page has four") };
    run(import);
    let joined = run(join);
    let found = joined.lines().last().unwrap();
    assert_eq!(found, "medical transport|2026-03-29|FRA|2026-03-29 08:01:00+00");
    let plan = run(&format!("EXPLAIN (VERBOSE, COSTS OFF) {update}"));
    assert!(plan.contains("Remote SQL: UPDATE public.legs SET aircraft_type = "), "{plan}");
    assert_eq!(run(update).lines().last(), Some("UPDATE 1"));
    let changed = "SELECT count(*) FROM legs WHERE aircraft_type = '388';";
    assert_eq!(server.run(changed), "1\n");

    // A result that needs several fetches, then aggregates, sorting and limits that are pushed down to Rotabase.
    let last = |sql: &str| run(sql).lines().last().unwrap_or_default().to_owned();
    assert_eq!(
        last(
            "SELECT count(*), sum(n) FROM (SELECT flight_number - 399 AS n FROM schedule.legs OFFSET 0) x;"
        ),
        "300|45150"
    );
    assert_eq!(
        last("SELECT count(*) FROM schedule.legs WHERE departure_time < '2026-03-29 09:00Z';"),
        "59"
    );
    assert_eq!(
        last("SELECT flight_number FROM schedule.legs ORDER BY flight_number DESC LIMIT 1;"),
        "699"
    );
    assert_eq!(last(insert), "INSERT 0 1");
    let added = "SELECT minimum_ground_time FROM airports WHERE code = 'MUC';";
    assert_eq!(server.run(added), "00:35:00\n");
    // A rolled-back transaction changes nothing.
    assert_eq!(
        last(
            "BEGIN; DELETE FROM schedule.legs WHERE carrier = 'LH'; ROLLBACK; SELECT count(*) FROM schedule.legs;"
        ),
        "300"
    );
    assert_eq!(last("DELETE FROM schedule.legs WHERE flight_number > 600;"), "DELETE 99");
    assert_eq!(server.run("SELECT count(*) FROM legs;"), "201\n");
}
