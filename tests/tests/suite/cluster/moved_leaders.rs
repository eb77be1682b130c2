//! Tests that leadership transfers do not fail long statements that are in flight.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::SinkExt as _;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;
use tokio::task::JoinHandle;

/// The number of rotations per COPY, enough to reach all shards.
const ROWS: usize = 400;

/// The shared counters of the COPY clients.
#[derive(Default)]
struct Copied {
    next: AtomicUsize,
    stored: AtomicUsize,
    stop: AtomicBool,
}

impl Copied {
    /// Spawns a client that runs COPY in a loop on a node. The task returns its errors.
    fn client(self: &Arc<Self>, server: &Server) -> JoinHandle<Vec<String>> {
        let (copied, conninfo) = (Arc::clone(self), server.conninfo());
        tokio::spawn(async move {
            let (client, connection) = tokio_postgres::connect(&conninfo, tokio_postgres::NoTls)
                .await
                .expect("the server is running");
            tokio::spawn(connection);
            let mut refused = Vec::new();
            while !copied.stop.load(Ordering::Relaxed) {
                match copied.copy(&client).await {
                    Ok(()) => {
                        copied.stored.fetch_add(1, Ordering::Relaxed);
                    }
                    Err(error) => refused.push(format!("{error:?}")),
                }
            }
            refused
        })
    }

    async fn copy(&self, client: &tokio_postgres::Client) -> Result<(), tokio_postgres::Error> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let mut rows = String::new();
        for row in 0..ROWS {
            let id = number * ROWS + row;
            writeln!(rows, "00000000-0000-4000-8000-{id:012}\tcopy {number}").expect("memory");
        }
        let sink = client.copy_in("COPY rotations (id, name) FROM STDIN").await?;
        let mut sink = std::pin::pin!(sink);
        sink.send(bytes::Bytes::from(rows)).await?;
        let stored = sink.finish().await?;
        assert_eq!(stored, u64::try_from(ROWS).expect("few"));
        Ok(())
    }
}

async fn wait_for_more(copied: &Copied, more: usize) {
    let until = copied.stored.load(Ordering::Relaxed) + more;
    let waiting = async {
        while copied.stored.load(Ordering::Relaxed) < until {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(rotabase_tests::server::DEADLINE, waiting).await.expect("some are stored");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn no_copy_is_refused_while_leaders_move_and_nodes_are_stopped() {
    let mut cluster = Cluster::start(3);
    let copied = Arc::new(Copied::default());
    let (mut refused, mut moved) = (Vec::new(), 0);
    for stopped in 1..=3 {
        let others = (1..=3).filter(|node| *node != stopped);
        let clients: Vec<_> = others.map(|node| copied.client(cluster.node(node))).collect();
        wait_for_more(&copied, 2).await;
        for shard in 0..16 {
            let (shard, node) = (shard.to_string(), (1 + (shard + stopped) % 3).to_string());
            let told = cluster.command(1, &["transfer-leader", &shard, &node]);
            moved += usize::from(told.success);
        }
        cluster.stop(stopped);
        wait_for_more(&copied, 2).await;
        cluster.restart(stopped);
        wait_for_more(&copied, 2).await;
        copied.stop.store(true, Ordering::Relaxed);
        for client in clients {
            refused.extend(client.await.expect("clients do not panic"));
        }
        copied.stop.store(false, Ordering::Relaxed);
        cluster.wait_for_voters(&[1, 2, 3]);
    }
    let stored = copied.stored.load(Ordering::Relaxed);
    println!("{stored} stored, {} refused, {moved} leaderships moved", refused.len());
    assert!(refused.is_empty(), "{refused:?}");
    let torn = format!(
        "SELECT count(*), (SELECT count(*) FROM (SELECT name FROM rotations GROUP BY name HAVING count(*) <> {ROWS}) t) \
         FROM rotations;"
    );
    assert_eq!(cluster.node(2).run(&torn), format!("{}|0\n", stored * ROWS));
}
