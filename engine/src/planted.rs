//! Deliberate bugs that check whether the simulation detects real faults. A test enables one for its own thread.
//!
//! Only builds with debug assertions contain the bugs. In all other builds [`has`] is the constant `false`, so the
//! compiler removes the faulty branches.

#[cfg(debug_assertions)]
use std::cell::Cell;

/// Defines [`Bug`] and the list of its variants.
macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident,)*) => {
        /// A deliberate bug that a simulation test can enable.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All planted bugs.
            pub const ALL: &[Self] = &[$(Self::$bug),*];
        }
    };
}

bugs! {
    /// Log entries are reported as durable after the write but before the sync.
    AckBeforeSync,
    /// A Raft vote is granted before it is durable.
    VoteNotSynced,
    /// A failed sync is treated as successful.
    SyncErrorIgnored,
    /// Truncated log entries are not deleted from disk.
    TruncationForgotten,
    /// Record checksums are not verified.
    ChecksumUnchecked,
    /// Crash recovery applies a partially written batch.
    TornWriteAccepted,
    /// A strong read does not confirm with a quorum that the node is still the leader.
    StaleLeaderRead,
    /// A restarted node forgets its prepared transactions.
    LostPrepare,
    /// A participant shard is not sent a transaction's outcome.
    DroppedOutcome,
    /// A transaction's decision is logged before all of its prepares.
    DecisionBeforePrepares,
    /// A statement with an unknown outcome is reported to the client as not stored.
    UnknownReportedAsRefused,
    /// A statement with an unknown outcome is retried.
    StatementRepeated,
    /// Projections report a position that their rows have not reached.
    PositionAheadOfRows,
    /// A subscriber that resumes in the middle of an entry misses the entry's remaining events.
    ResumeOffByOne,
    /// A read replica that reconnects misses the next log entry.
    RowsResumeGap,
    /// A multi-shard transaction becomes visible one shard at a time instead of atomically.
    HalfShown,
    /// A leader keeps its speculative state after losing leadership.
    SpeculationKept,
    /// Timestamps follow the wall clock even when it jumps backward.
    ClockGoesBack,
    /// A new leader does not restore the reservations of transactions prepared under its predecessor.
    ReservationForgotten,
    /// A disconnected node's reservations are not released.
    SessionKept,
    /// A read does not wait for the projections to reach the required position.
    ReadOlder,
    /// Prepared transactions that have lost their coordinator are never resolved.
    OrphansForgotten,
    /// A prepared transaction without a coordinator is aborted without querying the deciding shard.
    ResolvedWithoutAsking,
    /// A starting Raft replica skips the first unindexed log entry.
    CatchUpSkips,
    /// The feed never evicts entries from memory.
    FeedKept,
    /// The id of a removed member is reused for another node.
    NumberGivenTwice,
    /// A statement is accepted although the data that it was computed from has changed.
    StaleTaken,
    /// A sole voter treats entries as committed once they are submitted to the log writer.
    CommittedWhenGiven,
    /// A pipelined statement does not wait until its predecessors have reached the log writer.
    PipelinedStatementOvertakes,
    /// A leader decides commands for rows that another transaction has locked.
    RowLocksIgnored,
    /// A transaction does not lock its rows again after a leader change.
    RowLocksNotRetaken,
    /// Transactions that wait for each other's row locks wait forever.
    DeadlockUndetected,
    /// The deletion of a rotation misses concurrent assignments of it.
    CascadeSkipped,
    /// A write checks that its keys are unique across shards without taking their key locks.
    KeyLocksSkipped,
    /// A write waits in the queue for its key locks but sets no fences in its own shards, so a leader change can lose
    /// the locks unnoticed.
    KeyFencesSkipped,
    /// A replica that returns to a write node gets the id of the deleted one.
    ReplicaIdReused,
    /// A commit that is coordinated on a write node is acknowledged before recovery has logged its outcomes.
    OutcomeAssumed,
    /// A recovery, promotion or restore keeps transactions that lack entries.
    TornKept,
    /// A statement without events takes the commit of an earlier entry as its proof of leadership.
    EarlierEntryConfirms,
    /// A leader refuses a part of a multi-shard statement without a proof of leadership.
    PartRefusedWithoutProof,
    /// A proof of leadership needs one vote less than a quorum.
    MinorityConfirms,
    /// A proof of leadership counts a replica that has voted for a later leader.
    LaterVoteCounted,
    /// Every reservation is granted at once, and excludes no other write.
    ReservationsIgnored,
    /// A leader stores a write that is bound to another leadership.
    BindingIgnored,
    /// The search for a write without a response skips the entries that are already applied.
    StoredWriteOverlooked,
    /// A leader chooses a shard's voters as if all nodes were reachable.
    DeadVoterPreferred,
    /// A node learns about members and their addresses only from the system shard.
    MembersNotExchanged,
    /// Elections have fixed timeouts, however slow the disks are.
    ElectionsNotDelayed,
    /// A write that refers to an aggregate of another shard relies on its reservation there, which a leader change loses.
    ReferenceFencesSkipped,
    /// A commit relies on its key locks for every leg that it did not find, even if it inserts another one.
    AbsenceAssumedLocked,
    /// A commit expects neither the version of a rotation nor the legs that it replaces there.
    ExpectedLegOmitted,
    /// A write waits for reservations in all its shards at once.
    ShardsAwaitedAtOnce,
    /// A statement that is decided in one step changes aggregates that other writes have reserved for reading.
    ReadersIgnored,
    /// A write relies on rows of its own node that no leader has confirmed or validated.
    WritesTrustLocalRows,
    /// A read of a point in time does not wait for the outcomes of fully prepared transactions.
    InstantIgnoresPreparedParts,
    /// A commit takes no key locks for the ids that its transaction did not find.
    AbsentIdsUnlocked,
    /// `SERIALIZABLE` writers of different shards can become visible in an order that contradicts their reads.
    SerializableWritersUnordered,
    /// A pipelined statement bypasses transactions at every isolation level.
    PipelineIgnoresIsolation,
    /// A commit takes no read guard, so one with an overflowed read set can miss it after a leader change.
    ReadGuardSkipped,
    /// A statement of a locking transaction takes no locks on the rows that it writes.
    WrittenRowsUnlocked,
    /// A statement keeps its result although its rows changed before it had locked them.
    LockedWriteNotRepeated,
    /// `ON CONFLICT` in a locking transaction takes no locks on the keys that it inserts.
    NewKeysUnlocked,
    /// A `strong` query does not wait for the writes that other members have acknowledged.
    StrongQueriesLag,
    /// A locking transaction gets a serialization failure if another commit makes one of its writes violate a constraint.
    ConstraintReportedAsConflict,
    /// A leader accepts an outdated version check if the legs that were read still exist, even with other values.
    ReadValuesIgnored,
    /// The commit of a locking transaction does not validate its locked rows, although a leader change can lose their locks.
    LostLockTrusted,
    /// A transaction that has locked a row reads it without waiting for the writes in flight to its aggregate.
    WritesInFlightSkipped,
    /// A leader does not remember the keys of a write that has taken key locks.
    FallbackKeysForgotten,
    /// A leader remembers the keys of an entry only when it proposes the entry.
    OpenEntryKeysIgnored,
    /// A new leader trusts a lookup of keys that misses entries of its predecessors.
    EarlierLeadersKeysIgnored,
    /// A leader trusts a lookup of keys that misses the outcome of a two-phase commit.
    PreparedKeysIgnored,
    /// A leader trusts a lookup that misses an entry whose keys it has evicted.
    EvictedKeysIgnored,
    /// A leader stores a key in one step although another write has fenced it.
    KeyFenceIgnored,
    /// A write that has locked its rows does not wait for the position that their leader has returned.
    GrantPositionIgnored,
    /// A write by key that fails, or skips or misses a row, reports that without a read barrier.
    MissedKeyTrusted,
    /// A write selects its rows by a condition without a read barrier.
    ConditionWithoutBarrier,
    /// A commit that stores no entry validates its rows without a proof of leadership.
    EmptyCommitUnproven,
    /// A commit does not compare the values that its queries read with the rows that it wrote.
    LostUpdateUnchecked,
    /// A relative or guarded write also exempts the later writes of its rows from that comparison.
    ExemptionTooWide,
    /// A condition on `version` outside the target of a write is not checked at the commit.
    VersionUnbound,
    /// A commit does not check the generated leg ids that its client may have seen.
    GeneratedIdUnchecked,
    /// A change of roles, grants or views is acknowledged before the other members have it.
    CatalogChangeUnannounced,
}

#[cfg(debug_assertions)]
thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Enables `bug` on this thread, or disables the current one if it is `None`.
#[cfg(debug_assertions)]
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

/// Panics, because a simulation without assertions and planted bugs would pass without checking them.
#[cfg(not(debug_assertions))]
pub fn plant(_: Option<Bug>) {
    panic!(
        "the simulation requires a build with debug assertions: use the profile `dev` or `simulation`"
    );
}

/// Returns whether `bug` is enabled on this thread.
#[cfg(debug_assertions)]
#[inline]
pub fn has(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}

/// Always false, because this build contains no planted bugs.
#[cfg(not(debug_assertions))]
#[inline]
pub const fn has(_: Bug) -> bool {
    false
}
