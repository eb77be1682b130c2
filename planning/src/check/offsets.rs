//! Compares the UTC offsets of legs with the airports' stored or known time zones.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, AirportCode, Leg, LegEnd, UtcTime};
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rotabase_values::wording::listed;

use super::collector::Collector;
use super::report::FindingKind;
use super::wording::route;
use crate::FiledLinks;
use crate::open_legs::is_flown;

/// The number of flights that the finding of an unknown airport names.
const FLIGHTS_LISTED_MAX: usize = 4;

/// Returns an airport's UTC offset in minutes at a point in time, if its time zone is known.
pub type ZoneOffsets<'a> = &'a dyn Fn(AirportCode, UtcTime) -> Option<i32>;

/// Reports the legs whose offsets are wrong, and the airports that have no time zone.
pub(super) fn check(
    legs: &[Leg],
    zones: ZoneOffsets<'_>,
    filed: &dyn Fn(&Leg) -> FiledLinks,
    found: &mut Collector<'_>,
    cancel: &Cancel,
) -> Result<()> {
    let mut unknown: BTreeMap<AirportCode, Vec<&Leg>> = BTreeMap::new();
    for leg in legs {
        cancel.check()?;
        let mut wrong = Vec::new();
        for LegEnd { airport, time, offset: stored } in LegEnd::both(leg) {
            match zones(airport, time) {
                // Zero is also the default, so it counts only in a filed leg.
                Some(right)
                    if right != stored && (stored != 0 || filed(leg).operation.is_some()) =>
                {
                    wrong.push(format!(
                        "{} at {airport} instead of {}",
                        offset_text(stored),
                        offset_text(right)
                    ));
                }
                None if is_flown(leg) => unknown.entry(airport).or_default().push(leg),
                _ => {}
            }
        }
        if !wrong.is_empty() {
            let message = format!("{} has {}", route(leg), wrong.join(", and "));
            found.add(FindingKind::UtcOffset, message, leg, None);
        }
    }

    for (airport, legs) in unknown {
        cancel.check()?;
        report_unknown(airport, &legs, found);
    }
    Ok(())
}

fn report_unknown(airport: AirportCode, legs: &[&Leg], found: &mut Collector<'_>) {
    let flights: BTreeSet<_> = legs.iter().map(|leg| leg.designator.flight).collect();
    let flights = listed(flights.into_iter().map(AggregateId::Flight), FLIGHTS_LISTED_MAX);
    let message =
        format!("{airport} is unknown, so the UTC offsets of {flights} were not checked there");
    for leg in legs {
        found.add(FindingKind::UnknownAirport, message.clone(), leg, None);
    }
}

/// Formats an offset as in an SSIM record, such as `+0530`.
pub fn offset_text(minutes: i32) -> String {
    let sign = if minutes < 0 { '-' } else { '+' };
    let minutes = minutes.unsigned_abs();
    format!("{sign}{:02}{:02}", minutes / 60, minutes % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_storable_offset_has_a_text() {
        assert_eq!([330, -210, i32::MIN].map(offset_text), ["+0530", "-0330", "-3579139408"]);
    }
}
