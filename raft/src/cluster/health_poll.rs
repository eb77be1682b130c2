//! Polls the other members for their clocks and disk space, and gives up leaderships if this node is unfit to lead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use super::Inner;
use super::admin::{AdminRequest, AdminResponse};
use super::fitness::HealthReport;
use crate::encoding::{decode, encode};
use crate::replica::type_config::NodeId;
use crate::steady_clock::Anchor;

/// The polling interval.
const INTERVAL: Duration = Duration::from_secs(1);

/// The timeout of one poll.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a starting node waits for a peer's clock reading before it leads without one.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(3);

/// The polling interval at startup, until a peer responds.
const RETRY_AT_START: Duration = Duration::from_millis(20);

/// For each peer, how many microseconds its clock is ahead of the local one, and whether its disk is full.
pub(super) type Conditions = BTreeMap<NodeId, (i64, bool)>;

impl Inner {
    /// Returns this node's clock reading and disk state.
    pub(super) fn condition(&self) -> HealthReport {
        let is_full = self.data.lock().as_ref().is_some_and(|data| data.is_full());
        HealthReport { now_microseconds: self.fitness.clock().wall(), is_full }
    }

    /// Polls the peers until the cluster is closed.
    pub(super) async fn compare(self: Arc<Self>) {
        let mut stopped = self.stop.subscribe();
        let started = tokio::time::Instant::now();
        loop {
            let comparing = async {
                let has_responses = self.poll_once().await;
                if !has_responses && self.fitness.yields() && started.elapsed() > STARTUP_TIMEOUT {
                    tracing::warn!(
                        "could not check the clock: no other node has reported its time"
                    );
                    self.fitness.compare(self.fitness.clock().wall(), &[]);
                }
                let waits = !has_responses && self.fitness.yields();
                tokio::time::sleep(if waits { RETRY_AT_START } else { INTERVAL }).await;
            };
            tokio::select! { biased;
                () = comparing => {}
                _ = stopped.wait_for(|stopped| *stopped) => return,
            }
        }
    }

    /// Polls all connected peers once. Returns `false` if there are peers and none responded.
    async fn poll_once(&self) -> bool {
        let state = self.view.state();
        let others = state.members.keys().filter(|it| **it != self.node_address.id);
        let others: Vec<NodeId> = others.copied().collect();

        let reached = others.iter().copied().filter(|it| self.network.reaches(*it));
        let responses = join_all(reached.map(|node_id| self.ask(node_id))).await;
        let responses: Vec<_> = responses.into_iter().flatten().collect();
        if responses.is_empty() && !others.is_empty() {
            return false;
        }

        // The wall clock can jump while the poll waits for another peer, so all offsets refer to this one reading.
        let wall = self.fitness.clock().wall();
        let conditions: Conditions = responses
            .into_iter()
            .filter_map(|(node_id, report)| {
                let (clock, is_full) = report?;
                Some((node_id, (clock.extrapolated(1).saturating_sub(wall), is_full)))
            })
            .collect();
        let report: Vec<_> = conditions.values().copied().collect();
        *self.conditions.lock() = conditions;

        let seconds = || self.fitness.offset_microseconds() / 1_000_000;
        match self.fitness.compare(wall, &report) {
            Some(true) => tracing::error!(
                seconds = seconds(),
                "the clock offset from the other nodes is too large; this node will not lead any shard until its clock is corrected"
            ),
            Some(false) => {
                tracing::info!(seconds = seconds(), "the clock is in sync with the other nodes");
            }
            None => {}
        }
        true
    }

    /// Polls one peer for its clock reading and disk state. Returns `None` if the peer does not respond. The inner value
    /// is `None` if it is out of service, and rejects the request.
    async fn ask(&self, node_id: NodeId) -> Option<(NodeId, Option<(Anchor, bool)>)> {
        let before = tokio::time::Instant::now();
        let asked = self.network.ask(self.address_of(node_id)?, encode(&AdminRequest::Condition));
        let response = tokio::time::timeout(POLL_TIMEOUT, asked).await.ok()??;
        let here = before + before.elapsed() / 2;
        match decode::<Result<AdminResponse, String>>(&response) {
            Ok(Ok(AdminResponse::Condition(condition))) => {
                Some((node_id, Some((Anchor(condition.now_microseconds, here), condition.is_full))))
            }
            _ => Some((node_id, None)),
        }
    }

    /// Returns the peers that should not lead, because their clock appears wrong or their disk is full.
    pub(super) fn unfit(&self) -> Vec<NodeId> {
        let right = self.fitness.offset_microseconds().saturating_neg();
        let is_unfit = |(ahead, is_full): &(i64, bool)| {
            *is_full
                || self
                    .fitness
                    .clock()
                    .differ(*ahead, if self.fitness.yields() { right } else { 0 })
        };
        let conditions = self.conditions.lock();
        conditions.iter().filter(|(_, it)| is_unfit(it)).map(|(node_id, _)| *node_id).collect()
    }

    /// Transfers this node's leaderships if its clock is untrusted, or if its disk is full and a peer has free space.
    pub(super) async fn yield_leaderships(&self) {
        let is_full = self.condition().is_full && self.fitness.others_have_space();
        if !is_full && !self.fitness.yields() {
            return;
        }
        let unfit = self.unfit();
        for (node, _) in self.nodes(&self.view.state()) {
            node.transfer_leadership(&unfit, &*self.network).await;
        }
    }
}
