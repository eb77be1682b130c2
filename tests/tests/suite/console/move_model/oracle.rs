//! Predicts a scenario's rows and conflicts from the manual's rules. It knows no entries: for each rotation and period, it
//! compares the plan at the scenario's last write, the scenario's version, and the plan now.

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

    /// Returns the `key` under which `scenario_changes` lists it on an airplane.
    fn key(self, airplane: char) -> String {
        match self {
            Self::Rotation(_) => format!("X-{airplane}"),
            Self::Period(_) => format!("X-{airplane},{}", self.id()),
        }
    }
}

/// A period's length in minutes and the number in its description. An assignment has zeros.
pub(super) type Values = [u32; 2];

/// The airplanes that have a row, with its values there.
pub(super) type Placement = BTreeMap<char, Values>;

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

/// The steps at which the plan last gave each row to each airplane, and last took it away.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) gained: BTreeMap<(Row, char), u32>,
    pub(super) lost: BTreeMap<(Row, char), u32>,
}

/// A scenario's change to one row.
#[derive(Clone, Debug)]
pub(super) struct Change {
    /// The plan's version at the time of the change.
    pub(super) base: Placement,
    pub(super) own: Placement,
    /// The step that made it.
    pub(super) step: u32,
}

impl Change {
    /// Returns the airplanes on which the two versions differ.
    fn airplanes(&self) -> BTreeSet<char> {
        let all = self.base.keys().chain(self.own.keys()).copied();
        all.filter(|at| self.base.get(at) != self.own.get(at)).collect()
    }

    fn adds(&self, airplane: char) -> bool {
        self.own.contains_key(&airplane) && !self.base.contains_key(&airplane)
    }

    fn removes(&self, airplane: char) -> bool {
        self.base.contains_key(&airplane) && !self.own.contains_key(&airplane)
    }

    /// Merges the two sides on one airplane. The scenario's values win, and the flag is set if any were contested.
    fn merged(&self, at: char, plan: &Fleet, row: Row) -> (Option<Values>, bool) {
        let [base, own, now] =
            [&self.base, &self.own, &plan.of(row)].map(|it| it.get(&at).copied());
        if let [Some(base), Some(own), Some(now)] = [base, own, now] {
            let field = |it: usize| if own[it] == base[it] { now[it] } else { own[it] };
            let differs = |it: usize| field(it) != now[it] && now[it] != base[it];
            return (Some([0, 1].map(field)), differs(0) || differs(1));
        }
        (own, own != now && (now != base || !plan.types.contains_key(&at)))
    }
}

/// The cause of a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    MoveAgainstMove,
    MoveAgainstDeletion,
    MoveAgainstEdit,
    DeletionAgainstMove,
    EditAgainstMove,
    MissingAirplane,
    /// Each side gives the airplane another rotation as its only one.
    OnlyRotation,
    /// Neither side has moved the row, or both have moved it to the same airplane.
    Values,
}

/// A row in conflict.
#[derive(Clone, Debug)]
pub(super) struct Conflict {
    pub(super) row: Row,
    pub(super) cause: Cause,
    /// The airplane whose entry lists it.
    pub(super) airplane: char,
    /// The airplanes on which the scenario's change has no effect.
    pub(super) held: BTreeSet<char>,
    /// The row after a decision for the scenario, on those airplanes and on the plan's other ones.
    pub(super) kept: BTreeMap<char, Option<Values>>,
}

impl Conflict {
    pub(super) fn key(&self) -> String {
        self.row.key(self.airplane)
    }
}

/// The rows that a scenario shows, and its conflicts.
#[derive(Debug, Default)]
pub(super) struct Prediction {
    pub(super) shown: Fleet,
    pub(super) conflicts: Vec<Conflict>,
    /// The airplanes whose types are in conflict.
    pub(super) retyped: BTreeSet<char>,
}

impl Prediction {
    /// Returns the keys that `scenario_changes` lists with a conflict.
    pub(super) fn keys(&self) -> BTreeSet<String> {
        let retyped = self.retyped.iter().map(|it| format!("X-{it}"));
        self.conflicts.iter().map(Conflict::key).chain(retyped).collect()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Scenario {
    pub(super) changes: BTreeMap<Row, Change>,
    /// The plan's and the scenario's type of each airplane that the scenario has retyped.
    pub(super) types: BTreeMap<char, [u32; 2]>,
}

impl Scenario {
    /// Applies the changes to `plan`. `is_displaced` decides the one case that the rules permit but do not demand.
    pub(super) fn predict(
        &self,
        plan: &Fleet,
        history: &History,
        is_displaced: &dyn Fn(Row, char, Row) -> bool,
    ) -> Prediction {
        let mut prediction = Prediction { shown: plan.clone(), ..Prediction::default() };
        for (&airplane, &[base, own]) in &self.types {
            if [base, own].contains(&plan.types[&airplane]) {
                prediction.shown.types.insert(airplane, own);
            } else {
                prediction.retyped.insert(airplane);
            }
        }

        for (&row, change) in &self.changes {
            let mut shown = plan.of(row);
            let whole = self.move_conflict(row, plan, history, is_displaced);
            for at in change.airplanes() {
                match change.merged(at, plan, row) {
                    _ if whole.as_ref().is_some_and(|it| it.held.contains(&at)) => {}
                    (kept, true) => {
                        let is_missing = change.adds(at) && !plan.types.contains_key(&at);
                        let cause = if is_missing { Cause::MissingAirplane } else { Cause::Values };
                        let (held, kept) = ([at].into(), [(at, kept)].into());
                        prediction.conflicts.push(Conflict {
                            row,
                            cause,
                            airplane: at,
                            held,
                            kept,
                        });
                    }
                    (Some(values), false) => drop(shown.insert(at, values)),
                    (None, false) => drop(shown.remove(&at)),
                }
            }
            prediction.conflicts.extend(whole);
            prediction.shown.set(row, shown);
        }
        prediction
    }

    /// Returns the conflict that holds back a row's removals and additions together.
    fn move_conflict(
        &self,
        row: Row,
        plan: &Fleet,
        history: &History,
        is_displaced: &dyn Fn(Row, char, Row) -> bool,
    ) -> Option<Conflict> {
        let (change, now) = (&self.changes[&row], plan.of(row));
        let changed = change.airplanes();
        let find = |test: &dyn Fn(char) -> bool| changed.iter().copied().find(|at| test(*at));
        let left = find(&|at| change.removes(at) && !now.contains_key(&at))
            .or(find(&|at| change.base.contains_key(&at) && !now.contains_key(&at)));
        let target = find(&|at| change.adds(at) && !now.contains_key(&at));
        let has_followed = find(&|at| change.adds(at) && now.contains_key(&at)).is_some();
        let is_move =
            find(&|at| change.removes(at)).is_some() && (target.is_some() || has_followed);
        let mut elsewhere: Vec<char> = now.keys().copied().collect();
        // An airplane that has had the row together with the vacated one has a second assignment.
        let follows = |to: char, from: char| {
            change.base.contains_key(&from)
                && !now.contains_key(&from)
                && history.lost[&(row, from)] <= history.gained[&(row, to)]
        };
        elsewhere.retain(|to| !changed.contains(to) && find(&|from| follows(*to, from)).is_some());
        elsewhere.retain(|_| target.is_some() || !has_followed);

        let fails = |at| change.merged(at, plan, row).1;
        let is_taken = |at: char| {
            let adds = |(_, it): &(&Row, &Change)| it.adds(at);
            let added =
                self.changes.iter().filter(adds).filter(|it| matches!(it.0, Row::Rotation(_)));
            matches!(plan.rotations_on(at)[..], [other] if other != row
                && added.map(|it| *it.0).eq([row])
                && !self.changes.get(&other).is_some_and(|it| it.removes(at))
                && is_displaced(row, at, other))
        };
        let (cause, airplane) = match (left, target) {
            (Some(_), Some(to)) if !elsewhere.is_empty() => (Cause::MoveAgainstMove, to),
            (Some(at), None) if !elsewhere.is_empty() && change.removes(at) => {
                (Cause::DeletionAgainstMove, at)
            }
            (Some(at), None) if !elsewhere.is_empty() => (Cause::EditAgainstMove, at),
            (Some(at), Some(to)) if change.removes(at) && !has_followed => {
                (Cause::MoveAgainstDeletion, to)
            }
            _ if !is_move && matches!(row, Row::Period(_)) => return None,
            _ if find(&|at| change.removes(at) && fails(at)).is_some() => {
                (Cause::MoveAgainstEdit, find(&|at| change.adds(at))?)
            }
            _ => match find(&|at| change.adds(at) && (fails(at) || is_taken(at)))? {
                at if !plan.types.contains_key(&at) => (Cause::MissingAirplane, at),
                at if fails(at) => (Cause::Values, at),
                at => (Cause::OnlyRotation, at),
            },
        };

        let mut held = changed.clone();
        held.retain(|at| change.adds(*at) || change.removes(*at) || !now.contains_key(at));
        let kept = held.iter().map(|at| (*at, change.own.get(at).copied()));
        let kept = kept.chain(elsewhere.into_iter().map(|at| (at, None))).collect();
        Some(Conflict { row, cause, airplane, held, kept })
    }

    /// Replaces the change to a row, which the scenario showed as `old`.
    pub(super) fn write(&mut self, row: Row, [old, own]: [&Placement; 2], plan: &Fleet, step: u32) {
        let mut base = plan.of(row);
        // A field in which the plan agrees with the earlier change stays a change.
        if let Some(earlier) = self.changes.remove(&row) {
            for (at, values) in &mut base {
                let rows = [&earlier.base, &earlier.own, old, own].map(|it| it.get(at));
                let [Some(was), Some(edited), Some(old), Some(new)] = rows else { continue };
                if old == new && new == values {
                    continue;
                }
                for field in [0, 1] {
                    if edited[field] == values[field] && new[field] == values[field] {
                        values[field] = was[field];
                    }
                }
            }
        }
        if base != *own {
            self.changes.insert(row, Change { base, own: own.clone(), step });
        }
    }

    /// Forgets the change that is in conflict.
    pub(super) fn drop(&mut self, conflict: &Conflict) {
        let Some(change) = self.changes.get_mut(&conflict.row) else { return };
        change.base.retain(|at, _| !conflict.held.contains(at));
        change.own.retain(|at, _| !conflict.held.contains(at));
        self.changes.retain(|_, it| it.base != it.own);
    }
}
