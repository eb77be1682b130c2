//! The page that previews and confirms adding or removing a row of the tail assignment.

use axum::Form;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};

use super::action::{self, Action, Confirmation, Decision, Outcome, Preview};
use super::address::Address;
use super::data::{self, Fields, PageParams, named, no_table};
use super::tables::{Kind, Table, given};
use super::{Reader, counted, layout, values};
use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;

const TABLE: &str = "airplane_rotations";
const LIST: &str = "/data/airplane_rotations";

pub(super) async fn page(Reader(visit): Reader, Query(fields): Query<Fields>) -> Response {
    respond(&visit, &fields, Decision::Preview).await
}

pub(super) async fn save(
    Reader(visit): Reader,
    Query(fields): Query<Fields>,
    Form(confirmation): Form<Confirmation>,
) -> Response {
    respond(&visit, &fields, confirmation.into()).await
}

async fn respond(visit: &AuthenticatedRequest, fields: &Fields, decision: Decision) -> Response {
    let Some(table) = Table::find(TABLE) else {
        return layout::answer(visit, "/data", "Data", html! {}, Err(no_table(TABLE))).await;
    };
    match run(visit, table, fields, decision).await {
        Ok(response) => response,
        Err(refusal) => {
            data::rejected(visit, table, &PageParams::default(), fields, &refusal).await
        }
    }
}

/// Returns the action for a form of the table. Its probes read the assignment, its legs and its type mismatches.
fn assignment(table: &Table, fields: &Fields) -> Result<Action> {
    const PROBES: [&str; 3] = [
        "SELECT registration, rotation FROM airplane_rotations",
        "SELECT sum(legs) FROM airplane_rotations JOIN rotations ON id = rotation_id",
        "SELECT count(*) FROM type_mismatches",
    ];
    let text = |name: &str| fields.get(name).map_or("", String::as_str);
    let (statement, condition, parameters) = match text("do") {
        "insert" => {
            let entered = ["registration", "rotation"].map(|name| given(Kind::Key, text(name)));
            let condition = "registration = upper($1) AND rotation_id IN (SELECT id FROM rotations WHERE name = $2)";
            ((table.insert.to_owned(), entered.to_vec()), condition, entered)
        }
        "delete" => {
            let (registration, rotation) = text("key").split_once(' ').unwrap_or_default();
            let row = vec![Some(text("key").to_owned()), Some("0".to_owned())];
            let parameters = [registration, rotation].map(|it| Some(it.to_owned()));
            (
                (table.delete.to_owned(), row),
                "registration = $1 AND rotation_id = $2::uuid",
                parameters,
            )
        }
        other => return Err(HttpError::malformed(format!("unknown row action \"{other}\""))),
    };
    let probes = PROBES.map(|sql| (format!("{sql} WHERE {condition}"), parameters.to_vec()));
    Ok(Action { statements: vec![statement], probes: probes.into() })
}

async fn run(
    visit: &AuthenticatedRequest,
    table: &Table,
    fields: &Fields,
    decision: Decision,
) -> Result<Response> {
    let note = decision.note();
    let preview = match assignment(table, fields)?.run(visit, decision).await? {
        Outcome::Saved(change) => {
            let list = Address::new(LIST, [("saved", change.as_str())]);
            return Ok(Redirect::to(&list.to_string()).into_response());
        }
        Outcome::Previewed(preview) => preview,
    };
    let (title, content) = render(&preview, note.as_deref())?;
    let body = html! {
        main.page {
            (layout::title(&title, "Nothing is saved until you confirm the preview", &html! {}))
            form.box.preview method="post" { @if note.is_some() { (action::outdated()) } (content) }
        }
    };
    Ok(layout::page(visit, "/data", &title, html! {}, body).await)
}

/// Returns the title and the content of the preview.
fn render(preview: &Preview, note: Option<&str>) -> Result<(String, Markup)> {
    let [before, after] = preview.probes.first().cloned().unwrap_or_default();
    let row = before.first().or(after.first()).ok_or_else(action::stale_row)?;
    let [registration, rotation] = values(row.clone());
    let is_removal = after.is_empty();
    let (verb, preposition) = if is_removal { ("Unassign", "from") } else { ("Assign", "to") };
    let [legs_before, legs_after] = preview.counts(1);
    let content = html! {
        p {
            b { (counted(legs_before.abs_diff(legs_after), "leg")) }
            @if is_removal { " would no longer be flown by " } @else { " would be flown by " }
            b { (registration) } "."
        }
        (action::type_mismatches(preview.counts(2)[1]))
        (preview.effects.render())
        (preview.controls(verb, is_removal, note, LIST))
    };
    Ok((format!("{verb} rotation {} {preposition} {registration}?", named(&rotation)), content))
}
