//! Gives the reader of sheets the stored rows with which it compares a file, within the role's privileges.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AircraftType, AirportCode, Carrier, FlightNumber, Leg, UtcTime};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::Result;
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::Snapshot;
use rotabase_sheets::Lookup;
use rotabase_sheets::tables::TableId;

use crate::node::roles::Privilege;
use crate::node::running;
use crate::statement::copy::conversion::sheets::complete::edit_id;
use crate::transaction::StatementContext;

pub(crate) struct SheetLookup {
    snapshot: Snapshot,
    cancel: Cancel,
    readable: Vec<TableId>,
}

impl SheetLookup {
    pub(crate) fn new(
        context: &StatementContext,
        snapshot: Snapshot,
        statement: &running::StatementGuard,
    ) -> Self {
        let mut readable = vec![TableId::Legs, TableId::Airplanes];
        readable.retain(|it| {
            context.names.check_privilege(Privilege::Select, PUBLIC, it.name()).is_ok()
        });
        Self { snapshot, cancel: statement.cancel(), readable }
    }
}

impl Lookup for SheetLookup {
    fn aircraft_types(&self) -> Result<BTreeSet<AircraftType>> {
        let mut types = BTreeSet::new();
        if self.readable.contains(&TableId::Legs) {
            self.snapshot.visit_departures((UtcTime(i64::MIN), UtcTime(i64::MAX)), &mut |ids| {
                types.extend(
                    self.snapshot.legs(ids)?.into_iter().filter_map(|it| it?.leg.aircraft_type),
                );
                self.cancel.check()
            })?;
        }

        if self.readable.contains(&TableId::Airplanes) {
            for registration in self.snapshot.registrations()? {
                types.extend(self.snapshot.airplane(registration)?.and_then(|it| it.aircraft_type));
            }
        }
        Ok(types)
    }

    fn flight_numbers(
        &self,
        carrier: Carrier,
    ) -> Result<Vec<(FlightNumber, Option<[AirportCode; 2]>)>> {
        let mut flights = self.snapshot.flights_of_carrier(carrier)?;
        flights.retain(|_| self.readable.contains(&TableId::Legs));
        let route = |leg: &Leg| [leg.designator.departure_airport, leg.arrival_airport];

        let mut numbers = Vec::new();
        for flight in flights {
            self.cancel.check()?;
            if !self.snapshot.filing(flight)?.is_empty() {
                numbers.push((flight.number, None));
                continue;
            }
            let rows = self.snapshot.legs_of_flight(flight)?;
            let is_draft = rows.iter().any(|row| row.leg.id == edit_id(&row.leg.designator));
            let routes: BTreeSet<_> = rows.iter().map(|row| route(&row.leg)).collect();
            numbers.extend(routes.into_iter().map(|it| (flight.number, is_draft.then_some(it))));
        }
        Ok(numbers)
    }
}
