//! Parses the rows of `legs`, and translates their changes into commands.

use rotabase_engine::schedule::{
    AggregateId, BlockTime, Carrier, Command, DayOfOrigin, Filing, FlightDesignator, FlightId,
    FlightNumber, Leg, LegId, LegLabel, RotationId, ServiceType, Suffix, UtcTime,
};
use rotabase_projection::Snapshot;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::Arguments;

use super::{
    AIRCRAFT_TYPE, ARRIVAL_AIRPORT, ARRIVAL_TIME, ARRIVAL_UTC_OFFSET, CARRIER, COLUMNS,
    DAY_OF_ORIGIN, DEPARTURE_AIRPORT, DEPARTURE_TIME, DEPARTURE_UTC_OFFSET, FLIGHT_NUMBER, ID,
    IS_PINNED, ITINERARY_VARIATION, LEG_SEQUENCE, OPERATING_CARRIER, REVISION, ROTATION_ID,
    SERVICE_TYPE, SUFFIX,
};
use crate::tables::Target;
use crate::tables::command::{CommandRequest, CommandRequests, RowChange, request};
use crate::tables::given::{GivenRow, InsertRow, NewId, RowValues};

pub(super) fn insert(row: &InsertRow, needs_row: bool, new_id: NewId<'_>) -> Result<RowChange> {
    let row = given_row(RowValues::Inserted(row));
    let leg = leg_of(&row, LegId(row.key(ID, new_id)?))?;
    let rotation = row.uuid(ROTATION_ID)?.map(RotationId);
    Ok(RowChange {
        requests: CommandRequests::from_iter([add_leg(&leg, rotation)]),
        versioned_by: 0,
        row: if needs_row { leg_row(&leg, rotation) } else { Vec::new() },
    })
}

pub(crate) fn update(old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (before, rotation_before) = read_leg(old)?;
    let (leg, rotation) = read_leg(new)?;
    if leg.carrier() != before.carrier() {
        check_new_carrier(leg.carrier())?;
    }

    let is_changed = leg != before || rotation != rotation_before;
    let shown = Leg { revision: before.revision.wrapping_add(i64::from(is_changed)), ..leg };
    let requests = change_leg(&before, rotation_before, &leg, rotation);
    Ok(RowChange { versioned_by: requests.len() - 1, requests, row: leg_row(&shown, rotation) })
}

pub(super) fn delete(old: &[Datum]) -> Result<CommandRequests> {
    let (leg, rotation) = read_leg(old)?;
    Ok(CommandRequests::from_iter([remove_leg(&leg, rotation)]))
}

/// Returns the commands that clear all filings. After a TRUNCATE, the next SSIM import would otherwise take each missing
/// leg for one that a planner has deleted.
pub(super) fn clear_filings(snapshot: &Snapshot) -> Result<Vec<CommandRequest>> {
    let mut requests = Vec::new();
    snapshot.each_filing(&mut |flight, filing| {
        let replaced = Some(filing.checksum());
        let command = Command::FileFlight { filing: Filing::default(), replaced };
        requests.push(request(AggregateId::Flight(flight), command));
    })?;
    Ok(requests)
}

/// Fails if a carrier has a digit in third place. The flights X3 11 and X31 1 would both have the aggregate id `X311`.
/// Stored legs can have such a carrier, so the rule applies only where a user introduces one.
pub fn check_new_carrier(carrier: Carrier) -> Result<()> {
    if !carrier.stored()[2].is_ascii_digit() {
        return Ok(());
    }

    let mut error = error!(CHECK_VIOLATION, "carrier \"{carrier}\" has a digit in third place")
        .with_detail("That digit could also be the first digit of a flight number.")
        .with_hint(
            "Use the airline's IATA code of two characters, or its ICAO code of three letters.",
        );
    error.table = Some(Target::Legs.table().to_owned());
    error.constraint = Some("legs_carrier_check".to_owned());
    Err(error)
}

/// Returns the commands that change the leg `before` in rotation `from` into `leg` in rotation `to`. They are refused
/// if the leg no longer equals `before`.
pub fn change_leg(
    before: &Leg,
    from: Option<RotationId>,
    leg: &Leg,
    to: Option<RotationId>,
) -> CommandRequests {
    let stays = match to {
        Some(_) => to == from,
        None => from.is_none() && leg.flight() == before.flight(),
    };
    if !stays {
        return CommandRequests::from_iter(move_leg(before, from, leg, to));
    }
    let (flight, leg, expected) = (leg.flight(), Box::new(*leg), Some(Box::new(*before)));
    CommandRequests::from_iter([match to {
        Some(rotation) => {
            request(AggregateId::Rotation(rotation), Command::RescheduleLeg { leg, expected })
        }
        None => request(flight, Command::RescheduleOpenLeg { leg, expected }),
    }])
}

/// Returns the commands that move a leg: one removes `before` from `from`, and the other adds `leg` to `to` with the
/// next revision.
pub fn move_leg(
    before: &Leg,
    from: Option<RotationId>,
    leg: &Leg,
    to: Option<RotationId>,
) -> [CommandRequest; 2] {
    let leg = Leg { revision: before.next_revision(), ..*leg };
    [remove_leg(before, from), add_leg(&leg, to)]
}

/// Returns the command that adds a leg to a rotation or, without one, to the open legs of its flight.
pub fn add_leg(leg: &Leg, rotation: Option<RotationId>) -> CommandRequest {
    match rotation {
        Some(rotation) => request(AggregateId::Rotation(rotation), Command::AddLeg(Box::new(*leg))),
        None => request(leg.flight(), Command::ScheduleOpenLeg(Box::new(*leg))),
    }
}

/// Returns the command that removes a leg from its rotation or flight, provided that it still equals `leg`.
pub fn remove_leg(leg: &Leg, rotation: Option<RotationId>) -> CommandRequest {
    let (id, expected) = (leg.id, Some(Box::new(*leg)));
    match rotation {
        Some(rotation) => {
            request(AggregateId::Rotation(rotation), Command::RemoveLeg { id, expected })
        }
        None => request(leg.flight(), Command::RemoveOpenLeg { id, expected }),
    }
}

/// Converts a leg to a row of `legs` with a null `version`.
pub fn leg_row(leg: &Leg, rotation: Option<RotationId>) -> Vec<Datum> {
    COLUMNS.iter().map(|column| (column.value)(leg, rotation)).collect()
}

/// Parses a row of `legs` into a leg and its rotation.
pub fn read_leg(row: &[Datum]) -> Result<(Leg, Option<RotationId>)> {
    let row = given_row(RowValues::Complete(row));
    let leg = leg_of(&row, LegId(row.required_uuid(ID)?))?;
    Ok((leg, row.uuid(ROTATION_ID)?.map(RotationId)))
}

fn given_row(row: RowValues<'_>) -> GivenRow<'_> {
    GivenRow { target: Target::Legs, row }
}

fn leg_of(row: &GivenRow<'_>, id: LegId) -> Result<Leg> {
    let flight = flight(row)?;
    let designator = FlightDesignator {
        flight,
        departure_airport: row.parse(DEPARTURE_AIRPORT)?,
        day_of_origin: day_of_origin(row)?,
    };
    let arrival_airport = row.parse(ARRIVAL_AIRPORT)?;
    let (departure, arrival) = (time(row, DEPARTURE_TIME)?, time(row, ARRIVAL_TIME)?);
    let block = BlockTime::new(departure, arrival).ok_or_else(|| {
        let leg = LegLabel::new(designator, arrival_airport);
        row.check("block_time", format!("leg {leg} must arrive after it departs"))
    })?;
    let service_type = match row.datum(SERVICE_TYPE) {
        None => "J".parse().expect("a letter"),
        Some(_) => row.parse::<ServiceType>(SERVICE_TYPE)?,
    };
    Ok(Leg {
        id,
        designator,
        arrival_airport,
        block,
        departure_utc_offset_minutes: row.int4(DEPARTURE_UTC_OFFSET, 0)?,
        arrival_utc_offset_minutes: row.int4(ARRIVAL_UTC_OFFSET, 0)?,
        leg_sequence: row.int4(LEG_SEQUENCE, 1)?,
        itinerary_variation: row.int4(ITINERARY_VARIATION, 1)?,
        service_type,
        aircraft_type: row.parse_optional(AIRCRAFT_TYPE)?,
        // Store no operating carrier if it equals the leg's carrier. Files that have this field often fill it for a
        // carrier's own legs too.
        operating_carrier: row
            .parse_optional(OPERATING_CARRIER)?
            .filter(|it| *it != flight.carrier),
        revision: row.int8(REVISION, 1)?,
        is_pinned: row.defaulted(IS_PINNED, false, Arguments::bool)?,
    })
}

fn flight(row: &GivenRow<'_>) -> Result<FlightId> {
    let number = row.required(FLIGHT_NUMBER, Arguments::int4)?;
    let number = FlightNumber::new(i64::from(number)).ok_or_else(|| {
        row.check("flight_number", format!("flight number {number} is out of range"))
            .with_detail("Flight numbers must be between 1 and 9999.")
    })?;
    let suffix = match row.datum(SUFFIX) {
        None => Suffix::NONE,
        Some(_) => row.parse(SUFFIX)?,
    };
    Ok(FlightId { carrier: row.parse(CARRIER)?, number, suffix })
}

fn time(row: &GivenRow<'_>, column: usize) -> Result<UtcTime> {
    let time = row.required(column, Arguments::timestamp_tz)?;
    if time == i64::MIN || time == i64::MAX {
        return Err(infinite(row, column));
    }
    Ok(UtcTime(time))
}

fn day_of_origin(row: &GivenRow<'_>) -> Result<DayOfOrigin> {
    let hint = "Specify the local date on which the flight's first leg departs.";
    let day = row
        .optional(DAY_OF_ORIGIN, Arguments::date)?
        .ok_or_else(|| row.missing(DAY_OF_ORIGIN).with_hint(hint))?;
    if day == i32::MIN || day == i32::MAX {
        return Err(infinite(row, DAY_OF_ORIGIN));
    }
    Ok(DayOfOrigin(day))
}

fn infinite(row: &GivenRow<'_>, column: usize) -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "column \"{}\" cannot be infinite", row.name(column))
}
