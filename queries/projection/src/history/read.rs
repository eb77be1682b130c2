//! Fetches the events that history rows refer to from the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain as _};
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_engine::schedule::{AggregateId, Event, Leg, LegId, Schedule};
use rotabase_engine::threshold::Threshold;

use super::state::{HistoricalState, until};
use super::{EventPlace, Row, Subject};
use crate::layout::row::{corrupted, undecoded};
use crate::layout::rows::{Range, ReadRows, Result};

/// The maximum number of history rows per batch of reads. Larger batches read the same log entry less often.
pub const TOGETHER_MAX: Threshold = Threshold::new(1 << 17, 1);

/// A decoded event with its aggregate, version and transaction metadata.
#[derive(Clone, Debug)]
pub struct Record {
    pub timestamp: Timestamp,
    pub aggregate: AggregateId,
    pub version: Version,
    pub event_type: u16,
    pub event: Event,
    pub metadata: Arc<Metadata>,
}

impl Record {
    /// Returns whether one commit has stored both events.
    pub fn is_committed_with(&self, other: &Self) -> bool {
        self.timestamp == other.timestamp && self.metadata.transaction == other.metadata.transaction
    }

    /// Decodes the event at `ordinal` of a log entry. `last` is the previous event's metadata, which it shares if equal.
    fn of(committed: &CommittedEntry, ordinal: usize, last: &mut Arc<Metadata>) -> Result<Self> {
        let entry = &committed.entry;
        let stored = entry.events.get(ordinal).ok_or_else(missing_event)?;
        let malformed = |error: DecodeError| StoreError::Corrupted(error.to_string());
        let metadata = entry.metadata.get(usize::from(stored.metadata));
        if metadata != Some(&**last) {
            *last = Arc::new(metadata.cloned().unwrap_or_default());
        }

        Ok(Self {
            timestamp: entry.timestamp,
            aggregate: Schedule::decode_id(stored.aggregate).map_err(malformed)?,
            version: stored.version,
            event_type: stored.kind.event_type,
            event: Schedule::decode_event(stored.kind, stored.payload).map_err(malformed)?,
            metadata: Arc::clone(last),
        })
    }
}

fn missing_event() -> StoreError {
    corrupted("a history refers to an event that is not in the log")
}

/// Returns the events of `rows` in row order, each with the index of its row. Adjacent history rows can point anywhere
/// in the log, so the entries are read in log order, once each.
pub fn records(feed: &dyn Feed, rows: &[Row]) -> Result<Vec<(usize, Record)>> {
    records_from(&|shard, index| feed.entry(shard, index), rows)
}

/// Like [`records`], with a function in place of [`Feed::entry`].
pub fn records_from(
    read: &dyn Fn(ShardId, LogIndex) -> Result<Option<CommittedEntry>>,
    rows: &[Row],
) -> Result<Vec<(usize, Record)>> {
    let numbered = rows.iter().enumerate();
    let places: Vec<(usize, EventPlace)> =
        numbered.flat_map(|(row, it)| it.places().map(move |place| (row, place))).collect();
    let of_log = |(slot, (_, place)): (usize, &(usize, EventPlace))| {
        (place.shard, place.position.index(), place.position.ordinal(), slot)
    };
    let mut wanted: Vec<_> = places.iter().enumerate().map(of_log).collect();
    wanted.sort_unstable();
    let mut records: Vec<Option<Record>> = places.iter().map(|_| None).collect();
    let mut metadata = Arc::default();
    for of_entry in wanted.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (shard, index, ..) = of_entry[0];
        let entry = read(shard, index)?.ok_or_else(missing_event)?;
        for (.., ordinal, slot) in of_entry {
            records[*slot] = Some(Record::of(&entry, *ordinal, &mut metadata)?);
        }
    }
    let rows = places.into_iter().map(|(row, _)| row);
    Ok(rows.zip(records).filter_map(|(row, record)| Some((row, record?))).collect())
}

/// Returns the state of each subject at time `at`, or `None` if `stopped` returns true.
pub fn states(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    subjects: impl Iterator<Item = Subject>,
    at: Timestamp,
    stopped: &dyn Fn() -> bool,
) -> Result<Option<BTreeMap<Subject, HistoricalState>>> {
    let histories = subjects.map(|subject| (subject, until(subject, at)));
    replay(rows, feed, histories, stopped, &mut |_, _, _| {})
}

/// Like [`states`], but returns the state of each subject directly before one of its events.
pub fn states_before(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    events: impl Iterator<Item = (Subject, EventPlace)>,
    stopped: &dyn Fn() -> bool,
) -> Result<Option<BTreeMap<Subject, HistoricalState>>> {
    let histories = events.map(|(subject, place)| (subject, before(subject, place)));
    replay(rows, feed, histories, stopped, &mut |_, _, _| {})
}

fn before(subject: Subject, place: EventPlace) -> Range {
    Range { from: subject.key(), to: Some(place.key(subject)) }
}

/// Like [`states`], with a time for each state. One replay yields all states of a subject.
pub fn states_at(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    wanted: impl Iterator<Item = (Subject, Timestamp)>,
) -> Result<BTreeMap<(Subject, Timestamp), HistoricalState>> {
    let mut times: BTreeMap<Subject, BTreeSet<Timestamp>> = BTreeMap::new();
    for (subject, at) in wanted {
        times.entry(subject).or_default().insert(at);
    }
    let histories: Vec<(Subject, Range)> =
        times.iter().filter_map(|(it, own)| Some((*it, until(*it, *own.last()?)))).collect();

    let mut found = BTreeMap::new();
    let last =
        replay(rows, feed, histories.into_iter(), &|| false, &mut |subject, state, next| {
            let Some(own) = times.get_mut(&subject) else { return };
            while let Some(at) = own.first().copied().filter(|at| *at < next) {
                own.remove(&at);
                found.insert((subject, at), state.clone());
            }
        })?;

    for (subject, state) in last.unwrap_or_default() {
        let own = times.remove(&subject).unwrap_or_default();
        found.extend(own.into_iter().map(|at| ((subject, at), state.clone())));
    }
    Ok(found)
}

/// Applies the events in a range of each subject's history, and returns the states. `observe` receives the state before
/// each event, and the event's timestamp.
fn replay(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    histories: impl Iterator<Item = (Subject, Range)>,
    stopped: &dyn Fn() -> bool,
    observe: &mut dyn FnMut(Subject, &HistoricalState, Timestamp),
) -> Result<Option<BTreeMap<Subject, HistoricalState>>> {
    let mut states = BTreeMap::new();
    let mut gathered: Vec<Row> = Vec::new();
    let mut apply = |states: &mut BTreeMap<Subject, HistoricalState>, gathered: &mut Vec<Row>| {
        for (row, record) in records(feed, gathered)? {
            let subject = gathered[row].subject;
            let then = states.entry(subject).or_insert_with(|| HistoricalState::unknown(subject));
            observe(subject, then, record.timestamp);
            then.apply(&record);
        }
        gathered.clear();
        Ok::<_, StoreError>(())
    };

    let mut subjects = Vec::new();
    let ranges = histories.map(|(subject, range)| {
        subjects.push(subject);
        range
    });
    for chunk in rows.chunks(ranges, TOGETHER_MAX.get(), Row::decode) {
        gathered.extend(chunk?.into_iter().filter(Row::is_own));
        if gathered.len() >= TOGETHER_MAX.get() {
            apply(&mut states, &mut gathered)?;
        }
        if stopped() {
            return Ok(None);
        }
    }
    apply(&mut states, &mut gathered)?;

    for subject in subjects {
        states.entry(subject).or_insert_with(|| HistoricalState::unknown(subject));
    }
    Ok(Some(states))
}

/// An event that changed or removed a leg.
#[derive(Clone, Copy, Debug)]
pub struct LegEvent {
    pub leg: LegId,
    /// The aggregate that held the leg and emitted the event.
    pub owner: AggregateId,
    pub place: EventPlace,
}

/// Returns each leg as it was directly before an event, or `None` if `stopped` returns true. `events` must ascend by leg.
///
/// Events contain whole legs, so this reads only the owner's previous event instead of replaying the leg's history.
pub fn legs_before(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    events: &[LegEvent],
    stopped: &dyn Fn() -> bool,
) -> Result<Option<Vec<Option<Leg>>>> {
    let mut legs = vec![None; events.len()];
    // The index of each event whose predecessor is still unknown, and a location after that predecessor.
    let mut open: Vec<(usize, EventPlace)> = events.iter().map(|it| it.place).enumerate().collect();
    while !open.is_empty() {
        let mut previous = Vec::with_capacity(open.len());
        for batch in open.chunks(TOGETHER_MAX.get()) {
            if stopped() {
                return Ok(None);
            }

            let ranges =
                batch.iter().map(|(at, limit)| before(Subject::Leg(events[*at].leg), *limit));
            for ((at, limit), earlier) in
                batch.iter().zip(rows.chunks(ranges, usize::MAX, Row::decode))
            {
                let latest = earlier?.into_iter().rfind(|row| row.first.shard == limit.shard);
                previous.extend(latest.map(|row| (*at, row.first)));
            }
        }

        // In log order, each entry is read only once.
        previous.sort_unstable_by_key(|(_, place)| (place.shard, place.position));
        open.clear();
        let entry_of = |(_, place): &(usize, EventPlace)| (place.shard, place.position.index());
        for of_entry in previous.chunk_by(|a, b| entry_of(a) == entry_of(b)) {
            if stopped() {
                return Ok(None);
            }

            let (shard, index) = entry_of(&of_entry[0]);
            let committed = feed.entry(shard, index)?.ok_or_else(missing_event)?;
            let malformed = |error| undecoded(&committed, &error);
            for &(at, place) in of_entry {
                let stored = committed
                    .entry
                    .events
                    .get(place.position.ordinal())
                    .ok_or_else(missing_event)?;
                if Schedule::decode_id(stored.aggregate).map_err(malformed)? == events[at].owner {
                    let event =
                        Schedule::decode_event(stored.kind, stored.payload).map_err(malformed)?;
                    legs[at] = event.leg().copied();
                } else {
                    // A move can log the removal from the former owner after the addition.
                    open.push((at, place));
                }
            }
        }

        // The next round walks the histories in the order of the legs again.
        open.sort_unstable_by_key(|(at, _)| *at);
    }
    Ok(Some(legs))
}

/// Returns the history rows of a rotation's own events, excluding those of its legs. There are few of them.
pub fn own_rows(rows: &impl ReadRows, range: &Range) -> Result<Vec<Row>> {
    let mut own = Vec::new();
    rows.each(range, |key, value| {
        let row = Row::decode(key, value)?;
        if row.is_own() {
            own.push(row);
        }
        Ok(())
    })?;
    Ok(own)
}
