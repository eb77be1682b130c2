//! Read barriers: the log positions that a reader must reach for a consistent read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::threshold::Threshold;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::encoding::domain::AsIds;
use crate::error::WriteError;
use crate::leader::proof::prove_leaderships;
use crate::leader::reply::QueuedBarrier;
use crate::leader::votes::Votes;
use crate::node::Node;
use crate::node::execute::{QueueOptions, StatementInput};
use crate::remote::{LEADER_RETRY, LEADER_WAIT_TIMEOUT, LeaderHandle, RemoteLeader, outcome_of};
use crate::request::{Outcome, Request, Timeouts};
use crate::shard::Shard;
use crate::transactions::key_locks::FENCE_TIMEOUT;

/// The most aggregates that a barrier lists as locked. For more, it waits for all proposals.
const LOCKED_AGGREGATES_MAX: Threshold = Threshold::new(256, 2);

/// The conditions for which each leader waits before it returns a log index. The index always covers the acknowledged
/// writes.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Barrier<D: Domain> {
    /// If set, the leader waits for its proposals to commit, and for the outcomes of the parts that were fully prepared
    /// before this timestamp. It gives later timestamps to later events.
    pub(crate) instant: Option<Timestamp>,
    /// The aggregates whose reservations must end first. They require an `instant`.
    #[serde(with = "AsIds::<D>")]
    pub(crate) fences: Vec<D::Id>,
    /// The shards in which the caller holds the fences itself.
    pub(crate) own_shards: Vec<ShardId>,
    /// If not empty, the leaders wait only for the proposals that change these aggregates. They exclude `fences`.
    #[serde(with = "AsIds::<D>")]
    pub(crate) locked: Vec<D::Id>,
}

impl<D: Domain> Clone for Barrier<D> {
    fn clone(&self) -> Self {
        Self {
            instant: self.instant,
            fences: self.fences.clone(),
            own_shards: self.own_shards.clone(),
            locked: self.locked.clone(),
        }
    }
}

impl<D: Domain> Barrier<D> {
    /// Returns a barrier without fences.
    pub(crate) fn at(instant: Option<Timestamp>) -> Self {
        Self { instant, fences: Vec::new(), own_shards: Vec::new(), locked: Vec::new() }
    }

    /// Returns a barrier that waits for all proposals.
    fn settled() -> Self {
        Self::at(Some(Timestamp::default()))
    }

    /// Returns a barrier that waits for the proposals that change these aggregates.
    pub(crate) fn after_locking(locked: Vec<D::Id>) -> Self {
        if locked.len() > LOCKED_AGGREGATES_MAX.get() {
            return Self::settled();
        }
        Self { locked, ..Self::settled() }
    }

    /// Returns a statement without commands. A leader responds to it once the fences are free and all earlier
    /// proposals have committed.
    fn statement(&self, shard: ShardId) -> StatementInput<D> {
        let fences = if self.own_shards.contains(&shard) { &[][..] } else { &self.fences };
        statement_without_commands(fences.to_vec())
    }

    fn timeouts(&self) -> Timeouts {
        Timeouts::from(if self.fences.is_empty() { LEADER_WAIT_TIMEOUT } else { FENCE_TIMEOUT })
    }

    /// Returns the index in the response to [`Self::statement`].
    fn index_of(
        shard: ShardId,
        response: Result<Option<Outcome>, WriteError<D>>,
    ) -> Result<LogIndex, WriteError<D>> {
        match response {
            Ok(Some(outcome)) => Ok(outcome.positions.get(shard).index()),
            Ok(None) => Err(WriteError::TooLarge),
            // The statement stores nothing, so it can be retried even if the response is lost.
            Err(WriteError::OutcomeUnknown | WriteError::Deadline) => {
                Err(WriteError::Unavailable { shard })
            }
            Err(error) => Err(error),
        }
    }
}

fn statement_without_commands<D: Domain>(ids: Vec<D::Id>) -> StatementInput<D> {
    let requests = ids.into_iter().map(Request::lock).collect();
    StatementInput::new(requests, Metadata::default(), Uuid::nil())
}

impl<D: Domain> Node<D> {
    /// Returns positions that cover every write that any node acknowledged before the call. A read at these positions
    /// is linearizable.
    pub async fn read_barrier(&self, deadline: Duration) -> Result<Positions, WriteError<D>> {
        self.barrier(Barrier::at(None), None, deadline).await
    }

    /// Returns positions that cover all events up to a timestamp, acknowledged or not. Events decided after the call
    /// get later timestamps. A future timestamp is treated as the current time.
    pub async fn timestamp_barrier(
        &self,
        instant: Timestamp,
        deadline: Duration,
    ) -> Result<Positions, WriteError<D>> {
        let instant = instant.min(self.inner.clock.tick());
        self.barrier(Barrier::at(Some(instant)), None, deadline).await
    }

    /// Returns positions that cover every write decided before the call, acknowledged or not. It does not constrain the
    /// timestamps of later writes.
    pub async fn settled_barrier(&self, deadline: Duration) -> Result<Positions, WriteError<D>> {
        self.barrier(Barrier::settled(), None, deadline).await
    }

    /// Like [`Self::read_barrier`], and also covers the proposed changes of the aggregates `ids`, in which the caller has
    /// locked rows. It waits for no sync of other aggregates.
    pub async fn barrier_after_locking(
        &self,
        ids: Vec<D::Id>,
        deadline: Duration,
    ) -> Result<Positions, WriteError<D>> {
        let shards = ids.iter().map(|id| self.shard_of(id)).collect();
        let started = tokio::time::Instant::now();
        let passed = self.barrier(Barrier::after_locking(ids), Some(&shards), deadline).await;
        self.inner.affinity.note_locking(started);
        passed
    }

    /// Waits until the node has applied all entries that are committed in the shards that it stores. The error is the
    /// reason why it has not.
    pub(crate) async fn catch_up_within(&self, timeout: Duration) -> Result<(), String> {
        let caught_up = async {
            let committed = self.read_barrier(timeout).await.map_err(|error| error.to_string())?;
            let stored =
                self.stored_shards().into_iter().map(|shard| (shard, committed.get(shard)));
            self.inner.feed.reach(&stored.collect()).await;
            Ok(())
        };
        let lags = |_| Err("this node is still catching up".to_owned());
        tokio::time::timeout(timeout, caught_up).await.unwrap_or_else(lags)
    }

    /// Returns the latest applied timestamp across all shards.
    pub fn newest_time(&self) -> Timestamp {
        let newest = |shard| self.inner.log.applied(ShardId(shard)).map(|it| it.timestamp);
        (0..self.shards()).filter_map(newest).max().unwrap_or_default()
    }

    /// Returns the node's estimate of the time, in microseconds since 2000. It differs from a wall clock that is probably
    /// wrong.
    pub fn now_microseconds(&self) -> i64 {
        self.inner.clock.now_microseconds()
    }

    /// Returns how much time has passed since a timestamp, without the part that may be due to a wrong clock.
    pub fn certain_age(&self, timestamp: Timestamp) -> Duration {
        self.inner.clock.steady().certain_age(timestamp.microseconds())
    }

    /// Returns whether a timestamp is in the future. Events can still have such timestamps if a clock was wrong.
    pub fn is_in_future(&self, instant: Timestamp) -> bool {
        instant > self.inner.clock.tick()
    }

    async fn barrier(
        &self,
        barrier: Barrier<D>,
        only: Option<&BTreeSet<ShardId>>,
        deadline: Duration,
    ) -> Result<Positions, WriteError<D>> {
        let until = tokio::time::Instant::now() + deadline;
        let leader_deadline = until.min(tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT);
        loop {
            let read = self.pass_barrier(&barrier, only, leader_deadline);
            let read = tokio::time::timeout_at(until, read).await;
            match read.unwrap_or(Err(WriteError::Deadline)) {
                Err(WriteError::NotLeader { .. } | WriteError::Unavailable { .. })
                    if self.inner.config.networked
                        && tokio::time::Instant::now() < leader_deadline =>
                {
                    tokio::time::sleep(LEADER_RETRY).await;
                }
                read => return read,
            }
        }
    }

    /// Passes a barrier in all shards, with one request per leader node. Requests and responses carry their senders'
    /// votes, so with three nodes the proofs of leadership need no further message. With `only`, the barrier's conditions
    /// need not hold in other shards.
    pub(crate) async fn pass_barrier(
        &self,
        barrier: &Barrier<D>,
        only: Option<&BTreeSet<ShardId>>,
        leader_deadline: tokio::time::Instant,
    ) -> Result<Positions, WriteError<D>> {
        let mut here = Vec::new();
        let mut there = BTreeMap::<_, (RemoteLeader, Vec<ShardId>)>::new();
        for shard in (0..self.shards()).map(ShardId) {
            match self.inner.find_leader(shard, leader_deadline).await? {
                LeaderHandle::Local(_) => here.push(shard),
                LeaderHandle::Remote(leader) => {
                    let node_id = leader.node_id();
                    there.entry(node_id).or_insert_with(|| (leader, Vec::new())).1.push(shard);
                }
            }
        }

        let applies = move |shard: &ShardId| only.is_none_or(|only| only.contains(shard));
        let plain = &Barrier::at(None);

        // The remote leaders come first, because the local proofs of leadership use the votes in their responses.
        let elsewhere = there.into_values().map(|(leader, shards)| async move {
            let barrier = if shards.iter().any(applies) { barrier } else { plain };
            let passed = leader.pass_barrier(shards.clone(), barrier, self.inner.votes()).await;
            passed.map(|(indexes, votes)| (shards, indexes, votes))
        });
        let mut passed = Vec::new();
        let mut votes = Votes::default();
        for (shards, indexes, peer_votes) in try_join_all(elsewhere).await? {
            passed.push((shards, indexes));
            votes.extend(peer_votes);
        }

        let indexes = self.pass_locally(&here, barrier, only, &votes).await?;
        passed.push((here, indexes));

        let mut positions = Positions::start(self.shards());
        for (shards, indexes) in passed {
            if shards.len() != indexes.len() {
                return Err(WriteError::Unavailable { shard: ShardId(0) });
            }
            for (shard, index) in shards.into_iter().zip(indexes) {
                positions.advance(shard, Position::end_of(index));
            }
        }
        Ok(positions)
    }

    /// Passes a barrier in locally led shards. `votes` must have been read after the barrier began. With `only`,
    /// the other shards just prove their leadership.
    pub(crate) async fn pass_locally(
        &self,
        shards: &[ShardId],
        barrier: &Barrier<D>,
        only: Option<&BTreeSet<ShardId>>,
        votes: &Votes,
    ) -> Result<Vec<LogIndex>, WriteError<D>> {
        // Advance the clock, so that later decisions get later timestamps. This fails if the requester's clock is known
        // to be wrong.
        if barrier.instant.is_some_and(|instant| !self.inner.clock.observe(instant)) {
            tracing::warn!(
                "the requested timestamp is in this node's future: the clocks of two nodes differ"
            );
            return Err(WriteError::Unavailable {
                shard: shards.first().copied().unwrap_or_default(),
            });
        }

        let mut stored = Vec::with_capacity(shards.len());
        for &shard in shards {
            stored.push(self.inner.shard(shard).ok_or(WriteError::Unavailable { shard })?);
        }
        if barrier.instant.is_none() && planted::has(Bug::StaleLeaderRead) {
            return Ok(stored.iter().map(|shard| shard.applied_index()).collect());
        }

        let led: Vec<_> = stored.iter().map(Arc::as_ref).collect();
        let replicated = stored.first().filter(|_| self.inner.config.networked);
        let in_barrier = replicated.and_then(|shard| shard.batching.waves.enter_barrier());
        let proofs = prove_leaderships(&led, votes).await?;
        drop(in_barrier);

        let mut indexes: Vec<_> = proofs.iter().map(|proof| proof.index).collect();
        let Some(instant) = barrier.instant else { return Ok(indexes) };

        let is_after_locking = !barrier.locked.is_empty();
        let mut locked = self.ids_by_shard(barrier.locked.iter().cloned());
        let mut waits = Vec::new();
        for ((shard, proof), index) in shards.iter().zip(proofs).zip(&mut indexes) {
            let statement = match locked.remove(shard) {
                Some(ids) => statement_without_commands(ids),
                None if is_after_locking || only.is_some_and(|only| !only.contains(shard)) => {
                    continue;
                }
                None => barrier.statement(*shard),
            };
            let queued = QueuedBarrier { proven: proof.leader, instant, is_after_locking };
            waits.push(self.pass_queue(*shard, statement, queued, barrier.timeouts(), index));
        }
        try_join_all(waits).await?;
        Ok(indexes)
    }

    /// Returns a position of a locally led shard that covers its commits, and its proposed changes of the aggregates `ids`.
    /// It takes no proof, so a deposed leader returns an outdated position.
    pub(crate) async fn position_after_locking(
        &self,
        shard: &Shard<D>,
        ids: Vec<D::Id>,
    ) -> Result<LogIndex, WriteError<D>> {
        let unavailable = WriteError::Unavailable { shard: shard.id };
        let (leader, mut index) = shard.presumed_leadership().await.ok_or(unavailable)?;

        let barrier = Barrier::<D>::after_locking(ids);
        let is_after_locking = !barrier.locked.is_empty();
        let queued =
            QueuedBarrier { proven: leader, instant: Timestamp::default(), is_after_locking };
        let timeouts = barrier.timeouts();
        let statement = statement_without_commands(barrier.locked);
        self.pass_queue(shard.id, statement, queued, timeouts, &mut index).await?;
        Ok(index)
    }

    /// Waits for a barrier's conditions in a leader's queue, and advances `index` to that of the response.
    async fn pass_queue(
        &self,
        shard: ShardId,
        statement: StatementInput<D>,
        queued: QueuedBarrier,
        timeouts: Timeouts,
        index: &mut LogIndex,
    ) -> Result<(), WriteError<D>> {
        let options = QueueOptions { barrier: Some(queued), ..QueueOptions::default() };
        let reply = self.put(shard, statement, options);
        let response = self.await_response(shard, reply, timeouts).await;
        *index = Barrier::index_of(shard, outcome_of(response))?.max(*index);
        Ok(())
    }
}
