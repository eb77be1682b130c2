//! The Files tab of the Data page: imports SSIM and CSV files with a preview, and offers exports.

use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Markup, html};

use super::data::tabs;
use super::{Reader, grouped, layout, read, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;

/// The tables available as CSV: the API name, the display name and an example header line.
const CSV: [(&str, &str, &str); 6] = [
    (
        "legs",
        "Legs",
        "carrier,flight_number,day_of_origin,departure_airport,arrival_airport,departure_time,arrival_time",
    ),
    (
        "leg_rotations",
        "Rotation legs",
        "rotation,carrier,flight_number,suffix,departure_airport,day_of_origin",
    ),
    ("airports", "Airports", "code,minimum_ground_time,time_zone"),
    ("airplanes", "Fleet", "registration,aircraft_type,minimum_ground_time"),
    ("rotations", "Rotations", "name"),
    ("airplane_rotations", "Tail assignment", "registration,rotation"),
];

pub(super) async fn page(Reader(visit): Reader, headers: HeaderMap) -> Response {
    let script = visit.console.shared.files.address("pages/load.js");
    let more = html! { script type="module" src=(script) {} };
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
    let host = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let body = body(&visit, host).await;
    layout::answer(&visit, "/data", "Data", more, body).await
}

async fn body(visit: &AuthenticatedRequest, host: &str) -> Result<Markup> {
    const STATE: &str =
        "SELECT has_table_privilege('legs', 'INSERT') AND has_table_privilege('legs', 'UPDATE'),
        pg_is_in_recovery(), current_setting('port', true)";
    const LEGS: &str = "SELECT count(*) FROM legs";
    let [state, legs] = read(visit, [(STATE, Vec::new()), (LEGS, Vec::new())]).await?;
    let [may_load, is_replica, port] = values(state.into_iter().next().unwrap_or_default());
    let [legs] = values(legs.into_iter().next().unwrap_or_default());
    let legs: u64 = legs.parse().unwrap_or(0);
    let connection = format!("host={host} port={port} user={} dbname=rotabase", visit.login.role);
    Ok(html! {
        main.page.files {
            h1.unseen { "Files" }
            div.bar { (tabs("")) }
            div.halves {
                section {
                    h2 { @if legs == 0 { "No legs yet: import a schedule" } @else { "Import" } }
                    @if is_replica == "t" {
                        p.quiet { "This node is a read replica. Import files on a node that accepts writes." }
                    } @else if may_load == "t" {
                        (load_form())
                        p.quiet { "For very large files use psql:" }
                        pre.plan { "psql \"" (connection) "\" -c \"\\copy ssim FROM 'schedule.ssim'\"" }
                    } @else {
                        p.quiet { (visit.login.role) " can read legs but cannot add or change them, so importing is disabled." }
                    }
                }
                @if legs > 0 { section {
                    h2 { "Export" }
                    p { a.button href="/api/unload?format=ssim" download { "Schedule as SSIM" } }
                    ul.unloads {
                        @for (table, title, _) in CSV.into_iter().filter(|it| it.0 != "leg_rotations") {
                            li { a href={ "/api/unload?format=csv&table=" (table) } download { (title) } " as CSV" }
                        }
                    }
                    p.quiet { (grouped(legs)) " legs. Importing an exported file reproduces the same data." }
                } }
            }
        }
    })
}

fn load_form() -> Markup {
    html! {
        form #load action="/data/load" {
            label.drop hidden {
                input type="file" name="file" accept=".ssim,.ssm,.txt,.csv,.tsv,text/*";
                b { "Drop a file here, or choose one" }
                span.quiet { "An SSIM file or a CSV table. You see a preview before anything changes." }
            }
            noscript { p.notice { "Importing files requires JavaScript." } }
            fieldset #choices hidden {
                p {
                    label { "File type " select name="table" {
                        option value="ssim" { "Schedule (SSIM)" }
                        @for (table, title, columns) in CSV { option value=(table) data-columns=(columns) { (title) " (CSV)" } }
                    } }
                }
                p.for-ssim { label { input type="checkbox" name="replace"; " Replace the schedule: cancel flights that are not in the file" } }
                p.for-csv hidden { label { input type="checkbox" name="update" checked; " Update existing rows" } }
            }
            div #outcome aria-live="polite" {}
            p.actions #decision hidden {
                button.main #accept type="submit" { "Import" } " "
                button #leave type="button" { "Cancel" } " "
                label { "Reason " input name="note" maxlength="200" placeholder="optional"; }
            }
            p #progress.quiet role="status" hidden { span {} " " button #stop type="button" { "Cancel" } }
        }
    }
}
