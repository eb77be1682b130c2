//! The indexes of one segment, and the policy for building and evicting them.
//!
//! A search that lacks its best index records the time that it loses. The index is built once the losses reach a share
//! of the time to build it. Replacing another index takes more than that whole time, so a full cache does not thrash.

use std::sync::Arc;

use parking_lot::Mutex;

/// The loss that justifies a new index, in nanoseconds per row of the segment. Building takes about ten.
const BUILD_LOSS: f64 = 0.5;

/// The loss that justifies evicting another index.
const REPLACE_LOSS: f64 = 20.0;

/// The columns of an index, which orders rows by `first`, `second` and the key. `second` may be the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct IndexKey {
    pub(super) first: usize,
    pub(super) second: usize,
}

/// All row numbers of a segment, in index order.
pub(super) type IndexRows = Arc<Vec<u32>>;

/// The indexes of a segment.
#[derive(Debug, Default)]
pub(super) struct Indexes(Mutex<Registry>);

#[derive(Debug, Default)]
struct Registry {
    /// The built indexes, the most recently used first.
    built: Vec<(IndexKey, IndexRows)>,
    /// The nanoseconds lost for lack of each index. The number of column pairs bounds the length.
    losses: Vec<(IndexKey, f64)>,
}

impl Indexes {
    /// Returns the built index with the lowest `cost`, if that is below `limit`.
    pub(super) fn cheapest(
        &self,
        mut limit: f64,
        cost: impl Fn(IndexKey) -> f64,
    ) -> Option<(IndexKey, IndexRows)> {
        let built = &mut self.0.lock().built;
        let mut best = None;
        for (position, (key, _)) in built.iter().enumerate() {
            let cost = cost(*key);
            if cost < limit {
                (limit, best) = (cost, Some(position));
            }
        }
        built[..=best?].rotate_right(1);
        Some(built[0].clone())
    }

    /// Records that a search loses `loss` nanoseconds without an index, and returns whether to build it. The segment
    /// has `rows` rows and may keep `capacity` indexes.
    pub(super) fn is_due(&self, key: IndexKey, loss: f64, rows: u32, capacity: usize) -> bool {
        let Registry { built, losses } = &mut *self.0.lock();
        let position = losses.iter().position(|it| it.0 == key).unwrap_or_else(|| {
            losses.push((key, 0.0));
            losses.len() - 1
        });
        losses[position].1 += loss;
        let per_row = if built.len() < capacity { BUILD_LOSS } else { REPLACE_LOSS };
        capacity > 0 && losses[position].1 >= per_row * f64::from(rows)
    }

    /// Builds and keeps an index. Concurrent searches continue without it in the meantime.
    pub(super) fn add(
        &self,
        key: IndexKey,
        capacity: usize,
        build: impl FnOnce() -> Vec<u32>,
    ) -> IndexRows {
        for loss in self.0.lock().losses.iter_mut().filter(|it| it.0 == key) {
            loss.1 = f64::NEG_INFINITY;
        }
        let rows = Arc::new(build());
        let Registry { built, losses } = &mut *self.0.lock();
        losses.retain(|it| it.0 != key);
        built.retain(|it| it.0 != key);
        built.insert(0, (key, Arc::clone(&rows)));
        built.truncate(capacity);
        rows
    }

    /// Returns the built indexes, the most recently used first.
    pub(super) fn keys(&self) -> Vec<IndexKey> {
        self.0.lock().built.iter().map(|(key, _)| *key).collect()
    }

    /// Evicts the least recently used indexes beyond `capacity`.
    pub(super) fn truncate(&self, capacity: usize) {
        self.0.lock().built.truncate(capacity);
    }

    /// Returns the memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.0.lock().built.iter().map(|(_, rows)| size_of_val(rows.as_slice())).sum()
    }
}
