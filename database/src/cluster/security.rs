//! TLS between nodes: both ends show a certificate, and both are checked against the same authority. A read replica talks
//! so to its upstream.

use std::io;
use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use rotabase_raft::net::{Connection, Security};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// What a node says in its first message that it speaks (ALPN), whichever port of another it connects to.
pub const NODE_PROTOCOL: &[u8] = b"rotabase-node";

/// The certificate or the key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read, or holds no such thing.
    #[error("could not read \"{path}\": {reason}")]
    File {
        /// Which file.
        path: String,
        /// Why.
        reason: String,
    },
    /// Certificate and key do not make a server.
    #[error("could not use the certificate: {0}")]
    Config(#[from] tokio_rustls::rustls::Error),
}

/// Mutual TLS.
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

/// The certificates of a PEM file.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let chain: Vec<_> = CertificateDer::pem_file_iter(path)
        .map_err(|error| unreadable(path, error))?
        .collect::<Result<_, _>>()
        .map_err(|error| unreadable(path, error))?;
    if chain.is_empty() {
        return Err(unreadable(path, "it holds no certificate"));
    }
    Ok(chain)
}

/// The key of a PEM file.
pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| unreadable(path, error))
}

impl PeerTls {
    /// Reads a certificate chain, its key, and the authority that all nodes' certificates are of; all PEM.
    pub fn load(certificate: &Path, key: &Path, authority: &Path) -> Result<Self, TlsError> {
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

    /// What serves a node that connects to another port than that for nodes.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }
}

/// The host of `host:port`, an IPv6 address without its brackets.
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
            let connection: Connection = Box::new(acceptor.accept(socket).await?);
            Ok(connection)
        })
    }
}
