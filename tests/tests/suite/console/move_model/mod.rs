//! Makes random assignments, swaps, moves, edits, deletions and undos in the plan and in two scenarios, decides each
//! conflict either way, in SQL or on the console's page, and merges. `MOVE_SEEDS=A..B` selects other seeds.
//!
//! The [`oracle`] predicts every row and conflict. Each merge and undo is also checked without it: no move doubles a row,
//! every other doubled row is refused or gets a warning, and no uncontested edit is lost.

mod edits;
mod oracle;

use std::collections::{BTreeMap, BTreeSet};

use edits::{AIRPLANES, Edit, ROWS, random_edit, read, statements};
use oracle::{Cause, Change, Conflict, Fleet, History, Prediction, Row, Scenario};
use rotabase_test_size::sized;
use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::Client;

const MERGES_PER_SEED: u32 = 25;

/// The number of the plan's latest changes that an undo chooses from.
const UNDO_DEPTH: usize = 6;

/// A scenario's latest edit, if it was made in the console.
struct Step {
    id: Value,
    rows: Vec<Row>,
    /// The changes in conflict that it replaced.
    replaced: BTreeMap<Row, Change>,
}

struct Branch {
    name: String,
    session: TestClient,
    model: Scenario,
    step: Option<Step>,
}

struct Run {
    random: SplitMix,
    console: Client,
    session: TestClient,
    plan: Fleet,
    history: History,
    changes: Vec<String>,
    branches: Vec<Branch>,
    clock: u32,
    /// How often each case has occurred.
    counts: BTreeMap<String, u32>,
}

impl Run {
    async fn start(server: &Server, seed: u64) -> Self {
        let session = TestClient::strong(server).await;
        for airplane in AIRPLANES {
            session.run(&add_airplane(airplane)).await;
        }
        for row in ROWS.into_iter().filter(|it| matches!(it, Row::Rotation(_))) {
            session.run(&format!("INSERT INTO rotations (id) VALUES ('{}')", row.id())).await;
        }

        let mut branches = Vec::new();
        for name in ["one", "two"].map(str::to_owned) {
            session.run(&format!("CALL create_scenario('{name}')")).await;
            let session = TestClient::strong(server).await;
            session.run(&format!("SET rotabase.scenario = {name}")).await;
            branches.push(Branch { name, session, model: Scenario::default(), step: None });
        }
        Self {
            random: SplitMix::new(seed),
            console: Client::with_key(server, "rotabase"),
            plan: read(&session).await,
            session,
            history: History::default(),
            changes: Vec::new(),
            branches,
            clock: 0,
            counts: BTreeMap::new(),
        }
    }

    fn count(&mut self, case: &str) {
        *self.counts.entry(case.to_owned()).or_default() += 1;
    }

    /// Returns an aircraft type that no recent step has used.
    fn new_type(&self) -> u32 {
        101 + self.clock % 890
    }

    async fn act(&mut self) {
        self.clock += 1;
        let side = self.random.index(2);
        // Only the last two airplanes are deleted, and only the others are retyped.
        let (retyped, deleted) =
            (*self.random.pick(&AIRPLANES[..3]), *self.random.pick(&AIRPLANES[3..]));
        match self.random.below(100) {
            0..28 => {
                let edit = random_edit(&self.random, &self.plan, self.clock);
                self.change_plan(&statements(&self.plan, &edit).join("; ")).await;
            }
            28..31 => self.change_plan(&retype(retyped, self.new_type())).await,
            31..34 if self.plan.types.contains_key(&deleted) => {
                let sql = format!("DELETE FROM airplanes WHERE registration = 'X-{deleted}'");
                self.change_plan(&sql).await;
            }
            31..34 => self.change_plan(&add_airplane(deleted)).await,
            34..41 => self.undo_in_plan().await,
            41..45 => self.retype(side, retyped, self.new_type()).await,
            45..53 => self.undo_in_scenario(side).await,
            _ => {
                let before = self.check(side).await;
                let edit = random_edit(&self.random, &before.shown, self.clock);
                self.edit(side, &before, &edit, self.random.chance(400)).await;
            }
        }
    }

    async fn change_plan(&mut self, sql: &str) {
        println!("plan: {sql}");
        self.session.run(sql).await;
        self.follow_plan().await;
    }

    /// Reads the plan after a change, and returns its earlier state.
    async fn follow_plan(&mut self) -> Fleet {
        self.clock += 1;
        let before = std::mem::replace(&mut self.plan, read(&self.session).await);
        let History { gained, lost } = &mut self.history;
        for (steps, with, without) in [(gained, &self.plan, &before), (lost, &before, &self.plan)] {
            for (row, placement) in &with.rows {
                let airplanes = placement.keys().filter(|at| !without.of(*row).contains_key(at));
                steps.extend(airplanes.map(|at| ((*row, *at), self.clock)));
            }
        }
        if before != self.plan {
            self.changes.push(self.session.one(LAST_CHANGE).await);
        }
        for branch in &mut self.branches {
            branch.step.take_if(|it| !it.replaced.is_empty());
        }
        before
    }

    /// Runs a merge or an undo, and checks that it warns of exactly the rows that it puts on a second airplane.
    async fn call(&mut self, sql: &str) -> String {
        self.session.notices();
        let state = self.session.attempt(sql).await;
        println!("plan: {sql} -- {state}");
        let mut warnings = self.session.notices();
        warnings.retain(|it| it.message().ends_with("on a second airplane"));

        let before = self.follow_plan().await;
        for row in ROWS {
            let (old, new) = (before.of(row), self.plan.of(row));
            let is_doubled = new.len() > 1 && new.keys().any(|at| !old.contains_key(at));
            let is_named = warnings.iter().any(|it| it.detail().unwrap().contains(&row.id()));
            assert_eq!(is_named, is_doubled, "{row:?} went from {old:?} to {new:?}: {warnings:?}");
            if is_doubled {
                self.count(&format!("warning of {}", &sql[5..9]));
            }
        }
        state
    }

    async fn undo_in_plan(&mut self) {
        let recent = &self.changes[self.changes.len().saturating_sub(UNDO_DEPTH)..];
        if !recent.is_empty() {
            let sql = format!("CALL undo('{}')", self.random.pick(recent));
            let state = self.call(&sql).await;
            assert!(["00000", "55000"].contains(&state.as_str()), "{state}");
        }
    }

    /// Compares a scenario's rows with the prediction, which it returns.
    async fn check(&self, side: usize) -> Prediction {
        let Branch { session, model, .. } = &self.branches[side];
        let shown = read(session).await;
        let is_displaced = |row: Row, at: char, other: Row| {
            self.history.gained[&(other, at)] > model.changes[&row].step
                && !shown.of(row).contains_key(&at)
        };
        let prediction = model.predict(&self.plan, &self.history, &is_displaced);
        assert_eq!(shown, prediction.shown, "{model:?} on {:?}", self.plan);
        prediction
    }

    async fn retype(&mut self, side: usize, airplane: char, own: u32) {
        let branch = &mut self.branches[side];
        println!("{}: {}", branch.name, retype(airplane, own));
        branch.session.run(&retype(airplane, own)).await;
        branch.model.types.insert(airplane, [self.plan.types[&airplane], own]);
        branch.step = None;
    }

    async fn edit(&mut self, side: usize, before: &Prediction, edit: &Edit, in_console: bool) {
        let (branch, statements) = (&self.branches[side], statements(&before.shown, edit));
        println!("{}: {}", branch.name, statements.join("; "));
        let id = if in_console {
            let statements: Vec<_> = statements.iter().map(|sql| json!({ "sql": sql })).collect();
            let path = format!("/scenario:{}/api/change", branch.name);
            let answer = self.console.post(&path, &json!({ "statements": statements }));
            assert_eq!(answer.status, 200, "{}", answer.body);
            Some(answer.json()["change"].clone())
        } else {
            branch.session.run(&statements.join("; ")).await;
            None
        };

        let replaced = self.record(side, before, edit);
        let rows = edit.iter().map(|it| it.0).collect();
        self.branches[side].step = id.map(|id| Step { id, rows, replaced });
    }

    /// Records an edit in the model, and returns the changes in conflict that it replaces.
    fn record(&mut self, side: usize, before: &Prediction, edit: &Edit) -> BTreeMap<Row, Change> {
        let (model, shown) = (&mut self.branches[side].model, &before.shown);
        let gains = |at: char| {
            let mut rotations = edit.iter().filter(|it| matches!(it.0, Row::Rotation(_)));
            rotations.any(|(row, new)| new.contains_key(&at) && !shown.of(*row).contains_key(&at))
        };
        let mut replaced = BTreeMap::new();
        for Conflict { row, cause, airplane, .. } in &before.conflicts {
            if edit.iter().any(|it| it.0 == *row)
                || (*cause == Cause::OnlyRotation && gains(*airplane))
            {
                replaced.insert(*row, model.changes[row].clone());
            }
        }

        model.changes.retain(|row, _| !replaced.contains_key(row) || matches!(row, Row::Period(_)));
        for (row, new) in edit {
            model.write(*row, [&shown.of(*row), new], &self.plan, self.clock);
        }
        replaced
    }

    /// Reverts the scenario's latest step in the console.
    async fn undo_in_scenario(&mut self, side: usize) {
        let Some(step) = self.branches[side].step.take() else { return };
        let before = self.check(side).await;
        let branch = &self.branches[side];
        let path = format!("/scenario:{}/api/change", branch.name);
        let answer = self.console.post(&path, &json!({ "statements": [], "reverts": step.id }));
        println!("{}: undo -- {}", branch.name, answer.body);
        if answer.status != 200 {
            assert!(answer.body.contains("55000"), "{}", answer.body);
            return;
        }

        let after = read(&branch.session).await;
        let rows = step.rows.iter().map(|row| (*row, after.of(*row)));
        let edit = rows.filter(|(row, new)| *new != before.shown.of(*row)).collect();
        self.record(side, &before, &edit);
        let changes = &mut self.branches[side].model.changes;
        for (row, change) in step.replaced {
            changes.entry(row).or_insert(change);
        }
        self.count("undo in a scenario");
    }

    /// Decides all conflicts, and returns the scenario's last prediction.
    async fn resolve(&mut self, side: usize) -> Prediction {
        let name = self.branches[side].name.clone();
        self.branches[side].step = None;
        loop {
            self.clock += 1;
            let before = self.check(side).await;
            let sql =
                format!("SELECT key FROM scenario_changes('{name}') WHERE conflict IS NOT NULL");
            let keys = self.session.rows(&sql).await;
            assert_eq!(BTreeSet::from_iter(keys.clone()), before.keys(), "{before:?}");
            if keys.is_empty() {
                return before;
            }

            let key = self.random.pick(&keys);
            // The page groups the periods of an airplane.
            let is_alone = keys.iter().filter(|it| subject(it) == subject(key)).count() == 1;
            let in_console = is_alone && self.random.chance(500);
            match self.random.below(5) {
                0 => {
                    for key in &keys {
                        self.drop(side, &before, key, false).await;
                    }
                    assert_eq!(
                        self.session.rows(&sql).await,
                        [""; 0],
                        "a script has left conflicts"
                    );
                }
                1 => self.drop(side, &before, key, in_console).await,
                _ => self.keep(side, &before, key, in_console).await,
            }
        }
    }

    /// Presses a button next to the conflict `key` on the scenario's review page.
    fn press(&self, side: usize, key: &str, button: &str) {
        let scenario = format!("/scenario:{}", self.branches[side].name);
        let page = self.console.get(&format!("{scenario}/changes")).body;
        let (_, row) = page.split_once(&format!("<tr><td><b>{}</b>", subject(key))).expect(&page);
        let (_, value) = row.split_once(&format!("name=\"{button}\" value=\"")).expect(&page);
        let form = format!("{button}={}", value.split('"').next().unwrap());
        let path = format!("{scenario}/scenario/decide");
        let headers = [("Cookie", self.console.cookie.as_str()), super::FORM];
        let answer = super::post(self.console.port, &path, &headers, &form);
        assert!(answer.header("location").is_some(), "{}", answer.body);
    }

    async fn drop(&mut self, side: usize, before: &Prediction, key: &str, in_console: bool) {
        let name = &self.branches[side].name;
        println!("{name}: drop {key}");
        if in_console {
            self.press(side, key, "drop");
        } else {
            let table = if key.contains(',') { "maintenance_periods" } else { "airplanes" };
            self.session
                .run(&format!("CALL drop_scenario_change('{name}', '{table}', '{key}')"))
                .await;
        }

        for conflict in before.conflicts.iter().filter(|it| it.key() == key) {
            self.branches[side].model.drop(conflict);
            self.count(&format!("{:?}", conflict.cause));
        }
        let is_dropped = |at: &char| before.retyped.contains(at) && format!("X-{at}") == key;
        self.branches[side].model.types.retain(|at, _| !is_dropped(at));
        self.count(if in_console { "drop in the console" } else { "drop in SQL" });
    }

    async fn keep(&mut self, side: usize, before: &Prediction, key: &str, in_console: bool) {
        let mut edit = BTreeMap::new();
        for it in before.conflicts.iter().filter(|it| it.key() == key) {
            let needed = it.kept.iter().filter(|(_, values)| values.is_some()).map(|it| *it.0);
            if let Some(missing) = needed.into_iter().find(|at| !self.plan.types.contains_key(at)) {
                return self.change_plan(&add_airplane(missing)).await;
            }

            let placement = edit.entry(it.row).or_insert_with(|| before.shown.of(it.row));
            placement.retain(|at, _| !it.kept.contains_key(at));
            placement.extend(it.kept.iter().filter_map(|(at, values)| Some((*at, (*values)?))));
            if it.cause == Cause::OnlyRotation && in_console {
                for other in self.plan.rotations_on(it.airplane) {
                    edit.entry(other)
                        .or_insert_with(|| before.shown.of(other))
                        .remove(&it.airplane);
                }
            }
            self.count(&format!("{:?}", it.cause));
        }

        let edit: Edit = edit.into_iter().collect();
        let retyped = before.retyped.iter().copied().find(|at| format!("X-{at}") == key);
        let retyped = retyped.map(|at| (at, self.branches[side].model.types[&at][1]));
        if in_console {
            println!("{}: keep {key}", self.branches[side].name);
            self.press(side, key, "keep");
            self.record(side, before, &edit);
            let types = retyped.map(|(at, own)| (at, [self.plan.types[&at], own]));
            self.branches[side].model.types.extend(types);
        } else if let Some((airplane, own)) = retyped {
            self.retype(side, airplane, own).await;
        } else {
            self.edit(side, before, &edit, false).await;
        }
        self.count(if in_console { "keep in the console" } else { "keep in SQL" });
    }

    async fn merge(&mut self, side: usize) {
        let mut prediction = self.resolve(side).await;
        let before = self.plan.clone();
        let merge = format!("CALL merge_scenario('{}')", self.branches[side].name);

        // A scenario may add a second airplane only if it has shown as many others.
        let is_doubled = |row: &Row| {
            let (old, new) = (before.of(*row), prediction.shown.of(*row));
            let Some(change) = self.branches[side].model.changes.get(row) else { return false };
            let staying = old.keys().filter(|at| new.contains_key(at)).count();
            let is_removed = |at: &char| old.contains_key(at) && !new.contains_key(at);
            let shown = change.base.keys().filter(|at| !is_removed(at)).count();
            new.len() > old.len() && staying > shown
        };
        let withdrawal: Edit =
            ROWS.into_iter().filter(is_doubled).map(|row| (row, before.of(row))).collect();
        if !withdrawal.is_empty() {
            assert_eq!(self.call(&merge).await, "55000");
            self.clock += 1;
            self.edit(side, &prediction, &withdrawal, false).await;
            prediction = self.resolve(side).await;
            self.count("refused merge");
        }

        let shown = prediction.shown;
        assert_eq!(self.call(&merge).await, "00000");
        assert_eq!(self.plan, shown);

        let model = std::mem::take(&mut self.branches[side].model);
        for row in ROWS {
            let (old, new) = (before.of(row), self.plan.of(row));
            let Some(Change { base, own, .. }) = model.changes.get(&row) else {
                assert_eq!(new, old, "the plan's {row:?} is lost");
                continue;
            };
            assert!(old != *base || new == *own, "the scenario's {row:?} is lost: {new:?}");
            let is_move = base.len() == 1 && own.len() == 1;
            assert!(!is_move || new.len() <= old.len().max(1), "a move doubles {row:?}: {new:?}");
        }
        self.count("merge");
    }
}

fn add_airplane(airplane: char) -> String {
    format!("INSERT INTO airplanes (registration, aircraft_type) VALUES ('X-{airplane}', '100')")
}

fn retype(airplane: char, number: u32) -> String {
    format!("UPDATE airplanes SET aircraft_type = '{number}' WHERE registration = 'X-{airplane}'")
}

/// Returns the name under which the console lists an entry.
fn subject(key: &str) -> String {
    key.split_once(',').map_or(key.to_owned(), |(airplane, _)| format!("maintenance of {airplane}"))
}

#[tokio::test]
async fn merges_neither_double_nor_lose_a_row() {
    let chosen = std::env::var("MOVE_SEEDS").ok().map(|range| {
        let (first, end) = range.split_once("..").expect("MOVE_SEEDS has the form A..B");
        first.parse().unwrap()..end.parse().unwrap()
    });
    let mut counts = BTreeMap::<String, u32>::new();
    for seed in chosen.clone().unwrap_or(0..sized(1, 40)) {
        println!("seed {seed}");
        let server = Server::start();
        let mut run = Run::start(&server, seed).await;
        for _ in 0..MERGES_PER_SEED {
            for _ in 0..4 + run.random.below(10) {
                run.act().await;
            }
            run.merge(run.random.index(2)).await;
        }
        for (case, count) in run.counts {
            *counts.entry(case).or_default() += count;
        }
    }

    // There are 8 causes, 4 decisions, 2 warnings, undos in scenarios, merges and refused merges.
    println!("{counts:#?}");
    assert!(chosen.is_some() || counts.len() >= sized(10, 17), "cases are missing: {counts:?}");
}
