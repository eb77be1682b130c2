//! Changes to a series of flights, which a planner makes in SQL and a carrier in its timetable.

use std::collections::BTreeSet;

use rotabase_tests::random::SplitMix;

use super::database::{insert, sql_date};
use super::timetable::{DAY, Dates, Leg, Timetable, UNEDITED, between, flight, route_and_time};

#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Shifts the times by some minutes. A planner keeps the day of origin.
    Delay(i64),
    /// Shifts the times and the day of origin by some days.
    Move(i64),
    Renumber(i64),
    Swap(i64),
    /// Deletes the later legs, and sends the first one to another airport.
    DropStops,
    DropFirstLeg,
    Cancel,
    ChangeType(&'static str),
    ChangeVariation(i64),
    Add(Vec<Leg>),
}

#[derive(Clone, Debug)]
pub(super) struct Edit {
    pub(super) number: i64,
    pub(super) days: Dates,
    pub(super) action: Action,
}

impl Edit {
    /// Returns an edit of a flight of `timetable` on one day, or on all days from then on.
    pub(super) fn random(random: &SplitMix, timetable: &Timetable, (from, to): Dates) -> Self {
        let legs = timetable.0.iter().map(|it| &it[0]);
        let legs = legs.filter(|it| it.number < UNEDITED && (from..=to).contains(&it.day));
        let flights: Vec<_> = legs.map(|it| (it.number, it.day)).chain([(1, from)]).collect();
        let (number, day) = *random.pick(&flights);
        let days = *random.pick(&[(day, day), (day, to), (from, to)]);
        let other =
            if random.chance(500) { random.pick(&flights).0 } else { between(random, (1, 3)) };

        let action = match random.below(12) {
            0..=2 => Action::Delay(*random.pick(&[-60, 10, 10, 60, 120, DAY])),
            3 => Action::Move(*random.pick(&[-1, 1])),
            4 => Action::Renumber(other),
            5 => Action::Swap(other),
            6 => Action::DropStops,
            7 => Action::DropFirstLeg,
            8 => Action::Cancel,
            9 => Action::ChangeType(random.pick::<&str>(&["319", "321"])),
            10 => Action::ChangeVariation(between(random, (2, 3))),
            _ => {
                let (route, time) = route_and_time(random);
                Action::Add(flight(other, route, between(random, (from, to)) * DAY + time))
            }
        };
        Self { number, days, action }
    }

    /// Returns a retiming across local midnight, if `timetable` has a flight near it on these days.
    pub(super) fn across_midnight(
        random: &SplitMix,
        timetable: &Timetable,
        (from, to): Dates,
    ) -> Option<Self> {
        let time = |leg: &Leg| (leg.times[0] + leg.offsets[0] + DAY / 2) % DAY - DAY / 2;
        let firsts = timetable.0.iter().map(|it| &it[0]);
        let near: Vec<_> =
            firsts.filter(|it| time(it).abs() <= 30 && (from..=to).contains(&it.day)).collect();
        let first = *near.get(random.index(near.len()))?;

        let days = *random.pick(&[(first.day, first.day), (first.day, to + 1), (from - 1, to + 1)]);
        let target = if time(first) < 0 { 10 } else { -10 };
        Some(Self { number: first.number, days, action: Action::Delay(target - time(first)) })
    }

    pub(super) fn sql(&self, carrier: &str) -> String {
        let number = self.number;
        let days = format!(
            "suffix = '' AND day_of_origin BETWEEN {} AND {}",
            sql_date(self.days.0),
            sql_date(self.days.1)
        );
        let series = format!("flight_number = {number} AND {days}");
        let update = |set: &str| format!("UPDATE legs SET {set} WHERE {series};");
        let delete = |legs: &str| format!("DELETE FROM legs WHERE {series} AND {legs};");
        let shift = |by: i64| {
            format!(
                "departure_time = departure_time + '{by} min', arrival_time = arrival_time + '{by} min'"
            )
        };

        match &self.action {
            Action::Delay(minutes) => update(&shift(*minutes)),
            Action::Move(by) => {
                update(&format!("day_of_origin = day_of_origin + {by}, {}", shift(by * DAY)))
            }
            Action::Renumber(other) => update(&format!("flight_number = {other}")),
            Action::Swap(other) => format!(
                "UPDATE legs SET flight_number = {number} + {other} - flight_number
                WHERE flight_number IN ({number}, {other}) AND {days};"
            ),
            Action::DropStops => delete("leg_sequence > 1") + &update("arrival_airport = 'VIE'"),
            Action::DropFirstLeg => delete("leg_sequence = 1"),
            Action::Cancel => delete("true"),
            Action::ChangeType(name) => update(&format!("aircraft_type = '{name}'")),
            Action::ChangeVariation(variation) => {
                update(&format!("itinerary_variation = {variation}"))
            }
            Action::Add(legs) => legs.iter().map(|leg| insert(carrier, "DEFAULT", leg)).collect(),
        }
    }

    /// Changes a timetable. Returns `false` instead if the edit would make a flight operate twice on a day.
    pub(super) fn apply(&self, timetable: &mut Timetable) -> bool {
        let mut flights = timetable.0.clone();
        for flight in
            flights.iter_mut().filter(|it| (self.days.0..=self.days.1).contains(&it[0].day))
        {
            flight.retain_mut(|leg| self.apply_to_leg(leg));
            let Some(day) = flight.first().map(Leg::local_date) else { continue };
            for (leg, sequence) in flight.iter_mut().zip(1..) {
                leg.day = day;
                leg.sequence = sequence;
            }
        }
        flights.retain(|it| !it.is_empty());
        if let Action::Add(legs) = &self.action {
            flights.push(legs.clone());
        }

        let duplicates = |flights: &[Vec<Leg>]| {
            let days: BTreeSet<_> = flights.iter().map(|it| (it[0].number, it[0].day)).collect();
            flights.len() - days.len()
        };
        if duplicates(&flights) > duplicates(&timetable.0) {
            return false;
        }
        timetable.0 = flights;
        true
    }

    /// Returns whether the leg remains.
    fn apply_to_leg(&self, leg: &mut Leg) -> bool {
        match self.action {
            Action::Swap(other) if leg.number == other => leg.number = self.number,
            _ if leg.number != self.number => {}
            Action::Delay(minutes) => leg.times = leg.times.map(|it| it + minutes),
            Action::Move(days) => leg.times = leg.times.map(|it| it + days * DAY),
            Action::Renumber(other) | Action::Swap(other) => leg.number = other,
            Action::DropStops if leg.sequence == 1 => "VIE".clone_into(&mut leg.airports[1]),
            Action::DropStops | Action::Cancel => return false,
            Action::DropFirstLeg => return leg.sequence > 1,
            Action::ChangeType(name) => name.clone_into(&mut leg.aircraft_type),
            Action::ChangeVariation(variation) => leg.variation = variation,
            Action::Add(_) => {}
        }
        true
    }
}
