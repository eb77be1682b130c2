//! Rewords the database's errors for planners, who see forms and not SQL.

use rotabase_database::session::Cause;
use rotabase_queries::error::SqlError;

use crate::error::HttpError;

/// The terms of SQL in messages, and their replacements.
const TERMS: [(&str, &str); 4] = [
    ("needs HORIZON", "needs a last day"),
    ("needs SENT_ON", "needs the date of the message"),
    ("airplane ", "aircraft "),
    ("minimum_ground_time", "minimum ground time"),
];

/// The words that precede the key of a table's row.
const NOUNS: [(&str, &str); 5] = [
    ("airports", "Airport"),
    ("airplanes", "Aircraft"),
    ("rotations", "Rotation"),
    ("ground_time_rules", "The rule for"),
    ("airplane_rotations", "The assignment"),
];

/// Returns an error as a planner should read it.
pub(crate) fn for_planners(refusal: &HttpError) -> SqlError {
    let mut error = refusal.error.clone();
    if let Some(fault) = refusal.cause.as_deref().and_then(of_key) {
        error.message =
            [fault].into_iter().chain(error.context.take()).collect::<Vec<_>>().join(" ");
        // The first line repeats the key. Any others list the bad rows of a file.
        error.detail = error.detail.and_then(|it| Some(it.split_once('\n')?.1.to_owned()));
    }
    for text in [Some(&mut error.message), error.detail.as_mut(), error.context.as_mut()]
        .into_iter()
        .flatten()
    {
        *text = TERMS
            .into_iter()
            .fold(std::mem::take(text), |text, (term, word)| text.replace(term, word));
    }
    error
}

/// Describes a duplicate or missing key, as in `Airport ANR already exists.`
fn of_key(cause: &Cause) -> Option<String> {
    let (table, key, fault) = match cause {
        Cause::DuplicateKey { table, key } => (table, key, "already exists"),
        Cause::MissingRow { table, key } => (table, key, "does not exist"),
        _ => return None,
    };
    NOUNS.iter().find(|it| it.0 == *table).map(|(_, noun)| format!("{noun} {key} {fault}."))
}
