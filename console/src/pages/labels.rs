//! Describes violations in a planner's terms, for the Violations page and for previews.

use maud::{Markup, html};

use super::time;

/// The kinds of violations: the SQL name, the symbol on the board and the display name.
pub(super) const KINDS: [(&str, &str, &str); 5] = [
    ("ground_time", "▲", "Ground time"),
    ("continuity", "≠", "Station mismatch"),
    ("designator", "=", "Duplicate flight"),
    ("airplane", "‖", "Overlap"),
    ("maintenance", "×", "Maintenance"),
];

/// A subquery with one row per row of `schedule_violations`, with ground times in minutes. An overlap begins with the
/// later rotation, so its two legs are swapped: `leg_id` always dates and locates a violation.
macro_rules! located {
    () => {
        "(SELECT kind, leg_id, other_leg_id, rotation_id, registration, NULL::int8 AS ground, NULL::int8 AS minimum
            FROM schedule_violations WHERE kind IN ('continuity', 'designator', 'maintenance')
        UNION ALL SELECT kind, coalesce(other_leg_id, leg_id), CASE WHEN other_leg_id IS NOT NULL THEN leg_id END,
                rotation_id, registration, NULL::int8, NULL::int8
            FROM schedule_violations WHERE kind = 'airplane'
        UNION ALL SELECT 'ground_time', leg_id, next_leg_id, rotation_id, registration,
                extract(epoch FROM ground_time)::int8 / 60, extract(epoch FROM required)::int8 / 60
            FROM ground_time_violations) v"
    };
}

/// A query for all violations, extended by their legs.
pub(super) const VIOLATIONS: &str = concat!(
    "SELECT v.*, l.day_of_origin AS day, l.departure_time, o.day_of_origin AS next_day,
        l.carrier || l.flight_number || l.suffix AS flight, l.departure_airport AS origin, l.arrival_airport AS destination,
        o.carrier || o.flight_number || o.suffix AS next_flight, o.departure_airport AS next_origin,
        o.arrival_airport AS next_destination
    FROM ",
    located!(),
    " JOIN legs l ON l.id = v.leg_id LEFT JOIN legs o ON o.id = v.other_leg_id"
);

/// A query for the columns that identify the rows of [`VIOLATIONS`]. It reads no legs.
pub(super) const VIOLATION_KEYS: &str =
    concat!("SELECT kind, leg_id, other_leg_id FROM ", located!());

/// The columns of [`VIOLATIONS`] that [`Pattern::new`] reads.
pub(super) const PATTERN: &str = "kind, flight, origin, destination, next_flight, next_origin, next_destination, ground, minimum";

/// The values that all violations of a series share. Only their days and aircraft differ.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    pub(super) kind: String,
    /// The flight, departure airport and arrival airport of the leg.
    leg: [String; 3],
    /// The same for the other leg. Empty for a duplicate, and if the violation has only one leg.
    other: [String; 3],
    /// The actual and the minimum ground time in minutes.
    ground: [String; 2],
}

impl Pattern {
    pub(super) fn new(columns: [String; 9]) -> Self {
        let [kind, flight, from, to, next, next_from, next_to, ground, minimum] = columns;
        // The other leg of a duplicate depends on generated ids, which differ between a preview and its confirmation.
        let other =
            if kind == "designator" { Default::default() } else { [next, next_from, next_to] };
        Self { kind, leg: [flight, from, to], other, ground: [ground, minimum] }
    }

    /// Renders the rule that is broken, as in `Ground time at DEL 1:45, minimum 2:00`.
    pub(super) fn description(&self) -> Markup {
        let ([flight, from, to], [other, other_from, _]) = (&self.leg, &self.other);
        let [ground, minimum] =
            self.ground.each_ref().map(|it| time::duration(it.parse().unwrap_or(0)));
        html! {
            @match self.kind.as_str() {
                "ground_time" => { "Ground time at " b { (to) " " (ground) } ", minimum " (minimum) }
                "continuity" => { "Station mismatch: arrives " b { (to) } ", next leg departs " b { (other_from) } }
                "designator" => { "Duplicate flight number: " b { (flight) " ex " (from) } }
                "maintenance" => { "Conflict with " b { "maintenance" } " of the aircraft" }
                _ => { b { @if other.is_empty() { "Rotation has several aircraft" } @else { "Overlapping rotations" } } }
            }
        }
    }

    /// Renders the legs of one violation of the series, given their days of origin.
    pub(super) fn legs(&self, day: &str, other_day: &str) -> Markup {
        let leg = |[flight, from, to]: &[String; 3], day: &str| {
            html! { span.tight { b { (flight) "/" (time::airline_day(day)) } " " (from) "–" (to) } }
        };
        html! {
            (leg(&self.leg, day))
            @if !self.other[0].is_empty() { (if self.kind == "airplane" { " and " } else { " → " }) (leg(&self.other, other_day)) }
        }
    }
}

/// Renders the symbol of a kind of violation.
pub(super) fn sign(kind: &str) -> Markup {
    let sign = KINDS.iter().find(|it| it.0 == kind).map_or("", |it| it.1);
    html! { span.sign.{ (kind) } aria-hidden="true" { (sign) } }
}
