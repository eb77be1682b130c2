//! Runs a server on an open database, from binding its ports to graceful shutdown. Used by `start`, `demo` and
//! `check`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_console::{Console, ConsoleOptions, PasswordPolicy};
use rotabase_database::internal::cluster::NodeType;
use rotabase_database::internal::database::Database;
use rotabase_database::internal::env::SystemRandom;
use rotabase_database::internal::health::{DatabaseHealth, Health};
use rotabase_database::internal::metrics::Metrics;
use rotabase_engine::db::OpenDirectory;
use rotabase_engine::env::Random as _;
use rotabase_wire::{AuthMethod, AuthPolicy, Listeners, LocalListener, Server, ServerConfig, Tls};
use tokio::net::TcpListener;
use tokio::signal::unix::Signal;

use super::certificates::{Certificates, Presented};
use super::endpoints::Endpoints;
use super::error::CliError;
use super::reload::{Reloader, Source};
use super::{build_info, exposure, notify};
use crate::config::{Config, LISTEN_PORT};
use crate::http::{HttpServer, HttpTls};

/// The file in the data directory to which the server writes its HTTP port.
pub(super) const HTTP_PORT_FILE: &str = "http.port";

/// How long shutdown waits for in-flight HTTP responses.
const HTTP_GRACE: Duration = Duration::from_secs(2);

/// Responds to liveness probes on the HTTP port while the database is closed. A repair can take longer than a supervisor
/// waits.
#[derive(Default)]
pub(crate) struct Probes(Option<HttpServer>);

impl Probes {
    /// Starts to respond, if possible. [`Serving::start`] reports an unusable port.
    pub(crate) async fn start(address: SocketAddr, config: &Config) -> Self {
        let tls = HttpTls::default();
        if let (Some(certificate), Some(key)) = (&config.tls_certificate, &config.tls_key) {
            *tls.write() = Tls::load(certificate, key).ok().as_ref().map(Tls::of_http);
        }
        let listener = TcpListener::bind(address).await;
        Self(listener.and_then(|listener| HttpServer::start_probes(listener, tls)).ok())
    }

    /// Releases the port.
    pub(crate) async fn stop(self) {
        if let Some(server) = self.0 {
            server.shutdown(HTTP_GRACE).await;
        }
    }
}

/// A running server: its PostgreSQL and HTTP listeners and their database.
pub(crate) struct Serving {
    server: Server,
    http: HttpServer,
    database: Database,
    database_health: Arc<DatabaseHealth>,
    reloader: Arc<Reloader>,
    directory: OpenDirectory,
}

impl Serving {
    /// Binds the HTTP port and starts serving an open database.
    pub(crate) async fn start(
        database: Database,
        listeners: Listeners,
        config: &Config,
        source: &Source,
        certificates: Certificates,
    ) -> Result<Self, CliError> {
        // The listeners inherit the supervisor. Their connections do not.
        let supervisor = database.supervisor().clone();
        let started = Self::start_listeners(database, listeners, config, source, certificates);
        supervisor.task(started).await
    }

    async fn start_listeners(
        database: Database,
        listeners: Listeners,
        config: &Config,
        source: &Source,
        certificates: Certificates,
    ) -> Result<Self, CliError> {
        let metrics = Arc::new(Metrics::default());
        let database_health = start_health(&database, &metrics);
        let has_tcp = listeners.has_tcp();
        let http_listener = bind(config.http).await?;
        let port = http_listener.local_addr().map_or(0, |address| address.port());
        let server_config = server_config(config, &certificates.presented());
        let tls = HttpTls::default();
        let console = (config.console && database.node_type() == NodeType::Full)
            .then(|| Console::new(database.clone(), console_options(config), port));
        let backend = Arc::new(database.clone());
        let random = Arc::new(SystemRandom::default());
        let server = Server::start(listeners, backend, server_config, random, &metrics)
            .map_err(|error| CliError::io("start the server", error))?;
        let registry = Arc::downgrade(server.registry());
        let terminate = move |pid| registry.upgrade().is_some_and(|it| it.terminate_session(pid));
        database.serve(server.address(), Box::new(terminate));
        let reloader = Arc::new(Reloader {
            source: source.clone(),
            running: Mutex::new(config.clone()),
            control: server.control(),
            database: database.clone(),
            address: server.address(),
            has_tcp,
            console,
            tls: Arc::clone(&tls),
            certificates: Mutex::new(certificates),
            presented: Mutex::default(),
        });
        reloader.renew_certificates();
        reloader.publish_settings(config);
        // The database must not keep open itself.
        let weak = Arc::downgrade(&reloader);
        database.set_reload_handler(Box::new(move || weak.upgrade().is_some_and(|it| it.reload())));
        let health: Arc<dyn Health> = Arc::<DatabaseHealth>::clone(&database_health);
        let pages = reloader.console.as_ref().map_or_default(Console::router);
        let http = HttpServer::start(http_listener, metrics, health, pages, tls)
            .map_err(|error| CliError::io("start the HTTP server", error))?;
        let port_file = source.data.join(HTTP_PORT_FILE);
        let directory = std::fs::write(&port_file, format!("{}\n", http.address().port()))
            .and_then(|()| OpenDirectory::open(&source.data))
            .map_err(|error| CliError::io(format!("write \"{}\"", port_file.display()), error))?;
        let (address, http_address) = (server.address(), http.address());
        let shown = has_tcp.then_some(tracing::field::display(address));
        tracing::info!(address = shown, http = %http_address, version = env!("CARGO_PKG_VERSION"), "accepting connections");
        build_info::warn_if_unfit();
        exposure::warn(config, address, &database);
        Ok(Self { server, http, database, database_health, reloader, directory })
    }

    /// Returns the PostgreSQL address and the HTTP address.
    pub(crate) fn addresses(&self) -> (SocketAddr, SocketAddr) {
        (self.server.address(), self.http.address())
    }

    /// Returns how local clients reach this server.
    pub(crate) fn endpoints(&self) -> Endpoints {
        let address = self.server.address();
        let socket_directory = self.reloader.running.lock().unix_socket_directory.clone();
        let host = match socket_directory.filter(|_| !self.reloader.has_tcp) {
            // A client takes a host for a directory only if it begins with a slash.
            Some(path) => std::path::absolute(&path).unwrap_or(path).display().to_string(),
            None => reachable(address.ip()).to_string(),
        };
        let http = SocketAddr::new(reachable(self.http.address().ip()), self.http.address().port());
        let scheme = if self.reloader.tls.read().is_some() { "https" } else { "http" };
        let key = self.reloader.console.as_ref().map(Console::key);
        Endpoints {
            host,
            port: address.port(),
            metrics_url: format!("{scheme}://{http}/metrics"),
            console_url: key.map(|key| format!("{scheme}://{http}/?key={key}")),
        }
    }

    /// Serves until `asked` yields a stop signal or the database fails, and then shuts down. Each SIGHUP reloads the
    /// configuration.
    pub(crate) async fn run(
        self,
        asked: impl Future<Output = &'static str>,
        hangups: Option<Signal>,
    ) -> Result<(), CliError> {
        notify::ready();
        let reloading = async {
            if let Some(mut hangups) = hangups {
                while hangups.recv().await.is_some() {
                    self.reloader.reload();
                }
            }
            std::future::pending::<()>().await;
        };
        let failure = tokio::select! {
            name = asked => {
                tracing::info!(signal = name, "stopping");
                None
            }
            reason = self.database_health.wait_for_failure() => Some(reason),
            () = reloading => None,
            () = self.reloader.keep_renewing_certificates() => None,
        };
        let repairs = failure.is_some() && self.database_health.is_closing_for_repair();
        if repairs {
            tracing::error!(reason = failure, "closing the database to repair it");
            notify::repairing();
        } else {
            if let Some(reason) = &failure {
                tracing::error!(reason, "shutting down after an unrecoverable database error");
            }
            notify::stopping(self.reloader.grace());
        }
        self.stop(repairs).await;
        failure.map_or(Ok(()), |reason| Err(CliError::Stopped(reason)))
    }

    async fn stop(self, repairs: bool) {
        let Self { server, http, database, database_health, reloader, directory } = self;
        if !server.shutdown(reloader.grace()).await {
            tracing::warn!("some sessions did not end in time");
        }
        let (address, config) = (http.address(), reloader.running.lock().clone());
        http.shutdown(HTTP_GRACE).await;
        let probes = if repairs { Probes::start(address, &config).await } else { Probes(None) };
        drop((database_health, reloader));
        database.close().await;
        probes.stop().await;
        let _ = std::fs::remove_file(directory.stable_path().join(HTTP_PORT_FILE));
        tracing::info!("stopped");
    }
}

/// A server of the console alone. It has no PostgreSQL port, through which any local user could log in, so the key in
/// its URL is the only way in.
pub(super) struct ConsoleServer {
    http: HttpServer,
    console: Console,
}

impl ConsoleServer {
    /// Starts serving on the configured HTTP address, or on a free port if that is in use.
    pub(super) async fn start(
        database: &Database,
        config: &Config,
        reported_violations: Vec<String>,
        start_page: String,
    ) -> Result<Self, CliError> {
        let listener = bind(free_port(config.http)).await?;
        let port = listener.local_addr().map_or(0, |address| address.port());
        let usual = console_options(config);
        let options =
            ConsoleOptions { is_temporary: true, reported_violations, start_page, ..usual };
        let console = Console::new(database.clone(), options, port);
        let metrics = Arc::new(Metrics::default());
        let health = start_health(database, &metrics);
        let http =
            HttpServer::start(listener, metrics, health, console.router(), HttpTls::default())
                .map_err(|error| CliError::io("start the HTTP server", error))?;
        Ok(Self { http, console })
    }

    /// Returns the console's URL, with its key.
    pub(super) fn url(&self) -> String {
        let http = SocketAddr::new(reachable(self.http.address().ip()), self.http.address().port());
        format!("http://{http}/?key={}", self.console.key())
    }

    pub(super) async fn stop(self) {
        self.http.shutdown(HTTP_GRACE).await;
    }
}

/// Starts to watch the database's health, and publishes its report for the console and other nodes.
fn start_health(database: &Database, metrics: &Arc<Metrics>) -> Arc<DatabaseHealth> {
    let health = DatabaseHealth::start(database.clone(), metrics);
    let version = concat!(env!("CARGO_PKG_VERSION"), " ", env!("ROTABASE_COMMIT"));
    health.publish_report(version.trim_end().to_owned());
    health
}

/// Returns `address` if it can be bound, and otherwise loopback with port 0, which selects a free port.
pub(super) fn free_port(address: SocketAddr) -> SocketAddr {
    match std::net::TcpListener::bind(address) {
        Ok(_) => address,
        Err(_) => SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
    }
}

/// Binds the TCP port for PostgreSQL clients, and the Unix socket if one is configured. With `only_socket`, it binds only
/// the socket in that directory, whose name has the configured port.
pub(super) async fn listen(
    config: &Config,
    only_socket: Option<&Path>,
) -> Result<Listeners, CliError> {
    if let Some(directory) = only_socket {
        let port = Some(config.listen.port()).filter(|port| *port != 0).unwrap_or(LISTEN_PORT);
        return bind_socket(directory, port).await.map(Listeners::Local);
    }

    let tcp = bind(config.listen).await?;
    let Some(directory) = &config.unix_socket_directory else { return Ok(tcp.into()) };
    // The socket's name contains the actual port, which the OS may have just assigned.
    let address = tcp.local_addr().map_err(|error| CliError::io("read the port", error))?;
    Ok(Listeners::Tcp(tcp, Some(bind_socket(directory, address.port()).await?)))
}

/// Fails if the server could not bind its ports or its socket. It releases them again, because clients would
/// otherwise hang in their backlog while the database opens.
pub(super) async fn check_listeners(
    config: &Config,
    only_socket: Option<&Path>,
) -> Result<(), CliError> {
    let _clients = listen(config, only_socket).await?;
    bind(config.http).await.map(drop)
}

async fn bind_socket(directory: &Path, port: u16) -> Result<LocalListener, CliError> {
    let failed = |error| CliError::io(format!("listen in \"{}\"", directory.display()), error);
    let local = LocalListener::bind(directory, port).await.map_err(failed)?;
    tracing::info!(path = %local.path().display(), "listening on the Unix socket");
    Ok(local)
}

async fn bind(address: SocketAddr) -> Result<TcpListener, CliError> {
    TcpListener::bind(address)
        .await
        .map_err(|error| CliError::io(format!("listen on {address}"), error))
}

/// Builds the protocol server's configuration.
pub(super) fn server_config(config: &Config, certificates: &Presented) -> ServerConfig {
    let (mut secret, random) = ([0; 32], SystemRandom::default());
    for part in secret.as_chunks_mut::<8>().0 {
        part.copy_from_slice(&random.next_u64().to_be_bytes());
    }
    ServerConfig {
        connections_max: config.connections_max,
        connections_reserved: config.connections_reserved,
        authentication_timeout: Duration::from_secs(config.authentication_timeout_seconds),
        message_bytes_max: config.message_bytes_max,
        keepalive: Duration::from_secs(config.keepalive_seconds),
        auth: AuthPolicy {
            local: config.auth_local,
            remote: config.auth_remote,
            tls_required: config.tls_required,
            secret,
        },
        tls: certificates.clients.as_deref().map(Tls::of),
        nodes: certificates.peers.as_ref().map(|it| it.server_config()),
    }
}

/// Builds the console's options from the server configuration.
pub(super) fn console_options(config: &Config) -> ConsoleOptions {
    let proof = |method| match method {
        AuthMethod::Trust => PasswordPolicy::Nothing,
        AuthMethod::PasswordIfSet => PasswordPolicy::PasswordIfSet,
        AuthMethod::Scram => PasswordPolicy::Password,
    };
    ConsoleOptions {
        hosts: config.console_hosts.clone(),
        plain_networks: config.plain_networks().unwrap_or_default(),
        trusted_proxies: config.trusted_proxies().unwrap_or_default(),
        proofs: [config.auth_local, config.auth_remote].map(proof),
        directory: config.console_directory.clone(),
        ..ConsoleOptions::default()
    }
}

/// Returns the address at which a local client reaches a listener: loopback for a wildcard address, and otherwise
/// `address` itself.
pub(super) fn reachable(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(address) if address.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(address) if address.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        _ => address,
    }
}
