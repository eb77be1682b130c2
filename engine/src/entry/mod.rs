//! The format of a log entry, which holds the events of one batch of commands.
//!
//! An entry is encoded once, as its commands are decided. The same bytes then go to the log, to the other voters and to
//! the feed. The header and each event have separate checksums, so that one event can be read and verified without
//! reading the others.
//!
//! ```text
//! format version   1 byte      1
//! kind             1 byte      0: events; 1, 2, 3: prepare, decision, outcome ([`CommitStep`])
//! timestamp        8 bytes     all numbers of fixed width are big-endian
//! sequence         8 bytes
//! event count      4 bytes
//! metadata bytes   4 bytes     length of the metadata table
//! event bytes      4 bytes     length of all event records
//! metadata table               a count, and for each: flags, user, application, [correlation], [transaction], [note],
//!                              [count and ids of undone transactions], [idempotency key]
//! step             kinds 1 to 3 only, see [`CommitStep`]
//! header crc32c    4 bytes     of all preceding bytes
//! offset table     4 bytes/event, each record's offset from the first record
//! event records                one after the other, without gaps
//!
//! event record:
//! crc32c           4 bytes     of the event's ordinal, its aggregate id and the rest of the record
//! aggregate                    0, a length and the id; or the distance in bytes back to an earlier record
//!                              that holds the same id
//! version, event type, schema version, metadata, payload length: varints
//! payload
//! ```
//!
//! [`EntryBuilder`] writes an entry while a batch is being decided. [`EntryReader`] reads single events, and
//! [`Entry::decode`] reads all of them. The checksums detect a flipped bit anywhere in the entry.

mod builder;
mod events;
mod reader;
mod restamp;
mod step;

pub use builder::{EntryBuilder, EntryError, Savepoint};
pub use events::{StoredEvent, StoredEvents};
pub use reader::EntryReader;
pub use restamp::restamp;
pub use step::{Attempt, CommitStep, EntryCounts, STEP_BYTES_MAX};

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::domain::DecodeError;
use crate::env::Timestamp;
use crate::position::{LogIndex, Position, ShardId};

/// The maximum size of an event's payload.
pub const EVENT_BYTES_MAX: usize = 1 << 20;

/// The maximum size of an encoded entry. A larger batch is split into several entries.
pub const ENTRY_BYTES_MAX: usize = 8 << 20;

const _: () = assert!(EVENT_BYTES_MAX < ENTRY_BYTES_MAX, "an event fits in a log entry");

/// The maximum encoded size of one [`Metadata`].
pub const METADATA_BYTES_MAX: usize = 16 << 10;

const _: () = assert!(
    EVENT_BYTES_MAX + METADATA_BYTES_MAX + (1 << 10) <= ENTRY_BYTES_MAX,
    "any single event fits in a log entry"
);

/// The only entry format version that is written and read.
const FORMAT_VERSION: u8 = 1;

/// The size of the fixed header: format version, kind, timestamp, sequence, event count, metadata length and event
/// length.
const HEADER_BYTES: usize = 1 + 1 + 8 + 8 + 4 + 4 + 4;

const CHECKSUM_BYTES: usize = 4;
const OFFSET_BYTES: usize = 4;

/// Computes the checksum of an event record. It covers the ordinal and the aggregate id, so that a corrupt offset table
/// or id back-reference cannot substitute one event for another.
fn record_checksum(ordinal: u32, aggregate: &[u8], rest: &[u8]) -> u32 {
    crate::checksum::of_parts([ordinal.to_be_bytes().as_slice(), aggregate, rest])
}

/// The origin of a change, as reported by the client. Consecutive events with equal metadata share one stored copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    /// The session user.
    pub user: String,
    /// `application_name` of the session.
    pub application: String,
    /// The client-supplied `rotabase.correlation_id`, if set.
    pub correlation: Option<String>,
    /// The id of the events' transaction, which is a single statement or an explicit transaction.
    pub transaction: Option<uuid::Uuid>,
    /// The client's reason for the change (`rotabase.note`), if set.
    pub note: Option<String>,
    /// The ids of the transactions that this transaction undoes.
    pub undoes: Box<[uuid::Uuid]>,
    /// The client-supplied `rotabase.idempotency_key`, if set. At most one transaction commits per user and key.
    pub idempotency_key: Option<String>,
}

/// Returns the 128-bit FNV-1a hash of a user's idempotency key. All nodes of a cluster must compute the same
/// value.
pub fn idempotency_key_hash(user: &str, key: &str) -> u128 {
    const BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = (1 << 88) + 0x13b;
    let bytes = user.bytes().chain([0]).chain(key.bytes());
    bytes.fold(BASIS, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME))
}

/// A decoded entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The timestamp of all events in the entry.
    pub timestamp: Timestamp,
    /// The time at which the leader decided the commands that produced the events. It equals `timestamp`, except in a
    /// two-phase commit outcome that has taken over the events of its prepare, where it is the prepare's timestamp.
    /// Entries that one statement wrote to several shards concurrently have similar values.
    pub decided: Timestamp,
    /// The number of earlier entries with events in the shard, which identifies the state that the leader decided
    /// against. A gap means that an earlier proposal was lost, and makes this entry void.
    pub sequence: u64,
    /// The metadata table, which the events refer to by index.
    pub metadata: Vec<Metadata>,
    /// The events in order. Events of the same aggregate have consecutive versions.
    pub events: StoredEvents,
    /// The entry's role in two-phase commit, if any.
    pub step: CommitStep,
}

impl Entry {
    /// Returns the ids of the transactions whose events the entry holds.
    pub fn transactions(&self) -> impl Iterator<Item = uuid::Uuid> {
        self.metadata.iter().filter_map(|metadata| metadata.transaction)
    }

    /// Encodes the entry. Adjacent equal metadata are stored once.
    pub fn encode(&self) -> Result<Bytes, EntryError> {
        self.encode_first(self.events.len())
    }

    /// Encodes the entry with only its first `count` events. The metadata of the other events is omitted too, because its
    /// idempotency keys and undo records would still count.
    pub fn encode_first(&self, count: usize) -> Result<Bytes, EntryError> {
        let mut is_kept = vec![count >= self.events.len(); self.metadata.len()];
        for event in self.events.iter().take(count) {
            is_kept[usize::from(event.metadata)] = true;
        }

        let mut builder = EntryBuilder::new();
        let mut numbers = Vec::with_capacity(self.metadata.len());
        for (metadata, is_kept) in self.metadata.iter().zip(is_kept) {
            numbers.push(is_kept.then(|| builder.metadata(metadata)).transpose()?);
        }
        for event in self.events.iter().take(count) {
            let metadata =
                numbers[usize::from(event.metadata)].expect("an event keeps its metadata");
            builder.push(event.aggregate, event.version, event.kind, event.payload, metadata)?;
        }
        Ok(builder.finish_step(self.timestamp, self.sequence, &self.step))
    }

    /// Decodes an entry and verifies all its checksums. Ids and payloads are not copied out of `bytes`.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        let reader = EntryReader::new(bytes)?;
        let events = reader.events()?;
        Ok(Self::of(reader, events))
    }

    /// Like [`Entry::decode`], but skips the per-event checksums. Use it for bytes that the checksum of the stored log
    /// entry has already verified.
    pub fn decode_verified(bytes: Bytes) -> Result<Self, DecodeError> {
        let reader = EntryReader::new(bytes)?;
        let events = reader.events_of_verified()?;
        Ok(Self::of(reader, events))
    }

    /// Like [`Entry::decode_verified`], but omits the events of a prepare, which take effect only with its outcome.
    pub fn decode_effective(bytes: Bytes) -> Result<Self, DecodeError> {
        let reader = EntryReader::new(bytes)?;
        let only_prepares = matches!(reader.step(), CommitStep::Prepare { .. });
        let events =
            if only_prepares { StoredEvents::default() } else { reader.events_of_verified()? };
        Ok(Self::of(reader, events))
    }

    fn of(reader: EntryReader, events: StoredEvents) -> Self {
        Self {
            timestamp: reader.timestamp(),
            decided: reader.timestamp(),
            sequence: reader.sequence(),
            events,
            step: reader.step().clone(),
            metadata: reader.into_metadata(),
        }
    }

    /// Returns the index of the prepare that holds this entry's events, if this entry is a commit outcome without
    /// events of its own.
    pub fn required_prepare(&self) -> Option<LogIndex> {
        match &self.step {
            CommitStep::Outcome { commit: true, prepared, .. } if self.events.is_empty() => {
                Some(*prepared)
            }
            _ => None,
        }
    }

    /// Returns this outcome with the events and metadata of its prepare.
    #[must_use]
    pub fn with_events_of(self, prepare: Self) -> Self {
        let Self { metadata, events, timestamp: decided, .. } = prepare;
        Self { decided, metadata, events, ..self }
    }
}

/// An entry together with the events that take effect with it, and the location of those events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedEntry {
    /// The entry. A commit outcome includes the events of its prepare.
    pub entry: Arc<Entry>,
    /// The index of the log entry that stores the events: this entry or its prepare.
    pub held_at: LogIndex,
}

impl ResolvedEntry {
    /// Resolves the entry at `index`. If it needs the events of its prepare, calls `prepare` to read that earlier entry
    /// from the same log.
    pub fn new<E>(
        index: LogIndex,
        entry: Entry,
        prepare: impl FnOnce(LogIndex) -> Result<Entry, E>,
    ) -> Result<Self, E> {
        let Some(prepared) = entry.required_prepare() else {
            return Ok(Self { entry: Arc::new(entry), held_at: index });
        };
        let prepare = prepare(prepared)?;
        Ok(Self { entry: Arc::new(entry.with_events_of(prepare)), held_at: prepared })
    }

    /// Returns whether the entry appears in the feed: it is not part of a two-phase commit, or it is a decision or an
    /// outcome with which events take effect.
    pub fn is_in_feed(&self) -> bool {
        match self.entry.step {
            CommitStep::Events => true,
            _ => self.entry.step.takes_effect() && !self.entry.events.is_empty(),
        }
    }
}

/// A committed entry and its location in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedEntry {
    /// The shard whose log holds the entry.
    pub shard: ShardId,
    /// The entry's index in the shard's log.
    pub index: LogIndex,
    /// The decoded entry.
    pub entry: Arc<Entry>,
}

impl CommittedEntry {
    /// Returns the events with their positions.
    pub fn events(&self) -> impl Iterator<Item = (Position, StoredEvent<'_>)> {
        self.entry
            .events
            .iter()
            .enumerate()
            .map(|(ordinal, event)| (Position::new(self.index, ordinal), event))
    }

    /// Returns the position of the end of the entry, a watermark that covers all its events.
    pub fn end(&self) -> Position {
        Position::end_of(self.index)
    }
}
