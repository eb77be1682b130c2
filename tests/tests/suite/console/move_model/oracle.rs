//! Predicts a scenario's rows and conflicts from the manual's rules. For each rotation and period, it compares the plan at
//! the scenario's last write, the scenario's version, and the plan now, field by field.

use std::collections::{BTreeMap, BTreeSet};

/// A rotation or a maintenance period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Row {
    Rotation(u32),
    Period(u32),
}

impl Row {
    pub(super) fn id(self) -> String {
        match self {
            Self::Rotation(number) => format!("00000000-0000-4000-8000-1{number:011}"),
            Self::Period(number) => format!("00000000-0000-4000-8000-2{number:011}"),
        }
    }

    pub(super) fn table(self) -> &'static str {
        match self {
            Self::Rotation(_) => "airplane_rotations",
            Self::Period(_) => "maintenance_periods",
        }
    }
}

/// A period's length in minutes and the number in its description. An assignment has zeros.
pub(super) type Values = [u32; 2];

/// The airplanes that have a row, with its values there. Only a rotation has several.
pub(super) type Placement = BTreeMap<char, Values>;

/// The fields of an existing row: its airplanes as bits, and its values.
type Fields = [u32; 3];

fn fields(placement: &Placement) -> Option<Fields> {
    let airplanes = placement.keys().map(|at| 1 << (u32::from(*at) - u32::from('A'))).sum();
    placement.values().next().map(|values| [airplanes, values[0], values[1]])
}

/// Returns the row that has the `value` of each field's number.
fn placement(value: impl Fn(usize) -> u32) -> Placement {
    let airplanes = ('A'..='Z').enumerate().filter(|(bit, _)| value(0) >> bit & 1 == 1);
    airplanes.map(|(_, at)| (at, [value(1), value(2)])).collect()
}

/// The airplanes with their aircraft types, and the rows that have an airplane.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Fleet {
    pub(super) types: BTreeMap<char, u32>,
    pub(super) rows: BTreeMap<Row, Placement>,
}

impl Fleet {
    pub(super) fn of(&self, row: Row) -> Placement {
        self.rows.get(&row).cloned().unwrap_or_default()
    }

    pub(super) fn set(&mut self, row: Row, placement: Placement) {
        self.rows.insert(row, placement);
        self.rows.retain(|_, it| !it.is_empty());
    }

    pub(super) fn rotations_on(&self, airplane: char) -> Vec<Row> {
        let rows = self.rows.iter().filter(|(_, it)| it.contains_key(&airplane)).map(|it| *it.0);
        rows.filter(|row| matches!(row, Row::Rotation(_))).collect()
    }
}

/// A scenario's change to one row.
#[derive(Clone, Debug)]
pub(super) struct Change {
    /// The plan's version at the time of the change.
    pub(super) base: Placement,
    pub(super) own: Placement,
}

impl Change {
    /// Merges the change with the plan's version. The scenario's values win, and the flag is set if any were contested.
    fn merged(&self, now: &Placement) -> (Placement, bool) {
        let [Some(base), Some(own), Some(now)] = [&self.base, &self.own, now].map(fields) else {
            return (self.own.clone(), *now != self.base && *now != self.own);
        };
        let field = |it: usize| if own[it] == base[it] { now[it] } else { own[it] };
        (placement(field), (0..3).any(|it| field(it) != now[it] && now[it] != base[it]))
    }
}

/// The rows that a scenario shows, and its conflicts.
#[derive(Debug, Default)]
pub(super) struct Prediction {
    pub(super) shown: Fleet,
    /// The rows in conflict, each as it is after a decision for the scenario.
    pub(super) conflicts: BTreeMap<Row, Placement>,
    /// The airplanes whose types are in conflict.
    pub(super) retyped: BTreeSet<char>,
}

impl Prediction {
    /// Returns the keys that `scenario_changes` lists with a conflict.
    pub(super) fn keys(&self) -> BTreeSet<String> {
        let retyped = self.retyped.iter().map(|it| format!("X-{it}"));
        self.conflicts.keys().map(|row| row.id()).chain(retyped).collect()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Scenario {
    pub(super) changes: BTreeMap<Row, Change>,
    /// The plan's and the scenario's type of each airplane that the scenario has retyped.
    pub(super) types: BTreeMap<char, [u32; 2]>,
}

impl Scenario {
    /// Applies the changes to `plan`.
    pub(super) fn predict(&self, plan: &Fleet) -> Prediction {
        let mut prediction = Prediction { shown: plan.clone(), ..Prediction::default() };
        for (&airplane, &[base, own]) in &self.types {
            if [base, own].contains(&plan.types[&airplane]) {
                prediction.shown.types.insert(airplane, own);
            } else {
                prediction.retyped.insert(airplane);
            }
        }

        for (&row, change) in &self.changes {
            let (merged, is_contested) = change.merged(&plan.of(row));
            if is_contested || merged.keys().any(|at| !plan.types.contains_key(at)) {
                prediction.conflicts.insert(row, merged);
            } else {
                prediction.shown.set(row, merged);
            }
        }
        prediction
    }

    /// Records an edit that gives a row the values `new`. It decides only the fields that it changes.
    pub(super) fn write(&mut self, row: Row, new: &Placement, plan: &Fleet) {
        let is_in_conflict = self.predict(plan).conflicts.contains_key(&row);
        let mut change = Change { base: plan.of(row), own: new.clone() };
        if let Some(earlier) = self.changes.remove(&row) {
            match [&earlier.base, &earlier.own, &change.base, new].map(fields) {
                [Some(base), Some(own), Some(now), Some(new)] => {
                    // Without a conflict, only a change that the plan shares can have the plan's value.
                    let stays = |it: usize| {
                        base[it] != own[it]
                            && new[it] == now[it]
                            && (is_in_conflict || own[it] == now[it])
                    };
                    change.base = placement(|it| if stays(it) { base[it] } else { now[it] });
                    change.own = placement(|it| if stays(it) { own[it] } else { new[it] });
                }
                // Both sides have added the row, so all fields in which they differ need a decision.
                [None, Some(own), Some(now), Some(new)] if is_in_conflict => {
                    let own = placement(|it| if new[it] == now[it] { own[it] } else { new[it] });
                    if own != change.own {
                        change = Change { base: Placement::new(), own };
                    }
                }
                _ => {}
            }
        }
        if change.base != change.own {
            self.changes.insert(row, change);
        }
    }
}
