//! Filters, counts and groups violations for the Violations page. The database aggregates all of them, so the page has
//! no limit on their number.

use std::collections::BTreeMap;

use maud::Html;
use serde::Deserialize;

use crate::changes::{Pattern, given_name};
use crate::error::{Result, SqlResult};
use crate::format::{Address, ViolationKind, or_blank};
use crate::pages::common::{SortColumn, Times, listing};
use crate::sessions::{AuthenticatedRequest, FromRow, Row};

/// Whether a query reads the columns of a violation's other leg. This affects only its speed.
#[derive(Clone, Copy)]
enum OtherLeg {
    Read,
    Unread,
}

/// Returns a query for all violations, extended by their legs and by ground times in minutes. An overlap begins with the later
/// rotation, so its two legs are swapped: `leg_id` always dates and locates a violation.
fn violations(other_leg: OtherLeg) -> String {
    // Unlike `<>`, a list of kinds uses the index, so that the ground times are read only once.
    let other_kinds = ViolationKind::sql_list(|it| it.kind != "ground_time");
    // An inner join hashes the violations. An outer join hashes all legs, but the optimiser removes it if it is unread.
    let join = match other_leg {
        OtherLeg::Read => "JOIN",
        OtherLeg::Unread => "LEFT JOIN",
    };

    format!("SELECT v.*, r.name AS rotation_name, l.day_of_origin AS day, l.departure_time,
        l.carrier || l.flight_number || l.suffix AS flight, l.departure_airport AS origin, l.arrival_airport AS destination,
        CASE WHEN other_leg_id IS NOT NULL THEN o.carrier || o.flight_number || o.suffix END AS next_flight,
        CASE WHEN other_leg_id IS NOT NULL THEN o.departure_airport END AS next_origin,
        CASE WHEN other_leg_id IS NOT NULL THEN o.arrival_airport END AS next_destination
    FROM (SELECT kind, CASE WHEN kind = 'airplane' THEN coalesce(other_leg_id, leg_id) ELSE leg_id END AS leg_id,
                CASE WHEN kind = 'airplane' AND other_leg_id IS NOT NULL THEN leg_id ELSE other_leg_id END AS other_leg_id,
                rotation_id, registration, NULL::int8 AS ground, NULL::int8 AS minimum
            FROM schedule_violations WHERE kind IN ({other_kinds})
        UNION ALL SELECT 'ground_time', leg_id, next_leg_id, rotation_id, registration,
                extract(epoch FROM ground_time)::int8 / 60, extract(epoch FROM required)::int8 / 60
            FROM ground_time_violations) v
    LEFT JOIN rotations r ON r.id = v.rotation_id
    JOIN legs l ON l.id = v.leg_id {join} legs o ON o.id = coalesce(v.other_leg_id, v.leg_id)")
}

/// The columns of [`violations`] that identify a series. Its ground time can vary with a clock change, and its minimum with
/// the aircraft.
const PATTERN: &str =
    "kind, flight, origin, destination, next_flight, next_origin, next_destination";

/// The time filters: the URL value, the display name and the range of days until the leg departs.
pub(super) const TIMES: [(&str, &str, std::ops::Range<i64>); 5] = [
    ("3", "Next 3 days", 0..3),
    ("7", "Next 7 days", 0..7),
    ("30", "Next 30 days", 0..30),
    ("later", "Later", 30..i64::MAX),
    ("past", "Past", i64::MIN..0),
];

/// The sortable columns of the list.
pub(super) const COLUMNS: [SortColumn; 5] = [
    ("violation", "Violation", "kind, destination, least_ground"),
    ("legs", "Legs", "flight, origin"),
    ("period", "Period", "first_day, last_day"),
    ("count", "Count", "count"),
    ("aircraft", "Aircraft", "first_aircraft"),
];

/// The query parameters that filter the violations.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    pub(super) kind: String,
    pub(super) airport: String,
    pub(super) airplane: String,
    /// A rotation id.
    pub(super) rotation: String,
    pub(super) time: String,
    /// A substring of a flight, an airport code, a registration or a rotation name.
    pub(super) find: String,
    /// The key of a series, optionally followed by a ground time and a minimum. If set,
    /// each of its violations gets its own row.
    pub(super) series: String,
    pub(super) sort: String,
    /// The page number, starting at 0.
    pub(super) page: usize,
    /// The id of the change that the user has just saved.
    pub(super) saved: String,
}

impl Filter {
    /// Returns the URL of the first page with this filter.
    pub(super) fn address(&self, request: &AuthenticatedRequest) -> Address {
        self.on(request.link("/violations"))
    }

    /// Adds the filter to the address of a page.
    pub(super) fn on(&self, page: Address) -> Address {
        let Self { kind, airport, airplane, rotation, time, find, series, sort, .. } = self;
        page.and([
            ("kind", kind.as_str()),
            ("airport", airport),
            ("airplane", airplane),
            ("rotation", rotation),
            ("time", time),
            ("find", find),
            ("series", series),
            ("sort", sort),
        ])
    }

    fn days(&self) -> std::ops::Range<i64> {
        let time = TIMES.iter().find(|(name, _, _)| *name == self.time);
        time.map_or(i64::MIN..i64::MAX, |(_, _, days)| days.clone())
    }

    /// Returns whether a tally matches the filter, ignoring the criterion named by `but`.
    fn takes(&self, tally: &Tally, but: &str) -> bool {
        let is =
            |name: &str, wanted: &str, has: &str| name == but || wanted.is_empty() || wanted == has;
        is("kind", &self.kind, &tally.kind)
            && is("airport", &self.airport, &tally.airport)
            && is("airplane", &self.airplane, or_blank(&tally.registration))
            && is("rotation", &self.rotation, or_blank(&tally.rotation))
            && (but == "time" || self.days().contains(&tally.days))
    }

    /// Returns a FROM and WHERE clause for the violations that match `find` and `series`, with its two parameters.
    fn source(&self, other_leg: OtherLeg) -> (String, Vec<Option<String>>) {
        let turns = ViolationKind::sql_list(|it| it.is_turn);
        let violations = violations(other_leg);
        let sql = format!(
            "FROM (SELECT v.*,
                    CASE WHEN kind IN ({turns}) THEN destination ELSE origin END AS airport,
                    floor(date_part('epoch', departure_time - now()) / 86400)::int8 AS days
                FROM ({violations}) v) v
            WHERE ($1 = '' OR strpos(upper(concat_ws(' ', flight, next_flight, airport, registration, rotation_name)), upper($1)) > 0)
                AND ($2 = '' OR $2 IN (concat_ws('-', {PATTERN}), concat_ws('-', {PATTERN}, ground, minimum)))"
        );
        (sql, vec![Some(self.find.trim().to_owned()), Some(self.series.clone())])
    }

    /// Like [`Self::source`], for all criteria.
    fn matching(&self) -> (String, Vec<Option<String>>) {
        // In this form, an unused criterion does not lower the optimiser's estimate of the rows.
        const CRITERIA: &str = "($3 = '' OR kind = $3) AND ($4 = '' OR airport = $4)
            AND ($5 = '' OR registration = $5) AND ($6 = '' OR rotation_id::text = $6)
            AND ($7 = '' OR days >= $8 AND days < $9)";
        let (source, mut parameters) = self.source(OtherLeg::Read);
        let criteria = [&self.kind, &self.airport, &self.airplane, &self.rotation, &self.time];
        parameters.extend(criteria.map(|it| Some(it.clone())));
        parameters.extend([self.days().start, self.days().end].map(|it| Some(it.to_string())));
        (format!("{source} AND {CRITERIA}"), parameters)
    }
}

/// The number of violations that agree in all filter criteria.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Tally {
    kind: String,
    /// The airport at which the violations occur.
    airport: String,
    registration: Option<String>,
    pub(super) rotation: Option<String>,
    pub(super) rotation_name: Option<String>,
    /// A number of days from now that lies in the same ranges of [`TIMES`] as the departures.
    days: i64,
    count: u64,
}

/// Counts the violations that match the filter's search text and series.
pub(super) async fn tallies(request: &AuthenticatedRequest, filter: &Filter) -> Result<Vec<Tally>> {
    let is_unfiltered = filter.find.is_empty() && filter.series.is_empty();
    let other_leg = if is_unfiltered { OtherLeg::Unread } else { OtherLeg::Read };
    let (source, parameters) = filter.source(other_leg);
    let sql = format!(
        "SELECT t.*, r.name AS rotation_name
        FROM (SELECT kind, airport, registration, rotation_id AS rotation,
                CASE WHEN departure_time < now() THEN -1 WHEN departure_time < now() + interval '3 days' THEN 0
                    WHEN departure_time < now() + interval '7 days' THEN 3
                    WHEN departure_time < now() + interval '30 days' THEN 7 ELSE 30 END AS days,
                count(*)
            {source} GROUP BY 1, 2, 3, 4, 5) t
        LEFT JOIN rotations r ON r.id = t.rotation"
    );
    request.query(sql, parameters).await
}

/// A facet: the number of violations for each value of one criterion, with the other criteria applied.
pub(super) struct Group {
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    /// Each value with its label and count, most frequent first.
    pub(super) values: Vec<(String, String, u64)>,
}

/// Extracts a facet's value and label from a tally, if it has them.
type Value = fn(&Tally) -> Option<(&str, &str)>;

/// Counts violations by airport, airplane and rotation. Rotations without a given name are omitted.
pub(super) fn groups(tallies: &[Tally], filter: &Filter) -> Vec<Group> {
    let all: [(&str, &str, Value); 3] = [
        ("airport", "Airports", |it| Some((&it.airport, &it.airport))),
        ("airplane", "Aircraft", |it| it.registration.as_deref().map(|it| (it, it))),
        ("rotation", "Rotations", |it| {
            it.rotation.as_deref().zip(given_name(it.rotation_name.as_deref()?))
        }),
    ];
    all.into_iter()
        .map(|(name, title, value)| {
            let mut counts: BTreeMap<(&str, &str), u64> = BTreeMap::new();
            for tally in tallies.iter().filter(|it| filter.takes(it, name)) {
                if let Some(value) = value(tally) {
                    *counts.entry(value).or_default() += tally.count;
                }
            }
            let mut values: Vec<_> = counts
                .into_iter()
                .map(|((value, shown), count)| (value.to_owned(), shown.to_owned(), count))
                .collect();
            values.sort_by_key(|(_, _, count)| std::cmp::Reverse(*count));
            Group { name, title, values }
        })
        .collect()
}

/// Returns how many violations would match if the `kind` or `time` criterion were set to `value`.
pub(super) fn count(tallies: &[Tally], filter: &Filter, name: &'static str, value: &str) -> u64 {
    let mut wanted = filter.clone();
    match name {
        "kind" => value.clone_into(&mut wanted.kind),
        _ => value.clone_into(&mut wanted.time),
    }
    tallies.iter().filter(|it| wanted.takes(it, "")).map(|it| it.count).sum()
}

/// A row of the list: the matching violations of one series.
#[derive(Debug)]
pub(super) struct Series {
    /// The shared values, with the shortest ground time and minimum.
    pub(super) pattern: Pattern,
    longest: Option<[i64; 2]>,
    /// The value of [`Filter::series`] that selects this series.
    pub(super) key: String,
    pub(super) count: u64,
    /// The first and the last date.
    pub(super) period: [String; 2],
    /// The weekdays, with Monday as the lowest bit.
    pub(super) weekdays: u8,
    /// The first registration in alphabetical order, and the number of aircraft.
    pub(super) aircraft: (Option<String>, u64),
    /// The first rotation name in alphabetical order, and the number of rotations.
    pub(super) rotations: (Option<String>, u64),
    /// The next violation of the series, or the latest one if all are in the past.
    pub(super) nearest: Violation,
}

/// The ids and days of origin of one violation, for links and labels. Those that it lacks are empty.
#[derive(Debug)]
pub(super) struct Violation {
    pub(super) leg: String,
    pub(super) other: String,
    pub(super) rotation: String,
    pub(super) day: String,
    pub(super) other_day: String,
    /// The STA and the next STD of a short turn, as in `07:00–07:20`.
    pub(super) turn: String,
}

/// Returns the expressions for the date of a violation and the STA of its leg `l`.
fn date_and_arrival(times: Times) -> [&'static str; 2] {
    match times {
        Times::Utc => ["departure_time::date", "l.arrival_time"],
        Times::Local => ["day", "l.arrival_time + l.arrival_utc_offset * interval '1 minute'"],
    }
}

/// Reads one page of series, or of single violations if `lists_each`. By default upcoming ones come first, then past ones,
/// each sorted by distance from now.
pub(super) async fn series(
    request: &AuthenticatedRequest,
    filter: &Filter,
    times: Times,
    lists_each: bool,
) -> Result<Vec<Series>> {
    // Null sorts last, so past departures follow all upcoming ones.
    const UPCOMING: &str = "CASE WHEN departure_time >= now() THEN departure_time END";
    const DEFAULT_ORDER: &str = "next_departure, CASE WHEN next_departure IS NULL THEN last_departure END DESC,
        leg, other NULLS FIRST, rotation NULLS FIRST, least_ground IS NOT NULL, series, first_aircraft";

    let ((source, parameters), [date, arrival]) = (filter.matching(), date_and_arrival(times));
    let each = if lists_each { ", leg_id, other_leg_id, registration" } else { "" };
    let nearest_first = format!(
        "ORDER BY {UPCOMING}, departure_time DESC, leg_id, other_leg_id, rotation_id NULLS FIRST"
    );
    let all_series = format!(
        "SELECT min({UPCOMING}) AS next_departure, max(departure_time) AS last_departure,
            concat_ws('-', {PATTERN}) AS series, count(*),
            (array_agg(leg_id {nearest_first}))[1] AS leg, (array_agg(other_leg_id {nearest_first}))[1] AS other,
            (array_agg(rotation_id {nearest_first}))[1] AS rotation,
            min({date}) AS first_date, max({date}) AS last_date, min(day) AS first_day, max(day) AS last_day,
            bit_or(1 << (date_part('isodow', {date})::int - 1)) AS weekdays,
            min(registration) AS first_aircraft, count(DISTINCT registration) AS aircraft,
            min(rotation_name) AS first_rotation, count(DISTINCT rotation_id) AS rotations, {PATTERN},
            min(ground) AS least_ground, min(minimum) AS least_minimum,
            max(ground) AS most_ground, max(minimum) AS most_minimum
        {source} GROUP BY {PATTERN}{each}"
    );

    // Only the rows of the page need the days and times of their nearest violation.
    let order = listing::order(&COLUMNS, &filter.sort, DEFAULT_ORDER);
    let limit = listing::limit(filter.page);
    let sql = format!(
        "SELECT shown.*, l.day_of_origin AS day, o.day_of_origin AS other_day,
            CASE WHEN least_ground IS NOT NULL THEN to_char({arrival}, 'HH24:MI') || '–' || to_char({arrival}
                + extract(epoch FROM o.departure_time - l.arrival_time)::int8 / 60 * interval '1 minute', 'HH24:MI') END AS turn
        FROM (SELECT * FROM ({all_series}) s ORDER BY {order} {limit}) shown
        JOIN legs l ON l.id = leg LEFT JOIN legs o ON o.id = other ORDER BY {order}"
    );
    request.query(sql, parameters).await
}

/// A leg that has a violation of a series.
#[derive(Deserialize)]
pub(super) struct Occurrence {
    pub(super) leg: String,
    pub(super) date: String,
    pub(super) is_upcoming: bool,
}

/// Reads the legs of the matching violations, in order of departure.
pub(super) async fn occurrences(
    request: &AuthenticatedRequest,
    filter: &Filter,
    times: Times,
) -> Result<Vec<Occurrence>> {
    let ((source, parameters), [date, _]) = (filter.matching(), date_and_arrival(times));
    let columns =
        format!("leg_id AS leg, {date} AS date, days >= 0 AS is_upcoming, departure_time");
    request.query(format!("SELECT DISTINCT {columns} {source} ORDER BY 4, 1"), parameters).await
}

impl Series {
    /// Renders the rule that is broken.
    pub(super) fn description(&self) -> Html {
        self.pattern.description_up_to(self.longest)
    }
}

impl FromRow for Series {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let text = |name: &str| row.get::<Option<String>>(name).map(Option::unwrap_or_default);
        let nearest = Violation {
            leg: row.get("leg")?,
            other: text("other")?,
            rotation: text("rotation")?,
            day: row.get("day")?,
            other_day: text("other_day")?,
            turn: text("turn")?,
        };

        let (route, next_route) = (row.get("flight")?, row.get("next_flight")?);
        Ok(Self {
            pattern: Pattern::new(row.get("kind")?, route, next_route, row.get("least_ground")?),
            longest: row.get("most_ground")?,
            key: row.get("series")?,
            count: row.get("count")?,
            period: row.get("first_date")?,
            weekdays: row.get("weekdays")?,
            aircraft: row.get("first_aircraft")?,
            rotations: row.get("first_rotation")?,
            nearest,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(kind: &str, airport: &str, days: i64) -> Tally {
        Tally {
            kind: kind.to_owned(),
            airport: airport.to_owned(),
            days,
            count: 2,
            ..Tally::default()
        }
    }

    #[test]
    fn facet_counts_ignore_their_own_criterion() {
        let all = [
            tally("continuity", "FRA", 0),
            tally("continuity", "DEL", 30),
            tally("designator", "FRA", -1),
        ];
        let filter =
            Filter { kind: "continuity".into(), airport: "DEL".into(), ..Filter::default() };
        let groups = groups(&all, &filter);
        let airports: Vec<_> =
            groups[0].values.iter().map(|(value, _, count)| (value.as_str(), *count)).collect();
        assert_eq!(airports, [("DEL", 2), ("FRA", 2)]);
        assert_eq!(count(&all, &filter, "time", "7"), 0);
        assert_eq!(count(&all, &filter, "time", "later"), 2);
    }
}
