//! The features that need a minimum version of the peer protocol on every member.
//!
//! To add one, raise [`super::handshake::PROTOCOL_VERSION`] and list the feature here with that version. Check
//! [`crate::Node::supports`] before its first message or event. The cluster raises its level by itself.

/// A kind of message or stored data that older releases cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// Notes, undo records, time zones and airplanes with several rotations.
    Planning,
    /// Idempotency keys in the metadata of events.
    IdempotencyKeys,
    /// The filings that an ASM leaves.
    AdHocFilings,
    /// The leases of replication on demand.
    Pacing,
    /// Members that store only some shards.
    WriteNodes,
    /// The protocol level in the cluster state.
    StoredLevel,
    /// The event that records the idempotency key of a write without other events.
    RecordedKeys,
    /// The TRUNCATE privilege in the catalog.
    TruncatePrivilege,
    /// Maintenance periods and ground time rules.
    Routing,
    /// The events of scenarios.
    Scenarios,
    /// Events that hold only the changed roles and views, and position tokens that cover them.
    CatalogAmendments,
    /// The messages that report a node's votes in all shards, for proofs of leadership.
    VoteReports,
    /// The [required positions](crate::cluster::control::ClusterState::required) in the cluster state.
    RequiredPositions,
    /// Grant options, and grants on the schema and the database.
    AccessLists,
    /// Writes that only one leadership accepts, and the search for their outcomes.
    BoundWrites,
    /// Reservations that the readers of an aggregate share.
    SharedReservations,
    /// The request that withdraws a cancelled statement from a remote leader's queue.
    Withdrawals,
    /// The order to store an entry with a timestamp after the confirmation of its reads.
    OrderedCommits,
    /// The [values](crate::ReadValues) that accompany version checks.
    ReadValues,
    /// The comparison of the logs and the counts of moves at each connection. It needs only the two nodes' versions.
    DirectoryComparison,
    /// Locks of child rows, one lock queue for all shards, and barriers that wait only for the locked aggregates.
    LockQueue,
    /// Statements whose [unique keys](crate::UnusedKeys) the leader checks.
    UnusedKeys,
}

impl Feature {
    /// Returns the first protocol version that has the feature.
    pub const fn version(self) -> u16 {
        match self {
            Self::Planning => 5,
            Self::IdempotencyKeys | Self::AdHocFilings | Self::Pacing | Self::WriteNodes => 6,
            Self::StoredLevel
            | Self::RecordedKeys
            | Self::TruncatePrivilege
            | Self::Routing
            | Self::Scenarios => 7,
            Self::CatalogAmendments
            | Self::VoteReports
            | Self::RequiredPositions
            | Self::AccessLists => 8,
            Self::BoundWrites | Self::SharedReservations => 9,
            Self::Withdrawals | Self::OrderedCommits => 10,
            Self::ReadValues => 11,
            Self::DirectoryComparison | Self::LockQueue => 12,
            Self::UnusedKeys => 13,
        }
    }
}
