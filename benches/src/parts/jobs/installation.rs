//! Loads one season with one server binary, and provides the servers and files on which its jobs run.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::cost::Cost;
use super::round::{Node, Round};
use crate::connection::Connection;
use crate::entries::{self, Database, Entry};
use crate::placeholders::Parameters;
use crate::process::{self, own_file};

/// The file whose entries load a season, and define the placeholders of all jobs.
pub(super) const SETUP: &str = "jobs/setup.sql";

/// Fills the caches that any server in use has.
const WARM_UP: &str = "SELECT departure_airport, count(*) FROM legs GROUP BY 1";

/// A server binary with a loaded season.
pub(super) struct Installation {
    // Field order matters: the server must be dropped before its directory.
    shared: Node,
    files: Files,
    placeholders: Parameters,
}

/// The paths that the working directory of a round links to.
struct Files {
    binary: PathBuf,
    season: PathBuf,
    /// Contains the data directories `loaded`, on which no server runs, and `shared`.
    directory: TempDir,
}

impl Installation {
    /// Panics if the season cannot be loaded.
    pub(super) fn load(binary: &Path, season: &Path) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let files = Files { binary: absolute(binary), season: absolute(season), directory };

        let (mut node, scratch) = (files.start(&files.loaded()), files.scratch());
        let mut round = Round::new(&node, scratch.path(), Parameters::new());
        for entry in entries::read(SETUP) {
            round.run(&entry.measure).unwrap_or_else(|error| panic!("{}: {error}", entry.name));
        }
        let placeholders = round.into_placeholders();

        process::wait_until_idle(node.server.pid());
        assert!(node.server.terminate().success(), "the server stops cleanly");

        let shared = files.start_on_copy(&files.directory.path().join("shared"));
        Self { shared, files, placeholders }
    }

    pub(super) fn legs(&self) -> u64 {
        Connection::open(&self.shared.server.conninfo()).count("legs")
    }

    /// Prepares, measures and restores a job once.
    pub(super) fn run(&self, job: &Entry) -> Result<Cost, String> {
        let scratch = self.files.scratch();
        let own_node = match job.database {
            Database::Shared => None,
            Database::Loaded => Some(self.files.start_on_copy(&scratch.path().join("data"))),
            Database::Empty => Some(self.files.start(&scratch.path().join("data"))),
        };
        let node = own_node.as_ref().unwrap_or(&self.shared);

        let mut round = Round::new(node, scratch.path(), self.placeholders.clone());
        round.run(&job.prepare)?;
        let cost = round.measure(&job.measure);

        // Later jobs need the restored data even if this one has failed.
        let restored = round.run(&job.restore);
        cost.and_then(|cost| restored.map(|()| cost))
    }
}

impl Files {
    fn loaded(&self) -> PathBuf {
        self.directory.path().join("loaded")
    }

    /// Creates the working directory of a round.
    fn scratch(&self) -> TempDir {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        for (name, target) in [
            ("rotabase", &self.binary),
            ("season", &self.season),
            ("loaded", &self.loaded()),
            ("repository", &absolute(&own_file(".."))),
        ] {
            std::os::unix::fs::symlink(target, scratch.path().join(name))
                .expect("a writable directory");
        }
        scratch
    }

    fn start(&self, data: &Path) -> Node {
        Node::new(process::start_server(Command::new(&self.binary), data))
    }

    fn start_on_copy(&self, data: &Path) -> Node {
        process::copy_directory(&self.loaded(), data);
        let node = self.start(data);
        Connection::open(&node.server.conninfo()).query(WARM_UP);
        node
    }
}

fn absolute(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|error| panic!("could not find {}: {error}", path.display()))
}
