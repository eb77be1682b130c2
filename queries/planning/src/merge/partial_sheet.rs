//! Finds the rows of a partial sheet whose meaning depends on a leg that it omits.
//!
//! An omitted leg keeps its day and its sequence, so the merge can neither replace it nor rebuild a flight around it.

use rotabase_engine::schedule::Leg;
use rotabase_ssim::RETIMING_MICROSECONDS_MAX;

use super::filing::{FileLeg, on_day};
use super::sheet::FLIGHT_DAYS_MAX;
use super::sheet_flight::{distance, is_scheduled};

/// The longest stop after which the reader of sheets continues a through flight.
const STOP_MICROSECONDS_MAX: u64 = 6 * 3_600_000_000;

/// A leg that a partial sheet adds, reroutes or redates, and an omitted leg that it may adjoin or replace.
#[derive(Clone, Copy, Debug)]
pub struct OmittedNeighbour {
    /// The leg of the sheet.
    pub stated: Leg,
    /// The filed leg.
    pub omitted: Leg,
}

/// Compares the filing of a flight number `before` a merge, ordered by day, with that `after` it.
pub(super) fn omitted_neighbour(before: &[FileLeg], after: &[FileLeg]) -> Option<OmittedNeighbour> {
    let (mut omitted, stated): (Vec<FileLeg>, Vec<FileLeg>) =
        after.iter().filter(|it| is_scheduled(it)).cloned().partition(|it| it.record == 0);
    omitted.sort_by_key(FileLeg::day);

    stated.iter().find_map(|FileLeg { leg, .. }| {
        let is_stated = |filed: &&Leg| around(&omitted, filed).all(|it| it != *filed);
        let replaced = || around(before, leg).filter(is_stated);
        if replaced().any(|filed| keeps_place(filed, leg)) {
            return None;
        }

        let former = replaced().find(|it| it.id == leg.id).unwrap_or(leg);
        let neighbours = around(&omitted, leg)
            .filter(|it| it.has_flight_and_day_of(former) || is_neighbour(it, leg));
        let nearest = neighbours.min_by_key(|it| distance(it, leg))?;
        Some(OmittedNeighbour { stated: *leg, omitted: *nearest })
    })
}

/// Returns the scheduled legs of the flights that can operate at the same time as that of `leg`.
fn around<'a>(filing: &'a [FileLeg], leg: &Leg) -> impl Iterator<Item = &'a Leg> + use<'a> {
    let day = leg.designator.day_of_origin.0;
    let days = day - FLIGHT_DAYS_MAX..=day + FLIGHT_DAYS_MAX;
    days.flat_map(move |day| on_day(filing, day)).filter(|it| is_scheduled(it)).map(|it| &it.leg)
}

fn keeps_place(filed: &Leg, leg: &Leg) -> bool {
    let place = |it: &Leg| (it.designator, it.arrival_airport, it.leg_sequence);
    place(filed) == place(leg) && distance(filed, leg) < RETIMING_MICROSECONDS_MAX
}

/// Returns whether two legs may belong to one flight, or be versions of one leg. Times alone would also join the
/// successive days of a long daily flight.
fn is_neighbour(one: &Leg, other: &Leg) -> bool {
    let connects = |first: &Leg, next: &Leg| {
        first.arrival_airport == next.designator.departure_airport
            && first.block.arrival().0.abs_diff(next.block.departure().0) <= STOP_MICROSECONDS_MAX
    };
    let shares_airport = one.designator.departure_airport == other.designator.departure_airport
        || one.arrival_airport == other.arrival_airport;

    one.has_flight_and_day_of(other)
        || connects(one, other)
        || connects(other, one)
        || (shares_airport && distance(one, other) < RETIMING_MICROSECONDS_MAX)
}
