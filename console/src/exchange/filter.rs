//! Translates the board's filter terms into an SQL condition on `legs`.

use serde::Deserialize;

use super::parameters::literal;
use crate::error::{HttpError, Result};

/// A filter term. Terms of the same kind are combined with OR, and different kinds with AND.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct FilterTerm {
    kind: String,
    value: String,
}

/// The SQL template for each kind of term. A template with `?` is repeated for each value. `(*)` is replaced by the
/// list of all values instead, because a repeated subquery would be evaluated row by row.
const CONDITIONS: [(&str, &str); 8] = [
    ("carrier", "carrier = ?"),
    ("service", "service_type = ?"),
    ("type", "aircraft_type = ?"),
    ("airport", "? IN (departure_airport, arrival_airport)"),
    (
        "registration",
        "rotation_id IN (SELECT rotation_id FROM airplane_rotations WHERE registration IN (*))",
    ),
    (
        "violations",
        "rotation_id IN (SELECT rotation_id FROM schedule_violations WHERE kind IN (*))",
    ),
    ("changed since", "id IN (SELECT leg_id FROM changes_since(?))"),
    // Start at the role's first change of the past seven days, to skip earlier bulk loads by other roles.
    (
        "changed by",
        "id IN (SELECT leg_id FROM changes_since((SELECT coalesce(min(changed_at), now()) - interval '1 microsecond' \
         FROM changes WHERE changed_at > now() - interval '7 days' AND changed_by IN (*))) WHERE changed_by IN (*))",
    ),
];

/// The value of a `violations` term that matches every kind of violation.
const ANY: &str = "any";

/// Returns the SQL condition for a filter, or `None` if the filter is empty. Values are inlined as quoted literals, so
/// that users can read and copy the condition.
pub(crate) fn condition(words: &[FilterTerm]) -> Result<Option<String>> {
    let mut kinds = Vec::new();
    for (kind, condition) in CONDITIONS {
        let of_kind = words.iter().filter(|word| word.kind == kind);
        let values: Vec<&str> = of_kind.map(|word| word.value.as_str()).collect();
        if !values.is_empty() {
            kinds.push(any_of(kind, condition, &values));
        }
    }
    if let Some(word) = words.iter().find(|word| !CONDITIONS.iter().any(|(it, _)| *it == word.kind))
    {
        return Err(HttpError::malformed(format!("unknown filter \"{}\"", word.kind)));
    }
    Ok(Some(kinds.join(" AND ")).filter(|condition| !condition.is_empty()))
}

/// The kinds of term that select aircraft and rotations. Planners use them to choose the rows that unassigned legs
/// should move to, so these terms do not filter unassigned legs.
const ROW_KINDS: [&str; 2] = ["registration", "violations"];

/// Returns the SQL condition that a filter imposes on legs without a rotation, if any.
pub(crate) fn unassigned_condition(terms: &[FilterTerm]) -> Result<Option<String>> {
    let leg_terms = terms.iter().filter(|term| !ROW_KINDS.contains(&term.kind.as_str()));
    condition(&leg_terms.cloned().collect::<Vec<_>>())
}

/// Returns whether a filter selects all legs of its carriers.
pub(super) fn selects_whole_carriers(terms: &[FilterTerm]) -> bool {
    terms.iter().all(|term| term.kind == "carrier")
}

fn any_of(kind: &str, condition: &str, values: &[&str]) -> String {
    if kind == "violations" && values.contains(&ANY) {
        return "rotation_id IN (SELECT rotation_id FROM schedule_violations)".to_owned();
    }
    let quoted: Vec<String> = values.iter().map(|it| literal(it)).collect();
    if condition.contains('*') {
        return condition.replace('*', &quoted.join(", "));
    }
    let each: Vec<String> = quoted.iter().map(|it| condition.replace('?', it)).collect();
    if each.len() == 1 { each.concat() } else { format!("({})", each.join(" OR ")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(words: &[(&str, &str)]) -> Result<Option<String>> {
        let word = |(kind, value): &(&str, &str)| FilterTerm {
            kind: (*kind).to_owned(),
            value: (*value).to_owned(),
        };
        condition(&words.iter().map(word).collect::<Vec<_>>())
    }

    #[test]
    fn terms_combine_with_or_within_a_kind_and_with_and_across_kinds() {
        assert_eq!(of(&[]).unwrap(), None);
        let words = [("carrier", "RB"), ("airport", "FRA"), ("carrier", "X'")];
        let condition =
            "(carrier = 'RB' OR carrier = 'X''') AND 'FRA' IN (departure_airport, arrival_airport)";
        assert_eq!(of(&words).unwrap().as_deref(), Some(condition));
        assert!(of(&[("colour", "red")]).is_err());
    }
}
