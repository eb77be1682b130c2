//! Long texts, and rows whose violations are the product of two tables.

use rotabase_tests::client::{TestClient, state};
use rotabase_tests::command;
use rotabase_tests::files::unpack;
use rotabase_tests::server::Server;

use super::memory::assert_peak_below;

const MEGABYTES: u64 = 400;
const LIMIT: [&str; 2] = ["--set", "memory_limit_bytes=419430400"];

/// Creates the airplanes and rotations `1`, `2`, …. Each rotation has a leg of one hour every four hours.
fn fleet(airplanes: u32, rotations: u32, legs: u32) -> String {
    format!(
        "INSERT INTO airplanes (registration) SELECT n FROM generate_series(1, {airplanes}) n;
         INSERT INTO rotations (name) SELECT n FROM generate_series(1, {rotations}) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                           departure_time, arrival_time)
         SELECT id, 'RB', name::int, date '2027-01-01' + n, 'FRA', 'FRA',
                timestamptz '2027-01-01 00:00Z' + n * interval '4 hours',
                timestamptz '2027-01-01 01:00Z' + n * interval '4 hours'
         FROM rotations, generate_series(1, {legs}) n;"
    )
}

const ASSIGN_ALL: &str = "INSERT INTO airplane_rotations (registration, rotation_id) SELECT registration, id FROM airplanes, rotations";

const COUNT: &str = "SELECT count(*) FROM schedule_violations";

/// Gives each airplane periods that overlap all its legs.
fn long_checks(count: u32) -> String {
    format!(
        "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
         SELECT registration, '2027-01-01 00:00Z', '2029-01-01 00:00Z' FROM airplanes, generate_series(1, {count})"
    )
}

#[tokio::test]
async fn a_log_with_overlong_rotation_names_opens_whole() {
    let directory = tempfile::tempdir().unwrap();
    unpack("long_names.tar.gz", directory.path());
    let data = directory.path().join("long_names");
    let mut server = Server::start_on(&data, &[]);
    let client = TestClient::strong(&server).await;
    let lengths = "SELECT length(name) FROM rotations ORDER BY name";
    assert_eq!(client.rows(lengths).await, ["5", "66000", "1000000"]);
    client.run("UPDATE rotations SET name = 'x' WHERE name = repeat('x', 66000)").await;
    assert_eq!(client.rows(lengths).await, ["5", "1", "1000000"]);
    server.terminate();
    command::verify(&data);
}

#[tokio::test]
async fn overlong_texts_name_their_limit() {
    let server = Server::start();
    let client = TestClient::strong(&server).await;
    client.run("SELECT set_config('rotabase.note', repeat('n', 50000), false)").await;
    for sql in [
        "INSERT INTO rotations DEFAULT VALUES",
        "BEGIN; INSERT INTO rotations DEFAULT VALUES; COMMIT",
        "WITH r AS (INSERT INTO rotations DEFAULT VALUES RETURNING id) SELECT * FROM r",
    ] {
        let error = client.refused(sql, "54000").await;
        assert!(error.message().contains("rotabase.note"), "{error}");
        assert!(error.detail().unwrap().contains("16384 bytes"), "{error}");
    }
    // This note fills the metadata to its last byte.
    client.run("SELECT set_config('rotabase.note', repeat('n', 16355), false)").await;
    client.run("INSERT INTO rotations (name) VALUES (repeat('x', 65516))").await;
    let error = client.refused("UPDATE rotations SET name = name || 'x'", "54000").await;
    assert!(error.detail().unwrap().contains("65516 bytes"), "{error}");
    let stray_quotes = format!("\"{}\"\n", "line\n".repeat(14_000));
    assert_eq!(
        state(client.copy("COPY rotations (name) FROM STDIN (FORMAT csv)", &stray_quotes).await),
        "54000"
    );
    assert_eq!(client.one("SELECT length(name) FROM rotations").await, "65516");
}

#[tokio::test]
async fn periods_times_legs_stay_exact_within_the_memory_limit() {
    let mut killed = Server::start_with(&LIMIT);
    killed.run(&format!("{} {ASSIGN_ALL}; {}", fleet(1, 1, 2000), long_checks(1000)));
    assert_eq!(killed.rows(COUNT), "2000000");
    assert_peak_below(&killed, MEGABYTES);
    killed.kill();
    let server = Server::start_on(killed.data(), &LIMIT);
    let client = TestClient::strong(&server).await;
    for rows in [
        "maintenance_violations",
        "schedule_violations",
        "schedule_violations WHERE rotation_id = (SELECT id FROM rotations)",
    ] {
        let sql = format!(
            "SELECT count(*), count(DISTINCT leg_id) FROM (SELECT leg_id FROM {rows} LIMIT 5000) v"
        );
        assert_eq!(client.one(&sql).await, "5000|2000");
    }
    let change = client.change("DELETE FROM legs WHERE day_of_origin = '2027-06-01'").await;
    let effects =
        format!("SELECT effect, count(*) FROM violations_of_change('{change}') GROUP BY 1");
    assert_eq!(client.one(&effects).await, "ended|1000");
    let earlier = client.one("SELECT clock_timestamp()").await;
    client.run("BEGIN; UPDATE maintenance_periods SET ends_at = '2027-01-01 12:00Z'").await;
    assert_eq!(client.one("SELECT count(leg_id::text) FROM maintenance_violations").await, "2000");
    client.run_all(&["COMMIT", "DELETE FROM maintenance_periods"]).await;
    assert_eq!(client.one(COUNT).await, "0");
    assert_eq!(client.one(&format!("{COUNT} FOR SYSTEM_TIME AS OF '{earlier}'")).await, "1999000");
    assert_peak_below(&server, MEGABYTES);
}

#[tokio::test]
#[ignore = "slow"]
async fn airplanes_times_legs_stay_within_the_memory_limit() {
    let server = Server::start_with(&LIMIT);
    server
        .run(&format!("INSERT INTO airports VALUES ('FRA', '5 hours'); {}", fleet(1500, 1, 1001)));
    let client = TestClient::to(&server).await;
    client.run(ASSIGN_ALL).await;
    // A thousand short turns for each airplane, and all airplanes but the first share the rotation.
    // The first reads can time out while the projections apply them.
    for _ in 0..10 {
        client.attempt(COUNT).await;
    }
    assert_eq!(client.one(COUNT).await, "1501499");
    assert_peak_below(&server, MEGABYTES);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_transaction_stops_adding_violations_at_the_memory_limit() {
    let server = Server::start_with(&["--set", "memory_limit_bytes=67108864"]);
    server
        .run(&format!("INSERT INTO airports VALUES ('FRA', '5 hours'); {}", fleet(2000, 1, 1001)));
    let client = TestClient::strong(&server).await;
    client.run(&format!("BEGIN; {ASSIGN_ALL}")).await;
    client.refused(COUNT, "53200").await;
    client.run("ROLLBACK").await;
    assert_eq!(client.one(COUNT).await, "1000");
    assert_peak_below(&server, MEGABYTES);
}

#[tokio::test]
async fn long_stored_settings_lock_no_role_out() {
    let server = Server::start();
    let (client, value) = (TestClient::to(&server).await, "x".repeat(70_000));
    client.run(&format!("ALTER DATABASE rotabase SET my.first = '{value}'")).await;
    client.refused(&format!("ALTER DATABASE rotabase SET my.other = '{value}'"), "54000").await;
    assert_eq!(server.rows("SELECT length(current_setting('my.first'))"), "70000");

    client.run(&format!("ALTER ROLE rotabase SET my.second = '{value}'")).await;
    client.run("ALTER ROLE rotabase SET my.short = 'kept'").await;
    let printed = server.psql("SHOW my.short");
    assert!(printed.err.contains("ignored: my.first, my.second."), "{}", printed.err);
    assert_eq!(printed.out.trim(), "kept");
}
