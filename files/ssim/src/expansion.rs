//! Expands a flight leg record into one dated leg per day of operation.

use rotabase_engine::schedule::{BlockTime, Carrier, DayOfOrigin, Leg, UtcTime};

use super::attributes::SsimAttributes;
use super::leg_id::LegIds;

/// The longest period of operation of one record, in days.
pub const PERIOD_DAYS_MAX: i32 = 3660;

/// A flight leg record with its segment data. It describes legs that differ only in their date.
#[derive(Clone, Debug)]
pub struct SsimRecord {
    /// The 1-based record number. Zero records and blank lines are counted.
    pub number: u64,
    /// The fields that a leg has no column for.
    pub attributes: SsimAttributes,
    /// The operating carrier, if it differs from the legs' own carrier. The legs carry the same value.
    pub operating_carrier: Option<Carrier>,
    pub(super) expansion: Expansion,
}

impl SsimRecord {
    /// Returns the values that all legs of the record share. Its id, day of origin and block time are placeholders.
    pub fn template(&self) -> &Leg {
        &self.expansion.leg
    }

    /// Returns the first and the last day of origin of the period, on which the leg need not operate.
    pub fn period(&self) -> (i32, i32) {
        let Expansion { period, departure_days, .. } = &self.expansion;
        (period.from - departure_days, period.to - departure_days)
    }

    /// Returns the dated legs in date order. Ids are derived from the record, so duplicate records yield duplicate ids.
    pub fn legs(&self) -> impl Iterator<Item = Leg> {
        self.expansion.legs()
    }
}

/// A period of operation: the dates on which a leg departs from its own departure airport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// The first date, in days since 2000-01-01.
    pub from: i32,
    /// The last date, inclusive.
    pub to: i32,
    /// The days of operation as a bit set, with Monday as the lowest bit.
    pub days: u8,
    /// Whether the leg operates only every second week, counted from `from`.
    pub fortnightly: bool,
}

impl Period {
    /// Whether the leg departs on `day`.
    pub fn operates(&self, day: i32) -> bool {
        let week = (day - self.from) / 7;
        self.days >> DayOfOrigin(day).weekday() & 1 == 1 && !(self.fortnightly && week % 2 == 1)
    }

    /// Returns the departure dates in ascending order.
    pub fn dates(&self) -> impl DoubleEndedIterator<Item = i32> {
        let period = *self;
        (self.from..=self.to).filter(move |day| period.operates(*day))
    }

    /// Returns the number of departure dates.
    pub(super) fn count(&self) -> u64 {
        if self.fortnightly {
            return u64::try_from(self.dates().count()).expect("a period spans at most ten years");
        }
        let days = self.to - self.from + 1;
        let rest = (self.to - days % 7 + 1..=self.to).filter(|day| self.operates(*day));
        let of_weeks = u64::from(self.days.count_ones()) * u64::try_from(days / 7).unwrap_or(0);
        of_weeks + u64::try_from(rest.count()).expect("the offset is less than a week")
    }

    /// Returns the bit set of weekdays that occur between `from` and `to`.
    pub(super) fn occurring_days(&self) -> u8 {
        let week = self.from..=self.to.min(self.from.saturating_add(6));
        week.fold(0, |days, day| days | 1 << DayOfOrigin(day).weekday())
    }

    /// Returns a day of operation (0 is Monday) that does not occur within the period.
    pub fn day_that_never_occurs(&self) -> Option<u8> {
        let missing = self.days & !self.occurring_days();
        (0..7).find(|index| missing >> index & 1 == 1)
    }
}

/// A validated record, ready to be expanded into legs.
#[derive(Clone, Debug)]
pub(super) struct Expansion {
    /// The values that all legs of the record share.
    pub(super) leg: Leg,
    pub(super) period: Period,
    /// The departure date in the file's time mode, minus the local day of origin.
    pub(super) departure_days: i32,
    /// The departure, in minutes from midnight UTC of the departure date.
    pub(super) departure_minutes: i64,
    /// The arrival, in minutes from midnight UTC of the departure date.
    pub(super) arrival_minutes: i64,
}

impl Expansion {
    /// Returns the dated legs in date order.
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
    block.expect(
        "a record's dates span at most two centuries, and its arrival is after its departure",
    )
}
