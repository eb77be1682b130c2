//! Runs a pgbench workload on a deployment and on a single node at the same time, and checks the rows that it wrote.

use std::fmt;
use std::panic::resume_unwind;

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use tempfile::NamedTempFile;

use super::pgbench::{self, Length};
use crate::connection::Connection;
use crate::process::{cpu_seconds, own_file};
use crate::statistics::number;
use crate::systems::deployment::{Deployment, Topology};

/// Maps the steps of a client to slots of `add_leg.sql`. Concurrent pgbench runs have the same client numbers, so each
/// of the `runs` takes its own share of a client's 1,000 rotations.
const SLOT_OF_STEP: &str = "\\set share 1000 / :runs\n\
    \\set slot 2 * (:step / 2 / :share * 1000 + :run * :share + :step / 2 % :share) + :step % 2\n\
    \\set step :step + 1\n";

/// The pause before each client's first statement. It lets all pgbench runs connect before any of them loads the host.
const CONNECT_SECONDS: u32 = 1;

/// A pgbench workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Workload {
    /// One leg per INSERT.
    Insert,
    /// One UPDATE of a leg by its id.
    Update,
    /// The reference write scenario. Every user of a cluster completes it once.
    Plan,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Insert => "INSERT",
            Self::Update => "UPDATE by id",
            Self::Plan => "Write scenario",
        })
    }
}

impl Workload {
    /// Writes the workload's script, preceded by the initial pause, to a temporary file.
    fn script(self) -> NamedTempFile {
        let path = own_file(match self {
            Self::Insert => "pgbench/add_leg.sql",
            Self::Update => "pgbench/update_leg.sql",
            Self::Plan => "pgbench/plan.sql",
        });
        let script = std::fs::read_to_string(path).expect("a script");
        let pause =
            format!("\\if :started = 0\n\\set started 1\n\\sleep {CONNECT_SECONDS} s\n\\endif\n");
        let file = NamedTempFile::new().expect("a temporary file");
        let slots = if self == Self::Insert { SLOT_OF_STEP } else { "" };
        std::fs::write(&file, pause + slots + &script).expect("a writable file");
        file
    }

    /// Creates the rows that the workload needs, and waits until every server with projections has them.
    fn prepare(self, deployment: &Deployment, clients: u32) {
        let script = match self {
            Self::Insert => Some(("pgbench/prepare_add_leg.sql", clients)),
            Self::Update => Some(("pgbench/prepare_update_leg.sql", clients * serving(deployment))),
            Self::Plan => None,
        };
        let Some((script, clients)) = script else { return };
        let script = std::fs::read_to_string(own_file(script)).expect("a script");
        let arguments = ["-v", "ON_ERROR_STOP=1", "-v", &format!("clients={clients}")];
        deployment.first().psql_with(&arguments, &script).expect_success();
        for server in deployment.readable() {
            // A strong read waits for the projections.
            count(server, "legs");
        }
    }
}

/// The settings that all measurements share.
#[derive(Debug)]
pub(super) struct Bench {
    /// The number of clients of each server that accepts statements.
    pub(super) clients: u32,
    /// The number of statements in a run of INSERTs or UPDATEs. Every run has a fixed cost for connections and checks,
    /// which a timed run would divide by a number that depends on the host's speed.
    pub(super) statements: u32,
    /// The duration of the other runs.
    pub(super) seconds: u32,
    /// The number of legs per rotation in the write scenario.
    pub(super) plan_legs: u32,
}

/// The result of one workload on one deployment.
#[derive(Debug)]
pub(super) struct Measurement {
    pub(super) topology: Topology,
    pub(super) workload: Workload,
    /// Each server's CPU time per statement of the whole deployment, relative to the single node.
    pub(super) costs: Vec<f64>,
}

impl Bench {
    /// Runs a workload on `deployment` and on a new single node at the same time.
    pub(super) fn measure(&self, deployment: &Deployment, workload: Workload) -> Measurement {
        let reference = Deployment::start(Topology::Single);
        workload.prepare(&reference, self.clients);
        workload.prepare(deployment, self.clients);

        // The flushes and compactions that follow the preparation are no part of the cost.
        deployment.wait_until_idle();
        reference.wait_until_idle();

        let (run, single) = std::thread::scope(|scope| {
            let single = scope.spawn(|| self.run(&reference, workload));
            (self.run(deployment, workload), single.join().expect("the single node's run succeeds"))
        });
        let costs = run.iter().map(|seconds| seconds / single[0]).collect();
        Measurement { topology: deployment.topology, workload, costs }
    }

    /// Runs a prepared workload, and returns each server's CPU seconds per statement, including deferred work.
    fn run(&self, deployment: &Deployment, workload: Workload) -> Vec<f64> {
        let legs_before = count(deployment.first(), "legs");
        let used = || deployment.servers.iter().map(|server| cpu_seconds(server.pid()));
        let before: Vec<f64> = used().collect();
        let runs = self.load(deployment, workload);

        let statements: u64 = runs.iter().map(|run| run.transactions).sum();
        let clients = self.clients * serving(deployment);
        let is_whole_plan = workload == Workload::Plan && deployment.topology != Topology::Single;
        let added = match workload {
            Workload::Insert => statements,
            Workload::Plan if is_whole_plan => u64::from(clients * self.plan_legs),
            // The users of a timed run stop at different steps.
            Workload::Plan => count(deployment.first(), "legs") - legs_before,
            Workload::Update => 0,
        };
        wait_for_legs(deployment.readable(), legs_before + added);
        let seconds =
            used().zip(before).map(|(after, before)| (after - before) / number(statements));
        let seconds = seconds.collect();

        if workload == Workload::Insert {
            assert!(!runs.iter().any(|run| run.has_warnings), "no leg causes a warning");
            let violations = count(deployment.first(), "schedule_violations");
            assert_eq!(violations, 0, "the schedule has no violations");
        }
        if is_whole_plan {
            let assigned = count(deployment.first(), "airplane_rotations");
            assert_eq!(assigned, u64::from(clients), "every user has assigned a rotation");
        }
        seconds
    }

    /// Runs one pgbench per serving server, all at the same time.
    fn load(&self, deployment: &Deployment, workload: Workload) -> Vec<pgbench::Run> {
        let length = match workload {
            Workload::Plan if deployment.topology != Topology::Single => {
                Length::Transactions(self.plan_legs + 3)
            }
            Workload::Plan => Length::Seconds(self.seconds + CONNECT_SECONDS),
            Workload::Insert | Workload::Update => {
                Length::Transactions(self.statements.div_ceil(self.clients * serving(deployment)))
            }
        };
        let script = workload.script();
        let run = |(position, server): (u32, &Server)| {
            let variables = [
                ("started", 0),
                ("slot", 0),
                ("step", 0),
                ("run", u64::from(position)),
                ("runs", u64::from(serving(deployment))),
                ("first_client", u64::from(position * self.clients)),
                ("legs", u64::from(self.plan_legs)),
            ];
            pgbench::run(&server.conninfo(), script.path(), self.clients, length, &variables)
        };
        std::thread::scope(|scope| {
            let servers = (0..).zip(deployment.serving());
            let runs: Vec<_> = servers.map(|server| scope.spawn(move || run(server))).collect();
            runs.into_iter()
                .map(|run| run.join().unwrap_or_else(|cause| resume_unwind(cause)))
                .collect()
        })
    }
}

fn serving(deployment: &Deployment) -> u32 {
    u32::try_from(deployment.serving().len()).expect("a few servers")
}

/// Counts a table's rows with strong consistency.
fn count(server: &Server, table: &str) -> u64 {
    let session = Connection::open(&server.conninfo());
    session.query("SET rotabase.consistency = strong");
    session.count(table)
}

/// Waits until eventually consistent reads on all servers return exactly `legs` legs.
fn wait_for_legs(servers: &[Server], legs: u64) {
    for server in servers {
        let conninfo = format!("{} options='-c rotabase.consistency=eventual'", server.conninfo());
        eventually(&format!("the server has exactly the {legs} acknowledged legs"), || {
            let found = Connection::open(&conninfo).count("legs");
            if found == legs { Ok(()) } else { Err(format!("it has {found}")) }
        });
    }
}
