//! Collects the leg events of a transaction from all shards.

use std::sync::Arc;

use rotabase_engine::entry::{Attempt, CommittedEntry};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_engine::schedule::leg_of_event;
use rotabase_projection::Snapshot;
use rotabase_projection::encoded::ChangeKey;
use rotabase_projection::history::{EventPlace, between};
use rotabase_projection::row::corrupted;
use rotabase_projection::rows::ReadRows as _;
use rotabase_values::error::Result;
use uuid::Uuid;

use super::log::{Run, before_entry};
use super::state::LegEvent;
use crate::subscription::token::PositionRange;

/// The number of events that are processed together. A transaction with more events is processed in chunks of whole
/// log entries. Larger chunks read the same earlier entries less often.
pub(super) const CHUNK_EVENTS_MAX: usize = 1 << 14;

/// The columns that all rows of a transaction share.
#[derive(Debug)]
pub(super) struct ChangeHeader {
    pub(super) id: Option<Uuid>,
    pub(super) timestamp: Timestamp,
    pub(super) user: String,
}

/// A committed transaction.
#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) header: Arc<ChangeHeader>,
    /// The positions of the transaction's events, with one range per log entry, in ascending order.
    pub(super) parts: Vec<PositionRange>,
    /// The leg events, ordered by leg and then by place. `None` if the transaction must be read in chunks.
    pub(super) events: Option<Vec<LegEvent>>,
}

impl Transaction {
    /// Reads the transaction that a run belongs to. `snapshot` must contain it.
    pub(super) fn of_run(run: &Run, feed: &dyn Feed, snapshot: &Snapshot) -> Result<Self> {
        let entry = &run.committed.entry;
        let first = entry.events.at(run.ordinals.start);
        let metadata = entry.metadata.get(usize::from(first.metadata));
        let header = Arc::new(ChangeHeader {
            id: metadata.and_then(|it| it.transaction),
            timestamp: entry.timestamp,
            user: metadata.map_or_default(|it| it.user.clone()),
        });
        let Some((attempt, entries)) = several_entries(&run.committed) else {
            let mut events = Vec::new();
            append_leg_events(&run.committed, run.ordinals.clone(), &mut events)?;
            events.sort_unstable_by_key(|event| (event.id, event.place));
            return Ok(Self { header, parts: vec![run.range()], events: Some(events) });
        };
        let parts = find_parts(feed, snapshot, entry.timestamp, attempt, entries)?;
        let (events, end) = read_chunk(feed, &parts, 0)?;
        Ok(Self { header, events: (end == parts.len()).then_some(events), parts })
    }

    /// Reads the transaction of the event at `place`.
    pub(super) fn at(place: EventPlace, feed: &dyn Feed, snapshot: &Snapshot) -> Result<Self> {
        let runs = Run::all_of(&read_entry(feed, place.shard, place.position.index())?);
        let run = runs.iter().find(|run| run.ordinals.contains(&place.position.ordinal()));
        Self::of_run(
            run.ok_or_else(|| corrupted("a leg's history refers to a missing event"))?,
            feed,
            snapshot,
        )
    }

    /// Returns whether the event at `place` belongs to this transaction.
    pub(super) fn contains(&self, place: EventPlace) -> bool {
        let at =
            self.parts.partition_point(|it| (it.shard, it.last) < (place.shard, place.position));
        self.parts.get(at).is_some_and(|it| it.shard == place.shard && it.after < place.position)
    }

    /// Returns whether an event of one of this transaction's legs was committed before it. The timestamps of one
    /// aggregate ascend, except within a batch, whose order is that of the log.
    pub(super) fn follows(&self, place: EventPlace) -> bool {
        if place.timestamp != self.header.timestamp {
            return place.timestamp < self.header.timestamp;
        }
        let first = self.parts.iter().find(|part| part.shard == place.shard);
        first.is_some_and(|part| place.position <= part.after)
    }
}

/// Returns the attempt and the number of entries of a transaction that spans several entries.
pub(super) fn several_entries(committed: &CommittedEntry) -> Option<(Attempt, u64)> {
    let (attempt, parts) = committed.entry.step.committed()?;
    (parts.entries() > 1).then(|| (attempt, parts.entries()))
}

/// Reads whole entries from `parts[from]` onward, until they hold [`CHUNK_EVENTS_MAX`] events. Returns their leg events,
/// ordered by leg and then by place, and the index of the next part.
pub(super) fn read_chunk(
    feed: &dyn Feed,
    parts: &[PositionRange],
    from: usize,
) -> Result<(Vec<LegEvent>, usize)> {
    let (mut events, mut count, mut next) = (Vec::new(), 0, from);
    while let Some(part) = parts.get(next).filter(|_| count < CHUNK_EVENTS_MAX) {
        let committed = read_entry(feed, part.shard, part.last.index())?;
        let length = committed.entry.events.len();
        append_leg_events(&committed, 0..length, &mut events)?;
        (count, next) = (count + length, next + 1);
    }
    events.sort_unstable_by_key(|event| (event.id, event.place));
    Ok((events, next))
}

/// Finds the entries of a transaction in the index of entries by timestamp.
fn find_parts(
    feed: &dyn Feed,
    snapshot: &Snapshot,
    timestamp: Timestamp,
    attempt: Attempt,
    entries: u64,
) -> Result<Vec<PositionRange>> {
    let mut range = between(timestamp, Some(Timestamp(timestamp.0 + 1)));
    let candidates = snapshot.chunk(&mut range, usize::MAX, |key, _| ChangeKey(key).entry())?;
    // Entries of other transactions rarely have the same timestamp.
    let has_others = u64::try_from(candidates.len()) != Ok(entries);
    let mut parts = Vec::with_capacity(candidates.len());
    for (shard, index) in candidates {
        if !has_others || read_entry(feed, shard, index)?.entry.step.attempt() == Some(attempt) {
            let (after, last) = (before_entry(index), Position::end_of(index));
            parts.push(PositionRange { shard, after, last });
        }
    }
    if u64::try_from(parts.len()) != Ok(entries) {
        return Err(
            corrupted(&format!("the change index lacks entries of transaction {attempt}")).into()
        );
    }
    Ok(parts)
}

fn append_leg_events(
    committed: &CommittedEntry,
    ordinals: std::ops::Range<usize>,
    out: &mut Vec<LegEvent>,
) -> Result<()> {
    for ordinal in ordinals {
        let stored = committed.entry.events.at(ordinal);
        if leg_of_event(stored.kind, stored.payload).is_some() {
            out.push(LegEvent::decode(committed, ordinal)?);
        }
    }
    Ok(())
}

fn read_entry(feed: &dyn Feed, shard: ShardId, index: LogIndex) -> Result<CommittedEntry> {
    let entry = feed.entry(shard, index)?;
    Ok(entry
        .ok_or_else(|| corrupted("the change index refers to an entry that is not in the log"))?)
}
