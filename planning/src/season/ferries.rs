//! Turns the planned ferry flights into legs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use rotabase_engine::schedule::{
    AircraftType, AirportCode, BlockTime, Carrier, DayOfOrigin, FlightDesignator, FlightId,
    FlightNumber, Leg, LegId, POSITIONING, Suffix, UtcTime, is_automatic, marked_id,
};
use rotabase_projection::memory::Reservation;
use rotabase_projection::{Snapshot, TimeZones};
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError, error};
use rustc_hash::FxHashMap;

use super::route::utc_date;
use super::selection::SeasonLegs;
use crate::open_legs::is_flown;

/// The first flight number of a ferry flight. If it and all higher numbers are taken on the local day, numbering continues
/// downwards from 9000.
const FIRST_NUMBER: i64 = 9001;

/// The memory for the flight number of a leg, and for its UTC offsets.
const LEG_BYTES: usize = 100;

type DatedNumber = (Carrier, FlightNumber, DayOfOrigin);

fn dated_number(leg: &Leg) -> DatedNumber {
    (leg.carrier(), leg.flight_number(), leg.designator.day_of_origin)
}

/// The carriers and flight numbers of the whole schedule.
#[derive(Debug, Default)]
pub(super) struct FerrySchedule {
    /// The number of legs of each aircraft type and carrier, without code shares.
    carriers: BTreeMap<(Option<AircraftType>, Carrier), usize>,
    /// The number of legs that use each flight number around the window.
    numbers: FxHashMap<DatedNumber, usize>,
}

impl FerrySchedule {
    /// Adds a stored leg. Ferry flights depart well within the time `near`.
    pub(super) fn add(
        &mut self,
        leg: &Leg,
        near: &Range<i64>,
        memory: &mut Reservation,
    ) -> Result<()> {
        if near.contains(&i64::from(leg.designator.day_of_origin.0).saturating_mul(DAY)) {
            memory.grow(LEG_BYTES)?;
            *self.numbers.entry(dated_number(leg)).or_default() += 1;
        }
        if is_flown(leg) && !is_automatic(leg) {
            let own_legs = self.carriers.entry((leg.aircraft_type, leg.carrier())).or_default();
            *own_legs += usize::from(leg.operating_carrier.is_none());
        }
        Ok(())
    }

    /// Returns the most frequent carrier of a fleet. One without legs takes that of another fleet.
    fn carrier(&self, fleet: Option<AircraftType>) -> Option<Carrier> {
        let counts = self.carriers.iter();
        let most = counts.max_by_key(|((ty, carrier), legs)| {
            (**legs > 0, *ty == fleet, **legs, Reverse(*carrier))
        });
        most.map(|((_, carrier), _)| *carrier)
    }
}

/// A ferry flight of a plan.
#[derive(Clone, Copy)]
pub(super) struct Ferry {
    /// The index of its leg, if that is stored.
    pub(super) stored: Option<usize>,
    pub(super) from: AirportCode,
    pub(super) to: AirportCode,
    pub(super) block: BlockTime,
}

impl Ferry {
    pub(super) fn of_stored(at: usize, leg: &Leg) -> Self {
        let from = leg.designator.departure_airport;
        Self { stored: Some(at), from, to: leg.arrival_airport, block: leg.block }
    }
}

/// Builds the legs of new ferry flights.
pub(super) struct FerryLegs<'f> {
    schedule: &'f FerrySchedule,
    numbers: FxHashMap<DatedNumber, usize>,
    time_zones: TimeZones,
    /// The UTC offsets of the scheduled legs, by airport and time.
    offsets: BTreeMap<(AirportCode, UtcTime), i32>,
}

impl<'f> FerryLegs<'f> {
    /// The numbers of the `deleted` legs become free.
    pub(super) fn new(
        snapshot: &Snapshot,
        legs: &'f SeasonLegs,
        deleted: &[usize],
    ) -> Result<Self> {
        let mut numbers = legs.ferries.numbers.clone();
        for at in deleted {
            numbers.entry(dated_number(&legs.all()[*at])).and_modify(|users| *users -= 1);
        }
        let offsets = legs.all().iter().filter(|leg| !is_automatic(leg)).flat_map(|leg| {
            let departure = (leg.designator.departure_airport, leg.block.departure());
            let arrival = (leg.arrival_airport, leg.block.arrival());
            [
                (departure, leg.departure_utc_offset_minutes),
                (arrival, leg.arrival_utc_offset_minutes),
            ]
        });
        let time_zones = snapshot.time_zones()?;
        Ok(Self { schedule: &legs.ferries, numbers, time_zones, offsets: offsets.collect() })
    }

    /// Returns an automatic flight, whose id is derived from the fresh one in `id`.
    pub(super) fn leg(
        &mut self,
        ferry: &Ferry,
        aircraft_type: Option<AircraftType>,
        id: LegId,
    ) -> Result<Leg> {
        let offset = self.offset(ferry.from, ferry.block.departure())?;
        let local_time = ferry.block.departure().0.saturating_add(i64::from(offset) * MINUTE);
        let day_of_origin = utc_date(UtcTime(local_time));
        let carrier = self.schedule.carrier(aircraft_type);
        let carrier =
            carrier.ok_or_else(|| SqlError::internal("a ferry flight has no schedule"))?;
        let number = self.take_number(carrier, day_of_origin)?;

        let flight = FlightId { carrier, number, suffix: Suffix::NONE };
        let designator = FlightDesignator { flight, departure_airport: ferry.from, day_of_origin };
        let leg = Leg {
            departure_utc_offset_minutes: offset,
            arrival_utc_offset_minutes: self.offset(ferry.to, ferry.block.arrival())?,
            service_type: POSITIONING.parse().expect("P is a service type"),
            aircraft_type,
            ..Leg::new(id, designator, ferry.to, ferry.block)
        };
        Ok(Leg { id: marked_id(&leg), ..leg })
    }

    fn take_number(&mut self, carrier: Carrier, day: DayOfOrigin) -> Result<FlightNumber> {
        let upwards = (FIRST_NUMBER..).map_while(FlightNumber::new);
        for number in upwards.chain((1..FIRST_NUMBER).rev().filter_map(FlightNumber::new)) {
            let users = self.numbers.entry((carrier, number, day)).or_default();
            if *users == 0 {
                *users = 1;
                return Ok(number);
            }
        }
        Err(error!(PROGRAM_LIMIT_EXCEEDED, "no flight number is free for a ferry flight")
            .with_detail(format!("Carrier {carrier} uses all flight numbers on {day}."))
            .with_hint("Omit ferry_cost, or plan a window without that day."))
    }

    /// Returns the offset of an airport's stored or known time zone. Without either, the nearest scheduled leg gives it.
    fn offset(&self, airport: AirportCode, time: UtcTime) -> Result<i32> {
        let earlier =
            self.offsets.range((airport, UtcTime(i64::MIN))..=(airport, time)).next_back();
        let later = self.offsets.range((airport, time)..=(airport, UtcTime(i64::MAX))).next();
        let nearest =
            earlier.into_iter().chain(later).min_by_key(|((_, at), _)| at.0.abs_diff(time.0));

        let of_zone = self.time_zones.offset(airport, time)?;
        let of_zone = of_zone.or_else(|| rotabase_airports::offset(airport, time));
        Ok(of_zone.or(nearest.map(|(_, offset)| *offset)).unwrap_or(0))
    }
}
