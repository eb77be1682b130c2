//! Describes the change of one flight on one day of origin with the narrowest actions that fit.
//!
//! RPL erases every value that it does not repeat, so a flight that keeps its routing gets EQT, ADM and TIM instead.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AirportCode, DAY_MINUTES, DayOfOrigin, FlightId, UtcTime};

use super::clock::{self, Converted, UtcOffsets};
use super::elements::{AIRCRAFT_OWNER, NAMED_IN_SEGMENT, NIL, OPERATING_CARRIER};
use super::instruction::{Action, Element, Kind, OVERLAP_REMARK, SegmentLine};
use super::moves::may_be_distant_move;
use super::sent_leg::{SentLeg, is_addressable, is_one_departure, stated_operator};
use super::syntax::STATIONS_MAX;
use crate::operation::needs_arrival_day;
use crate::record::{EQUIPMENT_VARIES, OVERFLOW};
use crate::value::TimeMode;

/// The days from a flight's date that both kinds of message can represent.
const VARIATIONS: std::ops::RangeInclusive<i32> = -2..=9;

/// The maximum length of a line in a teletype message.
const LINE_BYTES_MAX: usize = 69;

/// The maximum length of the designator and date on a flight line, with the blank before a leg list.
const DATED_FLIGHT_BYTES_MAX: usize = 17;

/// A leg before and after a change.
type Pair<'l> = (&'l SentLeg, &'l SentLeg);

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
    /// The segment lines and the remarks.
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
    /// Describes the change from `before` to `after`, which are ordered by departure. Only the last action can change
    /// the flight's date, and otherwise their order does not matter. Returns `None` if the time mode cannot represent a
    /// time.
    pub(super) fn describe(&self, before: &[SentLeg], after: &[SentLeg]) -> Option<Vec<Body>> {
        if after.is_empty() {
            return Some(vec![Body::of(Action::Cnl)]);
        }

        let action = match same_routes(before, after) {
            _ if before.is_empty() => Action::New,
            Some(pairs) if before.len() == after.len() => {
                if let Some(bodies) = self.amendments(&pairs, before, after) {
                    return Some(bodies);
                }
                Action::Rpl
            }
            Some(pairs)
                if self.kind == Kind::Asm && pairs.iter().all(|(old, new)| old.is_like(new)) =>
            {
                let is_removed = |old: &&SentLeg| after.iter().all(|it| it.route() != old.route());
                let removed: Vec<&SentLeg> = before.iter().filter(is_removed).collect();
                let stations = leg_list(&removed, before.len()).filter(|_| !joins(before, after));
                if let Some(stations) = stations {
                    return Some(vec![Body { stations, ..Body::of(Action::Cnl) }]);
                }
                Action::Rpl
            }
            _ if self.kind == Kind::Asm && is_only_rerouted(before, after) => Action::Rrt,
            _ => Action::Rpl,
        };
        Some(vec![self.whole_flight(action, before, after)?])
    }

    /// Describes changes that keep the routing as EQT, CON, ADM and TIM, if these fit.
    fn amendments(
        &self,
        pairs: &[Pair<'_>],
        before: &[SentLeg],
        after: &[SentLeg],
    ) -> Option<Vec<Body>> {
        // The receiver finds a segment of several legs only if it has them in the same order.
        let is_reliable = |legs: &[SentLeg]| {
            legs.iter().enumerate().all(|(at, sent)| {
                let mut longer = sent.segments.iter().filter(|it| it.off != Some(sent.route().1));
                longer.all(|line| is_one_departure(legs) && is_addressable(legs, at, line))
            })
        };
        let keeps_segments = pairs.iter().all(|(old, new)| old.segments == new.segments);
        if joins(before, after) || !(keeps_segments || (is_reliable(before) && is_reliable(after)))
        {
            return None;
        }

        let (mut equipment, mut elements) = (Vec::new(), Vec::new());
        for &(old, new) in pairs {
            if !old.has_equipment_of(new) {
                equipment.push((new, self.equipment_change(old, new)));
            }
            if !old.has_elements_of(new) {
                elements.push((new, element_change(old, new)?));
            }
        }
        let mut bodies = with_leg_lists(&equipment, after.len())?;
        bodies.append(&mut with_leg_lists(&elements, after.len())?);

        let retimed: Vec<Pair<'_>> =
            pairs.iter().copied().filter(|(old, new)| !old.has_times_of(new)).collect();
        if !retimed.is_empty() {
            // A receiver refuses a TIM that puts a leg before its predecessor.
            if overlaps(after)
                || before.iter().map(SentLeg::route).ne(after.iter().map(SentLeg::route))
            {
                return None;
            }
            bodies.push(Body {
                lines: self.leg_lines(&retimed, needs_days(before, after))?,
                ..Body::of(Action::Tim)
            });
        }
        Some(bodies)
    }

    /// Returns the EQT or CON for one leg.
    fn equipment_change(&self, old: &SentLeg, new: &SentLeg) -> Body {
        let action = if old.has_types_of(new) { Action::Con } else { Action::Eqt };
        let (line, classes) = self.equipment_line(new);
        let segments = new.cabin_segments().chain(&classes).flat_map(wrapped).collect();
        Body { lines: vec![line], segments, ..Body::of(action) }
    }

    /// Returns a leg's equipment line and its [`SentLeg::classes_segment`].
    fn equipment_line(&self, sent: &SentLeg) -> (String, Option<SegmentLine>) {
        let leg = &sent.leg;
        let aircraft_type = leg.aircraft_type.as_ref().map_or(EQUIPMENT_VARIES, |it| it.as_str());
        let classes = sent.classes_segment(self.kind);
        let cabin = if classes.is_some() { OVERFLOW.to_owned() } else { sent.cabin_text() };
        (format!("{} {aircraft_type} {cabin}", leg.service_type), classes)
    }

    fn whole_flight(&self, action: Action, before: &[SentLeg], legs: &[SentLeg]) -> Option<Body> {
        let pairs: Vec<Pair<'_>> = legs.iter().zip(legs).collect();
        let mut body = Body::of(action);
        let mut previous_equipment = String::new();

        let lines = self.leg_lines(&pairs, needs_days(before, legs))?;
        for (at, (sent, mut line)) in legs.iter().zip(lines).enumerate() {
            let (mut equipment, classes) = self.equipment_line(sent);
            for text in element_texts(stated_operator(legs, at).iter().chain(&sent.elements)) {
                let fits = line.len() + text.len() <= LINE_BYTES_MAX;
                if fits { &mut line } else { &mut equipment }.push_str(&text);
            }
            if equipment != previous_equipment {
                body.lines.push(equipment.clone());
                previous_equipment = equipment;
            }
            body.lines.push(line);

            // One line serves all legs with the same route.
            let is_needed = |line: &&SegmentLine| {
                is_addressable(legs, at, line)
                    && !legs[..at].iter().enumerate().any(|(other, it)| {
                        it.segments.contains(line) && is_addressable(legs, other, line)
                    })
            };
            let is_repeated = legs[..at].iter().any(|it| it.classes_segment(self.kind) == classes);
            let classes = classes.filter(|_| !is_repeated);
            let segments = sent.segments.iter().filter(is_needed).chain(&classes);
            body.segments.extend(segments.flat_map(wrapped));
        }

        body.segments.extend(overlaps(legs).then(|| OVERLAP_REMARK.to_owned()));
        Some(body)
    }

    /// Returns a time in minutes from midnight of the flight's date, if a reader would convert it back exactly.
    fn relative(&self, airport: AirportCode, time: UtcTime) -> Option<i64> {
        let mut minutes = clock::minutes(time);
        if self.mode == TimeMode::Local {
            let local = minutes + i64::from((self.offsets)(airport, time)?);
            clock::to_utc(self.offsets, airport, local)
                .filter(|it| *it == Converted::Unique(minutes))?;
            minutes = local;
        }
        Some(minutes - clock::midnight(self.date))
    }

    /// Returns the leg lines for the new legs of `pairs`. If it `needs_days`, each time has its day.
    fn leg_lines(&self, pairs: &[Pair<'_>], needs_days: bool) -> Option<Vec<String>> {
        let mut calls = Vec::with_capacity(2 * pairs.len());
        for (old, new) in pairs {
            let ((from, to), block) = (new.route(), new.leg.block);
            // Midnight is 0000 in a departure and 2400 in an arrival.
            let ends = [(from, block.departure(), 0_i64), (to, block.arrival(), 1)];
            for (at, (airport, time, first_minute)) in ends.into_iter().enumerate() {
                let minutes = self.relative(airport, time)?;
                let time_of_day = |minutes: i64| {
                    let minutes = (minutes - first_minute).rem_euclid(DAY_MINUTES) + first_minute;
                    format!("{:02}{:02}", minutes / 60, minutes % 60)
                };
                // Without a passenger time, the receiver of a TIM keeps its distance from the aircraft time.
                let passengers = match (old.passenger_minutes[at], new.passenger_minutes[at]) {
                    (0, 0) => String::new(),
                    (_, later) => format!("/{}", time_of_day(minutes + i64::from(later))),
                };
                let days = clock::date(minutes - first_minute);
                calls.push((airport, days, time_of_day(minutes), passengers));
            }
        }
        if !calls.iter().all(|(_, days, ..)| VARIATIONS.contains(days)) {
            return None;
        }

        // Without a day, other readers move a leg that departs before the previous arrival to the next day.
        let needs_days = needs_days || overlaps(pairs.iter().map(|it| it.1));
        let has_days = needs_days || calls.iter().any(|(_, days, ..)| *days != 0);
        let text = |(airport, days, time, passengers): (AirportCode, i32, String, String)| {
            let dated = match self.kind {
                Kind::Asm if has_days => {
                    format!("{:02}{time}", DayOfOrigin(self.date + days).calendar().2)
                }
                Kind::Ssm if days < 0 => format!("{time}/M{}", -days),
                Kind::Ssm if days > 0 || needs_days => format!("{time}/{days}"),
                Kind::Asm | Kind::Ssm => time,
            };
            format!("{airport}{dated}{passengers}")
        };
        let calls: Vec<String> = calls.into_iter().map(text).collect();
        Some(calls.as_chunks::<2>().0.iter().map(|it| it.join(" ")).collect())
    }
}

/// Returns whether a receiver would reject a time of `after` without its day. The receiver's offsets can differ from the
/// legs', so distant time zones excuse no long leg.
fn needs_days(before: &[SentLeg], after: &[SentLeg]) -> bool {
    let [old, new] = [before, after].map(|legs| legs.iter().map(|it| it.leg).collect::<Vec<_>>());
    new.iter().any(|leg| {
        let minutes = clock::minutes(leg.block.arrival()) - clock::minutes(leg.block.departure());
        needs_arrival_day(minutes, [0; 2]) || may_be_distant_move(leg, &old, &new)
    })
}

/// Pairs each leg of `after` with the leg of `before` on its route, if all have exactly one.
fn same_routes<'l>(before: &'l [SentLeg], after: &'l [SentLeg]) -> Option<Vec<Pair<'l>>> {
    let has_unique_routes = |legs: &[SentLeg]| {
        legs.iter().map(SentLeg::route).collect::<BTreeSet<_>>().len() == legs.len()
    };
    if !(has_unique_routes(before) && has_unique_routes(after)) {
        return None;
    }

    let earlier = |leg: &SentLeg| before.iter().find(|it| it.route() == leg.route());
    after.iter().map(|leg| Some((earlier(leg)?, leg))).collect()
}

/// Returns whether a change joins legs that the receiver may have as separate departures. That takes a new routing.
fn joins(before: &[SentLeg], after: &[SentLeg]) -> bool {
    after.len() > 1 && is_one_departure(after) && !is_one_departure(before)
}

/// Returns whether RRT fits. Its receiver keeps the aircraft, the terminals of the remaining airports, and the data of
/// the legs that keep their route.
fn is_only_rerouted(before: &[SentLeg], after: &[SentLeg]) -> bool {
    let first = &before[0];
    let is_same_aircraft = |it: &SentLeg| {
        it.has_types_of(first)
            && it.cabin == first.cabin
            && it.leg.operating_carrier == first.leg.operating_carrier
    };
    let keeps_data = |new: &SentLeg| {
        before.iter().filter(|old| old.route() == new.route()).all(|old| {
            old.has_elements_of(new)
                && (old.passenger_minutes, &old.unsent) == (new.passenger_minutes, &new.unsent)
        })
    };
    first.route().0 == after[0].route().0
        && before.iter().chain(after).all(is_same_aircraft)
        && after.iter().all(keeps_data)
        && !after.iter().any(|new| before.iter().any(|old| new.lacks_terminal_of(old)))
}

/// Returns whether a leg departs before the previous one arrives.
fn overlaps<'l>(legs: impl IntoIterator<Item = &'l SentLeg>) -> bool {
    !legs
        .into_iter()
        .is_sorted_by(|one, next| one.leg.block.arrival() <= next.leg.block.departure())
}

/// Returns the ADM for one leg, if one fits.
fn element_change(old: &SentLeg, new: &SentLeg) -> Option<Body> {
    let mut body = Body::of(Action::Adm);
    if old.other_segments().ne(new.other_segments()) {
        let key = |line: &SegmentLine| (line.off, line.element.number);
        let is_removed = |old: &&SegmentLine| new.segments.iter().all(|it| key(it) != key(old));
        for removed in old.other_segments().filter(is_removed) {
            let element = Element::new(removed.element.number, NIL);
            body.segments.push(SegmentLine { element, ..*removed }.to_string());
        }
        body.segments.extend(new.other_segments().flat_map(wrapped));
    }

    let mut elements = Vec::new();
    if new.restates_operator(old) {
        elements = operator_change(old, new)?;
    }
    let is_removed = |old: &&Element| new.elements.iter().all(|it| it.number != old.number);
    elements.extend(old.elements.iter().filter(is_removed).map(|it| Element::new(it.number, NIL)));
    elements.extend(new.elements.iter().filter(|it| !old.elements.contains(it)).cloned());

    body.elements = element_texts(&elements).concat();
    Some(body)
}

/// Returns the elements that replace the operating carrier and the owner of a leg, if ADM can do so.
fn operator_change(old: &SentLeg, new: &SentLeg) -> Option<Vec<Element>> {
    let mut elements = new.operator.clone();

    let ends_operation = old.leg.operating_carrier.is_some() && new.leg.operating_carrier.is_none();
    if new.disclosure().is_none() && (old.disclosure().is_some() || ends_operation) {
        // NIL would also remove the carrier that the segment data names.
        if new.leg.operating_carrier.is_some() {
            return None;
        }
        elements.push(Element::new(old.disclosure().unwrap_or(OPERATING_CARRIER), NIL));
    }

    let is_owner = |it: &Element| it.number == AIRCRAFT_OWNER;
    let sets_owner = |it: &Element| is_owner(it) || !matches!(&*it.value, NIL | NAMED_IN_SEGMENT);
    if old.operator.iter().any(is_owner) && !elements.iter().any(sets_owner) {
        elements.push(Element::new(AIRCRAFT_OWNER, NIL));
    }
    Some(elements)
}

/// Formats elements in the order of their numbers, each after a blank.
fn element_texts<'e>(elements: impl IntoIterator<Item = &'e Element>) -> Vec<String> {
    let sorted: BTreeSet<&Element> = elements.into_iter().collect();
    sorted.into_iter().map(|Element { number, value }| format!(" {number}/{value}")).collect()
}

/// Merges the equal actions of consecutive legs, and adds their leg lists. The flight has `count` legs. Returns `None` if
/// a list is too long.
fn with_leg_lists(changes: &[(&SentLeg, Body)], count: usize) -> Option<Vec<Body>> {
    let continues = |(leg, body): &(&SentLeg, Body), (next, other): &(&SentLeg, Body)| {
        leg.route().1 == next.route().0
            && (body.action, &body.elements, &body.lines)
                == (other.action, &other.elements, &other.lines)
    };

    let mut bodies = Vec::new();
    for run in changes.chunk_by(continues) {
        let mut body = run[0].1.clone();
        body.segments = run.iter().flat_map(|it| &it.1.segments).cloned().collect();
        // Segment lines name their own legs.
        if !(body.elements.is_empty() && body.lines.is_empty()) {
            let legs: Vec<&SentLeg> = run.iter().map(|it| it.0).collect();
            body.stations = leg_list(&legs, count)?;
        }
        if DATED_FLIGHT_BYTES_MAX + body.stations.len() + body.elements.len() > LINE_BYTES_MAX {
            return None;
        }
        bodies.push(body);
    }
    Some(bodies)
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
