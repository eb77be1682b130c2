//! Builds SSIM files for tests, filling each 200-byte record from a few fields.

use std::fmt::Write as _;

const MONTHS: [&str; 12] =
    ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];

/// Formats a date as in SSIM: `01NOV26`.
pub fn date((year, month, day): (u32, usize, u32)) -> String {
    format!("{day:02}{}{:02}", MONTHS[month - 1], year % 100)
}

/// A flight leg record, in local time at UTC+1.
#[derive(Clone, Debug)]
pub struct Record<'a> {
    /// The flight number.
    pub flight: u32,
    /// The itinerary variation.
    pub variation: u32,
    /// The leg sequence number.
    pub sequence: u32,
    /// The first and the last date, as [`date`] writes them, and the days of the week.
    pub period: (&'a str, &'a str, &'a str),
    /// The departure and arrival airports.
    pub airports: (&'a str, &'a str),
    /// The departure and arrival times, in minutes after midnight.
    pub minutes: (u32, u32),
    /// The aircraft type.
    pub aircraft_type: &'a str,
}

impl<'a> Record<'a> {
    /// Returns a daily flight from FRA to MUC with an A320, between two dates.
    pub fn daily(flight: u32, (from, to): (&'a str, &'a str), minutes: (u32, u32)) -> Self {
        let (period, airports) = ((from, to, "1234567"), ("FRA", "MUC"));
        Self { flight, variation: 1, sequence: 1, period, airports, minutes, aircraft_type: "320" }
    }
}

/// Builds a file for one carrier with the validity period `from` to `to`.
#[must_use]
pub fn file(carrier: &str, from: &str, to: &str, records: &[Record<'_>]) -> String {
    let mut file = File::default();
    file.record("1AIRLINE STANDARD SCHEDULE DATA SET", &[(41, "1"), (192, "001")]);
    let fields = [(15, from), (22, to), (29, "01OCT26"), (72, "P"), (191, "1200")];
    file.record(&format!("2L{carrier}"), &fields);
    for it in records {
        let (departure, arrival) = (clock(it.minutes.0), clock(it.minutes.1));
        let start = format!("3 {carrier:3}{:4}{:02}{:02}J", it.flight, it.variation, it.sequence);
        let fields = [
            (15, it.period.0),
            (22, it.period.1),
            (29, it.period.2),
            (37, it.airports.0),
            (40, &departure),
            (44, &departure),
            (48, "+0100"),
            (55, it.airports.1),
            (58, &arrival),
            (62, &arrival),
            (66, "+0100"),
            (73, it.aircraft_type),
            (76, "Y"),
        ];
        file.record(&start, &fields);
    }
    let before = format!("{:06}", file.serial);
    file.record(&format!("5 {carrier}"), &[(188, &before), (194, "E")]);
    file.text
}

fn clock(minutes: u32) -> String {
    format!("{:02}{:02}", minutes / 60, minutes % 60)
}

#[derive(Default)]
struct File {
    text: String,
    serial: u32,
}

impl File {
    /// Appends a record that begins with `start`. Field offsets are 1-based byte positions.
    fn record(&mut self, start: &str, fields: &[(usize, &str)]) {
        self.serial += 1;
        let mut line = format!("{start:194}");
        for (at, value) in fields {
            line.replace_range(at - 1..at - 1 + value.len(), value);
        }
        writeln!(self.text, "{line}{:06}", self.serial).expect("a String takes all");
    }
}
