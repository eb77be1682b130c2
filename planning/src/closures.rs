//! The curfews and bans of the view `planning_closures`, which everything that chooses an airplane obeys.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AircraftType, AirportCode, Leg, LegId, RotationId, UtcTime};
use rotabase_projection::key::{Key, table};
use rotabase_projection::rows::{Range, ReadRows as _};
use rotabase_projection::{AirplaneRow, LegRow, RotationLeg, Snapshot};
use rotabase_solver::{Airport, Curfew, Curfews};
use rotabase_values::Datum;
use rotabase_values::context::Cancel;
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::wording::grouped;

use crate::clocks::Clocks;
use crate::ground::{all_rows, scan};

/// The maximum number of rows of the view.
const CLOSURES_MAX: usize = 10_000;

/// The longest time between two curfews that count as one. Planners write the end of a day as 23:59.
const CURFEW_GAP_MAX: i64 = MINUTE;

/// The planners' limits on a call, beyond the rules of the schedule.
#[derive(Clone, Debug, Default)]
pub struct Restrictions {
    /// The rows of the view.
    pub closures: Vec<Closure>,
    /// The legs that count as pinned in this call.
    pub keep: BTreeSet<LegId>,
}

impl Restrictions {
    /// Returns whether a leg should stay on its airplane, if it has one.
    pub fn keeps(&self, leg: &Leg) -> bool {
        leg.is_pinned || self.keep.contains(&leg.id)
    }

    /// Fails with 22023 if `keep` names a rotation. Other unknown ids can be those of deleted legs.
    pub fn check_keep(&self, snapshot: &Snapshot) -> Result<()> {
        for id in &self.keep {
            if snapshot.rotation(RotationId(id.0))?.is_some() && snapshot.leg(*id)?.is_none() {
                return Err(error!(
                    INVALID_PARAMETER_VALUE,
                    "keep contains the id of rotation {id}"
                )
                .with_hint("Pass the ids of the rotation's legs."));
            }
        }
        Ok(())
    }

    /// Describes each closure that names an aircraft type or a registration, and matches no airplane.
    pub fn unmatched_closures(&self, snapshot: &Snapshot) -> Result<Vec<String>> {
        let describe = |closure: &Closure| {
            format!(
                "view planning_closures has a row for {}, but no airplane has {}",
                closure.airport,
                closure.subject()
            )
        };
        Ok(unmatched(snapshot, &self.closures)?.iter().map(describe).collect())
    }
}

/// Returns the closures that name an aircraft type or a registration, and match no airplane. The view is shared, so an
/// airplane of the plan counts in a scenario too.
fn unmatched(snapshot: &Snapshot, closures: &[Closure]) -> Result<Vec<Closure>> {
    let mut named = closures.to_vec();
    named.retain(|it| it.aircraft_type.is_some() || it.registration.is_some());
    for schedule in [snapshot, snapshot.plan()] {
        if named.is_empty() {
            break;
        }
        let airplanes = all_rows(schedule, table::AIRPLANES, AirplaneRow::decode)?;
        named.retain(|it| !airplanes.iter().any(|row| it.matches(row)));
    }
    Ok(named)
}

/// Describes each departure and arrival that enters a curfew if some legs shift by their microseconds. A movement that is
/// scheduled within a curfew may stay in that one.
pub(crate) fn entered_curfews(
    snapshot: &Snapshot,
    rows: &[Closure],
    shifts: &[(LegRow, i64)],
    cancel: &Cancel,
) -> Result<Vec<String>> {
    let times =
        shifts.iter().map(|(row, by)| row.leg.block.departure().0.saturating_add(0.min(*by)));
    let Some(first) = times.min().filter(|_| rows.iter().any(|it| it.hours.is_some())) else {
        return Ok(Vec::new());
    };
    let closures = Closures::of(snapshot, rows, &Clocks::read(snapshot, UtcTime(first))?, cancel)?;

    let mut entered = Vec::new();
    for (row @ LegRow { leg, .. }, by) in shifts {
        let airplanes = row.rotation().map(|it| snapshot.airplanes_of_rotation(it)).transpose()?;
        let flown_type = airplanes.and_then(|it| it.first()?.aircraft_type).or(leg.aircraft_type);
        for (verb, airport, UtcTime(old)) in [
            ("departs", leg.designator.departure_airport, leg.block.departure()),
            ("arrives", leg.arrival_airport, leg.block.arrival()),
        ] {
            let closed_until = |it: &Curfew, time| Some(it.opening(time)).filter(|end| *end > time);
            let is_entered = |it: &Curfew| {
                closed_until(it, old.saturating_add(*by))
                    .is_some_and(|end| Some(end) != closed_until(it, old))
            };
            if closures.curfews_at(airport, flown_type).iter().any(is_entered) {
                entered.push(format!("leg {} {verb} during the curfew of {airport}", leg.label()));
            }
        }
    }
    Ok(entered)
}

/// Fails with 22023 if the airport of a closure is neither known, registered nor used by a leg.
fn check_airports(snapshot: &Snapshot, closures: &[Closure], cancel: &Cancel) -> Result<()> {
    let mut unknown = BTreeSet::new();
    for airport in closures.iter().map(|it| it.airport).collect::<BTreeSet<_>>() {
        let mut departures = Range::prefix(Key::table(table::DEPARTURES).code(airport.as_str(), 3));
        if rotabase_airports::find(airport).is_none()
            && snapshot.airport(airport)?.is_none()
            && snapshot.chunk(&mut departures, 1, |_, _| Ok(()))?.is_empty()
        {
            unknown.insert(airport);
        }
    }

    // Arrivals have no index.
    if !unknown.is_empty() {
        scan(snapshot, table::LEGS, cancel, &mut |key, value| {
            unknown.remove(&LegRow::decode(key, value)?.leg.arrival_airport);
            Ok(())
        })?;
    }
    if unknown.is_empty() {
        return Ok(());
    }

    let codes: Vec<&str> = unknown.iter().map(AirportCode::as_str).collect();
    let detail = format!(
        "These airports are neither known, registered nor used by a leg: {}.",
        codes.join(", ")
    );
    Err(invalid(&detail).with_hint("Use the airport's IATA code, or remove the row."))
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
    /// Checks the rows of the view, which are records of `airport`, `closes`, `opens`, `aircraft_type` and
    /// `registration`. Fails with 22023 for an invalid one, and with 54000 for too many.
    pub fn parse_all(rows: &[Datum]) -> Result<Vec<Self>> {
        if rows.len() > CLOSURES_MAX {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "view planning_closures has too many rows")
                .with_detail(format!("It can have at most {}.", grouped(CLOSURES_MAX)))
                .with_hint("Ban an aircraft type instead of each of its airplanes."));
        }
        rows.iter().map(Self::parse).collect()
    }

    fn parse(row: &Datum) -> Result<Self> {
        let Datum::Record(fields) = row else {
            return Err(SqlError::internal("a closure is no record"));
        };
        let [(_, airport), (_, closes), (_, opens), (_, aircraft_type), (_, registration)] =
            &fields[..]
        else {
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

    /// Describes the airplanes that the row names.
    fn subject(&self) -> String {
        let registration = self.registration.iter().map(|it| format!("registration \"{it}\""));
        let aircraft_type = self.aircraft_type.iter().map(|it| format!("type \"{it}\""));
        registration.chain(aircraft_type).collect::<Vec<_>>().join(" and ")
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

/// The airports with closures that some legs use, each with the aircraft types of these legs.
pub(crate) type AirportUses = BTreeSet<(AirportCode, Option<AircraftType>)>;

/// The closures of each airport.
#[derive(Debug, Default)]
pub(crate) struct Closures {
    bans: BTreeMap<AirportCode, Vec<Closure>>,
    curfews: BTreeMap<AirportCode, Vec<(Closure, Curfew)>>,
    /// The rows that name a registration or an aircraft type, and match no airplane.
    unmatched: BTreeMap<AirportCode, Vec<Closure>>,
}

impl Closures {
    /// Fails with 22023 for an unknown airport, or if the airport of a curfew has no time zone.
    pub(crate) fn of(
        snapshot: &Snapshot,
        rows: &[Closure],
        clocks: &Clocks,
        cancel: &Cancel,
    ) -> Result<Self> {
        let mut closures = Self::bans_of(snapshot, rows, cancel)?;
        for closure @ Closure { airport, hours, .. } in rows {
            let Some(hours) = hours else { continue };
            let curfew = clocks.curfew(*airport, *hours).ok_or_else(|| {
                invalid(&format!("Airport {airport} has a curfew, but no time zone."))
                    .with_hint("Set its time_zone in the table airports, or correct the code.")
            })?;
            closures.curfews.entry(*airport).or_default().push((closure.clone(), curfew));
        }
        Ok(closures)
    }

    /// Like [`Self::of`], for a call that chooses no times, and so ignores the curfews.
    pub(crate) fn bans_of(snapshot: &Snapshot, rows: &[Closure], cancel: &Cancel) -> Result<Self> {
        check_airports(snapshot, rows, cancel)?;

        let mut closures = Self::default();
        for row in unmatched(snapshot, rows)? {
            closures.unmatched.entry(row.airport).or_default().push(row);
        }
        for ban in rows.iter().filter(|it| it.hours.is_none()) {
            closures.bans.entry(ban.airport).or_default().push(ban.clone());
        }
        Ok(closures)
    }

    /// Fails with 22023 if one of a call's `legs` uses the airport of a row that matches no airplane. The row is
    /// probably mistyped, and the call would ignore it.
    pub(crate) fn check_legs<'l>(&self, legs: impl Iterator<Item = &'l Leg>) -> Result<()> {
        let mut uses = AirportUses::new();
        if !self.unmatched.is_empty() {
            legs.for_each(|leg| self.add_uses(leg, &mut uses));
        }
        self.check_uses(&uses)
    }

    /// Adds those airports of a leg that have a ban or a row that matches no airplane.
    pub(crate) fn add_uses(&self, leg: &Leg, uses: &mut AirportUses) {
        for airport in [leg.designator.departure_airport, leg.arrival_airport] {
            if self.bans.contains_key(&airport) || self.unmatched.contains_key(&airport) {
                uses.insert((airport, leg.aircraft_type));
            }
        }
    }

    /// Like [`Self::check_legs`], for the result of [`Self::add_uses`].
    pub(crate) fn check_uses(&self, uses: &AirportUses) -> Result<()> {
        let mut rows = uses.iter().filter_map(|(airport, _)| self.unmatched.get(airport)).flatten();
        // A type that the legs have is not mistyped, even before the fleet has it.
        let is_of_legs = |row: &Closure| {
            row.registration.is_none() && uses.iter().any(|(_, ty)| row.matches_type(*ty))
        };
        let Some(row) = rows.find(|row| !is_of_legs(row)) else { return Ok(()) };

        let (airport, subject) = (row.airport, row.subject());
        Err(invalid(&format!("A row for {airport} has {subject}, but no airplane has that."))
            .with_hint("Use the codes of the table airplanes, or remove the row."))
    }

    /// Returns the airports from which an airplane is banned.
    pub(crate) fn banned_airports(&self, airplane: &AirplaneRow) -> BTreeSet<AirportCode> {
        self.bans.keys().copied().filter(|it| self.is_banned(airplane, *it)).collect()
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
