//! Rewrites the timestamp, sequence and attempt id of an encoded entry, for use when a log is rewritten. The events are
//! unchanged.

use bytes::Bytes;

use super::{Attempt, CHECKSUM_BYTES, EntryReader, HEADER_BYTES};
use crate::domain::DecodeError;
use crate::env::Timestamp;

/// Byte offsets of the header fields.
const TIMESTAMP_AT: usize = 2;
const SEQUENCE_AT: usize = TIMESTAMP_AT + 8;
const METADATA_BYTES_AT: usize = SEQUENCE_AT + 8 + 4;

/// Returns a copy of the entry with a new timestamp and sequence. If the entry is a two-phase commit step, `attempt`
/// maps its attempt id to the new one.
pub fn restamp(
    entry: &Bytes,
    timestamp: Timestamp,
    sequence: u64,
    attempt: impl FnOnce(Attempt) -> Attempt,
) -> Result<Bytes, DecodeError> {
    let before = EntryReader::new(entry.clone())?;
    let mut out = entry.to_vec();
    out[TIMESTAMP_AT..SEQUENCE_AT].copy_from_slice(&timestamp.0.to_be_bytes());
    out[SEQUENCE_AT..SEQUENCE_AT + 8].copy_from_slice(&sequence.to_be_bytes());
    let field =
        out[METADATA_BYTES_AT..METADATA_BYTES_AT + 4].try_into().expect("the slice has four bytes");
    let mut end =
        HEADER_BYTES + usize::try_from(u32::from_be_bytes(field)).expect("the value fits a usize");
    if let Some(old) = before.step().attempt() {
        let length = out[end..end + 4].try_into().expect("the slice has four bytes");
        out[end + 4..end + 20].copy_from_slice(attempt(old).0.as_bytes());
        end += 4 + usize::try_from(u32::from_be_bytes(length)).expect("the value fits a usize");
    }
    let checksum = crc32c::crc32c(&out[..end]);
    out[end..end + CHECKSUM_BYTES].copy_from_slice(&checksum.to_be_bytes());
    Ok(Bytes::from(out))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::EventKind;
    use crate::entry::{CommitStep, Entry, EntryBuilder, EntryCounts, Metadata};
    use crate::position::{ShardId, Version};

    #[test]
    fn restamp_changes_only_timestamp_sequence_and_attempt() {
        let (then, now) = (Timestamp(90), Timestamp(7));
        let attempt = Attempt::new(Timestamp(80), 3);
        let parts = EntryCounts(vec![(ShardId(1), 2)]);
        for step in [
            CommitStep::Events,
            CommitStep::Decision { attempt, commit: true, parts: parts.clone() },
        ] {
            let mut builder = EntryBuilder::new();
            let metadata = builder.metadata(&Metadata::default()).unwrap();
            let kind = EventKind { event_type: 1, schema_version: 1 };
            builder.push(b"aggregate", Version(1), kind, b"payload", metadata).unwrap();
            let bytes = builder.finish_step(then, 5, &step);
            let earlier = |it: Attempt| Attempt::new(Timestamp(it.timestamp().0 - 75), 3);
            let changed = restamp(&bytes, now, 4, earlier).unwrap();
            let expected_step = match step {
                CommitStep::Decision { commit, parts, .. } => {
                    CommitStep::Decision { attempt: Attempt::new(Timestamp(5), 3), commit, parts }
                }
                step => step,
            };
            let entry = Entry::decode(bytes).unwrap();
            let expected =
                Entry { timestamp: now, decided: now, sequence: 4, step: expected_step, ..entry };
            let changed = Entry::decode(changed).unwrap();
            assert_eq!(changed.encode().unwrap(), expected.encode().unwrap());
            assert_eq!((changed.timestamp, changed.step), (expected.timestamp, expected.step));
        }
    }
}
