//! Finds the flights whose merge can depend on where a file's period ends.
//!
//! A flight that is retimed past midnight has two dates. If a period ends between them, law 3 of "Laws" in
//! `docs/reference/merging.md` cannot hold, so the import warns. After a carrier's retiming, the earlier period alone
//! looks like a cancellation. After a planner's delay, it cannot show whether the carrier cancels or agrees, so the leg
//! stays. Treating the delay as a move would make the flight miss even a whole season's cancellation. The test of law 3
//! accepts a difference only for a flight that the warning names.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::Leg;
use rustc_hash::FxHashMap;

use crate::coverage::{Coverage, FlightDate, Scope, date, dates_of, first_legs};
use crate::filing::{FileLeg, is_same};
use crate::flight::{FlightMerge, LegChange};
use crate::known::{StoredFlight, movement};
use crate::retiming::{Departures, Retimings, departures_on};
use crate::warnings::LegWarning;

/// Returns whether a retiming of less than 12 hours can take the flight with this `first` leg out of `scope`, and keep
/// its date in the other time mode.
pub(crate) fn is_at_boundary(scope: Scope<'_>, first: &Leg) -> bool {
    let own = FlightDate::of(first);
    let offset = first.departure_utc_offset_minutes;
    let across_midnight = |current: i32, offset: i32| {
        let is_late = date(first.block.departure(), offset + 12 * 60) > current;
        current.saturating_add(if is_late { 1 } else { -1 })
    };

    let others = [
        FlightDate { utc: across_midnight(own.utc, 0), ..own },
        FlightDate { day: across_midnight(own.day, offset), ..own },
    ];
    let exists = |it: FlightDate| [0, offset.signum()].contains(&it.day.saturating_sub(it.utc));
    others.into_iter().any(|it| exists(it) && !scope.includes(it))
}

/// Returns warnings about the flights that a file may retime across local midnight at an end of its period.
pub(crate) fn cut_retimings(
    coverage: &Coverage,
    scope: Scope<'_>,
    [filed, stated]: [&Departures; 2],
    retimed: &Retimings,
    stored: &StoredFlight,
) -> Vec<LegWarning> {
    let entering = retimed.iter().filter(|(old, _)| !scope.includes(**old));
    let mut warnings: Vec<LegWarning> = entering
        .map(|(old, new)| LegWarning::Doubled { added: stated[new], outside: filed[old] })
        .collect();
    if coverage.utc || stored.is_mirrored {
        return warnings;
    }

    // Another night's flight takes the day of one that may have left the period.
    for (date, old) in filed.iter().filter(|(date, _)| !stated.contains_key(date)) {
        if !retimed.contains_key(date)
            && departures_on(stated, date.day).next().is_some()
            && is_at_boundary(scope, old)
        {
            warnings.push(LegWarning::Straddling(*old));
        }
    }

    // A flight that may have entered the period takes the day of another one.
    let continued: BTreeSet<&FlightDate> = retimed.values().collect();
    let current = || stored.legs.iter().map(|row| &row.leg);
    for (date, new) in stated.iter().filter(|(date, _)| !filed.contains_key(date)) {
        if !continued.contains(date)
            && is_at_boundary(scope, new)
            && current().all(|it| movement(it) != movement(new))
            && current().chain(filed.values()).any(|it| it.has_flight_and_day_of(new))
        {
            warnings.push(LegWarning::Straddling(*new));
        }
    }
    warnings
}

/// Returns a leg for each day of origin with dates both inside and outside `scope`, if `merge` changes the flight.
pub(crate) fn straddling_legs(
    scope: Scope<'_>,
    file: &[FileLeg],
    stored: &StoredFlight,
    merge: &FlightMerge,
) -> Vec<Leg> {
    let is_new = stored.filed.is_empty() && stored.legs.is_empty();
    if is_new || (merge.changes.is_empty() && is_same(&merge.filed, &stored.filed)) {
        return Vec::new();
    }

    let current = || stored.legs.iter().map(|row| &row.leg);
    let [filed, stated] =
        [stored.filed.as_slice(), file].map(|legs| first_legs(legs.iter().map(|it| &it.leg)));
    let mut dated = Vec::new();
    for first in first_legs(current()).into_iter().chain(filed).chain(stated) {
        dated.extend([(first, FlightDate::of(first)), (first, FlightDate::of_departure(first))]);
    }

    // A later leg decides the date once the carrier drops the legs before it.
    let cancelled = merge.changes.iter().filter_map(|(_, change)| match change {
        LegChange::Cancelled(row) => Some(&row.leg),
        _ => None,
    });
    dated.extend(cancelled.map(|leg| (leg, FlightDate::of_departure(leg))));

    // A leg also changes its date if the file has it with another first leg.
    let dates: FxHashMap<_, _> =
        file.iter().map(|it| movement(&it.leg)).zip(dates_of(file)).collect();
    dated.extend(current().filter_map(|leg| Some((leg, *dates.get(&movement(leg))?))));

    let mut days: BTreeMap<_, (&Leg, [bool; 2])> = BTreeMap::new();
    for (leg, date) in dated {
        let (_, sides) = days.entry(leg.designator.day_of_origin).or_insert((leg, [false; 2]));
        sides[usize::from(scope.includes(date))] = true;
    }
    days.into_values().filter(|(_, sides)| *sides == [true; 2]).map(|(leg, _)| *leg).collect()
}
