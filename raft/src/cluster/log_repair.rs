//! Fetches log entries from other members to repair a corrupt local log.
//!
//! All replicas of a shard have the same committed entries, so any of them can supply these. If the end of its log is
//! unreadable, however, a node no longer knows which entries it has acknowledged, and only one other node may have them.
//! It therefore queries all replicas and copies from the newest log, which contains every entry that reached a quorum.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::repair::{EntrySource, MetadataLookup};
use rotabase_engine::varint::Reader;
use tokio::runtime::Handle;

use super::control::{ClusterId, Control};
use super::{AdminRequest, AdminResponse, ClusterStatus, ask};
use crate::net::{Members, Security};
use crate::node::Node;
use crate::node_type::{NODE_TYPE, NodeType};
use crate::remote::codec::Codec;
use crate::replica::placed::PLACED;
use crate::replica::records;
use crate::replica::type_config::{LogId, NodeId, RaftEntry};
use crate::storage::aggregate_source::Store;
use crate::storage::directory::DirectoryStore;

/// The size limit of the entries in one response. At least one entry is always returned.
const ROWS_BYTES: usize = 4 << 20;

/// The delay before retrying a member that did not respond or rejected the request.
const PAUSE: Duration = Duration::from_secs(1);

/// A range of one member's log of a shard, sent for a repair.
#[derive(Clone, Default)]
pub struct LoggedRows {
    /// The id of the member's last log entry.
    last: Option<LogId>,
    /// The entries starting at the requested index, including uncommitted ones.
    entries: Vec<RaftEntry>,
}

impl fmt::Debug for LoggedRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = self.entries.len();
        f.debug_struct("LoggedRows").field("last", &self.last).field("rows", &rows).finish()
    }
}

impl Codec for LoggedRows {
    fn put(&self, out: &mut Vec<u8>) {
        self.last.put(out);
        self.entries.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { last: Codec::get(from)?, entries: Codec::get(from)? })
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

/// Reads the member list, including this node, from a closed node's system shard.
pub fn known_members(control: &DirectoryStore) -> Result<Members, StoreError> {
    let mut aggregates = Store::<Control>::aggregates(control, ShardId(0));
    let (state, _) = aggregates.load(&ClusterId)?;
    Ok(state.members.iter().map(|(id, member)| (*id, member.address.clone())).collect())
}

/// A source of log entries for a repair, backed by the other members. A shard's first read waits for all members
/// that may store the shard to respond.
#[derive(Debug)]
pub struct RepairSource {
    members: Members,
    security: Arc<dyn Security>,
    runtime: Handle,
    /// The term of this node's last vote in each shard. It cannot have acknowledged entries of later terms.
    terms: BTreeMap<ShardId, u64>,
    /// The type of this node. A write node has no term for the shards that it does not store.
    node_type: NodeType,
    /// The member with the newest log of each shard, and the last entry that it had then.
    newest: BTreeMap<ShardId, (NodeId, Option<LogId>)>,
    /// The caller cancels the repair by dropping the last strong reference.
    wanted: Weak<()>,
}

impl RepairSource {
    /// Creates a source from all `members` except `here`. Its reads block the thread, and stop retrying once `wanted`
    /// has no strong references.
    pub fn new(
        mut members: Members,
        here: NodeId,
        security: Arc<dyn Security>,
        wanted: Weak<()>,
    ) -> Self {
        members.remove(&here);
        let terms = BTreeMap::new();
        let newest = BTreeMap::new();
        let node_type = NodeType::Full;
        Self { members, security, runtime: Handle::current(), terms, node_type, newest, wanted }
    }

    /// Returns whether there are no other members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns the members that may store a shard. A write node is omitted if no reachable member lists it as a replica.
    fn possible_replicas(&self, shard: ShardId) -> Vec<NodeId> {
        let status = |address: &String| match self.runtime.block_on(ask(
            address,
            &*self.security,
            &AdminRequest::Status,
        )) {
            Ok(Ok(AdminResponse::Status(status))) => Some(status),
            _ => None,
        };
        let statuses: Vec<ClusterStatus> = self.members.values().filter_map(status).collect();
        let may_store = |node_id: &NodeId| {
            statuses.is_empty() || statuses.iter().any(|status| may_store(status, *node_id, shard))
        };
        self.members.keys().copied().filter(may_store).collect()
    }

    /// Reads from the member with the newest log of a shard, and chooses that member on the first call.
    fn read_newest(&mut self, shard: ShardId, from: LogIndex) -> Result<LoggedRows, StoreError> {
        if let Some((node_id, last)) = self.newest.get(&shard) {
            let rows = self.ask(*node_id, shard, from)?;
            // A write node may have deleted the shard since it was chosen.
            if rows.last >= *last {
                return Ok(rows);
            }
        }
        let node_ids = self.possible_replicas(shard);
        let responses = node_ids.into_iter().map(|it| Ok((it, self.ask(it, shard, from)?)));
        let responses = responses.collect::<Result<Vec<_>, StoreError>>()?;
        let newest = responses.into_iter().max_by_key(|(_, rows)| rows.last);
        let Some((node_id, rows)) = newest else { return Ok(LoggedRows::default()) };
        self.newest.insert(shard, (node_id, rows.last));
        Ok(rows)
    }

    fn ask(
        &self,
        node_id: NodeId,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<LoggedRows, StoreError> {
        let address = &self.members[&node_id];
        let request = AdminRequest::Rows { shard, from };
        loop {
            let asked = ask(address, &*self.security, &request);
            let why = match self.runtime.block_on(asked) {
                Ok(Ok(AdminResponse::Rows(rows))) => return Ok(rows),
                Ok(Ok(_)) => "unexpected response from the other node".to_owned(),
                Ok(Err(refusal)) => format!("node {node_id} has responded: {refusal}"),
                Err(error) => error.to_string(),
            };
            tracing::warn!(%node_id, address, shard = shard.0, why, "waiting for log entries from other nodes");
            if self.wanted.strong_count() == 0 {
                return Err(StoreError::Io("the node was stopped".to_owned()));
            }
            self.runtime.block_on(tokio::time::sleep(PAUSE));
        }
    }
}

/// Returns whether a node may have a replica of a shard, judging by one member's status.
fn may_store(status: &ClusterStatus, node_id: NodeId, shard: ShardId) -> bool {
    let mut members = status.members.iter();
    let is_write_node = members.any(|it| it.node_id == node_id && it.node_type == NodeType::Write);
    let known = status.shards.get(usize::from(shard.0)).filter(|it| it.leader.is_some());
    let is_listed =
        known.is_none_or(|it| it.voters.contains(&node_id) || it.learners.contains(&node_id));
    let is_target = status.placement.of(shard).is_none_or(|voters| voters.contains(&node_id));
    !is_write_node || is_listed || is_target
}

impl EntrySource for RepairSource {
    fn begin(&mut self, shard: ShardId, record: &MetadataLookup<'_>) -> Result<(), StoreError> {
        if shard == ShardId(0) {
            self.node_type = NodeType::from_record(record(NODE_TYPE)?)?;
        }
        if self.node_type == NodeType::Write && record(PLACED)?.is_none() {
            return Ok(());
        }
        let vote =
            record(records::VOTE)?.map(|vote: Bytes| records::decode_vote(&vote)).transpose()?;
        self.terms.insert(shard, vote.map_or(0, |vote| vote.leader_id.term));
        Ok(())
    }

    fn rows(&mut self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        let Some(term) = self.terms.get(&shard).copied() else { return Ok(Vec::new()) };
        let LoggedRows { entries, .. } = self.read_newest(shard, from)?;

        // The cluster can write faster than this node copies, so the repair omits the entries that arrive meanwhile.
        let end = self.newest.get(&shard).and_then(|(_, last)| last.map(|it| LogIndex(it.index)));
        let rows = entries.into_iter().map(records::row_of);
        Ok(rows.take_while(|row| row.leader.term <= term && Some(row.index) <= end).collect())
    }

    /// A write node receives the whole log of a shard that is placed on it later.
    fn resends(&self, shard: ShardId) -> bool {
        !self.terms.contains_key(&shard)
    }
}
