//! The menu that starts and opens scenarios, and the banner that identifies the open one. Both are on every page.

use maud::{Html, html};

use super::form::key_field;
use crate::format::Address;
use crate::sessions::{AuthenticatedRequest, ask, fetch, navigation_settings};

/// The maximum number of scenarios in the menu.
const LISTED_MAX: usize = 8;

/// The scenarios that a role can open.
#[derive(Default)]
pub(super) struct Selector {
    /// The names and comments, most recently changed first. `None` if the role cannot read them.
    all: Option<Vec<(String, Option<String>)>>,
    /// The name proposed for a new scenario, if the role can create one.
    proposed: Option<String>,
}

impl Selector {
    /// Reads the scenarios. Errors are ignored, because the page's body reports its own.
    pub(super) async fn read(request: &AuthenticatedRequest) -> Self {
        const ALL: &str = "SELECT name, comment FROM scenarios ORDER BY changed_at DESC";
        const MAY_CREATE: &str =
            "SELECT 1 WHERE has_table_privilege('scenarios', 'INSERT') AND NOT pg_is_in_recovery()";
        let plan = request.within(None);
        let read = plan.work(navigation_settings(), |session| {
            Box::pin(async move {
                let all: Vec<(String, Option<String>)> = fetch(session, ALL, &[]).await?;
                Ok((all, !ask(session, MAY_CREATE, &[]).await?.rows.is_empty()))
            })
        });
        let Ok((all, may_create)) = read.await.map(|it| it.value) else { return Self::default() };

        let is_free = |name: &String| all.iter().all(|(other, _)| other != name);
        let proposed = (1..=all.len() + 1).map(|number| format!("what-if-{number}")).find(is_free);
        Self { proposed: proposed.filter(|_| may_create), all: Some(all) }
    }

    /// Renders the menu of the page at `path`.
    pub(super) fn menu(&self, request: &AuthenticatedRequest, path: &str) -> Html {
        html! {
            @if let Some(all) = &self.all {
                details #scenarios {
                    summary title="Start or open a scenario" { @if request.scenario.is_some() { "Switch scenario" } @else { "Scenarios" } }
                    div {
                        (self.form(request, path))
                        ul {
                            @if request.scenario.is_some() { li { a href=(in_plan(path)) { b { "The plan" } } } }
                            @for (name, _) in all.iter().take(LISTED_MAX) {
                                li { a href=(Address::new(Some(name), path)) aria-current=[(request.scenario.as_ref() == Some(name)).then_some("true")] { (name) } }
                            }
                            @if !all.is_empty() { li { a href=(request.link("/scenarios")) { "All scenarios…" } } }
                            @else { li.quiet { "A scenario tries changes without affecting the plan." } }
                        }
                    }
                }
            }
        }
    }

    /// Renders the form that starts a scenario and opens `path` in it.
    fn form(&self, request: &AuthenticatedRequest, path: &str) -> Html {
        html! {
            @if let Some(name) = &self.proposed {
                form method="post" action=(request.link("/scenarios")) {
                    (key_field(request))
                    input type="hidden" name="next" value=(path);
                    input name="name" value=(name) required maxlength="63" aria-label="Name of the new scenario" autocomplete="off";
                    input name="comment" maxlength="200" placeholder="Purpose (optional)" aria-label="Purpose" autocomplete="off";
                    button.main type="submit" { "Start scenario" }
                }
            }
        }
    }

    /// Renders the banner of the page at `path`, unless it shows the plan.
    pub(super) fn banner(&self, request: &AuthenticatedRequest, path: &str) -> Html {
        let Some(name) = &request.scenario else { return html! {} };
        let found = self.all.as_ref().map(|all| all.iter().find(|(other, _)| other == name));
        html! {
            div #scenario role="region" aria-label="Scenario" {
                span { "Scenario " b { (name) } }
                span.purpose {
                    @match found {
                        Some(None) => "does not exist.",
                        Some(Some((_, Some(comment)))) if !comment.is_empty() => (comment),
                        _ => "Changes here do not affect the plan.",
                    }
                }
                @if matches!(found, Some(Some(_))) && path != "/changes" { a.button href=(request.link("/changes")) { "Review and merge" } }
                a.button href=(in_plan(path)) { "Back to the plan" }
            }
        }
    }
}

/// Returns the address of a page in the plan. The page for an unknown address has an empty path.
fn in_plan(path: &str) -> Address {
    Address::in_plan(if path.is_empty() { "/" } else { path })
}
