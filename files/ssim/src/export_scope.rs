//! The remark by which an export states that it is not the complete schedule for its period.
//!
//! A period cannot describe every selection: the flights of one day of origin have up to three UTC dates, and a range of
//! departure times can divide a flight. The remark is free text in the carrier record's general information.
//!
//! Without the remark, a shorter period would make the file invalid, and a complete one would need legs that the user
//! did not select.

use super::record::{Line, Record};
use super::value;

/// The creator reference of an export, in bytes 73 to 107.
const CREATOR: &[u8] = b"ROTABASE";

/// The texts at byte 109. The first two are followed by two dates.
const COMPLETE_DAYS: &[u8] = b"COMPLETE DAYS OF ORIGIN";
const FLIGHT_DAYS: &[u8] = b"INCOMPLETE FLIGHT LIST";
const INCOMPLETE: &[u8] = b"INCOMPLETE";
const SELECTED_FLIGHTS: &[u8] = b"INCOMPLETE SELECTED FLIGHTS";

/// The text at byte 149 of an export by release 0.1.
const OMITS_UNWRITABLE: &[u8] = b"OMITS NON-SSIM LEGS";

/// The text at byte 149 of an export without positioning flights.
const OMITS_FERRIES: &[u8] = b"OMITS FERRY FLIGHTS";

/// The part of its period for which a carrier block that Rotabase has written is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExportScope {
    /// The first and the last day of origin of which the file has all legs. `None` if there is no such day.
    pub complete_days: Option<(i32, i32)>,
    /// Whether the carrier has further legs, which SSIM cannot represent.
    pub omits_unwritable: bool,
    /// Whether the carrier has further legs with the service type `P`.
    pub omits_ferries: bool,
    /// Whether the file has only selected flights, each with all its legs. `complete_days` is then `None`.
    pub selects_flights: bool,
    /// The first and the last day of origin for which the file is the complete schedule of its selected flights.
    pub flight_days: Option<(i32, i32)>,
}

impl ExportScope {
    /// The `complete_days` of a block that only its period limits.
    pub const ALL_DAYS: Option<(i32, i32)> = Some((i32::MIN, i32::MAX));

    /// Reads a carrier record. Returns `None` if another program has written it.
    pub(super) fn read(record: Record<'_>) -> Option<Self> {
        if record.bytes(73, 107).trim_ascii_end() != CREATOR {
            return None;
        }

        let remark = record.bytes(109, 168);
        let days = value::date(record.array(133)).zip(value::date(record.array(141)));
        let complete_days = if remark.starts_with(COMPLETE_DAYS) {
            days
        } else if remark.starts_with(INCOMPLETE) {
            None
        } else {
            Self::ALL_DAYS
        };
        let omits_unwritable = record.bytes(149, 168).starts_with(OMITS_UNWRITABLE);
        let omits_ferries = record.bytes(149, 168).starts_with(OMITS_FERRIES);
        let flight_days = days.filter(|_| remark.starts_with(FLIGHT_DAYS));
        let selects_flights = flight_days.is_some() || remark.starts_with(SELECTED_FLIGHTS);
        Some(Self { complete_days, omits_unwritable, omits_ferries, selects_flights, flight_days })
    }

    /// Writes the creator reference and the remark into a carrier record.
    pub(super) fn put(self, line: &mut Line) {
        line.put(73, CREATOR);
        if self.omits_ferries {
            line.put(149, OMITS_FERRIES);
        }
        match (self.complete_days, self.flight_days) {
            (Self::ALL_DAYS, _) => {}
            (Some(days), _) => put_days(line, COMPLETE_DAYS, days),
            (None, Some(days)) => put_days(line, FLIGHT_DAYS, days),
            (None, None) if self.selects_flights => line.put(109, SELECTED_FLIGHTS),
            (None, None) => line.put(109, INCOMPLETE),
        }
    }
}

fn put_days(line: &mut Line, remark: &[u8], (first, last): (i32, i32)) {
    let text = |day| value::date_text(day).expect("an exported leg has a writable day");
    line.put(109, remark);
    line.put(133, &text(first));
    line.put(141, &text(last));
}
