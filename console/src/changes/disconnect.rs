//! Finishes a save after its browser has disconnected, and keeps a failure for the next page.
//!
//! The HTTP server drops the handler of such a request, which cancels its statements. That suits queries and previews.
//! The handler of a save continues as a whole, because it also reads, retries and cleans up around its transaction.

use std::pin::pin;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use futures::future::{BoxFuture, Either, select};
use parking_lot::Mutex;
use rotabase_queries::error::error;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};

use crate::error::{HttpError, Result};
use crate::sessions::{AuthenticatedRequest, FailedSave, token};

/// The maximum number of failed saves that a login keeps. Another one evicts the oldest.
const FAILED_SAVES_MAX: usize = 8;

/// The maximum number of characters kept of a save's title.
const TITLE_MAX: usize = 200;

/// The maximum number of requests that continue without a browser. The limit on connections no longer covers them.
const DETACHED_MAX: usize = 256;

static DETACHED: Semaphore = Semaphore::const_new(DETACHED_MAX);

tokio::task_local! {
    /// Closes when the browser of the current request disconnects.
    static CONNECTION: watch::Receiver<()>;
    static SAVE: Arc<Mutex<SaveState>>;
}

/// The state of the current request's save.
#[derive(Default)]
struct SaveState {
    title: Option<String>,
    /// Whether the request has committed or only previews, so that a later error loses no work.
    is_settled: bool,
    failure: Option<(AuthenticatedRequest, HttpError)>,
}

impl SaveState {
    /// Stores the failure, if any, with the login.
    fn report(self) {
        let Some((request, error)) = self.failure.filter(|_| !self.is_settled) else { return };
        let title = self.title.unwrap_or_else(|| "Your change".to_owned());
        let id = token(request.console.random.as_ref());
        let mut saves = request.login.failed_saves.lock();
        if saves.len() >= FAILED_SAVES_MAX {
            saves.remove(0);
        }
        saves.push(FailedSave { id, key: request.key().map(str::to_owned), title, error });
    }
}

/// Sets the title of the current request's save.
pub(crate) fn describe_save(title: &str) {
    let _ = SAVE.try_with(|save| {
        let mut save = save.lock();
        save.title = Some(title.chars().take(TITLE_MAX).collect());
    });
}

/// Records why the current request's save has failed, or with `None` that the request can no longer lose work.
pub(crate) fn record_failure(request: &AuthenticatedRequest, error: Option<&HttpError>) {
    let _ = SAVE.try_with(|save| {
        let mut save = save.lock();
        save.is_settled |= error.is_none();
        save.failure = error.map(|it| (request.clone(), it.clone()));
        if save.is_settled && request.key().is_some() {
            request.login.failed_saves.lock().retain(|it| it.key.as_deref() != request.key());
        }
    });
}

/// An unfinished handler, which continues in its own task if it is dropped.
struct DetachOnDrop(Option<BoxFuture<'static, Response>>, Arc<Mutex<SaveState>>);

impl Drop for DetachOnDrop {
    fn drop(&mut self) {
        let handler = self.0.take().filter(|_| !std::thread::panicking());
        let (Some(handler), Ok(runtime)) = (handler, Handle::try_current()) else { return };
        let Ok(permit) = DETACHED.try_acquire() else {
            tracing::warn!("console request cancelled: too many are running without a browser");
            return;
        };
        let save = Arc::clone(&self.1);
        runtime.spawn(async move {
            handler.await;
            std::mem::take(&mut *save.lock()).report();
            drop(permit);
        });
    }
}

/// Returns whether a request can be a confirmed save. Closing the connection stops typed SQL and the board's queries.
fn may_save(request: &Request) -> bool {
    let path = request.uri().path();
    let is_form = !path.starts_with("/api/") && path != "/sql";
    request.method() == Method::POST && (is_form || matches!(path, "/api/change" | "/api/load"))
}

/// The middleware that runs the handler of a save to its end.
pub(crate) async fn finish_saves(request: Request, next: Next) -> Response {
    if !may_save(&request) {
        return next.run(request).await;
    }
    let (_connected, connection) = watch::channel(());
    let mut unfinished = DetachOnDrop(None, Arc::default());
    let handler = SAVE.scope(Arc::clone(&unfinished.1), next.run(request));
    let handler = Box::pin(CONNECTION.scope(connection, handler));
    let response = unfinished.0.insert(handler).await;
    unfinished.0 = None;
    response
}

/// Runs `work`, and drops it if the browser disconnects.
pub(super) async fn while_connected<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let Ok(mut connection) = CONNECTION.try_with(Clone::clone) else { return work.await };
    match select(pin!(connection.changed()), pin!(work)).await {
        Either::Left(_) => Err(error!(QUERY_CANCELED, "the browser disconnected").into()),
        Either::Right((result, _)) => result,
    }
}
