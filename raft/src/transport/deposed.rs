//! Keeps a deposed leader from sending its old vote with a newer commit index.
//!
//! openraft 0.10.0-alpha.37 checks that a replication stream's leadership is current, and only then reads the commit
//! index (openraft issue 2245). If the replica is deposed and elected again in between, the request lets a follower
//! commit entries of the old leadership that the new one has replaced. A replica saves its new vote before it commits
//! anything under it, so a check of the saved vote after the request was built closes the race.

use std::future::ready;

use futures::{Stream, StreamExt as _};
use openraft::raft::AppendEntriesRequest;

use crate::replica::log::ReplicaLog;
use crate::replica::type_config::TypeConfig;

type Request = AppendEntriesRequest<TypeConfig>;

/// Ends `requests` at the first one whose vote the replica has abandoned.
pub(super) fn while_leading(
    log: ReplicaLog,
    requests: impl Stream<Item = Request> + Unpin,
) -> impl Stream<Item = Request> + Unpin {
    requests.take_while(move |request| {
        ready(log.vote().is_none_or(|saved| saved.leader_id <= request.vote.leader_id))
    })
}

#[cfg(test)]
mod tests {
    use openraft::storage::RaftLogStorage as _;
    use rotabase_engine::position::ShardId;

    use super::*;
    use crate::replica::type_config::{LeaderId, LogId, ReplicaId, Vote};
    use crate::storage::memory::MemoryLog;

    #[tokio::test]
    async fn request_of_an_earlier_leadership_is_not_sent() {
        let leader = |term| LeaderId { term, node_id: ReplicaId(1) };
        let vote = |term| Vote { leader_id: leader(term), committed: true };
        let request = |commit_term| Request {
            vote: vote(1),
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: Some(LogId { leader_id: leader(commit_term), index: commit_term }),
        };
        let mut log = ReplicaLog::open(ShardId(0), MemoryLog::new(1).shard_log()).unwrap();
        let mut sent = while_leading(log.clone(), futures::stream::iter([request(1), request(3)]));
        log.save_vote(&vote(1)).await.unwrap();
        assert!(sent.next().await.is_some());
        log.save_vote(&vote(3)).await.unwrap();
        assert!(sent.next().await.is_none());
    }
}
