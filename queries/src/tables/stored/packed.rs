//! Loads stored rows into [packed](crate::projection::packed) segments, and provides the view of a snapshot.

use std::marker::PhantomData;
use std::ops::ControlFlow;
use std::sync::Arc;

use rayon::prelude::*;

use crate::column::{Column, Piece};
use crate::error::Result;
use crate::projection::columns::cut;
use crate::projection::key::Key;
use crate::projection::packed::{Changes, KEY, SEGMENT_ROWS, Segment, View};
use crate::projection::packed_cache::{Loader, Origin, WriteSpan};
use crate::projection::row::corrupted;
use crate::projection::rows::{self, Direction, ReadRows};
use crate::projection::snapshot::Snapshot;
use crate::projection::store::StoreSnapshot;
use crate::readers::readers;
use crate::types::context::Cancel;

use super::columns::{key, number, range};
use super::{Table, Versions};

/// The number of key ranges that a load is split into for the reader threads.
const LOAD_PIECES: usize = 64;

/// The minimum number of rows that are loaded on the reader threads.
const PARALLEL_LOAD_ROWS_MIN: usize = 2 * SEGMENT_ROWS;

/// The number of already packed changes that can be applied to a view in the time of one row read.
const PACKED_CHANGES_PER_ROW: usize = 32;

/// Reads the rows of table `T` from a store snapshot.
struct StoreLoader<'a, T> {
    stored: &'a StoreSnapshot,
    rows: u64,
    cancel: &'a Cancel,
    /// Whether a statement waits for the result. Background loads leave the reader threads to statements.
    is_awaited: bool,
    table: PhantomData<fn() -> T>,
}

/// Decodes stored rows, which arrive in key order, into a segment.
struct SegmentBuilder {
    keys: Vec<u128>,
    /// The columns after the key. The version is `None`.
    columns: Vec<Option<Column>>,
    versions: Versions,
}

impl SegmentBuilder {
    fn new<T: Table>(rows: usize) -> Self {
        let kinds = T::COLUMNS.iter().enumerate().skip(KEY + 1);
        let columns = kinds.map(|(column, kind)| {
            (T::VERSION != Some(column)).then(|| Column::with_capacity(*kind, rows))
        });
        // Only the version column looks anything up.
        let versions = Versions::new(Snapshot::empty());
        Self { keys: Vec::with_capacity(rows), columns: columns.collect(), versions }
    }

    fn push<T: Table>(&mut self, key: &[u8], value: &[u8]) -> rows::Result<()> {
        self.keys.push(number(key)?);
        for (position, column) in (KEY + 1..).zip(&mut self.columns) {
            if let Some(column) = column
                && !column.push(&T::value(position, key, value, &mut self.versions)?)
            {
                return Err(corrupted("a value does not fit its column"));
            }
        }
        Ok(())
    }

    fn finish(self) -> Segment {
        Segment::new(self.keys, &self.columns)
    }
}

impl<'a, T: Table> StoreLoader<'a, T> {
    fn new(stored: &'a StoreSnapshot, rows: u64, cancel: &'a Cancel) -> Self {
        Self { stored, rows, cancel, is_awaited: true, table: PhantomData }
    }

    /// Loads each of `items`, which amount to about `rows` rows, and combines the results.
    fn load<I: Sync>(
        &self,
        items: &[I],
        rows: usize,
        load: &(dyn Fn(&I) -> Result<Vec<Segment>> + Sync),
    ) -> Result<Segment> {
        let is_parallel = self.is_awaited && rows >= PARALLEL_LOAD_ROWS_MIN;
        let loaded: Result<Vec<Vec<Segment>>> = match is_parallel.then(readers).flatten() {
            Some(pool) => pool.install(|| items.par_iter().map(load).collect()),
            None => items.iter().map(load).collect(),
        };
        Ok(Segment::concat(loaded?.into_iter().flatten().collect()))
    }

    /// Reads a key range into at least one segment.
    fn load_piece(&self, piece: Piece) -> Result<Vec<Segment>> {
        let mut segments = Vec::new();
        let mut builder = SegmentBuilder::new::<T>(0);
        self.stored.visit(&range::<T>(piece), Direction::Forward, &mut |key, value| {
            builder.push::<T>(key, value)?;
            if builder.keys.len() == SEGMENT_ROWS {
                let full = std::mem::replace(&mut builder, SegmentBuilder::new::<T>(SEGMENT_ROWS));
                segments.push(full.finish());
                if self.check().is_err() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        self.check()?;
        segments.push(builder.finish());
        Ok(segments)
    }
}

impl<T: Table> Loader for StoreLoader<'_, T> {
    fn writes(&self) -> WriteSpan {
        WriteSpan { shows: self.stored.shows(), until: self.stored.caches().until }
    }

    fn estimate(&self) -> usize {
        usize::try_from(self.rows).unwrap_or(usize::MAX)
    }

    fn all(&self) -> Result<Segment> {
        let pieces = Vec::from(cut(0, (self.estimate() / SEGMENT_ROWS).min(LOAD_PIECES)));
        self.load(&pieces, self.estimate(), &|piece| self.load_piece(*piece))
    }

    fn some(&self, ids: &[u128]) -> Result<Segment> {
        let chunks: Vec<&[u128]> = ids.chunks(SEGMENT_ROWS).collect();
        self.load(&chunks, ids.len(), &|ids| {
            self.check()?;
            let keys: Vec<Key> = ids.iter().map(|id| key::<T>(*id)).collect();
            let mut builder = SegmentBuilder::new::<T>(keys.len());
            self.stored.walk(&keys, &mut |at, value| builder.push::<T>(&keys[at], value))?;
            Ok(vec![builder.finish()])
        })
    }

    fn check(&self) -> Result<()> {
        self.cancel.check()
    }
}

/// Returns the rows of `T` in a snapshot, or `None` if that takes more than `effort` row reads or is impossible. `rows`
/// is the table's estimated row count.
pub(super) fn view<T: Table>(
    snapshot: &Snapshot,
    rows: u64,
    effort: usize,
    cancel: &Cancel,
) -> Result<Option<Arc<View>>> {
    let Some(stored) = snapshot.stored() else { return Ok(None) };
    let all = range::<T>(Piece { from: 0, to: None });
    let packed = snapshot.pending().packed_legs();
    let is_too_much = match packed.get() {
        Some(changes) => changes.len() / PACKED_CHANGES_PER_ROW > effort,
        None => effort < usize::MAX && snapshot.own(&all).nth(effort).is_some(),
    };
    if is_too_much {
        return Ok(None);
    }
    let Some(view) = stored_view::<T>(stored, rows, effort, cancel)? else { return Ok(None) };
    if packed.get().is_none() && snapshot.own(&all).next().is_some() {
        let (mut keys, mut builder) = (Vec::new(), SegmentBuilder::new::<T>(0));
        for (key, value) in snapshot.own(&all) {
            cancel.check()?;
            keys.push(number(key)?);
            value.map(|value| builder.push::<T>(key, value)).transpose()?;
        }
        packed.get_or_init(|| Changes::new(&keys, builder.finish()));
    }
    Ok(Some(match packed.get() {
        Some(changes) => Arc::new(view.with_changes(changes)),
        None => view,
    }))
}

/// Like [`view`], without the snapshot's in-memory changes.
fn stored_view<T: Table>(
    stored: &StoreSnapshot,
    rows: u64,
    effort: usize,
    cancel: &Cancel,
) -> Result<Option<Arc<View>>> {
    let unshared = &stored.caches().legs;
    if let Some(view) = unshared.get() {
        return Ok(Some(Arc::clone(view)));
    }
    let loader = StoreLoader::<T>::new(stored, rows, cancel);
    let found = stored.leg_columns().packed_view(&loader, effort);
    // Otherwise no statement would succeed if the timeout is shorter than a load.
    if found.is_err() && cancel.check().is_err() {
        update_in_background::<T>(stored, rows);
    }
    let Some((view, origin)) = found? else { return Ok(None) };
    match origin {
        Origin::Updated if view.needs_merge() => update_in_background::<T>(stored, rows),
        Origin::Unshared => drop(unshared.set(Arc::clone(&view))),
        Origin::Cached | Origin::Updated | Origin::Oversized => {}
    }
    Ok(Some(view))
}

/// Records that an index scan has read `read` rows of `T` from the store, and updates the cache once that pays off.
pub(super) fn note_miss<T: Table>(snapshot: &Snapshot, rows: u64, read: usize, cancel: &Cancel) {
    let Some(stored) = snapshot.stored() else { return };
    if stored.leg_columns().packed().note_miss(&StoreLoader::<T>::new(stored, rows, cancel), read) {
        update_in_background::<T>(stored, rows);
    }
}

/// Updates the cached view to a snapshot and merges its segments, without blocking the caller.
fn update_in_background<T: Table>(stored: &StoreSnapshot, rows: u64) {
    let snapshot = stored.clone();
    stored.background().start(move |stop| {
        let loader =
            StoreLoader { is_awaited: false, ..StoreLoader::<T>::new(&snapshot, rows, stop) };
        let columns = snapshot.leg_columns();
        // The store records corruption, and a statement that needs the rows reports any error itself.
        if columns.packed_view(&loader, usize::MAX).is_ok() {
            columns.packed().merge(loader.estimate());
        }
    });
}
