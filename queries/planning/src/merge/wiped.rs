//! Finds the carriers whose legs on a file's dates have all been deleted, so that the file's legs load again.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Carrier, FlightId, UtcTime};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;

use super::coverage::{Coverage, Period, flight_dates};

/// Returns whether one of `flights` has a stored leg on a file's dates.
pub(super) fn flights_have_legs(
    snapshot: &Snapshot,
    cancel: &Cancel,
    flights: impl IntoIterator<Item = FlightId>,
    coverage: &Coverage,
) -> Result<bool> {
    for flight in flights {
        cancel.check()?;
        let rows = snapshot.legs_of_flight(flight)?;
        let dates = flight_dates(rows.iter().map(|row| &row.leg));
        if dates.into_iter().any(|it| coverage.periods.is_empty() || coverage.has_date(it)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a carrier has a stored leg in the periods of a file, or any leg if the file has no period.
pub(super) fn has_legs(
    snapshot: &Snapshot,
    cancel: &Cancel,
    carrier: Carrier,
    coverage: &Coverage,
) -> Result<bool> {
    if coverage.periods.is_empty() {
        return Ok(snapshot.has_legs_between(carrier, i32::MIN, i32::MAX)?);
    }

    // A UTC date can differ from the day of origin by one, so only the legs show the dates at the ends of a period.
    let mut has_legs_at_ends = false;
    for &Period { from, to, utc, .. } in coverage.stated_periods() {
        cancel.check()?;
        let margin = i32::from(utc);
        if snapshot.has_legs_between(carrier, from + margin, to - margin)? {
            return Ok(true);
        }
        has_legs_at_ends |= utc && snapshot.has_legs_between(carrier, from - 1, to + 1)?;
    }
    if !has_legs_at_ends {
        return Ok(false);
    }

    // Only the flights that depart within the periods can have such legs.
    let mut flights = BTreeSet::new();
    for &Period { from, to, .. } in coverage.stated_periods() {
        let midnight = |day: i32| UtcTime(i64::from(day) * DAY);
        snapshot.visit_departures((midnight(from), midnight(to + 1)), &mut |ids| {
            let legs = snapshot.legs(ids)?.into_iter().flatten().map(|row| row.leg);
            let near = legs.filter(|it| it.carrier() == carrier);
            flights.extend(near.map(|it| it.designator.flight));
            cancel.check()
        })?;
    }
    flights_have_legs(snapshot, cancel, flights, coverage)
}
