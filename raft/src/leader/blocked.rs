//! A leader task's queue of statements that are blocked by reservations or row locks.

use rotabase_engine::domain::Domain;
use rotabase_engine::threshold::Threshold;

use super::LeaderTask;
use super::reply::{Job, ShardStatement};
use crate::error::WriteError;
use crate::metrics::add;
use crate::request::Request;
use crate::shard::Shard;
use crate::transactions::reservation::PendingReservation;

/// The maximum number of blocked jobs.
const WAITING_MAX: Threshold = Threshold::new(4096, 1);

impl<D: Domain> LeaderTask<D> {
    /// After any release of a reservation or row lock, moves the blocked jobs to the front of the backlog to be checked
    /// again, preserving their order. Jobs whose reservation is still queued stay blocked.
    pub(super) fn take_up_waiting(&mut self) {
        let releases = self.shard.reservations.releases();
        if std::mem::replace(&mut self.releases_seen, releases) == releases {
            return;
        }
        for mut job in std::mem::take(&mut self.waiting).into_iter().rev() {
            let waits = pending(&mut job).is_some_and(|pending| !pending.is_over());
            let queue = if waits { &mut self.waiting } else { &mut self.backlog };
            queue.push_front(job);
        }
    }

    /// Returns whether a job is blocked by a reservation, a row lock, an earlier pipelined statement or a prepare.
    pub(super) fn must_wait(&self, job: &mut Job<D>) -> bool {
        let pipeline_id = job.pipeline_id();
        if pipeline_id.is_some() && self.waiting.iter().any(|it| it.pipeline_id() == pipeline_id) {
            return true;
        }

        let reservations = &self.shard.reservations;
        // The log does not show which locks the write of a recovered prepare held, so it counts as holding all.
        let awaits_lock =
            self.attempts.has_recovered() && job.requests().iter().any(Request::is_lock);
        let Job::Statement(statement) = job else { return awaits_lock };
        let ShardStatement { requests, nowait, pending, transaction, barrier, .. } = statement;
        if self.shard.row_locks.blocks(*transaction, requests) {
            *pending = None;
            return true;
        }

        // A prepare recovered from an earlier leader may be committed already, and its key fences were lost with that
        // leader. Statements without commands (read barriers and key lock probes) therefore wait for its outcome.
        let is_barrier = !*nowait && requests.iter().all(|request| request.command.is_none());
        if awaits_lock || (is_barrier && self.attempts.has_recovered()) {
            *pending = None;
            return true;
        }

        // A prepared part gets the timestamp of its decision, which another shard may have logged already.
        if barrier.is_some_and(|barrier| self.attempts.may_commit_by(barrier.instant)) {
            return true;
        }

        if reservations.is_empty() || barrier.is_some_and(|barrier| barrier.is_after_locking) {
            return false;
        }
        if let Some(pending) = pending {
            if !pending.is_over() {
                return true;
            }
            if pending.covers(requests) {
                return false;
            }
        }

        *pending = None;
        if !reservations.blocks(requests) {
            return false;
        }
        if !*nowait {
            *pending = reservations.wait_for(requests.iter().map(|it| it.id.clone()).collect());
        }
        !pending.as_mut().is_some_and(PendingReservation::is_over)
    }

    /// Queues a blocked job. Rejects it if it has `nowait` set or the queue is full.
    pub(super) fn let_wait(&mut self, job: Job<D>) {
        if matches!(&job, Job::Statement(statement) if statement.nowait) {
            return self.refuse_job(job, WriteError::Conflict);
        }
        if self.waiting.len() >= WAITING_MAX.get() {
            let shard = &self.shard;
            self.waiting.retain(|job| !is_forgotten(shard, job));
        }
        if self.waiting.len() >= WAITING_MAX.get() {
            add(&self.shard.metrics.overloads, 1);
            return self.refuse_job(job, WriteError::Overloaded);
        }
        self.waiting.push_back(job);
    }

    /// Moves all blocked jobs to the backlog when the leadership ends, because its reservations end too.
    pub(super) fn requeue_waiting(&mut self) {
        for mut job in std::mem::take(&mut self.waiting) {
            if let Job::Statement(statement) = &mut job {
                statement.pending = None;
            }
            self.backlog.push_back(job);
        }
    }

    /// Returns whether the requester cancelled a job. If so, removes its commands from the queue's count.
    pub(super) fn forgets_given_up(&self, job: &Job<D>) -> bool {
        is_forgotten(&self.shard, job)
    }

    pub(super) fn forget_all_given_up(&mut self) {
        let shard = &self.shard;
        self.backlog.retain(|job| !is_forgotten(shard, job));
    }

    /// Replies that nothing was stored.
    pub(super) fn refuse_job(&self, job: Job<D>, error: WriteError<D>) {
        self.shard.queue.count_down(job.commands());
        job.refuse(error);
    }
}

fn pending<D: Domain>(job: &mut Job<D>) -> Option<&mut PendingReservation<D>> {
    match job {
        Job::Statement(statement) => statement.pending.as_mut(),
        Job::Part(_) => None,
    }
}

fn is_forgotten<D: Domain>(shard: &Shard<D>, job: &Job<D>) -> bool {
    let given_up = job.is_given_up();
    if given_up {
        shard.queue.count_down(job.commands());
    }
    given_up
}
