//! Messages and files together with ad hoc changes, planners' edits, rotations, transactions and undo.

use rotabase_tests::client::LAST_CHANGE;
use rotabase_tests::command::{back_up, rebuild, restore};
use rotabase_tests::server::Server;

use super::{
    AIRPORTS, RB100, apply, copy_in, copy_out, load_file, on_day, schedule, send, with_flight,
};

const ASM_0820: &str = "ASM|UTC|TIM|RB100/04NOV26|FRA0820 MUC0920";
const SSM_0805: &str = "SSM|UTC|TIM|RB100|02NOV26 29NOV26 1234567|FRA0805 MUC0905";

fn departures(server: &Server) -> [String; 2] {
    [4, 5].map(|day| on_day(server, 100, day).chars().take(7).collect())
}

#[test]
fn an_asm_takes_precedence_after_restart_rebuild_and_restore() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);

    let mut first = Server::start_on(&path("data"), &[]);
    first.run(AIRPORTS);
    apply(&first, &format!("{RB100}|{ASM_0820}|ASM|CNL|RB100/06NOV26"));
    back_up(&first, &path("backup")).expect_success();
    first.terminate();
    rebuild(&path("data"));
    restore(&path("backup"), &path("restored"), &[]).expect_success();
    for data in ["data", "restored"] {
        let server = Server::start_on(&path(data), &[]);
        assert_eq!(apply(&server, SSM_0805), 26);
        assert_eq!(departures(&server), ["FRA0820", "FRA0805"]);
        assert_eq!(on_day(&server, 100, 6), "");
        // The SSM has changed the basic schedule beneath the ad hoc dates.
        assert_eq!(apply(&server, "SSM|EQT XASM|RB100|04NOV26 06NOV26 35|J 320 CY"), 3);
        assert_eq!(on_day(&server, 100, 6), on_day(&server, 100, 5));
        assert_eq!(departures(&server), ["FRA0805", "FRA0805"]);
    }
}

#[test]
fn a_file_changes_the_basic_schedule_beneath_an_asm() {
    let server = with_flight();
    let file = copy_out(&server, "COPY ssim TO STDOUT").replace("FRA09000900", "FRA09050905");
    apply(&server, &format!("{ASM_0820}|//|CNL|RB100/06NOV26"));
    let notices = load_file(&server, &file, "with (replace)");
    assert!(
        notices.contains("26 re-timed") && notices.contains("4 superseded by ad hoc"),
        "{notices}"
    );
    assert_eq!(departures(&server), ["FRA0820", "FRA0805"]);
    assert_eq!(server.rows("SELECT count(*) > 0 FROM flight_series"), "t");
    load_file(&server, &file, "with (overwrite)");
    assert_eq!(
        [4, 6].map(|day| on_day(&server, 100, day)),
        [5, 5].map(|day| on_day(&server, 100, day))
    );
}

#[test]
fn messages_merge_with_edits_and_keep_rotations() {
    let server = with_flight();
    let plan = "INSERT INTO rotations (name) VALUES ('One');
        UPDATE legs SET rotation_id = (SELECT id FROM rotations);
        UPDATE legs SET aircraft_type = '319' WHERE day_of_origin = '2026-11-03';
        UPDATE legs SET arrival_time = arrival_time + interval '9 minutes' WHERE day_of_origin = '2026-11-04';
        DELETE FROM legs WHERE day_of_origin = '2026-11-05';";
    server.run(plan);
    let printed = send(&server, SSM_0805);
    assert!(
        printed.err.contains("2 with planners' edits kept; 1 with planners' edits overruled"),
        "{}",
        printed.err
    );
    apply(&server, "SSM|FLT|RB100|02NOV26 29NOV26 1234567|RB101");
    assert_eq!(on_day(&server, 101, 3), "FRA0805 MUC0905 319, MUC1000 FCO1130 319");
    assert_eq!(on_day(&server, 101, 4), "FRA0805 MUC0905 320, MUC1000 FCO1139 320");
    assert_eq!(server.rows("SELECT count(*), count(rotation_id) FROM legs"), "54|54");
    let overlap = send(&server, "ASM|TIM|RB101/09NOV26|FRA0930 MUC1030|SI LEGS OVERLAP AS PLANNED");
    assert!(overlap.err.contains("1 removed from their rotations"), "{}", overlap.err);
}

#[test]
fn messages_change_legs_that_were_entered_by_hand() {
    let server = with_flight();
    let insert = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time, aircraft_type)
        SELECT 'RB', 7, day, 'FRA', 'MUC', day + time '08:00', day + time '09:00', '320'
        FROM (SELECT date '2026-11-02' + n FROM generate_series(0, 2) n) days (day)";
    server.rows(insert);
    let ids = "SELECT string_agg(id::text, ',' ORDER BY id) FROM legs WHERE flight_number = 7 AND day_of_origin > '2026-11-02'";
    let before = server.rows(ids);
    assert_eq!(
        apply(&server, "SSM|TIM|RB007|03NOV26 03NOV26 2|FRA0810 MUC0910|ASM|CNL|RB007/02NOV26"),
        2
    );
    assert_eq!(
        [2, 3, 4].map(|day| on_day(&server, 7, day)),
        ["", "FRA0810 MUC0910 320", "FRA0800 MUC0900 320"]
    );
    assert_eq!(server.rows(ids), before);
}

#[test]
fn rollback_and_undo_also_withdraw_the_precedence() {
    let server = with_flight();
    let before = schedule(&server);
    server.run(&format!("BEGIN;\n{}ROLLBACK;", copy_in(ASM_0820, "")));
    assert_eq!(schedule(&server), before);
    let renumber = copy_in("ASM|FLT|RB100/05NOV26 RB101/05NOV26", "");
    server.run(&format!("BEGIN;\n{}{renumber}COMMIT;", copy_in(ASM_0820, "")));
    assert_eq!(departures(&server), ["FRA0820", ""]);
    let change = server.rows(LAST_CHANGE);
    apply(&server, "ASM|TIM|RB100/09NOV26|FRA0830 MUC0930");
    server.rows(&format!("CALL undo('{change}')"));
    assert_eq!(apply(&server, SSM_0805), 27);
    assert_eq!(departures(&server), ["FRA0805", "FRA0805"]);
}

#[test]
fn edits_that_a_file_overrules_are_counted_and_listed() {
    let server = with_flight();
    let file = copy_out(&server, "COPY ssim TO STDOUT").replace("FRA09000900", "FRA09050905");
    let edits = "UPDATE legs SET arrival_airport = 'LHR' WHERE departure_airport = 'FRA' AND day_of_origin = '2026-11-04';
        UPDATE legs SET aircraft_type = '319' WHERE day_of_origin = '2026-11-05'";
    server.rows(edits);
    let overruled = || {
        let change = server.rows(LAST_CHANGE);
        let columns = "fields, before ->> 'day_of_origin', before ->> 'arrival_airport', after ->> 'arrival_airport'";
        server.rows(&format!("SELECT {columns} FROM overruled_edits('{change}')"))
    };
    assert_eq!(overruled(), "");
    let notices = load_file(&server, &file, "");
    assert!(
        notices.contains("28 re-timed") && notices.contains("; 1 with planners' edits overruled"),
        "{notices}"
    );
    assert_eq!(overruled(), "arrival_airport|2026-11-04|LHR|MUC");
    server.rows("UPDATE legs SET aircraft_type = '321' WHERE day_of_origin = '2026-11-05'");
    assert_eq!(overruled(), "", "a planner's further edit is not an import");
}
