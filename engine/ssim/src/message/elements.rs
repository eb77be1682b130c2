//! Maps the equipment and the data elements of messages to the fields of SSIM records, and back.

use rotabase_engine::schedule::{AirportCode, Carrier, FlightId, Leg};

use super::days::PlannedLeg;
use super::instruction::{Cabin, Element, Equipment, SegmentLine};
use super::syntax;
use crate::attributes::SsimAttributes;
use crate::record::{
    CLASSES, CONFIGURATION, DEFAULT_CLASSES, Field, Line, MODIFIERS, OVERFLOW, TERMINAL_FIELDS,
};
use crate::segment::Segment;
use crate::{codeshare, operator};

/// The value that removes an element.
pub(super) const NIL: &str = "NIL";

/// The element that names the operating carrier of a codeshare.
pub(super) const OPERATING_CARRIER: u32 = 2;
const AIRCRAFT_OWNER: u32 = 3;
const WET_LEASE_CARRIER: u32 = 9;
const ARRIVAL_TERMINAL: u32 = 98;
const DEPARTURE_TERMINAL: u32 = 99;

/// The lowest element number that is stored as segment data.
const SEGMENT_ELEMENT_MIN: u32 = 10;

const TERMINALS: [(u32, Field); 2] =
    [(DEPARTURE_TERMINAL, TERMINAL_FIELDS[0]), (ARRIVAL_TERMINAL, TERMINAL_FIELDS[1])];

/// The fields of a cabin, each with the element that holds its overflow.
const CABIN_FIELDS: [(u32, Field); 3] = [(106, CLASSES), (107, MODIFIERS), (108, CONFIGURATION)];

/// Returns why all or part of an element is not stored, and whether the rest is. Removes that part from its value.
pub(super) fn unstored_part(
    element: &mut Element,
    is_on_segment: bool,
) -> Option<(&'static str, bool)> {
    let Element { number, value } = element;
    let (first, rest) = value.split_once('/').unwrap_or((value, ""));
    let (is_valid, is_whole) = match (*number, is_on_segment) {
        (ARRIVAL_TERMINAL | DEPARTURE_TERMINAL, true) => (value.len() <= 2, true),
        (SEGMENT_ELEMENT_MIN.., true) => (true, true),
        (SEGMENT_ELEMENT_MIN.., false) => {
            return Some(("this element belongs on a segment line", false));
        }
        (7 | 8, _) => return Some(("meals and traffic restrictions are not stored", false)),
        (_, true) => return Some(("this element belongs on a leg line", false)),
        (1, _) => (joint_operation(value).len() <= 9, true),
        (OPERATING_CARRIER | WET_LEASE_CARRIER, _) => {
            (first.parse::<Carrier>().is_ok(), rest.is_empty())
        }
        (6, _) => (
            syntax::designator(first).is_ok(),
            rest.is_empty() || (rest.len() == 1 && syntax::is_digits(rest)),
        ),
        _ => (first.len() <= 3, rest.is_empty()),
    };
    if !is_valid && value != NIL {
        return Some(("the value does not fit the element", false));
    }
    (!is_whole).then(|| {
        value.truncate(value.find('/').unwrap_or(value.len()));
        ("the part after the first value is not stored", true)
    })
}

/// Replaces a field. A value that is too long leaves it blank.
fn put(line: &mut Line, (first, width): Field, value: &str) {
    let value = if value.len() > width || value == NIL { "" } else { value };
    line.put(first, format!("{value:width$}").as_bytes());
}

fn get(line: &Line, (first, width): Field) -> String {
    String::from_utf8_lossy(line.bytes(first, first + width - 1)).replace(' ', "")
}

impl PlannedLeg {
    /// Sets the service type, the aircraft type and the cabin.
    pub(super) fn set_equipment(&mut self, equipment: &Equipment) {
        self.leg.service_type = equipment.service_type;
        self.leg.aircraft_type = equipment.aircraft_type;
        self.set_cabin(equipment.cabin.as_ref());
    }

    pub(super) fn set_cabin(&mut self, cabin: Option<&Cabin>) {
        let Some(Cabin { classes, modifiers, configuration }) = cabin else { return };
        let board = usize::try_from(self.leg.leg_sequence - 1).unwrap_or(0);
        self.attributes = self.attributes.edited(|line, texts| {
            for ((number, field), value) in
                CABIN_FIELDS.into_iter().zip([classes, modifiers, configuration])
            {
                let overflows = value.len() > field.1;
                put(line, field, if overflows { OVERFLOW } else { value });
                let is_other = |it: Segment<'_>| it.element().parse() != Ok(number);
                texts.retain(|text| value == OVERFLOW || Segment::read(text).is_some_and(is_other));
                texts.extend(
                    overflows.then(|| Segment::text((board, board + 1), number, None, value)),
                );
            }
        });
    }

    /// Returns the cabin with the values that overflow into segment data.
    pub(super) fn whole_cabin(&self) -> Cabin {
        let Cabin { classes, modifiers, configuration } = cabin(&self.attributes);
        let whole = |value: String, (number, _): (u32, Field)| {
            let own = self.attributes.segments().find(|it| it.element().parse() == Ok(number));
            own.filter(|_| value == OVERFLOW).map_or(value, |it| it.data.to_owned())
        };
        Cabin {
            classes: whole(classes, CABIN_FIELDS[0]),
            modifiers: whole(modifiers, CABIN_FIELDS[1]),
            configuration: whole(configuration, CABIN_FIELDS[2]),
        }
    }

    /// Applies elements, and describes the data that they overrule. Of those that share a field, the last one counts.
    pub(super) fn set_elements<'e>(
        &mut self,
        elements: impl Iterator<Item = &'e Element>,
    ) -> Vec<String> {
        let mut elements: Vec<&Element> = elements.collect();
        // An explicit operating carrier takes precedence over the aircraft owner.
        elements.sort_by_key(|element| element.number != AIRCRAFT_OWNER);
        let mut overruled = Vec::new();
        for (at, Element { number, value }) in elements.iter().enumerate() {
            let last = elements[at..].iter().rfind(|it| field_of(it.number) == field_of(*number));
            if let Some(last) = last.filter(|last| last.value != *value) {
                overruled
                    .push(format!("{}/{} overrules {number}/{value}", last.number, last.value));
            }
            let first = value.split('/').next().unwrap_or_default();
            let carrier: Option<Carrier> = first.parse().ok().filter(|_| first != NIL);
            self.attributes = self.attributes.edited(|line, _| match *number {
                1 => put(line, (111, 9), &joint_operation(value)),
                OPERATING_CARRIER if first == NIL || carrier.is_some() => {
                    operator::put(line, carrier);
                }
                WET_LEASE_CARRIER if first == NIL || carrier.is_some() => {
                    put(line, (129, 3), first);
                    put(line, (149, 1), if carrier.is_some() { "S" } else { "" });
                }
                AIRCRAFT_OWNER => put(line, (129, 3), first),
                4 => put(line, (132, 3), first),
                5 => put(line, (135, 3), first),
                6 => put(line, (138, 9), &onward_flight(value)),
                _ => {}
            });
            if field_of(*number) == AIRCRAFT_OWNER && (carrier.is_some() || first == NIL) {
                let named =
                    operator::of_attributes(&self.attributes).filter(|_| *number == AIRCRAFT_OWNER);
                self.leg.operating_carrier =
                    named.or(carrier).filter(|it| *it != self.leg.carrier());
            }
        }
        let named =
            operator::of_attributes(&self.attributes).filter(|it| *it != self.leg.carrier());
        if let Some(named) =
            named.filter(|it| !elements.is_empty() && Some(*it) != self.leg.operating_carrier)
        {
            overruled.push(format!(
                "the operating carrier overrules the segment data that names {named}"
            ));
        }
        overruled
    }
}

/// Identifies the field of the leg record that holds an element. All carriers share that of the aircraft owner.
fn field_of(number: u32) -> u32 {
    if matches!(number, OPERATING_CARRIER | WET_LEASE_CARRIER) { AIRCRAFT_OWNER } else { number }
}

/// Returns whether two segment lines set the same terminal.
pub(super) fn share_terminal(one: &SegmentLine, other: &SegmentLine) -> bool {
    let number = one.element.number;
    (number, one.board) == (other.element.number, other.board)
        && TERMINALS.iter().any(|it| it.0 == number)
}

fn joint_operation(value: &str) -> String {
    let carriers = value.split('/').filter(|it| *it != NIL).map(|it| format!("{it:3}"));
    carriers.collect::<Vec<_>>().concat()
}

/// Formats `X1101` or `X1101/1` as bytes 138 to 146 of a leg record.
fn onward_flight(value: &str) -> String {
    let (designator, layover) = value.split_once('/').unwrap_or((value, ""));
    let layover = if layover.len() == 1 && syntax::is_digits(layover) { layover } else { " " };
    let format = |flight: FlightId| {
        format!("{:3}{:4}{layover}{}", flight.carrier, flight.number.get(), flight.suffix)
    };
    syntax::designator(designator).map(format).unwrap_or_default()
}

/// Applies segment lines to the legs of one departure. Each is stored with the leg on which its segment starts.
/// Returns the lines that match no segment.
pub(super) fn set_segments<'l>(
    legs: &mut [PlannedLeg],
    lines: &'l [SegmentLine],
) -> Vec<&'l SegmentLine> {
    let mut unmatched: Vec<&SegmentLine> = lines.iter().collect();
    for board in 0..legs.len() {
        let leg = legs[board].leg;
        let off = |line: &SegmentLine| {
            let reaches =
                |it: &PlannedLeg| line.off.is_none_or(|off| off == it.leg.arrival_airport);
            let off = board + legs[board..].iter().position(reaches)?;
            let boards = line.board.is_none_or(|it| it == leg.designator.departure_airport);
            boards.then_some((off, legs[off].leg.arrival_airport))
        };
        unmatched.retain(|line| off(line).is_none());
        let own: Vec<_> =
            lines.iter().filter_map(|line| Some((off(line)?, &line.element))).collect();
        if !own.is_empty() {
            set_own_segments(&mut legs[board], board, &own);
        }
    }
    unmatched
}

/// Replaces the segment data of one leg. Each element has the index and the airport of its last leg.
fn set_own_segments(
    planned: &mut PlannedLeg,
    board: usize,
    own: &[((usize, AirportCode), &Element)],
) {
    let leg = &mut planned.leg;
    let (departure, arrival) = (leg.designator.departure_airport, leg.arrival_airport);
    let (before, mut stated) = (operator::of_attributes(&planned.attributes), None);
    planned.is_named = true;
    planned.attributes = planned.attributes.edited(|line, texts| {
        texts.retain(|text| {
            let Some(stored) = Segment::read(text) else { return false };
            let is_replaced = |((_, off), element): &((usize, AirportCode), &Element)| {
                stored.element() == format!("{:03}", element.number)
                    && stored.points(departure, arrival).1 == Some(*off)
            };
            !own.iter().any(is_replaced)
        });
        for ((off, airport), Element { number, value }) in own {
            if let Some((_, field)) = TERMINALS.iter().find(|it| it.0 == *number) {
                put(line, *field, value);
            } else if *number >= SEGMENT_ELEMENT_MIN && value != NIL {
                let other = Some(*airport).filter(|it| *it != arrival);
                for data in codeshare::record_data(*number, value) {
                    texts.push(Segment::text((board, off + 1), *number, other, &data));
                    stated = operator::of_segment(stated, &format!("{number:03}"), &data);
                }
            }
        }
    });
    let after = operator::of_attributes(&planned.attributes);
    if stated.is_some() || after != before {
        leg.operating_carrier = stated.or(after).filter(|it| *it != leg.carrier());
        if leg.operating_carrier.is_none() {
            planned.attributes = planned.attributes.edited(|line, _| line.put(149, b" "));
        }
    }
}

/// Returns the cabin of a leg. A leg without classes and configuration has [`DEFAULT_CLASSES`].
pub(super) fn cabin(attributes: &SsimAttributes) -> Cabin {
    let line = attributes.fields();
    let code = |field| get(&line, field).replace(|it: char| !it.is_ascii_alphanumeric(), "");
    let (classes, configuration) = (code(CLASSES), code(CONFIGURATION));
    let is_blank = classes.is_empty() && configuration.is_empty();
    let classes = if is_blank { DEFAULT_CLASSES.to_owned() } else { classes };
    Cabin { classes, modifiers: code(MODIFIERS), configuration }
}

/// Returns the terminals and the segment data of a leg, as far as a message can represent them.
pub(super) fn segment_lines(leg: &Leg, attributes: &SsimAttributes) -> Vec<SegmentLine> {
    let (departure, arrival) = (leg.designator.departure_airport, leg.arrival_airport);
    let line = |off, number, value| SegmentLine {
        board: Some(departure),
        off,
        element: Element { number, value },
    };
    let fields = attributes.fields();
    let terminals =
        TERMINALS.iter().map(|(number, field)| line(Some(arrival), *number, get(&fields, *field)));
    let mut lines: Vec<SegmentLine> = terminals.filter(|it| !it.element.value.is_empty()).collect();
    for segment in attributes.segments() {
        let (board, off) = segment.points(departure, arrival);
        let number = segment.element().parse().unwrap_or(0);
        let is_writable = board == Some(departure)
            && off.is_some()
            && number >= SEGMENT_ELEMENT_MIN
            && number != syntax::UTC_OFFSET_ELEMENT
            && segment.data.is_ascii();
        // A planner may have changed the operating carrier since the data was filed.
        let named = operator::of_segment(None, segment.element(), segment.data);
        if is_writable && named.is_none_or(|it| Some(it) == leg.operating_carrier) {
            lines.push(line(off, number, codeshare::message_data(number, segment.data)));
        }
    }
    lines
}
