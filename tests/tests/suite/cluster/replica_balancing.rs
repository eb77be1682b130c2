//! Runs the manual's configuration of the load balancer in front of two read replicas.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::Server;
use rotabase_tests::{files, tool};

struct Balancer {
    child: Child,
    port: u16,
}

impl Balancer {
    fn start(directory: &Path, replicas: [&Server; 2]) -> Self {
        let page = files::read(&files::in_repository("docs/operations/replicas.md"));
        let block = page.split("```").find_map(|it| it.strip_prefix("haproxy\n"));
        let port = free_port();

        let mut config = block.expect("a configuration").replace(":7400", &format!(":{port}"));
        for (number, replica) in (1..).zip(replicas) {
            config = config.replace(
                &format!("replica{number}:7432 port 7480"),
                &format!("{} port {}", replica.address(), replica.http),
            );
        }
        let mut servers = config.lines().filter(|it| it.trim_start().starts_with("server "));
        assert!(servers.all(|it| it.contains(" 127.0.0.1:")), "{config}");

        let path = directory.join("haproxy.cfg");
        std::fs::write(&path, config).expect("a writable directory");
        let child = Command::new("/usr/sbin/haproxy")
            .args(["-db", "-q", "-f"])
            .arg(path)
            .stdout(Stdio::null())
            .spawn();
        Self { child: child.expect("the package haproxy is installed"), port }
    }

    /// Waits until several connections in a row reach exactly these replicas.
    fn wait_for(&self, replicas: &[&Server]) {
        let conninfo = format!("host=127.0.0.1 port={} user=rotabase dbname=rotabase", self.port);
        let reach = |_| {
            tool::run(Command::new("psql").args(["-XAt", &conninfo]), "SELECT inet_server_port()")
                .out
        };
        let expected: BTreeSet<String> =
            replicas.iter().map(|it| format!("{}\n", it.port)).collect();

        eventually("the balancer chooses the replicas", || {
            let reached: BTreeSet<String> = (0..6).map(reach).collect();
            if reached == expected { Ok(()) } else { Err(format!("{reached:?}")) }
        });
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
#[ignore = "slow"]
fn haproxy_prefers_current_replicas_and_falls_back_to_stale_ones() {
    let (mut primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let replica_of = |upstream: &Server| Server::start_with(&["--replica-of", &upstream.address()]);
    let (direct, mut relay) = (replica_of(&primary), replica_of(&primary));
    let mut chained = replica_of(&relay);
    let balancer = Balancer::start(directory.path(), [&direct, &chained]);
    balancer.wait_for(&[&direct, &chained]);

    relay.kill();
    balancer.wait_for(&[&direct]);

    primary.kill();
    balancer.wait_for(&[&direct, &chained]);

    chained.kill();
    balancer.wait_for(&[&direct]);
}
