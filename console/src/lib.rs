//! The web console: a schedule board for planners, and pages for data, changes and cluster status.
//!
//! An HTTP server serves [`Console::router`]. Pages read and change data with SQL statements in a session of the
//! logged-in role, so the console has the same privileges and validation as psql. The exception is `api::live`, which
//! subscribes to the event log to notify open boards of changes. The crate opens no sockets itself.
//!
//! # Layers
//!
//! Each module imports only the ones below it, and no files import each other in a circle.
//!
//! 1. `guard` rejects unknown host names, unencrypted remote clients and cross-origin writes.
//! 2. `pages` renders HTML, with one file or directory per page.
//! 3. `api` serves the board, a JavaScript application.
//! 4. `exchange` converts between planners' files and COPY statements.
//! 5. `changes` previews, saves and describes changes.
//! 6. `sessions` identifies the login and the scenario of a request, and runs its statements.
//! 7. `files`, `format` and `error` hold the assets, the formatting of values and the error responses.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod api;
mod changes;
mod error;
mod exchange;
mod files;
mod format;
mod guard;
mod pages;
mod sessions;

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use axum::{Extension, Router, middleware};
use parking_lot::RwLock;
use rotabase_database::Database;
use rotabase_database::internal::env::SystemRandom;
use rotabase_database::internal::session::offload;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{NotForContentType, Predicate as _, SizeAbove};

pub use sessions::{ConsoleOptions, Network, NetworkError, PasswordPolicy, Peer};

use api::live::Live;
use files::Files;
use pages::Samples;
use sessions::{ConsoleState, Logins, Steps, Submissions, Throttle, scope, token};

/// Responses smaller than this are not compressed.
const COMPRESSED_BYTES_MIN: u64 = 1024;

/// The interval between checks for expired logins and idle sessions.
const TIDY_EVERY: Duration = Duration::from_secs(20);

/// The web console of a database. Clones are cheap and share their state.
#[derive(Clone)]
pub struct Console {
    shared: Arc<ConsoleState>,
    live: Arc<Live>,
    samples: Arc<Samples>,
}

impl Console {
    /// Creates the console that is served on `port`. Must be called within a Tokio runtime.
    pub fn new(database: Database, options: ConsoleOptions, port: u16) -> Self {
        let random = Arc::new(SystemRandom::default());
        let files = Files::new(options.directory.clone());
        let live = Arc::new(Live::new(database.clone()));
        let shared = Arc::new(ConsoleState {
            database,
            options: RwLock::new(Arc::new(options)),
            key: token(random.as_ref()),
            random,
            cookie: format!("rotabase_{port}"),
            logins: Logins::default(),
            throttle: Throttle::default(),
            steps: Steps::default(),
            submissions: Submissions::default(),
            files,
        });
        let supervisor = shared.database.supervisor();
        tokio::spawn(supervisor.task(expire_logins(Arc::downgrade(&shared))));
        let samples = Arc::new(Samples::default());
        tokio::spawn(supervisor.task(Arc::clone(&samples).collect(Arc::downgrade(&shared))));
        Self { shared, live, samples }
    }

    /// Replaces the options for subsequent requests. A change of `directory` has no effect.
    pub fn configure(&self, options: ConsoleOptions) {
        *self.shared.options.write() = Arc::new(options);
    }

    /// Returns the startup key. A client that passes it in the URL may log in without a password where
    /// [`ConsoleOptions::proofs`] allows that.
    pub fn key(&self) -> &str {
        &self.shared.key
    }

    /// Returns the console's routes. Each request must have a [`Peer`] in its extensions.
    pub fn router(&self) -> Router {
        let predicate = SizeAbove::new(COMPRESSED_BYTES_MIN)
            .and(NotForContentType::new("application/octet-stream"));
        let routes = pages::router()
            .merge(api::router(pages::log_in()))
            .layer(Extension(Arc::clone(&self.live)))
            .layer(Extension(Arc::clone(&self.samples)))
            .with_state(Arc::clone(&self.shared));
        // The routes are nested, because a router's own middleware runs after routing.
        Router::new()
            .fallback_service(routes)
            .layer(middleware::from_fn_with_state(Arc::clone(&self.shared), pages::submit_once))
            .layer(middleware::from_fn(allow_offloading))
            .layer(middleware::from_fn(changes::finish_saves))
            .layer(middleware::from_fn(scope::enter))
            .layer(CompressionLayer::new().compress_when(predicate))
            .layer(middleware::from_fn_with_state(Arc::clone(&self.shared), guard::guard))
    }
}

/// Lets a handler that has read many rows render them off the runtime's workers.
async fn allow_offloading(request: Request, next: middleware::Next) -> Response {
    offload::scope(pin!(next.run(request))).await
}

/// Periodically ends expired logins and idle sessions, until the console is dropped.
async fn expire_logins(shared: Weak<ConsoleState>) {
    loop {
        tokio::time::sleep(TIDY_EVERY).await;
        let Some(shared) = shared.upgrade() else { return };
        shared.logins.expire_logins(&shared.database).await;
    }
}
