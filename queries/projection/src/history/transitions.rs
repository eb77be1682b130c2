//! Finds the commit at which an airplane last gained or lost a rotation or a maintenance period.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, PeriodId, Registration, RotationId};

use super::read::{TOGETHER_MAX, records};
use super::{Row, Subject, airplanes};
use crate::layout::rows::Result;
use crate::store::snapshot::Snapshot;

/// A commit after which an airplane has a row that it lacked before, or the reverse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transition {
    /// The time of the commit.
    pub at: Timestamp,
    /// Whether the airplane has the row afterwards.
    pub is_gain: bool,
}

impl Snapshot {
    /// Returns the latest transition of each airplane that has had a rotation in the committed plan.
    pub fn rotation_transitions(
        &self,
        rotation: RotationId,
    ) -> Result<BTreeMap<Registration, Transition>> {
        let events = airplanes::assignments(self, rotation)?.into_iter().map(|it| {
            (it.registration, Transition { at: it.place.timestamp, is_gain: !it.unassigns })
        });
        Ok(latest(events, self.as_of()))
    }

    /// Returns the latest transition of each maintenance period that an airplane has had in the committed plan.
    pub fn period_transitions(
        &self,
        airplane: Registration,
    ) -> Result<BTreeMap<PeriodId, Transition>> {
        let Some(feed) = self.feed() else { return Ok(BTreeMap::new()) };
        let (subject, mut events) = (Subject::Airplane(airplane), Vec::new());
        for edits in airplanes::edits(self, airplane)?.chunks(TOGETHER_MAX.get()) {
            let rows: Vec<_> =
                edits.iter().map(|it| Row { subject, first: it.place, legs: None }).collect();
            for (_, record) in records(&**feed, &rows)? {
                let (id, is_gain) = match &record.event {
                    Event::MaintenancePeriodAdded(period) => (period.id, true),
                    Event::MaintenancePeriodRemoved { id } => (*id, false),
                    _ => continue,
                };
                events.push((id, Transition { at: record.timestamp, is_gain }));
            }
        }
        Ok(latest(events.into_iter(), self.as_of()))
    }
}

/// Returns each key's latest transition up to the time `until`, given its `events` in chronological order. A gain and a
/// loss in one commit cancel each other.
fn latest<K: Ord>(
    events: impl Iterator<Item = (K, Transition)>,
    until: Option<Timestamp>,
) -> BTreeMap<K, Transition> {
    let mut all = BTreeMap::<K, Vec<Transition>>::new();
    for (key, event) in events.filter(|it| until.is_none_or(|until| it.1.at <= until)) {
        let own = all.entry(key).or_default();
        let last = own.last().copied();
        if last.is_some_and(|it| it.is_gain) == event.is_gain {
            continue;
        }
        if last.is_some_and(|it| it.at == event.at) {
            own.pop();
        } else {
            own.push(event);
        }
    }
    all.into_iter().filter_map(|(key, own)| Some((key, *own.last()?))).collect()
}
