//! Commits the console's transactions, and identifies each so that it can be undone.
//!
//! In the plan, that is the id in `changes`. A scenario has no history, so the console keeps the rows that its latest
//! transactions changed. These *steps* are in memory, and belong to the role that made them.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_database::session::{Session, SessionApi as _};
use rotabase_engine::schedule::ScenarioEntry;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::planning::scenario::replay::Replay;

use crate::logins::AuthenticatedRequest;
use crate::sessions::{ask, settings, texts};

/// The maximum number of rows in all steps, which take about 40 MB. The oldest steps are discarded first.
const ROWS_MAX: usize = 100_000;

/// The latest steps of all roles, oldest first.
#[derive(Default)]
pub(crate) struct Steps(Mutex<VecDeque<Arc<Step>>>);

/// One transaction in a scenario.
pub(crate) struct Step {
    id: String,
    role: String,
    scenario: String,
    pub(crate) rows: Vec<ScenarioEntry>,
    /// The entries in conflict that the step replaced.
    replaced: Vec<ScenarioEntry>,
}

impl Step {
    fn size(&self) -> usize {
        self.rows.len() + self.replaced.len()
    }
}

impl Steps {
    fn add(&self, step: Step) {
        let mut steps = self.0.lock();
        steps.push_back(Arc::new(step));
        let mut rows: usize = steps.iter().map(|it| it.size()).sum();
        while let Some(oldest) = steps.pop_front_if(|_| rows > ROWS_MAX) {
            rows -= oldest.size();
        }
    }

    /// Discards the steps of a scenario that was merged or dropped.
    pub(crate) fn forget(&self, scenario: &str) {
        self.0.lock().retain(|it| it.scenario != scenario);
    }
}

impl AuthenticatedRequest {
    /// Commits the session's transaction, whose `rotabase.correlation_id` is `correlation`. Returns the id of the change
    /// or step, an empty string if that is unknown, or `None` if the transaction changed nothing.
    pub(crate) async fn commit(
        &self,
        session: &mut Session,
        correlation: &str,
    ) -> Result<Option<String>> {
        let rows =
            if self.scenario.is_some() { session.changed_rows(ROWS_MAX).await? } else { None };
        let replaced = session.replaced_entries();
        if session.transaction_status() != b'I' {
            session.run_text("COMMIT", &[], 0).await?;
        }
        let Some(scenario) = self.scenario.clone() else {
            // An error would suggest that the change was not saved.
            return Ok(change_of(session, correlation).await.unwrap_or(Some(String::new())));
        };
        let Some(rows) = rows else { return Ok(Some(String::new())) };
        if rows.is_empty() {
            return Ok(None);
        }
        let (id, role) = (correlation.to_owned(), self.login.role.clone());
        self.console.shared.steps.add(Step { id: id.clone(), role, scenario, rows, replaced });
        Ok(Some(id))
    }

    /// Runs and commits one statement. Returns its command tag, and the id as [`Self::commit`] does.
    pub(crate) async fn save(
        &self,
        sql: &'static str,
        parameters: Vec<Option<String>>,
    ) -> crate::error::Result<(String, String)> {
        let (own, correlation) = (self.clone(), crate::token(self.console.shared.random.as_ref()));
        let mut settings = settings();
        settings.insert("rotabase.correlation_id".to_owned(), correlation.clone());
        let saved = self.work(settings, move |session| {
            Box::pin(async move {
                // In the plan, a single statement has the advantage that the server retries it.
                if own.scenario.is_some() {
                    session.run_text("BEGIN", &[], 0).await?;
                }
                let tag = ask(session, sql, &parameters).await?.tag;
                Ok((tag, own.commit(session, &correlation).await?.unwrap_or_default()))
            })
        });
        Ok(saved.await?.value)
    }

    /// Returns the role's step `id` in the request's scenario.
    pub(crate) fn step(&self, id: &str) -> Option<Arc<Step>> {
        let steps = self.console.shared.steps.0.lock();
        let is_own = |it: &&Arc<Step>| {
            it.role == self.login.role && Some(&it.scenario) == self.scenario.as_ref()
        };
        steps.iter().filter(is_own).find(|it| it.id == id).cloned()
    }

    /// Returns the edit that reverts the step `id`.
    pub(crate) fn revert(&self, id: &str) -> Result<Replay> {
        let step = self.step(id).ok_or_else(|| {
            SqlError::new(SqlState::NO_DATA_FOUND, "the step can no longer be reverted")
                .with_detail("The server keeps only the latest steps, until a merge or a restart.")
                .with_hint("Drop the change on the Changes page instead.")
        })?;
        Ok(Replay::Revert { rows: step.rows.clone(), replaced: step.replaced.clone() })
    }
}

/// Returns the id of the latest change with this correlation id. A change that only records its idempotency key does
/// not count.
async fn change_of(session: &mut Session, correlation: &str) -> Result<Option<String>> {
    const SQL: &str = "SELECT id FROM changes WHERE changed_at > now() - interval '1 hour' AND correlation_id = $1
        AND (idempotency_key IS NULL OR legs + rotations + airplanes + airports > 0)
        ORDER BY changed_at DESC LIMIT 1";
    let rows = texts(session, SQL, &[Some(correlation.to_owned())]).await?;
    Ok(rows.into_iter().flatten().flatten().next())
}
