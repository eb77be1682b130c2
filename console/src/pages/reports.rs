//! The Reports page.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use rotabase_sheets::tables::Kind;
use serde::Deserialize;

use super::common::{Reader, layout, listing};
use crate::error::Result;
use crate::exchange::reports::{REPORTS, Report, SEASON_FLEET, Selection};
use crate::format::{Address, counted, or_blank, time};
use crate::sessions::{AuthenticatedRequest, TextRow};

/// The query parameters besides the selection.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct View {
    page: usize,
    /// `xlsx` for a download.
    format: String,
}

pub(super) async fn page(
    Reader(request): Reader,
    Query(selection): Query<Selection>,
    Query(view): Query<View>,
) -> Response {
    let response = async {
        let selection = with_station(&request, selection).await?;
        selection.report()?;
        if let Err(refusal) = selection.query() {
            let body = body(&request, &selection, 0, &layout::error(&refusal)).await;
            return Ok(layout::rejection(&request, "/reports", "Reports", &refusal, body).await);
        }
        if view.format == "xlsx" {
            return selection.download(&request).await;
        }
        let rows = rows(&request, &selection, view.page).await?;
        let body = body(&request, &selection, view.page, &rows).await;
        Ok(layout::answer(&request, "/reports", "Reports", html! {}, body).await)
    };
    layout::or_error(&request, "/reports", "Reports", response.await).await
}

/// Selects the busiest station for the report of a station, unless the user has chosen one.
async fn with_station(
    request: &AuthenticatedRequest,
    mut selection: Selection,
) -> Result<Selection> {
    const BUSIEST: &str =
        "SELECT departure_airport FROM legs GROUP BY 1 ORDER BY count(*) DESC, 1 LIMIT 1";
    if selection.report == "station" && selection.station.trim().is_empty() {
        selection.station = request.first(BUSIEST, &[]).await?.unwrap_or_default();
    }
    Ok(selection)
}

fn address(request: &AuthenticatedRequest, selection: &Selection) -> Address {
    let Selection { report, from, to, station } = selection;
    let fields = [("report", report.as_str()), ("from", from), ("to", to), ("station", station)];
    request.link("/reports").and(fields)
}

/// Renders one page of the report.
async fn rows(request: &AuthenticatedRequest, selection: &Selection, page: usize) -> Result<Html> {
    let rows: Vec<TextRow> = request
        .query(format!("{} {}", selection.query()?, listing::limit(page)), Vec::new())
        .await?;
    Ok(html! {
        @if rows.is_empty() { p.empty.box { "The report has no rows." } } @else { (table(selection.report()?, &rows[..rows.len().min(listing::ROWS)])) }
        (listing::pages(&address(request, selection), page, rows.len()))
    })
}

/// Renders the tabs and the form above `content`, which has the rows or the error of the selection.
async fn body(
    request: &AuthenticatedRequest,
    selection: &Selection,
    page: usize,
    content: &Html,
) -> Result<Html> {
    let (report, Selection { from, to, station, .. }) = (selection.report()?, selection);
    let address = address(request, selection);
    let has_season = report.name == SEASON_FLEET.name && page == 0;

    Ok(html! {
        main.page {
            (layout::title("Reports", if has_season { "" } else { report.method }, &html! {}))
            div.bar {
                nav.tabs aria-label="Reports" {
                    @for it in &REPORTS { a href=(address.with("report", it.name)) aria-current=[(it.name == report.name).then_some("true")] { (it.title) } }
                }
            }
            @if has_season {
                (season_fleet(request).await)
                section { h2 { "By day" } p.quiet { (report.method) } }
            }
            form.box.fields method="get" action=(request.link("/reports")) aria-label="Selection" {
                input type="hidden" name="report" value=(report.name);
                @if report.name == "station" { label { span { "Station" } input name="station" value=(station) size="5" maxlength="3"; } }
                label { span { "Period from" } input type="date" name="from" value=(from); }
                label { span { "Period to" } input type="date" name="to" value=(to); }
                button.main type="submit" { "Show" }
                button type="submit" name="format" value="xlsx" { "Download for Excel" }
            }
            (content)
        }
    })
}

/// A row of [`SEASON_FLEET`].
#[derive(Deserialize)]
struct FleetRow {
    #[serde(rename = "aircraft_type")]
    cells: TextRow,
    needed: u64,
    note: Option<String>,
}

/// Renders the number of aircraft that the whole schedule needs. A failure does not prevent the rest of the page.
async fn season_fleet(request: &AuthenticatedRequest) -> Html {
    let rows: Vec<FleetRow> = match request.rows(SEASON_FLEET.query, &[]).await {
        Ok(rows) => rows,
        Err(failure) => {
            return html! { p.notice { "Could not count the season's aircraft: " (failure.error.message) "." } };
        }
    };

    let total: u64 = rows.iter().map(|it| it.needed).sum();
    let is_lower_bound = rows.iter().any(|it| it.note.is_some());
    let rows: Vec<TextRow> = rows.into_iter().map(|it| it.cells).collect();

    html! {
        @if !rows.is_empty() {
            section {
                h2 { "The season needs " @if is_lower_bound { "at least " } (counted(total, "aircraft")) }
                p.quiet { (SEASON_FLEET.method) }
                (table(&SEASON_FLEET, &rows))
            }
        }
    }
}

fn table(report: &Report, rows: &[TextRow]) -> Html {
    let headings =
        html! { @for column in report.columns { th.number[column.is_number()] { (column.name) } } };
    let body = html! {
        @for row in rows {
            tr {
                @for (column, value) in report.columns.iter().zip(row) {
                    @let value = or_blank(value);
                    td.number[column.is_number()] { @if column.kind == Kind::Date { (time::day(value)) } @else { (value) } }
                }
            }
        }
    };
    listing::table(report.title, "rows report", &headings, &body)
}
