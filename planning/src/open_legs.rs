//! Selects the open legs to chain, and the other legs that their flights or onward flights link them to.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rotabase_engine::schedule::{Carrier, FlightId, Leg};
use rotabase_projection::Snapshot;
use rotabase_projection::key::table;
use rotabase_projection::row::LegRow;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use crate::ground::scan;

/// The service types of surface transport, and the aircraft types of trucks, buses and trains.
pub(crate) const SURFACE_SERVICES: [&str; 2] = ["U", "V"];
pub(crate) const SURFACE_TYPES: [&str; 3] = ["RFS", "BUS", "TRN"];

/// Returns whether a leg needs an airplane of this fleet. The view `open_legs` has the same condition.
pub fn needs_airplane(leg: &Leg) -> bool {
    leg.operating_carrier.is_none() && !is_surface(leg)
}

/// Returns whether a leg is operated by a surface vehicle, for passengers (`U`) or cargo (`V`).
pub(super) fn is_surface(leg: &Leg) -> bool {
    SURFACE_SERVICES.contains(&leg.service_type.as_str())
}

/// Returns whether neither the service type nor the equipment is that of a truck, a bus or a train.
pub(super) fn is_flown(leg: &Leg) -> bool {
    !is_surface(leg) && !leg.aircraft_type.is_some_and(|it| SURFACE_TYPES.contains(&it.as_str()))
}

/// Returns whether a leg without an airplane counts as left by `plan_season`, and appears in `unassigned_legs`.
pub fn needs_planning(leg: &Leg) -> bool {
    leg.operating_carrier.is_none() && is_flown(leg)
}

/// A filter that selects the open legs to chain.
#[derive(Clone, Debug)]
pub struct OpenLegs {
    /// The carrier, or `None` for all carriers.
    pub carrier: Option<Carrier>,
    /// The range of days of origin, in days since 2000-01-01.
    pub days: RangeInclusive<i32>,
}

impl OpenLegs {
    /// Reads the matching open legs that need an airplane.
    pub fn select(&self, snapshot: &Snapshot, cancel: &Cancel) -> Result<LegSelection> {
        let (mut legs, mut surface, mut passed_over) = (Vec::new(), 0, FxHashSet::default());
        scan(snapshot, table::LEGS, cancel, &mut |key, value| {
            let row = LegRow::decode(key, value)?;
            match (self.matches(&row), needs_airplane(&row.leg)) {
                (true, true) => legs.push(row.leg),
                (true, false) => surface += usize::from(is_surface(&row.leg)),
                (false, true) => {
                    passed_over.insert(row.leg.designator.flight);
                }
                (false, false) => {}
            }
            Ok(())
        })?;
        let (filter, selected) = (self.clone(), legs.len());
        Ok(LegSelection { filter, legs, selected, passed_over, surface })
    }

    fn matches(&self, row: &LegRow) -> bool {
        row.rotation().is_none()
            && self.days.contains(&row.leg.designator.day_of_origin.0)
            && self.carrier.is_none_or(|carrier| carrier == row.leg.carrier())
    }
}

/// The legs to chain, and related legs that are needed to report the links that leave the selection.
#[derive(Clone, Debug)]
pub struct LegSelection {
    filter: OpenLegs,
    /// The selected legs, followed by the related ones.
    legs: Vec<Leg>,
    selected: usize,
    /// The flights with legs that need an airplane but are not selected.
    passed_over: FxHashSet<FlightId>,
    /// The number of matching open legs that are surface transport.
    pub surface: usize,
}

impl LegSelection {
    /// Returns the legs to chain.
    pub fn selected(&self) -> &[Leg] {
        &self.legs[..self.selected]
    }

    /// Returns the legs that [`Self::add_related`] has read.
    pub fn related(&self) -> &[Leg] {
        &self.legs[self.selected..]
    }

    /// Returns the selected legs, followed by the related ones.
    pub fn all(&self) -> &[Leg] {
        &self.legs
    }

    /// Reads the other legs of the selected legs' flights, and of the flights in `onward`.
    pub fn add_related(
        &mut self,
        snapshot: &Snapshot,
        onward: impl Iterator<Item = FlightId>,
        cancel: &Cancel,
    ) -> Result<()> {
        let Self { filter, legs, selected, passed_over, .. } = self;
        let own = legs[..*selected].iter().map(|leg| leg.designator.flight);
        let flights: BTreeSet<FlightId> =
            own.chain(onward).filter(|flight| passed_over.remove(flight)).collect();
        for flight in flights {
            cancel.check()?;
            let rows = snapshot.legs_of_flight(flight)?.into_iter();
            let others = rows.filter(|row| needs_airplane(&row.leg) && !filter.matches(row));
            legs.extend(others.map(|row| row.leg));
        }
        Ok(())
    }
}
