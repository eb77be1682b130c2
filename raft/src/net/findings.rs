//! Connects the checks of [`crate::trust`] to the links.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use openraft::base::BoxFuture;
use tokio::io::AsyncWriteExt as _;

use super::handshake::{Purpose, in_time};
use super::{Connection, NetworkState, frame};
use crate::replica::type_config::NodeId;
use crate::trust::{Channel, Peers};

/// The size limit of a message of a comparison. One for the most shards usually has less than 40 KiB.
const MESSAGE_BYTES_MAX: usize = 256 << 10;

impl Peers for Arc<NetworkState> {
    fn members(&self) -> Vec<NodeId> {
        self.members.read().keys().copied().collect()
    }

    fn address(&self, peer: NodeId) -> Option<String> {
        self.address_of(peer)
    }

    fn is_connected(&self, peer: NodeId) -> bool {
        self.live(peer, Purpose::Data).is_some()
    }

    fn reconnect(&self, peer: NodeId) {
        self.restart_links(peer, |_| true);
    }

    fn reconnect_established(&self, peer: NodeId) {
        self.restart_links(peer, |link| link.live().is_some());
    }

    fn disconnect_all(&self) {
        let links = std::mem::take(&mut *self.links.lock());
        for link in links.values() {
            link.end();
        }
    }
}

impl Channel for Connection {
    /// Both sides read while they write, so full socket buffers block neither.
    fn exchange(&mut self, own: Bytes) -> BoxFuture<'_, io::Result<Bytes>> {
        Box::pin(in_time(async move {
            let (mut reading, mut writing) = tokio::io::split(self);
            let send = async {
                writing.write_all(&frame::end([frame::begin(), own.to_vec()].concat())).await?;
                writing.flush().await
            };
            let ((), other) = tokio::try_join!(send, frame::read(&mut reading, MESSAGE_BYTES_MAX))?;
            Ok(other)
        }))
    }
}
