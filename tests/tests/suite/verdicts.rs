//! Checks that a change's verdict equals the difference between the violations before and after it, even after later
//! changes. Each violation must also name the change that caused it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_tests::client::cells;
use rotabase_tests::random::SplitMix;
use rotabase_tests::random_edit::random_edit;
use rotabase_tests::server::Server;
use tokio_postgres::Client;

/// The number of statements per random history.
const STATEMENTS: usize = 180;

/// Runs SQL and returns its rows, with `-` for NULL.
async fn rows(client: &Client, sql: &str) -> Vec<Vec<String>> {
    cells(client, sql, "-").await.unwrap_or_else(|error| panic!("{sql}: {error:?}"))
}

/// The columns that identify a violation across changes: its kind, its leg, and the other leg or the shared designator.
const IDENTITY: &str = "v.kind, v.leg_id, CASE v.kind WHEN 'designator' THEN l.carrier || l.flight_number || l.suffix || \
    l.departure_airport || l.day_of_origin ELSE v.other_leg_id::text END";

async fn violations(client: &Client) -> BTreeSet<Vec<String>> {
    let sql =
        format!("SELECT {IDENTITY} FROM schedule_violations v JOIN legs l ON l.id = v.leg_id");
    rows(client, &sql).await.into_iter().collect()
}

#[tokio::test]
async fn verdicts_and_violation_causes_match_observed_changes() {
    let server = Server::start();
    let client = server.connect().await;
    for random in [1, 20, 300].map(SplitMix::new) {
        let begin = "TRUNCATE legs, rotations, airplanes, airports; INSERT INTO airports (code) VALUES ('MUC')";
        client.batch_execute(begin).await.unwrap();
        let mut before = violations(&client).await;
        let mut brought: BTreeMap<Vec<String>, String> = BTreeMap::new();
        let mut seen = Vec::new();
        let newest = "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1";
        let mut last = rows(&client, newest).await.remove(0).remove(0);
        for _ in 0..STATEMENTS {
            let statement = random_edit(&random);
            let _ = client.simple_query(&statement).await;
            let change = rows(&client, newest).await.remove(0).remove(0);
            let after = violations(&client).await;
            if change == last {
                assert_eq!(before, after, "{statement}");
                continue;
            }
            brought.retain(|violation, _| after.contains(violation));
            brought.extend(after.difference(&before).map(|it| (it.clone(), change.clone())));
            seen.push((statement, change.clone(), before, after.clone()));
            (before, last) = (after, change);
        }
        for (statement, change, before, after) in &seen {
            let sql = "SELECT effect, count(*) FROM violations_of_change($1) GROUP BY 1 ORDER BY 1";
            let sql = sql.replace("$1", &format!("'{change}'"));
            let expected =
                [("appeared", after.difference(before)), ("ended", before.difference(after))];
            let expected = expected.map(|(effect, of)| (effect, of.count()));
            let expected = expected.iter().filter(|(_, number)| *number > 0);
            let expected: Vec<Vec<String>> = expected
                .map(|(effect, number)| vec![(*effect).to_owned(), number.to_string()])
                .collect();
            assert_eq!(
                rows(&client, &sql).await,
                expected,
                "{statement} ({change}): {:?}",
                rows(
                    &client,
                    &sql.replace("effect, count(*)", "*").replace("GROUP BY 1 ORDER BY 1", "")
                )
                .await
            );
        }
        let sql = format!(
            "SELECT {IDENTITY}, v.change_id FROM violation_causes() v JOIN legs l ON l.id = v.leg_id"
        );
        let mut causes = BTreeMap::new();
        for mut row in rows(&client, &sql).await {
            let change = row.pop().unwrap();
            causes.insert(row, change);
        }
        assert_eq!(causes, brought);
    }
}

const SCHEDULE: &str = "
    INSERT INTO airports (code, minimum_ground_time) VALUES ('DEL', '2 hours'), ('FRA', '45 minutes');
    INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-000000000101', 'Asia 1');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
    VALUES ('00000000-0000-4000-8000-000000000101', 'RB', 144, '2026-11-02', 'FRA', 'DEL', '2026-11-02 06:00Z', '2026-11-02 14:00Z'),
           ('00000000-0000-4000-8000-000000000101', 'RB', 145, '2026-11-02', 'DEL', 'FRA', '2026-11-02 16:00Z', '2026-11-02 23:00Z');";

#[tokio::test]
async fn verdict_setting_sends_a_notice_per_change() {
    let server = Server::start();
    let script = format!(
        "{SCHEDULE}
        SET rotabase.verdict = on;
        UPDATE legs SET departure_time = '2026-11-02 15:30Z' WHERE flight_number = 145;
        UPDATE legs SET aircraft_type = '359';
        UPDATE legs SET aircraft_type = '359';
        BEGIN; UPDATE legs SET departure_time = '2026-11-02 16:30Z' WHERE flight_number = 145;
        UPDATE legs SET departure_airport = 'BOM' WHERE flight_number = 145; COMMIT;"
    );
    let told = server.psql(&script).err;
    let notices: Vec<&str> = told.lines().filter(|line| line.contains("violation")).collect();
    assert_eq!(
        notices,
        [
            "NOTICE:  1 violation appeared, 0 ended",
            "NOTICE:  0 violations appeared, 0 ended",
            "NOTICE:  1 violation appeared, 1 ended",
        ],
        "{told}"
    );
    assert!(told.contains("DETAIL:  appeared: ground time at DEL between RB144/"), "{told}");
}

#[tokio::test]
async fn select_on_legs_grants_access_to_changes() {
    let server = Server::start();
    let client = server.connect().await;
    client.batch_execute(SCHEDULE).await.unwrap();
    client
        .batch_execute("CREATE ROLE guest; CREATE ROLE planner; GRANT SELECT ON legs TO planner")
        .await
        .unwrap();
    let questions = [
        "SELECT * FROM changes",
        "SELECT * FROM rotabase.changes",
        "SELECT * FROM violation_causes()",
        "SELECT * FROM violations_of_change(gen_random_uuid())",
        "SELECT * FROM changes_since(now())",
    ];
    for question in questions {
        client.batch_execute(&format!("SET ROLE planner; {question}; RESET ROLE")).await.unwrap();
        let refused = client.batch_execute(&format!("SET ROLE guest; {question}")).await;
        assert_eq!(refused.unwrap_err().code().unwrap().code(), "42501", "{question}");
        client.batch_execute("RESET ROLE").await.unwrap();
    }
}

#[tokio::test]
async fn changes_since_reports_leg_differences_and_authors() {
    let server = Server::start();
    let client = server.connect().await;
    client.batch_execute(SCHEDULE).await.unwrap();
    let instant = rows(&client, "SELECT clock_timestamp()").await.remove(0).remove(0);
    client
        .batch_execute(
            "UPDATE legs SET aircraft_type = '359' WHERE flight_number = 144; \
             UPDATE legs SET aircraft_type = '320' WHERE flight_number = 145; \
             UPDATE legs SET aircraft_type = NULL WHERE flight_number = 145; \
             INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
             VALUES ('RB', 20, '2026-11-02', 'FRA', 'CDG', '2026-11-02 06:00Z', '2026-11-02 07:00Z')",
        )
        .await
        .unwrap();
    let since = |of: &str| {
        format!(
            "SELECT effect, before ->> 'aircraft_type', after ->> 'aircraft_type', after ->> 'flight_number', changed_by \
             FROM changes_since({of}) ORDER BY effect"
        )
    };
    let expected =
        [["added", "-", "-", "20", "rotabase"], ["changed", "-", "359", "144", "rotabase"]];
    assert_eq!(rows(&client, &since(&format!("'{instant}'"))).await, expected);
    assert_eq!(rows(&client, &since("now()")).await, [[""; 0]; 0]);
    client.batch_execute("DELETE FROM legs").await.unwrap();
    let removed = rows(&client, &since(&format!("'{instant}'"))).await;
    assert_eq!(removed.iter().map(|row| &*row[0]).collect::<Vec<_>>(), ["removed", "removed"]);
}
