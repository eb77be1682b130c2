//! The Flights page: one row per series, with filters.

use std::collections::BTreeSet;

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use rotabase_queries::error::error;
use serde::Deserialize;

use super::row::{COLUMNS, Series, date_shift, select, unassigned_legs};
use crate::error::Result;
use crate::format::{Address, time};
use crate::pages::common::{Reader, Times, layout, listing, saved};
use crate::sessions::{AuthenticatedRequest, Rights};

/// The order in which `flight_series` computes its rows. A page in this order reads only the flights up to its end.
const ORDER: &str = "carrier, flight_number, suffix, series_number";

/// The query parameters that filter the list.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    /// A carrier, a flight number, or both with an optional suffix.
    flight: String,
    airport: String,
    #[serde(rename = "type")]
    aircraft_type: String,
    /// `from` and `to` bound a period that the series must overlap.
    from: String,
    to: String,
    sort: String,
    page: usize,
    /// The id of the change that a form has just saved.
    saved: String,
}

impl Filter {
    fn criteria(&self) -> [(&'static str, &str); 5] {
        let Self { flight, airport, aircraft_type, from, to, .. } = self;
        [
            ("flight", flight),
            ("airport", airport),
            ("type", aircraft_type),
            ("from", from),
            ("to", to),
        ]
        .map(|(name, value)| (name, value.trim()))
    }

    fn is_set(&self) -> bool {
        self.criteria().iter().any(|(_, value)| !value.is_empty())
    }

    fn address(&self, request: &AuthenticatedRequest) -> Address {
        request.link("/flights").and(self.criteria()).with("sort", &self.sort)
    }

    /// Returns the filter as an SQL condition with its parameters.
    fn condition(&self, times: Times) -> Result<(String, Vec<Option<String>>)> {
        let [flight, airport, aircraft_type, from, to] =
            self.criteria().map(|(_, value)| value.to_uppercase());
        let shift = date_shift(times);
        let (ends_after, starts_before) =
            (format!("period_to + {shift} >= ?"), format!("period_from + {shift} <= ?"));
        let mut terms = vec![
            ("? IN (departure_airport, arrival_airport)", airport),
            ("aircraft_type = ?", aircraft_type),
        ];
        for (term, label, day) in
            [(ends_after.as_str(), "Period from", from), (starts_before.as_str(), "Period to", to)]
        {
            if !day.is_empty() {
                if day.len() != 10 || time::day_number(&day).is_none() {
                    let error =
                        error!(INVALID_PARAMETER_VALUE, "{label} is not a valid date: \"{day}\"");
                    return Err(error.with_hint("Enter a date such as 2026-11-02.").into());
                }
                terms.push((term, day));
            }
        }
        if flight.parse::<u16>().is_ok() {
            terms.push(("flight_number = ?", flight));
        } else if let Some([carrier, number, suffix]) = parse_flight(&flight) {
            terms.extend([
                ("carrier = ?", carrier),
                ("flight_number = ?", number),
                ("suffix = ?", suffix),
            ]);
        } else {
            terms.push(("carrier = ?", flight));
        }
        terms.retain(|(_, value)| !value.is_empty());
        let numbered = terms
            .iter()
            .zip(1..)
            .map(|((term, _), number)| term.replace('?', &format!("${number}")));
        let condition: Vec<String> = numbered.chain(["true".to_owned()]).collect();
        Ok((condition.join(" AND "), terms.into_iter().map(|(_, value)| Some(value)).collect()))
    }
}

/// Splits a flight such as `RB145A` or `X1 20` into carrier, number and suffix.
fn parse_flight(text: &str) -> Option<[String; 3]> {
    let text = text.trim().to_uppercase();
    // The third character of a carrier is a letter, so a digit there starts the number.
    let length = if text.as_bytes().get(2)?.is_ascii_alphabetic() { 3 } else { 2 };
    let (carrier, rest) = text.split_once(' ').or_else(|| text.split_at_checked(length))?;
    let rest = rest.trim();
    let (digits, suffix) =
        rest.split_at(rest.find(|it: char| !it.is_ascii_digit()).unwrap_or(rest.len()));
    let number: u16 = digits.parse().ok()?;
    (suffix.len() <= 1).then(|| [carrier.to_owned(), number.to_string(), suffix.to_owned()])
}

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(filter): Query<Filter>,
) -> Response {
    let body = body(&request, &filter, times).await;
    layout::answer(&request, "/flights", "Flights", html! {}, body).await
}

async fn body(request: &AuthenticatedRequest, filter: &Filter, times: Times) -> Result<Html> {
    let (condition, parameters) = filter.condition(times)?;
    let sql = format!(
        "SELECT {} FROM flight_series WHERE {condition} ORDER BY {} {}",
        select(times),
        listing::order(&COLUMNS, &filter.sort, ORDER),
        listing::limit(filter.page),
    );
    let rows: Vec<Series> = request.query(sql, parameters).await?;
    let unassigned = unassigned_legs(request, &rows).await?;
    let rights = request.rights("legs").await?;
    let here = filter.address(request);
    let here = if filter.page > 0 { here.with("page", filter.page) } else { here };
    let buttons = html! {
        (times.switch(&here))
        @if rights.insert { a.button.main href=(request.link("/flights/new").with("back", &here)) { "New flight" } }
    };
    let subtitle = match times {
        Times::Utc => "One row per series. Periods, days and times are in UTC.",
        Times::Local => "One row per series. Periods, days and times are local.",
    };
    let headings = html! {
        @for column in COLUMNS { (listing::heading(&filter.address(request), &filter.sort, column, column.0 == "legs")) }
        (listing::unseen_heading("Actions"))
    };
    let body = html! {
        @for series in rows.iter().take(listing::ROWS) { (row(request, series, &unassigned, rights, times, &here)) }
    };
    Ok(html! {
        main.page {
            (layout::title("Flights", subtitle, &buttons))
            (saved::message(request, &filter.saved).await)
            (filters(request, filter))
            @if !rows.is_empty() { (listing::table("Flight series", "rows series", &headings, &body)) }
            @else if filter.is_set() || filter.page > 0 { p.empty.box { "No flights match the filter." } }
            @else { p.empty.box { (layout::empty_schedule(request).await) } }
            (listing::pages(&filter.address(request), filter.page, rows.len()))
        }
    })
}

fn filters(request: &AuthenticatedRequest, filter: &Filter) -> Html {
    html! {
        form.box.fields method="get" action=(request.link("/flights")) aria-label="Filter" {
            label { span { "Flight or carrier" } input type="search" name="flight" value=(filter.flight) size="12"; }
            label { span { "Airport" } input name="airport" value=(filter.airport) size="5"; }
            label { span { "Type" } input name="type" value=(filter.aircraft_type) size="5"; }
            label { span { "Period from" } input type="date" name="from" value=(filter.from); }
            label { span { "Period to" } input type="date" name="to" value=(filter.to); }
            @if !filter.sort.is_empty() { input type="hidden" name="sort" value=(filter.sort); }
            button type="submit" { "Filter" }
            @if filter.is_set() { a.button href=(request.link("/flights")) { "Clear" } }
        }
    }
}

/// Renders a series. Its links identify it by its first leg, and their forms return to `back`.
fn row(
    request: &AuthenticatedRequest,
    series: &Series,
    unassigned: &BTreeSet<String>,
    rights: Rights,
    times: Times,
    back: &Address,
) -> Html {
    let leg = &series.first_leg;
    let form = |operation: &str| {
        request.link(&format!("/flights/{operation}")).with("leg", leg).with("back", back)
    };
    let (board, edit) = (request.link_to_leg(leg), form("edit"));
    html! {
        tr {
            (series.cells(if rights.update { &edit } else { &board }, times, unassigned))
            td.links {
                a href=(board) { "Board" }
                @if rights.update { a href=(edit) { "Edit" } }
                @if rights.insert { a href=(form("copy")) { "Copy" } }
                @if rights.delete { a.bad href=(form("cancel")) { "Cancel flights…" } }
            }
        }
    }
}
