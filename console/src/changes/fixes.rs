//! Fixes the violations of a series in one change.

use rotabase_database::internal::session::Session;
use rotabase_queries::error::SqlState;

use super::action::{Action, Confirmation, Outcome, Preview, transaction};
use super::save::{Applied, preview_or_save};
use crate::error::{Result, SqlResult};
use crate::sessions::{AuthenticatedRequest, ask, bound, fetch};

/// Selects the fixes for the violation of kind `$1` and leg `$2`.
pub(crate) const FIXES: &str = "SELECT description, fix FROM suggest_fixes($1, $2::uuid)";

/// Applies the cheapest fix to each violation. Each is computed after the previous one has been applied, because fixes of
/// neighbouring days can change the same legs.
pub(crate) struct SeriesFix {
    pub(crate) kind: String,
    /// The legs of the violations, in order of departure.
    pub(crate) legs: Vec<String>,
    /// The permitted actions of `suggest_fixes`, as an array literal.
    pub(crate) actions: &'static str,
}

/// The result for one violation of a series.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DayFix {
    /// The description of the applied fix.
    Applied(String),
    /// The fix of an earlier day has resolved the violation.
    Resolved,
    Impossible,
}

impl SeriesFix {
    /// Like [`Action::run`]. Also returns the result for each leg.
    pub(crate) async fn run(
        self,
        request: &AuthenticatedRequest,
        confirmation: Option<Confirmation>,
    ) -> Result<(Outcome, Vec<DayFix>)> {
        let result = preview_or_save(request, transaction(confirmation.as_ref()), |session| {
            Box::pin(self.observe(session))
        });
        let ((preview, days), ending) = result.await?.value;
        Ok((Outcome::of(preview, ending, confirmation), days))
    }

    async fn observe(self, session: &mut Session) -> SqlResult<Applied<(Preview, Vec<DayFix>)>> {
        let mut days = Vec::new();
        for leg in &self.legs {
            days.push(self.fix(session, leg).await?);
        }
        let summarised = Action { is_summarised: true, ..Action::default() };
        let preview = summarised.observe(session).await?.outcome;
        let checksum = preview.checksum.clone();
        let applied = Applied::new((preview, days), Some(checksum));
        Ok(applied.with_breaches(|(preview, _), breaches| *preview.breaches = breaches))
    }

    async fn fix(&self, session: &mut Session, leg: &str) -> SqlResult<DayFix> {
        let sql = format!("{FIXES} WHERE action = ANY ($3::text[]) ORDER BY rank LIMIT 1");
        ask(session, "SAVEPOINT search", &[]).await?;
        let parameters = bound(&[&self.kind, leg, self.actions]);
        let best = match fetch::<[String; 2]>(session, &sql, &parameters).await {
            Err(error) if error.state == SqlState::NO_DATA_FOUND => {
                ask(session, "ROLLBACK TO search; RELEASE search", &[]).await?;
                return Ok(DayFix::Resolved);
            }
            rows => rows?.pop(),
        };
        ask(session, "RELEASE search", &[]).await?;
        let Some([description, fix]) = best else { return Ok(DayFix::Impossible) };
        ask(session, "CALL apply_fix($1::jsonb)", &[Some(fix)]).await?;
        Ok(DayFix::Applied(description))
    }
}
