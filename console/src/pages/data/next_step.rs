//! The notice that leads from a schedule and a fleet to a planned season.

use maud::{Html, html};

use crate::format::counted;
use crate::pages::common::{COUNT_UNASSIGNED, IS_SCHEDULE_OVER, PLAN_SEASON};
use crate::sessions::{AuthenticatedRequest, may_write};

/// Renders the next step towards a plan without unassigned legs and violations, if one is left.
pub(super) async fn next_step(request: &AuthenticatedRequest) -> Html {
    const MAY_ASSIGN: &str = may_write!("'airplane_rotations'", "INSERT");
    // No assignment resolves a duplicate flight number.
    let sql = format!(
        "SELECT ({COUNT_UNASSIGNED} WHERE departure_time >= now() OR {IS_SCHEDULE_OVER}),
            (SELECT count(*) FROM airplanes),
            (SELECT count(*) FROM schedule_violations) - (SELECT count(*) FROM designator_violations)
        WHERE {MAY_ASSIGN}"
    );
    // A role that cannot read these tables gets no step.
    let Ok(Some([legs, aircraft, violations])) = request.first::<[u64; 3]>(&sql, &[]).await else {
        return html! {};
    };

    html! {
        @if legs > 0 || violations > 0 {
            p.notice {
                @if legs > 0 { "No aircraft is assigned to " (counted(legs, "leg")) ". " }
                @if violations > 0 { "The routing has " (counted(violations, "violation")) ". " }
                @if aircraft > 0 {
                    "Once the fleet and its maintenance are up to date: "
                    a.button.main href=(request.link(PLAN_SEASON)) { "Plan season" }
                } @else {
                    "First add aircraft to the " a href=(request.link("/data/airplanes")) { "Fleet" }
                    ", several at once with commas between their registrations, or "
                    a href=(request.link("/data")) { "import a fleet list" } ". "
                    a.button href=(request.link(PLAN_SEASON)) { "Plan with placeholder aircraft" }
                }
            }
        }
    }
}
