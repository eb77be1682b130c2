//! Login and logout. A role authenticates with its password, as in psql. A client with the startup key, which is in the
//! URL that the server prints, needs no password where the server is configured to trust it.

use std::time::Instant;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rotabase_database::internal::scram::ScramVerifier;
use rotabase_database::internal::session::Backend as _;
use rotabase_database::internal::{log_missing_password, log_refused_login};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;

use super::logins::{LOGIN_LIFETIME, Login, Proof};
use super::network::Peer;
use super::request::AuthenticatedRequest;
use super::state::{ConsoleState, PasswordPolicy, token};
use crate::error::{HttpError, Result};

/// The fields of the login form.
#[derive(Debug, Deserialize)]
pub(crate) struct LoginForm {
    pub(crate) user: String,
    #[serde(default)]
    password: String,
    /// The startup key from the URL, if any.
    #[serde(default)]
    pub(crate) key: String,
    /// The page to redirect to after login.
    #[serde(default)]
    pub(crate) next: String,
}

/// Authenticates a role and registers its login. Adds the login's cookie to `answer`.
pub(crate) async fn begin(
    console: &ConsoleState,
    peer: &Peer,
    claim: &LoginForm,
    answer: Response,
) -> Result<Response> {
    let proof = check(console, peer, claim).await.inspect_err(|refusal| {
        // The throttle limits the other refusals, but nothing limits its own.
        if refusal.status != StatusCode::TOO_MANY_REQUESTS {
            log_refused_login(&claim.user, Some(peer.address), Some("console"), &refusal.error);
        }
    })?;
    tracing::info!(user = claim.user, client = %peer.address, "console login");

    Ok(register(console, peer, &claim.user, proof, answer))
}

/// Replaces the request's login with one for its role's new password. Adds that login's cookie to `answer`.
pub(crate) fn renew(
    request: &AuthenticatedRequest,
    verifier: ScramVerifier,
    answer: Response,
) -> Response {
    let AuthenticatedRequest { console, peer, login, .. } = request;
    console.logins.remove(&request.token);
    register(console, peer, &login.role, Proof::Password(verifier), answer)
}

fn register(
    console: &ConsoleState,
    peer: &Peer,
    role: &str,
    proof: Proof,
    answer: Response,
) -> Response {
    let login = Login::new(&console.database, role.to_owned(), proof, peer);
    let token = token(console.random.as_ref());
    console.logins.add(token.clone(), login);
    with_cookie(answer, &cookie(console, peer, &token, LOGIN_LIFETIME.as_secs()))
}

/// Fails if the request's role has another password. Failures count towards the login throttle.
pub(crate) async fn confirm(request: &AuthenticatedRequest, password: &str) -> Result<()> {
    let AuthenticatedRequest { console, peer, login, .. } = request;
    let verifier = console.database.login(&login.role).and_then(|it| it.verifier);
    if verifier.is_none() || verify_password(console, peer, &login.role, password, verifier).await?
    {
        return Ok(());
    }

    let error = SqlError::new(SqlState::INVALID_PASSWORD, "The current password is wrong.");
    log_refused_login(&login.role, Some(peer.address), Some("console"), &error);
    Err(error.into())
}

/// Ends the login and its sessions, and clears the cookie in `answer`.
pub(crate) fn end(request: &AuthenticatedRequest, answer: impl IntoResponse) -> Response {
    request.console.logins.remove(&request.token);
    let cookie = cookie(&request.console, &request.peer, "", 0);
    with_cookie(answer.into_response(), &cookie)
}

/// Returns whether a local client with the startup key can log in without a password, as `rotabase` at least.
pub(crate) fn admits_without_password(console: &ConsoleState) -> bool {
    match console.options().proofs[0] {
        PasswordPolicy::Nothing => true,
        PasswordPolicy::PasswordIfSet => !console.database.requires_passwords(),
        PasswordPolicy::Password => false,
    }
}

/// Returns the authentication required of a client with the startup key. Unencrypted remote clients always need a
/// password, because the key could have been intercepted.
fn proof_with_key([local, remote]: [PasswordPolicy; 2], peer: &Peer) -> PasswordPolicy {
    match (peer.is_local(), peer.is_encrypted) {
        (true, _) => local,
        (false, true) => remote,
        (false, false) => PasswordPolicy::Password,
    }
}

/// Authenticates a role.
async fn check(console: &ConsoleState, peer: &Peer, claim: &LoginForm) -> Result<Proof> {
    console.database.prepare_login().await;
    let login = console.database.login(&claim.user);
    let verifier = login.as_ref().and_then(|login| login.verifier.clone());
    let is_password_set = verifier.is_some() || console.database.requires_passwords();

    let has_key = claim.key == console.key;
    let proof = match proof_with_key(console.options().proofs, peer) {
        PasswordPolicy::Nothing if has_key => Proof::Trusted,
        PasswordPolicy::PasswordIfSet if has_key && !is_password_set => Proof::NoPasswordSet,
        _ => {
            let fits =
                verify_password(console, peer, &claim.user, &claim.password, verifier.clone())
                    .await?;
            if login.is_some() && verifier.is_none() {
                log_missing_password(&claim.user);
            }

            let is_valid = fits && login.as_ref().is_some_and(|login| !login.is_expired);
            let Some(verifier) = verifier.filter(|_| is_valid) else {
                let message = format!("password authentication failed for user \"{}\"", claim.user);
                return Err(SqlError::new(SqlState::INVALID_PASSWORD, message).into());
            };
            Proof::Password(verifier)
        }
    };

    let refused = |reason: &str| {
        let message = format!("role \"{}\" {reason}", claim.user);
        HttpError::from(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message))
    };
    match login {
        None => Err(refused("does not exist")),
        Some(login) if !login.can_login => Err(refused("is not permitted to log in")),
        Some(_) => Ok(proof),
    }
}

/// Returns whether the password is correct. The check takes equally long for a role that does not exist.
async fn verify_password(
    console: &ConsoleState,
    peer: &Peer,
    user: &str,
    password: &str,
    verifier: Option<ScramVerifier>,
) -> Result<bool> {
    let (throttle, address) = (&console.throttle, peer.address.ip());
    let _turn = throttle.turns.lock().await;
    if let Some(wait) = throttle.wait(address, Instant::now()) {
        let message = format!("too many wrong passwords: try again in {} s", wait.as_secs() + 1);
        let state = SqlState::INVALID_PASSWORD;
        return Err(HttpError::new(StatusCode::TOO_MANY_REQUESTS, state, message));
    }
    let is_known = verifier.is_some();
    let verifier = verifier.unwrap_or_else(|| ScramVerifier::mock(user, &[0; 32]));
    let password = password.to_owned();
    let fits = tokio::task::spawn_blocking(move || verifier.fits(&password)).await.unwrap_or(false);
    if !(fits && is_known) {
        throttle.note(address, Instant::now());
    }
    Ok(fits && is_known)
}

/// Returns `next` if it is a local path, and `/` otherwise. This prevents open redirects.
pub(crate) fn local_redirect(next: &str) -> &str {
    let is_own = next.starts_with('/') && !next[1..].starts_with(['/', '\\']);
    if is_own && next.bytes().all(|byte| byte.is_ascii_graphic()) { next } else { "/" }
}

fn cookie(console: &ConsoleState, peer: &Peer, token: &str, seconds: u64) -> String {
    let secure = if peer.is_encrypted { "; Secure" } else { "" };
    let name = &console.cookie;
    format!("{name}={token}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}

fn with_cookie(mut answer: Response, cookie: &str) -> Response {
    if let Ok(cookie) = HeaderValue::from_str(cookie) {
        answer.headers_mut().append(header::SET_COOKIE, cookie);
    }
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_clients_without_tls_always_need_a_password() {
        for (address, is_encrypted, proof) in [
            ("127.0.0.1:1", false, PasswordPolicy::PasswordIfSet),
            ("10.0.0.9:1", true, PasswordPolicy::Nothing),
            ("10.0.0.9:1", false, PasswordPolicy::Password),
        ] {
            let peer = Peer {
                address: address.parse().unwrap(),
                is_encrypted,
                stays: std::sync::Arc::default(),
            };
            assert_eq!(
                proof_with_key([PasswordPolicy::PasswordIfSet, PasswordPolicy::Nothing], &peer),
                proof
            );
        }
    }

    #[test]
    fn login_redirects_only_to_local_paths() {
        for (next, page) in [
            ("/changes?by=ben", "/changes?by=ben"),
            ("", "/"),
            ("//evil.example", "/"),
            ("/\\evil.example", "/"),
            ("https://evil.example", "/"),
            ("/a\r\nb", "/"),
        ] {
            assert_eq!(local_redirect(next), page);
        }
    }
}
