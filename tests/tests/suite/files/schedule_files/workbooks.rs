//! Workbooks pass through psql's `\copy`, and their hidden parts do not change a schedule unnoticed.

use rotabase_tests::server::Server;

use super::{LEGS, assert_refused, load, preview, run, with_base};

const SKIPS_HIDDEN: &str = r#"layout '{"hidden_rows":false}'"#;

#[test]
fn each_format_asks_about_hidden_rows_and_uses_the_zones_of_a_later_sheet() {
    let server = with_base(Server::start());
    let shown = ["X1100/02 FRA 02 07:00 XXA 02 09:00", "X1101/02 XXA 02 10:00 FRA 02 12:05"];
    for file in ["hidden-row.xlsx", "hidden-row.xls", "hidden-row.ods"] {
        assert_refused(&server, file, "", &["1 row is hidden", "line 4", "hidden_rows"]);
        assert_eq!(preview(&server, file, SKIPS_HIDDEN, LEGS).0, shown, "{file}");
        let all = preview(&server, file, r#"layout '{"hidden_rows":true}'"#, LEGS).0;
        assert_eq!(all[2..], ["X1102/02 FRA 02 14:00 MUC 02 15:00"], "{file}");
    }
}

#[test]
fn sheets_are_stored_as_one_change_or_not_at_all() {
    const OTHER_FLIGHT: &str = "COPY (SELECT carrier, 999 AS flight_number, day_of_origin, \
        departure_airport, 'VIE' AS arrival_airport, departure_time, arrival_time FROM legs \
        ORDER BY departure_time LIMIT 1) TO STDOUT (FORMAT csv, HEADER);";
    let server = with_base(Server::start_sharded());
    let counts = "SELECT (SELECT count(*) FROM changes), (SELECT count(*) FROM airports), \
        (SELECT count(*) FROM legs), (SELECT count(*) FROM ground_time_violations);";
    let import = load("hidden-row.xlsx", &format!("format xlsx, {SKIPS_HIDDEN}"));
    assert_eq!(run(&server, &(import.clone() + counts)).out, "3|6|2|1\n");

    // The sheet of airports succeeds again, and then the sheet of legs omits a filed one.
    let other = "COPY schedule FROM STDIN (FORMAT csv, PARTIAL);\n".to_owned()
        + &run(&server, OTHER_FLIGHT).out
        + "\\.\n";
    let output =
        run(&server, &format!("DELETE FROM airports WHERE code = 'XXA';\n{other}{import}"));
    assert!(output.err.contains("the file omits"), "{}", output.err);
    assert_eq!(run(&server, counts).out, "5|5|3|0\n");
}

#[test]
fn complete_schedule_cannot_skip_hidden_rows() {
    let options = format!("complete '2026-11-02/2026-11-08', {SKIPS_HIDDEN}");
    assert_refused(&Server::start(), "hidden-row.xlsx", &options, &["cannot skip hidden rows"]);
}

#[test]
fn text_format_refuses_a_workbook() {
    let parts = ["the file is a workbook", "FORMAT xlsx"];
    assert_refused(&Server::start(), "hidden-row.xlsx", "format csv", &parts);
}

#[test]
fn formula_that_was_never_computed_is_refused() {
    let server = with_base(Server::start());
    for file in ["uncomputed-formula.xlsx", "uncomputed-formula.xls", "uncomputed-formula.ods"] {
        assert_refused(&server, file, "on_conflict update", &["B2", "formula"]);
    }
}

#[test]
fn days_that_a_format_hides_do_not_move_a_leg() {
    let server = Server::start();
    for file in ["hidden-days.xlsx", "hidden-days.ods"] {
        let (legs, notices) = preview(&server, file, "", LEGS);
        assert_eq!(legs, ["X1100/02 FRA 02 08:05 MUC 02 09:05"], "{file}");
        assert!(notices.contains("a format hides") && notices.contains("E2"), "{notices}");
    }
}

#[test]
fn other_versions_of_a_schedule_are_questions() {
    let (server, file) = (Server::start(), "versions.xlsx");
    let parts = ["another version of a leg in sheet \"Plan\"", "sheet \"Cancelled\""];
    assert_refused(&server, file, "on_conflict update", &["mixes text with dates"]);
    assert_refused(
        &server,
        file,
        r#"on_conflict update, layout '{"swapped_dates":false}'"#,
        &parts,
    );
    let layout = r#"layout '{"swapped_dates":false,"sheets":{"Draft":{"table":null},"Cancelled":{"table":null}}}'"#;
    let (legs, _) = preview(&server, file, layout, LEGS);
    assert_eq!(legs, ["X1100/02 FRA 02 08:00 MUC 02 09:00", "X1100/13 FRA 13 08:00 MUC 13 09:00"]);
}

#[test]
fn numbers_are_read_as_their_formats_show_them() {
    let server = Server::start();
    for file in ["digit-formats.xlsx", "digit-formats.xls", "digit-formats.ods"] {
        assert_eq!(
            preview(&server, file, "", LEGS).0,
            ["X1100/08 FRA 08 08:05 MUC 08 09:35"],
            "{file}"
        );
    }
}

#[test]
fn hidden_date_counts_only_without_a_visible_one() {
    let server = Server::start();
    for file in ["hidden-date.xlsx", "hidden-date.xls", "hidden-date.ods"] {
        let (legs, notices) = preview(&server, file, "", LEGS);
        assert_eq!(legs[1], "X1101/04 MUC 04 00:00 FRA 04 01:00", "{file}");
        assert!(notices.contains("without their dates"), "{notices}");
        let (legs, _) = preview(&server, file, r#"layout '{"columns":{"Date":null}}'"#, LEGS);
        assert_eq!(legs[0], "X1101/02 MUC 02 00:00 FRA 02 01:00", "{file}");
    }
}

#[test]
fn struck_through_row_is_a_question() {
    let server = Server::start();
    for file in ["struck-row.xlsx", "struck-row.xls", "struck-row.ods"] {
        assert_refused(&server, file, "", &["1 row has struck-through", "line 3", "struck_rows"]);
        let legs = |options| preview(&server, file, options, LEGS).0;
        assert_eq!(
            legs(r#"layout '{"struck_rows":false}'"#),
            ["X1100/02 FRA 02 08:00 MUC 02 09:00"]
        );
        assert_eq!(legs(r#"layout '{"struck_rows":true}'"#).len(), 2, "{file}");
    }
}

#[test]
fn value_in_a_cdata_section_is_read() {
    let server = Server::start();
    for file in ["cdata.xlsx", "cdata.ods"] {
        let (rows, _) = preview(&server, file, "", "SELECT minimum_ground_time FROM airports;");
        assert_eq!(rows, ["00:45:00"], "{file}");
    }
}
