//! The notice that ends an export: the problems of its legs that a planner should see before publishing them.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, AircraftType, FlightDesignator, FlightId, Leg, LegId, OnwardFlight, RotationId,
    is_automatic,
};
use rotabase_planning::needs_airplane;
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::{Count, LegRow, Snapshot, ViolationScan};
use rotabase_queries::types::wording::{counted, listed};
use rotabase_ssim::{SsimRefused, SsimWritten};
use rustc_hash::FxHashMap;

use super::onward::{OnwardCheck, OnwardFault};
use crate::context::notice_cause::{ExportProblem, NoticeCause};
use crate::context::notices::TypedNotice;
use crate::context::outcome::Listed;
use crate::statement::published::Published;

/// The maximum number of examples for each kind of problem.
const EXAMPLES_MAX: usize = 3;

/// The maximum number of aircraft types that the hint names.
const TYPES_MAX: usize = 20;

/// The maximum number of legs that are collected for one scan of the violations.
const PENDING_LEGS_MAX: usize = 1 << 18;

/// The number of violations read at a time.
const SCAN_ROWS: usize = 4096;

/// The service types of the flights that carry paying passengers.
const PASSENGER_SERVICES: [&str; 9] = ["J", "S", "Q", "G", "B", "R", "C", "O", "L"];

/// The occurrences of one kind of problem.
#[derive(Default)]
struct Problem {
    count: u64,
    /// The descriptions of the first occurrences, one for each flight.
    examples: Vec<(FlightId, String)>,
}

impl Problem {
    fn add(&mut self, flight: FlightId, describe: impl FnOnce() -> String) {
        self.count += 1;
        if self.wants_example(flight) {
            self.examples.push((flight, describe()));
        }
    }

    fn wants_example(&self, flight: FlightId) -> bool {
        self.examples.len() < EXAMPLES_MAX && self.examples.iter().all(|it| it.0 != flight)
    }

    fn listed(&self) -> Listed<String> {
        Listed { items: self.examples.iter().map(|it| it.1.clone()).collect(), count: self.count }
    }

    /// Returns a heading with the count, and then a line for each example.
    fn paragraph(&self, kind: ExportProblem) -> String {
        let (noun, rest) = match kind {
            ExportProblem::Violation => ("leg", "with violations"),
            ExportProblem::NoAirplane => ("leg", "without an airplane"),
            ExportProblem::AutomaticFlight => ("automatic ferry flight", "from plan_season"),
            ExportProblem::NoSeats => ("leg", "without seats"),
            ExportProblem::CancelledOnward => ("leg", "whose onward flight is cancelled or missed"),
            ExportProblem::OtherOnward => ("leg", "whose onward flight contradicts the rotations"),
            ExportProblem::RefusedRecord => ("record", "that STRICT would refuse"),
        };

        let count = counted(self.count, noun, &format!("{noun}s"));
        let is_whole = usize::try_from(self.count) == Ok(self.examples.len());
        let mut text = format!("{count} {rest}{}", if is_whole { ":" } else { ", such as:" });
        for (_, example) in &self.examples {
            text.extend(["\n  ", example]);
        }
        text
    }
}

/// Collects the problems of the exported legs.
pub(super) struct Review<'s> {
    snapshot: &'s Snapshot,
    cancel: &'s Cancel,
    has_airplanes: bool,
    onward: OnwardCheck<'s>,
    /// The legs whose violations have not been looked up yet.
    pending: FxHashMap<LegId, FlightId>,
    /// Whether each rotation of the `pending` legs has an airplane.
    is_assigned: FxHashMap<RotationId, bool>,
    problems: BTreeMap<ExportProblem, Problem>,
    /// The label of a leg for each example of a violation.
    violating_legs: Vec<String>,
    types_without_seats: BTreeSet<AircraftType>,
}

impl<'s> Review<'s> {
    pub(super) fn new(snapshot: &'s Snapshot, cancel: &'s Cancel) -> Result<Self> {
        Ok(Self {
            snapshot,
            cancel,
            has_airplanes: snapshot.count(Count::Airplanes)? > 0,
            onward: OnwardCheck::new(snapshot),
            pending: FxHashMap::default(),
            is_assigned: FxHashMap::default(),
            problems: BTreeMap::new(),
            violating_legs: Vec::new(),
            types_without_seats: BTreeSet::new(),
        })
    }

    /// Returns the attributes of a leg with a blank onward flight, if that flight no longer operates.
    pub(super) fn without_ended_onward(
        &mut self,
        leg: &Leg,
        rotation: Option<RotationId>,
        published: &Published,
    ) -> Result<Option<Published>> {
        let Some(onward) = published.onward else { return Ok(None) };
        Ok(self.onward.has_ended(leg, rotation, onward)?.then(|| Published {
            attributes: published.attributes.without_onward_flight(),
            onward: None,
            ..*published
        }))
    }

    pub(super) fn add_leg(
        &mut self,
        leg: &Leg,
        rotation: Option<RotationId>,
        published: &Published,
    ) -> Result<()> {
        let flight = leg.designator.flight;
        let label = || leg.label().to_string();

        if self.has_airplanes && needs_airplane(leg) && !self.has_airplane(rotation)? {
            self.problem(ExportProblem::NoAirplane).add(flight, label);
        }

        if is_automatic(leg) {
            self.problem(ExportProblem::AutomaticFlight).add(flight, label);
        }

        if !published.has_seats && PASSENGER_SERVICES.contains(&leg.service_type.as_str()) {
            self.problem(ExportProblem::NoSeats).add(flight, label);
            self.types_without_seats.extend(leg.aircraft_type);
        }

        if let Some(onward) = published.onward {
            self.add_onward(leg, rotation, onward)?;
        }

        self.pending.insert(leg.id, flight);
        if self.pending.len() == PENDING_LEGS_MAX {
            self.find_violations()?;
        }
        Ok(())
    }

    /// Checks only the onward flight of a leg.
    pub(super) fn add_onward(
        &mut self,
        leg: &Leg,
        rotation: Option<RotationId>,
        onward: OnwardFlight,
    ) -> Result<()> {
        let flight = leg.designator.flight;
        let claim = || onward_claim(leg, onward);
        match self.onward.fault(leg, rotation, onward)? {
            Some(OnwardFault::Cancelled) => {
                self.problem(ExportProblem::CancelledOnward).add(flight, claim);
            }
            Some(OnwardFault::OtherLeg(next)) => {
                let describe =
                    || format!("{}, but the airplane's next leg is {}", claim(), next.label());
                self.problem(ExportProblem::OtherOnward).add(flight, describe);
            }
            None => {}
        }
        Ok(())
    }

    /// Checks that a delayed leg still reaches the `departure` that was its onward flight. [`Self::add_onward`] accepts that
    /// of the next day too.
    pub(super) fn add_delayed(
        &mut self,
        row: &LegRow,
        onward: OnwardFlight,
        departure: &FlightDesignator,
    ) -> Result<()> {
        let leg = &row.leg;
        let departures = self.snapshot.legs_by_designator(departure)?;
        if departures.iter().any(|it| it.leg.block.departure() < leg.block.arrival())
            && self.onward.fault(leg, row.rotation(), onward)?.is_none()
        {
            self.problem(ExportProblem::CancelledOnward)
                .add(leg.designator.flight, || onward_claim(leg, onward));
        }
        Ok(())
    }

    /// Adds the records of the `written` file that a strict reader has refused.
    pub(super) fn add_refused(&mut self, refused: &SsimRefused, written: &SsimWritten) {
        for error in &refused.errors {
            if let Some(flight) = written.flight_of_record(error.record) {
                let name = AggregateId::Flight(flight);
                self.problem(ExportProblem::RefusedRecord)
                    .add(flight, || format!("{name}, {error}"));
            }
        }
        self.problem(ExportProblem::RefusedRecord).count = refused.count;
    }

    /// Returns the notice, unless the legs have no problem.
    pub(super) fn finish(mut self) -> Result<Option<TypedNotice>> {
        self.find_violations()?;

        self.problems.retain(|_, it| it.count > 0);
        if self.problems.is_empty() {
            return Ok(None);
        }

        let paragraphs = Vec::from_iter(self.problems.iter().map(|(kind, it)| it.paragraph(*kind)));

        let mut error = error!(SUCCESSFUL_COMPLETION, "the exported legs need a review")
            .with_detail(paragraphs.join("\n"));
        if !self.types_without_seats.is_empty() {
            let types = listed(self.types_without_seats.iter(), TYPES_MAX);
            error = error.with_hint(format!("To add seats, specify CONFIGURATIONS for {types}."));
        }

        let mut problems =
            Vec::from_iter(self.problems.iter().map(|(kind, it)| (*kind, it.listed())));
        if let Some((ExportProblem::Violation, legs)) = problems.first_mut() {
            legs.items = self.violating_legs;
        }
        let types_without_seats = self.types_without_seats.into_iter().collect();
        let cause = NoticeCause::ExportReview { problems, types_without_seats };
        Ok(Some(TypedNotice::new(error, Some(cause))))
    }

    fn problem(&mut self, kind: ExportProblem) -> &mut Problem {
        self.problems.entry(kind).or_default()
    }

    fn has_airplane(&mut self, rotation: Option<RotationId>) -> Result<bool> {
        let Some(rotation) = rotation else { return Ok(false) };
        if let Some(is_assigned) = self.is_assigned.get(&rotation) {
            return Ok(*is_assigned);
        }

        let is_assigned = self.snapshot.first_airplane_of(rotation)?.is_some();
        self.is_assigned.insert(rotation, is_assigned);
        Ok(is_assigned)
    }

    /// Counts the pending legs that a violation names. Violations have no index by leg, so this scans all of them.
    fn find_violations(&mut self) -> Result<()> {
        let mut scan = ViolationScan::all();
        while !self.pending.is_empty() {
            self.cancel.check()?;
            let violations = scan.read(self.snapshot, SCAN_ROWS)?;
            if violations.is_empty() {
                break;
            }

            let problem = self.problems.entry(ExportProblem::Violation).or_default();
            for violation in violations {
                let mut named = None;
                for id in violation.other_leg(self.snapshot)?.into_iter().chain([violation.leg()]) {
                    if let Some(flight) = self.pending.remove(&id) {
                        problem.count += 1;
                        named = Some((flight, id));
                    }
                }
                if let Some((flight, id)) = named.filter(|it| problem.wants_example(it.0)) {
                    let row = self.snapshot.leg(id)?;
                    self.violating_legs.extend(row.map(|it| it.leg.label().to_string()));
                    problem.examples.push((flight, violation.detail(self.snapshot)?));
                }
            }
        }

        self.pending.clear();
        self.is_assigned.clear();
        Ok(())
    }
}

fn onward_claim(leg: &Leg, onward: OnwardFlight) -> String {
    format!("{} names {}", leg.label(), AggregateId::Flight(onward.flight))
}
