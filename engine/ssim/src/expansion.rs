//! A flight leg record as dated legs.

use rotabase_engine::schedule::{BlockTime, Carrier, DayOfOrigin, Leg, UtcTime};

use super::attributes::SsimAttributes;
use super::leg_id::LegIds;

/// The most days that the period of one record may have.
pub const PERIOD_DAYS_MAX: i32 = 3660;

/// A flight leg record with its segment data: legs that differ in nothing but their date.
#[derive(Clone, Debug)]
pub struct SsimRecord {
    /// The number of the leg record in the file, from 1; zero records and blank lines count.
    pub number: u64,
    /// What it says beside what a leg holds.
    pub attributes: SsimAttributes,
    /// The carrier that operates its legs, if it names another than their own; they say it as well.
    pub operating_carrier: Option<Carrier>,
    pub(super) expansion: Expansion,
}

impl SsimRecord {
    /// What its legs have in common. Id, day of origin and block time are not.
    pub fn template(&self) -> &Leg {
        &self.expansion.leg
    }

    /// The dated legs, in order. Their ids say what the record says, so two records for one leg give one id twice.
    pub fn legs(&self) -> impl Iterator<Item = Leg> {
        self.expansion.legs()
    }
}

/// The dates on which a record's leg departs, at its own departure airport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) from: i32,
    pub(super) to: i32,
    /// The lowest bit is Monday.
    pub(super) days: u8,
    /// Only every second week, counted from `from`.
    pub(super) fortnightly: bool,
}

impl Period {
    /// Whether the leg departs on `day`.
    pub(super) fn operates(&self, day: i32) -> bool {
        let week = (day - self.from) / 7;
        self.days >> DayOfOrigin(day).weekday() & 1 == 1 && !(self.fortnightly && week % 2 == 1)
    }

    /// The dates in order.
    pub(super) fn dates(&self) -> impl DoubleEndedIterator<Item = i32> {
        let period = *self;
        (self.from..=self.to).filter(move |day| period.operates(*day))
    }

    /// How many dates there are.
    pub(super) fn count(&self) -> u64 {
        if self.fortnightly {
            return u64::try_from(self.dates().count()).expect("at most ten years of days");
        }
        let days = self.to - self.from + 1;
        let rest = (self.to - days % 7 + 1..=self.to).filter(|day| self.operates(*day));
        let of_weeks = u64::from(self.days.count_ones()) * u64::try_from(days / 7).unwrap_or(0);
        of_weeks + u64::try_from(rest.count()).expect("less than a week")
    }

    /// The days of the week that have a date in the period.
    pub(super) fn occurring_days(&self) -> u8 {
        let week = self.from..=self.to.min(self.from.saturating_add(6));
        week.fold(0, |days, day| days | 1 << DayOfOrigin(day).weekday())
    }

    /// A listed day of the week, from 0 for Monday, that has no date in the period.
    pub(super) fn day_that_never_occurs(&self) -> Option<u8> {
        let missing = self.days & !self.occurring_days();
        (0..7).find(|index| missing >> index & 1 == 1)
    }
}

/// A record that has been checked.
#[derive(Clone, Debug)]
pub(super) struct Expansion {
    /// What its legs have in common.
    pub(super) leg: Leg,
    pub(super) period: Period,
    /// The date of departure, in the file's time mode, minus the day of origin, which is local.
    pub(super) departure_days: i32,
    /// The departure in UTC, in minutes from the midnight at which the date of departure starts.
    pub(super) departure_minutes: i64,
    /// The arrival in UTC, likewise.
    pub(super) arrival_minutes: i64,
}

impl Expansion {
    /// The dated legs, in order.
    pub(super) fn legs(&self) -> impl Iterator<Item = Leg> {
        let leg = &self.leg;
        let designator = leg.designator;
        let ids = LegIds::new(designator, leg.leg_sequence, leg.itinerary_variation);
        self.period.dates().map(move |date| {
            let mut dated = self.leg;
            dated.designator.day_of_origin = DayOfOrigin(date - self.departure_days);
            dated.id = ids.on(dated.designator.day_of_origin);
            dated.block = block(date, self.departure_minutes, self.arrival_minutes);
            dated
        })
    }
}

/// The block time of a leg that departs on `date`.
pub(super) fn block(date: i32, departure_minutes: i64, arrival_minutes: i64) -> BlockTime {
    let time = |minutes| UtcTime::at_minute(DayOfOrigin(date), minutes);
    let times = time(departure_minutes).zip(time(arrival_minutes));
    let block = times.and_then(|(departure, arrival)| BlockTime::new(departure, arrival));
    block.expect("a record's dates are of two centuries, and its arrival is after its departure")
}
