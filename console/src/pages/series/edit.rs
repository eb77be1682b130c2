//! The pages that create, copy, edit and cancel a series. Each shows the form, then a preview, and then saves.

use std::collections::{BTreeMap, BTreeSet};

use axum::Form;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use rotabase_queries::error::SqlState;
use serde::Deserialize;

use super::form::{Fields, Operation, flight_text};
use super::row::{COLUMNS, SELECT, SELECTED, Series};
use super::statements::{self, Clock, Source};
use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;
use crate::pages::action::{self, Decision, Outcome, Preview};
use crate::pages::address::Address;
use crate::pages::{Reader, counted, layout, listing, query, read, sql, time, values};
use crate::sessions::TextRow;

/// The operations: the name in URLs, the verb of the page's title, and the participle for the preview.
const OPERATIONS: [(Operation, &str, &str, &str); 4] = [
    (Operation::New, "new", "New flight", "added"),
    (Operation::Copy, "copy", "Copy", "added"),
    (Operation::Edit, "edit", "Edit", "changed"),
    (Operation::Cancel, "cancel", "Cancel", "cancelled"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct PageParams {
    /// The id of any leg of the series.
    leg: String,
}

/// An operation with the series to which it applies.
struct Editor<'v> {
    visit: &'v AuthenticatedRequest,
    operation: Operation,
    participle: &'static str,
    title: String,
    source: Option<Source>,
}

/// Shows the form of an operation. A cancellation has few fields, so its preview is shown at once.
pub(in crate::pages) async fn form_page(
    Reader(visit): Reader,
    Path(operation): Path<String>,
    Query(asked): Query<PageParams>,
) -> Response {
    let response = async {
        let editor = Editor::open(&visit, &operation, &asked.leg).await?;
        let fields = Fields::initial(editor.series());
        if editor.operation == Operation::Cancel {
            return Ok(editor.respond(&fields, Decision::Preview).await);
        }
        Ok(layout::page(&visit, "/flights", &editor.title, html! {}, editor.body(&fields, None))
            .await)
    };
    layout::or_error(&visit, "/flights", "Flights", response.await).await
}

/// Previews or saves a submitted form.
pub(in crate::pages) async fn submit(
    Reader(visit): Reader,
    Path(operation): Path<String>,
    Query(asked): Query<PageParams>,
    Form(fields): Form<BTreeMap<String, String>>,
) -> Response {
    let fields = Fields(fields);
    let decision = match fields.get("do") {
        "save" => Decision::Save {
            seen: fields.get("seen").to_owned(),
            note: fields.get("note").to_owned(),
        },
        _ => Decision::Preview,
    };
    let response = async {
        Ok(Editor::open(&visit, &operation, &asked.leg).await?.respond(&fields, decision).await)
    };
    layout::or_error(&visit, "/flights", "Flights", response.await).await
}

fn not_found(message: String) -> HttpError {
    HttpError::new(StatusCode::NOT_FOUND, SqlState::NO_DATA_FOUND, message)
}

/// Reads the series that contains a leg.
async fn find_source(visit: &AuthenticatedRequest, leg: &str) -> Result<Source> {
    const FLIGHT: &str = "SELECT carrier, flight_number, suffix, id FROM legs WHERE id = $1::uuid";
    let missing = || {
        not_found(format!("leg \"{leg}\" does not exist"))
            .with_hint("The series may have been cancelled.")
    };
    let id = leg.parse::<uuid::Uuid>().map_err(|_| missing())?;
    let [flights] = read(visit, [(FLIGHT, vec![Some(id.to_string())])]).await?;
    let sql = format!(
        "SELECT {SELECT}, leg_ids FROM flight_series
        WHERE carrier = $1 AND flight_number = $2 AND suffix = $3 AND $4::uuid = ANY (leg_ids)"
    );
    let rows = query(visit, sql, flights.into_iter().next().ok_or_else(missing)?).await?;
    let row = rows.into_iter().next().ok_or_else(missing)?;
    let leg_ids = row.get(SELECTED).cloned().flatten().unwrap_or_default();
    Ok(Source { series: Series::new(row), leg_ids })
}

impl<'v> Editor<'v> {
    async fn open(visit: &'v AuthenticatedRequest, name: &str, leg: &str) -> Result<Self> {
        let found = OPERATIONS.into_iter().find(|it| it.1 == name);
        let (operation, _, verb, participle) =
            found.ok_or_else(|| not_found(format!("there is no page at /flights/{name}")))?;
        let source =
            if operation == Operation::New { None } else { Some(find_source(visit, leg).await?) };
        let title = source.as_ref().map_or_else(
            || verb.to_owned(),
            |Source { series, .. }| {
                format!(
                    "{verb} {} {}–{}",
                    series.flight.concat(),
                    series.departure.airport,
                    series.arrival.airport
                )
            },
        );
        Ok(Self { visit, operation, participle, title, source })
    }

    fn series(&self) -> Option<&Series> {
        self.source.as_ref().map(|it| &it.series)
    }

    async fn respond(&self, fields: &Fields, decision: Decision) -> Response {
        let is_saving = decision.note().is_some();
        match self.run(fields, decision).await {
            Ok((series, _, Outcome::Saved(change))) => {
                let flight = flight_text(&series.flight);
                let list =
                    Address::new("/flights", [("flight", flight.as_str()), ("saved", &change)]);
                Redirect::to(&list.to_string()).into_response()
            }
            Ok((series, clocks, Outcome::Previewed(preview))) => {
                let outcome = html! {
                    @if is_saving { (action::outdated()) }
                    (self.preview(&preview, &series, &clocks, fields.get("note")))
                };
                layout::page(
                    self.visit,
                    "/flights",
                    &self.title,
                    html! {},
                    self.body(fields, Some(&outcome)),
                )
                .await
            }
            Err(refusal) => {
                let body = self.body(fields, Some(&layout::error(&refusal.error)));
                layout::rejection(self.visit, "/flights", &self.title, &refusal, Ok(body)).await
            }
        }
    }

    async fn run(
        &self,
        fields: &Fields,
        decision: Decision,
    ) -> Result<(Series, [Clock; 2], Outcome)> {
        const ZONE: &str =
            "SELECT time_zone FROM airports WHERE code = $1 AND time_zone IS NOT NULL";
        let series = fields.parse(self.operation, self.series())?;
        let zone_of = |airport: &String| (ZONE, vec![Some(airport.clone())]);
        let zones =
            read(self.visit, [&series.departure.airport, &series.arrival.airport].map(zone_of))
                .await?;
        let [departure, arrival] =
            zones.map(|rows| rows.into_iter().next().map(values).map(|[zone]| zone));
        let clocks = [
            Clock::select(
                self.operation,
                &series.departure,
                self.series().map(|it| &it.departure),
                departure,
            ),
            Clock::select(
                self.operation,
                &series.arrival,
                self.series().map(|it| &it.arrival),
                arrival,
            ),
        ];
        let action = statements::action(self.operation, &series, self.source.as_ref(), &clocks);
        let outcome = action.run(self.visit, decision).await?;
        Ok((series, clocks, outcome))
    }

    /// Renders the page. `outcome` is the preview or the error of a submitted form.
    fn body(&self, fields: &Fields, outcome: Option<&Markup>) -> Markup {
        html! {
            main.page {
                (layout::title(&self.title, "Nothing is saved until you confirm the preview", &html! {}))
                form.stack method="post" {
                    @if let Some(series) = self.series() { (table("Selected series", &[("Series", "", series.clone())])) }
                    div.box.preview {
                        (fields.render(self.operation, self.series()))
                        div.fields {
                            button.main[outcome.is_none()] type="submit" name="do" value="preview" { "Preview" }
                            @if outcome.is_none() { a.button href="/flights" { "Back" } }
                        }
                    }
                    @if let Some(outcome) = outcome { div #preview.box.preview { (outcome) } }
                }
            }
        }
    }

    fn preview(
        &self,
        preview: &Preview,
        series: &Series,
        clocks: &[Clock; 2],
        note: &str,
    ) -> Markup {
        let [mut current, mut new] = [Vec::new(), Vec::new()];
        for [before, after] in preview.probes.iter().skip(1) {
            current.extend(only_in(before, after).map(|series| ("Current", "", series)));
            new.extend(only_in(after, before).map(|series| ("New", "good", series)));
        }
        let copied = self.series().filter(|_| self.operation == Operation::Copy);
        let warning =
            copied.map(|source| block_time_warning(source, series, new.iter().map(|it| &it.2)));
        let rows = [current, new].concat();
        let is_cancel = self.operation == Operation::Cancel;
        let legs = counted(preview.rows, "leg");
        html! {
            h2 { "Preview" }
            @if preview.rows == 0 { p { "No leg falls on the selected days." } }
            @else if rows.is_empty() { p { "Nothing would change." } }
            @else {
                p { b { (legs) } " would be " (self.participle) "." }
                (table("Series before and after the change", &rows))
                @if let Some(warning) = warning { (warning) }
                @for (end, clock) in [&series.departure, &series.arrival].into_iter().zip(clocks) {
                    @let is_copied = self.operation == Operation::Copy && matches!(clock, Clock::Offset(_));
                    @if *clock == Clock::Unknown || is_copied {
                        p.notice {
                            (end.airport) " has no time zone, so "
                            @if is_copied { "it keeps the UTC offset of the selected series, even across a clock change. " }
                            @else { "its time is read as UTC. " }
                            a href=(Address::new("/data/airports", [("find", end.airport.as_str())])) { "Set the time zone" }
                        }
                    }
                }
                @if !is_cancel { (action::type_mismatches(preview.counts(0)[1])) }
                @for warning in &preview.warnings { (sql::notice(warning)) }
                (preview.effects.render())
                (preview.controls(&if is_cancel { format!("Cancel {legs}") } else { "Save".to_owned() }, is_cancel, Some(note), "/flights"))
            }
        }
    }
}

/// Renders a warning if clock changes give the `new` series of a copy other block times than the `entered` local times
/// have in the period of `source`.
fn block_time_warning<'s>(
    source: &Series,
    entered: &Series,
    new: impl Iterator<Item = &'s Series>,
) -> Markup {
    let route = |it: &Series| [it.departure.airport.clone(), it.arrival.airport.clone()];
    let times = |it: &Series| [it.departure.local_minutes(), it.arrival.local_minutes()];
    let [departure, arrival] = times(entered);
    let expected =
        (arrival - source.arrival.utc_offset) - (departure - source.departure.utc_offset);
    let copies = new.filter(|it| route(it) == route(source) && times(it) == times(entered));
    let others: BTreeSet<i64> =
        copies.map(Series::block_time).filter(|it| *it != expected).collect();
    let others: Vec<String> = others.into_iter().map(time::duration).collect();
    html! {
        @if !others.is_empty() {
            p.notice {
                b { "The block time changes from " (time::duration(expected)) " to " (others.join(" or ")) }
                " on the days on which a clock change affects only one of the airports."
            }
        }
    }
}

/// Returns the series in `these` that have no counterpart in `others`. Duplicate legs form equal rows, so each
/// counterpart is used once.
fn only_in(these: &[TextRow], others: &[TextRow]) -> impl Iterator<Item = Series> + use<> {
    let mut remaining = these.to_vec();
    for other in others {
        if let Some(index) = remaining.iter().position(|row| row == other) {
            remaining.remove(index);
        }
    }
    remaining.into_iter().map(Series::new)
}

/// Renders series as a table. Each has a label and the label's class.
fn table(label: &str, rows: &[(&str, &str, Series)]) -> Markup {
    let table = html! {
        table.rows {
            thead { tr { (listing::unseen_heading("State")) @for (name, title, _) in COLUMNS { th.number[name == "legs"] { (title) } } } }
            tbody { @for (state, class, series) in rows { tr { td { span.badge.{ (class) } { (state) } } (series.cells(None)) } } }
        }
    };
    listing::frame(label, &table)
}
