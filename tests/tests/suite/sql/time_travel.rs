//! Checks that an `AS OF` query returns the rows that the same query returned at that time, also after a kill and
//! after the projections are rebuilt.

use std::process::Command;

use rotabase_tests::client;
use rotabase_tests::command::rebuild;
use rotabase_tests::random::SplitMix;
use rotabase_tests::random_edit::random_edit;
use rotabase_tests::server::{self, Server};
use rotabase_tests::tool;
use tokio::runtime::Runtime;
use tokio_postgres::Client;

/// The number of random statements per history.
const STATEMENTS: usize = 180;
/// The number of statements between two recorded points in time.
const STATEMENTS_BETWEEN: usize = 15;

/// The queries to compare. `{}` is replaced by the `AS OF` clause.
const QUESTIONS: &[&str] = &[
    "SELECT * FROM airports{} ORDER BY code",
    "SELECT * FROM airplanes{} ORDER BY registration",
    "SELECT * FROM rotations{} ORDER BY id",
    "SELECT * FROM legs{} ORDER BY id",
    "SELECT * FROM continuity_violations{} ORDER BY leg_id, next_leg_id",
    "SELECT * FROM ground_time_violations{} ORDER BY leg_id, next_leg_id, registration",
    "SELECT * FROM designator_violations{} ORDER BY leg_id",
    "SELECT * FROM schedule_violations{} ORDER BY kind, leg_id, other_leg_id, detail",
    "SELECT * FROM events{} ORDER BY shard, position",
    "SELECT count(*) FROM legs{}",
    "SELECT count(*) FROM events{}",
    "SELECT * FROM legs{} WHERE id = '00000000-0000-4000-8000-000000000001'",
    "SELECT id, departure_time FROM legs{} AS l WHERE rotation_id = '00000000-0000-4000-8000-000000000101' ORDER BY departure_time",
    "SELECT r.name, l.flight_number, v.detail FROM rotations{} AS r JOIN legs{} AS l ON l.rotation_id = r.id \
     LEFT JOIN schedule_violations{} v ON v.leg_id = l.id ORDER BY 1, 2, 3",
    "WITH open AS (SELECT * FROM legs{} WHERE rotation_id IS NULL) SELECT flight_number, count(*), \
     (SELECT count(*) FROM airplanes{} WHERE rotation_id IS NOT NULL) FROM open GROUP BY 1 ORDER BY 1",
    "SELECT * FROM planned{} ORDER BY 1, 2",
];

const VIEW: &str = "CREATE VIEW planned AS SELECT r.name, l.departure_airport, l.version \
    FROM legs l JOIN rotations r ON r.id = l.rotation_id";

/// Runs a query and returns one line per row.
async fn rows(client: &Client, query: &str) -> Vec<String> {
    client::rows(client, query, "(null)").await
}

/// Runs all queries with `clause` in place of `{}` and returns their results.
async fn answers(client: &Client, clause: &str) -> Vec<Vec<String>> {
    let mut answers = Vec::new();
    for question in QUESTIONS {
        answers.push(rows(client, &question.replace("{}", clause)).await);
    }
    answers
}

/// A point in time and the query results at that time.
struct Remembered {
    instant: String,
    answers: Vec<Vec<String>>,
}

async fn live_through(client: &Client, random: &SplitMix) -> Vec<Remembered> {
    let mut remembered = Vec::new();
    for number in 0..STATEMENTS {
        if number % STATEMENTS_BETWEEN == 0 {
            let answers = answers(client, "").await;
            let instant = rows(client, "SELECT clock_timestamp()").await.remove(0);
            remembered.push(Remembered { instant, answers });
        }
        // Ignore errors, because a refused statement changes nothing.
        if random.below(4) > 0 {
            let _ = client.batch_execute(&random_edit(random)).await;
            continue;
        }
        // A cross-shard transaction takes effect in each shard later than its timestamp.
        client.batch_execute("BEGIN").await.unwrap();
        for _ in 0..3 {
            client.batch_execute("SAVEPOINT s").await.unwrap();
            if client.batch_execute(&random_edit(random)).await.is_err() {
                client.batch_execute("ROLLBACK TO s").await.unwrap();
            }
        }
        client.batch_execute("COMMIT").await.unwrap();
    }
    remembered
}

async fn ask_again(client: &Client, remembered: &[Remembered]) {
    for Remembered { instant, answers: then } in remembered {
        let clause = format!(" FOR SYSTEM_TIME AS OF TIMESTAMPTZ '{instant}'");
        let now = answers(client, &clause).await;
        for ((question, then), now) in QUESTIONS.iter().zip(then).zip(now) {
            assert_eq!(now, *then, "{question} as of {instant}");
        }
        rows(client, &format!("SET rotabase.as_of = '{instant}'")).await;
        let now = answers(client, "").await;
        for ((question, then), now) in QUESTIONS.iter().zip(then).zip(now) {
            assert_eq!(now, *then, "{question} while rotabase.as_of is {instant}");
        }
        rows(client, "RESET rotabase.as_of").await;
    }
}

#[test]
#[ignore = "slow"]
fn as_of_queries_reproduce_past_results() {
    let runtime = Runtime::new().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    server::make_sharded(&data);
    let mut server = Server::start_on(&data, &[]);
    let random = SplitMix::new(1);
    let mut remembered = runtime.block_on(async {
        let client = server.connect().await;
        client.batch_execute(VIEW).await.unwrap();
        let remembered = live_through(&client, &random).await;
        ask_again(&client, &remembered).await;
        remembered
    });
    let tells = |question: &usize| remembered.iter().any(|it| !it.answers[*question].is_empty());
    let telling = (0..QUESTIONS.len()).filter(tells).count();
    assert!(telling + 2 >= QUESTIONS.len(), "only {telling} queries have informative results");

    server.kill();
    server = Server::start_on(&data, &[]);
    runtime.block_on(async {
        let client = server.connect().await;
        ask_again(&client, &remembered[..3]).await;
        remembered.extend(live_through(&client, &random).await);
    });

    server.terminate();
    rebuild(&data);
    server = Server::start_on(&data, &[]);
    runtime.block_on(async { ask_again(&server.connect().await, &remembered).await });

    // Without retained history, past states are computed by replaying the log.
    server.terminate();
    rebuild(&data);
    std::fs::write(data.join("rotabase.toml"), "history_retention_seconds = 0\n").unwrap();
    server = Server::start_on(&data, &[]);
    runtime.block_on(async { ask_again(&server.connect().await, &remembered).await });
    assert!(data.join("projections/past").is_dir(), "something was replayed");
}

#[test]
fn each_table_reference_can_have_its_own_as_of() {
    let runtime = Runtime::new().unwrap();
    let server = Server::start();
    runtime.block_on(async {
        let client = server.connect().await;
        client.batch_execute("INSERT INTO airports (code) VALUES ('FRA')").await.unwrap();
        let one = rows(&client, "SELECT clock_timestamp()").await.remove(0);
        client.batch_execute("INSERT INTO airports (code) VALUES ('MUC')").await.unwrap();
        let two = rows(&client, "SELECT clock_timestamp()").await.remove(0);
        client.batch_execute("DELETE FROM airports").await.unwrap();
        let came = format!(
            "SELECT code FROM airports FOR SYSTEM_TIME AS OF '{two}' EXCEPT \
             SELECT code FROM airports FOR SYSTEM_TIME AS OF '{one}'"
        );
        assert_eq!(rows(&client, &came).await, ["MUC"]);
        // Deleted rows can be restored from a past state.
        let restore = format!(
            "INSERT INTO airports (code) SELECT code FROM airports FOR SYSTEM_TIME AS OF '{two}'"
        );
        client.batch_execute(&restore).await.unwrap();
        assert_eq!(rows(&client, "SELECT code FROM airports ORDER BY 1").await, ["FRA", "MUC"]);
        // The timestamp can be a parameter of a prepared statement.
        let count = client
            .prepare("SELECT count(*) FROM airports FOR SYSTEM_TIME AS OF $1::text::timestamptz")
            .await
            .unwrap();
        for (instant, codes) in [(&one, 1_i64), (&two, 2), (&one, 1)] {
            let row = client.query_one(&count, &[instant]).await.unwrap();
            assert_eq!(row.get::<_, i64>(0), codes);
        }
    });
}

/// An `LD_PRELOAD` library that blocks each sync of the log while the file `STALL` exists. The projections sync on their
/// own schedule, and a read would wait for them without a timeout.
const STALLED_SYNC: &str = r#"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    char link[64], path[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    int is_log = readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/data/log/") && strstr(path, ".log");
    while (is_log && access(getenv("STALL"), F_OK) == 0) usleep(10000);
    return syscall(SYS_fdatasync, file);
}
"#;

#[test]
fn a_single_node_names_the_slow_write_that_delays_a_read() {
    let directory = tempfile::tempdir().unwrap();
    let [library, stall, data] = ["stall.so", "stall", "data"].map(|it| directory.path().join(it));
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(&library);
    tool::run(&mut compiler, STALLED_SYNC).expect_success();

    let mut program = Command::new(server::binary());
    program.env("LD_PRELOAD", &library).env("STALL", &stall);
    let server = Server::try_launch(program, "127.0.0.1", 0, &data, &[]).unwrap();
    let read = "\\set VERBOSITY verbose\nSET statement_timeout = '15s';\n\
                SELECT code FROM airports FOR SYSTEM_TIME AS OF now();";
    server.run(read);

    std::fs::write(&stall, "").unwrap();
    let error = std::thread::scope(|scope| {
        scope.spawn(|| server.run("INSERT INTO airports (code) VALUES ('FRA');"));
        // A read succeeds until the INSERT has reached the leader.
        let failed = (0..100).map(|_| server.psql(read).err).find(|it| !it.is_empty());
        std::fs::remove_file(&stall).unwrap();
        failed.unwrap_or_default()
    });
    assert!(error.contains("57P03: timed out waiting for earlier writes"), "{error}");
    assert_eq!(server.run(read), "SET\nFRA\n");
}
