//! Reads the entries of a scenario, and groups the legs of a series that it changes in the same way.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_queries::error::SqlError;
use rotabase_queries::tables::Target;
use serde::Deserialize;
use serde_json::Value;

use super::conflict::{PlanRows, Versions, plan_rows};
use super::moves::{self, Rotation, Rotations};
use crate::changes::{
    Authors, Difference, field_verbs, flight, given_name, leg_verbs, other_name, overruled, text,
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
    /// Whether the entries only add or delete generated rotations, with their assignments. Their legs have entries of their own.
    pub(super) is_folded: bool,
    pub(super) overrules_nothing: bool,
    pub(super) is_leg: bool,
    /// The flight, the move, or the name of another row.
    pub(super) subject: String,
    pub(super) route: String,
    /// The time of departure, in the plan if the leg exists there.
    pub(super) departure: String,
    pub(super) change: String,
    /// The planners whose edits the entries overrule.
    pub(super) authors: String,
    /// Empty unless the entries are in conflict.
    pub(super) versions: Versions,
    /// The key of an entry that is decided by itself, even if another looks the same.
    own_key: Option<String>,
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

/// A rotation with one of its airplanes.
#[derive(Deserialize)]
struct Owner {
    id: String,
    registration: Option<String>,
    #[serde(rename = "name")]
    rotation: Rotation,
}

/// The ways in which the page refers to rotations.
struct Names {
    /// The labels of the plan and of the scenario.
    owners: [RotationLabels; 2],
    rotations: Rotations,
}

impl Names {
    /// Labels each rotation with its registration or, without an airplane, its name.
    fn of(owners: [Vec<Owner>; 2]) -> Self {
        let label = |Owner { id, registration, rotation }: &Owner| {
            let label = registration.as_deref().or(rotation.name.as_deref().and_then(given_name));
            (id.clone(), label.unwrap_or("a rotation without an aircraft").to_owned())
        };
        Self {
            owners: owners.each_ref().map(|rows| rows.iter().map(label).collect()),
            rotations: owners.into_iter().flatten().map(|it| (it.id, it.rotation)).collect(),
        }
    }

    /// Returns the reason for a conflict. The database can name a deleted rotation only by its id.
    fn reason(&self, row: &Difference, conflict: String) -> String {
        let rotation = match row.table {
            "airplane_rotations" => Some(row.key.as_str()),
            "legs" => row.after["rotation_id"].as_str().filter(|_| row.differs("rotation_id")),
            _ => None,
        };
        if rotation.is_some_and(|id| !self.rotations.contains_key(id)) {
            return "The rotation no longer exists.".to_owned();
        }
        conflict
    }
}

/// Reads the changes of the request's scenario.
pub(super) async fn read(request: &AuthenticatedRequest, times: Times) -> Result<Changes> {
    const VERSION: &str = "SELECT version FROM scenarios WHERE name = $1";
    const ENTRIES: &str = "SELECT relation, key, before, after, conflict FROM scenario_changes($1)";
    const OWNERS: &str = "SELECT r.id, registration, name, r.first_departure, r.last_arrival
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
            let names = Names::of([fetch(session, OWNERS, &[]).await?, owners]);
            let (rows, conflicts): (Vec<_>, Vec<_>) =
                entries.into_iter().map(|it| (it.row, it.conflict)).unzip();
            let authors = overruled::authors(session, &rows, overruled::EditBase::Filing).await?;
            let in_conflict: Vec<_> =
                rows.iter().zip(&conflicts).filter(|it| it.1.is_some()).map(|it| it.0).collect();
            let planned = plan_rows(session, in_conflict).await?;
            let groups = grouped(&rows, conflicts, &names, &authors, &planned, times);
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

/// Returns whether an entry only gives a leg the pin that belongs to the move of its rotation, or takes it away. Dropping
/// the move drops such entries too.
fn is_pin_of_move(row: &Difference, moved: &BTreeSet<&str>) -> bool {
    row.new_pin().is_some()
        && !row.is_edited_leg()
        && moved.contains(text(&row.after, "rotation_id"))
}

fn grouped(
    rows: &[Difference],
    conflicts: Vec<Option<String>>,
    names: &Names,
    authors: &Authors,
    planned: &PlanRows,
    times: Times,
) -> BTreeMap<Heading, Group> {
    let mut groups: BTreeMap<Heading, Group> = BTreeMap::new();
    let generated = generated_rotations(rows);
    let moved = rows.iter().filter(|it| it.table == "airplane_rotations");
    let moved = moved.map(|it| it.key.as_str()).collect();
    for (row, conflict) in rows.iter().zip(conflicts) {
        if conflict.is_none() && is_pin_of_move(row, &moved) {
            continue;
        }
        let author = authors.get(&row.key).filter(|_| row.table == "legs");
        let format = RowFormat::new(times, row.earliest());
        let is_folded = conflict.is_none()
            && matches!(row.table, "rotations" | "airplane_rotations")
            && generated.contains(row.key.as_str());
        let is_single =
            moves::is_move(row) || (row.table == "maintenance_periods" && conflict.is_some());
        let (subject, route, departure, change) = describe(row, &format, names, is_folded);
        let versions = conflict.is_some().then(|| {
            let plan = planned.get(&(row.table, row.key.clone())).unwrap_or(&Value::Null);
            Versions::of(row, plan, &format, &names.owners)
        });
        let heading = Heading {
            is_applied: conflict.is_none(),
            is_folded,
            overrules_nothing: author.is_none(),
            is_leg: row.table == "legs",
            subject,
            route,
            departure,
            change,
            authors: author.map_or_default(|it| it.by.clone()),
            versions: versions.unwrap_or_default(),
            own_key: (is_single && !is_folded).then(|| row.key.clone()),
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
        } else if row.table == "airplane_rotations" {
            let times = names.rotations.get(&row.key).and_then(|it| it.times.as_ref());
            let days = times.into_iter().flatten().filter_map(|at| at.get(..10));
            group.days.extend(days.map(str::to_owned));
        }
        group.conflict = group.conflict.take().or(conflict.map(|it| names.reason(row, it)));
    }
    groups
}

/// Returns the subject, route, departure and change of a [`Heading`].
fn describe(
    row: &Difference,
    format: &RowFormat<'_>,
    Names { owners, rotations }: &Names,
    is_folded: bool,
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
        "airplane_rotations" if is_folded => {
            let verb = if row.after.is_null() { "unassigned from" } else { "assigned to" };
            return other(moves::aircraft(row.latest()), format!("{verb} rotations"));
        }
        _ if moves::is_move(row) => {
            let (subject, verb) = moves::describe(row, rotations);
            let edits =
                if row.table == "maintenance_periods" { field_verbs(row) } else { Vec::new() };
            return other(subject, [vec![verb.to_owned()], edits].concat().join(", "));
        }
        _ => {
            let name = other_name(row).unwrap_or_else(|| "Rotations".to_owned());
            return other(name, field_verbs(row).join(", "));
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
