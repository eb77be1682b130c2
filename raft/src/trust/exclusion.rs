//! Takes this node out of its cluster while it cannot be trusted.
//!
//! An excluded node closes its peer links and rejects the members' connections, so it neither votes, replicates nor
//! forwards. Guests can still request its status.

use std::fmt;
use std::mem::discriminant;
use std::sync::Weak;

use bytes::Bytes;
use rotabase_engine::position::ShardId;
use rotabase_engine::writer::WriteTask;

use super::{Divergence, OutdatedDirectory, Peers, Rollback, Trust};
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::submit_and_wait;

/// The reason why a member takes no part in its cluster. It displays the cause, as a clause without a full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The data directory has lost log entries that the node acknowledged. The node stores this finding.
    RolledBack(Rollback),
    /// The process at this peer address has the node's number. The finding lasts until the node restarts.
    Displaced(String),
    /// The member has moved, and this is its older data directory. The node stores this finding.
    Outdated(OutdatedDirectory),
    /// The node rejects a voter whose log differs, and reaches no quorum without it. The cluster derives this from the
    /// current connections. The links stay open, because more members that agree with the node can appear.
    Diverged(Divergence),
    /// A write waits for its sync, while another member's disk works. The exclusion ends when the sync returns.
    HungDisk,
}

impl Exclusion {
    /// All results of [`Self::label`].
    pub const LABELS: &[&str] = &["rolled_back", "clone", "outdated", "diverged", "hung_disk"];

    /// Returns the steps that the operator should take, in full sentences.
    pub fn remedy(&self) -> String {
        match self {
            Self::RolledBack(rollback) => rollback.remedy(),
            Self::Outdated(outdated) => outdated.remedy(),
            Self::Diverged(_) => "Keep this node's data directory, which may be the only one with \
                some acknowledged writes. Start any stopped members. Only if the other nodes have \
                a quorum without this one, connect to them, take the missing rows from a copy of \
                this directory after `rotabase recover`, and then replace this node. Otherwise \
                keep it, because it may be the only intact one."
                .to_owned(),
            Self::HungDisk => {
                "Connect to another node. This one rejoins when its disk responds.".to_owned()
            }
            Self::Displaced(_) => {
                "Connect to another node, and stop this one. Keep its data directory if it has \
                 accepted writes while the two could not reach each other."
                    .to_owned()
            }
        }
    }

    /// Returns the value of the metrics' label `reason`.
    pub fn label(&self) -> &'static str {
        match self {
            Self::RolledBack(_) => "rolled_back",
            Self::Displaced(_) => "clone",
            Self::Outdated(_) => "outdated",
            Self::Diverged(_) => "diverged",
            Self::HungDisk => "hung_disk",
        }
    }

    /// Returns whether the node rejects all statements. Otherwise it serves the reads that need no quorum.
    pub fn rejects_statements(&self) -> bool {
        matches!(self, Self::RolledBack(_) | Self::Outdated(_))
    }

    /// Returns whether the exclusion lasts at least until the process ends.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::RolledBack(_) | Self::Displaced(_) | Self::Outdated(_))
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RolledBack(rollback) => rollback.fmt(f),
            Self::Outdated(outdated) => outdated.fmt(f),
            Self::Diverged(divergence) => {
                write!(f, "{divergence}, and this node reaches no quorum that shares its log")
            }
            Self::Displaced(clone) => write!(f, "a clone at {clone} has taken this node's place"),
            Self::HungDisk => f.write_str("the node's disk hangs, so its log cannot be synced"),
        }
    }
}

/// Returns the address of a peer, or a placeholder if it joined after this directory was copied.
pub(super) fn address_for_remedy(peers: &dyn Peers, peer: NodeId) -> String {
    peers.address(peer).unwrap_or_else(|| "PEER_ADDRESS".to_owned())
}

impl Trust {
    pub(crate) fn exclusion(&self) -> Option<Exclusion> {
        self.exclusions.read().iter().min_by_key(|it| !it.is_final()).cloned()
    }

    pub(crate) fn is_excluded(&self) -> bool {
        !self.exclusions.read().is_empty()
    }

    /// Stores the record of an exclusion that must outlast a restart, in the background.
    pub(super) fn store_finding(&self, name: &'static str, value: Bytes) {
        let Some(log) = self.findings.as_ref().and_then(Weak::upgrade) else { return };
        tokio::spawn(self.supervisor.task(async move {
            let record = |done| WriteTask::Meta { shard: ShardId(0), name, value, done };
            if let Err(error) = submit_and_wait(&log, record).await {
                tracing::error!(%error, "could not record that the data directory is outdated");
            }
        }));
    }

    /// Ends the exclusions of this kind.
    pub(crate) fn readmit(&self, exclusion: &Exclusion) {
        self.exclusions.write().retain(|it| discriminant(it) != discriminant(exclusion));
    }

    /// Stops all traffic with the members. Returns `false` if the node is already excluded for this kind of reason.
    pub(crate) fn exclude(&self, peers: &dyn Peers, exclusion: Exclusion) -> bool {
        {
            let mut exclusions = self.exclusions.write();
            if exclusions.iter().any(|it| discriminant(it) == discriminant(&exclusion)) {
                return false;
            }
            exclusions.push(exclusion);
        }

        // A leader's replication streams would otherwise keep their connections. An incoming connection closes at its
        // next frame.
        peers.disconnect_all();
        true
    }
}
