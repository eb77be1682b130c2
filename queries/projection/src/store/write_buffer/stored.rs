//! The rows beneath the write buffer: one column family, with checksums still attached to the values.

use std::ops::Deref;
use std::sync::Arc;

use rotabase_engine::db::{
    Db, DbSnapshot, Family, KeyRange, RangeVisitor, ScanVisitor, WalkVisitor,
};
use rotabase_engine::memory_scale::MemoryScale;

use super::rotation_cache::RotationCache;
use crate::layout::rows::{Direction, Range, Result};

/// Read access to a column family.
#[derive(Clone, Debug)]
pub(super) enum Stored {
    /// The rows at one point in time.
    Snapshot(DbSnapshot, Family, Arc<RotationCache>),
    /// The current rows of an in-memory database. Unlike a snapshot's, these reads are subject to injected faults.
    Current(Arc<Db>, Family),
}

impl Stored {
    /// Takes a snapshot of a column family.
    pub(super) fn snapshot(db: &Arc<Db>, family: Family, scale: MemoryScale) -> Self {
        Self::Snapshot(db.snapshot(), family, Arc::new(RotationCache::new(scale)))
    }

    pub(super) fn cache(&self) -> Option<&RotationCache> {
        match self {
            Self::Snapshot(_, _, cache) => Some(cache),
            Self::Current(..) => None,
        }
    }

    /// See [`Db::get_with`].
    pub(super) fn get_with<R>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> R,
    ) -> Result<Option<R>> {
        match self {
            Self::Snapshot(rows, family, _) => rows.get_with(*family, key, read),
            Self::Current(rows, family) => rows.get_with(*family, key, read),
        }
    }

    /// See [`Db::multi_get`].
    pub(super) fn multi_get<K: AsRef<[u8]>>(
        &self,
        keys: &[K],
    ) -> Result<Vec<Option<impl Deref<Target = [u8]> + use<K>>>> {
        match self {
            Self::Snapshot(rows, family, _) => rows.multi_get(*family, keys),
            Self::Current(rows, family) => rows.multi_get(*family, keys),
        }
    }

    /// See [`Db::walk`].
    pub(super) fn walk<K: AsRef<[u8]>>(
        &self,
        keys: &[K],
        visit: &mut WalkVisitor<'_>,
    ) -> Result<()> {
        match self {
            Self::Snapshot(rows, family, _) => rows.walk(*family, keys, visit),
            Self::Current(rows, family) => rows.walk(*family, keys, visit),
        }
    }

    /// See [`Db::walk_ranges`].
    pub(super) fn walk_ranges(
        &self,
        ranges: &[[&[u8]; 2]],
        visit: &mut RangeVisitor<'_>,
    ) -> Result<()> {
        match self {
            Self::Snapshot(rows, family, _) => rows.walk_ranges(*family, ranges, visit),
            Self::Current(rows, family) => rows.walk_ranges(*family, ranges, visit),
        }
    }

    /// See [`Db::scan`].
    pub(super) fn scan(
        &self,
        range: &Range,
        direction: Direction,
        visit: &mut ScanVisitor<'_>,
    ) -> Result<()> {
        match self.cache() {
            Some(cache) => cache.scan(range, direction, visit, |range, direction, visit| {
                self.scan_database(range, direction, visit)
            }),
            None => self.scan_database(range, direction, visit),
        }
    }

    fn scan_database(
        &self,
        range: &Range,
        direction: Direction,
        visit: &mut ScanVisitor<'_>,
    ) -> Result<()> {
        let (Self::Snapshot(_, family, _) | Self::Current(_, family)) = self;
        let upper = range.to.as_ref().map(|to| to.to_vec());
        let range = KeyRange { family: *family, lower: range.from.to_vec(), upper };
        match self {
            Self::Snapshot(rows, ..) => rows.scan(&range, direction, visit),
            Self::Current(rows, _) => rows.scan(&range, direction, visit),
        }
    }
}
