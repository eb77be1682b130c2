//! Tests of `.ci/run`, `.ci/release` and the checks that the repository implements for them.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::tool::{self, ProgramOutput};
use tempfile::TempDir;

use super::write_stub;

/// The programs that only record their call, and fail if it starts with `FAILING`.
const RECORDED: [&str; 16] = [
    ".ci/dependent",
    ".ci/lint-scripts",
    ".ci/wheel",
    "bin/actionlint",
    "bin/cargo",
    "bin/helm",
    "bin/micromamba",
    "bin/promtool",
    "bin/python3",
    "bin/rustc",
    "packaging/build-portable",
    "packaging/helm/test",
    "scripts/run.sh",
    "scripts/simulate.sh",
    "scripts/test.sh",
    "target/tools/tidy",
];

/// Also runs the command in `MEANWHILE`. The portable build leaves a server.
const RECORDER: &str = r#"call="${0##*/} $*"; echo "$call [${ROTABASE#"$PWD"/}]" >> calls
    mkdir -p target/nextest/default; echo '<testcase ' > target/nextest/default/junit.xml
    eval "$MEANWHILE"
    case $call in
        "${FAILING:-none}"*) exit 1;;
        build-portable*) install -D "$0" target/portable/build/release/rotabase;;
    esac"#;

const PORTABLE: &str = "target/portable/build/release/rotabase";
const TUNING: &str = "target/tuning/rotabase";

/// A Git repository with a copy of the scripts, on a host that has all packages.
struct Checkout(TempDir);

impl Checkout {
    fn new() -> Self {
        let checkout = Self(tempfile::tempdir().unwrap());
        let root = checkout.0.path();
        let copied = [".ci", "scripts", "README.md"].map(in_repository);
        tool::run(Command::new("cp").arg("-r").args(copied).arg(root), "").expect_success();

        for name in RECORDED {
            write_stub(&root.join(name), RECORDER);
        }
        for name in ["bin/apt-cache", "bin/apt-get", "bin/dpkg-query"] {
            write_stub(&root.join(name), "printf installed");
        }
        write_stub(&root.join("bin/unshare"), r#"[ unshare != "$FAILING" ]"#);

        let commit = "printf '/calls\\n/target\\n' > .gitignore && git init --quiet && git add . &&
            git -c user.name=test -c user.email=test@localhost commit --quiet --message first";
        checkout.run(commit, "").0.expect_success();
        checkout
    }

    /// Runs a command. Returns its output and the calls that it recorded.
    fn run(&self, command: &str, failing: &str) -> (ProgramOutput, Vec<String>) {
        let root = self.0.path();
        std::fs::write(root.join("calls"), "").unwrap();

        let mut shell = Command::new("sh");
        shell.args(["-c", command]).current_dir(root).env_clear().env("FAILING", failing);
        shell.env("PATH", format!("{}/bin:/usr/bin:/bin:/usr/local/bin", root.display()));
        let printed = tool::run(&mut shell, "");

        let calls = std::fs::read_to_string(root.join("calls")).unwrap();
        (printed, calls.lines().map(str::to_owned).collect())
    }

    /// Returns the words of a step's row in `.ci/release --status`, without the step's name and duration.
    fn status(&self, step: &str) -> Vec<String> {
        let table = self.run(".ci/release --status", "").0.expect_success();
        let row = table.lines().find_map(|line| line.strip_prefix(&format!("{step} "))).unwrap();
        let words: Vec<_> = row.split_whitespace().map(str::to_owned).collect();
        [&words[..2], &words[words.len() - 1..]].concat()
    }
}

fn run(command: &str, failing: &str) -> (ProgramOutput, Vec<String>) {
    Checkout::new().run(command, failing)
}

/// Returns the nextest profiles of the calls of the test script. That of the simulation comes first, because it can run
/// beside the others.
fn profiles(calls: &[String]) -> Vec<&str> {
    let arguments = calls.iter().filter_map(|it| it.strip_prefix("test.sh --slow --profile "));
    let mut profiles: Vec<_> = arguments.filter_map(|it| it.split(' ').next()).collect();
    profiles.sort_by_key(|profile| *profile != "simulation");
    profiles
}

/// Returns the servers that the calls have tested.
fn servers(calls: &[String]) -> BTreeSet<&str> {
    let named = calls.iter().filter_map(|call| call.strip_suffix(']')?.rsplit_once(" ["));
    named.map(|(_, server)| server).filter(|server| !server.is_empty()).collect()
}

#[test]
fn a_failed_check_ends_the_run_before_the_next_compilation() {
    let checkout = Checkout::new();
    for (failing, last) in [
        ("cargo fmt", "python3"),
        ("tidy", "python3"),
        ("python3", "python3"),
        ("lint-scripts", "lint-scripts"),
        ("cargo clippy", "cargo clippy"),
        ("test.sh", "test.sh"),
        ("", "test.sh"),
    ] {
        let (printed, calls) = checkout.run(".ci/run", failing);
        assert_eq!(printed.success, failing.is_empty(), "{failing}: {printed:?}");
        assert!(calls.last().unwrap().starts_with(last), "{failing}: {calls:#?}");
    }
}

#[test]
fn core_tests_the_tuning_server_and_continues_after_a_failure() {
    let (printed, calls) = run(".ci/release console soak core", "test.sh --slow --profile soak");
    assert!(!printed.success && printed.out.contains("FAILED  soak"), "{printed:?}");

    assert_eq!(profiles(&calls), ["simulation", "faults", "soak", "console"]);
    assert!(calls.contains(&"cargo build --profile tuning --bin rotabase []".to_owned()));
    assert_eq!(servers(&calls), [TUNING].into());
}

#[test]
fn new_seeds_run_beside_the_faults_and_their_failure_fails_the_run() {
    // The seeds end only after the faults have begun.
    let waiting = r#"MEANWHILE='case $call in simulate.sh*)
        timeout 60 sh -c "until grep -q profile.faults calls; do sleep 0.1; done" || exit 1;; esac'"#;
    for (failing, result) in [("", "passed"), ("simulate.sh", "FAILED")] {
        let (printed, _) = run(&format!("{waiting} .ci/release core"), failing);
        let (_, summary) = printed.out.split_once("== steps").unwrap();
        assert!(summary.contains(&format!("{result}  simulation")), "{printed:?}");
        assert_eq!(printed.success, failing.is_empty(), "{printed:?}");
    }
}

#[test]
fn black_box_steps_test_the_portable_server_unless_it_is_outdated() {
    let checkout = Checkout::new();
    write_stub(&checkout.0.path().join(PORTABLE), "");
    let (_, calls) = checkout.run(".ci/release soak upgrade helm", "");
    assert_eq!(calls.len(), 3, "{calls:#?}");
    assert!(calls.iter().all(|call| call.ends_with(&format!("[{PORTABLE}]"))), "{calls:#?}");

    let edited = format!("touch Cargo.toml; touch -d '1 hour ago' {PORTABLE}");
    let (_, calls) = checkout.run(&format!("{edited}; .ci/release soak"), "");
    assert_eq!(servers(&calls), [TUNING].into());
}

#[test]
fn a_release_tests_no_other_server_than_the_portable_one() {
    let checkout = Checkout::new();
    let (printed, calls) = checkout.run("ROTABASE=other .ci/release soak wheel", "build-portable");
    assert!(printed.out.contains("FAILED  soak") && printed.out.contains("FAILED  wheel"));
    assert_eq!(calls.len(), 1, "{calls:#?}");

    // Of the steps that have passed, only the simulation has tested no server.
    checkout.run(".ci/release core", "").0.expect_success();
    let (_, calls) = checkout.run(".ci/release --resume portable core", "");
    assert_eq!(profiles(&calls), ["faults", "soak"]);
    assert_eq!(servers(&calls), [PORTABLE].into());
}

#[test]
fn the_step_tests_selects_the_slow_and_the_sized_tests_of_the_crates() {
    let checkout = Checkout::new();
    let test = |attribute: &str, name: &str| format!("#[{attribute}]\nfn {name}() {{}}\n");
    let slow = test("test", "quick") + "#[test]\n" + &test("ignore = \"slow\"", "slow");
    let sized = test("tokio::test", "larger") + "fn helper() { sized(1, 2) }\n";
    std::fs::write(checkout.0.path().join("slow.rs"), slow).unwrap();
    std::fs::write(checkout.0.path().join("sized.rs"), sized).unwrap();

    let (_, calls) = checkout.run(".ci/release tests", "");
    assert!(calls[1].contains(" or test(/(^|::)(larger|slow)$/))"), "{calls:#?}");
}

#[test]
fn a_release_runs_every_listed_step_on_the_portable_server() {
    let checkout = Checkout::new();
    let (listed, calls) = checkout.run(".ci/release --list", "");
    assert!(calls.is_empty(), "{calls:#?}");
    assert!(listed.out.contains("\ncore "), "{listed:?}");

    let (printed, all_calls) = checkout.run(".ci/release", "");
    let output = printed.expect_success();
    for line in listed.expect_success().lines().filter(|line| !line.starts_with("core ")) {
        let (name, _) = line.split_once(' ').unwrap();
        assert!(output.contains(&format!("passed  {name}\n")), "{name}: {output}");

        let (printed, calls) = checkout.run(&format!(".ci/release {name}"), "");
        assert!(printed.success && !calls.is_empty(), "{name}: {printed:?}");
    }

    assert!(all_calls[0].starts_with("build-portable"), "{all_calls:#?}");
    assert_eq!(servers(&all_calls), [PORTABLE].into());
    assert_eq!(profiles(&all_calls)[..5], ["simulation", "faults", "soak", "planted", "release"]);
    for check in ["--bin upgrade", "packaging/monitoring/alerts_test.yaml", "test /"] {
        assert!(all_calls.iter().any(|call| call.contains(check)), "{check}: {all_calls:#?}");
    }
    let last = all_calls.last().unwrap();
    assert!(last.starts_with("wheel ") && last.contains(PORTABLE), "{last}");
}

#[test]
fn resuming_repeats_only_the_steps_that_have_not_passed_on_this_tree() {
    let checkout = Checkout::new();
    let commit = checkout.run("git rev-parse --short=8 HEAD", "").0.expect_success();
    let commit = commit.trim();
    assert_eq!(checkout.status("soak"), ["-", "not", "-"]);

    checkout.run(".ci/release core", "test.sh --slow --profile faults");
    assert_eq!(checkout.status("simulation"), [commit, "passed", "current"]);
    assert_eq!(checkout.status("faults"), [commit, "FAILED", "current"]);

    let resumed = |before: &str| {
        let (printed, calls) = checkout.run(&format!("{before} .ci/release --resume core"), "");
        printed.expect_success();
        profiles(&calls).join(" ")
    };
    assert_eq!(resumed(""), "faults");
    assert_eq!(resumed(""), "");

    for edit in ["echo >> README.md;", "echo > new.rs;", "echo >> new.rs;"] {
        assert_eq!(resumed(edit), "simulation faults soak", "{edit}");
    }
    assert_eq!(checkout.status("soak"), [&format!("{commit}+"), "passed", "current"]);
    checkout.run("rm new.rs", "");
    assert_eq!(checkout.status("soak")[2], "other");
}

#[test]
fn a_step_counts_as_passed_only_if_it_ran_to_its_end_on_one_tree() {
    for (variable, failing, result) in [
        ("", "unshare", "skipped"),
        ("MEANWHILE='kill $PPID'", "", "unfinished"),
        ("MEANWHILE='touch new.rs'", "", "passed"),
    ] {
        let checkout = Checkout::new();
        let (printed, _) = checkout.run(&format!("{variable} .ci/release faults"), failing);
        assert_eq!(checkout.status("faults")[1], result, "{printed:?}");
        assert_eq!(printed.out.contains("passed"), result == "passed", "{printed:?}");

        let (_, calls) = checkout.run("rm -f new.rs; .ci/release --resume faults", "");
        assert_eq!(profiles(&calls), ["faults"], "{result}");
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
