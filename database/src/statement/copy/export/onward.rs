//! Compares the onward flight that an export publishes for a leg with the planned legs and rotations.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rotabase_engine::schedule::{
    DayOfOrigin, FlightDesignator, FlightId, Leg, LegId, OnwardFlight, RotationId, Suffix, UtcTime,
};
use rotabase_merge::filed_legs;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::{Days, LegRow, Snapshot};
use rotabase_queries::relation::Bound;
use rotabase_queries::tables::FlightCursor;
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::{DAY, MINUTE};
use rotabase_ssim::ExportDefaults;

use crate::statement::published::PublishedAttributes;

/// The longest time from a leg's departure to that of its onward flight: two days in the air, and a layover below ten.
const ONWARD_DISTANCE_MAX: i64 = 12 * DAY;

/// The number of days after its day of origin on which a later leg is looked for as a former onward flight.
const FLIGHT_DAYS: i32 = 3;

/// The maximum number of cached timetables.
const TIMETABLES_MAX: usize = 32;

/// The reason why an onward flight is wrong.
#[derive(Clone, Copy, Debug)]
pub(super) enum OnwardFault {
    /// The flight does not depart within the layover.
    Cancelled,
    /// The airplane flies this leg next.
    OtherLeg(Leg),
}

/// All legs of a flight.
#[derive(Default)]
struct Timetable {
    stored: Vec<Leg>,
    filed: Vec<Leg>,
}

/// A check of onward flights in one snapshot.
pub(super) struct OnwardCheck<'s> {
    snapshot: &'s Snapshot,
    timetables: BTreeMap<FlightId, Timetable>,
    /// The arguments and the result of the latest call of [`Self::next_leg`].
    latest: Option<((Leg, RotationId), Option<Leg>)>,
}

impl<'s> OnwardCheck<'s> {
    pub(super) fn new(snapshot: &'s Snapshot) -> Self {
        Self { snapshot, timetables: BTreeMap::new(), latest: None }
    }

    pub(super) fn fault(
        &mut self,
        leg: &Leg,
        rotation: Option<RotationId>,
        onward: OnwardFlight,
    ) -> Result<Option<OnwardFault>> {
        let expected = Expected::new(leg, onward);

        let next = self.next_leg(leg, rotation)?;
        if next.is_some_and(|it| expected.matches(&it)) {
            return Ok(None);
        }

        if self.is_cancelled(&expected)? {
            return Ok(Some(OnwardFault::Cancelled));
        }
        Ok(next.map(OnwardFault::OtherLeg))
    }

    /// Returns whether the onward flight of a leg has been cancelled or moved. One that the schedule has never had may be
    /// known to the receiver.
    pub(super) fn has_ended(
        &mut self,
        leg: &Leg,
        rotation: Option<RotationId>,
        onward: OnwardFlight,
    ) -> Result<bool> {
        let expected = Expected::new(leg, onward);
        // The next leg usually is that flight, and `Self::fault` needs it anyway.
        if self.next_leg(leg, rotation)?.is_some_and(|it| expected.matches(&it))
            || self.find(&expected)?.is_some()
        {
            return Ok(false);
        }
        let Timetable { stored, filed } = self.timetable(expected.flight)?;
        if filed.iter().any(|it| expected.matches(it)) {
            return Ok(true);
        }

        // A flight that has lost all its legs of the day has ended, regardless of their times.
        let day = expected.likely_designators()[0].day_of_origin.0;
        let is_of_day = |it: &Leg| {
            it.designator.flight == onward.flight && it.designator.day_of_origin.0 == day
        };
        let is_left = stored.iter().any(is_of_day);

        // The carrier's own changes leave no filing, nor do the legs that were entered by hand.
        let days = Days { first: day.saturating_sub(FLIGHT_DAYS), last: day.saturating_add(1) };
        let ids = self.snapshot.legs_ever_of_flight(onward.flight, days, usize::MAX, &|| false)?;
        let Some(ids) = ids.filter(|it| !it.is_empty()) else { return Ok(false) };
        let mut has_ended = false;
        self.snapshot.visit_former_values::<SqlError>(Some(&ids), &|| false, &mut |former| {
            has_ended |= expected.matches(former) || (!is_left && is_of_day(former));
            Ok(())
        })?;
        Ok(has_ended)
    }

    /// Returns the departure that the onward flight of a leg denotes, if it exists.
    pub(super) fn departure(
        &mut self,
        leg: &Leg,
        onward: OnwardFlight,
    ) -> Result<Option<FlightDesignator>> {
        self.find(&Expected::new(leg, onward))
    }

    fn find(&mut self, expected: &Expected<'_>) -> Result<Option<FlightDesignator>> {
        // These lookups usually succeed, so that an export of a few days reads no whole season.
        for designator in expected.likely_designators() {
            let legs = self.snapshot.legs_by_designator(&designator)?;
            if legs.iter().any(|row| expected.matches(&row.leg)) {
                return Ok(Some(designator));
            }
        }

        let stored = &self.timetable(expected.flight)?.stored;
        Ok(stored.iter().find(|it| expected.matches(it)).map(|it| it.designator))
    }

    /// Returns the leg that follows in the rotation, or else in the airplane's next rotation.
    fn next_leg(&mut self, leg: &Leg, rotation: Option<RotationId>) -> Result<Option<Leg>> {
        let Some(rotation) = rotation else { return Ok(None) };
        if let Some((_, next)) = self.latest.filter(|it| it.0 == (*leg, rotation)) {
            return Ok(next);
        }

        let id = match self.snapshot.legs_after(rotation, leg, 1)?.first() {
            Some(next) => Some(next.id),
            None => self.start_of_next_rotation(leg, rotation)?,
        };
        let next = id.map_or(Ok(None), |id| self.snapshot.leg(id))?.map(|row| row.leg);
        self.latest = Some(((*leg, rotation), next));
        Ok(next)
    }

    fn start_of_next_rotation(&self, last: &Leg, rotation: RotationId) -> Result<Option<LegId>> {
        let Some(airplane) = self.snapshot.first_airplane_of(rotation)? else { return Ok(None) };
        let times = (last.block.departure(), last.block.arrival());
        let nearby = self.snapshot.rotations_around(airplane, times)?;

        let starts = nearby.iter().filter_map(|it| Some(it.ends?.first));
        let later = starts.filter(|it| it.departure > last.block.departure());
        Ok(later.min_by_key(|it| it.departure).map(|it| it.id))
    }

    /// Returns whether the departure is missing, although the schedule should have it.
    fn is_cancelled(&mut self, expected: &Expected<'_>) -> Result<bool> {
        if self.find(expected)?.is_some() {
            return Ok(false);
        }

        let Timetable { stored, filed } = self.timetable(expected.flight)?;
        let is_later = |it: &Leg| it.block.departure() >= UtcTime(expected.times.end);
        if filed.iter().any(|it| expected.matches(it)) || stored.iter().any(is_later) {
            return Ok(true);
        }

        // The flights of another carrier, and those after the end of the season, can be unknown.
        if expected.flight.carrier != expected.leg.carrier() {
            return Ok(false);
        }
        Ok(self.timetable(expected.leg.designator.flight)?.stored.iter().any(is_later))
    }

    /// Returns the timetable of a flight. Its stored legs include those with any operational suffix.
    fn timetable(&mut self, flight: FlightId) -> Result<&Timetable> {
        if !self.timetables.contains_key(&flight) {
            let mut timetable = Timetable::default();
            let number = Datum::Int4(i32::from(flight.number.get()));
            let prefix = [Datum::text(flight.carrier.as_str()), number];
            let mut flights =
                FlightCursor::new(&prefix, &Bound::Unbounded, &Bound::Unbounded, false)?;
            while let Some(suffixed) = flights.advance(self.snapshot)? {
                let rows = self.snapshot.legs_of_flight(suffixed)?;
                timetable.stored.extend(rows.iter().map(|row| row.leg));
            }

            timetable.filed.extend(filed_legs(&self.snapshot.filing(flight)?)?);

            if self.timetables.len() == TIMETABLES_MAX {
                self.timetables.clear();
            }
            self.timetables.insert(flight, timetable);
        }
        Ok(&self.timetables[&flight])
    }
}

/// Returns the legs of the snapshot `without` whose onward flight is a departure of `flights` that only `with` has.
pub(super) fn inbound_legs(
    flights: &BTreeSet<FlightId>,
    [with, without]: [&Snapshot; 2],
    defaults: &ExportDefaults,
    cancel: &Cancel,
) -> Result<Vec<(LegRow, OnwardFlight)>> {
    let unsuffixed = |flight: FlightId| FlightId { suffix: Suffix::NONE, ..flight };
    let departure = |row: &LegRow| (row.leg.designator, row.leg.block.departure());
    let mut missing: BTreeMap<FlightId, Vec<Leg>> = BTreeMap::new();
    for &flight in flights {
        cancel.check()?;
        let kept: BTreeSet<_> = without.legs_of_flight(flight)?.iter().map(departure).collect();
        for row in with.legs_of_flight(flight)?.iter().filter(|it| !kept.contains(&departure(it))) {
            missing.entry(unsuffixed(flight)).or_default().push(row.leg);
        }
    }

    let legs = || missing.values().flatten();
    let times = || legs().map(|it| it.block.departure().0);
    let Some((first, last)) = times().min().zip(times().max()) else { return Ok(Vec::new()) };
    let period = (UtcTime(first.saturating_sub(ONWARD_DISTANCE_MAX)), UtcTime(last));
    let stations: BTreeSet<_> = legs().map(|it| it.designator.departure_airport).collect();
    let mut arrivals: BTreeMap<FlightId, Vec<LegId>> = BTreeMap::new();
    without.visit_departures(period, &mut |ids| {
        for row in without.legs(ids)?.into_iter().flatten() {
            if stations.contains(&row.leg.arrival_airport) {
                arrivals.entry(row.leg.designator.flight).or_default().push(row.leg.id);
            }
        }
        cancel.check()
    })?;

    let mut published = PublishedAttributes::new(without, cancel, defaults.clone());
    let mut inbound = Vec::new();
    for ids in arrivals.values() {
        cancel.check()?;
        for row in without.legs(ids)?.into_iter().flatten() {
            let Some(onward) = published.of(&row.leg)?.onward else { continue };
            let Some(legs) = missing.get(&unsuffixed(onward.flight)) else { continue };
            if legs.iter().any(|it| Expected::new(&row.leg, onward).matches(it)) {
                inbound.push((row, onward));
            }
        }
    }
    Ok(inbound)
}

/// The departure that a leg's onward flight denotes.
struct Expected<'l> {
    leg: &'l Leg,
    flight: FlightId,
    times: Range<i64>,
}

impl<'l> Expected<'l> {
    fn new(leg: &'l Leg, onward: OnwardFlight) -> Self {
        let earliest = leg.block.arrival().0.saturating_add(i64::from(onward.layover) * DAY);
        Self { leg, flight: onward.flight, times: earliest..earliest.saturating_add(DAY) }
    }

    fn matches(&self, next: &Leg) -> bool {
        // Onward flights often omit the operational suffix.
        let flight = next.designator.flight;
        [flight, FlightId { suffix: Suffix::NONE, ..flight }].contains(&self.flight)
            && next.designator.departure_airport == self.leg.arrival_airport
            && self.times.contains(&next.block.departure().0)
    }

    /// Returns the designators of a departure on its own day of origin.
    fn likely_designators(&self) -> [FlightDesignator; 2] {
        let offset = i64::from(self.leg.arrival_utc_offset_minutes) * MINUTE;
        [self.times.start, self.times.end].map(|time| {
            let day = time.saturating_add(offset).div_euclid(DAY);
            FlightDesignator {
                flight: self.flight,
                departure_airport: self.leg.arrival_airport,
                day_of_origin: DayOfOrigin(i32::try_from(day).unwrap_or(i32::MAX)),
            }
        })
    }
}
