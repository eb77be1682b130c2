//! Tests backups against an S3 mock server from the Python package `moto`, installed in the target directory.

use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use rotabase_tests::binary::target_directory;
use rotabase_tests::cluster::free_port;
use rotabase_tests::server::{DEADLINE, Server, binary};
use rotabase_tests::tool::{self, ProgramOutput};

/// A running S3 mock server, which is killed when dropped.
struct Storage {
    child: Child,
    port: u16,
}

impl Drop for Storage {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the path of `moto_server`, installing it on first use.
fn program() -> PathBuf {
    let home = target_directory().join("object-storage");
    let program = home.join("bin/moto_server");
    if !program.exists() {
        tool::run(Command::new("python3").args(["-m", "venv"]).arg(&home), "").expect_success();
        let mut install = Command::new(home.join("bin/pip"));
        tool::run(install.args(["install", "--quiet", "moto[server]"]), "").expect_success();
    }
    program
}

impl Storage {
    fn start() -> Self {
        let port = free_port();
        let mut server = Command::new(program());
        server.args(["-H", "127.0.0.1", "-p", &port.to_string()]);
        server.stdout(Stdio::null()).stderr(Stdio::null());
        let storage = Self { child: server.spawn().unwrap(), port };
        let until = Instant::now() + DEADLINE;
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(Instant::now() < until, "the storage does not start");
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
        let script = format!(
            "import urllib.request as u; u.urlopen(u.Request('http://127.0.0.1:{port}/plan', method='PUT'))"
        );
        tool::run(Command::new("python3").args(["-c", &script]), "").expect_success();
        storage
    }

    fn rotabase(&self, arguments: &[&str]) -> ProgramOutput {
        let mut program = Command::new(binary());
        program
            .args(arguments)
            .env_clear()
            .env("AWS_ENDPOINT", format!("http://127.0.0.1:{}", self.port));
        program.envs([
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
            ("AWS_ALLOW_HTTP", "true"),
        ]);
        tool::run(&mut program, "")
    }
}

#[test]
#[ignore = "slow"]
fn backup_and_restore_work_with_s3() {
    let storage = Storage::start();
    let server = Server::start();
    let from = server.conninfo();
    let back_up = ["backup", "--from", &from, "--to", "s3://plan/backups"];
    for code in ["FRA", "MUC", "HAM"] {
        server.run(&format!("INSERT INTO airports (code) VALUES ('{code}');"));
        storage.rotabase(&back_up).expect_success();
    }
    storage.rotabase(&["backup", "--verify", "--to", "s3://plan/backups"]).expect_success();
    storage
        .rotabase(&["backup", "--keep", "90 days", "--to", "s3://plan/backups"])
        .expect_success();
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("restored");
    let restore = ["restore", "--from", "s3://plan/backups", "--data", data.to_str().unwrap()];
    storage.rotabase(&restore).expect_success();
    let restored = Server::start_on(&data, &[]);
    let codes = restored.run("SELECT code FROM airports ORDER BY code;");
    assert_eq!(codes.split_whitespace().collect::<Vec<_>>(), ["FRA", "HAM", "MUC"]);
}
