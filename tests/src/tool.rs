//! Runs external programs, such as psql, pgbench and the interpreters for driver tests.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

use crate::binary::target_directory;
use crate::files::in_repository;

/// The Debian packages that the tests need. The README's test command installs them.
pub const PACKAGES: &str = "postgresql-15 pgbouncer python3-venv libpostgresql-jdbc-java \
    default-jdk-headless chromium chromium-driver";

/// The output and status of a finished program.
#[derive(Clone, Debug)]
pub struct ProgramOutput {
    /// Its standard output.
    pub out: String,
    /// Its standard error.
    pub err: String,
    /// Whether it succeeded.
    pub success: bool,
}

impl ProgramOutput {
    /// Asserts that the program succeeded and returns its standard output.
    #[track_caller]
    pub fn expect_success(self) -> String {
        assert!(
            self.success,
            "the program failed\n--- output\n{}\n--- errors\n{}",
            self.out, self.err
        );
        self.out
    }
}

/// Runs a program to completion with `input` as its standard input.
pub fn run(command: &mut Command, input: &str) -> ProgramOutput {
    use std::io::Write as _;
    let program = command.get_program().to_string_lossy().into_owned();
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("could not run {program}: {error}. Install: {PACKAGES}"));
    let mut stdin = child.stdin.take().expect("piped");
    let input = input.to_owned();
    let writer = std::thread::spawn(move || {
        // Ignore the error: the program may exit before it has read all input.
        let _ = stdin.write_all(input.as_bytes());
    });
    let output = child.wait_with_output().expect("the program was started");
    writer.join().expect("the writer does not panic");
    printed(&output)
}

fn printed(output: &Output) -> ProgramOutput {
    ProgramOutput {
        out: String::from_utf8_lossy(&output.stdout).into_owned(),
        err: String::from_utf8_lossy(&output.stderr).into_owned(),
        success: output.status.success(),
    }
}

/// Returns the path of a PostgreSQL 15 program in Debian's location, or else its bare name for a `PATH` lookup.
pub fn postgres_program(name: &str) -> PathBuf {
    let debian = Path::new("/usr/lib/postgresql/15/bin").join(name);
    if debian.exists() { debian } else { PathBuf::from(name) }
}

/// Returns the Python interpreter that can import Debian's packages.
pub fn python() -> PathBuf {
    let debian = PathBuf::from("/usr/bin/python3");
    if debian.exists() { debian } else { PathBuf::from("python3") }
}

/// Returns a Python interpreter with the drivers in `python/requirements-drivers.txt`, which the first call installs.
pub fn python_with_drivers() -> PathBuf {
    static PYTHON: LazyLock<PathBuf> = LazyLock::new(|| {
        // nextest runs each test in its own process, and only one of them may install.
        let lock = File::create(target_directory().join("python-drivers.lock"));
        let lock = lock.expect("the target directory is writable");
        lock.lock().expect("the file system has locks");

        let mut provide = common_script("provide_python_tools drivers; command -v python3");
        PathBuf::from(run(&mut provide, "").expect_success().trim_end())
    });
    PYTHON.clone()
}

/// Builds a command that runs a Bash script with the functions of `scripts/common.sh`. Added arguments are its `$@`.
pub fn common_script(script: &str) -> Command {
    let mut bash = Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", &format!(". scripts/common.sh; {script}"), "bash"]);
    bash.current_dir(in_repository("")).env("CARGO_TARGET_DIR", target_directory());
    bash
}
