//! Divides the history of an airplane into the assignments of each rotation, and its other events.
//!
//! Most events of an airplane are assignments. A question about one rotation does not read those of the others.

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
    read(rows, Key::past_assignments(rotation), &[])
}

/// Like [`assignment_events`], with the removals of those airplanes.
pub(crate) fn assignments(
    rows: &impl ReadRows,
    rotation: RotationId,
) -> Result<Vec<AirplaneEvent>> {
    let mut events = assignment_events(rows, rotation)?;

    let mut removed = Vec::new();
    for own in events.chunk_by(|a, b| a.registration == b.registration) {
        removed.extend(removals(rows, own[0].registration)?);
    }

    events.extend(removed);
    events.sort_unstable();
    Ok(events)
}

/// Returns the events that set the fields and the maintenance periods of an airplane, chronologically.
pub(crate) fn edits(rows: &impl ReadRows, airplane: Registration) -> Result<Vec<AirplaneEvent>> {
    read(rows, Key::table(table::AIRPLANE_EDITS), &Subject::Airplane(airplane).key())
}

/// Returns the events that remove an airplane, chronologically.
pub(super) fn removals(rows: &impl ReadRows, airplane: Registration) -> Result<Vec<AirplaneEvent>> {
    read(rows, Key::table(table::AIRPLANE_REMOVALS), &Subject::Airplane(airplane).key())
}

/// Reads the rows that consist of `prefix` and a history key that starts with `subject`.
fn read(rows: &impl ReadRows, prefix: Key, subject: &[u8]) -> Result<Vec<AirplaneEvent>> {
    let width = prefix.len();
    rows.chunk(&mut Range::prefix(prefix.bytes(subject)), usize::MAX, |key, value| {
        let row = Row::decode(&key[width..], &[])?;
        let Subject::Airplane(registration) = row.subject else {
            return Err(corrupted("an index of airplane events has another subject"));
        };
        Ok(AirplaneEvent { registration, place: row.first, unassigns: value == [1] })
    })
}
