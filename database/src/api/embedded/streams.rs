//! Results that the caller reads incrementally.

use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::Stream;
use rotabase_queries::error::Result;

use super::messages::{Response, Responses};
use super::row::{Column, Row};

/// An exclusive borrow of a connection. A worker serves no other request while it streams a result.
#[derive(Debug)]
struct Borrow<'a>(PhantomData<&'a mut ()>);

/// The destructor makes the borrow last until the stream is dropped, and not only until its last use.
impl Drop for Borrow<'_> {
    fn drop(&mut self) {}
}

/// The rows of [`Connection::stream`](crate::Connection::stream). The query advances only as fast as they are read.
///
/// Dropping the stream ends the query and frees the connection. An open transaction stays usable. Without
/// one, the earlier statements of the same text commit, and a failure to commit becomes a warning.
#[derive(Debug)]
#[must_use = "a query stops when its stream is dropped"]
pub struct RowStream<'a> {
    responses: Responses,
    columns: Arc<[Column]>,
    batch: std::vec::IntoIter<Row>,
    _connection: Borrow<'a>,
}

impl RowStream<'_> {
    pub(super) fn new(responses: Responses, columns: Arc<[Column]>) -> Self {
        Self { responses, columns, batch: Vec::new().into_iter(), _connection: Borrow(PhantomData) }
    }

    /// Returns the result columns.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Returns the next row, or `None` after the last row or an error. Dropping the future loses no row.
    ///
    /// [`Connection::stream`](crate::Connection::stream) has an example.
    ///
    /// # Errors
    ///
    /// Returns the [errors of any statement](crate::Connection#errors), such as 22012 for a division by zero in a
    /// later row.
    pub async fn next(&mut self) -> Option<Result<Row>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl Stream for RowStream<'_> {
    type Item = Result<Row>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(row) = self.batch.next() {
                return Poll::Ready(Some(Ok(row)));
            }
            match ready!(self.responses.poll(context)) {
                Some(Ok(Response::Rows(rows))) => self.batch = rows.into_iter(),
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                Some(Ok(_)) | None => return Poll::Ready(None),
            }
        }
    }
}

/// The output of [`Connection::copy_out`](crate::Connection::copy_out), in chunks of whole rows.
///
/// Dropping the stream ends the `COPY` and frees the connection.
#[derive(Debug)]
#[must_use = "a COPY stops when its stream is dropped"]
pub struct CopyOutStream<'a> {
    responses: Responses,
    _connection: Borrow<'a>,
}

impl CopyOutStream<'_> {
    pub(super) fn new(responses: Responses) -> Self {
        Self { responses, _connection: Borrow(PhantomData) }
    }

    /// Returns the next chunk, or `None` after the last chunk or an error. Dropping the future loses no chunk.
    ///
    /// [`Connection::copy_out`](crate::Connection::copy_out) has an example.
    ///
    /// # Errors
    ///
    /// Returns the [errors of any statement](crate::Connection#errors). The earlier chunks are then an incomplete
    /// export.
    pub async fn next(&mut self) -> Option<Result<Vec<u8>>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl Stream for CopyOutStream<'_> {
    type Item = Result<Vec<u8>>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Poll::Ready(match ready!(self.responses.poll(context)) {
            Some(Ok(Response::CopyData(rows))) => Some(Ok(rows.bytes)),
            Some(Err(error)) => Some(Err(error)),
            Some(Ok(_)) | None => None,
        })
    }
}
