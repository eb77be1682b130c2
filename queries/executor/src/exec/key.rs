//! Comparison and hashing of key values in the default order of their type. Equal values have equal hashes.
//!
//! The `Datum` variant determines the order, so no type is passed. Integers of different widths compare numerically.
//! Nulls equal each other and sort last, so callers that need SQL null semantics must check for them first.
//!
//! The exception is `character`, which shares the variant of `text` but ignores trailing spaces. Such a key is either
//! cast to text ([`comparable`](super::expression::comparable)), or compared with its type if its value is returned.

use std::cmp::Ordering;
use std::hash::Hasher;

use rotabase_values::compare::{any as compare_any, compare as order_of, hash, hash_any};
use rotabase_values::{Datum, PgType};
use rustc_hash::FxHasher;

use crate::plan::SortKey;

/// Compares two values of one type.
#[inline]
pub(crate) fn compare(left: &Datum, right: &Datum) -> Ordering {
    match (left, right) {
        (Datum::Int4(l), Datum::Int4(r)) | (Datum::Date(l), Datum::Date(r)) => l.cmp(r),
        (Datum::Int8(l), Datum::Int8(r))
        | (Datum::Time(l), Datum::Time(r))
        | (
            Datum::Timestamp(l) | Datum::TimestampTz(l),
            Datum::Timestamp(r) | Datum::TimestampTz(r),
        ) => l.cmp(r),
        (Datum::Text(l), Datum::Text(r)) => l.as_bytes().cmp(r.as_bytes()),
        (Datum::Uuid(l), Datum::Uuid(r)) => l.cmp(r),
        (Datum::Bool(l), Datum::Bool(r)) => l.cmp(r),
        _ => compare_any(left, right),
    }
}

/// Returns whether two values of the same type are equal. Two nulls count as equal.
#[inline]
pub(crate) fn equal(left: &Datum, right: &Datum) -> bool {
    match (left, right) {
        (Datum::Text(l), Datum::Text(r)) => l == r,
        (Datum::Uuid(l), Datum::Uuid(r)) => l == r,
        _ => compare(left, right).is_eq(),
    }
}

/// Hashes a row of values.
#[inline]
pub(crate) fn hash_row(values: &[Datum]) -> u64 {
    let mut hasher = FxHasher::default();
    for value in values {
        hash_any(value, &mut hasher);
    }
    hasher.finish()
}

/// Like [`hash_row`], for values of the given types.
pub(crate) fn hash_typed(types: &[PgType], values: &[Datum]) -> u64 {
    let mut hasher = FxHasher::default();
    for (ty, value) in types.iter().zip(values) {
        hash(*ty)(value, &mut hasher);
    }
    hasher.finish()
}

/// Returns whether two rows with values of the given types are equal.
pub(crate) fn equal_typed(types: &[PgType], left: &[Datum], right: &[Datum]) -> bool {
    types.iter().zip(left).zip(right).all(|((ty, left), right)| order_of(*ty)(left, right).is_eq())
}

/// The ordering of a sort key: ascending or descending, with nulls first or last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Direction {
    pub(crate) descending: bool,
    pub(crate) nulls_first: bool,
}

impl Direction {
    /// `ASC NULLS LAST`.
    pub(crate) const ASCENDING: Self = Self { descending: false, nulls_first: false };

    /// Returns the ordering of a sort key.
    pub(crate) fn of(key: &SortKey) -> Self {
        Self { descending: key.descending, nulls_first: key.nulls_first }
    }

    /// Compares two values in this ordering.
    #[inline]
    pub(crate) fn compare(self, left: &Datum, right: &Datum) -> Ordering {
        self.compare_by(compare, left, right)
    }

    /// Like [`Direction::compare`], with the ascending order of non-null values.
    #[inline]
    pub(crate) fn compare_by(
        self,
        compare: impl Fn(&Datum, &Datum) -> Ordering,
        left: &Datum,
        right: &Datum,
    ) -> Ordering {
        match (left.is_null(), right.is_null()) {
            (false, false) if self.descending => compare(right, left),
            (false, false) => compare(left, right),
            (true, true) => Ordering::Equal,
            (true, false) if self.nulls_first => Ordering::Less,
            (false, true) if !self.nulls_first => Ordering::Less,
            _ => Ordering::Greater,
        }
    }
}

/// Compares two rows by their leading values, one for each direction.
#[inline]
pub(crate) fn compare_rows(directions: &[Direction], left: &[Datum], right: &[Datum]) -> Ordering {
    for ((direction, left), right) in directions.iter().zip(left).zip(right) {
        let order = direction.compare(left, right);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}
