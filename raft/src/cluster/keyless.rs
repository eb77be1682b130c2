//! Lets the database refuse the joins and cluster changes of a node that does not authenticate its guests.

use std::fmt;

use openraft::base::BoxFuture;

use super::admin::{AdminRequest, AdminResponse};
use super::{Cluster, Inner};

type Check = Box<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// The callback that permits a change, or returns the reason for refusing it.
pub(super) struct KeylessCheck(Check);

impl fmt::Debug for KeylessCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeylessCheck")
    }
}

impl Cluster {
    /// Registers the callback that a [keyless](crate::net::Security::is_keyless) node consults before each join and each
    /// change. Until then, such a node accepts none. Only the first call has an effect.
    pub fn set_keyless_check(&self, check: Check) {
        let _ = self.inner.keyless_check.set(KeylessCheck(check));
    }
}

impl Inner {
    /// Returns the response to a request that this node must not execute for an unauthenticated guest.
    pub(super) async fn keyless_refusal(
        &self,
        request: &AdminRequest,
    ) -> Option<Result<AdminResponse, String>> {
        if !self.network.is_keyless() || !changes_cluster(request) {
            return None;
        }

        match (self.keyless_check.get(), request) {
            (Some(KeylessCheck(check)), _) => check().await.err().map(Err),
            (None, AdminRequest::Join { .. }) => Some(Ok(AdminResponse::Starting)),
            (None, _) => Some(Err("the node is starting".to_owned())),
        }
    }
}

fn changes_cluster(request: &AdminRequest) -> bool {
    use AdminRequest::*;

    match request {
        Join { .. }
        | Remove(_)
        | Transfer(..)
        | Voters(_)
        | Drain(_)
        | Restore(_)
        | Move { .. } => true,
        Status | Condition | TestSync | Rows { .. } | Report | ExchangeMembers(_) => false,
    }
}
