//! Every line of a message is applied, reported as ignored, or refused.

use super::{
    apply, assert_fails, assert_reports, copy_in, copy_out, on_day, schedule, send, verbose,
    with_airports, with_flight,
};

#[test]
fn leg_lines_select_legs_and_unused_values_are_reported() {
    let server = with_flight();
    assert_eq!(apply(&server, "ASM|CNL|RB100/02NOV26|MUC1000 FCO1130"), 1);
    assert_eq!(on_day(&server, 100, 2), "FRA0800 MUC0900 320");
    for (message, legs, notice) in [
        (
            "ASM|EQT|RB100/03NOV26|J 321 CY|MUC1005 FCO1135",
            1,
            "line 5: MUC1005 FCO1135 (EQT does not use the times)",
        ),
        (
            "ASM|TIM|RB100/04NOV26|J 321 CY|MUC1005 FCO1135",
            1,
            "line 4: J 321 CY (TIM does not use equipment)",
        ),
        ("ASM|CON|RB100/05NOV26|J 321 Y", 2, "CON ignores the service type and the aircraft type"),
        ("ASM|CNL|RB100/06NOV26 FRA/MUC/LHR", 1, "has no leg MUC-LHR on 2026-11-06"),
        ("ASM|ADM|RB100/07NOV26 7/B|FRALHR 10/ZZ123", 0, "FRALHR 10/ZZ123 is ignored"),
        ("ASM|ADM|RB100/07NOV26 7/B", 0, "line 3: 7/B (meals"),
        ("ASM|ACK|//|CNL|RB100/08NOV26", 0, "line 5: RB100/08NOV26 (part of an ACK)"),
        ("ASM|ADM|RB100/10NOV26 3/X4 2/X5", 2, "on leg FRA-MUC, 2/X5 overrules 3/X4"),
        (
            "ASM|ADM|RB100/11NOV26 2/X5|FRAMUC 50/X7123",
            2,
            "overrules the segment data that names X7",
        ),
        (
            "ASM|ADM|RB100/12NOV26|FRAMUC 99/1|FRAMUC 99/2",
            1,
            "FRAMUC 99/1 (this line overrules it)",
        ),
        (
            "ASM|CNL|RB100/13NOV26||Regards|60549 Frankfurt|Tel 069 1234567",
            2,
            "line 6: 60549 FRANKFURT",
        ),
        ("ASM|CNL|RB100/14NOV26||MVT|RB100/13.DAAAA.FRA|AD0805/0815", 2, "line 5: MVT"),
        ("ASM|TIM/EQT|RB100/09NOV26|J 321 CY|MUC1005 FCO1135", 1, "1 re-timed"),
    ] {
        assert_reports(&send(&server, message), legs, notice);
    }
    let second_legs =
        [3, 4, 9].map(|day| on_day(&server, 100, day).replace("FRA0800 MUC0900 320, ", ""));
    assert_eq!(second_legs, ["MUC1000 FCO1130 321", "MUC1005 FCO1135 320", "MUC1005 FCO1135 321"]);
    assert_fails(
        &send(&server, "SSM|CNL|RB100|10NOV26 10NOV26 2|MUC1000 FCO1130"),
        "22P04",
        "single legs",
    );
}

#[test]
fn a_leg_never_departs_before_the_previous_one_arrives() {
    let server = with_flight();
    let waits = |flight| {
        server.rows(&format!(
                "SELECT max(departure_time) - min(arrival_time) FROM legs WHERE flight_number = {flight} AND day_of_origin = '2026-11-02'"
            ),
        )
    };
    let night = "SSM|NEW|RB200|02NOV26 02NOV26 1|J 320 Y|FRA2250 MUC0010/1|MUC0100 FCO0230";
    assert_reports(&send(&server, night), 2, "MUC has no day");
    assert_eq!(waits(200), "00:50:00");
    assert_eq!(apply(&server, "SSM|TIM|RB200|02NOV26 02NOV26 1|MUC0110 FCO0240"), 1);
    assert_eq!(waits(200), "01:00:00");
    let before = schedule(&server);
    for message in [
        "ASM|TIM|RB100/02NOV26|FRA2250 MUC030010",
        "ASM|TIM|RB100/02NOV26|MUC0830 FCO1000",
        "ASM|NEW|RB300/02NOV26|J 320 Y|FRA022250 MUC030010|MUC020100 FCO020230",
    ] {
        assert_fails(
            &send(&server, message),
            "22P04",
            "MUC-FCO would depart before the previous leg arrives",
        );
    }
    assert_eq!(schedule(&server), before);
    assert_eq!(
        apply(
            &server,
            "ASM|TIM|RB100/02NOV26|FRA1000 MUC1100|//|TIM|RB100/02NOV26|MUC1145 FCO1315"
        ),
        2
    );
    assert_eq!(waits(100), "00:45:00");
}

#[test]
fn parts_of_a_group_apply_in_order_or_not_at_all() {
    let server = with_flight();
    server.rows("INSERT INTO rotations (name) VALUES ('One'); UPDATE legs SET rotation_id = (SELECT id FROM rotations)",
    );
    let first = "SSM|UTC|01NOV00007C001|SKD|RB100|02NOV26";
    let second = "SSM|UTC|01NOV00007E002/PLAN|NEW|RB100|02NOV26 29NOV26 1234567|J 321 CY|FRA0800 MUC0900|MUC1000 FCO1130";
    assert_fails(&send(&server, first), "22P04", "01NOV00007 is incomplete: part 2 is missing");
    assert_fails(&send(&server, second), "22P04", "part 1 is missing");
    assert_eq!(
        apply(&server, &format!("{second}|{second}|ASM|01NOV00007C001|ACK|{first}|{first}")),
        56
    );
    assert_eq!(server.rows("SELECT count(rotation_id), min(aircraft_type) FROM legs"), "56|321");
}

#[test]
fn code_shares_take_the_form_of_each_format() {
    let server = with_flight();
    apply(&server, "ASM|ADM|RB100/02NOV26|FRAMUC 10/X24500/X3045|MUCFCO 50/X4012A");
    apply(&server, "ASM|ADM|RB100/02NOV26 MUC/FCO 3/X9");
    let operators = "SELECT string_agg(operating_carrier, ' ') FROM legs";
    assert_eq!(server.rows(operators), "X4");
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    assert!(
        file.contains("010FRAMUCX2 4500/X3   45 ") && file.contains("050MUCFCOX4   12A "),
        "{file}"
    );
    let partner = with_airports();
    super::load_file(&partner, &file, "");
    let messages = copy_out(&partner, "COPY schedule_messages TO STDOUT (SINCE '2000-01-01')");
    assert!(messages.contains("FRAMUC 10/X24500/X3045\nMUCFCO 50/X4012A\n"), "{messages}");
    apply(&server, "ASM|ADM|RB100/02NOV26|MUCFCO 50/NIL");
    assert_eq!(server.rows(operators), "");
}

#[test]
fn ordinary_forms_are_accepted() {
    let server = with_flight();
    apply(&server, "SSM|NEW|RB200|02NOV26 03NOV26 12|J 320 Y|FRA0800 MUC0900");
    let legs = "FRA0800 MUC0900|MUC1000 FCO1130";
    for (message, count) in [
        ("=PRIORITY|QU|=SMI|ASM|=SUBJECT|CHANGE|=TEXT|UTC|CNL|RB100/02NOV26".to_owned(), 2),
        ("=MSGID|011200|=SMI|ASM|=TEXT|ASM|UTC|CNL|RB100/03NOV26".to_owned(), 2),
        (format!("ASM|RPL/EQT WEAT|RB100/04NOV26|J 321 CY|{legs}"), 2),
        (
            "ASM|EQT|RB100/05NOV26|J 321 JCDIZRYBHKMLVSNQOGXEUT.J12C24W21Y150M100VV321NEO"
                .to_owned(),
            2,
        ),
        ("ASM|EQT|RB100/06NOV26|J 321 CY .VV12 DAAAA".to_owned(), 2),
        ("SSM|CNL|RB200|02NOV26 02NOV26 1|FRA0800 MUC0900".to_owned(), 1),
        ("ASM|CNL|RB100/07NOV26||Thanks|J Doe".to_owned(), 2),
        ("ASM|TIM|RB100/08NOV26|FRA0805\u{a0}MUC0905\u{a0}".to_owned(), 1),
    ] {
        let printed = send(&server, &message);
        assert_reports(&printed, count, "");
        assert!(!printed.err.contains("WARNING"), "{message}: {}", printed.err);
    }
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    for data in [
        "106FRAMUCJCDIZRYBHKMLVSNQOGXEUT ",
        "108MUCFCOJ12C24W21Y150M100VV321NEO ",
        "321XX ",
        " VV12 ",
    ] {
        assert!(file.contains(data), "{data} is not in {file}");
    }
    apply(&server, "ASM|CON|RB100/05NOV26|J 321 Y");
    assert!(!copy_out(&server, "COPY ssim TO STDOUT").contains("106FRAMUC"));
}

#[test]
fn on_error_ignore_skips_whole_messages_and_groups() {
    let server = with_flight();
    let mailbox = [
        "ASM|CNL|RB100/02NOV26",
        "ASM|CNL|RB100/03NOV26|//|TIM|RB999/03NOV26|FRA0800 MUC0900",
        "SSM|DEL|RB100",
        "ASM|01NOV00001C001|CNL|RB100/04NOV26",
        "ASM|01NOV00001E002|TIM|RB100/04DEC26|FRA0800 MUC0900",
        "ASM|NEW|RB300/02NOV26|J 320 Y|FRA0800 OSL1000",
        "ASM|CNL|RB100/05NOV26",
    ]
    .join("|");
    assert_fails(
        &verbose(&server, &copy_in(&mailbox, "(ON_ERROR stop)")),
        "22P04",
        "ON_ERROR ignore",
    );
    let printed = verbose(&server, &copy_in(&mailbox, "(ON_ERROR ignore)"));
    for text in [
        "5 messages were skipped",
        "message 2, line 8: flight RB999",
        "message 3, ",
        "message 5 of the same group",
        "OSL has no time zone",
    ] {
        assert_reports(&printed, 4, text);
    }
    assert_eq!(
        [2, 3, 4, 5].map(|day| on_day(&server, 100, day).is_empty()),
        [true, false, false, true]
    );
    assert_fails(
        &verbose(&server, "COPY ssim FROM STDIN (ON_ERROR ignore);"),
        "0A000",
        "Valid options",
    );
}
