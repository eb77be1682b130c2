//! Moves a READ COMMITTED transaction to a newer snapshot. If its own writes prevent that, an optimistic transaction stays
//! on the old one, and the statement of a locking transaction fails.
//!
//! A run of a locking statement keeps its snapshot from its first write, because its rows are not locked yet. Between
//! runs, only the aggregates with concurrent events are decided again. An UPDATE by id of an unchanged leg applies no
//! own events, so a large transaction stays cheap.

use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Conflict;
use rotabase_queries::projection::Snapshot;

use super::OpenTransaction;
use super::draft::{Obstacle, RebaseRules};
use super::savepoints::WriteMark;
use super::view::EVENTS_MOVED_MAX;
use crate::transaction::commit::{conflict_error, refusal_error};

impl OpenTransaction {
    /// Returns whether the events of `commands` more commands could make the transaction too large to advance.
    pub(crate) fn may_stop_advancing(&self, commands: usize) -> bool {
        // A command that inserts a row emits at most two events.
        self.may_stall()
            && (self.events()..self.events() + 2 * commands).contains(&EVENTS_MOVED_MAX)
    }

    fn may_stall(&self) -> bool {
        !self.is_locking() || planted::has(Bug::LockingSnapshotStalls)
    }

    /// Moves the transaction to the snapshot `newest`, if its isolation level and its writes allow that.
    pub(crate) fn advance(&mut self, newest: &Snapshot) -> Result<()> {
        self.advance_since(self.mark(), newest)
    }

    /// Like [`Self::advance`], but the events after `mark` do not count towards the size at which the snapshot stops.
    pub(crate) fn advance_since(&mut self, mark: WriteMark, newest: &Snapshot) -> Result<()> {
        let fixed = self.is_fixed() || self.inspected.is_some() || self.has_unlocked_writes;
        let stays = fixed || (self.may_stall() && mark.events > EVENTS_MOVED_MAX);
        let rules =
            RebaseRules { adds_rotations: self.adds_rotations(), is_locking: self.is_locking() };

        match self.view.advance(newest, stays, &mut self.draft, rules)? {
            Ok(moved) => {
                for (id, before) in moved {
                    self.clamp(&id, before);
                }
            }
            Err(obstacle) if !self.may_stall() => return Err(self.error_for(obstacle, newest)),
            Err(Obstacle::Invalid { index, .. }) => self.draft.note_invalid(index),
            Err(Obstacle::Overtaken(_)) => {}
        }

        self.is_stalled = !fixed && self.base().is_some_and(|base| !base.is(newest));
        Ok(())
    }

    fn error_for(&self, obstacle: Obstacle, newest: &Snapshot) -> SqlError {
        let (index, refusal) = match obstacle {
            Obstacle::Overtaken(row) => return conflict_error(row, newest),
            Obstacle::Invalid { index, refusal } => (index, refusal),
        };

        let (events, replacements) = (self.draft.events(), self.draft.replacements());
        match (self.upserted.violation(events, replacements, index, refusal.as_deref()), refusal) {
            (Some(violation), _) => {
                let context =
                    "rechecking an earlier write of this transaction after another commit";
                SqlError { context: Some(context.to_owned()), ..violation }
            }
            (None, Some(refusal)) => refusal_error(&refusal),
            (None, None) => conflict_error(Conflict::Aggregate(events[index].0), newest),
        }
    }

    /// Returns the base if it is older than the isolation level promises.
    pub(crate) fn stalled_base(&self) -> Option<&Snapshot> {
        self.base().filter(|_| self.is_stalled)
    }
}
