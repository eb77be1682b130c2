//! The event stream: `COPY (SUBSCRIBE TO events …) TO STDOUT` sends stored events, then live ones, until the client
//! stops it.
//!
//! The feed is read only as fast as the client consumes rows. However slow the client is, a subscription buffers one
//! read of the feed ([`FEED_READ_BYTES_MAX`](rotabase_engine::feed::FEED_READ_BYTES_MAX)) and one batch of rows.
//! Writers never wait for it.
//!
//! Heartbeats and checkpoints are rows that carry a token. All events that it covers have been sent, so a subscription
//! that resumes after it misses nothing. A heartbeat is sent when the subscription has caught up and no event has arrived
//! for [`CAUGHT_UP_PAUSE`], and after every [`HEARTBEAT_INTERVAL`] without a row, unless the node is
//! [cut off](super::cut_off). Checkpoints divide the events in between.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_engine::db::StoreError;
use rotabase_engine::env::Clock;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Batch;
use rotabase_queries::sql::{CopyFormat, CopyTo, Subscribe};
use rotabase_queries::subscription::{EventRows, applied_events};
use rotabase_raft::Subscription;
use tokio::time::Instant;

use super::cut_off::{CutOffTimer, RECHECK_INTERVAL};
use super::horizon::current_snapshot;
use super::start::{RequiredSelect, condition_context, skipped_events};
use crate::context::api::{CopyOut, CopyRows, CopySource, CopyStep, Execution};
use crate::node::blocking::blocking;
use crate::node::copy_progress::Entry;
use crate::node::{Database, running};
use crate::statement::copy::formats::encoder::Encoder;
use crate::transaction::StatementContext;

/// The maximum time that a subscriber waits for a row.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// The idle time after which a subscription that has caught up reports its new position.
pub(super) const CAUGHT_UP_PAUSE: Duration = Duration::from_millis(20);

/// The time without a token after which a checkpoint follows the next log entry.
const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(100);

/// Starts an event subscription, after checking the SELECT privilege on `events`.
pub(crate) async fn copy_subscription(
    context: &mut StatementContext,
    copy: &CopyTo,
    subscribe: &Subscribe,
    statement: running::StatementGuard,
) -> Result<Execution> {
    let privilege = RequiredSelect::new(context, "events")?;
    let database = context.database.clone();
    let delivered = skipped_events(context, subscribe, &statement).await?;
    let subscription = database.subscribe(delivered.prefixes());
    // A barrier can lack some entries of an acknowledged transaction, but a snapshot has all of them.
    let mut end = None;
    if subscribe.until_current {
        let snapshot = statement.wait(current_snapshot(&database)).await??;
        end = Some(blocking(move || applied_events(&snapshot)).await?.highest());
    }

    let exec = condition_context(context, &statement)?;
    let (feed, condition) = (database.node().feed(), subscribe.predicate.clone());
    let mut rows =
        blocking(move || EventRows::new(feed, delivered, condition.as_ref(), &exec)).await?;

    let (settings, clock) = (context.settings.shared(), &database.shared().config.clock);
    let entry = database.shared().copies.begin(settings.backend_pid, "events", "COPY TO");
    let mut encoder = Encoder::new(copy.options.clone(), Arc::clone(&subscribe.columns), settings);
    let (mut first, mut first_rows) = (Batch::default(), encoder.header()?);
    if subscribe.since.is_some() {
        rows.append_checkpoint(clock.now_microseconds(), &mut first);
        encoder.rows(&first, &mut first_rows)?;
    }

    let source = EventStream {
        subscription,
        producer: Some(Box::new(RowProducer { rows, encoder })),
        queued: (!first_rows.ends.is_empty()).then_some(CopyStep::Rows(first_rows)),
        end,
        entry,
        count: first.rows,
        clock: Arc::clone(clock),
        database,
        privilege,
        heartbeat_at: Instant::now(),
        last_token: Instant::now(),
        reported: None,
        cut_off: CutOffTimer::default(),
        statement,
    };
    let (binary, columns) = (copy.options.format == CopyFormat::Binary, subscribe.columns.len());
    Ok(Execution::CopyOut(CopyOut::new(binary, columns, Box::new(source))))
}

/// The part of a subscription that moves to a worker thread.
struct RowProducer {
    rows: EventRows,
    encoder: Encoder,
}

/// The state of one event subscription.
struct EventStream {
    subscription: Subscription,
    /// `None` only while a worker thread is producing rows.
    producer: Option<Box<RowProducer>>,
    /// The next step, at the start and at the end of the stream.
    queued: Option<CopyStep>,
    /// The positions at which `UNTIL CURRENT` ends the stream.
    end: Option<Positions>,
    entry: Arc<Entry>,
    count: usize,
    clock: Arc<dyn Clock>,
    /// Records the positions sent to the client, so that all sessions of the node see at least those events.
    database: Database,
    privilege: RequiredSelect,
    /// When the next heartbeat is due.
    heartbeat_at: Instant,
    last_token: Instant,
    /// The position of the last heartbeat.
    reported: Option<Positions>,
    cut_off: CutOffTimer,
    statement: running::StatementGuard,
}

impl EventStream {
    async fn step(&mut self) -> Result<CopyStep> {
        if let Some(step) = self.queued.take() {
            return Ok(step);
        }

        // Every step returns rows. Restart the interval here, so that the time the client took to consume them does not
        // count as idle time.
        self.heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
        loop {
            self.statement.check()?;
            self.privilege.check()?;
            if !self.producer()?.rows.is_drained() {
                let out = self.events().await?;
                if !out.ends.is_empty() {
                    return Ok(CopyStep::Rows(out));
                }
                continue;
            }
            if self.is_at_end() {
                let mut out = self.heartbeat()?;
                self.producer()?.encoder.trailer(&mut out);
                self.queued = Some(CopyStep::Done(format!("COPY {}", self.count)));
                return Ok(CopyStep::Rows(out));
            }
            if Instant::now() >= self.heartbeat_at {
                if self.cut_off.check(&self.database)? {
                    return self.heartbeat().map(CopyStep::Rows);
                }
                self.heartbeat_at = Instant::now() + RECHECK_INTERVAL;
            }

            let Self { subscription, statement, .. } = self;
            let entries = statement.wait(subscription.read()).await?.map_err(failed)?;
            if !entries.is_empty() {
                self.producer()?.rows.push(entries);
                self.database.shared().record_feed_positions(&self.subscription.positions());
            } else if !self.is_at_end() {
                // No heartbeat becomes due while other shards keep delivering events.
                self.cut_off.check(&self.database)?;
                self.wait().await?;
            }
        }
    }

    fn is_at_end(&self) -> bool {
        self.end.as_ref().is_some_and(|end| self.subscription.positions().covers(end))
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

    /// Filters and encodes the next buffered events on a worker thread.
    async fn events(&mut self) -> Result<CopyRows> {
        let mut producer = self.producer.take().ok_or_else(lost)?;
        let is_token_old = self.last_token.elapsed() >= CHECKPOINT_INTERVAL;
        let now = self.clock.now_microseconds();
        let produced = blocking(move || {
            let (mut batch, mut out) = (Batch::default(), CopyRows::default());
            let has_checkpoint = producer.rows.append_events(is_token_old, &mut batch)?;
            if has_checkpoint {
                producer.rows.append_checkpoint(now, &mut batch);
            }
            producer.encoder.rows(&batch, &mut out)?;
            Ok((producer, out, has_checkpoint))
        });
        let (producer, out, has_checkpoint) =
            produced.await.map_err(|error| self.statement.explain(error))?;

        self.producer = Some(producer);
        if has_checkpoint {
            self.last_token = Instant::now();
        }
        self.count += out.ends.len();
        self.entry.rows(u64::try_from(self.count).unwrap_or(u64::MAX));
        Ok(out)
    }

    /// Encodes a heartbeat with the current position. Must be called only when no events are buffered.
    fn heartbeat(&mut self) -> Result<CopyRows> {
        let (positions, now) = (self.subscription.positions(), self.clock.now_microseconds());
        let (mut batch, mut out) = (Batch::default(), CopyRows::default());
        let RowProducer { rows, encoder } = self.producer()?;
        rows.append_heartbeat(&positions, now, &mut batch);
        encoder.rows(&batch, &mut out)?;

        (self.reported, self.last_token) = (Some(positions), Instant::now());
        self.count += 1;
        Ok(out)
    }

    fn producer(&mut self) -> Result<&mut RowProducer> {
        self.producer.as_deref_mut().ok_or_else(lost)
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
