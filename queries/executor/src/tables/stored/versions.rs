//! Looks up the column values that are not stored in a row itself.

use rotabase_engine::schedule::{AggregateId, Registration, RotationId, UtcTime};
use rotabase_projection::assignment::{assignments_of, at_instant};
use rotabase_projection::rows;
use rotabase_projection::snapshot::{CachedRows, Snapshot};
use rotabase_values::Datum;
use rustc_hash::FxHashMap;

/// The maximum number of aggregate versions that a scan caches. The cache helps because rows of one aggregate are often
/// adjacent or recur.
const VERSIONS_REMEMBERED_MAX: usize = 4096;

/// Looks up and caches column values that are not stored in the row itself, such as aggregate versions and an
/// airplane's current rotation.
#[derive(Debug)]
pub(in crate::tables) struct Versions {
    pub(in crate::tables) snapshot: Snapshot,
    // The time that determines an airplane's current rotation: the statement's start, or the timestamp of a time-travel
    // snapshot.
    pub(super) instant: UtcTime,
    // Whether a result so far could differ at another instant.
    pub(super) depends_on_time: bool,
    known: FxHashMap<AggregateId, i64>,
    // The most recent airplane-to-rotation and rotation-to-airplane lookups.
    last_rotation: Option<(Registration, Option<RotationId>)>,
    last_airplane: Option<(RotationId, Option<Registration>)>,
}

impl Versions {
    pub(in crate::tables) fn new(snapshot: Snapshot) -> Self {
        let newest = UtcTime(snapshot.newest().microseconds());
        Self::at(snapshot, newest)
    }

    /// Creates the lookups for a statement that began at `instant`. A time-travel snapshot uses its own timestamp
    /// instead.
    pub(in crate::tables) fn at(snapshot: Snapshot, instant: UtcTime) -> Self {
        let instant = snapshot.travel_time().map_or(instant, |as_of| UtcTime(as_of.microseconds()));
        let known = FxHashMap::default();
        Self {
            snapshot,
            instant,
            depends_on_time: false,
            known,
            last_rotation: None,
            last_airplane: None,
        }
    }

    /// Returns the rotation that an airplane currently flies, or else its next one, or else its last one.
    pub(in crate::tables) fn rotation_of(
        &mut self,
        registration: Registration,
    ) -> rows::Result<Option<RotationId>> {
        if let Some((_, rotation)) = self.last_rotation.filter(|known| known.0 == registration) {
            return Ok(rotation);
        }
        let assignments = assignments_of(&CachedRows(&self.snapshot), registration)?;
        self.depends_on_time |= assignments.len() > 1;
        let rotation = at_instant(&assignments, self.instant);
        self.last_rotation = Some((registration, rotation));
        Ok(rotation)
    }

    /// Returns the name of a rotation, or null if it has no name or does not exist.
    pub(in crate::tables) fn name_of(&self, rotation: RotationId) -> rows::Result<Datum> {
        let name = self.snapshot.rotation(rotation)?.and_then(|row| row.name);
        Ok(name.map_or(Datum::Null, Datum::text))
    }

    /// Returns the lowest registration among the airplanes assigned to a rotation, or null if there is none.
    pub(in crate::tables) fn airplane_of(&mut self, rotation: RotationId) -> rows::Result<Datum> {
        let registration = match self.last_airplane.filter(|known| known.0 == rotation) {
            Some((_, registration)) => registration,
            None => self.snapshot.first_airplane_of(rotation)?,
        };
        self.last_airplane = Some((rotation, registration));
        Ok(registration.map_or(Datum::Null, |it| Datum::text(it.as_str())))
    }

    pub(in crate::tables) fn of(&mut self, aggregate: AggregateId) -> rows::Result<Datum> {
        if let Some(version) = self.known.get(&aggregate) {
            return Ok(Datum::Int8(*version));
        }
        let version = self.snapshot.version(&aggregate)?.to_i64();
        if self.known.len() >= VERSIONS_REMEMBERED_MAX {
            self.known.clear();
        }
        self.known.insert(aggregate, version);
        Ok(Datum::Int8(version))
    }
}
