//! An entry's role in two-phase commit. The events of most entries take effect when the entry is committed.
//! A transaction that spans several entries logs prepares, one decision, and outcomes instead.
//!
//! ```text
//! participant   … prepare ………………………… outcome …      events take effect at a commit outcome
//! deciding      …………………… decision …                   its own events take effect at the decision
//! ```
//!
//! A transaction is committed if and only if the log of its deciding shard holds a commit decision. A prepare
//! stores its events, and the outcome in the same log only refers to it, so each event is written once.
//! An event's position is that of the entry with which it takes effect: the outcome or the decision.
//!
//! ```text
//! length u32, then:
//! attempt          16 bytes
//! prepare          deciding shard
//! decision         1 if it commits, parts
//! outcome          1 if it commits, index of the prepare, parts
//! parts            a count, and for each: shard, entries; numbers are varints
//! ```

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::domain::DecodeError;
use crate::env::Timestamp;
use crate::position::{LogIndex, SHARDS_MAX, ShardId};
use crate::varint::{Reader, write_count, write_unsigned};

/// The maximum size of an encoded step.
pub const STEP_BYTES_MAX: usize = 16 << 10;

const PART_BYTES_MAX: usize = 3 + 5;
const FIXED_BYTES_MAX: usize = 4 + 16 + 1 + 10 + 3;

/// [`SHARDS_MAX`] as a `usize`, for the assertion below.
const PARTS_MAX: usize = 1024;

const _: () = assert!(SHARDS_MAX == 1024, "PARTS_MAX is SHARDS_MAX");
const _: () = assert!(
    FIXED_BYTES_MAX + PARTS_MAX * PART_BYTES_MAX <= STEP_BYTES_MAX,
    "every step can be encoded"
);

pub(super) const KIND_EVENTS: u8 = 0;
const KIND_PREPARE: u8 = 1;
const KIND_DECISION: u8 = 2;
const KIND_OUTCOME: u8 = 3;

/// The id of one attempt at a two-phase commit. It is never reused, even after an abort: it combines the node's id with
/// a timestamp that is unique on that node and later than all timestamps in its logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt(pub Uuid);

impl Attempt {
    /// Creates an attempt id from a node id and a timestamp that is unique on that node.
    pub fn new(timestamp: Timestamp, node_id: u64) -> Self {
        Self(Uuid::from_u64_pair(timestamp.0, node_id))
    }

    /// Returns the attempt id with the same node and another timestamp.
    #[must_use]
    pub fn at(self, timestamp: Timestamp) -> Self {
        Self::new(timestamp, self.0.as_u64_pair().1)
    }

    /// Returns the time at which the attempt began.
    pub fn timestamp(self) -> Timestamp {
        Timestamp(self.0.as_u64_pair().0)
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// For each shard, the number of entries with which a transaction's events take effect. A reader that has applied all
/// of these entries has seen the whole transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryCounts(pub Vec<(ShardId, u32)>);

impl EntryCounts {
    /// Returns the number of entries in `shard`.
    pub fn of(&self, shard: ShardId) -> u32 {
        self.0.iter().find(|(of, _)| *of == shard).map_or(0, |(_, entries)| *entries)
    }

    /// Returns the number of entries in all shards.
    pub fn entries(&self) -> u64 {
        self.0.iter().map(|(_, entries)| u64::from(*entries)).sum()
    }
}

/// An entry's role in two-phase commit, which determines when its events take effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CommitStep {
    /// An ordinary batch of one shard. Its events take effect as soon as the entry is committed.
    #[default]
    Events,
    /// Stores decided events and reserves their aggregates until an outcome commits or aborts them.
    Prepare {
        /// The id of the commit attempt.
        attempt: Attempt,
        /// The shard whose log holds the decision.
        deciding: ShardId,
    },
    /// Commits or aborts the transaction for good. On commit, this entry's own events take effect.
    Decision {
        /// The id of the commit attempt.
        attempt: Attempt,
        /// Whether the transaction commits.
        commit: bool,
        /// The transaction's number of entries per shard. Empty on abort.
        parts: EntryCounts,
    },
    /// Commits or aborts the events of an earlier prepare, according to the decision.
    Outcome {
        /// The id of the commit attempt.
        attempt: Attempt,
        /// Whether the transaction committed.
        commit: bool,
        /// The index of the prepare in the same log.
        prepared: LogIndex,
        /// The transaction's number of entries per shard. Empty on abort.
        parts: EntryCounts,
    },
}

impl CommitStep {
    /// Returns the attempt id, or `None` if the entry is not part of a two-phase commit.
    pub fn attempt(&self) -> Option<Attempt> {
        match self {
            Self::Events => None,
            Self::Prepare { attempt, .. }
            | Self::Decision { attempt, .. }
            | Self::Outcome { attempt, .. } => Some(*attempt),
        }
    }

    /// Returns whether the events that the entry stores or refers to take effect with it.
    pub fn takes_effect(&self) -> bool {
        match self {
            Self::Events => true,
            Self::Prepare { .. } => false,
            Self::Decision { commit, .. } | Self::Outcome { commit, .. } => *commit,
        }
    }

    /// Returns the attempt id and the entry counts if this is a decision or an outcome that commits.
    pub fn committed(&self) -> Option<(Attempt, &EntryCounts)> {
        match self {
            Self::Decision { attempt, commit: true, parts }
            | Self::Outcome { attempt, commit: true, parts, .. } => Some((*attempt, parts)),
            _ => None,
        }
    }

    pub(super) fn kind(&self) -> u8 {
        match self {
            Self::Events => KIND_EVENTS,
            Self::Prepare { .. } => KIND_PREPARE,
            Self::Decision { .. } => KIND_DECISION,
            Self::Outcome { .. } => KIND_OUTCOME,
        }
    }

    /// Appends the step's fields, but not its kind. Appends nothing for [`CommitStep::Events`].
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let Some(attempt) = self.attempt() else { return };
        let start = out.len();
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(attempt.0.as_bytes());
        match self {
            Self::Events => {}
            Self::Prepare { deciding, .. } => write_unsigned(u64::from(deciding.0), out),
            Self::Decision { commit, parts, .. } => {
                out.push(u8::from(*commit));
                encode_parts(parts, out);
            }
            Self::Outcome { commit, prepared, parts, .. } => {
                out.push(u8::from(*commit));
                write_unsigned(prepared.0, out);
                encode_parts(parts, out);
            }
        }
        let length =
            u32::try_from(out.len() - start - 4).expect("the length is at most STEP_BYTES_MAX");
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }

    /// Decodes the output of [`CommitStep::encode`] for `kind`. Also returns the number of bytes read.
    pub(super) fn decode(kind: u8, bytes: &[u8]) -> Result<(Self, usize), DecodeError> {
        if kind == KIND_EVENTS {
            return Ok((Self::Events, 0));
        }
        if kind > KIND_OUTCOME {
            return Err(Reader::new("a log entry", bytes).error(format!("unknown kind {kind}")));
        }
        let mut outer = Reader::new("a transaction step", bytes);
        let length =
            usize::try_from(u32::from_be_bytes(outer.array()?)).expect("the value fits a usize");
        let mut reader = Reader::new("a transaction step", outer.take(length)?);
        let attempt = Attempt(Uuid::from_bytes(reader.array()?));
        let step = match kind {
            KIND_PREPARE => Self::Prepare { attempt, deciding: ShardId(reader.unsigned_as()?) },
            KIND_DECISION => Self::Decision {
                attempt,
                commit: read_flag(&mut reader)?,
                parts: read_parts(&mut reader)?,
            },
            _ => Self::Outcome {
                attempt,
                commit: read_flag(&mut reader)?,
                prepared: LogIndex(reader.unsigned()?),
                parts: read_parts(&mut reader)?,
            },
        };
        reader.finish()?;
        Ok((step, 4 + length))
    }
}

fn encode_parts(parts: &EntryCounts, out: &mut Vec<u8>) {
    write_count(parts.0.len(), out);
    for (shard, entries) in &parts.0 {
        write_unsigned(u64::from(shard.0), out);
        write_unsigned(u64::from(*entries), out);
    }
}

fn read_flag(reader: &mut Reader<'_>) -> Result<bool, DecodeError> {
    match reader.byte()? {
        0 => Ok(false),
        1 => Ok(true),
        other => Err(reader.error(format!("invalid boolean {other}"))),
    }
}

fn read_parts(reader: &mut Reader<'_>) -> Result<EntryCounts, DecodeError> {
    let count: u16 = reader.unsigned_as()?;
    if count > SHARDS_MAX {
        return Err(reader.error(format!("too many parts: {count}")));
    }
    let mut parts = Vec::new();
    for _ in 0..count {
        parts.push((ShardId(reader.unsigned_as()?), reader.unsigned_as()?));
    }
    Ok(EntryCounts(parts))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn steps() -> impl Strategy<Value = CommitStep> {
        let attempt = any::<u128>().prop_map(|id| Attempt(Uuid::from_u128(id)));
        let part = (0..SHARDS_MAX, any::<u32>()).prop_map(|(shard, n)| (ShardId(shard), n));
        let parts = proptest::collection::vec(part, 0..40).prop_map(EntryCounts);
        prop_oneof![
            (attempt.clone(), 0..SHARDS_MAX)
                .prop_map(|(attempt, of)| CommitStep::Prepare { attempt, deciding: ShardId(of) }),
            (attempt.clone(), any::<bool>(), parts.clone()).prop_map(|(attempt, commit, parts)| {
                CommitStep::Decision { attempt, commit, parts }
            }),
            (attempt, any::<bool>(), any::<u64>(), parts).prop_map(
                |(attempt, commit, prepared, parts)| CommitStep::Outcome {
                    attempt,
                    commit,
                    prepared: LogIndex(prepared),
                    parts
                }
            ),
        ]
    }

    proptest! {
        #[test]
        fn step_round_trips(step in steps()) {
            let mut bytes = Vec::new();
            step.encode(&mut bytes);
            bytes.push(7);
            prop_assert_eq!(CommitStep::decode(step.kind(), &bytes), Ok((step, bytes.len() - 1)));
        }

        #[test]
        fn decoding_arbitrary_bytes_does_not_panic(kind: u8, bytes: Vec<u8>) {
            let _ = CommitStep::decode(kind, &bytes);
        }
    }
}
