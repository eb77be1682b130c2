//! A panic in a statement reaches the client as XX000, and the session and the server stay usable.
//!
//! The database is real. Its clock and its source of randomness panic on request, so the product needs no test hook.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_database::internal::env::{SystemClock, SystemRandom};
use rotabase_database::internal::metrics::Metrics;
use rotabase_database::{Database, DatabaseConfig};
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::supervision::Supervisor;
use rotabase_wire::{AuthMethod, AuthPolicy, Server, ServerConfig};
use tokio::runtime::{Builder, Runtime};

use super::client::*;

/// The name of the threads that serve connections. The database's background tasks run on other threads.
const SERVER_THREAD: &str = "server";

/// A clock and a source of randomness that panic once, at a chosen call.
#[derive(Debug, Default)]
struct Trap {
    /// The prefix of the names of the threads whose calls count.
    threads: Mutex<&'static str>,
    /// The calls until the panic; 0 disables it.
    calls_left: AtomicUsize,
    random: SystemRandom,
}

impl Trap {
    fn arm(&self, threads: &'static str, call: usize) {
        *self.threads.lock() = threads;
        self.calls_left.store(call, Ordering::SeqCst);
    }

    /// Disables the trap and returns whether it has panicked.
    fn disarm(&self) -> bool {
        self.calls_left.swap(0, Ordering::SeqCst) == 0
    }

    fn count_call(&self) {
        let threads = *self.threads.lock();
        let counts = std::thread::current().name().is_some_and(|name| name.starts_with(threads));
        let decrement = |left: usize| left.checked_sub(1);
        // A statement can apply entries to the projections. That is background work, whose panic ends the process.
        if counts
            && Supervisor::current().handler().is_none()
            && self.calls_left.try_update(Ordering::SeqCst, Ordering::SeqCst, decrement) == Ok(1)
        {
            // This bypasses the panic hook, which another test of this binary uses to count panics.
            std::panic::resume_unwind(Box::new("trap"));
        }
    }
}

impl Clock for Trap {
    fn now_microseconds(&self) -> i64 {
        self.count_call();
        SystemClock.now_microseconds()
    }
}

impl Random for Trap {
    fn next_u64(&self) -> u64 {
        self.count_call();
        self.random.next_u64()
    }
}

fn runtime(name: &str) -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(2).thread_name(name).thread_stack_size(64 << 20);
    builder.enable_all().build().expect("a runtime")
}

async fn serve(database: Database) -> Server {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let (local, remote) = (AuthMethod::Trust, AuthMethod::Scram);
    let config = ServerConfig {
        connections_max: 10,
        connections_reserved: 1,
        authentication_timeout: Duration::from_secs(10),
        message_bytes_max: 1 << 20,
        keepalive: Duration::from_mins(1),
        auth: AuthPolicy { local, remote, tls_required: false, secret: [9; 32] },
        tls: None,
        nodes: None,
    };
    let (random, metrics) = (Arc::new(SystemRandom::default()), Arc::new(Metrics::default()));
    Server::start(listener.into(), Arc::new(database), config, random, &metrics)
        .expect("it listens")
}

/// Runs a test against a database that has first run `setup`.
fn with_trap(setup: &str, test: impl AsyncFnOnce(&Trap, &mut Client)) {
    let (background, serving) = (runtime("background"), runtime(SERVER_THREAD));
    let (directory, trap) = (tempfile::tempdir().expect("a directory"), Arc::new(Trap::default()));
    let mut config = DatabaseConfig::new(directory.path());
    (config.clock, config.random) = (Arc::<Trap>::clone(&trap), Arc::<Trap>::clone(&trap));
    let setup = setup.to_owned();
    let opening = background.spawn(async move {
        let database = Database::open_for_server(config).await.expect("it opens");
        let mut session = database.session("rotabase").expect("a session");
        session.run_text(&setup, &[], usize::MAX).await.expect("the setup succeeds");
        database
    });
    let database = background.block_on(opening).expect("it opens");
    let server = serving.block_on(serve(database.clone()));
    background.block_on(async {
        let mut client = Client::connect(server.address().port()).await;
        test(&trap, &mut client).await;
        drop(client);
        assert!(server.shutdown(TIMEOUT).await);
        database.close().await;
    });
}

/// Sends the messages repeatedly, with a panic at the first call of the trap, then at the second, and so on.
async fn panic_at_each_call(trap: &Trap, client: &mut Client, messages: &[Vec<u8>]) {
    let name = String::from_utf8_lossy(&messages[0]);
    for call in 1.. {
        trap.arm(SERVER_THREAD, call);
        let responses = client.exchange(messages).await;
        if !trap.disarm() {
            assert!(call > 1 && !responses.contains("E:"), "{name}: {responses}");
            return;
        }
        assert!(!responses.contains("closed"), "{name}, call {call}: {responses}");
        assert!(responses.contains("E:XX000"), "{name}, call {call}: {responses}");
        assert!(client.exchange(&[query("ROLLBACK")]).await.ends_with("Z:I"));
        // This write is visible only if the failed statement has left no open write and no snapshot behind.
        let write = "INSERT INTO airports (code) VALUES ('HAM')";
        assert_eq!(
            client.exchange(&[query(write)]).await,
            "C:INSERT_0_1 Z:I",
            "{name}, call {call}"
        );
        let delete = "DELETE FROM airports WHERE code = 'HAM'";
        assert_eq!(
            client.exchange(&[query(delete)]).await,
            "C:DELETE_1 Z:I",
            "{name}, call {call}"
        );
    }
}

#[test]
fn a_panic_in_a_simple_query_is_an_error() {
    with_trap("INSERT INTO airports (code) VALUES ('FRA')", async |trap, client| {
        for sql in [
            "SELECT random()",
            "SELECT random() FROM generate_series(1, 3)",
            "COPY (SELECT random() FROM generate_series(1, 3)) TO STDOUT",
            "INSERT INTO rotations (name) VALUES ('one')",
            "WITH a AS (INSERT INTO rotations (name) VALUES ('two') RETURNING name) SELECT random() FROM a",
            "EXPLAIN ANALYZE INSERT INTO rotations (name) VALUES ('three')",
            "BEGIN; SELECT * FROM airports FOR UPDATE; INSERT INTO rotations (name) VALUES ('four'); COMMIT",
            "CALL chain_open_legs()",
        ] {
            panic_at_each_call(trap, client, &[query(sql)]).await;
        }
    });
}

#[test]
fn a_panic_in_the_extended_protocol_or_in_copy_is_an_error() {
    with_trap("SELECT 1", async |trap, client| {
        // The timestamp makes Bind read the clock.
        let run = [bind("", "", &[], &[Some(b"now")], &[]), execute("", 0), sync()];
        let select = parse("", "SELECT $1::timestamptz, random()");
        panic_at_each_call(trap, client, &[&[select][..], &run].concat()).await;

        let insert = parse("s", "INSERT INTO rotations (name) VALUES ($1)");
        assert_eq!(client.exchange(&[insert, sync()]).await, "1 Z:I");
        let run = [bind("", "s", &[], &[Some(b"one")], &[]), execute("", 0), sync()];
        panic_at_each_call(trap, client, &[&run[..], &run, &run].concat()).await;

        let copy = query("COPY rotations (name) FROM STDIN");
        panic_at_each_call(trap, client, &[copy, message(b'd', b"two\n"), message(b'c', b"")])
            .await;
    });
}

#[test]
#[ignore = "slow"]
fn a_panic_on_a_reader_thread_is_an_error() {
    // Reader threads scan tables of at least 65,536 rows.
    let setup = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                                   departure_time, arrival_time)
                 SELECT 'LH', n, day::date, 'FRA', 'MUC', day, day + interval '1 hour'
                 FROM generate_series(1, 220) n,
                      generate_series(timestamptz '2026-01-01 08:00Z', '2026-10-27 08:00Z', '1 day') day;
                 SELECT count(*) FROM legs";
    with_trap(setup, async |trap, client| {
        // EXPLAIN ANALYZE makes the readers call the clock, once the legs are held in columns.
        let scan = [query("EXPLAIN ANALYZE SELECT sum(flight_number) FROM legs")];
        for _ in 0..100 {
            trap.arm("readers", 1);
            let responses = client.exchange(&scan).await;
            if trap.disarm() {
                assert_eq!(responses, "E:XX000 Z:I");
                assert!(client.exchange(&scan).await.ends_with("C:EXPLAIN Z:I"));
                return;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        panic!("no reader thread has called the clock");
    });
}
