//! The registry of logged-in browsers. A random cookie identifies each login, which has a small pool of sessions of its
//! role.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rotabase_database::Database;
use rotabase_database::internal::login_revision;
use rotabase_database::internal::scram::ScramVerifier;
use rotabase_database::internal::session::{Backend as _, ClientInfo, Session};
use tokio::sync::Semaphore;

use super::cancellation::CancellableChanges;
use super::network::Peer;
use crate::error::HttpError;

/// The maximum number of logins.
const LOGINS_MAX: usize = 64;

/// The maximum number of concurrent requests per login, each with its own session.
pub(crate) const SESSIONS_MAX: usize = 4;

/// The maximum lifetime of a login.
pub(crate) const LOGIN_LIFETIME: Duration = Duration::from_hours(12);
const LOGIN_RESTS_MAX: Duration = Duration::from_hours(2);

/// The time after which an idle session is closed.
const SESSION_RESTS_MAX: Duration = Duration::from_mins(1);

/// The initial settings of console sessions.
const SETTINGS: [(&str, &str); 2] = [("application_name", "console"), ("statement_timeout", "30s")];

/// All logins, keyed by their cookie tokens.
#[derive(Default)]
pub(crate) struct Logins {
    by_token: Mutex<BTreeMap<String, Arc<Login>>>,
}

/// A save that failed after its browser had disconnected.
#[derive(Clone)]
pub(crate) struct FailedSave {
    pub(crate) id: String,
    /// The idempotency key, with which the browser may still resend the change.
    pub(crate) key: Option<String>,
    pub(crate) title: String,
    pub(crate) error: HttpError,
}

/// The reason why a login was admitted.
pub(crate) enum Proof {
    /// The server is configured to require no password of this client.
    Trusted,
    /// Neither the role nor the superuser had a password.
    NoPasswordSet,
    /// The client knew the password with this verifier.
    Password(ScramVerifier),
}

/// A browser that is logged in.
pub(crate) struct Login {
    pub(crate) role: String,
    /// The revision of the role's credentials. Any change ends the login, even if it is reverted.
    revision: u64,
    proof: Proof,
    client: ClientInfo,
    begun: Instant,
    used: Mutex<Instant>,
    /// One permit for each session that may be in use.
    pub(crate) places: Arc<Semaphore>,
    /// Limits the pages and boards that check house rules to half of the sessions, so that slow rules block no save.
    pub(crate) rule_checks: Semaphore,
    /// Idle sessions, each with the time at which it became idle.
    idle: Mutex<Vec<(Instant, Session)>>,
    /// The failures that the user has not dismissed, oldest first.
    pub(crate) failed_saves: Mutex<Vec<FailedSave>>,
    pub(crate) cancellable: CancellableChanges,
}

impl Login {
    /// Creates a login for an authenticated role.
    pub(crate) fn new(database: &Database, role: String, proof: Proof, peer: &Peer) -> Self {
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let client = ClientInfo {
            peer: Some(peer.address),
            tls: peer.is_encrypted,
            settings: SETTINGS.map(owned).to_vec(),
            may_follow: false,
        };
        let now = Instant::now();
        Self {
            revision: login_revision(database, &role),
            role,
            proof,
            client,
            begun: now,
            used: Mutex::new(now),
            places: Arc::new(Semaphore::new(SESSIONS_MAX)),
            rule_checks: Semaphore::new(SESSIONS_MAX / 2),
            idle: Mutex::default(),
            failed_saves: Mutex::default(),
            cancellable: CancellableChanges::default(),
        }
    }

    fn is_valid(&self, now: Instant, database: &Database) -> bool {
        now.duration_since(self.begun) < LOGIN_LIFETIME
            && now.duration_since(*self.used.lock()) < LOGIN_RESTS_MAX
            && self.is_admitted(database)
    }

    /// Returns whether the role may still log in with the same proof. A login opens new sessions without authenticating
    /// again.
    fn is_admitted(&self, database: &Database) -> bool {
        let Some(role) = database.login(&self.role) else { return false };
        let is_proof_valid = match &self.proof {
            Proof::Trusted => true,
            Proof::NoPasswordSet => !database.requires_passwords(),
            Proof::Password(verifier) => {
                role.verifier.as_ref() == Some(verifier) && !role.is_expired
            }
        };
        role.can_login && is_proof_valid && self.revision == login_revision(database, &self.role)
    }

    /// Returns an idle session, or opens a new one.
    pub(crate) fn take(
        &self,
        database: &Database,
        address: SocketAddr,
    ) -> Result<Session, HttpError> {
        if let Some((_, session)) = self.idle.lock().pop() {
            return Ok(session);
        }
        let client = ClientInfo { peer: Some(address), ..self.client.clone() };
        Ok(database.session_of(&self.role, client)?)
    }

    /// Returns a session to the pool.
    pub(crate) fn keep(&self, session: Session) {
        self.idle.lock().push((Instant::now(), session));
    }

    /// Removes and returns the sessions that have been idle for too long.
    fn take_expired_sessions(&self, now: Instant) -> Vec<Session> {
        let mut idle = self.idle.lock();
        let rests =
            |(since, _): &mut (Instant, Session)| now.duration_since(*since) >= SESSION_RESTS_MAX;
        idle.extract_if(.., rests).map(|(_, session)| session).collect()
    }
}

impl Logins {
    /// Registers a login. If the registry is full, the role with the most logins loses its least recently used one.
    pub(crate) fn add(&self, token: String, login: Login) {
        let mut by_token = self.by_token.lock();
        if by_token.len() >= LOGINS_MAX {
            let count = |role: &str| {
                by_token.values().filter(|it| it.role == role).count()
                    + usize::from(login.role == role)
            };
            let oldest =
                by_token.iter().min_by_key(|(_, it)| (Reverse(count(&it.role)), *it.used.lock()));
            if let Some(oldest) = oldest.map(|(token, _)| token.clone()) {
                by_token.remove(&oldest);
            }
        }
        by_token.insert(token, Arc::new(login));
    }

    /// Returns the valid login for a cookie token and resets its idle timer.
    pub(super) fn find(&self, token: &str, database: &Database) -> Option<Arc<Login>> {
        let now = Instant::now();
        let mut by_token = self.by_token.lock();
        let login = by_token.get(token)?;
        if !login.is_valid(now, database) {
            by_token.remove(token);
            return None;
        }
        *login.used.lock() = now;
        Some(Arc::clone(login))
    }

    /// Like [`Self::find`], without resetting the idle timer.
    pub(crate) fn peek(&self, token: &str, database: &Database) -> Option<Arc<Login>> {
        let by_token = self.by_token.lock();
        by_token.get(token).filter(|login| login.is_valid(Instant::now(), database)).cloned()
    }

    /// Ends a login and its sessions.
    pub(crate) fn remove(&self, token: &str) {
        self.by_token.lock().remove(token);
    }

    /// Ends expired logins and closes sessions that have been idle for too long.
    pub(crate) async fn expire_logins(&self, database: &Database) {
        let now = Instant::now();
        let logins: Vec<Arc<Login>> = {
            let mut by_token = self.by_token.lock();
            by_token.retain(|_, login| login.is_valid(now, database));
            by_token.values().cloned().collect()
        };
        for session in logins.iter().flat_map(|login| login.take_expired_sessions(now)) {
            session.end().await;
        }
    }
}
