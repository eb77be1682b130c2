//! Fetches the events that history rows refer to from the log.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain as _};
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, Schedule};

use super::super::row::corrupted;
use super::super::rows::{Direction, Range, ReadRows, Result};
use super::state::{HistoricalState, until};
use super::{EventPlace, Row, Subject};

/// The maximum number of history rows per batch of reads. Larger batches read the same log entry less often.
pub const TOGETHER_MAX: usize = 1 << 16;

/// A decoded event with its aggregate, version and transaction metadata.
#[derive(Clone, Debug)]
pub struct Record {
    pub timestamp: Timestamp,
    pub aggregate: AggregateId,
    pub version: Version,
    pub event_type: u16,
    pub event: Event,
    pub metadata: Metadata,
}

impl Record {
    pub(crate) fn of(committed: &CommittedEntry, ordinal: usize) -> Result<Self> {
        let entry = &committed.entry;
        let stored = entry.events.get(ordinal).ok_or_else(missing_event)?;
        let undecoded = |error: DecodeError| StoreError::Corrupted(error.to_string());
        let metadata = entry.metadata.get(usize::from(stored.metadata)).cloned();
        Ok(Self {
            timestamp: entry.timestamp,
            aggregate: Schedule::decode_id(stored.aggregate).map_err(undecoded)?,
            version: stored.version,
            event_type: stored.kind.event_type,
            event: Schedule::decode_event(stored.kind, stored.payload).map_err(undecoded)?,
            metadata: metadata.unwrap_or_default(),
        })
    }
}

fn missing_event() -> StoreError {
    corrupted("a history refers to an event that is not in the log")
}

/// Returns the events of `rows` in row order, each with the index of its row. Adjacent history rows can point anywhere
/// in the log, so the entries are read in log order, once each.
pub fn records(feed: &dyn Feed, rows: &[Row]) -> Result<Vec<(usize, Record)>> {
    let numbered = rows.iter().enumerate();
    let places: Vec<(usize, EventPlace)> =
        numbered.flat_map(|(row, it)| it.places().map(move |place| (row, place))).collect();
    let of_log = |(slot, (_, place)): (usize, &(usize, EventPlace))| {
        (place.shard, place.position.index(), place.position.ordinal(), slot)
    };
    let mut wanted: Vec<_> = places.iter().enumerate().map(of_log).collect();
    wanted.sort_unstable();
    let mut records: Vec<Option<Record>> = places.iter().map(|_| None).collect();
    for of_entry in wanted.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (shard, index, ..) = of_entry[0];
        let entry = feed.entry(shard, index)?.ok_or_else(missing_event)?;
        for (.., ordinal, slot) in of_entry {
            records[*slot] = Some(Record::of(&entry, *ordinal)?);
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
    let mut states = BTreeMap::new();
    let mut gathered: Vec<Row> = Vec::new();
    let apply = |states: &mut BTreeMap<Subject, HistoricalState>, gathered: &mut Vec<Row>| {
        for (row, record) in records(feed, gathered)? {
            if let Some(then) = states.get_mut(&gathered[row].subject) {
                then.apply(&record);
            }
        }
        gathered.clear();
        Ok::<_, StoreError>(())
    };
    for subject in subjects {
        let mut range = until(subject, at);
        states.insert(subject, HistoricalState::unknown(subject));
        if matches!(subject, Subject::Rotation(_)) {
            gathered.append(&mut own_rows(rows, &range)?);
        } else {
            while !range.is_empty() {
                let room = TOGETHER_MAX.saturating_sub(gathered.len()).max(1);
                gathered.extend(rows.chunk(&mut range, room, Row::decode)?);
                if gathered.len() >= TOGETHER_MAX {
                    apply(&mut states, &mut gathered)?;
                }
            }
        }
        if stopped() {
            return Ok(None);
        }
    }
    apply(&mut states, &mut gathered)?;
    Ok(Some(states))
}

/// Returns the history rows of a rotation's own events, excluding those of its legs. There are few of them.
pub fn own_rows(rows: &impl ReadRows, range: &Range) -> Result<Vec<Row>> {
    let mut own = Vec::new();
    rows.visit(range, Direction::Forward, &mut |key, value| {
        let row = Row::decode(key, value)?;
        if row.legs.is_none() {
            own.push(row);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(own)
}
