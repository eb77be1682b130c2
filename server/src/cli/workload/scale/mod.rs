//! `rotabase workload scale`: measures the validation queries on growing numbers of read replicas, or writes on some
//! [`nodes`].
//!
//! Each step of replicas has two runs. The first finds their capacity. The second offers each of them a fixed share of
//! the capacity of one, so its latency stays level if reads scale.

mod checks;
mod latencies;
mod nodes;
mod planner;
mod replicas;
mod report;
mod run;
mod writer;

use std::time::Duration;

use clap::{Args, value_parser};
use rotabase_database::internal::conninfo_at;
use tokio::time::timeout;

use self::checks::Expected;
use self::replicas::Driver;
use self::report::{HEADER, Step, WRITE_HEADER};
use self::writer::Writer;
use super::{connect, warn_if_development_build};
use crate::address;
use crate::cli::error::CliError;
use crate::cli::{print, signals, to_json, warn};
use crate::config::LISTEN_PORT;

/// The share of one replica's capacity that each replica is offered.
const OFFERED_SHARE: f64 = 0.75;

/// How long an interrupted command waits for the write that moves an arrival back.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub(super) struct ScaleArguments {
    /// Comma-separated addresses of the read replicas. All other connection options are those of the primary.
    #[arg(long, value_name = "HOST:PORT", required_unless_present_any = ["nodes", "rate"], value_delimiter = ',',
          value_parser = parse_address)]
    replicas: Vec<String>,
    /// Comma-separated client addresses of cluster nodes, on which to measure writes instead of reads. The primary must
    /// be a full node of their cluster, and hold a generated season.
    #[arg(long, value_name = "HOST:PORT", requires = "rate", value_delimiter = ',', value_parser = parse_address,
          conflicts_with_all = ["replicas", "steps", "writes", "consistency"])]
    nodes: Vec<String>,
    /// Number of INSERTs per second that all --nodes together are offered.
    #[arg(long, value_name = "N", requires = "nodes", value_parser = value_parser!(u32).range(1..=1_000_000),
          conflicts_with_all = ["replicas", "steps", "writes", "consistency"])]
    rate: Option<u32>,
    /// Comma-separated numbers of replicas to measure besides one. The default is the powers of two, and all.
    #[arg(long, value_name = "N", value_delimiter = ',')]
    steps: Vec<usize>,
    /// Measured duration of each run in seconds. A step of replicas has two runs.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..=3600))]
    seconds: u32,
    /// Number of connections to each replica or node.
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = value_parser!(u16).range(1..=1000))]
    clients: u16,
    /// Number of UPDATEs per second on the primary, which must hold a generated season.
    #[arg(long, value_name = "N", default_value_t = 0)]
    writes: u16,
    /// Consistency level of the reads.
    #[arg(long, value_name = "LEVEL", default_value = "session", value_parser = ["eventual", "session", "strong"])]
    consistency: String,
    /// Print one JSON object per line instead of a table.
    #[arg(long)]
    json: bool,
    /// The primary's address, or its connection string or URL as for libpq.
    #[arg(value_name = "PRIMARY")]
    primary: String,
}

fn parse_address(text: &str) -> Result<String, String> {
    address::reached(text, LISTEN_PORT)
}

/// Returns a connection string for a parsed address, with the other options of `conninfo`.
fn conninfo_of(address: &str, conninfo: &str) -> Result<String, CliError> {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    Ok(conninfo_at(conninfo, host.trim_matches(['[', ']']), port)?)
}

/// Returns a connection string for each address that `option` lists.
fn conninfos_of(
    option: &str,
    addresses: &[String],
    primary: &str,
) -> Result<Vec<String>, CliError> {
    let mut conninfos = Vec::new();
    for (position, address) in addresses.iter().enumerate() {
        if addresses[..position].contains(address) {
            return Err(CliError::Usage(format!("{option} lists {address} twice")));
        }
        conninfos.push(conninfo_of(address, primary)?);
    }
    Ok(conninfos)
}

impl ScaleArguments {
    fn primary_conninfo(&self) -> Result<String, CliError> {
        if self.primary.is_empty() || self.primary.contains(['=', '/']) {
            return Ok(self.primary.clone());
        }
        conninfo_of(&parse_address(&self.primary).map_err(CliError::Usage)?, "")
    }

    /// Returns the number of replicas of each step, ascending from one.
    fn counts(&self) -> Result<Vec<usize>, CliError> {
        let all = self.replicas.len();
        if self.steps.iter().any(|count| !(1..=all).contains(count)) {
            return Err(CliError::Usage(format!(
                "--steps must be from 1 to {all}, the number of replicas"
            )));
        }

        let is_step = |count: &usize| match self.steps.as_slice() {
            [] => count.is_power_of_two() || *count == all,
            steps => *count == 1 || steps.contains(count),
        };
        Ok((1..=all).filter(is_step).collect())
    }
}

pub(super) async fn run(arguments: &ScaleArguments) -> Result<(), CliError> {
    match arguments.rate {
        Some(rate) => run_on_nodes(arguments, rate).await,
        None => run_on_replicas(arguments).await,
    }
}

async fn run_on_nodes(arguments: &ScaleArguments, rate: u32) -> Result<(), CliError> {
    let conninfo = arguments.primary_conninfo()?;
    let nodes = conninfos_of("--nodes", &arguments.nodes, &conninfo)?;
    let primary = connect(&conninfo, "strong").await?;
    warn_if_development_build(&primary).await?;

    let duration = Duration::from_secs(arguments.seconds.into());
    let result = nodes::measure(primary, &nodes, arguments.clients.into(), rate, duration).await?;
    print(&if arguments.json { to_json(&result) } else { format!("{WRITE_HEADER}\n{result}") })?;
    if let Some(warning) = result.warning() {
        warn(&warning);
    }
    Ok(())
}

async fn run_on_replicas(arguments: &ScaleArguments) -> Result<(), CliError> {
    let (conninfo, counts) = (arguments.primary_conninfo()?, arguments.counts()?);
    let replicas = conninfos_of("--replicas", &arguments.replicas, &conninfo)?;

    let primary = connect(&conninfo, "strong").await?;
    warn_if_development_build(&primary).await?;
    let expected = Expected::read(&primary).await?;
    if expected.counts() == [0; 3] {
        warn("the queries return no rows; plant violations with `workload init --violations 30`");
    }

    let writer = match arguments.writes {
        0 => None,
        rate => Some(Writer::new(primary, rate).await?),
    };
    expected.verify(&replicas).await?;

    let driver = Driver {
        duration: Duration::from_secs(arguments.seconds.into()),
        clients: arguments.clients.into(),
        consistency: &arguments.consistency,
        rows: expected.counts(),
        writer,
    };

    let signal = signals::stop_signal()?;
    let interrupted = async {
        let name = signal.await;
        if let Some(writer) = &driver.writer
            && timeout(STOP_TIMEOUT, writer.stop()).await.is_err()
        {
            warn("the primary does not respond, so one arrival may remain a minute early");
        }
        CliError::Cluster(format!("the measurement was interrupted by {name}"))
    };
    let measured = async {
        measure(&driver, &replicas, counts, arguments.json).await?;
        expected.verify(&replicas).await.map_err(CliError::from)
    };
    tokio::select! {
        error = interrupted => Err(error),
        result = measured => result,
    }
}

/// Runs and prints one step for each number of replicas in `counts`.
async fn measure(
    driver: &Driver<'_>,
    replicas: &[String],
    counts: Vec<usize>,
    is_json: bool,
) -> Result<(), CliError> {
    if !is_json {
        print(HEADER)?;
    }

    let mut capacity_of_one = None;
    for count in counts {
        let capacity = driver.run(&replicas[..count], None).await?;
        let of_one = *capacity_of_one.get_or_insert(capacity.reads_per_second);
        if of_one <= 0.0 {
            let cause = capacity.first_error.unwrap_or_else(|| "raise --seconds".to_owned());
            return Err(CliError::Cluster(format!(
                "the first replica completed no query: {cause}"
            )));
        }

        let paced = driver.run(&replicas[..count], Some(of_one * OFFERED_SHARE)).await?;
        let step =
            Step { replicas: count, speedup: capacity.reads_per_second / of_one, capacity, paced };
        print(&if is_json { to_json(&step) } else { step.to_string() })?;
        if let Some(warning) = step.warning() {
            warn(&warning);
        }
    }
    Ok(())
}
