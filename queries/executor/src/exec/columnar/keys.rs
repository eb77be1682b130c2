//! Normalised sort keys: fixed-width encodings whose numeric order equals the row order, including direction and null
//! placement.

use std::ops::Range;

use rotabase_projection::column::{Column, ColumnKind, Values};

use super::flow::FlowColumn;
use super::groups::key_bytes;
use crate::plan::{Expr, SortKey};

/// The maximum key length in bytes.
pub(super) const KEY_BYTES_MAX: usize = 32;

/// The maximum key length in 64-bit words.
pub(super) const KEY_WORDS_MAX: usize = KEY_BYTES_MAX / 8;

/// A key, most significant word first, and its row number.
pub(super) type Entry<const W: usize> = ([u64; W], u32);

/// One column of a sort key.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyColumn {
    pub(super) column: usize,
    bytes: usize,
    /// Whether a null marker byte precedes the value.
    nullable: bool,
    descending: bool,
    nulls_first: bool,
}

impl KeyColumn {
    /// Creates the key column for `expression` with the direction of `order`, or ascending with nulls last if `order`
    /// is `None`. Returns `None` unless the expression is a plain fixed-width column.
    pub(super) fn of(
        expression: &Expr,
        order: Option<&SortKey>,
        columns: &[FlowColumn],
    ) -> Option<Self> {
        let Expr::Column(column, _) = expression else { return None };
        let FlowColumn { kind, nullable } = *columns.get(*column)?;
        // The numbers of a dictionary are not in the order of its values.
        let bytes = key_bytes(kind).filter(|_| kind != ColumnKind::Dictionary)?;
        Some(Self {
            column: *column,
            bytes,
            nullable,
            descending: order.is_some_and(|order| order.descending),
            nulls_first: order.is_some_and(|order| order.nulls_first),
        })
    }

    /// Returns the number of bytes that the column occupies in the key.
    fn width(&self) -> usize {
        self.bytes + usize::from(self.nullable)
    }

    /// Encodes the column's values for `rows` into `keys`, at byte offset `at`.
    fn put(
        &self,
        column: &Column,
        rows: Range<usize>,
        keys: &mut [[u8; KEY_BYTES_MAX]],
        mut at: usize,
    ) {
        let first = rows.start;
        if self.nullable {
            let null = if self.nulls_first { 0 } else { 2 };
            for (place, key) in keys.iter_mut().enumerate() {
                key[at] = if column.is_null(first + place) { null } else { 1 };
            }
            at += 1;
        }
        let flip = if self.descending { u128::MAX } else { 0 };
        let mut put = |place: usize, bytes: &[u8; 16]| {
            // The value stored for a null is arbitrary, so skip it to make all nulls equal.
            if !column.is_null(first + place) {
                keys[place][at..at + self.bytes].copy_from_slice(&bytes[16 - self.bytes..]);
            }
        };
        match &column.values {
            Values::Int4(values) => values[rows].iter().enumerate().for_each(|(place, value)| {
                put(place, &(u128::from(value.cast_unsigned() ^ 1 << 31) ^ flip).to_be_bytes());
            }),
            Values::Int8(values) => values[rows].iter().enumerate().for_each(|(place, value)| {
                put(place, &(u128::from(value.cast_unsigned() ^ 1 << 63) ^ flip).to_be_bytes());
            }),
            Values::Uuid(values) => values[rows].iter().enumerate().for_each(|(place, value)| {
                put(place, &(*value ^ flip).to_be_bytes());
            }),
            Values::Code(values) => values[rows].iter().enumerate().for_each(|(place, value)| {
                put(place, &(u128::from(*value) ^ flip).to_be_bytes());
            }),
            // `KeyColumn::of` rejects these columns.
            Values::Placed(..) => {}
        }
    }
}

/// Returns the total width of the key columns in bytes.
pub(super) fn width(keys: &[KeyColumn]) -> usize {
    keys.iter().map(KeyColumn::width).sum()
}

/// Returns the key and row number of each of `rows`. Row numbers must fit in 32 bits, and the key must fit in `W`
/// words.
pub(super) fn entries<const W: usize>(
    keys: &[KeyColumn],
    columns: &[&Column],
    rows: Range<usize>,
) -> Vec<Entry<W>> {
    /// The number of keys encoded at a time, small enough to stay in the CPU cache.
    const ROWS: usize = 256;
    let mut entries = Vec::with_capacity(rows.len());
    let mut first = rows.start;
    while first < rows.end {
        let end = rows.end.min(first + ROWS);
        let mut bytes = [[0; KEY_BYTES_MAX]; ROWS];
        let bytes = &mut bytes[..end - first];
        let mut at = 0;
        for key in keys {
            key.put(columns[key.column], first..end, bytes, at);
            at += key.width();
        }
        let numbers = u32::try_from(first).unwrap_or(u32::MAX)..;
        entries.extend(bytes.iter().map(words).zip(numbers));
        first = end;
    }
    entries
}

fn words<const W: usize>(key: &[u8; KEY_BYTES_MAX]) -> [u64; W] {
    let mut words = [0; W];
    for (word, bytes) in words.iter_mut().zip(key.as_chunks::<8>().0) {
        *word = u64::from_be_bytes(*bytes);
    }
    words
}
