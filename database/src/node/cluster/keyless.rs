//! Connections between nodes on loopback that have neither a cluster key nor certificates.
//!
//! Any local user can connect to a loopback port, or listen on that of a stopped member. A peer can read and change all
//! data, so both sides require the other to belong to their own operating system user, who owns the data directory too.
//! A tunnel that this user runs passes that test for all its clients, so a node also refuses joins and changes of the
//! cluster once the superuser has a password.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::future::{self, BoxFuture};
use rotabase_raft::cluster::Cluster;
use rotabase_raft::net::{Connection, Plain, Security, socket_owner};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::security::{INCOMING, close_after_alert};
use crate::node::Database;

/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;

/// The response to a TLS handshake. It is no TLS record, so the client can distinguish this node from a stopping one.
const NO_TLS: &[u8] = b"rotabase";

const USES_TLS: &str = "the other side has a cluster key or a certificate, but this node has \
    neither: on loopback, a key applies only if --cluster-key names it";

/// The security of a node or a command without a cluster key.
#[derive(Clone, Copy, Debug)]
pub struct KeylessPeers;

impl Security for KeylessPeers {
    fn client(
        &self,
        socket: TcpStream,
        address: &str,
    ) -> BoxFuture<'static, io::Result<Connection>> {
        // A socket has no owner until it is accepted, so port 0 selects the listening one.
        let own = socket.local_addr().map(|own| SocketAddr::new(own.ip(), 0));
        match own.and_then(|own| check_owner(socket.peer_addr()?, own)) {
            Ok(()) => Plain.client(socket, address),
            Err(error) => Box::pin(future::err(error)),
        }
    }

    fn server(&self, mut socket: TcpStream) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move {
            check_owner(socket.peer_addr()?, socket.local_addr()?)?;

            let mut first = [0];
            socket.peek(&mut first).await?;
            if first != [TLS_HANDSHAKE] {
                return Plain.server(socket).await;
            }

            let error = io::Error::other(USES_TLS);
            INCOMING.record(socket.peer_addr().ok(), &error, None);
            socket.write_all(NO_TLS).await?;
            close_after_alert(socket).await;
            Err(error)
        })
    }

    fn is_keyless(&self) -> bool {
        true
    }
}

/// Fails unless this process's user owns the socket at `peer` that is connected to `own`.
fn check_owner(peer: SocketAddr, own: SocketAddr) -> io::Result<()> {
    let cause = match socket_owner(peer, own) {
        Ok(Some(user)) if user == rustix::process::geteuid().as_raw() => return Ok(()),
        Ok(Some(user)) => format!("the other side runs as the user with ID {user}"),
        Ok(None) => "the other side has stopped, or is on another host".to_owned(),
        Err(error) => format!("could not determine the user of the other side ({error})"),
    };
    Err(io::Error::other(format!(
        "{cause}: without --cluster-key, all nodes and commands must run as the same user of one \
         host"
    )))
}

/// Makes a keyless node accept joins and changes of the cluster while the superuser has no password.
pub(crate) fn guard_changes(database: &Database, cluster: &Cluster) {
    // The cluster must not keep the database open.
    let shared = Arc::downgrade(&database.shared);
    cluster.set_keyless_check(Box::new(move || {
        let database = shared.upgrade().map(|shared| Database { shared, owner: None });
        Box::pin(async move { check(&database.ok_or("the node is shutting down")?).await })
    }));
}

async fn check(database: &Database) -> Result<(), String> {
    database.update_roles().await;
    if !database.shared().objects.current().requires_passwords() {
        return Ok(());
    }

    let reason = "a superuser has a password, so joins and changes of the cluster need a cluster \
        key: restart all nodes with --cluster-key and the same file, such as cluster.key in the \
        first node's data directory, and pass it here too";
    tracing::warn!(reason, "refused a request on the peer port");
    Err(reason.to_owned())
}
