//! The simple query protocol: the statements of a query string run in order in one implicit transaction.

use std::pin::pin;
use std::sync::Arc;

use rotabase_database::internal::session::{
    ExecuteOptions, Execution, Prepared, RowCursor, SessionApi,
};

use crate::connection::Connection;
use crate::failure::Outcome;
use crate::input::{Body, Frame};

impl<S: SessionApi> Connection<S> {
    /// Handles Query. An error skips the remaining statements, and the caller reports it.
    pub(crate) async fn query(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let text = body.text()?;
        body.end()?;
        // As in PostgreSQL, a simple query discards the unnamed statement and portal.
        self.unnamed = None;
        self.portal = None;
        let statements = self.session.parse(text).await?;
        if statements.is_empty() {
            self.metrics.statement("");
            self.link.output.empty_query();
        }
        for (index, prepared) in statements.iter().enumerate() {
            let ends_transaction = index + 1 == statements.len();
            self.query_statement(prepared, ExecuteOptions { row_limit: 0, ends_transaction })
                .await?;
        }
        self.sync().await;
        Ok(())
    }

    async fn query_statement(
        &mut self,
        prepared: &Arc<Prepared<S::Statement>>,
        options: ExecuteOptions,
    ) -> Outcome<()> {
        let execute = self.session.execute(prepared, Vec::new(), options);
        let executed = self.link.drive(pin!(execute)).await;
        self.metrics.executed(prepared.command, &executed);

        match executed? {
            Execution::Rows(rows) => {
                self.notices();
                let formats = rows.formats.clone();
                self.link.output.row_description(&rows.columns, |index| formats.code(index));

                let mut cursor = RowCursor::new(rows);
                let (sent, _) = self.send_rows(&mut cursor, &formats, 0).await?;
                self.complete_rows(&cursor.rows.tag, sent);
            }
            Execution::Done(tag) => self.complete(&tag),
            Execution::CopyIn(format) => self.copy_in(format, Some(options)).await?,
            Execution::CopyOut(copy) => self.copy_out(copy).await?,
            Execution::Empty => self.link.output.empty_query(),
        }
        Ok(())
    }
}
