//! Converts the leg lines of a message into dated legs.

use std::collections::BTreeSet;
use std::convert::Infallible;

use rotabase_engine::schedule::{
    AirportCode, BlockTime, DAY_MINUTES, DayOfOrigin, FieldGroup, FlightDesignator, Leg, LegEnd,
    LegField, LegId, UtcTime, ZoneOffsets,
};

use super::clock::{self, Converted, UtcOffsets};
use super::days::{PlannedLeg, inherit_sources};
use super::elements::set_segments;
use super::error::{Cause, MessageErrorKind};
use super::instruction::{Action, Call, CallDay, Element, Instruction, LegLine, Route};
use crate::attributes::SsimAttributes;
use crate::error::ERRORS_MAX;
use crate::operation::needs_arrival_day;
use crate::value::TimeMode;

/// The days from a flight's date in which the day of the month of an ASM is looked up. No day occurs twice in them.
const DAYS_OF_MONTH: std::ops::RangeInclusive<i32> = -2..=25;

/// The maximum number of days that are added to a time without a date variation.
const INFERRED_DAYS_MAX: i32 = 9;

/// The greatest distance, in minutes, between a departure whose day is inferred and the time that suggests that day.
const INFERRED_DISTANCE_MAX: i64 = DAY_MINUTES / 2;

/// The findings of applying messages, other than errors.
#[derive(Clone, Debug, Default)]
pub struct MessageReport {
    /// The airports whose time zone is needed and unknown. The result is invalid unless this is empty.
    pub missing_zones: BTreeSet<AirportCode>,
    /// The registrations that the messages name.
    pub registrations: BTreeSet<String>,
    /// The number of dated legs that SSMs changed beneath ad hoc changes.
    pub superseded: u64,
    /// The first [`ERRORS_MAX`] differences between the messages' assumptions and the schedule.
    pub remarks: Vec<String>,
    /// The number of all such differences.
    pub remark_count: usize,
}

impl MessageReport {
    pub(super) fn remark(&mut self, instruction: &Instruction, text: &str) {
        self.remark_count += 1;
        if self.remarks.len() < ERRORS_MAX {
            self.remarks.push(format!(
                "message {}, line {}: {text}",
                instruction.message, instruction.line
            ));
        }
    }
}

/// A departure or arrival in minutes since 2000-01-01 00:00 UTC, with the airport's UTC offset.
#[derive(Clone, Copy, Debug)]
struct ResolvedCall {
    airport: AirportCode,
    /// The time as the message specifies it, in the message's time mode.
    written: i64,
    minutes: i64,
    offset: i32,
    /// `skips` or `repeats`, if a clock change does that to the written local time.
    clock_change: Option<&'static str>,
}

impl ResolvedCall {
    fn arrival(leg: &Leg, mode: TimeMode) -> Self {
        let (minutes, offset) =
            (clock::minutes(leg.block.arrival()), leg.arrival_utc_offset_minutes);
        let written = minutes + if mode == TimeMode::Local { i64::from(offset) } else { 0 };
        Self { airport: leg.arrival_airport, written, minutes, offset, clock_change: None }
    }

    /// Fails if a clock change skips or repeats the local time.
    fn check_clock(&self) -> Result<(), Cause> {
        let Some(effect) = self.clock_change else { return Ok(()) };
        let (date, time) =
            (DayOfOrigin(clock::date(self.written)), self.written.rem_euclid(DAY_MINUTES));
        let (hours, minutes, airport) = (time / 60, time % 60, self.airport);
        let text = format!(
            "a clock change {effect} the local time {hours:02}:{minutes:02} at {airport} on {date}"
        );
        Err(Cause(MessageErrorKind::NeedsUtc, text))
    }
}

/// The times of one leg.
#[derive(Clone, Copy, Debug)]
pub(super) struct LegTimes {
    block: BlockTime,
    offsets: (i32, i32),
}

impl LegTimes {
    pub(super) fn apply(self, leg: &mut Leg) {
        leg.block = self.block;
        (leg.departure_utc_offset_minutes, leg.arrival_utc_offset_minutes) = self.offsets;
    }
}

/// Resolves the leg lines of one instruction.
pub(super) struct Router<'a> {
    pub(super) instruction: &'a Instruction,
    pub(super) offsets: UtcOffsets<'a>,
    pub(super) stored_zones: Option<&'a BTreeSet<AirportCode>>,
    pub(super) report: &'a mut MessageReport,
    /// The remarks that hold for all dates, and have been made.
    pub(super) remarked: BTreeSet<String>,
}

impl Router<'_> {
    /// Makes a remark, unless the instruction has already caused it on another date.
    pub(super) fn remark_once(&mut self, text: String) {
        if !self.remarked.contains(&text) {
            self.report.remark(self.instruction, &text);
            self.remarked.insert(text);
        }
    }

    /// Applies the segment lines to the legs of one departure.
    pub(super) fn set_segments(&mut self, legs: &mut [PlannedLeg]) {
        for remark in set_segments(legs, &self.instruction.segments) {
            self.remark_once(remark);
        }
    }

    /// Applies the elements of flight, period, equipment and leg lines to a leg, after its segment lines.
    pub(super) fn set_elements<'e>(
        &mut self,
        planned: &mut PlannedLeg,
        elements: impl Iterator<Item = &'e Element>,
    ) {
        let (from, to) = planned.route();
        for overruled in planned.set_elements(elements) {
            self.remark_once(format!("on leg {from}-{to}, {overruled}"));
        }
    }

    fn has_stored_zone(&self, airport: AirportCode) -> bool {
        self.stored_zones.is_none_or(|it| it.contains(&airport))
    }

    /// Returns the UTC offset of a call. In UTC, it moves the nearest call of `legs` at its airport. A new call, or one
    /// in local time, has the offset of the airport's zone.
    fn offset(&self, airport: AirportCode, time: UtcTime, legs: &[PlannedLeg]) -> Option<i32> {
        let nearest = ends(legs)
            .filter(|it| it.airport == airport)
            .min_by_key(|it| it.time.0.abs_diff(time.0));
        let Some(from) = nearest.filter(|_| self.instruction.mode == TimeMode::Utc) else {
            return (self.offsets)(airport, time);
        };

        let Ok(moved) = from.moved_offset::<Infallible>((airport, time), |airport, time| {
            let known = (self.offsets)(airport, time);
            Ok(ZoneOffsets { stored: known.filter(|_| self.has_stored_zone(airport)), known })
        });
        Some(moved.unwrap_or(from.offset))
    }

    /// Resolves a call on the flight date `date`. `known` has the legs that the message changes.
    fn resolve(
        &mut self,
        call: &Call,
        date: i32,
        known: &[PlannedLeg],
    ) -> Result<ResolvedCall, Cause> {
        let written = written_time(call, date)?;
        let is_utc = self.instruction.mode == TimeMode::Utc;
        let converted =
            if is_utc { None } else { clock::to_utc(self.offsets, call.airport, written) };
        let (minutes, clock_change) = match converted {
            None => (written, None),
            Some(Converted::Unique(minutes)) => (minutes, None),
            Some(Converted::Skipped(minutes)) => (minutes, Some("skips")),
            Some(Converted::Repeated(minutes)) => (minutes, Some("repeats")),
        };

        let offset = self.offset(call.airport, clock::timestamp(minutes), known);
        if offset.is_none() {
            self.report.missing_zones.insert(call.airport);
        }

        Ok(ResolvedCall {
            airport: call.airport,
            written,
            minutes,
            offset: offset.unwrap_or(0),
            clock_change,
        })
    }

    /// Returns whether `call` is before `other`, and would also be without a clock change within a day of `other`.
    fn precedes(&self, call: ResolvedCall, other: ResolvedCall) -> bool {
        let precedes_at = |at: i64| {
            let utc = |it: ResolvedCall| {
                it.written
                    - i64::from((self.offsets)(it.airport, clock::timestamp(at)).unwrap_or(0))
            };
            utc(call) < utc(other)
        };
        call.minutes < other.minutes
            && (self.instruction.mode == TimeMode::Utc
                || (precedes_at(other.minutes - DAY_MINUTES)
                    && precedes_at(other.minutes + DAY_MINUTES)))
    }

    /// Resolves a call. One without a day moves to the first day on which it is not before `earliest`.
    fn resolve_from(
        &mut self,
        call: &Call,
        date: i32,
        earliest: Option<ResolvedCall>,
        known: &[PlannedLeg],
    ) -> Result<ResolvedCall, Cause> {
        let mut resolved = self.resolve(call, date, known)?;
        for days in 1..=INFERRED_DAYS_MAX {
            if call.day != CallDay::Unspecified
                || earliest.is_none_or(|it| !self.precedes(resolved, it))
            {
                break;
            }
            resolved = self.resolve(call, date + days, known)?;
        }
        Ok(resolved)
    }

    /// Resolves a departure. One without a day moves to the first day after the `previous` arrival, if that time is near
    /// one of `expected` or there are none.
    fn departure(
        &mut self,
        call: &Call,
        date: i32,
        previous: Option<ResolvedCall>,
        expected: &[i64],
        known: &[PlannedLeg],
    ) -> Result<ResolvedCall, Cause> {
        let literal = self.resolve(call, date, known)?;
        let inferred = self.resolve_from(call, date, previous, known)?;
        let is_near = |time: &i64| (inferred.minutes - time).abs() <= INFERRED_DISTANCE_MAX;
        if inferred.minutes == literal.minutes
            || !(expected.is_empty() || expected.iter().any(is_near))
        {
            return Ok(literal);
        }
        let airport = call.airport;
        self.remark_once(format!(
            "the departure from {airport} has no day, and is read as following the previous leg"
        ));
        Ok(inferred)
    }

    /// Returns the times of a leg with this departure, and its arrival.
    fn leg_times(
        &mut self,
        line: &LegLine,
        date: i32,
        departure: ResolvedCall,
        known: &[PlannedLeg],
    ) -> Result<(LegTimes, ResolvedCall), Cause> {
        let (from, to) = line.route();
        let arrival = self.resolve_from(&line.arrival, date, Some(departure), known)?;
        departure.check_clock().and(arrival.check_clock())?;
        let minutes = arrival.minutes - departure.minutes;
        // Without the time zones the block time is unknown. The input is then rejected for that reason.
        let minutes = if self.report.missing_zones.is_empty() {
            minutes
        } else {
            minutes.clamp(1, DAY_MINUTES)
        };
        let block = BlockTime::new(
            clock::timestamp(departure.minutes),
            clock::timestamp(departure.minutes + minutes),
        );
        let date = DayOfOrigin(date);
        let block = block.filter(|_| minutes <= DAY_MINUTES).ok_or_else(|| {
            Cause::syntax(format!("leg {from}-{to} would take {minutes} minutes on {date}"))
        })?;

        if line.arrival.day == CallDay::Unspecified
            && self.report.missing_zones.is_empty()
            && needs_arrival_day(minutes, [departure.offset, arrival.offset].map(i64::from))
        {
            let (hours, minutes) = (minutes / 60, minutes % 60);
            let text = format!(
                "leg {from}-{to} would take {hours}:{minutes:02} hours on {date}, \
                 and its arrival has no day"
            );
            return Err(Cause(MessageErrorKind::NeedsDay, text));
        }
        Ok((LegTimes { block, offsets: (departure.offset, arrival.offset) }, arrival))
    }

    /// Returns the times of `lines`, a whole routing, on the flight date `date`.
    pub(super) fn times(
        &mut self,
        lines: &[LegLine],
        date: i32,
        known: &[PlannedLeg],
        allows_overlap: bool,
    ) -> Result<Vec<LegTimes>, Cause> {
        let mut previous: Option<ResolvedCall> = None;
        let mut times = Vec::with_capacity(lines.len());
        for line in lines {
            let expected = previous.map(|it| it.minutes).filter(|_| has_days(lines));
            let departure =
                self.departure(&line.departure, date, previous, expected.as_slice(), known)?;
            if let Some(previous) = previous
                && departure.minutes < previous.minutes
                && self.report.missing_zones.is_empty()
            {
                departure.check_clock()?;
                return Err(Cause::syntax(overlap_text(line.route(), date)));
            }
            let (own, arrival) = self.leg_times(line, date, departure, known)?;
            previous = (!allows_overlap).then_some(arrival);
            times.push(own);
        }
        Ok(times)
    }

    /// Applies the times of TIM. `indexes` has the leg of each leg line. Returns each leg that now departs before its
    /// predecessor arrives, after that predecessor.
    pub(super) fn retime(
        &mut self,
        date: i32,
        legs: &mut [PlannedLeg],
        indexes: &[usize],
    ) -> Result<Vec<[Route; 2]>, Cause> {
        let it = self.instruction;
        let predecessors: Vec<Option<usize>> = legs
            .iter()
            .map(|leg| predecessor(legs, &leg.leg).filter(|_| !it.remarks.allows_overlap))
            .collect();
        let mut listed: Vec<(usize, &LegLine)> = indexes.iter().copied().zip(&it.legs).collect();
        listed.sort_by_key(|(at, _)| legs[*at].leg.block.departure());
        for (at, line) in listed {
            let previous =
                predecessors[at].map(|before| ResolvedCall::arrival(&legs[before].leg, it.mode));
            let present = clock::minutes(legs[at].leg.block.departure());
            let follows_line =
                !has_days(&it.legs) && predecessors[at].is_some_and(|it| indexes.contains(&it));
            let expected = [previous.map_or(present, |it| it.minutes), present];
            let expected: &[i64] = if follows_line { &[] } else { &expected };
            let departure = self.departure(&line.departure, date, previous, expected, legs)?;
            self.leg_times(line, date, departure, legs)?.0.apply(&mut legs[at].leg);
        }
        let pairs = predecessors
            .into_iter()
            .zip(&*legs)
            .filter_map(|(before, next)| Some([&legs[before?], next]));
        let overlaps =
            pairs.filter(|[before, next]| next.leg.block.departure() < before.leg.block.arrival());
        Ok(overlaps.map(|pair| pair.map(PlannedLeg::route)).collect())
    }

    /// Builds the legs of NEW, RPL or RRT for one date. They continue the `replaced` legs. The caller sets their day
    /// of origin.
    pub(super) fn legs(
        &mut self,
        date: i32,
        of_period: &[Element],
        replaced: &[PlannedLeg],
    ) -> Result<Vec<PlannedLeg>, Cause> {
        let it = self.instruction;
        let times = self.times(&it.legs, date, replaced, it.remarks.allows_overlap)?;
        let mut legs = Vec::with_capacity(times.len());
        for ((leg_sequence, line), times) in (1..).zip(&it.legs).zip(times) {
            let departure_airport = line.departure.airport;
            let day_of_origin = DayOfOrigin(date);
            let designator =
                FlightDesignator { flight: it.flight, departure_airport, day_of_origin };
            let leg = Leg {
                departure_utc_offset_minutes: times.offsets.0,
                arrival_utc_offset_minutes: times.offsets.1,
                leg_sequence,
                itinerary_variation: replaced.first().map_or(1, |it| it.leg.itinerary_variation),
                ..Leg::new(LegId(uuid::Uuid::nil()), designator, line.arrival.airport, times.block)
            };
            let mut planned = PlannedLeg {
                leg,
                attributes: SsimAttributes::blank(),
                source: None,
                is_named: true,
            };
            if it.action == Action::Rrt {
                keep_equipment(&mut planned, replaced);
            }
            if let Some(equipment) = &line.equipment {
                planned.set_equipment(equipment);
            }
            planned.set_passenger_times(line);
            legs.push(planned);
        }
        self.set_segments(&mut legs);
        for (planned, line) in legs.iter_mut().zip(&it.legs) {
            let of_equipment = line.equipment.iter().flat_map(|it| &it.elements);
            self.set_elements(
                planned,
                it.elements.iter().chain(of_period).chain(of_equipment).chain(&line.elements),
            );
        }
        inherit_sources(&mut legs, replaced);
        Ok(legs)
    }
}

fn ends(legs: &[PlannedLeg]) -> impl Iterator<Item = LegEnd> {
    legs.iter().flat_map(|it| LegEnd::both(&it.leg))
}

/// Returns the time of a call on the flight date `date`, in the message's time mode.
pub(super) fn written_time(call: &Call, date: i32) -> Result<i64, Cause> {
    let days = match call.day {
        CallDay::Unspecified => 0,
        CallDay::Variation(days) => days,
        CallDay::OfMonth(day) => {
            let found =
                DAYS_OF_MONTH.into_iter().find(|it| DayOfOrigin(date + it).calendar().2 == day);
            found.ok_or_else(|| {
                Cause::syntax(format!("day {day} of the month is not near the flight's date"))
            })?
        }
    };
    Ok(clock::midnight(date + days) + i64::from(call.minutes))
}

/// Returns whether any line specifies a day. Some senders never do, and their legs follow each other as closely as
/// possible.
fn has_days(lines: &[LegLine]) -> bool {
    lines.iter().any(|it| [it.departure.day, it.arrival.day] != [CallDay::Unspecified; 2])
}

/// Returns the index of the leg that `leg` continues: the last one that arrives at its airport before it departs.
fn predecessor(legs: &[PlannedLeg], leg: &Leg) -> Option<usize> {
    let precedes = |other: &Leg| {
        (other.arrival_airport, other.itinerary_variation)
            == (leg.designator.departure_airport, leg.itinerary_variation)
            && other.block.arrival() <= leg.block.departure()
    };
    (0..legs.len())
        .filter(|at| precedes(&legs[*at].leg))
        .max_by_key(|at| legs[*at].leg.block.arrival())
}

pub(super) fn overlap_text((from, to): Route, date: i32) -> String {
    format!("leg {from}-{to} would depart before the previous leg arrives on {}", DayOfOrigin(date))
}

/// Gives a rerouted leg the equipment of the leg that it replaces, and all attributes if its route is unchanged.
/// On a new route, the terminals stay with their airports.
fn keep_equipment(planned: &mut PlannedLeg, replaced: &[PlannedLeg]) {
    let airport = planned.leg.designator.departure_airport;
    let same = replaced.iter().find(|it| it.leg.designator.departure_airport == airport);
    let Some(old) = same.or(replaced.first()) else { return };
    LegField::of(&[FieldGroup::Service]).for_each(|it| it.copy(&mut planned.leg, &old.leg));
    if same.is_some() && old.leg.arrival_airport == planned.leg.arrival_airport {
        planned.attributes = old.attributes.clone();
    } else {
        planned.set_cabin(Some(&old.whole_cabin()));
        planned.keep_terminals(replaced);
    }
}

impl PlannedLeg {
    /// Stores the passenger times of a leg line, if it has any.
    pub(super) fn set_passenger_times(&mut self, line: &LegLine) {
        let difference = |call: &Call| call.passenger_minutes.map(|it| it - call.minutes);
        let (departure, arrival) = (difference(&line.departure), difference(&line.arrival));
        if departure.or(arrival).is_some() {
            self.attributes =
                self.attributes.with_passenger_times(departure.unwrap_or(0), arrival.unwrap_or(0));
        }
    }

    /// Returns the leg line that describes the leg on the flight date `date`.
    pub(super) fn as_line(&self, date: i32, mode: TimeMode) -> LegLine {
        let call = |airport, time, offset: i32| {
            let offset = if mode == TimeMode::Local { offset } else { 0 };
            let minutes = clock::minutes(time) + i64::from(offset);
            let day = CallDay::Variation(clock::date(minutes) - date);
            let minutes = i32::try_from(minutes.rem_euclid(DAY_MINUTES)).unwrap_or_default();
            Call { airport, day, minutes, passenger_minutes: None }
        };
        let leg = &self.leg;
        LegLine {
            departure: call(
                leg.designator.departure_airport,
                leg.block.departure(),
                leg.departure_utc_offset_minutes,
            ),
            arrival: call(leg.arrival_airport, leg.block.arrival(), leg.arrival_utc_offset_minutes),
            equipment: None,
            elements: Vec::new(),
        }
    }
}
