//! Tests of `scripts/test.sh --area`. Every test belongs to an area.

use std::process::Command;

use rotabase_tests::files::{in_repository, read, with_extension};
use rotabase_tests::tool;

use super::{INSTALL, run};
use crate::suite::{clients, cluster, files, planning, sql, transactions};

#[test]
fn every_transcript_is_listed() {
    let mut listed = [
        clients::transcripts::NAMES,
        cluster::transcripts::NAMES,
        files::transcripts::NAMES,
        planning::transcripts::NAMES,
        sql::transcripts::NAMES,
        transactions::transcripts::NAMES,
    ]
    .concat();
    listed.sort_unstable();

    let files = with_extension(&in_repository("tests/transcripts"), "txt");
    assert_eq!(files.iter().map(|file| file.file_stem().unwrap()).collect::<Vec<_>>(), listed);
}

fn workspace_crates() -> Vec<String> {
    let mut cargo = Command::new("cargo");
    cargo.args(["metadata", "--no-deps", "--format-version=1"]).current_dir(in_repository(""));
    let metadata: serde_json::Value = tool::run(&mut cargo, "").expect_success().parse().unwrap();

    let packages = metadata["packages"].as_array().unwrap();
    packages.iter().map(|it| it["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn every_module_of_the_suite_is_a_documented_area_and_every_crate_has_one() {
    let suite = read(&in_repository("tests/tests/suite/mod.rs"));
    let manual = read(&in_repository("docs/internals/testing.md"));
    let mut untested = workspace_crates();

    for area in suite.lines().filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';')) {
        let (printed, calls) = run("test", &format!("--area {area}"), &[]);
        printed.expect_success();
        assert!(calls.contains(&format!("suite::({area})::")) && !calls.contains("--workspace"));
        assert_eq!(calls.contains("pytest"), area == "clients", "{calls}");
        assert!(manual.contains(&format!("\n| `{area}` |")), "the manual omits {area}");

        untested.retain(|name| !calls.contains(&format!("--package={name} ")));
    }
    assert!(untested.is_empty(), "scripts/areas.sh omits {untested:?}");
}

#[test]
fn only_the_packages_of_the_selected_tests_are_installed() {
    for (arguments, expected) in [
        ("", Some("pgbouncer fonts-liberation")),
        ("--slow", Some("pgbouncer fonts-liberation haproxy nginx")),
        ("--area cluster", Some("haproxy pgbouncer")),
        ("--area=console", Some("nginx fonts-liberation")),
        ("--area sql", None),
    ] {
        let absent = [("ABSENT", "fonts-liberation haproxy nginx pgbouncer")];
        let (printed, calls) = run("test", arguments, &absent);
        printed.expect_success();

        let installed = calls.lines().find_map(|call| call.strip_prefix(INSTALL));
        assert_eq!(installed.map(str::trim), expected, "{arguments}");
    }
}

#[test]
fn several_areas_are_united_and_a_filter_narrows_them() {
    let (_, calls) = run("test", "--area console --area cluster -E 'test(a) or test(b)'", &[]);
    let expected = "--package=rotabase-console --package=rotabase-raft --package=rotabase-tests \
        --filterset (test(/^suite::(console|cluster)::/) or not package(=rotabase-tests)) \
        and ((test(a) or test(b))) -- ";
    assert!(calls.contains(expected), "{calls}");
}

#[test]
fn an_unknown_area_is_refused_with_the_list_of_areas() {
    for arguments in ["--area consle", "--area", "--area="] {
        let (printed, calls) = run("test", arguments, &[]);
        assert!(!printed.success && printed.err.contains(" cluster console "), "{printed:?}");
        assert_eq!(calls, "");
    }
}
