//! Functions and operators on dates, times, timestamps and intervals.

pub(super) mod arithmetic;
pub(super) mod buckets;
pub(super) mod convert;
pub(super) mod make;
pub(super) mod part;
pub(super) mod trunc;
pub(super) mod zone;

use crate::context::EvalContext;

/// Returns the session's time zone.
fn session_zone(context: &EvalContext) -> &jiff::tz::TimeZone {
    &context.settings.time_zone
}
