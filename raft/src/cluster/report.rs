//! Lets a member fetch the monitoring report of another member. The report's content belongs to the caller.

use std::fmt;
use std::time::Duration;

use super::Cluster;
use super::admin::{AdminRequest, AdminResponse};
use crate::encoding::{decode, encode};
use crate::replica::type_config::NodeId;

/// How long a member may take to return its report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The callback that produces this node's report, or `None` while the node is closing.
pub(super) struct Reporter(pub(super) Box<dyn Fn() -> Option<String> + Send + Sync>);

impl fmt::Debug for Reporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reporter")
    }
}

impl Cluster {
    /// Registers the callback that produces this node's report. Only the first call has an effect.
    pub fn set_reporter(&self, report: Box<dyn Fn() -> Option<String> + Send + Sync>) {
        let _ = self.inner.reporter.set(Reporter(report));
    }

    /// Returns a member's report, or `None` if the member is unreachable, does not respond in time or rejects the
    /// request.
    pub async fn report_of(&self, node_id: NodeId) -> Option<String> {
        if !self.reaches(node_id) {
            return None;
        }
        let request =
            self.inner.network.ask(self.inner.address_of(node_id)?, encode(&AdminRequest::Report));
        let response = tokio::time::timeout(REPORT_TIMEOUT, request).await.ok()??;
        match decode::<Result<AdminResponse, String>>(&response) {
            Ok(Ok(AdminResponse::Report(report))) => Some(report),
            _ => None,
        }
    }
}
