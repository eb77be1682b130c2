//! Subscriptions end with 57P03 on a node that receives no changes, instead of sending heartbeats.

use std::pin::Pin;
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use futures::future::join_all;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;
use tokio::time::timeout;
use tokio_postgres::{Client, CopyOutStream};

use super::insert_legs;

/// The time within which a subscription must end. The server waits five seconds after it has noticed the outage.
const ENDS_WITHIN: Duration = Duration::from_secs(30);

/// The shortest time without a heartbeat before a subscription ends on a node that was not removed.
const SILENCE_MIN: Duration = Duration::from_secs(3);

struct Subscription {
    rows: Pin<Box<CopyOutStream>>,
    _client: Client,
}

impl Subscription {
    async fn open(server: &Server, relation: &str) -> Self {
        let client = server.connect().await;
        let sql = format!("COPY (SUBSCRIBE TO {relation}) TO STDOUT");
        Self { rows: Box::pin(client.copy_out(&sql).await.unwrap()), _client: client }
    }

    async fn wait_for_heartbeat(&mut self) {
        loop {
            let row = timeout(ENDS_WITHIN, self.rows.try_next()).await.expect("a row");
            if String::from_utf8_lossy(&row.unwrap().unwrap()).contains("heartbeat") {
                return;
            }
        }
    }

    /// Asserts that the subscription fails with `message`. Returns the time since its last row.
    async fn assert_ends(mut self, message: &str) -> Duration {
        let mut last_row = Instant::now();
        let failure = timeout(ENDS_WITHIN, async {
            loop {
                match self.rows.try_next().await {
                    Ok(row) => assert!(row.is_some()),
                    Err(error) => return error,
                }
                last_row = Instant::now();
            }
        });
        let failure = failure.await.expect("the subscription ends");
        let error = failure.as_db_error().unwrap();
        assert_eq!(error.code().code(), "57P03", "{error:?}");
        assert!(error.message().contains(message), "{error:?}");
        assert!(error.detail().is_some() && error.hint().is_some(), "{error:?}");
        last_row.elapsed()
    }
}

/// Opens the leg feed and subscriptions to events and to a view on each server, and waits until they have caught up.
async fn subscribe(servers: &[&Server]) -> Vec<Subscription> {
    let mut subscriptions = Vec::new();
    for server in servers {
        for relation in ["leg_changes", "events", "open_legs"] {
            let mut subscription = Subscription::open(server, relation).await;
            subscription.wait_for_heartbeat().await;
            subscriptions.push(subscription);
        }
    }
    subscriptions
}

async fn assert_fall_silent_and_end(subscriptions: Vec<Subscription>) {
    let endings = subscriptions.into_iter().map(|it| it.assert_ends("receives no changes"));
    for silence in join_all(endings).await {
        assert!(silence >= SILENCE_MIN, "a heartbeat arrived {silence:?} before the end");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn subscriptions_end_after_a_removal_and_after_quorum_loss() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.node(1).run(&insert_legs(1, 2));
    let replica = Server::start_with(&["--replica-of", &cluster.node(1).address()]);
    let fourth = cluster.add();
    let removed = subscribe(&[cluster.node(fourth)]).await;
    cluster.command(1, &["remove", "4"]).expect_success();
    join_all(removed.into_iter().map(|it| it.assert_ends("removed from the cluster"))).await;

    cluster.wait_for_voters(&[1, 2, 3]);
    eventually("node 1 leads", || {
        let printed = cluster.command(1, &["transfer-leader", "0", "1"]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    let subscriptions = subscribe(&[cluster.node(1), &replica]).await;
    cluster.kill(2);
    cluster.kill(3);
    assert_fall_silent_and_end(subscriptions).await;
}

#[tokio::test]
async fn subscriptions_end_on_chained_replicas_without_a_primary() {
    let primary = Server::start();
    primary.run(&insert_legs(1, 2));
    let first = Server::start_with(&["--replica-of", &primary.address()]);
    let second = Server::start_with(&["--replica-of", &first.address()]);
    let subscriptions = subscribe(&[&first, &second]).await;
    // The connection stays open, so only the missing heartbeats reveal the outage.
    primary.hold(true);
    assert_fall_silent_and_end(subscriptions).await;
    primary.hold(false);

    // Heartbeats resume with the primary.
    primary.run(&insert_legs(3, 3));
    second.run("SELECT count(*) FROM legs;");
    subscribe(&[&first, &second]).await;
}

#[tokio::test]
async fn replica_leaves_an_upstream_that_has_lost_its_own() {
    let primary = Server::start();
    let first = Server::start_with(&["--replica-of", &primary.address()]);
    let stranded = Server::start_with(&["--replica-of", &first.address()]);
    let upstreams = format!("{},{}", stranded.address(), primary.address());
    let replica = Server::start_with(&["--replica-of", &upstreams]);
    drop(first);
    primary.run(&insert_legs(1, 1));
    let client = replica.connect().await;
    let caught_up = timeout(ENDS_WITHIN, async {
        while client.query("SELECT 1 FROM legs", &[]).await.unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
    caught_up.await.expect("the replica follows the primary");
}
