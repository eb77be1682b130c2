//! Keeps the rows that the latest transactions in scenarios changed, so that they can be undone. A scenario has no
//! history. These *steps* are in memory, and belong to the role that made them.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::schedule::ScenarioEntry;

/// The maximum number of rows in all steps, which take about 40 MB. The oldest steps are discarded first.
pub(crate) const ROWS_MAX: usize = 100_000;

/// The latest steps of all roles, oldest first.
#[derive(Default)]
pub(crate) struct Steps(Mutex<VecDeque<Arc<Step>>>);

/// One transaction in a scenario.
pub(crate) struct Step {
    pub(crate) id: String,
    pub(crate) role: String,
    pub(crate) scenario: String,
    pub(crate) rows: Vec<ScenarioEntry>,
    /// The entries in conflict and the deletions of imported rows that the step replaced.
    pub(crate) replaced: Vec<ScenarioEntry>,
}

impl Step {
    fn size(&self) -> usize {
        self.rows.len() + self.replaced.len()
    }
}

impl Steps {
    pub(crate) fn add(&self, step: Step) {
        let mut steps = self.0.lock();
        steps.push_back(Arc::new(step));
        let mut rows: usize = steps.iter().map(|it| it.size()).sum();
        while let Some(oldest) = steps.pop_front_if(|_| rows > ROWS_MAX) {
            rows -= oldest.size();
        }
    }

    /// Returns a step of a role in a scenario.
    pub(crate) fn find(&self, role: &str, scenario: &str, id: &str) -> Option<Arc<Step>> {
        let steps = self.0.lock();
        steps.iter().find(|it| it.id == id && it.role == role && it.scenario == scenario).cloned()
    }

    /// Discards the steps of a scenario that was merged or dropped.
    pub(crate) fn forget(&self, scenario: &str) {
        self.0.lock().retain(|it| it.scenario != scenario);
    }
}
