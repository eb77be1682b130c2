//! Finds the flights that a file retimes across local midnight, and that therefore change their day of origin.
//!
//! The pairs depend only on the departures, so they are the same in local time and in UTC. The time mode only decides
//! whether the former date is inside the file's period. If it is not, the flight must stay, and gets a warning.

use std::collections::BTreeMap;

use rotabase_engine::schedule::Leg;
use rotabase_ssim::is_retimed_across_midnight;

use crate::coverage::{FlightDate, first_legs};
use crate::filing::{FileLeg, on_day};
use crate::flight::is_elsewhere;
use crate::known::StoredFlight;
use crate::options::MergeOptions;

/// The first leg of each flight, by its date.
pub(crate) type Departures = BTreeMap<FlightDate, Leg>;

/// The new date of each retimed flight, by its filed date.
pub(crate) type Retimings = BTreeMap<FlightDate, FlightDate>;

pub(crate) fn departures<'l>(legs: impl IntoIterator<Item = &'l FileLeg>) -> Departures {
    let mut departures = Departures::new();
    for leg in first_legs(legs.into_iter().map(|it| &it.leg)) {
        let first = departures.entry(FlightDate::of(leg)).or_insert(*leg);
        if leg.block.departure() < first.block.departure() {
            *first = *leg;
        }
    }
    departures
}

/// Returns the departures of one day of origin.
pub(crate) fn departures_on(departures: &Departures, day: i32) -> impl Iterator<Item = &Leg> {
    let [first, last] = [i32::MIN, i32::MAX].map(|utc| FlightDate { day, utc });
    departures.range(first..=last).map(|(_, leg)| leg)
}

/// Pairs the `filed` departures that a file lacks with the `stated` ones that are new, regardless of its period.
pub(crate) fn retimings(
    options: &MergeOptions,
    filed: &Departures,
    stated: &Departures,
    stored: &StoredFlight,
) -> Retimings {
    let mut pairs = Retimings::new();
    if stored.is_mirrored {
        return pairs;
    }

    // A planner who has anticipated the retiming has already put a leg on the new date.
    let is_anticipated = |date: FlightDate| {
        stored.legs.iter().map(|row| &row.leg).any(|leg| {
            leg.leg_sequence == 1
                && leg.designator.day_of_origin.0 == date.day
                && FlightDate::of(leg) == date
                && stored.filed.iter().any(|it| it.leg.id == leg.id)
        })
    };

    for (date, old) in filed.iter().filter(|(date, _)| !stated.contains_key(date)) {
        let neighbours =
            [-1, 1].map(|step| FlightDate { day: date.day.saturating_add(step), ..*date });
        let new = neighbours.into_iter().find(|it| {
            !filed.contains_key(it)
                && stated.get(it).is_some_and(|new| is_retimed_across_midnight(old, new))
                && !is_anticipated(*it)
        });
        pairs.extend(new.map(|new| (*date, new)));

        // If the UTC dates change too, each leg of a daily series would match the flight of an adjacent night.
        for step in [-1, 1].into_iter().filter(|_| new.is_none()) {
            let next = |it: &FlightDate| FlightDate { day: it.day + step, utc: it.utc + step };
            let continues = |old: &Leg, new: &FlightDate| {
                stated.get(new).is_some_and(|it| !is_elsewhere(old, it))
            };
            let own = |new: &FlightDate| on_day(&stored.filed, new.day).iter().map(|it| &it.leg);
            let series = std::iter::successors(Some(*date), |it| Some(next(it)))
                .map(|old| (old, next(&old)))
                .take_while(|(old, new)| filed.get(old).is_some_and(|it| continues(it, new)))
                .take_while(|(_, new)| {
                    !own(new).chain(filed.get(new)).any(|it| continues(it, new))
                });
            let series: Vec<_> = series.collect();
            let Some((_, end)) = series.last().filter(|_| filed.contains_key(&next(date))) else {
                continue;
            };

            // A part cancels no leg, so its first night stays a conflict, and its last one needs a free day.
            let is_whole = options.replace && options.coverage.is_complete_on(*date);
            let fits = if filed.contains_key(end) { is_whole } else { !is_anticipated(*end) };
            if fits {
                pairs.extend(series.into_iter().skip(usize::from(!is_whole)));
            }
        }
    }
    pairs
}
