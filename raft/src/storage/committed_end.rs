//! Finds the commit index of an offline log, for verification and for rebuilding derived data.

use rotabase_engine::db::StoreError;
use rotabase_engine::log::{LogRow, LogStore, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::rebuild::recorded_commit_index;
use rotabase_engine::threshold::Threshold;

use crate::node::read_replica::is_read_replica;
use crate::replica::records;

/// The read size when scanning the log.
const READ_BYTES: Threshold = Threshold::new(4 << 20, 128);

/// Returns the last index of a shard that is certainly committed. On a single node or a read replica, that is the end
/// of the log. On a cluster member, it is the saved commit index, which may lag.
pub fn committed_end(store: &LogStore, shard: ShardId) -> Result<Option<LogIndex>, StoreError> {
    if is_read_replica(store)? || is_single_node(store, shard)? {
        return Ok(store.marks(shard).last);
    }
    recorded_commit_index(store, shard)
}

/// Returns whether the applied membership and all later ones have a single replica.
fn is_single_node(store: &LogStore, shard: ShardId) -> Result<bool, StoreError> {
    let names_one = |row: &LogRow| {
        Ok::<_, StoreError>(records::decode_membership(&row.payload)?.nodes().count() == 1)
    };
    let applied = store.index().applied(shard);
    if let Some(index) = applied.and_then(|applied| applied.membership)
        && let Some(row) = store.get(shard, index)?
        && !names_one(&row)?
    {
        return Ok(false);
    }
    let mut next = applied.map_or(LogIndex(0), |applied| LogIndex(applied.index.0 + 1));
    loop {
        let rows = store.read(shard, next..LogIndex(u64::MAX), READ_BYTES.get())?;
        let Some(last) = rows.last() else { return Ok(true) };
        next = LogIndex(last.index.0 + 1);
        for row in rows.iter().filter(|row| row.kind == RowKind::Membership) {
            if !names_one(row)? {
                return Ok(false);
            }
        }
    }
}
