//! Backs up a running database by streaming the log from a node, as a read replica does.

use std::time::Duration;

use rotabase_backup::{BackupError, BackupState, BackupWriter, Location};
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use tokio::time::Instant;

use super::error::backup_error;
use super::source::Source;
use crate::state::node::freshness::Proof;
use crate::state::replica::{BACKED_UP, Hello, INSTANT_BARRIER, Message, UpstreamError};

/// The interval at which a continuous backup saves new entries.
pub const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// The interval at which a continuous backup reports its progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);

/// The timeout after which a silent connection is dropped. An idle node still sends heartbeats.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Between two heartbeats, a backup keeps one version of the roles and views for each period of this length.
const CATALOG_MICROSECONDS: i64 = 100_000;

/// How long an up-to-date node may take to send the newest entries of the backup. A node that does not send them has
/// lost them.
const OVERLAP_TIMEOUT: Duration = Duration::from_secs(5);

/// The delay before the first retry. It doubles with each consecutive failure.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);

/// The longest delay between retries.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(15);

/// The maximum number of consecutive retries after a replaced manifest or a missing file. These failures are temporary
/// only if a concurrent writer caused them.
const CONFLICT_RETRIES_MAX: u32 = 4;

/// The state of a backup run that outlasts a connection.
#[derive(Default)]
struct Run {
    /// The cluster ID of the first node that responded.
    cluster: Option<String>,
    writer: Option<BackupWriter>,
    /// The failures since the last save.
    failures: u32,
    /// The part of `failures` that another writer may have caused.
    conflicts: u32,
}

/// The reason why streaming ended.
enum StreamError {
    /// The node or the connection to it failed.
    Source(UpstreamError),
    /// Reading or writing the backup failed.
    Backup(BackupError),
    /// A permanent error, which is not retried.
    Other(SqlError),
}

impl From<UpstreamError> for StreamError {
    fn from(error: UpstreamError) -> Self {
        Self::Source(error)
    }
}

impl From<BackupError> for StreamError {
    fn from(error: BackupError) -> Self {
        Self::Backup(error)
    }
}

impl From<StreamError> for SqlError {
    fn from(ended: StreamError) -> Self {
        match ended {
            StreamError::Source(error) => {
                if let Some(refusal) = error.write_node_refusal("back up") {
                    return refusal;
                }
                let message = format!("could not stream the log from the node: {error}");
                Self::new(SqlState::CANNOT_CONNECT_NOW, message)
            }
            StreamError::Backup(error @ BackupError::Foreign { .. }) => {
                backup_error(error).with_hint("Use a separate backup location for each database.")
            }
            StreamError::Backup(error @ BackupError::OtherHistory(_)) => backup_error(error)
                .with_hint(
                    "If the database was restored from a disk snapshot, \
                     back it up to a new location.",
                ),
            StreamError::Backup(error) => backup_error(error),
            StreamError::Other(error) => error,
        }
    }
}

/// Appends the entries that the backup lacks. With `follows`, runs continuously and retries for as long as the node or
/// the storage is unavailable.
pub async fn take(
    source: &Source,
    place: &Location,
    follows: bool,
    mut report: impl FnMut(&BackupState),
) -> Result<()> {
    let mut run = Run::default();
    loop {
        let Err(ended) = follow_any_host(source, place, &mut run, follows, &mut report).await
        else {
            return Ok(());
        };
        if !run.prepare_retry(&ended, follows) {
            return Err(ended.into());
        }
        let factor = 2_u32.saturating_pow(run.failures);
        let delay = RETRY_DELAY_MIN.saturating_mul(factor).min(RETRY_DELAY_MAX);
        run.failures = run.failures.saturating_add(1);
        tracing::warn!(error = SqlError::from(ended).message, ?delay, "backup failed; retrying");
        tokio::time::sleep(delay).await;
    }
}

impl Run {
    /// Returns whether to retry after a failure.
    fn prepare_retry(&mut self, ended: &StreamError, follows: bool) -> bool {
        if matches!(ended, StreamError::Backup(_)) {
            // Discard the writer. After a failed write, only the stored manifest shows which data was saved.
            self.writer = None;
        }
        match ended {
            StreamError::Source(error) => {
                follows && (self.cluster.is_some() || !is_misconfigured(error))
            }
            StreamError::Backup(BackupError::Storage { .. } | BackupError::Busy(_)) if follows => {
                true
            }
            // Another writer has replaced the manifest, or has merged a file.
            StreamError::Backup(BackupError::Busy(_) | BackupError::Missing(_)) => {
                self.conflicts += 1;
                self.conflicts <= CONFLICT_RETRIES_MAX
            }
            StreamError::Backup(_) | StreamError::Other(_) => false,
        }
    }
}

/// Whether a certificate file is unusable, or the node rejected the role, its privileges or the database name, or is
/// a write node.
fn is_misconfigured(error: &UpstreamError) -> bool {
    match error {
        UpstreamError::Secure(_) => true,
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
) -> std::result::Result<(), StreamError> {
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

async fn follow(
    source: &Source,
    place: &Location,
    run: &mut Run,
    follows: bool,
    report: &mut impl FnMut(&BackupState),
) -> std::result::Result<(), StreamError> {
    let hello = read_hello(source).await?;
    if *run.cluster.get_or_insert_with(|| hello.cluster.clone()) != hello.cluster {
        return Err(database_changed());
    }
    let writer = match &mut run.writer {
        Some(writer) => writer,
        none => none.insert(
            BackupWriter::open(place.clone(), &hello.cluster, hello.shards, &hello.origins).await?,
        ),
    };
    let (upstream, asking) = (source.connect().await?, source.connect().await?);
    let mut messages = upstream.entries(&writer.resume()).await?;
    let (mut saved_at, mut reported_at) = (None::<Instant>, None::<Instant>);
    let (mut catalog, connected_at) = (None, Instant::now());
    // A time and the positions committed by then. The backup is complete up to that time once it covers the positions.
    let mut wanted: Option<(i64, Positions)> = None;
    loop {
        for message in messages.next(IDLE_TIMEOUT).await? {
            match message {
                Message::Row(shard, row) => writer.push(shard, &[row]).await?,
                Message::Catalog(text, at) => {
                    if let Some((earlier, Some(since))) = catalog.replace((text, at))
                        && at.is_some_and(|at| catalog_interval(at) != catalog_interval(since))
                    {
                        writer.push_catalog(since, &String::from_utf8_lossy(&earlier));
                    }
                }
                Message::Hello(now) if now.cluster != hello.cluster => {
                    return Err(database_changed());
                }
                Message::Hello(_) => {}
                Message::Heartbeat(Proof { at, positions: sent, .. }) => {
                    if let Some((text, since)) = catalog.take() {
                        writer.push_catalog(since.unwrap_or(at), &String::from_utf8_lossy(&text));
                    }
                    if saved_at.is_some_and(|saved| saved.elapsed() < FOLLOW_INTERVAL) {
                        continue;
                    }
                    let (at, positions) = match wanted.take() {
                        Some(wanted) => wanted,
                        None => (at, asking.barrier(INSTANT_BARRIER).await?),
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
                    let saved = writer.save(at).await?;
                    (run.failures, run.conflicts) = (0, 0);
                    // Notify the node, which reports the backup to monitoring. Older versions reject this request.
                    let _ = asking.barrier(BACKED_UP).await;
                    saved_at = Some(Instant::now());
                    if reported_at.is_none_or(|reported| reported.elapsed() >= REPORT_INTERVAL) {
                        reported_at = saved_at;
                        report(&saved);
                    }
                    if !follows {
                        return Ok(());
                    }
                }
            }
        }
    }
}

/// Connects to the node and returns its `Hello` message.
async fn read_hello(source: &Source) -> std::result::Result<Hello, UpstreamError> {
    let upstream = source.connect().await?;
    let mut messages = upstream.entries(&Positions::default()).await?;
    match messages.next(IDLE_TIMEOUT).await?.into_iter().next() {
        Some(Message::Hello(hello)) => Ok(hello),
        _ => Err(UpstreamError::Malformed("hello")),
    }
}
