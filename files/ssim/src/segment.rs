//! Checks and encodes segment data records (type 4), which add data to the preceding leg or to a segment that starts
//! with it.
//!
//! A leg's attributes store each record as text: bytes 29 to 33 (point indicators and data element identifier), the
//! stations in bytes 34 to 39, and the data without trailing blanks. The leg's own stations are replaced by
//! one-character markers, so that they follow a change of the leg. Blank spare bytes and the fields that repeat the leg
//! record are omitted.

use rotabase_engine::schedule::AirportCode;

use super::chain::Shape;
use super::error::Fault;
use super::findings::Findings;
use super::leg_record::LastLeg;
use super::record::{Line, Record, is_control};
use super::value;

/// The marker for the leg's departure station. [`ARRIVAL`] marks its arrival station.
const DEPARTURE: &str = "\u{1}";
const ARRIVAL: &str = "\u{2}";
/// The marker that precedes non-blank spare bytes.
const SPARE: &str = "\u{3}";

/// The byte range of the data field.
pub(super) const DATA: (usize, usize) = (40, 194);

/// A parsed view of the stored text of a segment data record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment<'a> {
    /// Bytes 15 to 27.
    spare: Option<&'a str>,
    /// Bytes 29 to 33.
    indicators_and_element: &'a str,
    board: &'a str,
    off: &'a str,
    pub(super) data: &'a str,
}

impl<'a> Segment<'a> {
    /// Parses a stored text. Returns `None` if it is invalid.
    pub(super) fn read(text: &'a str) -> Option<Self> {
        let (spare, text) = match text.strip_prefix(SPARE) {
            Some(text) => text.split_at_checked(13).map(|(spare, text)| (Some(spare), text))?,
            None => (None, text),
        };
        let (indicators_and_element, text) = text.split_at_checked(5)?;
        let station = |text: &'a str| {
            let own = text.starts_with(DEPARTURE) || text.starts_with(ARRIVAL);
            text.split_at_checked(if own { 1 } else { 3 })
        };
        let (board, text) = station(text)?;
        let (off, data) = station(text)?;
        let is_marker = |text: &str| text == DEPARTURE || text == ARRIVAL;
        let plain = |text: &str| text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        let coded = plain(indicators_and_element)
            && spare.is_none_or(plain)
            && [board, off].into_iter().all(|it| is_marker(it) || plain(it));
        let fits = data.chars().count() <= DATA.1 - DATA.0 + 1 && !data.contains(is_control);
        (coded && fits).then_some(Self { spare, indicators_and_element, board, off, data })
    }

    /// Returns the data element identifier.
    pub(super) fn element(&self) -> &'a str {
        &self.indicators_and_element[2..]
    }

    /// Returns the board point and the off point, if they are valid, for a leg from `departure` to `arrival`.
    pub(super) fn points(
        &self,
        departure: AirportCode,
        arrival: AirportCode,
    ) -> (Option<AirportCode>, Option<AirportCode>) {
        let point = |station: &str| match station {
            DEPARTURE => Some(departure),
            ARRIVAL => Some(arrival),
            other => other.parse().ok(),
        };
        (point(self.board), point(self.off))
    }

    /// Builds the stored text of a segment that starts with its leg. `stations` are the indexes of its board point and
    /// off point in the flight. `off` is `None` for the leg's own arrival station.
    pub(super) fn text(
        stations: (usize, usize),
        element: u32,
        off: Option<AirportCode>,
        data: &str,
    ) -> String {
        let off = off.as_ref().map_or(ARRIVAL, AirportCode::as_str);
        format!(
            "{}{}{element:03}{DEPARTURE}{off}{data}",
            indicator(stations.0),
            indicator(stations.1)
        )
    }

    /// Returns the point indicators for a segment of the leg at index `at` of an edited route, or `None` if the route
    /// no longer reaches the off point. A segment with invalid points keeps its indicators.
    pub(super) fn indicators_on(&self, legs: &[Shape], at: usize) -> Option<String> {
        let (board, off) = self.points(legs[at].departure_airport, legs[at].arrival_airport);
        if board != Some(legs[at].departure_airport) || off.is_none() {
            return Some(self.indicators_and_element[..2].to_owned());
        }

        // If the route reaches the off point twice, the filed number of legs decides.
        let filed = self.indicators_and_element.as_bytes();
        let filed_end = at + usize::from(filed[1].saturating_sub(filed[0]));
        let end = (at..legs.len())
            .filter(|last| Some(legs[*last].arrival_airport) == off)
            .map(|last| last + 1)
            .min_by_key(|end| filed_end.abs_diff(*end))?;
        Some(format!("{}{}", indicator(at), indicator(end)))
    }

    /// Writes all fields except the key and the data into a record.
    pub(super) fn put(&self, line: &mut Line, departure: AirportCode, arrival: AirportCode) {
        line.put(15, self.spare.unwrap_or_default().as_bytes());
        line.put(29, self.indicators_and_element.as_bytes());
        for (first, station) in [(34, self.board), (37, self.off)] {
            line.put(
                first,
                match station {
                    DEPARTURE => departure.as_str().as_bytes(),
                    ARRIVAL => arrival.as_str().as_bytes(),
                    other => other.as_bytes(),
                },
            );
        }
    }
}

/// Returns the point indicator of the station at index `at` of a flight.
fn indicator(at: usize) -> char {
    ('A'..='Z').nth(at).unwrap_or('Z')
}

/// Validates a segment data record, and checks that it refers to the preceding leg record.
pub(super) fn check(
    record: Record<'_>,
    last_leg: Option<LastLeg>,
    findings: &mut Findings,
) -> Result<(), Fault> {
    const KEPT: &str = "segment data with invalid fields is kept unchanged";
    if let Some(LastLeg::Known(leg)) = last_leg
        && leg != key(record)
    {
        let text = "segment data: the flight leg does not match the previous record";
        let fault = record.fault(2, 14, "E400", text);
        if names_other_leg(&key(record), &leg) {
            return Err(fault);
        }
        findings.allow(fault, "segment data repeats the fields of its leg inexactly")?;
    }
    let mut allow =
        |first, last, code, text: &str| findings.allow(record.fault(first, last, code, text), KEPT);
    let (board, off) = (record.byte(29), record.byte(30));
    if !board.is_ascii_uppercase() {
        allow(29, 29, "E401", "board point indicator: not a letter")?;
    } else if !off.is_ascii_uppercase() {
        allow(30, 30, "E401", "off point indicator: not a letter")?;
    } else if off <= board {
        allow(29, 30, "E401", "off point indicator: not after the board point")?;
    }
    if value::digits(record.bytes(31, 33)).is_none() {
        allow(31, 33, "E402", "data element identifier: not three digits")?;
    }
    let points = [(34, "board point: not three letters"), (37, "off point: not three letters")];
    for (first, text) in points {
        if !record.bytes(first, first + 2).iter().all(u8::is_ascii_uppercase) {
            allow(first, first + 2, "E403", text)?;
        }
    }
    Ok(())
}

/// Compares the [`key`] of segment data with that of its leg, apart from blank fields, padding and the service type.
fn names_other_leg(own: &[u8; 14], leg: &[u8; 14]) -> bool {
    let differs = |field: std::ops::Range<usize>| {
        let [own, leg] = [own, leg].map(|key| key[field.clone()].trim_ascii());
        let numbers = value::digits(own).zip(value::digits(leg));
        !own.is_empty() && numbers.map_or(own != leg, |(own, leg)| own != leg)
    };
    own[0] != leg[0] || [1..4, 4..8, 8..10, 10..12, 13..14].into_iter().any(differs)
}

/// Returns bytes 2 to 14 and byte 28, which repeat bytes 2 to 14 and byte 128 of the leg record.
fn key(record: Record<'_>) -> [u8; 14] {
    let mut key = [record.byte(28); 14];
    key[..13].copy_from_slice(record.bytes(2, 14));
    key
}

/// Encodes a segment data record for storage. `departure` and `arrival` are the stations of its leg.
pub(super) fn text(record: Record<'_>, departure: AirportCode, arrival: AirportCode) -> String {
    let mut text = String::with_capacity(32);
    let plain = |first, last| record.bytes(first, last).iter().map(|byte| char::from(*byte));
    if !record.is_blank(15, 27) {
        text.push_str(SPARE);
        text.extend(plain(15, 27));
    }
    text.extend(plain(29, 33));
    for (first, own, marker) in [(34, departure, DEPARTURE), (37, arrival, ARRIVAL)] {
        if record.bytes(first, first + 2) == own.stored() {
            text.push_str(marker);
        } else {
            text.extend(plain(first, first + 2));
        }
    }
    text.push_str(record.free_text(DATA.0, DATA.1).trim_end_matches(' '));
    text
}
