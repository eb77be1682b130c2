//! The curfews and bans of the view `planning_closures`, which seasons, repairs and fittings obey.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use rotabase_engine::schedule::{AircraftType, AirportCode, Leg, LegId};
use rotabase_projection::key::{Key, table};
use rotabase_projection::rows::{Direction, Range, ReadRows as _};
use rotabase_projection::{AirplaneRow, RotationLeg, Snapshot};
use rotabase_solver::{Airport, Curfew, Curfews};
use rotabase_values::Datum;
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::wording::grouped;

use crate::clocks::Clocks;
use crate::ground::all_rows;

/// The maximum number of rows of the view.
const CLOSURES_MAX: usize = 10_000;

/// The longest time between two curfews that count as one. Planners write the end of a day as 23:59.
const CURFEW_GAP_MAX: i64 = MINUTE;

/// The planners' limits on a call, beyond the rules of the schedule.
#[derive(Clone, Debug, Default)]
pub struct Restrictions {
    /// The rows of the view.
    pub closures: Vec<Closure>,
    /// The legs that should stay on their airplane. An id has no effect unless its leg has one.
    pub keep: BTreeSet<LegId>,
}

impl Restrictions {
    /// Describes each airport of a closure that is neither stored, known nor served.
    pub fn unknown_airports(&self, snapshot: &Snapshot) -> Result<Vec<String>> {
        let mut unknown = Vec::new();
        for airport in self.closures.iter().map(|it| it.airport).collect::<BTreeSet<_>>() {
            if rotabase_airports::find(airport).is_none()
                && snapshot.airport(airport)?.is_none()
                && !has_departures(snapshot, airport)?
            {
                unknown.push(format!(
                    "view planning_closures has a row for the unknown airport {airport}"
                ));
            }
        }
        Ok(unknown)
    }

    /// Describes each closure that names an aircraft type or a registration, and matches no airplane.
    pub fn unmatched_closures(&self, snapshot: &Snapshot) -> Result<Vec<String>> {
        let airplanes = all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?;
        let unmatched =
            self.closures.iter().filter(|it| !airplanes.iter().any(|row| it.matches(row)));
        let describe = |closure: &Closure| {
            let airplane = match (&closure.registration, &closure.aircraft_type) {
                (Some(name), Some(ty)) => format!("registration \"{name}\" and type \"{ty}\""),
                (Some(name), None) => format!("registration \"{name}\""),
                (None, Some(ty)) => format!("type \"{ty}\""),
                (None, None) => return None,
            };
            Some(format!(
                "view planning_closures has a row for {}, but no airplane has {airplane}",
                closure.airport
            ))
        };
        Ok(unmatched.filter_map(describe).collect())
    }
}

fn has_departures(snapshot: &Snapshot, airport: AirportCode) -> Result<bool> {
    let departures = Range::prefix(Key::table(table::DEPARTURES).code(airport.as_str(), 3));
    let mut is_found = false;
    snapshot.visit(&departures, Direction::Forward, &mut |_, _| {
        is_found = true;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(is_found)
}

/// A row of the view: a curfew if it has hours, and otherwise a ban.
#[derive(Clone, Debug)]
pub struct Closure {
    airport: AirportCode,
    /// The local times of day at which the airport closes and opens, in microseconds.
    hours: Option<[i64; 2]>,
    aircraft_type: Option<String>,
    registration: Option<String>,
}

impl Closure {
    /// Checks the rows of the view, whose columns are `airport`, `closes`, `opens`, `aircraft_type` and `registration`.
    /// Fails with 22023 for an invalid one, and with 54000 for too many.
    pub fn parse_all(rows: &[Vec<Datum>]) -> Result<Vec<Self>> {
        if rows.len() > CLOSURES_MAX {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "view planning_closures has too many rows")
                .with_detail(format!("It can have at most {}.", grouped(CLOSURES_MAX)))
                .with_hint("Ban an aircraft type instead of each of its airplanes."));
        }
        rows.iter().map(|row| Self::parse(row)).collect()
    }

    fn parse(row: &[Datum]) -> Result<Self> {
        let [airport, closes, opens, aircraft_type, registration] = row else {
            return Err(SqlError::internal("a closure has other columns"));
        };
        let text = |datum: &Datum| match datum {
            Datum::Text(text) => Some(text.trim().to_ascii_uppercase()),
            _ => None,
        };

        let code = text(airport);
        let Some(airport) = code.as_ref().and_then(|it| it.parse().ok()) else {
            let found = code.map_or("null".to_owned(), |it| format!("\"{it}\""));
            return Err(invalid(&format!("A row has the airport {found}."))
                .with_hint("Give each row the IATA code of an airport, such as FRA."));
        };

        let registration = text(registration);
        let hours = match (closes, opens) {
            (Datum::Null, Datum::Null) => None,
            (Datum::Time(closes), Datum::Time(opens)) if closes % DAY == opens % DAY => {
                return Err(invalid(&format!(
                    "The curfew of {airport} closes and opens at the same time."
                ))
                .with_hint("To close an airport for the whole day, set both times to null."));
            }
            (Datum::Time(_), Datum::Time(_)) if registration.is_some() => {
                return Err(invalid(&format!("The curfew of {airport} has a registration."))
                    .with_hint(
                        "A curfew cannot apply to a single airplane. Give it an aircraft_type \
                         instead, or omit the times to ban that airplane from the airport.",
                    ));
            }
            (Datum::Time(closes), Datum::Time(opens)) => Some([*closes, *opens]),
            _ => {
                return Err(invalid(&format!(
                    "A row for {airport} has only one of closes and opens."
                ))
                .with_hint("Give both times for a curfew, or neither for a ban."));
            }
        };
        Ok(Self { airport, hours, aircraft_type: text(aircraft_type), registration })
    }

    fn matches(&self, airplane: &AirplaneRow) -> bool {
        let registration = airplane.registration;
        self.matches_type(airplane.aircraft_type)
            && self
                .registration
                .as_ref()
                .is_none_or(|it| it.eq_ignore_ascii_case(registration.as_str()))
    }

    fn matches_type(&self, aircraft_type: Option<AircraftType>) -> bool {
        let is_named =
            |name: &String| aircraft_type.is_some_and(|it| name.eq_ignore_ascii_case(it.as_str()));
        self.aircraft_type.as_ref().is_none_or(is_named)
    }
}

fn invalid(detail: &str) -> SqlError {
    error!(INVALID_PARAMETER_VALUE, "view planning_closures has an invalid row").with_detail(detail)
}

/// The closures of each airport.
#[derive(Debug, Default)]
pub(crate) struct Closures {
    bans: BTreeMap<AirportCode, Vec<Closure>>,
    curfews: BTreeMap<AirportCode, Vec<(Closure, Curfew)>>,
}

impl Closures {
    /// Fails with 22023 if the airport of a curfew has no time zone.
    pub(crate) fn of(restrictions: &Restrictions, clocks: &Clocks) -> Result<Self> {
        let mut closures = Self::default();
        for closure @ Closure { airport, hours, .. } in &restrictions.closures {
            let Some(hours) = hours else {
                closures.bans.entry(*airport).or_default().push(closure.clone());
                continue;
            };

            let curfew = clocks.curfew(*airport, *hours).ok_or_else(|| {
                invalid(&format!("Airport {airport} has a curfew, but no time zone."))
                    .with_hint("Set its time_zone in the table airports, or correct the code.")
            })?;
            closures.curfews.entry(*airport).or_default().push((closure.clone(), curfew));
        }
        Ok(closures)
    }

    /// Returns the numbers of the `airports` from which an airplane is banned. An airport's index is its number.
    pub(crate) fn banned(&self, airplane: &AirplaneRow, airports: &[AirportCode]) -> Vec<Airport> {
        let numbered = airports.iter().zip(0..);
        numbered
            .filter(|(code, _)| self.is_banned(airplane, **code))
            .map(|(_, number)| number)
            .collect()
    }

    /// Returns whether a leg touches an airport from which an airplane is banned.
    pub(crate) fn breaches_ban(&self, airplane: &AirplaneRow, leg: &RotationLeg) -> bool {
        self.is_banned(airplane, leg.departure_airport)
            || self.is_banned(airplane, leg.arrival_airport)
    }

    /// Returns the curfews for an aircraft type at the numbered `airports`.
    pub(crate) fn curfews(
        &self,
        aircraft_type: Option<AircraftType>,
        airports: &[AirportCode],
    ) -> Curfews {
        if self.curfews.is_empty() {
            return Curfews::default();
        }
        let at = |code: &AirportCode| self.curfews_at(*code, aircraft_type);
        Curfews(airports.iter().map(at).collect())
    }

    /// Returns whether a leg departs or arrives during a curfew for an aircraft type.
    pub(crate) fn breaks_curfew(&self, aircraft_type: Option<AircraftType>, leg: &Leg) -> bool {
        let is_closed = |airport, time: i64| {
            self.curfews_at(airport, aircraft_type).iter().any(|it| it.opening(time) > time)
        };
        is_closed(leg.designator.departure_airport, leg.block.departure().0)
            || is_closed(leg.arrival_airport, leg.block.arrival().0)
    }

    pub(crate) fn is_banned(&self, airplane: &AirplaneRow, airport: AirportCode) -> bool {
        self.bans.get(&airport).is_some_and(|bans| bans.iter().any(|it| it.matches(airplane)))
    }

    fn curfews_at(&self, airport: AirportCode, aircraft_type: Option<AircraftType>) -> Vec<Curfew> {
        let all = self.curfews.get(&airport).into_iter().flatten();
        let of_type = all.filter(|(closure, _)| closure.matches_type(aircraft_type));
        Curfew::merged(of_type.map(|(_, curfew)| curfew.clone()).collect(), CURFEW_GAP_MAX)
    }
}
