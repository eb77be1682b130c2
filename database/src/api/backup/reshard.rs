//! Replaces a restored and repaired log with one that has another shard count.

use std::path::Path;
use std::sync::Arc;

use rotabase_backup::Backup;
use rotabase_engine::env::LOGICAL_BITS;
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_engine::position::SHARDS_MAX;
use rotabase_queries::error::{Result, error};
use rotabase_raft::DirectoryStore;
use rotabase_raft::reshard::Resharding;

use super::conversion::take_over;
use super::new_log::{NewLog, append};
use super::restore::RestoreOptions;
use crate::node::files::failed;

/// The name of the log with the backup's shard count, beside the new log.
const SOURCE_DIRECTORY: &str = "source";

/// The maximum number of [`ReshardProgress::Copied`] reports.
const COPY_REPORTS_MAX: u64 = 10;

/// The progress of a restore that changes the shard count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReshardProgress {
    /// The restore begins to write and repair the log with the backup's shard count.
    Restoring,
    /// It begins to sort the transactions.
    Ordering,
    /// It has copied another tenth of the events to their new shards.
    Copied {
        /// The number of events so far.
        events: u64,
        /// The number of all events.
        total: u64,
    },
    /// It begins to index and verify the new log.
    Verifying,
}

/// Receives the progress of a restore.
pub(super) type OnProgress<'a> = &'a (dyn Fn(ReshardProgress) + Sync);

/// Fails with 22023 unless a database can have this shard count.
pub(super) fn check_shard_count(shards: u16) -> Result<()> {
    if (1..=SHARDS_MAX).contains(&shards) {
        return Ok(());
    }
    Err(error!(INVALID_PARAMETER_VALUE, "invalid shard count: {shards}")
        .with_detail(format!("A database has 1 to {SHARDS_MAX} shards."))
        .with_hint("Use 1 for up to three nodes, or 16 to spread the writes over more nodes."))
}

/// Replaces the closed log at `path`. Returns the number of events that the new log must have.
pub(super) async fn reshard(
    backup: &Backup,
    options: &RestoreOptions,
    path: &Path,
    shards: u16,
    progress: OnProgress<'_>,
) -> Result<u64> {
    let source = path.with_file_name(SOURCE_DIRECTORY);
    std::fs::rename(path, &source).map_err(failed("move the restored log aside"))?;

    let log = NewLog::new(path, backup, shards)?;
    let store = log.open()?;
    let copied = copy_events(&source, &store, options.random.next_u64(), progress);
    store.close();
    drop(store);
    log.check_writes()?;
    let events = copied?;
    std::fs::remove_dir_all(&source).map_err(failed("remove the log with the old shard count"))?;

    progress(ReshardProgress::Verifying);
    let cluster = options.random.uuid_v7(options.clock.now_microseconds());
    take_over(log.open()?, cluster, Arc::clone(&options.clock)).await?;
    log.check_writes()?;
    Ok(events)
}

fn copy_events(
    source: &Path,
    target: &DirectoryStore,
    random: u64,
    progress: OnProgress<'_>,
) -> Result<u64> {
    progress(ReshardProgress::Ordering);
    let source = LogStore::open(source, &LogOptions::default())?;
    let Some(plan) = Resharding::plan(&source, target.log_store().identity().shards)? else {
        return Err(error!(DATA_CORRUPTED, "cannot change the shard count of this backup")
            .with_detail("Transactions with repeated versions have no consistent order.")
            .with_hint("Restore without --shards, or restore an earlier point with --until."));
    };
    if plan.shared_timestamps() > 0 {
        tracing::warn!(
            "{} changes share a timestamp, because more than {} have the same microsecond; \
             histories, verdicts, scenarios and subscribers may order those changes differently",
            plan.shared_timestamps(),
            1 << LOGICAL_BITS
        );
    }

    let (total, mut reports) = (plan.events(), 0);
    let mut report = |events: u64| {
        let due = events * COPY_REPORTS_MAX / total;
        if due > reports {
            reports = due;
            progress(ReshardProgress::Copied { events, total });
        }
    };
    plan.write(&source, random, &mut |shard, rows| append(target, shard, rows), &mut report)?;
    Ok(total)
}
