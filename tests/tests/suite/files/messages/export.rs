//! The choice of actions in exported messages, and the options of the SSIM export.

use rotabase_tests::schedule::shift;
use rotabase_tests::server::Server;

use super::{
    apply, assert_fails, copy_out, load_file, mark, schedule, verbose, with_airports, with_flight,
};

/// Runs `edit` and returns the messages for it, with `|` between lines.
pub(super) fn messages_for(server: &Server, edit: &str, options: &str) -> String {
    let since = mark(server);
    server.rows(edit);
    let text =
        copy_out(server, &format!("COPY schedule_messages TO STDOUT (SINCE '{since}'{options}"));
    text.trim_end().replace('\n', "|")
}

#[test]
fn each_change_gets_the_narrowest_action() {
    let server = with_flight();
    let check = |edit: &str, expected: &str| {
        let options = if expected.starts_with("ASM") { ", ASM_UNTIL '2026-11-05')" } else { ")" };
        assert_eq!(messages_for(&server, edit, options), expected);
    };
    check(
        "INSERT INTO rotations (name) VALUES ('One'); UPDATE legs SET rotation_id = (SELECT id FROM rotations)",
        "",
    );
    check(
        &shift(5, "departure_airport = 'MUC'"),
        "SSM|UTC|TIM|RB100|02NOV26 29NOV26 1234567|MUC1005 FCO1135",
    );
    check(
        "UPDATE legs SET aircraft_type = '321' WHERE departure_airport = 'FRA' AND extract(isodow FROM day_of_origin) = 1",
        "SSM|UTC|EQT|RB100|02NOV26 23NOV26 1|J 321 CY|FRA/MUC",
    );
    check(
        "UPDATE legs SET flight_number = 83 WHERE day_of_origin > '2026-11-27'",
        "SSM|UTC|FLT|RB100|28NOV26 29NOV26 67|RB083",
    );
    check("DELETE FROM legs WHERE flight_number = 83", "SSM|UTC|CNL|RB083|28NOV26 29NOV26 67");
    check(
        "UPDATE legs SET operating_carrier = 'ZZ' WHERE day_of_origin = '2026-11-03'",
        "ASM|UTC|ADM|RB100/03NOV26 2/ZZ",
    );
    check(
        "DELETE FROM legs WHERE day_of_origin = '2026-11-04' AND leg_sequence = 2",
        "ASM|UTC|CNL|RB100/04NOV26 MUC/FCO",
    );
    check(
        "UPDATE legs SET arrival_airport = 'LHR' WHERE day_of_origin = '2026-11-05' AND leg_sequence = 2",
        "ASM|UTC|RRT|RB100/05NOV26|J 320 CY|FRA0800 MUC0900|MUC1005 LHR1135",
    );
    let local = messages_for(
        &server,
        &shift(5, "day_of_origin = '2026-11-06' AND leg_sequence = 1"),
        ", TIME_MODE local)",
    );
    assert_eq!(local, "SSM|LT|TIM|RB100|06NOV26 06NOV26 5|FRA0905 MUC1005");
    let filtered = messages_for(
        &server,
        &shift(5, "leg_sequence = 1"),
        ") WHERE day_of_origin = '2026-11-10'",
    );
    assert_eq!(filtered, "SSM|UTC|TIM|RB100|10NOV26 10NOV26 2|FRA0805 MUC0905");
    let uncommitted = format!(
        "BEGIN; DELETE FROM legs WHERE day_of_origin = '2026-11-11'; COPY schedule_messages TO STDOUT (SINCE '{}'); ROLLBACK",
        mark(&server)
    );
    assert_eq!(copy_out(&server, &uncommitted), "SSM\nUTC\nCNL\nRB100\n11NOV26 11NOV26 3\n");
    assert_fails(&verbose(&server, "COPY schedule_messages TO STDOUT;"), "42601", "SINCE");
}

#[test]
fn a_receiver_of_successive_exports_gets_series_changes_for_its_ad_hoc_dates() {
    let (sender, receiver) = (with_flight(), with_flight());
    let on_4th = "day_of_origin = '2026-11-04'";
    for edit in [
        shift(5, on_4th),
        shift(5, on_4th).replace('+', "-"),
        "DELETE FROM legs WHERE day_of_origin = '2026-11-12' AND leg_sequence = 2".to_owned(),
        shift(5, "leg_sequence = 1"),
        "UPDATE legs SET aircraft_type = '321'".to_owned(),
        "DELETE FROM legs WHERE day_of_origin < '2026-11-20'".to_owned(),
    ] {
        let messages = messages_for(&sender, &edit, ", ASM_UNTIL '2026-11-12')");
        apply(&receiver, &messages);
        assert_eq!(schedule(&receiver), schedule(&sender), "{messages}");
    }
}

#[test]
fn inserted_legs_pass_a_strict_import_in_both_time_modes() {
    let server = with_airports();
    let insert = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time)
        SELECT 'RB', number, date '2026-11-02' + n, 'AKL', 'HNL', timestamptz '2026-11-01 18:00Z' + n * interval '1 day',
            timestamptz '2026-11-02 00:00Z' + n * interval '1 day'
        FROM generate_series(0, 9) n, generate_series(1, 3) number";
    server.rows(insert);
    for (mode, carrier_record, period) in
        [("local", "2LRB", "02NOV2611NOV26"), ("utc", "2URB", "01NOV2610NOV26")]
    {
        let file = copy_out(&server, &format!("COPY ssim TO STDOUT (TIME_MODE {mode})"));
        assert!(file.contains(carrier_record) && file.contains(&format!("J{period}")), "{file}");
        let receiver = with_airports();
        load_file(&receiver, &file, "with (strict)");
        assert_eq!(schedule(&receiver), schedule(&server));
    }
    let selected = copy_out(
        &server,
        "COPY ssim TO STDOUT WHERE departure_airport = 'AKL' AND flight_number <> 2",
    );
    let flights: Vec<&str> =
        selected.lines().filter(|it| it.starts_with('3')).map(|it| &it[2..9]).collect();
    assert_eq!(flights, ["RB    1", "RB    3"]);
}
