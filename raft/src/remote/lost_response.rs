//! Learns the outcome of a single-entry write whose response was lost.
//!
//! 1. Before it sends the write, the coordinator binds it to one leadership. Any other leadership rejects it.
//! 2. Once a replica has applied an entry of a later leadership, the bound one can commit nothing more.
//! 3. The write is then stored if, and only if, an effective entry in between has its transaction id.
//!
//! "Lost responses" in `docs/internals/log.md` has the safety argument.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use uuid::Uuid;

use super::message::LeaderRequest;
use super::{LEADER_WAIT_TIMEOUT, LeaderHandle};
use crate::error::WriteError;
use crate::node::NodeInner;
use crate::replica::type_config::LeaderId;
use crate::request::{Outcome, Request};
use crate::shard::write_search::{Binding, SearchResult, WriteSearch};

/// How long a coordinator waits for the write or a later leadership to appear in the log.
pub(crate) const SEARCH_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two searches of the log.
const SEARCH_RETRY: Duration = Duration::from_millis(20);

impl<D: Domain> NodeInner<D> {
    /// Binds a write to the latest known leadership of a shard. Call it before sending the write. Returns `None` on a
    /// single node, and if no leadership is known.
    pub(crate) fn bind(&self, shard: ShardId) -> Option<Binding> {
        if !self.config.networked {
            return None;
        }
        Some(Binding {
            leadership: self.latest_leadership(shard)?,
            after: self.known_commit(shard),
        })
    }

    fn latest_leadership(&self, shard: ShardId) -> Option<LeaderId> {
        let here = self.shard(shard);
        let replica = here.as_ref().and_then(|here| here.group.raft());
        let local = replica.map(|replica| replica.server_metrics().borrow_watched().vote.leader_id);
        local.max(self.announcements.leadership(shard))
    }

    /// Returns a committed index. It covers this node's earlier writes, in case a caller has reused a transaction id.
    fn known_commit(&self, shard: ShardId) -> LogIndex {
        let applied = self.shard(shard).map_or_default(|here| here.applied_index());
        let acknowledged = self.acknowledged[usize::from(shard.0)].load(Ordering::Acquire);
        applied.max(LogIndex(acknowledged)).max(self.announcements.commit(shard))
    }

    /// Returns the outcome of a write that got no response. The error is retryable if the write will never be stored,
    /// and otherwise [`WriteError::OutcomeUnknown`]. The outcome has a version for each of `requests`.
    pub(crate) async fn learn_outcome(
        &self,
        shard: ShardId,
        binding: Option<Binding>,
        (transaction, requests): (Uuid, &[Request<D>]),
        timeout: Duration,
    ) -> Result<Outcome, WriteError<D>> {
        let mut binding = binding.ok_or(WriteError::OutcomeUnknown)?;
        let until = tokio::time::Instant::now() + timeout.min(SEARCH_TIMEOUT);

        loop {
            if planted::has(Bug::StoredWriteOverlooked) {
                binding.after = self.known_commit(shard);
            }
            let search = WriteSearch { binding, transaction, requests: requests.to_vec() };
            match self.search(shard, search).await {
                Some(SearchResult::Stored(outcome)) => return Ok(outcome),
                Some(SearchResult::NeverStored) => return Err(WriteError::Unavailable { shard }),
                Some(SearchResult::Failed) => return Err(WriteError::OutcomeUnknown),
                Some(SearchResult::AbsentUpTo(index)) => binding.after = index,
                None => {}
            }

            if self.closed.load(Ordering::Acquire) || tokio::time::Instant::now() >= until {
                return Err(WriteError::OutcomeUnknown);
            }
            tokio::time::sleep(SEARCH_RETRY).await;
        }
    }

    /// Searches the leader's replica if there is a leader, because the local one may lag or be absent. Returns `None`
    /// without a response.
    async fn search(&self, shard: ShardId, search: WriteSearch<D>) -> Option<SearchResult> {
        match self.known_leader(shard).or_else(|| self.shard(shard).map(LeaderHandle::Local))? {
            LeaderHandle::Local(here) => Some(here.search_write(search).await),
            LeaderHandle::Remote(leader) => {
                let response = leader.ask::<D, _>(&LeaderRequest::Search { shard, search });
                tokio::time::timeout(LEADER_WAIT_TIMEOUT, response).await.ok()?.ok()?
            }
        }
    }
}
