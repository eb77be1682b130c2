//! Lets the console measure the effects of an open transaction before it commits or rolls back.

use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError};

use super::client::Session;
use super::embedded::Reply;
pub use crate::state::session::open_transaction::{Side, WrittenRows};

impl Session {
    /// Returns the keys of the rows that the open transaction has written.
    #[doc(hidden)]
    pub fn written_rows(&self) -> WrittenRows {
        match self.access.transaction.open() {
            Some(open) => open.written_rows(),
            None => WrittenRows::default(),
        }
    }

    /// Runs one SELECT on a state of the open transaction, with the session's privileges. Consecutive inspections read
    /// the same snapshot at every isolation level. COMMIT does not validate their reads, so they cause no conflicts.
    /// The caller must await the future to its end.
    #[doc(hidden)]
    pub fn inspect<'s>(
        &'s mut self,
        side: Side,
        select: &'s str,
        parameters: &'s [Option<String>],
    ) -> BoxFuture<'s, Result<Reply>> {
        Box::pin(async move {
            self.set_inspected(Some(side));
            let replies = self.run_text(select, parameters, usize::MAX).await;
            self.set_inspected(None);
            replies?.pop().ok_or_else(|| SqlError::internal("an inspection returned no result"))
        })
    }

    fn set_inspected(&mut self, side: Option<Side>) {
        if let Some(open) = self.access.transaction.open_mut() {
            open.inspected = side;
        }
    }
}
