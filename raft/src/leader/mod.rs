//! The leader task, which is the single writer of a shard.
//!
//! While its replica leads, the task takes the queued statements, decides their commands in order against the
//! speculative state ([`speculation`]), and proposes the batch's events as one log entry ([`proposal`]). Statements
//! that arrive meanwhile form the next batch. Each statement gets its response when its entry commits. A batch
//! without events needs a [`proof`] of leadership instead.
//!
//! `leadership.rs` handles gaining and losing leadership, and `blocked.rs` holds blocked statements. `parts.rs` and
//! `two_phase.rs` implement the shard's role in two-phase commit. [`claims`] admits one undecided write per aggregate,
//! and [`key_check`] keeps keys unique in a database with one shard.

mod barriers;
pub(crate) mod batching;
mod blocked;
mod claims;
mod key_check;
mod leadership;
pub(crate) mod part_progress;
mod parts;
pub(crate) mod proof;
pub(crate) mod proposal;
pub(crate) mod reply;
pub(crate) mod speculation;
mod stored_keys;
#[cfg(test)]
mod tests;
mod timestamps;
mod two_phase;
pub(crate) mod votes;
mod waves;

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future::OptionFuture;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{CommitStep, EntryBuilder};
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::threshold::Threshold;
use tokio::sync::mpsc;
use tokio::time::Sleep;

use self::claims::DraftClaims;
use self::leadership::Metrics;
use self::parts::StatementPart;
use self::proposal::{
    Accepted, Pipeline, ProposalContent, ProposalOutcome, Response, WaitingResponses,
};
use self::reply::{Job, ShardStatement, StatementReply};
use self::speculation::{DecideError, Draft, Speculation};
use self::stored_keys::StoredKeys;
use self::timestamps::{Floors, Times, time_of};
use self::two_phase::Attempts;
use self::votes::Votes;
use self::waves::Turn;
use crate::error::WriteError;
use crate::metrics::add;
use crate::replica::sole_voter::SoleVoter;
use crate::replica::type_config::{EncodedEntry, LeaderId, ProposalResponder};
use crate::request::{Decided, Request};
use crate::shard::Shard;
use crate::transactions::reservation::WriteId;

/// The number of in-flight entries at which the next batch waits and grows. Pipelined and large statements have their
/// own limits below. A larger window produces smaller entries, and each entry costs one replication round regardless of
/// its size.
///
/// Within the window, [`batching`] decides when a shard with a single replica proposes. A replicated shard follows
/// the node's [`waves`] under load. Otherwise it proposes once as many statements have accumulated as are in flight.
/// Waiting for the previous entry would miss the sync that other shards have started, and proposing immediately would
/// give each statement its own entry.
const WINDOW_ENTRIES: Threshold = Threshold::new(2, 1);

/// The maximum number of in-flight entries for pipelined statements. Each of these waits only until its predecessor
/// reaches the log writer.
const PIPELINED_ENTRIES_MAX: Threshold = Threshold::new(32, 1);

/// The maximum number of in-flight entries for a large statement, whose entries are already full.
const WINDOW_LONG_STATEMENT_ENTRIES: Threshold = Threshold::new(8, 1);

/// The number of proposals that a response can still join. In place of an older one, it joins the oldest of them.
const PROPOSALS_KEPT_MAX: Threshold = Threshold::new(32, 1);

/// The number of commands at which a batch takes no more jobs. Jobs are not split, so the last one may take the batch
/// above this number.
const BATCH_COMMANDS_MAX: Threshold = Threshold::new(2048, 1);

/// The number of queued commands from which a shard does not wait for a wave, because its entry is large already.
const WAVE_COMMANDS_MAX: Threshold = Threshold::new(256, 2);

/// The state of a shard's leader task. Most of it is discarded when leadership is lost.
pub(crate) struct LeaderTask<D: Domain> {
    shard: Arc<Shard<D>>,
    jobs: mpsc::Receiver<Job<D>>,
    metrics: Metrics,
    speculation: Speculation<D>,
    pipeline: Arc<Pipeline>,
    /// Whether the shard had no other replicas at the last check.
    is_single_node: bool,
    /// The replica that bypasses openraft, if the shard can never have other replicas.
    sole: Option<SoleVoter<D>>,
    /// The sequence numbers of the newest proposals, oldest first, with the responses that wait for them.
    proposals: VecDeque<(u64, Arc<WaitingResponses<D>>)>,
    /// The jobs taken from the queue but not yet decided.
    backlog: VecDeque<Job<D>>,
    /// The jobs blocked by other statements' reservations or row locks.
    waiting: VecDeque<Job<D>>,
    /// The reservation release count at the last check of the blocked jobs.
    releases_seen: u64,
    /// The decided parts of multi-shard statements that are not yet stored or prepared.
    parts: BTreeMap<WriteId, StatementPart<D>>,
    /// The two-phase commits in which this shard takes part.
    attempts: Attempts<D>,
    /// The aggregates of `parts` and `attempts`.
    claims: DraftClaims<D>,
    /// The keys of the latest entries. Only the leader of a database's only shard has them.
    stored_keys: Option<StoredKeys>,
    /// The entry being built. `responses` holds the responses that wait for it.
    entry: EntryBuilder,
    responses: Vec<Response<D>>,
    /// The number of jobs in the last batch.
    last_batch: usize,
    /// The deadline of the wave that the backlog waits for. The timer is kept, because each new job wakes the task.
    wave_deadline: Option<Pin<Box<Sleep>>>,
    /// The timestamps of logged and in-flight entries.
    times: Times<D>,
    /// The last leadership that this task began. It begins the same one again after a rejected proposal.
    last_leadership: Option<LeaderId>,
}

impl<D: Domain> LeaderTask<D> {
    /// Decides and proposes batches until leadership or a proposal is lost.
    async fn lead(&mut self, leader: LeaderId) {
        loop {
            assert!(self.entry.is_empty(), "a batch proposes all of its events");
            assert!(self.responses.is_empty(), "a batch leaves no statement without a proposal");

            self.finish_durable().await;
            if self.has_to_stop() {
                return;
            }

            self.follow_part_orders(leader).await;
            if self.pipeline.is_broken() || self.attempts.has_unknown_effects {
                return;
            }

            self.take_queued();
            self.let_others_join().await;
            let had_barriers = self.pass_barriers(leader);

            if !self.backlog.is_empty() && self.may_propose() {
                let timestamp = self.shard.clock.tick();
                if self.has_gone_back(timestamp) {
                    self.wait_until_applied().await;
                    continue;
                }

                let decided = self.decide_batch(leader, timestamp).await;
                // An archive outage affects every node, so another leader would not help.
                if decided.is_err_and(|error| !error.is_archive_unavailable())
                    && self.shard.others_vote()
                {
                    // Only step down if another voter can take over. A shard's only voter keeps serving the aggregates
                    // that it can read.
                    return self.step_down().await;
                }
                continue;
            }

            self.settle_speculation();
            self.note_applied_index();
            // A barrier that waited for reservations has now released them, which can unblock other jobs.
            if !had_barriers && !self.wait_for_work(leader).await {
                return;
            }
        }
    }

    /// Waits for a job, an order or a finished proposal. Returns `false` if this replica no longer leads.
    async fn wait_for_work(&mut self, leader: LeaderId) -> bool {
        let room = self.backlog.len() < BATCH_COMMANDS_MAX.get();
        self.shard.parts.store(self.parts.len() + self.attempts.count(), Ordering::Release);
        tokio::select! { biased;
            () = self.shard.wake.notified() => true,
            Some(()) = OptionFuture::from(self.wave_deadline.as_mut()) => {
                self.wave_deadline = None;
                true
            }
            more = self.metrics.changed() => {
                let leads = more && self.still_leads(leader);
                if leads {
                    self.update_ticks();
                }
                leads
            }
            job = self.jobs.recv(), if room => {
                let is_open = job.is_some();
                self.backlog.extend(job);
                is_open
            }
        }
    }

    fn take_queued(&mut self) {
        let mut commands = 0;
        while self.backlog.len() < BATCH_COMMANDS_MAX.get() && commands < BATCH_COMMANDS_MAX.get() {
            let Ok(job) = self.jobs.try_recv() else { return };
            commands += job.commands();
            self.backlog.push_back(job);
        }
    }

    /// Lets other tasks run once, so that clients that are about to submit a statement join this batch. The first
    /// submission wakes this task, and without the yield it would often pay for a whole entry per statement.
    async fn let_others_join(&mut self) {
        let has_capacity = self.pipeline.unfinished() < WINDOW_ENTRIES.get();
        if self.is_single_node && has_capacity && self.last_batch > 1 && !self.backlog.is_empty() {
            tokio::task::yield_now().await;
            self.take_queued();
        }
    }

    /// Returns whether to decide the backlog now. If not, a finished proposal, a new job or a wave wakes the task.
    fn may_propose(&mut self) -> bool {
        let unfinished = self.pipeline.unfinished();
        if self.sole.is_some() && self.backlog.iter().any(Job::has_successors) {
            self.shard.batching.leave(self.shard.id);
            return unfinished < PIPELINED_ENTRIES_MAX.get();
        }
        if unfinished >= WINDOW_ENTRIES.get() {
            return false;
        }
        // Deciding a part proposes nothing until all shards have decided, so it needs no batching.
        let is_part = matches!(self.backlog.front(), Some(Job::Part(_)));
        if self.is_single_node && !is_part {
            return self.shard.batching.may_propose(self.shard.id, self.backlog.len());
        }
        match self.wave_turn(is_part) {
            Turn::Independent => {
                unfinished == 0 || self.backlog.len() >= self.pipeline.statements()
            }
            Turn::Now => true,
            Turn::Wait(_) => false,
        }
    }

    /// Asks whether the backlog's wave has been released, and sets the timer if it has not.
    fn wave_turn(&mut self, is_part: bool) -> Turn {
        let waves = &self.shard.batching.waves;
        let turn = if is_part || self.shard.queue.commands() >= WAVE_COMMANDS_MAX.get() {
            waves.leave(self.shard.id);
            Turn::Independent
        } else {
            waves.turn(self.shard.id, self.backlog.len())
        };
        match (turn, &self.wave_deadline) {
            (Turn::Wait(deadline), Some(timer)) if timer.deadline() <= deadline => {}
            (Turn::Wait(deadline), timer) => {
                add(&self.shard.metrics.wave_waits, usize::from(timer.is_none()));
                self.wave_deadline = Some(Box::pin(tokio::time::sleep_until(deadline)));
            }
            (Turn::Independent | Turn::Now, _) => self.wave_deadline = None,
        }
        turn
    }

    /// Decides a batch from the backlog and proposes it. Returns an error if an aggregate could not be read, but every
    /// statement still gets a response.
    async fn decide_batch(
        &mut self,
        leader: LeaderId,
        timestamp: Timestamp,
    ) -> Result<(), StoreError> {
        self.settle_speculation();
        self.note_applied_index();
        let batch = self.take_batch();
        self.last_batch = batch.len();

        // A claimed aggregate needs no load: its owner has a draft of it, and other jobs will wait.
        let commands = batch.iter().map(Job::commands).sum();
        let missing = crate::offload::run_if_large(commands, || {
            let ids = batch.iter().flat_map(Job::requests).map(|request| &request.id);
            self.speculation.missing(self.claims.unclaimed(ids).into_iter())
        });
        let mut loaded = Ok(());
        if !missing.is_empty() {
            // A statement that needs an unreadable aggregate gets the error when it is decided.
            loaded = self.load(missing).await;
            if let Err(error) = &loaded {
                tracing::error!(shard = self.shard.id.0, %error, "could not read an aggregate");
            }
        }

        let mut floors = Floors::<D>::default();
        if self.times.reach(timestamp) {
            let requests = batch.iter().flat_map(Job::requests);
            let ids = requests.map(|request| request.id.clone()).collect();
            match self.floors(timestamp, ids).await {
                Ok(read) => floors = read,
                Err(error) => {
                    for job in batch {
                        self.refuse_job(job, WriteError::Store(error.clone()));
                    }
                    return Err(error);
                }
            }
        }

        for mut job in batch {
            // Deciding a job can release reservations and grant others, so each job is checked only at its turn.
            if self.must_wait(&mut job) {
                self.let_wait(job);
                continue;
            }
            self.shard.queue.count_down(job.commands());
            add(&self.shard.metrics.commands, job.commands());

            let time = time_of(&floors, job.requests(), timestamp);
            match job {
                Job::Statement(statement) if time > timestamp => {
                    // An entry has a single timestamp, so propose the earlier statements first.
                    self.propose(leader, timestamp).await;
                    let ids: Vec<D::Id> =
                        statement.requests.iter().map(|it| it.id.clone()).collect();
                    self.decide_statement(leader, time, statement).await;
                    if !self.entry.is_empty() {
                        floors.extend(ids.iter().map(|id| (id.clone(), time)));
                        self.note_times(time, self.speculation.sequence(), ids.into_iter());
                    }
                    self.propose(leader, time).await;
                }
                Job::Statement(statement) => {
                    self.decide_statement(leader, timestamp, statement).await;
                }
                Job::Part(part) => self.decide_part(leader, (timestamp, time), part).await,
            }
        }
        self.propose(leader, timestamp).await;
        loaded
    }

    /// Takes the next batch from the backlog.
    fn take_batch(&mut self) -> Vec<Job<D>> {
        let mut batch = Vec::with_capacity(self.backlog.len().min(BATCH_COMMANDS_MAX.get()));
        let mut commands = 0;
        while commands < BATCH_COMMANDS_MAX.get() {
            let Some(job) = self.backlog.pop_front() else { break };
            if self.forgets_given_up(&job) {
                continue;
            }
            commands += job.commands();
            batch.push(job);
        }
        batch
    }

    /// Loads aggregates from disk, and meanwhile completes proposals that become durable.
    async fn load(&mut self, missing: Vec<D::Id>) -> Result<(), StoreError> {
        let mut loading = std::pin::pin!(self.speculation.load(missing));
        loop {
            tokio::select! { biased;
                loaded = &mut loading => return loaded,
                () = self.shard.wake.notified(), if self.sole.is_some() => {
                    if let Some(sole) = &mut self.sole {
                        sole.finish_durable().await;
                    }
                }
            }
        }
    }

    async fn decide_statement(
        &mut self,
        leader: LeaderId,
        timestamp: Timestamp,
        statement: ShardStatement<D>,
    ) {
        if !statement.reply.take_up() {
            return;
        }
        if !may_store(leader, statement.leadership) {
            let retry = WriteError::Unavailable { shard: self.shard.id };
            return statement.reply.send(StatementReply::Done(Err(retry)));
        }
        if let Some(full) = self.refusal_for_full_disk(&statement.requests) {
            return statement.reply.send(StatementReply::Done(Err(full)));
        }

        if statement.keys.as_ref().is_some_and(|keys| !self.are_unused(keys)) {
            return statement.reply.send(StatementReply::NeedsKeyLocks);
        }

        let events_before = self.entry.len();
        let mut result = self.try_decide(&statement);
        if matches!(result, Err(DecideError::Full)) && !self.entry.is_empty() {
            self.propose(leader, timestamp).await;
            result = self.try_decide(&statement);
        }
        assert!(
            result.is_ok() || self.entry.len() <= events_before,
            "a rejected statement leaves no event in the entry"
        );

        let ShardStatement { requests, metadata, transaction, keys, reply, .. } = statement;
        let result = match result {
            Ok(decided) => {
                let emitted = decided.emitted.iter().any(|events| *events > 0);
                let last_ordinal = if emitted { self.entry.len().checked_sub(1) } else { None };
                assert_eq!(decided.versions.len(), requests.len(), "each request has a version");
                assert_eq!(emitted, last_ordinal.is_some(), "the emitted events are in the entry");
                Ok(Accepted { decided, transaction, last_ordinal })
            }
            Err(DecideError::Full) if keys.is_some() => {
                return reply.send(StatementReply::NeedsKeyLocks);
            }
            Err(DecideError::Full) => {
                return reply.send(StatementReply::TooLong(requests, metadata));
            }
            Err(undecided) => Err(self.explain(undecided)),
        };
        self.responses.push(Response::Statement { reply, result, proven: None });
    }

    /// Returns the error for requests with commands if the disk is full. The error is retryable if another node has
    /// free space and will take over. Read-only requests are accepted.
    fn refusal_for_full_disk(&self, requests: &[Request<D>]) -> Option<WriteError<D>> {
        let shard = &self.shard;
        let is_refused =
            shard.log.store.is_full() && requests.iter().any(|request| request.command.is_some());
        is_refused.then(|| {
            if shard.others_have_space() {
                WriteError::Unavailable { shard: shard.id }
            } else {
                WriteError::DiskFull
            }
        })
    }

    /// Decides a statement and adds either all or none of its events to the current entry. Remembers their keys.
    fn try_decide(&mut self, statement: &ShardStatement<D>) -> Result<Decided, DecideError<D>> {
        let keys_before = self.entry.keys().len();
        let decided = self.add_to_entry(statement)?;
        self.remember_open_entry(keys_before);
        Ok(decided)
    }

    fn add_to_entry(&mut self, statement: &ShardStatement<D>) -> Result<Decided, DecideError<D>> {
        let ShardStatement { requests, read_values, metadata, .. } = statement;
        self.claims.check_free(requests)?;

        let mut draft = Draft::default();
        let requests = &*self.speculation.renew_checks(&draft, requests, read_values)?;
        if let [request] = requests {
            let decided = self.speculation.decide_one(request, metadata, &mut self.entry)?;
            return Ok(Decided { versions: vec![decided.0], emitted: vec![decided.1] });
        }

        let mark = self.entry.mark();
        match self.speculation.decide_all(&mut draft, requests, metadata, &mut self.entry) {
            Ok(decided) => {
                self.speculation.accept(draft, self.speculation.sequence());
                Ok(decided)
            }
            Err(undecided) => {
                self.entry.rollback(mark);
                Err(undecided)
            }
        }
    }

    fn explain(&self, undecided: DecideError<D>) -> WriteError<D> {
        match undecided {
            DecideError::Refused(request, refusal) => {
                add(&self.shard.metrics.refusals, 1);
                WriteError::Refused { request, refusal }
            }
            DecideError::Mismatch(requests) => {
                add(&self.shard.metrics.refusals, 1);
                WriteError::VersionMismatch { requests }
            }
            DecideError::Claimed(aggregate) => {
                add(&self.shard.metrics.claim_conflicts, 1);
                tracing::error!(
                    shard = self.shard.id.0,
                    %aggregate,
                    "rejected a write that the reservations admitted beside an undecided one"
                );
                WriteError::Conflict
            }
            DecideError::Full | DecideError::TooLong => WriteError::TooLarge,
            DecideError::Store(error) => WriteError::Store(error),
        }
    }

    /// Proposes the current entry. If it has no events, nothing is logged, and [`Self::confirm`] responds to its
    /// statements.
    async fn propose(&mut self, leader: LeaderId, timestamp: Timestamp) {
        let responses = std::mem::take(&mut self.responses);
        if self.entry.is_empty() {
            return self.confirm(leader, timestamp, responses);
        }
        let entry = std::mem::take(&mut self.entry);
        if planted::has(Bug::OpenEntryKeysIgnored) {
            self.remember_keys_of(&entry);
        }
        let events = entry.len();
        self.propose_step(leader, timestamp, entry, (&CommitStep::Events, events), responses).await;
    }

    /// Proposes an entry whose role in the commit protocol is `step`. `events` is the number of events that take effect
    /// with the entry.
    async fn propose_step(
        &mut self,
        leader: LeaderId,
        timestamp: Timestamp,
        entry: EntryBuilder,
        (step, events): (&CommitStep, usize),
        responses: Vec<Response<D>>,
    ) {
        assert!(self.entry.is_empty(), "events are proposed in the order of their decisions");
        assert_fits_step(&entry, step, events);

        self.note_keys_of_step(step, events);
        let sequence = self.speculation.proposed();
        self.times.note_entry(timestamp);
        let content = ProposalContent { sequence, events, timestamp, responses };
        let bytes = entry.finish_step(timestamp, sequence, step);
        add(&self.shard.metrics.entries, 1);
        add(&self.shard.metrics.entry_bytes, bytes.len());

        let (proposal, waiting) = self.pipeline.begin(content, self.is_single_node);
        if self.proposals.len() >= PROPOSALS_KEPT_MAX.get() {
            self.proposals.pop_front();
        }
        self.proposals.push_back((sequence, Arc::clone(&waiting)));

        let Some(replica) = self.shard.group.raft() else {
            if let Some(sole) = &mut self.sole {
                sole.append(bytes, proposal).await;
                waiting.hand_over();
            }
            return;
        };

        let responder = ProposalResponder::new(Box::new(proposal));
        let entry = EncodedEntry { bytes };
        let proposed = replica.write(entry).with_leader(leader).responder(responder).await;
        if let Err(error) = proposed {
            // The proposal was dropped, which has sent its responses.
            tracing::debug!(shard = self.shard.id.0, %error, "could not propose a log entry");
        }
    }

    /// Sends responses that have no entry. They wait for a proof of this leadership, and for the commit of the entries
    /// that they have read. That commit is no proof, because a later leader can commit an entry that was already in
    /// flight.
    fn confirm(&self, leader: LeaderId, timestamp: Timestamp, responses: Vec<Response<D>>) {
        let newest = self.proposals.back().map(|(_, waiting)| Arc::clone(waiting));
        self.confirm_after(newest, leader, timestamp, responses);
    }

    /// Like [`Self::confirm`], for responses that depend only on the applied entries and those up to `proposal`.
    fn confirm_after(
        &self,
        proposal: Option<Arc<WaitingResponses<D>>>,
        leader: LeaderId,
        timestamp: Timestamp,
        responses: Vec<Response<D>>,
    ) {
        assert!(self.entry.is_empty(), "the events that a statement has read are proposed");
        if responses.is_empty() {
            return;
        }

        // These statements store nothing, so later pipelined statements need not wait.
        responses.iter().for_each(Response::hand_over);
        let id = self.shard.id;
        if self.pipeline.is_broken() {
            return Response::give_all(responses, id, &ProposalOutcome::Refused(None));
        }

        let index = self.shard.applied_index();
        let respond = move |responses| match proposal {
            Some(proposal) => proposal.join(responses, id, timestamp),
            None => Response::give_all(responses, id, &ProposalOutcome::Read { index, timestamp }),
        };

        if self.sole.is_some()
            || responses.iter().all(|response| response.has_proof_of(leader))
            || (planted::has(Bug::EarlierEntryConfirms) && self.pipeline.unfinished() > 0)
        {
            return respond(responses);
        }

        let shard = Arc::clone(&self.shard);
        crate::runtime::spawn(async move {
            let proof = shard.prove_leadership(&Votes::default()).await;
            if proof.is_ok_and(|proof| proof.leader == leader) {
                respond(responses);
            } else {
                let refused = ProposalOutcome::Refused(shard.leader_elsewhere());
                Response::give_all(responses, id, &refused);
            }
        });
    }

    /// Completes a sole voter's proposals that have become durable.
    async fn finish_durable(&mut self) {
        if let Some(sole) = &mut self.sole {
            sole.finish_durable().await;
        }
    }
}

/// Returns whether `leader` may store a write that is bound to the leadership `bound`. Once that leadership has ended,
/// the coordinator may have retried the write ([`crate::remote::lost_response`]).
fn may_store(leader: LeaderId, bound: Option<LeaderId>) -> bool {
    bound.is_none_or(|bound| bound == leader) || planted::has(Bug::BindingIgnored)
}

/// Checks an entry against its role in the commit protocol, before the log makes a mistake permanent. `effective` is
/// the number of events that take effect with the entry.
fn assert_fits_step(entry: &EntryBuilder, step: &CommitStep, effective: usize) {
    match step {
        CommitStep::Events => {
            assert!(!entry.is_empty(), "a statement without events is not logged");
            assert_eq!(effective, entry.len(), "all events of a plain entry take effect");
        }
        CommitStep::Prepare { .. } => {
            assert!(!entry.is_empty(), "a shard that was only read logs no prepare");
            assert_eq!(effective, 0, "prepared events wait for their outcome");
        }
        CommitStep::Decision { commit, .. } => {
            assert!(*commit || entry.is_empty(), "a decision to abort has no events");
            assert_eq!(effective, entry.len(), "all events of a decision take effect");
        }
        CommitStep::Outcome { commit, .. } => {
            assert!(entry.is_empty(), "an outcome only refers to its prepare");
            assert!(*commit || effective == 0, "aborted events have no effect");
        }
    }
}
