//! Limits the number and lifetime of HTTP connections, because any client that reaches the port can open them.
//!
//! An unauthenticated connection serves one request. At the limit, a new connection evicts the oldest one, so idle
//! clients cannot lock others out. Browsers that have logged in keep their connections alive.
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
use parking_lot::RwLock;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::Sleep;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

use crate::descriptors::DescriptorBudget;

/// The maximum number of concurrent unauthenticated connections.
pub(crate) const HTTP_UNAUTHENTICATED_MAX: usize = 64;

/// The maximum number of concurrent connections, if the descriptor limit allows it.
pub(crate) const HTTP_CONNECTIONS_MAX: usize = 512;

/// The maximum lifetime of an unauthenticated connection, from accept to the end of the response.
const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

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
}

impl Client {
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
    most: usize,
    tls: HttpTls,
    /// The open connections, oldest first. Dropping a sender closes its connection.
    open: VecDeque<(Client, oneshot::Sender<()>)>,
}

impl LimitedListener {
    pub(crate) fn new(listener: TcpListener, tls: HttpTls) -> Self {
        let most = DescriptorBudget::now().http_connections();
        Self { listener, timeout: HTTP_TIMEOUT, most, tls, open: VecDeque::new() }
    }

    fn admit(&mut self, stream: TcpStream, address: SocketAddr) -> LimitedStream {
        self.open.retain(|(_, connection)| !connection.is_closed());
        let is_stranger = |(client, _): &(Client, _)| !client.stays();
        let strangers = self.open.iter().filter(|it| is_stranger(it)).count();
        if strangers >= HTTP_UNAUTHENTICATED_MAX || self.open.len() >= self.most {
            let oldest = self.open.iter().position(is_stranger).unwrap_or(0);
            // Dropping the sender closes the connection.
            self.open.remove(oldest);
        }
        let client = Client { address, stays: Arc::default(), is_encrypted: Arc::default() };
        let (connection, eviction) = oneshot::channel();
        self.open.push_back((client.clone(), connection));
        let late = Box::pin(tokio::time::sleep(self.timeout));
        let transport = Transport::New(stream, self.tls.read().clone());
        LimitedStream { transport, client, late, eviction, has_ended: false }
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
                    Poll::Ready(stream) => Self::Tls(Box::new(stream?)),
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
    client: Client,
    late: Pin<Box<Sleep>>,
    eviction: oneshot::Receiver<()>,
    /// Whether a read has reached the end of the stream or failed.
    has_ended: bool,
}

impl LimitedStream {
    /// Returns the connection's client.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Fails if the connection has timed out or been evicted. Otherwise registers the task to be woken when either
    /// happens.
    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        let is_evicted = Pin::new(&mut self.eviction).poll(context).is_ready();
        let is_late = !self.client.stays() && self.late.as_mut().poll(context).is_ready();
        if is_evicted || is_late {
            return Err(io::ErrorKind::TimedOut.into());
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
        ready!(self.stream(context))?.poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_flush(context),
            Transport::Tls(stream) => Pin::new(stream).poll_flush(context),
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
        LimitedListener { timeout, ..LimitedListener::new(listener, HttpTls::default()) }
    }

    #[tokio::test]
    async fn oldest_connection_is_evicted_at_the_limit() {
        let mut listener = listener(Duration::from_mins(1)).await;
        let address = listener.local_addr().unwrap();
        let (mut clients, mut served) = (Vec::new(), Vec::new());
        for _ in 0..=HTTP_UNAUTHENTICATED_MAX {
            clients.push(TcpStream::connect(address).await.unwrap());
            served.push(listener.accept().await.0);
        }
        let ended = served[0].read_u8().await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
        let goes_on = tokio::time::timeout(Duration::from_millis(20), served[1].read_u8()).await;
        assert!(goes_on.is_err(), "the second oldest is still there");
    }

    #[tokio::test]
    async fn idle_connection_times_out() {
        let mut listener = listener(Duration::from_millis(20)).await;
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut served, _) = listener.accept().await;
        assert_eq!(served.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
