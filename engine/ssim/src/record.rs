//! A record and its fields, numbered as the standard numbers them: from 1, both ends included.

use std::borrow::Cow;

/// The bytes of a record, its line end not counted.
pub(super) const RECORD_BYTES: usize = 200;

/// The aircraft type of a leg that has none.
pub(super) const EQUIPMENT_VARIES: &str = "EQV";

/// A record: 200 bytes of printable ASCII without lower case letters in coded fields.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record<'a> {
    pub(super) bytes: &'a [u8; RECORD_BYTES],
    /// The same with its accents, which are `?` in the bytes, if it has any.
    pub(super) text: Option<&'a str>,
}

impl<'a> Record<'a> {
    /// One byte.
    pub(super) fn byte(self, at: usize) -> u8 {
        self.bytes[at - 1]
    }

    /// The bytes `first` to `last`.
    pub(super) fn bytes(self, first: usize, last: usize) -> &'a [u8] {
        &self.bytes[first - 1..last]
    }

    /// The bytes from `first`, as many as asked for.
    pub(super) fn array<const N: usize>(self, first: usize) -> [u8; N] {
        self.bytes(first, first + N - 1).try_into().expect("N bytes")
    }

    /// Whether the bytes `first` to `last` are blank.
    pub(super) fn is_blank(self, first: usize, last: usize) -> bool {
        self.bytes(first, last).iter().all(|byte| *byte == b' ')
    }

    /// The free text in the bytes `first` to `last`, accents included.
    pub(super) fn free_text(self, first: usize, last: usize) -> Cow<'a, str> {
        match self.text {
            Some(text) => text.chars().take(last).skip(first - 1).collect(),
            None => String::from_utf8_lossy(self.bytes(first, last)),
        }
    }

    /// The bytes `first` to `last` for a message.
    pub(super) fn printable(self, first: usize, last: usize) -> String {
        self.bytes(first, last)
            .iter()
            .map(|byte| if (b' '..=b'~').contains(byte) { char::from(*byte) } else { '?' })
            .collect()
    }
}

/// Whether a character is no text. Latin-1's second row of controls holds punctuation in files from Windows.
pub(super) fn is_control(character: char) -> bool {
    character < ' ' || character == '\u{7f}'
}

/// A record that is being written.
pub(super) struct Line(pub(super) [u8; RECORD_BYTES]);

impl Line {
    pub(super) fn new(record_type: u8) -> Self {
        let mut line = Self([b' '; RECORD_BYTES]);
        line.put(1, &[record_type]);
        line
    }

    /// Puts a value into the bytes from `first`.
    pub(super) fn put(&mut self, first: usize, value: &[u8]) {
        self.0[first - 1..first - 1 + value.len()].copy_from_slice(value);
    }

    /// The bytes `first` to `last`.
    pub(super) fn bytes(&self, first: usize, last: usize) -> &[u8] {
        &self.0[first - 1..last]
    }
}
