//! The warning about legs that a departure time without a day moves by more than 12 hours.

use super::{apply, assert_reports, copy_in, send, verbose, with_airports};

const WARNING: &str = "moved by more than 12 hours";
const LATE_FLIGHT: &str = "SSM|UTC|NEW|RB100|02NOV26 29NOV26 1234567|J 320 Y|FRA2240 MUC2340";

#[test]
fn a_leg_of_the_same_input_is_reported() {
    let messages = "ASM|UTC|NEW|X1100/02NOV26|J 320 Y180|FRA2340 MUC0040||\
        ASM|UTC|TIM|X1100/02NOV26|FRA0020 MUC0120";
    let printed = send(&with_airports(), messages);
    assert_reports(&printed, 1, &format!("WARNING:  01000: 1 leg has {WARNING}"));
    assert_reports(
        &printed,
        1,
        "message 2, line 10: leg X1100/03NOV26 FRA-MUC departs 23:20 hours earlier",
    );
}

#[test]
fn every_action_with_times_is_reported() {
    let server = with_airports();
    apply(&server, LATE_FLIGHT);
    for (message, legs, text) in [
        ("ASM|TIM|RB100/02NOV26|FRA1039 MUC1139", 1, "departs 12:01 hours earlier"),
        ("ASM|TIM|RB100/02NOV26|FRA2240 MUC2340", 1, "departs 12:01 hours later"),
        ("ASM|RPL|RB100/03NOV26|J 320 Y|FRA0020 MUC0120", 1, "RB100/03NOV26 FRA-MUC departs"),
        ("ASM|RRT|RB100/04NOV26|LHR0020 MUC0220", 1, "RB100/04NOV26 FRA-MUC departs"),
        ("ASM|NEW|RB100/05NOV26|J 320 Y|FRA0020 MUC0120", 1, "RB100/05NOV26 FRA-MUC departs"),
        ("SSM|LT|TIM|RB100|09NOV26 15NOV26 1234567|FRA0020 MUC0120", 7, "(first of 7 dates)"),
    ] {
        assert_reports(&send(&server, message), legs, text);
    }
}

#[test]
fn explicit_days_short_moves_and_skipped_messages_are_not_reported() {
    let server = with_airports();
    apply(&server, LATE_FLIGHT);
    for message in [
        "ASM|TIM|RB100/02NOV26|FRA1040 MUC1140",
        "ASM|TIM|RB100/03NOV26|FRA030020 MUC030120",
        "ASM|TIM|RB100/04NOV26|FRA051500 MUC051600",
        "ASM|FLT|RB100/07NOV26 RB102/09NOV26",
        "SSM|TIM|RB100|16NOV26 22NOV26 1234567|FRA1500/1 MUC1600/1",
        "ASM|TIM|RB100/10NOV26|FRA0020 MUC0120|//|TIM|RB999/10NOV26|FRA0020 MUC0120",
    ] {
        let printed = verbose(&server, &copy_in(message, "(ON_ERROR ignore)"));
        assert!(printed.success && !printed.err.contains(WARNING), "{message}: {}", printed.err);
        assert_eq!(printed.err.contains("skipped"), message.contains("RB999"), "{}", printed.err);
    }
}

#[test]
fn a_role_that_cannot_read_legs_gets_only_the_line() {
    let server = with_airports();
    apply(&server, LATE_FLIGHT);
    server.run("CREATE ROLE feed; GRANT INSERT, UPDATE ON legs TO feed");
    let copy = copy_in("ASM|TIM|RB100/02NOV26|FRA0020 MUC0120", "");
    let printed = verbose(&server, &format!("SET ROLE feed;\n{copy}"));
    assert!(printed.err.contains("DETAIL:  message 1, line 2\n"), "{}", printed.err);
}
