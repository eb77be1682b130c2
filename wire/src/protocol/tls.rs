//! TLS: loads the server certificate, performs handshakes, and distinguishes nodes from clients by ALPN.

use std::path::Path;
use std::sync::Arc;

use pgwire::api::auth::sasl::scram::ScramServerAuth;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor};

use crate::cluster::{NODE_PROTOCOL, TlsError};

/// The server's TLS configuration for clients.
pub struct Tls {
    config: Arc<ServerConfig>,
    /// The SCRAM server with channel binding, if the certificate's type supports it.
    pub(crate) scram: Option<ScramServerAuth>,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls")
            .field("channel_binding", &self.scram.is_some())
            .finish_non_exhaustive()
    }
}

impl Tls {
    /// Reads a certificate chain and its key, both PEM.
    pub fn load(certificate: &Path, key: &Path) -> Result<Self, TlsError> {
        let unreadable = |path: &Path, reason: String| TlsError::File {
            path: path.display().to_string(),
            reason,
        };
        let pem = std::fs::read(certificate)
            .map_err(|error| unreadable(certificate, error.to_string()))?;
        let chain: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(&pem)
            .collect::<Result<_, _>>()
            .map_err(|error| unreadable(certificate, error.to_string()))?;
        if chain.is_empty() {
            return Err(unreadable(certificate, "the file contains no certificate".to_owned()));
        }
        let private = PrivateKeyDer::from_pem_file(key)
            .map_err(|error| unreadable(key, error.to_string()))?;
        #[expect(deprecated, reason = "ring lacks only post-quantum key exchange")]
        let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, private)?;
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        let mut scram = ScramServerAuth::new();
        let binds = scram.configure_certificate(&pem).is_ok();
        Ok(Self { config: Arc::new(config), scram: binds.then_some(scram) })
    }

    /// Returns a configuration with the same certificate for HTTPS.
    pub(crate) fn of_http(&self) -> Arc<ServerConfig> {
        let mut config = (*self.config).clone();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Arc::new(config)
    }

    /// Performs the TLS handshake with a client.
    pub(crate) async fn accept(&self, socket: TcpStream) -> std::io::Result<TlsStream<TcpStream>> {
        TlsAcceptor::from(Arc::clone(&self.config)).accept(socket).await
    }
}

/// Performs the handshake with a peer that starts TLS directly. A peer that offers the node protocol through ALPN must
/// present a certificate that `nodes` accepts. Also returns whether the peer is a node.
pub(crate) async fn accept_direct(
    socket: TcpStream,
    tls: Option<&Tls>,
    nodes: Option<&Arc<ServerConfig>>,
) -> std::io::Result<(TlsStream<TcpStream>, bool)> {
    let hello = LazyConfigAcceptor::new(Acceptor::default(), socket).await?;
    let has_protocol = {
        let client_hello_message = hello.client_hello();
        client_hello_message.alpn().is_some_and(|mut names| names.any(|name| name == NODE_PROTOCOL))
    };
    let nodes = nodes.filter(|_| has_protocol);
    let none = || std::io::Error::other("no certificate is configured for this type of connection");
    let config = nodes.or(tls.map(|tls| &tls.config)).ok_or_else(none)?;
    let stream = hello.into_stream(Arc::clone(config)).await;
    if nodes.is_some()
        && let Err(error) = &stream
    {
        tracing::warn!(%error, "could not negotiate TLS with a node");
    }
    Ok((stream?, nodes.is_some()))
}
