//! Tests that COPY output can be loaded again, and that COPY options behave as in PostgreSQL 15.

use std::fmt::Write as _;

use futures::SinkExt as _;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::schedule;
use rotabase_tests::server::Server;

const SCHEMA: &str = include_str!("../../../slt/postgres/schema.sql");
const TABLES: [&str; 4] = ["airports", "rotations", "airplanes", "legs"];

const MORE: &str = "INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-0000000000ff', E'a\"b,c\\nd\\\\e\tf''g;h');
    INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-0000000000fe', ''), ('00000000-0000-4000-8000-0000000000fd', NULL),
    ('00000000-0000-4000-8000-0000000000fc', 'NIX'), ('00000000-0000-4000-8000-0000000000fb', E'\\\\.');
    INSERT INTO airplanes (registration, aircraft_type, rotation_id) VALUES ('D-AIZA', '320', '00000000-0000-4000-8000-0000000000ff'), ('D-AIZB', NULL, NULL);
    INSERT INTO legs (carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time,
        departure_utc_offset, arrival_utc_offset)
    VALUES ('RB', 901, 'A', '2026-03-28', 'AKL', 'SYD', '2026-03-27 18:00Z', '2026-03-27 21:40Z', 780, 660);";

/// Dumps a table without its bookkeeping columns, such as `version`.
fn shown(server: &Server, table: &str) -> String {
    let columns = match table {
        "airports" => "code, minimum_ground_time",
        "rotations" => "id, name, legs, first_departure, last_arrival",
        "airplanes" => "registration, aircraft_type, minimum_ground_time, rotation_id",
        _ => {
            "id, rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport, \
              departure_time, arrival_time, leg_sequence, itinerary_variation, service_type, aircraft_type"
        }
    };
    server.run(&format!("SELECT {columns} FROM {table} ORDER BY 1"))
}

#[test]
#[ignore = "slow"]
fn tables_round_trip_through_copy() {
    let server = Server::start();
    server.run(&schedule::insert_script(3, 5, 2));
    server.run(MORE);
    let directory = tempfile::tempdir().unwrap();
    for options in [
        "format text",
        "format text, delimiter '|', null 'nothing', header",
        "format csv",
        "format csv, header",
        "format csv, header match, force_quote *",
        "format csv, delimiter ';', quote '''', escape '\\', null 'NIX'",
        "format csv, encoding 'LATIN1'",
        "format binary",
    ] {
        let loaded = Server::start();
        // HEADER MATCH is valid only in COPY FROM.
        let out = options.replace("header match", "header");
        let into = options.replace(", force_quote *", "");
        for table in TABLES {
            let file = directory.path().join(table);
            let file = file.display();
            server.run(&format!("\\copy {table} to '{file}' ({out})\n"));
            loaded.run(&format!("\\copy {table} from '{file}' ({into})\n"));
        }
        for table in TABLES {
            assert_eq!(shown(&loaded, table), shown(&server, table), "{table} with {options}");
        }
    }
}

/// Pairs of COPY options and input for `airports`.
const INPUTS: &[(&str, &str)] = &[
    ("(format csv, header)", "c,d\nZAA,5 minutes\nZAB,\"1 hour\"\n"),
    ("(format csv, header match)", "code,minimum_ground_time\nZAA,5 minutes\n"),
    ("(format csv, header match)", "code,minimum\nZAA,5 minutes\n"),
    ("(format csv, header match)", "code\nZAA,5 minutes\n"),
    ("(format csv, delimiter ';', quote '''', escape '\\')", "ZAA;'5 min'\n'ZAB';'6 min'\n"),
    (
        "(format csv) where code <> 'ZAB' and minimum_ground_time > '1 min'",
        "ZAA,5 min\nZAB,7 min\nZAC,30 s\n",
    ),
    ("where code <> 'ZAB'", "ZAA\t5 min\nZAB\t7 min\nZAC\t30 s\n"),
    ("(format csv) where (select true)", "ZAA,5 min\n"),
    ("(format csv) where count(*) > 1", "ZAA,5 min\n"),
    ("(format csv) where generate_series(1, 2) > 1", "ZAA,5 min\n"),
    ("(format csv) where nothing > 1", "ZAA,5 min\n"),
    ("(format csv) where code", "ZAA,5 min\n"),
    ("(format csv, null 'x', force_null (minimum_ground_time))", "ZAA,\"x\"\n"),
    ("(format csv, null '5 min', force_not_null (minimum_ground_time))", "ZAA,5 min\n"),
    ("(delimiter ',', null 'N')", "ZAA,5 min\n"),
    ("(format csv, force_null (version))", "ZAA,5 min\n"),
    ("(format csv, force_quote (code))", "ZAA,5 min\n"),
    ("(format csv, encoding 'LATIN1')", "ZAA,5 min\n"),
    ("(format csv)", "ZAA,5 min,3\n"),
    ("(format csv)", "ZAA\n"),
    ("(format csv)", "ZAA,\"5 min\n"),
    ("", "ZAA\t5 min\n\\.x\n"),
    ("", "\\.\t5 min\n"),
    ("", "ZAA\t5 min\nZAB\t6 min\\.\nZAC\t7 min\n"),
    ("(format csv)", "ZAA,5 min\n\\.x\n"),
];

const OUTPUTS: &[&str] = &[
    "format csv",
    "format csv, header",
    "format csv, delimiter ';', null 'NIX', force_quote (carrier, suffix)",
    "format csv, quote '''', escape '\\', force_quote *",
    "delimiter '|', null ''",
    "format text, header",
    "format csv, null 'LH'",
    "format csv, header match",
    "encoding 'LATIN1'",
    "format csv, header, encoding 'LATIN1'",
    "format binary",
];

#[test]
fn copy_options_match_postgresql() {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run(SCHEMA);
    let mut script =
        String::from("SET timezone = 'UTC';\n\\set VERBOSITY sqlstate\n\\set ON_ERROR_STOP off\n");
    for (options, input) in INPUTS {
        let _ = write!(
            script,
            "COPY airports (code, minimum_ground_time) FROM STDIN {options};\n{input}\\.\n"
        );
        script.push_str(
            "SELECT code, minimum_ground_time FROM airports ORDER BY 1;\nDELETE FROM airports;\n",
        );
    }
    script.push_str(
        "COPY airplanes (registration, aircraft_type) FROM STDIN (FORMAT csv) WHERE minimum_ground_time = '0' AND rotation_id IS NULL AND aircraft_type = '99';\n\
         ZAA,99\nZAB,98\n\\.\nSELECT registration, aircraft_type FROM airplanes;\n",
    );
    script.push_str(MORE);
    script.push('\n');
    for options in OUTPUTS {
        let _ = writeln!(
            script,
            "COPY (SELECT rotation_id, carrier, flight_number, suffix, day_of_origin, aircraft_type FROM legs ORDER BY id) TO STDOUT ({options});\n\
             COPY (SELECT name AS carrier, name || '' AS suffix FROM rotations ORDER BY id) TO STDOUT ({options});\n\
             COPY (SELECT 1 AS \"Zürich\", '' AS suffix, '' AS carrier WHERE false) TO STDOUT ({options});"
        );
    }
    let (ours, theirs) = (server.psql(&script), postgres.psql(&script));
    assert_eq!(ours.out, theirs.out);
    assert_eq!(ours.err, theirs.err);
}

/// Many drivers send binary rows and no trailer behind them.
#[tokio::test]
async fn binary_input_needs_no_trailer() {
    let server = Server::start();
    let client = server.connect().await;
    let header = [&b"PGCOPY\n\xff\r\n\0"[..], &[0; 8]].concat();
    let row = |code: &[u8]| [&[0, 1, 0, 0, 0, 3], code].concat();
    for (input, expected) in [(header.clone(), 0), ([header, row(b"FRA"), row(b"MUC")].concat(), 2)]
    {
        let copy = client.copy_in("COPY airports (code) FROM STDIN (FORMAT binary)").await.unwrap();
        let mut copy = std::pin::pin!(copy);
        copy.send(bytes::Bytes::from(input)).await.unwrap();
        assert_eq!(copy.finish().await.unwrap(), expected);
    }
}

/// The input fills more batches than the decoding thread holds.
#[test]
fn long_input_reports_errors_and_warnings_in_line_order() {
    let server = Server::start();
    let copy = |changes: &[(usize, &str)]| {
        let mut script = String::from(
            "COPY legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, \
             arrival_time) FROM STDIN;\n",
        );
        for line in 1..=3000 {
            let day = changes.iter().find(|it| it.0 == line).map_or("2026-11-02", |it| it.1);
            let _ = writeln!(
                script,
                "RB\t{line}\t{day}\tFRA\tMUC\t2026-11-02 08:00Z\t2026-11-02 09:00Z"
            );
        }
        server.psql(&(script + "\\.\n")).err
    };

    // A null passes the decoding, and fails in a later step than the other two values.
    let error = copy(&[(700, "\\N"), (701, "soon"), (3000, "late")]);
    let lines = error.split("COPY legs, line ").skip(1);
    let lines: Vec<_> = lines.filter_map(|it| it.split([',', ':', '\n']).next()).collect();
    assert_eq!(lines, ["700", "701", "3000", "700"], "{error}");

    let error = copy(&[(300, "11/02/2026"), (3000, "11.02.2026")]);
    assert!(error.contains("date \"11/02/2026\" is ambiguous"), "{error}");
    assert!(error.contains("line 300") && error.contains("line 3000"), "{error}");

    copy(&[(300, "11/13/2026")]);
    assert_eq!(server.rows("SELECT count(*) FROM legs").trim(), "3000");
}
