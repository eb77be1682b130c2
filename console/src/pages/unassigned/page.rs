//! Lists the legs without an aircraft by flight, with their reasons and remedies.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::maintenance::{LegTimes, Maintenance};
use crate::api::unassigned::{ROW_KEY, listed_legs};
use crate::error::Result;
use crate::format::{Address, counted, grouped, or_blank, time};
use crate::pages::common::wording::capitalised;
use crate::pages::common::{
    IS_SCHEDULE_OVER, Reader, SortColumn, Times, layout, listing, plan_season_button, saved,
};
use crate::sessions::{AuthenticatedRequest, Rights};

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
pub(crate) struct PageParams {
    sort: String,
    page: usize,
    /// The id of the change that the user has just saved.
    saved: String,
}

pub(crate) async fn page(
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
    first_departure: String,
    last_arrival: String,
    /// `None` if an aircraft is free, so that maintenance is not the cause.
    leg_times: Option<LegTimes>,
    /// The name and the STD of a ferry flight on the route, and its distance in minutes.
    ferry: Option<(String, String, i64)>,
    is_schedule_over: bool,
}

/// Returns the query for a page of [`Flight`]s.
fn query(times: Times, asked: &PageParams) -> String {
    let legs = listed_legs(times == Times::Utc);
    let [departures, arrivals] = ["departure_time", "arrival_time"].map(|time| {
        format!(
            "json_agg(extract(epoch FROM {time})::float8 ORDER BY {time})
                FILTER (WHERE reason <> 'not planned')"
        )
    });
    let order = listing::order(&COLUMNS, &asked.sort, ORDER);
    let limit = listing::limit(asked.page);

    format!(
        "SELECT sum(legs) OVER () AS totals, sum(CASE WHEN has_departed THEN legs ELSE 0 END) OVER () AS departed,
            concat(carrier, flight_number, suffix) AS name, departure_airport || '–' || arrival_airport AS route,
            std, aircraft_type, reason, has_departed, legs, first_legs, last_day,
            first_departure, last_arrival, departures AS leg_times, arrivals,
            ferry, ferry_std, (extract(epoch FROM shift) / 60)::int AS shift_minutes,
            {IS_SCHEDULE_OVER} AS is_schedule_over
        FROM (SELECT {ROW_KEY}, count(*) AS legs,
                {departures} AS departures, {arrivals} AS arrivals,
                (array_agg(ferry ORDER BY departure_time))[1] AS ferry,
                to_char(min(shown_departure + shift), 'HH24:MI') AS ferry_std,
                min(departure_time) AS first_departure, max(arrival_time) AS last_arrival, max(day) AS last_day,
                array_to_string((array_agg(concat(id, ' ', day) ORDER BY departure_time))
                    [1:{DATES_MAX}], ',') AS first_legs
            FROM ({legs}) listed GROUP BY {ROW_KEY}) flights
        ORDER BY {order} {limit}"
    )
}

async fn body(request: &AuthenticatedRequest, times: Times, asked: &PageParams) -> Result<Html> {
    let rows: Vec<Flight> = request.query(query(times, asked), Vec::new()).await?;
    let rights = request.rights("legs").await?;
    let here = request.link(PATH).with("sort", &asked.sort);

    let from = rows.iter().map(|it| it.first_departure.as_str()).min();
    let to = rows.iter().map(|it| it.last_arrival.as_str()).max();
    let maintenance = match from.zip(to) {
        Some(range) => Maintenance::read(request, range.into()).await?,
        None => Some(Maintenance::default()),
    };
    let back = here.with("page", asked.page);
    let view = View { request, times, rights, maintenance, back };

    let subtitle = match rows.first().map_or([0, 0], |it| it.totals) {
        [0, _] => String::new(),
        [legs, 0] => counted(legs, "leg"),
        [legs, departed] if legs == departed => format!("{} in the past", counted(legs, "leg")),
        [legs, departed] => format!("{}, {} in the past", counted(legs, "leg"), grouped(departed)),
    };
    let buttons = html! { (times.switch(&here)) (plan_season_button(request).await) };

    let headings = html! {
        @for column in COLUMNS { (listing::heading(&here, &asked.sort, column, column.0 == "legs")) }
        (listing::unseen_heading("Actions"))
    };
    let body = html! { @for flight in rows.iter().take(listing::ROWS) { (row(&view, flight)) } };
    Ok(html! {
        main.page {
            (layout::title(TITLE, &subtitle, &buttons))
            (saved::message(request, &asked.saved).await)
            @if rows.iter().any(|it| it.reason != "not planned") {
                p.quiet { "The reasons assume that all other legs keep their aircraft. After a change to maintenance, flights or the fleet, planning again can assign more legs." }
            }
            @if view.maintenance.is_none() { p.note { "Aircraft in maintenance are not named, because that needs access to the fleet and its maintenance." } }
            @if !rows.is_empty() { (listing::table("Unassigned legs by flight", "rows", &headings, &body)) }
            @else if asked.page > 0 { p.empty.box { "The list ends before this page." } }
            @else { p.empty.box { "Every leg that needs an aircraft has one." } }
            (listing::pages(&here, asked.page, rows.len()))
        }
    })
}

/// The state that rendering a row needs.
struct View<'v> {
    request: &'v AuthenticatedRequest,
    times: Times,
    rights: Rights,
    /// `None` if the role may not read it.
    maintenance: Option<Maintenance>,
    /// The address to which a form returns.
    back: Address,
}

fn row(view: &View<'_>, flight: &Flight) -> Html {
    let View { request, times, rights, .. } = *view;
    let Flight { name, route, std, aircraft_type, first_legs, last_day, .. } = flight;
    let Flight { legs, has_departed, .. } = *flight;
    let dates: Vec<_> = first_legs.split(',').filter_map(|it| it.split_once(' ')).collect();
    let board = request.link_to_leg(dates.first().map_or("", |(id, _)| id));
    let first_date = board.with("times", times.value()).with("back", &view.back);
    let all_dates = first_date.with("unassigned", legs);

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
            td { (reason_and_remedy(view, flight)) }
            td.links {
                @if rights.update { a href=(all_dates.with("do", "retime")) { "Retime" } }
                @if rights.delete { a.bad href=(all_dates.with("do", "cancel")) { "Cancel…" } }
                @if rights.update { div { a href=(first_date.with("do", "edit")) { "Edit" @if legs > 1 { " first date" } } } }
            }
        }
    }
}

fn reason_and_remedy(view: &View<'_>, flight: &Flight) -> Html {
    let Flight { aircraft_type, reason, leg_times, .. } = flight;
    let periods = view.maintenance.as_ref().and_then(|it| {
        it.during(view.request, aircraft_type.as_ref()?, leg_times.as_ref()?, flight.legs)
    });

    html! {
        (capitalised(&reason.replace("airplanes", "aircraft").replace("airplane", "aircraft")))
        @if let Some(periods) = &periods { (periods) }
        div.quiet {
            @if flight.has_departed && !flight.is_schedule_over { "Assign the aircraft that flew it, or cancel the leg." }
            @else if let Some((ferry, std, minutes)) = &flight.ferry { (ferry_remedy(ferry, std, *minutes)) }
            @else if let Some(aircraft_type) = aircraft_type { (remedy(view.request, reason, aircraft_type, periods.is_some())) }
            @else { "Edit the flight to give it an aircraft type." }
        }
    }
}

/// Advises replacing a ferry flight that departs `minutes` after the leg.
fn ferry_remedy(flight: &str, std: &str, minutes: i64) -> Html {
    html! {
        "Ferry flight " (flight) " flies this route at " (std) ". To replace it, "
        @if minutes != 0 { "retime the leg by " (time::shift(minutes)) ", " }
        "cancel the ferry flight and assign the leg to its aircraft."
    }
}

/// Renders the remedy for a value of `unassigned_legs.reason`.
fn remedy(
    request: &AuthenticatedRequest,
    reason: &str,
    aircraft_type: &str,
    has_maintenance: bool,
) -> Html {
    let fleet = request.link("/data/airplanes").with("aircraft_type", aircraft_type);

    html! {
        @match reason {
            "not planned" => "Plan the season to assign it. An aircraft is free.",
            "no airplane of this type" => { a href=(fleet) { "Add an aircraft" } ", or change the flight's type." },
            _ => {
                @if has_maintenance { "Move the maintenance, change" } @else { "Change" }
                " the flight's time or type, "
                @if reason != "all airplanes busy" { "add a ferry flight, " }
                "or " a href=(fleet) { "add an aircraft" } "."
            },
        }
    }
}
