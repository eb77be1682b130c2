//! Reads the legs of a season, and selects its flights without an airplane. A leg is identified by its index.

use std::collections::BTreeMap;
use std::ops::Range;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AircraftType, BlockTime, Leg, LegId, RotationId, UtcTime, is_automatic,
};
use rotabase_projection::key::table;
use rotabase_projection::memory::Reservation;
use rotabase_projection::{AirplaneRow, LegOwner, LegRow, Snapshot};
use rotabase_values::datetime::DAY;
use rotabase_values::error::{Result, error};
use rotabase_values::wording::{counted, grouped};
use rustc_hash::FxHashMap;

use super::SeasonOptions;
use super::ferries::FerrySchedule;
use super::turns::add_standard_turns;
use crate::block_times::{BlockTimes, Samples};
use crate::chain::{ScheduledLinks, scheduled_links};
use crate::clocks::Clocks;
use crate::closures::{Closures, Restrictions};
use crate::filed_links::Filings;
use crate::ground::{GroundMinimums, all_rows, flown_rotations, try_scan};
use crate::open_legs::{is_flown, needs_airplane, needs_planning};
use crate::proposals::ChainInput;
use crate::routing::RoutingWindow;
use crate::undo::Limits;

/// The maximum number of legs that one call plans.
const LEGS_MAX: usize = 1_000_000;

/// The maximum product of one type's airplanes and its legs to plan. The solver's time grows with this product.
const FLEET_SIZE_MAX: usize = 2_000_000_000;

/// The time around the window in which a leg can be linked to a selected one. A filed layover has at most nine days.
pub(super) const LINK_MARGIN: i64 = 14 * DAY;

/// The memory for a leg that is read, and the further memory for solving a selected leg and for its commands.
const READ_LEG_BYTES: usize = 600;
const SELECTED_LEG_BYTES: usize = 600;

/// The legs in and around a window that need an airplane, whether or not they have one.
#[derive(Debug)]
pub struct SeasonLegs {
    pub(super) window: RoutingWindow,
    pub(super) options: SeasonOptions,
    /// The legs in departure order.
    legs: Vec<Leg>,
    /// The rotation of each leg.
    pub(super) rotations: Vec<Option<RotationId>>,
    /// The remaining fields of each leg's row.
    claims: Vec<(Timestamp, u32)>,
    /// The indexes of the legs that have an airplane.
    pub(super) assigned: FxHashMap<LegId, usize>,
    /// The time from the first departure to the last arrival of the whole schedule, without automatic flights.
    pub(super) schedule: Range<i64>,
    /// The times of the window's legs that have both an operating carrier and an airplane. No call moves them, but ferry
    /// flights may have to connect them.
    leased: Vec<BlockTime>,
    /// The facts that new ferry flights need. They are empty unless the options allow such flights.
    pub(super) ferries: FerrySchedule,
    pub(super) block_times: BlockTimes,
    pub(super) clocks: Clocks,
    pub(super) closures: Closures,
    /// The indexes of the legs that are pinned or named in `keep`, in ascending order.
    pub(super) keep: Vec<usize>,
    _memory: Reservation,
}

impl SeasonLegs {
    /// Reads the legs. Fails with 54000 or 53200 as soon as they are too many to plan.
    pub fn read(
        snapshot: &Snapshot,
        window: &RoutingWindow,
        options: SeasonOptions,
        restrictions: &Restrictions,
        limits: &Limits,
    ) -> Result<Self> {
        let flown = flown_rotations(snapshot)?;
        let has_airplane =
            |rotation: Option<RotationId>| rotation.is_some_and(|it| flown.contains(&it));
        let near =
            window.from.0.saturating_sub(LINK_MARGIN)..window.to.0.saturating_add(LINK_MARGIN);

        let mut size = Size::of(&all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?);
        let (mut rows, mut memory) = (Vec::new(), limits.reservation());
        let mut schedule = Range { start: i64::MAX, end: i64::MIN };
        let (mut leased, mut ferries) = (Vec::new(), FerrySchedule::default());
        let mut samples = Samples::default();
        try_scan(snapshot, table::LEGS, limits.cancel(), &mut |key, value| {
            let row = LegRow::decode(key, value)?;
            if options.ferry_cost.is_some() {
                ferries.add(&row.leg, &near, &mut memory)?;
                samples.add_row(&row, &flown, &mut memory)?;
            }

            let is_leased = row.leg.operating_carrier.is_some()
                && is_flown(&row.leg)
                && has_airplane(row.rotation());
            if is_leased && window.includes_departure(&row.leg) {
                memory.grow(size_of::<BlockTime>())?;
                leased.push(row.leg.block);
            }
            if is_leased || (needs_planning(&row.leg) && !is_automatic(&row.leg)) {
                schedule.start = schedule.start.min(row.leg.block.departure().0);
                schedule.end = schedule.end.max(row.leg.block.arrival().0);
            }

            if !needs_airplane(&row.leg) || !near.contains(&row.leg.block.departure().0) {
                return Ok(());
            }
            if window.contains(&row.leg) && (options.replan || !has_airplane(row.rotation())) {
                size.add_leg(row.leg.aircraft_type)?;
                memory.grow(SELECTED_LEG_BYTES)?;
            }
            rows.push(row);
            memory.grow(READ_LEG_BYTES)
        })?;

        // Ids break only the ties of duplicates, so that equal schedules get equal plans.
        rows.sort_by_cached_key(|LegRow { leg, .. }| {
            (leg.block.departure(), leg.designator, leg.id)
        });
        let (legs, rotations, claims): (Vec<Leg>, Vec<_>, _) = rows
            .into_iter()
            .map(|row| (row.leg, row.rotation(), (row.claimed, row.rivals)))
            .collect();
        let assigned = (0..legs.len()).filter(|at| has_airplane(rotations[*at]));
        let assigned = assigned.map(|at| (legs[at].id, at)).collect();
        let clocks = Clocks::read(snapshot, window.first_ferry_departure(&schedule))?;
        Ok(Self {
            window: window.clone(),
            options,
            keep: (0..legs.len()).filter(|at| restrictions.keeps(&legs[*at])).collect(),
            legs,
            rotations,
            claims,
            assigned,
            closures: Closures::of(snapshot, &restrictions.closures, &clocks, limits.cancel())?,
            clocks,
            schedule,
            leased,
            ferries,
            block_times: BlockTimes::of(samples),
            _memory: memory,
        })
    }

    /// Returns the legs in departure order.
    pub fn all(&self) -> &[Leg] {
        &self.legs
    }

    /// Returns the row of a leg, if it is one of these and has an airplane.
    pub(super) fn assigned_row(&self, id: LegId) -> Option<LegRow> {
        let at = *self.assigned.get(&id)?;
        let (owner, (claimed, rivals)) = (LegOwner::Rotation(self.rotations[at]?), self.claims[at]);
        Some(LegRow { leg: self.legs[at], owner, claimed, rivals })
    }

    pub(super) fn has_airplane(&self, leg: usize) -> bool {
        self.assigned.contains_key(&self.legs[leg].id)
    }
}

impl RoutingWindow {
    /// Returns the earliest departure of a ferry flight, given the time of the whole schedule.
    pub(super) fn first_ferry_departure(&self, schedule: &Range<i64>) -> UtcTime {
        self.from.max(UtcTime(schedule.start.saturating_sub(DAY)))
    }

    pub(super) fn includes_type(&self, aircraft_type: Option<AircraftType>) -> bool {
        let types = self.aircraft_types.as_ref();
        types.is_none_or(|types| aircraft_type.is_some_and(|it| types.contains(&it)))
    }

    pub(super) fn includes_departure(&self, leg: &Leg) -> bool {
        (self.from..self.to).contains(&leg.block.departure())
    }

    pub(super) fn contains(&self, leg: &Leg) -> bool {
        self.includes_departure(leg) && self.includes_type(leg.aircraft_type)
    }
}

/// The number of legs to plan, and the size of each fleet.
#[derive(Default)]
struct Size {
    legs: usize,
    fleets: BTreeMap<AircraftType, FleetSize>,
}

#[derive(Default)]
struct FleetSize {
    airplanes: usize,
    legs: usize,
}

impl Size {
    fn of(airplanes: &[AirplaneRow]) -> Self {
        let mut size = Self::default();
        for aircraft_type in airplanes.iter().filter_map(|it| it.aircraft_type) {
            size.fleets.entry(aircraft_type).or_default().airplanes += 1;
        }
        size
    }

    fn add_leg(&mut self, aircraft_type: Option<AircraftType>) -> Result<()> {
        let refuse = |detail: String| {
            Err(error!(PROGRAM_LIMIT_EXCEEDED, "the season has too many legs to plan")
                .with_detail(detail)
                .with_hint("Plan the season in parts, with from_time and to_time."))
        };

        self.legs += 1;
        if self.legs > LEGS_MAX {
            return refuse(format!("One call plans at most {} legs.", grouped(LEGS_MAX)));
        }

        let Some(aircraft_type) = aircraft_type else { return Ok(()) };
        let fleet = self.fleets.entry(aircraft_type).or_default();
        fleet.legs += 1;
        if fleet.legs.saturating_mul(fleet.airplanes) > FLEET_SIZE_MAX {
            return refuse(format!(
                "The fleet of type {aircraft_type} has {}, and one call plans at most {} of its legs.",
                counted(fleet.airplanes, "airplane", "airplanes"),
                grouped(FLEET_SIZE_MAX / fleet.airplanes),
            ));
        }
        Ok(())
    }
}

/// The flights to plan.
pub(super) struct Selection<'s> {
    pub(super) snapshot: &'s Snapshot,
    pub(super) legs: &'s SeasonLegs,
    /// The airplanes of all types.
    pub(super) airplanes: &'s [AirplaneRow],
    pub(super) minimums: GroundMinimums,
    pub(super) limits: &'s Limits,
    /// The links between all legs.
    pub(super) links: ScheduledLinks,
    /// The leg that the airplane of each leg should fly next: its link, or with an option also its standard turn.
    pub(super) onward: Vec<Option<usize>>,
    /// The legs of each flight, ordered by first departure. The assigned legs of a flight divide the others.
    pub(super) flights: Vec<Vec<usize>>,
    /// The time from the first selected departure to the last selected arrival. With an option, it spans all scheduled
    /// flights of the window.
    pub(super) time: Range<i64>,
}

impl<'s> Selection<'s> {
    pub(super) fn of(
        snapshot: &'s Snapshot,
        season: &'s SeasonLegs,
        airplanes: &'s [AirplaneRow],
        limits: &'s Limits,
    ) -> Result<Self> {
        let minimums = GroundMinimums::read(snapshot)?;
        let mut filings = Filings::default();
        filings.read(snapshot, season.all(), limits.cancel())?;
        let filed = &|leg: &Leg| filings.of(leg);
        let (legs, minimum) = (season.all(), &|leg: &Leg| minimums.after(leg));
        let links = scheduled_links(&ChainInput { legs, selected: legs.len(), minimum, filed });
        let mut onward = links.next.clone();
        if season.options.has_any() {
            add_standard_turns(legs, &mut onward, airplanes, &minimums);
        }

        let (mut flights, mut is_in_flight) = (Vec::new(), vec![false; legs.len()]);
        for first in 0..legs.len() {
            if is_in_flight[first] || season.has_airplane(first) {
                continue;
            }
            let next = |leg: &usize| links.through[*leg].filter(|it| !season.has_airplane(*it));
            let flight: Vec<usize> = std::iter::successors(Some(first), next).collect();
            for leg in &flight {
                is_in_flight[*leg] = true;
            }
            if season.window.contains(&legs[first]) {
                flights.push(flight);
            }
        }

        let spanned: Vec<usize> = if season.options.has_any() {
            let is_scheduled = |leg: &Leg| needs_planning(leg) && !is_automatic(leg);
            let inside = (0..legs.len()).filter(|at| {
                season.window.includes_departure(&legs[*at]) && is_scheduled(&legs[*at])
            });
            inside.flat_map(|at| std::iter::successors(Some(at), |it| links.through[*it])).collect()
        } else {
            flights.concat()
        };
        let leased: &[_] = if season.options.has_any() { &season.leased } else { &[] };
        let blocks = || spanned.iter().map(|leg| &legs[*leg].block).chain(leased);
        let start = blocks().map(|block| block.departure().0).min().unwrap_or(season.window.from.0);
        let end = blocks().map(|block| block.arrival().0).max().unwrap_or(start);
        let (legs, time) = (season, start..end);
        Ok(Self { snapshot, legs, airplanes, minimums, limits, links, onward, flights, time })
    }

    /// Groups flights by the aircraft type of their first leg.
    pub(super) fn by_type<'f>(
        &self,
        flights: &'f [Vec<usize>],
    ) -> BTreeMap<Option<AircraftType>, Vec<&'f [usize]>> {
        let mut by_type: BTreeMap<_, Vec<&[usize]>> = BTreeMap::new();
        for flight in flights {
            by_type.entry(self.legs.all()[flight[0]].aircraft_type).or_default().push(flight);
        }
        by_type
    }
}

#[cfg(test)]
mod tests {
    use rotabase_values::error::SqlState;

    use super::*;

    #[test]
    fn the_first_leg_beyond_a_limit_is_refused() {
        for (airplanes, accepted) in [(10, 1_000_000), (4000, 500_000)] {
            let aircraft_type = "320".parse().unwrap();
            let legs = accepted - 1;
            let mut size =
                Size { legs, fleets: [(aircraft_type, FleetSize { airplanes, legs })].into() };

            size.add_leg(Some(aircraft_type)).unwrap();
            let error = size.add_leg(Some(aircraft_type)).unwrap_err();
            assert_eq!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED);
            assert!(error.detail.unwrap().contains(&grouped(accepted)));
        }
    }
}
