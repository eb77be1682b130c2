//! A partner that applies exports keeps the sender's flights, or the sender gets a warning.

use rotabase_tests::schedule::shift;

use super::export::messages_for;
use super::{
    apply, assert_fails, assert_reports, copy_out, load_file, mark, schedule, send, verbose,
    with_airports, with_flight,
};

#[test]
fn until_and_asm_until_bound_an_export() {
    let server = with_flight();
    let since = mark(&server);
    server.rows(&shift(5, "day_of_origin <= '2026-11-04' AND leg_sequence = 2"));
    let until = mark(&server);
    server.rows("DELETE FROM legs");
    let export =
        |options: &str| format!("COPY schedule_messages TO STDOUT (SINCE '{since}', {options});");
    let messages = copy_out(&server, &export(&format!("UNTIL '{until}', ASM_UNTIL '2026-11-02'")));
    let expected = "SSM|UTC|TIM|RB100|03NOV26 04NOV26 23|MUC1005 FCO1135||ASM|UTC|TIM|RB100/02NOV26|MUC1005 FCO1135|";
    assert_eq!(messages.replace('\n', "|"), expected);
    assert_fails(&verbose(&server, &export("UNTIL 'infinity'")), "22023", "in the future");
    assert_fails(&verbose(&server, &export("UNTIL '2001-01-01'")), "22023", "before SINCE");
}

#[test]
#[ignore = "slow"]
fn replacing_with_an_export_cancels_first_and_last_dates() {
    for (options, condition, legs) in [
        ("", "", "48"),
        ("(TIME_MODE utc)", "WHERE carrier = 'RB'", "48"),
        ("", "WHERE day_of_origin > '2026-11-10'", "52"),
    ] {
        let (sender, partner) = (with_flight(), with_flight());
        apply(&sender, "SSM|CNL|RB100|02NOV26 03NOV26 12");
        sender.rows("DELETE FROM legs WHERE day_of_origin > '2026-11-27'");
        load_file(
            &partner,
            &copy_out(&sender, &format!("COPY ssim TO STDOUT {options} {condition}")),
            "with (replace)",
        );
        assert_eq!(partner.rows("SELECT count(*) FROM legs"), legs, "{options} {condition}");
    }
}

#[test]
#[ignore = "slow"]
fn replacing_with_an_export_cancels_the_dates_that_legs_have_left() {
    let moved = |days: i32, day: &str| {
        format!(
            "UPDATE legs SET day_of_origin = day_of_origin + {days}, departure_time = departure_time + interval '{days} days',
             arrival_time = arrival_time + interval '{days} days' WHERE day_of_origin = '2026-{day}';"
        )
    };
    let edit = "UPDATE legs SET aircraft_type = '321'; UPDATE legs SET aircraft_type = '319';";
    let deleted = "DELETE FROM legs WHERE day_of_origin = '2026-12-07';";
    for changes in [
        moved(35, "11-02"),
        moved(-35, "11-29") + edit + edit,
        moved(35, "11-02") + edit + edit + deleted,
        "UPDATE legs SET carrier = 'XX' WHERE day_of_origin = '2026-11-02';".to_owned(),
        "BEGIN;".to_owned() + &moved(35, "11-02"),
        "CALL create_scenario('s'); SET rotabase.scenario = 's';".to_owned() + &moved(35, "11-02"),
    ] {
        let (sender, partner) = (with_flight(), with_flight());
        let days = "SELECT count(*), min(day_of_origin), max(day_of_origin) FROM legs WHERE carrier = 'RB'";
        let printed = copy_out(&sender, &format!("{changes} {days}; COPY ssim TO STDOUT"));
        let (expected, file) = printed.split_once('\n').unwrap();
        load_file(&partner, file, "with (replace)");
        assert_eq!(partner.rows(days), expected, "{changes}");
    }
}

#[test]
fn seconds_and_distant_origins_hide_no_other_warning() {
    let server = with_airports();
    let insert = |number: u32, day: &str, aircraft_type: &str| {
        format!(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time,
             arrival_time, aircraft_type) VALUES ('RB', {number}, '2026-{day}', 'FRA', 'MUC', '2026-11-02 08:00:30Z',
             '2026-11-02 09:00Z', '{aircraft_type}');"
        )
    };
    let longer = "UPDATE legs SET arrival_time = '2026-11-04Z' WHERE flight_number = 1;";
    let script =
        insert(1, "11-02", "A320") + &insert(2, "11-02", "A321") + &insert(3, "01-02", "A319");
    let warnings = server.psql(&(script + longer)).err;
    for (reason, count) in [
        ("not whole minutes", 1),
        ("does not have three characters", 3),
        ("days after its day of origin", 1),
        ("more than a week", 0),
        ("exceeds 24 hours", 1),
    ] {
        assert_eq!(warnings.matches(reason).count(), count, "{reason}: {warnings}");
    }
}

#[test]
fn leg_that_an_export_omitted_is_later_corrected_or_cancelled() {
    let (sender, partner) = (with_flight(), with_flight());
    let since = mark(&sender);
    let entered = verbose(
        &sender,
        "UPDATE legs SET arrival_time = arrival_time + interval '30 seconds' WHERE day_of_origin < '2026-11-05';",
    );
    assert!(
        entered.err.contains("6 legs have a value that SSIM files and messages cannot represent"),
        "{}",
        entered.err
    );
    let omitted = verbose(&sender, &format!("COPY schedule_messages TO STDOUT (SINCE '{since}');"));
    assert!(
        omitted.err.contains("could not write 6 legs") && !omitted.out.contains("SSM"),
        "{}",
        omitted.err
    );
    let edits = "DELETE FROM legs WHERE day_of_origin = '2026-11-02' OR (day_of_origin = '2026-11-03' AND leg_sequence = 2);
        UPDATE legs SET arrival_time = arrival_time + interval '30 seconds' WHERE day_of_origin < '2026-11-05'";
    apply(&partner, &messages_for(&sender, edits, ")"));
    assert_eq!(schedule(&partner), schedule(&sender));
}

#[test]
fn renumbered_leg_keeps_its_code_shares_in_lines_of_69_characters() {
    let server = with_flight();
    let shares: Vec<String> = (1000..1020).map(|number| format!("ZZ{number}")).collect();
    apply(&server, &format!("SSM|ADM|RB100|02NOV26 02NOV26 1|FRAMUC 10/{}", shares.join("/")));
    apply(&server, "SSM|FLT|RB100|02NOV26 02NOV26 1|RB101");
    for number in [102, 100] {
        server.rows(&format!(
            "UPDATE legs SET flight_number = {number} WHERE day_of_origin = '2026-11-02'"
        ));
        let messages = copy_out(&server, "COPY schedule_messages TO STDOUT (SINCE '2000-01-01')");
        assert!(messages.lines().all(|line| line.len() <= 69), "{messages}");
        let partner = with_airports();
        apply(&partner, &messages);
        for file in [&server, &partner].map(|it| copy_out(it, "COPY ssim TO STDOUT")) {
            assert!(shares.iter().all(|it| file.contains(&it.replace("ZZ", "ZZ "))), "{file}");
        }
    }
}

#[test]
fn cancelling_a_local_date_spares_the_flight_that_was_delayed_into_it() {
    let server = with_airports();
    apply(&server, "SSM|LT|NEW|RB100|04NOV26 04NOV26 3|J 320 CY|FRA2200 MUC2300");
    let since = mark(&server);
    apply(&server, "ASM|LT|TIM|RB100/04NOV26|FRA050030 MUC050130");
    assert_reports(&send(&server, "ASM|LT|CNL|RB100/05NOV26"), 0, "does not operate on 2026-11-05");
    let retimed = send(&server, "ASM|LT|TIM|RB100/05NOV26|FRA0035 MUC0135");
    assert_reports(&retimed, 1, "the flight that departs on 2026-11-05 is that of 2026-11-04");
    let export = |since: &str| {
        copy_out(&server, &format!("COPY schedule_messages TO STDOUT (SINCE '{since}')"))
    };
    assert!(export(&since).contains("04NOV26 04NOV26"));
    assert!(export("2000-01-01").starts_with("SSM\nLT\nNEW\nRB100\n04NOV26 04NOV26"));
}
