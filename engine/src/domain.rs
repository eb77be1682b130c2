//! The [`Domain`] trait, which defines the aggregates, commands and events of an event-sourced model. The storage code
//! of this crate and the raft crate are generic over it.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;

use smallvec::SmallVec;

/// The events that one command emits, usually one.
pub type Events<D> = SmallVec<<D as Domain>::Event, 1>;

/// The [part](Domain::changed_part) that is the aggregate's own row.
pub const OWN_PART: u128 = 0;

/// The stored type number and schema version of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventKind {
    /// The number of the event type. A number is never reused for another type.
    pub event_type: u16,
    /// The version of the payload's schema, starting at 1.
    pub schema_version: u16,
}

/// An error for bytes that are not a valid encoding.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("could not decode {what}: {reason}")]
pub struct DecodeError {
    /// A description of the value that was being decoded.
    pub what: &'static str,
    /// The reason for the failure.
    pub reason: String,
}

/// An event-sourced write model: its aggregates, commands and events.
///
/// `decide` and `evolve` must be pure: the same state and input give the same result on every node, at any time. All
/// rules belong in `decide`. `evolve` only updates the state and cannot fail, because a recorded event is a fact.
pub trait Domain: Debug + Send + Sync + Sized + 'static {
    /// The identifier of an aggregate, including its type.
    type Id: Clone + Debug + Display + Eq + Ord + Hash + Send + Sync + 'static;
    /// The state of an aggregate, built by applying its events in order.
    type State: Clone + Debug + PartialEq + Send + Sync + 'static;
    /// A request to change one aggregate.
    type Command: Clone + Debug + Send + Sync + 'static;
    /// A recorded change to one aggregate.
    type Event: Clone + Debug + PartialEq + Send + Sync + 'static;
    /// The error for a command that breaks a domain rule.
    type Refusal: Clone + Debug + PartialEq + Error + Send + Sync + 'static;

    /// Returns the state of an aggregate that has no events.
    fn initial(id: &Self::Id) -> Self::State;

    /// Validates `command` against the aggregate's state and returns the resulting events. An empty list means that
    /// nothing changes.
    fn decide(
        id: &Self::Id,
        state: &Self::State,
        command: &Self::Command,
    ) -> Result<Events<Self>, Self::Refusal>;

    /// Returns the key of the part of the aggregate that a command changes: [`OWN_PART`] for the aggregate itself, or
    /// `None` if no lock applies. Another transaction's row lock on that part blocks the command.
    fn changed_part(_command: &Self::Command) -> Option<u128> {
        Some(OWN_PART)
    }

    /// Encodes the current value of a [part](Domain::changed_part). Returns `None` if the aggregate lacks it, or if only
    /// the version can validate a read of it. Different values must have different encodings, even across releases.
    fn encode_part(_state: &Self::State, _part: u128) -> Option<Vec<u8>> {
        None
    }

    /// Returns whether a command requires that its aggregate exists, because another aggregate of the write will refer
    /// to it.
    fn is_reference(_command: &Self::Command) -> bool {
        false
    }

    /// Returns the key that an event adds, if that key must be unique across all aggregates.
    fn added_key(_event: &Self::Event) -> Option<u128> {
        None
    }

    /// Returns whether the aggregate's parts are *child rows*. The lock of [`OWN_PART`] covers them.
    fn has_child_rows(_id: &Self::Id) -> bool {
        false
    }

    /// Returns a fixed aggregate id for a part that can move between aggregates. Transactions queue for the part's lock
    /// under that id, wherever the part is.
    fn lock_home(_part: u128) -> Option<Self::Id> {
        None
    }

    /// Like [`Domain::lock_home`], for the child rows of `owner`.
    fn child_lock_home(_owner: &Self::Id) -> Option<Self::Id> {
        None
    }

    /// Returns whether [`Domain::evolve`] can apply an event to `state`. Only a damaged log has other events.
    fn fits(_state: &Self::State, _event: &Self::Event) -> bool {
        true
    }

    /// Applies a recorded event to `state`.
    fn evolve(state: &mut Self::State, event: &Self::Event);

    /// Appends the encoded id, which must not exceed [`AGGREGATE_ID_BYTES_MAX`] bytes. Equal ids must have equal
    /// encodings.
    fn encode_id(id: &Self::Id, out: &mut Vec<u8>);

    /// Decodes the output of [`Domain::encode_id`].
    fn decode_id(bytes: &[u8]) -> Result<Self::Id, DecodeError>;

    /// Appends an event's payload in the newest schema version, and returns its type and that version.
    fn encode_event(event: &Self::Event, out: &mut Vec<u8>) -> EventKind;

    /// Decodes a payload of any past or current schema version, and upcasts it to the newest.
    fn decode_event(kind: EventKind, payload: &[u8]) -> Result<Self::Event, DecodeError>;

    /// Encodes a command for forwarding to the shard's leader.
    fn encode_command(command: &Self::Command, out: &mut Vec<u8>);

    /// Decodes the output of [`Domain::encode_command`].
    fn decode_command(bytes: &[u8]) -> Result<Self::Command, DecodeError>;

    /// Encodes a refusal for the node that forwarded the command.
    fn encode_refusal(refusal: &Self::Refusal, out: &mut Vec<u8>);

    /// Decodes the output of [`Domain::encode_refusal`].
    fn decode_refusal(bytes: &[u8]) -> Result<Self::Refusal, DecodeError>;

    /// Encodes the state of an aggregate for a snapshot.
    fn encode_state(state: &Self::State, out: &mut Vec<u8>);

    /// Decodes the output of [`Domain::encode_state`]. On an error, the snapshot is ignored and the state is rebuilt
    /// from the log.
    fn decode_state(id: &Self::Id, bytes: &[u8]) -> Result<Self::State, DecodeError>;

    /// Returns false if an encoded state has the format of another release. Verification skips such a snapshot, but
    /// reports any other one that [`Domain::decode_state`] rejects.
    fn has_current_state_format(_id: &Self::Id, _bytes: &[u8]) -> bool {
        true
    }

    /// Returns the approximate memory size of a state in bytes. Must run in constant time.
    fn state_bytes(state: &Self::State) -> usize;
}

/// The maximum length of an encoded aggregate id in bytes.
pub const AGGREGATE_ID_BYTES_MAX: usize = 64;
