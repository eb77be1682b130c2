//! Compares the UTC offsets of SSIM files with the airports' stored or known time zones.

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
    for leg in legs.iter().filter(|leg| sources.with_offsets.contains(&leg.id)) {
        cancel.check()?;
        let wrong = wrong_offsets(leg, zones);
        if !wrong.is_empty() {
            let message = format!("{} has {}", route(leg), wrong.join(", and "));
            found.add(FindingKind::UtcOffset, message, leg, None);
        }
    }
    Ok(())
}

fn wrong_offsets(leg: &Leg, zones: ZoneOffsets<'_>) -> Vec<String> {
    let ends = [
        (leg.designator.departure_airport, leg.block.departure(), leg.departure_utc_offset_minutes),
        (leg.arrival_airport, leg.block.arrival(), leg.arrival_utc_offset_minutes),
    ];
    let wrong = ends.into_iter().filter_map(|(airport, time, filed)| {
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
