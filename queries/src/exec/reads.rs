//! What the statements of a transaction have read, for whoever commits it to have checked.
//!
//! Of a transaction below SERIALIZABLE these are rows: each belongs to an aggregate and was read at a version of it.
//! As long as the aggregate has that version, its rows are as they were; once it has another one, the rows say whether
//! what has changed was read. A transaction that is SERIALIZABLE keeps its conditions beside the aggregates
//! ([`Condition`]): they say it of rows that were not there, too.
//!
//! The set is bounded, and what does not fit makes it coarser, never wrong: beyond [`READ_ROWS_MAX`] rows their
//! aggregates count as read, beyond [`READ_AGGREGATES_MAX`] aggregates all of the most frequent kind, and beyond
//! [`CONDITIONS_MAX`] conditions everything. It knows neither transactions nor how a version is checked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId};

use super::condition::Condition;

/// The aggregates, and the legs that were looked for and not there, that a transaction remembers one by one.
pub const READ_AGGREGATES_MAX: usize = 10_000;

/// The legs that it remembers one by one.
pub const READ_ROWS_MAX: usize = 50_000;

/// The conditions that a SERIALIZABLE transaction remembers.
pub const CONDITIONS_MAX: usize = 10_000;

/// The kinds of aggregates.
const KINDS: usize = 4;

/// A kind of aggregates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AggregateKind {
    /// Airports.
    Airport,
    /// Airplanes.
    Airplane,
    /// Rotations.
    Rotation,
    /// Flights, which hold the open legs.
    Flight,
}

impl AggregateKind {
    /// That of an aggregate.
    pub fn of(id: &AggregateId) -> Self {
        match id {
            AggregateId::Airport(_) => Self::Airport,
            AggregateId::Airplane(_) => Self::Airplane,
            AggregateId::Rotation(_) => Self::Rotation,
            AggregateId::Flight(_) => Self::Flight,
        }
    }

    fn place(self) -> usize {
        match self {
            Self::Airport => 0,
            Self::Airplane => 1,
            Self::Rotation => 2,
            Self::Flight => 3,
        }
    }
}

/// What of an aggregate was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// What a condition asks for, which is kept beside it.
    Conditional,
    /// The row that is its own: an airport, an airplane, a rotation's name.
    Itself,
    /// The same of a rotation without legs: who has also read legs has seen that none is in it.
    Bare,
    /// That it has no legs.
    NoLegs,
    /// A leg that it holds, or a rotation that an airplane flies, by its id.
    Leg(LegId),
    /// The time zone of an airport.
    TimeZone,
    /// All rows of the aggregate, including absent ones.
    Whole,
}

/// What was read of one aggregate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent kind of read")]
pub struct PartsRead {
    /// The oldest version that any of it was read at.
    pub version: Version,
    /// Whether all of it counts as read.
    pub whole: bool,
    /// The version that its own row was read at.
    pub itself: Option<Version>,
    /// Whether it was looked for legs and had none.
    pub no_legs: bool,
    /// The legs that were read, each with the version at which it was first.
    pub legs: BTreeMap<LegId, Version>,
    /// Whether the time zone of the airport was read.
    pub time_zone: bool,
    /// Whether it had no legs when its own row was read.
    bare: bool,
}

/// What a transaction has read; its statements, and portals that are read while others run, share it.
#[derive(Debug, Default)]
pub struct Reads {
    set: Mutex<ReadSet>,
    /// Whether it keeps conditions instead of rows.
    conditions: bool,
}

/// What was read, as it is checked.
#[derive(Clone, Debug, Default)]
pub struct ReadSet {
    aggregates: BTreeMap<AggregateId, PartsRead>,
    /// The legs in all of them.
    rows: usize,
    absent_legs: BTreeSet<LegId>,
    whole: [bool; KINDS],
    /// Whether legs were read that were not looked up by their rotation.
    scanned_legs: bool,
    conditions: Vec<Arc<Condition>>,
    /// Whether the versions of the aggregates do not stand for all conditions.
    beyond_versions: bool,
    /// The kinds that a SERIALIZABLE transaction has read without a condition.
    unconditional: [bool; KINDS],
    /// Whether there were too many conditions.
    everything: bool,
}

impl Reads {
    /// For a SERIALIZABLE transaction.
    pub fn of_conditions() -> Self {
        Self { set: Mutex::default(), conditions: true }
    }

    /// Whether conditions are kept instead of rows.
    pub(crate) fn keeps_conditions(&self) -> bool {
        self.conditions
    }

    /// Notes parts of aggregates with the versions that they were read at; the oldest of each stays.
    pub fn note(&self, read: impl IntoIterator<Item = (AggregateId, Version, Part)>) {
        let mut set = self.set.lock();
        for (id, version, part) in read {
            set.note(id, version, part);
        }
    }

    /// Notes that there is no leg with this id.
    pub fn note_absent_leg(&self, id: LegId) {
        let mut set = self.set.lock();
        if set.absent_legs.len() >= READ_AGGREGATES_MAX {
            set.absent_legs.clear();
            set.read_whole(AggregateKind::Rotation);
            set.read_whole(AggregateKind::Flight);
        }
        if !(set.reads_whole(AggregateKind::Rotation) && set.reads_whole(AggregateKind::Flight)) {
            set.absent_legs.insert(id);
        }
    }

    /// Notes that legs are read that are not looked up by their rotation.
    pub(crate) fn note_scanned_legs(&self) {
        self.set.lock().scanned_legs = true;
    }

    /// Keeps a condition.
    pub(crate) fn note_condition(&self, condition: &Arc<Condition>) {
        let mut set = self.set.lock();
        if set.conditions.len() >= CONDITIONS_MAX {
            set.conditions.clear();
            set.everything = true;
        }
        if !set.everything {
            set.conditions.push(Arc::clone(condition));
        }
    }

    /// Records that a SERIALIZABLE transaction has read aggregates of these kinds outside a query, so that no condition
    /// describes the read. Any concurrent change to one of them is a conflict.
    pub fn note_unconditional(&self, kinds: &[AggregateKind]) {
        let mut set = self.set.lock();
        set.beyond_versions = true;
        for kind in kinds {
            set.unconditional[kind.place()] = true;
        }
    }

    /// Notes that a condition was read that no version of an aggregate stands for.
    pub(crate) fn note_beyond_versions(&self) {
        self.set.lock().beyond_versions = true;
    }

    /// Has an aggregate count as read no later than at `version`, if it was read at all: what was read later was
    /// the transaction's own, and is not its own any more.
    pub fn clamp(&self, id: &AggregateId, version: Version) {
        if let Some(read) = self.set.lock().aggregates.get_mut(id) {
            read.clamp(version);
        }
    }

    /// What was read so far.
    pub fn get(&self) -> ReadSet {
        self.set.lock().clone()
    }
}

impl PartsRead {
    /// Has all of it count as read no later than at `version`.
    pub fn clamp(&mut self, version: Version) {
        self.version = version.min(self.version);
        self.itself = self.itself.map(|read| version.min(read));
        self.legs.values_mut().for_each(|read| *read = version.min(*read));
    }
}

impl ReadSet {
    /// What was read of each aggregate.
    pub fn aggregates(&self) -> impl Iterator<Item = (&AggregateId, &PartsRead)> {
        self.aggregates.iter()
    }

    /// What was read of an aggregate.
    pub fn of(&self, id: &AggregateId) -> Option<&PartsRead> {
        self.aggregates.get(id)
    }

    /// Whether it was seen that a rotation has no legs.
    pub fn saw_no_legs(&self, read: &PartsRead) -> bool {
        read.no_legs || (read.bare && self.scanned_legs)
    }

    /// Legs that were looked for and not there.
    pub fn absent_legs(&self) -> &BTreeSet<LegId> {
        &self.absent_legs
    }

    /// Whether all aggregates of a kind count as read.
    pub fn reads_whole(&self, kind: AggregateKind) -> bool {
        self.whole[kind.place()]
    }

    /// Whether a SERIALIZABLE transaction has read aggregates of a kind without a condition.
    pub fn reads_unconditionally(&self, kind: AggregateKind) -> bool {
        self.unconditional[kind.place()]
    }

    /// Whether there were more conditions than are remembered.
    pub fn reads_everything(&self) -> bool {
        self.everything
    }

    /// The conditions of a SERIALIZABLE transaction.
    pub fn conditions(&self) -> &[Arc<Condition>] {
        &self.conditions
    }

    /// Whether anything was read that no version of an aggregate stands for.
    pub fn has_ranges(&self) -> bool {
        self.everything
            || self.beyond_versions
            || !self.absent_legs.is_empty()
            || self.whole.contains(&true)
    }

    fn note(&mut self, id: AggregateId, version: Version, part: Part) {
        if self.whole[AggregateKind::of(&id).place()] {
            return;
        }
        if !self.aggregates.contains_key(&id) && self.aggregates.len() >= READ_AGGREGATES_MAX {
            self.read_most_frequent();
            return self.note(id, version, part);
        }
        let first = || PartsRead { version, ..PartsRead::default() };
        let read = self.aggregates.entry(id).or_insert_with(first);
        read.version = version.min(read.version);
        match part {
            Part::Conditional => {}
            _ if read.whole => {}
            Part::Itself | Part::Bare => {
                read.itself = Some(read.itself.map_or(version, |before| version.min(before)));
                read.bare |= part == Part::Bare;
            }
            Part::NoLegs => read.no_legs = true,
            Part::TimeZone => read.time_zone = true,
            Part::Whole => read.whole = true,
            Part::Leg(leg) => {
                let before = read.legs.entry(leg).or_insert_with(|| {
                    self.rows += 1;
                    version
                });
                *before = version.min(*before);
            }
        }
        if self.rows > READ_ROWS_MAX {
            self.read_aggregates_of_rows();
        }
    }

    /// Has the aggregates of all legs that were read count as read.
    fn read_aggregates_of_rows(&mut self) {
        for read in self.aggregates.values_mut().filter(|read| !read.legs.is_empty()) {
            *read = PartsRead { version: read.version, whole: true, ..PartsRead::default() };
        }
        self.rows = 0;
    }

    /// Has all aggregates of the kind count as read that most of them are of.
    fn read_most_frequent(&mut self) {
        let mut counts = [0_usize; KINDS];
        self.aggregates.keys().for_each(|id| counts[AggregateKind::of(id).place()] += 1);
        let kinds = [
            AggregateKind::Airport,
            AggregateKind::Airplane,
            AggregateKind::Rotation,
            AggregateKind::Flight,
        ];
        let most = kinds.into_iter().max_by_key(|kind| counts[kind.place()]);
        self.read_whole(most.unwrap_or(AggregateKind::Flight));
    }

    fn read_whole(&mut self, kind: AggregateKind) {
        self.whole[kind.place()] = true;
        self.aggregates.retain(|id, _| AggregateKind::of(id) != kind);
        self.rows = self.aggregates.values().map(|read| read.legs.len()).sum();
    }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::schedule::RotationId;
    use uuid::Uuid;

    use super::*;

    fn id(number: usize) -> Uuid {
        Uuid::from_u128(u128::try_from(number).unwrap())
    }

    fn rotation(number: usize) -> AggregateId {
        AggregateId::Rotation(RotationId(id(number)))
    }

    fn leg(number: usize) -> Part {
        Part::Leg(LegId(id(number)))
    }

    #[test]
    fn the_oldest_version_that_was_read_counts() {
        let reads = Reads::default();
        reads.note([
            (rotation(1), Version(3), Part::Itself),
            (rotation(1), Version(5), Part::Itself),
            (rotation(1), Version(7), leg(1)),
            (rotation(2), Version(2), Part::Itself),
        ]);
        reads.note([(rotation(2), Version(1), Part::Itself)]);
        let read = reads.get();
        let versions: Vec<_> = read.aggregates().map(|(_, read)| read.version).collect();
        assert_eq!(versions, [Version(3), Version(1)]);
        assert_eq!(read.of(&rotation(1)).unwrap().legs[&LegId(id(1))], Version(7));
        reads.clamp(&rotation(1), Version(2));
        reads.clamp(&rotation(9), Version(2));
        let read = reads.get();
        assert_eq!(read.aggregates().count(), 2);
        let first = read.of(&rotation(1)).unwrap();
        assert_eq!((first.version, first.itself), (Version(2), Some(Version(2))));
        assert_eq!(first.legs[&LegId(id(1))], Version(2));
    }

    #[test]
    fn beyond_the_limit_a_whole_kind_counts_as_read() {
        let reads = Reads::default();
        let airport = AggregateId::Airport("FRA".parse().unwrap());
        reads.note([(airport, Version(1), Part::Itself)]);
        let many = 0..READ_AGGREGATES_MAX + 5;
        reads.note(many.map(|number| (rotation(number), Version(1), Part::Itself)));
        let read = reads.get();
        assert!(read.reads_whole(AggregateKind::Rotation) && read.has_ranges());
        assert!(!read.reads_whole(AggregateKind::Airport));
        assert_eq!(read.aggregates().map(|(id, _)| *id).collect::<Vec<_>>(), [airport]);
    }

    #[test]
    fn beyond_the_limit_of_legs_their_aggregates_count_as_read() {
        let reads = Reads::default();
        reads.note([(rotation(1), Version(4), Part::Itself)]);
        reads.note((0..=READ_ROWS_MAX).map(|number| (rotation(2), Version(4), leg(number))));
        let read = reads.get();
        assert!(read.of(&rotation(2)).unwrap().whole && !read.of(&rotation(1)).unwrap().whole);
        assert!(!read.has_ranges(), "a version stands for it");
    }

    #[test]
    fn a_rotation_without_legs_counts_as_empty_once_legs_were_read() {
        let reads = Reads::default();
        reads.note([(rotation(1), Version(1), Part::Bare)]);
        let sees = |reads: &Reads| {
            let read = reads.get();
            read.saw_no_legs(read.of(&rotation(1)).unwrap())
        };
        assert!(!sees(&reads));
        reads.note_scanned_legs();
        assert!(sees(&reads));
    }
}
