//! SERIALIZABLE checks the reads of every relation, function, procedure and COPY.

use futures::TryStreamExt as _;
use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::{R1, R2, leg, two_clients};

const BEGIN: &str = "BEGIN ISOLATION LEVEL SERIALIZABLE";

/// A write that conflicts with nothing by itself.
const UNRELATED: &str = "INSERT INTO airplanes (registration) VALUES ('D-NEW')";

const RETIME: &str = "UPDATE legs SET arrival_time = arrival_time - interval '1 minute'";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_relation_and_function_over_the_schedule_counts_as_read() {
    let (_server, one, other) = two_clients().await;
    let change = one.one("SELECT id FROM changes LIMIT 1").await;
    for source in [
        "changes",
        "rotabase.changes",
        "changes_since('2000-01-01')",
        "violation_causes()",
        &format!("violation_causes('{R1}')"),
        &format!("violations_of_change('{change}')"),
        "events",
        "leg_history",
        "filed_legs",
        "unregistered_airports",
        "schedule_violations",
    ] {
        one.run_all(&[BEGIN, &format!("SELECT count(*) FROM {source}"), UNRELATED]).await;
        other.run(RETIME).await;
        assert_eq!(one.attempt("COMMIT").await, "40001", "{source}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guard_on_changes_conflicts_only_with_changes_that_it_selects() {
    let (_server, one, other) = two_clients().await;
    let guarded = async |talk: &TestClient, key: &str, name: &str| {
        let insert = format!(
            "INSERT INTO rotations (name) SELECT '{name}'
             WHERE NOT EXISTS (SELECT FROM changes WHERE correlation_id = '{key}')"
        );
        talk.run_all(&[&format!("SET rotabase.correlation_id = '{key}'"), BEGIN, &insert]).await;
    };
    for (keys, expected) in [(["x", "x"], "40001"), (["y", "z"], "00000")] {
        guarded(&one, keys[0], "first").await;
        guarded(&other, keys[1], "second").await;
        one.run("COMMIT").await;
        assert_eq!(other.attempt("COMMIT").await, expected, "{keys:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn procedures_and_derived_values_count_as_read() {
    let (_server, one, other) = two_clients().await;
    let id = one.one("SELECT id FROM legs").await;
    let delay = format!("CALL delay_leg('{id}', '30 minutes')");
    for (reading, writing) in [
        // The delay would have pushed the new leg.
        (delay.as_str(), leg(Some(R1), 2, 10, "MUC", "FRA").as_str()),
        (&delay, "UPDATE airports SET minimum_ground_time = '2 hours'"),
        ("CALL chain_open_legs()", &leg(None, 3, 12, "FRA", "MUC")),
        ("CALL assign_open_rotations()", &leg(Some(R2), 4, 12, "FRA", "MUC")),
        (&leg(None, 5, 14, "FRA", "MUC"), "UPDATE airports SET time_zone = 'Europe/Berlin'"),
        (
            "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZA', 'R2')",
            "UPDATE rotations SET name = 'other' WHERE name = 'R2'",
        ),
        (
            "INSERT INTO airports (code) VALUES ('FRA')
             ON CONFLICT (code) DO UPDATE SET minimum_ground_time = '2 hours'",
            "UPDATE airports SET minimum_ground_time = '1 hour'",
        ),
    ] {
        one.run_all(&[BEGIN, reading, UNRELATED]).await;
        other.run(writing).await;
        assert_eq!(one.attempt("COMMIT").await, "40001", "{reading}");
    }
    // A delay does not depend on other rotations.
    one.run_all(&[BEGIN, &delay]).await;
    other.run(&leg(Some(R2), 6, 16, "MUC", "FRA")).await;
    one.run("COMMIT").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_counts_as_read() {
    let (_server, one, other) = two_clients().await;
    one.run_all(&[BEGIN, UNRELATED]).await;
    let export = one.0.copy_out("COPY ssim TO STDOUT").await.unwrap();
    export.try_collect::<Vec<_>>().await.unwrap();
    other.run(RETIME).await;
    one.refused("COMMIT", "40001").await;
    // Each of these finds its row as it should be, and writes nothing.
    for (copy, input, writing) in [
        ("leg_rotations FROM STDIN (FORMAT csv)", "R1,LH,1,,FRA,2026-03-01", "DELETE FROM legs"),
        ("airports (code) FROM STDIN (ON_CONFLICT ignore)", "FRA", "DELETE FROM airports"),
    ] {
        one.run_all(&[BEGIN, UNRELATED]).await;
        one.copy(&format!("COPY {copy}"), input).await.unwrap();
        other.run(writing).await;
        assert_eq!(one.attempt("COMMIT").await, "40001", "{copy}");
    }
}
