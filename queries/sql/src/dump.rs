//! Recognises the sessions that write and load a dump of `pg_dump`.
//!
//! One dump must load into PostgreSQL, which stores every value, and into Rotabase, which computes the maintained columns
//! and the read-only relations.

use regex::Regex;
use rotabase_executor::relation::{PUBLIC, RelationKind, RelationSchema};
use rotabase_values::context::Settings;
use rotabase_values::error::{SqlError, error};

use crate::catalog::is_house_rule_relation;

/// The start of the query with which `pg_dump` expands a table pattern, before it lists the relations.
const LOOKUP: &str = "SELECT c.oid\nFROM pg_catalog.pg_class c\n";

/// The text before that query's regular expression for the name. The pattern `*` has none.
const NAME_CONDITION: &str = "c.relname OPERATOR(pg_catalog.~) '";

/// The relation name in a pattern of `pg_dump`, such as that of `--table`. `None` matches every name.
#[derive(Debug)]
pub struct TablePattern(Option<Regex>);

impl TablePattern {
    /// Returns the pattern that `query` expands, if it is such a query.
    pub fn of_query(query: &str) -> Option<Self> {
        let Some((_, literal)) = query.strip_prefix(LOOKUP)?.split_once(NAME_CONDITION) else {
            return Some(Self(None));
        };
        Some(Self(Some(Regex::new(literal.split_once('\'')?.0).ok()?)))
    }

    /// Returns whether the pattern selects a relation.
    pub(crate) fn selects(&self, relation: &RelationSchema) -> bool {
        if is_selected_by_name(relation) {
            let exact = format!("^({})$", relation.name);
            return self.0.as_ref().is_some_and(|it| it.as_str() == exact);
        }
        self.0.as_ref().is_none_or(|it| it.is_match(&relation.name))
    }
}

/// Returns whether a relation is `events` or a history, rather than current data.
pub(crate) fn is_history(relation: &RelationSchema) -> bool {
    relation.schema == PUBLIC && (relation.name == "events" || relation.name.ends_with("_history"))
}

/// Returns whether no wildcard selects a relation, because it is a large history or checks the whole schedule.
fn is_selected_by_name(relation: &RelationSchema) -> bool {
    let is_report =
        matches!(&*relation.name, "schedule_findings" | "fleet_requirements" | "unassigned_legs")
            || is_house_rule_relation(&relation.name);
    is_history(relation) || (relation.schema == PUBLIC && is_report)
}

/// Returns whether a dump omits a relation that no pattern selects and no view reads.
pub(crate) fn is_optional(relation: &RelationSchema) -> bool {
    is_selected_by_name(relation) || (relation.schema == PUBLIC && relation.name == "leg_details")
}

/// Returns whether the session belongs to `pg_dump`. `PGAPPNAME` replaces its name, but not the settings with which it
/// starts.
pub fn is_dumping(settings: &Settings) -> bool {
    settings.application_name == "pg_dump"
        || (settings.search_path.iter().all(String::is_empty)
            && settings.all.get("synchronize_seqscans").is_some_and(|it| it == "off"))
}

/// Returns whether the session has the settings with which every dump starts, in psql and in `pg_restore`.
pub fn is_restoring(settings: &Settings) -> bool {
    settings.search_path.iter().all(String::is_empty)
        && settings.all.get("check_function_bodies").is_some_and(|it| it == "off")
}

/// Returns whether a relation is a read-only one of the schedule, whose dumped rows only PostgreSQL can store.
pub fn is_read_only(relation: &RelationSchema) -> bool {
    relation.schema == PUBLIC && relation.kind == RelationKind::View
}

/// Returns the warning for the dumped rows of a read-only relation.
pub fn skipped_rows(relation: &RelationSchema) -> SqlError {
    error!(WARNING, "skipping the dumped rows of \"{}\"", relation.name)
        .with_detail("The relation is read-only, and shows this database's own data.")
        .with_hint("Only a backup preserves histories, scenarios and SSIM filings.")
}
