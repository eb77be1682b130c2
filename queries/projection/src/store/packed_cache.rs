//! Keeps a [packed](crate::packed) copy of `legs`, and derives the view of each snapshot from it.
//!
//! # Consistency
//!
//! Writes are [numbered](super::write_numbers), and each logs the keys that it changes before it
//! starts. The cached view equals one snapshot. Any other snapshot, older or newer, differs from that one only in the
//! keys that the writes between them logged. A reader rereads those rows from its own snapshot. If that snapshot is the
//! newer one, the result replaces the cached view. A key needs no read if the last of those writes deletes it, and the
//! snapshot contains that write.
//!
//! Writes therefore only append to the log. If it overflows before a reader comes, the view is dropped.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_values::error::Result;

use super::write_numbers::WriteSpan;
use crate::packed::{Segment, View};

/// The fewest bytes that a packed leg takes. A table that would not fit even then is not loaded.
const ROW_BYTES_MIN: usize = 32;

/// Until the first load, the log keeps only this fraction of its limit: enough for the writes in flight.
const UNUSED_LOG_DIVISOR: usize = 64;

/// The maximum number of rows that a reader merges itself. Larger merges run in the background.
const INLINE_MERGE_ROWS_MAX: u32 = if cfg!(test) { 16 } else { 1 << 12 };

/// The number of segments from which a reader no longer leaves merges to the background.
const SEGMENTS_MAX: usize = 8;

/// The maximum number of changed rows that a reader rereads for itself instead of waiting for another reader's update.
const UNSHARED_ROWS_MAX: usize = 1 << 12;

/// The number of rows that may be loaded in the background for each row that index scans have read from the store.
const ROWS_PER_MISS: usize = 256;

/// The interval at which a waiting reader checks for cancellation.
const WAIT: Duration = Duration::from_millis(10);

/// The default memory limit of the packed copy, in bytes.
pub const PACKED_BYTES_DEFAULT: usize = 256 << 20;

/// The maximum number of changed keys that the packed copy can catch up with.
pub(crate) const LOG_KEYS_MAX: usize = 1 << 18;

/// Reads rows from one snapshot.
pub(super) trait Loader {
    /// Returns the writes that the snapshot contains.
    fn writes(&self) -> WriteSpan;

    /// Returns the approximate number of rows.
    fn estimate(&self) -> usize;

    /// Reads all rows.
    fn all(&self) -> Result<Segment>;

    /// Reads the existing rows among the ascending `keys`.
    fn some(&self, keys: &[u128]) -> Result<Segment>;

    /// Fails if the reader was cancelled.
    fn check(&self) -> Result<()>;
}

/// Where the view of a snapshot comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// It was cached.
    Cached,
    /// It was built, and is now cached.
    Updated,
    /// It was built for this snapshot alone.
    Unshared,
    /// It was built, but exceeds the memory limit. Only the current statement may keep it.
    Oversized,
}

/// The cache of one table.
#[derive(Debug)]
pub(super) struct PackedCache {
    bytes_max: usize,
    /// The maximum number of keys in the log.
    log_max: usize,
    state: Mutex<State>,
    /// Held while a replacement for the cached view is built.
    updating: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    /// The recent changes, the oldest first.
    log: VecDeque<LoggedChange>,
    /// The log is complete for all writes with a higher number than this.
    complete_after: u64,
    /// Whether a load has ever started.
    is_used: bool,
    current: Option<(WriteSpan, Arc<View>)>,
    /// The number of rows that index scans have read from the store since the last update.
    misses: usize,
    /// The row count at which the table last exceeded the memory limit.
    oversized: Option<usize>,
}

/// A change of one row.
#[derive(Clone, Copy, Debug)]
struct LoggedChange {
    key: u128,
    /// The number of the write.
    write: u64,
    is_deletion: bool,
}

/// The work that the view of a snapshot takes.
enum Work {
    /// The cached view is the snapshot's.
    Nothing(Arc<View>),
    /// The rows at these positions of the log must be reread.
    Changes { base: Arc<View>, log: std::ops::Range<usize>, is_older: bool },
    /// All rows must be read.
    Load,
    /// The snapshot is older than the log, or the table is too large.
    Impossible,
}

impl PackedCache {
    pub(crate) fn new(bytes_max: usize, log_max: usize) -> Self {
        Self { bytes_max, log_max, state: Mutex::default(), updating: Mutex::new(()) }
    }

    /// Logs the keys that write `number` is about to change, each with whether it is deleted.
    pub(crate) fn record(&self, number: u64, keys: impl Iterator<Item = (u128, bool)>) {
        let mut state = self.state.lock();
        let limit = if state.is_used { self.log_max } else { self.log_max / UNUSED_LOG_DIVISOR };
        for (count, (key, is_deletion)) in keys.enumerate() {
            if count >= limit {
                (state.log, state.complete_after) = (VecDeque::new(), number);
                state.misses = 0;
                break;
            }
            if state.log.len() >= limit
                && let Some(forgotten) = state.log.pop_front()
            {
                state.complete_after = forgotten.write;
            }
            state.log.push_back(LoggedChange { key, write: number, is_deletion });
        }
        let complete_after = state.complete_after;
        let outdated = state.current.take_if(|(writes, _)| writes.shows < complete_after);
        // Free the memory of the view without blocking readers.
        drop(state);
        drop(outdated);
    }

    /// Makes readers look up all logged keys, because a write has failed and may have left its rows in place.
    pub(super) fn forget_deletions(&self) {
        for change in &mut self.state.lock().log {
            change.is_deletion = false;
        }
    }

    /// Returns the view of the loader's snapshot, or `None` if that takes more than `effort` row reads or is
    /// impossible. Only a reader with unlimited effort waits for another one.
    pub(crate) fn view(
        &self,
        loader: &dyn Loader,
        effort: usize,
    ) -> Result<Option<(Arc<View>, Origin)>> {
        loop {
            let mut state = self.state.lock();
            let (base, log, is_older) = match self.work(&state, loader) {
                Work::Nothing(view) => return Ok(Some((view, Origin::Cached))),
                Work::Changes { base, log, is_older } if log.len() <= effort => {
                    (Some(base), log, is_older)
                }
                Work::Load if loader.estimate() <= effort => (None, 0..0, false),
                _ => return Ok(None),
            };

            // Only the reader with the turn publishes its view. Others repeat a small update privately, and wait for a
            // large one.
            let turn = if is_older { None } else { self.updating.try_lock() };
            if turn.is_none() && !is_older && (base.is_none() || log.len() > UNSHARED_ROWS_MAX) {
                drop(state);
                if effort < usize::MAX {
                    return Ok(None);
                }
                loader.check()?;
                drop(self.updating.try_lock_for(WAIT));
                continue;
            }

            state.is_used = true;
            let changes: Vec<LoggedChange> = state.log.range(log).copied().collect();
            drop(state);

            let view = match base {
                None => View::new(loader.all()?, self.bytes_max),
                Some(base) => updated(&base, changes, loader)?,
            };
            let is_fragmented = turn.is_some() && view.segments() >= SEGMENTS_MAX;
            let rows_max = if is_fragmented { u32::MAX } else { INLINE_MERGE_ROWS_MAX };
            let view = Arc::new(view.merged(rows_max).unwrap_or(view));

            let origin = match turn {
                Some(_) => self.publish(loader.writes(), &view, loader.estimate()),
                None => Origin::Unshared,
            };
            return Ok(Some((view, origin)));
        }
    }

    fn work(&self, state: &State, loader: &dyn Loader) -> Work {
        let writes = loader.writes();
        if writes.shows < state.complete_after {
            return Work::Impossible;
        }
        let Some((cached, view)) = &state.current else {
            let rows = loader.estimate();
            let fits = rows.saturating_mul(ROW_BYTES_MIN) <= self.bytes_max
                && state.oversized.is_none_or(|oversized| rows < oversized - oversized / 8);
            return if fits { Work::Load } else { Work::Impossible };
        };
        let after = |write: u64| state.log.partition_point(|it| it.write <= write);
        let log = after(writes.shows.min(cached.shows))..after(writes.until.max(cached.until));
        if log.is_empty() {
            return Work::Nothing(Arc::clone(view));
        }
        Work::Changes { base: Arc::clone(view), log, is_older: writes.shows < cached.shows }
    }

    /// Caches the view of a snapshot with about `rows` rows, if possible. The caller holds `updating`.
    fn publish(&self, writes: WriteSpan, view: &Arc<View>, rows: usize) -> Origin {
        let fits = view.fit();
        let mut state = self.state.lock();
        let is_kept = fits && writes.shows >= state.complete_after;
        (state.oversized, state.misses) = ((!fits).then_some(rows), 0);
        let current = is_kept.then(|| (writes, Arc::clone(view)));
        let replaced = std::mem::replace(&mut state.current, current);
        drop(state);
        drop(replaced);
        match (is_kept, fits) {
            (true, _) => Origin::Updated,
            (false, true) => Origin::Unshared,
            (false, false) => Origin::Oversized,
        }
    }

    /// Merges the segments of the cached view that are due. `rows` is the table's approximate row count.
    pub(crate) fn merge(&self, rows: usize) {
        let _turn = self.updating.lock();
        let Some((writes, view)) = self.state.lock().current.clone() else { return };
        if let Some(merged) = view.merged(u32::MAX) {
            merged.inherit_indexes(&view);
            self.publish(writes, &Arc::new(merged), rows);
        }
    }

    /// Records that an index scan has read `rows` rows from the store. Returns whether such reads now justify updating
    /// the cached view to the loader's snapshot.
    pub(super) fn note_miss(&self, loader: &dyn Loader, rows: usize) -> bool {
        let mut state = self.state.lock();
        let work = match self.work(&state, loader) {
            Work::Changes { log, is_older: false, .. } => log.len(),
            Work::Load => loader.estimate(),
            Work::Nothing(_) | Work::Changes { .. } | Work::Impossible => return false,
        };
        state.misses = state.misses.saturating_add(rows);
        state.misses.saturating_mul(ROWS_PER_MISS) >= work
    }

    /// Drops the cached view.
    pub(crate) fn evict(&self) {
        let mut state = self.state.lock();
        state.misses = 0;
        let evicted = state.current.take();
        drop(state);
        drop(evicted);
    }

    /// Returns the memory use of the cached view in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let view = self.state.lock().current.clone();
        view.map_or(0, |(_, view)| view.bytes())
    }
}

/// Returns `base` with the rows of the logged `changes` as the loader's snapshot has them.
fn updated(base: &View, mut changes: Vec<LoggedChange>, loader: &dyn Loader) -> Result<View> {
    changes.sort_unstable_by_key(|it| (it.key, Reverse(it.write), it.is_deletion));
    changes.dedup_by_key(|it| it.key);

    let shown = loader.writes().shows;
    let keys: Vec<u128> = changes.iter().map(|it| it.key).collect();
    let unknown = changes.iter().filter(|it| !it.is_deletion || it.write > shown);
    let unknown: Vec<u128> = unknown.map(|it| it.key).collect();
    Ok(base.with_changes(&keys, loader.some(&unknown)?))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// A snapshot with the keys below `end`, which counts its lookups.
    struct CountingLoader {
        write: u64,
        end: u128,
        lookups: Cell<usize>,
    }

    impl Loader for CountingLoader {
        fn writes(&self) -> WriteSpan {
            WriteSpan { shows: self.write, until: self.write }
        }

        fn estimate(&self) -> usize {
            usize::try_from(self.end).unwrap()
        }

        fn all(&self) -> Result<Segment> {
            Ok(Segment::new((0..self.end).collect(), &[]))
        }

        fn some(&self, keys: &[u128]) -> Result<Segment> {
            self.lookups.set(self.lookups.get() + keys.len());
            Ok(Segment::new(keys.iter().copied().filter(|key| *key < self.end).collect(), &[]))
        }

        fn check(&self) -> Result<()> {
            Ok(())
        }
    }

    #[test]
    fn deleted_keys_are_looked_up_only_where_they_can_exist() {
        let cache = PackedCache::new(PACKED_BYTES_DEFAULT, LOG_KEYS_MAX);
        let lookups = |write, end| {
            let loader = CountingLoader { write, end, lookups: Cell::new(0) };
            cache.view(&loader, usize::MAX).unwrap().unwrap();
            loader.lookups.get()
        };
        assert_eq!(lookups(0, 1000), 0);

        cache.record(1, (100..1000).map(|key| (key, true)));
        cache.record(2, (100..103).map(|key| (key, false)));
        assert_eq!(lookups(2, 103), 3);
        assert_eq!(lookups(0, 1000), 900, "an older snapshot still has the rows");

        cache.record(3, (0..10).map(|key| (key, true)));
        cache.forget_deletions();
        assert_eq!(lookups(3, 103), 10);
    }
}
