//! COPY, CALL and TRUNCATE in READ COMMITTED transactions: they wait for their rows, and report only their last run.

use rotabase_tests::client::{TestClient, state};
use rotabase_tests::schedule::{shift, two_clients};
use rotabase_tests::ssim::{Record, file};

use super::repeated_statements::{run_behind, run_when_blocking};

const SSIM: &str = "COPY ssim FROM STDIN";

/// Returns a file with flight RB7 from 1 March until `last_day`.
fn season(last_day: &str, hour: u32) -> String {
    let record = Record::daily(7, ("01MAR26", last_day), (60 * hour, 60 * hour + 50));
    file("RB", "01MAR26", "31MAR26", &[record])
}

/// Runs a COPY, and commits `holder` once the COPY waits for it. Returns the SQLSTATE.
async fn copy_behind(waiter: &TestClient, sql: &str, input: &str, holder: &TestClient) -> String {
    let process = waiter.one("SELECT pg_backend_pid()").await;
    waiter.notices();
    state(tokio::join!(waiter.copy(sql, input), run_when_blocking(holder, &process, &["COMMIT"])).0)
}

/// Returns the only notice that contains `text`.
fn notice_with(client: &TestClient, text: &str) -> String {
    let mut notices = client.notices();
    notices.retain(|it| it.message().contains(text));
    assert_eq!(notices.len(), 1, "{notices:?}");
    notices[0].message().to_owned()
}

#[tokio::test]
async fn imports_and_edits_wait_for_each_other() {
    let (_server, importer, editor) = two_clients().await;
    importer.copy(SSIM, &season("03MAR26", 9)).await.unwrap();
    let one_leg = "carrier = 'RB' AND day_of_origin = '2026-03-02'";

    editor.run(&format!("BEGIN; UPDATE legs SET aircraft_type = '321' WHERE {one_leg}")).await;
    importer.run("BEGIN").await;
    assert_eq!(copy_behind(&importer, SSIM, &season("03MAR26", 11), &editor).await, "00000");
    assert!(notice_with(&importer, "3 legs:").contains("3 re-timed"));

    let edit = format!("BEGIN; {}; COMMIT", shift(5, one_leg));
    run_behind((&editor, &edit), (&importer, &["COMMIT"])).await;
    let stored =
        format!("SELECT aircraft_type || ' ' || departure_time::time FROM legs WHERE {one_leg}");
    assert_eq!(editor.one(&stored).await, "321 10:05:00");
}

#[tokio::test]
async fn imports_of_new_legs_wait_for_the_flight() {
    let (_server, one, other) = two_clients().await;

    for (before, after) in [("BEGIN", "COMMIT"), ("", "")] {
        one.run_all(&["TRUNCATE legs", "BEGIN"]).await;
        one.copy(SSIM, &season("02MAR26", 9)).await.unwrap();

        other.run(before).await;
        assert_eq!(copy_behind(&other, SSIM, &season("03MAR26", 9), &one).await, "00000");
        assert!(notice_with(&other, "3 legs:").contains(" 1 new"));
        other.run(after).await;
        assert_eq!(one.one("SELECT count(*) FROM legs").await, "3");
    }
}

#[tokio::test]
async fn imports_of_other_flights_wait_for_the_period() {
    let (_server, one, other) = two_clients().await;
    let replace = format!("{SSIM} (REPLACE)");
    let next =
        file("RB", "01MAR26", "31MAR26", &[Record::daily(8, ("01MAR26", "02MAR26"), (60, 110))]);

    for (begin, code, flight) in [
        ("", "00000", "8"),
        ("BEGIN", "00000", "8"),
        ("BEGIN ISOLATION LEVEL REPEATABLE READ", "40001", "7"),
    ] {
        one.run_all(&["TRUNCATE legs", "BEGIN"]).await;
        one.copy(&replace, &season("02MAR26", 9)).await.unwrap();

        other.run(begin).await;
        assert_eq!(copy_behind(&other, &replace, &next, &one).await, code, "{begin}");
        other.run("COMMIT").await;
        assert_eq!(one.rows("SELECT DISTINCT flight_number FROM legs").await, [flight], "{begin}");
    }
}

#[tokio::test]
async fn truncate_waits_for_an_import_that_only_adds_legs() {
    let (_server, one, other) = two_clients().await;
    one.copy(SSIM, &season("02MAR26", 9)).await.unwrap();
    one.run("BEGIN").await;
    one.copy(SSIM, &season("03MAR26", 9)).await.unwrap();

    run_behind((&other, "BEGIN; TRUNCATE legs, airports CASCADE; COMMIT"), (&one, &["COMMIT"]))
        .await;
    assert_eq!(one.one("SELECT count(*) FROM legs").await, "0");
    assert_eq!(one.one("SELECT count(*) FROM filed_legs").await, "0");
}

#[tokio::test]
async fn loads_wait_for_their_new_keys() {
    let (_server, one, other) = two_clients().await;

    for (action, code, report) in [
        ("update", "HAM", "existing rows: 1 changed, 0 unchanged"),
        ("ignore", "BER", "1 existing row was skipped"),
    ] {
        let sql =
            format!("COPY airports (code, minimum_ground_time) FROM STDIN (ON_CONFLICT {action})");
        one.run("BEGIN").await;
        one.copy(&sql, &format!("{code}\t00:30\n")).await.unwrap();

        other.run("BEGIN").await;
        assert_eq!(copy_behind(&other, &sql, &format!("{code}\t00:45\n"), &one).await, "00000");
        assert_eq!(notice_with(&other, "existing"), report);
        other.run("COMMIT").await;
    }
}

#[tokio::test]
async fn loads_share_a_new_rotation() {
    let (_server, one, other) = two_clients().await;
    let sql = "COPY leg_rotations FROM STDIN (FORMAT csv)";
    one.copy(SSIM, &season("02MAR26", 9)).await.unwrap();
    one.run("BEGIN").await;
    one.copy(sql, "New,RB,7,,FRA,2026-03-01\n").await.unwrap();

    other.run("BEGIN").await;
    assert_eq!(copy_behind(&other, sql, "new,RB,7,,FRA,2026-03-02\n", &one).await, "00000");
    other.run("COMMIT").await;
    assert_eq!(one.rows("SELECT legs FROM rotations WHERE name ILIKE 'new'").await, ["2"]);
}

#[tokio::test]
async fn a_waiting_load_obeys_its_timeout_and_its_revisions() {
    let (_server, one, other) = two_clients().await;
    let sql = "COPY airports (code, revision, minimum_ground_time) FROM STDIN \
               (FORMAT csv, ON_CONFLICT update)";
    one.run("BEGIN; UPDATE airports SET minimum_ground_time = '1 hour'").await;

    other.run("BEGIN; SAVEPOINT s; SET LOCAL lock_timeout = '10ms'").await;
    assert_eq!(state(other.copy(sql, "HAM,1,00:20\nFRA,1,00:20\n").await), "55P03");
    assert_eq!(other.notices(), []);
    assert_eq!(other.one("ROLLBACK TO s; SELECT count(*) FROM airports").await, "2");

    assert_eq!(copy_behind(&other, sql, "FRA,1,00:20\n", &one).await, "40001");
}

#[tokio::test]
async fn procedures_run_again_after_a_wait() {
    let (_server, one, other) = two_clients().await;
    let id = one.one("SELECT id FROM legs").await;
    let delay = format!("BEGIN; CALL delay_leg('{id}', '10 minutes')");

    one.run(&delay).await;
    run_behind((&other, &delay), (&one, &["COMMIT"])).await;
    assert_eq!(other.notices().len(), 1);
    assert_eq!(other.one("COMMIT; SELECT departure_time::time FROM legs").await, "08:20:00");

    // Both transactions would restore the same leg.
    let undo = format!("BEGIN; CALL undo('{}')", one.change("DELETE FROM legs").await);
    let process = other.one("SELECT pg_backend_pid()").await;
    one.run(&undo).await;
    tokio::join!(other.refused(&undo, "55000"), run_when_blocking(&one, &process, &["COMMIT"]));
}

#[tokio::test]
async fn a_repeated_plan_creates_its_rotations_once() {
    let (_server, one, other) = two_clients().await;
    one.run("DELETE FROM rotations; UPDATE airplanes SET aircraft_type = '320'").await;
    one.run_all(&["UPDATE legs SET aircraft_type = '320'", "BEGIN", &shift(5, "true")]).await;

    run_behind((&other, "BEGIN; CALL plan_season(); COMMIT"), (&one, &["COMMIT"])).await;
    assert_eq!(one.rows("SELECT first_departure::time FROM rotations").await, ["08:05:00"]);
}

/// A transaction locks the homes of only its first 65,536 legs. An upsert into another rotation waits only at the home.
#[tokio::test]
#[ignore = "slow"]
async fn held_locks_do_not_count_again_towards_the_limits() {
    let (_server, one, other) = two_clients().await;
    one.run("INSERT INTO rotations (name) SELECT 'many' FROM generate_series(1, 1000)").await;
    let upsert = |rotation: &str| {
        format!(
            "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin,
                departure_airport, arrival_airport, departure_time, arrival_time)
             SELECT md5('new')::uuid, id, 'LH', 2, '2026-03-02', 'MUC', 'FRA',
                '2026-03-02 08:00Z', '2026-03-02 09:00Z' FROM rotations WHERE name = '{rotation}'
             ON CONFLICT DO NOTHING RETURNING id"
        )
    };

    one.run("BEGIN").await;
    one.run_all(&["UPDATE rotations SET name = name"; 66]).await;
    one.run(&upsert("R1")).await;

    other.run("BEGIN").await;
    assert!(run_behind((&other, &upsert("R2")), (&one, &["COMMIT"])).await.is_empty());
}
