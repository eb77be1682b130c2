//! Interprets the times of a Data form in the form's time zone. A request without the field `zone` means UTC.

use rotabase_queries::error::error;

use super::rows::Fields;
use super::tables::{Column, Kind, given};
use crate::error::Result;
use crate::sessions::AuthenticatedRequest;

/// Has a row unless exactly one instant has the local time `$1` in the zone `$2`.
const IS_NOT_UNIQUE: &str = "SELECT 1 FROM generate_series(-120, 120, 30) minutes
    WHERE (($1::timestamp AT TIME ZONE $2::text) + minutes * interval '1 minute') AT TIME ZONE $2::text = $1::timestamp
    HAVING count(*) <> 1";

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

    if request.finds(IS_NOT_UNIQUE, &[time, zone]).await? {
        let error = error!(INVALID_PARAMETER_VALUE, "{time} is not a unique time in {zone}")
            .with_detail("A clock change repeats or skips this time.")
            .with_hint("Add its UTC offset, as in 2027-10-31 02:15+02.");
        return Err(error.into());
    }
    Ok(Some(format!("{time} {zone}")))
}

fn is_local(time: &str) -> bool {
    let clock = time.get(11..).unwrap_or_default().to_lowercase();
    let clock = clock.trim_end_matches("am").trim_end_matches("pm");
    let has_zone = clock.contains(|it: char| it.is_alphabetic() || it == '+' || it == '-');
    !has_zone && !time.ends_with("infinity")
}
