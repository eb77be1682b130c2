//! The read set of a transaction. The executor fills it, and the session validates it at commit.
//!
//! Below SERIALIZABLE, the set holds rows, each with its aggregate and the version at which it was read. An unchanged
//! version proves that the rows are unchanged. If the version differs, the rows and columns show whether the change
//! affects anything that was read. A SERIALIZABLE transaction records predicates ([`Condition`]) beside the aggregates,
//! which also cover rows that did not exist. A READ COMMITTED transaction records only the values of its queries, for the
//! check of [lost updates](super::conflicts).
//!
//! The set is bounded. On overflow it becomes coarser, but never misses a read:
//!
//! - Beyond [`READ_ROWS_MAX`] rows, their whole aggregates count as read.
//! - Beyond [`READ_AGGREGATES_MAX`] aggregates, all aggregates of the most frequent kind count as read.
//! - Beyond [`CONDITIONS_MAX`] conditions, everything counts as read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId};
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use super::condition::Condition;
use super::matched_versions::{MatchedVersions, Versioned};
use super::row_reads::{Part, RowKeys, RowRead, RowReads};
use super::tracked::Tracked;
use crate::tables::Target;
use crate::tables::changed_columns::ColumnSet;

/// The maximum number of aggregates that a transaction tracks individually. The same limit applies to lookups of
/// missing legs.
pub const READ_AGGREGATES_MAX: usize = 10_000;

/// The maximum number of [`Part::Leg`] reads that a transaction tracks individually: legs, and assignments of rotations
/// to airplanes.
pub const READ_ROWS_MAX: usize = 50_000;

/// The maximum number of conditions that a SERIALIZABLE transaction tracks.
pub const CONDITIONS_MAX: usize = 10_000;

/// The number of [`AggregateKind`] variants.
const KINDS: usize = 6;

/// The type of a schedule aggregate.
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
    /// Idempotency keys, which no relation reads.
    IdempotencyKey,
    /// Scenarios.
    Scenario,
}

impl AggregateKind {
    /// The kinds that hold the schedule.
    pub(crate) const OF_SCHEDULE: [Self; 4] =
        [Self::Airport, Self::Airplane, Self::Rotation, Self::Flight];

    /// Returns the kind of the aggregate that `id` identifies.
    pub fn of(id: &AggregateId) -> Self {
        match id {
            AggregateId::Airport(_) => Self::Airport,
            AggregateId::Airplane(_) => Self::Airplane,
            AggregateId::Rotation(_) => Self::Rotation,
            AggregateId::Flight(_) => Self::Flight,
            AggregateId::IdempotencyKey(_) => Self::IdempotencyKey,
            AggregateId::Scenario(_) => Self::Scenario,
        }
    }

    fn place(self) -> usize {
        match self {
            Self::Airport => 0,
            Self::Airplane => 1,
            Self::Rotation => 2,
            Self::Flight => 3,
            Self::IdempotencyKey => 4,
            Self::Scenario => 5,
        }
    }
}

/// The parts of one aggregate that a transaction has read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent kind of read")]
pub struct PartsRead {
    /// The oldest version at which any part was read.
    pub version: Version,
    /// Whether the whole aggregate counts as read.
    pub whole: bool,
    /// The reads of the aggregate's own row, if there are any.
    pub(super) itself: Option<RowReads>,
    /// Whether the transaction looked for the rotation's legs and found none.
    pub no_legs: bool,
    /// The oldest version at which [`Part::LegTimes`] was read.
    pub(super) leg_times: Option<Version>,
    /// The legs that were read. For an airplane, the ids are those of assigned rotations (see [`Part::Leg`]).
    pub(super) legs: BTreeMap<LegId, RowReads>,
    /// Whether the time zone of the airport was read.
    pub time_zone: bool,
    /// Whether the rotation had no legs when its own row was read.
    bare: bool,
}

/// A transaction's read set behind a lock, shared by its statements and open portals.
#[derive(Debug, Default)]
pub struct Reads {
    set: Arc<Mutex<ReadSet>>,
    kind: ReadKind,
    /// The tables whose scans add nothing to the set.
    ignored: Vec<Target>,
    /// The streams that one statement's conditions on `version` have matched.
    matched: Option<MatchedVersions>,
}

/// The form in which scans are recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ReadKind {
    /// Rows, and the keys that were looked up in vain.
    #[default]
    Rows,
    /// Only rows that exist, because an absent one has no value to overwrite.
    Values,
    /// Predicates.
    Conditions,
    Nothing,
}

/// The aggregates, rows and predicates that a transaction has read, for validation at commit.
#[derive(Clone, Debug, Default)]
pub struct ReadSet {
    aggregates: BTreeMap<AggregateId, PartsRead>,
    /// The total number of entries in the `legs` maps of `aggregates`.
    rows: usize,
    /// Reads of legs that are not yet in `aggregates`. Most transactions that read many legs write nothing, and so
    /// never need them there. At most [`READ_ROWS_MAX`].
    unsorted_legs: Vec<(AggregateId, RowRead, LegId)>,
    absent_legs: BTreeSet<LegId>,
    whole: [bool; KINDS],
    /// Whether `legs` was read other than by leg id or rotation id.
    scanned_legs: bool,
    conditions: Vec<Arc<Condition>>,
    /// Whether some read cannot be validated by aggregate versions alone.
    beyond_versions: bool,
    /// The kinds that a SERIALIZABLE transaction has read without a condition.
    unconditional: [bool; KINDS],
    /// Whether [`CONDITIONS_MAX`] was exceeded, so that everything counts as read.
    everything: bool,
    /// The columns of each [renewed](Reads::renew) leg in which coarse reads still count. At most [`READ_ROWS_MAX`].
    pub(super) stale_columns: BTreeMap<LegId, ColumnSet>,
    /// The other rows that were renewed in all columns, for which no coarse read counts. At most [`READ_ROWS_MAX`].
    pub(super) renewed: RowKeys,
}

impl Reads {
    /// Creates a read set that records predicates, for a SERIALIZABLE transaction.
    pub fn of_conditions() -> Self {
        Self { kind: ReadKind::Conditions, ..Self::default() }
    }

    /// Creates a read set for the queries of a READ COMMITTED transaction. It omits the rows of the `ignored` tables, but
    /// not the values that they show of other rows.
    pub fn of_values(ignored: Vec<Target>) -> Self {
        Self { kind: ReadKind::Values, ignored, ..Self::default() }
    }

    /// Returns a handle for one statement that adds to `reads`, and also collects the streams of the rows that it
    /// selects from `tables`.
    pub fn matching_versions(reads: Option<&Self>, tables: &[Versioned]) -> Self {
        Self {
            set: reads.map_or_default(|it| Arc::clone(&it.set)),
            kind: reads.map_or(ReadKind::Nothing, |it| it.kind),
            ignored: reads.map_or_default(|it| it.ignored.clone()),
            matched: Some(MatchedVersions::new(tables)),
        }
    }

    /// Returns a handle that adds to the same set, but collects no streams.
    pub(crate) fn without_matching(&self) -> Self {
        let (set, ignored) = (Arc::clone(&self.set), self.ignored.clone());
        Self { set, kind: self.kind, ignored, matched: None }
    }

    /// Takes the streams that a handle of [`Self::matching_versions`] has collected so far.
    pub fn take_matched(&self) -> Result<BTreeSet<AggregateId>> {
        self.matched.as_ref().map_or_else(|| Ok(BTreeSet::new()), MatchedVersions::take)
    }

    /// Returns whether a scan must report the rows of a relation.
    pub(crate) fn keeps_rows_of(&self, relation: Tracked) -> bool {
        self.records_shown_by(relation) || self.matched_in(relation).is_some()
    }

    /// Returns whether the values that a relation shows of other rows enter the set.
    pub(super) fn records_shown_by(&self, relation: Tracked) -> bool {
        let shows_others = matches!(relation, Tracked::Rotations | Tracked::AirplaneRotations);
        self.records(relation) || (shows_others && self.kind == ReadKind::Values)
    }

    /// Returns whether the rows of a relation enter the set.
    pub(super) fn records(&self, relation: Tracked) -> bool {
        matches!(self.kind, ReadKind::Rows | ReadKind::Values)
            && self.ignored.iter().all(|it| Tracked::of_table(*it) != relation)
    }

    pub(super) fn matched_in(&self, relation: Tracked) -> Option<&MatchedVersions> {
        self.matched.as_ref().filter(|it| it.covers(relation))
    }

    /// Returns whether predicates are recorded instead of rows.
    pub(crate) fn keeps_conditions(&self) -> bool {
        self.kind == ReadKind::Conditions
    }

    /// Returns whether the absence of a row is recorded.
    pub(super) fn keeps_absence(&self) -> bool {
        self.kind == ReadKind::Rows
    }

    /// Returns a measure of the work of checking the set, which is 0 if no read has been recorded.
    pub fn size(&self) -> usize {
        let set = self.set.lock();
        if set.has_overflowed() { READ_ROWS_MAX } else { set.tracked() }
    }

    /// Records a read of every leg, unless predicates are recorded.
    pub fn note_all_legs(&self) {
        if self.records(Tracked::Legs) {
            let mut set = self.set.lock();
            set.read_whole(AggregateKind::Rotation);
            set.read_whole(AggregateKind::Flight);
        }
    }

    /// Records a read of every row of every table.
    pub(super) fn note_all_rows(&self) {
        let mut set = self.set.lock();
        for kind in AggregateKind::OF_SCHEDULE {
            set.read_whole(kind);
        }
    }

    /// Records a read of a past state. It cannot change, but its values can still be the current ones, as those of
    /// `AS OF now()` are. A write of them could then lose an update.
    pub fn note_past_rows(&self) {
        if self.kind == ReadKind::Values {
            self.note_all_rows();
        }
    }

    /// Records the rows that a scan of `relation` has selected.
    pub(super) fn note_selected(
        &self,
        relation: Tracked,
        rows: Vec<(AggregateId, Version, Part)>,
        columns: ColumnSet,
    ) {
        if let Some(matched) = self.matched_in(relation) {
            matched.extend(rows.iter().map(|(id, ..)| *id));
        }
        if self.records(relation) {
            self.note_columns(rows, columns);
        } else if self.records_shown_by(relation) {
            self.note(rows.into_iter().filter(|(.., part)| *part == Part::LegTimes));
        }
    }

    /// Records reads of aggregate parts. The oldest version of each part is kept.
    pub fn note(&self, read: impl IntoIterator<Item = (AggregateId, Version, Part)>) {
        self.note_columns(read, ColumnSet::ALL);
    }

    /// Like [`Reads::note`], for rows of which only `columns` were read.
    pub(super) fn note_columns(
        &self,
        read: impl IntoIterator<Item = (AggregateId, Version, Part)>,
        columns: ColumnSet,
    ) {
        let mut set = self.set.lock();
        for (id, version, part) in read {
            set.note(id, RowRead { version, columns }, part);
        }
    }

    /// Like [`Reads::note_selected`] for `legs`, but faster for many rows.
    pub(super) fn note_legs(&self, mut legs: Vec<(AggregateId, RowRead, LegId)>) {
        if let Some(matched) = self.matched_in(Tracked::Legs) {
            matched.extend(legs.iter().map(|(id, ..)| *id));
        }
        if !self.records(Tracked::Legs) {
            return;
        }

        let mut set = self.set.lock();
        if set.unsorted_legs.len() + legs.len() > READ_ROWS_MAX {
            set.sort_legs();
        }
        if set.unsorted_legs.is_empty() {
            set.unsorted_legs = legs;
        } else {
            set.unsorted_legs.append(&mut legs);
        }
    }

    /// Records that one scan has read more than [`READ_ROWS_MAX`] rows, so that the whole aggregates of all rows read
    /// so far count as read.
    pub(crate) fn note_too_many_rows(&self) {
        if !self.records(Tracked::Legs) {
            return;
        }
        let mut set = self.set.lock();
        let mut seen = FxHashSet::default();
        for (id, read, _) in std::mem::take(&mut set.unsorted_legs) {
            if seen.insert((id, read.version.0)) {
                set.note(id, read, Part::Whole);
            }
        }
        set.read_aggregates_of_rows();
    }

    /// Records that a lookup found no leg with this id. Beyond [`READ_AGGREGATES_MAX`] such lookups, all rotations and
    /// flights count as read instead.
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

    /// Records that `legs` was read other than by leg id or rotation id.
    pub(crate) fn note_scanned_legs(&self) {
        self.set.lock().scanned_legs = true;
    }

    /// Records a read predicate. Beyond [`CONDITIONS_MAX`] predicates, discards them all, and everything counts as
    /// read.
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

    /// Records a read that cannot be validated by aggregate versions alone.
    pub(crate) fn note_beyond_versions(&self) {
        self.set.lock().beyond_versions = true;
    }

    /// Lowers the recorded read versions of an aggregate to at most `version`. Later versions came from the
    /// transaction's own uncommitted events, so such a read counts as a read of `version`.
    pub fn clamp(&self, id: &AggregateId, version: Version) {
        let mut set = self.set.lock();
        set.sort_legs();
        if let Some(read) = set.aggregates.get_mut(id) {
            read.clamp(version);
        }
    }

    /// Returns a copy of the current read set.
    pub fn get(&self) -> ReadSet {
        self.with_set(ReadSet::clone)
    }

    /// Forgets the earlier reads of the `returned` columns in some `rows` of a table, because the client has read them
    /// again under a lock. The caller must validate those rows from now on.
    pub fn renew(&self, table: Target, rows: &RowKeys, returned: &BTreeSet<usize>) {
        // The lock proves that the key exists, and a change to a shared version is no conflict.
        let is_stale = |column: &usize| {
            !returned.contains(column) && Tracked::of_table(table).shared_version() != Some(*column)
        };
        let stale = ColumnSet::of((table.key_columns()..table.columns().len()).filter(is_stale));

        let mut set = self.set.lock();
        if set.stale_columns.len() + set.renewed.len() + rows.len() <= READ_ROWS_MAX {
            for leg in &rows.legs {
                let columns = set.stale_columns.entry(*leg).or_insert(stale);
                *columns = columns.intersection(stale);
            }
            if stale.is_empty() {
                set.renewed.extend_without_legs(rows);
            }
        }

        set.sort_legs();
        set.aggregates.retain(|id, read| {
            read.legs.retain(|leg, it| !rows.contains(id, Part::Leg(*leg)) || it.retain(stale));
            read.itself.take_if(|it| rows.aggregates.contains(id) && !it.retain(stale));
            read.parts().next().is_some()
        });
        set.count_rows();
    }

    /// Adds the reads of `other`, which must have only values.
    pub fn extend(&self, other: &Self) {
        debug_assert_eq!(other.kind, ReadKind::Values, "only values are copied");
        let other = other.get();
        let mut set = self.set.lock();
        for kind in AggregateKind::OF_SCHEDULE.into_iter().filter(|it| other.reads_whole(*it)) {
            set.read_whole(kind);
        }
        other.copy_parts(&mut set, |_, _| true);
    }

    /// Returns the airplanes on which the assignments and maintenance periods of `rows` were read, if they were never read
    /// on their present one.
    pub fn former_airplanes(&self, rows: &RowKeys) -> Vec<(AggregateId, LegId)> {
        self.with_set(|set| {
            let is_unread = |(id, child): &(AggregateId, LegId)| {
                set.of(id).is_none_or(|read| !read.legs.contains_key(child))
            };
            set.on_any_airplane(rows.children_of_airplanes().filter(is_unread))
        })
    }

    /// Calls `visit` with the set.
    pub(super) fn with_set<T>(&self, visit: impl FnOnce(&ReadSet) -> T) -> T {
        let mut set = self.set.lock();
        set.sort_legs();
        visit(&set)
    }
}

impl PartsRead {
    /// Caps all recorded versions at `version`.
    pub fn clamp(&mut self, version: Version) {
        self.version = version.min(self.version);
        self.leg_times = self.leg_times.map(|it| it.min(version));
        for read in self.itself.iter_mut().chain(self.legs.values_mut()) {
            read.clamp(version);
        }
    }

    /// Returns each part that was read, at least once.
    pub fn each_part(&self) -> impl Iterator<Item = Part> {
        self.parts().map(|(part, _)| part)
    }

    /// Returns reads from which [`ReadSet::note`] rebuilds this value.
    fn parts(&self) -> impl Iterator<Item = (Part, RowRead)> {
        let oldest = RowRead::of_all_columns(self.version);
        let of_aggregate = [
            self.whole.then_some((Part::Whole, oldest)),
            self.no_legs.then_some((Part::NoLegs, oldest)),
            self.leg_times.map(|version| (Part::LegTimes, RowRead::of_all_columns(version))),
            self.time_zone.then_some((Part::TimeZone, oldest)),
            self.bare.then_some((Part::Bare, oldest)),
        ];
        let legs = self.legs.iter().map(|(leg, read)| (Part::Leg(*leg), *read));
        let rows = legs.chain(self.itself.map(|reads| (Part::Itself, reads)));
        let of_rows = rows.flat_map(|(part, reads)| reads.each().map(move |read| (part, read)));
        of_aggregate.into_iter().flatten().chain(of_rows)
    }
}

impl ReadSet {
    /// Iterates over the aggregates that were read, with the parts read of each.
    pub fn aggregates(&self) -> impl Iterator<Item = (&AggregateId, &PartsRead)> {
        self.aggregates.iter()
    }

    /// Returns the parts read of one aggregate, if any.
    pub fn of(&self, id: &AggregateId) -> Option<&PartsRead> {
        self.aggregates.get(id)
    }

    /// Returns whether the transaction observed that the rotation described by `read` has no legs.
    pub fn saw_no_legs(&self, read: &PartsRead) -> bool {
        read.no_legs || (read.bare && self.scanned_legs)
    }

    /// Returns the ids of legs that were looked up and not found.
    pub fn absent_legs(&self) -> &BTreeSet<LegId> {
        &self.absent_legs
    }

    /// Whether all aggregates of a kind count as read.
    pub fn reads_whole(&self, kind: AggregateKind) -> bool {
        self.whole[kind.place()]
    }

    /// Whether [`READ_AGGREGATES_MAX`] was exceeded, so that the set does not name all aggregates that were read.
    pub fn has_overflowed(&self) -> bool {
        self.whole.contains(&true)
    }

    /// Whether a SERIALIZABLE transaction has read aggregates of a kind without a condition.
    pub fn reads_unconditionally(&self, kind: AggregateKind) -> bool {
        self.unconditional[kind.place()]
    }

    /// Returns whether everything counts as read because [`CONDITIONS_MAX`] was exceeded.
    pub fn reads_everything(&self) -> bool {
        self.everything
    }

    /// The conditions of a SERIALIZABLE transaction.
    pub fn conditions(&self) -> &[Arc<Condition>] {
        &self.conditions
    }

    /// Returns whether at least one read cannot be validated by aggregate versions alone.
    pub fn has_ranges(&self) -> bool {
        !self.absent_legs.is_empty() || self.has_coarse_reads()
    }

    /// Returns the number of aggregates, legs and absent legs that are tracked individually.
    pub fn tracked(&self) -> usize {
        self.aggregates.len() + self.rows + self.unsorted_legs.len() + self.absent_legs.len()
    }

    /// Returns whether some read can only be validated by examining all concurrent changes.
    pub fn has_coarse_reads(&self) -> bool {
        self.everything || self.beyond_versions || self.has_overflowed()
    }

    fn sort_legs(&mut self) {
        for (id, read, leg) in std::mem::take(&mut self.unsorted_legs) {
            self.note(id, read, Part::Leg(leg));
        }
    }

    /// Returns only the exact reads of `rows`, wherever they were stored then.
    pub(super) fn of_rows(&self, rows: &RowKeys) -> Self {
        let moved: BTreeSet<_> =
            self.on_any_airplane(rows.children_of_airplanes()).into_iter().collect();
        let mut reads = Self::default();
        self.copy_parts(&mut reads, |id, part| {
            rows.contains(id, part) || matches!(part, Part::Leg(it) if moved.contains(&(*id, it)))
        });
        reads
    }

    /// Returns the rows of any airplane that were read, and have the id of one of the `children`.
    fn on_any_airplane(
        &self,
        children: impl Iterator<Item = (AggregateId, LegId)>,
    ) -> Vec<(AggregateId, LegId)> {
        let wanted: BTreeSet<LegId> = children.map(|(_, child)| child).collect();
        if wanted.is_empty() {
            return Vec::new();
        }

        let airplanes = self.aggregates().filter(|(id, _)| matches!(id, AggregateId::Airplane(_)));
        let read = airplanes.flat_map(|(id, read)| read.legs.keys().map(|child| (*id, *child)));
        read.filter(|(_, child)| wanted.contains(child)).collect()
    }

    fn copy_parts(&self, target: &mut Self, is_wanted: impl Fn(&AggregateId, Part) -> bool) {
        for (id, parts) in &self.aggregates {
            for (part, read) in parts.parts().filter(|(part, _)| is_wanted(id, *part)) {
                target.note(*id, read, part);
            }
        }
    }

    fn note(&mut self, id: AggregateId, row: RowRead, part: Part) {
        if self.whole[AggregateKind::of(&id).place()] {
            return;
        }
        if !self.aggregates.contains_key(&id) && self.aggregates.len() >= READ_AGGREGATES_MAX {
            self.read_most_frequent();
            return self.note(id, row, part);
        }
        let version = row.version;
        let first = || PartsRead { version, ..PartsRead::default() };
        let read = self.aggregates.entry(id).or_insert_with(first);
        read.version = version.min(read.version);
        match part {
            Part::Conditional => {}
            _ if read.whole => {}
            Part::Itself => read.itself.get_or_insert(RowReads::new(row)).add(row),
            Part::Bare => read.bare = true,
            Part::NoLegs => read.no_legs = true,
            Part::LegTimes => {
                read.leg_times = Some(read.leg_times.map_or(version, |it| it.min(version)));
            }
            Part::TimeZone => read.time_zone = true,
            Part::Whole => read.whole = true,
            Part::Leg(leg) => {
                let before = read.legs.entry(leg).or_insert_with(|| {
                    self.rows += 1;
                    RowReads::new(row)
                });
                before.add(row);
            }
        }
        if self.rows > READ_ROWS_MAX {
            self.read_aggregates_of_rows();
        }
    }

    /// Replaces the per-leg records by marking their aggregates as wholly read.
    fn read_aggregates_of_rows(&mut self) {
        for read in self.aggregates.values_mut().filter(|read| !read.legs.is_empty()) {
            *read = PartsRead { version: read.version, whole: true, ..PartsRead::default() };
        }
        self.rows = 0;
    }

    /// Marks all aggregates of the most frequent kind as read, which frees their entries.
    fn read_most_frequent(&mut self) {
        let mut counts = [0_usize; KINDS];
        self.aggregates.keys().for_each(|id| counts[AggregateKind::of(id).place()] += 1);
        let most = AggregateKind::OF_SCHEDULE.into_iter().max_by_key(|kind| counts[kind.place()]);
        self.read_whole(most.unwrap_or(AggregateKind::Flight));
    }

    fn read_whole(&mut self, kind: AggregateKind) {
        self.whole[kind.place()] = true;
        self.aggregates.retain(|id, _| AggregateKind::of(id) != kind);
        self.count_rows();
    }

    fn count_rows(&mut self) {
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
    fn keeps_the_oldest_read_version() {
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
        assert_eq!(read.of(&rotation(1)).unwrap().legs[&LegId(id(1))].oldest.version, Version(7));
        reads.clamp(&rotation(1), Version(2));
        reads.clamp(&rotation(9), Version(2));
        let read = reads.get();
        assert_eq!(read.aggregates().count(), 2);
        let first = read.of(&rotation(1)).unwrap();
        assert_eq!((first.version, first.itself.unwrap().oldest.version), (Version(2), Version(2)));
        assert_eq!(first.legs[&LegId(id(1))].oldest.version, Version(2));
    }

    #[test]
    fn aggregate_overflow_marks_a_whole_kind_as_read() {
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
    fn leg_overflow_marks_whole_aggregates_as_read() {
        let reads = Reads::default();
        reads.note([(rotation(1), Version(4), Part::Itself)]);
        reads.note((0..=READ_ROWS_MAX).map(|number| (rotation(2), Version(4), leg(number))));
        let read = reads.get();
        assert!(read.of(&rotation(2)).unwrap().whole && !read.of(&rotation(1)).unwrap().whole);
        assert!(!read.has_ranges(), "the aggregate version covers the read");
    }

    #[test]
    fn the_reads_of_written_rows_follow_a_moved_leg() {
        let mut written = RowKeys::default();
        written.insert(rotation(2), leg(1));
        let reads = Reads::default();
        reads.note([(rotation(1), Version(4), leg(1)), (rotation(3), Version(4), leg(2))]);

        let exact = reads.get().of_rows(&written);
        assert_eq!(exact.aggregates().map(|(id, _)| *id).collect::<Vec<_>>(), [rotation(1)]);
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
