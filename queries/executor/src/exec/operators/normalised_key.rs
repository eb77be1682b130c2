//! Sorts rows by normalised keys: byte strings whose order equals the key order (Graefe, Implementing Sorting in
//! Database Systems, ACM Computing Surveys 38, 2006).
//!
//! Most bytes of a key are the same in all rows, such as the high bytes of a timestamp. The sort packs only the other
//! bytes with the row number into one integer. The actual values are compared only if the normalised keys tie and are
//! incomplete.

use std::cmp::Ordering;

use rotabase_projection::column::index;
use rotabase_values::Datum;
use rotabase_values::compare::span;
use smallvec::SmallVec;

use crate::exec::key::Direction;
use crate::exec::position::{clamp, of_float, of_numeric};

/// The length of a normalised key in bytes.
const KEY_BYTES: usize = 32;

/// The number of key bytes that fit in an entry beside the row number.
const PACKED_BYTES: usize = 12;

/// The memory that [`sort_rows`] needs per row, including the key.
pub(super) const SORT_BYTES_PER_ROW: usize = size_of::<NormalisedKey>() + size_of::<u128>();

/// Compares two rows, given by their numbers.
type CompareRows<'a> = &'a dyn Fn(usize, usize) -> Ordering;

/// The start of a row's sort key, padded with zeros.
pub(super) struct NormalisedKey {
    bytes: [u8; KEY_BYTES],
    /// Whether `bytes` holds the complete key, so that equal bytes imply equal keys.
    exact: bool,
}

impl NormalisedKey {
    /// Encodes the values that `key` returns, one for each direction.
    #[inline]
    pub(super) fn new<'k>(directions: &[Direction], key: impl Fn(usize) -> &'k Datum) -> Self {
        let mut bytes = KeyBytes { bytes: [0; KEY_BYTES], used: 0 };
        let mut directions = directions.iter().enumerate();
        let exact = directions.all(|(number, direction)| bytes.push_key(key(number), *direction));
        Self { bytes: bytes.bytes, exact }
    }
}

/// Returns the row numbers in key order. The sort is stable. There must be fewer than 2^32 rows.
pub(super) fn sort_rows(keys: &[NormalisedKey], compare: CompareRows<'_>) -> Vec<u32> {
    let mut entries: Vec<u128> = (0..).take(keys.len()).collect();
    sort_entries(&mut entries, keys, compare);
    entries.into_iter().map(row_of).collect()
}

/// Returns the row number, which is in the low 32 bits of an entry.
#[inline]
fn row_of(entry: u128) -> u32 {
    let [.., a, b, c, d] = entry.to_be_bytes();
    u32::from_be_bytes([a, b, c, d])
}

/// Sorts entries that are in row order. Each level of the recursion decides [`PACKED_BYTES`] bytes of the keys.
fn sort_entries(entries: &mut [u128], keys: &[NormalisedKey], compare: CompareRows<'_>) {
    let key = |entry: u128| &keys[index(row_of(entry))];
    let Some(first) = entries.first().map(|first| key(*first)) else { return };
    let (mut differences, mut are_exact) = ([0; KEY_BYTES], true);
    for key in entries.iter().map(|entry| key(*entry)) {
        for ((difference, byte), first) in differences.iter_mut().zip(key.bytes).zip(first.bytes) {
            *difference |= byte ^ first;
        }
        are_exact &= key.exact;
    }
    let varying: SmallVec<usize, KEY_BYTES> =
        (0..KEY_BYTES).filter(|at| differences[*at] != 0).collect();
    if varying.is_empty() {
        if !are_exact {
            entries.sort_by(|left, right| compare(index(row_of(*left)), index(row_of(*right))));
        }
        return;
    }
    let packed = &varying[..varying.len().min(PACKED_BYTES)];
    for entry in entries.iter_mut() {
        let bytes = &key(*entry).bytes;
        let prefix = packed.iter().fold(0, |prefix, at| prefix << 8 | u128::from(bytes[*at]));
        *entry = prefix << 32 | u128::from(row_of(*entry));
    }
    entries.sort_unstable();
    if varying.len() > PACKED_BYTES || !are_exact {
        let ties = entries.chunk_by_mut(|left, right| left >> 32 == right >> 32);
        ties.filter(|tie| tie.len() > 1).for_each(|tie| sort_entries(tie, keys, compare));
    }
}

/// A normalised key under construction. Its byte order equals the key order.
struct KeyBytes {
    bytes: [u8; KEY_BYTES],
    used: usize,
}

impl KeyBytes {
    /// Appends a key value. Returns `false` if it could not be encoded completely.
    fn push_key(&mut self, value: &Datum, direction: Direction) -> bool {
        let start = self.used;
        if value.is_null() {
            // Null placement is independent of the sort direction.
            return self.push(&[if direction.nulls_first { 0 } else { 2 }]);
        }
        if !self.push(&[1]) {
            return false;
        }
        let whole = self.push_value(value);
        if direction.descending {
            for byte in &mut self.bytes[start + 1..self.used] {
                *byte = !*byte;
            }
        }
        whole
    }

    fn push_value(&mut self, value: &Datum) -> bool {
        match value {
            Datum::Bool(value) => self.push(&[u8::from(*value)]),
            Datum::Int2(value) => self.push(&signed(i64::from(*value))),
            Datum::Int4(value) => self.push(&signed(i64::from(*value))),
            Datum::Date(value) => self.push(&(value.cast_unsigned() ^ (1 << 31)).to_be_bytes()),
            Datum::Int8(value)
            | Datum::Time(value)
            | Datum::Timestamp(value)
            | Datum::TimestampTz(value) => self.push(&signed(*value)),
            Datum::Float4(value) => self.push(&signed(of_float(f64::from(*value)))),
            Datum::Float8(value) => self.push(&signed(of_float(*value))),
            Datum::Interval(value) => {
                let span = clamp(span(*value));
                self.push(&signed(span)) && span != i64::MIN && span != i64::MAX
            }
            Datum::Numeric(value) => {
                self.push(&signed(of_numeric(value)));
                false
            }
            Datum::Oid(value) => self.push(&value.to_be_bytes()),
            Datum::Uuid(value) => self.push(value.as_bytes()),
            // Text contains no zero byte, so the terminator sorts a prefix before longer strings.
            Datum::Text(value) => self.push(value.as_bytes()) && self.push(&[0]),
            _ => false,
        }
    }

    /// Appends as many of `bytes` as fit, and returns whether all did.
    #[inline]
    fn push(&mut self, bytes: &[u8]) -> bool {
        let free = &mut self.bytes[self.used..];
        if let Some(target) = free.get_mut(..bytes.len()) {
            target.copy_from_slice(bytes);
            self.used += bytes.len();
            return true;
        }
        let taken = free.len();
        free.copy_from_slice(&bytes[..taken]);
        self.used = KEY_BYTES;
        false
    }
}

/// Encodes a signed integer so that byte order equals numeric order.
fn signed(value: i64) -> [u8; 8] {
    (value.cast_unsigned() ^ (1 << 63)).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::exec::key::compare_rows;

    fn datum() -> impl Strategy<Value = [Datum; 4]> {
        let null =
            |datum: BoxedStrategy<Datum>| prop_oneof![1 => Just(Datum::Null), 4 => datum].boxed();
        let text = null("[a-c]{0,3}|[a-b]{20,40}".prop_map(Datum::text).boxed());
        let date = null((-3..3i32).prop_map(Datum::Date).boxed());
        let time = null(any::<i64>().prop_map(Datum::TimestampTz).boxed());
        let float = null((-2..2i8).prop_map(|it| Datum::Float8(f64::from(it))).boxed());
        [text, date, time, float]
    }

    fn direction() -> impl Strategy<Value = Direction> {
        (any::<bool>(), any::<bool>())
            .prop_map(|(descending, nulls_first)| Direction { descending, nulls_first })
    }

    proptest! {
        #[test]
        fn normalised_keys_preserve_sort_order(
            left in datum(),
            right in datum(),
            directions in prop::collection::vec(direction(), 4),
            order in Just([0usize, 1, 2, 3]).prop_shuffle(),
        ) {
            let left = order.map(|it| left[it].clone());
            let right = order.map(|it| right[it].clone());
            let expected = compare_rows(&directions, &left, &right);
            let l = NormalisedKey::new(&directions, |key| &left[key]);
            let r = NormalisedKey::new(&directions, |key| &right[key]);
            let bytes = l.bytes.cmp(&r.bytes);
            if bytes.is_ne() || (l.exact && r.exact) {
                prop_assert_eq!(bytes, expected);
            }
        }
    }
}
