//! The two-phase commit coordinator. It commits a statement whose commands all shards have decided.
//!
//! ```text
//! one entry in one shard      store
//! several                     prepare everywhere ──▶ decide in one shard ──▶ conclude everywhere
//! ```
//!
//! The deciding shard logs the commit decision. If possible, it is a shard with only one entry, which is then stored
//! together with the decision. A large statement prepares entries early, and these fix the deciding shard. Shards
//! without events also take part, because their reads must stay valid until the decision: they keep their reservations
//! and confirm their leadership.
//!
//! A commit continues even if its caller stops waiting. If a leader change interrupts it,
//! [`crate::transactions::resolve`] completes it. Any failure before the decision is logged means that nothing was
//! stored. If the decision's outcome is unknown, the coordinator queries the deciding shard until it responds or this
//! node closes. For a statement with one entry, it searches the log ([`crate::remote::lost_response`]).
//!
//! The response waits for the outcomes, because position tokens and read barriers must cover every acknowledged event.
//! The decision's position would not, because the feed of another shard never waits for it. Making barriers wait for
//! all open prepares would let a large COPY block every strong read. An earlier response would also save no entry, sync
//! or message, and the session's next read would still wait for the outcomes.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, EntryCounts};
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::error::WriteError;
use crate::metrics::add;
use crate::node::Node;
use crate::node_type::NodeType;
use crate::remote::LeaderHandle;
use crate::remote::lost_response::SEARCH_TIMEOUT;
use crate::request::Outcome;
use crate::transactions::orders::{
    CommitDecision, DecisionResponse, IfUndecided, Order, PartOutcome, PartReceipt,
};
use crate::transactions::reservation::WriteId;

/// The delay before retrying a shard that has lost its leader, or checking again whether it has applied an outcome.
const RETRY: Duration = Duration::from_millis(20);

/// A statement that is being committed.
#[derive(Debug)]
pub(crate) struct Commit<D: Domain> {
    pub(crate) node: Node<D>,
    pub(crate) write: WriteId,
    pub(crate) transaction: Uuid,
    /// The leader that decided the statement's commands in each shard.
    pub(crate) leaders: BTreeMap<ShardId, LeaderHandle<D>>,
    /// The number of the statement's entries in each shard.
    pub(crate) entries: BTreeMap<ShardId, u32>,
    pub(crate) attempt: Attempt,
    /// The deciding shard, if early prepares have already fixed it.
    pub(crate) deciding: Option<ShardId>,
}

impl<D: Domain> Commit<D> {
    /// Runs the commit and returns its outcome.
    pub(crate) async fn run(self) -> Result<Outcome, WriteError<D>> {
        debug_assert!(self.leaders.keys().eq(self.entries.keys()), "each shard has one leader");
        let parts: Vec<(ShardId, u32)> =
            self.entries.iter().filter(|(_, n)| **n > 0).map(|(shard, n)| (*shard, *n)).collect();
        let result = match parts.as_slice() {
            [] => self.confirm_reads().await,
            [(shard, 1)] if self.deciding.is_none() => match self.entries.len() {
                1 => self.store_in(*shard, None).await,
                _ => self.store_beside_reads(*shard).await,
            },
            _ => self.commit_parts(EntryCounts(parts)).await,
        };
        let open_writes = self.node.inner.open_writes.fetch_sub(1, Ordering::AcqRel);
        assert!(open_writes > 0, "a write ends only once");
        result.inspect(|outcome| self.node.inner.observe_outcome(outcome))
    }

    fn leader_of(&self, shard: ShardId) -> &LeaderHandle<D> {
        self.leaders.get(&shard).expect("the shard takes part in the statement")
    }

    fn shards(&self) -> Vec<ShardId> {
        self.entries.keys().copied().collect()
    }

    /// Sends an order to several shards and waits for all responses.
    async fn order(
        &self,
        shards: &[ShardId],
        order: impl Fn(oneshot::Sender<PartOutcome>) -> Order,
    ) -> Vec<PartOutcome> {
        let mut replies = Vec::with_capacity(shards.len());
        for shard in shards {
            let (reply, response) = oneshot::channel();
            self.leader_of(*shard).order(order(reply));
            replies.push(response);
        }
        let responses = join_all(replies).await;
        responses.into_iter().map(|response| response.unwrap_or(PartOutcome::Unknown)).collect()
    }

    /// Confirms the reads of a statement without events. Its outcome is never unknown, because it stores nothing.
    async fn confirm_reads(&self) -> Result<Outcome, WriteError<D>> {
        let shards = self.shards();
        let confirm =
            |reply| Order::Store { write: self.write, leadership: None, after: None, reply };
        let parts = self.order(&shards, confirm).await;

        let mut outcome = Outcome { transaction: self.transaction, ..Outcome::default() };
        for (shard, part) in shards.into_iter().zip(parts) {
            add_part(&mut outcome, shard, part)?;
        }
        Ok(outcome)
    }

    /// Stores a statement that has only one entry, with a timestamp later than `after`.
    async fn store_in(
        &self,
        shard: ShardId,
        after: Option<Timestamp>,
    ) -> Result<Outcome, WriteError<D>> {
        debug_assert_eq!(
            self.entries.values().sum::<u32>(),
            1,
            "several entries need two-phase commit"
        );
        let node = &self.node.inner;
        let binding = node.bind(shard);
        let leadership = binding.map(|it| it.leadership);

        let (reply, response) = oneshot::channel();
        self.leader_of(shard).order(Order::Store { write: self.write, leadership, after, reply });
        let Some(part) = response.await.ok().filter(|part| *part != PartOutcome::Unknown) else {
            let write = (self.transaction, [].as_slice());
            return Box::pin(node.learn_outcome(shard, binding, write, SEARCH_TIMEOUT)).await;
        };

        let mut outcome = Outcome { transaction: self.transaction, ..Outcome::default() };
        add_part(&mut outcome, shard, part)?;
        Ok(outcome)
    }

    /// Stores a single-entry statement that depends on reads in other shards.
    async fn store_beside_reads(&self, shard: ShardId) -> Result<Outcome, WriteError<D>> {
        let readers: Vec<ShardId> = self.shards().into_iter().filter(|it| *it != shard).collect();
        let prepared = self.prepare(&readers, shard).await;
        let result = match prepared {
            Ok((confirmed, confirmed_at)) => {
                let is_ordered = !planted::has(Bug::SerializableWritersUnordered);
                let mut stored = self.store_in(shard, is_ordered.then_some(confirmed_at)).await;
                if let Ok(outcome) = &mut stored {
                    outcome.positions.merge(&confirmed);
                }
                stored
            }
            Err(error) => {
                self.leader_of(shard).abort(self.write);
                Err(error)
            }
        };

        // Release the shards that were only read. They log nothing for this abort, but adopt its timestamp, so that
        // later changes to the aggregates that were read get later timestamps than this statement.
        let stored = result.as_ref().map_or(Timestamp::default(), |outcome| outcome.timestamp);
        let decision = CommitDecision::abort(self.node.inner.clock.tick_after(stored));
        if result.is_err() || !self.node.inner.config.networked {
            // A retry could otherwise meet these reservations, and a single node has no round trip to save.
            self.conclude_in(&readers, &decision).await;
            return result;
        }

        // The client need not wait. A later change waits for the reservation, and a shard adopts the timestamp before it
        // releases that. A closed connection or a failover ends the reservation without the timestamp. Waiting would not
        // prevent that, because the statement has committed. Only sentinels order timestamps under such faults.
        for reader in readers {
            let (reply, _) = oneshot::channel();
            let (attempt, write, decision) = (self.attempt, Some(self.write), decision.clone());
            self.leader_of(reader).order(Order::Conclude { attempt, write, decision, reply });
        }
        result
    }

    async fn commit_parts(&self, parts: EntryCounts) -> Result<Outcome, WriteError<D>> {
        let with_one_entry = || parts.0.iter().find(|(_, entries)| *entries == 1);
        let (deciding, own_part) = match (self.deciding, with_one_entry()) {
            (Some(deciding), _) => (deciding, false),
            (None, Some((with_one_entry, _))) => (*with_one_entry, true),
            (None, None) => (parts.0[0].0, false),
        };
        let others: Vec<ShardId> =
            self.shards().into_iter().filter(|shard| !own_part || *shard != deciding).collect();
        assert!(!others.is_empty(), "two-phase commit prepares in at least one shard");

        add(&self.node.inner.metrics.transactions, 1);
        let (prepared, prepared_at) = match self.prepare(&others, deciding).await {
            Ok(prepared) => prepared,
            Err(error) => return Err(self.give_up(&others, deciding, error).await),
        };

        // Require a commit timestamp after the latest prepare, because the deciding node's clock may be behind the
        // clocks of the nodes that prepared.
        let if_undecided =
            IfUndecided::Commit { write: self.write, after: prepared_at, parts, own_part };
        let decided = self.decide(deciding, if_undecided).await?;
        let (decision, position) = match decided {
            Ok(decided) => decided,
            Err(error) => return Err(self.give_up(&others, deciding, error).await),
        };
        if !decision.commit {
            let error = WriteError::Unavailable { shard: deciding };
            return Err(self.give_up(&others, deciding, error).await);
        }

        let mut positions = Positions::default();
        positions.advance(deciding, position);

        // The next write that reserves an aggregate which this statement only read must find this statement's events in
        // the logs. A decision entry with events (`own_part`) leads it to the other parts, so all shards conclude
        // together. Otherwise, the shards that were only read conclude last, which keeps their aggregates reserved
        // until then.
        let (writers, readers): (Vec<ShardId>, Vec<ShardId>) =
            others.iter().partition(|shard| own_part || self.entries[shard] > 0);
        for shards in [writers, readers] {
            let concluded = self.conclude_in(&shards, &decision).await;
            for (shard, part) in shards.iter().zip(concluded) {
                let position = match part.receipt() {
                    Some(receipt) => receipt.position,
                    None => self.wait_until_concluded(*shard, prepared.get(*shard)).await?,
                };
                positions.advance(*shard, position);
            }
        }

        Ok(Outcome {
            positions,
            timestamp: decision.timestamp,
            transaction: self.transaction,
            ..Outcome::default()
        })
    }

    /// Prepares the statement in `shards`. Returns the positions of the prepares and their latest timestamp.
    async fn prepare(
        &self,
        shards: &[ShardId],
        deciding: ShardId,
    ) -> Result<(Positions, Timestamp), WriteError<D>> {
        let (attempt, write) = (self.attempt, self.write);
        let mut positions = Positions::default();
        let mut prepared_at = Timestamp::default();
        let parts =
            self.order(shards, |reply| Order::Prepare { write, attempt, deciding, reply }).await;
        for (shard, part) in shards.iter().zip(parts) {
            if planted::has(Bug::DecisionBeforePrepares) {
                continue;
            }
            // No decision is logged yet, so the prepared entries will have no effect after a failure.
            let receipt = receipt_of::<D>(*shard, part)?;
            prepared_at = prepared_at.max(receipt.timestamp);
            positions.advance(*shard, receipt.position);
        }
        Ok((positions, prepared_at))
    }

    /// Requests the commit decision until it is known. The inner error is a definite rejection. The outer error means
    /// that the node closed while the outcome was unknown.
    async fn decide(
        &self,
        deciding: ShardId,
        mut if_undecided: IfUndecided,
    ) -> Result<Result<(CommitDecision, Position), WriteError<D>>, WriteError<D>> {
        let mut certain = true;
        let mut leader = Some(self.leader_of(deciding).clone());
        loop {
            assert!(
                certain || matches!(if_undecided, IfUndecided::Abort),
                "a coordinator asks to commit only once"
            );

            let (reply, response) = oneshot::channel();
            if let Some(leader) = &leader {
                leader.order(Order::Decide { attempt: self.attempt, if_undecided, reply });
            } else {
                drop(reply);
            }

            match response.await {
                Ok(DecisionResponse::Decided { decision, position }) => {
                    return Ok(Ok((decision, position)));
                }
                Ok(DecisionResponse::Refused(leader)) if certain => {
                    return Ok(Err(WriteError::not_led(deciding, leader)));
                }
                Ok(DecisionResponse::Refused(_) | DecisionResponse::Unknown) | Err(_) => {}
            }

            // The request may have taken effect, so from now on only the log determines the outcome.
            certain = false;
            if_undecided = IfUndecided::Abort;
            if self.node.inner.closed.load(Ordering::Acquire) {
                return Err(WriteError::OutcomeUnknown);
            }

            tokio::time::sleep(RETRY).await;
            leader = self.node.inner.known_leader(deciding);
        }
    }

    /// Aborts the statement in all shards and returns `error`.
    async fn give_up(
        &self,
        others: &[ShardId],
        deciding: ShardId,
        error: WriteError<D>,
    ) -> WriteError<D> {
        add(&self.node.inner.metrics.transactions_given_up, 1);
        if !others.contains(&deciding) {
            self.leader_of(deciding).abort(self.write);
        }
        let decision = CommitDecision::abort(self.node.inner.clock.tick());
        self.conclude_in(others, &decision).await;
        error
    }

    async fn conclude_in(&self, shards: &[ShardId], decision: &CommitDecision) -> Vec<PartOutcome> {
        let (attempt, write) = (self.attempt, Some(self.write));
        let responses =
            if planted::has(Bug::DroppedOutcome) { shards.len().min(1) } else { shards.len() };
        self.order(&shards[..responses], |reply| Order::Conclude {
            attempt,
            write,
            decision: decision.clone(),
            reply,
        })
        .await
    }

    /// Waits until a shard has applied the prepares up to `prepared` and the outcomes that recovery logs for them. Returns [`WriteError::OutcomeUnknown`] if the node closes first.
    async fn wait_until_concluded(
        &self,
        shard: ShardId,
        prepared: Position,
    ) -> Result<Position, WriteError<D>> {
        loop {
            if let Some(applied) = self.concluded_at(shard, prepared.index()).await {
                return Ok(Position::end_of(applied));
            }
            if self.node.inner.closed.load(Ordering::Acquire) {
                return Err(WriteError::OutcomeUnknown);
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Returns an applied index that covers the attempt's outcomes in a shard. A write node also asks the leader, because
    /// its own replica may be absent or about to be deleted.
    async fn concluded_at(&self, shard: ShardId, prepared: LogIndex) -> Option<LogIndex> {
        let (node, attempt) = (&self.node.inner, self.attempt);
        let local = node.shard(shard).and_then(|here| here.concluded_at(attempt, prepared));
        if local.is_some() || node.node_type == NodeType::Full {
            return local;
        }
        if planted::has(Bug::OutcomeAssumed) {
            return Some(prepared);
        }
        match node.known_leader(shard)? {
            LeaderHandle::Local(_) => None,
            LeaderHandle::Remote(leader) => leader.concluded_at(attempt, prepared).await,
        }
    }
}

/// Adds a shard's response to the outcome of a one-phase commit. Fails if the shard rejected its part.
fn add_part<D: Domain>(
    outcome: &mut Outcome,
    shard: ShardId,
    part: PartOutcome,
) -> Result<(), WriteError<D>> {
    let receipt = receipt_of::<D>(shard, part)?;
    outcome.positions.advance(shard, receipt.position);
    outcome.timestamp = outcome.timestamp.max(receipt.timestamp);
    Ok(())
}

/// Returns an order's receipt, or a retryable error. If the order can commit events, the caller must first handle an
/// unknown outcome.
fn receipt_of<D: Domain>(shard: ShardId, part: PartOutcome) -> Result<PartReceipt, WriteError<D>> {
    match part {
        PartOutcome::Logged(receipt) | PartOutcome::Confirmed(receipt) => Ok(receipt),
        PartOutcome::Refused(leader) => Err(WriteError::not_led(shard, leader)),
        PartOutcome::Unknown => Err(WriteError::Unavailable { shard }),
    }
}
