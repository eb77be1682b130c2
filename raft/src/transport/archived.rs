//! Replicates entries that the leader has moved to the log archive.
//!
//! A new leader finds the end of each follower's log by binary search, and openraft sends entries with every probe. If
//! those came from the archive, an archive outage would keep the shard from committing. The log therefore gives openraft
//! placeholders for archived entries, and this module keeps them from reaching a follower. It asks whether the follower
//! has the entries, and reads the archive only for a follower that does not.

use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::{once, unfold};
use openraft::raft::{StreamAppendError, StreamAppendResult};

use super::{AppendRequest, AppendRequests, CallError, Route, Transport, unreachable};
use crate::replica::log::{ReplicaLog, is_placeholder};
use crate::replica::type_config::{LogId, TypeConfig};

/// Returns whether the request's entries are placeholders. A request never mixes them with real entries.
pub(super) fn has_placeholders(request: &AppendRequest) -> bool {
    request.entries.first().is_some_and(is_placeholder)
}

/// Returns the follower's response to a request with placeholders, or `None` if the follower needs the real entries.
///
/// By Raft's log matching property, a follower that has the last of the entries has all of them.
pub(super) async fn probe(
    transport: &Arc<dyn Transport>,
    route: &Route,
    request: &AppendRequest,
) -> Result<Option<StreamAppendResult<TypeConfig>>, CallError> {
    // These are streams and not single appends, because a follower takes a conflicting single append for a heartbeat
    // and concludes that its disk was rolled back.
    let has_entry = async |prev_log_id: Option<LogId>| {
        let empty = AppendRequest { prev_log_id, entries: Vec::new(), ..*request };
        let requests = Box::pin(once(std::future::ready(empty)));
        let mut responses = transport.stream_append(route.clone(), requests).await?;
        responses.next().await.unwrap_or_else(|| Err(unreachable("the stream was lost")))
    };
    match has_entry(request.entries.last().map(|entry| entry.log_id)).await? {
        Err(StreamAppendError::Conflict(_)) => {}
        response => return Ok(Some(response)),
    }
    Ok(has_entry(request.prev_log_id).await?.err().map(Err))
}

/// Replaces the placeholders in a stream of requests by entries from the archive.
///
/// The stream ends after a request that the read limit has shortened, and before one that cannot be read. openraft then
/// resumes after the last acknowledged entry.
pub(super) fn load_entries(log: ReplicaLog, requests: AppendRequests) -> AppendRequests {
    Box::pin(unfold(Some((log, requests)), async |state| {
        let (log, mut requests) = state?;
        let mut request = requests.next().await?;
        let requested = request.entries.len();
        if has_placeholders(&request) {
            request.entries = log.read_archived(&request.entries).await?;
        }
        let is_whole = request.entries.len() == requested;
        Some((request, is_whole.then_some((log, requests))))
    }))
}
