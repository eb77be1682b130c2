//! TLS for connections to the node being backed up. As in libpq, the server's certificate is verified only on request.

use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::client::TlsStream as Encrypted;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::{TlsConnector, rustls};

use crate::state::cluster::{TlsError, certificates, client_tls, private_key};

/// The certificate files and the verification mode of a client.
#[derive(Clone, Debug, Default)]
pub(crate) struct Certificates {
    /// The certificate authority that signed the server's certificate.
    pub(super) authority: Option<PathBuf>,
    pub(super) certificate: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
    /// Whether the server's certificate must be signed by `authority` and match the host name.
    pub(super) verifies: bool,
}

/// A TLS client configuration for `tokio_postgres`.
#[derive(Clone)]
pub(crate) struct Encryption(Arc<ClientConfig>);

impl Certificates {
    /// Loads the files and builds the TLS client configuration.
    pub(crate) fn encryption(&self) -> Result<Encryption, TlsError> {
        if self.verifies && self.authority.is_none() {
            return Err(TlsError::File {
                path: "~/.postgresql/root.crt".to_owned(),
                reason: "sslmode=verify-ca and verify-full need sslrootcert or PGSSLROOTCERT"
                    .to_owned(),
            });
        }
        let builder = client_tls::builder(self.authority.as_deref())?;
        let mut config = match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => {
                let mut config =
                    builder.with_client_auth_cert(certificates(certificate)?, private_key(key)?)?;
                config.alpn_protocols = vec![crate::state::cluster::NODE_PROTOCOL.to_vec()];
                config
            }
            _ => builder.with_no_client_auth(),
        };
        // Also offer `postgresql`, because a server without peer certificates rejects a client that offers only the
        // ALPN protocol for connections between nodes.
        config.alpn_protocols.push(b"postgresql".to_vec());
        Ok(Encryption(Arc::new(config)))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> MakeTlsConnect<S> for Encryption {
    type Stream = Stream<S>;
    type TlsConnect = Connector;
    type Error = rustls::pki_types::InvalidDnsNameError;

    fn make_tls_connect(&mut self, host: &str) -> Result<Connector, Self::Error> {
        // The host is empty for a Unix socket, which never uses TLS.
        let host = if host.is_empty() { "localhost" } else { host };
        Ok(Connector(
            TlsConnector::from(Arc::clone(&self.0)),
            ServerName::try_from(host.to_owned())?,
        ))
    }
}

/// Performs the TLS handshake of one connection.
pub(crate) struct Connector(TlsConnector, ServerName<'static>);

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> TlsConnect<S> for Connector {
    type Stream = Stream<S>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream<S>>>;

    fn connect(self, stream: S) -> Self::Future {
        let Self(connector, name) = self;
        Box::pin(async move { Ok(Stream(connector.connect(name, stream).await?)) })
    }
}

/// An encrypted connection.
pub(crate) struct Stream<S>(Encrypted<S>);

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream for Stream<S> {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
