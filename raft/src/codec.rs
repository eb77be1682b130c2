//! The encoding of the bytes that never change: stored records, the system shard's events and commands, and the
//! handshake. Other messages use [`crate::encoding`].
//!
//! Fields are concatenated without tags. Any bytes yield a value or an error.

use bytes::Bytes;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::varint::{Reader, write_bytes, write_signed, write_unsigned};
use uuid::Uuid;

use crate::replica::type_config::NodeId;

type Read<T> = Result<T, DecodeError>;

/// A value with a permanent encoding.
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
    let mut from = Reader::new("a record", bytes);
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

encoded_as_inner!(ShardId, LogIndex, NodeId);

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
        Vec::<(ShardId, Position)>::get(from).map(Self::from_iter)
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
