//! The Files tab of the Data page: imports SSIM and CSV files with a preview, and offers exports.

use axum::http::{HeaderMap, header};
use axum::response::Response;
use maud::{Markup, html};

use super::data::tabs;
use super::{Reader, frame, grouped, read, values};
use crate::error::Result;
use crate::logins::Visit;

/// The tables available as CSV: the API name, the display name and an example header line.
const CSV: [(&str, &str, &str); 6] = [
    (
        "legs",
        "Legs",
        "carrier,flight_number,day_of_origin,departure_airport,arrival_airport,departure_time,arrival_time",
    ),
    (
        "leg_rotations",
        "Legs of rotations",
        "rotation,carrier,flight_number,suffix,departure_airport,day_of_origin",
    ),
    ("airports", "Airports", "code,minimum_ground_time,time_zone"),
    ("airplanes", "Airplanes", "registration,aircraft_type,minimum_ground_time"),
    ("rotations", "Rotations", "name"),
    ("airplane_rotations", "Who flies what", "registration,rotation"),
];

pub(super) async fn page(Reader(visit): Reader, headers: HeaderMap) -> Response {
    let script = visit.console.shared.files.address("pages/load.js");
    let more = html! { script type="module" src=(script) {} };
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
    let host = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let body = body(&visit, host).await;
    frame::answer(&visit, "/data", "Data", more, body).await
}

async fn body(visit: &Visit, host: &str) -> Result<Markup> {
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
                    h2 { @if legs == 0 { "There are no legs yet: load a schedule" } @else { "Load" } }
                    @if is_replica == "t" {
                        p.quiet { "This node is a read replica: files are loaded at one that takes changes." }
                    } @else if may_load == "t" {
                        (load_form())
                        p.quiet { "The same by psql, which also takes files that are larger than a browser likes:" }
                        pre.plan { "psql \"" (connection) "\" -c \"\\copy ssim FROM 'schedule.ssim'\"" }
                    } @else {
                        p.quiet { (visit.login.role) " may look at legs, but not add or change any, so there is nothing to load." }
                    }
                }
                @if legs > 0 { section {
                    h2 { "Unload" }
                    p { a.button href="/api/unload?format=ssim" download { "Schedule as SSIM" } }
                    ul.unloads {
                        @for (table, title, _) in CSV.into_iter().filter(|it| it.0 != "leg_rotations") {
                            li { a href={ "/api/unload?format=csv&table=" (table) } download { (title) } " as CSV" }
                        }
                    }
                    p.quiet { (grouped(legs)) " legs. What is unloaded loads again with the same result." }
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
                span.quiet { "an SSIM file, or a table as CSV; first you see what it would change" }
            }
            noscript { p.notice { "To load files from here, the browser has to allow scripts." } }
            fieldset #choices hidden {
                p {
                    label { "It is " select name="table" {
                        option value="ssim" { "a schedule (SSIM)" }
                        @for (table, title, columns) in CSV { option value=(table) data-columns=(columns) { (title) " (CSV)" } }
                    } }
                }
                p.for-ssim { label { input type="checkbox" name="replace"; " It is the whole schedule of its carriers: what it lacks is cancelled" } }
                p.for-csv hidden { label { input type="checkbox" name="update" checked; " Rows that are there already get the file's values" } }
            }
            div #outcome aria-live="polite" {}
            p.actions #decision hidden {
                button.main #accept type="submit" { "Load it" } " "
                button #leave type="button" { "Leave it" } " "
                label { "Why? " input name="note" maxlength="200" placeholder="optional"; }
            }
            p #progress.quiet role="status" hidden { span {} " " button #stop type="button" { "Cancel" } }
        }
    }
}
