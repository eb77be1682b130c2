//! Tests of the Cargo configuration, and of the ways in which a development build identifies itself.

use std::collections::BTreeSet;
use std::process::Command;

use rotabase_tests::binary::{is_development_build, target_directory};
use rotabase_tests::files::in_repository;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").expect("cargo sets this variable"));
    cargo.current_dir(in_repository(""));
    cargo
}

/// Returns each package that `cargo build` compiles for a selection, with its features.
fn packages_with_features(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = cargo();
    cargo.args(["tree", "--locked", "--prefix", "none", "--format", "{p} {f}"]).args(selection);
    let printed = tool::run(cargo.args(["--edges", "no-dev"]), "").expect_success();
    printed.lines().map(|line| line.trim_end_matches("(*)").trim().to_owned()).collect()
}

#[test]
fn selecting_a_package_recompiles_no_dependency() {
    let workspace = packages_with_features(&["--workspace"]);
    let members = workspace.iter().filter(|line| line.starts_with("rotabase"));
    let members: Vec<&str> = members.filter_map(|line| line.split(' ').next()).collect();
    assert!(members.contains(&"rotabase-queries"), "{members:?}");
    for member in members {
        let selected = packages_with_features(&["--package", member]);
        let different: Vec<_> = selected.difference(&workspace).collect();
        assert!(
            different.is_empty(),
            "`-p {member}` resolves other features. Complete tests/unify/Cargo.toml, and make that crate a \
             dev-dependency of {member}: {different:#?}"
        );
    }
}

#[test]
fn plain_cargo_runs_the_server_and_omits_only_the_black_box_tests() {
    let printed = tool::run(cargo().args(["metadata", "--no-deps", "--format-version=1"]), "");
    let metadata: serde_json::Value = serde_json::from_str(&printed.expect_success()).unwrap();
    let packages = metadata["packages"].as_array().unwrap();

    let defaults = metadata["workspace_default_members"].as_array().unwrap();
    let omitted = packages.iter().filter(|it| !defaults.contains(&it["id"]));
    assert_eq!(omitted.map(|it| &it["name"]).collect::<Vec<_>>(), ["rotabase-tests"]);

    let programs: Vec<_> = packages.iter().filter_map(|it| it["default_run"].as_str()).collect();
    assert_eq!(programs, ["rotabase"]);
    assert!(packages_with_features(&[]).is_subset(&packages_with_features(&["--workspace"])));
}

/// Without `ROTABASE`, a test builds the server there.
#[test]
fn a_test_finds_the_target_directory() {
    let printed = tool::run(cargo().args(["metadata", "--no-deps", "--format-version=1"]), "");
    let metadata: serde_json::Value = serde_json::from_str(&printed.expect_success()).unwrap();
    let expected = std::fs::canonicalize(metadata["target_directory"].as_str().unwrap());
    assert_eq!(target_directory(), expected.unwrap());
}

/// The engine's build script depends on this crate, so its warnings precede the compilation.
#[test]
fn cargo_announces_the_compilation_of_rocksdb_until_it_is_installed() {
    let directory = tempfile::tempdir().unwrap();
    let headers = directory.path().join("include");
    std::fs::create_dir_all(headers.join("rocksdb")).unwrap();

    for ([major, minor], is_requested, expected) in [
        ([6, 8], false, Some("the system's 6.8 is older than 7.8.")),
        ([7, 8], false, None),
        ([8, 0], false, Some("the system's 8.0 can lose rows after a read error.")),
        ([8, 6], false, Some("the system's 8.6 can lose rows after a read error.")),
        ([8, 7], false, None),
        ([7, 8], true, Some("ROCKSDB_COMPILE is set or ROCKSDB_LIB_DIR is not.")),
    ] {
        let header = format!(
            "#define ROCKSDB_MAJOR {major}\n#define ROCKSDB_MINOR {minor}\n#define ROCKSDB_PATCH 0\n"
        );
        std::fs::write(headers.join("rocksdb/version.h"), header).unwrap();

        let mut check = cargo();
        check.args(["check", "--package=rotabase-probe", "--target-dir"]).arg(directory.path());
        check.env("ROCKSDB_INCLUDE_DIR", &headers).env("ROCKSDB_COMPILE", is_requested.to_string());
        let printed = tool::run(&mut check, "");

        let reason = printed.err.lines().find_map(|it| it.split_once("two cores, because "));
        assert!(printed.success, "{printed:?}");
        assert_eq!(reason.map(|it| it.1), expected, "{printed:?}");
    }
}

#[test]
fn only_a_development_build_warns_about_its_speed() {
    let is_development = is_development_build();
    let warnings = |text: &str| text.lines().filter(|line| line.contains("--release")).count();

    let (mut server, scripts) = (Server::start(), tempfile::tempdir().unwrap());
    let setting = server.run("SHOW debug_assertions");
    assert_eq!(setting.trim(), if is_development { "on" } else { "off" });

    let mut init = Command::new(binary());
    init.args(["workload", "init", "--legs", "1000", "--scripts"]).arg(scripts.path());
    let printed = tool::run(init.arg(server.conninfo()), "");
    assert_eq!(warnings(&printed.err), usize::from(is_development), "{printed:?}");
    assert_eq!(warnings(&printed.expect_success()), 0);

    assert!(server.terminate().success());
    let log = server.wait_for_log("stopped");
    assert_eq!(warnings(&log), usize::from(is_development), "{log}");
}

/// glibc 2.44 calls `free(NULL)` before the server's allocator is initialised. A preloaded library does the same here.
#[test]
#[cfg(target_os = "linux")]
fn allocator_accepts_a_null_pointer_before_main() {
    let directory = tempfile::tempdir().unwrap();
    let library = directory.path().join("early_free.so");
    let source = "void free(void *); __attribute__((constructor)) void early(void) { free(0); }";
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-fno-builtin", "-Wl,-z,initfirst", "-xc", "-", "-o"]);
    tool::run(compile.arg(&library), source).expect_success();
    let version = tool::run(Command::new(binary()).arg("--version").env("LD_PRELOAD", library), "");
    assert!(version.expect_success().starts_with("rotabase"));
}
