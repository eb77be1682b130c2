//! `rotabase backup` with several hosts, and archive locations that are mistyped.

use std::net::TcpListener;
use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

#[test]
fn a_backup_skips_a_host_that_does_not_respond() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = Server::start();
    let address = server.address();
    let ports = (silent.local_addr().unwrap().port(), address.rsplit_once(':').unwrap().1);
    let source = format!("host=127.0.0.1,127.0.0.1 port={},{} connect_timeout=2", ports.0, ports.1);
    let directory = tempfile::tempdir().unwrap();
    let mut backup = Command::new(binary());
    backup.args(["backup", "--from", &source, "--to"]).arg(directory.path());
    tool::run(&mut backup, "").expect_success();
}

#[test]
fn a_mistyped_archive_url_is_not_taken_for_a_directory() {
    for name in ["s3:/plan/archive", "s3:plan", "memory:", "~/archive"] {
        let directory = tempfile::tempdir().unwrap();
        let started =
            Server::try_start_on(directory.path(), &["--set", &format!("log_archive={name}")]);
        let log = started.expect_err("the server rejects the setting");
        assert!(log.contains("log_archive must be a URL"), "{log}");
    }
}
