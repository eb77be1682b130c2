//! `rotabase workload`: generates a season for load tests, loads it or writes it to files, and measures scaling.

mod load;
mod scale;
mod scripts;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, value_parser};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use rotabase_queries::error::SqlError;
pub(super) use scripts::{VALIDATION_SCRIPT, script_argument, shell_word};

use rotabase_database::internal::backup::Client;

use super::build_info::RELEASE_HINT;
use super::error::CliError;
use super::generator::files;
use super::generator::season::{LEGS_MAX, LEGS_MIN, Season};
use super::{print, runtime, warn};

/// The default length of a rotation in days.
const ROTATION_DAYS: u16 = 7;

/// The number of legs that a season needs for each planted violation of a rule.
const LEGS_PER_VIOLATION: usize = 20;

#[derive(Args, Debug)]
pub(super) struct WorkloadArguments {
    #[command(subcommand)]
    command: WorkloadCommand,
}

#[derive(Debug, Subcommand)]
enum WorkloadCommand {
    /// Load a generated season into a running database, and write pgbench scripts for it.
    ///
    /// The database must not hold other legs. Repeating the command completes an interrupted load.
    Init(InitArguments),
    /// Write a generated season as an SSIM file, with CSV files for its airports, airplanes and rotations.
    Generate(GenerateArguments),
    /// Measure how the validation queries scale over read replicas, or the latency of writes on cluster nodes.
    ///
    /// Load the primary with `workload init --violations N` first.
    Scale(scale::ScaleArguments),
}

#[derive(Args, Debug)]
struct SeasonArguments {
    /// Number of legs in the season.
    #[arg(long, value_name = "N", default_value_t = 100_000,
          value_parser = value_parser!(u32).range(i64::from(LEGS_MIN)..=i64::from(LEGS_MAX)))]
    legs: u32,
    /// Random seed. The same seed and number of legs give the same season.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Number of violations to plant for each of the three checks.
    #[arg(long, value_name = "N", default_value_t = 0)]
    violations: usize,
}

impl SeasonArguments {
    fn season(&self, rotation_days: u16) -> Result<Season, CliError> {
        let legs = usize::try_from(self.legs).unwrap_or(usize::MAX);
        let most = legs / LEGS_PER_VIOLATION;
        if self.violations > most {
            return Err(CliError::Usage(format!(
                "--violations must be at most {most} for {legs} legs"
            )));
        }

        Ok(Season {
            legs,
            seed: self.seed,
            rotation_days: rotation_days.into(),
            violations: self.violations,
        })
    }
}

#[derive(Args, Debug)]
struct InitArguments {
    #[command(flatten)]
    season: SeasonArguments,
    /// Directory for the pgbench scripts. It is created if necessary.
    #[arg(long, value_name = "DIRECTORY", default_value = "rotabase-workload")]
    scripts: PathBuf,
    /// Connection string or URL, as for libpq. Omitted options come from variables such as `PGHOST`, and default to
    /// host=127.0.0.1 port=7432 user=rotabase.
    #[arg(value_name = "CONNINFO")]
    conninfo: Option<String>,
}

#[derive(Args, Debug)]
struct GenerateArguments {
    #[command(flatten)]
    season: SeasonArguments,
    /// Number of days after which each airplane starts a new rotation.
    #[arg(long, value_name = "N", default_value_t = ROTATION_DAYS, value_parser = value_parser!(u16).range(1..))]
    rotation_days: u16,
    /// Directory for the files. It is created if necessary.
    #[arg(value_name = "DIRECTORY")]
    directory: PathBuf,
}

/// Runs `rotabase workload`.
pub(super) fn run(arguments: &WorkloadArguments) -> Result<(), CliError> {
    match &arguments.command {
        WorkloadCommand::Init(arguments) => runtime::new()?.block_on(init(arguments)),
        WorkloadCommand::Generate(arguments) => generate(arguments),
        WorkloadCommand::Scale(arguments) => runtime::new()?.block_on(scale::run(arguments)),
    }
}

async fn init(arguments: &InitArguments) -> Result<(), CliError> {
    let season = arguments.season.season(ROTATION_DAYS)?;
    let conninfo = arguments.conninfo.as_deref().unwrap_or_default();
    // In a cluster, the counts must include the writes that other nodes acknowledged.
    let client = connect(conninfo, "strong").await?;
    warn_if_development_build(&client).await?;

    let has_legs = load::check_existing_legs(&client, &season).await?;
    create_directory(&arguments.scripts)?;
    let extent = load::load(&client, &season, has_legs, progress_bar("loading", &season)).await?;
    let violations = load::check_violations(&client, &season).await?;
    scripts::write(&arguments.scripts, &season, extent)?;
    print(&format!(
        "The season is loaded: {} legs, {} rotations, {} airplanes, {violations} violations.",
        season.all_legs(),
        extent.rotations,
        extent.airplanes
    ))?;
    print(&scripts::commands(&arguments.scripts, client.conninfo()))
}

/// Opens a session with a consistency level.
async fn connect(conninfo: &str, consistency: &str) -> Result<Client, SqlError> {
    // Reject an invalid variable, which the lookup below would treat as unset.
    crate::environment::source(conninfo)?;
    let environment = |name: &str| std::env::var(name).ok();

    let client = Client::connect(conninfo, "rotabase workload", environment).await?;
    client.execute(&format!("SET rotabase.consistency = '{consistency}'")).await?;
    Ok(client)
}

/// Prints a warning if the server is too slow for a load test.
async fn warn_if_development_build(client: &Client) -> Result<(), CliError> {
    let sql = "SELECT count(*) WHERE current_setting('debug_assertions') = 'on'";
    if client.query_integer(sql).await? > 0 {
        warn(&format!(
            "the server is an unoptimised development build, and several times slower; {RELEASE_HINT}"
        ));
    }
    Ok(())
}

fn generate(arguments: &GenerateArguments) -> Result<(), CliError> {
    let GenerateArguments { season, rotation_days, directory } = arguments;
    let season = season.season(*rotation_days)?;
    create_directory(directory)?;
    files::write(&season, directory, progress_bar("writing", &season))?;
    print(&format!(
        "Wrote {} legs to \"{}\". Load the files with psql in that directory:\n  \
         \\copy airports from 'airports.csv' with (format csv, header)\n  \
         \\copy airplanes from 'airplanes.csv' with (format csv, header)\n  \
         \\copy ssim from 'schedule.ssim'\n  \
         \\copy leg_rotations from 'leg_rotations.csv' with (format csv, header)\n  \
         \\copy airplane_rotations from 'airplane_rotations.csv' with (format csv, header)",
        season.all_legs(),
        directory.display()
    ))
}

fn create_directory(path: &Path) -> Result<(), CliError> {
    std::fs::create_dir_all(path).map_err(CliError::of_path("create directory", path))
}

/// Shows a progress bar if standard error is a terminal. The returned function advances it by a number of legs, and
/// dropping the function removes it.
fn progress_bar(action: &'static str, season: &Season) -> impl Fn(usize) + use<> {
    const TEMPLATE: &str = "{msg} {wide_bar} {human_pos} of {human_len} legs, {eta} left";
    let steps = |legs: usize| u64::try_from(legs).unwrap_or(u64::MAX);
    let style = ProgressStyle::with_template(TEMPLATE).expect("the template is valid");
    let bar = ProgressBar::new(steps(season.all_legs())).with_style(style).with_message(action);
    let bar = bar.with_finish(ProgressFinish::AndClear);
    bar.tick();
    move |legs| bar.inc(steps(legs))
}
