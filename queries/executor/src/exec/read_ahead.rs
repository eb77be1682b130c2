//! Gathers the small batches of a query, so that its stream does not switch threads for each.

use rotabase_values::error::{Result, SqlError};

use crate::exec::{BATCH_BYTES_MAX, BATCH_ROWS, Batch, Cursor};

/// The result of one visit to a blocking thread.
#[derive(Debug)]
pub struct ReadAhead {
    /// The gathered rows, which are `None` only at the end of the result.
    pub rows: Option<Batch>,
    /// Their size in bytes.
    pub bytes: usize,
    /// The rest of the result.
    pub remainder: Remainder,
}

/// The part of a result that follows the gathered rows.
#[derive(Debug)]
pub enum Remainder {
    /// The result has ended.
    Nothing,
    /// Further rows may follow.
    Rows(Cursor),
    /// An error that the client receives only if it requests further rows.
    Error(SqlError),
}

impl ReadAhead {
    /// Reads until the rows fill a batch. After `required` attempts, which must be at least one, it continues only while
    /// `has_time` returns true, and only if the plan neither waits nor has side effects.
    pub fn read(mut cursor: Cursor, required: usize, has_time: impl Fn() -> bool) -> Result<Self> {
        let mut rows: Option<Batch> = None;
        let mut bytes = 0;
        let mut attempts = 0;

        let remainder = loop {
            attempts += 1;
            let batch = match cursor.next() {
                Ok(Some(batch)) => batch,
                Ok(None) => break Remainder::Nothing,
                Err(error) if attempts <= required => return Err(error),
                Err(error) => break Remainder::Error(error),
            };

            bytes += batch.bytes();
            match &mut rows {
                Some(all) => all.append(batch),
                None => rows = Some(batch),
            }

            if rows.as_ref().is_some_and(|all| all.rows >= BATCH_ROWS)
                || bytes >= BATCH_BYTES_MAX
                || (attempts >= required && !has_time())
                || (attempts == required && !Cursor::can_run_briefly(cursor.plan()))
            {
                break Remainder::Rows(cursor);
            }
        };
        Ok(Self { rows, bytes, remainder })
    }
}
