//! `COPY (SUBSCRIBE TO view …) TO STDOUT` sends the rows that enter and leave a view.
//!
//! Each [round](super::rounds) runs the view's [`query`] to its end on one snapshot, and compares the result with the
//! [`rows`] of the previous run. The next run waits until the client has consumed the differences and the [`pacing`]
//! allows it. A slow client therefore skips states, and pins no snapshot.
//!
//! A run per transaction could fall behind without bound. Subscribers share no runs, because their roles and settings
//! differ. Views also run without writes, because they can depend on the clock. An analysis of the plan could miss such
//! a dependency, and leave a subscriber with stale rows.

mod pacing;
mod query;
mod rows;

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Cursor;
use rotabase_queries::projection::without_readers;
use rotabase_queries::sql::{CopyFormat, CopyTo, FollowedView, Subscribe};
use tokio::time::Instant;

use self::pacing::RunPacing;
use self::query::ViewQuery;
use self::rows::{Report, ViewRows};
use super::events::lost;
use super::horizon::reach_barrier;
use super::rounds::{RoundFeed, RoundStream};
use crate::context::api::{CopyOut, CopyRows, Execution};
use crate::node::blocking::blocking_for;
use crate::node::{Database, running};
use crate::statement::copy::formats::encoder::Encoder;
use crate::statement::read::permit_if;
use crate::transaction::StatementContext;
use crate::transaction::open::OpenTransaction;

/// Starts a subscription to a view. The first run precedes the response, so the client misses no later change.
pub(crate) async fn copy_view_changes(
    context: &mut StatementContext,
    copy: &CopyTo,
    subscribe: &Subscribe,
    view: &FollowedView,
    statement: running::StatementGuard,
) -> Result<Execution> {
    check_session(context)?;
    let database = context.database.clone();
    let wakeups = database.subscribe(&Positions::default());
    // The first run covers the writes that any reachable node has acknowledged.
    context.visibility.wait_until_visible(&context.settings, &statement).await?;
    statement.wait(reach_barrier(&database)).await??;
    let (settings, columns) = (context.settings.shared(), subscribe.columns.len());
    let entry = database.shared().copies.begin(settings.backend_pid, "", "COPY TO");
    let mut encoder = Encoder::new(copy.options.clone(), Arc::clone(&subscribe.columns), settings);
    let header = encoder.header()?;
    let mut feed = ViewFeed {
        query: ViewQuery::new(context, view, &subscribe.columns[1..], &statement),
        rows: Some(ViewRows::new(encoder, columns - 1, &context.resources.memory_pool)?),
        database: database.clone(),
        covered: Positions::default(),
        is_run_due: false,
        pacing: RunPacing::new(Instant::now()),
    };
    let report = if view.with_snapshot { Report::Snapshot } else { Report::Nothing };
    let duration = feed.run(report, &statement).await?;
    // The first run is an ordinary query, and often fills caches. It must not delay the first change.
    feed.pacing.schedule_idle_run(duration, Instant::now());
    let source = RoundStream::new(feed, header, database, wakeups, entry, statement);
    let binary = copy.options.format == CopyFormat::Binary;
    Ok(Execution::CopyOut(CopyOut::new(binary, columns, Box::new(source))))
}

/// Fails if the session reads the past or has uncommitted changes, neither of which a subscription would show.
fn check_session(context: &StatementContext) -> Result<()> {
    if context.settings.as_of().is_some() {
        return Err(SqlError::unsupported("cannot subscribe to a view as of a point in time")
            .with_detail("A subscription reports changes to the current rows.")
            .with_hint("Run RESET rotabase.as_of first."));
    }
    if context.names.are_changed()
        || context.transaction.open().is_some_and(OpenTransaction::has_written)
    {
        return Err(error!(
            ACTIVE_SQL_TRANSACTION,
            "cannot subscribe to a view in a transaction with uncommitted changes"
        )
        .with_detail("A subscription reads only committed rows and views.")
        .with_hint("Commit first. Statements that are sent in one string form one transaction."));
    }
    Ok(())
}

/// The state of one subscription to a view.
struct ViewFeed {
    query: ViewQuery,
    /// `None` only while a worker thread is running the query.
    rows: Option<ViewRows>,
    database: Database,
    /// The log positions that need no further run.
    covered: Positions,
    /// Whether the current round has yet to run the query.
    is_run_due: bool,
    pacing: RunPacing,
}

impl ViewFeed {
    /// Runs the query on the latest snapshot, and queues the rows to send. Returns the duration of the work.
    async fn run(
        &mut self,
        report: Report,
        statement: &running::StatementGuard,
    ) -> Result<Duration> {
        let started = Instant::now();
        let bound = self.query.current(statement).await?;
        let planned = bound.rows()?;
        let exec = self.query.context(planned, statement).await?;
        self.covered.merge(exec.snapshot.positions());
        let preparation = started.elapsed();
        let permit =
            permit_if(planned.needs_permit, &self.database.shared().queries, statement).await?;
        let (plan, mut rows) = (Arc::clone(&planned.plan), self.rows.take().ok_or_else(lost)?);
        let compared = blocking_for(statement, move || {
            let (_permit, started) = (permit, Instant::now());
            without_readers(|| rows.replace(Cursor::open(plan, exec)?, report))?;
            Ok((rows, started.elapsed()))
        });
        let (rows, execution) = compared.await?;
        statement.reset_growth(rows.bytes());
        self.rows = Some(rows);
        Ok(preparation + execution)
    }

    fn rows(&mut self) -> Result<&mut ViewRows> {
        self.rows.as_mut().ok_or_else(lost)
    }
}

impl RoundFeed for ViewFeed {
    async fn check_privileges(&mut self, statement: &running::StatementGuard) -> Result<()> {
        if !self.query.is_permitted() {
            // The requirements may be those of a view that has been replaced or dropped.
            self.query.current(statement).await?;
            self.is_run_due = true;
        }
        Ok(())
    }

    fn extend_horizon(&mut self, horizon: &Positions) -> Result<()> {
        self.is_run_due |= !self.covered.covers(horizon) || self.needs_round();
        self.covered.merge(horizon);
        Ok(())
    }

    fn is_at_horizon(&self) -> bool {
        !self.is_run_due && !self.rows.as_ref().is_some_and(ViewRows::has_queued)
    }

    async fn next_rows(&mut self, statement: &running::StatementGuard) -> Result<CopyRows> {
        if self.rows()?.has_queued() {
            let started = Instant::now();
            let rows = self.rows()?.take_queued();
            self.pacing.charge(started.elapsed(), Instant::now());
            return rows;
        }
        self.is_run_due = false;
        let duration = self.run(Report::Changes, statement).await?;
        self.pacing.record_run(duration, Instant::now());
        // A run can be long, so let the stream check the privileges again before it sends the result.
        Ok(CopyRows::default())
    }

    fn heartbeat(&mut self) -> Result<CopyRows> {
        self.rows()?.heartbeat()
    }

    fn needs_round(&self) -> bool {
        self.query.has_catalog_changed() || self.pacing.is_idle_run_due(Instant::now())
    }

    fn pause(&self) -> Duration {
        self.pacing.pause(Instant::now())
    }
}
