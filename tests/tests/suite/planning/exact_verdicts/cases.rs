//! Single histories in which a verdict or a cause depends on rows that no longer exist.

use futures::future::join_all;
use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::server::Server;

use super::{INSERT_LEGS, effects, id, leg_row, verdicts};

const ROTATION: u64 = 100;

async fn with_rotation(server: &Server) -> TestClient {
    let session = TestClient::to(server).await;
    session.run(&format!("INSERT INTO rotations (id, name) VALUES ({}, 'R')", id(ROTATION))).await;
    session
}

fn open_leg(number: u64, flight: u64) -> String {
    format!("{INSERT_LEGS} VALUES {}", leg_row(number, None, flight, ["FRA", "MUC"], [360, 420]))
}

#[tokio::test]
#[ignore = "slow"]
async fn former_holder_of_a_designator_counts_after_thousands_of_changes() {
    let server = Server::start();
    let session = TestClient::to(&server).await;
    session.run(&open_leg(1, 7)).await;
    let second = session.change(&open_leg(2, 7)).await;
    let third = session.change(&open_leg(3, 7)).await;
    session.run(&format!("UPDATE legs SET flight_number = 8 WHERE id = {}", id(1))).await;
    let unrelated = session.0.prepare("INSERT INTO rotations DEFAULT VALUES").await.unwrap();
    for later_changes in [0, 4200] {
        for _ in 0..later_changes {
            session.0.execute(&unrelated, &[]).await.unwrap();
        }
        assert_eq!(effects(&session, &second).await, ["appeared|designator|2"]);
        assert_eq!(effects(&session, &third).await, ["appeared|designator|1"]);
        let causes = session.rows("SELECT change_id FROM violation_causes() ORDER BY leg_id").await;
        assert_eq!(causes, [second.clone(), third.clone()]);
    }
}

#[tokio::test]
async fn every_kind_of_write_reports_its_verdict() {
    let server = Server::start_sharded();
    let session = with_rotation(&server).await;
    session.run("SET rotabase.verdict = on").await;
    let statements = [
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'), ('D-B', '320')",
        &open_leg(1, 7),
        "UPDATE legs SET aircraft_type = '320' RETURNING id",
        "UPDATE legs SET service_type = 'G' RETURNING lower(carrier)",
        "WITH moved AS (UPDATE legs SET flight_number = 9 RETURNING id) SELECT count(*) FROM moved",
        "EXPLAIN ANALYZE UPDATE legs SET flight_number = 7",
        &format!("CALL delay_leg({}, '5 minutes')", id(1)),
        "CALL chain_open_legs()",
        "CALL assign_open_rotations()",
        "BEGIN; INSERT INTO rotations (name) SELECT 'S' || n FROM generate_series(1, 5000) n; COMMIT",
        "BEGIN ISOLATION LEVEL SERIALIZABLE; DELETE FROM airplane_rotations; COMMIT",
    ];
    let expected = ["0 violations appeared, 0 ended"];
    for statement in statements {
        session.run(statement).await;
        assert_eq!(verdicts(&session), expected, "{statement}");
    }
    session.run(&format!("CALL undo('{}')", session.one(LAST_CHANGE).await)).await;
    assert_eq!(verdicts(&session), expected, "undo");
    let ssim = include_str!("../../../../data/ssim/example_local.ssim");
    let copies = [
        ("airplane_rotations FROM STDIN (FORMAT csv, HEADER)", "registration,rotation\nD-B,R\n"),
        ("airports (code) FROM STDIN", "FRA\n"),
        ("leg_rotations FROM STDIN (FORMAT csv)", "R,RB,7,\"\",FRA,2026-06-01\n"),
        ("ssim FROM STDIN", ssim),
    ];
    for (target, data) in copies {
        session.copy(&format!("COPY {target}"), data).await.unwrap();
        assert_eq!(verdicts(&session), expected, "COPY {target}");
    }
    session.copy("COPY airports (code) FROM STDIN (ON_CONFLICT ignore)", "FRA\n").await.unwrap();
    session.run("CALL assign_open_rotations()").await;
    assert_eq!(verdicts(&session), [""; 0], "statements that store nothing");
    session.run("TRUNCATE legs").await;
    assert_eq!(verdicts(&session), expected, "TRUNCATE");
}

/// Concurrent changes share log entries and timestamps, and are applied to their shards in any order.
#[tokio::test]
async fn verdicts_of_concurrent_changes_add_up() {
    const SESSIONS: u64 = 6;
    const ROUNDS: u64 = 15;
    let server = Server::start_sharded();
    let insert = async |number: u64| {
        let (session, rotation) = (TestClient::to(&server).await, ROTATION + number);
        session.run(&format!("INSERT INTO rotations (id) VALUES ({})", id(rotation))).await;
        session.run("SET rotabase.verdict = on").await;
        for round in 0..ROUNDS {
            let times = [60 * round, 60 * round + 30];
            let row =
                leg_row(1000 * number + round, Some(rotation), round + 1, ["FRA", "FRA"], times);
            session.run(&format!("{INSERT_LEGS} VALUES {row}")).await;
        }
        let appeared = |notice: &String| notice.split(' ').next().unwrap().parse::<u64>().unwrap();
        verdicts(&session).iter().map(appeared).sum::<u64>()
    };
    let appeared: u64 = join_all((0..SESSIONS).map(insert)).await.iter().sum();
    assert_eq!(appeared, SESSIONS * ROUNDS);
    let session = TestClient::to(&server).await;
    let query = "SELECT c.id, v.leg_id FROM changes c, violations_of_change(c.id) v ORDER BY 2";
    let causes = session.rows("SELECT change_id, leg_id FROM violation_causes() ORDER BY 2").await;
    assert_eq!(session.rows(query).await, causes);
    assert_eq!(u64::try_from(causes.len()), Ok(appeared));
}
