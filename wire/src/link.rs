//! A connection's socket with its input and output buffers. It waits for input, flushes output, and detects a
//! disconnect while a statement runs.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::poll;
use rotabase_database::internal::session::Wakeup;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::types::Encoding;
use tokio::time::Instant;

use crate::encoding::incoming;
use crate::failure::{Failure, Outcome};
use crate::input::{Frame, Input};
use crate::limits::{BUFFER_BYTES_KEPT, OUTPUT_BYTES, READ_AHEAD_BYTES};
use crate::metrics::ProtocolMetrics;
use crate::output::Output;
use crate::registry::{Registration, Slot};
use crate::stream::Stream;

/// The timeout for the final write to a client whose session is ending.
const LAST_WRITE: Duration = Duration::from_secs(2);

/// Why an idle connection woke up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wake {
    /// Input has arrived.
    Input,
    /// The session has asynchronous messages for the client, or a cancel request has arrived.
    Session,
}

/// An idle timeout and the error to send when it expires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IdleLimit {
    /// The time at which the timeout expires.
    pub(crate) deadline: Instant,
    /// The error's SQLSTATE.
    pub(crate) state: SqlState,
    /// The error's message.
    pub(crate) message: &'static str,
}

/// The socket and buffers of one connection.
#[derive(Debug)]
pub(crate) struct Link {
    stream: Stream,
    pub(crate) input: Input,
    pub(crate) output: Output,
    pub(crate) registration: Registration,
    slot: Arc<Slot>,
    metrics: Arc<ProtocolMetrics>,
    /// The client's encoding.
    encoding: Encoding,
    /// Whether the client has disconnected. The running statement still runs to its end, but nothing more is sent.
    gone: bool,
}

impl Link {
    /// Creates the link for an accepted socket.
    pub(crate) fn new(
        stream: Stream,
        input: Input,
        registration: Registration,
        metrics: Arc<ProtocolMetrics>,
    ) -> Self {
        let slot = Arc::clone(registration.slot());
        Self {
            stream,
            input,
            output: Output::default(),
            registration,
            slot,
            metrics,
            encoding: Encoding::UTF8,
            gone: false,
        }
    }

    /// Returns the connection's entry in the registry.
    pub(crate) fn slot(&self) -> &Arc<Slot> {
        &self.slot
    }

    /// Switches the client's encoding. Output that is already buffered keeps the previous encoding.
    pub(crate) fn set_encoding(&mut self, encoding: Encoding) {
        if encoding != self.encoding {
            self.convert_output();
            self.encoding = encoding;
        }
    }

    fn convert_output(&mut self) {
        if !self.encoding.is_utf8() {
            self.output.convert(self.encoding);
        }
    }

    /// Converts the strings of a message to UTF-8.
    pub(crate) fn convert_input(&mut self, frame: Frame) -> Result<Frame, SqlError> {
        if self.encoding.is_utf8() {
            return Ok(frame);
        }
        let body = incoming(frame.letter, self.input.slice(&frame.body), self.encoding)?;
        Ok(self.input.replace(frame, body))
    }

    /// Returns whether the server has asked the session to terminate.
    pub(crate) fn is_terminated(&self) -> bool {
        self.slot.is_terminated()
    }

    /// Returns the next message. Flushes the output before it waits for more input.
    pub(crate) async fn frame(&mut self) -> Outcome<Frame> {
        loop {
            if let Some(frame) = self.input.next_frame().map_err(Failure::fatal)? {
                return Ok(frame);
            }
            self.flush().await?;
            self.read().await?;
        }
    }

    /// Returns whether the socket has unread input.
    pub(crate) fn has_arrived(&self) -> bool {
        self.stream.has_input()
    }

    /// Waits for more input.
    pub(crate) async fn read(&mut self) -> Outcome<()> {
        if self.gone {
            return Err(Failure::Gone);
        }
        if self.is_terminated() {
            return Err(Failure::terminated());
        }
        tokio::select! {
            biased;
            read = self.stream.read(self.input.for_reading()) => match read {
                Ok(count) if count > 0 => {
                    self.metrics.bytes_received.add(count);
                    Ok(())
                }
                _ => self.lose(),
            },
            () = self.slot.wakeup.notified() => Err(Failure::terminated()),
        }
    }

    /// Waits for input, a wakeup from the session or the idle timeout.
    pub(crate) async fn read_idle(
        &mut self,
        session: &Wakeup,
        limit: Option<IdleLimit>,
    ) -> Outcome<Wake> {
        if self.is_terminated() {
            return Err(Failure::terminated());
        }
        tokio::select! {
            biased;
            read = self.stream.read(self.input.for_reading()) => match read {
                Ok(count) if count > 0 => {
                    self.metrics.bytes_received.add(count);
                    Ok(Wake::Input)
                }
                _ => self.lose().map(|()| Wake::Input),
            },
            () = self.slot.wakeup.notified() => Err(Failure::terminated()),
            // The timeout comes first, so that a stream of notifications cannot hide it.
            () = sleep(limit) => {
                let limit = limit.expect("without a timeout, the sleep never ends");
                Err(Failure::fatal(SqlError::new(limit.state, limit.message)))
            }
            () = session.notified() => Ok(Wake::Session),
        }
    }

    /// Runs a session's future to completion. Meanwhile it reads ahead, so that it notices a disconnect and cancels the
    /// statement. The future is pinned by the caller, because it is too large to move cheaply.
    pub(crate) async fn drive<F: Future>(&mut self, mut future: Pin<&mut F>) -> F::Output {
        if let Poll::Ready(output) = poll!(future.as_mut()) {
            return output;
        }
        loop {
            let listening = !self.gone && self.input.len() < READ_AHEAD_BYTES;
            tokio::select! {
                biased;
                output = &mut future => return output,
                read = self.stream.read(self.input.for_reading()), if listening => match read {
                    Ok(count) if count > 0 => self.metrics.bytes_received.add(count),
                    _ => {
                        self.gone = true;
                        self.slot.cancel_statement();
                    }
                },
                // The statement may have started after the termination request, so cancel again.
                () = self.slot.wakeup.notified() => self.slot.cancel_statement(),
            }
        }
    }

    /// Flushes the output if it has reached the threshold.
    pub(crate) async fn flush_if_full(&mut self) -> Outcome<()> {
        if self.is_full() { self.flush().await } else { Ok(()) }
    }

    /// Returns whether the output has reached the flush threshold.
    pub(crate) fn is_full(&self) -> bool {
        self.output.len() >= OUTPUT_BYTES
    }

    /// Sends the output. Waits while the client does not read, which applies backpressure to the statement.
    pub(crate) async fn flush(&mut self) -> Outcome<()> {
        if self.output.is_empty() {
            return Ok(());
        }
        if self.gone {
            self.output.clear(BUFFER_BYTES_KEPT);
            return Err(Failure::Gone);
        }

        self.convert_output();
        let written = {
            let write = self.stream.write(self.output.bytes());
            let last_chance = async {
                if !self.slot.is_terminated() {
                    self.slot.wakeup.notified().await;
                }
                tokio::time::sleep(LAST_WRITE).await;
            };
            tokio::select! {
                biased;
                written = write => written.is_ok(),
                () = last_chance => false,
            }
        };

        self.metrics.bytes_sent.add(self.output.len());
        self.output.clear(BUFFER_BYTES_KEPT);
        if written { Ok(()) } else { self.lose() }
    }

    /// Sends the remaining output and closes the connection, ignoring errors.
    pub(crate) async fn close(mut self) {
        if self.flush().await.is_ok() {
            let _ = tokio::time::timeout(LAST_WRITE, self.stream.shutdown()).await;
        }
    }

    fn lose(&mut self) -> Outcome<()> {
        self.gone = true;
        Err(Failure::Gone)
    }
}

async fn sleep(limit: Option<IdleLimit>) {
    match limit {
        Some(limit) => tokio::time::sleep_until(limit.deadline).await,
        None => std::future::pending().await,
    }
}
