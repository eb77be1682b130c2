//! In-memory storage for the rows of a virtual relation.
//!
//! Each index is a sorted list of row numbers that is built on first use.

use std::cmp::Ordering;
use std::sync::{Arc, OnceLock};

use rotabase_executor::relation::{AccessPath, Bound, Index, RelationSchema, RowScan};
use rotabase_values::context::Settings;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::text::{self, ReadContext};
use rotabase_values::{Datum, compare};

use super::cell;

/// The rows of a virtual relation in row-major order, and its lazily built indexes.
#[derive(Debug)]
pub(crate) struct Table {
    schema: Arc<RelationSchema>,
    values: Vec<Datum>,
    orders: Vec<OnceLock<Vec<usize>>>,
}

/// The name of a column, and its value in one row.
pub(crate) type Cell = (&'static str, Datum);

/// A builder for a `Table`.
#[derive(Debug)]
pub(crate) struct TableBuilder<'a> {
    schema: &'a Arc<RelationSchema>,
    /// The default values that each new row starts from.
    template: Vec<Datum>,
    /// The column index of each value of the previous row. The next row usually names the same columns.
    places: Vec<usize>,
    values: Vec<Datum>,
}

impl<'a> TableBuilder<'a> {
    /// Starts an empty table.
    pub(crate) fn new(schema: &'a Arc<RelationSchema>) -> Self {
        let template = schema
            .columns
            .iter()
            .map(|column| if column.not_null { cell::nothing(column.ty) } else { Datum::Null });
        Self { schema, template: template.collect(), places: Vec::new(), values: Vec::new() }
    }

    /// Appends a row of column names and values. Other columns are null, or zero or empty if they are NOT NULL.
    /// Panics if the relation lacks a named column.
    pub(crate) fn push(&mut self, row: impl IntoIterator<Item = Cell>) {
        self.values.extend_from_slice(&self.template);
        self.fill_last(row);
    }

    /// Like [`Self::push`], but all other numeric columns are zero, as statistics views need.
    pub(crate) fn push_counts(&mut self, row: impl IntoIterator<Item = Cell>) {
        for (column, default) in self.schema.columns.iter().zip(&self.template) {
            let is_counter = column.ty.category() == b'N';
            self.values.push(if is_counter { cell::nothing(column.ty) } else { default.clone() });
        }
        self.fill_last(row);
    }

    fn fill_last(&mut self, row: impl IntoIterator<Item = Cell>) {
        let columns = &self.schema.columns;
        let start = self.values.len() - columns.len();
        for (at, (name, value)) in row.into_iter().enumerate() {
            if self.places.get(at).is_none_or(|place| columns[*place].name != name) {
                let place = columns.iter().position(|column| column.name == name);
                self.places.truncate(at);
                self.places
                    .push(place.unwrap_or_else(|| panic!("the relation has no column {name}")));
            }
            self.values[start + self.places[at]] = value;
        }
    }

    /// Appends complete rows from tab-separated text, in which `\N` is null.
    pub(crate) fn push_text<'t>(&mut self, lines: impl Iterator<Item = &'t str>) {
        let settings = Settings::default();
        let context = ReadContext { settings: &settings, now: 0 };
        for line in lines {
            for (field, column) in line.split('\t').zip(&self.schema.columns) {
                self.values.push(match field {
                    "\\N" => Datum::Null,
                    field => text::read(column.ty, field, &context)
                        .expect("built-in catalog rows are valid"),
                });
            }
        }
    }

    /// Builds the table.
    pub(crate) fn finish(self) -> Table {
        Table {
            schema: Arc::clone(self.schema),
            values: self.values,
            orders: self.schema.indexes.iter().map(|_| OnceLock::new()).collect(),
        }
    }
}

impl Table {
    /// The number of rows.
    pub(crate) fn len(&self) -> usize {
        self.values.len() / self.schema.columns.len()
    }

    /// Returns the values of the row with this number.
    pub(crate) fn row(&self, row: usize) -> &[Datum] {
        let width = self.schema.columns.len();
        &self.values[row * width..(row + 1) * width]
    }

    /// Returns the row numbers in the sort order of `schema.indexes[place]`, sorting them on first use.
    fn order(&self, place: usize) -> &[usize] {
        self.orders[place].get_or_init(|| {
            let index = &self.schema.indexes[place];
            let mut order: Vec<usize> = (0..self.len()).collect();
            order.sort_by(|left, right| {
                let (left, right) = (self.row(*left), self.row(*right));
                index.columns.iter().fold(Ordering::Equal, |order, column| {
                    order.then_with(|| self.compare(*column, &left[*column], &right[*column]))
                })
            });
            order
        })
    }

    fn compare(&self, column: usize, left: &Datum, right: &Datum) -> Ordering {
        compare(self.schema.columns[column].ty)(left, right)
    }

    /// Returns the row numbers, in index order, that match `prefix` and whose next column is within the bounds.
    fn part(&self, place: usize, prefix: &[Datum], lower: &Bound, upper: &Bound) -> &[usize] {
        let index: &Index = &self.schema.indexes[place];
        let order = self.order(place);
        let next = index.columns.get(prefix.len());
        let at = |row: usize| {
            let row = self.row(row);
            prefix.iter().zip(&index.columns).fold(Ordering::Equal, |order, (value, column)| {
                order.then_with(|| self.compare(*column, &row[*column], value))
            })
        };
        let against = |row: usize, value: &Datum| {
            next.map_or(Ordering::Equal, |column| {
                self.compare(*column, &self.row(row)[*column], value)
            })
        };
        let start = order.partition_point(|row| match at(*row) {
            Ordering::Equal => match lower {
                Bound::Unbounded => false,
                Bound::Included(value) => against(*row, value).is_lt(),
                Bound::Excluded(value) => against(*row, value).is_le(),
            },
            order => order.is_lt(),
        });
        let end = order.partition_point(|row| match at(*row) {
            Ordering::Equal => match upper {
                Bound::Unbounded => true,
                Bound::Included(value) => against(*row, value).is_le(),
                Bound::Excluded(value) => against(*row, value).is_lt(),
            },
            order => order.is_lt(),
        });
        &order[start..end.max(start)]
    }

    /// Starts a full or index scan that returns the given columns.
    pub(crate) fn scan(
        self: Arc<Self>,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let rows = match access {
            AccessPath::Full => None,
            AccessPath::Index { index, prefix, lower, upper, backward } => {
                if *index >= self.orders.len() {
                    return Err(SqlError::internal("no such index"));
                }
                let mut rows = self.part(*index, prefix, lower, upper).to_vec();
                if *backward {
                    rows.reverse();
                }
                Some(rows)
            }
        };
        Ok(Box::new(TableScan { table: self, rows, columns: columns.to_vec(), at: 0 }))
    }
}

struct TableScan {
    table: Arc<Table>,
    /// The row numbers to read, in order, or `None` for a full scan.
    rows: Option<Vec<usize>>,
    columns: Vec<usize>,
    at: usize,
}

impl RowScan for TableScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let len = self.rows.as_ref().map_or(self.table.len(), Vec::len);
        let end = self.at.saturating_add(rows_max).min(len);
        for place in self.at..end {
            let row = self.table.row(self.rows.as_ref().map_or(place, |rows| rows[place]));
            out.extend(self.columns.iter().map(|column| row[*column].clone()));
        }
        self.at = end;
        Ok(end < len)
    }
}
