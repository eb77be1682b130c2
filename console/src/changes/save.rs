//! Runs a change in one transaction, and commits it only if it has the outcome that the user has seen.
//!
//! A preview runs the real statements and rolls them back. Saving runs them again and compares the checksums of the two
//! outcomes, so a saved change equals its preview even if other users have changed the schedule in between.

use std::sync::Arc;

use futures::future::BoxFuture;
use rotabase_database::internal::session::{Session, SessionApi as _};
use rotabase_planning::scenario::replay::Replay;
use rotabase_queries::error::error;

use super::breaches::BreachChanges;
use super::disconnect::{record_failure, while_connected};
use crate::error::{Result, SqlResult};
use crate::sessions::{
    AuthenticatedRequest, SessionResult, Settings, Step, bound, fetch, settings, steps, token,
};

/// The setting that identifies a transaction in `changes`, or among the steps of a scenario.
const CORRELATION: &str = "rotabase.correlation_id";

/// Begins a transaction whose snapshot keeps other users' changes out of its measurements. It takes no row locks, so a
/// preview blocks no writer, and its commit validates everything that a form has read.
pub(crate) const BEGIN_SNAPSHOT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ";

/// The transaction of a change.
pub(crate) struct Transaction {
    /// The statement that begins it. `None` selects [`BEGIN_SNAPSHOT`] if the change may be rolled back. Otherwise it
    /// lets a single statement commit by itself, so that the server retries it.
    pub(crate) begin: Option<&'static str>,
    pub(crate) settings: Settings,
    pub(crate) is_preview: bool,
    /// The checksum of the outcome that the user has seen. Without one, any outcome is saved.
    pub(crate) seen: Option<String>,
}

impl Transaction {
    /// Returns a transaction that is saved regardless of its outcome.
    pub(crate) fn unconditional(begin: &'static str) -> Self {
        Self { begin: Some(begin), settings: settings(), is_preview: false, seen: None }
    }
}

/// The result of the statements of a change.
pub(crate) struct Applied<T> {
    pub(crate) outcome: T,
    /// The checksum of the outcome, if it was measured. It must not depend on generated ids.
    pub(crate) checksum: Option<String>,
    /// Whether a statement found other rows than the user has seen.
    pub(crate) is_outdated: bool,
    /// Adds the changed breaches of house rules to the outcome. They are only computed if the change is rolled back.
    pub(crate) add_breaches: Option<fn(&mut T, BreachChanges)>,
}

impl<T> Applied<T> {
    pub(crate) fn new(outcome: T, checksum: Option<String>) -> Self {
        Self { outcome, checksum, is_outdated: false, add_breaches: None }
    }

    /// Requests the changed breaches for a preview.
    pub(crate) fn with_breaches(self, add: fn(&mut T, BreachChanges)) -> Self {
        Self { add_breaches: Some(add), ..self }
    }
}

/// The end of the transaction of a change.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Previewed,
    /// Nothing was saved, because the outcome differs from the one that the user has seen.
    Outdated,
    /// The id of the change or step, an empty string if that is unknown, or `None` if nothing changed.
    Saved(Option<String>),
}

/// Calls `apply` in the transaction, and then commits it or rolls it back.
pub(crate) async fn preview_or_save<T: Send + 'static>(
    request: &AuthenticatedRequest,
    Transaction { begin, mut settings, is_preview, seen }: Transaction,
    apply: impl for<'s> FnOnce(&'s mut Session) -> BoxFuture<'s, SqlResult<Applied<T>>> + Send + 'static,
) -> Result<SessionResult<(T, Ending)>> {
    let begin = begin.or((is_preview || seen.is_some()).then_some(BEGIN_SNAPSHOT));
    // A resent change finds its step under the key.
    let key = request.key().filter(|_| request.scenario.is_some());
    let correlation = key.map_or_else(|| token(request.console.random.as_ref()), str::to_owned);
    settings.insert(CORRELATION.to_owned(), correlation.clone());

    let settings = if is_preview { settings } else { request.keyed(settings) };
    let own = request.clone();
    let result = request.work(settings, move |session| {
        Box::pin(async move {
            if let Some(begin) = begin {
                session.run_text(begin, &[], 0).await?;
            }
            let Applied { mut outcome, checksum, is_outdated, add_breaches } =
                apply(session).await?;
            let is_outdated = is_outdated || (seen.is_some() && seen != checksum);
            if is_preview || is_outdated {
                if let Some(add) = add_breaches {
                    let breaches = Box::pin(BreachChanges::of_transaction(session)).await;
                    add(&mut outcome, breaches);
                }

                session.run_text("ROLLBACK", &[], 0).await?;
                return Ok((
                    outcome,
                    if is_outdated { Ending::Outdated } else { Ending::Previewed },
                ));
            }
            Ok((outcome, Ending::Saved(commit(&own, session, correlation).await?)))
        })
    });
    if is_preview {
        record_failure(request, None);
        return while_connected(result).await;
    }
    let result = result.await;
    match result.as_ref().map(|it| &it.value.1) {
        Err(error) => record_failure(request, Some(error)),
        Ok(Ending::Outdated) => {
            let error = error!(SERIALIZATION_FAILURE, "the schedule changed after the preview");
            record_failure(request, Some(&error.into()));
        }
        // The caller decides whether it is a failure that nothing changed.
        Ok(Ending::Saved(None)) => {}
        Ok(_) => record_failure(request, None),
    }
    result
}

/// Commits the session's transaction, and returns its id as [`Ending::Saved`] holds it.
async fn commit(
    request: &AuthenticatedRequest,
    session: &mut Session,
    correlation: String,
) -> SqlResult<Option<String>> {
    let rows = if request.scenario.is_some() {
        session.changed_rows(steps::ROWS_MAX).await?
    } else {
        None
    };
    let mut replaced = session.replaced_entries();
    replaced.extend(session.replaced_deletions(rows.as_deref().unwrap_or_default())?);

    let mut has_events = false;
    if session.transaction_status() != b'I' {
        has_events = session.changed_rows(0).await?.is_none();
        session.run_text("COMMIT", &[], 0).await?;
    }

    // A repeat of a save that only recorded its key must reach the database, which reports that nothing was stored.
    let may_be_key_only = request.key().is_some() && rows.as_ref().is_some_and(Vec::is_empty);
    let change = if request.scenario.is_none() || may_be_key_only {
        change_of(session, &correlation, has_events).await
    } else {
        Ok(None)
    };
    if !matches!(change, Ok(Some((_, false)))) {
        request.mark_saved();
    }

    let Some(scenario) = request.scenario.clone() else {
        return Ok(match change {
            Ok(change) => change.and_then(|(id, has_changed)| has_changed.then_some(id)),
            // An error would suggest that the change was not saved.
            Err(_) => Some(String::new()),
        });
    };
    let Some(rows) = rows else { return Ok(Some(String::new())) };
    if rows.is_empty() {
        return Ok(None);
    }
    let role = request.login.role.clone();
    request.console.steps.add(Step { id: correlation.clone(), role, scenario, rows, replaced });
    Ok(Some(correlation))
}

/// Returns the id of the latest change with this correlation id, and whether it did more than record its idempotency
/// key.
async fn change_of(
    session: &mut Session,
    correlation: &str,
    has_events: bool,
) -> SqlResult<Option<(String, bool)>> {
    const SQL: &str = "SELECT id, $2::bool OR idempotency_key IS NULL OR legs + rotations + airplanes + airports > 0
        FROM changes WHERE changed_at > now() - interval '1 hour' AND correlation_id = $1
        ORDER BY changed_at DESC LIMIT 1";
    let parameters = [Some(correlation.to_owned()), Some(has_events.to_string())];
    Ok(fetch(session, SQL, &parameters).await?.pop())
}

impl AuthenticatedRequest {
    /// Returns the id of the change or step that has committed the request's key within the last day. A change
    /// that only recorded the key does not count.
    pub(crate) async fn find_committed(&self) -> Result<SessionResult<Option<String>>> {
        const SQL: &str = "SELECT id FROM changes WHERE changed_at > now() - interval '1 day'
            AND idempotency_key = $1 AND changed_by = current_user AND legs + rotations + airplanes + airports > 0
            ORDER BY changed_at DESC LIMIT 1";
        let key = self.key().unwrap_or_default().to_owned();
        let is_step = self.step(&key).is_some();

        let plan = self.within(None);
        let settings = [("rotabase.consistency".to_owned(), "strong".to_owned())].into();
        let result = plan.work(settings, move |session| {
            Box::pin(async move {
                if is_step {
                    return Ok(Some(key));
                }
                Ok(fetch(session, SQL, &bound(&[&key])).await?.pop())
            })
        });
        result.await
    }

    /// Returns whether a transaction has recorded the request's key within the last day, and changed no rows.
    pub(crate) async fn has_only_recorded_key(&self) -> Result<bool> {
        const SQL: &str = "SELECT 1 FROM changes WHERE changed_at > now() - interval '1 day'
            AND idempotency_key = $1 AND changed_by = current_user AND legs + rotations + airplanes + airports = 0";
        self.within(None).finds(SQL, &[self.key().unwrap_or_default()]).await
    }

    /// Returns the role's step `id` in the request's scenario.
    pub(crate) fn step(&self, id: &str) -> Option<Arc<Step>> {
        self.console.steps.find(&self.login.role, self.scenario.as_deref()?, id)
    }

    /// Returns the edit that reverts the step `id`.
    pub(crate) fn revert(&self, id: &str) -> SqlResult<Replay> {
        let step = self.step(id).ok_or_else(|| {
            error!(NO_DATA_FOUND, "the step can no longer be reverted")
                .with_detail("The server keeps only the latest steps, until a merge or a restart.")
                .with_hint("Drop the change on the Changes page instead.")
        })?;
        Ok(Replay::Revert { rows: step.rows.clone(), replaced: step.replaced.clone() })
    }
}
