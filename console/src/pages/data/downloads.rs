//! The downloads of the Data page. The form's requests for SSIM files and messages are checked first, because a file
//! cannot show the legs that it omits.

use axum::extract::{Path, Query, RawQuery};
use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use crate::error::Result;
use crate::exchange::export::{ExportOptions, download, try_schedule};
use crate::format::{counted, encoded};
use crate::pages::common::{Reader, layout};
use crate::sessions::{AuthenticatedRequest, cookie};

const TITLE: &str = "Export";

/// The time for which a browser remembers its last download of messages, in seconds. Browsers allow 400 days.
const REMEMBERED_SECONDS: u64 = 400 * 86_400;

/// The query parameter that the form adds to the options of an export.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct FormParams {
    /// Whether to show the export's warnings before the download.
    check: bool,
}

fn cookie_name(visit: &AuthenticatedRequest) -> String {
    format!("{}_sent", visit.console.cookie)
}

/// Returns the end of the browser's last download of messages, and its last date for ASMs.
pub(super) fn last_messages<'h>(
    visit: &AuthenticatedRequest,
    headers: &'h HeaderMap,
) -> (&'h str, &'h str) {
    cookie(headers, &cookie_name(visit)).and_then(|it| it.split_once('|')).unwrap_or_default()
}

/// Downloads a file such as `legs.csv` or `schedule.xlsx`. An error is shown as a page.
pub(super) async fn answer(
    Reader(visit): Reader,
    Path(file): Path<String>,
    Query(mut options): Query<ExportOptions>,
    Query(form): Query<FormParams>,
    RawQuery(query): RawQuery,
) -> Response {
    let (name, format) = file.rsplit_once('.').unwrap_or((&file, ""));
    options.format = format.to_owned();
    options.table = (name != "schedule").then(|| name.to_owned());
    let response = respond(&visit, options, form.check, &query.unwrap_or_default()).await;
    layout::or_error(&visit, "/data", TITLE, response).await
}

async fn respond(
    visit: &AuthenticatedRequest,
    mut options: ExportOptions,
    checks: bool,
    query: &str,
) -> Result<Response> {
    const NOW: &str = "SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS.US')";
    let is_messages = options.format == "ssm";
    if is_messages && options.until.is_empty() {
        [options.until] = visit.row(NOW, &[]).await?;
    }
    if checks && (is_messages || options.format == "ssim") {
        let tried = try_schedule(visit, &options).await?;
        if is_messages || !tried.notices.is_empty() {
            let own = query
                .split('&')
                .filter(|it| !it.starts_with("check=") && !it.starts_with("until="));
            let address =
                format!("?{}&until={}", own.collect::<Vec<_>>().join("&"), encoded(&options.until));
            let warnings = html! { @for it in &tried.notices { (layout::notice(it)) } };
            let body = confirmation(visit, &options, tried.value, &warnings, &address);
            return Ok(layout::page(visit, "/data", TITLE, html! {}, body).await);
        }
    }
    let mut response = download(visit, &options).await?;
    let sent = format!("{}|{}", options.until, options.asm_until);
    if is_messages && sent.bytes().all(|it| it.is_ascii_alphanumeric() || b"|:.+- ".contains(&it)) {
        let cookie = format!(
            "{}={sent}; Path=/data; Max-Age={REMEMBERED_SECONDS}; HttpOnly; SameSite=Lax",
            cookie_name(visit)
        );
        response.headers_mut().extend(cookie.parse().ok().map(|value| (header::SET_COOKIE, value)));
    }
    Ok(response)
}

fn confirmation(
    visit: &AuthenticatedRequest,
    options: &ExportOptions,
    legs: u64,
    warnings: &Markup,
    address: &str,
) -> Markup {
    html! {
        main.page {
            (layout::title(TITLE, "", &html! {}))
            section.box {
                @if options.format == "ssm" {
                    p {
                        "The messages change " b { (counted(legs, "leg")) } ". They cover the time from "
                        (options.since.replace('T', " ")) " to " (options.until.replace('T', " ")) " UTC."
                    }
                } @else {
                    p { "The file has " b { (counted(legs, "leg")) } ", and is incomplete." }
                }
                (warnings)
                p.actions { a.button.main href=(address) { "Download" } " " a.button href=(visit.link("/data")) { "Back" } }
            }
        }
    }
}
