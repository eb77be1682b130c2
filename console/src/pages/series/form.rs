//! The form for a series: its fields, their validation and their markup.

use std::collections::BTreeMap;

use maud::{Markup, html};
use rotabase_queries::error::{SqlError, SqlState};

use super::row::{End, Series};
use crate::pages::time;

/// The maximum number of days in a period. It keeps a mistyped year from creating legs for centuries.
const PERIOD_DAYS_MAX: i64 = 1100;

/// The day offsets that the form offers.
const DAY_OFFSETS: std::ops::RangeInclusive<i64> = -1..=3;

/// The field names and labels of the departure and the arrival: airport, time and day offset.
const ENDS: [[(&str, &str); 3]; 2] = [
    [("origin", "From"), ("std", "STD (local)"), ("std_day", "Departure day")],
    [("destination", "To"), ("sta", "STA (local)"), ("sta_day", "Arrival day")],
];

/// An operation on a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    New,
    Copy,
    Edit,
    Cancel,
}

impl Operation {
    /// Returns whether the operation inserts legs. The others apply to some days of an existing series.
    pub(super) fn inserts(self) -> bool {
        matches!(self, Self::New | Self::Copy)
    }
}

/// The values of the form's fields, by name.
#[derive(Debug, Default)]
pub(super) struct Fields(pub(super) BTreeMap<String, String>);

fn invalid(message: impl Into<String>, hint: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).with_hint(hint)
}

/// Splits a flight such as `RB145A` or `X1 20` into carrier, number and suffix.
pub(super) fn parse_flight(text: &str) -> Option<[String; 3]> {
    let text = text.trim().to_uppercase();
    // The third character of a carrier is a letter, so a digit there starts the number.
    let length = if text.as_bytes().get(2)?.is_ascii_alphabetic() { 3 } else { 2 };
    let (carrier, rest) = text.split_once(' ').or_else(|| text.split_at_checked(length))?;
    let rest = rest.trim();
    let (digits, suffix) =
        rest.split_at(rest.find(|it: char| !it.is_ascii_digit()).unwrap_or(rest.len()));
    let number: u16 = digits.parse().ok()?;
    (suffix.len() <= 1).then(|| [carrier.to_owned(), number.to_string(), suffix.to_owned()])
}

/// Formats a flight so that [`parse_flight`] reads it back. A space follows a carrier of three characters.
pub(super) fn flight_text([carrier, number, suffix]: &[String; 3]) -> String {
    format!("{carrier}{}{number}{suffix}", if carrier.len() > 2 { " " } else { "" })
}

/// Parses an ISO date into a day number.
pub(super) fn parse_day(label: &str, text: &str) -> Result<i64, SqlError> {
    let day = time::day_number(text).filter(|_| text.len() == 10);
    day.ok_or_else(|| {
        invalid(
            format!("{label} is not a valid date: \"{text}\""),
            "Enter a date such as 2026-11-02.",
        )
    })
}

impl Fields {
    /// Returns the initial values: those of `series`, or the defaults for a new flight.
    pub(super) fn initial(series: Option<&Series>) -> Self {
        let mut fields = Self::default();
        let mut set = |name: &str, value: &str| fields.0.insert(name.to_owned(), value.to_owned());
        for day in series.map_or("1234567", |it| &it.days).chars().filter(char::is_ascii_digit) {
            set(&format!("day{day}"), "on");
        }
        set("service", series.map_or("J", |it| &it.service_type));
        set("sequence", series.map_or("1", |it| &it.leg_sequence));
        if let Some(series) = series {
            set("flight", &flight_text(&series.flight));
            set("from", &series.period[0]);
            set("to", &series.period[1]);
            set("rate", &series.rate);
            set("type", &series.aircraft_type);
            for ([airport, time, day], end) in
                ENDS.into_iter().zip([&series.departure, &series.arrival])
            {
                set(airport.0, &end.airport);
                set(time.0, &end.time);
                set(day.0, &end.day_offset.to_string());
            }
        }
        fields
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |value| value.trim())
    }

    fn has_day(&self, day: u8) -> bool {
        self.0.contains_key(&format!("day{day}"))
    }

    /// Validates the fields and returns the series that they describe. The database validates the codes.
    pub(super) fn parse(
        &self,
        operation: Operation,
        source: Option<&Series>,
    ) -> Result<Series, SqlError> {
        let mut series = source.cloned().unwrap_or_default();
        let (from, to) = (self.get("from"), self.get("to"));
        let length = parse_day("Period to", to)? - parse_day("Period from", from)?;
        if length < 0 {
            return Err(invalid(
                "the period ends before it starts",
                "Check Period from and Period to.",
            ));
        }
        if operation.inserts() && length >= PERIOD_DAYS_MAX {
            return Err(invalid(
                format!("the period is longer than {PERIOD_DAYS_MAX} days"),
                "Check the years.",
            ));
        }
        let days: String =
            (1..=7).filter(|day| self.has_day(*day)).map(|day| char::from(b'0' + day)).collect();
        if days.is_empty() {
            return Err(invalid("no day of operation is selected", "Select at least one weekday."));
        }
        let is_within = from >= series.period[0].as_str()
            && to <= series.period[1].as_str()
            && days.chars().all(|day| series.days.contains(day));
        if operation == Operation::Edit && !is_within {
            return Err(invalid(
                "the selected days lie outside the series",
                "To add days to a series, copy it.",
            ));
        }
        (series.period, series.days) = ([from, to].map(str::to_owned), days);
        if operation == Operation::Cancel {
            return Ok(series);
        }
        let flight = self.get("flight");
        series.flight = parse_flight(flight).ok_or_else(|| {
            invalid(
                format!("\"{flight}\" is not a valid flight"),
                "Enter a carrier and a number, such as RB145.",
            )
        })?;
        [series.departure, series.arrival] = [self.end(ENDS[0])?, self.end(ENDS[1])?];
        series.aircraft_type = self.get("type").to_uppercase();
        series.service_type = self.get("service").to_uppercase();
        self.get("sequence").clone_into(&mut series.leg_sequence);
        if self.get("rate") == "2" { "2" } else { "1" }.clone_into(&mut series.rate);
        Ok(series)
    }

    fn end(&self, [airport, time, day]: [(&str, &str); 3]) -> Result<End, SqlError> {
        let minutes = time::clock_minutes(self.get(time.0)).ok_or_else(|| {
            let message = format!("{} is not a valid time: \"{}\"", time.1, self.get(time.0));
            invalid(message, "Enter a time such as 07:05.")
        })?;
        let day_offset =
            if self.get(day.0).is_empty() { Ok(0) } else { self.get(day.0).parse::<i8>() };
        let day_offset = day_offset.map_err(|_| {
            invalid(format!("{} is not valid", day.1), "Select a day from the list.")
        })?;
        Ok(End {
            airport: self.get(airport.0).to_uppercase(),
            time: format!("{:02}:{:02}", minutes / 60, minutes % 60),
            day_offset: day_offset.into(),
            utc_offset: 0,
        })
    }

    fn input(&self, (name, label): (&str, &str), size: u8, example: &str) -> Markup {
        html! {
            label {
                span { (label) }
                input name=(name) value=(self.get(name)) size=(size) placeholder=(example) required[name != "type"]
                    spellcheck="false" autocomplete="off";
            }
        }
    }

    fn day_offset(&self, (name, label): (&str, &str)) -> Markup {
        let current: i64 = self.get(name).parse().unwrap_or(0);
        let unusual = Some(current).filter(|it| !DAY_OFFSETS.contains(it));
        html! {
            label {
                span { (label) }
                select name=(name) {
                    @for offset in DAY_OFFSETS.chain(unusual) {
                        option value=(offset) selected[offset == current] {
                            @if offset == 0 { "Day of origin" } @else { (format!("{offset:+}")) }
                        }
                    }
                }
            }
        }
    }

    /// Renders the fields of an operation.
    pub(super) fn render(&self, operation: Operation, source: Option<&Series>) -> Markup {
        let existing = source.filter(|_| !operation.inserts());
        html! {
            h2 { @if operation.inserts() { "Period" } @else { "Apply to these days" } }
            div.fields {
                @for (name, label) in [("from", "Period from"), ("to", "Period to")] {
                    label {
                        span { (label) }
                        input type="date" name=(name) value=(self.get(name)) required
                            min=[existing.map(|it| &it.period[0])] max=[existing.map(|it| &it.period[1])];
                    }
                }
                fieldset {
                    legend { "Days of operation" }
                    div.checks {
                        @for (day, name) in (1..=7).zip(time::WEEKDAYS) {
                            @let is_absent = existing.is_some_and(|it| !it.days.contains(char::from(b'0' + day)));
                            label { input type="checkbox" name={ "day" (day) } checked[self.has_day(day)] disabled[is_absent]; " " (name) }
                        }
                    }
                }
                @if operation.inserts() {
                    label {
                        span { "Frequency" }
                        select name="rate" {
                            option value="1" { "Every week" }
                            option value="2" selected[self.get("rate") == "2"] { "Every 2 weeks" }
                        }
                    }
                }
            }
            @if operation != Operation::Cancel {
                h2 { "Flight" }
                div.fields {
                    (self.input(("flight", "Flight"), 9, "RB145"))
                    (self.input(("sequence", "Leg"), 2, "1"))
                    @for ([airport, time, day], [code, clock]) in ENDS.into_iter().zip([["FRA", "07:05"], ["LHR", "07:45"]]) {
                        (self.input(airport, 4, code)) (self.input(time, 6, clock)) (self.day_offset(day))
                    }
                    (self.input(("type", "Aircraft type"), 5, "320"))
                    (self.input(("service", "Service type"), 3, "J"))
                }
            }
        }
    }
}
