//! Runs the JavaScript tests in `tests/console/`. They run inside a console page, so that they can compare the
//! browser's results with the database's.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use rotabase_tests::server::Server;

use super::enter;

#[test]
fn javascript_module_tests_pass() {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    let tests = Path::new(&tests);
    let assets = tests.with_file_name("console/assets");
    let directory = tempfile::tempdir().unwrap();
    for entry in fs::read_dir(&assets).unwrap() {
        let entry = entry.unwrap();
        symlink(entry.path(), directory.path().join(entry.file_name())).unwrap();
    }
    symlink(tests.join("console"), directory.path().join("tests")).unwrap();
    let setting = format!("console_directory={}", directory.path().display());
    let server = Server::start_with(&["--set", &setting]);
    let browser = enter(&server);
    let mut names: Vec<String> = fs::read_dir(tests.join("console"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| {
            Path::new(name).extension().is_some_and(|it| it == "js") && name != "server.js"
        })
        .collect();
    names.sort();
    assert!(names.len() > 1, "{names:?}");
    for name in names {
        let script = format!(
            "return import('/assets/now/tests/{name}').then(it => it.run())
                .then(done => JSON.stringify(done ?? null), error => 'failed: ' + error.message)"
        );
        let done = browser.run(&script);
        let done = done.as_str().unwrap_or_default();
        println!("{name}: {done}");
        assert!(!done.starts_with("failed"), "{name} {done}");
    }
}
