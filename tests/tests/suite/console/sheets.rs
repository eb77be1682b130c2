//! Tests of spreadsheets as planners make them. Every cell is stored, reported as ignored, or refuses the file.

use std::fmt::Write as _;
use std::fs;
use std::process::Command;

use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::files::{assert_rejected, export, import, upload};
use super::{Client, asked, empty};

const LEGS: &str = "SELECT carrier || flight_number || suffix, day_of_origin, to_char(departure_time, 'DD HH24:MI'),
    to_char(arrival_time, 'DD HH24:MI') FROM legs ORDER BY 1, 2";

fn with_airports() -> (Server, Client) {
    let (server, client) = empty();
    import(
        &client,
        b"Airport,Time zone\nFRA,Europe/Berlin\nMUC,Europe/Berlin\nAKL,Pacific/Auckland\n\
             HNL,Pacific/Honolulu",
    );
    (server, client)
}

/// Imports a file whose unlabelled times are in UTC, and returns its notices.
#[track_caller]
fn notices(client: &Client, query: &str, file: impl AsRef<[u8]>) -> String {
    let answer = upload(client, &format!("time_mode=utc&{query}"), file.as_ref());
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()["notices"].to_string().replace("\\\"", "\"")
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

/// Returns the XML of a cell: a formula without a result, an error, a time after `@`, a number, or text.
fn cell(text: &str) -> String {
    match text.split_at_checked(1) {
        None => "<c/>".to_owned(),
        Some(("=", formula)) => format!("<c><f>{formula}</f></c>"),
        Some(("#", _)) => format!("<c t=\"e\"><v>{text}</v></c>"),
        Some(("@", days)) => format!("<c s=\"1\"><v>{days}</v></c>"),
        _ if text.parse::<f64>().is_ok() => format!("<c><v>{text}</v></c>"),
        _ => format!("<c t=\"inlineStr\"><is><t>{text}</t></is></c>"),
    }
}

/// Builds a workbook from the name, the comma-separated rows and the merged ranges of each sheet. A name in
/// parentheses hides the sheet.
pub(super) fn workbook(sheets: &[(&str, &str, &[&str])]) -> Vec<u8> {
    const OFFICE: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, content: String| {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    };
    let (mut list, mut links) = (String::new(), String::new());
    for (at, (name, rows, merged)) in sheets.iter().enumerate() {
        let (state, name) = (
            if name.starts_with('(') { "hidden" } else { "visible" },
            name.trim_matches(['(', ')']),
        );
        write!(list, "<sheet name=\"{name}\" sheetId=\"{at}\" state=\"{state}\" r:id=\"r{at}\"/>")
            .unwrap();
        write!(
            links,
            "<Relationship Id=\"r{at}\" Type=\"{OFFICE}/worksheet\" \
             Target=\"worksheets/sheet{at}.xml\"/>"
        )
        .unwrap();
        let rows = rows
            .lines()
            .map(|row| row.split(',').map(cell).collect::<String>())
            .collect::<Vec<_>>()
            .join("</row><row>");
        let merged = merged
            .iter()
            .map(|it| format!("<mergeCell ref=\"{it}\"/>"))
            .collect::<Vec<_>>()
            .concat();
        let sheet = format!(
            "<worksheet><sheetData><row>{rows}</row></sheetData><mergeCells>{merged}</mergeCells></worksheet>"
        );
        write(&format!("xl/worksheets/sheet{at}.xml"), sheet);
    }
    write(
        "xl/workbook.xml",
        format!("<workbook xmlns:r=\"{OFFICE}\"><sheets>{list}</sheets></workbook>"),
    );
    write("xl/_rels/workbook.xml.rels", format!("<Relationships>{links}</Relationships>"));
    write(
        "xl/styles.xml",
        "<styleSheet><cellXfs><xf numFmtId=\"0\"/><xf numFmtId=\"22\"/></cellXfs></styleSheet>"
            .to_owned(),
    );
    let root = format!(
        "<Relationship Id=\"r\" Type=\"{OFFICE}/officeDocument\" Target=\"xl/workbook.xml\"/>"
    );
    write("_rels/.rels", format!("<Relationships>{root}</Relationships>"));
    let mut zip = Command::new(tool::python());
    tool::run(
        zip.current_dir(&directory).args(["-m", "zipfile", "-c", "new.xlsx", "_rels", "xl"]),
        "",
    )
    .expect_success();
    fs::read(directory.path().join("new.xlsx")).unwrap()
}

#[test]
fn merged_hidden_and_unrelated_parts_of_a_workbook_are_accounted_for() {
    let (server, client) = with_airports();
    let fleet = "Fleet 2026\nReg,Type,MGT,Seats\nD-RBAA,320,0.03125,180\nD-RBAB,,,#N/A\nD-RBAC,321,1h30,200\nTotal,,,380";
    let legs =
        "Flt,Date,From,To,STD (UTC),STA (UTC)\nRB1,46328,FRA,MUC,@46328.41666661,@0.4583333333";
    let calendar = format!("{}\n#REF!", ["Day"; 365].join(","));
    let file = workbook(&[
        ("Aircraft", fleet, &["A1:D1", "B3:B4", "C3:C4"]),
        ("(Last year)", "Reg,Type\nD-RBAA,319", &[]),
        ("Calendar", &calendar, &[]),
        ("Winter", legs, &[]),
    ]);
    assert_contains(
        &notices(&client, "", &file),
        &[
            "\"Last year\" is skipped, because it is hidden",
            "\"Calendar\" is skipped",
            "column D \"Seats\"",
            "line 6 (total)",
            "line 1 (title)",
        ],
    );
    let stored =
        "SELECT registration, aircraft_type, minimum_ground_time FROM airplanes ORDER BY 1";
    assert_eq!(
        asked(&server, stored),
        "D-RBAA|320|00:45:00\nD-RBAB|320|00:45:00\nD-RBAC|321|01:30:00"
    );
    assert_eq!(
        asked(&server, "SELECT departure_time, arrival_time FROM legs"),
        "2026-11-02 10:00:00+00|2026-11-02 11:00:00+00"
    );

    let bad_legs =
        format!("{legs}\nRB2,46328,FRA,MUC,soon,11:00\nRB3,46328,FRA,Munich,10:00,11:00");
    let answer = upload(
        &client,
        "",
        &workbook(&[
            ("Fleet", "Reg,Type\nD-RBAA,=A1\nD-RBAD,320", &[]),
            ("Winter", &bad_legs, &[]),
        ]),
    );
    assert_rejected(
        &answer,
        "22P04",
        "sheet \"Fleet\": cell B2 (Type) has a formula without a stored result",
    );
    assert_contains(&answer.body, &["cell E3 (STD (UTC))", "cell D4 (To)", "Munich"]);
    assert_eq!(asked(&server, "SELECT count(*) FROM airplanes"), "3");
}

#[test]
fn clock_times_are_read_in_utc_or_in_the_zones_of_the_airports() {
    let (server, client) = with_airports();
    asked(&server, "ALTER ROLE rotabase SET TimeZone = 'Asia/Tokyo'");
    notices(
        &client,
        "",
        "Flight;Date;Dep;STD;Arr;STA\nX1100;02.11.2026;FRA;2330;MUC;0:40\nX1 100A;13.11.2026;MUC;8:00;FRA;9:00",
    );
    notices(
        &client,
        "carrier=X2",
        "Flt,Date,From,To,Dep (LT),Arr (LT)\n145.0,2026-11-02,AKL,HNL,07:00,17:00\n146,2026-10-24,FRA,MUC,23:30,03:30",
    );
    notices(
        &client,
        "",
        "Carrier,Flight,From,To,STD,STA\nX3,1,FRA,MUC,2026-11-02 08:00,2026-11-02 09:00",
    );
    let copied = "Carrier,Flight,Date,From,To,STD (local),STA (local),Departure UTC offset (min),Arrival UTC offset (min)
        X4,1,2026-10-27,FRA,MUC,2026-10-27 08:00,2026-10-27 09:00,120,120";
    let asked_offsets = upload(&client, "", copied.as_bytes());
    assert_rejected(&asked_offsets, "22P04", "the offset 120 contradicts the time zone of FRA");
    notices(&client, "mapping={%220.7%22:%22%22,%220.8%22:%22%22}", copied);
    asked(&server, "ALTER ROLE rotabase RESET TimeZone");
    let expected = "X1100|2026-11-03|02 23:30|03 00:40\nX1100A|2026-11-13|13 08:00|13 09:00\nX2145|2026-11-02|01 18:00|02 03:00
X2146|2026-10-24|24 21:30|25 02:30\nX31|2026-11-02|02 08:00|02 09:00\nX41|2026-10-27|27 07:00|27 08:00";
    assert_eq!(asked(&server, LEGS), expected);
    assert_eq!(asked(&server, "SELECT departure_utc_offset FROM legs WHERE carrier = 'X4'"), "60");

    let file = b"Flight,Date,From,To,STD,STA\nX5 1,02/12/2026,XXA,FRA,08:00,10:00";
    assert_rejected(
        &upload(&client, "", file),
        "22007",
        "can begin with the day or with the month",
    );
    assert_rejected(
        &upload(&client, "date_order=dmy&time_mode=local", file),
        "22007",
        "airport has no time zone: XXA",
    );
    notices(&client, "date_order=mdy", file);
    assert_eq!(asked(&server, "SELECT day_of_origin FROM legs WHERE carrier = 'X5'"), "2026-02-12");
}

#[test]
fn registrations_and_rotations_beside_legs_assign_them_and_reimports_update() {
    let (server, client) = with_airports();
    let file = |first: &str, second: &str| {
        format!(
            "Flight,Date,From,To,STD,STA,Reg,Rotation\nRB1,2026-11-02,FRA,MUC,{first}\nRB2,2026-11-02,MUC,FRA,{second}\n"
        )
    };
    let assigned = "SELECT string_agg(flight_number || ' ' || r.name || ' ' || coalesce(a.registration, '-'), ', ' ORDER BY flight_number)
        FROM legs l JOIN rotations r ON r.id = l.rotation_id LEFT JOIN airplane_rotations a ON a.rotation_id = r.id";
    let first = file("08:00,09:00,D-RBAA,", "10:00,11:00,drbaa,");
    assert_contains(&notices(&client, "", &first), &["new airplanes: D-RBAA"]);
    notices(&client, "", &first);
    assert_eq!(
        asked(&server, &format!("{assigned}; SELECT count(*) FROM changes")),
        "1 D-RBAA D-RBAA, 2 D-RBAA D-RBAA\n2"
    );
    // The new time fits only the new airplane.
    notices(&client, "", file("10:00,11:00,D-RBAB,Early", "10:00,11:00,D-RBAA,"));
    assert_eq!(asked(&server, assigned), "1 Early D-RBAB, 2 D-RBAA D-RBAA");
    notices(&client, "", file("10:00,11:00,D-RBAC,early", "10:00,11:00,,Late"));
    assert_eq!(asked(&server, assigned), "1 Early D-RBAC, 2 Late -");
    let torn = file("08:00,09:00,D-RBAA,Early", "10:00,11:00,D-RBAB,Early");
    assert_rejected(
        &upload(&client, "time_mode=utc", torn.as_bytes()),
        "22P02",
        "has another airplane",
    );
}

#[test]
fn timetable_expands_into_legs_and_is_exported_again() {
    let (server, client) = with_airports();
    let timetable = "Flight,From,To,Days,Origin,Dest,STD LT,STA LT,Type
        RB1,19OCT26,01NOV26,1.3....,FRA,MUC,23:30,00:40,320
        RB2,02/11/2026,15/11/2026,Mon,AKL,HNL,0700,1700,789";
    notices(&client, "", timetable);
    notices(
        &client,
        "",
        "Flight,Period,Mon,Tue,From,To,STD,STA,Every n weeks\nRB3,02NOV26-29NOV26,,X,MUC,FRA,06:00,07:00,2",
    );
    let expected = "RB1|2026-10-19|19 21:30|19 22:40\nRB1|2026-10-21|21 21:30|21 22:40\nRB1|2026-10-26|26 22:30|26 23:40
RB1|2026-10-28|28 22:30|28 23:40\nRB2|2026-11-02|01 18:00|02 03:00\nRB2|2026-11-09|08 18:00|09 03:00
RB3|2026-11-03|03 06:00|03 07:00\nRB3|2026-11-17|17 06:00|17 07:00";
    assert_eq!(asked(&server, LEGS), expected);
    for file in [
        "timetable.xlsx?time_mode=utc",
        "timetable.xlsx?time_mode=local",
        "timetable.csv?time_mode=utc&carrier=RB",
        "timetable.csv?time_mode=local",
    ] {
        let (partner, importer) = empty();
        import(&importer, &export(&client, file).bytes);
        assert_eq!(asked(&partner, LEGS), expected, "{file}");
    }
    assert_eq!(export(&client, "timetable.csv?from=2026-11-10").body.lines().count(), 2);
    let answer = upload(&client, "", timetable.replace("789", "Boeing").as_bytes());
    assert!(answer.body.contains("line 3") && !answer.body.contains("line 6"), "{}", answer.body);
}

#[test]
fn changing_any_cell_changes_the_result_or_a_notice_names_it() {
    const ROWS: [[&str; 2]; 12] = [
        ["Flight", "RB1|RB2|RB1A|ZZ1"],
        ["Date", "2026-11-02|2026-11-03|2026-11-02 10:00"],
        ["From", "FRA|MUC"],
        ["To", "AKL|HNL"],
        ["STD (local)", "08:00|08:01|08:00-1"],
        ["STA (local)", "23:00|22:00|23:00+1"],
        ["Departure UTC offset (min)", "60|120"],
        ["Type", "320|321"],
        ["Reg", "D-RBAA|D-RBAB"],
        ["Rotation", "One|Two"],
        ["Seats", "|180"],
        ["Aircraft (read-only)", "|D-RBAB"],
    ];
    let (server, client) = with_airports();
    let effect = |changed: usize, variant: usize| {
        let value = |(at, [_, values]): (usize, &[&'static str; 2])| {
            values.split('|').nth(if at == changed { variant } else { 0 })
        };
        let row: Vec<&str> = ROWS.iter().enumerate().map(value).collect::<Option<_>>()?;
        let answer = upload(
            &client,
            "",
            format!("{}\n{}", ROWS.map(|it| it[0]).join(","), row.join(",")).as_bytes(),
        );
        let stored = asked(
            &server,
            "SELECT to_jsonb(l) - 'id' - 'rotation_id' FROM legs l; SELECT registration, rotation FROM airplane_rotations",
        );
        asked(&server, "DELETE FROM legs; DELETE FROM airplanes; DELETE FROM rotations");
        Some((stored, answer.body))
    };
    let without_versions = |(stored, body): (String, String)| {
        (stored.split(", ").filter(|it| !it.contains("version")).collect::<String>(), body)
    };
    let original = without_versions(effect(0, 0).unwrap());
    assert!(original.0.contains("D-RBAA|One"), "{original:?}");
    assert_eq!(without_versions(effect(0, 0).unwrap()), original);
    for (changed, column) in ROWS.iter().enumerate() {
        for found in (1..).map_while(|variant| effect(changed, variant)) {
            assert_ne!(without_versions(found), original, "{column:?}");
        }
    }
}

#[test]
fn through_flights_keep_their_day_and_concurrent_imports_add_them_once() {
    let (server, client) = with_airports();
    let file = "Flight,Date (UTC),From,To,STD,STA,Remark
        RB1,2026-11-20,FRA,MUC,2200L,2300L,30\" pitch
        RB2,2026-11-20,MUC,FRA,00:30 LT,00:30Z,
        RB1,2026-11-21,MUC,AKL,00:30,17:00,31\" pitch
        Total,Total,Total,Total,Total,3,";
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| notices(&client, "", file));
        }
    });
    let stored = "SELECT flight_number, leg_sequence, day_of_origin, to_char(departure_time, 'DD HH24:MI') FROM legs ORDER BY 1, 2";
    let expected = "1|1|2026-11-20|20 21:00\n1|2|2026-11-20|21 00:30\n2|1|2026-11-21|20 23:30";
    assert_eq!(asked(&server, stored), expected);
    notices(
        &client,
        "",
        "Flight,Day of origin,From,To,STD,STA\nRB1,2026-11-20,MUC,AKL,2026-11-21 0030,2026-11-21 1705",
    );
    assert_eq!(asked(&server, stored), expected);
    let next_day =
        notices(&client, "", "Flight,Date,From,To,STD,STA\nRB2,2026-11-21,MUC,FRA,22:00,23:00");
    assert_contains(&next_day, &["moved by more than 12 hours"]);
}

const ICAO_LEGS: &str = "Flight,Date,From,To,STD (UTC),STA (UTC),Type,Reg\nRB1,2026-11-02,FRA,MUC,08:00,09:00,A320,D-RBAA";

#[test]
fn a_sheet_with_an_uncertain_table_is_a_question() {
    let (_server, client) = with_airports();
    let checks =
        "No,Reg,Type,Start,End,Remark\n1,D-RBAA,320,2026-11-03 08:00Z,2026-11-03 18:00Z,H2";
    for (rows, table) in [
        ("Airline,Reg,Type\nRB,D-RBAA,320\nRB,D-RBAA,320".to_owned(), "Fleet"),
        (checks.to_owned(), "Maintenance"),
        (checks.replace("Remark", "Lessor check"), "Maintenance"),
        (
            checks.replace("Remark", "Hangar").replace("2026-11-03 18", "2036-11-03 18"),
            "Maintenance",
        ),
    ] {
        let file = workbook(&[("Winter", ICAO_LEGS, &[]), ("Other", &rows, &[])]);
        let answer = upload(&client, "", &file);
        assert_rejected(&answer, "22P04", "is not certain");
        assert_contains(&answer.body, &[&format!("as {table}"), "Skip the sheet"]);
    }
}

#[test]
fn the_types_of_all_sheets_are_translated() {
    let (server, client) = with_airports();
    let file = workbook(&[("Winter", ICAO_LEGS, &[]), ("Fleet", "Reg,Type\nD-RBAA,A320", &[])]);
    notices(&client, "", file);
    let types = "SELECT aircraft_type FROM legs UNION SELECT aircraft_type FROM airplanes";
    assert_eq!(asked(&server, types), "320");
}
