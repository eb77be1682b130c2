//! The row changes of one batch of the fold, layered over the stored rows.
//!
//! It plays the role that [`Overlay`](super::overlay::Overlay) plays for an open transaction. The fold reads most of
//! its writes back by key only, or not at all. So only the tables that it scans by range are kept sorted, and the rest
//! is sorted once, when the batch is written. Range scans of the other tables work, but are slow.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

use super::Store;
use super::overlay::Pending;
use super::sorted_changes::SortedChanges;
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor, WriteRows};
use crate::resources::parallel::threads_for;

/// The maximum capacity, in changes, that a cleared batch retains.
const RETAINED_CAPACITY: Threshold = Threshold::new(4096, 4);

/// The maximum key length in the hash map. Longer keys go to the sorted map.
const SHORT_BYTES_MAX: usize = 31;

/// The data structure that buffers the changes of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BufferKind {
    /// A sorted map, for tables that the fold scans by range.
    Ordered,
    /// A sorted map that can be written before the batch ends, for tables in which one event can change any number of
    /// rows.
    Spillable,
    /// A hash map, for tables that the fold reads by key.
    ByKey,
    /// An append-only list, for tables that the fold does not read.
    AppendOnly,
}

fn table_buffer_kind(table: u8) -> BufferKind {
    match table {
        table::COUNTS
        | table::VERSIONS
        | table::AIRPORTS
        | table::AIRPLANES
        | table::ROTATIONS
        | table::LEGS
        | table::FILINGS
        | table::EXTENTS
        | table::DESIGNATORS => BufferKind::ByKey,
        table::DEPARTURES
        | table::FILED_IDS
        | table::LEG_HISTORY
        | table::AIRPORT_HISTORY
        | table::AIRPLANE_HISTORY
        | table::ROTATION_HISTORY
        | table::FILING_HISTORY
        | table::FORMER_DESIGNATORS
        | table::AIRPLANE_REMOVALS
        | table::AIRPLANE_EDITS
        | table::FLIGHT_VERSIONS
        | table::PAST_ASSIGNMENTS => BufferKind::AppendOnly,
        table::GROUND_TIME | table::AIRPLANE | table::STEPS => BufferKind::Spillable,
        _ => BufferKind::Ordered,
    }
}

fn buffer_kind(key: &[u8]) -> BufferKind {
    match table_buffer_kind(key[0]) {
        BufferKind::ByKey if key.len() > SHORT_BYTES_MAX => BufferKind::Ordered,
        buffer_kind => buffer_kind,
    }
}

/// A short key, stored inline and padded to a fixed size. The last byte is its length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ShortKey([u8; SHORT_BYTES_MAX + 1]);

impl ShortKey {
    fn new(key: &[u8]) -> Self {
        let mut bytes = [0; SHORT_BYTES_MAX + 1];
        bytes[..key.len()].copy_from_slice(key);
        bytes[SHORT_BYTES_MAX] = u8::try_from(key.len()).expect("the key fits the short form");
        Self(bytes)
    }

    fn bytes(&self) -> &[u8] {
        &self.0[..usize::from(self.0[SHORT_BYTES_MAX])]
    }
}

impl Hash for ShortKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for eight in self.0.as_chunks::<8>().0 {
            state.write_u64(u64::from_le_bytes(*eight));
        }
    }
}

/// The location of a key or value in the batch's byte arena.
#[derive(Clone, Copy, Debug)]
struct ByteRange {
    start: u32,
    length: u32,
}

/// An arena of keys and values. Offsets fit 32 bits, because a batch is written long before it reaches 4 GB.
#[derive(Debug, Default)]
struct Bytes(Vec<u8>);

impl Bytes {
    fn push(&mut self, bytes: &[u8]) -> ByteRange {
        let number = |number: usize| u32::try_from(number).expect("a batch is below 4 GB");
        let place = ByteRange { start: number(self.0.len()), length: number(bytes.len()) };
        self.0.extend_from_slice(bytes);
        place
    }

    fn range(place: ByteRange) -> std::ops::Range<usize> {
        let number = |number: u32| usize::try_from(number).expect("usize has 32 bits or more");
        number(place.start)..number(place.start) + number(place.length)
    }

    fn at(&self, place: ByteRange) -> &[u8] {
        &self.0[Self::range(place)]
    }
}

/// Buffered row changes. A change without a value is a deletion.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    ordered: Pending,
    spillable: Pending,
    by_key: FxHashMap<ShortKey, BufferedRow>,
    // Key and value of each change, in insertion order.
    append_only: Vec<(ByteRange, Option<ByteRange>)>,
    // The arena for `by_key` and `append_only`.
    bytes: Bytes,
    // Presorted changes that are never read back. They override the changes in the fields above.
    runs: Vec<SortedChanges>,
}

/// A changed or prefetched row in the hash map.
#[derive(Clone, Copy, Debug)]
struct BufferedRow {
    // `None` if the row does not exist.
    value: Option<ByteRange>,
    // False if the row was only prefetched.
    changed: bool,
}

/// A row's key and its new value, which is `None` for a deletion.
#[derive(Clone, Copy, Debug)]
struct RowChange<'a> {
    // The first eight bytes of the key as an integer, which decides most comparisons.
    start: u64,
    key: &'a [u8],
    value: Option<&'a [u8]>,
}

impl<'a> RowChange<'a> {
    fn new(key: &'a [u8], value: Option<&'a [u8]>) -> Self {
        let mut start = [0; 8];
        let length = key.len().min(8);
        start[..length].copy_from_slice(&key[..length]);
        Self { start: u64::from_be_bytes(start), key, value }
    }

    fn place(&self) -> (u64, &'a [u8]) {
        (self.start, self.key)
    }
}

impl Batch {
    /// Discards all changes, and frees the memory if the batch was large.
    fn clear(&mut self) {
        if self.by_key.capacity().max(self.append_only.capacity()) > RETAINED_CAPACITY.get() {
            *self = Self::default();
            return;
        }
        self.ordered.clear();
        self.spillable.clear();
        self.by_key.clear();
        self.append_only.clear();
        self.bytes.0.clear();
        self.runs.clear();
    }

    /// Adds presorted changes to one table. Their key range must not overlap that of another run. The batch must not
    /// change or read these rows afterwards.
    pub(crate) fn push_run(&mut self, run: SortedChanges) {
        if !run.is_empty() {
            self.runs.push(run);
        }
    }

    /// Empties the batch, and returns the final change of each row: one list for each changed table, in key order.
    pub(crate) fn take_tables(&mut self) -> Vec<SortedChanges> {
        let mut runs = std::mem::take(&mut self.runs);
        runs.sort_unstable_by(|a, b| a.key(0).cmp(&b.key(0)));
        let threads = threads_for(runs.iter().map(SortedChanges::len).sum());
        let singles = self.sorted();
        let mut tables: BTreeMap<u8, (&[RowChange<'_>], Vec<SortedChanges>)> = singles
            .chunk_by(|a, b| a.key[0] == b.key[0])
            .map(|of_table| (of_table[0].key[0], (of_table, Vec::new())))
            .collect();
        for run in runs {
            tables.entry(run.table()).or_default().1.push(run);
        }
        let tables =
            threads.each(tables.into_values().collect(), |(singles, runs)| combine(singles, runs));
        self.clear();
        tables
    }

    /// Returns the final change of each row, in key order, excluding presorted changes.
    fn sorted(&self) -> Vec<RowChange<'_>> {
        let changes = self.spillable.len() + self.by_key.len() + self.append_only.len();
        let mut all = Vec::with_capacity(self.ordered.len() + changes);
        let ordered = self.ordered.iter().chain(self.spillable.iter());
        all.extend(ordered.map(|(key, value)| RowChange::new(key, value)));
        let value = |place: Option<ByteRange>| place.map(|place| self.bytes.at(place));
        let by_key = self.by_key.iter().filter(|(_, known)| known.changed);
        all.extend(by_key.map(|(key, known)| RowChange::new(key.bytes(), value(known.value))));
        let append_only = self.append_only.iter();
        all.extend(append_only.map(|(key, it)| RowChange::new(self.bytes.at(*key), value(*it))));
        // The sort is stable, so a later change of a key follows and replaces an earlier one.
        all.sort_by(|a, b| a.place().cmp(&b.place()));
        all.dedup_by(|later, earlier| {
            let same = later.key == earlier.key;
            if same {
                earlier.value = later.value;
            }
            same
        });
        all
    }

    /// Sets the value at `key`.
    pub(crate) fn put(&mut self, key: Key, value: &[u8]) {
        match buffer_kind(&key) {
            BufferKind::Ordered => self.ordered.put(key, value),
            BufferKind::Spillable => self.spillable.put(key, value),
            BufferKind::ByKey => self.put_by_key(ShortKey::new(&key), value),
            BufferKind::AppendOnly => {
                let change = (self.bytes.push(&key), Some(self.bytes.push(value)));
                self.append_only.push(change);
            }
        }
    }

    fn put_by_key(&mut self, key: ShortKey, value: &[u8]) {
        let Self { by_key, bytes, .. } = self;
        let known = by_key.entry(key).or_insert(BufferedRow { value: None, changed: true });
        known.changed = true;
        let before = known.value.map(Bytes::range);
        match before.filter(|before| before.len() == value.len()) {
            // Versions and rotations are updated repeatedly, so overwrite the value in place.
            Some(before) => bytes.0[before].copy_from_slice(value),
            None => known.value = Some(bytes.push(value)),
        }
    }

    /// Deletes the row at `key`.
    pub(crate) fn delete(&mut self, key: Key) {
        match buffer_kind(&key) {
            BufferKind::Ordered => self.ordered.delete(key),
            BufferKind::Spillable => self.spillable.delete(key),
            BufferKind::ByKey => {
                self.by_key.insert(ShortKey::new(&key), BufferedRow { value: None, changed: true });
            }
            BufferKind::AppendOnly => {
                let change = (self.bytes.push(&key), None);
                self.append_only.push(change);
            }
        }
    }

    /// Returns the changes within a key range as a sorted map.
    fn within(&self, range: &Range) -> Pending {
        let mut within = Pending::default();
        for changed in self.sorted() {
            let key = Key::from(changed.key);
            if key < range.from || range.to.as_ref().is_some_and(|to| key >= *to) {
                continue;
            }
            within.set(key, changed.value);
        }
        within
    }
}

/// Combines one table's single changes with its consecutive runs. If both change a row, the run wins.
fn combine(singles: &[RowChange<'_>], mut runs: Vec<SortedChanges>) -> SortedChanges {
    if singles.is_empty() && runs.len() == 1 {
        return runs.swap_remove(0);
    }
    let bytes = singles.iter().map(|it| it.key.len() + it.value.map_or(0, <[u8]>::len));
    let mut combined = SortedChanges::with_capacity(
        singles.len() + runs.iter().map(SortedChanges::len).sum::<usize>(),
        bytes.chain(runs.iter().map(SortedChanges::bytes)).sum(),
    );
    let mut singles = singles.iter().peekable();
    for run in runs {
        let mut copied = 0;
        while let Some(single) = singles.next_if(|single| Some(single.key) <= run.last_key()) {
            let end = run.position_from(copied, single.key);
            combined.extend(&run, copied..end);
            copied = end;
            if run.key(end) != Some(single.key) {
                combined.add((single.key, single.value));
            }
        }
        combined.extend(&run, copied..run.len());
    }
    singles.for_each(|single| combined.add((single.key, single.value)));
    combined
}

/// Returns whether every table that the range touches has this kind of buffer.
fn has_kind(range: &Range, kind: BufferKind) -> bool {
    let Some(from) = range.from.first() else { return false };
    let to = match range.to.as_deref() {
        Some([next]) => next.saturating_sub(1),
        Some([last, ..]) => *last,
        Some([]) | None => u8::MAX,
    };
    (*from..=to).all(|table| table_buffer_kind(table) == kind)
}

/// The early writing of a batch's violations.
#[derive(Debug)]
pub(crate) struct Spill {
    /// The store beneath the batch.
    pub(crate) store: Store,
    /// The memory of the spillable changes at which they are written, in bytes.
    pub(crate) bytes_max: usize,
    /// Whether a part of the current batch is in the store.
    pub(crate) has_written: bool,
}

/// A view of stored rows with the changes of a [`Batch`] applied on top.
#[derive(Debug)]
pub(crate) struct Batched<B> {
    /// The underlying rows, which buffered changes do not modify.
    pub(crate) base: B,
    /// The buffered changes.
    pub(crate) batch: Batch,
    pub(crate) spill: Option<Spill>,
}

impl<B: ReadRows> Batched<B> {
    pub(crate) fn new(base: B) -> Self {
        Self { base, batch: Batch::default(), spill: None }
    }
}

impl<B: ReadRows> ReadRows for Batched<B> {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        let batch = &self.batch;
        let changed = match buffer_kind(key) {
            BufferKind::Ordered => return batch.ordered.get_above(&self.base, key, read),
            BufferKind::Spillable => return batch.spillable.get_above(&self.base, key, read),
            BufferKind::ByKey => batch.by_key.get(&ShortKey::new(key)).map(|known| known.value),
            BufferKind::AppendOnly => {
                let mut changes = batch.append_only.iter();
                changes.rfind(|(changed, _)| batch.bytes.at(*changed) == key).map(|it| it.1)
            }
        };
        match changed {
            Some(value) => value.map(|place| read(batch.bytes.at(place))).transpose(),
            None => self.base.get(key, read),
        }
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        if has_kind(range, BufferKind::Ordered) {
            return self.batch.ordered.visit_above(&self.base, range, direction, visitor);
        }
        if has_kind(range, BufferKind::Spillable) {
            return self.batch.spillable.visit_above(&self.base, range, direction, visitor);
        }
        self.batch.within(range).visit_above(&self.base, range, direction, visitor)
    }
}

impl<B: ReadRows> WriteRows for Batched<B> {
    fn put(&mut self, key: Key, value: &[u8]) {
        self.batch.put(key, value);
    }

    fn delete(&mut self, key: Key) {
        self.batch.delete(key);
    }

    fn limit_memory(&mut self) -> Result<()> {
        let bytes = self.batch.spillable.bytes();
        let Some(spill) = self.spill.as_mut().filter(|it| bytes > it.bytes_max) else {
            return Ok(());
        };
        let spillable = std::mem::take(&mut self.batch.spillable);
        let mut part = Batch { spillable, ..Batch::default() };
        part.put(Store::partial_batch_key(), &1_u64.to_be_bytes());
        spill.has_written = true;
        spill.store.write_tables(part.take_tables())
    }

    fn read_ahead(&mut self, mut keys: Vec<Key>) -> Result<()> {
        let Batch { by_key, bytes, .. } = &mut self.batch;
        let is_unknown = |key: &[u8]| !by_key.contains_key(&ShortKey::new(key));
        keys.retain(|key| buffer_kind(key) == BufferKind::ByKey && is_unknown(key));
        keys.sort_unstable();
        keys.dedup();
        self.base.get_all(&keys, &mut |key, value| {
            let value = value.map(|value| bytes.push(value));
            by_key.insert(ShortKey::new(key), BufferedRow { value, changed: false });
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {

    use proptest::prelude::*;
    use rotabase_engine::db::{DbOptions, StoreError};

    use super::*;
    use crate::layout::rows::MemoryRows;
    use crate::tests::scan;

    /// Returns a key in one of four tables, which cover three kinds of buffering.
    fn key(number: u8) -> Key {
        let tables = [table::RIVALS, table::LEGS, table::DEPARTURES, table::ROTATION_LEGS];
        Key::table(tables[usize::from(number % 4)]).bytes(&[number / 4])
    }

    #[test]
    fn a_store_with_a_partial_batch_does_not_open() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Store::open(directory.path(), 1, &DbOptions::default());
        let store = open().unwrap();
        let spill = Some(Spill { store: store.clone(), bytes_max: 0, has_written: false });
        let mut batched = Batched { spill, ..Batched::new(store) };
        batched.put(Key::table(table::GROUND_TIME), b"row");
        batched.limit_memory().unwrap();
        drop(batched);
        assert!(matches!(open(), Err(StoreError::Incompatible(_))));
    }

    proptest! {
        #[test]
        fn reads_through_a_batch_match_the_written_rows(
            base in prop::collection::vec((0u8..24, 0u8..4), 0..20),
            changes in prop::collection::vec((0u8..24, prop::option::of(prop::collection::vec(any::<u8>(), 0..2))), 0..40),
            from in 0u8..24,
            to in prop::option::of(0u8..24),
        ) {
            let base: MemoryRows = base.into_iter().map(|(at, value)| (key(at), vec![value])).collect();
            let mut written = base.clone();
            let mut batched = Batched::new(base.clone());
            for (number, (at, change)) in changes.into_iter().enumerate() {
                if number == 3 {
                    batched.read_ahead((0..20).rev().map(key).collect()).unwrap();
                }
                written.set(key(at), change.as_deref());
                batched.set(key(at), change.as_deref());
            }
            let within = Key::table(key(from)[0]);
            let ranges = [
                Range { from: key(from), to: to.map(key) },
                Range { from: Key::default(), to: None },
                Range::prefix(within),
            ];
            for range in ranges {
                for direction in [Direction::Forward, Direction::Backward] {
                    prop_assert_eq!(scan(&batched, &range, direction, usize::MAX), scan(&written, &range, direction, usize::MAX));
                }
            }
            for at in 0..24 {
                let value = |value: &[u8]| Ok(value.to_vec());
                prop_assert_eq!(batched.get(&key(at), value).unwrap(), ReadRows::get(&written, &key(at), value).unwrap());
            }
            let mut all = base;
            for (key, value) in batched.batch.take_tables().iter().flat_map(SortedChanges::iter) {
                all.set(key.into(), value);
            }
            prop_assert_eq!(all, written);
        }

        #[test]
        fn runs_override_single_changes(
            singles in prop::collection::btree_set(0u8..60, 0..30),
            presorted in prop::collection::btree_set(0u8..60, 0..30),
            run_length in 1usize..6,
        ) {
            let (mut batch, mut expected) = (Batch::default(), BTreeMap::new());
            for number in singles {
                batch.put(key(number), b"single");
                expected.insert(key(number), Some(b"single".as_slice()));
            }
            let mut presorted: Vec<Key> = presorted.into_iter().map(key).collect();
            presorted.sort();
            for keys in presorted.chunk_by(|a, b| a[0] == b[0]).flat_map(|it| it.chunks(run_length)).rev() {
                let mut run = SortedChanges::default();
                for key in keys {
                    run.delete(key);
                    expected.insert(key.clone(), None);
                }
                batch.push_run(run);
            }
            let tables = batch.take_tables();
            let taken = tables.iter().flat_map(SortedChanges::iter).map(|(key, value)| (Key::from(key), value));
            prop_assert_eq!(taken.collect::<Vec<_>>(), expected.into_iter().collect::<Vec<_>>());
            prop_assert!(batch.take_tables().is_empty());
        }
    }
}
