//! The airplane aggregate: an airplane's type, minimum ground time, assigned rotations and maintenance periods.
//!
//! An airplane has a set of rotations, so that a week can move as a unit and one aggregate sees all its assignments.

use smallvec::SmallVec;

use super::domain::{Decision, revised};
use super::{AggregateId, AircraftType, Children, Event, MinimumGroundTime, Refusal, RotationId};

/// The state of an airplane aggregate, which is empty unless the airplane is registered.
///
/// ```
/// # use rotabase_engine::domain::Domain;
/// # use rotabase_engine::schedule::{AggregateId, Command, MinimumGroundTime, Refusal, Schedule};
/// let tail = AggregateId::Airplane("D-AIZA".parse().unwrap());
/// let missing = Schedule::decide(&tail, &Schedule::initial(&tail), &Command::RemoveAirplane);
/// assert_eq!(missing.unwrap_err().to_string(), "Airplane D-AIZA does not exist");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Airplane {
    registered: Option<RegisteredAirplane>,
    pub(super) periods: Children,
}

/// The rotations of an airplane, by id. Most airplanes have one, or a few.
pub(super) type Rotations = SmallVec<RotationId, 1>;

/// The attributes of a registered airplane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisteredAirplane {
    /// The aircraft type, if known.
    pub aircraft_type: Option<AircraftType>,
    /// The minimum time on the ground between two legs.
    pub minimum_ground_time: MinimumGroundTime,
    /// The assigned rotations, sorted by id. The times of their legs determine the order in which they are flown.
    pub rotations: Rotations,
    /// The change counter for optimistic locking. It starts at 1 unless the INSERT specifies a value.
    pub revision: i64,
}

/// Accessors and command handlers.
impl Airplane {
    /// Returns the airplane's attributes, or `None` if it is not registered.
    pub fn registered(&self) -> Option<&RegisteredAirplane> {
        self.registered.as_ref()
    }

    /// Returns the maintenance periods.
    pub fn periods(&self) -> &Children {
        &self.periods
    }

    fn existing(&self, id: AggregateId) -> Result<&RegisteredAirplane, Refusal> {
        self.registered.as_ref().ok_or(Refusal::Missing(id))
    }

    pub(super) fn register(
        &self,
        id: AggregateId,
        aircraft_type: Option<AircraftType>,
        minimum_ground_time: MinimumGroundTime,
    ) -> Result<Decision, Refusal> {
        match self.registered {
            Some(_) => Err(Refusal::AlreadyExists(id)),
            None => Ok(Decision::from([Event::AirplaneRegistered {
                aircraft_type,
                minimum_ground_time,
            }])),
        }
    }

    #[expect(
        clippy::option_option,
        reason = "the aircraft type and the rotation can each be unchanged, set or cleared"
    )]
    pub(super) fn change(
        &self,
        id: AggregateId,
        aircraft_type: Option<Option<AircraftType>>,
        minimum_ground_time: Option<MinimumGroundTime>,
        rotation: Option<Option<RotationId>>,
    ) -> Result<Decision, Refusal> {
        let current = self.existing(id)?;
        let aircraft_type = aircraft_type.unwrap_or(current.aircraft_type);
        let minimum_ground_time = minimum_ground_time.unwrap_or(current.minimum_ground_time);
        let mut events = Decision::new();
        if (aircraft_type, minimum_ground_time)
            != (current.aircraft_type, current.minimum_ground_time)
        {
            events.push(Event::AirplaneChanged { aircraft_type, minimum_ground_time });
        }
        if let Some(rotation) = rotation {
            events.extend(current.replace_rotation(id, rotation)?);
        }
        if events.len() > 1 {
            // Each event increments the revision. Set the revision explicitly, so that the whole command counts as one
            // change.
            events.push(Event::Revised { revision: current.revision.wrapping_add(1) });
        }
        Ok(events)
    }

    pub(super) fn revise(&self, id: AggregateId, revision: i64) -> Result<Decision, Refusal> {
        Ok(revised(self.existing(id)?.revision, revision))
    }

    pub(super) fn remove(&self, id: AggregateId) -> Result<Decision, Refusal> {
        let current = self.existing(id)?;
        let mut events: Decision = unassigned(current.rotations.iter());
        events.extend(self.periods.remove_all());
        events.push(Event::AirplaneRemoved);
        Ok(events)
    }

    /// Assigns a rotation in addition to the existing ones.
    pub(super) fn add_rotation(
        &self,
        id: AggregateId,
        rotation: RotationId,
    ) -> Result<Decision, Refusal> {
        let current = self.existing(id)?;
        if current.has_rotation(rotation) {
            return Ok(Decision::new());
        }
        let beside = !current.rotations.is_empty();
        Ok(Decision::from([Event::RotationAssigned { rotation, beside }]))
    }

    pub(super) fn assign_rotation(
        &self,
        id: AggregateId,
        rotation: RotationId,
    ) -> Result<Decision, Refusal> {
        self.change(id, None, None, Some(Some(rotation)))
    }

    pub(super) fn unassign_rotation(
        &self,
        id: AggregateId,
        only: Option<RotationId>,
    ) -> Result<Decision, Refusal> {
        let assigned = self.existing(id)?.rotations.iter();
        Ok(unassigned(assigned.filter(|rotation| only.is_none_or(|only| only == **rotation))))
    }
}

fn unassigned<'r>(rotations: impl Iterator<Item = &'r RotationId>) -> Decision {
    rotations.map(|rotation| Event::RotationUnassigned { rotation: *rotation }).collect()
}

impl RegisteredAirplane {
    /// Returns whether `rotation` is assigned to the airplane.
    pub fn has_rotation(&self, rotation: RotationId) -> bool {
        self.rotations.binary_search(&rotation).is_ok()
    }

    /// Replaces the airplane's only rotation with `rotation`, or unassigns it for `None`. Does nothing if `rotation` is
    /// already assigned. Refuses if the airplane has several, because the one to replace is ambiguous.
    fn replace_rotation(
        &self,
        id: AggregateId,
        rotation: Option<RotationId>,
    ) -> Result<Decision, Refusal> {
        if rotation.is_some_and(|rotation| self.has_rotation(rotation)) {
            return Ok(Decision::new());
        }
        if self.rotations.len() > 1 {
            return Err(Refusal::SeveralRotations(id));
        }
        let mut events = unassigned(self.rotations.iter());
        events.extend(rotation.map(|rotation| Event::RotationAssigned { rotation, beside: false }));
        Ok(events)
    }
}

/// Event handlers.
impl Airplane {
    pub(super) fn was_registered(
        &mut self,
        aircraft_type: Option<AircraftType>,
        minimum_ground_time: MinimumGroundTime,
    ) {
        assert!(self.registered.is_none(), "an airplane is registered once");
        let rotations = Rotations::new();
        let revision = 1;
        self.registered =
            Some(RegisteredAirplane { aircraft_type, minimum_ground_time, rotations, revision });
    }

    pub(super) fn changed(
        &mut self,
        aircraft_type: Option<AircraftType>,
        minimum_ground_time: MinimumGroundTime,
    ) {
        let current = self.registered.as_mut().expect("only a registered airplane changes");
        (current.aircraft_type, current.minimum_ground_time) = (aircraft_type, minimum_ground_time);
        current.revision = current.revision.wrapping_add(1);
    }

    pub(super) fn removed(&mut self) {
        let removed = self.registered.take().expect("only a registered airplane is removed");
        assert!(removed.rotations.is_empty(), "a removed airplane has no rotations");
    }

    pub(super) fn revised(&mut self, revision: i64) {
        let current = self.registered.as_mut().expect("only a registered airplane is revised");
        current.revision = revision;
    }

    pub(super) fn rotation_assigned(&mut self, rotation: RotationId, beside: bool) {
        let current =
            self.registered.as_mut().expect("only a registered airplane flies a rotation");
        assert!(
            beside || current.rotations.is_empty(),
            "an airplane has no rotation before its first assignment"
        );
        let place = current.rotations.binary_search(&rotation);
        let place = place.expect_err("an assigned rotation is new to the airplane");
        current.rotations.insert(place, rotation);
        current.revision = current.revision.wrapping_add(1);
    }

    pub(super) fn rotation_unassigned(&mut self, rotation: RotationId) {
        let current =
            self.registered.as_mut().expect("only a registered airplane flies a rotation");
        let place = current.rotations.binary_search(&rotation);
        current.rotations.remove(place.expect("the rotation that is unassigned was assigned"));
        current.revision = current.revision.wrapping_add(1);
    }

    /// Creates the state from a decoded snapshot.
    pub(super) fn restored(registered: Option<RegisteredAirplane>) -> Self {
        Self { registered, periods: Children::default() }
    }
}
