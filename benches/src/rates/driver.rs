//! Sends an exact number of requests to one Rotabase server. Equal calls send equal requests, on a host of any speed.

use futures::future::try_join_all;
use rotabase_tests::server::DEADLINE;
use tokio::runtime::{Builder, Runtime};
use tokio_postgres::Error;

use super::client::{Client, Request};
use super::contestant::System;
use super::shuttles::Shuttle;
use crate::connection::Connection;
use crate::prepared::Call;

/// Like every read, this waits until the projections have applied the acknowledged writes.
const BARRIER: &str = "SELECT count(*) FROM airplanes";

/// Clients that repeat one request. They share the caller's thread, which leaves the other cores to the server.
pub(crate) struct Driver {
    request: Request,
    clients: Vec<Client>,
    runtime: Runtime,
    observer: Connection,
    /// The number of changes of legs that the clients have committed.
    changes: u64,
}

impl Driver {
    /// Divides the rotations among the clients, and fills the server's caches with them.
    pub(crate) fn connect(
        conninfo: &str,
        shuttles: &[Shuttle],
        request: Request,
        clients: usize,
    ) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
        let shares = shuttles.chunks_exact(shuttles.len() / clients).take(clients);
        let connect = |own: &[Shuttle]| Client::connect(System::Rotabase, conninfo, own.to_vec());
        let mut clients = join(&runtime, shares.map(connect));

        let changes = join(&runtime, clients.iter_mut().map(|client| client.fill_caches(request)));
        let changes = changes.into_iter().sum();
        Self { request, clients, runtime, observer: Connection::open(conninfo), changes }
    }

    /// Sends at least this many requests, equally many per client, and waits until their writes are readable. Returns
    /// their number.
    pub(crate) fn run(&mut self, requests: u64) -> u64 {
        let request = self.request;
        let clients = u64::try_from(self.clients.len()).expect("a small number");
        let each = requests.div_ceil(clients);

        let runs = self.clients.iter_mut().map(async |client| {
            for _ in 0..each {
                client.send(request).await?;
            }
            Ok(())
        });
        join(&self.runtime, runs);
        self.observer.call_milliseconds(&Call::without_arguments(BARRIER));

        self.changes += each * clients * request.changed_legs();
        each * clients
    }

    /// Asserts that each committed change is stored once. The server must have started with `legs` unchanged legs.
    pub(crate) fn verify(&self, legs: u64) {
        let stored = self.observer.value("SELECT sum(revision) FROM legs");
        assert_eq!(stored, (legs + self.changes).to_string(), "the changes of legs");
    }
}

/// Runs one task per client, and returns their results.
fn join<T>(
    runtime: &Runtime,
    tasks: impl Iterator<Item = impl Future<Output = Result<T, Error>>>,
) -> Vec<T> {
    let all = async { tokio::time::timeout(5 * DEADLINE, try_join_all(tasks)).await };
    runtime.block_on(all).expect("no request hangs").expect("every request succeeds")
}
