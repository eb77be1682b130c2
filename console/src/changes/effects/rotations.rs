//! Compares the rotations that a transaction affects, and their aircraft.

use std::collections::BTreeMap;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::WrittenRows;
use serde::Serialize;

use super::counts::RotationCounts;
use super::select::{SIDES, by_keys, distinct, on_both_sides};
use crate::changes::difference::is_generated;
use crate::error::SqlResult;
use crate::format::{Digest, blank_if_none};

/// Selects the rotations of the airplanes in `$1`.
pub(super) const OF_AIRPLANES: &str =
    "SELECT rotation_id FROM airplane_rotations WHERE registration = ANY ($1::text[])";

const ROTATIONS: &str = "SELECT id, name, legs FROM rotations WHERE id = ANY ($1::uuid[])";

const AIRCRAFT: &str = "SELECT flown.rotation_id, registration, aircraft_type
    FROM airplane_rotations flown JOIN airplanes USING (registration)
    WHERE flown.rotation_id = ANY ($1::uuid[]) ORDER BY registration";

/// An aircraft that flies a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Aircraft {
    pub(super) registration: String,
    #[serde(serialize_with = "blank_if_none")]
    pub(super) aircraft_type: Option<String>,
}

/// A rotation in one state.
#[derive(Debug)]
struct Rotation {
    name: Option<String>,
    legs: u64,
    aircraft: Vec<Aircraft>,
}

/// The numbers of a rotation's legs for each kind of change.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct RotationChanges {
    pub(super) cancelled: usize,
    pub(super) unassigned: usize,
    /// The legs that move from one aircraft to another.
    pub(super) reassigned: usize,
    /// The other legs that leave the rotation.
    pub(super) moved: usize,
    pub(super) added: usize,
}

/// A changed rotation, with the name and the aircraft that it had before.
#[derive(Serialize)]
struct ChangedRotation {
    #[serde(serialize_with = "blank_if_none")]
    name: Option<String>,
    aircraft: Vec<Aircraft>,
    legs: RotationChanges,
}

/// The number of changed rotations that planners have built, and the first of them by name.
#[derive(Serialize)]
pub(super) struct HandBuilt {
    count: usize,
    items: Vec<ChangedRotation>,
}

/// Both states of the written rotations and of the written airplanes' rotations.
#[derive(Default)]
pub(super) struct Rotations {
    pub(super) ids: Vec<String>,
    states: [BTreeMap<String, Rotation>; 2],
}

impl Rotations {
    pub(super) async fn read(session: &mut Session, written: &WrittenRows) -> SqlResult<Self> {
        let airplanes: Vec<String> = written.airplanes.iter().cloned().collect();
        let mut ids = on_both_sides(session, OF_AIRPLANES, &airplanes).await?;
        ids.extend(written.rotations.iter().map(ToString::to_string));
        let ids = distinct(ids);
        let mut states = [BTreeMap::new(), BTreeMap::new()];
        for (side, state) in SIDES.into_iter().zip(&mut states) {
            for (id, name, legs) in
                by_keys::<(String, _, _)>(session, side, ROTATIONS, &ids).await?
            {
                let aircraft = Vec::new();
                state.insert(id, Rotation { name, legs, aircraft });
            }
            for (id, registration, aircraft_type) in
                by_keys::<(String, _, _)>(session, side, AIRCRAFT, &ids).await?
            {
                if let Some(rotation) = state.get_mut(&id) {
                    rotation.aircraft.push(Aircraft { registration, aircraft_type });
                }
            }
        }
        Ok(Self { ids, states })
    }

    /// Returns the aircraft of a rotation. `side` is an index into [`SIDES`].
    pub(super) fn aircraft(&self, side: usize, id: &str) -> &[Aircraft] {
        self.states[side].get(id).map_or(&[], |rotation| &rotation.aircraft)
    }

    /// Returns the rotations whose aircraft, or the types of those, differ between the two states.
    pub(super) fn with_other_aircraft(&self) -> Vec<String> {
        let differs = |id: &&String| self.aircraft(0, id) != self.aircraft(1, id);
        self.ids.iter().filter(differs).cloned().collect()
    }

    /// Returns the registrations that fly any of the rotations in either state.
    pub(super) fn registrations(&self) -> Vec<String> {
        let aircraft = self.states.iter().flat_map(BTreeMap::values).flat_map(|it| &it.aircraft);
        distinct(aircraft.map(|it| it.registration.clone()).collect())
    }

    /// Returns a digest of the aircraft that fly the rotations before the change.
    pub(super) fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for (id, rotation) in &self.states[0] {
            digest.add(&(id, &rotation.aircraft));
        }
        digest
    }

    /// Returns those of the `changed` rotations that had legs before the change, and no generated name.
    pub(super) fn hand_built(
        &self,
        changed: &BTreeMap<String, RotationChanges>,
        listed_max: usize,
    ) -> HandBuilt {
        let before = changed.iter().filter_map(|(id, legs)| Some((self.states[0].get(id)?, *legs)));
        let hand_built =
            before.filter(|(it, _)| it.legs > 0 && !it.name.as_deref().is_some_and(is_generated));
        let mut items: Vec<_> = hand_built
            .map(|(it, legs)| ChangedRotation {
                name: it.name.clone(),
                aircraft: it.aircraft.clone(),
                legs,
            })
            .collect();

        let count = items.len();
        items.sort_by(|one, other| one.name.cmp(&other.name));
        items.truncate(listed_max);
        HandBuilt { count, items }
    }

    /// Counts the added rotations that have legs but no aircraft.
    pub(super) fn added_without_aircraft(&self) -> usize {
        let added = self.states[1].iter().filter(|(id, _)| !self.states[0].contains_key(*id));
        added.filter(|(_, it)| it.aircraft.is_empty() && it.legs > 0).count()
    }

    /// Counts the changed rotations.
    pub(super) fn counts(&self) -> RotationCounts {
        let mut counts = RotationCounts::default();
        for id in &self.ids {
            let (before, after) = (self.states[0].get(id), self.states[1].get(id));
            let aircraft = self.aircraft(1, id);
            let is_reassigned = after.is_some() && !is_same_fleet(self.aircraft(0, id), aircraft);
            let is_renamed = before.zip(after).is_some_and(|(old, new)| old.name != new.name);
            counts.added += usize::from(before.is_none() && after.is_some());
            counts.deleted += usize::from(before.is_some() && after.is_none());
            counts.renamed += usize::from(is_renamed);
            counts.assigned += usize::from(is_reassigned && !aircraft.is_empty());
            counts.unassigned += usize::from(is_reassigned && aircraft.is_empty());
        }
        counts
    }
}

/// Returns whether two sorted lists have the same registrations.
pub(super) fn is_same_fleet(one: &[Aircraft], other: &[Aircraft]) -> bool {
    one.iter().map(|it| &it.registration).eq(other.iter().map(|it| &it.registration))
}
