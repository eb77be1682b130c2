//! Suggests a column for a misspelled name, with the same hints as PostgreSQL.
//!
//! A column's distance is the number of character edits between the written reference and the column's name, including
//! the qualifier if one was written. The hint names the columns at the smallest distance, unless there are too many.

/// The maximum edit distance of a suggestion.
pub(super) const DISTANCE_MAX: usize = 3;

/// The maximum number of columns in a hint. If more are equally close, none is suggested.
const SUGGESTIONS_MAX: usize = 2;

/// The columns that resemble a misspelled name.
#[derive(Debug, Default)]
pub(crate) struct ColumnSuggestion {
    /// The columns at each distance, in the order in which they were considered.
    by_distance: [Vec<SimilarColumn>; DISTANCE_MAX + 1],
}

#[derive(Debug)]
struct SimilarColumn {
    relation: String,
    name: String,
}

impl ColumnSuggestion {
    /// Considers a column as a candidate for the name `written`. `penalty` is the edit distance between the written
    /// qualifier and the relation's name.
    pub(crate) fn consider(&mut self, penalty: usize, relation: &str, column: &str, written: &str) {
        let Some(edits_left) = DISTANCE_MAX.checked_sub(penalty) else { return };

        // A short name is within a few edits of any other, so it gets only one edit for every two bytes.
        let edits = strsim::levenshtein(column, written);
        if edits <= edits_left.min(written.len() / 2) {
            let similar = SimilarColumn { relation: relation.to_owned(), name: column.to_owned() };
            self.by_distance[penalty + edits].push(similar);
        }
    }

    /// Like [`Self::hint`], for the columns of one relation.
    pub(crate) fn unqualified_hint(&self) -> Option<String> {
        let columns = self.list_closest(|it| format!("the column \"{}\"", it.name))?;
        Some(format!("Perhaps you meant {columns}."))
    }

    /// Returns the hint that suggests the closest columns, if there are any.
    pub(crate) fn hint(&self) -> Option<String> {
        let columns =
            self.list_closest(|it| format!("the column \"{}.{}\"", it.relation, it.name))?;
        Some(format!("Perhaps you meant to reference {columns}."))
    }

    /// Lists the closest columns as alternatives. Returns `None` if there are none or too many.
    fn list_closest(&self, describe: impl Fn(&SimilarColumn) -> String) -> Option<String> {
        let closest = self.by_distance.iter().find(|columns| !columns.is_empty())?;
        if closest.len() > SUGGESTIONS_MAX {
            return None;
        }
        Some(closest.iter().map(describe).collect::<Vec<_>>().join(" or "))
    }
}

#[cfg(test)]
mod tests {
    use super::ColumnSuggestion;

    /// Considers the `columns` of a relation `t`, each with the distance of its qualifier.
    fn suggest(written: &str, columns: &[(usize, &str)]) -> ColumnSuggestion {
        let mut suggestion = ColumnSuggestion::default();
        for (penalty, column) in columns {
            suggestion.consider(*penalty, "t", column, written);
        }
        suggestion
    }

    fn hint_for(column: &str) -> Option<String> {
        Some(format!("Perhaps you meant to reference the column \"t.{column}\"."))
    }

    #[test]
    fn two_equally_close_columns_are_suggested_in_order() {
        let suggestion = suggest("gate", &[(0, "late"), (0, "gap"), (0, "date")]);
        assert_eq!(
            suggestion.hint().unwrap(),
            r#"Perhaps you meant to reference the column "t.late" or the column "t.date"."#
        );
        assert_eq!(
            suggestion.unqualified_hint().unwrap(),
            r#"Perhaps you meant the column "late" or the column "date"."#
        );
    }

    #[test]
    fn more_than_two_ties_hide_all_but_closer_columns() {
        let ties = [(0, "gap"), (0, "gas"), (0, "data"), (0, "lane")];
        assert_eq!(suggest("gate", &ties[..3]).hint(), None);
        assert_eq!(suggest("gate", &ties).hint(), None);

        let with_farther = [&ties[..], &[(2, "date")]].concat();
        assert_eq!(suggest("gate", &with_farther).hint(), None);

        let with_closer = [&ties[..], &[(0, "date")]].concat();
        assert_eq!(suggest("gate", &with_closer).hint(), hint_for("date"));
    }

    #[test]
    fn qualifier_counts_towards_the_distance() {
        assert_eq!(suggest("gate", &[(2, "gate"), (0, "date")]).hint(), hint_for("date"));
        assert_eq!(suggest("gate", &[(3, "gate")]).hint(), hint_for("gate"));
        assert_eq!(suggest("gate", &[(3, "date"), (4, "gate")]).hint(), None);
    }

    #[test]
    fn at_most_half_of_the_name_may_differ() {
        assert_eq!(suggest("gate", &[(0, "gap")]).hint(), hint_for("gap"));
        assert_eq!(suggest("gate", &[(0, "map")]).hint(), None);
    }
}
