//! Makes random assignments, swaps, moves, edits, deletions and undos in the plan and in two scenarios, decides each
//! conflict either way, in SQL or on the console's page, and merges. `MOVE_SEEDS=A..B` selects other seeds.
//!
//! The [`oracle`] predicts every row and conflict. Each merge and undo is also checked without it: no move doubles a row,
//! every other doubled row is reported, and no uncontested edit is lost.

mod edits;
mod oracle;

use std::collections::{BTreeMap, BTreeSet};

use edits::{AIRPLANES, Edit, ROWS, random_edit, read, statements};
use oracle::{Change, Fleet, Prediction, Row, Scenario};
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
        for row in ROWS {
            let Row::Rotation(number) = row else { continue };
            let values = format!("('{}', 'R{number}')", row.id());
            session.run(&format!("INSERT INTO rotations (id, name) VALUES {values}")).await;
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
        if before != self.plan {
            self.changes.push(self.session.one(LAST_CHANGE).await);
        }
        for branch in &mut self.branches {
            branch.step.take_if(|it| !it.replaced.is_empty());
        }
        before
    }

    /// Runs a merge or an undo, and checks that it reports exactly the rows that it puts on a second airplane.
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
                self.count(&format!("second airplane by {}", &sql[5..9]));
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
        let prediction = model.predict(&self.plan);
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
        let (model, mut replaced) = (&mut self.branches[side].model, BTreeMap::new());
        for (row, new) in edit {
            if before.conflicts.contains_key(row) {
                replaced.insert(*row, model.changes[row].clone());
            }
            model.write(*row, new, &self.plan);
        }
        replaced
    }

    /// Reverts the scenario's latest step in the console.
    async fn undo_in_scenario(&mut self, side: usize) {
        let Some(step) = self.branches[side].step.take() else { return };
        let before = self.check(side).await;
        // The effect on a row that has since come into conflict would not be visible.
        if step.replaced.is_empty() && step.rows.iter().any(|it| before.conflicts.contains_key(it))
        {
            return;
        }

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
        self.branches[side].model.changes.extend(step.replaced);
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
            let in_console = self.random.chance(500);
            match self.random.below(5) {
                0 => {
                    for key in &keys {
                        self.drop(side, key, false).await;
                    }
                    assert_eq!(
                        self.session.rows(&sql).await,
                        [""; 0],
                        "a script has left conflicts"
                    );
                }
                1 => self.drop(side, key, in_console).await,
                _ => self.keep(side, &before, key, in_console).await,
            }
        }
    }

    /// Presses a button next to the conflict `key` on the scenario's review page.
    fn press(&self, side: usize, key: &str, button: &str) {
        let scenario = format!("/scenario:{}", self.branches[side].name);
        let page = self.console.get(&format!("{scenario}/changes")).body;
        let is_meant = |row: &&str| row.contains("name=\"keep\"") && row.contains(&marker(key));
        let row = page.split("<tr>").find(is_meant).expect(&page);
        let (_, value) = row.split_once(&format!("name=\"{button}\" value=\"")).expect(&page);
        let form = format!("{button}={}", value.split('"').next().unwrap());
        let path = format!("{scenario}/scenario/decide");
        let headers = [("Cookie", self.console.cookie.as_str()), super::FORM];
        let answer = super::post(self.console.port, &path, &headers, &form);
        assert!(answer.header("location").is_some(), "{}", answer.body);
    }

    async fn drop(&mut self, side: usize, key: &str, in_console: bool) {
        let name = &self.branches[side].name;
        println!("{name}: drop {key}");
        if in_console {
            self.press(side, key, "drop");
        } else {
            let table = row_of(key).map_or("airplanes", Row::table);
            self.session
                .run(&format!("CALL drop_scenario_change('{name}', '{table}', '{key}')"))
                .await;
        }

        let model = &mut self.branches[side].model;
        model.changes.retain(|row, _| row.id() != key);
        model.types.retain(|at, _| format!("X-{at}") != key);
        self.count(if in_console { "drop in the console" } else { "drop in SQL" });
    }

    async fn keep(&mut self, side: usize, before: &Prediction, key: &str, in_console: bool) {
        let edit: Edit = Vec::from_iter(row_of(key).map(|it| (it, before.conflicts[&it].clone())));
        let mut needed = edit.iter().flat_map(|(_, kept)| kept.keys().copied());
        if let Some(missing) = needed.find(|at| !self.plan.types.contains_key(at)) {
            self.count("missing airplane");
            return self.change_plan(&add_airplane(missing)).await;
        }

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
        let shown = self.resolve(side).await.shown;
        let before = self.plan.clone();
        let merge = format!("CALL merge_scenario('{}')", self.branches[side].name);
        assert_eq!(self.call(&merge).await, "00000");
        assert_eq!(self.plan, shown);

        let model = std::mem::take(&mut self.branches[side].model);
        for row in ROWS {
            let (old, new) = (before.of(row), self.plan.of(row));
            let Some(Change { base, own }) = model.changes.get(&row) else {
                assert_eq!(new, old, "the plan's {row:?} is lost");
                continue;
            };
            assert!(old != *base || new == *own, "the scenario's {row:?} is lost: {new:?}");
            assert!([old.len(), own.len()].contains(&new.len()), "neither side has {new:?}");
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

fn row_of(key: &str) -> Option<Row> {
    ROWS.into_iter().find(|row| row.id() == key)
}

/// Returns a text that only the row of an entry has on the review page.
fn marker(key: &str) -> String {
    match row_of(key) {
        Some(Row::Rotation(number)) => format!("<b>R{number}:"),
        Some(Row::Period(1)) => "Jan 2027".to_owned(),
        Some(Row::Period(2)) => "Feb 2027".to_owned(),
        Some(Row::Period(_)) => "Mar 2027".to_owned(),
        None => format!("<b>{key}</b>"),
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn every_sequence_of_decisions_leaves_each_rotation_one_airplane() {
    let server = Server::start();
    let mut run = Run::start(&server, 0).await;
    let placed = |airplanes: &str| -> Edit {
        ROWS.into_iter()
            .zip(airplanes.chars())
            .map(|(row, at)| (row, [(at, [0; 2])].into()))
            .collect()
    };

    // The scenario swaps R1 with R2. The plan swaps R1 with R3, and perhaps R2 with R4.
    for (planned, order) in ["CBAD", "CDAB"].into_iter().flat_map(|it| [(it, [0, 1]), (it, [1, 0])])
    {
        for keeps in [[false, false], [false, true], [true, false], [true, true]] {
            run.change_plan(&statements(&run.plan, &placed("ABCD")).join("; ")).await;
            let before = run.check(0).await;
            run.edit(0, &before, &placed("BA"), false).await;
            run.change_plan(&statements(&run.plan, &placed(planned)).join("; ")).await;

            let mut expected = run.plan.clone();
            for index in order {
                let (before, (row, own)) = (run.check(0).await, placed("BA").remove(index));
                let is_in_conflict = before.conflicts.contains_key(&row);
                if !keeps[index] {
                    run.drop(0, &row.id(), is_in_conflict).await;
                    continue;
                }
                if is_in_conflict {
                    run.keep(0, &before, &row.id(), true).await;
                }
                expected.set(row, own);
            }
            assert_eq!(run.check(0).await.keys(), BTreeSet::new());
            run.merge(0).await;
            assert_eq!(run.plan, expected, "{planned} {order:?} {keeps:?}");
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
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

    // There are 4 decisions, 2 sources of second airplanes, missing airplanes, undos in scenarios and merges.
    println!("{counts:#?}");
    assert!(chosen.is_some() || counts.len() >= sized(6, 9), "cases are missing: {counts:?}");
}
