//! Gives flight numbers to the legs that have none.
//!
//! The first leg of each day on a route gets one number, the second another, and so on. A daily flight thus forms a
//! series, and no two legs share a designator. A leg skips a number whose previous leg is still in the air.
//!
//! A stored number is used again only for the route that an earlier sheet gave it, so that a repeated import adds no leg.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::FlightNumber;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::wording::counted_plain;

use crate::cells::index;
use crate::columns::{Flights, Sheet};
use crate::rows::plain::compare_values;
use crate::rows::{DatedLeg, Known, Rows};

/// Numbers the legs of the unnumbered rows, and adds their numbers to those that are `known`.
pub(super) fn number(
    sheet: &Sheet<'_>,
    flights: &Flights<'_>,
    legs: &mut [DatedLeg],
    rows: &Rows,
    known: &mut Known,
) -> Result<()> {
    let Some(first) = sheet.layout.number_flights_from.map(i64::from) else { return Ok(()) };
    let unnumbered = sheet.rows.iter().filter(|row| flights.is_unnumbered(**row));
    let lines: Vec<u32> = unnumbered.map(|row| sheet.grid.lines[*row]).collect();
    let is_unnumbered =
        |leg: &&mut DatedLeg| lines.binary_search(&rows.lines[index(leg.row)]).is_ok();
    let mut legs: Vec<&mut DatedLeg> = legs.iter_mut().filter(is_unnumbered).collect();
    let order = |leg: &DatedLeg| (leg.times, leg.airports, leg.flight, leg.origin);
    legs.sort_unstable_by(|one, other| {
        order(one)
            .cmp(&order(other))
            .then_with(|| compare_values(rows.own(one.row), rows.own(other.row)))
    });

    let mut stored = BTreeMap::new();
    for carrier in legs.iter().map(|it| it.flight.carrier).collect::<BTreeSet<_>>() {
        let numbers = known.lookup.as_ref().map(|it| it.flight_numbers(carrier)).transpose()?;
        for (number, route) in numbers.into_iter().flatten() {
            stored.entry(number).or_insert(route).take_if(|it| Some(*it) != route);
        }
    }

    // After the highest number, the search continues with 1.
    let candidates = (first.max(1)..)
        .map_while(FlightNumber::new)
        .chain((1..first).map_while(FlightNumber::new));
    let mut free = candidates.filter(|number| !stored.contains_key(number));
    let mut numbers_of_routes: BTreeMap<_, Vec<FlightNumber>> = BTreeMap::new();
    // The day of origin and the arrival of the latest leg with each of those numbers.
    let mut latest_legs: BTreeMap<_, Vec<(i32, i64)>> = BTreeMap::new();
    for leg in &mut legs {
        let latest = latest_legs.entry((leg.flight.carrier, leg.airports)).or_default();
        let is_over = |&(day, arrival): &(i32, i64)| day < leg.origin && arrival <= leg.times[0];
        let at = latest.iter().position(is_over).unwrap_or(latest.len());
        if at == latest.len() {
            latest.push((leg.origin, leg.times[1]));
        } else {
            latest[at] = (leg.origin, leg.times[1]);
        }

        let numbers = numbers_of_routes.entry(leg.airports).or_default();
        if at == numbers.len() {
            let own = stored.iter().filter(|(number, route)| {
                i64::from(number.get()) >= first && **route == Some(leg.airports)
            });
            let mut candidates = own.map(|(number, _)| *number).chain(&mut free);
            numbers
                .push(candidates.find(|it| known.flight_numbers.insert(*it)).ok_or_else(too_many)?);
        }
        leg.flight.number = numbers[at];
    }
    if let Some(leg) = legs.first() {
        let (count, line) = (counted_plain(legs.len(), "leg", "legs"), rows.lines[index(leg.row)]);
        let (carrier, number) = (leg.flight.carrier, leg.flight.number);
        sheet.state_reading(format!(
            "The reader has numbered {count} without a flight number. Line {line} is flight {number} of {carrier}."
        ));
    }
    Ok(())
}

fn too_many() -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "too many legs have no flight number")
        .with_detail("Each daily departure on a route needs one of the numbers from 1 to 9999.")
        .with_hint("Add a column of flight numbers, or check a part of the file.")
}
