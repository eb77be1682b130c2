//! The Flights page: one row per series, with filters.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::form::{parse_day, parse_flight};
use super::row::{COLUMNS, SELECT, SELECTED, Series};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::pages::address::Address;
use crate::pages::{Reader, change, layout, listing, no_legs, query, read, values};
use crate::sessions::TextRow;

/// The order in which `flight_series` computes its rows. A page in this order reads only the flights up to its end.
const ORDER: &str = "carrier, flight_number, suffix, series_number";

/// The query parameters that filter the list.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct Filter {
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
    /// The id of the change that the user has just saved.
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

    fn address(&self) -> Address {
        Address::new("/flights", self.criteria()).with("sort", &self.sort)
    }

    /// Returns the filter as an SQL condition with its parameters.
    fn condition(&self) -> Result<(String, Vec<Option<String>>)> {
        let [flight, airport, aircraft_type, from, to] =
            self.criteria().map(|(_, value)| value.to_uppercase());
        let mut terms = vec![
            ("? IN (departure_airport, arrival_airport)", airport),
            ("aircraft_type = ?", aircraft_type),
        ];
        for (term, label, day) in
            [("period_to >= ?", "Period from", from), ("period_from <= ?", "Period to", to)]
        {
            if !day.is_empty() {
                parse_day(label, &day)?;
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

pub(in crate::pages) async fn page(
    Reader(visit): Reader,
    Query(filter): Query<Filter>,
) -> Response {
    let body = body(&visit, &filter).await;
    layout::answer(&visit, "/flights", "Flights", html! {}, body).await
}

async fn body(visit: &AuthenticatedRequest, filter: &Filter) -> Result<Markup> {
    const RIGHTS: &str =
        "SELECT has_table_privilege('legs', 'UPDATE'), has_table_privilege('legs', 'INSERT'),
        has_table_privilege('legs', 'DELETE') WHERE NOT pg_is_in_recovery()";
    let (condition, parameters) = filter.condition()?;
    let sql = format!(
        "SELECT {SELECT}, leg_ids[1] FROM flight_series WHERE {condition} ORDER BY {} {}",
        listing::order(&COLUMNS, &filter.sort, ORDER),
        listing::limit(filter.page),
    );
    let rows = query(visit, sql, parameters).await?;
    let [rights] = read(visit, [(RIGHTS, Vec::new())]).await?;
    let rights: [bool; 3] =
        values(rights.into_iter().next().unwrap_or_default()).map(|it| it == "t");
    let [_, may_insert, _] = rights;
    let new = html! { @if may_insert { a.button.main href="/flights/new" { "New flight" } } };
    let table = html! {
        table.rows.series {
            thead {
                tr {
                    @for column in COLUMNS { (listing::heading(&filter.address(), &filter.sort, column, column.0 == "legs")) }
                    (listing::unseen_heading("Actions"))
                }
            }
            tbody { @for series in rows.iter().take(listing::ROWS) { (row(series, rights)) } }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Flights", "One row per series. Times are local, followed by UTC.", &new))
            (change::saved(visit, &filter.saved).await)
            (filters(filter))
            @if !rows.is_empty() { (listing::frame("Flight series", &table)) }
            @else if filter.is_set() || filter.page > 0 { p.empty.box { "No flights match the filter." } }
            @else { p.empty.box { (no_legs()) } }
            (listing::pages(&filter.address(), filter.page, rows.len()))
        }
    })
}

fn filters(filter: &Filter) -> Markup {
    html! {
        form.box.fields method="get" action="/flights" aria-label="Filter" {
            label { span { "Flight or carrier" } input type="search" name="flight" value=(filter.flight) size="12"; }
            label { span { "Airport" } input name="airport" value=(filter.airport) size="5"; }
            label { span { "Type" } input name="type" value=(filter.aircraft_type) size="5"; }
            label { span { "Period from" } input type="date" name="from" value=(filter.from); }
            label { span { "Period to" } input type="date" name="to" value=(filter.to); }
            @if !filter.sort.is_empty() { input type="hidden" name="sort" value=(filter.sort); }
            button type="submit" { "Filter" }
            @if filter.is_set() { a.button href="/flights" { "Clear" } }
        }
    }
}

/// Renders a series. Its links identify it by its first leg.
fn row(row: &TextRow, [may_update, may_insert, may_delete]: [bool; 3]) -> Markup {
    let leg = row.get(SELECTED).cloned().flatten().unwrap_or_default();
    let (board, edit) = (format!("/?leg={leg}"), format!("/flights/edit?leg={leg}"));
    html! {
        tr {
            (Series::new(row.clone()).cells(Some(if may_update { &edit } else { &board })))
            td.links {
                a href=(board) { "Board" }
                @if may_update { a href=(edit) { "Edit" } }
                @if may_insert { a href={ "/flights/copy?leg=" (leg) } { "Copy" } }
                @if may_delete { a.bad href={ "/flights/cancel?leg=" (leg) } { "Cancel…" } }
            }
        }
    }
}
