//! Names the flights with stored legs that a replacing file omits.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Carrier, FlightId, Leg, LegId};
use rotabase_values::error::{SqlError, error};
use rotabase_values::wording::{counted, date, first_lines};

use crate::coverage::FlightDate;

/// The maximum number of flights in a list.
const FLIGHTS_LISTED_MAX: usize = 50;

/// The maximum number of legs per flight whose ids a list keeps.
const LEGS_NAMED_MAX: usize = 20;

/// The number of some legs of one flight, and their first and last day of origin.
#[derive(Clone, Debug, Default)]
pub struct Span {
    /// The number of legs.
    pub legs: u64,
    /// The first day, counted from 2000.
    pub first: i32,
    /// The last day.
    pub last: i32,
    /// The day and the id of the earliest legs.
    pub earliest: BTreeSet<(i32, LegId)>,
    /// Whether a leg departs on another UTC date, which a file may show instead.
    has_other_date: bool,
}

/// Legs that a message summarises by flight.
#[derive(Clone, Debug, Default)]
pub struct FlightList(BTreeMap<FlightId, Span>);

impl FlightList {
    /// Counts a leg.
    pub fn add(&mut self, leg: &Leg) {
        let day = leg.designator.day_of_origin.0;
        let empty = Span { first: day, last: day, ..Span::default() };
        let span = self.0.entry(leg.designator.flight).or_insert(empty);

        (span.legs, span.first, span.last) =
            (span.legs + 1, span.first.min(day), span.last.max(day));
        span.has_other_date |= FlightDate::of(leg).utc != day;
        span.earliest.insert((day, leg.id));
        if span.earliest.len() > LEGS_NAMED_MAX {
            span.earliest.pop_last();
        }
    }

    /// Returns the number of legs.
    pub fn legs(&self) -> u64 {
        self.0.values().map(|it| it.legs).sum()
    }

    /// Returns the flights in ascending order.
    pub fn flights(&self) -> impl ExactSizeIterator<Item = (&FlightId, &Span)> {
        self.0.iter()
    }

    /// Returns the flights of one carrier.
    #[must_use]
    pub fn of_carrier(&self, carrier: Carrier) -> Self {
        let own = self.0.iter().filter(|(flight, _)| flight.carrier == carrier);
        Self(own.map(|(flight, span)| (*flight, span.clone())).collect())
    }

    /// Returns a line for each of the first flights.
    pub fn lines(&self) -> Vec<String> {
        let line = |(flight, span): (&FlightId, &Span)| {
            let days = if span.first == span.last {
                format!("on {}", date(span.first))
            } else {
                format!("from {} to {}", date(span.first), date(span.last))
            };
            let legs = counted(span.legs, "leg", "legs");
            let label = if span.has_other_date { " (by local day of origin)" } else { "" };
            format!("{}: {legs} {days}{label}", AggregateId::Flight(*flight))
        };
        self.0.iter().take(FLIGHTS_LISTED_MAX).map(line).collect()
    }

    /// Returns these lines as one text, with the number of the other flights.
    pub fn detail(&self) -> String {
        first_lines(self.lines(), self.0.len())
    }

    /// Returns a message with the list as its detail, unless that is empty. `create` gets a text such as "2 legs".
    pub fn message(&self, create: impl FnOnce(String) -> SqlError) -> Option<SqlError> {
        let legs = counted(self.legs(), "leg", "legs");
        (!self.0.is_empty()).then(|| create(legs).with_detail(self.detail()))
    }
}

/// The stored legs that a file lacks.
#[derive(Debug, Default)]
pub struct Omissions {
    /// The legs that the file cancels, except for those in conflicts.
    pub cancelled: FlightList,
    /// The legs that stay, because they are not filed. Automatic ferry flights are not among them.
    pub unfiled: FlightList,
    /// The filed legs that a part omits on its dates, before any answer cancels them.
    pub omitted: FlightList,
}

impl Omissions {
    /// Returns the notice that names the flights with cancelled legs. It reveals stored legs.
    pub fn cancelled_notice(&self) -> Option<SqlError> {
        self.cancelled.message(|legs| {
            error!(SUCCESSFUL_COMPLETION, "the import cancels {legs} that the file omits")
                .with_hint("Check that these flights no longer operate on the omitted days.")
        })
    }

    /// Returns the notice that names the flights with unfiled legs. It reveals stored legs.
    pub fn unfiled_notice(&self) -> Option<SqlError> {
        self.unfiled.message(|legs| {
            error!(SUCCESSFUL_COMPLETION, "the import keeps {legs} that the file omits").with_hint(
                "These legs are not in filed_legs, so they count as entered by a planner, and \
                 omitting them does not cancel them. Delete those that do not operate.",
            )
        })
    }
}
