//! Assigns timestamps when a shard's log contains timestamps ahead of the clock.
//!
//! This happens if a clock was or is wrong. The timestamps of one aggregate's events must still ascend. A statement on
//! an aggregate with a future timestamp therefore gets an even later one, in a separate entry. All other statements get
//! the current time, so an entry may be older than its predecessors.
//!
//! Nearly all logs have no future timestamps. The check then costs one comparison per batch and no lookup.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::EntryReader;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::ShardId;
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

use super::LeaderTask;
use crate::request::Request;
use crate::storage::outcomes::effective_row;
use crate::storage::shard_log::{ShardLog, read_row};

/// The polling interval while waiting for proposed entries to be applied.
const APPLIED_RETRY: Duration = Duration::from_millis(1);

/// The size of `Times::ahead` at which the aggregates whose events are already applied are evicted from it.
const REMEMBERED_MAX: Threshold = Threshold::new(1024, 1);

/// A leader's view of the timestamps in its log.
#[derive(Debug)]
pub(super) struct Times<D: Domain> {
    /// The latest timestamp of any entry, including in-flight entries.
    newest: Timestamp,
    /// The clock reading used for the last batch.
    given: Timestamp,
    /// The aggregates with in-flight events ahead of the clock, with the entry's sequence number and timestamp.
    ahead: FxHashMap<D::Id, (u64, Timestamp)>,
}

/// The timestamp of each aggregate's newest event, for aggregates where it is ahead of the clock.
pub(super) type Floors<D> = FxHashMap<<D as Domain>::Id, Timestamp>;

impl<D: Domain> Times<D> {
    /// Creates the state for a fully applied log whose latest timestamp is `newest`.
    pub(super) fn new(newest: Timestamp) -> Self {
        Self { newest, given: Timestamp::default(), ahead: FxHashMap::default() }
    }

    /// Returns whether the log contains a timestamp at or after `timestamp`.
    pub(super) fn reach(&self, timestamp: Timestamp) -> bool {
        timestamp <= self.newest
    }

    /// Records the timestamp of a proposed entry.
    pub(super) fn note_entry(&mut self, timestamp: Timestamp) {
        self.newest = self.newest.max(timestamp);
    }
}

impl<D: Domain> LeaderTask<D> {
    /// Records a clock reading and returns whether it precedes the previous one. If so, in-flight entries may be ahead
    /// of the clock, and the caller must wait until they are applied.
    pub(super) fn has_gone_back(&mut self, timestamp: Timestamp) -> bool {
        let has_gone_back = timestamp < self.times.given;
        self.times.given = timestamp;
        has_gone_back
    }

    /// Waits until all proposed entries are applied or the leadership ends.
    pub(super) async fn wait_until_applied(&mut self) {
        loop {
            self.finish_durable().await;
            let is_applied = self.shard.applied.lock().entries >= self.speculation.sequence();
            if is_applied || self.has_to_stop() {
                return;
            }
            tokio::time::sleep(APPLIED_RETRY).await;
        }
    }

    /// Returns the timestamp of the newest applied event for each of `ids` where it is not before `timestamp`, merged
    /// with the timestamps in `Times::ahead`. An aggregate's new events must get a later timestamp.
    pub(super) async fn floors(
        &mut self,
        timestamp: Timestamp,
        mut ids: Vec<D::Id>,
    ) -> Result<Floors<D>, StoreError> {
        let shard = self.shard.id;
        let log = Arc::clone(&self.shard.log);
        ids.sort_unstable();
        ids.dedup();

        let read = move || {
            let mut floors = Floors::<D>::default();
            let mut encoded = Vec::new();
            for id in ids {
                encoded.clear();
                D::encode_id(&id, &mut encoded);
                let newest = time_of_newest(&log, shard, &encoded)?;
                floors.extend(newest.filter(|it| *it >= timestamp).map(|newest| (id, newest)));
            }
            Ok::<_, StoreError>(floors)
        };
        let read = crate::runtime::spawn_blocking(read).await;
        let mut floors: Floors<D> = read.map_err(|error| StoreError::Io(error.to_string()))??;

        #[expect(
            clippy::iter_over_hash_type,
            reason = "each update keeps the later time, so the order is irrelevant"
        )]
        for (id, (_, ahead)) in &self.times.ahead {
            let floor = floors.entry(id.clone()).or_default();
            *floor = (*floor).max(*ahead);
        }
        Ok(floors)
    }

    /// If `timestamp` is ahead of the clock, remembers it for the aggregates `ids`, at least until the entry numbered
    /// `sequence` is applied.
    pub(super) fn note_times(
        &mut self,
        timestamp: Timestamp,
        sequence: u64,
        ids: impl Iterator<Item = D::Id>,
    ) {
        if !self.shard.clock.is_ahead(timestamp) {
            return;
        }
        if self.times.ahead.len() >= REMEMBERED_MAX.get() {
            let applied = self.shard.applied.lock().entries;
            self.times.ahead.retain(|_, (sequence, _)| *sequence >= applied);
        }
        self.times.ahead.extend(ids.map(|id| (id, (sequence, timestamp))));
    }
}

/// Returns the timestamp for a statement: `timestamp`, raised if necessary above the newest event of each of its
/// aggregates.
pub(super) fn time_of<D: Domain>(
    floors: &Floors<D>,
    requests: &[Request<D>],
    timestamp: Timestamp,
) -> Timestamp {
    if floors.is_empty() {
        return timestamp;
    }
    let newest = requests.iter().filter_map(|request| floors.get(&request.id)).max();
    newest.map_or(timestamp, |newest| Timestamp(newest.0 + 1).max(timestamp))
}

/// Returns the timestamp of an aggregate's newest applied event.
fn time_of_newest(
    log: &ShardLog,
    shard: ShardId,
    aggregate: &[u8],
) -> Result<Option<Timestamp>, StoreError> {
    let Some(held_at) = log.newest_event(shard, aggregate)? else { return Ok(None) };
    let effective = effective_row(log, shard, &read_row(log, shard, held_at)?)?;
    Ok(Some(EntryReader::new(effective.payload)?.timestamp()))
}
