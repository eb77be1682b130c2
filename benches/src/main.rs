//! Compares Rotabase with PostgreSQL 15 on the same workloads, in one run on one host, with durable writes on both.
//!
//! ```text
//! cargo run -p rotabase-benches -- [--seconds 5] [--rounds 5] [--legs 1500000] [--only commands,copy,…] [--json FILE]
//! ```
//!
//! PostgreSQL is measured if it is installed. DuckDB is measured for the scans if the Python given by `--duckdb` has
//! it. Otherwise their columns are empty. All parts need psql, and `commands` and `lookup` need pgbench.
//!
//! `--only cluster,failover` measures clusters and read replicas, without PostgreSQL ([`cluster`]).
//!
//! `--scaling` measures the CPU cost of writes by node count and of reads by replica count ([`scaling`]).
//!
//! The report gives ratios, because hosts differ and are noisy, along with the current fsync latency and load average.
//! Written rows are counted after each run, and a mismatch is an error.

#![expect(clippy::print_stdout, reason = "the benchmark prints its results")]

mod bare;
mod baseline;
mod build_check;
mod cluster;
mod commands;
mod console;
mod copy;
mod disk;
mod duckdb;
mod footprint;
mod growth;
mod leg_feed;
mod load;
mod pgbench;
mod planning;
mod pool;
mod process;
mod report;
mod scaling;
mod scans;
mod scenarios;
mod verdict;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use report::Report;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::{SOCKET_IN_DATA, Server};

/// The names of all benchmarks, in the order in which they run.
const PARTS: [&str; 19] = [
    "footprint",
    "commands",
    "lookup",
    "rows",
    "pipelined",
    "plan",
    "validate",
    "copy",
    "growth",
    "verdict",
    "pool",
    "scans",
    "console",
    "restart",
    "replay",
    "planning",
    "feed",
    "cluster",
    "failover",
];

/// Measures Rotabase and compares it with PostgreSQL.
#[derive(Debug, Parser)]
struct Options {
    /// Duration of each run, in seconds.
    #[arg(long, default_value_t = 5)]
    seconds: u32,
    /// Number of runs per benchmark. The median and the worst run are shown.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Number of dated legs in the generated SSIM file.
    #[arg(long, default_value_t = 1_500_000)]
    legs: u32,
    /// Number of nodes in the `cluster` benchmark.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    nodes: Vec<usize>,
    /// Number of read replicas in the `cluster` benchmark.
    #[arg(long, value_delimiter = ',', default_value = "0,1,2,4")]
    replicas: Vec<usize>,
    /// Number of legs in the initial schedule of the `feed` and `cluster` benchmarks.
    #[arg(long, default_value_t = 100_000)]
    schedule: u32,
    /// Smoke test: run each benchmark for one second on a small schedule.
    #[arg(long)]
    quick: bool,
    /// The benchmarks to run, separated by commas.
    #[arg(long, value_delimiter = ',', value_parser = PARTS, default_values = PARTS)]
    only: Vec<String>,
    /// The Python interpreter with DuckDB for the `scans` comparison.
    #[arg(long, default_value = "python3")]
    duckdb: PathBuf,
    /// Connect over TCP instead of Unix sockets in the benchmarks from `commands` to `validate`.
    #[arg(long)]
    tcp: bool,
    /// Compares commands, lookups and SSIM loads with this other Rotabase binary, instead of running the parts.
    #[arg(long, conflicts_with = "only")]
    baseline: Option<PathBuf>,
    /// File to which the results are written as JSON.
    #[arg(long)]
    json: Option<PathBuf>,
    #[command(flatten)]
    scaling: scaling::ScalingOptions,
}

impl Options {
    /// Starts a server that also listens on a Unix socket.
    fn start_server(&self) -> Server {
        Server::start_with(&SOCKET_IN_DATA)
    }

    /// Returns the connection string for Rotabase: TCP with `--tcp`, otherwise the Unix socket.
    fn conninfo(&self, server: &Server) -> String {
        if self.tcp { server.conninfo() } else { server.local_conninfo() }
    }

    /// Returns the connection string for PostgreSQL: TCP with `--tcp`, otherwise the Unix socket.
    fn conninfo_of(&self, postgres: &Postgres) -> String {
        if self.tcp { postgres.conninfo() } else { postgres.local_conninfo() }
    }

    fn wants(&self, part: &str) -> bool {
        self.baseline.is_none() && self.only.iter().any(|it| it == part)
    }

    fn wants_any(&self, parts: &[&str]) -> bool {
        parts.iter().any(|part| self.wants(part))
    }

    fn shortened(mut self) -> Self {
        if self.quick {
            (self.seconds, self.rounds, self.legs, self.schedule) = (1, 1, 15_000, 4_000);
            self.replicas.retain(|replicas| *replicas <= 1);
        }
        self
    }
}

fn main() -> ExitCode {
    let options = Options::parse().shortened();
    if !options.scaling.is_selected() {
        run_parts(options);
    } else if let Err(error) = scaling::run(&options.scaling, options.seconds, options.quick) {
        println!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run_parts(options: Options) {
    let mut report = Report::default();
    build_check::warn_if_unoptimised(options.baseline.as_deref(), &mut report);
    report.note("fdatasync, median of 50", &disk::describe());
    report.note("load average at the beginning", &disk::load_average());
    report.note(
        "clients of commands to validate",
        if options.tcp { "through TCP" } else { "through Unix sockets" },
    );
    if let Some(baseline) = &options.baseline {
        baseline::run(&options, baseline, &mut report);
    }
    if options.wants("footprint") {
        footprint::run(&options, &mut report);
    }
    if options.wants_any(&["commands", "lookup"]) {
        commands::run(&options, &mut report);
    }
    if options.wants_any(&["rows", "pipelined", "plan", "validate"]) {
        scenarios::run(&options, &mut report);
    }
    if options
        .wants_any(&["copy", "growth", "verdict", "pool", "scans", "console", "restart", "replay"])
    {
        copy::run(&options, &mut report);
    }
    if options.wants("planning") {
        planning::run(&options, &mut report);
    }
    if options.wants("feed") {
        leg_feed::run(&options, &mut report);
    }
    if options.wants_any(&["cluster", "failover"]) {
        cluster::run(&options, &mut report);
    }
    report.note("load average at the end", &disk::load_average());
    report.note("fdatasync at the end, median of 50", &disk::describe());
    println!("{}", report.table());
    if let Some(path) = &options.json {
        std::fs::write(path, report.json()).expect("the JSON file can be written");
    }
}
