//! Names the aircraft that are in maintenance while unassigned legs of their type would fly.

use maud::{Html, html};
use serde::Deserialize;
use serde_json::Value;

use crate::error::Result;
use crate::format::{counted, grouped, time};
use crate::sessions::AuthenticatedRequest;

/// The maximum number of periods that a row shows at once, and after a click.
const SHOWN_MAX: usize = 3;
const LISTED_MAX: usize = 50;

/// The departures and the arrivals of a row's legs, as two sorted JSON arrays of seconds since 1970.
pub(super) type LegTimes = [Value; 2];

/// A maintenance period with the type of its aircraft.
#[derive(Deserialize)]
struct Period {
    id: String,
    registration: String,
    aircraft_type: String,
    airport: Option<String>,
    description: Option<String>,
    starts_at: String,
    ends_at: String,
    /// The start and the end in seconds since 1970. They can be infinite.
    seconds: [f64; 2],
}

impl Period {
    fn overlapping_legs(&self, times: &LegTimes) -> usize {
        let [departures, arrivals] =
            times.each_ref().map(|it| it.as_array().map_or_default(Vec::as_slice));
        let [start, end] = self.seconds.map(Some);

        let departed = departures.partition_point(|it| it.as_f64() < end);
        departed.saturating_sub(arrivals.partition_point(|it| it.as_f64() <= start))
    }

    /// Formats the times as `Tue 3 Nov 08:00 – Wed 4 Nov 14:00 UTC`.
    fn times(&self) -> String {
        let [start, end] = [&self.starts_at, &self.ends_at].map(|at| match time::clock(at) {
            "" => "unlimited".to_owned(),
            clock => format!("{} {clock}", time::weekday(at)),
        });
        format!("{start} – {end} UTC")
    }
}

/// The maintenance periods that can affect the rows of a page.
#[derive(Default)]
pub(super) struct Maintenance {
    periods: Vec<Period>,
    may_edit: bool,
}

impl Maintenance {
    /// Reads the periods that overlap a time range. Returns `None` if the role may not read them.
    pub(super) async fn read(
        request: &AuthenticatedRequest,
        range: [&str; 2],
    ) -> Result<Option<Self>> {
        const MAY_READ: &str = "SELECT has_table_privilege('maintenance_periods', 'SELECT')
            AND has_table_privilege('airplanes', 'SELECT')";
        const PERIODS: &str = "SELECT id, registration, aircraft_type, airport, description,
                starts_at, ends_at, extract(epoch FROM starts_at)::float8 AS seconds,
                extract(epoch FROM ends_at)::float8
            FROM maintenance_periods JOIN airplanes USING (registration)
            WHERE ends_at > $1::timestamptz AND starts_at < $2::timestamptz
                AND aircraft_type IS NOT NULL
            ORDER BY starts_at, registration, id";
        if !request.row::<bool>(MAY_READ, &[]).await? {
            return Ok(None);
        }

        let rights = request.rights("maintenance_periods").await?;
        let periods = request.rows(PERIODS, &range).await?;
        Ok(Some(Self { periods, may_edit: rights.insert && rights.update }))
    }

    /// Renders the periods of a type that overlap any of a row's `legs`, or returns `None` if there are none.
    pub(super) fn during(
        &self,
        request: &AuthenticatedRequest,
        aircraft_type: &str,
        times: &LegTimes,
        legs: usize,
    ) -> Option<Html> {
        let of_type = self.periods.iter().filter(|it| it.aircraft_type == aircraft_type);
        let found: Vec<_> =
            of_type.map(|it| (it, it.overlapping_legs(times))).filter(|it| it.1 > 0).collect();
        if found.is_empty() {
            return None;
        }

        let line = |&(period, overlapping): &(&Period, usize)| {
            html! {
                div {
                    (period.registration) " is in maintenance"
                    @if overlapping < legs { " during " (grouped(overlapping)) " of these legs" }
                    ": " (self.link(request, period))
                }
            }
        };
        Some(html! {
            @for it in found.iter().take(SHOWN_MAX) { (line(it)) }
            @if found.len() > SHOWN_MAX {
                details {
                    summary { (counted(found.len() - SHOWN_MAX, "more period")) }
                    @for it in found.iter().take(LISTED_MAX).skip(SHOWN_MAX) { (line(it)) }
                    @if found.len() > LISTED_MAX {
                        a href=(request.link("/data/maintenance_periods")) { "and " (grouped(found.len() - LISTED_MAX)) " more" }
                    }
                }
            }
        })
    }

    /// Renders the link that shows a period on the board, with its form if the role may edit it.
    fn link(&self, request: &AuthenticatedRequest, period: &Period) -> Html {
        let Period { id, registration, airport, description, starts_at, .. } = period;
        let from = starts_at.get(..10).map_or_default(|day| format!("{day}T00:00"));
        let mut board = request.link("/").with("from", from).with("line", registration);
        if self.may_edit {
            board = board.with("do", "maintenance").with("maintenance", id);
        }

        html! {
            a href=(board) {
                @if let Some(description) = description { (description) ", " }
                @if let Some(airport) = airport { (airport) ", " }
                (period.times())
            }
        }
    }
}
