//! A cluster whose nodes are 150 ms apart. The delay is added to real sockets, in the place of TLS.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use rotabase_database::internal::cluster::PeerOptions;
use rotabase_database::{Database, DatabaseConfig};
use rotabase_raft::net::{Connection, Security};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

const ROUND_TRIP_MS: u16 = 150;
const DEADLINE: Duration = Duration::from_secs(120);

/// Consecutive samples, 100 ms apart, that must show the same leaders. They span more than an election timeout.
const STABLE_SAMPLES: usize = 50;

#[derive(Debug)]
struct Delayed;

impl Security for Delayed {
    fn client(&self, socket: TcpStream, _: &str) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move {
            let round_trip = Duration::from_millis(ROUND_TRIP_MS.into());
            // The TCP and TLS handshakes take one round trip each.
            sleep(2 * round_trip).await;
            let (near, far) = tokio::io::duplex(1 << 16);
            let (from_client, to_client) = tokio::io::split(far);
            let (from_server, to_server) = socket.into_split();
            tokio::spawn(forward(from_client, to_server, round_trip / 2));
            tokio::spawn(forward(from_server, to_client, round_trip / 2));
            Ok::<Connection, _>(Box::new(near))
        })
    }

    fn server(&self, socket: TcpStream) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move { Ok::<Connection, _>(Box::new(socket)) })
    }
}

/// Delays each byte without limiting throughput.
async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    delay: Duration,
) -> io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel(1024);
    let read = async move {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let chunk = (Instant::now() + delay, buffer[..length].to_vec());
            sender.send(chunk).await.map_err(io::Error::other)?;
        }
        Ok(())
    };
    let write = async move {
        while let Some((due, bytes)) = in_flight.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(|_| ())
}

/// The term of each shard on each node, if every shard has three voters and a leader with a quorum.
fn terms(nodes: &[Database]) -> Option<Vec<u64>> {
    let shards: Vec<_> = nodes.iter().flat_map(Database::shards).collect();
    let is_led = nodes.iter().all(|node| node.node().leaderless().next().is_none());
    (is_led && shards.iter().all(|shard| shard.voters.len() == 3))
        .then(|| shards.iter().map(|shard| shard.term).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_are_stable_at_the_configured_round_trip_time() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let seed = listener.local_addr().expect("a bound socket").to_string();
    drop(listener);
    let mut nodes = Vec::new();
    for number in 1..=3 {
        let mut config = DatabaseConfig::new(directory.path().join(format!("node{number}")));
        let (address, join) = match number {
            1 => (seed.clone(), None),
            _ => ("127.0.0.1:0".to_owned(), Some(seed.clone())),
        };
        if join.is_none() {
            config.shards = Some(2);
            Database::open_with(config.clone()).await.expect("a new database").close().await;
        }
        config.peer =
            Some(PeerOptions { address, join, security: Arc::new(Delayed), new_key: None });
        config.peer_round_trip_ms = ROUND_TRIP_MS;
        nodes.push(Database::open_with(config).await.expect("the node opens"));
    }
    let until = Instant::now() + DEADLINE;
    let (mut previous, mut stable) = (None, 0);
    while stable < STABLE_SAMPLES {
        assert!(Instant::now() < until, "elections continue: {:?}", nodes[0].shards());
        sleep(Duration::from_millis(100)).await;
        let current = terms(&nodes);
        stable = if current.is_some() && current == previous { stable + 1 } else { 0 };
        previous = current;
    }
    // A strong read needs a quorum to respond to a heartbeat in time.
    while let Err(error) = nodes[2].node().read_barrier(DEADLINE).await {
        assert!(Instant::now() < until, "strong reads fail: {error}");
    }
    join_all(nodes.into_iter().map(Database::close)).await;
}
