//! `CALL chain_open_legs(carrier, from_day, to_day)`.

use std::collections::HashSet;
use std::sync::Arc;

use rotabase_engine::schedule::{
    AggregateId, AirportCode, Carrier, Command, DayOfOrigin, FlightId, Leg, RotationId, ValueError,
};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::planning::{ChainedLegs, OnwardFlight, OpenLegs, chain};
use rotabase_queries::projection::{AirportRow, Snapshot};
use rotabase_queries::tables::legs::move_leg;
use rotabase_queries::types::Datum;
use rotabase_raft::Request;
use rotabase_ssim::SsimAttributes;
use rustc_hash::FxHashMap;

use super::{add_notice, check_privileges, counted};
use crate::copy::{CommandSink, store_planned};
use crate::roles::Privilege::{Insert, Select, Update};
use crate::session::access::Access;
use crate::session::running;
use crate::sqlstate;

/// Chains open legs into new rotations.
pub(super) async fn chain_open_legs(
    access: &mut Access,
    arguments: &[Datum],
    statement: &running::Statement,
) -> Result<()> {
    check_privileges(access, &[(Select, "legs"), (Update, "legs"), (Insert, "rotations")])?;
    let open = open_legs(arguments)?;
    let (cancel, config) = (statement.cancel(), &access.database.shared().config);
    let (clock, random) = (Arc::clone(&config.clock), Arc::clone(&config.random));
    let plan = move |snapshot: &Snapshot, output: &mut CommandSink| {
        let legs = open.read(snapshot, &|| cancel.check())?;
        let minimums = minimums(snapshot, &legs)?;
        let onward = onward_flights(snapshot, &legs)?;
        let chained = chain(
            &legs,
            |airport| minimums.get(&airport).copied().unwrap_or_default(),
            |leg| onward.of(leg),
        );
        cancel.check()?;
        let mut new_id = || RotationId(random.uuid_v7(clock.now_microseconds()));
        send(snapshot, &legs, &chained, &mut new_id, output)?;
        let (legs, rotations) = (counted(legs.len(), "leg"), chained.rotations.len());
        let mut message = format!("{legs} chained into {}", counted(rotations, "rotation"));
        if chained.onward > 0 {
            let onward = counted(chained.onward, "onward flight");
            message = format!("{message}; {onward} linked as filed");
        }
        add_notice(output, message, &[]);
        Ok(())
    };
    store_planned(access, "legs", Arc::new(plan), statement).await
}

fn open_legs(arguments: &[Datum]) -> Result<OpenLegs> {
    let day = |at: usize, open: i32| match arguments.get(at) {
        Some(Datum::Date(day)) => *day,
        _ => open,
    };
    let carrier: Option<Carrier> = match arguments.first() {
        Some(Datum::Text(code)) => Some(code.trim().parse().map_err(|error: ValueError| {
            let message = format!("invalid {}: \"{}\"", error.what, error.text);
            SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
        })?),
        _ => None,
    };
    Ok(OpenLegs { carrier, days: day(1, i32::MIN)..=day(2, i32::MAX) })
}

/// Returns the minimum ground time, in microseconds, of each arrival airport of `legs`.
fn minimums(snapshot: &Snapshot, legs: &[Leg]) -> Result<FxHashMap<AirportCode, i64>> {
    let mut minimums = FxHashMap::default();
    for leg in legs {
        if let std::collections::hash_map::Entry::Vacant(unknown) =
            minimums.entry(leg.arrival_airport)
        {
            let row: Option<AirportRow> = snapshot.airport(leg.arrival_airport)?;
            unknown.insert(row.map_or(0, |row| row.minimum_ground_time.microseconds()));
        }
    }
    Ok(minimums)
}

/// The onward flights from SSIM filings, by flight and departure airport. An onward flight is the one that a leg's
/// airplane should operate next.
#[derive(Default)]
struct OnwardFlights(FxHashMap<(FlightId, AirportCode), Vec<OnSomeDays>>);

/// The sorted days on which an onward flight applies, and that flight.
type OnSomeDays = (Vec<DayOfOrigin>, OnwardFlight);

impl OnwardFlights {
    fn of(&self, leg: &Leg) -> Option<OnwardFlight> {
        let designator = leg.designator;
        let filed = self.0.get(&(designator.flight, designator.departure_airport))?;
        let is_of_day =
            |days: &[DayOfOrigin]| days.binary_search(&designator.day_of_origin).is_ok();
        filed.iter().find(|(days, _)| is_of_day(days)).map(|(_, onward)| *onward)
    }
}

/// Reads the onward flights of `legs` from their flights' filings.
fn onward_flights(snapshot: &Snapshot, legs: &[Leg]) -> Result<OnwardFlights> {
    let mut onward = OnwardFlights::default();
    if !snapshot.has_filings()? {
        return Ok(onward);
    }
    let mut flights: Vec<FlightId> = legs.iter().map(|leg| leg.designator.flight).collect();
    flights.sort_unstable();
    flights.dedup();
    for flight in flights {
        let filed = snapshot.filing(flight)?.legs();
        for filed in filed.map_err(|error| SqlError::internal(error.to_string()))? {
            let attributes = SsimAttributes::from_stored(&filed.attributes).ok();
            if let Some(next) = attributes.and_then(|it| it.onward_flight()) {
                let key = (flight, filed.leg.designator.departure_airport);
                onward.0.entry(key).or_default().push((filed.days, next));
            }
        }
    }
    Ok(onward)
}

/// Sends the commands that create each rotation and move its legs into it.
fn send(
    snapshot: &Snapshot,
    legs: &[Leg],
    chained: &ChainedLegs,
    new_id: &mut dyn FnMut() -> RotationId,
    output: &mut CommandSink,
) -> Result<()> {
    let mut names = HashSet::new();
    for rotation in &chained.rotations {
        let Some(first) = rotation.first() else { continue };
        let id = new_id();
        let name = name(snapshot, &legs[*first], &mut names)?;
        output.send(
            0,
            [Request::new(AggregateId::Rotation(id), Command::CreateRotation(Some(name)))],
        )?;
        for leg in rotation.iter().map(|at| &legs[*at]) {
            let requests = move_leg(leg, None, leg, Some(id));
            output.send(0, requests.map(|it| Request::new(it.id, it.command)))?;
        }
    }
    Ok(())
}

/// Names a rotation after its first leg, as in `LH400 FRA 2026-03-29`. Appends a number if that name is taken.
fn name(snapshot: &Snapshot, first: &Leg, given: &mut HashSet<String>) -> Result<String> {
    let day = sqlstate::date(first.designator.day_of_origin.0);
    let name = format!("{} {day}", first.designator);
    let mut numbered = name.clone();
    for number in 2.. {
        if !given.contains(&numbered) && snapshot.rotations_named(&numbered, 1)?.is_empty() {
            break;
        }
        numbered = format!("{name} ({number})");
    }
    given.insert(numbered.clone());
    Ok(numbered)
}
