//! The event stream: `COPY (SUBSCRIBE TO events …) TO STDOUT` sends stored events, then live ones, until the client
//! stops it.
//!
//! The feed is read only as fast as the client consumes rows. However slow the client is, a subscription buffers one
//! read of the feed ([`FEED_READ_BYTES_MAX`](rotabase_engine::feed::FEED_READ_BYTES_MAX)) and the rows of
//! [`ROWS_AT_ONCE`] events. Writers never wait for it.
//!
//! A heartbeat is a row that carries a position. All events up to that position have been sent, so a subscription that
//! resumes after it misses nothing. A heartbeat is sent when the subscription has caught up and no event has arrived
//! for [`CAUGHT_UP_PAUSE`], and after every [`HEARTBEAT_INTERVAL`] without a row, unless the node is
//! [cut off](super::cut_off).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Clock;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::{Batch, ExecContext};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyFormat, CopyTo, Subscribe};
use rotabase_queries::subscription::EventRows;
use rotabase_raft::Subscription;
use tokio::time::Instant;

use super::cut_off::{CutOffTimer, RECHECK_INTERVAL};
use super::start::{RequiredSelect, resume_token};
use crate::state::blocking::blocking;
use crate::state::node::Database;
use crate::state::node::copy_progress::Entry;
use crate::state::session::api::{CopyOut, CopyRows, CopySource, CopyStep, Execution};
use crate::state::session::running;
use crate::statement::copy::formats::encoder::Encoder;
use crate::statement::read::exec_context;
use crate::transaction::StatementContext;

/// The maximum time that a subscriber waits for a row.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// The idle time after which a subscription that has caught up reports its new position.
pub(super) const CAUGHT_UP_PAUSE: Duration = Duration::from_millis(20);

/// The number of events that are filtered and encoded in one step.
const ROWS_AT_ONCE: usize = 256;

/// Starts an event subscription, after checking the SELECT privilege on `events`.
pub(crate) async fn copy_subscription(
    context: &mut StatementContext,
    copy: &CopyTo,
    subscribe: &Subscribe,
    statement: running::StatementGuard,
) -> Result<Execution> {
    let privilege = RequiredSelect::new(context, "events")?;
    // Delivery is at least once, so the ranges in a token of the leg feed can be sent again.
    let after = resume_token(context, subscribe.after.as_deref(), &statement).await?.prefix;
    let exec = exec_context(context, &statement, Vec::new())?;
    // Use an empty snapshot, because a real one would stay pinned for the life of the subscription.
    let exec = ExecContext { snapshot: Snapshot::empty(), ..exec };
    let (condition, from) = (subscribe.predicate.clone(), after.clone());
    let rows = blocking(move || EventRows::new(condition.as_ref(), from, &exec)).await?;
    let shared = context.database.shared();
    let pid = context.settings.shared().backend_pid;
    let columns = Arc::clone(&subscribe.columns);
    let (binary, width) = (copy.options.format == CopyFormat::Binary, columns.len());
    let source = EventStream {
        subscription: context.database.subscribe(&after),
        waiting: VecDeque::new(),
        from: 0,
        rows: Arc::new(rows),
        encoder: Some(Encoder::new(copy.options.clone(), columns, context.settings.shared())),
        entry: shared.copies.begin(pid, "events", "COPY TO"),
        count: 0,
        clock: Arc::clone(&shared.config.clock),
        database: context.database.clone(),
        privilege,
        begun: false,
        heartbeat_at: Instant::now(),
        reported: None,
        cut_off: CutOffTimer::default(),
        statement,
    };
    Ok(Execution::CopyOut(CopyOut { binary, columns: width, source: Box::new(source) }))
}

/// The state of one event subscription.
struct EventStream {
    subscription: Subscription,
    /// Entries from the last read of the feed that have not been encoded yet.
    waiting: VecDeque<CommittedEntry>,
    /// The index of the next event in the first entry of `waiting`.
    from: usize,
    rows: Arc<EventRows>,
    /// `None` only while a worker thread is encoding rows.
    encoder: Option<Encoder>,
    entry: Arc<Entry>,
    count: u64,
    clock: Arc<dyn Clock>,
    /// Records the positions sent to the client, so that all sessions of the node see at least those events.
    database: Database,
    privilege: RequiredSelect,
    /// Whether the COPY header has been sent.
    begun: bool,
    /// When the next heartbeat is due.
    heartbeat_at: Instant,
    /// The position of the last heartbeat.
    reported: Option<Positions>,
    cut_off: CutOffTimer,
    statement: running::StatementGuard,
}

impl EventStream {
    async fn step(&mut self) -> Result<CopyStep> {
        // Every step returns rows. Restart the interval here, so that the time the client took to consume them does not
        // count as idle time.
        self.heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
        if !self.begun {
            self.begun = true;
            let mut out = CopyRows::default();
            self.encoder()?.header(&mut out)?;
            if !out.ends.is_empty() {
                return Ok(CopyStep::Rows(out));
            }
        }
        loop {
            if self.statement.cancel().check().is_err() {
                return Err(self.statement.stopped());
            }
            self.privilege.check()?;
            if !self.waiting.is_empty() {
                let out = self.events().await?;
                if !out.ends.is_empty() {
                    return Ok(CopyStep::Rows(out));
                }
                continue;
            }
            if Instant::now() >= self.heartbeat_at {
                if self.cut_off.check(&self.database)? {
                    return self.heartbeat().map(CopyStep::Rows);
                }
                self.heartbeat_at = Instant::now() + RECHECK_INTERVAL;
            }
            let Self { subscription, statement, .. } = self;
            let entries = statement.wait(subscription.read()).await?.map_err(failed)?;
            if entries.is_empty() {
                // No heartbeat becomes due while other shards keep delivering events.
                self.cut_off.check(&self.database)?;
                self.wait().await?;
            } else {
                self.waiting = entries.into();
                self.database.shared().record_feed_positions(&self.subscription.positions());
            }
        }
    }

    /// Waits until the feed has new entries or a heartbeat is due.
    async fn wait(&mut self) -> Result<()> {
        let moved = self.reported.as_ref() != Some(&self.subscription.positions());
        let due = if moved {
            self.heartbeat_at.min(Instant::now() + CAUGHT_UP_PAUSE)
        } else {
            self.heartbeat_at
        };
        let Self { subscription, statement, .. } = self;
        match statement.wait(tokio::time::timeout_at(due, subscription.changed())).await? {
            Ok(changed) => changed.map_err(failed),
            Err(_) => {
                self.heartbeat_at = due;
                Ok(())
            }
        }
    }

    /// Filters and encodes up to [`ROWS_AT_ONCE`] buffered events on a worker thread.
    async fn events(&mut self) -> Result<CopyRows> {
        let mut encoder = self.encoder.take().ok_or_else(lost)?;
        let mut waiting = std::mem::take(&mut self.waiting);
        let mut out = CopyRows::default();
        let (rows, mut from) = (Arc::clone(&self.rows), self.from);
        let feed = self.database.node().feed();
        let made = blocking(move || {
            let mut batch = Batch::default();
            let mut left = ROWS_AT_ONCE;
            while let Some(committed) = waiting.front() {
                let timeline = feed.timeline(committed.shard, committed.index).unwrap_or_default();
                let next = rows.append(committed, timeline, from, left, &mut batch)?;
                left -= (next.unwrap_or(committed.entry.events.len()) - from).min(left);
                match next {
                    Some(next) => {
                        from = next;
                        break;
                    }
                    None => {
                        from = 0;
                        waiting.pop_front();
                    }
                }
            }
            encoder.rows(&batch, &mut out)?;
            Ok((encoder, waiting, from, out))
        });
        let (encoder, waiting, from, out) =
            made.await.map_err(|error| self.statement.explain(error))?;
        (self.encoder, self.waiting, self.from) = (Some(encoder), waiting, from);
        self.count += u64::try_from(out.ends.len()).unwrap_or(u64::MAX);
        self.entry.rows(self.count);
        Ok(out)
    }

    /// Encodes a heartbeat with the current position. Must be called only when no events are buffered.
    fn heartbeat(&mut self) -> Result<CopyRows> {
        let positions = self.subscription.positions();
        let mut batch = Batch::default();
        let public = self.database.public_positions(&positions);
        self.rows.append_heartbeat(&public, self.clock.now_microseconds(), &mut batch);
        let mut out = CopyRows::default();
        self.encoder()?.rows(&batch, &mut out)?;
        self.reported = Some(positions);
        Ok(out)
    }

    fn encoder(&mut self) -> Result<&mut Encoder> {
        self.encoder.as_mut().ok_or_else(lost)
    }
}

/// Converts a feed error, which means that the log is corrupt, its archive is unavailable, or the node has shut down.
pub(super) fn failed(error: StoreError) -> SqlError {
    match error {
        error if error.is_archive_unavailable() => {
            error!(ADMIN_SHUTDOWN, "the log feed was closed: {error}")
        }
        StoreError::Io(_) => error!(ADMIN_SHUTDOWN, "the log feed was closed"),
        error => error.into(),
    }
}

pub(super) fn lost() -> SqlError {
    SqlError::internal("the subscription's row stream was dropped")
}

impl CopySource for EventStream {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }
}
