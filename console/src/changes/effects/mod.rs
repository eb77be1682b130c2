//! Measures the effects of an open transaction: the legs, rotations and violations that differ between its two states.
//!
//! The transaction's own events determine the rows to compare. The result therefore covers procedures and indirect
//! effects, such as the legs that change aircraft with their rotation, and its cost follows the size of the change.

pub(crate) mod counts;
mod digest;
mod legs;
mod rotations;
pub(super) mod select;
pub(crate) mod series;
pub(crate) mod summary;
mod violations;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::{Side, WrittenRows};
use serde::Serialize;

use self::counts::{Counts, RotationCounts};
use self::legs::{ChangedLeg, LegChanges, TypeMismatch};
use self::rotations::{HandBuilt, Rotations};
use self::series::{Occurrence, ViolationSeries};
use self::summary::{Additions, Departed, Fact};
use self::violations::ViolationChanges;
use crate::error::SqlResult;
use crate::format::checksum;
use crate::sessions::finds;

/// The maximum number of new violations, and of rotations, that are listed.
const LISTED_MAX: usize = 200;

/// The maximum number of written legs for [`Detail::Summary`].
const SUMMARISED_LEGS_MAX: usize = 100_000;

/// The maximum number of rotations that a board reloads individually.
const RELOADED_ROTATIONS_MAX: usize = 250;

/// The parts of [`Effects`] that a caller needs. Comparing legs takes most of the time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// Only the violations and the numbers of departed legs.
    Violations,
    /// Also the summary, unless the change is too large or the role cannot read the rotations and airplanes.
    Summary,
    /// All parts. The role must be able to read the rotations and airplanes.
    Complete {
        /// The time, in minutes since 2000, around which the board draws the changed legs.
        drawn_around: Option<i64>,
    },
}

/// The counts of a change, with the first changed objects of each kind.
#[derive(Serialize)]
pub(crate) struct Effects {
    pub(crate) counts: Counts,
    /// Everything but the violations, in one line. `None` if the legs were not compared.
    summary: Option<String>,
    /// The lines of a preview, with the losses first. Empty if the legs were not compared.
    pub(crate) facts: Vec<Fact>,
    /// The number of legs that are left unassigned.
    unassigned: usize,
    /// The number of legs that had no aircraft and get one.
    assigned: u64,
    pub(crate) departed: Departed,
    legs: Vec<ChangedLeg>,
    /// The first legs that move from one aircraft to another.
    moved: Vec<ChangedLeg>,
    hand_built: HandBuilt,
    /// The changed legs for the board to draw, nearest first.
    drawn: Vec<ChangedLeg>,
    /// The new violations.
    violations: Vec<Occurrence>,
    /// The new type mismatches, which are warnings and not violations.
    mismatches: Vec<TypeMismatch>,
    /// The rotations that a board must reload besides the unassigned legs, or `None` for everything.
    reload: Option<Vec<String>>,
    #[serde(skip)]
    all_violations: ViolationChanges,
}

impl Effects {
    /// Returns the effects of the session's open transaction.
    pub(crate) async fn read(session: &mut Session, detail: Detail) -> SqlResult<Self> {
        const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('rotations', 'SELECT')
            AND has_table_privilege('airplanes', 'SELECT') AND has_table_privilege('airplane_rotations', 'SELECT')";
        let written = session.written_rows();
        let (is_complete, drawn_around) = match detail {
            Detail::Complete { drawn_around } => (true, drawn_around),
            Detail::Violations | Detail::Summary => (false, None),
        };
        let (mut rotations, mut legs) = (None, None);
        if is_complete || finds(session, Side::Before, MAY_READ, &[]).await? {
            let rotations = rotations.insert(Rotations::read(session, &written).await?);
            if is_complete
                || (detail == Detail::Summary && written.legs.len() <= SUMMARISED_LEGS_MAX)
            {
                legs = Some(LegChanges::read(session, &written, rotations, drawn_around).await?);
            }
        }
        let designators =
            legs.as_ref().map_or(!written.legs.is_empty(), |it| it.affects_designators);
        let violations =
            ViolationChanges::read(session, &written, rotations.as_ref(), designators).await?;
        let (has_summary, legs, rotations) =
            (legs.is_some(), legs.unwrap_or_default(), rotations.unwrap_or_default());
        let departed = if has_summary {
            legs.departed
        } else {
            LegChanges::count_departed(session, &written, &rotations).await?
        };
        let rotation_counts = rotations.counts();
        let is_local = written.airplanes.is_empty()
            && written.airports.is_empty()
            && written.periods.is_empty()
            && rotation_counts == RotationCounts::default()
            && rotations.ids.len() <= RELOADED_ROTATIONS_MAX;
        let rows = digest::read(session).await?;
        let counts = Counts {
            digest: checksum(&(rows, legs.digest, rotations.digest())),
            legs: legs.counts.clone(),
            rotations: rotation_counts,
            violations: violations.counts(),
            airplanes: written.airplanes.len(),
            airports: written.airports.len(),
            periods: written.periods.len(),
        };
        let additions = Additions {
            rotations_without_aircraft: rotations.added_without_aircraft(),
            periods: count_periods(session, &written).await?,
        };
        let listed = if is_complete { violations.added.len().min(LISTED_MAX) } else { 0 };
        Ok(Self {
            summary: has_summary.then(|| summary::summary(&counts, &legs.placements, &additions)),
            facts: if has_summary {
                summary::facts(&counts, departed, &legs.placements, &additions)
            } else {
                Vec::new()
            },
            unassigned: legs.placements.unassigned,
            assigned: legs.placements.aircraft.assigned(),
            departed,
            counts,
            mismatches: legs.mismatches(),
            legs: legs.listed(),
            hand_built: rotations.hand_built(&legs.rotations, LISTED_MAX),
            moved: legs.moved.into_values().collect(),
            drawn: legs.drawn.into_values().collect(),
            violations: series::occurrences(session, Side::After, &violations.added[..listed])
                .await?,
            reload: is_local.then_some(rotations.ids),
            all_violations: violations,
        })
    }

    /// Groups the new and the resolved violations by series. The transaction must still be open.
    pub(crate) async fn violation_series(
        &self,
        session: &mut Session,
    ) -> SqlResult<ViolationSeries> {
        let added = series::group(session, Side::After, &self.all_violations.added).await?;
        let resolved = series::group(session, Side::Before, &self.all_violations.resolved).await?;
        Ok(ViolationSeries { added, resolved })
    }
}

/// Returns the numbers of added and deleted maintenance periods, or zeros if the role cannot read them.
async fn count_periods(session: &mut Session, written: &WrittenRows) -> SqlResult<[usize; 2]> {
    const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('maintenance_periods', 'SELECT')";
    const PERIODS: &str = "SELECT id FROM maintenance_periods WHERE id = ANY ($1::uuid[])";
    let ids = select::distinct(written.periods.iter().map(|(_, id)| id.to_string()).collect());
    let mut missing = [0; 2];
    if !ids.is_empty() && finds(session, Side::Before, MAY_READ, &[]).await? {
        for (side, count) in select::SIDES.into_iter().zip(&mut missing) {
            *count = ids
                .len()
                .saturating_sub(select::by_keys::<()>(session, side, PERIODS, &ids).await?.len());
        }
    }
    Ok(missing)
}
