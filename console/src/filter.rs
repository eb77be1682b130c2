//! Filters: words that the planner picks, as a condition of SQL over legs.

use serde::Deserialize;

use crate::error::{Refusal, Result};

/// A word of a filter. Several of one kind mean any of them, two kinds mean both.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Word {
    kind: String,
    value: String,
}

/// What legs are looked for by: the kind of a word, and its condition. `(*)` stands for the list of all values; a condition
/// with `?` is repeated for each, which has a subquery asked row by row.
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
    // What others have loaded before a planner's first change of the week need not be gone through.
    (
        "changed by",
        "id IN (SELECT leg_id FROM changes_since((SELECT coalesce(min(changed_at), now()) - interval '1 microsecond' \
         FROM changes WHERE changed_at > now() - interval '7 days' AND changed_by IN (*))) WHERE changed_by IN (*))",
    ),
];

/// Of `violations`, the word that means any kind.
const ANY: &str = "any";

/// The condition that a filter stands for, none for all legs. Its values are quoted, so that it can be read and copied.
pub(crate) fn condition(words: &[Word]) -> Result<Option<String>> {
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
        return Err(Refusal::malformed(format!("there is no filter \"{}\"", word.kind)));
    }
    Ok(Some(kinds.join(" AND ")).filter(|condition| !condition.is_empty()))
}

fn any_of(kind: &str, condition: &str, values: &[&str]) -> String {
    if kind == "violations" && values.contains(&ANY) {
        return "rotation_id IN (SELECT rotation_id FROM schedule_violations)".to_owned();
    }
    let quoted: Vec<String> =
        values.iter().map(|it| format!("'{}'", it.replace('\'', "''"))).collect();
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
        let word = |(kind, value): &(&str, &str)| Word {
            kind: (*kind).to_owned(),
            value: (*value).to_owned(),
        };
        condition(&words.iter().map(word).collect::<Vec<_>>())
    }

    #[test]
    fn words_of_one_kind_mean_any_and_kinds_mean_all() {
        assert_eq!(of(&[]).unwrap(), None);
        let words = [("carrier", "RB"), ("airport", "FRA"), ("carrier", "X'")];
        let condition =
            "(carrier = 'RB' OR carrier = 'X''') AND 'FRA' IN (departure_airport, arrival_airport)";
        assert_eq!(of(&words).unwrap().as_deref(), Some(condition));
        assert!(of(&[("colour", "red")]).is_err());
    }
}
