//! ON CONFLICT DO NOTHING for airports, airplanes and rotations. A shard refuses only the first existing key of a
//! statement, so retrying without that row alone would take one attempt per existing key.

use rotabase_engine::schedule::AggregateId;
use rotabase_queries::error::Result;
use rotabase_queries::exec::Part;
use rotabase_queries::projection::Snapshot;
use rustc_hash::FxHashSet;

use super::rows::StatementCommands;
use crate::state::session::access::Access;
use crate::state::session::open_transaction::OpenTransaction;
use crate::state::session::running;
use crate::statement::read::newest_snapshot;
use crate::transaction::row_locks::read_newest;

/// Omits the rows whose key exists or occurs in an earlier row. Each row must create the aggregate of its first command.
pub(super) async fn drop_existing_keys(
    access: &mut Access,
    changes: &mut StatementCommands,
    statement: &running::Statement,
) -> Result<()> {
    // A write node has no rows, and no snapshot shows the earlier parts of a statement. Both leave existing keys to the
    // aggregates.
    let is_readable = !access.database.is_write_node()
        && !access.parts.are_open()
        && access.parts.snapshot().is_none();
    if is_readable && access.transaction.open().is_none() {
        read_newest(access, statement).await?;
    }
    let snapshot = is_readable.then(|| newest_snapshot(access)).transpose()?;
    let reads = access.transaction.open().and_then(OpenTransaction::reads);
    let (mut given, mut kept) = (FxHashSet::default(), Vec::new());
    for row in changes.rows.drain(..) {
        let Some(id) = row.change.requests.first().map(|request| request.id) else { continue };
        if !given.insert(id) {
            continue;
        }
        match &snapshot {
            Some(snapshot) if exists(&id, snapshot)? => {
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

fn exists(id: &AggregateId, snapshot: &Snapshot) -> Result<bool> {
    Ok(match id {
        AggregateId::Airport(code) => snapshot.airport(*code)?.is_some(),
        AggregateId::Airplane(registration) => snapshot.airplane(*registration)?.is_some(),
        AggregateId::Rotation(rotation) => snapshot.rotation(*rotation)?.is_some(),
        AggregateId::Flight(_) | AggregateId::IdempotencyKey(_) => false,
    })
}
