//! The right rows of a join in memory, with an index for each search of the join condition.
//!
//! The caller adds rows, finishes the table, and then asks for the matches of one left row at a time.

use std::ops::Range;

use rotabase_projection::column::{NO_ROW, index};
use rotabase_values::Datum;
use rotabase_values::error::{Result, bail};
use rotabase_values::size::bytes_of;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::hash_row;
use crate::exec::operators::join::buckets::{Buckets, Candidates, Limits, RowKeys};
use crate::exec::operators::join::condition::{JoinCondition, Role, Search};
use crate::exec::operators::join::pair::PairFilter;
use crate::exec::operators::join::range::Ranges;
use crate::exec::row_table::RowTable;

/// The rows that a table must keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keep {
    /// All rows, because the unmatched ones are returned too.
    All,
    /// The rows that can match.
    Matches,
    /// Enough rows to decide whether a left row has a match.
    AnyMatch,
}

/// An indexed list of right rows. The owner reserves its memory.
pub(crate) struct JoinTable {
    width: usize,
    values: Vec<Datum>,
    rows: usize,
    keep: Keep,
    indexes: Vec<SearchIndex>,
    filter: PairFilter,
    /// Whether a key of an `OR` operand failed for a right row. All rows are then candidates for each left row.
    is_unindexed: bool,
    probe: Probe,
}

/// The index for one [`Search`].
struct SearchIndex {
    left_keys: Vec<Compiled>,
    right_keys: Vec<Compiled>,
    ranges: Ranges,
    /// The distinct equality keys. Their numbers are the bucket numbers.
    keys: RowTable,
    /// Whether `keys` holds all keys that will be looked up, so that rows with other keys can be dropped.
    is_closed: bool,
    /// For [`Keep::AnyMatch`], whether each bucket has a row.
    is_filled: Vec<bool>,
    /// Whether a range key failed for a right row, so that the buckets cannot be searched.
    is_unsorted: bool,
    pending: RowKeys,
    buckets: Buckets,
    /// A buffer for one equality key.
    key: Vec<Datum>,
}

/// The progress of the search for one left row.
#[derive(Default)]
struct Probe {
    /// The number of indexes that have been consulted.
    searched: usize,
    candidates: Candidates,
    /// The remaining rows, if no index can be used.
    unindexed: Range<usize>,
    /// Whether the candidates are known to satisfy the exact range bounds.
    is_within_bounds: bool,
    /// The number of the left row.
    number: u64,
    /// With several indexes, the number of the last left row for which each right row was a candidate.
    seen: Vec<u64>,
}

impl JoinTable {
    /// Creates an empty table for a condition over a left and a right row of the given widths.
    pub(crate) fn new(
        builder: &mut Builder<'_>,
        condition: &JoinCondition,
        (left_width, width): (usize, usize),
        keep: Keep,
    ) -> Result<Self> {
        let indexes = condition.searches.iter().map(|search| SearchIndex::new(builder, search));
        let indexes = indexes.collect::<Result<_>>()?;
        let conjuncts = condition.conjuncts.iter();
        let conjuncts = conjuncts.map(|(it, role)| (it, *role == Role::Range { exact: true }));
        let filter = PairFilter::new(builder, conjuncts, (left_width, width))?;
        // Rows with equal keys are interchangeable only if no other conjunct reads them.
        let keep = if keep == Keep::AnyMatch && !filter.is_empty() { Keep::Matches } else { keep };
        let (values, probe) = (Vec::new(), Probe::default());
        Ok(Self { width, values, rows: 0, keep, indexes, filter, is_unindexed: false, probe })
    }

    /// The number of rows.
    pub(crate) fn len(&self) -> usize {
        self.rows
    }

    /// Returns the row with the given number.
    #[inline]
    pub(crate) fn row(&self, number: usize) -> &[Datum] {
        &self.values[number * self.width..(number + 1) * self.width]
    }

    /// Whether all matches share one equality key, so that both sides can be partitioned by its hash.
    pub(crate) fn has_equality_key(&self) -> bool {
        matches!(&*self.indexes, [only] if !only.left_keys.is_empty())
    }

    /// Returns the hash of the equality key of a left or right row.
    pub(crate) fn hash(&mut self, row: &[Datum], is_left: bool, env: &Env<'_>) -> Result<u64> {
        let SearchIndex { left_keys, right_keys, key, .. } = &mut self.indexes[0];
        key.clear();
        eval_all(if is_left { left_keys } else { right_keys }, row, env, key)?;
        Ok(hash_row(key))
    }

    /// Declares all left rows before the first right row is added, so that right rows with other keys are dropped.
    /// Returns the number of bytes that the table has grown by.
    pub(crate) fn expect<'r>(
        &mut self,
        left_rows: impl Iterator<Item = &'r [Datum]>,
        env: &Env<'_>,
    ) -> Result<usize> {
        if !self.has_equality_key() || self.keep == Keep::All {
            return Ok(0);
        }
        let SearchIndex { left_keys, keys, key, is_closed, .. } = &mut self.indexes[0];
        let mut bytes = 0;
        for row in left_rows {
            // The probe reports the error, unless the table stays empty.
            let Ok(value) = key_of(left_keys, row, key, env) else { return Ok(bytes) };
            if let Some(value) = value {
                bytes += keys.insert_unreserved(value)?.1;
            }
        }
        *is_closed = true;
        Ok(bytes)
    }

    /// Whether further right rows cannot change the result, because each expected key has its match.
    pub(crate) fn is_complete(&self) -> bool {
        let first = &self.indexes[0];
        first.is_closed && self.keep == Keep::AnyMatch && self.rows == first.keys.len()
    }

    /// Adds the rows of a batch. Returns the number of bytes that the table has grown by.
    pub(crate) fn add(&mut self, mut batch: Batch, env: &Env<'_>) -> Result<usize> {
        if self.rows + batch.rows >= index(NO_ROW) {
            bail!(PROGRAM_LIMIT_EXCEEDED, "too many rows in a join");
        }
        let several = self.indexes.len() > 1;
        let overhead: usize =
            self.indexes.iter().map(|it| Buckets::row_bytes(it.ranges.len())).sum();
        let mut bytes = 0;
        for number in 0..batch.rows {
            let row = &mut batch.values[number * self.width..(number + 1) * self.width];
            let mut is_kept = several || self.keep == Keep::All;
            for index in &mut self.indexes {
                let found = match index.locate(row, self.keep, &mut bytes, env) {
                    Ok(found) => found,
                    Err(error) if !several => return Err(error),
                    // Another operand of the `OR` may decide the condition before this one is reached.
                    Err(_) => {
                        self.is_unindexed = true;
                        None
                    }
                };
                is_kept |= found.is_some();
                if is_kept {
                    let (bucket, positions) = found.unwrap_or((NO_ROW, [0; 2]));
                    index.ranges.push(bucket, positions, &mut index.pending);
                }
            }
            if is_kept {
                bytes += bytes_of(row) + overhead;
                self.values.extend(row.iter_mut().map(std::mem::take));
                self.rows += 1;
            }
        }
        Ok(bytes)
    }

    /// Builds the indexes after the last row has been added.
    pub(crate) fn finish(&mut self, env: &Env<'_>) -> Result<()> {
        for index in &mut self.indexes {
            let mut keys = std::mem::take(&mut index.pending);
            if index.is_unsorted {
                keys.positions = Default::default();
            }
            index.buckets = Buckets::new(&keys, index.keys.len(), env)?;
        }
        if self.indexes.len() > 1 {
            self.probe.seen = vec![0; self.rows];
        }
        self.start();
        Ok(())
    }

    /// Removes all rows.
    pub(crate) fn clear(&mut self) {
        self.values = Vec::new();
        self.rows = 0;
        self.is_unindexed = false;
        self.probe = Probe::default();
        for index in &mut self.indexes {
            index.keys.clear();
            index.is_filled.clear();
            (index.is_closed, index.is_unsorted) = (false, false);
            (index.pending, index.buckets) = Default::default();
        }
    }

    /// Starts the search for another left row.
    #[inline]
    pub(crate) fn start(&mut self) {
        self.probe.searched = 0;
        self.probe.candidates = Candidates::default();
        self.probe.unindexed = 0..0;
        self.probe.number += 1;
        self.filter.start();
    }

    /// Returns the number of the next right row that matches `left`. The left row must not change until
    /// [`JoinTable::start`] is called.
    #[inline]
    pub(crate) fn next_match(&mut self, left: &[Datum], env: &Env<'_>) -> Result<Option<usize>> {
        loop {
            let probe = &mut self.probe;
            let current = &self.indexes[probe.searched.saturating_sub(1)];
            let indexed = current.buckets.next(&mut probe.candidates).map(index);
            let Some(row) = indexed.or_else(|| probe.unindexed.next()) else {
                if probe.searched == self.indexes.len() {
                    return Ok(None);
                }
                self.search(left, env)?;
                continue;
            };
            if let Some(seen) = probe.seen.get_mut(row)
                && std::mem::replace(seen, probe.number) == probe.number
            {
                continue;
            }
            let right = &self.values[row * self.width..(row + 1) * self.width];
            if self.filter.holds(left, right, probe.is_within_bounds, env)? {
                return Ok(Some(row));
            }
        }
    }

    /// Looks up the candidates in the next index. Fails only if the equality key of a single search fails for `left`.
    /// A caller may call this once after [`JoinTable::start`], to detect that failure before the first match.
    pub(crate) fn search(&mut self, left: &[Datum], env: &Env<'_>) -> Result<()> {
        let count = self.indexes.len();
        let probe = &mut self.probe;
        probe.searched += 1;
        match self.indexes[probe.searched - 1].search(left, env) {
            Ok(found) if !self.is_unindexed => (probe.candidates, probe.is_within_bounds) = found,
            Err(error) if count == 1 => return Err(error),
            _ => (probe.searched, probe.unindexed) = (count, 0..self.rows),
        }
        Ok(())
    }
}

impl SearchIndex {
    fn new(builder: &mut Builder<'_>, search: &Search) -> Result<Self> {
        Ok(Self {
            left_keys: builder.expressions(&search.left_keys)?,
            right_keys: builder.expressions(&search.right_keys)?,
            ranges: Ranges::new(builder, &search.ranges)?,
            keys: RowTable::new(search.left_keys.len(), builder.statement()),
            is_closed: false,
            is_filled: Vec::new(),
            is_unsorted: false,
            pending: RowKeys::default(),
            buckets: Buckets::default(),
            key: Vec::new(),
        })
    }

    /// Returns the bucket and the positions of a right row, or `None` if no left row needs it. Adds the size of a new
    /// key to `bytes`.
    fn locate(
        &mut self,
        row: &[Datum],
        keep: Keep,
        bytes: &mut usize,
        env: &Env<'_>,
    ) -> Result<Option<(u32, [i64; 2])>> {
        let Some(key) = key_of(&self.right_keys, row, &mut self.key, env)? else { return Ok(None) };
        let bucket = if self.is_closed {
            let Some(bucket) = self.keys.find(key) else { return Ok(None) };
            bucket
        } else {
            let (bucket, added) = self.keys.insert_unreserved(key)?;
            *bytes += added;
            bucket
        };
        if keep == Keep::AnyMatch {
            self.is_filled.resize(self.keys.len(), false);
            if std::mem::replace(&mut self.is_filled[bucket], true) {
                return Ok(None);
            }
        }
        let positions = self.ranges.positions(row, env).unwrap_or_else(|_| {
            self.is_unsorted = true;
            Some([0; 2])
        });
        Ok(u32::try_from(bucket).ok().zip(positions))
    }

    /// Returns the candidates for a left row, and whether they are known to satisfy the exact range bounds.
    fn search(&mut self, left: &[Datum], env: &Env<'_>) -> Result<(Candidates, bool)> {
        let key = key_of(&self.left_keys, left, &mut self.key, env)?;
        let Some(bucket) = key.and_then(|key| self.keys.find(key)) else {
            return Ok((Candidates::default(), true));
        };
        Ok(match self.ranges.limits(left, env) {
            Ok(Some(limits)) => (self.buckets.find(bucket, limits), !self.is_unsorted),
            Ok(None) => (Candidates::default(), true),
            Err(_) => (self.buckets.find(bucket, Limits::NONE), false),
        })
    }
}

/// Evaluates an equality key, using `buffer` unless the key is one column. Returns `None` if the key contains a null.
#[inline]
fn key_of<'a>(
    keys: &[Compiled],
    row: &'a [Datum],
    buffer: &'a mut Vec<Datum>,
    env: &Env<'_>,
) -> Result<Option<&'a [Datum]>> {
    let key: &[Datum] = if let [Compiled::Column(column)] = keys {
        std::slice::from_ref(&row[*column])
    } else {
        buffer.clear();
        eval_all(keys, row, env, buffer)?;
        buffer
    };
    Ok((!key.iter().any(Datum::is_null)).then_some(key))
}
