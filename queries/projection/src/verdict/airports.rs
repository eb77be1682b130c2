//! The minimum ground times and ground time rules of airports over time.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AircraftType, AirportCode, Event, MinimumGroundTime};
use rotabase_values::error::Result;

use super::histories::{Histories, HistoryEvent};
use super::limits::{Limits, map_entry_bytes};
use super::timeline::{Probe, Timeline};
use crate::history::Subject;
use crate::layout::row::RotationLeg;
use crate::resources::memory::Reservation;
use crate::rules::short_turn::AirportMinimum;

/// The timelines of one airport. An unregistered airport has a minimum of zero.
#[derive(Debug, Default)]
struct AirportHistory {
    minimum: Timeline<MinimumGroundTime>,
    rules: BTreeMap<AircraftType, Timeline<Option<MinimumGroundTime>>>,
}

const RULE_BYTES: usize = map_entry_bytes::<AircraftType, Timeline<Option<MinimumGroundTime>>>();

impl AirportHistory {
    fn apply(&mut self, it: &HistoryEvent, memory: &mut Reservation) -> Result<()> {
        let (aircraft_type, minimum) = match &it.event {
            Event::AirportRegistered { minimum_ground_time }
            | Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
                return self.minimum.set(it.moment, *minimum_ground_time, memory);
            }
            Event::AirportRemoved => {
                return self.minimum.set(it.moment, MinimumGroundTime::default(), memory);
            }
            Event::GroundTimeRuleAdded(rule) | Event::GroundTimeRuleChanged(rule) => {
                (rule.aircraft_type, Some(rule.minimum_ground_time))
            }
            Event::GroundTimeRuleRemoved { aircraft_type } => (*aircraft_type, None),
            _ => return Ok(()),
        };
        if !self.rules.contains_key(&aircraft_type) {
            memory.grow(RULE_BYTES)?;
        }
        self.rules.entry(aircraft_type).or_default().set(it.moment, minimum, memory)
    }
}

/// The timelines of the airports that were loaded.
#[derive(Debug)]
pub(super) struct Airports {
    histories: BTreeMap<AirportCode, AirportHistory>,
    memory: Reservation,
}

impl Airports {
    pub(super) fn new(limits: &Limits) -> Self {
        Self { histories: BTreeMap::new(), memory: limits.reservation() }
    }

    /// Loads the airports that are not loaded yet.
    pub(super) fn load(
        &mut self,
        histories: &Histories,
        codes: impl Iterator<Item = AirportCode>,
    ) -> Result<()> {
        let mut changed = Vec::new();
        for code in codes {
            if self.histories.contains_key(&code) {
                continue;
            }
            self.memory.grow(map_entry_bytes::<AirportCode, AirportHistory>())?;
            let airport = self.histories.entry(code).or_default();
            if histories.is_current(Subject::Airport(code))? {
                let now = histories.snapshot.airport_minimums(code)?;
                self.memory.grow(now.rules.len() * RULE_BYTES)?;
                airport.minimum = Timeline::constant(now.own);
                airport
                    .rules
                    .extend(now.rules.iter().map(|(ty, it)| (*ty, Timeline::constant(Some(*it)))));
            } else {
                changed.push(Subject::Airport(code));
            }
        }
        histories.events(changed.into_iter(), &mut |subject, it| {
            let Subject::Airport(code) = subject else { return Ok(()) };
            self.histories.entry(code).or_default().apply(&it, &mut self.memory)
        })
    }

    /// The minimum ground time after a leg, whose arrival airport must be loaded.
    pub(super) fn minimum(&self, leg: &RotationLeg, probe: &mut Probe) -> AirportMinimum {
        let airport = &self.histories[&leg.arrival_airport];
        match leg.aircraft_type.and_then(|ty| probe.read(airport.rules.get(&ty))) {
            Some(rule) => AirportMinimum::Rule(rule),
            None => AirportMinimum::Airport(probe.read(Some(&airport.minimum))),
        }
    }

    /// Whether a loaded airport's minimum or one of its rules differs between two points.
    pub(super) fn differs(&self, code: AirportCode, mut one: Probe, mut other: Probe) -> bool {
        let AirportHistory { minimum, rules } = &self.histories[&code];
        one.read(Some(minimum)) != other.read(Some(minimum))
            || rules.values().any(|rule| one.read(Some(rule)) != other.read(Some(rule)))
    }
}
