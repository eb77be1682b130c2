//! Looks up the filed SSIM fields of stored legs: booking classes, configuration, terminals and segment data.
//!
//! 1. A leg on its filed flight and day uses the current filing. So does one that takes another moved leg's place.
//!    A leg that has come to such a place keeps its own filing while that fits it better.
//! 2. Any other leg uses the last filing from before it left, which [`FormerFilings`] reads from the log.
//! 3. If the log has none, the current filing of the leg's id applies if it has the leg's route. The id usually encodes
//!    that flight. Otherwise, as after an FLT message, all filings are searched once per snapshot.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FiledLegs, FlightId, Leg, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_ssim::{ERRORS_MAX, flight_of_leg_id};
use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::wording::first_lines;
use rustc_hash::FxHashMap;

use crate::filed_runs::{FiledLeg, FiledRun, FiledRuns, has_same_route};
use crate::filing;
use crate::former_filing::{FormerFiling, FormerFilings};
use crate::wording::describe;

/// The maximum number of filed legs whose id does not encode their flight, and that can be found after a renumbering.
const FOREIGN_IDS_MAX: usize = 1 << 20;

/// A lookup in one snapshot. It caches one flight, so callers pass legs in flight order.
pub struct FiledAttributes {
    snapshot: Snapshot,
    flight: Option<FlightId>,
    own: FiledRuns,
    former: FormerFilings,
    /// The last result for a leg that has left its filed place.
    found: Option<FormerFiling>,
    /// The flight of each filed leg whose id does not encode it. `None` until it is needed.
    foreign_ids: Option<FxHashMap<LegId, FlightId>>,
    /// The descriptions of the first [`ERRORS_MAX`] renumbered legs whose fields were not found.
    missing: BTreeSet<String>,
    missing_count: usize,
}

impl FiledAttributes {
    /// Creates a lookup with an empty cache.
    pub fn new(snapshot: &Snapshot, cancel: &Cancel) -> Self {
        Self {
            snapshot: snapshot.clone(),
            flight: None,
            own: FiledRuns::default(),
            former: FormerFilings::new(snapshot, cancel),
            found: None,
            foreign_ids: None,
            missing: BTreeSet::new(),
            missing_count: 0,
        }
    }

    /// Returns the filing of the flight whose leg was looked up last.
    pub fn current_filing(&self) -> impl Iterator<Item = &FiledLegs> {
        self.own.runs.iter().map(|run| &run.legs)
    }

    /// Returns the leg of the current filings that has a leg's id, if any.
    pub(crate) fn filed_leg(&mut self, leg: &Leg) -> Result<Option<Leg>> {
        Ok(self.current(leg)?.map(|it| it.leg))
    }

    /// Returns the merge base of a leg that has left its filed flight or day, if the log has one.
    pub(crate) fn base_of(&mut self, leg: &Leg) -> Result<Option<Leg>> {
        Ok(self.former.of(leg)?.map(|it| it.base).filter(|it| !it.has_flight_and_day_of(leg)))
    }

    /// Returns whether a leg keeps the details that it has brought along to a place that is filed as `place`.
    pub(crate) fn keeps_own(&mut self, leg: &Leg, place: &Leg) -> Result<bool> {
        Ok(self.former.kept_in(leg, place)?.is_some())
    }

    /// Returns the run whose values apply to a leg, if any.
    pub fn run_of(&mut self, leg: &Leg) -> Result<Option<&FiledRun>> {
        let own = self.own_filing(leg)?.locate(leg);
        let own = own.filter(|(_, day)| *day == leg.designator.day_of_origin).map(|it| it.0);

        self.found = match own.map(|index| &self.own.runs[index]) {
            Some(run) if run.is_ad_hoc && has_same_route(run.first_leg(), leg) => None,
            Some(run) => self.former.kept_in(leg, run.first_leg())?,
            None => self.of_absent(leg)?,
        };

        let found = self.found.as_ref().map(|it| &*it.filed.run);
        Ok(found.or(own.map(|index| &*self.own.runs[index])))
    }

    /// Returns the values of a leg that is not filed on its flight and day.
    fn of_absent(&mut self, leg: &Leg) -> Result<Option<FormerFiling>> {
        if let Some(filed) = self.vacated_place(leg)? {
            let kept = self.former.kept_in(leg, &filed.leg)?;
            return Ok(kept.or(Some(FormerFiling { base: filed.leg, filed })));
        }
        if let Some(former) = self.former.of(leg)? {
            return Ok(Some(former));
        }

        let current = self.current(leg)?;
        if current.as_ref().is_some_and(|it| has_same_route(&it.leg, leg)) {
            return Ok(current.map(|filed| FormerFiling { base: filed.leg, filed }));
        }

        if current.is_some() || self.former_flight(leg)?.is_some() {
            self.missing_count += 1;
            if self.missing.len() < ERRORS_MAX {
                self.missing.insert(describe(leg));
            }
        }
        Ok(None)
    }

    /// Returns the filed leg whose place a leg has taken after both have moved to other days. The next import that changes
    /// the flight files the leg there, which must not change its values. Until then, a message stays with its leg.
    fn vacated_place(&mut self, leg: &Leg) -> Result<Option<FiledLeg>> {
        if self.own.with_id_of(leg).is_none_or(|it| it.run.follows_its_leg()) {
            return Ok(None);
        }

        for filed in self.own.on_day(leg.designator.day_of_origin) {
            if !filed.run.follows_its_leg()
                && has_same_route(&filed.leg, leg)
                && let Some(other) = self.snapshot.leg(filed.leg.id)?
                && other.leg.flight() == leg.flight()
                && !other.leg.has_flight_and_day_of(leg)
            {
                return Ok(Some(filed));
            }
        }
        Ok(None)
    }

    /// Returns the values that the current filings have for a leg's id. They can be those of another flight.
    fn current(&mut self, leg: &Leg) -> Result<Option<FiledLeg>> {
        if let Some(own) = self.own_filing(leg)?.with_id_of(leg) {
            return Ok(Some(own));
        }
        let Some(flight) = self.former_flight(leg)? else { return Ok(None) };
        Ok(self.former.filing(flight, None)?.with_id_of(leg))
    }

    fn own_filing(&mut self, leg: &Leg) -> Result<&mut FiledRuns> {
        let flight = leg.designator.flight;
        if self.flight.replace(flight) != Some(flight) {
            self.own = FiledRuns::of(&self.snapshot.filing(flight)?)?;
        }
        Ok(&mut self.own)
    }

    /// Returns the flight from which a leg was renumbered, if any.
    fn former_flight(&mut self, leg: &Leg) -> Result<Option<FlightId>> {
        let is_edited = leg.revision > 1;
        let filed = if is_edited { self.foreign_flight(leg.id)? } else { None };
        Ok(filed.or_else(|| flight_of_leg_id(leg.id)).filter(|it| *it != leg.designator.flight))
    }

    /// Returns the flight that files a leg although the leg's id does not encode it.
    fn foreign_flight(&mut self, id: LegId) -> Result<Option<FlightId>> {
        if self.foreign_ids.is_none() {
            let mut flights = FxHashMap::default();
            for flight in self.snapshot.flights_with_foreign_ids(flight_of_leg_id)? {
                for run in
                    self.snapshot.filing(flight)?.effective_legs().map_err(filing::malformed)?
                {
                    if flight_of_leg_id(run.leg.id) != Some(flight)
                        && flights.len() < FOREIGN_IDS_MAX
                    {
                        flights.extend(run.dated().map(|leg| (leg.id, flight)));
                    }
                }
            }
            self.foreign_ids = Some(flights);
        }
        Ok(self.foreign_ids.as_ref().and_then(|flights| flights.get(&id).copied()))
    }

    /// Returns a notice about the renumbered legs whose attributes were not found, if there are any.
    pub fn notice(self) -> Option<SqlError> {
        if self.missing_count == 0 {
            return None;
        }
        let message =
            "renumbered legs are exported without booking classes, configuration and segment data";
        let legs = first_lines(self.missing.into_iter().collect(), self.missing_count);
        let error = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)
            .with_detail(format!(
                "Legs whose original flight is cancelled or has another route:\n{legs}"
            ))
            .with_hint("Import a file or an RPL message with the new flight number.");
        Some(error)
    }
}
