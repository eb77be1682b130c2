//! A hash set of rows that numbers them in insertion order.
//!
//! Grouping, DISTINCT, set operations, `IN` and hash joins are built on it.

use hashbrown::HashTable;
use rotabase_projection::column::index;
use rotabase_projection::memory::Reservation;
use rotabase_values::error::{Result, error};
use rotabase_values::size::bytes_of;
use rotabase_values::{Datum, PgType};

use crate::exec::environment::ExecState;
use crate::exec::key::{equal, equal_typed, hash_row, hash_typed};

/// The table's overhead per row, in bytes.
const ENTRY_BYTES: usize = 24;

/// A set of distinct rows of equal width.
#[derive(Debug)]
pub(crate) struct RowTable {
    width: usize,
    /// The column types, if any is `character`. The values of all other types determine their own equality.
    types: Option<Box<[PgType]>>,
    values: Vec<Datum>,
    hashes: Vec<u64>,
    places: HashTable<u32>,
    memory: Reservation,
    /// Whether [`RowTable::try_insert`] has refused a row.
    is_full: bool,
}

impl RowTable {
    /// Creates an empty table that charges the statement's memory budget.
    pub(crate) fn new(width: usize, statement: &ExecState) -> Self {
        Self {
            width,
            types: None,
            values: Vec::new(),
            hashes: Vec::new(),
            places: HashTable::new(),
            memory: statement.reservation(),
            is_full: false,
        }
    }

    /// Like [`RowTable::new`], but ignores the padding of `character` values. The table keeps the first of equal rows.
    pub(crate) fn of_types(
        types: impl Iterator<Item = PgType> + Clone,
        statement: &ExecState,
    ) -> Self {
        let width = types.clone().count();
        let is_padded = types.clone().any(|ty| ty == PgType::Bpchar);
        Self { types: is_padded.then(|| types.collect()), ..Self::new(width, statement) }
    }

    /// Returns the hash that all rows equal to `row` have.
    #[inline]
    pub(crate) fn hash(&self, row: &[Datum]) -> u64 {
        self.types.as_ref().map_or_else(|| hash_row(row), |types| hash_typed(types, row))
    }

    /// The number of rows.
    pub(crate) fn len(&self) -> usize {
        self.hashes.len()
    }

    /// Returns the row with the given number.
    pub(crate) fn row(&self, number: usize) -> &[Datum] {
        &self.values[number * self.width..(number + 1) * self.width]
    }

    /// Returns the number of `row`, if it is in the table.
    pub(crate) fn find(&self, row: &[Datum]) -> Option<usize> {
        self.find_hashed(self.hash(row), row)
    }

    /// Inserts `row` if it is absent. Returns its number and whether it was inserted. Fails with 53200 if a new row
    /// does not fit in memory.
    pub(crate) fn insert(&mut self, row: &[Datum]) -> Result<(usize, bool)> {
        let hash = self.hash(row);
        if let Some(number) = self.find_hashed(hash, row) {
            return Ok((number, false));
        }
        self.memory.grow(bytes_of(row) + ENTRY_BYTES)?;
        self.place(hash, row).map(|number| (number, true))
    }

    /// Like [`RowTable::insert`], for a caller that reserves the memory itself. Returns the row's number and the number
    /// of bytes that the table has grown by.
    pub(crate) fn insert_unreserved(&mut self, row: &[Datum]) -> Result<(usize, usize)> {
        let hash = self.hash(row);
        match self.find_hashed(hash, row) {
            Some(number) => Ok((number, 0)),
            None => Ok((self.place(hash, row)?, bytes_of(row) + ENTRY_BYTES)),
        }
    }

    /// Appends a row that is known to be absent, and returns its number.
    fn place(&mut self, hash: u64, row: &[Datum]) -> Result<usize> {
        let number = self.hashes.len();
        let place = u32::try_from(number).map_err(|_| {
            error!(PROGRAM_LIMIT_EXCEEDED, "too many distinct rows in one statement")
        })?;
        self.values.extend_from_slice(row);
        self.hashes.push(hash);
        let hashes = &self.hashes;
        self.places.insert_unique(hash, place, |place| hashes[index(*place)]);
        Ok(number)
    }

    /// Like [`RowTable::insert`], for callers that can spill. Returns `None` if the row is new and does not fit in
    /// memory. The first row is always accepted.
    ///
    /// After one refusal, the table refuses all new rows, even if memory becomes free. The caller has spilled the refused
    /// row, and would otherwise process its key twice.
    pub(crate) fn try_insert(&mut self, row: &[Datum]) -> Result<Option<(usize, bool)>> {
        let hash = self.hash(row);
        if let Some(number) = self.find_hashed(hash, row) {
            return Ok(Some((number, false)));
        }
        let bytes = bytes_of(row) + ENTRY_BYTES;
        if self.is_full || !self.memory.try_grow_spillable(bytes) {
            if self.len() > 0 {
                self.is_full = true;
                return Ok(None);
            }
            self.memory.take(bytes)?;
        }
        self.place(hash, row).map(|number| Some((number, true)))
    }

    /// Calls [`RowTable::try_insert`] if the caller can spill, and otherwise [`RowTable::insert`].
    #[inline]
    pub(crate) fn admit(&mut self, row: &[Datum], spills: bool) -> Result<Option<(usize, bool)>> {
        if spills { self.try_insert(row) } else { self.insert(row).map(Some) }
    }

    /// Removes all rows and releases their reservation.
    pub(crate) fn clear(&mut self) {
        self.values.clear();
        self.hashes.clear();
        self.places.clear();
        self.memory.clear();
        self.is_full = false;
    }

    fn find_hashed(&self, hash: u64, row: &[Datum]) -> Option<usize> {
        self.places
            .find(hash, |place| {
                let number = index(*place);
                self.hashes[number] == hash
                    && match &self.types {
                        None => self.row(number).iter().zip(row).all(|(l, r)| equal(l, r)),
                        Some(types) => equal_typed(types, self.row(number), row),
                    }
            })
            .map(|place| index(*place))
    }
}
