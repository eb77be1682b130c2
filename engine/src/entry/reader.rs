//! Decodes a whole entry or single events of it. Data is returned only after a checksum has verified it: either its
//! own, or that of the stored log entry.

use bytes::Bytes;
use uuid::Uuid;

use super::builder::{CORRELATION, IDEMPOTENCY_KEY, NOTE, TRANSACTION, UNDOES};
use super::events::{ByteRange, EventLocation};
use super::{
    CHECKSUM_BYTES, CommitStep, ENTRY_BYTES_MAX, FORMAT_VERSION, HEADER_BYTES, Metadata,
    OFFSET_BYTES, STEP_BYTES_MAX, StoredEvent, StoredEvents, record_checksum,
};
use crate::domain::{AGGREGATE_ID_BYTES_MAX, DecodeError, EventKind};
use crate::env::Timestamp;
use crate::position::{ENTRY_EVENTS_MAX, Version};
use crate::varint::Reader;

const WHAT: &str = "a log entry";

/// An entry whose header is verified and whose events are not yet read.
#[derive(Clone, Debug)]
pub struct EntryReader {
    bytes: Bytes,
    timestamp: Timestamp,
    sequence: u64,
    metadata: Vec<Metadata>,
    step: CommitStep,
    count: usize,
    offsets_at: usize,
    records_at: usize,
}

impl EntryReader {
    /// Reads and verifies the header of an entry.
    pub fn new(bytes: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(WHAT, &bytes);
        if bytes.len() > ENTRY_BYTES_MAX + STEP_BYTES_MAX {
            return Err(reader.error(format!("size of {} bytes exceeds the limit", bytes.len())));
        }
        let version = reader.byte()?;
        if version != FORMAT_VERSION {
            return Err(reader.error(format!("unknown format version {version}")));
        }

        let kind = reader.byte()?;
        let timestamp = Timestamp(u64::from_be_bytes(reader.array()?));
        let sequence = u64::from_be_bytes(reader.array()?);
        let count = fixed(&mut reader)?;
        let metadata_bytes = fixed(&mut reader)?;
        let record_bytes = fixed(&mut reader)?;
        let table = reader.take(metadata_bytes)?;
        let (step, step_bytes) = CommitStep::decode(kind, &bytes[HEADER_BYTES + metadata_bytes..])?;
        reader.take(step_bytes)?;

        let checksum_at = HEADER_BYTES + metadata_bytes + step_bytes;
        if crc32c::crc32c(&bytes[..checksum_at]) != u32::from_be_bytes(reader.array()?) {
            return Err(reader.error("header checksum mismatch"));
        }

        let metadata = read_metadata(table)?;
        let offsets_at = checksum_at + CHECKSUM_BYTES;
        let records_at = offsets_at + count * OFFSET_BYTES;
        if count > ENTRY_EVENTS_MAX || records_at + record_bytes != bytes.len() {
            return Err(reader.error("length does not match the header"));
        }
        Ok(Self { bytes, timestamp, sequence, metadata, step, count, offsets_at, records_at })
    }

    /// Returns the timestamp of the entry's events.
    pub fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    /// Returns the number of earlier entries with events in the shard.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the entry's role in two-phase commit.
    pub fn step(&self) -> &CommitStep {
        &self.step
    }

    /// Returns the metadata table.
    pub fn metadata(&self) -> &[Metadata] {
        &self.metadata
    }

    /// Consumes the reader and returns the metadata table.
    pub fn into_metadata(self) -> Vec<Metadata> {
        self.metadata
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Returns whether the entry has no events.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Reads and verifies one event without decoding the others.
    pub fn event(&self, ordinal: usize) -> Result<StoredEvent<'_>, DecodeError> {
        if ordinal >= self.count {
            return Err(error(format!(
                "the entry has {} events, so event {ordinal} does not exist",
                self.count
            )));
        }
        let (place, _) = self.record(ordinal, self.offset(ordinal), &mut None, true)?;
        Ok(place.stored(&self.bytes))
    }

    /// Reads and verifies all events.
    pub fn events(&self) -> Result<StoredEvents, DecodeError> {
        self.read_events(true)
    }

    /// Reads all events without checking their checksums. The caller must have verified the entry's bytes as a whole.
    pub fn events_of_verified(&self) -> Result<StoredEvents, DecodeError> {
        self.read_events(false)
    }

    fn read_events(&self, verifies: bool) -> Result<StoredEvents, DecodeError> {
        // The entry holds an offset for each event, so its size bounds this allocation.
        let mut places = Vec::with_capacity(self.count);
        let mut expected = 0;
        let mut holder = None;
        for ordinal in 0..self.count {
            if self.offset(ordinal) != expected {
                return Err(error(format!("event {ordinal} has an invalid offset")));
            }
            let (place, length) = self.record(ordinal, expected, &mut holder, verifies)?;
            places.push(place);
            expected += length;
        }
        if self.records_at + expected != self.bytes.len() {
            return Err(error("trailing bytes after the last event"));
        }
        Ok(StoredEvents::new(self.bytes.clone(), places))
    }

    fn offset(&self, ordinal: usize) -> usize {
        let mut table = Reader::new(WHAT, &self.bytes[self.offsets_at + ordinal * OFFSET_BYTES..]);
        fixed(&mut table).expect("the table's length was checked")
    }

    /// Reads the record at `offset` and returns the event and the record's length. `holder` caches the record that
    /// stored the previous event's aggregate id.
    fn record(
        &self,
        ordinal: usize,
        offset: usize,
        holder: &mut Option<IdRecord>,
        verifies: bool,
    ) -> Result<(EventLocation, usize), DecodeError> {
        let records = &self.bytes[self.records_at..];
        let record = records
            .get(offset..)
            .ok_or_else(|| error(format!("event {ordinal} is out of bounds")))?;
        let mut reader = Reader::new(WHAT, record);
        let checksum = u32::from_be_bytes(reader.array()?);

        let distance = reader.unsigned_as()?;
        let at =
            offset.checked_sub(distance).ok_or_else(|| error("aggregate id is out of bounds"))?;
        let aggregate = if at == offset {
            self.read_id(&mut reader, at, record.len())?
        } else if let Some(holder) = holder.filter(|holder| holder.at == at) {
            holder.id
        } else {
            self.id_held_at(at)?
        };
        *holder = Some(IdRecord { at, id: aggregate });

        let version = Version(reader.unsigned()?);
        let kind =
            EventKind { event_type: reader.unsigned_as()?, schema_version: reader.unsigned_as()? };
        let metadata: u16 = reader.unsigned_as()?;
        let payload = reader.bytes()?;
        let length = record.len() - reader.remaining();
        let payload =
            ByteRange::new(self.records_at + offset + length - payload.len(), payload.len());

        let number = u32::try_from(ordinal).expect("the ordinal is below ENTRY_EVENTS_MAX");
        if verifies
            && record_checksum(number, aggregate.of(&self.bytes), &record[CHECKSUM_BYTES..length])
                != checksum
        {
            return Err(error(format!("checksum mismatch in event {ordinal}")));
        }
        if usize::from(metadata) >= self.metadata.len() || version == Version::default() {
            return Err(error(format!("event {ordinal} is malformed")));
        }
        Ok((EventLocation { version, aggregate, payload, kind, metadata }, length))
    }

    /// Returns the location of the aggregate id stored in the record at `offset`.
    fn id_held_at(&self, offset: usize) -> Result<ByteRange, DecodeError> {
        let record = &self.bytes[self.records_at + offset..];
        let mut reader = Reader::new(WHAT, record);
        reader.take(CHECKSUM_BYTES)?;
        if reader.byte()? != 0 {
            return Err(error("aggregate id has an invalid offset"));
        }
        self.read_id(&mut reader, offset, record.len())
    }

    /// Reads an aggregate id from `reader` and returns its location. `reader` was created over the `bytes` bytes that
    /// start at the record at `offset`.
    fn read_id(
        &self,
        reader: &mut Reader<'_>,
        offset: usize,
        bytes: usize,
    ) -> Result<ByteRange, DecodeError> {
        let id = reader.bytes()?;
        if id.len() > AGGREGATE_ID_BYTES_MAX {
            return Err(error("aggregate id is too long"));
        }
        let end = self.records_at + offset + bytes - reader.remaining();
        Ok(ByteRange::new(end - id.len(), id.len()))
    }
}

/// The offset of a record that stores an aggregate id, and the location of that id.
#[derive(Clone, Copy, Debug)]
struct IdRecord {
    at: usize,
    id: ByteRange,
}

fn read_metadata(table: &[u8]) -> Result<Vec<Metadata>, DecodeError> {
    let mut reader = Reader::new("the metadata of a log entry", table);
    let count: u16 = reader.unsigned_as()?;
    let mut metadata = Vec::new();
    for _ in 0..count {
        let flags = reader.byte()?;
        if flags & !(CORRELATION | TRANSACTION | NOTE | UNDOES | IDEMPOTENCY_KEY) != 0 {
            return Err(reader.error(format!("unknown flags {flags:#04x}")));
        }

        metadata.push(Metadata {
            user: reader.text()?.to_owned(),
            application: reader.text()?.to_owned(),
            correlation: read_text_if(flags & CORRELATION != 0, &mut reader)?,
            transaction: if flags & TRANSACTION != 0 {
                Some(Uuid::from_bytes(reader.array()?))
            } else {
                None
            },
            note: read_text_if(flags & NOTE != 0, &mut reader)?,
            undoes: if flags & UNDOES != 0 { read_undoes(&mut reader)? } else { Box::default() },
            idempotency_key: read_text_if(flags & IDEMPOTENCY_KEY != 0, &mut reader)?,
        });
    }

    reader.finish()?;
    Ok(metadata)
}

fn read_text_if(present: bool, reader: &mut Reader<'_>) -> Result<Option<String>, DecodeError> {
    Ok(if present { Some(reader.text()?.to_owned()) } else { None })
}

fn read_undoes(reader: &mut Reader<'_>) -> Result<Box<[Uuid]>, DecodeError> {
    let count: u16 = reader.unsigned_as()?;
    (0..count).map(|_| reader.array().map(Uuid::from_bytes)).collect()
}

fn fixed(reader: &mut Reader<'_>) -> Result<usize, DecodeError> {
    Ok(usize::try_from(u32::from_be_bytes(reader.array()?)).expect("the value fits a usize"))
}

fn error(reason: impl Into<String>) -> DecodeError {
    DecodeError { what: WHAT, reason: reason.into() }
}
