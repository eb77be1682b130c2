//! The minimum ground times, rotations and maintenance periods of airplanes over time.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Event, MinimumGroundTime, PeriodId, Registration, RotationId};
use rotabase_values::error::Result;
use smallvec::SmallVec;

use super::super::assignment::AssignedRotation;
use super::super::history::Subject;
use super::super::key::{Key, REGISTRATION_BYTES};
use super::super::maintenance::Period;
use super::super::row::Fields;
use super::super::rows::Range;
use super::histories::{Histories, HistoryEvent};
use super::limits::{Limits, map_entry_bytes};
use super::timeline::{Probe, Timeline};
use crate::memory::Reservation;

/// The memory of one entry of [`AirplaneHistory::assignments`] and the matching entry of `assigned`, in bytes.
const ASSIGNMENT_BYTES: usize =
    map_entry_bytes::<RotationId, Timeline<bool>>() + map_entry_bytes::<RotationId, ()>();

const PERIOD_BYTES: usize = map_entry_bytes::<PeriodId, Timeline<Option<Period>>>();

/// The memory of an airplane, including the first node of both of its trees.
const AIRPLANE_BYTES: usize = map_entry_bytes::<Registration, AirplaneHistory>() + 1024;

/// Airplanes with their minimum ground times, ordered by registration.
pub(super) type Assigned = SmallVec<[(Registration, MinimumGroundTime); 1]>;

/// The timelines of one airplane's minimum ground time, rotation assignments and periods.
#[derive(Debug, Default)]
pub(super) struct AirplaneHistory {
    pub(super) minimum: Timeline<MinimumGroundTime>,
    /// For each rotation, whether the airplane is assigned to it.
    pub(super) assignments: BTreeMap<RotationId, Timeline<bool>>,
    pub(super) periods: BTreeMap<PeriodId, Timeline<Option<Period>>>,
    /// The rotations that are assigned after the events applied so far.
    assigned: BTreeSet<RotationId>,
}

impl AirplaneHistory {
    /// The rotations that the airplane is assigned to at a point.
    pub(super) fn rotations(&self, mut probe: Probe) -> impl Iterator<Item = RotationId> {
        let assigned = self.assignments.iter().filter(move |(_, it)| probe.read(Some(it)));
        assigned.map(|(rotation, _)| *rotation)
    }

    /// The maintenance periods at a point.
    pub(super) fn periods(&self, mut probe: Probe) -> impl Iterator<Item = Period> {
        self.periods.values().filter_map(move |period| probe.read(Some(period)))
    }

    fn apply(
        &mut self,
        registration: Registration,
        it: &HistoryEvent,
        memory: &mut Reservation,
    ) -> Result<()> {
        let unassigned = match it.event {
            Event::MaintenancePeriodAdded(ref period)
            | Event::MaintenancePeriodChanged(ref period) => {
                if !self.periods.contains_key(&period.id) {
                    memory.grow(PERIOD_BYTES)?;
                }
                let timeline = self.periods.entry(period.id).or_default();
                return timeline.set(it.moment, Some(Period::of(registration, period)), memory);
            }
            Event::MaintenancePeriodRemoved { id } => {
                return self.periods.entry(id).or_default().set(it.moment, None, memory);
            }
            Event::AirplaneRegistered { minimum_ground_time, .. }
            | Event::AirplaneChanged { minimum_ground_time, .. } => {
                return self.minimum.set(it.moment, minimum_ground_time, memory);
            }
            Event::RotationAssigned { rotation, .. } => {
                if !self.assignments.contains_key(&rotation) {
                    memory.grow(ASSIGNMENT_BYTES)?;
                }
                self.assigned.insert(rotation);
                return self.assignments.entry(rotation).or_default().set(it.moment, true, memory);
            }
            Event::RotationUnassigned { rotation } => {
                self.assigned.take(&rotation).into_iter().collect()
            }
            Event::AirplaneRemoved => std::mem::take(&mut self.assigned),
            _ => return Ok(()),
        };
        unassigned.into_iter().try_for_each(|rotation| {
            self.assignments.entry(rotation).or_default().set(it.moment, false, memory)
        })
    }
}

/// The histories of the airplanes that were loaded.
#[derive(Debug)]
pub(super) struct Fleet {
    airplanes: BTreeMap<Registration, AirplaneHistory>,
    /// For each loaded rotation, the airplanes that were ever assigned to it, ordered by registration.
    candidates: BTreeMap<RotationId, SmallVec<[Registration; 1]>>,
    memory: Reservation,
}

impl Fleet {
    pub(super) fn new(limits: &Limits) -> Self {
        let memory = limits.reservation();
        Self { airplanes: BTreeMap::new(), candidates: BTreeMap::new(), memory }
    }

    /// Loads the airplanes that were ever assigned to one of the rotations.
    pub(super) fn load_rotations(
        &mut self,
        histories: &Histories,
        rotations: impl Iterator<Item = RotationId>,
    ) -> Result<()> {
        let mut airplanes = BTreeSet::new();
        for rotation in rotations {
            if self.candidates.contains_key(&rotation) {
                continue;
            }
            self.memory.grow(map_entry_bytes::<RotationId, SmallVec<[Registration; 1]>>())?;
            let candidates = self.candidates.entry(rotation).or_default();
            let decode = |key: &[u8], _: &[u8]| Fields(&key[17..]).code(REGISTRATION_BYTES);
            histories.scan(Range::prefix(Key::past_assignments(rotation)), decode, |airplane| {
                candidates.push(airplane);
                airplanes.insert(airplane);
                self.memory.grow(size_of::<Registration>())
            })?;
        }
        self.load_airplanes(histories, airplanes.into_iter())
    }

    /// Loads the airplanes that are not loaded yet.
    pub(super) fn load_airplanes(
        &mut self,
        histories: &Histories,
        registrations: impl Iterator<Item = Registration>,
    ) -> Result<()> {
        let mut changed = Vec::new();
        for registration in registrations {
            if self.airplanes.contains_key(&registration) {
                continue;
            }
            self.memory.grow(AIRPLANE_BYTES)?;
            let airplane = self.airplanes.entry(registration).or_default();
            if !histories.is_current(Subject::Airplane(registration))? {
                changed.push(Subject::Airplane(registration));
            } else if let Some(row) = histories.snapshot.airplane(registration)? {
                airplane.minimum = Timeline::constant(row.minimum_ground_time);
                for period in Period::read_all(&histories.snapshot, registration)? {
                    self.memory.grow(PERIOD_BYTES)?;
                    airplane.periods.insert(period.id, Timeline::constant(Some(period)));
                }
                let assigned = Range::prefix(Key::assignments_of(registration));
                histories.scan(assigned, AssignedRotation::decode, |assigned| {
                    airplane.assignments.insert(assigned.rotation, Timeline::constant(true));
                    self.memory.grow(ASSIGNMENT_BYTES)
                })?;
            }
        }
        histories.events(changed.into_iter(), &mut |subject, event| {
            let Subject::Airplane(registration) = subject else { return Ok(()) };
            self.airplanes.entry(registration).or_default().apply(
                registration,
                &event,
                &mut self.memory,
            )
        })
    }

    /// The history of a loaded airplane.
    pub(super) fn airplane(&self, registration: Registration) -> &AirplaneHistory {
        &self.airplanes[&registration]
    }

    /// The airplanes that were ever assigned to a loaded rotation.
    pub(super) fn candidates(&self, rotation: RotationId) -> &[Registration] {
        &self.candidates[&rotation]
    }

    /// The airplanes that are assigned to a loaded rotation at a point.
    pub(super) fn assigned(&self, rotation: RotationId, probe: &mut Probe) -> Assigned {
        let assigned = self.candidates(rotation).iter().filter_map(|registration| {
            let airplane = self.airplane(*registration);
            let is_assigned = probe.read(airplane.assignments.get(&rotation));
            is_assigned.then(|| (*registration, probe.read(Some(&airplane.minimum))))
        });
        assigned.collect()
    }
}
