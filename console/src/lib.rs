//! The console: the schedule in a browser, for planners who look at lines and bars, and for operators.
//!
//! [`Console::router`] is what an HTTP server serves. Everything that a page shows or does is a statement that runs in a
//! session of the role that has logged in: there is no rule here, and no power that psql lacks.
//!
//! # The life of a request
//!
//! 1. `guard` lets in what comes from a page of this console, and nobody else's.
//! 2. `logins` knows the browser by its cookie.
//! 3. `sessions` runs the statements in a session of that login, and cancels them if the browser gives up.
//! 4. `pages` makes a page of the rows; what is below `/api/` answers the board, which is a program in the browser.
//!
//! # What this crate must never know
//!
//! What is behind a session: no log, no shard, no projection. It has no socket either.

mod change;
mod error;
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
mod proxy;
mod receipts;
mod sessions;
mod sql;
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

/// The longest request that is not a file to load.
const REQUEST_BYTES_MAX: usize = 64 << 20;

/// Answers below this are sent as they are.
const COMPRESSED_BYTES_MIN: u16 = 1024;

/// How often sessions are looked for that nobody has needed for some time.
const TIDY_EVERY: Duration = Duration::from_secs(20);

/// What a role has to prove that logs in with the key of the server's start. Without the key it is always a password.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Proof {
    /// Nothing.
    Nothing,
    /// Its password, if it has one.
    PasswordIfSet,
    /// Its password.
    #[default]
    Password,
}

/// How a console is served.
#[derive(Clone, Debug, Default)]
pub struct ConsoleOptions {
    /// The names under which browsers reach it, beside addresses and `localhost`.
    pub hosts: Vec<String>,
    /// The networks that are served without TLS, beside this machine.
    pub plain_networks: Vec<Network>,
    /// The reverse proxies whose `X-Forwarded-For` and `X-Forwarded-Proto` headers identify the client.
    pub trusted_proxies: Vec<Network>,
    /// What roles have to prove on this machine, and elsewhere.
    pub proofs: [Proof; 2],
    /// Where the browser's files are read from while they are worked on; none for those of the program.
    pub directory: Option<PathBuf>,
}

/// The console of a database. Cloning it is cheap; all clones are one console.
#[derive(Clone)]
pub struct Console {
    shared: Arc<Shared>,
}

struct Shared {
    database: Database,
    options: RwLock<Arc<ConsoleOptions>>,
    random: Arc<dyn Random>,
    /// What the address has that the server prints at its start.
    key: String,
    /// Of cookies, which browsers share between ports.
    cookie: String,
    logins: Logins,
    throttle: Throttle,
    live: Live,
    files: Files,
    samples: pages::Samples,
}

impl Console {
    /// A console that is served on a port. It has to be made within a runtime.
    pub fn new(
        database: Database,
        options: ConsoleOptions,
        random: Arc<dyn Random>,
        port: u16,
    ) -> Self {
        let files = Files::new(options.directory.clone());
        let shared = Arc::new(Shared {
            live: Live::new(database.clone()),
            database,
            options: RwLock::new(Arc::new(options)),
            key: token(random.as_ref()),
            random,
            cookie: format!("rotabase_{port}"),
            logins: Logins::default(),
            throttle: Throttle::default(),
            files,
            samples: pages::Samples::default(),
        });
        tokio::spawn(tidy(Arc::downgrade(&shared)));
        tokio::spawn(pages::sample(Arc::downgrade(&shared)));
        Self { shared }
    }

    /// Has other options count from the next request on, but for the directory of files.
    pub fn configure(&self, options: ConsoleOptions) {
        *self.shared.options.write() = Arc::new(options);
    }

    /// What has to stand behind the console's address for somebody who may do without a password.
    pub fn key(&self) -> &str {
        &self.shared.key
    }

    /// What a server serves. Each request needs a [`Peer`] among its extensions.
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
            .route("/days", post(legs::answer_days))
            .route("/live", get(live::answer))
            .route("/unload", get(load::unload))
            .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
            .route("/load", post(load::load).layer(DefaultBodyLimit::disable()));
        Router::new()
            .merge(pages::router())
            .route("/assets/{version}/{*path}", get(files::answer))
            .nest("/api", api)
            .layer(CompressionLayer::new().compress_when(predicate))
            .layer(middleware::from_fn_with_state(self.clone(), guard::guard))
            .with_state(self.clone())
    }

    pub(crate) fn database(&self) -> &Database {
        &self.shared.database
    }

    pub(crate) fn options(&self) -> Arc<ConsoleOptions> {
        Arc::clone(&self.shared.options.read())
    }
}

/// 128 random bits as text.
fn token(random: &dyn Random) -> String {
    format!("{:016x}{:016x}", random.next_u64(), random.next_u64())
}

/// Ends what nobody needs any more, as long as there is the console.
async fn tidy(shared: Weak<Shared>) {
    loop {
        tokio::time::sleep(TIDY_EVERY).await;
        let Some(shared) = shared.upgrade() else { return };
        shared.logins.tidy().await;
    }
}
