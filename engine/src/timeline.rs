//! Timelines, which distinguish the histories of databases that share the beginning of a log.
//!
//! Restore, promotion and recovery fork a database: the new one reuses the log indexes that the old one assigned after the
//! fork. A position must therefore identify its history.
//!
//! A fork raises the high bits of each shard's Raft term by a random amount, and these bits are the timeline of an entry.
//! Members, read replicas and backups copy the term with each entry, so they need no further record.
//!
//! Clients see *public* positions, whose ordinal bits also encode the entry's timeline:
//!
//! ```text
//! original timeline    event: ordinal                      end of an entry: 2^20 - 1
//! timeline t > 0       event: 2^18 + t + ordinal           end of an entry: 2^20 - 1 - t
//! ```
//!
//! Public positions sort in log order, and equal the internal positions on the original timeline.
//!
//! A cluster ID in the position token would not do, because existing parsers would reject it.

use crate::position::{ENTRY_EVENTS_MAX, Position};

/// The number of timelines. Two forks get the same one with a probability of one in this number.
const TIMELINES: usize = 1 << 18;

/// The maximum number of events in a new log entry. Public positions have no room for higher ordinals.
pub const NEW_ENTRY_EVENTS_MAX: usize = 1 << 18;

/// The number of low bits of a term that count the elections within a timeline.
const ELECTION_BITS: u32 = 32;

const LAST_ORDINAL: usize = ENTRY_EVENTS_MAX - 1;

const _: () = assert!(
    2 * (NEW_ENTRY_EVENTS_MAX + TIMELINES) <= ENTRY_EVENTS_MAX,
    "the public ordinals of events and of entry ends do not overlap"
);

/// The history in which a log entry was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timeline(usize);

impl Timeline {
    /// The timeline of the entries that precede a database's first fork.
    pub const ORIGINAL: Self = Self(0);

    /// Returns the timeline of the entries with a Raft term.
    pub fn of_term(term: u64) -> Self {
        let forks = usize::try_from(term >> ELECTION_BITS).expect("32 bits fit a usize");
        Self(forks % TIMELINES)
    }

    /// Returns the first term of a new timeline. It is higher than `term`, and `random` selects the timeline.
    pub fn fork(term: u64, random: u64) -> u64 {
        let choices = u64::try_from(TIMELINES - 2).expect("the number fits 64 bits");
        let forked = ((term >> ELECTION_BITS) + 1 + random % choices) << ELECTION_BITS;
        if Self::of_term(forked) == Self::ORIGINAL { forked + (1 << ELECTION_BITS) } else { forked }
    }

    /// Converts a position in an entry of this timeline to its public form. A public position is returned unchanged.
    pub fn to_public(self, position: Position) -> Position {
        let ordinal = match position.ordinal() {
            _ if position == Position::START => return position,
            LAST_ORDINAL => LAST_ORDINAL - self.0,
            ordinal if ordinal < NEW_ENTRY_EVENTS_MAX => self.first_ordinal() + ordinal,
            ordinal => ordinal,
        };
        Position::new(position.index(), ordinal)
    }

    /// Converts a public position to its internal form. Returns `None` if this timeline cannot have issued it.
    ///
    /// The ranges of event positions overlap between timelines, so the caller must still check that the event exists.
    pub fn to_internal(self, position: Position) -> Option<Position> {
        if position.ordinal() == LAST_ORDINAL - self.0 {
            return Some(Position::end_of(position.index()));
        }
        let ordinal = position.ordinal().checked_sub(self.first_ordinal())?;
        (position.ordinal() < ENTRY_EVENTS_MAX - TIMELINES)
            .then(|| Position::new(position.index(), ordinal))
    }

    /// Returns the public ordinal of an entry's first event.
    fn first_ordinal(self) -> usize {
        if self == Self::ORIGINAL { 0 } else { NEW_ENTRY_EVENTS_MAX + self.0 }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::position::LogIndex;

    proptest! {
        #[test]
        fn fork_has_a_higher_term_and_rejects_positions_of_the_original(
            term in 0..1_u64 << 60, random: u64, ordinal in 0..NEW_ENTRY_EVENTS_MAX,
        ) {
            let forked = Timeline::fork(term, random);
            let (parent, timeline) = (Timeline::of_term(term), Timeline::of_term(forked));
            prop_assert!(forked > term && timeline != parent);
            let (event, end) = (Position::new(LogIndex(7), ordinal), Position::end_of(LogIndex(7)));
            for position in [event, end] {
                let public = timeline.to_public(position);
                prop_assert_eq!(timeline.to_internal(public), Some(position));
                prop_assert_eq!(timeline.to_public(public), public);
                prop_assert_eq!(timeline.to_internal(position), None);
                prop_assert_eq!(Timeline::ORIGINAL.to_public(position), position);
            }
            prop_assert!(timeline.to_public(event) < timeline.to_public(end));
            prop_assert_eq!(timeline.to_internal(parent.to_public(end)), None);
        }
    }
}
