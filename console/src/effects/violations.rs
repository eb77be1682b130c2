//! Compares the violations that a transaction can affect.

use std::collections::BTreeMap;

use rotabase_database::session::Session;
use rotabase_database::session::inspection::{Side, WrittenRows};
use rotabase_queries::error::SqlError;
use serde::{Deserialize, Serialize};

use super::legs::LegChanges;
use super::rotations::{OF_AIRPLANES, Rotations};
use super::select::{by_keys, cells, distinct, on_both_sides};

/// The maximum number of new violations that are listed.
const LISTED_MAX: usize = 200;

/// The maximum number of rotations whose violations are looked up. For more, a scan of all violations is cheaper.
const ROTATIONS_MAX: usize = 2_000;

const VIOLATIONS: &str =
    "SELECT kind, leg_id, other_leg_id, detail, registration FROM schedule_violations";

/// The numbers of new and resolved violations by kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ViolationCounts {
    new: BTreeMap<String, usize>,
    resolved: BTreeMap<String, usize>,
}

/// A row of `schedule_violations`.
#[derive(Debug, Serialize)]
pub(super) struct Violation {
    kind: String,
    leg: String,
    other: Option<String>,
    detail: String,
}

/// The difference between the violations of the two states.
#[derive(Default)]
pub(super) struct ViolationChanges {
    pub(super) counts: ViolationCounts,
    /// The first new violations.
    pub(super) listed: Vec<Violation>,
}

impl ViolationChanges {
    pub(super) async fn read(
        session: &mut Session,
        written: &WrittenRows,
        rotations: &Rotations,
        legs: &LegChanges,
    ) -> Result<Self, SqlError> {
        // A violation between two rotations of an airplane belongs to the earlier one, which need not be written.
        let mut airplanes = rotations.registrations();
        airplanes.extend(written.periods.iter().map(|(airplane, _)| airplane.clone()));
        let mut scope = on_both_sides(session, OF_AIRPLANES, &distinct(airplanes)).await?;
        scope.extend_from_slice(&rotations.ids);
        let scope = distinct(scope);
        // The minimum ground time of an airport applies to every rotation.
        let is_local = written.airports.is_empty() && scope.len() <= ROTATIONS_MAX;
        let scope = is_local.then_some(scope.as_slice());
        let mut before = read_side(session, Side::Before, scope, legs).await?;
        let mut changes = Self::default();
        for (identity, violation) in read_side(session, Side::After, scope, legs).await? {
            if before.remove(&identity).is_none() {
                *changes.counts.new.entry(violation.kind.clone()).or_default() += 1;
                if changes.listed.len() < LISTED_MAX {
                    changes.listed.push(violation);
                }
            }
        }
        for violation in before.into_values() {
            *changes.counts.resolved.entry(violation.kind).or_default() += 1;
        }
        Ok(changes)
    }
}

/// Returns the violations of the rotations in `scope`, or all violations. They are identified as in
/// `violations_of_change`: by their kind and legs, and a duplicate designator by its own leg and the designator. The
/// view does not name periods, so a leg's maintenance violations are numbered for each airplane.
async fn read_side(
    session: &mut Session,
    side: Side,
    scope: Option<&[String]>,
    legs: &LegChanges,
) -> Result<BTreeMap<[String; 3], Violation>, SqlError> {
    let others = format!("{VIOLATIONS} WHERE kind <> 'designator'");
    let mut rows = if let Some(rotations) = scope {
        let select = format!("{others} AND rotation_id = ANY ($1::uuid[])");
        by_keys(session, side, &select, rotations).await?
    } else {
        session.inspect(side, &others, &[]).await?.text_rows(session)
    };
    if legs.affects_designators() {
        let select = format!("{VIOLATIONS} WHERE kind = 'designator'");
        rows.extend(session.inspect(side, &select, &[]).await?.text_rows(session));
    }
    let mut numbers: BTreeMap<[String; 2], usize> = BTreeMap::new();
    let identified = rows.into_iter().map(cells).map(|[kind, leg, other, detail, airplane]| {
        let second = match kind.as_str() {
            "designator" if legs.redesignated.contains(&leg) => format!("{side:?}"),
            "designator" => String::new(),
            "maintenance" => {
                let number = numbers.entry([leg.clone(), airplane.clone()]).or_default();
                *number += 1;
                format!("{airplane} {number}")
            }
            _ => other.clone(),
        };
        let other = Some(other).filter(|other| !other.is_empty());
        ([kind.clone(), leg.clone(), second], Violation { kind, leg, other, detail })
    });
    Ok(identified.collect())
}
