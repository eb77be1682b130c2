//! Backups and archives under concurrent commands, storage faults and unusual configuration.

mod archives;
mod buckets;
mod connections;
mod damage;
mod directories;
#[cfg(target_os = "linux")]
mod every_fault;
mod follow;
mod pruning;
mod random_orders;
mod roles;
mod storage_errors;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use rotabase_tests::cluster::eventually;
use rotabase_tests::command::text;
use rotabase_tests::faulty_s3::{FaultyS3, LOCATION};
use rotabase_tests::files::contents;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, ProgramOutput};
use tempfile::TempDir;

/// The arguments that make [`LOCATION`] a server's archive.
const WITH_ARCHIVE: [&str; 2] = ["--set", "log_archive=s3://bucket/backups"];

/// An S3 server and a working directory for all programs of a test.
struct Site {
    s3: FaultyS3,
    directory: TempDir,
}

impl Site {
    fn new() -> Self {
        Self { s3: FaultyS3::start(), directory: tempfile::tempdir().unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.run_with(arguments, &[])
    }

    fn run_with(&self, arguments: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
        let mut program = self.s3.rotabase();
        program.current_dir(&self.directory).envs(environment.iter().copied());
        tool::run(program.args(arguments), "")
    }

    fn try_start(&self, data: &str, arguments: &[&str]) -> Result<Server, String> {
        let mut program = self.s3.rotabase();
        program.current_dir(&self.directory);
        Server::try_launch(program, "127.0.0.1", 0, &self.path(data), arguments)
    }

    fn start(&self, data: &str, arguments: &[&str]) -> Server {
        self.try_start(data, arguments).unwrap_or_else(|error| panic!("{data}: {error}"))
    }

    /// Starts a new database with two shards and one rotation.
    fn create(&self, data: &str, arguments: &[&str]) -> Server {
        self.run(&["init", "--data", data, "--shards", "2"]).expect_success();
        let server = self.start(data, arguments);
        insert(&server, 1);
        server
    }

    /// Runs a server until it has moved log entries to its archive.
    fn archive(&self, data: &str, arguments: &[&str]) -> Server {
        let arguments = [arguments, &["--set", "log_keep=0 days"]].concat();
        // A server tries soon after its start, and then only every ten minutes.
        eventually("log entries move to the archive", || {
            let server = self.start(data, &arguments);
            let until = Instant::now() + Duration::from_secs(20);
            while !server.log().contains("moved log entries to the archive") {
                if Instant::now() > until || server.log().contains("could not archive") {
                    return Err(server.log());
                }
                std::thread::sleep(Duration::from_millis(50));
            }
            Ok(server)
        })
    }

    fn back_up(&self, server: &Server) {
        self.run(&["backup", "--from", &server.conninfo(), "--to", LOCATION]).expect_success();
    }

    fn keep(&self, more: &[&str]) -> ProgramOutput {
        self.run(&[&["backup", "--to", LOCATION, "--keep", "0 days"], more].concat())
    }

    fn follow(&self, from: &str) -> Follower {
        let log = self.path("follower.log");
        let mut program = self.s3.rotabase();
        program.args(["backup", "--follow", "--from", from, "--to", LOCATION]);
        program.stdout(Stdio::null()).stderr(File::create(&log).unwrap());
        Follower { child: program.spawn().unwrap(), log }
    }

    /// Restores a backup, and returns the number of its rotations.
    fn restored_rotations(&self, more: &[&str]) -> u64 {
        let restore = ["restore", "--from", LOCATION, "--data", "scratch"];
        self.run(&[&restore, more].concat()).expect_success();
        let count = rotations(&self.start("scratch", &[]));
        std::fs::remove_dir_all(self.path("scratch")).unwrap();
        count
    }

    /// The cluster ID of the only backup.
    fn only_database(&self) -> String {
        let manifests = self.s3.manifests();
        assert_eq!(manifests.len(), 1);
        manifests.into_keys().next().unwrap()
    }

    /// The number of events in all backups.
    fn saved_events(&self) -> u64 {
        let manifests = self.s3.manifests();
        let shards = manifests.values().flat_map(|it| it["progress"].as_array().unwrap());
        shards.map(|shard| shard["events"].as_u64().unwrap()).sum()
    }
}

/// A running `backup --follow`.
struct Follower {
    child: Child,
    log: PathBuf,
}

impl Follower {
    fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Waits for a condition, during which the process must keep running.
    fn wait_until(&mut self, description: &str, condition: impl Fn(&Self) -> bool) {
        eventually(description, || {
            assert!(self.child.try_wait().unwrap().is_none(), "it has exited: {}", self.log());
            if condition(self) { Ok(()) } else { Err(self.log()) }
        });
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Adds rotations until there are `total`. Each is one event.
fn insert(server: &Server, total: u64) {
    eventually("the rotations are inserted", || {
        for number in rotations(server)..total {
            let id = format!("00000000-0000-7000-8000-{number:012}");
            let printed = server
                .psql(&format!("INSERT INTO rotations (id, name) VALUES ('{id}', 'r{number}');"));
            if !printed.success {
                return Err(printed.err);
            }
        }
        Ok(())
    });
}

/// Counts the rotations by their events, which reads the whole log.
fn rotations(server: &Server) -> u64 {
    eventually("the events are counted", || {
        let printed = server.psql("SELECT count(*) FROM events;");
        printed.out.trim().parse().map_err(|_| printed.err)
    })
}

/// Adds 500 rotations, whose backup file is too large to be merged with that of a few later changes.
const INSERT_MANY: &str =
    "INSERT INTO rotations (name) SELECT md5(n::text) FROM generate_series(1, 500) n;";

fn stop(mut server: Server) {
    assert!(server.terminate().success(), "{}", server.log());
}

/// Returns the data files of the backups in a directory, oldest first.
fn data_files(location: &Path) -> Vec<PathBuf> {
    let files = contents(location).into_keys().map(|file| location.join(file));
    files.filter(|file| file.extension().is_some_and(|it| it == "rows")).collect()
}

#[track_caller]
fn assert_fails(printed: &ProgramOutput, message: &str) {
    assert!(!printed.success && printed.err.contains(message), "{printed:?}");
}
