//! Reads a replica's Raft state on behalf of a request that may be cancelled.

use openraft::RaftState;
use openraft::errors::Fatal;
use tokio::sync::oneshot;

use super::Replica;
use crate::replica::type_config::TypeConfig;

/// Runs `read` on the replica's task, and returns its result. Unlike `Raft::with_raft_state`, this function logs no
/// error if the caller stops waiting, which is normal after a timeout.
pub(crate) async fn read_raft_state<T: Send + 'static>(
    replica: &Replica,
    read: impl FnOnce(&RaftState<TypeConfig>) -> T + Send + 'static,
) -> Result<T, Fatal<TypeConfig>> {
    let (sender, result) = oneshot::channel();
    let request = replica.external_request(move |state| {
        // The caller may be gone.
        let _ = sender.send(read(state));
    });

    request.await?;
    result.await.map_err(|_| Fatal::Stopped)
}
