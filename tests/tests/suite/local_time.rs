//! Tests of airport time zones and the UTC offsets of legs that are derived from them.

use rotabase_tests::server::Server;

const AIRPORTS: &str = "INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('JFK', 'America/New_York'), ('MUC', NULL);";

/// Returns SQL that inserts a leg from FRA to JFK. `more` and `values` list additional columns and their values.
fn leg(number: u32, day: &str, more: &str, values: &str) -> String {
    format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time{more})
         VALUES ('LH', {number}, '{day}', 'FRA', 'JFK', '{day} 08:00Z', '{day} 17:00Z'{values});"
    )
}

const OFFSETS: &str = "SELECT flight_number, departure_utc_offset, arrival_utc_offset, revision FROM legs ORDER BY 1;";

#[test]
fn time_zone_changes_have_revisions_and_history() {
    let server = Server::start();
    let ask = "SELECT code, time_zone, version, revision FROM airports ORDER BY code;";
    let shown = server.run(&format!("{AIRPORTS}{ask}"));
    assert!(shown.contains("FRA|Europe/Berlin|3|1\nJFK|America/New_York|3|1\nMUC||1|1"), "{shown}");
    // An UPDATE increments the revision once, however many columns it changes.
    let shown = server.psql(
        "UPDATE airports SET time_zone = 'europe/berlin', minimum_ground_time = '00:40' WHERE code = 'MUC' RETURNING time_zone, revision;
         UPDATE airports SET time_zone = 'Europe/Berlin' WHERE code = 'MUC' RETURNING revision;
         UPDATE airports SET time_zone = NULL WHERE code = 'MUC' RETURNING revision;
         UPDATE airports SET revision = 4 WHERE code = 'MUC' AND revision = 3 RETURNING revision;
         SELECT after, change FROM airport_history WHERE code = 'MUC' ORDER BY version;"
    );
    let shown = shown.expect_success();
    assert!(
        shown.contains("Europe/Berlin|2\nUPDATE 1\n2\nUPDATE 1\n3\nUPDATE 1\n4\nUPDATE 1"),
        "{shown}"
    );
    assert!(shown.contains("{\"minimum_ground_time\": \"00:00:00\"}|\n"), "{shown}");
    assert!(
        shown.contains("{\"time_zone\": {\"to\": \"Europe/Berlin\", \"from\": null}}"),
        "{shown}"
    );
    assert!(
        shown.contains("{\"time_zone\": {\"to\": null, \"from\": \"Europe/Berlin\"}}"),
        "{shown}"
    );
}

#[test]
fn unknown_time_zone_is_rejected() {
    let server = Server::start();
    for statement in [
        "INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Frankfurt');",
        "INSERT INTO airports (code) VALUES ('FRA'); UPDATE airports SET time_zone = 'Europe/Frankfurt';",
        "COPY airports FROM STDIN (FORMAT csv, HEADER);\ncode,time_zone\nMUC,Europe/Frankfurt\n\\.\n",
    ] {
        let printed = server.psql_with(&["-v", "VERBOSITY=verbose"], statement);
        assert!(
            printed.err.contains("22023: time zone \"Europe/Frankfurt\" not recognized"),
            "{statement}: {}",
            printed.err
        );
    }
}

#[test]
fn airport_exports_load_with_and_without_time_zone() {
    let server = Server::start();
    for (rows, shown) in [
        ("FRA,00:45:00,1,7,Europe/Berlin", "FRA|00:45:00|7|Europe/Berlin"),
        ("FRA,00:45:00,1,7", "FRA|00:45:00|7|"),
        ("FRA,00:45:00,1", "FRA|00:45:00|1|"),
        ("FRA,00:45:00", "FRA|00:45:00|1|"),
        ("code,time_zone\nFRA,Europe/Berlin", "FRA|00:00:00|1|Europe/Berlin"),
    ] {
        let ask = "SELECT code, minimum_ground_time, revision, time_zone FROM airports;";
        let script = format!(
            "BEGIN;\nCOPY airports FROM STDIN (FORMAT csv);\n{rows}\n\\.\n{ask}\nROLLBACK;\n"
        );
        let printed = server.run(&script);
        assert!(printed.contains(shown), "{rows}: {printed}");
    }
    let out = server.run(&format!("{AIRPORTS}\nCOPY airports TO STDOUT (FORMAT csv, HEADER);"));
    assert!(out.contains("code,minimum_ground_time,version,revision,time_zone\n"), "{out}");
}

#[test]
fn offsets_follow_from_the_time_zone() {
    let server = Server::start();
    // Summer time begins on March 8 in New York, and on March 29 in Frankfurt.
    let script = [
        leg(1, "2026-03-01", "", ""),
        AIRPORTS.to_owned(),
        leg(2, "2026-03-01", "", ""),
        leg(3, "2026-03-20", "", ""),
        leg(4, "2026-04-01", "", ""),
        leg(5, "2026-04-01", ", arrival_utc_offset", ", -300"),
        leg(6, "2026-04-01", ", departure_utc_offset, arrival_utc_offset", ", DEFAULT, 7"),
    ];
    let shown = server.run(&format!("{}{OFFSETS}", script.concat()));
    let expected = "1|0|0|1\n2|60|-300|1\n3|60|-240|1\n4|120|-240|1\n5|120|-300|1\n6|120|7|1";
    assert!(shown.contains(expected), "{shown}");
    // Writing an offset's old value does not pin it, a different value overrides the zone, and unmoved times keep their
    // offsets.
    let shown = server.run(&format!(
        "UPDATE legs SET departure_time = departure_time + interval '31 days', arrival_time = arrival_time + interval '31 days',
             departure_utc_offset = departure_utc_offset, arrival_utc_offset = -300 WHERE flight_number = 2;
         UPDATE legs SET departure_time = departure_time + interval '31 days', arrival_time = arrival_time + interval '31 days',
             departure_utc_offset = 90 WHERE flight_number = 3;
         UPDATE legs SET aircraft_type = '744' WHERE flight_number IN (1, 5);
         UPDATE legs SET arrival_utc_offset = DEFAULT WHERE flight_number = 5;
         UPDATE legs SET arrival_airport = 'MUC' WHERE flight_number = 6;
         {OFFSETS}
         UPDATE legs SET departure_utc_offset = DEFAULT, arrival_utc_offset = DEFAULT;
         {OFFSETS}"
    ));
    let expected = "1|0|0|2\n2|120|-240|2\n3|90|-240|2\n4|120|-240|1\n5|120|-240|3\n6|120|7|2\n";
    assert!(shown.contains(expected), "{shown}");
    let expected =
        "1|60|-300|3\n2|120|-240|2\n3|120|-240|3\n4|120|-240|1\n5|120|-240|3\n6|120|0|3\n";
    assert!(shown.contains(expected), "{shown}");
}

#[test]
fn one_insert_can_mix_explicit_and_default_offsets() {
    let server = Server::start();
    let shown = server.run(&format!(
        "{AIRPORTS}
         INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, departure_utc_offset)
         VALUES ('LH', 1, '2026-07-01', 'fra', 'MUC', '2026-07-01 08:00Z', '2026-07-01 09:00Z', DEFAULT),
                ('LH', 2, '2026-07-01', 'FRA', 'MUC', '2026-07-01 08:00Z', '2026-07-01 09:00Z', 0);
         INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT 'LH', 3, day_of_origin, 'FRA', 'JFK', departure_time, arrival_time FROM legs WHERE flight_number = 1;
         {OFFSETS}"
    ));
    assert!(shown.contains("1|120|0|1\n2|0|0|1\n3|120|-240|1\n"), "{shown}");
}

#[test]
fn copy_derives_omitted_offsets_and_ssim_keeps_its_own() {
    let server = Server::start();
    let file = server.data().join("out.ssim");
    let shown = server.run(&format!(
        "{AIRPORTS}\nCOPY legs FROM STDIN (FORMAT csv);
carrier,flight_number,day_of_origin,departure_airport,arrival_airport,departure_time,arrival_time
LH,1,2026-07-01,FRA,JFK,2026-07-01 08:00Z,2026-07-01 17:00Z
\\.
COPY legs FROM STDIN (FORMAT csv);
carrier,flight_number,day_of_origin,departure_airport,arrival_airport,departure_time,arrival_time,departure_utc_offset
LH,2,2026-07-01,FRA,JFK,2026-07-01 08:00Z,2026-07-01 17:00Z,60
\\.
{OFFSETS}
\\copy ssim to '{file}'
UPDATE airports SET time_zone = 'Asia/Tokyo' WHERE code = 'FRA';
{OFFSETS}
TRUNCATE legs;
\\copy ssim from '{file}'
{OFFSETS}",
        file = file.display()
    ));
    assert_eq!(shown.matches("1|120|-240|").count(), 3, "{shown}");
    assert_eq!(shown.matches("2|60|-240|").count(), 3, "{shown}");
}

#[test]
fn copy_upsert_keeps_offsets_of_unmoved_legs() {
    let server = Server::start();
    let (one, two) = (leg(1, "2026-07-01", "", ""), leg(2, "2026-07-01", "", ""));
    let file = server.data().join("legs.csv");
    let columns = "id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time";
    let later = "departure_time + interval '8 months', arrival_time + interval '8 months'";
    let shown = server.run(&format!(
        "{one}{two}{AIRPORTS}
\\copy (SELECT {columns} FROM legs) to '{file}' (format csv, header)
\\copy legs from '{file}' (format csv, header, on_conflict update)
{OFFSETS}
\\copy (SELECT {moved} FROM legs WHERE flight_number = 2) to '{file}' (format csv)
\\copy legs ({columns}) from '{file}' (format csv, on_conflict update)
{OFFSETS}",
        file = file.display(),
        moved = columns.replace("departure_time, arrival_time", later)
    ));
    assert!(shown.contains("1|0|0|1\n2|0|0|1\n"), "{shown}");
    assert!(shown.contains("1|0|0|1\n2|60|-300|2\n"), "{shown}");
}

#[test]
fn uncommitted_time_zones_apply_only_in_their_transaction() {
    let server = Server::start();
    let (one, two) = (leg(1, "2026-07-01", "", ""), leg(2, "2026-07-01", "", ""));
    let shown = server.run(&format!("BEGIN; {AIRPORTS}{one}{OFFSETS}ROLLBACK; {two}{OFFSETS}"));
    assert!(shown.contains("1|120|-240|1\nROLLBACK"), "{shown}");
    assert!(shown.contains("2|0|0|1\n"), "{shown}");
    let shown = server.run(&format!("BEGIN; {AIRPORTS} COMMIT; {one}{OFFSETS} DELETE FROM airports; DELETE FROM legs; {one}{OFFSETS}"));
    assert!(shown.contains("1|120|-240|1\n") && shown.contains("1|0|0|1\n"), "{shown}");
}

/// An INSERT normally does not wait for the projections, but it must see acknowledged time zone changes.
#[tokio::test]
async fn insert_sees_time_zones_acknowledged_to_other_sessions() {
    let server = Server::start();
    let (planner, other) = (server.connect().await, server.connect().await);
    planner.batch_execute(AIRPORTS).await.unwrap();
    for round in 1..=40 {
        let (zone, offset) = [("Asia/Tokyo", 540), ("Asia/Kolkata", 330)][round % 2];
        let set = format!("UPDATE airports SET time_zone = '{zone}' WHERE code = 'FRA'");
        planner.batch_execute(&set).await.unwrap();
        let insert = leg(u32::try_from(round).unwrap(), "2026-07-01", "", "");
        let insert = format!("{} RETURNING departure_utc_offset", insert.trim_end_matches(';'));
        let row = other.query_one(&insert, &[]).await.unwrap();
        assert_eq!(row.get::<_, i32>(0), offset, "round {round}");
    }
}

#[test]
fn legs_can_be_retimed_in_airport_local_time() {
    let server = Server::start();
    let shown = server.run(&format!(
        "{AIRPORTS}{}{}
         UPDATE legs SET departure_time = (day_of_origin + time '09:30') AT TIME ZONE airports.time_zone
         FROM airports WHERE airports.code = legs.departure_airport;
         SELECT flight_number, departure_time AT TIME ZONE 'UTC', departure_utc_offset FROM legs ORDER BY 1;",
        leg(1, "2026-03-28", "", ""),
        leg(2, "2026-03-29", "", "")
    ));
    assert!(shown.contains("1|2026-03-28 08:30:00|60\n2|2026-03-29 07:30:00|120\n"), "{shown}");
}
