//! Loads and validates the server's configuration.
//!
//! The sources are, in increasing precedence: the defaults, `rotabase.toml`, the environment (`ROTABASE_*`) and the
//! command line. An unknown setting causes an error that names it.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use rotabase_console::{Network, NetworkError};
use rotabase_database::internal::backup::{ArchiveOptions, LocationError};
use rotabase_database::internal::cluster::NodeType;
use rotabase_raft::config::{ROUND_TRIP_DEFAULT_MS, ROUND_TRIP_MAX_MS};
use rotabase_wire::AuthMethod;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::address;
pub use rotabase_database::internal::database::Consistency;
use rotabase_database::internal::session::check_session_default;

use crate::log_filter;
use crate::setting_table::SETTINGS;
use crate::units;

/// The name of the configuration file in the data directory.
pub const FILE_NAME: &str = "rotabase.toml";

/// The prefix of the environment variables that override settings.
pub const ENVIRONMENT_PREFIX: &str = "ROTABASE_";

/// The variables with that prefix that are not settings: they are read by the build script or as command-line options.
const NON_SETTING_VARIABLES: [&str; 6] = [
    "ROTABASE_COMMIT",
    "ROTABASE_DATA",
    "ROTABASE_CONFIG",
    "ROTABASE_REPLICA_USER",
    "ROTABASE_REPLICA_PASSWORD",
    "ROTABASE_REPLICA_CA",
];

/// The format of log output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// The configuration of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The listen address for PostgreSQL clients. Port 0 selects a free port. Default `127.0.0.1:7432`.
    #[serde(deserialize_with = "listen_address")]
    pub listen: SocketAddr,
    /// The directory of the Unix socket for local clients, which pass it as their host. Relative to the data directory.
    /// By default there is no socket, and local clients use `listen`.
    pub unix_socket_directory: Option<PathBuf>,
    /// The listen address for the console, metrics and health checks. Port 0 selects a free port. Default
    /// `127.0.0.1:7480`.
    #[serde(deserialize_with = "http_address")]
    pub http: SocketAddr,

    /// Whether the console is served on the HTTP port. Default true.
    pub console: bool,
    /// The host names that the console accepts, in addition to IP addresses and `localhost`. Default none.
    #[serde(deserialize_with = "names")]
    pub console_hosts: Vec<String>,
    /// The networks from which browsers may use the console without TLS, such as `10.0.0.0/8`. Default none.
    #[serde(deserialize_with = "names")]
    pub console_plain_networks: Vec<String>,
    /// The addresses or networks of reverse proxies whose `X-Forwarded-*` headers the console trusts. Default none.
    #[serde(deserialize_with = "names")]
    pub console_trusted_proxies: Vec<String>,
    /// A directory from which to serve the console's assets during development. By default the embedded assets are
    /// served.
    pub console_directory: Option<PathBuf>,

    /// The `host:port` on which this node listens for cluster peers, and which it advertises to them. By default the
    /// node runs without a cluster.
    #[serde(deserialize_with = "peer_address")]
    pub peer: Option<String>,
    /// The type with which a new node joins its cluster: `full` or `write`. By default an existing node keeps its
    /// recorded type, and a new one is a full node.
    #[serde(with = "crate::node_type")]
    pub node_type: Option<NodeType>,
    /// The file with the key that the nodes of a cluster share. Relative to the data directory. By default a node whose
    /// `peer` is beyond loopback uses `cluster.key` there.
    pub cluster_key: Option<PathBuf>,
    /// The PEM file with the certificate chain that this node presents to other nodes. Relative to the data directory.
    /// By default the nodes use the cluster key.
    pub peer_certificate: Option<PathBuf>,
    /// The PEM file with the private key of `peer_certificate`. Relative to the data directory.
    pub peer_key: Option<PathBuf>,
    /// The PEM file with the certificate authority that signs all nodes' certificates. Relative to the data directory.
    pub peer_ca: Option<PathBuf>,
    /// The longest round-trip time between cluster nodes, in milliseconds, from 1 to 200. Default 10.
    pub peer_round_trip_ms: u16,

    /// The maximum number of sessions, including the reserved ones. Default 200.
    pub connections_max: usize,
    /// The number of `connections_max` sessions that are reserved for superusers. Default 3.
    pub connections_reserved: usize,
    /// The time limit for a client to authenticate, in seconds. Default 60.
    pub authentication_timeout_seconds: u64,
    /// The maximum size of a client message in bytes, which also limits the length of a statement. COPY data may be
    /// longer. Default 67108864 (64 MiB).
    pub message_bytes_max: usize,
    /// The idle time in seconds before TCP keepalive probes are sent to a client. Default 60.
    pub keepalive_seconds: u64,
    /// The time in seconds that a graceful shutdown waits for sessions to end. Default 30.
    pub shutdown_grace_seconds: u64,

    /// The authentication method for clients on this host: `trust`, `password-if-set` or `scram`. Default
    /// `password-if-set`.
    pub auth_local: AuthMethod,
    /// The authentication method for clients on other hosts. Default `scram`.
    pub auth_remote: AuthMethod,
    /// The PEM file with the certificate chain for client connections. Relative to the data directory. By default TLS
    /// is off.
    pub tls_certificate: Option<PathBuf>,
    /// The PEM file with the private key of `tls_certificate`. Relative to the data directory.
    pub tls_key: Option<PathBuf>,
    /// Whether clients must use TLS. Connections through the Unix socket are exempt. Default false.
    pub tls_required: bool,

    /// The initial `rotabase.consistency` of sessions: `session`, `eventual` or `strong`. The default is `strong` on a
    /// cluster member, and otherwise `session`.
    pub consistency: Option<Consistency>,
    /// The initial settings of every session, unless its role or client overrides them. A table such as `{
    /// statement_timeout = "30s", timezone = "Europe/Berlin" }`. Default none.
    #[serde(deserialize_with = "texts")]
    pub session_defaults: BTreeMap<String, String>,

    /// The memory in bytes that the server may use. Default 0: the memory of the host or of the server's cgroup.
    pub memory_limit_bytes: u64,
    /// The memory budget in bytes for the storage engine's block caches and write buffers. Default 0: derived from the
    /// memory limit.
    pub storage_cache_bytes: usize,
    /// The size in bytes of the aggregate cache. Default 0: derived from the memory limit.
    pub aggregate_cache_bytes: usize,
    /// The memory limit in bytes for one statement's sorts and hash tables. Further rows spill to temporary files.
    /// Default 268435456.
    pub work_bytes: usize,
    /// The size limit in bytes for one statement's temporary files. Default 17179869184 (16 GiB).
    pub spill_bytes: u64,
    /// The time in seconds for which earlier row versions are kept, so that time travel queries need not replay the
    /// log. Event histories are kept indefinitely. Default 604800 (a week).
    pub history_retention_seconds: u64,
    /// How long after a change its idempotency key rejects another transaction, as an interval. Default `7 days`.
    pub idempotency_key_retention: String,
    /// The disk space limit in bytes for the past snapshots that time travel queries build by replaying the log.
    /// Default 17179869184 (16 GiB).
    pub past_bytes_max: u64,

    /// The archive for old log entries: a directory, `s3://…`, `gs://…` or `az://…`. Histories, `events` and time
    /// travel queries read archived entries from it. By default the whole log stays on the local disk.
    pub log_archive: Option<String>,
    /// The age at which log entries move to `log_archive`, as an interval. Default `400 days`.
    pub log_keep: String,
    /// The disk space to keep free, in bytes or with a unit such as `2GB`. While less is free, writes fail with 53100
    /// and reads continue. Default 1073741824 (1 GiB), or 5% of the disk if that is less.
    #[serde(deserialize_with = "size")]
    pub disk_reserve: Option<u64>,
    /// The maximum clock offset between cluster nodes, in seconds. A node that exceeds it cannot join the cluster or
    /// lead a shard. Default 60.
    pub clock_offset_max: u64,

    /// The log level (`error`, `warn`, `info`, `debug` or `trace`), or a filter such as `rotabase=debug,info`. Default
    /// `info`.
    pub log_level: String,
    /// The log format: `text` or `json`. Default `text`.
    pub log_format: LogFormat,
}

/// The default port for PostgreSQL clients.
pub(crate) const LISTEN_PORT: u16 = 7432;

/// The default port for the console, metrics and health checks.
const HTTP_PORT: u16 = 7480;

/// The default port for cluster peers.
pub(crate) const PEER_PORT: u16 = 7433;

impl Default for Config {
    fn default() -> Self {
        let local = |port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port);
        Self {
            listen: local(LISTEN_PORT),
            unix_socket_directory: None,
            http: local(HTTP_PORT),
            console: true,
            console_hosts: Vec::new(),
            console_plain_networks: Vec::new(),
            console_trusted_proxies: Vec::new(),
            console_directory: None,
            peer: None,
            node_type: None,
            cluster_key: None,
            peer_certificate: None,
            peer_key: None,
            peer_ca: None,
            peer_round_trip_ms: ROUND_TRIP_DEFAULT_MS,
            connections_max: 200,
            connections_reserved: 3,
            authentication_timeout_seconds: 60,
            message_bytes_max: 64 << 20,
            keepalive_seconds: 60,
            shutdown_grace_seconds: 30,
            auth_local: AuthMethod::PasswordIfSet,
            auth_remote: AuthMethod::Scram,
            tls_certificate: None,
            tls_key: None,
            tls_required: false,
            consistency: None,
            session_defaults: BTreeMap::new(),
            memory_limit_bytes: 0,
            storage_cache_bytes: 0,
            aggregate_cache_bytes: 0,
            work_bytes: 256 << 20,
            spill_bytes: 16 << 30,
            history_retention_seconds: 7 * 24 * 3600,
            idempotency_key_retention: "7 days".to_owned(),
            past_bytes_max: 16 << 30,
            log_archive: None,
            log_keep: "400 days".to_owned(),
            disk_reserve: None,
            clock_offset_max: 60,
            log_level: "info".to_owned(),
            log_format: LogFormat::Text,
        }
    }
}

/// An error in loading or validating the configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The configuration file cannot be read.
    #[error("could not read \"{path}\": {reason}")]
    Unreadable {
        /// The path of the file.
        path: String,
        /// The I/O error message.
        reason: String,
    },
    /// The file has a syntax error, an unknown setting or an invalid value.
    #[error("{path}: {reason}")]
    Invalid {
        /// The path of the file.
        path: String,
        /// The parser's message, which names the key.
        reason: String,
    },
    /// An environment variable names an unknown setting or has an invalid value.
    #[error("environment variable {name}: {reason}")]
    Environment {
        /// The name of the variable.
        name: String,
        /// The reason why the variable was rejected.
        reason: String,
    },
    /// A flag names an unknown setting or has an invalid value.
    #[error("setting {setting}: {reason}")]
    Flag {
        /// The name of the setting.
        setting: String,
        /// The reason why the flag was rejected.
        reason: String,
    },
    /// A value is out of range or inconsistent with another setting.
    #[error("setting {setting}: {reason}")]
    Unsound {
        /// The name of the setting.
        setting: &'static str,
        /// The constraint that the value violates.
        reason: String,
    },
}

impl Config {
    /// Loads and validates the configuration from the file, then `environment`, then the name and value pairs in
    /// `flags`. Later sources take precedence. The default file may be missing, but an explicit `file` must exist.
    pub fn load(
        data: &Path,
        file: Option<&Path>,
        environment: impl Iterator<Item = (String, String)>,
        flags: &[(String, String)],
    ) -> Result<Self, ConfigError> {
        let default = data.join(FILE_NAME);
        let path = file.unwrap_or(&default);
        let mut table = match std::fs::read_to_string(path) {
            Ok(text) => parse_file(path, &text)?,
            Err(error) if file.is_none() && error.kind() == std::io::ErrorKind::NotFound => {
                toml::Table::new()
            }
            Err(error) => {
                return Err(ConfigError::Unreadable {
                    path: path.display().to_string(),
                    reason: error.to_string(),
                });
            }
        };

        apply_environment(&mut table, environment)?;
        for (name, text) in flags {
            let invalid = |reason| ConfigError::Flag { setting: name.clone(), reason };
            set(&mut table, name, text).map_err(invalid)?;
        }

        let mut config: Self =
            table.try_into().map_err(|error: toml::de::Error| ConfigError::Invalid {
                path: path.display().to_string(),
                reason: error.message().to_owned(),
            })?;

        // These paths are relative to the data directory. `join` leaves an absolute path unchanged.
        let paths = [
            &mut config.unix_socket_directory,
            &mut config.tls_certificate,
            &mut config.tls_key,
            &mut config.cluster_key,
            &mut config.peer_certificate,
            &mut config.peer_key,
            &mut config.peer_ca,
        ];
        for path in paths.into_iter().flatten() {
            *path = data.join(&*path);
        }

        config.validate()?;
        Ok(config)
    }

    fn validate(&self) -> Result<(), ConfigError> {
        let unsound = |setting, reason: &str| {
            Err(ConfigError::Unsound { setting, reason: reason.to_owned() })
        };

        if self.connections_max == 0 {
            return unsound("connections_max", "must be at least 1");
        }
        if self.connections_reserved >= self.connections_max {
            return unsound("connections_reserved", "must be less than connections_max");
        }
        if self.authentication_timeout_seconds == 0 {
            return unsound("authentication_timeout_seconds", "must be at least 1");
        }
        if self.message_bytes_max < 1 << 16 {
            return unsound("message_bytes_max", "must be at least 65536");
        }
        if !(1..=ROUND_TRIP_MAX_MS).contains(&self.peer_round_trip_ms) {
            return unsound("peer_round_trip_ms", "must be between 1 and 200");
        }
        if self.clock_offset_max == 0 {
            return unsound("clock_offset_max", "must be at least 1");
        }
        if self.keepalive_seconds == 0 {
            return unsound("keepalive_seconds", "must be at least 1");
        }

        for (setting, bytes) in [
            ("storage_cache_bytes", self.storage_cache_bytes),
            ("aggregate_cache_bytes", self.aggregate_cache_bytes),
        ] {
            if (1..1 << 20).contains(&bytes) {
                return unsound(setting, "must be 0 or at least 1048576");
            }
        }
        if self.work_bytes < 1 << 20 {
            return unsound("work_bytes", "must be at least 1048576");
        }
        if (1..64 << 20).contains(&self.memory_limit_bytes) {
            return unsound("memory_limit_bytes", "must be 0 or at least 67108864");
        }

        if self.tls_certificate.is_some() != self.tls_key.is_some() {
            return unsound("tls_certificate", "tls_certificate and tls_key must be set together");
        }
        let peer = [&self.peer_certificate, &self.peer_key, &self.peer_ca];
        if peer.iter().any(|it| it.is_some()) && peer.iter().any(|it| it.is_none()) {
            let reason = "peer_certificate, peer_key and peer_ca must be set together";
            return unsound("peer_certificate", reason);
        }
        if self.cluster_key.is_some() && self.peer_certificate.is_some() {
            return unsound("cluster_key", "cannot be combined with peer_certificate: remove one");
        }

        if let Err(error) = units::duration(&self.log_keep) {
            return unsound("log_keep", &error.message);
        }
        if let Err(error) = units::duration(&self.idempotency_key_retention) {
            return unsound("idempotency_key_retention", &error.message);
        }
        if let Err(reason) = log_filter::filter(&self.log_level) {
            return unsound("log_level", &reason);
        }
        for (name, value) in &self.session_defaults {
            if let Err(error) = check_session_default(name, value) {
                return unsound("session_defaults", &error.message);
            }
        }

        if let Err(error) = self.plain_networks() {
            return unsound("console_plain_networks", &error.to_string());
        }
        if let Err(error) = self.trusted_proxies() {
            return unsound("console_trusted_proxies", &error.to_string());
        }

        if self.tls_required && self.tls_certificate.is_none() {
            return unsound("tls_required", "requires tls_certificate and tls_key");
        }

        Ok(())
    }

    /// Returns the name of the consistency level that applies if `consistency` is unset.
    pub(crate) fn built_in_consistency(&self) -> &'static str {
        Consistency::built_in(self.peer.is_some()).name()
    }

    fn table(&self) -> toml::Table {
        toml::Table::try_from(self).expect("the configuration contains only plain values")
    }

    /// Returns the value of each setting as text, by name, for `rotabase.settings`.
    pub fn values(&self) -> BTreeMap<String, String> {
        let mut table = self.table();
        table.entry("node_type").or_insert(NodeType::Full.as_str().into());
        table.entry("consistency").or_insert(self.built_in_consistency().into());
        let text = |value: toml::Value| match value {
            toml::Value::String(text) => text,
            other => other.to_string(),
        };
        table.into_iter().map(|(name, value)| (name, text(value))).collect()
    }

    /// Returns the configuration that results from reloading `new`. Settings that need a restart keep their current
    /// values, and the names of those that differ are also returned.
    pub(crate) fn changed_to(&self, new: &Self) -> (Self, Vec<&'static str>) {
        let (running, mut next) = (self.table(), new.table());
        let mut kept = Vec::new();
        for setting in SETTINGS.iter().filter(|setting| setting.needs_restart) {
            let name = setting.name;
            if running.get(name) == next.get(name) {
                continue;
            }
            kept.push(name);
            match running.get(name) {
                Some(value) => drop(next.insert(name.to_owned(), value.clone())),
                None => drop(next.remove(name)),
            }
        }
        (next.try_into().expect("the values come from valid configurations"), kept)
    }

    /// The log archive of the data directory `data`, if one is configured.
    pub fn archive_of(&self, data: &Path) -> Result<Option<ArchiveOptions>, LocationError> {
        let Some(name) = &self.log_archive else { return Ok(None) };
        let keep = units::duration(&self.log_keep).expect("the value was validated");
        ArchiveOptions::open(name, data, keep, crate::environment::storage(name)?).map(Some)
    }

    /// The networks whose browsers may use the console without TLS.
    pub(crate) fn plain_networks(&self) -> Result<Vec<Network>, NetworkError> {
        self.console_plain_networks.iter().map(|text| text.parse()).collect()
    }

    /// The networks of the reverse proxies that the console trusts.
    pub(crate) fn trusted_proxies(&self) -> Result<Vec<Network>, NetworkError> {
        self.console_trusted_proxies.iter().map(|text| text.parse()).collect()
    }
}

/// Returns the initial `rotabase.toml` of a new data directory, with every setting commented out.
pub fn template() -> String {
    let mut text = String::from(
        "# Rotabase server settings. Commented-out lines show the defaults.\n# The environment variable \
         ROTABASE_<NAME> overrides a setting in this file, and a flag overrides both.\n# Relative paths start at the \
         data directory. Apply changes with `SELECT pg_reload_conf()` or SIGHUP.\n\n",
    );
    let defaults = Config::default().table();
    for setting in SETTINGS {
        let example = setting.example.map(|example| toml::Value::String(example.to_owned()));
        let value = defaults.get(setting.name).cloned().or(example);
        let value = value.map_or_default(|value| value.to_string());
        let _ = writeln!(text, "# {}\n# {} = {value}\n", setting.description, setting.name);
    }
    text
}

fn parse_file(path: &Path, text: &str) -> Result<toml::Table, ConfigError> {
    let invalid =
        |reason: String| ConfigError::Invalid { path: path.display().to_string(), reason };
    // Deserialize the text directly first, so that an error includes its line number.
    if let Err(error) = toml::from_str::<Config>(text) {
        return Err(invalid(error.to_string().trim_end().to_owned()));
    }
    text.parse().map_err(|error: toml::de::Error| invalid(error.to_string()))
}

/// Returns whether the environment variable `name` overrides a setting.
pub(crate) fn is_setting_variable(name: &str) -> bool {
    name.starts_with(ENVIRONMENT_PREFIX) && !NON_SETTING_VARIABLES.contains(&name)
}

fn apply_environment(
    table: &mut toml::Table,
    environment: impl Iterator<Item = (String, String)>,
) -> Result<(), ConfigError> {
    // Sort by name, so that the same environment always produces the same error.
    let variables: BTreeMap<String, String> =
        environment.filter(|(name, _)| is_setting_variable(name)).collect();
    for (name, text) in variables {
        let setting = name[ENVIRONMENT_PREFIX.len()..].to_ascii_lowercase();
        set(table, &setting, &text).map_err(|reason| ConfigError::Environment { name, reason })?;
    }
    Ok(())
}

/// Deserializes an address from a string or a bare port number.
fn address_text<'de, D: Deserializer<'de>>(reader: D) -> Result<String, D::Error> {
    match toml::Value::deserialize(reader)? {
        toml::Value::String(text) => Ok(text),
        toml::Value::Integer(port) => Ok(port.to_string()),
        other => Err(D::Error::custom(format!("{other} is not a valid address"))),
    }
}

fn listen_address<'de, D: Deserializer<'de>>(reader: D) -> Result<SocketAddr, D::Error> {
    address::listening(&address_text(reader)?, LISTEN_PORT).map_err(D::Error::custom)
}

fn http_address<'de, D: Deserializer<'de>>(reader: D) -> Result<SocketAddr, D::Error> {
    address::listening(&address_text(reader)?, HTTP_PORT).map_err(D::Error::custom)
}

fn peer_address<'de, D: Deserializer<'de>>(reader: D) -> Result<Option<String>, D::Error> {
    address::reached(&address_text(reader)?, PEER_PORT).map(Some).map_err(D::Error::custom)
}

/// Deserializes names from an array or a comma-separated string.
fn names<'de, D: Deserializer<'de>>(reader: D) -> Result<Vec<String>, D::Error> {
    let value = toml::Value::deserialize(reader)?;
    let text = |item: toml::Value| match item {
        toml::Value::String(text) => Ok(text),
        other => Err(D::Error::custom(format!("{other} is not a valid name"))),
    };
    match value {
        toml::Value::Array(items) => items.into_iter().map(text).collect(),
        toml::Value::String(list) => {
            let names = list.split(',').map(str::trim).filter(|name| !name.is_empty());
            Ok(names.map(str::to_owned).collect())
        }
        other => Err(D::Error::custom(format!("{other} is not a list of names"))),
    }
}

/// Deserializes a size in bytes from a number or a string with a unit.
fn size<'de, D: Deserializer<'de>>(reader: D) -> Result<Option<u64>, D::Error> {
    let value = toml::Value::deserialize(reader)?;
    let bytes = match &value {
        toml::Value::Integer(bytes) => u64::try_from(*bytes).ok(),
        toml::Value::String(text) => units::bytes(text),
        _ => None,
    };
    let invalid = || D::Error::custom(format!("{value} is not a valid size, such as 2GB"));
    bytes.map(Some).ok_or_else(invalid)
}

/// Deserializes a table of scalars into strings, the form that SET accepts.
fn texts<'de, D: Deserializer<'de>>(reader: D) -> Result<BTreeMap<String, String>, D::Error> {
    let text = |(name, value): (String, toml::Value)| match value {
        toml::Value::String(text) => Ok((name, text)),
        toml::Value::Integer(_) | toml::Value::Float(_) | toml::Value::Boolean(_) => {
            Ok((name, value.to_string()))
        }
        _ => Err(D::Error::custom(format!("the value of {name} must be a string or a number"))),
    };
    toml::Table::deserialize(reader)?.into_iter().map(text).collect()
}

/// Sets a setting from text. Tries the text as a TOML value first, and then as a plain string.
fn set(table: &mut toml::Table, setting: &str, text: &str) -> Result<(), String> {
    let readings = [format!("{setting} = {text}").parse::<toml::Table>().ok(), {
        let value = toml::Value::String(text.to_owned());
        Some(toml::Table::from_iter([(setting.to_owned(), value)]))
    }];
    let mut reason = String::new();
    for reading in readings.into_iter().flatten() {
        match Config::deserialize(reading.clone()) {
            Ok(_) => {
                table.extend(reading);
                return Ok(());
            }
            Err(error) => error.message().clone_into(&mut reason),
        }
    }
    Err(reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(
        file: &str,
        environment: &[(&str, &str)],
        flags: &[(String, String)],
    ) -> Result<Config, ConfigError> {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(FILE_NAME), file).unwrap();
        let environment =
            environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        Config::load(directory.path(), None, environment, flags)
    }

    #[test]
    fn flags_override_environment_which_overrides_file() {
        let file = "connections_max = 10\nlog_level = \"warn\"\nlisten = \"127.0.0.1:1\"";
        let environment =
            [("ROTABASE_CONNECTIONS_MAX", "20"), ("ROTABASE_LOG_LEVEL", "debug"), ("OTHER", "x")];
        let config =
            load(file, &environment, &[("connections_max".to_owned(), "30".to_owned())]).unwrap();
        assert_eq!(
            (config.connections_max, config.log_level.as_str(), config.listen.port()),
            (30, "debug", 1)
        );
        assert_eq!(load("", &[], &[]).unwrap(), Config::default());
    }

    #[test]
    fn session_defaults_accept_strings_numbers_and_booleans() {
        let file =
            "[session_defaults]\nstatement_timeout = 30000\ntimezone = \"Asia/Tokyo\"\njit = false";
        let defaults = load(file, &[], &[]).unwrap().session_defaults;
        let expected =
            [("jit", "false"), ("statement_timeout", "30000"), ("timezone", "Asia/Tokyo")];
        assert!(defaults.iter().map(|(name, value)| (name.as_str(), value.as_str())).eq(expected));
    }

    #[test]
    fn an_unknown_setting_is_named() {
        assert!(load("colour = 1", &[], &[]).unwrap_err().to_string().contains("colour"));
        let error = load("", &[("ROTABASE_COLOUR", "1")], &[]).unwrap_err().to_string();
        assert!(error.contains("ROTABASE_COLOUR"), "{error}");
        assert!(load("", &[("ROTABASE_DATA", "/x")], &[]).is_ok());
    }

    #[test]
    fn values_are_checked() {
        for bad in [
            "connections_max = 0",
            "connections_max = 3",
            "message_bytes_max = 1",
            "tls_required = true",
            "tls_key = \"x\"",
            "cluster_key = 'k'\npeer_certificate = 'c'\npeer_key = 'p'\npeer_ca = 'a'",
            "disk_reserve = -1",
            "clock_offset_max = 0",
            "peer_round_trip_ms = 201",
            "listen = \"nowhere\"",
            "auth_local = \"maybe\"",
            "log_level = \"inof\"",
            "session_defaults = { statement_timeout = \"soon\" }",
            "session_defaults = { colour = \"red\" }",
            "session_defaults = { timezone = [1] }",
            "console_plain_networks = [\"10.0.0.0/33\"]",
            "console_hosts = [1]",
        ] {
            assert!(load(bad, &[], &[]).is_err(), "{bad}");
        }
    }

    #[test]
    fn template_parses_and_lists_every_setting() {
        let is_setting = |line: &&str| {
            let name = line.split(" = ").next().unwrap_or_default();
            SETTINGS.iter().any(|setting| setting.name == name)
        };
        let template = template();
        let lines = template.lines().map(|line| line.trim_start_matches("# "));
        let settings: Vec<&str> = lines.filter(is_setting).collect();
        assert_eq!(settings.len(), SETTINGS.len());
        assert!(toml::from_str::<Config>(&settings.join("\n")).is_ok(), "{template}");
        assert_eq!(load(&template, &[], &[]).unwrap(), Config::default());
    }

    #[test]
    fn addresses_may_be_short() {
        let config =
            load("listen = 7500\nhttp = \"localhost\"\npeer = \"plan-db\"", &[], &[]).unwrap();
        let addresses = (config.listen.to_string(), config.http.to_string(), config.peer.unwrap());
        let expected = ("127.0.0.1:7500", "127.0.0.1:7480", "plan-db:7433");
        assert_eq!((&*addresses.0, &*addresses.1, &*addresses.2), expected);
        let flag = [("listen".to_owned(), "7501".to_owned())];
        assert_eq!(load("", &[], &flag).unwrap().listen.port(), 7501);
    }

    #[test]
    fn name_lists_accept_arrays_and_comma_separated_strings() {
        let flag = [("console_hosts".to_owned(), "plan.example, rota.example".to_owned())];
        assert_eq!(load("", &[], &flag).unwrap().console_hosts, ["plan.example", "rota.example"]);
        let config = load("console_hosts = [\"plan.example\"]", &[], &[]).unwrap();
        assert_eq!(config.console_hosts, ["plan.example"]);
    }

    #[test]
    fn reload_keeps_settings_that_need_a_restart() {
        let running = Config { peer: Some("a:1".to_owned()), ..Config::default() };
        let read = load("listen = 1\nconnections_max = 7\nlog_level = \"warn\"", &[], &[]).unwrap();
        let (next, kept) = running.changed_to(&read);
        assert_eq!(kept, ["listen", "peer"]);
        assert_eq!((next.connections_max, next.log_level.as_str()), (7, "warn"));
        assert_eq!((next.listen, &next.peer), (running.listen, &running.peer));
    }

    #[test]
    fn every_setting_is_listed() {
        assert_eq!(Config::default().values()["listen"], "127.0.0.1:7432");
        assert_eq!(Config::default().values()["auth_remote"], "scram");
    }
}
