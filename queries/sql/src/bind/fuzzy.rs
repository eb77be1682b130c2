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
