//! Messages and exports for legs that a planner has rerouted or renumbered.

use super::{
    apply, assert_fails, assert_reports, copy_in, copy_out, mark, on_day, send, with_flight,
};

const AS_FILED: &str = "FRA0800 MUC0900 320, MUC1000 FCO1130 320";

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
    assert_fails(&send(&server, "ASM|CNL|RB100/05NOV26"), "55000", "moved to RB101/05NOV26");
    assert_eq!(on_day(&server, 101, 5), AS_FILED);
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
    server.run(&copy_in("SSM|CNL|RB100|29NOV26 29NOV26 7", "(KEEP 'all')"));
    assert_eq!(server.rows("SELECT count(seats) FROM leg_details"), "56");

    // Legs that are inserted again have no history.
    let dump = copy_out(&server, "COPY legs TO STDOUT");
    server.run(&format!("DELETE FROM legs;\nCOPY legs FROM STDIN;\n{dump}\\.\n"));
    for export in ["COPY ssim TO STDOUT", &changes] {
        let printed = server.psql(&format!("{export};"));
        assert!(printed.err.contains("NOTICE:  renumbered legs"), "{}", printed.err);
    }
}

#[test]
fn segment_records_follow_an_edited_route() {
    let server = with_flight();
    apply(&server, "SSM|ADM|RB100|03NOV26 03NOV26 2|FRAFCO 10/ZZ900|MUCFCO 505/ET");
    let segments = || {
        let file = copy_out(&server, "COPY ssim TO STDOUT");
        let records = file.lines().filter(|record| record.starts_with('4'));
        records.map(|record| record[28..39].to_owned()).collect::<Vec<String>>()
    };
    assert_eq!(segments(), ["AC010FRAFCO", "BC505MUCFCO"]);
    let warnings = || server.psql("COPY ssim TO STDOUT;").err;
    assert!(!warnings().contains("no longer flown"));

    server.rows("UPDATE legs SET arrival_airport = 'LHR' WHERE leg_sequence = 2");
    assert_eq!(segments(), ["BC505MUCLHR"]);
    assert!(warnings().contains("RB100 FRA-FCO on 2026-11-03: element 10"), "{}", warnings());

    server.rows("DELETE FROM legs WHERE leg_sequence = 1");
    assert_eq!(segments(), ["AB505MUCLHR"]);
}
