//! Reads the entries of a scenario, and groups the legs of a series that it changes in the same way.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_queries::error::SqlError;
use rotabase_queries::tables::Target;
use serde_json::Value;

use super::conflict::{PlanRows, Versions, plan_rows};
use crate::changes::{
    Authors, Difference, assigned_rotations, field_verbs, flight, given_name, leg_verbs,
    other_name, other_verbs, overruled, text,
};
use crate::error::{Result, SqlResult};
use crate::format::{Digest, checksum};
use crate::pages::common::Times;
use crate::pages::common::fields::{RotationLabels, RowFormat};
use crate::sessions::{AuthenticatedRequest, FromRow, Row, Sql, fetch, settings};

/// The description that the entries of a group share. Groups are listed in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent sort key")]
pub(super) struct Heading {
    pub(super) is_applied: bool,
    /// Whether the entries only add or delete generated rotations. Their legs have entries of their own.
    pub(super) is_folded: bool,
    pub(super) overrules_nothing: bool,
    pub(super) is_leg: bool,
    /// The flight, or the name of another row.
    pub(super) subject: String,
    pub(super) route: String,
    /// The time of departure, in the plan if the leg exists there.
    pub(super) departure: String,
    pub(super) change: String,
    /// The planners whose edits the entries overrule.
    pub(super) authors: String,
    /// Empty unless the entries are in conflict.
    pub(super) versions: Versions,
}

/// Entries with the same description.
#[derive(Debug, Default)]
pub(super) struct Group {
    /// The relations and keys.
    pub(super) keys: BTreeSet<(String, String)>,
    digest: Digest,
    /// The dates, in the time mode of the request.
    pub(super) days: BTreeSet<String>,
    /// The reason for the first conflict.
    pub(super) conflict: Option<String>,
    /// The first leg that the scenario shows.
    pub(super) leg: Option<String>,
    /// The statements that restore the overruled edits of updated legs.
    pub(super) restoring: Vec<Sql>,
}

impl Group {
    /// Identifies exactly these entries and their values in a form.
    pub(super) fn id(&self, heading: &Heading) -> String {
        checksum(&(heading, self.digest))
    }
}

/// The changes of a scenario.
pub(super) struct Changes {
    pub(super) version: String,
    pub(super) groups: BTreeMap<Heading, Group>,
}

/// The id of a rotation, the registration of one of its airplanes, and its name.
type Owner = (String, Option<String>, Option<String>);

/// Labels a rotation with its registration or, without an airplane, its name.
fn label((id, registration, name): Owner) -> (String, String) {
    let name = name.as_deref().and_then(given_name).unwrap_or("a rotation without an aircraft");
    (id, registration.unwrap_or_else(|| name.to_owned()))
}

/// Reads the changes of the request's scenario.
pub(super) async fn read(request: &AuthenticatedRequest, times: Times) -> Result<Changes> {
    const VERSION: &str = "SELECT version FROM scenarios WHERE name = $1";
    const ENTRIES: &str = "SELECT relation, key, before, after, conflict FROM scenario_changes($1)";
    const OWNERS: &str = "SELECT r.id, registration, name
        FROM rotations r LEFT JOIN airplane_rotations a ON a.rotation_id = r.id";
    let name = [Some(request.scenario_name()?.to_owned())];
    let owners = request.rows(OWNERS, &[]).await?;
    let plan = request.within(None);
    let read = plan.work(settings(), move |session| {
        Box::pin(async move {
            session.run_text("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", &[], 0).await?;
            let entries: Vec<Entry> = fetch(session, ENTRIES, &name).await?;
            let version = fetch(session, VERSION, &name).await?.pop();
            let version =
                version.ok_or_else(|| SqlError::internal("the scenario has no version"))?;
            let owners: [Vec<Owner>; 2] = [fetch(session, OWNERS, &[]).await?, owners];
            let names = owners.iter().flatten();
            let names = names.filter_map(|(id, _, name)| Some((id.as_str(), name.as_deref()?)));
            let names: BTreeMap<&str, &str> = names.collect();
            let conflicts: Vec<_> = entries.iter().map(|it| it.reason(&names)).collect();
            let rows: Vec<_> = entries.into_iter().map(|it| it.row).collect();
            let owners = owners.map(|rows| rows.into_iter().map(label).collect());
            let authors = overruled::authors(session, &rows, overruled::EditBase::Filing).await?;
            let in_conflict: Vec<_> =
                rows.iter().zip(&conflicts).filter(|it| it.1.is_some()).map(|it| it.0).collect();
            let planned = plan_rows(session, in_conflict).await?;
            let groups = grouped(&rows, conflicts, &owners, &authors, &planned, times);
            Ok(Changes { version, groups })
        })
    });
    Ok(read.await?.value)
}

/// A row of `scenario_changes`.
struct Entry {
    row: Difference,
    conflict: Option<String>,
}

impl Entry {
    /// Returns the reason for the conflict, with the `names` of an airplane's rotations in place of their ids.
    fn reason(&self, names: &BTreeMap<&str, &str>) -> Option<String> {
        let mut reason = self.conflict.clone()?;
        for id in [&self.row.before, &self.row.after].into_iter().flat_map(assigned_rotations) {
            if let Some(name) = names.get(id) {
                reason = reason.replace(id, &format!("“{name}”"));
            }
        }
        Some(reason)
    }
}

impl FromRow for Entry {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let relation: String = row.get("relation")?;
        let table = Target::ALL.map(Target::table).into_iter().find(|it| *it == relation);
        let difference = Difference {
            table: table.unwrap_or("filed_legs"),
            key: row.get("key")?,
            before: row.get::<Option<Value>>("before")?.into(),
            after: row.get::<Option<Value>>("after")?.into(),
        };
        Ok(Self { row: difference, conflict: row.get("conflict")? })
    }
}

/// Returns the ids of the added or deleted rotations that have no given name.
fn generated_rotations(rows: &[Difference]) -> BTreeSet<&str> {
    let rotations = rows.iter().filter(|it| it.table == "rotations" && other_name(it).is_none());
    rotations
        .filter(|it| it.before.is_null() || it.after.is_null())
        .map(|it| it.key.as_str())
        .collect()
}

/// Returns whether a row is one of the `generated` rotations, or an airplane that only gains or loses them.
fn is_folded(row: &Difference, generated: &BTreeSet<&str>) -> bool {
    match row.table {
        "rotations" => generated.contains(row.key.as_str()),
        "airplanes" if field_verbs(row).is_empty() => {
            let [before, after] = [&row.before, &row.after].map(assigned_rotations);
            before.symmetric_difference(&after).all(|id| generated.contains(id))
        }
        _ => false,
    }
}

fn grouped(
    rows: &[Difference],
    conflicts: Vec<Option<String>>,
    owners: &[RotationLabels; 2],
    authors: &Authors,
    planned: &PlanRows,
    times: Times,
) -> BTreeMap<Heading, Group> {
    let mut groups: BTreeMap<Heading, Group> = BTreeMap::new();
    let generated = generated_rotations(rows);
    for (row, conflict) in rows.iter().zip(conflicts) {
        let author = authors.get(&row.key).filter(|_| row.table == "legs");
        let format = RowFormat::new(times, row.earliest());
        let (subject, route, departure, change) = describe(row, &format, owners);
        let versions = conflict.is_some().then(|| {
            let plan = planned.get(&(row.table, row.key.clone())).unwrap_or(&Value::Null);
            Versions::of(row, plan, &format, owners)
        });
        let heading = Heading {
            is_applied: conflict.is_none(),
            is_folded: conflict.is_none() && is_folded(row, &generated),
            overrules_nothing: author.is_none(),
            is_leg: row.table == "legs",
            subject,
            route,
            departure,
            change,
            authors: author.map_or_default(|it| it.by.clone()),
            versions: versions.unwrap_or_default(),
        };
        let group = groups.entry(heading).or_default();
        group.digest.add(row);
        group.keys.insert((row.table.to_owned(), row.key.clone()));
        if row.table == "legs" {
            let day = format.date.to_owned();
            if !row.after.is_null() && group.days.first().is_none_or(|first| day < *first) {
                group.leg = Some(row.key.clone());
            }
            group.days.insert(day);
            let edit = author.filter(|_| conflict.is_none() && !row.after.is_null());
            group.restoring.extend(edit.map(|it| it.restoring(row)));
        } else if row.table == "maintenance_periods" {
            let days = ["starts_at", "ends_at"].map(|field| text(row.latest(), field).get(..10));
            group.days.extend(days.into_iter().flatten().map(str::to_owned));
        }
        group.conflict = group.conflict.take().or(conflict);
    }
    groups
}

/// Returns the subject, route, departure and change of a [`Heading`].
fn describe(
    row: &Difference,
    format: &RowFormat<'_>,
    owners: &[RotationLabels; 2],
) -> (String, String, String, String) {
    let other = |subject: String, change: String| (subject, String::new(), String::new(), change);
    let owner = |side: usize, leg| format.value(leg, "rotation_id", &owners[side]);
    match row.table {
        "legs" => {}
        "filed_legs" => {
            return other(
                "Imported schedule".to_owned(),
                "the values that the next import is compared with".to_owned(),
            );
        }
        _ => {
            let name = other_name(row).unwrap_or_else(|| "Rotations".to_owned());
            return other(name, other_verbs(row).join(", "));
        }
    }
    let (before, after) = (&row.before, &row.after);
    let verbs = leg_verbs(row).into_iter().map(|verb| match verb.as_str() {
        _ if row.is_removed_ferry() => format!("ferry flight {verb}"),
        "assigned" => format!("assigned to {}", owner(1, after)),
        "added" if after["rotation_id"].is_string() => format!("added on {}", owner(1, after)),
        "unassigned" => format!("unassigned from {}", owner(0, before)),
        "reassigned" if owner(0, before) == owner(1, after) => {
            "moved to another rotation".to_owned()
        }
        "reassigned" => format!("moved from {} to {}", owner(0, before), owner(1, after)),
        _ => verb,
    });
    let leg = row.earliest();
    let route = format!("{}–{}", text(leg, "departure_airport"), text(leg, "arrival_airport"));
    (
        flight(leg),
        route,
        format.value(leg, "departure_time", &owners[0]),
        verbs.collect::<Vec<_>>().join(", "),
    )
}
