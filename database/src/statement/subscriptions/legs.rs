//! The leg feed: `COPY (SUBSCRIBE TO leg_changes …) TO STDOUT` sends the net changes of legs, one transaction at a time.
//!
//! The stream works in rounds. Each round gets a new [horizon](super::horizon) and sends the rows up to it, as fast as
//! the client consumes them. After the initial snapshot, a slow client pins no snapshot, and writers never wait for it.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyFormat, CopyTo, Subscribe};
use rotabase_queries::subscription::{LegChanges, LegChangesStart, LegRowEncoding};
use rotabase_raft::Subscription;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::cut_off::{CutOffTimer, RECHECK_INTERVAL};
use super::events::{CAUGHT_UP_PAUSE, HEARTBEAT_INTERVAL, failed, lost};
use super::horizon::{next_horizon, reach_barrier};
use super::start::{RequiredSelect, resume_token};
use crate::state::blocking::blocking;
use crate::state::node::Database;
use crate::state::node::copy_progress::Entry;
use crate::state::session::api::{CopyOut, CopyRows, CopySource, CopyStep, Execution};
use crate::state::session::running;
use crate::statement::copy::formats::encoder::Encoder;
use crate::statement::read::exec_context;
use crate::transaction::Access;

/// The minimum time between the starts of two rounds. Each round takes a read barrier and makes the projections apply a
/// batch, so shorter rounds would slow writers down.
const ROUND_INTERVAL: Duration = Duration::from_millis(10);

/// The longest round after which the subscriber counts as caught up, although writes continue.
const CAUGHT_UP_ROUND_MAX: Duration = Duration::from_millis(100);

/// Starts a subscription to the leg feed, after checking the SELECT privilege on `legs`.
pub(crate) async fn copy_leg_changes(
    access: &mut Access,
    copy: &CopyTo,
    subscribe: &Subscribe,
    with_snapshot: bool,
    statement: running::Statement,
) -> Result<Execution> {
    let privilege = RequiredSelect::new(access, "legs")?;
    let database = access.database.clone();
    let wakeups = database.subscribe(&Positions::default());
    let token = resume_token(access, subscribe.after.as_deref(), &statement).await?;
    // The snapshot and the first heartbeat cover the writes that any reachable node has acknowledged.
    access.visibility.wait_until_visible(&access.settings, &statement).await?;
    statement.wait(reach_barrier(&database)).await??;
    let start = if with_snapshot {
        LegChangesStart::Snapshot(database.projections().snapshot())
    } else {
        LegChangesStart::After(token)
    };
    // Use an empty snapshot, because a real one would stay pinned for the life of the subscription.
    let context = exec_context(access, &statement, Vec::new())?;
    let context = ExecContext { snapshot: Snapshot::empty(), ..context };
    let binary = copy.options.format == CopyFormat::Binary;
    let encoding = if binary { LegRowEncoding::Binary } else { LegRowEncoding::Text };
    let (feed, condition) = (database.node().feed(), subscribe.predicate.clone());
    let changes =
        blocking(move || LegChanges::new(feed, start, condition.as_ref(), encoding, &context));
    let changes = changes.await?;
    let settings = access.settings.shared();
    let entry = database.shared().copies.begin(settings.backend_pid, "legs", "COPY TO");
    let mut encoder = Encoder::new(copy.options.clone(), Arc::clone(&subscribe.columns), settings);
    let mut header = CopyRows::default();
    encoder.header(&mut header)?;
    let source = LegStream {
        header: Some(header).filter(|header| !header.ends.is_empty()),
        producer: Some(Box::new(RowProducer { changes, encoder })),
        database,
        wakeups,
        privilege,
        horizon: None,
        next_horizon: JoinSet::new(),
        round_started: Instant::now(),
        last_heartbeat: None,
        has_sent_changes: false,
        cut_off: CutOffTimer::default(),
        entry,
        count: 0,
        statement,
    };
    let columns = subscribe.columns.len();
    Ok(Execution::CopyOut(CopyOut { binary, columns, source: Box::new(source) }))
}

/// The part of a subscription that moves to a worker thread.
struct RowProducer {
    changes: LegChanges,
    encoder: Encoder,
}

/// The state of one subscription to the leg feed.
struct LegStream {
    /// The COPY header, until it has been sent.
    header: Option<CopyRows>,
    /// `None` only while a worker thread is producing rows.
    producer: Option<Box<RowProducer>>,
    database: Database,
    /// Signals new entries, and keeps replication to this node immediate. It is never read.
    wakeups: Subscription,
    privilege: RequiredSelect,
    /// The current horizon. `None` before the first round.
    horizon: Option<Positions>,
    /// The task that waits for the next horizon, if any. It must keep running while the client is slow, because a read
    /// replica's sessions share one connection for barriers.
    next_horizon: JoinSet<Result<Positions>>,
    round_started: Instant,
    last_heartbeat: Option<Instant>,
    /// Whether other rows have followed the last heartbeat.
    has_sent_changes: bool,
    cut_off: CutOffTimer,
    entry: Arc<Entry>,
    count: u64,
    statement: running::Statement,
}

impl LegStream {
    async fn step(&mut self) -> Result<CopyStep> {
        if let Some(header) = self.header.take() {
            return Ok(CopyStep::Rows(header));
        }
        // The time that the client took to consume the previous rows does not count as idle time.
        let began = Instant::now();
        loop {
            self.statement.check()?;
            self.privilege.check()?;
            if !self.producer()?.changes.is_at_horizon() {
                let rows = self.changes().await?;
                if !rows.ends.is_empty() {
                    return Ok(CopyStep::Rows(rows));
                }
            } else if self.is_heartbeat_due() || !self.wait(began).await? {
                if self.cut_off.check(&self.database)? {
                    return self.heartbeat().map(CopyStep::Rows);
                }
                self.statement.wait(tokio::time::sleep(RECHECK_INTERVAL)).await?;
            }
        }
    }

    /// Returns whether a round has just caught up, for the first time or a second after the last heartbeat.
    fn is_heartbeat_due(&self) -> bool {
        self.horizon.is_some()
            && self.next_horizon.is_empty()
            && self.last_heartbeat.is_none_or(|last| last.elapsed() >= HEARTBEAT_INTERVAL)
            && (self.round_started.elapsed() <= CAUGHT_UP_ROUND_MAX || !self.has_new_entries())
    }

    fn has_new_entries(&self) -> bool {
        self.horizon.as_ref().is_none_or(|horizon| !horizon.covers(&self.database.node().applied()))
    }

    /// Waits for new entries or for the next horizon. Returns `false` if a heartbeat becomes due first. No row has been
    /// sent since `idle_since`.
    async fn wait(&mut self, idle_since: Instant) -> Result<bool> {
        let keepalive_at = idle_since + HEARTBEAT_INTERVAL;
        if self.next_horizon.is_empty() {
            if !self.has_new_entries() {
                let pause =
                    if self.has_sent_changes { CAUGHT_UP_PAUSE } else { HEARTBEAT_INTERVAL };
                let changed = timeout_at(idle_since + pause, self.wakeups.changed());
                let Ok(changed) = self.statement.wait(changed).await? else { return Ok(false) };
                return changed.map(|()| true).map_err(failed);
            }
            self.start_round();
        }
        let joined = timeout_at(keepalive_at, self.next_horizon.join_next());
        let Ok(joined) = self.statement.wait(joined).await? else {
            // Before its first horizon, the subscriber has not caught up with anything.
            return self.wait_for_first_horizon().await;
        };
        self.take_horizon(joined)?;
        // A transaction in doubt keeps the horizon behind the log.
        Ok(Instant::now() < keepalive_at || !self.producer()?.changes.is_at_horizon())
    }

    /// Waits for the horizon and returns `true` if it is the first one. Otherwise returns `false` at once.
    async fn wait_for_first_horizon(&mut self) -> Result<bool> {
        if self.horizon.is_some() {
            return Ok(false);
        }
        let joined = self.statement.wait(self.next_horizon.join_next()).await?;
        self.take_horizon(joined).map(|()| true)
    }

    fn start_round(&mut self) {
        let earliest = self.horizon.as_ref().map(|_| self.round_started + ROUND_INTERVAL);
        let start = earliest.map_or_else(Instant::now, |earliest| earliest.max(Instant::now()));
        let database = self.database.clone();
        self.round_started = start;
        self.next_horizon.spawn(async move {
            if start > Instant::now() {
                tokio::time::sleep_until(start).await;
            }
            next_horizon(&database).await
        });
    }

    fn take_horizon(
        &mut self,
        joined: Option<Result<Result<Positions>, tokio::task::JoinError>>,
    ) -> Result<()> {
        let horizon = joined.ok_or_else(lost)?.map_err(|error| {
            SqlError::internal(format!("the subscription's task failed: {error}"))
        })??;
        self.producer()?.changes.extend_horizon(&horizon);
        self.horizon = Some(horizon);
        Ok(())
    }

    /// Computes and encodes the next rows on a worker thread.
    async fn changes(&mut self) -> Result<CopyRows> {
        let mut producer = self.producer.take().ok_or_else(lost)?;
        let snapshot = self.database.projections().snapshot();
        let produced = blocking(move || {
            let (batch, mut rows) = (producer.changes.next_batch(&snapshot)?, CopyRows::default());
            producer.encoder.rows(&batch, &mut rows)?;
            Ok((producer, rows))
        });
        let (producer, rows) = produced.await.map_err(|error| self.statement.explain(error))?;
        self.producer = Some(producer);
        self.has_sent_changes |= !rows.ends.is_empty();
        self.count += u64::try_from(rows.ends.len()).unwrap_or(u64::MAX);
        self.entry.rows(self.count);
        Ok(rows)
    }

    fn heartbeat(&mut self) -> Result<CopyRows> {
        (self.last_heartbeat, self.has_sent_changes) = (Some(Instant::now()), false);
        let RowProducer { changes, encoder } = self.producer()?;
        let mut rows = CopyRows::default();
        encoder.rows(&changes.heartbeat(), &mut rows)?;
        Ok(rows)
    }

    fn producer(&mut self) -> Result<&mut RowProducer> {
        self.producer.as_deref_mut().ok_or_else(lost)
    }
}

impl CopySource for LegStream {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }
}
