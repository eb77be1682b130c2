//! Compares the UTC offsets of legs with the airports' stored or known time zones.

use rotabase_engine::schedule::{AirportCode, Leg, UtcTime};
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use super::collector::{Collector, Sources, route};
use super::report::FindingKind;

/// Returns an airport's UTC offset in minutes at a point in time, if its time zone is known.
pub type ZoneOffsets<'a> = &'a dyn Fn(AirportCode, UtcTime) -> Option<i32>;

/// Reports the legs whose filed offsets are wrong.
pub(super) fn check(
    legs: &[Leg],
    zones: ZoneOffsets<'_>,
    sources: &Sources,
    found: &mut Collector<'_>,
    cancel: &Cancel,
) -> Result<()> {
    for leg in legs {
        cancel.check()?;
        let wrong = wrong_offsets(leg, zones, sources.with_offsets.contains(&leg.id));
        if !wrong.is_empty() {
            let message = format!("{} has {}", route(leg), wrong.join(", and "));
            found.add(FindingKind::UtcOffset, message, leg, None);
        }
    }
    Ok(())
}

/// Describes the wrong offsets of a leg. Zero is also the default, so it counts only if the offsets `are_stated`.
fn wrong_offsets(leg: &Leg, zones: ZoneOffsets<'_>, are_stated: bool) -> Vec<String> {
    let ends = [
        (leg.designator.departure_airport, leg.block.departure(), leg.departure_utc_offset_minutes),
        (leg.arrival_airport, leg.block.arrival(), leg.arrival_utc_offset_minutes),
    ];
    let ends = ends.into_iter().filter(|(_, _, filed)| are_stated || *filed != 0);
    let wrong = ends.filter_map(|(airport, time, filed)| {
        let right = zones(airport, time).filter(|right| *right != filed)?;
        Some(format!("{} at {airport} instead of {}", offset_text(filed), offset_text(right)))
    });
    wrong.collect()
}

/// Formats an offset as in an SSIM record, such as `+0530`.
pub fn offset_text(minutes: i32) -> String {
    let sign = if minutes < 0 { '-' } else { '+' };
    format!("{sign}{:02}{:02}", minutes.abs() / 60, minutes.abs() % 60)
}
