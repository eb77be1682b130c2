//! Refusals: the domain rules that can reject a command. A refusal is returned to the caller and is not stored.

use super::AggregateId;
use super::child::ChildKey;
use super::leg::Leg;
use super::value::LegId;

/// Why a command was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The aggregate exists already.
    #[error("{} {} already exists", .0.type_name(), .0)]
    AlreadyExists(AggregateId),
    /// The aggregate does not exist.
    #[error("{} {} does not exist", .0.type_name(), .0)]
    Missing(AggregateId),
    /// The leg would overlap another of its rotation.
    #[error("leg {} overlaps leg {}", .added.label(), .existing.label())]
    LegsOverlap {
        /// The leg that was to be added or rescheduled.
        added: Box<Leg>,
        /// The existing leg that it overlaps.
        existing: Box<Leg>,
    },
    /// The aggregate has a leg with this id already.
    #[error("leg {0} already exists")]
    LegExists(LegId),
    /// The aggregate has no leg with this id.
    #[error("leg {0} is no longer in the expected rotation or flight")]
    LegMissing(LegId),
    /// The leg differs from the expected one, because another command changed it after it was read.
    #[error("leg {0} was changed concurrently")]
    LegChanged(LegId),
    /// Another import replaced the flight's filing after it was read.
    #[error("flight {0} was imported concurrently")]
    FilingChanged(AggregateId),
    /// The rotation still has legs, because another command added one after it was read.
    #[error("rotation {0} still has legs")]
    RotationHasLegs(AggregateId),
    /// The command would replace the airplane's rotation, but the airplane has several.
    #[error("{} {} flies several rotations", .0.type_name(), .0)]
    SeveralRotations(AggregateId),
    /// An open leg would belong to another flight, which is another aggregate.
    #[error("leg {0} would belong to another flight")]
    DesignatorChanged(LegId),
    /// The command is for another type of aggregate.
    #[error("{} {} does not accept this command", .0.type_name(), .0)]
    WrongAggregate(AggregateId),
    /// The airplane or airport has a child row with this key already.
    #[error("{1} of {0} already exists")]
    ChildExists(AggregateId, ChildKey),
    /// The child row is gone, because another command removed it after it was read.
    #[error("{1} of {0} no longer exists")]
    ChildMissing(AggregateId, ChildKey),
}
