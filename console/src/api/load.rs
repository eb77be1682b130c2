//! `/api/load` and `/api/unload`: import and export files. A preview runs the import in a transaction that is rolled
//! back, and reports its result.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::Query;
use axum::response::{IntoResponse, Response};
use rotabase_engine::schedule::AirportCode;
use rotabase_sheets::{Answer, Choice, Question, Report};
use serde_json::{Value, json};

use super::sql::notice;
use crate::changes::{Applied, Transaction, preview_or_save};
use crate::error::{HttpError, Result};
use crate::exchange::export::{ExportOptions, download};
use crate::exchange::import_options::{ImportOptions, parameter_of};
use crate::exchange::upload::{Upload, with_location};
use crate::sessions::AuthenticatedRequest;

/// Imports a file, or previews the import. The tag counts the rows of all sheets.
pub(crate) async fn load(
    request: AuthenticatedRequest,
    Query(options): Query<ImportOptions>,
    body: Body,
) -> Result<Response> {
    let (mut upload, _request) = Upload::open(&options, body).await?;
    let (report, is_preview) = (Arc::clone(&upload.report), options.preview);
    let transaction =
        Transaction { begin: None, settings: options.settings(), is_preview, seen: None };
    let result = preview_or_save(&request, transaction, |session| {
        Box::pin(async move { Ok(Applied::new(upload.store(session).await?, None)) })
    });
    let result = result.await;
    let report = report.lock();
    Ok(match result {
        Ok(result) => {
            let notices: Vec<Value> = result.notices.iter().map(notice).collect();
            let skipped = report.sheets.iter().filter(|it| it.table.is_err());
            let skipped: Vec<&str> = skipped.filter_map(|it| it.name.as_deref()).collect();
            let fields = json!({ "tag": format!("COPY {}", result.value.0), "notices": notices, "skipped_sheets": skipped });
            result.map(|_| with_reading(fields, &report)).into_response()
        }
        Err(refusal) => {
            let refusal = HttpError { error: with_location(refusal.error), ..refusal };
            (refusal.status, Json(with_reading(refusal.as_json(), &report))).into_response()
        }
    })
}

/// Adds the layout and the questions to the fields of a response.
fn with_reading(mut fields: Value, report: &Report) -> Value {
    let choice = |Choice { text, answer, .. }: &Choice| {
        let (parameter, value) = parameter_of(answer);
        let mut choice = json!({ "text": text, "parameter": parameter, "value": value });
        if let Answer::Zones(airports) = answer {
            choice["airports"] = airports.iter().map(AirportCode::as_str).collect();
        }
        choice
    };
    let question = |it: &Question| {
        let choices: Vec<Value> = it.choices.iter().map(choice).collect();
        json!({ "sheet": it.sheet, "text": it.text, "choices": choices })
    };
    fields["layout"] = json!(report.layout);
    fields["questions"] = report.questions.iter().map(question).collect();
    fields
}

/// Exports a file as a download.
pub(crate) async fn unload(
    request: AuthenticatedRequest,
    Query(mut options): Query<ExportOptions>,
) -> Result<Response> {
    options.find_omissions(&request).await?;
    download(&request, &options).await
}
