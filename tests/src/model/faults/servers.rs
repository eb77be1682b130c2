//! The server processes, and the faults that affect them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::cluster::{Cluster, host, poll};
use crate::command;
use crate::model::Failure;
use crate::model::deployment::NODES;
use crate::net::Net;

/// The number of the read replica, above those of all nodes.
pub(super) const REPLICA: usize = 250;

/// Two shards suffice for two-phase commits, and leave one node that leads none.
pub(super) const SHARDS: u16 = 2;

/// The default timeouts, also for a development build. An election that a slow host causes is only a further fault.
const TIMING: [&str; 2] = ["--set", "peer_round_trip_ms=10"];

/// The pause and the timeout of a wait for new voters. Each attempt starts a process, and a new node replays the log.
const MEMBERSHIP_WAIT: (Duration, Duration) =
    (Duration::from_millis(300), Duration::from_secs(300));

/// A reserve that no disk has.
const FULL_DISK: [&str; 2] = ["--set", "disk_reserve=4611686018427387904"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Kill,
    Pause,
    /// The server loses its peers, but not its clients.
    Partition,
    FullDisk,
    /// A new node joins, and replaces an old one.
    Join,
}

/// The addresses of a server, which an operation keeps while the server fails.
#[derive(Clone, Debug)]
pub(super) struct Address {
    pub(super) number: usize,
    pub(super) conninfo: String,
    pub(super) http: (String, u16),
    /// The time at which the server first started.
    pub(super) joined: Instant,
}

/// Unless [`Self::verify`] succeeds, dropping the servers keeps their logs and data.
pub(super) struct Servers {
    cluster: Cluster,
    pub(super) members: Vec<usize>,
    running: BTreeMap<usize, Address>,
    joined: BTreeMap<usize, Instant>,
    /// The logs of each server's ended processes.
    logs: BTreeMap<usize, String>,
    is_verified: bool,
}

impl Servers {
    pub(super) fn start(mut net: Net) -> Self {
        net.add(host(REPLICA));
        let cluster = Cluster::on_network(net, &TIMING);
        command::init(&cluster.data(1), SHARDS);
        let (members, running, joined, logs) = Default::default();
        let mut servers = Self { cluster, members, running, joined, logs, is_verified: false };
        for _ in 0..NODES {
            servers.join();
        }
        servers.wait_for_voters();
        servers.restart(REPLICA, &[]);
        servers
    }

    /// Returns the numbers of the running servers.
    pub(super) fn all(&self) -> Vec<usize> {
        self.running.keys().copied().collect()
    }

    pub(super) fn address(&self, number: usize) -> Address {
        self.running[&number].clone()
    }

    pub(super) fn any_member(&self) -> Address {
        self.address(self.members[0])
    }

    /// Begins a partition in one direction, so that a leader's next entries are replicated without its knowledge.
    pub(super) fn drop_incoming(&self, victim: usize) {
        self.cluster.net().drop_incoming(host(victim));
    }

    /// Begins a fault. Returns the server that is now behind: `victim`, or the node that will replace it.
    pub(super) fn inject(&mut self, fault: Fault, victim: usize) -> usize {
        match fault {
            Fault::Kill => self.kill(victim),
            Fault::Pause => self.cluster.node(victim).hold(true),
            Fault::Partition => self.cluster.net().isolate(host(victim), true),
            Fault::FullDisk => self.restart(victim, &FULL_DISK),
            Fault::Join => return self.join(),
        }
        victim
    }

    pub(super) fn heal(&mut self, fault: Fault, victim: usize) {
        match fault {
            Fault::Kill | Fault::FullDisk => self.restart(victim, &[]),
            Fault::Pause => self.cluster.node(victim).hold(false),
            Fault::Partition => self.cluster.net().isolate(host(victim), false),
            Fault::Join => self.remove(victim),
        }
    }

    fn join(&mut self) -> usize {
        let began = Instant::now();
        let number = self.cluster.add();
        self.members.push(number);
        self.register(number, began);
        number
    }

    fn remove(&mut self, number: usize) {
        self.members.retain(|it| *it != number);
        poll(&format!("node {number} is removed"), MEMBERSHIP_WAIT, || {
            let printed = self.cluster.command(self.members[0], &["remove", &number.to_string()]);
            // A command that failed may still have had its effect.
            let status = self.cluster.command(self.members[0], &["status"]);
            let is_removed = status.success && !status.out.contains(self.cluster.peer(number));
            is_removed.then_some(()).ok_or(printed.err)
        });
        self.wait_for_voters();
        self.kill(number);
        // The replica needs the new list of upstreams.
        self.restart(REPLICA, &[]);
    }

    /// Waits until the cluster survives the loss of any member. The leaders need not be balanced.
    fn wait_for_voters(&self) {
        let wanted = self.members.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        poll(&format!("{wanted} vote in every shard"), MEMBERSHIP_WAIT, || {
            let shards = self.cluster.shards(self.members[0]);
            shards.iter().all(|it| it.1 == wanted).then_some(()).ok_or(format!("{shards:?}"))
        });
    }

    fn kill(&mut self, number: usize) {
        if self.running.remove(&number).is_some() {
            self.logs.entry(number).or_default().push_str(&self.cluster.node(number).log());
            self.cluster.kill(number);
        }
    }

    fn restart(&mut self, number: usize, extra: &[&str]) {
        self.kill(number);
        let began = Instant::now();
        if number == REPLICA {
            self.cluster.start_replica(number, &self.members, extra);
        } else {
            self.cluster.restart_with(number, extra);
        }
        self.register(number, began);
    }

    fn register(&mut self, number: usize, began: Instant) {
        let server = self.cluster.node(number);
        let http = (self.cluster.net().client_address(host(number)), server.http);
        let joined = *self.joined.entry(number).or_insert(began);
        self.running.insert(number, Address { number, conninfo: server.conninfo(), http, joined });
    }

    /// Writes a file that is kept with the logs.
    pub(super) fn save(&self, name: &str, text: &str) {
        if let Err(error) = std::fs::write(self.cluster.directory().join(name), text) {
            println!("could not write {name}: {error}");
        }
    }

    /// Fails if a server has ended by itself.
    pub(super) fn check_processes(&mut self) -> Result<(), Failure> {
        for number in self.all() {
            if let Some(status) = self.cluster.node_mut(number).exit_status() {
                return Err(format!("server {number} ended with {status}"));
            }
        }
        Ok(())
    }

    /// Kills the servers, and asserts that none has panicked and that `rotabase verify` accepts the members' data.
    pub(super) fn verify(mut self) {
        for number in self.all() {
            self.kill(number);
        }
        for (number, log) in &self.logs {
            assert!(!log.contains("panic"), "server {number} has logged a panic");
        }
        for number in &self.members {
            command::verify(&self.cluster.data(*number));
        }
        self.is_verified = true;
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        if self.is_verified {
            return;
        }
        for number in self.all() {
            self.kill(number);
        }
        self.cluster.keep_directory();
        for (number, log) in &self.logs {
            self.save(&format!("node{number}.log"), log);
        }
        println!("histories, logs and data are in {}", self.cluster.directory().display());
    }
}
