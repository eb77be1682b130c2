//! Compares this build with another Rotabase binary, usually the last release: commands, lookups and SSIM loads.
//!
//! The two binaries take turns in every round, and each run gets a new database.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use rotabase_tests::server::{SOCKET_IN_DATA, Server, binary};
use tempfile::TempDir;

use crate::process::own_file;
use crate::report::Report;
use crate::season::Season;
use crate::{Options, pgbench};

/// The pgbench workloads: title, script and number of clients.
const WORKLOADS: [(&str, &str, u32); 6] = [
    ("INSERT", "pgbench/add_leg.sql", 1),
    ("INSERT", "pgbench/add_leg.sql", 16),
    ("INSERT with a chosen id", "pgbench/add_leg_with_id.sql", 1),
    ("INSERT with a chosen id", "pgbench/add_leg_with_id.sql", 16),
    ("lookup by key", "pgbench/look_up.sql", 1),
    ("lookup by key", "pgbench/look_up.sql", 16),
];

/// The clients for which rotations are prepared, 1,000 each.
const CLIENTS_MAX: u64 = 16;

/// A leg that makes the database non-empty, so that a load has to check its ids.
const OTHER_LEG: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                         departure_time, arrival_time) \
                         VALUES ('0Z', 1, '2020-01-01', 'FRA', 'MUC', '2020-01-01 06:00Z', '2020-01-01 07:00Z')";

/// Measures all workloads on both binaries.
pub(crate) fn run(options: &Options, baseline: &Path, report: &mut Report) {
    report.compare_with("baseline");
    let programs = [binary(), baseline.to_owned()];
    let alternate = |measure: &dyn Fn(&Server) -> f64| {
        let mut figures = [Vec::new(), Vec::new()];
        for round in 0..options.rounds {
            for side in [round % 2, 1 - round % 2] {
                let (server, _directory) = start(&programs[side]);
                figures[side].push(measure(&server));
                drop(server);
            }
        }
        figures
    };
    for (title, script, clients) in WORKLOADS {
        let [ours, theirs] = alternate(&|server| rate(options, server, script, clients));
        report.rate(&format!("{title}, {clients} clients"), "statements/s", ours, Some(theirs));
    }
    let season = Season::with_long_rotations(options.large_legs());
    report.note("legs in the SSIM file", &options.large_legs().to_string());
    for (title, setup) in [("COPY ssim, empty database", ""), ("COPY ssim, other legs", OTHER_LEG)]
    {
        let [ours, theirs] = alternate(&|server| load_seconds(server, setup, &season));
        report.cost(title, "s", ours, Some(theirs));
    }
}

fn start(program: &Path) -> (Server, TempDir) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().join("data");
    let started = Server::try_launch(Command::new(program), "127.0.0.1", 0, &data, &SOCKET_IN_DATA);
    (started.expect("the server starts"), directory)
}

fn rate(options: &Options, server: &Server, script: &str, clients: u32) -> f64 {
    let prepare = std::fs::read_to_string(own_file("pgbench/prepare_add_leg.sql"));
    let prepare = format!("{}SELECT count(*) FROM rotations", prepare.expect("a script"));
    server.psql_with(&["-v", &format!("clients={CLIENTS_MAX}")], &prepare).expect_success();
    let variables = [("slot", 0), ("rotations", CLIENTS_MAX * 1000)];
    let conninfo = options.conninfo(server);
    pgbench::run(&conninfo, &own_file(script), clients, options.seconds, &variables).tps
}

/// Returns the seconds from the start of a load until a query sees its legs.
fn load_seconds(server: &Server, setup: &str, season: &Season) -> f64 {
    server.psql(setup).expect_success();
    let script = season.copy_commands(&["ssim"]) + "SELECT count(*) FROM legs";
    let start = Instant::now();
    server.psql(&script).expect_success();
    start.elapsed().as_secs_f64()
}
