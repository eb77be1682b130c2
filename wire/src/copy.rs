//! The COPY sub-protocol, shared by simple and extended queries.

use std::pin::pin;

use rotabase_database::internal::session::api::tagged_rows;
use rotabase_database::internal::session::{
    CopyInFormat, CopyOut, CopyStep, ExecuteOptions, SessionApi, TypedNotice,
};
use rotabase_queries::error::error;

use crate::connection::Connection;
use crate::failure::{Failure, Outcome};
use crate::input::{Body, CopyInput};

impl<S: SessionApi> Connection<S> {
    /// Runs COPY FROM STDIN to its end. The simple protocol passes `options`. In the extended protocol, they depend on
    /// whether a Sync follows the data.
    pub(crate) async fn copy_in(
        &mut self,
        format: CopyInFormat,
        options: Option<ExecuteOptions>,
    ) -> Outcome<()> {
        self.notices();
        self.link.output.copy_response(b'G', format.binary, format.columns);
        self.read_copy().await.inspect_err(|_| self.session.copy_abort())?;

        let options = options.unwrap_or_else(|| ExecuteOptions {
            row_limit: 0,
            ends_transaction: self.link.input.peek_type() == Some(b'S'),
        });
        let tag = self.link.drive(pin!(self.session.copy_done(options))).await?;
        self.metrics.copy_rows_received.add(tagged_rows(&tag));
        self.complete(&tag);
        Ok(())
    }

    /// Passes COPY data to the session until the client sends CopyDone or CopyFail.
    async fn read_copy(&mut self) -> Outcome<()> {
        loop {
            let Some(next) = self.link.input.next_copy().map_err(Failure::fatal)? else {
                self.link.flush().await?;
                self.link.read().await?;
                continue;
            };
            let frame = match next {
                CopyInput::Data(range) => {
                    self.metrics.copy_bytes_received.add(range.len());
                    self.session.copy_data(self.link.input.slice(&range))?;
                    continue;
                }
                CopyInput::Frame(frame) => frame,
            };
            match frame.letter {
                b'c' => return Ok(()),
                b'f' => {
                    let reason = Body::new(self.link.input.slice(&frame.body)).text()?;
                    return Err(error!(QUERY_CANCELED, "COPY from stdin failed: {reason}").into());
                }
                // A client may send Flush or Sync after Execute before it learns that the statement is a COPY.
                b'H' | b'S' => {}
                b'X' => return Err(Failure::Gone),
                letter => {
                    let message =
                        format!("unexpected message type 0x{letter:02X} during COPY from stdin");
                    return Err(Failure::protocol_violation(message));
                }
            }
        }
    }

    /// Sends the rows of a COPY TO STDOUT. Flushes the output whenever the source has no rows ready.
    pub(crate) async fn copy_out(&mut self, mut copy: CopyOut) -> Outcome<()> {
        self.notices();
        self.link.output.copy_response(b'H', copy.binary, copy.columns);

        loop {
            let next = {
                let mut next = copy.source.next();
                match futures::poll!(next.as_mut()) {
                    std::task::Poll::Ready(step) => step,
                    std::task::Poll::Pending => {
                        self.link.flush().await?;
                        self.link.drive(pin!(next)).await
                    }
                }
            };

            match next? {
                CopyStep::Rows(rows) => {
                    let mut start = 0;
                    for end in &rows.ends {
                        self.link.output.copy_data(&rows.bytes[start..*end]);
                        start = *end;
                        self.link.flush_if_full().await?;
                    }
                    self.metrics.copy_rows_sent.add(rows.ends.len());
                }
                CopyStep::Done(tag) => {
                    self.link.output.copy_done();
                    for TypedNotice { notice, .. } in &copy.notices {
                        self.link.output.notice(notice.severity, &notice.error);
                    }
                    self.complete(&tag);
                    return Ok(());
                }
            }
        }
    }
}
