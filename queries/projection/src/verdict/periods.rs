//! The legs of airplanes over time, which decide whether a maintenance violation exists at a point.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{LegId, RotationId, UtcTime};
use rotabase_values::error::Result;

use super::fleet::AirplaneHistory;
use super::histories::Histories;
use super::limits::{Limits, map_entry_bytes};
use super::timeline::{Probe, Timeline};
use crate::history::Subject;
use crate::layout::row::RotationLeg;
use crate::resources::memory::Reservation;
use crate::rules::maintenance::{AirplaneLegs, Period};

/// The versions of a leg in one rotation, with their earliest departure and latest arrival.
#[derive(Debug)]
struct LegVersions {
    versions: Timeline<Option<RotationLeg>>,
    times: (UtcTime, UtcTime),
}

/// Every leg that the loaded rotations ever had.
#[derive(Debug)]
pub(super) struct RotationLegs {
    legs: BTreeMap<RotationId, BTreeMap<LegId, LegVersions>>,
    memory: Reservation,
}

impl RotationLegs {
    pub(super) fn new(limits: &Limits) -> Self {
        Self { legs: BTreeMap::new(), memory: limits.reservation() }
    }

    /// Replays the histories of `rotations`.
    pub(super) fn load(
        &mut self,
        histories: &Histories,
        rotations: BTreeSet<RotationId>,
    ) -> Result<()> {
        histories.events(rotations.into_iter().map(Subject::Rotation), &mut |subject, it| {
            let (Subject::Rotation(rotation), Some(id)) = (subject, it.event.leg_id()) else {
                return Ok(());
            };
            let legs = self.legs.entry(rotation).or_default();
            if !legs.contains_key(&id) {
                self.memory.grow(map_entry_bytes::<LegId, LegVersions>())?;
            }
            let times = (UtcTime(i64::MAX), UtcTime(i64::MIN));
            let known =
                legs.entry(id).or_insert(LegVersions { versions: Timeline::default(), times });
            let leg = it.event.leg().map(|leg| RotationLeg::of(rotation, leg));
            if let Some(leg) = leg {
                known.times = (known.times.0.min(leg.departure), known.times.1.max(leg.arrival));
            }
            known.versions.set(it.moment, leg, &mut self.memory)
        })
    }

    /// Returns whether `leg` violates `period` at a point. The rotations that decide this must be loaded.
    pub(super) fn violates(
        &self,
        leg: &RotationLeg,
        (period, airplane): (&Period, &AirplaneHistory),
        probe: &mut Probe,
    ) -> bool {
        // Read only the legs that can take this leg's place, because each one that is read adds points to the search.
        let (from, to) = if leg.arrival <= period.starts() {
            (leg.departure, period.ends())
        } else if period.ends() <= leg.departure {
            (UtcTime(i64::MIN), leg.arrival)
        } else {
            return probe.read(airplane.assignments.get(&leg.rotation));
        };
        let mut legs = Vec::new();
        for (rotation, assigned) in &airplane.assignments {
            let all = self.legs.get(rotation).into_iter().flat_map(BTreeMap::values);
            for near in all.filter(|it| it.times.0 < to && from < it.times.1) {
                if probe.read(Some(assigned)) {
                    legs.extend(probe.read(Some(&near.versions)));
                }
            }
        }
        AirplaneLegs::new(legs).check(period).iter().any(|violation| violation.leg == leg.id)
    }
}
