//! The Unassigned page: the legs without an aircraft by flight, with their reasons and remedies.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::common::wording::capitalised;
use super::common::{
    IS_SCHEDULE_OVER, Reader, SortColumn, Times, layout, listing, plan_season_button,
};
use crate::error::Result;
use crate::format::{counted, grouped, or_blank, time};
use crate::sessions::{AuthenticatedRequest, Rights};

const PATH: &str = "/unassigned";
const TITLE: &str = "Unassigned legs";

/// The maximum number of dates that a row links to the board.
const DATES_MAX: usize = 4;

/// The unassigned legs, each with the nearest ferry flight of its type and route within two hours.
const LEGS_WITH_FERRIES: &str = "SELECT DISTINCT ON (leg.id) leg.*, ferry.flight AS ferry,
        ferry.departure_time - leg.departure_time AS shift
    FROM rotabase.unassigned_legs leg
    LEFT JOIN (SELECT concat(carrier, flight_number, suffix) AS flight, aircraft_type,
            departure_airport, arrival_airport, departure_time
        FROM legs WHERE service_type = 'P' AND rotation_id IN (SELECT rotation_id FROM airplane_rotations)) ferry
    ON ferry.departure_airport = leg.departure_airport AND ferry.arrival_airport = leg.arrival_airport
        AND ferry.aircraft_type = leg.aircraft_type AND leg.reason <> 'not planned'
        AND ferry.departure_time - leg.departure_time BETWEEN interval '-2 hours' AND interval '2 hours'
    ORDER BY leg.id, abs(extract(epoch FROM ferry.departure_time - leg.departure_time)), shift DESC, ferry.flight";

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

/// The legs of a flight that have one reason and remedy.
#[derive(Deserialize)]
struct Flight {
    /// The numbers of all unassigned legs and of the departed ones, in all rows.
    totals: [u64; 2],
    name: String,
    route: String,
    std: String,
    aircraft_type: Option<String>,
    reason: String,
    has_departed: bool,
    legs: usize,
    /// The id and the date of each of the first legs.
    first_legs: String,
    last_day: String,
    /// The name and the STD of a ferry flight on the route, and its distance in minutes.
    ferry: Option<(String, String, i64)>,
    is_schedule_over: bool,
}

/// Returns the query for a page of [`Flight`]s.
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
        "SELECT sum(legs) OVER () AS totals, sum(CASE WHEN has_departed THEN legs ELSE 0 END) OVER () AS departed,
            concat(carrier, flight_number, suffix) AS name, departure_airport || '–' || arrival_airport AS route,
            std, aircraft_type, reason, has_departed, legs, first_legs, last_day,
            ferry, ferry_std, (extract(epoch FROM shift) / 60)::int AS shift_minutes,
            {IS_SCHEDULE_OVER} AS is_schedule_over
        FROM (SELECT carrier, flight_number, suffix, departure_airport, arrival_airport,
                to_char({departure}, 'HH24:MI') AS std, aircraft_type, reason,
                departure_time < now() AS has_departed, shift, count(*) AS legs,
                (array_agg(ferry ORDER BY departure_time))[1] AS ferry,
                to_char(min({departure} + shift), 'HH24:MI') AS ferry_std,
                min(departure_time) AS first_departure, max({day}) AS last_day,
                array_to_string((array_agg(concat(id, ' ', {day}) ORDER BY departure_time))
                    [1:{DATES_MAX}], ',') AS first_legs
            FROM ({LEGS_WITH_FERRIES}) unassigned GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10) flights
        ORDER BY {order} {limit}"
    )
}

async fn body(request: &AuthenticatedRequest, times: Times, asked: &PageParams) -> Result<Markup> {
    let rows: Vec<Flight> = request.query(query(times, asked), Vec::new()).await?;
    let rights = request.rights("legs").await?;
    let here = request.link(PATH).with("sort", &asked.sort);

    let subtitle = match rows.first().map_or([0, 0], |it| it.totals) {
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

/// Renders a row. Its forms open with the first leg.
fn row(request: &AuthenticatedRequest, flight: &Flight, rights: Rights) -> Markup {
    let Flight { name, route, std, aircraft_type, reason, first_legs, last_day, .. } = flight;
    let Flight { legs, has_departed, is_schedule_over, .. } = *flight;
    let dates: Vec<_> = first_legs.split(',').filter_map(|it| it.split_once(' ')).collect();
    let board = request.link_to_leg(dates.first().map_or("", |(id, _)| id));

    html! {
        tr {
            td.tight { a href=(board) { b { (name) } } }
            td.tight { (route) }
            td.tight { (std) }
            td { (or_blank(aircraft_type)) }
            td.number { (grouped(legs)) }
            td {
                @for (at, (id, day)) in dates.iter().enumerate() {
                    @if at > 0 { ", " }
                    a href=(request.link_to_leg(id)) title=(time::day(day)) { (time::weekday(day)) }
                }
                @if has_departed { " " span.badge { "past" } }
                @if legs > dates.len() { div.quiet { "and " (grouped(legs - dates.len())) " more until " (time::day(last_day)) } }
            }
            td {
                (capitalised(&reason.replace("airplanes", "aircraft").replace("airplane", "aircraft")))
                div.quiet {
                    @if has_departed && !is_schedule_over { "Assign the aircraft that flew it, or cancel the leg." }
                    @else if let Some((ferry, std, minutes)) = &flight.ferry { (ferry_remedy(ferry, std, *minutes)) }
                    @else if let Some(aircraft_type) = aircraft_type { (remedy(request, reason, aircraft_type)) }
                    @else { "Edit the flight to give it an aircraft type." }
                }
            }
            td.links {
                @if legs > 1 && (rights.update || rights.delete) { div.quiet { "First date only:" } }
                @if rights.update {
                    a href=(board.with("do", "retime")) { "Retime" }
                    a href=(board.with("do", "edit")) { "Edit" }
                }
                @if rights.delete { a.bad href=(board.with("do", "cancel")) { "Cancel…" } }
            }
        }
    }
}

/// Advises replacing a ferry flight that departs `minutes` after the leg.
fn ferry_remedy(flight: &str, std: &str, minutes: i64) -> Markup {
    html! {
        "Ferry flight " (flight) " flies this route at " (std) ". To replace it, "
        @if minutes != 0 { "retime the leg by " (time::shift(minutes)) ", " }
        "cancel the ferry flight and plan the season."
    }
}

/// Renders the remedy for a value of `unassigned_legs.reason`.
fn remedy(request: &AuthenticatedRequest, reason: &str, aircraft_type: &str) -> Markup {
    let fleet = request.link("/data/airplanes").with("aircraft_type", aircraft_type);
    let checks = request.link("/data/maintenance_periods");

    html! {
        @match reason {
            "not planned" => "Plan the season to assign it. An aircraft is free.",
            "no airplane of this type" => { a href=(fleet) { "Add an aircraft" } ", or change the flight's type." },
            "all airplanes busy" => {
                "Plan the season. If the leg remains, change its time or type, " a href=(checks) { "move a check" } " or " a href=(fleet) { "add an aircraft" } "."
            },
            _ => "Plan the season with ferry flights. If the leg remains, change its time or type.",
        }
    }
}
