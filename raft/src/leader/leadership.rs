//! The leadership life cycle of a leader task.
//!
//! ```text
//! following ──this replica was elected──▶ catching up ──all earlier entries applied──▶ leading
//!     ▲                                        ▲                                          │
//!     └──another leads, or the replica ended───┴────── draining ◀── a proposal was refused ┘
//! ```
//!
//! The task treats a rejected proposal as the end of its leadership, because later decisions depend on events that were
//! not stored. It waits for all proposals to finish, discards the speculative state and restarts from the applied
//! state.
//!
//! A sole voter leads from the moment it is opened until it is closed.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ReadPolicy;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::EntryBuilder;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use tokio::sync::mpsc;

use super::claims::DraftClaims;
use super::proposal::Pipeline;
use super::reply::Job;
use super::speculation::Speculation;
use super::stored_keys::StoredKeys;
use super::timestamps::Times;
use super::two_phase::Attempts;
use super::{BATCH_COMMANDS_MAX, LeaderTask};
use crate::error::WriteError;
use crate::replica::sole_voter::SoleVoter;
use crate::replica::type_config::{LeaderId, TypeConfig};
use crate::shard::{Group, Shard};
use crate::transport::Replica;

/// The delay before a new leader retries confirming its leadership.
const CATCH_UP_RETRY: Duration = Duration::from_millis(10);

/// The timeout of one attempt to learn the commit index.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// The interval at which a replica that declines to lead checks whether it can lead again.
const YIELD_RETRY: Duration = Duration::from_millis(50);

/// A watch on the replica's openraft server metrics. Holds `None` for a sole voter.
pub(super) struct Metrics(Option<WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>>);

impl Metrics {
    fn of<D: Domain>(shard: &Shard<D>) -> Self {
        Self(shard.group.raft().map(Replica::server_metrics))
    }

    /// Waits for the metrics to change. Returns `false` if the replica has shut down.
    pub(super) async fn changed(&mut self) -> bool {
        match &mut self.0 {
            Some(metrics) => metrics.changed().await.is_ok(),
            None => std::future::pending().await,
        }
    }
}

/// The result of catching up after an election.
enum Readiness {
    /// This replica leads under the given id and has applied all previously committed entries.
    Ready(LeaderId),
    /// The replica lost its leadership before it caught up.
    NotLeader,
    /// The replica has shut down.
    Closed,
}

/// The next action of a task that was following.
enum Next {
    Lead,
    Stop,
}

impl<D: Domain> LeaderTask<D> {
    pub(crate) fn new(
        shard: Arc<Shard<D>>,
        jobs: mpsc::Receiver<Job<D>>,
        speculation: Speculation<D>,
        sole: Option<SoleVoter<D>>,
    ) -> Self {
        let metrics = Metrics::of(&shard);
        let pipeline = new_pipeline(&shard);

        Self {
            shard,
            jobs,
            metrics,
            speculation,
            pipeline,
            is_single_node: false,
            sole,
            proposals: VecDeque::new(),
            backlog: VecDeque::new(),
            waiting: VecDeque::new(),
            releases_seen: 0,
            parts: BTreeMap::new(),
            attempts: Attempts::default(),
            claims: DraftClaims::new(),
            stored_keys: None,
            entry: EntryBuilder::new(),
            responses: Vec::new(),
            last_batch: 0,
            wave_deadline: None,
            times: Times::new(Timestamp::default()),
            last_leadership: None,
        }
    }

    /// Runs until the shard is closed.
    pub(crate) async fn run(mut self) {
        while let Next::Lead = self.follow().await {
            match self.catch_up().await {
                Readiness::Ready(leader) => {
                    self.shard.leading.store(true, Ordering::Release);
                    self.lead(leader).await;
                    self.shard.batching.leave(self.shard.id);
                    self.shard.batching.waves.leave(self.shard.id);
                    self.shard.leading.store(false, Ordering::Release);
                    self.drain().await;
                }
                // The metrics can lag behind the replica's state. Sleep, so that this task does not starve the task
                // that updates them.
                Readiness::NotLeader => tokio::time::sleep(CATCH_UP_RETRY).await,
                Readiness::Closed => break,
            }
        }
        self.close();
    }

    /// Waits until this replica is elected and its clock allows it to lead, or until it is closed. Meanwhile, rejects
    /// jobs if another node leads the shard or this node declines to lead.
    async fn follow(&mut self) -> Next {
        loop {
            // A replica's shutdown does not wake this task, but the next request does.
            if self.shard.group.has_ended() || self.shard.stopping.load(Ordering::Acquire) {
                return Next::Stop;
            }

            self.refuse_part_orders();
            self.set_heartbeat_timer(true);
            let yields = self.shard.yields();
            if self.leads() && !yields {
                return Next::Lead;
            }

            self.refuse_if_led_elsewhere();
            if yields {
                let shard = self.shard.id;
                self.refuse_all(|| WriteError::Unavailable { shard });
            }

            let has_capacity = self.backlog.len() < BATCH_COMMANDS_MAX.get();
            tokio::select! { biased;
                more = self.metrics.changed() => if !more { return Next::Stop },
                () = self.shard.wake.notified() => {}
                () = tokio::time::sleep(YIELD_RETRY), if yields => {}
                job = self.jobs.recv(), if has_capacity => match job {
                    Some(job) => self.backlog.push_back(job),
                    None => return Next::Stop,
                },
            }
            self.forget_all_given_up();
        }
    }

    /// Enables or disables openraft's heartbeat timer, which runs only on a leader and does not affect elections.
    fn set_heartbeat_timer(&self, enabled: bool) {
        let Some(replica) = self.shard.group.raft() else { return };
        let config = replica.runtime_config();
        // Every write of the switch wakes openraft's core task.
        if config.is_tick_enabled() != enabled {
            config.tick(enabled);
        }
    }

    fn leads(&self) -> bool {
        let here = Some(self.shard.replica_id);
        self.metrics.0.as_ref().is_none_or(|it| it.borrow_watched().current_leader == here)
    }

    /// Waits until this replica has applied all entries committed before its election, and then recovers the open
    /// prepares. Returns early if the replica loses its leadership or is closed.
    async fn catch_up(&mut self) -> Readiness {
        let shard = Arc::clone(&self.shard);
        let replica = match &shard.group {
            Group::Raft(replica) => replica,
            // A sole voter applies its whole log when it is opened.
            Group::SoleVoter(status) => return self.take_over(status.leader).await,
        };

        loop {
            self.refuse_part_orders();
            let Ok(leader) = replica.as_leader() else { return Readiness::NotLeader };
            let leader = leader.to_committed_leader_id();

            // The timeout is needed because the replica may be deposed or closed during the read.
            let read =
                shard.pending_reads.track(replica.ensure_linearizable(ReadPolicy::ReadIndex));
            match tokio::time::timeout(CATCH_UP_TIMEOUT, read).await {
                Ok(Ok(_))
                    if replica
                        .as_leader()
                        .is_ok_and(|now| now.to_committed_leader_id() == leader) =>
                {
                    return self.take_over(leader).await;
                }
                Ok(Err(error)) if error.fatal().is_some() => return Readiness::Closed,
                Ok(_) | Err(_) => {}
            }

            if self.shard.stopping.load(Ordering::Acquire) || !self.leads() {
                return Readiness::NotLeader;
            }
            tokio::time::sleep(CATCH_UP_RETRY).await;
        }
    }

    async fn take_over(&mut self, leader: LeaderId) -> Readiness {
        // A task that restarts after a rejected proposal can still have the same leadership.
        let is_new = self.last_leadership.replace(leader) != Some(leader);
        self.begin_leading(leader, is_new);
        if let Err(error) = self.recover_attempts().await {
            tracing::error!(shard = self.shard.id.0, %error, "could not recover prepared transactions");
            self.step_down().await;
            return Readiness::Closed;
        }

        if is_new && self.shard.has_others() {
            self.shard.row_locks.take_over();
        }
        Readiness::Ready(leader)
    }

    /// Closes the replica of a leader that cannot read its log. It would otherwise stay leader without serving
    /// requests.
    pub(super) async fn step_down(&mut self) {
        self.shard.group.close(self.shard.id).await;
    }

    fn begin_leading(&mut self, leader: LeaderId, is_new: bool) {
        assert!(
            self.entry.is_empty() && self.responses.is_empty(),
            "no transaction is left undecided"
        );
        assert!(self.parts.is_empty(), "decided parts do not outlive a leadership");
        assert!(self.claims.is_empty(), "a new leader takes its claims from the log");
        assert!(self.waiting.is_empty(), "blocked jobs return to the backlog between leaderships");
        assert!(self.proposals.is_empty(), "no response joins a proposal of an earlier leadership");
        let sequence = self.shard.applied.lock().entries;
        if !planted::has(Bug::SpeculationKept) {
            self.speculation.reset(sequence);
        }
        self.stored_keys =
            (self.shard.log.shards() == 1).then(|| StoredKeys::starting_at(sequence));
        self.note_applied_index();
        self.pipeline = new_pipeline(&self.shard);
        let newest = self.shard.log.applied(self.shard.id).map(|applied| applied.timestamp);
        self.times = Times::new(newest.unwrap_or_default());
        let leadership = self.shard.metrics.leaderships.fetch_add(1, Ordering::Relaxed);
        self.shard.leadership.store(leadership, Ordering::Relaxed);
        self.update_ticks();
        tracing::debug!(shard = self.shard.id.0, term = leader.term, sequence, "leading");

        if is_new && self.sole.is_none() {
            self.shard.reservations.expire_all();
        }
        if is_new && self.shard.others_vote() {
            tracing::info!(shard = self.shard.id.0, term = leader.term, "won the election");
        }
    }

    /// Enables openraft's heartbeat timer only if the replica has peers, so that an idle single replica never wakes.
    pub(super) fn update_ticks(&mut self) {
        self.is_single_node = !self.shard.has_others();
        if self.is_single_node {
            self.shard.batching.waves.leave(self.shard.id);
        } else {
            self.shard.batching.leave(self.shard.id);
        }
        self.set_heartbeat_timer(!self.is_single_node);
    }

    /// Returns whether the task must stop leading.
    pub(super) fn has_to_stop(&self) -> bool {
        self.sole.as_ref().is_some_and(|sole| sole.status().has_ended())
            || self.pipeline.is_broken()
            || self.shard.stopping.load(Ordering::Acquire)
            || self.shard.yields()
    }

    pub(super) fn still_leads(&self, leader: LeaderId) -> bool {
        self.metrics.0.as_ref().is_none_or(|metrics| {
            let metrics = metrics.borrow_watched();
            metrics.current_leader == Some(self.shard.replica_id)
                && metrics.vote.leader_id == leader
        })
    }

    /// Releases the speculative states of applied entries. A bulk load leaves many, and the next command may not arrive
    /// soon.
    pub(super) fn settle_speculation(&mut self) {
        if self.speculation.is_ahead() {
            let applied = self.shard.applied.lock().entries;
            assert!(
                self.sole.is_none() || applied <= self.speculation.sequence(),
                "a sole voter applies only its own proposals"
            );
            self.speculation.settle(applied);
        }
    }

    /// Discards all unproposed work and waits for the in-flight proposals to finish.
    async fn drain(&mut self) {
        // Unproposed parts depend on the speculative state, which is no longer valid.
        self.parts.clear();
        self.stored_keys = None;
        self.attempts.end_leadership();
        self.shard.reservations.refuse_waiting();
        self.shard.row_locks.refuse_waiting();
        // The next leader recovers orphaned prepares from the log.
        self.shard.orphans.lock().clear();
        self.proposals.clear();
        self.requeue_waiting();
        loop {
            self.finish_durable().await;
            if self.pipeline.unfinished() == 0 {
                break;
            }
            self.refuse_part_orders();
            self.refuse_if_led_elsewhere();
            tokio::select! { biased;
                () = self.shard.wake.notified() => {}
                // The replica has shut down, which ends all proposals.
                more = self.metrics.changed() => if !more { break },
            }
        }
    }

    /// Rejects all jobs if another node leads the shard.
    fn refuse_if_led_elsewhere(&mut self) {
        if let Some(leader) = self.shard.leader_elsewhere() {
            let shard = self.shard.id;
            self.refuse_all(|| WriteError::NotLeader { shard, leader: leader.clone() });
        }
    }

    fn refuse_all(&mut self, error: impl Fn() -> WriteError<D>) {
        while let Ok(job) = self.jobs.try_recv() {
            self.backlog.push_back(job);
        }
        for job in std::mem::take(&mut self.backlog) {
            self.refuse_job(job, error());
        }
    }

    fn close(&mut self) {
        self.jobs.close();
        self.shard.part_orders.lock().closed = true;
        self.refuse_part_orders();
        self.parts.clear();
        let shard = Arc::clone(&self.shard);
        self.refuse_all(|| shard.closed());
    }
}

fn new_pipeline<D: Domain>(shard: &Shard<D>) -> Arc<Pipeline> {
    Pipeline::new(
        shard.id,
        Arc::clone(&shard.batching),
        Arc::clone(&shard.clock),
        Arc::clone(&shard.metrics),
    )
}
