//! In-flight proposals and the responses that wait for them.
//!
//! A proposal is a log entry that a leader task has submitted to its replica. It has one of three results, which
//! determines the client's response:
//!
//! - The entry is committed.
//! - The entry was rejected before it reached the log, or is in the log but void (it has no effect).
//! - Leadership was lost, and the outcome is unknown.
//!
//! A rejected proposal voids all later proposals of the same leadership, because they were decided on top of its
//! events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use openraft::errors::ClientWriteError;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use tokio::sync::oneshot;
use uuid::Uuid;

use super::batching::Batching;
use super::part_progress::PartProgress;
use super::reply::{ReplySender, StatementReply};
use super::waves::Ticket;
use crate::error::WriteError;
use crate::hybrid_clock::HybridClock;
use crate::metrics::{NodeMetrics, add};
use crate::replica::type_config::{LeaderId, LogId, NodeAddress, ProposalResult, ProposalWatcher};
use crate::request::{Decided, Outcome};
use crate::transactions::orders::{CommitDecision, DecisionResponse, PartDecided, PartFailure};

/// A response that is held back until the leadership is proven and the entries that it depends on are committed.
#[derive(Debug)]
pub(crate) enum Response<D: Domain> {
    /// The response to a single-shard statement.
    Statement {
        reply: ReplySender<StatementReply<D>>,
        result: Result<Accepted, WriteError<D>>,
        /// The leadership that has been proven since the request arrived, if any.
        proven: Option<LeaderId>,
    },
    /// The refusal of one shard's part of a multi-shard statement.
    RefusedPart {
        failure: PartFailure<D>,
        reply: oneshot::Sender<Result<PartDecided, PartFailure<D>>>,
    },
    /// The result of one entry of a multi-shard statement.
    Part(Arc<PartProgress>),
    /// The response to a request for a transaction's commit decision.
    Decision { decision: CommitDecision, reply: oneshot::Sender<DecisionResponse> },
}

/// A statement whose commands were all accepted.
#[derive(Debug)]
pub(crate) struct Accepted {
    pub(crate) decided: Decided,
    pub(crate) transaction: Uuid,
    /// The ordinal of the statement's last event in the entry, or `None` if it emitted no events.
    pub(crate) last_ordinal: Option<usize>,
}

/// The result of a proposal.
#[derive(Clone, Debug)]
pub(crate) enum ProposalOutcome {
    /// A quorum has stored the entry at `index`.
    Committed { index: LogIndex, events: usize, timestamp: Timestamp },
    /// There was nothing to propose, and the state that was read is confirmed up to `index`.
    Read { index: LogIndex, timestamp: Timestamp },
    /// The entry is not in the log, or is void. Carries the current leader, if known.
    Refused(Option<NodeAddress>),
    /// The entry may or may not commit.
    Unknown,
}

impl<D: Domain> Response<D> {
    /// Signals that the statement's entry has reached the log writer.
    pub(crate) fn hand_over(&self) {
        if let Self::Statement { reply, .. } = self {
            reply.hand_over();
        }
    }

    /// Responds that nothing was stored.
    pub(crate) fn refuse(self, shard: ShardId) {
        self.give(shard, &ProposalOutcome::Refused(None));
    }

    pub(super) fn has_proof_of(&self, leader: LeaderId) -> bool {
        matches!(self, Self::Statement { proven, .. } if *proven == Some(leader))
    }

    pub(super) fn give_all(responses: Vec<Self>, shard: ShardId, ending: &ProposalOutcome) {
        for response in responses {
            response.give(shard, ending);
        }
    }

    fn give(self, shard: ShardId, ending: &ProposalOutcome) {
        match self {
            Self::Part(progress) => progress.entry_ended(ending),
            Self::Decision { decision, reply } => {
                // The requester may have gone, which does not affect the decision.
                let _ = reply.send(decision_response(decision, ending));
            }
            Self::RefusedPart { failure, reply } => {
                let failure = match ending {
                    ProposalOutcome::Committed { .. } | ProposalOutcome::Read { .. } => failure,
                    ProposalOutcome::Refused(_) | ProposalOutcome::Unknown => {
                        PartFailure::Other(WriteError::Unavailable { shard })
                    }
                };
                // The coordinator may have stopped waiting.
                let _ = reply.send(Err(failure));
            }
            Self::Statement { reply, result, .. } => {
                reply.send(StatementReply::Done(Self::conclude(result, shard, ending)));
            }
        }
    }

    fn conclude(
        result: Result<Accepted, WriteError<D>>,
        shard: ShardId,
        ending: &ProposalOutcome,
    ) -> Result<Outcome, WriteError<D>> {
        let (position, timestamp) = match ending {
            ProposalOutcome::Committed { index, events, timestamp } => {
                (Position::new(*index, events.saturating_sub(1)), *timestamp)
            }
            ProposalOutcome::Read { index, timestamp } => (Position::end_of(*index), *timestamp),
            ProposalOutcome::Refused(leader) => {
                return Err(WriteError::not_led(shard, leader.clone()));
            }
            // A statement without events stored nothing, so its outcome is never unknown.
            ProposalOutcome::Unknown => {
                let emitted = result.is_ok_and(|accepted| accepted.last_ordinal.is_some());
                return Err(if emitted && !planted::has(Bug::UnknownReportedAsRefused) {
                    WriteError::OutcomeUnknown
                } else {
                    WriteError::Unavailable { shard }
                });
            }
        };

        // The entry's outcome comes first: a refusal may rest on speculative events that were never committed.
        let accepted = result?;
        let mut positions = Positions::default();
        let own = accepted.last_ordinal.map(|ordinal| Position::new(position.index(), ordinal));
        assert!(own.is_none_or(|own| own <= position), "a statement ends within its entry");
        positions.advance(shard, own.unwrap_or(position));

        let Decided { versions, emitted } = accepted.decided;
        let transaction = accepted.transaction;
        Ok(Outcome { versions, emitted, positions, timestamp, transaction, stored_key: false })
    }
}

fn decision_response(decision: CommitDecision, ending: &ProposalOutcome) -> DecisionResponse {
    match ending {
        ProposalOutcome::Committed { index, events, .. } => {
            let position = Position::new(*index, events.saturating_sub(1));
            DecisionResponse::Decided { decision, position }
        }
        ProposalOutcome::Read { index, .. } => {
            DecisionResponse::Decided { decision, position: Position::end_of(*index) }
        }
        ProposalOutcome::Refused(leader) => DecisionResponse::Refused(leader.clone()),
        ProposalOutcome::Unknown => DecisionResponse::Unknown,
    }
}

/// Tracks the in-flight proposals of one leadership.
#[derive(Debug)]
pub(crate) struct Pipeline {
    shard: ShardId,
    unfinished: AtomicUsize,
    /// The number of statements in the in-flight proposals, excluding those added later by [`WaitingResponses::join`].
    statements: AtomicUsize,
    /// The lowest rejected sequence number, or `u64::MAX`. Entries from this one on are absent from the log or void.
    refused_from: AtomicU64,
    /// Whether the outcome of any entry is unknown.
    lost: AtomicBool,
    batching: Arc<Batching>,
    clock: Arc<HybridClock>,
    metrics: Arc<NodeMetrics>,
}

impl Pipeline {
    /// Creates an empty pipeline, which wakes the shard's leader whenever a proposal finishes.
    pub(crate) fn new(
        shard: ShardId,
        batching: Arc<Batching>,
        clock: Arc<HybridClock>,
        metrics: Arc<NodeMetrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            shard,
            unfinished: AtomicUsize::new(0),
            statements: AtomicUsize::new(0),
            refused_from: AtomicU64::new(u64::MAX),
            lost: AtomicBool::new(false),
            batching,
            clock,
            metrics,
        })
    }

    /// Returns the number of in-flight proposals.
    pub(crate) fn unfinished(&self) -> usize {
        self.unfinished.load(Ordering::Acquire)
    }

    /// Returns the number of statements in the in-flight proposals, excluding those added later by
    /// [`WaitingResponses::join`].
    pub(crate) fn statements(&self) -> usize {
        self.statements.load(Ordering::Acquire)
    }

    /// Returns whether a proposal was rejected or lost, which invalidates the speculative state.
    pub(crate) fn is_broken(&self) -> bool {
        self.refused_from.load(Ordering::Acquire) != u64::MAX || self.lost.load(Ordering::Acquire)
    }

    /// Starts tracking a proposal. Other shards accumulate statements while it is in flight: in batches if the shard
    /// has a single replica (`is_single_node`), and otherwise in waves. Parts of large statements delay no other shard, because
    /// they have entries in flight continuously.
    pub(crate) fn begin<D: Domain>(
        self: &Arc<Self>,
        content: ProposalContent<D>,
        is_single_node: bool,
    ) -> (Proposal<D>, Arc<WaitingResponses<D>>) {
        self.unfinished.fetch_add(1, Ordering::AcqRel);

        let whole = |response: &Response<D>| {
            matches!(response, Response::Statement { .. } | Response::RefusedPart { .. })
        };
        let are_whole = content.responses.iter().all(whole);
        let paced = is_single_node && are_whole;
        let statements = content.responses.len();
        let is_wave = !is_single_node && are_whole;

        let ticket = is_wave.then(|| self.batching.waves.proposed(statements));
        self.statements.fetch_add(statements, Ordering::AcqRel);
        self.batching.proposed(if paced { statements } else { 0 });

        let waiting =
            Arc::new(WaitingResponses(Mutex::new(ProposalState::InFlight(content.responses))));
        let proposal = Proposal {
            pipeline: Arc::clone(self),
            waiting: Arc::clone(&waiting),
            statements,
            paced,
            ticket,
            sequence: content.sequence,
            events: content.events,
            timestamp: content.timestamp,
            began: self.clock.now_microseconds(),
            ended: false,
        };
        (proposal, waiting)
    }
}

/// The description of a new proposal.
#[derive(Debug)]
pub(crate) struct ProposalContent<D: Domain> {
    /// The entry's sequence number.
    pub(crate) sequence: u64,
    pub(crate) events: usize,
    pub(crate) timestamp: Timestamp,
    pub(crate) responses: Vec<Response<D>>,
}

/// The responses that wait for a proposal.
#[derive(Debug)]
pub(crate) struct WaitingResponses<D: Domain>(Mutex<ProposalState<D>>);

#[derive(Debug)]
enum ProposalState<D: Domain> {
    InFlight(Vec<Response<D>>),
    Finished(ProposalOutcome),
}

impl<D: Domain> WaitingResponses<D> {
    /// Signals to the waiting statements that the proposal has reached the log writer.
    pub(crate) fn hand_over(&self) {
        // If the proposal has finished, all responses were already sent.
        if let ProposalState::InFlight(waiting) = &*self.0.lock() {
            waiting.iter().for_each(Response::hand_over);
        }
    }

    /// Adds responses that have read this proposal's events at `timestamp`. Sends them now if it has finished.
    pub(super) fn join(&self, responses: Vec<Response<D>>, shard: ShardId, timestamp: Timestamp) {
        let ending = match &mut *self.0.lock() {
            ProposalState::InFlight(waiting) => return waiting.extend(responses),
            ProposalState::Finished(ProposalOutcome::Committed { index, .. }) => {
                ProposalOutcome::Read { index: *index, timestamp }
            }
            ProposalState::Finished(_) => ProposalOutcome::Refused(None),
        };
        Response::give_all(responses, shard, &ending);
    }

    fn finish(&self, shard: ShardId, ending: &ProposalOutcome) {
        let state = std::mem::replace(&mut *self.0.lock(), ProposalState::Finished(ending.clone()));
        if let ProposalState::InFlight(waiting) = state {
            Response::give_all(waiting, shard, ending);
        }
    }
}

/// An in-flight proposal. Dropping it reports an unknown outcome.
#[derive(Debug)]
pub(crate) struct Proposal<D: Domain> {
    pipeline: Arc<Pipeline>,
    waiting: Arc<WaitingResponses<D>>,
    /// The number of statements that the proposal started with.
    statements: usize,
    /// Whether the statements of other shards wait for this proposal.
    paced: bool,
    /// The proposal's share of a wave, in a replicated shard.
    ticket: Option<Ticket>,
    sequence: u64,
    events: usize,
    timestamp: Timestamp,
    began: i64,
    ended: bool,
}

impl<D: Domain> Proposal<D> {
    fn end(&mut self, ending: &ProposalOutcome) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }

        let metrics = &self.pipeline.metrics;
        match ending {
            ProposalOutcome::Committed { events, .. } => {
                add(&metrics.events, *events);
                metrics.committed(self.pipeline.clock.now_microseconds() - self.began);
            }
            ProposalOutcome::Refused(_) => {
                add(&metrics.lost_entries, 1);
                // Record this before responding, so that an entry that commits later is recognised as void.
                self.pipeline.refused_from.fetch_min(self.sequence, Ordering::AcqRel);
            }
            ProposalOutcome::Unknown => {
                add(&metrics.lost_entries, 1);
                self.pipeline.lost.store(true, Ordering::Release);
            }
            ProposalOutcome::Read { .. } => unreachable!("a proposal has an entry"),
        }

        // Before responding, so that a client's next statement is not counted together with its last.
        if let Some(ticket) = self.ticket {
            self.pipeline.batching.waves.ended(ticket);
        }
        self.waiting.finish(self.pipeline.shard, ending);

        let statements = self.pipeline.statements.fetch_sub(self.statements, Ordering::AcqRel);
        let unfinished = self.pipeline.unfinished.fetch_sub(1, Ordering::AcqRel);
        assert!(statements >= self.statements && unfinished > 0, "a proposal completes only once");

        let Pipeline { batching, shard, .. } = &*self.pipeline;
        batching.ended(if self.paced { self.statements } else { 0 });
        batching.wake(*shard).notify_one();
    }
}

impl<D: Domain> ProposalWatcher<ProposalResult> for Proposal<D> {
    fn committed(&mut self, log_id: LogId) {
        let refused_from = self.pipeline.refused_from.load(Ordering::Acquire);
        let ending = if refused_from < self.sequence {
            ProposalOutcome::Refused(None)
        } else if self.pipeline.lost.load(Ordering::Acquire) {
            ProposalOutcome::Unknown
        } else {
            ProposalOutcome::Committed {
                index: LogIndex(log_id.index),
                events: self.events,
                timestamp: self.timestamp,
            }
        };
        self.end(&ending);
    }

    fn completed(mut self: Box<Self>, result: ProposalResult) {
        let ending = match result {
            Ok(_) => {
                assert!(self.ended, "an entry gets its responses at commit, before it is applied");
                return;
            }
            Err(ClientWriteError::ForwardToLeader(forward)) => {
                ProposalOutcome::Refused(forward.leader_node)
            }
            Err(_) => ProposalOutcome::Unknown,
        };
        self.end(&ending);
    }
}

impl<D: Domain> Drop for Proposal<D> {
    fn drop(&mut self) {
        self.end(&ProposalOutcome::Unknown);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use openraft::errors::ForwardToLeader;
    use rotabase_engine::schedule::Schedule;

    use crate::leader::reply::{Reply, reply_channel};
    use crate::replica::type_config::ReplicaId;
    use crate::steady_clock::tests::stopped_clock;

    fn pipeline() -> Arc<Pipeline> {
        Pipeline::new(ShardId(0), Arc::new(Batching::new(1)), stopped_clock(), Arc::default())
    }

    fn begin(
        pipeline: &Arc<Pipeline>,
        sequence: u64,
    ) -> (Box<Proposal<Schedule>>, Reply<StatementReply<Schedule>>) {
        let (sender, reply) = reply_channel(false);
        assert!(sender.take_up());
        let accepted = Accepted {
            decided: Decided::default(),
            transaction: Uuid::nil(),
            last_ordinal: Some(0),
        };
        let responses =
            vec![Response::Statement { reply: sender, result: Ok(accepted), proven: None }];
        let timestamp = Timestamp(1);
        let content = ProposalContent { sequence, events: 1, timestamp, responses };
        (Box::new(pipeline.begin(content, true).0), reply)
    }

    fn response(reply: Reply<StatementReply<Schedule>>) -> Result<Outcome, WriteError<Schedule>> {
        match reply.now_or_never() {
            Some(Some(StatementReply::Done(result))) => result,
            other => panic!("{other:?}"),
        }
    }

    fn log_id(index: u64) -> LogId {
        LogId { leader_id: LeaderId { term: 1, node_id: ReplicaId(1) }, index }
    }

    #[test]
    fn entry_committed_after_a_rejected_proposal_is_void() {
        let pipeline = pipeline();
        let (mut first, first_reply) = begin(&pipeline, 0);
        let (second, second_reply) = begin(&pipeline, 1);
        let (mut third, third_reply) = begin(&pipeline, 2);
        second.completed(Err(ClientWriteError::ForwardToLeader(ForwardToLeader::empty())));
        first.committed(log_id(5));
        third.committed(log_id(6));
        assert!(pipeline.is_broken() && pipeline.unfinished() == 0);
        assert_eq!(
            response(first_reply).unwrap().positions.get(ShardId(0)),
            Position::new(LogIndex(5), 0)
        );
        assert!(matches!(response(second_reply), Err(WriteError::Unavailable { .. })));
        assert!(matches!(response(third_reply), Err(WriteError::Unavailable { .. })));
    }

    #[test]
    fn every_proposal_result_decrements_the_in_flight_count_once() {
        let pipeline = pipeline();
        let (mut committed, _reply) = begin(&pipeline, 0);
        let (refused, _reply) = begin(&pipeline, 1);
        let (dropped, _reply) = begin(&pipeline, 2);
        assert_eq!(pipeline.statements(), 3);
        committed.committed(log_id(5));
        assert_eq!(pipeline.statements(), 2);
        refused.completed(Err(ClientWriteError::ForwardToLeader(ForwardToLeader::empty())));
        assert_eq!(pipeline.statements(), 1);
        drop((committed, dropped));
        assert_eq!(pipeline.statements(), 0, "each is counted once");
    }

    #[test]
    fn parts_of_a_large_statement_do_not_delay_other_shards() {
        let clock = stopped_clock();
        let batching = Arc::new(Batching::new(2));
        let pipeline = Pipeline::new(ShardId(0), Arc::clone(&batching), clock, Arc::default());
        let (reply, _outcome) = oneshot::channel();
        let responses = vec![Response::<Schedule>::Part(PartProgress::new(1, reply))];
        let (sequence, timestamp) = (0, Timestamp(1));
        let content = ProposalContent { sequence, events: 1, timestamp, responses };
        let (_part, _) = pipeline.begin(content, true);
        assert!(batching.may_propose(ShardId(1), 1));
        let (statements, _reply): (Vec<_>, Vec<_>) =
            (1..3).map(|sequence| begin(&pipeline, sequence)).unzip();
        assert!(!batching.may_propose(ShardId(1), 1));
        drop(statements);
        assert!(batching.may_propose(ShardId(1), 1));
    }

    #[test]
    fn discarded_or_dropped_proposal_has_an_unknown_outcome() {
        let pipeline = pipeline();
        let (discarded, discarded_reply) = begin(&pipeline, 0);
        let (dropped, dropped_reply) = begin(&pipeline, 1);
        discarded.completed(Err(ClientWriteError::LogEntryDiscarded(ForwardToLeader::empty())));
        drop(dropped);
        assert!(matches!(response(discarded_reply), Err(WriteError::OutcomeUnknown)));
        assert!(matches!(response(dropped_reply), Err(WriteError::OutcomeUnknown)));
        assert!(pipeline.is_broken() && pipeline.unfinished() == 0);
    }
}
