//! Measures the latency of single statements that must wait: for a quorum of three nodes, or for the projections after
//! a start or a large write.

use std::path::Path;

use rotabase_tests::server::Server;

use crate::connection::Connection;
use crate::deployment::{Deployment, Topology};
use crate::report::{Report, some};
use crate::season::Season;
use crate::statistics::median;
use crate::{Options, baseline};

/// The number of executions of each statement per round, spread over the nodes.
const EXECUTIONS: usize = 90;

/// The season has this many legs for each leg of the large write.
const LEGS_PER_CHANGED_LEG: u32 = 5;

/// The statements on three nodes. `{n}` is a new number for each execution. The report divides the time of the
/// second by that of the first.
const ON_CLUSTER: [(&str, &[&str]); 5] = [
    ("INSERT", &["INSERT INTO rotations (name) VALUES ('plain {n}')"]),
    (
        "INSERT with an idempotency key",
        &["SELECT set_config('rotabase.idempotency_key', 'key {n}', true); \
         INSERT INTO rotations (name) VALUES ('keyed {n}')"],
    ),
    (
        "INSERT of a leg with a chosen id",
        &["INSERT INTO legs (id, carrier, flight_number, \
         day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
         VALUES (md5('{n}')::uuid, 'ZZ', 1, '2026-01-01', 'FRA', 'MUC', '2026-01-01 06:00Z', '2026-01-01 07:00Z')"],
    ),
    ("strong SELECT", &["SELECT * FROM airports WHERE code = 'FRA'"]),
    (
        "SELECT FOR UPDATE in a transaction",
        &["BEGIN", "SELECT * FROM airports WHERE code = 'FRA' FOR UPDATE", "COMMIT"],
    ),
];

/// The reads of the season. The first needs the applied events, and the second also the packed legs.
const READS: [(&str, &str); 2] = [
    ("count of violations", "SELECT count(*) FROM schedule_violations"),
    ("scan of legs", "SELECT count(*) FROM legs WHERE arrival_time - departure_time > '3 hours'"),
];

pub(crate) fn run(options: &Options, report: &mut Report) {
    report.define(
        "latency",
        "one client; on three nodes, the median of 90 executions that take turns on the nodes, with a new cluster in \
         every round; the first reads follow a clean restart, or the acknowledgement of an UPDATE of a fifth of the \
         season",
    );
    report.compare_with(baseline::NAME);
    for &shards in &options.shards {
        let rounds =
            baseline::alternate(options.rounds, options, |program| on_cluster(program, shards));
        let mut add = |what: &str, unit, figure: &dyn Fn(&[f64]) -> f64| {
            let [ours, theirs] =
                rounds.each_ref().map(|side| side.iter().map(|times| figure(times)).collect());
            report.cost(&format!("3 nodes, {shards} shards: {what}"), unit, ours, some(theirs));
        };
        for (index, (name, _)) in ON_CLUSTER.into_iter().enumerate() {
            add(name, "ms", &|times| times[index]);
        }
        add("keyed INSERT divided by plain INSERT", "times", &|times| times[1] / times[0]);
    }
    if options.baseline.is_none() {
        first_reads(options, report);
    }
}

/// Returns the median milliseconds of each statement of [`ON_CLUSTER`] on a new cluster.
fn on_cluster(program: &Path, shards: u16) -> [f64; ON_CLUSTER.len()] {
    let cluster = Deployment::start(program, Topology::Full { nodes: 3, shards });
    let clients: Vec<_> =
        cluster.servers.iter().map(|it| Connection::open(&it.conninfo())).collect();
    clients[0].query("INSERT INTO airports (code) VALUES ('FRA'), ('MUC')");
    let mut numbers = 0_u32..;
    let mut measure = |(name, statements): (&str, &[&str])| {
        let consistency = if name.starts_with("strong") { "strong" } else { "session" };
        for client in &clients {
            client.query(&format!("SET rotabase.consistency = {consistency}"));
        }
        let executions = clients.iter().cycle().take(EXECUTIONS).zip(&mut numbers);
        let times = executions.map(|(client, number)| {
            let numbered = statements.iter().map(|it| it.replace("{n}", &number.to_string()));
            client.milliseconds(&numbered.collect::<Vec<_>>())
        });
        median(&times.collect::<Vec<_>>())
    };
    // The first pass is not counted, so that the first statement does not pay for the cold start of the cluster.
    for statement in ON_CLUSTER {
        measure(statement);
    }
    ON_CLUSTER.map(measure)
}

fn first_reads(options: &Options, report: &mut Report) {
    let (mut server, legs) = (Server::start(), options.medium_legs());
    Season::with_weekly_rotations(legs).load(&server);
    let read = |client: &Connection| READS.map(|(_, query)| client.milliseconds(&[query]));
    let (mut started, mut written, mut repeated) = (Vec::new(), Vec::new(), Vec::new());
    for minutes in [-5, 5].into_iter().cycle().take(options.rounds) {
        server.terminate();
        let mut restarted = Server::start_on(server.data(), &[]);
        restarted.take_over(&mut server);
        server = restarted;
        let client = Connection::open(&server.conninfo());
        started.push(read(&client));
        repeated.push(read(&client));
        client.query(&format!(
            "UPDATE legs SET arrival_time = arrival_time + interval '{minutes} min' \
             WHERE id IN (SELECT id FROM legs ORDER BY id LIMIT {})",
            legs / LEGS_PER_CHANGED_LEG
        ));
        written.push(read(&client));
    }
    for (index, (name, _)) in READS.into_iter().enumerate() {
        let column = |rounds: &[[f64; 2]]| rounds.iter().map(|times| times[index]).collect();
        report.cost(name, "ms", column(&repeated), None);
        report.cost("  first after a start", "ms", column(&started), None);
        report.cost("  first after a large write", "ms", column(&written), None);
    }
}
