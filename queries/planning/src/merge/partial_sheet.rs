//! Finds the rows of a partial sheet whose meaning depends on a leg that it omits, and the legs that it may double.
//!
//! An omitted leg keeps its day and its sequence, so the merge can neither replace it nor rebuild a flight around it.

use rotabase_engine::schedule::{AirportCode, FlightId, Leg, LegId, UtcTime};
use rotabase_ssim::RETIMING_MICROSECONDS_MAX;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use super::coverage::Coverage;
use super::filing::{self, FileLeg, on_day};
use super::import::Import;
use super::omissions::FlightList;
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

/// The route and the departure time of a leg.
pub(super) type Slot = ([AirportCode; 2], UtcTime);

pub(super) fn slot(leg: &Leg) -> Slot {
    ([leg.designator.departure_airport, leg.arrival_airport], leg.block.departure())
}

/// Returns the omitted legs that a partial sheet probably replaces: those of its own flights that it would cancel if
/// it were complete within `coverage`, and those of other flights that have the slot of an `added` leg.
pub(super) fn outdated_legs(
    import: &Import<'_>,
    coverage: &Coverage,
    added: &FxHashSet<Slot>,
) -> Result<FlightList> {
    let mut outdated = FlightList::default();
    for flight in import.flights()? {
        import.cancel.check()?;
        if import.has_rows_of(flight) {
            import.cancelled_within(flight, coverage)?.iter().for_each(|leg| outdated.add(leg));
        } else if !added.is_empty() {
            for (now, filed) in with_filed_values(import, flight)? {
                if filed.is_some_and(|it| added.contains(&slot(&it)) || added.contains(&slot(&now)))
                {
                    outdated.add(&now);
                }
            }
        }
    }
    Ok(outdated)
}

/// Returns the stored legs of a flight, each with its filed values if it has any.
pub(super) fn with_filed_values(
    import: &Import<'_>,
    flight: FlightId,
) -> Result<Vec<(Leg, Option<Leg>)>> {
    let filed = filing::dated(&import.snapshot.filing(flight)?)?;
    let effective = filed.iter().filter(|it| it.layer().is_effective());
    let filed: FxHashMap<LegId, Leg> = effective.map(|it| (it.leg.id, it.leg)).collect();

    let stored = import.snapshot.legs_of_flight(flight)?;
    Ok(stored.iter().map(|row| (row.leg, filed.get(&row.leg.id).copied())).collect())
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
