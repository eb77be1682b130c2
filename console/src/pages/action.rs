//! Previews and saves the changes that pages offer.
//!
//! A preview runs the real statements in a transaction that is rolled back. Its form carries a checksum of the outcome.
//! Saving runs the statements again and commits only if the checksum is the same, so a saved change equals its preview
//! even if other users have changed the schedule in between.

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;

use super::counted;
use super::effects::{self, Effects};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::sessions::{TextRow, ask, settings, texts};

/// The maximum number of written legs for which a preview has a summary.
const DESCRIBED_LEGS_MAX: usize = 100_000;

/// SQL text with its parameters.
pub(super) type Sql = (String, Vec<Option<String>>);

/// The statements of a change.
#[derive(Clone, Debug)]
pub(super) struct Action {
    pub(super) statements: Vec<Sql>,
    /// Queries that run before and after the statements. Their rows must not contain generated ids.
    pub(super) probes: Vec<Sql>,
}

/// The observed outcome of an [`Action`].
pub(super) struct Preview {
    /// The number of rows that the last statement affected.
    pub(super) rows: u64,
    /// The rows of each probe before and after the change.
    pub(super) probes: Vec<[Vec<TextRow>; 2]>,
    pub(super) effects: Effects,
    /// The change in one line, as the board words it, if it was requested and the change is not too large.
    pub(super) summary: Option<String>,
    pub(super) checksum: String,
}

/// The end of the transaction that runs an [`Action`].
#[derive(Debug)]
pub(super) enum Decision {
    Preview,
    /// Commit if the outcome has the checksum `seen`. `note` is the reason for the change.
    Save {
        seen: String,
        note: String,
    },
}

/// The fields of [`Preview::controls`].
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Confirmation {
    seen: String,
    note: String,
}

impl From<Confirmation> for Decision {
    fn from(Confirmation { seen, note }: Confirmation) -> Self {
        Self::Save { seen, note }
    }
}

impl Decision {
    /// Returns the reason for the change, or `None` for a preview.
    pub(super) fn note(&self) -> Option<String> {
        match self {
            Self::Preview => None,
            Self::Save { note, .. } => Some(note.clone()),
        }
    }
}

/// The result of running an [`Action`].
pub(super) enum Outcome {
    /// Nothing was saved. After [`Decision::Save`], this means that the preview is outdated.
    Previewed(Preview),
    /// The id of the committed change, or an empty string if the statements changed nothing.
    Saved(String),
}

impl Action {
    /// Runs the action in one transaction.
    pub(super) async fn run(
        self,
        visit: &AuthenticatedRequest,
        decision: Decision,
    ) -> Result<Outcome> {
        self.execute(visit, decision, false).await
    }

    /// Like [`Self::run`], and gives a preview its summary. That needs SELECT on all tables of the schedule.
    pub(super) async fn run_described(
        self,
        visit: &AuthenticatedRequest,
        decision: Decision,
    ) -> Result<Outcome> {
        self.execute(visit, decision, true).await
    }

    async fn execute(
        self,
        visit: &AuthenticatedRequest,
        decision: Decision,
        describes: bool,
    ) -> Result<Outcome> {
        let correlation = crate::token(visit.console.shared.random.as_ref());
        let mut settings = settings();
        settings.insert("rotabase.correlation_id".to_owned(), correlation.clone());
        let mut expected = None;
        if let Decision::Save { seen, note } = decision {
            expected = Some(seen);
            if !note.trim().is_empty() {
                settings.insert("rotabase.note".to_owned(), note.trim().to_owned());
            }
        }
        let own = visit.clone();
        let result = visit.work(settings, move |session| {
            Box::pin(async move {
                // One snapshot keeps other users' changes out of the comparison.
                session.run_text("BEGIN ISOLATION LEVEL REPEATABLE READ", &[], 0).await?;
                let mut preview = self.observe(session).await?;
                if expected.as_ref() != Some(&preview.checksum) {
                    if describes && session.written_rows().legs.len() <= DESCRIBED_LEGS_MAX {
                        preview.summary =
                            crate::effects::of_transaction(session).await.ok().map(|it| it.summary);
                    }
                    session.run_text("ROLLBACK", &[], 0).await?;
                    return Ok(Outcome::Previewed(preview));
                }
                Ok(Outcome::Saved(own.commit(session, &correlation).await?.unwrap_or_default()))
            })
        });
        Ok(result.await?.value)
    }

    async fn observe(&self, session: &mut Session) -> std::result::Result<Preview, SqlError> {
        let violations = effects::violations(session).await?;
        let mut probes = Vec::new();
        for (sql, parameters) in &self.probes {
            probes.push([texts(session, sql, parameters).await?, Vec::new()]);
        }
        let mut rows = 0;
        for (sql, parameters) in &self.statements {
            rows = affected_rows(&ask(session, sql, parameters).await?.tag);
        }
        for ([_, after], (sql, parameters)) in probes.iter_mut().zip(&self.probes) {
            *after = texts(session, sql, parameters).await?;
        }
        let effects = Effects::since(&violations, session).await?;
        let outcome = format!("{:?} {rows} {probes:?} {}", self.statements, effects.render().0);
        Ok(Preview { rows, probes, effects, summary: None, checksum: checksum(&outcome) })
    }
}

/// Returns the checksum of the description of an outcome.
pub(super) fn checksum(outcome: &str) -> String {
    format!("{:08x}", crc32c::crc32c(outcome.as_bytes()))
}

/// Returns the row count of a command tag, or 0 if it has none.
pub(super) fn affected_rows(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
}

impl Preview {
    /// Returns the single number that a probe read before and after the change.
    pub(super) fn counts(&self, probe: usize) -> [u64; 2] {
        let count = |rows: &Vec<TextRow>| rows.first()?.first()?.as_deref()?.parse::<u64>().ok();
        self.probes
            .get(probe)
            .map_or([0; 2], |it| it.each_ref().map(|rows| count(rows).unwrap_or(0)))
    }

    /// Renders the form controls that save the previewed change: the reason, the button and a link back.
    pub(super) fn controls(
        &self,
        label: &str,
        is_destructive: bool,
        note: Option<&str>,
        back: &str,
    ) -> Markup {
        html! {
            div.fields {
                input type="hidden" name="seen" value=(self.checksum);
                label { span { "Reason" } input name="note" value=[note] size="36" maxlength="200" placeholder="optional"; }
                button.main.danger[is_destructive] type="submit" name="do" value="save" { (label) }
                a.button href=(back) { "Back" }
            }
        }
    }
}

/// Renders the warning above a preview that replaces an outdated one.
pub(super) fn outdated() -> Markup {
    html! {
        p.notice role="alert" { "Nothing was saved, because the outcome differs from the previous preview. Review the new preview." }
    }
}

/// Renders the warning for legs whose aircraft is not of the planned type, if there are any.
pub(super) fn type_mismatches(legs: u64) -> Markup {
    html! {
        @if legs > 0 { p.notice { b { "Type mismatch on " (counted(legs, "leg")) } ": the assigned aircraft is not of the planned type." } }
    }
}

/// Returns the error for a row that no longer has the revision that the page showed.
pub(super) fn stale_row() -> SqlError {
    SqlError::new(SqlState::SERIALIZATION_FAILURE, "another user has changed or deleted this row")
        .with_hint("Check the current values and try again.")
}
