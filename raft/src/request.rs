//! The request and result types of a node's write API.

use std::time::Duration;

use rotabase_engine::domain::Domain;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{Positions, Version};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::encoding::domain::{AsCommand, AsId};

/// A command for an aggregate, or a check of its version.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Request<D: Domain> {
    /// The target aggregate.
    #[serde(with = "AsId::<D>")]
    pub id: D::Id,
    /// If set, the version that the aggregate must have before the statement.
    pub expected_version: Option<Version>,
    /// The command, or `None` to only check the version that a transaction read.
    #[serde(with = "AsCommand::<D>")]
    pub command: Option<D::Command>,
}

impl<D: Domain> Clone for Request<D> {
    fn clone(&self) -> Self {
        Self {
            id: self.id.clone(),
            expected_version: self.expected_version,
            command: self.command.clone(),
        }
    }
}

impl<D: Domain> Request<D> {
    /// Creates a request for a command without a version check.
    pub fn new(id: D::Id, command: D::Command) -> Self {
        Self { id, expected_version: None, command: Some(command) }
    }

    /// Creates a request that changes nothing, but requires the aggregate to keep `version` until the statement
    /// commits.
    pub fn check(id: D::Id, version: Version) -> Self {
        Self { id, expected_version: Some(version), command: None }
    }

    /// Creates a request that only needs the reservation of an aggregate.
    pub(crate) fn lock(id: D::Id) -> Self {
        Self { id, expected_version: None, command: None }
    }

    /// Returns whether the request has neither a command nor a version to check.
    pub(crate) fn is_lock(&self) -> bool {
        self.command.is_none() && self.expected_version.is_none()
    }

    /// Returns the aggregate and the row that the request changes.
    pub fn subject(&self) -> Subject<D> {
        (self.id.clone(), self.command.as_ref().and_then(D::changed_part))
    }

    /// Sets or clears the expected version.
    #[must_use]
    pub fn expecting(self, version: Option<Version>) -> Self {
        Self { expected_version: version, ..self }
    }
}

/// The timeouts of a statement. Converting from a `Duration` sets both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// How long to wait for a leader to start on the statement. After that, it is withdrawn and stores nothing.
    pub started: Duration,
    /// How long to wait for the outcome of a started statement, measured from its submission.
    pub ended: Duration,
}

impl From<Duration> for Timeouts {
    fn from(both: Duration) -> Self {
        Self { started: both, ended: both }
    }
}

/// The target of a request: an aggregate and, if the command changes an existing row, that row's key.
pub type Subject<D> = (<D as Domain>::Id, Option<u128>);

/// The results of a statement's requests, in request order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decided {
    /// The aggregate's version after each request.
    pub versions: Vec<Version>,
    /// The number of events that each request emitted.
    pub emitted: Vec<u32>,
}

/// The result of a committed statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The aggregate's version after each request. Empty for a [`crate::Write`], which returns them as it decides.
    pub versions: Vec<Version>,
    /// How many events each request emitted. Empty for a [`crate::Write`].
    pub emitted: Vec<u32>,
    /// The log positions that a reader must reach to see the statement, and the aggregates that it checked or left
    /// unchanged.
    pub positions: Positions,
    /// The timestamp of the statement's events.
    pub timestamp: Timestamp,
    /// The transaction id of the statement's events.
    pub transaction: Uuid,
    /// Whether the write has checked and stored an idempotency key. A write without events stores none.
    /// Only the coordinator sets it.
    #[serde(skip)]
    pub stored_key: bool,
}
