//! Finds the planners' edits that a change would overrule: fields that differ from the imported schedule, and that the
//! change sets again.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::session::Session;
use rotabase_database::session::inspection::Side;
use rotabase_engine::schedule::LegField;
use rotabase_queries::error::SqlError;
use serde_json::Value;

use super::difference::{Difference, flight, leg_verbs, text};
use crate::sessions::{Sql, array, finds, inspected};

/// An overruled edit of a leg.
pub(crate) struct Edit {
    pub(crate) by: String,
    /// The edited columns that the change sets again.
    pub(crate) fields: Vec<String>,
}

/// The overruled edits by the id of the leg.
pub(crate) type Authors = BTreeMap<String, Edit>;

/// Returns the authors of the edits that `rows` overrule in the open transaction's base. A role that cannot read the
/// filed legs or their history gets none.
pub(crate) async fn authors(
    session: &mut Session,
    rows: &[Difference],
) -> Result<Authors, SqlError> {
    const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('filed_legs', 'SELECT') AND has_table_privilege('leg_history', 'SELECT')";
    const HISTORY: &str = "SELECT leg_id, changed_by, change FROM leg_history
        WHERE leg_id = ANY ($1::uuid[]) AND change IS NOT NULL ORDER BY changed_at";
    let planned = || LegField::planned().map(LegField::name);
    let is_changed = |row: &&Difference| {
        row.table == "legs" && !row.before.is_null() && planned().any(|it| row.differs(it))
    };
    let legs: BTreeMap<&str, &Difference> =
        rows.iter().filter(is_changed).map(|it| (it.key.as_str(), it)).collect();
    if legs.is_empty() || !finds(session, Side::Before, MAY_READ, &[]).await? {
        return Ok(Authors::new());
    }
    let edited = planned()
        .map(|it| format!("CASE WHEN l.{it} IS DISTINCT FROM f.{it} THEN '{it}' END"))
        .collect::<Vec<_>>()
        .join(", ");
    let sql = format!(
        "SELECT l.id, concat_ws(' ', {edited}) FROM filed_legs f JOIN legs l ON l.id = f.leg_id
        WHERE f.carrier = $1 AND l.id = ANY ($2::uuid[])"
    );
    let mut overruled: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for carrier in legs.values().map(|it| text(&it.before, "carrier")).collect::<BTreeSet<_>>() {
        let parameters = [Some(carrier.to_owned()), array(legs.keys().copied())];
        for [id, fields] in
            inspected::<[String; 2]>(session, Side::Before, &sql, &parameters).await?
        {
            let is_set = |field: &&str| legs.get(id.as_str()).is_some_and(|it| it.differs(field));
            let fields: Vec<String> =
                fields.split_whitespace().filter(is_set).map(str::to_owned).collect();
            if !fields.is_empty() {
                overruled.insert(id, fields);
            }
        }
    }
    let mut authors = Authors::new();
    let ids = [array(overruled.keys().map(String::as_str))];
    let history: Vec<(String, String, Value)> =
        inspected(session, Side::Before, HISTORY, &ids).await?;
    for (id, by, change) in history {
        let fields =
            overruled.get(&id).filter(|fields| fields.iter().any(|it| change.get(it).is_some()));
        if let Some(fields) = fields.cloned() {
            authors.insert(id, Edit { by, fields });
        }
    }
    Ok(authors)
}

impl Edit {
    /// Returns the statement that restores the edit in a leg that `row` updates, and keeps the other changes.
    pub(crate) fn restoring(&self, row: &Difference) -> Sql {
        let has = |prefix: &str| self.fields.iter().any(|it| it.starts_with(prefix));
        // An import unassigns a leg whose new times do not fit its rotation.
        let dependent = [
            ("departure_utc_offset", has("departure")),
            ("arrival_utc_offset", has("arrival")),
            ("rotation_id", has("departure") || has("arrival")),
        ];
        let dependent =
            dependent.into_iter().filter(|(name, is_needed)| *is_needed && row.differs(name));
        let fields: Vec<&str> =
            self.fields.iter().map(String::as_str).chain(dependent.map(|it| it.0)).collect();
        let value = |field: &&str| match &row.before[*field] {
            Value::Null => None,
            value => Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned)),
        };
        let set: Vec<String> =
            fields.iter().zip(2..).map(|(field, number)| format!("{field} = ${number}")).collect();
        let parameters = [Some(row.key.clone())].into_iter().chain(fields.iter().map(value));
        (format!("UPDATE legs SET {} WHERE id = $1", set.join(", ")), parameters.collect())
    }
}

/// The maximum number of events of a transaction whose overruled edits are listed.
const EVENTS_MAX: usize = 100_000;

/// The days of origin of the overruled edits, by flight, change and author.
#[derive(Debug, Default)]
pub(crate) struct Overruled(pub(crate) BTreeMap<[String; 3], BTreeSet<String>>);

/// Returns the edits that the session's open transaction overrules. The notice of a larger import only counts them.
pub(crate) async fn overruled_by_transaction(session: &mut Session) -> Result<Overruled, SqlError> {
    let rows = session.changed_rows(EVENTS_MAX).await?.unwrap_or_default();
    let rows: Vec<Difference> = rows
        .iter()
        .filter(|it| it.key.table() == "legs" && it.before.is_some())
        .map(Difference::of_entry)
        .collect::<Result<_, _>>()?;
    let (authors, mut found) = (authors(session, &rows).await?, Overruled::default());
    for (row, author) in rows.iter().filter_map(|row| Some((row, authors.get(&row.key)?))) {
        let leg = &row.before;
        let name = format!(
            "{} {}–{}",
            flight(leg),
            text(leg, "departure_airport"),
            text(leg, "arrival_airport")
        );
        found
            .0
            .entry([name, leg_verbs(row).join(", "), author.by.clone()])
            .or_default()
            .insert(text(leg, "day_of_origin").to_owned());
    }
    Ok(found)
}
