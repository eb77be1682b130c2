//! Derives the UTC offsets of legs from the time zones of their airports, where those are known.
//!
//! An offset is derived unless the statement specifies one. In an UPDATE, only a value that differs from the stored one
//! counts as specified, because ORMs write back every column that they read.

use rotabase_engine::schedule::{AirportCode, Leg, UtcTime};
use rotabase_projection::TimeZones;
use rotabase_values::error::Result;
use rotabase_values::{Datum, compare};

use super::command::Target;
use super::legs::{
    ARRIVAL_AIRPORT, ARRIVAL_TIME, ARRIVAL_UTC_OFFSET, DEPARTURE_AIRPORT, DEPARTURE_TIME,
    DEPARTURE_UTC_OFFSET,
};

/// The airport, time and UTC offset columns of a leg's departure or arrival.
struct End {
    airport: usize,
    time: usize,
    offset: usize,
}

const ENDS: [End; 2] = [
    End { airport: DEPARTURE_AIRPORT, time: DEPARTURE_TIME, offset: DEPARTURE_UTC_OFFSET },
    End { airport: ARRIVAL_AIRPORT, time: ARRIVAL_TIME, offset: ARRIVAL_UTC_OFFSET },
];

impl End {
    /// Returns the airport and time in a row, or `None` if either is missing or invalid. Parsing the row reports that
    /// error later.
    fn place<'r>(
        &self,
        value: impl Fn(usize) -> Option<&'r Datum>,
    ) -> Option<(AirportCode, UtcTime)> {
        let (Datum::Text(code), Datum::TimestampTz(time)) =
            (value(self.airport)?, value(self.time)?)
        else {
            return None;
        };
        let is_finite = *time != i64::MIN && *time != i64::MAX;
        Some((code.trim().parse().ok()?, UtcTime(*time))).filter(|_| is_finite)
    }
}

/// Returns whether an INSERT into `columns` omits a UTC offset, which may then be derived from a time zone.
pub fn leaves_out_offsets(target: Target, columns: &[usize]) -> bool {
    target == Target::Legs && ENDS.iter().any(|end| !columns.contains(&end.offset))
}

/// Derives the UTC offsets that an inserted row of `legs` omits. An offset stays omitted if its airport has no time
/// zone.
pub fn fill_in_offsets(
    target: Target,
    row: &mut [Option<Datum>],
    time_zones: &TimeZones,
) -> Result<()> {
    if target != Target::Legs || time_zones.are_none() {
        return Ok(());
    }
    for end in ENDS.iter().filter(|end| row[end.offset].is_none()).collect::<Vec<_>>() {
        let Some((airport, time)) = end.place(|column| row[column].as_ref()) else { continue };
        row[end.offset] = time_zones.offset(airport, time)?.map(Datum::Int4);
    }
    Ok(())
}

/// Recomputes the UTC offset of an updated leg's departure or arrival if its time or airport changed, unless the UPDATE
/// also changed that offset. `defaulted` lists the columns set to `DEFAULT`, whose offsets are recomputed in any case.
/// The offset in `new` is kept if its airport has no time zone.
pub fn follow_clocks(
    target: Target,
    old: &[Datum],
    new: &mut [Datum],
    defaulted: &[usize],
    time_zones: &TimeZones,
) -> Result<()> {
    if target != Target::Legs || time_zones.are_none() {
        return Ok(());
    }
    for end in &ENDS {
        let Some(place) = end.place(|column| new.get(column)) else { continue };
        let is_given = !compare::any(&new[end.offset], &old[end.offset]).is_eq();
        let has_moved = end.place(|column| old.get(column)) != Some(place);
        if (defaulted.contains(&end.offset) || (has_moved && !is_given))
            && let Some(minutes) = time_zones.offset(place.0, place.1)?
        {
            new[end.offset] = Datum::Int4(minutes);
        }
    }
    Ok(())
}

/// Recomputes the UTC offset of a leg's departure or arrival if its time differs from that in `before` and its airport
/// has a time zone.
pub fn follow_clocks_of_leg(before: &Leg, leg: &mut Leg, time_zones: &TimeZones) -> Result<()> {
    if time_zones.are_none() {
        return Ok(());
    }
    let (departure, arrival) = (leg.block.departure(), leg.block.arrival());
    if departure != before.block.departure()
        && let Some(minutes) = time_zones.offset(leg.designator.departure_airport, departure)?
    {
        leg.departure_utc_offset_minutes = minutes;
    }
    if arrival != before.block.arrival()
        && let Some(minutes) = time_zones.offset(leg.arrival_airport, arrival)?
    {
        leg.arrival_utc_offset_minutes = minutes;
    }
    Ok(())
}
