//! The rows of `schedule_findings` that `schedule_violations` lacks, such as short stops of legs without a rotation.

use axum::extract::Query;
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Html, html};
use rotabase_planning::check::FindingKind;
use serde::Deserialize;

use crate::error::Result;
use crate::format::{KINDS, grouped, or_blank, time};
use crate::pages::common::{Reader, layout, listing};
use crate::sessions::{AuthenticatedRequest, array};

pub(super) const PATH: &str = "/violations/further";

const TITLE: &str = "Further findings";

/// The view checks every leg. Beyond this number of legs, the findings load after the Violations page.
const INLINE_LEGS_MAX: u64 = 10_000;

/// The part of the Violations page that has the further findings.
pub(super) struct FurtherFindings {
    pub(super) section: Html,
    /// Whether a finding is a violation, or `None` if the findings have not been read.
    pub(super) has_violations: Option<bool>,
}

/// A row of `schedule_findings`.
#[derive(Deserialize)]
struct Finding {
    is_violation: bool,
    kind: String,
    message: String,
    period: [String; 2],
    days: u64,
    /// `None` if the finding concerns no stored leg.
    first_leg: Option<String>,
}

/// The query parameter with the number of a page, from 0.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageNumber {
    page: usize,
}

/// Returns the first findings, or a link that loads them. A failure does not prevent the rest of the page.
pub(super) async fn first(request: &AuthenticatedRequest) -> FurtherFindings {
    let unread = |section| FurtherFindings { section, has_violations: None };
    let legs = request.row::<u64>("SELECT count(*) FROM legs", &[]).await;
    if legs.is_ok_and(|legs| legs > INLINE_LEGS_MAX) {
        return unread(html! {
            section { a href=(request.link(PATH)) data-part="view" { "Show further findings" } }
        });
    }

    read(request, 0).await.unwrap_or_else(|failure| {
        let message = failure.error.message;
        unread(html! { p.notice { "The view schedule_findings is unavailable: " (message) "." } })
    })
}

pub(super) async fn page(
    Reader(request): Reader,
    headers: HeaderMap,
    Query(PageNumber { page }): Query<PageNumber>,
) -> Response {
    let body = read(&request, page).await.map(|FurtherFindings { section, .. }| {
        html! {
            main.page {
                (layout::title("Violations", "", &html! {}))
                div data-part {
                    @if layout::is_empty(&section) { p.quiet { "No further findings." } }
                    (section)
                }
            }
        }
    });
    layout::part(&request, &headers, "/violations", TITLE, body).await
}

async fn read(request: &AuthenticatedRequest, page: usize) -> Result<FurtherFindings> {
    const ORDER: &str = "ORDER BY severity, days DESC, first_day, message";
    let sql = format!(
        "SELECT severity = 'violation' AS is_violation,
            kind, message, first_day AS period, last_day, days,
            (SELECT id FROM unnest(leg_ids) affected (id) JOIN legs USING (id)
                ORDER BY departure_time LIMIT 1) AS first_leg
        FROM (SELECT * FROM schedule_findings
            WHERE kind <> ALL ($1::text[]) {ORDER} {}) shown {ORDER}",
        listing::limit(page)
    );
    let rows: Vec<Finding> =
        request.query(sql, vec![array(KINDS.iter().map(|it| it.kind))]).await?;

    let headings =
        html! { th { "Finding" } th { "Severity" } th { "Period" } th.number { "Days" } };
    let body = html! { @for it in rows.iter().take(listing::ROWS) { (row(request, it)) } };
    let section = html! {
        @if !rows.is_empty() {
            section #further {
                h2 { (TITLE) }
                p.quiet { "These findings cover the whole schedule, including unassigned legs. Filters and counts of violations omit them." }
                (listing::table(TITLE, "rows", &headings, &body))
                (listing::pages(&request.link(PATH), page, rows.len()))
            }
        }
    };
    let has_violations = Some(rows.iter().any(|it| it.is_violation));
    Ok(FurtherFindings { section, has_violations })
}

fn row(request: &AuthenticatedRequest, finding: &Finding) -> Html {
    let Finding { is_violation, kind, message, period: [first_day, last_day], days, first_leg } =
        finding;
    let known = FindingKind::ALL.iter().find(|it| it.name() == kind);
    html! {
        tr {
            td { a href=(request.link_to_leg(or_blank(first_leg))) { (known.map_or(kind.as_str(), |it| it.title())) ": " (message) } }
            td { @if *is_violation { span.badge.bad { "Violation" } } @else { span.badge.warned { "Warning" } } }
            td.tight { (time::period(first_day, last_day)) }
            td.number { (grouped(days)) }
        }
    }
}
