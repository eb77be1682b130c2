//! Statements of a request, in a session of its login.
//!
//! A session must not be left in the middle of a statement, while a browser may give a request up at any time: so
//! statements run in a task of their own, and are cancelled when nobody waits for them any more.

use std::collections::BTreeMap;

use axum::Json;
use axum::body::{Body, Bytes};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use rotabase_database::session::{CancelHandle, CopyStep, Notice, Reply, Session, SessionApi as _};
use rotabase_queries::error::{SqlError, SqlState};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::error::{Refusal, Result};
use crate::logins::Visit;

/// The pieces of a copy that wait for the browser.
const PIECES_MAX: usize = 4;

/// The header that says how much an answer covers, and of a request how much its answer has to.
pub(crate) const POSITION: HeaderName = HeaderName::from_static("rotabase-position");

/// Which plan a request is about.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Plan {
    /// An instant of the past.
    as_of: Option<String>,
    /// A scenario by its name.
    scenario: Option<String>,
}

impl Plan {
    /// The settings that have a session look at it.
    pub(crate) fn settings(self) -> Result<BTreeMap<String, String>> {
        if self.scenario.is_some() {
            return Err(SqlError::unsupported("there are no scenarios yet").into());
        }
        let mut settings = settings();
        settings.extend(self.as_of.map(|at| ("rotabase.as_of".to_owned(), at)));
        Ok(settings)
    }
}

/// Times as pages and the board read them, whatever a role is used to.
pub(crate) fn settings() -> BTreeMap<String, String> {
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    [("timezone", "UTC"), ("datestyle", "ISO"), ("intervalstyle", "postgres")].map(owned).into()
}

/// What statements gave, and what the browser is told beside it.
pub(crate) struct Told<T> {
    pub(crate) value: T,
    pub(crate) position: String,
    pub(crate) notices: Vec<Notice>,
}

impl<T> Told<T> {
    pub(crate) fn map<U>(self, make: impl FnOnce(T) -> U) -> Told<U> {
        Told { value: make(self.value), position: self.position, notices: self.notices }
    }
}

impl Told<Vec<u8>> {
    /// Bytes that the browser reads in place.
    pub(crate) fn into_bytes(self) -> Response {
        let kind = (axum::http::header::CONTENT_TYPE, "application/octet-stream");
        with_position(&self.position, ([kind], self.value).into_response())
    }
}

impl<T: Serialize> IntoResponse for Told<T> {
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

/// Cancels what a session does, unless it is done.
struct CancelOnDrop(Option<CancelHandle>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        if let Some(cancel) = self.0.take() {
            cancel();
        }
    }
}

impl Visit {
    /// Runs statements in a session of the login, which has these settings meanwhile.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        settings: BTreeMap<String, String>,
        work: impl for<'s> FnOnce(&'s mut Session) -> BoxFuture<'s, std::result::Result<T, SqlError>>
        + Send
        + 'static,
    ) -> Result<Told<T>> {
        let place = self.login.places.clone().acquire_owned().await;
        let place = place.map_err(|_| Refusal::logged_out())?;
        let mut session = self.login.take(&self.console, self.peer.address)?;
        let mut settings: Vec<(String, String)> = settings.into_iter().collect();
        settings.extend(self.position.clone().map(|at| ("rotabase.read_after".to_owned(), at)));
        let mut cancel = CancelOnDrop(Some(session.cancel_handle()));
        let login = std::sync::Arc::clone(&self.login);
        let task = tokio::spawn(async move {
            session.client_waits(true);
            let result = match set(&mut session, &settings).await {
                Ok(()) => work(&mut session).await,
                Err(error) => Err(error),
            };
            let notices = session.take_notices();
            session.client_waits(false);
            let position = position(&mut session).await;
            // What a text has left behind is not for the next one: a block, a role, a setting.
            if leave(&mut session).await {
                login.keep(session);
            } else {
                session.end().await;
            }
            drop(place);
            result.map(|value| Told { value, position, notices })
        });
        let told = task.await.map_err(|error| {
            let message = format!("the request could not be carried out: {error}");
            Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, SqlState::INTERNAL_ERROR, message)
        })?;
        cancel.0 = None;
        Ok(told?)
    }

    /// Runs one statement with parameters, and gives its rows.
    pub(crate) async fn rows(
        &self,
        sql: &'static str,
        parameters: Vec<Option<String>>,
    ) -> Result<Vec<Texts>> {
        let told = self
            .work(BTreeMap::new(), move |session| {
                Box::pin(async move { texts(session, sql, &parameters).await })
            })
            .await?;
        Ok(told.value)
    }

    /// What a `COPY … TO STDOUT` gives, as it comes. What fails before the first rows is an error; what fails later ends
    /// the body before its end, which a browser tells.
    pub(crate) async fn copy_out(
        &self,
        settings: BTreeMap<String, String>,
        sql: String,
    ) -> Result<Body> {
        let (sender, mut pieces) =
            mpsc::channel::<std::result::Result<Bytes, SqlError>>(PIECES_MAX);
        let visit = self.clone();
        tokio::spawn(async move {
            let out = sender.clone();
            let work = visit.work(settings, move |session| {
                Box::pin(async move { give(session, &sql, &out).await })
            });
            if let Err(refusal) = work.await {
                let _ = sender.send(Err(refusal.error)).await;
            }
        });
        let first = match pieces.recv().await {
            Some(Err(error)) => return Err(error.into()),
            first => first,
        };
        let rest = futures::stream::poll_fn(move |context| pieces.poll_recv(context));
        Ok(Body::from_stream(futures::stream::iter(first).chain(rest)))
    }
}

async fn give(
    session: &mut Session,
    sql: &str,
    out: &mpsc::Sender<std::result::Result<Bytes, SqlError>>,
) -> std::result::Result<(), SqlError> {
    let mut copy = session.copy_out(sql).await?;
    while let CopyStep::Rows(rows) = copy.source.next().await? {
        if out.send(Ok(rows.bytes.into())).await.is_err() {
            // The browser has gone.
            break;
        }
    }
    Ok(())
}

/// A row as text, null as none.
pub(crate) type Texts = Vec<Option<String>>;

/// The rows of a statement as text.
pub(crate) async fn texts(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> std::result::Result<Vec<Texts>, SqlError> {
    let reply = ask(session, sql, parameters).await?;
    Ok(reply.text_rows(session))
}

/// What one statement gives.
pub(crate) async fn ask(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> std::result::Result<Reply, SqlError> {
    let mut replies = session.run_text(sql, parameters, usize::MAX).await?;
    replies.pop().ok_or_else(|| SqlError::internal("a statement gave nothing"))
}

async fn set(
    session: &mut Session,
    settings: &[(String, String)],
) -> std::result::Result<(), SqlError> {
    for (name, value) in settings {
        let values = [Some(name.clone()), Some(value.clone())];
        session.run_text("SELECT set_config($1, $2, false)", &values, 1).await?;
    }
    Ok(())
}

async fn position(session: &mut Session) -> String {
    let rows = match ask(session, "SHOW rotabase.position", &[]).await {
        Ok(reply) => reply.text_rows(session),
        // A block has failed: what it has seen covers nothing.
        Err(_) => Vec::new(),
    };
    rows.into_iter().flatten().flatten().next().unwrap_or_default()
}

/// Whether a session is as it was at its beginning.
async fn leave(session: &mut Session) -> bool {
    if session.transaction_status() != b'I' && session.run_text("ROLLBACK", &[], 0).await.is_err() {
        return false;
    }
    session.run_text("DISCARD ALL", &[], 0).await.is_ok()
}
