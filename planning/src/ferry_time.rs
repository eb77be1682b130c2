//! The table function `ferry_time`, which returns the block time that `plan_season` gives a new ferry flight.

use rotabase_engine::schedule::{AircraftType, AirportCode};
use rotabase_executor::exec::ExecContext;
use rotabase_projection::key::table;
use rotabase_projection::verdict::Limits;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::datetime::MINUTE;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::define::RowIterator;
use rotabase_values::{Datum, Interval};

use crate::block_times::{BlockTimes, Samples};
use crate::ground::{flown_rotations, try_scan};

/// Returns the row of `ferry_time`. An empty aircraft type means null.
#[expect(clippy::needless_pass_by_value, reason = "the signature of all table functions")]
pub fn read_ferry_time(
    context: &ExecContext,
    arguments: &[Datum],
    limits: Limits,
) -> Result<RowIterator> {
    let [Datum::Text(from), Datum::Text(to), Datum::Text(aircraft_type)] = arguments else {
        return Err(SqlError::internal("ferry_time has arguments of other types"));
    };
    let (from, to) = (parse_airport(from)?, parse_airport(to)?);
    let aircraft_type = parse_aircraft_type(aircraft_type)?;

    let times = read_block_times(&context.snapshot, &limits)?;
    let time = times.ferry_times(aircraft_type, from, &[to])[0];
    let interval = if from != to && time > 0 {
        let microseconds = time.saturating_add(MINUTE - 1) / MINUTE * MINUTE;
        Datum::Interval(Interval { microseconds, days: 0, months: 0 })
    } else {
        Datum::Null
    };
    Ok(Box::new(std::iter::once(Ok(vec![interval]))))
}

fn parse_airport(code: &str) -> Result<AirportCode> {
    code.to_ascii_uppercase().parse().map_err(|_| {
        error!(INVALID_PARAMETER_VALUE, "invalid airport code \"{code}\"")
            .with_hint("Pass the IATA code of an airport, such as FRA.")
    })
}

fn parse_aircraft_type(code: &str) -> Result<Option<AircraftType>> {
    let parsed = (!code.is_empty()).then(|| code.to_ascii_uppercase().parse());
    parsed.transpose().map_err(|_| {
        error!(INVALID_PARAMETER_VALUE, "invalid aircraft type \"{code}\"")
            .with_hint("Pass the IATA code of an aircraft type, such as 320, or null.")
    })
}

fn read_block_times(snapshot: &Snapshot, limits: &Limits) -> Result<BlockTimes> {
    let flown = flown_rotations(snapshot)?;

    let (mut samples, mut memory) = (Samples::default(), limits.reservation());
    try_scan(snapshot, table::LEGS, limits.cancel(), &mut |key, value| {
        samples.add_row(&LegRow::decode(key, value)?, &flown, &mut memory)
    })?;
    Ok(BlockTimes::of(samples))
}
