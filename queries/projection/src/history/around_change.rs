//! Reads the airplanes and the sizes of the rotations at a change, without replaying the seasons before it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, Registration, RotationId};

use super::read::{TOGETHER_MAX, records};
use super::state::{HistoricalState, after, until};
use super::{Record, Row, Subject, airplanes};
use crate::layout::rows::{ReadRows as _, Result};
use crate::store::snapshot::Snapshot;

/// Returns the states of airplanes before and after the events at `at`. Both omit the rotations that these events do not
/// affect.
pub fn airplane_states(
    snapshot: &Snapshot,
    registrations: &[Registration],
    at: Timestamp,
) -> Result<BTreeMap<Subject, [HistoricalState; 2]>> {
    let mut rows = Vec::new();
    for registration in registrations {
        rows.extend(airplane_rows(snapshot, *registration, at)?);
    }

    let mut states = BTreeMap::new();
    let mut seen = BTreeSet::new();
    visit_events(snapshot, &rows, &mut |subject, record| {
        let unknown = || [subject; 2].map(HistoricalState::unknown);
        let [before, after] = states.entry(subject).or_insert_with(unknown);
        if record.timestamp < at {
            before.apply(record);
        }
        after.apply(record);

        // If a rotation's first event unassigns it, an earlier event that was not read has assigned it.
        if let Event::RotationAssigned { rotation, .. } | Event::RotationUnassigned { rotation } =
            record.event
            && seen.insert((subject, rotation))
            && matches!(record.event, Event::RotationUnassigned { .. })
            && let HistoricalState::Airplane(_, Some(airplane)) = before
        {
            airplane.rotations.push(rotation);
        }
    })?;
    Ok(states)
}

/// Returns an airplane's history up to `at`. It omits earlier assignments, unless a removal at `at` ends them.
fn airplane_rows(snapshot: &Snapshot, airplane: Registration, at: Timestamp) -> Result<Vec<Row>> {
    let subject = Subject::Airplane(airplane);
    let mut range = until(subject, at);
    let mut earlier = airplanes::removals(snapshot, airplane)?;
    if earlier.iter().any(|it| it.place.timestamp == at) {
        return snapshot.decode_all(range, Row::decode);
    }

    earlier.extend(airplanes::edits(snapshot, airplane)?);
    earlier.retain(|it| it.place.timestamp < at);
    earlier.sort_unstable();
    let earlier = earlier.iter().map(|it| Row { subject, first: it.place, legs: None });

    range.from = subject.key().uint8(at.0);
    Ok(earlier.chain(snapshot.decode_all(range, Row::decode)?).collect())
}

/// Returns the number of legs that each rotation had at `at`: its current number, corrected by its later events.
pub fn rotation_sizes(
    snapshot: &Snapshot,
    rotations: &BTreeSet<RotationId>,
    at: Timestamp,
) -> Result<BTreeMap<RotationId, u64>> {
    let ranges = rotations.iter().map(|id| after(Subject::Rotation(*id), at));
    let mut rows = Vec::new();
    for later in snapshot.chunks(ranges, usize::MAX, Row::decode) {
        rows.extend(later?.into_iter().filter(|row| !row.is_own()));
    }

    let mut lost: BTreeMap<Subject, i64> = BTreeMap::new();
    visit_events(snapshot, &rows, &mut |subject, record| match record.event {
        Event::LegAdded(_) => *lost.entry(subject).or_default() -= 1,
        Event::LegRemoved { .. } => *lost.entry(subject).or_default() += 1,
        _ => {}
    })?;

    let mut sizes = BTreeMap::new();
    for rotation in rotations {
        let current = snapshot.rotation(*rotation)?.map_or(0, |it| it.legs);
        let lost = lost.get(&Subject::Rotation(*rotation)).copied().unwrap_or(0);
        sizes.insert(*rotation, current.saturating_add_signed(lost));
    }
    Ok(sizes)
}

/// Visits the events of `rows` in order. A read of the log ends with the row that reaches [`TOGETHER_MAX`] events.
fn visit_events(
    snapshot: &Snapshot,
    rows: &[Row],
    visit: &mut dyn FnMut(Subject, &Record),
) -> Result<()> {
    let Some(feed) = snapshot.feed() else { return Ok(()) };
    let (mut start, mut events) = (0, 0);
    for (end, row) in (1..).zip(rows) {
        events += row.places().len();
        if events < TOGETHER_MAX.get() && end < rows.len() {
            continue;
        }

        let together: &[Row] = &rows[start..end];
        for (index, record) in records(&**feed, together)? {
            visit(together[index].subject, &record);
        }
        (start, events) = (end, 0);
    }
    Ok(())
}

#[cfg(test)]
mod tests {

    use proptest::prelude::*;
    use rotabase_engine::position::Version;
    use rotabase_engine::schedule::AggregateId;
    use rotabase_model::{Happened, Model, actions, minimum, registration, rotation};

    use super::*;
    use crate::history::read::states_at;
    use crate::tests::Fixture;

    /// Removes the revisions, and the rotations that both states have.
    fn difference(states: [HistoricalState; 2]) -> [HistoricalState; 2] {
        let [before, after] = states.each_ref().map(|state| match state {
            HistoricalState::Airplane(_, Some(airplane)) => airplane.rotations.clone(),
            _ => Vec::new(),
        });
        states.map(|mut state| {
            if let HistoricalState::Airplane(_, Some(airplane)) = &mut state {
                airplane.rotations.retain(|it| before.contains(it) != after.contains(it));
                airplane.rotations.sort_unstable();
                airplane.row.revision = 0;
            }
            state
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(12))]

        #[test]
        fn states_and_sizes_equal_those_of_a_replay(actions in actions(60..160), per_change in 1_usize..20) {
            let mut happened = Model::of(&actions).happened;
            for (timestamp, change) in (1..).map(Timestamp).zip(happened.chunks_mut(per_change)) {
                for event in change {
                    event.timestamp = timestamp;
                }
            }
            let fixture = Fixture::of(&happened);
            let (feed, snapshot) = (&fixture.feed, fixture.snapshot());

            for &Happened { aggregate, timestamp: at, .. } in &happened {
                if let AggregateId::Airplane(airplane) = aggregate {
                    let subject = Subject::Airplane(airplane);
                    let wanted = [(subject, Timestamp(at.0 - 1)), (subject, at)];
                    let replayed = states_at(&snapshot, &**feed, wanted.into_iter()).unwrap();
                    let found = airplane_states(&snapshot, &[airplane], at).unwrap();
                    let expected = wanted.map(|it| replayed[&it].clone());
                    prop_assert_eq!(difference(found[&subject].clone()), difference(expected));
                } else if let AggregateId::Rotation(id) = aggregate {
                    let mut legs = BTreeMap::new();
                    for it in happened.iter().filter(|it| it.aggregate == aggregate && it.timestamp <= at) {
                        legs.insert(it.event.leg_id(), it.event.leg().is_some());
                    }
                    let expected: u64 = legs.into_values().map(u64::from).sum();
                    prop_assert_eq!(rotation_sizes(&snapshot, &[id].into(), at).unwrap()[&id], expected);
                }
            }
        }
    }

    #[test]
    fn an_assignment_reads_no_earlier_assignments() {
        let aggregate = AggregateId::Airplane(registration(0));
        let mut events = vec![Event::AirplaneRegistered {
            aircraft_type: None,
            minimum_ground_time: minimum(0),
        }];
        events.extend(
            (0..99).map(|it| Event::RotationAssigned { rotation: rotation(it), beside: true }),
        );
        let numbered = |(at, event)| Happened {
            aggregate,
            version: Version(at),
            timestamp: Timestamp(at),
            event,
        };
        let happened: Vec<_> = (1..).zip(events).map(numbered).collect();
        let fixture = Fixture::of(&happened);
        let (feed, snapshot) = (&fixture.feed, fixture.snapshot());

        let reads = feed.reads();
        airplane_states(&snapshot, &[registration(0)], Timestamp(100)).unwrap();
        assert_eq!(feed.reads() - reads, 2, "the registration and the last assignment");
    }
}
