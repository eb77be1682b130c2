//! Reloads a running server's configuration, on SIGHUP or `pg_reload_conf()`, and its renewed certificates.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_console::Console;
use rotabase_database::internal::database::{Database, SessionDefaults};
use rotabase_database::internal::publish_certificates;
use rotabase_wire::{ServerControl, Tls};

use super::certificates::{Certificates, Presented};
use super::error::CliError;
use super::logging;
use super::serve::{console_options, server_config};
use crate::config::{Config, ConfigError};
use crate::descriptors::DescriptorBudget;
use crate::http::HttpTls;
use crate::{environment, setting_table};

/// The interval at which the ports take over renewed certificates.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// The sources of a configuration, kept for reloading.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) data: PathBuf,
    pub(crate) file: Option<PathBuf>,
    /// The settings from the command line, which take precedence.
    pub(crate) flags: Vec<(String, String)>,
}

impl Source {
    /// Loads the configuration from the file, the environment and the flags.
    pub(crate) fn load(&self) -> Result<Config, ConfigError> {
        Config::load(&self.data, self.file.as_deref(), environment::settings()?, &self.flags)
    }
}

/// A running server's configuration, and the components that a reload must update.
pub(crate) struct Reloader {
    pub(crate) source: Source,
    pub(crate) running: Mutex<Config>,
    pub(crate) control: ServerControl,
    pub(crate) database: Database,
    pub(crate) address: SocketAddr,
    /// Whether the server listens on `address`, or only on its Unix socket.
    pub(crate) has_tcp: bool,
    pub(crate) console: Option<Console>,
    /// The TLS configuration of the HTTP server.
    pub(crate) tls: HttpTls,
    pub(crate) certificates: Mutex<Certificates>,
    /// The certificates that the PostgreSQL and HTTP ports use.
    pub(crate) presented: Mutex<Presented>,
}

impl Reloader {
    /// Reloads the configuration and applies the settings that need no restart. If it has an error, changes nothing and
    /// returns `false`.
    pub(crate) fn reload(&self) -> bool {
        tracing::info!("reloading the configuration");
        let mut running = self.running.lock();
        match self.change(&running) {
            Ok(next) => {
                *running = next;
                true
            }
            Err(error) => {
                tracing::error!(
                    "the configuration contains errors; no changes were applied: {error}"
                );
                false
            }
        }
    }

    fn change(&self, running: &Config) -> Result<Config, CliError> {
        let mut read = self.source.load()?;
        DescriptorBudget::now().fit(&mut read);
        let (next, kept) = running.changed_to(&read);
        // Load the certificates first, so that a failure changes nothing.
        let mut certificates = self.certificates.lock();
        certificates.reload(&next)?;
        for name in kept {
            tracing::warn!("parameter \"{name}\" cannot be changed without restarting the server");
        }
        let before = running.values();
        for (name, value) in next.values().iter().filter(|(name, it)| before.get(*name) != Some(it))
        {
            tracing::info!("parameter \"{name}\" changed to \"{value}\"");
        }
        logging::follow(&next);
        if let Some(console) = &self.console {
            console.configure(console_options(&next));
        }
        self.configure_ports(&next, certificates.presented());
        self.database.set_session_defaults(SessionDefaults {
            consistency: next.consistency,
            settings: next.session_defaults.clone().into_iter().collect(),
            work_bytes: next.work_bytes,
            spill_bytes: next.spill_bytes,
        });
        self.publish_settings(&next);
        Ok(next)
    }

    /// Calls [`Self::renew_certificates`] periodically, and never returns.
    pub(crate) async fn keep_renewing_certificates(&self) {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            self.renew_certificates();
        }
    }

    /// Passes renewed certificates to the ports and to the metrics.
    pub(crate) fn renew_certificates(&self) {
        let running = self.running.lock();
        let presented = self.certificates.lock().presented();
        if !presented.is_same(&self.presented.lock()) {
            self.configure_ports(&running, presented);
        }
    }

    fn configure_ports(&self, config: &Config, presented: Presented) {
        let server = server_config(config, &presented);
        *self.tls.write() = server.tls.as_ref().map(Tls::of_http);
        self.control.configure(server);

        publish_certificates(&self.database, presented.reports());
        *self.presented.lock() = presented;
    }

    /// Publishes the effective settings to `SHOW` and the system catalog.
    pub(crate) fn publish_settings(&self, config: &Config) {
        self.database.set_shown_settings(shown_settings(config, self));
        let effective = Config { node_type: Some(self.database.node_type()), ..config.clone() };
        self.database.set_server_settings(setting_table::rows(&effective));
    }

    /// Returns the grace period that sessions get at shutdown.
    pub(crate) fn grace(&self) -> Duration {
        Duration::from_secs(self.running.lock().shutdown_grace_seconds)
    }
}

/// Returns the server's values for the PostgreSQL settings that `SHOW` reports.
fn shown_settings(config: &Config, server: &Reloader) -> Vec<(&'static str, String)> {
    let (data, address) = (&server.source.data, server.address);
    let shown = |path: &Path| path.display().to_string();
    let directory = std::path::absolute(data).map_or_else(|_| shown(data), |path| shown(&path));
    let ssl = if config.tls_certificate.is_some() { "on" } else { "off" };
    vec![
        ("data_directory", directory),
        ("listen_addresses", if server.has_tcp { address.ip().to_string() } else { String::new() }),
        ("max_connections", config.connections_max.to_string()),
        ("port", address.port().to_string()),
        ("ssl", ssl.to_owned()),
        ("superuser_reserved_connections", config.connections_reserved.to_string()),
        ("unix_socket_directories", config.unix_socket_directory.as_deref().map_or_default(shown)),
    ]
}
