//! Saves a form of the Data page. A minimum ground time or a maintenance period is previewed first if it affects
//! violations.

use axum::Form;
use axum::extract::{Path, Query};
use axum::response::Response;
use maud::html;

use super::rows::{Fields, PageParams, UNREGISTERED_DIGEST, no_table, rejected};
use super::tables::{Column, Kind, Table, given};
use super::{local_times, missing_airports, time_zones};
use crate::changes::{Action, Confirmation, Outcome, Precondition};
use crate::error::{HttpError, Result};
use crate::format::Address;
use crate::pages::common::{KEY_FIELD, Reader, layout};
use crate::sessions::{AuthenticatedRequest, bound, settings};

const REGISTER: &str = "INSERT INTO airports (code, minimum_ground_time) SELECT code, coalesce($1::interval, '0') FROM unregistered_airports";
const REGISTER_WITH_ZONES: &str = "INSERT INTO airports (code, minimum_ground_time, time_zone)
    SELECT code, coalesce($1::interval, '0'), time_zone FROM unregistered_airports LEFT JOIN known_airports USING (code)";
const MAY_PREVIEW: &str = "SELECT 1 WHERE has_table_privilege('legs', 'SELECT')";

/// Inserts, updates or deletes a row, and then shows the table again.
pub(super) async fn answer(
    Reader(request): Reader,
    Path(name): Path<String>,
    Query(asked): Query<PageParams>,
    Form(fields): Form<Fields>,
) -> Response {
    let Some(table) = Table::find(&name) else {
        return layout::or_error(&request, "/data", "Data", Err(no_table(&name))).await;
    };
    let list = asked.address(&request, table);
    match save(&request, table, &fields, &list).await {
        Ok(response) => response,
        Err(refusal) => rejected(&request, table, &asked, &fields, &refusal).await,
    }
}

/// Returns the statement of a submitted form.
async fn statement(
    request: &AuthenticatedRequest,
    table: &'static Table,
    fields: &Fields,
) -> Result<(&'static str, Vec<Option<String>>)> {
    let text = |name: &str| fields.get(name).map_or("", String::as_str);
    let seen = bound(&[text("key"), text("revision")]);
    Ok(match text("do") {
        "insert" => (table.insert, values(request, table.fields().collect(), fields).await?),
        "update" => {
            let changed = values(request, table.changing().collect(), fields).await?;
            (table.update, [seen, changed].concat())
        }
        "delete" => (table.delete, seen),
        "register" if table.name == "airports" => {
            let zones =
                request.work(settings(), |it| Box::pin(missing_airports::known_zones(it, None)));
            let sql = if zones.await?.value.is_some() { REGISTER_WITH_ZONES } else { REGISTER };
            (sql, vec![given(Kind::Minutes, text("minimum_for_all"))?])
        }
        other => return Err(HttpError::malformed(format!("unknown row action \"{other}\""))),
    })
}

async fn values(
    request: &AuthenticatedRequest,
    columns: Vec<&Column>,
    fields: &Fields,
) -> Result<Vec<Option<String>>> {
    let mut values = Vec::with_capacity(columns.len());
    for column in columns {
        values.push(local_times::entered(request, column, fields).await?);
    }
    Ok(values)
}

/// Returns whether every field of an edit has the value that its form first showed, in any notation.
fn is_unchanged(table: &Table, fields: &Fields) -> bool {
    table.changing().all(|column| {
        let value = |name: &str| fields.get(name).and_then(|text| given(column.kind, text).ok());
        let initial = value(&format!("initial_{}", column.name));
        initial.is_some() && initial == value(column.name)
    })
}

/// Saves the form and redirects to `list`, or shows its preview.
async fn save(
    request: &AuthenticatedRequest,
    table: &'static Table,
    entered: &Fields,
    list: &Address,
) -> Result<Response> {
    let mut fields = entered.clone();
    fields.remove(KEY_FIELD);
    if let Some(zone) = fields.get_mut("time_zone").filter(|it| !it.trim().is_empty()) {
        let airport = entered.get("code").or_else(|| entered.get("key")).map_or("", String::as_str);
        *zone = time_zones::find(request, &airport.to_uppercase(), zone).await?;
    }
    let (sql, parameters) = statement(request, table, &fields).await?;

    // A commit would store the form's key as an empty change.
    if !sql.is_empty() && sql == table.update && is_unchanged(table, &fields) {
        return Ok(list.with("unchanged", true).redirect());
    }

    // The next aircraft probably has the same type.
    let is_added = table.name == "airplanes" && sql == table.insert;
    let kept = fields.get("aircraft_type").filter(|_| is_added).cloned().unwrap_or_default();
    let saved = |change: String| list.with("saved", change).with("aircraft_type", &kept).redirect();

    let precondition = fields.get("unregistered").map(|digest| Precondition {
        query: (format!("SELECT 1 WHERE ({UNREGISTERED_DIGEST}) = $1"), bound(&[digest])),
        subject: "the list of unregistered airports",
    });
    let action =
        Action { precondition, needs_row: sql != table.insert, ..Action::of(sql, parameters) };
    let sets_minimum =
        ["minimum_ground_time", "minimum_for_all"].iter().any(|it| fields.contains_key(*it));
    let sets_period = fields.contains_key("starts_at");
    if !(sets_minimum || sets_period) || !request.finds(MAY_PREVIEW, &[]).await? {
        return action.save(request, "").await.map(saved);
    }

    let (seen, note) = (fields.remove("seen"), fields.remove("note").unwrap_or_default());
    let confirmed = |seen| Confirmation { seen, note: note.clone() };
    let mut outcome = action.clone().run(request, seen.map(confirmed)).await?;
    if let Outcome::Previewed(preview) = &outcome
        && preview.rejected.is_none()
        && preview.violations.is_empty()
        && preview.breaches.added.count == 0
    {
        outcome = action.run(request, Some(confirmed(preview.checksum.clone()))).await?;
    }
    let preview = match outcome {
        Outcome::Saved(change) => return Ok(saved(change)),
        Outcome::Previewed(preview) => preview,
    };
    let content = html! {
        (preview.controls("Save", false, &note, list))
        // These follow the button, whose `do` they replace.
        @for (name, value) in &fields { input type="hidden" name=(name) value=(value); }
    };
    let question = if sets_period {
        "Save the maintenance period?"
    } else {
        "Change the minimum ground time?"
    };
    let title = layout::title(question, "Nothing has been saved yet", &html! {});
    let body = html! { main.page { (title) (preview.form(request, &content)) } };
    Ok(layout::page(request, "/data", table.title, html! {}, body).await)
}
