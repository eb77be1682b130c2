//! `rotabase backup` and `restore`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use rotabase_database::backup::restore_with_shards;
use rotabase_database::internal::backup::{
    Backup, BackupError, BackupState, BackupSummary, FOLLOW_INTERVAL, Location, RecoveryTarget,
    ReshardProgress, RestoreOptions, RestoreTarget, RestoredDatabase, describe_effect, take,
    take_continuously, take_offline,
};
use rotabase_database::internal::env::SystemClock;
use rotabase_database::internal::{Reread, backup_error};
use rotabase_engine::env::Clock as _;
use rotabase_engine::position::{CATALOG_PAIR_PREFIX, SHARDS_MAX, catalog_revision};
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::types::wording::counted_plain;
use rotabase_queries::types::wording::grouped;

use super::directory::TemporaryDirectory;
use super::error::CliError;
use super::signals::stop_signal;
use super::{announce, directory, logging, maintain, print, runtime};
use crate::environment;
use crate::units::{self, size};

#[derive(Args, Debug)]
pub(super) struct BackupArguments {
    /// Connection string of the node or read replica to back up, such as "host=… user=…". The role must have
    /// REPLICATION or be a superuser.
    #[arg(long, value_name = "CONNECTION", required_unless_present_any = ["data", "verify", "keep"])]
    from: Option<String>,
    /// Data directory of a stopped node to back up instead. The backup location must be new.
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["from", "follow"])]
    data: Option<PathBuf>,
    /// Backup location: a directory, or `s3://bucket/folder`, `gs://…`, `az://…`
    #[arg(long, value_name = "LOCATION")]
    to: String,
    /// Back up continuously, a few seconds behind the database, until stopped.
    #[arg(long, requires = "from")]
    follow: bool,
    /// Verify the whole backup with a trial restore in the temporary directory (TMPDIR). With --from, first repair every
    /// corrupt file.
    #[arg(long)]
    verify: bool,
    /// Retention period, such as '90 days'. Deletes unreferenced files, and lists the backups that ended before the period.
    #[arg(long, value_name = "TIME")]
    keep: Option<String>,
    /// With --keep, deletes the backup of the retired database with this cluster ID, if it ended before the period.
    #[arg(long, value_name = "ID", requires = "keep")]
    retire: Option<String>,
}

#[derive(Args, Debug)]
pub(super) struct RestoreArguments {
    /// Backup location: a directory or an object store URL.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// The data directory to create. It must be empty or not exist.
    #[arg(long, value_name = "DIRECTORY")]
    data: PathBuf,
    /// Restore up to this timestamp with a time zone, such as '2026-12-20 14:00Z', or up to this position from SHOW rotabase.barrier.
    #[arg(long, value_name = "TIMESTAMP|POSITION")]
    until: Option<String>,
    /// Clamp later event timestamps to this one, which needs a time zone, keeping their order. Repairs a log written while
    /// a clock was ahead.
    #[arg(long, value_name = "TIMESTAMP")]
    latest_time: Option<String>,
    /// Cluster ID of the database to restore. Required if the location holds several databases.
    #[arg(long, value_name = "ID")]
    database: Option<String>,
    /// Restore the newest intact point of a damaged or unfinished backup. Later changes are lost.
    #[arg(long)]
    salvage: bool,
    /// The number of shards of the restored database. The default is that of the backup. Another number keeps the history,
    /// but invalidates all position tokens.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(SHARDS_MAX)))]
    shards: Option<u16>,
}

fn open(place: &str) -> Result<Location, CliError> {
    Ok(Location::open(place, environment::storage(place)?)?)
}

/// Opens a backup location that must already exist, without creating a missing directory.
pub(super) fn open_existing(place: &str) -> Result<Location, CliError> {
    if !place.contains("://") && !Path::new(place).is_dir() {
        return Err(CliError::Directory(format!("there is no backup in \"{place}\"")));
    }
    open(place)
}

/// Runs `rotabase backup`: takes a backup, verifies it and applies retention, each if requested and in this order.
pub(super) fn backup(arguments: &BackupArguments) -> Result<(), CliError> {
    logging::start_for_warnings()?;
    let data = arguments.data.as_deref().map(maintain::existing).transpose()?;
    let has_source = arguments.from.is_some() || data.is_some();
    let place = if has_source { open(&arguments.to) } else { open_existing(&arguments.to) }?;
    // Validate the arguments before starting work that can take hours.
    let keep = arguments.keep.as_deref().map(units::duration).transpose()?;
    let source = arguments.from.as_deref().map(environment::source).transpose()?;

    let reread = if arguments.verify { Reread::All } else { Reread::Share };
    let report = |saved: &BackupState| announce(&format!("backup: {}", described(saved)));
    let single_run = async {
        if let Some(source) = source.as_ref().filter(|_| !arguments.follow) {
            take(source, &place, reread, report).await?;
        }
        if let Some(data) = data {
            report(&take_offline(data, maintain::archive_of(data)?.as_ref(), &place).await?);
        }
        if arguments.verify {
            verify(&place).await?;
        }
        match keep {
            Some(keep) => delete_old(&place, keep, arguments.retire.as_deref()).await,
            None => Ok(()),
        }
    };

    runtime::new()?.block_on(async {
        if let Some(source) = source.as_ref().filter(|_| arguments.follow) {
            // A signal is the normal end of a continuous backup.
            take_continuously(source, &place, reread, report, stop_signal()?).await?;
        }
        tokio::select! {
            finished = Box::pin(single_run) => finished,
            signal = stop_signal()? => Err(interrupted(signal, &place, arguments)),
        }
    })
}

fn interrupted(signal: &str, place: &Location, arguments: &BackupArguments) -> CliError {
    let remedy = if arguments.data.is_some() {
        "Run the command again with a new location."
    } else {
        "Run the command again."
    };
    CliError::Directory(format!(
        "{signal} interrupted the run on \"{}\" before it finished\n\
         hint: {remedy}",
        place.name()
    ))
}

fn described(saved: &BackupState) -> String {
    let BackupState { events, at, new_bytes } = saved;
    let at = at.map_or_else(|| "the beginning".to_owned(), units::show);
    format!("{} events up to {at}, {} new, checksums verified", grouped(*events), size(*new_bytes))
}

/// Verifies every backup in a location, even after one has failed.
async fn verify(place: &Location) -> Result<(), CliError> {
    let backups = place.backups().await?;
    if backups.is_empty() {
        return Err(BackupError::Empty(place.name().to_owned()).into());
    }

    let mut failure = None;
    for backup in &backups {
        if backups.len() > 1 {
            announce(&format!("database {}", backup.database));
        }
        if let Err(error) = verify_database(place, &backup.database).await
            && let Some(earlier) = failure.replace(error)
        {
            tracing::error!("{earlier}");
        }
    }
    failure.map_or(Ok(()), Err)
}

async fn verify_database(place: &Location, database: &str) -> Result<(), CliError> {
    let backup = Backup::open(place.clone(), Some(database)).await?;
    let found = backup.verify().await?;

    let scratch = TemporaryDirectory::new("verify")?;
    let options = RestoreOptions::new(scratch.path());
    let done = rotabase_database::backup::restore(&backup, &options).await?;
    print_changes(&done, "a restore reports: ")?;
    check_whole(&done)?;

    let at = found.at.map_or_else(|| "the beginning".to_owned(), units::show);
    let (events, rows) = (grouped(found.events), grouped(found.rows));
    let files = counted_plain(found.files, "file", "files");
    let bytes = size(found.bytes);
    let state = if done.repairs.is_empty() { "all intact" } else { "restorable with repairs" };
    announce(&format!(
        "backup: {events} events in {rows} log entries up to {at}, {files} of {bytes}, {state}"
    ));
    Ok(())
}

async fn delete_old(
    place: &Location,
    keep: Duration,
    retired: Option<&str>,
) -> Result<(), CliError> {
    let keep = i64::try_from(keep.as_micros()).unwrap_or(i64::MAX);
    let since = SystemClock.now_microseconds().saturating_sub(keep);
    let (mut files, mut bytes) = (0, 0);
    if let Some(database) = retired {
        let removed = place.delete_backup(database, since).await?;
        (files, bytes) = (removed.files, removed.bytes);
    }
    let removed = place.prune().await?;
    let files = counted_plain(files + removed.files, "unneeded file", "unneeded files");
    let bytes = size(bytes + removed.bytes);
    announce(&format!("backup: deleted {files} of {bytes}"));
    let mut earlier = place.backups().await?;
    earlier.pop();
    for backup in earlier.iter().filter(|backup| backup.at.is_some_and(|end| end < since)) {
        let backup = summary(backup);
        announce(&format!(
            "backup: kept {backup}; if that database is retired, pass its ID to --retire"
        ));
    }
    Ok(())
}

fn summary(backup: &BackupSummary) -> String {
    let at = backup.at.map_or_else(|| "the beginning".to_owned(), units::show);
    format!("{} ({} events up to {at})", backup.database, grouped(backup.events))
}

/// Opens the backup to restore. If `--database` does not select exactly one, the error lists the candidates.
async fn select_backup(place: &Location, arguments: &RestoreArguments) -> Result<Backup, CliError> {
    let database = arguments.database.as_deref();
    let opened = if arguments.salvage {
        Backup::salvage(place.clone(), database).await
    } else {
        Backup::open(place.clone(), database).await
    };

    let problem = match (opened, database) {
        (Err(error @ BackupError::Corrupt(_)), _) if arguments.salvage => {
            return Err(backup_error(error)
                .with_hint("Put the file back, or restore another backup.")
                .into());
        }
        (Err(error @ BackupError::Ambiguous(_)), _) => error.to_string(),
        (Err(BackupError::Empty(name)), Some(database)) => {
            format!("there is no backup of database {database} in \"{name}\"")
        }
        (opened, _) => return Ok(opened?),
    };
    let mut lines = vec![problem];
    lines.extend(place.backups().await?.iter().map(|backup| format!("  {}", summary(backup))));
    lines.push("hint: Select a database with --database ID.".to_owned());
    Err(CliError::Usage(lines.join("\n")))
}

/// Runs `rotabase restore`, which creates a data directory from a backup.
pub(super) fn restore(arguments: &RestoreArguments) -> Result<(), CliError> {
    logging::start_for_warnings()?;
    let latest_time = arguments.latest_time.as_deref().map(units::instant).transpose()?;
    let until = arguments.until.as_deref().map(until).transpose()?.unwrap_or_default();
    let place = open_existing(&arguments.from)?;
    let revision = arguments.until.as_deref().and_then(catalog_revision);
    let is_barrier = arguments.until.as_ref().is_some_and(|it| it.starts_with(CATALOG_PAIR_PREFIX));
    let wanted = RestoreTarget { until, is_barrier, revision, latest_time };
    let options = RestoreOptions { wanted, ..RestoreOptions::new(&arguments.data) };

    runtime::new()?.block_on(async {
        let copy = select_backup(&place, arguments).await?;
        refuse_beyond_end(&copy, &options.wanted.until)?;
        let shards = arguments.shards.unwrap_or(copy.shards());
        let done = restore_with_shards(&copy, &options, shards, show_progress).await?;
        directory::prepare(&arguments.data, None)?;
        let at = done.restored.last.map_or_else(|| "the beginning".to_owned(), units::show);
        let events = grouped(done.restored.events);
        print(&format!(
            "restored {events} events up to {at}; all checksums and aggregate versions verified"
        ))?;
        if shards != copy.shards() {
            print(&format!(
                "changed the shard count from {} to {shards}; subscribers must start \
                 from a snapshot",
                copy.shards()
            ))?;
        }
        if let Some(end) = copy.at().filter(|_| arguments.salvage) {
            print(&format!(
                "the backup is intact up to {}; any later changes are lost",
                units::show(end)
            ))?;
        }
        if done.restored.events == 0 && arguments.until.is_some() {
            tracing::warn!("the restored database is empty, because no change precedes --until");
        }
        print_changes(&done, "")?;
        print(&format!("start it with: rotabase start --data {}", arguments.data.display()))?;
        check_whole(&done)
    })
}

fn show_progress(progress: ReshardProgress) {
    match progress {
        ReshardProgress::Restoring => announce("restore: reading the backup"),
        ReshardProgress::Ordering => announce("restore: ordering the transactions"),
        ReshardProgress::Copied { events, total } => {
            let (events, total) = (grouped(events), grouped(total));
            announce(&format!("restore: copied {events} of {total} events to their new shards"));
        }
        ReshardProgress::Verifying => announce("restore: indexing and verifying the new shards"),
        _ => {}
    }
}

/// Prints each repair and each dropped transaction of a restore.
fn print_changes(done: &RestoredDatabase, prefix: &str) -> Result<(), CliError> {
    let mut lines = done.repairs.iter().cloned().chain(done.losses.iter().map(describe_effect));
    lines.try_for_each(|line| print(&format!("{prefix}{line}")))
}

/// Fails if a restore has dropped transactions.
fn check_whole(done: &RestoredDatabase) -> Result<(), CliError> {
    match done.losses.len() {
        0 => Ok(()),
        losses => Err(CliError::Directory(format!(
            "the backup lacks log entries, so {losses} transactions were not restored whole; \
             all others were"
        ))),
    }
}

/// Fails, naming the backup's end, if a time target is beyond it.
fn refuse_beyond_end(copy: &Backup, until: &RecoveryTarget) -> Result<(), CliError> {
    match (until, copy.at()) {
        (RecoveryTarget::Instant(at), Some(end)) if *at > end => Err(CliError::Usage(format!(
            "the backup ends before the requested time, at {}\nhint: Run `rotabase backup` again, or omit --until to restore the whole backup.",
            units::show(end)
        ))),
        _ => Ok(()),
    }
}

fn until(text: &str) -> Result<RecoveryTarget, CliError> {
    // A subscription's token ends with a check.
    let text = text.split_once(';').map_or(text, |(positions, _)| positions);
    let is_position = text.split(',').all(|pair| {
        let numbers = pair.trim().split_once(':');
        let is_number =
            |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        numbers.is_some_and(|(shard, position)| is_number(shard) && is_number(position))
    });
    // The token of a session that has changed only roles or views names no log position.
    let has_shard = text.split(',').any(|pair| catalog_revision(pair).is_none());
    let is_time_of_day = text.trim().len() <= "14:00".len();
    match text.parse() {
        Ok(positions) if is_position && has_shard && !is_time_of_day => {
            Ok(RecoveryTarget::Position(positions))
        }
        _ => {
            let hint = "--until takes a timestamp such as '2026-12-20 14:00Z', or the result of SHOW rotabase.barrier.";
            let with_hint = |error: SqlError| match error.state {
                SqlState::INVALID_PARAMETER_VALUE if error.hint.is_some() => error,
                _ => error.with_hint(hint),
            };
            Ok(RecoveryTarget::Instant(units::instant(text).map_err(with_hint)?))
        }
    }
}

const _: () =
    assert!(FOLLOW_INTERVAL.as_secs() < 5, "the help of --follow promises a lag of a few seconds");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn until_distinguishes_positions_from_timestamps() {
        assert!(matches!(until("0:1048575,3:77").unwrap(), RecoveryTarget::Position(_)));
        assert_eq!(until("2000-01-02 00:00Z").unwrap(), RecoveryTarget::Instant(86_400_000_000));
        assert!(until("yesterday evening").is_err());
        assert!(until("14:00").is_err() && until("0:30").is_err());
        assert!(until("65535:3").is_err() && until("0:77,65535:3").is_ok());
        assert!(until("65535:3,0:77").is_ok());
        let position_of_new_session = until("0").unwrap_err().to_string();
        assert!(position_of_new_session.contains("rotabase.barrier"), "{position_of_new_session}");
    }
}
