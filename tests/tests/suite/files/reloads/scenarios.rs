//! Law 4 for a merge: a scenario and the plan both import, and one of them then edits.

use std::collections::BTreeSet;

use super::database::{Legs, insert};
use super::edit::Edit;
use super::laws::Airline;
use super::timetable::{Leg, SEASON};

pub(super) const IN_PLAN: &str = "RESET rotabase.scenario;";
pub(super) const IN_SCENARIO: &str = "SET rotabase.scenario = review;";

impl Airline {
    /// The database must have the timetable's legs.
    pub(super) async fn check_scenario(&mut self) {
        self.database.run("CALL create_scenario('review')").await;
        if self.random.chance(750) {
            self.check_shared_file().await;
        } else {
            self.check_different_files().await;
        }
        self.database.run("CALL drop_scenario('review')").await;
    }

    async fn check_shared_file(&mut self) {
        let base = self.database.legs().await;
        self.change_timetable(SEASON);
        let file = self.file_around(SEASON);
        let editor = *self.random.pick(&[IN_PLAN, IN_SCENARIO]);
        let plan_is_late = editor == IN_SCENARIO && self.random.chance(700);
        self.steps.push(format!("edit after {editor} The plan imports later: {plan_is_late}"));

        self.load_in(IN_SCENARIO, &file).await;
        if !plan_is_late {
            self.load_in(IN_PLAN, &file).await;
        }
        self.database.run(editor).await;
        if self.random.chance(600) {
            self.revert_a_leg(&base).await;
        } else {
            self.edit(&Edit::random(&self.random, &self.timetable, SEASON)).await;
        }
        let edited = self.database.values().await;
        if plan_is_late {
            self.load_in(IN_PLAN, &file).await;
        }

        if self.random.chance(300) {
            self.steps.push("another write in the scenario".to_owned());
            self.database.run(IN_SCENARIO).await;
            self.database.run("INSERT INTO rotations DEFAULT VALUES").await;
        }
        if let Some(merged) = self.merge().await {
            self.require_same("law 4: an edit survives a merge", &edited, &merged);

            self.database.load(&file, "(REPLACE)").await;
            let reloaded = self.database.values().await;
            self.require_same("law 4: an edit survives the same file", &merged, &reloaded);
        }
    }

    async fn check_different_files(&mut self) {
        let base = self.timetable.clone();
        let mut sides = Vec::new();
        for side in [IN_SCENARIO, IN_PLAN] {
            self.timetable = base.clone();
            self.change_timetable(SEASON);
            let file = self.file_around(SEASON);
            self.load_in(side, &file).await;
            sides.push(self.timetable.legs());
        }

        let Some(merged) = self.merge().await else { return };
        for leg in &merged {
            let flight = |legs: &[Leg]| -> BTreeSet<Leg> {
                legs.iter()
                    .filter(|it| it.has_day_of(leg))
                    .map(|it| Leg { variation: 1, ..it.clone() })
                    .collect()
            };
            if sides.iter().all(|side| flight(side) != flight(&merged)) {
                self.violate("law 4: a merged flight is that of one side", &flight(&merged));
            }
        }
    }

    /// Gives a leg that the import has added, changed or cancelled its state in `base`.
    async fn revert_a_leg(&mut self, base: &Legs) {
        let imported = self.database.legs().await;
        let ids = base.keys().chain(imported.keys());
        let mut changed: Vec<_> = ids.filter(|id| base.get(*id) != imported.get(*id)).collect();
        if changed.is_empty() {
            return;
        }

        changed.sort_by_key(|id| (base.get(*id), imported.get(*id)));
        let id = *self.random.pick(&changed);
        self.steps.push(format!("revert {:?} to {:?}", imported.get(id), base.get(id)));
        let restore =
            base.get(id).map(|leg| insert(&self.database.carrier, &format!("'{id}'"), leg));
        self.database
            .run(&format!("DELETE FROM legs WHERE id = '{id}'; {}", restore.unwrap_or_default()))
            .await;
    }

    async fn load_in(&self, side: &str, file: &str) {
        self.database.run(side).await;
        self.database.load(file, "(REPLACE)").await;
    }

    /// Returns the merged legs, or `None` after a conflict.
    async fn merge(&mut self) -> Option<Vec<Leg>> {
        self.database.run(IN_SCENARIO).await;
        let shown = self.database.values().await;
        self.database.run(IN_PLAN).await;
        match self.database.client.attempt("CALL merge_scenario('review')").await.as_str() {
            "55000" => return None,
            state => assert_eq!(state, "00000"),
        }

        let merged = self.database.values().await;
        self.require_same("a merge stores the legs that the scenario shows", &shown, &merged);
        Some(merged)
    }
}
