//! A server whose disk is slow to sync a file of the projections.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};

use rotabase_tests::binary::binary;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

/// An `LD_PRELOAD` library. While the directory of `HELD` exists, each sync of a table file of the projections creates
/// that file, and waits until it is removed.
const HELD_SYNC: &str = r#"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/projections/") && strstr(path, ".sst")) {
        int held = creat(getenv("HELD"), 0600);
        if (held >= 0) close(held);
        while (access(getenv("HELD"), F_OK) == 0) usleep(10000);
    }
    return syscall(SYS_fdatasync, file);
}
"#;

/// These legs are enough for the idle projections to flush them.
const LEGS: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, \
    departure_airport, arrival_airport, departure_time, arrival_time) \
    SELECT 'RB', g, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z' \
    FROM generate_series(1, 3000) g";

/// Makes the syncs wait while it exists.
struct Hold(PathBuf);

impl Drop for Hold {
    fn drop(&mut self) {
        // A sync can create its file during the removal.
        while fs::remove_dir_all(&self.0).is_err() && self.0.exists() {}
    }
}

fn start(directory: &Path, held: &Path) -> Server {
    let library = directory.join("held_sync.so");
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(&library);
    tool::run(&mut compiler, HELD_SYNC).expect_success();

    let mut program = Command::new(binary());
    program.env("LD_PRELOAD", &library).env("HELD", held);
    Server::try_launch(program, "127.0.0.1", 0, &directory.join("data"), &[]).unwrap()
}

fn is_ingesting(server: &Server) -> bool {
    let mut stores = fs::read_dir(server.data().join("projections")).unwrap();
    stores.any(|store| store.unwrap().path().join("ingest.0.tmp").exists())
}

/// Looks up an id that no cache has, so that the read reaches RocksDB.
fn read_missing_leg(server: &Server, id: usize) {
    let id = format!("00000000-0000-4000-8000-{id:012}");
    assert_eq!(server.rows(&format!("SELECT carrier FROM legs WHERE id = '{id}'")), "");
}

/// Waits until each reader has finished or is running in the server, and then checks that the server responds.
fn probe(server: &Server, readers: &[ScopedJoinHandle<'_, ()>]) {
    let running = "SELECT count(*) FROM pg_stat_activity \
        WHERE state = 'active' AND query LIKE 'SELECT carrier%'";
    eventually("the readers have started", || {
        let unfinished = readers.iter().filter(|it| !it.is_finished()).count();
        let running = server.rows(running);
        (running == unfinished.to_string()).then_some(()).ok_or(running)
    });

    for path in ["/healthz", "/readyz", "/metrics"] {
        let (status, body) = server.http(path);
        assert!(status.contains("200"), "{path}: {status}: {body}");
    }
    let error = server.psql("SET statement_timeout = 50; SELECT pg_sleep(600);").err;
    assert!(error.contains("statement timeout"), "{error}");
}

#[test]
fn a_slow_sync_of_the_projections_stops_no_session_health_check_or_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let (hold, held) = (directory.path().join("hold"), directory.path().join("hold/held"));
    let server = &start(directory.path(), &held);
    eventually("the first flush has ended", || {
        let (status, body) = server.http("/readyz");
        (status.contains("200") && !is_ingesting(server)).then_some(()).ok_or(body)
    });
    let more_than_workers = 2 * thread::available_parallelism().unwrap().get().clamp(2, 16);

    thread::scope(|scope| {
        fs::create_dir(&hold).unwrap();
        let _hold = Hold(hold);
        server.run(LEGS);
        eventually("a sync waits", || held.exists().then_some(()).ok_or_else(|| server.log()));

        // RocksDB before 8.0 holds its mutex during the second sync. Only a thread's first read needs that mutex, so no
        // reader runs during the first sync.
        let mut readers = 0;
        while held.exists() {
            let read = |id| scope.spawn(move || read_missing_leg(server, id));
            let started: Vec<_> = (0..readers).map(read).collect();
            let probe = scope.spawn(move || probe(server, &started));
            eventually("it responds", || {
                probe.is_finished().then_some(()).ok_or_else(|| server.log())
            });
            probe.join().unwrap();

            readers = more_than_workers;
            fs::remove_file(&held).unwrap();
            eventually("the next sync waits, or the ingestion ends", || {
                (held.exists() || !is_ingesting(server)).then_some(()).ok_or_else(|| server.log())
            });
        }
    });

    assert_eq!(server.rows("SELECT count(*) FROM legs"), "3000");
    eventually("the size includes the legs", || {
        let bytes = server.metric("rotabase_projection_bytes");
        (bytes > 50_000.0).then_some(()).ok_or(bytes.to_string())
    });
}
