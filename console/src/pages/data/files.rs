//! The Import and export tab of the Data page.

use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Html, html};
use rotabase_sheets::tables::TABLES;

use super::export_form;
use super::rows::tabs;
use crate::error::Result;
use crate::format::or_blank;
use crate::pages::common::{Reader, layout};
use crate::sessions::{AuthenticatedRequest, may_write};

const TITLE: &str = "Import and export";

pub(super) async fn page(Reader(request): Reader, headers: HeaderMap) -> Response {
    let more = html! {
        @for module in request.console.files.import_modules() { link rel="modulepreload" href=(module); }
        (layout::script(&request, "pages/load.js"))
        (layout::script(&request, "pages/partner.js"))
    };
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
    let host = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let body = body(&request, host, &headers).await;
    layout::answer(&request, "/data", TITLE, more, body).await
}

async fn body(request: &AuthenticatedRequest, host: &str, headers: &HeaderMap) -> Result<Html> {
    const STATE: &str = concat!(
        "SELECT ",
        may_write!("'legs'", "INSERT"),
        " AND ",
        may_write!("'legs'", "UPDATE"),
        ",
        pg_is_in_recovery(), current_setting('port', true), \
            has_table_privilege('scenarios', 'INSERT')"
    );
    let (may_load, is_replica, port, may_start): (bool, bool, Option<String>, bool) =
        request.row(STATE, &[]).await?;
    let is_empty = request.has_no_legs().await?;
    let port = or_blank(&port);
    let connection = format!("host={host} port={port} user={} dbname=rotabase", request.login.role);
    Ok(html! {
        main.page.files.administered[request.is_administrator()] {
            div.title { h1 { (TITLE) } }
            div.bar { (tabs(request, "")) }
            div.halves {
                @if may_load || may_start { section.box {
                    h2 { @if is_empty { "No legs yet: import a schedule" } @else { "Import" } }
                    @if is_replica {
                        p.quiet { "This node is a read replica. Import files on a node that accepts writes." }
                    } @else if may_load {
                        (import_form(request, !is_empty, may_start && request.scenario.is_none()))
                        details.psql hidden[request.scenario.is_some()] {
                            summary { "For very large files use psql" }
                            pre.plan { "psql \"" (connection) "\" -c \"\\copy schedule FROM 'schedule.ssim'\"" }
                        }
                    } @else {
                        p.quiet { "To try a file, start a scenario in the header and import it there." }
                    }
                } }
                section.box { h2 { "Export" } (export_form::render(request, headers)) }
            }
        }
    })
}

fn import_form(request: &AuthenticatedRequest, has_legs: bool, offers_scenario: bool) -> Html {
    html! {
        form #load action=(request.link("/data/load")) {
            label.drop hidden {
                input type="file" name="file";
                b { "Drop a file here, or choose one" }
                span.quiet { "SSIM, SSM or ASM messages, Excel, OpenDocument or CSV. You see a preview before anything changes." }
            }
            noscript { p.notice { "Importing files requires JavaScript." } }
            fieldset #choices hidden {
                legend.unseen { "Import options" }
                div.fields {
                    label { span { "File type" } select name="type" {
                        option value="auto" { "Detect" }
                        option value="ssim" { "Schedule (SSIM)" }
                        option value="messages" { "SSM or ASM messages" }
                        option value="xlsx" { "Workbook" }
                        @for table in &TABLES { option value=(table.name) { (table.title) " (CSV)" } }
                    } }
                    label data-for="table complete partial baseline" { span { "Import as" } select name="mode" {
                        option value="" { "Add or update rows" }
                        option value="complete" { "Complete schedule" }
                        option value="partial" { "Partial schedule" }
                        option value="baseline" { "Previous version" }
                        option value="ask" hidden disabled { "Choose…" }
                    } }
                    label data-for="complete baseline" { span { "Period from" } input type="date" name="first_day"; }
                    label data-for="complete baseline" { span { "Period to" } input type="date" name="last_day"; }
                    label data-answer { span { "Times without a mode" } select name="time_mode" {
                        option value="" { "Not stated" }
                        option value="utc" { "UTC" }
                        option value="local" { "Local time" }
                    } }
                    label data-answer { span { "Order of dates" } select name="date_order" {
                        option value="" { "Detect" }
                        option value="dmy" { "Day first" }
                        option value="mdy" { "Month first" }
                        option value="ymd" { "Year first" }
                    } }
                    label data-answer { span { "Carrier, if missing" } input name="carrier" size="4" maxlength="3" autocomplete="off" spellcheck="false"; }
                    label data-answer {
                        span { "Date or period, if missing" }
                        input name="date" size="26" placeholder="e.g. 2027-01-11/2027-01-17" autocomplete="off" spellcheck="false";
                    }
                    label data-answer { span { "Horizon (last day of open-ended periods)" } input type="date" name="horizon"; }
                    label data-for="messages" { span { "Sent on (for dates without a year)" } input type="date" name="sent_on"; }
                }
                (mode_question())
                p.quiet data-for="complete baseline" {
                    span.flight-dates {} " "
                    span data-for="complete" { "Flights of its carriers that it omits in the period are cancelled. Legs outside the period stay." }
                    span data-for="baseline" { "No leg changes. The next complete schedule is compared with this file." }
                }
                p.quiet data-for="partial" { "Only the file's changes since the previous version apply. The legs that it omits stay." }
                div.checks data-for="ssim messages table list exported-list complete partial" {
                    label data-for="ssim" { input type="checkbox" name="replace"; " Replace the schedule: cancel flights that are not in the file" }
                    label data-for="ssim complete partial" { input type="checkbox" name="revert"; " Revert edits" span data-for="ssim complete" { " and ASMs" } ": the file takes precedence" }
                    label data-for="table list exported-list complete partial" {
                        input type="checkbox" name="update" checked;
                        " Update existing rows" span data-for="complete partial" { " of other tables" }
                    }
                    label data-for="table exported-list" { input type="checkbox" name="overwrite"; " Overwrite changes made since the export" }
                    label data-for="messages table list exported-list" {
                        input type="checkbox" name="skip";
                        " Skip " span data-for="messages" { "messages" } span data-for="table list exported-list" { "rows" } " with errors"
                    }
                }
            }
            p #progress.quiet role="status" hidden { span {} " " button #stop type="button" { "Stop" } }
            p #remembered.note hidden {
                "The file has the same headings as " b {} ". "
                button #reuse type="button" { "Use the same choices" } " "
                button #forget type="button" { "Forget them" }
            }
            div #registered aria-live="polite" {}
            div #outcome aria-live="polite" {
                @if has_legs { a.quiet href=(request.link("/data/airports/missing")) data-part="view" { "Unregistered airports" } }
            }
            p.actions #decision hidden {
                button.main #accept type="submit" { "Import" } " "
                @if offers_scenario && has_legs { button #try type="button" title="Review the file's changes, and merge them later. Edited airports are saved in the plan at once." { "Load into a new scenario" } " " }
                button #leave type="button" { "Discard file" } " "
                span #unanswered.quiet { "Answer the questions first." }
                label { "Reason " input name="note" maxlength="200" placeholder="optional"; }
            }
            datalist #time-zones {}
        }
    }
}

/// Renders the question for a sheet whose period has filed legs. The script fills in the dates and the cancellations.
fn mode_question() -> Html {
    html! {
        fieldset.question #mode-question data-for="ask" hidden {
            legend { "Is this file the complete schedule of its carriers?" }
            p { span.flight-dates {} " An earlier import has flights in this period." }
            label {
                input type="radio" name="mode_answer" value="complete";
                span { b { "Complete schedule: " span #cancellations {} } " Planners' edits are kept unless the file changes the same values. Legs outside the period stay." }
            }
            label {
                input type="radio" name="mode_answer" value="partial";
                span { b { "Partial schedule: cancels no leg." } " Planners' edits are kept in the same way. Use it for a file with only some of the flights." }
            }
            label {
                input type="radio" name="mode_answer" value="";
                span { b { "Add or update rows: cancels no leg." } " The file's rows overwrite planners' edits, and restore cancelled legs." }
            }
        }
    }
}
