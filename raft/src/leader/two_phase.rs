//! A shard leader's side of two-phase commit: logging prepares, decisions and outcomes. An attempt is one run of the
//! protocol.
//!
//! Prepares are in the log, so they outlive a leadership. The next leader reserves their aggregates again, and
//! [`crate::transactions::resolve`] queries the deciding shard. Each attempt is decided only once, because the deciding
//! shard checks its log before it adds a decision.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryBuilder};
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use tokio::sync::oneshot;

use super::claims::DraftClaim;
use super::part_progress::PartProgress;
use super::parts::{EarlyPrepares, StatementPart};
use super::proposal::Response;
use super::speculation::Draft;
use super::{LeaderTask, WINDOW_LONG_STATEMENT_ENTRIES};
use crate::metrics::add;
use crate::replica::log::ARCHIVE_RETRY;
use crate::replica::state_machine::OpenAttempt;
use crate::replica::type_config::LeaderId;
use crate::storage::shard_log::read_row;
use crate::transactions::orders::{CommitDecision, DecisionResponse, IfUndecided, PartOutcome};
use crate::transactions::reservation::{RECOVERED_IDS, WriteId};

/// The number of cached decisions at which the applied ones are evicted.
const DECISIONS_MAX: Threshold = Threshold::new(4096, 1);

/// The two-phase commit state of one leader task.
#[derive(Debug)]
pub(super) struct Attempts<D: Domain> {
    /// The prepared parts that await their outcome.
    prepared: BTreeMap<Attempt, PreparedPart<D>>,
    /// The parts that were aborted after early prepares and still need outcome entries.
    aborted: Vec<(Attempt, PreparedPart<D>)>,
    /// The prepared attempts whose coordinator is gone. Recovery must resolve them.
    abandoned: Vec<Attempt>,
    /// The attempts prepared in an earlier leadership of this replica, with the writes that hold their reservations.
    held: BTreeMap<Attempt, WriteId>,
    /// The decisions of this leadership, which may not be applied yet, with their entries' sequence numbers.
    decisions: BTreeMap<Attempt, (u64, CommitDecision)>,
    /// Whether a part has committed without a draft. The leader must then restart from the applied state.
    pub(super) has_unknown_effects: bool,
    recovered: u128,
}

#[derive(Debug)]
struct PreparedPart<D: Domain> {
    write: WriteId,
    claim: DraftClaim<D>,
    /// The shard that logs the commit decision.
    deciding: ShardId,
    /// The states after a commit, or `None` if the part should only abort. A recovered part has none if its abort has
    /// already ended an earlier prepare of one of its aggregates, or if another write has changed one.
    draft: Option<Draft<D>>,
    /// The number of events in each prepare.
    events: Vec<usize>,
    prepares: Prepares,
    /// A lower bound of the commit timestamp.
    prepared_at: Timestamp,
}

#[derive(Debug)]
enum Prepares {
    Proposed(Arc<PartProgress>),
    Recovered(Vec<LogIndex>),
}

impl<D: Domain> PreparedPart<D> {
    /// Returns whether none of the part's prepares is still in flight.
    fn is_quiet(&self) -> bool {
        match &self.prepares {
            Prepares::Proposed(progress) => progress.is_quiet(),
            Prepares::Recovered(_) => true,
        }
    }
}

impl Prepares {
    fn indexes(&self) -> Vec<LogIndex> {
        match self {
            Self::Proposed(progress) => progress.indexes(),
            Self::Recovered(indexes) => indexes.clone(),
        }
    }
}

impl<D: Domain> Default for Attempts<D> {
    fn default() -> Self {
        Self {
            prepared: BTreeMap::new(),
            aborted: Vec::new(),
            abandoned: Vec::new(),
            held: BTreeMap::new(),
            decisions: BTreeMap::new(),
            has_unknown_effects: false,
            recovered: 0,
        }
    }
}

impl<D: Domain> Attempts<D> {
    /// Discards the state that is valid only within one leadership.
    pub(super) fn end_leadership(&mut self) {
        let aborted = std::mem::take(&mut self.aborted);
        let prepared = std::mem::take(&mut self.prepared).into_iter().chain(aborted);
        self.held.extend(prepared.map(|(attempt, part)| (attempt, part.write)));
        self.decisions.clear();
        self.abandoned.clear();
        self.has_unknown_effects = false;
    }

    /// Schedules abort outcomes for a statement's early prepares, to be logged once these have finished.
    pub(super) fn end_later(&mut self, write: WriteId, claim: DraftClaim<D>, early: EarlyPrepares) {
        let EarlyPrepares { attempt, deciding, progress, events } = early;
        let prepares = Prepares::Proposed(progress);
        let prepared_at = Timestamp::default();
        self.aborted.push((
            attempt,
            PreparedPart { write, claim, deciding, draft: None, events, prepares, prepared_at },
        ));
    }

    /// Leaves a write's prepared attempt to recovery. Returns `false` if the write has prepared nothing.
    pub(super) fn abandon(&mut self, write: WriteId) -> bool {
        let prepared = self.prepared.iter().find(|(_, part)| part.write == write);
        if let Some((attempt, _)) = prepared {
            self.abandoned.push(*attempt);
        }
        prepared.is_some()
    }

    /// Returns the number of unfinished attempts.
    pub(super) fn count(&self) -> usize {
        self.prepared.len() + self.aborted.len() + self.abandoned.len() + self.held.len()
    }

    /// Whether a part that an earlier leader prepared still waits for its outcome.
    pub(super) fn has_recovered(&self) -> bool {
        self.prepared.values().any(|part| matches!(part.prepares, Prepares::Recovered(_)))
    }

    /// Whether a fully prepared part can still commit with a timestamp up to `instant`.
    pub(super) fn may_commit_by(&self, instant: Timestamp) -> bool {
        self.prepared.values().any(|part| part.prepared_at < instant)
            && !planted::has(Bug::InstantIgnoresPreparedParts)
    }

    fn knows(&self, attempt: Attempt) -> bool {
        self.prepared.contains_key(&attempt)
            || self.held.contains_key(&attempt)
            || self.aborted.iter().any(|(aborted, _)| *aborted == attempt)
    }
}

impl<D: Domain> LeaderTask<D> {
    /// Recovers the open prepares of earlier leaderships, and claims and reserves their aggregates until the outcome.
    pub(super) async fn recover_attempts(&mut self) -> Result<(), StoreError> {
        assert!(self.attempts.prepared.is_empty(), "a new leader takes its prepares from the log");
        assert!(
            self.attempts.decisions.is_empty(),
            "a new leader takes its decisions from the log"
        );
        let mut open = Vec::from_iter(self.shard.applied.lock().prepared.clone());
        // Releases up to 0.1.1 could abort a write without an outcome, so two open attempts can share an aggregate. Only
        // the later one can commit, so it must take over the reservation last.
        open.sort_by_key(|(_, open)| open.prepares.last().copied());
        for (attempt, open) in open {
            self.recover_attempt(attempt, &open).await?;
        }
        for write in std::mem::take(&mut self.attempts.held).into_values() {
            self.shard.reservations.release(write);
        }
        if self.attempts.has_recovered() {
            self.shard.orphaned.notify_one();
        }
        Ok(())
    }

    /// Reads the prepared entries of an attempt from the log. Also returns their aggregates, in order.
    fn read_prepares(&self, open: &OpenAttempt) -> Result<(Vec<Entry>, Vec<D::Id>), StoreError> {
        let mut entries = Vec::with_capacity(open.prepares.len());
        let mut ids = Vec::new();
        for index in &open.prepares {
            let entry = Entry::decode(read_row(&self.shard.log, self.shard.id, *index)?.payload)?;
            for event in entry.events.iter() {
                ids.push(D::decode_id(event.aggregate)?);
            }
            entries.push(entry);
        }
        ids.sort_unstable();
        ids.dedup();
        Ok((entries, ids))
    }

    async fn recover_attempt(
        &mut self,
        attempt: Attempt,
        open: &OpenAttempt,
    ) -> Result<(), StoreError> {
        assert!(!open.prepares.is_empty(), "an attempt ends with its last outcome");

        let (entries, ids) = crate::offload::run(|| self.read_prepares(open))?;
        let missing = self.speculation.missing(ids.iter());
        // Keep retrying during an archive outage instead of stepping down. No leader of this shard could accept
        // commands before it has recovered the prepared transaction.
        while let Err(error) = self.speculation.load(missing.clone()).await {
            if !error.is_archive_unavailable() || self.has_to_stop() {
                return Err(error);
            }
            tracing::warn!(shard = self.shard.id.0, %error, "recovery of a transaction is waiting for the log archive");
            tokio::time::sleep(ARCHIVE_RETRY).await;
        }

        let events = || entries.iter().flat_map(|entry| entry.events.iter());
        let draft = crate::offload::run(|| self.speculation.redraft(events()))?;

        let write = self.attempts.held.remove(&attempt).unwrap_or_else(|| {
            self.attempts.recovered += 1;
            WriteId(RECOVERED_IDS + self.attempts.recovered)
        });
        if !planted::has(Bug::ReservationForgotten) && !planted::has(Bug::ReservationsIgnored) {
            self.shard.reservations.take_over(write, ids.clone());
        }

        let part = PreparedPart {
            write,
            claim: self.claims.take_over(ids),
            deciding: open.deciding,
            draft,
            events: entries.iter().map(|entry| entry.events.len()).collect(),
            prepares: Prepares::Recovered(open.prepares.iter().copied().collect()),
            prepared_at: Timestamp::default(),
        };
        self.attempts.prepared.insert(attempt, part);
        self.shard.orphans.lock().insert(attempt, open.deciding);
        tracing::info!(shard = self.shard.id.0, %attempt, "a prepared transaction is waiting for its outcome");
        Ok(())
    }

    /// Logs the shard's part of a statement as prepared, and keeps its reservations.
    pub(super) async fn prepare(
        &mut self,
        leader: LeaderId,
        (write, attempt): (WriteId, Attempt),
        deciding: ShardId,
        reply: oneshot::Sender<PartOutcome>,
    ) {
        let Some(StatementPart { claim, draft, entries, early, after, .. }) =
            self.take_part_to_log(write)
        else {
            return self.refuse_part(write, reply);
        };

        let entries = entries.into_entries();
        if entries.is_empty() && early.is_none() {
            // The statement only read this shard. Its coordinator releases the reservations when it ends.
            let timestamp = self.shard.clock.tick();
            let progress = PartProgress::new(1, reply);
            progress.report_at_least(timestamp);
            return self.confirm(leader, timestamp, vec![Response::Part(progress)]);
        }

        let (progress, mut events) = match early {
            Some(EarlyPrepares { progress, events, .. }) => (progress, events),
            None => (PartProgress::open(), Vec::new()),
        };
        events.extend(entries.iter().map(EntryBuilder::len));
        let prepared_at = self.shard.clock.tick_after(after);
        progress.report_at_least(prepared_at);

        let prepares = Prepares::Proposed(Arc::clone(&progress));
        let draft = Some(draft);
        let part = PreparedPart { write, claim, deciding, draft, events, prepares, prepared_at };
        self.attempts.prepared.insert(attempt, part);

        self.propose_prepares(leader, (attempt, deciding), (entries, prepared_at), &progress).await;
        progress.finish(reply);
    }

    /// Proposes prepare entries with a timestamp, which `progress` reports to the coordinator.
    pub(super) async fn propose_prepares(
        &mut self,
        leader: LeaderId,
        (attempt, deciding): (Attempt, ShardId),
        (entries, timestamp): (Vec<EntryBuilder>, Timestamp),
        progress: &Arc<PartProgress>,
    ) {
        add(&self.shard.metrics.prepares, entries.len());
        let step = CommitStep::Prepare { attempt, deciding };
        for entry in entries {
            progress.expect();
            let response = Response::Part(Arc::clone(progress));
            self.wait_for_window().await;
            if self.pipeline.is_broken() {
                response.refuse(self.shard.id);
            } else {
                self.propose_step(leader, timestamp, entry, (&step, 0), vec![response]).await;
            }
        }
    }

    /// Releases a write's aggregates, unless it has prepares that wait for their outcome.
    pub(super) fn release_unless_prepared(&self, write: WriteId) {
        let aborted = self.attempts.aborted.iter().map(|(_, part)| part);
        if aborted.chain(self.attempts.prepared.values()).all(|part| part.write != write) {
            self.shard.reservations.release(write);
        }
    }

    /// Logs the abort outcomes of aborted statements whose early prepares have finished.
    pub(super) async fn end_aborted(&mut self, leader: LeaderId) {
        while let Some(at) = self.attempts.aborted.iter().position(|(_, part)| part.is_quiet()) {
            let (attempt, part) = self.attempts.aborted.swap_remove(at);
            self.attempts.prepared.insert(attempt, part);
            let decision = CommitDecision::abort(self.shard.clock.tick());
            // The reply has no recipient.
            let (reply, _) = oneshot::channel();
            self.conclude(leader, (attempt, None), decision, reply).await;
        }
    }

    /// Passes abandoned attempts to recovery as orphans, once none of their prepares is in flight.
    pub(super) fn orphan_abandoned(&mut self) {
        let attempts = &mut self.attempts;
        let mut waiting = Vec::new();
        for attempt in std::mem::take(&mut attempts.abandoned) {
            // A missing attempt has ended in the meantime.
            let Some(part) = attempts.prepared.get(&attempt) else { continue };
            if part.is_quiet() {
                self.shard.orphans.lock().insert(attempt, part.deciding);
                self.shard.orphaned.notify_one();
            } else {
                waiting.push(attempt);
            }
        }
        attempts.abandoned = waiting;
    }

    /// Replies with an attempt's commit decision. If there is none yet, logs the one in `if_undecided`. A request to
    /// commit is rejected if a leader change has discarded this shard's part.
    pub(super) async fn decide_attempt(
        &mut self,
        leader: LeaderId,
        attempt: Attempt,
        if_undecided: IfUndecided,
        reply: oneshot::Sender<DecisionResponse>,
    ) {
        let known = match self.attempts.decisions.get(&attempt) {
            Some((_, decision)) => Ok(Some(decision.clone())),
            None => self.shard.stored_decision(attempt),
        };
        match known {
            Ok(None) => self.propose_decision(leader, attempt, if_undecided, reply).await,
            Ok(Some(decision)) => {
                let timestamp = self.shard.clock.tick();
                self.confirm(leader, timestamp, vec![Response::Decision { decision, reply }]);
            }
            Err(error) => {
                tracing::error!(shard = self.shard.id.0, %attempt, %error, "could not read a transaction decision");
                // The requester may have gone.
                let _ = reply.send(DecisionResponse::Unknown);
            }
        }
    }

    async fn propose_decision(
        &mut self,
        leader: LeaderId,
        attempt: Attempt,
        if_undecided: IfUndecided,
        reply: oneshot::Sender<DecisionResponse>,
    ) {
        let mut timestamp = self.shard.clock.tick();
        if let IfUndecided::Commit { write, after, own_part, .. } = &if_undecided {
            self.shard.clock.observe(*after);
            let own = if *own_part { self.parts.get(write).map(|part| part.after) } else { None };
            timestamp = self.shard.clock.tick_after(own.unwrap_or_default().max(*after));
        }

        let mut decision = CommitDecision::abort(timestamp);
        let mut entry = EntryBuilder::new();
        if let IfUndecided::Commit { write, parts, own_part, .. } = if_undecided {
            let own = if own_part { self.take_only_entry(write, timestamp) } else { Some(entry) };
            let is_prepared = own_part
                || parts.of(self.shard.id) == 0
                || self.attempts.prepared.contains_key(&attempt);
            let own = if is_prepared { own } else { None };
            let Some(own) = own else {
                // A leader change discarded this shard's part.
                let refused = DecisionResponse::Refused(self.shard.leader_elsewhere());
                let _ = reply.send(refused);
                return;
            };
            entry = own;
            decision = CommitDecision { commit: true, timestamp, parts };
        }

        let step = CommitStep::Decision {
            attempt,
            commit: decision.commit,
            parts: decision.parts.clone(),
        };
        self.remember_decision(attempt, &decision);
        let events = entry.len();
        let responses = vec![Response::Decision { decision, reply }];
        self.propose_step(leader, timestamp, entry, (&step, events), responses).await;
    }

    /// Takes a statement's only entry, which may be empty, for proposal with the decision. Accepts its draft and
    /// releases its reservations.
    fn take_only_entry(&mut self, write: WriteId, timestamp: Timestamp) -> Option<EntryBuilder> {
        let StatementPart { draft, entries, early, .. } = self.take_part_to_log(write)?;
        assert!(early.is_none(), "a prepared part is not stored with the decision");
        let mut entries = entries.into_entries().into_iter();
        let entry = entries.next().unwrap_or_default();
        assert!(entries.next().is_none(), "a part that spans several entries is always prepared");
        let sequence = self.speculation.sequence();
        self.note_times(timestamp, sequence, draft.ids().into_iter());
        self.speculation.accept(draft, sequence);
        self.shard.reservations.release(write);
        Some(entry)
    }

    fn remember_decision(&mut self, attempt: Attempt, decision: &CommitDecision) {
        let decisions = &mut self.attempts.decisions;
        if decisions.len() >= DECISIONS_MAX.get() {
            // Applied decisions can be found in the index.
            let applied = self.shard.applied.lock().entries;
            decisions.retain(|_, (sequence, _)| *sequence >= applied);
        }
        let earlier = decisions.insert(attempt, (self.speculation.sequence(), decision.clone()));
        assert!(earlier.is_none(), "an attempt is decided only once");
    }

    /// Logs the outcome of an attempt's prepares and releases its aggregates. If a prepare is still in flight, rejects
    /// the order and leaves the attempt to recovery.
    pub(super) async fn conclude(
        &mut self,
        leader: LeaderId,
        (attempt, write): (Attempt, Option<WriteId>),
        decision: CommitDecision,
        reply: oneshot::Sender<PartOutcome>,
    ) {
        self.shard.clock.observe(decision.timestamp);

        let prepared = self.attempts.prepared.get(&attempt);
        if prepared.is_some_and(|part| !part.is_quiet()) {
            // An aborting coordinator does not wait for in-flight prepares. Leave them to recovery, or they would stay
            // in the log without an outcome.
            self.attempts.abandoned.push(attempt);
            return refuse(reply);
        }

        self.shard.orphans.lock().remove(&attempt);
        let part = self.attempts.prepared.remove(&attempt);
        let prepares = part.as_ref().map_or_default(|part| part.prepares.indexes());

        if let Some(write) = write {
            match self.parts.remove(&write) {
                // The order to prepare never arrived, but the early prepares are in the log.
                Some(StatementPart { early: Some(early), claim, .. }) => {
                    self.attempts.end_later(write, claim, early);
                }
                _ => self.release_unless_prepared(write),
            }
        }

        let part = match part {
            Some(part) if prepares.is_empty() => {
                // All prepares were rejected or lost. If one commits after all, the next leader reserves its aggregates
                // again.
                self.shard.reservations.release(part.write);
                None
            }
            part => part,
        };
        let progress = PartProgress::new(prepares.len().max(1), reply);
        let Some(part) = part else {
            // The statement only read this shard, or has already ended.
            let timestamp = self.shard.clock.tick();
            return self.confirm(leader, timestamp, vec![Response::Part(progress)]);
        };

        let PreparedPart { write, claim, mut draft, events, .. } = part;
        if draft.is_some() && !claim.is_intact() {
            draft = None;
        }
        if decision.commit && draft.is_none() {
            // An earlier release let another write overtake the prepare. The decision is final, and withholding its outcome
            // would block the shard's barriers for good. The index will mark the aggregates as damaged.
            tracing::error!(shard = self.shard.id.0, %attempt, "a committed transaction was prepared on other versions of its aggregates");
            self.attempts.has_unknown_effects = true;
        }

        assert!(prepares.len() <= events.len(), "every committed prepare gets an outcome");
        debug_assert!(prepares.is_sorted(), "outcomes keep the order of their prepares");
        if let Some(draft) = draft
            && decision.commit
        {
            assert_eq!(prepares.len(), events.len(), "a committing transaction is fully prepared");
            let others = u64::try_from(prepares.len() - 1).expect("a usize fits 64 bits");
            let sequence = self.speculation.sequence() + others;
            self.note_times(decision.timestamp, sequence, draft.ids().into_iter());
            self.speculation.accept(draft, sequence);
        }

        let CommitDecision { commit, timestamp, parts } = decision;
        // An aborted attempt has no commit timestamp.
        let timestamp = if commit { timestamp } else { self.shard.clock.tick() };
        for (prepared, events) in prepares.into_iter().zip(events) {
            let response = Response::Part(Arc::clone(&progress));
            self.wait_for_window().await;
            if self.pipeline.is_broken() {
                response.refuse(self.shard.id);
                continue;
            }

            let step = CommitStep::Outcome { attempt, commit, prepared, parts: parts.clone() };
            let effective_events = if commit { events } else { 0 };
            let entry = EntryBuilder::new();
            self.propose_step(leader, timestamp, entry, (&step, effective_events), vec![response])
                .await;
        }

        self.shard.reservations.release(write);
    }

    /// Waits until the in-flight window has capacity or the pipeline breaks.
    pub(super) async fn wait_for_window(&mut self) {
        loop {
            self.finish_durable().await;
            if self.pipeline.unfinished() < WINDOW_LONG_STATEMENT_ENTRIES.get()
                || self.pipeline.is_broken()
            {
                return;
            }
            self.shard.wake.notified().await;
        }
    }

    /// Rejects an order to log an outcome. A prepared attempt keeps its reservations until this replica leads again.
    pub(super) fn refuse_to_conclude(
        &mut self,
        attempt: Attempt,
        write: Option<WriteId>,
        reply: oneshot::Sender<PartOutcome>,
    ) {
        if let Some(write) = write
            && !self.attempts.knows(attempt)
        {
            self.parts.remove(&write);
            self.shard.reservations.release(write);
        }
        // The client may be gone.
        let _ = reply.send(PartOutcome::Refused(self.shard.leader_elsewhere()));
    }
}

fn refuse(reply: oneshot::Sender<PartOutcome>) {
    // The client may be gone.
    let _ = reply.send(PartOutcome::Refused(None));
}
