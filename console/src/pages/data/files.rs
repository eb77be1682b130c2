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

/// The encodings that the form offers, with their names in `COPY`. The first is the default.
const ENCODINGS: [(&str, &str); 16] = [
    ("UTF8", "Unicode (UTF-8)"),
    ("WIN1252", "Western (Windows-1252)"),
    ("WIN1250", "Central European (Windows-1250)"),
    ("LATIN2", "Central European (ISO 8859-2)"),
    ("WIN1257", "Baltic (Windows-1257)"),
    ("WIN1251", "Cyrillic (Windows-1251)"),
    ("WIN1253", "Greek (Windows-1253)"),
    ("WIN1254", "Turkish (Windows-1254)"),
    ("WIN1255", "Hebrew (Windows-1255)"),
    ("WIN1256", "Arabic (Windows-1256)"),
    ("WIN874", "Thai (Windows-874)"),
    ("WIN1258", "Vietnamese (Windows-1258)"),
    ("GB18030", "Simplified Chinese (GB18030)"),
    ("BIG5", "Traditional Chinese (Big5)"),
    ("SJIS", "Japanese (Shift JIS)"),
    ("UHC", "Korean (Windows-949)"),
];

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
                    label { span { "Encoding" } select name="encoding" {
                        @for (name, title) in ENCODINGS { option value=(name) { (title) } }
                    } }
                    label data-answer {
                        span { "Period of the complete schedule" }
                        input name="complete" size="26" autocomplete="off" spellcheck="false";
                    }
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
                // The script stores the other answers to the question about the file's version here.
                @for name in ["replace", "partial", "update"] { input name=(name) hidden; }
                div.checks {
                    label data-for="ssim flights" { input type="checkbox" name="revert"; " Revert edits and ASMs: the file takes precedence" }
                    label data-for="list export" {
                        input type="checkbox" name="update_rows" checked;
                        " Update existing rows" span data-for="flights" { " of other tables" }
                    }
                    label data-for="export" { input type="checkbox" name="overwrite"; " Overwrite changes made since the export" }
                    label {
                        input type="checkbox" name="skip";
                        " Skip " span data-for="messages" { "messages" } span data-for="ssim" { "records" }
                        span data-for="flights list export" { "rows" } " with errors"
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
