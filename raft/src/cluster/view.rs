//! This node's view of the cluster state, built from the locally applied events of the system shard.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::{Positions, ShardId};
use tokio::sync::watch;

use super::control::{ClusterState, Control, Event};
use crate::feed::subscription::Subscription;
use crate::node::Node;
use crate::replica::type_config::NodeId;

/// The delay before retrying a failed read of the system shard.
const READ_RETRY: Duration = Duration::from_millis(500);

/// The present and former members at whose address a new node has joined.
type Replacements = BTreeMap<NodeId, Replacement>;

/// The latest node that has joined at a member's address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replacement {
    pub(super) new: NodeId,
    /// Whether the member was drained before its first replacement joined.
    pub(super) was_drained: bool,
}

/// The cluster state, and the log index up to which it is built.
#[derive(Debug)]
pub(super) struct View {
    state: RwLock<Arc<ClusterState>>,
    replacements: RwLock<Replacements>,
    folded: watch::Sender<u64>,
}

impl View {
    /// Applies the stored events, and spawns a task that applies new ones until the node is closed.
    pub(super) async fn open(control: &Node<Control>) -> Result<Arc<Self>, StoreError> {
        let view = Arc::new(Self {
            state: RwLock::default(),
            replacements: RwLock::default(),
            folded: watch::Sender::new(0),
        });
        let mut subscription = control.subscribe(&Positions::start(1));
        while view.fold_next(&mut subscription).await? {}
        crate::runtime::spawn(follow(Arc::downgrade(&view), subscription));
        Ok(view)
    }

    pub(super) fn state(&self) -> Arc<ClusterState> {
        Arc::clone(&self.state.read())
    }

    pub(super) fn replacements(&self) -> Replacements {
        self.replacements.read().clone()
    }

    /// Returns whether a node was replaced, and is no longer a member.
    pub(super) fn has_retired(&self, node_id: NodeId) -> bool {
        !self.state().members.contains_key(&node_id)
            && self.replacements.read().contains_key(&node_id)
    }

    pub(super) fn changes(&self) -> watch::Receiver<u64> {
        self.folded.subscribe()
    }

    /// Waits until the view includes `positions`, or the timeout expires. Returns whether it includes them.
    pub(super) async fn wait_for(&self, positions: &Positions, deadline: Duration) -> bool {
        let index = positions.get(ShardId(0)).index().0;
        let mut folded = self.folded.subscribe();
        // After a timeout, the events are still applied later.
        let reached = tokio::time::timeout(deadline, folded.wait_for(|folded| *folded >= index));
        reached.await.is_ok()
    }

    /// Applies the next available entries. Returns whether there were any.
    async fn fold_next(&self, subscription: &mut Subscription) -> Result<bool, StoreError> {
        let entries = subscription.read().await?;
        self.fold(&entries)?;
        // Advance past entries without events too, or their waiters would block until the next event.
        let index = subscription.positions().get(ShardId(0)).index().0;
        self.folded.send_if_modified(|folded| std::mem::replace(folded, index) != index);
        Ok(!entries.is_empty())
    }

    fn fold(&self, entries: &[CommittedEntry]) -> Result<(), StoreError> {
        if entries.is_empty() {
            return Ok(());
        }
        let mut state = ClusterState::clone(&self.state.read());
        for (_, event) in entries.iter().flat_map(CommittedEntry::events) {
            let event = Control::decode_event(event.kind, event.payload)?;
            note_replacement(&mut self.replacements.write(), &state, &event);
            Control::evolve(&mut state, &event);
        }
        *self.state.write() = Arc::new(state);
        Ok(())
    }
}

/// Only an admission starts a replacement. Two members can also share an address while both are moving.
fn note_replacement(replacements: &mut Replacements, before: &ClusterState, event: &Event) {
    match event {
        Event::MemberAdmitted(new, joined) | Event::WriteNodeAdmitted(new, joined) => {
            let replaced = before.members.iter().filter(|(_, it)| it.address == joined.address);
            for (old, _) in replaced {
                let first = Replacement { new: *new, was_drained: before.draining.contains(old) };
                replacements.entry(*old).or_insert(first).new = *new;
            }
        }
        // The member still has its data, or an operator wants to keep it.
        Event::MemberMoved(old, _) | Event::MemberRestored(old) => {
            replacements.remove(old);
        }
        _ => {}
    }
}

async fn follow(view: std::sync::Weak<View>, mut subscription: Subscription) {
    loop {
        let Some(folding) = view.upgrade() else { return };
        let folded = folding.fold_next(&mut subscription).await;
        let mut is_alive = folding.changes();
        drop(folding);
        match folded {
            Ok(true) => {}
            // The subscription keeps the log open, so it must not outlive the view.
            Ok(false) => tokio::select! { biased;
                changed = subscription.changed() => if changed.is_err() { return },
                _ = is_alive.wait_for(|_| false) => return,
            },
            Err(StoreError::Io(error)) => {
                tracing::warn!(%error, "could not read the cluster events");
                tokio::time::sleep(READ_RETRY).await;
            }
            Err(error) => {
                tracing::error!(%error, "could not read the cluster state");
                return;
            }
        }
    }
}
