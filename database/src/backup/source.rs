//! The node that a copy is taken of, as a connection string names it.
//!
//! It is libpq's: `key=value` pairs or a URL. What the PostgreSQL client below does not know of it is taken out before:
//! certificates, and the modes of TLS that check them.

use std::path::PathBuf;

use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio_postgres::Config;

use super::tls::Certificates;
use crate::database::DATABASE_NAME;
use crate::replica::{CONNECT_TIMEOUT, Upstream, UpstreamError};

/// The port of a node that is named without one.
const PORT_DEFAULT: u16 = 7432;

/// A node that a copy is taken of.
#[derive(Clone, Debug)]
pub struct Source {
    config: Config,
    certificates: Certificates,
}

impl Source {
    /// Reads a connection string. What it leaves out is taken from `environment`, as libpq does: `PGHOST`, `PGPORT`,
    /// `PGUSER`, `PGPASSWORD`.
    pub fn parse(text: &str, environment: impl Fn(&str) -> Option<String>) -> Result<Self> {
        let invalid = |reason: String| {
            let message = format!("invalid connection string: {reason}");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
        };
        let mut certificates = Certificates::default();
        let is_url = text.starts_with("postgres://") || text.starts_with("postgresql://");
        let rest = if is_url {
            take_from_url(text, &mut certificates)
        } else {
            take_from_pairs(text, &mut certificates).map_err(invalid)?
        };
        let mut config: Config = rest.parse().map_err(|error: tokio_postgres::Error| {
            let cause = std::error::Error::source(&error).map(ToString::to_string);
            invalid(cause.unwrap_or_else(|| error.to_string()))
        })?;
        if config.get_hosts().is_empty() {
            config.host(environment("PGHOST").unwrap_or_else(|| "127.0.0.1".to_owned()));
        }
        if config.get_ports().is_empty() {
            let port = environment("PGPORT").and_then(|port| port.parse().ok());
            config.port(port.unwrap_or(PORT_DEFAULT));
        }
        if config.get_user().is_none() {
            let user = environment("PGUSER");
            config.user(user.unwrap_or_else(|| crate::roles::BOOTSTRAP_ROLE.to_owned()));
        }
        if config.get_password().is_none()
            && let Some(password) = environment("PGPASSWORD")
        {
            config.password(password);
        }
        if config.get_dbname().is_none() {
            config.dbname(DATABASE_NAME);
        }
        config.application_name("rotabase backup");
        Ok(Self { config, certificates })
    }
}

impl Source {
    /// Connects to the node.
    pub(super) async fn connect(&self) -> std::result::Result<Upstream, UpstreamError> {
        let encryption = self.certificates.encryption();
        let encryption =
            encryption.map_err(|error| UpstreamError::Secure(std::io::Error::other(error)))?;
        let connecting = self.config.connect(encryption);
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
        let (client, connection) = connected.map_err(|_| UpstreamError::Late)??;
        Ok(Upstream::of(client, connection))
    }
}

/// Takes a parameter if it is one about certificates; gives back what else has to be said instead.
fn take(certificates: &mut Certificates, key: &str, value: &str) -> Option<String> {
    let file = || Some(PathBuf::from(value)).filter(|_| !value.is_empty());
    match (key, value) {
        ("sslrootcert", _) => certificates.authority = file(),
        ("sslcert", _) => certificates.certificate = file(),
        ("sslkey", _) => certificates.key = file(),
        ("sslmode", "verify-ca" | "verify-full") => {
            certificates.verifies = true;
            return Some("require".to_owned());
        }
        _ => return Some(value.to_owned()),
    }
    None
}

fn take_from_url(text: &str, certificates: &mut Certificates) -> String {
    let Some((base, query)) = text.split_once('?') else { return text.to_owned() };
    let rest = query.split('&').filter_map(|pair| {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        take(certificates, key, &value.replace("%2F", "/")).map(|kept| match kept.as_str() {
            "require" => format!("{key}=require"),
            _ => pair.to_owned(),
        })
    });
    format!("{base}?{}", rest.collect::<Vec<_>>().join("&"))
}

/// Takes `key = value` pairs apart; a value may stand in quotes, and a backslash takes the next character as it is.
fn take_from_pairs(
    text: &str,
    certificates: &mut Certificates,
) -> std::result::Result<String, String> {
    let mut rest = String::new();
    let mut characters = text.chars().peekable();
    loop {
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        if characters.peek().is_none() {
            return Ok(rest);
        }
        let mut key = String::new();
        while let Some(character) = characters.next_if(|it| *it != '=' && !it.is_whitespace()) {
            key.push(character);
        }
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        if characters.next() != Some('=') {
            return Err(format!("missing \"=\" after \"{key}\""));
        }
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        let quoted = characters.next_if_eq(&'\'').is_some();
        let mut value = String::new();
        loop {
            match characters.next() {
                Some('\\') => value.extend(characters.next()),
                Some('\'') if quoted => break,
                Some(character) if !quoted && character.is_whitespace() => break,
                Some(character) => value.push(character),
                None if quoted => return Err("unterminated quoted string".to_owned()),
                None => break,
            }
        }
        if let Some(value) = take(certificates, &key, &value) {
            let escaped = value.replace('\\', "\\\\").replace('\'', "\\'");
            rest.extend([&*key, "='", &*escaped, "' "]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio_postgres::config::{Host, SslMode};

    fn parse(text: &str) -> Source {
        Source::parse(text, |name| (name == "PGPASSWORD").then(|| "secret".to_owned())).unwrap()
    }

    #[test]
    fn what_libpq_takes_is_taken() {
        let text = r"host=plan-db user = backup sslmode=verify-full sslrootcert='/etc/a b.crt' options='-c a=\'b\''";
        let source = parse(text);
        assert_eq!(source.config.get_hosts(), [Host::Tcp("plan-db".to_owned())]);
        assert_eq!(source.config.get_ports(), [7432]);
        assert_eq!(source.config.get_user(), Some("backup"));
        assert_eq!(source.config.get_password(), Some(&b"secret"[..]));
        assert_eq!(source.config.get_dbname(), Some("rotabase"));
        assert_eq!(source.config.get_options(), Some("-c a='b'"));
        assert_eq!(source.config.get_ssl_mode(), SslMode::Require);
        assert!(source.certificates.verifies);
        assert_eq!(source.certificates.authority, Some(PathBuf::from("/etc/a b.crt")));
        let url = "postgresql://backup:x@a:1,b:2/rotabase?sslmode=verify-ca&sslrootcert=/etc/ca.crt&connect_timeout=3";
        let source = parse(url);
        assert_eq!((source.config.get_hosts().len(), source.config.get_ports()), (2, &[1, 2][..]));
        assert_eq!(source.config.get_password(), Some(&b"x"[..]));
        assert!(source.certificates.verifies);
        assert!(Source::parse("host", |_| None).is_err());
        assert!(Source::parse("hots=x", |_| None).is_err());
    }
}
