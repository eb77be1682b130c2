//! Tests of `CALL undo(..)`, which reverts a change and preserves unrelated later changes.

use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::schedule::{R1, R2, leg, two_clients};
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

#[tokio::test]
async fn every_kind_of_change_can_be_undone_and_redone() {
    let (_server, one, _other) = two_clients().await;
    one.run_all(&[
        &leg(Some(R1), 2, 10, "MUC", "FRA"),
        &leg(None, 3, 12, "FRA", "MUC"),
        &format!("UPDATE airplanes SET rotation_id = '{R1}'"),
    ])
    .await;
    for sql in [
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('JFK', '1 hour'), ('HAM', '30 minutes')".to_owned(),
        "UPDATE airports SET minimum_ground_time = '50 minutes'".to_owned(),
        "DELETE FROM airports WHERE code = 'MUC'".to_owned(),
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-AIZB', '320')".to_owned(),
        "UPDATE airplanes SET aircraft_type = '321', rotation_id = NULL".to_owned(),
        "DELETE FROM airplanes".to_owned(),
        "INSERT INTO rotations (name) VALUES ('new')".to_owned(),
        "UPDATE rotations SET name = 'other'".to_owned(),
        format!("DELETE FROM rotations WHERE id = '{R1}'"),
        leg(Some(R2), 4, 10, "FRA", "MUC"),
        leg(None, 5, 10, "FRA", "MUC"),
        "UPDATE legs SET departure_time = departure_time + interval '10 minutes', aircraft_type = '32N'".to_owned(),
        format!("UPDATE legs SET rotation_id = '{R2}'"),
        "UPDATE legs SET rotation_id = NULL".to_owned(),
        "UPDATE legs SET flight_number = flight_number + 100, day_of_origin = day_of_origin + 1".to_owned(),
        "DELETE FROM legs".to_owned(),
        "TRUNCATE legs, airplanes, rotations".to_owned(),
        format!("BEGIN; {}; UPDATE legs SET rotation_id = '{R2}'; DELETE FROM rotations WHERE id = '{R1}'; COMMIT", leg(Some(R2), 7, 20, "FRA", "MUC")),
    ] {
        let before = shown(&one).await;
        let id = one.change(&sql).await;
        let after = shown(&one).await;
        let undone = one.change(&undo(&[&id])).await;
        assert_eq!(shown(&one).await, before, "{sql}");
        let said = one.one(&format!("SELECT undone_by FROM changes WHERE id = '{id}'")).await;
        assert_eq!(said, undone, "{sql}");
        let said = one.one(&format!("SELECT undoes FROM changes WHERE id = '{undone}'")).await;
        assert_eq!(said, format!("{{{id}}}"));
        let error = one.refused(&undo(&[&id]), "55000").await;
        assert!(error.detail().unwrap().contains(&undone), "{error:?}");
        // Undoing the undo restores the change.
        let again = one.change(&undo(&[&undone])).await;
        assert_eq!(shown(&one).await, after, "{sql}");
        let said = one.one(&format!("SELECT undone_by IS NULL FROM changes WHERE id = '{id}'")).await;
        assert_eq!(said, "t");
        one.run(&undo(&[&again])).await;
        assert_eq!(shown(&one).await, before, "{sql}");
    }
}

#[tokio::test]
async fn undo_conflicts_only_on_changed_fields() {
    let (_server, one, other) = two_clients().await;
    one.run(&leg(Some(R1), 2, 10, "MUC", "FRA")).await;
    let later = "UPDATE legs SET departure_time = departure_time + interval '10 minutes' WHERE flight_number = 1";
    let id = one.change(later).await;
    // Later changes to other fields of the leg and to other legs are preserved.
    other.run_all(&[
        "SET application_name = 'colleague'",
        "UPDATE legs SET aircraft_type = '32N'",
        "UPDATE legs SET arrival_time = arrival_time + interval '5 minutes' WHERE flight_number = 2",
        &leg(Some(R1), 3, 12, "FRA", "MUC"),
    ])
    .await;
    one.run(&undo(&[&id])).await;
    let legs = "SELECT flight_number, departure_time AT TIME ZONE 'UTC', aircraft_type FROM legs ORDER BY 1";
    assert_eq!(
        one.rows(legs).await,
        ["1|2026-03-01 08:00:00|32N", "2|2026-03-01 10:00:00|32N", "3|2026-03-01 12:00:00|"]
    );
    // A later change to the same field blocks the undo.
    let id = one.change(later).await;
    let theirs = other
        .change("UPDATE legs SET departure_time = '2026-03-01 08:30Z' WHERE flight_number = 1")
        .await;
    let error = one.refused(&undo(&[&id]), "55000").await;
    let detail = error.detail().unwrap();
    assert!(detail.contains("departure_time of leg LH1/01MAR26 FRA-MUC"), "{detail}");
    assert!(detail.contains("by rotabase at 20"), "{detail}");
    assert!(error.hint().unwrap().contains(&theirs), "{error:?}");
    assert_eq!(one.rows(legs).await[0], "1|2026-03-01 08:30:00|32N", "nothing has happened");
    one.run(&undo(&[&id, &theirs])).await;
    assert_eq!(one.rows(legs).await[0], "1|2026-03-01 08:00:00|32N");
    one.refused("CALL undo('00000000-0000-7000-8000-000000000001')", "P0002").await;
    one.refused("CALL undo(NULL)", "22004").await;
}

#[tokio::test]
async fn undo_error_names_the_obstacle() {
    let (_server, one, other) = two_clients().await;
    let moved = one
        .change(
            "UPDATE legs SET departure_time = departure_time + interval '4 hours', \
        arrival_time = arrival_time + interval '4 hours'",
        )
        .await;
    other.run(&leg(Some(R1), 9, 8, "FRA", "MUC")).await;
    let error = one.refused(&undo(&[&moved]), "55000").await;
    assert!(error.detail().unwrap().contains("would overlap leg LH9/01MAR26 FRA-MUC"), "{error:?}");
    let made = one.change("INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-000000000003', 'R3')",
    )
    .await;
    other.run("UPDATE legs SET rotation_id = '00000000-0000-4000-8000-000000000003' WHERE flight_number = 9").await;
    let error = one.refused(&undo(&[&made]), "55000").await;
    assert!(
        error.detail().unwrap().contains("rotation \"R3\" was later given leg LH9"),
        "{error:?}"
    );
    let left = one.change(&format!("DELETE FROM rotations WHERE id = '{R1}'")).await;
    other.run("DELETE FROM legs WHERE flight_number = 1").await;
    let error = one.refused(&undo(&[&left]), "55000").await;
    assert!(
        error.detail().unwrap().contains("The leg LH1/01MAR26 FRA-MUC was deleted later"),
        "{error:?}"
    );
}

#[tokio::test]
async fn undo_is_part_of_its_transaction() {
    let (_server, one, other) = two_clients().await;
    let before = shown(&one).await;
    let first = one.change("UPDATE legs SET aircraft_type = '32N'").await;
    let second = one.change("UPDATE airports SET minimum_ground_time = '1 hour'").await;
    let after = shown(&one).await;
    one.run_all(&["BEGIN", &undo(&[&first])]).await;
    assert_ne!(shown(&one).await, after);
    assert_eq!(shown(&other).await, after);
    one.refused(&undo(&[&first]), "55000").await;
    one.run("ROLLBACK").await;
    assert_eq!(shown(&one).await, after);
    one.run_all(&[
        "BEGIN",
        &undo(&[&second]),
        "SAVEPOINT a",
        &undo(&[&first]),
        "ROLLBACK TO a",
        "COMMIT",
    ])
    .await;
    let block = one.one(LAST_CHANGE).await;
    let undone = |id: &str| format!("SELECT undone_by FROM changes WHERE id = '{id}'");
    assert_eq!(one.one(&undone(&second)).await, block);
    assert_eq!(one.one(&undone(&first)).await, "");
    one.run(&undo(&[&first])).await;
    assert_eq!(shown(&one).await, before);
}

#[tokio::test]
async fn an_undo_needs_the_rights_of_its_statements() {
    let (server, one, _other) = two_clients().await;
    let id = one.change("UPDATE legs SET aircraft_type = '32N'").await;
    one.run_all(&[
        "CREATE ROLE planner LOGIN PASSWORD 'secret'",
        "GRANT SELECT, INSERT, DELETE ON legs TO planner",
    ])
    .await;
    let talk = TestClient::to(&server).await;
    talk.run("SET ROLE planner").await;
    talk.refused(&undo(&[&id]), "42501").await;
    one.run("GRANT UPDATE ON legs TO planner").await;
    talk.run(&undo(&[&id])).await;
}

/// Loads an SSIM file with one daily flight that departs `departure` minutes after midnight.
fn load(server: &Server, departure: u32, (from, to): (&str, &str)) {
    let record = Record {
        flight: 145,
        variation: 1,
        sequence: 1,
        period: (from, to, "1234567"),
        airports: ("FRA", "MUC"),
        minutes: (departure, departure + 60),
        aircraft_type: "320",
    };
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file.ssim");
    std::fs::write(&path, ssim::file("RB", "01NOV26", "30NOV26", &[record])).unwrap();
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
                .one(&format!("SELECT id FROM changes WHERE note = 'session {at}' ORDER BY changed_at DESC LIMIT 1"))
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
fn notes_and_undo_need_no_more_than_a_majority() {
    let mut cluster = Cluster::start(3);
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
