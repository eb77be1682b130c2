//! The caches that belong to one store snapshot. All statements share a snapshot until the next write, and its rows
//! never change, so these caches need no invalidation.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use rotabase_engine::threshold::Threshold;
use rotabase_values::Datum;

use crate::layout::count::Count;
use crate::layout::key::table;
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor, break_if};
use crate::packed::{View, gallop};

/// The tables that are usually small enough to copy, each with a count that is at least its number of rows.
const SMALL_TABLES: [(u8, Count); 7] = [
    (table::AIRPORTS, Count::Airports),
    (table::RULES, Count::GroundTimeRules),
    (table::AIRPLANES, Count::Airplanes),
    (table::ROTATIONS, Count::Rotations),
    (table::ROTATION_NAMES, Count::Rotations),
    (table::ROTATION_AIRPLANES, Count::AirplaneRotations),
    (table::ASSIGNMENTS, Count::AirplaneRotations),
];

/// The maximum size of the keys and values of a copied table, in bytes.
const SMALL_TABLE_BYTES_MAX: Threshold = Threshold::new(1 << 20, 64);

/// The maximum numbers of rows and columns of a copied table whose decoded values are kept too.
const DECODED_ROWS_MAX: Threshold = Threshold::new(1 << 13, 1);
const DECODED_COLUMNS_MAX: usize = 8;

/// The cost of opening a range in the store, in row reads.
const PROBE_ROWS: usize = 8;

/// The fewest row reads from a table after which it is copied.
const SPENT_ROWS_MIN: Threshold = Threshold::new(if cfg!(test) { 16 } else { 256 }, 2);

/// A copy may read this many rows for each row read so far, because later statements share it.
const COPY_FACTOR: usize = 2;

/// The caches of one store snapshot.
#[derive(Debug, Default)]
pub struct SnapshotCaches {
    /// The packed legs that were built for this snapshot alone, if any. A snapshot does not keep the shared view, whose
    /// segments would then outlive their merge.
    pub(crate) legs: OnceLock<Arc<View>>,
    tables: [SmallTable; SMALL_TABLES.len()],
}

#[derive(Debug, Default)]
struct SmallTable {
    /// The work spent on ranges of the stored table, in row reads.
    spent: AtomicUsize,
    /// The table's count, once it is needed.
    count: OnceLock<usize>,
    /// Set to `None` if the table is too large.
    rows: OnceLock<Option<TableRows>>,
    /// The values of each column in key order. Set to `None` if they depend on more than the snapshot.
    columns: [OnceLock<Option<Arc<[Datum]>>>; DECODED_COLUMNS_MAX],
}

/// All rows of a table, in key order.
#[derive(Debug, Default)]
struct TableRows {
    bytes: Vec<u8>,
    /// For each row, the offsets of its key, its value and its end.
    offsets: Vec<[usize; 3]>,
}

impl SnapshotCaches {
    /// Visits a range within one table of `store`, which must be this snapshot. A small table is copied into memory
    /// once its ranges have cost about as much as that.
    pub fn visit(
        &self,
        store: &impl ReadRows,
        range: &Range,
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        let mut tables = SMALL_TABLES.iter().zip(&self.tables);
        let Some((layout, table)) = tables.find(|(it, _)| range.from.first() == Some(&it.0)) else {
            return store.visit(range, direction, visitor);
        };
        if let Some(rows) = table.rows(store, *layout)? {
            return rows.visit(range, direction, visitor);
        }
        let mut spent = PROBE_ROWS;
        store.visit(range, direction, &mut |key, value| {
            spent += 1;
            visitor(key, value)
        })?;
        table.spent.fetch_add(spent, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the values of a column in key order, if the table with the key prefix `table` has been copied. `decode`
    /// gets the key and value of each row once, and returns `None` if its result must not be cached.
    pub fn decoded_column(
        &self,
        table: u8,
        column: usize,
        mut decode: impl FnMut(&[u8], &[u8]) -> Result<Option<Datum>>,
    ) -> Result<Option<Arc<[Datum]>>> {
        let Some(position) = SMALL_TABLES.iter().position(|it| it.0 == table) else {
            return Ok(None);
        };
        let table = &self.tables[position];
        let (Some(Some(rows)), Some(cached)) = (table.rows.get(), table.columns.get(column)) else {
            return Ok(None);
        };
        if cached.get().is_none() && rows.offsets.len() <= DECODED_ROWS_MAX.get() {
            let each = rows.offsets.iter().map(|[key, value, end]| {
                decode(&rows.bytes[*key..*value], &rows.bytes[*value..*end])
            });
            let values = each.collect::<Result<Option<Vec<Datum>>>>()?;
            cached.get_or_init(|| values.map(Arc::from));
        }
        Ok(cached.get().cloned().flatten())
    }
}

impl SmallTable {
    /// Returns the rows if they are in memory, or if a copy is due and fits.
    fn rows(
        &self,
        store: &impl ReadRows,
        (prefix, count): (u8, Count),
    ) -> Result<Option<&TableRows>> {
        if let Some(rows) = self.rows.get() {
            return Ok(rows.as_ref());
        }

        let spent = self.spent.load(Ordering::Relaxed);
        if spent < SPENT_ROWS_MIN.get() {
            return Ok(None);
        }
        if self.count.get().is_none() {
            let count = usize::try_from(count.read(store)?).unwrap_or(usize::MAX);
            self.count.get_or_init(|| count);
        }
        if self.count.get().is_some_and(|count| *count > spent * COPY_FACTOR) {
            return Ok(None);
        }

        let mut rows = TableRows::default();
        let mut is_complete = true;
        store.visit(&Range::table(prefix), Direction::Forward, &mut |key, value| {
            let start = rows.bytes.len();
            rows.bytes.extend_from_slice(key);
            rows.bytes.extend_from_slice(value);
            rows.offsets.push([start, start + key.len(), rows.bytes.len()]);
            is_complete = rows.bytes.len() <= SMALL_TABLE_BYTES_MAX.get();
            Ok(break_if(!is_complete))
        })?;
        Ok(self.rows.get_or_init(|| is_complete.then_some(rows)).as_ref())
    }
}

impl TableRows {
    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        let is_below = |row: &[usize; 3], key: &[u8]| &self.bytes[row[0]..row[1]] < key;
        let rest = &self.offsets[self.offsets.partition_point(|row| is_below(row, &range.from))..];
        let count = match &range.to {
            Some(to) => gallop(rest, |row| is_below(row, to)),
            None => rest.len(),
        };
        for step in 0..count {
            let [key, value, end] = match direction {
                Direction::Forward => rest[step],
                Direction::Backward => rest[count - 1 - step],
            };
            if visitor(&self.bytes[key..value], &self.bytes[value..end])?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use proptest::prelude::*;

    use super::*;
    use crate::layout::key::Key;
    use crate::layout::rows::MemoryRows;

    fn key(number: u8) -> Key {
        Key::table(table::AIRPORTS).bytes(&[number])
    }

    proptest! {
        #[test]
        fn copied_tables_return_the_stored_ranges(
            numbers in prop::collection::btree_set(any::<u8>(), 0..200),
            ranges in prop::collection::vec(any::<(u8, u8, bool)>(), 60),
        ) {
            let store: MemoryRows = numbers.iter().map(|it| (key(*it), vec![!*it])).collect();
            let caches = SnapshotCaches::default();
            for (from, to, backward) in ranges {
                let direction = if backward { Direction::Backward } else { Direction::Forward };
                let mut found = Vec::new();
                let range = Range { from: key(from), to: Some(key(to)) };
                caches.visit(&store, &range, direction, &mut |key, value| {
                    found.push((key[1], value[0]));
                    Ok(ControlFlow::Continue(()))
                }).unwrap();
                let within = numbers.iter().filter(|it| (from..to).contains(*it));
                let mut expected: Vec<(u8, u8)> = within.map(|it| (*it, !*it)).collect();
                if backward {
                    expected.reverse();
                }
                prop_assert_eq!(found, expected);
            }
            prop_assert!(caches.tables[0].rows.get().is_some_and(Option::is_some));
        }
    }
}
