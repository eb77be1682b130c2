//! Tests of the console's CSV files and Excel workbooks, through HTTP.

use std::fs;
use std::path::Path;
use std::process::Command;

use rotabase_tests::http::{self, Answer};
use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::{CLOSE, Client, FORM, asked, empty, post};

/// Rotation names that a spreadsheet or an XML parser would change.
const NAMES: [&str; 12] = [
    "=1+1",
    "+49",
    "-x",
    "@SUM(A1)",
    "'=1+1",
    "'tis",
    "007",
    "3-4",
    "\t=1",
    " Äthiopien ",
    "a,\"b\"\r\n<c>;",
    "_x000D_",
];

/// Two carriers, an unnamed rotation, a duplicate name, an unassigned leg and one ground time violation.
const SCHEDULE: &str = "
    INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('FRA', '45 minutes', 'Europe/Berlin'),
        ('YYT', '26 hours', 'America/St_Johns'), ('MUC', '90 seconds', NULL);
    INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time) VALUES ('D-RBAA', '320', '30 minutes'), ('007', '7E7', '0');
    INSERT INTO rotations (name) VALUES ('Atlantic'), (NULL), ('Twin'), ('Twin');
    INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-RBAA', id FROM rotations;
    INSERT INTO legs (rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time, aircraft_type, is_pinned)
        SELECT (SELECT id FROM rotations WHERE name = rotation), carrier, number, suffix, day::date, origin, destination,
            std::timestamptz, sta::timestamptz, '320', number = 2
        FROM (VALUES ('Atlantic', 'RB', 1, '', '2026-11-02', 'FRA', 'YYT', '2026-11-02 07:00Z', '2026-11-02 13:00Z'),
            ('Atlantic', 'RB', 2, 'A', '2026-11-02', 'YYT', 'FRA', '2026-11-02 23:55Z', '2026-11-03 05:00Z'),
            (NULL, 'RB', 1, '', '2026-11-09', 'FRA', 'YYT', '2026-11-09 07:00Z', '2026-11-09 13:00Z'),
            (NULL, 'X1', 3, '', '2026-11-02', 'MUC', 'FRA', '2026-11-02 00:00Z', '2026-11-02 01:00Z'))
            AS leg (rotation, carrier, number, suffix, day, origin, destination, std, sta);";

/// Returns every stored value that a workbook must preserve.
pub(super) fn contents(server: &Server) -> String {
    asked(
        server,
        "SELECT to_jsonb(t) - 'version' FROM airports t ORDER BY code;
         SELECT to_jsonb(t) - 'version' - 'rotation_id' - 'revision' FROM airplanes t ORDER BY registration;
         SELECT to_jsonb(t) - 'version' FROM rotations t ORDER BY id;
         SELECT to_jsonb(t) - 'version' FROM legs t ORDER BY id;
         SELECT * FROM airplane_rotations ORDER BY 1, 2",
    )
}

fn filled() -> (Server, Client) {
    let (server, client) = empty();
    server.psql(SCHEDULE).expect_success();
    for name in NAMES {
        let insert = serde_json::json!({ "sql": "INSERT INTO rotations (name) VALUES ($1)", "parameters": [name] });
        assert_eq!(client.post("/api/sql", &insert).status, 200);
    }
    (server, client)
}

pub(super) fn upload(client: &Client, query: &str, file: &[u8]) -> Answer {
    upload_without_update(client, &format!("update=true&{query}"), file)
}

pub(super) fn upload_without_update(client: &Client, query: &str, file: &[u8]) -> Answer {
    let headers = [("Cookie", client.cookie.as_str()), ("Sec-Fetch-Site", "same-origin"), CLOSE];
    http::ask(client.port, "POST", &format!("/api/load?format=auto&{query}"), &headers, file)
}

pub(super) fn import(client: &Client, file: &[u8]) {
    let answer = upload(client, "", file);
    assert_eq!(answer.status, 200, "{}", answer.body);
}

pub(super) fn export(client: &Client, file: &str) -> Answer {
    let answer = client.get(&format!("/data/export/{file}"));
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer
}

pub(super) fn assert_rejected(answer: &Answer, sqlstate: &str, text: &str) {
    assert_eq!(answer.json()["sqlstate"], sqlstate, "{}", answer.body);
    let message = answer.json()["message"].to_string().replace("\\\"", "\"");
    assert!(message.contains(text), "{}", answer.body);
}

/// Unpacks a workbook, lets `edit` change its `xl` directory, and packs it again.
pub(super) fn edited(workbook: &[u8], edit: impl FnOnce(&Path)) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let zip = |arguments: &[&str]| {
        let mut command = Command::new(tool::python());
        tool::run(command.current_dir(&directory).args(["-m", "zipfile"]).args(arguments), "")
            .expect_success();
    };
    fs::write(directory.path().join("old.xlsx"), workbook).unwrap();
    zip(&["-e", "old.xlsx", "."]);
    edit(&directory.path().join("xl"));
    zip(&["-c", "new.xlsx", "[Content_Types].xml", "_rels", "docProps", "xl"]);
    fs::read(directory.path().join("new.xlsx")).unwrap()
}

/// Returns the XML of a workbook's first sheet.
pub(super) fn first_sheet(workbook: &[u8]) -> String {
    let mut sheet = String::new();
    edited(workbook, |xl| sheet = fs::read_to_string(xl.join("worksheets/sheet1.xml")).unwrap());
    sheet
}

pub(super) fn replace(file: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(old), "{old} is not in {text}");
    fs::write(file, text.replace(old, new)).unwrap();
}

#[test]
#[ignore = "slow"]
fn full_workbook_imports_again_as_one_change() {
    let (source, client) = filled();
    for time_mode in ["utc", "local"] {
        let workbook = export(&client, &format!("schedule.xlsx?time_mode={time_mode}")).bytes;
        let (target, importer) = empty();
        assert_eq!(upload(&importer, "preview=true", &workbook).status, 200);
        assert_eq!(asked(&target, "SELECT count(*) FROM changes"), "0");
        for _ in 0..2 {
            import(&importer, &workbook);
            assert_eq!(contents(&target), contents(&source), "{time_mode}");
            assert_eq!(asked(&target, "SELECT count(*) FROM changes"), "1");
        }
    }
}

#[test]
fn workbook_has_no_formulas_and_protects_later_changes() {
    let (server, client) = filled();
    let before = asked(&server, "SELECT minimum_ground_time FROM airports ORDER BY code");
    let workbook = edited(&export(&client, "schedule.xlsx").bytes, |xl| {
        let rotations = fs::read_to_string(xl.join("worksheets/sheet2.xml")).unwrap();
        assert!(rotations.contains("<t>=1+1</t>") && !rotations.contains("<f>"), "{rotations}");
    });
    asked(&server, "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA'");
    assert_rejected(&upload(&client, "", &workbook), "40001", "sheet \"Airports\"");
    assert_eq!(upload(&client, "overwrite=true", &workbook).status, 200);
    assert_eq!(asked(&server, "SELECT minimum_ground_time FROM airports ORDER BY code"), before);
}

#[test]
#[ignore = "slow"]
fn bad_workbooks_store_nothing() {
    let (_source, client) = filled();
    let workbook = export(&client, "schedule.xlsx").bytes;
    let (target, importer) = empty();
    // The legs are imported after the airports and the fleet.
    let bad_leg = edited(&workbook, |xl| {
        replace(&xl.join("worksheets/sheet1.xml"), "<t>MUC</t>", "<t>Munich</t>");
    });
    let answer = upload(&importer, "", &bad_leg);
    assert_eq!(answer.status, 400, "{}", answer.body);
    assert!(
        answer.body.contains("sheet \\\"Legs\\\"") && answer.body.contains("Munich"),
        "{}",
        answer.body
    );
    let huge_cell = edited(&workbook, |xl| {
        replace(
            &xl.join("worksheets/sheet5.xml"),
            "<t>FRA</t>",
            &format!("<t>{}</t>", "x".repeat(2 << 20)),
        );
    });
    assert_rejected(&upload(&importer, "", &huge_cell), "54000", "a cell of more than 1 MiB");
    assert_rejected(
        &upload(&importer, "", &workbook[..workbook.len() / 2]),
        "22P04",
        "not a readable Excel",
    );
    let inflated = edited(&workbook, |xl| {
        fs::File::create(xl.join("sharedStrings.xml")).unwrap().set_len(129 << 20).unwrap();
    });
    assert_rejected(&upload(&importer, "", &inflated), "54000", "too large after decompression");
    assert_eq!(asked(&target, "SELECT count(*) FROM changes"), "0");
}

#[test]
fn csv_downloads_keep_text_and_import_unchanged() {
    let (source, client) = filled();
    let (target, importer) = empty();
    for table in ["airports", "rotations", "legs", "airplanes", "airplane_rotations"] {
        import(&importer, &export(&client, &format!("{table}.csv?time_mode=local")).bytes);
    }
    assert_eq!(contents(&target), contents(&source));
    let rotations = client.get("/api/unload?format=csv&table=rotations").body;
    for field in
        [",'=1+1,", ",'+49,", ",'@SUM(A1),", ",''=1+1,", ",'tis,", ",'007,", ",'3-4,", ",Twin,"]
    {
        assert!(rotations.contains(field), "{field} is not in {rotations}");
    }
    let query = "SELECT name AS \"=a\", -1 AS n, date '2026-11-02' AS d, '' AS e, NULL AS f FROM rotations WHERE name LIKE '=%'";
    let form = format!("give=csv&sql={}", query.replace('%', "%25").replace('=', "%3D"));
    let download = post(client.port, "/sql", &[("Cookie", &client.cookie), FORM], &form);
    assert_eq!(download.body, "'=a,n,d,e,f\n'=1+1,-1,2026-11-02,\"\",\n");
    assert_eq!(
        asked(&source, &format!("COPY ({query}) TO STDOUT (FORMAT csv)")),
        "=1+1,-1,2026-11-02,\"\","
    );
}

#[test]
fn exports_are_filtered_by_carrier_and_period() {
    let (_server, client) = filled();
    let lines = |file: &str| -> Vec<String> {
        export(&client, file).body.lines().skip(1).map(str::to_owned).collect()
    };
    for (query, legs) in [
        ("", 4),
        ("carrier=rb", 3),
        ("from=2026-11-03", 1),
        ("carrier=RB&to=2026-11-02", 2),
        ("carrier=%27", 0),
    ] {
        assert_eq!(lines(&format!("legs.csv?{query}")).len(), legs, "{query}");
    }
    let local = lines("legs.csv?to=2026-11-02&carrier=RB&time_mode=local");
    assert!(local[0].contains("2026-11-02 08:00:00+01:00,2026-11-02 09:30:00-03:30"), "{local:?}");
    let violations = lines("violations.csv?carrier=RB");
    assert!(
        violations.len() == 1 && violations[0].starts_with("ground_time,RB,1,"),
        "{violations:?}"
    );
    assert_eq!(lines("violations.csv?carrier=X1"), [""; 0]);
    assert_eq!(client.get("/data/export/legs.csv?from=2026-11-03&to=2026-11-02").status, 400);
    assert_eq!(client.get("/data/export/legs.csv?from=tomorrow").status, 400);
    for (file, legs) in [
        ("schedule.xlsx?carrier=RB&to=2026-11-02", "2|1"),
        ("schedule.ssim?from=2026-11-03", "1|0"),
    ] {
        let (target, importer) = empty();
        import(&importer, &export(&client, file).bytes);
        assert_eq!(
            asked(&target, "SELECT count(*), (SELECT count(*) FROM rotations) FROM legs"),
            legs,
            "{file}"
        );
    }
}

#[test]
fn headings_of_the_table_pages_are_accepted() {
    let (server, client) = empty();
    for (table, values) in [
        ("airports", &["FRA", "45", "Europe/Berlin"][..]),
        ("airplanes", &["D-RBAA", "320", "1:05"]),
        ("rotations", &["Asia 1"]),
        ("airplane_rotations", &["D-RBAA", "Asia 1"]),
    ] {
        let page = client.get(&format!("/data/{table}")).body;
        let head =
            page.split_once("<thead>").and_then(|(_, rest)| rest.split_once("</thead>")).unwrap().0;
        let text = |cell: &str| -> String {
            cell.split('<').filter_map(|it| Some(it.split_once('>')?.1)).collect()
        };
        let mut headings: Vec<String> = head.split("</th>").map(text).collect();
        headings.retain(|it| !it.is_empty() && it != "Actions");
        let row: Vec<&str> =
            (0..headings.len()).map(|at| values.get(at).copied().unwrap_or_default()).collect();
        import(&client, format!("{}\r\n{}\r\n", headings.join("\t"), row.join("\t")).as_bytes());
    }
    let stored = "SELECT * FROM (SELECT minimum_ground_time, time_zone FROM airports) a,
        (SELECT aircraft_type, minimum_ground_time FROM airplanes) b, (SELECT rotation FROM airplane_rotations) c";
    assert_eq!(asked(&server, stored), "00:45:00|Europe/Berlin|320|01:05:00|Asia 1");
}

#[test]
fn routes_take_every_encoding_of_copy_and_guess_none() {
    let (server, client) = empty();
    let file = b"Rotation\n\xa3\xf3d\xbc\n";
    for (query, state) in [("", "22021"), ("encoding=klingon", "22023")] {
        let answer = upload(&client, query, file);
        assert!(answer.body.contains(state), "{}", answer.body);
    }
    upload(&client, "encoding=iso-8859-2", file);
    assert_eq!(asked(&server, "SELECT name FROM rotations"), "Łódź");
}

#[test]
fn csv_errors_keep_the_line_numbers_of_the_file() {
    let (server, client) = empty();
    let utf16 = |text: &str| -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
    };
    import(&client, &utf16("Winter 2026\n\nRotation\nÄthiopien\n\n"));
    assert_eq!(asked(&server, "SELECT count(*), min(name) FROM rotations"), "1|Äthiopien");
    let answer =
        upload(&client, "", b"Winter 2026;\n\nAirport;MGT\nFRA;45\n;\nMunich;30\nDEL;soon\n");
    assert!(answer.body.contains("line 6") && answer.body.contains("line 7"), "{}", answer.body);
    let answer = upload(&client, "", b"Airport\nFRA\nMunich\n");
    assert!(answer.body.contains("line 3"), "{}", answer.body);
    for (file, text) in [
        ("Airport;MGT\nFRA;45;x\n", "line 2 has a value in column 3"),
        ("Airport;MGT\nFRA\n", "missing data"),
        ("Airport;MGT\n\"FRA;45\n", "unterminated quoted field in line 2"),
        ("Dear planner,\n", "not recognised"),
    ] {
        assert_rejected(&upload(&client, "", file.as_bytes()), "22P04", text);
    }
    assert_eq!(asked(&server, "SELECT count(*) FROM airports"), "0");
}

#[test]
fn the_csv_of_a_query_ignores_the_semicolons_and_comments_around_it() {
    let (_server, client) = super::empty();
    for (sql, csv) in [
        ("select 1 a; -- done", "a 1"),
        ("/* ; */ ; select ';--' a /* ; */;;", "a \";--\""),
        ("select 1 a -- done", "a 1"),
        ("select '=;' \"-\", '\\.' b, '{;}'::text[] c", "'-,b,c \"'=;\",\"\\.\",\"{;}\""),
    ] {
        let answer = client.submit_form("/sql", &format!("give=csv&sql={sql}")).0;
        assert_eq!(answer.body.split_whitespace().collect::<Vec<_>>().join(" "), csv);
    }
    client.submit_form("/sql", "give=csv&sql=select 1; select 2").shows(&["42601"]);
}
