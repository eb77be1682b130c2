//! Backs up a running database by streaming the log from a node, as a read replica does.

use std::time::Duration;

use rotabase_backup::{BackupError, BackupState, BackupWriter, Location, Reread};
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, error};
use tokio::time::Instant;

use super::error::backup_error;
use super::repeated_versions::damage_warning;
use super::source::Source;
use crate::node::freshness::Proof;
use crate::node::replica::{BACKED_UP, Hello, INSTANT_BARRIER, Message, Upstream, UpstreamError};
use crate::node::roles::check_version;
use crate::statement::utility::settings::DAMAGED_AGGREGATES;

/// The interval at which a continuous backup saves new entries, and notifies the node.
pub const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// The interval at which an idle backup saves its end time. In a versioned bucket, each save leaves a version behind.
const IDLE_SAVE_INTERVAL: Duration = Duration::from_secs(60);

/// How long an idle backup may take to save its end time when its stream ends.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval at which a continuous backup reports its progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);

/// The timeout after which a silent connection is dropped. An idle node still sends heartbeats.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval at which a continuous backup checks the names and sizes of its files.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The interval at which a continuous backup rereads a share of its files.
const REREAD_INTERVAL: Duration = Duration::from_secs(3600);

/// Between two heartbeats, a backup keeps one version of large roles and views for each period of this length.
const CATALOG_MICROSECONDS: i64 = 100_000;

/// The size up to which every version of the roles and views is kept.
const SMALL_CATALOG_BYTES: usize = 64 << 10;

/// How long an up-to-date node may take to send the newest entries of the backup. A node that does not send them has
/// lost them.
const OVERLAP_TIMEOUT: Duration = Duration::from_secs(5);

/// The delay before the first retry. It doubles with each consecutive failure.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);

/// The longest delay between retries.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(15);

/// The maximum number of consecutive retries after a replaced manifest or a damaged file. A retry continues after a
/// concurrent writer, or repairs the file.
const CONFLICT_RETRIES_MAX: u32 = 4;

/// The state of a backup run that outlasts a connection.
#[derive(Default)]
struct Run {
    /// The cluster ID of the first node that responded.
    cluster: Option<String>,
    writer: Option<BackupWriter>,
    /// The time up to which an idle backup is complete, unless it is saved. It is unset before the writer changes a
    /// file, because a stop can interrupt that and leave the writer unusable.
    unsaved_end: Option<i64>,
    /// The files that the next writer rereads.
    reread: Reread,
    /// The time at which a writer last reread files.
    reread_at: Option<Instant>,
    /// The times of the last check of all files, and of the last report.
    checked_at: Option<Instant>,
    reported_at: Option<Instant>,
    /// The failures since the last save.
    failures: u32,
    /// The part of `failures` that another writer may have caused.
    conflicts: u32,
}

/// The reason why streaming ended.
#[derive(Debug, thiserror::Error)]
enum StreamError {
    /// The node or the connection to it failed.
    #[error("could not stream the log from the node: {0}")]
    Source(#[from] UpstreamError),
    /// Reading or writing the backup failed.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// A permanent error, which is not retried.
    #[error(transparent)]
    Other(SqlError),
}

impl From<StreamError> for SqlError {
    fn from(ended: StreamError) -> Self {
        match ended {
            StreamError::Source(ref error) => {
                error.refusal("back up").unwrap_or_else(|| error!(CANNOT_CONNECT_NOW, "{ended}"))
            }
            StreamError::Backup(error @ BackupError::Foreign { .. }) => {
                backup_error(error).with_hint("Use a separate backup location for each database.")
            }
            StreamError::Backup(error @ BackupError::OtherHistory(_)) => backup_error(error)
                .with_hint(
                    "If the database was restored from a disk snapshot, \
                     back it up to a new location.",
                ),
            StreamError::Backup(error @ BackupError::Busy(_)) => backup_error(error)
                .with_hint("Retry. To verify a continuous backup, use --verify without --from."),
            StreamError::Backup(error) => backup_error(error),
            StreamError::Other(error) => error,
        }
    }
}

/// Appends the entries that the backup lacks, and replaces its damaged files. `reread` selects the files to verify first.
pub async fn take(
    source: &Source,
    place: &Location,
    reread: Reread,
    report: impl FnMut(&BackupState),
) -> Result<()> {
    take_with_retries(source, place, &mut Run { reread, ..Run::default() }, false, report).await
}

/// Like [`take`], but runs until `stop` completes, and retries for as long as the node or the storage is unavailable.
pub async fn take_continuously(
    source: &Source,
    place: &Location,
    reread: Reread,
    report: impl FnMut(&BackupState),
    stop: impl Future,
) -> Result<()> {
    let mut run = Run { reread, ..Run::default() };
    tokio::select! {
        taken = take_with_retries(source, place, &mut run, true, report) => return taken,
        _ = stop => {}
    }

    run.save_end().await;
    Ok(())
}

async fn take_with_retries(
    source: &Source,
    place: &Location,
    run: &mut Run,
    follows: bool,
    mut report: impl FnMut(&BackupState),
) -> Result<()> {
    loop {
        let ended = match follow_any_host(source, place, run, follows, &mut report).await {
            Ok(()) if follows => {
                run.save_end().await;
                (run.writer, run.reread) = (None, Reread::Share);
                continue;
            }
            Ok(()) => return Ok(()),
            Err(ended) => ended,
        };

        let damage = run.writer.as_ref().and_then(BackupWriter::damage).map(ToString::to_string);
        let is_retried = run.prepare_retry(&ended, follows);
        let error = damage.into_iter().fold(ended.into(), unrepaired);
        run.save_end().await;
        if !is_retried {
            return Err(error);
        }

        let factor = 2_u32.saturating_pow(run.failures);
        let delay = RETRY_DELAY_MIN.saturating_mul(factor).min(RETRY_DELAY_MAX);
        run.failures = run.failures.saturating_add(1);
        tracing::warn!(
            error = error.message,
            detail = error.detail,
            ?delay,
            "backup failed; retrying"
        );
        tokio::time::sleep(delay).await;
    }
}

/// Logs a warning if a writer starts from nothing, because an unmounted directory looks like a new one.
pub(super) fn warn_if_new(writer: &BackupWriter, kind: &str, place: &Location) {
    if writer.is_new() {
        tracing::warn!(
            "starting a new {kind} in \"{}\"; if that location should already hold one of this \
             database, check its name and that it is mounted",
            place.name()
        );
    }
}

/// Describes a failure during the repair of the file that `damage` names.
fn unrepaired(cause: SqlError, damage: String) -> SqlError {
    error!(DATA_CORRUPTED, "could not repair the backup, whose {damage}")
        .with_detail(cause.message)
        .with_hint(
            "Retry, put the file back, or back up to a new location. `rotabase restore --salvage` \
         restores the newest intact point.",
        )
}

impl Run {
    /// Opens a writer unless there is one.
    async fn open_writer(
        &mut self,
        place: &Location,
        hello: &Hello,
        follows: bool,
    ) -> Result<(), StreamError> {
        if self.writer.is_some() {
            return Ok(());
        }

        let Hello { cluster, shards, origins, .. } = hello;
        let writer =
            BackupWriter::open_and_reread(place.clone(), cluster, *shards, origins, self.reread)
                .await?;
        if self.reread != Reread::Nothing {
            self.reread_at = Some(Instant::now());
        }
        if writer.damage().is_none() {
            // A retry after a conflict need not read the files again.
            self.reread = Reread::Nothing;
        }

        if writer.is_unconditional() {
            let problem = format!("\"{}\" lacks conditional writes", place.name());
            if follows {
                let error = error!(FEATURE_NOT_SUPPORTED, "cannot back up continuously: {problem}")
                    .with_detail("Merging files is unsafe without them.")
                    .with_hint("Schedule single runs, or use a store that enforces If-Match.");
                return Err(StreamError::Other(error));
            }
            tracing::warn!("{problem}, so no file is merged or deleted; avoid overlapping runs");
        }

        if let Some(stored) = writer.catalog() {
            check_version(stored.as_bytes(), "the backup").map_err(StreamError::Other)?;
        }
        warn_if_new(&writer, "backup", place);
        self.writer = Some(writer);
        Ok(())
    }

    /// Saves the end time of an idle backup. A failure loses no entry, so it is only logged.
    async fn save_end(&mut self) {
        let (Some(at), Some(writer)) = (self.unsaved_end.take(), &mut self.writer) else { return };
        let error = match tokio::time::timeout(LAST_SAVE_TIMEOUT, writer.save(at)).await {
            Ok(Ok(_)) => return,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };

        self.writer = None;
        tracing::warn!(error, "could not save the end time of the idle backup");
    }

    /// Returns whether to retry after a failure.
    fn prepare_retry(&mut self, ended: &StreamError, follows: bool) -> bool {
        if matches!(ended, StreamError::Backup(_)) {
            // Discard the writer. After a failed write, only the stored manifest shows which data was saved.
            self.writer = None;
        }
        if matches!(ended, StreamError::Backup(BackupError::Corrupt(_))) {
            self.reread = Reread::All;
        }

        match ended {
            StreamError::Source(error) => {
                follows && (self.cluster.is_some() || !is_misconfigured(error))
            }
            StreamError::Backup(BackupError::Storage { .. } | BackupError::Busy(_)) if follows => {
                true
            }
            StreamError::Backup(
                BackupError::Busy(_) | BackupError::Missing(_) | BackupError::Corrupt(_),
            ) => {
                self.conflicts += 1;
                self.conflicts <= CONFLICT_RETRIES_MAX
            }
            StreamError::Backup(_) | StreamError::Other(_) => false,
        }
    }
}

/// Whether a certificate file is unusable, or the node rejected the role, its privileges or the database name, or is
/// a write node, or runs an older release.
fn is_misconfigured(error: &UpstreamError) -> bool {
    match error {
        UpstreamError::Secure(_) | UpstreamError::OlderRelease => true,
        UpstreamError::Protocol(error) => error.code().is_some_and(|state| {
            ["0A", "28", "3D", "42"].iter().any(|class| state.code().starts_with(class))
        }),
        _ => false,
    }
}

fn database_changed() -> StreamError {
    let error = error!(CANNOT_CONNECT_NOW, "the node now belongs to another database");
    StreamError::Other(error.with_hint("Start the backup again to back up the new database."))
}

/// Streams from the host that the client selects, and after a failure from each host in turn. A host can accept the
/// connection and still be unable to serve the log, such as a write node or a node without a quorum.
async fn follow_any_host(
    source: &Source,
    place: &Location,
    run: &mut Run,
    follows: bool,
    report: &mut impl FnMut(&BackupState),
) -> Result<(), StreamError> {
    let mut failure = match follow(source, place, run, follows, report).await {
        Err(StreamError::Source(error)) => error,
        ended => return ended,
    };
    let mut latest = failure.to_string();
    for host in source.single_hosts() {
        tracing::warn!(error = latest, "could not stream the log; trying the next host");
        let error = match follow(&host, place, run, follows, report).await {
            Err(StreamError::Source(error)) => error,
            ended => return ended,
        };
        latest = error.to_string();
        if relevance(&error) > relevance(&failure) {
            failure = error;
        }
    }
    Err(failure.into())
}

/// Ranks the errors of several hosts. A temporary one ranks highest, because a retry may succeed on that host.
fn relevance(error: &UpstreamError) -> (bool, bool) {
    (!is_misconfigured(error), error.write_node_refusal("back up").is_none())
}

/// Returns the number of the interval of [`CATALOG_MICROSECONDS`] that contains a time.
fn catalog_interval(at: i64) -> i64 {
    at / CATALOG_MICROSECONDS
}

/// Returns whether `interval` has passed since `last`, or `last` is unset.
fn is_due(last: Option<Instant>, interval: Duration) -> bool {
    last.is_none_or(|last| last.elapsed() >= interval)
}

/// Streams until a single run has finished, or a continuous one is due to reread files.
async fn follow(
    source: &Source,
    place: &Location,
    run: &mut Run,
    follows: bool,
    report: &mut impl FnMut(&BackupState),
) -> Result<(), StreamError> {
    let hello = read_hello(source).await?;
    if *run.cluster.get_or_insert_with(|| hello.cluster.clone()) != hello.cluster {
        return Err(database_changed());
    }
    run.open_writer(place, &hello, follows).await?;
    let writer = run.writer.as_mut().expect("the writer was just opened");

    let (upstream, asking) = (source.connect().await?, source.connect().await?);
    let mut messages = upstream.entries(&writer.resume()).await?;
    let (mut saved_at, mut notified_at, mut has_catalog) = (None, None, false);
    let (mut catalog, connected_at) = (None, Instant::now());
    // A time and the positions committed by then. The backup is complete up to that time once it covers the positions.
    let mut wanted: Option<(i64, Positions)> = None;
    loop {
        for message in messages.next(IDLE_TIMEOUT).await? {
            if let Message::Catalog(text, _) = &message {
                check_version(text, "the node").map_err(StreamError::Other)?;
            }
            match message {
                Message::Row(shard, row) => {
                    // The stream may end before the next save, and the idle time must stay restorable.
                    if let Some(at) = run.unsaved_end.take() {
                        writer.save(at).await?;
                    }
                    writer.push(shard, &[row]).await?;
                }
                // The first version goes into the first file, so that an unfinished backup has it too.
                Message::Catalog(text, at) if !has_catalog => {
                    has_catalog = true;
                    writer.push_catalog(at, &String::from_utf8_lossy(&text));
                }
                Message::Catalog(text, at) => {
                    if let Some((earlier, since)) = catalog.replace((text, at))
                        && (earlier.len() <= SMALL_CATALOG_BYTES
                            || catalog_interval(at) != catalog_interval(since))
                    {
                        writer.push_catalog_change(since, &String::from_utf8_lossy(&earlier));
                    }
                }
                Message::Hello(now) if now.cluster != hello.cluster => {
                    return Err(database_changed());
                }
                Message::Hello(_) => {}
                Message::Heartbeat(Proof { at, positions: sent, .. }) => {
                    if let Some((text, since)) = catalog.take() {
                        writer.push_catalog_change(since, &String::from_utf8_lossy(&text));
                    }
                    if !is_due(notified_at, FOLLOW_INTERVAL) {
                        continue;
                    }
                    let (at, positions) = match wanted.take() {
                        Some(wanted) => wanted,
                        None => (at, asking.show(INSTANT_BARRIER).await?),
                    };
                    let overlap = writer.check_overlap();
                    if overlap.is_err()
                        && sent.covers(&positions)
                        && connected_at.elapsed() >= OVERLAP_TIMEOUT
                    {
                        return overlap.map_err(StreamError::from);
                    }
                    if overlap.is_err() || !writer.positions().covers(&positions) {
                        wanted = Some((at, positions));
                        continue;
                    }

                    if writer.has_changes() || is_due(saved_at, IDLE_SAVE_INTERVAL) {
                        run.unsaved_end = None;
                        writer.save(at).await?;
                        saved_at = Some(Instant::now());
                    } else {
                        run.unsaved_end = Some(at);
                    }
                    if is_due(run.checked_at, CHECK_INTERVAL) {
                        writer.check_files().await?;
                        run.checked_at = Some(Instant::now());
                    }
                    (run.failures, run.conflicts, run.reread) = (0, 0, Reread::Nothing);

                    // Notify the node, which reports the backup to monitoring. A failure does not affect the backup.
                    let _ = asking.show::<Positions>(BACKED_UP).await;
                    notified_at = Some(Instant::now());
                    if is_due(run.reported_at, REPORT_INTERVAL) {
                        run.reported_at = notified_at;
                        report(&writer.saved());
                        warn_of_damaged_aggregates(&asking).await;
                    }
                    if !follows || is_due(run.reread_at, REREAD_INTERVAL) {
                        return Ok(());
                    }
                }
            }
        }
    }
}

/// Logs a warning if the node's log repeats or skips a version.
async fn warn_of_damaged_aggregates(node: &Upstream) {
    if let Some(warning) = node.show(DAMAGED_AGGREGATES).await.ok().and_then(damage_warning) {
        tracing::warn!("{warning}");
    }
}

/// Connects to the node and returns its `Hello` message.
async fn read_hello(source: &Source) -> Result<Hello, UpstreamError> {
    let upstream = source.connect().await?;
    upstream.entries(&Positions::default()).await?.hello().await
}
