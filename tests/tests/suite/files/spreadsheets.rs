//! Tests COPY with files as spreadsheets and people write them. Either the right values load, or the error names the
//! cause.

use rotabase_tests::client::copy;
use rotabase_tests::server::Server;

/// The rows that exist before each input is loaded.
const BEFORE: &str = "INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-000000000001', 'R1');
    INSERT INTO airplanes (registration) VALUES ('D-AIZB');
    INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
    VALUES ('LH', 1, '2026-12-01', 'FRA', 'MUC', '2026-12-01 08:00Z', '2026-12-01 09:00Z');";

/// Each COPY target with a header and a row in non-default column order, a query to run afterwards, and its expected
/// result.
const TARGETS: [(&str, &str, &str, &str, &str); 6] = [
    (
        "airports",
        "minimum_ground_time,code",
        "00:45,HAM",
        "SELECT code, minimum_ground_time FROM airports",
        "HAM|00:45:00",
    ),
    (
        "airplanes",
        "aircraft_type,rotation_id,registration",
        "320,00000000-0000-4000-8000-000000000001,D-AIZA",
        "SELECT registration, aircraft_type, right(rotation_id::text, 1) FROM airplanes WHERE registration = 'D-AIZA'",
        "D-AIZA|320|1",
    ),
    (
        "rotations",
        "name,version,id",
        "R2,7,00000000-0000-4000-8000-000000000002",
        "SELECT id, name, version FROM rotations WHERE name = 'R2'",
        "00000000-0000-4000-8000-000000000002|R2|1",
    ),
    (
        "legs",
        "carrier,flight_number,day_of_origin,arrival_airport,departure_airport,departure_time,arrival_time,operating_carrier",
        "LH,2,2026-12-01,MUC,FRA,2026-12-01 08:00Z,2026-12-01 09:00Z,EN",
        "SELECT departure_airport, arrival_airport, operating_carrier FROM legs WHERE flight_number = 2",
        "FRA|MUC|EN",
    ),
    (
        "leg_rotations",
        "day_of_origin,departure_airport,flight_number,carrier,rotation",
        "2026-12-01,FRA,1,LH,R1",
        "SELECT name, legs FROM rotations",
        "R1|1",
    ),
    (
        "airplane_rotations",
        "rotation,registration",
        "R1,D-AIZB",
        "SELECT right(rotation_id::text, 1) FROM airplanes",
        "1",
    ),
];

/// Runs a COPY and a query in a transaction that is rolled back. Returns psql's standard output and standard error.
fn copied(server: &Server, copy: &str, input: &str, question: &str) -> (String, String) {
    let script = format!("BEGIN;\nCOPY {copy};\n{input}\n\\.\n{question};\nROLLBACK;\n");
    let printed = server.psql_with(&["-v", "ON_ERROR_STOP=1", "-qAt"], &script);
    (printed.out.trim_end().to_owned(), printed.err)
}

#[test]
fn header_is_recognised_in_all_common_forms() {
    let server = Server::start();
    server.run(BEFORE);
    for (target, heading, row, question, answer) in TARGETS {
        let quoted = |line: &str| {
            line.split(',').map(|it| format!("\"{it}\"")).collect::<Vec<_>>().join(",")
        };
        let forms = [
            ("csv, header", format!("{heading}\n{row}")),
            ("csv", format!("{heading}\n{row}")),
            ("csv, header", format!("\u{feff}{heading}\r\n{row}\r")),
            ("csv, header", format!("{}\n{row}", heading.to_uppercase())),
            ("csv, header", format!("{}\n{row}", heading.replace(',', "\u{a0}, "))),
            ("csv, header", format!("{}\n{row}", heading.replace('_', " "))),
            ("csv, header", format!("{}\n{row}", heading.replace("rotation,", "rotation_id,"))),
            ("csv, header", format!("\u{feff}{}\n{row}", quoted(heading))),
            (
                "csv, header",
                format!("{heading},,\n{row},,\n{}", ",".repeat(row.matches(',').count() + 2)),
            ),
            ("csv, header, delimiter ';'", format!("{heading}\n{row}").replace(',', ";")),
            ("text, header", format!("{heading}\n{row}").replace(',', "\t")),
        ];
        for (format, input) in forms {
            let copy = format!("{target} FROM STDIN (FORMAT {format})");
            let (out, err) = copied(&server, &copy, &input, question);
            assert_eq!(out, answer, "{copy}\n{input}\n{err}");
        }
        // An unknown header is reported, unless the statement has an explicit column list.
        let first = heading.split(',').next().unwrap();
        let misspelt = format!("{}\n{row}", heading.replacen(first, "foo_bar", 1));
        let copy = format!("{target} FROM STDIN (FORMAT csv, HEADER)");
        let (_, err) = copied(&server, &copy, &misspelt, question);
        assert!(err.contains("header field \"foo_bar\" matches no column"), "{err}");
        if target != "rotations" {
            let listed = format!("{target} ({heading}) FROM STDIN (FORMAT csv, HEADER)");
            assert_eq!(copied(&server, &listed, &misspelt, question).0, answer);
        }
        // The error suggests the right options if the file uses another delimiter.
        let semicolons = format!("{heading}\n{row}").replace(',', ";");
        let (_, err) = copied(&server, &copy, &semicolons, question);
        assert!(err.contains("this looks like a file separated by ;: add DELIMITER ';'"), "{err}");
        let copy = format!("{target} FROM STDIN");
        let (_, err) = copied(&server, &copy, &format!("{heading}\n{row}"), question);
        assert!(err.contains("this looks like a file separated by ,: add FORMAT csv"), "{err}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_reads_utf16_and_legacy_encodings() {
    let server = Server::start();
    let client = server.connect().await;
    let text = "name\nZürich 1\n";
    let units = || text.encode_utf16();
    let utf16 = |mark: &[u8], bytes: Vec<u8>| [mark, &bytes].concat();
    let latin1: Vec<u8> = text.chars().map(|it| u8::try_from(u32::from(it)).unwrap()).collect();
    let cases: [(&str, Vec<u8>, Result<&str, &str>); 6] = [
        ("", utf16(b"\xff\xfe", units().flat_map(u16::to_le_bytes).collect()), Ok("Zürich 1")),
        ("", utf16(b"\xfe\xff", units().flat_map(u16::to_be_bytes).collect()), Ok("Zürich 1")),
        (", ENCODING 'LATIN1'", latin1.clone(), Ok("Zürich 1")),
        (", ENCODING 'WIN1252'", b"name\n5 \x80\n".to_vec(), Ok("5 €")),
        ("", latin1, Err("22021")),
        // psql truncates a UTF-16 file at the first NUL byte.
        ("", b"\xff\xfen".to_vec(), Err("22021")),
    ];
    for (options, input, expected) in cases {
        let sql = format!("COPY rotations FROM STDIN (FORMAT csv, HEADER{options})");
        match (copy(&client, &sql, &input).await, expected) {
            (Ok(rows), Ok(name)) => {
                assert_eq!(rows, 1);
                let deleted = "DELETE FROM rotations RETURNING name";
                let row = client.query_one(deleted, &[]).await.unwrap();
                assert_eq!(row.get::<_, String>(0), name);
            }
            (Err(error), Err(state)) => {
                let error = error.as_db_error().unwrap();
                assert_eq!(error.code().code(), state, "{error:?}");
                assert!(error.hint().is_some(), "{error:?}");
            }
            (found, _) => panic!("{options}: {found:?}"),
        }
    }
}

#[test]
fn reloaded_export_does_not_overwrite_newer_changes() {
    let server = Server::start();
    server.run(BEFORE);
    server.run("INSERT INTO airports VALUES ('FRA', '45 min'), ('MUC', '30 min')");
    let out = server.run("COPY airports TO STDOUT (FORMAT csv, HEADER)");
    let edited = out.trim_end().replace("00:30:00", "00:35:00");
    server.run("UPDATE airports SET minimum_ground_time = '50 min' WHERE code = 'FRA'");
    let copy = "airports FROM STDIN (FORMAT csv, HEADER, ON_CONFLICT update)";
    let airports = "SELECT code, minimum_ground_time, revision FROM airports ORDER BY code";
    let (_, err) = copied(&server, copy, &edited, airports);
    assert!(err.contains("has changed since it was exported"), "{err}");
    assert!(err.contains("revision is 2, but the input has revision 1"), "{err}");
    // Without the `revision` column (the second to last), the file's values overwrite the rows.
    let without = edited.lines().map(|line| line.rsplitn(3, ',').nth(2).unwrap());
    let (out, _) = copied(&server, copy, &without.collect::<Vec<_>>().join("\n"), airports);
    assert_eq!(out, "FRA|00:45:00|3\nMUC|00:35:00|2");

    // Export legs, edit them and load them again.
    let legs = server.run("COPY legs TO STDOUT (FORMAT csv, HEADER)");
    let copy = "legs FROM STDIN (FORMAT csv, HEADER, ON_CONFLICT update)";
    let question = "SELECT count(*), sum(revision), min(service_type) FROM legs";
    let (before, _) = copied(&server, copy, legs.trim_end(), question);
    let count: i64 = before.split('|').next().unwrap().parse().unwrap();
    assert_eq!(before, format!("{count}|{count}|J"), "nothing has changed");
    let (after, _) = copied(&server, copy, &legs.trim_end().replace(",J,", ",C,"), question);
    assert_eq!(after, format!("{count}|{}|C", 2 * count));
}

#[test]
fn rotation_names_match_despite_spaces_and_case() {
    let server = Server::start();
    server.run(BEFORE);
    let question = "SELECT string_agg(name || ' ' || legs, ', ' ORDER BY name) FROM rotations";
    let copy = "leg_rotations FROM STDIN (FORMAT csv)";
    let row = |name: &str| format!("{name},lh ,1,,\u{a0}FRA,2026-12-01");
    for (name, answer) in [
        ("R1", "R1 1"),
        ("r1", "R1 1"),
        ("R\u{a0}1 ", "R1 1"),
        ("R 11", "R 11 1, R1 0"),
        (" new\u{a0}", "R1 0, new 1"),
    ] {
        assert_eq!(copied(&server, copy, &row(name), question).0, answer, "{name}");
    }
    let airplanes = "SELECT rotation_id IS NULL FROM airplanes";
    let assignments = "airplane_rotations (registration, rotation) FROM STDIN (FORMAT csv)";
    let (out, err) = copied(&server, assignments, " d-aizb,r 1", airplanes);
    assert_eq!(out, "f", "{err}");
    // An exact name takes precedence. An inexact name that matches two rotations is an error.
    server.run("INSERT INTO rotations (name) VALUES ('r1')");
    assert_eq!(copied(&server, copy, &row("r1"), question).0, "R1 0, r1 1");
    let (_, err) = copied(&server, copy, &row("R 1"), question);
    assert!(err.contains("rotation name \"R 1\" is ambiguous"), "{err}");
}
