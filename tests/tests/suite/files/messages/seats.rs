//! The seats and terminals with which files and messages publish a leg.

use rotabase_tests::server::Server;

use super::carrier_records::fields;
use super::{apply, assert_fails, copy_out, load_file, mark, verbose, with_airports, with_flight};

const OPTIONS: &str = "CONFIGURATIONS '320=C12Y156, 321 = c20y180', TERMINALS 'FRA=9,LHR=5'";

const FILED: &str = "SSM|NEW|RB001|02NOV26 05NOV26 1234|J 320 C8D4Y150.C12Y150|FRA0800 MUC0900\
    |FRAMUC 98/2|FRAMUC 99/1";

const EDITS: &str = "UPDATE legs SET aircraft_type = '321' WHERE day_of_origin = '2026-11-03';
    UPDATE legs SET arrival_airport = 'LHR' WHERE day_of_origin = '2026-11-04';
    UPDATE legs SET aircraft_type = '319', departure_airport = 'FCO' WHERE day_of_origin = '2026-11-05';
    INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time,
        arrival_time, aircraft_type)
    VALUES ('RB', 2, '2026-11-06', 'FRA', 'MUC', '2026-11-06 08:00Z', '2026-11-06 09:00Z', '320')";

fn details(server: &Server) -> String {
    server.rows(
        "SELECT booking_classes, aircraft_configuration, departure_terminal, arrival_terminal
         FROM leg_details JOIN legs ON id = leg_id ORDER BY day_of_origin",
    )
}

#[test]
fn files_and_messages_take_the_filed_value_then_the_option_then_none() {
    let sender = with_airports();
    apply(&sender, FILED);
    let since = mark(&sender);
    sender.rows(EDITS);
    let stored = details(&sender);

    let partner = with_airports();
    for (options, expected) in [
        (OPTIONS, "CDY|C20Y180|1|2\nC8D4Y150|C12Y150|1|5\nCDY|||2\nCY|C12Y156|9|"),
        ("TERMINALS ''", "CDY||1|2\nC8D4Y150|C12Y150|1|\nCDY|||2\nY|||"),
    ] {
        let expected = format!("C8D4Y150|C12Y150|1|2\n{expected}");
        partner.rows("TRUNCATE legs");
        let file = copy_out(&sender, &format!("COPY ssim TO STDOUT ({options})"));
        load_file(&partner, &file, "(strict)");
        assert_eq!(details(&partner), expected, "{file}");

        partner.rows("TRUNCATE legs");
        apply(&partner, FILED);
        let export = format!("COPY schedule_messages TO STDOUT (SINCE '{since}', {options})");
        let messages = copy_out(&sender, &export);
        apply(&partner, &messages);
        assert_eq!(details(&partner), expected, "{messages}");
    }
    assert_eq!(details(&sender), stored);
}

#[test]
fn stale_seats_and_terminals_leave_the_segment_data_too() {
    let server = with_airports();
    let cabin = "F004A004J010C010W020Y200";
    let equipment = format!("J 359 {cabin}.{cabin}");
    apply(
        &server,
        &format!("SSM|NEW|RB001|02NOV26 02NOV26 1|{equipment}|FRA0800 MUC0900|FRAMUC 198/2"),
    );
    assert_eq!(fields(&copy_out(&server, "COPY ssim TO STDOUT"), '4', 31, 33).len(), 3);

    server.rows("UPDATE legs SET aircraft_type = '320', arrival_airport = 'FCO'");
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    assert_eq!(fields(&file, '4', 31, 194), ["106FRAFCOFAJCWY"]);
    assert_eq!(fields(&file, '3', 173, 192), [""]);
}

#[test]
fn reloading_an_export_does_not_file_its_options() {
    let server = with_flight();
    let details = "SELECT DISTINCT seats, departure_terminal FROM leg_details ORDER BY 1, 2";
    let before = server.rows(details);
    for options in ["STATUS confirmed", "TERMINALS 'FRA=1'", "CONFIGURATIONS '320=Y180'", OPTIONS] {
        let file = copy_out(&server, &format!("COPY ssim TO STDOUT ({options})"));
        load_file(&server, &file, "");
        assert_eq!(server.rows(details), before, "{options}");
    }
}

#[test]
fn bad_options_are_refused() {
    let server = with_flight();
    for (option, text) in [
        ("CONFIGURATIONS '320'", "\"320\" has no equals sign"),
        ("CONFIGURATIONS 'A320=Y180'", "three characters"),
        ("CONFIGURATIONS '320=180'", "each with its number of seats"),
        ("CONFIGURATIONS '320=Y180 321=Y220'", "1 to 20 letters and digits"),
        ("CONFIGURATIONS '320=Y180,320=Y174'", "repeats the code"),
        ("TERMINALS 'FRA=ONE'", "1 or 2 letters and digits"),
        ("TERMINALS 'FRA=é'", "1 or 2 letters and digits"),
        ("STATUS final", "confirmed and planned"),
    ] {
        assert_fails(&verbose(&server, &format!("COPY ssim TO STDOUT ({option});")), "22023", text);
    }

    for copy in ["legs TO STDOUT", "ssim FROM STDIN", "schedule FROM STDIN"] {
        let printed = verbose(&server, &format!("COPY {copy} (TERMINALS 'FRA=1');"));
        assert_fails(&printed, "42601", "only be used to export the schedule");
    }
    let messages = "COPY schedule_messages TO STDOUT (SINCE '2000-01-01', STATUS confirmed);";
    assert_fails(&verbose(&server, messages), "0A000", "CONFIGURATIONS, TERMINALS and ENCODING");
}
