//! Streams an uploaded file into `COPY schedule`.

use std::sync::Arc;

use axum::body::{Body, BodyDataStream, Bytes};
use futures::StreamExt as _;
use parking_lot::Mutex;
use rotabase_database::internal::session::{Session, SessionApi as _};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_sheets::{CSV_BYTES_MAX, Format, HEAD_BYTES, Report, WORKBOOK_BYTES_MAX};
use tokio::sync::oneshot;

use super::import_options::ImportOptions;
use crate::sessions::copied_rows;

/// A file whose beginning has been received.
pub(crate) struct Upload {
    /// Receives the reading of the file, even if the import fails.
    pub(crate) report: Arc<Mutex<Report>>,
    statement: String,
    updates_rows: bool,
    head: Bytes,
    rest: BodyDataStream,
    /// Closes when the browser drops the request. A cancellation reaches the session only while a statement is running.
    request: oneshot::Sender<()>,
}

impl Upload {
    /// Receives the beginning of a file. Dropping the returned receiver cancels the import unless it has committed.
    pub(crate) async fn open(
        options: &ImportOptions,
        body: Body,
    ) -> Result<(Self, oneshot::Receiver<()>)> {
        let (mut head, mut rest) = (Vec::new(), body.into_data_stream());
        while head.len() < HEAD_BYTES
            && let Some(chunk) = rest.next().await
        {
            head.extend_from_slice(&chunk.map_err(interrupted)?);
        }
        let (format, statement) = options.statement(&head)?;
        let updates_rows = options.updates_rows();
        let report = Arc::new(Mutex::new(Report::new(format)));
        let (request, guard) = oneshot::channel();
        Ok((Self { report, statement, updates_rows, head: head.into(), rest, request }, guard))
    }

    /// Stores the file as one change, in the session's transaction if one is open. Returns the number of rows or legs.
    /// After an error, the caller must roll back.
    pub(crate) async fn store(&mut self, session: &mut Session) -> Result<u64> {
        session.update_imported_rows(self.updates_rows);
        session.begin_copy(&self.statement).await?;
        let tag = match self.send(session).await {
            Ok(()) => session.finish_copy().await,
            Err(error) => {
                session.copy_abort();
                Err(error)
            }
        };
        if let Some(report) = session.take_import_report() {
            *self.report.lock() = report;
        }
        copied_rows(&tag?)
    }

    async fn send(&mut self, session: &mut Session) -> Result<()> {
        let format = self.report.lock().format;
        let (mut next, mut size) = (Some(std::mem::take(&mut self.head)), 0);
        while let Some(chunk) = next {
            size += u64::try_from(chunk.len()).unwrap_or(0);
            check_size(format, size)?;
            session.copy_data(&chunk)?;
            next = self.rest.next().await.transpose().map_err(interrupted)?;
        }
        self.check_connected()
    }

    /// Fails if the browser has dropped the request.
    pub(crate) fn check_connected(&self) -> Result<()> {
        if self.request.is_closed() { Err(interrupted("the browser disconnected")) } else { Ok(()) }
    }
}

/// Stops an upload that has become too large, before the rest of it fills the disk.
fn check_size(format: Format, bytes: u64) -> Result<()> {
    let message = match format {
        Format::Csv if bytes > CSV_BYTES_MAX => {
            format!("the file is larger than {} GiB", CSV_BYTES_MAX >> 30)
        }
        Format::Workbook if bytes > WORKBOOK_BYTES_MAX => {
            format!("the workbook is larger than {} MiB", WORKBOOK_BYTES_MAX >> 20)
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).with_hint("Split the file."))
}

/// Moves the line and column of a COPY error to the start of its detail.
pub(crate) fn with_location(mut error: SqlError) -> SqlError {
    let lines = error.context.take().into_iter().chain(error.detail.take());
    error.detail = lines.reduce(|location, detail| format!("{location}\n{detail}"));
    error
}

fn interrupted(cause: impl std::fmt::Display) -> SqlError {
    error!(QUERY_CANCELED, "the upload was interrupted: {cause}")
}
