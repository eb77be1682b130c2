//! Tests of the Reports page.

use super::asked;
use super::forms::shuttle;

/// A second 320 is needed on 3 November: the open RB200 departs during the ground time after RB100.
const EXTRA: &str =
    "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, aircraft_type)
    VALUES ('RB', 200, '2026-11-03', 'MUC', 'HAM', '2026-11-03 07:30Z', '2026-11-03 07:55Z', '320'),
        ('RB', 201, '2026-11-03', 'HAM', 'MUC', '2026-11-03 22:00Z', '2026-11-03 23:20Z', '320')";

#[test]
fn reports_count_hours_aircraft_and_movements() {
    let (server, client) = shuttle();
    asked(&server, EXTRA);
    client.open("/reports").shows(&["D-AAAA 320 28 14 28.00 2.00", "D-BBBB 359 0 0 0.00"]);
    client.open("/reports?from=2026-11-14").shows(&["D-AAAA 320 4 2 4.00 2.00"]);
    client
        .open("/reports?report=fleet&from=2026-11-02&to=2026-11-03")
        .shows(&["Mon 2 Nov 2026 320 2 1 1 0", "Tue 3 Nov 2026 320 4 2 1 2"])
        .lacks("4 Nov");
    // RB201 arrives after the local midnight.
    client
        .open("/reports?report=station&station=muc&from=2026-11-04&to=2026-11-04")
        .shows(&[
            "00:20 Arrival RB201 HAM 320 Wed 4 Nov 2026 08:00 Arrival RB100 FRA 320 D-AAAA",
            "09:00 Departure RB101 FRA",
        ])
        .lacks("RB200");
    client.open("/reports?report=station&station=%27").shows(&["The report has no rows."]);
    for format in ["", "xlsx"] {
        let page = client.open(&format!("/reports?from=2026-11-04&to=2026-11-03&format={format}"));
        let form = page.shows(&["the period ends before it begins"]).submission("Show", "").1;
        assert!(form.contains("from=2026-11-04") && form.contains("to=2026-11-03"), "{form}");
    }
    client.open("/reports?report=other").shows(&["there is no report"]);
}

#[test]
fn each_report_downloads_as_a_workbook() {
    let (_server, client) = shuttle();
    for (report, rows, cell) in
        [("utilisation", 3, "<v>28</v>"), ("fleet", 2, "<v>28</v>"), ("station", 29, "Departure")]
    {
        let file = client.get(&format!("/reports?report={report}&format=xlsx"));
        assert!(file.header("content-disposition").unwrap().contains(&format!("{report}.xlsx")));
        let sheet = super::files::first_sheet(&file.bytes);
        assert!(sheet.contains(cell), "{sheet}");
        assert_eq!(sheet.matches("<row ").count(), rows, "{sheet}");
    }
}

#[test]
fn each_arrival_has_its_next_departure() {
    const DAY: &str = "/reports?report=station&from=2026-11-04&to=2026-11-04&station=";
    let (server, client) = shuttle();
    asked(&server, "DELETE FROM legs WHERE day_of_origin = '2026-11-05'");
    let open = |station: &str| client.open(&format!("{DAY}{station}"));
    open("MUC")
        .shows(&["RB100 FRA 320 D-AAAA RB101 FRA Wed 4 Nov 2026 09:00 1:00"])
        .lacks("Night stop");
    open("FRA").shows(&["RB101 MUC 320 D-AAAA RB100 MUC Fri 6 Nov 2026 07:00 45:00 Night stop"]);

    asked(&server, "DELETE FROM legs WHERE day_of_origin = '2026-11-06' AND flight_number = 100");
    open("FRA").shows(&["RB101 FRA Fri 6 Nov 2026 09:00 Next leg departs MUC"]);
}
