//! Keeps the large log entries that the lookups of one scan or import have decoded.
//!
//! Most histories start in the few entries of an import. Decoding such an entry costs as much as hundreds of lookups.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_projection::history::read::records_from;
use rotabase_projection::history::{Record, Row};
use rotabase_projection::memory::Reservation;
use rotabase_projection::rows::Result;

/// The fewest events of an entry that is kept.
const EVENTS_MIN: usize = 32;

/// One cache holds at most the statement's memory budget divided by this number. Later entries are not kept.
const BUDGET_DIVISOR: usize = 4;

/// The size in bytes above which a cache without a budget drops all its entries.
const UNBUDGETED_BYTES_MAX: usize = 32 << 20;

/// The memory of a decoded event apart from its payload, in bytes.
const EVENT_BYTES: usize = 64;

/// The number of events from which the size of an entry is extrapolated. The feed may already have the entry in memory,
/// and a pass over all events would then cost more than the lookup.
const SAMPLED_EVENTS: usize = 32;

/// A shared handle to the entries. The default keeps none.
#[derive(Clone, Debug, Default)]
pub struct EntryCache(Option<Arc<Mutex<Entries>>>);

#[derive(Debug, Default)]
struct Entries {
    kept: BTreeMap<(ShardId, LogIndex), CommittedEntry>,
    bytes: usize,
    memory: Option<Reservation>,
}

impl EntryCache {
    pub(crate) fn new(memory: Reservation) -> Self {
        Self(Some(Arc::new(Mutex::new(Entries { memory: Some(memory), ..Entries::default() }))))
    }

    /// Creates a cache of the recent entries, for a reader that has no memory budget.
    pub fn unbudgeted() -> Self {
        Self(Some(Arc::default()))
    }

    /// Returns the events of history rows in row order, each with the index of its row.
    pub fn records(&self, feed: &dyn Feed, rows: &[Row]) -> Result<Vec<(usize, Record)>> {
        records_from(&|shard, index| self.get(shard, index, &|| feed.entry(shard, index)), rows)
    }

    /// Returns the entry that is kept for a log index, or else the result of `read`.
    pub(crate) fn get(
        &self,
        shard: ShardId,
        index: LogIndex,
        read: &dyn Fn() -> Result<Option<CommittedEntry>>,
    ) -> Result<Option<CommittedEntry>> {
        let Some(entries) = &self.0 else { return read() };
        let entries = &mut *entries.lock();
        if let Some(kept) = entries.kept.get(&(shard, index)) {
            return Ok(Some(kept.clone()));
        }
        let found = read()?;
        let Some(large) = found.as_ref().filter(|it| it.entry.events.len() >= EVENTS_MIN) else {
            return Ok(found);
        };

        let events = &large.entry.events;
        let step = events.len().div_ceil(SAMPLED_EVENTS);
        let sample =
            (0..events.len()).step_by(step).map(|it| events.at(it).payload.len() + EVENT_BYTES);
        let bytes = sample.sum::<usize>() * step;
        if entries.memory.is_none() && entries.bytes > UNBUDGETED_BYTES_MAX {
            *entries = Entries::default();
        }
        if entries.memory.as_mut().is_none_or(|memory| {
            entries.bytes + bytes <= memory.budget_bytes() / BUDGET_DIVISOR
                && memory.try_grow_spillable(bytes)
        }) {
            entries.bytes += bytes;
            entries.kept.insert((shard, index), large.clone());
        }
        Ok(found)
    }
}
