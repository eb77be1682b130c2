//! Inspects and fills in the text of the benchmark's statements. Keywords in those statements are in upper case.

use std::collections::{BTreeMap, HashSet};

use crate::connection::Response;

/// The values of placeholders, by name.
pub(super) type Parameters = BTreeMap<String, String>;

/// Returns the parameters in each row of a response. A null value defines no placeholder.
pub(super) fn parameters(response: &Response) -> Vec<Parameters> {
    let rows = response.rows.iter().map(|row| {
        let columns = response.columns.iter().zip(row);
        columns.filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect()
    });
    rows.collect()
}

/// Replaces each `{name}` with its value.
pub(super) fn fill(template: &str, parameters: &Parameters) -> Result<String, String> {
    let (mut filled, mut rest) = (String::new(), template);
    while let Some((before, placeholder)) = rest.split_once('{') {
        let (name, after) = placeholder.split_once('}').ok_or("a placeholder has no }")?;
        let value = parameters.get(name).ok_or_else(|| format!("{{{name}}} has no value"))?;
        filled.extend([before, value]);
        rest = after;
    }
    Ok(filled + rest)
}

/// Returns whether a statement changes rows.
pub(super) fn is_write(statement: &str) -> bool {
    ["INSERT", "UPDATE", "DELETE"].iter().any(|keyword| statement.starts_with(keyword))
}

/// Returns whether a statement has an ORDER BY outside all parentheses.
pub(super) fn is_ordered(statement: &str) -> bool {
    statement.match_indices("ORDER BY").any(|(position, _)| {
        let before = &statement[..position];
        before.matches('(').count() == before.matches(')').count()
    })
}

/// The statements that have been sent. A server could cache the parsing or the plan of a repeated text. Rotabase's
/// templates ignore the added comment, as they ignore changed values.
#[derive(Debug, Default)]
pub(super) struct SentTexts(HashSet<String>);

impl SentTexts {
    /// Appends a unique comment to a statement that has been sent before. `BEGIN` and `COMMIT` stay unchanged, because
    /// real clients repeat them too.
    pub(super) fn make_unique(&mut self, mut statement: String) -> String {
        if self.0.contains(&statement) && statement.contains(' ') {
            statement = format!("{statement} /* {} */", self.0.len());
        }
        self.0.insert(statement.clone());
        statement
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_once_from_a_row() {
        let response = Response {
            columns: ["a", "b", "c"].map(str::to_owned).into(),
            rows: vec![vec![Some("{b}".to_owned()), Some("2".to_owned()), None]],
            count: 1,
        };
        let row = &parameters(&response)[0];
        assert_eq!(fill("SELECT '{a}{b}', {b}", row).unwrap(), "SELECT '{b}2', 2");
        assert_eq!(fill("SELECT {c}", row).unwrap_err(), "{c} has no value");
        assert!(fill("SELECT {a", row).is_err());
    }

    #[test]
    fn only_the_outermost_order_counts() {
        assert!(is_ordered("SELECT rank() OVER (ORDER BY a) FROM t ORDER BY a"));
        assert!(!is_ordered("SELECT rank() OVER (ORDER BY a) FROM (SELECT f(a) ORDER BY 1) t"));
    }

    #[test]
    fn repeated_texts_are_made_unique() {
        let mut sent = SentTexts::default();
        let texts = ["SELECT 1", "BEGIN", "SELECT 1", "BEGIN", "SELECT 1"];
        let unique = texts.map(|text| sent.make_unique(text.to_owned()));
        assert_eq!(unique, ["SELECT 1", "BEGIN", "SELECT 1 /* 2 */", "BEGIN", "SELECT 1 /* 3 */"]);
    }
}
