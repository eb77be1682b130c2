//! Warns of through flights whose legs may have been joined in the wrong order.
//!
//! Some files give all legs of a flight the date of its first one. A leg after midnight is then read a day early, which a
//! column of leg numbers or day offsets can reveal. If a delay lets the flights of two days meet at a stop, only a stated day
//! of origin determines their order.

use rotabase_values::datetime::DAY;
use rotabase_values::error::error;

use super::{PRECEDING_LEGS_MAX, STOP_MAX, grid_row};
use crate::field::{Field, Role};
use crate::rows::{DatedLeg, Rows};
use crate::sheet::Sheet;
use crate::tables::ColumnId;
use crate::values::whole_number;

/// The highest value of a column that can have leg numbers or day offsets.
const COUNT_MAX: i64 = 20;

fn count(text: &str) -> Option<i64> {
    whole_number(text).parse().ok().filter(|it| (-1..=COUNT_MAX).contains(it))
}

/// Warns about each such column by which a leg follows another one that departs later.
pub(super) fn check(sheet: &Sheet<'_>, legs: &[DatedLeg], rows: &Rows) {
    let may_order = |field: &&Field<'_>| {
        let is_candidate = match field.role {
            Role::Unused(_) | Role::Unfit(_) => true,
            Role::Used(column) => column.id == ColumnId::LegSequence,
            Role::Ignored | Role::Twin(_) => false,
        };
        is_candidate && !field.is_empty() && field.is_mostly(|it| count(it).is_some())
    };
    let fields: Vec<&Field<'_>> = sheet.fields.iter().filter(may_order).collect();
    if fields.is_empty() {
        return;
    }

    let row_of = |leg: &DatedLeg| grid_row(sheet, rows, leg);
    let stops: Vec<[usize; 2]> = reversed_stops(legs).iter().map(|it| it.map(row_of)).collect();
    for field in fields {
        let value = |row: usize| count(field.value(row).text()).unwrap_or(0);
        let reversed = stops.iter().find(|[leg, next]| value(*leg) < value(*next));
        let Some(&[leg, next]) = reversed else { continue };

        let (name, example) = (field.name(), sheet.example(field, next));
        let detail = format!(
            "The leg with {example} departs before the leg that it continues, with {}.",
            sheet.example(field, leg)
        );
        let hint = "Write its departure with a day offset, as in 03:40+1. If the column has \
            day offsets, select it as departure_day_offset with LAYOUT.";
        let warning = error!(WARNING, "{name} suggests that legs were read a day too early");
        sheet.warn(warning.with_detail(detail).with_hint(hint));
    }
}

/// Returns the pairs of a leg and an earlier leg of its flight and day that leaves its destination.
fn reversed_stops(legs: &[DatedLeg]) -> Vec<[&DatedLeg; 2]> {
    let mut legs: Vec<&DatedLeg> = legs.iter().filter(|leg| !leg.is_origin_stated).collect();
    legs.sort_unstable_by_key(|leg| (leg.flight, leg.origin, leg.times, leg.airports));

    let mut stops = Vec::new();
    for flight in legs.chunk_by(|one, next| (one.flight, one.origin) == (next.flight, next.origin))
    {
        for (at, &leg) in flight.iter().enumerate() {
            let earlier = &flight[at.saturating_sub(PRECEDING_LEGS_MAX)..at];
            let Some(&next) = earlier.iter().find(|it| it.airports[0] == leg.airports[1]) else {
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

/// Warns about the first leg that could continue the flights of two days. `legs` are sorted by flight, and not yet joined.
pub(super) fn check_shared_stops(sheet: &Sheet<'_>, legs: &[DatedLeg], rows: &Rows) {
    let mut flights = legs.chunk_by(|one, next| one.flight == next.flight);
    let Some(stop) = flights.find_map(shared_stop) else { return };

    let [leg, one, other] = stop.map(|it| rows.lines[crate::grid::index(it.row)]);
    let airport = stop[0].airports[0];
    let warning = error!(WARNING, "line {leg} could continue the flight of either of two days");
    let detail = format!(
        "The flights of lines {one} and {other} have the same number, and stop at {airport} \
         together. Their later legs may get each other's day of origin."
    );
    let hint = "Give each leg's date as \"Day of origin\", and write a departure on a later day \
        with a day offset, as in 02:30+1.";
    sheet.warn(warning.with_detail(detail).with_hint(hint));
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
        Some([leg, arrived.find(|it| it.origin != later.origin)?, later])
    })
}
