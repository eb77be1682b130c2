//! Row orders: sorting within a segment by codes, and comparing rows of different segments by value.

use std::cmp::Ordering;

use smallvec::SmallVec;

use super::column::PackedColumn;
use super::segment::{KEY, Segment};

/// One column of a row order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderKey {
    /// The position of the column in the table.
    pub column: usize,
    /// Whether greater values come first.
    pub descending: bool,
    /// Whether nulls come before all values.
    pub nulls_first: bool,
}

/// A row order, most significant column first. It is either empty, which allows any order, or ends with [`KEY`].
pub type Order = SmallVec<OrderKey, 4>;

impl OrderKey {
    /// Creates a key with nulls at the high end, as in an index.
    pub fn new(column: usize, descending: bool) -> Self {
        Self { column, descending, nulls_first: descending }
    }

    /// Builds an order from `keys`, with ties broken by the ascending table key.
    pub fn total(keys: impl Iterator<Item = Self>) -> Order {
        let mut order = Order::new();
        for key in keys.chain([Self::new(KEY, false)]) {
            if order.iter().all(|earlier| earlier.column != key.column && earlier.column != KEY) {
                order.push(key);
            }
        }
        order
    }

    /// Returns whether this key sorts by ascending or descending code.
    pub(super) fn follows_codes(self, column: &PackedColumn) -> bool {
        self.nulls_first == self.descending || !column.has_nulls()
    }

    /// Returns a function that maps the codes of a non-empty column to their positions in this order.
    fn ranks(self, column: &PackedColumn) -> impl Fn(u32) -> u32 {
        let last = column.cardinality() - 1;
        let rotates = !self.follows_codes(column);
        move |code| {
            let rank = match rotates {
                true if code == last => 0,
                true => code + 1,
                false => code,
            };
            if self.descending { last - rank } else { rank }
        }
    }
}

/// Compares two rows, which may belong to different segments.
pub(super) fn compare(
    order: &[OrderKey],
    left: (&Segment, u32),
    right: (&Segment, u32),
) -> Ordering {
    for key in order {
        let value = |(segment, row): (&Segment, u32)| segment.column(key.column).scalar(row);
        let left = value(left);
        let right = value(right);
        let ordering = left.cmp(&right);
        if ordering.is_ne() {
            // `None` is less than every value.
            let has_null = left.is_none() || right.is_none();
            let reversed = if has_null { !key.nulls_first } else { key.descending };
            return if reversed { ordering.reverse() } else { ordering };
        }
    }
    Ordering::Equal
}

/// Moves at least the first `count` of the `rows` in a non-empty order to `sorted`, replacing its contents.
pub(super) fn take_first(
    segment: &Segment,
    order: &[OrderKey],
    count: usize,
    rows: &mut Vec<u32>,
    sorted: &mut Vec<u32>,
) {
    let count = if count < rows.len() / 4 { count } else { rows.len() };
    let bits =
        |key: &OrderKey| segment.column(key.column).cardinality().saturating_sub(1).bit_width();

    if let [only] = order {
        sort_prefix(
            rows,
            count,
            |left, right| {
                if only.descending { right.cmp(left) } else { left.cmp(right) }
            },
        );
    } else if let Some(last) = order.last()
        && rows.len() > 1
        && order.iter().map(bits).sum::<u32>() <= u64::BITS
    {
        // The ranks of all columns fit in one integer, which is faster to compare.
        let mut keys = vec![0_u64; rows.len()];
        for key in order {
            let column = segment.column(key.column);
            column.append_ranks(rows, &mut keys, bits(key), key.ranks(column));
        }
        sort_prefix(&mut keys, count, u64::cmp);

        // The low bits hold the rank of the row number, and ranking twice restores a row number.
        let mask = (1_u64 << bits(last)) - 1;
        let row_of = last.ranks(segment.column(KEY));
        for (row, key) in rows.iter_mut().zip(keys) {
            *row = row_of(u32::try_from(key & mask).unwrap_or_default());
        }
    } else {
        sort_prefix(rows, count, |left, right| compare(order, (segment, *left), (segment, *right)));
    }

    sorted.clear();
    sorted.extend(rows.drain(..count));
}

/// Moves the `count` least items to the front and sorts them.
fn sort_prefix<T>(items: &mut [T], count: usize, compare: impl Fn(&T, &T) -> Ordering) {
    if count < items.len() {
        items.select_nth_unstable_by(count, &compare);
    }
    items[..count].sort_unstable_by(&compare);
}
