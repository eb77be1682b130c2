//! Describes a change in one line, as in `RB154 retimed +10 min, 9 days`.
//!
//! The description comes from a bounded sample of the change's rows, so its cost does not grow with the change.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{ScenarioEntry, row_json};
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::SqlError;
use rotabase_queries::tables::{ChangedRow, sample_change};
use serde_json::Value;

use super::aircraft::Assignments;
use super::changes::ChangeRow;
use super::{counted, grouped, read, time, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;

/// The maximum number of legs of a change that is described exactly.
pub(super) const LEGS_MAX: u64 = 1000;

/// The number of rows per table that are sampled from a larger change.
const SAMPLE_ROWS: u64 = 100;

/// The maximum number of names per phrase, and of phrases per table.
const NAMES_MAX: usize = 3;
const PHRASES_MAX: usize = 3;

/// The tables besides `legs`, each with its noun, in the order of [`Extent::others`].
const OTHERS: [(&str, &str); 3] =
    [("rotations", "rotation"), ("airplanes", "aircraft"), ("airports", "airport")];

/// The tables whose rows belong to an airplane or an airport, each with its noun.
const CHILDREN: [(&str, &str); 2] =
    [("maintenance_periods", "maintenance period"), ("ground_time_rules", "ground time rule")];

/// The numbers of rows that a change affected.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) legs: u64,
    /// The numbers of rotations, airplanes and airports.
    pub(super) others: [u64; 3],
}

impl std::fmt::Display for Extent {
    /// Writes the counts, as in `24 legs, 2 rotations`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let all = [(self.legs, "leg")]
            .into_iter()
            .chain(self.others.into_iter().zip(OTHERS.map(|it| it.1)));
        let some: Vec<String> =
            all.filter(|(count, _)| *count > 0).map(|(count, noun)| counted(count, noun)).collect();
        f.write_str(&if some.is_empty() {
            "No changes to the schedule".to_owned()
        } else {
            some.join(", ")
        })
    }
}

/// A changed row. `before` or `after` is null if the row did not exist then.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) table: &'static str,
    pub(super) key: String,
    pub(super) before: Value,
    pub(super) after: Value,
}

impl Difference {
    /// Converts a row that a transaction has changed.
    pub(super) fn of_entry(ScenarioEntry { key, before, after }: &ScenarioEntry) -> Self {
        let [before, after] = [before, after].map(|row| {
            let mut text = String::new();
            row_json(row.as_ref()?, &mut text);
            Some(text)
        });
        Self::new(ChangedRow { table: key.table(), key: key.to_string(), before, after })
    }

    pub(super) fn new(row: ChangedRow) -> Self {
        let parsed = |text: Option<String>| {
            text.and_then(|it| serde_json::from_str(&it).ok()).unwrap_or_default()
        };
        Self {
            table: row.table,
            key: row.key,
            before: parsed(row.before),
            after: parsed(row.after),
        }
    }

    /// Returns the row after the change, or before it if it was deleted.
    pub(super) fn latest(&self) -> &Value {
        if self.after.is_null() { &self.before } else { &self.after }
    }

    pub(super) fn differs(&self, field: &str) -> bool {
        self.before[field] != self.after[field]
    }
}

/// Returns a leg's flight, as in `RB154`.
pub(super) fn flight(leg: &Value) -> String {
    format!("{}{}{}", text(leg, "carrier"), leg["flight_number"], text(leg, "suffix"))
}

pub(super) fn text<'v>(row: &'v Value, field: &str) -> &'v str {
    row[field].as_str().unwrap_or_default()
}

/// Samples each of `changes`, given as its id and the maximum number of rows per table, and returns the result of
/// `digest` for each. Rows of tables that the role cannot read are omitted.
pub(super) async fn sample<T: Send + 'static>(
    visit: &AuthenticatedRequest,
    changes: Vec<(String, u64)>,
    digest: impl Fn(usize, Vec<Difference>) -> T + Send + 'static,
) -> Result<Vec<T>> {
    const TABLES: &str =
        "SELECT name FROM unnest(ARRAY['legs', 'rotations', 'airplanes', 'airports', 'maintenance_periods', 'ground_time_rules']) name
        WHERE has_table_privilege(name, 'SELECT')";
    let [tables] = read(visit, [(TABLES, Vec::new())]).await?;
    let readable: Vec<String> = tables.into_iter().map(values).map(|[name]| name).collect();
    let snapshot = visit.console.database().projections().snapshot();
    let task = tokio::task::spawn_blocking(move || {
        let mut digests = Vec::with_capacity(changes.len());
        for (index, (id, rows_max)) in changes.into_iter().enumerate() {
            let rows_max = usize::try_from(rows_max).unwrap_or_default();
            let rows = sample_change(&snapshot, id.parse().unwrap_or_default(), rows_max)?;
            let rows = rows.into_iter().filter(|row| readable.iter().any(|it| it == row.table));
            digests.push(digest(index, rows.map(Difference::new).collect()));
        }
        Ok::<_, SqlError>(digests)
    });
    Ok(task
        .await
        .map_err(|error| SqlError::internal(format!("could not read a change: {error}")))??)
}

/// The start of the note of an import, which the name of the file follows.
pub(super) const IMPORT_NOTE: &str = "Import of ";

/// Describes each change, and counts the legs that it affects. If the log cannot be read, the description is the extent.
pub(super) async fn describe(
    visit: &AuthenticatedRequest,
    changes: &[ChangeRow],
) -> Vec<(String, u64)> {
    let is_small =
        |it: Extent| it.others.into_iter().chain([it.legs]).all(|count| count <= LEGS_MAX);
    let exact: Vec<bool> = changes.iter().map(|it| is_small(it.extent)).collect();
    let sizes = changes
        .iter()
        .map(|it| (it.id.clone(), if is_small(it.extent) { LEGS_MAX } else { SAMPLE_ROWS }));
    let digest = move |index: usize, rows: Vec<Difference>| {
        (
            phrases(&rows, exact[index]),
            if exact[index] { Assignments::of(&rows) } else { Assignments::default() },
        )
    };
    let mut digests = sample(visit, sizes.collect(), digest).await.unwrap_or_default().into_iter();
    let mut described = Vec::new();
    for ChangeRow { extent, at, note, .. } in changes {
        let (phrases, assignments) = digests.next().unwrap_or_default();
        let aircraft = assignments.reassignments(visit, at).await.unwrap_or_default();
        let phrases: Vec<String> = aircraft.phrase().into_iter().chain(phrases).collect();
        let text = match (phrases.is_empty(), is_small(*extent)) {
            (true, _) => extent.to_string(),
            (false, true) => phrases.join("; "),
            (false, false) => format!("{extent}, including: {}", phrases.join("; ")),
        };
        let import = note.split(": ").next().filter(|it| it.starts_with(IMPORT_NOTE));
        described.push((
            import.map(|it| format!("{it}: {text}")).unwrap_or(text),
            extent.legs.max(aircraft.legs),
        ));
    }
    described
}

/// Describes changed rows, which are a sample unless `is_exact`.
pub(super) fn phrases(rows: &[Difference], is_exact: bool) -> Vec<String> {
    let mut phrases = leg_phrases(rows, is_exact);
    for (table, noun) in OTHERS.into_iter().chain(CHILDREN) {
        // Examples from one table suffice, because the extent counts the rows of all tables.
        if is_exact || phrases.is_empty() {
            phrases.extend(other_phrases(rows, table, noun, is_exact));
        }
    }
    phrases
}

/// The rows to which one verb applies.
#[derive(Default)]
struct Phrase {
    names: BTreeSet<String>,
    days: BTreeSet<String>,
    rows: usize,
}

/// Formats the phrases with the most rows. Counts are omitted unless `is_exact`.
fn worded(phrases: BTreeMap<String, Phrase>, noun: &str, is_exact: bool) -> Vec<String> {
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let mut phrases: Vec<(String, Phrase)> = phrases.into_iter().collect();
    phrases.sort_shared_by_key(|(_, phrase)| std::cmp::Reverse(phrase.rows));
    let word = |(verb, Phrase { names, days, .. }): &(String, Phrase)| {
        let first: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
        let subject = match names.len() {
            count if count > NAMES_MAX && is_exact => counted(number(count), noun),
            _ => first.join(", "),
        };
        match (days.first(), days.len()) {
            (Some(day), 1) if is_exact => format!("{subject} {verb} on {}", time::weekday(day)),
            (Some(_), count) if is_exact => {
                format!("{subject} {verb}, {} days", grouped(number(count)))
            }
            _ => format!("{subject} {verb}"),
        }
    };
    let mut texts: Vec<String> = phrases.iter().take(PHRASES_MAX).map(word).collect();
    if is_exact && phrases.len() > PHRASES_MAX {
        texts.push(counted(number(phrases.len() - PHRASES_MAX), "other change"));
    }
    texts
}

fn leg_phrases(rows: &[Difference], is_exact: bool) -> Vec<String> {
    let mut phrases: BTreeMap<String, Phrase> = BTreeMap::new();
    for leg in rows.iter().filter(|it| it.table == "legs" && it.before != it.after) {
        let named = if leg.before.is_null() { &leg.after } else { &leg.before };
        let phrase = phrases.entry(leg_verbs(leg).join(", ")).or_default();
        phrase.names.insert(flight(named));
        phrase.days.insert(text(named, "day_of_origin").to_owned());
        phrase.rows += 1;
    }
    worded(phrases, "flight", is_exact)
}

pub(super) fn leg_verbs(leg: &Difference) -> Vec<String> {
    let Difference { before, after, .. } = leg;
    if before.is_null() || after.is_null() {
        return vec![if before.is_null() { "added" } else { "cancelled" }.to_owned()];
    }
    let mut verbs = Vec::new();
    if flight(before) != flight(after) {
        verbs.push(format!("renumbered to {}", flight(after)));
    }
    if leg.differs("departure_airport") || leg.differs("arrival_airport") {
        verbs.push(format!(
            "rerouted to {}–{}",
            text(after, "departure_airport"),
            text(after, "arrival_airport")
        ));
    }
    let shift = |field| time::minutes(text(after, field)) - time::minutes(text(before, field));
    match (shift("departure_time"), shift("arrival_time")) {
        (0, 0) => {}
        (std, sta) if std == sta => verbs.push(format!("retimed {}", time::shift(std))),
        (std, 0) => verbs.push(format!("retimed STD {}", time::shift(std))),
        (0, sta) => verbs.push(format!("retimed STA {}", time::shift(sta))),
        (std, sta) => {
            verbs.push(format!("retimed STD {}, STA {}", time::shift(std), time::shift(sta)));
        }
    }
    verbs.extend(setting(leg, "aircraft_type", "type"));
    verbs.extend(setting(leg, "service_type", "service type"));
    verbs.extend(setting(leg, "operating_carrier", "operating carrier"));
    if leg.differs("rotation_id") {
        let verb = match (before["rotation_id"].is_null(), after["rotation_id"].is_null()) {
            (true, _) => "assigned",
            (_, true) => "unassigned",
            _ => "reassigned",
        };
        verbs.push(verb.to_owned());
    }
    if verbs.is_empty() {
        verbs.push("edited".to_owned());
    }
    verbs
}

/// Describes the new value of a field, if it differs.
fn setting(row: &Difference, field: &str, name: &str) -> Option<String> {
    row.differs(field).then(|| match text(&row.after, field) {
        "" => format!("{name} removed"),
        value if field == "minimum_ground_time" => {
            format!("{name} set to {}", time::interval(value))
        }
        value => format!("{name} set to {value}"),
    })
}

fn other_phrases(rows: &[Difference], table: &str, noun: &str, is_exact: bool) -> Vec<String> {
    let mut phrases: BTreeMap<String, Phrase> = BTreeMap::new();
    for row in rows.iter().filter(|it| it.table == table) {
        let verbs = other_verbs(row);
        if verbs.is_empty() {
            continue;
        }
        let phrase = phrases.entry(verbs.join(", ")).or_default();
        phrase.names.insert(other_name(row));
        phrase.rows += 1;
    }
    worded(phrases, noun, is_exact)
}

/// Names a row that is not a leg.
pub(super) fn other_name(row: &Difference) -> String {
    let named = if row.before.is_null() { &row.after } else { &row.before };
    // The key of a child row begins with that of its owner.
    let owner = row.key.split(',').next().unwrap_or_default();
    match (row.table, text(named, "name")) {
        ("rotations", "") => format!("rotation {owner}"),
        ("rotations", name) => format!("rotation {name}"),
        ("maintenance_periods", _) => format!("maintenance of {owner}"),
        ("ground_time_rules", _) => format!("rule for {} at {owner}", text(named, "aircraft_type")),
        _ => row.key.clone(),
    }
}

/// Describes the change to a row that is not a leg.
pub(super) fn other_verbs(row: &Difference) -> Vec<String> {
    match (row.before.is_null(), row.after.is_null()) {
        (true, true) => return Vec::new(),
        (true, false) => return vec!["added".to_owned()],
        (false, true) => return vec!["deleted".to_owned()],
        (false, false) => {}
    }
    let fields = [
        ("name", "name"),
        ("aircraft_type", "type"),
        ("minimum_ground_time", "minimum ground time"),
        ("time_zone", "time zone"),
        ("airport", "airport"),
        ("description", "description"),
    ];
    let mut verbs: Vec<String> =
        fields.into_iter().filter_map(|(field, name)| setting(row, field, name)).collect();
    if row.differs("starts_at") || row.differs("ends_at") {
        verbs.push("retimed".to_owned());
    }
    let [before, after] = [&row.before, &row.after].map(assigned_rotations);
    for (verb, count) in [
        ("assigned to", after.difference(&before).count()),
        ("unassigned from", before.difference(&after).count()),
    ] {
        if count > 0 {
            verbs.push(format!(
                "{verb} {}",
                counted(u64::try_from(count).unwrap_or(u64::MAX), "rotation")
            ));
        }
    }
    verbs
}

/// Returns the ids of an airplane's rotations.
pub(super) fn assigned_rotations(airplane: &Value) -> BTreeSet<&str> {
    let several = airplane["rotations"].as_array().into_iter().flatten();
    several.chain([&airplane["rotation_id"]]).filter_map(Value::as_str).collect()
}
