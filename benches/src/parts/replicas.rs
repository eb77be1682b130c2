//! Measures a read replica's CPU time per read, and the load of a primary with many replicas.
//!
//! Replicas that share a host cannot show more throughput, so `rotabase workload scale` reads from only one. The others
//! follow the primary's log.

use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use rotabase_tests::binary::binary;
use rotabase_tests::server::Server;
use rotabase_tests::tool;
use serde_json::Value;

use crate::options::Options;
use crate::process::{cpu_seconds, settle};
use crate::report::figures::{count, quantity};
use crate::report::{Section, table};
use crate::statistics::median;

const REPLICAS: usize = 12;
const QUICK_REPLICAS: usize = 2;

/// The primary's UPDATEs per second.
const WRITES: u32 = 20;

/// The interval at which the servers' CPU times are sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// The figures of one round, or the median of each.
struct Load {
    reads_per_second: f64,
    /// The replica's CPU time, which includes applying the primary's writes.
    milliseconds_per_read: f64,
    /// The primary's CPU time, in percent of a core.
    primary_percent: f64,
}

/// The CPU seconds that the servers have used until a time.
struct Sample {
    seconds_since_1970: f64,
    replica: f64,
    primary: f64,
}

pub(super) fn run(options: &Options) -> Section {
    let (primary, scripts) = (Server::start(), tempfile::tempdir().expect("a temporary directory"));
    let legs = options.legs / 5;
    let mut init = Command::new(binary());
    init.args(["workload", "init", "--violations=30", &format!("--legs={legs}")]);
    tool::run(init.arg(primary.conninfo()).arg("--scripts").arg(scripts.path()), "")
        .expect_success();

    let followers = if options.quick { QUICK_REPLICAS } else { REPLICAS };
    let start = |_| Server::start_with(&["--replica-of", &primary.address()]);
    let replicas: Vec<Server> = (0..followers).map(start).collect();
    replicas.iter().chain([&primary]).map(Server::pid).for_each(settle);

    let levels = ["session", "strong"].map(|level| {
        let round = |_| measure(&primary, &replicas[0], level, options.seconds);
        (level, Load::median(&(0..options.rounds).map(round).collect::<Vec<_>>()))
    });
    let rows = levels.each_ref().map(|(level, load)| {
        [
            format!("`{level}`"),
            quantity(load.reads_per_second),
            quantity(load.milliseconds_per_read),
            format!("{:.0}%", load.primary_percent),
        ]
    });

    let [level, rate, milliseconds, percent] = &rows[0];
    let summary = format!(
        "A read replica lists the violations of one check in {} legs with {milliseconds} ms of CPU time, at {rate} \
         {level} reads a second. Such reads may lag behind other sessions' writes. With {followers} replicas and \
         {WRITES} UPDATEs a second, the primary uses {percent} of a core.",
        count(legs),
    );
    let titles =
        ["Consistency", "Reads/s", "Replica's CPU per read (ms)", "Primary's use of a core"];
    Section { summary: Some(summary), ..table(titles, &rows).into() }
}

impl Load {
    fn median(rounds: &[Self]) -> Self {
        let middle =
            |figure: fn(&Self) -> f64| median(&rounds.iter().map(figure).collect::<Vec<_>>());
        Self {
            reads_per_second: middle(|it| it.reads_per_second),
            milliseconds_per_read: middle(|it| it.milliseconds_per_read),
            primary_percent: middle(|it| it.primary_percent),
        }
    }
}

/// Runs one round, in which the replica serves as many reads as it can.
fn measure(primary: &Server, replica: &Server, level: &str, seconds: u32) -> Load {
    let mut scale = Command::new(binary());
    scale.args(["workload", "scale", &primary.conninfo(), "--json"]);
    scale.args(["--replicas", &replica.address(), "--consistency", level]);
    scale.args([format!("--writes={WRITES}"), format!("--seconds={seconds}")]);

    // The command reports the start of its measurement only afterwards.
    let mut samples = Vec::new();
    let output = std::thread::scope(|scope| {
        let driver = scope.spawn(|| tool::run(&mut scale, ""));
        while !driver.is_finished() {
            std::thread::sleep(SAMPLE_INTERVAL);
            samples.push(Sample {
                seconds_since_1970: UNIX_EPOCH.elapsed().expect("a time after 1970").as_secs_f64(),
                replica: cpu_seconds(replica.pid()),
                primary: cpu_seconds(primary.pid()),
            });
        }
        driver.join().expect("the driver runs")
    });

    let step: Value = output.expect_success().trim().parse().expect("a JSON object");
    let capacity = &step["capacity"];
    assert!(capacity["failures"] == 0, "requests failed: {step}");

    let [start, reads_per_second] =
        ["started_at", "reads_per_second"].map(|name| capacity[name].as_f64().expect("a number"));
    let [first, last] = [start, start + f64::from(seconds)]
        .map(|time| &samples[samples.partition_point(|it| it.seconds_since_1970 < time)]);
    let elapsed = last.seconds_since_1970 - first.seconds_since_1970;
    Load {
        reads_per_second,
        milliseconds_per_read: 1000.0 * (last.replica - first.replica) / elapsed / reads_per_second,
        primary_percent: 100.0 * (last.primary - first.primary) / elapsed,
    }
}
