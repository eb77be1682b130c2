//! The downloads of the Data page. The form's requests for SSIM files and messages are checked first, because a file
//! cannot show the legs that it omits.

use axum::extract::{Path, Query, RawQuery};
use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::export_form;
use super::marks::{Mark, Marks};
use crate::error::Result;
use crate::exchange::export::{ExportOptions, download, try_schedule};
use crate::format::{counted, encoded};
use crate::pages::common::{Reader, layout};
use crate::sessions::AuthenticatedRequest;

const TITLE: &str = "Export";

/// The query parameters that the form adds to the options of an export.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct FormParams {
    /// Whether to show the export's warnings before the download.
    check: bool,
    /// The receiver of messages.
    partner: String,
}

/// Downloads a file such as `legs.csv` or `schedule.xlsx`. An error is shown as a page.
pub(super) async fn answer(
    Reader(request): Reader,
    Path(file): Path<String>,
    Query(mut options): Query<ExportOptions>,
    Query(form): Query<FormParams>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let (name, format) = file.rsplit_once('.').unwrap_or((&file, ""));
    options.format = format.to_owned();
    options.table = (name != "schedule").then(|| name.to_owned());
    let marks = Marks::read(&request, &headers);
    let response = respond(&request, options, &form, marks, &query.unwrap_or_default()).await;
    layout::or_error(&request, "/data", TITLE, response).await
}

/// Completes the times of messages from the marks and the clock, and writes them so that they sort as text.
async fn complete_times(
    request: &AuthenticatedRequest,
    options: &mut ExportOptions,
    partner: &str,
    marks: &Marks,
) -> Result<()> {
    const TIMES: &str = "SELECT to_char(nullif($1, '')::timestamptz, $3), to_char(coalesce(nullif($2, '')::timestamptz, now()), $3)";
    const FORMAT: &str = "YYYY-MM-DD\"T\"HH24:MI:SS.US";
    let next = Mark::new(partner, options);
    let since = Some(options.since.trim()).filter(|it| !it.is_empty()).or(marks.sent_until(&next));
    let times: [String; 2] =
        request.row(TIMES, &[since.unwrap_or_default(), &options.until, FORMAT]).await?;
    // An infinite time has no such form, and stays as it is.
    for (option, time) in [&mut options.since, &mut options.until].into_iter().zip(times) {
        if !time.is_empty() {
            *option = time;
        }
    }
    Ok(())
}

async fn respond(
    request: &AuthenticatedRequest,
    mut options: ExportOptions,
    form: &FormParams,
    marks: Marks,
    query: &str,
) -> Result<Response> {
    let is_messages = options.format == "ssm";
    if is_messages {
        complete_times(request, &mut options, &form.partner, &marks).await?;
    }
    let mark = Mark::new(&form.partner, &options);
    if form.check && (is_messages || options.format == "ssim") {
        // A receiver ignores SSMs for a day that has had an ASM.
        options.asm_until = marks.asm_until(&mark).max(&options.asm_until).to_owned();
        let tried = try_schedule(request, &options).await?;
        if is_messages || !tried.notices.is_empty() {
            let skipped =
                marks.sent_until(&mark).filter(|it| is_messages && *it < options.since.as_str());
            let warnings = html! {
                @if let Some(time) = skipped {
                    p.notice { "The changes between " (shown(time)) " and " (shown(&options.since)) " UTC have not been downloaded for these flights." }
                }
                @if is_messages { (mark_warnings(request, &marks, &mark)) }
                @for it in &tried.notices { (layout::notice(it)) }
            };
            let body = confirmation(request, (&options, &mark), tried.value, &warnings, query);
            return Ok(layout::page(request, "/data", TITLE, html! {}, body).await);
        }
    }
    let mut response = download(request, &options).await?;
    if is_messages {
        response
            .headers_mut()
            .extend(marks.cookie_with(request, mark).map(|it| (header::SET_COOKIE, it)));
    }
    Ok(response)
}

/// Warns of earlier downloads after which the partner can have values that these messages do not correct.
fn mark_warnings(request: &AuthenticatedRequest, marks: &Marks, next: &Mark) -> Markup {
    let overlapping: Vec<&Mark> = marks.overlapping(next).collect();
    html! {
        @if marks.is_from_other_database(next, &request.console.database.stamp_source()) {
            p.notice { "The database has been restored or replaced since the previous download, so the partner may have changes that it has lost. Send a full SSIM file." }
        }
        @if !overlapping.is_empty() {
            div.notice {
                p { "The partner has received other selections in this time. If one of their changes was reverted afterwards, these messages lack the correction. Continue those downloads first:" }
                ul { @for it in overlapping { li { (export_form::continuation(request, it)) } } }
            }
        }
    }
}

/// Formats a time of a mark without the fraction of its second.
fn shown(time: &str) -> String {
    time.split_once('.').map_or(time, |(seconds, _)| seconds).replace('T', " ")
}

/// Returns the address of the checked download, in which the times no longer depend on the clock or the marks.
fn checked_address(options: &ExportOptions, query: &str) -> String {
    let times = [
        ("since=", &options.since),
        ("until=", &options.until),
        ("asm_until=", &options.asm_until),
    ];
    let is_kept = |it: &&str| {
        !it.starts_with("check=") && !times.iter().any(|(name, _)| it.starts_with(name))
    };
    let kept = query.split('&').filter(is_kept).map(str::to_owned);
    let parameters = kept.chain(times.map(|(name, time)| format!("{name}{}", encoded(time))));
    format!("?{}", parameters.collect::<Vec<_>>().join("&"))
}

fn confirmation(
    request: &AuthenticatedRequest,
    (options, mark): (&ExportOptions, &Mark),
    legs: u64,
    warnings: &Markup,
    query: &str,
) -> Markup {
    html! {
        main.page {
            (layout::title(TITLE, "", &html! {}))
            section.box {
                @if options.format == "ssm" {
                    h2 { (export_form::title(mark)) }
                    p {
                        "The messages change " b { (counted(legs, "leg")) } ". They cover the time from "
                        (shown(&options.since)) " to " (shown(&options.until)) " UTC."
                        @if !options.asm_until.is_empty() { " Days up to " (options.asm_until) " are written as ASMs." }
                    }
                } @else {
                    p { "The file has " b { (counted(legs, "leg")) } ", and is incomplete." }
                }
                (warnings)
                p.actions { a.button.main href=(checked_address(options, query)) { "Download" } " " a.button href=(request.link("/data")) { "Back" } }
            }
        }
    }
}
