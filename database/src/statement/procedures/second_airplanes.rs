//! Warns of the rotations and maintenance periods that a merge or an undo puts on a second airplane.

use rotabase_engine::schedule::table_name;
use rotabase_queries::error::{Result, error};
use rotabase_queries::planning::scenario::{SecondAirplane, second_airplanes};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::CommandRequest;
use rotabase_queries::types::wording::counted;
use rotabase_queries::undo::Limits;

use crate::state::session::api::{Notice, Severity};
use crate::state::session::notices::TypedNotice;
use crate::state::session::outcome::Listed;

/// The number of rotations, and of periods, that a warning names.
const ROWS_LISTED: usize = 100;

/// Returns the warnings for the `commands` of a `procedure`. They name only the rows of the `readable` tables.
pub(super) fn warnings(
    (procedure, commands): (&str, &[CommandRequest]),
    snapshot: &Snapshot,
    readable: &[&str],
    limits: &Limits,
) -> Result<Vec<TypedNotice>> {
    let found = second_airplanes(snapshot, commands, limits)?;
    let mut warnings = Vec::new();
    for (table, one, many) in [
        (table_name::AIRPLANE_ROTATIONS, "rotation", "rotations"),
        (table_name::MAINTENANCE_PERIODS, "maintenance period", "maintenance periods"),
    ] {
        let rows: Vec<_> = found.iter().filter(|it| it.table == table).collect();
        let rows = Listed::first(ROWS_LISTED, rows.into_iter());
        if rows.count == 0 {
            continue;
        }

        let count = counted(rows.count, one, many);
        let mut error = error!(WARNING, "the {procedure} puts {count} on a second airplane")
            .with_hint(format!("If that is not intended, delete the extra rows from {table}."));
        if readable.contains(&table) {
            error = error.with_detail(rows.lines(|it| line(it)).join("\n"));
        }
        warnings.push(Notice { severity: Severity::Warning, error }.into());
    }
    Ok(warnings)
}

fn line(row: &SecondAirplane) -> String {
    let airplanes: Vec<_> = row.airplanes.iter().map(ToString::to_string).collect();
    format!("Airplanes {} have {}.", airplanes.join(" and "), row.name)
}
