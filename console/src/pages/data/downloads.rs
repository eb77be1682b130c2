//! The downloads of the Data page. The form's requests for SSIM files and messages are checked first, because a file
//! cannot show its notices.

use axum::extract::{Path, Query, RawQuery};
use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Html, html};
use rotabase_database::internal::session::Cause;
use rotabase_database::internal::session::outcome::{ChangedFlight, Listed};
use rotabase_queries::error::SqlState;
use serde::Deserialize;

use super::export_cookies::{options_cookie, remembered_options};
use super::marks::{Mark, Marks};
use super::{export_breaches, export_form, notices};
use crate::error::{HttpError, Result};
use crate::exchange::export::{
    ExportOptions, ExportSummary, PublishingOptions, download, try_schedule, verified,
};
use crate::format::{counted, encoded, time};
use crate::pages::common::{Reader, layout, listing, wording};
use crate::sessions::AuthenticatedRequest;

const TITLE: &str = "Export";

const OMIT_UNWRITABLE: &str = "omit_unwritable=true";

/// The format in which the times of marks sort as text.
const MARK_FORMAT: &str = "YYYY-MM-DD\"T\"HH24:MI:SS.US";

/// The query parameters that the form adds to the options of an export.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct FormParams {
    /// Whether to show the export's warnings before the download.
    check: bool,
    /// The fingerprint of the SSIM export that the user has reviewed.
    reviewed: Option<u32>,
    /// Whether the request has the form's publishing options, which replace the remembered ones even if they are empty.
    remember: bool,
    /// The receiver of an SSIM file or of messages.
    partner: String,
}

impl FormParams {
    fn wants_review(&self) -> bool {
        self.check || self.reviewed.is_some()
    }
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
    if form.check && !form.remember && options.publishing == PublishingOptions::default() {
        options.publishing = remembered_options(&request, &headers);
    }

    let marks = Marks::read(&request, &headers);
    let query = query.unwrap_or_default();
    let response = respond(&request, options, &form, marks, &query).await;
    let refusal = match response {
        Ok(response) => return response,
        Err(refusal) => for_planners(refusal),
    };

    let body = html! {
        main.page.message {
            (layout::refused(&refusal, &request.login.role))
            p.actions {
                @if has_unwritable_legs(&refusal) && !query.contains(OMIT_UNWRITABLE) {
                    a.button href={ "?" (query) "&" (OMIT_UNWRITABLE) } { "Download without these legs" } " "
                }
                a.button href=(request.link("/data")) { "Back" }
            }
        }
    };
    layout::rejection(&request, "/data", TITLE, &refusal, Ok(body)).await
}

/// Returns whether an export has failed for legs that SSIM cannot represent.
fn has_unwritable_legs(refusal: &HttpError) -> bool {
    matches!(refusal.cause.as_deref(), Some(Cause::UnwritableLegs { .. }))
}

/// Names the form's field in place of an option of COPY.
fn for_planners(mut refusal: HttpError) -> HttpError {
    if has_unwritable_legs(&refusal) {
        refusal = refusal.with_hint("Correct these legs, or download the others.");
    }
    let error = &mut refusal.error;
    error.message = match (error.state, error.column.as_deref()) {
        (SqlState::INVALID_PARAMETER_VALUE, Some(field @ ("configurations" | "terminals"))) => {
            format!("The list under \"{}\" cannot be read.", wording::capitalised(field))
        }
        _ => wording::capitalised(&error.message),
    };
    refusal
}

/// Completes the times of messages from the marks and the clock, and writes them so that they sort as text.
async fn complete_times(
    request: &AuthenticatedRequest,
    options: &mut ExportOptions,
    partner: &str,
    marks: &Marks,
) -> Result<()> {
    const TIMES: &str = "SELECT to_char(nullif($1, '')::timestamptz, $3), to_char(coalesce(nullif($2, '')::timestamptz, now()), $3)";
    let next = Mark::new(partner, options);
    let since = Some(options.since.trim()).filter(|it| !it.is_empty()).or(marks.sent_until(&next));
    let times: [Option<String>; 2] =
        request.row(TIMES, &[since.unwrap_or_default(), &options.until, MARK_FORMAT]).await?;
    // An infinite time has no such form, and stays as it is.
    for (option, time) in [&mut options.since, &mut options.until].into_iter().zip(times) {
        if let Some(time) = time.filter(|it| !it.is_empty()) {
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
    // Messages describe the plan, so they cannot continue a scenario's file.
    if options.format == "ssim" && !form.partner.trim().is_empty() && request.scenario.is_none() {
        options.as_of = request.row("SELECT to_char(now(), $1)", &[MARK_FORMAT]).await?;
    }

    options.find_omissions(request).await?;

    let needs_check = form.wants_review() || options.as_of.is_some();
    if needs_check && (is_messages || options.format == "ssim") {
        return check(request, options, form, &marks, query).await;
    }

    let mut response = download(request, &options).await?;
    if is_messages {
        let (cookie, _) = marks.cookie_with(request, Mark::new(&form.partner, &options));
        response.headers_mut().extend(cookie.map(|it| (header::SET_COOKIE, it)));
    }
    Ok(response)
}

/// Tries an export, and returns the page that precedes its download. An SSIM file is returned at once if it is
/// unchanged since its review, or needs none.
async fn check(
    request: &AuthenticatedRequest,
    mut options: ExportOptions,
    form: &FormParams,
    marks: &Marks,
    query: &str,
) -> Result<Response> {
    let is_messages = options.format == "ssm";
    let mut mark = Mark::new(&form.partner, &options);
    // A receiver ignores SSMs for a day that has had an ASM.
    options.asm_until = marks.asm_until(&mark).max(&options.asm_until).to_owned();
    mark = Mark::new(&form.partner, &options);
    let tried = try_schedule(request, &options).await?;

    let file_mark =
        options.as_of.as_ref().map(|it| Mark::of_file(&form.partner, &options, it, marks));
    // A file without legs has no carrier record, so it cancels nothing.
    let has_cancellations = options.selects_whole_days()? && tried.value.legs > 0;
    let kept_time = marks.sent_until(&mark).filter(|_| !has_cancellations);

    let cookie = options_cookie(request, &options.publishing);
    let is_forgotten = form.remember && cookie.is_none();
    let is_reviewed = !form.wants_review() || form.reviewed == Some(tried.value.fingerprint);
    let breaches =
        if is_reviewed { Vec::new() } else { export_breaches::warnings(request, &options).await? };
    let has_warnings = is_forgotten || !tried.notices.is_empty() || !breaches.is_empty();
    // A response has space for one cookie, so the review sets the options, and the download the mark.
    let needs_review =
        !is_reviewed && (form.reviewed.is_some() || has_warnings || file_mark.is_some());

    let mut response = if is_messages || needs_review {
        let skipped =
            marks.sent_until(&mark).filter(|it| is_messages && *it < options.since.as_str());
        let warnings = html! {
            @if form.reviewed.is_some() { p.notice { "The schedule has changed since your review. Review the export again." } }
            @if let Some(time) = skipped {
                p.notice { "The changes between " (shown(time)) " and " (shown(&options.since)) " UTC have not been downloaded for these flights." }
            }
            @if is_messages { (mark_warnings(request, marks, &mark)) }
            @if let Some(mark) = &file_mark { (file_mark_notice(request, marks, mark, kept_time)) }
            @if is_forgotten { p.notice { "The options apply to this download, but are too long for the browser to remember." } }
            @for it in &tried.notices { (notices::render(it)) }
            @for it in &breaches { (it) }
        };
        let body = confirmation(request, (&options, &mark), &tried.value, &warnings, query);
        layout::page(request, "/data", TITLE, html! {}, body).await
    } else {
        // Without a partner, the download reads a later snapshot than the check.
        let checksum = tried.value.checksum;
        download(request, &options).await?.map(|file| verified(file, checksum))
    };

    let cookie = match file_mark.filter(|_| !needs_review && kept_time.is_none()) {
        Some(mark) => marks.cookie_with(request, mark).0,
        None => cookie.filter(|_| form.remember),
    };
    response.headers_mut().extend(cookie.map(|it| (header::SET_COOKIE, it)));
    Ok(response)
}

/// States where a partner's next messages start after an SSIM file: at the `kept_time`, or else at that file.
fn file_mark_notice(
    request: &AuthenticatedRequest,
    marks: &Marks,
    mark: &Mark,
    kept_time: Option<&str>,
) -> Html {
    html! {
        @if let Some(time) = kept_time {
            p.notice {
                "The file has only some of the legs, so it does not replace messages: it lacks cancellations. The next messages for "
                b { (mark.partner) } " still start on " (shown(time)) " UTC. Send them together with this file."
            }
        } @else {
            p { "The next messages for " b { (mark.partner) } " continue from this file." }
            (displaced_marks(request, marks, mark))
        }
    }
}

fn displaced_marks(request: &AuthenticatedRequest, marks: &Marks, next: &Mark) -> Html {
    let (_, dropped) = marks.cookie_with(request, next.clone());
    html! {
        @if !dropped.is_empty() {
            div.notice {
                p { "After this download, the browser has no space to remember these ones. Note their times for \"Changes since\":" }
                ul { @for it in &dropped { li { (export_form::title(it)) ", sent until " (it.until.replace('T', " ")) " UTC" } } }
            }
        }
    }
}

/// Warns of earlier downloads after which the partner can have values that these messages do not correct, and of
/// the marks that this download displaces.
fn mark_warnings(request: &AuthenticatedRequest, marks: &Marks, next: &Mark) -> Html {
    let overlapping: Vec<&Mark> = marks.overlapping(next).collect();
    html! {
        @if marks.is_from_other_database(next, &request.console.database.stamp_source()) {
            p.notice { "The database has been restored or replaced since the previous download, so the partner may have changes that it has lost. Send a full SSIM file." }
        }
        @if marks.adds_ferries(next) {
            p.notice { "The partner's earlier downloads omitted ferry flights, but these messages include them. To omit them, go back and select \"Omit\" under \"Ferry flights\"." }
        }
        (displaced_marks(request, marks, next))
        @if !overlapping.is_empty() {
            div.notice {
                p { "The partner has received other selections in this time. If one of their changes was reverted afterwards, these messages lack the correction. Continue those downloads first:" }
                ul { @for it in overlapping { li { (export_form::continuation(request, it)) } } }
            }
        }
    }
}

/// Formats a time of a mark as `Mon 2 Nov 2026 08:05`.
fn shown(at: &str) -> String {
    format!("{} {}", time::day(at), time::clock(at))
}

/// Returns the address of the checked download, which no longer depends on the clock or the cookies.
fn checked_address(options: &ExportOptions, fingerprint: u32, query: &str) -> String {
    let fingerprint = fingerprint.to_string();
    let mut fixed = options.publishing.of_format(&options.format);
    fixed.push(("since", &*options.since));
    fixed.push(("until", &*options.until));
    fixed.push(("asm_until", &*options.asm_until));
    if options.format == "ssim" {
        fixed.push(("reviewed", fingerprint.as_str()));
    }

    let is_kept = |parameter: &&str| {
        let name = parameter.split('=').next().unwrap_or_default();
        name != "check" && fixed.iter().all(|it| it.0 != name)
    };
    let kept = query.split('&').filter(is_kept).map(str::to_owned);
    let parameters = kept.chain(fixed.iter().map(|(name, it)| format!("{name}={}", encoded(it))));
    format!("?{}", parameters.collect::<Vec<_>>().join("&"))
}

fn confirmation(
    request: &AuthenticatedRequest,
    (options, mark): (&ExportOptions, &Mark),
    ExportSummary { legs, changed_flights, fingerprint, .. }: &ExportSummary,
    warnings: &Html,
    query: &str,
) -> Html {
    html! {
        main.page {
            (layout::title(TITLE, "", &html! {}))
            section.box {
                @if options.format == "ssm" {
                    h2 { (export_form::title(mark)) }
                    p {
                        "The messages change " b { (counted(legs, "leg")) } ". They cover the time from "
                        (shown(&options.since)) " to " (shown(&options.until)) " UTC."
                        @if !options.asm_until.is_empty() { " Days up to " (time::day(&options.asm_until)) " are written as ASMs." }
                    }
                } @else {
                    p { "The file has " b { (counted(legs, "leg")) } "." }
                }
                (warnings)
                @if changed_flights.count > 0 { (flight_table(changed_flights)) }
                p.actions { a.button.main href=(checked_address(options, *fingerprint, query)) { "Download" } " " a.button href=(request.link("/data")) { "Back" } }
            }
        }
    }
}

fn flight_table(flights: &Listed<ChangedFlight>) -> Html {
    let headings = html! {
        th { "Flight" } th { "First day" } th { "Last day" }
        th.number { "New days" } th.number { "Changed days" } th.number { "Cancelled days" }
    };
    let body = html! {
        @for it in &flights.items { tr {
            td { (it.flight) } td { (time::day(&it.first_day)) } td { (time::day(&it.last_day)) }
            @for days in [it.added, it.changed, it.cancelled] { td.number { (days) } }
        } }
    };
    html! {
        (listing::table("Changed flights", "rows", &headings, &body))
        @if usize::try_from(flights.count) != Ok(flights.items.len()) {
            p.quiet { "These are the first " (flights.items.len()) " of " (counted(flights.count, "changed flight")) "." }
        }
    }
}
