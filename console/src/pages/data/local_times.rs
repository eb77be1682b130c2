//! Interprets the times of a Data form in the form's time zone. A request without the field `zone` means UTC.

use rotabase_queries::error::error;

use super::rows::Fields;
use super::tables::{Column, Kind, given};
use crate::error::Result;
use crate::sessions::AuthenticatedRequest;

/// Selects the UTC offset, in minutes, of each instant that has the local time `$1` in the zone `$2`.
const OFFSETS: &str =
    "SELECT (extract(epoch FROM $1::timestamp - (instant AT TIME ZONE 'UTC')) / 60)::int
    FROM (SELECT ($1::timestamp AT TIME ZONE $2::text) + minutes * interval '1 minute' AS instant
          FROM generate_series(-120, 120, 30) minutes) near
    WHERE instant AT TIME ZONE $2::text = $1::timestamp ORDER BY instant";

/// Returns the entered value of a column, with the form's time zone if it is a time that has none of its own.
pub(super) async fn entered(
    request: &AuthenticatedRequest,
    column: &Column,
    fields: &Fields,
) -> Result<Option<String>> {
    let value = given(column.kind, fields.get(column.name).map_or("", String::as_str))?;
    let zone = fields.get("zone").filter(|it| !it.is_empty() && column.kind == Kind::Time);
    let (Some(time), Some(zone)) = (&value, zone) else { return Ok(value) };

    // An unedited time keeps its offset, because an hour repeats when the clocks go back.
    let field = |prefix: &str| fields.get(&format!("{prefix}_{}", column.name));
    if let Some(stored) = field("stored").filter(|_| field("initial") == Some(time)) {
        return Ok(Some(stored.clone()));
    }
    if !is_local(time) {
        return Ok(value);
    }

    let error = match request.rows::<i64>(OFFSETS, &[time, zone]).await?[..] {
        [_] => return Ok(Some(format!("{time} {zone}"))),
        [] => error!(INVALID_PARAMETER_VALUE, "{time} does not exist in {zone}")
            .with_hint("Enter a time before or after the clocks go forward."),
        [first, .., last] => {
            let [first, last] = [first, last].map(offset);
            error!(INVALID_PARAMETER_VALUE, "{time} occurs twice in {zone}").with_hint(format!(
                "Enter {time}{first} for the time before the clocks go back, or {time}{last}."
            ))
        }
    };
    Err(error.into())
}

fn offset(minutes: i64) -> String {
    let sign = if minutes < 0 { '-' } else { '+' };
    format!("{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60)
}

fn is_local(time: &str) -> bool {
    let clock = time.get(11..).unwrap_or_default().to_lowercase();
    let clock = clock.trim_end_matches("am").trim_end_matches("pm");
    let has_zone = clock.contains(|it: char| it.is_alphabetic() || it == '+' || it == '-');
    !has_zone && !time.ends_with("infinity")
}
