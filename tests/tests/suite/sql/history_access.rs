//! Reads of the history by time, transaction, note, key and date equal those that scan everything.

use std::collections::BTreeSet;

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use crate::suite::planning::exact_verdicts::seasons::{day, leg, rotation, schedule, statement};

const HISTORIES: [&str; 4] =
    ["leg_history", "rotation_history", "airplane_history", "airport_history"];

/// With these settings, a replay of the log is needed for any whole past snapshot, and fails.
const NO_REPLAY: [&str; 4] = ["--set", "history_retention_seconds=0", "--set", "past_bytes_max=1"];

async fn planned(server: &Server) -> TestClient {
    let session = TestClient::to(server).await;
    session.run(&schedule()).await;
    session
}

async fn edit(session: &TestClient, random: &SplitMix, count: usize) {
    for _ in 0..count {
        session.run(&format!("SET rotabase.note = '{}'", random.pick(&["", "a", "ab", "b"]))).await;
        session.attempt(&statement(random)).await;
    }
}

/// Returns an equivalent condition that no index serves.
fn unindexed(condition: &str) -> String {
    format!("({condition})::int = 1")
}

async fn uses_index(session: &TestClient, query: &str) -> bool {
    session.rows(&format!("EXPLAIN {query}")).await.concat().contains("Index Scan")
}

pub(crate) async fn assert_index_equals_scan(
    session: &TestClient,
    relation: &str,
    condition: &str,
) {
    let [indexed, scanned] = [condition, &unindexed(condition)]
        .map(|it| format!("SELECT t::text FROM {relation} t WHERE {it} ORDER BY 1"));

    assert!(uses_index(session, &indexed).await, "{indexed}");
    assert!(!uses_index(session, &scanned).await, "{scanned}");
    assert_eq!(session.rows(&indexed).await, session.rows(&scanned).await, "{indexed}");
}

async fn check_indexes(session: &TestClient, random: &SplitMix, ids: &[String], times: &[String]) {
    let timed = HISTORIES.map(|it| (it, "changed_at"));
    for (relation, time) in
        timed.into_iter().chain([("changes", "changed_at"), ("events", "recorded_at")])
    {
        let (from, to) = (random.pick(times), random.pick(times));
        let comparison = random.pick(&["<", "<=", "=", ">=", ">"]);
        assert_index_equals_scan(session, relation, &format!("{time} {comparison} '{from}'")).await;
        assert_index_equals_scan(session, relation, &format!("{time} BETWEEN '{from}' AND '{to}'"))
            .await;

        let order =
            format!("ORDER BY 1 {} LIMIT {}", random.pick(&["ASC", "DESC"]), 1 + random.below(60));
        let indexed = format!("SELECT {time} FROM {relation} {order}");
        let sorted = format!("SELECT {time}::text::timestamptz FROM {relation} {order}");
        assert!(uses_index(session, &indexed).await, "{indexed}");
        assert_eq!(session.rows(&indexed).await, session.rows(&sorted).await, "{indexed}");
    }

    for relation in HISTORIES {
        let some: Vec<&str> =
            ids.iter().filter(|_| random.chance(300)).map(String::as_str).collect();
        let condition = format!("transaction_id = ANY ('{{{}}}')", some.join(","));
        assert_index_equals_scan(session, relation, &condition).await;
    }

    let keys = ["leg_id", "rotation_id", "registration", "code"];
    for (relation, key) in HISTORIES.into_iter().zip(keys) {
        let columns = format!("concat_ws(',', {key}, changed_at, transaction_id)");
        let rows = session.rows(&format!("SELECT {columns} FROM {relation}")).await;
        for _ in 0..3 {
            let row = random.pick(&rows);
            let [object, time, id] = row.split(',').collect::<Vec<_>>()[..] else {
                panic!("{row}")
            };
            let time = format!("changed_at {} '{time}'", random.pick(&["<", "<=", "=", ">=", ">"]));
            for condition in [
                format!("{key} = '{object}' AND {time}"),
                format!("{key} = '{object}' AND transaction_id = '{id}'"),
                format!("transaction_id = '{id}' AND {time}"),
                format!("transaction_id > '{id}'"),
            ] {
                assert_index_equals_scan(session, relation, &condition).await;
            }

            let own = format!("SELECT * FROM {relation} WHERE {key} = '{object}'");
            let [forward, backward] = ["", "ORDER BY changed_at DESC LIMIT 9999"]
                .map(|order| format!("SELECT t::text FROM ({own} {order}) t ORDER BY 1"));
            assert_eq!(session.rows(&backward).await, session.rows(&forward).await, "{backward}");

            for order in ["@", "@ DESC", "changed_at DESC, @ DESC", "changed_at, @ DESC"] {
                let page =
                    format!("SELECT version FROM ({own} AND {time}) t ORDER BY {order} LIMIT 9");
                let [indexed, sorted] =
                    ["version", "version::text::int"].map(|it| page.replace('@', it));
                assert_eq!(session.rows(&indexed).await, session.rows(&sorted).await, "{indexed}");
            }
        }
    }

    // The manual recommends this condition, because `events` has no index on the transaction.
    let id = random.pick(ids);
    let events = format!("SELECT t::text FROM events t WHERE metadata->>'transaction' = '{id}'");
    let time = format!("recorded_at = (SELECT changed_at FROM changes WHERE id = '{id}')");
    let by_time = session.rows(&format!("{events} AND {time} ORDER BY 1")).await;
    assert_eq!(by_time, session.rows(&format!("{events} ORDER BY 1")).await, "{id}");

    let recent = format!("note = 'b' AND changed_at > '{}'", random.pick(times));
    for condition in ["note = 'a'", "note LIKE 'a%'", "note > 'a'", &recent] {
        assert_index_equals_scan(session, "changes", condition).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn reads_by_time_transaction_and_note_equal_full_scans() {
    for seed in 0..sized(1, 6) {
        let server = if seed % 2 == 0 { Server::start_sharded() } else { Server::start() };
        let (session, random) = (planned(&server).await, SplitMix::new(seed));
        edit(&session, &random, 50).await;
        let ids = session.rows("SELECT id FROM changes").await;
        let times = session.rows("SELECT changed_at FROM changes").await;

        check_indexes(&session, &random, &ids, &times).await;
        session.run(&format!("SET rotabase.as_of = '{}'", times[times.len() / 2])).await;
        check_indexes(&session, &random, &ids, &times).await;
    }
}

/// Returns queries by key, with `@` at the position of each AS OF clause.
fn lookups(random: &SplitMix) -> Vec<String> {
    let (leg, rotation, other) = (leg(random), rotation(random), rotation(random));
    let airplane = format!("registration = '{}'", random.pick(&["D-A", "D-B"]));
    let queries = [
        format!("* FROM legs @ WHERE id = {leg}"),
        format!("* FROM legs @ WHERE rotation_id IN ({rotation}, {other}, NULL)"),
        "* FROM legs @ WHERE carrier = 'RB' AND flight_number = 1".to_owned(),
        format!(
            "* FROM legs @ WHERE carrier = 'RB' AND flight_number IN (1, 2) AND day_of_origin = {}",
            day(random)
        ),
        format!("* FROM rotations @ WHERE id = {rotation}"),
        format!("* FROM airplane_rotations @ WHERE rotation_id IN ({rotation}, {other})"),
        format!("registration FROM airplane_rotations @ WHERE rotation_id = {rotation}"),
        format!("* FROM airplane_rotations @ WHERE {airplane}"),
        format!("rotation_id FROM airplane_rotations @ WHERE {airplane}"),
        format!("* FROM airplanes @ WHERE {airplane}"),
        format!("* FROM maintenance_periods @ WHERE {airplane}"),
        "* FROM airports @ WHERE code IN ('FRA', 'LHR', 'no code')".to_owned(),
        format!("* FROM leg_history @ WHERE leg_id = {leg}"),
        format!(
            "a.revision, r.registration FROM airplanes @ a, airplane_rotations @ r \
             WHERE a.{airplane} AND r.rotation_id = {rotation}"
        ),
    ];
    queries.map(|it| format!("SELECT t::text FROM (SELECT {it}) t ORDER BY 1")).into()
}

#[tokio::test]
async fn past_rows_by_key_equal_the_observed_rows_without_a_replay() {
    for seed in 0..sized(1, 6) {
        let server = Server::start_with(&NO_REPLAY);
        let (session, random) = (planned(&server).await, SplitMix::new(seed));

        let mut observed = Vec::new();
        for _ in 0..6 {
            let time = session.one("SELECT max(changed_at) FROM changes").await;
            for query in lookups(&random) {
                observed.push((session.rows(&query.replace('@', "")).await, query, time.clone()));
            }
            edit(&session, &random, 15).await;
        }
        session.run("DELETE FROM legs WHERE rotation_id IS NULL").await;

        for (rows, query, time) in observed {
            let query = if random.chance(500) {
                format!("SET rotabase.as_of = '{time}'; {}", query.replace('@', ""))
            } else {
                query.replace('@', &format!("FOR SYSTEM_TIME AS OF '{time}'"))
            };
            assert_eq!(session.rows(&query).await, rows, "seed {seed}: {query}");
        }
        session.refused("SELECT * FROM legs", "53400").await;
    }
}

#[tokio::test]
async fn a_scan_beside_a_lookup_reads_the_whole_past() {
    let server = Server::start();
    let session = planned(&server).await;
    let time = session.one("SELECT max(changed_at) FROM changes").await;
    session.run("DELETE FROM legs").await;

    let past = format!("legs FOR SYSTEM_TIME AS OF '{time}'");
    let one = format!("FROM {past} a WHERE id = {}", leg(&SplitMix::new(0)));
    let siblings = format!("SELECT count(*) FROM {past} WHERE rotation_id = a.rotation_id");
    assert_eq!(session.one(&format!("SELECT ({siblings}) {one}")).await, "2");
    assert_eq!(session.one(&format!("SELECT (SELECT count(*) FROM {past}) {one}")).await, "24");

    let insert = format!(
        "WITH old AS NOT MATERIALIZED (SELECT * FROM {past}) INSERT INTO rotations (id) \
         SELECT id FROM old WHERE id = {} RETURNING (SELECT count(*) FROM old)",
        leg(&SplitMix::new(0))
    );
    assert_eq!(session.one(&insert).await, "24");
}

/// Returns the lines and notices of an export, without its creation time.
fn export(server: &Server, before: &str, options: &str, condition: &str) -> Vec<String> {
    let output =
        server.psql(&format!("{before};\nCOPY ssim TO STDOUT {options} WHERE {condition};"));
    assert!(output.success, "{}", output.err);

    let line = |line: &str| match line.get(35..190).filter(|_| line.starts_with('2')) {
        Some(remarks) => format!("{}{remarks}", &line[..28]),
        None => line.to_owned(),
    };
    output.out.lines().chain(output.err.lines()).map(line).collect()
}

#[tokio::test]
async fn exports_by_date_equal_those_that_scan_all_legs() {
    let server = Server::start();
    let (session, random) = (planned(&server).await, SplitMix::new(0));

    for _ in 0..sized(12, 60) {
        edit(&session, &random, 3).await;

        let (day, length) = (day(&random), random.pick(&[0, 1, 4, 70]));
        let condition = match random.below(4) {
            0 => format!("day_of_origin >= {day}"),
            1 => format!("day_of_origin = {day} AND departure_airport = 'FRA'"),
            2 => format!("departure_time >= {day} AND departure_time < {day} + {length} + 1"),
            _ => format!("day_of_origin BETWEEN {day} AND {day} + {length}"),
        };
        let uncommitted = format!("BEGIN; DELETE FROM legs WHERE day_of_origin = {day}");
        let before = if random.chance(300) { &uncommitted } else { "BEGIN" };
        let options = random.pick(&["", "(TIME_MODE utc)"]);

        let scanned = export(&server, before, options, &unindexed(&condition));
        assert_eq!(export(&server, before, options, &condition), scanned, "{options} {condition}");
    }
}

/// Returns five weeks of a daily flight. Its second booking class is A on Mondays, B on Tuesdays, and so on.
fn file_with_classes_by_weekday() -> String {
    let (from, to) = ("02NOV26", "06DEC26");
    let weekdays = ["1", " 2", "  3", "   4", "    5", "     6", "      7"];
    let daily = Record::daily(1, (from, to), (600, 660));
    let record = |(days, variation)| Record { variation, period: (from, to, days), ..daily };
    let records: Vec<_> = weekdays.into_iter().zip(1..).map(record).collect();

    let file = ssim::file("RB", from, to, &records);
    ('A'..='G').fold(file, |file, class| file.replacen("320Y ", &format!("320Y{class}"), 1))
}

/// Returns the distinct airports, times, aircraft types and booking classes of an export's leg records, sorted.
fn leg_fields(lines: &[String]) -> Vec<&str> {
    let records = lines.iter().filter(|line| line.starts_with("3 RB"));
    Vec::from_iter(records.map(|line| &line[36..95]).collect::<BTreeSet<_>>())
}

#[tokio::test]
async fn exported_days_of_imported_legs_have_the_fields_of_the_whole_export() {
    let server = Server::start();
    let session = TestClient::to(&server).await;
    session.copy("COPY ssim FROM STDIN", &file_with_classes_by_weekday()).await.unwrap();

    // The whole export indexes all filed legs, whereas one of a few days searches the filing by day.
    let whole = export(&server, "BEGIN", "", "true");
    let by_weekday = leg_fields(&whole);
    assert_eq!(by_weekday.len(), 7, "{whole:#?}");

    // The search by day cannot find Thursday's leg after a move to Friday.
    let moved = "BEGIN; DELETE FROM legs WHERE day_of_origin = '2026-11-20';
        UPDATE legs SET day_of_origin = day_of_origin + 1, departure_time = departure_time + '24 hours',
            arrival_time = arrival_time + '24 hours' WHERE day_of_origin = '2026-11-19'";
    let condition = "day_of_origin BETWEEN '2026-11-17' AND '2026-11-20'";
    for (before, weekdays) in [("BEGIN", 1..5), (moved, 1..4)] {
        let days = export(&server, before, "", condition);
        assert_eq!(leg_fields(&days), by_weekday[weekdays], "{before}");
        assert_eq!(days, export(&server, before, "", &unindexed(condition)), "{before}");
    }
}
