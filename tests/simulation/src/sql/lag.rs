//! Faults that keep one node behind for a whole round, so that the sessions of the next round start on stale rows.

use std::sync::Arc;

use rotabase_raft::type_config::NodeId;
use tokio::time::sleep;

use crate::faults::Fault;
use crate::host::{Host, Role};
use crate::{MEMBERS, Simulation};

/// The kinds of lag.
pub(super) const FAULTS: [Fault; 3] =
    [Fault::LaggingProjections, Fault::LaggingLog, Fault::DeposedLeader];

/// Cuts a node off for about the time in which the others replace it as a leader.
pub(super) async fn isolate_briefly(simulation: &Simulation, node_id: NodeId) {
    let Simulation { world, conditions, random, .. } = simulation;
    conditions.isolate(node_id, world);
    sleep(random.milliseconds(100, 1000)).await;
    conditions.heal();
}

fn leads(host: &Host) -> bool {
    host.process().is_some_and(|process| process.node.status().iter().any(|it| it.leading))
}

/// A node that applies no writes. A deposed leader also keeps granting locks, because it cannot learn of its successor.
pub(super) struct Lag {
    host: Arc<Host>,
    fault: Fault,
}

impl Lag {
    /// Stops a random full node from following the others. Returns `None` if there are too few of them.
    pub(super) fn begin(simulation: &Simulation, fault: Fault) -> Option<Self> {
        let mut hosts = simulation.world.hosts();
        hosts.retain(|host| host.role == Role::Member);
        if hosts.len() < MEMBERS {
            return None;
        }
        hosts.retain(|host| fault != Fault::DeposedLeader || leads(host));
        if hosts.is_empty() {
            return None;
        }

        let lag = Self { host: Arc::clone(simulation.random.pick(&hosts)), fault };
        lag.impose(simulation);
        Some(lag)
    }

    pub(super) fn node_id(&self) -> NodeId {
        self.host.id
    }

    /// Puts the lag into effect. Call it again after the network was healed.
    pub(super) fn impose(&self, simulation: &Simulation) {
        match self.fault {
            Fault::LaggingProjections => self.host.stall_projections(true),
            _ => simulation.conditions.isolate(self.host.id, &simulation.world),
        }
    }

    /// Lets the node catch up.
    pub(super) fn end(self, simulation: &Simulation) {
        self.host.stall_projections(false);
        simulation.conditions.heal();
    }
}
