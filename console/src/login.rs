//! Login and logout. A role authenticates with its password, as in psql. A client with the startup key, which is in the
//! URL that the server prints, needs no password where the server is configured to trust it.

use std::time::Instant;

use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::{Extension, Form, Json};
use rotabase_database::scram::ScramVerifier;
use rotabase_database::session::Backend as _;
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{HttpError, Result};
use crate::logins::{AuthenticatedRequest, LOGIN_LIFETIME, Login};
use crate::sessions::{SessionResult, may_write};
use crate::{Console, PasswordPolicy, Peer, pages, token};

/// The fields of the login form.
#[derive(Debug, Deserialize)]
pub(crate) struct LoginForm {
    user: String,
    #[serde(default)]
    password: String,
    /// The startup key from the URL, if any.
    #[serde(default)]
    key: String,
    /// The page to redirect to after login.
    #[serde(default)]
    next: String,
}

/// Logs a role in. Redirects a browser to the requested page, and returns JSON to other clients.
pub(crate) async fn log_in(
    State(console): State<Console>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    Form(claim): Form<LoginForm>,
) -> Response {
    let is_page = pages::accepts_html(&headers);
    let proved = match check(&console, &peer, &claim).await {
        Ok(proved) => proved,
        Err(refusal) if is_page => {
            return pages::login_again(&refusal, &claim.user, &claim.key, &claim.next);
        }
        Err(refusal) => return refusal.into_response(),
    };
    let token = token(console.shared.random.as_ref());
    let login = Login::new(claim.user.clone(), proved, &peer);
    console.shared.logins.add(token.clone(), login);
    let cookie = cookie(&console, &peer, &token, LOGIN_LIFETIME.as_secs());
    let answer = if is_page {
        Redirect::to(local_redirect(&claim.next)).into_response()
    } else {
        Json(json!({ "user": claim.user })).into_response()
    };
    with_cookie(answer, &cookie)
}

/// Logs an API client out.
pub(crate) async fn log_out(visit: AuthenticatedRequest) -> Response {
    end(&visit, StatusCode::NO_CONTENT)
}

/// Ends the login and its sessions, and clears the cookie in `answer`.
pub(crate) fn end(visit: &AuthenticatedRequest, answer: impl IntoResponse) -> Response {
    visit.console.shared.logins.remove(&visit.token);
    let cookie = cookie(&visit.console, &visit.peer, "", 0);
    with_cookie(answer.into_response(), &cookie)
}

/// Handles `/api/me`: returns the current role, its privileges and the server version.
pub(crate) async fn me(visit: AuthenticatedRequest) -> Result<SessionResult<Value>> {
    const SQL: &str = concat!(
        "SELECT current_user, current_setting('is_superuser'), current_setting('server_version'),
        current_setting('default_transaction_read_only'), has_table_privilege('legs', 'SELECT'),
        ",
        may_write!("'legs'", "INSERT"),
        ", ",
        may_write!("'legs'", "UPDATE"),
        ", ",
        may_write!("'legs'", "DELETE"),
        ",
        ",
        may_write!("'airplane_rotations'", "INSERT")
    );
    let outcome = visit
        .work(std::collections::BTreeMap::new(), |session| {
            Box::pin(async move { crate::sessions::texts(session, SQL, &[]).await })
        })
        .await?;
    Ok(outcome.map(|rows| {
        let row = rows.into_iter().next().unwrap_or_default();
        let text = |at: usize| row.get(at).cloned().flatten();
        let holds = |at: usize| matches!(text(at).as_deref(), Some("t" | "on"));
        json!({
            "user": text(0),
            "superuser": holds(1),
            "version": text(2),
            "read_only": holds(3),
            "grants": {
                "select": holds(4), "insert": holds(5), "update": holds(6), "delete": holds(7), "assign": holds(8),
            },
        })
    }))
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

/// Authenticates a role. Returns its password verifier if a password was required.
async fn check(console: &Console, peer: &Peer, claim: &LoginForm) -> Result<Option<ScramVerifier>> {
    let login = console.database().login(&claim.user);
    let verifier = login.as_ref().and_then(|login| login.verifier.clone());
    let proof = match proof_with_key(console.options().proofs, peer) {
        _ if claim.key != console.key() => PasswordPolicy::Password,
        PasswordPolicy::PasswordIfSet if verifier.is_none() => PasswordPolicy::Nothing,
        proof => proof,
    };
    let is_expired = login.as_ref().is_some_and(|login| login.is_expired);
    if proof != PasswordPolicy::Nothing
        && (!verify_password(console, peer, claim, verifier).await? || is_expired)
    {
        let message = format!("password authentication failed for user \"{}\"", claim.user);
        return Err(SqlError::new(SqlState::INVALID_PASSWORD, message).into());
    }
    let refused = |reason: &str| {
        let message = format!("role \"{}\" {reason}", claim.user);
        HttpError::from(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message))
    };
    match login {
        None => Err(refused("does not exist")),
        Some(login) if !login.can_login => Err(refused("is not permitted to log in")),
        Some(login) => Ok(login.verifier.filter(|_| proof != PasswordPolicy::Nothing)),
    }
}

/// Returns whether the password is correct. The check takes equally long for a role that does not exist.
async fn verify_password(
    console: &Console,
    peer: &Peer,
    claim: &LoginForm,
    verifier: Option<ScramVerifier>,
) -> Result<bool> {
    let (throttle, address) = (&console.shared.throttle, peer.address.ip());
    let _turn = throttle.turn().await;
    if let Some(wait) = throttle.wait(address, Instant::now()) {
        let message = format!("too many wrong passwords: try again in {} s", wait.as_secs() + 1);
        let state = SqlState::INVALID_PASSWORD;
        return Err(HttpError::new(StatusCode::TOO_MANY_REQUESTS, state, message));
    }
    let is_known = verifier.is_some();
    let verifier = verifier.unwrap_or_else(|| ScramVerifier::mock(&claim.user, &[0; 32]));
    let password = claim.password.clone();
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

fn cookie(console: &Console, peer: &Peer, token: &str, seconds: u64) -> String {
    let secure = if peer.is_encrypted { "; Secure" } else { "" };
    let name = &console.shared.cookie;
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
