//! Tests failover from a node that stops responding while its connections stay open, as after a power cut.

use std::sync::Arc;
use std::time::Duration;

use rotabase_tests::cluster::Cluster;
use rotabase_tests::load::WriteLog;
use rotabase_tests::server::DEADLINE;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn cluster_fails_over_from_an_unresponsive_node() {
    let cluster = Cluster::start(3);
    let told = Arc::new(WriteLog::default());
    for silent in 1..=3 {
        let others = (1..=3).filter(|node| *node != silent);
        let clients: Vec<_> =
            others.flat_map(|node| [node; 3]).map(|node| told.client(cluster.node(node))).collect();
        told.wait_for_more(100).await;
        let _ = told.longest_gap();
        cluster.node(silent).hold(true);
        told.wait_for_more(300).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        told.wait_for_more(100).await;
        let gap = told.longest_gap();
        cluster.node(silent).hold(false);
        told.stop(clients).await;
        let (unknown, refused) = (told.unknown.len(), told.refused.len());
        println!("node {silent} silent: {gap:?} at most, {unknown} unknown, {refused} refused");
        assert!(gap < DEADLINE / 2, "writes stood still for {gap:?}");
        cluster.wait_for_voters(&[1, 2, 3]);
    }
    for node in 1..=3 {
        told.check(cluster.node(node));
    }
}
