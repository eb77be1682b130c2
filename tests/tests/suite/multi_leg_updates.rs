//! Tests of statements that move several legs at once. Overlaps are checked at the end of the statement, regardless of
//! row order.

use std::time::Duration;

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

/// Swaps the times of two legs of R1.
const SWAP: &str = "UPDATE legs l SET departure_time = o.departure_time, arrival_time = o.arrival_time FROM legs o \
    WHERE l.flight_number IN (1, 2) AND o.flight_number = 3 - l.flight_number AND o.day_of_origin = l.day_of_origin";

#[tokio::test]
async fn rotation_shifts_regardless_of_row_order() {
    let (_server, one, other) = two_clients().await;
    fill(&one, 12).await;
    let of_line = format!("rotation_id = '{R1}'");
    let first = "SELECT min(departure_time) AT TIME ZONE 'UTC' FROM legs WHERE flight_number < 100";
    one.run(&shift(20, &of_line)).await;
    assert_eq!(one.one(first).await, "2026-03-01 00:20:00");
    one.run(&shift(-40, &of_line)).await;
    one.run_all(&["BEGIN", &shift(70, &of_line), SWAP, &shift(-30, &of_line)]).await;
    assert_eq!(one.one(first).await, "2026-03-01 00:20:00");
    assert_eq!(assigned(&one, R1).await, "2 1 3 4 5 6 7 8 9 10 11 12");
    // Another session may add a leg to the rotation concurrently.
    other.run(&leg(Some(R1), 50, 40, "FRA", "MUC")).await;
    one.run("COMMIT").await;
    one.run(&format!(
        "WITH moved AS ({} RETURNING *) SELECT count(*) FROM moved",
        shift(5, &of_line)
    ))
    .await;
    assert_eq!(one.one(first).await, "2026-03-01 00:25:00");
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

#[tokio::test]
async fn two_legs_swap_their_times_and_keep_one_history() {
    let (_server, one, other) = two_clients().await;
    fill(&one, 3).await;
    other.run("LISTEN schedule_violations").await;
    let before = one.one("SELECT id, revision FROM legs WHERE flight_number = 1").await;
    let (id, _) = before.split_once('|').unwrap();
    one.run(SWAP).await;
    assert_eq!(assigned(&one, R1).await, "2 1 3");
    assert_eq!(
        one.one("SELECT id, revision FROM legs WHERE flight_number = 1").await,
        format!("{id}|2")
    );
    for history in
        ["leg_history WHERE".to_owned(), format!("rotation_history WHERE rotation_id = '{R1}' AND")]
    {
        for number in [1, 2] {
            let changes = one.rows(&format!(
                "SELECT change->'block_time' IS NOT NULL OR change->'departure_time' IS NOT NULL, before IS NULL, \
                 after->>'departure_time' FROM {history} leg_id = (SELECT id FROM legs WHERE flight_number = {number}) \
                 ORDER BY version"
            )).await;
            assert_eq!(changes.len(), 2, "{history} {number}: {changes:?}");
            assert!(changes[1].starts_with("t|f|"), "{history}: {changes:?}");
        }
    }
    // Swapping also works repeatedly within a transaction.
    one.run_all(&["BEGIN", SWAP, SWAP, SWAP, "COMMIT"]).await;
    assert_eq!(assigned(&one, R1).await, "1 2 3");
}

#[tokio::test]
async fn overlap_error_shows_the_new_times() {
    let (_server, one, _other) = two_clients().await;
    fill(&one, 4).await;
    let all_at_ten = "UPDATE legs SET departure_time = '2026-03-01 10:00Z', arrival_time = '2026-03-01 11:00Z' \
        WHERE flight_number IN (1, 2)";
    let refused = one.refused(all_at_ten, "23P01").await;
    let detail = refused.detail().unwrap();
    assert_eq!(
        detail.matches("2026-03-01 10:00:00Z to 2026-03-01 11:00:00Z").count(),
        2,
        "{detail}"
    );
    one.refused(&shift(30, "flight_number IN (1, 2)"), "23P01").await;
    assert_eq!(assigned(&one, R1).await, "1 2 3 4");
    one.run("UPDATE legs SET day_of_origin = day_of_origin + 1, flight_number = flight_number + 20, suffix = 'X' \
        WHERE flight_number < 100").await;
    assert_eq!(assigned(&one, R1).await, "21 22 23 24");
}

#[tokio::test]
async fn copy_upsert_shifts_a_whole_rotation() {
    let (_server, one, _other) = two_clients().await;
    fill(&one, 5).await;
    let rows = one.rows("SELECT id, departure_time + interval '1 hour', arrival_time + interval '1 hour', 'LH', \
        flight_number, day_of_origin, 'FRA', 'MUC', rotation_id FROM legs WHERE flight_number < 100 ORDER BY flight_number").await;
    let rows: Vec<String> = rows.iter().map(|row| row.replace('|', ",") + "\n").collect();
    let input = rows.concat();
    let copy = "COPY legs (id, departure_time, arrival_time, carrier, flight_number, day_of_origin, departure_airport, \
        arrival_airport, rotation_id) FROM STDIN WITH (FORMAT csv, ON_CONFLICT update)";
    assert_eq!(one.copy(copy, &input).await.unwrap(), 5);
    assert_eq!(
        one.one(
            "SELECT min(departure_time) AT TIME ZONE 'UTC' FROM legs WHERE flight_number < 100"
        )
        .await,
        "2026-03-01 01:00:00"
    );
}

#[tokio::test]
async fn deleting_a_rotation_reports_its_open_legs() {
    let (server, one, _other) = two_clients().await;
    fill(&one, 3).await;
    let deleted = server.psql(&format!("DELETE FROM rotations WHERE id = '{R1}'"));
    assert_eq!(deleted.err.trim(), "NOTICE:  3 legs are now open");
    assert_eq!(server.psql("DELETE FROM rotations WHERE name = 'nobody'").err, "");
}

/// Checks that concurrent shifts of one rotation all succeed and add up.
async fn move_at_once(talks: Vec<TestClient>) {
    const MOVES: i32 = 12;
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
        for _ in 0..MOVES {
            talk.run(&shift(by, &format!("rotation_id = '{R1}'"))).await;
        }
        by * MOVES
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
async fn concurrent_rotation_shifts_add_up_on_three_nodes() {
    let cluster = Cluster::start(3);
    let mut talks = vec![TestClient::to(cluster.node(1)).await];
    talks[0]
        .run(&format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2')"))
        .await;
    for node in 1..=3 {
        talks.push(TestClient::to(cluster.node(node)).await);
    }
    move_at_once(talks).await;
}
