//! The encoding of messages between nodes: serde's derives, written by postcard.
//!
//! The bytes follow the order of the fields and variants, and carry no names. A change to a type that a message contains
//! therefore needs a new [protocol version](crate::net::handshake::PROTOCOL_VERSION). Stored bytes use [`crate::codec`].
//!
//! Input is untrusted. Any bytes yield a value or an error, and postcard reserves space for at most one element per
//! remaining byte. The types check the numbers on which arithmetic could overflow.

pub(crate) mod domain;
pub(crate) mod mirror;

use bytes::Bytes;
use rotabase_engine::domain::DecodeError;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Encodes a message.
pub(crate) fn encode<T: Serialize>(message: &T) -> Bytes {
    postcard::to_vec(message).expect("every sequence of a message has a known length").into()
}

/// Decodes a message, and rejects trailing bytes.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let reason = match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => return Ok(message),
        Ok((_, rest)) => format!("{} trailing bytes", rest.len()),
        Err(error) => error.to_string(),
    };
    Err(DecodeError { what: "a message", reason })
}

/// Encodes a duration in milliseconds, which can be added to any `Instant`. Use it with `#[serde(with)]`.
pub(crate) mod milliseconds {
    use std::time::Duration;

    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(duration: &Duration, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(from: F) -> Result<Duration, F::Error> {
        u64::deserialize(from).map(Duration::from_millis)
    }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::log::Leader;
    use rotabase_engine::position::{LogIndex, Position, Positions, SHARDS_MAX};

    use super::*;

    #[test]
    fn numbers_that_could_overflow_are_rejected() {
        assert!(decode::<Timestamp>(&encode(&((1_u64 << 62) - 1))).is_ok());
        assert!(decode::<Timestamp>(&encode(&(1_u64 << 62))).is_err());
        assert!(decode::<LogIndex>(&encode(&(1_u64 << 42))).is_err());
        assert!(decode::<Position>(&encode(&(1_u64 << 63))).is_err());
        assert!(decode::<Leader>(&encode(&(1_u64 << 62, 1_u64))).is_err());
        assert!(decode::<Positions>(&encode(&Positions::start(SHARDS_MAX))).is_ok());
        assert!(decode::<Positions>(&encode(&Positions::start(SHARDS_MAX + 1))).is_err());
    }

    #[test]
    fn length_beyond_the_input_is_an_error() {
        let length = encode(&(u64::MAX >> 1));
        assert!(decode::<Vec<Positions>>(&length).is_err());
        assert!(decode::<String>(&length).is_err());
        assert!(decode::<Bytes>(&length).is_err());
    }

    #[test]
    fn trailing_bytes_are_an_error() {
        assert!(decode::<u8>(&[1, 2]).is_err());
    }
}
