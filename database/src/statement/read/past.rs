//! Time travel: `FOR SYSTEM_TIME AS OF`, and `rotabase.as_of` for a whole session.
//!
//! Before a statement reads its first row, it gets a snapshot for each point in time that it names. A snapshot that
//! requires a log replay is built on a blocking thread, and a cancel request stops the replay. A future time
//! selects the committed plan of the statement's own snapshot.

use std::sync::Arc;

use rotabase_engine::env::{LOGICAL_BITS, Timestamp};
use rotabase_queries::as_of::{INSTANTS_MAX, Instant, PastSnapshots, past_scope};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::plan::Plan;
use rotabase_queries::projection::{PastError, PastScope, Snapshot};
use rotabase_queries::sql::Bound;

use crate::context::visibility::Visibility;
use crate::node::blocking::{blocking, permit};
use crate::node::bound::Planned;
use crate::node::{Consistency, Database, running};
use crate::transaction::StatementContext;

/// The maximum time between a leader's decision of a command and its commit. A more recent point in time may have
/// changes that are not applied yet. A command that is still uncommitted after its client's timeout is usually lost
/// with its leader.
const IN_FLIGHT_MICROSECONDS: i64 = 60_000_000;

/// The state of a session or a subscription that reading the past needs.
pub(crate) struct PastReader<'a> {
    pub(crate) database: &'a Database,
    pub(crate) visibility: &'a Visibility,
    pub(crate) consistency: Consistency,
}

impl<'a> PastReader<'a> {
    fn of(context: &'a StatementContext) -> Self {
        let consistency = context.settings.consistency();
        Self { database: &context.database, visibility: &context.visibility, consistency }
    }
}

/// The readers of a statement's past snapshots.
#[derive(Clone, Copy, Default)]
pub(crate) struct PastReads<'a> {
    /// The AS OF clauses.
    pub(crate) instants: &'a [Arc<Instant>],
    /// The only plan that reads the snapshots. Without one, they have all rows.
    pub(crate) plan: Option<&'a Plan>,
}

impl<'a> From<&'a Planned> for PastReads<'a> {
    fn from(planned: &'a Planned) -> Self {
        Self { instants: &planned.instants, plan: Some(&planned.plan) }
    }
}

impl<'a> PastReads<'a> {
    /// Returns the readers of an INSERT, UPDATE or DELETE. `RETURNING` and `ON CONFLICT` run outside its plan, and can
    /// share an AS OF clause with it through a CTE.
    pub(crate) fn of_write(bound: &Bound, planned: &'a Planned) -> Self {
        let has_on_conflict = matches!(bound, Bound::Insert(it) if it.on_conflict.is_some());
        let has_only_plan = !has_on_conflict && bound.returning().is_none();
        Self { instants: &planned.instants, plan: has_only_plan.then_some(&*planned.plan) }
    }

    /// Returns the rows that the scans with some AS OF clauses need.
    fn scope(
        self,
        exec: &ExecContext,
        selects: &dyn Fn(Option<&Arc<Instant>>) -> bool,
    ) -> PastScope {
        self.plan.map_or(PastScope::All, |plan| past_scope(plan, exec, selects))
    }
}

/// Adds a snapshot to `exec` for each AS OF clause of a plan.
pub(crate) async fn load_past_snapshots(
    context: &StatementContext,
    reads: PastReads<'_>,
    exec: &mut ExecContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    if reads.instants.is_empty() {
        return Ok(());
    }
    exec.past = Box::pin(snapshots_at(&PastReader::of(context), reads, exec, statement)).await?;
    Ok(())
}

/// Returns a snapshot for each AS OF clause of a plan.
pub(crate) async fn snapshots_at(
    reader: &PastReader<'_>,
    reads: PastReads<'_>,
    exec: &ExecContext,
    statement: &running::StatementGuard,
) -> Result<PastSnapshots> {
    let instants = reads.instants;
    let times: Vec<Timestamp> =
        instants.iter().map(|it| it.timestamp(exec)).collect::<Result<_>>()?;
    let time_of = |instant: &Arc<Instant>| {
        Some(times[instants.iter().position(|it| Arc::ptr_eq(it, instant))?])
    };

    let mut snapshots: Vec<(Arc<Instant>, Snapshot)> = Vec::with_capacity(instants.len());
    let mut known: Vec<(Timestamp, Snapshot)> = Vec::new();
    for (instant, &at) in instants.iter().zip(&times) {
        let snapshot = match known.iter().find(|(of, _)| *of == at) {
            Some((_, snapshot)) => snapshot.clone(),
            None if known.len() == INSTANTS_MAX => {
                let message =
                    format!("a statement can read as of at most {INSTANTS_MAX} points in time");
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
            }
            None => {
                let scope = reads.scope(exec, &|instant| instant.and_then(time_of) == Some(at));
                let snapshot =
                    requested_snapshot(reader, at, scope, &exec.snapshot, statement).await?;
                known.push((at, snapshot.clone()));
                snapshot
            }
        };
        snapshots.push((Arc::clone(instant), snapshot));
    }
    Ok(PastSnapshots::new(snapshots))
}

/// Replaces the snapshot of `exec` with that of `rotabase.as_of`, if the session has set it.
pub(super) async fn apply_session_time(
    context: &StatementContext,
    reads: PastReads<'_>,
    exec: &mut ExecContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    if let Some(at) = context.settings.as_of() {
        let reader = PastReader::of(context);
        let scope = reads.scope(exec, &|instant| instant.is_none());
        exec.snapshot = requested_snapshot(&reader, at, scope, &exec.snapshot, statement).await?;
    }
    Ok(())
}

/// Returns the snapshot for the time `at`, in a statement whose own snapshot is `present`.
async fn requested_snapshot(
    reader: &PastReader<'_>,
    at: Timestamp,
    scope: PastScope,
    present: &Snapshot,
    statement: &running::StatementGuard,
) -> Result<Snapshot> {
    if is_future(reader, at, statement).await? {
        return Ok(present.committed_plan());
    }
    snapshot_at(reader, at, scope, statement).await
}

/// Returns whether neither the node's clock nor any change has reached the microsecond of `at`.
async fn is_future(
    reader: &PastReader<'_>,
    at: Timestamp,
    statement: &running::StatementGuard,
) -> Result<bool> {
    let database = reader.database;
    let start = Timestamp((at.0 >> LOGICAL_BITS) << LOGICAL_BITS);
    let is_ahead = || {
        database.node().is_in_future(start) && database.projections().snapshot().newest() < start
    };
    if !is_ahead() {
        return Ok(false);
    }

    // A leader whose clock is ahead may already have given this timestamp to a change.
    let config = &database.shared().config;
    let lead = at.microseconds().abs_diff(config.clock.now_microseconds());
    if reader.consistency != Consistency::Eventual
        && u128::from(lead) <= config.clock_offset_max.as_micros()
    {
        wait_for_changes(reader, at, statement).await?;
    }
    Ok(is_ahead())
}

/// Waits for the changes decided before `at`. Some may not be committed yet, or may not have reached this node.
async fn wait_for_changes(
    reader: &PastReader<'_>,
    at: Timestamp,
    statement: &running::StatementGuard,
) -> Result<()> {
    let positions = statement.wait(reader.database.instant_barrier(at)).await??;
    reader.visibility.wait_for(&positions, statement).await
}

/// Returns the snapshot of the schedule at the timestamp `at`.
pub(crate) async fn snapshot_as_of(
    context: &StatementContext,
    at: Timestamp,
    statement: &running::StatementGuard,
) -> Result<Snapshot> {
    snapshot_at(&PastReader::of(context), at, PastScope::All, statement).await
}

/// Returns a snapshot in which the rows of `scope` are those at the timestamp `at`.
async fn snapshot_at(
    reader: &PastReader<'_>,
    at: Timestamp,
    scope: PastScope,
    statement: &running::StatementGuard,
) -> Result<Snapshot> {
    if reader.consistency != Consistency::Eventual && !is_complete(reader.database, at) {
        wait_for_changes(reader, at, statement).await?;
    }
    let shared = reader.database.shared();
    let permit = permit(&shared.queries, statement).await?;
    let projections = Arc::clone(&shared.projections);
    let cancel = statement.cancel();
    let found = blocking(move || {
        let _permit = permit;
        projections.part_as_of(at, &scope, &|| cancel.check().is_err()).map_err(past_error)
    });
    found.await.map_err(|error| statement.explain(error))
}

/// Returns whether the projections were current so long after `at` that they have every change decided before it.
fn is_complete(database: &Database, at: Timestamp) -> bool {
    let Some(current_at) = database.shared().current_at() else { return false };
    // Allow for the maximum clock skew of a leader.
    let offset = database.shared().config.clock_offset_max.as_micros();
    let age = IN_FLIGHT_MICROSECONDS.saturating_add(i64::try_from(offset).unwrap_or(i64::MAX));
    let now = database.shared().config.clock.now_microseconds();
    at < Timestamp::from_microseconds(current_at.min(now).saturating_sub(age))
}

pub(super) fn past_error(error: PastError) -> SqlError {
    match error {
        PastError::Stopped => error!(QUERY_CANCELED, "canceling statement due to user request"),
        PastError::TooLarge { .. } => {
            SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, error.to_string())
                .with_hint("The server setting past_bytes_max sets this limit.")
        }
        PastError::DiskFull => SqlError::disk_full(error.to_string()),
        PastError::Store(error) => error.into(),
    }
}
