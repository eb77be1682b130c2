//! The checks that keep a starting node from harming its cluster.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rotabase_engine::db::OpenDirectory;
use rotabase_engine::log::{LogStore, write_meta};
use rotabase_engine::position::ShardId;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_raft::DirectoryStore;
use rotabase_raft::cluster::{AdminRequest, AdminResponse, ask_within, known_members};
use rotabase_raft::net::{Identity, Security, VersionConflict};
use rotabase_raft::trust::count_move;
use tokio::net::TcpListener;

use super::{CLUSTER_DIRECTORY, is_member};
use crate::node::{LOG_DIRECTORY, PROJECTIONS_DIRECTORY};

/// The file that marks a directory as the copy of a running member. It is stored with the cluster state, which
/// `rotabase recover` discards.
const CLONE_MARKER: &str = "CLONED";

/// The name of the system shard's metadata record with the peer address of the last start. The member list has it too,
/// but after a crash, its newest changes are applied only once the node has contacted its peers.
const LAST_ADDRESS: &str = "address";

/// How long a node that has changed its address waits for a response from the former one.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// The name and size of the file that tests whether a new node can store data.
const TRIAL_FILE: &str = ".write-test";
const TRIAL_BYTES: usize = 1 << 20;

/// Fails if this node also runs at its stored address, or did so at an earlier start. Without that memory, a supervisor
/// would retry until the original restarts, and the peers would then adopt the clone. Otherwise records
/// the address, and counts a new one as a move.
pub(super) async fn check_not_cloned(
    data: &Path,
    control: &DirectoryStore,
    identity: &Identity,
    address: &str,
    security: &dyn Security,
) -> Result<()> {
    let (node, directory) = (identity.node_id, data.join(CLUSTER_DIRECTORY));
    let marker = directory.join(CLONE_MARKER);
    let recorded = control.log_store().meta(ShardId(0), LAST_ADDRESS)?;
    let recorded = recorded.map(|it| String::from_utf8_lossy(&it).into_owned());
    let stored = match &recorded {
        Some(recorded) => recorded.clone(),
        None => known_members(control)?.remove(&node).unwrap_or_else(|| address.to_owned()),
    };

    let detail = if marker.exists() {
        format!("An earlier start found node {node} running at {stored}.")
    } else if stored != address
        && let Some(original) = find_original(&stored, identity, security).await
    {
        let marked = fs::write(&marker, "").and_then(|()| OpenDirectory::open(&directory)?.sync());
        if let Err(error) = marked {
            tracing::error!(%error, "could not create \"{}\"", marker.display());
        }
        format!("{original} is running at {stored}.")
    } else {
        // The count is synced first, so a crash can count a move twice, but never omits one.
        if stored != address {
            count_move(&control.shard_log()).await?;
        }
        if recorded.as_deref() != Some(address) {
            write_meta(control.log_store(), LAST_ADDRESS, address.as_bytes())?;
        }
        return Ok(());
    };

    Err(error!(
        OBJECT_NOT_IN_PREREQUISITE_STATE,
        "data directory \"{}\" is a clone of node {node}",
        data.display()
    )
    .with_detail(detail)
    .with_hint(format!(
        "To add a node, join with an empty directory. To move node {node}, stop it before you copy \
         its directory. If it has stopped for good and this copy is current, delete \"{}\".",
        marker.display()
    )))
}

/// Names the process at `address` if it may have this identity. One of another release cannot report its own.
async fn find_original(
    address: &str,
    identity: &Identity,
    security: &dyn Security,
) -> Option<String> {
    let node = identity.node_id;
    match ask_within(address, security, &AdminRequest::Status, PROBE_TIMEOUT).await {
        Ok(Ok(AdminResponse::Status(status))) => {
            let is_original = (status.cluster, status.node_id) == (identity.cluster, node);
            is_original.then(|| format!("Node {node}"))
        }
        Ok(_) => None,
        Err(error) => VersionConflict::of(&error)
            .map(|_| format!("Node {node}, or another node with a different release,")),
    }
}

/// Logs a warning if the host name in the peer address has resolved to loopback, as a host's own name does on Debian.
/// Other hosts resolve it to another address, at which this node does not listen.
pub(super) fn warn_of_loopback_name(address: &str, listener: &TcpListener) {
    let (Some((host, _)), Ok(bound)) = (address.rsplit_once(':'), listener.local_addr()) else {
        return;
    };
    let last_label = host.trim_end_matches('.').rsplit('.').next().unwrap_or(host);
    let is_intended =
        address.parse::<SocketAddr>().is_ok() || last_label.eq_ignore_ascii_case("localhost");

    if bound.ip().is_loopback() && !is_intended {
        tracing::warn!(
            hint = "Correct the name's line in /etc/hosts, or use another address for --peer.",
            "host name \"{host}\" resolves to the loopback address {}, so nodes on other hosts \
             cannot connect to this node",
            bound.ip()
        );
    }
}

/// Returns the error of a node that has a peer address, but neither a database nor a cluster to join.
pub fn missing_database(data: &Path) -> SqlError {
    let data = data.display();
    let hint = format!(
        "If the node's disk is not mounted, mount it. To add a node, pass --join with the peer \
         address of a member. That also replaces a lost node, if the other nodes have a quorum \
         without it. To create a new cluster, run `rotabase init --data {data}` first."
    );
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "there is no database in \"{data}\"").with_hint(hint)
}

/// Fails if a directory without a log cannot hold a new member. After the admission, the same failure would leave a
/// dead member in the cluster.
pub(super) fn check_can_join(data: &Path) -> Result<()> {
    const DETAIL: &str = "The node has not joined the cluster.";

    if is_member(data)
        || [LOG_DIRECTORY, CLUSTER_DIRECTORY].iter().any(|it| has_data_files(&data.join(it)))
    {
        return Err(error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "data directory \"{}\" has files of an earlier node, but no usable log",
            data.display()
        )
        .with_detail(DETAIL)
        .with_hint(
            "If a disk is not mounted, mount it. Otherwise join with an empty directory, if the \
             other nodes have a quorum without this one.",
        ));
    }

    // A subdirectory can be a mount point or a link to another disk.
    let stores = [LOG_DIRECTORY, CLUSTER_DIRECTORY, PROJECTIONS_DIRECTORY].map(|it| data.join(it));
    let existing = stores.into_iter().filter(|store| store.symlink_metadata().is_ok());
    for directory in existing.chain([data.to_owned()]) {
        try_writing(&directory).map_err(|error| {
            let message = format!("could not write to directory \"{}\"", directory.display());
            SqlError::from_file_error(&message, &error)
                .with_detail(DETAIL)
                .with_hint("Check the directory's owner, permissions, mount and free space.")
        })?;
    }

    let logs = [LOG_DIRECTORY, CLUSTER_DIRECTORY].map(|it| data.join(it));
    for directory in logs.iter().filter(|it| it.exists()) {
        LogStore::check_can_create(directory).map_err(|error| {
            SqlError::from(error)
                .with_detail(DETAIL)
                .with_hint("Join with an empty directory that no other process uses.")
        })?;
    }
    Ok(())
}

/// Returns whether a directory has table files or write-ahead logs of RocksDB.
fn has_data_files(store: &Path) -> bool {
    let mut files = fs::read_dir(store).into_iter().flatten().flatten();
    files.any(|file| file.path().extension().is_some_and(|it| it == "sst" || it == "log"))
}

fn try_writing(directory: &Path) -> io::Result<()> {
    let file = directory.join(TRIAL_FILE);
    let written = fs::write(&file, vec![0_u8; TRIAL_BYTES]);
    written.and(fs::remove_file(&file))
}
