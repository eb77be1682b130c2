//! The minimum ground times of airports over time.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, Event, MinimumGroundTime};
use rotabase_values::error::Result;

use super::super::history::Subject;
use super::histories::Histories;
use super::limits::{Limits, map_entry_bytes};
use super::timeline::{Probe, Timeline};
use crate::memory::Reservation;

/// The timelines of the airports that were loaded. An unregistered airport has a minimum of zero.
#[derive(Debug)]
pub(super) struct Airports {
    minimums: BTreeMap<AirportCode, Timeline<MinimumGroundTime>>,
    memory: Reservation,
}

impl Airports {
    pub(super) fn new(limits: &Limits) -> Self {
        Self { minimums: BTreeMap::new(), memory: limits.reservation() }
    }

    /// Loads the airports that are not loaded yet.
    pub(super) fn load(
        &mut self,
        histories: &Histories,
        codes: impl Iterator<Item = AirportCode>,
    ) -> Result<()> {
        let mut changed = Vec::new();
        for code in codes {
            if self.minimums.contains_key(&code) {
                continue;
            }
            self.memory.grow(map_entry_bytes::<AirportCode, Timeline<MinimumGroundTime>>())?;
            let timeline = if histories.is_current(Subject::Airport(code))? {
                let row = histories.snapshot.airport(code)?;
                Timeline::constant(row.map(|row| row.minimum_ground_time).unwrap_or_default())
            } else {
                changed.push(Subject::Airport(code));
                Timeline::default()
            };
            self.minimums.insert(code, timeline);
        }
        histories.events(changed.into_iter(), &mut |subject, it| {
            let Subject::Airport(code) = subject else { return Ok(()) };
            let minimum = match it.event {
                Event::AirportRegistered { minimum_ground_time }
                | Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
                    minimum_ground_time
                }
                Event::AirportRemoved => MinimumGroundTime::default(),
                _ => return Ok(()),
            };
            self.minimums.entry(code).or_default().set(it.moment, minimum, &mut self.memory)
        })
    }

    /// The minimum ground time of a loaded airport.
    pub(super) fn minimum(&self, code: AirportCode, probe: &mut Probe) -> MinimumGroundTime {
        debug_assert!(self.minimums.contains_key(&code), "airport {code} is loaded");
        probe.read(self.minimums.get(&code))
    }
}
