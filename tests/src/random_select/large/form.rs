//! Writes one statement in equivalent forms, which should all take about the same time.

use super::super::Generator;

/// A way to write a statement. All forms of a seed return the same rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The statement as generated.
    Plain,
    /// The conjuncts of `WHERE` and `ON` are shuffled.
    Conditions,
    /// Tables with inner joins are listed in reverse, and their conditions move to `WHERE`.
    Joins,
    /// Conditions and the sort order gain constants, and each sort key is inside a constant `CASE`.
    Constants,
}

impl Generator {
    /// Combines conditions with `AND`. This draws no number from the generator, so all forms make the same choices.
    pub(super) fn conjunction(&self, mut conditions: Vec<String>) -> String {
        match self.form {
            Form::Conditions => {
                let mut random = Self::new(self.state);
                conditions.sort_by_cached_key(|_| random.next());
            }
            Form::Constants => conditions.insert(0, "1 = 1 AND ('a' = 'a' OR 2 > 3)".to_owned()),
            Form::Plain | Form::Joins => {}
        }
        conditions.join(" AND ")
    }

    /// Sorts a query by all its `width` columns.
    pub(super) fn ordered(&self, query: &str, width: usize, direction: &str) -> String {
        let (query, keys): (String, Vec<String>) = if self.form == Form::Constants {
            let key = |at| {
                format!(
                    "CASE WHEN 'a' = 'b' THEN c{at} END, CASE WHEN 'a' = 'a' THEN c{at} END{direction}"
                )
            };
            (format!("SELECT * FROM ({query}) q"), (1..=width).map(key).collect())
        } else {
            (query.to_owned(), (1..=width).map(|at| format!("{at}{direction}")).collect())
        };
        format!("{query} ORDER BY {}", keys.join(", "))
    }
}

/// Splits a condition without `CASE` at each `AND` that is neither in parentheses nor part of a `BETWEEN`.
pub(super) fn conjuncts(condition: &str) -> Vec<String> {
    let mut conjuncts: Vec<String> = Vec::new();
    for part in condition.split(" AND ") {
        let is_open = |it: &&mut String| {
            it.matches('(').count() > it.matches(')').count()
                || (it.contains(" BETWEEN ") && !it.contains(" AND "))
        };
        match conjuncts.last_mut().filter(is_open) {
            Some(last) => last.extend([" AND ", part]),
            None => conjuncts.push(part.to_owned()),
        }
    }
    conjuncts
}
