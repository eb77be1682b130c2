//! A carrier's own schedule, and the SSIM files that it sends.

use std::fmt::Write as _;

use rotabase_tests::random::SplitMix;
use rotabase_tests::ssim;

/// A day in minutes.
pub(super) const DAY: i64 = 1440;

/// 25 October 2026, in days since 2000. The clocks of all generated airports go back at 01:00 UTC.
pub(super) const CLOCK_CHANGE: i64 = 9794;

/// An inclusive range of dates.
pub(super) type Dates = (i64, i64);

/// The dates of a generated schedule.
pub(super) const SEASON: Dates = (CLOCK_CHANGE - 2, CLOCK_CHANGE + 1);

/// A daily flight that is never edited, because a file restores deleted legs if its period has no legs at all.
pub(super) const UNEDITED: i64 = 9999;

/// A dated leg. Its times are minutes since 2000 in UTC.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Leg {
    /// The flight number, plus 10,000 times the character code of its suffix.
    pub(super) number: i64,
    pub(super) day: i64,
    pub(super) variation: i64,
    pub(super) times: [i64; 2],
    pub(super) sequence: i64,
    pub(super) airports: [String; 2],
    pub(super) offsets: [i64; 2],
    pub(super) aircraft_type: String,
}

impl Leg {
    pub(super) fn local_date(&self) -> i64 {
        (self.times[0] + self.offsets[0]).div_euclid(DAY)
    }

    pub(super) fn has_day_of(&self, other: &Self) -> bool {
        (self.number, self.day) == (other.number, other.day)
    }

    /// Returns whether two first legs are on different sides of one local midnight, as law 6 requires.
    pub(super) fn has_night_of(&self, other: &Self) -> bool {
        (self.number, Mode::Utc.date(self)) == (other.number, Mode::Utc.date(other))
            && (self.day - other.day).abs() == 1
            && (self.times[0] - other.times[0]).abs() < DAY / 2
    }

    pub(super) fn moves_like(&self, other: &Self) -> bool {
        (self.number, &self.airports, self.times) == (other.number, &other.airports, other.times)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Local,
    Utc,
}

impl Mode {
    /// Returns the name of the mode in a message.
    pub(super) fn code(self) -> &'static str {
        if self == Self::Utc { "UTC" } else { "LT" }
    }

    /// Returns the date of the flight with this first leg.
    pub(super) fn date(self, first: &Leg) -> i64 {
        if self == Self::Utc { first.times[0].div_euclid(DAY) } else { first.day }
    }
}

fn offset(airport: &str, time: i64) -> i64 {
    let winter = match airport {
        "JFK" => -300,
        "ORD" => -360,
        "LHR" => 0,
        _ => 60,
    };
    if time < CLOCK_CHANGE * DAY + 60 { winter + 60 } else { winter }
}

/// Returns the time at which a day starts at the first airport of a route.
pub(super) fn midnight(route: &str, day: i64) -> i64 {
    let airport = &route[..3];
    day * DAY - offset(airport, day * DAY - offset(airport, day * DAY))
}

/// Returns a random route from an airport whose midnight is not that of UTC.
pub(super) fn night_route(random: &SplitMix) -> &'static str {
    random.pick::<&str>(&["FRA-MUC", "JFK-ORD", "FRA-LHR-JFK", "JFK-ORD-FRA"])
}

/// Returns a flight that first departs at `departure`. Each leg takes two hours, and each stop one.
pub(super) fn flight(number: i64, route: &str, departure: i64) -> Vec<Leg> {
    let airports: Vec<&str> = route.split('-').collect();
    let day = (departure + offset(airports[0], departure)).div_euclid(DAY);

    let leg = |(pair, index): (&[&str], i64)| {
        let times = [0, 120].map(|minutes| departure + 180 * index + minutes);
        Leg {
            number,
            day,
            variation: 1,
            times,
            sequence: index + 1,
            airports: [0, 1].map(|end| pair[end].to_owned()),
            offsets: [0, 1].map(|end| offset(pair[end], times[end])),
            aircraft_type: "320".to_owned(),
        }
    };
    airports.windows(2).zip(0..).map(leg).collect()
}

/// Returns a number in an inclusive range.
pub(super) fn between(random: &SplitMix, (from, to): Dates) -> i64 {
    from + random.below((to - from + 1).cast_unsigned()).cast_signed()
}

/// Returns a random route, and a UTC time of day that is usually near midnight in one time mode.
pub(super) fn route_and_time(random: &SplitMix) -> (&'static str, i64) {
    let routes = ["FRA-MUC", "FRA-LHR", "JFK-ORD", "FRA-LHR-JFK", "JFK-ORD-FRA", "LHR-FRA-MUC-JFK"];
    (*random.pick(&routes), *random.pick(&[30, 210, 270, 720, 1260, 1290, 1350, 1410]))
}

/// Dated flights, each with its legs in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Timetable(pub(super) Vec<Vec<Leg>>);

impl Timetable {
    pub(super) fn generate(random: &SplitMix) -> Self {
        let mut timetable = Self::daily(UNEDITED, "MUC-FRA", 600, (SEASON.0 - 1, SEASON.1 + 1));
        for number in 1..=2 {
            let (route, time) = route_and_time(random);
            let mut flights = Self::daily(number, route, time, SEASON).0;
            flights.retain(|_| random.chance(850));
            timetable.0.append(&mut flights);
        }
        timetable
    }

    /// Replaces flight 1 with one that departs ten minutes before or after local midnight.
    pub(super) fn add_night_flight(&mut self, random: &SplitMix) {
        let (route, time) = (night_route(random), *random.pick(&[-10, 10]));
        self.0.retain(|it| it[0].number != 1);
        for day in (SEASON.0..=SEASON.1).filter(|_| random.chance(850)) {
            self.0.push(flight(1, route, midnight(route, day + i64::from(time < 0)) + time));
        }
    }

    /// Returns a series that departs at the same UTC time on some UTC dates.
    pub(super) fn daily(number: i64, route: &str, time: i64, (from, to): Dates) -> Self {
        Self((from..=to).map(|date| flight(number, route, date * DAY + time)).collect())
    }

    /// Groups legs into flights.
    pub(super) fn of(legs: impl Iterator<Item = Leg>) -> Self {
        let mut legs: Vec<Leg> = legs.collect();
        legs.sort();

        let mut flights: Vec<Vec<Leg>> = Vec::new();
        for leg in legs {
            let same = flights
                .iter_mut()
                .rev()
                .take_while(|it| it[0].has_day_of(&leg) && it[0].variation == leg.variation);
            let open = same.filter(|it| it[it.len() - 1].sequence < leg.sequence);
            let misfit = |last: &Leg| {
                (last.airports[1] != leg.airports[0], (leg.times[0] - last.times[1] - 60).abs())
            };
            match open.min_by_key(|it| misfit(&it[it.len() - 1])) {
                Some(flight) => flight.push(leg),
                None => flights.push(vec![leg]),
            }
        }
        Self(flights)
    }

    /// Gives the leg with the airports and times of `stored` its offsets, which can change the flight's day of origin.
    pub(super) fn adopt_offsets(&mut self, stored: &Leg) {
        for flight in self.0.iter_mut().filter(|it| it[0].number == stored.number) {
            let Some(leg) = flight.iter_mut().find(|it| it.moves_like(stored)) else { continue };
            leg.offsets = stored.offsets;

            let day = flight[0].local_date();
            for leg in flight {
                leg.day = day;
            }
        }
    }

    /// Returns all legs, sorted.
    pub(super) fn legs(&self) -> Vec<Leg> {
        let mut legs = self.0.concat();
        legs.sort();
        legs
    }

    /// Returns a file with one section for each period.
    pub(super) fn file(&self, carrier: &str, mode: Mode, periods: &[Dates]) -> String {
        let mut records = vec![format!("{:191}001", "1AIRLINE STANDARD SCHEDULE DATA SET")];
        for (index, &(from, to)) in periods.iter().enumerate() {
            let letter = if mode == Mode::Utc { 'U' } else { 'L' };
            records.push(format!(
                "2{letter}{carrier:12}{}{}{:43}{:119}1200",
                date(from),
                date(to),
                "01JAN26",
                "P"
            ));

            for flight in self.0.iter().filter(|it| (from..=to).contains(&mode.date(&it[0]))) {
                records.extend(
                    flight.iter().map(|leg| record(carrier, mode, mode.date(&flight[0]), leg)),
                );
            }

            let end = if index + 1 == periods.len() { 'E' } else { 'C' };
            records.push(format!("5 {carrier:185}{:06}{end}", records.len()));
        }

        let mut file = String::new();
        for (record, serial) in records.iter().zip(1..) {
            writeln!(file, "{record}{serial:06}").unwrap();
        }
        file
    }
}

/// Returns a flight leg record without its serial number.
fn record(carrier: &str, mode: Mode, flight_date: i64, leg: &Leg) -> String {
    let times =
        [0, 1].map(|end| leg.times[end] + if mode == Mode::Utc { 0 } else { leg.offsets[end] });
    let clock = |minutes: i64| format!("{:02}{:02}", minutes / 60, minutes % 60);
    let [from, to] = [0, 1].map(|end| {
        let sign = if leg.offsets[end] < 0 { '-' } else { '+' };
        format!(
            "{}{}{sign}{}  ",
            leg.airports[end],
            clock(times[end] % DAY).repeat(2),
            clock(leg.offsets[end].abs())
        )
    });
    let days = times.map(|time| (time / DAY - flight_date).to_string().replace("-1", "A")).concat();

    let Leg { number, variation, sequence, aircraft_type, .. } = leg;
    let suffix = char::from(u8::try_from(number / 10_000).unwrap().max(b' '));
    let number = number % 10_000;
    let period = date(times[0] / DAY).repeat(2);
    format!(
        "3{suffix}{carrier:3}{number:4}{variation:02}{sequence:02}J{period}1234567 {from}{to}{aircraft_type}{:117}{days}",
        "Y"
    )
}

/// Formats a date, given in days since 2000.
pub(super) fn date(days: i64) -> String {
    let mut left = u32::try_from(days).unwrap();
    for year in 2000..2070 {
        let february = if year % 4 == 0 { 29 } else { 28 };
        for (length, month) in
            [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31].into_iter().zip(1..)
        {
            if left < length {
                return ssim::date((year, month, left + 1));
            }
            left -= length;
        }
    }
    panic!("SSIM has no date {days} days after 2000");
}
