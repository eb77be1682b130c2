//! Each numbered file is read as its author meant it, or raises a question that names the column and the deciding option.

use rotabase_tests::server::Server;

use super::{LEGS, assert_refused, load, preview, run, with_base};

const PLAIN_LEG: &str = "X1100/02 FRA 02 08:00 MUC 02 09:00";

const PERIODS: &str = "SELECT registration, to_char(starts_at, 'DD HH24:MI'), \
    to_char(ends_at, 'DD HH24:MI') FROM maintenance_periods;";

#[test]
fn times_and_airports_are_read_without_a_question() {
    let server = with_base(Server::start());
    let cases: [(&str, &[&str]); 10] = [
        ("01-local-date-utc-time.csv", &["X1100/02 ORD 03 03:10 FRA 03 11:30"]),
        ("02-local-in-the-title.csv", &["X1100/02 FRA 02 07:00 MUC 02 08:00"]),
        ("03-offset-in-the-heading.csv", &["X1100/02 BKK 02 01:00 HKT 02 02:25"]),
        ("04-offsets-as-hhmm.csv", &["X1100/02 XXA 02 07:00 XXB 02 09:00"]),
        (
            "05-dotted-times.csv",
            &["X1100/02 FRA 02 21:15 MUC 02 22:20", "X1101/03 MUC 02 23:15 FRA 03 00:30"],
        ),
        ("12-estimate-before-schedule.csv", &[PLAIN_LEG]),
        ("22-icao-codes.csv", &[PLAIN_LEG]),
        ("23-route-in-one-cell.csv", &[PLAIN_LEG]),
        ("24-block-time-only.csv", &[PLAIN_LEG]),
        ("25-local-times-at-new-airports.csv", &["X1100/02 OSL 02 07:00 ATH 02 10:40"]),
    ];
    for (file, expected) in cases {
        let (legs, notices) = preview(&server, file, "", LEGS);
        assert_eq!(legs, expected, "{file}");
        assert!(notices.contains("NOTICE:  read "), "{file}: {notices}");
        assert!(!notices.contains("WARNING"), "{file}: {notices}");
    }
}

#[test]
fn days_of_operation_are_read_without_a_question() {
    let server = with_base(Server::start());
    let query =
        "SELECT string_agg(to_char(departure_time, 'DD'), ' ' ORDER BY departure_time) FROM legs;";
    for (file, days) in [
        ("07-sunday-as-zero.csv", "02 03 04 05 06 07 08"),
        ("08-x-for-no-flight.csv", "02 04 06 08"),
        ("09-weekday-placeholders.csv", "02 04 06"),
        ("10-german-weekdays.csv", "02 03 05 08"),
        ("11-unknown-end-of-period.csv", "02 03 04 05 06 07 08"),
        ("28-plain-timetable.csv", "02 04 06"),
    ] {
        assert_eq!(preview(&server, file, "", query).0, [days], "{file}");
    }
}

#[test]
fn missing_time_modes_and_dates_are_questions() {
    let server = with_base(Server::start());
    let file = "06-minutes-since-midnight.csv";
    assert_refused(&server, file, "", &["Dep (min)", "TIME_MODE utc", "TIME_MODE local"]);
    let legs = preview(&server, file, "time_mode utc", LEGS).0;
    assert_eq!(legs, ["X1100/02 FRA 02 09:00 MUC 02 10:05"]);

    let file = "21-no-date.csv";
    assert_refused(&server, file, "", &["STD (UTC)", "DATE '", "PERIOD '"]);
    assert_eq!(preview(&server, file, "date '2026-11-02'", LEGS).0, [PLAIN_LEG]);
    let legs = preview(&server, file, "period '2026-11-02/2026-11-03'", LEGS).0;
    assert_eq!(legs, [PLAIN_LEG, "X1100/03 FRA 03 08:00 MUC 03 09:00"]);
}

#[test]
fn turn_time_of_a_type_is_a_rule() {
    let server = with_base(Server::start());
    let query = "SELECT minimum_ground_time FROM airports WHERE code = 'MUC';\n\
        SELECT airport, aircraft_type, minimum_ground_time FROM ground_time_rules;";
    let (rows, _) = preview(&server, "13-turn-time-by-type.csv", "on_conflict update", query);
    assert_eq!(rows, ["00:35:00", "MUC|359|01:30:00"]);
}

#[test]
fn maintenance_has_its_times_or_its_last_day() {
    let server = with_base(Server::start());
    let file = "14-maintenance-date-and-time.csv";
    assert_refused(&server, file, "", &["Start", "TIME_MODE utc"]);
    assert_eq!(preview(&server, file, "time_mode utc", PERIODS).0, ["D-XAAA|02 22:00|03 05:00"]);

    let file = "15-maintenance-in-days.csv";
    assert_refused(&server, file, "", &["\"End\"", "last_day", "midnight"]);
    let options = r#"time_mode utc, on_conflict update, layout '{"columns":{"End":{"notation":"last_day"}}}'"#;
    let again = load(file, options) + PERIODS;
    assert_eq!(preview(&server, file, options, &again).0, ["D-XAAA|02 00:00|07 00:00"]);
}

#[test]
fn contradicting_block_time_is_a_bad_row() {
    let (server, file) = (with_base(Server::start()), "16-block-time-disagrees.csv");
    assert_refused(&server, file, "", &["line 3", "(Block time)", "contradicts"]);
    assert_eq!(preview(&server, file, "on_error ignore", LEGS).0.len(), 1);
}

#[test]
fn legs_of_a_flight_are_numbered_by_time() {
    let server = with_base(Server::start());
    let query = "SELECT departure_airport, leg_sequence FROM legs ORDER BY 2;";
    assert_eq!(preview(&server, "17-second-leg-first.csv", "", query).0, ["FRA|1", "MUC|2"]);
}

#[test]
fn no_airplane_is_invented() {
    let server = with_base(Server::start());
    let query = "SELECT registration, aircraft_type FROM airplanes;";
    let file = "18-registration-without-hyphen.csv";
    assert_eq!(preview(&server, file, "on_conflict update", query).0, ["D-XAAA|321"]);
    let query = "SELECT aircraft_type, (SELECT count(*) FROM airplanes) FROM legs LIMIT 1;";
    assert_eq!(preview(&server, "19-type-under-aircraft.csv", "", query).0, ["32N|1"]);
}

#[test]
fn message_that_moves_a_leg_by_most_of_a_day_needs_the_day() {
    let server = with_base(Server::start());
    assert_refused(&server, "20-delay-past-midnight.asm", "", &["23:20 hours earlier"]);
}

#[test]
fn skipping_errors_leaves_an_overlapping_leg_open() {
    let server = with_base(Server::start());
    let file = "26-one-overlap.csv";
    assert_refused(&server, file, "", &["overlap"]);
    assert_eq!(run(&server, "SELECT count(*) FROM rotations;").out, "0\n");
    let query = "SELECT flight_number, rotation_id IS NULL FROM legs ORDER BY 1;";
    let (legs, notices) = preview(&server, file, "on_error ignore", query);
    assert_eq!(legs, ["100|f", "101|t"]);
    assert!(notices.contains("X1101"), "{notices}");
}

#[test]
fn skipping_errors_names_the_row_of_an_unknown_airplane() {
    let server = with_base(Server::start());
    let file = "27-unknown-airplane.csv";
    assert_refused(&server, file, "", &["D-XZZZ"]);
    let (periods, notices) = preview(&server, file, "on_error ignore", PERIODS);
    assert_eq!(periods, ["D-XAAA|02 22:00|03 05:00"]);
    assert!(notices.contains("line 3") && notices.contains("D-XZZZ"), "{notices}");
}

/// Loads a week of flights with one more column, and returns the messages and whether it has succeeded.
fn load_with_column(server: &Server, heading: &str, cells: [&str; 2]) -> (bool, String) {
    let [first, second] = cells;
    let script = format!(
        "BEGIN;\nCOPY schedule FROM STDIN (FORMAT csv, TIME_MODE local, PERIOD '2027-01-11/2027-01-17');\n\
         Flight,From,To,STD,STA,{heading}\nRB1,FRA,MUC,10:00,11:00,{first}\nRB2,MUC,FRA,3:10,4:10,{second}\n\\.\nROLLBACK;"
    );
    let output = run(server, &script);
    (output.success, output.err)
}

#[test]
fn column_that_could_change_the_days_or_the_times_is_never_ignored() {
    let server = Server::start();
    for (heading, cells, part) in [
        ("Pattern", ["135", "67"], "days_of_operation"),
        ("Weekly frequency", ["7", "14"], "Ignore"),
        ("Frequency", ["7", "14"], "numbers of flights"),
        ("Half", ["AM", "PM"], "its values may matter"),
        ("Clock", ["LT", "UTC"], "because the file has \"UTC\""),
        ("Time zone", ["EST", "EST"], "because the file has \"EST\""),
        ("Remark", ["Sat only", ""], "may have days of operation"),
    ] {
        let (is_loaded, messages) = load_with_column(&server, heading, cells);
        assert!(!is_loaded && messages.contains(part), "{heading}: {messages}");
    }
    for (heading, cells, part) in [
        ("Pax", ["120", "134"], "read 2 rows"),
        ("M,T,W,T,F,S,S", ["X,,X,,,,", ",,,X,,,"], "with 3 legs"),
    ] {
        let (is_loaded, messages) = load_with_column(&server, heading, cells);
        assert!(is_loaded && messages.contains(part), "{heading}: {messages}");
    }
    let (is_loaded, messages) = load_with_column(&server, "Seats", ["180", "156"]);
    assert!(is_loaded && !messages.contains("WARNING"), "{messages}");
}

#[test]
fn legend_of_a_week_from_sunday_is_a_question() {
    let script = "COPY schedule FROM STDIN (FORMAT csv, PERIOD '2027-01-11/2027-01-17');\n\
        Days: 1=Sunday 7=Saturday\nFlight,From,To,STD (UTC),STA (UTC),Days\nRB1,FRA,MUC,10:00,11:00,1\n\\.\n";
    let output = run(&Server::start(), script);
    assert!(!output.success && output.err.contains("sunday_1"), "{}", output.err);
}

#[test]
fn flights_of_two_days_at_one_stop_need_their_days_of_origin() {
    let server = Server::start();
    let read = |heading: &str, rows: [&str; 4]| {
        let script = format!(
            "BEGIN;\nCOPY schedule FROM STDIN (FORMAT csv, TIME_MODE utc);\n\
             Flight,{heading},From,To,STD,STA\n{}\n\\.\n\
             SELECT string_agg(to_char(day_of_origin, 'DD'), ' ' ORDER BY departure_time) FROM legs;\n\
             ROLLBACK;",
            rows.join("\n")
        );
        let output = run(&server, &script);
        (output.err.contains("either of two days"), output.out.trim_end().to_owned())
    };

    let (late, next) = ("RB2,2027-01-11,LHR,FRA,23:30,01:30", "RB2,2027-01-12,LHR,FRA,00:10,02:10");
    let last = "RB2,2027-01-12,FRA,MUC,03:10,04:10";
    assert!(read("Date", [late, next, "RB2,2027-01-12,FRA,MUC,02:30,03:30", last]).0);

    let stated = [late, next, "RB2,2027-01-11,FRA,MUC,02:30+1,03:30+1", last];
    assert_eq!(read("Day of origin", stated), (false, "11 12 11 12".to_owned()));

    let in_turn = [
        "RB2,2027-01-11,LHR,FRA,22:00,23:30",
        "RB2,2027-01-12,FRA,MUC,00:20,01:20",
        "RB2,2027-01-12,LHR,FRA,00:30,02:10",
        "RB2,2027-01-12,FRA,MUC,03:10,04:10",
    ];
    assert_eq!(read("Date", in_turn), (false, "11 11 12 12".to_owned()));
}
