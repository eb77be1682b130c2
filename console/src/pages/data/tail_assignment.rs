//! The page that previews and confirms adding or removing a row of the tail assignment.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};

use super::rows::{Fields, PageParams, no_table, rejected};
use super::tables::{Kind, Table, given};
use crate::changes::{Action, Confirmation, Outcome, Preview, stale_row};
use crate::error::{HttpError, Result};
use crate::format::{counted, or_blank};
use crate::pages::common::{Reader, Submitted, layout, named, type_mismatches};
use crate::sessions::{AuthenticatedRequest, bound};

const TABLE: &str = "airplane_rotations";
const LIST: &str = "/data/airplane_rotations";

pub(super) async fn page(
    Reader(request): Reader,
    Query(fields): Query<Fields>,
    Submitted(confirmation): Submitted,
) -> Response {
    let (request, fields) = (&request, &fields);
    let Some(table) = Table::find(TABLE) else {
        return layout::answer(request, "/data", "Data", html! {}, Err(no_table(TABLE))).await;
    };
    match run(request, table, fields, confirmation).await {
        Ok(response) => response,
        Err(refusal) => rejected(request, table, &PageParams::default(), fields, &refusal).await,
    }
}

/// Returns the action for a form of the table. Its queries read the assignment, its legs and its type mismatches.
/// `may_pin` is whether the role can update legs.
fn assignment(table: &Table, fields: &Fields, may_pin: bool) -> Result<Action> {
    const PIN: &str = "UPDATE legs SET is_pinned = NOT is_automatic_ferry(legs)
        WHERE rotation_id = ANY (ARRAY(SELECT id FROM rotations WHERE name = $1))";
    const UNPIN: &str = "UPDATE legs SET is_pinned = false WHERE rotation_id = $2::uuid AND is_pinned
        AND NOT EXISTS (SELECT 1 FROM airplane_rotations WHERE rotation_id = $2::uuid AND registration <> $1)";
    const QUERIES: [&str; 3] = [
        "SELECT registration, rotation FROM airplane_rotations",
        "SELECT sum(legs) FROM airplane_rotations JOIN rotations ON id = rotation_id",
        "SELECT count(*) FROM type_mismatches",
    ];
    let text = |name: &str| fields.get(name).map_or("", String::as_str);
    let (mut action, pins, condition, parameters) = match text("do") {
        "insert" => {
            let entered =
                [given(Kind::Key, text("registration"))?, given(Kind::Key, text("rotation"))?];
            let condition = "registration = upper($1) AND rotation_id IN (SELECT id FROM rotations WHERE name = $2)";
            let pins = (PIN.to_owned(), entered[1..].to_vec());
            (Action::of(table.insert, entered.to_vec()), pins, condition, entered.to_vec())
        }
        "delete" => {
            let (registration, rotation) = text("key").split_once(' ').unwrap_or_default();
            let condition = "registration = $1 AND rotation_id = $2::uuid";
            (
                Action::of(table.delete, bound(&[text("key"), "0"])),
                (UNPIN.to_owned(), bound(&[registration, rotation])),
                condition,
                bound(&[registration, rotation]),
            )
        }
        other => return Err(HttpError::malformed(format!("unknown row action \"{other}\""))),
    };
    if may_pin {
        action.statements.insert(0, pins);
    }
    let [assignments, counts @ ..] =
        QUERIES.map(|sql| (format!("{sql} WHERE {condition}"), parameters.clone()));
    Ok(Action { counts: counts.into(), assignments: Some(assignments), ..action })
}

async fn run(
    request: &AuthenticatedRequest,
    table: &Table,
    fields: &Fields,
    confirmation: Option<Confirmation>,
) -> Result<Response> {
    let action = assignment(table, fields, request.rights("legs").await?.update)?;
    let preview = match action.run(request, confirmation).await? {
        Outcome::Saved(change) => return Ok(request.link(LIST).with("saved", change).redirect()),
        Outcome::Previewed(preview) => preview,
    };
    let (title, content) = render(request, &preview)?;
    let body = html! {
        main.page {
            (layout::title(&title, "Nothing is saved until you confirm the preview", &html! {}))
            (preview.form(request, &content))
        }
    };
    Ok(layout::page(request, "/data", &title, html! {}, body).await)
}

/// Returns the title and the content of the preview.
fn render(request: &AuthenticatedRequest, preview: &Preview) -> Result<(String, Html)> {
    let [before, after] = &preview.assignments;
    let (registration, rotation) = before.first().or(after.first()).ok_or_else(stale_row)?;
    let is_removal = after.is_empty();
    let (verb, preposition) = if is_removal { ("Unassign", "from") } else { ("Assign", "to") };
    let [legs_before, legs_after] = preview.counts[0];
    let content = html! {
        p.warned[is_removal] {
            b { (counted(legs_before.abs_diff(legs_after), "leg")) }
            @if is_removal { " would no longer be flown by " } @else { " would be flown by " }
            b { (registration) } "."
        }
        (type_mismatches(preview.counts[1][1]))
        (preview.controls(verb, is_removal, "", &request.link(LIST)))
    };
    Ok((
        format!("{verb} rotation {} {preposition} {registration}?", named(or_blank(rotation))),
        content,
    ))
}
