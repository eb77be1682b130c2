//! The effects of a data-modifying `WITH`'s earlier parts on the commands of a later one.
//!
//! All parts select their rows from one snapshot, but the aggregates decide their commands in order. Foreign keys and
//! cascades must therefore follow the state after the earlier parts. Otherwise a command would be refused as stale,
//! however often the statement is recomputed.

use std::sync::Arc;

use rotabase_engine::schedule::{Leg, RotationId, Schedule};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::command::{self, RowChange, Target};
use rotabase_queries::tables::legs::{leg_row, read_leg, remove_leg};
use rotabase_queries::types::Datum;
use rotabase_raft::{Subject, offload};

use super::rows::{StatementCommands, find_row};
use crate::state::session::parts::Recomputation;
use crate::state::session::submit_error::SubmitError;
use crate::state::sqlstate;
use crate::transaction::modes::current_modes;
use crate::transaction::open::OpenTransaction;
use crate::transaction::{StatementContext, newest_snapshot};

/// Returns the statement's snapshot with the changes of its earlier parts, or `None` if there cannot be any.
pub(super) fn after_earlier_parts(
    context: &mut StatementContext,
    exec: &ExecContext,
) -> Result<Option<Snapshot>> {
    let Some(base) = context.parts.snapshot() else { return Ok(None) };
    if context.transaction.open().is_some() {
        return newest_snapshot(context).map(Some);
    }
    let decided = context.parts.decided();
    if decided.is_empty() {
        return Ok(None);
    }

    // Only the leaders have the events of an open write, so a transaction that never commits derives them again.
    let now = context.now();
    let memory = &context.resources.memory_pool;
    let mut replay = OpenTransaction::new(now, current_modes(context), true, memory);
    replay.advance(base)?;

    match offload::run_if_large(decided.len(), || replay.decide(decided, None)) {
        Ok(_) => replay.snapshot(now).map(Some),
        Err(SubmitError::Sql(error)) => Err(error),
        // The leaders have accepted the commands, so the snapshot is stale. The next attempt reserves their aggregates.
        Err(SubmitError::Write(_)) => Err(stale_snapshot(context, Vec::new(), exec)),
    }
}

/// Marks the statement for recomputation, and returns the error that ends this attempt.
pub(super) fn stale_snapshot(
    context: &mut StatementContext,
    subjects: Vec<Subject<Schedule>>,
    exec: &ExecContext,
) -> SqlError {
    let parameters = Arc::clone(&exec.parameters);
    context.parts.note_recomputation(Recomputation { subjects, parameters });
    sqlstate::conflict()
}

/// Adds the events of the statement's earlier parts to the expected versions. A transaction counts those events, unlike
/// an open write. The rows have already met the version condition in the statement's snapshot.
pub(super) fn expect_current_versions(
    context: &mut StatementContext,
    changes: &mut StatementCommands,
    exec: &ExecContext,
) -> Result<()> {
    let Some(current) = after_earlier_parts(context, exec)? else { return Ok(()) };
    for request in changes.rows.iter_mut().flat_map(|row| &mut row.change.requests) {
        if let Some(expected) = &mut request.expected_version {
            *expected = current.version(&request.id)?;
        }
    }
    Ok(())
}

/// A table after an earlier part's DELETE may have cascaded to it. A row that the cascade has deleted needs no command,
/// but still counts, as if the cascade came last.
pub(super) struct Cascade {
    target: Target,
    current: ExecContext,
}

impl Cascade {
    /// Returns the cascade to `target`, if an earlier part has deleted rows that can own those of `target`.
    pub(super) fn to(
        context: &mut StatementContext,
        target: Target,
        exec: &ExecContext,
    ) -> Result<Option<Self>> {
        let owner = match target {
            Target::Legs => Target::Rotations,
            Target::AirplaneRotations | Target::MaintenancePeriods => Target::Airplanes,
            Target::GroundTimeRules => Target::Airports,
            Target::Airports | Target::Airplanes | Target::Rotations => return Ok(None),
        };
        if !context.parts.has_deleted_from(owner.table()) {
            return Ok(None);
        }

        let Some(snapshot) = after_earlier_parts(context, exec)? else { return Ok(None) };
        Ok(Some(Self { target, current: ExecContext { snapshot, ..exec.clone() } }))
    }

    /// Adapts the deletion of a row to the cascade.
    pub(super) fn adapt_delete(
        &self,
        context: &StatementContext,
        change: &mut RowChange,
    ) -> Result<()> {
        match self.effect_on(context, &change.row)? {
            Effect::Untouched => {}
            Effect::Deleted => change.requests.clear(),
            Effect::Opened { leg, .. } => {
                change.requests = [remove_leg(&leg, None)].into_iter().collect();
            }
        }
        Ok(())
    }

    /// Adapts the update of the row `old` to the cascade. An opened leg stays open, unless the update moves it.
    pub(super) fn adapt_update(
        &self,
        context: &StatementContext,
        old: &[Datum],
        change: &mut RowChange,
    ) -> Result<()> {
        match self.effect_on(context, old)? {
            Effect::Untouched => {}
            Effect::Deleted => change.requests.clear(),
            Effect::Opened { leg, from } => {
                let (updated, rotation) = read_leg(&change.row)?;
                let updated = Leg { revision: leg.revision, ..updated };
                let new = leg_row(&updated, rotation.filter(|it| *it != from));
                *change = command::update(Target::Legs, &leg_row(&leg, None), &new, None)?;
            }
        }
        Ok(())
    }

    fn effect_on(&self, context: &StatementContext, old: &[Datum]) -> Result<Effect> {
        let Some(current) = find_row(context, self.target, old, &self.current)? else {
            return Ok(Effect::Deleted);
        };
        if self.target == Target::Legs
            && let ((_, Some(from)), (leg, None)) = (read_leg(old)?, read_leg(&current)?)
        {
            return Ok(Effect::Opened { leg, from });
        }
        Ok(Effect::Untouched)
    }
}

/// The effect of a cascade on one row.
enum Effect {
    Untouched,
    Deleted,
    /// The leg has left a deleted rotation. That deletion has checked the version at which the leg was read.
    Opened {
        leg: Leg,
        from: RotationId,
    },
}
