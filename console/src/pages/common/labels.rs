//! Describes violations in a planner's terms, for the Violations page and for previews.

use maud::{Html, html};

use crate::changes::Pattern;
use crate::format::{ViolationKind, time};

impl Pattern {
    /// Renders the rule that is broken, as in `Ground time at DEL 1:45, minimum 2:00`.
    pub(crate) fn description(&self) -> Html {
        self.description_up_to(self.ground)
    }

    /// Like [`Self::description`], for ground times and minimums that range up to `longest`.
    pub(crate) fn description_up_to(&self, longest: Option<[i64; 2]>) -> Html {
        let [flight, from, to] = &self.leg;
        let range = |least: i64, most: i64| {
            html! { (time::duration(least)) @if least != most { "–" (time::duration(most)) } }
        };
        html! {
            @match (self.kind.as_str(), &self.other, self.ground.zip(longest)) {
                ("ground_time", _, Some((least, most))) => { "Ground time at " b { (to) " " (range(least[0], most[0])) } ", minimum " (range(least[1], most[1])) }
                ("continuity", Some([_, next_from, _]), _) => { "Station mismatch: arrives " b { (to) } ", next leg departs " b { (next_from) } }
                ("designator", ..) => { "Duplicate flight number: " b { (flight) " ex " (from) } }
                ("maintenance", ..) => { "Conflict with " b { "maintenance" } " of the aircraft" }
                ("airplane", None, _) => { b { "Rotation has several aircraft" } }
                ("airplane", ..) => { b { "Overlapping rotations" } }
                (kind, ..) => { (ViolationKind::find(kind).map_or(kind, |it| it.label)) " at " b { (to) } }
            }
        }
    }

    /// Renders the legs of one violation of the series, given their days of origin.
    pub(crate) fn legs(&self, day: &str, other_day: &str) -> Html {
        let leg = |[flight, from, to]: &[String; 3], day: &str| {
            html! { span.tight { b { (flight) "/" (time::airline_day(day)) } " " (from) "–" (to) } }
        };
        html! {
            (leg(&self.leg, day))
            @if let Some(other) = &self.other { (if self.kind == "airplane" { " and " } else { " → " }) (leg(other, other_day)) }
        }
    }
}

/// Renders the symbol of a kind of violation.
pub(crate) fn sign(kind: &str) -> Html {
    html! {
        @if let Some(ViolationKind { sign, colour, .. }) = ViolationKind::find(kind) {
            span.sign.{ (<&str>::from(*colour)) } aria-hidden="true" { (sign) }
        }
    }
}
