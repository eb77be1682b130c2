//! Builds daily flight patterns: round trips from a hub, in waves that let passengers connect.
//!
//! A duty is one airplane's legs for one day. A fleet's duties form a cycle in which each starts where the previous one
//! ends, so an airplane that flies the next duty each day keeps its continuity.

use rotabase_queries::types::datetime::calendar;

use super::airports::airport;

/// Airplanes of one type that share a cycle of duties.
pub(in crate::cli) struct Fleet {
    pub(in crate::cli) aircraft_type: &'static str,
    /// The minimum ground time of the fleet's airplanes, in minutes.
    pub(in crate::cli) ground: i64,
    pub(in crate::cli) duties: Vec<Duty>,
}

/// A day's legs of one airplane.
pub(in crate::cli) type Duty = Vec<DutyLeg>;

/// A leg of a duty. Times are minutes after midnight, hub time, on the duty's day.
#[derive(Clone, Debug)]
pub(in crate::cli) struct DutyLeg {
    pub(in crate::cli) number: usize,
    /// The offset in days from the duty's day to the flight's local day of origin.
    pub(in crate::cli) day: i64,
    pub(in crate::cli) from: &'static str,
    pub(in crate::cli) to: &'static str,
    pub(in crate::cli) departure: i64,
    pub(in crate::cli) arrival: i64,
    pub(in crate::cli) service: char,
    /// Whether the leg belongs to a round trip that does not operate on Saturdays.
    pub(in crate::cli) rests_on_saturdays: bool,
}

impl DutyLeg {
    /// Returns a daily leg of `minutes` whose day of origin is that of its duty.
    pub(in crate::cli) fn new(
        number: usize,
        from: &'static str,
        to: &'static str,
        departure: i64,
        minutes: i64,
        service: char,
    ) -> Self {
        let arrival = departure + minutes;
        Self { number, day: 0, from, to, departure, arrival, service, rests_on_saturdays: false }
    }

    /// Whether the leg is flown in the duty of `day`, in days since 2000-01-01.
    pub(super) fn operates_on(&self, day: i64) -> bool {
        !(self.rests_on_saturdays && calendar::weekday(day) == 6)
    }
}

/// A destination served from the hub: its code, outbound and return block times in minutes, and first flight number.
pub(in crate::cli) type Spoke = (&'static str, i64, i64, usize);

/// The time of the first departure wave in minutes after midnight. `WAVE` is the interval between waves.
const FIRST_WAVE: i64 = 390;
const WAVE: i64 = 120;

/// The index of the wave by which the day's last trip must have ended.
const LAST_WAVE: i64 = 8;

/// The minimum ground time at the hub between two short-haul trips, in minutes.
const HUB_GROUND: i64 = 50;

/// Builds the consecutive legs of one flight. Each item of `legs` holds the arrival airport, the block time and the
/// following ground time, in minutes.
pub(in crate::cli) fn flight(
    number: usize,
    from: &'static str,
    departure: i64,
    legs: &[(&'static str, i64, i64)],
) -> Duty {
    let day = (departure + airport(from).hours_ahead * 60).div_euclid(1440);
    let (mut from, mut departure) = (from, departure);
    let leg = |&(to, minutes, ground): &(&'static str, i64, i64)| {
        let leg = DutyLeg { day, ..DutyLeg::new(number, from, to, departure, minutes, 'J') };
        (from, departure) = (to, leg.arrival + ground);
        leg
    };
    legs.iter().map(leg).collect()
}

/// Builds a round trip from the hub. The return flight gets the next flight number.
pub(in crate::cli) fn round_trip(
    hub: &'static str,
    number: usize,
    to: &'static str,
    departure: i64,
    [there, ground, back]: [i64; 3],
) -> Duty {
    let mut duty = flight(number, hub, departure, &[(to, there, 0)]);
    duty.extend(flight(number + 1, to, departure + there + ground, &[(hub, back, 0)]));
    duty
}

/// Builds `count` duties of round trips from the hub, aligned to the waves. Every third duty ends with a night stop
/// away from the hub, and the last one is an empty standby duty.
pub(in crate::cli) fn short_trips(
    hub: &'static str,
    count: usize,
    ground: i64,
    spokes: &[Spoke],
) -> Vec<Duty> {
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
            duty = flight(number, from, wave_at(wave) - HUB_GROUND - back, &[(hub, back, 0)]);
        }
        let stays_away = place % 3 == 1 && place + 2 < count;
        let last = LAST_WAVE - i64::from(stays_away);
        while let Some((number, spoke, waves)) = board.trip(ground, last - wave) {
            let (to, there, back, _) = spoke;
            // Split the slack before the next wave evenly between the destination and the hub.
            let least = turn(to, ground);
            let spare = waves * WAVE - HUB_GROUND - there - least - back;
            let stands = least + spare / 10 * 5;
            let mut trip = round_trip(hub, number, to, wave_at(wave), [there, stands, back]);
            let rests = (place + duty.len() / 2).is_multiple_of(4);
            for leg in &mut trip {
                leg.rests_on_saturdays = rests;
            }
            duty.extend(trip);
            wave += waves;
        }
        if stays_away {
            let (number, spoke) = board.night();
            duty.extend(flight(number, hub, wave_at(last), &[(spoke.0, spoke.1, 0)]));
            away = Some((number + 1, spoke));
        }
        duties.push(duty);
    }
    duties.push(Duty::new());
    duties
}

/// Returns the planned turnaround time in minutes: the greater of the airport's and the airplane's minimum, plus five.
pub(in crate::cli) fn turn(code: &str, ground: i64) -> i64 {
    airport(code).ground.max(ground) + 5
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
