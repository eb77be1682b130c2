//! Detects names that are both a zone of the tz database and a fixed-offset abbreviation, such as `CET`.

use jiff::Timestamp;

use super::abbreviation::{self, Abbreviation};
use crate::error::{SqlError, SqlState};

/// 2000-01-01 UTC. Earlier transitions, such as those of `EST`, do not affect schedules.
const TRANSITIONS_SINCE: Timestamp = Timestamp::constant(946_684_800, 0);

/// Returns a warning if the zone `name` changes its offset while `AT TIME ZONE name` does not. As in PostgreSQL,
/// `AT TIME ZONE` looks up abbreviations before zones.
pub fn warning(name: &str) -> Option<SqlError> {
    let Abbreviation::Fixed(..) = abbreviation::find(&name.to_ascii_lowercase())? else {
        return None;
    };
    super::zone::database().get(name).ok()?.following(TRANSITIONS_SINCE).next()?;
    let message = format!("time zone \"{name}\" is also the abbreviation of a fixed UTC offset");
    let detail = format!(
        "The airport's UTC offsets follow daylight saving time, but AT TIME ZONE '{name}' does not."
    );
    let hint = "Use the name of a region, such as Europe/Berlin.";
    Some(SqlError::new(SqlState::WARNING, message).with_detail(detail).with_hint(hint))
}
