//! Computes the state of each affected subject before and after a change.
//!
//! The earlier events in a subject's history give the state before, and the change's own events give the state after.
//! Those earlier events are scattered over the log, so they are read in batches for many subjects. A subject that the
//! change created needs no history.

use std::collections::BTreeMap;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::feed::Feed;
use rotabase_engine::schedule::{Event, Schedule};
use rotabase_projection::Snapshot;
use rotabase_projection::history::read::{TOGETHER_MAX, own_rows, records};
use rotabase_projection::history::state::{HistoricalState, until};
use rotabase_projection::history::{HistoryChange, Record, Row, Subject};
use rotabase_projection::row::undecoded;
use rotabase_projection::rows::ReadRows as _;
use rotabase_values::error::{Result, SqlError, SqlState};
use uuid::Uuid;

use super::state::State;
use super::{SUBJECTS_MAX, Stopped};

/// A subject's state before (`found`) and after (`left`) a change.
pub(super) struct SubjectChange {
    pub(super) found: State,
    pub(super) left: State,
}

/// Returns the states before and after a change, for each subject that it affected.
pub(super) fn subject_changes(
    snapshot: &Snapshot,
    change: &HistoryChange,
    stopped: Stopped<'_>,
) -> Result<BTreeMap<Subject, SubjectChange>> {
    let events = events_of(snapshot, change, stopped)?;
    let of_subject = || events.chunk_by(|one, next| one.0 == next.0);
    let had_history = of_subject().filter(|events| !begin(events)).map(|events| events[0].0);
    let mut found = found_by(snapshot, change, had_history, stopped)?;
    let mut done = BTreeMap::new();
    for events in of_subject() {
        let subject = events[0].0;
        let found =
            found.remove(&subject).unwrap_or_else(|| State::of(HistoricalState::unknown(subject)));
        let mut left = found.then(subject);
        for (_, record) in events {
            left.apply(record);
        }
        done.insert(subject, SubjectChange { found, left: State::of(left) });
    }
    Ok(done)
}

/// Returns the events of a change, sorted by subject and otherwise in log order.
fn events_of(
    snapshot: &Snapshot,
    change: &HistoryChange,
    stopped: Stopped<'_>,
) -> Result<Vec<(Subject, Record)>> {
    let (mut events, mut is_too_much) = (Vec::new(), false);
    snapshot.visit_change(change, &mut |committed| {
        let is_own = |metadata: u16| {
            let of_event = committed.entry.metadata.get(usize::from(metadata));
            of_event.is_some_and(|it| it.transaction == Some(change.id))
        };
        for event in committed.entry.events.iter().filter(|event| is_own(event.metadata)) {
            is_too_much |= events.len() >= SUBJECTS_MAX;
            if !is_too_much && !stopped() {
                events.extend(record(committed, &event)?);
            }
        }
        Ok(())
    })?;
    if is_too_much {
        let message = format!("a change of more than {SUBJECTS_MAX} events cannot be undone");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    check(stopped)?;
    events.sort_by_key(|(subject, _)| *subject);
    Ok(events)
}

pub(crate) fn check(stopped: Stopped<'_>) -> Result<()> {
    if stopped() {
        let message = "canceling statement due to user request";
        return Err(SqlError::new(SqlState::QUERY_CANCELED, message));
    }
    Ok(())
}

/// Decodes an event and its subject, if it has one. The metadata is left empty, because the caller knows the change.
fn record(
    committed: &CommittedEntry,
    event: &rotabase_engine::entry::StoredEvent<'_>,
) -> rotabase_projection::rows::Result<Option<(Subject, Record)>> {
    let malformed = |error| undecoded(committed, &error);
    let aggregate = Schedule::decode_id(event.aggregate).map_err(malformed)?;
    let record = Record {
        timestamp: committed.entry.timestamp,
        aggregate,
        version: event.version,
        event_type: event.kind.event_type,
        event: Schedule::decode_event(event.kind, event.payload).map_err(malformed)?,
        metadata: Metadata::default(),
    };
    Ok(Subject::of(&aggregate, &record.event).map(|subject| (subject, record)))
}

/// Returns whether these events create their subject. Events that both add and remove a leg do not count, because they
/// may only have moved it.
fn begin(events: &[(Subject, Record)]) -> bool {
    let is_left = |(_, record): &(Subject, Record)| {
        matches!(record.event, Event::LegRemoved { .. } | Event::OpenLegCancelled { .. })
    };
    let begins = matches!(
        events[0].1.event,
        Event::AirportRegistered { .. }
            | Event::AirplaneRegistered { .. }
            | Event::RotationCreated { .. }
            | Event::LegAdded(_)
            | Event::OpenLegScheduled(_)
    );
    begins && !events.iter().any(is_left)
}

/// Replays the histories of subjects up to, but excluding, a change.
struct HistoryReplay<'a> {
    feed: &'a dyn Feed,
    change: Uuid,
    rows: Vec<Row>,
    /// The state of each subject being replayed, and whether its history has reached the change.
    open: BTreeMap<Subject, (HistoricalState, bool)>,
    found: BTreeMap<Subject, State>,
}

impl HistoryReplay<'_> {
    /// Reads and applies the events of the buffered history rows.
    fn read(&mut self) -> Result<()> {
        for (row, record) in records(self.feed, &self.rows)? {
            let Some((then, is_met)) = self.open.get_mut(&self.rows[row].subject) else { continue };
            // Other transactions with the same timestamp may precede or follow the change.
            *is_met |= record.metadata.transaction == Some(self.change);
            if !*is_met {
                then.apply(&record);
            }
        }
        self.rows.clear();
        Ok(())
    }

    /// Finishes all subjects except `last`, whose history may continue in the next batch.
    fn close(&mut self, last: Option<Subject>) {
        let going_on = last.and_then(|last| self.open.remove_entry(&last));
        let closed = std::mem::take(&mut self.open).into_iter();
        self.found.extend(closed.map(|(subject, (then, _))| (subject, State::of(then))));
        self.open.extend(going_on);
    }
}

/// Returns the state of each subject immediately before the change.
fn found_by(
    snapshot: &Snapshot,
    change: &HistoryChange,
    subjects: impl Iterator<Item = Subject>,
    stopped: Stopped<'_>,
) -> Result<BTreeMap<Subject, State>> {
    let Some(feed) = snapshot.feed() else { return Ok(BTreeMap::new()) };
    let (open, found) = (BTreeMap::new(), BTreeMap::new());
    let mut before =
        HistoryReplay { feed: &**feed, change: change.id, rows: Vec::new(), open, found };
    for subject in subjects {
        before.open.insert(subject, (HistoricalState::unknown(subject), false));
        let mut range = until(subject, change.timestamp);
        if matches!(subject, Subject::Rotation(_)) {
            before.rows.append(&mut own_rows(snapshot, &range)?);
            range.to = Some(range.from.clone());
        }
        while !range.is_empty() {
            let room = TOGETHER_MAX.saturating_sub(before.rows.len()).max(1);
            before.rows.extend(snapshot.chunk(&mut range, room, Row::decode)?);
            if before.rows.len() >= TOGETHER_MAX {
                before.read()?;
                before.close(Some(subject));
            }
        }
        check(stopped)?;
    }
    before.read()?;
    before.close(None);
    Ok(before.found)
}
