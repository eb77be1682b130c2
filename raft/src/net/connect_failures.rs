//! Logs a lasting failure to connect to a peer, once and with its cause.

use std::io;
use std::time::Duration;

use tokio::time::Instant;

use crate::replica::type_config::NodeId;

/// The time from which a failure is lasting. An ordinary restart of the peer takes less.
const LASTING: Duration = Duration::from_secs(10);

/// The failed attempts of a link since its last connection.
#[derive(Debug, Default)]
pub(super) struct ConnectFailures {
    first: Option<Instant>,
    is_logged: bool,
}

impl ConnectFailures {
    pub(super) fn note_failure(&mut self, peer: NodeId, address: &str, error: &io::Error) {
        let first = self.first.get_or_insert_with(tokio::time::Instant::now);
        if first.elapsed() >= LASTING && !std::mem::replace(&mut self.is_logged, true) {
            tracing::warn!(node = peer.0, address, %error, "could not connect to a member; retrying");
        }
    }

    pub(super) fn note_success(&mut self, peer: NodeId) {
        if std::mem::take(self).is_logged {
            tracing::info!(node = peer.0, "connected to the member again");
        }
    }
}
