//! Takes this node out of its cluster while it cannot be trusted.
//!
//! An excluded node closes its peer links and rejects the members' connections, so it neither votes, replicates nor
//! forwards. Guests can still request its status.

use std::fmt;
use std::mem::discriminant;

use super::{Network, NetworkState, Rollback};

/// The reason why a member takes no part in its cluster. It displays the cause, as a clause without a full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The data directory has lost log entries that the node acknowledged. The node stores this finding.
    RolledBack(Rollback),
    /// The process at this peer address has the node's number. The finding lasts until the node restarts.
    Displaced(String),
}

impl Exclusion {
    /// All results of [`Self::label`].
    pub const LABELS: &[&str] = &["rolled_back", "clone"];

    /// Returns the steps that the operator should take, in full sentences.
    pub fn remedy(&self) -> String {
        match self {
            Self::RolledBack(rollback) => rollback.remedy(),
            Self::Displaced(_) => {
                "Connect to another node. Stop this one, whose data directory is outdated."
                    .to_owned()
            }
        }
    }

    /// Returns the value of the metrics' label `reason`.
    pub fn label(&self) -> &'static str {
        match self {
            Self::RolledBack(_) => "rolled_back",
            Self::Displaced(_) => "clone",
        }
    }

    /// Returns whether the node rejects all statements. Otherwise it serves the reads that need no quorum.
    pub fn rejects_statements(&self) -> bool {
        matches!(self, Self::RolledBack(_))
    }

    /// Returns whether the exclusion lasts at least until the process ends.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::RolledBack(_) | Self::Displaced(_))
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RolledBack(rollback) => rollback.fmt(f),
            Self::Displaced(clone) => write!(f, "a clone at {clone} has taken this node's place"),
        }
    }
}

impl Network {
    /// Stops all traffic with the members. Returns `false` if the node is already excluded for this kind of reason.
    pub fn exclude(&self, exclusion: Exclusion) -> bool {
        self.shared.exclude(exclusion)
    }

    /// Ends the exclusions of this kind. The node connects to the members again unless another one remains.
    pub fn readmit(&self, exclusion: &Exclusion) {
        self.shared.exclusions.write().retain(|it| discriminant(it) != discriminant(exclusion));
        self.shared.link_members();
    }

    /// Returns the reason why this node has closed its peer links. Of several, it returns a final one.
    pub fn exclusion(&self) -> Option<Exclusion> {
        self.shared.exclusion()
    }
}

impl NetworkState {
    pub(super) fn exclusion(&self) -> Option<Exclusion> {
        self.exclusions.read().iter().min_by_key(|it| !it.is_final()).cloned()
    }

    pub(super) fn is_excluded(&self) -> bool {
        !self.exclusions.read().is_empty()
    }

    /// See [`Network::exclude`].
    pub(super) fn exclude(&self, exclusion: Exclusion) -> bool {
        {
            let mut exclusions = self.exclusions.write();
            if exclusions.iter().any(|it| discriminant(it) == discriminant(&exclusion)) {
                return false;
            }
            exclusions.push(exclusion);
        }

        // A leader's replication streams would otherwise keep their connections. An incoming connection closes at its
        // next frame.
        let links = std::mem::take(&mut *self.links.lock());
        for link in links.values() {
            link.end();
        }
        true
    }
}
