//! Variable-length integer encoding, and a bounds-checked reader for binary formats.
//!
//! Unsigned integers use LEB128: seven bits per byte, low bits first. Signed integers are zigzag-encoded first, so that
//! small negative values are short too. [`Reader`] accepts untrusted input: it never panics, and allocates only for
//! errors.

use crate::domain::DecodeError;

/// Appends an unsigned varint.
pub fn write_unsigned(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(low_byte(value) | 0x80);
        value >>= 7;
    }
    out.push(low_byte(value));
}

/// Appends a zigzag-encoded signed varint.
pub fn write_signed(value: i64, out: &mut Vec<u8>) {
    write_unsigned((value << 1 ^ value >> 63).cast_unsigned(), out);
}

/// Appends a count or a length as an unsigned varint.
pub fn write_count(count: usize, out: &mut Vec<u8>) {
    write_unsigned(u64::try_from(count).expect("a count fits 64 bits"), out);
}

/// Appends a byte string with a varint length prefix.
pub fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_count(bytes.len(), out);
    out.extend_from_slice(bytes);
}

#[expect(clippy::as_conversions, reason = "masked to seven bits")]
fn low_byte(value: u64) -> u8 {
    (value & 0x7f) as u8
}

/// Decodes values from the front of a byte slice, with bounds checks.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    what: &'static str,
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Creates a reader. `what` names the decoded value in error messages.
    pub fn new(what: &'static str, bytes: &'a [u8]) -> Self {
        Self { what, rest: bytes }
    }

    /// Returns the number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Creates a decoding error that names the value being read.
    #[cold]
    pub fn error(&self, reason: impl Into<String>) -> DecodeError {
        DecodeError { what: self.what, reason: reason.into() }
    }

    /// Fails if unread bytes remain.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(self.error(format!("{} trailing bytes", self.rest.len())))
        }
    }

    /// Reads `length` bytes.
    #[inline]
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let Some((taken, rest)) = self.rest.split_at_checked(length) else {
            return Err(self.truncated(length));
        };
        self.rest = rest;
        Ok(taken)
    }

    #[cold]
    fn truncated(&self, length: usize) -> DecodeError {
        self.error(format!("{length} bytes expected, {} left", self.rest.len()))
    }

    /// Reads `N` bytes into an array.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        Ok(self.take(N)?.try_into().expect("the slice has N bytes"))
    }

    /// Reads one byte.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, DecodeError> {
        let [byte] = self.array()?;
        Ok(byte)
    }

    /// Reads an unsigned varint. Only the shortest encoding is accepted, so that equal values have equal bytes.
    #[inline]
    pub fn unsigned(&mut self) -> Result<u64, DecodeError> {
        match *self.rest {
            [byte @ ..0x80, ref rest @ ..] => {
                self.rest = rest;
                Ok(u64::from(byte))
            }
            // Most days, times, versions and offsets take two or three bytes.
            [low, high @ 1..0x80, ref rest @ ..] => {
                self.rest = rest;
                Ok(u64::from(low & 0x7f) | u64::from(high) << 7)
            }
            [low, middle @ 0x80..=0xff, high @ 1..0x80, ref rest @ ..] => {
                self.rest = rest;
                Ok(u64::from(low & 0x7f) | u64::from(middle & 0x7f) << 7 | u64::from(high) << 14)
            }
            _ => self.long_unsigned(),
        }
    }

    fn long_unsigned(&mut self) -> Result<u64, DecodeError> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                break;
            }
            value |= bits << shift;
            if byte & 0x80 == 0 {
                let shortest = byte != 0 || shift == 0;
                return if shortest {
                    Ok(value)
                } else {
                    Err(self.error("number is not minimally encoded"))
                };
            }
        }
        Err(self.error("number exceeds 64 bits"))
    }

    /// Reads an unsigned varint, and fails if it does not fit into `T`.
    #[inline]
    pub fn unsigned_as<T: TryFrom<u64>>(&mut self) -> Result<T, DecodeError> {
        let value = self.unsigned()?;
        T::try_from(value).map_err(|_| self.error(format!("{value} is out of range")))
    }

    /// Reads a zigzag-encoded signed varint.
    #[inline]
    pub fn signed(&mut self) -> Result<i64, DecodeError> {
        let zigzag = self.unsigned()?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    /// Reads a signed varint, and fails if it does not fit into `T`.
    #[inline]
    pub fn signed_as<T: TryFrom<i64>>(&mut self) -> Result<T, DecodeError> {
        let value = self.signed()?;
        T::try_from(value).map_err(|_| self.error(format!("{value} is out of range")))
    }

    /// Reads a length-prefixed byte string.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.unsigned_as()?;
        self.take(length)
    }

    /// Reads a length-prefixed UTF-8 string.
    pub fn text(&mut self) -> Result<&'a str, DecodeError> {
        let bytes = self.bytes()?;
        std::str::from_utf8(bytes).map_err(|_| self.error("text is not valid UTF-8"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn short_number_with_a_trailing_zero_is_rejected() {
        for bytes in [&[0x81, 0, 1][..], &[0x81, 0x81, 0]] {
            assert!(Reader::new("a number", bytes).unsigned().is_err(), "{bytes:?}");
        }
    }

    proptest! {
        #[test]
        fn varints_round_trip(unsigned: u64, signed: i64, bits in 0..24) {
            let small = unsigned % (1_u64 << bits);
            let mut bytes = Vec::new();
            write_unsigned(unsigned, &mut bytes);
            write_signed(signed, &mut bytes);
            write_unsigned(small, &mut bytes);
            let mut reader = Reader::new("a number", &bytes);
            prop_assert_eq!(reader.unsigned(), Ok(unsigned));
            prop_assert_eq!(reader.signed(), Ok(signed));
            prop_assert_eq!(reader.unsigned(), Ok(small));
            prop_assert_eq!(reader.finish(), Ok(()));
        }

        #[test]
        fn only_the_shortest_encoding_is_accepted(bytes in proptest::collection::vec(any::<u8>(), 0..12)) {
            let mut reader = Reader::new("a number", &bytes);
            if let Ok(value) = reader.unsigned() {
                let mut again = Vec::new();
                write_unsigned(value, &mut again);
                prop_assert_eq!(&bytes[..bytes.len() - reader.remaining()], &again[..]);
            }
        }
    }
}
