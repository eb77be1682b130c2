//! The result of `plan_season`, and the text of its notice.

use rotabase_queries::types::wording::counted_plain;
use serde::Serialize;

use super::text::{POSITION_HINT, link_line, position_line, skipped_line, unknown_type_line};
use super::{AssumedPosition, Links, Listed};

/// The result of `plan_season`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SeasonOutcome {
    /// The number of legs that got an airplane.
    pub assigned: u64,
    /// The number of selected legs that got none.
    pub left: u64,
    /// The number of new rotations.
    pub rotations: u64,
    /// The left legs for each reason that occurs.
    pub left_by_reason: Vec<LeftLegs>,
    /// The names of the rotations without an airplane that lost legs.
    pub dissolved_rotations: Listed<String>,
    /// The stops of through flights and the onward flights that were not kept.
    pub broken_links: Links,
    /// The airplanes without a known position that got legs.
    pub assumed_positions: Listed<AssumedPosition>,
    /// The descriptions of the periods after the last selected arrival that became violations.
    pub missed_periods: Listed<String>,
    /// The descriptions of the periods that keep an airplane on the ground, because no flights lead to their airport.
    pub unreachable_periods: Listed<String>,
    /// The airplanes without legs in the planned time.
    pub idle_airplanes: Listed<String>,
    /// The airplanes that stay unchanged because their rotations overlap or are shared.
    pub skipped_airplanes: Listed<String>,
    /// The unregistered airports at which turns were planned without any minimum ground time.
    pub unregistered_airports: Listed<String>,
    /// The aircraft types of the request and of the selected legs that no airplane has.
    pub unknown_types: Vec<String>,
    /// The airplanes of the selected types, unless no leg was selected.
    pub airplanes: Vec<PlannedAirplane>,
}

/// The legs that got no airplane for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LeftLegs {
    /// The reason, such as `all airplanes busy`.
    pub reason: String,
    /// The legs by designator and day of origin, such as `LH400 FRA 2026-03-29`.
    pub legs: Listed<String>,
}

/// An airplane with all its legs between the first selected departure and the last selected arrival.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PlannedAirplane {
    /// The airplane.
    pub registration: String,
    /// Its aircraft type, if it has one.
    pub aircraft_type: Option<String>,
    /// The number of legs.
    pub legs: u64,
    /// Their total block time, rounded up to minutes.
    pub block_minutes: u64,
}

impl SeasonOutcome {
    pub(super) fn message(&self) -> String {
        format!("{} assigned, {} left", counted_plain(self.assigned, "leg", "legs"), self.left)
    }

    /// Returns the lines of DETAIL, with the causes before their effects.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> =
            self.unknown_types.iter().map(|it| unknown_type_line(it)).collect();
        lines.extend(self.unreachable_periods.lines(|it| format!("out of reach: airplane {it}")));
        lines.extend(self.missed_periods.lines(|it| format!("new violation: airplane {it}")));
        lines.extend(self.skipped_airplanes.lines(|it| skipped_line(it)));
        lines.extend(in_one_line("no minimum ground time", &self.unregistered_airports));

        for LeftLegs { reason, legs } in &self.left_by_reason {
            lines.push(format!("{reason}: {}", counted_plain(legs.count, "leg", "legs")));
            lines.extend(indented(legs.lines(|leg| format!("{leg}: {reason}"))));
        }
        if self.broken_links.count > 0 {
            let Links { count, series } = &self.broken_links;
            lines.push(format!("broken links: {count} in {} series", series.count));
            lines.extend(indented(series.lines(link_line)));
        }

        lines.extend(self.assumed_positions.lines(position_line));
        lines.extend(in_one_line(
            "airplanes without legs in the planned time",
            &self.idle_airplanes,
        ));
        lines.extend(in_one_line("shortened or dissolved rotations", &self.dissolved_rotations));
        lines
    }

    pub(super) fn hint(&self) -> Option<String> {
        let hints = [
            (self.left > 0).then_some(
                "The view open_legs has the left legs, \
                 and fleet_requirements counts the airplanes that the schedule needs.",
            ),
            (self.unreachable_periods.count > 0).then_some(
                "A period that is out of reach grounds its airplane: \
                 add ferry flights as legs, or clear the period's airport.",
            ),
            (self.unregistered_airports.count > 0).then_some(
                "Register the airports of unregistered_airports with their minimum ground times \
                 before you plan.",
            ),
            (self.assumed_positions.count > 0).then_some(POSITION_HINT),
        ];
        let hints: Vec<&str> = hints.into_iter().flatten().collect();
        (!hints.is_empty()).then(|| hints.join(" "))
    }
}

fn indented(lines: Vec<String>) -> impl Iterator<Item = String> {
    lines.into_iter().map(|line| format!("  {line}"))
}

fn in_one_line(heading: &str, names: &Listed<String>) -> Option<String> {
    (names.count > 0).then(|| format!("{heading}: {}", names.lines(String::clone).join(", ")))
}
