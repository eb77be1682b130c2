//! The changes that the forms of pages make: a list of statements, with queries that describe their outcome.

use rotabase_database::internal::session::{Session, TypedNotice};
use rotabase_planning::scenario::replay::Replay;
use rotabase_queries::error::{SqlError, error};
use serde::Deserialize;

use super::breaches::BreachChanges;
use super::effects::series::ViolationSeries;
use super::effects::summary::{Departed, Fact};
use super::effects::{Detail, Effects};
use super::save::{Applied, BEGIN_SNAPSHOT, Ending, Transaction, preview_or_save};
use crate::error::{Result, SqlResult};
use crate::format::checksum;
use crate::sessions::{
    AuthenticatedRequest, SessionResult, Settings, Sql, affected_rows, ask, fetch, settings,
    settings_with,
};

/// The statements of a change.
#[derive(Clone, Default)]
pub(crate) struct Action {
    pub(crate) precondition: Option<Precondition>,
    pub(crate) statements: Vec<Sql>,
    /// Whether the last statement selects a row by the revision that the user saw, and so must affect a row.
    pub(crate) needs_row: bool,
    /// An edit of the scenario that follows the statements.
    pub(crate) replay: Option<Replay>,
    /// Queries for a number, which run before and after the statements. No row and a sum over no rows count as 0.
    pub(crate) counts: Vec<Sql>,
    /// A query for [`Assignment`]s, which runs at the same times.
    pub(crate) assignments: Option<Sql>,
    /// Whether the preview has a summary.
    pub(crate) is_summarised: bool,
}

/// The registration of an airplane, and the name of its rotation.
pub(crate) type Assignment = (String, Option<String>);

/// A query that returns a row as long as an object has the version that the user saw.
#[derive(Clone)]
pub(crate) struct Precondition {
    pub(crate) query: Sql,
    /// The name of the object in the error.
    pub(crate) subject: &'static str,
}

/// The form fields that confirm a preview.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Confirmation {
    /// The checksum of the preview.
    pub(crate) seen: String,
    /// The reason for the change.
    pub(crate) note: String,
}

/// The observed outcome of an [`Action`].
pub(crate) struct Preview {
    /// The number of rows that the last statement affected.
    pub(crate) rows: Option<u64>,
    /// The results of the action's queries before and after the change.
    pub(crate) counts: Vec<[u64; 2]>,
    pub(crate) assignments: [Vec<Assignment>; 2],
    pub(crate) violations: ViolationSeries,
    pub(crate) breaches: Box<BreachChanges>,
    /// Empty unless the action is summarised.
    pub(crate) facts: Vec<Fact>,
    pub(crate) departed: Departed,
    /// The warnings and cautions of the statements. Only [`Action::run`] collects them.
    pub(crate) warnings: Vec<TypedNotice>,
    pub(crate) checksum: String,
    /// The confirmation of an outdated preview that this one replaces.
    pub(crate) rejected: Option<Confirmation>,
}

/// The result of running an [`Action`].
#[expect(clippy::large_enum_variant, reason = "a request has only one outcome")]
pub(crate) enum Outcome {
    Previewed(Preview),
    /// The id of the committed change, or an empty string if the statements changed nothing.
    Saved(String),
}

impl Outcome {
    pub(super) fn of(preview: Preview, ending: Ending, confirmation: Option<Confirmation>) -> Self {
        match ending {
            Ending::Saved(change) => Self::Saved(change.unwrap_or_default()),
            _ => Self::Previewed(Preview { rejected: confirmation, ..preview }),
        }
    }
}

impl Action {
    /// Returns the action of one statement.
    pub(crate) fn of(sql: &str, parameters: Vec<Option<String>>) -> Self {
        Self { statements: vec![(sql.to_owned(), parameters)], ..Self::default() }
    }

    /// Previews the action, or saves it if it has the confirmed outcome.
    pub(crate) async fn run(
        self,
        request: &AuthenticatedRequest,
        confirmation: Option<Confirmation>,
    ) -> Result<Outcome> {
        let transaction = transaction(confirmation.as_ref());
        let result =
            preview_or_save(request, transaction, |session| Box::pin(self.observe(session)));
        let SessionResult { value: (preview, ending), notices: mut warnings, .. } = result.await?;
        warnings.retain(TypedNotice::needs_review);
        Ok(Outcome::of(Preview { warnings, ..preview }, ending, confirmation))
    }

    /// Saves the action without a preview. Returns the id as [`Outcome::Saved`] holds it.
    pub(crate) async fn save(self, request: &AuthenticatedRequest, note: &str) -> Result<String> {
        // The step of a scenario is read from the open transaction, and a stale form must not use up its key.
        let needs_transaction =
            request.scenario.is_some() || self.statements.len() > 1 || self.needs_row;
        let begin = (needs_transaction || self.precondition.is_some()).then_some(BEGIN_SNAPSHOT);
        let transaction =
            Transaction { begin, settings: with_note(note), is_preview: false, seen: None };
        let result = preview_or_save(request, transaction, |session| {
            Box::pin(async move { Ok(Applied::new(self.apply(session).await?, None)) })
        });
        Ok(match result.await?.value {
            (_, Ending::Saved(Some(change))) => change,
            _ => String::new(),
        })
    }

    async fn apply(&self, session: &mut Session) -> SqlResult<Option<u64>> {
        if let Some(Precondition { query: (sql, parameters), subject }) = &self.precondition
            && ask(session, sql, parameters).await?.rows.is_empty()
        {
            return Err(stale(subject));
        }

        let mut rows = None;
        for (sql, parameters) in &self.statements {
            rows = affected_rows(&ask(session, sql, parameters).await?.tag);
        }
        if self.needs_row && rows.is_none_or(|rows| rows == 0) {
            return Err(stale_row());
        }

        if let Some(replay) = &self.replay {
            session.replay(replay.clone()).await?;
        }
        Ok(rows)
    }

    /// Runs the queries that describe the outcome.
    async fn probe(&self, session: &mut Session) -> SqlResult<(Vec<u64>, Vec<Assignment>)> {
        let mut counts = Vec::new();
        for (sql, parameters) in &self.counts {
            let count = fetch::<Option<u64>>(session, sql, parameters).await?.pop();
            counts.push(count.flatten().unwrap_or(0));
        }

        let assignments = match &self.assignments {
            Some((sql, parameters)) => fetch(session, sql, parameters).await?,
            None => Vec::new(),
        };
        Ok((counts, assignments))
    }

    /// Applies the action in the open transaction, and measures all changes of that transaction.
    pub(super) async fn observe(self, session: &mut Session) -> SqlResult<Applied<Preview>> {
        let before = self.probe(session).await?;
        let rows = self.apply(session).await?;
        let after = self.probe(session).await?;

        let detail = if self.is_summarised { Detail::Summary } else { Detail::Violations };
        let effects = Effects::read(session, detail).await?;
        let violations = effects.violation_series(session).await?;
        let checksum =
            checksum(&(&self.statements, rows, &before, &after, &violations, &effects.counts));
        let Effects { facts, departed, .. } = effects;
        let seen = Some(checksum.clone());
        let preview = Preview {
            rows,
            counts: before.0.into_iter().zip(after.0).map(Into::into).collect(),
            assignments: [before.1, after.1],
            violations,
            breaches: Box::default(),
            facts,
            departed,
            warnings: Vec::new(),
            checksum,
            rejected: None,
        };
        Ok(Applied::new(preview, seen).with_breaches(|it, breaches| *it.breaches = breaches))
    }
}

/// Returns the transaction that saves a confirmed change, or else previews it.
pub(super) fn transaction(confirmation: Option<&Confirmation>) -> Transaction {
    Transaction {
        begin: None,
        settings: with_note(confirmation.map_or("", |it| &it.note)),
        is_preview: confirmation.is_none(),
        seen: confirmation.map(|it| it.seen.clone()),
    }
}

/// Returns the usual settings, and the reason for the change unless it is blank.
fn with_note(note: &str) -> Settings {
    match note.trim() {
        "" => settings(),
        note => settings_with("rotabase.note", note),
    }
}

/// Returns the error for a row that no longer has the revision that the page showed.
pub(crate) fn stale_row() -> SqlError {
    error!(SERIALIZATION_FAILURE, "another user has changed or deleted this row")
        .with_hint("Check the current values and try again.")
}

/// Returns the error for an object that no longer has the version that the page showed.
pub(crate) fn stale(subject: &str) -> SqlError {
    error!(SERIALIZATION_FAILURE, "{subject} has changed since this page was shown")
        .with_hint("Nothing was saved. Check the current state and try again.")
}
