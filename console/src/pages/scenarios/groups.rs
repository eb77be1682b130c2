//! Reads the entries of a scenario, and groups the legs of a series that it changes in the same way.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_queries::tables::{ChangedRow, Target};
use serde_json::Value;

use crate::changes::{
    Authors, Difference, flight, leg_verbs, other_name, other_verbs, overruled, text,
};
use crate::error::Result;
use crate::format::{checksum, time};
use crate::sessions::{AuthenticatedRequest, Sql, TextRow, settings, texts, values};

/// The description that the entries of a group share. Groups are listed in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Heading {
    pub(super) is_applied: bool,
    pub(super) overrules_nothing: bool,
    pub(super) is_leg: bool,
    /// The flight, or the name of another row.
    pub(super) subject: String,
    pub(super) route: String,
    /// The time of departure in UTC, in the plan if the leg exists there.
    pub(super) departure: String,
    pub(super) change: String,
    /// The planners whose edits the entries overrule.
    pub(super) authors: String,
}

/// Entries with the same description.
#[derive(Debug, Default)]
pub(super) struct Group {
    /// The relations and keys.
    pub(super) keys: BTreeSet<(String, String)>,
    /// The days of origin.
    pub(super) days: BTreeSet<String>,
    /// The reason for the first conflict.
    pub(super) conflict: Option<String>,
    /// The first leg that the scenario shows.
    pub(super) leg: Option<String>,
    /// The statements that restore the overruled edits of updated legs.
    pub(super) restoring: Vec<Sql>,
}

impl Group {
    /// Identifies exactly these entries in a form.
    pub(super) fn id(&self, heading: &Heading) -> String {
        checksum(&(heading, &self.keys))
    }
}

/// The changes of a scenario.
pub(super) struct Changes {
    pub(super) version: String,
    pub(super) groups: BTreeMap<Heading, Group>,
}

/// The registration of each rotation or, without an airplane, its name.
type Owners = BTreeMap<String, String>;

/// Reads the changes of the request's scenario.
pub(super) async fn read(visit: &AuthenticatedRequest) -> Result<Changes> {
    const VERSION: &str = "SELECT version FROM scenarios WHERE name = $1";
    const ENTRIES: &str = "SELECT relation, key, before, after, conflict FROM scenario_changes($1)";
    const OWNERS: &str = "SELECT r.id, coalesce(registration, name, 'an unnamed rotation')
        FROM rotations r LEFT JOIN airplane_rotations a ON a.rotation_id = r.id";
    let name = [Some(visit.scenario_name()?.to_owned())];
    let owners = visit.rows(OWNERS, &[]).await?;
    let plan = visit.within(None);
    let read = plan.work(settings(), move |session| {
        Box::pin(async move {
            session.run_text("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", &[], 0).await?;
            let [version] = values(
                texts(session, VERSION, &name).await?.into_iter().next().unwrap_or_default(),
            );
            let (rows, conflicts): (Vec<_>, Vec<_>) =
                texts(session, ENTRIES, &name).await?.into_iter().map(entry).unzip();
            let owners = [texts(session, OWNERS, &[]).await?, owners];
            let owners =
                owners.map(|rows| rows.into_iter().map(|row| values(row).into()).collect());
            let authors = overruled::authors(session, &rows).await?;
            Ok(Changes { version, groups: grouped(rows.iter().zip(conflicts), &owners, &authors) })
        })
    });
    Ok(read.await?.value)
}

fn entry(row: TextRow) -> (Difference, Option<String>) {
    let [relation, key, before, after, conflict] =
        <[Option<String>; 5]>::try_from(row).unwrap_or_default();
    let table =
        Target::ALL.map(Target::table).into_iter().find(|it| Some(*it) == relation.as_deref());
    let row = ChangedRow {
        table: table.unwrap_or("filed_legs"),
        key: key.unwrap_or_default(),
        before,
        after,
    };
    (Difference::new(row), conflict)
}

fn grouped<'r>(
    entries: impl Iterator<Item = (&'r Difference, Option<String>)>,
    owners: &[Owners; 2],
    authors: &Authors,
) -> BTreeMap<Heading, Group> {
    let mut groups: BTreeMap<Heading, Group> = BTreeMap::new();
    for (row, conflict) in entries {
        let author = authors.get(&row.key).filter(|_| row.table == "legs");
        let (subject, route, departure, change) = describe(row, owners);
        let heading = Heading {
            is_applied: conflict.is_none(),
            overrules_nothing: author.is_none(),
            is_leg: row.table == "legs",
            subject,
            route,
            departure,
            change,
            authors: author.map(|it| it.by.clone()).unwrap_or_default(),
        };
        let group = groups.entry(heading).or_default();
        group.keys.insert((row.table.to_owned(), row.key.clone()));
        if row.table == "legs" {
            let day = text(row.latest(), "day_of_origin").to_owned();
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
fn describe(row: &Difference, owners: &[Owners; 2]) -> (String, String, String, String) {
    let other = |subject: String, change: String| (subject, String::new(), String::new(), change);
    let owner = |side: usize, leg: &Value| {
        owners[side].get(text(leg, "rotation_id")).map_or("a deleted rotation", String::as_str)
    };
    match row.table {
        "legs" => {}
        "filed_legs" => {
            return other(
                "Imported schedule".to_owned(),
                "the values that the next import is compared with".to_owned(),
            );
        }
        _ => return other(other_name(row), other_verbs(row).join(", ")),
    }
    let (before, after) = (&row.before, &row.after);
    let verbs = leg_verbs(row).into_iter().map(|verb| match verb.as_str() {
        "assigned" => format!("assigned to {}", owner(1, after)),
        "added" if after["rotation_id"].is_string() => format!("added on {}", owner(1, after)),
        "unassigned" => format!("unassigned from {}", owner(0, before)),
        "reassigned" => format!("moved from {} to {}", owner(0, before), owner(1, after)),
        _ => verb,
    });
    let leg = if before.is_null() { after } else { before };
    let route = format!("{}–{}", text(leg, "departure_airport"), text(leg, "arrival_airport"));
    (
        flight(leg),
        route,
        time::clock(text(leg, "departure_time")).to_owned(),
        verbs.collect::<Vec<_>>().join(", "),
    )
}
