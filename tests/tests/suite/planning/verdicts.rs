//! Checks that a change's verdict equals the difference between the violations before and after it, even after later
//! changes. Each violation must also name the change that caused it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_test_size::sized;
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
    for random in [1, 20, 300].map(SplitMix::new).into_iter().take(sized(1, 3)) {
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
