//! Converts between the files that planners exchange and the COPY statements that store and read their data.
//!
//! SSIM files and schedule messages pass through unchanged. Tables do not: a spreadsheet has its own headings, units
//! and formulas, whereas COPY must stay compatible with PostgreSQL.

mod csv;
pub(crate) mod export;
mod formula;
mod rows;
pub(crate) mod tables;
pub(crate) mod upload;
mod workbook_reader;
mod workbook_writer;

use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio::sync::Semaphore;

/// Limits the number of workbooks that the process reads or writes at a time, and with it their memory.
static WORKBOOK_PERMITS: Semaphore = Semaphore::const_new(2);

/// Runs the conversion of a workbook on a blocking thread.
async fn convert_workbook<T: Send + 'static>(
    convert: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let permit = WORKBOOK_PERMITS.acquire().await;
    let conversion = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        convert()
    });
    let failed = |error| SqlError::internal(format!("could not convert the workbook: {error}"));
    conversion.await.map_err(failed)?
}

/// Returns a request parameter as an SQL date literal, or `None` if it is empty.
fn date_literal(name: &str, value: &str) -> Result<Option<String>> {
    let expected = |(at, byte): (usize, u8)| {
        if at == 4 || at == 7 { byte == b'-' } else { byte.is_ascii_digit() }
    };
    match value.len() {
        0 => Ok(None),
        10 if value.bytes().enumerate().all(expected) => Ok(Some(format!("'{value}'"))),
        _ => {
            let message = format!("invalid date for {name}: \"{value}\"");
            Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message)
                .with_hint("Write the date as 2027-03-27."))
        }
    }
}

fn bad_file(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}
