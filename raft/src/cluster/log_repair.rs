//! Fetches log entries from other members to repair a corrupt local log.
//!
//! A log that has the intact entry after a gap also has the entries of that gap, so one such member is enough.
//!
//! If the end of its log is unreadable, however, a node no longer knows which entries it has acknowledged, and only one
//! other node may have them. It therefore queries all replicas and copies from the newest log, which contains every entry
//! that reached a quorum. The same follows if no member has the entry after a gap.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::repair::{EntrySource, Gap, GapEnd, MetadataLookup};
use tokio::runtime::Handle;
use uuid::Uuid;

use super::control::{ClusterId, Control};
use super::{AdminRequest, AdminResponse, ClusterStatus, LoggedRows, ask};
use crate::net::{Members, Security};
use crate::node_type::{NODE_TYPE, NodeType};
use crate::replica::placed::PLACED;
use crate::replica::records;
use crate::replica::type_config::{LogId, NodeId};
use crate::storage::aggregate_source::Store;
use crate::storage::directory::DirectoryStore;

/// The delay before retrying the members that did not respond or rejected a request.
const PAUSE: Duration = Duration::from_secs(1);

const UNEXPECTED: &str = "unexpected response from the other node";

/// Reads the member list, including this node, from a closed node's system shard.
pub fn known_members(control: &DirectoryStore) -> Result<Members, StoreError> {
    let mut aggregates = Store::<Control>::aggregates(control, ShardId(0));
    let (state, _) = aggregates.load(&ClusterId)?;
    Ok(state.members.iter().map(|(id, member)| (*id, member.address.clone())).collect())
}

/// A source of log entries for a repair, backed by the other members.
#[derive(Debug)]
pub struct RepairSource {
    cluster: Uuid,
    here: NodeId,
    members: Members,
    security: Arc<dyn Security>,
    runtime: Handle,
    /// The term of this node's last vote in each shard. It cannot have acknowledged entries of later terms.
    terms: BTreeMap<ShardId, u64>,
    /// The type of this node. A write node has no term for the shards that it does not store.
    node_type: NodeType,
    /// The member with the newest log of each shard, and the last entry that it had then.
    newest: BTreeMap<ShardId, (NodeId, Option<LogId>)>,
    /// The member that has last supplied entries of a gap, and the shard and the end of that gap.
    supplier: Option<(NodeId, ShardId, LogIndex)>,
    /// The caller cancels the repair by dropping the last strong reference.
    wanted: Weak<()>,
}

/// Entries of a node of this cluster, and its status after it has sent them.
struct Response {
    rows: LoggedRows,
    status: ClusterStatus,
}

enum GapResponse {
    Rows(Vec<LogRow>),
    /// The member lacks the entry after the gap.
    Lacking(Box<Response>),
}

impl RepairSource {
    /// Creates a source from all `members` of `cluster` except `here`. Its reads block the thread, and stop retrying
    /// once `wanted` has no strong references.
    pub fn new(
        mut members: Members,
        cluster: Uuid,
        here: NodeId,
        security: Arc<dyn Security>,
        wanted: Weak<()>,
    ) -> Self {
        members.remove(&here);
        Self {
            cluster,
            here,
            members,
            security,
            runtime: Handle::current(),
            terms: BTreeMap::new(),
            node_type: NodeType::Full,
            newest: BTreeMap::new(),
            supplier: None,
            wanted,
        }
    }

    /// Returns whether there are no other members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns the members that may store a shard. A write node is omitted if no reachable member lists it as a replica.
    fn possible_replicas(&self, shard: ShardId) -> Vec<NodeId> {
        let statuses: Vec<ClusterStatus> =
            self.members.keys().filter_map(|it| self.status(*it).ok()).collect();
        let may_store = |node_id: &NodeId| {
            statuses.is_empty() || statuses.iter().any(|status| may_store(status, *node_id, shard))
        };
        self.members.keys().copied().filter(may_store).collect()
    }

    /// Reads from the member with the newest log of a shard. The first call chooses that member, and waits for all
    /// members that may store the shard.
    fn read_newest(&mut self, shard: ShardId, from: LogIndex) -> Result<LoggedRows, StoreError> {
        if let Some((node_id, last)) = self.newest.get(&shard) {
            let rows = self.wait_for_rows(*node_id, shard, from)?;
            // A write node may have deleted the shard since it was chosen.
            if rows.last >= *last {
                return Ok(rows);
            }
        }
        let node_ids = self.possible_replicas(shard);
        let responses =
            node_ids.into_iter().map(|it| Ok((it, self.wait_for_rows(it, shard, from)?)));
        let responses = responses.collect::<Result<Vec<_>, StoreError>>()?;
        let newest = responses.into_iter().max_by_key(|(_, rows)| rows.last);
        let Some((node_id, rows)) = newest else { return Ok(LoggedRows::default()) };
        self.newest.insert(shard, (node_id, rows.last));
        Ok(rows)
    }

    fn wait_for_rows(
        &self,
        node_id: NodeId,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<LoggedRows, StoreError> {
        loop {
            match self.ask_for_rows(node_id, shard, from) {
                Ok(response) => return Ok(response.rows),
                Err(why) => self.warn(node_id, shard, &why),
            }
            self.pause()?;
        }
    }

    /// Returns the members, with the last supplier first, because each request to a silent one takes a timeout.
    fn members_in_turn(&self) -> Vec<NodeId> {
        let supplier = self.supplier.map(|(node_id, ..)| node_id);
        let mut node_ids: Vec<NodeId> = self.members.keys().copied().collect();
        node_ids.sort_by_key(|it| Some(*it) != supplier);
        node_ids
    }

    /// Requests entries of a gap from one member. A member of another history counts as one that does not respond.
    fn ask_for_gap(
        &mut self,
        node_id: NodeId,
        gap: &Gap<'_>,
        from: LogIndex,
    ) -> Result<GapResponse, String> {
        let (shard, end) = (gap.shard(), gap.end().index);
        let diverged = || format!("its log differs from this node's at or before entry {}", end.0);
        let rows_of = |rows: &LoggedRows| -> Vec<LogRow> {
            rows.entries.iter().cloned().map(records::row_of).collect()
        };

        let supplier = (node_id, shard, end);
        if self.supplier.take_if(|it| *it == supplier).is_none() {
            let response = self.ask_for_rows(node_id, shard, end)?;
            match gap.compare_end(&rows_of(&response.rows)) {
                GapEnd::Same => {}
                GapEnd::Absent => return Ok(GapResponse::Lacking(Box::new(response))),
                GapEnd::Diverged => return Err(diverged()),
            }
        }

        let response = self.ask_for_rows(node_id, shard, from)?;
        let rows = gap.select(from, rows_of(&response.rows)).ok_or_else(diverged)?;
        self.supplier = Some(supplier);
        Ok(GapResponse::Rows(rows))
    }

    /// Fails unless the entry after a gap, which all of `responses` lack, was never committed. The saved commit index
    /// lags, and so cannot show that.
    fn check_uncommitted(&self, gap: &Gap<'_>, responses: &[Response]) -> Result<(), StoreError> {
        let (shard, end) = (gap.shard(), gap.end());

        // Every later leader has the committed entries, and sends them before its own.
        let is_replaced =
            |it: &Response| it.rows.last.is_some_and(|last| last.leader_id.term > end.leader.term);

        // A quorum includes another voter, unless this node votes alone. A new node at a lost one's address is no proof.
        let has_responded = |voter: &NodeId| {
            *voter == self.here || responses.iter().any(|it| it.status.node_id == *voter)
        };
        let reached_no_quorum = |it: &Response| {
            it.status.shards.get(usize::from(shard.0)).is_some_and(|known| {
                known.voters.contains(&it.status.node_id) && known.voters.iter().all(has_responded)
            })
        };

        if responses.iter().any(|it| is_replaced(it) || reached_no_quorum(it)) {
            return Ok(());
        }
        Err(StoreError::Incompatible(format!(
            "no other node has supplied the log entries of shard {shard} up to {}, which may be committed",
            end.index.0
        )))
    }

    /// Requests entries once. The response names no cluster, and each request has its own connection, so the node's
    /// status is checked before and after it.
    fn ask_for_rows(
        &self,
        node_id: NodeId,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<Response, String> {
        self.status(node_id)?;
        let AdminResponse::Rows(rows) = self.ask(node_id, &AdminRequest::Rows { shard, from })?
        else {
            return Err(UNEXPECTED.to_owned());
        };
        Ok(Response { rows, status: self.status(node_id)? })
    }

    /// Returns the status of the node at a member's address. Fails if that node belongs to another cluster.
    fn status(&self, node_id: NodeId) -> Result<ClusterStatus, String> {
        match self.ask(node_id, &AdminRequest::Status)? {
            AdminResponse::Status(status) if status.cluster == self.cluster => Ok(status),
            AdminResponse::Status(status) => {
                Err(format!("the address belongs to another cluster, {}", status.cluster))
            }
            _ => Err(UNEXPECTED.to_owned()),
        }
    }

    fn ask(&self, node_id: NodeId, request: &AdminRequest) -> Result<AdminResponse, String> {
        let asked = ask(&self.members[&node_id], &*self.security, request);
        let response = self.runtime.block_on(asked).map_err(|error| error.to_string())?;
        response.map_err(|refusal| format!("node {node_id} has responded: {refusal}"))
    }

    fn warn(&self, node_id: NodeId, shard: ShardId, why: &str) {
        let address = &self.members[&node_id];
        tracing::warn!(%node_id, address, shard = shard.0, why, "waiting for log entries from other nodes");
    }

    /// Waits before the next attempt. Fails if the repair was cancelled.
    fn pause(&self) -> Result<(), StoreError> {
        if self.wanted.strong_count() == 0 {
            return Err(StoreError::Io("the node was stopped".to_owned()));
        }
        self.runtime.block_on(tokio::time::sleep(PAUSE));
        Ok(())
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

    fn gap_rows(&mut self, gap: &Gap<'_>, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        let shard = gap.shard();
        if self.resends(shard) {
            return Ok(Vec::new());
        }

        loop {
            let mut lacking = BTreeMap::new();
            for node_id in self.members_in_turn() {
                match self.ask_for_gap(node_id, gap, from) {
                    Ok(GapResponse::Rows(rows)) => return Ok(rows),
                    Ok(GapResponse::Lacking(response)) => drop(lacking.insert(node_id, *response)),
                    Err(why) => self.warn(node_id, shard, &why),
                }
            }

            if self.possible_replicas(shard).iter().all(|it| lacking.contains_key(it)) {
                let responses: Vec<Response> = lacking.into_values().collect();
                return self.check_uncommitted(gap, &responses).map(|()| Vec::new());
            }
            self.pause()?;
        }
    }

    /// A write node receives the whole log of a shard that is placed on it later.
    fn resends(&self, shard: ShardId) -> bool {
        !self.terms.contains_key(&shard)
    }
}
