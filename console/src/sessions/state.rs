//! The configuration of a console, and the state that all its requests share.

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::RwLock;
use rotabase_database::Database;
use rotabase_engine::env::Random;

use super::logins::Logins;
use super::network::Network;
use super::steps::Steps;
use super::submissions::Submissions;
use super::throttle::Throttle;
use crate::files::Files;

/// The authentication required of a client that presents the startup key (`Console::key`). Without the key, a
/// password is always required.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PasswordPolicy {
    /// No password is required.
    Nothing,
    /// A password is required if the role has one, or if the role `rotabase` has one.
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
    /// Whether a client that presents the startup key also needs a password. The first element
    /// applies to local clients, and the second to remote clients.
    pub proofs: [PasswordPolicy; 2],
    /// For development: a directory from which to serve the assets instead of the embedded ones.
    pub directory: Option<PathBuf>,
    /// Whether the database is the temporary one of `rotabase check`, which has one user and one node.
    pub is_temporary: bool,
    /// The violations in the report of `rotabase check`, which also covers legs without a rotation.
    pub reported_violations: Vec<String>,
    /// The local address that a login leads to, unless the user has asked for another page. Empty for the board.
    pub start_page: String,
}

/// The state that all requests share.
pub(crate) struct ConsoleState {
    pub(crate) database: Database,
    pub(crate) options: RwLock<Arc<ConsoleOptions>>,
    pub(crate) random: Arc<dyn Random>,
    /// The startup key: a random token in the URL that the server prints when it starts.
    pub(crate) key: String,
    /// The name of the login cookie. It includes the port, because browsers share cookies between ports.
    pub(crate) cookie: String,
    pub(crate) logins: Logins,
    pub(crate) throttle: Throttle,
    pub(crate) steps: Steps,
    pub(crate) submissions: Submissions,
    pub(crate) files: Files,
}

impl ConsoleState {
    pub(crate) fn options(&self) -> Arc<ConsoleOptions> {
        Arc::clone(&self.options.read())
    }
}

/// Returns 128 random bits in hexadecimal.
pub(crate) fn token(random: &dyn Random) -> String {
    format!("{:016x}{:016x}", random.next_u64(), random.next_u64())
}
