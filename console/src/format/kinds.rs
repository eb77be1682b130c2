//! The kinds of violations, as all pages and the board name and mark them. The board gets the list as JSON.

use std::sync::LazyLock;

use rotabase_database::internal::{TURN_RULES, TurnRule};
use serde::Serialize;

/// All kinds, in the order in which pages list them.
pub(crate) static KINDS: LazyLock<Vec<ViolationKind>> = LazyLock::new(|| {
    let mut kinds = kinds_with_own_marks();
    for rule in TURN_RULES {
        if kinds.iter().all(|it| it.kind != rule.kind) {
            kinds.push(ViolationKind::of_turn(rule));
        }
    }
    kinds
});

/// Returns the kinds that have their own wording and mark. A turn rule needs no entry here.
fn kinds_with_own_marks() -> Vec<ViolationKind> {
    vec![
        ViolationKind {
            title: "Below minimum ground time",
            nouns: ["short turn", "short turns"].map(String::from),
            sign: '▲',
            has_fixes: true,
            ..ViolationKind::of_turn(&TurnRule::GROUND_TIME)
        },
        ViolationKind {
            nouns: ["station mismatch", "station mismatches"].map(String::from),
            sign: '≠',
            colour: Colour::Red,
            has_fixes: true,
            ..ViolationKind::of_turn(&TurnRule::CONTINUITY)
        },
        ViolationKind {
            title: "Duplicate flight number",
            name: "duplicate flight number".into(),
            nouns: ["duplicate flight number", "duplicate flight numbers"].map(String::from),
            ..ViolationKind::new("designator", "Duplicate flight", '=', Colour::Purple)
        },
        ViolationKind {
            title: "Overlapping rotations",
            nouns: ["overlap of rotations", "overlaps of rotations"].map(String::from),
            ..ViolationKind::new("airplane", "Overlap", '‖', Colour::Red)
        },
        ViolationKind {
            title: "Maintenance conflict",
            name: "maintenance conflict".into(),
            nouns: ["maintenance conflict", "maintenance conflicts"].map(String::from),
            has_fixes: true,
            ..ViolationKind::new("maintenance", "Maintenance", '×', Colour::Red)
        },
    ]
}

/// The wording and the mark of one kind of violation.
#[derive(Debug, Serialize)]
pub(crate) struct ViolationKind {
    /// The value of `schedule_violations.kind`.
    pub(crate) kind: &'static str,
    /// The heading of a tab or a column.
    pub(crate) label: &'static str,
    /// The entry in the board's legend.
    title: &'static str,
    /// The name within a sentence.
    name: String,
    /// The singular and the plural that follow a number.
    pub(crate) nouns: [String; 2],
    pub(crate) sign: char,
    pub(crate) colour: Colour,
    /// Whether a violation lies between two consecutive legs, at the arrival airport of the first.
    pub(crate) is_turn: bool,
    /// Whether the console offers the results of `suggest_fixes`.
    pub(crate) has_fixes: bool,
}

impl ViolationKind {
    /// Returns a kind whose wording follows from its label.
    fn new(kind: &'static str, label: &'static str, sign: char, colour: Colour) -> Self {
        let name = label.to_lowercase();
        let nouns = [format!("{name} violation"), format!("{name} violations")];
        Self {
            kind,
            label,
            title: label,
            name,
            nouns,
            sign,
            colour,
            is_turn: false,
            has_fixes: false,
        }
    }

    fn of_turn(rule: &TurnRule) -> Self {
        Self { is_turn: true, ..Self::new(rule.kind, rule.label, '!', Colour::Orange) }
    }

    pub(crate) fn find(kind: &str) -> Option<&'static Self> {
        KINDS.iter().find(|it| it.kind == kind)
    }

    /// Returns the kinds that meet a condition, as a list for SQL's `IN`.
    pub(crate) fn sql_list(is_wanted: impl Fn(&Self) -> bool) -> String {
        let wanted = KINDS.iter().filter(|it| is_wanted(it));
        wanted.map(|it| format!("'{}'", it.kind)).collect::<Vec<_>>().join(", ")
    }
}

/// The colour of a mark, from the most to the least severe. `style.css` and `theme.js` have the shades for each theme.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(into = "&str")]
pub(crate) enum Colour {
    /// The rotation cannot be flown.
    Red,
    /// The rotation breaks a limit.
    Orange,
    /// The violation does not depend on the routing.
    Purple,
}

impl From<Colour> for &'static str {
    fn from(colour: Colour) -> Self {
        match colour {
            Colour::Red => "red",
            Colour::Orange => "orange",
            Colour::Purple => "purple",
        }
    }
}
