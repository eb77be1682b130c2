//! ON CONFLICT DO NOTHING for all tables except legs and assignments. A shard refuses only the first existing key of a
//! statement, so retrying without that row alone would take one attempt per existing key.

use rotabase_queries::error::Result;
use rotabase_queries::exec::Part;
use rustc_hash::FxHashSet;

use super::rows::StatementCommands;
use crate::state::session::running;
use crate::transaction::StatementContext;
use crate::transaction::open::OpenTransaction;
use crate::transaction::{exists, is_confirmed, newest_snapshot};

/// The most rows that are confirmed one by one. More rows cost less with one refusal and the barrier after it.
const CONFIRMED_ROWS_MAX: usize = 2;

/// Omits the rows of a small autocommit statement that this node has, if their leaders confirm them. That costs as much
/// as their refusal, but needs no barrier afterwards, and thus no leader of another shard.
pub(super) async fn drop_confirmed_keys(
    context: &StatementContext,
    changes: &mut StatementCommands,
    statement: &running::StatementGuard,
) -> Result<()> {
    if changes.rows.len() > CONFIRMED_ROWS_MAX
        || context.transaction.open().is_some()
        || are_keys_looked_up(context)
    {
        return Ok(());
    }

    let snapshot = context.database.projections().snapshot();
    for row in std::mem::take(&mut changes.rows) {
        let Some(first) = row.change.requests.first() else { continue };
        let is_known = exists(&first.id, first.command.child_key(), &snapshot)?;
        if !is_known || !is_confirmed(context, first.id, &snapshot, statement).await {
            changes.rows.push(row);
        }
    }
    Ok(())
}

/// Omits the rows whose key exists or occurs in an earlier row. The first command of each row must create it. Outside
/// a transaction, the caller must have waited for the newest rows.
pub(super) fn drop_existing_keys(
    context: &mut StatementContext,
    changes: &mut StatementCommands,
) -> Result<()> {
    let snapshot = (!are_keys_looked_up(context)).then(|| newest_snapshot(context)).transpose()?;
    let reads = context.transaction.open().and_then(OpenTransaction::reads);

    let mut given = FxHashSet::default();
    let mut kept = Vec::new();
    for row in changes.rows.drain(..) {
        let Some(first) = row.change.requests.first() else { continue };
        let id = first.id;
        let child = first.command.child_key();
        if !given.insert((id, child)) {
            continue;
        }

        match &snapshot {
            Some(snapshot) if exists(&id, child, snapshot)? => {
                // A refusal counts as the same read.
                if let Some(reads) = &reads {
                    reads.note([(id, snapshot.version(&id)?, Part::Itself)]);
                }
            }
            _ => kept.push(row),
        }
    }

    changes.rows = kept;
    Ok(())
}

/// Returns whether the INSERT is a part of a larger statement, which looks its keys up before it submits them.
fn are_keys_looked_up(context: &StatementContext) -> bool {
    context.parts.are_open() || context.parts.snapshot().is_some()
}
