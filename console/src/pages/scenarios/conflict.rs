//! Compares an entry that is in conflict with the plan's current row.

use std::collections::BTreeMap;

use rotabase_database::internal::session::Session;
use rotabase_engine::schedule::LegField;
use rotabase_queries::tables::Target;
use serde_json::Value;

use super::moves::aircraft;
use crate::changes::{Difference, text};
use crate::error::SqlResult;
use crate::pages::common::fields::{FIELDS, RotationLabels, RowFormat};
use crate::sessions::fetch;

/// Returns the fields that a decision sets together: the route and times of a leg, or the times of a maintenance period.
fn linked() -> impl Iterator<Item = &'static str> {
    let route = LegField::ALL.iter().filter(|it| it.is_route());
    route.map(|it| it.name()).chain(["starts_at", "ends_at"])
}

/// Returns the fields of entries, with their display names.
fn fields() -> impl Iterator<Item = (&'static str, &'static str)> {
    [("registrations", "aircraft")].into_iter().chain(FIELDS)
}

/// The plan's rows by table and key.
pub(super) type PlanRows = BTreeMap<(&'static str, String), Value>;

/// Reads the plan's rows for `entries`.
pub(super) async fn plan_rows(
    session: &mut Session,
    entries: Vec<&Difference>,
) -> SqlResult<PlanRows> {
    let mut rows = PlanRows::new();
    for target in Target::ALL {
        let table = target.table();
        let keys: Vec<&str> =
            entries.iter().filter(|it| it.table == table).map(|it| it.key.as_str()).collect();
        if keys.is_empty() {
            continue;
        }
        let (key, key_type) = match (target, &target.columns()[..target.key_columns()]) {
            (Target::AirplaneRotations | Target::MaintenancePeriods, [_, id]) => {
                ((*id).to_owned(), "uuid")
            }
            (_, [column]) => ((*column).to_owned(), if *column == "id" { "uuid" } else { "text" }),
            (_, columns) => (format!("concat({})", columns.join(", ',', ")), "text"),
        };
        let first = target.columns()[0];
        let sql = format!(
            "SELECT {key}, to_jsonb(t) FROM {table} t WHERE {key} = ANY ($1::{key_type}[]) ORDER BY {first}"
        );
        let keys = Some(format!("{{\"{}\"}}", keys.join("\",\"")));
        for (key, row) in fetch::<(String, Value)>(session, &sql, &[keys]).await? {
            let airplane = row.get("registration").cloned().filter(|_| target != Target::Airplanes);
            let row = rows.entry((table, key)).or_insert(row);
            // As in an entry, the rows of a rotation or period are one.
            if let Some(airplane) = airplane {
                let mut airplanes = row["registrations"].as_array().cloned().unwrap_or_default();
                airplanes.push(airplane);
                row["registrations"] = airplanes.into();
            }
        }
    }
    Ok(rows)
}

/// The two versions between which a planner chooses, such as `STD 16:40, STA 18:00`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Versions {
    pub(super) plan: String,
    pub(super) scenario: String,
    /// The display names of the shown fields that the plan has changed since the scenario's edit.
    pub(super) contested: Vec<&'static str>,
}

impl Versions {
    /// Lists the fields that depend on the decision. `labels` are those of the plan and of the scenario.
    pub(super) fn of(
        entry: &Difference,
        plan: &Value,
        format: &RowFormat<'_>,
        labels: &[RotationLabels; 2],
    ) -> Self {
        if entry.table == "filed_legs" {
            let [plan, scenario] =
                ["plan", "scenario"].map(|it| format!("as imported into the {it}"));
            return Self { plan, scenario, contested: Vec::new() };
        }
        if entry.table == "airplane_rotations" {
            let [plan, scenario] = [plan, &entry.after].map(|row| {
                if row.is_null() {
                    "unassigned".to_owned()
                } else {
                    format!("on {}", aircraft(row))
                }
            });
            return Self { plan, scenario, contested: Vec::new() };
        }

        let is_period = entry.table == "maintenance_periods";
        let [before, plan, after] =
            [&entry.before, plan, &entry.after].map(|row| comparable(entry.table, row));
        let is_edited = |field: &str| before[field] != after[field];
        let is_at_stake = |field: &str| match (plan.is_null(), after.is_null()) {
            (true, true) if is_period => false,
            (true, _) => (is_period || !before.is_null()) && is_edited(field),
            (false, true) => before[field] != plan[field],
            (false, false) => {
                let is_linked = linked().any(|it| it == field) && linked().any(is_edited);
                plan[field] != after[field] && (before.is_null() || is_edited(field) || is_linked)
            }
        };
        let fields: Vec<_> = fields().filter(|(field, _)| is_at_stake(field)).collect();
        let describe = |row: &Value, labels| match (row.is_null(), before.is_null()) {
            (true, true) => "not added".to_owned(),
            (true, false) => if entry.table == "legs" { "cancelled" } else { "deleted" }.to_owned(),
            (false, is_new) if fields.is_empty() => {
                if is_new { "added" } else { "kept" }.to_owned()
            }
            (false, _) => {
                let values = fields.iter().map(|(field, name)| {
                    format!("{name}\u{a0}{}", format.value(row, field, labels))
                });
                values.collect::<Vec<_>>().join(", ")
            }
        };
        let [planned, own] = [describe(&plan, &labels[0]), describe(&after, &labels[1])];

        let is_updated = !before.is_null() && !plan.is_null();
        let contested =
            fields.iter().filter(|(field, _)| is_updated && before[field] != plan[field]);
        Self { plan: planned, scenario: own, contested: contested.map(|(_, name)| *name).collect() }
    }
}

/// Gives the rows of tables and of entries the same form.
fn comparable(table: &str, row: &Value) -> Value {
    let value = |field: &str| match (table, field) {
        (_, "registrations") => aircraft(row).into(),
        ("airplanes", "rotation_id") | ("ground_time_rules", "airport") => Value::Null,
        (_, "departure_time" | "arrival_time" | "starts_at" | "ends_at")
            if !row[field].is_null() =>
        {
            text(row, field).trim_end_matches('Z').trim_end_matches("+00:00").into()
        }
        _ => row[field].clone(),
    };
    if row.is_null() {
        Value::Null
    } else {
        fields().map(|(field, _)| (field, value(field))).collect()
    }
}
