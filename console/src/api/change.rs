//! `/api/change`: previews or commits an edit from the board, running all its statements in one transaction.

use std::sync::Arc;

use axum::Json;
use axum::http::StatusCode;
use rotabase_database::internal::session::inspection::Side;
use rotabase_database::internal::session::{Session, SessionApi as _};
use rotabase_planning::scenario::replay::Replay;
use rotabase_queries::error::{SqlError, SqlState};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::parameter::Parameter;
use super::sql::{notice, result};
use crate::changes::{
    Applied, BEGIN_SNAPSHOT, BreachChanges, Counts, Detail, Effects, Ending, Transaction,
    describe_save, preview_or_save, record_failure,
};
use crate::error::{Result, SqlResult};
use crate::format::{checksum, minutes};
use crate::sessions::{
    AuthenticatedRequest, SessionResult, SubmissionState, TextRow, affected_rows, array, inspected,
    is_used_key, settings_with,
};

/// The maximum number of attempts at a change that fails with serialization failures.
const ATTEMPTS_MAX: usize = 3;

/// How long a change waits for rows that another session has locked.
const LOCK_TIMEOUT: &str = "5s";

/// The request body: the statements of a change, and the violations to report.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ChangeRequest {
    statements: Vec<ChangeStatement>,
    /// The step of the scenario to revert before the statements.
    reverts: Option<String>,
    /// Whether to roll the transaction back instead of committing it.
    #[serde(default)]
    preview: bool,
    /// Whether to report everything that the statements change.
    #[serde(default)]
    effects: bool,
    /// Whether a preview with effects omits the house rules, as that of a drag does.
    #[serde(default)]
    skips_house_rules: bool,
    /// A UTC timestamp. The effects include the changed legs nearest to it, for the board to draw.
    drawn_around: Option<String>,
    /// The counts and the digest of the preview. If the statements now have others, the transaction is rolled back.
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
    /// The name of the change in the message about a failure after the browser has left.
    title: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
struct ChangeStatement {
    sql: String,
    #[serde(default)]
    parameters: Vec<Parameter>,
    /// The expected number of affected rows. Another count means that the rows changed after the client read them.
    rows: Option<u64>,
}

/// The result of a previewed or committed change.
#[derive(Default, Serialize)]
pub(crate) struct ChangeResult {
    results: Vec<Value>,
    before: Vec<Value>,
    after: Vec<Value>,
    /// The id of the committed change, for `undo`.
    change: Option<String>,
    /// Whether an earlier request has saved the change, so that this one stored nothing.
    repeated: bool,
    /// The index of the first statement that affected an unexpected number of rows. If set, the transaction was rolled
    /// back. It equals the number of statements if the effects differ from the preview.
    outdated: Option<usize>,
    effects: Option<Effects>,
    breaches: Option<BreachChanges>,
    notices: Vec<Value>,
}

/// Previews or commits a change. It retries after a conflict, and recognises a change that the browser has resent.
pub(crate) async fn answer(
    mut request: AuthenticatedRequest,
    Json(change): Json<ChangeRequest>,
) -> Result<SessionResult<ChangeResult>> {
    describe_save(change.title.as_deref().unwrap_or("Your change"));
    if let Some(key) = change.key.as_deref().filter(|key| !key.is_empty() && !change.preview) {
        request.submission =
            Some(request.console.submissions.find_or_add(&request.login.role, key)?);
    }

    let result = attempt_with_retries(&request, change).await;
    if !result.as_ref().is_ok_and(|it| it.value.outdated.is_some()) {
        record_failure(&request, result.as_ref().err());
    }
    result
}

/// The request body of a cancellation: the idempotency key of a change.
#[derive(Debug, Deserialize)]
pub(crate) struct CancelRequest {
    key: String,
}

/// Cancels a running change of the same login, unless it has begun to commit. Its own response reports the outcome.
pub(crate) async fn cancel(
    request: AuthenticatedRequest,
    Json(body): Json<CancelRequest>,
) -> StatusCode {
    request.login.cancellable.cancel(&body.key);
    StatusCode::ACCEPTED
}

async fn attempt_with_retries(
    request: &AuthenticatedRequest,
    change: ChangeRequest,
) -> Result<SessionResult<ChangeResult>> {
    // A repeat would otherwise compute the change again, and could fail while the first request succeeds.
    let _turn = match &request.submission {
        Some(submission) => Some(submission.destination.lock().await),
        None => None,
    };
    if request.submission.as_ref().is_some_and(|it| it.state() >= SubmissionState::Saved) {
        return repeated(request).await;
    }

    let mut attempts = 1;
    loop {
        let refusal = match attempt(request, change.clone()).await {
            // If an earlier request committed this change, the rows differ from those that the client expects.
            Ok(made) if made.value.outdated.is_some() && request.key().is_some() => {
                let committed = repeated(request).await?;
                return Ok(if committed.value.change.is_some() { committed } else { made });
            }
            Ok(made) => return Ok(made),
            Err(refusal) => refusal,
        };
        match refusal.error.state {
            SqlState::SERIALIZATION_FAILURE if attempts < ATTEMPTS_MAX => attempts += 1,
            state @ SqlState::LOCK_NOT_AVAILABLE => {
                let error = SqlError::new(state, "another session has locked these rows");
                return Err(error.with_hint("Try again once its transaction has ended.").into());
            }
            _ if is_used_key(&refusal.error) => return repeated(request).await,
            // The cancelled request may have resent a change that an earlier one has committed.
            SqlState::QUERY_CANCELED if request.key().is_some() => {
                let committed = repeated(request).await?;
                return if committed.value.change.is_some() { Ok(committed) } else { Err(refusal) };
            }
            _ => return Err(refusal),
        }
    }
}

/// Returns the result for a resent change, whose key an earlier request has committed.
async fn repeated(request: &AuthenticatedRequest) -> Result<SessionResult<ChangeResult>> {
    let found = request.find_committed().await?;
    Ok(found.map(|change| ChangeResult { change, repeated: true, ..ChangeResult::default() }))
}

async fn attempt(
    request: &AuthenticatedRequest,
    change: ChangeRequest,
) -> Result<SessionResult<ChangeResult>> {
    let mut settings = settings_with("lock_timeout", LOCK_TIMEOUT);
    settings.extend(change.note.clone().map(|note| ("rotabase.note".to_owned(), note)));
    let (seen, statements) = (change.previewed.as_ref().map(checksum), change.statements.len());
    let transaction =
        Transaction { begin: Some(BEGIN_SNAPSHOT), settings, is_preview: change.preview, seen };
    let revert = change.reverts.as_deref().map(|step| request.revert(step)).transpose()?;

    let login = Arc::clone(&request.login);
    let result = preview_or_save(request, transaction, move |session| {
        Box::pin(async move {
            let handle = session.cancel_handle();
            login
                .cancellable
                .run(change.key.clone(), handle, Box::pin(apply(session, revert, change)))
                .await
        })
    });
    let result = result.await?;

    let notices = result.notices.iter().map(notice).collect();
    Ok(result.map(|(mut made, ending)| {
        match ending {
            Ending::Previewed => {}
            Ending::Outdated => made.outdated = made.outdated.or(Some(statements)),
            Ending::Saved(id) => made.change = id.filter(|id| !id.is_empty()),
        }
        ChangeResult { notices, ..made }
    }))
}

async fn apply(
    session: &mut Session,
    revert: Option<Replay>,
    change: ChangeRequest,
) -> SqlResult<Applied<ChangeResult>> {
    let before = violations_of(session, &change).await?;
    let mut made = ChangeResult { before, ..ChangeResult::default() };
    if let Some(revert) = revert {
        session.replay(revert).await?;
    }
    for (index, statement) in change.statements.iter().enumerate() {
        let parameters: Vec<_> = statement.parameters.iter().map(|it| it.0.clone()).collect();
        for reply in session.run_text(&statement.sql, &parameters, 1000).await? {
            let rows = affected_rows(&reply.tag);
            made.results.push(result(&reply, session));
            if statement.rows.is_some_and(|expected| rows != Some(expected)) {
                made.outdated = Some(index);
            }
        }
        if made.outdated.is_some() {
            return Ok(Applied { is_outdated: true, ..Applied::new(made, None) });
        }
    }
    if change.effects || change.previewed.is_some() {
        let drawn_around = change.drawn_around.as_deref().map(minutes);
        made.effects = Some(Effects::read(session, Detail::Complete { drawn_around }).await?);
    }
    if change.preview {
        session.warn_as_commit_would();
    }
    made.after = violations_of(session, &change).await?;
    let checksum = made.effects.as_ref().map(|it| checksum(&it.counts));

    let applied = Applied::new(made, checksum);
    if change.preview && change.effects && !change.skips_house_rules {
        return Ok(applied.with_breaches(|made, breaches| made.breaches = Some(breaches)));
    }
    Ok(applied)
}

/// Returns the violations of the rotations and legs that the request lists.
async fn violations_of(session: &mut Session, change: &ChangeRequest) -> SqlResult<Vec<Value>> {
    const SELECT: &str = "SELECT kind, rotation_id, leg_id, other_leg_id, detail, registration FROM schedule_violations";
    const FIELDS: [&str; 6] = ["kind", "rotation", "leg", "other", "detail", "registration"];

    // `OFFSET 0` keeps the optimiser from scanning all duplicates through the index on `kind`. Its counts omit
    // those of a scenario and of the change itself.
    let of_legs = format!(
        "SELECT * FROM ({SELECT} WHERE leg_id = ANY ($1::uuid[]) OFFSET 0) v WHERE kind = 'designator'"
    );
    let of_rotations = format!("{SELECT} WHERE rotation_id = ANY ($1::uuid[])");

    let mut found = Vec::new();
    for (sql, ids) in [(of_rotations, &change.rotations), (of_legs, &change.legs)] {
        if !ids.is_empty() {
            let rows: Vec<TextRow> =
                inspected(session, Side::After, &sql, &[array(ids.iter().map(String::as_str))])
                    .await?;
            found
                .extend(rows.into_iter().map(|row| FIELDS.into_iter().zip(row).collect::<Value>()));
        }
    }
    Ok(found)
}
