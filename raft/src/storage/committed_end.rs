//! Finds the commit index and the memberships of an offline log.

use rotabase_engine::db::StoreError;
use rotabase_engine::log::{LogStore, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::rebuild::recorded_commit_index;
use rotabase_engine::threshold::Threshold;

use crate::node::read_replica::is_read_replica;
use crate::replica::records;
use crate::replica::type_config::{Membership, NodeId};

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
    any_membership(store, shard, |it| it.nodes().count() != 1).map(|is_shared| !is_shared)
}

/// Returns whether the newest membership of some shard has a node other than `here`.
pub fn names_other_nodes(store: &LogStore, here: NodeId) -> Result<bool, StoreError> {
    for shard in store.shards() {
        let mut newest = None;
        any_membership(store, shard, |it| {
            newest = Some(it);
            false
        })?;
        if newest.is_some_and(|it| it.nodes().any(|(_, node)| node.id != here)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Tests the applied membership and the later ones in order, and reads no further than the first match.
fn any_membership(
    store: &LogStore,
    shard: ShardId,
    mut matches: impl FnMut(Membership) -> bool,
) -> Result<bool, StoreError> {
    let applied = store.index().applied(shard);
    if let Some(index) = applied.and_then(|applied| applied.membership)
        && let Some(row) = store.get(shard, index)?
        && matches(records::decode_membership(&row.payload)?)
    {
        return Ok(true);
    }
    let mut next = applied.map_or(LogIndex(0), |applied| LogIndex(applied.index.0 + 1));
    loop {
        let rows = store.read(shard, next..LogIndex(u64::MAX), READ_BYTES.get())?;
        let Some(last) = rows.last() else { return Ok(false) };
        next = LogIndex(last.index.0 + 1);
        for row in rows.iter().filter(|row| row.kind == RowKind::Membership) {
            if matches(records::decode_membership(&row.payload)?) {
                return Ok(true);
            }
        }
    }
}
