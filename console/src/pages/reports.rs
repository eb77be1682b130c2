//! The Reports page.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use rotabase_sheets::tables::Kind;
use serde::Deserialize;

use super::common::{Reader, layout, listing};
use crate::error::Result;
use crate::exchange::reports::{REPORTS, Selection};
use crate::format::time;
use crate::sessions::AuthenticatedRequest;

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
        if view.format == "xlsx" {
            return selection.download(&request).await;
        }
        let body = body(&request, &selection, view.page).await;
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
        [selection.station] = request.row(BUSIEST, &[]).await?;
    }
    Ok(selection)
}

async fn body(
    request: &AuthenticatedRequest,
    selection: &Selection,
    page: usize,
) -> Result<Markup> {
    let (report, Selection { from, to, station, .. }) = (selection.report()?, selection);
    let rows = request
        .query(format!("{} {}", selection.query()?, listing::limit(page)), Vec::new())
        .await?;
    let address = request.link("/reports").and([
        ("report", report.name),
        ("from", from),
        ("to", to),
        ("station", station),
    ]);
    let table = html! {
        table.rows.report {
            thead { tr { @for column in report.columns { th.number[column.is_number()] { (column.name) } } } }
            tbody {
                @for row in rows.iter().take(listing::ROWS) {
                    tr {
                        @for (column, value) in report.columns.iter().zip(row) {
                            @let value = value.as_deref().unwrap_or_default();
                            td.number[column.is_number()] { @if column.kind == Kind::Date { (time::day(value)) } @else { (value) } }
                        }
                    }
                }
            }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Reports", report.method, &html! {}))
            div.bar {
                nav.tabs aria-label="Reports" {
                    @for it in &REPORTS { a href=(address.with("report", it.name)) aria-current=[(it.name == report.name).then_some("true")] { (it.title) } }
                }
            }
            form.box.fields method="get" action=(request.link("/reports")) aria-label="Selection" {
                input type="hidden" name="report" value=(report.name);
                @if report.name == "station" { label { span { "Station" } input name="station" value=(station) size="5" maxlength="3"; } }
                label { span { "Period from" } input type="date" name="from" value=(from); }
                label { span { "Period to" } input type="date" name="to" value=(to); }
                button.main type="submit" { "Show" }
                button type="submit" name="format" value="xlsx" { "Download for Excel" }
            }
            @if rows.is_empty() { p.empty.box { "The report has no rows." } } @else { (listing::frame(report.title, &table)) }
            (listing::pages(&address, page, rows.len()))
        }
    })
}
