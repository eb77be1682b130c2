//! Measures the latency of single statements that must wait: for a quorum of three nodes, or for the projections after
//! a start or a large write.

use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;

use crate::Options;
use crate::connection::Connection;
use crate::report::Report;
use crate::season::Season;
use crate::statistics::median;

/// The number of executions of each statement per round, spread over the nodes.
const EXECUTIONS: usize = 90;

/// The season has this many legs for each leg of the large write.
const LEGS_PER_CHANGED_LEG: u32 = 5;

/// The statements on three nodes. `{n}` is a new number for each execution.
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
        "one client; on three nodes, the median of 90 executions that take turns on the nodes; the first reads follow \
         a clean restart, or the acknowledgement of an UPDATE of a fifth of the season",
    );
    on_cluster(options, report);
    first_reads(options, report);
}

fn on_cluster(options: &Options, report: &mut Report) {
    let cluster = Cluster::start(3);
    let clients = [1, 2, 3].map(|node| Connection::open(&cluster.node(node).conninfo()));
    clients[0].query("INSERT INTO airports (code) VALUES ('FRA'), ('MUC')");
    let mut numbers = 0_u32..;
    for (name, statements) in ON_CLUSTER {
        let consistency = if name.starts_with("strong") { "strong" } else { "session" };
        for client in &clients {
            client.query(&format!("SET rotabase.consistency = {consistency}"));
        }
        let mut round = |_| {
            let executions = clients.iter().cycle().take(EXECUTIONS).zip(&mut numbers);
            let times = executions.map(|(client, number)| {
                let numbered = statements.iter().map(|it| it.replace("{n}", &number.to_string()));
                client.milliseconds(&numbered.collect::<Vec<_>>())
            });
            median(&times.collect::<Vec<_>>())
        };
        let medians = (0..options.rounds).map(&mut round).collect();
        report.cost(&format!("3 nodes: {name}"), "ms", medians, None);
    }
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
