//! Tests `rotabase restore --shards`. The tests of released backups and of repairs cover it too.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use futures::future::join_all;
use rotabase_test_size::sized;
use rotabase_tests::client::{TestClient, state};
use rotabase_tests::command::{self, text};
use rotabase_tests::files::unpack;
use rotabase_tests::interruption::{Interrupter, KILL};
use rotabase_tests::model::for_each_seed;
use rotabase_tests::random::SplitMix;
use rotabase_tests::random_edit::random_edit;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use rotabase_tests::walk::{run_commands, section_commands};

use super::released::feed_after;

const TABLES: [&str; 6] =
    ["legs", "rotations", "airplanes", "airports", "airplane_rotations", "schedule_violations"];

const HISTORIES: [&str; 7] = [
    "changes",
    "leg_history",
    "rotation_history",
    "airplane_history",
    "airport_history",
    "scenarios",
    "violation_causes()",
];

const EVENTS: &str = "SELECT aggregate_type, aggregate_id, version, event_type, schema_version, \
    payload, metadata, recorded_at FROM events";

const KEYED_WRITE: &str = "BEGIN; SET LOCAL rotabase.idempotency_key = 'once'; \
    INSERT INTO rotations (name) SELECT 'keyed' FROM generate_series(1, 40); COMMIT";

/// The sorted rows of each query.
type Contents = BTreeMap<String, Vec<String>>;

/// Reads the present, the past and the scenarios, without shards and positions.
async fn contents(server: &Server) -> Contents {
    let client = TestClient::strong(server).await;
    let mut queries = vec![EVENTS.to_owned()];
    queries.extend(TABLES.iter().chain(&HISTORIES).map(|it| format!("SELECT * FROM {it}")));

    let changes = client.rows("SELECT id FROM changes ORDER BY changed_at, id").await;
    for id in changes.iter().step_by(1 + changes.len() / 8) {
        let at = client.one(&format!("SELECT changed_at FROM changes WHERE id = '{id}'")).await;
        let past = |table| format!("SELECT * FROM {table} FOR SYSTEM_TIME AS OF TIMESTAMP '{at}'");
        queries.extend(TABLES.map(past));
        queries.push(format!("SELECT * FROM violations_of_change('{id}')"));
    }
    for name in client.rows("SELECT name FROM scenarios").await {
        queries.push(format!("SET rotabase.scenario = '{name}'"));
        queries.push(format!("SELECT * FROM scenario_changes('{name}')"));
        queries.extend(TABLES.map(|table| format!("SELECT '{name}', * FROM {table}")));
    }

    let mut contents = Contents::new();
    for query in queries {
        let mut rows = client.rows(&query).await;
        rows.sort_unstable();
        contents.insert(query, rows);
    }
    contents
}

async fn compare(server: &Server, expected: &Contents) -> Result<(), String> {
    let actual = contents(server).await;
    for (query, expected) in expected {
        let actual = actual.get(query).ok_or("the changes or scenarios differ")?;
        if actual != expected {
            let first = actual.iter().zip(expected).find(|(one, other)| one != other);
            return Err(format!("{query}: {} of {} rows, {first:?}", actual.len(), expected.len()));
        }
    }
    Ok(())
}

/// Restores a backup, verifies the result and starts a server on it.
fn reshard(backup: &Path, data: &Path, shards: u16, more: &[&str]) -> Server {
    let shards = shards.to_string();
    command::restore(backup, data, &[&["--shards", &shards], more].concat()).expect_success();
    command::verify(data);

    let server = Server::start_on(data, &[]);
    assert_eq!(server.run("SELECT count(*) FROM rotabase.shards").trim(), shards);
    server
}

/// Runs edits, transactions and undos from concurrent clients, so that changes share log entries.
async fn edit(server: &Server, random: &SplitMix) {
    let run_client = async |number: u64, random: SplitMix| {
        let client = TestClient::to(server).await;
        if number == 0 {
            client.run("SET rotabase.scenario = 'draft'").await;
        }

        for _ in 0..30 {
            let statement = match random.below(10) {
                0 => {
                    let last = "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1";
                    format!("CALL undo('{}')", client.one(last).await)
                }
                1 | 2 => format!("{}; {}", random_edit(&random), random_edit(&random)),
                _ => random_edit(&random),
            };
            client.attempt(&statement).await;
        }
    };
    join_all((0..8).map(|number| run_client(number, SplitMix::new(random.roll())))).await;
}

async fn start_with_history(shards: u16, random: &SplitMix) -> Server {
    let server = Server::start_with_shards(shards);
    TestClient::to(&server).await.run_all(&[KEYED_WRITE, "CALL create_scenario('draft')"]).await;
    edit(&server, random).await;
    server
}

#[tokio::test]
#[ignore = "slow"]
async fn random_histories_are_equal_in_1_3_and_16_shards() {
    let test = async |seed: u64| {
        let (random, directory) = (SplitMix::new(seed), tempfile::tempdir().unwrap());
        let mut server = start_with_history(1, &random).await;

        for shards in if seed.is_multiple_of(2) { [16, 3, 1] } else { [3, 16, 1] } {
            let path = |name| directory.path().join(format!("{name}{shards}"));
            edit(&server, &random).await;
            let expected = contents(&server).await;
            assert!(expected["SELECT * FROM leg_history"].len() > 10);
            command::back_up(&server, &path("backup")).expect_success();

            server = reshard(&path("backup"), &path("data"), shards, &[]);
            assert_eq!(TestClient::to(&server).await.attempt(KEYED_WRITE).await, "23505");
            compare(&server, &expected).await.map_err(|it| format!("{shards} shards: {it}"))?;
        }
        Ok(())
    };
    for_each_seed(0..sized(2, 6), test).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn until_and_latest_time_give_the_rows_of_an_ordinary_restore() {
    let (random, directory) = (SplitMix::new(7), tempfile::tempdir().unwrap());
    let backup = directory.path().join("backup");
    let server = start_with_history(1, &random).await;
    let [time, barrier] = ["SELECT now()", "SHOW rotabase.barrier"].map(|it| server.run(it));
    edit(&server, &random).await;
    command::back_up(&server, &backup).expect_success();

    for target in [["--until", barrier.trim()], ["--latest-time", time.trim()]] {
        let restore = |shards| {
            let data = directory.path().join(format!("data{shards}{}", target[0]));
            reshard(&backup, &data, shards, &target)
        };
        let expected = contents(&restore(1)).await;
        compare(&restore(16), &expected).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn transaction_of_many_entries_stays_whole() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let server = Server::start_with_shards(16);
    server.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport,
             arrival_airport, departure_time, arrival_time)
         SELECT 'RB', 1 + n % 3, date '2030-01-01' + n, 'FRA', 'MUC', date '2030-01-01' + n,
             date '2030-01-01' + n + interval '1 hour' FROM generate_series(1, 9000) n",
    );
    command::back_up(&server, &path("backup")).expect_success();

    let resharded = reshard(&path("backup"), &path("data"), 2, &[]);
    let rows = "SELECT * FROM changes; SELECT id, version FROM legs ORDER BY id;";
    assert!(resharded.run(rows) == server.run(rows));
    assert_eq!(
        feed_after(&resharded, "0").await.unwrap().len(),
        feed_after(&server, "0").await.unwrap().len()
    );
    let entries = "SELECT count(*) > 2 FROM (SELECT DISTINCT shard, position >> 20 FROM events) e";
    assert_eq!(resharded.run(entries), "t\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn repairs_precede_the_change_of_the_shard_count() {
    for (archive, backup) in [("91ed30c/torn", "backup"), ("e659bd12/doubled", "doubled/backup")] {
        let directory = tempfile::tempdir().unwrap();
        unpack(&format!("{archive}.tar.gz"), directory.path());

        let [ordinary, resharded] = [&[][..], &["--shards", "3"]].map(|arguments| {
            let data = directory.path().join(format!("restored{}", arguments.len()));
            let printed = command::restore(&directory.path().join(backup), &data, arguments);
            command::verify(&data);

            let rows = Server::start_on(&data, &[]).run(&format!(
                "SELECT * FROM legs ORDER BY id; SELECT * FROM rotations ORDER BY id;
                 {EVENTS} WHERE metadata::text NOT LIKE '%Repair of%' ORDER BY 1, 2, 3"
            ));
            (printed.success, rows)
        });
        assert!(ordinary == resharded, "{archive}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn old_positions_belong_to_another_history_only_if_the_count_changes() {
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("backup");
    let server = Server::start_with_shards(3);
    server.run(KEYED_WRITE);
    let token = server.run("SHOW rotabase.barrier").trim().to_owned();
    command::back_up(&server, &backup).expect_success();
    let restore =
        |shards: u16| reshard(&backup, &directory.path().join(shards.to_string()), shards, &[]);

    let same = restore(3);
    feed_after(&same, &token).await.unwrap();
    assert_eq!(state(feed_after(&same, "3:1048576").await), "22023");

    for resharded in [1, 16].map(restore) {
        assert_eq!(state(feed_after(&resharded, &token).await), "55000");
        let client = TestClient::to(&resharded).await;
        feed_after(&resharded, &client.one("SHOW rotabase.barrier").await).await.unwrap();

        client.run(&format!("SET rotabase.read_after = '{token}'")).await;
        client.refused("SELECT * FROM rotations", "55000").await;
        command::back_up(&resharded, &backup).expect_success();
    }
}

#[tokio::test]
async fn read_after_a_position_of_a_missing_shard_fails_without_waiting() {
    let server = Server::start_with_shards(2);
    let client = TestClient::to(&server).await;
    client.run("SET statement_timeout = '10s'").await;

    for token in ["3:1048576", "3:1"] {
        client.run(&format!("SET rotabase.read_after = '{token}'")).await;
        client.refused("SELECT * FROM rotations", "55000").await;
    }
}

#[test]
#[ignore = "slow"]
fn killed_restore_does_not_start_and_can_be_repeated() {
    let directory = tempfile::tempdir().unwrap();
    let [backup, copy, data] = ["backup", "copy", "data"].map(|it| directory.path().join(it));
    let server = Server::start();
    server.run(KEYED_WRITE);
    command::back_up(&server, &backup).expect_success();
    tool::run(Command::new("cp").arg("-a").arg(&backup).arg(&copy), "").expect_success();

    let interrupter = Interrupter::build();
    let mut has_killed_copying = false;
    for operation in (5..).step_by(sized(13, 3)) {
        let mut restore = Command::new(binary());
        restore.args(["restore", "--shards", "3", "--from", text(&backup), "--data", text(&data)]);
        interrupter.arm(&mut restore, operation, KILL);
        let printed = tool::run(&mut restore, "");
        if data.join("log").exists() {
            assert!(printed.out.contains("events to their new shards"), "{printed:?}");
            break;
        }

        assert!(interrupter.has_fired(), "{printed:?}");
        has_killed_copying |= data.join("restoring/source").exists();
        assert!(Server::try_start_on(&data, &[]).is_err_and(|it| it.contains("has not finished")));
    }

    assert!(has_killed_copying);
    assert_eq!(Server::start_on(&data, &[]).run("SELECT count(*) FROM rotations"), "40\n");
    tool::run(Command::new("diff").arg("-r").arg(&backup).arg(&copy), "").expect_success();
}

#[test]
fn restore_leaves_the_files_of_a_running_one() {
    let directory = tempfile::tempdir().unwrap();
    let [backup, data] = ["backup", "data"].map(|it| directory.path().join(it));
    command::back_up(&Server::start(), &backup).expect_success();

    let in_progress = data.join("restoring/source");
    std::fs::create_dir_all(&in_progress).unwrap();
    let running = std::fs::File::open(&data).unwrap();
    running.lock().unwrap();

    let mut restore = Command::new(binary());
    restore.args(["restore", "--from", text(&backup), "--data", text(&data)]);
    let printed = tool::run(&mut restore, "");
    assert!(printed.err.contains("another restore") && in_progress.exists(), "{printed:?}");
}

#[test]
#[ignore = "slow"]
fn runbook_turns_a_single_node_into_a_cluster() {
    let before = "rotabase start --data plan > plan.log 2>&1 --listen 127.0.0.1:7432 \
            --http 127.0.0.1:7480 & echo $! > plan.pid
        until pg_isready -q -h 127.0.0.1 -p 7432; do sleep 0.1; done
        psql -h 127.0.0.1 -p 7432 -U rotabase -c \"INSERT INTO airports (code) VALUES ('FRA')\"";
    let runbook = section_commands("docs/operations/clusters.md", "Change the shard count");
    let after = "until psql -h 127.0.0.1 -p 7452 -U rotabase -c 'TABLE airport_history' | grep FRA
        do sleep 1; done
        kill $(cat new?.pid)";

    let output = run_commands(&format!("{before}\n{runbook}\n{after}\n"));
    assert!(output.printed.success && output.printed.out.contains("from 1 to 12"), "{output:?}");
}
