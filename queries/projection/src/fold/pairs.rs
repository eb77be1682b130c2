//! Maintains the order of legs within each rotation, and the violations of the turns between them.

use rotabase_engine::schedule::{Leg, MinimumGroundTime, Registration, RotationId};
use rotabase_engine::threshold::Threshold;

use super::order::{self, ROTATION_LEGS_MAX};
use super::{Airplanes, CACHED_ROTATIONS_MAX, CHUNK_ROWS_MAX, Fold};
use crate::layout::count::Count;
use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, RotationLeg};
use crate::layout::rows::{Range, Result, WriteRows};
use crate::lookup::neighbours::{Neighbours, neighbours_of};
use crate::rules::assignment::Ends;
use crate::rules::turn_rules::{TURN_RULES, TurnRule};
use crate::rules::turn_violation::{TurnAirplane, TurnViolation};

/// The number of legs that a scan reads in the time of one lookup of a leg's neighbours.
const LEGS_PER_LOOKUP: Threshold = Threshold::new(if cfg!(test) { 2 } else { 64 }, 1);

/// The number of assignments that a scan reads in the time of one lookup of a rotation's airplanes.
const ASSIGNMENTS_PER_LOOKUP: Threshold = Threshold::new(32, 1);

/// The number of such lookups after which a short-lived fold considers reading all assignments.
const AIRPLANE_LOOKUPS_MIN: Threshold = Threshold::new(if cfg!(test) { 2 } else { 8 }, 1);

/// Whether two legs become consecutive or stop being consecutive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PairChange {
    Begins,
    Ends,
}

impl<R: WriteRows> Fold<R> {
    /// Inserts a leg into a rotation's order, and updates the violations and the rotation's row.
    pub(super) fn enter_rotation(&mut self, rotation: RotationId, leg: &Leg) -> Result<()> {
        let leg = RotationLeg::of(rotation, leg);
        let (previous, next) = self.neighbours(&leg)?;
        self.rows.put(leg.key(), &leg.encode());
        self.orders.insert(&leg);
        self.mark_leg(&leg)?;
        if let (Some(previous), Some(next)) = (&previous, &next) {
            self.pair(previous, next, PairChange::Ends)?;
        }
        if let Some(previous) = &previous {
            self.pair(previous, &leg, PairChange::Begins)?;
        }
        if let Some(next) = &next {
            self.pair(&leg, next, PairChange::Begins)?;
        }
        if previous.is_none() || next.is_none() {
            self.ends_changed(rotation)?;
        }
        let Some(mut row) = self.rotation(rotation)? else { return Ok(()) };
        row.legs += 1;
        if previous.is_none() {
            row.first_departure = Some(leg.departure);
        }
        if next.is_none() {
            row.last_arrival = Some(leg.arrival);
        }
        self.put_rotation(row);
        Ok(())
    }

    /// Removes a leg from a rotation's order, and updates the violations and the rotation's row.
    pub(super) fn leave_rotation(&mut self, rotation: RotationId, leg: &Leg) -> Result<()> {
        let leg = RotationLeg::of(rotation, leg);
        let (previous, next) = self.neighbours(&leg)?;
        self.rows.delete(leg.key());
        self.orders.remove(&leg);
        self.mark_leg(&leg)?;
        if let Some(previous) = &previous {
            self.pair(previous, &leg, PairChange::Ends)?;
        }
        if let Some(next) = &next {
            self.pair(&leg, next, PairChange::Ends)?;
        }
        if let (Some(previous), Some(next)) = (&previous, &next) {
            self.pair(previous, next, PairChange::Begins)?;
        }
        if previous.is_none() || next.is_none() {
            self.ends_changed(rotation)?;
        }
        let Some(mut row) = self.rotation(rotation)? else { return Ok(()) };
        row.legs = row.legs.saturating_sub(1);
        if previous.is_none() {
            row.first_departure = next.map(|next| next.departure);
        }
        if next.is_none() {
            row.last_arrival = previous.map(|previous| previous.arrival);
        }
        self.put_rotation(row);
        Ok(())
    }

    /// Changes the times, airports or aircraft type of a leg that stays in its rotation. Usually it also keeps its neighbours.
    pub(super) fn retime_in_rotation(
        &mut self,
        rotation: RotationId,
        before: &Leg,
        after: &Leg,
    ) -> Result<()> {
        let was = RotationLeg::of(rotation, before);
        let is = RotationLeg::of(rotation, after);
        if self.affects_only_index(&was, &is)? {
            self.rows.put(is.key(), &is.encode());
            self.orders.replace(&was, &is);
            return Ok(());
        }

        let keeps_order = |(previous, next): &(RotationLeg, RotationLeg)| {
            previous.departure < is.departure && is.departure < next.departure
        };
        let (previous, next) = self.neighbours(&was)?;
        let Some((previous, next)) = previous.zip(next).filter(keeps_order) else {
            self.leave_rotation(rotation, before)?;
            return self.enter_rotation(rotation, after);
        };
        if was.departure != is.departure {
            self.rows.delete(was.key());
        }
        self.rows.put(is.key(), &is.encode());
        self.orders.replace(&was, &is);
        for (leg, change) in [(&was, PairChange::Ends), (&is, PairChange::Begins)] {
            self.mark_leg(leg)?;
            self.pair(&previous, leg, change)?;
            self.pair(leg, &next, change)?;
        }
        Ok(())
    }

    /// Returns whether replacing `was` with `is` changes no derived row except the leg's own index entry.
    ///
    /// That holds for a new aircraft type with the same minimum at the arrival airport: the order, both turns and the
    /// maintenance periods then have the same inputs. It does not hold for a rotation's first and last leg, which its
    /// assignments copy.
    pub(super) fn affects_only_index(
        &mut self,
        was: &RotationLeg,
        is: &RotationLeg,
    ) -> Result<bool> {
        let retyped = RotationLeg { aircraft_type: is.aircraft_type, ..*was };
        if retyped != *is
            || TURN_RULES.iter().any(TurnRule::may_read_aircraft_type)
            || self.minimum_after(was)? != self.minimum_after(is)?
        {
            return Ok(false);
        }

        let ends =
            self.rotation(is.rotation)?.and_then(|it| it.first_departure.zip(it.last_arrival));
        Ok(ends.is_some_and(|(first, last)| first < is.departure && is.arrival < last))
    }

    /// Rechecks a rotation's ground times after an airplane was assigned (`before` is `None`), was unassigned (`after`
    /// is `None`) or changed its minimum. `others` is whether the rotation has other airplanes.
    pub(super) fn rotation_airplane_changed(
        &mut self,
        rotation: RotationId,
        registration: Registration,
        before: Option<MinimumGroundTime>,
        after: Option<MinimumGroundTime>,
        others: bool,
    ) -> Result<()> {
        let mut legs = Range::prefix(Key::legs_of(rotation));
        let mut first = None;
        let mut last = None;
        while !legs.is_empty() {
            for next in self.rows.chunk(&mut legs, CHUNK_ROWS_MAX.get(), RotationLeg::decode)? {
                first.get_or_insert(next);
                let Some(leg) = last.replace(next) else { continue };

                let airport = self.minimum_after(&leg)?;
                let check =
                    |airplane| TurnRule::GROUND_TIME.check(&leg, &next, || airport, airplane);
                let with = |minimum| check(Some((registration, minimum)));
                self.replace_violation(before.and_then(with), after.and_then(with))?;

                // An unassigned rotation has violations without a registration. Its first airplane removes them, and
                // the loss of its last airplane restores them.
                if !others && before.is_some() != after.is_some() {
                    let without_airplane = check(None);
                    if after.is_some() {
                        self.replace_violation(without_airplane, None)?;
                    } else {
                        self.replace_violation(None, without_airplane)?;
                    }
                }
            }
        }

        self.ends_read(rotation, Ends::of(first, last));
        Ok(())
    }

    /// Adds or removes the violations between two legs that become, or stop being, consecutive.
    fn pair(&mut self, leg: &RotationLeg, next: &RotationLeg, change: PairChange) -> Result<()> {
        let airplanes = self.checked_airplanes(leg.rotation)?;
        let airport = self.minimum_after(leg)?;
        for rule in TURN_RULES {
            for airplane in rule.airplanes(&airplanes) {
                let Some(violation) = rule.check(leg, next, || airport, *airplane) else {
                    continue;
                };
                match change {
                    PairChange::Begins => self.replace_violation(None, Some(violation))?,
                    PairChange::Ends => self.replace_violation(Some(violation), None)?,
                }
            }
        }
        Ok(())
    }

    /// Replaces the violation `was` with `is`. If both exist, they must have the same key.
    #[inline]
    pub(super) fn replace_violation(
        &mut self,
        was: Option<TurnViolation>,
        is: Option<TurnViolation>,
    ) -> Result<()> {
        match (&was, &is) {
            (_, Some(violation)) if was != is => {
                self.rows.put(violation.key(), &violation.encode());
                self.count(violation.rule.count, i64::from(was.is_none()));
            }
            (Some(violation), None) => {
                self.rows.delete(violation.key());
                self.count(violation.rule.count, -1);
            }
            _ => return Ok(()),
        }
        self.rows.limit_memory()
    }

    /// Returns the legs before and after `leg`, which need not be in the rotation yet.
    pub(super) fn neighbours(&mut self, leg: &RotationLeg) -> Result<Neighbours> {
        if self.orders.get(leg.rotation).is_none() && self.is_worth_remembering(leg.rotation)? {
            self.remember_order(leg.rotation)?;
        }
        match self.orders.get(leg.rotation) {
            Some(legs) => Ok(order::neighbours(legs, leg)),
            None => neighbours_of(&self.rows, leg),
        }
    }

    /// Returns whether to load and cache all legs of a rotation. The fold cannot know how many of them will change, so
    /// it looks up neighbours individually until that has cost about as much as loading them.
    fn is_worth_remembering(&mut self, rotation: RotationId) -> Result<bool> {
        let legs = self.rotation(rotation)?.and_then(|row| usize::try_from(row.legs).ok());
        let Some(legs) = legs.filter(|legs| *legs < ROTATION_LEGS_MAX.get()) else {
            return Ok(false);
        };
        if self.lookups.len() >= CACHED_ROTATIONS_MAX.get() {
            self.lookups.clear();
        }
        let lookups = self.lookups.remove(&rotation).unwrap_or(0) + 1;
        if lookups * LEGS_PER_LOOKUP.get() >= legs {
            return Ok(self.orders.has_capacity());
        }
        self.lookups.insert(rotation, lookups);
        Ok(false)
    }

    fn remember_order(&mut self, rotation: RotationId) -> Result<()> {
        let mut range = Range::prefix(Key::legs_of(rotation));
        let legs = self.rows.chunk(&mut range, ROTATION_LEGS_MAX.get(), RotationLeg::decode)?;
        if range.is_empty() {
            self.orders.remember(rotation, legs);
        }
        Ok(())
    }

    /// Returns the airplanes to check a rotation's ground times against. For an unassigned rotation, this is a single
    /// `None`, so that the airport's minimum is still checked.
    pub(super) fn checked_airplanes(&mut self, rotation: RotationId) -> Result<SmallChecks> {
        let airplanes = self.airplanes_of(rotation)?;
        Ok(if airplanes.is_empty() {
            SmallChecks::from([None])
        } else {
            airplanes.into_iter().map(Some).collect()
        })
    }

    /// Returns the airplanes assigned to a rotation, ordered by registration.
    pub(super) fn airplanes_of(&mut self, rotation: RotationId) -> Result<Airplanes> {
        if !self.airplanes.were_asked && self.are_all_airplanes_worth_reading()? {
            self.read_all_airplanes()?;
        }
        match self.airplanes.by_rotation.get(&rotation) {
            Some(known) => Ok(known.clone()),
            None if self.airplanes.are_all => Ok(Airplanes::new()),
            None => self.read_airplanes(rotation),
        }
    }

    /// Returns whether to read all assignments. A short-lived fold does so once its lookups have cost about as much.
    fn are_all_airplanes_worth_reading(&self) -> Result<bool> {
        let lookups = self.airplanes.by_rotation.len();
        if self.remembers_orders || lookups < AIRPLANE_LOOKUPS_MIN.get() {
            return Ok(self.remembers_orders);
        }
        let assignments = Count::AirplaneRotations.read(&self.rows)?;
        Ok(usize::try_from(assignments)
            .is_ok_and(|all| all <= lookups * ASSIGNMENTS_PER_LOOKUP.get()))
    }

    /// Caches the airplanes of all rotations, if they fit. Most rotations have one airplane or none, and looking that
    /// up costs as much as updating the rotation.
    fn read_all_airplanes(&mut self) -> Result<()> {
        self.airplanes.were_asked = true;
        let mut range = Range::table(table::ROTATION_AIRPLANES);
        let all = self.rows.chunk(&mut range, CACHED_ROTATIONS_MAX.get(), |key, value| {
            let rotation = RotationId(Fields(&key[1..]).uuid()?);
            Ok((rotation, (Fields(&key[17..]).code(10)?, Fields(value).minimum()?)))
        })?;
        if range.is_empty() {
            self.airplanes.by_rotation.clear();
            for (rotation, airplane) in all {
                self.airplanes.by_rotation.entry(rotation).or_default().push(airplane);
            }
            self.airplanes.are_all = true;
        }
        Ok(())
    }

    fn read_airplanes(&mut self, rotation: RotationId) -> Result<Airplanes> {
        let mut airplanes = Airplanes::new();
        self.rows.each(&Range::prefix(Key::airplanes_of(rotation)), |key, value| {
            airplanes.push((Fields(&key[17..]).code(10)?, Fields(value).minimum()?));
            Ok(())
        })?;
        self.remember_airplanes(rotation, airplanes.clone());
        Ok(airplanes)
    }

    /// Caches the airplanes of a rotation, which must be ordered by registration.
    pub(super) fn remember_airplanes(&mut self, rotation: RotationId, airplanes: Airplanes) {
        let known = &mut self.airplanes;
        if known.by_rotation.len() >= CACHED_ROTATIONS_MAX.get() {
            known.by_rotation.clear();
            known.are_all = false;
        }
        known.by_rotation.insert(rotation, airplanes);
    }
}

/// The airplanes to check ground times against. `None` checks only the airport's minimum.
pub(super) type SmallChecks = smallvec::SmallVec<TurnAirplane, 1>;
