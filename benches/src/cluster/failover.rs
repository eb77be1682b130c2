//! Measures failover. Each node in turn is killed with `kill -9` and restarted, while clients write to the other nodes.
//!
//! Each client inserts rotations in a loop. Every third write is a cross-shard transaction, so a client needs every
//! shard within a few statements. The figure is the longest time between two acknowledgements of any client. The same
//! measurement without a kill shows the effect of the host's load.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::cluster::Cluster;
use rotabase_tests::load::WriteLog;

use crate::Options;
use crate::report::Report;

/// The number of clients, spread over the surviving nodes.
const CLIENTS: usize = 6;

/// The observation time before and after a kill.
const LOOK: Duration = Duration::from_secs(3);

/// Kills each node once per round.
pub(super) fn run(options: &Options, report: &mut Report, nodes: usize) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let mut cluster = Cluster::start(nodes);
    let told = Arc::new(WriteLog::default());
    let (mut calm, mut gaps, mut serves) = (Vec::new(), Vec::new(), Vec::new());
    let all: Vec<usize> = (1..=nodes).collect();
    for victim in all.iter().cycle().take(nodes * options.rounds).copied() {
        let stay: Vec<usize> = all.iter().copied().filter(|node| *node != victim).collect();
        runtime.block_on(async {
            let clients: Vec<_> = (0..CLIENTS)
                .map(|client| told.client(cluster.node(stay[client % stay.len()])))
                .collect();
            told.wait_for_more(CLIENTS * 10).await;
            let _ = told.longest_gap();
            tokio::time::sleep(LOOK).await;
            calm.push(told.longest_gap().as_secs_f64());
            cluster.kill(victim);
            tokio::time::sleep(LOOK).await;
            told.wait_for_more(CLIENTS * 10).await;
            told.stop(clients).await;
            gaps.push(told.longest_gap().as_secs_f64());
        });
        let start = Instant::now();
        cluster.restart(victim);
        // A strong read waits until the node has caught up.
        cluster.node(victim).psql("SELECT count(*) FROM rotations").expect_success();
        serves.push(start.elapsed().as_secs_f64());
        cluster.wait_for_voters(&all);
    }
    for node in all {
        told.check(cluster.node(node));
    }
    let (stored, unknown) = (told.acknowledged.len(), told.unknown.len());
    let place = format!("{nodes} nodes, {} kills", gaps.len());
    let what = format!(
        "{stored} acknowledged and stored, {unknown} unknown, {} refused",
        told.refused.len()
    );
    report.note(&format!("{place}: writes"), &what);
    report.cost(&format!("{place}: longest gap between writes"), "s", gaps, None);
    report.cost("  the same without a kill", "s", calm, None);
    report.cost("  restart to the first strong SELECT", "s", serves, None);
}
