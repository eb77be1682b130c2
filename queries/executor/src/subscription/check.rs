//! The check at the end of a token, which binds it to a history and to a subscription's source and condition.
//!
//! Consumers store tokens, so the hashes must never change. Both are 64-bit FNV-1a.

use std::fmt;

use rotabase_engine::entry::Entry;
use rotabase_engine::env::Timestamp;
use uuid::Uuid;

/// The number of hexadecimal digits of one hash.
const HASH_DIGITS: usize = 16;

/// The hash of no bytes.
const BASIS: u64 = 0xcbf2_9ce4_8422_2325;

/// Identifies a transaction by its id, or by its timestamp if it has none. A restore can change timestamps, but no ids.
/// A shard without covered events has the default value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TransactionMark(u128);

impl TransactionMark {
    pub(super) fn new(id: Option<Uuid>, timestamp: Timestamp) -> Self {
        Self(id.map_or(timestamp.0.into(), |id| id.as_u128()))
    }

    /// Returns the mark of the last event up to `ordinal`, or `None` for an entry without events.
    pub(super) fn of_event(entry: &Entry, ordinal: usize) -> Option<Self> {
        let event = entry.events.at(ordinal.min(entry.events.len().checked_sub(1)?));
        let metadata = entry.metadata.get(usize::from(event.metadata));
        Some(Self::new(metadata.and_then(|it| it.transaction), entry.timestamp))
    }
}

/// The hash of a subscription's source and condition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Selection(u64);

impl Selection {
    /// Hashes the name of a source, and the lexical tokens of a condition.
    pub fn new<'a>(source: &'a str, condition: impl IntoIterator<Item = &'a str>) -> Self {
        std::iter::once(source).chain(condition).fold(Self(BASIS), Self::with)
    }

    /// Adds a value on which the meaning of the condition depends.
    #[must_use]
    pub fn with(self, word: &str) -> Self {
        Self(hash(self.0, word.bytes().chain([0])))
    }
}

/// The two hashes of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TokenCheck {
    /// The hash of the last covered transaction of each shard.
    pub history: u64,
    /// The source and the condition of the subscription that sent the token.
    pub selection: Selection,
}

impl TokenCheck {
    pub(super) fn new(last: impl Iterator<Item = TransactionMark>, selection: Selection) -> Self {
        Self { history: hash(BASIS, last.flat_map(|mark| mark.0.to_be_bytes())), selection }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.len() != 2 * HASH_DIGITS || !text.bytes().all(|it| it.is_ascii_hexdigit()) {
            return None;
        }

        let (history, selection) = text.split_at(HASH_DIGITS);
        let number = |digits| u64::from_str_radix(digits, 16).ok();
        Some(Self { history: number(history)?, selection: Selection(number(selection)?) })
    }
}

impl fmt::Display for TokenCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0HASH_DIGITS$x}{:0HASH_DIGITS$x}", self.history, self.selection.0)
    }
}

fn hash(start: u64, bytes: impl Iterator<Item = u8>) -> u64 {
    const PRIME: u64 = 0x100_0000_01b3;
    bytes.fold(start, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_has_its_released_form() {
        let id = Uuid::from_u128(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef);
        let last = [
            TransactionMark::new(Some(id), Timestamp(5)),
            TransactionMark::default(),
            TransactionMark::new(None, Timestamp(7)),
        ];
        let selection = Selection::new("events", ["version", ">", "1"]);

        let check = TokenCheck::new(last.into_iter(), selection);
        assert_eq!(check.to_string(), "ab8e2ac798916740645d0ebdf0bc70d7");
        assert_eq!(TokenCheck::parse(&check.to_string()), Some(check));
    }
}
