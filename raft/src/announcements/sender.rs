//! The task that sends a node's announcements to the other members.
//!
//! One message covers all shards that the node leads. It is sent when a leader or a membership changes, when a member
//! reconnects, and otherwise once per [`REFRESH_INTERVAL`]. Each member has at most one message in flight.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use openraft::base::BoxFuture;
use rotabase_engine::domain::Domain;
use tokio::time::Instant;

use super::{Announcement, ShardAnnouncement};
use crate::node::NodeInner;
use crate::remote::peer::PeerRequest;
use crate::replica::type_config::NodeId;
use crate::transport::CallFailure;

/// The interval at which the task checks the local shards for changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The interval at which an unchanged announcement is repeated with the current commit indexes.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The delay before a failed announcement is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The delivery state of one member.
#[derive(Default)]
struct Recipient {
    /// The time of the next announcement. `None` means as soon as possible.
    due: Option<Instant>,
    /// The unacknowledged announcement, and the time at which it counts as lost.
    in_flight: Option<(BoxFuture<'static, Result<Bytes, CallFailure>>, Instant)>,
}

impl Recipient {
    /// Collects a pending response, and returns whether to send an announcement now.
    fn is_due(&mut self, now: Instant) -> bool {
        if let Some((response, deadline)) = &mut self.in_flight {
            match response.now_or_never() {
                None if now < *deadline => return false,
                Some(Ok(_)) => {}
                None | Some(Err(_)) => self.due = self.due.min(Some(now + RETRY_DELAY)),
            }
            self.in_flight = None;
        }
        self.due <= Some(now)
    }
}

/// Sends announcements while the cluster has write nodes, until the node is closed.
pub(crate) async fn announce<D: Domain>(node: Weak<NodeInner<D>>) {
    let Some(mut members) = node.upgrade().map(|it| it.announcements.recipients.subscribe()) else {
        return;
    };
    let (mut recipients, mut announced) = (BTreeMap::new(), Vec::new());
    loop {
        let ids = members.borrow_and_update().clone();
        {
            let Some(node) = node.upgrade().filter(|it| !it.closed.load(Ordering::Acquire)) else {
                return;
            };
            recipients.retain(|id, _| ids.contains(id));
            for id in &ids {
                recipients.entry(*id).or_default();
            }
            announced = send_due(&node, &mut recipients, &announced);
        }
        if !ids.is_empty() {
            tokio::time::sleep(CHECK_INTERVAL).await;
        } else if members.changed().await.is_err() {
            return;
        }
    }
}

/// Sends the state of the locally led shards to the members for which it is new or due, and returns that state.
fn send_due<D: Domain>(
    node: &NodeInner<D>,
    recipients: &mut BTreeMap<NodeId, Recipient>,
    previous: &[ShardAnnouncement],
) -> Vec<ShardAnnouncement> {
    let shards: Vec<_> = node.shards.iter().filter_map(|it| ShardAnnouncement::of(&it)).collect();
    let is_unchanged = shards.len() == previous.len()
        && shards.iter().zip(previous).all(|(now, before)| now.repeats(before));
    let encode = || {
        let (from, clock) = (node.config.node_address.clone(), node.clock.latest());
        PeerRequest::Announce(Announcement { from, clock, shards: shards.clone() }).into_call()
    };
    let (now, mut message) = (tokio::time::Instant::now(), None);
    for (id, recipient) in recipients {
        // A disconnected member may be restarting, and then knows no leader.
        let is_connected = node.transport.reaches(*id);
        if !is_unchanged || !is_connected {
            recipient.due = None;
        }
        if recipient.is_due(now) && is_connected {
            let response = node.transport.call(*id, message.get_or_insert_with(&encode).clone());
            recipient.in_flight = Some((response, now + REFRESH_INTERVAL));
            recipient.due = Some(now + REFRESH_INTERVAL);
        }
    }
    shards
}
