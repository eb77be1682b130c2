//! The binary encoding of values sent between nodes.
//!
//! Both sides use the same protocol version, so fields need no tags. Decoding treats its input as untrusted: any bytes
//! yield a value or an error, and memory usage is proportional to the input's length.

use std::time::Duration;

use bytes::Bytes;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::entry::{Attempt, EntryCounts, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId, Version};
use rotabase_engine::varint::{Reader, write_bytes, write_signed, write_unsigned};
use uuid::Uuid;

use crate::replica::type_config::{NodeAddress, NodeId, ReplicaId};
use crate::request::{Decided, Outcome};
use crate::transactions::orders::{
    CommitDecision, DecisionResponse, IfUndecided, PartDecided, PartOutcome, PartReceipt,
};
use crate::transactions::reservation::WriteId;

type Read<T> = Result<T, DecodeError>;

/// A value that can be encoded for sending between nodes.
pub(crate) trait Codec: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn get(from: &mut Reader<'_>) -> Read<Self>;
}

/// Encodes a value.
pub(crate) fn pack<T: Codec>(value: &T) -> Bytes {
    let mut out = Vec::new();
    value.put(&mut out);
    Bytes::from(out)
}

/// Decodes a value, and rejects trailing bytes.
pub(crate) fn unpack<T: Codec>(bytes: &[u8]) -> Read<T> {
    let mut from = Reader::new("a message", bytes);
    let value = T::get(&mut from)?;
    from.finish()?;
    Ok(value)
}

macro_rules! encoded_as_number {
    ($($type:ty),*) => {$(
        impl Codec for $type {
            fn put(&self, out: &mut Vec<u8>) {
                write_unsigned(u64::try_from(*self).expect("the value has at most 64 bits"), out);
            }
            fn get(from: &mut Reader<'_>) -> Read<Self> {
                from.unsigned_as()
            }
        }
    )*};
}

encoded_as_number!(u16, u32, u64, usize);

/// Implements `Codec` for structs by encoding their fields in order.
macro_rules! encoded_by_fields {
    ($($type:ident { $($field:ident),* })*) => {$(
        impl Codec for $type {
            fn put(&self, out: &mut Vec<u8>) {
                $(self.$field.put(out);)*
            }
            fn get(from: &mut Reader<'_>) -> Read<Self> {
                Ok(Self { $($field: Codec::get(from)?),* })
            }
        }
    )*};
}

macro_rules! encoded_as_inner {
    ($($type:ident),*) => {$(
        impl Codec for $type {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn get(from: &mut Reader<'_>) -> Read<Self> {
                Codec::get(from).map(Self)
            }
        }
    )*};
}

encoded_as_inner!(ShardId, Version, NodeId, ReplicaId, Attempt, EntryCounts, WriteId);

/// The exclusive limit for decoded timestamps and positions. No node produces larger values, and arithmetic on them
/// could overflow.
const NUMBER_END: u64 = 1 << 62;

macro_rules! encoded_below_the_end {
    ($($type:ident up to $end:expr;)*) => {$(
        impl Codec for $type {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn get(from: &mut Reader<'_>) -> Read<Self> {
                match u64::get(from)? {
                    number if number < $end => Ok(Self(number)),
                    number => Err(from.error(format!("{number} is out of range"))),
                }
            }
        }
    )*};
}

encoded_below_the_end! {
    Timestamp up to NUMBER_END;
    LogIndex up to NUMBER_END >> rotabase_engine::position::ORDINAL_BITS;
}

encoded_by_fields! {
    NodeAddress { id, address }
    CommitDecision { commit, timestamp, parts }
    PartReceipt { position, timestamp }
    PartDecided { versions, emitted, bytes, entries, prepared }
    Decided { versions, emitted }
}

/// A receipt, three flags and a leader. Releases up to 0.1.3 can set several flags, of which the least certain one counts.
impl Codec for PartOutcome {
    fn put(&self, out: &mut Vec<u8>) {
        let leader = if let Self::Refused(leader) = self { leader.clone() } else { None };

        self.receipt().unwrap_or_default().put(out);
        matches!(self, Self::Logged(_)).put(out);
        matches!(self, Self::Refused(_)).put(out);
        leader.put(out);
        matches!(self, Self::Unknown).put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let receipt = PartReceipt::get(from)?;
        let is_logged = bool::get(from)?;
        let is_refused = bool::get(from)?;
        let leader = Codec::get(from)?;
        let is_unknown = bool::get(from)?;

        Ok(match (is_unknown, is_refused, is_logged) {
            (true, _, _) => Self::Unknown,
            (false, true, _) => Self::Refused(leader),
            (false, false, true) => Self::Logged(receipt),
            (false, false, false) => Self::Confirmed(receipt),
        })
    }
}

/// Omits `stored_key`, which only the coordinator of a write sets.
impl Codec for Outcome {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { versions, emitted, positions, timestamp, transaction, stored_key: _ } = self;
        versions.put(out);
        emitted.put(out);
        positions.put(out);
        timestamp.put(out);
        transaction.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(Self {
            versions: Codec::get(from)?,
            emitted: Codec::get(from)?,
            positions: Codec::get(from)?,
            timestamp: Codec::get(from)?,
            transaction: Codec::get(from)?,
            stored_key: false,
        })
    }
}

/// Flags for the optional metadata fields. With only `CORRELATION`, the byte equals the boolean that protocol
/// versions up to 4 wrote for the correlation.
const CORRELATION: u8 = 1;
const NOTE: u8 = 2;
const UNDOES: u8 = 4;
const IDEMPOTENCY_KEY: u8 = 8;

impl Codec for Metadata {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { user, application, correlation, transaction, note, undoes, idempotency_key } =
            self;
        user.put(out);
        application.put(out);
        let flag = |flag, is_there| if is_there { flag } else { 0 };
        out.push(
            flag(CORRELATION, correlation.is_some())
                | flag(NOTE, note.is_some())
                | flag(UNDOES, !undoes.is_empty())
                | flag(IDEMPOTENCY_KEY, idempotency_key.is_some()),
        );
        correlation.iter().chain(note).chain(idempotency_key).for_each(|text| text.put(out));
        if !undoes.is_empty() {
            undoes.to_vec().put(out);
        }
        transaction.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let user = String::get(from)?;
        let application = String::get(from)?;
        let flags = from.byte()?;
        if flags & !(CORRELATION | NOTE | UNDOES | IDEMPOTENCY_KEY) != 0 {
            return Err(from.error(format!("invalid metadata flags {flags}")));
        }
        let mut text = |flag| (flags & flag != 0).then(|| String::get(from)).transpose();
        let correlation = text(CORRELATION)?;
        let note = text(NOTE)?;
        let idempotency_key = text(IDEMPOTENCY_KEY)?;
        let undoes = if flags & UNDOES != 0 { Vec::get(from)? } else { Vec::new() };
        let undoes = undoes.into();
        let transaction = Codec::get(from)?;
        Ok(Self { user, application, correlation, transaction, note, undoes, idempotency_key })
    }
}

impl Codec for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        match from.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            flag => Err(from.error(format!("invalid flag {flag}"))),
        }
    }
}

impl Codec for u128 {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_be_bytes());
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        from.array().map(Self::from_be_bytes)
    }
}

impl Codec for Uuid {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_bytes());
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        from.array().map(Self::from_bytes)
    }
}

impl Codec for String {
    fn put(&self, out: &mut Vec<u8>) {
        write_bytes(self.as_bytes(), out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        from.text().map(str::to_owned)
    }
}

impl Codec for Duration {
    fn put(&self, out: &mut Vec<u8>) {
        u64::try_from(self.as_millis()).unwrap_or(u64::MAX).put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        u64::get(from).map(Self::from_millis)
    }
}

impl Codec for Position {
    fn put(&self, out: &mut Vec<u8>) {
        write_signed(self.to_i64(), out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let value = from.signed()?;
        Self::from_i64(value).ok_or_else(|| from.error(format!("invalid position {value}")))
    }
}

impl Codec for Positions {
    fn put(&self, out: &mut Vec<u8>) {
        self.iter().collect::<Vec<_>>().put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let mut positions = Self::default();
        for (shard, position) in Vec::<(ShardId, Position)>::get(from)? {
            positions.advance(shard, position);
        }
        Ok(positions)
    }
}

impl<T: Codec> Codec for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        if bool::get(from)? { T::get(from).map(Some) } else { Ok(None) }
    }
}

impl<T: Codec> Codec for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.len().put(out);
        for value in self {
            value.put(out);
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        // Do not preallocate from the untrusted count. Each value consumes at least one byte, which bounds the loop.
        let mut values = Self::new();
        for _ in 0..usize::get(from)? {
            values.push(T::get(from)?);
        }
        Ok(values)
    }
}

impl<A: Codec, B: Codec> Codec for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok((A::get(from)?, B::get(from)?))
    }
}

impl<T: Codec, E: Codec> Codec for Result<T, E> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_ok().put(out);
        match self {
            Ok(value) => value.put(out),
            Err(error) => error.put(out),
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(if bool::get(from)? { Ok(T::get(from)?) } else { Err(E::get(from)?) })
    }
}

impl Codec for () {
    fn put(&self, _out: &mut Vec<u8>) {}

    fn get(_from: &mut Reader<'_>) -> Read<Self> {
        Ok(())
    }
}

impl Codec for IfUndecided {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Abort => false.put(out),
            Self::Commit { write, after, parts, own_part } => {
                true.put(out);
                write.put(out);
                after.put(out);
                parts.put(out);
                own_part.put(out);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        if !bool::get(from)? {
            return Ok(Self::Abort);
        }
        Ok(Self::Commit {
            write: Codec::get(from)?,
            after: Codec::get(from)?,
            parts: Codec::get(from)?,
            own_part: Codec::get(from)?,
        })
    }
}

impl Codec for DecisionResponse {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Decided { decision, position } => {
                out.push(0);
                decision.put(out);
                position.put(out);
            }
            Self::Refused(leader) => {
                out.push(1);
                leader.put(out);
            }
            Self::Unknown => out.push(2),
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        match from.byte()? {
            0 => Ok(Self::Decided { decision: Codec::get(from)?, position: Codec::get(from)? }),
            1 => Ok(Self::Refused(Codec::get(from)?)),
            2 => Ok(Self::Unknown),
            kind => Err(from.error(format!("unknown decision response type {kind}"))),
        }
    }
}
