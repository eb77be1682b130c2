//! Reads the rotations that an airplane has around a window of time, without reading those of other dates.

use rotabase_engine::schedule::{Registration, UtcTime};
use rotabase_engine::threshold::Threshold;

use crate::history::extents;
use crate::layout::days::Days;
use crate::layout::encoded::AssignmentKey;
use crate::layout::key::Key;
use crate::layout::rows::{Range, ReadRows as _, Result};
use crate::rules::assignment::AssignedRotation;
use crate::store::snapshot::Snapshot;

/// The number of rotations from which a search is faster than reading all of them.
const SEARCHED_ROTATIONS_MIN: Threshold = Threshold::new(if cfg!(test) { 1 } else { 64 }, 1);

impl Snapshot {
    /// Returns at least these rotations of an airplane, ordered by id: those with a leg in the window or with the
    /// nearest leg on either side, those that overlap one of them, and those without legs.
    pub fn rotations_around(
        &self,
        airplane: Registration,
        (from, to): (UtcTime, UtcTime),
    ) -> Result<Vec<AssignedRotation>> {
        let mut all = Range::prefix(Key::assignments_of(airplane));
        let few = self.chunk(&mut all, SEARCHED_ROTATIONS_MIN.get(), AssignedRotation::decode)?;
        if all.is_empty() {
            return Ok(few);
        }

        let spans = |days| -> Result<Vec<Days>> {
            let assigned = self.rotations_on(airplane, days)?;
            Ok(assigned.iter().filter_map(|it| Some(it.ends?.days())).collect())
        };
        let days = Days::between(from, to);
        let days = days.with_ends(days.neighbours(spans)?);
        let days = spans(days)?.into_iter().fold(days, Days::hull);
        let mut found = self.rotations_on(airplane, days)?;

        let empty = Range::prefix(Key::empty_assignments_of(airplane));
        for rotation in self.decode_all(empty, |key, _| AssignmentKey(key).rotation())? {
            found.extend(self.assigned_rotation(airplane, rotation)?);
        }
        found.sort_unstable_by_key(|it| it.rotation);
        Ok(found)
    }

    /// Returns the rotations of an airplane that overlap `days`.
    fn rotations_on(&self, airplane: Registration, days: Days) -> Result<Vec<AssignedRotation>> {
        // The extents cover only committed events.
        let mut ids = extents::rotations_on(self, airplane, days)?;
        for (key, _) in self.own(&Range::prefix(Key::assignments_of(airplane))) {
            ids.insert(AssignmentKey(key).rotation()?);
        }

        let mut found = Vec::new();
        for rotation in ids {
            found.extend(self.assigned_rotation(airplane, rotation)?);
        }
        found.retain(|it| it.ends.is_some_and(|ends| ends.days().overlaps(days)));
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::position::Version;
    use rotabase_engine::schedule::{AggregateId, BlockTime, Event, Leg};
    use rotabase_model::{Happened, MINUTE, leg_of, minimum, registration, rotation};

    use super::*;
    use crate::AirplaneLegs;
    use crate::tests::Fixture;

    fn time(hours: i64) -> UtcTime {
        UtcTime(hours * 60 * MINUTE)
    }

    /// Returns the events of an airplane whose rotations each have a start, a number of legs and the hours between them.
    fn events(rotations: &[(i64, u8, i64)]) -> Vec<(AggregateId, Version, Event)> {
        let airplane = AggregateId::Airplane(registration(0));
        let registered =
            Event::AirplaneRegistered { aircraft_type: None, minimum_ground_time: minimum(0) };
        let mut events = vec![(airplane, Version(1), registered)];

        for (number, &(start, legs, gap)) in (0..).zip(rotations) {
            let id = AggregateId::Rotation(rotation(number));
            let assigned = Event::RotationAssigned { rotation: rotation(number), beside: true };
            events.push((id, Version(1), Event::RotationCreated { name: None }));
            events.push((airplane, Version(2 + u64::from(number)), assigned));

            for at in 0..legs {
                let hours = start + gap * i64::from(at);
                let block = BlockTime::new(time(hours), time(hours + 1)).unwrap();
                let leg = Leg { block, ..leg_of(number * 4 + at, 0, 0, 0, 1, 0, 1) };
                events.push((id, Version(2 + u64::from(at)), Event::LegAdded(Box::new(leg))));
            }
        }
        events
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn nearby_rotations_include_all_that_a_full_read_needs(
            rotations in prop::collection::vec((-2000_i64..2000, 0_u8..4, prop_oneof![2_i64..20, 2_i64..400]), 1..30),
            committed in any::<prop::sample::Index>(),
            windows in prop::collection::vec((-3000_i64..3000, 1_i64..100), 20),
        ) {
            let events = events(&rotations);
            let (committed, own) = events.split_at(committed.index(events.len() + 1));
            let fixture = Fixture::new(3, 100);
            let mut follower = fixture.follower("rows");

            for (timestamp, (aggregate, version, event)) in (1..).map(Timestamp).zip(committed.to_vec()) {
                fixture.feed.append(&[Happened { aggregate, version, timestamp, event }]);
                follower.catch_up();
            }
            let snapshot = follower.snapshot().with(Timestamp(1000), own).unwrap();
            let all = snapshot.rotations_of_airplane(registration(0)).unwrap();

            for (start, hours) in windows {
                let (from, to) = (time(start), time(start + hours));
                let legs = AirplaneLegs::read(&snapshot, &all, (from, to)).unwrap();
                let line = legs.all().iter().take(legs.departing_before(to) + 1);
                let line = line.skip(legs.departing_before(from).saturating_sub(1));
                let ends_of = |id| all.iter().find(|it| it.rotation == id).unwrap().ends.unwrap();
                let flown: Vec<Days> = line.map(|leg| ends_of(leg.rotation).days()).collect();

                let near = snapshot.rotations_around(registration(0), (from, to)).unwrap();
                for it in &all {
                    let is_needed = it.ends.is_none_or(|it| flown.iter().any(|days| days.overlaps(it.days())));
                    prop_assert!(!is_needed || near.contains(it), "{it:?} is missing");
                }
                prop_assert!(near.iter().all(|it| all.contains(it)));
            }
        }
    }
}
