//! Encodes a log entry incrementally while its commands are being decided.

use std::hash::Hasher;

use bytes::Bytes;
use hashbrown::HashTable;
use rustc_hash::FxHasher;

use super::{
    CHECKSUM_BYTES, CommitStep, ENTRY_BYTES_MAX, EVENT_BYTES_MAX, FORMAT_VERSION, HEADER_BYTES,
    METADATA_BYTES_MAX, Metadata, OFFSET_BYTES, idempotency_key_hash, record_checksum,
};
use crate::domain::{AGGREGATE_ID_BYTES_MAX, Domain, EventKind};
use crate::env::Timestamp;
use crate::position::Version;
use crate::threshold::Threshold;
use crate::timeline::NEW_ENTRY_EVENTS_MAX;
use crate::varint::{write_bytes, write_count, write_unsigned};

/// The number of events at which an entry is full.
const EVENTS_MAX: Threshold = Threshold::new(NEW_ENTRY_EVENTS_MAX, 4);

/// The maximum size of an event record without its payload: checksum, aggregate id, version, event type, schema
/// version, metadata index and payload length.
const RECORD_OVERHEAD_MAX: usize = CHECKSUM_BYTES + 2 + AGGREGATE_ID_BYTES_MAX + 10 + 3 + 3 + 3 + 4;

/// The reason why an event or metadata could not be added. The entry is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// The entry is full. The caller should finish it and start another.
    #[error("the log entry is full")]
    Full,
    /// The event is too long for any entry.
    #[error("event of {0} bytes exceeds the limit of {EVENT_BYTES_MAX} bytes")]
    EventTooLong(usize),
    /// The metadata is too long for any entry.
    #[error("metadata of {0} bytes exceeds the limit of {METADATA_BYTES_MAX} bytes")]
    MetadataTooLong(usize),
}

/// An entry under construction. An addition that would exceed a size limit fails and leaves the entry unchanged.
#[derive(Debug, Default)]
pub struct EntryBuilder {
    metadata: Vec<u8>,
    // Invariant: the ascending start offsets of the encoded items in `metadata`.
    metadata_starts: Vec<usize>,
    records: Vec<u8>,
    // Invariant: the ascending start offsets of the records in `records`.
    offsets: Vec<u32>,
    // For each aggregate, the offset in `records` of the record that stores its id.
    aggregates: HashTable<u32>,
    // The unique keys of the events and the metadata, in the order of their addition.
    keys: Vec<u128>,
    // A reusable buffer for encoding one event or one metadata item.
    payload: Vec<u8>,
}

/// A savepoint for [`EntryBuilder::rollback`].
#[derive(Clone, Copy, Debug)]
pub struct Savepoint {
    events: usize,
    metadata: usize,
    keys: usize,
}

impl EntryBuilder {
    /// Creates an empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.offsets.len()
    }

    /// Returns whether the entry has no events.
    pub fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    /// Returns an upper bound on the size of the result of [`EntryBuilder::finish`].
    pub fn bytes(&self) -> usize {
        self.bytes_with(0, 0, 0)
    }

    fn bytes_with(&self, metadata_bytes: usize, record_bytes: usize, records: usize) -> usize {
        const METADATA_COUNT_BYTES: usize = 3;
        HEADER_BYTES
            + METADATA_COUNT_BYTES
            + self.metadata.len()
            + metadata_bytes
            + CHECKSUM_BYTES
            + (self.offsets.len() + records) * OFFSET_BYTES
            + self.records.len()
            + record_bytes
    }

    /// Adds metadata and returns the index by which events refer to it. Reuses the most recently added metadata if it
    /// is equal.
    pub fn metadata(&mut self, metadata: &Metadata) -> Result<u16, EntryError> {
        let mut encoded = std::mem::take(&mut self.payload);
        encoded.clear();
        encode_metadata(metadata, &mut encoded);
        let items = self.metadata_starts.len();
        let number = self.encoded_metadata(&encoded);
        self.payload = encoded;

        if let Some(key) = &metadata.idempotency_key
            && self.metadata_starts.len() > items
        {
            self.keys.push(idempotency_key_hash(&metadata.user, key));
        }
        number
    }

    fn encoded_metadata(&mut self, encoded: &[u8]) -> Result<u16, EntryError> {
        if encoded.len() > METADATA_BYTES_MAX {
            return Err(EntryError::MetadataTooLong(encoded.len()));
        }
        if let Some(last) = self.metadata_starts.last()
            && self.metadata[*last..] == *encoded
        {
            return Ok(u16::try_from(self.metadata_starts.len() - 1)
                .expect("the length was checked on insertion"));
        }
        let number =
            u16::try_from(self.metadata_starts.len()).ok().filter(|number| *number < u16::MAX);
        let number = number.ok_or(EntryError::Full)?;
        if self.bytes_with(encoded.len(), 0, 0) > ENTRY_BYTES_MAX {
            return Err(EntryError::Full);
        }
        self.metadata_starts.push(self.metadata.len());
        self.metadata.extend_from_slice(encoded);
        Ok(number)
    }

    /// Encodes and adds an event. `aggregate` is the encoded id.
    pub fn push_event<D: Domain>(
        &mut self,
        aggregate: &[u8],
        version: Version,
        event: &D::Event,
        metadata: u16,
    ) -> Result<(), EntryError> {
        let mut payload = std::mem::take(&mut self.payload);
        payload.clear();
        let kind = D::encode_event(event, &mut payload);
        let pushed = self.push(aggregate, version, kind, &payload, metadata);
        self.payload = payload;
        pushed.inspect(|()| self.keys.extend(D::added_key(event)))
    }

    /// Returns the [keys that the events add](Domain::added_key), and the hashes of the idempotency keys.
    pub fn keys(&self) -> &[u128] {
        &self.keys
    }

    /// Adds an already encoded event, which [`Self::keys`] does not cover.
    pub fn push(
        &mut self,
        aggregate: &[u8],
        version: Version,
        kind: EventKind,
        payload: &[u8],
        metadata: u16,
    ) -> Result<(), EntryError> {
        assert!(
            aggregate.len() <= AGGREGATE_ID_BYTES_MAX,
            "the aggregate id is within the length limit"
        );
        assert!(
            usize::from(metadata) < self.metadata_starts.len(),
            "metadata is added before its events"
        );
        assert!(version > Version::default(), "versions start at 1");

        if payload.len() > EVENT_BYTES_MAX {
            return Err(EntryError::EventTooLong(payload.len()));
        }
        let bytes = self.bytes_with(0, payload.len() + RECORD_OVERHEAD_MAX, 1);
        if bytes > ENTRY_BYTES_MAX || self.offsets.len() == EVENTS_MAX.get() {
            return Err(EntryError::Full);
        }

        let start = self.records.len();
        let offset = fixed(start);
        // The checksum covers the rest of the record, so it is filled in afterwards.
        self.records.extend_from_slice(&[0; CHECKSUM_BYTES]);
        self.write_aggregate(aggregate, offset);
        write_unsigned(version.0, &mut self.records);
        write_unsigned(u64::from(kind.event_type), &mut self.records);
        write_unsigned(u64::from(kind.schema_version), &mut self.records);
        write_unsigned(u64::from(metadata), &mut self.records);
        write_bytes(payload, &mut self.records);

        let checksum = record_checksum(
            fixed(self.offsets.len()),
            aggregate,
            &self.records[start + CHECKSUM_BYTES..],
        );
        self.records[start..start + CHECKSUM_BYTES].copy_from_slice(&checksum.to_be_bytes());

        self.offsets.push(offset);
        assert!(self.bytes() <= ENTRY_BYTES_MAX, "the capacity was checked before");
        Ok(())
    }

    /// Writes the aggregate id, or the distance back to an earlier record that stores it.
    fn write_aggregate(&mut self, aggregate: &[u8], offset: u32) {
        let hash = hash(aggregate);
        let records = &self.records;
        if let Some(holder) =
            self.aggregates.find(hash, |holder| aggregate_at(records, *holder) == aggregate)
        {
            let distance = offset - holder;
            return write_unsigned(u64::from(distance), &mut self.records);
        }
        self.records.push(0);
        write_bytes(aggregate, &mut self.records);
        let records = &self.records;
        self.aggregates
            .insert_unique(hash, offset, |holder| self::hash(aggregate_at(records, *holder)));
    }

    /// Returns a savepoint at the current end of the entry.
    pub fn mark(&self) -> Savepoint {
        Savepoint {
            events: self.offsets.len(),
            metadata: self.metadata_starts.len(),
            keys: self.keys.len(),
        }
    }

    /// Removes the events and metadata that were added after `mark`.
    pub fn rollback(&mut self, mark: Savepoint) {
        assert!(mark.events <= self.offsets.len(), "the savepoint belongs to this entry");
        assert!(mark.metadata <= self.metadata_starts.len(), "the savepoint belongs to this entry");
        if let Some(first) = self.offsets.get(mark.events) {
            for offset in &self.offsets[mark.events..] {
                if self.records[place(*offset) + CHECKSUM_BYTES] == 0 {
                    let hash = hash(aggregate_at(&self.records, *offset));
                    let held = self.aggregates.find_entry(hash, |holder| holder == offset);
                    held.expect("each id that a record holds is known").remove();
                }
            }
            self.records.truncate(place(*first));
            self.offsets.truncate(mark.events);
        }
        if let Some(first) = self.metadata_starts.get(mark.metadata) {
            self.metadata.truncate(*first);
            self.metadata_starts.truncate(mark.metadata);
        }
        self.keys.truncate(mark.keys);
    }

    /// Returns the encoded entry. Its events take effect as soon as it is committed.
    pub fn finish(self, timestamp: Timestamp, sequence: u64) -> Bytes {
        self.finish_step(timestamp, sequence, &CommitStep::Events)
    }

    /// Returns the entry encoded as a two-phase commit step, which adds up to [`super::STEP_BYTES_MAX`] bytes.
    pub fn finish_step(self, timestamp: Timestamp, sequence: u64, step: &CommitStep) -> Bytes {
        let mut count = Vec::with_capacity(3);
        write_count(self.metadata_starts.len(), &mut count);
        let mut encoded_step = Vec::new();
        step.encode(&mut encoded_step);
        // Reserve space for the step too. Otherwise a few extra bytes could reallocate an entry of several megabytes.
        let mut out = Vec::with_capacity(self.bytes() + encoded_step.len());
        out.push(FORMAT_VERSION);
        out.push(step.kind());
        out.extend_from_slice(&timestamp.0.to_be_bytes());
        out.extend_from_slice(&sequence.to_be_bytes());
        out.extend_from_slice(&fixed(self.offsets.len()).to_be_bytes());
        out.extend_from_slice(&fixed(count.len() + self.metadata.len()).to_be_bytes());
        out.extend_from_slice(&fixed(self.records.len()).to_be_bytes());
        assert!(out.len() == HEADER_BYTES, "the header has the expected length");
        out.extend_from_slice(&count);
        out.extend_from_slice(&self.metadata);
        out.extend_from_slice(&encoded_step);
        let checksum = crc32c::crc32c(&out);
        out.extend_from_slice(&checksum.to_be_bytes());
        for offset in &self.offsets {
            out.extend_from_slice(&offset.to_be_bytes());
        }
        out.extend_from_slice(&self.records);
        Bytes::from(out)
    }
}

/// Returns the aggregate id stored in the record at `offset`.
fn aggregate_at(records: &[u8], offset: u32) -> &[u8] {
    let at = place(offset) + CHECKSUM_BYTES;
    assert!(records[at] == 0, "the record holds an id");
    // Ids are short, so their length takes one byte.
    let length = usize::from(records[at + 1]);
    &records[at + 2..at + 2 + length]
}

const _: () = assert!(AGGREGATE_ID_BYTES_MAX < 0x80, "the length of an id takes one byte");

fn hash(aggregate: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(aggregate);
    hasher.finish()
}

fn fixed(length: usize) -> u32 {
    u32::try_from(length).expect("an entry is shorter than 4 GiB")
}

fn place(offset: u32) -> usize {
    usize::try_from(offset).expect("an offset fits a usize")
}

/// Flags for the optional metadata fields.
pub(super) const CORRELATION: u8 = 1;
pub(super) const TRANSACTION: u8 = 2;
pub(super) const NOTE: u8 = 4;
pub(super) const UNDOES: u8 = 8;
pub(super) const IDEMPOTENCY_KEY: u8 = 16;

fn encode_metadata(metadata: &Metadata, out: &mut Vec<u8>) {
    let Metadata { user, application, correlation, transaction, note, undoes, idempotency_key } =
        metadata;
    let flag = |flag, is_there| if is_there { flag } else { 0 };
    out.push(
        flag(CORRELATION, correlation.is_some())
            | flag(TRANSACTION, transaction.is_some())
            | flag(NOTE, note.is_some())
            | flag(UNDOES, !undoes.is_empty())
            | flag(IDEMPOTENCY_KEY, idempotency_key.is_some()),
    );

    write_bytes(user.as_bytes(), out);
    write_bytes(application.as_bytes(), out);
    if let Some(correlation) = correlation {
        write_bytes(correlation.as_bytes(), out);
    }
    if let Some(transaction) = transaction {
        out.extend_from_slice(transaction.as_bytes());
    }
    if let Some(note) = note {
        write_bytes(note.as_bytes(), out);
    }
    if !undoes.is_empty() {
        write_count(undoes.len(), out);
        for it in &**undoes {
            out.extend_from_slice(it.as_bytes());
        }
    }
    if let Some(key) = idempotency_key {
        write_bytes(key.as_bytes(), out);
    }
}
