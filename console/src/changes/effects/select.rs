//! Reads rows by key from either state of an open transaction.

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;

use crate::error::SqlResult;
use crate::sessions::{FromRow, decode};

/// The maximum number of keys in one statement.
pub(super) const KEYS_MAX: usize = 10_000;

/// Both states, in the order in which pairs of values hold them.
pub(super) const SIDES: [Side; 2] = [Side::Before, Side::After];

/// Runs a SELECT whose only parameter is an array of UUIDs or registrations.
pub(crate) async fn by_keys<T: FromRow>(
    session: &mut Session,
    side: Side,
    select: &str,
    keys: &[String],
) -> SqlResult<Vec<T>> {
    let mut rows = Vec::new();
    for keys in keys.chunks(KEYS_MAX) {
        // Quote the keys, because NULL is a valid registration.
        let array = [Some(format!("{{\"{}\"}}", keys.join("\",\"")))];
        let reply = session.inspect(side, select, &array).await?;
        rows.extend(decode(&reply, session)?);
    }
    Ok(rows)
}

/// Like [`by_keys`] for a SELECT of one column, and returns the values of both states.
pub(super) async fn on_both_sides(
    session: &mut Session,
    select: &str,
    keys: &[String],
) -> SqlResult<Vec<String>> {
    let mut values = Vec::new();
    for side in SIDES {
        values.extend(by_keys::<String>(session, side, select, keys).await?);
    }
    Ok(distinct(values))
}

/// Sorts keys and removes duplicates.
pub(super) fn distinct(mut keys: Vec<String>) -> Vec<String> {
    keys.sort();
    keys.dedup();
    keys
}
