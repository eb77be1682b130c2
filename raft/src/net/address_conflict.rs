//! Records connection attempts by members of another cluster.
//!
//! Members connect to each other by address. A connection from another cluster therefore means that it has a member at
//! this node's address. Typically that member's disk was lost or not mounted, and it has bootstrapped a new cluster.
//!
//! The last address of a name that no longer resolves is no such evidence, so a member first asks there as a guest.

use std::time::Duration;
use std::{fmt, io};

use uuid::Uuid;

use super::handshake::{Hello, in_time};
use super::{Connection, NetworkState, Resolved, ask_over};
use crate::cluster::{AdminRequest, AdminResponse};
use crate::encoding::{decode, encode};
use crate::replica::type_config::NodeId;

/// The time within which running peers connect to a newly started node: one reconnect delay plus one attempt.
pub const CALLED_WITHIN: Duration = Duration::from_millis(1200);

/// Another cluster's attempt to reach one of its members at this node's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressConflict {
    /// The other cluster's ID.
    pub cluster: Uuid,
    /// The member that the other cluster expects at this address.
    pub node_id: NodeId,
    /// The member that connected.
    pub caller: NodeId,
}

impl fmt::Display for AddressConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, node_id, caller } = self;
        write!(f, "node {caller} of cluster {cluster} expects node {node_id} at this address")
    }
}

impl NetworkState {
    /// Fails unless the node at `target` belongs to this cluster. It asks as a guest, which causes no conflict there.
    pub(super) async fn check_own_cluster<D: Future<Output = io::Result<Connection>>>(
        &self,
        target: &Resolved,
        dial: impl Fn() -> D,
    ) -> io::Result<()> {
        let response = in_time(ask_over(dial, &encode(&AdminRequest::Status))).await?;

        let why = match decode::<Result<AdminResponse, String>>(&response) {
            Ok(Ok(AdminResponse::Status(status))) if status.cluster == self.cluster => {
                return Ok(());
            }
            Ok(Ok(AdminResponse::Status(status))) => format!("found cluster {}", status.cluster),
            _ => "received no status".to_owned(),
        };
        Err(target.explain(io::Error::other(why)))
    }

    /// Records a connection from another cluster, unless one is already recorded.
    pub(super) fn note_address_conflict(&self, hello: &Hello) {
        let conflict =
            AddressConflict { cluster: hello.cluster, node_id: hello.to, caller: hello.from };
        self.address_conflict.send_if_modified(|noted| {
            let is_first = noted.is_none();
            noted.get_or_insert(conflict);
            is_first
        });
    }
}
