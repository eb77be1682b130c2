//! Renders the closures, and saves their forms.

use axum::Form;
use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::view::{self, Closure, Closures, ROWS_MAX};
use crate::error::{HttpError, Result};
use crate::format::grouped;
use crate::pages::common::{Reader, key_and_version, layout, listing};
use crate::pages::data::rows::tabs;
use crate::sessions::{AuthenticatedRequest, settings};

const PATH: &str = "/data/closures";

const TITLE: &str = "Closures";

/// The field, the heading and the placeholder of each column.
const COLUMNS: [[&str; 3]; 5] = [
    ["airport", "Airport", "FRA"],
    ["closes", "Closes (local time)", "HH:MM"],
    ["opens", "Opens (local time)", "HH:MM"],
    ["aircraft_type", "Type", "All"],
    ["registration", "Aircraft", "All"],
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct PageParams {
    /// The key of the row being edited.
    edit: String,
    /// Whether the user has just saved a change.
    saved: bool,
}

/// A submitted form. It adds a row, or replaces or deletes the one with `key`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Fields {
    #[serde(rename = "do")]
    action: String,
    key: String,
    /// The version of the closures that the page showed.
    seen: String,
    #[serde(flatten)]
    closure: Closure,
}

/// The registration and the type of an airplane.
type Airplane = (String, Option<String>);

pub(crate) async fn show(Reader(request): Reader, Query(asked): Query<PageParams>) -> Response {
    let body = body(&request, &asked, None).await;
    layout::answer(&request, "/data", TITLE, layout::script(&request, "pages/closures.js"), body)
        .await
}

pub(crate) async fn submit(Reader(request): Reader, Form(fields): Form<Fields>) -> Response {
    let Err(refusal) = save(&request, &fields).await else {
        return request.link(PATH).with("saved", true).redirect();
    };
    let asked = PageParams { edit: fields.key.clone(), saved: false };
    let body = body(&request, &asked, Some((&refusal, &fields))).await;
    layout::rejection(&request, "/data", TITLE, &refusal, body).await
}

async fn save(request: &AuthenticatedRequest, fields: &Fields) -> Result<()> {
    if !request.is_administrator() {
        return Err(HttpError::forbidden("only an administrator can change closures"));
    }

    let added = if fields.action == "delete" { None } else { Some(fields.closure.checked()?) };
    view::change(&request.within(None), fields.seen.clone(), fields.key.clone(), added).await
}

async fn body(
    request: &AuthenticatedRequest,
    asked: &PageParams,
    refused: Option<(&HttpError, &Fields)>,
) -> Result<Html> {
    let plan = request.within(None);
    let read = plan.work(settings(), |session| Box::pin(Closures::read(session))).await;
    let is_writer = request.is_administrator() && !request.is_replica().await?;
    // A role that cannot read the fleet gets no suggestions and no warnings.
    let sql = "SELECT registration, aircraft_type FROM airplanes ORDER BY 1";
    let fleet: Vec<Airplane> = plan.rows(sql, &[]).await.unwrap_or_default();

    let content = match read {
        Ok(read) => {
            let closures = &read.value;
            let may_edit = is_writer && closures.is_editable;
            let entered = refused.map(|(_, fields)| fields).filter(|it| it.action != "delete");
            let table = Table { request, closures, fleet: &fleet, may_edit };
            table.render(&asked.edit, entered.map(|it| it.closure.clone()))
        }
        Err(error) => {
            html! { p { "The view planning_closures cannot be read." } (layout::error(&error)) }
        }
    };
    Ok(html! {
        main.page {
            (layout::title(TITLE, "Curfews and bans that planning obeys", &html! {}))
            div.bar { (tabs(request, "closures")) }
            @if let Some((error, _)) = refused { (layout::error(error)) }
            @else if asked.saved { p.success role="status" { b { "Saved. " } "No leg has changed. " a href=(request.link("/violations")) { "Violations" } " lists the breaches." } }
            p.note {
                "A row with times is a daily curfew. A row without times bans aircraft from the airport. "
                b { "Closures have no undo, and apply to the plan and all scenarios." }
                @if let Some(scenario) = &request.scenario { " " b { "This page edits the plan, not only scenario “" (scenario) "”." } }
                @if !request.is_administrator() { " Only an administrator can change them." }
            }
            (content)
        }
    })
}

/// The state that rendering the rows needs.
struct Table<'t> {
    request: &'t AuthenticatedRequest,
    closures: &'t Closures,
    fleet: &'t [Airplane],
    may_edit: bool,
}

impl Table<'_> {
    /// Returns the row with a key. If another user has changed its hours, returns the only row with its subject.
    fn find(&self, key: &str) -> Option<&Closure> {
        let rows = self.closures.rows.iter();
        let alike: Vec<_> = rows.filter(|it| key.starts_with(&it.subject())).collect();
        alike.iter().copied().find(|it| alike.len() == 1 || it.key() == key)
    }

    /// Renders the rows, of which the one with the key `edit` is a form. `entered` is the input of a rejected form. That
    /// of an edit must not reach the form for a new row, which would add a second closure.
    fn render(&self, edit: &str, entered: Option<Closure>) -> Html {
        let rows = &self.closures.rows;
        let edited = self.find(edit).filter(|_| self.may_edit);
        let (changed, new) = if edit.is_empty() { (None, entered) } else { (entered, None) };
        let headings = html! {
            @for [_, title, _] in COLUMNS { th { (title) } } th { "Effect" } (listing::unseen_heading("Actions"))
        };
        let body = html! {
            @if self.may_edit && edited.is_none() { (self.form(&new.unwrap_or_default(), "")) }
            @for row in rows.iter().take(ROWS_MAX) {
                @if Some(row) != edited || row.key() != edit { (self.row(row)) }
                @if Some(row) == edited { (self.form(changed.as_ref().unwrap_or(row), &row.key())) }
            }
        };

        let mut types: Vec<&str> = self.fleet.iter().filter_map(|it| it.1.as_deref()).collect();
        types.sort_unstable();
        types.dedup();
        html! {
            @if let (Some(changed), None) = (&changed, edited) {
                p.notice { "Another user has changed or deleted this closure. Your input was: " b { (cells(changed).join(" ")) } }
            }
            @if !self.closures.is_editable {
                p.notice {
                    "The view planning_closures was written in SQL, so this page only shows it."
                    @if self.request.is_administrator() { " To edit closures here, run DROP VIEW planning_closures CASCADE, which also drops its house rules." }
                }
            }
            (listing::table(TITLE, "rows data", &headings, &body))
            @if rows.is_empty() { p.empty { "No closures yet." } }
            @if rows.len() > ROWS_MAX { p.quiet { "The page shows only " (grouped(ROWS_MAX)) " rows." } }
            @if self.may_edit {
                datalist #suggest-aircraft_type { @for it in types { option value=(it) {} } }
                datalist #suggest-registration { @for (it, _) in self.fleet { option value=(it) {} } }
            }
        }
    }

    /// Renders the form for the row with `key`, or for a new row if that is empty.
    fn form(&self, closure: &Closure, key: &str) -> Html {
        html! {
            tr.editing {
                @for ([name, title, example], value) in COLUMNS.into_iter().zip(cells(closure)) {
                    @let list = matches!(name, "aircraft_type" | "registration").then(|| format!("suggest-{name}"));
                    td {
                        input name=(name) value=(value) form="closure" placeholder=(example) aria-label=(title) list=[list] size="8"
                            required[name == "airport"] autofocus[name == "airport" && !key.is_empty()] spellcheck="false" autocomplete="off";
                    }
                }
                td.links colspan="2" {
                    form #closure method="post" action=(self.request.link(PATH)) {
                        input type="hidden" name="key" value=(key);
                        (key_and_version(self.request, &self.closures.version))
                        @if key.is_empty() { button.main type="submit" { "Add" } } @else {
                            button.main type="submit" { "Save" } " "
                            button.danger type="submit" name="do" value="delete" formnovalidate { "Delete" } " "
                            a.button href=(self.request.link(PATH)) { "Cancel" }
                        }
                    }
                }
            }
        }
    }

    fn row(&self, closure: &Closure) -> Html {
        let Closure { airport, aircraft_type, registration, .. } = closure;
        let is_like =
            |wanted: &str, own: &str| wanted.is_empty() || wanted.eq_ignore_ascii_case(own);
        let applies = self.fleet.iter().any(|(own, own_type)| {
            is_like(registration, own) && is_like(aircraft_type, own_type.as_deref().unwrap_or(""))
        });
        let subject = match (aircraft_type.as_str(), registration.as_str()) {
            ("", "") => "all aircraft".to_owned(),
            (aircraft_type, "") => format!("type {aircraft_type}"),
            (_, registration) => registration.to_owned(),
        };

        html! {
            tr {
                td { b { (airport) } }
                @for cell in &cells(closure)[1..] { td { (cell) } }
                td {
                    @if closure.is_curfew() { "Curfew for " } @else { "Ban of " } (subject)
                    @if closure.closes.is_empty() != closure.opens.is_empty() { " " span.badge.bad { "lacks a time, so planning fails" } }
                    @if !applies && !self.fleet.is_empty() { " " span.badge.warned { "matches no aircraft" } }
                }
                td.links { @if self.may_edit { a href=(self.request.link(PATH).with("edit", closure.key())) { "Edit or delete" } } }
            }
        }
    }
}

/// Returns the values of [`COLUMNS`].
fn cells(closure: &Closure) -> [&str; 5] {
    let Closure { airport, closes, opens, aircraft_type, registration } = closure;
    [airport, closes, opens, aircraft_type, registration].map(String::as_str)
}
