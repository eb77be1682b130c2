//! Generates FROM and WHERE: a restricted set of legs, joined with small tables or with related legs.

use super::super::Generator;
use super::super::source::Source;
use super::form::{Form, conjuncts};
use super::restriction::Size;
use super::tables::{AIRPLANES, AIRPORTS, LEGS, ROTATIONS};

/// The FROM and WHERE clauses of a query.
pub(super) struct Relation {
    /// The text after FROM.
    pub(super) text: String,
    /// The FROM items. The first is the restricted set of legs.
    pub(super) sources: Vec<Source>,
    /// The number of rows.
    pub(super) size: Size,
}

impl Relation {
    /// Returns the alias of the restricted set of legs.
    pub(super) fn legs(&self) -> String {
        self.sources[0].alias.clone()
    }

    /// Returns the list of all primary keys, which identifies a row.
    pub(super) fn identity(&self) -> String {
        let key = |it: &Source| format!("{}.{}", it.alias, it.columns[0].0);
        self.sources.iter().map(key).collect::<Vec<_>>().join(", ")
    }
}

/// The kind of a join, its right table with the alias, and its condition.
type Join = (&'static str, String, String);

impl Generator {
    /// Generates a relation that starts from about `size` legs.
    pub(super) fn relation(&mut self, size: Size) -> Relation {
        let legs = self.source(LEGS);
        let l = legs.alias.clone();
        let mut relation = Relation { text: format!("legs {l}"), sources: vec![legs], size };
        let (mut conditions, mut joins) = (conjuncts(&self.restriction(&l, size)), Vec::new());
        if size == Size::Hundreds && self.once_in(3) {
            let other = self.source(LEGS);
            let (kind, on) = (self.join_kind(), self.related_legs(&l, &other.alias));
            joins.push((kind, format!("legs {}", other.alias), on));
            relation.sources.push(other);
            relation.size = Size::Any;
        }
        for _ in 0..*self.pick(&[0, 0, 0, 1, 1, 2]) {
            joins.push(self.join_small_table(&mut relation));
        }
        match self.below(10) {
            0 | 1 => conditions.push(self.residual(&l)),
            2 => conditions.push(self.predicate(&relation.sources, &[], 0)),
            3 | 4 => conditions.push(self.subquery_condition(&l, size)),
            _ => {}
        }
        conditions.retain(|it| it != "true");
        let is_reversed = self.form == Form::Joins && joins.iter().all(|it| it.0 == "JOIN");
        for (kind, table, on) in joins {
            if is_reversed {
                relation.text = format!("{table}, {}", relation.text);
                conditions.push(on);
            } else {
                relation.text = format!("{} {kind} {table} ON {on}", relation.text);
            }
        }
        if !conditions.is_empty() {
            relation.text = format!("{} WHERE {}", relation.text, self.conjunction(conditions));
        }
        relation
    }

    fn join_kind(&mut self) -> &'static str {
        if self.once_in(3) { "LEFT JOIN" } else { "JOIN" }
    }

    fn join_small_table(&mut self, relation: &mut Relation) -> Join {
        let (table, columns, key, reference) = *self.pick(&[
            ("airports", AIRPORTS, "code", "departure_airport"),
            ("airports", AIRPORTS, "code", "arrival_airport"),
            ("airplanes", AIRPLANES, "rotation_id", "rotation_id"),
            ("rotations", ROTATIONS, "id", "rotation_id"),
        ]);
        let (source, kind, l) = (self.source(columns), self.join_kind(), relation.legs());
        let alias = &source.alias;
        let join = (kind, format!("{table} {alias}"), format!("{alias}.{key} = {l}.{reference}"));
        relation.sources.push(source);
        join
    }

    /// Generates a condition that relates each leg `a` to at most a few hundred legs `b`.
    pub(super) fn related_legs(&mut self, a: &str, b: &str) -> String {
        let onward = format!("{b}.departure_airport = {a}.arrival_airport");
        let same_rotation = format!("{b}.rotation_id = {a}.rotation_id");
        let after = |hours: usize| {
            format!(
                "{b}.departure_time >= {a}.arrival_time AND {b}.departure_time < {a}.arrival_time + interval '{hours} hours'"
            )
        };
        let condition = match self.below(9) {
            0 => format!("{onward} AND {}", after(2)),
            1 => format!(
                "{onward} AND {b}.departure_time BETWEEN {a}.arrival_time + interval '45 minutes' AND {a}.arrival_time + interval '90 minutes'"
            ),
            2 => format!(
                "{onward} AND {b}.arrival_airport = {a}.departure_airport AND {b}.day_of_origin = {a}.day_of_origin"
            ),
            3 => format!("{same_rotation} AND {}", after(12)),
            4 => format!(
                "{same_rotation} AND {b}.day_of_origin = {a}.day_of_origin AND {b}.id <> {a}.id"
            ),
            5 => format!(
                "{b}.carrier = {a}.carrier AND {b}.flight_number = {a}.flight_number AND {b}.day_of_origin = {a}.day_of_origin + 7"
            ),
            6 => format!(
                "{b}.arrival_airport = {a}.departure_airport AND {b}.arrival_time BETWEEN {a}.departure_time - interval '1 hour' AND {a}.departure_time"
            ),
            7 => format!(
                "{a}.id < {b}.id AND {b}.departure_airport = {a}.departure_airport AND {b}.departure_time < {a}.arrival_time AND {a}.departure_time < {b}.arrival_time"
            ),
            _ => format!("{b}.departure_time = {a}.departure_time AND {b}.id <> {a}.id"),
        };
        self.conjunction(conjuncts(&condition))
    }
}
