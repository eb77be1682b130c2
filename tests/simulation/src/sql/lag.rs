//! Faults that keep one node behind for a whole round, so that the sessions of the next round start on stale rows.

use std::sync::Arc;

use rotabase_raft::type_config::NodeId;

use crate::faults::Fault;
use crate::host::{Host, Role};
use crate::{MEMBERS, Simulation};

/// The kinds of lag.
pub(super) const FAULTS: [Fault; 2] = [Fault::LaggingProjections, Fault::LaggingLog];

/// A node that applies no writes.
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
            Fault::LaggingLog => simulation.conditions.isolate(self.host.id, &simulation.world),
            _ => self.host.stall_projections(true),
        }
    }

    /// Lets the node catch up.
    pub(super) fn end(self, simulation: &Simulation) {
        self.host.stall_projections(false);
        simulation.conditions.heal();
    }
}
