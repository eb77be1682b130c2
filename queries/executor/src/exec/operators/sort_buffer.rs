//! The in-memory sort buffer, used by sorts and window functions.

use std::cmp::Ordering;

use rotabase_projection::column::index;
use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::{Result, error};
use rotabase_values::size::bytes_of;

use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::Direction;
use crate::exec::operators::normalised_key::{NormalisedKey, SORT_BYTES_PER_ROW, sort_rows};
use crate::exec::spill::can_spill;

/// The sort keys of a row, with their directions.
#[derive(Debug)]
pub(crate) struct RowOrder {
    keys: Keys,
    directions: Vec<Direction>,
}

#[derive(Debug)]
enum Keys {
    /// All keys are plain columns of the row.
    Columns(Vec<usize>),
    /// The keys are expressions, whose values are stored beside the rows.
    Computed(Vec<Compiled>),
}

/// Rows in memory with their sort keys.
#[derive(Debug)]
pub(crate) struct SortBuffer {
    width: usize,
    values: Vec<Datum>,
    keys: Vec<Datum>,
    rows: usize,
    memory: Reservation,
}

impl RowOrder {
    /// Creates an order from key expressions and their directions.
    pub(crate) fn new(expressions: Vec<Compiled>, directions: Vec<Direction>) -> Self {
        let keys = match expressions.iter().map(Compiled::column).collect::<Option<Vec<_>>>() {
            Some(columns) => Keys::Columns(columns),
            None => Keys::Computed(expressions),
        };
        Self { keys, directions }
    }

    /// Creates an order over the leading columns, one per direction.
    pub(crate) fn by_columns(directions: Vec<Direction>) -> Self {
        Self { keys: Keys::Columns((0..directions.len()).collect()), directions }
    }

    /// The directions of the keys.
    pub(crate) fn directions(&self) -> &[Direction] {
        &self.directions
    }

    /// Appends the sort key of `row` to `out`.
    pub(crate) fn key_of(&self, row: &[Datum], env: &Env<'_>, out: &mut Vec<Datum>) -> Result<()> {
        match &self.keys {
            Keys::Columns(columns) => {
                out.extend(columns.iter().map(|column| row[*column].clone()));
                Ok(())
            }
            Keys::Computed(expressions) => eval_all(expressions, row, env, out),
        }
    }
}

impl SortBuffer {
    /// Creates an empty buffer for rows of `width` columns.
    pub(crate) fn new(width: usize, statement: &ExecState) -> Self {
        Self {
            width,
            values: Vec::new(),
            keys: Vec::new(),
            rows: 0,
            memory: statement.reservation(),
        }
    }

    /// Allocates space for `rows` more rows at once, so that adding them copies no earlier row.
    pub(crate) fn reserve(&mut self, rows: usize) {
        self.values.reserve_exact(rows * self.width);
    }

    /// The number of rows.
    pub(crate) fn len(&self) -> usize {
        self.rows
    }

    /// Adds a row, or returns `false` if it does not fit in memory. If spilling is possible, the buffer leaves part of
    /// the budget for other operators.
    pub(crate) fn try_push(
        &mut self,
        row: &[Datum],
        order: &RowOrder,
        env: &Env<'_>,
    ) -> Result<bool> {
        let shares = can_spill(env, 0);
        self.add(row, order, env, |memory, bytes| {
            Ok(if shares { memory.try_grow_spillable(bytes) } else { memory.try_grow(bytes) })
        })
    }

    /// Adds a row even if that exceeds the statement's memory budget.
    pub(crate) fn force(&mut self, row: &[Datum], order: &RowOrder, env: &Env<'_>) -> Result<()> {
        let take = |memory: &mut Reservation, bytes| memory.take(bytes).map(|()| true);
        self.add(row, order, env, take).map(|_| ())
    }

    fn add(
        &mut self,
        row: &[Datum],
        order: &RowOrder,
        env: &Env<'_>,
        reserve: impl FnOnce(&mut Reservation, usize) -> Result<bool>,
    ) -> Result<bool> {
        let before = self.keys.len();
        if let Keys::Computed(expressions) = &order.keys {
            eval_all(expressions, row, env, &mut self.keys)?;
        }
        let bytes = bytes_of(row) + bytes_of(&self.keys[before..]) + SORT_BYTES_PER_ROW;
        if !reserve(&mut self.memory, bytes)? {
            self.keys.truncate(before);
            return Ok(false);
        }
        self.values.extend_from_slice(row);
        self.rows += 1;
        Ok(true)
    }

    /// Adds a row, or fails with 53200.
    pub(crate) fn push(&mut self, row: &[Datum], order: &RowOrder, env: &Env<'_>) -> Result<()> {
        if self.try_push(row, order, env)? {
            return Ok(());
        }
        self.memory.grow(bytes_of(row)).and_then(|()| {
            Err(error!(OUT_OF_MEMORY, "out of memory")
                .with_detail("A sort needs more memory than the statement may hold."))
        })
    }

    /// Returns the row with the given number.
    pub(crate) fn row(&self, number: usize) -> &[Datum] {
        &self.values[number * self.width..(number + 1) * self.width]
    }

    /// Moves the values of a row out of the buffer.
    pub(crate) fn take_row(&mut self, number: usize) -> impl Iterator<Item = Datum> {
        self.values[number * self.width..(number + 1) * self.width].iter_mut().map(std::mem::take)
    }

    /// Returns the value of sort key `key` for a row.
    pub(crate) fn key<'a>(&'a self, order: &RowOrder, row: usize, key: usize) -> &'a Datum {
        match &order.keys {
            Keys::Columns(columns) => &self.values[row * self.width + columns[key]],
            Keys::Computed(expressions) => &self.keys[row * expressions.len() + key],
        }
    }

    /// Returns whether the rows numbered `left` and `right` are equal in all sort keys whose positions lie in the range
    /// `keys`.
    pub(crate) fn same_key(
        &self,
        order: &RowOrder,
        keys: std::ops::Range<usize>,
        left: usize,
        right: usize,
    ) -> bool {
        keys.into_iter().all(|key| {
            crate::exec::key::equal(self.key(order, left, key), self.key(order, right, key))
        })
    }

    /// Returns the row numbers in sorted order. The sort is stable.
    pub(crate) fn sorted(&self, order: &RowOrder) -> Result<Vec<u32>> {
        let count = u32::try_from(self.rows)
            .map_err(|_| error!(PROGRAM_LIMIT_EXCEEDED, "too many rows to sort in memory"))?;
        if order.directions.is_empty() || count < 2 {
            return Ok((0..count).collect());
        }
        let key = |row| NormalisedKey::new(&order.directions, |key| self.key(order, row, key));
        let keys: Vec<NormalisedKey> = (0..self.rows).map(key).collect();
        Ok(sort_rows(&keys, &|left, right| self.compare(order, left, right)))
    }

    /// Compares two rows by all their keys.
    fn compare(&self, order: &RowOrder, left: usize, right: usize) -> Ordering {
        for (key, direction) in order.directions.iter().enumerate() {
            let by_key = direction.compare(self.key(order, left, key), self.key(order, right, key));
            if by_key.is_ne() {
                return by_key;
            }
        }
        Ordering::Equal
    }

    /// Keeps only the given rows, in the given order.
    pub(crate) fn keep(&mut self, rows: &[u32], order: &RowOrder) -> Result<()> {
        let mut kept = Vec::with_capacity(rows.len() * self.width);
        let mut keys = Vec::new();
        for row in rows {
            let row = index(*row);
            kept.extend(self.take_row(row));
            if let Keys::Computed(expressions) = &order.keys {
                let width = expressions.len();
                keys.extend(
                    self.keys[row * width..(row + 1) * width].iter_mut().map(std::mem::take),
                );
            }
        }
        self.values = kept;
        self.keys = keys;
        self.rows = rows.len();
        self.memory.clear();
        self.memory.grow(bytes_of(&self.values) + bytes_of(&self.keys))
    }

    /// Removes all rows and releases their memory.
    pub(crate) fn clear(&mut self) {
        self.values = Vec::new();
        self.keys = Vec::new();
        self.rows = 0;
        self.memory.clear();
    }
}
