//! Error hints that are specific to the schedule. They map planners' synonyms to tables and columns, and point to the
//! name columns when a name is used as an id. Name resolution itself ignores these synonyms.

use rotabase_engine::sort::SharedSort as _;
use rotabase_executor::names::qualified;
use rotabase_executor::plan::Expr;
use rotabase_executor::tables::Target;
use rotabase_values::PgType;
use rotabase_values::error::{SqlError, SqlState};
use sqlparser::ast;

use super::binder::Binder;
use super::fuzzy;
use crate::catalog::{Catalog, PG_CATALOG, PUBLIC};
use crate::pgbench::pgbench_hint;

/// The main read-only relations with their synonyms, in the singular.
const VIEWS: &[(&str, &[&str])] = &[
    ("schedule_violations", &["violation", "conflict", "problem", "check"]),
    ("events", &["event", "change", "journal", "log", "audit"]),
];

/// Synonyms for columns, each with the hint that names the real columns.
const COLUMNS: &[(&[&str], &str)] = &[
    (
        &[
            "airplane_id",
            "aircraft_id",
            "plane_id",
            "airplane",
            "aircraft",
            "tail",
            "tail_number",
            "registration",
        ],
        "Registrations are in the column \"registration\" of \"airplanes\", and assignments are in \
         \"airplane_rotations\".",
    ),
    (
        &["flight", "flight_id", "flight_no", "flight_designator", "designator"],
        "A flight is identified by the columns \"carrier\", \"flight_number\" and \"suffix\" of \"legs\".",
    ),
    (&["rotation", "rotation_name"], ROTATION_NAMES),
    (
        &["airport_id", "airport", "station", "origin", "destination"],
        "The columns \"departure_airport\" and \"arrival_airport\" of \"legs\" refer to the column \"code\" of \
         \"airports\".",
    ),
    (
        &["std", "sta", "etd", "eta", "departure", "arrival"],
        "Times are in the columns \"departure_time\" and \"arrival_time\" of \"legs\".",
    ),
];

const LEG_NAMES: &str = "Flights are identified by columns of \"legs\": \"carrier\", \"flight_number\", \"suffix\" and \"day_of_origin\".";
const ROTATION_NAMES: &str = "Rotation names are in the column \"name\" of \"rotations\".";

/// Returns the main relations with their synonyms, in the order in which a hint lists them.
fn main_relations() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    let mut tables = Target::ALL.to_vec();
    tables.retain(|it| it.definition().hint_rank.is_some());
    tables.sort_shared_by_key(|it| it.definition().hint_rank);
    tables.into_iter().map(|it| (it.table(), it.definition().synonyms)).chain(VIEWS.iter().copied())
}

/// Returns a hint for an unknown relation name: the pgbench hint, the likely intended relation, or else a list of the
/// main tables. The list is not offered for a name qualified with a schema other than `public`.
pub(super) fn relation_hint(
    catalog: &Catalog,
    schema: Option<&str>,
    name: &str,
    search_path: &[String],
) -> Option<String> {
    if let Some(hint) = pgbench_hint(name) {
        return Some(hint);
    }
    let searched = |it: &&str| match schema {
        Some(schema) => *it == schema,
        None => search_path.iter().any(|searched| searched == it),
    };
    let shown = |schema: &str, name: &str| {
        let found = catalog.find(None, name, search_path).is_some_and(|it| it.schema() == schema);
        if found { name.to_owned() } else { qualified(schema, name) }
    };
    let meant = |names: &[String]| {
        let names: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
        format!("Perhaps you meant to reference the table {}.", names.join(" or the table "))
    };
    let singular = name.strip_suffix('s').unwrap_or(name);
    let has_word = |words: &[&str]| words.iter().any(|word| [name, singular].contains(word));
    if let Some((table, _)) = main_relations().find(|(_, words)| has_word(words))
        && catalog.find(Some(PUBLIC), table, &[]).is_some()
    {
        return Some(meant(&[shown(PUBLIC, table)]));
    }
    // Look for the same name in another schema.
    let elsewhere = catalog.schemas().find(|it| catalog.find(Some(it), name, &[]).is_some());
    if let Some(elsewhere) = elsewhere {
        return Some(meant(&[qualified(elsewhere, name)]));
    }
    let catalogs =
        if schema.is_none() && name.starts_with("pg_") { Some(PG_CATALOG) } else { None };
    let schemas = catalog.schemas().filter(searched).chain(catalogs);
    let entries = schemas.flat_map(|schema| catalog.entries(schema));
    let near = entries.filter_map(|entry| {
        let distance = strsim::levenshtein(entry.name(), name);
        let alike = distance <= fuzzy::DISTANCE_MAX && distance <= name.len() / 2;
        alike.then(|| (distance, shown(entry.schema(), entry.name())))
    });
    let near: Vec<(usize, String)> = near.collect();
    let nearest = near.iter().map(|(distance, _)| *distance).min();
    let nearest = near.into_iter().filter(|(distance, _)| Some(*distance) == nearest);
    let nearest: Vec<String> = nearest.map(|(_, name)| name).collect();
    match nearest.len() {
        1 | 2 => Some(meant(&nearest)),
        _ if schema.is_some_and(|schema| schema != PUBLIC) => None,
        _ => {
            let tables = main_relations().map(|(table, _)| table);
            let there = tables.filter(|table| catalog.find(Some(PUBLIC), table, &[]).is_some());
            let there: Vec<&str> = there.collect();
            let (last, others) = there.split_last()?;
            Some(format!("Available relations include {} and {last}.", others.join(", ")))
        }
    }
}

impl Binder<'_> {
    /// Returns a hint if an unknown column name is a known synonym and a schedule table is in scope.
    pub(super) fn column_hint(&self, column: &ast::Ident) -> Option<String> {
        let is_schedule = |schema: &str| schema == PUBLIC;
        let mut relations = self.scopes.relations().filter_map(|it| it.relation.as_ref());
        if !relations.any(|relation| is_schedule(relation.schema().schema)) {
            return None;
        }
        let (_, hint) = COLUMNS.iter().find(|(words, _)| words.contains(&column.value.as_str()))?;
        Some((*hint).to_owned())
    }

    /// Adds a hint about the name columns if `error` is an invalid UUID literal that was compared with the id column
    /// `other`.
    pub(super) fn hint_name_columns(&self, error: SqlError, other: &Expr) -> SqlError {
        if error.state != SqlState::INVALID_TEXT_REPRESENTATION || other.ty() != PgType::Uuid {
            return error;
        }
        let Some(column) = self.scopes.plain_column(other) else { return error };
        let mut relations = self.scopes.relations().filter_map(|it| it.relation.as_ref());
        let table = relations.find(|it| it.schema().oid == column.origin.0);
        let table = table.map_or("", |relation| &relation.schema().name);
        with_name_hint(error, table, &column.name)
    }
}

/// Adds a hint about the name columns if `error` is an invalid literal for a leg or rotation id in `table.column`.
pub(super) fn with_name_hint(mut error: SqlError, table: &str, column: &str) -> SqlError {
    if error.state != SqlState::INVALID_TEXT_REPRESENTATION || error.hint.is_some() {
        return error;
    }
    let hint = match (table, column) {
        ("legs", "id") | (_, "leg_id" | "next_leg_id" | "other_leg_id") => LEG_NAMES,
        ("rotations", "id") | (_, "rotation_id") => ROTATION_NAMES,
        _ => return error,
    };
    error.hint = Some(hint.to_owned());
    error
}
