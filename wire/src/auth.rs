//! Authentication: trust, or SCRAM-SHA-256 against a stored verifier.

use std::fmt;

use pgwire::api::auth::sasl::scram::{ScramSecret, ScramServerAuth};
use pgwire::error::PgWireError;
use postgres_protocol::authentication::sasl::{SCRAM_SHA_256, SCRAM_SHA_256_PLUS};
use rotabase_database::internal::log_missing_password;
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_database::internal::scram::ScramVerifier;
use rotabase_database::internal::session::Login;
use rotabase_queries::error::{SqlError, SqlState, error};
use serde::{Deserialize, Serialize};

use crate::failure::{Failure, Outcome};
use crate::input::Body;
use crate::link::Link;

/// The method by which a client authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AuthMethod {
    /// No password is required.
    Trust,
    /// SCRAM is required for roles that have a password, and for all roles once the database requires passwords.
    PasswordIfSet,
    /// SCRAM is always required, so a role without a password cannot log in.
    Scram,
}

impl AuthMethod {
    /// Whether a client must prove a password to log in as a role, which may not exist.
    fn requires_password(self, login: Option<&Login>, of_all_roles: bool) -> bool {
        match self {
            Self::Trust => false,
            Self::PasswordIfSet => of_all_roles || login.is_some_and(|it| it.verifier.is_some()),
            Self::Scram => true,
        }
    }
}

impl fmt::Display for AuthMethod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Trust => "trust",
            Self::PasswordIfSet => "password-if-set",
            Self::Scram => "scram",
        })
    }
}

/// The authentication rules for local and remote clients.
#[derive(Clone, Copy, Debug)]
pub struct AuthPolicy {
    /// The method for clients on loopback or the Unix socket.
    pub local: AuthMethod,
    /// The method for all other clients.
    pub remote: AuthMethod,
    /// Whether TCP clients must use TLS. The Unix socket is exempt.
    pub tls_required: bool,
    /// The secret from which mock verifiers for unknown roles are derived.
    pub secret: [u8; 32],
}

impl AuthPolicy {
    /// Returns the method for a local or remote client.
    pub(crate) fn method(&self, is_local: bool) -> AuthMethod {
        if is_local { self.local } else { self.remote }
    }
}

/// The facts about a client that is about to authenticate.
#[derive(Debug)]
pub(crate) struct AuthRequest<'a> {
    pub(crate) user: &'a str,
    pub(crate) login: Option<Login>,
    /// The role that every new database has, if it still exists.
    pub(crate) bootstrap: Option<Login>,
    /// Whether `password-if-set` requires a password of every role.
    pub(crate) requires_passwords: bool,
    /// Whether the client connects through loopback or the Unix socket.
    pub(crate) is_local: bool,
    /// Whether the connection is safe from eavesdropping: it uses TLS or the Unix socket.
    pub(crate) is_private: bool,
    /// The SCRAM server with channel binding, if this connection supports it.
    pub(crate) bound: Option<&'a ScramServerAuth>,
}

/// Authenticates a client and returns whether its role is a superuser.
pub(crate) async fn authenticate(
    link: &mut Link,
    policy: &AuthPolicy,
    claim: AuthRequest<'_>,
) -> Outcome<bool> {
    let AuthRequest { user, login, bootstrap, requires_passwords, is_local, is_private, bound } =
        claim;
    if policy.tls_required && !is_private {
        let message = "this server accepts only encrypted connections";
        let error = SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message);
        return Err(Failure::fatal(
            error.with_hint("Connect with sslmode=require or sslmode=verify-full."),
        ));
    }

    let verifier = login.as_ref().and_then(|login| login.verifier.clone());
    if policy.method(is_local).requires_password(login.as_ref(), requires_passwords) {
        // This precedes the exchange, because a client without a password disconnects at its start.
        if login.is_some() && verifier.is_none() {
            log_missing_password(user);
        }

        let known = verifier.is_some() && login.as_ref().is_some_and(|login| !login.is_expired);
        // An unknown role also runs the exchange, so that it fails like a wrong password.
        let verifier = verifier.unwrap_or_else(|| ScramVerifier::mock(user, &policy.secret));
        let is_proven = scram(link, &verifier, bound).await?;
        if !is_proven || !known {
            let message = format!("password authentication failed for user \"{user}\"");
            return Err(Failure::fatal(SqlError::new(SqlState::INVALID_PASSWORD, message)));
        }
    }

    let Some(login) = login else {
        let mut error =
            error!(INVALID_AUTHORIZATION_SPECIFICATION, "role \"{user}\" does not exist");
        // This client needed no password, so it can log in with that role anyway.
        if bootstrap.is_some_and(|it| it.can_login) {
            error = error.with_hint(format!(
                "Connect as the role \"{BOOTSTRAP_ROLE}\": psql -U {BOOTSTRAP_ROLE}. It can add \
                 others with CREATE ROLE."
            ));
        }
        return Err(Failure::fatal(error));
    };

    if !login.can_login {
        let message = format!("role \"{user}\" is not permitted to log in");
        let error = SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message);
        return Err(Failure::fatal(error));
    }

    Ok(login.superuser)
}

/// Runs the SCRAM exchange and returns whether the client knows the password.
async fn scram(
    link: &mut Link,
    verifier: &ScramVerifier,
    bound: Option<&ScramServerAuth>,
) -> Outcome<bool> {
    let plus = bound.map_or_default(|_| format!("{SCRAM_SHA_256_PLUS}\0"));
    link.output.authentication(10, &format!("{plus}{SCRAM_SHA_256}\0\0"));

    let first = password_message(link).await?;
    let mut body = Body::new(&first);
    let mechanism = body.text().map_err(Failure::fatal)?;
    let length = body.int32().map_err(Failure::fatal)?;
    let binds = match mechanism {
        SCRAM_SHA_256 => false,
        SCRAM_SHA_256_PLUS if bound.is_some() => true,
        _ => {
            return Err(Failure::protocol_violation(
                "client selected an invalid SASL authentication mechanism",
            ));
        }
    };

    let length =
        usize::try_from(length).map_err(|_| malformed("the initial SASL message is empty"))?;
    let client_first = body.take(length).map_err(Failure::fatal)?;
    if binds != client_first.starts_with(b"p=") {
        return Err(malformed("the channel binding does not match the SASL mechanism"));
    }

    let unbound = ScramServerAuth::new();
    let server = bound.unwrap_or(&unbound);
    let (server_first, exchange) = server
        .on_client_first_message_with_secret(client_first, secret_of(verifier))
        .map_err(|error| malformed(&error.to_string()))?;
    link.output.authentication(11, &server_first);

    let last = password_message(link).await?;
    match exchange.on_client_final_message(&last) {
        Ok(server_final) => {
            link.output.authentication(12, &server_final);
            Ok(true)
        }
        Err(PgWireError::InvalidPassword(_)) => Ok(false),
        Err(error) => Err(malformed(&error.to_string())),
    }
}

/// Converts a stored verifier to the form that `pgwire` expects.
fn secret_of(verifier: &ScramVerifier) -> ScramSecret {
    ScramSecret::Verifier {
        salt: verifier.salt().to_vec(),
        iterations: verifier.iterations(),
        stored_key: verifier.stored_key().to_vec(),
        server_key: verifier.server_key().to_vec(),
    }
}

async fn password_message(link: &mut Link) -> Outcome<Vec<u8>> {
    let frame = link.frame().await?;
    if frame.letter != b'p' {
        let message = format!("expected SASL response, got message type {}", frame.letter);
        return Err(Failure::protocol_violation(message));
    }
    Ok(link.input.slice(&frame.body).to_vec())
}

fn malformed(reason: &str) -> Failure {
    let error = error!(PROTOCOL_VIOLATION, "malformed SCRAM message");
    Failure::fatal(error.with_detail(format!("{reason}.")))
}
