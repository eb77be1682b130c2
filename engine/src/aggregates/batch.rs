//! Loads many aggregates in one pass over the log.
//!
//! A bulk write can spread each aggregate over more entries than the entry cache holds. Loading such aggregates one
//! after the other would read all of those entries again for each of them.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::{ControlFlow, Range};

use rustc_hash::FxHashSet;

use super::{Aggregates, Cached, count, fold_run, state_bytes};
use crate::db::StoreError;
use crate::domain::Domain;
use crate::index::EventRun;
use crate::position::LogIndex;
use crate::threshold::Threshold;

/// The maximum memory of one batch's states and event locations. It is taken from the cache's budget for states, which
/// also limits it.
const BATCH_BYTES_MAX: Threshold = Threshold::new(64 << 20, 1024);

/// The expected growth of a state with each event, which determines the number of aggregates in a batch.
const EVENT_STATE_BYTES: usize = 192;

/// The aggregates that share one pass over the log.
struct Batch<'i, D: Domain> {
    aggregates: Vec<PartialAggregate<'i, D>>,
    /// The current memory of the states and the runs.
    bytes: usize,
    /// The expected memory that the events of the runs will add.
    expected_growth: usize,
    bytes_max: usize,
}

/// An aggregate whose later events are not yet applied.
struct PartialAggregate<'i, D: Domain> {
    id: &'i D::Id,
    encoded: Vec<u8>,
    cached: Cached<D::State>,
    /// The locations of its next events, in version order.
    runs: VecDeque<EventRun>,
    /// Whether events follow those of `runs`, because the batch was full.
    has_more_runs: bool,
}

impl<D: Domain> Batch<'_, D> {
    fn is_full(&self) -> bool {
        self.bytes.saturating_add(self.expected_growth) > self.bytes_max
    }

    fn reserve(&mut self, run: &EventRun) {
        let events: usize = run.ordinals.iter().map(ExactSizeIterator::len).sum();
        self.bytes += size_of::<EventRun>() + run.ordinals.capacity() * size_of::<Range<usize>>();
        self.expected_growth += events * EVENT_STATE_BYTES;
    }

    /// Returns the entry that the aggregate at position `at` needs next, as a key that puts the oldest entry first.
    fn next_entry(&self, at: usize) -> Option<Reverse<(LogIndex, usize)>> {
        self.aggregates[at].runs.front().map(|run| Reverse((run.index, at)))
    }
}

impl<D: Domain> Aggregates<D> {
    /// Loads aggregates into the cache, in batches that read each log entry once. Skips [damaged](Self::is_damaged) ones.
    pub fn load_all(&mut self, ids: &[D::Id]) -> Result<(), StoreError> {
        let bytes_max = BATCH_BYTES_MAX.get().min(self.states_bytes_max);
        let mut seen = FxHashSet::default();
        let mut ids = ids.iter().filter(|id| seen.insert(*id)).peekable();

        while ids.peek().is_some() {
            let mut batch =
                Batch { aggregates: Vec::new(), bytes: 0, expected_growth: 0, bytes_max };
            while let Some(id) = ids.next_if(|_| !batch.is_full()) {
                let added = self.add_to(&mut batch, id);
                self.ignore_damage(id, added)?;
            }

            self.replay_together(&mut batch)?;
            for aggregate in batch.aggregates {
                let id = aggregate.id;
                let finished = self.finish(aggregate);
                self.ignore_damage(id, finished)?;
            }
        }
        Ok(())
    }

    /// Adds an aggregate's snapshot and the locations of its later events to a batch, unless the aggregate is cached.
    fn add_to<'i>(&mut self, batch: &mut Batch<'i, D>, id: &'i D::Id) -> Result<(), StoreError> {
        if self.cached_slot(id).is_some() {
            return Ok(());
        }
        count(&self.counters.misses);

        let mut encoded = Vec::new();
        D::encode_id(id, &mut encoded);
        let cached = self.read_snapshot(id, &encoded)?;
        batch.bytes += state_bytes::<D>(&cached.state);

        let (mut runs, mut has_more_runs) = (VecDeque::new(), false);
        self.writer.store().index().runs(self.shard, &encoded, cached.version, &mut |run| {
            has_more_runs = batch.is_full();
            if has_more_runs {
                return Ok(ControlFlow::Break(()));
            }
            batch.reserve(&run);
            runs.push_back(run);
            Ok(ControlFlow::Continue(()))
        })?;

        batch.aggregates.push(PartialAggregate { id, encoded, cached, runs, has_more_runs });
        self.passivate_for(batch.bytes);
        Ok(())
    }

    /// Applies the runs of all aggregates in log order. Stops early if the states outgrow the batch's limit.
    fn replay_together(&mut self, batch: &mut Batch<'_, D>) -> Result<(), StoreError> {
        let mut next: BinaryHeap<_> =
            (0..batch.aggregates.len()).filter_map(|at| batch.next_entry(at)).collect();

        while batch.bytes <= batch.bytes_max
            && let Some(Reverse((index, at))) = next.pop()
        {
            let PartialAggregate { id, encoded, cached, runs, .. } = &mut batch.aggregates[at];
            let store = self.writer.store();
            let entry = self.entries.read(store, self.shard, index)?;

            let bytes_before = state_bytes::<D>(&cached.state);
            let state = (&mut cached.state, &mut cached.version);
            let folded =
                fold_run::<D>(store, (self.shard, encoded), state, None, (&runs[0], &entry));
            batch.bytes = batch.bytes - bytes_before + state_bytes::<D>(&cached.state);
            if let Err(error) = folded {
                // The aggregate keeps this run, so `finish` fails on it too and caches no partial state.
                self.ignore_damage(id, Err(error))?;
                continue;
            }

            cached.replayed_entries += 1;
            runs.pop_front();
            next.extend(batch.next_entry(at));
            self.passivate_for(batch.bytes);
        }
        Ok(())
    }

    /// Applies the events that did not fit the batch, and caches the aggregate.
    fn finish(&mut self, mut aggregate: PartialAggregate<'_, D>) -> Result<(), StoreError> {
        if aggregate.has_more_runs || !aggregate.runs.is_empty() {
            self.replay(&aggregate.encoded, &mut aggregate.cached)?;
        }
        self.insert(aggregate.id, aggregate.cached);
        Ok(())
    }

    fn ignore_damage(
        &mut self,
        id: &D::Id,
        result: Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        match result {
            Err(_) if self.is_damaged(id) => Ok(()),
            result => result,
        }
    }
}
