//! The one measure of how current a node is. Readiness, the lag, the heartbeats of subscriptions, `AS OF` and a read
//! replica's choice of upstream all use it.
//!
//! A node is as current as the newest [`Proof`] that it has reached. Without new proofs it falls behind, even if no
//! write happens.
//!
//! | Node | Source of its proofs |
//! | --- | --- |
//! | Single node | Its own log |
//! | Cluster member | Periodic read barriers ([`member`]) |
//! | Read replica | The heartbeats of its upstream, which are that node's proofs |
//!
//! A member stays ready while it obtains proofs and advances toward them. Requiring more would let a bulk load remove
//! all nodes from a load balancer. Without a recent proof, a wait for data fails unless the missing entries are
//! arriving, and a replica changes its upstream.

pub(crate) mod member;
mod proofs;

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rotabase_engine::position::Positions;
use rotabase_raft::cluster::Cluster;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use self::proofs::Proofs;
pub(crate) use self::proofs::{CURRENT_FOR, LogState, Proof};
use super::DatabaseState;

/// How long a node may receive no changes before waits and streams fail. An election or a change of upstream takes less.
pub(crate) const CUT_OFF_MAX: Duration = Duration::from_secs(5);

/// The interval at which a waiting statement checks whether its node receives changes.
const CUT_OFF_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The proofs that a node has obtained.
#[derive(Debug, Default)]
pub(crate) struct Freshness {
    proofs: Mutex<Proofs>,
    /// The latest proof of a member or a read replica, whether or not the node has reached it.
    latest: watch::Sender<Option<Proof>>,
    /// The highest positions that are known to be committed.
    committed: Mutex<Positions>,
    /// The time up to which a read replica's previous run left its data complete.
    restored_at: Mutex<Option<i64>>,
    /// The time from which a read replica without any proof counts its lag. Earlier writes may be missing.
    estimated_at: Mutex<Option<i64>>,
    /// Makes a member obtain its next proof early.
    wanted: Notify,
}

impl Freshness {
    /// Adds a proof, unless it repeats or precedes the latest one.
    pub(crate) fn record(&self, proof: Proof) {
        self.committed.lock().merge(&proof.positions);
        if self.latest().is_none_or(|latest| latest.at != proof.at && latest.began < proof.began) {
            self.proofs.lock().push(proof.clone());
            self.latest.send_replace(Some(proof));
        }
    }

    /// Records that a read replica has received entries. Their proof arrives only after them.
    pub(crate) fn record_progress(&self) {
        self.proofs.lock().progressed_at = Some(Instant::now());
    }

    /// Records that the stored data is complete up to `at`, although no proof has arrived since the start.
    pub(crate) fn restore(&self, at: i64) {
        *self.restored_at.lock() = Some(at);
    }

    /// Sets the time from which the lag counts until there is a proof.
    pub(crate) fn estimate(&self, at: i64) {
        *self.estimated_at.lock() = Some(at);
    }

    /// Returns the latest proof of a member or a read replica.
    pub(crate) fn latest(&self) -> Option<Proof> {
        self.latest.borrow().clone()
    }

    /// Returns the positions that are known to be committed, even if this node has not received them.
    pub(crate) fn committed(&self) -> Positions {
        self.committed.lock().clone()
    }

    /// Returns a watch that fires when [`Self::latest`] changes.
    pub(crate) fn changes(&self) -> watch::Receiver<Option<Proof>> {
        self.latest.subscribe()
    }

    /// Asks a member for an early proof. It has no effect on other nodes.
    pub(crate) fn request_proof(&self) {
        self.wanted.notify_one();
    }
}

impl DatabaseState {
    /// Returns a proof for the present if this node's log is the only one that receives writes.
    pub(crate) fn own_proof(&self) -> Option<Proof> {
        // Read the clocks before the positions, so that a commit in between is harmless.
        self.is_standalone().then(|| Proof {
            at: self.node.now_microseconds(),
            began: Instant::now(),
            positions: self.node.applied(),
        })
    }

    fn settled_proofs(&self) -> MutexGuard<'_, Proofs> {
        let mut proofs = self.freshness.proofs.lock();
        if let Some(proof) = self.own_proof() {
            proofs.push(proof);
        }
        proofs.settle(Instant::now(), self.node.applied(), |it| self.projections.reached(it));
        proofs
    }

    /// Returns whether this node's log is current.
    pub(crate) fn log_state(&self) -> LogState {
        if self.is_standalone() {
            return LogState::Current;
        }
        self.settled_proofs().log_state(Instant::now())
    }

    /// Returns the newest proof that the log covers.
    pub(crate) fn logged_proof(&self) -> Option<Proof> {
        self.settled_proofs().logged.clone()
    }

    /// Returns the newest proof that the projections cover.
    pub(crate) fn projected_proof(&self) -> Option<Proof> {
        self.settled_proofs().projected.clone()
    }

    /// Returns the time up to which the projections have every acknowledged write, in microseconds since 2000-01-01 UTC.
    pub(crate) fn current_at(&self) -> Option<i64> {
        let proven = self.settled_proofs().projected.as_ref().map(|proof| proof.at);
        proven.or_else(|| *self.freshness.restored_at.lock())
    }

    /// Returns the age of the newest proof that the projections cover, or `None` if they cover none.
    pub(crate) fn lag(&self) -> Option<Duration> {
        let now = Instant::now();
        let began = self.settled_proofs().projected.as_ref().map(|proof| proof.began);
        let age = began.map(|began| now.saturating_duration_since(began));
        if self.replica.is_none() {
            return age;
        }
        let at = self.current_at().or_else(|| *self.freshness.estimated_at.lock())?;
        // Only the wall clock covers the time before a restart, or while the host was suspended.
        let since = self.config.clock.now_microseconds().saturating_sub(at);
        age.max(Some(Duration::from_micros(u64::try_from(since).unwrap_or(0))))
    }

    /// Returns whether this node has no connection to its upstream or to some shard's leader.
    pub(crate) fn is_disconnected(&self) -> bool {
        match &self.replica {
            Some(replica) => !replica.is_connected(),
            None => self.membership.is_some() && !self.node.reaches_leaders(),
        }
    }

    /// Completes once this node is removed, or has been disconnected or stalled for [`CUT_OFF_MAX`]. A wait for log
    /// entries could then last indefinitely.
    pub(crate) async fn cut_off(&self) {
        let mut outage = Duration::ZERO;
        while outage < CUT_OFF_MAX && !self.membership().is_some_and(Cluster::is_removed) {
            tokio::time::sleep(CUT_OFF_CHECK_INTERVAL).await;
            let is_cut_off = self.is_disconnected() || self.log_state() == LogState::Stalled;
            outage = if is_cut_off { outage + CUT_OFF_CHECK_INTERVAL } else { Duration::ZERO };
        }
    }
}
