//! `COPY schedule` with other file types, transactions, scenarios, roles and concurrent clients.

use std::fmt::Write as _;

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;

use super::{LEGS, assert_refused, load, preview, run, with_base};

const TIMETABLE: &str = "28-plain-timetable.csv";

const UPDATE: &str = "COPY schedule FROM STDIN WITH (ON_CONFLICT update)";

/// Returns a sheet of 200 legs on a day of November, with or without 20 airplanes.
fn legs(day: usize, has_airplanes: bool) -> String {
    let mut text = "Flight,Date,From,To,STD (UTC),STA (UTC),Registration\n".to_owned();
    for number in 0..200 {
        let (hour, airplane) = (number % 10 + 6, format!("N{}RB", 100 + number / 10));
        let route = if number % 2 == 0 { "FRA,MUC" } else { "MUC,FRA" };
        let airplane = if has_airplanes { airplane.as_str() } else { "" };
        let flight = number + 1;
        writeln!(text, "RB{flight},2026-11-{day:02},{route},{hour}:00,{hour}:40,{airplane}")
            .unwrap();
    }
    text
}

#[test]
fn ssim_is_recognised_and_inapplicable_options_are_refused() {
    let (server, file) = (Server::start(), "../ssim/example_local.ssim");
    let (rows, notices) = preview(&server, file, "", "SELECT count(*) FROM legs;");
    assert_eq!(rows, ["17"]);
    assert!(notices.contains("SSIM file"), "{notices}");

    let refused = run(&server, &load(file, "carrier 'XX'")).err;
    assert!(refused.contains("do not apply") && refused.contains("CARRIER"), "{refused}");
}

#[test]
fn one_error_has_all_questions() {
    let script = "COPY schedule FROM STDIN WITH (FORMAT csv);\n\
        Flight,Date,From,To,STD,STA,Status\n\
        100,02/11/2026,FRA,MUC,08:00,09:00,Cancelled\n\
        101,03/11/2026,MUC,FRA,10:00,11:00,Planned\n\\.\n";
    let output = run(&Server::start(), script);
    assert_eq!(output.err.matches("ERROR").count(), 1, "{}", output.err);
    for part in ["DATE_ORDER dmy", "2026-02-11", "CARRIER", "TIME_MODE local", "\"Status\""] {
        assert!(output.err.contains(part), "{part}: {}", output.err);
    }
}

#[test]
fn mistyped_layouts_are_refused() {
    let server = Server::start();
    for (layout, cause) in [
        ("{", "invalid layout"),
        (r#"{"colums":{}}"#, "colums"),
        (r#"{"columns":{"Seat":"suffix"}}"#, "no column \"Seat\""),
        (r#"{"columns":{"Seats":"seats"}}"#, "no column \"seats\""),
        (r#"{"columns":{"Days":{"notation":"roman"}}}"#, "roman"),
    ] {
        assert_refused(&server, TIMETABLE, &format!("layout '{layout}'"), &[cause]);
    }
}

#[test]
fn scenario_takes_the_file_and_leaves_the_plan_alone() {
    let server = with_base(Server::start());
    let script = format!(
        "CALL create_scenario('winter');\nSET rotabase.scenario = 'winter';\n{}\
         SELECT count(*) FROM legs;\nRESET rotabase.scenario;\nSELECT count(*) FROM legs;\n\
         CALL merge_scenario('winter');\nSELECT count(*) FROM legs;",
        load("hidden-row.xlsx", r#"layout '{"hidden_rows":true}'"#)
    );
    let output = run(&server, &script);
    assert_eq!(output.out, "3\n0\n3\n", "{}", output.err);
}

#[test]
fn role_needs_the_privileges_of_each_table_that_the_file_changes() {
    let server = with_base(Server::start());
    run(&server, "CREATE ROLE clerk LOGIN; GRANT SELECT, INSERT ON legs TO clerk;")
        .expect_success();
    let as_clerk = |script: &str| run(&server, &format!("\\c - clerk\n{script}"));
    for (file, options) in [
        ("13-turn-time-by-type.csv", ""),
        ("26-one-overlap.csv", "on_error ignore"),
        (TIMETABLE, "on_conflict update"),
    ] {
        let output = as_clerk(&load(file, options));
        assert!(output.err.contains("permission denied"), "{file}: {}", output.err);
    }
    let output = as_clerk(&(load(TIMETABLE, "") + LEGS));
    assert_eq!(output.out.lines().count(), 3, "{}", output.err);
}

#[tokio::test]
async fn second_import_changes_nothing_in_any_order_of_rows() {
    let server = Server::start_sharded();
    let client = TestClient::to(&server).await;
    let text = legs(2, true);
    assert_eq!(client.copy(UPDATE, &text).await.unwrap(), 200);
    let events = client.one("SELECT count(*) FROM events").await;
    let mut lines: Vec<&str> = text.lines().collect();
    lines[1..].reverse();
    assert_eq!(client.copy(UPDATE, &lines.join("\n")).await.unwrap(), 200);
    assert_eq!(client.one("SELECT count(*) FROM events").await, events);

    assert_eq!(client.copy("COPY schedule FROM STDIN", &text).await.unwrap(), 200);
    assert_eq!(client.one("SELECT count(*) || ' ' || max(revision) FROM legs").await, "200 1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn one_file_through_two_nodes_at_once_is_stored_once() {
    let cluster = Cluster::start_with_shards(3, 4);
    let (one, other) =
        (TestClient::to(cluster.node(1)).await, TestClient::to(cluster.node(2)).await);
    for day in 1..=4 {
        let text = legs(day, day > 2);
        let (first, second) = tokio::join!(one.copy(UPDATE, &text), other.copy(UPDATE, &text));
        assert_eq!((first.unwrap(), second.unwrap()), (200, 200), "day {day}");
    }
    one.run("SET rotabase.consistency = 'strong'").await;
    let counts = "SELECT count(*), count(rotation_id), (SELECT count(*) FROM rotations) FROM legs";
    assert_eq!(one.one(counts).await, "800|400|20");
}

#[tokio::test]
async fn leg_that_is_retimed_across_local_midnight_stays_one_leg() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let sheet = |rows: &[(u8, &str)]| {
        let rows =
            rows.iter().map(|(day, time)| format!("RB1,2027-01-{day},FRA,MUC,{time},1:00\n"));
        "Flight,Date,From,To,STD (UTC),Block time\n".to_owned() + &rows.collect::<String>()
    };
    let legs = "SELECT to_char(day_of_origin, 'DD'), to_char(departure_time, 'DD HH24:MI') FROM legs ORDER BY 2";
    client.copy(UPDATE, &sheet(&[(14, "22:50"), (15, "22:50")])).await.unwrap();
    for _ in 0..2 {
        client.copy(UPDATE, &sheet(&[(14, "23:10"), (15, "23:10")])).await.unwrap();
        assert_eq!(client.rows(legs).await, ["14|14 23:10", "15|15 23:10"]);
    }
    // The stored leg belongs to the nearer row, and the other one is new.
    client.copy(UPDATE, &sheet(&[(15, "23:10"), (16, "03:00")])).await.unwrap();
    assert_eq!(client.rows(legs).await, ["14|14 23:10", "15|15 23:10", "16|16 03:00"]);
}
