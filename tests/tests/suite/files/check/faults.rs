//! Bad rows, records and messages are findings, and the rest of their file is checked.

use serde_json::{Value, json};

use super::{Folder, HEADINGS, INBOUND, OUTBOUND, each};

const SSIM: &str = "1AIRLINE STANDARD SCHEDULE DATA SET
2LRB          02NOV2608NOV26
3 RB  1000101J02NOV2602NOV261       FRA09000900+0100  MUC10001000+0100  320Y
3 RB  1010101J02NOV2602NOV261       MUC11001100+0100  FRA12001200+0100  320Y
5 RB
";

const MESSAGES: &str = "ASM\nNEW\nRB100/02NOV26\nJ 320 Y\nFRA0800 MUC0900\n\n\
                        ASM\nTIM\nRB999/02NOV26\nFRA0800 MUC0900\n";

/// Returns the severity and the line of each finding of a kind.
fn findings(result: &Value, kind: &str) -> Vec<Value> {
    let own = result["findings"].as_array().unwrap().iter().filter(|it| it["kind"] == kind);
    own.map(|it| json!([it["severity"], it["lines"][0]["line"]])).collect()
}

#[test]
#[ignore = "slow"]
fn a_fault_is_a_violation_or_a_warning_with_its_line() {
    let folder = Folder::new();
    for (text, kind, line, legs) in [
        ([HEADINGS, OUTBOUND, &INBOUND.replace("09:20", "soon")].concat(), "bad_row", 3, 1),
        (SSIM.replace("MUC11001100", "MUC11611161"), "bad_record", 4, 1),
        (SSIM.replace(" 1010101J", " 1X10101J"), "bad_record", 4, 1),
        (SSIM.replace("5 RB\n", ""), "missing_trailer", 4, 2),
        (MESSAGES.to_owned(), "bad_message", 8, 1),
    ] {
        folder.write("file", &text);
        for (flag, status, severity) in [("", 1, "violation"), ("--on-error ignore", 0, "warning")]
        {
            let result = folder.json(&format!("file {flag}"), status);
            assert_eq!(findings(&result, kind), [json!([severity, line])], "{result:#}");
            assert_eq!(result["legs"], legs, "{text}");
        }
    }
}

#[test]
fn the_report_lists_a_bad_row_once_beside_the_other_violations() {
    let folder = Folder::new();
    let bad = OUTBOUND.replace("RB100,2026-11-02", "RB102,2026-11-31");
    folder.write("legs.csv", &[HEADINGS, OUTBOUND, &bad, INBOUND].concat());

    let report = folder.check("legs.csv --min-ground-time 30", 1).out;
    for part in
        ["Violations\n  Bad row: ", "Short turn: ", "1 row was skipped", "2 violations in 2"]
    {
        assert!(report.contains(part), "{part}\n{report}");
    }
    assert_eq!(report.matches("2026-11-31").count(), 1, "{report}");

    let result = folder.json("legs.csv --on-error ignore", 0);
    assert_eq!(each(&result["warnings"], "file"), ["legs.csv"]);
    assert!(each(&result["unchecked"], "kind").contains(&"skipped_rows"), "{result:#}");
}

#[test]
fn two_equal_rows_are_a_duplicate_flight_beside_a_bad_row() {
    let folder = Folder::new();
    let rows = [HEADINGS, OUTBOUND, OUTBOUND, &INBOUND.replace("09:20", "soon")].concat();
    folder.write("legs.csv", &rows.replace(",Registration", "").replace(",D-RBAA", ""));
    let result = folder.json("legs.csv", 1);
    assert_eq!([findings(&result, "bad_row").len(), findings(&result, "designator").len()], [1, 1]);
}

#[test]
fn a_later_file_raises_no_question_and_cancels_no_flight() {
    let folder = Folder::new();
    folder.write("a.ssim", SSIM);
    let lines = SSIM.lines().filter(|line| !line.starts_with("3 RB  101"));
    let moved =
        lines.collect::<Vec<_>>().join("\n").replace("02NOV2602NOV261 ", "03NOV2603NOV26 2");
    folder.write("b.ssim", &moved);
    assert_eq!(folder.json("a.ssim b.ssim", 0)["legs"], 3);
}

#[test]
fn a_missing_date_of_sending_is_a_question() {
    let folder = Folder::new();
    folder.write("messages", &MESSAGES.replace("02NOV26", "02NOV"));
    assert!(folder.check("messages", 2).err.contains("--sent-on"));
}
