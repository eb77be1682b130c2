//! ON CONFLICT DO NOTHING for all tables except legs and assignments. A shard refuses only the first existing key of a
//! statement, so retrying without that row alone would take one attempt per existing key.

use rotabase_queries::error::Result;
use rotabase_queries::exec::Part;
use rustc_hash::FxHashSet;

use super::rows::StatementCommands;
use crate::state::session::running;
use crate::transaction::StatementContext;
use crate::transaction::open::OpenTransaction;
use crate::transaction::row_locks::read_newest;
use crate::transaction::{exists, newest_snapshot};

/// Omits the rows whose key exists or occurs in an earlier row. The first command of each row must create it.
pub(super) async fn drop_existing_keys(
    context: &mut StatementContext,
    changes: &mut StatementCommands,
    statement: &running::StatementGuard,
) -> Result<()> {
    // The parts of a statement have already looked their keys up.
    let is_readable = !context.parts.are_open() && context.parts.snapshot().is_none();
    if is_readable && context.transaction.open().is_none() {
        read_newest(context, statement).await?;
    }

    let snapshot = is_readable.then(|| newest_snapshot(context)).transpose()?;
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
