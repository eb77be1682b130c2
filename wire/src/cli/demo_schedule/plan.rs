//! Expands the daily flight pattern into four weeks of airplanes, weekly rotations, charters and open legs.

use rotabase_queries::types::datetime::calendar;

use super::network::{DutyLeg, Fleet, HUB, fleets};

/// The scheduled days, relative to the reference day.
pub(super) const DAYS: std::ops::Range<i64> = -14..14;

/// An airplane of the demo. `ground` is its minimum ground time in minutes.
#[derive(Clone, Debug)]
pub(super) struct Airplane {
    pub(super) registration: String,
    pub(super) aircraft_type: &'static str,
    pub(super) ground: i64,
}

/// A rotation, with the index of its assigned airplane if it has one.
#[derive(Clone, Debug)]
pub(super) struct Rotation {
    pub(super) name: String,
    pub(super) airplane: Option<usize>,
}

/// A dated leg. Times are minutes after midnight UTC on the reference day.
#[derive(Clone, Debug)]
pub(super) struct PlannedLeg {
    /// The index of the leg's rotation, or `None` for an open leg.
    pub(super) rotation: Option<usize>,
    pub(super) number: usize,
    /// The flight's day of origin, relative to the reference day.
    pub(super) day: i64,
    pub(super) from: &'static str,
    pub(super) to: &'static str,
    pub(super) departure: i64,
    pub(super) arrival: i64,
    pub(super) service: char,
    pub(super) aircraft_type: &'static str,
}

/// The demo's base schedule, before the planners' edits.
#[derive(Clone, Debug, Default)]
pub(super) struct Schedule {
    /// The reference day on which the schedule is centred, in days since 2000-01-01.
    pub(super) today: i64,
    pub(super) airplanes: Vec<Airplane>,
    pub(super) rotations: Vec<Rotation>,
    pub(super) legs: Vec<PlannedLeg>,
}

impl Schedule {
    pub(super) fn new(today: i64) -> Self {
        let mut schedule = Self { today, ..Self::default() };
        for fleet in &fleets() {
            schedule.add_fleet(fleet);
        }
        schedule.add_charters();
        schedule.add_open_legs();
        schedule
    }

    fn add_fleet(&mut self, fleet: &Fleet) {
        for place in 0..fleet.duties.len() + fleet.reserve {
            let airplane = self.airplanes.len();
            self.airplanes.push(Airplane {
                registration: registration(fleet, place),
                aircraft_type: fleet.aircraft_type,
                ground: fleet.ground,
            });
            if place < fleet.duties.len() {
                self.add_duties(fleet, place, airplane);
            }
        }
    }

    /// Adds an airplane's legs, advancing through the fleet's duty cycle each day. Each ISO week starts a new rotation.
    fn add_duties(&mut self, fleet: &Fleet, place: usize, airplane: usize) {
        let count = i64::try_from(fleet.duties.len()).unwrap_or(1);
        let place_now = i64::try_from(place).unwrap_or(0);
        let mut week = None;
        for day in DAYS {
            let now = calendar::iso_week(self.today + day).1;
            if week.replace(now) != Some(now) {
                let name = format!("{} {} W{now:02}", fleet.name, place + 1);
                self.rotations.push(Rotation { name, airplane: Some(airplane) });
            }
            let duty = usize::try_from((place_now + day).rem_euclid(count)).unwrap_or(0);
            let is_saturday = calendar::weekday(self.today + day) == 6;
            let flown =
                fleet.duties[duty].iter().filter(|leg| !(is_saturday && leg.rests_on_saturdays));
            let rotation = self.rotations.len() - 1;
            for leg in flown {
                self.add(Some(rotation), day, leg, fleet.aircraft_type);
            }
        }
    }

    fn add(
        &mut self,
        rotation: Option<usize>,
        day: i64,
        leg: &DutyLeg,
        aircraft_type: &'static str,
    ) {
        // Flights keep their local times when clocks change.
        let midnight = day * 1440 - hub_offset(self.today + day);
        self.legs.push(PlannedLeg {
            rotation,
            number: leg.number,
            day: day + leg.day,
            from: leg.from,
            to: leg.to,
            departure: midnight + leg.departure,
            arrival: midnight + leg.arrival,
            service: leg.service,
            aircraft_type,
        });
    }

    /// Adds charter trips to Palma on every other day. They have rotations but no airplanes.
    fn add_charters(&mut self) {
        for (place, day) in DAYS.step_by(2).enumerate() {
            self.rotations
                .push(Rotation { name: format!("Charter {}", place + 1), airplane: None });
            let rotation = Some(self.rotations.len() - 1);
            let leg = |number, from, to, departure, minutes, service| {
                let arrival = departure + minutes;
                DutyLeg {
                    number,
                    day: 0,
                    from,
                    to,
                    departure,
                    arrival,
                    service,
                    rests_on_saturdays: false,
                }
            };
            for leg in [
                leg(980, HUB, "HAM", 330, 65, 'P'),
                leg(981, "HAM", "PMI", 450, 165, 'C'),
                leg(982, "PMI", "HAM", 675, 170, 'C'),
                leg(983, "HAM", HUB, 900, 65, 'P'),
            ] {
                self.add(rotation, day, &leg, "321");
            }
        }
    }

    /// Adds a daily pair of open legs for a trade fair in the coming week. One pair deliberately reuses existing flight
    /// numbers.
    fn add_open_legs(&mut self) {
        for day in 1..8 {
            let (to, minutes) = if day % 2 == 1 { ("MUC", 60) } else { ("HAM", 65) };
            let numbers = if day == 3 { [200, 201] } else { [590, 591] };
            let out = 570 + day * 15;
            let back = out + minutes + 55;
            for (number, from, to, departure) in
                [(numbers[0], HUB, to, out), (numbers[1], to, HUB, back)]
            {
                let (arrival, service) = (departure + minutes, 'G');
                let leg = DutyLeg {
                    number,
                    day: 0,
                    from,
                    to,
                    departure,
                    arrival,
                    service,
                    rests_on_saturdays: false,
                };
                self.add(None, day, &leg, "320");
            }
        }
    }

    /// Returns the index of the day's first leg of `aircraft_type` that departs from `airport` after a turnaround.
    pub(super) fn turn(&self, airport: &str, day: i64, aircraft_type: &str) -> Option<usize> {
        let places = 1..self.legs.len();
        let mut turns = places.filter(|place| {
            let [before, leg] = [&self.legs[place - 1], &self.legs[*place]];
            leg.from == airport
                && leg.day == day
                && leg.aircraft_type == aircraft_type
                && leg.rotation.is_some()
                && leg.rotation == before.rotation
                && before.to == airport
                && leg.departure - before.arrival < 240
        });
        turns.next()
    }

    /// Returns the ground time in minutes before the leg at index `place`.
    pub(super) fn ground(&self, place: usize) -> i64 {
        self.legs[place].departure - self.legs[place - 1].arrival
    }
}

/// Returns the hub's UTC offset in minutes at noon on `day`. Daylight saving time lasts from the last Sunday in March
/// to the last Sunday in October.
fn hub_offset(day: i64) -> i64 {
    let year = calendar::civil(day).year;
    let [begin, end] = [3, 10].map(|month| {
        let last = calendar::days(year, month, 31);
        last - calendar::weekday(last)
    });
    if (begin..end).contains(&day) { 120 } else { 60 }
}

fn registration(fleet: &Fleet, place: usize) -> String {
    let letter = u8::try_from(fleet.before + place).map_or('Z', |place| char::from(b'A' + place));
    format!("{}{letter}", fleet.registrations)
}
