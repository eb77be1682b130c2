//! Turns a constraint violation or a missing row into 40001 if only a snapshot that has stopped advancing causes it.
//!
//! Each check compares the row that causes the error. If any concurrent write sufficed, a client of a busy server would
//! retry a real violation for ever.

use rotabase_engine::schedule::Refusal;
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;

use super::concurrency::ConflictAdvice;
use super::{StatementContext, exists};
use crate::state::sqlstate;

/// The state of a transaction whose base is older than its isolation level promises, or nothing for any other.
pub(crate) struct StalledSnapshot(Option<Stall>);

struct Stall {
    base: Snapshot,
    /// The node's snapshot.
    newest: Snapshot,
    advice: ConflictAdvice,
}

impl StalledSnapshot {
    pub(crate) fn of(context: &StatementContext) -> Self {
        Self(context.transaction.open().and_then(|txn| {
            let base = txn.stalled_base()?.clone();
            let newest = context.database.projections().snapshot();
            Some(Stall { base, newest, advice: txn.conflict_advice() })
        }))
    }

    /// Returns the node's snapshot, if the transaction has stopped before it.
    pub(crate) fn newest(&self) -> Option<&Snapshot> {
        self.0.as_ref().map(|stall| &stall.newest)
    }

    /// Like [`Self::check_lookup`], for the row that has caused `refusal`.
    pub(crate) fn check_refusal(&self, refusal: &Refusal) -> Result<()> {
        match refusal {
            Refusal::Missing(id) | Refusal::AlreadyExists(id) => {
                self.check_lookup(|it| exists(id, None, it))
            }
            Refusal::ChildExists(id, key) => self.check_lookup(|it| exists(id, Some(*key), it)),
            Refusal::LegExists(id) => self.check_lookup(|it| Ok(it.leg(*id)?.is_some())),
            Refusal::LegsOverlap { added, existing } => self.check_lookup(|it| {
                let rows = [it.leg(added.id)?, it.leg(existing.id)?];
                Ok(rows.map(|row| row.map(|row| (row.owner, row.leg.block))))
            }),
            _ => Ok(()),
        }
    }

    /// Fails with 40001 if `find` has different results on the two snapshots.
    pub(crate) fn check_lookup<T: PartialEq>(
        &self,
        find: impl Fn(&Snapshot) -> Result<T>,
    ) -> Result<()> {
        let Some(Stall { base, newest, advice }) = &self.0 else { return Ok(()) };
        if find(base)? == find(newest)? {
            return Ok(());
        }

        let error = sqlstate::conflict()
            .with_detail(
                "The statement depends on a row that has changed since the transaction's snapshot. \
                 That snapshot stopped advancing after a conflict or a large write.",
            )
            .with_hint("The transaction might succeed if retried.");
        Err(advice.add_to(error))
    }
}
