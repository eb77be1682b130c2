//! How a write gets its [reservations](crate::transactions::reservation).
//!
//! A write waits for shards only in ascending order, which prevents deadlocks but takes one round trip per shard. In a
//! cluster, it therefore first asks all shards at once, without waiting. If one is busy, it releases the others and starts
//! again in order.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join_all, try_join_all};
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{Positions, ShardId};

use super::{PIECE_REQUESTS_MAX, ShardRequests, Stage, Write};
use crate::error::WriteError;
use crate::node::Node;
use crate::remote::{LEADER_WAIT_TIMEOUT, LeaderHandle};
use crate::request::Subject;
use crate::row_locks::{LockError, RowLock};
use crate::transactions::key_locks::following_leader;
use crate::transactions::reservation::{Wanted, WriteId};

type IdsByShard<D> = BTreeMap<ShardId, Vec<<D as Domain>::Id>>;

/// A request for reservations that serves only to wait for their holders. Dropping it withdraws or releases it.
struct QueueVisit<D: Domain> {
    leader: LeaderHandle<D>,
    write: WriteId,
}

impl<D: Domain> Drop for QueueVisit<D> {
    fn drop(&mut self) {
        self.leader.abort(self.write);
    }
}

impl<D: Domain> Node<D> {
    /// Waits for the statements that currently reserve any of these aggregates. They may have been decided before a row
    /// was locked, and would then change it despite the lock.
    ///
    /// The wait follows leader changes. After an error, writers may remain in any of the shards.
    pub async fn wait_for_writers(&self, ids: Vec<D::Id>) -> Result<(), WriteError<D>> {
        // All visits count as one write toward the node's limit.
        let mut counted = self.begin(Metadata::default());
        counted.open()?;

        // Each grant is released without waiting for the other shards, so these waits cannot deadlock.
        let mut waits = Vec::new();
        for (shard, ids) in self.ids_by_shard(ids) {
            waits.push(self.wait_for_writers_in(shard, ids));
        }
        try_join_all(waits).await.map(drop)
    }

    async fn wait_for_writers_in(
        &self,
        shard: ShardId,
        ids: Vec<D::Id>,
    ) -> Result<(), WriteError<D>> {
        for piece in ids.chunks(PIECE_REQUESTS_MAX.get()) {
            let waiting = following_leader(self, || async {
                let until = tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
                let leader = self.inner.find_leader(shard, until).await?;
                let visit = QueueVisit { leader, write: self.next_write() };
                visit.leader.reserve(visit.write, piece.to_vec().into(), true).await
            });
            waiting.await?;
        }
        Ok(())
    }

    pub(crate) fn ids_by_shard(&self, ids: impl IntoIterator<Item = D::Id>) -> IdsByShard<D> {
        let mut by_shard = IdsByShard::<D>::new();
        for id in ids {
            by_shard.entry(self.shard_of(&id)).or_default().push(id);
        }
        by_shard
    }
}

impl<D: Domain> Write<D> {
    /// Names the aggregates of which a new write will only check the versions. It shares their reservations with other such
    /// writes. It must send them no command.
    #[must_use]
    pub fn only_reading(mut self, ids: BTreeSet<D::Id>) -> Self {
        assert_eq!(self.stage, Stage::New, "a reservation keeps its mode");
        self.shared = ids;
        self
    }

    /// Reserves aggregates before any command is decided, so that no other write changes them until this one ends.
    /// Returns the positions up to which the caller must read to see their current state. Waiters for one aggregate are
    /// served in arrival order.
    ///
    /// The requested rows are locked first, because waiting for a row with its aggregate reserved would block all other
    /// rows of that aggregate.
    pub async fn hold(
        &mut self,
        wanted: &BTreeSet<Subject<D>>,
    ) -> Result<Positions, WriteError<D>> {
        self.open()?;

        let row = |(id, part): &Subject<D>| {
            part.map(|part| RowLock { row: (id.clone(), part), shared: false })
        };
        let mut rows = self.node.lock_rows_for(self.transaction);
        let locked = rows.lock(wanted.iter().filter_map(row).collect(), true).await;
        match locked {
            // The write needs no locks to be correct, and a leader rejects it if it meets one.
            Ok(()) | Err(LockError::Full) => {}
            Err(LockError::Unreachable(error)) => return Err(error),
            Err(LockError::Busy(_) | LockError::Deadlock) => return Err(WriteError::Conflict),
        }
        self.rows = Some(rows);

        let mut ids: Vec<D::Id> = wanted.iter().map(|(id, _)| id.clone()).collect();
        ids.dedup();
        let by_shard = self.node.ids_by_shard(ids.iter().cloned());
        self.reserve_all(&by_shard, true).await?;
        self.held = ids;

        // The entries of earlier holders may still be in flight.
        self.node.settled_barrier(LEADER_WAIT_TIMEOUT).await
    }

    /// Waits for aggregates of one shard, and holds them until this write is dropped.
    pub(crate) async fn reserve_only(
        &mut self,
        shard: ShardId,
        ids: &[D::Id],
    ) -> Result<(), WriteError<D>> {
        self.open()?;
        self.reserve_in(shard, ids, true).await
    }

    /// Reserves the aggregates of a piece, except in the shards where [`Write::hold`] has reserved them all.
    pub(super) async fn reserve_piece(
        &mut self,
        piece: &[ShardRequests<D>],
    ) -> Result<(), WriteError<D>> {
        let mut by_shard = IdsByShard::<D>::new();
        for ShardRequests { shard, requests, .. } in piece {
            if requests.iter().any(|request| self.held.binary_search(&request.id).is_err()) {
                by_shard
                    .insert(*shard, requests.iter().map(|request| request.id.clone()).collect());
            }
        }
        self.reserve_all(&by_shard, !self.nowait).await
    }

    /// Aborts the write in all its shards, but keeps it open.
    pub(super) fn release_all(&mut self) {
        for leader in std::mem::take(&mut self.leaders).values() {
            leader.abort(self.id);
        }
        self.shards.clear();

        // A leader handles the abort later, and would then also release new reservations under the same id.
        self.id = self.node.next_write();
    }

    async fn reserve_all(
        &mut self,
        by_shard: &IdsByShard<D>,
        may_wait: bool,
    ) -> Result<(), WriteError<D>> {
        // Only a write without reservations can start again.
        let asks_all_at_once = self.shards.is_empty()
            && self.node.inner.config.networked
            && by_shard.len() > 1
            && by_shard.values().map(Vec::len).sum::<usize>() <= PIECE_REQUESTS_MAX.get();
        if asks_all_at_once {
            match self.reserve_at_once(by_shard).await {
                Err(WriteError::Conflict) if may_wait => self.release_all(),
                reserved => return reserved,
            }
        }

        for (shard, ids) in by_shard {
            for piece in ids.chunks(PIECE_REQUESTS_MAX.get()) {
                self.reserve_in(*shard, piece, may_wait).await?;
            }
        }
        Ok(())
    }

    async fn reserve_at_once(&mut self, by_shard: &IdsByShard<D>) -> Result<(), WriteError<D>> {
        for shard in by_shard.keys() {
            self.add_shard(*shard).await?;
        }

        let may_wait = planted::has(Bug::ShardsAwaitedAtOnce);
        let mut grants = Vec::with_capacity(by_shard.len());
        for (shard, ids) in by_shard {
            grants.push(self.leader_of(*shard).reserve(self.id, self.wanted(ids), may_wait));
        }
        join_all(grants).await.into_iter().collect()
    }

    async fn reserve_in(
        &mut self,
        shard: ShardId,
        ids: &[D::Id],
        may_wait: bool,
    ) -> Result<(), WriteError<D>> {
        // Waiting for an earlier shard while holding aggregates of a later one could deadlock.
        let is_in_order = self.shards.last_key_value().is_none_or(|(last, _)| *last <= shard);

        self.add_shard(shard).await?;
        self.leader_of(shard).reserve(self.id, self.wanted(ids), may_wait && is_in_order).await
    }

    /// Records a shard's leader before the first request to it, so that an abort reaches every reservation.
    async fn add_shard(&mut self, shard: ShardId) -> Result<(), WriteError<D>> {
        assert_ne!(self.stage, Stage::New, "a write is opened before it reserves aggregates");
        self.shards.entry(shard).or_default();

        if !self.leaders.contains_key(&shard) {
            let until = tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
            self.leaders.insert(shard, self.node.inner.find_leader(shard, until).await?);
        }
        Ok(())
    }

    fn wanted(&self, ids: &[D::Id]) -> Wanted<D::Id> {
        let (shared, exclusive) = ids.iter().cloned().partition(|id| self.shared.contains(id));
        Wanted { exclusive, shared }
    }
}
