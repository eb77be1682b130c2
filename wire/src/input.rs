//! The input buffer, which splits the client's bytes into messages without copying.
//!
//! A message is returned as a range of the buffer and is valid until the next read. Callers copy only the data that
//! must outlive it.

use std::ops::Range;

use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::types::text::utf8;

use crate::limits::{BUFFER_BYTES_KEPT, MESSAGE_BYTES_MAX, READ_BYTES, SMALL_MESSAGE_BYTES_MAX};

const HEADER_BYTES: usize = 5;

/// A complete message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// The message type byte.
    pub(crate) letter: u8,
    /// The range of the body in the input buffer.
    pub(crate) body: Range<usize>,
}

/// The next item of input during COPY FROM STDIN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CopyInput {
    /// A chunk of COPY data, which may be only part of a message.
    Data(Range<usize>),
    /// A message other than CopyData.
    Frame(Frame),
}

/// A message that was discarded, because the node has no memory for it.
#[derive(Debug)]
pub(crate) struct Discarded {
    pub(crate) letter: u8,
    pub(crate) error: SqlError,
}

/// A saved read position between two messages.
#[derive(Debug)]
pub(crate) struct Mark(usize);

/// The buffer of bytes received from the client.
#[derive(Debug)]
pub(crate) struct Input {
    bytes: Vec<u8>,
    /// The offset of the first unconsumed byte.
    start: usize,
    /// The remaining bytes of the current CopyData message, or of a discarded message.
    copy_left: usize,
    /// The node's memory for a buffer of more than [`BUFFER_BYTES_KEPT`].
    memory: Option<PoolShare>,
    /// The maximum accepted message size.
    message_bytes_max: usize,
}

impl Input {
    /// Creates an empty buffer that accepts messages of up to `message_bytes_max` bytes.
    pub(crate) fn new(message_bytes_max: usize) -> Self {
        Self {
            bytes: Vec::new(),
            start: 0,
            copy_left: 0,
            memory: None,
            message_bytes_max: message_bytes_max.min(MESSAGE_BYTES_MAX),
        }
    }

    /// Sets the maximum size of subsequent messages.
    pub(crate) fn raise_limit(&mut self, message_bytes_max: usize) {
        self.message_bytes_max = message_bytes_max.min(MESSAGE_BYTES_MAX);
    }

    /// Returns the bytes of a range that was returned since the last read.
    pub(crate) fn slice(&self, range: &Range<usize>) -> &[u8] {
        &self.bytes[range.clone()]
    }

    /// Replaces the body of the most recently returned message.
    pub(crate) fn replace(&mut self, frame: Frame, body: Vec<u8>) -> Frame {
        let range = frame.body.start..frame.body.start + body.len();
        self.bytes.splice(frame.body, body);
        self.start = range.end;
        Frame { letter: frame.letter, body: range }
    }

    /// Returns the number of unconsumed bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.start
    }

    /// Returns the unconsumed bytes.
    pub(crate) fn pending(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    /// Consumes `count` bytes.
    pub(crate) fn consume(&mut self, count: usize) {
        self.start += count;
        debug_assert!(self.start <= self.bytes.len());
    }

    /// Returns whether the unconsumed input is longer than one Sync message.
    pub(crate) fn has_more_than_sync(&self) -> bool {
        self.len() > HEADER_BYTES
    }

    /// Saves the read position. The mark is valid until the next read.
    pub(crate) fn mark(&self) -> Mark {
        Mark(self.start)
    }

    /// Restores a saved read position, so that later messages are returned again.
    pub(crate) fn rewind(&mut self, mark: &Mark) {
        self.start = mark.0;
    }

    /// Returns the buffer, with spare capacity for the next read. Invalidates all ranges returned earlier.
    pub(crate) fn for_reading(&mut self) -> &mut Vec<u8> {
        if self.start == self.bytes.len() {
            self.start = 0;
            self.bytes.clear();
            if self.bytes.capacity() > BUFFER_BYTES_KEPT {
                self.bytes = Vec::new();
                self.memory = None;
            }
        } else if self.start > 0 {
            self.bytes.drain(..self.start);
            self.start = 0;
        }
        // Grow with the bytes actually received, not with the length that a client announces.
        self.bytes.reserve(READ_BYTES.max(self.bytes.len() / 2));
        &mut self.bytes
    }

    /// Draws the memory for a large, incomplete message from a `new_share` of the node's pool. If that fails, the message
    /// is discarded, including the part that has yet to arrive.
    pub(crate) fn cover_incomplete(
        &mut self,
        new_share: impl FnOnce() -> Option<PoolShare>,
    ) -> Result<(), Discarded> {
        let received = self.len();
        if received <= BUFFER_BYTES_KEPT {
            return Ok(());
        }
        let Ok(Some((letter, length))) = self.header() else { return Ok(()) };
        let Some(mut share) = self.memory.take().or_else(new_share) else { return Ok(()) };

        // The buffer is copied when it grows, and so is the text of a statement.
        if let Err(error) = share.resize(2 * received) {
            (self.bytes, self.start) = (Vec::new(), 0);
            self.copy_left = 1 + length - received;
            return Err(Discarded { letter, error });
        }
        self.memory = Some(share);
        Ok(())
    }

    /// Skips the received part of a discarded message, or of unread COPY data. Returns whether more of it will arrive.
    pub(crate) fn skip_discarded(&mut self) -> bool {
        let skipped = self.copy_left.min(self.len());
        self.consume(skipped);
        self.copy_left -= skipped;
        self.copy_left > 0
    }

    /// Returns the next message if it is complete. An error means that the client violated the framing.
    pub(crate) fn next_frame(&mut self) -> Result<Option<Frame>> {
        self.skip_discarded();
        let Some((letter, length)) = self.header()? else { return Ok(None) };
        if length > self.length_max(letter) {
            return Err(too_long(letter, length));
        }
        if self.len() <= length {
            return Ok(None);
        }
        let body = self.start + HEADER_BYTES..self.start + 1 + length;
        self.start = body.end;
        Ok(Some(Frame { letter, body }))
    }

    /// Returns the next item during COPY input. Data is returned in chunks as it arrives.
    pub(crate) fn next_copy(&mut self) -> Result<Option<CopyInput>> {
        loop {
            if self.copy_left > 0 {
                let count = self.copy_left.min(self.len());
                if count == 0 {
                    return Ok(None);
                }
                let data = self.start..self.start + count;
                self.start = data.end;
                self.copy_left -= count;
                return Ok(Some(CopyInput::Data(data)));
            }
            match self.header()? {
                Some((b'd', length)) if length <= MESSAGE_BYTES_MAX => {
                    self.consume(HEADER_BYTES);
                    self.copy_left = length - 4;
                }
                _ => return Ok(self.next_frame()?.map(CopyInput::Frame)),
            }
        }
    }

    /// Returns the type of the next message if the message is complete.
    pub(crate) fn peek_type(&self) -> Option<u8> {
        match self.header() {
            Ok(Some((letter, length))) if self.copy_left == 0 && self.len() > length => {
                Some(letter)
            }
            _ => None,
        }
    }

    /// Returns the type and length of the next message. The length includes its own four bytes.
    fn header(&self) -> Result<Option<(u8, usize)>> {
        let [letter, a, b, c, d, ..] = *self.pending() else {
            return match self.pending().first() {
                Some(letter) => check_letter(*letter).map(|()| None),
                None => Ok(None),
            };
        };
        check_letter(letter)?;
        match usize::try_from(i32::from_be_bytes([a, b, c, d])) {
            Ok(length) if length >= 4 => Ok(Some((letter, length))),
            _ => Err(error!(PROTOCOL_VIOLATION, "invalid message length")),
        }
    }

    fn length_max(&self, letter: u8) -> usize {
        match letter {
            b'Q' | b'P' | b'B' | b'd' | b'F' => self.message_bytes_max,
            _ => SMALL_MESSAGE_BYTES_MAX.min(self.message_bytes_max),
        }
    }
}

fn check_letter(letter: u8) -> Result<()> {
    match letter {
        b'Q' | b'P' | b'B' | b'D' | b'E' | b'C' | b'H' | b'S' | b'X' | b'F' | b'd' | b'c'
        | b'f' | b'p' => Ok(()),
        _ => Err(error!(PROTOCOL_VIOLATION, "invalid frontend message type {letter}")),
    }
}

fn too_long(letter: u8, length: usize) -> SqlError {
    let letter = char::from(letter);
    error!(PROTOCOL_VIOLATION, "invalid message length")
        .with_detail(format!("A message of type \"{letter}\" declares a length of {length} bytes."))
        .with_hint("Increase message_bytes_max to allow statements of this length.")
}

/// A cursor that reads the fields of a message body in order.
#[derive(Debug)]
pub(crate) struct Body<'a> {
    rest: &'a [u8],
}

impl<'a> Body<'a> {
    /// Creates a cursor at the start of `bytes`.
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Reads `count` bytes.
    pub(crate) fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        let Some((taken, rest)) = self.rest.split_at_checked(count) else {
            bail!(PROTOCOL_VIOLATION, "insufficient data left in message");
        };
        self.rest = rest;
        Ok(taken)
    }

    /// Reads one byte.
    pub(crate) fn byte(&mut self) -> Result<u8> {
        Ok(self.take(1)?[0])
    }

    /// Reads a signed 16-bit integer.
    pub(crate) fn int16(&mut self) -> Result<i16> {
        self.array().map(i16::from_be_bytes)
    }

    /// Reads an unsigned 16-bit count.
    pub(crate) fn count(&mut self) -> Result<usize> {
        Ok(usize::from(u16::from_be_bytes(self.array()?)))
    }

    /// Reads a signed 32-bit integer.
    pub(crate) fn int32(&mut self) -> Result<i32> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads an OID.
    pub(crate) fn oid(&mut self) -> Result<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("the slice has N bytes"))
    }

    /// Reads a zero-terminated UTF-8 string.
    pub(crate) fn text(&mut self) -> Result<&'a str> {
        let Some(end) = memchr::memchr(0, self.rest) else {
            bail!(PROTOCOL_VIOLATION, "invalid string in message");
        };
        let text = &self.rest[..end];
        self.rest = &self.rest[end + 1..];
        utf8(text)
    }

    /// Returns the number of unread bytes.
    pub(crate) fn left(&self) -> usize {
        self.rest.len()
    }

    /// Returns the unread bytes.
    pub(crate) fn rest(self) -> &'a [u8] {
        self.rest
    }

    /// Fails unless everything has been read.
    pub(crate) fn end(self) -> Result<()> {
        if self.rest.is_empty() {
            return Ok(());
        }
        Err(error!(PROTOCOL_VIOLATION, "invalid message format"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(bytes: &[u8]) -> Input {
        let mut input = Input::new(1 << 20);
        input.for_reading().extend_from_slice(bytes);
        input
    }

    #[test]
    fn message_is_returned_only_when_complete() {
        let mut input = input(b"Q\0\0\0\x06a");
        assert_eq!(input.next_frame().unwrap(), None);
        input.for_reading().extend_from_slice(b"\0S\0\0\0\x04");
        let frame = input.next_frame().unwrap().unwrap();
        assert_eq!((frame.letter, input.slice(&frame.body)), (b'Q', &b"a\0"[..]));
        assert_eq!(input.peek_type(), Some(b'S'));
        assert_eq!(input.next_frame().unwrap().unwrap().letter, b'S');
        assert_eq!(input.next_frame().unwrap(), None);
    }

    #[test]
    fn invalid_message_lengths_are_rejected() {
        assert!(input(b"Q\0\0\0\x03").next_frame().is_err());
        assert!(input(b"Q\xff\xff\xff\xff").next_frame().is_err());
        assert!(input(b"Q\x7f\xff\xff\xff").next_frame().is_err());
        assert!(input(b"S\0\x01\0\0").next_frame().is_err());
        assert!(input(b"\0").next_frame().is_err());
    }

    #[test]
    fn copy_data_is_chunked_and_its_remainder_skipped_after_a_failure() {
        let mut input = input(b"d\0\0\0\x07ab");
        assert_eq!(input.next_copy().unwrap(), Some(CopyInput::Data(5..7)));
        assert_eq!(input.next_copy().unwrap(), None);
        input.for_reading().extend_from_slice(b"cS\0\0\0\x04");
        assert_eq!(input.next_frame().unwrap().unwrap().letter, b'S');
    }
}
