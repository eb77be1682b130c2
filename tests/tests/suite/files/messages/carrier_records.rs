//! The carrier records, itinerary variations and periods of an SSIM export.

use rotabase_tests::schedule::shift;

use super::{apply, copy_out, load_file, schedule, with_airports, with_flight};

/// Returns the bytes from `first` to `last` of each record of a type.
pub(super) fn fields(file: &str, record_type: char, first: usize, last: usize) -> Vec<&str> {
    let records = file.lines().filter(|line| line.starts_with(record_type));
    records.map(|line| line[first - 1..last].trim()).collect()
}

#[test]
fn later_series_take_unused_variations_under_one_carrier_record() {
    let server = with_flight();
    server.rows("DELETE FROM legs WHERE leg_sequence = 2");
    server.rows(&shift(-5, "day_of_origin = '2026-11-12'"));
    server.rows("UPDATE legs SET itinerary_variation = 2 WHERE day_of_origin = '2026-11-29'");

    let file = copy_out(&server, "COPY ssim TO STDOUT");
    assert_eq!(fields(&file, '2', 15, 28), ["02NOV2629NOV26"]);
    let series = ["0101J02NOV26", "0201J29NOV26", "0301J12NOV26", "0401J13NOV26"];
    assert_eq!(fields(&file, '3', 10, 21), series);

    let before = server.rows("SELECT id, revision FROM legs ORDER BY id");
    load_file(&server, &file, "(replace, strict)");
    assert_eq!(server.rows("SELECT id, revision FROM legs ORDER BY id"), before);
}

#[test]
fn variations_skip_multiples_of_100_until_they_run_out() {
    let server = with_airports();
    server.rows(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
             departure_time, arrival_time)
         SELECT 'RB', 1, date '2026-01-01' + n, 'FRA', 'MUC',
             timestamptz '2026-01-01 01:00Z' + n * interval '1440 minutes',
             timestamptz '2026-01-01 02:00Z' + n * interval '1441 minutes'
         FROM generate_series(0, 990) n",
    );

    let fitting = server.psql("COPY ssim TO STDOUT WHERE day_of_origin > '2026-01-01';");
    assert_eq!(fields(&fitting.out, '2', 1, 2).len(), 1);
    assert!(!fields(&fitting.out, '3', 10, 11).contains(&"00"));
    assert!(!fitting.err.contains("WARNING") && !fitting.err.contains("STRICT"), "{}", fitting.err);

    let all = server.psql("COPY ssim TO STDOUT;");
    assert!(all.out.is_empty() && all.err.contains("could not write 991 legs"), "{all:?}");
    assert!(all.err.contains("RB1/01JAN26 FRA-MUC: its flight has more than 990"), "{}", all.err);
    let condition = all.err.split_once("add: ").unwrap().1.lines().next().unwrap();
    assert_eq!(server.rows(&format!("SELECT count(*) FROM legs {condition}")), "0");
    assert_eq!(server.rows("SELECT max(itinerary_variation) FROM flight_series"), "1");
}

#[test]
fn no_day_of_origin_is_in_two_periods() {
    let server = with_flight();
    apply(&server, "SSM|NEW|RB200|05NOV26 13NOV26 45|C 320 Y|FRA1200 LHR1300");

    let file = copy_out(&server, "COPY ssim TO STDOUT WHERE service_type = 'J'");
    let periods =
        ["02NOV2604NOV26", "05NOV2606NOV26", "07NOV2611NOV26", "12NOV2613NOV26", "14NOV2629NOV26"];
    assert_eq!(fields(&file, '2', 15, 28), periods);
    assert_eq!(fields(&file, '2', 109, 168), ["", "INCOMPLETE", "", "INCOMPLETE", ""]);

    let before = schedule(&server);
    load_file(&server, &file, "(replace, strict)");
    assert_eq!(schedule(&server), before);
}

#[test]
fn no_fortnightly_record_depends_on_the_start_of_the_week() {
    let server = with_airports();
    // A Friday and a Monday; a weekend whose second legs depart a day later; a Monday that is a Sunday in UTC.
    for (flight, days, legs) in [
        (1, "6, 9, 20, 23", "FRA0800 MUC0900"),
        (2, "7, 8, 21, 22", "FRA2200 MUC2300|MUC0600/1 FCO0730/1"),
        (3, "2, 3, 16, 17", "FRA0030 MUC0130"),
    ] {
        apply(&server, &format!("SSM|LT|NEW|RB00{flight}|02NOV26 29NOV26 1234567|J 320 Y|{legs}"));
        server.rows(&format!(
            "DELETE FROM legs WHERE flight_number = {flight}
             AND extract(day FROM day_of_origin) NOT IN ({days})"
        ));
    }

    for mode in ["local", "utc"] {
        let file = copy_out(&server, &format!("COPY ssim TO STDOUT (TIME_MODE {mode})"));
        assert_eq!(fields(&file, '3', 36, 36), ["2"; 8]);
        assert!(fields(&file, '3', 29, 35).iter().all(|days| days.len() == 1), "{file}");
    }
}

#[test]
fn options_set_the_status_and_e_ticketing() {
    let server = with_flight();
    for (options, status, e_ticketing) in [
        ("", "P", ""),
        ("(STATUS confirmed, E_TICKETING)", "C", "ET"),
        ("(STATUS planned, E_TICKETING false)", "P", "EN"),
    ] {
        let file = copy_out(&server, &format!("COPY ssim TO STDOUT {options}"));
        assert_eq!(fields(&file, '2', 72, 72), [status]);
        assert_eq!(fields(&file, '2', 189, 190), [e_ticketing]);
    }
}
