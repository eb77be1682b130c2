//! The airport aggregate: an airport's minimum ground time, time zone and ground time rules.

use super::domain::{Decision, revised};
use super::{AggregateId, Children, Event, MinimumGroundTime, Refusal, TimeZoneName};

/// The state of an airport aggregate, which is empty unless the airport is registered.
///
/// ```
/// # use rotabase_engine::domain::Domain;
/// # use rotabase_engine::schedule::{AggregateId, Command, MinimumGroundTime, Refusal, Schedule};
/// let frankfurt = AggregateId::Airport("FRA".parse().unwrap());
/// let mut state = Schedule::initial(&frankfurt);
/// let register = Command::RegisterAirport(MinimumGroundTime::new(0, 0, 2_700_000_000).unwrap());
/// for event in Schedule::decide(&frankfurt, &state, &register).unwrap() {
///     Schedule::evolve(&mut state, &event);
/// }
/// assert_eq!(Schedule::decide(&frankfurt, &state, &register), Err(Refusal::AlreadyExists(frankfurt)));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Airport {
    minimum_ground_time: Option<MinimumGroundTime>, // None: not registered.
    time_zone: Option<TimeZoneName>,
    revision: i64,
    pub(super) rules: Children,
}

/// Accessors and command handlers.
impl Airport {
    /// Returns the minimum ground time, or `None` if the airport is not registered.
    pub fn minimum_ground_time(&self) -> Option<MinimumGroundTime> {
        self.minimum_ground_time
    }

    /// Returns the airport's time zone, if known.
    pub fn time_zone(&self) -> Option<TimeZoneName> {
        self.time_zone
    }

    /// Returns the change counter for optimistic locking. It starts at 1 unless the INSERT specifies a value.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the ground time rules.
    pub fn rules(&self) -> &Children {
        &self.rules
    }

    pub(super) fn revise(&self, id: AggregateId, revision: i64) -> Result<Decision, Refusal> {
        match self.minimum_ground_time {
            None => Err(Refusal::Missing(id)),
            Some(_) => Ok(revised(self.revision, revision)),
        }
    }

    pub(super) fn register(
        &self,
        id: AggregateId,
        minimum_ground_time: MinimumGroundTime,
    ) -> Result<Decision, Refusal> {
        match self.minimum_ground_time {
            Some(_) => Err(Refusal::AlreadyExists(id)),
            None => Ok(Decision::from([Event::AirportRegistered { minimum_ground_time }])),
        }
    }

    pub(super) fn change(
        &self,
        id: AggregateId,
        minimum_ground_time: MinimumGroundTime,
    ) -> Result<Decision, Refusal> {
        match self.minimum_ground_time {
            None => Err(Refusal::Missing(id)),
            Some(current) if current == minimum_ground_time => Ok(Decision::new()),
            Some(_) => {
                Ok(Decision::from([Event::AirportMinimumGroundTimeChanged { minimum_ground_time }]))
            }
        }
    }

    pub(super) fn set_time_zone(
        &self,
        id: AggregateId,
        time_zone: Option<TimeZoneName>,
    ) -> Result<Decision, Refusal> {
        match self.minimum_ground_time {
            None => Err(Refusal::Missing(id)),
            Some(_) if self.time_zone == time_zone => Ok(Decision::new()),
            Some(_) => Ok(Decision::from([Event::AirportTimeZoneChanged { time_zone }])),
        }
    }

    pub(super) fn remove(&self, id: AggregateId) -> Result<Decision, Refusal> {
        self.minimum_ground_time.ok_or(Refusal::Missing(id))?;
        let mut events = self.rules.remove_all();
        events.push(Event::AirportRemoved);
        Ok(events)
    }
}

/// Event handlers.
impl Airport {
    pub(super) fn registered(&mut self, minimum_ground_time: MinimumGroundTime) {
        assert!(self.minimum_ground_time.is_none(), "an airport is registered once");
        *self =
            Self { minimum_ground_time: Some(minimum_ground_time), revision: 1, ..Self::default() };
    }

    pub(super) fn changed(&mut self, minimum_ground_time: MinimumGroundTime) {
        assert!(self.minimum_ground_time.is_some(), "only a registered airport changes");
        self.minimum_ground_time = Some(minimum_ground_time);
        self.revision = self.revision.wrapping_add(1);
    }

    pub(super) fn time_zone_changed(&mut self, time_zone: Option<TimeZoneName>) {
        assert!(self.minimum_ground_time.is_some(), "only a registered airport changes");
        self.time_zone = time_zone;
        self.revision = self.revision.wrapping_add(1);
    }

    pub(super) fn revised(&mut self, revision: i64) {
        assert!(self.minimum_ground_time.is_some(), "only a registered airport is revised");
        self.revision = revision;
    }

    pub(super) fn removed(&mut self) {
        assert!(self.minimum_ground_time.is_some(), "only a registered airport is removed");
        *self = Self::default();
    }
}
