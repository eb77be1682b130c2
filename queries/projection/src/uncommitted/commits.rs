//! Reads the events between two snapshots from the feed, so that in-memory changes can move from one to the other.

use std::collections::BTreeMap;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{ShardId, Version};
use rotabase_engine::schedule::{AggregateId, Event, Schedule};

use crate::fold::Fold;
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::undecoded;
use crate::layout::rows::Result;
use crate::store::overlay::{Overlay, Pending};
use crate::store::snapshot::Snapshot;

/// Selects the events that a caller can follow.
type Filter = fn(&AggregateId, &Event) -> bool;

/// All events between two snapshots.
#[derive(Debug, Default)]
pub struct Commits {
    events: Vec<(AggregateId, Timestamp, Event)>,
    /// The number of events of each aggregate.
    pub(crate) counts: BTreeMap<AggregateId, u64>,
}

impl Commits {
    /// Returns the events. Those of one aggregate are in order.
    pub fn events(&self) -> impl Iterator<Item = (AggregateId, &Event)> {
        self.events.iter().map(|(id, _, event)| (*id, event))
    }

    /// Adds the events of an entry. Returns false if one is not accepted, or if `before` already contains it.
    fn add(
        &mut self,
        committed: &CommittedEntry,
        before: &Snapshot,
        accepts: Filter,
    ) -> Result<bool> {
        for stored in committed.entry.events.iter() {
            let decoded = Schedule::decode_id(stored.aggregate)
                .and_then(|id| Ok((id, Schedule::decode_event(stored.kind, stored.payload)?)));
            let (id, event) = decoded.map_err(|error| undecoded(committed, &error))?;
            if !accepts(&id, &event) || stored.version <= before.version(&id)? {
                return Ok(false);
            }
            self.events.push((id, committed.entry.timestamp, event));
            *self.counts.entry(id).or_default() += 1;
        }
        Ok(true)
    }

    /// Returns the row changes that the events of the plan cause in `snapshot`.
    pub(super) fn changes_to(&self, snapshot: &Snapshot) -> Result<Pending> {
        let mut fold = Fold::new(Overlay::new(snapshot.clone()));
        for (id, timestamp, event) in self.events.iter().filter(|it| !it.2.is_of_scenario()) {
            fold.apply(id, *timestamp, event)?;
        }
        fold.settle()?;
        let mut changes = fold.rows.pending;
        for (id, count) in &self.counts {
            let Version(version) = snapshot.version(id)?;
            changes.put(version_key(id), &(version + count).to_be_bytes());
        }
        Ok(changes)
    }
}

/// Returns the key of an aggregate's version.
pub(super) fn version_key(id: &AggregateId) -> Key {
    let mut aggregate = Vec::new();
    Schedule::encode_id(id, &mut aggregate);
    Key::version(&aggregate)
}

impl Snapshot {
    /// Returns the number of events that `newest` contains and this committed snapshot does not. Returns `None` if
    /// `newest` is older, or if the projections were rebuilt in between.
    pub fn events_until(&self, newest: &Self) -> Result<Option<usize>> {
        if !self.stored().zip(newest.stored()).is_some_and(|(old, new)| old.has_store_of(new)) {
            return Ok(None);
        }
        let events = newest.count(Count::Events)?.checked_sub(self.count(Count::Events)?);
        Ok(events.and_then(|events| usize::try_from(events).ok()))
    }

    /// Returns the events that [`Self::events_until`] counts. Returns `None` if there are more than `events_max`, if one
    /// is not accepted, or if the log positions do not determine them.
    pub fn commits_until(
        &self,
        newest: &Self,
        events_max: usize,
        accepts: Filter,
    ) -> Result<Option<Commits>> {
        let wanted = self.events_until(newest)?.filter(|it| *it <= events_max);
        let (Some(wanted), Some(feed)) = (wanted, newest.feed()) else { return Ok(None) };
        let mut commits = Commits::default();
        let mut entries = Vec::new();
        for shard in (0..feed.shards()).map(ShardId) {
            let mut after = self.positions().get(shard).index();
            let last = newest.positions().get(shard).index();
            while after < last && commits.events.len() < wanted {
                // The caller does not need the log, so an unavailable archive must not fail it.
                let Ok(read_to) = feed.read(shard, after, &mut entries) else { return Ok(None) };
                after = read_to;
                for committed in entries.drain(..).filter(|it| it.index <= last) {
                    if !commits.add(&committed, self, accepts)? {
                        return Ok(None);
                    }
                }
            }
        }
        // Either snapshot may contain entries beyond its positions. Equal counts prove that no event was missed.
        Ok((commits.events.len() == wanted).then_some(commits))
    }
}
