//! Offers to register the airports that legs use but `airports` lacks. The page's script imports the form as a CSV file.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Html, html};
use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;

use crate::error::SqlResult;
use crate::format::{counted, grouped, or_blank, time};
use crate::pages::common::{Reader, layout, listing};
use crate::sessions::{array, fetch_optional, finds, inspected, may_write, settings};

/// The maximum number of airports that the form shows. The busiest come first. The button registers the others too.
const AIRPORTS_MAX: usize = 200;

/// An airport that is not registered.
pub(super) struct MissingAirport {
    code: String,
    legs: u64,
    /// Its time zone in `known_airports`.
    zone: Option<String>,
    /// The UTC offsets of its departures, as `minutes@time` and separated by spaces. The picker ranks zones by them.
    offsets: String,
}

/// The unregistered airports that a form offers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Offer {
    All,
    /// Those that gain legs in the open transaction.
    WithNewLegs,
}

/// Returns unregistered airports, or none if the role cannot register them.
pub(super) async fn read(session: &mut Session, offer: Offer) -> SqlResult<Vec<MissingAirport>> {
    const MAY_REGISTER: &str = concat!(
        "SELECT 1 WHERE has_table_privilege('airports', 'SELECT')
        AND ",
        may_write!("'airports'", "INSERT"),
        " AND NOT pg_is_in_recovery()"
    );
    const AIRPORTS: &str = "SELECT code, legs FROM unregistered_airports ORDER BY legs DESC, code";
    const OFFSETS: &str = "SELECT departure_airport, departure_utc_offset, min(departure_time)
        FROM legs WHERE departure_airport = ANY ($1) GROUP BY 1, 2";
    if !finds(session, Side::After, MAY_REGISTER, &[]).await? {
        return Ok(Vec::new());
    }
    let mut airports: Vec<(String, u64)> = inspected(session, Side::After, AIRPORTS, &[]).await?;
    if offer == Offer::WithNewLegs && !airports.is_empty() {
        let rows: Vec<(String, u64)> = inspected(session, Side::Before, AIRPORTS, &[]).await?;
        let before: BTreeMap<_, _> = rows.into_iter().collect();
        airports.retain(|(code, legs)| before.get(code).is_none_or(|earlier| legs > earlier));
    }
    if airports.is_empty() {
        return Ok(Vec::new());
    }
    let codes = || airports.iter().map(|(code, _)| code.as_str());
    let mut zones = known_zones(session, array(codes())).await?.unwrap_or_default();
    let codes = array(codes().take(AIRPORTS_MAX));
    let offsets: Vec<[String; 3]> = inspected(session, Side::After, OFFSETS, &[codes]).await?;
    let airport = |(code, legs): (String, u64)| {
        let own = offsets.iter().filter(|[airport, ..]| *airport == code);
        let own: Vec<String> =
            own.map(|[_, minutes, at]| format!("{minutes}@{}", time::instant(at))).collect();
        let zone = zones.remove(&code).flatten();
        MissingAirport { code, legs, zone, offsets: own.join(" ") }
    };
    Ok(airports.into_iter().map(airport).collect())
}

/// Returns the time zones that `known_airports` has for an array of codes, or `None` if the role cannot read it.
pub(super) async fn known_zones(
    session: &mut Session,
    codes: Option<String>,
) -> SqlResult<Option<BTreeMap<String, Option<String>>>> {
    const ZONES: &str = "SELECT code, time_zone FROM known_airports WHERE code = ANY ($1)";
    let rows = fetch_optional::<(String, Option<String>)>(session, ZONES, &[codes]).await?;
    Ok(rows.map(BTreeMap::from_iter))
}

/// Renders the form for the stored schedule.
pub(super) async fn part(Reader(request): Reader, headers: HeaderMap) -> Response {
    let airports = request.work(settings(), |session| Box::pin(read(session, Offer::All))).await;
    let body = airports.map(|airports| html! { section data-part { (form(&airports.value)) } });
    layout::part(&request, &headers, "/data", "Unregistered airports", body).await
}

/// Renders the form that registers `airports`, unless there are none.
pub(super) fn form(airports: &[MissingAirport]) -> Html {
    let count = counted(airports.len(), "airport");
    let (shown, others) = airports.split_at(airports.len().min(AIRPORTS_MAX));
    html! {
        @if !airports.is_empty() {
            div.missing-airports {
                p.notice {
                    b { (count) @if airports.len() == 1 { " is" } @else { " are" } " not registered." }
                    " Minimum ground times apply only at registered airports."
                    @if airports.iter().any(|it| it.zone.is_none()) { " Local times also need the time zone." }
                }
                div.fields {
                    label { span { "Default minimum ground time" } input.default-minutes autocomplete="off" placeholder="0:00"; }
                    button.register type="button" { "Register " (count) }
                }
                @let headings = html! { th { "Airport" } th.number { "Legs" } th { "Minimum ground time" } th { "Time zone" } };
                (listing::table("Unregistered airports", "rows", &headings, &html! {
                    @for MissingAirport { code, legs, zone, offsets } in shown {
                        tr data-code=(code) {
                            td { b { (code) } }
                            td.number { (grouped(*legs)) }
                            td.tight { input.minutes autocomplete="off" aria-label={ "Minimum ground time at " (code) }; }
                            td { (time_zone_picker(code, or_blank(zone), offsets)) }
                        }
                    }
                }))
                @if !others.is_empty() {
                    p.quiet {
                        "The list shows the " (AIRPORTS_MAX) " busiest airports. The others get the default minimum and their known time zone."
                        @for it in others { span data-code=(it.code) { input.zone type="hidden" value=(or_blank(&it.zone)); } }
                    }
                }
            }
        }
    }
}

fn time_zone_picker(code: &str, zone: &str, offsets: &str) -> Html {
    html! {
        input.zone value=(zone) list="time-zones" data-offsets=(offsets) placeholder="Search for a city" autocomplete="off" spellcheck="false"
            aria-label={ "Time zone of " (code) };
    }
}

/// Renders the form that sets the time zones of airports, and registers those that are missing.
pub(super) fn time_zone_form<'c>(codes: impl IntoIterator<Item = &'c str>) -> Html {
    html! {
        div.missing-airports data-updates {
            div.fields {
                @for code in codes {
                    label data-code=(code) { span { (code) } (time_zone_picker(code, "", "")) }
                }
                button.register type="button" { "Save time zones" }
            }
        }
    }
}
