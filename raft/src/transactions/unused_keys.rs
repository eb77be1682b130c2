//! Unique keys without locks, for a database with one shard.
//!
//! One leader then decides all writes. A coordinator looks the keys of a small write up in any snapshot, and sends that
//! snapshot's log index with the commands. The leader covers the rest of the log from its memory. It accepts the write only
//! if all of this holds when it decides the commands:
//!
//! 1. It remembers the keys of all entries after that index, including the one under construction, and the write has none.
//! 2. No write with [key locks](super::key_locks) has fenced one of the keys. A later fence is followed by a probe, which
//!    waits for this write's entry.
//! 3. No prepare of an earlier leadership is open, because its fences are lost.
//!
//! Otherwise it stores nothing, and the caller falls back to key locks. Such a write keeps its fences until the leader
//! remembers its keys. The outcome of a two-phase commit has no events, so later writes need a snapshot that covers it.

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Metadata, idempotency_key_hash};
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use serde::{Deserialize, Serialize};

use super::key_locks::KeyLocks;
use crate::cancellation::WaitLimits;
use crate::encoding::domain::AsIds;
use crate::error::WriteError;
use crate::node::Node;
use crate::read_values::ReadValues;
use crate::request::{Outcome, Request};

/// The keys that a write introduces, and the log index up to which its coordinator has found them unused.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct UnusedKeys<D: Domain> {
    pub(crate) keys: Vec<u128>,
    #[serde(with = "AsIds::<D>")]
    pub(crate) fences: Vec<D::Id>,
    pub(crate) index: LogIndex,
}

impl<D: Domain> Clone for UnusedKeys<D> {
    fn clone(&self) -> Self {
        Self { keys: self.keys.clone(), fences: self.fences.clone(), index: self.index }
    }
}

impl<D: Domain> UnusedKeys<D> {
    /// Describes `keys` that a snapshot at `positions` lacks. `lock_id` is that of [`KeyLocks::new`].
    pub fn new(keys: Vec<u128>, positions: &Positions, lock_id: fn(u32) -> D::Id) -> Self {
        let KeyLocks::<D> { fences, .. } = KeyLocks::new(keys.iter().copied(), lock_id);
        Self { keys, fences, index: positions.get(ShardId(0)).index() }
    }
}

impl<D: Domain> Node<D> {
    /// Returns whether [`Node::execute_if_unused`] can store anything.
    pub fn leader_checks_keys(&self) -> bool {
        self.shards() == 1
    }

    /// Like [`Node::execute_with_read_values`], for a statement that introduces `keys`. They must include its idempotency
    /// key. Returns `None` if nothing was stored because a key may be used, or because the statement needs several steps.
    pub async fn execute_if_unused(
        &self,
        (requests, read_values): (Vec<Request<D>>, ReadValues<D>),
        metadata: Metadata,
        keys: UnusedKeys<D>,
        limits: WaitLimits,
        nowait: bool,
    ) -> Result<Option<Outcome>, WriteError<D>> {
        if !self.leader_checks_keys() {
            return Ok(None);
        }

        let key = metadata.idempotency_key.as_ref();
        let hash = key.map(|key| idempotency_key_hash(&metadata.user, key));
        assert!(hash.is_none_or(|it| keys.keys.contains(&it)), "the leader checks the stored key");

        let mut statement = self.statement(requests, read_values, metadata);
        statement.keys = Some(Box::new(keys));
        let outcome = self.execute_statement(statement, limits, nowait).await?;

        // Only events carry the key into the log.
        Ok(outcome.map(|outcome| {
            let stored_key = hash.is_some() && outcome.emitted.iter().any(|events| *events > 0);
            Outcome { stored_key, ..outcome }
        }))
    }
}
