//! Fetches log entries from other members to repair a corrupt local log.
//!
//! A log that has the intact entry after a gap also has the entries of that gap, so one such member is enough.
//!
//! If the end of its log is unreadable, however, a node no longer knows which entries it has acknowledged, and only one
//! other node may have them. It therefore queries all replicas and copies from the newest log, which contains every entry
//! that reached a quorum. The same follows if a later leader has replaced the entry after a gap. That entry is
//! given up only if all replicas lack it, and one has an entry of a later leader, which shows that it was not committed.

use std::collections::{BTreeMap, BTreeSet};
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
use super::{AdminRequest, AdminResponse, ClusterStatus, KnownMembers, LoggedRows, ask_within};
use crate::net::{Members, Security};
use crate::node_type::{NODE_TYPE, NodeType};
use crate::replica::placed::PLACED;
use crate::replica::records;
use crate::replica::type_config::{LogId, NodeId, RaftEntry};
use crate::storage::directory::DirectoryStore;

/// The delay before retrying the members that did not respond or rejected a request.
const PAUSE: Duration = Duration::from_secs(1);

/// How long a member may take to send its status, and to read and send entries.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
const ROWS_TIMEOUT: Duration = Duration::from_secs(15);

/// The number of pauses that the other members get to elect a leader, if none has the entry after a gap.
const ELECTION_PAUSES: u32 = 10;

const STOPPED: &str = "the node was stopped";
const UNEXPECTED: &str = "unexpected response from the other node";

/// Reads the member list, including this node, from a closed node's system shard.
pub fn known_members(control: &DirectoryStore) -> Result<Members, StoreError> {
    let mut aggregates = control.aggregates::<Control>(ShardId(0));
    let state = aggregates.load(&ClusterId)?.state;
    Ok(state.members.iter().map(|(id, member)| (*id, member.address.clone())).collect())
}

/// A source of log entries for a repair, backed by the other members.
#[derive(Debug)]
pub struct RepairSource {
    cluster: Uuid,
    here: NodeId,
    /// The other members, including those in `removed`.
    members: Members,
    removed: BTreeSet<NodeId>,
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

enum GapResponse {
    Rows(Vec<LogRow>),
    /// The member lacks the entry after the gap. Its log ends with this entry.
    Lacking(Option<LogId>),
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
            removed: BTreeSet::new(),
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

    /// Returns the members that may store a shard. A write node is omitted if no reachable member lists it as a replica,
    /// and a removed member once none lists it as a voter.
    fn possible_replicas(&mut self, shard: ShardId) -> Vec<NodeId> {
        let (reached, statuses): (Vec<NodeId>, Vec<ClusterStatus>) =
            self.members.keys().filter_map(|it| Some((*it, self.status(*it).ok()?))).unzip();
        self.update_members(&reached);

        let known = statuses.iter().filter_map(|it| it.shards.get(usize::from(shard.0)));
        let voters: BTreeSet<NodeId> = known.flat_map(|it| it.voters.iter().copied()).collect();
        let has_left = |node_id: &NodeId| {
            self.removed.contains(node_id) && !voters.is_empty() && !voters.contains(node_id)
        };
        let may_store = |node_id: &NodeId| {
            statuses.is_empty() || statuses.iter().any(|status| may_store(status, *node_id, shard))
        };
        self.members.keys().copied().filter(|it| may_store(it) && !has_left(it)).collect()
    }

    /// Learns of the admissions, moves and removals that this node has missed.
    fn update_members(&mut self, reached: &[NodeId]) {
        let request = AdminRequest::ExchangeMembers(KnownMembers::none(self.cluster));
        let lists: Vec<KnownMembers> = reached
            .iter()
            .filter_map(|node_id| match self.ask(*node_id, &request, STATUS_TIMEOUT) {
                Ok(AdminResponse::Members(known)) => Some(known),
                _ => None,
            })
            .collect();

        for KnownMembers { list, reachable, .. } in &lists {
            for (node_id, address) in &list.members {
                self.members.entry(*node_id).or_insert_with(|| address.clone());
            }
            self.members.extend(reachable.clone());
        }
        self.members.remove(&self.here);

        for KnownMembers { list, .. } in &lists {
            let is_removed = |it: &NodeId| *it <= list.last && !list.members.contains_key(it);
            self.removed.extend(self.members.keys().copied().filter(is_removed));
        }
    }

    /// Reads from the member with the newest log of a shard. Choosing that member waits for all members that may store
    /// the shard.
    fn read_newest(&mut self, shard: ShardId, from: LogIndex) -> Result<LoggedRows, StoreError> {
        // The chosen member may have failed since, or may be a write node that has deleted the shard.
        if let Some((node_id, last)) = self.newest.get(&shard)
            && let Ok(rows) = self.ask_for_rows(*node_id, shard, from)
            && rows.last >= *last
        {
            return Ok(rows);
        }

        let responses = self.ask_all(shard, from)?;
        let newest = responses.into_iter().max_by_key(|(_, rows)| rows.last);
        let Some((node_id, rows)) = newest else { return Ok(LoggedRows::default()) };
        self.newest.insert(shard, (node_id, rows.last));
        Ok(rows)
    }

    /// Waits for entries from every member that may store a shard.
    fn ask_all(
        &mut self,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<BTreeMap<NodeId, LoggedRows>, StoreError> {
        let mut responses = BTreeMap::new();
        loop {
            let mut awaited = self.possible_replicas(shard);
            awaited.retain(|it| !responses.contains_key(it));

            for node_id in &awaited {
                match self.ask_for_rows(*node_id, shard, from) {
                    Ok(rows) => drop(responses.insert(*node_id, rows)),
                    Err(why) => self.warn(*node_id, shard, "all members", &why),
                }
            }
            if awaited.iter().all(|it| responses.contains_key(it)) {
                return Ok(responses);
            }
            self.pause()?;
        }
    }

    /// Returns the members, with the last supplier first and removed ones last, because
    /// each request to a silent one takes a timeout.
    fn members_in_turn(&self) -> Vec<NodeId> {
        let supplier = self.supplier.map(|(node_id, ..)| node_id);
        let mut node_ids: Vec<NodeId> = self.members.keys().copied().collect();
        node_ids.sort_by_key(|it| (Some(*it) != supplier, self.removed.contains(it)));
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
        let rows_of = |entries: Vec<RaftEntry>| -> Vec<LogRow> {
            entries.into_iter().map(records::row_of).collect()
        };

        let supplier = (node_id, shard, end);
        if self.supplier.take_if(|it| *it == supplier).is_none() {
            let LoggedRows { last, entries } = self.ask_for_rows(node_id, shard, end)?;
            match gap.compare_end(&rows_of(entries)) {
                GapEnd::Same => {}
                GapEnd::Absent => return Ok(GapResponse::Lacking(last)),
                GapEnd::Diverged => return Err(diverged()),
            }
        }

        let LoggedRows { entries, .. } = self.ask_for_rows(node_id, shard, from)?;
        let rows = gap.select(from, rows_of(entries)).ok_or_else(diverged)?;
        self.supplier = Some(supplier);
        Ok(GapResponse::Rows(rows))
    }

    /// Requests entries once. The response names no cluster, and each request has its own connection, so the node's
    /// status is checked before and after it.
    fn ask_for_rows(
        &self,
        node_id: NodeId,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<LoggedRows, String> {
        self.status(node_id)?;
        let response = self.ask(node_id, &AdminRequest::Rows { shard, from }, ROWS_TIMEOUT)?;
        self.status(node_id)?;

        match response {
            AdminResponse::Rows(rows) => Ok(rows),
            _ => Err(UNEXPECTED.to_owned()),
        }
    }

    /// Returns the status of the node at a member's address. Fails if that node belongs to another cluster.
    fn status(&self, node_id: NodeId) -> Result<ClusterStatus, String> {
        match self.ask(node_id, &AdminRequest::Status, STATUS_TIMEOUT)? {
            AdminResponse::Status(status) if status.cluster == self.cluster => Ok(status),
            AdminResponse::Status(status) => {
                Err(format!("the address belongs to another cluster, {}", status.cluster))
            }
            _ => Err(UNEXPECTED.to_owned()),
        }
    }

    fn ask(
        &self,
        node_id: NodeId,
        request: &AdminRequest,
        timeout: Duration,
    ) -> Result<AdminResponse, String> {
        let (address, request) = (self.members[&node_id].clone(), request.clone());
        let security = Arc::clone(&self.security);
        let asked = async move { ask_within(&address, &*security, &request, timeout).await };

        let response = self.run(asked).ok_or(STOPPED)?.map_err(|error| error.to_string())?;
        response.map_err(|refusal| format!("node {node_id} has responded: {refusal}"))
    }

    fn warn(&self, node_id: NodeId, shard: ShardId, needs: &str, why: &str) {
        let address = &self.members[&node_id];
        tracing::warn!(%node_id, address, shard = shard.0, needs, why, "waiting for log entries from other nodes");
    }

    /// Waits before the next attempt. Fails if the repair was cancelled.
    fn pause(&self) -> Result<(), StoreError> {
        let paused = self.run(async { tokio::time::sleep(PAUSE).await });
        paused.ok_or_else(|| StoreError::Io(STOPPED.to_owned()))
    }

    /// Waits for a future. Returns `None` if the repair was cancelled. The future runs as a task, because a timer that
    /// this thread polls would panic when the runtime shuts down.
    fn run<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        if self.wanted.strong_count() == 0 {
            return None;
        }
        self.runtime.block_on(self.runtime.spawn(future)).ok()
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

        let mut pauses = 0;
        loop {
            let mut lacking = BTreeMap::new();
            for node_id in self.members_in_turn() {
                match self.ask_for_gap(node_id, gap, from) {
                    Ok(GapResponse::Rows(rows)) => return Ok(rows),
                    Ok(GapResponse::Lacking(last)) => {
                        lacking.insert(node_id, last);
                    }
                    Err(why) => self.warn(node_id, shard, "one member with the entries", &why),
                }
            }

            if self.possible_replicas(shard).iter().all(|it| lacking.contains_key(it)) {
                // A leader after the last one of the local log has every entry that this node has helped to commit, and
                // sends it before its own. Nothing else shows that the entry is uncommitted: the saved commit index
                // lags, and so can each member's list of voters.
                let is_later =
                    |last: &LogId| records::leader_of(last.leader_id) > gap.last_leader();
                if lacking.values().flatten().any(is_later) {
                    return Ok(Vec::new());
                }

                pauses += 1;
                if pauses > ELECTION_PAUSES {
                    return Err(StoreError::Incompatible(format!(
                        "no other node has supplied the log entries of shard {shard} up to {}, \
                         which may be committed",
                        gap.end().index.0
                    )));
                }
            }
            self.pause()?;
        }
    }

    /// A write node receives the whole log of a shard that is placed on it later.
    fn resends(&self, shard: ShardId) -> bool {
        !self.terms.contains_key(&shard)
    }
}
