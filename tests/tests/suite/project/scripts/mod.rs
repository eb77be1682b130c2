//! Tests of the README's commands. Stubs replace cargo, pytest and the package manager, so nothing is built or installed.

mod areas;
mod ci;
mod mirror;

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::server::binary;
use rotabase_tests::tool::{self, ProgramOutput};

/// The stubs by name. The user is not root, so every privileged command goes to `sudo`, which only records it.
const STUBS: [(&str, &str); 9] = [
    ("id", "echo 1000"),
    ("sudo", r#"shift 2; echo "$*" | tee -a "$CALLS"; [ sudo != "$FAILING" ]"#),
    ("apt-get", "exit 1"),
    ("dpkg-query", r#"case " $ABSENT " in *" $4 "*) exit 1;; esac; printf installed"#),
    (
        "apt-cache",
        r#"case " $UNAVAILABLE " in *" $2 "*) echo "  Candidate: (none)";; *) echo "  Candidate: $VERSION";; esac"#,
    ),
    // The arguments after `--` name the skipped tests. They are printed, and not recorded.
    (
        "cargo",
        r#"all="$*"; call=${all%% --skip*}; echo "$all FULL_SIZE=$FULL_SIZE"
        echo "cargo $call [$ROTABASE]" >> "$CALLS"; [ "$1 $2" != "$FAILING" ]"#,
    ),
    ("unshare", r#"[ unshare != "$FAILING" ]"#),
    ("cargo-nextest", "exit 1"),
    ("pytest", r#"echo pytest >> "$CALLS"; [ pytest != "$FAILING" ]"#),
];

/// The start of the command that installs packages.
const INSTALL: &str =
    "apt-get --no-install-recommends -o Dpkg::Options::=--force-confold install -y -q";

fn write_stub(path: &Path, script: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();

    // A child process writes the stub. If this process did, a concurrent fork could keep the file open, and running
    // the stub would fail with ETXTBSY.
    let mut write = Command::new("sh");
    write.args(["-c", r#"cat > "$0" && chmod +x "$0""#]).arg(path);
    tool::run(&mut write, &format!("#!/bin/sh\n{script}\n")).expect_success();
}

/// Runs the command below a marker of the README, with more arguments. Returns its output and the recorded calls, in
/// which `TARGET` replaces the target directory.
fn run(marker: &str, arguments: &str, variables: &[(&str, &str)]) -> (ProgramOutput, String) {
    let readme = std::fs::read_to_string(in_repository("README.md")).unwrap();
    let (_, rest) = readme.split_once(&format!("<!-- {marker} command -->\n```sh\n")).unwrap();
    let (line, _) = rest.split_once("\n```").unwrap();
    assert!(!line.contains('\n'), "the command has several lines: {line}");

    let directory = tempfile::tempdir().unwrap();
    let (stubs, calls) = (directory.path(), directory.path().join("calls"));
    for (name, script) in STUBS {
        write_stub(&stubs.join(name), script);
    }
    let target = stubs.join("target");
    let profile = target.join(if arguments == "--release" { "release" } else { "debug" });
    std::fs::create_dir_all(&profile).unwrap();
    symlink(binary(), profile.join("rotabase")).unwrap();
    // This copy marks the Python tools as installed.
    let tools = target.join("tools/python-test");
    std::fs::create_dir_all(&tools).unwrap();
    std::fs::copy(in_repository("python/requirements-test.txt"), tools.join("requirements.txt"))
        .unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{line} {arguments}")]).current_dir(in_repository("")).env_clear();
    shell.env("PATH", format!("{}:/usr/bin:/bin", stubs.display())).env("VERSION", "7.8.3-2");
    shell.env("CARGO_TARGET_DIR", &target).env("CALLS", &calls).envs(variables.iter().copied());
    let printed = tool::run(&mut shell, "");
    let calls = std::fs::read_to_string(calls).unwrap_or_default();
    (printed, calls.replace(target.to_str().unwrap(), "TARGET"))
}

#[test]
fn the_run_command_installs_only_missing_packages_and_shows_the_tour() {
    let (printed, calls) = run("run", "", &[("ABSENT", "clang librocksdb-dev")]);
    let output = printed.expect_success();
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut rest = words.as_str();
    for expected in [
        "[4 of 4, ",
        "example_local.ssim' COPY 17",
        "but airport DEL requires 02:00:00",
        "; UPDATE 1",
        "--- 1 ",
        "LegRescheduled | 2026-11-03T06:20:00Z",
        "FOR SYSTEM_TIME AS OF",
        "--- 2 ",
        "CALL undo",
        "--- 2 ",
        "rotabase demo --nodes 3",
    ] {
        (_, rest) = rest.split_once(expected).unwrap_or_else(|| panic!("{expected}: {output}"));
    }
    assert!(calls.contains(&format!("{INSTALL} clang librocksdb-dev\ncargo build")), "{calls}");
}

#[test]
fn the_run_command_builds_and_starts_the_optimised_server_on_request() {
    let (printed, calls) = run("run", "--release", &[]);
    assert!(printed.expect_success().contains("COPY 17"));
    assert_eq!(calls, "cargo build --release --bin rotabase []\n");
    let (printed, calls) = run("run", "--relaese", &[]);
    assert!(!printed.success && printed.err.starts_with("usage: "), "{printed:?}");
    assert_eq!(calls, "");
}

#[test]
fn the_output_of_apt_and_cargo_appears_only_after_a_failure() {
    for failing in ["", "sudo", "build --bin"] {
        let (printed, _) = run("run", "", &[("ABSENT", "clang"), ("FAILING", failing)]);
        let output = format!("{}{}", printed.out, printed.err);

        assert_eq!(output.contains("apt-get"), failing == "sudo", "{output}");
        assert_eq!(output.contains("build --bin rotabase"), failing == "build --bin", "{output}");
        assert_eq!(printed.success, failing != "build --bin", "{output}");
    }
}

#[test]
fn progress_continues_during_a_silence_and_the_log_stays_complete() {
    // The command is silent until it sees two lines of progress.
    let script = r#". scripts/common.sh; progress_seconds=1
        build() {
            printf '   Compiling a v1\n   Compiling b v1\n' >&2
            until [ "$(grep -c 'Compiling b (crate 2)' "$0")" -ge 2 ]; do
                [ $SECONDS -lt 60 ] || return 1
                sleep 0.2
            done
            printf 'split '; sleep 1.2; printf 'line'
            return 7
        }
        quietly build > "$0"; echo $?"#;
    let progress = tempfile::NamedTempFile::new().unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-c", script]).arg(progress.path()).current_dir(in_repository(""));

    let printed = tool::run(&mut shell, "");
    assert_eq!(printed.out, "7\n");
    assert_eq!(printed.err, "   Compiling a v1\n   Compiling b v1\nsplit line\n");
}

#[test]
fn the_linters_require_a_current_node() {
    for (node, is_accepted) in [
        ("exit 127", false),
        ("echo v8.17.0", false),
        ("echo v25.9.0", false),
        ("echo v26.0.0", true),
    ] {
        let stubs = tempfile::tempdir().unwrap();
        write_stub(&stubs.path().join("node"), node);
        write_stub(&stubs.path().join("npm"), "echo npm was called; exit 1");
        let mut lint = Command::new(in_repository(".ci/lint-scripts"));
        lint.env("PATH", format!("{}:/usr/bin:/bin", stubs.path().display()));

        let printed = tool::run(&mut lint, "");
        assert_eq!(printed.out.contains("npm was called"), is_accepted, "{printed:?}");
        assert_eq!(printed.err.contains("Node.js 26 or later"), !is_accepted, "{printed:?}");
    }
}

#[test]
fn a_rocksdb_that_is_too_old_is_not_installed() {
    let (printed, calls) =
        run("run", "", &[("ABSENT", "clang librocksdb-dev"), ("VERSION", "6.11.4-3")]);
    printed.expect_success();
    assert!(calls.contains(&format!("{INSTALL} clang\n")), "{calls}");
}

#[test]
fn the_estimate_includes_rocksdb_if_it_could_not_be_installed() {
    for (major, minor, minutes) in [(6, 11, 35), (7, 8, 10), (8, 6, 35), (8, 10, 10), (10, 2, 10)] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().to_str().unwrap();
        let header = format!("#define ROCKSDB_MAJOR {major}\n#define ROCKSDB_MINOR {minor}\n");
        std::fs::create_dir(directory.path().join("rocksdb")).unwrap();
        std::fs::write(directory.path().join("rocksdb/version.h"), header).unwrap();
        let variables = [
            ("ABSENT", "librocksdb-dev"),
            ("FAILING", "sudo"),
            ("ROCKSDB_INCLUDE_DIR", path),
            // This directory has no server, so the script expects a first build, and fails after it.
            ("CARGO_TARGET_DIR", path),
        ];
        let (printed, _) = run("run", "", &variables);
        assert!(printed.out.contains(&format!("(up to {minutes} minutes ")), "{printed:?}");
        assert!(!printed.err.contains("will fail"), "{printed:?}");
    }
}

#[test]
fn the_test_command_reports_missing_packages_and_continues() {
    let absent = "postgresql-15 pgbouncer chromium chromium-browser";
    let variables = [("ABSENT", absent), ("UNAVAILABLE", "postgresql-15 pgbouncer chromium")];
    let (printed, calls) = run("test", "", &variables);
    assert!(printed.err.contains("names: postgresql-15 pgbouncer\n"), "{printed:?}");
    assert!(calls.contains("apt.postgresql.org.sh\n"), "{calls}");
    assert!(calls.contains(&format!("{INSTALL} chromium-browser\n")), "{calls}");
    assert!(printed.success && calls.contains("cargo nextest run "), "{calls}");
}

#[test]
fn each_failing_suite_fails_the_test_command_and_stops_no_other() {
    for failing in ["nextest run", "test --doc", "pytest"] {
        let (printed, calls) = run("test", "", &[("FAILING", failing)]);
        assert!(!printed.success, "{printed:?}");
        let expected = "cargo build --bin rotabase []\n\
            cargo nextest run --run-ignored all --workspace -- [TARGET/debug/rotabase]\n\
            cargo test --doc --workspace [TARGET/debug/rotabase]\n\
            pytest\n";
        assert_eq!(calls, expected);
    }
}

#[test]
fn the_test_command_runs_selected_tests_on_another_server() {
    let (printed, calls) = run("test", "--test main undo", &[("ROTABASE", "other")]);
    printed.expect_success();
    assert!(
        calls.ends_with(
            "cargo nextest run --run-ignored all --workspace --test main undo -- [other]\n"
        ),
        "{calls}"
    );
}

#[test]
fn the_test_command_skips_slow_tests_and_those_without_their_prerequisite() {
    let (slow, root, both) = ("planted_bugs_are", "the_debian_package", "answers_are_right_under");
    for (arguments, failing, expected) in [
        ("", "", [true, false, true]),
        ("", "unshare", [true, true, true]),
        ("--area cluster", "", [false, false, false]),
        ("--area cluster --slow", "", [false, false, false]),
        ("--slow", "", [false, false, false]),
        ("--slow", "unshare", [false, true, true]),
    ] {
        let (printed, _) = run("test", arguments, &[("FAILING", failing)]);
        let skipped =
            [slow, root, both].map(|name| printed.out.contains(&format!("--skip {name}")));
        assert_eq!(skipped, expected, "{printed:?}");
        assert_eq!(
            printed.out.contains("FULL_SIZE=1"),
            arguments.ends_with("--slow"),
            "{printed:?}"
        );
        assert_eq!(printed.err.contains("needs root"), failing == "unshare", "{printed:?}");
    }
}

#[test]
fn the_test_command_keeps_a_selection_of_packages() {
    for arguments in ["-p rotabase-raft", "--package=rotabase-raft", "--workspace"] {
        let (_, calls) = run("test", arguments, &[]);
        assert!(calls.contains(&format!("--run-ignored all {arguments} -- ")), "{calls}");
    }
}

#[test]
fn the_test_command_runs_the_tests_whose_sample_files_exist() {
    let samples = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(samples.path().join("data/ssim")).unwrap();

    for directory in ["", samples.path().to_str().unwrap()] {
        let (printed, _) = run("test", "", &[("SAMPLE_FILES", directory)]);
        let lacks = |path: &str| printed.err.contains(&format!("needs $SAMPLE_FILES/{path}"));
        assert_eq!(lacks("data/ssim"), directory.is_empty(), "{printed:?}");
        assert!(lacks("data/seasons"), "{printed:?}");
    }
}

/// Runs the command of the image's first stage, after `setup`. There, `pack VERSION ARCHITECTURE` archives the
/// directory `top`, with those two words in place of a server. The output is the unpacked server.
fn unpack_for_image(setup: &str) -> ProgramOutput {
    let file = std::fs::read_to_string(in_repository("packaging/container/Containerfile")).unwrap();
    let (_, rest) = file.split_once("\nRUN ").unwrap();
    let (unpack, _) = rest.split_once("\n\n").unwrap();
    assert!(unpack.contains("tar --extract"), "{unpack}");
    let script = format!(
        r#"pack() {{ mkdir -p top/bin; echo "$*" > top/bin/rotabase; tar czf "rotabase-$1-linux-$2.tar.gz" top; }}
        {setup}
        {unpack} && cat bin/rotabase"#
    );
    let directory = tempfile::tempdir().unwrap();
    tool::run(Command::new("sh").args(["-c", &script]).current_dir(directory.path()), "")
}

#[test]
fn the_image_takes_the_only_portable_archive_of_its_architecture() {
    let server = unpack_for_image("pack 1.0 $(uname -m); pack 2.0 other").expect_success();
    assert!(server.starts_with("1.0 "), "{server}");
    for (setup, error) in [
        ("pack 1.0 other", "exactly one archive"),
        ("pack 1.0 $(uname -m); pack 2.0 $(uname -m)", "exactly one archive"),
        ("mkdir -p top/lib; pack 1.0 $(uname -m)", "packaging/build-portable"),
    ] {
        let printed = unpack_for_image(setup);
        assert!(!printed.success && printed.err.contains(error), "{setup}: {printed:?}");
    }
}
