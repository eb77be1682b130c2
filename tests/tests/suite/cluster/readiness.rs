//! Tests the `/readyz` endpoint of cluster nodes.

use std::time::{Duration, Instant};

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;

fn is_ready(server: &Server) -> bool {
    let (status, body) = server.http("/readyz");
    assert!(status.contains("200") || body.contains("has no leader"), "{status} {body}");
    status.contains("200")
}

fn leaderless(server: &Server) -> usize {
    let (_, metrics) = server.http("/metrics");
    let mut lines = metrics.lines().filter_map(|it| it.strip_prefix("rotabase_leaderless_shards "));
    lines.next().and_then(|it| it.parse().ok()).expect("a gauge")
}

#[test]
fn a_node_that_is_cut_off_is_not_ready_until_it_is_back() {
    let cluster = Cluster::start_with_shards(3, 3);
    for node in 1..=3 {
        eventually("it is ready", || {
            is_ready(cluster.node(node)).then_some(()).ok_or(String::new())
        });
        assert_eq!(leaderless(cluster.node(node)), 0);
    }
    for cut_off in [1, 3] {
        let others: Vec<usize> = (1..=3).filter(|node| *node != cut_off).collect();
        for node in &others {
            cluster.node(*node).hold(true);
        }
        let held = Instant::now();
        let left = cluster.node(cut_off);
        eventually("it is not ready", || (!is_ready(left)).then_some(()).ok_or(String::new()));
        println!("node {cut_off} was ready for {:?} after it was cut off", held.elapsed());
        eventually("no shard has a leader", || match leaderless(left) {
            3 => Ok(()),
            some => Err(some.to_string()),
        });
        for node in &others {
            cluster.node(*node).hold(false);
        }
        eventually("it is ready", || is_ready(left).then_some(()).ok_or(String::new()));
    }
}

#[test]
#[ignore = "slow"]
fn nodes_stay_ready_during_leadership_transfers() {
    let cluster = Cluster::start(3);
    eventually("all are ready", || {
        let ready = (1..=3).all(|node| is_ready(cluster.node(node)));
        ready.then_some(()).ok_or(String::new())
    });
    let stop = std::sync::atomic::AtomicBool::new(false);
    let unready = std::thread::scope(|scope| {
        let watching = scope.spawn(|| {
            let mut unready = 0;
            while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                unready += (1..=3).filter(|node| !is_ready(cluster.node(*node))).count();
                std::thread::sleep(Duration::from_millis(20));
            }
            unready
        });
        for turn in 0..24 {
            let (shard, node) = ((turn % 16).to_string(), (1 + turn % 3).to_string());
            // Ignore failures: a node that has not caught up cannot take over.
            cluster.command(1, &["transfer-leader", &shard, &node]);
        }
        stop.store(true, std::sync::atomic::Ordering::Relaxed);
        watching.join().expect("it does not panic")
    });
    assert_eq!(unready, 0);
}
