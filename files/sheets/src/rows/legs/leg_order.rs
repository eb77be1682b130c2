//! Finds the through flights whose legs would be joined in the wrong order.
//!
//! Some files give all legs of a flight the date of its first one. A leg after midnight is then read a day early, which a
//! column of leg numbers can reveal. If a delay lets the flights of two days meet at a stop, only a stated day
//! of origin determines their order.

use rotabase_values::datetime::DAY;

use super::{BadRows, PRECEDING_LEGS_MAX, STOP_MAX};
use crate::cells::index;
use crate::columns::Sheet;
use crate::rows::{DatedLeg, Rows, Value};
use crate::tables::ColumnId;

/// Asks about leg numbers by which a leg follows another one that departs later. `legs` are joined.
pub(super) fn check_numbers(sheet: &Sheet<'_>, legs: &[DatedLeg], rows: &Rows) {
    let Some(field) = sheet.field(ColumnId::LegSequence).filter(|_| !sheet.is_export()) else {
        return;
    };
    let Some(stop) = reversed_stops(legs).into_iter().find(is_in_sequence) else { return };

    let [leg, next] = stop.map(|it| rows.lines[index(it.row)]);
    let text = format!(
        "by {}, the leg in line {next} continues that in line {leg}, but it departs earlier, and may \
         lack a day offset as in 03:40+1",
        field.name()
    );
    sheet.ask(
        text,
        vec![sheet.choice_to_ignore(field, "let each leg depart on the date in its row")],
    );
}

fn is_in_sequence([leg, next]: &[&DatedLeg; 2]) -> bool {
    matches!((&leg.sequence, &next.sequence), (Value::Stated(own), Value::Stated(other)) if own < other)
}

/// Returns the pairs of a leg and an earlier leg of its flight and day that leaves its destination, and continues no other leg.
fn reversed_stops(legs: &[DatedLeg]) -> Vec<[&DatedLeg; 2]> {
    let mut legs: Vec<&DatedLeg> = legs.iter().filter(|leg| !leg.is_origin_stated).collect();
    legs.sort_unstable_by_key(|leg| (leg.flight, leg.origin, leg.times, leg.airports));

    let mut stops = Vec::new();
    for flight in legs.chunk_by(|one, next| (one.flight, one.origin) == (next.flight, next.origin))
    {
        for (at, &leg) in flight.iter().enumerate() {
            let earlier = &flight[at.saturating_sub(PRECEDING_LEGS_MAX)..at];
            let mut before_stop = earlier.iter().take_while(|it| it.airports[1] != leg.airports[1]);
            let Some(&next) = before_stop.find(|it| it.airports[0] == leg.airports[1]) else {
                continue;
            };

            // A circular flight ends where it began, so only its clock times can suggest a stop there.
            let is_circular = earlier.iter().any(|it| it.airports[1] == leg.airports[0]);
            if !is_circular || (next.times[0] - leg.times[1]).rem_euclid(DAY) <= STOP_MAX {
                stops.push([leg, next]);
            }
        }
    }
    stops
}

/// Returns the rows whose leg could continue the flights of two days. `legs` are sorted by flight, and not yet joined.
pub(super) fn shared_stops(legs: &[DatedLeg], rows: &Rows) -> BadRows {
    let fault = |stop: [&DatedLeg; 3]| {
        let [leg, one, other] = stop.map(|it| rows.lines[index(it.row)]);
        let message = format!(
            "line {leg} could continue the flight of either of two days, in line {one} or {other}, \
             so it needs its \"Day of origin\""
        );
        (leg, message)
    };
    legs.chunk_by(|one, next| one.flight == next.flight)
        .filter_map(shared_stop)
        .map(fault)
        .collect()
}

/// Returns a leg of `flight`, and two legs of different days that have arrived at its airport since the last departure.
fn shared_stop(flight: &[DatedLeg]) -> Option<[&DatedLeg; 3]> {
    flight.iter().enumerate().filter(|(_, leg)| !leg.is_origin_stated).find_map(|(at, leg)| {
        let preceding = flight[..at].iter().rev().take(PRECEDING_LEGS_MAX);
        let mut arrived =
            preceding.take_while(|it| it.airports[0] != leg.airports[0]).filter(|it| {
                it.airports[1] == leg.airports[0]
                    && (0..=STOP_MAX).contains(&(leg.times[0] - it.times[1]))
            });

        let later = arrived.next()?;
        // The leg is joined to the later one, which is right if the leg sequences exclude the other.
        let fits = |it: &DatedLeg| is_in_sequence(&[it, leg]) || !is_in_sequence(&[later, leg]);
        Some([leg, arrived.find(|it| it.origin != later.origin && fits(it))?, later])
    })
}
