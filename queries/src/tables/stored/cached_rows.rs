//! Reads the ranges of small tables from a snapshot's in-memory copies.

use crate::projection::rows::{Direction, Range, ReadRows, Result, Visitor};
use crate::projection::snapshot::Snapshot;

/// A snapshot whose ranges are read through its [caches](crate::projection::snapshot_caches), unless they have in-memory
/// changes. A range must lie within one table.
pub(super) struct CachedRows<'s>(pub(super) &'s Snapshot);

impl ReadRows for CachedRows<'_> {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.0.get(key, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        match self.0.stored() {
            Some(stored) if !range.is_empty() && self.0.own(range).next().is_none() => {
                stored.caches().visit(stored, range, direction, visitor)
            }
            _ => self.0.visit(range, direction, visitor),
        }
    }
}
