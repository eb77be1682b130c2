//! Converts between the files that planners exchange and the COPY statements that store and read their data.
//!
//! SSIM files and schedule messages pass through unchanged. Tables do not: a spreadsheet has its own headings, units
//! and formulas, whereas COPY must stay compatible with PostgreSQL.
//!
//! A table's file passes through these modules:
//!
//! 1. `upload` receives it, and `source` reads its rows.
//! 2. `layout` matches its headings with the columns in `tables`.
//! 3. `rows` converts each row, with `values`, `times`, `legs` and `assignments`. `findings` collects the values that
//!    are not stored as written.
//! 4. `table_import` runs the COPY statements.

mod assignments;
mod csv;
pub(crate) mod export;
mod findings;
mod formula;
pub(crate) mod layout;
mod legs;
pub(crate) mod reports;
mod rows;
mod source;
mod table_import;
pub(crate) mod tables;
mod times;
pub(crate) mod upload;
mod values;
mod workbook_limits;
mod workbook_reader;
mod workbook_writer;

use rotabase_database::session::Session;
use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio::sync::Semaphore;

/// Limits the number of workbooks that the process reads or writes at a time, and with it their memory.
static WORKBOOK_PERMITS: Semaphore = Semaphore::const_new(2);

/// Runs a step of a conversion on a blocking thread.
async fn blocking<T: Send + 'static>(
    step: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let failed = |error| SqlError::internal(format!("could not convert the file: {error}"));
    tokio::task::spawn_blocking(step).await.map_err(failed)?
}

async fn may_read(session: &mut Session, table: &str) -> Result<bool> {
    const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege($1, 'SELECT')";
    Ok(!crate::sessions::texts(session, MAY_READ, &[Some(table.to_owned())]).await?.is_empty())
}

#[expect(clippy::needless_pass_by_value, reason = "the function is an argument of map_err")]
fn temporary_file_error(error: std::io::Error) -> SqlError {
    SqlError::new(SqlState::IO_ERROR, format!("could not use a temporary file: {error}"))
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
