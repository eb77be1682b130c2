//! Serves the entries of the local log to a member that is repairing its own.

use std::fmt;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};

use crate::encoding::mirror;
use crate::node::Node;
use crate::replica::records;
use crate::replica::type_config::{LogId, RaftEntry};

/// The size limit of the entries in one response. At least one entry is always returned.
const ROWS_BYTES: usize = 4 << 20;

/// A range of one member's log of a shard, sent for a repair.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct LoggedRows {
    /// The id of the member's last log entry.
    #[serde(with = "mirror")]
    pub(super) last: Option<LogId>,
    /// The entries starting at the requested index, including uncommitted ones.
    #[serde(with = "mirror")]
    pub(super) entries: Vec<RaftEntry>,
}

impl fmt::Debug for LoggedRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = self.entries.len();
        f.debug_struct("LoggedRows").field("last", &self.last).field("rows", &rows).finish()
    }
}

/// Reads a shard's log entries starting at `from`, for another member's repair.
pub(super) async fn logged_rows<D: Domain>(
    node: &Node<D>,
    shard: ShardId,
    from: LogIndex,
) -> Result<LoggedRows, String> {
    if shard.0 >= node.shards() {
        return Err(format!("shard {shard} does not exist"));
    }
    let log = Arc::clone(&node.inner.log);
    let read = move || {
        let rows = log.read(shard, from..LogIndex(u64::MAX), ROWS_BYTES)?;
        let last = log.last(shard).map(|(index, leader)| records::log_id_of(index, leader));
        let entries = rows.into_iter().map(records::entry_of).collect::<Result<_, _>>()?;
        Ok::<_, StoreError>(LoggedRows { last, entries })
    };
    let read = crate::runtime::spawn_blocking(read).await;
    read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
