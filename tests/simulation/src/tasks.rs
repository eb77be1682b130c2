//! The deterministic task scheduler of the simulation.
//!
//! All tasks run on one thread with tokio's paused clock, but tokio's wake-up order is not determined by the seed. A
//! woken task therefore only marks itself ready. The scheduler then releases the ready tasks in the order of their
//! creation. Time advances when no task is ready.
//!
//! Each task belongs to one run of a host's process (a [`Incarnation`]) or to no host. The tasks of a paused host
//! stay ready without running. The tasks of an ended life never run again, as if the process had been killed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_raft::runtime::{self, TaskControl, TaskPermit};
use rotabase_raft::type_config::NodeId;
use tokio::time::Instant;

use crate::random::SeededRandom;

/// One run of a host's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Incarnation {
    pub(crate) node_id: NodeId,
    number: u64,
}

/// The task scheduler.
#[derive(Default)]
pub(crate) struct Tasks {
    state: Mutex<TasksState>,
}

#[derive(Default)]
struct TasksState {
    /// The life of the running task.
    current: Option<Incarnation>,
    next_task: u64,
    tasks: BTreeMap<u64, Task>,
    ready: BTreeSet<u64>,
    lives: BTreeMap<NodeId, u64>,
    alive: BTreeSet<Incarnation>,
    paused: BTreeSet<NodeId>,
    waker: Option<Waker>,
    opened: Option<Instant>,
    trace: DefaultHasher,
    steps: u64,
    /// The timeline of the run, if it is being recorded.
    notes: Option<Vec<String>>,
    /// The source of the delays of blocking work, if it takes time.
    blocking_delays: Option<SeededRandom>,
}

struct Task {
    life: Option<Incarnation>,
    waker: Option<Waker>,
    may_continue: bool,
}

impl fmt::Debug for Tasks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tasks").finish_non_exhaustive()
    }
}

impl Tasks {
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    fn state(&self) -> MutexGuard<'_, TasksState> {
        self.state.lock().expect("nothing panics while it holds the tasks")
    }

    /// Takes control of scheduling the tasks on this thread.
    pub(crate) fn open(self: &Arc<Self>) {
        self.state().opened = Some(Instant::now());
        runtime::control_tasks(Some(Arc::new(TaskOrder(Arc::clone(self)))));
        let tasks = Arc::clone(self);
        tokio::spawn(std::future::poll_fn(move |context| {
            tasks.release(context);
            Poll::<()>::Pending
        }));
    }

    fn release(&self, context: &Context<'_>) {
        let mut released = Vec::new();
        {
            let mut state = self.state();
            let state = &mut *state;
            state.opened.map(|opened| opened.elapsed()).hash(&mut state.trace);
            state.waker = Some(context.waker().clone());
            let may = |task: &u64| {
                let life = state.tasks.get(task).and_then(|task| task.life);
                life.is_none_or(|life| {
                    state.alive.contains(&life) && !state.paused.contains(&life.node_id)
                })
            };
            let (ready, kept): (BTreeSet<u64>, BTreeSet<u64>) =
                std::mem::take(&mut state.ready).into_iter().partition(may);
            // The tasks of an ended process never run again. Dropping them keeps this scan short.
            let is_alive = |id: &u64| {
                state
                    .tasks
                    .get(id)
                    .and_then(|task| task.life)
                    .is_some_and(|life| state.alive.contains(&life))
            };
            state.ready = kept.into_iter().filter(is_alive).collect();
            for id in ready {
                let Some(task) = state.tasks.get_mut(&id) else { continue };
                task.may_continue = true;
                released.extend(task.waker.take());
                state.steps += 1;
                id.hash(&mut state.trace);
            }
        }
        released.into_iter().for_each(Waker::wake);
    }

    /// The time since [`Tasks::open`].
    pub(crate) fn elapsed(&self) -> Duration {
        self.state().opened.map_or(Duration::ZERO, |opened| opened.elapsed())
    }

    /// Makes blocking work, such as a read from disk, take time in which other tasks run.
    pub(crate) fn delay_blocking_work(&self, random: SeededRandom) {
        self.state().blocking_delays = Some(random);
    }

    /// Starts recording notes in the timeline.
    pub(crate) fn keep_notes(&self) {
        self.state().notes = Some(Vec::new());
    }

    /// Adds a note to the trace hash, and to the timeline if it is recorded.
    pub(crate) fn note(&self, what: impl Into<String>) {
        let (at, what) = (self.elapsed(), what.into());
        let mut state = self.state();
        what.hash(&mut state.trace);
        if let Some(notes) = &mut state.notes {
            notes.push(format!("{:.3} {what}", at.as_secs_f64()));
        }
    }

    /// Takes the recorded timeline.
    pub(crate) fn take_notes(&self) -> Vec<String> {
        self.state().notes.take().unwrap_or_default()
    }

    /// Returns the hash of the execution so far and the number of task polls.
    pub(crate) fn trace(&self) -> (u64, u64) {
        let state = self.state();
        (state.trace.clone().finish(), state.steps)
    }

    /// Registers a new run of a host's process.
    pub(crate) fn begin_life(&self, node_id: NodeId) -> Incarnation {
        let mut state = self.state();
        let number = state.lives.entry(node_id).or_default();
        *number += 1;
        let life = Incarnation { node_id, number: *number };
        state.alive.insert(life);
        life
    }

    /// Ends a life, so that its tasks never run again.
    pub(crate) fn end_life(&self, life: Incarnation) {
        let mut state = self.state();
        state.alive.remove(&life);
        state.paused.remove(&life.node_id);

        // A task that is already released would otherwise take one more step, and could respond to its client.
        for task in state.tasks.values_mut().filter(|task| task.life == Some(life)) {
            task.may_continue = false;
        }
    }

    pub(crate) fn is_alive(&self, life: Incarnation) -> bool {
        self.state().alive.contains(&life)
    }

    pub(crate) fn pause(&self, node_id: NodeId) {
        self.state().paused.insert(node_id);
    }

    pub(crate) fn resume(&self, node_id: NodeId) {
        let mut state = self.state();
        state.paused.remove(&node_id);
        if let Some(waker) = state.waker.take() {
            waker.wake();
        }
    }

    /// Spawns a task that belongs to `life`, or to no host.
    pub(crate) fn start(&self, life: Option<Incarnation>, task: BoxFuture<'static, ()>) {
        let before = std::mem::replace(&mut self.state().current, life);
        runtime::spawn(task);
        self.state().current = before;
    }

    /// Spawns a task in a host's current life. Does nothing if the host is down.
    pub(crate) fn start_on(&self, node_id: NodeId, task: BoxFuture<'static, ()>) {
        let life = {
            let state = self.state();
            let number = state.lives.get(&node_id).copied().unwrap_or_default();
            Some(Incarnation { node_id, number }).filter(|life| state.alive.contains(life))
        };
        if life.is_some() {
            self.start(life, task);
        }
    }
}

#[derive(Debug)]
struct TaskOrder(Arc<Tasks>);

impl TaskControl for TaskOrder {
    fn start(&self) -> Box<dyn TaskPermit> {
        let mut state = self.0.state();
        let id = state.next_task;
        state.next_task += 1;
        let life = state.current;
        state.tasks.insert(id, Task { life, waker: None, may_continue: false });
        drop(state);
        Box::new(OrderedTask { tasks: Arc::clone(&self.0), id, before: None })
    }

    fn blocking_delay(&self) -> Option<Duration> {
        self.0.state().blocking_delays.as_ref().map(|random| random.milliseconds(0, 4))
    }
}

struct OrderedTask {
    tasks: Arc<Tasks>,
    id: u64,
    before: Option<Incarnation>,
}

impl TaskPermit for OrderedTask {
    fn enter(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.tasks.state();
        let task = state.tasks.get_mut(&self.id).expect("it is there until it is dropped");
        if std::mem::replace(&mut task.may_continue, false) {
            let life = task.life;
            self.before = std::mem::replace(&mut state.current, life);
            return Poll::Ready(());
        }
        task.waker = Some(context.waker().clone());
        state.ready.insert(self.id);
        let waker = state.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
        Poll::Pending
    }

    fn leave(&mut self) {
        let before = self.before.take();
        self.tasks.state().current = before;
    }
}

impl Drop for OrderedTask {
    fn drop(&mut self) {
        // Skip the cleanup if a panicking task poisoned the lock.
        if let Ok(mut state) = self.tasks.state.lock() {
            state.tasks.remove(&self.id);
            state.ready.remove(&self.id);
        }
    }
}
