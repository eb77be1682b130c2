//! Log archiving. Moves entries older than `log_keep` to the archive, from which they are then read on demand.
//!
//! In a cluster, the connected full node with the lowest number writes the archive. Every full node deletes its local
//! entries once it has read them back from the archive. Write nodes keep their whole shards.
//!
//! Each shard's last old entry with events is archived, but also stays local. Replicas and backups compare histories from
//! their last entry with events, so they resume without the archive unless they are more than `log_keep` behind.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_backup::{
    Archive, BackupError, BackupWriter, Reread, had_conditional_writes, has_conditional_writes,
};
use rotabase_engine::entry::EntryReader;
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogStore, RowKind};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use tokio::sync::watch;

use super::error::backup_error;
use super::run::warn_if_new;
use crate::node::Database;
use crate::node::archive_options::ArchiveOptions;
use crate::node::blocking::blocking;
use crate::node::files::check_archive_is_set;
use crate::node::replica::seeding;
use crate::node::roles::{self, Objects};

/// The interval between archiving runs.
const INTERVAL: Duration = Duration::from_secs(600);

/// The delay before a failed run is repeated.
const RETRY: Duration = Duration::from_secs(60);

/// The delay before the first archiving run.
const FIRST: Duration = Duration::from_secs(5);

/// The number of bytes to read from the log at a time.
pub(super) const READ_BYTES: usize = 4 << 20;

/// The name of the log's metadata record with the cluster ID of the backup from which the log was restored.
pub(super) const RESTORED_FROM: &str = "restored";

/// Attaches the configured archive to a log. Fails if the log has archived entries and no archive is configured.
pub fn attach(log: &LogStore, options: Option<&ArchiveOptions>) -> Result<Option<Arc<Archive>>> {
    check_archive_is_set(log, options)?;
    let Some(options) = options else { return Ok(None) };

    // A restore copies the whole log, so only the databases since then can have archived a part of this one.
    let restored_from = log.meta(ShardId(0), RESTORED_FROM)?.unwrap_or_default();
    let databases = std::iter::once(log.identity().cluster).chain(rotabase_raft::origins(log)?);
    let databases =
        databases.map(|it| it.to_string()).take_while(|it| *it != restored_from).collect();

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
    if options.keep == Duration::MAX {
        // The archive is attached only for reading.
        return;
    }

    let failures = &database.shared().monitoring.archive_failures;
    let (mut pause, mut archived_revision, mut is_probed) = (FIRST, None, false);
    loop {
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            _ = stop.wait_for(|stop| *stop) => return,
        }
        pause = INTERVAL;

        // The first upload can be `log_keep` away, so a wrong location must be reported before it.
        let probed = tokio::select! {
            probed = probe(&database, &options), if !is_probed => probed,
            _ = stop.wait_for(|stop| *stop), if !is_probed => return,
            else => Ok(()),
        };
        is_probed = probed.is_ok();

        let revision = database.writes_archive().then_some(database.catalog_revision());
        let archiving = async {
            probed?;
            archive_once(&database, &log, &archive, &options, revision != archived_revision).await
        };
        match archiving.await {
            Ok(()) => {
                archived_revision = revision;
                failures.store(0, Ordering::Relaxed);
            }
            Err(error) => {
                failures.fetch_add(1, Ordering::Relaxed);
                tracing::error!(error = error.message, "could not archive the log");
                pause = RETRY;
            }
        }
    }
}

async fn archive_once(
    database: &Database,
    log: &Arc<LogStore>,
    archive: &Arc<Archive>,
    options: &ArchiveOptions,
    has_new_catalog: bool,
) -> Result<()> {
    let until = old_enough(database, options);
    let searched = Arc::clone(log);
    let folded = database.projections().positions();
    let old = blocking(move || old_rows(&searched, until, &folded)).await?;
    let has_old = old.iter().any(|(shard, first)| *first > log.first(*shard));
    if !(has_old || (has_new_catalog && has_own_archive(log, archive).await?)) {
        return Ok(());
    }

    check_location(database, options).await?;
    let name = database.cluster().to_string();
    options.place.mark_as_archive(&name).await.map_err(backup_error)?;

    let move_entries = |reread| {
        let (log, archive, old) = (Arc::clone(log), Arc::clone(archive), old.clone());
        async move {
            if database.writes_archive() {
                write(database, &log, options, &old, until, reread).await?;
            }
            blocking(move || purge(&log, &archive, &old)).await
        }
    };
    match move_entries(Reread::Nothing).await {
        // The writer finds the corrupt file, and replaces it with the local entries.
        Err(error) if error.state == SqlState::DATA_CORRUPTED && database.writes_archive() => {
            move_entries(Reread::All).await
        }
        moved => moved,
    }
}

/// Fails if this node could not use the archive, even if it has no entries to move yet.
async fn probe(database: &Database, options: &ArchiveOptions) -> Result<()> {
    if database.writes_archive() {
        let place = options.place.clone();
        blocking(move || place.check_directory_is_writable().map_err(backup_error)).await?;
    }
    check_location(database, options).await
}

/// Fails if the archive's store is unreachable or lacks conditional writes.
async fn check_location(database: &Database, options: &ArchiveOptions) -> Result<()> {
    let is_conditional = if database.writes_archive() {
        has_conditional_writes(&options.place).await
    } else {
        had_conditional_writes(&options.place, &database.cluster().to_string()).await
    };
    if !is_conditional.map_err(backup_error)? {
        return Err(error!(
            FEATURE_NOT_SUPPORTED,
            "\"{}\" lacks conditional writes, so the node keeps its log entries; move the archive \
             to a store that enforces If-Match",
            options.place.name()
        ));
    }
    Ok(())
}

/// Returns whether the log has moved entries to the archive under its current cluster ID.
async fn has_own_archive(log: &LogStore, archive: &Arc<Archive>) -> Result<bool> {
    if !log.has_archived() {
        return Ok(false);
    }
    let archive = Arc::clone(archive);
    Ok(blocking(move || archive.refresh().map_err(backup_error)).await? != Positions::default())
}

/// Deletes the local entries before the indexes in `old`, as far as the archive has them.
fn purge(log: &LogStore, archive: &Archive, old: &[(ShardId, LogIndex)]) -> Result<()> {
    let archived = archive.refresh().map_err(backup_error)?;
    let ends = old.iter().map(|&(shard, first)| match archived.get(shard) {
        Position::START => (shard, LogIndex(0)),
        position => (shard, first.min(LogIndex(position.index().0 + 1))),
    });

    // The shards share files, and a repair needs the entries of all of them.
    ends.clone().try_for_each(|(shard, end)| check_archived(log, archive, shard, end))?;

    let mut entries = 0;
    for (shard, end) in ends {
        let before = log.first(shard);
        log.purge_archived(shard, end)?;
        entries += log.first(shard).0 - before.0;
    }
    if entries > 0 {
        tracing::info!(entries, "moved log entries to the archive");
    }
    Ok(())
}

/// Reads the local entries before `end` back from the archive, and compares them.
fn check_archived(log: &LogStore, archive: &Archive, shard: ShardId, end: LogIndex) -> Result<()> {
    let mut next = log.first(shard);
    while next < end {
        let archived = archive.read_back(shard, next).map_err(backup_error)?;
        let archived = archived.iter().filter(|row| (next..end).contains(&row.index));
        let after = LogIndex(archived.clone().next_back().map_or(next, |row| row.index).0 + 1);

        if !log.read(shard, next..after, usize::MAX)?.iter().eq(archived) {
            let message = format!(
                "one of the log entries {} to {} of shard {shard} differs between the database and the archive",
                next.0,
                after.0 - 1
            );
            return Err(backup_error(BackupError::OtherHistory(message)));
        }
        next = after;
    }
    Ok(())
}

/// Reads every entry that a log has moved to its archive.
pub fn check_whole_archive(log: &LogStore) -> Result<()> {
    for shard in log.shards() {
        let (mut next, end) = (LogIndex(0), log.first(shard));
        while next < end {
            let rows = log.read(shard, next..end, READ_BYTES)?;
            next = rows.last().map_or(end, |last| LogIndex(last.index.0 + 1));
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

/// Returns the first entry to keep in each shard, which is its last old entry with events. Earlier entries have been
/// applied to the projections, and precede every unresolved prepare.
fn old_rows(
    log: &LogStore,
    until: Timestamp,
    folded: &Positions,
) -> Result<Vec<(ShardId, LogIndex)>> {
    let mut old = Vec::new();
    for shard in log.shards() {
        let applied = log.index().applied(shard).map_or(LogIndex(0), |applied| applied.index);
        let open = log.index().prepared(shard)?.into_iter().map(|prepared| prepared.index).min();
        let last = applied.min(folded.get(shard).index()).min(open.unwrap_or(applied));
        let mut kept = log.first(shard);
        let (mut first, mut end) = (kept, LogIndex(last.0 + 1));

        // Binary search works because timestamps ascend, except for a few outcomes, which were written at about the
        // same time as their neighbours.
        while first < end {
            let middle = LogIndex(first.0 + (end.0 - first.0) / 2);
            if time_from(log, shard, middle, end)?.is_none_or(|time| time > until) {
                end = middle;
            } else {
                (kept, first) = (middle, LogIndex(middle.0 + 1));
            }
        }
        old.push((shard, kept));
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

/// Appends the roles and views, and each shard's entries before the index in `old`, to the archive.
async fn write(
    database: &Database,
    log: &Arc<LogStore>,
    options: &ArchiveOptions,
    old: &[(ShardId, LogIndex)],
    until: Timestamp,
    reread: Reread,
) -> Result<()> {
    let (name, origins) = (database.cluster().to_string(), database.origins());
    let shards = database.node().shards();
    let opened =
        BackupWriter::open_and_reread(options.place.clone(), &name, shards, &origins, reread).await;
    let mut writer = match opened {
        // A continuous backup is writing to this location, and will store the same entries.
        Err(BackupError::Busy(_)) => return Ok(()),
        opened => opened.map_err(backup_error)?,
    };
    warn_if_new(&writer, "archive", &options.place);
    push_catalog(database, &mut writer)?;

    // An unfinished backup in this location has left the shards at different times, so all of them must catch up.
    let is_unfinished = writer.is_unfinished();
    let mut complete = until.microseconds();
    for (shard, first) in old.iter().copied() {
        // Also archive the first kept entry if it is applied, because a restore from the archive needs it.
        let applied_end = log.index().applied(shard).map_or(0, |applied| applied.index.0 + 1);
        let wanted = if is_unfinished { applied_end } else { first.0 + 1 };
        let end = LogIndex(wanted.max(writer.repair_end(shard).0).min(applied_end));
        let mut next = writer.overlap_start(shard).max(log.first(shard)).min(writer.next(shard));
        while next < end {
            let log = Arc::clone(log);
            let rows = blocking(move || Ok(log.read(shard, next..end, READ_BYTES)?)).await?;
            next = rows.last().map_or(end, |last| LogIndex(last.index.0 + 1));
            writer.push(shard, &rows).await.map_err(backup_error)?;
        }
        let log = Arc::clone(log);
        let omitted = blocking(move || time_from(&log, shard, end, LogIndex(u64::MAX))).await?;
        complete = omitted.map_or(complete, |time| complete.min(time.microseconds() - 1));
    }
    // A backup in the same location may already be complete up to a later time.
    let complete = writer.saved().at.map_or(complete, |end| end.max(complete));
    match writer.save(complete).await {
        Ok(_) | Err(BackupError::Busy(_)) => Ok(()),
        Err(error) => Err(backup_error(error)),
    }
}

/// Adds the node's roles and views, unless another node or a backup has stored later ones.
fn push_catalog(database: &Database, writer: &mut BackupWriter) -> Result<()> {
    if database.awaits_catalog()
        || (database.replica().is_some() && seeding::is_incomplete(database.path()))
    {
        return Err(error!(
            CANNOT_CONNECT_NOW,
            "the node has not received the current roles and views yet"
        ));
    }

    rotabase_raft::offload::run(|| {
        let own = database.shared().objects.current();
        let stored = writer.catalog().map(|text| roles::parse::<Objects>(text.as_bytes()));
        if stored.transpose()?.is_none_or(|stored| stored.revision <= own.revision) {
            let text = serde_json::to_string(&*own);
            let text = text.map_err(|error| SqlError::internal(error.to_string()))?;
            writer.push_catalog(database.node().now_microseconds(), &text);
        }
        Ok(())
    })
}

/// Returns the time up to which entries may be archived.
fn old_enough(database: &Database, options: &ArchiveOptions) -> Timestamp {
    let keep = i64::try_from(options.keep.as_micros()).unwrap_or(i64::MAX);
    let now = database.shared().config.clock.now_microseconds();
    Timestamp::from_microseconds(now.saturating_sub(keep))
}
