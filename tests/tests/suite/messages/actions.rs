//! Each action, the forms of input, and the errors.

use super::{
    apply, assert_fails, copy_in, copy_out, on_day, schedule, send, verbose, with_airports,
    with_flight,
};

const AS_FILED: &str = "FRA0800 MUC0900 320, MUC1000 FCO1130 320";
const IDS: &str = "SELECT string_agg(id::text, ',' ORDER BY id) FROM legs";

#[test]
fn new_converts_local_times_date_by_date() {
    let server = with_airports();
    assert_eq!(
        apply(&server, "SSM|LT|NEW|RB200|19OCT26 02NOV26 1/W2|J 359 CY|FRA2230 DEL1030/1"),
        2
    );
    assert_eq!(apply(&server, "SSM|UTC|NEW|RB400|01NOV26 01NOV26 7|J 789 CY|AKL1800 HNL0300/1"), 1);
    assert_eq!(apply(&server, "SSM|LT|NEW|RB401|02NOV26 02NOV26 1|J 789 CY|AKL0700 HNL1700/M1"), 1);
    let asm = send(&server, "ASM|UTC|NEW|RB300/30NOV26|C 359 Y300 DXAAB|FRA302300 DEL010630");
    assert!(asm.err.contains("1 registration not assigned (DXAAB)"), "{}", asm.err);
    let legs =
        "SELECT flight_number, day_of_origin, departure_time, arrival_time, departure_utc_offset
        FROM legs ORDER BY 1, 2";
    let expected = "200|2026-10-19|2026-10-19 20:30:00+00|2026-10-20 05:00:00+00|120
200|2026-11-02|2026-11-02 21:30:00+00|2026-11-03 05:00:00+00|60
300|2026-12-01|2026-11-30 23:00:00+00|2026-12-01 06:30:00+00|60
400|2026-11-02|2026-11-01 18:00:00+00|2026-11-02 03:00:00+00|780
401|2026-11-02|2026-11-01 18:00:00+00|2026-11-02 03:00:00+00|780";
    assert_eq!(server.rows(legs), expected);
    assert_eq!(apply(&server, "ASM|UTC|CNL|RB400/01NOV26"), 1);
    assert_eq!(apply(&server, "ASM|LT|CNL|RB401/02NOV26"), 1);
}

#[test]
fn tim_eqt_con_adm_and_flt_keep_ids() {
    let server = with_flight();
    let ids = server.rows(IDS);
    let retimed = send(&server, "SSM|UTC|TIM|RB100|07NOV26 29NOV26 67|MUC1015 FCO1145");
    assert!(
        retimed.err.contains("8 legs: 0 new, 8 re-timed, 0 cancelled, 0 unchanged"),
        "{}",
        retimed.err
    );
    assert_eq!(on_day(&server, 100, 6), AS_FILED);
    assert_eq!(apply(&server, "SSM|EQT|RB100|07NOV26 07NOV26 6|J 321 CY|FRA/MUC"), 1);
    assert_eq!(on_day(&server, 100, 7), "FRA0800 MUC0900 321, MUC1015 FCO1145 320");
    assert_eq!(apply(&server, "SSM|CON|RB100|02NOV26 03NOV26 12|J 320 CY.C12Y150"), 4);
    assert_eq!(apply(&server, "SSM|ADM|RB100 2/ZZ|02NOV26 03NOV26 12|FRAFCO 10/ZZ900"), 4);
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    assert!(file.contains("C12Y150") && file.contains("AC010FRAFCOZZ  900"), "{file}");
    assert_eq!(apply(&server, "ASM|ADM|RB100/02NOV26 MUC/FCO 2/NIL|FRAFCO 10/NIL"), 2);
    assert_eq!(server.rows("SELECT count(*) FROM legs WHERE operating_carrier = 'ZZ'"), "3");
    assert_eq!(apply(&server, "SSM|FLT|RB100|09NOV26 10NOV26 12|RB101"), 4);
    assert_eq!(apply(&server, "ASM|FLT|RB100/11NOV26 RB102/12NOV26"), 2);
    assert_eq!([9, 11].map(|day| on_day(&server, 100, day)), ["", ""]);
    assert_eq!([on_day(&server, 101, 9), on_day(&server, 102, 12)], [AS_FILED; 2]);
    assert_eq!(server.rows(IDS), ids);
    assert_fails(
        &send(&server, "ASM|FLT|RB101/09NOV26 RB100/08NOV26"),
        "23505",
        "already operates",
    );
    // The renumbered legs still hold the ids of the old flight and day.
    assert_eq!(apply(&server, "SSM|NEW|RB100|09NOV26 09NOV26 1|J 320 Y|FRA0800 MUC0900"), 1);
}

#[test]
fn rpl_rrt_skd_and_rev_keep_the_legs_that_remain() {
    let server = with_flight();
    let first_legs = "SELECT string_agg(id::text, ',' ORDER BY id) FROM legs
        WHERE departure_airport = 'FRA' AND day_of_origin BETWEEN '2026-11-09' AND '2026-11-20'";
    let ids = server.rows(first_legs);
    assert_eq!(apply(&server, "SSM|REV|RB100 02NOV26 29NOV26 1234567|09NOV26 13DEC26 1234567"), 42);
    assert_eq!([on_day(&server, 100, 8), on_day(&server, 100, 43)], ["", AS_FILED]);
    assert_eq!(apply(&server, "SSM|RPL|RB100|09NOV26 09NOV26 1|J 319 Y|FRA0700 LHR0830"), 2);
    assert_eq!(on_day(&server, 100, 9), "FRA0700 LHR0830 319");
    assert_eq!(apply(&server, "ASM|RRT|RB100/10NOV26|FRA0800 LHR0930|LHR1030 FCO1300"), 2);
    assert_eq!(on_day(&server, 100, 10), "FRA0800 LHR0930 320, LHR1030 FCO1300 320");
    let skd = "SSM|SKD|RB100|16NOV26|//|NEW|RB100|16NOV26 27NOV26 12345|J 321 CY|FRA0800 FCO0950";
    assert_eq!(apply(&server, skd), 56);
    assert_eq!([16, 21, 30].map(|day| on_day(&server, 100, day)), ["FRA0800 FCO0950 321", "", ""]);
    assert_eq!(server.rows(first_legs), ids);
}

#[test]
fn rin_reinstates_the_legs_that_an_asm_cancelled() {
    let server = with_flight();
    let (before, ids) = (schedule(&server), server.rows(IDS));
    assert_eq!(apply(&server, "ASM|CNL WEAT/CREW|RB100/04NOV26 FRA/MUC|//|CNL|RB100/05NOV26"), 3);
    assert_eq!([4, 5].map(|day| on_day(&server, 100, day)), ["MUC1000 FCO1130 320", ""]);
    assert_eq!(server.rows("SELECT count(*) FROM filed_legs"), "53");
    assert_eq!(apply(&server, "ASM|RIN|RB100/04NOV26|//|RIN|RB100/05NOV26"), 3);
    assert_eq!((schedule(&server), server.rows(IDS)), (before, ids));
    assert_eq!(apply(&server, "SSM|CNL|RB100|23NOV26 00XXX00 1234567"), 14);
    assert_fails(&send(&server, "ASM|RIN|RB100/24NOV26"), "P0002", "2026-11-24");
}

#[test]
fn a_utc_series_moves_to_other_local_dates_with_its_ids() {
    let server = with_airports();
    apply(&server, "SSM|UTC|NEW|RB001|02NOV26 04NOV26 123|J 320 Y|FRA2230 MUC2330");
    let ids = server.rows(IDS);
    assert_eq!(apply(&server, "SSM|UTC|TIM|RB001|02NOV26 04NOV26 123|FRA2310 MUC0010"), 3);
    let days = "SELECT min(day_of_origin), max(day_of_origin) FROM legs";
    assert_eq!((server.rows(days), server.rows(IDS)), ("2026-11-03|2026-11-05".to_owned(), ids));
}

#[test]
fn envelopes_and_responses_change_nothing_themselves() {
    let server = with_flight();
    let mailbox = "QD FRAXXRB MUCXXRB|.HDQXXRB 011200|ASM|UTC|01OCT00017E001/PLAN 4|CNL|RB100/02NOV26|SI NEW CREW NEEDED|NNNN
=PRIORITY|QU|=ORIGIN|HDQXXRB|=TEXT|asm\r|cnl \r|rb 100/03nov26\r|FRAXXRB|.HDQXXRB 011201|SSM|ACK
SSM|NAC||004 UNKNOWN FLIGHT|SSM|UTC|CNL|RB100|02NOV26 29NOV26 1234567||SSM|RSD|RB100|02NOV26";
    let printed = send(&server, mailbox);
    assert_eq!(printed.out, "COPY 4\n", "{}", printed.err);
    for notice in ["message 3: ACK", "message 4: NAC", "message 5: RSD"] {
        assert!(printed.err.contains(notice), "{}", printed.err);
    }
    assert_eq!(apply(&server, ""), 0);
    let partial = send(&server, "SSM|TIM|RB100|29NOV26 01DEC26 127|FRA0805 MUC0905");
    assert!(
        partial.err.contains("does not operate these legs on 2026-11-30, 2026-12-01"),
        "{}",
        partial.err
    );
}

#[test]
fn missing_years_ends_and_zones_are_not_guessed() {
    let server = with_airports();
    let open = "SSM|NEW|RB001|28DEC 00XXX 1|J 320 Y|FRA0800 MUC0900";
    assert_fails(&send(&server, open), "22P04", "SENT_ON");
    assert_fails(&verbose(&server, &copy_in(open, "(SENT_ON '2026-12-20')")), "22P04", "HORIZON");
    let both = "(SENT_ON '2026-12-20', HORIZON '2027-01-11')";
    assert_eq!(server.run(&copy_in(open, both)), "COPY 3\n");
    assert_eq!(server.run(&copy_in("ASM|CNL|RB001/04JAN|//|CNL|RB001/28", both)), "COPY 2\n");
    let unknown = "SSM|LT|NEW|RB002|02NOV26 02NOV26 1|J 320 Y|FRA0800 OSL0900|OSL1000 ARN1100";
    assert_fails(&send(&server, unknown), "55000", "no time zone: ARN, OSL");
}

#[test]
fn a_bad_message_stores_nothing() {
    let server = with_flight();
    let before = schedule(&server);
    let good = "ASM|CNL|RB100/02NOV26";
    for (bad, state, text) in [
        ("SSM|DEL|RB100", "22P04", "message 2, line 5: invalid action"),
        ("SSM|TIM|RB100|02NOV26 30FEB27 1|FRA2500 MUC0900", "22P04", "line 8: invalid departure"),
        ("SSM|NEW|RB001|02NOV26 02NOV26 1|FRA0800 MUC0900", "22P04", "needs an equipment line"),
        ("NNNN|SMM|CNL|RB100/03NOV26", "22P04", "not preceded by SSM or ASM"),
        ("ASM|RRT|RB100/03NOV26 FRA/MUC|FRA0800 LHR0900", "0A000", "leg list"),
        ("ASM|CNL|RB100/03NOV26|RB100/04NOV26", "0A000", "more than one flight line"),
        ("ASM|RIN RTNS|RB100/02NOV26", "0A000", "RTNS"),
        ("ASM|ADM|RB100/03NOV26|FRAMUC 97/P0100", "0A000", "97"),
        ("SSM|CNL|RB100|04NOV26 29NOV26 13/W2", "0A000", "/W2"),
        ("ASM|TIM|RB999/03NOV26|FRA0800 MUC0900", "P0002", "RB999"),
    ] {
        assert_fails(&send(&server, &format!("{good}|{bad}")), state, text);
    }
    assert_fails(&send(&server, &"SSM|DEL|".repeat(23)), "22P04", "and 3 more");
    let as_file = copy_in(good, "").replace("schedule_messages", "ssim");
    assert_fails(&verbose(&server, &as_file), "22P04", "COPY schedule_messages");
    assert_eq!(schedule(&server), before);
}
