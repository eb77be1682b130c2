//! The Unassigned page: the legs without an aircraft by flight, with their reasons and remedies.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::common::wording::capitalised;
use super::common::{Reader, SortColumn, Times, layout, listing, plan_season_button};
use crate::error::Result;
use crate::format::{counted, grouped, time};
use crate::sessions::{AuthenticatedRequest, Rights, TextRow, values};

const PATH: &str = "/unassigned";
const TITLE: &str = "Unassigned legs";

/// The maximum number of dates that a row links to the board.
const DATES_MAX: usize = 4;

const COLUMNS: [SortColumn; 7] = [
    ("flight", "Flight", "carrier, flight_number, suffix"),
    ("route", "Route", "departure_airport, arrival_airport"),
    ("std", "STD", "std"),
    ("type", "Type", "aircraft_type"),
    ("legs", "Legs", "legs"),
    ("dates", "Dates", "first_departure"),
    ("reason", "Reason and remedy", "reason"),
];

/// The most urgent flight comes first, and the departed legs last.
const ORDER: &str = "has_departed, first_departure, carrier, flight_number, suffix, first_legs";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    sort: String,
    page: usize,
}

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(asked): Query<PageParams>,
) -> Response {
    let body = body(&request, times, &asked).await;
    layout::answer(&request, PATH, TITLE, html! {}, body).await
}

/// Returns the query for a page. Each row starts with the numbers of all unassigned legs and of the departed ones.
fn query(times: Times, asked: &PageParams) -> String {
    let (day, departure) = match times {
        Times::Utc => ("departure_time::date", "departure_time"),
        Times::Local => {
            ("day_of_origin", "departure_time + departure_utc_offset * interval '1 minute'")
        }
    };
    let order = listing::order(&COLUMNS, &asked.sort, ORDER);
    let limit = listing::limit(asked.page);

    format!(
        "SELECT sum(legs) OVER (), sum(CASE WHEN has_departed THEN legs END) OVER (),
            concat(carrier, flight_number, suffix), departure_airport || '–' || arrival_airport,
            std, aircraft_type, reason, has_departed, legs, first_legs, last_day
        FROM (SELECT carrier, flight_number, suffix, departure_airport, arrival_airport,
                to_char({departure}, 'HH24:MI') AS std, aircraft_type, reason,
                departure_time < now() AS has_departed, count(*) AS legs,
                min(departure_time) AS first_departure, max({day}) AS last_day,
                array_to_string((array_agg(concat(id, ' ', {day}) ORDER BY departure_time))
                    [1:{DATES_MAX}], ',') AS first_legs
            FROM rotabase.unassigned_legs GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9) flights
        ORDER BY {order} {limit}"
    )
}

async fn body(request: &AuthenticatedRequest, times: Times, asked: &PageParams) -> Result<Markup> {
    let rows = request.query(query(times, asked), Vec::new()).await?;
    let rights = request.rights("legs").await?;
    let here = request.link(PATH).with("sort", &asked.sort);

    let totals = values(rows.first().cloned().unwrap_or_default());
    let subtitle = match totals.map(|it| it.parse::<u64>().unwrap_or(0)) {
        [0, _] => String::new(),
        [legs, 0] => counted(legs, "leg"),
        [legs, departed] if legs == departed => format!("{} in the past", counted(legs, "leg")),
        [legs, departed] => format!("{}, {} in the past", counted(legs, "leg"), grouped(departed)),
    };
    let buttons = html! { (times.switch(&here)) (plan_season_button(request).await) };

    let table = html! {
        table.rows {
            thead {
                tr {
                    @for column in COLUMNS { (listing::heading(&here, &asked.sort, column, column.0 == "legs")) }
                    (listing::unseen_heading("Actions"))
                }
            }
            tbody { @for flight in rows.iter().take(listing::ROWS) { (row(request, flight, rights)) } }
        }
    };
    Ok(html! {
        main.page {
            (layout::title(TITLE, &subtitle, &buttons))
            @if !rows.is_empty() { (listing::frame("Unassigned legs by flight", &table)) }
            @else if asked.page > 0 { p.empty.box { "The list ends before this page." } }
            @else { p.empty.box { "Every leg that needs an aircraft has one." } }
            (listing::pages(&here, asked.page, rows.len()))
        }
    })
}

/// Renders the legs of a flight that have one reason. The forms open with the first of them.
fn row(request: &AuthenticatedRequest, row: &TextRow, rights: Rights) -> Markup {
    let [_, _, flight, route, std, aircraft_type, reason, has_departed, legs, first_legs, last_day] =
        values(row.clone());
    let legs: usize = legs.parse().unwrap_or(0);
    let dates: Vec<_> = first_legs.split(',').filter_map(|it| it.split_once(' ')).collect();
    let board = request.link_to_leg(dates.first().map_or("", |(id, _)| id));

    html! {
        tr {
            td.tight { a href=(board) { b { (flight) } } }
            td.tight { (route) }
            td.tight { (std) }
            td { (aircraft_type) }
            td.number { (grouped(legs)) }
            td {
                @for (at, (id, day)) in dates.iter().enumerate() {
                    @if at > 0 { ", " }
                    a href=(request.link_to_leg(id)) title=(time::day(day)) { (time::weekday(day)) }
                }
                @if has_departed == "t" { " " span.badge { "past" } }
                @if legs > dates.len() { div.quiet { "and " (grouped(legs - dates.len())) " more until " (time::day(&last_day)) } }
            }
            td {
                (capitalised(&reason.replace("airplanes", "aircraft").replace("airplane", "aircraft")))
                div.quiet { (remedy(request, &reason, &aircraft_type)) }
            }
            td.links {
                @if rights.update {
                    a href=(board.with("do", "retime")) { "Retime" }
                    a href=(board.with("do", "edit")) { "Edit" }
                }
                @if rights.delete { a.bad href=(board.with("do", "cancel")) { "Cancel…" } }
            }
        }
    }
}

/// Renders the remedy for a value of `unassigned_legs.reason`.
fn remedy(request: &AuthenticatedRequest, reason: &str, aircraft_type: &str) -> Markup {
    let fleet = request.link("/data/airplanes").with("aircraft_type", aircraft_type);
    let checks = request.link("/data/maintenance_periods");

    html! {
        @match reason {
            _ if aircraft_type.is_empty() => "Edit the flight to give it an aircraft type.",
            "not planned" => "An aircraft is free. Plan the season to assign it.",
            "no airplane of this type" => { a href=(fleet) { "Add an aircraft" } ", or change the flight's type." },
            "all airplanes busy" => {
                "Change its time or type, " a href=(checks) { "move a check" } " or " a href=(fleet) { "add an aircraft" } "."
            },
            _ => "Plan with ferry flights. If the leg remains, change its time or type.",
        }
    }
}
