//! Benchmarks on a season's schedule: loading it with COPY, its footprint ([`growth`]), violation counts ([`verdict`]),
//! read consistency ([`pool`]), analytical SQL ([`scans`]), restart, undo ([`history`]), and rebuilding the
//! projections.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

use crate::process::own_file;
use crate::report::Report;
use crate::season::Season;
use crate::{Options, baseline, console, growth, history, pool, process, scans, verdict};

/// The parts that share the loaded season.
pub(crate) const PARTS: [&str; 9] =
    ["copy", "growth", "scans", "verdict", "pool", "console", "restart", "history", "replay"];

/// The columns that are exported to PostgreSQL and DuckDB.
const COLUMNS: &str = "id, rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time";

/// The COPY options for that export.
const CSV: &str = "with (format csv)";

/// The label of the figure that is compared with PostgreSQL's COPY.
const TOTAL: &str = "both, read by a strong SELECT";

/// The label and unit of each figure of a load.
const FIGURES: [(&str, &str); 5] = [
    ("COPY ssim", "s"),
    ("COPY leg_rotations", "s"),
    (TOTAL, "s"),
    ("CPU of the server for both", "s"),
    ("server memory after both (peak)", "MiB"),
];

/// The values of [`FIGURES`] for one load.
type Costs = [f64; FIGURES.len()];

/// Loads a season and runs the selected benchmarks on it. With `--baseline`, compares only the loads.
pub(crate) fn run(options: &Options, report: &mut Report) {
    let season = Season::with_long_rotations(options.large_legs());
    let schedule = season.directory();
    report.note("legs of the season", &options.large_legs().to_string());
    if options.baseline.is_some() {
        report.begin("copy");
        report.compare_with(baseline::NAME);
        let [ours, theirs] = baseline::alternate(options.rounds, options, |it| {
            load(&baseline::start(it).0, &season)
        });
        for (index, (what, unit)) in FIGURES.into_iter().enumerate() {
            let column = |rounds: &[Costs]| rounds.iter().map(|costs| costs[index]).collect();
            report.cost(what, unit, column(&ours), Some(column(&theirs)));
        }
        return;
    }
    let mut server = Server::start();
    let costs = load(&server, &season);
    if options.begin("growth", report) {
        growth::run(options, report, &server);
    }
    let postgres = if options.wants_any(&["copy", "verdict", "scans"]) {
        let csv = schedule.join("legs.csv");
        let out = format!("\\copy (SELECT {COLUMNS} FROM legs) to '{}' {CSV}", csv.display());
        server.psql(&out).expect_success();
        let postgres =
            options.start_postgres(&[]).map(|postgres| (postgres_copy(&postgres, &csv), postgres));
        scans::share(&server, postgres.as_ref().map(|(_, postgres)| postgres), schedule);
        postgres
    } else {
        None
    };
    if options.begin("copy", report) {
        for ((what, unit), cost) in FIGURES.into_iter().zip(costs) {
            let theirs = postgres.as_ref().filter(|_| what == TOTAL);
            report.cost(what, unit, vec![cost], theirs.map(|(seconds, _)| vec![*seconds]));
        }
    }
    let postgres = postgres.map(|(_, postgres)| postgres);
    if options.begin("scans", report) {
        scans::run(options, report, &server, postgres.as_ref(), schedule);
    }
    if options.begin("verdict", report) {
        verdict::run(options, report, &server, postgres.as_ref());
    }
    if options.begin("pool", report) {
        pool::run(options, report, &server);
    }
    if options.begin("console", report) {
        console::run(options, report, &server);
    }
    if options.begin("restart", report) {
        server = restart(report, server, "kill -9");
        let planners = (verdict::PLANNERS, 1);
        let plan = |worker| verdict::plan(worker, 0x2000);
        crate::load::run(&[server.conninfo()], planners, options.seconds, plan);
        server = restart(report, server, "2,000 writes a second, then kill -9");
    }
    if options.begin("history", report) {
        history::run(options, report, &server);
    }
    if options.begin("replay", report) {
        replay(options, report, &mut server);
    }
}

fn load(server: &Server, season: &Season) -> Costs {
    let timed = |script: &str| {
        let start = Instant::now();
        server.psql(script).expect_success();
        start.elapsed().as_secs_f64()
    };
    timed(&season.copy_commands(&["airports", "airplanes"]));
    let cpu_before = process::cpu_seconds(server.pid());
    let ssim = timed(&season.copy_commands(&["ssim"]));
    let rotations = timed(&season.copy_commands(&["leg_rotations"]));
    let caught_up = timed("SET rotabase.consistency = 'strong'; SELECT count(*) FROM legs");
    let cpu = process::cpu_seconds(server.pid()) - cpu_before;
    timed(&season.copy_commands(&["airplane_rotations"]));
    [ssim, rotations, ssim + rotations + caught_up, cpu, process::peak_mib(server.pid())]
}

/// Kills and restarts the server, and measures the time until it answers a strong SELECT.
fn restart(report: &mut Report, mut server: Server, label: &str) -> Server {
    let legs = |server: &Server| server.psql("SELECT count(*) FROM legs").expect_success();
    let before = legs(&server);
    server.kill();
    let start = Instant::now();
    let mut again = Server::start_on(server.data(), &[]);
    let listens = start.elapsed().as_secs_f64();
    assert_eq!(legs(&again), before, "nothing is lost");
    let serves = start.elapsed().as_secs_f64();
    report.cost(&format!("{label} to accepting connections"), "s", vec![listens], None);
    report.cost(&format!("{label} to a strong SELECT"), "s", vec![serves], None);
    let resident = process::resident_mib(again.pid());
    report.cost("  server memory after that", "MiB", vec![resident], None);
    again.take_over(&mut server);
    again
}

/// Deletes all derived data, and measures how fast a starting server rebuilds the projections.
fn replay(options: &Options, report: &mut Report, server: &mut Server) {
    let count = |server: &Server, relation: &str| -> u32 {
        let count = server.psql(&format!("SELECT count(*) FROM {relation}")).expect_success();
        count.trim().parse().expect("a count")
    };
    let (events, legs) = (count(server, "events"), count(server, "legs"));
    server.terminate();
    let mut per_core = Vec::new();
    let rates: Vec<f64> = (0..options.rounds)
        .map(|_| {
            let mut rebuild = Command::new(binary());
            tool::run(rebuild.args(["rebuild", "--data"]).arg(server.data()), "").expect_success();
            let start = Instant::now();
            let mut rebuilt = Server::start_on(server.data(), &[]);
            assert_eq!(count(&rebuilt, "legs"), legs, "all events are applied");
            let rate = f64::from(events) / start.elapsed().as_secs_f64();
            per_core.push(f64::from(events) / process::cpu_seconds(rebuilt.pid()));
            rebuilt.terminate();
            rate
        })
        .collect();
    let seconds = |rates: &[f64]| rates.iter().map(|rate| f64::from(events) / rate).collect();
    report.rate("replay of all projections", "events/s", rates.clone(), None);
    report.cost(&format!("  time for {events} events"), "s", seconds(&rates), None);
    report.rate("replay per CPU second", "events/s", per_core.clone(), None);
    report.cost("  CPU time", "s", seconds(&per_core), None);
}

/// Returns the seconds that PostgreSQL needs to COPY the legs into a table with one index. Then fills `legs` for the
/// query benchmarks.
fn postgres_copy(postgres: &Postgres, csv: &Path) -> f64 {
    let schema = own_file("postgres/schema.sql");
    postgres.psql(&std::fs::read_to_string(schema).expect("a script")).expect_success();
    postgres
        .psql(
            "CREATE TABLE bare (id uuid PRIMARY KEY, rotation_id uuid, carrier text, \
             flight_number int, suffix text, day_of_origin date, departure_airport text, \
             arrival_airport text, departure_time timestamptz, arrival_time timestamptz)",
        )
        .expect_success();
    let start = Instant::now();
    postgres
        .psql(&format!("\\copy bare ({COLUMNS}) from '{}' {CSV}", csv.display()))
        .expect_success();
    let elapsed = start.elapsed().as_secs_f64();
    postgres
        .psql(
            "INSERT INTO rotations SELECT DISTINCT rotation_id FROM bare \
             WHERE rotation_id IS NOT NULL; ALTER TABLE legs DROP CONSTRAINT \
             legs_rotation_id_tstzrange_excl; INSERT INTO legs SELECT * FROM bare; ANALYZE",
        )
        .expect_success();
    elapsed
}
