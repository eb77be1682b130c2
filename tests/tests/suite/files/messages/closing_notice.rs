//! The notice about an export's legs.

use rotabase_tests::schedule::shift;
use rotabase_tests::server::Server;

use super::carrier_records::fields;
use super::{apply, copy_out, mark, with_airports};

const FILE: &str = "COPY ssim TO STDOUT";

/// Starts a server with a week of round trips, whose flights name each other as onward flights.
fn with_shuttle() -> Server {
    let server = with_airports();
    apply(&server, "SSM|NEW|RB001|02NOV26 08NOV26 1234567|J 320 Y.Y180|FRA0800 MUC0900 6/RB002");
    apply(&server, "SSM|NEW|RB002|02NOV26 08NOV26 1234567|J 320 Y.Y180|MUC1000 FRA1100 6/RB001");
    server
}

/// Returns the headings of the closing notice, which must be the last one.
fn problems(server: &Server, export: &str) -> Vec<String> {
    let printed = server.psql(&format!("{export};"));
    assert!(printed.success, "{}", printed.err);

    let (_, detail) = printed.err.split_once("need a review\nDETAIL:  ").unwrap_or_default();
    let headings = detail.lines().filter(|line| !line.starts_with(' '));
    headings.map(|line| line.trim_end_matches(':').replace(", such as", "")).collect()
}

#[test]
fn the_notice_covers_only_the_exported_legs() {
    let server = with_shuttle();
    assert_eq!(server.psql(&format!("{FILE};")).err, "");

    server.rows("INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-AAAA', '320')");
    assert_eq!(problems(&server, FILE), ["14 legs without an airplane"]);
    server.rows("UPDATE airplanes SET minimum_ground_time = '1 minute'; CALL chain_open_legs()");
    assert_eq!(problems(&server, FILE), ["14 legs without an airplane"]);
    server.rows("CALL assign_open_rotations()");
    assert_eq!(problems(&server, FILE), [""; 0]);

    server.rows("UPDATE airports SET minimum_ground_time = '45 minutes'");
    server.rows("UPDATE legs SET aircraft_type = '321' WHERE day_of_origin = '2026-11-06'");
    let since = mark(&server);
    server.rows(&shift(-30, "flight_number = 2 AND day_of_origin = '2026-11-03'"));

    let hint = "HINT:  To add seats, specify CONFIGURATIONS for 321.";
    assert_eq!(problems(&server, FILE), ["2 legs with violations", "2 legs without seats", hint]);
    let later = format!("{FILE} (CONFIGURATIONS '321=Y220') WHERE day_of_origin > '2026-11-03'");
    assert_eq!(problems(&server, &later), [""; 0]);
    for until in ["", ", UNTIL 'now'"] {
        let messages = format!("COPY schedule_messages TO STDOUT (SINCE '{since}'{until})");
        assert_eq!(problems(&server, &messages), ["1 leg with violations"]);
    }
}

#[test]
fn cancelled_onward_flights_are_written_blank() {
    let server = with_shuttle();
    apply(&server, "SSM|CNL|RB002|03NOV26 03NOV26 2");
    server.rows("DELETE FROM legs WHERE flight_number = 2 AND day_of_origin = '2026-11-08'");
    server.rows("UPDATE legs SET suffix = 'Z' WHERE day_of_origin = '2026-11-05'");

    assert_eq!(problems(&server, FILE), [""; 0]);
    let file = copy_out(&server, FILE);
    let records = fields(&file, '3', 29, 35).into_iter().zip(fields(&file, '3', 138, 146));
    let blank = records.filter(|(_, onward)| onward.is_empty());
    assert_eq!(blank.map(|(days, _)| days.replace(' ', "")).collect::<String>(), "27", "{file}");

    let messages = copy_out(&server, "COPY schedule_messages TO STDOUT (SINCE '2000-01-01')");
    let of_tuesday = messages.split("\n\n").find(|it| it.contains("RB001\n03NOV26")).unwrap();
    assert!(messages.contains("6/RB002") && !of_tuesday.contains("6/RB002"), "{messages}");
}

#[test]
fn an_onward_flight_that_leaves_from_another_airport_is_written_blank() {
    let server = with_shuttle();
    apply(&server, "SSM|RPL|RB002|03NOV26 03NOV26 2|J 320 Y.Y180|FCO1000 FRA1200");

    let file = copy_out(&server, &format!("{FILE} WHERE flight_number = 1"));
    let records = fields(&file, '3', 29, 35).into_iter().zip(fields(&file, '3', 138, 146));
    let blank = records.filter(|(_, onward)| onward.is_empty());
    assert_eq!(blank.map(|(days, _)| days.replace(' ', "")).collect::<String>(), "2", "{file}");
}

#[test]
fn an_onward_flight_with_many_former_legs_is_written_blank() {
    let server = with_airports();
    apply(&server, "SSM|NEW|RB001|02NOV26 02NOV26 1|J 320 Y.Y180|FRA0800 MUC0900 6/RB002");
    server.rows(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
             departure_time, arrival_time)
         SELECT 'RB', 2, '2026-11-02', 'MUC', 'FRA', '2026-11-02 10:00Z', '2026-11-02 11:00Z'
         FROM generate_series(1, 321)",
    );
    server.rows("DELETE FROM legs WHERE flight_number = 2");

    assert_eq!(fields(&copy_out(&server, FILE), '3', 138, 146), [""]);
}

#[test]
fn messages_restore_the_onward_flight_that_a_retimed_leg_reaches_again() {
    let server = with_shuttle();
    server.rows("DELETE FROM legs WHERE flight_number = 2 AND day_of_origin = '2026-11-04'");
    let since = mark(&server);
    server.rows(&shift(120, "flight_number = 1 AND day_of_origin = '2026-11-04'"));

    let messages =
        copy_out(&server, &format!("COPY schedule_messages TO STDOUT (SINCE '{since}')"));
    assert!(messages.contains("6/RB002"), "{messages}");
}

#[test]
fn messages_restore_an_onward_flight_that_operates_again() {
    let (sender, partner) = (with_shuttle(), with_airports());
    let since_start = mark(&sender);
    apply(&sender, "SSM|CNL|RB002|03NOV26 03NOV26 2");
    let export = |since: &str, condition: &str| {
        copy_out(
            &sender,
            &format!("COPY schedule_messages TO STDOUT (SINCE '{since}') {condition}"),
        )
    };
    apply(&partner, &export("2000-01-01", ""));
    let onward_flights = "SELECT count(onward_flight) FROM leg_details
        JOIN legs ON id = leg_id WHERE flight_number = 1";
    assert_eq!(partner.rows(onward_flights), "6");

    let since = mark(&sender);
    apply(&sender, "SSM|NEW|RB002|03NOV26 03NOV26 2|J 320 Y.Y180|MUC1000 FRA1100 6/RB001");
    apply(&partner, &export(&since, ""));
    assert_eq!(partner.rows(onward_flights), "7");

    assert!(export(&since, "WHERE flight_number = 1").contains("6/RB002"));
    assert!(!export(&since_start, "").contains("6/RB002"));
}

#[test]
fn messages_report_the_legs_whose_onward_flight_they_cancel() {
    let server = with_shuttle();
    server.rows("DELETE FROM legs WHERE flight_number = 2 AND day_of_origin = '2026-11-06'");
    let since = mark(&server);
    server.rows("DELETE FROM legs WHERE flight_number = 2 AND day_of_origin = '2026-11-04'");

    let messages = format!("COPY schedule_messages TO STDOUT (SINCE '{since}')");
    let expected = ["1 leg whose onward flight is cancelled or missed"];
    assert_eq!(problems(&server, &messages), expected);

    // A leg that also gets a message counts once.
    server.rows(&shift(5, "flight_number = 1 AND day_of_origin = '2026-11-04'"));
    assert_eq!(problems(&server, &messages), expected);
}

#[test]
fn onward_flights_are_compared_within_and_between_rotations() {
    let server = with_shuttle();
    apply(&server, "SSM|NEW|RB004|02NOV26 02NOV26 1|J 320 Y.Y180|MUC1200 FRA1300");
    server.rows(
        "INSERT INTO airplanes (registration) VALUES ('D-AAAA');
         INSERT INTO rotations (name) VALUES ('1'), ('4');
         INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-AAAA', id FROM rotations",
    );

    for name in ["flight_number::text", "'1'"] {
        server.rows(&format!(
            "UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = {name})
             WHERE flight_number <> 2 AND day_of_origin = '2026-11-02'"
        ));
        let notice = server.psql(&format!("{FILE};")).err;
        let expected = "1 leg whose onward flight contradicts the rotations:\n  \
            RB1/02NOV26 FRA-MUC names RB2, but the airplane's next leg is RB4/02NOV26 MUC-FRA";
        assert!(notice.contains(expected), "{notice}");
    }
}

#[test]
fn records_that_strict_would_refuse_are_named() {
    let server = with_shuttle();
    server.rows(&shift(14 * 60, "flight_number = 2 AND day_of_origin = '2026-11-08'"));

    let notice = server.psql(&format!("{FILE};")).err;
    let expected = "1 record that STRICT would refuse:\n  RB2, record 13, byte 193: E322";
    assert!(notice.contains(expected), "{notice}");
}
