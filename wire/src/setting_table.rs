//! The description, unit and restart requirement of each setting in `rotabase.toml`. Every field of [`Config`] needs a
//! row here.

use rotabase_queries::catalog::ServerSettingRow;

use crate::config::Config;

/// The metadata of a setting, used in `rotabase.settings` and the configuration template.
#[derive(Debug)]
pub(crate) struct SettingInfo {
    pub(crate) name: &'static str,
    unit: Option<&'static str>,
    /// Whether a change takes effect only after a restart.
    pub(crate) needs_restart: bool,
    pub(crate) description: &'static str,
    /// An example value for a setting that has no default.
    pub(crate) example: Option<&'static str>,
}

const fn info(
    name: &'static str,
    unit: Option<&'static str>,
    needs_restart: bool,
    description: &'static str,
    example: Option<&'static str>,
) -> SettingInfo {
    SettingInfo { name, unit, needs_restart, description, example }
}

/// All settings, in the order of the configuration template.
#[rustfmt::skip]
pub(crate) const SETTINGS: &[SettingInfo] = &[
    info("listen", None, true, "Where PostgreSQL clients connect; port 0 picks a free one.", None),
    info("unix_socket_directory", None, true, "The directory of the socket for clients on this machine, relative to the data directory.", Some("/tmp")),
    info("http", None, true, "Where the console, metrics and health are served; port 0 picks a free one.", None),
    info("console", None, true, "Whether the console is served there.", None),
    info("console_hosts", None, false, "The names under which browsers reach the console, beside addresses and localhost.", None),
    info("console_plain_networks", None, false, "The networks whose browsers may use the console without TLS, as [\"10.0.0.0/8\"].", None),
    info("console_trusted_proxies", None, false, "Addresses or networks of reverse proxies whose X-Forwarded-For and X-Forwarded-Proto headers identify a console client.", None),
    info("console_directory", None, true, "Where the console's files are read from while they are worked on; none for those of the program.", Some("console/assets")),
    info("peer", None, true, "Where other nodes of the cluster reach this one; it listens there.", Some("10.0.0.1:7433")),
    info("peer_certificate", None, true, "The certificate chain that this node shows to other nodes, a PEM file.", Some("node.crt")),
    info("peer_key", None, true, "The key of that certificate, a PEM file.", Some("node.key")),
    info("peer_ca", None, true, "The authority that all nodes' certificates are of, a PEM file.", Some("nodes-ca.crt")),
    info("peer_round_trip_ms", Some("ms"), true, "Longest round-trip time between cluster nodes, from 1 to 200 milliseconds. Heartbeat and election timeouts scale with it.", None),
    info("connections_max", Some("sessions"), false, "The sessions there may be, those for administrators included.", None),
    info("connections_reserved", Some("sessions"), false, "How many of them are kept for administrators.", None),
    info("authentication_timeout_seconds", Some("s"), false, "How long a client may take to log in.", None),
    info("message_bytes_max", Some("B"), false, "The longest message that is taken from a client; it bounds the length of a statement.", None),
    info("keepalive_seconds", Some("s"), false, "After which silence TCP asks whether a client is still there.", None),
    info("shutdown_grace_seconds", Some("s"), false, "How long a clean stop may wait for sessions to end.", None),
    info("auth_local", None, false, "What clients on this machine have to prove: trust, password-if-set or scram.", None),
    info("auth_remote", None, false, "What all other clients have to prove.", None),
    info("tls_certificate", None, false, "The certificate chain that clients are shown, a PEM file; none is no TLS.", Some("server.crt")),
    info("tls_key", None, false, "The key of that certificate, a PEM file.", Some("server.key")),
    info("tls_required", None, false, "Whether all clients have to use TLS but those of the socket in the file system.", None),
    info("consistency", None, false, "What SELECT sees in sessions that do not say so: session, eventual or strong.", None),
    info("session_defaults", None, false, "Settings that every session begins with, as { timezone = \"Europe/Berlin\" }.", None),
    info("storage_cache_bytes", Some("B"), true, "The memory that the storage engine may use for blocks and unwritten rows.", None),
    info("aggregate_cache_bytes", Some("B"), true, "The memory that aggregates may take.", None),
    info("work_bytes", Some("B"), false, "The memory that the sorts and hashes of one statement may take.", None),
    info("spill_bytes", Some("B"), false, "What the temporary files of one statement may take on disk.", None),
    info("history_retention_seconds", Some("s"), true, "For how long what has changed is kept to show past instants without a replay of the log.", None),
    info("past_bytes_max", Some("B"), true, "What the schedule as of past instants may take on disk.", None),
    info("disk_reserve", Some("B"), true, "What stays free on the disk: where less is, writes are refused and reading goes on; by default 1 GiB, and a twentieth of a smaller disk.", Some("1GB")),
    info("clock_offset_max", Some("s"), true, "By how much the clocks of a cluster's nodes may differ.", None),
    info("log_archive", None, true, "Archive for old log entries: a directory (relative to the data directory), s3://, gs:// or az://.", Some("s3://bucket/folder")),
    info("log_keep", None, true, "How old it is then.", None),
    info("log_level", None, false, "How much is logged: error, warn, info, debug, trace, or a filter as rotabase=debug,info.", None),
    info("log_format", None, true, "How log lines look: text or json.", None),
];

/// Returns the rows of `rotabase.settings` for a configuration.
pub(crate) fn rows(config: &Config) -> Vec<ServerSettingRow> {
    let (values, defaults) = (config.values(), Config::default().values());
    let row = |setting: &SettingInfo| ServerSettingRow {
        name: setting.name.to_owned(),
        value: values.get(setting.name).map(|value| without_secret(value)).unwrap_or_default(),
        description: setting.description.to_owned(),
        unit: setting.unit,
        default: defaults.get(setting.name).cloned(),
        needs_restart: setting.needs_restart,
    };
    SETTINGS.iter().map(row).collect()
}

/// Masks the password in a URL, as in `https://user:***@host`. No other value holds a secret, because key settings
/// contain only file paths.
fn without_secret(value: &str) -> String {
    let Some((scheme, rest)) = value.split_once("://") else { return value.to_owned() };
    let authority = rest.split('/').next().unwrap_or_default();
    match authority.rsplit_once('@') {
        Some((user, _)) if user.contains(':') => {
            let name = user.split(':').next().unwrap_or_default();
            format!("{scheme}://{name}:***{}", &rest[user.len()..])
        }
        _ => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_has_its_row() {
        let complete: String = SETTINGS
            .iter()
            .filter_map(|it| Some(format!("{} = \"{}\"\n", it.name, it.example?)))
            .collect();
        let complete: Config = toml::from_str(&complete).expect("examples are values");
        let names: Vec<String> = complete.values().into_keys().collect();
        let mut rows: Vec<&str> = SETTINGS.iter().map(|it| it.name).collect();
        rows.sort_unstable();
        assert_eq!(names, rows);
    }

    #[test]
    fn url_passwords_are_masked() {
        assert_eq!(without_secret("s3://bucket/a"), "s3://bucket/a");
        assert_eq!(without_secret("https://me:pass@host/a@b"), "https://me:***@host/a@b");
        assert_eq!(without_secret("server.key"), "server.key");
    }
}
