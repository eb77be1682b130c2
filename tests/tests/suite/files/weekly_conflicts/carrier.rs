//! The carrier's timetable for eight days of November 2026, its random changes and its files.

use std::fmt::Write as _;

use rotabase_tests::random::SplitMix;
use rotabase_tests::ssim::{self, Record};

/// The last day of the period, which begins on the 1st.
pub(super) const LAST_DAY: u32 = 8;

pub(super) const DAY_MINUTES: u32 = 1440;
pub(super) const BLOCK_MINUTES: u32 = 60;

/// The flight that neither the carrier nor a planner changes, so that the period never loses all its legs.
pub(super) const STEADY_FLIGHT: u32 = 99;

/// The carrier's other flights have numbers up to this one.
pub(super) const FLIGHT_MAX: u32 = 9;

/// The destinations from Frankfurt. All are at UTC+1.
const DESTINATIONS: [&str; 6] = ["MUC", "HAM", "VIE", "ZRH", "CPH", "FCO"];

/// The destination of a through flight's second leg.
const ONWARD: &str = "BCN";

pub(super) fn below(random: &SplitMix, limit: u32) -> u32 {
    u32::try_from(random.below(u64::from(limit))).unwrap()
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Format {
    Ssim,
    Sheet,
}

impl Format {
    /// Returns the options that declare a file to be the whole schedule.
    pub(super) fn whole(self) -> String {
        match self {
            Self::Ssim => "REPLACE".to_owned(),
            Self::Sheet => format!("COMPLETE '2026-11-01/2026-11-0{LAST_DAY}', CANCEL_LIMIT 999"),
        }
    }
}

/// The values of a leg that files and planners change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Leg {
    pub(super) flight: u32,
    /// The day of origin, as a day of November.
    pub(super) day: u32,
    pub(super) route: (String, String),
    /// The local departure time, in minutes from the start of 31 October.
    pub(super) departure: u32,
    pub(super) aircraft_type: String,
}

impl Leg {
    pub(super) fn is_on_day_of(&self, other: &Self) -> bool {
        (self.flight, self.day) == (other.flight, other.day)
    }
}

/// A flight on one day.
#[derive(Clone, Debug)]
struct Departure {
    flight: u32,
    /// The local time, in minutes from the start of 31 October.
    time: u32,
    destination: &'static str,
    continues: bool,
    aircraft_type: &'static str,
}

impl Departure {
    fn day(&self) -> u32 {
        self.time / DAY_MINUTES
    }
}

pub(super) struct Timetable(Vec<Departure>);

impl Timetable {
    /// Returns five daily flights. One departs shortly before midnight, and one has two legs.
    pub(super) fn new() -> Self {
        let flights = [(1, 420), (2, 600), (3, 840), (4, 1420), (STEADY_FLIGHT, 720)];
        let mut departures = Vec::new();
        for ((flight, minutes), destination) in flights.into_iter().zip(DESTINATIONS) {
            departures.extend((1..=LAST_DAY).map(|day| Departure {
                flight,
                time: day * DAY_MINUTES + minutes,
                destination,
                continues: flight == 2,
                aircraft_type: "320",
            }));
        }
        Self(departures)
    }

    /// Changes one flight, on one day or on all.
    pub(super) fn change(&mut self, random: &SplitMix) {
        let flight = 1 + below(random, FLIGHT_MAX);
        let own = self.0.iter().filter(|it| it.flight != STEADY_FLIGHT).cloned();
        let own: Vec<Departure> = own.collect();
        let chosen = random.pick(&own).clone();
        let is_series = random.chance(500);
        let is_chosen = |it: &mut Departure| {
            it.flight == chosen.flight && (is_series || it.time == chosen.time)
        };

        let mut changed: Vec<Departure> = self.0.extract_if(.., is_chosen).collect();
        let (kind, destination) = (below(random, 12), *random.pick(&DESTINATIONS));
        let day = 1 + below(random, LAST_DAY);
        println!(
            "carrier: change {kind} of {chosen:?}, series {is_series}: RB{flight}, {destination}, day {day}"
        );
        for it in &mut changed {
            let first = it.time == chosen.time;
            match kind {
                0 => it.time += 30,
                1 => it.time -= 30,
                2 => it.aircraft_type = if chosen.aircraft_type == "320" { "321" } else { "320" },
                3 => it.flight = flight,
                4 => it.destination = destination,
                5 => it.continues = !chosen.continues,
                6 => it.time = it.day() * DAY_MINUTES + (it.time + 13 * 60) % DAY_MINUTES,
                7 if first => it.time = day * DAY_MINUTES + it.time % DAY_MINUTES,
                8 if first && own.len() > 20 => it.time = 0,
                _ => {}
            }
        }
        if kind > 8 && own.len() < 40 {
            let days = if is_series { 1..=LAST_DAY } else { day..=day };
            let time = |day| day * DAY_MINUTES + chosen.time % DAY_MINUTES;
            changed.extend(days.map(|day| Departure { time: time(day), ..chosen.clone() }));
        }

        for new in changed.into_iter().filter(|it| (1..=LAST_DAY).contains(&it.day())) {
            // A flight departs once a day, and not twice in one night.
            let is_same = |it: &Departure| {
                it.flight == new.flight
                    && (it.day() == new.day() || it.time.abs_diff(new.time) <= DAY_MINUTES / 2)
            };
            if !self.0.iter().any(is_same) {
                self.0.push(new);
            }
        }
    }

    pub(super) fn legs(&self) -> Vec<Leg> {
        let mut legs = Vec::new();
        for it in &self.0 {
            let leg = |from: &str, to: &str, departure| Leg {
                flight: it.flight,
                day: it.day(),
                route: (from.to_owned(), to.to_owned()),
                departure,
                aircraft_type: it.aircraft_type.to_owned(),
            };
            legs.push(leg("FRA", it.destination, it.time));
            if it.continues {
                legs.push(leg(it.destination, ONWARD, it.time + 2 * BLOCK_MINUTES));
            }
        }
        legs.sort();
        legs
    }

    pub(super) fn file(&self, format: Format) -> String {
        let mut legs = self.legs();
        legs.sort_by_key(|it| (it.flight, it.departure));
        match format {
            Format::Ssim => ssim_file(&legs),
            Format::Sheet => sheet(&legs),
        }
    }
}

/// Returns the times of day of a leg's departure and arrival, in minutes.
fn minutes(leg: &Leg) -> (u32, u32) {
    (leg.departure % DAY_MINUTES, (leg.departure + BLOCK_MINUTES) % DAY_MINUTES)
}

fn ssim_file(legs: &[Leg]) -> String {
    let dates: Vec<String> = (0..=LAST_DAY + 1).map(|day| ssim::date((2026, 11, day))).collect();
    let date = |day: u32| dates[usize::try_from(day).unwrap()].as_str();
    let weekdays = ["      7", "1      ", " 2     ", "  3    ", "   4   ", "    5  ", "     6 "];

    let records = legs.iter().map(|leg| {
        let day = leg.departure / DAY_MINUTES;
        Record {
            flight: leg.flight,
            variation: leg.day,
            sequence: if leg.route.1 == ONWARD { 2 } else { 1 },
            period: (date(day), date(day), weekdays[usize::try_from((day - 1) % 7).unwrap()]),
            airports: (&leg.route.0, &leg.route.1),
            minutes: minutes(leg),
            aircraft_type: &leg.aircraft_type,
        }
    });
    ssim::file("RB", date(1), date(LAST_DAY), &records.collect::<Vec<_>>())
}

fn sheet(legs: &[Leg]) -> String {
    let clock = |minutes: u32| format!("{:02}:{:02}", minutes / 60, minutes % 60);
    let mut text = "Flight,Date,From,To,STD (local),STA (local),Aircraft type\n".to_owned();
    for leg @ Leg { flight, route: (from, to), aircraft_type, .. } in legs {
        let [departure, arrival] = <[u32; 2]>::from(minutes(leg)).map(clock);
        let date = format!("2026-11-{:02}", leg.departure / DAY_MINUTES);
        writeln!(text, "RB{flight},{date},{from},{to},{departure},{arrival},{aircraft_type}")
            .unwrap();
    }
    text
}
