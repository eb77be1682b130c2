//! Rewords the database's errors for planners, who see forms and not SQL.

use rotabase_database::internal::session::Cause;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::tables::Target;

use super::fields::FIELDS;
use crate::error::HttpError;

/// Returns an error as a planner should read it.
pub(crate) fn for_planners(refusal: &HttpError) -> SqlError {
    let mut error = refusal.error.clone();
    if let Some(fault) = fault(refusal) {
        // The error of a file has a context, and its detail lists the bad rows. Any other detail repeats the input.
        error.detail = error.detail.filter(|_| error.context.is_some());
        error.message =
            [fault].into_iter().chain(error.context.take()).collect::<Vec<_>>().join(" ");
    }
    error
}

/// Returns the sentence that replaces the message of a common error.
pub(crate) fn fault(refusal: &HttpError) -> Option<String> {
    let fault = refusal.cause.as_deref().and_then(of_key);
    fault.or_else(|| of_null(&refusal.error)).or_else(|| of_period(&refusal.error))
}

/// Describes a missing value, as in `The minimum ground time is missing.`
fn of_null(error: &SqlError) -> Option<String> {
    let column = error.column.as_deref().filter(|_| error.state == SqlState::NOT_NULL_VIOLATION)?;
    FIELDS.iter().find(|it| it.0 == column).map(|(_, name)| format!("The {name} is missing."))
}

/// Describes a maintenance period whose times are in the wrong order.
fn of_period(error: &SqlError) -> Option<String> {
    let is_reversed = error.constraint.as_deref() == Some("maintenance_periods_time_check");
    is_reversed.then(|| "The maintenance period must end after it starts.".to_owned())
}

/// Describes a duplicate or missing key, as in `Airport ANR already exists.`
fn of_key(cause: &Cause) -> Option<String> {
    let (table, key, fault) = match cause {
        Cause::DuplicateKey { table, key } => (table, key, "already exists"),
        Cause::MissingRow { table, key } => (table, key, "does not exist"),
        _ => return None,
    };
    let noun = match Target::of_table(table)? {
        Target::Airports => "Airport",
        Target::Airplanes => "Aircraft",
        Target::Rotations => "Rotation",
        Target::GroundTimeRules => "The rule for",
        Target::AirplaneRotations => "The assignment",
        Target::Legs | Target::MaintenancePeriods => return None,
    };
    Some(format!("{noun} {key} {fault}."))
}

/// Converts the first letter to upper case.
pub(crate) fn capitalised(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().into_iter().flat_map(char::to_uppercase).chain(rest).collect()
}
