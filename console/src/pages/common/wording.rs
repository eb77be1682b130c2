//! Rewords the database's errors for planners, who see forms and not SQL.

use rotabase_queries::error::{SqlError, SqlState};

/// The terms of SQL in messages, and their replacements.
const TERMS: [(&str, &str); 4] = [
    ("needs HORIZON", "needs a last day"),
    ("needs SENT_ON", "needs the date of the message"),
    ("airplane ", "aircraft "),
    ("minimum_ground_time", "minimum ground time"),
];

/// The noun for the row that the columns of a key identify.
const KEYS: [(&str, &str); 7] = [
    ("code", "Airport"),
    ("airport", "Airport"),
    ("registration", "Aircraft"),
    ("rotation", "Rotation"),
    ("rotation_id", "Rotation"),
    ("airport, aircraft_type", "The rule for"),
    ("registration, rotation_id", "The assignment"),
];

/// Returns an error as a planner should read it.
pub(super) fn for_planners(error: &SqlError) -> SqlError {
    let mut error = error.clone();
    if let Some(message) = of_key(&error) {
        (error.message, error.detail) = (message, None);
    }
    for text in [Some(&mut error.message), error.detail.as_mut()].into_iter().flatten() {
        *text = TERMS
            .into_iter()
            .fold(std::mem::take(text), |text, (term, word)| text.replace(term, word));
    }
    error
}

/// Turns a detail such as `Key (code)=(ANR) already exists.` into `Airport ANR already exists.` It keeps the lines that
/// locate the row in a file.
fn of_key(error: &SqlError) -> Option<String> {
    let (location, rest) = error.detail.as_deref()?.split_once("Key (")?;
    let (columns, rest) = rest.split_once(")=(")?;
    let (value, rest) = rest.split_once(") ")?;
    let (_, noun) = KEYS.into_iter().find(|it| it.0 == columns)?;
    let fault = match error.state {
        SqlState::UNIQUE_VIOLATION => "already exists",
        SqlState::FOREIGN_KEY_VIOLATION if rest.starts_with("is not present") => "does not exist",
        _ => return None,
    };
    let more = rest.split_once('\n').map_or("", |it| it.1);
    Some(format!("{noun} {value} {fault}. {} {more}", location.trim()).trim().to_owned())
}
