//! Mutual TLS between nodes. Both ends present a certificate and verify the other's against the same certificate
//! authority. A read replica with peer certificates connects to its upstream in the same way.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_raft::net::{Connection, Security};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The ALPN protocol name that a node offers when it connects to another node, on any port.
pub const NODE_PROTOCOL: &[u8] = b"rotabase-node";

/// How long a node waits for the client to close its side after a failed handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// An error in loading a TLS certificate or key.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is unreadable or does not contain the expected PEM item.
    #[error("could not read \"{path}\": {reason}")]
    File {
        /// The path of the file.
        path: String,
        /// The cause of the failure.
        reason: String,
    },
    /// The certificates and key do not form a valid TLS configuration.
    #[error("could not use the certificate: {0}")]
    Config(#[from] tokio_rustls::rustls::Error),
}

/// The mutual TLS configuration for incoming and outgoing connections between nodes.
pub struct PeerTls {
    server: Arc<ServerConfig>,
    connector: TlsConnector,
}

impl std::fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PeerTls")
    }
}

fn unreadable(path: &Path, reason: impl ToString) -> TlsError {
    TlsError::File { path: path.display().to_string(), reason: reason.to_string() }
}

/// Reads all certificates from a PEM file. Fails if there are none.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let chain: Vec<_> = CertificateDer::pem_file_iter(path)
        .map_err(|error| unreadable(path, error))?
        .collect::<Result<_, _>>()
        .map_err(|error| unreadable(path, error))?;
    if chain.is_empty() {
        return Err(unreadable(path, "the file contains no certificate"));
    }
    Ok(chain)
}

/// Reads the private key from a PEM file.
pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| unreadable(path, error))
}

impl PeerTls {
    /// Loads this node's certificate chain and private key, and the certificate authority that signs all nodes'
    /// certificates. All files are PEM.
    pub fn load(certificate: &Path, key: &Path, authority: &Path) -> Result<Self, TlsError> {
        #[expect(deprecated, reason = "ring lacks only post-quantum key exchange")]
        let provider: Arc<CryptoProvider> = Arc::new(ring::default_provider());
        let chain = certificates(certificate)?;
        let mut roots = RootCertStore::empty();
        for root in certificates(authority)? {
            roots.add(root)?;
        }
        let roots = Arc::new(roots);
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()
                .map_err(|error| unreadable(authority, error))?;
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), private_key(key)?)?;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, private_key(key)?)?;
        server.alpn_protocols = vec![NODE_PROTOCOL.to_vec()];
        client.alpn_protocols = vec![NODE_PROTOCOL.to_vec()];
        Ok(Self { server: Arc::new(server), connector: TlsConnector::from(Arc::new(client)) })
    }

    /// Returns the TLS server configuration, for accepting nodes on a port other than the peer port.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }
}

/// Returns the host part of `host:port`, without the brackets of an IPv6 address.
fn host_of(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']')
}

impl Security for PeerTls {
    fn client(
        &self,
        socket: TcpStream,
        address: &str,
    ) -> BoxFuture<'static, io::Result<Connection>> {
        let connector = self.connector.clone();
        let name = ServerName::try_from(host_of(address).to_owned());
        Box::pin(async move {
            let name = name.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
            let connection: Connection = Box::new(connector.connect(name, socket).await?);
            Ok(connection)
        })
    }

    fn server(&self, socket: TcpStream) -> BoxFuture<'static, io::Result<Connection>> {
        let acceptor = TlsAcceptor::from(Arc::clone(&self.server));
        Box::pin(async move {
            match acceptor.accept(socket).into_fallible().await {
                Ok(stream) => {
                    let connection: Connection = Box::new(stream);
                    Ok(connection)
                }
                Err((error, socket)) => {
                    close_after_alert(socket).await;
                    Err(error)
                }
            }
        })
    }
}

/// Closes the socket of a failed handshake. Closing it with unread input would reset the connection, and the client
/// might then miss the TLS alert that explains the failure.
async fn close_after_alert(mut socket: TcpStream) {
    let drain = async {
        socket.shutdown().await?;
        tokio::io::copy(&mut socket, &mut tokio::io::sink()).await
    };
    // Ignore errors while closing, because the caller reports the handshake's error.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, drain).await;
}
