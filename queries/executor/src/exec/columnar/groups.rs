//! A hash table that groups rows by fixed-width columns. Each key is packed into a few 64-bit words, so that hashing
//! and comparison are inlined.

use std::sync::Arc;

use hashbrown::HashTable;
use rotabase_projection::column::{Column, ColumnKind, NO_ROW, Values, code_text, index};
use rotabase_values::Datum;
use rotabase_values::error::{Result, error};
use uuid::Uuid;

use super::flow::FlowColumn;

/// The maximum key length, in 64-bit words.
pub(super) const KEY_WORDS_MAX: usize = 4;

/// The overhead per group in bytes, apart from its key: the hash table entry and the position of its first row.
const ENTRY_BYTES: usize = 24;

/// The layout of a packed key: its columns and their offsets, in 32-bit half-words.
#[derive(Clone, Debug)]
pub(super) struct KeyShape {
    /// For each key column: its position in the chunk, its kind, and its offset in the key in 32-bit half-words.
    columns: Vec<(usize, ColumnKind, usize)>,
    /// The offset of the null bitmap, which has one bit per column. `None` if no column is nullable.
    nulls: Option<usize>,
    halves: usize,
}

impl KeyShape {
    /// Lays out a key over `columns`, each given as its position in the chunk and its type. Returns `None` if the key
    /// is too long or a column has no fixed width.
    pub(super) fn of(columns: &[(usize, FlowColumn)]) -> Option<Self> {
        let mut halves = 0;
        let mut placed = Vec::with_capacity(columns.len());
        for (column, FlowColumn { kind, .. }) in columns {
            placed.push((*column, *kind, halves));
            halves += key_bytes(*kind)? / 4;
        }
        let nulls = columns.iter().any(|(_, column)| column.nullable).then_some(halves);
        halves += usize::from(nulls.is_some());
        (halves <= 2 * KEY_WORDS_MAX).then_some(Self { columns: placed, nulls, halves })
    }

    /// Returns the key length in 64-bit words.
    pub(super) fn words(&self) -> usize {
        self.halves.div_ceil(2)
    }

    /// Returns the positions of the key columns in the chunk.
    pub(super) fn columns(&self) -> impl Iterator<Item = usize> + '_ {
        self.columns.iter().map(|(column, ..)| *column)
    }

    /// Replaces `keys` with the packed keys of `rows`.
    fn keys<const K: usize>(&self, of: &[Arc<Column>], rows: &[u32], keys: &mut Vec<[u64; K]>) {
        keys.clear();
        keys.resize(rows.len(), [0; K]);
        for (bit, (column, _, half)) in self.columns.iter().enumerate() {
            let column = &of[*column];
            put_values(column, rows, *half, keys);
            let (Some(nulls), Some(flags)) = (&column.nulls, self.nulls) else { continue };
            for (key, row) in keys.iter_mut().zip(rows) {
                if nulls[index(*row)] {
                    // The value stored for a null is arbitrary, so clear it to make all nulls equal.
                    clear(key, *half, width(column));
                    put(key, flags, 1 << bit);
                }
            }
        }
    }

    /// Unpacks one column of `key`. `bit` is the column's index in the key, and also its bit in the null bitmap. A
    /// dictionary-encoded column is decoded through `dictionary`.
    fn value<const K: usize>(
        &self,
        key: &[u64; K],
        bit: usize,
        dictionary: Option<&Vec<Datum>>,
    ) -> Datum {
        let half =
            |half: usize| u32::try_from(key[half / 2] >> (32 * (half % 2)) & MASK).unwrap_or(0);
        let two = |at: usize| u64::from(half(at)) | u64::from(half(at + 1)) << 32;
        let (_, kind, at) = self.columns[bit];
        if self.nulls.is_some_and(|flags| half(flags) >> bit & 1 == 1) {
            return Datum::Null;
        }
        match kind {
            ColumnKind::Bool => Datum::Bool(half(at) != 0),
            ColumnKind::Int4 => Datum::Int4(half(at).cast_signed()),
            ColumnKind::Date => Datum::Date(half(at).cast_signed()),
            ColumnKind::Code => code_text(half(at)),
            ColumnKind::Int8 => Datum::Int8(two(at).cast_signed()),
            ColumnKind::TimestampTz => Datum::TimestampTz(two(at).cast_signed()),
            ColumnKind::Uuid => Datum::Uuid(Uuid::from_u64_pair(two(at + 2), two(at))),
            ColumnKind::Dictionary | ColumnKind::Any => dictionary
                .and_then(|values| values.get(index(half(at))))
                .cloned()
                .unwrap_or_default(),
        }
    }
}

/// Returns the bytes that a value takes in a key, or `None` if the kind has no fixed width.
pub(super) fn key_bytes(kind: ColumnKind) -> Option<usize> {
    use ColumnKind::{Any, Bool, Code, Date, Dictionary, Int4, Int8, TimestampTz};
    match kind {
        Bool | Int4 | Date | Code | Dictionary => Some(4),
        Int8 | TimestampTz => Some(8),
        ColumnKind::Uuid => Some(16),
        Any => None,
    }
}

const MASK: u64 = 0xFFFF_FFFF;

/// Returns the width of a column's values in 32-bit half-words.
fn width(column: &Column) -> usize {
    match column.values {
        Values::Int4(_) | Values::Code(_) | Values::Placed(..) => 1,
        Values::Int8(_) => 2,
        Values::Uuid(_) => 4,
    }
}

fn put_values<const K: usize>(column: &Column, rows: &[u32], half: usize, keys: &mut [[u64; K]]) {
    match &column.values {
        Values::Int4(values) => {
            for (key, row) in keys.iter_mut().zip(rows) {
                put(key, half, values[index(*row)].cast_unsigned());
            }
        }
        Values::Code(values) | Values::Placed(values, _) => {
            for (key, row) in keys.iter_mut().zip(rows) {
                put(key, half, values[index(*row)]);
            }
        }
        Values::Int8(values) => {
            for (key, row) in keys.iter_mut().zip(rows) {
                put_two(key, half, values[index(*row)].cast_unsigned());
            }
        }
        Values::Uuid(values) => {
            for (key, row) in keys.iter_mut().zip(rows) {
                let (high, low) = Uuid::from_u128(values[index(*row)]).as_u64_pair();
                put_two(key, half, low);
                put_two(key, half + 2, high);
            }
        }
    }
}

#[inline]
fn put<const K: usize>(key: &mut [u64; K], half: usize, value: u32) {
    key[half / 2] |= u64::from(value) << (32 * (half % 2));
}

#[inline]
fn put_two<const K: usize>(key: &mut [u64; K], half: usize, value: u64) {
    if half.is_multiple_of(2) {
        key[half / 2] |= value;
    } else {
        key[half / 2] |= value << 32;
        key[half / 2 + 1] |= value >> 32;
    }
}

fn clear<const K: usize>(key: &mut [u64; K], half: usize, width: usize) {
    for half in half..half + width {
        key[half / 2] &= !(MASK << (32 * (half % 2)));
    }
}

/// A set of group keys, numbered in order of first appearance.
#[derive(Debug)]
pub(super) struct Groups<const K: usize> {
    shape: KeyShape,
    /// The partial hash and number of each group. Storing the hash lets resizing and most misses avoid reading the
    /// keys.
    table: HashTable<(u32, u32)>,
    keys: Vec<[u64; K]>,
    /// The first row of each group. Groups are output in this order, regardless of how chunks were distributed among
    /// threads.
    first: Vec<FirstRow>,
    rows: Vec<[u64; K]>,
    /// For each key column, its dictionary if it is dictionary-encoded.
    dictionaries: Vec<Option<Arc<Vec<Datum>>>>,
}

/// The chunk position and row number at which a group first appeared.
pub(super) type FirstRow = (u64, u32);

impl<const K: usize> Groups<K> {
    /// Creates an empty table.
    pub(super) fn new(shape: KeyShape) -> Self {
        let dictionaries = vec![None; shape.columns.len()];
        let (keys, first, rows) = (Vec::new(), Vec::new(), Vec::new());
        Self { shape, table: HashTable::new(), keys, first, rows, dictionaries }
    }

    /// Reserves capacity for `groups` more groups.
    pub(super) fn reserve(&mut self, groups: usize) {
        self.table.reserve(groups, |(hash, _)| spread(*hash));
        self.keys.reserve(groups);
        self.first.reserve(groups);
    }

    /// Removes all groups but keeps the allocated capacity.
    pub(super) fn clear(&mut self) {
        self.table.clear();
        self.keys.clear();
        self.first.clear();
    }

    /// The number of groups.
    pub(super) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Returns the approximate memory usage in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.len() * (ENTRY_BYTES + size_of::<[u64; K]>() + size_of::<FirstRow>())
    }

    /// Fills `numbers` with the group number of each of `rows`, creating groups as needed.
    pub(super) fn find(
        &mut self,
        columns: &[Arc<Column>],
        chunk: u64,
        rows: &[u32],
        numbers: &mut Vec<u32>,
    ) -> Result<()> {
        self.know_dictionaries(columns);
        let mut keys = std::mem::take(&mut self.rows);
        self.shape.keys(columns, rows, &mut keys);
        numbers.clear();
        numbers.reserve(rows.len());
        let mut last = None;
        for (key, row) in keys.iter().zip(rows) {
            // Adjacent rows often belong to the same group.
            let number = match last {
                Some((known, number)) if known == key => number,
                _ => self.number(key, (chunk, *row))?,
            };
            last = Some((key, number));
            numbers.push(number);
        }
        self.rows = keys;
        Ok(())
    }

    /// Returns the group number of each of `rows`, or [`NO_ROW`] if its group does not exist. `shape` locates the key
    /// in `columns`.
    pub(super) fn look_up(
        &self,
        shape: &KeyShape,
        columns: &[Arc<Column>],
        rows: &[u32],
    ) -> Vec<u32> {
        let mut keys = Vec::new();
        shape.keys(columns, rows, &mut keys);
        let mut last = None;
        let number = |key| match last {
            Some((known, number)) if known == key => number,
            _ => {
                let number = self.known(&key, hash(&key)).unwrap_or(NO_ROW);
                last = Some((key, number));
                number
            }
        };
        keys.into_iter().map(number).collect()
    }

    fn know_dictionaries(&mut self, columns: &[Arc<Column>]) {
        for (known, (column, ..)) in self.dictionaries.iter_mut().zip(&self.shape.columns) {
            if let (None, Values::Placed(_, values)) = (&known, &columns[*column].values) {
                *known = Some(Arc::clone(values));
            }
        }
    }

    /// Returns the hash partition of a group. `parts` must be a power of two.
    pub(super) fn part(&self, number: u32, parts: u32) -> u32 {
        // Use the middle bits, because the hash table uses the highest and lowest ones.
        hash(&self.keys[index(number)]) >> 16 & (parts - 1)
    }

    /// Appends some groups of `other` without indexing or deduplicating them. The result is only valid as input to
    /// [`Groups::merge`].
    pub(super) fn append(&mut self, other: &Self, numbers: &[u32]) {
        self.keys.extend(numbers.iter().map(|number| other.keys[index(*number)]));
        self.first.extend(numbers.iter().map(|number| other.first[index(*number)]));
        self.adopt_dictionaries(other);
    }

    fn adopt_dictionaries(&mut self, other: &Self) {
        for (own, other) in self.dictionaries.iter_mut().zip(&other.dictionaries) {
            if own.is_none() {
                own.clone_from(other);
            }
        }
    }

    /// Merges the groups of `other` into this table, and returns the new number of each.
    pub(super) fn merge(&mut self, other: &Self) -> Result<Vec<u32>> {
        self.adopt_dictionaries(other);
        let mut numbers = Vec::with_capacity(other.len());
        for (key, first) in other.keys.iter().zip(&other.first) {
            let number = self.number(key, *first)?;
            let seen = &mut self.first[index(number)];
            *seen = (*seen).min(*first);
            numbers.push(number);
        }
        Ok(numbers)
    }

    /// Returns the position of a group's first row.
    pub(super) fn seen(&self, number: u32) -> FirstRow {
        self.first[index(number)]
    }

    /// Returns one value of the key of group `number`. `column` is an index into the key columns, not a position in the
    /// chunk.
    pub(super) fn value(&self, number: u32, column: usize) -> Datum {
        let dictionary = self.dictionaries[column].as_deref();
        self.shape.value(&self.keys[index(number)], column, dictionary)
    }

    #[inline]
    fn known(&self, key: &[u64; K], hash: u32) -> Option<u32> {
        let keys = &self.keys;
        let found = |it: &(u32, u32)| it.0 == hash && keys[index(it.1)] == *key;
        self.table.find(spread(hash), found).map(|(_, number)| *number)
    }

    #[inline]
    fn number(&mut self, key: &[u64; K], first: FirstRow) -> Result<u32> {
        let hash = hash(key);
        if let Some(number) = self.known(key, hash) {
            return Ok(number);
        }
        let number = u32::try_from(self.keys.len())
            .map_err(|_| error!(PROGRAM_LIMIT_EXCEEDED, "too many groups in one statement"))?;
        self.table.insert_unique(spread(hash), (hash, number), |(hash, _)| spread(*hash));
        self.keys.push(*key);
        self.first.push(first);
        Ok(number)
    }
}

/// Computes a multiplicative hash, as in `FxHash`, and returns its upper half, which depends on all words of the key.
#[inline]
fn hash<const K: usize>(key: &[u64; K]) -> u32 {
    const FACTOR: u64 = 0xF135_7AEA_2E62_A9C5;
    let hash = key.iter().fold(0_u64, |hash, word| hash.wrapping_add(*word).wrapping_mul(FACTOR));
    u32::try_from((hash ^ hash >> 29).wrapping_mul(FACTOR) >> 32).unwrap_or_default()
}

/// Repeats a 32-bit hash in both halves of a word, because the hash table uses the highest and lowest bits.
#[inline]
fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;

    fn shown(values: &[Datum]) -> String {
        format!("{values:?}")
    }

    fn chunk(rows: &[(Option<i64>, String, Option<u128>, i32)]) -> [Arc<Column>; 4] {
        let kinds = [ColumnKind::TimestampTz, ColumnKind::Code, ColumnKind::Uuid, ColumnKind::Date];
        let mut columns = kinds.map(|kind| Column::with_capacity(kind, rows.len()));
        for (time, code, id, date) in rows {
            assert!(columns[0].push(&time.map_or(Datum::Null, Datum::TimestampTz)));
            assert!(columns[1].push(&Datum::text(code)));
            let id = id.map_or(Datum::Null, |id| Datum::Uuid(Uuid::from_u128(id)));
            assert!(columns[2].push(&id));
            assert!(columns[3].push(&Datum::Date(*date)));
        }
        columns.map(Arc::new)
    }

    fn values(groups: &Groups<4>, number: u32) -> String {
        let columns = 0..groups.shape.columns.len();
        shown(&columns.map(|column| groups.value(number, column)).collect::<Vec<_>>())
    }

    proptest! {
        #[test]
        fn packing_merging_and_partitioning_preserve_group_keys(
            rows in prop::collection::vec(
                (prop::option::of(-2..2i64), "[A-C]{0,4}", prop::option::of(any::<u128>().prop_map(|it| it << 127 | it & 1)), -1..2i32),
                1..60,
            ),
            order in Just([0usize, 1, 2, 3]).prop_shuffle(),
            cut in any::<prop::sample::Index>(),
        ) {
            let kinds = [
                (0, ColumnKind::TimestampTz, true),
                (1, ColumnKind::Code, false),
                (2, ColumnKind::Uuid, true),
                (3, ColumnKind::Date, false),
            ];
            let kinds = kinds.map(|(place, kind, nullable)| (place, FlowColumn { kind, nullable }));
            // A key of all four columns exceeds the maximum length.
            prop_assert!(KeyShape::of(&kinds).is_none());
            let columns: Vec<_> = order.iter().filter(|it| **it != order[3]).map(|it| kinds[*it]).collect();
            let shape = KeyShape::of(&columns).unwrap();
            prop_assert!(shape.words() <= 4);
            let cut = cut.index(rows.len());
            let mut both = Vec::new();
            for (place, part) in [(7, &rows[..cut]), (3, &rows[cut..])] {
                let mut groups = Groups::<4>::new(shape.clone());
                let chunk = chunk(part);
                let all: Vec<u32> = (0..u32::try_from(part.len()).unwrap()).collect();
                let mut numbers = Vec::new();
                groups.find(&chunk, place, &all, &mut numbers).unwrap();
                for (row, number) in numbers.iter().enumerate() {
                    let expected: Vec<Datum> =
                        columns.iter().map(|(column, ..)| chunk[*column].datum(row)).collect();
                    prop_assert_eq!(values(&groups, *number), shown(&expected));
                }
                prop_assert_eq!(groups.look_up(&shape, &chunk, &all), numbers);
                both.push(groups);
            }
            let second = both.pop().unwrap();
            let mut first = both.pop().unwrap();
            let numbers = first.merge(&second).unwrap();
            for (own, number) in (0..).zip(&numbers) {
                prop_assert_eq!(values(&first, *number), values(&second, own));
            }
            // Partitioning by key hash neither loses nor duplicates groups.
            let all: Vec<u32> = (0..u32::try_from(first.len()).unwrap()).collect();
            let mut parts: [Groups<4>; 4] = std::array::from_fn(|_| Groups::new(shape.clone()));
            for (part, aside) in (0..).zip(&mut parts) {
                let of_part: Vec<u32> =
                    all.iter().copied().filter(|it| first.part(*it, 4) == part).collect();
                aside.append(&first, &of_part);
                let mut whole = Groups::<4>::new(shape.clone());
                prop_assert_eq!(whole.merge(aside).unwrap().len(), of_part.len());
                prop_assert_eq!(whole.len(), of_part.len());
            }
            prop_assert_eq!(parts.iter().map(Groups::len).sum::<usize>(), first.len());
            // Groups from earlier chunks come first, and no group appears twice.
            let mut ordered = all;
            ordered.sort_by_key(|number| first.seen(*number));
            let mut texts: Vec<String> = ordered.iter().map(|it| values(&first, *it)).collect();
            let later = chunk(&rows[cut..]);
            if !later[0].is_empty() {
                let expected: Vec<Datum> =
                    columns.iter().map(|(column, ..)| later[*column].datum(0)).collect();
                prop_assert_eq!(&texts[0], &shown(&expected));
            }
            let count = texts.len();
            texts.sort();
            texts.dedup();
            prop_assert_eq!(texts.len(), count);
        }
    }
}
