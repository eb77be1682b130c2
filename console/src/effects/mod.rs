//! Measures the effects of an open transaction: the legs, rotations and violations that differ between its two states.
//!
//! The transaction's own events determine the rows to compare. The result therefore covers procedures and indirect
//! effects, such as the legs that change aircraft with their rotation, and its cost follows the size of the change.

mod legs;
mod rotations;
mod select;
pub(crate) mod summary;
mod violations;

use rotabase_database::session::Session;
use rotabase_queries::error::SqlError;
use serde::{Deserialize, Serialize};

use self::legs::{ChangedLeg, LegChanges, LegCounts, TypeMismatch};
use self::rotations::{ChangedRotation, RotationCounts, Rotations};
use self::violations::{Violation, ViolationChanges, ViolationCounts};

/// The maximum number of rotations that a board reloads individually.
const RELOADED_ROTATIONS_MAX: usize = 250;

/// The exact numbers of changed objects. A change is saved only if they equal those of its preview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    legs: LegCounts,
    rotations: RotationCounts,
    violations: ViolationCounts,
    /// The airplanes and airports whose own rows are written.
    airplanes: usize,
    airports: usize,
    /// The written maintenance periods.
    #[serde(default)]
    periods: usize,
}

/// The counts of a change, with the first changed objects of each kind.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Effects {
    pub(crate) counts: Counts,
    /// Everything but the violations, in one line.
    pub(crate) summary: String,
    legs: Vec<ChangedLeg>,
    rotations: Vec<ChangedRotation>,
    /// The new violations.
    violations: Vec<Violation>,
    /// The new type mismatches, which are warnings and not violations.
    mismatches: Vec<TypeMismatch>,
    /// The rotations that a board must reload besides the unassigned legs, or `None` for everything.
    reload: Option<Vec<String>>,
}

/// Returns the effects of the session's open transaction.
pub(crate) async fn of_transaction(session: &mut Session) -> Result<Effects, SqlError> {
    let written = session.written_rows();
    let rotations = Rotations::read(session, &written).await?;
    let legs = LegChanges::read(session, &written, &rotations).await?;
    let violations = ViolationChanges::read(session, &written, &rotations, &legs).await?;
    let (rotation_counts, changed_rotations) = rotations.changes();
    let is_local = written.airplanes.is_empty()
        && written.airports.is_empty()
        && written.periods.is_empty()
        && rotation_counts == RotationCounts::default()
        && rotations.ids.len() <= RELOADED_ROTATIONS_MAX;
    let counts = Counts {
        legs: legs.counts.clone(),
        rotations: rotation_counts,
        violations: violations.counts,
        airplanes: written.airplanes.len(),
        airports: written.airports.len(),
        periods: written.periods.len(),
    };
    Ok(Effects {
        summary: summary::summary(&counts, &legs.aircraft),
        counts,
        mismatches: legs.mismatches(),
        legs: legs.listed.into_values().collect(),
        rotations: changed_rotations,
        violations: violations.listed,
        reload: is_local.then_some(rotations.ids),
    })
}
