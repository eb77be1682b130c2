//! Generates conditions that select a known share of the legs, in the various ways in which users write them.

use super::super::Generator;

/// The order of magnitude of a number of legs, in a schedule of some 500,000.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Size {
    Hundreds,
    Thousands,
    /// Up to the whole schedule.
    Any,
}

/// The length of a period.
#[derive(Clone, Copy, Debug)]
pub(super) enum Period {
    Day,
    Week,
    Month,
}

impl Generator {
    /// Generates a condition on the legs with alias `l` that about `size` legs satisfy.
    pub(super) fn restriction(&mut self, l: &str, size: Size) -> String {
        let leg = self.anchor();
        let (subject, period) = match (size, self.below(8)) {
            (Size::Hundreds, 0) => return self.flight(l),
            (Size::Hundreds, 1) => (self.flight(l), Period::Month),
            (Size::Hundreds, 2) => (self.rotation(l), Period::Week),
            (Size::Hundreds, 3) => (self.route(l), Period::Month),
            (Size::Hundreds, 4) => return self.hours(l),
            (Size::Hundreds, 5) if self.once_in(2) => {
                let ids: Vec<String> =
                    (0..=self.below(20)).map(|_| self.sampled_leg().id).collect();
                return format!("{l}.id IN ({})", ids.join(", "));
            }
            (Size::Hundreds, _) => (self.airport(l), Period::Day),
            (Size::Thousands, 0 | 1) => return self.period(l, Period::Day),
            (Size::Thousands, 2) => return self.rotation(l),
            (Size::Thousands, 3) => return self.route(l),
            (Size::Thousands, 4) => {
                (format!("{l}.aircraft_type = {}", leg.aircraft_type), Period::Day)
            }
            (Size::Thousands, 5) => {
                let first = leg.flight_number;
                (format!("{l}.flight_number BETWEEN {first} AND {first} + 50"), Period::Month)
            }
            (Size::Thousands, _) => (self.airport(l), Period::Week),
            (Size::Any, _) => return self.broad(l),
        };
        format!("{subject} AND {}", self.period(l, period))
    }

    fn broad(&mut self, l: &str) -> String {
        let leg = self.anchor();
        match self.below(10) {
            0 | 1 => self.airport(l),
            2 => self.period(l, Period::Month),
            3 => self.period(l, Period::Week),
            4 => format!("{l}.carrier = {}", leg.carrier),
            5 => format!("{l}.departure_time {} {}", self.pick(&[">=", "<"]), leg.departure_time),
            6 => format!("{l}.id > {}", leg.id),
            7 => format!("{l}.rotation_id IS NOT NULL"),
            _ => "true".to_owned(),
        }
    }

    fn flight(&mut self, l: &str) -> String {
        let leg = self.anchor();
        let (carrier, number) = (leg.carrier, leg.flight_number);
        match self.below(5) {
            0 => format!("{l}.flight_number = {number}"),
            1 => {
                let other = self.sampled_leg().flight_number;
                format!("{l}.carrier = {carrier} AND {l}.flight_number IN ({number}, {other})")
            }
            _ => format!("{l}.carrier = {carrier} AND {l}.flight_number = {number}"),
        }
    }

    fn rotation(&mut self, l: &str) -> String {
        let leg = self.anchor();
        let operator = *self.pick(&["=", "IN"]);
        match self.below(4) {
            0 => format!(
                "{l}.rotation_id {operator} (SELECT rotation_id FROM airplanes WHERE registration = {})",
                leg.registration
            ),
            1 => format!(
                "{l}.rotation_id IN (SELECT id FROM rotations WHERE name = {})",
                leg.rotation_name
            ),
            _ => format!("{l}.rotation_id = {}", leg.rotation_id),
        }
    }

    fn route(&mut self, l: &str) -> String {
        let leg = self.anchor();
        let (from, to) = (leg.departure_airport, leg.arrival_airport);
        let route = |from: &str, to: &str| {
            format!("{l}.departure_airport = {from} AND {l}.arrival_airport = {to}")
        };
        match self.below(5) {
            0 => format!("({} OR {})", route(&from, &to), route(&to, &from)),
            1 => format!("({l}.departure_airport, {l}.arrival_airport) = ({from}, {to})"),
            _ => route(&from, &to),
        }
    }

    fn airport(&mut self, l: &str) -> String {
        let (airport, other) =
            (self.anchor().departure_airport, self.sampled_leg().arrival_airport);
        let column = *self.pick(&["departure_airport", "departure_airport", "arrival_airport"]);
        match self.below(8) {
            0 => format!("({l}.departure_airport = {airport} OR {l}.arrival_airport = {airport})"),
            1 => format!("{l}.{column} IN ({airport}, {other})"),
            2 => format!("{l}.{column} = ANY (ARRAY[{airport}, {other}])"),
            _ => format!("{l}.{column} = {airport}"),
        }
    }

    fn hours(&mut self, l: &str) -> String {
        let (column, time) = (self.time_column(l), self.anchor().departure_time);
        format!("{column} BETWEEN {time} AND timestamptz {time} + interval '2 hours'")
    }

    fn time_column(&mut self, l: &str) -> String {
        format!("{l}.{}", self.pick(&["departure_time", "departure_time", "arrival_time"]))
    }

    /// Generates a condition that restricts the legs with alias `l` to a period that starts on the anchor's day.
    pub(super) fn period(&mut self, l: &str, period: Period) -> String {
        let leg = self.anchor();
        let (start, time) = (leg.day, self.time_column(l));
        let (end, days) = match period {
            Period::Day => (leg.day_later, 1),
            Period::Week => (leg.week_later, 7),
            Period::Month => (leg.month_later, 30),
        };
        let within = |day: &str| match period {
            Period::Day => format!("{day} = {start}"),
            _ => format!("{day} BETWEEN {start} AND {end}"),
        };
        match self.below(14) {
            0..4 => within(&format!("{l}.day_of_origin")),
            4..8 => format!("{time} >= {start} AND {time} < {end}"),
            8 => format!("{time} >= date {start} AND {time} < date {start} + {days}"),
            9 => format!("{time} >= {start} AND {time} < date {start} + interval '{days} days'"),
            10 => format!("{time} BETWEEN {start}::timestamp AND {end}::timestamp"),
            11 => within(&format!("{time}::date")),
            12 => within(&format!("date_trunc('day', {time})")),
            _ => within(&format!("({time} AT TIME ZONE 'Europe/Berlin')::date")),
        }
    }

    /// Generates a further condition on the legs with alias `l`, which no index supports.
    pub(super) fn residual(&mut self, l: &str) -> String {
        let leg = self.sampled_leg();
        match self.below(10) {
            0 => format!("{l}.arrival_time - {l}.departure_time > interval '2 hours'"),
            1 => format!("extract(isodow FROM {l}.day_of_origin) IN (6, 7)"),
            2 => format!("extract(hour FROM {l}.departure_time) BETWEEN 6 AND 9"),
            3 => format!("{l}.aircraft_type <> {}", leg.aircraft_type),
            4 => format!("{l}.flight_number % 2 = 1"),
            5 => format!("{l}.arrival_airport LIKE '%A%'"),
            6 => format!("{l}.carrier || {l}.flight_number LIKE '%1_'"),
            7 => format!("{l}.arrival_time::date > {l}.departure_time::date"),
            8 => format!("{l}.departure_time::time < '12:00'"),
            _ => format!("{l}.arrival_airport NOT IN ({}, 'FRA')", leg.arrival_airport),
        }
    }
}
