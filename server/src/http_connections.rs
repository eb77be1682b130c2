//! Limits the number and lifetime of HTTP connections, because any client that reaches the port can open them.
//!
//! An unauthenticated connection serves one request. Browsers that have logged in keep their connections alive. At the
//! limit, a new connection evicts an idle one, so idle clients cannot lock others out. If all are busy, as in a proxy's
//! burst of requests, new connections wait in the kernel's backlog.
//!
//! If a certificate is configured, the same port accepts both TLS and plain HTTP.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::serve::Listener;
use parking_lot::{Mutex, RwLock};
use rotabase_database::internal::HandshakeLog;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

use crate::descriptors::DescriptorBudget;

/// The number of concurrent connections that is allowed at any descriptor limit.
pub(crate) const HTTP_CONNECTIONS_MIN: usize = 64;

/// The maximum number of concurrent connections, if the descriptor limit allows it.
pub(crate) const HTTP_CONNECTIONS_MAX: usize = 512;

/// The maximum lifetime of an unauthenticated connection, from accept to the end of the response.
const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

/// The time after which an idle connection closes. It exceeds the minute for which proxies commonly reuse one.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// The idle time after which a connection can be evicted. A new client needs it to send its request.
const IDLE_GRACE: Duration = Duration::from_millis(100);

/// The age at which an unauthenticated connection can be evicted during its request.
const UNAUTHENTICATED_GRACE: Duration = Duration::from_secs(2);

/// The wait after which a new connection evicts any other, because a WebSocket never becomes idle.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval at which a waiting connection checks for capacity.
const QUEUE_INTERVAL: Duration = Duration::from_millis(5);

/// The delay after a failed `accept`, which usually means that file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;

/// The HTTP server's TLS configuration, if any. It can be replaced while the server runs.
pub type HttpTls = Arc<RwLock<Option<Arc<ServerConfig>>>>;

/// The address and state of an HTTP connection's client.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) address: SocketAddr,
    /// Whether the connection may stay open after its first response. Set once the client has authenticated.
    pub(crate) stays: Arc<AtomicBool>,
    is_encrypted: Arc<AtomicBool>,
    accepted: Instant,
    activity: Arc<Mutex<Activity>>,
}

/// The state that determines whether a connection is idle.
#[derive(Debug, Default)]
struct Activity {
    requests: usize,
    is_upgraded: bool,
    /// Whether a write waits for the client to read.
    is_blocked: bool,
    /// The time of the last write, or of the end of the last request.
    used: Option<Instant>,
}

/// Keeps a connection busy until it is dropped.
pub(crate) struct RunningRequest(Arc<Mutex<Activity>>);

impl Drop for RunningRequest {
    fn drop(&mut self) {
        let mut activity = self.0.lock();
        activity.requests -= 1;
        activity.used = Some(Instant::now());
    }
}

impl Client {
    pub(crate) fn begin_request(&self) -> RunningRequest {
        self.activity.lock().requests += 1;
        RunningRequest(Arc::clone(&self.activity))
    }

    /// Marks the connection as a WebSocket, which is never idle.
    pub(crate) fn upgrade(&self) {
        self.activity.lock().is_upgraded = true;
    }

    /// Returns how long the connection has waited for a request, or zero if it is busy.
    fn idle_time(&self) -> Duration {
        let activity = self.activity.lock();
        if activity.requests > 0 || activity.is_upgraded || activity.is_blocked {
            return Duration::ZERO;
        }
        activity.used.unwrap_or(self.accepted).elapsed()
    }

    pub(crate) fn stays(&self) -> bool {
        self.stays.load(Ordering::Relaxed)
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.is_encrypted.load(Ordering::Relaxed)
    }
}

/// A TCP listener that enforces this module's connection limits.
#[derive(Debug)]
pub(crate) struct LimitedListener {
    listener: TcpListener,
    timeout: Duration,
    idle_timeout: Duration,
    most: usize,
    tls: HttpTls,
    /// The open connections, oldest first. Dropping a sender closes its connection.
    open: VecDeque<(Client, oneshot::Sender<()>)>,
}

impl LimitedListener {
    pub(crate) fn new(listener: TcpListener, tls: HttpTls) -> Self {
        let most = DescriptorBudget::now().http_connections();
        Self {
            listener,
            timeout: HTTP_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            most,
            tls,
            open: VecDeque::new(),
        }
    }

    /// Waits until a connection has closed or has been evicted, if the limit is reached.
    async fn wait_for_capacity(&mut self) {
        let started = Instant::now();
        loop {
            self.open.retain(|(_, connection)| !connection.is_closed());
            if self.open.len() < self.most {
                return;
            }

            let oldest = (started.elapsed() >= QUEUE_TIMEOUT).then_some(0);
            match self.evictable().or(oldest) {
                Some(index) => drop(self.open.remove(index)),
                None => tokio::time::sleep(QUEUE_INTERVAL).await,
            }
        }
    }

    /// Returns the index of the connection that has been idle longest, or else of a slow unauthenticated one.
    fn evictable(&self) -> Option<usize> {
        let clients = || self.open.iter().map(|(client, _)| client);
        let (idle_time, index) = clients().map(Client::idle_time).zip(0..).max()?;
        if idle_time >= IDLE_GRACE {
            return Some(index);
        }
        clients().position(|it| !it.stays() && it.accepted.elapsed() >= UNAUTHENTICATED_GRACE)
    }

    fn admit(&mut self, stream: TcpStream, address: SocketAddr) -> LimitedStream {
        let client = Client {
            address,
            stays: Arc::default(),
            is_encrypted: Arc::default(),
            accepted: Instant::now(),
            activity: Arc::default(),
        };
        let (connection, eviction) = oneshot::channel();
        self.open.push_back((client.clone(), connection));
        let late = Box::pin(tokio::time::sleep(self.timeout));
        let transport = Transport::New(stream, self.tls.read().clone());
        LimitedStream {
            transport,
            client,
            late,
            idle_timeout: self.idle_timeout,
            eviction,
            has_ended: false,
        }
    }
}

impl Listener for LimitedListener {
    type Io = LimitedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (LimitedStream, SocketAddr) {
        loop {
            match self.listener.accept().await {
                Ok((stream, address)) => {
                    // Disable Nagle's algorithm, because responses are small and console users wait for each one.
                    let _ = stream.set_nodelay(true);
                    self.wait_for_capacity().await;
                    return (self.admit(stream, address), address);
                }
                Err(error) => {
                    tracing::warn!(%error, "could not accept an HTTP connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// The transport state of a connection. The client's first byte selects TLS or plain TCP.
enum Transport {
    New(TcpStream, Option<Arc<ServerConfig>>),
    Greeting(Box<Accept<TcpStream>>),
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
    Ended,
}

impl Transport {
    /// Detects the transport and drives any TLS handshake to completion.
    fn settle(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            *self = match std::mem::replace(self, Self::Ended) {
                Self::New(stream, Some(tls)) => {
                    let mut first = [0];
                    let mut buffer = ReadBuf::new(&mut first);
                    match stream.poll_peek(context, &mut buffer) {
                        Poll::Pending => {
                            *self = Self::New(stream, Some(tls));
                            return Poll::Pending;
                        }
                        Poll::Ready(peeked) => _ = peeked?,
                    }

                    if first == [TLS_HANDSHAKE] {
                        Self::Greeting(Box::new(TlsAcceptor::from(tls).accept(stream)))
                    } else {
                        Self::Plain(stream)
                    }
                }
                Self::New(stream, None) => Self::Plain(stream),
                Self::Greeting(mut accept) => match Pin::new(&mut *accept).poll(context) {
                    Poll::Pending => {
                        *self = Self::Greeting(accept);
                        return Poll::Pending;
                    }
                    Poll::Ready(stream) => {
                        static LOG: HandshakeLog = HandshakeLog::new("an HTTP client");
                        Self::Tls(Box::new(
                            stream.inspect_err(|error| LOG.record(None, error, None))?,
                        ))
                    }
                },
                settled => {
                    *self = settled;
                    return Poll::Ready(Ok(()));
                }
            };
        }
    }
}

/// A connection that fails when its deadline passes or a newer connection evicts it.
pub(crate) struct LimitedStream {
    transport: Transport,
    pub(crate) client: Client,
    late: Pin<Box<Sleep>>,
    idle_timeout: Duration,
    eviction: oneshot::Receiver<()>,
    /// Whether a read has reached the end of the stream or failed.
    has_ended: bool,
}

impl LimitedStream {
    /// Fails if the connection has timed out or been evicted. Otherwise registers the task to be woken when either
    /// happens.
    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if self.eviction.is_terminated() || Pin::new(&mut self.eviction).poll(context).is_ready() {
            return Err(io::ErrorKind::TimedOut.into());
        }

        while self.late.as_mut().poll(context).is_ready() {
            let remaining = self.idle_timeout.saturating_sub(self.client.idle_time());
            if !self.client.stays() || remaining.is_zero() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            self.late.as_mut().reset(Instant::now() + remaining);
        }
        Ok(())
    }

    /// Returns the underlying stream once transport detection and any handshake have finished.
    fn stream(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<Pin<&mut (dyn Stream + Unpin)>>> {
        self.check(context)?;
        ready!(self.transport.settle(context))?;
        let stream: &mut (dyn Stream + Unpin) = match &mut self.transport {
            Transport::Plain(stream) => stream,
            Transport::Tls(stream) => {
                self.client.is_encrypted.store(true, Ordering::Relaxed);
                &mut **stream
            }
            _ => return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        };
        Poll::Ready(Ok(Pin::new(stream)))
    }
}

trait Stream: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Stream for T {}

impl AsyncRead for LimitedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let filled = buffer.filled().len();
        let result = ready!(ready!(self.stream(context))?.poll_read(context, buffer));
        // hyper never starts the handler of a request if it finds the end of the stream directly behind it. Report the
        // end one poll later, so that a save starts even if its browser has already left.
        if buffer.filled().len() == filled && !std::mem::replace(&mut self.has_ended, true) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(result)
    }
}

impl AsyncWrite for LimitedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(self.stream(context))?.poll_write(context, bytes);

        let mut activity = self.client.activity.lock();
        activity.is_blocked = written.is_pending();
        activity.used = Some(Instant::now());
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_flush(context),
            Transport::Tls(stream) => {
                // TLS buffers the end of a response, so only the flush waits for a slow client.
                let flushed = Pin::new(stream).poll_flush(context);
                self.client.activity.lock().is_blocked = flushed.is_pending();
                flushed
            }
            // Nothing was written.
            _ => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::New(stream, _) | Transport::Plain(stream) => {
                Pin::new(stream).poll_shutdown(context)
            }
            Transport::Tls(stream) => Pin::new(stream).poll_shutdown(context),
            Transport::Greeting(_) | Transport::Ended => Poll::Ready(Ok(())),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    async fn listener(timeout: Duration) -> LimitedListener {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        LimitedListener {
            timeout,
            idle_timeout: timeout,
            most: 2,
            ..LimitedListener::new(listener, HttpTls::default())
        }
    }

    /// Returns both ends of a new connection.
    async fn connect(listener: &mut LimitedListener, stays: bool) -> (TcpStream, LimitedStream) {
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (served, _) = listener.accept().await;
        served.client.stays.store(stays, Ordering::Relaxed);
        (client, served)
    }

    async fn is_open(served: &mut LimitedStream) -> bool {
        tokio::time::timeout(Duration::from_millis(60), served.read_u8()).await.is_err()
    }

    #[tokio::test]
    async fn idle_connection_is_evicted_before_an_older_busy_one() {
        let mut listener = listener(Duration::from_mins(1)).await;
        let (_first, mut busy) = connect(&mut listener, true).await;
        let _request = busy.client.begin_request();
        let (_second, mut idle) = connect(&mut listener, true).await;

        connect(&mut listener, false).await;
        assert!(!is_open(&mut idle).await);
        assert!(is_open(&mut busy).await);
    }

    #[tokio::test]
    async fn unauthenticated_connection_times_out() {
        let mut listener = listener(Duration::from_millis(20)).await;
        let (_client, mut served) = connect(&mut listener, false).await;
        assert_eq!(served.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn authenticated_connection_times_out_only_while_idle() {
        let mut listener = listener(Duration::from_millis(20)).await;
        let (_client, mut served) = connect(&mut listener, true).await;
        let request = served.client.begin_request();
        assert!(is_open(&mut served).await);

        drop(request);
        assert_eq!(served.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
