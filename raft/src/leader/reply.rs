//! The job queue of a shard's leader task, and the channel on which the task replies.
//!
//! A [`Reply`] tracks whether the leader has started on its statement. After a timeout, the client can be sure that
//! nothing was stored only if the leader had not started. In that case, [`Reply::withdraw`] cancels the statement.
//!
//! A client that pipelines statements waits for [`Reply::handed_over`] before it submits one to another shard. The log
//! writer preserves the order of entries, so the statements are stored in order.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::threshold::Threshold;
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::error::WriteError;
use crate::read_values::ReadValues;
use crate::replica::type_config::LeaderId;
use crate::request::{Outcome, Request};
use crate::transactions::orders::{PartFailure, PartJob};
use crate::transactions::reservation::{PendingReservation, WriteId};
use crate::transactions::unused_keys::UnusedKeys;

/// The maximum number of jobs in a leader task's queue.
pub(crate) const QUEUE_JOBS_MAX: Threshold = Threshold::new(8192, 2);

/// The maximum total number of commands in the queued jobs. An empty queue also accepts a single larger job.
pub(crate) const QUEUE_COMMANDS_MAX: Threshold = Threshold::new(65_536, 32);

/// A unit of work for a leader task.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "most jobs are statements, and boxing them would cost an allocation each"
)]
pub(crate) enum Job<D: Domain> {
    /// Decide and store a statement whose aggregates are all in this shard.
    Statement(ShardStatement<D>),
    /// Decide part of a multi-shard statement, and keep the result until the coordinator's next order.
    Part(PartJob<D>),
}

/// A single-shard statement.
#[derive(Debug)]
pub(crate) struct ShardStatement<D: Domain> {
    pub(crate) requests: Vec<Request<D>>,
    pub(crate) read_values: ReadValues<D>,
    pub(crate) metadata: Metadata,
    pub(crate) transaction: Uuid,
    pub(crate) keys: Option<Box<UnusedKeys<D>>>,
    /// The id shared by pipelined statements, which are decided in submission order.
    pub(crate) pipeline_id: Option<WriteId>,
    /// Whether to fail instead of waiting when other statements hold its aggregates.
    pub(crate) nowait: bool,
    /// Set only for a barrier.
    pub(crate) barrier: Option<QueuedBarrier>,
    /// If set, the only leadership that may store the statement.
    pub(crate) leadership: Option<LeaderId>,
    /// The statement's queued reservation, while it waits for its aggregates.
    pub(crate) pending: Option<PendingReservation<D>>,
    pub(crate) reply: ReplySender<StatementReply<D>>,
}

/// The properties of a statement that represents a [barrier](crate::node::barrier).
#[derive(Clone, Copy, Debug)]
pub(crate) struct QueuedBarrier {
    /// The leadership that has been proven since the request arrived.
    pub(crate) proven: LeaderId,
    /// The response covers all events up to this timestamp.
    pub(crate) instant: Timestamp,
    /// Whether the statement's aggregates have locked rows, instead of being fences. The response then waits only for their
    /// proposals, and not for their reservations.
    pub(crate) is_after_locking: bool,
}

/// The reply to a [`ShardStatement`].
#[derive(Debug)]
pub(crate) enum StatementReply<D: Domain> {
    /// The statement's result.
    Done(Result<Outcome, WriteError<D>>),
    /// The events do not fit in one log entry, so the statement must be resubmitted in pieces.
    TooLong(Vec<Request<D>>, Metadata),
    /// One of the statement's keys may be used, or its events do not fit in one entry. Nothing was stored.
    NeedsKeyLocks,
}

impl<D: Domain> Job<D> {
    /// Returns the number of commands.
    pub(crate) fn commands(&self) -> usize {
        self.requests().len()
    }

    pub(crate) fn requests(&self) -> &[Request<D>] {
        match self {
            Self::Statement(statement) => &statement.requests,
            Self::Part(part) => &part.requests,
        }
    }

    /// Returns whether the job is a barrier's statement, which has no commands.
    pub(crate) fn is_barrier(&self) -> bool {
        matches!(self, Self::Statement(statement) if statement.barrier.is_some())
    }

    pub(crate) fn is_barrier_after_locking(&self) -> bool {
        matches!(self, Self::Statement(it) if it.barrier.is_some_and(|it| it.is_after_locking))
    }

    /// Returns whether later pipelined statements wait for this job to reach the log writer.
    pub(crate) fn has_successors(&self) -> bool {
        matches!(self, Self::Statement(statement) if statement.reply.has_successors())
    }

    /// Returns the id of the pipelined statements that this job belongs to.
    pub(crate) fn pipeline_id(&self) -> Option<WriteId> {
        match self {
            Self::Statement(statement) => statement.pipeline_id,
            Self::Part(_) => None,
        }
    }

    /// Returns whether the requester cancelled the job before the leader started on it.
    pub(crate) fn is_given_up(&self) -> bool {
        match self {
            Self::Statement(statement) => statement.reply.is_withdrawn(),
            Self::Part(part) => part.reply.is_closed(),
        }
    }

    /// Replies that nothing was stored.
    pub(crate) fn refuse(self, error: WriteError<D>) {
        match self {
            Self::Statement(statement) => statement.reply.send(StatementReply::Done(Err(error))),
            Self::Part(part) => {
                // The coordinator may have stopped waiting.
                let _ = part.reply.send(Err(PartFailure::Other(error)));
            }
        }
    }
}

/// The sending side of a leader task's queue. Commands count against its limit until they are decided.
#[derive(Debug)]
pub(crate) struct JobQueue<D: Domain> {
    jobs: mpsc::Sender<Job<D>>,
    commands: AtomicUsize,
    /// The number of commands in the last job that found the queue empty.
    first_job_commands: AtomicUsize,
}

/// Why a job was not queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotQueued {
    Full,
    /// The leader task has exited.
    Closed,
}

impl<D: Domain> JobQueue<D> {
    /// Creates a queue and the receiver for the leader task.
    pub(crate) fn new() -> (Self, mpsc::Receiver<Job<D>>) {
        let (jobs, receiver) = mpsc::channel(QUEUE_JOBS_MAX.get());
        let commands = AtomicUsize::new(0);
        let first_job_commands = AtomicUsize::new(0);
        (Self { jobs, commands, first_job_commands }, receiver)
    }

    /// Queues a job. On failure, returns the job and the reason.
    pub(crate) fn put(&self, job: Job<D>) -> Option<(Job<D>, NotQueued)> {
        let commands = job.commands();
        let before = self.commands.fetch_add(commands, Ordering::AcqRel);
        // An empty queue accepts a job of any size.
        if before == 0 {
            self.first_job_commands.store(commands, Ordering::Release);
        }
        let full = before > 0 && before + commands > QUEUE_COMMANDS_MAX.get();
        let refused = if full { Some((job, NotQueued::Full)) } else { self.send(job) };
        if refused.is_some() {
            self.count_down(commands);
        }
        refused
    }

    fn send(&self, job: Job<D>) -> Option<(Job<D>, NotQueued)> {
        match self.jobs.try_send(job) {
            Ok(()) => None,
            Err(mpsc::error::TrySendError::Full(job)) => Some((job, NotQueued::Full)),
            Err(mpsc::error::TrySendError::Closed(job)) => Some((job, NotQueued::Closed)),
        }
    }

    /// Subtracts commands that have left the queue from the count.
    pub(crate) fn count_down(&self, commands: usize) {
        let before = self.commands.fetch_sub(commands, Ordering::AcqRel);
        assert!(before >= commands, "each command is counted once");
    }

    /// Returns the number of commands waiting to be decided.
    pub(crate) fn commands(&self) -> usize {
        self.commands.load(Ordering::Acquire)
    }

    /// Returns the limit of [`Self::commands`]: [`QUEUE_COMMANDS_MAX`], or the size of a single larger job.
    pub(crate) fn commands_limit(&self) -> usize {
        QUEUE_COMMANDS_MAX.get().max(self.first_job_commands.load(Ordering::Acquire))
    }

    /// Returns the number of jobs that the leader task has not yet received.
    pub(crate) fn jobs(&self) -> usize {
        self.jobs.max_capacity() - self.jobs.capacity()
    }
}

/// The client's side of a reply channel. Resolves to the response, or to `None` if the leader task dropped its side.
#[derive(Debug)]
pub(crate) struct Reply<T>(Arc<Mutex<ReplySlot<T>>>);

/// The leader task's end of a [`Reply`].
#[derive(Debug)]
pub(crate) struct ReplySender<T> {
    slot: Arc<Mutex<ReplySlot<T>>>,
    has_followers: bool,
}

#[derive(Debug)]
struct ReplySlot<T> {
    stage: StatementStage,
    response: Option<T>,
    /// Whether all of the statement's events have reached the log writer.
    handed_over: bool,
    waker: Option<Waker>,
    /// The sender was dropped.
    closed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StatementStage {
    Queued,
    TakenUp,
    Withdrawn,
}

/// Creates a reply channel. Set `has_followers` if later statements wait for this one to reach the log writer.
pub(crate) fn reply_channel<T>(has_followers: bool) -> (ReplySender<T>, Reply<T>) {
    let slot = Arc::new(Mutex::new(ReplySlot {
        stage: StatementStage::Queued,
        response: None,
        handed_over: false,
        waker: None,
        closed: false,
    }));
    (ReplySender { slot: Arc::clone(&slot), has_followers }, Reply(slot))
}

/// The result of [`Reply::withdraw`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Withdrawal<T> {
    /// The statement was still queued and will not run.
    InTime,
    /// The leader has started on the statement, and its outcome is not yet known.
    TooLate,
    /// The response had already arrived.
    Responded(T),
}

/// Withdraws a statement when it is dropped, unless the leader has started on it.
#[derive(Debug)]
pub(crate) struct WithdrawOnDrop<T>(Reply<T>);

impl<T> Drop for WithdrawOnDrop<T> {
    fn drop(&mut self) {
        self.0.withdraw();
    }
}

impl<T> Reply<T> {
    pub(crate) fn withdraw_on_drop(&self) -> WithdrawOnDrop<T> {
        WithdrawOnDrop(Self(Arc::clone(&self.0)))
    }

    /// Returns whether the leader has yet to start on the statement.
    pub(crate) fn is_queued(&self) -> bool {
        self.0.lock().stage == StatementStage::Queued
    }

    /// Waits until the statement reaches the log writer, the response arrives or the sender is dropped.
    pub(crate) fn handed_over(&mut self) -> impl Future<Output = ()> + Send
    where
        T: Send,
    {
        std::future::poll_fn(|context| {
            let mut slot = self.0.lock();
            if slot.handed_over || slot.response.is_some() || slot.closed {
                return Poll::Ready(());
            }
            slot.wait(context);
            Poll::Pending
        })
    }

    /// Cancels the statement, unless the leader has started on it.
    pub(crate) fn withdraw(&self) -> Withdrawal<T> {
        let mut slot = self.0.lock();
        if let Some(response) = slot.response.take() {
            return Withdrawal::Responded(response);
        }
        if slot.stage == StatementStage::TakenUp {
            return Withdrawal::TooLate;
        }
        slot.stage = StatementStage::Withdrawn;
        Withdrawal::InTime
    }
}

impl<T> Future for Reply<T> {
    type Output = Option<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<T>> {
        let mut slot = self.0.lock();
        if let Some(response) = slot.response.take() {
            return Poll::Ready(Some(response));
        }
        if slot.closed {
            return Poll::Ready(None);
        }
        slot.wait(context);
        Poll::Pending
    }
}

impl<T> ReplySlot<T> {
    fn wait(&mut self, context: &Context<'_>) {
        match &self.waker {
            Some(waker) if waker.will_wake(context.waker()) => {}
            _ => self.waker = Some(context.waker().clone()),
        }
    }
}

impl<T> ReplySender<T> {
    /// Marks the statement as started, which prevents withdrawal. Returns `false` if it was already withdrawn. May be
    /// called repeatedly.
    pub(crate) fn take_up(&self) -> bool {
        let mut slot = self.slot.lock();
        if slot.stage == StatementStage::Withdrawn {
            return false;
        }
        slot.stage = StatementStage::TakenUp;
        true
    }

    /// Whether the statement was withdrawn.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.slot.lock().stage == StatementStage::Withdrawn
    }

    /// Returns whether later statements wait for this one to reach the log writer.
    pub(crate) fn has_successors(&self) -> bool {
        self.has_followers
    }

    /// Signals that all of the statement's events have reached the log writer.
    pub(crate) fn hand_over(&self) {
        if self.has_followers {
            self.change(|slot| slot.handed_over = true);
        }
    }

    /// Sends the response and wakes the client.
    pub(crate) fn send(self, response: T) {
        self.change(|slot| slot.response = Some(response));
    }

    fn change(&self, change: impl FnOnce(&mut ReplySlot<T>)) {
        let waker = {
            let mut slot = self.slot.lock();
            change(&mut slot);
            slot.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

impl<T> Drop for ReplySender<T> {
    fn drop(&mut self) {
        self.change(|slot| slot.closed = true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn statement_can_be_withdrawn_only_before_it_starts() {
        let (sender, reply) = reply_channel::<u8>(false);
        assert_eq!(reply.withdraw(), Withdrawal::InTime);
        assert!(!sender.take_up() && sender.is_withdrawn());

        let (sender, reply) = reply_channel::<u8>(false);
        assert!(sender.take_up());
        assert_eq!(reply.withdraw(), Withdrawal::TooLate);

        let (sender, reply) = reply_channel::<u8>(false);
        assert!(sender.take_up());
        sender.send(7);
        assert_eq!(reply.withdraw(), Withdrawal::Responded(7));
    }

    #[test]
    fn handed_over_resolves_on_submission_or_response() {
        let (sender, mut reply) = reply_channel::<u8>(true);
        assert!(reply.handed_over().now_or_never().is_none());
        sender.hand_over();
        assert!(reply.handed_over().now_or_never().is_some());
        assert!((&mut reply).now_or_never().is_none(), "it has no answer yet");
        drop(sender);
        let (sender, mut refused) = reply_channel::<u8>(true);
        sender.send(3);
        assert!(refused.handed_over().now_or_never().is_some());
    }

    #[test]
    fn reply_resolves_on_response_or_dropped_sender() {
        let (sender, reply) = reply_channel::<u8>(false);
        sender.send(3);
        assert_eq!(reply.now_or_never(), Some(Some(3)));

        let (sender, reply) = reply_channel::<u8>(false);
        drop(sender);
        assert_eq!(reply.now_or_never(), Some(None));
    }
}
