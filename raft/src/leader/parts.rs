//! A leader task's handling of its shard's part of a multi-shard statement.
//!
//! The leader decides a part's commands on request and keeps the result in memory. Once all shards have done so, the
//! coordinator orders it to store or prepare the part. An abort or a loss of leadership discards the part from memory.
//! Entries that are already prepared stay in the log and still need an outcome.

use std::sync::Arc;

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, CommitStep, EntryBuilder};
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;
use tokio::sync::oneshot;

use super::claims::DraftClaim;
use super::part_progress::PartProgress;
use super::proposal::Response;
use super::speculation::{DecideError, Draft, PartitionedEntries};
use super::{LeaderTask, may_store};
use crate::error::WriteError;
use crate::metrics::add;
use crate::replica::type_config::LeaderId;
use crate::request::{Decided, Request};
use crate::transactions::orders::{
    DecisionResponse, Order, PartDecided, PartFailure, PartJob, PartOutcome,
};
use crate::transactions::reservation::WriteId;

/// The decided but uncommitted states and events of a statement in one shard.
#[derive(Debug)]
pub(super) struct StatementPart<D: Domain> {
    pub(super) claim: DraftClaim<D>,
    pub(super) draft: Draft<D>,
    pub(super) entries: PartitionedEntries,
    /// The entries that are already prepared, if the statement is large.
    pub(super) early: Option<EarlyPrepares>,
    /// The exclusive lower bound for the timestamp of the part's events.
    pub(super) after: Timestamp,
    /// Whether a request has failed. The draft then no longer matches the entries, so the part can only abort.
    has_failed: bool,
}

/// The entries of a large statement that were prepared while its remaining commands were still being decided.
#[derive(Debug)]
pub(super) struct EarlyPrepares {
    pub(super) attempt: Attempt,
    pub(super) deciding: ShardId,
    pub(super) progress: Arc<PartProgress>,
    /// The number of events in each entry.
    pub(super) events: Vec<usize>,
}

impl<D: Domain> LeaderTask<D> {
    pub(super) async fn decide_part(
        &mut self,
        leader: LeaderId,
        (timestamp, time): (Timestamp, Timestamp),
        job: PartJob<D>,
    ) {
        let PartJob { write, attempt, deciding, continues, requests, read_values, metadata, reply } =
            job;
        if reply.is_closed() {
            return;
        }

        let transaction = metadata.transaction.unwrap_or_default();
        let taken = if self.shard.row_locks.blocks(transaction, &requests) {
            Err(WriteError::Conflict)
        } else if let Some(full) = self.refusal_for_full_disk(&requests) {
            Err(full)
        } else {
            self.take_part(write, continues, &requests)
        };
        let mut part = match taken {
            Ok(part) => part,
            Err(error) => {
                // The requester may have gone.
                let _ = reply.send(Err(PartFailure::Other(error)));
                return;
            }
        };

        part.after = part.after.max(time);
        let StatementPart { claim, draft, entries, .. } = &mut part;
        let decided = crate::offload::run_if_large(requests.len(), || {
            claim.extend(&requests)?;
            let requests = self.speculation.renew_checks(draft, &requests, &read_values)?;
            let parallelism = crate::runtime::parallelism();
            self.speculation.decide_long(draft, &requests, &metadata, entries, parallelism)
        });

        let response = match decided {
            Ok(Decided { versions, emitted }) => {
                assert_eq!(versions.len(), requests.len(), "each request has a version");
                self.prepare_early(leader, timestamp, (attempt, deciding), &mut part).await;
                let early = part.early.as_ref().map_or(0, |early| early.events.len());
                let entries = u32::try_from(early + part.entries.count())
                    .expect("the entry count fits 32 bits");
                let bytes = part.entries.bytes() + part.draft.bytes();
                Ok(PartDecided { versions, emitted, bytes, entries, prepared: early > 0 })
            }
            Err(DecideError::Refused(request, refusal)) => {
                add(&self.shard.metrics.refusals, 1);
                Err(PartFailure::Refused(request, refusal))
            }
            Err(DecideError::Mismatch(requests)) => {
                add(&self.shard.metrics.refusals, 1);
                Err(PartFailure::Mismatch(requests))
            }
            Err(undecided) => Err(PartFailure::Other(self.explain(undecided))),
        };

        // Keep the part even after a refusal or a lost reply. The coordinator will abort it, and its prepared entries
        // then need an outcome.
        part.has_failed = response.is_err();
        let replaced = self.parts.insert(write, part);
        assert!(replaced.is_none(), "a statement has one part per shard");

        match response {
            Err(failure) if !planted::has(Bug::PartRefusedWithoutProof) => {
                self.responses.push(Response::RefusedPart { failure, reply });
            }
            // An accepted part gets its proof of leadership when it is stored or prepared. The requester may have gone.
            response => drop(reply.send(response)),
        }
    }

    /// Removes and returns the part that a job continues, or starts a new part. Fails if its reservations or earlier
    /// decisions were lost.
    fn take_part(
        &mut self,
        write: WriteId,
        continues: bool,
        requests: &[Request<D>],
    ) -> Result<StatementPart<D>, WriteError<D>> {
        // An abort or a recovered prepare may have taken the reservations.
        if !self.shard.reservations.covers(write, requests) {
            return Err(WriteError::Conflict);
        }
        // The coordinator may have validated reads that only these reservations protected.
        if self.shard.reservations.has_expired(write) {
            return Err(WriteError::Unavailable { shard: self.shard.id });
        }

        match (self.parts.remove(&write), continues) {
            (Some(part), true) if !part.has_failed => Ok(part),
            (None, false) => Ok(StatementPart {
                claim: self.claims.begin(),
                draft: Draft::default(),
                entries: PartitionedEntries::default(),
                early: None,
                after: Timestamp::default(),
                has_failed: false,
            }),
            (part, _) => {
                // The earlier decisions have failed, or were discarded in a leader change.
                self.parts.extend(part.map(|part| (write, part)));
                Err(WriteError::Unavailable { shard: self.shard.id })
            }
        }
    }

    /// Removes a part in order to log its entries. Returns `None` if it is lost, and aborts it if it has failed.
    pub(super) fn take_part_to_log(&mut self, write: WriteId) -> Option<StatementPart<D>> {
        if self.parts.get(&write)?.has_failed {
            self.drop_parts([write]);
        }
        self.parts.remove(&write)
    }

    /// Prepares the full entries of a large statement, so that they need not stay in memory.
    async fn prepare_early(
        &mut self,
        leader: LeaderId,
        timestamp: Timestamp,
        (attempt, deciding): (Attempt, ShardId),
        part: &mut StatementPart<D>,
    ) {
        let full = part.entries.take_full();
        if full.is_empty() {
            return;
        }
        // Statements decided earlier in this batch must come first in the log.
        self.propose(leader, timestamp).await;
        let early = part.early.get_or_insert_with(|| EarlyPrepares {
            attempt,
            deciding,
            progress: PartProgress::open(),
            events: Vec::new(),
        });
        early.events.extend(full.iter().map(EntryBuilder::len));
        let progress = Arc::clone(&early.progress);
        let prepared_at = self.shard.clock.tick_after(part.after);
        self.propose_prepares(leader, (attempt, deciding), (full, prepared_at), &progress).await;
    }

    /// Discards the parts of aborted statements and releases their aggregates. Prepared entries first get an outcome in
    /// the log.
    pub(super) fn drop_parts(&mut self, aborted: impl IntoIterator<Item = WriteId>) {
        for write in aborted {
            match self.parts.remove(&write) {
                Some(StatementPart { early: Some(early), claim, .. }) => {
                    self.attempts.end_later(write, claim, early);
                }
                // A prepared part keeps its reservations until the decision is known.
                None if self.attempts.abandon(write) => {}
                _ => self.release_unless_prepared(write),
            }
        }
        self.orphan_abandoned();
    }

    /// Proposes a statement's only entry, or confirms leadership if it emitted no events. Then releases its aggregates.
    pub(super) async fn store_part(
        &mut self,
        leader: LeaderId,
        write: WriteId,
        reads_confirmed_at: Timestamp,
        reply: oneshot::Sender<PartOutcome>,
    ) {
        let Some(StatementPart { draft, entries, early, after, .. }) = self.take_part_to_log(write)
        else {
            return self.refuse_part(write, reply);
        };
        assert!(early.is_none(), "a prepared part is decided and concluded");

        self.shard.clock.observe(reads_confirmed_at);
        let timestamp = self.shard.clock.tick_after(after.max(reads_confirmed_at));

        let mut entries = entries.into_entries().into_iter();
        let response = Response::Part(PartProgress::new(1, reply));
        match entries.next() {
            None => self.confirm(leader, timestamp, vec![response]),
            Some(entry) => {
                assert!(entries.next().is_none(), "several entries are prepared and decided");
                let sequence = self.speculation.sequence();
                self.note_times(timestamp, sequence, draft.ids().into_iter());
                self.speculation.accept(draft, sequence);
                if !planted::has(Bug::FallbackKeysForgotten) {
                    self.remember_keys_of(&entry);
                }
                let step = (&CommitStep::Events, entry.len());
                self.propose_step(leader, timestamp, entry, step, vec![response]).await;
            }
        }
        self.shard.reservations.release(write);
    }

    pub(super) fn refuse_part(&self, write: WriteId, reply: oneshot::Sender<PartOutcome>) {
        self.release_unless_prepared(write);
        // The client may have disconnected. This shard stored nothing.
        let _ = reply.send(PartOutcome::Refused(self.shard.leader_elsewhere()));
    }

    /// Processes the queued aborts and orders from the coordinators of multi-shard statements.
    pub(super) async fn follow_part_orders(&mut self, leader: LeaderId) {
        loop {
            let (aborted, order) = {
                let mut part_orders = self.shard.part_orders.lock();
                if part_orders.aborted.is_empty() && part_orders.orders.is_empty() {
                    break;
                }
                (std::mem::take(&mut part_orders.aborted), part_orders.orders.pop_front())
            };
            self.drop_parts(aborted);
            if let Some(order) = order {
                self.follow_order(leader, order).await;
            }
        }
        self.end_aborted(leader).await;
        self.orphan_abandoned();
        self.take_up_waiting();
    }

    async fn follow_order(&mut self, leader: LeaderId, order: Order) {
        match order {
            Order::Store { write, leadership, after, reply } => {
                if !may_store(leader, leadership) {
                    self.drop_parts([write]);
                }
                self.store_part(leader, write, after.unwrap_or_default(), reply).await;
            }
            Order::Prepare { write, attempt, deciding, reply } => {
                self.prepare(leader, (write, attempt), deciding, reply).await;
            }
            Order::Decide { attempt, if_undecided, reply } => {
                let last_order_of = if_undecided.own_part();
                self.decide_attempt(leader, attempt, if_undecided, reply).await;
                // If the attempt had already aborted, the part is still here, and its coordinator may never return.
                self.drop_parts(last_order_of);
            }
            Order::Conclude { attempt, write, decision, reply } => {
                self.conclude(leader, (attempt, write), decision, reply).await;
            }
        }
    }

    /// Rejects the queued orders of coordinators, because this node does not lead the shard.
    pub(super) fn refuse_part_orders(&mut self) {
        let (aborted, orders) = {
            let mut part_orders = self.shard.part_orders.lock();
            (std::mem::take(&mut part_orders.aborted), std::mem::take(&mut part_orders.orders))
        };
        for write in aborted {
            self.parts.remove(&write);
            self.shard.reservations.release(write);
        }
        for order in orders {
            match order {
                Order::Store { write, reply, .. } | Order::Prepare { write, reply, .. } => {
                    self.parts.remove(&write);
                    self.refuse_part(write, reply);
                }
                Order::Decide { if_undecided, reply, .. } => {
                    if let Some(write) = if_undecided.own_part() {
                        self.shard.reservations.release(write);
                    }
                    // The requester may have gone.
                    let _ = reply.send(DecisionResponse::Refused(self.shard.leader_elsewhere()));
                }
                Order::Conclude { attempt, write, reply, .. } => {
                    self.refuse_to_conclude(attempt, write, reply);
                }
            }
        }
    }
}
