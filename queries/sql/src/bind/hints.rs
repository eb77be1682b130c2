//! Hints that are specific to the schedule. They map planners' synonyms to tables and columns, and point to the
//! name columns when a name is used as an id. Name resolution itself ignores these synonyms.

use rotabase_executor::names::qualified;
use rotabase_executor::plan::Expr;
use rotabase_executor::relation::RelationSchema;
use rotabase_executor::tables::Target;
use rotabase_values::PgType;
use rotabase_values::context::notifications::VIOLATIONS_CHANNEL;
use rotabase_values::error::{SqlError, SqlState, error};
use rotabase_values::functions::Callee;

use super::binder::Binder;
use super::copy::PseudoTable;
use super::copy_schedule::ScheduleFormat::{Messages, Ssim};
use super::fuzzy;
use crate::catalog::{Catalog, PG_CATALOG, PUBLIC};
use crate::pgbench::pgbench_hint;
use crate::topics::{SETTINGS, SUBSCRIPTIONS, VIOLATIONS, action_hint, topic_hint};

/// The main read-only relations with their synonyms, in the singular.
const VIEWS: &[(&str, &[&str])] = &[
    ("schedule_violations", &["violation", "conflict", "problem", "check", "finding"]),
    ("events", &["event", "change", "journal", "log", "audit", "history"]),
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
         \"airplane_rotations\". To give a leg an airplane, set its \"rotation_id\" to a \
         rotation of that airplane. \"airplane_legs\" shows the legs with their registrations.",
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
    (
        &["date", "day", "flight_date", "departure_date"],
        "The date of a flight is in the column \"day_of_origin\" of \"legs\".",
    ),
    (
        &["status", "cancelled", "canceled", "delay", "delayed"],
        "Legs have no status. Cancel one with DELETE, or delay it with \
         CALL delay_leg(id, interval).",
    ),
];

/// Names for the availability of an airplane, which is no column.
const AIRPLANE_STATES: &[&str] = &["status", "available", "active", "grounded", "in_service"];
const MAINTENANCE: &str = "Airplanes have no status. To take one out of service, insert a row into \
    \"maintenance_periods\" with its registration, starts_at and ends_at.";

/// The number of relations whose columns one hint lists.
const LISTED_RELATIONS_MAX: usize = 3;

const LEG_NAMES: &str = "Flights are identified by columns of \"legs\": \"carrier\", \"flight_number\", \"suffix\" and \"day_of_origin\".";
const FLIGHT_NUMBERS: &str =
    "A designator such as LH400 has two columns: carrier = 'LH' and flight_number = 400.";
const ROTATION_NAMES: &str = "Rotation names are in the column \"name\" of \"rotations\".";

/// Returns the main relations with their synonyms, in the order in which a hint lists them.
fn main_relations() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    let mut tables = Target::ALL.to_vec();
    tables.retain(|it| it.definition().hint_rank.is_some());
    tables.sort_by_key(|it| it.definition().hint_rank);
    tables.into_iter().map(|it| (it.table(), it.definition().synonyms)).chain(VIEWS.iter().copied())
}

/// Returns the main relation for which `name` is a synonym, in the singular or the plural.
fn main_relation(name: &str) -> Option<&'static str> {
    let singular = name.strip_suffix('s').unwrap_or(name);
    let has_word = |words: &[&str]| words.iter().any(|word| [name, singular].contains(word));
    main_relations().find(|(_, words)| has_word(words)).map(|(table, _)| table)
}

/// Returns the hint for `SHOW name`, where `name` is no setting.
pub fn show_hint(name: &str) -> String {
    match (main_relation(name), topic_hint(name)) {
        (Some(table), _) => format!("Use SELECT * FROM {table}."),
        (None, topic) => topic.unwrap_or(SETTINGS).to_owned(),
    }
}

/// Returns the warning for `LISTEN` on a channel that is named after the schedule's data, but gets no changes of it.
pub(super) fn listen_warning(channel: &str) -> Option<SqlError> {
    if channel == VIOLATIONS_CHANNEL || !channel.split('_').any(|it| main_relation(it).is_some()) {
        return None;
    }

    let warning = error!(WARNING, "only NOTIFY sends on channel \"{channel}\"");
    let hint = format!("For new violations, use LISTEN {VIOLATIONS_CHANNEL}. {SUBSCRIPTIONS}");
    Some(warning.with_hint(hint))
}

/// Returns the hint for a write to the read-only relation `name`.
pub(super) fn read_only_hint(name: &str) -> String {
    let tables = Target::list(Target::ALL);
    match name.rsplit('_').next() {
        Some("scenarios") => "Use CALL create_scenario() and CALL drop_scenario().".to_owned(),
        Some("events" | "changes" | "history") => format!(
            "Every write to a table appends its events, and CALL undo reverts a change. \
             The tables are {tables}."
        ),
        Some("violations" | "findings") => {
            format!("Remove the cause, for example with UPDATE legs. {VIOLATIONS}")
        }
        _ => format!("Write to the underlying table. The tables are {tables}."),
    }
}

/// Returns the hint for a column that the target of a write or of `COPY` lacks.
pub(super) fn target_column_hint(schema: &RelationSchema, name: &str) -> Option<String> {
    if schema.schema != PUBLIC {
        return None;
    }

    let columns: Vec<&str> = schema.declared_columns().iter().map(|it| &*it.name).collect();
    let mut guess = fuzzy::ColumnSuggestion::default();
    for column in &columns {
        guess.consider(0, &schema.name, column, name);
    }

    // A target column cannot be qualified, so the suggestion must not be either.
    guess
        .unqualified_hint()
        .or_else(|| Some(schedule_column_hint(name, &[(&schema.name, columns)])))
}

/// Returns the hint for a name that is no column of the `relations`, each of which is given with its columns.
fn schedule_column_hint(name: &str, relations: &[(&str, Vec<&str>)]) -> String {
    let folded = name.to_ascii_lowercase();
    let has = |table: &str| relations.iter().any(|(relation, _)| *relation == table);
    if has("airplanes") && !has("legs") && AIRPLANE_STATES.contains(&folded.as_str()) {
        return MAINTENANCE.to_owned();
    }
    if let Some((_, hint)) = COLUMNS.iter().find(|(words, _)| words.contains(&folded.as_str())) {
        return (*hint).to_owned();
    }

    let mut sentences = Vec::new();
    if folded != name {
        sentences.push("Double quotes enclose a name. Write a string in single quotes.".to_owned());
    }
    sentences.extend(relations.iter().take(LISTED_RELATIONS_MAX).map(|(relation, columns)| {
        format!("The columns of \"{relation}\" are {}.", columns.join(", "))
    }));
    sentences.join(" ")
}

/// Returns the hint for a name that only `COPY` accepts.
fn copy_target_hint(name: &str) -> Option<String> {
    let (purpose, columns) = match PseudoTable::named(name)? {
        PseudoTable::Schedule => {
            ("recognises its file: SSIM, messages, a CSV file or a workbook", "")
        }
        PseudoTable::File(Ssim) => ("imports and exports SSIM files", ""),
        PseudoTable::File(Messages) => ("imports and exports SSM and ASM messages", ""),
        PseudoTable::LegRotations => {
            ("assigns legs to rotations", " and its column \"rotation_id\"")
        }
    };
    Some(format!(
        "\"{name}\" is a target of COPY, not a table. COPY {name} {purpose}. \
         To query or change the legs, use the table \"legs\"{columns}."
    ))
}

/// Returns a hint for an unknown relation name: the hint for pgbench or for a target of `COPY`, the likely intended
/// relation, or else a list of the main tables. The list is not offered for a name qualified with a schema other than
/// `public`.
pub(super) fn relation_hint(
    catalog: &Catalog,
    schema: Option<&str>,
    name: &str,
    search_path: &[String],
) -> Option<String> {
    if let Some(hint) = pgbench_hint(name) {
        return Some(hint);
    }
    if schema.is_none()
        && let Some(hint) = copy_target_hint(name)
    {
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
    if let Some(table) = main_relation(name)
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
    /// Returns a hint for an unknown column, if a table or view of the schedule is in scope.
    pub(super) fn column_hint(&self, name: &str) -> Option<String> {
        let relations = self.scopes.relations().filter_map(|relation| {
            let table = relation.table.as_ref().filter(|table| table.schema == PUBLIC)?;
            Some((table.name.as_str(), relation.columns.iter().map(|it| &*it.name).collect()))
        });
        let relations: Vec<_> = relations.collect();
        (!relations.is_empty()).then(|| schedule_column_hint(name, &relations))
    }

    /// Replaces the general hint of an undefined function, if `name` resembles a feature of Rotabase.
    pub(super) fn hint_function(&self, error: SqlError, name: &str) -> SqlError {
        if error.state != SqlState::UNDEFINED_FUNCTION || name.starts_with("pg_") {
            return error;
        }
        if name == "suggest_fixes" {
            return error.with_hint(
                "Use suggest_fixes(kind, leg_id) with the values of a row of \
                 \"schedule_violations\".",
            );
        }

        // An existing function was only called with the wrong arguments.
        let overloads = self.catalog.functions().named(name);
        if overloads.iter().any(|it| !matches!(it.callee, Callee::Procedure(_))) {
            return error;
        }
        match action_hint(name) {
            Some(hint) => error.with_hint(hint),
            None => error,
        }
    }

    /// Adds a hint about the name columns if `error` is an invalid literal that was compared with the column `other`.
    pub(super) fn hint_name_columns(&self, error: SqlError, other: &Expr) -> SqlError {
        if error.state != SqlState::INVALID_TEXT_REPRESENTATION {
            return error;
        }
        let Some(column) = self.scopes.plain_column(other) else { return error };
        if other.ty() != PgType::Uuid && column.name != "flight_number" {
            return error;
        }

        let mut relations = self.scopes.relations().filter_map(|it| it.relation.as_ref());
        let table = relations.find(|it| it.schema().oid == column.origin.0);
        let table = table.map_or("", |relation| &relation.schema().name);
        with_name_hint(error, table, &column.name)
    }
}

/// Adds a hint about the name columns if `error` is an invalid literal for an id or flight number in `table.column`.
pub(super) fn with_name_hint(mut error: SqlError, table: &str, column: &str) -> SqlError {
    if error.state != SqlState::INVALID_TEXT_REPRESENTATION || error.hint.is_some() {
        return error;
    }
    let hint = match (table, column) {
        ("legs", "id") | (_, "leg_id" | "next_leg_id" | "other_leg_id") => LEG_NAMES,
        ("rotations", "id") | (_, "rotation_id") => ROTATION_NAMES,
        (_, "flight_number") => FLIGHT_NUMBERS,
        _ => return error,
    };
    error.hint = Some(hint.to_owned());
    error
}
