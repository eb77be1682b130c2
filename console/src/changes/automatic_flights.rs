//! Recognises the ferry flights that `plan_season` has added. No column shows that, and the session may be in a scenario,
//! so the legs are read with SQL and checked as the planner does.

use std::collections::BTreeSet;

use rotabase_database::internal::session::Session;
use rotabase_engine::schedule::{
    BlockTime, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, LegId, Suffix, UtcTime,
};
use rotabase_queries::planning::season::is_automatic;
use serde::Deserialize;

use crate::error::SqlResult;
use crate::sessions::{array, fetch};

/// The columns of a positioning leg that decide whether it is automatic. The day and the times count from 2000.
#[derive(Deserialize)]
struct Candidate {
    id: String,
    carrier: String,
    flight_number: i64,
    day: i32,
    departure_airport: String,
    arrival_airport: String,
    departure: i64,
    arrival: i64,
    service_type: String,
    aircraft_type: String,
}

impl Candidate {
    fn leg(&self) -> Option<Leg> {
        let number = FlightNumber::new(self.flight_number)?;
        Some(Leg {
            id: LegId(self.id.parse().ok()?),
            designator: FlightDesignator {
                flight: FlightId {
                    carrier: self.carrier.parse().ok()?,
                    number,
                    suffix: Suffix::NONE,
                },
                departure_airport: self.departure_airport.parse().ok()?,
                day_of_origin: DayOfOrigin(self.day),
            },
            arrival_airport: self.arrival_airport.parse().ok()?,
            block: BlockTime::new(UtcTime(self.departure), UtcTime(self.arrival))?,
            departure_utc_offset_minutes: 0,
            arrival_utc_offset_minutes: 0,
            leg_sequence: 1,
            itinerary_variation: 1,
            service_type: self.service_type.parse().ok()?,
            aircraft_type: self.aircraft_type.parse().ok(),
            operating_carrier: None,
            revision: 1,
            is_pinned: false,
        })
    }
}

/// Returns the `ids` that belong to automatic ferry flights.
pub(super) async fn among(
    session: &mut Session,
    ids: BTreeSet<&str>,
) -> SqlResult<BTreeSet<String>> {
    const CANDIDATES: &str =
        "SELECT id, carrier, flight_number, day_of_origin - date '2000-01-01' AS day,
            departure_airport, arrival_airport,
            (extract(epoch FROM departure_time - '2000-01-01Z') * 1000000)::int8 AS departure,
            (extract(epoch FROM arrival_time - '2000-01-01Z') * 1000000)::int8 AS arrival,
            service_type, coalesce(aircraft_type, '') AS aircraft_type
        FROM legs WHERE id = ANY ($1::uuid[]) AND service_type = 'P' AND suffix = ''";
    let mut candidates: Vec<Candidate> = fetch(session, CANDIDATES, &[array(ids)]).await?;
    candidates.retain(|it| it.leg().is_some_and(|leg| is_automatic(&leg)));
    Ok(candidates.into_iter().map(|it| it.id).collect())
}
