//! Read barriers: the log positions that a reader must reach for a consistent read.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use openraft::ReadPolicy;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use uuid::Uuid;

use crate::error::WriteError;
use crate::leader::reply::StatementReply;
use crate::node::Node;
use crate::remote::{LEADER_RETRY, LEADER_WAIT_TIMEOUT, LeaderHandle, RemoteLeader};
use crate::shard::{Group, Shard};

impl<D: Domain> Node<D> {
    /// Returns positions that cover every write that any node acknowledged before the call. A read at these positions
    /// is linearizable.
    pub async fn read_barrier(&self, deadline: Duration) -> Result<Positions, WriteError<D>> {
        self.barrier(None, deadline).await
    }

    /// Returns positions that cover all events up to a timestamp, acknowledged or not. Events decided after the call
    /// get later timestamps. A future timestamp is treated as the current time.
    pub async fn timestamp_barrier(
        &self,
        instant: Timestamp,
        deadline: Duration,
    ) -> Result<Positions, WriteError<D>> {
        let instant = instant.min(self.inner.clock.tick());
        self.barrier(Some(instant), deadline).await
    }

    /// Returns positions that cover every write decided before the call, acknowledged or not. It does not constrain the
    /// timestamps of later writes.
    pub async fn settled_barrier(&self, deadline: Duration) -> Result<Positions, WriteError<D>> {
        self.barrier(Some(Timestamp::default()), deadline).await
    }

    /// Waits until the node has applied all entries that are committed in the shards that it stores. The error is the
    /// reason why it has not.
    pub(crate) async fn catch_up_within(&self, timeout: Duration) -> Result<(), String> {
        let caught_up = async {
            let committed = self.read_barrier(timeout).await.map_err(|error| error.to_string())?;
            let mut stored = Positions::default();
            for shard in self.stored_shards() {
                stored.advance(shard, committed.get(shard));
            }
            self.inner.feed.reach(&stored).await;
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
        instant: Option<Timestamp>,
        deadline: Duration,
    ) -> Result<Positions, WriteError<D>> {
        let until = tokio::time::Instant::now() + deadline;
        let leader_deadline = until.min(tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT);
        loop {
            let read = self.read_indexes(instant, leader_deadline);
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

    /// Collects the read indexes of all shards, with one request per leader node.
    async fn read_indexes(
        &self,
        instant: Option<Timestamp>,
        leader_deadline: tokio::time::Instant,
    ) -> Result<Positions, WriteError<D>> {
        let (mut here, mut there) =
            (Vec::new(), BTreeMap::<_, (RemoteLeader, Vec<ShardId>)>::new());
        for shard in (0..self.shards()).map(ShardId) {
            match self.inner.find_leader(shard, leader_deadline).await? {
                LeaderHandle::Local(_) => here.push(shard),
                LeaderHandle::Remote(leader) => {
                    let node_id = leader.node_id();
                    there.entry(node_id).or_insert_with(|| (leader, Vec::new())).1.push(shard);
                }
            }
        }
        let elsewhere = there.into_values().map(|(leader, shards)| async move {
            let indexes = leader.read_indexes::<D>(shards.clone(), instant).await?;
            Ok((shards, indexes))
        });
        let at_home = async { Ok((here.clone(), self.local_read_indexes(&here, instant).await?)) };
        let (at_home, elsewhere) = futures::try_join!(at_home, try_join_all(elsewhere))?;
        let mut positions = Positions::start(self.shards());
        for (shards, indexes) in elsewhere.into_iter().chain([at_home]) {
            if shards.len() != indexes.len() {
                return Err(WriteError::Unavailable { shard: ShardId(0) });
            }
            for (shard, index) in shards.into_iter().zip(indexes) {
                positions.advance(shard, Position::end_of(index));
            }
        }
        Ok(positions)
    }

    /// Returns the read indexes of locally led shards. They cover all acknowledged writes or, if `instant` is given,
    /// all events up to that time.
    pub(crate) async fn local_read_indexes(
        &self,
        shards: &[ShardId],
        instant: Option<Timestamp>,
    ) -> Result<Vec<LogIndex>, WriteError<D>> {
        let Some(instant) = instant else {
            let indexes = shards.iter().map(|shard| async {
                let here =
                    self.inner.shard(*shard).ok_or(WriteError::Unavailable { shard: *shard })?;
                read_index(&here).await
            });
            return try_join_all(indexes).await;
        };
        // Advance the clock, so that later decisions get later timestamps. This fails if the requester's clock is known
        // to be wrong.
        if !self.inner.clock.observe(instant) {
            tracing::warn!(
                "the requested timestamp is in this node's future: the clocks of two nodes differ"
            );
            return Err(WriteError::Unavailable {
                shard: shards.first().copied().unwrap_or_default(),
            });
        }
        try_join_all(shards.iter().map(|shard| self.settled_index(*shard))).await
    }

    /// Waits until the entries that a shard has proposed so far are committed, and returns a log index that covers
    /// them.
    async fn settled_index(&self, shard: ShardId) -> Result<LogIndex, WriteError<D>> {
        // The leader responds to an empty statement only after all earlier proposals have committed.
        let nothing = (Vec::new(), Metadata::default(), Uuid::nil());
        let response = self.execute_in(shard, nothing, LEADER_WAIT_TIMEOUT.into(), false);
        match response.await? {
            StatementReply::Done(outcome) => Ok(outcome?.positions.get(shard).index()),
            StatementReply::TooLong(..) => Err(WriteError::TooLarge),
        }
    }
}

/// Returns a shard's read index, which covers all entries committed before the call.
async fn read_index<D: Domain>(shard: &Shard<D>) -> Result<LogIndex, WriteError<D>> {
    if planted::has(Bug::StaleLeaderRead) {
        return Ok(LogIndex(shard.applied.lock().log_id.map_or(0, |log_id| log_id.index)));
    }
    let replica = match &shard.group {
        Group::Raft(replica) => replica,
        Group::SoleVoter(status) if status.has_ended() => return Err(shard.closed()),
        Group::SoleVoter(status) => return Ok(status.committed()),
    };
    match shard.pending_reads.track(replica.get_read_log_id(ReadPolicy::ReadIndex)).await {
        Ok((read, _)) => Ok(LogIndex(read.index())),
        Err(error) if error.fatal().is_some() => Err(shard.closed()),
        Err(error) => {
            let leader = error.forward_to_leader().and_then(|forward| forward.leader_node.clone());
            Err(WriteError::not_led(shard.id, leader))
        }
    }
}
