//! Compares the violations that a transaction can affect.

use std::collections::BTreeMap;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::{Side, WrittenRows};
use serde::{Deserialize, Serialize};

use super::counts::ViolationCounts;
use super::rotations::{OF_AIRPLANES, Rotations};
use super::select::{by_keys, distinct, on_both_sides};
use crate::error::SqlResult;
use crate::sessions::{finds, inspected};

/// The maximum number of rotations whose violations are looked up without considering a scan.
const ROTATIONS_MAX: usize = 2_000;

/// The number of violations that a scan reads in the time that the lookup of one rotation takes.
const SCANNED_PER_LOOKUP: usize = 8;

const VIOLATIONS: &str = "SELECT kind, leg_id AS leg, other_leg_id AS other, detail, registration, rotation_id AS rotation
    FROM schedule_violations";

/// A row of `schedule_violations`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Violation {
    pub(super) kind: String,
    pub(super) leg: String,
    pub(super) other: Option<String>,
    detail: String,
    #[serde(skip_serializing)]
    pub(super) registration: Option<String>,
    #[serde(skip_serializing)]
    pub(super) rotation: Option<String>,
}

/// The violations of one state, identified as in `violations_of_change`: by their kind and legs, a duplicate designator
/// by its own leg and the designator, and a maintenance violation by its leg and airplane. Several periods or several
/// airplanes of a rotation cause violations with the same identity.
type Identified = BTreeMap<(String, String, Option<String>), Vec<Violation>>;

/// The difference between the violations of the two states.
pub(super) struct ViolationChanges {
    pub(super) added: Vec<Violation>,
    pub(super) resolved: Vec<Violation>,
}

impl ViolationChanges {
    /// Compares the violations of the affected rotations, or of all if those are unknown. `designators` is whether to
    /// compare the duplicate flight numbers too.
    pub(super) async fn read(
        session: &mut Session,
        written: &WrittenRows,
        rotations: Option<&Rotations>,
        designators: bool,
    ) -> SqlResult<Self> {
        const AT_AIRPORTS: &str = "SELECT DISTINCT rotation_id FROM ground_time_violations WHERE airport = ANY ($1::text[])";
        let mut scope = None;
        if let Some(rotations) = rotations {
            // A violation between two rotations of an airplane belongs to the earlier one, which need not be written.
            let mut airplanes = rotations.registrations();
            airplanes.extend(written.periods.iter().map(|(airplane, _)| airplane.clone()));
            let mut ids = on_both_sides(session, OF_AIRPLANES, &distinct(airplanes)).await?;
            let airports: Vec<String> = written.airports.iter().cloned().collect();
            ids.extend(on_both_sides(session, AT_AIRPORTS, &airports).await?);
            ids.extend_from_slice(&rotations.ids);
            let ids = distinct(ids);
            scope = is_lookup_cheaper(session, ids.len()).await?.then_some(ids);
        }
        let before = read_side(session, Side::Before, scope.as_deref(), designators).await?;
        let after = read_side(session, Side::After, scope.as_deref(), designators).await?;
        Ok(Self { added: surplus(&after, &before), resolved: surplus(&before, &after) })
    }

    pub(super) fn counts(&self) -> ViolationCounts {
        let [new, resolved] = [&self.added, &self.resolved].map(|violations| {
            let mut counts = BTreeMap::new();
            for violation in violations {
                *counts.entry(violation.kind.clone()).or_default() += 1;
            }
            counts
        });
        ViolationCounts { new, resolved }
    }
}

/// Returns whether looking up the violations of this many rotations is cheaper than scanning all violations.
async fn is_lookup_cheaper(session: &mut Session, rotations: usize) -> SqlResult<bool> {
    const EXCEEDS: &str = "SELECT 1 WHERE (SELECT count(*) FROM schedule_violations) > $1::int8";
    let break_even = [Some((rotations * SCANNED_PER_LOOKUP).to_string())];
    Ok(rotations <= ROTATIONS_MAX || finds(session, Side::Before, EXCEEDS, &break_even).await?)
}

/// Returns the violations in `these` that have no counterpart in `others`. Each counterpart is used once.
fn surplus(these: &Identified, others: &Identified) -> Vec<Violation> {
    let matched = |identity| others.get(identity).map_or(0, Vec::len);
    these.iter().flat_map(|(identity, all)| all.iter().skip(matched(identity))).cloned().collect()
}

async fn read_side(
    session: &mut Session,
    side: Side,
    scope: Option<&[String]>,
    designators: bool,
) -> SqlResult<Identified> {
    const DESIGNATORS: &str = "SELECT id, concat_ws(' ', carrier, flight_number, suffix, day_of_origin, departure_airport)
        FROM legs WHERE id = ANY ($1::uuid[])";
    let others = format!("{VIOLATIONS} WHERE kind <> 'designator'");
    let mut rows: Vec<Violation> = if let Some(rotations) = scope {
        let select = format!("{others} AND rotation_id = ANY ($1::uuid[])");
        by_keys(session, side, &select, rotations).await?
    } else {
        inspected(session, side, &others, &[]).await?
    };
    let mut names: BTreeMap<String, String> = BTreeMap::new();
    if designators {
        let select = format!("{VIOLATIONS} WHERE kind = 'designator'");
        let duplicates: Vec<Violation> = inspected(session, side, &select, &[]).await?;
        let legs: Vec<String> = duplicates.iter().map(|it| it.leg.clone()).collect();
        names.extend(by_keys::<(String, String)>(session, side, DESIGNATORS, &legs).await?);
        rows.extend(duplicates);
    }
    Ok(identified(rows, &names))
}

/// Groups rows of [`VIOLATIONS`] by their identity. `designators` has those of the duplicate legs.
fn identified(rows: Vec<Violation>, designators: &BTreeMap<String, String>) -> Identified {
    let mut all = Identified::new();
    for violation in rows {
        let second = match violation.kind.as_str() {
            "designator" => designators.get(&violation.leg).cloned(),
            "maintenance" => violation.registration.clone(),
            _ => violation.other.clone(),
        };
        let identity = (violation.kind.clone(), violation.leg.clone(), second);
        all.entry(identity).or_default().push(violation);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violation([kind, leg, other, detail]: [&str; 4]) -> Violation {
        Violation {
            kind: kind.into(),
            leg: leg.into(),
            other: Some(other.into()),
            detail: detail.into(),
            registration: None,
            rotation: None,
        }
    }

    #[test]
    fn violations_are_identified_by_kind_and_legs() {
        let [before, after] = [
            [["ground_time", "a", "b", "10"], ["continuity", "a", "b", "resolved"]],
            [["ground_time", "a", "b", "20"], ["ground_time", "b", "c", "added"]],
        ]
        .map(|rows| identified(rows.map(violation).into(), &BTreeMap::new()));
        let details = |all: Vec<Violation>| all.into_iter().map(|it| it.detail).collect::<Vec<_>>();
        assert_eq!(details(surplus(&after, &before)), ["added"]);
        assert_eq!(details(surplus(&before, &after)), ["resolved"]);
    }
}
