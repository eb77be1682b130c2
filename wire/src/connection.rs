//! The message loop of an authenticated connection: reads messages in order, passes them to the session and writes the
//! responses.
//!
//! All buffered input is processed before output is flushed, up to a size limit, so pipelined statements need only one
//! write. After an error in the extended protocol, messages are discarded until the next Sync. [`crate::simple`] and
//! [`crate::extended`] implement the two query protocols.

use std::pin::pin;
use std::sync::Arc;

use rotabase_database::internal::logged_reason;
use rotabase_database::internal::session::{
    Formats, Portal, Prepared, RowCursor, RowsTag, SessionApi, Wakeup, catch_async_panic,
};
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::types::context::Meter;
use rotabase_raft::offload;

use crate::failure::{Failure, Outcome};
use crate::input::{Body, Discarded, Frame};
use crate::large_rows::{after_write, is_large, reserve};
use crate::limits::INLINE_MESSAGE_BYTES_MAX;
use crate::link::{Link, Wake};
use crate::metrics::ProtocolMetrics;
use crate::timeouts::Timeouts;
use crate::values::put_row;

/// Whether the message loop continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flow {
    Continue,
    Stop,
}

/// An authenticated client connection and its session.
pub(crate) struct Connection<S: SessionApi> {
    pub(crate) link: Link,
    pub(crate) session: S,
    pub(crate) unnamed: Option<Arc<Prepared<S::Statement>>>,
    /// The unnamed portal. The session stores the named ones.
    pub(crate) portal: Option<Portal<S::Statement>>,
    pub(crate) metrics: Arc<ProtocolMetrics>,
    /// Set after an error in the extended protocol, to discard messages until the next Sync.
    skipping: bool,
    wakeup: Arc<Wakeup>,
    timeouts: Timeouts,
}

impl<S: SessionApi> Connection<S> {
    /// Creates the connection for a newly opened session. Sends nothing.
    pub(crate) fn new(mut link: Link, session: S, metrics: Arc<ProtocolMetrics>) -> Self {
        let wakeup = session.wakeup();
        link.set_encoding(session.settings().encoding);
        link.slot().set_cancel(session.cancel_handle(), Arc::clone(&wakeup));
        Self {
            link,
            session,
            unnamed: None,
            portal: None,
            metrics,
            skipping: false,
            wakeup,
            timeouts: Timeouts::default(),
        }
    }

    /// Serves the client until it disconnects, violates the protocol or is terminated.
    pub(crate) async fn run(mut self) {
        if let Err(Failure::Fatal(error)) = self.serve().await {
            self.metrics.error(error.state);
            self.link.output.fatal(&error);
        }
        self.portal = None;
        self.session.close().await;
        self.link.close().await;
    }

    async fn serve(&mut self) -> Outcome<()> {
        self.ready();
        loop {
            if self.link.is_terminated() {
                return Err(Failure::terminated());
            }
            match self.link.input.next_frame().map_err(Failure::fatal)? {
                Some(frame) => {
                    if self.handle(frame).await? == Flow::Stop {
                        return Ok(());
                    }
                    if self.link.is_full() {
                        self.link.flush().await?;
                    }
                }
                None => match self.link.input.cover_incomplete(|| self.session.memory_share()) {
                    Ok(()) => self.wait().await?,
                    Err(discarded) => self.refuse(discarded).await?,
                },
            }
        }
    }

    /// Reports a discarded message once the client has sent all of it. libpq can overlook an earlier response, and hang.
    async fn refuse(&mut self, Discarded { letter, error }: Discarded) -> Outcome<()> {
        while self.link.input.skip_discarded() {
            self.wait().await?;
        }

        // Stray COPY data is ignored in any case.
        if !self.skipping && letter != b'd' {
            self.fail_message(letter, &error).await;
        }
        Ok(())
    }

    /// Flushes the output and waits for more input.
    async fn wait(&mut self) -> Outcome<()> {
        let status = self.session.transaction_status();

        // Mark the connection idle before the client sees the response. From then on, a cancel request applies to its
        // next statement.
        self.session.client_waits(false);
        self.link.slot().set_idle(true);
        self.link.flush().await?;

        let limit = self.timeouts.limit(status, &self.session);
        let wake = self.link.read_idle(&self.wakeup, limit).await;
        self.session.client_waits(true);
        self.link.slot().set_idle(false);

        // Cancel requests received while idle apply to pending input. Without any, they targeted a finished statement
        // and are dropped.
        let was_cancelled = self.link.slot().take_cancels();
        match wake? {
            Wake::Input => {}
            Wake::Session if was_cancelled && self.link.has_arrived() => self.link.read().await?,
            Wake::Session => {
                // Outside a transaction, the protocol allows asynchronous messages at any time.
                if status == b'I' {
                    self.announce();
                }
                return Ok(());
            }
        }

        self.timeouts.note_input();
        if was_cancelled {
            self.link.slot().cancel_statement();
        }
        Ok(())
    }

    /// Handles one message and reports a statement error to the client.
    async fn handle(&mut self, frame: Frame) -> Outcome<Flow> {
        if self.skipping && !matches!(frame.letter, b'S' | b'X') {
            return Ok(Flow::Continue);
        }
        let letter = frame.letter;
        // The session catches its own panics. This covers decoding parameters and encoding rows.
        let dispatched = catch_async_panic(offload::scope(pin!(self.dispatch(frame)))).await;
        let dispatched = dispatched.unwrap_or_else(|error| {
            self.link.output.discard_incomplete_message();
            Err(error.into())
        });
        match dispatched {
            Ok(flow) => Ok(flow),
            Err(Failure::Statement(error)) => {
                if self.link.is_terminated() && error.state == SqlState::QUERY_CANCELED {
                    return Err(Failure::terminated());
                }
                self.fail_message(letter, &error).await;
                Ok(Flow::Continue)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Reports the error of a message of type `letter`. In the extended protocol, the messages until Sync are then skipped.
    async fn fail_message(&mut self, letter: u8, error: &SqlError) {
        self.report(error);
        if matches!(letter, b'Q' | b'F' | b'S') {
            self.sync().await;
        } else {
            self.skipping = true;
        }
    }

    async fn dispatch(&mut self, frame: Frame) -> Outcome<Flow> {
        if frame.body.len() > INLINE_MESSAGE_BYTES_MAX {
            offload::rest().await;
        }
        let frame = self.link.convert_input(frame)?;

        match frame.letter {
            b'B' => self.bind(&frame)?,
            b'E' => self.execute(&frame).await?,
            b'S' => {
                self.skipping = false;
                self.check_empty(&frame)?;
                self.sync().await;
            }
            b'P' => self.parse(&frame).await?,
            b'D' => self.describe(&frame)?,
            b'C' => self.close(&frame)?,
            b'H' => {
                self.check_empty(&frame)?;
                self.link.flush().await?;
            }
            b'Q' => self.query(&frame).await?,
            b'F' => {
                return Err(
                    SqlError::unsupported("fast-path function calls are not supported").into()
                );
            }
            b'X' => return Ok(Flow::Stop),
            // The client has not yet seen that its COPY failed. The protocol requires ignoring these messages.
            b'd' | b'c' | b'f' => {}
            letter => {
                return Err(Failure::protocol_violation(format!(
                    "invalid frontend message type {letter}"
                )));
            }
        }
        Ok(Flow::Continue)
    }

    fn check_empty(&self, frame: &Frame) -> Result<(), SqlError> {
        Body::new(self.link.input.slice(&frame.body)).end()
    }

    /// Commits or rolls back the implicit transaction, reports any error to the client, and sends ReadyForQuery.
    pub(crate) async fn sync(&mut self) {
        let ended = self.link.drive(pin!(self.session.sync())).await;
        if let Err(error) = ended {
            self.report(&error);
        }
        self.notices();
        if self.session.transaction_status() == b'I' {
            self.portal = None;
        }
        self.ready();
    }

    /// Sends a statement's error and marks the transaction as failed.
    pub(crate) fn report(&mut self, error: &SqlError) {
        self.notices();
        tracing::debug!(sqlstate = error.state.0, reason = %logged_reason(error), "sending an error");
        self.metrics.error(error.state);
        self.link.output.error(error);
        self.session.fail();
    }

    /// Sends the session's pending notices.
    pub(crate) fn notices(&mut self) {
        for notice in self.session.take_notices() {
            self.link.output.notice(notice.severity, &notice.error);
        }
    }

    /// Sends pending notices, parameter changes and, outside a transaction, notifications.
    fn announce(&mut self) {
        self.notices();
        for (name, value) in self.session.take_parameter_changes() {
            if name == "client_encoding" {
                self.link.set_encoding(self.session.settings().encoding);
            }
            self.link.output.parameter_status(&name, &value);
        }
        if self.session.transaction_status() == b'I' {
            for notification in self.session.take_notifications() {
                self.link.output.notification(&notification);
            }
            // Taking the notifications can add a notice that some were lost.
            self.notices();
        }
    }

    /// Sends pending asynchronous messages, followed by ReadyForQuery.
    pub(crate) fn ready(&mut self) {
        self.announce();
        self.link.output.ready(self.session.transaction_status());
        // Clear any pending cancellation, because the statement that it targeted has finished.
        self.session.client_waits(true);
    }

    /// Sends pending notices, followed by CommandComplete.
    pub(crate) fn complete(&mut self, tag: &str) {
        self.notices();
        self.link.output.command_complete(tag);
        if tag == "SET" {
            // A new `client_encoding` already applies to the remaining statements of the same query string.
            self.link.set_encoding(self.session.settings().encoding);
        }
    }

    /// Sends CommandComplete for a statement that returned rows.
    pub(crate) fn complete_rows(&mut self, tag: &RowsTag, rows: u64) {
        match tag {
            RowsTag::Counted(word) => {
                self.notices();
                self.link.output.command_complete_counted(word, rows);
            }
            RowsTag::Fixed(tag) => self.complete(tag),
        }
    }

    /// Sends up to `limit` rows, or all rows if it is 0. Returns the number sent and whether the result is exhausted. As
    /// in PostgreSQL, reaching the limit does not check whether more rows exist.
    pub(crate) async fn send_rows(
        &mut self,
        cursor: &mut RowCursor,
        formats: &Formats,
        limit: u64,
    ) -> Outcome<(u64, bool)> {
        let Self { link, session, .. } = self;
        let settings = session.settings();
        let may_have_committed = cursor.rows.may_have_committed();
        let mut sent = 0;
        let ended = 'rows: loop {
            // A query streams small batches, but RETURNING and FETCH return all their rows in one.
            offload::rest_if_large(cursor.batch.rows).await;
            let width = cursor.batch.width;
            let mut conversion = None;
            while cursor.next < cursor.batch.rows {
                if limit != 0 && sent == limit {
                    break 'rows false;
                }

                let row = &cursor.batch.values[cursor.next * width..(cursor.next + 1) * width];
                let (mut slot, mut memory) = (None, None);
                if is_large(row, formats) {
                    offload::rest().await;
                    memory = reserve(row, formats, session).map_err(|error| {
                        if may_have_committed { after_write(error, session) } else { error }
                    })?;
                    if may_have_committed {
                        slot = Some(Arc::clone(link.slot()));
                    } else if conversion.is_none() {
                        conversion = session.begin_conversion();
                    }
                }
                {
                    let mut meter = match (&slot, &conversion) {
                        (Some(slot), _) => Meter::new(&**slot),
                        (_, Some(conversion)) => Meter::new(&**conversion),
                        _ => Meter::unlimited(),
                    };
                    put_row(
                        &mut link.output,
                        row,
                        &cursor.rows.columns,
                        formats,
                        &settings,
                        &mut meter,
                    )?;
                }
                cursor.next += 1;
                sent += 1;
                if link.is_full() {
                    link.flush().await?;
                }
                drop(memory);
            }
            drop(conversion);

            if limit != 0 && sent == limit {
                break false;
            }
            if cursor.ended {
                break true;
            }

            let batch = match cursor.rows.take_ready() {
                Some(batch) => Some(batch),
                None => link.drive(pin!(cursor.rows.next_batch())).await?,
            };
            cursor.next = 0;
            cursor.ended = batch.is_none();
            cursor.batch = batch.unwrap_or_default();
        };
        self.metrics.rows_sent.add(sent);
        Ok((sent, ended))
    }
}
