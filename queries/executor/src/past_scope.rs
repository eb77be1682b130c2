//! Determines the part of a past snapshot that a plan reads, so that a lookup by key needs no replay of the log.
//!
//! The keys of `AS OF` must be known before execution. If one scan of a timestamp has no keys, all its scans get a
//! whole snapshot. Building past rows during a scan would also serve joins. However, a join can switch to a full scan,
//! and would then replay the log on a thread that must not block.

use std::str::FromStr;
use std::sync::Arc;

use rotabase_engine::schedule::{LegId, RotationId};
use rotabase_projection::{PastKey, PastScope};
use rotabase_values::Datum;

use crate::exec::ExecContext;
use crate::instant::Instant;
use crate::optimize::ScanRestrictions;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, walk};
use crate::tables::Target;

/// The maximum number of combinations of a carrier and a flight number that count as keys.
const FLIGHTS_MAX: usize = 1000;

/// Returns the rows that some scans of an optimised plan can return. `selects` receives the AS OF clause of each scan.
pub fn past_scope(
    plan: &Plan,
    context: &ExecContext,
    selects: &dyn Fn(Option<&Arc<Instant>>) -> bool,
) -> PastScope {
    let mut scopes = Vec::new();
    walk::each_plan(plan, &mut |scan| {
        let PlanNode::Scan { relation, access, filter, .. } = &scan.node else { return };
        if !selects(relation.instant()) || filter.as_ref().is_some_and(Expr::is_never_true) {
            return;
        }

        let keys =
            || keys(Target::of_relation(relation.schema())?, &ScanRestrictions::of(scan, context)?);
        scopes.push(match access {
            ScanAccess::Count => PastScope::All,
            _ if relation.is_history() => PastScope::Histories,
            _ => keys().map_or(PastScope::All, |keys| PastScope::Keys(keys.into_iter().collect())),
        });
    });

    let union = scopes.into_iter().reduce(|one, other| match (one, other) {
        (PastScope::Keys(mut keys), PastScope::Keys(more)) => {
            keys.extend(more);
            PastScope::Keys(keys)
        }
        (PastScope::Histories, PastScope::Histories) => PastScope::Histories,
        _ => PastScope::All,
    });
    union.unwrap_or(PastScope::Keys([].into()))
}

/// Returns the keys whose rows determine the result of a scan, if its conditions list any.
fn keys(table: Target, scan: &ScanRestrictions<'_>) -> Option<Vec<PastKey>> {
    let rotations = |column| ids(scan, column, |id| PastKey::Rotation(RotationId(id)));

    match table {
        Target::Legs => ids(scan, "id", |id| PastKey::Leg(LegId(id)))
            .or_else(|| rotations("rotation_id"))
            .or_else(|| flights(scan)),
        Target::Rotations => rotations("id"),
        Target::Airports => codes(scan, "code", PastKey::Airport),
        Target::GroundTimeRules => codes(scan, "airport", PastKey::Airport),
        Target::Airplanes if scan.reads("rotation_id") => {
            codes(scan, "registration", PastKey::RotationsOf)
        }
        Target::Airplanes | Target::MaintenancePeriods => {
            codes(scan, "registration", PastKey::Airplane)
        }
        Target::AirplaneRotations => {
            let described = ["rotation", "first_departure", "last_arrival"];
            let reads_rotations = described.into_iter().any(|column| scan.reads(column));

            match ids(scan, "rotation_id", |id| PastKey::AirplanesOf(RotationId(id))) {
                Some(keys) if reads_rotations => Some([keys, rotations("rotation_id")?].concat()),
                Some(keys) => Some(keys),
                None if reads_rotations => codes(scan, "registration", PastKey::RotationsOf),
                None => codes(scan, "registration", PastKey::Airplane),
            }
        }
    }
}

fn ids(
    scan: &ScanRestrictions<'_>,
    column: &str,
    key: fn(uuid::Uuid) -> PastKey,
) -> Option<Vec<PastKey>> {
    let key = |value| if let Datum::Uuid(id) = value { Some(key(id)) } else { None };
    scan.values(column)?.into_iter().map(key).collect()
}

/// Converts the listed values of a text column. A text that is no valid code matches no row.
fn codes<C: FromStr, K>(
    scan: &ScanRestrictions<'_>,
    column: &str,
    key: fn(C) -> K,
) -> Option<Vec<K>> {
    let mut keys = Vec::new();
    for value in scan.values(column)? {
        let Datum::Text(text) = value else { return None };
        keys.extend(text.parse().ok().map(key));
    }
    Some(keys)
}

fn flights(scan: &ScanRestrictions<'_>) -> Option<Vec<PastKey>> {
    let carriers = codes(scan, "carrier", |carrier| carrier)?;
    let numbers = scan.values("flight_number")?;
    if carriers.len().saturating_mul(numbers.len()) > FLIGHTS_MAX {
        return None;
    }

    let (days, mut keys) = (scan.days("day_of_origin"), Vec::new());
    for number in numbers {
        let Datum::Int4(number) = number else { return None };
        keys.extend(carriers.iter().map(|carrier| PastKey::Flight(*carrier, number, days)));
    }
    Some(keys)
}
