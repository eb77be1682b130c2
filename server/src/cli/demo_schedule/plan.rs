//! Expands the daily flight pattern into four weeks of airplanes, weekly rotations, charters and open legs.

use rotabase_queries::types::datetime::calendar;

use super::CARRIER;
use super::network::{DemoFleet, HUB, fleets};
use crate::cli::generator::duties::DutyLeg;
use crate::cli::generator::schedule::{Airplane, Rotation, Schedule};

/// The scheduled days, relative to the reference day.
const DAYS: std::ops::Range<i64> = -14..14;

impl Schedule {
    /// Returns the demo's schedule around the day `today`, before the planners' edits.
    pub(super) fn demo(today: i64) -> Self {
        let mut schedule = Self { today, carrier: CARRIER.to_owned(), ..Self::default() };
        for fleet in &fleets() {
            schedule.add_fleet(fleet);
        }
        schedule.add_charters();
        schedule.add_open_legs();
        schedule
    }

    /// Adds a fleet's airplanes and their legs. Each ISO week starts a new rotation.
    fn add_fleet(&mut self, demo: &DemoFleet) {
        let (fleet, today) = (&demo.fleet, self.today);
        for index in 0..fleet.duties.len() + demo.reserve {
            self.airplanes.push(Airplane::new(registration(demo, index), fleet));
            if index < fleet.duties.len() {
                self.add_duties(fleet, index, DAYS, |day| {
                    format!("{} {} W{:02}", demo.name, index + 1, calendar::iso_week(today + day).1)
                });
            }
        }
    }

    /// Adds charter trips to Palma on every other day. They have rotations but no airplanes.
    fn add_charters(&mut self) {
        for (place, day) in DAYS.step_by(2).enumerate() {
            self.rotations
                .push(Rotation { name: format!("Charter {}", place + 1), airplane: None });
            let rotation = Some(self.rotations.len() - 1);
            for leg in [
                DutyLeg::new(980, HUB, "HAM", 330, 65, 'P'),
                DutyLeg::new(981, "HAM", "PMI", 450, 165, 'C'),
                DutyLeg::new(982, "PMI", "HAM", 675, 170, 'C'),
                DutyLeg::new(983, "HAM", HUB, 900, 65, 'P'),
            ] {
                self.add_leg(rotation, day, &leg, "321");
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
                let leg = DutyLeg::new(number, from, to, departure, minutes, 'G');
                self.add_leg(None, day, &leg, "320");
            }
        }
    }

    /// Returns the index of the day's first leg of `aircraft_type` that departs from `airport` after a turnaround.
    pub(super) fn turn(&self, airport: &str, day: i64, aircraft_type: &str) -> Option<usize> {
        (1..self.legs.len()).find(|place| {
            let [before, leg] = [&self.legs[place - 1], &self.legs[*place]];
            leg.from == airport
                && leg.day == day
                && leg.aircraft_type == aircraft_type
                && leg.rotation.is_some()
                && leg.rotation == before.rotation
                && before.to == airport
                && leg.departure - before.arrival < 240
        })
    }

    /// Returns the ground time in minutes before the leg at index `place`.
    pub(super) fn ground(&self, place: usize) -> i64 {
        self.legs[place].departure - self.legs[place - 1].arrival
    }
}

fn registration(fleet: &DemoFleet, place: usize) -> String {
    let letter = u8::try_from(fleet.before + place).map_or('Z', |place| char::from(b'A' + place));
    format!("{}{letter}", fleet.registrations)
}
