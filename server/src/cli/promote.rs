//! `rotabase promote` and `recover`: convert a surviving replica or cluster member into a standalone database.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use rotabase_database::internal::backup::{
    ArchiveOptions, LogState, Survivor, SurvivorKind, check_archive, conversion_warnings,
    convert_to_single_node, describe_effect, find_log_corruption, inspect_directory,
    planned_losses, survivor_kind,
};
use rotabase_database::internal::env::{SystemClock, SystemRandom};

use super::backup::open_existing;
use super::error::CliError;
use super::{DataArguments, maintain, print, runtime, salvage};
use crate::units;

#[derive(Args, Debug)]
pub(super) struct PromoteArguments {
    #[command(flatten)]
    data: DataArguments,
    /// Backup or log archive with the oldest log entries, which the replica has not stored. Newer entries are ignored. Defaults to `log_archive`.
    #[arg(long, value_name = "LOCATION")]
    backup: Option<String>,
    #[command(flatten)]
    conversion: ConversionArguments,
}

#[derive(Args, Debug)]
pub(super) struct RecoverArguments {
    #[command(flatten)]
    data: DataArguments,
    #[command(flatten)]
    conversion: ConversionArguments,
}

#[derive(Args, Debug)]
struct ConversionArguments {
    /// Convert a corrupt log too, in order to dump the tables. Use it only if no other node's directory and no backup
    /// exists, because that log can never be repaired.
    #[arg(long)]
    salvage: bool,
    /// Perform the conversion. Without this flag, only report its consequences.
    #[arg(long)]
    yes: bool,
}

/// Converts a read replica into a writable single-node database.
pub(super) fn promote(arguments: &PromoteArguments) -> Result<(), CliError> {
    let PromoteArguments { data, backup, conversion } = arguments;
    run(SurvivorKind::Replica, &data.data, backup.as_deref(), conversion)
}

/// Converts a cluster member into a single-node database after permanent quorum loss.
pub(super) fn recover(arguments: &RecoverArguments) -> Result<(), CliError> {
    run(SurvivorKind::Member, &arguments.data.data, None, &arguments.conversion)
}

/// Converts the data directory of a read replica or a cluster member, and prints the next steps.
fn run(
    kind: SurvivorKind,
    data: &Path,
    backup: Option<&str>,
    arguments: &ConversionArguments,
) -> Result<(), CliError> {
    check_kind(maintain::existing(data)?, kind)?;
    let log = check_log(data, arguments)?;
    let survivor = inspect_directory(data)?;
    let archive = required_archive(data, &survivor, backup)?;

    let (others, consequence) = if kind == SurvivorKind::Replica {
        ("the upstream node", "the old database and its replicas can no longer connect to it")
    } else {
        ("other members", "the other members can no longer connect to it; never start them again")
    };
    print_data_loss(data, &survivor, others)?;
    convert(data, archive.as_ref(), log, arguments.yes, consequence)?;

    let start = format!("start it with: rotabase start --data {}", data.display());
    print(&match (log, kind) {
        (LogState::Salvaged, _) => format!(
            "{start}\nthen dump its tables with `pg_dump -a -T changes`, and load them into a new database; \
             backups, new nodes and new replicas would fail on the corrupt log"
        ),
        (LogState::Intact, SurvivorKind::Member) => format!(
            "{start} --peer HOST:PORT\nuse this node's peer address and omit --join; then add nodes with empty \
             directories"
        ),
        (LogState::Intact, _) => start,
    })
}

/// Fails unless the directory belongs to a node of the `expected` kind. Prints any truncation of its log, which no later
/// run can report.
fn check_kind(data: &Path, expected: SurvivorKind) -> Result<(), CliError> {
    let (kind, torn) = survivor_kind(data)?;
    if let Some(torn) = torn {
        print(&format!("warning: {torn}; another node may have more writes"))?;
    }

    let data = data.display();
    Err(CliError::Directory(match kind {
        _ if kind == expected => return Ok(()),
        SurvivorKind::Member => {
            format!("\"{data}\" belongs to a cluster member: use rotabase recover")
        }
        SurvivorKind::Replica => {
            format!("\"{data}\" belongs to a read replica: use rotabase promote")
        }
        SurvivorKind::SingleNode => format!(
            "\"{data}\" is already a single-node database: start it with rotabase start --data {data}"
        ),
    }))
}

/// Reads the whole local log, with a progress bar on a terminal. Fails if it is corrupt, unless it is to be salvaged.
fn check_log(data: &Path, arguments: &ConversionArguments) -> Result<LogState, CliError> {
    const TEMPLATE: &str = "checking the log {wide_bar} {human_pos} of {human_len} entries";
    let style = ProgressStyle::with_template(TEMPLATE).expect("the template is valid");
    let bar = ProgressBar::no_length().with_style(style).with_finish(ProgressFinish::AndClear);
    let found = find_log_corruption(data, move |read, total| {
        bar.set_length(total);
        bar.set_position(read);
    });

    let Some(corruption) = found? else { return Ok(LogState::Intact) };
    if !arguments.salvage {
        return Err(corruption.refusal(data).into());
    }

    let cause = corruption.cause;
    print(&format!("warning: the log is corrupt, and a conversion makes that permanent: {cause}"))?;
    Ok(LogState::Salvaged)
}

/// Opens and checks the archive if the log has dropped entries. `backup` overrides the `log_archive` setting.
fn required_archive(
    data: &Path,
    survivor: &Survivor,
    backup: Option<&str>,
) -> Result<Option<ArchiveOptions>, CliError> {
    if !survivor.has_archived {
        return Ok(None);
    }
    let archive = match backup {
        Some(name) => Some(ArchiveOptions { place: open_existing(name)?, keep: Duration::MAX }),
        None => maintain::archive_of(data)?,
    };
    check_archive(data, archive.as_ref())?;
    Ok(archive)
}

/// Prints how current the surviving data is, and which acknowledged writes may be lost.
fn print_data_loss(data: &Path, survivor: &Survivor, others: &str) -> Result<(), CliError> {
    for warning in conversion_warnings(data, survivor.kind) {
        print(&format!("warning: {warning}"))?;
    }
    let newest = survivor.newest.map_or_else(|| "none".to_owned(), units::show);
    match &survivor.complete {
        Some(complete) => {
            let at = units::show(complete.at);
            print(&format!("data is complete up to {at}; newest event: {newest}"))?;
            print(&format!("writes that {others} acknowledged after {at} may be missing"))
        }
        None => print(&format!(
            "newest event: {newest}; writes that {others} acknowledged may be missing"
        )),
    }
}

fn convert(
    data: &Path,
    archive: Option<&ArchiveOptions>,
    log: LogState,
    yes: bool,
    consequence: &str,
) -> Result<(), CliError> {
    if log == LogState::Salvaged {
        salvage::rehearse(data, archive)?;
    }

    let prefix = if yes { "" } else { "with --yes: " };
    for transaction in planned_losses(data, archive, log)? {
        print(&format!("{prefix}{}", describe_effect(&transaction)))?;
    }
    if !yes {
        print(&format!(
            "nothing was changed. With --yes, \"{}\" becomes a single-node database; {consequence}",
            data.display()
        ))?;
        return Err(CliError::Directory("add --yes to continue".to_owned()));
    }
    let (clock, random) = (Arc::new(SystemClock), SystemRandom::default());
    runtime::new()?.block_on(convert_to_single_node(data, archive, log, clock, &random))?;
    print(&format!("\"{}\" is now a single-node database; {consequence}", data.display()))
}
