//! The demo airline's daily flight pattern: round trips from the hub, in waves that let passengers connect.
//!
//! A duty is one airplane's legs for one day. A fleet's duties form a cycle in which each starts where the previous one
//! ends, so an airplane that flies the next duty each day keeps its continuity.

/// The airport where most flights begin or end.
pub(super) const HUB: &str = "FRA";

/// An airport's code, time zone, minimum ground time in minutes, and offset in hours from the hub's time in winter.
pub(super) type Airport = (&'static str, &'static str, i64, i64);

pub(super) const AIRPORTS: [Airport; 33] = [
    ("AGP", "Europe/Madrid", 40, 0),
    ("AMS", "Europe/Amsterdam", 40, 0),
    ("ATH", "Europe/Athens", 45, 1),
    ("BCN", "Europe/Madrid", 40, 0),
    ("BER", "Europe/Berlin", 35, 0),
    ("BKK", "Asia/Bangkok", 60, 6),
    ("BOS", "America/New_York", 90, -6),
    ("BRU", "Europe/Brussels", 35, 0),
    ("CDG", "Europe/Paris", 50, 0),
    ("CPH", "Europe/Copenhagen", 40, 0),
    ("DEL", "Asia/Kolkata", 120, 4),
    ("DEN", "America/Denver", 90, -8),
    ("DXB", "Asia/Dubai", 75, 3),
    ("FCO", "Europe/Rome", 45, 0),
    ("FRA", "Europe/Berlin", 45, 0),
    ("HAM", "Europe/Berlin", 35, 0),
    ("IAD", "America/New_York", 90, -6),
    ("IST", "Europe/Istanbul", 50, 2),
    ("JFK", "America/New_York", 100, -6),
    ("LHR", "Europe/London", 55, -1),
    ("LIS", "Europe/Lisbon", 45, -1),
    ("MAD", "Europe/Madrid", 45, 0),
    ("MUC", "Europe/Berlin", 40, 0),
    ("NAP", "Europe/Rome", 35, 0),
    ("ORD", "America/Chicago", 100, -7),
    ("PMI", "Europe/Madrid", 40, 0),
    ("PRG", "Europe/Prague", 35, 0),
    ("RUH", "Asia/Riyadh", 75, 2),
    ("SIN", "Asia/Singapore", 75, 7),
    ("VIE", "Europe/Vienna", 40, 0),
    ("WAW", "Europe/Warsaw", 40, 0),
    ("YYZ", "America/Toronto", 90, -6),
    ("ZRH", "Europe/Zurich", 40, 0),
];

/// Airplanes of one type that share a cycle of duties, plus any reserve airplanes.
pub(super) struct Fleet {
    /// The prefix of the fleet's rotation names.
    pub(super) name: &'static str,
    pub(super) aircraft_type: &'static str,
    /// The minimum ground time of the fleet's airplanes, in minutes.
    pub(super) ground: i64,
    /// The prefix of the fleet's registrations.
    pub(super) registrations: &'static str,
    /// The number of registrations with the same prefix that earlier fleets use.
    pub(super) before: usize,
    /// The number of reserve airplanes, which have no duty.
    pub(super) reserve: usize,
    pub(super) duties: Vec<Duty>,
}

/// A day's legs of one airplane.
pub(super) type Duty = Vec<DutyLeg>;

/// A leg of a duty. Times are minutes after midnight, hub time, on the duty's day.
#[derive(Clone, Debug)]
pub(super) struct DutyLeg {
    pub(super) number: usize,
    /// The offset in days from the duty's day to the flight's local day of origin.
    pub(super) day: i64,
    pub(super) from: &'static str,
    pub(super) to: &'static str,
    pub(super) departure: i64,
    pub(super) arrival: i64,
    pub(super) service: char,
    /// Whether the leg belongs to a round trip that does not operate on Saturdays.
    pub(super) rests_on_saturdays: bool,
}

/// A destination served from the hub: its code, outbound and return block times in minutes, and first flight number.
type Spoke = (&'static str, i64, i64, usize);

const EUROPE: [Spoke; 12] = [
    ("MUC", 60, 60, 200),
    ("LHR", 105, 95, 230),
    ("HAM", 65, 65, 260),
    ("VIE", 85, 90, 290),
    ("BER", 70, 70, 320),
    ("WAW", 100, 110, 350),
    ("ZRH", 60, 60, 380),
    ("CDG", 80, 75, 410),
    ("PRG", 60, 65, 440),
    ("CPH", 90, 90, 470),
    ("BRU", 60, 60, 500),
    ("AMS", 75, 70, 530),
];

const SOUTH: [Spoke; 9] = [
    ("MAD", 155, 150, 600),
    ("FCO", 115, 115, 620),
    ("LIS", 185, 180, 640),
    ("BCN", 125, 130, 660),
    ("ATH", 165, 180, 680),
    ("NAP", 120, 125, 700),
    ("IST", 175, 190, 720),
    ("PMI", 135, 140, 740),
    ("AGP", 175, 170, 760),
];

/// The time of the first departure wave in minutes after midnight. `WAVE` is the interval between waves.
const FIRST_WAVE: i64 = 390;
const WAVE: i64 = 120;

/// The index of the wave by which the day's last trip must have ended.
const LAST_WAVE: i64 = 8;

/// The minimum ground time at the hub between two short-haul trips, in minutes.
const HUB_GROUND: i64 = 50;

/// Returns all fleets with their duties.
pub(super) fn fleets() -> Vec<Fleet> {
    let fleet = |name, aircraft_type, ground, registrations, before, reserve, duties| Fleet {
        name,
        aircraft_type,
        ground,
        registrations,
        before,
        reserve,
        duties,
    };
    vec![
        fleet("Asia", "359", 75, "D-RBA", 0, 0, asia()),
        fleet("America", "359", 75, "D-RBA", 6, 1, america()),
        fleet("South", "321", 45, "D-RBB", 0, 1, short_trips(15, 45, &SOUTH)),
        fleet("Europe", "320", 35, "D-RBC", 0, 0, short_trips(26, 35, &EUROPE)),
        fleet("Domestic", "320", 35, "D-RBD", 0, 1, domestic()),
    ]
}

/// Builds the consecutive legs of one flight. Each item of `legs` holds the arrival airport, the block time and the
/// following ground time, in minutes.
fn flight(
    number: usize,
    from: &'static str,
    departure: i64,
    legs: &[(&'static str, i64, i64)],
) -> Duty {
    let ahead = AIRPORTS.iter().find(|(code, ..)| *code == from).map_or(0, |it| it.3);
    let day = (departure + ahead * 60).div_euclid(1440);
    let (mut from, mut departure) = (from, departure);
    let leg = |&(to, minutes, ground): &(&'static str, i64, i64)| {
        let arrival = departure + minutes;
        let (service, rests_on_saturdays) = ('J', false);
        let leg =
            DutyLeg { number, day, from, to, departure, arrival, service, rests_on_saturdays };
        (from, departure) = (to, arrival + ground);
        leg
    };
    legs.iter().map(leg).collect()
}

/// Builds a round trip from the hub. The return flight gets the next flight number.
fn round_trip(
    number: usize,
    to: &'static str,
    departure: i64,
    [there, ground, back]: [i64; 3],
) -> Duty {
    let mut duty = flight(number, HUB, departure, &[(to, there, 0)]);
    duty.extend(flight(number + 1, to, departure + there + ground, &[(HUB, back, 0)]));
    duty
}

/// Returns the Asian duties. Some flights have an intermediate stop and return the next day.
fn asia() -> Vec<Duty> {
    vec![
        flight(144, HUB, 810, &[("DEL", 450, 130), ("BKK", 250, 0)]),
        flight(145, "BKK", 400, &[("DEL", 260, 130), (HUB, 520, 0)]),
        flight(150, HUB, 600, &[("DXB", 365, 95), ("SIN", 440, 0)]),
        flight(151, "SIN", 300, &[("DXB", 445, 95), (HUB, 400, 0)]),
        round_trip(154, "DXB", 510, [365, 95, 400]),
        round_trip(158, "RUH", 540, [350, 90, 380]),
    ]
}

/// Returns the North American duties, which depart around noon and return the next morning.
fn america() -> Vec<Duty> {
    vec![
        round_trip(870, "JFK", 660, [530, 130, 440]),
        round_trip(876, "ORD", 645, [560, 125, 495]),
        round_trip(880, "BOS", 795, [475, 120, 410]),
        round_trip(872, "JFK", 810, [530, 130, 440]),
        round_trip(892, "DEN", 675, [600, 130, 545]),
        round_trip(884, "YYZ", 820, [510, 120, 445]),
        round_trip(888, "IAD", 775, [535, 130, 450]),
    ]
}

/// Returns the duties between the hub and other German airports, including night mail flights.
fn domestic() -> Vec<Duty> {
    let trip =
        |number, to, departure, minutes| round_trip(number, to, departure, [minutes, 40, minutes]);
    let mail = |number, to, departure, minutes| {
        let mut legs = round_trip(number, to, departure, [minutes, 60, minutes]);
        for leg in &mut legs {
            leg.service = 'M';
        }
        legs
    };
    vec![
        [
            trip(20, "MUC", 400, 60),
            trip(24, "BER", 640, 70),
            trip(28, "HAM", 1000, 65),
            mail(950, "BER", 1380, 70),
        ]
        .concat(),
        [trip(30, "HAM", 520, 65), trip(34, "MUC", 765, 60), trip(38, "BER", 1130, 70)].concat(),
        [
            trip(40, "BER", 410, 70),
            trip(44, "HAM", 880, 65),
            trip(48, "MUC", 1120, 60),
            mail(952, "MUC", 1385, 60),
        ]
        .concat(),
    ]
}

/// Builds `count` duties of round trips from the hub, aligned to the waves. Every third duty ends with a night stop
/// away from the hub, and the last one is an empty standby duty.
fn short_trips(count: usize, ground: i64, spokes: &[Spoke]) -> Vec<Duty> {
    let mut board = Numbers { spokes, next: 0, given: vec![0; spokes.len()] };
    let mut duties = Vec::new();
    let mut away = None;
    for place in 0..count - 1 {
        let late = i64::try_from(place * 3 % 8).unwrap_or(0) * 5;
        let wave_at = |wave: i64| FIRST_WAVE + wave * WAVE + late;
        let mut duty = Duty::new();
        let mut wave = i64::from(place % 2 == 1);
        if let Some((number, (from, _, back, _))) = away.take() {
            wave = 1;
            duty = flight(number, from, wave_at(wave) - HUB_GROUND - back, &[(HUB, back, 0)]);
        }
        let stays_away = place % 3 == 1 && place + 2 < count;
        let last = LAST_WAVE - i64::from(stays_away);
        while let Some((number, spoke, waves)) = board.trip(ground, last - wave) {
            let (to, there, back, _) = spoke;
            // Split the slack before the next wave evenly between the destination and the hub.
            let least = turn(to, ground);
            let spare = waves * WAVE - HUB_GROUND - there - least - back;
            let stands = least + spare / 10 * 5;
            let mut trip = round_trip(number, to, wave_at(wave), [there, stands, back]);
            let rests = (place + duty.len() / 2).is_multiple_of(4);
            for leg in &mut trip {
                leg.rests_on_saturdays = rests;
            }
            duty.extend(trip);
            wave += waves;
        }
        if stays_away {
            let (number, spoke) = board.night();
            duty.extend(flight(number, HUB, wave_at(last), &[(spoke.0, spoke.1, 0)]));
            away = Some((number + 1, spoke));
        }
        duties.push(duty);
    }
    duties.push(Duty::new());
    duties
}

/// Returns the planned turnaround time in minutes: the greater of the airport's and the airplane's minimum, plus five.
fn turn(airport: &str, ground: i64) -> i64 {
    airport_ground(airport).max(ground) + 5
}

/// Returns an airport's minimum ground time in minutes.
pub(super) fn airport_ground(code: &str) -> i64 {
    AIRPORTS.iter().find(|(other, ..)| *other == code).map_or(0, |it| it.2)
}

/// Selects destinations round-robin and assigns their flight numbers.
struct Numbers<'s> {
    spokes: &'s [Spoke],
    next: usize,
    given: Vec<usize>,
}

impl Numbers<'_> {
    /// Selects the next destination whose round trip fits in `waves_max` waves. Returns the flight number, the
    /// destination and the waves needed.
    fn trip(&mut self, ground: i64, waves_max: i64) -> Option<(usize, Spoke, i64)> {
        let waves = |&(code, there, back, _): &Spoke| {
            (there + back + turn(code, ground) + HUB_GROUND + WAVE - 1) / WAVE
        };
        let mut places = (0..self.spokes.len()).map(|step| (self.next + step) % self.spokes.len());
        let place = places.find(|place| waves(&self.spokes[*place]) <= waves_max)?;
        Some((self.number(place), self.spokes[place], waves(&self.spokes[place])))
    }

    /// Selects the next destination that is close enough for a night stop. Returns it with its flight number.
    fn night(&mut self) -> (usize, Spoke) {
        let mut places = (0..self.spokes.len()).map(|step| (self.next + step) % self.spokes.len());
        let place = places.find(|place| self.spokes[*place].1 <= 125).unwrap_or(0);
        (self.number(place), self.spokes[place])
    }

    fn number(&mut self, place: usize) -> usize {
        self.next = place + 1;
        self.given[place] += 1;
        self.spokes[place].3 + 2 * (self.given[place] - 1)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn there_are_sixty_airplanes() {
        let airplanes = fleets().iter().map(|it| it.duties.len() + it.reserve).sum::<usize>();
        assert_eq!(airplanes, 60);
    }

    /// Each duty can follow the previous one, even if the clocks go forward an hour overnight.
    #[test]
    fn duties_form_rings() {
        for fleet in fleets() {
            let mut before: Option<DutyLeg> = None;
            for duty in fleet.duties.iter().chain(&fleet.duties) {
                for (place, leg) in duty.iter().enumerate() {
                    assert!((60..=600).contains(&(leg.arrival - leg.departure)), "{leg:?}");
                    if let Some(last) = before.replace(leg.clone()) {
                        assert_eq!(last.to, leg.from, "{last:?} {leg:?}");
                        let ground = leg.departure - last.arrival;
                        let least = turn(leg.from, fleet.ground) - 5;
                        assert!(
                            ground >= least + if place == 0 { 60 } else { 0 },
                            "{last:?} {leg:?}"
                        );
                    }
                }
                // The next duty is flown one day later.
                if let Some(last) = &mut before {
                    last.arrival -= 1440;
                }
            }
        }
    }

    #[test]
    fn flight_numbers_are_unique_per_departure_airport() {
        let mut seen = BTreeSet::new();
        for leg in fleets().iter().flat_map(|fleet| fleet.duties.iter().flatten()) {
            assert!(seen.insert((leg.number, leg.from)), "{leg:?}");
        }
    }
}
