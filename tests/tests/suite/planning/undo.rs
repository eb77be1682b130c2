//! Tests of `CALL undo(..)`, which reverts a change and preserves unrelated later changes.

use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::schedule::{R2, leg, two_clients};
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

fn undo(ids: &[&str]) -> String {
    let ids: Vec<String> = ids.iter().map(|id| format!("'{id}'")).collect();
    format!("CALL undo({})", ids.join(", "))
}

/// Dumps the schedule without versions and revisions.
async fn shown(talk: &TestClient) -> Vec<String> {
    let mut all = Vec::new();
    for query in [
        "SELECT code, minimum_ground_time FROM airports ORDER BY 1",
        "SELECT registration, aircraft_type, minimum_ground_time, rotation_id FROM airplanes ORDER BY 1",
        "SELECT id, name, legs FROM rotations ORDER BY 1",
        "SELECT id, rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time, service_type, aircraft_type, operating_carrier FROM legs ORDER BY 1",
        "SELECT leg_id, departure_time, arrival_time FROM filed_legs ORDER BY 1",
    ] {
        all.extend(talk.rows(query).await);
    }
    all
}

/// Loads an SSIM file with one daily flight that departs `departure` minutes after midnight.
fn load(server: &Server, departure: u32, (from, to): (&str, &str)) {
    let record = Record::daily(145, (from, to), (departure, departure + 60));
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file.ssim");
    std::fs::write(&path, ssim::file("RB", from, to, &[record])).unwrap();
    server.run(&format!("\\copy ssim from '{}'", path.display()));
}

#[tokio::test]
async fn undoing_a_load_restores_the_earlier_filings() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run("SET rotabase.consistency = 'strong'").await;
    load(&server, 600, ("02NOV26", "08NOV26"));
    let before = shown(&talk).await;
    load(&server, 630, ("02NOV26", "08NOV26"));
    let second = talk.one(LAST_CHANGE).await;
    // Undoing one load does not affect the days of another.
    load(&server, 660, ("16NOV26", "22NOV26"));
    let third = talk.one(LAST_CHANGE).await;
    talk.run(&undo(&[&second])).await;
    talk.run(&undo(&[&third])).await;
    assert_eq!(shown(&talk).await, before);
}

/// Checks that concurrent sessions that each change and undo a rotation's legs leave them unchanged.
async fn undo_at_once(talks: Vec<TestClient>) {
    let before = shown(&talks[0]).await;
    let changing = talks.iter().enumerate().map(|(at, talk)| async move {
        let note = format!("SET rotabase.note = 'session {at}'");
        talk.run(&note).await;
        for turn in 0..10 {
            let column = ["aircraft_type", "service_type", "operating_carrier"][at % 3];
            let value = ["32N", "C", "LX"][at % 3];
            talk.run(&format!("UPDATE legs SET {column} = '{value}'")).await;
            let id = talk
                .one(&format!(
                    "SELECT id FROM changes WHERE note = 'session {at}' \
                     ORDER BY changed_at DESC LIMIT 1"
                ))
                .await;
            assert!(!id.is_empty(), "turn {turn}");
            talk.run(&undo(&[&id])).await;
        }
    });
    futures::future::join_all(changing).await;
    assert_eq!(shown(&talks[0]).await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_undos_restore_the_schedule() {
    let (server, one, other) = two_clients().await;
    for hour in 0..6 {
        one.run(&leg(Some(R2), hour + 10, hour, "FRA", "MUC")).await;
    }
    let third = TestClient::to(&server).await;
    third.run("SET rotabase.consistency = 'strong'").await;
    undo_at_once(vec![one, other, third]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn concurrent_undos_restore_the_schedule_on_three_nodes() {
    let cluster = Cluster::start(3);
    let mut talks = Vec::new();
    for node in 1..=3 {
        talks.push(TestClient::to(cluster.node(node)).await);
        talks[node - 1].run("SET rotabase.consistency = 'strong'").await;
    }
    talks[0].run(&format!("INSERT INTO rotations (id, name) VALUES ('{R2}', 'R2')")).await;
    for hour in 0..6 {
        talks[0].run(&leg(Some(R2), hour + 10, hour, "FRA", "MUC")).await;
    }
    undo_at_once(talks).await;
}

#[test]
#[ignore = "slow"]
fn notes_and_undo_need_no_more_than_a_majority() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    cluster.kill(3);
    for code in ["FRA", "MUC"] {
        let ask = |sql: &str| cluster.node(1).psql(sql);
        eventually("the two remaining nodes continue", || {
            let printed =
                ask("SET rotabase.consistency = 'strong'; SELECT count(*) + 7 FROM airports");
            if printed.out.contains('7') { Ok(()) } else { Err(printed.out) }
        });
        ask(&format!(
            "SET rotabase.note = '{code}'; INSERT INTO airports (code) VALUES ('{code}')"
        ))
        .expect_success();
        let id = ask(&format!("SELECT id FROM changes WHERE note = '{code}'")).expect_success();
        ask(&undo(&[id.trim()])).expect_success();
        assert_eq!(ask("SELECT count(*) FROM airports").expect_success().trim(), "0");
        // After the restart, node 1 has never been in contact with node 3.
        cluster.kill(1);
        cluster.restart(1);
    }
}
