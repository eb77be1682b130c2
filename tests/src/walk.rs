//! Runs the manual's shell walkthroughs as printed: every line of a page or section that starts with a shell
//! prompt, `$ ` or `> `.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::binary::search_path;
use crate::cluster::free_port;
use crate::tool::{self, ProgramOutput};

/// The time limit of a walkthrough, in seconds.
const SECONDS_MAX: &str = "180";

/// The port numbers that the manual uses.
const MANUAL_PORTS: Range<u16> = 7400..7700;

/// The prefix that runs a command in a new network namespace with only a loopback interface.
const IN_NETWORK_NAMESPACE: [&str; 6] =
    ["unshare", "--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"];

/// The result of a walkthrough.
#[derive(Debug)]
pub struct WalkthroughOutput {
    /// The output of its commands.
    pub printed: ProgramOutput,
    /// The logs of its servers.
    pub logs: String,
}

/// Runs the commands of one section of a page with [`run_commands`].
pub fn walk(page: &str, section: &str) -> WalkthroughOutput {
    run_commands(&section_commands(page, section))
}

/// Returns the commands of a page from top to bottom. `page` is relative to the repository root.
pub fn page_commands(page: &str) -> String {
    commands(&read_page(page))
}

/// Returns the commands below a second-level heading of a page.
pub fn section_commands(page: &str, section: &str) -> String {
    let text = read_page(page);
    let heading = format!("\n## {section}\n");
    let (_, rest) = text.split_once(&heading).unwrap_or_else(|| panic!("no section {section}"));
    commands(rest.split("\n## ").next().unwrap_or_default())
}

/// Runs shell commands in a temporary directory until one fails, then kills the servers that have a `.pid` file there.
///
/// The shell's environment contains only `PATH`. The commands run unchanged and without pauses, as if they were pasted, in
/// a network namespace of their own. Without the privilege to create one, free ports replace the printed ones and a
/// loopback address replaces the wildcard address.
pub fn run_commands(commands: &str) -> WalkthroughOutput {
    let script = format!("set -e\n{commands}");
    let is_isolated = can_create_network_namespace();
    let script = if is_isolated { script } else { for_shared_network(&script) };
    let directory = working_directory();
    let binaries = tempfile::tempdir().expect("a temporary directory");
    let mut shell = Command::new("timeout");
    shell.arg(SECONDS_MAX).args(if is_isolated { &IN_NETWORK_NAMESPACE[..] } else { &[] });
    shell.arg("sh").current_dir(directory.path());
    shell.env_clear().env("PATH", search_path(binaries.path()));
    let printed = tool::run(&mut shell, &script);
    for pid in files(directory.path(), "pid") {
        let pid = std::fs::read_to_string(pid).unwrap_or_default();
        let _ = Command::new("kill").args(["-9", pid.trim()]).output();
    }
    let logs = files(directory.path(), "log");
    let logs = logs.into_iter().map(|log| std::fs::read_to_string(log).unwrap_or_default());
    WalkthroughOutput { printed, logs: logs.collect() }
}

/// Creates a temporary directory in which the manual's paths to sample files resolve, as in the repository root.
pub fn working_directory() -> TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for name in ["benches", "docs", "tests"] {
        std::os::unix::fs::symlink(root().join(name), directory.path().join(name))
            .expect("a writable directory");
    }
    directory
}

fn root() -> PathBuf {
    Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it")).join("..")
}

fn read_page(page: &str) -> String {
    std::fs::read_to_string(root().join(page)).expect("the page exists")
}

fn can_create_network_namespace() -> bool {
    let [program, arguments @ ..] = IN_NETWORK_NAMESPACE;
    Command::new(program).args(arguments).arg("true").output().is_ok_and(|it| it.status.success())
}

/// Adapts a script to a network that other tests use too. The default HTTP port is replaced like any other, so two
/// servers that both use it still conflict.
fn for_shared_network(script: &str) -> String {
    let with_http = |line: &str| {
        if line.contains("--http") {
            line.to_owned()
        } else {
            line.replace("rotabase start", "rotabase start --http 127.0.0.1:7480")
        }
    };
    let script: String = script.split_inclusive('\n').map(with_http).collect();
    with_free_ports(&script).replace("0.0.0.0", "127.0.0.2")
}

fn with_free_ports(script: &str) -> String {
    let mut ports = BTreeMap::new();
    let is_separator = |character: char| !character.is_ascii_alphanumeric();
    let replace = |token: &str| {
        let word = token.trim_end_matches(is_separator);
        match word.parse().ok().filter(|port| MANUAL_PORTS.contains(port)) {
            Some(port) => {
                token.replace(word, &ports.entry(port).or_insert_with(free_port).to_string())
            }
            None => token.to_owned(),
        }
    };
    script.split_inclusive(is_separator).map(replace).collect()
}

fn commands(text: &str) -> String {
    let lines = text.lines().filter_map(|line| line.strip_prefix("$ ").or(line.strip_prefix("> ")));
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("a readable directory");
    let mut found: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    found.retain(|path| path.extension().is_some_and(|it| it == extension));
    found.sort();
    found
}
