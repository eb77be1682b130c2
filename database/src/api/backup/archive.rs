//! Log archiving. Moves entries older than `log_keep` to the archive, from which they are then read on demand.
//!
//! In a cluster, the connected full node with the lowest number writes the archive. Every full node deletes its local
//! entries once the archive has them. Write nodes keep their whole shards.

use std::sync::Arc;
use std::time::Duration;

use rotabase_backup::{Archive, BackupError, BackupWriter};
use rotabase_engine::entry::EntryReader;
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogArchive as _, LogStore, RowKind};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio::sync::watch;

use super::error::backup_error;
use crate::state::node::Database;
use crate::state::node::archive_options::ArchiveOptions;

/// The interval between archiving runs.
const INTERVAL: Duration = Duration::from_secs(600);

/// The delay before a failed run is repeated.
const RETRY: Duration = Duration::from_secs(60);

/// The delay before the first archiving run.
const FIRST: Duration = Duration::from_secs(5);

/// The number of bytes to read from the log at a time.
pub(super) const READ_BYTES: usize = 4 << 20;

/// Attaches the configured archive to a log. Fails if the log has archived entries and no archive is configured.
pub fn attach(log: &LogStore, options: Option<&ArchiveOptions>) -> Result<Option<Arc<Archive>>> {
    let Some(options) = options else {
        if log.has_archived() {
            let message = "the oldest part of the log is in an archive";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_hint("Set log_archive to the location of the archive."));
        }
        return Ok(None);
    };
    let origins = rotabase_raft::origins(log)?;
    let databases = std::iter::once(log.identity().cluster).chain(origins);
    let databases = databases.map(|database| database.to_string()).collect();
    let archive = Archive::open(options.place.clone(), databases).map_err(backup_error)?;
    log.attach_archive(Arc::<Archive>::clone(&archive));
    Ok(Some(archive))
}

/// Archives periodically until the node is closed.
pub(crate) async fn run(
    database: Database,
    log: Arc<LogStore>,
    archive: Arc<Archive>,
    options: ArchiveOptions,
    mut stop: watch::Receiver<bool>,
) {
    let mut pause = FIRST;
    loop {
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            _ = stop.wait_for(|stop| *stop) => return,
        }
        pause = INTERVAL;
        if let Err(error) = archive_once(&database, &log, &archive, &options).await {
            tracing::error!(error = error.message, "could not archive the log");
            pause = RETRY;
        }
    }
}

async fn archive_once(
    database: &Database,
    log: &Arc<LogStore>,
    archive: &Arc<Archive>,
    options: &ArchiveOptions,
) -> Result<()> {
    let until = old_enough(database, options);
    let searched = Arc::clone(log);
    let folded = database.projections().positions();
    let old = blocking(move || old_rows(&searched, until, &folded)).await??;
    if old.iter().all(|(shard, first)| *first <= log.first(*shard)) {
        return Ok(());
    }
    options.place.mark_as_archive(&database.cluster().to_string()).await.map_err(backup_error)?;
    if database.writes_archive() {
        write(database, log, options, &old, until).await?;
    }
    let (log, archive) = (Arc::clone(log), Arc::clone(archive));
    blocking(move || {
        let archived = archive.refresh().map_err(backup_error)?;
        let mut entries = 0;
        for (shard, first) in old {
            let end = match archived.get(shard) {
                Position::START => LogIndex(0),
                position => LogIndex(position.index().0 + 1),
            };
            let before = log.first(shard);
            check_archived(&log, &archive, shard, first.min(end))?;
            log.purge_archived(shard, first.min(end))?;
            entries += log.first(shard).0 - before.0;
        }
        if entries > 0 {
            tracing::info!(entries, "moved log entries to the archive");
        }
        Ok(())
    })
    .await?
}

/// Checks that the archive holds the local entries before `end`, and not those of another history. Comparing the last
/// event entry is enough, because its timestamp identifies the history and a writer never joins two histories.
fn check_archived(log: &LogStore, archive: &Archive, shard: ShardId, end: LogIndex) -> Result<()> {
    for index in (log.first(shard).0..end.0).rev() {
        let range = LogIndex(index)..LogIndex(index + 1);
        let local = log.read(shard, range.clone(), 1)?;
        if local != archive.read(shard, range, 1)? {
            let message = format!(
                "log entry {index} of shard {shard} differs between the database and the archive"
            );
            return Err(backup_error(BackupError::OtherHistory(message)));
        }
        if local.iter().any(|entry| entry.kind == RowKind::Events) {
            break;
        }
    }
    Ok(())
}

/// Checks that the entries that a log has moved to its archive can be read.
pub fn check_readable(log: &LogStore) -> Result<()> {
    for shard in log.shards() {
        // An archive has no gaps, so its last required entry implies the earlier ones.
        if let Some(last) = log.first(shard).0.checked_sub(1) {
            log.read(shard, LogIndex(last)..LogIndex(last + 1), 1)?;
        }
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    crate::state::blocking::blocking(move || Ok(work())).await
}

/// Returns the first entry to keep in each shard. Earlier entries are old enough, have been applied to the projections,
/// and precede every unresolved prepare.
fn old_rows(
    log: &LogStore,
    until: Timestamp,
    folded: &Positions,
) -> Result<Vec<(ShardId, LogIndex)>> {
    let mut old = Vec::new();
    for shard in log.shards() {
        let applied = log.index().applied(shard).map_or(LogIndex(0), |applied| applied.index);
        let open = log.index().prepared(shard)?.into_iter().map(|prepared| prepared.index).min();
        let mut end = applied.min(folded.get(shard).index()).min(open.unwrap_or(applied));
        let mut first = log.first(shard);
        // Binary search works because timestamps ascend, except for a few outcomes, which were written at about the
        // same time as their neighbours.
        while first < end {
            let middle = LogIndex(first.0 + (end.0 - first.0) / 2);
            if time_from(log, shard, middle, end)?.is_none_or(|time| time > until) {
                end = middle;
            } else {
                first = LogIndex(middle.0 + 1);
            }
        }
        old.push((shard, first));
    }
    Ok(old)
}

/// Returns the timestamp of the first event entry in `from..end`.
fn time_from(
    log: &LogStore,
    shard: ShardId,
    from: LogIndex,
    end: LogIndex,
) -> Result<Option<Timestamp>> {
    for index in (from.0..end.0).map(LogIndex) {
        let Some(row) = log.get(shard, index)? else { return Ok(None) };
        if row.kind == RowKind::Events {
            let entry = EntryReader::new(row.payload);
            let entry = entry.map_err(rotabase_engine::db::StoreError::from)?;
            return Ok(Some(entry.timestamp()));
        }
    }
    Ok(None)
}

/// Appends each shard's entries before the index in `old` to the archive.
async fn write(
    database: &Database,
    log: &Arc<LogStore>,
    options: &ArchiveOptions,
    old: &[(ShardId, LogIndex)],
    until: Timestamp,
) -> Result<()> {
    let (name, origins) = (database.cluster().to_string(), database.origins());
    let shards = database.node().shards();
    let opened = BackupWriter::open(options.place.clone(), &name, shards, &origins).await;
    let mut writer = match opened {
        // A continuous backup is writing to this location, and will store the same entries.
        Err(BackupError::Busy(_)) => return Ok(()),
        opened => opened.map_err(backup_error)?,
    };
    let mut complete = until.microseconds();
    for (shard, first) in old.iter().copied() {
        // Also archive the first kept entry if it is applied. The newest entry never leaves the local log, but a
        // restore from the archive needs it too.
        let is_applied = log.index().applied(shard).is_some_and(|applied| applied.index >= first);
        let end = LogIndex(first.0 + u64::from(is_applied));
        let mut next = writer.overlap_start(shard).max(log.first(shard)).min(writer.next(shard));
        while next < end {
            let log = Arc::clone(log);
            let rows = blocking(move || log.read(shard, next..end, READ_BYTES)).await??;
            next = rows.last().map_or(end, |last| LogIndex(last.index.0 + 1));
            writer.push(shard, &rows).await.map_err(backup_error)?;
        }
        let log = Arc::clone(log);
        let omitted = blocking(move || time_from(&log, shard, end, LogIndex(u64::MAX))).await??;
        complete = omitted.map_or(complete, |time| complete.min(time.microseconds() - 1));
    }
    // A backup in the same location may already be complete up to a later time.
    let complete = writer.saved().at.map_or(complete, |end| end.max(complete));
    match writer.save(complete).await {
        Ok(_) | Err(BackupError::Busy(_)) => Ok(()),
        Err(error) => Err(backup_error(error)),
    }
}

/// Returns the time up to which entries may be archived.
fn old_enough(database: &Database, options: &ArchiveOptions) -> Timestamp {
    let keep = i64::try_from(options.keep.as_micros()).unwrap_or(i64::MAX);
    let now = database.shared().config.clock.now_microseconds();
    Timestamp::from_microseconds(now.saturating_sub(keep))
}
