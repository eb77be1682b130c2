//! Reads a few legs of a rotation or a few rotations of an airplane, at a cost that does not depend on their total number.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use rotabase_engine::schedule::{BlockTime, Leg, Registration, RotationId};
use rotabase_engine::threshold::Threshold;

use crate::layout::key::Key;
use crate::layout::row::{Fields, RotationLeg};
use crate::layout::rows::{Direction, Range, ReadRows, Result, break_if};
use crate::rules::assignment::AssignedRotation;
use crate::store::snapshot::Snapshot;

/// The number of legs that a scan steps over before it seeks to the next position. A seek costs about as much.
const STEPS_MAX: Threshold = Threshold::new(32, 1);

/// The time before a leg's departure in which its predecessor usually departs: 24 hours, in microseconds.
const NEARBY_MICROSECONDS: i64 = 24 * 3600 * 1_000_000;

/// The previous and the next leg.
pub(crate) type Neighbours = (Option<RotationLeg>, Option<RotationLeg>);

impl Snapshot {
    /// Returns the legs of a rotation that overlap `block`, latest first.
    pub fn legs_overlapping(
        &self,
        rotation: RotationId,
        block: BlockTime,
    ) -> Result<Vec<RotationLeg>> {
        let from = Key::legs_of(rotation);
        let earlier = Range { to: Some(from.clone().int8(block.arrival().0)), from };
        let mut legs = Vec::new();
        self.visit(&earlier, Direction::Backward, &mut |key, value| {
            let leg = RotationLeg::decode(key, value)?;
            legs.extend((leg.arrival > block.departure()).then_some(leg));
            // The legs do not overlap each other, so all earlier ones arrive before this one departs.
            Ok(break_if(leg.departure <= block.departure()))
        })?;
        Ok(legs)
    }

    /// Returns the legs of a rotation that depart during `block`. Its forward scan is faster than the backward one of
    /// [`Self::legs_overlapping`].
    pub fn legs_departing(
        &self,
        rotation: RotationId,
        block: BlockTime,
    ) -> Result<Vec<RotationLeg>> {
        let from = Key::legs_of(rotation).int8(block.departure().0);
        let to = Some(Key::legs_of(rotation).int8(block.arrival().0));
        self.decode_all(Range { from, to }, RotationLeg::decode)
    }

    /// Returns up to `rows_max` of the legs that follow `leg` in its rotation.
    pub fn legs_after(
        &self,
        rotation: RotationId,
        leg: &Leg,
        rows_max: usize,
    ) -> Result<Vec<RotationLeg>> {
        let mut range = Range::prefix(Key::legs_of(rotation));
        range.shrink(&RotationLeg::of(rotation, leg).key(), Direction::Forward);
        self.chunk(&mut range, rows_max, RotationLeg::decode)
    }

    /// Returns up to `rows_max` of an airplane's rotations whose ids follow `after`, ordered by id.
    pub fn assignments_after(
        &self,
        registration: Registration,
        after: Option<RotationId>,
        rows_max: usize,
    ) -> Result<Vec<AssignedRotation>> {
        let mut range = Range::prefix(Key::assignments_of(registration));
        if let Some(rotation) = after {
            range.shrink(&Key::assignment(registration, rotation), Direction::Forward);
        }
        self.chunk(&mut range, rows_max, AssignedRotation::decode)
    }
}

/// Returns the legs before and after `leg`, which need not be in its rotation. One short scan usually finds both.
pub(crate) fn neighbours_of(rows: &impl ReadRows, leg: &RotationLeg) -> Result<Neighbours> {
    let all = Range::prefix(Key::legs_of(leg.rotation));
    let position = leg.key();
    let from = all.from.clone().int8(leg.departure.0.saturating_sub(NEARBY_MICROSECONDS));
    let mut previous = None;
    let mut next = None;
    let mut steps = 0_usize;
    rows.visit(&Range { from, to: all.to.clone() }, Direction::Forward, &mut |key, value| {
        match key.cmp(&*position) {
            Ordering::Less => previous = Some(RotationLeg::decode(key, value)?),
            Ordering::Equal => {}
            Ordering::Greater => next = Some(RotationLeg::decode(key, value)?),
        }
        steps += 1;
        Ok(break_if(next.is_some() || steps == STEPS_MAX.get()))
    })?;
    if next.is_none() && steps == STEPS_MAX.get() {
        let later = Range { from: position.clone().just_after(), to: all.to };
        (previous, next) = (None, rows.first(&later, Direction::Forward, RotationLeg::decode)?);
    }
    if previous.is_none() {
        let earlier = Range { from: all.from, to: Some(position) };
        previous = rows.first(&earlier, Direction::Backward, RotationLeg::decode)?;
    }
    Ok((previous, next))
}

/// Returns the stored legs at, directly before and directly after each of `positions`, in order. The result may include
/// further legs. If a position has no leg before it or none after it, the result includes the first and the last leg.
///
/// `positions` are keys in the index of legs by rotation. They must be sorted and belong to `rotation`.
pub(crate) fn legs_around(
    rows: &impl ReadRows,
    rotation: RotationId,
    positions: &[Key],
) -> Result<Vec<RotationLeg>> {
    let all = Range::prefix(Key::legs_of(rotation));
    let after = |legs: &[RotationLeg]| {
        legs.last().map_or_else(|| all.from.clone(), |leg| leg.key().just_after())
    };

    let mut legs = Vec::new();
    let mut remainder = positions;
    let mut is_at_start = false;
    let mut is_at_end = false;
    let mut is_crowded = false;
    while !is_at_end && let Some(position) = remainder.first() {
        // Starting a little early usually finds the previous leg without a backward scan, which is slow.
        let departure = Fields::at(position, all.from.len()).int8()?;
        let nearby = all.from.clone().int8(departure.saturating_sub(NEARBY_MICROSECONDS));
        let from = if is_crowded { position.clone() } else { nearby.max(after(&legs)) };
        let before = Range { from: after(&legs), to: Some(from.clone()) };

        let start = legs.len();
        let unpassed = remainder.len();
        let mut steps = 0;
        is_at_end = true;
        let onward = Range { from, to: all.to.clone() };
        rows.visit(&onward, Direction::Forward, &mut |key, value| {
            legs.push(RotationLeg::decode(key, value)?);
            let passed = remainder.iter().take_while(|position| ***position < *key).count();
            remainder = &remainder[passed..];
            steps = if passed == 0 { steps + 1 } else { 0 };
            if remainder.first().is_some_and(|next| steps < STEPS_MAX.get() || **next == *key) {
                return Ok(ControlFlow::Continue(()));
            }
            is_at_end = false;
            Ok(ControlFlow::Break(()))
        })?;
        is_crowded |= remainder.len() == unpassed;

        // Scan backward only if the forward scan found no leg before the position.
        if legs.get(start).is_none_or(|first| first.key() >= *position) {
            let previous = rows.first(&before, Direction::Backward, RotationLeg::decode)?;
            is_at_start |= start == 0 && previous.is_none();
            legs.splice(start..start, previous);
        }
    }

    if is_at_start && !is_at_end {
        let later = Range { from: after(&legs), to: all.to.clone() };
        legs.extend(rows.first(&later, Direction::Backward, RotationLeg::decode)?);
    } else if is_at_end && !is_at_start {
        let earlier = Range { from: all.from.clone(), to: legs.first().map(RotationLeg::key) };
        legs.splice(..0, rows.first(&earlier, Direction::Forward, RotationLeg::decode)?);
    }
    Ok(legs)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::schedule::{AggregateId, Command, UtcTime};
    use rotabase_model::{Action, Model, block, leg_of, rotation};
    use rotabase_test_size::sized;

    use super::*;
    use crate::layout::rows::{MemoryRows, WriteRows};
    use crate::tests::{Fixture, contents};

    fn entry(departure: u8) -> RotationLeg {
        RotationLeg::of(rotation(0), &leg_of(departure, 0, 0, 0, 1, departure, 4))
    }

    /// Like [`entry`], with `stretch` times the distance between departures.
    fn stretched(number: u8, stretch: i64) -> RotationLeg {
        let leg = entry(number);
        RotationLeg { departure: UtcTime(leg.departure.0 * stretch), ..leg }
    }

    /// Returns a model with an assigned rotation of 200 legs, which leaves its first and last slots free.
    fn long_rotation() -> Model {
        let mut model = Model::of(&[
            Action::RegisterAirport(0, 1),
            Action::RegisterAirplane(0, 1),
            Action::CreateRotation(0, 0),
            Action::CreateRotation(1, 0),
            Action::Add(0, 0),
            Action::Add(0, 1),
        ]);
        let add = |to: u8, leg: u8, departure: u8| {
            let leg = leg_of(leg, 0, leg, leg % 2, leg % 3, departure, 3);
            (AggregateId::Rotation(rotation(to)), Command::AddLeg(Box::new(leg)))
        };
        let legs = (0..200).map(|leg| add(0, leg, leg + 10)).chain([add(1, 200, 215)]);
        assert!(model.execute(&legs.collect::<Vec<_>>()));
        model
    }

    fn edit() -> impl Strategy<Value = Action> {
        let leg = prop_oneof![0u8..3, 0u8..200, 197u8..200];
        let departure = prop_oneof![0u8..12, 0u8..220, 205u8..220];
        prop_oneof![
            leg.clone().prop_map(Action::Delete),
            (leg, 0u8..3, departure, 1u8..5).prop_map(|(leg, to, departure, minutes)| {
                Action::Reschedule { leg, to, departure, minutes }
            }),
        ]
    }

    #[test]
    fn neighbours_are_found_at_any_distance() {
        // Legs that depart every ten minutes, every five hours, and every twenty days.
        for stretch in [1, 30, 2880] {
            let entry = |number: u8| stretched(number, stretch);
            let mut rows = MemoryRows::new();
            for leg in (2..200).step_by(2).map(entry) {
                rows.put(leg.key(), &leg.encode());
            }
            for number in 0..=200_u8 {
                let previous = (2..number).rfind(|it| it % 2 == 0).map(entry);
                let next = (number + 1..200).find(|it| it % 2 == 0).map(entry);
                assert_eq!(neighbours_of(&rows, &entry(number)).unwrap(), (previous, next));
            }
        }
    }

    #[test]
    fn few_legs_are_read_around_distant_positions() {
        let around = |stretch: i64, positions: &[u8]| {
            let mut rows = MemoryRows::new();
            let legs: Vec<_> = (0..=u8::MAX).map(|number| stretched(number, stretch)).collect();
            for leg in &legs {
                rows.put(leg.key(), &leg.encode());
            }
            let positions: Vec<Key> =
                positions.iter().map(|it| stretched(*it, stretch).key()).collect();
            let around = legs_around(&rows, rotation(0), &positions).unwrap();
            around
                .iter()
                .map(|leg| legs.iter().position(|it| it == leg).unwrap())
                .collect::<Vec<_>>()
        };
        // Legs that depart every ten days.
        assert_eq!(around(2880, &[100]), [99, 100, 101]);
        assert_eq!(around(2880, &[0]), [0, 1, 255]);
        assert_eq!(around(2880, &[255]), [0, 254, 255]);
        assert_eq!(around(2880, &[10, 200]).len(), 6 + STEPS_MAX.get());
        // Every five hours.
        assert_eq!(around(60, &[100]), [96, 97, 98, 99, 100, 101]);
        assert_eq!(around(60, &[0]), [0, 1, 255]);
        assert_eq!(around(60, &[255]), [0, 251, 252, 253, 254, 255]);
        // Every five minutes.
        assert_eq!(around(1, &[100]), (0..STEPS_MAX.get()).chain(99..=101).collect::<Vec<_>>());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(sized(8, 32)))]

        #[test]
        fn overlapping_legs_match_a_full_scan(departure in 0u8..220, minutes in 1u8..30) {
            let events = long_rotation().happened.into_iter();
            let events: Vec<_> = events.map(|it| (it.aggregate, it.version, it.event)).collect();
            let snapshot = Snapshot::empty().with(Timestamp::default(), &events).unwrap();
            let block = block(departure, minutes);
            let mut expected = snapshot.rotation_legs(rotation(0)).unwrap();
            expected.retain(|leg| leg.departure < block.arrival() && leg.arrival > block.departure());
            expected.reverse();
            prop_assert_eq!(snapshot.legs_overlapping(rotation(0), block).unwrap(), expected);
        }

        #[test]
        fn legs_around_positions_include_their_neighbours_in_order(
            stored in prop::collection::btree_set(any::<u8>(), 0..200),
            positions in prop::collection::btree_set(any::<u8>(), 1..8),
            stretch in prop::sample::select(vec![1, 4, 30, 2880]),
        ) {
            let (mut rows, leg) = (MemoryRows::new(), |number: &u8| stretched(*number, stretch));
            stored.iter().map(leg).for_each(|leg| rows.put(leg.key(), &leg.encode()));
            let keys: Vec<Key> = positions.iter().map(|it| leg(it).key()).collect();
            let around = legs_around(&rows, rotation(0), &keys).unwrap();
            prop_assert!(around.is_sorted_by(|a, b| a.departure < b.departure));
            for position in &positions {
                let (previous, next) = (stored.iter().rfind(|it| *it < position), stored.iter().find(|it| *it > position));
                let ends = [stored.first(), stored.last()].map(|end| end.filter(|_| previous.and(next).is_none()));
                for needed in [previous, stored.get(position), next].into_iter().chain(ends).flatten() {
                    prop_assert!(around.contains(&leg(needed)), "{needed} for {position}");
                }
            }
        }

        #[test]
        fn bulk_fold_of_few_changes_to_a_long_rotation_matches_a_rebuild(
            edits in prop::collection::vec(edit(), 1..16),
        ) {
            let fixture = Fixture::new(1, 1000);
            let folded = |name: &str, bulk_events_min: usize| {
                let mut follower = fixture.follower(name).with_bulk_threshold(bulk_events_min);
                follower.catch_up();
                follower.store().flush().unwrap();
                contents(follower.store())
            };
            let mut model = long_rotation();
            fixture.feed.append(&std::mem::take(&mut model.happened));
            folded("bulk", 0);
            for edit in edits {
                model.act(edit);
            }
            fixture.feed.append(&model.happened);
            // A new follower has no cached rotations.
            prop_assert_eq!(folded("bulk", 0), folded("singly", usize::MAX));
        }
    }
}
