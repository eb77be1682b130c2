//! The fold: applies events to the projection rows. It is deterministic and accesses rows only through a trait, so the
//! same events produce the same rows on every node.
//!
//! # Event order
//!
//! The events of one aggregate arrive in order. Events of different aggregates may be in different shards and arrive in
//! any order, even if one statement emitted them. The fold therefore assumes nothing about other aggregates: an
//! airplane may be assigned a rotation that does not exist yet, and a leg may appear to have two owners or none. The
//! rows depend only on the set of applied events, not on their interleaving. `tests.rs` checks this property.
//!
//! A log with repeated versions can also add a row twice, or change a deleted one. The fold must not fail on such an
//! event, because every node would stop.
//!
//! # Cost
//!
//! An event needs one or two lookups for the row that it changes. A leg in a rotation is checked only against its
//! neighbours. A changed minimum ground time of an airport costs at most about one scan of the legs in rotations. A
//! designator is checked against a stored count of its legs.

mod airplanes;
mod assignment_cache;
mod bulk;
pub(super) mod caches;
mod children;
mod designators;
mod legs;
mod minimums;
mod order;
mod pairs;
mod restore;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::hash_map::Entry;

use assignment_cache::AssignmentCache;
use children::MaintenanceDue;
use order::LegOrderCache;
pub(crate) use restore::claims_of;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, AirportCode, Event, Filing, FlightId, MinimumGroundTime, Registration, RotationId,
};
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use steps::PendingRecomputation;

use crate::layout::count::{COUNTS, Count};
use crate::layout::key::Key;
use crate::layout::row::{AirportRow, LegOwner, RotationLeg, RotationRow, corrupted};
use crate::layout::rows::{Result, WriteRows};
use crate::lookup::flights::filed_id_keys;
use crate::lookup::scenarios;
use crate::rules::children::AirportMinimums;
use crate::rules::short_turn::AirportMinimum;

/// The maximum number of rotations in the fold's caches of rotation rows, airplanes and lookup counts.
/// [`LegOrderCache`] has its own limits.
const CACHED_ROTATIONS_MAX: Threshold = Threshold::new(1 << 16, 1);

/// The longest name of a cached rotation row, in bytes. It bounds the memory of that cache.
const CACHED_NAME_BYTES_MAX: usize = 256;

/// The number of index rows read at a time while the rows that they refer to are updated.
const CHUNK_ROWS_MAX: Threshold = Threshold::new(1024, 1);

/// The airplanes assigned to a rotation, each with its minimum ground time.
type Airplanes = SmallVec<(Registration, MinimumGroundTime), 1>;

/// A cache of the airplanes assigned to each rotation.
#[derive(Debug, Default)]
struct AirplaneCache {
    by_rotation: FxHashMap<RotationId, Airplanes>,
    // Whether the cache is complete, so that a missing rotation has no airplanes.
    are_all: bool,
    // Whether loading the complete table has been attempted.
    were_asked: bool,
}

/// Applies events to `rows`. Its other fields are caches, and deferred work that [`Fold::settle`] writes.
#[derive(Debug)]
pub(crate) struct Fold<R> {
    /// The rows that the fold reads and writes.
    pub(crate) rows: R,
    // Changes to the row counts that are not written yet.
    counts: [i64; COUNTS],
    // A cache of the airports' minimum ground times. The 26^3 possible codes bound its size.
    airports: FxHashMap<AirportCode, AirportMinimums>,
    airplanes: AirplaneCache,
    rotations: FxHashMap<RotationId, RotationRow>,
    orders: LegOrderCache,
    assignments: AssignmentCache,
    remembers_orders: bool,
    // The number of neighbour lookups in each rotation whose legs are not cached.
    lookups: FxHashMap<RotationId, usize>,
    // The number of departures looked up for changed minimum ground times since the last scan of all rotations.
    departure_lookups: usize,
    // The airplanes and rotations whose derived rows must be recomputed.
    due: PendingRecomputation,
    maintenance: MaintenanceDue,
    value: Vec<u8>,
}

impl<R: WriteRows> Fold<R> {
    /// Creates a fold that continues from the state in `rows`.
    pub(crate) fn new(rows: R) -> Self {
        Self {
            rows,
            counts: [0; COUNTS],
            airports: FxHashMap::default(),
            airplanes: AirplaneCache::default(),
            rotations: FxHashMap::default(),
            orders: LegOrderCache::default(),
            assignments: AssignmentCache::default(),
            remembers_orders: false,
            lookups: FxHashMap::default(),
            departure_lookups: 0,
            due: PendingRecomputation::default(),
            maintenance: MaintenanceDue::default(),
            value: Vec::new(),
        }
    }

    /// Creates a long-lived fold. It caches whole rotations, so that it finds the neighbours of a leg without reading
    /// the store.
    pub(crate) fn remembering(rows: R) -> Self {
        Self { remembers_orders: true, ..Self::new(rows) }
    }

    /// Applies one event of `aggregate`.
    pub(crate) fn apply(
        &mut self,
        aggregate: &AggregateId,
        timestamp: Timestamp,
        event: &Event,
    ) -> Result<()> {
        self.counts[Count::Events.place()] += 1;

        match event {
            Event::AirportRegistered { minimum_ground_time } => {
                let code = airport(aggregate)?;
                self.set_airport(code, Some(AirportRow::registered(code, *minimum_ground_time)))
            }
            Event::AirportMinimumGroundTimeChanged { .. }
            | Event::AirportTimeZoneChanged { .. } => {
                self.change_airport(airport(aggregate)?, event)
            }
            Event::AirportRemoved => self.set_airport(airport(aggregate)?, None),

            Event::AirplaneRegistered { aircraft_type, minimum_ground_time } => {
                self.register_airplane(airplane(aggregate)?, *aircraft_type, *minimum_ground_time)
            }
            Event::AirplaneChanged { .. } => {
                self.change_airplane(airplane(aggregate)?, |row| row.change(event))
            }
            Event::RotationAssigned { rotation, beside: _ } => {
                let registration = airplane(aggregate)?;
                self.change_airplane(registration, |row| row.change(event))?;
                self.assign_rotation(registration, *rotation)
            }
            Event::RotationUnassigned { rotation } => {
                let registration = airplane(aggregate)?;
                self.change_airplane(registration, |row| row.change(event))?;
                self.unassign_rotation(registration, *rotation)
            }
            Event::AirplaneRemoved => self.remove_airplane(airplane(aggregate)?),

            Event::RotationCreated { name } if self.rotation(rotation(aggregate)?)?.is_none() => {
                self.create_rotation(rotation(aggregate)?, name.clone());
                Ok(())
            }
            Event::RotationCreated { name } | Event::RotationRenamed { name } => self
                .change_rotation(rotation(aggregate)?, |row| {
                    row.name.clone_from(name);
                    row.revision = row.revision.wrapping_add(1);
                }),
            Event::RotationRemoved => self.remove_rotation(rotation(aggregate)?),
            Event::LegAdded(leg) => {
                self.claim(LegOwner::Rotation(rotation(aggregate)?), timestamp, leg)
            }
            Event::LegRescheduled(leg) | Event::LegRedesignated(leg) => {
                self.amend(LegOwner::Rotation(rotation(aggregate)?), leg)
            }
            Event::LegRemoved { id } => self.release(LegOwner::Rotation(rotation(aggregate)?), *id),

            Event::OpenLegScheduled(leg) => {
                self.claim(LegOwner::Flight(flight(aggregate)?), timestamp, leg)
            }
            Event::OpenLegRescheduled(leg) | Event::OpenLegRedesignated(leg) => {
                self.amend(LegOwner::Flight(flight(aggregate)?), leg)
            }
            Event::OpenLegRemoved { id } => self.release(LegOwner::Flight(flight(aggregate)?), *id),
            Event::FlightFiled(filing) => self.set_filing(flight(aggregate)?, filing),

            Event::Revised { revision } => self.revise(aggregate, event, *revision),
            _ if event.is_of_scenario() => {
                scenarios::apply(&mut self.rows, aggregate, timestamp, event)
            }
            _ => event
                .child_key()
                .map_or(Ok(()), |key| self.set_child(*aggregate, key, event.child().as_ref())),
        }
    }

    /// Replaces a flight's filing. An empty filing deletes the row.
    pub(crate) fn set_filing(&mut self, flight: FlightId, filing: &Filing) -> Result<()> {
        let key = Key::filing(flight);
        let old = self.rows.get(&key, |value| filed_id_keys(&key, value))?.unwrap_or_default();
        let new = filed_id_keys(&key, filing.stored())?;
        old.difference(&new).for_each(|id| self.rows.delete(id.clone()));
        new.difference(&old).for_each(|id| self.rows.put(id.clone(), &[]));

        if filing.is_empty() {
            self.rows.delete(key);
        } else {
            self.rows.put(key, filing.stored());
        }
        Ok(())
    }

    /// Writes the deferred changes: violations between rotations, maintenance violations and row counts. Must be called
    /// before the rows become visible.
    pub(crate) fn settle(&mut self) -> Result<()> {
        self.settle_airplanes()?;
        self.settle_maintenance()?;
        Count::ALL.iter().try_for_each(|count| self.write_count(*count))
    }

    /// Adds the deferred change of a row count to the stored count.
    fn write_count(&mut self, count: Count) -> Result<()> {
        let change = std::mem::take(&mut self.counts[count.place()]);
        if change == 0 {
            return Ok(());
        }
        let rows = count.read(&self.rows)?.checked_add_signed(change);
        match rows.ok_or_else(|| corrupted("a row count is negative"))? {
            // Store zero as an absent row, so that the stored bytes do not depend on how events were batched.
            0 => self.rows.delete(count.key()),
            rows => self.rows.put(count.key(), &rows.to_be_bytes()),
        }
        Ok(())
    }

    fn count(&mut self, count: Count, change: i64) {
        self.counts[count.place()] += change;
    }

    /// Applies a `Revised` event, which sets the revision of an airport, airplane or rotation.
    fn revise(&mut self, aggregate: &AggregateId, event: &Event, revision: i64) -> Result<()> {
        match aggregate {
            AggregateId::Airport(code) => self.change_airport(*code, event),
            AggregateId::Airplane(registration) => {
                self.change_airplane(*registration, |row| row.change(event))
            }
            AggregateId::Rotation(id) => self.change_rotation(*id, |row| row.revision = revision),
            AggregateId::Flight(_) | AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_) => {
                Err(mismatch(aggregate))
            }
        }
    }

    fn change_airport(&mut self, code: AirportCode, event: &Event) -> Result<()> {
        let Some(mut row) = self.airport_row(code)? else { return Ok(()) };
        row.change(event);
        self.set_airport(code, Some(row))
    }

    fn set_airport(&mut self, code: AirportCode, row: Option<AirportRow>) -> Result<()> {
        let existed = self.airport_row(code)?.is_some();
        let before = self.minimums(code)?.clone();
        self.rows.set(Key::airport(code), row.as_ref().map(AirportRow::encode).as_deref());
        self.count(Count::Airports, i64::from(row.is_some()) - i64::from(existed));
        self.minimums_changed(code, before)
    }

    /// Returns an airport's minimum ground times for all aircraft types.
    fn minimums(&mut self, code: AirportCode) -> Result<&AirportMinimums> {
        Ok(match self.airports.entry(code) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(AirportMinimums::read(&self.rows, code)?),
        })
    }

    /// Returns the minimum ground time that the arrival airport requires after a leg.
    fn minimum_after(&mut self, leg: &RotationLeg) -> Result<AirportMinimum> {
        Ok(self.minimums(leg.arrival_airport)?.after(leg.aircraft_type))
    }

    fn airport_row(&self, code: AirportCode) -> Result<Option<AirportRow>> {
        self.rows.row(&Key::airport(code), AirportRow::decode)
    }

    fn create_rotation(&mut self, id: RotationId, name: Option<String>) {
        if let Some(name) = &name {
            self.rows.put(Key::rotation_name(name, id), &[]);
        }
        self.put_rotation(RotationRow {
            id,
            name,
            revision: 1,
            legs: 0,
            first_departure: None,
            last_arrival: None,
        });
        self.count(Count::Rotations, 1);
    }

    fn change_rotation(
        &mut self,
        id: RotationId,
        change: impl FnOnce(&mut RotationRow),
    ) -> Result<()> {
        let Some(mut row) = self.rotation(id)? else { return Ok(()) };
        let before = row.name.clone();
        change(&mut row);
        if before != row.name {
            if let Some(before) = before {
                self.rows.delete(Key::rotation_name(&before, id));
            }
            if let Some(name) = &row.name {
                self.rows.put(Key::rotation_name(name, id), &[]);
            }
        }
        self.put_rotation(row);
        Ok(())
    }

    fn remove_rotation(&mut self, id: RotationId) -> Result<()> {
        let Some(row) = self.rotation(id)? else { return Ok(()) };
        if let Some(name) = &row.name {
            self.rows.delete(Key::rotation_name(name, id));
        }
        self.rotations.remove(&id);
        self.rows.delete(Key::rotation(id));
        self.count(Count::Rotations, -1);
        Ok(())
    }

    fn rotation(&mut self, id: RotationId) -> Result<Option<RotationRow>> {
        if let Some(known) = self.rotations.get(&id) {
            return Ok(Some(known.clone()));
        }
        let key = Key::rotation(id);
        let row = self.rows.row(&key, RotationRow::decode)?;
        if let Some(row) = &row {
            self.remember_rotation(row.clone());
        }
        Ok(row)
    }

    fn put_rotation(&mut self, row: RotationRow) {
        self.rows.put(Key::rotation(row.id), &row.encode());
        self.remember_rotation(row);
    }

    /// Caches a rotation's row, because a change to one of its legs is usually followed by changes to others.
    fn remember_rotation(&mut self, row: RotationRow) {
        if row.name.as_ref().is_some_and(|name| name.len() > CACHED_NAME_BYTES_MAX) {
            self.rotations.remove(&row.id);
        } else if self.remembers_orders {
            if self.rotations.len() >= CACHED_ROTATIONS_MAX.get() {
                self.rotations.clear();
            }
            self.rotations.insert(row.id, row);
        }
    }

    /// Stores the latest version of an aggregate, given its encoded id.
    pub(crate) fn set_version(&mut self, aggregate: &[u8], version: u64) {
        self.rows.put(Key::version(aggregate), &version.to_be_bytes());
    }
}

fn mismatch(aggregate: &AggregateId) -> rotabase_engine::db::StoreError {
    corrupted(&format!("event type does not match aggregate {} {aggregate}", aggregate.type_name()))
}

fn airport(aggregate: &AggregateId) -> Result<AirportCode> {
    let AggregateId::Airport(code) = aggregate else { return Err(mismatch(aggregate)) };
    Ok(*code)
}

fn airplane(aggregate: &AggregateId) -> Result<Registration> {
    let AggregateId::Airplane(registration) = aggregate else { return Err(mismatch(aggregate)) };
    Ok(*registration)
}

fn rotation(aggregate: &AggregateId) -> Result<RotationId> {
    let AggregateId::Rotation(id) = aggregate else { return Err(mismatch(aggregate)) };
    Ok(*id)
}

fn flight(aggregate: &AggregateId) -> Result<FlightId> {
    let AggregateId::Flight(flight) = aggregate else { return Err(mismatch(aggregate)) };
    Ok(*flight)
}
