//! Brings this node's view of the cluster state up to date before a decision depends on it.

use std::collections::BTreeSet;

use rotabase_engine::entry::Metadata;

use super::control::{ClusterId, ClusterState, Command, Control};
use super::managed_node::ManagedNode as _;
use super::{DEADLINE, Inner};
use crate::error::WriteError;
use crate::remote::{LEADER_RETRY, LEADER_WAIT_TIMEOUT};
use crate::request::Request;
use crate::transactions::write::Write;

impl Inner {
    /// Waits until the view has every change that was committed before the call. Returns `false` if that fails.
    pub(super) async fn refresh_view(&self) -> bool {
        self.control.catch_up().await.is_ok()
            && self.view.wait_for(&self.control.applied(), DEADLINE).await
    }

    /// Returns whether the system shard confirms the members and the placement of `state`.
    pub(super) async fn confirm_placement(&self, state: &ClusterState) -> bool {
        if !self.refresh_view().await {
            return false;
        }
        let current = self.view.state();
        current.placement == state.placement && current.members.keys().eq(state.members.keys())
    }

    /// Runs `check`, and repeats it on a refreshed view if it fails. Without a quorum, the local view decides.
    pub(super) async fn check_view<T>(
        &self,
        check: impl Fn() -> Result<T, String>,
    ) -> Result<T, String> {
        if let Ok(value) = check() {
            return Ok(value);
        }
        self.refresh_view().await;
        check()
    }

    /// Excludes all other changes of the cluster state until the write ends, and waits until the view is current.
    pub(super) async fn reserve_state(&self) -> Result<Write<Control>, WriteError<Control>> {
        let mut write = self.control.begin(Metadata::default());
        let wanted = BTreeSet::from([(ClusterId, None)]);
        let held = tokio::time::timeout(DEADLINE, write.hold(&wanted)).await;
        let committed = match held {
            // Nothing has been proposed, so the outcome is known.
            Err(_) | Ok(Err(WriteError::OutcomeUnknown)) => return Err(WriteError::Deadline),
            Ok(held) => held?,
        };
        let is_current = self.view.wait_for(&committed, DEADLINE).await;
        if is_current { Ok(write) } else { Err(WriteError::Deadline) }
    }

    /// Executes `command` if `check` passes on the current view. No other change can come between the two.
    pub(super) async fn execute_checked<T>(
        &self,
        command: Command,
        check: impl Fn() -> Result<T, String>,
    ) -> Result<T, String> {
        let until = tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
        loop {
            let error = match self.reserve_state().await {
                Ok(write) => {
                    let value = check()?;
                    match self.commit(write, command.clone()).await {
                        Ok(()) => return Ok(value),
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            if !error.is_retryable(true) || tokio::time::Instant::now() >= until {
                return Err(error.to_string());
            }
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }

    async fn commit(
        &self,
        mut write: Write<Control>,
        command: Command,
    ) -> Result<(), WriteError<Control>> {
        write.decide(vec![Request::new(ClusterId, command)], DEADLINE).await?;
        let outcome = write.commit(DEADLINE).await?;
        self.view.wait_for(&outcome.positions, DEADLINE).await;
        Ok(())
    }
}
