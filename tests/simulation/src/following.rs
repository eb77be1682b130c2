//! Simulated feed consumers: read replicas, which copy log entries, and subscribers, which receive events. Both resume
//! from another node when their source fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_raft::simulated::NetworkConditions as _;
use rotabase_raft::type_config::NodeId;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::clients::World;
use crate::history::{CommittedEvent, happened};
use crate::host::{Host, Process, Role};
use crate::network_conditions::Conditions;
use crate::random::SeededRandom;

/// The interval between a source's heartbeats.
const HEARTBEAT: Duration = Duration::from_millis(100);

/// The time without messages after which a consumer switches sources.
const TIMEOUT: Duration = Duration::from_millis(700);

/// A message from a source to a consumer.
pub(super) enum Message {
    Rows(ShardId, Vec<LogRow>),
    Entries(Vec<CommittedEntry>),
    Heartbeat,
}

pub(super) type Arriving = mpsc::Receiver<(Instant, Message)>;

/// Starts a stream from `source` after `positions`. It carries raw log entries if `rows` is set, and committed entries
/// otherwise.
pub(super) fn follow(
    world: &World,
    conditions: &Arc<Conditions>,
    source: &Process,
    to: NodeId,
    positions: &Positions,
    rows: bool,
) -> Arriving {
    let (sender, arriving) = mpsc::channel(8);
    let (conditions, process, positions) =
        (Arc::clone(conditions), source.clone(), positions.clone());
    let history = Arc::clone(&world.history);
    let task = async move {
        let mut entries = process.node.subscribe(&positions);
        let mut logs = process.node.subscribe_rows(&positions);
        let mut started = BTreeSet::new();
        let mut last = Instant::now();
        loop {
            let message = if rows {
                match logs.read().await {
                    Ok((shard, rows)) if !rows.is_empty() => Message::Rows(shard, rows),
                    Ok(_) => {
                        let _ = tokio::time::timeout(HEARTBEAT, logs.changed()).await;
                        Message::Heartbeat
                    }
                    Err(_) => return,
                }
            } else {
                match entries.read().await {
                    Ok(entries) if !entries.is_empty() => Message::Entries(entries),
                    Ok(_) => {
                        let _ = tokio::time::timeout(HEARTBEAT, entries.changed()).await;
                        Message::Heartbeat
                    }
                    Err(_) => return,
                }
            };

            // Consumers request their last entry again to compare it, so they would not notice a gap of one entry.
            if let Message::Rows(shard, rows) = &message
                && started.insert(*shard)
                && rows[0].index != index_after(positions.get(*shard))
            {
                let first = rows[0].index;
                history.wrong(format!("shard {shard} resumes after {positions:?} at {first:?}"));
            }

            // A lost message breaks the connection.
            let fate = conditions.fate(process.life.node_id, to);
            let Some(delay) = fate.first() else { return };
            last = last.max(Instant::now() + *delay);
            if sender.send((last, message)).await.is_err() {
                return;
            }
        }
    };
    world.tasks.start(Some(source.life), task.boxed());
    arriving
}

fn index_after(position: Position) -> LogIndex {
    LogIndex(if position == Position::START { 0 } else { position.index().0 + 1 })
}

pub(super) async fn next(arriving: &mut Arriving) -> Option<Message> {
    let (at, message) = tokio::time::timeout(TIMEOUT, arriving.recv()).await.ok()??;
    tokio::time::sleep_until(at).await;
    Some(message)
}

/// Streams the log into a read replica, across its restarts.
pub(crate) async fn feed_replica(
    world: Arc<World>,
    conditions: Arc<Conditions>,
    host: Arc<Host>,
    random: SeededRandom,
) {
    loop {
        tokio::time::sleep(random.milliseconds(5, 60)).await;
        let Some(process) = host.process() else { continue };
        let mut sources = world.processes(Role::Member);
        let replicas = world.processes(Role::Replica);
        // Follow only replicas with a lower id, which prevents cycles.
        sources.extend(replicas.into_iter().filter(|it| it.life.node_id < host.id));
        if sources.is_empty() {
            continue;
        }
        let source = random.pick(&sources);
        let newest = process.node.resume();
        let mut arriving = follow(&world, &conditions, source, host.id, &newest, true);
        let messages = random.below(400);
        let copying = async move {
            for _ in 0..messages {
                match next(&mut arriving).await {
                    Some(Message::Rows(shard, rows)) => {
                        if process.node.append(shard, rows).await.is_err() {
                            return;
                        }
                    }
                    Some(Message::Heartbeat | Message::Entries(_)) => {}
                    None => return,
                }
            }
        };
        // Run the task as part of the replica's process, so that it ends with it.
        let Some(process) = host.process() else { continue };
        let (ended, end) = tokio::sync::oneshot::channel::<()>();
        let task = async move {
            copying.await;
            drop(ended);
        };
        world.tasks.start(Some(process.life), task.boxed());
        let mut end = std::pin::pin!(end);
        while world.tasks.is_alive(process.life) {
            if tokio::time::timeout(HEARTBEAT, &mut end).await.is_ok() {
                break;
            }
        }
    }
}

/// The events that a subscriber has received.
#[derive(Debug, Default)]
pub(crate) struct ReceivedEvents {
    state: Mutex<BTreeMap<ShardId, Vec<CommittedEvent>>>,
}

impl ReceivedEvents {
    /// Returns the position of the last received event in each shard.
    pub(crate) fn positions(&self) -> Positions {
        let state = self.state.lock().expect("no thread panics while it holds the lock");
        let mut positions = Positions::default();
        for (shard, events) in &*state {
            if let Some(last) = events.last() {
                positions.advance(*shard, last.position);
            }
        }
        positions
    }

    /// Records events, skipping duplicates by position.
    fn take(&self, events: Vec<CommittedEvent>) {
        let mut state = self.state.lock().expect("no thread panics while it holds the lock");
        for event in events {
            let shown = state.entry(event.shard).or_default();
            if shown.last().is_none_or(|last| last.position < event.position) {
                shown.push(event);
            }
        }
    }

    /// Compares a shard's received events with `events`, up to the last one received. Returns the first difference.
    pub(crate) fn compare(&self, shard: ShardId, events: &[CommittedEvent]) -> Option<String> {
        let state = self.state.lock().expect("no thread panics while it holds the lock");
        let shown = state.get(&shard).map_or(&[][..], Vec::as_slice);
        let newest = shown.last().map_or(Position::START, |event| event.position);
        let expected = events.iter().filter(|it| it.shard == shard && it.position <= newest);
        let mut expected: Vec<&CommittedEvent> = expected.collect();
        expected.sort_by_key(|event| event.position);
        let differs = shown.iter().zip(&expected).find(|(shown, expected)| *shown != **expected);
        match differs {
            Some((shown, expected)) => {
                Some(format!("a subscriber was shown {shown:?} in place of {expected:?}"))
            }
            None if shown.len() != expected.len() => Some(format!(
                "a subscriber was shown {} of {} events of shard {shard}",
                shown.len(),
                expected.len()
            )),
            None => None,
        }
    }
}

/// Runs a subscriber that switches between random sources until the simulation stops.
pub(crate) async fn subscriber(
    world: Arc<World>,
    conditions: Arc<Conditions>,
    shown: Arc<ReceivedEvents>,
    random: SeededRandom,
) {
    while !world.stop.load(Ordering::Relaxed) {
        tokio::time::sleep(random.milliseconds(5, 60)).await;
        let mut sources = world.processes(Role::Member);
        sources.extend(world.processes(Role::Replica));
        if sources.is_empty() {
            continue;
        }
        let source = random.pick(&sources);
        let positions = shown.positions();
        let client = NodeId(u32::MAX);
        let mut arriving = follow(&world, &conditions, source, client, &positions, false);
        for _ in 0..random.below(60) {
            match next(&mut arriving).await {
                Some(Message::Entries(entries)) => {
                    let mut events = happened(&entries);
                    if random.chance(50) {
                        // Simulate a disconnect in the middle of a batch.
                        events.truncate(random.index(events.len()));
                        shown.take(events);
                        break;
                    }
                    shown.take(events);
                }
                Some(Message::Heartbeat | Message::Rows(..)) => {}
                None => break,
            }
        }
    }
}
