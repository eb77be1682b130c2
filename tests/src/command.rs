//! Runs the subcommands of the `rotabase` binary that finish by themselves.

use std::path::Path;
use std::process::Command;

use crate::server::{Server, binary};
use crate::tool::{self, ProgramOutput};

/// Runs `rotabase` with these arguments.
pub fn rotabase(arguments: &[&str]) -> ProgramOutput {
    tool::run(Command::new(binary()).args(arguments), "")
}

/// Runs `rotabase` with these arguments on a data directory.
pub fn offline(arguments: &[&str], data: &Path) -> ProgramOutput {
    tool::run(Command::new(binary()).args(arguments).arg("--data").arg(data), "")
}

/// Initialises a database with this number of shards.
#[track_caller]
pub fn init(data: &Path, shards: u16) {
    offline(&["init", "--shards", &shards.to_string()], data).expect_success();
}

/// Asserts that `rotabase verify` accepts a data directory.
#[track_caller]
pub fn verify(data: &Path) {
    offline(&["verify"], data).expect_success();
}

/// Rebuilds the projections of a data directory.
#[track_caller]
pub fn rebuild(data: &Path) {
    offline(&["rebuild"], data).expect_success();
}

/// Backs up a running server.
pub fn back_up(server: &Server, to: &Path) -> ProgramOutput {
    rotabase(&["backup", "--from", &server.conninfo(), "--to", text(to)])
}

/// Restores a backup into a data directory, with extra arguments.
pub fn restore(from: &Path, data: &Path, more: &[&str]) -> ProgramOutput {
    offline(&[&["restore", "--from", text(from)], more].concat(), data)
}

/// Returns a path as a command-line argument.
pub fn text(path: &Path) -> &str {
    path.to_str().expect("the paths of tests are UTF-8")
}
