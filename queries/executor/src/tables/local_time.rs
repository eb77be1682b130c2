//! Derives the UTC offsets of legs from the time zones of their airports.
//!
//! An offset is derived unless the statement specifies one. In an UPDATE, only a value that differs from the stored one
//! counts as specified, because ORMs write back every column that they read.
//!
//! Without a stored zone, an offset defaults to 0. [`LegEnd::moved_offset`] has the rule for a changed time or airport.

use rotabase_airports as known_airports;
use rotabase_engine::schedule::{AirportCode, Leg, LegEnd, UtcTime, ZoneOffsets};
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
        is_finite.then_some((code.trim().parse().ok()?, UtcTime(*time)))
    }
}

/// An airport at which a leg gets a doubtful offset, because it has no stored time zone.
#[derive(Clone, Copy, Debug)]
pub struct MissingZone {
    /// The airport, which has no stored time zone.
    pub airport: AirportCode,
    /// The name of its zone in `known_airports`.
    pub known_zone: &'static str,
    /// Whether the leg gets a wrong 0. Otherwise it gets the known zone's offset, although its others may be defaults.
    pub is_defaulted: bool,
}

impl MissingZone {
    /// Finds such an airport in a row that [`fill_in_offsets`] has completed.
    pub fn of_inserted(target: Target, row: &[Option<Datum>]) -> Option<Self> {
        let mut omitted =
            ENDS.iter().filter(|it| target == Target::Legs && row[it.offset].is_none());
        omitted.find_map(|end| Self::defaulted(end.place(|column| row[column].as_ref())?))
    }

    /// Describes an airport whose known zone gives an offset to a leg that had only offsets of 0.
    pub fn guessed(airport: AirportCode) -> Option<Self> {
        let known_zone = known_airports::find(airport)?.time_zone;
        Some(Self { airport, known_zone, is_defaulted: false })
    }

    fn defaulted((airport, time): (AirportCode, UtcTime)) -> Option<Self> {
        known_airports::offset(airport, time).filter(|minutes| *minutes != 0)?;
        Some(Self { is_defaulted: true, ..Self::guessed(airport)? })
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
/// Returns an airport at which the leg newly has a doubtful offset.
pub fn follow_clocks(
    target: Target,
    old: &[Datum],
    new: &mut [Datum],
    defaulted: &[usize],
    time_zones: &TimeZones,
) -> Result<Option<MissingZone>> {
    if target != Target::Legs {
        return Ok(None);
    }

    let former = ENDS.iter().filter_map(|end| match old[end.offset] {
        Datum::Int4(offset) => Some(offset),
        _ => None,
    });
    let mut missing = None;
    for end in &ENDS {
        let (Some(from), Some(to), &Datum::Int4(offset)) =
            (end.place(|it| old.get(it)), end.place(|it| new.get(it)), &old[end.offset])
        else {
            continue;
        };
        let is_defaulted = defaulted.contains(&end.offset);
        let derived = if is_defaulted {
            time_zones.offset(to.0, to.1)?
        } else if compare::any(&new[end.offset], &old[end.offset]).is_eq() {
            moved_offset(LegEnd { airport: from.0, time: from.1, offset }, to, time_zones)?
        } else {
            continue;
        };

        if let Some(minutes) = derived {
            new[end.offset] = Datum::Int4(minutes);
            if LegEnd::is_guessed_offset(minutes, former.clone())
                && time_zones.offset(to.0, to.1)?.is_none()
            {
                missing = missing.or_else(|| MissingZone::guessed(to.0));
            }
        } else if is_defaulted || (offset == 0 && from.0 != to.0) {
            missing = missing.or_else(|| MissingZone::defaulted(to));
        }
    }
    Ok(missing)
}

/// Recomputes the UTC offset of a leg's departure or arrival if its time or airport differs from that in `before`.
pub fn follow_clocks_of_leg(before: &Leg, leg: &mut Leg, time_zones: &TimeZones) -> Result<()> {
    let ends = LegEnd::both(before).into_iter().zip(LegEnd::both(leg));
    let offsets = [&mut leg.departure_utc_offset_minutes, &mut leg.arrival_utc_offset_minutes];

    for ((from, to), offset) in ends.zip(offsets) {
        *offset = moved_offset(from, to.place(), time_zones)?.unwrap_or(to.offset);
    }
    Ok(())
}

/// Returns the offsets of an airport at a time, given that of its `stored` zone.
pub fn zone_offsets(airport: AirportCode, time: UtcTime, stored: Option<i32>) -> ZoneOffsets {
    ZoneOffsets { stored, known: known_airports::offset(airport, time) }
}

fn moved_offset(
    from: LegEnd,
    to: (AirportCode, UtcTime),
    time_zones: &TimeZones,
) -> Result<Option<i32>> {
    from.moved_offset(to, |airport, time| {
        Ok(zone_offsets(airport, time, time_zones.offset(airport, time)?))
    })
}
