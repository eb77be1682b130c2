//! The web console: a schedule board for planners, and pages for data, changes and cluster status.
//!
//! An HTTP server serves [`Console::router`]. Pages read and change data with SQL statements in a session of the
//! logged-in role, so the console has the same privileges and validation as psql. The exception is `live`, which
//! subscribes to the event log to notify open boards of changes. The crate opens no sockets itself.
//!
//! # Stages of a request
//!
//! 1. `guard` rejects unknown host names, unencrypted remote clients and cross-origin writes.
//! 2. `scope` takes the scenario from the address, and `logins` identifies the browser by its cookie.
//! 3. `sessions` runs the statements in a session of that login, and cancels them if the browser disconnects.
//! 4. `pages` renders the rows as HTML. The routes under `/api/` serve the board, a JavaScript application.

mod change;
mod effects;
mod error;
mod exchange;
mod files;
mod filter;
mod guard;
mod legs;
mod lines;
mod live;
mod load;
mod login;
mod logins;
mod network;
mod pages;
mod parameter;
mod preload;
mod proxy;
mod scope;
mod sessions;
mod sql;
mod steps;
mod throttle;

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};
use axum::{Router, middleware};
use parking_lot::RwLock;
use rotabase_database::Database;
use rotabase_engine::env::Random;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{NotForContentType, Predicate as _, SizeAbove};

pub use guard::Peer;
pub use network::{Network, NetworkError};

use files::Files;
use live::Live;
use logins::Logins;
use throttle::Throttle;

/// The maximum size of an API request body, except for file uploads.
const REQUEST_BYTES_MAX: usize = 64 << 20;

/// Responses smaller than this are not compressed.
const COMPRESSED_BYTES_MIN: u16 = 1024;

/// The interval between checks for expired logins and idle sessions.
const TIDY_EVERY: Duration = Duration::from_secs(20);

/// The authentication required of a client that presents the startup key ([`Console::key`]). Without the key, a
/// password is always required.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PasswordPolicy {
    /// No password is required.
    Nothing,
    /// A password is required if the role has one.
    PasswordIfSet,
    /// A password is always required.
    #[default]
    Password,
}

/// The configuration of a console.
#[derive(Clone, Debug, Default)]
pub struct ConsoleOptions {
    /// The host names accepted in the `Host` header, in addition to IP addresses and `localhost`.
    pub hosts: Vec<String>,
    /// The networks that may connect without TLS, in addition to loopback.
    pub plain_networks: Vec<Network>,
    /// The reverse proxies whose `X-Forwarded-For` and `X-Forwarded-Proto` headers identify the client.
    pub trusted_proxies: Vec<Network>,
    /// Whether a client that presents the startup key (see `Console::key`) also needs a password. The first element
    /// applies to local clients, and the second to remote clients.
    pub proofs: [PasswordPolicy; 2],
    /// For development: a directory from which to serve the assets instead of the embedded ones.
    pub directory: Option<PathBuf>,
}

/// The web console of a database. Clones are cheap and share their state.
#[derive(Clone)]
pub struct Console {
    shared: Arc<ConsoleState>,
}

struct ConsoleState {
    database: Database,
    options: RwLock<Arc<ConsoleOptions>>,
    random: Arc<dyn Random>,
    /// The startup key: a random token in the URL that the server prints when it starts.
    key: String,
    /// The name of the login cookie. It includes the port, because browsers share cookies between ports.
    cookie: String,
    logins: Logins,
    throttle: Throttle,
    live: Live,
    steps: steps::Steps,
    files: Files,
    samples: pages::Samples,
}

impl Console {
    /// Creates the console that is served on `port`. Must be called within a Tokio runtime.
    pub fn new(
        database: Database,
        options: ConsoleOptions,
        random: Arc<dyn Random>,
        port: u16,
    ) -> Self {
        let files = Files::new(options.directory.clone());
        let shared = Arc::new(ConsoleState {
            live: Live::new(database.clone()),
            database,
            options: RwLock::new(Arc::new(options)),
            key: token(random.as_ref()),
            random,
            cookie: format!("rotabase_{port}"),
            logins: Logins::default(),
            throttle: Throttle::default(),
            steps: steps::Steps::default(),
            files,
            samples: pages::Samples::default(),
        });
        tokio::spawn(expire_logins(Arc::downgrade(&shared)));
        tokio::spawn(pages::sample(Arc::downgrade(&shared)));
        Self { shared }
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
        let api = Router::new()
            .route("/login", post(login::log_in).delete(login::log_out))
            .route("/me", get(login::me))
            .route("/sql", post(sql::answer))
            .route("/change", post(change::answer))
            .route("/lines", post(lines::answer))
            .route("/legs", post(legs::answer))
            .route("/days", post(legs::handle_days))
            .route("/live", get(live::answer))
            .route("/unload", get(load::unload))
            .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
            .route("/load", post(load::load).layer(DefaultBodyLimit::disable()));
        let routes = Router::new()
            .merge(pages::router())
            .route("/assets/{version}/{*path}", get(files::answer))
            .nest("/api", api)
            .with_state(self.clone());
        // The routes are nested, because a router's own middleware runs after routing.
        Router::new()
            .fallback_service(routes)
            .layer(middleware::from_fn(scope::enter))
            .layer(CompressionLayer::new().compress_when(predicate))
            .layer(middleware::from_fn_with_state(self.clone(), guard::guard))
    }

    pub(crate) fn database(&self) -> &Database {
        &self.shared.database
    }

    pub(crate) fn options(&self) -> Arc<ConsoleOptions> {
        Arc::clone(&self.shared.options.read())
    }
}

/// Returns 128 random bits in hexadecimal.
fn token(random: &dyn Random) -> String {
    format!("{:016x}{:016x}", random.next_u64(), random.next_u64())
}

/// Periodically ends expired logins and idle sessions, until the console is dropped.
async fn expire_logins(shared: Weak<ConsoleState>) {
    loop {
        tokio::time::sleep(TIDY_EVERY).await;
        let Some(shared) = shared.upgrade() else { return };
        shared.logins.expire_logins().await;
    }
}
