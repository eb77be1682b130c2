//! Clock changes, remarks, responses, retries and inline data.

use super::{
    RB100, assert_fails, assert_reports, copy_in, copy_out, on_day, send, verbose, with_airports,
    with_flight,
};

#[test]
fn a_clock_change_or_equal_times_add_no_day() {
    let server = with_airports();
    let new = |legs: &str| {
        send(&server, &format!("SSM|LT|NEW|RB083|27MAR26 30MAR26 1234567|J 320 CY|{legs}"))
    };
    assert_fails(&new("FRA0230 MUC0320"), "22P04", "02:30 does not exist at FRA on 2026-03-29");
    assert_fails(&new("FRA0130 MUC0230|MUC0310 FCO0500"), "22P04", "02:30 does not exist at MUC");
    assert_fails(&new("FRA0900 MUC0900"), "22P04", "would take 0 minutes");
    assert_reports(&new("FRA0230 MUC0420"), 4, "leg FRA-MUC takes 50 minutes");
    assert_eq!(new("FRA2330 MUC0120").expect_success(), "COPY 4\n");
    assert_eq!(server.rows("SELECT max(arrival_time - departure_time) FROM legs"), "01:50:00");
    assert_fails(&send(&server, "ASM|TIM|RB083/27MAR26|FRA0900 MUC0900"), "22P04", "0 minutes");
}

#[test]
fn a_remark_hides_no_action() {
    let server = with_flight();
    let cancel = "ASM|UTC|CNL|RB100/03NOV26";
    for rest in [
        "SI X||ASM 2|LT|TIM|RB100/05NOV26|FRA0920 MUC1020",
        "SI IGNORE OUR EARLIER|CNL|RB100/05NOV26",
    ] {
        assert_fails(&send(&server, &format!("{cancel}|{rest}")), "22P04", "SI remark");
    }
    let mistyped = send(&server, &format!("{cancel}|SI X|CNX|RB100/05NOV26"));
    assert_reports(&mistyped, 2, "line 6: CNX (continues an SI remark)\nline 7: RB100/05NOV26");
    let separated = send(&server, "ASM|CNL|RB100/04NOV26|SI X|SI Y|//|CNL|RB100/05NOV26");
    assert!(!separated.err.contains("WARNING"), "{}", separated.err);
    assert_eq!(on_day(&server, 100, 5), "");
}

#[test]
fn rtns_and_nac_are_explained() {
    let server = with_flight();
    assert_fails(&send(&server, "ASM|CNL RTNS|RB100/03NOV26"), "0A000", "Omit RTNS");
    let nac = send(&server, "ASM|NAC||004 UNKNOWN FLIGHT|ASM|CNL|RB100/03NOV26");
    assert_reports(&nac, 0, "repeats from line 5 is skipped");
}

#[test]
fn a_retry_with_a_used_key_sends_no_notices() {
    let server = with_airports();
    let script = format!("SET rotabase.idempotency_key = 'mailbox-1';\n{}", copy_in(RB100, ""));
    server.run(&script);
    let retry = verbose(&server, &script);
    assert_fails(&retry, "23505", "changes_idempotency_key");
    assert!(!retry.err.contains("NOTICE"), "{}", retry.err);
}

#[test]
fn an_inline_ssim_file_ends_at_the_end_marker() {
    let server = with_flight();
    let file = copy_out(&server, "COPY ssim TO STDOUT");
    server.rows("DELETE FROM legs");
    let script = format!("COPY ssim FROM STDIN;\n{file}\\.\n");
    assert_eq!(server.run(&script), "COPY 56\n");
}
