//! Moves a READ COMMITTED transaction to a newer snapshot. If its own writes prevent that, the statement fails.
//!
//! A run of a locking statement keeps its snapshot from its first write, because its rows are not locked yet. Between
//! runs, only the aggregates with concurrent events are decided again. An UPDATE by id of an unchanged leg applies no
//! own events, so a large transaction stays cheap.

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Conflict;
use rotabase_queries::projection::Snapshot;

use super::OpenTransaction;
use super::rebase::Obstacle;
use crate::transaction::commit::{conflict_error, refusal_error};

impl OpenTransaction {
    /// Moves the transaction to the snapshot `newest`, if its isolation level allows that.
    pub(crate) fn advance(&mut self, newest: &Snapshot) -> Result<()> {
        let stays = self.is_fixed() || self.inspected.is_some() || self.has_unlocked_writes;
        let moved = self.view.advance(newest, stays, &mut self.draft)?;
        for (id, before) in moved.map_err(|obstacle| self.error_for(obstacle, newest))? {
            self.clamp(&id, before);
        }
        Ok(())
    }

    fn error_for(&self, obstacle: Obstacle, newest: &Snapshot) -> SqlError {
        let (index, refusal) = match obstacle {
            Obstacle::Overtaken(row) => return conflict_error(row, newest),
            Obstacle::Invalid { index, refusal } => (index, refusal),
        };

        let (events, replacements) = (self.draft.events(), &self.draft.replacements);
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
}
