//! Tests of statements that move several legs at once. Overlaps are checked at the end of the statement, regardless of
//! row order.

use std::time::Duration;

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, R2, leg, shift, two_clients};

/// Replaces all legs with `legs` consecutive hourly legs in each of R1 and R2.
async fn fill(talk: &TestClient, legs: usize) {
    talk.run("DELETE FROM legs").await;
    for hour in 0..legs {
        talk.run(&leg(Some(R1), hour + 1, hour, "FRA", "MUC")).await;
        talk.run(&leg(Some(R2), hour + 101, hour, "MUC", "FRA")).await;
    }
}

/// Returns the flight numbers of a rotation in departure order.
async fn assigned(talk: &TestClient, rotation: &str) -> String {
    let legs = format!(
        "SELECT string_agg(flight_number::text, ' ' ORDER BY departure_time) FROM legs WHERE rotation_id = '{rotation}'"
    );
    talk.one(&legs).await
}

#[tokio::test]
async fn one_update_swaps_legs_between_rotations() {
    let (_server, one, _other) = two_clients().await;
    fill(&one, 6).await;
    let swap = format!(
        "UPDATE legs SET rotation_id = CASE rotation_id WHEN '{R1}' THEN '{R2}'::uuid ELSE '{R1}' END \
         WHERE rotation_id IN ('{R1}', '{R2}') AND departure_time >= '2026-03-01 03:00Z'"
    );
    one.run(&swap).await;
    assert_eq!(assigned(&one, R1).await, "1 2 3 104 105 106");
    assert_eq!(assigned(&one, R2).await, "101 102 103 4 5 6");
    one.run_all(&["BEGIN", &swap, "COMMIT"]).await;
    assert_eq!(assigned(&one, R1).await, "1 2 3 4 5 6");
    // The highest returned version is the rotation's final version.
    let returned = one.rows(&format!("{swap} RETURNING rotation_id, version")).await;
    assert_eq!(returned.len(), 6);
    let version = |row: &String| row.split_once('|').unwrap().1.parse::<i64>().unwrap();
    for rotation in [R1, R2] {
        let of_rotation = returned.iter().filter(|row| row.starts_with(rotation));
        let newest = format!("SELECT version FROM rotations WHERE id = '{rotation}'");
        assert_eq!(of_rotation.map(version).max().unwrap().to_string(), one.one(&newest).await);
    }
}

/// Checks that concurrent shifts of one rotation all succeed and add up.
async fn move_at_once(talks: Vec<TestClient>) {
    let moves = sized(4, 12);
    fill(&talks[0], 20).await;
    // A strong read waits until the session's node has applied the last leg.
    for talk in &talks {
        talk.run("SET rotabase.consistency = 'strong'; SELECT count(*) FROM legs; RESET rotabase.consistency").await;
    }
    let first = "SELECT extract(epoch FROM min(departure_time) - '2026-03-01Z')::int / 60 FROM legs WHERE flight_number < 100";
    let watching = &talks[0];
    let sessions = i32::try_from(talks.len()).unwrap() - 1;
    let moving = talks.iter().skip(1).enumerate().map(|(at, talk)| async move {
        let by = [7, -3, 11][at % 3];
        for _ in 0..moves {
            talk.run(&shift(by, &format!("rotation_id = '{R1}'"))).await;
        }
        by * moves
    });
    let all = futures::future::join_all(moving);
    let moved: i32 = tokio::time::timeout(Duration::from_secs(60), all).await.unwrap().iter().sum();
    watching.run("SET rotabase.consistency = 'strong'").await;
    assert!(sessions > 1);
    assert_eq!(watching.one(first).await, moved.to_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_rotation_shifts_add_up() {
    let (server, one, other) = two_clients().await;
    let third = TestClient::to(&server).await;
    move_at_once(vec![one, other, third, TestClient::to(&server).await]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn concurrent_rotation_shifts_add_up_on_three_nodes() {
    let cluster = Cluster::start_with_shards(3, sized(4, 16));
    let mut talks = vec![TestClient::to(cluster.node(1)).await];
    talks[0]
        .run(&format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2')"))
        .await;
    for node in 1..=3 {
        talks.push(TestClient::to(cluster.node(node)).await);
    }
    move_at_once(talks).await;
}
