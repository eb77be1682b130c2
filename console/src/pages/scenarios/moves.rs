//! Names the rotations and maintenance periods that a scenario moves, as in `R1: D-A to D-B`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use crate::changes::{Difference, given_name, registrations, text};
use crate::format::time;

/// The name, the first departure and the last arrival of a rotation.
#[derive(Debug, Deserialize)]
pub(super) struct Rotation {
    pub(super) name: Option<String>,
    #[serde(rename = "first_departure")]
    pub(super) times: Option<[String; 2]>,
}

/// The rotations of the scenario and of the plan, by id.
pub(super) type Rotations = BTreeMap<String, Rotation>;

/// Returns whether an entry gives a rotation or an existing period other airplanes.
pub(super) fn is_move(row: &Difference) -> bool {
    let is_kept = !row.before.is_null() && !row.after.is_null();
    row.table == "airplane_rotations" || (is_kept && row.differs("registrations"))
}

/// Returns the airplanes of an assignment or a period, as in `D-A and D-B`.
pub(super) fn aircraft(row: &Value) -> String {
    registrations(row).join(" and ")
}

/// Returns the subject of a [move](is_move), and its verb.
pub(super) fn describe(row: &Difference, rotations: &Rotations) -> (String, &'static str) {
    let name = name(row, rotations);
    match [&row.before, &row.after].map(aircraft) {
        [from, to] if from.is_empty() => (format!("{name}: to {to}"), "assigned"),
        [from, to] if to.is_empty() => (format!("{name}: from {from}"), "unassigned"),
        [from, to] => (format!("{name}: {from} to {to}"), "moved"),
    }
}

fn name(row: &Difference, rotations: &Rotations) -> String {
    let from = |at: &str| format!("from {} {} UTC", time::day(at), time::clock(at));
    if row.table == "maintenance_periods" {
        let description = Some(text(&row.before, "description")).filter(|it| !it.is_empty());
        let start = from(text(&row.before, "starts_at"));
        return format!("{} {start}", description.unwrap_or("Maintenance"));
    }

    let Some(Rotation { name, times }) = rotations.get(&row.key) else {
        return "A deleted rotation".to_owned();
    };
    // A generated name begins with the airplane that the rotation once had, which would be misleading here.
    match (name.as_deref().and_then(given_name), times) {
        (Some(name), _) => name.to_owned(),
        (None, Some([departure, _])) => format!("Rotation {}", from(departure)),
        (None, None) => "A rotation without legs".to_owned(),
    }
}
