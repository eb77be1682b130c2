//! The node to back up, and the connection to it.
//!
//! Each libpq option is either honoured or rejected, so that a connection is never less secure than requested.

use std::path::{Path, PathBuf};

use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio_postgres::Config;
use tokio_postgres::config::{SslMode, SslNegotiation};

use super::conninfo::{self, Options, invalid, quoted_pair};
use super::tls::Certificates;
use crate::node::DATABASE_NAME;
use crate::node::replica::{CONNECT_TIMEOUT, Upstream, UpstreamError};
use crate::node::tls::PinnedName;

/// The port of a node that is named without one.
const PORT_DEFAULT: &str = "7432";

/// The options that the PostgreSQL client implements.
const CLIENT_OPTIONS: [&str; 19] = [
    "host",
    "hostaddr",
    "port",
    "dbname",
    "user",
    "password",
    "options",
    "application_name",
    "connect_timeout",
    "tcp_user_timeout",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "keepalives_retries",
    "target_session_attrs",
    "load_balance_hosts",
    "channel_binding",
    "sslmode",
    "sslnegotiation",
];

/// The connection settings of the node to back up.
#[derive(Clone, Debug)]
pub struct Source {
    config: Config,
    /// A configuration for each single host, if there are several.
    hosts: Vec<Config>,
    certificates: Certificates,
    /// Whether to try direct TLS first, which is the only way in which a node accepts a peer certificate.
    tries_direct_tls: bool,
}

impl Source {
    /// Parses a libpq connection string. Omitted options come from libpq's variables in `environment`.
    pub fn parse(text: &str, environment: impl Fn(&str) -> Option<String>) -> Result<Self> {
        let mut options = conninfo::parse(text, &environment)?;
        add_defaults(&mut options);
        let certificates = take_certificates(&mut options, || environment("HOME"))?;
        let tries_direct_tls = certificates.certificate.is_some()
            && !options.contains_key("sslnegotiation")
            && options.get("sslmode").is_none_or(|mode| mode != "disable");
        let config = client_config(&options)?;
        let hosts = split_hosts(&options).iter().map(client_config).collect::<Result<_>>()?;
        Ok(Self { config, hosts, certificates, tries_direct_tls })
    }

    /// Returns a source for each single host, or nothing if there is only one host.
    pub(super) fn single_hosts(&self) -> impl Iterator<Item = Self> {
        let single =
            |host: &Config| Self { config: host.clone(), hosts: Vec::new(), ..self.clone() };
        self.hosts.iter().map(single)
    }

    /// Connects to the node.
    pub(super) async fn connect(&self) -> Result<Upstream, UpstreamError> {
        let mut connected = self.negotiate(&self.config).await;
        // The client does not move on from a host that accepts the connection and then stays silent.
        if matches!(connected, Err(UpstreamError::Late)) {
            for host in self.hosts.iter().rev() {
                connected = self.negotiate(host).await;
                if connected.is_ok() {
                    break;
                }
            }
        }
        connected
    }

    /// Connects with direct TLS first if the node may require it.
    async fn negotiate(&self, config: &Config) -> Result<Upstream, UpstreamError> {
        if !self.tries_direct_tls {
            return self.connect_with(config).await;
        }
        let mut direct = config.clone();
        direct.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
        match self.connect_with(&direct).await {
            // Fall back to ordinary TLS negotiation, which a node without peer certificates may still accept.
            Err(UpstreamError::Protocol(error)) if error.as_db_error().is_none() => {
                self.connect_with(config).await.map_err(|_| error.into())
            }
            connected => connected,
        }
    }

    async fn connect_with(&self, config: &Config) -> Result<Upstream, UpstreamError> {
        let encryption = self.certificates.encryption();
        let encryption =
            encryption.map_err(|error| UpstreamError::Secure(std::io::Error::other(error)))?;
        // The client applies its timeout to each TCP connection, but not to the handshake.
        let steps = u32::try_from(config.get_hosts().len() + 1).unwrap_or(u32::MAX);
        let timeout =
            config.get_connect_timeout().unwrap_or(&CONNECT_TIMEOUT).saturating_mul(steps);
        let connected = tokio::time::timeout(timeout, config.connect(encryption)).await;
        let (client, connection) = connected.map_err(|_| UpstreamError::Late)??;
        Ok(Upstream::of(client, connection))
    }
}

/// Returns a connection string without its password, and with the host, port, role and database that it resolves to.
/// libpq has other defaults for those options.
pub(super) fn without_password(
    text: &str,
    environment: &impl Fn(&str) -> Option<String>,
) -> Result<String> {
    let mut given = conninfo::parse(text, &|_| None)?;
    let mut resolved = conninfo::parse(text, environment)?;
    add_defaults(&mut resolved);
    given.remove("password");
    let address = ["host", "port", "user", "dbname"].map(|keyword| {
        given.remove(keyword);
        resolved.remove_entry(keyword)
    });
    let pair = |(keyword, value): (String, String)| {
        if !value.contains(|it: char| it.is_whitespace() || it == '\\' || it == '\'') {
            return format!("{keyword}={value}");
        }
        quoted_pair(&keyword, &value)
    };
    Ok(address.into_iter().flatten().chain(given).map(pair).collect::<Vec<_>>().join(" "))
}

/// Adds the default values, and replaces synonyms with the keywords of the PostgreSQL client.
fn add_defaults(options: &mut Options) {
    let host = options.get("hostaddr").cloned().unwrap_or_else(|| "127.0.0.1".to_owned());
    let name = options.remove("fallback_application_name");
    let requires_tls = options.remove("requiressl").is_some_and(|value| value.starts_with('1'));
    let defaults = [
        ("host", host.as_str()),
        ("user", crate::node::roles::BOOTSTRAP_ROLE),
        ("dbname", DATABASE_NAME),
        ("application_name", name.as_deref().unwrap_or("rotabase backup")),
        ("connect_timeout", &CONNECT_TIMEOUT.as_secs().to_string()),
        ("sslmode", if requires_tls { "require" } else { "prefer" }),
    ];
    for (keyword, value) in defaults {
        options.entry(keyword.to_owned()).or_insert_with(|| value.to_owned());
    }
    let ports = options.remove("port").unwrap_or_default();
    let ports = ports.split(',').map(|port| if port.is_empty() { PORT_DEFAULT } else { port });
    options.insert("port".to_owned(), ports.collect::<Vec<_>>().join(","));
    if let Some(count) = options.remove("keepalives_count") {
        options.insert("keepalives_retries".to_owned(), count);
    }
    if options.contains_key("password") {
        options.remove("passfile");
    }
    // As in libpq, a Unix socket never uses TLS.
    let is_local = options["host"].split(',').all(|host| host.starts_with('/'));
    if is_local && !options.contains_key("hostaddr") {
        options.insert("sslmode".to_owned(), "disable".to_owned());
    }
}

/// Returns the options once for each host, or nothing if there is only one host.
fn split_hosts(options: &Options) -> Vec<Options> {
    let count = options["host"].split(',').count();
    let of_host = |number| {
        let mut options = options.clone();
        for keyword in ["host", "hostaddr", "port"] {
            // A single port applies to all hosts.
            if let Some(value) = options.get(keyword).and_then(|list| list.split(',').nth(number)) {
                options.insert(keyword.to_owned(), value.to_owned());
            }
        }
        options
    };
    if count > 1 { (0..count).map(of_host).collect() } else { Vec::new() }
}

/// Removes the options about certificates, which the PostgreSQL client leaves to its TLS connector.
fn take_certificates(
    options: &mut Options,
    home: impl FnOnce() -> Option<String>,
) -> Result<Certificates> {
    let mut file = |keyword| options.remove(keyword).map(PathBuf::from);
    let (authority, certificate, key) = (file("sslrootcert"), file("sslcert"), file("sslkey"));
    let mode = options.entry("sslmode".to_owned()).or_default();
    let verifies = matches!(mode.as_str(), "verify-ca" | "verify-full");
    let pinned_name = if mode == "verify-full" { PinnedName::Checked } else { PinnedName::Ignored };
    match mode.as_str() {
        "disable" => return Ok(Certificates::default()),
        "allow" => "prefer".clone_into(mode),
        _ if verifies => "require".clone_into(mode),
        _ => {}
    }
    if certificate.is_some() != key.is_some() {
        return Err(invalid("sslcert and sslkey must be set together"));
    }
    let authority = authority.or_else(|| {
        let home = (mode == "require").then(home).flatten()?;
        Some(Path::new(&home).join(".postgresql/root.crt")).filter(|file| file.exists())
    });
    Ok(Certificates { authority, certificate, key, verifies, pinned_name })
}

/// Whether a libpq option that `tokio_postgres` does not implement can be ignored, because every connection already
/// satisfies this value.
fn is_implied(keyword: &str, value: &str) -> bool {
    matches!(
        (keyword, value),
        ("client_encoding" | "sslcompression", _)
            | ("gssencmode", "disable" | "prefer")
            | ("sslcertmode", "allow")
            | ("sslsni", "1")
            | ("ssl_min_protocol_version", "TLSv1" | "TLSv1.1" | "TLSv1.2")
            | ("ssl_max_protocol_version", "TLSv1.3")
    )
}

fn client_config(options: &Options) -> Result<Config> {
    let mut text = String::new();
    for (keyword, value) in options.iter().filter(|(keyword, value)| !is_implied(keyword, value)) {
        if !CLIENT_OPTIONS.contains(&keyword.as_str()) {
            let message = format!("connection option \"{keyword}\" is not supported");
            let variable = conninfo::variable_of(keyword);
            let unset = variable.map_or_default(|name| format!(", and unset {name}"));
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
                .with_hint(format!("Remove it from the connection string{unset}.")));
        }
        text.extend([&quoted_pair(keyword, value), " "]);
    }
    text.parse().map_err(|error: tokio_postgres::Error| {
        let cause = std::error::Error::source(&error).map(ToString::to_string);
        invalid(&cause.unwrap_or_else(|| error.to_string()))
    })
}

#[cfg(test)]
mod tests {
    use tokio_postgres::config::Host;

    use super::*;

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
