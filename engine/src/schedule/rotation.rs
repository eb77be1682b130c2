//! The rotation aggregate: legs in departure order, no two of which overlap.
//!
//! Because legs do not overlap, departure order equals arrival order, and departure times are unique. An overlap check
//! therefore examines only a leg's two neighbours, so each command takes O(log n) time in the number of legs.
//!
//! No command creates an overlap. The history of a [repaired log](super::conflicts) can have one, up to the change that
//! resolved it.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use rustc_hash::FxHashMap;

use super::domain::{Decision, revised};
use super::{AggregateId, BlockTime, Event, Leg, LegId, Refusal, UtcTime};

/// The index by leg id shrinks once its capacity is this many times its length, so that removed legs free memory.
const SPARSE_TABLE_RATIO: usize = 3;

/// The state of a rotation aggregate: its name and its legs.
///
/// ```
/// # use rotabase_engine::domain::Domain;
/// # use rotabase_engine::schedule::{AggregateId, Command, Refusal, RotationId, Schedule};
/// let rotation = AggregateId::Rotation(RotationId(Default::default()));
/// let mut state = Schedule::initial(&rotation);
/// assert_eq!(Schedule::decide(&rotation, &state, &Command::RequireRotation), Err(Refusal::Missing(rotation)));
/// for event in Schedule::decide(&rotation, &state, &Command::CreateRotation(Some("R101".to_owned()))).unwrap() {
///     Schedule::evolve(&mut state, &event);
/// }
/// assert_eq!(Schedule::decide(&rotation, &state, &Command::RequireRotation).unwrap().len(), 0);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rotation {
    exists: bool,
    name: Option<String>,
    revision: i64,
    // Invariant: keyed by the leg's departure; no two legs overlap.
    legs: BTreeMap<UtcTime, Leg>,
    // Invariant: maps the id of each leg in `legs` to its key there.
    departures: FxHashMap<LegId, UtcTime>,
    // Invariant: each of these further legs overlaps one in `legs`.
    conflicting: Vec<Leg>,
}

/// Accessors and command handlers.
impl Rotation {
    /// Returns whether the rotation has been created and not removed.
    pub fn exists(&self) -> bool {
        self.exists
    }

    /// Returns the rotation's name, if any.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns the change counter for optimistic locking, which counts renames. It starts at 1 unless the INSERT
    /// specifies a value.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the number of legs.
    pub fn leg_count(&self) -> usize {
        self.legs.len() + self.conflicting.len()
    }

    /// Returns the legs in departure order. The overlapping legs of a damaged log come last.
    pub fn legs(&self) -> impl Iterator<Item = &Leg> {
        self.legs.values().chain(&self.conflicting)
    }

    /// Returns the leg with this id.
    pub fn leg(&self, id: LegId) -> Option<&Leg> {
        let ordered = self.departures.get(&id).map(|departure| &self.legs[departure]);
        ordered.or_else(|| self.conflicting.iter().find(|leg| leg.id == id))
    }

    /// Returns the first leg in departure order that overlaps `block`, ignoring the leg with the id `except`.
    pub fn overlapping(&self, block: BlockTime, except: Option<LegId>) -> Option<&Leg> {
        let overlaps = |leg: &&Leg| except != Some(leg.id) && leg.block.overlaps(block);
        self.overlapping_neighbour(block, except).or_else(|| self.conflicting.iter().find(overlaps))
    }

    /// Searches `legs`, where only the two neighbours of a departure need a check.
    fn overlapping_neighbour(&self, block: BlockTime, except: Option<LegId>) -> Option<&Leg> {
        // Imports add legs in departure order, and such a leg needs no search.
        if self
            .legs
            .last_key_value()
            .is_none_or(|(_, last)| last.block.arrival() < block.departure())
        {
            return None;
        }
        let other = |leg: &&Leg| except != Some(leg.id);
        let before = self.legs.range(..=block.departure()).rev().map(|(_, leg)| leg).find(other);
        if let Some(leg) = before.filter(|leg| leg.block.overlaps(block)) {
            return Some(leg);
        }
        let after = self
            .legs
            .range((Excluded(block.departure()), Unbounded))
            .map(|(_, leg)| leg)
            .find(other);
        after.filter(|leg| leg.block.overlaps(block))
    }

    pub(super) fn create(&self, id: AggregateId, name: Option<&str>) -> Result<Decision, Refusal> {
        if self.exists {
            return Err(Refusal::AlreadyExists(id));
        }
        Ok(Decision::from([Event::RotationCreated { name: name.map(str::to_owned) }]))
    }

    pub(super) fn rename(&self, id: AggregateId, name: Option<&str>) -> Result<Decision, Refusal> {
        self.require(id)?;
        if self.name() == name {
            return Ok(Decision::new());
        }
        Ok(Decision::from([Event::RotationRenamed { name: name.map(str::to_owned) }]))
    }

    pub(super) fn revise(&self, id: AggregateId, revision: i64) -> Result<Decision, Refusal> {
        self.require(id)?;
        Ok(revised(self.revision, revision))
    }

    pub(super) fn remove(&self, id: AggregateId) -> Result<Decision, Refusal> {
        self.require(id)?;
        if !self.legs.is_empty() {
            return Err(Refusal::RotationHasLegs(id));
        }
        Ok(Decision::from([Event::RotationRemoved]))
    }

    pub(super) fn require(&self, id: AggregateId) -> Result<Decision, Refusal> {
        if self.exists { Ok(Decision::new()) } else { Err(Refusal::Missing(id)) }
    }

    pub(super) fn add_leg(&self, id: AggregateId, leg: &Leg) -> Result<Decision, Refusal> {
        self.require(id)?;
        if self.leg(leg.id).is_some() {
            return Err(Refusal::LegExists(leg.id));
        }
        self.refuse_overlap(leg)?;
        Ok(Decision::from([Event::LegAdded(Box::new(*leg))]))
    }

    pub(super) fn reschedule_leg(
        &self,
        id: AggregateId,
        leg: &Leg,
        expected: Option<&Leg>,
    ) -> Result<Decision, Refusal> {
        self.require(id)?;
        let current = self.leg(leg.id);
        let Some(changed) = leg.updated_from(current, expected)? else {
            return Ok(Decision::new());
        };
        self.refuse_overlap(leg)?;
        let keeps_designator = current.is_some_and(|it| it.designator == leg.designator);
        let event = if keeps_designator { Event::LegRescheduled } else { Event::LegRedesignated };
        Ok(Decision::from([event(Box::new(changed))]))
    }

    pub(super) fn remove_leg(
        &self,
        id: AggregateId,
        leg: LegId,
        expected: Option<&Leg>,
    ) -> Result<Decision, Refusal> {
        self.require(id)?;
        Leg::check_expected(self.leg(leg), leg, expected)?;
        Ok(Decision::from([Event::LegRemoved { id: leg }]))
    }

    fn refuse_overlap(&self, leg: &Leg) -> Result<(), Refusal> {
        match self.overlapping(leg.block, Some(leg.id)) {
            Some(existing) => {
                Err(Refusal::LegsOverlap { added: Box::new(*leg), existing: Box::new(*existing) })
            }
            None => Ok(()),
        }
    }
}

/// Event handlers.
impl Rotation {
    pub(super) fn created(&mut self, name: Option<&str>) {
        assert!(!self.exists, "a rotation is created once");
        assert!(self.legs.is_empty(), "a rotation starts without legs");
        self.exists = true;
        self.name = name.map(str::to_owned);
        self.revision = 1;
    }

    pub(super) fn revised(&mut self, revision: i64) {
        assert!(self.exists, "only an existing rotation is revised");
        self.revision = revision;
    }

    pub(super) fn renamed(&mut self, name: Option<&str>) {
        assert!(self.exists, "only an existing rotation is renamed");
        self.name = name.map(str::to_owned);
        self.revision = self.revision.wrapping_add(1);
    }

    pub(super) fn removed(&mut self) {
        assert!(self.exists, "only an existing rotation is removed");
        assert!(self.legs.is_empty(), "a removed rotation has no legs");
        *self = Self::default();
    }

    pub(super) fn leg_added(&mut self, leg: Leg) {
        assert!(self.exists, "only an existing rotation gets legs");
        if self.overlapping_neighbour(leg.block, None).is_some() {
            assert!(self.leg(leg.id).is_none(), "a leg id occurs once");
            return self.conflicting.push(leg);
        }

        let departure = leg.block.departure();
        let taken = self.departures.insert(leg.id, departure);
        assert!(taken.is_none(), "a leg id occurs once");
        self.legs.insert(departure, leg);
    }

    pub(super) fn leg_rescheduled(&mut self, leg: Leg) {
        self.leg_removed(leg.id);
        self.leg_added(leg);
    }

    pub(super) fn leg_removed(&mut self, id: LegId) -> Leg {
        if let Some(at) = self.conflicting.iter().position(|leg| leg.id == id) {
            return self.conflicting.remove(at);
        }

        let departure = self.departures.remove(&id).expect("a removed leg exists in the rotation");
        let leg = self.legs.remove(&departure).expect("every indexed id has a leg");
        assert!(leg.id == id, "every leg is keyed by its departure time");
        if self.departures.len() * SPARSE_TABLE_RATIO <= self.departures.capacity() {
            self.departures.shrink_to_fit();
        }

        for conflicting in std::mem::take(&mut self.conflicting) {
            self.leg_added(conflicting);
        }
        leg
    }

    /// Sets the legs from a snapshot. Returns `false` if they repeat an id.
    ///
    /// Building the maps from all legs at once is several times faster than inserting each, and fills their nodes.
    pub(super) fn restore_legs(&mut self, legs: &[Leg]) -> bool {
        self.departures = legs.iter().map(|leg| (leg.id, leg.block.departure())).collect();
        if self.departures.len() != legs.len() {
            return false;
        }

        if legs.is_sorted_by(|leg, next| leg.block.arrival() <= next.block.departure()) {
            self.legs = legs.iter().map(|leg| (leg.block.departure(), *leg)).collect();
        } else {
            self.departures.clear();
            for leg in legs {
                self.leg_added(*leg);
            }
        }
        true
    }
}
