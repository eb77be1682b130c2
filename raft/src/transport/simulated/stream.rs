//! Simulated replication streams. They are ordered like a TCP connection, so any lost message ends the stream.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::{StreamExt as _, stream};
use openraft::raft::StreamAppendResult;
use rotabase_engine::threshold::Threshold;
use tokio::sync::{mpsc, oneshot, watch};

use super::{Attachment, RESPONSE_TIMEOUT};
use crate::replica::type_config::TypeConfig;
use crate::runtime;
use crate::transport::{
    AppendRequest, AppendRequests, AppendResponses, CallError, Route, unreachable,
};

/// The maximum number of in-flight appends per stream.
const STREAM_WINDOW: Threshold = Threshold::new(64, 4);

impl Attachment {
    /// Opens a stream of append requests to a replica.
    #[expect(clippy::unused_async, reason = "the signature matches the network transport's")]
    pub(super) async fn stream(
        self,
        route: Route,
        requests: AppendRequests,
    ) -> Result<AppendResponses<'static>, CallError> {
        let to = route.node_address.id;
        let receiver = self.network.life(to).ok_or_else(|| unreachable("not connected"))?;
        let (arriving, input) = mpsc::channel(STREAM_WINDOW.get());
        let (output, responses) = mpsc::channel(STREAM_WINDOW.get());
        let sent = Arc::<Sent>::default();
        let (wanted, stopped) = oneshot::channel();
        let pumping = self.clone().pump(route.clone(), requests, arriving, Arc::clone(&sent));
        runtime::spawn(async move {
            // Stop when the sender drops its side. A request taken after that would be missing from the next stream.
            tokio::select! { biased;
                _ = stopped => {}
                () = pumping => {}
            }
        });
        let appending = self.clone().append_all(route, input, output);
        self.network.conditions.start(to, Box::pin(appending));
        let responses = Responses {
            arriving: responses,
            receiver,
            sent,
            received: 0,
            ended: false,
            _wanted: wanted,
        };
        let responses = stream::unfold(responses, |mut responses| async move {
            let response = responses.next().await?;
            Some((response, responses))
        });
        Ok(Box::pin(responses))
    }

    /// Forwards a stream's requests in order.
    async fn pump(
        self,
        route: Route,
        mut requests: AppendRequests,
        arriving: mpsc::Sender<(tokio::time::Instant, AppendRequest)>,
        sent: Arc<Sent>,
    ) {
        let mut last = tokio::time::Instant::now();
        while let Some(request) = requests.next().await {
            let mut copies = self.fate(route.node_address.id).into_iter();
            // A lost request ends the stream.
            let Some(delay) = copies.next() else { return };
            last = last.max(tokio::time::Instant::now() + delay);

            for delay in copies {
                let here = self.clone();
                let receiver = route.clone();
                let again = request.clone();
                let task = async move {
                    tokio::time::sleep(delay).await;
                    if let Some(replica) = here.replica(&receiver) {
                        here.check_append(&receiver, &again);
                        // The response to a duplicate is ignored.
                        let _ = replica.append_entries(again).await;
                    }
                };
                self.network.conditions.start(route.node_address.id, Box::pin(task));
            }

            sent.requests.fetch_add(1, Ordering::AcqRel);
            if arriving.send((last, request)).await.is_err() {
                return;
            }
        }

        sent.all.store(true, Ordering::Release);
    }

    /// The receiver's side of a stream.
    async fn append_all(
        self,
        route: Route,
        arriving: mpsc::Receiver<(tokio::time::Instant, AppendRequest)>,
        responses: mpsc::Sender<(
            tokio::time::Instant,
            Result<StreamAppendResult<TypeConfig>, CallError>,
        )>,
    ) {
        let Some(replica) = self.replica(&route) else { return };

        let network = Arc::clone(&self.network);
        let from = self.node_id;
        let to = route.node_address.id;
        let requests =
            stream::unfold((network, arriving), move |(network, mut arriving)| async move {
                let (at, request) = arriving.recv().await?;
                tokio::time::sleep_until(at).await;
                network.admits(from, to).then_some((request, (network, arriving)))
            });
        let (here, receiver) = (self.clone(), route.clone());
        let requests = requests.inspect(move |request| here.check_append(&receiver, request));
        let mut given = std::pin::pin!(replica.stream_append(requests));

        let mut last = tokio::time::Instant::now();
        while let Some(response) = given.next().await {
            let back = self.network.conditions.fate(route.node_address.id, self.node_id);
            let Some(delay) = back.first() else { return };
            last = last.max(tokio::time::Instant::now() + *delay);

            let response = response
                .map(|response| response.map_err(Into::into))
                .map_err(|error| unreachable(&error.to_string()));
            if responses.send((last, response)).await.is_err() {
                return;
            }
        }
    }
}

/// The sending progress of a stream.
#[derive(Default)]
struct Sent {
    requests: AtomicUsize,
    /// Whether all requests have been sent.
    all: AtomicBool,
}

/// The sender's side of a stream.
struct Responses {
    arriving:
        mpsc::Receiver<(tokio::time::Instant, Result<StreamAppendResult<TypeConfig>, CallError>)>,
    receiver: watch::Receiver<bool>,
    sent: Arc<Sent>,
    received: usize,
    ended: bool,
    /// Stops the forwarding task when dropped.
    _wanted: oneshot::Sender<()>,
}

impl Responses {
    async fn next(&mut self) -> Option<Result<StreamAppendResult<TypeConfig>, CallError>> {
        if self.ended {
            return None;
        }
        loop {
            let waits = self.received < self.sent.requests.load(Ordering::Acquire);
            let response = tokio::select! { biased;
                response = self.arriving.recv() => response,
                _ = self.receiver.changed() => None,
                () = tokio::time::sleep(RESPONSE_TIMEOUT) => {
                    if !waits {
                        continue;
                    }
                    None
                }
            };
            let Some((at, response)) = response else {
                self.ended = true;
                let all_received = self.sent.all.load(Ordering::Acquire)
                    && self.received == self.sent.requests.load(Ordering::Acquire);
                return (!all_received).then(|| Err(unreachable("the stream was lost")));
            };
            tokio::time::sleep_until(at).await;
            self.received += 1;
            self.ended = !matches!(response, Ok(Ok(_)));
            return Some(response);
        }
    }
}
