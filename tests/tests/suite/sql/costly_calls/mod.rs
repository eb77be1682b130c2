//! Calls with long, deep and large arguments, against a server with little memory. No call may abort the server, exceed
//! its memory limit, resist cancellation or hold up other sessions.
//!
//! `CALLS_SEED` selects other arguments for the sweep.

mod arguments;
mod conversions;
mod freed_memory;
mod parsed_casts;
mod patterns;
mod statements;

use std::error::Error;
use std::pin::pin;
use std::process::Command;
use std::time::Duration;

use bytes::BytesMut;
use futures::future::join_all;
use rotabase_tests::client::cells;
use rotabase_tests::server::{DEADLINE, Server, binary};
use statements::Callable;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};

const MEMORY_LIMIT_BYTES: u64 = 512 << 20;

/// The cap on the server's writable address space, which includes the stacks of its threads.
const ADDRESS_BYTES_MAX: u64 = 3 << 30;

/// The server has one worker per core, and at least this many.
const WORKERS_MIN: usize = 2;

/// A server with limited memory, a session for the calls, and another that cancels them.
struct Limited {
    caller: Client,
    observer: Client,
    server: Server,
    _directory: TempDir,
}

impl Limited {
    async fn start() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let mut program = Command::new("prlimit");
        program.args([&format!("--data={ADDRESS_BYTES_MAX}"), "--core=0"]).arg(binary());
        // By default, the allocator reserves 1 GiB before it needs any.
        program.env("MIMALLOC_ARENA_RESERVE", "64MiB");

        let (data, limit) =
            (directory.path().join("data"), format!("memory_limit_bytes={MEMORY_LIMIT_BYTES}"));
        let server = Server::try_launch(program, "127.0.0.1", 0, &data, &["--set", &limit])
            .unwrap_or_else(|printed| panic!("the server did not start: {printed}"));
        let (caller, observer) = (server.connect().await, server.connect().await);
        Self { caller, observer, server, _directory: directory }
    }

    /// Runs a statement, which the other session cancels after `delay`. Returns its outcome, or the rule that it broke.
    async fn run(&self, sql: &str, delay: Duration) -> Result<String, String> {
        let mut call = pin!(outcome(&self.caller, sql));
        let cancelled = async {
            sleep(delay).await;
            loop {
                let answer = outcome(&self.observer, CANCEL_OTHERS).await;
                if answer.parse::<u8>().is_err() {
                    return answer;
                }
                sleep(Duration::from_millis(50)).await;
            }
        };

        let outcome = tokio::select! {
            outcome = &mut call => outcome,
            answer = cancelled => return Err(format!("the other session got {answer}")),
            () = sleep(DEADLINE) => return Err("the statement was not cancelled".to_owned()),
        };
        // PostgreSQL also reports an unknown kind of object with XX000.
        let is_internal_in_postgresql = sql.contains("\"acldefault\"");
        if (outcome.starts_with("XX") && !is_internal_in_postgresql)
            || outcome.starts_with("no SQLSTATE")
        {
            return Err(outcome);
        }
        match self.server.peak_memory() {
            Some(peak) if peak <= MEMORY_LIMIT_BYTES => Ok(outcome),
            peak => Err(format!("{outcome}, with a peak of {:?} MiB", peak.map(|it| it >> 20))),
        }
    }
}

const CANCEL_OTHERS: &str = "SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity \
                             WHERE state = 'active' AND pid <> pg_backend_pid()";

/// Returns the first value of the result, or the SQLSTATE.
async fn outcome(client: &Client, sql: &str) -> String {
    match cells(client, sql, "null").await {
        Ok(rows) => rows.into_iter().flatten().next().unwrap_or_default(),
        Err(error) => match error.code() {
            Some(state) => state.code().to_owned(),
            None => format!("no SQLSTATE: {error}"),
        },
    }
}

/// Calls each callable with a chance of `of_thousand` in each of the rounds, and reports all failures together.
async fn sweep(rounds: usize, of_thousand: u64, length: usize, delay: Duration) {
    let seed = std::env::var("CALLS_SEED").map_or(1, |it| it.parse().expect("a number"));
    let mut limited = Limited::start().await;
    let (mut failures, mut calls, mut bound) = (Vec::new(), 0, 0);

    let callables = Callable::all(&limited.observer).await;
    for callable in callables {
        let random = callable.random(seed);
        for _ in (0..rounds).filter(|_| random.chance(of_thousand)) {
            let sql = callable.statement(&random, length);
            calls += 1;
            match limited.run(&sql, delay).await {
                Ok(outcome) => bound += usize::from(!outcome.starts_with("42")),
                Err(failure) => {
                    failures.push(format!("{sql:.600}: {failure}"));
                    limited = Limited::start().await;
                }
            }
        }
    }

    assert!(failures.is_empty(), "with CALLS_SEED={seed}:\n{}", failures.join("\n"));
    assert!(bound > calls / 2, "only {bound} of {calls} statements passed the binder");
}

#[tokio::test]
async fn a_sample_of_calls_stays_within_the_limits() {
    sweep(1, 15, 100_000, Duration::from_millis(50)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn all_calls_stay_within_the_limits() {
    sweep(2, 1000, 8_000_000, Duration::from_millis(500)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn results_that_outgrow_their_arguments_draw_on_the_pool() {
    let limited = Limited::start().await;
    let (megabyte, tiny) = ("repeat('a', 1000000)", "array_fill(1e-16000, ARRAY[40000])");
    for call in [
        "format('%1000000000s', 'a')".to_owned(),
        format!("format(repeat('%1$s', 900), {megabyte})"),
        format!("regexp_replace(repeat('a', 900), 'a', {megabyte}, 'g')"),
        format!("regexp_replace({megabyte}, '.+', repeat('\\&', 900))"),
        format!("array_to_string(array_fill(1, ARRAY[900]), {megabyte})"),
        format!("concat_ws({megabyte}, VARIADIC array_fill(1, ARRAY[900]))"),
        "array_fill('a'::text, ARRAY[90])::char(10000000)[]".to_owned(),
        format!("{tiny}::text"),
        format!("to_json({tiny})"),
        format!("jsonb_agg({tiny})"),
        "('{' || repeat('1e131071,', 10000) || '1}')::numeric[]".to_owned(),
        "jsonb_pretty((repeat('[', 900) || repeat('1,', 99999) || 1 || repeat(']', 900))::jsonb)"
            .to_owned(),
    ] {
        let sql = format!("SELECT {call} IS NULL");
        assert_eq!(limited.run(&sql, DEADLINE).await.as_deref(), Ok("53200"), "{sql}");
    }
}

#[tokio::test]
async fn parameters_that_outgrow_their_message_draw_on_the_pool() {
    let limited = Limited::start().await;
    let numbers = BinaryJsonb(format!("[{}1]", "1e131071,".repeat(10_000)));
    let error = limited.caller.query("SELECT $1::jsonb IS NULL", &[&numbers]).await;
    assert_eq!(error.expect_err("the value has 1.3 GB").code().map(SqlState::code), Some("53200"));
}

/// The text of a `jsonb` parameter, which the client does not parse.
#[derive(Debug)]
struct BinaryJsonb(String);

impl ToSql for BinaryJsonb {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.extend_from_slice(&[1]);
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(ty: &Type) -> bool {
        *ty == Type::JSONB
    }

    to_sql_checked!();
}

#[tokio::test]
#[ignore = "slow"]
async fn costly_calls_leave_the_workers_to_other_sessions() {
    let limited = Limited::start().await;
    let workers = std::thread::available_parallelism().map_or(1, usize::from).max(WORKERS_MIN);
    let callers = join_all((0..workers).map(|_| limited.server.connect())).await;
    let active = "SELECT count(*) FROM pg_stat_activity \
                  WHERE state = 'active' AND pid <> pg_backend_pid()";

    // Each statement is small enough to start on a worker, and takes minutes.
    let like = "repeat('a', 10000) LIKE '%' || repeat('a', 5000) || 'b'";
    let long = "repeat('a', 1000000) LIKE ALL (ARRAY['%' || repeat('a', 500000) || 'b'])";
    for sql in [
        format!("SELECT {}", [like; 200].join(" OR ")),
        format!("SELECT {}", ["factorial(32000) = 0"; 400].join(" OR ")),
        format!("SELECT {long}"),
        format!("INSERT INTO airports (code) VALUES (left((random() > 1 OR {long})::text, 3))"),
    ] {
        let calls = join_all(callers.iter().map(|it| outcome(it, &sql)));
        let cancel = async {
            while outcome(&limited.observer, active).await != workers.to_string() {
                sleep(Duration::from_millis(10)).await;
            }
            outcome(&limited.observer, CANCEL_OTHERS).await
        };

        let both = timeout(DEADLINE, async { tokio::join!(calls, cancel) }).await;
        let (outcomes, _) = both.unwrap_or_else(|_| panic!("the workers are blocked: {sql:.100}"));
        assert!(outcomes.iter().all(|it| it == "57014"), "{sql:.100}: {outcomes:?}");
    }
}

#[tokio::test]
async fn type_modifiers_that_overflow_are_out_of_range() {
    let server = Server::start();
    let client = server.connect().await;
    for call in [
        "_pg_char_max_length(1043, -2147483647)",
        "_pg_char_octet_length(1043, -2147483647)",
        "_pg_char_octet_length(1043, 2147483647)",
        "_pg_numeric_precision(1700, -2147483647)",
        "_pg_numeric_scale(1700, -2147483647)",
    ] {
        let sql = format!("SELECT information_schema.{call}");
        assert_eq!(outcome(&client, &sql).await, "22003", "{sql}");
    }
}

#[tokio::test]
async fn errors_do_not_repeat_long_input() {
    let server = Server::start();
    let client = server.connect().await;
    for (ty, state) in [("integer", "22P02"), ("regclass", "42P01"), ("regtype", "42704")] {
        let sql = format!("SELECT repeat('a', 2000000)::{ty}");
        let error = client.simple_query(&sql).await.expect_err("the text is invalid");
        let error = error.as_db_error().expect("the server answers");
        assert_eq!(error.code().code(), state);
        assert!(error.message().len() < 1_100_000, "{sql}");
    }
}
