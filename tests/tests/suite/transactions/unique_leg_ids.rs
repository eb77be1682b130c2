//! The primary key of `legs` holds within a statement, between concurrent writes, across nodes and after an upgrade.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;
use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::offline;
use rotabase_tests::files::unpack;
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;
use rotabase_tests::ssim;

use super::REPEATABLE;

const COLUMNS: &str = "id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                       departure_time, arrival_time";

/// The number of rotations that [`create_rotations`] makes.
const ROTATIONS: usize = 4;

fn leg_id(number: usize) -> String {
    format!("00000000-0000-4000-9000-{number:012}")
}

/// The values of a leg in a rotation. Legs with different numbers never overlap.
fn row(number: usize, rotation: usize) -> String {
    let (id, rotation_id) = (leg_id(number), uuid(rotation));
    let departure = format!("timestamptz '2026-11-02Z' + {number} * interval '2 hours'");
    format!(
        "('{id}', '{rotation_id}', 'RB', {rotation} + 1, '2026-11-02', 'FRA', 'MUC', {departure}, {departure} + '1 hour')"
    )
}

fn insert(number: usize, rotation: usize) -> String {
    format!("INSERT INTO legs ({COLUMNS}) VALUES {}", row(number, rotation))
}

/// The COPY line of an open leg of a flight.
fn line(number: usize, flight: usize) -> String {
    let id = leg_id(number);
    format!("{id}\t\\N\tRB\t{flight}\t2026-11-02\tFRA\tMUC\t2026-11-02 06:00Z\t2026-11-02 07:00Z\n")
}

async fn create_rotations(talk: &TestClient) {
    let rows: Vec<String> = (0..ROTATIONS).map(|it| format!("('{}')", uuid(it))).collect();
    talk.run(&format!("INSERT INTO rotations (id) VALUES {}", rows.join(", "))).await;
}

/// The rows that a statement has changed, or its SQLSTATE.
async fn outcome(talk: &TestClient, sql: &str) -> Result<u64, String> {
    talk.0.execute(sql, &[]).await.map_err(sqlstate)
}

fn sqlstate(error: tokio_postgres::Error) -> String {
    error.code().unwrap_or_else(|| panic!("{error:?}")).code().to_owned()
}

/// Asserts the number of legs, and that deleting them reveals no hidden leg.
async fn assert_legs(talk: &TestClient, count: usize) {
    talk.run("SET rotabase.consistency = 'strong'").await;
    assert_eq!(outcome(talk, "DELETE FROM legs").await, Ok(u64::try_from(count).unwrap()));
    assert_eq!(talk.one("SELECT count(*) FROM legs").await, "0", "hidden legs have appeared");
}

#[tokio::test]
async fn one_statement_cannot_repeat_an_id() {
    let server = Server::start_sharded();
    let talk = TestClient::to(&server).await;
    create_rotations(&talk).await;
    let twice = format!("{}, {}", insert(1, 0), row(1, 1));
    let in_parts = format!("WITH first AS ({}) {}", insert(1, 0), insert(1, 1));
    let copy = format!("COPY legs ({COLUMNS}) FROM STDIN");
    for begin in ["", "BEGIN"] {
        for sql in [&twice, &in_parts, &format!("{twice} RETURNING flight_number + 1")] {
            talk.run(begin).await;
            assert_eq!(talk.refused(sql, "23505").await.constraint(), Some("legs_pkey"));
            talk.run("ROLLBACK").await;
        }
        talk.run(begin).await;
        let error = talk.copy(&copy, &(line(1, 1) + &line(1, 2))).await.unwrap_err();
        let error = error.as_db_error().unwrap();
        assert_eq!(error.code().code(), "23505");
        assert!(error.where_().unwrap().contains("line 2"), "{error:?}");
        talk.run("ROLLBACK").await;
    }
    let upsert = "ON CONFLICT (id) DO UPDATE SET flight_number = 9";
    talk.refused(&format!("{in_parts} {upsert}"), "21000").await;
    assert_legs(&talk, 0).await;
    assert_eq!(outcome(&talk, &format!("{twice} ON CONFLICT DO NOTHING")).await, Ok(1));
    assert_legs(&talk, 1).await;
    assert_eq!(outcome(&talk, &format!("{in_parts} ON CONFLICT DO NOTHING")).await, Ok(0));
    assert_legs(&talk, 1).await;
}

#[tokio::test]
async fn a_deleted_id_can_be_inserted_again() {
    insert_again(&Server::start()).await;
    insert_again(&Server::start_sharded()).await;
}

async fn insert_again(server: &Server) {
    let talk = TestClient::to(server).await;
    create_rotations(&talk).await;
    talk.run_all(&[&insert(1, 0), "BEGIN", "DELETE FROM legs", &insert(1, 1), "COMMIT"]).await;
    talk.run(&format!("WITH gone AS (DELETE FROM legs) {}", insert(1, 2))).await;
    assert_eq!(talk.one("SELECT rotation_id FROM legs").await, uuid(2));
    talk.run_all(&["DELETE FROM legs", &insert(1, 3)]).await;
    assert_legs(&talk, 1).await;
}

#[tokio::test]
async fn ids_are_taken_before_the_projections_show_them() {
    for server in [Server::start(), Server::start_sharded()] {
        let talk = TestClient::to(&server).await;
        create_rotations(&talk).await;

        let rounds = sized(4, 10);
        for round in 0..rounds {
            // Without readers, the projections start to lag.
            let numbers = round * 40..round * 40 + 39;
            for number in numbers.clone() {
                talk.run(&insert(number, 0)).await;
            }
            let (last, next) = (numbers.end - 1, numbers.end);
            let id = if round % 2 == 0 {
                leg_id(last)
            } else {
                let generating = insert(next, 0).replace(&format!("'{}'", leg_id(next)), "DEFAULT");
                talk.one(&format!("{generating} RETURNING id")).await
            };
            // The second row also overlaps a leg, and the third has no rotation.
            let (other, rotation) = [(next, 1), (numbers.start, 0), (next, ROTATIONS)][round % 3];
            talk.refused(&insert(other, rotation).replace(&leg_id(other), &id), "23505").await;
        }
        assert_legs(&talk, rounds * 39 + rounds / 2).await;
    }
}

#[tokio::test]
async fn the_second_transaction_to_commit_gets_a_unique_violation() {
    commit_one_id_twice(&Server::start()).await;
    commit_one_id_twice(&Server::start_sharded()).await;
}

async fn commit_one_id_twice(server: &Server) {
    let (first, second) = (TestClient::strong(server).await, TestClient::strong(server).await);
    create_rotations(&first).await;
    let mut number = 0;
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        let begin = format!("BEGIN ISOLATION LEVEL {level}");
        for (rotation, clause, state) in
            [(0, "", "23505"), (1, "", "23505"), (1, "ON CONFLICT DO NOTHING", "40001")]
        {
            number += 1;
            first.run_all(&[&begin, &insert(number, 0)]).await;
            second.run_all(&[&begin, &format!("{} {clause}", insert(number, rotation))]).await;
            first.run("COMMIT").await;
            second.refused("COMMIT", state).await;
        }
    }
    assert_legs(&first, number).await;
}

/// Has each client insert the same ids into its own rotation, in every form of INSERT. Returns the number of legs.
async fn race_inserts(talks: &[TestClient], first: usize, rounds: usize) -> usize {
    let forms = [
        ("", Err("23505".to_owned())),
        ("RETURNING flight_number + 1", Err("23505".to_owned())),
        ("ON CONFLICT DO NOTHING", Ok(0)),
        ("ON CONFLICT (id) DO UPDATE SET leg_sequence = legs.leg_sequence + 1", Ok(1)),
    ];
    let numbers = first..first + rounds * forms.len();
    for (number, (clause, lost)) in numbers.clone().zip(forms.iter().cycle()) {
        let sql: Vec<_> =
            (0..talks.len()).map(|it| format!("{} {clause}", insert(number, it))).collect();
        let mut outcomes =
            join_all(talks.iter().zip(&sql).map(|(talk, sql)| outcome(talk, sql))).await;
        let winner = outcomes.iter().position(|it| *it == Ok(1));
        assert!(winner.is_some(), "{clause}: {outcomes:?}");
        drop(outcomes.remove(winner.unwrap()));
        assert!(outcomes.iter().all(|it| it == lost), "{clause}: {outcomes:?}");
    }
    numbers.len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_inserts_store_an_id_once() {
    for server in [Server::start(), Server::start_sharded()] {
        let talks = join_all((0..ROTATIONS).map(|_| TestClient::to(&server))).await;
        create_rotations(&talks[0]).await;

        let rounds = sized(4, 10);
        let legs = race_inserts(&talks, 0, rounds).await;
        let upserted = format!("SELECT count(*) FROM legs WHERE leg_sequence = {ROTATIONS}");
        assert_eq!(talks[0].one(&upserted).await, rounds.to_string(), "an upsert was lost");
        assert_legs(&talks[0], legs).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn concurrent_inserts_store_an_id_once_while_leaders_move() {
    race_while_leaders_move(4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn concurrent_inserts_store_an_id_once_while_the_only_leader_moves() {
    race_while_leaders_move(1).await;
}

async fn race_while_leaders_move(shards: u16) {
    let cluster = Arc::new(Cluster::start_with_shards(3, shards));
    let talks = join_all([1, 2, 3].map(|node| TestClient::to(cluster.node(node)))).await;
    create_rotations(&talks[0]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let (moving, stopped) = (Arc::clone(&cluster), Arc::clone(&stop));
    let mover = std::thread::spawn(move || {
        for step in (0..).take_while(|_| !stopped.load(Ordering::Relaxed)).take(sized(8, 24)) {
            let (shard, node) = ((step % shards).to_string(), (1 + step % 3).to_string());
            moving.command(1, &["transfer-leader", &shard, &node]);
        }
    });
    let mut legs = race_inserts(&talks, 0, 2).await;
    while !mover.is_finished() && legs < 400 {
        legs += race_inserts(&talks, legs, 1).await;
    }
    stop.store(true, Ordering::Relaxed);
    mover.join().unwrap();
    assert_legs(&talks[0], legs).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_copies_store_an_id_once() {
    let server = Server::start_sharded();
    let talks = join_all((0..2).map(|_| TestClient::to(&server))).await;
    let forms = [("", Err("23505".to_owned())), ("(ON_CONFLICT ignore)", Ok(0))];
    for (option, lost) in forms.into_iter().cycle().take(6) {
        let sql = format!("COPY legs ({COLUMNS}) FROM STDIN {option}");
        let input = |flight| (0..500).map(|number| line(number, flight)).collect::<String>();
        let (one, other) = (input(1), input(2));
        let outcomes = tokio::join!(talks[0].copy(&sql, &one), talks[1].copy(&sql, &other));
        let outcomes = [outcomes.0.map_err(sqlstate), outcomes.1.map_err(sqlstate)];
        assert!(outcomes.contains(&Ok(500)) && outcomes.contains(&lost), "{outcomes:?}");
        assert_legs(&talks[0], 500).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undo_of_a_delete_races_with_an_insert() {
    let server = Server::start_sharded();
    let (first, second) = (TestClient::to(&server).await, TestClient::to(&server).await);
    create_rotations(&first).await;
    for number in 0..20 {
        first.run_all(&[&insert(number, 0), "DELETE FROM legs"]).await;
        let delete = first.one("SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1").await;
        let (undo, again) = (format!("CALL undo('{delete}')"), insert(number, 1));
        if number == 0 {
            first.run_all(&[REPEATABLE, &undo]).await;
            second.run(&again).await;
            first.refused("COMMIT", "40001").await;
        } else {
            match tokio::join!(outcome(&first, &undo), outcome(&second, &again)) {
                (Ok(_), Err(state)) => assert_eq!(state, "23505"),
                (Err(state), Ok(_)) => assert_eq!(state, "55000"),
                outcomes => panic!("{outcomes:?}"),
            }
        }
        assert_legs(&first, 1).await;
    }
}

#[tokio::test]
async fn an_ssim_load_never_doubles_a_renumbered_leg() {
    let record = ssim::Record {
        flight: 10,
        variation: 1,
        sequence: 1,
        period: ("02NOV26", "04NOV26", "123    "),
        airports: ("FRA", "MUC"),
        minutes: (360, 420),
        aircraft_type: "320",
    };
    let file = ssim::file("RB", "01NOV26", "30NOV26", &[record]);
    let server = Server::start_sharded();
    let talk = TestClient::to(&server).await;
    let flights = "SELECT carrier || flight_number, count(*) FROM legs GROUP BY 1 ORDER BY 1";
    for (change, options, expected) in [
        // The leg gets its number back, so it keeps its id.
        ("flight_number = 11 WHERE day_of_origin = '2026-11-03'", "(OVERWRITE)", &["RB10|3"][..]),
        ("carrier = 'XY'", "(OVERWRITE)", &["RB10|3"]),
        // The carrier has no leg left, but none is deleted.
        ("carrier = 'XY'", "", &["XY10|3"]),
    ] {
        talk.copy("COPY ssim FROM STDIN", &file).await.unwrap();
        talk.run(&format!("UPDATE legs SET {change}")).await;
        for _ in 0..2 {
            talk.copy(&format!("COPY ssim FROM STDIN {options}"), &file).await.unwrap();
            assert_eq!(talk.rows(flights).await, expected, "{change}");
        }
        let legs = talk.one("SELECT count(*) FROM legs").await;
        assert_legs(&talk, legs.parse().unwrap()).await;
    }
}

/// Inserts a leg under the id that an open transaction has generated, and returns the result of that transaction's COMMIT.
async fn take_generated_id(
    generating: &TestClient,
    taking: &TestClient,
    number: usize,
) -> Result<u64, String> {
    let generate = insert(number, 0).replacen("id, ", "", 1);
    let generate = generate.replace(&format!("'{}', ", leg_id(number)), "");
    generating.run("BEGIN").await;
    let id = generating.one(&format!("{generate} RETURNING id")).await;

    taking.run(&insert(number, 1).replace(&leg_id(number), &id)).await;
    outcome(generating, "COMMIT").await
}

#[tokio::test]
async fn commit_fails_if_its_generated_id_was_taken() {
    for server in [Server::start(), Server::start_with_shards(16)] {
        let (generating, taking) = (TestClient::to(&server).await, TestClient::to(&server).await);
        create_rotations(&taking).await;

        assert_eq!(take_generated_id(&generating, &taking, 1).await, Err("23505".to_owned()));
        assert_legs(&taking, 1).await;
    }
}

#[tokio::test]
async fn commit_fails_if_another_node_took_its_generated_id_in_the_only_shard() {
    take_generated_ids_across_nodes(1).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn commit_fails_if_another_node_took_its_generated_id_in_another_shard() {
    take_generated_ids_across_nodes(3).await;
}

async fn take_generated_ids_across_nodes(shards: u16) {
    let mut cluster = Cluster::start_with_shards(3, shards);
    create_rotations(&TestClient::to(cluster.node(1)).await).await;

    for node in 1..=3 {
        let generating = TestClient::strong(cluster.node(node)).await;
        let taking = TestClient::strong(cluster.node(node % 3 + 1)).await;
        assert_eq!(take_generated_id(&generating, &taking, node).await, Err("23505".to_owned()));
    }

    let writer = cluster.add_with(&["--node-type", "write"]);
    eventually("the write node accepts writes", || {
        let printed = cluster.node(writer).psql("INSERT INTO rotations DEFAULT VALUES;");
        printed.success.then_some(()).ok_or(printed.err)
    });
    let generating = TestClient::to(cluster.node(writer)).await;
    let taking = TestClient::strong(cluster.node(1)).await;
    assert_eq!(take_generated_id(&generating, &taking, writer).await, Err("23505".to_owned()));
    assert_legs(&taking, 4).await;
}

/// The fixture is described in `tests/data/released/README.md`.
#[tokio::test]
async fn an_upgrade_reveals_hidden_legs_under_new_ids() {
    let unpacked = || {
        let directory = tempfile::tempdir().unwrap();
        unpack("duplicate_leg_ids.tar.gz", directory.path());
        (directory.path().join("duplicate_leg_ids"), directory)
    };
    let (data, _verified) = unpacked();
    for _ in 0..2 {
        let printed = offline(&["verify"], &data);
        assert!(!printed.success);
        assert_eq!(printed.out.matches("duplicate leg id").count(), 3, "{}", printed.out);
    }
    let (data, _upgraded) = unpacked();
    let legs = "SELECT flight_number, name, legs.id::text LIKE '00000000-%' FROM legs \
                LEFT JOIN rotations ON rotations.id = rotation_id ORDER BY 1";
    for repaired in [3, 0] {
        let mut server = Server::start_on(&data, &[]);
        let talk = TestClient::to(&server).await;
        assert_eq!(talk.rows(legs).await, ["1|A|f", "2||f", "3|B|t", "4||f", "5||t"]);
        let repair = talk.one("SELECT id FROM changes WHERE application LIKE '%repair'").await;
        talk.refused(&format!("CALL undo('{repair}')"), "55000").await;
        assert!(server.terminate().success());
        assert_eq!(server.log().matches("visible under a new id").count(), repaired);
        offline(&["verify"], &data).expect_success();
    }
}
