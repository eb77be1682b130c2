//! Runs `rotabase workload scale` on read replicas that each have the same small share of a core, as a model of
//! separate hosts.

mod shares;

use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use rotabase_tests::binary::binary;
use rotabase_tests::server::Server;
use rotabase_tests::tool;
use serde_json::Value;

use self::shares::Shares;
use crate::options::Options;
use crate::process::{cpu_seconds, settle};
use crate::report::figures::{quantity, ratio};
use crate::report::lines::{self, LineChart, Series};
use crate::report::{Chart, Section, table};
use crate::statistics::median;

/// The number of replicas, and each one's share of a core. Together they leave more than one of two cores to the
/// primary and the driver.
const REPLICAS: (usize, f64) = (12, 0.06);
const QUICK_REPLICAS: (usize, f64) = (2, 0.25);

/// The interval at which the shares are enforced, and the primary's CPU time is sampled.
const CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// The capacity of one number of replicas in one round.
struct Step {
    replicas: u32,
    reads_per_second: f64,
    speedup: f64,
    /// The primary's CPU, in percent of a core.
    primary_percent: f64,
}

pub(super) fn run(options: &Options) -> Section {
    let (count, share) = if options.quick { QUICK_REPLICAS } else { REPLICAS };
    let (primary, scripts) = (Server::start(), tempfile::tempdir().expect("a temporary directory"));
    let mut init = Command::new(binary());
    init.args(["workload", "init", "--violations=30", &format!("--legs={}", options.legs / 5)]);
    tool::run(init.arg(primary.conninfo()).arg("--scripts").arg(scripts.path()), "")
        .expect_success();

    let start = |_| Server::start_with(&["--replica-of", &primary.address()]);
    let replicas: Vec<Server> = (0..count).map(start).collect();
    replicas.iter().chain([&primary]).map(Server::pid).for_each(settle);

    // Every ratio depends on the noisy rate of one replica, so the medians need more rounds than in other parts.
    let count = if options.quick { options.rounds } else { 2 * options.rounds };
    let bench = Bench { primary, replicas, share, seconds: options.seconds };

    let (mut rows, mut series) = (Vec::new(), Vec::new());
    for level in ["session", "strong"] {
        let rounds: Vec<Vec<Step>> = (0..count).map(|_| bench.measure(level)).collect();
        let mut points = Vec::new();
        for (position, step) in rounds[0].iter().enumerate() {
            let middle = |figure: fn(&Step) -> f64| {
                median(&rounds.iter().map(|it| figure(&it[position])).collect::<Vec<_>>())
            };
            let speedup = middle(|it| it.speedup);

            points.push((step.replicas, speedup));
            rows.push([
                format!("`{level}`"),
                step.replicas.to_string(),
                quantity(middle(|it| it.reads_per_second)),
                quantity(speedup),
                format!("{:.0}%", middle(|it| it.primary_percent)),
            ]);
        }
        series.push(Series { label: level, points });
    }

    let summary = summarise(&series[0]);
    let svg = lines::draw(&LineChart {
        title: "Reads relative to one replica",
        axis: "read replicas",
        series,
        caption: "One host, with equal CPU shares. Linear scaling is dashed.",
        reference: f64::from,
    });
    let chart = Chart { description: "Reads by replica count, measured on one host", svg };
    let titles =
        ["Consistency", "Replicas", "Reads/s", "Relative to one", "Primary's use of a core"];
    Section { chart: Some(chart), summary: Some(summary), ..table(titles, &rows).into() }
}

/// States the speedup of the most replicas at one consistency level.
fn summarise(series: &Series) -> String {
    let &(replicas, speedup) = series.points.last().expect("a round has steps");
    format!(
        "Reads scale out: {replicas} read replicas serve {} times the `{}` reads of one. Such reads may lag \
         behind other sessions' writes. This is a model on one host, where each replica gets an equal CPU share.",
        ratio(speedup),
        series.label,
    )
}

struct Bench {
    primary: Server,
    replicas: Vec<Server>,
    share: f64,
    seconds: u32,
}

impl Bench {
    /// Runs one round at a consistency level.
    fn measure(&self, level: &str) -> Vec<Step> {
        let addresses: Vec<String> = self.replicas.iter().map(Server::address).collect();
        let mut scale = Command::new(binary());
        scale.args(["workload", "scale", &self.primary.conninfo(), "--json", "--writes=20"]);
        scale.args(["--replicas", &addresses.join(","), "--consistency", level]);
        scale.arg(format!("--seconds={}", self.seconds));

        // Each sample has the seconds since 1970, and the primary's CPU seconds.
        let mut samples = Vec::new();
        let output = std::thread::scope(|scope| {
            let mut shares = Shares::new(&self.replicas, self.share);
            let driver = scope.spawn(|| tool::run(&mut scale, ""));
            while !driver.is_finished() {
                std::thread::sleep(CHECK_INTERVAL);
                shares.enforce();

                let now = UNIX_EPOCH.elapsed().expect("a time after 1970").as_secs_f64();
                samples.push((now, cpu_seconds(self.primary.pid())));
            }
            driver.join().expect("the driver runs")
        });

        eprint!("{}", output.err);
        output.expect_success().lines().map(|line| self.parse(line, &samples)).collect()
    }

    fn parse(&self, line: &str, samples: &[(f64, f64)]) -> Step {
        let step: Value = line.parse().expect("a JSON object");
        let (capacity, number) = (&step["capacity"], |it: &Value| it.as_f64().expect("a number"));
        assert!(
            capacity["failures"] == 0 && step["paced"]["failures"] == 0,
            "requests failed: {step}"
        );
        assert!(capacity["driver_saturated"] == false, "the driver limited the capacity: {step}");

        let (start, seconds) = (number(&capacity["started_at"]), f64::from(self.seconds));
        let used_at = |time: f64| samples[samples.partition_point(|(at, _)| *at < time)].1;
        Step {
            replicas: serde_json::from_value(step["replicas"].clone()).expect("a count"),
            reads_per_second: number(&capacity["reads_per_second"]),
            speedup: number(&step["speedup"]),
            primary_percent: 100.0 * (used_at(start + seconds) - used_at(start)) / seconds,
        }
    }
}
