//! The listener. It accepts connections and runs each in its own task, so that a failure of one does not affect the
//! others.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use pgwire::api::auth::sasl::scram::ScramServerAuth;
use rotabase_database::internal::metrics::{Metrics, float};
use rotabase_database::internal::session::{Backend, SessionApi, SessionStart};
use rotabase_engine::env::Random;
use rotabase_engine::supervision::supervised;
use rotabase_queries::error::{SqlError, error};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tracing::Instrument;

use crate::auth::{AuthMethod, AuthPolicy, AuthRequest, authenticate};
use crate::connection::Connection;
use crate::failure::{Failure, Outcome};
use crate::limits::{CONNECTIONS_STARTING_MAX, REJECTION_TIMEOUT};
use crate::link::Link;
use crate::local::LocalListener;
use crate::metrics::ProtocolMetrics;
use crate::output::Output;
use crate::registry::{Registration, Registry};
use crate::startup::{StartedConnection, greet, put_negotiation};
use crate::stream::Stream;
use crate::tls::Tls;

/// The pause after a failed accept, which usually means that file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The configuration of a PostgreSQL protocol server.
#[derive(Debug)]
pub struct ServerConfig {
    /// The maximum number of sessions, including the reserved ones.
    pub connections_max: usize,
    /// The number of sessions reserved for superusers.
    pub connections_reserved: usize,
    /// How long a client may take to log in.
    pub authentication_timeout: Duration,
    /// The maximum message size after authentication.
    pub message_bytes_max: usize,
    /// The idle time after which TCP keepalive probes start.
    pub keepalive: Duration,
    /// The authentication rules.
    pub auth: AuthPolicy,
    /// The TLS configuration for clients, if the server has a certificate.
    pub tls: Option<Tls>,
    /// The mutual TLS configuration for connections from other nodes, if nodes have certificates.
    pub nodes: Option<Arc<tokio_rustls::rustls::ServerConfig>>,
}

/// The sockets on which the server accepts clients.
#[derive(Debug)]
pub enum Listeners {
    /// A TCP port, and optionally a Unix socket.
    Tcp(TcpListener, Option<LocalListener>),
    /// Only a Unix socket, so that the permissions of its directory decide who can connect.
    Local(LocalListener),
}

impl From<TcpListener> for Listeners {
    fn from(tcp: TcpListener) -> Self {
        Self::Tcp(tcp, None)
    }
}

impl Listeners {
    /// Whether clients can connect over TCP.
    pub fn has_tcp(&self) -> bool {
        matches!(self, Self::Tcp(..))
    }

    fn address(&self) -> io::Result<SocketAddr> {
        match self {
            Self::Tcp(tcp, _) => tcp.local_addr(),
            Self::Local(local) => Ok((Ipv4Addr::LOCALHOST, local.port()).into()),
        }
    }

    /// Accepts the next connection. The address is `None` for the Unix socket.
    async fn accept(&self) -> io::Result<(Stream, Option<SocketAddr>)> {
        let from_tcp = |(socket, peer)| (Stream::Plain(socket), Some(peer));
        let from_local = |socket| (Stream::Local(socket), None);
        match self {
            Self::Tcp(tcp, None) => tcp.accept().await.map(from_tcp),
            Self::Local(local) => local.accept().await.map(from_local),
            Self::Tcp(tcp, Some(local)) => tokio::select! {
                accepted = tcp.accept() => accepted.map(from_tcp),
                accepted = local.accept() => accepted.map(from_local),
            },
        }
    }
}

/// The current configuration. Each connection keeps the one that was current when it was accepted.
type CurrentConfig = RwLock<Arc<ServerConfig>>;

/// A running server.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    config: Arc<CurrentConfig>,
    registry: Arc<Registry>,
    stop: watch::Sender<bool>,
    listener: JoinHandle<()>,
}

struct ServerState<B> {
    backend: Arc<B>,
    config: Arc<CurrentConfig>,
    registry: Arc<Registry>,
    metrics: Arc<ProtocolMetrics>,
}

impl Server {
    /// Starts accepting connections on sockets that are already bound.
    pub fn start<B: Backend>(
        listeners: Listeners,
        backend: Arc<B>,
        config: ServerConfig,
        random: Arc<dyn Random>,
        metrics: &Arc<Metrics>,
    ) -> io::Result<Self> {
        let address = listeners.address()?;
        let registry = Registry::new(config.connections_max, config.connections_reserved, random);
        let counted = Arc::clone(&registry);
        metrics.gauge("rotabase_sessions", "Open sessions.", move || float(counted.sessions()));
        let counters = ProtocolMetrics::new(metrics);
        let config = Arc::new(RwLock::new(Arc::new(config)));
        let shared = Arc::new(ServerState {
            backend,
            config: Arc::clone(&config),
            registry: Arc::clone(&registry),
            metrics: counters,
        });
        let (stop, stopped) = watch::channel(false);
        let listener = tokio::spawn(supervised(accept(listeners, shared, stopped)));
        Ok(Self { address, config, registry, stop, listener })
    }

    /// Returns a handle for reconfiguring the running server.
    pub fn control(&self) -> ServerControl {
        ServerControl { config: Arc::clone(&self.config), registry: Arc::clone(&self.registry) }
    }

    /// Returns the address of the TCP listener. Without one, returns loopback with the port that names the socket.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the registry of connections.
    pub fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// Stops accepting, terminates all sessions and waits up to `grace` for them. Returns whether all have ended.
    pub async fn shutdown(self, grace: Duration) -> bool {
        self.stop.send_replace(true);
        let _ = self.listener.await;
        self.registry.terminate_all();
        tokio::time::timeout(grace, self.registry.wait_until_empty()).await.is_ok()
    }
}

/// A handle for reconfiguring a running server.
#[derive(Clone, Debug)]
pub struct ServerControl {
    config: Arc<CurrentConfig>,
    registry: Arc<Registry>,
}

impl ServerControl {
    /// Replaces the configuration for new connections. Existing connections are not affected.
    pub fn configure(&self, mut config: ServerConfig) {
        self.registry.set_limits(config.connections_max, config.connections_reserved);
        let mut current = self.config.write();
        // Keep the secret, so that an unknown role's mock SCRAM salt stays the same and does not reveal that the role
        // is missing.
        config.auth.secret = current.auth.secret;
        *current = Arc::new(config);
    }
}

async fn accept<B: Backend>(
    listeners: Listeners,
    shared: Arc<ServerState<B>>,
    mut stopped: watch::Receiver<bool>,
) {
    loop {
        let accepted = tokio::select! {
            accepted = listeners.accept() => accepted,
            _ = stopped.wait_for(|stopped| *stopped) => return,
        };

        match accepted {
            Ok((stream, peer)) => {
                shared.metrics.connections.add(1);
                let registration = shared.registry.register();
                let address = peer.map(tracing::field::display);
                let span = tracing::debug_span!(
                    "session",
                    session = registration.slot().pid,
                    peer = address
                );
                tokio::spawn(
                    connect(Arc::clone(&shared), stream, peer, registration).instrument(span),
                );
            }
            Err(error) => {
                tracing::warn!(%error, "could not accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Runs one connection from startup to close.
async fn connect<B: Backend>(
    shared: Arc<ServerState<B>>,
    stream: Stream,
    peer: Option<SocketAddr>,
    registration: Registration,
) {
    let config = Arc::clone(&shared.config.read());
    if let Stream::Plain(socket) = &stream {
        let keepalive = TcpKeepalive::new().with_time(config.keepalive);
        let _ = socket.set_nodelay(true);
        let _ = SockRef::from(socket).set_tcp_keepalive(&keepalive);
    }
    if shared.registry.is_full(CONNECTIONS_STARTING_MAX) {
        return reject_when_full(&shared, &config, stream).await;
    }
    let wakeup = Arc::clone(registration.slot());
    let begun = tokio::select! {
        begun = tokio::time::timeout(config.authentication_timeout, begin(&shared, &config, stream, peer, registration)) => {
            begun.unwrap_or(None)
        }
        () = wakeup.wakeup.notified() => None,
    };
    if let Some(connection) = begun {
        tracing::debug!("session opened");
        connection.run().await;
        tracing::debug!("session closed");
    }
}

/// Rejects a connection because the server is full. A cancel request is still processed.
async fn reject_when_full<B>(shared: &ServerState<B>, config: &ServerConfig, stream: Stream) {
    let full = error!(TOO_MANY_CONNECTIONS, "sorry, too many clients already");
    if shared.registry.is_out_of_descriptors() {
        return refuse(shared, stream, &full).await;
    }
    let greeting = tokio::time::timeout(REJECTION_TIMEOUT, greet(stream, config, &shared.registry));
    match greeting.await {
        Ok(Ok(greeting)) => refuse(shared, greeting.stream, &full).await,
        Ok(Err(Some((stream, error)))) => refuse(shared, stream, &error).await,
        _ => {}
    }
}

/// Runs startup and authentication and opens the session. Returns `None` for a cancel request, a disconnect or a
/// rejection, which it has already sent.
async fn begin<B: Backend>(
    shared: &ServerState<B>,
    config: &ServerConfig,
    stream: Stream,
    peer: Option<SocketAddr>,
    registration: Registration,
) -> Option<Connection<B::Session>> {
    let greeting = match greet(stream, config, &shared.registry).await {
        Ok(greeting) => greeting,
        Err(refusal) => {
            let (stream, error) = refusal?;
            refuse(shared, stream, &error).await;
            return None;
        }
    };

    let StartedConnection { stream, input, packet, is_node } = greeting;
    let encrypted = matches!(stream, Stream::Tls(_));
    // Channel binding works only with the certificate that is presented to clients, not with the node certificate.
    let bound =
        config.tls.as_ref().filter(|_| encrypted && !is_node).and_then(|tls| tls.scram.as_ref());
    let mut link = Link::new(stream, input, registration, Arc::clone(&shared.metrics));
    if packet.negotiate {
        put_negotiation(&mut link.output, &packet);
    }

    let user = packet.user.clone();
    let key_bytes = if packet.minor == 0 { 4 } else { crate::limits::CANCEL_KEY_BYTES };
    let start = SessionStart {
        user: packet.user,
        database: packet.database,
        settings: packet.settings,
        pid: link.slot().pid,
        peer,
        tls: encrypted,
        may_follow: is_node || config.nodes.is_none(),
    };

    match open(shared, config, &mut link, start, bound).await {
        Ok(session) => {
            tracing::debug!(user, "authenticated");
            let mut connection = Connection::new(link, session, Arc::clone(&shared.metrics));
            connection.greet(key_bytes);
            connection.link.input.raise_limit(config.message_bytes_max);
            Some(connection)
        }
        Err(failure) => {
            if let Failure::Fatal(error) | Failure::Statement(error) = failure {
                rotabase_database::internal::log_refused_login(&user, peer, None, &error);
                shared.metrics.connections_refused.add(1);
                shared.metrics.error(error.state);
                link.output.fatal(&error);
            }

            link.close().await;
            None
        }
    }
}

/// Authenticates a client and opens its session.
async fn open<B: Backend>(
    shared: &ServerState<B>,
    config: &ServerConfig,
    link: &mut Link,
    start: SessionStart,
    bound: Option<&ScramServerAuth>,
) -> Outcome<B::Session> {
    shared.backend.prepare_login().await;
    let login = shared.backend.login(&start.user);
    let verifier = login.as_ref().and_then(|login| login.verifier.clone());
    let is_local = start.peer.is_none_or(|peer| peer.ip().to_canonical().is_loopback());
    // Traffic on the Unix socket never leaves the host.
    let is_private = start.tls || start.peer.is_none();
    let bootstrap = shared.backend.login(rotabase_database::internal::roles::BOOTSTRAP_ROLE);
    let (user, requires_passwords) = (&start.user, shared.backend.requires_passwords());
    let claim =
        AuthRequest { user, login, bootstrap, requires_passwords, is_local, is_private, bound };
    let superuser = authenticate(link, &config.auth, claim).await?;
    if !(shared.backend.is_replication(&start) && link.registration.admit_replication()) {
        link.registration.admit(superuser).map_err(Failure::fatal)?;
    }

    let user = start.user.clone();
    let session = shared.backend.connect(start).await.map_err(Failure::fatal)?;

    // The client sets the pace of the exchange, during which another role can take the name. Check after connecting,
    // because the session keeps its role from then on.
    let current = shared.backend.login(&user).and_then(|login| login.verifier);
    if config.auth.method(is_local) != AuthMethod::Trust && current != verifier {
        session.close().await;
        let error = error!(INVALID_PASSWORD, "password authentication failed for user \"{user}\"")
            .with_detail("The role or its password changed during the login.")
            .with_hint("Connect again.");
        return Err(Failure::fatal(error));
    }
    Ok(session)
}

/// Sends a FATAL error and closes the connection.
async fn refuse<B>(shared: &ServerState<B>, mut stream: Stream, error: &SqlError) {
    shared.metrics.connections_refused.add(1);
    shared.metrics.error(error.state);
    let mut output = Output::default();
    output.fatal(error);
    let _ = stream.write(output.bytes()).await;
    let _ = stream.shutdown().await;
}

impl<S: SessionApi> Connection<S> {
    /// Completes startup by sending AuthenticationOk, the parameter statuses and the cancel key.
    fn greet(&mut self, key_bytes: usize) {
        let output = &mut self.link.output;
        output.authentication(0, "");
        for (name, value) in self.session.reported_parameters() {
            output.parameter_status(&name, &value);
        }
        let slot = Arc::clone(self.link.slot());
        self.link.output.backend_key(slot.pid, &slot.key[..key_bytes]);
    }
}
