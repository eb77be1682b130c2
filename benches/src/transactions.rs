//! Compares the transactions that drivers and ORMs send with PostgreSQL, on one node and on three.
//!
//! The systems hold the same legs, and take turns in every round. Each client edits its own rotations, so no request
//! conflicts.

use std::path::Path;

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::binary;

use crate::connection::Connection;
use crate::deployment::{Deployment, Topology};
use crate::leg_writer::client_count;
use crate::postgres::Installation;
use crate::process::{own_file, read_own_file};
use crate::report::{Report, number};
use crate::usage::Usage;
use crate::{Options, baseline, pgbench};

/// The name of each request in `pgbench/transactions.sql`, and the number of legs that it changes or adds.
const REQUESTS: [(&str, u64); 5] = [
    ("UPDATE in autocommit", 1),
    ("SELECT and UPDATE", 1),
    ("SELECT FOR UPDATE and UPDATE", 1),
    ("UPDATEs in two rotations", 2),
    ("INSERT with a chosen id", 1),
];

const CLIENT_COUNTS: [u32; 2] = [1, 16];

/// The running servers of a system. Clients connect to the first one.
enum Servers {
    Rotabase(Deployment),
    Postgres(Vec<Postgres>),
}

/// A loaded system, and its results for the current request.
struct Contestant {
    name: String,
    servers: Servers,
    rates: Vec<f64>,
    /// The peer messages of all nodes, per request.
    messages: Vec<f64>,
    /// The number of changes of legs that the clients have committed.
    changes: u64,
}

pub(crate) fn run(options: &Options, report: &mut Report) {
    if !pgbench::is_installed() {
        return report.note("transactions", "skipped: no pgbench");
    }
    report.define(
        "transactions",
        "all clients run pgbench/transactions.sql through TCP on the first node; PostgreSQL rejects overlaps, writes a \
         history row and, with three nodes, waits for one of two standbys",
    );
    for topology in [Topology::Single, Topology::Full { nodes: 3, shards: options.shards[0] }] {
        let legs = options.schedule;
        let start = |name, program: &Path| Contestant::rotabase(name, program, topology, legs);
        let mut contestants = vec![start("Rotabase", &binary())];
        contestants.extend(options.baseline.as_deref().map(|it| start(baseline::NAME, it)));
        let postgres = options.postgres.first();
        contestants.extend(postgres.map(|it| Contestant::postgres(it, topology, legs)));
        for clients in CLIENT_COUNTS {
            for (request, (name, _)) in REQUESTS.iter().enumerate() {
                for _ in 0..options.rounds {
                    for contestant in &mut contestants {
                        contestant.measure(request, clients, options);
                    }
                }
                let what = format!("{name}, {topology}, {}", client_count(clients));
                add_figures(report, &what, &mut contestants);
            }
        }
        for contestant in &contestants {
            contestant.verify(legs, report);
        }
    }
}

/// Reports and clears the results of one request. The first contestant is the binary under test.
fn add_figures(report: &mut Report, what: &str, contestants: &mut [Contestant]) {
    let (ours, others) = contestants.split_first().expect("Rotabase is always measured");
    for other in others {
        report.compare_with(&other.name);
        report.rate(what, "requests/s", ours.rates.clone(), Some(other.rates.clone()));
    }
    if others.is_empty() {
        report.rate(what, "requests/s", ours.rates.clone(), None);
    }
    if ours.messages.iter().any(|messages| *messages > 0.0) {
        report.cost("  peer messages of all nodes", "per request", ours.messages.clone(), None);
    }
    for contestant in contestants {
        contestant.rates.clear();
        contestant.messages.clear();
    }
}

fn load(connection: &Connection, legs: u32) {
    let script = read_own_file("pgbench/prepare_transactions.sql");
    for statement in script.replace(":legs", &legs.to_string()).split_terminator(";\n") {
        connection.query(statement);
    }
}

impl Contestant {
    fn new(name: &str, servers: Servers) -> Self {
        Self { name: name.to_owned(), servers, rates: Vec::new(), messages: Vec::new(), changes: 0 }
    }

    fn rotabase(name: &str, program: &Path, topology: Topology, legs: u32) -> Self {
        let deployment = Deployment::start(program, topology);
        load(&Connection::open(&deployment.first().conninfo()), legs);
        for server in &deployment.servers {
            server.run("SET rotabase.consistency = strong; SELECT count(*) FROM legs");
        }
        Self::new(name, Servers::Rotabase(deployment))
    }

    fn postgres(installation: &Installation, topology: Topology, legs: u32) -> Self {
        let servers = match topology {
            Topology::Single => vec![installation.start(&[])],
            _ => installation.start_replicated().into(),
        };
        let connection = Connection::open(&servers[0].conninfo());
        let run_script = |name| connection.query(&read_own_file(&format!("postgres/{name}.sql")));
        run_script("schema");
        run_script("columns");
        load(&connection, legs);
        run_script("indexes");
        run_script("writes");
        connection.query("VACUUM ANALYZE");
        connection.query("CHECKPOINT");
        Self::new(&installation.name, Servers::Postgres(servers))
    }

    fn conninfo(&self) -> String {
        match &self.servers {
            Servers::Rotabase(deployment) => deployment.first().conninfo(),
            Servers::Postgres(servers) => servers[0].conninfo(),
        }
    }

    fn messages_sent(&self) -> f64 {
        let Servers::Rotabase(deployment) = &self.servers else { return 0.0 };
        deployment.servers.iter().map(|server| Usage::of(server).messages).sum()
    }

    fn measure(&mut self, request: usize, clients: u32, options: &Options) {
        let script = own_file("pgbench/transactions.sql");
        let selected = u64::try_from(request).expect("a few requests");
        let variables = [("request", selected), ("legs", options.schedule.into())];
        let before = self.messages_sent();
        let run = pgbench::run(&self.conninfo(), &script, clients, options.seconds, &variables);
        self.messages.push((self.messages_sent() - before) / number(run.transactions));
        self.rates.push(run.tps);
        self.changes += run.transactions * REQUESTS[request].1;
    }

    /// Checks that every committed change is stored once.
    fn verify(&self, legs: u32, report: &mut Report) {
        let query = match self.servers {
            Servers::Rotabase(_) => &format!("SELECT sum(revision) - {legs} FROM legs"),
            Servers::Postgres(_) => "SELECT count(*) FROM leg_history",
        };
        let stored = Connection::open(&self.conninfo()).value(query);
        if stored != self.changes.to_string() {
            report.fail(format!("{} stored {stored} of {} changes", self.name, self.changes));
        }
    }
}
