//! A virtual network that tests can partition. It uses one Linux network namespace per host and one for the switches.
//!
//! ```text
//! test ── clients' switch ── every host
//!          peers' switch 0 ── hosts of one side
//!          peers' switch 1 ── hosts of the other side, while there is a partition
//! ```
//!
//! Hosts communicate over the peer network. The test reaches every host over the client network, which is never
//! partitioned. A partition drops packets silently, as on a real network.
//!
//! Creating namespaces requires root. Their names contain this process's id, and no other namespaces are deleted.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::tool;

static NETWORKS: AtomicU32 = AtomicU32::new(0);

/// Hosts, and the switches between them.
#[derive(Debug)]
pub struct Net {
    name: String,
    /// The numbers from which the second and third octet of every address are derived.
    subnet: (u32, u32),
    hosts: Vec<u8>,
    switches: usize,
}

fn ip(arguments: &str) -> Result<(), String> {
    let mut program = Command::new("ip");
    let output = program.args(arguments.split(' ')).output();
    let output = output.map_err(|error| format!("ip cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("ip {arguments}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

fn must(arguments: &str) {
    ip(arguments).unwrap_or_else(|error| panic!("{error}"));
}

impl Net {
    /// Creates a network without hosts. Fails if namespaces cannot be created.
    pub fn new() -> Result<Self, String> {
        let (process, number) = (std::process::id(), NETWORKS.fetch_add(1, Ordering::Relaxed));
        let name = format!(
            "rb{process}{}",
            char::from(b'a' + u8::try_from(number % 26).expect("a letter"))
        );
        let subnet = (process.wrapping_mul(4).wrapping_add(number)) % (32 * 256);
        ip(&format!("netns add {name}s"))?;
        let subnet = (subnet / 256, subnet % 256);
        // From here on, dropping `net` removes the namespace, even if the setup fails.
        let net = Self { name, subnet, hosts: Vec::new(), switches: 1 };
        net.set_up()?;
        Ok(net)
    }

    fn set_up(&self) -> Result<(), String> {
        let (name, middle) = (&self.name, self.middle());
        for switch in ["clients", "peers0"] {
            ip(&format!("-n {middle} link add {switch} type bridge"))?;
            ip(&format!("-n {middle} link set {switch} up"))?;
        }
        ip(&format!("link add {name} type veth peer name test netns {middle}"))?;
        ip(&format!("-n {middle} link set test master clients up"))?;
        ip(&format!("addr add {}/24 dev {name}", self.client_address(254)))?;
        ip(&format!("link set {name} up"))
    }

    /// The namespace of the switches.
    fn middle(&self) -> String {
        format!("{}s", self.name)
    }

    /// The namespace of a host.
    pub fn namespace(&self, host: u8) -> String {
        format!("{}h{host}", self.name)
    }

    /// Returns a host's address on the client network.
    pub fn client_address(&self, host: u8) -> String {
        format!("100.{}.{}.{host}", 64 + self.subnet.0, self.subnet.1)
    }

    /// Returns a host's address on the peer network.
    pub fn peer_address(&self, host: u8) -> String {
        format!("100.{}.{}.{host}", 96 + self.subnet.0, self.subnet.1)
    }

    /// Adds a host.
    pub fn add(&mut self, host: u8) {
        let (space, middle) = (self.namespace(host), self.middle());
        must(&format!("netns add {space}"));
        self.hosts.push(host);
        must(&format!("-n {space} link set lo up"));
        let links = [
            ("clients", "clients", self.client_address(host)),
            ("peers", "peers0", self.peer_address(host)),
        ];
        for (link, switch, address) in links {
            must(&format!(
                "link add {link} netns {space} type veth peer name {link}{host}x netns {middle}"
            ));
            must(&format!("-n {middle} link set {link}{host}x master {switch} up"));
            must(&format!("-n {space} addr add {address}/24 dev {link}"));
            must(&format!("-n {space} link set {link} up"));
        }
    }

    /// Returns a command that runs `program` in a host's namespace.
    pub fn program(&self, host: u8, program: &Path) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace(host)]).arg(program);
        command
    }

    /// Partitions the peer network into groups. A host in no group is isolated.
    pub fn partition(&mut self, groups: &[&[u8]]) {
        let middle = self.middle();
        while self.switches <= groups.len() {
            must(&format!("-n {middle} link add peers{} type bridge", self.switches));
            must(&format!("-n {middle} link set peers{} up", self.switches));
            self.switches += 1;
        }
        for host in &self.hosts {
            let group = groups.iter().position(|group| group.contains(host));
            // Detach a host that is in no group from all switches.
            let master = group.map_or("nomaster".to_owned(), |it| format!("master peers{it}"));
            must(&format!("-n {middle} link set peers{host}x {master}"));
        }
    }

    /// Drops the peers' packets to a host, while its own packets still arrive. Isolating the host ends this state.
    pub fn drop_incoming(&self, host: u8) {
        let port = format!("-n {} link set peers{host}x type bridge_slave", self.middle());
        must(&format!("{port} learning off flood off"));
        must(&format!("{port} fdb_flush"));
    }

    /// Disconnects one host from the peer network, or reconnects it.
    pub fn isolate(&self, host: u8, is_isolated: bool) {
        let master = if is_isolated { "nomaster" } else { "master peers0" };
        must(&format!("-n {} link set peers{host}x {master}", self.middle()));
    }

    /// Reconnects all hosts.
    pub fn heal(&mut self) {
        let all = self.hosts.clone();
        self.partition(&[&all]);
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for host in &self.hosts {
            let _ = ip(&format!("netns del {}", self.namespace(*host)));
        }
        // Deleting the switches' namespace also deletes the test's end of the veth pair.
        let _ = ip(&format!("netns del {}", self.middle()));
    }
}

/// Runs psql over a host's loopback interface, where the bootstrap role needs no password.
pub fn psql_on_host(net: &Net, host: u8, port: u16, script: &str) -> String {
    let mut program = net.program(host, Path::new("psql"));
    let conninfo = format!("host=127.0.0.1 port={port} user=rotabase dbname=rotabase");
    program.args(["-X", "-At", "-v", "ON_ERROR_STOP=1", &conninfo]);
    tool::run(&mut program, script).expect_success()
}
