//! Generates queries over a relation: listings, grouped reports, windows and set operations.

use std::fmt::Write as _;

use super::super::Generator;
use super::super::Ty::{Date, Int4, Interval, Jsonb, Numeric, Text, Time};
use super::super::source::Source;
use super::restriction::Size;
use super::{Select, select_list};

/// Expressions by which dashboards group legs. `$` is replaced by the alias.
const DIMENSIONS: [&str; 18] = [
    "$.departure_airport",
    "$.departure_airport",
    "$.arrival_airport",
    "$.aircraft_type",
    "$.rotation_id",
    "$.flight_number",
    "$.day_of_origin",
    "$.departure_time::date",
    "date_trunc('hour', $.departure_time)",
    "date_trunc('week', $.departure_time)",
    "date_trunc('month', $.day_of_origin)",
    "extract(hour FROM $.departure_time)",
    "extract(isodow FROM $.day_of_origin)",
    "($.arrival_time AT TIME ZONE 'America/New_York')::date",
    "to_char($.departure_time, 'YYYY-MM')",
    "$.departure_airport || '-' || $.arrival_airport",
    "least($.departure_airport, $.arrival_airport)",
    "CASE WHEN $.arrival_time - $.departure_time < interval '2 hours' THEN 'short' ELSE 'long' END",
];

/// Aggregates that dashboards compute over legs. `$` is replaced by the alias.
const MEASURES: [&str; 16] = [
    "count(*)",
    "count(*)",
    "count($.id)",
    "min($.departure_time)",
    "max($.arrival_time)",
    "sum($.arrival_time - $.departure_time)",
    "avg($.arrival_time - $.departure_time)",
    "max($.arrival_time - $.departure_time)",
    "round(sum(extract(epoch FROM $.arrival_time - $.departure_time)) / 3600, 1)",
    "count(DISTINCT $.rotation_id)",
    "count(DISTINCT $.arrival_airport)",
    "count(*) FILTER (WHERE $.rotation_id IS NULL)",
    "sum(CASE WHEN $.departure_airport = 'FRA' THEN 1 ELSE 0 END)",
    "bool_or($.arrival_airport = 'MUC')",
    "string_agg(DISTINCT $.aircraft_type, ',' ORDER BY $.aircraft_type)",
    "percentile_cont(0.9) WITHIN GROUP (ORDER BY $.arrival_time - $.departure_time)",
];

/// Window function calls over legs. `$` is replaced by the alias.
const WINDOW_CALLS: [&str; 9] = [
    "row_number() OVER w",
    "rank() OVER w",
    "lag($.arrival_airport) OVER w",
    "lead($.departure_time) OVER w - $.arrival_time",
    "$.departure_time - lag($.departure_time) OVER w",
    "count(*) OVER w",
    "sum($.arrival_time - $.departure_time) OVER w",
    "avg($.flight_number) OVER (w ROWS BETWEEN 5 PRECEDING AND CURRENT ROW)",
    "first_value($.departure_airport) OVER w",
];

/// The columns by which windows and `DISTINCT ON` divide legs.
const PARTITIONS: [&str; 5] =
    ["rotation_id", "rotation_id", "departure_airport", "flight_number", "day_of_origin"];

impl Generator {
    /// Picks an expression by which to group the legs of the first source, or a text column of another source.
    fn dimension(&mut self, sources: &[Source]) -> String {
        let joined = if self.once_in(2) { self.column(Text, &sources[1..]) } else { None };
        joined.unwrap_or_else(|| self.pick(&DIMENSIONS).replace('$', &sources[0].alias))
    }

    /// Generates an aggregate call. The first source must be `legs`. The result has a bounded size.
    pub(super) fn measure(&mut self, sources: &[Source]) -> String {
        if !self.once_in(5) {
            return self.pick(&MEASURES).replace('$', &sources[0].alias);
        }
        match self.aggregate(sources, 1) {
            (call, Int4 | Numeric | Date | Time | Interval) => call,
            (call, _) => format!("length(({call})::text)"),
        }
    }

    /// Generates a query that lists rows.
    pub(super) fn listing(&mut self) -> Select {
        let size = self.any_size();
        let relation = self.relation(size);
        let l = relation.legs();
        let first =
            *self.pick(&["departure_time", "departure_time", "arrival_time", "flight_number"]);
        let mut items = vec![format!("{l}.{first}"), format!("{l}.id")];
        if self.once_in(6) {
            items.remove(0);
        }
        for _ in 0..=self.below(4) {
            let ty = *self.pick(&[Text, Text, Text, Int4, Date, Time, Time, Interval, Jsonb]);
            items.push(self.expression(ty, &relation.sources, 1));
        }
        if relation.size == Size::Hundreds && self.once_in(3) {
            items.push(self.related_value(&l));
        }
        let text = format!("SELECT {} FROM {}", select_list(&items), relation.text);
        Select { text, width: items.len(), is_small: relation.size != Size::Any }
    }

    /// Generates a query with aggregates and up to two group keys.
    pub(super) fn report(&mut self) -> Select {
        let size = if self.once_in(4) { Size::Any } else { self.any_size() };
        let relation = self.relation(size);
        let keys = 0..*self.pick(&[0, 1, 1, 1, 2, 2]);
        let keys: Vec<String> = keys.map(|_| self.dimension(&relation.sources)).collect();
        let mut items = keys.clone();
        for _ in 0..=self.below(3) {
            items.push(self.measure(&relation.sources));
        }
        let mut text = format!("SELECT {} FROM {}", select_list(&items), relation.text);
        if !keys.is_empty() {
            // In ROLLUP, Rotabase's parser requires parentheses around a key that begins with one.
            let rollup = format!("ROLLUP (({}))", keys.join("), ("));
            let group = if self.once_in(8) { rollup } else { keys.join(", ") };
            let having = if self.once_in(5) { " HAVING count(*) > 2" } else { "" };
            write!(text, " GROUP BY {group}{having}").expect("writing to a string succeeds");
        }
        Select { text, width: items.len(), is_small: keys.len() < 2 || relation.size != Size::Any }
    }

    /// Generates a query that compares the groups of a common table expression with each other.
    pub(super) fn report_of_report(&mut self) -> Select {
        let size = self.any_size();
        let relation = self.relation(size);
        let key = self.dimension(&relation.sources);
        let outer = *self.pick(&[
            "SELECT k AS c1, n AS c2 FROM g WHERE n >= (SELECT avg(n) FROM g)",
            "SELECT k AS c1, round(100.0 * n / sum(n) OVER (), 2) AS c2 FROM g",
            "SELECT k AS c1, n - lag(n) OVER (ORDER BY k) AS c2 FROM g",
            "SELECT n AS c1, count(*) AS c2 FROM g GROUP BY n",
        ]);
        let groups = format!("SELECT {key} AS k, count(*) AS n FROM {} GROUP BY 1", relation.text);
        Select { text: format!("WITH g AS ({groups}) {outer}"), width: 2, is_small: true }
    }

    /// Generates a query with a window function, whose result is listed, filtered or aggregated.
    pub(super) fn window_report(&mut self) -> Select {
        let size = self.any_size();
        let relation = self.relation(size);
        let l = relation.legs();
        let call = self.pick(&WINDOW_CALLS).replace('$', &l);
        let (partition, identity) = (*self.pick(&PARTITIONS), relation.identity());
        let items = select_list(&[format!("{l}.id"), call, "row_number() OVER w".to_owned()]);
        let inner = format!(
            "SELECT {items} FROM {} WINDOW w AS (PARTITION BY {l}.{partition} ORDER BY {l}.departure_time, {identity})",
            relation.text
        );
        let (text, width) = match self.below(3) {
            0 => (inner, 3),
            1 => (format!("SELECT c1, c2 FROM ({inner}) w WHERE c3 <= 2"), 2),
            _ => (format!("SELECT max(c2) AS c1, count(c2) AS c2 FROM ({inner}) w"), 2),
        };
        Select { text, width, is_small: relation.size != Size::Any }
    }

    /// Generates a `SELECT DISTINCT`.
    pub(super) fn distinct_values(&mut self) -> Select {
        let size = self.any_size();
        let relation = self.relation(size);
        let items: Vec<String> =
            (0..=self.below(2)).map(|_| self.dimension(&relation.sources)).collect();
        let text = format!("SELECT DISTINCT {} FROM {}", select_list(&items), relation.text);
        Select { text, width: items.len(), is_small: relation.size != Size::Any }
    }

    /// Generates a `DISTINCT ON` that selects the first or last leg of each partition.
    pub(super) fn first_of_each(&mut self) -> Select {
        let size = self.any_size();
        let relation = self.relation(size);
        let l = relation.legs();
        let key = format!("{l}.{}", self.pick(&PARTITIONS));
        let items = select_list(&[key.clone(), format!("{l}.departure_time"), format!("{l}.id")]);
        let direction = *self.pick(&["", " DESC"]);
        let text = format!(
            "SELECT * FROM (SELECT DISTINCT ON ({key}) {items} FROM {} ORDER BY 1, 2{direction}, 3) f",
            relation.text
        );
        Select { text, width: 3, is_small: true }
    }

    /// Generates a set operation on the values of two sets of legs.
    pub(super) fn compared_sets(&mut self) -> Select {
        let dimension = *self.pick(&DIMENSIONS);
        let operator = *self.pick(&["UNION", "UNION ALL", "INTERSECT", "EXCEPT"]);
        let mut side = || {
            let size = self.any_size();
            let relation = self.relation(size);
            let value = dimension.replace('$', &relation.legs());
            format!("SELECT {value} AS c1 FROM {}", relation.text)
        };
        Select { text: format!("{} {operator} {}", side(), side()), width: 1, is_small: false }
    }
}
