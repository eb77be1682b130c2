//! Loads the stored legs into [packed](crate::packed) segments, and provides the view of a snapshot.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::ops::ControlFlow;
use std::sync::Arc;

use parking_lot::Mutex;
use rayon::prelude::*;
use rotabase_values::Datum;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use super::packed_cache::{Loader, Origin};
use super::snapshot::Snapshot;
use super::write_numbers::WriteSpan;
use super::{StoreSnapshot, leg_number};
use crate::layout::column::{Column, ColumnKind, Piece};
use crate::layout::key::{Key, table};
use crate::layout::row::corrupted;
use crate::layout::rows::{self, Direction, Range, ReadRows};
use crate::packed::{KEY, SEGMENT_ROWS, Segment, View};
use crate::resources::readers::readers;

/// The number of key ranges that a load is split into for the reader threads.
const LOAD_PIECES: usize = 64;

/// The minimum number of rows that are loaded on the reader threads.
const PARALLEL_LOAD_ROWS_MIN: usize = 2 * SEGMENT_ROWS;

/// Decodes the columns of stored legs.
pub trait LegDecoder: Default + 'static {
    /// Returns the representation of each column, starting with the key. It is `None` for a column that is not stored.
    fn kinds() -> impl Iterator<Item = Option<ColumnKind>>;

    /// Decodes one column of a stored row.
    fn value(&mut self, column: usize, key: &[u8], value: &[u8]) -> rows::Result<Datum>;
}

/// The packed legs of a snapshot with in-memory changes, from the first scan that needs them.
#[derive(Debug, Default)]
pub(crate) struct OwnView(Mutex<Option<LaggingView>>);

/// A view, and the keys of the legs that have changed since it was built.
#[derive(Clone, Debug)]
struct LaggingView {
    view: Arc<View>,
    changed: BTreeSet<u128>,
}

impl Clone for OwnView {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.0.lock().clone()))
    }
}

impl OwnView {
    /// Records a change to the row at `key`. Drops the view if it lags by more legs than the snapshot has `changes`, as
    /// after a large rollback.
    pub(crate) fn note(&mut self, key: &[u8], changes: usize) {
        let own = self.0.get_mut();
        if let Some(lagging) = own {
            lagging.changed.extend(leg_number(key));
            own.take_if(|it| it.changed.len() > changes);
        }
    }
}

/// Reads the legs from a store snapshot.
struct StoreLoader<'a, T> {
    stored: &'a StoreSnapshot,
    rows: u64,
    cancel: &'a Cancel,
    /// Whether a statement waits for the result. Background loads leave the reader threads to statements.
    is_awaited: bool,
    table: PhantomData<fn() -> T>,
}

/// Decodes stored rows, which arrive in key order, into a segment.
struct SegmentBuilder<T> {
    keys: Vec<u128>,
    /// The columns after the key.
    columns: Vec<Option<Column>>,
    decoder: T,
}

impl<T: LegDecoder> SegmentBuilder<T> {
    fn new(rows: usize) -> Self {
        let columns = T::kinds().skip(KEY + 1).map(|kind| Some(Column::with_capacity(kind?, rows)));
        Self { keys: Vec::with_capacity(rows), columns: columns.collect(), decoder: T::default() }
    }

    fn push(&mut self, key: &[u8], value: &[u8]) -> rows::Result<()> {
        self.keys.push(number(key)?);
        for (position, column) in (KEY + 1..).zip(&mut self.columns) {
            if let Some(column) = column
                && !column.push(&self.decoder.value(position, key, value)?)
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

impl<'a, T: LegDecoder> StoreLoader<'a, T> {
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

    /// Reads the legs of `rows` that exist among the ascending `ids`.
    fn load_keys(&self, rows: &(impl ReadRows + Sync), ids: &[u128]) -> Result<Segment> {
        if ids.is_empty() {
            return Ok(SegmentBuilder::<T>::new(0).finish());
        }

        let chunks: Vec<&[u128]> = ids.chunks(SEGMENT_ROWS).collect();
        self.load(&chunks, ids.len(), &|ids| {
            self.check()?;
            let keys: Vec<Key> = ids.iter().map(|id| key(*id)).collect();
            let mut builder = SegmentBuilder::<T>::new(keys.len());
            rows.walk(&keys, &mut |at, value| builder.push(&keys[at], value))?;
            Ok(vec![builder.finish()])
        })
    }

    /// Reads a key range into at least one segment.
    fn load_piece(&self, piece: Piece) -> Result<Vec<Segment>> {
        let mut segments = Vec::new();
        let mut builder = SegmentBuilder::<T>::new(0);
        self.stored.visit(&range(piece), Direction::Forward, &mut |key, value| {
            builder.push(key, value)?;
            if builder.keys.len() == SEGMENT_ROWS {
                let full = std::mem::replace(&mut builder, SegmentBuilder::<T>::new(SEGMENT_ROWS));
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

impl<T: LegDecoder> Loader for StoreLoader<'_, T> {
    fn writes(&self) -> WriteSpan {
        self.stored.writes
    }

    fn estimate(&self) -> usize {
        usize::try_from(self.rows).unwrap_or(usize::MAX)
    }

    fn all(&self) -> Result<Segment> {
        let pieces = split_keys((self.estimate() / SEGMENT_ROWS).clamp(1, LOAD_PIECES));
        self.load(&pieces, self.estimate(), &|piece| self.load_piece(*piece))
    }

    fn some(&self, ids: &[u128]) -> Result<Segment> {
        self.load_keys(self.stored, ids)
    }

    fn check(&self) -> Result<()> {
        self.cancel.check()
    }
}

/// Returns the legs of a snapshot, or `None` if that takes more than `effort` row reads or is impossible. `rows`
/// is the table's estimated row count.
pub fn view<T: LegDecoder>(
    snapshot: &Snapshot,
    rows: u64,
    effort: usize,
    cancel: &Cancel,
) -> Result<Option<Arc<View>>> {
    let Some(stored) = snapshot.stored() else { return Ok(None) };
    let own = &snapshot.pending().packed_legs().0;
    let kept = match &*own.lock() {
        Some(it) if it.changed.len() > effort => return Ok(None),
        Some(it) => Some((Arc::clone(&it.view), it.changed.iter().copied().collect(), true)),
        None => None,
    };

    let (base, keys, may_keep): (_, Vec<u128>, _) = if let Some(kept) = kept {
        kept
    } else {
        let all = range(Piece { from: 0, to: None });
        if effort < usize::MAX && snapshot.own(&all).nth(effort).is_some() {
            return Ok(None);
        }
        let Some((view, origin)) = stored_view::<T>(stored, rows, effort, cancel)? else {
            return Ok(None);
        };
        let keys = snapshot.own(&all).map(|(key, _)| number(key)).collect::<rows::Result<_>>()?;
        (view, keys, origin != Origin::Oversized)
    };
    if keys.is_empty() {
        return Ok(Some(base));
    }

    let changed = StoreLoader::<T>::new(stored, rows, cancel).load_keys(snapshot, &keys)?;
    let view = base.with_changes(&keys, changed);
    // The limit keeps the work and memory of a merge in proportion to the snapshot's own changes.
    let rows_max = u32::try_from(snapshot.pending().len()).unwrap_or(u32::MAX).saturating_mul(2);
    let view = Arc::new(view.merged(rows_max).unwrap_or(view));
    if may_keep {
        *own.lock() = Some(LaggingView { view: Arc::clone(&view), changed: BTreeSet::new() });
    }
    Ok(Some(view))
}

/// Like [`view`], without the snapshot's in-memory changes.
fn stored_view<T: LegDecoder>(
    stored: &StoreSnapshot,
    rows: u64,
    effort: usize,
    cancel: &Cancel,
) -> Result<Option<(Arc<View>, Origin)>> {
    let unshared = &stored.caches().legs;
    if let Some(view) = unshared.get() {
        return Ok(Some((Arc::clone(view), Origin::Unshared)));
    }
    let loader = StoreLoader::<T>::new(stored, rows, cancel);
    let found = stored.packed_legs().view(&loader, effort);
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
    Ok(Some((view, origin)))
}

/// Records that an index scan has read `read` legs from the store, and updates the cache once that pays off.
pub fn note_miss<T: LegDecoder>(snapshot: &Snapshot, rows: u64, read: usize, cancel: &Cancel) {
    let Some(stored) = snapshot.stored() else { return };
    if stored.packed_legs().note_miss(&StoreLoader::<T>::new(stored, rows, cancel), read) {
        update_in_background::<T>(stored, rows);
    }
}

/// Updates the cached view to a snapshot and merges its segments, without blocking the caller.
fn update_in_background<T: LegDecoder>(stored: &StoreSnapshot, rows: u64) {
    let snapshot = stored.clone();
    stored.background().start(move |stop| {
        let loader =
            StoreLoader { is_awaited: false, ..StoreLoader::<T>::new(&snapshot, rows, stop) };
        let cache = snapshot.packed_legs();
        // The store records corruption, and a statement that needs the rows reports any error itself.
        if cache.view(&loader, usize::MAX).is_ok() {
            cache.merge(loader.estimate());
        }
    });
}

/// Splits the key space into `parts` ranges of equal width.
fn split_keys(parts: usize) -> Vec<Piece> {
    let parts = u128::try_from(parts).unwrap_or(1);
    let start = |part: u128| u128::MAX / parts * part;
    let piece = |part| Piece { from: start(part), to: (part + 1 < parts).then(|| start(part + 1)) };
    (0..parts).map(piece).collect()
}

/// Returns the storage key range of a piece.
fn range(piece: Piece) -> Range {
    let to = piece.to.map(key).or_else(|| Key::table(table::LEGS).successor());
    Range { from: key(piece.from), to }
}

fn key(number: u128) -> Key {
    Key::table(table::LEGS).bytes(&number.to_be_bytes())
}

fn number(key: &[u8]) -> rows::Result<u128> {
    leg_number(key).ok_or_else(|| corrupted("key is not 16 bytes long"))
}
