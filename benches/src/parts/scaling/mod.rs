//! Measures how the cost of writes falls with the number of nodes.
//!
//! Nodes that share a host's cores cannot show more throughput. The measure is therefore **cost**: the CPU time of the
//! busiest node per statement, divided by that of a single node without `--peer` that runs the same statements at the
//! same time. The inverse of the cost is the capacity on separate hosts, in single nodes.

mod measure;
mod pgbench;
mod results;

use std::panic::{catch_unwind, resume_unwind};

use self::measure::Workload::{self, Insert, Plan, Update};
use self::measure::{Bench, Measurement};
use crate::options::Options;
use crate::report::Section;
use crate::systems::deployment::{Deployment, Topology};

/// The deployments and their workloads.
const WORKLOADS: [(Topology, &[Workload]); 4] = [
    (Topology::full(3), &[Insert]),
    (Topology::full(6), &[Insert, Update]),
    (Topology::Write { nodes: 3 }, &[Insert, Plan]),
    (Topology::Write { nodes: 6 }, &[Insert, Plan]),
];

/// The smallest deployments that run every workload.
const QUICK_WORKLOADS: [(Topology, &[Workload]); 2] =
    [(Topology::full(3), &[Update]), (Topology::Write { nodes: 3 }, &[Insert, Plan])];

pub(super) fn run(options: &Options) -> Section {
    let seconds = options.seconds;
    let (bench, deployments) = if options.quick {
        (Bench { clients: 4, statements: 400, seconds, plan_legs: 4 }, &QUICK_WORKLOADS[..])
    } else {
        (Bench { clients: 64, statements: 40_000, seconds, plan_legs: 300 }, &WORKLOADS[..])
    };

    let mut measurements = Vec::new();
    for (topology, workloads) in deployments {
        // Many nodes on few cores can lose a leader, which aborts pgbench. Only that failure is retried, once.
        let attempt = || measure_deployment(&bench, *topology, workloads);
        measurements.extend(match catch_unwind(attempt) {
            Ok(measured) => measured,
            Err(cause) if cause.is::<pgbench::Aborted>() => attempt(),
            Err(cause) => resume_unwind(cause),
        });
    }
    results::section(&measurements)
}

fn measure_deployment(
    bench: &Bench,
    topology: Topology,
    workloads: &[Workload],
) -> Vec<Measurement> {
    let deployment = Deployment::start(topology);
    let measurements = workloads.iter().map(|workload| bench.measure(&deployment, *workload));
    measurements.inspect(|it| eprintln!("{}, {topology}: {:.2?}", it.workload, it.costs)).collect()
}
