//! Runs a request's statements in a session of its login.
//!
//! A browser can abort a request at any time, but a session must not be dropped in the middle of a statement.
//! Statements therefore run in their own task, and are cancelled when the request is dropped.

use std::any::Any;
use std::sync::Arc;

use axum::Json;
use axum::body::{Body, Bytes};
use axum::http::HeaderValue;
use axum::response::{IntoResponse, Response};
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use rotabase_database::internal::pin_read_only;
use rotabase_database::internal::session::{
    CancelHandle, CopyOut, CopyStep, Reply, Session, SessionApi as _, TypedNotice, offload,
};
use rotabase_queries::error::{SqlError, error};
use serde::Serialize;
use tokio::sync::mpsc;

use super::request::{AuthenticatedRequest, POSITION};
use super::row::{FromRow, decode};
use super::statements::{SCENARIO, Settings, ask, bound, fetch, may_write, settings};
use crate::error::{HttpError, Result, SqlResult};

/// The maximum number of COPY output chunks buffered for the browser.
const PIECES_MAX: usize = 4;

/// [`Session::copy_out`] or [`Session::csv_out`].
type StartCopy = for<'s> fn(&'s mut Session, &'s str) -> BoxFuture<'s, SqlResult<CopyOut>>;

/// A result whose type only the caller knows. With a type parameter instead, the task and all statements around the
/// caller's would be compiled again for each type of row.
type Erased = Box<dyn Any + Send>;

type ErasedWork =
    Box<dyn for<'s> FnOnce(&'s mut Session) -> BoxFuture<'s, SqlResult<Erased>> + Send>;

/// The role's privileges on a table.
#[derive(Clone, Copy)]
pub(crate) struct Rights {
    pub(crate) insert: bool,
    pub(crate) update: bool,
    pub(crate) delete: bool,
}

/// The result of a request's statements, with the session's position token and notices.
pub(crate) struct SessionResult<T> {
    pub(crate) value: T,
    pub(crate) position: String,
    pub(crate) notices: Vec<TypedNotice>,
}

impl<T> SessionResult<T> {
    pub(crate) fn map<U>(self, make: impl FnOnce(T) -> U) -> SessionResult<U> {
        SessionResult { value: make(self.value), position: self.position, notices: self.notices }
    }
}

impl SessionResult<Erased> {
    fn downcast<T: 'static>(self) -> SessionResult<T> {
        self.map(|value| *value.downcast().expect("the caller has erased this type"))
    }
}

fn erase<T: Send + 'static>(result: SqlResult<T>) -> SqlResult<Erased> {
    Ok(Box::new(result?))
}

impl SessionResult<Vec<u8>> {
    /// Converts the result to a binary response.
    pub(crate) fn into_bytes(self) -> Response {
        let kind = (axum::http::header::CONTENT_TYPE, "application/octet-stream");
        with_position(&self.position, ([kind], self.value).into_response())
    }
}

impl<T: Serialize> IntoResponse for SessionResult<T> {
    fn into_response(self) -> Response {
        with_position(&self.position, Json(self.value).into_response())
    }
}

fn with_position(position: &str, mut response: Response) -> Response {
    if let Ok(position) = HeaderValue::from_str(position) {
        response.headers_mut().insert(POSITION, position);
    }
    response
}

/// Cancels the session's running statement on drop, unless the handle was cleared. The statements' task clears it
/// before it releases the session, so that an aborted request cannot cancel a statement of the next one.
struct CancelOnDrop(Arc<Mutex<Option<CancelHandle>>>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        // Hold the lock during the call, so that the task cannot release the session in between.
        let handle = self.0.lock();
        if let Some(cancel) = handle.as_ref() {
            cancel();
        }
    }
}

impl AuthenticatedRequest {
    /// Runs `work` in a session of the login, with `settings` applied for its duration.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        settings: Settings,
        work: impl for<'s> FnOnce(&'s mut Session) -> BoxFuture<'s, SqlResult<T>> + Send + 'static,
    ) -> Result<SessionResult<T>> {
        let work: ErasedWork = Box::new(|session| work(session).map(erase).boxed());
        Ok(self.run_erased(settings, work).await?.downcast())
    }

    /// Boxes the future, which would otherwise become part of every handler's.
    fn run_erased(
        &self,
        settings: Settings,
        work: ErasedWork,
    ) -> BoxFuture<'_, Result<SessionResult<Erased>>> {
        Box::pin(self.run_in_task(settings, work))
    }

    async fn run_in_task(
        &self,
        settings: Settings,
        work: ErasedWork,
    ) -> Result<SessionResult<Erased>> {
        let place = self.login.places.clone().acquire_owned().await;
        let place = place.map_err(|_| HttpError::logged_out())?;
        let mut session = self.login.take(&self.console.database, self.peer.address)?;
        // The address decides, even if the role's default is a scenario.
        let scenario = (SCENARIO.to_owned(), self.scenario.clone().unwrap_or_default());
        let mut settings: Vec<(String, String)> = [scenario].into_iter().chain(settings).collect();
        settings.extend(self.position.clone().map(|at| ("rotabase.read_after".to_owned(), at)));
        let handle = Arc::new(Mutex::new(Some(session.cancel_handle())));
        let _cancel = CancelOnDrop(Arc::clone(&handle));
        let (login, submission) = (Arc::clone(&self.login), self.submission.clone());
        let task = tokio::spawn(async move {
            session.client_waits(true);
            session.omit_conflict_warnings();
            let result = match set(&mut session, &settings).await {
                Ok(()) => offload::scope(work(&mut session).as_mut()).await,
                Err(error) => Err(error),
            };
            *handle.lock() = None;
            if let (Some(submission), Err(error)) = (submission, &result) {
                submission.record_error(error);
            }
            let result = result.map_err(|error| HttpError {
                cause: session.take_cause(&error).map(Box::new),
                ..error.into()
            });
            let notices = session.take_typed_notices();
            session.client_waits(false);
            let position = position(&mut session).await;
            // The next request must not inherit an open transaction, a role or a setting.
            if leave(&mut session).await {
                login.keep(session);
            } else {
                session.end().await;
            }
            drop(place);
            result.map(|value| SessionResult { value, position, notices })
        });
        task.await
            .map_err(|error| error!(INTERNAL_ERROR, "could not execute the request: {error}"))?
    }

    /// Runs one statement with `settings`.
    pub(crate) async fn query_with<T: FromRow>(
        &self,
        settings: Settings,
        sql: String,
        parameters: Vec<Option<String>>,
    ) -> Result<SessionResult<Vec<T>>> {
        let work = query_work(sql, parameters, |reply, session| erase(decode::<T>(reply, session)));
        Ok(self.run_erased(settings, work).await?.downcast())
    }

    /// Runs one statement and returns its rows. Times are in UTC.
    pub(crate) async fn query<T: FromRow>(
        &self,
        sql: String,
        parameters: Vec<Option<String>>,
    ) -> Result<Vec<T>> {
        let rows = self.query_with(settings(), sql, parameters).await?.value;
        offload::rest_if_large(rows.len()).await;
        Ok(rows)
    }

    /// Like [`Self::query`], for parameters that are not NULL.
    pub(crate) async fn rows<T: FromRow>(&self, sql: &str, parameters: &[&str]) -> Result<Vec<T>> {
        self.query(sql.to_owned(), bound(parameters)).await
    }

    /// Like [`Self::rows`], and returns the first row, if there is one.
    pub(crate) async fn first<T: FromRow>(
        &self,
        sql: &str,
        parameters: &[&str],
    ) -> Result<Option<T>> {
        Ok(self.rows(sql, parameters).await?.into_iter().next())
    }

    /// Like [`Self::first`], for a query that always has a row.
    pub(crate) async fn row<T: FromRow>(&self, sql: &str, parameters: &[&str]) -> Result<T> {
        let row = self.first(sql, parameters).await?;
        Ok(row.ok_or_else(|| SqlError::internal("a query returned no row"))?)
    }

    /// Returns whether a query has a row.
    pub(crate) async fn finds(&self, sql: &str, parameters: &[&str]) -> Result<bool> {
        Ok(self.first::<()>(sql, parameters).await?.is_some())
    }

    /// Returns whether the schedule has no legs.
    pub(crate) async fn has_no_legs(&self) -> Result<bool> {
        Ok(!self.finds("SELECT 1 FROM legs LIMIT 1", &[]).await?)
    }

    /// Returns whether this node is a read replica.
    pub(crate) async fn is_replica(&self) -> Result<bool> {
        self.within(None).row("SELECT pg_is_in_recovery()", &[]).await
    }

    /// Returns whether the role may insert, update and delete rows of a table on this node.
    pub(crate) async fn rights(&self, table: &str) -> Result<Rights> {
        let privileges =
            [may_write!("$1", "INSERT"), may_write!("$1", "UPDATE"), may_write!("$1", "DELETE")];
        let sql = format!("SELECT {} WHERE NOT pg_is_in_recovery()", privileges.join(", "));
        let [insert, update, delete] = self.first(&sql, &[table]).await?.unwrap_or([false; 3]);
        Ok(Rights { insert, update, delete })
    }

    /// Streams the output of the COPY that `start` makes of `sql`. A failure before the first rows returns an error. A
    /// later failure aborts the body, which the browser reports as a failed download.
    pub(crate) async fn download(
        &self,
        settings: Settings,
        start: StartCopy,
        sql: String,
    ) -> Result<Body> {
        let (sender, mut pieces) = mpsc::channel::<Result<Bytes>>(PIECES_MAX);
        let request = self.clone();
        tokio::spawn(async move {
            let out = sender.clone();
            let work = request.work(settings, move |session| {
                Box::pin(async move { give(start(session, &sql).await?, &out).await })
            });
            if let Err(refusal) = work.await {
                let _ = sender.send(Err(refusal)).await;
            }
        });
        let first = match pieces.recv().await {
            Some(Err(refusal)) => return Err(refusal),
            first => first,
        };
        let rest = futures::stream::poll_fn(move |context| pieces.poll_recv(context));
        let pieces = futures::stream::iter(first).chain(rest);
        Ok(Body::from_stream(pieces.map(|it| it.map_err(|refusal| refusal.error))))
    }
}

fn query_work(
    sql: String,
    parameters: Vec<Option<String>>,
    decode: fn(&Reply, &Session) -> SqlResult<Erased>,
) -> ErasedWork {
    Box::new(move |session| {
        Box::pin(async move { decode(&ask(session, &sql, &parameters).await?, session) })
    })
}

async fn give(mut copy: CopyOut, out: &mpsc::Sender<Result<Bytes>>) -> SqlResult<()> {
    while let CopyStep::Rows(rows) = copy.source.next().await? {
        if out.send(Ok(rows.bytes.into())).await.is_err() {
            // The browser has disconnected.
            break;
        }
    }
    Ok(())
}

async fn set(session: &mut Session, settings: &[(String, String)]) -> SqlResult<()> {
    for (name, value) in settings {
        let values = [Some(name.clone()), Some(value.clone())];
        session.run_text("SELECT set_config($1, $2, false)", &values, 1).await?;
    }
    Ok(())
}

async fn position(session: &mut Session) -> String {
    // An aborted transaction has no position to report.
    let rows = fetch(session, "SHOW rotabase.position", &[]).await;
    rows.ok().and_then(|mut rows| rows.pop()).unwrap_or_default()
}

/// Rolls back any open transaction and resets the session. Returns whether the session can be reused.
async fn leave(session: &mut Session) -> bool {
    session.pin_scenario(false);
    pin_read_only(session, false);
    if session.transaction_status() != b'I' && session.run_text("ROLLBACK", &[], 0).await.is_err() {
        return false;
    }
    session.run_text("DISCARD ALL", &[], 0).await.is_ok()
}
