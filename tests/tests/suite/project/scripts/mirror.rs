//! Tests of `.ci/mirror`, with the real Cargo and a crate of two files.

use std::path::PathBuf;
use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::tool::{self, ProgramOutput};
use tempfile::TempDir;

/// Creates a repository whose tags name a broken version, a working one, and one that lacks a needed file.
const HISTORY: &str = r#"
    commit() { git add --all && git -c user.name=test -c user.email=test@localhost commit -qm $1 && git tag $1; }
    git init --quiet && mkdir src && cp -r "$0/.ci" "$0/scripts" .
    printf 'package = { name = "a", edition = "2024" }\n[workspace]\n' > Cargo.toml
    echo 'pub mod b;' > src/lib.rs
    echo 'pub const B: u8 = "1";' > src/b.rs && commit broken
    echo 'pub const B: u8 = 100;' > src/b.rs && commit working
    rm src/b.rs && commit incomplete"#;

/// A directory with that repository, its clones, and the home directory of the runs.
struct Host(TempDir);

impl Host {
    fn new() -> Self {
        let host = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir(host.path("origin")).unwrap();

        let mut shell = Command::new("sh");
        shell.args(["-ec", HISTORY]).arg(in_repository("")).current_dir(host.path("origin"));
        tool::run(&mut shell, "").expect_success();
        host
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Runs a shell command in the mirror of a new clone of a tag. The clone's files are older than any build.
    fn run(&self, tag: &str, command: &str) -> ProgramOutput {
        let clone = tempfile::tempdir_in(self.0.path()).unwrap();
        let script = r#"git clone --quiet --branch "$0" ../origin . && touch -d 2020-01-01 src/* &&
            .ci/mirror sh -c "$1""#;

        // Rustup would look for its toolchains in the new home directory.
        let cargo = PathBuf::from(std::env::var_os("CARGO").expect("cargo sets this variable"));
        let mut shell = Command::new("sh");
        shell.args(["-c", script, tag, command]).current_dir(clone.path()).env_clear();
        shell.env("PATH", format!("{}:/usr/bin:/bin", cargo.parent().unwrap().display()));
        tool::run(shell.env("HOME", self.0.path()).env("SAMPLE_FILES", "../origin"), "")
    }
}

#[test]
fn a_new_clone_reuses_the_build_unless_a_file_is_deleted_or_restored() {
    let host = Host::new();
    for (tag, is_compiled, succeeds) in [
        ("working", true, true),
        ("working", false, true),
        ("broken", true, false),
        ("working", true, true),
        ("incomplete", true, false),
    ] {
        let printed = host.run(tag, "cargo check --offline");
        let result = (printed.err.contains("Checking a "), printed.success);
        assert_eq!(result, (is_compiled, succeeds), "{tag}: {printed:?}");
    }
}

#[test]
fn git_and_the_sample_files_work_in_the_mirror() {
    let command = r#"git status --short && git describe --tags && ls "$SAMPLE_FILES/src""#;
    let printed = Host::new().run("working", command).expect_success();
    assert!(printed.ends_with("/mirror\nworking\nlib.rs\n"), "{printed}");
}

#[test]
fn a_run_locks_the_mirror_but_its_leftover_processes_do_not() {
    let host = Host::new();
    let is_locked = "! flock --nonblock ../mirror.lock true";
    let leftover =
        "timeout 60 sh -c 'while [ -e Cargo.toml ]; do sleep 0.1; done' > /dev/null 2>&1 &";
    host.run("working", &format!("{leftover} {is_locked}")).expect_success();

    let mut lock = Command::new("flock");
    lock.arg("--nonblock").arg(host.path(".cache/rotabase/mirror.lock")).arg("true");
    tool::run(&mut lock, "").expect_success();
}
