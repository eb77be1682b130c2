//! The storage interface of the projections: an ordered map from key to value.
//!
//! The fold and the lookups are generic over it. The same code therefore runs on the store, on a snapshot, on pending
//! changes above either, and on an in-memory map.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use rotabase_engine::db::StoreError;

use super::key::Key;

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

/// The order of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Ascending key order.
    Forward,
    /// Descending key order.
    Backward,
}

/// A callback that receives each key and value of a scan, and returns whether to continue.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>> + 'a;

/// A callback that receives each requested key, and its value if the row exists.
pub(crate) type Finder<'a> = dyn FnMut(&Key, Option<&[u8]>) -> Result<()> + 'a;

/// A callback that receives the index and value of each requested key that exists.
pub(crate) type Walker<'a> = dyn FnMut(usize, &[u8]) -> Result<()> + 'a;

/// A callback that receives the index of the matching prefix, and the key and value of each row.
pub(crate) type PrefixWalker<'a> = dyn FnMut(usize, &[u8], &[u8]) -> Result<()> + 'a;

/// Read access to an ordered map of rows.
pub trait ReadRows {
    /// Reads the value at `key`, if there is one.
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>>;

    /// Visits the rows of a range in order, until the visitor breaks.
    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()>;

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

    /// Visits the rows under each of `prefixes`, which must be in ascending order. Suited to many prefixes that are
    /// close together.
    fn walk_prefixes<K: AsRef<[u8]>>(
        &self,
        prefixes: &[K],
        read: &mut PrefixWalker<'_>,
    ) -> Result<()> {
        for (at, prefix) in prefixes.iter().enumerate() {
            let range = Range::prefix(Key::from(prefix.as_ref()));
            self.visit(&range, Direction::Forward, &mut |key, value| {
                read(at, key, value).map(ControlFlow::Continue)
            })?;
        }
        Ok(())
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
}

/// Write access to an ordered map of rows.
pub(crate) trait WriteRows: ReadRows {
    /// Sets the value at `key`.
    fn put(&mut self, key: Key, value: &[u8]);

    /// Removes the row at `key`, if there is one.
    fn delete(&mut self, key: Key);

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
    rows.chunk(&mut Range::prefix(Key::table(table)), usize::MAX, decode)
}
