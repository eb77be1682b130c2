//! Describes the change of one flight on one day of origin with the narrowest action that fits.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AirportCode, DAY_MINUTES, DayOfOrigin, FlightId, Leg, UtcTime};

use super::clock::{self, UtcOffsets};
use super::elements::{self, NIL, OPERATING_CARRIER};
use super::instruction::{Action, Cabin, Element, Kind, OVERLAP_REMARK, SegmentLine};
use super::syntax::STATIONS_MAX;
use crate::attributes::SsimAttributes;
use crate::record::EQUIPMENT_VARIES;
use crate::value::TimeMode;

/// The days from a flight's date that both kinds of message can represent.
const VARIATIONS: std::ops::RangeInclusive<i32> = -2..=9;

/// The maximum length of a line in a teletype message.
const LINE_BYTES_MAX: usize = 69;

/// A leg with the attributes that messages carry.
#[derive(Clone, Debug)]
pub(super) struct SentLeg {
    pub(super) leg: Leg,
    cabin: Cabin,
    segments: Vec<SegmentLine>,
    has_attributes: bool,
}

impl SentLeg {
    pub(super) fn new(leg: Leg, attributes: &SsimAttributes) -> Self {
        Self {
            leg,
            cabin: elements::cabin(attributes),
            segments: elements::segment_lines(&leg, attributes),
            has_attributes: *attributes != SsimAttributes::blank(),
        }
    }

    pub(super) fn route(&self) -> (AirportCode, AirportCode) {
        (self.leg.designator.departure_airport, self.leg.arrival_airport)
    }

    fn has_equipment_of(&self, other: &Self) -> bool {
        (self.leg.service_type, self.leg.aircraft_type)
            == (other.leg.service_type, other.leg.aircraft_type)
    }

    fn has_elements_of(&self, other: &Self) -> bool {
        self.leg.operating_carrier == other.leg.operating_carrier && self.segments == other.segments
    }

    /// Returns whether messages describe both legs alike, apart from their flights.
    fn is_like(&self, other: &Self) -> bool {
        (self.route(), self.leg.block, &self.cabin)
            == (other.route(), other.leg.block, &other.cabin)
            && self.has_equipment_of(other)
            && self.has_elements_of(other)
    }

    fn equipment_line(&self) -> String {
        let Cabin { classes, modifiers, configuration } = &self.cabin;
        let part = |separator: &str, text: &str| {
            if text.is_empty() { String::new() } else { format!("{separator}{text}") }
        };
        let aircraft_type =
            self.leg.aircraft_type.as_ref().map_or(EQUIPMENT_VARIES, |it| it.as_str());
        format!(
            "{} {aircraft_type} {classes}{}{}",
            self.leg.service_type,
            part("/", modifiers),
            part(".", configuration)
        )
    }

    fn operator_element(&self) -> String {
        format!(
            " {OPERATING_CARRIER}/{}",
            self.leg.operating_carrier.as_ref().map_or(NIL, |it| it.as_str())
        )
    }
}

/// Returns whether messages describe both lists of legs alike.
pub(super) fn are_alike(one: &[SentLeg], other: &[SentLeg]) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| one.is_like(other))
}

/// Returns whether `new` are the legs `old` under another flight number. Legs that a planner has renumbered have no
/// attributes, because these stay in the filing of the old flight.
pub(super) fn are_renumbered(old: &[SentLeg], new: &[SentLeg]) -> bool {
    let is_same = |(old, new): (&SentLeg, &SentLeg)| {
        if new.has_attributes {
            old.is_like(new)
        } else {
            old.is_like(&SentLeg { leg: new.leg, ..old.clone() })
        }
    };
    old.len() == new.len() && old.iter().zip(new).all(is_same)
}

/// A sub-message without its flight and dates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Body {
    pub(super) action: Action,
    /// The elements of the flight line, each after a blank.
    pub(super) elements: String,
    /// The leg list, or nothing for all legs.
    pub(super) stations: String,
    /// The equipment and leg lines.
    pub(super) lines: Vec<String>,
    /// The segment lines and the remark.
    pub(super) segments: Vec<String>,
    pub(super) renumbered: Option<FlightId>,
}

impl Body {
    pub(super) fn of(action: Action) -> Self {
        Self {
            action,
            elements: String::new(),
            stations: String::new(),
            lines: Vec::new(),
            segments: Vec::new(),
            renumbered: None,
        }
    }
}

/// The form in which a change is written.
#[derive(Clone, Copy)]
pub(super) struct Notation<'a> {
    pub(super) kind: Kind,
    pub(super) mode: TimeMode,
    /// The flight's date in the time mode.
    pub(super) date: i32,
    pub(super) offsets: UtcOffsets<'a>,
}

impl Notation<'_> {
    /// Describes the change from `before` to `after`, which are ordered by departure. Returns `None` if the time mode
    /// cannot represent a time.
    pub(super) fn describe(&self, before: &[SentLeg], after: &[SentLeg]) -> Option<Body> {
        if after.is_empty() {
            return Some(Body::of(Action::Cnl));
        }
        if before.is_empty() {
            return self.whole_flight(Action::New, after);
        }
        let has_unique_routes = |legs: &[SentLeg]| {
            legs.iter().map(SentLeg::route).collect::<BTreeSet<_>>().len() == legs.len()
        };
        let earlier = |leg: &SentLeg| before.iter().find(|it| it.route() == leg.route());
        let pairs: Option<Vec<(&SentLeg, &SentLeg)>> =
            after.iter().map(|leg| Some((earlier(leg)?, leg))).collect();
        let pairs = pairs.filter(|_| has_unique_routes(before) && has_unique_routes(after));
        match pairs {
            Some(pairs) if before.len() == after.len() => {
                let changed: Vec<_> =
                    pairs.into_iter().filter(|(old, new)| !old.is_like(new)).collect();
                // A receiver refuses a TIM that puts a leg before its predecessor.
                let keeps_order = !overlaps(after)
                    && before.iter().map(SentLeg::route).eq(after.iter().map(SentLeg::route));
                if keeps_order
                    && changed.iter().all(|(old, new)| {
                        old.cabin == new.cabin
                            && old.has_equipment_of(new)
                            && old.has_elements_of(new)
                    })
                {
                    let legs: Vec<&SentLeg> = changed.iter().map(|it| it.1).collect();
                    return Some(Body { lines: self.leg_lines(&legs)?, ..Body::of(Action::Tim) });
                }
                other_details(&changed, after.len())
                    .or_else(|| self.whole_flight(Action::Rpl, after))
            }
            Some(pairs)
                if self.kind == Kind::Asm && pairs.iter().all(|(old, new)| old.is_like(new)) =>
            {
                let is_removed = |old: &&SentLeg| after.iter().all(|it| it.route() != old.route());
                let removed: Vec<&SentLeg> = before.iter().filter(is_removed).collect();
                let cancelled = leg_list(&removed, before.len())
                    .map(|stations| Body { stations, ..Body::of(Action::Cnl) });
                cancelled.or_else(|| self.whole_flight(Action::Rpl, after))
            }
            _ => {
                let first = &before[0];
                let is_same_aircraft = |it: &SentLeg| {
                    it.has_equipment_of(first)
                        && it.cabin == first.cabin
                        && it.leg.operating_carrier == first.leg.operating_carrier
                };
                let is_rerouted = self.kind == Kind::Asm
                    && first.route().0 == after[0].route().0
                    && before.iter().chain(after).all(is_same_aircraft);
                self.whole_flight(if is_rerouted { Action::Rrt } else { Action::Rpl }, after)
            }
        }
    }

    fn whole_flight(&self, action: Action, legs: &[SentLeg]) -> Option<Body> {
        let mut body = Body::of(action);
        let mut equipment = String::new();
        for (leg, mut line) in legs.iter().zip(self.leg_lines(&legs.iter().collect::<Vec<_>>())?) {
            if leg.equipment_line() != equipment {
                equipment = leg.equipment_line();
                body.lines.push(equipment.clone());
            }
            if leg.leg.operating_carrier.is_some() {
                line.push_str(&leg.operator_element());
            }
            body.lines.push(line);
            body.segments.extend(leg.segments.iter().flat_map(wrapped));
        }
        body.segments.extend(overlaps(legs).then(|| OVERLAP_REMARK.to_owned()));
        Some(body)
    }

    /// Returns a time in minutes from midnight of the flight's date, if a reader would convert it back exactly.
    fn relative(&self, airport: AirportCode, time: UtcTime) -> Option<i64> {
        let mut minutes = clock::minutes(time);
        if self.mode == TimeMode::Local {
            let local = minutes + i64::from((self.offsets)(airport, time)?);
            clock::to_utc(self.offsets, airport, local).filter(|it| *it == minutes)?;
            minutes = local;
        }
        Some(minutes - clock::midnight(self.date))
    }

    fn leg_lines(&self, legs: &[&SentLeg]) -> Option<Vec<String>> {
        let mut calls = Vec::with_capacity(2 * legs.len());
        for sent in legs {
            let ((from, to), block) = (sent.route(), sent.leg.block);
            let (departure, arrival) =
                (self.relative(from, block.departure())?, self.relative(to, block.arrival())?);
            // Midnight is 0000 in a departure and 2400 in an arrival.
            calls.extend([
                (from, clock::date(departure), departure),
                (to, clock::date(arrival - 1), arrival),
            ]);
        }
        if !calls.iter().all(|(_, days, _)| VARIATIONS.contains(days)) {
            return None;
        }
        // Without a day, other readers move a leg that departs before the previous arrival to the next day.
        let overlaps = overlaps(legs.iter().copied());
        let has_days = overlaps || calls.iter().any(|(_, days, _)| *days != 0);
        let text = |&(airport, days, minutes): &(AirportCode, i32, i64)| {
            let minutes = minutes - i64::from(days) * DAY_MINUTES;
            let time = format!("{:02}{:02}", minutes / 60, minutes % 60);
            match self.kind {
                Kind::Asm if has_days => {
                    format!("{airport}{:02}{time}", DayOfOrigin(self.date + days).calendar().2)
                }
                Kind::Ssm if days < 0 => format!("{airport}{time}/M{}", -days),
                Kind::Ssm if days > 0 || overlaps => format!("{airport}{time}/{days}"),
                Kind::Asm | Kind::Ssm => format!("{airport}{time}"),
            }
        };
        Some(calls.chunks_exact(2).map(|it| format!("{} {}", text(&it[0]), text(&it[1]))).collect())
    }
}

/// Returns whether a leg departs before the previous one arrives.
fn overlaps<'l>(legs: impl IntoIterator<Item = &'l SentLeg>) -> bool {
    !legs
        .into_iter()
        .is_sorted_by(|one, next| one.leg.block.arrival() <= next.leg.block.departure())
}

/// Describes changes that keep the times as one EQT, CON or ADM, if one fits. The flight has `count` legs.
fn other_details(changed: &[(&SentLeg, &SentLeg)], count: usize) -> Option<Body> {
    let all =
        |holds: fn(&SentLeg, &SentLeg) -> bool| changed.iter().all(|(old, new)| holds(old, new));
    if !all(|old, new| old.leg.block == new.leg.block) {
        return None;
    }
    if all(SentLeg::has_elements_of) {
        let legs: Vec<&SentLeg> = changed.iter().map(|it| it.1).collect();
        let line = legs.first()?.equipment_line();
        let action = if all(SentLeg::has_equipment_of) { Action::Con } else { Action::Eqt };
        let stations =
            leg_list(&legs, count).filter(|_| legs.iter().all(|it| it.equipment_line() == line))?;
        return Some(Body { stations, lines: vec![line], ..Body::of(action) });
    }
    if !all(|old, new| old.has_equipment_of(new) && old.cabin == new.cabin) {
        return None;
    }
    let mut body = Body::of(Action::Adm);
    // Removing the segment data that names the operating carrier would remove that carrier too.
    let operated = changed.iter().filter(|(old, new)| {
        old.leg.operating_carrier != new.leg.operating_carrier
            || (new.leg.operating_carrier.is_some() && old.segments != new.segments)
    });
    let operated: Vec<&SentLeg> = operated.map(|it| it.1).collect();
    if let Some(first) = operated.first() {
        let is_uniform =
            operated.iter().all(|it| it.leg.operating_carrier == first.leg.operating_carrier);
        body.stations = leg_list(&operated, count).filter(|_| is_uniform)?;
        body.elements = first.operator_element();
    }
    for (old, new) in changed.iter().filter(|(old, new)| old.segments != new.segments) {
        let key = |line: &SegmentLine| (line.off, line.element.number);
        for removed in
            old.segments.iter().filter(|old| new.segments.iter().all(|it| key(it) != key(old)))
        {
            let element = Element { number: removed.element.number, value: NIL.to_owned() };
            body.segments.push(SegmentLine { element, ..*removed }.to_string());
        }
        body.segments.extend(new.segments.iter().flat_map(wrapped));
    }
    Some(body)
}

/// Returns the leg list for some of a flight's `count` legs, or `None` if they are not consecutive.
fn leg_list(legs: &[&SentLeg], count: usize) -> Option<String> {
    if legs.len() == count {
        return Some(String::new());
    }
    let is_connected = legs.windows(2).all(|it| it[0].route().1 == it[1].route().0);
    let first = legs.first().filter(|_| is_connected && legs.len() < STATIONS_MAX)?.route().0;
    let stations = std::iter::once(first).chain(legs.iter().map(|it| it.route().1));
    Some(stations.map(|it| it.to_string()).collect::<Vec<_>>().join("/"))
}

/// Formats a segment line. A long value is split between its words or flights, and each part repeats the element.
fn wrapped(line: &SegmentLine) -> Vec<String> {
    let mut rest = line.element.value.as_str();
    let room = LINE_BYTES_MAX - (line.to_string().len() - rest.len());
    let mut parts = Vec::new();
    while rest.len() > room {
        let separator = rest[..=room].rfind(['/', ' ']).filter(|at| *at > 0);
        parts.push(&rest[..separator.unwrap_or(room)]);
        rest = &rest[separator.map_or(room, |at| at + 1)..];
    }
    let with_value = |value: &str| {
        let element = Element { number: line.element.number, value: value.trim().to_owned() };
        SegmentLine { element, ..*line }.to_string()
    };
    parts.into_iter().chain([rest]).map(with_value).collect()
}
