//! `/api/change`: a change of the plan, tried or made. It is all of its statements, or nothing.

use std::time::Instant;

use axum::Json;
use futures::future::BoxFuture;
use rotabase_database::session::Session;
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{Refusal, Result};
use crate::logins::Visit;
use crate::receipts::{KEY_BYTES_MAX, Receipt};
use crate::sessions::{Texts, Told, settings, texts};
use crate::sql::{notice, result, text_of};

/// How often a change is made again that others were in the way of.
const ATTEMPTS_MAX: usize = 3;

/// The statements of a change, and what its maker wants to know of it.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Change {
    statements: Vec<Statement>,
    /// Whether it is only tried.
    #[serde(default)]
    preview: bool,
    /// The rotations whose violations are told, before and after it.
    #[serde(default)]
    rotations: Vec<String>,
    /// The legs that may share their designator before or after it.
    #[serde(default)]
    legs: Vec<String>,
    /// Why it is made.
    note: Option<String>,
    /// What it is known by if it is sent again.
    key: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
struct Statement {
    sql: String,
    #[serde(default)]
    parameters: Vec<Value>,
    /// How many rows it has to change: it names rows as its maker saw them, and others may have changed them since.
    rows: Option<u64>,
}

/// What came of a change.
#[derive(Default)]
struct Made {
    results: Vec<Value>,
    before: Vec<Texts>,
    after: Vec<Texts>,
    /// Its id, for `undo`.
    change: Option<String>,
    /// The first statement that found other rows than expected; nothing was changed then.
    outdated: Option<usize>,
}

/// Tries or makes a change.
pub(crate) async fn answer(visit: Visit, Json(change): Json<Change>) -> Result<Told<Value>> {
    let receipt = match &change.key {
        Some(key) if key.len() > KEY_BYTES_MAX => {
            return Err(Refusal::malformed(format!(
                "the key of a change has at most {KEY_BYTES_MAX} bytes"
            )));
        }
        Some(key) => visit.login.receipts.of(key),
        None => Receipt::default(),
    };
    let mut receipt = receipt.lock_owned().await;
    let was_begun = receipt.is_some();
    let random = visit.console.shared.random.as_ref();
    let (correlation, begun) =
        receipt.get_or_insert_with(|| (crate::token(random), Instant::now())).clone();
    let mut settings = settings();
    settings.insert("rotabase.correlation_id".to_owned(), correlation.clone());
    settings.extend(change.note.clone().map(|note| ("rotabase.note".to_owned(), note)));
    let told = visit
        .work(settings, move |session| {
            Box::pin(async move {
                // Statements outlive a request that is given up, and so does the lock.
                let _receipt = receipt;
                if was_begun && let Some(made) = made_before(session, &correlation, begun).await? {
                    return Ok(made);
                }
                make(session, change, correlation).await
            })
        })
        .await?;
    let notices: Vec<Value> = told.notices.iter().map(notice).collect();
    Ok(told.map(|made| {
        json!({
            "results": made.results,
            "before": violations(made.before),
            "after": violations(made.after),
            "change": made.change,
            "outdated": made.outdated,
            "notices": notices,
        })
    }))
}

fn violations(rows: Vec<Texts>) -> Vec<Value> {
    let violation = |row: Texts| {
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

/// What an earlier request has stored of the same change, through whichever leader.
async fn made_before(
    session: &mut Session,
    correlation: &str,
    begun: Instant,
) -> Outcome<Option<Made>> {
    session.run_text("SET rotabase.consistency = 'strong'", &[], 0).await?;
    let within = format!("1 minute {} seconds", begun.elapsed().as_secs());
    let change = change_of(session, correlation, &within).await?;
    Ok(change.is_some().then(|| Made { change, ..Made::default() }))
}

async fn make(session: &mut Session, change: Change, correlation: String) -> Outcome<Made> {
    let mut attempt = 1;
    loop {
        match attempt_at(session, &change, &correlation).await {
            Err(error)
                if error.state == SqlState::SERIALIZATION_FAILURE && attempt < ATTEMPTS_MAX =>
            {
                session.run_text("ROLLBACK", &[], 0).await?;
                attempt += 1;
            }
            made => return made,
        }
    }
}

fn attempt_at<'s>(
    session: &'s mut Session,
    change: &'s Change,
    correlation: &'s str,
) -> BoxFuture<'s, Outcome<Made>> {
    Box::pin(async move {
        let mut made = Made { before: violations_of(session, change).await?, ..Made::default() };
        session.run_text("BEGIN", &[], 0).await?;
        for (index, statement) in change.statements.iter().enumerate() {
            let parameters: Vec<Option<String>> =
                statement.parameters.iter().map(text_of).collect();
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
        if change.preview {
            made.after = violations_of(session, change).await?;
            session.run_text("ROLLBACK", &[], 0).await?;
            return Ok(made);
        }
        session.run_text("COMMIT", &[], 0).await?;
        made.after = violations_of(session, change).await?;
        made.change = change_of(session, correlation, "1 minute").await?;
        Ok(made)
    })
}

/// The violations of the rotations and legs that a change is about.
async fn violations_of(session: &mut Session, change: &Change) -> Outcome<Vec<Texts>> {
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

/// The id of what was stored within a while, as `1 minute`.
pub(crate) async fn change_of(
    session: &mut Session,
    correlation: &str,
    within: &str,
) -> Outcome<Option<String>> {
    const SQL: &str =
        "SELECT id FROM changes WHERE changed_at > now() - $1::interval AND correlation_id = $2
        ORDER BY changed_at DESC LIMIT 1";
    let values = [within, correlation].map(|it| Some(it.to_owned()));
    let rows = texts(session, SQL, &values).await?;
    Ok(rows.into_iter().flatten().flatten().next())
}
