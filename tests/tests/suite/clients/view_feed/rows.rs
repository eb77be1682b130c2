//! The rows that a subscription to a view sends.

use std::pin::pin;

use futures::{StreamExt as _, TryStreamExt as _};
use rotabase_tests::server::Server;

use super::{Feed, start_with_view};

#[tokio::test]
async fn duplicates_are_counted_and_deletions_come_first() {
    let server =
        start_with_view("SELECT left(code, 1) AS initial, '{}'::json FROM airports ORDER BY 1");
    let mut feed = Feed::open(&server, "v WITH SNAPSHOT").await;
    assert_eq!(feed.changes().await, ["snapshot,F,{}", "snapshot,M,{}"]);
    assert_eq!(feed.next().await.unwrap(), "heartbeat,,");
    // A write that leaves the view unchanged produces no commit.
    server.run("UPDATE airports SET minimum_ground_time = '00:41';");
    server.run("INSERT INTO airports (code) VALUES ('FCO'), ('FLR');");
    assert_eq!(feed.changes().await, ["insert,F,{}", "insert,F,{}"]);
    server.run("BEGIN; INSERT INTO airports (code) VALUES ('AMS'); DELETE FROM airports WHERE code IN ('FRA', 'FCO'); COMMIT;");
    assert_eq!(feed.changes().await, ["delete,F,{}", "delete,F,{}", "insert,A,{}"]);
}

#[tokio::test]
async fn without_a_snapshot_only_later_changes_that_match_arrive() {
    let server = start_with_view("SELECT code FROM airports");
    // Drivers open a transaction by default. Its snapshot must not hide the changes.
    let setup = "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE v";
    let clauses = "public.v WHERE v.code = (SELECT max(code) FROM airports)";
    let mut feed = Feed::open_after(&server, setup, clauses).await;
    server.run("INSERT INTO airports (code) VALUES ('AMS'), ('VIE');");
    assert_eq!(feed.changes().await, ["delete,MUC", "insert,VIE"]);
}

#[tokio::test]
async fn built_in_views_report_ended_violations_and_changed_airplanes() {
    let server = Server::start();
    server.run(include_str!("../../../../../docs/examples/two-airplanes.sql"));
    let mut violations = Feed::open(&server, "schedule_violations WITH SNAPSHOT").await;
    assert!(violations.changes().await.is_empty());
    server.run("CALL create_scenario('s'); SET rotabase.scenario = 's'; DELETE FROM legs WHERE flight_number = 2;");
    server.run("UPDATE legs SET arrival_airport = 'GRZ' WHERE flight_number = 5;");
    let [appeared] = violations.changes().await.try_into().unwrap();
    assert!(appeared.starts_with("insert,continuity,") && appeared.contains("GRZ"), "{appeared}");
    server.run("UPDATE legs SET arrival_airport = 'VIE' WHERE flight_number = 5;");
    assert_eq!(violations.changes().await, [appeared.replacen("insert", "delete", 1)]);

    let mut legs = Feed::open(&server, "airplane_legs WHERE flight_number = 5").await;
    server.run(
        "BEGIN; DELETE FROM airplane_rotations;
         INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-RBCA', 'B'); COMMIT;",
    );
    let [before, after] = legs.changes().await.try_into().unwrap();
    assert_eq!(before.replace("delete,D-RBCB", "insert,D-RBCA"), after);
}

#[tokio::test]
async fn rows_follow_the_clock_without_writes() {
    let server = start_with_view("SELECT now()");
    let mut feed = Feed::open_after(&server, "BEGIN", "v WITH SNAPSHOT").await;
    let [first] = feed.changes().await.try_into().unwrap();
    let [deleted, inserted] = feed.changes().await.try_into().unwrap();
    assert_eq!(deleted, first.replace("snapshot", "delete"));
    assert!(inserted > first.replace("snapshot", "insert"), "{inserted}");
}

#[tokio::test]
async fn view_can_compare_with_a_past_state() {
    let server = start_with_view("SELECT code FROM airports");
    let published = server.run("SELECT now();");
    let past = format!("SELECT code FROM airports FOR SYSTEM_TIME AS OF '{}'", published.trim());
    server.run(&format!("CREATE VIEW closed AS {past} EXCEPT SELECT code FROM v;"));
    let mut feed = Feed::open(&server, "closed").await;
    server.run("DELETE FROM airports WHERE code = 'MUC';");
    assert_eq!(feed.changes().await, ["insert,MUC"]);
}

#[tokio::test]
async fn rows_are_encoded_as_by_a_plain_copy() {
    let server =
        start_with_view(r#"SELECT E'Zürich,\t"\n' AS a, NULL::int AS b, ARRAY[1.50] AS c"#);
    let plain = "SELECT 'snapshot' AS op, * FROM v
                 UNION ALL SELECT op, NULL, NULL, NULL FROM unnest(ARRAY['commit', 'heartbeat']) op";
    for options in [
        "FORMAT text, DELIMITER ',', NULL 'none'",
        "FORMAT csv, HEADER, ENCODING 'LATIN1', FORCE_QUOTE (op, c)",
        "FORMAT csv, DELIMITER 't'",
        "FORMAT binary",
    ] {
        let mut outputs = Vec::new();
        for query in [plain, "SUBSCRIBE TO v WITH SNAPSHOT"] {
            let client = server.connect().await;
            let sql = format!("COPY ({query}) TO STDOUT ({options})");
            let rows = pin!(client.copy_out(&sql).await.unwrap());
            outputs.push(rows.take(3).try_collect::<Vec<_>>().await.unwrap());
        }
        assert_eq!(outputs[0], outputs[1], "{options}");
    }
}

#[tokio::test]
async fn each_commit_is_one_snapshot_on_a_primary_and_a_replica() {
    let primary = Server::start_with_shards(4);
    primary.run(
        "INSERT INTO airports (code, minimum_ground_time) SELECT 'AA' || chr(64 + n), '00:01' FROM generate_series(1, 12) n;
         CREATE VIEW v AS SELECT minimum_ground_time FROM airports;",
    );
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let strong = "SET rotabase.consistency = strong";
    let on_primary = Feed::open(&primary, "v WITH SNAPSHOT").await;
    let on_replica = Feed::open_after(&replica, strong, "v WITH SNAPSHOT").await;
    primary.run(
        &"UPDATE airports SET minimum_ground_time = minimum_ground_time + '00:01';".repeat(29),
    );
    for mut feed in [on_primary, on_replica] {
        let mut mirror: Vec<String> = Vec::new();
        while mirror.first().is_none_or(|it| it != "00:30:00") {
            feed.apply(&mut mirror).await;
            assert_eq!(mirror, vec![mirror[0].clone(); 12]);
        }
    }
}

#[tokio::test]
async fn a_replica_follows_the_findings_of_open_legs() {
    let primary =
        start_with_view("SELECT kind FROM schedule_findings WHERE severity = 'violation'");
    primary.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         VALUES ('RB', 1, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z'),
                ('RB', 1, '2026-11-02', 'MUC', 'FRA', '2026-11-02 09:20Z', '2026-11-02 10:20Z');",
    );
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let strong = "SET rotabase.consistency = strong";
    let mut findings = Feed::open_after(&replica, strong, "v WITH SNAPSHOT").await;
    let mut fleets = Feed::open_after(&replica, strong, "fleet_requirements WITH SNAPSHOT").await;
    assert!(findings.changes().await.is_empty());
    assert_eq!(fleets.changes().await.len(), 1);

    primary.run("UPDATE airports SET minimum_ground_time = '0:30';");
    assert_eq!(findings.changes().await, ["insert,through_stop"]);
    assert_eq!(fleets.changes().await, ["delete,RB,,2,1,1", "insert,RB,,2,2,2"]);
}

#[tokio::test]
async fn a_replica_follows_the_breaches_of_a_new_house_rule() {
    let primary = start_with_view("SELECT NULL::uuid AS leg_id, code AS message FROM airports");
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let strong = "SET rotabase.consistency = strong";
    let mut breaches = Feed::open_after(&replica, strong, "rule_breaches WITH SNAPSHOT").await;
    assert!(breaches.changes().await.is_empty());

    primary.run("CREATE VIEW house_rule_hub AS SELECT * FROM v WHERE message <> 'FRA';");
    assert_eq!(breaches.changes().await, ["insert,hub,,MUC"]);
    primary.run("DELETE FROM airports;");
    assert_eq!(breaches.changes().await, ["delete,hub,,MUC"]);
}
