//! Tests of `.ci/run`, `.ci/release` and the checks that the repository implements for them.

use std::path::Path;
use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::tool::{self, ProgramOutput};

use super::write_stub;

/// The programs that only record their call, and fail if it starts with `FAILING`.
const RECORDED: [&str; 14] = [
    ".ci/api",
    ".ci/dependent",
    ".ci/lint-scripts",
    ".ci/wheel",
    "bin/actionlint",
    "bin/cargo",
    "bin/micromamba",
    "bin/python3",
    "bin/rustc",
    "bin/tsc",
    "packaging/build-portable",
    "scripts/run.sh",
    "scripts/test.sh",
    "target/tools/tidy",
];

const RECORDER: &str = r#"call="${0##*/} $*"; echo "$call [${ROTABASE#"$PWD"/}]" >> calls
    mkdir -p target/nextest/default; echo '<testcase ' > target/nextest/default/junit.xml
    case $call in "${FAILING:-none}"*) exit 1;; esac"#;

/// Runs a command in a copy of the scripts, on a host that has all packages. Returns its output and the recorded calls.
fn run(command: &str, failing: &str) -> (ProgramOutput, Vec<String>) {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let copied = [".ci", "scripts", "README.md"].map(in_repository);
    tool::run(Command::new("cp").arg("-r").args(copied).arg(root), "").expect_success();

    for name in RECORDED {
        write_stub(&root.join(name), RECORDER);
    }
    for name in ["bin/apt-cache", "bin/apt-get", "bin/dpkg-query"] {
        write_stub(&root.join(name), "printf installed");
    }

    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(root).env_clear().env("FAILING", failing);
    shell.env("PATH", format!("{}/bin:/usr/bin:/bin", root.display()));
    let printed = tool::run(&mut shell, "");

    let calls = std::fs::read_to_string(root.join("calls")).unwrap_or_default();
    (printed, calls.lines().map(str::to_owned).collect())
}

#[test]
fn a_failed_check_ends_the_run_before_the_next_compilation() {
    for (failing, last) in [
        ("cargo fmt", "python3"),
        ("tidy", "python3"),
        ("python3", "python3"),
        ("lint-scripts", "tsc"),
        ("tsc", "tsc"),
        ("cargo clippy", "cargo clippy"),
        ("test.sh", "test.sh"),
        ("", "test.sh"),
    ] {
        let (printed, calls) = run(".ci/run", failing);
        assert_eq!(printed.success, failing.is_empty(), "{failing}: {printed:?}");
        assert!(calls.last().unwrap().starts_with(last), "{failing}: {calls:#?}");
    }
}

#[test]
fn core_and_console_need_no_portable_server_and_continue_after_a_failure() {
    let (printed, calls) = run(".ci/release core console soak", "test.sh --slow --profile soak");
    assert!(!printed.success && printed.out.contains("FAILED  soak"), "{printed:?}");

    assert_eq!(calls.len(), 4, "{calls:#?}");
    for (call, profile) in calls.iter().zip(["console", "soak", "faults", "simulation"]) {
        assert!(call.starts_with(&format!("test.sh --slow --profile {profile} ")), "{call}");
        assert!(call.ends_with(" []"), "{call}");
    }
}

#[test]
fn a_release_runs_every_listed_step_and_tests_the_portable_server() {
    let (listed, calls) = run(".ci/release --list", "");
    assert!(calls.is_empty(), "{calls:#?}");
    assert!(listed.out.contains("\ncore "), "{listed:?}");

    let (printed, all_calls) = run(".ci/release", "");
    let output = printed.expect_success();
    for line in listed.expect_success().lines().filter(|line| !line.starts_with("core ")) {
        let (name, _) = line.split_once(' ').unwrap();
        assert!(output.contains(&format!("passed  {name}\n")), "{name}: {output}");

        let (printed, calls) = run(&format!(".ci/release {name}"), "");
        assert!(printed.success && !calls.is_empty(), "{name}: {printed:?}");
    }

    assert_eq!(all_calls[0], "run.sh  []");
    for call in &all_calls[1..] {
        assert!(call.ends_with("[target/portable/build/release/rotabase]"), "{call}");
    }
}

#[test]
fn an_unknown_step_is_refused_before_any_step_runs() {
    let (printed, calls) = run(".ci/release core consle", "");
    assert!(!printed.success && printed.err.contains("unknown step \"consle\""), "{printed:?}");
    assert!(calls.is_empty(), "{calls:#?}");
}

fn python(script: &str, directory: &Path) -> Command {
    let mut python = Command::new(tool::python());
    python.arg("-B").arg(in_repository(script)).current_dir(directory);
    python
}

#[test]
fn code_that_rustfmt_skips_for_its_width_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let manifest = "package = { name = 'a', edition = '2024' }\nlib.path = 'a.rs'\n[workspace]";
    std::fs::write(directory.path().join("Cargo.toml"), manifest).unwrap();

    let long = "word ".repeat(25);
    for (statement, is_reported) in [
        (format!("error(1, 2).with_hint(\"{long}\");"), true),
        (format!("error()\n        .with_hint(\"{long}\");"), true),
        ("error(1, 2).with_hint(\"short\");".to_owned(), false),
        (format!("let text = \"{long}\n{long}\";"), false),
        (format!("#[rustfmt::skip]\n    error(1, 2).with_hint(\"{long}\");"), false),
        (format!("html! {{ p {{ \"{long}\" }} }}"), false),
    ] {
        let source = format!("fn a() {{\n    {statement}\n}}\n");
        std::fs::write(directory.path().join("a.rs"), source).unwrap();

        let printed = tool::run(&mut python("scripts/check_format.py", directory.path()), "");
        assert_eq!(printed.success, !is_reported, "{statement}: {printed:?}");
        assert_eq!(printed.out.starts_with("a.rs:"), is_reported, "{statement}: {printed:?}");
    }
}

#[test]
fn the_api_comparison_exempts_only_the_unstable_module() {
    let directory = tempfile::tempdir().unwrap();
    for (version, parameter) in [("released", "u8"), ("current", "u16")] {
        let source = format!(
            "mod inner {{ pub fn kept(_: {parameter}) {{}} pub fn free(_: {parameter}) {{}} }}
             #[doc(hidden)] pub mod hidden {{ pub use crate::inner::kept; }}
             pub mod unstable {{ pub use crate::inner::{{free, kept}}; }}"
        );
        let mut rustdoc = Command::new("rustdoc");
        rustdoc.args(["-", "--crate-name=rotabase_database", "-Zunstable-options", "-wjson"]);
        rustdoc.args(["--document-hidden-items", "--document-private-items", "-o"]);
        rustdoc.arg(directory.path().join(version)).env("RUSTC_BOOTSTRAP", "1");
        tool::run(&mut rustdoc, &source).expect_success();
    }

    let mut compare = python("tests/dependent/api/compare.py", directory.path());
    let printed = tool::run(compare.args(["released", "current", "."]), "");
    assert_eq!(
        printed.err,
        "error: rotabase_database::hidden::kept had the types (u8; ), and now has (u16; )\n"
    );
}
