//! Divides the history of an airplane into the assignments of each rotation, and its other events.
//!
//! Most events of an airplane are assignments. A question about one rotation does not read those of the others.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Event, Registration, RotationId};

use super::{EventPlace, Row, Subject};
use crate::layout::key::{Key, table};
use crate::layout::row::corrupted;
use crate::layout::rows::{Range, ReadRows, Result, WriteRows};

/// A reference to an event of an airplane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AirplaneEvent {
    pub registration: Registration,
    pub place: EventPlace,
    /// Whether the event unassigns a rotation or removes the airplane.
    pub unassigns: bool,
}

/// Indexes an event of an airplane.
pub(super) fn note(
    rows: &mut impl WriteRows,
    registration: Registration,
    place: EventPlace,
    event: &Event,
) {
    let (prefix, unassigns) = match event {
        Event::RotationAssigned { rotation, .. } => (Key::past_assignments(*rotation), false),
        Event::RotationUnassigned { rotation } => (Key::past_assignments(*rotation), true),
        Event::AirplaneRemoved => (Key::table(table::AIRPLANE_REMOVALS), true),
        _ => (Key::table(table::AIRPLANE_EDITS), false),
    };
    rows.put(prefix.bytes(&place.key(Subject::Airplane(registration))), &[u8::from(unassigns)]);
}

/// Returns the events that assign or unassign a rotation, ordered by airplane and then chronologically.
pub fn assignment_events(rows: &impl ReadRows, rotation: RotationId) -> Result<Vec<AirplaneEvent>> {
    assignment_events_of(rows, [rotation]).next().unwrap_or(Ok(Vec::new()))
}

/// Like [`assignment_events`], for each of many rotations.
pub fn assignment_events_of(
    rows: &impl ReadRows,
    rotations: impl IntoIterator<Item = RotationId>,
) -> impl Iterator<Item = Result<Vec<AirplaneEvent>>> {
    let ranges = rotations.into_iter().map(|id| Range::prefix(Key::past_assignments(id)));
    rows.chunks(ranges, usize::MAX, |key, value| decode(&key[1 + size_of::<RotationId>()..], value))
}

/// Like [`assignment_events_of`], with the removals of those airplanes.
pub(crate) fn assignments(
    rows: &impl ReadRows,
    rotations: impl IntoIterator<Item = RotationId>,
) -> impl Iterator<Item = Result<Vec<AirplaneEvent>>> {
    let mut removed: BTreeMap<_, Vec<_>> = BTreeMap::new();
    assignment_events_of(rows, rotations).map(move |events| {
        let mut events = events?;
        for airplane in events.iter().map(|it| it.registration).collect::<BTreeSet<_>>() {
            let removals = match removed.entry(airplane) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(removals(rows, airplane)?),
            };
            events.extend_from_slice(removals);
        }
        events.sort_unstable();
        Ok(events)
    })
}

/// Returns the events that set the fields and the maintenance periods of an airplane, chronologically.
pub(crate) fn edits(rows: &impl ReadRows, airplane: Registration) -> Result<Vec<AirplaneEvent>> {
    read(rows, table::AIRPLANE_EDITS, airplane)
}

/// Returns the events that remove an airplane, chronologically.
pub(super) fn removals(rows: &impl ReadRows, airplane: Registration) -> Result<Vec<AirplaneEvent>> {
    read(rows, table::AIRPLANE_REMOVALS, airplane)
}

fn read(rows: &impl ReadRows, table: u8, airplane: Registration) -> Result<Vec<AirplaneEvent>> {
    let range = Range::prefix(Key::table(table).bytes(&Subject::Airplane(airplane).key()));
    rows.decode_all(range, |key, value| decode(&key[1..], value))
}

fn decode(history_key: &[u8], value: &[u8]) -> Result<AirplaneEvent> {
    let row = Row::decode(history_key, &[])?;
    let Subject::Airplane(registration) = row.subject else {
        return Err(corrupted("an index of airplane events has another subject"));
    };
    Ok(AirplaneEvent { registration, place: row.first, unassigns: value == [1] })
}
