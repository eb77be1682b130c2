//! Orders a write that refers to an aggregate with a write that removes it.
//!
//! Both reserve the aggregate. However, a shard in which a write has no events logs nothing, so a new leader or a closed
//! connection ends the reservation while the write can still commit. The remover would then look for references too early.
//!
//! 1. Before it confirms such a reservation, the referring write *fences* the aggregate: it reserves the same id in the
//!    shards that store its events. It cannot lose a fence and still commit, unless a new leader recovers its prepare,
//!    and that leader answers no probe until the outcome.
//! 2. The remover reserves the aggregate, and then *probes* all other shards: it waits until they have no such fence.
//!
//! A confirmed reservation precedes the remover's, so its fences precede the probes.
//!
//! Logging the referring write's reservation instead would cost a sync.

use futures::future::try_join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::Positions;
use rotabase_engine::threshold::Threshold;

use super::key_locks::following_leader;
use super::write::Write;
use crate::error::WriteError;
use crate::node::Node;
use crate::node::barrier::Barrier;
use crate::remote::LEADER_WAIT_TIMEOUT;

/// The maximum number of aggregates in one fence or probe.
const FENCED_IDS_MAX: Threshold = Threshold::new(1024, 1);

impl<D: Domain> Write<D> {
    /// Fences those of the `referenced` aggregates whose shards log nothing for this write.
    pub(super) async fn fence_references(
        &self,
        mut referenced: Vec<D::Id>,
    ) -> Result<(), WriteError<D>> {
        if planted::has(Bug::ReferenceFencesSkipped) {
            return Ok(());
        }

        let storing = self.storing_leaders();
        referenced.retain(|id| !storing.contains_key(&self.node().shard_of(id)));

        for ids in referenced.chunks(FENCED_IDS_MAX.get()) {
            // The previous holder of an aggregate may not have ended in these shards yet.
            let fences: Vec<_> = storing
                .values()
                .map(|it| it.reserve(self.id(), ids.to_vec().into(), true))
                .collect();
            try_join_all(fences).await?;
        }
        Ok(())
    }
}

impl<D: Domain> Node<D> {
    /// Returns positions that cover every write that can still add a reference to one of the aggregates. The caller must
    /// have reserved them.
    pub async fn settle_references(&self, ids: Vec<D::Id>) -> Result<Positions, WriteError<D>> {
        if !self.inner.config.networked {
            return self.settled_barrier(LEADER_WAIT_TIMEOUT).await;
        }

        // Each probe returns later positions than the one before.
        let mut positions = Positions::default();
        for (shard, ids) in self.ids_by_shard(ids) {
            for ids in ids.chunks(FENCED_IDS_MAX.get()) {
                let instant = Some(Timestamp::default());
                let probe = Barrier {
                    fences: ids.to_vec(),
                    own_shards: vec![shard],
                    ..Barrier::at(instant)
                };
                let until = || tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
                positions =
                    Box::pin(following_leader(self, || self.pass_barrier(&probe, None, until())))
                        .await?;
            }
        }
        Ok(positions)
    }
}
