//! Generates subqueries: conditions on legs, and reports with one row per airport, airplane or rotation.

use super::super::Generator;
use super::restriction::{Period, Size};
use super::tables::LEGS;
use super::{Select, select_list};

impl Generator {
    /// Generates a condition with a subquery on the legs with alias `l`, of which there are about `size`.
    pub(super) fn subquery_condition(&mut self, l: &str, size: Size) -> String {
        let (s, not) = (self.alias(), *self.pick(&["", "", "NOT "]));
        // A correlated subquery on legs may run once per row, so only restricted sets of legs get one.
        match self.below(if size == Size::Any { 4 } else { 8 }) {
            0 => format!(
                "{l}.arrival_airport {not}IN (SELECT {s}.code FROM airports {s} WHERE {s}.minimum_ground_time > '30 minutes')"
            ),
            1 => format!(
                "{not}EXISTS (SELECT 1 FROM airplanes {s} WHERE {s}.rotation_id = {l}.rotation_id AND {s}.registration < {})",
                self.sampled_leg().registration
            ),
            2 => {
                let column = *self.pick(&["rotation_id", "arrival_airport", "flight_number"]);
                let restriction = self.restriction(&s, Size::Hundreds);
                format!(
                    "{l}.{column} {not}IN (SELECT {s}.{column} FROM legs {s} WHERE {restriction})"
                )
            }
            3 => format!(
                "{l}.arrival_time - {l}.departure_time > (SELECT avg({s}.arrival_time - {s}.departure_time) FROM legs {s} WHERE {})",
                self.restriction(&s, Size::Thousands)
            ),
            4 | 5 => {
                format!("{not}EXISTS (SELECT 1 FROM legs {s} WHERE {})", self.related_legs(l, &s))
            }
            6 => format!(
                "({not}EXISTS (SELECT 1 FROM legs {s} WHERE {}) OR {})",
                self.related_legs(l, &s),
                self.residual(l)
            ),
            _ => format!("(SELECT count(*) FROM legs {s} WHERE {}) > 1", self.related_legs(l, &s)),
        }
    }

    /// Generates a scalar subquery over the legs that are related to the leg with alias `l`.
    pub(super) fn related_value(&mut self, l: &str) -> String {
        let s = self.alias();
        match self.below(4) {
            0 => format!("(SELECT count(*) FROM legs {s} WHERE {})", self.related_legs(l, &s)),
            1 => format!(
                "(SELECT min({s}.departure_time) FROM legs {s} WHERE {s}.rotation_id = {l}.rotation_id AND {s}.departure_time > {l}.departure_time)"
            ),
            2 => format!(
                "(SELECT {s}.arrival_airport FROM legs {s} WHERE {s}.rotation_id = {l}.rotation_id AND {s}.departure_time < {l}.departure_time \
                 ORDER BY {s}.departure_time DESC LIMIT 1)"
            ),
            _ => format!("(SELECT {s}.name FROM rotations {s} WHERE {s}.id = {l}.rotation_id)"),
        }
    }

    /// Generates a query that examines the legs of each airport, airplane or rotation.
    pub(super) fn per_parent(&mut self) -> Select {
        let (table, name, key, reference) = *self.pick(&[
            ("airports", "code", "code", "departure_airport"),
            ("airports", "code", "code", "arrival_airport"),
            ("airplanes", "registration", "rotation_id", "rotation_id"),
            ("rotations", "name", "id", "rotation_id"),
        ]);
        let (p, legs) = (self.alias(), self.source(LEGS));
        let l = legs.alias.clone();
        let period = *self.pick(&[Period::Day, Period::Day, Period::Week]);
        let link = format!("{l}.{reference} = {p}.{key}");
        let on = format!("{link} AND {}", self.period(&l, period));
        let (parent, measure) = (format!("{table} {p}"), self.measure(&[legs]));
        let (value, from) = match self.below(6) {
            0 => (format!("(SELECT {measure} FROM legs {l} WHERE {on})"), parent),
            1 => (measure, format!("{parent} LEFT JOIN legs {l} ON {on} GROUP BY 1")),
            2 => {
                let (not, residual) = (*self.pick(&["", "NOT "]), self.residual(&l));
                let exists =
                    format!("{not}EXISTS (SELECT 1 FROM legs {l} WHERE {on} AND {residual})");
                (format!("{p}.{key}"), format!("{parent} WHERE {exists}"))
            }
            3 => {
                let inner = format!("SELECT {measure} AS c1 FROM legs {l} WHERE {on}");
                ("s.c1".to_owned(), format!("{parent}, LATERAL ({inner}) s"))
            }
            4 => {
                let extreme = *self.pick(&["min", "max"]);
                (
                    format!("(SELECT {extreme}({l}.departure_time) FROM legs {l} WHERE {link})"),
                    parent,
                )
            }
            _ => {
                let (operator, direction) = *self.pick(&[(">=", ""), ("<", " DESC")]);
                let (time, limit) = (self.anchor().departure_time, 1 + self.below(3));
                let inner = format!(
                    "SELECT {l}.departure_time AS c1 FROM legs {l} WHERE {link} AND {l}.departure_time {operator} {time} \
                     ORDER BY 1{direction} LIMIT {limit}"
                );
                ("s.c1".to_owned(), format!("{parent} LEFT JOIN LATERAL ({inner}) s ON true"))
            }
        };
        let items = select_list(&[format!("{p}.{name}"), value]);
        Select { text: format!("SELECT {items} FROM {from}"), width: 2, is_small: true }
    }
}
