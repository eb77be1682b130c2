//! Compares this build with another Rotabase binary, usually the last release: commands, lookups and SSIM loads.
//!
//! The two binaries take turns in every round, and each run gets a new database. The parts in [`PARTS`] compare
//! the binaries in the same way, and the other parts in [passes](crate::passes).

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use rotabase_tests::server::{SOCKET_IN_DATA, Server, binary};
use tempfile::TempDir;

use crate::leg_writer::{LegWriter, ROTATIONS, client_count};
use crate::process::own_file;
use crate::report::Report;
use crate::season::Season;
use crate::{Options, pgbench};

/// The parts that run the baseline themselves.
pub(crate) const PARTS: [&str; 5] = ["copy", "statements", "latency", "transactions", "replicated"];

/// The name of the other binary in reports.
pub(crate) const NAME: &str = "baseline";

/// The titles and scripts of the INSERT workloads.
const INSERTS: [(&str, &str); 2] =
    [("INSERT", "pgbench/add_leg.sql"), ("INSERT with a chosen id", "pgbench/add_leg_with_id.sql")];

/// The client counts of the pgbench workloads.
const CLIENT_COUNTS: [u32; 2] = [1, 16];

/// A leg that makes the database non-empty, so that a load has to check its ids.
const OTHER_LEG: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                         departure_time, arrival_time) \
                         VALUES ('0Z', 1, '2020-01-01', 'FRA', 'MUC', '2020-01-01 06:00Z', '2020-01-01 07:00Z')";

/// Measures all workloads on both binaries.
pub(crate) fn run(options: &Options, report: &mut Report) {
    report.compare_with(NAME);
    let mut compare_rates = |title: &str, measure: &dyn Fn(String, u32) -> f64| {
        for clients in CLIENT_COUNTS {
            let [ours, theirs] = alternate(options.rounds, options, |program| {
                let node = start(program);
                measure(options.conninfo(&node.0), clients)
            });
            let what = format!("{title}, {}", client_count(clients));
            report.rate(&what, "statements/s", ours, Some(theirs));
        }
    };
    for (title, script) in INSERTS {
        compare_rates(title, &|conninfo, clients| {
            let mut writer = LegWriter::prepare(conninfo, &["pgbench/prepare_add_leg.sql"], script);
            let run = writer.run(clients, options.seconds);
            writer.verify();
            run.tps
        });
    }
    compare_rates("lookup by key", &|conninfo, clients| {
        LegWriter::for_rotabase(conninfo.clone());
        let (script, variables) = (own_file("pgbench/look_up.sql"), [("rotations", ROTATIONS)]);
        pgbench::run(&conninfo, &script, clients, options.seconds, &variables).tps
    });
    let season = Season::with_long_rotations(options.large_legs());
    report.note("legs in the SSIM file", &options.large_legs().to_string());
    for (title, setup) in [("COPY ssim, empty database", ""), ("COPY ssim, other legs", OTHER_LEG)]
    {
        let [ours, theirs] =
            alternate(options.rounds, options, |it| load_seconds(&start(it).0, setup, &season));
        report.cost(title, "s", ours, Some(theirs));
    }
}

/// Measures this build and the baseline once per round, in alternating order, and returns their results in that order.
/// Without `--baseline`, the second list is empty.
pub(crate) fn alternate<T>(
    rounds: usize,
    options: &Options,
    measure: impl Fn(&Path) -> T,
) -> [Vec<T>; 2] {
    let programs = [Some(binary()), options.baseline.clone()];
    let mut results = [Vec::new(), Vec::new()];
    for round in 0..rounds {
        for side in [round % 2, 1 - round % 2] {
            results[side].extend(programs[side].as_deref().map(&measure));
        }
    }
    results
}

/// Starts a single node of `program`. The directory must outlive the server.
pub(crate) fn start(program: &Path) -> (Server, TempDir) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().join("data");
    let started = Server::try_launch(Command::new(program), "127.0.0.1", 0, &data, &SOCKET_IN_DATA);
    (started.expect("the server starts"), directory)
}

/// Returns the seconds from the start of a load until a query sees its legs.
fn load_seconds(server: &Server, setup: &str, season: &Season) -> f64 {
    server.psql(setup).expect_success();
    let script = season.copy_commands(&["ssim"]) + "SELECT count(*) FROM legs";
    let start = Instant::now();
    server.psql(&script).expect_success();
    start.elapsed().as_secs_f64()
}
