//! Finds the legs that changed their aircraft in a committed change, including those that went with their rotation.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::RotationId;
use rotabase_queries::error::SqlError;
use rotabase_queries::tables::rotation_sizes_after;
use uuid::Uuid;

use super::difference::{Difference, assigned_rotations, text};
use super::effects::summary::Reassignments;
use crate::error::{Result, SqlResult};
use crate::sessions::{AuthenticatedRequest, array, parse_id};

const OWNERS: &str =
    "SELECT rotation_id, registration FROM airplane_rotations FOR SYSTEM_TIME AS OF $1
    WHERE rotation_id = ANY ($2::uuid[]) ORDER BY registration DESC";

/// Fails unless the role may read the sizes of rotations.
const MAY_READ_SIZES: &str = "SELECT id, legs FROM rotations LIMIT 0";

/// The most rotations that may change their aircraft in a change whose legs are counted. Each costs several lookups. The
/// description of a larger change still counts its rotations.
const ROTATIONS_MAX: usize = 1000;

/// The rows of a change that decide the aircraft of legs.
#[derive(Debug, Default)]
pub(super) struct Assignments {
    /// The number of written legs by their rotation before and after. `None` is an absent leg, and an open one has an
    /// empty id.
    legs: BTreeMap<[Option<String>; 2], u64>,
    /// The airplane that each rotation has left, or `None` if it has only gained one.
    former: BTreeMap<String, Option<String>>,
}

impl Assignments {
    pub(super) fn of(rows: &[Difference]) -> Self {
        let mut found = Self::default();
        for row in rows {
            let states = [&row.before, &row.after];
            if row.table == "legs" {
                let rotations =
                    states.map(|leg| leg.is_object().then(|| text(leg, "rotation_id").to_owned()));
                *found.legs.entry(rotations).or_default() += 1;
            } else if row.table == "airplanes" {
                let [before, after] = states.map(assigned_rotations);
                found.former.extend(
                    before.difference(&after).map(|id| ((*id).to_owned(), Some(row.key.clone()))),
                );
                for id in after.difference(&before) {
                    found.former.entry((*id).to_owned()).or_default();
                }
            }
        }
        found
    }

    /// Reads the airplanes and the sizes of the rotations at `at`, the time of the change.
    pub(super) async fn reassignments(
        &self,
        request: &AuthenticatedRequest,
        change: Uuid,
        at: &str,
    ) -> Result<Reassignments> {
        let moved =
            self.legs.keys().filter(|[from, to]| from != to && from.is_some() && to.is_some());
        let ids: BTreeSet<&str> =
            moved.flatten().flatten().chain(self.former.keys()).map(String::as_str).collect();
        let mut found = Reassignments::default();
        if ids.is_empty() || self.former.len() > ROTATIONS_MAX {
            return Ok(found);
        }
        let owners: Vec<(String, String)> =
            request.query(OWNERS.to_owned(), vec![Some(at.to_owned()), array(ids)]).await?;
        request.finds(MAY_READ_SIZES, &[]).await?;
        let sizes = self.sizes(request, change).await?;
        let owners: BTreeMap<String, String> = owners.into_iter().collect();
        let after = |id: &str| owners.get(id).map(String::as_str);
        let before = |id: &str| self.former.get(id).map_or_else(|| after(id), Option::as_deref);
        for (rotations, legs) in &self.legs {
            if let [Some(from), Some(to)] = rotations {
                found.add(before(from), after(to), *legs);
            }
        }
        for (id, size) in sizes {
            let id = id.to_string();
            let written: u64 = self
                .legs
                .iter()
                .filter(|([_, to], _)| to.as_ref() == Some(&id))
                .map(|it| it.1)
                .sum();
            found.add(before(&id), after(&id), size.saturating_sub(written));
        }
        Ok(found)
    }

    /// Counts the legs of the rotations that changed their aircraft. `AS OF` would rebuild all these legs.
    async fn sizes(
        &self,
        request: &AuthenticatedRequest,
        change: Uuid,
    ) -> Result<BTreeMap<RotationId, u64>> {
        let rotations = self.former.keys().map(|id| parse_id(id).map(RotationId));
        let rotations = rotations.collect::<SqlResult<BTreeSet<_>>>()?;
        if rotations.is_empty() {
            return Ok(BTreeMap::new());
        }

        let snapshot = request.console.database.projections().snapshot();

        let task = tokio::task::spawn_blocking(move || {
            rotation_sizes_after(&snapshot, change, &rotations)
        });
        Ok(task
            .await
            .map_err(|error| SqlError::internal(format!("could not count legs: {error}")))??)
    }
}
