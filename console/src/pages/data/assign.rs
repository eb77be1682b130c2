//! The page that assigns a rotation to an airplane from a list, with a preview.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::rows::{find_row, no_table};
use super::tables::Table;
use crate::changes::{Action, Confirmation, Outcome, Preview};
use crate::error::Result;
use crate::format::{counted, or_blank, time};
use crate::pages::common::{Reader, Submitted, layout, named, type_mismatches};
use crate::sessions::{AuthenticatedRequest, bound};

const LIST: &str = "/data/rotations";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// The id of the rotation.
    key: String,
    /// The selected airplane, or empty before one is selected.
    registration: String,
}

/// A row of the table of rotations.
#[derive(Deserialize)]
struct Rotation {
    name: Option<String>,
    aircraft: Option<String>,
    legs: u64,
    first_departure: Option<String>,
    last_arrival: Option<String>,
}

/// The registration and type of an airplane, whether it has the type of the legs, and whether it is free.
type Candidate = (String, Option<String>, bool, bool);

pub(super) async fn page(
    Reader(request): Reader,
    Query(asked): Query<PageParams>,
    Submitted(confirmation): Submitted,
) -> Response {
    let response = respond(&request, &asked, confirmation).await;
    layout::or_error(&request, "/data", "Assign to aircraft", response).await
}

/// Returns the action that makes the selected airplane the rotation's only one. `is_assigned` is whether the rotation
/// has an airplane now, and `may_pin` whether the role can update legs.
fn assignment(asked: &PageParams, is_assigned: bool, may_pin: bool) -> Action {
    const PIN: &str = "UPDATE legs SET is_pinned = NOT is_automatic_ferry(legs) WHERE rotation_id = $1::uuid
        AND NOT EXISTS (SELECT 1 FROM airplane_rotations WHERE rotation_id = $1::uuid AND registration = $2)";
    const RELEASE: &str =
        "DELETE FROM airplane_rotations WHERE rotation_id = $1::uuid AND registration <> $2";
    const ASSIGN: &str = "INSERT INTO airplane_rotations (rotation_id, registration) VALUES ($1::uuid, $2) ON CONFLICT DO NOTHING";
    const COUNTS: [&str; 2] = [
        "SELECT sum(legs) FROM airplane_rotations JOIN rotations ON id = rotation_id WHERE rotation_id = $1::uuid AND registration = $2",
        "SELECT count(*) FROM type_mismatches WHERE rotation_id = $1::uuid AND registration = $2",
    ];
    const RELEASED: &str = "SELECT registration, rotation FROM airplane_rotations
        WHERE rotation_id = $1::uuid AND registration <> $2 ORDER BY 1";
    let with_keys = |sql: &str| (sql.to_owned(), bound(&[&asked.key, &asked.registration]));
    // A first assignment must not require the DELETE privilege.
    let statements = [may_pin.then_some(PIN), is_assigned.then_some(RELEASE), Some(ASSIGN)];
    Action {
        statements: statements.into_iter().flatten().map(with_keys).collect(),
        counts: COUNTS.map(with_keys).into(),
        assignments: Some(with_keys(RELEASED)),
        ..Action::default()
    }
}

async fn respond(
    request: &AuthenticatedRequest,
    asked: &PageParams,
    confirmation: Option<Confirmation>,
) -> Result<Response> {
    // Airplanes of the right type that are free during the rotation come first.
    const FLEET: &str = "SELECT registration, aircraft_type,
            coalesce(aircraft_type = ALL (ARRAY(SELECT DISTINCT aircraft_type FROM legs
                WHERE rotation_id = $1::uuid AND aircraft_type IS NOT NULL)), true) AS fits,
            registration NOT IN (SELECT other.registration FROM airplane_rotations other, rotations r
                WHERE r.id = $1::uuid AND other.rotation_id <> r.id
                    AND other.first_departure < r.last_arrival AND other.last_arrival > r.first_departure) AS is_free
        FROM airplanes ORDER BY fits DESC, is_free DESC, registration";
    let table = Table::find("rotations").ok_or_else(|| no_table("rotations"))?;
    let Rotation { name, aircraft, legs, first_departure, last_arrival } =
        find_row(request, table, &asked.key).await?;
    let mut outcome = html! {};
    if !asked.registration.is_empty() {
        let action = assignment(asked, aircraft.is_some(), request.rights("legs").await?.update);
        outcome = match action.run(request, confirmation).await? {
            Outcome::Saved(change) => {
                return Ok(request.link(LIST).with("saved", change).redirect());
            }
            Outcome::Previewed(preview) => render(request, &preview, &asked.registration),
        };
    }
    let fleet = request.rows(FLEET, &[&asked.key]).await?;
    let title = format!("Assign rotation {}", named(or_blank(&name)));
    let mut facts = vec![counted(legs, "leg")];
    let [first, last] = [&first_departure, &last_arrival].map(|at| at.as_deref()?.get(..10));
    facts.extend(first.zip(last).map(|(first, last)| time::period(first, last)));
    facts.push(aircraft.map_or_else(|| "unassigned".to_owned(), |it| format!("assigned to {it}")));
    let body = html! { main.page { (layout::title(&title, &facts.join(" · "), &html! {})) (choice(request, asked, fleet)) (outcome) } };
    Ok(layout::page(request, "/data", &title, html! {}, body).await)
}

/// Renders the list of airplanes.
fn choice(request: &AuthenticatedRequest, asked: &PageParams, fleet: Vec<Candidate>) -> Html {
    html! {
        @if fleet.is_empty() {
            p.empty.box { "The fleet is empty. " a href=(request.link("/data/airplanes")) { "Add an aircraft" } " first." }
        } @else {
            form.box.fields method="get" {
                input type="hidden" name="key" value=(asked.key);
                label {
                    span { "Aircraft" }
                    select name="registration" required {
                        option value="" { "Choose an aircraft" }
                        @for (registration, kind, fits, is_free) in fleet {
                            option value=(registration) selected[registration == asked.registration] {
                                (registration) @if let Some(kind) = kind { " · " (kind) }
                                @if !fits { " · other type" }
                                @if is_free { " · available" } @else { " · not available" }
                            }
                        }
                    }
                }
                button.main[asked.registration.is_empty()] type="submit" { "Preview" }
                @if asked.registration.is_empty() { a.button href=(request.link(LIST)) { "Back" } }
            }
        }
    }
}

fn render(request: &AuthenticatedRequest, preview: &Preview, registration: &str) -> Html {
    let ([_, legs], [_, mismatches]) = (preview.counts[0], preview.counts[1]);
    let released: Vec<&str> = preview.assignments[0].iter().map(|it| it.0.as_str()).collect();
    let content = html! {
        h2 { "Preview" }
        @if preview.rows == Some(0) && released.is_empty() {
            p { "The rotation is already assigned to " (registration) "." }
        } @else {
            p {
                b { (counted(legs, "leg")) } " would be flown by " b { (registration) }
                @if !released.is_empty() { " instead of " (released.join(", ")) } "."
            }
            (type_mismatches(mismatches))
            (preview.controls(&format!("Assign to {registration}"), false, "", &request.link(LIST)))
        }
    };
    preview.form(request, &content)
}
