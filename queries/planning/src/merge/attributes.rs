//! Looks up the filed SSIM fields of stored legs: booking classes, configuration, terminals and segment data.
//!
//! A leg that a planner has renumbered stays in the filing of its former flight. Its id usually encodes that flight.
//! Otherwise, as after an FLT message, all filings are searched once per snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AircraftType, AirportCode, FiledLegs, FlightId, Leg, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_ssim::{ERRORS_MAX, SsimAttributes, SsimDetails, flight_of_leg_id};
use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::wording::first_lines;
use rustc_hash::FxHashMap;

use super::filing;
use crate::describe;
use crate::filing_history::visit_runs;

/// The maximum number of cached filings of the flights from which legs were renumbered.
const ORIGINAL_FLIGHTS_MAX: usize = 16;

/// The maximum number of filed legs whose id does not encode their flight, and that can be found after a renumbering.
const FOREIGN_IDS_MAX: usize = 1 << 20;

/// The number of lookups in one filing up to which searching its runs is faster than indexing the legs of all its days.
const SEARCHES_MAX: usize = 16;

/// The maximum number of runs that are kept from the earlier filings of one flight and route. The latest ones are kept.
const EARLIER_RUNS_MAX: usize = 4096;

/// The departure airport and the arrival airport.
type Route = [AirportCode; 2];

/// A selection from the filings of a flight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// The snapshot's filing.
    Current(FlightId),
    /// The runs of one route in all filings up to the snapshot.
    Earlier(FlightId, Route),
}

impl Source {
    /// Reads the selected runs, oldest first.
    fn read(self, snapshot: &Snapshot) -> Result<Vec<FiledLegs>> {
        let (flight, wanted) = match self {
            Self::Current(flight) => {
                return snapshot.filing(flight)?.effective_legs().map_err(filing::malformed);
            }
            Self::Earlier(flight, route) => (flight, route),
        };

        let mut found: Vec<FiledLegs> = Vec::new();
        let latest = snapshot.plan().as_of().unwrap_or(Timestamp(u64::MAX));
        visit_runs(snapshot, &Cancel::default(), flight, latest, &mut |_, mut runs| {
            runs.retain(|run| route(&run.leg) == wanted);
            found.retain(|run| !runs.contains(run));
            found.extend(runs);
            found.drain(..found.len().saturating_sub(EARLIER_RUNS_MAX));
        })?;
        Ok(found)
    }
}

/// The filed values that a run of legs shares.
pub struct FiledRun {
    /// The filed aircraft type, which a planner may have changed since.
    pub aircraft_type: Option<AircraftType>,
    /// The filed fields that a leg does not store.
    pub attributes: SsimAttributes,
    details: OnceLock<SsimDetails>,
    legs: FiledLegs,
}

impl FiledRun {
    /// Returns the filed leg of the run's first day.
    pub fn first_leg(&self) -> &Leg {
        &self.legs.leg
    }

    /// Returns the decoded attributes.
    pub fn details(&self) -> &SsimDetails {
        self.details.get_or_init(|| SsimDetails::of(&self.attributes))
    }
}

/// The runs of one [`Source`].
#[derive(Default)]
struct FlightRuns {
    runs: Vec<FiledRun>,
    /// The index of each filed leg's run. It is built when a search by day fails, or after [`SEARCHES_MAX`] of them.
    by_id: Option<FxHashMap<LegId, usize>>,
    searches: usize,
}

impl FlightRuns {
    fn read(snapshot: &Snapshot, source: Source) -> Result<Self> {
        let filed = source.read(snapshot)?;
        let mut runs = Vec::with_capacity(filed.len());
        for run in filed {
            runs.push(FiledRun {
                aircraft_type: run.leg.aircraft_type,
                attributes: SsimAttributes::from_stored(&run.attributes)
                    .map_err(filing::malformed)?,
                details: OnceLock::new(),
                legs: run,
            });
        }
        Ok(Self { runs, by_id: None, searches: 0 })
    }

    /// Returns the index of the run that has a leg's id.
    fn find(&mut self, leg: &Leg) -> Option<usize> {
        let day = leg.designator.day_of_origin;
        let has_leg = |FiledRun { legs, .. }: &FiledRun| {
            let dated = || legs.leg.days_later(day.0 - legs.leg.designator.day_of_origin.0);
            legs.days.binary_search(&day).is_ok() && dated().is_some_and(|it| it.id == leg.id)
        };

        self.searches += 1;
        if self.searches <= SEARCHES_MAX
            && let Some(index) = self.runs.iter().rposition(has_leg)
        {
            return Some(index);
        }

        let by_id = self.by_id.get_or_insert_with(|| {
            let mut by_id = FxHashMap::default();
            by_id.reserve(self.runs.iter().map(|run| run.legs.days.len()).sum());
            for (index, run) in self.runs.iter().enumerate() {
                by_id.extend(run.legs.dated().map(|leg| (leg.id, index)));
            }
            by_id
        });
        by_id.get(&leg.id).copied()
    }
}

/// A lookup in one snapshot. It caches one flight, so callers pass legs in flight order.
pub struct FiledAttributes {
    snapshot: Snapshot,
    flight: Option<FlightId>,
    own: FlightRuns,
    originals: BTreeMap<Source, FlightRuns>,
    /// The flight of each filed leg whose id does not encode it. `None` until it is needed.
    foreign_ids: Option<FxHashMap<LegId, FlightId>>,
    /// The descriptions of the first [`ERRORS_MAX`] renumbered legs whose fields were not found.
    missing: BTreeSet<String>,
    missing_count: usize,
}

impl FiledAttributes {
    /// Creates a lookup with an empty cache.
    pub fn new(snapshot: &Snapshot) -> Self {
        Self {
            snapshot: snapshot.clone(),
            flight: None,
            own: FlightRuns::default(),
            originals: BTreeMap::new(),
            foreign_ids: None,
            missing: BTreeSet::new(),
            missing_count: 0,
        }
    }

    /// Returns the filed attributes of a leg, if any.
    pub fn of(&mut self, leg: &Leg) -> Result<Option<&SsimAttributes>> {
        Ok(self.run_of(leg)?.map(|run| &run.attributes))
    }

    /// Returns the filing of the flight whose leg was looked up last.
    pub fn current_filing(&self) -> impl Iterator<Item = &FiledLegs> {
        self.own.runs.iter().map(|run| &run.legs)
    }

    /// Returns the filed leg that has a leg's id, if any.
    pub(super) fn filed_leg(&mut self, leg: &Leg) -> Result<Option<Leg>> {
        let run = if let Some(index) = self.find_own(leg)? {
            Some(&self.own.runs[index])
        } else if let Some(flight) = self.former_flight(leg)? {
            self.former_run(Source::Current(flight), leg)?
        } else {
            None
        };
        Ok(run.and_then(|run| run.legs.dated().find(|it| it.id == leg.id)))
    }

    /// Returns the run whose values apply to a leg, if any.
    pub fn run_of(&mut self, leg: &Leg) -> Result<Option<&FiledRun>> {
        if let Some(index) = self.find_own(leg)? {
            return Ok(Some(&self.own.runs[index]));
        }
        let Some(flight) = self.former_flight(leg)? else { return Ok(None) };
        if let Some(source) = self.source_of(flight, leg)? {
            return self.former_run(source, leg);
        }

        self.missing_count += 1;
        if self.missing.len() < ERRORS_MAX {
            self.missing.insert(describe(leg));
        }
        Ok(None)
    }

    /// Returns the index of a leg's run in the filing of its own flight.
    fn find_own(&mut self, leg: &Leg) -> Result<Option<usize>> {
        let flight = leg.designator.flight;
        if self.flight.replace(flight) != Some(flight) {
            self.own = FlightRuns::read(&self.snapshot, Source::Current(flight))?;
        }
        Ok(self.own.find(leg))
    }

    /// Returns the flight from which a leg was renumbered, if any.
    fn former_flight(&mut self, leg: &Leg) -> Result<Option<FlightId>> {
        let is_edited = leg.revision > 1;
        let filed = if is_edited { self.foreign_flight(leg.id)? } else { None };
        Ok(filed.or_else(|| flight_of_leg_id(leg.id)).filter(|it| *it != leg.designator.flight))
    }

    /// Chooses the filings of its former flight that apply to a renumbered leg.
    ///
    /// If the routes differ, either a file has reused the number, and thus the leg's id, or a planner has rerouted the
    /// leg. Only in the first case does an earlier filing have the leg's route.
    fn source_of(&mut self, flight: FlightId, leg: &Leg) -> Result<Option<Source>> {
        let current = Source::Current(flight);
        let Some(run) = self.former_run(current, leg)? else { return Ok(None) };
        let (filed, flown) = (route(run.first_leg()), route(leg));
        if filed == flown {
            return Ok(Some(current));
        }

        let earlier = Source::Earlier(flight, flown);
        if self.former_run(earlier, leg)?.is_some() {
            return Ok(Some(earlier));
        }

        let shares_airport = filed[0] == flown[0] || filed[1] == flown[1];
        Ok(shares_airport.then_some(current))
    }

    /// Returns the latest run of `source` that has a leg's id.
    fn former_run(&mut self, source: Source, leg: &Leg) -> Result<Option<&FiledRun>> {
        if !self.originals.contains_key(&source) {
            if self.originals.len() == ORIGINAL_FLIGHTS_MAX {
                self.originals.clear();
            }
            self.originals.insert(source, FlightRuns::read(&self.snapshot, source)?);
        }

        let index = self.originals.get_mut(&source).and_then(|runs| runs.find(leg));
        Ok(index.map(|index| &self.originals[&source].runs[index]))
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

    /// Returns a warning about the renumbered legs whose attributes were not found, if there are any.
    pub fn warning(self) -> Option<SqlError> {
        if self.missing_count == 0 {
            return None;
        }
        let message =
            "renumbered legs are exported without booking classes, configuration and segment data";
        let legs = first_lines(self.missing.into_iter().collect(), self.missing_count);
        let error = SqlError::new(SqlState::WARNING, message)
            .with_detail(format!(
                "Legs whose original flight is cancelled or has another route:\n{legs}"
            ))
            .with_hint("Import a file or an RPL message with the new flight number.");
        Some(error)
    }
}

fn route(leg: &Leg) -> Route {
    [leg.designator.departure_airport, leg.arrival_airport]
}
