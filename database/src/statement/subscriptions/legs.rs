//! The leg feed: `COPY (SUBSCRIBE TO leg_changes …) TO STDOUT` sends the net changes of legs, one transaction at a time.
//!
//! The stream works in [rounds](super::rounds). After the initial snapshot, a slow client pins no snapshot, and writers
//! never wait for it.

use std::sync::Arc;

use rotabase_engine::position::Positions;
use rotabase_merge::filed_seats;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{CopyFormat, CopyTo, Subscribe};
use rotabase_queries::subscription::{Delivered, LegChanges, LegChangesStart, applied_events};
use rotabase_queries::tables::legs_relation;

use super::events::lost;
use super::horizon::{current_snapshot, reach_barrier};
use super::rounds::{RoundFeed, RoundStream};
use super::start::{RequiredSelect, condition_context, skipped_events};
use crate::context::api::{CopyOut, CopyRows, Execution};
use crate::node::blocking::blocking;
use crate::node::{Database, running};
use crate::statement::copy::formats::encoder::Encoder;
use crate::transaction::StatementContext;

/// Starts a subscription to the leg feed, after checking the SELECT privilege on `legs`.
pub(crate) async fn copy_leg_changes(
    context: &mut StatementContext,
    copy: &CopyTo,
    subscribe: &Subscribe,
    with_snapshot: bool,
    statement: running::StatementGuard,
) -> Result<Execution> {
    let privilege = RequiredSelect::new(context, "legs")?;
    if with_snapshot && context.settings.as_of().is_some() {
        return Err(SqlError::unsupported("cannot subscribe WITH SNAPSHOT as of a point in time")
            .with_detail("The snapshot of the leg feed has the current legs.")
            .with_hint("Run RESET rotabase.as_of first."));
    }

    let database = context.database.clone();
    let wakeups = database.subscribe(&Positions::default());
    let mut delivered = skipped_events(context, subscribe, &statement).await?;
    // The snapshot and the first heartbeat cover the writes that any reachable node has acknowledged.
    context.visibility.wait_until_visible(&context.settings, &statement).await?;
    if subscribe.until_current {
        statement.wait(current_snapshot(&database)).await??;
    } else {
        statement.wait(reach_barrier(&database)).await??;
    }

    let projections = database.projections();
    let snapshot = with_snapshot.then(|| (projections.snapshot(), legs_relation(projections)));
    let exec = condition_context(context, &statement)?;
    let (is_since, selection) = (subscribe.since.is_some(), subscribe.selection(&exec)?);
    let binary = copy.options.format == CopyFormat::Binary;
    let (feed, condition) = (database.node().feed(), subscribe.predicate.clone());
    let changes = blocking(move || {
        let start = match snapshot {
            Some((snapshot, legs)) => {
                delivered = Delivered::read(&*feed, &applied_events(&snapshot)?, selection)?;
                LegChangesStart::Snapshot(snapshot, legs)
            }
            None if is_since => LegChangesStart::Token,
            None => LegChangesStart::Resume,
        };
        LegChanges::new(feed, delivered, start, condition.as_ref(), filed_seats, &exec)
    });
    let changes = changes.await?;

    let settings = context.settings.shared();
    let entry = database.shared().copies.begin(settings.backend_pid, "legs", "COPY TO");
    let mut encoder = Encoder::new(copy.options.clone(), Arc::clone(&subscribe.columns), settings);
    let header = encoder.header()?;
    let producer = Some(Box::new(RowProducer { changes, encoder }));
    let feed = LegFeed { producer, database: database.clone(), privilege };
    let mut source = RoundStream::new(feed, header, database, wakeups, entry, statement);
    if subscribe.until_current {
        source.end_after_first_round();
    }
    let columns = subscribe.columns.len();
    Ok(Execution::CopyOut(CopyOut::new(binary, columns, Box::new(source))))
}

/// The part of a subscription that moves to a worker thread.
struct RowProducer {
    changes: LegChanges,
    encoder: Encoder,
}

/// The state of one subscription to the leg feed.
struct LegFeed {
    /// `None` only while a worker thread is producing rows.
    producer: Option<Box<RowProducer>>,
    database: Database,
    privilege: RequiredSelect,
}

impl LegFeed {
    fn producer(&mut self) -> Result<&mut RowProducer> {
        self.producer.as_deref_mut().ok_or_else(lost)
    }
}

impl RoundFeed for LegFeed {
    fn check_privileges(
        &mut self,
        _: &running::StatementGuard,
    ) -> impl Future<Output = Result<()>> + Send {
        std::future::ready(self.privilege.check())
    }

    fn extend_horizon(&mut self, horizon: &Positions) -> Result<()> {
        self.producer()?.changes.extend_horizon(horizon);
        Ok(())
    }

    fn is_at_horizon(&self) -> bool {
        self.producer.as_ref().is_some_and(|producer| producer.changes.is_at_horizon())
    }

    /// Computes and encodes the next rows on a worker thread.
    async fn next_rows(&mut self, statement: &running::StatementGuard) -> Result<CopyRows> {
        let mut producer = self.producer.take().ok_or_else(lost)?;
        let snapshot = self.database.projections().snapshot();
        let produced = blocking(move || {
            let (batch, mut rows) = (producer.changes.next_batch(&snapshot)?, CopyRows::default());
            producer.encoder.rows(&batch, &mut rows)?;
            Ok((producer, rows))
        });
        let (producer, rows) = produced.await.map_err(|error| statement.explain(error))?;
        self.producer = Some(producer);
        Ok(rows)
    }

    fn heartbeat(&mut self) -> Result<CopyRows> {
        let RowProducer { changes, encoder } = self.producer()?;
        let mut rows = CopyRows::default();
        encoder.rows(&changes.heartbeat(), &mut rows)?;
        Ok(rows)
    }

    fn append_trailer(&mut self, rows: &mut CopyRows) -> Result<()> {
        self.producer()?.encoder.trailer(rows);
        Ok(())
    }
}
