//! The storage interface of the projections: an ordered map from key to value.
//!
//! The fold and the lookups are generic over it. The same code therefore runs on the store, on a snapshot, on pending
//! changes above either, and on an in-memory map.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

pub use rotabase_engine::db::Direction;
use rotabase_engine::db::StoreError;
use rotabase_engine::threshold::Threshold;

use super::key::Key;

/// The number of ranges that [`ReadRows::chunks`] and [`ReadRows::heads`] read with one iterator.
const WALKED_RANGES_MAX: Threshold = Threshold::new(if cfg!(test) { 4 } else { 128 }, 1);

/// The number of rows after which [`ReadRows::chunks`] reads no further range ahead.
const READ_AHEAD_ROWS_MAX: Threshold = Threshold::new(if cfg!(test) { 6 } else { 4096 }, 1);

/// The number of a range's rows that [`ReadRows::heads`] steps over. A new iterator costs about as much.
const SKIPPED_ROWS_MAX: Threshold = Threshold::new(if cfg!(test) { 2 } else { 16 }, 1);

/// The result of a storage operation.
pub type Result<T, E = StoreError> = std::result::Result<T, E>;

/// A half-open key range.
#[derive(Clone, Debug)]
pub struct Range {
    /// The inclusive lower bound.
    pub from: Key,
    /// The exclusive upper bound, or `None` if unbounded.
    pub to: Option<Key>,
}

impl Range {
    /// Returns the range of all keys that start with `prefix`.
    pub fn prefix(prefix: Key) -> Self {
        Self { from: prefix.clone(), to: prefix.successor() }
    }

    /// Returns the range of all keys of a table.
    pub fn table(table: u8) -> Self {
        Self::prefix(Key::table(table))
    }

    /// Returns whether the range can contain no key.
    pub fn is_empty(&self) -> bool {
        self.to.as_ref().is_some_and(|to| *to <= self.from)
    }

    /// Returns the bounds in the form that `BTreeMap::range` takes.
    pub(crate) fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (Bound::Included(&self.from), self.to.as_deref().map_or(Bound::Unbounded, Bound::Excluded))
    }

    /// Narrows the range to the keys that follow `key` in the scan direction.
    pub fn shrink(&mut self, key: &[u8], direction: Direction) {
        match direction {
            Direction::Forward => self.from = Key::from(key).just_after(),
            Direction::Backward => self.to = Some(Key::from(key)),
        }
    }
}

/// A callback that receives each key and value of a scan, and returns whether to continue.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>> + 'a;

/// A callback that receives each requested key, and its value if the row exists.
pub(crate) type Finder<'a> = dyn FnMut(&Key, Option<&[u8]>) -> Result<()> + 'a;

/// A callback that receives the index and value of each requested key that exists.
pub(crate) type Walker<'a> = dyn FnMut(usize, &[u8]) -> Result<()> + 'a;

/// Like [`Visitor`], but also receives the index of each row's range.
pub(crate) type RangeWalker<'a> = dyn FnMut(usize, &[u8], &[u8]) -> Result<ControlFlow<()>> + 'a;

/// Returns the result of a [`Visitor`] that ends the scan if `is_done`.
#[inline]
pub(crate) fn break_if(is_done: bool) -> ControlFlow<()> {
    if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Read access to an ordered map of rows.
pub trait ReadRows {
    /// Reads the value at `key`, if there is one.
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>>;

    /// Visits the rows of a range in order, until the visitor breaks.
    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()>;

    /// Like [`Self::get`], for a decoder that also needs the key.
    fn row<T>(&self, key: &[u8], decode: impl Fn(&[u8], &[u8]) -> Result<T>) -> Result<Option<T>> {
        self.get(key, |value| decode(key, value))
    }

    /// Visits all rows of a range in ascending order.
    fn each(&self, range: &Range, mut read: impl FnMut(&[u8], &[u8]) -> Result<()>) -> Result<()> {
        self.visit(range, Direction::Forward, &mut |key, value| {
            read(key, value).map(ControlFlow::Continue)
        })
    }

    /// Decodes all rows of a range in ascending order.
    fn decode_all<T>(
        &self,
        mut range: Range,
        decode: impl FnMut(&[u8], &[u8]) -> Result<T>,
    ) -> Result<Vec<T>> {
        self.chunk(&mut range, usize::MAX, decode)
    }

    /// Looks up `keys`, which must be in ascending order, and calls `read` for each.
    fn get_all(&self, keys: &[Key], read: &mut Finder<'_>) -> Result<()> {
        for key in keys {
            if self.get(key, |value| read(key, Some(value)))?.is_none() {
                read(key, None)?;
            }
        }
        Ok(())
    }

    /// Looks up `keys`, which must be in ascending order, and calls `read` for those that exist. Suited to many keys
    /// that are close together.
    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        for (at, key) in keys.iter().enumerate() {
            self.get(key.as_ref(), |value| read(at, value))?;
        }
        Ok(())
    }

    /// Visits the rows of one range after another, until `read` breaks. In a store, consecutive ranges that ascend share
    /// one iterator.
    fn walk_ranges(&self, ranges: &[Range], read: &mut RangeWalker<'_>) -> Result<()> {
        scan_each(self, ranges, read)
    }

    /// Reads the first row of a range in the given direction.
    fn first<T>(
        &self,
        range: &Range,
        direction: Direction,
        mut read: impl FnMut(&[u8], &[u8]) -> Result<T>,
    ) -> Result<Option<T>> {
        let mut found = None;
        self.visit(range, direction, &mut |key, value| {
            found = Some(read(key, value)?);
            Ok(ControlFlow::Break(()))
        })?;
        Ok(found)
    }

    /// Reads the first row of each of `ranges`, which should ascend.
    fn firsts<T>(
        &self,
        ranges: impl IntoIterator<Item = Range>,
        read: impl Fn(&[u8], &[u8]) -> Result<T>,
    ) -> Result<Vec<Option<T>>> {
        self.heads(ranges, 1, read).map(|head| Ok(head?.pop())).collect()
    }

    /// Returns the first `rows_max` rows of each of `ranges`, which should ascend.
    fn heads<T>(
        &self,
        ranges: impl IntoIterator<Item = Range>,
        rows_max: usize,
        read: impl Fn(&[u8], &[u8]) -> Result<T>,
    ) -> impl Iterator<Item = Result<Vec<T>>> {
        in_walks(ranges, move |unread| read_heads(self, unread, rows_max, &read))
    }

    /// Reads up to `rows_max` rows from the start of a range, and narrows the range to the unread remainder.
    fn chunk<T>(
        &self,
        range: &mut Range,
        rows_max: usize,
        mut read: impl FnMut(&[u8], &[u8]) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut rows = Vec::new();
        let mut last = Key::default();
        self.visit(range, Direction::Forward, &mut |key, value| {
            rows.push(read(key, value)?);
            if rows.len() < rows_max {
                return Ok(ControlFlow::Continue(()));
            }
            last = Key::from(key);
            Ok(ControlFlow::Break(()))
        })?;
        if last.is_empty() {
            range.to = Some(range.from.clone());
        } else {
            range.shrink(&last, Direction::Forward);
        }
        Ok(rows)
    }

    /// Returns the rows of each of `ranges` in chunks. A chunk with fewer than `rows_max` rows ends its range, so
    /// `usize::MAX` yields one chunk per range.
    ///
    /// Use this instead of a scan per range, which would seek in every file. It reads ahead with
    /// [`Self::walk_ranges`], so the ranges should ascend.
    fn chunks<T>(
        &self,
        ranges: impl IntoIterator<Item = Range>,
        rows_max: usize,
        read: impl Fn(&[u8], &[u8]) -> Result<T>,
    ) -> impl Iterator<Item = Result<Vec<T>>> {
        in_walks(ranges, move |unread| read_ahead(self, unread, rows_max, &read))
    }
}

/// Returns the results of `walk`, which receives the next ranges and removes the keys that it has read.
fn in_walks<T>(
    ranges: impl IntoIterator<Item = Range>,
    walk: impl Fn(&mut Vec<Range>) -> Result<Vec<T>>,
) -> impl Iterator<Item = Result<T>> {
    let mut ranges = ranges.into_iter().fuse();
    let (mut unread, mut ready) = (Vec::new(), Vec::new().into_iter());
    std::iter::from_fn(move || {
        if ready.as_slice().is_empty() {
            unread.extend(ranges.by_ref().take(WALKED_RANGES_MAX.get() - unread.len()));
            match walk(&mut unread) {
                Ok(results) => ready = results.into_iter(),
                Err(error) => return Some(Err(error)),
            }
        }
        ready.next().map(Ok)
    })
}

/// Reads the next results of [`ReadRows::heads`], and removes their ranges from `unread`.
fn read_heads<T>(
    rows: &(impl ReadRows + ?Sized),
    unread: &mut Vec<Range>,
    rows_max: usize,
    read: impl Fn(&[u8], &[u8]) -> Result<T>,
) -> Result<Vec<Vec<T>>> {
    let mut heads: Vec<Vec<T>> = unread.iter().map(|_| Vec::new()).collect();
    let (mut done, mut skipped) = (unread.len(), 0);
    rows.walk_ranges(unread, &mut |at, key, value| {
        skipped += 1;
        if heads[at].len() < rows_max {
            heads[at].push(read(key, value)?);
            skipped = 0;
        }
        if heads[at].len() < rows_max || (skipped < SKIPPED_ROWS_MAX.get() && at + 1 < done) {
            return Ok(ControlFlow::Continue(()));
        }
        done = at + 1;
        Ok(ControlFlow::Break(()))
    })?;

    heads.truncate(done);
    unread.drain(..done);
    Ok(heads)
}

/// Reads the next results of [`ReadRows::chunks`], and removes their keys from `unread`.
fn read_ahead<T>(
    rows: &(impl ReadRows + ?Sized),
    unread: &mut Vec<Range>,
    rows_max: usize,
    read: impl Fn(&[u8], &[u8]) -> Result<T>,
) -> Result<Vec<Vec<T>>> {
    let mut chunks: Vec<Vec<T>> = unread.iter().map(|_| Vec::new()).collect();
    let (mut count, mut resume_at) = (0, None);
    rows.walk_ranges(unread, &mut |at, key, value| {
        if chunks[at].is_empty() && count >= READ_AHEAD_ROWS_MAX.get() {
            resume_at = Some((at, Key::from(key)));
            return Ok(ControlFlow::Break(()));
        }

        chunks[at].push(read(key, value)?);
        count += 1;
        if chunks[at].len() < rows_max {
            return Ok(ControlFlow::Continue(()));
        }
        resume_at = Some((at, Key::from(key).just_after()));
        Ok(ControlFlow::Break(()))
    })?;

    if let Some((at, key)) = resume_at {
        chunks.truncate(at + usize::from(!chunks[at].is_empty()));
        unread.drain(..at);
        unread[0].from = key;
    } else {
        unread.clear();
    }
    Ok(chunks)
}

/// Implements [`ReadRows::walk_ranges`] with one scan per range.
pub(crate) fn scan_each(
    rows: &(impl ReadRows + ?Sized),
    ranges: &[Range],
    read: &mut RangeWalker<'_>,
) -> Result<()> {
    let mut flow = ControlFlow::Continue(());
    for (at, range) in ranges.iter().enumerate() {
        rows.visit(range, Direction::Forward, &mut |key, value| {
            flow = read(at, key, value)?;
            Ok(flow)
        })?;
        if flow.is_break() {
            break;
        }
    }
    Ok(())
}

/// Write access to an ordered map of rows.
pub(crate) trait WriteRows: ReadRows {
    /// Sets the value at `key`.
    fn put(&mut self, key: Key, value: &[u8]);

    /// Removes the row at `key`, if there is one.
    fn delete(&mut self, key: Key);

    /// Writes a row, or deletes it if `value` is `None`.
    fn set(&mut self, key: Key, value: Option<&[u8]>) {
        match value {
            Some(value) => self.put(key, value),
            None => self.delete(key),
        }
    }

    /// Spills the buffered changes, or fails, if they need too much memory. The fold calls this wherever the number of
    /// changes is not proportional to the number of events.
    fn limit_memory(&mut self) -> Result<()> {
        Ok(())
    }

    /// Prefetches the rows at `keys`, if the implementation can do so faster than individual reads.
    fn read_ahead(&mut self, _keys: Vec<Key>) -> Result<()> {
        Ok(())
    }
}

/// An in-memory map of rows.
pub(crate) type MemoryRows = BTreeMap<Key, Vec<u8>>;

impl ReadRows for MemoryRows {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        BTreeMap::get(self, key).map(|value| read(value)).transpose()
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        if range.is_empty() {
            return Ok(());
        }
        let mut rows = self.range::<[u8], _>(range.bounds());
        loop {
            let row = match direction {
                Direction::Forward => rows.next(),
                Direction::Backward => rows.next_back(),
            };
            let Some((key, value)) = row else { return Ok(()) };
            if visitor(key, value)?.is_break() {
                return Ok(());
            }
        }
    }
}

impl WriteRows for MemoryRows {
    fn put(&mut self, key: Key, value: &[u8]) {
        self.insert(key, value.to_vec());
    }

    fn delete(&mut self, key: Key) {
        self.remove(&key);
    }
}

/// Reads and decodes all rows of a table.
pub(crate) fn all<T>(
    rows: &impl ReadRows,
    table: u8,
    decode: impl Fn(&[u8], &[u8]) -> Result<T>,
) -> Result<Vec<T>> {
    rows.decode_all(Range::table(table), decode)
}
