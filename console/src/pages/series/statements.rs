//! Builds the statements that create, copy, edit and cancel a series.

use super::form::Operation;
use super::row::{End, SELECT, Series};
use crate::pages::action::{Action, Sql};

/// The series that an operation starts from.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) series: Series,
    /// The ids of its legs, as an array literal.
    pub(super) leg_ids: String,
}

/// The rule that converts the local time of a departure or arrival to UTC.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Clock {
    /// The airport's time zone.
    Zone(String),
    /// The UTC offset of the source series, in minutes.
    Offset(i64),
    /// Neither is known, so the time is read as UTC.
    Unknown,
}

impl Clock {
    /// Selects the rule for `end`, whose airport has the time zone `zone`. `was` is the same end of the source series.
    pub(super) fn select(
        operation: Operation,
        end: &End,
        was: Option<&End>,
        zone: Option<String>,
    ) -> Self {
        let offset =
            was.filter(|was| was.airport == end.airport).map(|was| Self::Offset(was.utc_offset));
        let zone = zone.map(Self::Zone);
        // An edit moves each leg by exactly the entered difference. A copy may cross a clock change.
        if operation == Operation::Edit { offset.or(zone) } else { zone.or(offset) }
            .unwrap_or(Self::Unknown)
    }
}

/// Collects the parameters of one statement.
#[derive(Default)]
struct Parameters(Vec<Option<String>>);

impl Parameters {
    /// Adds a parameter of SQL type `ty` and returns its placeholder.
    fn add(&mut self, value: &str, ty: &str) -> String {
        self.0.push(Some(value.to_owned()));
        format!("${}::{ty}", self.0.len())
    }

    /// Returns the condition that selects the period and weekdays of `series`.
    fn days(&mut self, series: &Series) -> String {
        let [first, last] = series.period.each_ref().map(|day| self.add(day, "date"));
        let days = self.add(&series.days, "text");
        format!(
            "day_of_origin BETWEEN {first} AND {last} AND strpos({days}, extract(isodow FROM day_of_origin)::int::text) > 0"
        )
    }

    /// Returns the columns and values of one end of a leg. `side` is `departure` or `arrival`.
    fn end(&mut self, side: &str, end: &End, clock: &Clock) -> [(String, String); 3] {
        let local = format!("(day_of_origin + interval '{} minutes')", end.local_minutes());
        let fixed = |offset: i64| {
            (
                format!("({local} - interval '{offset} minutes') AT TIME ZONE 'UTC'"),
                offset.to_string(),
            )
        };
        let (time, offset) = match clock {
            Clock::Zone(zone) => {
                let time = format!("{local} AT TIME ZONE {}", self.add(zone, "text"));
                let offset = format!(
                    "extract(epoch FROM {local} - (({time}) AT TIME ZONE 'UTC'))::int / 60"
                );
                (time, offset)
            }
            Clock::Offset(offset) => fixed(*offset),
            Clock::Unknown => fixed(0),
        };
        [("airport", self.add(&end.airport, "text")), ("time", time), ("utc_offset", offset)]
            .map(|(column, value)| (format!("{side}_{column}"), value))
    }

    /// Returns the columns that the form sets, with their values. An end that equals the one in `unchanged` is omitted.
    fn columns(
        &mut self,
        series: &Series,
        clocks: &[Clock; 2],
        unchanged: Option<&Series>,
    ) -> Vec<(String, String)> {
        let [carrier, number, suffix] = &series.flight;
        let mut columns: Vec<(String, String)> = [
            ("carrier", self.add(carrier, "text")),
            ("flight_number", self.add(number, "int")),
            ("suffix", self.add(suffix, "text")),
            ("leg_sequence", self.add(&series.leg_sequence, "int")),
            ("service_type", self.add(&series.service_type, "text")),
            ("aircraft_type", format!("nullif({}, '')", self.add(&series.aircraft_type, "text"))),
        ]
        .map(|(column, value)| (column.to_owned(), value))
        .into();
        let ends = [
            ("departure", &series.departure, unchanged.map(|it| &it.departure)),
            ("arrival", &series.arrival, unchanged.map(|it| &it.arrival)),
        ];
        for ((side, end, was), clock) in ends.into_iter().zip(clocks) {
            if was.is_none_or(|was| {
                was.airport != end.airport || was.local_minutes() != end.local_minutes()
            }) {
                columns.extend(self.end(side, end, clock));
            }
        }
        columns
    }
}

fn insert(series: &Series, clocks: &[Clock; 2]) -> Sql {
    let mut parameters = Parameters::default();
    let (columns, values): (Vec<String>, Vec<String>) =
        parameters.columns(series, clocks, None).into_iter().unzip();
    let [first, last] = series.period.each_ref().map(|day| parameters.add(day, "date"));
    let sql = format!(
        "INSERT INTO legs ({}, operating_carrier, day_of_origin) SELECT {}, nullif({}, ''), day_of_origin
        FROM (SELECT {first} + n AS day_of_origin FROM generate_series(0, {last} - {first}) n WHERE n / 7 % {} = 0) days
        WHERE {}",
        columns.join(", "),
        values.join(", "),
        parameters.add(&series.operating_carrier, "text"),
        parameters.add(&series.rate, "int"),
        parameters.days(series),
    );
    (sql, parameters.0)
}

/// Returns the action for an operation. Its first probe counts type mismatches, and the others read the series of the
/// affected flights.
pub(super) fn action(
    operation: Operation,
    series: &Series,
    source: Option<&Source>,
    clocks: &[Clock; 2],
) -> Action {
    let source = source.filter(|_| !operation.inserts());
    let leg_ids = source.map_or("{}", |it| &it.leg_ids);
    let statement = source.map_or_else(
        || insert(series, clocks),
        |source| {
            let mut parameters = Parameters::default();
            let selected = format!(
                "id = ANY ({}) AND {}",
                parameters.add(leg_ids, "uuid[]"),
                parameters.days(series)
            );
            if operation == Operation::Cancel {
                return (format!("DELETE FROM legs WHERE {selected}"), parameters.0);
            }
            let columns = parameters.columns(series, clocks, Some(&source.series));
            let columns: Vec<String> =
                columns.into_iter().map(|(column, value)| format!("{column} = {value}")).collect();
            (format!("UPDATE legs SET {} WHERE {selected}", columns.join(", ")), parameters.0)
        },
    );
    let mismatches = "SELECT count(*) FROM type_mismatches WHERE id = ANY ($1::uuid[])";
    let mut probes = vec![(mismatches.to_owned(), vec![Some(leg_ids.to_owned())])];
    let renumbered = source.map(|it| &it.series.flight).filter(|flight| **flight != series.flight);
    for flight in renumbered.into_iter().chain([&series.flight]) {
        let sql = format!(
            "SELECT {SELECT} FROM flight_series WHERE carrier = $1 AND flight_number = $2 AND suffix = $3 ORDER BY series_number"
        );
        probes.push((sql, flight.clone().map(Some).into()));
    }
    Action { statements: vec![statement], probes }
}
