//! Envelopes, code shares, retries and inline data. The transcripts `message_actions` and `message_times` test the rest.

use super::{
    RB100, apply, assert_fails, assert_reports, copy_in, copy_out, load_file, send, verbose,
    with_airports, with_flight,
};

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
    load_file(&partner, &file, "");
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
