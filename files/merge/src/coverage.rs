//! The dates of flights, and the dates that a file covers.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{Carrier, DAY_MINUTES, Leg, POSITIONING, UtcTime};
use rotabase_ssim::{CarrierBlock, ExportScope, SsimExportError};

use crate::filing::FileLeg;

/// The number of duplicates among which a leg's predecessor is searched.
const PREDECESSORS_MAX: usize = 8;

/// The date of a flight in both time modes. All its legs share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FlightDate {
    /// The day of origin.
    pub(crate) day: i32,
    /// The UTC date of the first departure.
    pub(crate) utc: i32,
}

impl FlightDate {
    /// Returns the date of the flight with this `first` leg.
    pub(crate) fn of(first: &Leg) -> Self {
        Self { day: first.designator.day_of_origin.0, utc: date(first.block.departure(), 0) }
    }

    /// Returns the date under which a carrier would file the flight. It differs after a delay past local midnight.
    pub(crate) fn of_departure(first: &Leg) -> Self {
        let day = date(first.block.departure(), first.departure_utc_offset_minutes);
        Self { day, ..Self::of(first) }
    }
}

/// Returns the date of each of the legs of one flight number.
pub(crate) fn flight_dates<'l>(legs: impl Iterator<Item = &'l Leg>) -> Vec<FlightDate> {
    first_legs(legs).into_iter().map(FlightDate::of).collect()
}

/// Returns the first leg of the flight of each of the legs of one flight number.
///
/// A day of origin can have several flights, as when clocks change. A leg continues a leg of its itinerary variation that
/// arrives at its airport: the one of the same rank if all flights continue, and otherwise the latest one.
pub(crate) fn first_legs<'l>(legs: impl Iterator<Item = &'l Leg>) -> Vec<&'l Leg> {
    let legs: Vec<&Leg> = legs.collect();
    if legs.iter().all(|leg| leg.leg_sequence == 1) {
        return legs;
    }

    let itinerary =
        |index: &usize| (legs[*index].designator.day_of_origin, legs[*index].itinerary_variation);
    let departure = |index: &usize| legs[*index].block.departure();
    let mut order: Vec<usize> = (0..legs.len()).collect();
    order.sort_by_key(|index| (itinerary(index), legs[*index].leg_sequence, departure(index)));

    let mut firsts = legs.clone();
    for flights in order.chunk_by(|one, next| itinerary(one) == itinerary(next)) {
        let mut previous: &[usize] = &[];
        for same in
            flights.chunk_by(|one, next| legs[*one].leg_sequence == legs[*next].leg_sequence)
        {
            for (rank, index) in same.iter().enumerate() {
                let leg = legs[*index];
                let connects = |it: &&usize| {
                    legs[**it].arrival_airport == leg.designator.departure_airport
                        && legs[**it].block.arrival() <= leg.block.departure()
                };
                let earlier = previous.partition_point(|it| departure(it) <= departure(index));
                let ranked = (previous.len() == same.len()).then(|| &previous[rank]);
                let latest = previous[..earlier].iter().rev().take(PREDECESSORS_MAX);

                let connecting = ranked.into_iter().chain(latest).find(connects);
                // A leg from the same airport belongs to another flight.
                let unconnected = previous.get(earlier.saturating_sub(1));
                let unconnected = unconnected.filter(|it| legs[**it].designator != leg.designator);
                if let Some(predecessor) = connecting.or(unconnected) {
                    firsts[*index] = firsts[*predecessor];
                }
            }
            previous = same;
        }
    }
    firsts
}

/// Like [`flight_dates`], for the legs of a file or a filing.
pub(crate) fn dates_of(legs: &[FileLeg]) -> Vec<FlightDate> {
    flight_dates(legs.iter().map(|it| &it.leg))
}

/// Returns the date of `time` at a UTC offset of `offset_minutes`.
pub(crate) fn date(time: UtcTime, offset_minutes: i32) -> i32 {
    const MINUTE: i64 = 60_000_000;
    let minutes = time.0.div_euclid(MINUTE) + i64::from(offset_minutes);
    i32::try_from(minutes.div_euclid(DAY_MINUTES)).unwrap_or(i32::MAX)
}

/// An inclusive range of flight dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Period {
    pub(crate) from: i32,
    pub(crate) to: i32,
    /// Whether the dates are in UTC rather than local time.
    pub(crate) utc: bool,
    /// The first and the last day of origin for which the file is the complete schedule, if any.
    pub(crate) complete_days: Option<(i32, i32)>,
    /// Whether the file has all legs of each of its flights, even on other days than `complete_days`.
    pub(crate) whole_flights: bool,
    /// The `complete_days` of the flights that an export by number has on at least one of these days.
    pub(crate) flight_days: Option<(i32, i32)>,
}

impl Period {
    /// Returns a period of all dates, on each of which a file can lack flights and legs.
    pub(crate) fn partial(utc: bool) -> Self {
        /// More days than lie between 2000 and any year of four digits.
        const DAYS: i32 = 3_000_000;
        Self { complete_days: None, ..Self::complete((-DAYS, DAYS), utc) }
    }

    /// Returns a period for which a file has all flights.
    pub(crate) fn complete((from, to): (i32, i32), utc: bool) -> Self {
        let complete_days = ExportScope::ALL_DAYS;
        Self { from, to, utc, complete_days, whole_flights: false, flight_days: None }
    }

    pub(crate) fn includes(self, date: FlightDate) -> bool {
        (self.from..=self.to).contains(&if self.utc { date.utc } else { date.day })
    }

    /// Returns the date, in the period's time mode, of a flight that begins with `leg`.
    pub(crate) fn date_of(self, leg: &Leg) -> i32 {
        let date = FlightDate::of(leg);
        if self.utc { date.utc } else { date.day }
    }

    /// Returns whether the period would include a flight that begins with `leg`.
    pub(crate) fn includes_departure(self, leg: &Leg) -> bool {
        self.includes(FlightDate::of_departure(leg))
    }

    fn is_complete_on(self, date: FlightDate) -> bool {
        self.includes(date)
            && self.complete_days.is_some_and(|(first, last)| (first..=last).contains(&date.day))
    }
}

/// The claims of a file's carrier records about one carrier.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Coverage {
    pub(crate) periods: Vec<Period>,
    /// Whether the file has flights of the carrier in UTC.
    pub(crate) utc: bool,
    /// Whether Rotabase has written the file.
    pub(crate) is_export: bool,
    /// Whether the file is a sheet with the headings of an export. Unlike `is_export`, this changes no match.
    pub(crate) has_export_headings: bool,
    /// Whether the file lacks the legs that SSIM cannot represent.
    pub(crate) omits_unwritable: bool,
    /// Whether it lacks positioning flights.
    pub(crate) omits_ferries: bool,
    /// Whether a flight outside the periods can lack legs, as the rows of a sheet can.
    pub(crate) is_partial_outside: bool,
    /// The dates that the rows of a partial sheet state. Its period has all dates.
    pub(crate) partial_sheet: Option<Period>,
}

impl Coverage {
    /// Returns the coverage of each carrier that has a block.
    pub(crate) fn by_carrier(blocks: &[CarrierBlock]) -> BTreeMap<Carrier, Self> {
        let mut carriers: BTreeMap<_, Self> = BTreeMap::new();
        for CarrierBlock { record, export, .. } in blocks {
            let coverage = carriers.entry(record.carrier).or_default();
            coverage.utc |= record.utc;
            coverage.is_export |= export.is_some();
            coverage.omits_unwritable |= export.is_some_and(|it| it.omits_unwritable);
            coverage.omits_ferries |= export.is_some_and(|it| it.omits_ferries);
            if let Some((from, to)) = record.period {
                let complete_days = export.map_or(ExportScope::ALL_DAYS, |it| it.complete_days);
                coverage.periods.push(Period {
                    complete_days,
                    whole_flights: export.is_some_and(|it| it.selects_flights),
                    flight_days: export.and_then(|it| it.flight_days),
                    ..Period::complete((from.0, to.0), record.utc)
                });
            }
        }
        carriers
    }

    /// Returns whether the file probably comes from the plan, so that its agreement with an edit is not the carrier's.
    pub(crate) fn may_contain_edits(&self) -> bool {
        self.is_export || self.has_export_headings
    }

    /// Returns whether a period includes the date.
    pub(crate) fn includes(&self, date: FlightDate) -> bool {
        self.periods.iter().any(|period| period.includes(date))
    }

    /// Returns whether a period that the file states includes the date.
    pub(crate) fn has_date(&self, date: FlightDate) -> bool {
        let stated = self.partial_sheet.as_ref().map_or(&self.periods[..], std::slice::from_ref);
        stated.iter().any(|period| period.includes(date))
    }

    /// Returns whether the file has all flights of the date.
    pub(crate) fn is_complete_on(&self, date: FlightDate) -> bool {
        self.periods.iter().any(|period| period.is_complete_on(date))
    }

    /// Returns whether the file may have only some legs of a flight on the date.
    pub(crate) fn is_partial_on(&self, date: FlightDate) -> bool {
        if !self.includes(date) {
            return self.is_partial_outside;
        }
        self.periods.iter().any(|it| it.includes(date) && !it.whole_flights)
            && !self.is_complete_on(date)
    }

    /// Returns whether the file is an export that can lack a flight of the date, even within its period.
    pub(crate) fn may_omit(&self, date: FlightDate) -> bool {
        self.is_export && !self.is_complete_on(date)
    }

    /// Returns whether the file is an export that omits a leg with these values.
    pub(crate) fn omits(&self, leg: &Leg) -> bool {
        let is_unwritable = || {
            SsimExportError::reason_for(leg).is_some()
                || (self.utc && SsimExportError::utc_reason_for(leg).is_some())
        };
        (self.omits_ferries && leg.service_type.as_str() == POSITIONING)
            || (self.omits_unwritable && is_unwritable())
    }

    /// Returns the dates on which the file can change a flight that it has on `dates`.
    pub(crate) fn scope(&self, dates: &[FlightDate]) -> Scope<'_> {
        let outside = dates.iter().filter(|date| !self.includes(**date));
        let outside = outside.map(|date| if self.utc { date.utc } else { date.day });
        let span = outside.clone().min().zip(outside.max());
        let undeclared = span.map(|dates| Period {
            complete_days: None,
            whole_flights: true,
            ..Period::complete(dates, self.utc)
        });
        Scope { coverage: self, undeclared }
    }
}

/// The dates on which a file can change one flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    coverage: &'a Coverage,
    /// The span of the dates on which the file has the flight although no period includes them.
    undeclared: Option<Period>,
}

impl Scope<'_> {
    pub(crate) fn includes(self, date: FlightDate) -> bool {
        self.coverage.includes(date) || self.undeclared.is_some_and(|it| it.includes(date))
    }
}
