//! `/api/load` and `/api/unload`: import and export files. A preview runs the import in a transaction that is rolled
//! back, and reports its result.

use axum::body::Body;
use axum::extract::Query;
use axum::response::Response;
use serde_json::{Value, json};

use crate::error::Result;
use crate::exchange::export::{ExportOptions, download};
use crate::exchange::upload::{ImportOptions, Upload};
use crate::logins::AuthenticatedRequest;
use crate::sessions::SessionResult;
use crate::sql::notice;

/// Imports a file, or previews the import. The tag counts the rows of all sheets.
pub(crate) async fn load(
    visit: AuthenticatedRequest,
    Query(options): Query<ImportOptions>,
    body: Body,
) -> Result<SessionResult<Value>> {
    let (settings, is_preview) = (options.settings(), options.preview);
    let (upload, _request) = Upload::open(options, body).await?;
    let result = visit
        .work(settings, move |session| {
            Box::pin(async move {
                if is_preview {
                    session.run_text("BEGIN", &[], 0).await?;
                }
                let imported = upload.store(session).await?;
                if is_preview {
                    session.run_text("ROLLBACK", &[], 0).await?;
                }
                Ok(imported)
            })
        })
        .await?;
    let notices: Vec<Value> =
        result.value.notices.iter().chain(&result.notices).map(notice).collect();
    Ok(result.map(|imported| {
        let rows: u64 = imported.parts.iter().map(|part| part.rows).sum();
        json!({ "tag": format!("COPY {rows}"), "notices": notices, "skipped_sheets": imported.skipped })
    }))
}

/// Exports a file as a download.
pub(crate) async fn unload(
    visit: AuthenticatedRequest,
    Query(options): Query<ExportOptions>,
) -> Result<Response> {
    download(&visit, &options).await
}
