//! Tests of `rotabase check` under a resource limit, where an allocation can fail.

use std::process::{Child, Command, Stdio};

use rotabase_tests::server::binary;
use rotabase_tests::tool;
use serde_json::Value;

use super::{Folder, console, signal};

fn limited(folder: &Folder, megabytes: u64, arguments: &str) -> Child {
    let kilobytes = megabytes << 10;
    let script = format!("ulimit -c 0; ulimit -d {kilobytes}; exec \"$0\" check {arguments}");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &script]).arg(binary()).current_dir(folder.path(""));
    shell.env_clear().env("TMPDIR", folder.path("tmp")).env("ROTABASE_HTTP", "127.0.0.1:0");
    shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

#[test]
fn a_sufficient_limit_changes_no_result() {
    let (folder, arguments) = (Folder::new(), "legs.csv --min-ground-time 30");
    let outcome = folder.finish(limited(&folder, 1024, &format!("{arguments} --data kept")));
    assert_eq!(outcome.status, 1);
    assert!(outcome.out.starts_with(&folder.check(arguments, 1).out), "{outcome:?}");
    assert!(folder.path("kept/log").exists());

    let mut child = limited(&folder, 1024, &format!("{arguments} --board"));
    console(&mut child);
    signal(&child, "-TERM");
    assert_eq!(folder.finish(child).status, 1);
}

#[test]
fn a_low_limit_ends_with_a_result_or_status_2() {
    let folder = Folder::new();
    for megabytes in [96, 160, 224, 288] {
        let outcome = folder.finish(limited(&folder, megabytes, "legs.csv --json"));
        let result: Value = serde_json::from_str(&outcome.out).unwrap();
        assert_eq!(outcome.status, if result["error"].is_null() { 0 } else { 2 }, "{outcome:?}");
    }
}

#[test]
fn an_aborted_check_leaves_no_data() {
    let folder = Folder::new();
    let mut child = limited(&folder, 1024, "legs.csv --board --data kept");
    console(&mut child);

    let mut find = Command::new("pgrep");
    let worker = tool::run(find.args(["-P", &child.id().to_string()]), "").expect_success();
    tool::run(Command::new("kill").args(["-ABRT", worker.trim()]), "").expect_success();

    let outcome = folder.finish(child);
    assert_eq!((outcome.status, folder.path("kept").exists()), (2, false));
    assert!(outcome.err.contains("SIGABRT") && outcome.err.contains("ulimit"), "{outcome:?}");
}
