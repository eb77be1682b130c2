//! Imports of imperfect files: empty cells, many refused records, and valid legs that are probably wrong.

use std::fmt::Write as _;

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::{R1, R2, leg, two_clients};
use rotabase_tests::server::Server;
use rotabase_tests::ssim;

const LEG_COLUMNS: &str = "rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                           departure_time, arrival_time";

/// Rewrites CSV whose values need no quotes as a spreadsheet would: with `quote` around every cell.
fn saved(csv: &str, quote: &str) -> String {
    let cell = |cell: &str| format!("{quote}{}{quote}", cell.trim_matches('"'));
    let line = |line: &str| line.split(',').map(cell).collect::<Vec<_>>().join(",") + "\r\n";
    csv.lines().map(line).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saved_exports_load_with_and_without_quotes() {
    let (server, client, _) = two_clients().await;
    client.run(&leg(None, 2, 9, "MUC", "FRA")).await;
    for table in ["legs", "airplanes", "airports"] {
        let export = server.run(&format!("COPY {table} TO STDOUT (FORMAT csv, HEADER);"));
        let rows = format!("SELECT to_jsonb(t) - 'version' FROM {table} t ORDER BY 1");
        let before = client.rows(&rows).await;
        for quote in ["", "\""] {
            client.run(&format!("DELETE FROM {table}")).await;
            let copy = format!("COPY {table} FROM STDIN (FORMAT csv, HEADER)");
            client.copy(&copy, &saved(&export, quote)).await.unwrap();
            assert_eq!(client.rows(&rows).await, before, "{table} with {quote}");
        }
    }
}

/// Returns the SQLSTATE of a failing COPY, and the list of bad records in its detail.
async fn bad_records(client: &TestClient, copy: &str, input: &str) -> (String, Vec<String>) {
    let error = client.copy(copy, input).await.unwrap_err();
    let error = error.as_db_error().unwrap();
    let list = error.detail().and_then(|it| it.split_once("Bad records:\n")).map_or("", |it| it.1);
    (error.code().code().to_owned(), list.lines().map(str::to_owned).collect())
}

#[tokio::test]
async fn all_overlaps_of_a_file_are_listed() {
    let (_server, client, _) = two_clients().await;
    let (mut legs, mut assignments) = (String::new(), String::new());
    // R1 already has a leg at this time. Line 2 is the first leg of R2, so it is valid.
    for number in 10..36 {
        let rotation = [R1, R2][number % 2];
        writeln!(
            legs,
            "{rotation},LH,{number},2026-03-01,FRA,MUC,2026-03-01 08:00Z,2026-03-01 09:00Z"
        )
        .unwrap();
        writeln!(assignments, "{rotation},LH,{number},FRA,2026-03-01").unwrap();
        client.run(&leg(None, number, 8, "FRA", "MUC")).await;
    }
    let copy_legs = format!("COPY legs ({LEG_COLUMNS}) FROM STDIN (FORMAT csv)");
    let copy_assignments = "COPY leg_rotations (rotation, carrier, flight_number, departure_airport, day_of_origin) FROM STDIN (FORMAT csv)";
    for begin in ["", "BEGIN"] {
        for (copy, input) in [(&*copy_legs, &legs), (copy_assignments, &assignments)] {
            client.run(begin).await;
            let (state, listed) = bad_records(&client, copy, input).await;
            client.run("ROLLBACK").await;
            assert_eq!((&*state, listed.len()), ("23P01", 21), "{copy}: {listed:?}");
            assert!(listed[..20].iter().all(|line| line.contains(" overlaps leg ")), "{listed:?}");
            assert!(!listed.iter().any(|line| line.contains("line 2:")), "{listed:?}");
            assert_eq!(listed[20], "and 5 more");
        }
    }
    let mixed = legs.lines().take(4).collect::<Vec<_>>().join("\n").replace(",12,", ",x,");
    let (state, listed) = bad_records(&client, &copy_legs, &mixed).await;
    assert_eq!((&*state, listed.len()), ("22P02", 3), "{listed:?}");
    let (state, listed) =
        bad_records(&client, "COPY airports (code) FROM STDIN", "FRA\nHAM\nMUC\n").await;
    assert_eq!((&*state, listed.len()), ("23505", 2), "{listed:?}");
    client
        .run_all(&["CREATE ROLE loader", "GRANT INSERT ON legs TO loader", "SET ROLE loader"])
        .await;
    assert_eq!(
        bad_records(&client, &copy_legs, &mixed).await.1,
        [""; 0],
        "the list names stored legs"
    );
}

#[test]
fn ssim_offset_that_contradicts_the_time_zone_loads_with_a_notice() {
    let server = Server::start();
    server.run("INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin');");
    let load = |last_day| {
        let record = ssim::Record {
            airports: ("MUC", "FRA"),
            ..ssim::Record::daily(1, ("01MAR26", last_day), (480, 540))
        };
        let file = ssim::file("XX", "01MAR26", "30MAR26", &[record]);
        server.psql(&format!("COPY ssim FROM STDIN;\n{file}")).err
    };
    assert!(!load("28MAR26").contains("contradicts"));
    let notices = load("30MAR26");
    assert!(notices.contains("NOTICE:  2 legs have a UTC offset that contradicts"), "{notices}");
    assert!(notices.contains("and +0100 at FRA instead of +0200"), "{notices}");
    let stored = server.psql("SELECT count(*) FROM legs WHERE arrival_utc_offset = 60;");
    assert_eq!(stored.expect_success().trim(), "30");
}

#[test]
fn day_of_origin_far_from_the_departure_causes_a_warning() {
    let server = Server::start();
    let copy = |day: &str| {
        format!(
            "COPY legs ({LEG_COLUMNS}) FROM STDIN (FORMAT csv);\n,LH,3,{day},FRA,MUC,2026-03-01 08:00Z,2026-03-01 09:00Z\n\\.\n"
        )
    };
    for (script, warns) in [
        (format!("INSERT INTO rotations (id) VALUES ('{R1}');"), false),
        (leg(None, 1, 8, "FRA", "MUC"), false),
        (leg(None, 2, 24 * 90, "FRA", "MUC"), true),
        (format!("UPDATE legs SET rotation_id = '{R1}', aircraft_type = '320';"), false),
        ("UPDATE legs SET day_of_origin = '2027-03-01' WHERE flight_number = 1;".to_owned(), true),
        (copy("2026-03-01"), false),
        (copy("2026-02-28"), true),
        (copy("2026-01-03"), true),
    ] {
        let printed = server.psql(&script);
        assert!(printed.success, "{printed:?}");
        let severity = if script.starts_with("COPY") { "NOTICE" } else { "WARNING" };
        assert_eq!(
            printed.err.contains(&format!("{severity}:  1 leg has a day_of_origin far")),
            warns,
            "{script}: {printed:?}"
        );
    }
}

#[tokio::test]
async fn the_hint_for_a_flight_record_alone_has_a_file_that_loads() {
    let (_server, client, _) = two_clients().await;
    let aligned = "3 RB  2000101J02NOV2602NOV261       FRA08000800+0100  MUC09000900+0100  320\n";
    for (copy, record) in [
        ("COPY ssim FROM STDIN", aligned),
        ("COPY ssim FROM STDIN", "3 RB 200 02NOV26 FRA 0800 MUC 0900\n"),
        ("COPY schedule FROM STDIN", aligned),
    ] {
        client.run("TRUNCATE legs").await;
        let error = client.copy(copy, record).await.unwrap_err();
        let hint = error.as_db_error().unwrap().hint().expect("a hint");
        let (_, file) = hint.split_once("minimal file:\n").expect(hint);

        assert_eq!(client.copy(copy, file).await.unwrap(), 7, "{copy}: {record}");
    }
}
