//! The framing of messages on a connection between nodes.
//!
//! ```text
//! frame     length u32 . body . CRC-32C u32 over the body       numbers are big-endian
//! body      messages, one after the other
//! message   length, kind u8, id, payload                        lengths and ids are varints
//! ```
//!
//! A frame carries the messages of all shards that were queued for a peer when the writer woke up, until it reaches
//! [`FRAME_BYTES_FULL`]. An oversized frame, a wrong checksum or a malformed message closes the connection.

use std::io;

use bytes::Bytes;
use rotabase_engine::record::{CHECKSUM_BYTES, seal, unseal};
use rotabase_engine::varint::{Reader, write_unsigned};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The maximum size of a message's payload, such as a batch of log entries or a piece of a statement.
pub const PAYLOAD_BYTES_MAX: usize = 32 << 20;

/// The maximum size of a frame.
pub const FRAME_BYTES_MAX: usize = PAYLOAD_BYTES_MAX + (1 << 20);

/// The frame size at which further messages go into the next frame.
pub const FRAME_BYTES_FULL: usize = 512 << 10;

/// The size of a connection's read buffer, with which a small frame needs one system call.
pub(super) const READ_BUFFER_BYTES: usize = 16 << 10;

const LENGTH_BYTES: usize = 4;

const NO_CREDENTIALS: &str = "the other side requires a cluster key or a certificate: pass the \
    cluster's key with --cluster-key, or set peer_certificate, peer_key and peer_ca";

/// The message kinds. Their numbers are part of the protocol.
pub(super) mod kind {
    pub(crate) const APPEND: u8 = 1;
    pub(crate) const VOTE: u8 = 2;
    pub(crate) const PRE_VOTE: u8 = 3;
    pub(crate) const TRANSFER: u8 = 4;
    pub(crate) const STREAM_APPEND: u8 = 5;
    pub(crate) const STREAM_END: u8 = 6;
    pub(crate) const CALL: u8 = 7;
    pub(crate) const PING: u8 = 8;
    pub(crate) const RESPONSE: u8 = 16;
    pub(crate) const FAILED: u8 = 17;
    pub(crate) const STREAM_RESPONSE: u8 = 18;
    pub(crate) const STREAM_ENDED: u8 = 19;
    pub(crate) const PONG: u8 = 20;
}

/// A decoded message, which borrows its payload from the frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReceivedMessage<'a> {
    pub(super) kind: u8,
    pub(super) id: u64,
    pub(super) payload: &'a [u8],
}

/// Starts a frame, with a placeholder for its length.
pub(super) fn begin() -> Vec<u8> {
    vec![0; LENGTH_BYTES]
}

/// Appends a message to a frame.
pub(super) fn put(frame: &mut Vec<u8>, kind: u8, id: u64, payload: &[u8]) {
    let mut head = vec![kind];
    write_unsigned(id, &mut head);
    let length = u64::try_from(head.len() + payload.len()).expect("a length fits 64 bits");
    write_unsigned(length, frame);
    frame.extend_from_slice(&head);
    frame.extend_from_slice(payload);
}

/// Completes a frame by writing its length and appending its checksum.
pub(super) fn end(mut frame: Vec<u8>) -> Vec<u8> {
    let body = frame.split_off(LENGTH_BYTES);
    let mut sealed = body;
    seal(&[], &mut sealed);
    let length = u32::try_from(sealed.len()).expect("FRAME_BYTES_MAX fits 32 bits");
    frame.copy_from_slice(&length.to_be_bytes());
    frame.append(&mut sealed);
    frame
}

pub(super) fn malformed(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// Reads the body of the next frame, of at most `bytes_max` bytes.
pub(super) async fn read(
    from: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> io::Result<Bytes> {
    let header = from.read_u32().await?;
    let length = usize::try_from(header).unwrap_or(usize::MAX);
    if !(CHECKSUM_BYTES..=bytes_max).contains(&length) {
        // A TLS record starts with its type, here an alert or a handshake, and the major version 3.
        return Err(match header.to_be_bytes() {
            // A retry cannot help, so the error has the kind of a rejection.
            [0x15 | 0x16, 3, ..] => io::Error::other(NO_CREDENTIALS),
            _ => malformed("frame has an invalid length"),
        });
    }
    // Grow the buffer as bytes arrive, because the length is untrusted.
    let mut sealed = Vec::with_capacity(length.min(FRAME_BYTES_FULL));
    let wanted = u64::try_from(length).expect("the length was read from 32 bits");
    from.take(wanted).read_to_end(&mut sealed).await?;
    if sealed.len() < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let body = unseal(&[], &sealed).ok_or_else(|| malformed("frame has an invalid checksum"))?;
    let length = body.len();
    sealed.truncate(length);
    Ok(Bytes::from(sealed))
}

/// Splits a frame's body into its messages.
pub(super) fn messages(body: &[u8]) -> io::Result<Vec<ReceivedMessage<'_>>> {
    let mut reader = Reader::new("a frame", body);
    let mut messages = Vec::new();
    while reader.remaining() > 0 {
        messages.push(message(&mut reader).map_err(|error| malformed(&error.to_string()))?);
    }
    Ok(messages)
}

fn message<'a>(
    reader: &mut Reader<'a>,
) -> Result<ReceivedMessage<'a>, rotabase_engine::domain::DecodeError> {
    let mut inner = Reader::new("a message", reader.bytes()?);
    let (kind, id) = (inner.byte()?, inner.unsigned()?);
    Ok(ReceivedMessage { kind, id, payload: inner.take(inner.remaining())? })
}

/// Encodes a complete frame with one message.
pub(super) fn single(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = begin();
    put(&mut frame, kind, 0, payload);
    end(frame)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read_now(bytes: &[u8]) -> io::Result<Bytes> {
        let mut from = bytes;
        futures::executor::block_on(read(&mut from, FRAME_BYTES_MAX))
    }

    /// Encodes a frame from tuples of kind, id and payload.
    fn write(messages: &[(u8, u64, Vec<u8>)]) -> Vec<u8> {
        let mut frame = begin();
        for (kind, id, payload) in messages {
            put(&mut frame, *kind, *id, payload);
        }
        end(frame)
    }

    proptest! {
        #[test]
        fn frames_round_trip(messages: Vec<(u8, u64, Vec<u8>)>) {
            let body = read_now(&write(&messages)).unwrap();
            let read: Vec<_> = super::messages(&body)
                .unwrap()
                .into_iter()
                .map(|it| (it.kind, it.id, it.payload.to_vec()))
                .collect();
            prop_assert_eq!(read, messages);
        }

        #[test]
        fn a_frame_with_a_flipped_bit_is_an_error(
            messages: Vec<(u8, u64, Vec<u8>)>, at: prop::sample::Index, bit in 0..8,
        ) {
            let mut frame = write(&messages);
            let at = at.index(frame.len());
            frame[at] ^= 1_u8 << bit;
            prop_assert!(read_now(&frame).is_err());
        }

        #[test]
        fn decoding_arbitrary_bytes_does_not_panic(bytes: Vec<u8>) {
            let _ = super::messages(&bytes);
            let _ = read_now(&bytes);
        }
    }
}
