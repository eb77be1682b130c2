//! The unassigned legs on all pages. Queries name the schema `rotabase`, because a view can hide the one in `public`.

use maud::{Html, html};

use crate::sessions::AuthenticatedRequest;

/// The query that counts the unassigned legs.
pub(crate) const COUNT_UNASSIGNED: &str = "SELECT count(*) FROM rotabase.unassigned_legs";

/// The condition that all legs have departed. Only then does "Plan season" propose to plan the past.
pub(crate) const IS_SCHEDULE_OVER: &str =
    "NOT EXISTS (SELECT 1 FROM legs WHERE departure_time >= now())";

/// The address of the form that assigns the legs.
pub(crate) const PLAN_SEASON: &str = "/?do=season";

/// Renders the button that opens that form, if the role may assign rotations.
pub(crate) async fn plan_season_button(request: &AuthenticatedRequest) -> Html {
    let may_assign = request.rights("airplane_rotations").await.is_ok_and(|it| it.insert);
    html! { @if may_assign { a.button.main href=(request.link(PLAN_SEASON)) { "Plan season" } } }
}
