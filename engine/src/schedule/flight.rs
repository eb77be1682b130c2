//! The flight aggregate: the open legs of one carrier, number and suffix.
//!
//! A flight needs no registration. Its legs may overlap, because no airplane is assigned to them yet.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::domain::Decision;
use super::{AggregateId, Event, Filing, Leg, LegId, Refusal};

/// The state of a flight aggregate: its open legs by id, and the filing of all its legs.
///
/// ```
/// # use rotabase_engine::domain::Domain;
/// # use rotabase_engine::schedule::{AggregateId, Command, FlightId, FlightNumber, LegId, Refusal, Schedule, Suffix};
/// let flight = FlightId { carrier: "LH".parse().unwrap(), number: FlightNumber::new(400).unwrap(), suffix: Suffix::NONE };
/// let flight = AggregateId::Flight(flight);
/// let remove = Command::RemoveOpenLeg { id: LegId(Default::default()), expected: None };
/// let refused = Schedule::decide(&flight, &Schedule::initial(&flight), &remove);
/// assert!(matches!(refused, Err(Refusal::LegMissing(_))));
/// ```
#[derive(Clone, Debug, Default)]
pub struct Flight {
    legs: BTreeSet<ById>,
    filing: Filing,
}

impl PartialEq for Flight {
    fn eq(&self, other: &Self) -> bool {
        self.filing == other.filing && self.legs().eq(other.legs())
    }
}

impl Eq for Flight {}

/// A leg that is compared by its id only.
///
/// A map keyed by id would have nodes in the same allocator size class as a rotation's. The two would share pages, so
/// the memory of open legs could not be released after they move into rotations.
#[derive(Clone, Copy, Debug)]
struct ById(Leg);

impl Borrow<LegId> for ById {
    fn borrow(&self) -> &LegId {
        &self.0.id
    }
}

impl PartialEq for ById {
    fn eq(&self, other: &Self) -> bool {
        self.0.id == other.0.id
    }
}

impl Eq for ById {}

impl PartialOrd for ById {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ById {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.id.cmp(&other.0.id)
    }
}

/// Accessors and command handlers.
impl Flight {
    /// Returns the number of open legs.
    pub fn leg_count(&self) -> usize {
        self.legs.len()
    }

    /// Returns the open legs, sorted by id.
    pub fn legs(&self) -> impl Iterator<Item = &Leg> {
        self.legs.iter().map(|ById(leg)| leg)
    }

    /// Returns the open leg with this id.
    pub fn leg(&self, id: LegId) -> Option<&Leg> {
        self.legs.get(&id).map(|ById(leg)| leg)
    }

    /// Returns the flight's latest filing, which also covers legs that are in rotations.
    pub fn filing(&self) -> &Filing {
        &self.filing
    }

    pub(super) fn file(
        &self,
        id: AggregateId,
        filing: &Filing,
        replaced: Option<u32>,
    ) -> Result<Decision, Refusal> {
        if replaced.is_some_and(|replaced| replaced != self.filing.checksum()) {
            return Err(Refusal::FilingChanged(id));
        }
        if self.filing == *filing {
            return Ok(Decision::new());
        }
        Ok(Decision::from([Event::FlightFiled(filing.clone())]))
    }

    pub(super) fn schedule(&self, leg: &Leg) -> Result<Decision, Refusal> {
        if self.legs.contains(&leg.id) {
            return Err(Refusal::LegExists(leg.id));
        }
        Ok(Decision::from([Event::OpenLegScheduled(Box::new(*leg))]))
    }

    pub(super) fn reschedule(
        &self,
        leg: &Leg,
        expected: Option<&Leg>,
    ) -> Result<Decision, Refusal> {
        let current = self.leg(leg.id);
        let Some(changed) = leg.updated_from(current, expected)? else {
            return Ok(Decision::new());
        };
        let before = current.expect("a changed leg exists in the aggregate").designator;
        if before.flight != leg.designator.flight {
            return Err(Refusal::DesignatorChanged(leg.id));
        }
        let keeps_designator = before == leg.designator;
        let event =
            if keeps_designator { Event::OpenLegRescheduled } else { Event::OpenLegRedesignated };
        Ok(Decision::from([event(Box::new(changed))]))
    }

    pub(super) fn remove(&self, id: LegId, expected: Option<&Leg>) -> Result<Decision, Refusal> {
        Leg::check_expected(self.leg(id), id, expected)?;
        Ok(Decision::from([Event::OpenLegRemoved { id }]))
    }
}

/// Event handlers.
impl Flight {
    pub(super) fn scheduled(&mut self, leg: Leg) {
        let is_new = self.legs.insert(ById(leg));
        assert!(is_new, "a leg id occurs once");
    }

    pub(super) fn rescheduled(&mut self, leg: Leg) {
        let ById(before) =
            self.legs.replace(ById(leg)).expect("a changed leg exists in the aggregate");
        assert!(before.flight() == leg.flight(), "an open leg stays in its flight");
    }

    pub(super) fn removed(&mut self, id: LegId) {
        let was_here = self.legs.remove(&id);
        assert!(was_here, "a removed leg exists in the flight");
        if self.legs.is_empty() {
            // An emptied set keeps its root node, which would pin the allocator's page.
            self.legs = BTreeSet::new();
        }
    }

    pub(super) fn filed(&mut self, filing: Filing) {
        self.filing = filing;
    }

    /// Sets the legs from a snapshot. Returns `false` if they repeat an id.
    pub(super) fn restore_legs(&mut self, legs: &[Leg]) -> bool {
        self.legs = legs.iter().copied().map(ById).collect();
        self.legs.len() == legs.len()
    }
}
