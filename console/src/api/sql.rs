//! `/api/sql`: runs SQL text and returns the results as JSON.

use std::collections::BTreeMap;

use axum::Json;
use rotabase_database::internal::session::{Reply, Session, Severity, TypedNotice};
use serde::Deserialize;
use serde_json::{Value, json};

use super::parameter::Parameter;
use crate::error::{Result, as_json};
use crate::sessions::{AuthenticatedRequest, Plan, SessionResult};

/// The maximum number of rows returned per statement.
const ROWS_MAX: usize = 10_000;

/// The request body: SQL text with its parameters and session settings.
#[derive(Debug, Deserialize)]
pub(crate) struct SqlRequest {
    sql: String,
    #[serde(default)]
    parameters: Vec<Parameter>,
    #[serde(default)]
    settings: BTreeMap<String, String>,
    #[serde(flatten)]
    plan: Plan,
}

/// Returns the result of the last statement, with the results of the earlier ones in its `before` field.
pub(crate) async fn answer(
    request: AuthenticatedRequest,
    Json(body): Json<SqlRequest>,
) -> Result<SessionResult<Value>> {
    let SqlRequest { sql, parameters, settings: wanted, plan } = body;
    let mut settings = plan.settings();
    settings.extend(wanted.into_iter().map(|(name, value)| (name.to_lowercase(), value)));
    let parameters: Vec<Option<String>> = parameters.into_iter().map(|it| it.0).collect();
    let outcome = request.work(request.keyed(settings), move |session| {
        Box::pin(async move {
            let replies = session.run_text(&sql, &parameters, ROWS_MAX).await?;
            Ok(replies.iter().map(|reply| result(reply, session)).collect::<Vec<_>>())
        })
    });
    let outcome = outcome.await?;
    request.mark_saved();

    let notices: Vec<Value> = outcome.notices.iter().map(notice).collect();
    Ok(outcome.map(|mut results| {
        let mut last =
            results.pop().unwrap_or_else(|| json!({ "columns": [], "rows": [], "tag": "" }));
        last["before"] = Value::Array(results);
        last["notices"] = Value::Array(notices);
        last
    }))
}

/// Converts a statement's result to JSON.
pub(crate) fn result(reply: &Reply, session: &Session) -> Value {
    let columns: Vec<Value> = reply
        .columns
        .iter()
        .map(|column| json!({ "name": column.name, "type": column.ty.to_string() }))
        .collect();
    json!({
        "columns": columns,
        "rows": reply.text_rows(session),
        "has_more": reply.has_more,
        "tag": reply.tag,
    })
}

/// Converts a notice to JSON. The notice of a procedure or an import also has its `outcome` and `figures`.
pub(crate) fn notice(typed @ TypedNotice { notice, outcome, .. }: &TypedNotice) -> Value {
    let mut fields = as_json(&notice.error);
    if let Some(outcome) = outcome {
        (fields["outcome"], fields["figures"]) = (json!(outcome), json!(outcome.figures()));
    }
    if typed.needs_review() {
        fields["needs_review"] = json!(true);
    }
    fields["severity"] = json!(match notice.severity {
        Severity::Warning => "WARNING",
        Severity::Notice => "NOTICE",
        Severity::Info => "INFO",
        Severity::Log => "LOG",
        Severity::Debug => "DEBUG",
    });
    fields
}
