//! Measures the network and CPU cost of an idle cluster.

use std::time::{Duration, Instant};

use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;

/// The duration of the measurement.
const WINDOW: Duration = Duration::from_secs(5);

/// The frames per second without shared heartbeats: 64 shards, 2 followers each, request and response, 7 times per
/// second.
const STORM_FRAMES: f64 = 64.0 * 2.0 * 2.0 * 7.0;

/// Returns the messages, frames and bytes sent so far, and the CPU seconds used.
fn spent(server: &Server) -> [f64; 4] {
    let (_, metrics) = server.http("/metrics");
    let number = |name: &str| -> f64 {
        let mut lines = metrics.lines().filter_map(|line| line.strip_prefix(name));
        lines.next().and_then(|it| it.trim().parse().ok()).unwrap_or_else(|| panic!("no {name}"))
    };
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.pid()))
        .expect("the server is running");
    // The process name may contain any character. After it come the state, 10 more fields, and user and system time in
    // ticks.
    let after = stat.rsplit(')').next().expect("a name");
    let ticks: f64 = after.split_whitespace().skip(11).take(2).flat_map(str::parse::<f64>).sum();
    [
        number("rotabase_peer_messages_sent_total"),
        number("rotabase_peer_frames_sent_total"),
        number("rotabase_peer_sent_bytes_total"),
        ticks / 100.0,
    ]
}

#[test]
#[ignore = "slow"]
fn idle_shards_share_their_heartbeats() {
    let cluster = Cluster::start_with_shards(3, 64);
    let all = || {
        let mut sum = [0.0; 4];
        for node in 1..=3 {
            for (sum, more) in sum.iter_mut().zip(spent(cluster.node(node))) {
                *sum += more;
            }
        }
        sum
    };
    let (before, since) = (all(), Instant::now());
    std::thread::sleep(WINDOW);
    let (after, seconds) = (all(), since.elapsed().as_secs_f64());
    let mut rates = [0.0; 4];
    for (rate, (after, before)) in rates.iter_mut().zip(after.iter().zip(before)) {
        *rate = (after - before) / seconds;
    }
    let [messages, frames, bytes, cpu] = rates;
    println!(
        "3 idle nodes with 64 shards: {messages:.0} messages/s in {frames:.0} frames/s, {:.0} kB/s, {:.1} % of a core in all",
        bytes / 1000.0,
        cpu * 100.0
    );
    // Messages share frames regardless of the host's speed.
    assert!(frames < STORM_FRAMES / 2.0, "{frames} frames/s");
    assert!(frames < messages / 2.0, "{frames} frames/s for {messages} messages/s");
}
