//! The effect of a change on the violations of turns, airplanes and maintenance periods.
//!
//! A *turn* is a pair of consecutive legs in a rotation. A *step* is the connection from one rotation of an airplane to
//! its next. Every rotation and airplane that the change can affect is checked before and after the change, and the
//! results are compared. Of an airplane, only the rotations around the affected days are read.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, Registration, RotationId, UtcTime};
use rotabase_values::error::Result;

use super::airports::Airports;
use super::change_view::{ChangeView, ends_of};
use super::fleet::Fleet;
use super::limits::{PeakReservation, map_entry_bytes};
use super::sides::{Side, Sides};
use crate::history::{Subject, extents};
use crate::layout::count::Count;
use crate::layout::days::Days;
use crate::layout::encoded::DepartureKey;
use crate::layout::key::{Key, table};
use crate::layout::row::RotationLeg;
use crate::layout::rows::{Range, ReadRows};
use crate::resources::memory::Reservation;
use crate::rules::assignment::{AssignedRotation, Ends, OVERLAPS_REPORTED_MAX, check_rotations};
use crate::rules::conflicts::AirplaneViolation;
use crate::rules::maintenance::Period;
use crate::rules::maintenance_rows::AirplaneMaintenance;
use crate::rules::turn_rules::TURN_RULES;
use crate::rules::turn_violation::TurnViolation;
use crate::violations::{Identity, Violation};

/// The memory that checking the steps of an airplane needs for each of its rotations.
const STEP_BYTES: usize = size_of::<(AssignedRotation, Ends, [Key; 4])>();

/// The memory of a rotation's entry in [`Comparison::ends`].
const ENDS_BYTES: usize = map_entry_bytes::<RotationId, Sides<Option<Ends>>>();

/// The number of rows of the departures index to read at a time.
const DEPARTURES_BATCH: usize = 1024;

/// Returns the violations, except those of designators, that exist only before or only after the change. They are
/// ordered by kind, rotation and departure.
pub(super) fn differences(
    change_view: &ChangeView,
    fleet: &mut Fleet,
    memory: &mut Reservation,
) -> Result<Sides<Vec<Violation>>> {
    let limits = &change_view.histories.limits;
    let mut comparison = Comparison {
        change_view,
        fleet,
        airports: Airports::new(limits),
        found: Sides::default(),
        found_memory: PeakReservation::new(limits, map_entry_bytes::<Identity, TimedViolation>()),
        airplanes: change_view.touched.airplanes.clone(),
        maintained: change_view.touched.airplanes.clone(),
        affected_days: None,
        ends: BTreeMap::new(),
        memory: limits.reservation(),
    };

    // The rotations come first, because their check collects the airplanes whose steps and periods are affected.
    let rotations = comparison.affected_rotations()?;
    comparison.fleet.load_rotations(&change_view.histories, rotations.iter().copied())?;
    change_view
        .rotations(rotations.into_iter(), &mut |id, legs| comparison.check_rotation(id, legs))?;
    comparison.check_steps()?;
    comparison.check_periods()?;

    let mut differences: Sides<Vec<Violation>> = Sides::default();
    for side in Side::BOTH {
        let own = &comparison.found[side];
        let other = &comparison.found[side.other()];
        let only = own.iter().filter(|(identity, _)| !other.contains_key(identity));
        let mut only: Vec<&TimedViolation> = only.map(|(_, found)| found).collect();
        memory.grow(only.len() * size_of::<Violation>())?;
        only.sort_by_key(|found| found.order());
        differences[side] = only.into_iter().map(|found| found.violation).collect();
        limits.check()?;
    }
    Ok(differences)
}

/// A violation with the departure of its first leg.
#[derive(Clone, Copy, Debug)]
struct TimedViolation {
    violation: Violation,
    departure: UtcTime,
}

impl TimedViolation {
    /// Returns the sort key. The rules about turns precede the other kinds, even if their tables come later.
    fn order(&self) -> (u8, u8, Option<RotationId>, UtcTime) {
        let (group, table, rotation) = match self.violation {
            Violation::Turn(it) => (0, it.rule.table, Some(it.rotation)),
            Violation::Designator(_) => (1, table::DESIGNATOR, None),
            Violation::Airplane(it) => (1, table::AIRPLANE, Some(it.rotation)),
            Violation::Maintenance(it) => (1, table::MAINTENANCE, Some(it.rotation)),
        };
        (group, table, rotation, self.departure)
    }
}

struct Comparison<'a> {
    change_view: &'a ChangeView,
    fleet: &'a mut Fleet,
    airports: Airports,
    found: Sides<BTreeMap<Identity, TimedViolation>>,
    found_memory: PeakReservation,
    /// The airplanes whose violations between rotations the change can affect.
    airplanes: BTreeSet<Registration>,
    /// The airplanes whose maintenance violations the change can affect.
    maintained: BTreeSet<Registration>,
    /// The days of the affected rotations that have an airplane, before and after the change.
    affected_days: Option<Days>,
    /// The first and last legs of rotations that have an airplane.
    ends: BTreeMap<RotationId, Sides<Option<Ends>>>,
    memory: Reservation,
}

/// A set of rotation ids that is charged to the memory budget.
struct RotationSet<'a> {
    ids: BTreeSet<RotationId>,
    memory: &'a mut Reservation,
}

impl RotationSet<'_> {
    fn insert(&mut self, rotation: RotationId) -> Result<()> {
        if self.ids.insert(rotation) {
            self.memory.grow(map_entry_bytes::<RotationId, ()>())?;
        }
        Ok(())
    }
}

impl Comparison<'_> {
    /// The rotations whose turns or number of airplanes the change can affect.
    fn affected_rotations(&mut self) -> Result<BTreeSet<RotationId>> {
        let change_view = self.change_view;
        let histories = &self.change_view.histories;
        let mut rotations = RotationSet { ids: BTreeSet::new(), memory: &mut self.memory };
        for leg in change_view.touched_states.iter().filter(|leg| leg.differ()) {
            let mut own = Side::BOTH.into_iter().filter_map(|side| leg[side]?.rotation);
            own.try_for_each(|rotation| rotations.insert(rotation))?;
        }
        self.fleet.load_airplanes(histories, change_view.touched.airplanes.iter().copied())?;
        self.fleet
            .load_rotations(histories, change_view.touched.assigned_rotations.iter().copied())?;
        for registration in &change_view.touched.airplanes {
            let minimum = &self.fleet.airplane(*registration).minimum;
            let minimum = Sides::from_fn(|side| change_view.probe(side).read(Some(minimum)));
            if minimum.differ() || change_view.touched.removed_airplanes.contains(registration) {
                self.fleet.load_days(histories, *registration, Days::ALL)?;
            }

            let airplane = self.fleet.airplane(*registration);
            for (rotation, timeline) in &airplane.assignments {
                let assigned = Sides::from_fn(|side| change_view.probe(side).read(Some(timeline)));
                if assigned.differ() || (assigned.after && minimum.differ()) {
                    rotations.insert(*rotation)?;
                }
            }
        }
        let mut airports = change_view.touched.airports.clone();
        self.airports.load(histories, airports.iter().copied())?;
        let [before, after] = Side::BOTH.map(|side| change_view.probe(side));
        airports.retain(|code| self.airports.differs(*code, before, after));
        if !airports.is_empty() {
            add_rotations_at(change_view, &airports, &mut rotations)?;
            // No index finds the connections between rotations at an airport, so check every airplane.
            self.affected_days = Some(Days::ALL);
            histories.subjects(table::AIRPLANE_HISTORY, |subjects| {
                for subject in subjects {
                    if let Subject::Airplane(registration) = subject {
                        self.airplanes.insert(*registration);
                    }
                }
                Ok(())
            })?;
        }
        Ok(rotations.ids)
    }

    /// Checks the turns of a rotation, and whether it has several airplanes.
    fn check_rotation(&mut self, id: RotationId, legs: &Sides<Vec<RotationLeg>>) -> Result<()> {
        let change_view = self.change_view;
        let ends = ends_of(legs);
        let arrivals = legs.before.iter().chain(&legs.after).map(|leg| leg.arrival_airport);
        self.airports.load(&change_view.histories, arrivals)?;

        for side in Side::BOTH {
            let assigned = self.fleet.assigned(id, &mut change_view.probe(side));
            if ends.differ() {
                self.airplanes.extend(assigned.iter().map(|(registration, _)| *registration));
            }
            if legs.differ() {
                self.maintained.extend(assigned.iter().map(|(registration, _)| *registration));
            }
            if !assigned.is_empty() && self.ends.insert(id, ends).is_none() {
                self.memory.grow(ENDS_BYTES)?;
                let days = ends.before.iter().chain(&ends.after).map(Ends::days);
                self.affected_days = days.chain(self.affected_days).reduce(Days::hull);
            }

            if let (Some(first), Some(&(registration, _))) = (legs[side].first(), assigned.get(1)) {
                let shared = AirplaneViolation {
                    rotation: id,
                    registration,
                    leg: first.id,
                    other_leg: None,
                };
                self.add_unique(side, Violation::Airplane(shared), first)?;
            }

            let airplanes: Vec<_> = assigned.iter().copied().map(Some).chain([None]).collect();
            for (leg, next) in legs[side].iter().zip(legs[side].iter().skip(1)) {
                change_view.histories.limits.check()?;
                let airport = self.airports.minimum(leg, &mut change_view.probe(side));
                for rule in TURN_RULES {
                    let check = |airplane: &_| rule.check(leg, next, || airport, *airplane);
                    if let Some(violation) = rule.airplanes(&airplanes).iter().find_map(check) {
                        self.add_unique(side, Violation::Turn(violation), leg)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Records a violation that is found at most once before and once after the change. If it was already found on the
    /// other side, the change did not affect it, so this removes the earlier record instead.
    fn add_unique(&mut self, side: Side, violation: Violation, leg: &RotationLeg) -> Result<()> {
        if self.found[side.other()].remove(&Identity::of(&violation)).is_some() {
            return Ok(());
        }
        self.add(side, TimedViolation { violation, departure: leg.departure })
    }

    fn add(&mut self, side: Side, found: TimedViolation) -> Result<()> {
        self.found[side].entry(Identity::of(&found.violation)).or_insert(found);
        self.found_memory.cover(self.found.before.len() + self.found.after.len())
    }

    /// Checks the connections between the rotations of the affected airplanes. Also checks airplanes that share a
    /// rotation with one of them, because those may have the same violation both before and after the change.
    fn check_steps(&mut self) -> Result<()> {
        let change_view = self.change_view;
        let histories = &self.change_view.histories;
        let mut airplanes = std::mem::take(&mut self.airplanes);
        self.fleet.load_airplanes(histories, airplanes.iter().copied())?;
        let Some(days) = self.step_days(&airplanes)? else { return Ok(()) };

        for rotation in self.load_days(&airplanes, days)? {
            histories.limits.check()?;
            let assigned = self.fleet.assigned(rotation, &mut change_view.probe(Side::Before));
            airplanes.extend(assigned.into_iter().map(|(registration, _)| registration));
        }
        self.load_days(&airplanes, days)?;

        let ends = self.ends.values().flat_map(|ends| ends.before.iter().chain(&ends.after));
        self.airports.load(histories, ends.map(|ends| ends.last.arrival_airport))?;
        for registration in airplanes {
            for side in Side::BOTH {
                histories.limits.check()?;
                self.check_airplane(registration, side, days)?;
            }
        }
        Ok(())
    }

    /// Returns the days on which the connections of these airplanes can differ: from a rotation before the affected ones
    /// to a rotation after them.
    fn step_days(&mut self, airplanes: &BTreeSet<Registration>) -> Result<Option<Days>> {
        let Some(affected) = self.affected_days else { return Ok(None) };
        let mut days = affected;
        for registration in airplanes {
            days = days.hull(affected.with_ends(self.neighbours(*registration, affected)?));
        }

        // At the limit of reported overlaps, the violations of a rotation depend on all earlier rotations.
        let snapshot = &self.change_view.histories.snapshot;
        let stored =
            usize::try_from(snapshot.count(Count::AirplaneViolations)?).unwrap_or(usize::MAX);
        for registration in airplanes {
            let count = extents::rotations_on(snapshot, *registration, days)?.len();
            if stored.saturating_add(count * count / 2) >= OVERLAPS_REPORTED_MAX.get() {
                return Ok(Some(Days::ALL));
            }
        }
        Ok(Some(days))
    }

    /// Returns the [neighbours](Days::neighbours) of `days` among the unchanged rotations of an airplane.
    fn neighbours(&mut self, registration: Registration, days: Days) -> Result<[Option<i32>; 2]> {
        days.neighbours(|days| {
            let rotations = self.load_days(&[registration].into(), days)?;
            let unchanged = rotations.into_iter().filter_map(|id| {
                let ends = Sides::from_fn(|side| self.assigned_ends(registration, id, side));
                Some(ends.after.filter(|_| !ends.differ())?.days())
            });
            Ok(unchanged.collect())
        })
    }

    /// Returns the ends of a loaded rotation, if the airplane has it on this side of the change.
    fn assigned_ends(
        &self,
        registration: Registration,
        id: RotationId,
        side: Side,
    ) -> Option<Ends> {
        let assigned = self.fleet.airplane(registration).assignments.get(&id);
        self.ends.get(&id)?[side].filter(|_| self.change_view.probe(side).read(assigned))
    }

    /// Returns the periods of an airplane whose violations can differ: the changed ones, and those that no unchanged
    /// rotation separates from the affected days.
    fn affected_periods(&mut self, registration: Registration) -> Result<Sides<Vec<Period>>> {
        let mut found: Sides<Vec<Period>> = Sides::default();
        if self.fleet.airplane(registration).periods.is_empty() {
            return Ok(found);
        }

        let neighbours = self.affected_days.map(|days| self.neighbours(registration, days));
        let days = neighbours.transpose()?.map(|it| Days::ALL.with_ends(it));
        let is_near = |period: &Period| days.is_some_and(|it| it.overlaps(Days::of(period.time)));

        for timeline in self.fleet.airplane(registration).periods.values() {
            let period = Sides::from_fn(|side| self.change_view.probe(side).read(Some(timeline)));
            for side in Side::BOTH {
                found[side].extend(period[side].filter(|it| period.differ() || is_near(it)));
            }
        }
        Ok(found)
    }

    /// Checks the affected maintenance periods against the legs around them.
    fn check_periods(&mut self) -> Result<()> {
        let change_view = self.change_view;
        for registration in std::mem::take(&mut self.maintained) {
            let periods = self.affected_periods(registration)?;
            let days = periods.before.iter().chain(&periods.after).map(|it| Days::of(it.time));
            let Some(days) = days.reduce(Days::hull) else { continue };
            let days = Days::ALL.with_ends(self.neighbours(registration, days)?);
            let near = self.fleet.load_days(&change_view.histories, registration, days)?;

            let airplane = self.fleet.airplane(registration);
            let assigned: Sides<BTreeSet<RotationId>> = Sides::from_fn(|side| {
                airplane.rotations(change_view.probe(side)).filter(|it| near.contains(it)).collect()
            });
            let mut memory = change_view.histories.limits.reservation();
            let mut legs: Sides<Vec<RotationLeg>> = Sides::default();
            change_view.rotations(
                assigned.before.union(&assigned.after).copied(),
                &mut |id, own| {
                    for side in Side::BOTH.into_iter().filter(|side| assigned[*side].contains(&id))
                    {
                        memory.grow(2 * size_of_val(own[side].as_slice()))?;
                        legs[side].extend(&own[side]);
                    }
                    Ok(())
                },
            )?;

            let found = Sides {
                before: AirplaneMaintenance::check(legs.before, &periods.before),
                after: AirplaneMaintenance::check(legs.after, &periods.after),
            };
            for side in Side::BOTH {
                for it in found[side].without(&found[side.other()]) {
                    change_view.histories.limits.check()?;
                    let violation = Violation::Maintenance(it);
                    self.add(side, TimedViolation { violation, departure: it.departure })?;
                }
            }
        }
        Ok(())
    }

    /// Loads the assignments and the ends of the rotations that these airplanes may have on `days`, before or after the
    /// change. Returns those rotations.
    fn load_days(
        &mut self,
        airplanes: &BTreeSet<Registration>,
        days: Days,
    ) -> Result<BTreeSet<RotationId>> {
        let change_view = self.change_view;
        let mut rotations = BTreeSet::new();
        for registration in airplanes {
            let near = self.fleet.load_days(&change_view.histories, *registration, days)?;
            let assignments = &self.fleet.airplane(*registration).assignments;
            rotations.extend(near.into_iter().filter(|id| {
                Side::BOTH.into_iter().any(|side| change_view.probe(side).read(assignments.get(id)))
            }));
        }

        let missing: Vec<RotationId> =
            rotations.iter().filter(|id| !self.ends.contains_key(id)).copied().collect();
        self.memory.grow(missing.len() * ENDS_BYTES)?;
        self.ends.extend(missing.iter().map(|id| (*id, Sides::default())));
        change_view.ends(missing.into_iter(), &mut |id, ends| {
            self.ends.insert(id, ends);
        })?;
        Ok(rotations)
    }

    /// Checks the connections between those rotations of an airplane that overlap `days`.
    fn check_airplane(&mut self, registration: Registration, side: Side, days: Days) -> Result<()> {
        let airplane = self.fleet.airplane(registration);
        let mut probe = self.change_view.probe(side);
        let assigned = airplane.rotations(probe).map(|rotation| {
            let ends = self.ends.get(&rotation).and_then(|ends| ends[side]);
            let ends = ends.filter(|ends| ends.days().overlaps(days));
            // `check_rotation` reports rotations that have several airplanes.
            AssignedRotation { registration, rotation, ends, is_taken: false }
        });
        let assigned: Vec<AssignedRotation> = assigned.collect();
        let mut memory = self.change_view.histories.limits.reservation();
        memory.grow(assigned.len() * STEP_BYTES)?;

        let minimum = probe.read(Some(&airplane.minimum));
        let mut airport = |leg: &RotationLeg| Ok(self.airports.minimum(leg, &mut probe));
        for (key, value) in check_rotations(registration, minimum, assigned, &mut airport)? {
            let violation = Violation::decode(&key, &value)?;
            let departure = match violation {
                Violation::Turn(it) => {
                    // The successor of a rotation that starts earlier may be outside `days`.
                    let ends = self.assigned_ends(registration, it.rotation, side);
                    if ends.is_some_and(|ends| ends.days().first < days.first) {
                        continue;
                    }
                    it.departure
                }
                Violation::Designator(_) | Violation::Airplane(_) | Violation::Maintenance(_) => {
                    UtcTime(0)
                }
            };
            self.add(side, TimedViolation { violation, departure })?;
        }
        Ok(())
    }
}

/// Adds the rotations that may have had a turn at one of the airports when the change happened.
fn add_rotations_at(
    change_view: &ChangeView,
    airports: &BTreeSet<AirportCode>,
    rotations: &mut RotationSet<'_>,
) -> Result<()> {
    let histories = &change_view.histories;
    // The second leg of a turn departs from the airport, or else the turn is a continuity violation.
    for airport in airports {
        let decode = |key: &[u8], _: &[u8]| DepartureKey(key).leg();
        let mut departures = Range::prefix(Key::departures_from(*airport));
        while !departures.is_empty() {
            histories.limits.check()?;
            let ids = histories.snapshot.chunk(&mut departures, DEPARTURES_BATCH, decode)?;
            let legs = histories.snapshot.legs(&ids)?.into_iter().flatten();
            legs.filter_map(|row| row.rotation()).try_for_each(|it| rotations.insert(it))?;
        }
    }

    let continuity = Range::table(table::CONTINUITY);
    histories.scan([continuity], TurnViolation::decode, |violation| {
        if airports.contains(&violation.airport) {
            rotations.insert(violation.rotation)?;
        }
        Ok(())
    })?;

    // Also add every rotation with events at or after the change, because the current rows do not show its earlier
    // turns.
    histories.subjects(table::ROTATION_HISTORY, |subjects| {
        let are_current = histories.are_current(subjects.iter().copied())?;
        subjects.iter().zip(are_current).try_for_each(|subject| match subject {
            (Subject::Rotation(id), false) => rotations.insert(*id),
            _ => Ok(()),
        })
    })
}
