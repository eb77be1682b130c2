//! The simulated network's faults: delay, loss, duplication, reordering and partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_engine::position::ShardId;
use rotabase_raft::simulated::NetworkConditions;
use rotabase_raft::type_config::{NodeId, ReplicaId};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::clients::World;
use crate::random::SeededRandom;
use crate::shape::Shape;
use crate::tasks::Tasks;

/// The time within which a lost request breaks its connection, which releases the sender's locks.
const LOSS_DETECTION: Duration = Duration::from_millis(510);

/// Decides the delivery of each message in the simulated network.
#[derive(Debug)]
pub(crate) struct Conditions {
    tasks: Arc<Tasks>,
    random: SeededRandom,
    delivery_milliseconds: u64,
    state: Mutex<MessageFates>,
    /// The highest term that each replica has voted in, by shard space and shard.
    promises: Mutex<BTreeMap<(ReplicaId, u8, ShardId), u64>>,
}

#[derive(Debug, Default)]
struct MessageFates {
    /// The rates of lost, duplicated and late messages, per thousand.
    lost: u64,
    doubled: u64,
    late: u64,
    /// The delay of every message, instead of a random one.
    latency: Option<Duration>,
    /// The directed links that drop all messages, as (sender, receiver).
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The directed links that deliver no message before the given time.
    held: BTreeMap<(NodeId, NodeId), Instant>,
    /// The simulated time at which the last of the sent messages arrives, or breaks its connection.
    last_arrival: Duration,
    /// Whether a message was lost or a link was cut.
    has_losses: bool,
    /// The node whose next order to commit is held, the message, the delay, and the receiver of that order's shard.
    held_decision: Option<(NodeId, DecisionMessage, Duration, oneshot::Sender<ShardId>)>,
}

/// A message between a coordinator and the shard that commits its write.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DecisionMessage {
    Order,
    Response,
}

impl Conditions {
    pub(crate) fn new(tasks: Arc<Tasks>, shape: &Shape, random: SeededRandom) -> Arc<Self> {
        Arc::new(Self {
            tasks,
            random,
            delivery_milliseconds: shape.delivery_milliseconds,
            state: Mutex::default(),
            promises: Mutex::default(),
        })
    }

    fn state(&self) -> MutexGuard<'_, MessageFates> {
        self.state.lock().expect("nothing panics while it holds the conditions")
    }

    /// Extends a message's delay to the network's next delivery.
    fn until_delivery(&self, delay: Duration) -> Duration {
        let arrival =
            u64::try_from((self.tasks.elapsed() + delay).as_millis()).expect("a run is short");
        delay
            + Duration::from_millis(arrival.next_multiple_of(self.delivery_milliseconds) - arrival)
    }

    pub(crate) fn lose(&self, of_thousand: u64) {
        self.state().lost = of_thousand;
    }

    pub(crate) fn double(&self, of_thousand: u64) {
        self.state().doubled = of_thousand;
    }

    pub(crate) fn delay(&self, of_thousand: u64) {
        self.state().late = of_thousand;
    }

    pub(crate) fn fix_latency(&self, latency: Duration) {
        self.state().latency = Some(latency);
    }

    pub(crate) fn cut(&self, from: NodeId, to: NodeId) {
        let mut state = self.state();
        state.cut.insert((from, to));
        state.has_losses = true;
    }

    /// Cuts all links from and to a node.
    pub(crate) fn isolate(&self, node_id: NodeId, world: &World) {
        for other in &world.hosts() {
            self.cut(node_id, other.id);
            self.cut(other.id, node_id);
        }
    }

    /// Whether the network may have broken a connection since the last [`Self::clear`].
    pub(crate) fn has_losses(&self) -> bool {
        self.state().has_losses
    }

    pub(crate) fn hold(&self, from: NodeId, to: NodeId, until: Instant) {
        self.state().held.insert((from, to), until);
    }

    /// Holds the link that carries a node's next order to commit, or its response. Returns the shard of that order.
    pub(crate) fn hold_decision(
        &self,
        from: NodeId,
        message: DecisionMessage,
        delay: Duration,
    ) -> oneshot::Receiver<ShardId> {
        let (sender, receiver) = oneshot::channel();
        self.state().held_decision = Some((from, message, delay, sender));
        receiver
    }

    /// Returns the highest term in which a replica has sent a vote.
    pub(crate) fn promised_term(&self, replica: ReplicaId, (node, shard): (u8, ShardId)) -> u64 {
        let promises = self.promises.lock().expect("nothing panics while it holds them");
        promises.get(&(replica, node, shard)).copied().unwrap_or_default()
    }

    /// Returns the simulated time by which all messages since the last [`Self::clear`] have arrived.
    pub(crate) fn last_arrival(&self) -> Duration {
        self.state().last_arrival
    }

    /// Removes all network faults.
    pub(crate) fn clear(&self) {
        *self.state() = MessageFates::default();
    }

    /// Removes all partitions.
    pub(crate) fn heal(&self) {
        self.state().cut.clear();
    }
}

impl NetworkConditions for Conditions {
    fn fate(&self, from: NodeId, to: NodeId) -> Vec<Duration> {
        let mut state = self.state();
        if state.cut.contains(&(from, to)) {
            return Vec::new();
        }
        if self.random.chance(state.lost) {
            state.has_losses = true;
            state.last_arrival = state.last_arrival.max(self.tasks.elapsed() + LOSS_DETECTION);
            return Vec::new();
        }
        let delay = || {
            if let Some(latency) = state.latency {
                latency
            } else if self.random.chance(state.late) {
                self.random.milliseconds(5, 250)
            } else {
                self.random.milliseconds(1, 3)
            }
        };
        let held = state.held.get(&(from, to)).map(|until| until.duration_since(Instant::now()));
        let mut copies = vec![self.until_delivery(held.unwrap_or_default() + delay())];
        if self.random.chance(state.doubled) {
            copies.push(delay() + self.random.milliseconds(0, 100));
        }

        let arrival = self.tasks.elapsed() + copies.iter().copied().max().unwrap_or_default();
        state.last_arrival = state.last_arrival.max(arrival);
        copies
    }

    fn before_decision(&self, from: NodeId, to: NodeId, shard: ShardId) {
        let wanted = self.state().held_decision.take_if(|it| it.0 == from);
        if let Some((_, message, delay, sender)) = wanted
            && sender.send(shard).is_ok()
        {
            match message {
                DecisionMessage::Order => self.hold(from, to, Instant::now() + delay),
                DecisionMessage::Response => self.hold(to, from, Instant::now() + delay),
            }
        }
    }

    fn is_open(&self, from: NodeId, to: NodeId) -> bool {
        !self.state().cut.contains(&(from, to))
    }

    fn start(&self, node_id: NodeId, task: BoxFuture<'static, ()>) {
        self.tasks.start_on(node_id, task);
    }

    fn promised(&self, replica: ReplicaId, (node, shard): (u8, ShardId), term: u64) {
        let mut promises = self.promises.lock().expect("nothing panics while it holds them");
        let newest = promises.entry((replica, node, shard)).or_default();
        *newest = term.max(*newest);
    }
}
