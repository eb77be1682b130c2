//! `/api/load` and `/api/unload`: import and export files with COPY. A preview runs the import in a transaction that is
//! rolled back, and reports its result.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::StreamExt as _;
use rotabase_database::session::{Session, SessionApi as _};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{HttpError, Result};
use crate::filter::{FilterTerm, condition};
use crate::logins::AuthenticatedRequest;
use crate::sessions::SessionResult;
use crate::sql::notice;

/// The tables that support CSV import and export.
const TABLES: [&str; 6] =
    ["airports", "airplanes", "rotations", "legs", "airplane_rotations", "leg_rotations"];

/// The accepted CSV delimiters other than the comma.
const DELIMITERS: [&str; 3] = [";", "\t", "|"];

/// The accepted file encodings other than UTF-8 and UTF-16 with a byte order mark.
const ENCODINGS: [&str; 3] = ["WIN1250", "WIN1251", "WIN1252"];

/// The query parameters of an import or export.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct File {
    /// `ssim` or `csv`.
    format: String,
    /// The table of a CSV file. Defaults to `legs`.
    table: Option<String>,
    delimiter: Option<String>,
    encoding: Option<String>,
    /// Whether to roll the import back.
    #[serde(default)]
    pub(crate) preview: bool,
    /// For CSV, whether to update existing rows. For SSIM, whether the file replaces the whole schedule of its
    /// carriers.
    #[serde(default)]
    replace: bool,
    /// The import target. Only `plan` is supported. Other values are reserved for scenarios.
    into: Option<String>,
    /// The reason for the import, stored as `rotabase.note`.
    note: Option<String>,
    /// For an export, the filter terms as JSON.
    filter: Option<String>,
}

impl File {
    /// Returns the target table of a CSV file, or `None` for an SSIM file or an unknown table.
    pub(crate) fn csv_table(&self) -> Option<&'static str> {
        if self.format == "csv" { self.table().ok() } else { None }
    }

    fn table(&self) -> Result<&'static str> {
        let name = self.table.as_deref().unwrap_or("legs");
        let table = TABLES.into_iter().find(|table| *table == name);
        table.ok_or_else(|| {
            HttpError::malformed(format!("table \"{name}\" cannot be imported or exported"))
        })
    }

    /// Returns the session settings for the COPY, which has no statement timeout.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let note = self.note.clone().map(|note| ("rotabase.note".to_owned(), note));
        let timeout = ("statement_timeout".to_owned(), "0".to_owned());
        [timeout].into_iter().chain(note).collect()
    }

    pub(crate) fn load_statement(&self) -> Result<String> {
        match (self.format.as_str(), self.replace) {
            ("ssim", false) => Ok("COPY ssim FROM STDIN".to_owned()),
            ("ssim", true) => Ok("COPY ssim FROM STDIN WITH (REPLACE)".to_owned()),
            ("csv", _) => {
                let table = self.table()?;
                // Repeating an assignment is not a conflict, so these tables need no `ON_CONFLICT`.
                let updates =
                    self.replace && !matches!(table, "airplane_rotations" | "leg_rotations");
                let conflicts = if updates { ", ON_CONFLICT update" } else { "" };
                let option = |name: &str, known: &[&str], asked: Option<&str>| {
                    let known = known.iter().find(|it| Some(**it) == asked);
                    known.map_or(String::new(), |value| format!(", {name} '{value}'"))
                };
                let delimiter = option("DELIMITER", &DELIMITERS, self.delimiter.as_deref());
                let encoding = option("ENCODING", &ENCODINGS, self.encoding.as_deref());
                Ok(format!(
                    "COPY {table} FROM STDIN WITH (FORMAT csv, HEADER{conflicts}{delimiter}{encoding})"
                ))
            }
            (other, _) => Err(unknown_format(other)),
        }
    }

    fn unload_statement(&self) -> Result<String> {
        let words: Vec<FilterTerm> = match &self.filter {
            None => Vec::new(),
            Some(text) => serde_json::from_str(text)
                .map_err(|error| HttpError::malformed(format!("invalid filter: {error}")))?,
        };
        let condition = condition(&words)?.map(|it| format!(" WHERE {it}")).unwrap_or_default();
        match self.format.as_str() {
            "ssim" => Ok(format!("COPY ssim TO STDOUT{condition}")),
            "csv" => {
                let table = self.table()?;
                Ok(format!(
                    "COPY (SELECT * FROM {table}{condition}) TO STDOUT WITH (FORMAT csv, HEADER)"
                ))
            }
            other => Err(unknown_format(other)),
        }
    }
}

fn unknown_format(format: &str) -> HttpError {
    HttpError::malformed(format!("unknown format \"{format}\": use ssim or csv"))
}

/// Imports a file, or previews the import.
pub(crate) async fn load(
    visit: AuthenticatedRequest,
    Query(file): Query<File>,
    body: Body,
) -> Result<SessionResult<Value>> {
    if file.into.as_deref().is_some_and(|into| into != "plan") {
        return Err(SqlError::unsupported("scenarios are not supported").into());
    }
    let (sql, preview) = (file.load_statement()?, file.preview);
    let told = visit
        .work(file.settings(), move |session| {
            Box::pin(async move {
                if preview {
                    session.run_text("BEGIN", &[], 0).await?;
                }
                let tag = copy(session, &sql, body).await?;
                if preview {
                    session.run_text("ROLLBACK", &[], 0).await?;
                }
                Ok(tag)
            })
        })
        .await?;
    let notices: Vec<Value> = told.notices.iter().map(notice).collect();
    Ok(told.map(|tag| json!({ "tag": tag, "notices": notices })))
}

/// Streams the request body into a `COPY … FROM STDIN` and returns the command tag.
pub(crate) async fn copy(
    session: &mut Session,
    sql: &str,
    body: Body,
) -> std::result::Result<String, SqlError> {
    session.begin_copy(sql).await?;
    let mut pieces = body.into_data_stream();
    while let Some(piece) = pieces.next().await {
        match piece {
            Ok(piece) => session.copy_piece(&piece).await?,
            Err(error) => {
                session.copy_abort();
                let message = format!("the upload was interrupted: {error}");
                return Err(SqlError::new(SqlState::QUERY_CANCELED, message));
            }
        }
    }
    session.finish_copy().await
}

/// Exports a file as a download.
pub(crate) async fn unload(
    visit: AuthenticatedRequest,
    Query(file): Query<File>,
) -> Result<Response> {
    let sql = file.unload_statement()?;
    let body = visit.copy_out(file.settings(), sql).await?;
    let (kind, name) = match file.format.as_str() {
        "ssim" => ("text/plain; charset=us-ascii", "schedule.ssim".to_owned()),
        _ => ("text/csv; charset=utf-8", format!("{}.csv", file.table()?)),
    };
    let disposition = format!("attachment; filename=\"{name}\"");
    Ok((
        [(header::CONTENT_TYPE, kind.to_owned()), (header::CONTENT_DISPOSITION, disposition)],
        body,
    )
        .into_response())
}
