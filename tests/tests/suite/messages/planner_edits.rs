//! Messages and exports for legs that a planner has deleted, rerouted or renumbered.

use rotabase_tests::server::Server;

use super::{
    apply, assert_fails, assert_reports, copy_out, load_file, mark, on_day, send, with_flight,
};

const AS_FILED: &str = "FRA0800 MUC0900 320, MUC1000 FCO1130 320";

fn delete_day(server: &Server, day: u32) {
    server.rows(&format!("DELETE FROM legs WHERE day_of_origin = '2026-11-{day:02}'"));
}

#[test]
fn messages_that_state_a_flight_add_deleted_legs_again() {
    let server = with_flight();
    let legs = "J 320 CY|FRA0800 MUC0900|MUC1000 FCO1130";
    let ids = "SELECT string_agg(id::text, ',' ORDER BY id) FROM legs";
    let before = server.rows(ids);
    for (day, message) in [
        (4, format!("ASM|NEW|RB100/04NOV26|{legs}")),
        (5, format!("SSM|RPL|RB100|05NOV26 05NOV26 4|{legs}")),
        (6, "ASM|RIN|RB100/06NOV26".to_owned()),
        (7, format!("ASM|RRT|RB100/07NOV26|{legs}")),
        (8, format!("SSM|SKD|RB100|08NOV26 08NOV26|//|NEW|RB100|08NOV26 08NOV26 7|{legs}")),
    ] {
        delete_day(&server, day);
        let printed = send(&server, &message);
        assert_reports(&printed, 2, "2 with planners' edits overruled");
        assert_reports(&printed, 2, "add legs again");
        assert!(!printed.err.contains("already operates"), "{}", printed.err);
        assert_eq!(on_day(&server, 100, day), AS_FILED);
    }
    assert_eq!(server.rows(ids), before);
    delete_day(&server, 9);
    assert_eq!(apply(&server, "ASM|NEW|RB100/09NOV26|J 321 CY|LHR1500 FCO1700"), 1);
    assert_eq!(on_day(&server, 100, 9), "LHR1500 FCO1700 321");
}

#[test]
fn new_continues_a_leg_that_was_entered_in_place_of_a_deleted_one() {
    let server = with_flight();
    delete_day(&server, 4);
    let insert = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time, aircraft_type)
        VALUES ('RB', 100, '2026-11-04', 'FRA', 'MUC', '2026-11-04 07:00Z', '2026-11-04 08:00Z', '319')";
    server.rows(insert);
    apply(&server, "ASM|NEW|RB100/04NOV26|J 320 CY|FRA0800 MUC0900|MUC1000 FCO1130");
    assert_eq!(on_day(&server, 100, 4), AS_FILED);
}

#[test]
fn other_messages_and_files_keep_a_deletion() {
    let server = with_flight();
    let file = copy_out(&server, "COPY ssim TO STDOUT").replace("FRA09000900", "FRA09050905");
    delete_day(&server, 4);
    assert!(load_file(&server, &file, "").contains("2 with planners' edits kept"));
    for message in ["ASM|TIM|RB100/04NOV26|FRA0820 MUC0920", "ASM|EQT|RB100/04NOV26|J 321 CY"] {
        assert_reports(&send(&server, message), 0, "on 2026-11-04 that a planner has deleted");
    }
    assert_eq!(on_day(&server, 100, 4), "");
}

#[test]
fn messages_report_a_rerouted_or_renumbered_leg() {
    let server = with_flight();
    let edits = "UPDATE legs SET arrival_airport = 'LHR' WHERE day_of_origin = '2026-11-04' AND leg_sequence = 2;
        UPDATE legs SET flight_number = 101 WHERE day_of_origin = '2026-11-05'";
    server.rows(edits);
    let rerouted = "a planner has rerouted leg MUC-FCO to MUC-LHR";
    let retimed = send(&server, "ASM|TIM|RB100/04NOV26|MUC1020 LHR1120");
    assert_fails(&retimed, "P0002", rerouted);
    assert_fails(&retimed, "P0002", "filed_legs");
    assert_reports(&send(&server, "ASM|CNL|RB100/04NOV26 MUC/LHR"), 0, rerouted);
    assert_eq!(apply(&server, "ASM|CNL|RB100/04NOV26 MUC/FCO"), 1);
    assert_reports(&send(&server, "ASM|CNL|RB100/05NOV26"), 0, "a planner has renumbered to RB101");
    assert_eq!(apply(&server, "ASM|RIN|RB100/05NOV26"), 2);
    assert_eq!([100, 101].map(|flight| on_day(&server, flight, 5)), [AS_FILED; 2]);
}

#[test]
fn renumbered_legs_keep_their_cabin_and_segment_data() {
    let server = with_flight();
    apply(&server, "SSM|CON|RB100|02NOV26 29NOV26 1234567|J 320 CY.C12Y150|FRAFCO 10/ZZ900");
    let since = mark(&server);
    server.rows("UPDATE legs SET flight_number = 101");
    let changes = format!("COPY schedule_messages TO STDOUT (SINCE '{since}')");
    let messages = copy_out(&server, &changes);
    // FLT leaves the fields of a receiver intact, whereas NEW would have to repeat them.
    assert_eq!(messages.trim_end(), "SSM\nUTC\nFLT\nRB100\n02NOV26 29NOV26 1234567\nRB101");
    apply(&server, "SSM|TIM|RB101|02NOV26 15NOV26 1234567|FRA0805 MUC0905");
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    let mut legs = file.lines().filter(|record| record.starts_with('3'));
    assert!(legs.all(|record| record.contains("C12Y150")), "{file}");
    assert!(file.contains("010FRAFCOZZ  900"), "{file}");
    apply(&server, "SSM|CNL|RB100|29NOV26 29NOV26 7");
    for export in ["COPY ssim TO STDOUT", &changes] {
        let printed = server.psql(&format!("{export};"));
        assert!(printed.err.contains("WARNING:  renumbered legs"), "{}", printed.err);
    }
}
