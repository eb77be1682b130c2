//! Chooses how a node or a command authenticates on the peer port.
//!
//! | Settings | Peer address on loopback | Any other peer address |
//! | --- | --- | --- |
//! | `peer_certificate` | The certificates | The certificates |
//! | `cluster_key` | That key | That key |
//! | Neither | The same operating system user | `cluster.key` in the data directory, which must exist |

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rotabase_database::internal::cluster::{
    CLUSTER_KEY_FILE, ClusterKey, KeyedPeers, KeylessPeers, PeerOptions, PeerTls, is_member,
    missing_key,
};
use rotabase_raft::net::Security;

use super::certificates::Certificates;
use super::error::CliError;
use crate::address::is_loopback;
use crate::config::Config;

/// Fails if a node needs the key in its data directory, which has none, and may not write one.
pub(super) fn check_has_key(
    config: &Config,
    data: &Path,
    address: &str,
    join: Option<&str>,
) -> Result<(), CliError> {
    let is_needed = key_file(config, data, address).is_some();
    if is_needed && lacks_key(config, data) && !may_bootstrap(data, join) {
        return Err(missing_key(data, address).into());
    }
    Ok(())
}

/// Returns the options of a node with the peer address `address`.
pub(super) fn node_options(
    config: &Config,
    data: &Path,
    certificates: &Certificates,
    address: String,
    join: Option<String>,
) -> Result<PeerOptions, CliError> {
    if let Some(security) = certificates.node_security() {
        return Ok(PeerOptions { address, join, security, new_key: None });
    }

    let writes_key = lacks_key(config, data) && may_bootstrap(data, join.as_deref());
    let new_key = writes_key.then(ClusterKey::generate);

    let security: Arc<dyn Security> = match (key_file(config, data, &address), &new_key) {
        (None, _) => Arc::new(KeylessPeers),
        (Some(_), Some(key)) => Arc::new(KeyedPeers::new(key)?),
        (Some(file), None) => Arc::new(KeyedPeers::new(&ClusterKey::read(&file)?)?),
    };
    Ok(PeerOptions { address, join, security, new_key })
}

/// Returns the security of a command's connections to the node at `address`.
pub(super) fn of_command(
    config: &Config,
    data: &Path,
    address: &str,
) -> Result<Arc<dyn Security>, CliError> {
    if let (Some(certificate), Some(key), Some(authority)) =
        (&config.peer_certificate, &config.peer_key, &config.peer_ca)
    {
        return Ok(Arc::new(PeerTls::load(certificate, key, authority)?));
    }

    let Some(file) = key_file(config, data, address) else { return Ok(Arc::new(KeylessPeers)) };
    if lacks_key(config, data) {
        return Err(CliError::Cluster(format!(
            "a request to {address} needs the cluster key, and \"{}\" does not exist\nhint: Name the \
             key with --cluster-key, or pass the data directory of a node with --data.",
            file.display()
        )));
    }
    Ok(Arc::new(KeyedPeers::new(&ClusterKey::read(&file)?)?))
}

/// Returns the file of the key that applies at a peer address, if any.
pub(super) fn key_file(config: &Config, data: &Path, address: &str) -> Option<PathBuf> {
    let is_required = config.peer_certificate.is_none() && !is_loopback(address);
    config.cluster_key.clone().or_else(|| is_required.then(|| data.join(CLUSTER_KEY_FILE)))
}

/// Returns the setting that equals `--cluster-key`. Unlike the setting's path, the flag's starts at the working
/// directory.
pub(super) fn flag_setting(file: &Path) -> (String, String) {
    let file = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
    ("cluster_key".to_owned(), file.display().to_string())
}

/// Returns whether no key is named, and the data directory has none. An unreadable one counts, so that its own error is
/// reported.
fn lacks_key(config: &Config, data: &Path) -> bool {
    let found = data.join(CLUSTER_KEY_FILE).symlink_metadata();
    config.cluster_key.is_none()
        && found.is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

fn may_bootstrap(data: &Path, join: Option<&str>) -> bool {
    join.is_none() && !is_member(data)
}
