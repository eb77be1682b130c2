//! Words the effects of a change, for the board and for all pages.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_queries::types::wording::listed;
use serde::Serialize;

use super::counts::{Counts, LegCounts};
use crate::format::{KINDS, ViolationKind, counted, grouped, shift};

/// The maximum number of aircraft that a description names.
const NAMED_MAX: usize = 4;

const UNCHANGED: &str = "Nothing changes";

/// One line of a preview.
#[derive(Debug, Serialize)]
pub(crate) struct Fact {
    pub(crate) text: String,
    /// Whether it counts departed or cancelled legs, unassigned legs or rotations, or new violations.
    pub(crate) is_loss: bool,
}

/// The numbers of legs that end up without an aircraft, on another one, or only in another rotation. No leg counts twice.
#[derive(Default)]
pub(super) struct Placements {
    pub(super) added_unassigned: usize,
    pub(super) unassigned: usize,
    pub(super) moved: usize,
    /// The ferry flights among the added legs that have an aircraft.
    pub(super) added_ferries: usize,
    /// The ferry flights among the deleted legs.
    pub(super) removed_ferries: usize,
    pub(super) aircraft: Reassignments,
}

/// The numbers of changed legs whose departure, before the change, is in the past. No leg counts twice.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Departed {
    pub(super) cancelled: usize,
    pub(super) unassigned: usize,
    pub(super) others: usize,
}

impl Departed {
    /// Returns the first line of a preview, unless no departed leg changes.
    pub(crate) fn phrase(self) -> Option<String> {
        let legs = self.cancelled + self.unassigned + self.others;
        (legs > 0).then(|| format!("{} affected", counted(legs, "departed leg")))
    }
}

/// The numbers of new objects that [`Counts`] does not distinguish.
pub(super) struct Additions {
    pub(super) rotations_without_aircraft: usize,
    /// The added and the deleted maintenance periods.
    pub(super) periods: [usize; 2],
}

/// The legs that get, lose or change their aircraft.
#[derive(Debug, Default)]
pub(crate) struct Reassignments {
    /// The legs that had no aircraft.
    assigned: Moves,
    others: Moves,
}

impl Reassignments {
    pub(crate) fn add(&mut self, from: Option<&str>, to: Option<&str>, legs: u64) {
        if from != to && legs > 0 {
            let group = if from.is_none() { &mut self.assigned } else { &mut self.others };
            group.legs += legs;
            group.moves.insert([from, to].map(|it| it.map(str::to_owned)));
        }
    }

    pub(super) fn assigned(&self) -> u64 {
        self.assigned.legs
    }

    pub(crate) fn legs(&self) -> u64 {
        self.assigned.legs + self.others.legs
    }

    /// Returns phrases such as `4 legs assigned to D-AAAA` and `56 legs change aircraft (D-AAAA ↔ D-BBBB)`.
    pub(crate) fn phrases(&self) -> impl Iterator<Item = String> {
        let groups = [&self.assigned, &self.others].into_iter().filter(|it| it.legs > 0);
        groups.map(|it| format!("{} {}", counted(it.legs, "leg"), it.verb()))
    }
}

/// The legs that one phrase describes.
#[derive(Debug, Default)]
struct Moves {
    legs: u64,
    /// The registrations before and after. `None` means no aircraft.
    moves: BTreeSet<[Option<String>; 2]>,
}

impl Moves {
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
            _ => listed(all.iter(), NAMED_MAX),
        }
    }

    fn verb(&self) -> String {
        for (side, verb) in ["assigned to", "unassigned from"].into_iter().enumerate() {
            if self.moves.iter().all(|it| it[side].is_none()) {
                let names: Vec<&str> =
                    self.moves.iter().flatten().flatten().map(String::as_str).collect();
                return format!("{verb} {}", listed(names.iter(), NAMED_MAX));
            }
        }
        format!("change{} aircraft ({})", if self.legs == 1 { "s" } else { "" }, self.names())
    }
}

/// Returns a phrase such as `9 legs added` for each count that is not zero.
fn phrases(counts: &[(usize, &str, &str)]) -> Vec<String> {
    let counts = counts.iter().filter(|it| it.0 > 0);
    counts.map(|(count, noun, verb)| format!("{} {verb}", counted(*count, noun))).collect()
}

fn retimed(legs: &LegCounts) -> String {
    let largest = if legs.retimed > 1 { "largest shift " } else { "" };
    let end = if legs.shifts_arrival { "STA " } else { "" };
    format!("retimed ({largest}{end}{})", shift(legs.shift))
}

/// Returns the phrases for the cancelled or unassigned legs, and for the other changed legs.
fn of_legs(legs: &LegCounts, placements: &Placements) -> [Vec<String>; 2] {
    let Placements {
        added_unassigned,
        unassigned,
        moved,
        added_ferries,
        removed_ferries,
        ref aircraft,
    } = *placements;
    let reassigned =
        usize::try_from(aircraft.assigned.legs.max(aircraft.others.legs)).unwrap_or(usize::MAX);
    // Only a leg that exists in both states can count in several kinds.
    let updated = legs.total - legs.added - legs.cancelled;
    let is_total_evident =
        [unassigned, legs.retimed, reassigned, moved, legs.edited].contains(&updated);
    let (retimed, edited) = if legs.retimed == updated && legs.edited == updated {
        (retimed(legs) + " and edited", 0)
    } else {
        (retimed(legs), legs.edited)
    };
    let added = match added_unassigned {
        0 => "added".to_owned(),
        count if count == legs.added - added_ferries => "added (unassigned)".to_owned(),
        count => format!("added ({} unassigned)", grouped(count)),
    };
    let mut lost = phrases(&[
        (legs.cancelled - removed_ferries, "leg", "cancelled"),
        (unassigned, "leg", "left unassigned"),
        (removed_ferries, "ferry flight", "removed"),
    ]);
    let mut kept = phrases(&[
        (legs.added - added_ferries, "leg", added.as_str()),
        (added_ferries, "ferry flight", "added"),
    ]);
    if added_unassigned > 0 {
        lost.append(&mut kept);
    }
    kept.extend(phrases(&[(legs.retimed, "leg", retimed.as_str())]));
    kept.extend(aircraft.phrases());
    kept.extend(phrases(&[
        (moved, "leg", if moved == 1 { "changes rotation" } else { "change rotation" }),
        (edited, "leg", "edited"),
        (if is_total_evident { 0 } else { legs.total }, "leg", "in total"),
        (legs.pinned, "leg", "pinned"),
        (legs.unpinned, "leg", "unpinned"),
    ]));
    [lost, kept]
}

/// Returns the phrases for the lost legs, and for all other changed objects.
fn of_objects(counts: &Counts, placements: &Placements, additions: &Additions) -> [Vec<String>; 2] {
    let Counts { legs, rotations, .. } = counts;
    let [lost, kept] = of_legs(legs, placements);
    let [added, deleted] = additions.periods;
    let others = [
        (rotations.added, "rotation", "added"),
        (rotations.deleted, "rotation", "deleted"),
        (rotations.renamed, "rotation", "renamed"),
        (rotations.assigned, "rotation", "assigned"),
        (rotations.unassigned, "rotation", "unassigned"),
        (counts.airplanes, "aircraft", "changed in the fleet"),
        (counts.airports, "airport", "changed"),
        (added, "maintenance period", "added"),
        (deleted, "maintenance period", "deleted"),
        (counts.periods.saturating_sub(added + deleted), "maintenance period", "changed"),
    ];
    [lost, [kept, phrases(&others)].concat()]
}

/// Returns the number and the noun of each kind of violation that occurs.
fn by_kind(counts: &BTreeMap<String, usize>) -> impl Iterator<Item = (String, &'static str)> {
    KINDS.iter().filter_map(|ViolationKind { kind, nouns: [one, many], .. }| {
        counts
            .get(*kind)
            .map(|&count| (grouped(count), if count == 1 { one } else { many }.as_str()))
    })
}

/// Summarises everything that a change affects, except violations.
pub(super) fn summary(counts: &Counts, placements: &Placements, additions: &Additions) -> String {
    let parts = of_objects(counts, placements, additions).concat();
    if parts.is_empty() { UNCHANGED.to_owned() } else { parts.join(" · ") }
}

/// Lists everything that a change affects, with the losses first.
pub(super) fn facts(
    counts: &Counts,
    departed: Departed,
    placements: &Placements,
    additions: &Additions,
) -> Vec<Fact> {
    let [mut losses, mut others] = of_objects(counts, placements, additions);
    losses.extend(phrases(&[(
        additions.rotations_without_aircraft,
        "rotation",
        "without aircraft",
    )]));
    let violations = &counts.violations;
    losses.extend(by_kind(&violations.new).map(|(count, noun)| format!("{count} new {noun}")));
    others.extend(
        by_kind(&violations.resolved).map(|(count, noun)| format!("{count} {noun} resolved")),
    );
    if losses.is_empty() && others.is_empty() {
        others.push(UNCHANGED.to_owned());
    } else if violations.new.is_empty() {
        others.push("no new violation".to_owned());
    }
    let losses =
        departed.phrase().into_iter().chain(losses).map(|text| Fact { text, is_loss: true });
    losses.chain(others.into_iter().map(|text| Fact { text, is_loss: false })).collect()
}
