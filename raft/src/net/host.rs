//! Serves incoming peer connections, and dispatches their messages to the local replicas and services.
//!
//! Input is untrusted. An undecodable message closes the connection, and a message for an unknown replica fails. A slow
//! replica fails only its own stream and delays no other.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use openraft::base::BoxFuture;
use openraft::raft::StreamAppendError;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::supervision::supervised;
use rotabase_engine::varint::Reader;
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;

use super::frame::{self, FRAME_BYTES_MAX, ReceivedMessage, kind, malformed};
use super::handshake::{Purpose, welcome};
use super::link::{HEARTBEAT_WINDOW, SILENCE_MAX, STREAM_WINDOW, write_frames};
use super::message::{
    Address, Append, AppendResponse, Ballot, Candidacy, Streamed, Transfer, Transferred,
};
use super::outbox::{Message, Outbox};
use super::{Connection, NetworkState};
use crate::cluster::DATA_SPACE;
use crate::encoding::{decode, encode};
use crate::replica::type_config::NodeId;
use crate::transport::{AppendRequest, Replica, Session};
use crate::trust::comparison::Compared;

/// The maximum number of in-flight requests per connection.
pub const CALLS_MAX: usize = 8192;

/// The maximum number of replication streams per connection. Each shard has one, and others may be closing.
pub const STREAMS_MAX: usize = 4096;

/// The maximum number of incoming connections, including those in the handshake.
pub const CONNECTIONS_MAX: usize = 256;

/// Accepts connections until the network is stopped.
pub(super) async fn accept(shared: Arc<NetworkState>, listener: TcpListener) {
    let mut stopped = shared.stop.subscribe();
    let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();

    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next(), if !connections.is_empty() => continue,
            _ = stopped.wait_for(|stopped| *stopped) => return,
        };

        match accepted {
            Ok((socket, from)) => {
                let Ok(place) = Arc::clone(&room).try_acquire_owned() else {
                    tracing::warn!(%from, "too many peer connections");
                    continue;
                };

                let shared = Arc::clone(&shared);
                connections.spawn(supervised(async move {
                    // The task holds the permit until the connection closes.
                    let _place = place;
                    if let Err(error) = serve(&shared, socket).await {
                        tracing::debug!(%from, %error, "peer connection closed");
                    }
                }));
            }
            Err(error) => {
                tracing::warn!(%error, "could not accept a peer connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

async fn serve(shared: &Arc<NetworkState>, socket: TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let mut connection = shared.secure(socket).await?;
    // The peer reports its logs after the handshake, so a leader's report includes its entries among these.
    let held = shared.trust.logs.held();
    let examine = |hello: &_, version| shared.examine(hello, version);
    let (hello, version) = welcome(&mut connection, shared.versions, examine).await?;
    tracing::debug!(node_id = %hello.from, purpose = ?hello.purpose, version, "called");
    if hello.purpose == Purpose::Guest {
        return serve_guest(shared, connection, version).await;
    }
    let compared =
        shared.trust.compare_directories(shared, hello.from, held, &mut connection).await?;

    let (reading, mut writing) = tokio::io::split(connection);
    let mut reading = BufReader::with_capacity(frame::READ_BUFFER_BYTES, reading);
    let visit = IncomingConnection {
        shared: Arc::clone(shared),
        outbox: Arc::default(),
        calls: Arc::new(Semaphore::new(CALLS_MAX)),
        streams: BTreeMap::new(),
        sessions: BTreeMap::new(),
        tasks: JoinSet::new(),
        from: hello.from,
        compared,
    };
    let linger = if hello.purpose == Purpose::Control { HEARTBEAT_WINDOW } else { Duration::ZERO };
    let outbox = Arc::clone(&visit.outbox);
    tokio::select! {
        error = write_frames(&outbox, &mut writing, linger, &shared.traffic) => Err(error),
        result = visit.read(&mut reading) => result,
    }
}

/// Serves the single request of a guest connection.
async fn serve_guest(
    shared: &Arc<NetworkState>,
    mut connection: Connection,
    version: u16,
) -> io::Result<()> {
    use tokio::io::AsyncWriteExt as _;
    let read = frame::read(&mut connection, GUEST_BYTES_MAX);
    let body = tokio::time::timeout(SILENCE_MAX, read).await??;
    let request = match frame::messages(&body)?.as_slice() {
        [message] if message.kind == kind::CALL => body.slice_ref(message.payload),
        _ => return Err(malformed("a non-member may send only one request")),
    };
    let Some(guests) = shared.guests.get() else { return Ok(()) };
    let response = guests.respond(request, version).await;
    connection.write_all(&frame::single(kind::RESPONSE, &response)).await?;
    connection.flush().await
}

/// The maximum size of a guest's request.
pub(super) const GUEST_BYTES_MAX: usize = 64 << 10;

/// Flushes an outbox when it is dropped. The heartbeats of one frame share it, so their responses leave together as
/// soon as the last one is ready. A read on the leader may be waiting for any of them.
struct FlushOnDrop(Arc<Outbox>);

impl Drop for FlushOnDrop {
    fn drop(&mut self) {
        self.0.flush();
    }
}

/// The state of one incoming peer connection.
struct IncomingConnection {
    shared: Arc<NetworkState>,
    outbox: Arc<Outbox>,
    calls: Arc<Semaphore>,
    streams: BTreeMap<u64, mpsc::Sender<AppendRequest>>,
    sessions: BTreeMap<u8, Box<dyn Session>>,
    tasks: JoinSet<()>,
    from: NodeId,
    compared: Compared,
}

impl IncomingConnection {
    async fn read(mut self, reading: &mut (impl tokio::io::AsyncRead + Unpin)) -> io::Result<()> {
        loop {
            let read = tokio::time::timeout(SILENCE_MAX, frame::read(reading, FRAME_BYTES_MAX));
            let body = read.await??;
            if !self.shared.hears(self.from) {
                return Err(io::Error::other("the peer is no longer a cluster member"));
            }
            self.shared.trust.check_peer(self.from, self.compared.moves)?;
            let mut batch = None;
            for message in frame::messages(&body)? {
                let taken = self.take(&message, &body, &mut batch);
                taken.map_err(|error| malformed(&error.to_string()))?;
            }
            while self.tasks.try_join_next().is_some() {}
        }
    }

    /// Dispatches one message of the frame `body`. The frame's first heartbeat creates `batch`. An error closes the
    /// connection without a response: the message is malformed, or contradicts a committed entry.
    fn take(
        &mut self,
        message: &ReceivedMessage<'_>,
        body: &Bytes,
        batch: &mut Option<Arc<FlushOnDrop>>,
    ) -> Result<(), Box<dyn Error>> {
        let ReceivedMessage { kind, id, payload } = *message;
        let mut from = Reader::new("a message", payload);
        match kind {
            kind::PING => {
                self.push(kind::PONG, id, Bytes::new());
                Ok(())
            }
            kind::CALL => {
                let space = from.byte()?;
                let request_body = body.slice_ref(from.take(from.remaining())?);
                Ok(self.call(space, id, request_body)?)
            }
            kind::STREAM_END => {
                self.streams.remove(&id);
                Ok(())
            }
            kind::STREAM_APPEND => {
                let (to, Append(request)) = decode(payload)?;
                self.check_append(to, &request)?;
                self.stream(to, id, request);
                Ok(())
            }
            kind::APPEND => {
                let (to, Append(request)) = decode(payload)?;
                self.check_append(to, &request)?;
                let response = append(Arc::clone(&self.shared), self.from, to, request);
                let batch =
                    batch.get_or_insert_with(|| Arc::new(FlushOnDrop(Arc::clone(&self.outbox))));
                self.run(id, Box::pin(response), Some(Arc::clone(batch)));
                Ok(())
            }
            kind::VOTE | kind::PRE_VOTE | kind::TRANSFER => {
                let response = respond(&self.shared, kind, payload)?;
                self.run(id, response, None);
                Ok(())
            }
            kind => Err(from.error(format!("unknown message type {kind}")).into()),
        }
    }

    /// Fails if an append belongs to another history than the replica's log, or may do so.
    fn check_append(&self, to: Address, request: &AppendRequest) -> Result<(), Box<dyn Error>> {
        self.shared.trust.check_append(&self.shared, self.from, to.log(), to.to, request)?;
        let stored = |index| self.shared.trust.logs.leader_at(to.log(), index);
        Ok(self.compared.uncompared.check(to.log(), request, stored)?)
    }

    fn push(&self, kind: u8, id: u64, payload: Bytes) {
        // A full outbox means that the connection is about to close.
        let _ = self.outbox.push(Message::new(kind, id, payload), true);
    }

    /// Spawns a task that awaits a response and sends it. `None` is sent as a failure. A response that belongs to a
    /// `batch` waits for the others, at most for [`HEARTBEAT_WINDOW`].
    fn run(
        &mut self,
        id: u64,
        response: BoxFuture<'static, Option<Bytes>>,
        batch: Option<Arc<FlushOnDrop>>,
    ) {
        let Ok(place) = Arc::clone(&self.calls).try_acquire_owned() else {
            return self.push(kind::FAILED, id, Bytes::new());
        };
        let outbox = Arc::clone(&self.outbox);
        self.tasks.spawn(supervised(async move {
            let _place: OwnedSemaphorePermit = place;
            let urgent = batch.is_none();
            let (kind, payload) =
                response.await.map_or((kind::FAILED, Bytes::new()), |it| (kind::RESPONSE, it));
            if outbox.push(Message::new(kind, id, payload), urgent).is_err() {
                // The response is too large or the outbox is full. Report a failure, so that the requester stops
                // waiting.
                let _ = outbox.push(Message::new(kind::FAILED, id, Bytes::new()), urgent);
            }
            drop(batch);
        }));
    }

    fn call(&mut self, space: u8, id: u64, request: Bytes) -> Result<(), DecodeError> {
        let session = match self.sessions.entry(space) {
            std::collections::btree_map::Entry::Occupied(it) => it.into_mut(),
            std::collections::btree_map::Entry::Vacant(place) => {
                let Some(service) = self.shared.service(space) else {
                    self.push(kind::FAILED, id, Bytes::new());
                    return Ok(());
                };
                place.insert(service.open())
            }
        };
        let response = session.call(request)?;
        self.run(id, Box::pin(async move { Some(response.await) }), None);
        Ok(())
    }

    fn stream(&mut self, to: Address, id: u64, request: AppendRequest) {
        let is_data = to.space == DATA_SPACE;
        if is_data && !request.entries.is_empty() && self.shared.is_spent() {
            // The disk is full. The leader will resend the entries.
            self.streams.remove(&id);
            return self.push(kind::STREAM_ENDED, id, Bytes::new());
        }
        let sender = match self.streams.get(&id) {
            Some(sender) => sender,
            None => {
                let replica = self.shared.replica(to).filter(|_| self.streams.len() < STREAMS_MAX);
                let Some(replica) = replica else {
                    return self.push(kind::STREAM_ENDED, id, Bytes::new());
                };
                let (sender, requests) = mpsc::channel(STREAM_WINDOW);
                let (shared, outbox) = (Arc::clone(&self.shared), Arc::clone(&self.outbox));
                let appending = append_all(shared, (to, replica), requests, outbox, id);
                self.tasks.spawn(supervised(appending));
                self.streams.entry(id).or_insert(sender)
            }
        };
        if sender.try_send(request).is_err() {
            // The stream has ended, or the sender exceeded its window.
            self.streams.remove(&id);
            self.push(kind::STREAM_ENDED, id, Bytes::new());
        }
    }
}

/// Passes a single append or a heartbeat to a replica, and returns the encoded response. A heartbeat that reveals a
/// rollback gets none.
async fn append(
    shared: Arc<NetworkState>,
    leader: NodeId,
    to: Address,
    request: AppendRequest,
) -> Option<Bytes> {
    let is_heartbeat = request.entries.is_empty();
    let response = AppendResponse::from(shared.replica(to)?.append_entries(request).await.ok()?);
    match response {
        AppendResponse::Conflict if is_heartbeat => {
            shared.trust.record_rollback(&shared, leader);
            return None;
        }
        AppendResponse::Success if is_heartbeat => shared.trust.rollback.note_verified(to.log()),
        _ => {}
    }
    Some(encode(&response))
}

/// Passes a stream's append requests to a replica, and sends its responses in order.
async fn append_all(
    shared: Arc<NetworkState>,
    (to, replica): (Address, Replica),
    requests: mpsc::Receiver<AppendRequest>,
    outbox: Arc<Outbox>,
    id: u64,
) {
    let requests = futures::stream::unfold(requests, |mut requests| async move {
        requests.recv().await.map(|request| (request, requests))
    });
    // A replica leaves the network before it closes, and openraft logs an error for each later request.
    let network = Arc::clone(&shared);
    let requests = requests.take_while(move |_| std::future::ready(network.replica(to).is_some()));
    let mut responses = std::pin::pin!(replica.stream_append(requests));
    while let Some(Ok(response)) = responses.next().await {
        let response = response.map_err(StreamAppendError::from);
        // Withhold a conflict until the replica has accepted a heartbeat, which shows that its log was not rolled back.
        // After a rollback, the conflict could be at an acknowledged entry, which openraft's leader cannot handle.
        let is_conflict = matches!(response, Err(StreamAppendError::Conflict(_)));
        if is_conflict && !shared.trust.rollback.wait_until_verified(to.log(), SILENCE_MAX).await {
            break;
        }
        let response = Message::new(kind::STREAM_RESPONSE, id, encode(&Streamed(response)));
        if outbox.push(response, true).is_err() {
            return;
        }
    }
    let _ = outbox.push(Message::new(kind::STREAM_ENDED, id, Bytes::new()), true);
}

/// Decodes a vote, pre-vote or transfer request, and returns a future of the replica's encoded response.
fn respond(
    shared: &NetworkState,
    kind: u8,
    message: &[u8],
) -> Result<BoxFuture<'static, Option<Bytes>>, DecodeError> {
    Ok(match kind {
        kind::TRANSFER => {
            let (to, transfer): (Address, Transfer) = decode(message)?;
            let replica = shared.replica(to);
            Box::pin(async move {
                let response =
                    replica?.handle_transfer_leader(transfer.into_request()).await.ok()?;
                Some(encode(&Transferred(response)))
            })
        }
        _ => {
            let (to, Candidacy(request)) = decode(message)?;
            let replica = shared.replica(to);
            let pre = kind == kind::PRE_VOTE;
            Box::pin(async move {
                let replica = replica?;
                let response =
                    if pre { replica.pre_vote(request).await } else { replica.vote(request).await };
                response.ok().map(|it| encode(&Ballot(it)))
            })
        }
    })
}
