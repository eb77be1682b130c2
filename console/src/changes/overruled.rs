//! Finds the planners' edits that a change would overrule: fields that differ from the imported schedule, and that the
//! change sets again.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;
use rotabase_engine::schedule::LegField;
use serde_json::Value;

use super::difference::{Difference, flight, leg_verbs, text};
use crate::error::SqlResult;
use crate::sessions::{Sql, array, finds, inspected};

const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('filed_legs', 'SELECT') AND has_table_privilege('leg_history', 'SELECT')";

/// The values from which a leg must have changed to count as edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EditBase {
    /// Its filed values. A leg without them has no edits.
    Filing,
    /// Its filed values, or else its first ones. A cancellation counts as an edit too.
    FilingOrCreation,
}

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
    base: EditBase,
) -> SqlResult<Authors> {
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
    if base == EditBase::FilingOrCreation {
        for (id, row) in &legs {
            let fields = planned().filter(|it| row.differs(it)).map(str::to_owned);
            overruled.insert((*id).to_owned(), fields.collect());
        }
    }

    for carrier in legs.values().map(|it| text(&it.before, "carrier")).collect::<BTreeSet<_>>() {
        let parameters = [Some(carrier.to_owned()), array(legs.keys().copied())];
        for [id, fields] in
            inspected::<[String; 2]>(session, Side::Before, &sql, &parameters).await?
        {
            let is_set = |field: &&str| legs.get(id.as_str()).is_some_and(|it| it.differs(field));
            let fields: Vec<String> =
                fields.split_whitespace().filter(is_set).map(str::to_owned).collect();
            if fields.is_empty() {
                overruled.remove(&id);
            } else {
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
pub(crate) async fn overruled_by_transaction(
    session: &mut Session,
    base: EditBase,
) -> SqlResult<Overruled> {
    let rows = session.changed_rows(EVENTS_MAX).await?.unwrap_or_default();
    let rows: Vec<Difference> = rows
        .iter()
        .filter(|it| it.key.table() == "legs")
        .filter(|it| it.before.is_some() || base == EditBase::FilingOrCreation)
        .map(Difference::of_entry)
        .collect::<Result<_, _>>()?;
    let authors = authors(session, &rows, base).await?;
    let cancellers = cancellers(session, &rows).await?;

    let mut found = Overruled::default();
    for row in &rows {
        let (change, author) = match (authors.get(&row.key), cancellers.get(&row.key)) {
            (Some(edit), _) => (leg_verbs(row).join(", "), &edit.by),
            (None, Some(by)) => ("cancellation reverted".to_owned(), by),
            (None, None) => continue,
        };
        let leg = row.earliest();
        let name = format!(
            "{} {}–{}",
            flight(leg),
            text(leg, "departure_airport"),
            text(leg, "arrival_airport")
        );
        found
            .0
            .entry([name, change, author.clone()])
            .or_default()
            .insert(text(leg, "day_of_origin").to_owned());
    }
    Ok(found)
}

/// Returns who has cancelled each leg that `rows` add again, by the new leg's id.
async fn cancellers(
    session: &mut Session,
    rows: &[Difference],
) -> SqlResult<BTreeMap<String, String>> {
    const FILED: &str = "SELECT leg_id, concat(carrier, flight_number, suffix), day_of_origin::text, departure_airport
        FROM filed_legs WHERE carrier = ANY ($1) AND day_of_origin = ANY ($2::date[])";
    const HISTORY: &str = "SELECT leg_id, changed_by, after IS NULL FROM leg_history
        WHERE leg_id = ANY ($1::uuid[]) ORDER BY changed_at";
    let added: Vec<&Difference> = rows.iter().filter(|it| it.before.is_null()).collect();
    if added.is_empty() || !finds(session, Side::Before, MAY_READ, &[]).await? {
        return Ok(BTreeMap::new());
    }

    // A filed leg returns under another id.
    let parameters = ["carrier", "day_of_origin"].map(|field| {
        let values: BTreeSet<&str> = added.iter().map(|it| text(&it.after, field)).collect();
        array(values.iter().copied())
    });
    let filed: Vec<[String; 4]> = inspected(session, Side::Before, FILED, &parameters).await?;
    let filed: BTreeMap<[String; 3], String> =
        filed.into_iter().map(|[id, designator @ ..]| (designator, id)).collect();
    let mut new_ids = BTreeMap::new();
    for Difference { key, after, .. } in added {
        let [day, airport] =
            ["day_of_origin", "departure_airport"].map(|it| text(after, it).to_owned());
        new_ids.insert(filed.get(&[flight(after), day, airport]).unwrap_or(key).as_str(), key);
    }

    let ids = [array(new_ids.keys().copied())];
    let history: Vec<(String, String, bool)> =
        inspected(session, Side::Before, HISTORY, &ids).await?;
    let deletions = history.into_iter().filter(|(_, _, is_deletion)| *is_deletion);
    Ok(deletions
        .filter_map(|(id, by, _)| Some(((*new_ids.get(id.as_str())?).clone(), by)))
        .collect())
}
