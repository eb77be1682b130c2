//! Tests of the metrics that show the cost of writes, and of reads on a learner whose replication is batched.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rotabase_test_size::sized;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;

#[test]
fn metrics_count_syncs_cpu_time_and_stored_shards() {
    let server = Server::start_sharded();
    assert!((server.metric("rotabase_shards_stored") - 4.0).abs() < 0.5);
    let syncs = server.metric("rotabase_log_syncs_total");
    server.run(&"INSERT INTO rotations (id) VALUES (gen_random_uuid());\n".repeat(20));
    let synced = server.metric("rotabase_log_syncs_total") - syncs;
    assert!(synced >= 20.0, "{synced} syncs for 20 consecutive statements");
    let cpu = server.metric("process_cpu_seconds_total");
    eventually("a query adds CPU time", || {
        server.run("SELECT sum(g) FROM generate_series(1, 100000) g");
        let now = server.metric("process_cpu_seconds_total");
        if now > cpu { Ok(()) } else { Err(format!("still {now} seconds")) }
    });
}

#[test]
fn an_insert_skips_all_existing_keys_after_one_refusal() {
    let server = Server::start();
    let insert = |numbers: &str| {
        format!(
            "INSERT INTO airplanes (registration) SELECT 'D-' || n / 2 FROM generate_series({numbers}) n
             ON CONFLICT DO NOTHING;"
        )
    };
    let count = "SELECT count(*) FROM airplanes;";
    let in_transaction = format!("BEGIN;\n{}\nCOMMIT;", insert("0, 599"));
    for (script, airplanes) in
        [(insert("0, 199"), "100"), (insert("0, 399"), "200"), (in_transaction, "300")]
    {
        let refusals = server.metric("rotabase_refusals_total");
        let output = server.run(&format!("{script}\n{count}"));
        assert_eq!(output.lines().last(), Some(airplanes));
        assert!(server.metric("rotabase_refusals_total") - refusals < 1.5);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn learner_without_readers_returns_a_sessions_own_writes() {
    let mut cluster = Cluster::start_with_shards(3, 2);
    let learner = cluster.add();
    cluster.command(1, &["drain", &learner.to_string()]).expect_success();
    cluster.wait_for_voters(&[1, 2, 3]);
    let (writer, stop) = (cluster.node(1).connect().await, Arc::new(AtomicBool::new(false)));
    let stopped = Arc::clone(&stop);
    let load = tokio::spawn(async move {
        while !stopped.load(Ordering::Relaxed) {
            // The load only has to make the learner request batches, so a leader change may fail a statement.
            let _ =
                writer.batch_execute("INSERT INTO rotations (id) VALUES (gen_random_uuid())").await;
        }
    });
    let session = cluster.node(learner).connect().await;
    session.batch_execute("SET rotabase.consistency = session").await.unwrap();
    let wanted = sized(2, 4);
    let mut checked = 0;
    for number in 0..100 {
        // Long enough without a reader for the learner to request batches again.
        tokio::time::sleep(Duration::from_millis(700)).await;
        let insert = format!("INSERT INTO airplanes (registration) VALUES ('D-{number}')");
        if session.batch_execute(&insert).await.is_err() {
            continue;
        }
        let query = format!("SELECT 1 FROM airplanes WHERE registration = 'D-{number}'");
        assert_eq!(session.query(&query, &[]).await.expect("a result").len(), 1);
        checked += 1;
        if checked == wanted {
            break;
        }
    }
    stop.store(true, Ordering::Relaxed);
    load.await.expect("the load ends");
    assert_eq!(checked, wanted);
}
