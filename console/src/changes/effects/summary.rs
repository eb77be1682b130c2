//! Words the effects of a change in one line, for the board and for all pages.

use std::collections::BTreeSet;

use super::counts::{Counts, LegCounts};
use crate::format::{counted, grouped, shift};

/// The maximum number of aircraft that a description names.
const NAMED_MAX: usize = 4;

/// The legs that change their aircraft.
#[derive(Debug, Default)]
pub(crate) struct Reassignments {
    pub(crate) legs: u64,
    /// The registrations before and after. `None` stands for no aircraft.
    moves: BTreeSet<[Option<String>; 2]>,
}

impl Reassignments {
    pub(crate) fn add(&mut self, from: Option<&str>, to: Option<&str>, legs: u64) {
        if from != to && legs > 0 {
            self.legs += legs;
            self.moves.insert([from, to].map(|it| it.map(str::to_owned)));
        }
    }

    /// Names the aircraft, as in `D-AAAA → D-BBBB`.
    fn names(&self) -> String {
        let name = |it: &Option<String>| it.clone().unwrap_or_else(|| "none".to_owned());
        let all: BTreeSet<&str> =
            self.moves.iter().flatten().flatten().map(String::as_str).collect();
        match self.moves.iter().collect::<Vec<_>>().as_slice() {
            [[from, to]] => format!("{} → {}", name(from), name(to)),
            [[from, to], [other_from, other_to]] if from == other_to && to == other_from => {
                format!("{} ↔ {}", name(from), name(to))
            }
            _ => {
                let first = all.iter().take(NAMED_MAX).copied().collect::<Vec<_>>().join(" ");
                if all.len() > NAMED_MAX {
                    format!("{first} and {} more", all.len() - NAMED_MAX)
                } else {
                    first
                }
            }
        }
    }

    /// Returns a phrase such as `56 legs change aircraft (D-AAAA ↔ D-BBBB)`, unless there are no legs.
    pub(crate) fn phrase(&self) -> Option<String> {
        (self.legs > 0)
            .then(|| format!("{} {}", counted(self.legs, "leg"), self.verb(self.legs == 1)))
    }

    fn verb(&self, is_one: bool) -> String {
        format!("change{} aircraft ({})", if is_one { "s" } else { "" }, self.names())
    }
}

/// Summarises the changed legs, as in `9 legs retimed (largest shift +10 min)` or `9 legs: 7 added, 2 edited`.
fn of_legs(legs: &LegCounts, aircraft: &Reassignments) -> Option<String> {
    let kinds = [
        (legs.added, "added".to_owned()),
        (legs.cancelled, "cancelled".to_owned()),
        (
            legs.retimed,
            format!(
                "retimed ({}{}{})",
                if legs.retimed > 1 { "largest shift " } else { "" },
                if legs.shifts_arrival { "STA " } else { "" },
                shift(legs.shift)
            ),
        ),
        (legs.reassigned, aircraft.verb(legs.reassigned == 1)),
        (legs.moved, format!("change{} rotation", if legs.moved == 1 { "s" } else { "" })),
        (legs.edited, "edited".to_owned()),
    ];
    let kinds: Vec<_> = kinds.into_iter().filter(|(count, _)| *count > 0).collect();
    let total = counted(legs.total, "leg");
    Some(match kinds.as_slice() {
        [] => return None,
        [(_, verb)] => format!("{total} {verb}"),
        _ => {
            let parts: Vec<String> =
                kinds.iter().map(|(count, verb)| format!("{} {verb}", grouped(*count))).collect();
            format!("{total}: {}", parts.join(", "))
        }
    })
}

/// Summarises everything that a change affects, except violations.
pub(super) fn summary(counts: &Counts, aircraft: &Reassignments) -> String {
    let Counts { legs, rotations, .. } = counts;
    let others = [
        (rotations.added, "rotation", "added"),
        (rotations.deleted, "rotation", "deleted"),
        (rotations.renamed, "rotation", "renamed"),
        (rotations.assigned, "rotation", "assigned"),
        (rotations.unassigned, "rotation", "unassigned"),
        (counts.airplanes, "aircraft", "changed in the fleet"),
        (counts.airports, "airport", "changed"),
        (counts.periods, "maintenance period", "changed"),
    ];
    let others = others
        .into_iter()
        .filter(|it| it.0 > 0)
        .map(|(count, noun, verb)| format!("{} {verb}", counted(count, noun)));
    let open = (legs.open > 0).then(|| format!("{} left unassigned", grouped(legs.open)));
    let parts: Vec<String> =
        of_legs(legs, aircraft).into_iter().chain(open).chain(others).collect();
    if parts.is_empty() { "Nothing changes".to_owned() } else { parts.join(" · ") }
}
