//! Assigns `ctid` values. A primary key does not fit in a `ctid`, so rows are numbered on demand.
//!
//! A row gets a number when its `ctid` is first read, and numbers are never reused. A write by `ctid` therefore affects
//! the row that was read, or none. Numbers are local to the process and start at a random value, so that another
//! process's numbers are very unlikely to match a row.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_values::PgType::{AnyArray, Oid, Record, Text, Tid, TidArray};
use rotabase_values::compare::{any, hash_any};
use rotabase_values::error::{Result, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, ScalarFunction};
use rotabase_values::{ArrayValue, Datum, PgType};
use rustc_hash::{FxHashMap, FxHasher};

/// The maximum number of rows that keep their numbers, which takes about 150 MB. Rows are evicted in the order in which
/// they were numbered, even if they were read again since.
const ROWS_MAX: usize = 1 << 20;

/// The rows per `ctid` block. Offsets within a block start at 1, as in PostgreSQL.
const BLOCK_ROWS: u64 = 1 << 15;

/// The exclusive upper bound on the first number. It leaves ample headroom below the largest `ctid`.
const START_MAX: u64 = 1 << 46;

/// Computes `ctid` from a table's OID and a row's primary key.
pub static CTID: ScalarFunction = f(0, "ctid", &[Oid, Record], Tid, |c, a| {
    let (table, Datum::Record(key)) = (a.oid(0)?, &a[1]) else { return Ok(Datum::Null) };
    if key.iter().all(|(_, value)| value.is_null()) {
        return Ok(Datum::Null);
    }
    Ok(place(Row { table, key: Arc::clone(key) }, || c.sources.random()))
})
.stable()
.cheap();

/// Returns the primary key that a `ctid` identifies in a table, or null if there is none. Fails if the `ctid` has
/// expired.
pub(crate) static ROW_KEY: ScalarFunction = f(0, "row_key", &[Oid, Tid], Record, |_, a| {
    Ok(key(a.oid(0)?, a.int8(1)?)?.map_or(Datum::Null, Datum::Record))
})
.stable()
.cheap();

/// Returns the keys for an array of `ctid` values, in a table with a single-column key. Unknown `ctid` values are
/// skipped, and an expired one is an error. The third argument is the OID of the key's type.
pub(crate) static ROW_KEYS: ScalarFunction =
    f(0, "row_keys", &[Oid, TidArray, Oid], AnyArray, |_, a| keys(a)).stable().cheap();

fn keys(a: &[Datum]) -> Result<Datum> {
    let (table, element) = (a.oid(0)?, PgType::from_oid(a.oid(2)?).unwrap_or(Text));
    let mut found = Vec::new();
    for place in &a.array(1)?.elements {
        if let Datum::Int8(place) = place
            && let Some(key) = key(table, *place)?
        {
            found.extend(key.first().map(|(_, value)| value.clone()));
        }
    }
    Ok(Datum::Array(Arc::new(ArrayValue::list(element, found))))
}

/// The identity of a row: its table's OID and its typed primary key values.
#[derive(Clone, Debug)]
struct Row {
    table: u32,
    key: Arc<[(PgType, Datum)]>,
}

impl PartialEq for Row {
    fn eq(&self, other: &Self) -> bool {
        let same = |((_, left), (_, right)): (&(PgType, Datum), &(PgType, Datum))| {
            any(left, right).is_eq()
        };
        self.table == other.table
            && self.key.len() == other.key.len()
            && self.key.iter().zip(&*other.key).all(same)
    }
}

impl Eq for Row {}

impl Hash for Row {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut of_key = FxHasher::default();
        self.key.iter().for_each(|(_, value)| hash_any(value, &mut of_key));
        state.write_u32(self.table);
        state.write_u64(of_key.finish());
    }
}

/// A bounded two-way mapping between rows and their numbers.
#[derive(Debug)]
struct CtidMap {
    /// The first number ever assigned.
    start: u64,
    /// The oldest number that has not been evicted.
    first: u64,
    rows: VecDeque<Row>,
    numbers: FxHashMap<Row, u64>,
    rows_max: usize,
}

/// The process-wide mapping, created on first use. All databases in the process share it, because a number identifies
/// only a table and a key.
static PLACES: Mutex<Option<CtidMap>> = Mutex::new(None);

impl CtidMap {
    fn new(start: u64, rows_max: usize) -> Self {
        let (rows, numbers) = (VecDeque::new(), FxHashMap::default());
        Self { start, first: start, rows, numbers, rows_max }
    }

    fn next(&self) -> u64 {
        self.first + u64::try_from(self.rows.len()).unwrap_or(u64::MAX)
    }

    fn number(&mut self, row: Row) -> u64 {
        if let Some(number) = self.numbers.get(&row) {
            return *number;
        }
        if self.rows.len() >= self.rows_max
            && let Some(oldest) = self.rows.pop_front()
        {
            self.numbers.remove(&oldest);
            self.first += 1;
        }
        let number = self.next();
        self.rows.push_back(row.clone());
        self.numbers.insert(row, number);
        number
    }

    /// Returns the row with this number, `None` if the number was never assigned, or an error if it was evicted.
    fn row(&self, number: u64) -> Result<Option<Row>, Evicted> {
        if (self.start..self.first).contains(&number) {
            return Err(Evicted);
        }
        let place = number.checked_sub(self.first).and_then(|place| usize::try_from(place).ok());
        Ok(place.and_then(|place| self.rows.get(place)).cloned())
    }
}

/// The error for a number that has been evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Evicted;

/// Returns a row's `ctid`, assigning a number if needed. `random` chooses the process's first number.
fn place(row: Row, random: impl FnOnce() -> u64) -> Datum {
    let mut places = PLACES.lock();
    let places = places.get_or_insert_with(|| CtidMap::new(random() % START_MAX, ROWS_MAX));
    let number = places.number(row);
    let (block, offset) = (number / BLOCK_ROWS, number % BLOCK_ROWS + 1);
    Datum::Int8(i64::try_from((block << 16) | offset).unwrap_or(i64::MAX))
}

/// The values of a row's key.
type Key = Arc<[(PgType, Datum)]>;

/// Returns the key of the row that a `ctid` identifies in `table`, or `None`. Fails if the `ctid` was evicted.
fn key(table: u32, place: i64) -> Result<Option<Key>> {
    let place = place.cast_unsigned();
    let (block, offset) = (place >> 16, place & 0xffff);
    let Some(offset) = offset.checked_sub(1).filter(|offset| *offset < BLOCK_ROWS) else {
        return Ok(None);
    };
    let places = PLACES.lock();
    let Some(places) = &*places else { return Ok(None) };
    let row = places.row(block * BLOCK_ROWS + offset).map_err(|Evicted| {
        error!(PROGRAM_LIMIT_EXCEEDED, "ctid ({block},{}) has expired", offset + 1)
            .with_detail(format!("Only the {ROWS_MAX} most recently read ctid values are valid."))
            .with_hint("Read the row again, or identify it by its primary key.")
    })?;
    Ok(row.filter(|row| row.table == table).map(|row| row.key))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(key: i32) -> Row {
        Row { table: 7, key: Arc::from([(PgType::Int4, Datum::Int4(key))]) }
    }

    #[test]
    fn row_numbers_are_stable_until_evicted() {
        let mut places = CtidMap::new(100, 3);
        let numbers: Vec<u64> = (0..3).map(|key| places.number(row(key))).collect();
        assert_eq!(numbers, [100, 101, 102]);
        assert_eq!(places.number(row(1)), 101);
        assert_eq!(places.number(row(3)), 103);
        assert_eq!(places.row(100), Err(Evicted));
        assert_eq!(places.row(103), Ok(Some(row(3))));
        assert_eq!((places.row(99), places.row(104)), (Ok(None), Ok(None)));
        // An evicted row gets a new number.
        assert_eq!(places.number(row(0)), 104);
    }

    #[test]
    fn ctid_resolves_only_in_its_own_table() {
        let Datum::Int8(value) = place(row(5), || 7) else { panic!("a place") };
        let found = key(7, value).unwrap().unwrap();
        assert!(matches!(*found, [(PgType::Int4, Datum::Int4(5))]));
        assert!(key(8, value).unwrap().is_none());
        assert!(value > 0 && value < i64::from(u32::MAX) << 16);
    }
}
