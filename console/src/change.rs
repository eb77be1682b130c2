//! `/api/change`: previews or commits an edit from the board, running all its statements in one transaction.

use axum::Json;
use futures::future::BoxFuture;
use rotabase_database::session::{Session, SessionApi as _};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::effects::{self, Counts, Effects};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::parameter::Parameter;
use crate::sessions::{SessionResult, TextRow, settings, texts};
use crate::sql::{notice, result};

/// The maximum number of attempts at a change that fails with serialization failures.
const ATTEMPTS_MAX: usize = 3;

/// How long a change waits for rows that another session has locked.
const LOCK_TIMEOUT: &str = "5s";

/// The request body: the statements of a change, and the violations to report.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ChangeRequest {
    statements: Vec<Statement>,
    /// The step of the scenario to revert before the statements.
    reverts: Option<String>,
    /// Whether to roll the transaction back instead of committing it.
    #[serde(default)]
    preview: bool,
    /// Whether to report everything that the statements change.
    #[serde(default)]
    effects: bool,
    /// The counts of the preview. If the statements now have other counts, the transaction is rolled back.
    previewed: Option<Counts>,
    /// The rotations whose violations are reported before and after the change.
    #[serde(default)]
    rotations: Vec<String>,
    /// The legs whose duplicate-designator violations are reported before and after the change.
    #[serde(default)]
    legs: Vec<String>,
    /// The reason for the change, stored as `rotabase.note`.
    note: Option<String>,
    /// The idempotency key, which identifies the change if the browser resends it.
    key: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
struct Statement {
    sql: String,
    #[serde(default)]
    parameters: Vec<Parameter>,
    /// The expected number of affected rows. Another count means that the rows changed after the client read them.
    rows: Option<u64>,
}

/// The result of a previewed or committed change.
#[derive(Default)]
struct ChangeResult {
    results: Vec<Value>,
    before: Vec<TextRow>,
    after: Vec<TextRow>,
    /// The id of the committed change, for `undo`.
    change: Option<String>,
    /// The index of the first statement that affected an unexpected number of rows. If set, the transaction was rolled
    /// back. It equals the number of statements if the effects differ from the preview.
    outdated: Option<usize>,
    effects: Option<Effects>,
}

/// Previews or commits a change.
pub(crate) async fn answer(
    visit: AuthenticatedRequest,
    Json(change): Json<ChangeRequest>,
) -> Result<SessionResult<Value>> {
    // A resent change finds its step under the key.
    let of_step = change.key.clone().filter(|_| visit.scenario.is_some());
    let correlation = of_step.unwrap_or_else(|| crate::token(visit.console.shared.random.as_ref()));
    let mut settings = settings();
    settings.insert("rotabase.correlation_id".to_owned(), correlation.clone());
    settings.insert("lock_timeout".to_owned(), LOCK_TIMEOUT.to_owned());
    settings.extend(change.note.clone().map(|note| ("rotabase.note".to_owned(), note)));
    let key = change.key.clone().filter(|_| !change.preview);
    settings.extend(key.map(|key| ("rotabase.idempotency_key".to_owned(), key)));
    let own = visit.clone();
    let outcome = visit
        .work(settings, move |session| Box::pin(make(own, session, change, correlation)))
        .await?;
    let notices: Vec<Value> = outcome.notices.iter().map(notice).collect();
    Ok(outcome.map(|made| {
        json!({
            "results": made.results,
            "before": violations(made.before),
            "after": violations(made.after),
            "change": made.change,
            "outdated": made.outdated,
            "effects": made.effects,
            "notices": notices,
        })
    }))
}

fn violations(rows: Vec<TextRow>) -> Vec<Value> {
    let violation = |row: TextRow| {
        let [kind, rotation, leg, other, detail, registration] =
            <[Option<String>; 6]>::try_from(row).unwrap_or_default();
        json!({
            "kind": kind,
            "rotation": rotation,
            "leg": leg,
            "other": other,
            "detail": detail,
            "registration": registration,
        })
    };
    rows.into_iter().map(violation).collect()
}

type Outcome<T> = std::result::Result<T, SqlError>;

/// Returns the result for a resent change, whose key an earlier request has committed.
async fn find_committed(
    visit: &AuthenticatedRequest,
    session: &mut Session,
    key: Option<String>,
) -> Outcome<ChangeResult> {
    const SQL: &str =
        "SELECT id FROM changes WHERE idempotency_key = $1 AND changed_by = current_user
        ORDER BY changed_at DESC LIMIT 1";
    let change = match visit.scenario {
        Some(_) => key.filter(|key| visit.step(key).is_some()),
        None => texts(session, SQL, &[key]).await?.into_iter().flatten().flatten().next(),
    };
    Ok(ChangeResult { change, ..ChangeResult::default() })
}

async fn make(
    visit: AuthenticatedRequest,
    session: &mut Session,
    mut change: ChangeRequest,
    correlation: String,
) -> Outcome<ChangeResult> {
    let mut attempt = 1;
    loop {
        match attempt_at(&visit, session, &change, &correlation).await {
            Err(error)
                if error.state == SqlState::SERIALIZATION_FAILURE && attempt < ATTEMPTS_MAX =>
            {
                session.run_text("ROLLBACK", &[], 0).await?;
                // The next attempt repeats the notices.
                session.take_notices();
                attempt += 1;
            }
            Err(error) if error.state == SqlState::LOCK_NOT_AVAILABLE => {
                return Err(SqlError::new(error.state, "another session has locked these rows")
                    .with_hint("Try again once its transaction has ended."));
            }
            Err(error) if error.constraint.as_deref() == Some("changes_idempotency_key") => {
                if session.transaction_status() != b'I' {
                    session.run_text("ROLLBACK", &[], 0).await?;
                }
                return find_committed(&visit, session, change.key).await;
            }
            // A cluster rejects keys during a rolling upgrade, and planners must be able to work meanwhile.
            Err(error)
                if error.state == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
                    && change.key.is_some() =>
            {
                if session.transaction_status() != b'I' {
                    session.run_text("ROLLBACK", &[], 0).await?;
                }
                session.run_text("RESET rotabase.idempotency_key", &[], 0).await?;
                session.take_notices();
                change.key = None;
            }
            // If an earlier request committed this change, the rows differ from those that the client expects.
            Ok(made) if made.outdated.is_some() && change.key.is_some() && !change.preview => {
                session.run_text("SET rotabase.consistency = 'strong'", &[], 0).await?;
                let committed = find_committed(&visit, session, change.key).await?;
                return Ok(if committed.change.is_some() { committed } else { made });
            }
            made => return made,
        }
    }
}

fn attempt_at<'s>(
    visit: &'s AuthenticatedRequest,
    session: &'s mut Session,
    change: &'s ChangeRequest,
    correlation: &'s str,
) -> BoxFuture<'s, Outcome<ChangeResult>> {
    Box::pin(async move {
        let mut made = ChangeResult {
            before: violations_of(session, change).await?,
            ..ChangeResult::default()
        };
        session.run_text("BEGIN", &[], 0).await?;
        if let Some(step) = &change.reverts {
            session.replay(visit.revert(step)?).await?;
        }
        for (index, statement) in change.statements.iter().enumerate() {
            let parameters: Vec<Option<String>> =
                statement.parameters.iter().map(|it| it.0.clone()).collect();
            for reply in session.run_text(&statement.sql, &parameters, 1000).await? {
                let rows = reply.tag.rsplit(' ').next().and_then(|count| count.parse().ok());
                made.results.push(result(&reply, session));
                if statement.rows.is_some_and(|expected| rows != Some(expected)) {
                    made.outdated = Some(index);
                }
            }
            if made.outdated.is_some() {
                session.run_text("ROLLBACK", &[], 0).await?;
                return Ok(made);
            }
        }
        if change.effects || change.previewed.is_some() {
            let effects = made.effects.insert(effects::of_transaction(session).await?);
            if change.previewed.as_ref().is_some_and(|counts| *counts != effects.counts) {
                made.outdated = Some(change.statements.len());
                session.run_text("ROLLBACK", &[], 0).await?;
                return Ok(made);
            }
        }
        if change.preview {
            session.warn_as_commit_would();
            made.after = violations_of(session, change).await?;
            session.run_text("ROLLBACK", &[], 0).await?;
            return Ok(made);
        }
        made.change = visit.commit(session, correlation).await?.filter(|id| !id.is_empty());
        made.after = violations_of(session, change).await?;
        Ok(made)
    })
}

/// Returns the violations of the rotations and legs that the request lists.
async fn violations_of(session: &mut Session, change: &ChangeRequest) -> Outcome<Vec<TextRow>> {
    const OF_ROTATIONS: &str =
        "SELECT kind, rotation_id, leg_id, other_leg_id, detail, registration
        FROM schedule_violations WHERE rotation_id = ANY ($1::uuid[])";
    const OF_DESIGNATORS: &str =
        "SELECT kind, rotation_id, leg_id, other_leg_id, detail, registration
        FROM schedule_violations WHERE kind = 'designator' AND leg_id = ANY ($1::uuid[])";
    let mut found = Vec::new();
    for (sql, ids) in [(OF_ROTATIONS, &change.rotations), (OF_DESIGNATORS, &change.legs)] {
        if !ids.is_empty() {
            found.extend(texts(session, sql, &[Some(format!("{{{}}}", ids.join(",")))]).await?);
        }
    }
    Ok(found)
}
